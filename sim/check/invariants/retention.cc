#include "sim/check/invariants/retention.h"

#include <algorithm>

namespace quorate::sim {

void RetentionCheck::OnBoot(const GhostNode& node) {
  pins_.Reset(node);
  flushes_[node.id.value()] = PortRequest();
}

void RetentionCheck::OnOpen(const GhostReplica& replica, PortRequest request) {
  const MonoTime now = replica.node.now.value_or(MonoTime());
  pins_[replica] = Pin{.request = request, .entry = {}, .opened_at = now, .chunk_wanted_at = now};
}

void RetentionCheck::OnOpened(const GhostReplica& replica, const SnapshotOpened& opened) {
  std::optional<Pin>& pin = pins_[replica];
  if (opened.ok && pin && pin->request == opened.id) pin->entry = opened.entry.index;
}

void RetentionCheck::OnChunkWanted(const GhostReplica& replica) {
  std::optional<Pin>& pin = pins_[replica];
  if (pin && replica.node.now) pin->chunk_wanted_at = *replica.node.now;
}

void RetentionCheck::OnFlushed(NodeId node, PortRequest request) {
  if (flushes_[node.value()] == request) flushes_[node.value()] = PortRequest();
}

bool RetentionCheck::CountLogged(const GhostNode& node, const Persist& persist) {
  constexpr std::uint64_t kEntryBytes = 128;
  std::uint64_t& bytes = logged_bytes_[node.id.value()];
  const auto add = [&bytes](const auto& entries) {
    for (const auto& entry : entries) bytes += entry.payload.size() + kEntryBytes;
  };
  for (const LogRecord& record : persist.records) {
    if (const auto* append = std::get_if<AppendEntries>(&record)) add(append->entries);
    if (const auto* append = std::get_if<AppendOrigin>(&record)) add(append->entries);
  }
  // A node keeps at least 1/512 of its budget, and a later boot may have half the budget.
  return bytes > node.cluster.options().log_budget_bytes / 1024;
}

// Silent for eight election timeouts, and for as long as the transfer had run before.
bool RetentionCheck::HasStalled(const GhostNode& node, const Pin& pin) {
  if (!node.now) return true;
  const Duration silent = *node.now - pin.chunk_wanted_at;
  return silent >= node.options.election_timeout_max * 8 &&
         silent >= pin.chunk_wanted_at - pin.opened_at;
}

void RetentionCheck::OnView(const GhostReplica& replica, const GroupView& view) {
  if (view.group == kSystemGroup) return;  // the catalogue is part of its log
  const Options& options = replica.node.options;
  const std::optional<Pin>& pin = pins_[replica];
  replica.Expect(Check::kLimits, !pin || view.role == Role::kLeader,
                 "keeps a snapshot pinned although it is not the leader");
  const Index pinned = pin ? pin->entry : Index();
  const bool open = pinned != Index();
  const std::uint64_t max_age = options.snapshot_every * options.max_view_age;
  const bool is_old = open && view.applied.index.value() > pinned.value() + max_age;
  replica.Expect(Check::kLimits, !is_old || !HasStalled(replica.node, *pin),
                 "keeps the snapshot at ", pinned, " pinned and has applied ", view.applied.index);
  if (view.receiving || view.has_lost_state || (pin && !open)) return;
  Index bound = open ? std::min(view.applied.index, pinned) : view.applied.index;
  if (view.kept_fence != Index()) bound = std::min(bound, view.kept_fence);
  for (const PeerView& peer : view.peers) {
    if (peer.catches_up) bound = std::min(bound, peer.match);
  }
  const auto kept = view.role == Role::kLeader ? options.KeptForLagging() : options.log_keep;
  const bool due = bound.value() >= view.start.index.value() + options.snapshot_every + kept;
  replica.Expect(Check::kLimits, !due || flushes_[replica.node.id.value()] != PortRequest(),
                 "keeps its log after ", view.start.index, " although it may compact up to ", bound,
                 ", and does not flush its state store");
}

}  // namespace quorate::sim
