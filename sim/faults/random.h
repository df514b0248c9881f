// sim/faults/random.h — when random faults occur, and which actions they draw.
//
// Model: a source is one kind of fault at one node, at one link or in the whole cluster. It waits, hands actions to the
//   injector, and waits again when they have ended. These actions are also the schedule of the resolved scenario.
// Invariants: a fault that takes one node out of service respects the budget. None lasts into a quiet window
//   (sim/shared/quiet.h). Units: virtual nanoseconds.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "sim/faults/injector.h"

namespace quorate::sim {

struct FaultOccurrence;
struct FaultSource;

struct RandomFault {
  // kAimed: each node has a source that its process triggers (Shared::aimed_crashes), unless its rate is 0.
  enum class Scope : std::uint8_t { kNode, kAimed, kNodeWithPeers, kLink, kPair, kCluster };
  struct Rate {
    bool is_on;                                          // anywhere
    std::function<std::int64_t(std::uint64_t)> mtbf_ns;  // by entity; 0: never
    Dist for_ns = {};
    std::int64_t all_nodes_parts = 0;
  };
  bool is_aimed() const { return scope == Scope::kAimed; }

  std::string key;  // of its choices and its counter
  int number;       // orders the kinds for a branch. Stored in variations: do not renumber
  Scope scope;
  Rate rate;
  std::function<void(FaultOccurrence&)> draw;
};

// Every kind, whether it is on or not. The result refers to `config`.
std::vector<RandomFault> RandomFaultsOf(const RunConfig& config);

// In the order of `PartitionShape`.
inline std::vector<std::int64_t> SharesOfShapes(const PartitionConfig& config) {
  return {config.isolate, config.halves, config.groups, config.ring, config.bridge, config.leader};
}

class RandomFaults {
 public:
  RandomFaults(Shared& shared, Wire& wire, Machines& machines, Injector& injector);
  ~RandomFaults();

  void Start();
  // An event of kind kFault. Returns whether a fault has occurred.
  bool OnEvent(const Event& event);
  // Each waiting source draws its time again. A fault branch prefers the node `focus`, if any.
  void OnBranch(const Branch& branch, NodeId focus);

 private:
  void AddSource(const RandomFault& kind, NodeId node, NodeId peer);
  void Wait(FaultId id, std::int64_t from);
  void WaitUntil(FaultId id, std::int64_t at);
  FaultId PickSource(const std::vector<FaultId>& waiting, NodeId focus, Choice& choice) const;
  bool Occur(FaultId id);
  void TraceTargets(const char* word, const FaultSource& source, const std::string& details);

  Shared& shared_;
  Wire& wire_;
  Machines& machines_;
  Injector& injector_;
  const std::vector<RandomFault> kinds_ = RandomFaultsOf(shared_.config);
  std::vector<FaultSource> sources_;  // by ID
  std::uint32_t branches_ = 0;        // passed so far; each cancels all waits
};

}  // namespace quorate::sim
