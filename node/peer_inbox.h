// node/peer_inbox.h — what the peers' links have delivered and the engine has not handled yet.
//
// Model: a frame can have a message for each namespace, so a long one is handed out in parts. The order is kept.
// Limits: its owner reads nothing more from the peers while `is_behind`.
// Threads: one.
#pragma once
#include <cstddef>
#include <deque>
#include <utility>
#include <variant>

#include "engine/base/check.h"
#include "engine/base/time.h"
#include "net/peer/link.h"

namespace quorate {

class PeerInbox {
 public:
  static constexpr std::size_t kMaxMessages = 64;  // in one part

  void Push(LinkOutput output) {
    auto* const frame = std::get_if<FrameReceived>(&output);
    if (frame == nullptr || frame->messages.size() <= kMaxMessages)
      return outputs_.push_back(std::move(output));
    FrameReceived* part = nullptr;
    for (PeerMessage& message : frame->messages) {
      if (part == nullptr || part->messages.size() == kMaxMessages) {
        part = &std::get<FrameReceived>(
            outputs_.emplace_back(FrameReceived{frame->from, frame->session, {}}));
      }
      part->messages.push_back(std::move(message));
    }
  }
  LinkOutput Pop() {
    REQUIRE(!outputs_.empty());
    LinkOutput output = std::move(outputs_.front());
    outputs_.pop_front();
    is_behind_ = !outputs_.empty();
    return output;
  }

  bool empty() const { return outputs_.empty(); }
  // Whether the last `Pop` has left something.
  bool is_behind() const { return is_behind_; }

  // Before the sockets are polled.
  void OnPoll(MonoTime now) {
    has_read_ = !is_behind_;
    if (has_read_) read_at_ = now;
  }
  // Timers that are due wait for what has been read: they would repeat messages whose replies are here, and start needless
  // elections. If that was long ago, they wait for one more read, but not again, or a steady load would starve them.
  bool AdmitsTimers(MonoTime now, Duration max_age) {
    if (is_behind_) return false;
    has_held_timers_ = !has_held_timers_ && !has_read_ && now - read_at_ > max_age;
    return !has_held_timers_;
  }

 private:
  std::deque<LinkOutput> outputs_;
  bool is_behind_ = false;
  bool has_read_ = true;  // in this iteration
  MonoTime read_at_;
  bool has_held_timers_ = false;
};

}  // namespace quorate
