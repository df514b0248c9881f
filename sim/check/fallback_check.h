// sim/check/fallback_check.h — what nodes serve in fallback, against their fallback logs and the reference model.
//
// Model: a node shows the state at the index that its reply names, under its own writes that have no verdict at that index.
// Reported ids: FALLBACK-1 what it may serve · FALLBACK-2 what it shows and stores · FALLBACK-3 the bases of its writes.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "sim/check/request_results.h"

namespace quorate::sim {

class FallbackCheck {
 public:
  struct Write {
    KeyWrite write;
    Version base;
    bool may_be_unreadable = false;
    Stamp made = {};
    bool is_forgotten = false;  // it has expired, and a compaction has not repeated it
    Version refreshes = {};     // of a refresh: the version of its value
    bool is_put = true;  // false: it may only give its node's earlier value another expiry time
  };
  struct Logged {
    OriginEntry entry;
    std::map<std::string, Write> writes;
    PersistSeq unsynced;                // 0: it is durable
    std::uint64_t acknowledged_at = 0;  // an event; 0: not yet
    std::uint64_t appended_at = 0;      // an event
    bool is_copy = false;               // a compaction has repeated earlier writes in it
    bool awaits_reply = true;
    // It was deleted without a verdict. This is the last entry that has taken the place of one of its writes; {}: all have expired.
    std::optional<OriginAt> compacted_into = {};
  };
  struct Log {
    EraId era;
    WriterId origin;
    NodeId node;
    std::vector<Logged> entries = {};
    // By an old copy of the disk. A sequence number then names several entries, so a cursor does not tell what the overlay holds.
    std::vector<Logged> forgotten = {};
    bool is_closed = false;  // its boot has ended
    // A compaction has taken this time for past. The next entry shows the node's clock.
    std::uint64_t expired_ms = 0;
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

  // The node deletes this undecided entry. Returns whether each of its writes is overwritten or repeated by a durable entry after
  // `upto`, or has expired and hides nothing.
  bool OnCompacted(NodeId node, EraId era, OriginAt dot, OriginAt upto,
                   const ReferenceModel& model);

  const std::vector<Log>& logs() const { return logs_; }
  // The event at which the node made its fallback entry with this timestamp; 0: it made none.
  std::uint64_t AppendedAt(EraId era, NodeId node, Stamp stamp) const;
  // nullptr: it is no fallback entry.
  const Logged* Find(EraId era, OriginAt dot) const;
  // What the node shows of the transaction's keys at that index, before entry `next` of this log; nullptr: it has no log.
  // nullopt: that is not known.
  std::optional<ModelRows> RowsBefore(const Log* log, OriginSeq next, const Txn& txn, Index applied,
                                      const ReferenceModel& model) const;
  // How many entries put this value under this key.
  std::size_t EntriesThatPut(GroupId group, const std::string& key, const std::string& value) const;

 private:
  // The node's log that the token names, and the entry; nullptr: there is none.
  std::pair<Log*, OriginSeq> NamedBy(NodeId node, GroupId group, const Outcome& outcome);
  // The last write of the key up to `last` that has no verdict at `applied`.
  const Write* InOverlay(const Log* newest, OriginSeq last, const std::string& key, Index applied,
                         const ReferenceModel& model) const;
  // Of the node of this log, in its era.
  const Write* LastWrite(const Log& newest, const std::string& key) const;
  void CheckCopy(const Log& log, const std::string& key, const Write& copy);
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
  // `model`: of the request's namespace.
  void OnReply(NodeId node, RequestId id, const Outcome& outcome,
               absl::FunctionRef<const ReferenceModel*(GroupId)> model);

 private:
  Verdicts& verdicts_;
  const FallbackCheck& fallback_;
  std::map<std::pair<NodeId, RequestId>, ClientRequest> writes_;
};

}  // namespace quorate::sim
