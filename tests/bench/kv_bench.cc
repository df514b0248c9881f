// What an entry of an eventual era costs the state machine alone, and what of that is for the digest of all rows, by which
// replicas find out that one of them has others.
//
// Over a map in memory: what a disk adds is a matter of the store.
#include <benchmark/benchmark.h>

#include <string>
#include <vector>

#include "engine/base/check.h"
#include "engine/base/prf.h"
#include "engine/eventual/entry.h"
#include "engine/kv/state_machine.h"
#include "engine/rows/row.h"
#include "tests/engine/fake_map.h"

namespace quorate {
namespace {

constexpr MapSpace kSpace{GroupId(3), Generation(1)};
constexpr OriginId kOrigin{1};

std::string KeyOf(std::uint64_t number) { return "key" + std::to_string(1'000'000'000 + number); }

class Shelf {
 public:
  explicit Shelf(std::int64_t rows) : rows_(static_cast<std::uint64_t>(rows)) {
    map_.remember = false;
    absl::StatusOr<StateMachine> opened =
        StateMachine::Open(map_, kSpace, KvLimits(), {.mode = Mode::kEventual});
    REQUIRE(opened.ok());
    machine_ = *std::move(opened);
    for (std::uint64_t key = 0; key < rows_; ++key) Merge({Entry(key)});
  }

  OriginEntry AnyEntry() { return Entry(Below(Prf(1, 2, 3, drawn_++), rows_)); }
  void Merge(const std::vector<OriginEntry>& entries) {
    const OriginSeq first = Next(machine_.merged().Of(kOrigin));
    REQUIRE(machine_.Merge(0, kOrigin, first, entries).ok());
  }

 private:
  OriginEntry Entry(std::uint64_t key) {
    const std::string name = KeyOf(key);
    const EventualWrite write{.key = name, .value = value_, .replaced = {}};
    return {Stamp(++stamp_), Payload(EncodeWrites(std::span(&write, 1)))};
  }

  FakeMap map_;
  StateMachine machine_;
  const std::uint64_t rows_;
  const std::string value_ = std::string(100, 'v');
  std::uint64_t stamp_ = 0;
  std::uint64_t drawn_ = 0;
};

// Entries of one write each, over rows that are there, so many in one merge.
void MergeEntries(benchmark::State& state) {
  Shelf shelf(state.range(0));
  std::vector<OriginEntry> entries;
  for (auto _ : state) {
    state.PauseTiming();
    entries.clear();
    for (std::int64_t i = 0; i < state.range(1); ++i) entries.push_back(shelf.AnyEntry());
    state.ResumeTiming();
    shelf.Merge(entries);
  }
  state.counters["entries"] = benchmark::Counter(
      static_cast<double>(state.iterations() * state.range(1)), benchmark::Counter::kIsRate);
}
BENCHMARK(MergeEntries)
    ->ArgNames({"rows", "together"})
    ->Args({10'000, 1})
    ->Args({10'000, 256})
    ->Args({1'000'000, 1})
    ->Args({1'000'000, 256});

// The digest of all rows is a sum: of each write the row that goes is taken out, and the one that comes is put in.
void KeepDigest(benchmark::State& state) {
  const std::string value(static_cast<std::size_t>(state.range(0)), 'v');
  const std::string key = KeyOf(7);
  const std::string before = EncodeRow({.version = {0, 1, 1}, .value = value});
  const std::string after = EncodeRow({.version = {0, 2, 1}, .value = value});
  std::uint64_t sum = 0;
  for (auto _ : state) {
    sum -= DigestOfMapRow(Table::kRow, key, before);
    sum += DigestOfMapRow(Table::kRow, key, after);
    benchmark::DoNotOptimize(sum);
  }
}
BENCHMARK(KeepDigest)->ArgName("value_bytes")->Arg(100)->Arg(1'000)->Arg(10'000);

}  // namespace
}  // namespace quorate

BENCHMARK_MAIN();
