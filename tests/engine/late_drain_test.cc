// Node 1 holds late writes. The test plays its stores, and node 2, which leads.
#include "engine/late/late_drain.h"

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <numeric>
#include <set>

#include "tests/engine/replica_fixture.h"

namespace quorate {
namespace {

using DrainStamps = std::vector<std::uint64_t>;

DrainStamps StampsBetween(std::uint64_t first, std::uint64_t last) {
  DrainStamps stamps(last + 1 - first);
  std::iota(stamps.begin(), stamps.end(), first);
  return stamps;
}

class DrainBed {
 public:
  static constexpr GroupId kGroup = ReplicaFixture::kGroup;
  static constexpr LateLogId kEnded{kGroup, 1, OriginId(1)};
  static constexpr LateLogId kCopy{kGroup, 1, OriginId(3)};
  static constexpr LateLogId kFallback{kGroup, 2, OriginId(1)};

  DrainBed() {
    state.eras = {{1, Index(5), {NodeId(1)}}, {2}};
    state.fallback.is_allowed = true;
    options.era.max_entries = 3;
    options.election_timeout_min = options.election_timeout_max = Seconds(600);
  }

  void Hold(const LateLogId& id, const DrainStamps& stamps, std::size_t value_bytes = 1) {
    const std::string value(value_bytes, 'v');
    const EventualWrite write{.key = "k", .value = value, .replaced = {}};
    const Payload payload(EncodeWrites({&write, 1}));
    logs_[id] = {};
    for (const std::uint64_t stamp : stamps)
      logs_[id].Append(std::vector<OriginEntry>{{Stamp(stamp), payload}}, PersistSeq(1));
  }
  // The state has decided a log with these timestamps.
  void Decided(const LateLogId& id, const DrainStamps& stamps) {
    Hold(id, stamps);
    state.SetCursor(id.era, {id.origin, logs_.at(id).last()});
    logs_.erase(id);
  }

  void Boot() {
    Recovered recovered = ReplicaFixture::Fresh(3);
    RecoveredGroup& group = recovered.groups.front();
    group.hard.term = Term(1);
    group.applied = group.start.entry = {group.last = last_, Term(1)};
    group.mode.era = 2;
    group.late = state;
    for (const auto& [id, log] : logs_)
      group.origins.push_back({id.origin, {}, log.last(), {}, id.era});
    proposed.clear();
    node_ = std::make_unique<ReplicaFixture>(recovered, options);
    Serve(node_->start_effects());
    Commit();
  }
  void ApplyNext() {
    const LateEntry entry = proposed.front();
    proposed.pop_front();
    if (const auto* const settle = std::get_if<SettleDebt>(&entry)) {
      Remove(state.Find(settle->era)->debtors, settle->node);
      return Commit();
    }
    const auto& writes = std::get<LateWrites>(entry);
    if (state.CursorOf(writes.era, writes.origin, writes.branch) == writes.follows &&
        (state.IsOpen(writes.era) || writes.branch != NodeId())) {
      for (const OriginEntry& one : writes.entries) decided.push_back(one.stamp.value());
      state.lost += writes.lost;
      state.SetCursor(writes.era, {writes.origin, writes.end}, writes.branch);
    }
    Commit();
  }
  void ApplyAll() {
    while (!proposed.empty()) ApplyNext();
  }
  // The node applies one more entry, which results in `state`.
  void Commit() {
    const EntryId prev{std::exchange(last_, Next(last_)), Term(1)};
    Serve(node_->From(2, node_->Append(Term(1), prev, {Term(1)}, last_)));
    Persist();
  }
  void Persist() { Serve(node_->Persist()); }
  void Pass(Duration time) { Serve(node_->Pass(time)); }
  void Step(const Input& input) { Serve(node_->Step(input)); }
  // The flush misses so many of the applied entries.
  void Flush(std::uint64_t missed = 0) {
    Pass(Seconds(1));
    ASSERT_NE(flush_, PortRequest());
    Step(MapFlushed{std::exchange(flush_, {}),
                    {{kGroup, Generation(1), Index(last_.value() - missed)}}});
  }
  LateBacklog Pending() const { return node_->replica().late().Pending(kGroup); }

  Options options = ReplicaFixture::DefaultOptions();
  LateState state;
  std::set<std::uint64_t> unreadable;
  std::deque<LateEntry> proposed;
  DrainStamps decided;
  std::vector<LogRecord> deletions;

