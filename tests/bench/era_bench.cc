// What eventual namespaces cost: a write until three replicas show it, becoming equal again after a partition, and the time
// in which nobody can write while they are switched to strong.
//
// Real hosts over a log and a map in memory (tests/cluster). A *round* is every message that is under way, delivered at
// once: half a round trip.
#include <benchmark/benchmark.h>

#include <string>

#include "engine/catalogue.h"
#include "engine/kv/owned_txn.h"
#include "engine/mode/switch.h"
#include "net/peer/frame.h"
#include "tests/cluster/cluster.h"
#include "tests/cluster/many_namespaces.h"

namespace quorate {
namespace {

constexpr NodeId kNodes[] = {NodeId(1), NodeId(2), NodeId(3)};
constexpr std::int64_t kKeysABatch = 100;

Options BenchOptions() {
  Options options = Cluster::TestOptions();
  options.snapshot_every = 1'000'000'000;  // a flush copies the whole map here
  options.era.drop_every = 1'000'000'000;
  options.era.predrain_lag = 1'000'000;  // a switch is to begin though node 3 lacks much
  return options;
}

class Shop {
 public:
  Shop() : cluster_(3, BenchOptions()) {
    cluster_.Run(Seconds(1));
    const RequestId asked =
        cluster_.Ask(cluster_.LeaderOf(kSystemGroup), RequestKind::kCatalogue, kSystemGroup,
                     EncodeCatalogueCommand(CreateNamespace{"carts", Mode::kEventual}));
    cluster_.Run(Seconds(1));
    const Cluster::Answer* answer = cluster_.AnswerTo(asked);
    REQUIRE(answer != nullptr && answer->outcome.kind == OutcomeKind::kDone);
    carts_ = DecodeCatalogueReply(answer->outcome.result.bytes())->number;
  }

  // Keys `from` to `from + count`, in batches, at node 1.
  void Write(std::int64_t from, std::int64_t count) {
    ++version_;
    for (std::int64_t at = from; at < from + count; at += kKeysABatch) {
      OwnedTxn txn;
      for (std::int64_t key = at; key < std::min(at + kKeysABatch, from + count); ++key)
        txn.Add(PutOp{"key" + std::to_string(key), Value()});
      Ask(EncodeTxns({*txn}));
    }
  }
  void Put(std::int64_t key) { Ask(PutTxn("key" + std::to_string(key), Value())); }
  void Settle() { cluster_.Settle(); }
  void Cut() { cluster_.Isolate(NodeId(3)); }
  void Heal() { cluster_.Heal(); }
  bool AreEqual() const {
    const VersionVector& merged = Merged(NodeId(1));
    return Merged(NodeId(2)) == merged && Merged(NodeId(3)) == merged;
  }

