#include "engine/service/host_view.h"

#include <algorithm>
#include <utility>

#include "engine/health/route.h"
#include "engine/service/context.h"

namespace quorate {
namespace {

// After a forced new cluster, the catalogue's members are outdated until the next change.
bool HasForcedMembers(const Replica& replica) {
  return replica.group(kSystemGroup)->configuration().ordered_at > replica.catalogue().members_at();
}

// By the system group, which a member joins first and leaves last.
MemberState StateOfMember(const Replica& replica, NodeId node) {
  const MemberMap& wanted = replica.catalogue().members();
  if (!HasForcedMembers(replica) && !wanted.empty() && !wanted.contains(node))
    return MemberState::kLeaving;
  const bool votes = Contains(replica.group(kSystemGroup)->configuration().incoming, node);
  return votes ? MemberState::kMember : MemberState::kJoining;
}

GroupStatus StatusOfRaft(const Raft& raft) {
  return {.leader = raft.leader(),
          .leader_changed_at = raft.leader_changed_at(),
          .term = raft.term(),
          .commit = raft.commit(),
          .applied = raft.applied(),
          .mode = raft.mode().mode,
          .leads = raft.leads(),
          .is_loading = raft.replays(),
          .is_being_repaired = raft.refuses_clients()};
}

class HostView final : public NodeView {
 public:
  HostView(const Host& host, const Now& now) : host_(host), replica_(host.replica()), now_(now) {}

  NodeId self() const override { return replica_.self(); }
  BootNumber boot() const override { return replica_.boot(); }
  TxnClock clock() const override { return service::ClockOf(replica_, now_); }
  TxnClock read_clock() const override {
    return {replica_.clock().ReadTimeAt(now_.mono), catalogue().calendar().offset_ms};
  }
  std::vector<Alarm> Alarms(const ProcessFacts& process) const override {
    return host_.health().Alarms(replica_, now_, process);
  }
  const char* WhyNodeNotReady() const override {
    return HealthMonitor::WhyNodeNotReady(replica_, now_.mono);
  }

  std::uint64_t cluster_name_digest() const override { return replica_.identity().cluster; }
  ClusterVersion cluster_version() const override { return replica_.cluster_version(); }
  bool IsLinkedWith(NodeId peer) const override { return replica_.IsLinkedWith(peer); }
  NodeSet UnavailableMembers() const override { return replica_.UnavailableMembers(now_.mono); }
  std::optional<MembershipStatus> Membership() const override {
    const Raft* const system = replica_.group(kSystemGroup);
    if (system == nullptr || !system->configuration().IsValid()) return std::nullopt;
    const bool is_leaving = StateOfMember(replica_, self()) == MemberState::kLeaving;
    MembershipStatus status{replica_.removal().is_removed() ||
                            (is_leaving && system->leader() == NodeId())};
    NodeSet known = system->configuration().Members();
    for (const auto& wanted : catalogue().members()) {
      if (!HasForcedMembers(replica_)) Insert(known, wanted.first);
    }
    for (const NodeId id : known) status.members.push_back({id, StateOfMember(replica_, id)});
    for (const auto& [group, raft] : replica_.groups()) {
      if (!replica_.HasWantedMembers(raft)) status.behind.push_back(group);
    }
    status.pending = replica_.PendingMemberChange(now_.mono);
    return status;
  }
  std::optional<ClockReset> PlanClockReset() const override {
    const std::optional<Duration> median = replica_.clock().MedianError(now_);
    if (!median) return std::nullopt;
    const Duration skew = replica_.clock().OwnError(now_) - *median;
    const SetCalendar calendar = replica_.CalendarFromWallClock(now_);
    return ClockReset{calendar, catalogue().calendar().offset_ms - calendar.offset_ms, skew,
                      std::max(skew, Duration() - skew) > ClusterClock::kMaxSkew};
  }

  std::vector<NamespaceName> Namespaces() const override {
    std::vector<NamespaceName> all;
    for (const auto& [group, info] : catalogue().namespaces()) all.push_back({group, info.name});
    return all;
  }
  std::optional<GroupId> FindNamespace(std::string_view name) const override {
    GroupId group;
    return catalogue().Find(name, &group) == nullptr ? std::nullopt : std::optional(group);
  }
  std::string NameOf(GroupId group) const override { return catalogue().DisplayName(group); }
  // The catalogue has only the mode that the namespace was created in.
  std::optional<Mode> ModeOf(GroupId group) const override {
    const auto created = catalogue().namespaces().find(group);
    if (created == catalogue().namespaces().end()) return std::nullopt;
    const Raft* const raft = replica_.group(group);
    return raft == nullptr ? created->second.mode : raft->mode().mode;
  }
  bool IsDropped(GroupId group) const override { return catalogue().IsGone(group); }
  bool IsRestoring(GroupId group) const override { return catalogue().restores().contains(group); }
  bool HasLwwHashes(GroupId group) const override { return catalogue().HasLwwHashes(group); }

