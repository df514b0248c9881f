// The state machine at cluster version 6: stubs of expired rows, conflict records, and their layouts.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/eventual/seen.h"
#include "engine/kv/expire.h"
#include "engine/mode/switch.h"
#include "engine/rows/row.h"
#include "tests/engine/kv_testing.h"

namespace quorate::kv_outage_test {
namespace {

Version VersionAt(std::size_t origin, std::uint64_t ms) {
  return {0, ms << kCounterBits, static_cast<std::uint16_t>(origin)};
}

struct Written {
  Version version;
  Payload writes;
};

struct Member {
  explicit Member(std::uint64_t lost_kept_ms = 0) {
    limits.lost_kept_ms = lost_kept_ms;
    map.remember = false;
    Open(kTestSpace);
  }
  void Open(const MapSpace& space) {
    machine = StateMachine::Open(map, space, limits, {.mode = Mode::kEventual}).value();
  }
  Written Write(const Version& version, const std::string& command) {
    Written written{version, machine.Prepare(version, command).value().writes};
    Merge(written);
    return written;
  }
  void Merge(const Written& written) {
    const OriginId origin(written.version.origin);
    const OriginEntry entry{Stamp(written.version.ord), written.writes};
    ASSERT_TRUE(machine.Merge(0, origin, Next(machine.merged().Of(origin)), {&entry, 1}).ok());
  }
  void Apply(EntryKind kind, std::string payload) {
    const Entry entry{Term(1), kind, Payload(std::move(payload))};
    std::vector<ApplyResult> results;
    ASSERT_TRUE(machine.Apply(Next(machine.applied().index), {&entry, 1}, results).ok());
  }
  void StripUpTo(std::uint64_t ms, std::uint64_t rows = 100) {
    Apply(EntryKind::kStrip, Encode(machine.PlanStrip(ms, rows).value()));
  }
  void CollectUpTo(std::uint64_t ms) {
    Apply(EntryKind::kCollect,
          Encode(Collect{0, Stamp(ms << kCounterBits), machine.merged(), {}, true}));
  }
  std::optional<std::string> Value() const { return ValueIn(machine.Answer(GetTxn("k")).value()); }
  ConflictReport Conflicts(const ConflictQuery& query = {}) const {
    return machine.Conflicts(query).value();
  }

