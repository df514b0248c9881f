// net/grpc/key_cleanups.h — deletes the keys of calls that have failed or were cancelled while they waited.
//
// Model: a cleanup deletes its key only if the call's own write is still the last one, so it may be applied any number of
//   times and at any later time. It is repeated until it is applied, or its namespace is dropped. A restart forgets it.
// Limits: none is dropped. Instead, no call may start to wait while the backlog is full.
// Threads: one.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <string>

#include "engine/history/request.h"
#include "net/api/call.h"

namespace quorate::rpc {

struct KeyCleanup {
  GroupId group;
  std::string key;
  std::int64_t written_at = 0;  // the revision of the call's write; 0: there is nothing to delete
  // The call's only request in flight is an `If` that writes the key if it holds.
  bool awaits_write = false;

  // With the result of that request.
  void OnWrite(const history::Result& result);
  service::Scope scope() const { return {group, Mode::kStrong}; }
  service::Execute Request() const;
  std::size_t bytes() const { return sizeof(KeyCleanup) + key.size(); }
};

class KeyCleanups {
 public:
  explicit KeyCleanups(NodeContext& node) : node_(node) {}

  void Add(KeyCleanup cleanup);
  // For one that awaits a write. It takes over the connection of that write.
  void AddAfterWrite(KeyCleanup cleanup, service::ConnectionId connection);
  bool is_full() const;

  void OnResults(std::span<const service::ConnectionId> ready);
  void SubmitDue();
  MonoTime NextTimer() const;

 private:
  void TakeResult(service::ConnectionId connection);

  NodeContext& node_;
  std::deque<KeyCleanup> queued_;
  std::map<service::ConnectionId, KeyCleanup> in_flight_;
  std::size_t bytes_ = 0;  // of both
  MonoTime paused_until_;
};

}  // namespace quorate::rpc
