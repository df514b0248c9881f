#include "sim/phases/phases.h"

#include <algorithm>
#include <limits>
#include <utility>

#include <map>
#include "absl/strings/str_cat.h"
#include "sim/check/late_writes.h"
#include "sim/machine/divergence.h"
#include "sim/phases/silent_divergence.h"

namespace quorate::sim {
namespace {

enum class PhaseStep : std::uint64_t { kHeal, kLook };

// One namespace may need a verdict on a hole, a transfer, an election and a snapshot, several times over.
constexpr std::int64_t kRepairRounds = 4;

bool SnapshotWaits(const Machine& machine) {
  if (!machine.serving()) return false;
  const GroupMap& groups = machine.replica()->groups();
  return std::any_of(groups.begin(), groups.end(), [](const auto& one) {
    const std::optional<Incoming>& incoming = one.second.incoming();
    return incoming && incoming->phase == InstallPhase::kWaiting;
  });
}

}  // namespace

Phases::Phases(Shared& shared, Wire& wire, Machines& machines, Clients& clients, Injector& injector,
               std::int64_t max_wait_ns)
    : shared_(shared),
      wire_(wire),
      machines_(machines),
      clients_(clients),
      injector_(injector),
      max_wait_ns_(max_wait_ns),
      bounds_(shared.config.script ? BoundsOf(*shared.config.script) : BoundsOf(shared.config)),
      calm_(shared.verdicts),
      sound_bounds_(SoundBoundsOf(shared.config)),
      standstill_(shared.verdicts, shared.nodes,
                  {.span = sound_bounds_.span_ns, .most_terms = sound_bounds_.most_terms}),
      switches_(shared.verdicts, SwitchLimitsOf(shared.config)),
      meter_(shared),
      boots_(shared.nodes),
      troubles_(shared.nodes * shared.nodes),
      core_choice_(shared.seed, "run.core", kWholeRun) {
  poll_ns_ = std::max<std::int64_t>(shared.config.cluster.options.heartbeat.ns / 2, 1'000'000);
}

void Phases::HealAt(std::int64_t at) {
  Event event;
  event.kind = EventKind::kPhase;
  event.a = static_cast<std::uint64_t>(PhaseStep::kHeal);
  shared_.queue.Push(at, event);
}

void Phases::EndChaos() { HealAt(shared_.now()); }

void Phases::Start() {
  if (!shared_.config.has_programs())
    HealAt(std::max<std::int64_t>(shared_.config.time.horizon_ns, 1));
  calm_span_ = shared_.config.script ? CalmSpan(*shared_.config.script) : CalmSpan(shared_.config);
  if (shared_.config.network.bandwidth != 0 || shared_.config.disk.capacity_bytes != 0)
    calm_span_.reset();
  wire_.net().SetPatience(sound_bounds_.latency_ns);
  for (const std::unique_ptr<Machine>& machine : machines_) {
    machine->disk().SetPatience(sound_bounds_.disk_ns);
  }
  PollAgain(LookEvery());
}

void Phases::PollAgain(std::int64_t after) {
  Event event;
  event.kind = EventKind::kPhase;
  event.a = static_cast<std::uint64_t>(PhaseStep::kLook);
  event.life = static_cast<std::uint32_t>(phase_);
  shared_.queue.Push(shared_.now() + after, event);
}

void Phases::OnEvent(const Event& event) {
  if (event.a == static_cast<std::uint64_t>(PhaseStep::kHeal)) {
    EnterHealing();
  } else if (event.life == static_cast<std::uint32_t>(phase_)) {
    Look();
    if (shared_.verdicts.found() && shared_.trace.textual()) TraceReplicas();
  }
}

// A liveness failure has no last event that explains it, so the trace ends with the state of every node.
void Phases::TraceReplicas() const {
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (!machine->serving()) continue;
    const Replica& replica = *machine->replica();
    for (const auto& [group, raft] : replica.groups()) {
      const ModeState& mode = raft.mode();
      std::string line = absl::StrCat("state of ", NodeName(machine->id()), ": ", raft.Render());
      if (group != kSystemGroup) {
        absl::StrAppend(&line, " ", NameOf(mode.mode), " era=", mode.era, " ", NameOf(mode.phase),
                        raft.replays() ? " replays" : "", raft.needs_state() ? " needs-state" : "");
      }
      if (const Era* era = replica.era(group); era != nullptr)
        absl::StrAppend(&line, " holds=", Render(era->logs().have()),
                        " shows=", Render(era->logs().merged()));
      shared_.trace.Say(line);
    }
  }
}

bool Phases::InCore(NodeId node) const {
  return std::find(core_.begin(), core_.end(), node) != core_.end();
}

