// engine/eventual/era_figures.h — statistics of an era's lag. They cost nothing until they are asked for.
#pragma once
#include <vector>

#include "engine/eventual/era_core.h"
#include "engine/eventual/figures.h"

namespace quorate {

EraFigures MeasureLag(const EraCore& core, WallTime date, NodeId rows_of);
// What this node relays about the other members, so that a restarted peer can measure their lag.
std::vector<MemberProgress> ProgressOfPeers(const EraCore& core);

}  // namespace quorate
