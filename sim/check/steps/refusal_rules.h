// sim/check/steps/refusal_rules.h — each refusal has the cause that it names.
//
// Reported id: STEP-9. Source: engine/outcome.h.
#pragma once
#include "sim/check/steps/group_step.h"

namespace quorate::sim {

// Clients retry elsewhere, and a needless refusal breaks no promise about data, so no other check sees it during faults.
void CheckRefusals(const GroupStep& step);

}  // namespace quorate::sim