// ---- healing -------------------------------------------------------------------------------------------

void Phases::EnterHealing() {
  injector_.Freeze();
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (machine->space() != Space::kEnough || machine->headroom_bytes())
      machine->SetSpace(Space::kEnough);
  }
  if (shared_.config.has_weaker_promise()) return EnterAftermath();
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (shared_.budget.Is(shared_.EndpointOf(machine->id()), Hurt::kDamaged) &&
        machine->disk_faults().ReadsIntact())
      StartAnew(*machine);
  }
  do {
    ChooseCore();
    if (core_.empty()) {
      shared_.verdicts.Report(Check::kLeaderInTime, "every node has lost its disk");
      phase_ = Phase::kDone;
      return;
    }
    // A node that lost its map counts towards no quorum, but the core has to repair it.
    for (const std::unique_ptr<Machine>& machine : machines_) {
      // If its log is damaged too, it can still hold the entries that the others need.
      const bool is_copy =
          shared_.has_repairable_damage && machine->disk_faults().has_lost_states();
      if (is_copy || machine->disk_faults().CanRebuild()) core_.push_back(machine->id());
    }
    std::sort(core_.begin(), core_.end());
    for (const NodeId node : core_) HealNode(At(node));
    // A store that turns out to be damaged only now: choose anew without it.
  } while (
      std::any_of(core_.begin(), core_.end(), [this](NodeId node) { return At(node).damaged(); }));
  HealLinks();
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (!InCore(machine->id())) Place(*machine, ChoosePlace(*machine));
  }
  clients_.Hold(core_);
  EnterElect();
}

void Phases::EnterAftermath() {
  for (const std::unique_ptr<Machine>& machine : machines_) {
    core_.push_back(machine->id());
    HealNode(*machine);
    waiting_since_ = std::max({waiting_since_, shared_.now(), machine->disk().busy_until()});
  }
  HealLinks();
  clients_.Hold(core_);
  const auto [entries, chunks] = Backlog();
  deadline_ = waiting_since_ +
              kRepairRounds *
                  (bounds_.leader_ns + ConvergenceBound(bounds_, shared_.config, entries, chunks));
  phase_ = Phase::kAftermath;
  PollAgain(waiting_since_ - shared_.now() + bounds_.leader_ns);
}

bool Phases::LookAtAftermath() {
  const std::optional<std::string> divergence = FindSilentDivergence(machines_);
  ExpectBy(Check::kDivergenceRaisesAlarm, divergence, deadline_);
  if (divergence && shared_.now() < deadline_) return false;
  if (clients_.programs() == nullptr) return true;
  if (serving_since_ == 0) {
    serving_since_ = shared_.now();
    clients_.Serve(bounds_.operation_ns);
  }
  return clients_.programs()->has_ended();
}

void Phases::EnterElect() {
  const bool repairs = (shared_.has_repairable_damage || shared_.has_restored_origins ||
                        shared_.budget.CountOf(Hurt::kRecovering) > 0) &&
                       phase_ == Phase::kChaos;
  phase_ = repairs ? Phase::kRepair : Phase::kElect;
  // What disks had begun before ends when it was to end: whoever leads now may have to give way to it, outside the
  // core, too.
  busy_until_ = shared_.now();
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (InCore(machine->id()) || machine->LeadsAny())
      busy_until_ = std::max(busy_until_, machine->disk().busy_until());
  }
  waiting_since_ = busy_until_;
  deadline_ = busy_until_ + bounds_.leader_ns;
  const auto [entries, chunks] = Backlog();
  catch_up_ns_ = ConvergenceBound(bounds_, shared_.config, entries, chunks);
  if (repairs) deadline_ += kRepairRounds * (bounds_.leader_ns + catch_up_ns_) + AheadOfTime();
  if (shared_.trace.textual()) {
    std::string names;
    for (const NodeId node : core_) names += " " + NodeName(node);
    shared_.trace.Say("the core is healed:" + names);
  }
  PollAgain(poll_ns_);
}

void Phases::ExpectBy(Check check, const std::optional<std::string>& missing,
                      std::int64_t deadline) {
  shared_.edges.OnDue(check, missing, shared_.now(), DueAt(deadline));
}

std::int64_t Phases::DueAt(std::int64_t deadline) const {
  return max_wait_ns_ > 0 ? std::min(deadline, waiting_since_ + max_wait_ns_) : deadline;
}

void Phases::CheckStatesAreKept() {
  const auto was_hit = [](const auto& machine) { return !machine->disk().hit_states().empty(); };
  if (std::ranges::none_of(machines_, was_hit)) return;
  for (const auto& machine : machines_) machine->disk_faults().CheckStatesAreKept();
}

