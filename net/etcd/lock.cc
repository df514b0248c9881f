// etcd's Lock service.
#include <etcd/lock.pb.h>

#include "net/etcd/queued_call.h"
#include "net/etcd/wait_queue.h"

namespace quorate::rpc {
namespace etcd {
namespace {

void ServeLock(Rpc& rpc, const v3lockpb::LockRequest& request) {
  AwaitTurn(rpc, {request.name(), request.lease()}, {Code::kUnknown, "mutex: session is expired"},
            [&rpc](const Turn& turn) {
              v3lockpb::LockResponse response;
              FillHeader(rpc, turn.first_at, *response.mutable_header());
              response.set_key(turn.key);
              rpc.Reply(response);
            });
}

void ServeUnlock(Rpc& rpc, const v3lockpb::UnlockRequest& request) {
  if (request.key().empty()) return rpc.Finish(AsClientError(NoKey()));
  const history::Step step = history::Erase{{request.key()}};
  AskAndReply<v3lockpb::UnlockResponse>(rpc, {&step, 1}, false,
                                        [](auto& /*result*/, auto& /*out*/) {});
}

}  // namespace
}  // namespace etcd

std::vector<Method> EtcdLockMethods() {
  return {MethodOf<etcd::ServeLock>("v3lockpb.Lock.Lock", Access::kWrite),
          MethodOf<etcd::ServeUnlock>("v3lockpb.Lock.Unlock", Access::kWrite)};
}

}  // namespace quorate::rpc
