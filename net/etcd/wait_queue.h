// net/etcd/wait_queue.h — the keys behind etcd's Lock and Election services.
//
// Model: as in the recipes of etcd's Go client, which may share them. Each contender for NAME has the key NAME/LEASE on its
//   lease, and the oldest key holds the lock or leads. A waiting call (queued_call.h) watches one older key.
#pragma once
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "net/etcd/requests.h"

namespace quorate::rpc::etcd {

class WaitQueue {
 public:
  explicit WaitQueue(const std::string& name) : prefix_(name + '/'), end_(name + '0') {}

  // These point into the object.
  history::KeyRange keys() const { return {prefix_, end_}; }
  history::Read ReadFirst() const;
  history::Read ListOldest(std::int64_t limit) const;

  std::string KeyOf(std::int64_t lease) const;

 private:
  std::string prefix_;
  std::string end_;
};

// Lets a call follow keys for as long as it takes, through elections and compactions.
class KeyFollower {
 public:
  // `read` reads the keys, and may then start a watch. It runs again after a failure that may pass.
  KeyFollower(Rpc& rpc, GroupId group, std::function<void()> read);

  // Ends the watch.
  void Read(std::span<const history::Step> steps, bool is_serializable,
            std::function<void(history::Result&)> then);
  // Runs `read` after a pause.
  void ReadLater();
  // `then` gets each change with the revision of its message, until the watch ends.
  void Watch(service::AddWatch watch,
             std::function<void(const history::Change&, std::int64_t)> then);

 private:
  void EndWatch();
  void OnMessage(const service::WatchMessage& message);

  Rpc& rpc_;
  const GroupId group_;
  const std::function<void()> read_;
  std::function<void(const history::Change&, std::int64_t)> on_change_;
  std::int64_t watch_id_ = 1;  // of the present watch, or else of the next
};

// Whether the request has failed for a reason that may pass, such as an election.
bool MayPass(const service::Result& result);
// Calls `then` with the lease, or with a new one if it is 0.
void WithLease(Rpc& rpc, GroupId group, std::int64_t lease, std::function<void(std::int64_t)> then);
// As `AskGroup`, but `then` gets only results that are kOk.
void AskAsClient(Rpc& rpc, GroupId group, std::span<const history::Step> steps,
                 std::function<void(history::Result&)> then);
// etcd serves both services through a client of its own, whose errors keep their text but not their code.
Status AsClientError(Status status);

// Deletes the key if that revision has created it. It points into `key`.
history::Steps EraseIfCreatedAt(std::string_view key, std::int64_t created);

}  // namespace quorate::rpc::etcd
