#include "net/peer/send_queue.h"

#include <variant>

#include "engine/base/check.h"
#include "net/peer/codec.h"

namespace quorate {
namespace {

bool CarriesData(const Message& message) {
  if (const auto* gossip = std::get_if<EraGossip>(&message))
    return std::holds_alternative<EraEntries>(gossip->message);
  return std::holds_alternative<AppendRequest>(message) ||
         std::holds_alternative<ConflictsReply>(message) ||
         std::holds_alternative<SnapshotChunk>(message) ||
         std::holds_alternative<Forward>(message) || std::holds_alternative<ForwardReply>(message);
}

}  // namespace

std::size_t SendQueue::Push(LinkSession session, std::vector<PeerMessage> messages) {
  if (session < session_) return messages.size();
  if (session > session_) {
    *this = SendQueue(limits_);
    session_ = session;
  }
  std::size_t dropped = 0;
  for (PeerMessage& message : messages) {
    const bool carries_data = CarriesData(message.message);
    if (bytes_ >= limits_.max_bytes + (carries_data ? 0 : limits_.max_bytes / 8)) {
      ++dropped;
      continue;
    }
    bytes_ += ApproximateBytes(message);
    if (!carries_data) {
      control_.push_back(std::move(message));
      continue;
    }
    const auto [lane, is_new] = lanes_.try_emplace({message.group, message.message.index()});
    if (is_new) turns_.push_back(lane->first);
    lane->second.push_back(std::move(message));
  }
  return dropped;
}

SendQueue::Piece SendQueue::Pop() {
  REQUIRE(!empty());
  if (!control_.empty()) return TakeWhole(control_);
  while (true) {  // the lane that is being split is never skipped
    const Lane lane = turns_.front();
    turns_.pop_front();
    std::optional<Piece> piece = TakeTurn(lane);
    if (lanes_.at(lane).empty() && !(split_ && split_->lane == lane)) {
      lanes_.erase(lane);
    } else {
      turns_.push_back(lane);
    }
    if (piece) return *std::move(piece);
  }
}

std::optional<SendQueue::Piece> SendQueue::TakeTurn(Lane lane) {
  if (split_ && split_->lane == lane) {
    Piece piece = split_->next;
    if (++split_->next.index == piece.count) split_.reset();
    return piece;
  }
  std::deque<PeerMessage>& messages = lanes_.at(lane);
  if (ApproximateBytes(messages.front()) <= limits_.piece_bytes) return TakeWhole(messages);
  if (split_) return std::nullopt;
  Piece piece = TakeWhole(messages);
  piece.count = (piece.bytes + limits_.piece_bytes - 1) / limits_.piece_bytes;
  piece.bytes /= piece.count;
  split_ = Split{lane, {.messages = {}, .bytes = piece.bytes, .index = 1, .count = piece.count}};
  return piece;
}

// At least one message.
SendQueue::Piece SendQueue::TakeWhole(std::deque<PeerMessage>& messages) {
  Piece piece;
  while (!messages.empty()) {
    const std::size_t bytes = ApproximateBytes(messages.front());
    if (!piece.messages.empty() && piece.bytes + bytes > limits_.piece_bytes) break;
    piece.bytes += bytes;
    piece.messages.push_back(std::move(messages.front()));
    messages.pop_front();
  }
  bytes_ -= piece.bytes;
  return piece;
}

}  // namespace quorate
