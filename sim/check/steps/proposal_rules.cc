#include "sim/check/steps/proposal_rules.h"

#include "engine/kv/expire.h"
#include "engine/mode/switch.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kProposalRules> kProposalRule;

// Cluster time may have been adjusted since the leader read it.
constexpr std::uint64_t kClockSlackMs = 250;

void CheckSwitchStep(const GroupStep& step, const SwitchStep& logged) {
  if (logged.kind == StepKind::kAbort || step.era == nullptr) return;
  if (logged.kind == StepKind::kFence) {
    for (const Progress& peer : step.raft.leadership()->peers) {
      if (Contains(step.raft.mode().absent, peer.node)) continue;
      kProposalRule(step, step.replica.IsLinkedWith(peer.node) && peer.match >= logged.change,
                    "pauses the writes while n", peer.node, " is unreachable");
    }
    return;
  }
  kProposalRule(step,
                step.raft.acts_since() <= step.replica.durable_write() &&
                    step.era->logs().durable() == step.era->logs().have() &&
                    logged.upto.Covers(step.era->logs().have()),
                "makes a cut before its own fence and entries are durable and in it");
  for (const OriginAt& last : logged.upto.origins()) {
    const auto can_supply = [&](NodeId member) {
      return !Contains(step.raft.mode().absent, member) &&
             step.eras.disks.HoldsOrLost(member, step.era_id(), last);
    };
    kProposalRule(step,
                  !step.eras.history.IsTracked(step.era_id()) ||
                      std::ranges::any_of(step.raft.configuration().Members(), can_supply),
                  "makes a cut with entries of origin ", last.origin, " that no participant holds");
  }
  if (logged.kind != StepKind::kComplete) return;
  kProposalRule(step, step.era->forks().empty() && step.era->logs().merged() == logged.upto,
                "ends an era without having merged exactly the cut");
  const WallTime latest{step.date().ns + step.options().era.clock.bound.ns};
  kProposalRule(
      step, step.replica.clock().verified() && logged.date_ms + kClockSlackMs >= MillisOf(latest),
      "ends an era at a time that a member may have passed");
}

void CheckProposedTime(const GroupStep& step, const Entry& entry) {
  const bool is_verified = step.replica.clock().verified();
  if (entry.kind == EntryKind::kExpire) {
    const Expire expire = DecodeExpire(entry.payload.bytes()).value_or(Expire());
    kProposalRule(step, is_verified && expire.upto_ms <= MillisOf(step.date()) + kClockSlackMs,
                  "expires keys ahead of cluster time");
  } else if (entry.kind == EntryKind::kStrip) {
    const Strip strip = DecodeStrip(entry.payload.bytes()).value_or(Strip());
    const WallTime earliest{step.date().ns - step.options().era.clock.bound.ns};
    kProposalRule(step,
                  is_verified && Decoder(strip.end).BigU64() <= MillisOf(earliest) + kClockSlackMs,
                  "strips values that a member may still show");
  }
}

// A node outside the system group would not learn what its namespaces still need of it.
void CheckSystemGroupIsLast(const GroupStep& step, Index index, NodeId leaving) {
  kProposalRule(step, Next(step.raft.applied()) >= index, "removes n", leaving,
                " before it knows all namespaces");
  for (const auto& [group, raft] : step.replica.groups()) {
    // A deposed leader may not know a later change.
    if (group == kSystemGroup ||
        raft.configuration().ordered_at > step.replica.catalogue().members_at())
      continue;
    kProposalRule(step, !raft.ConfigurationAt(raft.commit()).configuration.IsMember(leaving),
                  "removes n", leaving, " before group ", group, " has");
  }
}

}  // namespace

void ProposalRules::OnStep(const GroupStep& step) {
  const Raft& raft = step.raft;
  step.Received<EraGossip>([&](const EraGossip& gossip) {
    const auto* const report = std::get_if<EraHave>(&gossip.message);
    if (report == nullptr) return;
    const VersionVector have = step.eras.history.Expand({raft.group(), gossip.era}, report->have);
    VersionVector& least =
        reports_.try_emplace({step.traffic.from, gossip.era, report->members}, have).first->second;
    if (!have.Covers(least)) least.Meet(have);
  });
  step.Recorded<ResetLog>([&](const ResetLog&) { switches_.clear(); });
  step.Recorded<AppendEntries>([&](const AppendEntries& append) {
    switches_.erase(switches_.lower_bound(append.first), switches_.end());
    for (std::size_t i = 0; i < append.entries.size(); ++i) {
      if (append.entries[i].kind == EntryKind::kSwitchMode)
        switches_.insert(append.first + Count(i));
    }
  });
  step.Proposed([&](Index index, const Entry& entry) {
    if (entry.kind == EntryKind::kBarrier) return;
    // VER-2 judges the version of a barrier.
    if (entry.kind == EntryKind::kClusterVersion && index == raft.leadership()->barrier) return;
    if (entry.kind == EntryKind::kConfiguration) return CheckMembers(step, index);
    kProposalRule(step, !step.before.needs_state || !raft.needs_state(), "logs entry ", index,
                  " without a usable state");
    CheckProposedTime(step, entry);
    if (entry.kind == EntryKind::kSwitchStep)
      CheckSwitchStep(step, DecodeSwitchStep(entry.payload.bytes()).value_or(SwitchStep()));
    if (entry.kind == EntryKind::kSwitchMode)
      kProposalRule(
          step,
          raft.commit() >= std::max(raft.leadership()->barrier, raft.configuration_index()) &&
              !raft.configuration().joint(),
          "begins a switch while the members may be changing");
    if (entry.kind == EntryKind::kClusterVersion)
      kProposalRule(step, Next(raft.applied()) >= index,
                    "raises the version before it knows all members");
  });
}

