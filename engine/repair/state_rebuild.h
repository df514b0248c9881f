// engine/repair/state_rebuild.h — rebuilds a lost or stale state when no snapshot comes.
//
// Model: a *round* builds a new state beside the damaged one, and tries these in order:
//     the logs are complete        replay them from the start
//     the own state is the target  copy its readable rows, and fetch the gaps from each member in turn
//     a later state is the target  replay up to that member's position, and fetch all that it can read
//     the namespace is eventual    merge the members' states (state_merge.h)
//   Rows may come from any position, because a target counts as reached only if they match the digests in its meta row.
//   A leader whose state is only stale, because it cannot apply its log, takes only later states that are in use as targets.
//   The result is installed like a snapshot. Rounds repeat until the state is repaired in some way.
// Invariants: one round runs at a time on a node. The damaged state is not changed, so peers can go on reading it.
// Source: docs/internals/repair.md.
#pragma once
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "engine/repair/log_repair.h"
#include "engine/repair/logs.h"
#include "engine/repair/state_merge.h"

namespace quorate {

class StateRebuild {
 public:
  void OnTimer(const Logs& logs, const LogRepair& log_repair);
  void OnStepDone(const Logs& logs, const RebuildStepDone& done);
  // false: the read was not the rebuild's.
  bool OnRead(const Logs& logs, const BatchRead& read);
  void OnReply(const Logs& logs, NodeId from, GroupId group, const RowsReply& reply);
  // false: the rebuild has not asked for these entries.
  bool OnReply(const Logs& logs, NodeId from, GroupId group, const RepairReply& reply);
  // Notices the states that were lost or repaired. Once, at the end of a step.
  void Finish(const Logs& logs);

  MonoTime NextWakeup() const;
  StateStatus StatusOf(const Raft& raft) const;
  // Every member has replied, none has a usable state, and none could rebuild one: an operator must salvage the namespace.
  bool IsImpossible(GroupId group) const;
  // Whether a peer may take this node's state as its target.
  static bool IsTrusted(const Logs& logs, const Raft& raft);

 private:
  struct Lost {
    MonoTime look_at;
    std::pair<Generation, std::uint64_t> received = {};  // of a snapshot, at the last look
    Generation generation = {};                          // that its rounds fill; 0: none yet
    bool has_failed = false;  // the last round did, although every member replied
    bool is_impossible = false;
  };
  struct Target {
    NodeId owner;
    Payload meta;  // empty: unknown
    StatePosition position = {};
    NodeId witness = {};
    StateStatus status = StateStatus::kLost;
    BootNumber boot = {};
  };
  enum class Phase : std::uint8_t {
    kSurvey,   // collects the members' meta rows
    kCopy,     // of the own rows
    kAdvance,  // replays up to the target, over rows that may be wrong
    kFill,
    kMerge,
    kReplay,  // of a state that is right, up to what this node has acted on
    kVerify,
  };
  struct Request {
    NodeId to;
    Payload range;
    std::optional<LogPosition> entry = {};  // it asks for entries from there on, and not for rows
    MonoTime resend_at = {};
    int attempts = 0;
  };
  struct Round {
    GroupId group;
    Generation source;
    Generation generation;
    MonoTime started_at;
    Phase phase = Phase::kSurvey;
    PortRequest awaited = {};  // a step, a read or a reply
    std::optional<Request> request = {};
    std::deque<NodeId> donors = {};    // still to be asked in this phase
    std::vector<Target> members = {};  // the others that have replied
    std::deque<Target> targets = {};   // the current one first; none during a complete replay
    std::optional<StatePosition> at = {};
    std::optional<Target> own = {};
    std::optional<EventualMerge> merge = {};  // once all targets have failed
    bool is_inconclusive = false;             // a member has not replied, or a read has failed
  };

  void BeginRound(const Logs& logs, GroupId group, bool may_replay);
  void BeginSurvey(const Logs& logs);
  void SurveyNext(const Logs& logs);
  void BeginTarget(const Logs& logs);
  void BeginFill(const Logs& logs);
  void OnFilled(const Logs& logs, const RebuildStepDone& done);
  void FillFromNext(const Logs& logs);
  void BeginMerge(const Logs& logs);
  void ContinueMerge(const Logs& logs, EventualMerge::Action action);
  void ReplayNext(const Logs& logs);
  void OnReplayEnded(const Logs& logs, bool is_complete);
  void FailTarget(const Logs& logs);
  void Install(const Logs& logs);
  void FailRound(const Logs& logs);
  void CancelRound(const Logs& logs);

  void Run(const Logs& logs, rebuild::Operation operation);
  void SendRequest(const Logs& logs);
  void OnNoReply(const Logs& logs);
  Raft& raft(const Logs& logs) const { return logs.raft({round_->group}); }

  std::map<GroupId, Lost> lost_;
  std::optional<Round> round_;
};

// Answers the requests of peers that rebuild their states, also from a state that is damaged itself.
// Invariants: one read per peer is in flight.
class RowServer {
 public:
  void OnRequest(const Logs& logs, NodeId from, GroupId group, const RowsRequest& request);
  // false: the step was not the server's.
  bool OnStepDone(const Logs& logs, const StateRebuild& rebuild, const RebuildStepDone& done);

 private:
  struct Reading {
    PortRequest step;
    RowsRequest request;
  };
  std::map<NodeId, Reading> reading_;
};

}  // namespace quorate
