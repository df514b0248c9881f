// sim/phases/phases.h — the course of a run, and what is due in each part of it.
//
// Model: warm-up → chaos → a core is healed → converge → serve → settle → scan → final checks (final_checks.h). The core is a quorum, of every
//   group in every configuration that may be in force (members.h), chosen by the seed; its nodes, disks and links are made well, and what is outside is cut off from it in one of six
//   ways, for ever: dead, cut both ways, deaf, mute, on lossy links, or cut off from part of the core.
// Partial partitions, and which of them must not matter: let q be a quorum of all n nodes, and let an outsider o have
//   links in both directions to the set S of the core. Whoever wants to lead needs q nodes that hear it and that it
//   hears, itself included: for the pre-vote, for the vote, and, by check-quorum, for every election timeout that
//   follows. A link in one direction gives neither a vote nor contact.
//     - |S| + 1 < q, and o is cut off from other outsiders: o can never win a pre-vote, so it never begins a term; if
//       it led, it steps down within an election timeout. A term that it has already, and that is higher than
//       the core's, is learned by the core once (from its refusal) and costs one election. After that its pre-votes
//       meet nodes that hear from a leader, who refuse and teach it *their* term, and reset no timer. Nodes
//       of the core hear each other all, so their leader needs nobody outside. Progress is due to the core.
//     - |S| + 1 >= q: o may lead S for ever. Who is of the core, but not of S, hears no leader, and S, which hears
//       one, refuses its pre-votes: it is starved, though a quorum is well. Pre-vote and check-quorum cannot tell this
//       from an isolated node that must be kept from disturbing, and something *is* committed: a known limit of Raft
//       and no error. Such outsiders are not placed (scenarios/outages has one, where what is due is that the group
//       goes on).
//   (q and n are those of each group; whoever does not vote in a group can never lead it.)
// Members of a group are owed what is said here, listeners too: whoever was put out may be left behind, serves nobody,
//   and must do no harm. A joint state that waits for an order to be left is no reason to wait.
// Under the weaker promise no progress is due: all nodes are healed, get some time, and must not differ silently (KEEP-3).
// A recovering node completes no majority of the core, and has to recover (OLD-6).
// Violations: LIVE-1 no leader in time · LIVE-3 the core does not become equal in time · LIVE-4 nothing is
//   done though somebody asks and all was well for long enough, or a quorum stands still that is well · LIVE-7 a switch does not end · I-19 it goes in circles · SCAN-1 a state's digest is not that of its content ·
//   SCAN-2 a state is not what the committed log makes · SCAN-3 a store holds what nothing points to. (LIVE-2: clients.h.)
// After damage the core is every node that can run, and its first duty is to repair itself (REPAIR-1).
// Units: virtual nanoseconds. Errors: none.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <map>
#include "sim/check/standstill.h"
#include "sim/check/switch_watch.h"
#include "sim/client/clients.h"
#include "sim/faults/injector.h"
#include "sim/machine/machine.h"
#include "sim/phases/availability.h"
#include "sim/phases/final_checks.h"
#include "sim/phases/resource_meter.h"
#include "sim/phases/serving.h"
#include "sim/shared/liveness.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class Phases {
 public:
  // `max_wait_ns`: see RunSettings::max_healing_wait_ns.
  Phases(Shared& shared, Wire& wire, Machines& machines, Clients& clients, Injector& injector,
         std::int64_t max_wait_ns = 0);

  void Start();
  // With programs, the chaos phase lasts until their clients have ended, and the serve phase is the check.
  void EndChaos();
  // An event of kind kPhase.
  void OnEvent(const Event& event);
  bool done() const { return phase_ == Phase::kDone; }
  const std::vector<NodeId>& core() const { return core_; }
  bool is_in_chaos() const { return phase_ == Phase::kChaos; }
  // Whether the namespace "default" was seen with a leader before the healing.
  bool had_leader() const { return had_leader_; }
  bool have_final_checks_begun() const { return final_checks_.has_value(); }
  // Without those of the final checks, which say nothing about the scenario.
  Counters Marks() const { return final_checks_ ? scenario_marks_ : shared_.marks.ByName(); }

 private:
  enum class Phase : std::uint8_t {
    kChaos,
    kRepair,
    kElect,
    kConverge,
    kServe,
    kSettle,
    kFinal,
    kAftermath,  // of a run under the weaker promise
    kDone
  };

  void HealAt(std::int64_t at);
  void EnterHealing();
  void EnterElect();
  void EnterAftermath();
  // Returns whether the phase is over.
  bool LookAtAftermath();
  void ExpectBy(Check check, const std::optional<std::string>& missing, std::int64_t deadline);
  // Returns whether the phase is over.
  bool LookAtRepair();
  std::int64_t DueAt(std::int64_t deadline) const;
  void CheckStatesAreKept();
  std::optional<std::string> MissingSeal() const;
  std::optional<std::string> MissingRecovery() const;
  bool IsRecovering(NodeId node) const;
  // Whether the nodes are a quorum of every set of voters, in every group: a majority without the recovering ones, or all.
  bool HoldQuorums(const std::vector<NodeId>& nodes) const;
  void LookForSplitVotes();
  std::optional<std::string> MissingReadiness();
  void ChooseCore();
  void StartAnew(Machine& machine);
  void HealNode(Machine& machine);
  void HealLinks();
  std::vector<NodeId> ScriptedCore(const std::vector<NodeId>& able);
  ScriptedOutsider ChoosePlace(const Machine& machine);
  void Place(Machine& machine, const ScriptedOutsider& place);
  void EnterConverge(Phase phase);
  std::int64_t TimeToReportSpace() const;
  void Look();
  void TraceReplicas() const;
  void LookAtChaos();
  void LookAtCalm();
  // Since the last look.
  Soundness TakeSoundness();
  void LookForStandstill(const Soundness& sound);
  void LookAtSwitches(const Soundness& sound);
  bool IsLedSoundly(const Soundness& sound, GroupId group, NodeId node, NodeId leader) const;
  std::int64_t LookEvery() const;
  // Since the last look.
  bool WasSound(NodeId node);
  bool WasSound(NodeId a, NodeId b);
  // The greatest term of each group in the core.
  std::map<GroupId, Term> CoreTerms() const;
  void LookAtTerms();
  void Finish();
  void EnterFinal();
  bool IsWhole(GroupId group) const;
  void PollAgain(std::int64_t after);
  // Each nullopt if so, else what is missing.
  std::optional<std::string> MissingLeader() const;
  bool LeadersCatchUp() const;
  std::optional<std::string> MissingConvergence() const;
  std::optional<std::string> OtherRows(GroupId group, const NodeSet& members) const;
  std::optional<std::string> MissingRepair(GroupId group, const Configuration& members) const;
  std::optional<std::string> MissingInEra(GroupId group, const NodeSet& members) const;
  std::int64_t AheadOfTime() const;
  bool AreMembersDue(const Configuration& members) const;
  bool IsCompactionDue(const Raft& raft) const;
  bool IsAtRest(const Machine& machine) const;
  void LookAtStores(const Machine& machine);
  const Machine* LeaderOf(GroupId group) const;
  std::vector<NodeId> CoreMembers(GroupId group) const;
  // Those of them that have to answer clients.
  std::vector<NodeId> ServingMembers(GroupId group) const;
  bool CannotKnow(GroupId group, NodeId node) const;
  bool CouldLead(NodeId node, const std::vector<NodeId>& sees) const;
  std::vector<GroupId> Groups() const;
  bool AwaitsLeasesOrTrims();
  std::pair<std::uint64_t, std::uint64_t> Backlog() const;  // entries, chunks
  void Scan();
  void ScanContents();
  void ScanMachine(const Machine& machine, GroupId group);
  Machine& At(NodeId node) { return *machines_[shared_.EndpointOf(node)]; }
  const Machine& At(NodeId node) const { return *machines_[shared_.EndpointOf(node)]; }
  bool InCore(NodeId node) const;

  Shared& shared_;
  Wire& wire_;
  Machines& machines_;
  Clients& clients_;
  Injector& injector_;
  const std::int64_t max_wait_ns_;
  std::int64_t waiting_since_ = 0;
  LivenessBounds bounds_;
  Phase phase_ = Phase::kChaos;
  std::vector<NodeId> core_;
  bool had_leader_ = false;
  std::int64_t deadline_ = 0;
  std::int64_t busy_until_ = 0;  // what disks of the core and of leaders had begun before
  std::int64_t catch_up_ns_ = 0;
  std::int64_t convergence_ns_ = 0;
  std::int64_t space_known_at_ = 0;  // by then the core knows that its disks have space again
  std::int64_t serving_since_ = 0;
  std::map<GroupId, Term> terms_;  // as the serve phase began
  std::int64_t poll_ns_ = 0;
  std::map<GroupId, Term> led_terms_;  // at the last look that found a leader
  std::int64_t scrub_at_ = 0;
  CalmWatch calm_;
  SoundBounds sound_bounds_;
  StandstillWatch standstill_;
  SwitchWatch switches_;
  ResourceMeter meter_;
  ServingMonitor serving_monitor_{shared_, machines_, wire_.net()};
  AvailabilityMonitor availability_{shared_, machines_, shared_.config};
  std::vector<std::uint64_t> boots_;     // at the last look, by node
  std::vector<std::uint64_t> troubles_;  // of the links, by pair
  std::optional<std::int64_t> calm_span_;
  Choice core_choice_;
  std::size_t cores_tried_ = 0;  // of those that are written
  std::optional<FinalChecks> final_checks_;
  Counters scenario_marks_;
};

}  // namespace quorate::sim