std::optional<std::string> Phases::MissingSeal() const {
  const auto is_down = [this](const PeerReport& peer) {
    return !InCore(peer.node) || !At(peer.node).serving();
  };
  for (const GroupId group : Groups()) {
    for (const NodeId node : core_) {
      const Era* const era = At(node).serving() ? At(node).replica()->era(group) : nullptr;
      // Without one of the members, old logs may have to wait.
      if (era == nullptr || !shared_.members.IsSureMember(group, node) ||
          !era->reports().AreAllUp() || std::ranges::any_of(era->reports().peers(), is_down))
        continue;
      const auto& listed = era->logs().have().origins();
      const auto origin_of = [](const OriginAt& at) { return at.origin.origin; };
      if (std::ranges::adjacent_find(listed, {}, origin_of) != listed.end())
        return absl::StrCat("n", node.value(), " still has the logs ", Render(era->logs().have()),
                            " of group ", group.value());
    }
  }
  return std::nullopt;
}

std::optional<std::string> Phases::MissingRecovery() const {
  for (const NodeId node : core_) {
    if (!IsRecovering(node) || !At(node).serving()) continue;
    for (const GroupId group : Groups()) {
      const Raft* const raft = At(node).replica()->group(group);
      if (!shared_.members.IsSureMember(group, node) || CannotKnow(group, node)) continue;
      // Only a watermark or a new entry ends the unlimited wait of a rolled-back node in an eventual namespace.
      if (raft != nullptr && raft->recovery().is_waiting() && raft->mode().mode == Mode::kEventual)
        continue;
      if (shared_.invariants.IsRecovering(node, group) ||
          (raft != nullptr && raft->recovery().may_have_forgotten()))
        return absl::StrCat(NodeName(node), " is still recovering in group ", group.value());
    }
  }
  return std::nullopt;
}

// A replica waits for the writes that a connected peer has reported, so the connections to unreachable nodes time out first.
std::optional<std::string> Phases::MissingReadiness() {
  for (const GroupId group : Groups()) {
    for (const NodeId node : ServingMembers(group)) {
      Machine& machine = At(node);
      const char* const why =
          machine.host()->health().WhyNotReady(*machine.replica(), group, machine.now().mono);
      if (why == nullptr) continue;
      const Endpoint here = shared_.EndpointOf(node);
      for (const auto& other : machines_) {
        const Endpoint there = shared_.EndpointOf(other->id());
        const bool is_reachable = other->serving() && !other->paused() &&
                                  !wire_.net().IsCut(here, there) &&
                                  !wire_.net().IsCut(there, here);
        if (!is_reachable && machine.replica()->IsLinkedWith(other->id()))
          machine.Disconnect(other->id());
      }
      return absl::StrCat("group ", group.value(), ": ", NodeName(node), " is not ready: ", why);
    }
  }
  return std::nullopt;
}

void Phases::LookForSplitVotes() {
  for (const auto& [group, term] : CoreTerms()) {
    Term& led = led_terms_.try_emplace(group, term).first->second;
    const Invariants& seen = shared_.invariants;
    if (seen.WithoutSkips(group, term) > Next(seen.WithoutSkips(group, led)))
      shared_.split_vote_at[group] = shared_.now();
    const Machine* const leader = LeaderOf(group);
    if (leader != nullptr) led = leader->replica()->group(group)->term();
  }
}

bool Phases::LookAtRepair() {
  CheckStatesAreKept();
  if (std::erase_if(core_, [this](NodeId node) { return At(node).damaged(); }) > 0) {
    ExpectBy(Check::kRepairInTime,
             core_.empty() ? std::optional("every node has stopped") : std::nullopt, 0);
    if (!core_.empty()) clients_.UseOnly(core_);
    return false;
  }
  const bool scrubs = shared_.now() >= scrub_at_;
  if (scrubs)
    scrub_at_ = shared_.now() + 4 * shared_.config.cluster.options.election_timeout_max.ns;
  std::optional<std::string> missing;
  for (const NodeId node : core_) {
    Machine& machine = At(node);
    // A node that was removed from a namespace gets no snapshot of it.
    const std::vector<GroupId> groups = Groups();
    const auto is_member = [&](GroupId group) { return shared_.members.IsSureMember(group, node); };
    const auto has_bad_block = [&](GroupId group) {
      return is_member(group) && machine.disk_faults().damage().IsInState(group);
    };
    // It may be added again later, and must not bring an unnoticed bad block along.
    const auto is_damaged = [&](GroupId group) {
      return machine.disk_faults().damage().IsInState(group);
    };
    if (scrubs && !std::ranges::all_of(groups, is_member) &&
        std::ranges::any_of(groups, is_damaged))
      machine.StartScrub();
    if (std::ranges::all_of(groups, is_member) ? !machine.NeedsRepair()
                                               : std::ranges::none_of(groups, has_bad_block))
      continue;
    missing = NodeName(node) + " has not repaired its damage";
    if (scrubs) machine.StartScrub();
  }
  ExpectBy(Check::kRepairInTime, missing, deadline_);
  if (missing) return false;
  if (std::ranges::any_of(core_,
                          [this](NodeId node) { return At(node).disk_faults().was_restored(); })) {
    missing = MissingRecovery();
    ExpectBy(Check::kRecoveryEnds, missing, deadline_);
  }
  if (missing || !shared_.has_restored_origins) return !missing;
  missing = MissingSeal();
  ExpectBy(Check::kLogsConverge, missing, deadline_);
  return !missing;
}

