#include "engine/eventual/own_entries.h"

#include <cstdint>
#include <optional>

namespace quorate {

void AppendPromise(EraContext& context, EraCore& core, const OwnWrites& writes) {
  if (context.only_wanted) return;     // the rest of the replay may hold a fence
  if (writes.preparing() > 0) return;  // that write's entry promises as much
  if (core.fence.is_fenced() || core.state.has_diverged() || !Contains(context.voters, core.self))
    return;
  // An unverified time may be far ahead, and an entry with it would keep the node from writing until then.
  if (!context.has_space || !context.verified || !core.branches.AllowsWrites(context, core.logs))
    return;
  const std::optional<Stamp> stamp = core.clock.Issue(context.date, context.options.clock);
  if (!stamp) return;
  const OriginEntry promise{*stamp, {}};
  AppendToLog(context, core, core.logs.own(), std::span(&promise, 1));
}

void AnnounceOrigin(EraContext& context, EraCore& core, const OwnWrites& writes) {
  const OriginId own = core.logs.own();
  if (core.state.is_ready() && own != OriginId() && core.logs.have().Of(own) == OriginSeq())
    AppendPromise(context, core, writes);
}

// A node that awaits a state cannot learn that a fence was lifted, and gets no state before it has abandoned its branch. No
// switch completes while a member is on another branch, so it may ignore the fence.
bool MayRepublish(const EraContext& context, const EraCore& core, const OwnWrites& writes) {
  const OriginLog& own = core.logs.own_log();
  const bool has_state = core.state.has_state();
  const bool is_open = has_state && !core.fence.is_fenced() && !context.only_wanted;
  const std::uint64_t backlog = has_state ? own.unmerged_bytes() : own.BytesAfter(own.durable());
  return context.own == core.logs.own() && !core.branches.has_lost_own_entries() &&
         writes.preparing() == 0 && context.has_space && (is_open || context.awaits_state) &&
         backlog < context.options.max_unmerged_bytes;
}

void Republish(EraContext& context, EraCore& core, const OwnWrites& writes,
               std::span<const OriginEntry> entries) {
  REQUIRE(MayRepublish(context, core, writes));
  AppendToLog(context, core, core.logs.own(), entries);
  core.branches.OnRepublished(core.logs);
  core.removable.OnUnknownEntries(entries.back().stamp);
}

}  // namespace quorate