  KvLimits limits;
  FakeMap map;
  StateMachine machine;
};

// By a member that has seen nothing.
Written Blind(const Version& version, const std::string& command) {
  return Member().Write(version, command);
}

Written Refresh(const Version& version, const Written& value, std::uint64_t expiry_ms) {
  EventualWrites writes;
  EXPECT_TRUE(DecodeWrites(value.writes.bytes(), writes));
  writes[0].is_refresh = true;
  writes[0].value_version = value.version;
  writes[0].expiry_ms = expiry_ms;
  return {version, Payload(EncodeWrites(writes))};
}

TEST(Stubs, KeepTheirRankInEveryOrderOfArrival) {
  const Written value = Blind(VersionAt(2, 20), PutTxn("k", "v", 90));
  const std::array writes = {Blind(VersionAt(1, 10), PutTxn("k", "older")), value,
                             Refresh(VersionAt(3, 30), value, 0),
                             Refresh(VersionAt(4, 40), value, 100)};
  std::array<std::size_t, 5> order = {0, 1, 2, 3, 4};
  std::set<std::uint64_t> digests;
  do {
    Member member;
    for (const std::size_t step : order) {
      if (step < writes.size()) member.Merge(writes[step]);
      if (step == writes.size()) member.StripUpTo(100);
      member.Open(kTestSpace);
    }
    ASSERT_EQ(member.Value(), std::nullopt);
    ASSERT_EQ(member.machine.size(), Size());
    digests.insert(member.machine.row_digest().value);
    member.CollectUpTo(39);
    ASSERT_EQ(member.machine.meta().row_count, 1U);
    member.CollectUpTo(40);
    ASSERT_EQ(member.machine.meta().row_count, 0U);
  } while (std::next_permutation(order.begin(), order.end()));
  EXPECT_EQ(digests.size(), 1U);
}

TEST(Stubs, ALaterRefreshRevivesTheKey) {
  Member member;
  const Written value = member.Write(VersionAt(1, 10), PutTxn("k", "v", 100));
  member.StripUpTo(100);
  member.Merge(Refresh(VersionAt(2, 50), value, 101));
  EXPECT_EQ(member.Value(), "v");
  EXPECT_TRUE(member.Conflicts().records.empty());
}

TEST(Stubs, AreMadeInPagesAndOnlyBeyondTheHorizon) {
  Member member;
  for (std::uint64_t ms = 1; ms <= 5; ++ms)
    member.Write(VersionAt(1, ms), PutTxn(absl::StrCat(ms), "v", 100));
  member.CollectUpTo(2);
  for (const std::uint64_t left : {3U, 1U, 0U}) {
    member.StripUpTo(100, 2);
    EXPECT_EQ(member.machine.size().rows, left);
  }
  EXPECT_EQ(member.machine.meta().row_count, 3U);
}

TEST(Stubs, AreNotMadeBehindAFenceAndEndWithTheEra) {
  Member member;
  member.Write(VersionAt(1, 10), PutTxn("stub", "v", 50));
  member.Write(VersionAt(1, 20), PutTxn("k", "v", 100));
  member.StripUpTo(50);
  member.Apply(EntryKind::kStrip, Encode(Strip{2, ExpiryKey(200, {})}));
  member.Apply(EntryKind::kSwitchMode, Encode(SwitchMode{Mode::kStrong, 0}));
  const Index change = member.machine.mode().change;
  member.Apply(EntryKind::kSwitchStep, Encode(SwitchStep{StepKind::kFence, change, {}}));
  member.StripUpTo(100);
  member.Apply(EntryKind::kSwitchStep,
               Encode(SwitchStep{StepKind::kComplete, change, member.machine.merged()}));
  member.Apply(EntryKind::kExpire, Encode(Expire{60}));
  EXPECT_EQ(member.Value(), "v");
  EXPECT_EQ(member.machine.meta().row_count, 1U);
  EXPECT_TRUE(member.machine.meta().cleanup.empty());
}

TEST(RemovalPace, OutrunsTheWritesWithinALimit) {
  RemovalPace pace;
  pace.StartRun(500);
  EXPECT_EQ(pace.NextRows(500, {.clock = {}, .collect_most = 10}), 10U);
  EXPECT_EQ(pace.NextRows(600, {.clock = {}, .collect_most = 10}), 150U);
  EXPECT_EQ(pace.NextRows(9000, {.clock = {}, .collect_most = 10}), 320U);
  EXPECT_EQ(pace.NextRows(9000, {.clock = {}, .collect_most = 10}), 10U);
}

TEST(Conflicts, NoChainOfOverwritesHasOneInAnyOrder) {
  for (std::size_t origins = 0; origins < 81; ++origins) {
    Member writer;
    std::vector<Written> chain;
    for (std::size_t ms = 1, rest = origins; ms <= 4; ++ms, rest /= 3)
      chain.push_back(writer.Write(VersionAt(1 + rest % 3, ms), PutTxn("k", "v")));
    std::array<std::size_t, 4> order = {0, 1, 2, 3};
    while (std::next_permutation(order.begin(), order.end())) {
      Member reader;
      for (const std::size_t i : order) reader.Merge(chain[i]);
      ASSERT_EQ(reader.machine.merge_counts().conflicts, 0U) << origins;
    }
  }
}

TEST(Conflicts, AWinnerThatWroteTwiceHidesNone) {
  const std::array commands = {PutTxn("k", "v"), DeleteTxn("k")};
  for (const std::size_t lost : {0U, 1U}) {
    for (const std::size_t won : {0U, 1U}) {
      Member member;
      member.Write(VersionAt(1, 20), commands[won]);
      member.Write(VersionAt(1, 30), commands[won]);
      member.Merge(Blind(VersionAt(2, 10), commands[lost]));
      std::vector<Conflict> expected;
      if (lost + won < 2)
        expected.push_back({"k", {VersionAt(2, 10), lost == 1}, {VersionAt(1, 30), won == 1}});
      EXPECT_EQ(member.Conflicts().records, expected);
    }
  }
}

TEST(Conflicts, AWriteHasSeenWhatItsReplicaHasCollected) {
  Member lagging;
  Member writer;
  writer.Merge(lagging.Write(VersionAt(1, 10), DeleteTxn("k")));
  writer.CollectUpTo(10);
  writer.Open(kTestSpace);
  lagging.Merge(writer.Write(VersionAt(2, 20), PutTxn("k", "v")));
  EXPECT_TRUE(lagging.Conflicts().records.empty());
}

TEST(Conflicts, ARefreshedLoserCountsOnce) {
  Member member;
  const Written value = Blind(VersionAt(1, 10), PutTxn("k", "v"));
  member.Merge(Refresh(VersionAt(2, 15), value, 100));
  member.Merge(Blind(VersionAt(3, 20), PutTxn("k", "w")));
  member.Merge(value);
  EXPECT_EQ(member.Conflicts().members.at(0).kept, 1U);
  EXPECT_EQ(member.Conflicts().members.at(0).counted, 1U);
}

// Writes of origin 1 at these times lose to one of origin 2.
void Lose(Member& member, std::uint64_t first_ms, std::uint64_t last_ms,
          const std::string& value = "v") {
  member.Write(VersionAt(2, 1'000'000 + first_ms), PutTxn("k", "winner"));
  const Payload writes = Blind(VersionAt(1, 1), PutTxn("k", value)).writes;
  for (std::uint64_t ms = first_ms; ms <= last_ms; ++ms) member.Merge({VersionAt(1, ms), writes});
}

TEST(Conflicts, TheLatestAreKeptAlsoInANewState) {
  Member member;
  Lose(member, 1, 10'007);
  const MapSpace next{kTestSpace.group, Next(kTestSpace.generation)};
  for (int copies = 0; copies < 2; ++copies)
    ASSERT_TRUE(ConflictLog::Copy(member.map, kTestSpace, next, kDefaultKvLimits).ok());
  member.Open(next);
  const ConflictReport first = member.Conflicts();
  EXPECT_EQ(first.members.at(0).kept, 10'000U);
  EXPECT_EQ(first.members.at(0).dropped, 7U);
  EXPECT_EQ(first.records.at(0).loser.version, VersionAt(1, 8));
  const ConflictReport latest = member.Conflicts({.is_latest = true});
  ASSERT_EQ(latest.records.size(), 100U);
  EXPECT_EQ(latest.records.back().loser.version, VersionAt(1, 10'007));
}

// The totals repeat two keys.
TEST(Conflicts, RecordsWithLongKeysAreKeptInANewState) {
  Member member(1000);
  member.limits.max_conflict_bytes = 440;
  member.Open(kTestSpace);
  std::uint64_t ms = 0;
  for (const std::string& key : {std::string("c"), std::string(300, 'a')}) {
    member.Write(VersionAt(2, 100 + ++ms), PutTxn(key, "winner"));
    member.Merge(Blind(VersionAt(1, 10 - ms), PutTxn(key, "v")));
  }
  const ConflictReport before = member.Conflicts();
  ASSERT_EQ(before.members.at(0).kept, 2U);
  const MapSpace next{kTestSpace.group, Next(kTestSpace.generation)};
  ASSERT_TRUE(ConflictLog::Copy(member.map, kTestSpace, next, member.limits).ok());
  member.Open(next);
  EXPECT_EQ(member.Conflicts().members.at(0).kept, 2U);
}

// Only a restored node has such a write. The collection has not removed it, so the winner has not seen it.
TEST(Conflicts, AWriteFromBeforeTheLastCollectionIsListed) {
  Member member;
  member.Write(VersionAt(1, 10), PutTxn("other", "v"));
  member.CollectUpTo(50);
  member.Write(VersionAt(1, 60), PutTxn("k", "winner"));
  member.Merge(Blind(VersionAt(3, 40), PutTxn("k", "restored")));
  EXPECT_EQ(member.Value(), "winner");
  ASSERT_EQ(member.Conflicts().records.size(), 1U);
  EXPECT_EQ(member.Conflicts().records.front().loser.version, VersionAt(3, 40));
}

TEST(Conflicts, ValuesAreLimitedInBytesAndTime) {
  Member member(1000);
  Lose(member, 1, 20, std::string(1'000'000, 'v'));
  EXPECT_EQ(member.Conflicts().members.at(0).kept, 16U);
  EXPECT_EQ(member.Conflicts().records.size(), 1U);
  Lose(member, 2000, 2000);
  const std::vector<Conflict> records = member.Conflicts().records;
  ASSERT_EQ(records.size(), 17U);
  EXPECT_EQ(records.front().value, std::nullopt);
  EXPECT_EQ(records.back().value, "v");
}

TEST(Conflicts, PagesOfTwoMembersListEachOnce) {
  Member one;
  Member other;
  Lose(one, 1, 180);
  Lose(other, 50, 320);
  std::uint64_t ms = 0;
  for (std::optional<std::string> from = ""; from;) {
    ConflictReport page = other.Conflicts({*from});
    page.Add(one.Conflicts({*from}), {}, kDefaultKvLimits);
    for (const Conflict& record : page.records) ASSERT_EQ(record.loser.version, VersionAt(1, ++ms));
    from = page.next;
  }
  EXPECT_EQ(ms, 320U);
}

TEST(Conflicts, RecordsOfOlderReleasesAreListed) {
  Member member;
  const Version lost = VersionAt(1, 10);
  member.map.Raw(kTestSpace, Table::kLost)[TombstoneKey(lost, "k")] =
      EncodeRow({.version = lost, .expiry_ms = 3, .value = "v"});
  EXPECT_EQ(member.Conflicts().records, (std::vector<Conflict>{{"k", {lost}, {}, "v"}}));
}

TEST(Version6, LayoutsAreFixed) {
  const auto hex = [](const std::string& bytes) { return absl::BytesToHexString(bytes); };
  const std::string seen = SeenAfter({{0, 7, 2}, {0, 6, 3}, "\x05"}, {0, 8, 1}, 0);
  EXPECT_EQ(hex(seen), "050306");
  const EventualWrite write{
      .key = "k", .value = "v", .expiry_ms = 9, .replaced = {0, 7, 2}, .seen = seen};
  EXPECT_EQ(hex(EncodeWrites({&write, 1})), "0113016b00070203050306090176");
  EXPECT_EQ(hex(Encode(Strip{1, ExpiryKey(9, "k")})), "010000000900000000000000096b");
  EXPECT_EQ(hex(Encode(Collect{1, Stamp(2), {}, {}, true})), "01000000020000000000000000000001");

  Member member;
  const auto stored = [&](Table table, const std::string& key) {
    return hex(member.map.Raw(kTestSpace, table).at(key));
  };
  member.Merge({{0, 8, 1}, Payload(EncodeWrites({&write, 1}))});
  EXPECT_EQ(stored(Table::kRow, "k"), "00080109120007020305030676");
  member.StripUpTo(9);
  EXPECT_EQ(stored(Table::kRow, "k"), "000801003300070203050306");
  EXPECT_TRUE(stored(Table::kMeta, "state").starts_with("15"));
  EXPECT_TRUE(stored(Table::kMeta, "state").ends_with("000000000000000008000000000000000a"));
  member.Merge(Blind({0, 7, 3}, DeleteTxn("k")));
  EXPECT_EQ(stored(Table::kLost, TombstoneKey({0, 7, 3}, "k")), "0008010100");
  EXPECT_EQ(stored(Table::kLost, ""), "011600000703010000");

  EXPECT_EQ(hex(Encode(ConflictQuery{"k", true})), "016b");
  const std::string report = Encode(member.Conflicts());
  EXPECT_EQ(hex(report), "01016b0007030100000000000801000000000000000000000100000000010100000000");
  EXPECT_EQ(Encode(DecodeConflictReport(report).value_or(ConflictReport())), report);
  for (std::size_t size = 0; size < report.size(); ++size)
    EXPECT_FALSE(DecodeConflictReport(report.substr(0, size)));
}

}  // namespace
}  // namespace quorate::kv_outage_test