// ---- what is due ---------------------------------------------------------------------------------------

std::vector<GroupId> Phases::Groups() const {
  std::vector<GroupId> groups;
  for (const NodeId node : core_) {
    if (!At(node).serving()) continue;
    for (const auto& [group, raft] : At(node).replica()->groups()) {
      // Nobody waits for a group whose namespace was dropped: it goes where that is applied.
      if (shared_.catalogue.IsGone(group)) continue;
      if (std::find(groups.begin(), groups.end(), group) == groups.end()) groups.push_back(group);
    }
  }
  std::sort(groups.begin(), groups.end());
  return groups;
}

const Machine* Phases::LeaderOf(GroupId group) const {
  const Machine* leader = nullptr;
  Term term;
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (!machine->Leads(group) || machine->paused()) continue;
    const Term its = machine->replica()->group(group)->term();
    if (leader != nullptr && its <= term) continue;
    leader = machine.get();
    term = its;
  }
  return leader;
}

// Only the catalogue tells a node that a namespace exists. A node that `change_members` has added to a namespace, and that is
// not a member of the system group, never receives it. Requires: the node serves.
bool Phases::CannotKnow(GroupId group, NodeId node) const {
  return At(node).replica()->group(group) == nullptr &&
         !shared_.members.MayBeMember(kSystemGroup, node);
}

// As its leader sees it; nobody leads: who is one for sure.
std::vector<NodeId> Phases::CoreMembers(GroupId group) const {
  const Machine* leader = LeaderOf(group);
  std::vector<NodeId> members;
  for (const NodeId node : core_) {
    const bool is_member = leader == nullptr
                               ? shared_.members.IsSureMember(group, node)
                               : leader->replica()->group(group)->configuration().IsMember(node);
    if (is_member && !CannotKnow(group, node)) members.push_back(node);
  }
  // Who is about to go serves nobody soon, unless who is to come cannot.
  const auto stays = [this](NodeId node) { return shared_.catalogue.model().IsWanted(node); };
  if (std::any_of(members.begin(), members.end(), stays))
    std::erase_if(members, [&](NodeId node) { return !stays(node); });
  return members;
}

std::vector<NodeId> Phases::ServingMembers(GroupId group) const {
  std::vector<NodeId> members = CoreMembers(group);
  // Nodes outside the core can still outvote a diverged replica, and then it must refuse requests.
  const auto has_diverged = [&](NodeId node) {
    const Raft* raft = At(node).replica()->group(group);
    return shared_.invariants.eras().IsSpoiled(node, group) ||
           (raft != nullptr && HasDiverged(*raft, At(node).disk().map));
  };
  if (!std::all_of(members.begin(), members.end(), has_diverged))
    std::erase_if(members, has_diverged);
  return members;
}

// Whether `node` and those that it sees are a quorum of some group, or of half a joint state of it.
bool Phases::CouldLead(NodeId node, const std::vector<NodeId>& sees) const {
  const auto in = [&](NodeId voter) {
    return voter == node || std::find(sees.begin(), sees.end(), voter) != sees.end();
  };
  for (const GroupId group : shared_.members.groups()) {
    for (const NodeSet& voters : shared_.members.VoterSets(group)) {
      if (Contains(voters, node) && HasMajority(voters, in)) return true;
    }
  }
  return false;
}

