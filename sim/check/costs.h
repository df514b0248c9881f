// sim/check/costs.h — the work that a cluster does, against the budgets of its scenario.
//
// Model: needless work gives no wrong result, so no other check sees it. A scenario with a steady load and no random faults costs
//   about the same in every run, and can state that cost. Work is counted for all nodes together, in the second half of
//   time.horizon, when the start and its elections are over.
// Reported id: RES-10.
#pragma once
#include <cstdint>

#include "engine/effect.h"
#include "engine/input.h"
#include "sim/check/cost_amounts.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class CostCheck {
 public:
  CostCheck(Verdicts& verdicts, const Costs& budget, std::int64_t horizon_ns)
      : verdicts_(verdicts), budget_(budget), horizon_ns_(horizon_ns) {}

  void OnStep(std::int64_t now_ns, const Input& input, const Effects& effects);

 private:
  void Count(const Effect& effect);
  void Add(std::int64_t Costs::*kind, const char* name, std::size_t count = 1);

  Verdicts& verdicts_;
  const Costs budget_;
  const std::int64_t horizon_ns_;
  Costs spent_;
};

}  // namespace quorate::sim
