#include "engine/replica/era_output_checks.h"

#include <algorithm>

#include "engine/full_disk.h"

namespace quorate {
namespace {

void AssertServing(const Raft& raft, const EraSlot& slot, const EraOut& out) {
  const Era& era = slot.era;
  if (!out.queries.empty()) {
    INVARIANT(era.state().MayServe());
    INVARIANT(era.state().coverage().redo.empty());
  }
  if (out.prepares.empty()) return;
  INVARIANT(era.state().MayServe());
  INVARIANT(!era.fence().is_fenced());
  INVARIANT(era.logs().own() != WriterId());
  INVARIANT(Contains(slot.voters, raft.self()));
  INVARIANT(!raft.recovery().may_have_forgotten());
}

// A peer compares its rows with a report that is `still`, and a leader completes a switch on it.
void AssertReport(const Raft& raft, const Era& era, const EraHave& report) {
  INVARIANT(era.state().MayReport() || raft.needs_state() || raft.incoming());
  if (!report.still) return;
  INVARIANT(era.state().rows() == report.rows);
  INVARIANT(era.state().coverage().redo.empty());
  INVARIANT(era.forks().empty());
  INVARIANT(!era.fence().is_draining() || era.logs().have() == era.fence().cut());
}

// A snapshot that replaces the state may need any entry that the logs had when it was checked against them.
void AssertLogChanges(const StepContext& step, const Raft& raft, const Era& era,
                      const EraOut& out) {
  if (!out.deletions.empty()) {
    INVARIANT(!raft.replays());
    INVARIANT(!raft.needs_state() && !raft.incoming());
  }
  for (const EraOut::Drop& drop : out.drops) {
    if (!drop.skips) continue;
    INVARIANT(drop.origin != era.logs().own());
    INVARIANT(!era.forks().Has(drop.origin));
    INVARIANT(!raft.incoming() || raft.incoming()->phase <= InstallPhase::kWaiting);
    INVARIANT(step.space != Space::kLow);
  }
  if (step.space != Space::kLow) return;
  for (const EraOut::Append& append : out.appends) {
    const auto is_allowed = [](const OriginEntry& entry) { return IsAllowedOnFullDisk(entry); };
    INVARIANT(append.origin == era.logs().own() || std::ranges::all_of(append.entries, is_allowed));
  }
}

// The leader must be able to apply what it proposes, and a switch compares states that no cleanup changes.
void AssertCleanup(const Era& era, const EraOut& out) {
  if (out.collect) INVARIANT(era.logs().merged().Covers(out.collect->needs));
  if (!out.release || out.has_hole) return;
  INVARIANT(era.state().MayServe());
  INVARIANT(era.fence().phase() == SwitchFence::Phase::kOpen);
  for (const OriginEnd& end : out.release->seals)
    INVARIANT(era.logs().merged().Holds({end.origin, end.place.seq}));
}

}  // namespace

void AssertEraOutput(const StepContext& step, const Raft& raft, const EraSlot& slot,
                     const EraOut& out) {
  AssertServing(raft, slot, out);
  AssertLogChanges(step, raft, slot.era, out);
  AssertCleanup(slot.era, out);
  INVARIANT(out.merges.empty() || slot.era.state().has_state());
  for (const EraOut::Tell& tell : out.tells) {
    if (const auto* const report = std::get_if<EraHave>(&tell.message))
      AssertReport(raft, slot.era, *report);
  }
}

}  // namespace quorate
