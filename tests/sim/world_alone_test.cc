// A node that goes on alone: whatever a cluster was doing when all others were lost, its stores make a cluster of one that
// holds what the node held, decides by itself, and can be switched from one mode to the other.
#include <gtest/gtest.h>

#include <string>

#include "engine/eventual/collect.h"
#include "engine/mode/switch.h"
#include "sim/scenario/scenario.h"
#include "sim/world/run.h"
#include "sim/world/world.h"
#include "storage/recovery/alone.h"
#include "tests/cluster/lone_node.h"
#include "tests/engine/txn_testing.h"

namespace quorate::sim::world_alone_test {
namespace {

const char* const kBusy = R"({"format":1,"about":"Namespaces switch while clients write.",
  "time":{"horizon":"4s"},
  "cluster":{"nodes":3,"late_namespaces":1,"namespaces":[{"name":"carts","mode":"eventual"}],
    "options":{"heartbeat":"50ms","election_timeout":["150ms","300ms"],"snapshot_every":20,"log_keep":0}},
  "network":{"latency":{"dist":"exp","min":"0.1ms","mean":"2ms","max":"100ms"},"loss":0.05,
    "partition":{"mtbf":"2s","mttr":"500ms"}},
  "disk":{"sync":{"dist":"exp","mean":"2ms"}},
  "workload":{"clients":4,"rate":"100/s","keys":8,
    "ops":{"put":40,"get":10,"delete":10,"batch":5,"expiring_put":5,"switch_mode":4}}})";

struct Remains {  // of one node
  Identity identity;
  KvImage log;
  KvImage map;
};

// What stands on the disk of the second node when it dies in the midst of a run.
Remains RemainsOf(std::uint64_t seed) {
  const absl::StatusOr<Scenario> scenario = ParseScenario(kBusy, "busy.json");
  EXPECT_TRUE(scenario.ok()) << scenario.status();
  const RunConfig config = Draw(*scenario, seed);
  World world(config, seed, RunSettings{});
  const RunGuard guard(world.shared().marks);
  Remains remains;
  world.RunUntil([&] {
    if (!remains.log.empty() || world.shared().now() < 3'000'000'000) return;
    const Machine& machine = *world.machines()[1];
    remains = {machine.replica()->identity(), machine.disk().log.DurableImage(),
               machine.disk().map.DurableImage()};
  });
  EXPECT_FALSE(world.shared().verdicts.found());
  return remains;
}

ClientRequest Put(GroupId group, std::string_view key) {
  ClientRequest put;
  put.group = group;
  put.payload = Payload(PutTxn(key, "alone"));
  return put;
}

Options OptionsAlone() {
  Options options;
  options.heartbeat = Milliseconds(50);
  options.election_timeout_min = Milliseconds(150);
  options.election_timeout_max = Milliseconds(300);
  return options;
}

TEST(Alone, WhatANodeHeldGoesOn) {
  int strong = 0;
  int eventual = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    const Remains remains = RemainsOf(seed);
    MemKv log(remains.log);
    MemKv map(remains.map);
    MemKv new_log;
    MemKv new_map;
    Identity is = remains.identity;
    ++is.cluster;
    const absl::Status done = GoOnAlone({log, map}, remains.identity, {new_log, new_map}, is);
    ASSERT_TRUE(done.ok()) << done;
    EXPECT_EQ(log.rows(), remains.log);
    EXPECT_EQ(map.rows(), remains.map);
    EXPECT_FALSE(LogStore::Open(new_log, remains.identity).ok());

    MapStore old_map = MapStore::Open(map, remains.identity).value();
    const Recovered before =
        RecoverNode(log, old_map, remains.identity, KvLimits()).value().recovered;
    LoneNode node(new_log, new_map, is, OptionsAlone());
    for (const RecoveredGroup& group : before.groups) {
      if (group.group == kSystemGroup) continue;
      ClientRequest put = Put(group.group, "at once");
      put.copies = kAllCopies;  // of three, it thinks
      node.Ask(put);
    }
    node.Run(Seconds(15));  // a switch that was under way may have to be given up
    ASSERT_FALSE(node.host().stopped());
    ASSERT_EQ(node.host().replica().groups().size(), before.groups.size());
    for (const RecoveredGroup& group : before.groups) {
      if (group.group == kSystemGroup) continue;
      const Raft& raft = *node.host().replica().group(group.group);
      EXPECT_TRUE(raft.leads());
      EXPECT_GT(raft.applied(), group.last);
      for (const RecoveredOrigin& origin : group.origins) {
        if (origin.era != raft.mode().era) continue;
        EXPECT_GE(node.host().machine(group.group)->merged().Of(origin.origin), origin.last.seq);
      }
      const Mode mode = raft.mode().mode;
      ++(mode == Mode::kStrong ? strong : eventual);
      EXPECT_EQ(node.Ask(Put(group.group, "k")).kind, OutcomeKind::kDone);
      ClientRequest other;
      other.group = group.group;
      other.kind = RequestKind::kSwitchMode;
      const Mode to = mode == Mode::kStrong ? Mode::kEventual : Mode::kStrong;
      other.payload = Payload(Encode(SwitchMode{to, raft.mode().epoch}));
      EXPECT_EQ(node.Ask(other).kind, OutcomeKind::kDone);
      node.Run(Seconds(3));
      EXPECT_EQ(raft.mode().mode, to) << NameOf(raft.mode().given_up);
      EXPECT_EQ(node.Ask(Put(group.group, "k")).kind, OutcomeKind::kDone);
    }
  }
  EXPECT_GT(strong, 10);
  EXPECT_GT(eventual, 10);
}