 private:
  void Serve(const Effects& effects) {
    for (const Forward& forward : ReplicaFixture::Sent<Forward>(effects, 2))
      proposed.push_back(
          DecodeLateEntry(forward.requests.front().payload.bytes()).value_or(CancelDebts()));
    for (const auto& one : ReplicaFixture::Records<DropEra>(effects)) deletions.emplace_back(one);
    for (const auto& one : ReplicaFixture::Records<DropOriginPrefix>(effects))
      deletions.emplace_back(one);
    for (const auto& flush : ReplicaFixture::All<FlushMap>(effects)) flush_ = flush.id;
    for (const ReadOrigin& read : ReplicaFixture::All<ReadOrigin>(effects)) reads_.push_back(read);
    // One read leads to the next, so only the outermost call answers them.
    const bool is_nested = std::exchange(is_serving_, true);
    if (!ReplicaFixture::All<Apply>(effects).empty()) {
      Step(Applied{.group = kGroup,
                   .generation = Generation(1),
                   .upto = {last_, Term(1)},
                   .results = {},
                   .mode = node_->Group().mode(),
                   .late = state});
    }
    if (is_nested) return;
    for (; !reads_.empty(); reads_.pop_front()) Step(Read(reads_.front()));
    is_serving_ = false;
  }

  // As the log store does, which also needs the entry before the first.
  OriginRead Read(const ReadOrigin& in) const {
    const OriginLog& log = logs_.at({in.group, in.era, in.origin});
    const auto place = [&](std::uint64_t seq) { return log.KnownPlaceUpTo(OriginSeq(seq)); };
    const std::uint64_t first = in.first.value();
    OriginRead read{in.id,
                    in.group,
                    in.era,
                    in.origin,
                    place(first - 1),
                    {},
                    !unreadable.contains(first - 1) && !unreadable.contains(first)};
    std::size_t bytes = 0;
    for (std::uint64_t seq = first; seq <= in.last.value() && bytes < in.max_bytes; ++seq) {
      if (read.ok ? unreadable.contains(seq) : seq == first + OriginRead::kEntriesProbed) break;
      if (unreadable.contains(seq)) continue;
      bytes += CostOf(read.entries.emplace_back(log.At(OriginSeq(seq))));
      if (read.ok) continue;
      read.before = place(seq);
      break;
    }
    return read;
  }

