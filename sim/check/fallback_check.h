// sim/check/fallback_check.h — what nodes serve in fallback, against their fallback logs and the reference model.
//
// Model: a node shows the state at the index that its reply names, under its own writes that have no verdict at that index.
// Reported ids: FALLBACK-1 what it may serve · FALLBACK-2 what it shows and stores · FALLBACK-3 the bases of its writes.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sim/check/request_results.h"

namespace quorate::sim {

class FallbackCheck {
 public:
  struct Write {
    KeyWrite write;
    Version base;
    bool may_be_unreadable = false;
  };
  struct Logged {
    OriginEntry entry;
    std::map<std::string, Write> writes;
    PersistSeq unsynced;                // 0: it is durable
    std::uint64_t acknowledged_at = 0;  // an event; 0: not yet
  };
  struct Log {
    EraId era;
    WriterId origin;
    NodeId node;
    std::vector<Logged> entries = {};
    // By an old copy of the disk. A sequence number then names several entries, so a cursor does not tell what the overlay holds.
    std::vector<Logged> forgotten = {};
  };

  explicit FallbackCheck(Verdicts& verdicts) : verdicts_(verdicts) {}

  // An overlay that is rebuilt may lack what the node has written so far.
  void OnLogDamaged(NodeId node);
  void OnAppend(NodeId node, PersistSeq seq, const AppendOrigin& append);
  void OnDurable(NodeId node, PersistSeq upto);
  void OnCrash(NodeId node, PersistSeq surviving);
  // The log now ends with this entry.
  void OnRestored(NodeId node, GroupId group, const std::vector<RecoveredOrigin>& kept);
  // The engine has served a batch by fallback.
  void OnReply(NodeId node, GroupId group, RequestKind kind, const Outcome& outcome,
               const ReferenceModel& model);
  // The service has. Returns the last entry that the result has seen or written.
  OriginAt OnResult(const SubmittedRequest& submitted, const service::Result& result,
                    const ReferenceModel& model);

  const std::vector<Log>& logs() const { return logs_; }
  // How many entries put this value under this key.
  std::size_t EntriesThatPut(GroupId group, const std::string& key, const std::string& value) const;

 private:
  // The node's log that the token names, and the entry; nullptr: there is none.
  std::pair<Log*, OriginSeq> NamedBy(NodeId node, GroupId group, const Outcome& outcome);
  // The last write of the key up to `last` that has no verdict at `applied`.
  const Write* InOverlay(const Log* newest, OriginSeq last, const std::string& key, Index applied,
                         const ReferenceModel& model) const;
  void CheckRead(const SubmittedRequest& submitted, const service::Result& result,
                 const ReferenceModel& model);

  Verdicts& verdicts_;
  std::vector<Log> logs_;
};

// The entry of an acknowledged batch holds exactly what the batch writes.
class FallbackContentCheck {
 public:
  FallbackContentCheck(Verdicts& verdicts, const FallbackCheck& fallback)
      : verdicts_(verdicts), fallback_(fallback) {}

  void OnRequests(NodeId node, const ClientRequests& requests);
  void OnReply(NodeId node, RequestId id, const Outcome& outcome);

 private:
  Verdicts& verdicts_;
  const FallbackCheck& fallback_;
  std::map<std::pair<NodeId, RequestId>, ClientRequest> writes_;
};

}  // namespace quorate::sim
