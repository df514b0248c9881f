#include "engine/eventual/era_core.h"

namespace quorate {

const OriginLog& OpenLog(EraContext& context, EraCore& core, WriterId writer) {
  if (core.logs.all().contains(writer)) return core.logs.at(writer);
  const OriginLog& log = core.logs.Open(context, writer);
  core.feed.Restart(writer, log.merged());
  if (log.last().seq != OriginSeq()) core.lag.Reset(writer, log.last());
  return log;
}

void AppendToLog(EraContext& context, EraCore& core, WriterId origin,
                 std::span<const OriginEntry> entries) {
  core.lag.OnAppended(origin, Next(core.logs.at(origin).last().seq), entries,
                      context.options.spans_between_coarsenings);
  core.logs.Append(context, origin, entries);
  // The entries of a cut may be far ahead, and the clock ends with the era.
  if (!core.fence.is_draining()) core.clock.Witness(entries.back().stamp);
}

bool HasOwnLog(const EraContext& context, const EraCore& core) {
  const WriterId own = core.logs.own();
  return own != WriterId() && (context.own == own || context.own == WriterId());
}

bool IsSettled(const EraCore& core) {
  return core.state.is_ready() && core.state.rows() && core.logs.merged() == core.logs.have() &&
         core.state.coverage().redo.empty() && core.forks.empty();
}

void CheckInvariants(const EraCore& core) {
  core.logs.CheckInvariants();
  core.reports.CheckInvariants();
  core.fence.CheckInvariants();
  INVARIANT(!core.gate.waiting() || core.state.has_state());
}

}  // namespace quorate
