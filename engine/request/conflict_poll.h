// engine/request/conflict_poll.h — lists a namespace's conflicts by asking all of its members.
//
// Model: it needs no leader. The report names the members that have no link, refuse, or do not reply in time.
// Errors: a request beyond the limit is refused as busy.
#pragma once
#include <map>
#include <optional>

#include "engine/eventual/conflict.h"
#include "engine/replica/context.h"

namespace quorate {

class ConflictPoll {
 public:
  void OnClientRequest(ReplicaContext& context, const ClientRequest& request);
  void OnRequest(ReplicaContext& context, NodeId from, GroupId group,
                 const ConflictsRequest& request);
  void OnReply(ReplicaContext& context, NodeId from, const ConflictsReply& reply);
  // false: it answers another query.
  bool OnAnswered(ReplicaContext& context, const Answered& answered);
  void OnTimer(ReplicaContext& context);
  void OnStop(ReplicaContext& context);
  MonoTime NextWakeup() const;

 private:
  struct Poll {
    ConflictQuery query;
    MonoTime deadline;
    NodeSet awaited = {};
    ConflictReport report = {};
  };
  struct Read {  // of this node's records
    NodeId from;
    LinkSession session;
    RequestId request;
    MonoTime deadline;
  };

  void SendReply(ReplicaContext& context, NodeId to, GroupId group, const ConflictsReply& reply);
  void Finish(ReplicaContext& context, RequestId request);

  std::map<RequestId, Poll> polls_;
  std::map<PortRequest, Read> reads_;
};

}  // namespace quorate