std::optional<std::string> Phases::MissingLeader() const {
  for (const NodeId node : core_) {
    if (!At(node).serving()) return NodeName(node) + " does not serve";
  }
  for (const GroupId group : Groups()) {
    const std::string name = "group " + std::to_string(group.value());
    // Who lags learns of a namespace that was born meanwhile when it converges.
    const bool everywhere = std::all_of(core_.begin(), core_.end(), [&](NodeId node) {
      return At(node).replica()->group(group) != nullptr ||
             !shared_.members.IsSureMember(group, node) || CannotKnow(group, node);
    });
    if (!everywhere && phase_ == Phase::kElect) continue;
    const Machine* leader = LeaderOf(group);
    if (leader == nullptr) return name + " has no leader";
    const Raft& raft = *leader->replica()->group(group);
    if (raft.commit() < raft.leadership()->barrier) return name + ": the barrier is not committed";
    for (const NodeId node : core_) {
      const Raft* other = At(node).replica()->group(group);
      if (!raft.configuration().IsMember(node) || CannotKnow(group, node)) continue;
      if (other == nullptr) return name + " is not known at " + NodeName(node);
      if (other->needs_state()) return name + ": " + NodeName(node) + " waits for another state";
      if (other->term() != raft.term() || other->leader() != leader->id()) {
        return name + ": " + NodeName(node) + " does not follow " + NodeName(leader->id());
      }
    }
    if (std::optional<std::string> odd = OtherRows(group, raft.configuration().Members()))
      return odd;
  }
  return std::nullopt;
}

// Every group has a leader, and a quorum of some has to get what it lacks before the barrier can be committed: that
// takes as long as there is to send, and the leader may stand outside the core.
bool Phases::LeadersCatchUp() const {
  bool catch_up = false;
  for (const GroupId group : Groups()) {
    const Machine* leader = LeaderOf(group);
    if (leader == nullptr) return false;
    const Raft& raft = *leader->replica()->group(group);
    catch_up = catch_up || raft.commit() < raft.leadership()->barrier;
  }
  return catch_up;
}

std::optional<std::string> Phases::MissingConvergence() const {
  if (!clients_.idle()) return "operations are open";
  if (std::optional<std::string> missing = MissingLeader()) return missing;
  for (const GroupId group : Groups()) {
    const std::string name = "group " + std::to_string(group.value());
    const Raft& leader = *LeaderOf(group)->replica()->group(group);
    if (leader.mode().phase != quorate::Phase::kSteady)
      return name + " is about to switch its mode: " + NameOf(leader.mode().phase);
    const Configuration& members = leader.configuration();
    if (leader.configuration_index() > leader.commit() || (members.joint() && members.auto_leave))
      return name + " is in the midst of a change of members: " + quorate::Render(members);
    if (AreMembersDue(members))
      return name + " does not come to the members that are wanted: " + quorate::Render(members);
    for (const NodeId node : core_) {
      if (!members.IsMember(node)) continue;  // it may have been left behind
      if (CannotKnow(group, node)) continue;
      const Raft& raft = *At(node).replica()->group(group);
      const EntryId last = raft.log().last();
      if (last != leader.log().last() || raft.commit() != last.index ||
          raft.applied() != last.index) {
        const char* const lag = last != leader.log().last()   ? "log"
                                : raft.commit() != last.index ? "commit index"
                                                              : "applied index";
        return name + ": the " + lag + " of " + NodeName(node) + " lags: it holds " +
               std::to_string(last.index.value()) + ", committed " +
               std::to_string(raft.commit().value()) + ", applied " +
               std::to_string(raft.applied().value()) + ", the leader holds " +
               std::to_string(leader.log().last().index.value());
      }
      const StateMachine* machine = At(node).host()->machine(group);
      if (machine != nullptr && machine->applied().index != last.index)
        return name + ": work is left";
      if (IsCompactionDue(raft)) return name + ": " + NodeName(node) + " keeps its whole log";
      if (auto owed = shared_.invariants.late_writes().Unsettled(node, group)) return owed;
    }
  }
  for (const GroupId group : Groups()) {
    const Configuration& members = LeaderOf(group)->replica()->group(group)->configuration();
    if (std::optional<std::string> missing = MissingInEra(group, members.Members())) return missing;
    if (std::optional<std::string> missing = MissingRepair(group, members)) return missing;
  }
  for (const NodeId node : core_) {
    if (!IsAtRest(At(node))) return NodeName(node) + " has work left";
    const ClusterClock& clock = At(node).replica()->clock();
    if (!clock.verified() && clock.starts_soon()) return NodeName(node) + " waits for cluster time";
  }
  return std::nullopt;
}