  struct Cost {
    std::int64_t rounds =
        0;  // from the first one on that brings entries; before, links find out that all is well
    std::size_t bytes = 0;   // of the namespace's messages, as frames
    std::int64_t syncs = 0;  // rounds in which somebody synced
  };
  // Asks for strong while node 3 lacks what it is kept from getting until nobody writes any more. Counts from the fence at
  // the first node until the next era at the last one.
  Cost BecomeStrong() {
    Cost cost;
    SwitchTo(Mode::kStrong);
    while (StandingAt(NodeId(1)).mode != Mode::kStrong ||
           StandingAt(NodeId(2)).mode != Mode::kStrong ||
           StandingAt(NodeId(3)).mode != Mode::kStrong) {
      const bool fenced = std::any_of(std::begin(kNodes), std::end(kNodes), [&](NodeId node) {
        return StandingAt(node).phase != Phase::kSteady &&
               StandingAt(node).phase != Phase::kPredrain;
      });
      const bool began = fenced || cost.rounds > 0;
      for (std::size_t left = cluster_.packets().size(); left > 0; --left) {
        const Cluster::Packet& packet = cluster_.packets().front();
        const auto* gossip = std::get_if<EraGossip>(&packet.message.message);
        const bool entries =
            gossip != nullptr && std::holds_alternative<EraEntries>(gossip->message);
        if (!fenced && entries && packet.to == NodeId(3)) {
          cluster_.Drop(0);
        } else {
          cluster_.Deliver(0);
        }
      }
      bool synced = false;
      for (const NodeId node : kNodes) {
        synced = cluster_.Sync(node) || synced;
        while (cluster_.Work(node)) {
        }
      }
      if (began) {
        ++cost.rounds;
        if (synced) ++cost.syncs;
      }
      if (cluster_.packets().empty()) cluster_.Pass(Milliseconds(10));
    }
    return cost;
  }
  void BecomeEventual() {
    SwitchTo(Mode::kEventual);
    cluster_.Run(Seconds(1));
  }
  Cost Converge() {
    Cost cost;
    while (!AreEqual()) {
      if (cost.rounds > 0) ++cost.rounds;
      for (std::size_t left = cluster_.packets().size(); left > 0; --left) {
        const Cluster::Packet& packet = cluster_.packets().front();
        const auto* gossip = std::get_if<EraGossip>(&packet.message.message);
        if (gossip != nullptr && std::holds_alternative<EraEntries>(gossip->message))
          cost.rounds = std::max<std::int64_t>(cost.rounds, 1);
        if (packet.message.group == carts_)
          cost.bytes +=
              EncodeFrame(BatchFrame{packet.from, packet.to, {}, {}, {packet.message}}).size();
        cluster_.Deliver(0);
      }
      for (const NodeId node : kNodes) {
        cluster_.Sync(node);
        while (cluster_.Work(node)) {
        }
      }
      if (cluster_.packets().empty()) cluster_.Pass(Milliseconds(10));
    }
    return cost;
  }

