#include "sim/check/steps/fork_rules.h"

#include "engine/rows/meta.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kForkRules> kForkRule;

void CheckForkIsNoticed(const GroupStep& step) {
  const Era& era = *step.era;
  if (step.traffic.received.size() != 1 || step.before.replays ||
      !step.raft.configuration().IsMember(step.traffic.from))
    return;
  // A fenced node ignores the reports of absentees, whose branches return as late writes.
  if (era.fence().is_fenced() && Contains(step.raft.mode().absent, step.traffic.from)) return;
  step.ReceivedInEra<EraHave>([&](const EraHave& report) {
    for (const OriginTip& tip : report.tips) {
      const auto log = era.logs().all().find(tip.origin);
      if (log == era.logs().all().end()) continue;
      const OriginPlace& last = log->second.last();
      const bool differs = log->second.PlaceAt(tip.last.seq).value_or(tip.last) != tip.last ||
                           (tip.last.seq < last.seq) != (tip.last.stamp < last.stamp);
      kForkRule(step, !differs || era.branches().forks().Has(tip.origin), "does not notice that n",
                step.traffic.from, " has another branch of origin ", tip.origin);
    }
    kForkRule(step,
              report.have.Of(era.logs().own()) <= era.logs().have().Of(era.logs().own()) ||
                  era.branches().has_lost_own_entries(),
              "does not notice that it has lost entries of its own");
  });
}

void CheckAdoption(const GroupStep& step) {
  const Era& era = *step.era;
  step.Recorded<AdoptOrigin>([&](const AdoptOrigin& adopt) {
    if (adopt.era != era.era()) return;
    const std::optional<Incoming>& incoming = step.raft.incoming();
    kForkRule(step,
              !incoming ||
                  (incoming->phase <= InstallPhase::kWaiting && incoming->from != step.raft.self()),
              "adopts a branch while it installs a state of the other one");
  });
  for (const auto& one : era.logs().all()) {
    if (!era.branches().AwaitsBranch(era.logs(), one.first)) continue;
    step.SentInEra<EraHave>([&](const Send&, const EraHave& report) {
      kForkRule(step, report.round == 0,
                "counts for a quorum read before its state has the adopted branch");
    });
  }
}

}  // namespace

void ForkRules::OnStep(const GroupStep& step) {
  step.Received<EraGossip>([&](const EraGossip& gossip) {
    const auto* const report = std::get_if<EraHave>(&gossip.message);
    if (report == nullptr) return;
    if (report->adoptions != 0) Insert(adopters_, step.traffic.from);
    for (const OriginTip& tip : report->tips)
      tips_.emplace(step.traffic.from, tip.origin, tip.last.chain.value);
  });
  if (!step.may_have_forks) return;
  if (!step.keeps_era()) {
    known_ = {};
    lost_origin_ = {};
    return;
  }
  // A report from before its sender's adoption no longer counts.
  if (!Contains(adopters_, step.traffic.from)) CheckForkIsNoticed(step);
  CheckAdoption(step);
  CheckForksAreRemembered(step);
  CheckForkedLogsAreKept(step);
  CheckBranchIsProven(step);
  step.Emitted<Prepare>([&](const Prepare& write) {
    kForkRule(step, OriginId(write.version.origin) != lost_origin_,
              "keeps writing under an origin of which it has lost entries");
  });
  known_ = step.era->branches().forks();
  if (step.era->branches().has_lost_own_entries()) lost_origin_ = step.era->logs().own();
}

void ForkRules::CheckBranchIsProven(const GroupStep& step) {
  const Era& era = *step.era;
  const auto has_shown_end = [&](NodeId node, OriginId origin) {
    const OriginPlace& last = era.logs().at(origin).last();
    return node == step.raft.self() || last.seq == OriginSeq() ||
           tips_.contains({node, origin, last.chain.value});
  };
  step.Emitted<FindWaste>([&](const FindWaste& search) {
    if (search.upto <= era.collector().horizon()) return;
    for (const auto& one : era.logs().all()) {
      if (!step.replica.catalogue().IsRetired(one.first)) continue;
      for (const NodeId member : step.raft.configuration().Members())
        kForkRule(step, has_shown_end(member, one.first), "collects while n", member,
                  " may have writes of origin ", one.first, " to republish");
    }
  });
  const std::optional<Incoming>& incoming = step.raft.incoming();
  if (!incoming || incoming->phase != InstallPhase::kFlushing || incoming->mode.era != era.era() ||
      std::exchange(accepted_, incoming->generation) == incoming->generation)
    return;
  for (const auto& [origin, log] : era.logs().all()) {
    if (era.branches().AwaitsBranch(era.logs(), origin) && log.last() == log.dropped())
      kForkRule(step, has_shown_end(incoming->from, origin), "accepts a snapshot of n",
                incoming->from, ", which has not shown the adopted branch");
  }
}

void ForkRules::CheckForksAreRemembered(const GroupStep& step) const {
  if (!std::holds_alternative<Wakeup>(step.input) && !std::holds_alternative<LinkDown>(step.input))
    return;
  for (const auto& one : known_.table()) {
    const auto [peer, origin] = one.first;
    if (!step.replica.IsLinkedWith(peer) && step.raft.configuration().IsMember(peer))
      kForkRule(
          step,
          step.era->branches().forks().Has(peer, origin) || step.era->branches().IsAdopted(origin),
          "forgets its fork with n", peer, ", which cannot show it again");
  }
}

void ForkRules::CheckForkedLogsAreKept(const GroupStep& step) const {
  const Era& era = *step.era;
  if (known_.empty() || era.branches().forks().empty()) return;
  const auto is_forked = [&](OriginId origin) {
    return known_.Has(origin) && era.branches().forks().Has(origin);
  };
  step.Recorded<DropOriginPrefix>([&](const DropOriginPrefix& drop) {
    kForkRule(step, drop.era != era.era() || step.installs_state() || !is_forked(drop.origin),
              "compacts the forked log of origin ", drop.origin);
  });
  step.Recorded<AppendOrigin>([&](const AppendOrigin& append) {
    if (append.era == era.era() && append.origin == era.logs().own() &&
        step.InputAs<OriginRead>() != nullptr)
      kForkRule(step,
                !era.fence().is_fenced() || step.before.needs_state || step.before.has_incoming,
                "republishes behind a fence although it awaits no state");
  });
  step.SentInEra<EraHave>([&](const Send&, const EraHave& report) {
    kForkRule(step, !report.still && report.fence == Index(),
              "reports its rows or its fence although it knows of a fork");
  });
  step.Sent<RowsReply>([&](const Send&, const RowsReply& reply) {
    KvMeta meta;
    kForkRule(step, !DecodeMeta(reply.bytes.bytes(), meta),
              "offers its state for a rebuild although it knows of a fork");
  });
  step.Proposed([&](Index index, const Entry& entry) {
    if (entry.kind == EntryKind::kRelease) {
      const Release release = DecodeRelease(entry.payload.bytes()).value_or(Release());
      kForkRule(step, std::ranges::none_of(release.upto.origins(), is_forked, &OriginAt::origin),
                "releases entries of a forked log");
    } else if (entry.kind == EntryKind::kConfiguration) {
      const Configuration members = step.raft.ConfigurationAt(Before(index)).configuration;
      for (const auto& one : era.branches().forks().table()) {
        const NodeId peer = one.first.first;
        kForkRule(step,
                  !members.IsMember(peer) || step.raft.configuration().IsMember(peer) ||
                      step.eras.IsLost(peer),
                  "removes n", peer, ", which has another branch");
      }
    }
  });
}

}  // namespace quorate::sim
