#include "sim/check/steps/restart_rules.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kRestartRules> kRestartRule;

}  // namespace

void RestartRules::OnFlushStarted(const Raft& raft, const Era* era) {
  flush_ = {raft.log().start().generation, raft.mode().era,
            era == nullptr ? VersionVector() : era->logs().merged()};
}

void RestartRules::OnStep(const GroupStep& step) {
  CheckWait(step);
  if (step.raft.group() == kSystemGroup) return;
  CheckModeIsRecorded(step);
  CheckReplay(step);
  CheckCompaction(step);
}

// The disk may be an old copy, which only a peer can reveal. The fault budget counts on this wait.
void RestartRules::CheckWait(const GroupStep& step) {
  if (!step.traffic.received.empty() || !step.traffic.heartbeats.empty()) must_wait_ = false;
  if (!must_wait_ || !step.raft.recovery().is_trusted()) return;
  must_wait_ = false;
  kRestartRule(step,
               step.now.mono - step.replica.clock().started_at() >= step.options().start_wait ||
                   step.replica.catalogue().version() < kClusterVersion8 ||
                   !step.raft.configuration().HasVoterBesides(step.raft.self()),
               "trusts its disk before its wait after the start is over");
}

void RestartRules::CheckModeIsRecorded(const GroupStep& step) {
  const Raft& raft = step.raft;
  const bool is_durable = mode_write_ <= step.replica.durable_write();
  step.SentInEra<EraHave>([&](const Send& send, const EraHave&) {
    kRestartRule(step, is_durable || send.after >= mode_write_,
                 "reports to its peers before its mode is durable");
  });
  for (const auto& [request, reply] : step.traffic.replies)
    kRestartRule(step, is_durable || !reply->outcome.standing || reply->after >= mode_write_,
                 "replies before its mode is durable");

  const bool has_new_mode =
      StandingOf(raft.mode()) != step.before.standing || raft.mode().phase != step.before.phase;
  if (step.installs_state() && has_new_mode) mode_write_ = step.replica.last_write();
  if (step.InputAs<Applied>() == nullptr ||
      raft.applied() <= std::max(replay_upto_, step.before.applied))
    return;
  const bool has_new_members =
      step.era != nullptr && raft.ConfigurationAt(raft.applied()).index > step.before.applied;
  if (!has_new_mode && !has_new_members) return;
  Index recorded;
  step.Recorded<ActInMode>([&](const ActInMode& record) { recorded = record.index; });
  kRestartRule(step, recorded >= raft.applied(), "acts on entry ", raft.applied(),
               ", which a restart would forget");
  mode_write_ = step.replica.last_write();
}

void RestartRules::CheckReplay(const GroupStep& step) {
  const Raft& raft = step.raft;
  const Index start = raft.log().start().entry.index;
  if (std::max(raft.applied(), start) >= replay_upto_) return;
  if (step.installs_state())
    kRestartRule(step, step.before.fault != StateFault::kLost,
                 "replaces a lost state by one before entry ", replay_upto_);
  const auto forbid = [&](const char* action) {
    kRestartRule(step, false, action, " before it has replayed entry ", replay_upto_);
  };
  step.Emitted<Prepare>([&](const Prepare&) { forbid("accepts a write"); });
  for (const auto& [request, reply] : step.traffic.replies) {
    if (reply->outcome.standing) forbid("tells a client its mode");
  }
  if (step.era != nullptr && !step.before.needs_state && !raft.needs_state()) {
    step.Recorded<AppendOrigin>([&](const AppendOrigin& append) {
      if (append.era == step.era->era() && step.traffic.from != NodeId()) forbid("accepts entries");
    });
  }
}

void RestartRules::CheckCompaction(const GroupStep& step) const {
  const Raft& raft = step.raft;
  if (step.installs_state()) return;
  const bool is_flushed = std::holds_alternative<MapFlushed>(step.input) &&
                          flush_.generation == raft.log().start().generation;
  step.Recorded<DropOriginPrefix>([&](const DropOriginPrefix& drop) {
    if (drop.skips || step.era == nullptr || drop.era != step.era->era()) return;
    if (step.traffic.from != NodeId() &&
        step.era->logs().have().SealedEndOf(drop.origin) == drop.upto)
      return;  // it continues
    kRestartRule(
        step,
        is_flushed && flush_.era == drop.era && flush_.merged.Holds({drop.origin, drop.upto.seq}),
        "compacts origin ", drop.origin, " up to ", drop.upto.seq, ", which no flush has covered");
    kRestartRule(step, !raft.incoming() || raft.incoming()->phase <= InstallPhase::kWaiting,
                 "compacts origin ", drop.origin, " while it installs a snapshot that may need it");
  });
  step.Recorded<DeleteOrigin>([&](const DeleteOrigin& deletion) {
    if (!step.eras.history.IsKnown({deletion.group, deletion.era})) return;
    kRestartRule(step,
                 is_flushed && flush_.era == deletion.era &&
                     flush_.merged.SealedEndOf(deletion.origin) != OriginPlace(),
                 "deletes the log of origin ", deletion.origin,
                 " before a flush has covered its seal");
  });
  step.Recorded<DropEra>([&](const DropEra& drop) {
    if (step.eras.history.IsKnown({drop.group, drop.era}))
      kRestartRule(step, is_flushed && flush_.era > drop.era, "deletes the logs of era ", drop.era,
                   " before a flush has covered its end");
  });
}

}  // namespace quorate::sim
