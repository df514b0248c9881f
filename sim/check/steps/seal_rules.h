// sim/check/steps/seal_rules.h — each boot writes a log of its own, and such logs are sealed and compacted in order.
//
// Reported ids: STEP-7, FORK-1. Source: docs/internals/adr/0020-one-log-per-boot.md.
#pragma once
#include "sim/check/steps/group_step.h"

namespace quorate::sim {

void CheckSealRules(const GroupStep& step);

}  // namespace quorate::sim
