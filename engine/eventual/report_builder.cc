#include "engine/eventual/report_builder.h"

#include <algorithm>
#include <utility>

#include "engine/eventual/era_figures.h"
#include "engine/eventual/switch_progress.h"

namespace quorate {
namespace {

bool MayReportTo(const EraContext& context, const EraCore& core, const PeerReport& peer) {
  // A restored node that awaits a state has to report, or its peers would serve it by its former vector.
  if (core.state.MayReport() || context.awaits_state) return true;
  // A node that has booted with skipped entries waits for a snapshot. A peer that has adopted a branch may have none to send until
  // it has merged this node's rows, for which it needs the tips.
  return core.logs.HasGap() && peer.CountAdopted() > 0;
}

// Whether a peer's quorum read may rely on this node's vector.
bool CountsForQuorumReads(const EraContext& context, const EraCore& core) {
  // During the replay of the Raft log, the node may have forgotten what it has acted on.
  if (context.only_wanted) return false;
  // Until the state has an adopted branch, the vector omits that log, even entries that this node has acknowledged.
  return std::ranges::none_of(core.branches.adopted(), [&](OriginId origin) {
    return core.branches.AwaitsBranch(core.logs, origin);
  });
}

void AddTips(const EraContext& context, const EraCore& core, EraHave& report) {
  for (const auto& [origin, log] : core.logs.all()) {
    if (log.durable() == OriginSeq()) continue;
    report.tips.push_back(
        {origin, log.KnownPlaceUpTo(log.durable()), core.branches.IsAdopted(origin)});
  }
  if (context.relays_progress) report.progress = ProgressOfPeers(core);
}

}  // namespace

void SendReportIfDue(EraContext& context, EraCore& core, const OwnWrites& writes,
                     const PeerReport& peer) {
  if (!core.schedule.IsDue(peer.node, context.now) || !MayReportTo(context, core, peer)) return;
  EraHave report{.have = core.logs.durable()};
  if (CountsForQuorumReads(context, core)) report.round = core.schedule.RoundOf(peer.node);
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
  report.adoptions = core.branches.adoptions();
  // A switch compares rows, and must not take two branches of equal length for a diverged state.
  const bool is_drained = report.still && core.fence.is_fenced();
  if (context.sends_tips && (is_drained || core.schedule.AreTipsDue(peer.node, context.now))) {
    AddTips(context, core, report);
    // A peer that has not reported may not be in this era yet, and needs tips in the first report that it accepts.
    if (peer.has_reported) core.schedule.OnTipsSent(context, peer.node);
  }
  core.schedule.Send(context, peer.node, std::move(report));
}

}  // namespace quorate
