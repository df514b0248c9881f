#include "sim/check/steps/refusal_streaks.h"

#include <algorithm>

#include "sim/check/steps/group_step.h"

namespace quorate::sim {
namespace {

bool IsDueToRequest(Refusal refusal) {
  constexpr std::array kRefusals = {Refusal::kTooBig,   Refusal::kMalformed, Refusal::kWrongMode,
                                    Refusal::kTooFew,   Refusal::kBehind,    Refusal::kWrongEpoch,
                                    Refusal::kOverQuota};
  return std::ranges::contains(kRefusals, refusal);
}

}  // namespace

void RefusalStreaks::OnStep(const GroupStep& step) {
  constexpr Duration kMaxPause = Milliseconds(1000);
  for (const auto& [open, reply] : step.traffic.replies) {
    const RequestKind kind = open->request.kind;
    const Outcome& outcome = reply->outcome;
    const bool writes = kind == RequestKind::kWrite || kind == RequestKind::kFallbackWrite;
    if (!writes && kind != RequestKind::kRead && kind != RequestKind::kFallbackRead) continue;
    RefusalStreak& streak = streaks_.at(writes ? 1 : 0);
    if (outcome.kind != OutcomeKind::kNotApplied) {
      streak = {};
    } else if (!IsDueToRequest(outcome.refusal)) {
      const bool continues = streak.refusals > 0 && step.now.mono - streak.last <= kMaxPause;
      if (!continues) streak = {.first = step.now.mono, .last = {}};
      streak = {streak.first, step.now.mono, streak.refusals + 1, outcome.refusal};
    }
  }
}

}  // namespace quorate::sim