void ProposalRules::CheckMembers(const GroupStep& step, Index index) const {
  const Raft& raft = step.raft;
  const Configuration from = raft.ConfigurationAt(Before(index)).configuration;
  const Configuration to = raft.ConfigurationAt(index).configuration;
  const auto needs_state = [&](NodeId voter) {
    return raft.progress(voter) != nullptr && raft.progress(voter)->needs_state &&
           voter != step.traffic.from;
  };
  kProposalRule(step, !std::ranges::all_of(to.incoming, needs_state),
                "leaves no voter with a state in ", to);
  if (from.joint()) return;
  kProposalRule(step,
                raft.mode().phase == quorate::Phase::kSteady &&
                    switches_.upper_bound(raft.applied()) == switches_.end(),
                "changes the members during a switch");
  const bool is_eventual = raft.mode().mode == Mode::kEventual;
  for (const Progress& peer : raft.leadership()->peers) {
    if (to.IsVoter(peer.node) && !from.IsVoter(peer.node))
      kProposalRule(step, peer.match >= raft.ConfigurationAt(Before(index)).index, "promotes n",
                    peer.node, " before it has caught up");
  }
  if (is_eventual) CheckHandover(step, from, to);
  if (std::holds_alternative<ChangeConfiguration>(step.input)) return;
  if (raft.group() != kSystemGroup) {
    const Raft& system = *step.replica.group(kSystemGroup);
    for (const NodeId learner : to.learners)
      kProposalRule(step,
                    from.IsMember(learner) ||
                        system.ConfigurationAt(system.commit()).configuration.IsMember(learner),
                    "adds n", learner, " before the system group has");
    return;
  }
  for (const NodeId member : from.Members()) {
    if (!Contains(to.incoming, member) && !Contains(to.learners, member))
      CheckSystemGroupIsLast(step, index, member);
  }
}

// A quorum of the new voters must find what a quorum of any earlier configuration has acknowledged, and what a leaver alone has.
void ProposalRules::CheckHandover(const GroupStep& step, const Configuration& from,
                                  const Configuration& to) const {
  if (!step.eras.history.IsTracked(step.era_id())) return;
  const auto report_of = [&](NodeId node) -> const VersionVector* {
    const auto found = reports_.find({node, step.era_id().era, from.epoch});
    return found == reports_.end() ? nullptr : &found->second;
  };
  const auto is_exempt = [&](NodeId node) {
    const auto has_origin = [node](const auto& one) { return one.second.node == node; };
    // Only a direct change of the namespace's members brings back a node that has left the cluster.
    const bool has_left = !step.replica.catalogue().members().contains(node) &&
                          !step.replica.group(kSystemGroup)->configuration().IsMember(node);
    return node == step.raft.self() || step.eras.disks.IsLost(node) || has_left ||
           std::ranges::none_of(step.replica.catalogue().origins(), has_origin);
  };
  const auto is_handed_over = [&](NodeId source) {
    if (is_exempt(source)) return true;
    const VersionVector* const report = report_of(source);
    const auto holds_it = [&](NodeId voter) {
      const auto holds = [&](const OriginAt& last) {
        return step.eras.disks.HoldsOrLost(voter, step.era_id(), last);
      };
      return !step.replica.catalogue().members().contains(voter) ||
             std::ranges::all_of(report->origins(), holds);
    };
    const auto is_ready = [&](NodeId voter) { return from.IsVoter(voter) || holds_it(voter); };
    return report != nullptr && IsTrueOfMost(to.incoming, holds_it) &&
           std::ranges::all_of(to.incoming, is_ready);
  };
  for (const NodeId member : from.Members()) {
    if (to.IsMember(member) && to.IsVoter(member) == from.IsVoter(member)) continue;
    kProposalRule(step, is_handed_over(member) && IsTrueOfMost(from.incoming, is_handed_over),
                  "changes to ", to, " before its voters hold the writes of ", from);
    kProposalRule(step, to.IsMember(member) || !from.IsVoter(member) || is_exempt(member),
                  "removes n", member, " while it may still write");
  }
}

}  // namespace quorate::sim
