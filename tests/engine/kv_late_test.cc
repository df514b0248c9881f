// Late writes in the state machine: the rule, debts and cursors, the markers and the list, and their layouts.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/eventual/seen.h"
#include "engine/full_disk.h"
#include "engine/kv/expire.h"
#include "engine/kv/needed_rows.h"
#include "engine/late/applier.h"
#include "engine/mode/switch.h"
#include "tests/engine/kv_testing.h"

namespace quorate::kv_late_test {
namespace {

constexpr NodeId kAbsentee(3);

EventualWrite PutOf(std::string_view key, std::string_view value, const Version& replaced = {},
                    std::uint64_t expiry_ms = 0) {
  return {.key = key, .value = value, .expiry_ms = expiry_ms, .replaced = replaced};
}
EventualWrite DeleteOf(std::string_view key, const Version& replaced = {}) {
  return {.key = key, .value = {}, .replaced = replaced};
}
OriginEntry EntryOf(std::uint64_t stamp, const EventualWrite& write) {
  return {Stamp(stamp), Payload(EncodeWrites({&write, 1}))};
}
Entry LogEntryOf(const LateEntry& entry) {
  return {Term(1), EntryKind::kLate, Payload(EncodeLateEntry(entry))};
}
std::string CommandWith(const TxnOp& op) { return EncodeTxns({TxnOf({op})}, {.now_ms = 1}); }

// It is born strong, so odd eras are eventual.
struct Store : Bed {
  Store() : Bed(KvLimits{.max_expired_rows = 1}) { map.remember = false; }

  const LateState& late() const { return machine.meta().late; }
  Version base() const { return FallbackBase(machine.mode().era, machine.applied().index); }

  Payload Log(EntryKind kind, std::string payload) {
    log.push_back({Term(1), kind, Payload(std::move(payload))});
    const std::vector<ApplyResult> results = ApplyAll({log.back()});
    return results.empty() ? Payload() : results.front().reply;
  }
  TxnResult Strong(const std::string& command) {
    return TxnResultOf(
        Log(EntryKind::kCommand, EncodeEnvelope({}, {}, command, machine.mode().era)));
  }
  // Through node 3, whose last fallback write has this timestamp.
  TxnResult Submit(const Txn& txn, std::uint64_t last_fallback = 0, bool is_version8 = true) {
    return TxnResultOf(
        Log(EntryKind::kCommand,
            EncodeEnvelope({}, {}, EncodeTxns({txn}, {.now_ms = 1}), machine.mode().era, {}, {},
                           Submitter{OriginId(3), Stamp(last_fallback), is_version8})));
  }
  void ExpireUpTo(std::uint64_t ms) { Log(EntryKind::kExpire, Encode(Expire{ms, is_version7})); }
  LateStatus Run(const LateEntry& entry) {
    const Payload reply = Log(EntryKind::kLate, EncodeLateEntry(entry));
    return DecodeLateReply(reply.bytes()).value_or(LateReply{LateStatus::kMalformed, {}}).status;
  }
  LateStatus Allow() { return Run(SetFallback{{true}, late().fallback_change}); }
  LateStatus Deny() { return Run(SetFallback{{}, late().fallback_change, {kAbsentee}}); }
  LateStatus Settle(std::uint32_t era, NodeId node = kAbsentee) {
    return Run(SettleDebt{era, node, late().Find(era)->since});
  }

  void ToEventual() {
    Log(EntryKind::kSwitchMode,
        Encode(SwitchMode{Mode::kEventual, machine.mode().epoch, {}, true}));
  }
  void Merge(const Version& version, const EventualWrite& write) {
    const OriginId origin(version.origin);
    const OriginEntry entry = EntryOf(version.ord, write);
    ASSERT_TRUE(
        machine.Merge(version.era, origin, Next(machine.merged().Of(origin)), {&entry, 1}).ok());
  }
  void ToStrong(const NodeSet& absent = {kAbsentee}) {
    Log(EntryKind::kSwitchMode, Encode(SwitchMode{Mode::kStrong, machine.mode().epoch, absent}));
    Log(EntryKind::kSwitchStep, Encode(SwitchStep{StepKind::kFence, machine.mode().change, {}}));
    SwitchStep complete{StepKind::kComplete, machine.mode().change, machine.merged()};
    for (const OriginAt& at : machine.merged().origins())
      complete.ends.push_back({at.origin, {at.seq, Stamp(1), Digest{1}}});
    Log(EntryKind::kSwitchStep, Encode(complete));
    ASSERT_EQ(machine.mode().mode, Mode::kStrong);
  }