TEST(Alone, IsNoCopyOfAnotherNodeNorOverAnything) {
  const Remains remains = RemainsOf(1);
  MemKv log(remains.log);
  MemKv map(remains.map);
  MemKv new_log;
  MemKv new_map;
  Identity is = remains.identity;
  const auto go_on = [&] {
    return GoOnAlone({log, map}, remains.identity, {new_log, new_map}, is).code();
  };
  EXPECT_EQ(go_on(), absl::StatusCode::kInvalidArgument);  // the same cluster
  ++is.cluster;
  is.node = NodeId(3);
  EXPECT_EQ(go_on(), absl::StatusCode::kInvalidArgument);
  is.node = remains.identity.node;
  EXPECT_EQ(GoOnAlone({log, map}, is, {new_log, new_map}, remains.identity).code(),
            absl::StatusCode::kFailedPrecondition);  // it is not whose it is said to be
  EXPECT_EQ(go_on(), absl::StatusCode::kOk);
  EXPECT_EQ(go_on(), absl::StatusCode::kFailedPrecondition);  // something stands there
}

TEST(Alone, RefusesAStateStoreThatLacksARow) {
  Remains remains = RemainsOf(1);
  MemKv log(remains.log);
  Identity is = remains.identity;
  ++is.cluster;
  MemKv intact(remains.map);
  MapStore store = MapStore::Open(intact, remains.identity).value();
  const Recovered node =
      ReadNode(LogStore::Open(log, remains.identity).value(), store, KvLimits()).value();
  int tried = 0;
  for (const RecoveredGroup& group : node.groups) {
    const MapSpace space{group.group, group.start.generation};
    const MapPage page = store.Scan(space, Table::kRow, {}, std::nullopt, {100, 1 << 20}).value();
    for (const MapRow& row : page.rows) {
      MemKv map(remains.map);
      const MapChange lost[] = {{Table::kRow, row.key, std::nullopt}};
      ASSERT_TRUE(MapStore::Open(map, remains.identity)->Write(space, lost).ok());
      MemKv new_log;
      MemKv new_map;
      const absl::Status done = GoOnAlone({log, map}, remains.identity, {new_log, new_map}, is);
      EXPECT_EQ(done.code(), absl::StatusCode::kDataLoss) << done;
      EXPECT_TRUE(new_log.rows().empty() && new_map.rows().empty());
      ++tried;
    }
  }
  EXPECT_GT(tried, 0);
}

// It has learned what the others may drop, and lacks it: that will never come.
TEST(Alone, GoesOnPastWhatWasReleasedAndItNeverGot) {
  int tried = 0;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(seed);
    const Remains remains = RemainsOf(seed);
    MemKv log(remains.log);
    MemKv map(remains.map);
    MapStore old_map = MapStore::Open(map, remains.identity).value();
    RecoveredNode node = RecoverNode(log, old_map, remains.identity, KvLimits()).value();
    std::vector<LogRecord> records;
    for (const RecoveredGroup& group : node.recovered.groups) {
      if (group.group == kSystemGroup || group.mode.mode != Mode::kEventual) continue;
      Release release{group.mode.era, {}};
      release.upto.Raise(OriginId(1), OriginSeq(1'000'000));
      const Entry entry{group.hard.term, EntryKind::kRelease, Payload(Encode(release))};
      records.push_back(AppendEntries{group.group, Next(group.last), {entry}});
    }
    if (records.empty()) continue;
    ++tried;
    ASSERT_TRUE(node.log.Append(PersistSeq(1), records).ok());
    MemKv new_log;
    MemKv new_map;
    Identity is = remains.identity;
    ++is.cluster;
    ASSERT_TRUE(GoOnAlone({log, map}, remains.identity, {new_log, new_map}, is).ok());
    LoneNode alone(new_log, new_map, is, OptionsAlone());
    alone.Run(Seconds(15));
    for (const LogRecord& record : records) {
      const auto& append = std::get<AppendEntries>(record);
      EXPECT_GT(alone.host().replica().group(append.group)->applied(), append.first);
    }
  }
  EXPECT_GT(tried, 2);
}

