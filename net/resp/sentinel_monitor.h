// net/resp/sentinel_monitor.h — tells Sentinel's clients when the route of a namespace changes.
//
// Model: it polls the routes. A new master is published to subscribers. When this node stops serving a namespace, the
//   connections on its port are abandoned. Later ones stay open until their first data command, so ROLE and INFO still work.
// Threads: one.
#pragma once
#include <string>
#include <vector>

#include <map>
#include <set>
#include "net/resp/session.h"

namespace quorate {

class SentinelMonitor {
 public:
  // The references must outlive it.
  SentinelMonitor(const NodeContext& node, Sessions& sessions);

  MonoTime NextTimer() const { return poll_at_; }
  // The sessions that it changes are added to `Sessions::woken`.
  void OnTimer();

 private:
  struct Event {
    const char* channel;
    std::string message;
  };
  std::vector<Event> FollowMasters();
  std::set<GroupId> ServedNamespaces() const;

  const NodeContext& node_;
  Sessions& sessions_;
  MonoTime poll_at_;
  std::map<GroupId, Endpoint> masters_;  // the last that each namespace had
  std::set<GroupId> served_;             // at the last poll
};

}  // namespace quorate
