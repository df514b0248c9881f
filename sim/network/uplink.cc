#include "sim/network/uplink.h"

#include <algorithm>
#include <utility>

namespace quorate::sim {
namespace {

constexpr std::int64_t kFrameOverheadBytes = 40;

// A piece takes 10 ms, as a real one does at 100 Mbit/s.
SendLimits SendLimitsOf(const NetworkConfig& network) {
  SendLimits limits;
  limits.piece_bytes =
      std::min(limits.piece_bytes, static_cast<std::size_t>(network.bandwidth / 100));
  return limits;
}

}  // namespace

Uplink::Uplink(Shared& shared, Wire& wire, NodeId self, LinkTable& links)
    : shared_(shared), wire_(wire), self_(self), links_(links) {}

void Uplink::Send(Outgoing outgoing) {
  auto found = lines_.find(outgoing.to);
  if (found == lines_.end())
    found =
        lines_.emplace(outgoing.to, Line{SendQueue(SendLimitsOf(shared_.config.network))}).first;
  Line& line = found->second;
  if (!line.piece) line.busy_since = shared_.now();
  line.queue.Push(outgoing.session, std::move(outgoing.messages));
  Advance(outgoing.to, line);
}

void Uplink::Advance() {
  for (auto& [to, line] : lines_) Advance(to, line);
}

void Uplink::Advance(NodeId to, Line& line) {
  const std::int64_t now = shared_.now();
  while (!line.piece || line.done_at <= now) {
    if (line.piece) Deliver(to, line);
    if (line.queue.empty()) return;
    line.piece = line.queue.Pop();
    line.session = line.queue.session();
    const auto bytes = static_cast<std::int64_t>(line.piece->bytes) + kFrameOverheadBytes;
    const std::int64_t end = now + bytes * 1'000'000'000 / shared_.config.network.bandwidth;
    line.done_at = std::min(end, std::max(now, shared_.config.time.horizon_ns));
    wire_.net().NoteBusy(shared_.EndpointOf(self_), shared_.EndpointOf(to), line.busy_since,
                         line.done_at);
  }
}

void Uplink::Deliver(NodeId to, Line& line) {
  SendQueue::Piece piece = std::move(*line.piece);
  line.piece.reset();
  if (piece.count > 1) {
    if (piece.index == 0) line.split = std::move(piece.messages);
    if (piece.index + 1 < piece.count) return;
    Mark(shared_, "link.message_split");
    piece.messages = std::exchange(line.split, {});
  }
  if (std::optional<BatchFrame> frame = links_.Pack({to, line.session, std::move(piece.messages)}))
    wire_.Send(Frame(*std::move(frame)));
}

std::optional<std::int64_t> Uplink::NextDue() const {
  std::optional<std::int64_t> due;
  for (const auto& [to, line] : lines_) {
    if (line.piece) due = std::min(due.value_or(line.done_at), line.done_at);
  }
  return due;
}

}  // namespace quorate::sim