 private:
  std::string Value() const {
    return std::string(90, 'v') + std::to_string(version_ + 1'000'000'000);
  }
  void Ask(std::string command) {
    cluster_.Ask(NodeId(1), {.id = {},
                             .group = carts_,
                             .kind = RequestKind::kWrite,
                             .session = {},
                             .seq = {},
                             .payload = Payload(std::move(command)),
                             .timeout = {}});
  }
  const ModeState& StandingAt(NodeId node) const { return cluster_.raft(node, carts_).mode(); }
  void SwitchTo(Mode mode) {
    cluster_.Ask(cluster_.LeaderOf(carts_), RequestKind::kSwitchMode, carts_,
                 Encode(SwitchMode{mode, StandingAt(NodeId(1)).epoch}));
  }
  const VersionVector& Merged(NodeId node) const {
    return const_cast<Cluster&>(cluster_).host(node)->machine(carts_)->merged();
  }

  Cluster cluster_;
  GroupId carts_;
  std::int64_t version_ = 0;
};

// Argument: writes that come in together.
void EventualWrite(benchmark::State& state) {
  Shop shop;
  std::int64_t key = 0;
  for (auto _ : state) {
    for (std::int64_t i = 0; i < state.range(0); ++i) shop.Put(++key % 10'000);
    shop.Settle();
  }
  REQUIRE(shop.AreEqual());
  state.counters["entries"] = benchmark::Counter(
      static_cast<double>(state.iterations() * state.range(0)), benchmark::Counter::kIsRate);
}
BENCHMARK(EventualWrite)->ArgName("together")->Arg(1)->Arg(16)->Arg(128);

// Node 3 is away while `differing` keys of `keys` are written; then it is back. What it costs is a matter of the former.
void ConvergeAfterPartition(benchmark::State& state) {
  Shop shop;
  for (std::int64_t at = 0; at < state.range(0); at += 10'000) {
    shop.Write(at, std::min<std::int64_t>(10'000, state.range(0) - at));
    shop.Settle();
  }
  Shop::Cost cost;
  for (auto _ : state) {
    state.PauseTiming();
    shop.Cut();
    shop.Write(0, state.range(1));
    shop.Settle();
    shop.Heal();
    state.ResumeTiming();
    const Shop::Cost one = shop.Converge();
    cost.rounds += one.rounds;
    cost.bytes += one.bytes;
  }
  const auto runs = static_cast<double>(state.iterations());
  state.counters["rounds"] = static_cast<double>(cost.rounds) / runs;
  state.counters["bytes_per_key"] =
      static_cast<double>(cost.bytes) / runs / static_cast<double>(state.range(1));
}
BENCHMARK(ConvergeAfterPartition)
    ->ArgNames({"keys", "differing"})
    ->Args({10'000, 1})
    ->Args({10'000, 100})
    ->Args({10'000, 10'000})
    ->Args({1'000'000, 1})
    ->Args({1'000'000, 100})
    ->Args({1'000'000, 10'000})
    ->Iterations(5)
    ->Unit(benchmark::kMillisecond);

// Node 3 lacks `differing` entries when the fence falls. In round trips and syncs: what a switch costs on any network.
void SwitchToStrong(benchmark::State& state) {
  Shop shop;
  for (std::int64_t at = 0; at < state.range(0); at += 10'000) {
    shop.Write(at, std::min<std::int64_t>(10'000, state.range(0) - at));
    shop.Settle();
  }
  Shop::Cost cost;
  for (auto _ : state) {
    state.PauseTiming();
    shop.Cut();
    for (std::int64_t key = 0; key < state.range(1); ++key) shop.Put(key);
    shop.Settle();
    shop.Heal();
    state.ResumeTiming();
    const Shop::Cost one = shop.BecomeStrong();
    state.PauseTiming();
    cost.rounds += one.rounds;
    cost.syncs += one.syncs;
    shop.BecomeEventual();
    state.ResumeTiming();
  }
  const auto runs = static_cast<double>(state.iterations());
  state.counters["round_trips"] = static_cast<double>(cost.rounds) / runs / 2;
  state.counters["syncs"] = static_cast<double>(cost.syncs) / runs;
}
BENCHMARK(SwitchToStrong)
    ->ArgNames({"keys", "differing"})
    ->Args({1'000, 0})
    ->Args({1'000, 100})
    ->Args({1'000'000, 0})
    ->Args({1'000'000, 100})
    ->Args({1'000'000, 10'000})
    ->Iterations(3)
    ->Unit(benchmark::kMillisecond);

// As many namespaces as there may be beside the one that is always there, asked for strong at the same moment.
void SwitchAllToStrong(benchmark::State& state) {
  ManyNamespaces many(static_cast<int>(state.range(0)));
  std::int64_t simulated_ms = 0;
  for (auto _ : state) {
    const std::optional<Duration> took = many.SwitchAll(Mode::kStrong);
    REQUIRE(took.has_value());
    state.PauseTiming();
    simulated_ms += took->ns / 1'000'000;
    REQUIRE(many.CountWhole() == static_cast<std::size_t>(state.range(0)));
    REQUIRE(many.SwitchAll(Mode::kEventual).has_value());
    state.ResumeTiming();
  }
  state.counters["simulated_ms"] =
      static_cast<double>(simulated_ms) / static_cast<double>(state.iterations());
}
BENCHMARK(SwitchAllToStrong)
    ->ArgName("namespaces")
    ->Arg(1)
    ->Arg(999)
    ->Iterations(1)
    ->Unit(benchmark::kMillisecond);

// What a second costs in which nobody asks for anything, at three nodes together: heartbeats, four of them a second, and what
// eras tell each other.
void IdleSecond(benchmark::State& state) {
  ManyNamespaces many(static_cast<int>(state.range(0)));
  many.Idle(Seconds(30));  // what eras tell each other comes ever more slowly
  for (auto _ : state) many.Idle(Seconds(1));
}
BENCHMARK(IdleSecond)
    ->ArgName("namespaces")
    ->Arg(1)
    ->Arg(100)
    ->Arg(999)
    ->Iterations(5)
    ->Unit(benchmark::kMillisecond);

}  // namespace
}  // namespace quorate

BENCHMARK_MAIN();
