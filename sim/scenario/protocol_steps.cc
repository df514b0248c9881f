#include "sim/scenario/protocol_steps.h"

#include <algorithm>

#include "engine/raft/raft.h"

namespace quorate::sim {
namespace {

// A message of this type, for which `Predicate` holds.
template <class Body, class Predicate>
ProtocolStep::Sends Sending(Predicate /*is_step*/) {
  return [](const Message& message) -> bool {
    const Body* body = nullptr;
    if constexpr (std::is_constructible_v<EraMessage, Body>) {
      if (const auto* gossip = std::get_if<EraGossip>(&message))
        body = std::get_if<Body>(&gossip->message);
    } else {
      body = std::get_if<Body>(&message);
    }
    return body != nullptr && Predicate()(*body);
  };
}
template <class Body>
ProtocolStep::Sends Sending() {
  return Sending<Body>([](const Body&) { return true; });
}

template <EntryKind kKind>
ProtocolStep::Sends Proposing() {
  return Sending<AppendRequest>([](const AppendRequest& request) {
    return std::ranges::count(request.entries, kKind, &Entry::kind) > 0;
  });
}

ProtocolStep::Enters Entering(ProtocolStep::Enters state) { return state; }

template <InstallPhase kPhase>
bool IsInInstallPhase(const Raft& raft) {
  return raft.incoming() && raft.incoming()->phase == kPhase;
}

template <Phase kPhase>
bool IsInSwitchPhase(const Raft& raft) {
  return raft.mode().phase == kPhase;
}

}  // namespace

const std::vector<ProtocolStep>& ProtocolSteps() {
  // clang-format off
  static const auto* const steps = new std::vector<ProtocolStep>{
      {"election.pre_vote_requested", 2,
       Sending<VoteRequest>([](auto& it) { return it.kind == VoteKind::kPreVote; })},
      {"election.vote_requested", 1,
       Sending<VoteRequest>([](auto& it) { return it.kind != VoteKind::kPreVote; })},
      {"election.vote_granted", 1,
       Sending<VoteReply>([](auto& it) { return it.granted && it.kind != VoteKind::kPreVote; })},
      {"election.won", 1, Entering([](const Raft& it) { return it.leads(); })},
      {"election.first_commit", 1, Entering([](const Raft& it) {
         return it.leads() && it.log().TermAt(it.commit()) == it.term(); })},
      {"election.suffix_overwritten", 1, "log.suffix_overwritten"},

      {"transfer.begun", 1,
       Entering([](const Raft& it) { return it.leads() && it.leadership()->transfer; })},
      {"transfer.ordered", 1, Sending<TimeoutNow>()},
      {"transfer.vote_requested", 1,
       Sending<VoteRequest>([](auto& it) { return it.kind == VoteKind::kTransferVote; })},
      {"transfer.done", 1, "transfer.done"},

      {"snapshot.chunk_sent", 2, Sending<SnapshotChunk>()},
      {"snapshot.receiving", 1, IsInInstallPhase<InstallPhase::kReceiving>},
      {"snapshot.last_chunk_sent", 1, Sending<SnapshotChunk>([](auto& it) { return it.last; })},
      {"snapshot.waiting", 1, IsInInstallPhase<InstallPhase::kWaiting>},
      {"snapshot.flushing", 1, IsInInstallPhase<InstallPhase::kFlushing>},
      {"snapshot.switching", 1, IsInInstallPhase<InstallPhase::kSwitching>},
      {"snapshot.acknowledged", 1,
       Sending<SnapshotReply>([](auto& it) { return it.verdict == SnapshotVerdict::kHolds; })},

      {"member_change.proposed", 6, Proposing<EntryKind::kConfiguration>()},
      {"member_change.learner_added", 2,
       Entering([](const Raft& it) { return !it.configuration().learners.empty(); })},
      {"member_change.joint", 2,
       Entering([](const Raft& it) { return it.configuration().joint(); })},
      {"member_change.promoted", 1,
       Entering([](const Raft& it) { return it.configuration().IsVoter(it.self()); })},
      {"member_change.committed", 3, Entering([](const Raft& it) {
         return it.leads() && it.configuration_index() <= it.commit(); })},
      {"member_change.demoted", 1,
       Entering([](const Raft& it) { return !Contains(it.configuration().incoming, it.self()); })},

      {"to_eventual.proposed", 1, Proposing<EntryKind::kSwitchMode>()},
      {"to_eventual.applied", 3,
       Entering([](const Raft& it) { return it.mode().mode == Mode::kEventual; })},
      {"to_eventual.first_writes_sent", 3, Sending<EraEntries>()},

      {"to_strong.predrain", 2, IsInSwitchPhase<Phase::kPredrain>},
      {"to_strong.step_proposed", 4, Proposing<EntryKind::kSwitchStep>()},
      {"to_strong.fenced", 3, IsInSwitchPhase<Phase::kFenced>},
      {"to_strong.fence_reported", 4,
       Sending<EraHave>([](auto& it) { return it.fence != Index(); })},
      {"to_strong.draining", 2, IsInSwitchPhase<Phase::kDraining>},
      {"to_strong.sealed", 3,
       Entering([](const Raft& it) { return it.mode().mode == Mode::kStrong; })},

      {"absence.predrain", 2, Entering([](const Raft& it) { return !it.mode().absent.empty(); })},
      {"absence.step_proposed", 3, Proposing<EntryKind::kSwitchStep>()},
      {"absence.fenced", 2, IsInSwitchPhase<Phase::kFenced>},
      {"absence.fence_reported", 3, Sending<EraHave>([](auto& it) { return it.fence != Index(); })},
      {"absence.completed", 2, Entering([](const Raft& it) { return it.late().is_open(); })},
      {"absence.stopped", 1, Entering([](const Raft& it) { return it.needs_state(); })},
      {"absence.installing", 1, IsInInstallPhase<InstallPhase::kSwitching>},
      {"absence.debt_known", 1,
       Entering([](const Raft& it) { return Contains(it.late().Debtors(), it.self()); })},
      {"absence.late_writes_proposed", 3, Proposing<EntryKind::kLate>()},
      {"absence.settled", 2, Entering([](const Raft& it) { return !it.late().is_open(); })},

      {"collection.proposed", 3, Proposing<EntryKind::kCollect>()},
      {"collection.tombstones_removed", 4, "era.tombstones_collected"},
      {"collection.expired_rows_removed", 3, "expiry.collected"},
      {"collection.log_compacted", 4, "era.entries_dropped"},

      {"seal.proposed", 1, Proposing<EntryKind::kRelease>()},
      {"seal.applied", 2, "era.logs_sealed"},
      {"seal.by_majority", 1, "era.sealed_by_majority"},
      {"seal.log_deleted", 2, "era.sealed_log_deleted"},

      // Scenarios know these by the names of the repair that once followed such a restore.
      {"fork_repair.restored", 1, "fork.node_restored"},
      {"fork_repair.origin_retired", 1, Proposing<EntryKind::kRelease>()},
      {"fork_repair.comparing", 1, "era.peer_holds_less"},
      {"fork_repair.compared", 1, "era.entries_pulled"},
      {"fork_repair.branch_adopted", 1, "fork.branch_adopted"},
      {"fork_repair.state_replaced", 1, IsInInstallPhase<InstallPhase::kFlushing>},

      {"old_disk.noticed", 1, Entering([](const Raft& it) { return it.recovery().is_recovering(); })},
      {"old_disk.reported", 2, Sending<AppendReply>([](auto& it) { return it.is_recovering; })},
      {"old_disk.entry_appended", 1, Entering([](const Raft& it) {
         return it.leads() && !it.leadership()->untrusted.recovering.empty(); })},
      {"old_disk.end_ordered", 1, Sending<Heartbeat>([](auto& it) {
         return std::ranges::any_of(it.items, &HeartbeatItem::ends_recovery); })},
      {"old_disk.recovered", 1, Entering([](const Raft& it) { return !it.recovery().is_recovering(); })},

      {"fallback.entered", 1, "fallback.entered"},
      {"fallback.written", 4, "fallback.written"},
      {"fallback.overlay_rebuilt", 1, "fallback.overlay_rebuilt"},
      {"fallback.left", 1, "fallback.left"},
      {"fallback.writes_proposed", 2, Proposing<EntryKind::kLate>()},
      {"fallback.drained", 1, "fallback.drained"},

      {"rebuild.state_discarded", 3,
       Entering([](const Raft& it) { return it.state_fault() == StateFault::kLost; })},
      {"rebuild.survey", 3, Sending<RowsRequest>([](auto& it) { return it.range.empty(); })},
      {"rebuild.rows_requested", 2,
       Sending<RowsRequest>([](auto& it) { return !it.range.empty(); })},
      {"rebuild.peer_replied", 6, Sending<RowsReply>()},
      {"rebuild.states_merged", 1, "repair.states_merged"},
      {"rebuild.replayed", 1, "repair.state_replayed"},
      {"rebuild.installing", 2, IsInInstallPhase<InstallPhase::kFlushing>},
      {"rebuild.done", 2,
       Entering([](const Raft& it) { return it.state_fault() == StateFault::kNone; })},

      {"log_repair.entry_requested", 2, Sending<RepairRequest>()},
      {"log_repair.peer_replied", 2, Sending<RepairReply>()},

      {"upgrade.announced", 3, Sending<VersionNotice>()},
      {"upgrade.proposed", 1, Proposing<EntryKind::kClusterVersion>()},
      {"upgrade.applied", 2, "version.raised_late"},

      {"strong_request.forwarded", 4, Sending<Forward>()},
      {"strong_request.acknowledged", 4, Sending<AppendReply>()},
      {"strong_request.answered", 4, Sending<ForwardReply>()},
      {"strong_request.read_requested", 2, Sending<ReadIndexRequest>()},
      {"strong_request.read_confirmed", 2, Sending<ReadIndexReply>()},

      {"eventual_request.write_sent", 4, Sending<EraEntries>()},
      {"eventual_request.quorum_asked", 2, Sending<EraAsk>()},
      {"eventual_request.entries_pulled", 1, Sending<EraPull>()},

      {"release.proposed", 2, Proposing<EntryKind::kRelease>()},
      {"release.log_compacted", 2, "era.entries_dropped_that_a_member_lacks"},
      {"release.entries_skipped", 1, "era.missed_entries_are_gone"},

      {"expiry.proposed", 3, Proposing<EntryKind::kExpire>()},
      {"expiry.strip_proposed", 1, Proposing<EntryKind::kStrip>()},

      {"lease.key_attached", 3, "txn.put_with_lease"},
      {"lease.age_logged", 2, "lease.checkpoint"},

      {"handover.ordered", 1, Sending<TimeoutNow>()},

      {"read_errors.recovered", 1, "repair.state_reads_again"},
      {"read_errors.state_given_up", 1, "repair.unreadable_state_given_up"},

      {"divergence.found_in_strong", 1, "digest.replica_diverged"},
      {"divergence.found_in_eventual", 1, "era.rows_differ_from_most"},

      {"quiescence.begun", 3, Entering([](const Raft& it) { return it.asleep(); })},
      {"quiescence.ended", 2, Entering([](const Raft& it) { return !it.asleep(); })},
  };
  // clang-format on
  return *steps;
}

const ProtocolStep& FindProtocolStep(std::string_view name) {
  const auto step = std::ranges::find(ProtocolSteps(), name, &ProtocolStep::name);
  REQUIRE(step != ProtocolSteps().end());
  return *step;
}

}  // namespace quorate::sim