// Who has other rows of an eventual namespace than most members at the same place has to find that, and to get others. What
// was copied from another one is no witness beside it, and what a spoiled one has passed on nobody can tell from what is right.
std::optional<std::string> Phases::OtherRows(GroupId group, const NodeSet& members) const {
  if (shared_.invariants.eras().IsPassedOn(group)) return std::nullopt;
  const auto machine_of = [&](NodeId node) { return At(node).host()->machine(group); };
  const auto are_at_one_place = [&](NodeId a, NodeId b) {
    const StateMachine* one = machine_of(a);
    const StateMachine* other = machine_of(b);
    return one != nullptr && other != nullptr && one->merged() == other->merged() &&
           one->applied() == other->applied() && one->mode() == other->mode();
  };
  for (const NodeId candidate : core_) {
    if (At(candidate).replica()->era(group) == nullptr || !Contains(members, candidate)) continue;
    NodeSet witnesses;
    std::optional<NodeId> odd;
    for (const NodeId node : core_) {
      if (!Contains(members, node) || !are_at_one_place(node, candidate)) continue;
      const Raft& raft = *At(node).replica()->group(group);
      const NodeId rows_of = raft.rows_of();
      if (machine_of(node)->row_digest() != machine_of(candidate)->row_digest()) {
        // No other node can lead and send the only voter a snapshot.
        if (raft.configuration().incoming != NodeSet{node}) odd = node;
      } else {
        Insert(witnesses, rows_of == NodeId() ? node : rows_of);
      }
    }
    if (odd && 2 * witnesses.size() > members.size())
      return absl::StrCat("group ", group.value(), ": ", NodeName(*odd), " has rows with digest ",
                          machine_of(*odd)->row_digest().value, "; expected ",
                          machine_of(candidate)->row_digest().value, ", as on ",
                          NodeName(candidate), " and most others");
  }
  return std::nullopt;
}

// A strong replica that the core can outvote has to be repaired.
std::optional<std::string> Phases::MissingRepair(GroupId group,
                                                 const Configuration& members) const {
  if (!shared_.invariants.HasDiverged(group)) return std::nullopt;
  std::vector<ReplicaOnDisk> replicas;
  for (const NodeId node : core_) {
    const Replica& replica = *At(node).replica();
    const Raft* raft = replica.group(group);
    if (raft != nullptr && members.IsMember(node) && raft->mode().mode == Mode::kStrong)
      replicas.push_back({raft, &At(node).disk().map});
  }
  const std::optional<NodeId> diverged = FindUnrepaired(replicas, members);
  if (!diverged) return std::nullopt;
  return "group " + std::to_string(group.value()) + ": " + NodeName(*diverged) +
         " has diverged from the majority and is not repaired";
}

// Everybody in the core holds and shows the same entries of an eventual namespace.
std::optional<std::string> Phases::MissingInEra(GroupId group, const NodeSet& members) const {
  const Era* first = nullptr;
  for (const NodeId node : core_) {
    const Era* era = At(node).replica()->era(group);
    if (era == nullptr || !Contains(members, node)) continue;
    const std::string name = "group " + std::to_string(group.value()) + ": " + NodeName(node);
    if (first == nullptr) first = era;
    if (era->logs().merged() != first->logs().have() || era->logs().have() != first->logs().have())
      return name + " holds " + Render(era->logs().have()) + " and shows " +
             Render(era->logs().merged()) + ", another one holds " + Render(first->logs().have());
    if (era->pending() > 0) return name + " has requests open";
    // Quorum reads and writes use the links between followers, which may reconnect after the election.
    for (const NodeId peer : core_) {
      if (peer != node && Contains(members, peer) && !At(node).replica()->IsLinkedWith(peer))
        return name + " is not connected to " + NodeName(peer);
    }
  }
  return std::nullopt;
}

// How far the latest stamp of an eventual namespace lies ahead of the time that the core agrees on: entries wait for it.
std::int64_t Phases::AheadOfTime() const {
  std::int64_t latest = 0;
  std::int64_t now = std::numeric_limits<std::int64_t>::max();
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (!machine->serving()) continue;
    if (InCore(machine->id()))
      now = std::min(now, machine->replica()->clock().DateAt(machine->now()).ns);
    for (const GroupId group : Groups()) {
      const Era* era = machine->replica()->era(group);
      if (era != nullptr) latest = std::max(latest, DateOf(era->clock().last()).ns);
    }
  }
  return latest > now ? latest - now : 0;
}

// Nothing waits to be written, done or taken over: what the stores hold now is what they are to hold.
bool Phases::IsAtRest(const Machine& machine) const {
  const auto& groups = machine.replica()->groups();
  return !machine.host()->HasWork() && machine.host()->held().applies == 0 &&
         std::none_of(groups.begin(), groups.end(), [&](const auto& one) {
           const auto& [group, raft] = one;
           // Nobody goes on sending a state to who was put out meanwhile.
           const bool is_coming =
               raft.incoming().has_value() && shared_.members.MayBeMember(group, machine.id());
           // Nor is who was put out of the cluster told what became of a namespace.
           return shared_.catalogue.IsGone(group)
                      ? shared_.members.IsSureMember(kSystemGroup, machine.id())
                      : is_coming;
         });
}