  std::map<LateLogId, OriginLog> logs_;
  std::unique_ptr<ReplicaFixture> node_;
  Index last_{5};
  PortRequest flush_;
  std::deque<ReadOrigin> reads_;
  bool is_serving_ = false;
};

TEST(LateDrainStep, SubmitsEveryOriginPastItsCursorInEraOrder) {
  DrainBed bed;
  bed.Decided(DrainBed::kEnded, {1, 2});
  bed.Hold(DrainBed::kEnded, StampsBetween(1, 9));
  bed.Hold(DrainBed::kCopy, {10, 11});
  bed.Hold(DrainBed::kFallback, {12});
  bed.Boot();
  EXPECT_EQ(bed.Pending().entries, 10U);
  EXPECT_TRUE(bed.Pending().has_earlier_era);
  EXPECT_EQ(bed.proposed.size(), 3U);
  bed.ApplyAll();
  EXPECT_EQ(bed.decided, StampsBetween(3, 12));
  EXPECT_EQ(bed.Pending().entries, 0U);
}

TEST(LateDrainStep, DeletesAfterTheFlushAndSettlesAfterThatIsDurable) {
  for (const LateLogId& id : {DrainBed::kEnded, DrainBed::kFallback}) {
    DrainBed bed;
    bed.state.eras = {{id.era, Index(5), {NodeId(1)}}};
    bed.state.fallback = {};
    bed.Hold(id, {1, 2});
    bed.Boot();
    bed.ApplyAll();
    bed.Flush(1);
    EXPECT_TRUE(bed.deletions.empty());
    bed.Flush();
    ASSERT_EQ(bed.deletions.size(), 1U);
    EXPECT_EQ(std::holds_alternative<DropEra>(bed.deletions.front()), id == DrainBed::kEnded);
    EXPECT_TRUE(bed.proposed.empty());
    bed.Persist();
    EXPECT_EQ(std::exchange(bed.proposed, {}).size(), 1U);
    bed.Pass(bed.options.resend);
    bed.ApplyAll();
    EXPECT_TRUE(bed.state.Debtors().empty());
  }
}

TEST(LateDrainStep, KeepsAnEraOnlyWhileItIsOpen) {
  DrainBed bed;
  bed.Hold(DrainBed::kEnded, {1});
  bed.Boot();
  bed.Flush();
  EXPECT_TRUE(bed.deletions.empty());
  bed.state = {};
  bed.Commit();
  bed.Flush();
  EXPECT_EQ(bed.deletions.size(), 1U);
}

TEST(LateDrainStep, ContinuesAtTheCursorAfterALostPageOrARestart) {
  DrainBed bed;
  bed.Hold(DrainBed::kEnded, StampsBetween(1, 12));
  bed.Boot();
  bed.proposed.erase(bed.proposed.begin() + 1);
  bed.ApplyAll();
  EXPECT_EQ(bed.decided, StampsBetween(1, 3));
  bed.Pass(bed.options.resend);
  bed.ApplyNext();
  bed.Boot();
  bed.ApplyAll();
  EXPECT_EQ(bed.decided, StampsBetween(1, 12));
}

TEST(LateDrainStep, FollowsAnotherHolder) {
  for (std::uint64_t ahead = 1; ahead <= 9; ++ahead) {
    DrainBed bed;
    bed.Hold(DrainBed::kCopy, StampsBetween(1, 7));
    bed.Boot();
    bed.Decided(DrainBed::kCopy, StampsBetween(1, ahead));
    bed.Hold(DrainBed::kCopy, StampsBetween(1, 7));
    bed.ApplyAll();
    EXPECT_EQ(bed.decided, ahead < 7 ? StampsBetween(ahead + 1, 7) : DrainStamps());
    EXPECT_EQ(bed.Pending().entries, 0U);
  }
}

TEST(LateDrainStep, SettlesAFallbackDebtWhileAnAbsenteeOwesAnEarlierEra) {
  DrainBed bed;
  bed.state.eras = {{1, Index(5), {NodeId(3)}}, {2, Index(6), {NodeId(1)}}};
  bed.state.fallback.is_allowed = false;
  bed.Decided(DrainBed::kEnded, {1, 2});
  bed.Hold(DrainBed::kEnded, {1, 2});
  bed.Hold(DrainBed::kFallback, {3});
  bed.Boot();
  bed.ApplyAll();
  EXPECT_TRUE(bed.state.Owes(NodeId(1), 2));
  bed.Flush();
  bed.Persist();
  bed.ApplyAll();
  EXPECT_FALSE(bed.state.Owes(NodeId(1), 2));
  ASSERT_EQ(bed.deletions.size(), 2U);
  EXPECT_TRUE(std::holds_alternative<DropEra>(bed.deletions.front()));
  EXPECT_TRUE(std::holds_alternative<DropOriginPrefix>(bed.deletions.back()));
}

TEST(LateDrainStep, BoundsTheWindowInWritesAndBytes) {
  for (const auto& [bytes, pages] : {std::pair(1U, 2U), {256U << 10, 4U}, {8U << 20, 1U}}) {
    DrainBed bed;
    bed.options.era = {};
    bed.Hold(DrainBed::kFallback, StampsBetween(1, 2000), bytes);
    bed.state.eras.front().debtors.clear();
    bed.Boot();
    EXPECT_EQ(bed.proposed.size(), pages);
    bed.ApplyNext();
    EXPECT_EQ(bed.proposed.size(), pages);
  }
}

TEST(LateDrainStep, WaitsForDiskSpace) {
  DrainBed bed;
  bed.Hold(DrainBed::kEnded, {1});
  bed.Boot();
  bed.proposed.clear();
  bed.Step(DiskSpace{Space::kLow});
  bed.Pass(Seconds(1));
  EXPECT_TRUE(bed.proposed.empty());
  bed.Step(DiskSpace{Space::kEnough});
  bed.Pass(bed.options.heartbeat);
  EXPECT_EQ(bed.proposed.size(), 1U);
}

TEST(LateDrainStep, SubmitsTheIntactEntriesAndCountsTheOthersWhateverIsDamaged) {
  for (const LateLogId& id : {DrainBed::kEnded, DrainBed::kFallback}) {
    for (std::uint64_t mask = 0; mask < 128; ++mask) {
      SCOPED_TRACE(mask);
      DrainBed bed;
      bed.Decided(id, {1, 2});
      bed.Hold(id, StampsBetween(1, 7));
      DrainStamps intact;
      for (std::uint64_t seq = 1; seq <= 7; ++seq) {
        if ((mask >> (seq - 1)) % 2 == 1) bed.unreadable.insert(seq);
        if (seq > 2 && !bed.unreadable.contains(seq)) intact.push_back(seq);
      }
      bed.Boot();
      bed.ApplyNext();
      bed.Boot();
      bed.ApplyAll();
      EXPECT_EQ(bed.decided, intact);
      EXPECT_EQ(bed.state.lost, 5 - intact.size());
      EXPECT_EQ(bed.Pending().entries, 0U);
    }
  }
}

TEST(LateDrainStep, LeavesTheSharedCursorBeforeAGap) {
  DrainBed bed;
  bed.options.era = {};
  bed.Hold(DrainBed::kEnded, StampsBetween(1, 50));
  for (const std::uint64_t seq : StampsBetween(2, 48)) bed.unreadable.insert(seq);
  bed.Boot();
  bed.ApplyAll();
  EXPECT_EQ(bed.decided, (DrainStamps{1, 49, 50}));
  EXPECT_EQ(bed.state.CursorOf(1, OriginId(1)).seq, OriginSeq(1));
}

TEST(LateDrainStep, SubmitsAllOfAnOldDiskWhateverItsLengthAndClock) {
  for (const LateLogId& id : {DrainBed::kEnded, DrainBed::kFallback}) {
    for (const DrainStamps& branch : std::vector<DrainStamps>{
             {1, 2}, {1, 30}, {1, 2, 3}, {1, 30, 31}, {1, 2, 3, 4, 5}, {1, 30, 31, 32, 33}}) {
      DrainBed bed;
      bed.Decided(id, {1, 20, 21});
      bed.Hold(id, branch);
      bed.Boot();
      bed.ApplyNext();
      bed.Boot();
      bed.ApplyAll();
      EXPECT_EQ(bed.decided, branch);
      EXPECT_EQ(bed.Pending().entries, 0U);
    }
  }
}

TEST(LateDrainStep, SubmitsWhatAnOldDiskHasWrittenInAClosedEventualEra) {
  for (const auto& [held, submitted] :
       std::vector<std::pair<DrainStamps, DrainStamps>>{{{1, 20}, {}},
                                                        {{1, 20, 30, 31, 32, 33}, {30, 31, 32, 33}},
                                                        {{2}, {2}},
                                                        {{1, 30}, {1, 30}},
                                                        {{1, 30, 31, 32}, {1, 30, 31, 32}}}) {
    DrainBed bed;
    bed.state.eras.front().debtors.clear();
    bed.Decided(DrainBed::kEnded, {1, 20});
    bed.Hold(DrainBed::kEnded, held);
    bed.Hold(DrainBed::kCopy, {40});
    bed.Boot();
    if (!bed.proposed.empty()) bed.ApplyNext();
    bed.Boot();
    bed.ApplyAll();
    DrainStamps expected = submitted;
    expected.push_back(40);  // its origin may have forgotten it
    EXPECT_EQ(bed.decided, expected);
    bed.Flush();
    EXPECT_EQ(bed.deletions.size(), 1U);
  }
}

TEST(LateDrainStep, ContinuesAsABranchIfAnotherDebtorClosesTheEra) {
  DrainBed bed;
  bed.Hold(DrainBed::kEnded, StampsBetween(1, 9));
  bed.Boot();
  bed.ApplyNext();
  bed.state.eras.front().debtors.clear();
  bed.ApplyAll();
  bed.Pass(bed.options.resend);
  bed.ApplyAll();
  EXPECT_EQ(bed.decided, StampsBetween(1, 9));
}

TEST(LateDrainStep, CatchesUpInSmallBatchesWhileAnEraIsOpen) {
  for (const bool is_open : {false, true}) {
    Recovered recovered = ReplicaFixture::Fresh(3);
    if (is_open) recovered.groups.front().late.eras = {{0, Index(1), {NodeId(3)}}};
    ReplicaFixture node(recovered, ReplicaFixture::DefaultOptions());
    AppendRequest append = node.Append(Term(1), {}, std::vector(10, Term(1)), Index(10));
    for (Entry& entry : append.entries) entry.payload = Payload(std::string(6000, 'c'));
    const std::vector<Apply> applies = ReplicaFixture::All<Apply>(node.From(2, append));
    ASSERT_EQ(applies.size(), 1U);
    EXPECT_EQ(applies.front().entries.size(), is_open ? 2U : 10U);
  }
}

TEST(LateDrainStep, SubmitsFallbackWritesOfAClosedEraAsABranch) {
  DrainBed bed;
  bed.state = {};
  bed.Hold(DrainBed::kFallback, {1});
  bed.Boot();
  ASSERT_EQ(bed.proposed.size(), 1U);
  EXPECT_EQ(std::get<LateWrites>(bed.proposed.front()).branch, NodeId(1));
}

}  // namespace
}  // namespace quorate
