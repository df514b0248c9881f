// node/monitor/request_watch.h — times the engine's requests: logs slow ones, and reports waiting writes to `GroupWatch`.
//
// Model: a request lasts until the end of the event-loop iteration in which its reply may leave. A batch is one request.
//   Keys and values are never logged.
// Limits: one record per request in flight. Threads: one.
#pragma once
#include <cstdint>
#include <vector>

#include <map>
#include "engine/replica.h"
#include "node/group_watch.h"
#include "node/journal.h"
#include "node/monitor/log_throttle.h"

namespace quorate {

class RequestWatch {
 public:
  // `slow_after` 0: no request is slow.
  RequestWatch(Journal& journal, GroupWatch& groups, Duration slow_after)
      : journal_(journal), groups_(groups), slow_after_(slow_after) {}

  void OnRequests(const ClientRequests& batch, MonoTime now);
  void OnReply(const Reply& reply);
  void EndIteration(const Replica& replica, MonoTime now);

  std::uint64_t slow_requests() const { return slow_requests_; }

 private:
  struct Timed {
    GroupId group;
    RequestKind kind = RequestKind::kWrite;
    bool is_plain_write = false;  // it waits for no additional copies
    std::size_t bytes = 0;
    MonoTime since;
  };
  struct Replied {
    Timed request;
    PersistSeq after;
    OutcomeKind outcome = OutcomeKind::kUnknown;
    Refusal refusal = Refusal::kNone;
  };

  void Finish(const Replica& replica, const Replied& replied, MonoTime now);

  Journal& journal_;
  GroupWatch& groups_;
  const Duration slow_after_;
  std::map<RequestId, Timed> in_flight_;
  std::vector<Replied> replied_;
  std::uint64_t slow_requests_ = 0;
  LogThrottle throttle_;
};

}  // namespace quorate
