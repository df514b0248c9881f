// sim/machine/step_observer.h — reports the steps of one process to the checkers, the digest and the trace.
//
// Invariants: it changes nothing on the node and queues no event.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "engine/host.h"
#include "sim/check/expiry.h"
#include "sim/check/kept_data.h"
#include "sim/machine/hardware.h"

namespace quorate::sim {

class StepObserver {
 public:
  // Reports the boot. `host` may be constructed later.
  StepObserver(const Hardware& hardware, Host& host, const Recovered& recovered,
               const Options& options);

  void AfterStart();
  void AfterStep(const Input& input);
  // Instead of `AfterStep`, if the input was the result of state-machine work.
  void AfterWorkStep(const Input& result);
  void AfterWork();
  void OnFlushDone() { ReportDurable(flushing_); }
  void OnSelfFlush() { ReportDurable(ReadStoredStates()); }

  const Replica& replica() const { return host_.replica(); }
  ExpiryCheck::Reading ReadClock() const;
  Index AppliedOfCatalogue() const;

 private:
  struct StoredStates {
    std::vector<FlushedGroup> live;
    std::vector<FlushedGroup> received;  // complete snapshots that are not installed yet
  };

  void ReportEffects();
  void ReportRecord(const LogRecord& record);
  void ReportGroup(const Raft& raft);
  void ReportEra(GroupId group, const ModeState& mode);
  void ReportCatalogue();
  void ReportMerged(GroupId group);
  void ReportDiscard(const Raft& raft);
  void ReportDurable(const StoredStates& states);
  StoredStates ReadStoredStates() const;

  const Hardware& hardware_;
  const Host& host_;
  Shared& shared_ = hardware_.shared;
  const NodeId id_ = hardware_.identity.node;
  KeptDataCheck kept_data_{shared_.verdicts};
  // As last reported:
  std::map<GroupId, EntryId> applied_;
  Index catalogue_applied_;
  std::set<GroupId> discarded_;
  std::map<Index, Term> system_appended_;  // to the log of the system group, by this step
  StoredStates flushing_;                  // when the pending flush began
};

// The digest that `state` would have without injected divergence.
Digest DigestWithoutStrayRows(const Shared& shared, const SimDisk& disk, const StateMachine& state);

}  // namespace quorate::sim
