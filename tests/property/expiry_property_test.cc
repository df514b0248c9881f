// Rows of an eventual era that are over and let go of: whoever has merged and applied the same holds the same bytes, in
// whatever order entries and collections came.
#include <algorithm>
#include <ostream>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "engine/eventual/collect.h"
#include "engine/kv/state_machine.h"
#include "engine/rows/row.h"
#include "tests/engine/fake_map.h"
#include "tests/property/rows.h"

namespace quorate::expiry_property_test {
namespace {

constexpr MapSpace kSpace{GroupId(1), Generation(1)};
constexpr std::size_t kOrigins = 3;

struct Write {
  std::uint8_t key;
  std::uint8_t kind;       // 0: a delete, 1: for ever, else until
  std::uint64_t until_ms;  // around the dates of the entries
};
struct Step {  // an entry of an origin, some time after its last one
  std::uint8_t origin;
  std::uint64_t after_ms;
  std::vector<Write> writes;
};
std::ostream& operator<<(std::ostream& out, const Write& write) {
  return out << static_cast<int>(write.key) << (write.kind == 0 ? "-" : "=") << write.until_ms;
}
std::ostream& operator<<(std::ostream& out, const Step& step) {
  out << "o" << static_cast<int>(step.origin) << "+" << step.after_ms << ":";
  for (const Write& write : step.writes) out << " " << write;
  return out;
}

rc::Gen<std::vector<Step>> AnySteps() {
  const auto write =
      rc::gen::build<Write>(rc::gen::set(&Write::key, rc::gen::inRange<std::uint8_t>(0, 3)),
                            rc::gen::set(&Write::kind, rc::gen::inRange<std::uint8_t>(0, 5)),
                            rc::gen::set(&Write::until_ms, rc::gen::inRange<std::uint64_t>(1, 40)));
  return rc::gen::container<std::vector<Step>>(rc::gen::build<Step>(
      rc::gen::set(&Step::origin, rc::gen::inRange<std::uint8_t>(0, kOrigins)),
      rc::gen::set(&Step::after_ms, rc::gen::inRange<std::uint64_t>(1, 6)),
      rc::gen::set(&Step::writes, rc::gen::container<std::vector<Write>>(write))));
}

using Log = std::vector<OriginEntry>;

std::vector<Log> LogsOf(const std::vector<Step>& steps) {
  std::vector<Log> logs(kOrigins);
  std::vector<std::uint64_t> now(kOrigins);
  for (const Step& step : steps) {
    now[step.origin] += step.after_ms;
    EventualWrites writes;
    std::vector<std::string> keys;
    keys.reserve(step.writes.size());
    for (const Write& write : step.writes) {
      const std::string key(1, static_cast<char>('a' + write.key));
      if (std::find(keys.begin(), keys.end(), key) != keys.end()) continue;
      EventualWrite& made = writes.emplace_back();
      made.key = keys.emplace_back(key);
      if (write.kind > 0) made.value = "v";
      if (write.kind > 1) made.expiry_ms = write.until_ms;
    }
    logs[step.origin].push_back(
        {Stamp(now[step.origin] << kCounterBits), Payload(EncodeWrites(writes))});
  }
  return logs;
}

class Replica {
 public:
  Replica() { machine_ = *StateMachine::Open(map_, kSpace, {}, {.mode = Mode::kEventual}); }

  bool MergeNext(std::size_t origin, const Log& log) {
    const OriginId id(static_cast<OriginId::rep>(origin + 1));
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
  Collect collect{.era = 0, .upto = Stamp(upto_ms << kCounterBits), .needs = {}};
  for (std::size_t i = 0; i < logs.size(); ++i) {
    const auto later =
        std::partition_point(logs[i].begin(), logs[i].end(),
                             [&](const OriginEntry& one) { return one.stamp <= collect.upto; });
    collect.needs.Raise(OriginId(static_cast<OriginId::rep>(i + 1)),
                        OriginSeq(static_cast<std::uint64_t>(later - logs[i].begin())));
  }
  return collect;
}

RC_GTEST_PROP(Expiry, AnyOrderOfEntriesAndCollectionsLeavesTheSameBytes, ()) {
  const std::vector<Log> logs = LogsOf(*AnySteps());
  std::vector<Collect> collects;
  std::uint64_t upto_ms = 0;
  for (const std::uint64_t more :
       *rc::gen::container<std::vector<std::uint64_t>>(rc::gen::inRange<std::uint64_t>(1, 12)))
    collects.push_back(CollectAt(upto_ms += more, logs));

  Replica one;  // everything is merged before anything goes
  for (std::size_t i = 0; i < kOrigins; ++i) {
    while (one.MergeNext(i, logs[i])) {
    }
  }
  for (const Collect& collect : collects) one.Apply(collect);

  Replica other;  // in any order, and each collection as soon as it may be, or later
  for (const std::uint8_t move :
       *rc::gen::container<std::vector<std::uint8_t>>(rc::gen::inRange<std::uint8_t>(0, 6))) {
    if (move < kOrigins) {
      other.MergeNext(move, logs[move]);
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

}  // namespace
}  // namespace quorate::expiry_property_test