// The core has every member that joins or leaves, unless it is lost, and a majority of the voters at every step.
bool Phases::AreMembersDue(const Configuration& members) const {
  const CatalogueModel& model = shared_.catalogue.model();
  const CatalogueModel::Members& wanted = model.MembersAt(model.applied());
  if (wanted.empty()) return false;
  NodeSet all = members.Members();
  for (const auto& one : wanted) Insert(all, one.first);
  // The system group finishes last, so it waits for a node that is still joining any namespace.
  const auto votes_everywhere = [&](NodeId node) {
    return std::ranges::all_of(shared_.members.groups(), [&](GroupId group) {
      return shared_.catalogue.IsGone(group) ||
             std::ranges::all_of(shared_.members.VoterSets(group),
                                 [&](const NodeSet& voters) { return Contains(voters, node); });
    });
  };
  std::size_t staying_in_core = 0;
  std::size_t staying_outside = 0;
  for (const NodeId node : all) {
    const bool stays = wanted.contains(node) && votes_everywhere(node);
    if (!InCore(node) && !stays && (wanted.contains(node) || !model.IsLost(node))) return false;
    if (stays) ++(InCore(node) ? staying_in_core : staying_outside);
  }
  const auto outside = static_cast<std::size_t>(
      std::ranges::count_if(all, [this](NodeId node) { return !InCore(node); }));
  return (staying_outside == 0 || staying_in_core > outside) &&
         !(members.learners.empty() && members.incoming.size() == wanted.size() &&
           std::all_of(members.incoming.begin(), members.incoming.end(),
                       [&](NodeId node) { return wanted.contains(node); }));
}

// Whether the log is longer than it may stay once everything is applied. A leader may be sending a state to
// somebody outside the core, and keeps what lies behind that.
bool Phases::IsCompactionDue(const Raft& raft) const {
  const Options& options = shared_.config.cluster.options;
  std::uint64_t most = options.snapshot_every;
  if (raft.group() != kSystemGroup)
    most += raft.leads() ? options.KeptForLagging() : options.log_keep;
  if (const Leader* leader = raft.leadership()) {
    const auto catches_up = [](const Progress& peer) { return peer.catch_up.has_value(); };
    if (leader->view || std::any_of(leader->peers.begin(), leader->peers.end(), catches_up))
      return false;
  }
  return raft.applied() > raft.log().start().entry.index + Count(most);
}

std::pair<std::uint64_t, std::uint64_t> Phases::Backlog() const {
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (machine->running()) {
      for (const auto& [group, raft] : machine->replica()->groups()) {
        entries += raft.log().last().index.value();
        const Era* era = machine->replica()->era(group);
        if (era == nullptr) continue;
        for (const OriginAt& at : era->logs().have().origins()) entries += at.seq.value();
      }
    }
    std::uint64_t own = 0;
    for (const auto& [key, value] : machine->disk().map.rows()) own += key.size() + value.size();
    bytes = std::max(bytes, own);
  }
  return {entries, bytes / shared_.config.cluster.options.snapshot_chunk_bytes + 4};
}

void Phases::EnterConverge(Phase phase) {
  phase_ = phase;
  clients_.Hold(core_);
  const auto [entries, chunks] = Backlog();
  deadline_ = shared_.now() + ConvergenceBound(bounds_, shared_.config, entries, chunks) +
              std::max(shared_.config.workload.timeout_ns, bounds_.operation_ns) + AheadOfTime();
  convergence_ns_ = deadline_ - shared_.now();
  waiting_since_ = shared_.now();
  PollAgain(poll_ns_);
}

// A leader learns that a follower has space again from the reply to one heartbeat, and tells the followers with the next.
// Until then, nodes rightly refuse writes.
std::int64_t Phases::TimeToReportSpace() const {
  const bool has_lacked_space =
      std::any_of(machines_.begin(), machines_.end(),
                  [](const auto& machine) { return machine->has_lacked_space(); });
  return has_lacked_space ? 2 * (shared_.config.cluster.options.heartbeat.ns + bounds_.round_ns)
                          : 0;
}

// Each of these steps gets as long as the convergence that follows them.
bool Phases::AwaitsLeasesOrTrims() {
  const std::int64_t grace_ns = 2 * shared_.config.cluster.options.election_timeout_max.ns;
  bool awaits = false;
  for (const GroupId group : Groups())
    awaits |= shared_.leases.AwaitsLeader(group, shared_.now(), convergence_ns_ + grace_ns);
  return awaits;
}