  LateWrites Page(std::uint32_t era, std::uint16_t origin, std::vector<OriginEntry> entries) const {
    const OriginPlace cursor = late().CursorOf(era, OriginId(origin));
    OriginPlace end = cursor;
    for (const OriginEntry& entry : entries)
      end = {Next(end.seq), entry.stamp, ChainOf(end.chain, Next(end.seq), entry)};
    return {era, OriginId(origin), {}, cursor, end, 0, std::move(entries), is_version7};
  }
  LateStatus Late(const Version& version, const EventualWrite& write) {
    return Run(Page(version.era, version.origin, {EntryOf(version.ord, write)}));
  }

  std::string Value(const std::string& key = "k") const { return Read(key).value.value_or("-"); }
  std::vector<Conflict> Records() const {
    std::vector<Conflict> records;
    for (std::optional<std::string> from = ""; from;) {
      const ConflictReport page = machine.Conflicts({*from}).value();
      records.insert(records.end(), page.records.begin(), page.records.end());
      from = page.next;
    }
    return records;
  }
  // The value of "k", and then the list.
  std::string Summary() const {
    ExpectDigestFromScratch();
    std::string text = Value();
    for (const Conflict& record : Records())
      absl::StrAppend(&text, ", ", record.value.value_or("delete"), " ", NameOf(record.late));
    return text;
  }
  // For sizes that would take long to reach.
  void EditState(const auto& edit) {
    KvMeta meta = machine.meta();
    edit(meta.late);
    map.Raw(kTestSpace, Table::kMeta)[std::string(kMetaKey)] = EncodeMeta(meta);
    Reopen();
  }

