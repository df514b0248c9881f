// sim/phases/term_monitor.h — counts the elections of the healed core while it serves clients.
//
// Model: terms that a candidate has skipped do not count. An election that needs several terms is a split vote, which may fail
//   the requests that wait for it (`Shared::MayFail`).
// Reported ids: I-19 too many terms for the time that has passed.
#pragma once
#include <cstdint>
#include <map>

#include "sim/machine/machine.h"
#include "sim/phases/core.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class TermMonitor {
 public:
  TermMonitor(Shared& shared, const Machines& machines, const Core& core)
      : shared_(shared), machines_(machines), core_(core) {}

  // When the core begins to serve.
  void Start();
  void RecordSplitVotes();
  // Checks the number of terms since `Start`.
  void CheckTerms();

 private:
  Shared& shared_;
  const Machines& machines_;
  const Core& core_;
  std::int64_t started_ns_ = 0;
  std::map<GroupId, Term> first_terms_;
  std::map<GroupId, Term> led_terms_;  // at the last poll that found a leader
};

}  // namespace quorate::sim
