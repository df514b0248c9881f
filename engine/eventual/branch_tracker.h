// engine/eventual/branch_tracker.h — the forks that an era has found, and the branches that it has adopted.
//
// Model: this part finds forks (forks.h) and remembers the repair's progress. engine/repair/fork_repair.h decides the
//   repair: it republishes this node's branch (own_entries.h), and then calls `Era::Adopt`.
// Source: docs/internals/adr/0020-forked-origins.md.
#pragma once
#include <cstdint>
#include <set>

#include "absl/functional/function_ref.h"
#include "engine/eventual/forks.h"
#include "engine/eventual/log_set.h"
#include "engine/eventual/peer_reports.h"
#include "engine/eventual/report_schedule.h"

namespace quorate {

class BranchTracker {
 public:
  // The log was found at boot, and had been adopted.
  void RecoverAdoption(OriginId origin) { adopted_.insert(origin); }

  // The peer has another branch of this origin's log.
  void OnFork(EraContext& context, const LogSet& logs, ReportSchedule& schedule, NodeId peer,
              OriginId origin);
  // Requires: there is a log of the tip's origin.
  void CompareTip(EraContext& context, const LogSet& logs, ReportSchedule& schedule, NodeId peer,
                  const OriginTip& tip);
  // A peer holds entries of the own origin that this node does not. Its writes then wait for a new origin.
  void OnOwnEntriesLost(EraContext& context, OriginId own);
  void OnNewOrigin() { has_lost_own_entries_ = false; }
  void OnRepublished(const LogSet& logs);
  void OnAdopted(const LogSet& logs, OriginId origin);
  // While they are held, clients' writes wait.
  void HoldWrites() { holds_writes_ = true; }
  void ReleaseWrites() { holds_writes_ = false; }

  Forks& forks() { return forks_; }
  const Forks& forks() const { return forks_; }
  bool has_lost_own_entries() const { return has_lost_own_entries_; }
  const std::set<OriginId>& adopted() const { return adopted_; }
  // In this boot.
  std::uint64_t adoptions() const { return adoptions_; }
  bool IsAdopted(OriginId origin) const { return adopted_.contains(origin); }
  // The state is not of the adopted branch yet.
  bool AwaitsBranch(const LogSet& logs, OriginId origin) const {
    return IsAdopted(origin) && logs.at(origin).has_skipped();
  }
  // Whether the own log may grow: no repair holds it, and the catalogue names no other origin for this node.
  bool AllowsWrites(const EraContext& context, const LogSet& logs) const;
  // Whether the peer's entries within `seen` are this node's, and not others with the same sequence numbers.
  bool HoldsOwnBranch(const LogSet& logs, const PeerReport& peer, const VersionVector& seen) const;

  struct SnapshotCheck {
    bool expects_tips = true;
    absl::FunctionRef<bool(OriginId)> is_own;  // whether this node has ever written as that origin
    bool is_voter = true;                      // this node
  };
  // Whether the peer's state may replace this node's: its tips show that it is of this node's branches.
  bool AcceptsStateOf(const LogSet& logs, const PeerReports& reports, NodeId node,
                      const SnapshotCheck& check) const;

  friend bool operator==(const BranchTracker&, const BranchTracker&) = default;

 private:
  Forks forks_;
  std::set<OriginId> adopted_;
  std::uint64_t adoptions_ = 0;
  bool has_lost_own_entries_ = false;
  bool holds_writes_ = false;
  OriginId restored_origin_;  // the own origin of which this disk had lost entries
  OriginAt republished_;      // the end of the own log after republishing or abandoning a branch
};

// Whether the peer's tips are recent enough to show the branches of its state.
bool HasTipsUpTo(const LogSet& logs, const PeerReports& reports, NodeId node,
                 const VersionVector& state);

}  // namespace quorate
