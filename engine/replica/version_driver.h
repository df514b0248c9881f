// engine/replica/version_driver.h — raises the cluster version (engine/version.h) once every member supports it.
#pragma once
#include "engine/replica/context.h"

namespace quorate {

// Proposes a higher version, if this node leads the system group and every member has announced one.
void RaiseClusterVersion(ReplicaContext& context);

// Once a second for each peer. A leader of release 0.6.0 may keep the catalogue below the base version, where its nodes count
// towards no quorum write of this node, and could not take its disk back. So this node asks to lead, and logs that version.
void AskToLeadIfBelowBase(ReplicaContext& context, NodeId peer);

}  // namespace quorate
