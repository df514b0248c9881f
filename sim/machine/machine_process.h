// sim/machine/machine_process.h — the inside of a machine: one process with its doors to the world.
//
// Model: what dies with a process. The doors are the host's ports towards peers and clients; the log and the map
//   are in `sim_disk.h`.
// Included by machine*.cc only.
#pragma once
#include <algorithm>
#include <deque>
#include <limits>
#include <map>
#include <utility>

#include "sim/cases/step_recorder.h"
#include "sim/check/expiry.h"
#include "sim/machine/adapter.h"
#include "sim/machine/background_reads.h"
#include "sim/machine/machine.h"
#include "sim/network/uplink.h"
#include "sim/shared/liveness.h"

namespace quorate::sim {

inline constexpr std::int64_t kNoTime = std::numeric_limits<std::int64_t>::max();

class Machine::PeerDoor final : public WirePort {
 public:
  PeerDoor(Shared& shared, Wire& wire, Breaker& breaker, NodeId self, LinkTable& links)
      : shared_(shared),
        wire_(wire),
        breaker_(breaker),
        self_(self),
        links_(links),
        uplink_(shared, wire, self, links) {}

  Uplink& uplink() { return uplink_; }

  void Send(Outgoing outgoing) override {
    breaker_.Pass();
    std::erase_if(outgoing.messages,
                  [this](const PeerMessage& message) {  // see Phases::LeaveOutLostGroups
                    return std::holds_alternative<RepairReply>(message.message) &&
                           shared_.lost_groups.contains(message.group);
                  });
    if (outgoing.messages.empty()) return;
    const LinkSession session = outgoing.session;
    std::optional<BatchFrame> frame = links_.Pack(std::move(outgoing));
    if (!frame) return;  // its link is over
    shared_.Watch([&](Invariants& watch) { watch.OnBatchLeft(self_, *frame); });
    for (const PeerMessage& message : frame->messages) {
      if (const auto* chunk = std::get_if<SnapshotChunk>(&message.message)) {
        shared_.serial.OnChunk(self_, message.group, *chunk);
      }
    }
    if (shared_.config.network.bandwidth == 0) return wire_.Send(Frame(*std::move(frame)));
    uplink_.Send({frame->to, session, std::move(frame->messages)});
  }

 private:
  Shared& shared_;
  Wire& wire_;
  Breaker& breaker_;
  NodeId self_;
  LinkTable& links_;
  Uplink uplink_;
};

// Stands between the host and the service, and tells the checkers what passes.
class Machine::ClientDoor final : public ClientsPort {
 public:
  ClientDoor(Shared& shared, Adapter& adapter, Machine& machine)
      : shared_(shared), adapter_(adapter), machine_(machine) {}

  void OnRequest(const ClientRequest& request) {
    REQUIRE(request.id.value() == first_ + asked_.size());
    asked_.push_back(
        Asked{request.group, request.kind, shared_.now(), machine_.AppliedOfCatalogue(), true});
    shared_.edges.OnAsked(machine_.id_, request.id);
    shared_.Watch([&](Invariants& watch) {
      watch.expiry().OnRequest(machine_.id_, machine_.ReadClock(), request);
    });
  }

  void Answer(RequestId request, const Outcome& outcome) override;
  // A read that has timed out is evaluated all the same: directed scenarios count the reads of the state store.
  bool HasRoomFor(RequestId read) override {
    return !IsOpen(read) || adapter_.service().HasRoomFor(read);
  }
  void Expect(RequestId read, std::size_t bytes) override {
    if (IsOpen(read)) adapter_.service().Expect(read, bytes);
  }
  bool MayAwaitLoad(RequestId read) override { return adapter_.service().MayAwaitLoad(read); }
  void AwaitLoad(RequestId read, std::uint64_t load) override {
    adapter_.service().AwaitLoad(read, load);
  }
  history::Feed* FeedOf(GroupId group) override { return adapter_.service().FeedOf(group); }
  void OnStateChanged(GroupId group) override { adapter_.service().OnStateChanged(group); }

  const std::map<GroupId, Demand>& demands() {
    for (auto& [group, demand] : demands_) {
      if (machine_.KnowsLeader(group)) demand.sent_away_since.reset();
      demand.writes_since = demand.data_writes_since = demand.reads_since = demand.sent_away_since;
    }
    for (const Asked& asked : asked_) {
      if (!asked.open || asked.kind == RequestKind::kStaleRead) continue;
      Demand& demand = demands_[asked.group];
      std::optional<std::int64_t>& since =
          asked.kind == RequestKind::kRead ? demand.reads_since : demand.writes_since;
      since = std::min(since.value_or(asked.since), asked.since);
      if (asked.kind == RequestKind::kWrite || asked.kind == RequestKind::kCatalogue)
        demand.data_writes_since =
            std::min(demand.data_writes_since.value_or(asked.since), asked.since);
    }
    return demands_;
  }

