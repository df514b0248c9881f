// sim/faults/injector.h — applies actions to the simulated devices, and undoes them when their faults end.
//
// Model: a fault is one entry of the schedule (schedule.h), or the actions that one random fault has drawn (random.h).
// Invariants: only a fault's own end undoes its effect. After `Freeze` nothing ends.
// Marks: clock.stepped_back, disk.stalled_on_leader, partition.leader, partition.one_way_leader.
// Units: virtual nanoseconds; a duration of 0 means none.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "sim/client/clients.h"
#include "sim/machine/machine.h"

namespace quorate::sim {

// Lower IDs are random faults. An ID is also the slot of a fault's events.
inline constexpr FaultId kFirstScheduledFault = 1u << 30;

// For `ActiveFault::no_effect`.
inline constexpr const char* kWithheld = "the fault model withheld it";

struct ActiveFault {
  struct Part {
    Action action;
    NodeId node;  // what its `NodeRef` meant when it began
  };
  bool is_random() const { return id < kFirstScheduledFault; }

  FaultId id = 0;
  std::uint32_t occurrence = 0;  // tells its events from those of earlier faults with this ID
  std::function<void()> on_end = {};
  // Set by the injector:
  std::vector<Part> parts = {};
  std::int64_t begin_ns = 0;
  std::int64_t until_ns = 0;
  std::vector<DirectedLink> links = {};
  bool are_links_cut = false;
  // Why the action does not do what was asked, also if a weaker one begins in its place (outcomes.h).
  const char* no_effect = nullptr;
  std::optional<std::size_t> client = {};  // of an operation, for `Clients::ReplyTo`
};

class Injector {
 public:
  Injector(Shared& shared, Wire& wire, Machines& machines, Clients& clients)
      : shared_(shared), wire_(wire), machines_(machines), clients_(clients) {}

  // Applies the action and adds it to `fault`. Returns false if there was nothing to affect.
  bool Begin(ActiveFault& fault, const Action& action, std::int64_t for_ns);
  // Takes a fault whose actions have begun, and ends it after `for_ns`.
  void Keep(ActiveFault fault, std::int64_t for_ns);
  // An event of kind kFaultEnd. Returns whether it counts as an event of the run.
  bool OnEvent(const Event& event);
  // Ends the chaos phase: active faults stay, and no more may begin.
  void Freeze() { is_frozen_ = true; }

  // nullopt: there is no such leader.
  std::optional<NodeId> Resolve(const NodeRef& ref) const;
  // Writes "cut n1>n2 n2>n1".
  void TraceLinks(const ActiveFault& fault);
  bool is_frozen() const { return is_frozen_; }
  bool IsActive(FaultId id) const { return active_.contains(id); }
  // Since when no lasting fault has been active, for LIVE-4.
  std::optional<std::int64_t> calm_since() const {
    return disrupting_ == 0 ? std::optional(calm_since_) : std::nullopt;
  }

 private:
  class Handlers;

  void PushStep(const ActiveFault& fault, std::uint64_t step, std::int64_t after_ns);
  void End(FaultId id);
  bool Heal();

  Shared& shared_;
  Wire& wire_;
  Machines& machines_;
  Clients& clients_;
  std::map<FaultId, ActiveFault> active_;
  std::size_t disrupting_ = 0;
  std::size_t aimed_operations_ = 0;
  std::int64_t calm_since_ = 0;
  bool is_frozen_ = false;
};

}  // namespace quorate::sim
