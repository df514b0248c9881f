// node/resp/reply_sender.h — the replies of one client that the socket has not accepted yet.
//
// Model: commands append to `out()`. `Send` hands the socket one chunk at a time and queues the rest, and notes when the
//   client last made room by reading.
// Errors: `Send` reports a broken connection. Threads: one.
#pragma once
#include <cstddef>
#include <string>

#include "engine/base/time.h"
#include "net/resp/byte_queue.h"
#include "node/io/client_socket.h"

namespace quorate {

class ReplySender {
 public:
  // `socket` must outlive the object.
  explicit ReplySender(ClientSocket& socket) : socket_(socket) {}

  std::string& out() { return out_; }
  std::size_t unsent_bytes() const { return out_.size() + queue_.size() + socket_.queued(); }
  // How long the socket has accepted nothing although replies are waiting, as of the last `Send`.
  Duration stalled_for(MonoTime now) const {
    return blocked_bytes_ == 0 ? Duration() : now - progress_at_;
  }

  // Sends as much as the socket accepts. false: the connection is broken.
  bool Send(MonoTime now) {
    if (!socket_.Flush()) return false;
    if (socket_.queued() < blocked_bytes_ || blocked_bytes_ == 0) progress_at_ = now;
    while (socket_.queued() == 0 && unsent_bytes() > 0) {
      if (queue_.empty()) {
        socket_.out().swap(out_);
      } else {
        socket_.out() = queue_.Pop();
      }
      if (!socket_.Flush()) return false;
    }
    if (!out_.empty()) {
      queue_.Push(out_);
      std::string().swap(out_);
    }
    blocked_bytes_ = socket_.queued();
    return true;
  }

  // Frees what was not sent.
  void Clear() {
    std::string().swap(out_);
    queue_ = {};
  }

 private:
  ClientSocket& socket_;
  std::string out_;
  ByteQueue queue_;                // older than `out_`, newer than what the socket has
  std::size_t blocked_bytes_ = 0;  // left in the socket by the last `Send`
  MonoTime progress_at_;
};

}  // namespace quorate