 private:
  struct Asked {
    GroupId group;
    RequestKind kind;
    std::int64_t since;
    Index catalogue;  // what was applied of it when the request came
    bool open;
  };
  bool IsOpen(RequestId request) const {
    const std::uint64_t number = request.value();
    return number >= first_ && number < first_ + asked_.size() &&
           asked_[static_cast<std::size_t>(number - first_)].open;
  }

  Shared& shared_;
  Adapter& adapter_;
  Machine& machine_;
  std::uint64_t first_ = 1;  // number of the front of `asked_`
  std::deque<Asked> asked_;
  std::map<GroupId, Demand> demands_;
};

struct Machine::Process {
  Process(Shared& shared, Wire& wire_to, Machine& machine, const Recovered& recovered,
          const Options& options, LogStore log_store, MapStore map_store)
      : log(shared, machine.id_, machine.life_, machine.disk_, std::move(log_store),
            machine.breaker_),
        map(shared, machine.id_, machine.life_, machine.disk_, std::move(map_store),
            machine.breaker_),
        links(machine.identity_, Next(recovered.last_boot),
              LinkOptionsOf(shared.config.cluster.options)),
        peers(shared, wire_to, machine.breaker_, machine.id_, links),
        adapter(shared, wire_to, machine.id_, options),
        clients(shared, adapter, machine),
        recorder(shared.steps == nullptr ? nullptr
                                         : std::make_unique<StepRecorder>(
                                               *shared.steps, shared.verdicts, recovered, options)),
        host(recovered, options,
             HostPorts{log, map, peers, clients, recorder.get(), LoaderOf(machine.disk_)}) {
    adapter.Attach(host, map.store());
    if (host.loader() != nullptr) adapter.service().SetLoader(*host.loader());
    if (shared.config.has_programs()) adapter.OpenResp(links, machine.now());
    shared.leases.OnBoot(machine.clock_.drift_ppm());
  }

  static RowLoader* LoaderOf(const SimDisk& disk) {
    SimBackgroundReads* const reads = disk.background_reads();
    return reads == nullptr ? nullptr : &reads->loader();
  }

  SimLog log;
  SimMap map;
  LinkTable links;
  PeerDoor peers;
  Adapter adapter;
  ClientDoor clients;
  std::unique_ptr<StepRecorder> recorder;  // nullptr: this run is not recorded
  Host host;

  LinkOutputs outputs;  // of the links, being carried out
  bool linked = false;  // the boot record is durable: links may be made
  Space told_space = Space::kEnough;
  std::optional<std::int64_t> backlogged_since;
  bool turn_open = false;
  bool work_scheduled = false;
  bool scrub_scheduled = false;
  std::int64_t wakeup_at = kNoTime;
  std::int64_t link_timer_at = kNoTime;
  std::int64_t service_at = kNoTime;
  std::uint64_t service_plans = 0;  // only the event of the last one counts
  std::vector<std::pair<GroupId, EntryId>> applied_told;
  std::set<GroupId> discarded;
  Index catalogue_told;
  std::map<Index, Term> system_appended;  // to the log of the system group, by this step
  // What the map held when the flush under way began.
  std::vector<FlushedGroup> flushing;
  std::vector<FlushedGroup> flushing_states;  // complete, and not taken over yet
};

// Calls into the host. Whether or not the process dies at one of its ports, `after` is told of the step that was
// made: what was carried out before the cut did happen, and the checkers must know of it.
template <class Call, class After>
void Machine::IntoHost(const Call& call, const After& after) {
  try {
    call();
  } catch (const ProcessDied& died) {
    if (!died.in_state_machine) after();
    throw;
  }
  after();
}

template <class Work>
void Machine::Turn(const Work& work) {
  try {
    work();
    UpdateLinks();
    if (gather_ns_ == 0 || crash_in_turn_) {
      EndTurn();
    } else if (process_->turn_open) {
      EndTurn();
    } else {
      process_->turn_open = true;
      Push(EventKind::kEndTurn, shared_.now() + gather_ns_);
    }
  } catch (const ProcessDied&) {
    shared_.injected.Add("process.crash_mid_turn");
    FinishCrash();
    return;
  }
  if (crash_in_turn_) {
    FinishCrash();
  } else {
    AfterTurn();
  }
}

}  // namespace quorate::sim
