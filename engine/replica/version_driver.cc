#include "engine/replica/version_driver.h"

#include <algorithm>

#include "engine/raft/version_entry.h"

namespace quorate {

// Members that are being added or removed count, too. So do those of an entry that is not applied yet.
void RaiseClusterVersion(ReplicaContext& context) {
  StepContext& step = context.step;
  const Catalogue& catalogue = context.catalogue;
  ClusterVersion version = step.options.max_cluster_version;
  const ClusterVersion current = std::max(step.version, catalogue.version());
  if (version <= current) return;
  Raft& system = context.groups.at(kSystemGroup);
  if (!system.leads() || system.applied() < system.log().last().index || step.space == Space::kLow)
    return;
  const auto limit_by = [&](NodeId node) {
    version = std::min(version,
                       VersionSupportedBy(node, context.self(), step.peers, step.options, current));
  };
  // A node that was forced into a new cluster still has the members of the old one in its catalogue.
  if (system.configuration().ordered_at <= catalogue.members_at()) {
    for (const auto& member : catalogue.members()) limit_by(member.first);
  }
  for (const NodeId node : system.configuration().Members()) limit_by(node);
  if (version <= current) return;
  SOMETIMES(true, "version.raised_late");
  system.ProposeOwn(step, EntryKind::kClusterVersion, VersionPayload(step, version));
}

// An entry of the leader's term is applied, so its barrier was no version entry.
void AskToLeadIfBelowBase(ReplicaContext& context, NodeId peer) {
  Raft& system = context.groups.at(kSystemGroup);
  if (!context.step.lacks_version_entry || system.leader() != peer ||
      !system.configuration().IsVoter(context.self()) ||
      system.log().TermAt(system.applied()) != system.term())
    return;
  system.Send(context.step, peer, TransferRequest{context.self()});
}

}  // namespace quorate
