#include "engine/replica/absence.h"

#include <algorithm>

namespace quorate::absence {
namespace {

bool IsFencedParticipant(const ModeState& mode, NodeId node) {
  return mode.fence != Index() && !mode.absent.empty() && !Contains(mode.absent, node);
}

}  // namespace

std::vector<OriginEnd> EndsOf(const Era& era) {
  std::vector<OriginEnd> ends;
  for (const OriginAt& at : era.logs().have().origins())
    ends.push_back({at.origin, era.logs().at(at.origin).last()});
  return ends;
}

bool IsOutsideCut(const Raft& raft, const Era& era, const SwitchStep& complete) {
  if (raft.mode().absent.empty() && !complete.stores_cut) return false;
  const bool is_outside = era.writes().preparing() > 0 || EndsOf(era) != complete.ends;
  SOMETIMES(is_outside && raft.mode().absent.empty(), "mode.participant_outside_the_cut");
  SOMETIMES(is_outside, "absentee.outside_the_cut");
  SOMETIMES(!is_outside && Contains(raft.mode().absent, raft.self()), "absentee.at_the_cut");
  return is_outside;
}

bool MayFetchForSnapshot(const Raft& raft, const Era& era) {
  const Incoming& incoming = *raft.incoming();
  // An older snapshot does not show the fence that this node may have reported.
  if (incoming.name.entry.index < raft.LeastUsableState()) return false;
  // This node may have reported that it is drained, and the sender may run on an old disk with entries beyond the cut.
  const bool has_same_fence = era.fence().is_fenced() && era.fence().index() == incoming.mode.fence;
  const auto is_in_cut = [&](const OriginAt& at) {
    return era.logs().have().Holds(at) || incoming.mode.cut.Holds(at);
  };
  if (has_same_fence && !std::ranges::all_of(incoming.name.merged.origins(), is_in_cut))
    return false;
  if (!IsFencedParticipant(incoming.mode, raft.self())) return true;
  // A state that was rebuilt here may have an absentee's rows.
  return incoming.from != raft.self() && IsFencedParticipant(incoming.mode, incoming.from);
}

// A participant's entries will be in the cut.
bool MayFetchForRebuild(const ModeState& mode, NodeId self, NodeId owner,
                        const StatePosition& target) {
  const bool has_switch_ended =
      target.applied.index > mode.fence && target.mode.fence != mode.fence;
  return !IsFencedParticipant(mode, self) || IsFencedParticipant(mode, owner) || has_switch_ended;
}

// A fork with an absentee must not block the switch. A participant that awaits a snapshot may get it from an absentee after an abort.
bool IsIgnored(const Raft& raft, NodeId from, const EraGossip& gossip) {
  const ModeState& mode = raft.mode();
  return IsFencedParticipant(mode, raft.self()) && Contains(mode.absent, from) &&
         gossip.era == mode.era && !raft.needs_state() && !raft.incoming() &&
         (std::holds_alternative<EraEntries>(gossip.message) ||
          std::holds_alternative<EraHave>(gossip.message));
}

void OnGossip(ReplicaContext& context, Raft& raft, NodeId from, const EraGossip& gossip) {
  if (std::holds_alternative<EraEnded>(gossip.message)) {
    const std::optional<Incoming>& incoming = raft.incoming();
    if (incoming && incoming->mode.era == gossip.era && incoming->phase == InstallPhase::kWaiting)
      raft.RefuseWaitingState(context.step);
    return;
  }
  if (gossip.era >= raft.mode().era) return;
  // A node without a debt may be an old copy, in any phase of that era.
  if (raft.late().Owes(from, gossip.era) || std::holds_alternative<EraHave>(gossip.message))
    raft.Send(context.step, from, EraGossip{gossip.era, EraEnded{}}, raft.acts_since());
}

}  // namespace quorate::absence
