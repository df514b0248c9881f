// sim/faults/outcomes.h — what has become of each scheduled or aimed action.
//
// Model: a fault takes effect when it begins. A command takes effect when the cluster has carried it out: its reply says
//   so, or the nodes show the new mode, leader or members. Only then does it count as "scheduled.NAME".
// Invariants: it only observes, so it changes no run. An outcome has no numbers of the run, so that a suite can count equal ones.
// Trace: `scheduled NAME had no effect: REASON` if the action could not begin. Otherwise, for a command or a weakened
//   fault, `outcome NAME took effect: …` or `outcome NAME had no effect: REASON`.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/faults/injector.h"

namespace quorate::sim {

class ActionOutcomes {
 public:
  // An action, with the state of the cluster just before it.
  struct Started {
    ScheduleEntry entry;
    std::optional<NodeId> node;  // nullopt: it names a leader, and there is none
    std::optional<GroupId> group = {};
    std::int64_t at_ns = 0;
    std::optional<std::size_t> client = {};
    ModeState mode = {};
    std::uint64_t epoch = 0;           // of the configuration that it is to replace
    std::map<GroupId, Term> led = {};  // the leaderships that it is to move
    const char* needless = nullptr;    // why it cannot change anything
  };

  ActionOutcomes(Shared& shared, const Machines& machines, const Clients& clients);

  Started Before(const ScheduleEntry& entry, std::optional<NodeId> node) const;
  // With what `Injector::Begin` has made of it.
  void After(Started action, const ActiveFault& fault, bool has_begun);
  // The entry is due, but waits for the namespaces.
  void OnHeld(const ScheduleEntry& entry);
  void AfterEvent();
  // Whatever is still open has had no effect.
  void Conclude();

  // See RunResult::outcomes.
  const std::vector<std::string>& by_position() const { return by_position_; }

 private:
  struct Finding {
    bool took_effect = false;
    std::string text;
    std::string detail = {};  // only for the trace
  };
  enum class Wait : std::uint8_t { kMore, kOver };

  void Look(Wait wait);
  // Each returns nullopt while the outcome is open, which it never is after the wait.
  std::optional<Finding> Judge(const Started& action, Wait wait) const;
  std::optional<Finding> JudgeTransfer(const Started& action, Wait wait) const;
  std::optional<Finding> JudgeConfiguration(const Started& action, Wait wait) const;
  std::optional<Finding> JudgeSwitch(const Started& action, Wait wait) const;
  std::optional<Finding> JudgeRequest(const Started& action, Wait wait) const;
  bool IsOverdue(const Started& action, Wait wait) const;

  // The latest that any running node knows.
  ModeState ModeOf(GroupId group) const;
  Configuration CommittedMembersOf(GroupId group) const;
  std::vector<const Raft*> ReplicasOf(GroupId group) const;

  void Record(const ScheduleEntry& entry, const Finding& finding, const char* trace_word);
  void Store(const ScheduleEntry& entry, std::string_view outcome);

  Shared& shared_;
  const Machines& machines_;
  const Clients& clients_;
  std::vector<Started> open_;
  std::vector<bool> has_started_;  // by position
  std::vector<std::string> by_position_;
  std::int64_t next_look_ns_ = 0;
};

}  // namespace quorate::sim
