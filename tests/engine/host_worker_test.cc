// What the host's worker and fault handler do when the state store fails.
#include <gtest/gtest.h>

#include "engine/host/fault_handler.h"
#include "engine/host/worker.h"
#include "tests/cluster/fake_log.h"
#include "tests/engine/kv_testing.h"

namespace quorate::host::host_worker_test {
namespace {

constexpr GroupId kGroup = kDefaultNamespace;
constexpr MapSpace kSpace{kGroup, Generation(1)};
constexpr MapSpace kNextSpace{kGroup, Generation(2)};

// Fails one write or one read, through a view too.
class FlakyMap final : public FakeMap {
 public:
  absl::StatusOr<std::optional<std::string>> Get(const MapSpace& space, Table table,
                                                 std::string_view key) const override {
    if (++reads == failing_read) return error;
    return FakeMap::Get(space, table, key);
  }
  absl::StatusOr<MapPage> Scan(const MapSpace& space, Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override {
    if (++reads == failing_read) return error;
    return FakeMap::Scan(space, table, from, to, limit);
  }
  absl::StatusOr<std::unique_ptr<MapReader>> Pin(const MapSpace& space) const override {
    return std::make_unique<View>(*this, space);
  }
  absl::Status Write(const MapSpace& space, std::span<const MapChange> changes) override {
    return ++writes == failing_write ? error : FakeMap::Write(space, changes);
  }
  absl::Status Drop(const MapSpace& space) override {
    return ++writes == failing_write ? error : FakeMap::Drop(space);
  }

  int writes = 0;
  int failing_write = 0;
  mutable int reads = 0;
  int failing_read = 0;
  absl::Status error = absl::UnavailableError("I/O error");

 private:
  struct View final : MapReader {
    View(const FlakyMap& store, MapSpace viewed) : map(store), space(viewed) {}
    absl::StatusOr<std::optional<std::string>> Get(Table table,
                                                   std::string_view key) const override {
      return map.Get(space, table, key);
    }
    absl::StatusOr<MapPage> Scan(Table table, std::string_view from,
                                 std::optional<std::string_view> to,
                                 MapLimit limit) const override {
      return map.Scan(space, table, from, to, limit);
    }
    const FlakyMap& map;
    MapSpace space;
  };
};

Recovered NewNode(const NodeSet& voters) {
  FakeLog log;
  log.Bootstrap(ConfigurationOf(voters));
  return log.Recover({.cluster = 1, .node = NodeId(1), .incarnation = Incarnation(1)});
}

// The replica is only looked at.
struct Parts final : ClientsPort {
  explicit Parts(Mode initial, const NodeSet& voters = {NodeId(1), NodeId(2), NodeId(3)})
      : mode(initial), replica(NewNode(voters), Options()) {
    states.AddLive(kSpace).Open(*StateMachine::Open(store, kSpace, {}, {.mode = mode}));
    map.reads = 0;
  }
  void Answer(RequestId /*request*/, const Outcome& /*outcome*/) override {}

  void QueueEachKindOfRead() {
    const std::string put = PutTxn("k", "v", 5000);
    if (mode == Mode::kStrong) {
      queue.PushBack(
          Apply{kGroup, kSpace.generation, {}, Index(1), {OpenEntry(), CommandEntry(put, 1, 1)}});
      queue.PushBack(OpenSnapshot{PortRequest(1), kGroup});
      queue.PushBack(ReadChunk{PortRequest(2), kGroup, 0});
    } else {
      const std::vector<EventualWrite> writes{{"k", "v", 5000, {}}};
      const OriginEntry entry{Stamp(1), Payload(EncodeWrites(writes))};
      queue.PushBack(
          MergeEntries{kGroup, 0, {}, OriginId(2), OriginSeq(1), {entry}, kSpace.generation});
      queue.PushBack(Prepare{kGroup, VersionOf(0, OriginId(1), Stamp(2)), Payload(put)});
      queue.PushBack(FindWaste{kGroup, 0, Stamp(1), 10});
    }
    queue.PushBack(RunQuery{PortRequest(3), kGroup, {}, {{RequestId(1), Payload(GetTxn("k"))}}});
    states.AddOpening(kNextSpace);
    queue.PushBack(SwitchGeneration{kGroup, kNextSpace.generation, {}, {.mode = mode}});
  }
  // Returns the inputs for the replica.
  std::vector<Input> RunFor(int election_timeouts) {
    const MonoTime end = now + replica.options().election_timeout_max * election_timeouts;
    std::vector<Input> inputs;
    while (now < end && !faults.needs_restart()) {
      std::optional<Input> input;
      if (faults.HasWork()) {
        input = faults.HandleReadErrors(now);
      } else if (queue.HasWork() && !faults.is_paused()) {
        input = worker.Run(queue.Pop());
      } else {
        now = std::min(end, faults.NextWakeup());
        faults.OnTime(now);
      }
      if (const std::optional<StateDamaged> damaged = faults.DiscardDamagedState())
        input = *damaged;
      if (input) inputs.push_back(*input);
    }
    return inputs;
  }

