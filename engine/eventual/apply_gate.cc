#include "engine/eventual/apply_gate.h"

#include <algorithm>

namespace quorate {

ApplyGate::Verdict ApplyGate::Check(const LogSet& logs, const PeerReports& reports,
                                    const BranchTracker& branches, const LocalState& state) {
  if (!waiting_) return Verdict::kWait;
  // A release may name entries of a branch that was abandoned since. They never arrive.
  if (waiting_->horizon == Stamp() && !waiting_->rows) {
    const VersionVector named = std::exchange(waiting_->needs, {});
    for (const OriginAt& at : named.origins()) {
      const std::optional<OriginPlace> end = branches.IsAdopted(at.origin)
                                                 ? logs.at(at.origin).last()
                                                 : reports.BranchAdoptedByPeer(at.origin);
      waiting_->needs.Raise(at.origin, end ? std::min(at.seq, end->seq) : at.seq);
    }
  }
  if (!logs.merged().Covers(waiting_->needs)) return Verdict::kWait;
  const bool differs = waiting_->rows && waiting_->rows != state.rows();
  SOMETIMES(differs, "mode.ended_with_other_rows");
  return differs ? Verdict::kDiverged : Verdict::kApply;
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
