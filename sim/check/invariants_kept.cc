// What is kept for whoever lags: pinned states, and the log behind them. All of it is let go of in time.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "sim/check/invariants.h"

namespace quorate::sim {

void Invariants::NoteOpened(StepOf& step, const SnapshotOpened& opened) {
  std::optional<Pin>& pin = SeatOf(step.node, SlotOf(opened.group)).pin;
  if (opened.ok && pin && pin->opening == opened.id) pin->entry = opened.entry.index;
}

void Invariants::NoteChunkWanted(StepOf& step, GroupId group) {
  std::optional<Pin>& pin = SeatOf(step.node, SlotOf(group)).pin;
  if (pin && step.node.now) pin->asked_at = *step.node.now;
}

// No node gives up on a lagging member for the sake of bytes before its logs have had a 512th of its budget.
void Invariants::NoteLogged(StepOf& step, const Persist& persist) {
  constexpr std::uint64_t kEntryBytes = 128;
  const auto add = [&step](const auto& entries) {
    for (const auto& entry : entries) step.node.logged_bytes += entry.payload.size() + kEntryBytes;
  };
  for (const LogRecord& record : persist.records) {
    if (const auto* append = std::get_if<AppendEntries>(&record)) add(append->entries);
    if (const auto* append = std::get_if<AppendOrigin>(&record)) add(append->entries);
  }
  // A later boot may have half the budget.
  if (step.node.logged_bytes > options_.log_budget_bytes / 1024) eras_.OnLogsLarge();
}

// For eight election timeouts, and for as long as the transfer had run before.
bool Invariants::HasStalled(const Node& node, const Pin& pin) const {
  if (!node.now) return true;
  const Duration silent = *node.now - pin.asked_at;
  return silent >= OptionsOf(node).election_timeout_max * 8 &&
         silent >= pin.asked_at - pin.opened_at;
}

void Invariants::NoteKept(StepOf& step, const Effect& effect) {
  if (const auto* open = std::get_if<OpenSnapshot>(&effect)) {
    const MonoTime now = step.node.now.value_or(MonoTime());
    SeatOf(step.node, SlotOf(open->group)).pin =
        Pin{.opening = open->id, .entry = {}, .opened_at = now, .asked_at = now};
  } else if (const auto* close = std::get_if<CloseSnapshot>(&effect)) {
    SeatOf(step.node, SlotOf(close->group)).pin.reset();
  } else if (const auto* flush = std::get_if<FlushMap>(&effect)) {
    step.node.flush = flush->id;
  }
}

// A pinned state is a leader's, and if its transfer has stalled, not older than the log behind it may become. A log of which something may be
// dropped is not left alone: the map is being flushed for it. (The catalogue is part of its log.)
void Invariants::CheckKept(const StepOf& step, const GroupView& view) {
  if (view.group == kSystemGroup) return;
  const std::optional<Pin>& pin = SeatOf(step.node, SlotOf(view.group)).pin;
  Expect(Check::kLimits, !pin || view.role == Role::kLeader, [&] {
    return absl::StrCat(Where(step.id, view.group),
                        "keeps a snapshot pinned although it is not the leader");
  });
  const bool open = pin && pin->entry != Index();
  const std::uint64_t oldest =
      OptionsOf(step.node).snapshot_every * OptionsOf(step.node).max_view_age;
  const bool is_old = open && view.applied.index.value() > pin->entry.value() + oldest;
  Expect(Check::kLimits, !is_old || !HasStalled(step.node, *pin), [&] {
    return absl::StrCat(Where(step.id, view.group), "keeps the snapshot at ", pin->entry.value(),
                        " pinned and has applied ", view.applied.index.value());
  });
  if (view.receiving || view.has_lost_state || (pin && !open)) return;
  Index bound = open ? std::min(view.applied.index, pin->entry) : view.applied.index;
  for (const PeerView& peer : view.peers) {
    if (peer.catches_up) bound = std::min(bound, peer.match);
  }
  const Options& options = OptionsOf(step.node);
  const std::uint64_t most =
      options.snapshot_every +
      (view.role == Role::kLeader ? options.KeptForLagging() : options.log_keep);
  const bool due = bound.value() >= view.start.index.value() + most;
  Expect(Check::kLimits, !due || step.node.flush != PortRequest(), [&] {
    return absl::StrCat(Where(step.id, view.group), "keeps its log after ",
                        view.start.index.value(), " although it may compact up to ", bound.value(),
                        ", and does not flush its state store");
  });
}

}  // namespace quorate::sim