  Mode mode;
  MonoTime now;
  Replica replica;
  FlakyMap map;
  DamageTrap store{map};
  StateTable states;
  WorkQueue queue{nullptr, {}};
  EntryLoads loads{nullptr, *this, replica.options().kv};
  Worker worker{{replica.options(), store, states, queue, loads, *this, nullptr}};
  FaultHandler faults{replica, store, states, queue, *this};
};

// Calls `check(parts, the answers without a fault)` once for each read of each kind of work, with that read set to fail.
template <class Check>
void ForEachFailingRead(const Check& check) {
  for (const Mode mode : {Mode::kStrong, Mode::kEventual}) {
    Parts healthy(mode);
    healthy.QueueEachKindOfRead();
    const std::vector<Input> answers = healthy.RunFor(1);
    ASSERT_EQ(answers.size(), 5u);
    ASSERT_GT(healthy.map.reads, 10);
    for (int read = 1; read <= healthy.map.reads; ++read) {
      SCOPED_TRACE(testing::Message() << NameOf(mode) << ", read " << read);
      Parts parts(mode);
      parts.map.failing_read = read;
      parts.QueueEachKindOfRead();
      check(parts, answers);
    }
  }
}

TEST(HostWorker, AnErrorInAnyReadPausesWorkAndChangesNoAnswer) {
  ForEachFailingRead([](Parts& parts, const std::vector<Input>& answers) {
    std::vector<Input> inputs = parts.RunFor(1);
    EXPECT_EQ(std::erase(inputs, Input(StateBacklog{true})), 1u);
    EXPECT_EQ(std::erase(inputs, Input(StateBacklog{false})), 1u);
    EXPECT_TRUE(inputs == answers);
    EXPECT_TRUE(parts.faults.UnreadableSince().empty());
  });
}

TEST(HostWorker, DamageInAnyReadDiscardsTheStateOnce) {
  ForEachFailingRead([](Parts& parts, const std::vector<Input>& /*answers*/) {
    parts.map.error = absl::DataLossError("bad block");
    const auto is_damage = [](const Input& one) {
      return std::holds_alternative<StateDamaged>(one);
    };
    EXPECT_EQ(std::ranges::count_if(parts.RunFor(1), is_damage), 1);
    EXPECT_TRUE(parts.states.SpacesInUse().empty());
  });
}

// Feeds the answers to the replica until it stops.
std::optional<StopReason> RunUntilStopped(Parts& parts) {
  parts.replica.Start({});
  while (parts.queue.HasWork() && !parts.replica.stopped()) {
    if (const std::optional<Input> answer = parts.worker.Run(parts.queue.Pop()))
      parts.replica.Step({}, *answer);
  }
  return parts.replica.stop_reason();
}

TEST(HostWorker, AnyFailedWriteOrDeletionStopsTheNodeAsAStorageFailure) {
  Bed source;
  source.Do(PutTxn("k", "v"));
  const auto chunk = StateMachine::ReadChunk(**source.map.Pin(kTestSpace), {}, 1 << 20);
  ASSERT_TRUE(chunk.ok());
  constexpr int kWrites = 5;  // a batch, a switch, two for the chunk, and the deletion
  for (const Mode mode : {Mode::kStrong, Mode::kEventual}) {
    for (int write = 1; write <= kWrites + 1; ++write) {
      Parts parts(mode);
      parts.map.failing_write = write;
      parts.QueueEachKindOfRead();
      parts.queue.PushBack(InstallChunk{PortRequest(4), kGroup, Generation(3),
                                        source.machine.applied(), 0, chunk->last, chunk->rows});
      parts.queue.PushBack(DropGeneration{kGroup, Generation(3), {}});
      const auto expected =
          write <= kWrites ? std::optional(StopReason::kStorageFailed) : std::nullopt;
      EXPECT_EQ(RunUntilStopped(parts), expected) << NameOf(mode) << ", write " << write;
    }
  }
}

TEST(HostWorker, NoOtherFailureOfAReadCountsAsDataLoss) {
  ForEachFailingRead([](Parts& parts, const std::vector<Input>& /*answers*/) {
    parts.map.error = absl::InternalError("the store has failed");
    EXPECT_NE(RunUntilStopped(parts), StopReason::kDataLoss);
  });
  Parts booting(Mode::kStrong);
  EXPECT_EQ(booting.faults.OnBootFailure({}, absl::InternalError("the store has failed")),
            StopReason::kStorageFailed);
}

TEST(HostFaults, ALastingErrorDiscardsTheStateAndItsEndRestartsTheNode) {
  Parts parts(Mode::kStrong);
  parts.faults.OnUnreadableReported({&kSpace, 1}, parts.now);
  EXPECT_TRUE(parts.RunFor(60) == std::vector<Input>{StateBacklog{true}});
  EXPECT_TRUE(parts.RunFor(60) ==
              (std::vector<Input>{StateDamaged{kGroup, kSpace.generation}, StateBacklog{false}}));
  parts.faults.OnUnreadableReported({}, parts.now);
  EXPECT_TRUE(parts.RunFor(1) == std::vector<Input>{StopInput(StopReason::kStorageFailed)});
  EXPECT_TRUE(parts.faults.needs_restart());
}

TEST(HostFaults, TheOnlyVoterKeepsAnUnreadableState) {
  Parts parts(Mode::kStrong, {NodeId(1)});
  parts.map.fail_reads = true;
  parts.QueueEachKindOfRead();
  EXPECT_TRUE(parts.RunFor(200) == std::vector<Input>{StateBacklog{true}});
  EXPECT_TRUE(parts.faults.OnBacklog({false}).is_full);
  parts.map.fail_reads = false;
  EXPECT_EQ(parts.RunFor(1).size(), 6u);  // the end of the pause, and the answers
}

}  // namespace
}  // namespace quorate::host::host_worker_test
