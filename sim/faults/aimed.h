// sim/faults/aimed.h — waits for the steps of an aimed run's plan, and injects their faults and commands.
//
// Model: a fault hits the node that took the step, the receiver of its message, the leader or the protocol's subject, and
//   sometimes another node or all. It is injected and recorded as a schedule entry, so a resolved scenario needs no `aim`.
// Invariants: only the fault model limits damage. Any number of nodes may be down.
#pragma once
#include <vector>

#include "sim/faults/schedule.h"

namespace quorate::sim {

inline constexpr FaultId kFirstAimedFault = kFirstScheduledFault + (1u << 29);

class AimedFaults {
 public:
  AimedFaults(Shared& shared, Wire& wire, Machines& machines, Clients& clients, Injector& injector,
              ScheduledFaults& schedule);
  ~AimedFaults();

  void Start();
  void AfterEvent(const Event& event);
  // For an event of kind kFault, whose slot is `id`.
  void Inject(FaultId id);
  // By "STEP FAULT", how often that fault had an effect at that step, or that command was sent. The other
  // pairs of the run's protocols have 0.
  Counters Pairs() const;

 private:
  struct Trigger;
  struct Fault;

  void OnSend(const Frame& frame);
  void OnStep(Trigger& trigger, NodeId node, NodeId receiver, std::optional<MessageType> sent = {});
  void Schedule(std::int64_t at_ns, const Fault& fault);
  void LookAtMarks(Trigger& trigger, NodeId node);
  void LookAtStates(Trigger& trigger, const Event& event);
  void AimDamage(DamageAction& damage) const;
  Action DrawCommand(const Fault& fault) const;
  void InjectDamage(FaultId id, const PlannedDamage& planned);
  bool Apply(FaultId id, const Action& action, std::int64_t for_ns);
  risk::Damage RiskOf(const DamageAction& damage) const;
  bool Concerns(const Trigger& trigger, GroupId group) const;
  bool IsWorthTrying(const Action& action, NodeId node) const;

  Shared& shared_;
  Machines& machines_;
  Clients& clients_;
  Injector& injector_;
  ScheduledFaults& schedule_;
  std::vector<Trigger> triggers_;
  std::vector<Fault> faults_;  // by ID, after those of the planned damage
};

}  // namespace quorate::sim
