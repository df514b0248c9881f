// sim/check/late_writes.h — the fate of each write that was acknowledged outside the Raft log and outside a cut.
//
// Model: such a write is *owed* until the log decides it. Meanwhile a node that still has to drain holds it. The reference model
//   (history/late_model.h) then says whether it is applied or listed. Only a wiped, damaged or lost disk excuses its loss.
// Reported ids: LATE-1 what is submitted · LATE-2 what replicas decide · LATE-3 what is owed · LATE-4 what requests see ·
//   LATE-6 which requests wait.
// Cost: none in a namespace that has never had an absentee or a restored node, nor allowed fallback.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "sim/check/fallback_check.h"
#include "sim/history/late_model.h"

namespace quorate::sim {

class LateWriteCheck {
 public:
  LateWriteCheck(Verdicts& verdicts, EraRecord& eras)
      : verdicts_(verdicts), eras_(eras), fallback_(verdicts) {}

  // After the model has applied more entries. It must outlive this.
  void OnCommitted(GroupId group, const ReferenceModel& model);
  bool is_used() const { return !groups_.empty(); }
  // `flushed`: the index up to which the node's state store holds a namespace durably.
  void OnRecord(NodeId node, PersistSeq seq, const LogRecord& record,
                absl::FunctionRef<Index(GroupId)> flushed);
  void OnWiped(NodeId node) { wiped_.insert(node); }
  // The node's logs of the namespace are those of an old copy. It may then hold late writes of any era.
  void OnRestored(NodeId node, GroupId group, const std::vector<RecoveredOrigin>& logs,
                  const ReferenceModel* model);
  void OnLogDamaged(NodeId node) {
    damaged_.insert(node);
    fallback_.OnLogDamaged(node);
  }
  // `list`: the replica's records; nullopt: they cannot be read.
  void OnState(NodeId node, GroupId group, Index applied, const LateState& state,
               const std::optional<LateModel::List>& list);
  // A result that is done. `seen`: a token that its client has brought, or got on the same connection.
  void CheckToken(const SubmittedRequest& submitted, const service::Result& result,
                  const Token& seen);
  // An unpinned request sees the fallback writes of its keys that its node had acknowledged. `keys`: nullopt if it can use any.
  using Keys = std::optional<std::set<std::string>>;
  void CheckOwnWrites(const SubmittedRequest& submitted, const Keys& keys,
                      const service::Result& result);
  // `write`: the era and the entry of an earlier fallback write on the same connection.
  void CheckEarlierWrite(const SubmittedRequest& submitted, const Keys& keys,
                         const service::Result& result, std::pair<std::uint32_t, OriginAt> write);
  // It was refused after waiting for late writes.
  void CheckWait(const SubmittedRequest& submitted, const Keys& keys);
  // nullptr: it has no late writes, or was dropped.
  const ReferenceModel* ModelOf(GroupId group) const;
  // Whether a fault may have made a node forget or repeat late writes.
  bool HasDiskFault() const { return !damaged_.empty() || !restored_.empty() || !wiped_.empty(); }
  void OnEnd();

  // What the node has yet to drain or settle.
  std::optional<std::string> Unsettled(NodeId node, GroupId group) const;
  FallbackCheck& fallback() { return fallback_; }

 private:
  using EntryName = std::tuple<std::uint32_t, WriterId, Stamp>;
  // An entry of a Raft log that ends a node's debt.
  struct Settlement {
    Term term;
    NodeId node;
    std::uint32_t era = 0;
    // Set by the node's next restore: the writes that it held then. Those that it gets later are owed without a debt.
    std::optional<std::set<EntryName>> covers = {};
  };
  struct Group {
    const ReferenceModel* model = nullptr;
    std::size_t events = 0;              // that were checked
    std::map<EntryName, Index> decided;  // 0: no state has to hold the verdict
    std::map<Index, Settlement> settlements;
    bool is_dropped = false;
  };

  // nullptr: it has no late writes, or was dropped.
  const Group* Find(GroupId group) const;
  std::vector<OwedEntry> AcknowledgedIn(EraId era) const;
  std::optional<Index> VerdictOf(EraId era, const OwedEntry& entry) const;
  // Whether the entry's writes have verdicts by that index, or those that took their place.
  bool IsDecidedBy(EraId era, OriginAt dot, Index index) const;
  void CheckCompacted(const SubmittedRequest& submitted, const service::Result& result,
                      const Token& seen);
  VersionVector StillOwed(EraId era, const VersionVector& seen) const;
  bool IsGone(NodeId node) const { return wiped_.contains(node) || eras_.disks.IsLost(node); }
  void NoteSettlements(const AppendEntries& append);
  void CheckEvent(GroupId id, const LateModel::Event& event);
  void CheckGap(GroupId id, const LateModel::Event& event);
  bool WasCreated(EraId era, OriginAt dot, const OriginEntry& entry) const;
  // The node is about to forget the era's entries up to `last`, or all. Their verdicts must be at `upto` or earlier.
  void CheckReleased(NodeId node, EraId era, std::optional<OriginAt> last, Index upto,
                     const char* how, const std::optional<std::set<EntryName>>& only = {});

  Verdicts& verdicts_;
  EraRecord& eras_;
  FallbackCheck fallback_;
  std::map<GroupId, Group> groups_;
  std::set<NodeId> wiped_;
  std::set<NodeId> damaged_;
  std::map<std::tuple<NodeId, EraId, WriterId>, OriginSeq> trimmed_;
  std::set<std::pair<EraId, WriterId>> deleted_;  // logs
  std::set<NodeId> restored_;
  std::set<GroupId> restored_groups_;
};

}  // namespace quorate::sim
