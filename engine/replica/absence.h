// engine/replica/absence.h — the rules that keep the absentees of a switch apart from its participants.
//
// Model: a fenced participant accepts only the entries of the cut, so it can acknowledge no write outside
//   it. An absentee follows the log as far as its entries allow, and then needs a snapshot. Its state has no fault,
//   so it raises no alarm. Any node that is not exactly at the cut does the same: its disk is old.
// Source: docs/internals/mode_switch.md.
#pragma once
#include <vector>

#include "engine/mode/switch.h"
#include "engine/rebuild_step.h"
#include "engine/replica/context.h"
#include "engine/replica/era_slot.h"

namespace quorate::absence {

// Where the logs end that the era's vector lists.
std::vector<OriginEnd> EndsOf(const Era& era);
// Whether this replica needs a snapshot instead of applying the step that completes the switch.
bool IsOutsideCut(const Raft& raft, const Era& era, const SwitchStep& complete);
// Whether this replica may fetch the entries that its incoming snapshot covers. Requires: there is one.
bool MayFetchForSnapshot(const Raft& raft, const Era& era);
// The same for a member's state that a rebuild takes as its target. `mode`: that of this replica.
bool MayFetchForRebuild(const ModeState& mode, NodeId self, NodeId owner,
                        const StatePosition& target);
// Whether the message is an absentee's, and must not reach the fenced era.
bool IsIgnored(const Raft& raft, NodeId from, const EraGossip& gossip);
// Tells a sender that was left out that its era has ended, or acts on that notice.
void OnGossip(ReplicaContext& context, Raft& raft, NodeId from, const EraGossip& gossip);

}  // namespace quorate::absence