void Phases::Look() {
  const bool late = shared_.now() >= deadline_;
  if (phase_ == Phase::kServe || phase_ == Phase::kSettle) LookForSplitVotes();
  switch (phase_) {
    case Phase::kChaos:
      LookAtChaos();
      return;
    case Phase::kRepair:
      if (!LookAtRepair()) break;
      return EnterElect();
    case Phase::kElect: {
      const std::optional<std::string> missing = MissingLeader();
      // A snapshot of an eventual era waits for the writes that it contains, and a write from the future waits for its time.
      const bool waits = std::any_of(core_.begin(), core_.end(),
                                     [this](NodeId node) { return SnapshotWaits(At(node)); });
      if (waits && AheadOfTime() > shared_.config.cluster.options.era.clock.bound.ns)
        deadline_ = std::max(deadline_, shared_.now() + bounds_.leader_ns);
      ExpectBy(Check::kLeaderInTime, missing, deadline_ + (LeadersCatchUp() ? catch_up_ns_ : 0));
      if (missing || shared_.now() < busy_until_) break;
      space_known_at_ = shared_.now() + TimeToReportSpace();
      return EnterConverge(Phase::kConverge);
    }
    case Phase::kConverge:
    case Phase::kSettle: {
      // The time for convergence begins when the last request of a connection has ended.
      if (!clients_.Drain(bounds_.operation_ns)) return EnterConverge(phase_);
      // Servers keep writing and renewing their leases, so convergence is due only when they have ended.
      const bool has_servers = clients_.programs() != nullptr && clients_.programs()->has_servers();
      if (!has_servers && AwaitsLeasesOrTrims()) return EnterConverge(phase_);
      std::optional<std::string> missing = MissingConvergence();
      if (has_servers && late) missing.reset();
      if (!missing && phase_ == Phase::kSettle) missing = MissingReadiness();
      ExpectBy(Check::kConvergenceInTime, missing, deadline_);
      if (!missing && shared_.now() >= space_known_at_) {
        if (phase_ == Phase::kSettle) return EnterFinal();
        phase_ = Phase::kServe;
        deadline_ = shared_.now() + shared_.config.time.serve_ns;
        serving_since_ = shared_.now();
        led_terms_ = terms_ = CoreTerms();
        for (const GroupId group : Groups()) clients_.AskOnly(group, ServingMembers(group));
        clients_.Serve(bounds_.operation_ns);
        break;
      }
      break;
    }
    case Phase::kServe:
      if (clients_.programs() != nullptr ? clients_.programs()->has_ended() : late) {
        LookAtTerms();
        return EnterConverge(Phase::kSettle);
      }
      break;
    case Phase::kFinal:
      if (final_checks_ && !final_checks_->Poll()) return PollAgain(poll_ns_ / 2);
      phase_ = Phase::kDone;
      return;
    case Phase::kAftermath:
      if (!LookAtAftermath()) break;
      if (std::ranges::any_of(
              core_, [this](NodeId node) { return At(node).disk_faults().was_restored(); }) &&
          std::ranges::all_of(Groups(),
                              [this](GroupId group) { return LeaderOf(group) != nullptr; }))
        Mark(shared_, "old_disk.cluster_served_again");
      ScanContents();
      phase_ = Phase::kDone;
      return;
    case Phase::kDone:
      return;
  }
  PollAgain(poll_ns_);
}

std::map<GroupId, Term> Phases::CoreTerms() const {
  std::map<GroupId, Term> terms;
  for (const NodeId node : core_) {
    if (!At(node).serving()) continue;
    for (const auto& [group, raft] : At(node).replica()->groups()) {
      if (shared_.members.MayBeMember(group, node))
        terms[group] = std::max(terms[group], raft.term());
    }
  }
  return terms;
}

void Phases::LookAtTerms() {
  for (const auto& [group, after] : CoreTerms()) {
    const auto before = terms_.find(group);
    if (before == terms_.end()) continue;
    shared_.edges.OnTermSpan({.group = group,
                              .before = shared_.invariants.WithoutSkips(group, before->second),
                              .after = shared_.invariants.WithoutSkips(group, after),
                              .span = shared_.now() - serving_since_,
                              .patience = shared_.config.cluster.options.election_timeout_max.ns});
  }
}

void Phases::LookAtChaos() {
  had_leader_ = had_leader_ || std::ranges::any_of(machines_, [](const auto& machine) {
                  return machine->Leads(kDefaultNamespace);
                });
  meter_.Measure(machines_);
  if (shared_.has_repairable_damage) CheckStatesAreKept();
  LookAtCalm();
  if (shared_.nodes <= StandstillWatch::kMostNodes) {
    const Soundness sound = TakeSoundness();
    LookForStandstill(sound);
    LookAtSwitches(sound);
    availability_.OnLook(sound);
    serving_monitor_.OnLook(sound);
  }
  PollAgain(LookEvery());
}

}  // namespace quorate::sim
