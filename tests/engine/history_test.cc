// What the simulator's clients do not send or cause: imports, restarts, binary keys, large values and malformed requests.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "engine/base/prf.h"
#include "engine/history/changes.h"
#include "engine/history/key_counts.h"
#include "engine/history/paged_read.h"
#include "engine/history/request.h"
#include "engine/service/watch_index.h"
#include "tests/engine/kv_testing.h"

namespace quorate::history::history_test {
namespace {

using namespace std::string_literals;

class History : public ::testing::Test {
 protected:
  TxnResult RunTxn(const TxnOp& op) { return bed_.Do(OpsTxn({op})); }
  Result Send(const TxnOp& op) {
    Result result;
    EXPECT_TRUE(Decode(RunTxn(op).results.at(0).value.value_or(""), result));
    return result;
  }
  Status StatusOf(const Step& step) { return Send(HistoryOpOf(step)).status; }
  StepResult Do(const Step& step) { return Send(HistoryOpOf(step)).steps.at(0); }
  std::vector<std::string> ValuesAt(std::int64_t revision) {
    std::vector<std::string> values;
    for (const KeyValue& row : Do(Read{{"a", kNoUpperBound}, revision}).rows)
      values.push_back(row.value);
    return values;
  }

  Bed bed_;
};

TEST_F(History, ARestartEntrySkipsRevisionsOnlyWithAHistory) {
  const Entry restart{Term(1), EntryKind::kRestartHistory, {}};
  bed_.ApplyAll({restart});
  EXPECT_EQ(bed_.machine.revision(), Revision(0));
  Do(Configure{});
  const std::int64_t last = Do(Write{"a", "1"}).revision;
  bed_.ApplyAll({restart});
  bed_.Reopen();
  EXPECT_EQ(StatusOf(Read{{"a"}, last + kRecoveryJump}), Status::kCompacted);
  EXPECT_EQ(Do(Read{{"a"}}).rows.at(0).modified, last);
  EXPECT_GT(Do(Write{"a", "2"}).revision, last + kRecoveryJump);
}

TEST_F(History, ARestartEntrySkipsToItsTimeUnlessThatIsBehind) {
  constexpr std::int64_t kTime = 1'800'000'000'000'000;
  const Entry restart{Term(1), EntryKind::kRestartHistory, Payload(EncodeRestartTime(kTime))};
  Do(Configure{});
  bed_.ApplyAll({restart});
  EXPECT_EQ(Signed(bed_.machine.revision()), kTime + 2);
  bed_.ApplyAll({restart});
  EXPECT_EQ(Signed(bed_.machine.revision()), kTime + 2 + kRecoveryJump + 2);
}

TEST_F(History, OnlyARestartEntryOfVersion8RenewsTheVersions) {
  const auto origin = [this] { return RunTxn(VersionOp{}).results.at(0).version.origin; };
  for (const bool renews : {false, true, true}) {
    const std::uint16_t before = origin();
    bed_.ApplyAll({{Term(1), EntryKind::kRestartHistory, Payload(EncodeRestartTime(7, renews))}});
    EXPECT_EQ(origin() != before, renews);
    KvMeta decoded;
    ASSERT_TRUE(DecodeMeta(EncodeMeta(bed_.machine.meta()), decoded));
    EXPECT_EQ(decoded.strong_origin, origin());
  }
}

TEST(OriginAfterRestore, DiffersFromTheFormerOneAndBetweenRestoresOfOneCopy) {
  for (const int former : {0, 0x4000, 0x7777, 0xbfff}) {
    std::set<int> used = {0, former};
    for (std::uint64_t tenth = 0; tenth < 32'767; ++tenth) {
      const int origin = OriginAfterRestore(static_cast<std::uint16_t>(former), tenth * 10'000);
      ASSERT_TRUE(used.insert(origin).second);
      ASSERT_TRUE(origin >= 0x4000 && origin < 0xc000);
    }
  }
}

TEST(RevisionTime, StaysShortForDecadesAndRisesForLongRevisionsToo) {
  constexpr std::int64_t kSecond = 1'000'000;
  constexpr std::int64_t kYear2027 = 1'798'761'600 * kSecond;
  constexpr std::int64_t kYear2057 = 2'745'532'800 * kSecond;
  const auto jump = [](std::int64_t last, std::int64_t unix_us) {
    return LastRevisionIssued(last, RevisionTime(last, unix_us));
  };
  EXPECT_LT(jump(jump(5, kYear2027), kYear2057), kFirstLongRevision);
  for (const std::int64_t last : {std::int64_t{5}, jump(5, kYear2027 - kSecond), kYear2027 - 1}) {
    EXPECT_GT(jump(last, kYear2027), last);
    EXPECT_GE(jump(last, kYear2027 + kSecond), jump(last, kYear2027) + 100'000);
  }
  EXPECT_EQ(jump(5, 0), 5 + kRecoveryJump);
}

TEST_F(History, AnImportKeepsRevisionsAndLeasesAndIsNoChange) {
  const std::int64_t revision = Do(Configure{.skip_past = 100}).revision;
  Do(Grant{7, 1'000});
  Do(Import{.key = "a", .value = "1", .created = 5, .modified = 9, .writes = 3, .lease = 7});
  Do(Import{.key = "b", .value = "2", .created = 6, .modified = 6, .writes = 1, .lease = 8});
  const StepResult read = Do(Read{{"a", "z"}});
  EXPECT_EQ(read.revision, revision);
  ASSERT_EQ(read.rows.size(), 1U);
  const KeyValue& row = read.rows.front();
  EXPECT_EQ(std::tuple(row.created, row.modified, row.writes, row.lease), std::tuple(5, 9, 3, 7));
  EXPECT_EQ(bed_.machine.history()->bytes, 0U);
  EXPECT_EQ(Do(Revoke{7}).number, 1);
  bed_.ExpectDigestFromScratch();
}

TEST_F(History, PastReadsKeepKeysWithZeroBytesApartAndInOrder) {
  Do(Configure{});
  const std::vector<std::string> keys = {"a", "a\0"s, "a\0\0"s, "a\0\1"s, "a\1", "a\xff"};
  std::int64_t revision = 0;
  for (const std::string& key : keys) revision = Do(Write{key, key}).revision;
  Do(Erase{{keys[1], keys[4]}});
  Do(Write{keys[0], "new"});
  EXPECT_EQ(ValuesAt(revision), keys);
  EXPECT_EQ(ValuesAt(revision - 4), (std::vector{keys[0], keys[1]}));
  EXPECT_EQ(ValuesAt(0), (std::vector{"new"s, keys[4], keys[5]}));
}

TEST_F(History, TheLargestLeaseIdsKeepTheirKeysApart) {
  Do(Configure{});
  for (const std::int64_t lease : {std::int64_t{-1}, std::int64_t{-2}}) {
    Do(Grant{lease, 1'000});
    Do(Write{"a" + std::to_string(-lease), std::to_string(-lease), lease});
  }
  EXPECT_EQ(Do(Revoke{-1}).number, 1);
  EXPECT_EQ(ValuesAt(0), std::vector{"2"s});
  EXPECT_EQ(Do(ListLeases{}).leases, std::vector<std::int64_t>{-2});
}

TEST_F(History, ARevocationLooksUpEachKeyOnce) {
  constexpr std::size_t kKeys = 100;
  Do(Configure{});
  Do(Grant{7, 1'000});
  for (std::size_t i = 0; i < kKeys; ++i) Do(Write{"key" + std::to_string(i), "v", 7});
  const std::size_t before = bed_.map.gets;
  EXPECT_EQ(Do(Revoke{7}).number, kKeys);
  EXPECT_LE(bed_.map.gets - before, kKeys + 10);
  bed_.ExpectDigestFromScratch();
}

TEST_F(History, AValueMayExceedTheLimitByTheAllowance) {
  Do(Configure{});
  std::string value(bed_.limits.max_value_bytes + kExtraValueBytes, 'v');
  EXPECT_EQ(RunTxn(HistoryOpOf(Write{"a", value})).status, ReplyStatus::kOk);
  value.push_back('v');
  EXPECT_EQ(RunTxn(HistoryOpOf(Write{"a", value})).status, ReplyStatus::kTooBig);
}

TEST_F(History, MalformedRequestsChangeNothing) {
  const std::int64_t revision = Do(Configure{}).revision;
  const std::vector<Steps> malformed = {
      {Write{"a"}, Write{"b"}},
      {If{.then_steps = 2}, Write{"a"}},
      {If{.compares = 1}, Write{"a"}},
      {If{.then_steps = 2}, Write{"a"}, Compact{1}},
      {If{.compares = ~std::uint64_t{0}, .then_steps = 2}, Write{"a"}},
      {Compare{}}};
  for (const Steps& steps : malformed)
    EXPECT_EQ(Send(HistoryOpOf(steps)).status, Status::kMalformed);
  EXPECT_EQ(Signed(bed_.machine.revision()), revision);
}

TEST_F(History, AnAgeWithoutASerialAppliesToTheLeaseAsItIs) {
  Do(Configure{});
  Do(Grant{7, 5'000});
  Do(Write{"a", "1", 7});
  Do(Age{.lease = 7, .elapsed_ms = 4'000});
  const StoredState stored = bed_.machine.stored();
  EXPECT_EQ(StagedTable(stored).FindLease(7).value_or(Lease{}).elapsed_ms, 4'000U);
  EXPECT_EQ(Do(Age{.lease = 7, .elapsed_ms = 5'000}).number, 1);
  EXPECT_EQ(StatusOf(InspectLease{7}), Status::kLeaseNotFound);
}

// Writes go on between the calls of each count, and the cache is small enough to merge its buckets.
TEST_F(History, CachedCountsEqualAScanAtAnyRevision) {
  std::uint64_t draws = 0;
  const auto below = [&](std::uint64_t bound) { return Prf(1, 0, ++draws, 0) % bound; };
  const auto any_key = [&] {
    const std::uint64_t number = below(300);
    return number < 6 ? std::string(number / 2, '\0') : std::to_string(number);
  };
  const auto change = [&] {
    const std::string key = any_key();
    const std::string end = key + "5";
    if (below(4) != 0) return Do(Write{key, std::string(below(3) * 20, 'v')}).revision;
    return Do(Erase{{key, below(4) == 0 ? std::string_view(end) : ""}}).revision;
  };
  bed_.limits.max_batch_operations = 300;  // an erase may cover all keys
  bed_.Reopen();
  Do(Configure{});
  KeyCounts counts(6'000);
  for (int round = 0; round < 300; ++round) {
    std::int64_t revision = 0;
    for (std::uint64_t i = below(round % 100 == 0 ? 900 : 8) + 1; i > 0; --i) revision = change();
    revision =
        std::max<std::int64_t>(revision - static_cast<std::int64_t>(below(3) * below(30)), 1);
    const std::string key = any_key();
    const std::string end = below(4) == 0 ? std::string(kNoUpperBound) : any_key();
    const KeyRange keys{key, end};
    if (end.empty() || keys.is_empty()) continue;
    KeyCounts::Progress progress;
    std::optional<std::int64_t> count;
    for (int calls = 0; !count; ++calls) {
      ASSERT_LT(calls, 2'000);
      count =
          counts.Count(bed_.machine.stored(), keys, revision, {.rows = 5, .bytes = 900}, progress)
              .value();
      if (below(4) == 0) change();
    }
    const Txn scan{.compares = {}, .then = {HistoryOpOf(Read{keys, revision})}, .otherwise = {}};
    Result scanned;
    ASSERT_TRUE(Decode(bed_.machine.Answer(scan)->results.at(0).value.value_or(""), scanned));
    ASSERT_EQ(count, std::ssize(scanned.steps.at(0).rows)) << round;
    ASSERT_LT(counts.bytes(), 7'000U);
  }
}

TEST_F(History, ACountFinishesAlthoughOneKeyExceedsTheMemoryForCounts) {
  Do(Configure{});
  const std::string long_key(200, 'c');
  std::int64_t revision = 0;
  for (const std::string& key : {std::string("a"), std::string("b"), long_key, std::string("d")})
    revision = Do(Write{key, "v"}).revision;
  KeyCounts counts(300);
  KeyCounts::Progress progress;
  std::optional<std::int64_t> count;
  for (int calls = 0; calls < 20 && !count; ++calls) {
    count =
        counts
            .Count(bed_.machine.stored(), {"a", "z"}, revision, {.rows = 1, .bytes = 900}, progress)
            .value();
  }
  EXPECT_EQ(count, 4);
}

TEST(PagedRead, RowsThatAreTakenEarlyCountTowardsTheLimit) {
  const auto page = [](std::initializer_list<const char*> keys, const char* next) {
    StepResult result{.number = std::ssize(keys)};
    for (const char* const key : keys) result.rows.push_back({key});
    if (next != nullptr) result.rest = EncodeRest({.keys = {next, "z"}, .revision = 9, .limit = 3});
    return result;
  };
  PagedRead read(page({"a"}, "b"));
  EXPECT_EQ(read.TakeRows().size(), 1U);
  EXPECT_EQ(std::tuple(read.Next().keys.key, read.Next().limit), std::tuple("b", 2));
  read.Add(page({"b", "c", "d"}, "e"));
  EXPECT_EQ(read.TakeRows().size(), 1U);
  EXPECT_TRUE(read.Next().count_only);
  read.AddCount(6);
  ASSERT_TRUE(read.is_complete());
  const StepResult last = std::move(read).Finish();
  ASSERT_EQ(last.rows.size(), 1U);
  EXPECT_EQ(std::tuple(last.rows[0].key, last.flag, last.number), std::tuple("c", true, 10));
}

TEST(WatchIndex, FindsExactlyTheWatchesWhoseRangeHasTheKey) {
  std::vector<std::string> keys = {""};
  for (std::size_t i = 0; keys[i].size() < 2; ++i) {
    for (const char byte : {'\0', 'a', 'b', '\xff'}) keys.push_back(keys[i] + byte);
  }
  service::WatchStream stream(service::StreamId(1), GroupId(1), false, 1);
  service::WatchIndex index;
  for (const std::string& key : keys) {
    for (const std::string& end : keys) {
      const auto id = std::ssize(stream.watchers);
      if (!KeyRange{key, end}.is_empty())
        index.Add(stream.watchers[id] = {&stream, {key, end, id}});
    }
  }
  for (const std::string& prefix : keys) {
    for (const std::string& key : {prefix, prefix + 'a'}) {
      std::vector<std::int64_t> expected;
      for (const auto& [id, watcher] : stream.watchers) {
        if (watcher.spec.keys().Contains(key)) expected.push_back(id);
      }
      std::vector<std::int64_t> found;
      index.ForEachMatch(key, [&](const service::Watcher& one) { found.push_back(one.spec.id); });
      std::sort(found.begin(), found.end());
      EXPECT_EQ(found, expected);
    }
  }
}

}  // namespace
}  // namespace quorate::history::history_test
