// sim/phases/final_checks.h — what the healed cluster still owes after its clients have stopped and its states are scanned.
//
// Model: four steps, each with a deadline. The nodes clear their alarms and remove their garbage; a leader hands over, and each voter serves each kind
//   of request (probe.h); a namespace that has been eventual switches its mode; its voters serve again. Whatever needs every
//   member is due only where all were healed.
// Reported ids: ALARM-4, GC-1, LIVE-13.
#pragma once
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "sim/machine/machine.h"
#include "sim/phases/probe.h"

namespace quorate::sim {

class FinalChecks {
 public:
  struct Namespace {
    GroupId group;
    std::vector<Machine*> voters;  // that have to serve; at least one
    bool is_whole = false;         // all members are healed, and no fault has made one diverge
  };

  // `step_ns`: how long each step may take.
  FinalChecks(Shared& shared, std::vector<Namespace> namespaces, std::int64_t step_ns);

  // Returns whether all steps are done.
  bool Poll();

 private:
  enum class Step : std::uint8_t { kCleanUp, kServe, kSwitch, kServeAgain, kDone };

  bool IsStepDone();
  void StartProbes();
  void AddProbe(Machine& machine, GroupId group, std::deque<Probe::Kind> kinds);
  std::optional<std::string> FindAlarm() const;
  std::optional<std::string> FindGarbage() const;
  std::optional<std::string> PollProbes();

  Shared& shared_;
  std::vector<Namespace> namespaces_;
  const std::int64_t step_ns_;
  std::int64_t deadline_;
  std::uint64_t started_ms_ = UINT64_MAX;  // the earliest cluster time of any voter
  Step step_ = Step::kCleanUp;
  std::list<Probe> probes_;  // of all steps, because the adapters keep their connections
};

}  // namespace quorate::sim
