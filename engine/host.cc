#include "engine/host.h"

#include <algorithm>
#include <utility>

#include "engine/base/match.h"

namespace quorate {
namespace {

bool IsAsRecovered(const StateMachine& machine, const RecoveredGroup& group) {
  return machine.applied() == group.applied && machine.mode() == group.mode &&
         std::all_of(group.origins.begin(), group.origins.end(), [&](const RecoveredOrigin& one) {
           return one.era != group.mode.era || (one.is_adopted && one.skipped) ||
                  std::min(machine.merged().Of(one.origin), one.last.seq) == one.merged;
         });
}

}  // namespace

Host::Host(const Recovered& recovered, const Options& options, HostPorts ports)
    : ports_(ports), replica_(recovered, options) {
  for (const RecoveredGroup& group : recovered.groups) {
    if (group.group == kSystemGroup) continue;
    host::State& state = states_.AddLive({group.group, group.start.generation});
    if (!boot_failure_) boot_failure_ = OpenAtBoot(state, group);
  }
}

Host::~Host() = default;

std::optional<StopReason> Host::OpenAtBoot(host::State& state, const RecoveredGroup& group) {
  absl::StatusOr<StateMachine> machine =
      StateMachine::Open(store_, state.space(), replica_.options().kv, group.start.mode);
  if (!machine.ok()) return faults_.OnBootFailure(group, machine.status());
  if (!IsAsRecovered(*machine, group)) return StopReason::kDataLoss;
  state.Open(*std::move(machine));
  return std::nullopt;
}

// ---- inputs ------------------------------------------------------------------------------------------------

void Host::Start(Now now) {
  if (ports_.watch != nullptr) ports_.watch->OnStart(now);
  health_.OnStart(now.mono);
  FinishStep(now, replica_.Start(now));
  if (boot_failure_) Step(now, host::StopInput(*boot_failure_));
}

void Host::Handle(Now now, const Input& input) {
  if (const auto* damaged = std::get_if<StateDamaged>(&input))
    return faults_.OnDamageReported({damaged->group, damaged->generation});
  if (const auto* persisted = std::get_if<Persisted>(&input)) gate_.OnPersisted(persisted->upto);
  faults_.OnTime(now.mono);
  if (const auto* backlog = std::get_if<StateBacklog>(&input))
    return Step(now, faults_.OnBacklog(*backlog));
  Step(now, input);
}

void Host::OnStoreFaults(Now now, StoreFaults faults) {
  faults_.OnUnreadableReported(faults.unreadable, now.mono);
  health_.store().read_error = std::move(faults.read_error);
  health_.store().compaction_error = std::move(faults.compaction_error);
}

void Host::RunWork(Now now) {
  REQUIRE(HasWork());
  last_answer_.reset();
  if (faults_.HasWork()) {
    last_answer_ = faults_.HandleReadErrors(now.mono);
  } else {
    queue_.Advance(now.mono);
    if (queue_.next() == nullptr) return;  // a break has begun
    faults_.OnWork(*queue_.next(), now.mono);
    last_answer_ = worker_.Run(queue_.Pop());
  }
  if (const std::optional<StateDamaged> damaged = faults_.DiscardDamagedState()) {
    // It takes the place of the failed answer. Only a switch is still waited for.
    if (const auto* switched = std::get_if<GenerationSwitched>(last_answer()))
      queue_.PushFront(host::DeferredAnswer{*switched});
    last_answer_ = *damaged;
  }
  if (last_answer_) Step(now, *last_answer_);
}

void Host::EndTurn() {
  gate_.SendFrames();
  if (stopped()) return;
  ports_.log.Sync();
  health_.store().unreadable_since = faults_.UnreadableSince();
  health_.Update(replica_);
}

void Host::Step(Now now, const Input& input) {
  if (ports_.watch != nullptr) ports_.watch->OnInput(now, input);
  health_.OnInput(input, now.mono);
  FinishStep(now, replica_.Step(now, input));
}

void Host::FinishStep(Now now, const Effects& effects) {
  if (ports_.watch != nullptr) ports_.watch->OnStepped(replica_);
  health_.OnStepped(replica_);
  for (const Effect& effect : effects) Route(effect);
  gate_.Release();
  queue_.Advance(now.mono);
}

Host::HeldSize Host::held() const {
  return {.sends = gate_.held_sends(),
          .applies = gate_.held_work() + queue_.blocked(),
          .replies = gate_.held_replies()};
}

// ---- effects -----------------------------------------------------------------------------------------------

void Host::Route(const Effect& effect) {
  constexpr std::uint64_t kNoLoad = RowLoader::kNoLoad;
  const auto load_for = [this](const auto& write) {
    return loads_.LoadFor(states_.UsableMachine(write.group), write);
  };
  const Match routes{
      // Straight to a port.
      [&](const Persist& e) { Append(e); },
      [&](const ReadLog& e) { ports_.log.Read(e); },
      [&](const ReadOrigin& e) { ports_.log.Read(e); },
      [&](const FlushMap& e) { StartFlush(e.id); },

      // Through the gate.
      [&](const Send& e) { gate_.Add(e); },
      [&](const Reply& e) { gate_.Add(e); },
      [&](const Apply& e) { gate_.Add(e.group, e.after, load_for(e), e); },
      [&](const MergeEntries& e) { gate_.Add(e.group, e.after, load_for(e), e); },
      [&](const RebuildStep& e) { gate_.Add(e.group, PersistSeq(), kNoLoad, e); },
      [&](const SwitchGeneration& e) {
        queue_.RefuseParkedWrites(e.group);
        states_.AddOpening({e.group, e.generation});
        gate_.Add(e.group, e.after, kNoLoad, e);
      },
      [&](const DropGeneration& e) {
        if (states_.Retire({e.group, e.generation})) queue_.DropParked(e.group);
        gate_.Add(e.group, e.after, kNoLoad, e);
      },

      // Straight to the queue.
      [&](const RunQuery& e) {
        QueueRead(e.group, e);
        const Options& options = replica_.options();
        if (faults_.is_paused())
          queue_.TrimQueries(std::max(options.max_requests, options.era.max_pending),
                             options.queries_between_trims);
      },
      [&](const FindWaste& e) { QueueRead(e.group, e); },
      // It waits for no sync, because it must not see entries that arrive after it got its timestamp.
      [&](const Prepare& e) {
        if (states_.Opening(e.group) != nullptr) return queue_.Park(e.group, e);
        queue_.PushInOrder(e.group, load_for(e), e);
      },
      [&](const OpenSnapshot& e) { queue_.PushBack(e); },
      [&](const ReadChunk& e) { queue_.PushBack(e); },
      [&](const CloseSnapshot& e) { queue_.PushBack(e); },
      [&](const InstallChunk& e) { queue_.PushBack(e); },

      [&](const Stop&) {
        queue_.Clear();
        gate_.Abort();
      },
  };
  std::visit(routes, effect);
}

void Host::Append(const Persist& persist) {
  ports_.log.Append(persist.seq, persist.records);
  for (const LogRecord& record : persist.records) {
    if (const auto* const append = std::get_if<AppendEntries>(&record))
      loads_.OnAppended(states_.UsableMachine(append->group), *append);
    if (const auto* const append = std::get_if<AppendOrigin>(&record))
      loads_.OnAppended(states_.UsableMachine(append->group), *append);
  }
}

// Reads wait for an opening state. The former one may be of another era, or older than what this node has shown before a restart.
void Host::QueueRead(GroupId group, host::Work&& read) {
  if (states_.Opening(group) != nullptr) return queue_.Park(group, std::move(read));
  queue_.PushBack(std::move(read));
}

// ---- flushes of the state store ----------------------------------------------------------------------------

void Host::StartFlush(PortRequest id) {
  // The replica does not know yet of a batch whose answer waits for a reload.
  const auto* const reload = std::get_if<host::Reload>(queue_.next());
  PendingFlush flush{.id = id, .groups = {}};
  for (const StateMachine* const machine : states_.UsableMachines()) {
    const MapSpace& space = machine->space();
    const bool is_ahead = reload != nullptr && reload->space == space;
    flush.groups.push_back({space.group, space.generation,
                            is_ahead ? reload->known_applied : machine->applied().index});
  }
  flush_ = std::move(flush);
  store_.StartFlush(id);
}

void Host::OnMapFlushed(Now now, PortRequest id, bool ok) {
  last_answer_.reset();
  if (!flush_ || flush_->id != id) return;
  PendingFlush flush = *std::exchange(flush_, std::nullopt);
  // The store may have left out the unreadable rows of a state that was discarded meanwhile. Its log must stay.
  std::erase_if(flush.groups, [this](const FlushedGroup& one) {
    const host::State* const state = states_.Find({one.group, one.generation});
    return state != nullptr && state->is_discarded();
  });
  last_answer_ = MapFlushed{.id = id, .groups = std::move(flush.groups), .ok = ok};
  Handle(now, *last_answer_);
}

}  // namespace quorate
