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
  // A quorum write must not count a copy that the era may end without.
  if (raft.replays() || raft.recovery().may_have_forgotten() || era.fence().is_fenced())
    INVARIANT(report.is_provisional || report.writer == WriterId());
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
  // The rest of the Raft log may hold a fence, behind which the node has promised to accept nothing.
  for (const EraOut::Append& append : out.appends) {
    if (!raft.replays() || append.origin == era.logs().own()) continue;
    INVARIANT(append.first.value() + append.entries.size() - 1 <=
              era.state().wanted().Of(append.origin).value());
  }
  if (step.space != Space::kLow) return;
  for (const EraOut::Append& append : out.appends) {
    const auto is_allowed = [](const OriginEntry& entry) { return IsAllowedOnFullDisk(entry); };
    INVARIANT(append.origin == era.logs().own() || std::ranges::all_of(append.entries, is_allowed));
  }
}

// Each entry that could bring back a collected key is merged first, or its writer has promised to make no such entry.
void AssertCollect(const EraSlot& slot, const Collect& collect) {
  const Era& era = slot.era;
  const VersionVector& have = era.logs().have();
  INVARIANT(era.logs().merged().Covers(collect.needs));
  for (const OriginAt& end : have.origins()) {
    INVARIANT(Contains(collect.named, end.origin) || collect.needs.Holds(end) ||
              era.state().coverage().covered.Holds(end));
  }
  if (collect.upto <= era.collector().horizon()) return;
  for (const PeerReport& peer : era.reports().peers()) {
    INVARIANT(peer.members_epoch == slot.members_epoch);
    INVARIANT(peer.have.seal() <= have.seal());
  }
}

// The leader must be able to apply what it proposes, and a switch compares states that no cleanup changes.
void AssertRelease(const EraSlot& slot, const Release& release) {
  const Era& era = slot.era;
  INVARIANT(era.state().MayServe());
  INVARIANT(era.fence().phase() == SwitchFence::Phase::kOpen);
  for (const OriginEnd& end : release.seals)
    INVARIANT(era.logs().merged().Holds({end.origin, end.place.seq}));
  std::size_t holders = 1;
  for (const PeerReport& peer : era.reports().peers()) {
    if (!Contains(slot.voters, peer.node)) continue;
    if (peer.applied >= era.state().applied() && peer.have.Covers(release.upto)) ++holders;
    // A log in use may only be sealed again where it was before.
    for (const OriginEnd& end : release.seals) {
      INVARIANT(end.origin != peer.last.writer ||
                end.place.seq <= era.logs().have().SealedEndOf(end.origin).seq);
    }
  }
  INVARIANT(release.changes_table() || 2 * holders > slot.voters.size());
}

// A snapshot is the most expensive thing that a replica can request.
void AssertNeedsState(const Raft& raft, const Era& era) {
  const std::optional<ApplyGate::Entry>& waiting = era.core().gate.waiting();
  const bool lacks_entries = era.logs().HasGap() || !era.state().coverage().redo.empty() ||
                             (waiting && !era.logs().have().Covers(waiting->needs));
  INVARIANT(lacks_entries || era.state().has_diverged() || raft.mode().fence != Index());
}

}  // namespace

void AssertEraOutput(const StepContext& step, const Raft& raft, const EraSlot& slot,
                     const EraOut& out) {
  AssertServing(raft, slot, out);
  AssertLogChanges(step, raft, slot.era, out);
  if (out.collect) AssertCollect(slot, *out.collect);
  if (out.release && !out.has_hole) AssertRelease(slot, *out.release);
  if (out.needs_state) AssertNeedsState(raft, slot.era);
  INVARIANT(out.merges.empty() || slot.era.state().has_state());
  for (const EraOut::Tell& tell : out.tells) {
    if (const auto* const report = std::get_if<EraHave>(&tell.message))
      AssertReport(raft, slot.era, *report);
  }
}

}  // namespace quorate
