#include "engine/host/fault_handler.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "engine/raft/quorum.h"

namespace quorate::host {
namespace {

Duration PauseBetweenReads(const Options& options) { return options.election_timeout_max / 4; }
// Peers with the same fault report a stalled disk long before this.
Duration WaitWithHealthyPeers(const Options& options) { return options.election_timeout_max * 8; }
Duration WaitWithoutHealthyPeers(const Options& options) {
  return options.election_timeout_max * 64;
}
Duration WaitForSnapshot(const Options& options) { return options.election_timeout_max * 4; }

bool AreOthersHealthy(const Replica& replica, const Raft& raft) {
  return IsQuorum(raft.configuration(), [&](NodeId voter) {
    const Progress* const peer = raft.leads() ? raft.progress(voter) : nullptr;
    return voter != replica.self() && replica.IsLinkedWith(voter) &&
           replica.peers().DiskOf(voter) != DiskCondition::kStalled &&
           (peer == nullptr || !peer->needs_state);
  });
}

bool ShouldGiveUp(const Replica& replica, GroupId group, Duration failing_for) {
  const Raft* const raft = replica.group(group);
  if (raft == nullptr) return true;  // the namespace was dropped
  if (!raft->configuration().HasVoterBesides(replica.self())) return false;
  return failing_for >= (AreOthersHealthy(replica, *raft)
                             ? WaitWithHealthyPeers(replica.options())
                             : WaitWithoutHealthyPeers(replica.options()));
}

// A view bypasses the row cache, as the reads for a snapshot do.
bool StillFails(const MapPort& store, const MapSpace& space, const ReadFault& fault) {
  if (fault.is_reported || !fault.read) return fault.is_reported;
  const absl::StatusOr<std::unique_ptr<MapReader>> view = store.Pin(space);
  if (!view.ok()) return true;
  const FailedRead& read = *fault.read;
  return IsReadError(read.limit
                         ? (*view)->Scan(read.table, read.from, read.to, *read.limit).status()
                         : (*view)->Get(read.table, read.from).status());
}

}  // namespace

std::optional<StopReason> FaultHandler::OnBootFailure(const RecoveredGroup& group,
                                                      const absl::Status& status) {
  needs_restart_ = IsReadError(status);
  if (!absl::IsDataLoss(status)) return StopReason::kStorageFailed;
  if (IsStateLost(group)) {  // the replica knows that already
    states_.Discard(group.group);
    return std::nullopt;
  }
  if (group.applied != EntryId()) return StopReason::kDataLoss;
  store_.Report({group.group, group.start.generation});
  return std::nullopt;
}

void FaultHandler::OnDamageReported(const MapSpace& space) {
  if (State* const state = states_.Find(space)) states_.ForgetReadFault(*state);
  store_.Report(space);
}

void FaultHandler::OnUnreadableReported(std::span<const MapSpace> spaces, MonoTime now) {
  for (const auto& [space, state] : states_.with_read_fault())
    state->read_fault().is_reported = false;
  for (const MapSpace& space : spaces) {
    State* const state = states_.Find(space);
    if (state != nullptr && (state->is_in_use() || state->is_given_up()))
      MarkUnreadable(*state, now).is_reported = true;
  }
}

StateBacklog FaultHandler::OnBacklog(StateBacklog backlog) {
  is_backlogged_ = backlog.is_full;
  is_paused_ = MustPause();
  return {is_paused_};
}

void FaultHandler::OnWork(const Work& work, MonoTime now) {
  const auto* const chunk = std::get_if<InstallChunk>(&work);
  const auto* const check = std::get_if<CheckSnapshot>(&work);
  if (chunk == nullptr && check == nullptr) return;
  const GroupId group = chunk != nullptr ? chunk->group : check->space.group;
  for (const auto& [space, state] : states_.with_read_fault()) {
    if (space.group == group) state->read_fault().awaits_snapshot_since = now;
  }
}

std::optional<Input> FaultHandler::HandleReadErrors(MonoTime now) {
  if (store_.has_damage()) return std::nullopt;
  for (auto& [space, read] : store_.TakeFailedReads()) {
    State* const state = states_.Find(space);
    if (state != nullptr && state->is_in_use()) MarkUnreadable(*state, now).read = std::move(read);
  }
  if (std::exchange(is_retry_due_, false)) RetryReads(now);
  if (needs_restart_) return StopInput(StopReason::kStorageFailed);
  if (store_.has_damage() || is_paused_ == MustPause()) return std::nullopt;
  is_paused_ = !is_paused_;
  return StateBacklog{is_paused_};
}

std::optional<StateDamaged> FaultHandler::DiscardDamagedState() {
  while (const std::optional<MapSpace> space = store_.Take()) {
    const State* const state = states_.Find(*space);
    if (state == nullptr || !state->is_in_use() || replica_.stopped()) continue;
    states_.Discard(space->group);
    queue_.DropParked(space->group);
    clients_.OnStateChanged(space->group);
    return StateDamaged{space->group, space->generation};
  }
  return std::nullopt;
}

std::map<GroupId, MonoTime> FaultHandler::UnreadableSince() const {
  std::map<GroupId, MonoTime> groups;
  for (const auto& [space, state] : states_.with_read_fault())
    groups.emplace(space.group, state->read_fault().since);
  return groups;
}

bool FaultHandler::AwaitsRetry() const {
  return std::ranges::any_of(states_.with_read_fault(), [](const auto& one) {
    return one.second->condition() == State::Condition::kUnreadable && !one.second->is_given_up();
  });
}

ReadFault& FaultHandler::MarkUnreadable(State& state, MonoTime now) {
  if (states_.with_read_fault().empty()) retry_at_ = now + PauseBetweenReads(replica_.options());
  return states_.MarkUnreadable(state, now);
}

void FaultHandler::RetryReads(MonoTime now) {
  retry_at_ = now + PauseBetweenReads(replica_.options());
  std::vector<State*> recovered;  // readable ever since the last retry
  std::vector<GroupId> readable;
  std::vector<MapSpace> given_up;
  for (const auto& [space, state] : states_.with_read_fault()) {
    ReadFault& fault = state->read_fault();
    if (state->condition() == State::Condition::kReadable) {
      recovered.push_back(state);
    } else if (fault.is_given_up) {
      if (now - fault.awaits_snapshot_since >= WaitForSnapshot(replica_.options()) &&
          !StillFails(store_.unchecked(), space, fault))
        needs_restart_ = true;
    } else if (!StillFails(store_.unchecked(), space, fault)) {
      SOMETIMES(true, "repair.state_reads_again");
      state->MarkReadable();
      readable.push_back(space.group);
    } else if (ShouldGiveUp(replica_, space.group, now - fault.since)) {
      SOMETIMES(true, "repair.unreadable_state_given_up");
      fault.is_given_up = true;
      fault.awaits_snapshot_since = now;
      given_up.push_back(space);
    }
  }
  for (State* const state : recovered) states_.ForgetReadFault(*state);
  SOMETIMES(needs_restart_, "repair.restart_for_given_up_state");
  if (needs_restart_) return;
  for (const GroupId group : readable) clients_.OnStateChanged(group);
  for (const MapSpace& space : given_up) store_.Report(space);
}

}  // namespace quorate::host
