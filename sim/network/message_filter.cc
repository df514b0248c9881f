#include "sim/network/message_filter.h"

#include <utility>

namespace quorate::sim {

MessageType MessageTypeOf(const Message& message) {
  if (const auto* gossip = std::get_if<EraGossip>(&message)) {
    if (std::holds_alternative<EraEntries>(gossip->message)) return MessageType::kEraEntries;
    if (std::holds_alternative<EraHave>(gossip->message)) return MessageType::kEraHave;
    if (std::holds_alternative<EraPull>(gossip->message)) return MessageType::kEraPull;
    if (std::holds_alternative<EraAsk>(gossip->message)) return MessageType::kEraAsk;
  }
  if (std::holds_alternative<VoteRequest>(message)) return MessageType::kVoteRequest;
  if (std::holds_alternative<VoteReply>(message)) return MessageType::kVoteReply;
  if (std::holds_alternative<AppendRequest>(message)) return MessageType::kAppendRequest;
  if (std::holds_alternative<AppendReply>(message)) return MessageType::kAppendReply;
  if (std::holds_alternative<CommitNotice>(message)) return MessageType::kCommitNotice;
  if (std::holds_alternative<Heartbeat>(message)) return MessageType::kHeartbeat;
  if (std::holds_alternative<HeartbeatReply>(message)) return MessageType::kHeartbeatReply;
  if (std::holds_alternative<SnapshotChunk>(message)) return MessageType::kSnapshotChunk;
  if (std::holds_alternative<SnapshotReply>(message)) return MessageType::kSnapshotReply;
  if (std::holds_alternative<TimeoutNow>(message)) return MessageType::kTimeoutNow;
  if (std::holds_alternative<ReadIndexRequest>(message)) return MessageType::kReadIndexRequest;
  if (std::holds_alternative<ReadIndexReply>(message)) return MessageType::kReadIndexReply;
  if (std::holds_alternative<Forward>(message)) return MessageType::kForward;
  if (std::holds_alternative<ForwardReply>(message)) return MessageType::kForwardReply;
  if (std::holds_alternative<ClockNotice>(message)) return MessageType::kClockNotice;
  if (std::holds_alternative<RepairRequest>(message)) return MessageType::kRepairRequest;
  if (std::holds_alternative<RepairReply>(message)) return MessageType::kRepairReply;
  if (std::holds_alternative<RowsRequest>(message)) return MessageType::kRowsRequest;
  if (std::holds_alternative<RowsReply>(message)) return MessageType::kRowsReply;
  return MessageType::kOther;
}

std::vector<PeerMessage> MessageFilter::TakeFrom(std::vector<PeerMessage>& messages) const {
  std::vector<PeerMessage> taken;
  for (PeerMessage& one : std::exchange(messages, {})) {
    const auto& [group, message] = one;
    const bool matches =
        type == MessageType::kSystem ? group == kSystemGroup : MessageTypeOf(message) == type;
    (matches ? taken : messages).push_back(std::move(one));
  }
  return taken;
}

}  // namespace quorate::sim
