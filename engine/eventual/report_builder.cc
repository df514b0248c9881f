#include "engine/eventual/report_builder.h"

#include <utility>

#include "engine/eventual/era_figures.h"
#include "engine/eventual/switch_progress.h"

namespace quorate {
namespace {

void AddTips(const EraCore& core, EraHave& report) {
  for (const auto& [origin, log] : core.logs.all()) {
    if (log.durable() == OriginSeq() || core.logs.IsSealed(origin)) continue;
    report.tips.push_back({origin, log.KnownPlaceUpTo(log.durable())});
  }
  report.progress = ProgressOfPeers(core);
}

}  // namespace

bool AreReportsProvisional(const EraContext& context, const EraCore& core) {
  return context.may_have_forgotten || context.only_wanted || core.fence.is_fenced();
}

void SendReportIfDue(EraContext& context, EraCore& core, const OwnWrites& writes,
                     const PeerReport& peer) {
  if (!core.schedule.IsDue(peer.node, context.now)) return;
  // A restored node that awaits a state has to report, or its peers would serve it by its former vector.
  if (!core.state.MayReport() && !context.awaits_state) return;
  EraHave report{.have = core.logs.durable()};
  for (const WriterId writer : peer.unsealed) report.have.List(writer);
  // During the replay of the Raft log, the node may have forgotten what it has acted on.
  if (!context.only_wanted) report.round = core.schedule.RoundOf(peer.node);
  if (core.fence.is_fenced()) {
    const SwitchFence::Drain drain = SwitchProgress(core, writes).OwnDrain();
    if (drain != SwitchFence::Drain::kWriting) report.fence = core.fence.index();
    report.still = drain == SwitchFence::Drain::kDrained;
  } else {
    report.still = IsSettled(core) && core.logs.durable() == core.logs.have();
  }
  if (report.still) report.rows = core.state.rows().value_or(Digest());
  report.applied = core.state.applied();
  report.spoiled = core.state.has_diverged();
  report.rows_of = context.rows_of;
  report.members = core.members_epoch;
  report.refresh_floor = writes.RefreshFloor(core.logs);
  if (core.logs.own().boot != BootId()) {
    report.writer = core.logs.own();
    report.writers = core.reports.DigestOfWriters(report.writer);
    report.is_provisional = AreReportsProvisional(context, core);
  }
  // A switch compares rows, and must not take a forked log for a diverged state.
  const bool is_drained = report.still && core.fence.is_fenced();
  if (is_drained || core.schedule.AreTipsDue(peer.node, context.now)) {
    AddTips(core, report);
    // A peer that has not reported may not be in this era yet, and needs tips in the first report that it accepts.
    if (peer.has_reported) core.schedule.OnTipsSent(context, peer.node);
  }
  core.schedule.Send(context, peer.node, std::move(report));
}

}  // namespace quorate
