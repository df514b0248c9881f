#include "engine/eventual/era_core.h"

namespace quorate {

void AppendToLog(EraContext& context, EraCore& core, OriginId origin,
                 std::span<const OriginEntry> entries) {
  core.lag.OnAppended(origin, Next(core.logs.have().Of(origin)), entries,
                      context.options.spans_between_coarsenings);
  core.logs.Append(context, origin, entries);
  // The entries of a cut may be far ahead, and the clock ends with the era.
  if (!core.fence.is_draining()) core.clock.Witness(entries.back().stamp);
}

bool IsSettled(const EraCore& core) {
  return core.state.is_ready() && core.state.rows() && core.logs.merged() == core.logs.have() &&
         core.branches.forks().empty();
}

void CheckInvariants(const EraCore& core) {
  core.logs.CheckInvariants();
  core.reports.CheckInvariants(core.logs);
  core.fence.CheckInvariants();
  INVARIANT(!core.gate.waiting() || core.state.has_state());
}

}  // namespace quorate
