// engine/repair/repair_server.h — answers the requests of peers whose logs are damaged.
//
// Model: any member answers, whatever its role and however damaged its own log is. Requests wait in a queue, and
//   one of them is read from the disk at a time.
// Invariants: at most one request per peer and log is queued. A reply leaves after the sender's term is durable.
#pragma once
#include <deque>

#include "engine/repair/logs.h"

namespace quorate {

class RepairServer {
 public:
  void OnRequest(const Logs& logs, NodeId from, GroupId group, const RepairRequest& request);
  // false: the read was not the server's.
  bool OnRead(const Logs& logs, const BatchRead& read);
  // Answers what needs no disk, and starts the next read. Once, at the end of a step.
  void Finish(const Logs& logs);

 private:
  struct Queued {
    NodeId from;
    LogId log;
    LogPosition wanted;
  };

  static void Reply(const Logs& logs, const Queued& request, LogBatch batch);

  std::deque<Queued> queue_;
  PortRequest reading_;  // for the first one; 0: none
};

}  // namespace quorate