  std::vector<GroupId> Groups() const override {
    std::vector<GroupId> all;
    for (const auto& one : replica_.groups()) all.push_back(one.first);
    return all;
  }
  std::optional<GroupStatus> StatusOf(GroupId group) const override {
    const Raft* const raft = replica_.group(group);
    return raft == nullptr ? std::nullopt : std::optional(StatusOfRaft(*raft));
  }
  std::optional<GroupDetails> DetailsOf(GroupId group) const override {
    const Raft* const raft = replica_.group(group);
    if (raft == nullptr) return std::nullopt;
    GroupDetails details{StatusOfRaft(*raft),
                         raft->configuration(),
                         raft->mode(),
                         HealthOf(replica_, *raft),
                         host_.health().catch_up().LagOf(group, now_.mono),
                         replica_.VotersInReach(*raft, now_.mono)};
    details.is_waiting = raft->recovery().is_waiting();
    details.has_quorum = HasQuorum(replica_, *raft, now_.mono);
    if (!raft->leads()) return details;
    for (const Progress& peer : raft->leadership()->peers) {
      const Count missing = raft->commit() - std::min(raft->commit(), peer.match);
      details.followers.push_back(
          {peer.node, missing.value(), peer.state == ProgressState::kSnapshot || peer.needs_state});
    }
    return details;
  }
  std::optional<EraFigures> FiguresOf(GroupId group) const override {
    return replica_.Figures(now_, group);
  }
  std::optional<SwitchOutlook> OutlookOf(GroupId group) const override {
    return replica_.Outlook(now_, group);
  }
  LateSummary LateOf(GroupId group) const override { return SummarizeLate(replica_, group); }
  Route RouteOf(GroupId group) const override {
    return quorate::RouteOf(replica_, host_.health(), group, now_.mono);
  }
  const char* WhyNotReadyForEventual(GroupId group) const override {
    return host_.health().WhyNotReadyForEventual(replica_, group, now_);
  }
  const char* WhyNotReady(GroupId group) const override {
    return host_.health().WhyNotReady(replica_, group, now_.mono);
  }

  std::optional<StateSummary> StateOf(GroupId group) const override {
    const StateMachine* const machine = host_.machine(group);
    if (machine == nullptr) return std::nullopt;
    const KvMeta& meta = machine->stored().meta;
    return StateSummary{.standing = StandingOf(meta.mode),
                        .revision = meta.revision,
                        .size = meta.size,
                        .stored_rows = meta.row_count,
                        .quota = meta.quota.quota,
                        .row_digest = machine->row_digest(),
                        .next_expiry_ms = machine->next_expiry_ms(),
                        .expired_before = meta.expired_before,
                        .stored_history = meta.history,
                        .awaits_late_writes = meta.late.is_open()};
  }
  bool Includes(GroupId group, const Token& token) const override {
    const StateMachine& machine = MachineOf(group);
    if (machine.mode().era != token.era) return machine.mode().era > token.era;
    return machine.mode().mode == Mode::kStrong ||
           (machine.merged().Covers(token.seen) && machine.meta().coverage.redo.empty());
  }
  absl::StatusOr<MapPage> Scan(GroupId group, Table table, std::string_view from,
                               MapLimit limit) const override {
    const history::StoredState state = MachineOf(group).stored();
    return state.map.Scan(state.space, table, from, std::nullopt, limit);
  }
  absl::StatusOr<std::unique_ptr<MapReader>> Pin(GroupId group) const override {
    const history::StoredState state = MachineOf(group).stored();
    return state.map.Pin(state.space);
  }

 private:
  const Catalogue& catalogue() const { return replica_.catalogue(); }
  const StateMachine& MachineOf(GroupId group) const {
    const StateMachine* const machine = host_.machine(group);
    REQUIRE(machine != nullptr);
    return *machine;
  }

  const Host& host_;
  const Replica& replica_;
  const Now& now_;
};

}  // namespace

std::unique_ptr<const NodeView> ViewOf(const Host& host, const Now& now) {
  return std::make_unique<HostView>(host, now);
}

}  // namespace quorate
