// engine/replica/version_driver.h — raises the cluster version (engine/version.h) once every member supports it.
#pragma once
#include "engine/replica/context.h"

namespace quorate {

// Proposes a higher version, if this node leads the system group and every member has announced one.
void RaiseClusterVersion(ReplicaContext& context);

}  // namespace quorate