// What stands behind a gap would never be merged.
TEST(Alone, IsNobodyWhoWaitsForAState) {
  const Remains remains = RemainsOf(1);
  MemKv log(remains.log);
  MemKv map(remains.map);
  {
    LogStore store = LogStore::Open(log, remains.identity).value();
    const RecoveredGroup& group = store.recovered().groups.front();
    const OriginPlace far{OriginSeq(1'000'000), Stamp(~std::uint64_t{0}), {}};
    // The namespace was created strong, so its odd eras are eventual.
    const std::vector<LogRecord> skip{DropOriginPrefix{group.group, 1001, OriginId(77), far, true}};
    ASSERT_TRUE(store.Append(PersistSeq(1), skip).ok());
  }
  MemKv new_log;
  MemKv new_map;
  Identity is = remains.identity;
  ++is.cluster;
  const absl::Status done = GoOnAlone({log, map}, remains.identity, {new_log, new_map}, is);
  EXPECT_EQ(done.code(), absl::StatusCode::kFailedPrecondition) << done;
  EXPECT_TRUE(new_log.rows().empty());
}

// A store whose power fails after so many writes.
class Dying final : public Kv {
 public:
  Dying(MemKv& disk, int writes) : disk_(disk), left_(writes) {}
  absl::Status Write(KvBatch batch) override {
    return left_-- > 0 ? disk_.Write(std::move(batch)) : absl::UnavailableError("no power");
  }
  absl::Status Sync() override { return disk_.Sync(); }
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return disk_.Get(key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    return disk_.Scan(from, to, limit);
  }
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override {
    return disk_.Pin(from, to);
  }

 private:
  MemKv& disk_;
  int left_;
};

// Wherever it ends: what is there is taken for a node by nobody.
TEST(Alone, ACopyThatWasNotFinishedIsNone) {
  const Remains remains = RemainsOf(2);
  MemKv log(remains.log);
  MemKv map(remains.map);
  Identity is = remains.identity;
  ++is.cluster;
  for (const bool of_the_log : {false, true}) {
    int writes = 0;
    for (bool done = false; !done; ++writes) {
      SCOPED_TRACE(writes);
      ASSERT_LT(writes, 1000);
      MemKv new_log;
      MemKv new_map;
      Dying dying(of_the_log ? new_log : new_map, writes);
      Kv& to_log = of_the_log ? static_cast<Kv&>(dying) : new_log;
      Kv& to_map = of_the_log ? static_cast<Kv&>(new_map) : dying;
      done = GoOnAlone({log, map}, remains.identity, {to_log, to_map}, is).ok();
      EXPECT_EQ(LogStore::Open(new_log, is).ok(), done);
      if (!new_map.rows().empty() && !of_the_log) {
        EXPECT_EQ(MapStore::Open(new_map, is).ok(), done);
      }
    }
    EXPECT_GT(writes, 2);
  }
}

TEST(Alone, ALogWhoseMapIsLostIsNoNode) {
  Remains remains = RemainsOf(3);
  MemKv log(remains.log);
  MemKv nothing;
  MemKv new_log;
  MemKv new_map;
  Identity is = remains.identity;
  ++is.cluster;
  EXPECT_EQ(GoOnAlone({log, nothing}, remains.identity, {new_log, new_map}, is).code(),
            absl::StatusCode::kDataLoss);
  EXPECT_TRUE(nothing.rows().empty());
  EXPECT_TRUE(new_log.rows().empty());
  EXPECT_TRUE(new_map.rows().empty());
  // One that knows whose it is, and nothing more.
  remains.map.erase(std::next(remains.map.begin()), remains.map.end());
  MemKv hollow(remains.map);
  EXPECT_EQ(GoOnAlone({log, hollow}, remains.identity, {new_log, new_map}, is).code(),
            absl::StatusCode::kDataLoss);
}

// All of it is in the log.
TEST(Alone, AMapThatWasNeverFlushedIsNotMissed) {
  const Identity was{.cluster = 1, .node = NodeId(2), .incarnation = Incarnation(1)};
  Identity is = was;
  ++is.cluster;
  MemKv log;
  MemKv nothing;
  MemKv new_log;
  MemKv new_map;
  ASSERT_TRUE(
      Bootstrap(log, was, quorate::ConfigurationOf({NodeId(1), NodeId(2), NodeId(3)})).ok());
  const absl::Status done = GoOnAlone({log, nothing}, was, {new_log, new_map}, is);
  ASSERT_TRUE(done.ok()) << done;
  EXPECT_TRUE(nothing.rows().empty());
  LoneNode node(new_log, new_map, is, Options());
  node.Run(Seconds(5));
  EXPECT_EQ(node.Ask(Put(kDefaultNamespace, "k")).kind, OutcomeKind::kDone);
}

}  // namespace
}  // namespace quorate::sim::world_alone_test