  std::vector<Entry> log;
  bool is_version7 = false;  // of the entries that it logs
};

// Era 1 has ended without the absentee, after this write at timestamp 20.
struct Switched : Store {
  explicit Switched(const EventualWrite& write = PutOf("other", "v")) {
    ToEventual();
    Merge({1, 20, 1}, write);
    ToStrong();
  }
};

// ---- the rule --------------------------------------------------------------------------------------------------

TEST(LateRule, AnAppliedWriteGetsAStrongVersionAndKeepsItsRank) {
  Switched store;
  store.Log(EntryKind::kSetQuota, Encode(SetQuota{{.rows = 1}}));
  const Revision before = store.machine.revision();
  store.Late({1, 10, 3}, PutOf("k", "first"));
  EXPECT_EQ(store.machine.revision(), Next(before));
  store.Reopen();
  store.Late({1, 11, 3}, PutOf("k", "second"));
  EXPECT_EQ(store.Read("k").version, (Version{2, store.next() - 1, 0}));
  EXPECT_EQ(store.Summary(), "second");
  store.Strong(PutTxn("k", "strong"));
  store.Late({1, 12, 3}, DeleteOf("k"));
  EXPECT_EQ(store.Summary(), "strong, delete outranked");
  EXPECT_TRUE(store.Records().at(0).winner.is_strong);
  EXPECT_EQ(store.late().applied, 2U);
}

TEST(LateRule, NoStrongDeleteIsUndoneWhateverTheKeyHeld) {
  const std::vector<std::string> deletes = {
      DeleteTxn("k"), CommandWith(PutOp{"k", "v", {Ttl::Kind::kClusterTime, 1}}),
      CommandWith(DeleteRangeOp{"a", "z"}), PutTxn("k", "expires", 7)};
  for (const EventualWrite& held :
       {PutOf("other", "v"), PutOf("k", "v"), PutOf("k", "v", {}, 5), DeleteOf("k")}) {
    for (const std::string& command : deletes) {
      for (const bool is_removed : {false, true}) {
        Switched store(held);
        // One row is removed at a time, so these keep an expired "k" in the store.
        for (const char* const key : {"0", "1"}) store.Strong(PutTxn(key, "v", 1));
        store.ExpireUpTo(5);
        store.Strong(command);
        store.ExpireUpTo(7);
        if (is_removed) store.ExpireUpTo(7);
        store.Late({1, 30, 3}, PutOf("k", "late"));
        EXPECT_TRUE(store.Summary().starts_with("-, late ")) << testing::PrintToString(command);
      }
    }
  }
}

TEST(LateRule, ExpiredRowsAndTombstonesKeepTheirOwnRank) {
  for (const EventualWrite& held : {PutOf("k", "v", {}, 5), DeleteOf("k")}) {
    Switched store(held);
    store.ExpireUpTo(5);
    ASSERT_EQ(store.machine.meta().row_count, 0U);
    store.Late({1, 10, 3}, PutOf("k", "older"));
    store.Late({1, 30, 3}, PutOf("k", "newer"));
    EXPECT_EQ(store.Summary(),
              held.value ? "newer, older outranked" : "newer, older outranked, delete displaced");
  }
}

TEST(LateRule, TheFloorCoversMarkersButNotPresentKeys) {
  for (const EventualWrite& held : {PutOf("k", "v"), DeleteOf("k")}) {
    Switched store(held);
    store.ExpireUpTo(1);
    store.Strong(CommandWith(kRaiseFloorOp));
    store.Late({1, 30, 3}, PutOf("k", "late", {1, 20, 1}));
    EXPECT_EQ(store.Summary(), held.value ? "late" : "-, late maybe-deleted");
  }
}

TEST(LateRule, OnlyAnUnseenValueIsListedAsDisplaced) {
  const std::string seen = SeenAfter({{1, 25, 3}, {1, 20, 1}, "\1"}, {1, 30, 3}, 0);
  for (const bool has_seen : {false, true}) {
    Switched store(PutOf("k", "quorum", {}, 99));
    EventualWrite write = PutOf("k", "late", {1, 25, 3});
    write.seen = has_seen ? std::string_view(seen) : "\1";
    store.Late({1, 30, 3}, write);
    EXPECT_EQ(store.Summary(), has_seen ? "late" : "late, quorum displaced");
    if (has_seen) continue;
    EXPECT_EQ(store.Records().at(0),
              (Conflict{"k", {{1, 20, 1}}, {{1, 30, 3}}, "quorum", LateReason::kDisplaced, 99}));
  }
}

TEST(LateRule, ARefreshRevivesAValueThatHasOnlyExpired) {
  for (const bool is_collected : {false, true}) {
    for (const std::uint64_t now_ms : {4U, 5U}) {
      Store store;
      store.is_version7 = true;
      store.ToEventual();
      store.Merge({1, 20, 1}, PutOf("k", "v", {}, 5));
      Collect collect{1, Stamp(25), {}, {}};
      collect.stores_horizon = true;
      if (is_collected) store.Log(EntryKind::kCollect, Encode(collect));
      store.ToStrong();
      store.ExpireUpTo(now_ms);
      store.Late({1, 30, 3}, {"k", "v", 6, {}, true, {1, 20, 1}});
      store.ExpireUpTo(6);
      store.Late({1, 31, 3}, {"k", "v", 0, {}, true, {1, 20, 1}});
      store.ExpireUpTo(99);
      EXPECT_EQ(store.Summary(), "v");
    }
  }
}

TEST(LateRule, ARefreshUndoesNoWriteOrDelete) {
  for (const std::string& command :
       {DeleteTxn("k"), PutTxn("k", "other", 7), CommandWith(DeleteRangeOp{"a", "z"})}) {
    Switched store(PutOf("k", "v", {}, 5));
    store.is_version7 = true;
    store.ExpireUpTo(5);
    store.Strong(command);
    store.ExpireUpTo(7);
    store.Late({1, 30, 3}, {"k", "v", 50, {}, true, {1, 20, 1}});
    EXPECT_TRUE(store.Summary().starts_with("-, v ")) << testing::PrintToString(command);
    EXPECT_TRUE(store.Records().at(0).is_refresh);
  }
}

TEST(LateRule, ExpiriesOfOtherKeysListNoWrite) {
  Switched store;
  store.is_version7 = true;
  store.Strong(DeleteTxn("deleted"));
  for (const char* const key : {"a", "b", "c"}) {
    store.Strong(PutTxn(key, "v", 1));
    store.EditState([](LateState& late) { late.expiries.rows.count = KvLimits().max_markers - 1; });
    store.ExpireUpTo(1);
  }
  EXPECT_EQ(store.late().expiries.set, 3U);
  for (const char* const key : {"k", "deleted", "c"})
    store.Late({1, 30, static_cast<std::uint16_t>(key[0])}, PutOf(key, "late"));
  EXPECT_EQ(store.Value() + store.Value("deleted") + store.Value("c"), "late--");
}

TEST(LateRule, AFallbackWriteOutranksOnlyTheEarlierPlainWritesOfItsNode) {
  struct Case {
    Txn txn;
    std::uint16_t origin;
    std::uint64_t last_fallback;
    bool is_outranked;
  };
  const PutOp put{"k", "strong"};
  const std::vector<Case> cases = {
      {{{}, {put}, {}}, 3, 0, true},
      {{{}, {DeleteOp{"k"}}, {}}, 3, 9, true},
      {{{}, {ExpireOp{"k", {Ttl::Kind::kRelative, 5}}}, {}}, 3, 0, true},
      {{{}, {put}, {}}, 2, 0, false},
      {{{}, {put}, {}}, 3, 10, false},
      {{{{"k", TxnCompare::Test::kPresent}}, {put}, {}}, 3, 0, false},
      {{{}, {GetOp{"k"}, put}, {}}, 3, 0, false}};
  for (const Case& one : cases) {
    Store store;
    store.is_version7 = true;
    store.Allow();
    store.Strong(PutTxn("k", "seen"));
    const Version base = store.base();
    store.Submit(one.txn, one.last_fallback);
    store.Late({0, 10, one.origin}, PutOf("k", "first", base));
    EXPECT_EQ(store.Summary(), one.is_outranked ? "first" : "strong, first outranked")
        << Render(one.txn);
    if (!one.is_outranked) continue;
    store.Late({0, 11, 2}, PutOf("k", "other", base));
    store.Late({0, 12, 3}, PutOf("k", "second", base));
    EXPECT_EQ(store.Summary(), "second, other outranked");
  }
}

TEST(LateRule, ARefreshOfItsOwnNodeDoesNotExposeALock) {
  Store store;
  store.is_version7 = true;
  store.Allow();
  const Version base = store.base();
  store.Strong(PutTxn("k", "lock"));
  for (int i = 0; i < 2; ++i) store.Submit({{}, {ExpireOp{"k", {Ttl::Kind::kRelative, 5}}}, {}});
  store.Late({0, 10, 3}, DeleteOf("k", base));
  EXPECT_EQ(store.Summary(), "lock, delete outranked");
}

TEST(LateRule, ACommandThatAFallbackWriteHasOvertakenIsRefused) {
  Store store;
  store.is_version7 = true;
  store.Allow();
  store.Late({0, 10, 3}, PutOf("k", "later", store.base()));
  EXPECT_EQ(store.Submit({{}, {PutOp{"k", "earlier"}}, {}}, 9).status, ReplyStatus::kWrongEpoch);
  EXPECT_EQ(store.Summary(), "later");
  store.Submit({{}, {PutOp{"k", "latest"}}, {}}, 10);
  EXPECT_EQ(store.Summary(), "latest");
}

TEST(LateRule, AForgottenCursorOvertakesOnlyCommandsOfVersion7) {
  Store store;
  store.is_version7 = true;
  store.Allow();
  const std::uint64_t boots = KvLimits().max_fallback_cursors + 1;
  for (std::uint64_t boot = 1; boot <= boots; ++boot) {
    LateWrites page = store.Page(0, 3, {EntryOf(boot, PutOf("k", "fallback", store.base()))});
    page.origin.boot = BootId(boot);
    ASSERT_EQ(store.Run(page), LateStatus::kDone);
  }
  const Txn put{{}, {PutOp{"k", "strong"}}, {}};
  EXPECT_EQ(store.late().LastDecided(0, OriginId(3)), Stamp(boots));
  EXPECT_EQ(store.Submit(put, boots - 1).status, ReplyStatus::kWrongEpoch);
  EXPECT_EQ(store.Submit(put, boots, /*is_version8=*/false).status, ReplyStatus::kWrongEpoch);
  EXPECT_EQ(store.Value(), "fallback");
  store.Submit(put, boots);
  EXPECT_EQ(store.Value(), "strong");
}

TEST(LateRule, AFallbackRefreshChangesOnlyTheExpiryTimeAndLosesToWritesInEitherOrder) {
  for (const bool is_put : {false, true}) {
    for (const bool is_refresh_first : {false, true}) {
      Store store;
      store.is_version7 = true;
      store.Allow();
      store.Strong(PutTxn("k", "v", 5));
      const Version base = store.base();
      const EventualWrite refresh{"k", "v", 50, base, true, {0, base.ord, 0}};
      if (is_refresh_first) store.Late({0, 20, 3}, refresh);
      store.Late({0, 10, 2}, is_put ? PutOf("k", "new", base) : DeleteOf("k", base));
      if (!is_refresh_first) store.Late({0, 20, 3}, refresh);
      EXPECT_EQ(store.Value(), is_put ? "new" : "-");
    }
  }
  Store store;
  store.is_version7 = true;
  store.Allow();
  store.Strong(PutTxn("k", "v", 5));
  const Version base = store.base();
  store.Submit({{}, {PutOp{"k", "in doubt", {Ttl::Kind::kRelative, 5}}}, {}});
  store.Late({0, 10, 3}, {"k", "v", 50, base, true, {0, base.ord, 0}});
  store.ExpireUpTo(49);
  EXPECT_EQ(store.Summary(), "in doubt");
}

TEST(LateRule, AFallbackRefreshUndoesNoLateDeleteBelowTheFloor) {
  Store store;
  store.is_version7 = true;
  store.Allow();
  store.Strong(PutTxn("k", "v", 5));
  const Version early = store.base();
  store.Strong(CommandWith(DeleteRangeOp{"x", "z"}));
  const Version later = store.base();
  store.Late({0, 10, 2}, DeleteOf("k", early));
  store.Late({0, 20, 3}, {"k", "v", 50, later, true, {0, early.ord, 0}});
  EXPECT_EQ(store.Summary(), "-, v outranked");
}

TEST(LateRule, BelowVersion7ARefreshNeedsItsValue) {
  for (const std::uint64_t now_ms : {4U, 5U}) {
    Switched store(PutOf("k", "v", {}, 5));
    store.ExpireUpTo(now_ms);
    store.Late({1, 30, 3}, {"k", "v", 50, {}, true, {1, 20, 1}});
    store.ExpireUpTo(49);
    EXPECT_EQ(store.Summary(), now_ms == 4 ? "v" : "-, v expired");
  }
}

TEST(LateRule, AnEventualEraOnlyListsAndItsCollectedDeletesHold) {
  Switched store;
  store.ToEventual();
  store.Late({1, 30, 3}, PutOf("k", "during"));
  store.Merge({3, 5, 1}, DeleteOf("k"));
  store.Log(EntryKind::kCollect, Encode(Collect{3, Stamp(5), {}, {}}));
  store.ToStrong();
  store.Late({1, 31, 3}, PutOf("k", "after"));
  store.Late({3, 6, 3}, PutOf("k", "later"));
  EXPECT_EQ(store.Summary(), "later, during eventual, after maybe-deleted");
}

TEST(LateRule, ABaseOutsideThePolicyCreatesNoKey) {
  Store store;
  const Version early = store.base();
  store.Allow();
  store.Late({0, 1, 3}, PutOf("k", "early", early));
  store.Late({0, 2, 3}, PutOf("k", "ahead", FallbackBase(0, Index(store.next()))));
  EXPECT_EQ(store.Summary(), "-, early maybe-deleted, ahead unordered");
}

// The oracle never forgets a write, so it needs no markers.
TEST(LateRule, FallbackWritesFollowTheWholeHistoryInAnyBatches) {
  struct Last {
    std::pair<std::uint64_t, std::uint64_t> rank;  // index or base, and timestamp
    std::uint64_t index = 0;
    std::uint16_t origin = 0;
    std::string value = "-";
    bool expires = false;
  };
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    SCOPED_TRACE(seed);
    Dice dice(seed);
    Store store;
    store.Allow();
    std::map<std::string, Last> keys = {{"a", {}}, {"b", {}}};
    std::set<std::uint64_t> listed;
    std::uint64_t now_ms = 0;
    for (std::uint64_t stamp = 1; stamp <= 40; ++stamp) {
      const std::string key = dice.OneIn(2) ? "a" : "b";
      Last& last = keys[key];
      const bool is_put = !dice.OneIn(3);
      Last write{{store.next(), 0},
                 store.next(),
                 0,
                 is_put ? absl::StrCat(stamp) : "-",
                 is_put && dice.OneIn(2)};
      const std::uint64_t expiry_ms = write.expires ? now_ms + 1 : 0;
      const std::uint64_t step = dice.Roll(12);
      if (step < 2) {
        store.ExpireUpTo(++now_ms);
        for (auto& one : keys) one.second.value = one.second.expires ? "-" : one.second.value;
      } else if (step == 2) {
        store.Strong(CommandWith(DeleteRangeOp{}));
        for (auto& one : keys) one.second = {write.rank};
      } else if (step == 3) {
        store.Run(ClearLateList{store.late().listed});
        listed.clear();
      } else if (step < 6) {
        store.Strong(is_put ? PutTxn(key, write.value, expiry_ms) : DeleteTxn(key));
        last = write;
      } else {
        write.rank = {stamp - dice.Roll(std::min<std::uint64_t>(stamp, 6)), stamp};
        write.origin = dice.OneIn(2) ? 2 : 3;
        const Version base = FallbackBase(0, Index(write.rank.first));
        store.Late({0, stamp, write.origin},
                   is_put ? PutOf(key, write.value, base, expiry_ms) : DeleteOf(key, base));
        const bool is_unseen = last.index > write.rank.first && last.origin != write.origin;
        if (write.rank < last.rank) {
          listed.insert(stamp);
        } else {
          if (is_unseen && !(last.expires && last.value == "-")) listed.insert(last.rank.second);
          last = write;
        }
      }
      ASSERT_EQ(store.Value(key), last.value);
      std::set<std::uint64_t> found;
      for (const Conflict& record : store.Records()) found.insert(record.loser.version.ord);
      ASSERT_EQ(found, listed);
    }
    Store batched;
    for (auto from = store.log.begin(); from != store.log.end();) {
      const auto to =
          from + std::min(store.log.end() - from, static_cast<std::ptrdiff_t>(dice.Roll(20)));
      batched.ApplyAll({std::exchange(from, to), to});
      batched.Reopen();
    }
    ASSERT_EQ(batched.machine.meta(), store.machine.meta());
    batched.ExpectDigestFromScratch();
  }
}

// ---- cursors and debts -----------------------------------------------------------------------------------------

TEST(LateCursors, StartAtTheCutAndLetAPageCountOnce) {
  Switched store;
  LateWrites page = store.Page(1, 1, {EntryOf(30, PutOf("k", "late")), {Stamp(31), {}}});
  EXPECT_EQ(page.follows.seq, OriginSeq(1));
  page.lost = 2;
  LateWrites wrong = page;
  ++wrong.follows.chain.value;
  EXPECT_EQ(store.Run(wrong), LateStatus::kChanged);
  wrong = page;
  wrong.entries.back().payload = Payload("?");
  EXPECT_EQ(store.Run(wrong), LateStatus::kMalformed);
  EXPECT_EQ(store.Summary(), "-");
  EXPECT_EQ(store.Run(page), LateStatus::kDone);
  store.Strong(PutTxn("k", "strong"));
  EXPECT_EQ(store.Run(page), LateStatus::kChanged);
  EXPECT_EQ(store.Summary(), "strong");
  EXPECT_EQ(store.late().lost, 2U);
}

TEST(LateCursors, ABranchListsTheFallbackWritesOfAClosedEra) {
  Store store;
  store.Allow();
  LateWrites page = store.Page(0, 3, {EntryOf(1, PutOf("k", "restored", store.base()))});
  store.Deny();
  store.Settle(0);
  store.ToEventual();
  store.ToStrong({});
  EXPECT_TRUE(store.late().eras.empty());
  EXPECT_EQ(store.Run(page), LateStatus::kNotOpen);
  page.branch = kAbsentee;
  EXPECT_EQ(store.Run(page), LateStatus::kDone);
  EXPECT_EQ(store.Run(page), LateStatus::kChanged);
  EXPECT_EQ(store.Summary(), "-, restored unordered");
}

TEST(LateCursors, ABranchListsTheEventualWritesOfTheLatestClosedEras) {
  Store store;
  for (std::uint32_t i = 0; i <= kDefaultKvLimits.max_late_eras; ++i) {
    store.ToEventual();
    store.ToStrong({kAbsentee});
    store.Settle(2 * i + 1);
  }
  for (const std::uint32_t era : {1U, 3U}) {
    LateWrites page = store.Page(era, 3, {EntryOf(30, PutOf("k", "restored"))});
    EXPECT_EQ(store.Run(page), LateStatus::kNotOpen);
    page.branch = kAbsentee;
    EXPECT_EQ(store.Run(page), era == 1 ? LateStatus::kNotOpen : LateStatus::kDone);
  }
  EXPECT_EQ(store.Summary(), "-, restored unordered");
}

TEST(LateCursors, StopOnceAPageHasDisplacedMuch) {
  const std::string large(kDefaultKvLimits.max_displaced_bytes + 1, 'v');
  Switched store(PutOf("large", large));
  store.Run(store.Page(1, 3, {EntryOf(30, DeleteOf("large")), EntryOf(31, PutOf("k", "next"))}));
  EXPECT_EQ(store.late().CursorOf(1, OriginId(3)).stamp, Stamp(30));
  EXPECT_EQ(store.Value(), "-");
}

TEST(LateDebts, AnEraAndItsMarkersLastUntilTheLastDebtEnds) {
  Store store;
  store.Strong(DeleteTxn("k"));
  store.ToEventual();
  EXPECT_EQ(store.late(), LateState());
  store.ToStrong({kAbsentee, NodeId(4)});
  store.Strong(DeleteTxn("k"));
  store.Settle(1);
  store.Late({1, 30, 4}, PutOf("k", "late"));
  store.Run(CancelDebts{NodeId(4)});
  store.Strong(DeleteTxn("k"));
  EXPECT_EQ(store.Late({1, 31, 4}, PutOf("k", "removed")), LateStatus::kNotOpen);
  EXPECT_EQ(store.Summary(), "-, late outranked");
  EXPECT_EQ(store.map.Raw(kTestSpace, Table::kLate).size(), 1U);
}

TEST(LateDebts, DelayedCopiesChangeNothing) {
  Store store;
  store.Allow();
  EXPECT_EQ(store.Run(SetFallback{{true}, 0}), LateStatus::kDone);
  store.Run(SetLeaving{{kAbsentee}});
  EXPECT_FALSE(store.late().AllowsFallbackOn(kAbsentee));
  const SettleDebt first{0, kAbsentee, store.late().Find(0)->since};
  store.Run(SetLeaving{});
  EXPECT_TRUE(store.late().AllowsFallbackOn(kAbsentee));
  store.Deny();
  EXPECT_EQ(store.Run(first), LateStatus::kChanged);
  EXPECT_EQ(store.Run(SetFallback{{true}, 0}), LateStatus::kChanged);
  EXPECT_TRUE(store.late().Owes(kAbsentee, 0));
}

TEST(LateDebts, ExcludeAHistory) {
  Store store;
  const std::string configure = CommandWith(HistoryOpOf(history::Configure()));
  store.Allow();
  store.Strong(configure);
  store.Deny();
  store.Strong(configure);
  EXPECT_EQ(store.machine.history(), nullptr);
  store.Settle(0);
  store.Strong(configure);
  EXPECT_EQ(store.Allow(), LateStatus::kHasHistory);
  store.ToEventual();
  EXPECT_EQ(store.Allow(), LateStatus::kNotStrong);
}

// ---- the table -------------------------------------------------------------------------------------------------

TEST(LateMarkers, TheOlderSetGivesWayToTheFloor) {
  Switched store;
  const auto fill_with = [&store](const char* key) {
    store.EditState(
        [](LateState& late) { late.markers.rows.count = kDefaultKvLimits.max_markers - 1; });
    store.Strong(DeleteTxn(key));
  };
  fill_with("k");
  store.Late({1, 30, 3}, PutOf("k", "first"));
  fill_with("x");
  store.Late({1, 31, 3}, PutOf("k", "second"));
  EXPECT_EQ(store.Summary(), "-, first outranked, second maybe-deleted");
  EXPECT_EQ(store.map.Raw(kTestSpace, Table::kLate).size(), 3U);
}

TEST(LateList, IsPagedAndClearedOnlyAsItWasRead) {
  Switched store;
  store.Strong(DeleteTxn("k"));
  for (std::uint64_t stamp = 1; stamp <= 250; ++stamp) store.Late({1, stamp, 3}, PutOf("k", "v"));
  EXPECT_EQ(store.Records().size(), 250U);
  EXPECT_EQ(store.Run(ClearLateList{249}), LateStatus::kChanged);
  ConflictReport lagging = store.machine.Conflicts({}).value();
  EXPECT_EQ(store.Run(ClearLateList{lagging.late_listed}), LateStatus::kDone);
  EXPECT_EQ(store.Summary(), "-");
  lagging.Add(store.machine.Conflicts({}).value(), {}, kDefaultKvLimits);
  EXPECT_TRUE(lagging.records.empty());
}

TEST(LateList, WhenFullBlocksFallbackButNoDrain) {
  Switched store;
  store.EditState([](LateState& late) { late.list.bytes = kDefaultKvLimits.max_late_list_bytes; });
  store.Strong(DeleteTxn("k"));
  store.Late({1, 30, 3}, PutOf("k", "v"));
  EXPECT_EQ(store.Allow(), LateStatus::kFull);
  EXPECT_EQ(store.Late({1, 31, 3}, PutOf("k", "v")), LateStatus::kDone);
  store.Run(ClearLateList{2});
  EXPECT_EQ(store.Allow(), LateStatus::kDone);
}

TEST(LateList, AndTheMarkersTravelInSnapshots) {
  Switched store;
  store.Strong(DeleteTxn("k"));
  store.Late({1, 30, 3}, PutOf("k", "first"));
  Store copy;
  for (StateMachine::Chunk chunk; !chunk.last;) {
    chunk = StateMachine::ReadChunk(**store.map.Pin(kTestSpace), chunk.next, 1).value();
    auto check = StateMachine::WriteChunk(copy.map, kTestSpace, store.machine.applied(),
                                          chunk.rows.bytes(), chunk.last)
                     .value();
    EXPECT_TRUE(!check || check->GoOn(copy.map, 4096).value());
  }
  copy.Reopen();
  EXPECT_EQ(copy.machine.compared_digest(), store.machine.compared_digest());
  copy.Late({1, 31, 3}, PutOf("k", "second"));
  EXPECT_EQ(copy.Summary(), "-, first outranked, second outranked");

  store.map.Raw(kTestSpace, Table::kLate).erase("ak");
  EXPECT_FALSE(StateMachine::ReadChunk(**store.map.Pin(kTestSpace), {}, 4096).ok());
  EXPECT_FALSE(StateCheck(kTestSpace, store.machine.applied(), {}).GoOn(store.map, 4096).ok());
}

TEST(LateEntries, SurviveAReadErrorAndReachWatches) {
  Switched store;
  const Entry entry = LogEntryOf(store.Page(
      1, 3,
      {EntryOf(10, DeleteOf("other")), EntryOf(30, PutOf("k", "v")), EntryOf(31, DeleteOf("k"))}));
  std::vector<ApplyResult> results;
  history::Feed feed;
  for (const bool fails : {true, false}) {
    store.map.fail_reads = fails;
    EXPECT_EQ(IsReadError(store.machine.Apply(Index(store.next()), {&entry, 1}, results, &feed)),
              fails);
  }
  EXPECT_EQ(feed.head(), 2);
  NeededRows needed(store.limits);
  needed.Add(entry);
  EXPECT_EQ(needed.key_count(), 3U);
  EXPECT_FALSE(IsAllowedOnFullDisk(kTestSpace.group, entry));
  EXPECT_TRUE(IsAllowedOnFullDisk(kTestSpace.group, LogEntryOf(ClearLateList{})));
}

TEST(LateLayouts, AreFixed) {
  const auto hex = [](std::string_view bytes) {
    return absl::BytesToHexString(std::string(bytes));
  };
  const LateWrites page{0,
                        OriginId(3),
                        {},
                        {},
                        {OriginSeq(2), Stamp(9), Digest{7}},
                        1,
                        {EntryOf(9, PutOf("k", "v", FallbackBase(0, Index(1))))}};
  const std::vector<std::pair<LateEntry, std::string>> entries = {
      {page, "000003000000000209070101090b0101016b0001ffff030176"},
      {SettleDebt{1, kAbsentee, Index(5)}, "01010305"},
      {CancelDebts{kAbsentee}, "0203"},
      {SetFallback{{true, 10}, 2, {kAbsentee}}, "03010a020103"},
      {ClearLateList{4}, "0404"},
      {SetLeaving{{kAbsentee}}, "050103"}};
  for (const auto& [entry, expected] : entries) {
    const std::string bytes = EncodeLateEntry(entry);
    EXPECT_EQ(hex(bytes), expected);
    EXPECT_EQ(EncodeLateEntry(DecodeLateEntry(bytes).value_or(LateEntry())), bytes);
    EXPECT_FALSE(DecodeLateEntry(bytes + '\0'));
    for (std::size_t size = 0; size < bytes.size(); ++size)
      EXPECT_FALSE(DecodeLateEntry(bytes.substr(0, size)));
  }

  Store store;
  const auto stored = [&](Table table, const std::string& key) {
    return hex(store.map.Raw(kTestSpace, table).at(key));
  };
  store.Allow();
  store.Run(page);
  EXPECT_EQ(stored(Table::kRow, "k"), "0002000040080001ffff0300090376");
  EXPECT_TRUE(stored(Table::kMeta, "state").starts_with("25"));
  EXPECT_TRUE(stored(Table::kMeta, "state")
                  .ends_with("01000000010302090700"
                             "01000100"
                             "000100000000" +
                             std::string(44, '0') + "01000100"));
  store.Strong(DeleteTxn("k"));
  EXPECT_EQ(stored(Table::kLate, "ak"), "0003000001");
  store.Late({0, 10, 3}, PutOf("k", "v", FallbackBase(0, Index(1)), 8));
  EXPECT_EQ(stored(Table::kLate, 'l' + TombstoneKey({0, 10, 3}, "k")), "010008000300010176");
}

}  // namespace
}  // namespace quorate::kv_late_test
