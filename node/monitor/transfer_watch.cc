#include "node/monitor/transfer_watch.h"

#include <variant>

#include "node/replica_health.h"

namespace quorate {

void TransferWatch::OnSent(const Replica& replica, const Send& send, MonoTime now) {
  const auto* const chunk = std::get_if<SnapshotChunk>(&send.message.message);
  if (chunk == nullptr || send.message.group == kSystemGroup) return;
  const Key key{send.message.group, send.to};
  const auto [found, is_new] = sending_.try_emplace(key);
  if (is_new || found->second.name != chunk->name) {
    if (!is_new) LogEnd(replica, Direction::kSend, *found, End::kAborted, now);
    found->second = {.name = chunk->name, .generation = {}, .started_at = now};
    LogStart(replica, Direction::kSend, key);
  }
  found->second.bytes += chunk->rows.size();
  sent_.bytes += chunk->rows.size();
}

void TransferWatch::OnReceived(const FrameReceived& frame) {
  for (const PeerMessage& message : frame.messages) {
    const auto* const chunk = std::get_if<SnapshotChunk>(&message.message);
    if (chunk == nullptr || message.group == kSystemGroup) continue;
    arrived_[{message.group, frame.from}] += chunk->rows.size();
    received_.bytes += chunk->rows.size();
  }
}

void TransferWatch::Look(const Replica& replica, const Raft& raft, MonoTime now) {
  const std::optional<Incoming>& incoming = raft.incoming();
  if (!incoming || raft.group() == kSystemGroup) return;
  const Key key{raft.group(), incoming->from};
  const auto [found, is_new] = receiving_.try_emplace(key);
  if (!is_new && found->second.generation == incoming->generation) return;
  if (!is_new) LogEnd(replica, Direction::kReceive, *found, End::kAborted, now);
  found->second = {.name = incoming->name, .generation = incoming->generation, .started_at = now};
  LogStart(replica, Direction::kReceive, key);
}

void TransferWatch::Settle(const Replica& replica, MonoTime now) {
  for (const auto& [key, bytes] : arrived_) {
    const auto found = receiving_.find(key);
    if (found != receiving_.end()) found->second.bytes += bytes;
  }
  arrived_.clear();
  std::erase_if(sending_, [&](const auto& one) {
    const Raft* const raft = replica.group(one.first.first);
    const Progress* const peer = raft == nullptr ? nullptr : raft->progress(one.first.second);
    const bool is_connected = peer != nullptr && replica.IsLinkedWith(peer->node);
    if (is_connected && (peer->state == ProgressState::kSnapshot || peer->needs_state))
      return false;
    LogEnd(replica, Direction::kSend, one, is_connected ? End::kCompleted : End::kAborted, now);
    return true;
  });
  std::erase_if(receiving_, [&](const auto& one) {
    const Raft* const raft = replica.group(one.first.first);
    const Generation generation = one.second.generation;
    if (raft != nullptr && raft->incoming() && raft->incoming()->generation == generation)
      return false;
    const bool is_used = raft != nullptr && raft->log().start().generation == generation;
    LogEnd(replica, Direction::kReceive, one, is_used ? End::kCompleted : End::kAborted, now);
    return true;
  });
}

void TransferWatch::LogStart(const Replica& replica, Direction direction, const Key& key) {
  ++(direction == Direction::kSend ? sent_ : received_).active;
  journal_.Say("snapshot.started",
               {{"namespace", replica.catalogue().DisplayName(key.first)},
                {"direction", direction == Direction::kSend ? "send" : "receive"},
                {"peer", key.second.value()}});
}

void TransferWatch::LogEnd(const Replica& replica, Direction direction,
                           const std::pair<const Key, Stream>& one, End end, MonoTime now) {
  TransferCounts& counts = direction == Direction::kSend ? sent_ : received_;
  --counts.active;
  ++(end == End::kCompleted ? counts.completed : counts.aborted);
  journal_.Say(end == End::kCompleted ? "snapshot.completed" : "snapshot.aborted",
               {{"namespace", replica.catalogue().DisplayName(one.first.first)},
                {"direction", direction == Direction::kSend ? "send" : "receive"},
                {"peer", one.first.second.value()},
                {"bytes", one.second.bytes},
                {"duration_ms", (now - one.second.started_at).ns / 1'000'000}});
}

}  // namespace quorate
