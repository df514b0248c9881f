// net/resp/watch_sender.h — the watch of one RESP connection (KV.WATCH), and its messages as replies.
//
// Model: each message is one map with the fields kind, mode, era, revision, token and events. The last reply of a watch
//   is an error, or a message of the kind `ended`.
// Limits: messages stay in the service's bounded stream until the session has reply space; the watch then falls behind.
// Threads: one.
#pragma once
#include <cstddef>
#include <cstdint>

#include "net/api/call.h"

namespace quorate {

class WatchSender {
 public:
  enum class Step : std::uint8_t { kIdle, kWrote, kEnded };

  // `node` must outlive the object.
  WatchSender(NodeContext& node, GroupId group, service::AddWatch watch);
  ~WatchSender() { node_.service.watches().Close(stream_); }
  WatchSender(const WatchSender&) = delete;
  WatchSender& operator=(const WatchSender&) = delete;

  // Writes the next message, if there is one.
  Step WriteNext(ValueWriter& out);
  // The last reply of a watch that its client has ended.
  static void WriteEnded(ValueWriter& out);

  service::StreamId stream() const { return stream_; }
  GroupId group() const { return group_; }
  bool has_replied() const { return has_replied_; }
  std::size_t held_bytes() const { return node_.service.watches().HeldBytes(stream_); }

 private:
  NodeContext& node_;
  const GroupId group_;
  const service::StreamId stream_;
  bool has_replied_ = false;
};

}  // namespace quorate
