// net/etcd/queued_call.h — a Lock or Campaign, from joining its queue (wait_queue.h) until its key is first.
//
// Model: calls with the same name and lease share a key. A client may give up on one and repeat it at another node, and each
//   request of the old call may still be applied at any later time. So a key belongs to the call that wrote it last:
//   1. A call creates its key, or else claims it with a second request that writes it again. A call that was cancelled before
//      it reached the log therefore takes nothing from its repeat.
//   2. A cleanup (net/grpc/key_cleanups.h) deletes the key only if the write of its call is still the last one.
//   3. A claim gets a cleanup only if an older key exists when it is applied. Otherwise the client may hold the lock.
//   4. A call succeeds only if its write is the last one while its key is first. It claims the key again if necessary.
//   5. A call whose key was claimed by another call, and then deleted, joins the queue again if the key was never first.
//      Otherwise it fails, and may be repeated.
// Invariants: no cleanup deletes a key with which a call has succeeded. Earlier writes are not the last one (2, 4), and later
//   ones have no cleanup (3).
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "net/grpc/rpc.h"

namespace quorate::rpc::etcd {

struct Contender {
  std::string name;
  std::int64_t lease = 0;
  // Replaces the value of a key that exists already. nullopt: that stays, and a new one is empty.
  std::optional<std::string> value = {};
};

struct Turn {
  std::string key;
  std::int64_t lease = 0;
  std::int64_t created = 0;
  std::int64_t joined_at = 0;  // the revision when the call took its place
  std::int64_t first_at = 0;   // the revision when it saw that its key is first
};

// Calls `then` once the contender is first. The call fails with `if_lost` if its lease has ended by then, or a client has
// deleted its key.
void AwaitTurn(Rpc& rpc, Contender contender, Status if_lost,
               std::function<void(const Turn&)> then);

}  // namespace quorate::rpc::etcd
