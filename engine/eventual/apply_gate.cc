#include "engine/eventual/apply_gate.h"

#include <algorithm>

namespace quorate {

ApplyGate::Verdict ApplyGate::Check(const LogSet& logs, const LocalState& state) const {
  if (!waiting_ || !state.coverage().redo.empty() || !logs.merged().Covers(waiting_->needs))
    return Verdict::kWait;
  const bool differs = waiting_->rows && waiting_->rows != state.rows();
  SOMETIMES(differs, "mode.ended_with_other_rows");
  return differs ? Verdict::kDiverged : Verdict::kApply;
}

bool ApplyGate::IsOutOfReach(const LogSet& logs, const EraHave& report) const {
  if (!waiting_ || report.applied < waiting_->index) return false;
  return std::ranges::any_of(waiting_->needs.origins(), [&](const OriginAt& at) {
    const bool is_kept = report.have.Holds(at) && report.have.SealedEndOf(at.origin).seq < at.seq;
    return !logs.have().Holds(at) && !is_kept;
  });
}

ApplyGate::Entry ApplyGate::Pass(EraContext& context) {
  REQUIRE(waiting_.has_value());
  Entry entry = std::move(*waiting_);
  waiting_.reset();
  released_.Join(entry.needs);
  context.out.ready_for = entry.index;
  return entry;
}

}  // namespace quorate
