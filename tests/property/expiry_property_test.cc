// Rows of an eventual era that are over and let go of: whoever has merged and applied the same holds the same bytes, in
// whatever order entries and collections came.
#include <algorithm>
#include <string>
#include <vector>

#include "engine/eventual/collect.h"
#include "engine/kv/state_machine.h"
#include "engine/rows/row.h"
#include "tests/engine/fake_map.h"
#include "tests/property/check.h"
#include "tests/property/moves.h"
#include "tests/property/rows.h"

namespace quorate::expiry_property_test {
namespace {

constexpr MapSpace kSpace{GroupId(1), Generation(1)};
constexpr std::size_t kOrigins = 3;

using Log = std::vector<OriginEntry>;
using enum property::Kind;

WriterId WriterOf(std::size_t origin) {
  return {OriginId(static_cast<OriginId::rep>(origin + 1)), BootId(1)};
}

// Each node has a clock of its own, which only moves advance.
std::vector<Log> AnyLogs() {
  std::vector<Log> logs(kOrigins);
  std::vector<std::uint64_t> now_ms(kOrigins);
  const property::Mix mix = {{kPut, 1}, {kPutWithTtl, 4}, {kDelete, 2}, {kPass, 3}};
  for (const property::Move& move : *property::AnyMoves(mix, kOrigins, 100)) {
    const std::size_t origin = move.node.value() - 1;
    const auto amount = static_cast<std::uint64_t>(move.amount);
    now_ms[origin] += 1 + (move.kind == kPass ? amount : 0);
    EventualWrites writes;  // none: a promise
    if (move.kind != kPass) writes.emplace_back().key = move.key;
    if (move.kind == kPut || move.kind == kPutWithTtl) writes[0].value = "v";
    if (move.kind == kPutWithTtl) writes[0].expiry_ms = now_ms[origin] + amount;
    logs[origin].push_back({Stamp(now_ms[origin] << kCounterBits), Payload(EncodeWrites(writes))});
  }
  return logs;
}

class Replica {
 public:
  Replica() { machine_ = *StateMachine::Open(map_, kSpace, {}, {.mode = Mode::kEventual}); }

  bool MergeNext(std::size_t origin, const Log& log) {
    const WriterId id = WriterOf(origin);
    const std::uint64_t merged = machine_.merged().Of(id).value();
    if (merged == log.size()) return false;
    RC_ASSERT(machine_.Merge(0, id, OriginSeq(merged + 1), std::span(&log[merged], 1)).ok());
    return true;
  }
  bool Covers(const Collect& collect) const { return machine_.merged().Covers(collect.needs); }
  void Apply(const Collect& collect) {
    const std::vector<Entry> entries{{Term(1), EntryKind::kCollect, Payload(Encode(collect))}};
    std::vector<ApplyResult> results;
    RC_ASSERT(machine_.Apply(Next(machine_.applied().index), entries, results).ok());
  }
  std::size_t applied() const { return machine_.applied().index.value(); }
  FakeMap::Rows Rows(Table table) { return map_.Raw(kSpace, table); }
  const StateMachine& machine() const { return machine_; }

 private:
  FakeMap map_;
  StateMachine machine_;
};

// Everything that is stamped so early: no origin makes more of it, since all of them are past that.
Collect CollectAt(std::uint64_t upto_ms, const std::vector<Log>& logs) {
  Collect collect{
      .era = 0, .upto = Stamp(upto_ms << kCounterBits), .needs = {}, .stores_horizon = true};
  for (std::size_t i = 0; i < logs.size(); ++i) {
    const auto later =
        std::partition_point(logs[i].begin(), logs[i].end(),
                             [&](const OriginEntry& one) { return one.stamp <= collect.upto; });
    collect.named.push_back(WriterOf(i));
    collect.needs.Raise(WriterOf(i),
                        OriginSeq(static_cast<std::uint64_t>(later - logs[i].begin())));
  }
  return collect;
}

void MergeAndCollectInTwoOrders() {
  const std::vector<Log> logs = AnyLogs();
  std::vector<Collect> collects;
  std::uint64_t upto_ms = 0;
  for (const std::uint64_t more :
       *rc::gen::container<std::vector<std::uint64_t>>(rc::gen::inRange<std::uint64_t>(1, 60)))
    collects.push_back(CollectAt(upto_ms += more, logs));

  Replica one;  // everything is merged before anything goes
  for (std::size_t i = 0; i < kOrigins; ++i) {
    while (one.MergeNext(i, logs[i])) {
    }
  }
  for (const Collect& collect : collects) one.Apply(collect);

  Replica other;  // in any order, and each collection as soon as it may be, or later
  for (const property::Move& move :
       *property::AnyMoves({{kDeliver, 1}, {kWork, 1}}, kOrigins, 200)) {
    if (move.kind == kDeliver) {
      other.MergeNext(move.node.value() - 1, logs[move.node.value() - 1]);
    } else if (other.applied() < collects.size() && other.Covers(collects[other.applied()])) {
      other.Apply(collects[other.applied()]);
    }
  }
  for (bool moves = true; moves;) {
    moves = false;
    if (other.applied() < collects.size() && other.Covers(collects[other.applied()])) {
      other.Apply(collects[other.applied()]);
      moves = true;
    }
    for (std::size_t i = kOrigins; i-- > 0;) moves |= other.MergeNext(i, logs[i]);
  }
  RC_ASSERT(other.applied() == collects.size());
  RC_ASSERT_ROWS("the reordered replica", other.Rows(Table::kRow), one.Rows(Table::kRow));
  RC_ASSERT_ROWS("its tombstone index", other.Rows(Table::kTombstone), one.Rows(Table::kTombstone));
  RC_ASSERT_ROWS("its expiry index", other.Rows(Table::kExpiry), one.Rows(Table::kExpiry));
  RC_ASSERT(one.machine().digest().value == other.machine().digest().value);
  RC_ASSERT(one.machine().next_expiry_ms() == other.machine().next_expiry_ms());

  // What stands there has its place among the expiries, and nothing is left that may go.
  std::size_t expiring = 0;
  for (const auto& [key, stored] : one.Rows(Table::kRow)) {
    RowView row;
    RC_ASSERT(DecodeRow(stored, row));
    const bool settled = MillisOf(Stamp(row.version.ord)) <= upto_ms;
    RC_ASSERT(!settled || (!row.tombstone() && !IsOver(row.expiry_ms, upto_ms)));
    if (row.expiry_ms == 0) continue;
    ++expiring;
    RC_ASSERT(one.Rows(Table::kExpiry).contains(ExpiryKey(row.expiry_ms, key)));
  }
  RC_ASSERT(one.Rows(Table::kExpiry).size() == expiring);
}

TEST(Expiry, AnyOrderOfEntriesAndCollectionsLeavesTheSameBytes) {
  property::Check({"era.tombstones_collected", "expiry.collected"}, MergeAndCollectInTwoOrders);
}

}  // namespace
}  // namespace quorate::expiry_property_test
