#include "sim/check/steps/eventual_rules.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kEventualRules> kEventualRule;

// The node may have deleted a sealed log, or never have had it, but its rows show the entries.
void CheckClockIsPastSeals(const GroupStep& step) {
  if (step.keeps_era() && step.raft.applied() == step.before.applied) return;
  const CreatedLogs* const logs = step.eras.history.LiveLogsOf(step.era_id());
  if (logs == nullptr) return;
  const VersionVector sealed = step.eras.history.SealedAt(step.era_id(), step.raft.applied());
  for (const OriginAt& end : sealed.origins()) {
    const auto log = logs->find(end.origin);
    if (log == logs->end() || end.seq.value() > log->second.size()) continue;
    kEventualRule(step, step.era->clock().last() >= log->second[end.seq.value() - 1].stamp,
                  "has a clock that is behind the sealed entries of origin ", end.origin);
  }
}

void CheckEventualWrites(const GroupStep& step) {
  const Era& era = *step.era;
  const Raft& raft = step.raft;
  const bool is_fenced = raft.mode().phase > quorate::Phase::kPredrain;
  const auto is_voter = [&] {
    const Index applied = std::max(raft.applied(), raft.log().start().entry.index);
    return raft.ConfigurationAt(applied).configuration.IsVoter(raft.self());
  };
  for (const auto& [origin, log] : era.logs().all())
    kEventualRule(step, is_fenced || era.clock().last() >= log.last().stamp,
                  "has a clock that is behind its entries of origin ", origin);
  step.Emitted<Prepare>([&](const Prepare&) {
    kEventualRule(step, !is_fenced && !era.state().has_diverged(),
                  "accepts a write while it is fenced or has diverged");
    kEventualRule(step, is_voter(), "accepts a write without being a voter");
    kEventualRule(step, !step.replica.group(kSystemGroup)->replays(),
                  "accepts a write before it knows its current origin");
  });
  step.Recorded<AppendOrigin>([&](const AppendOrigin& append) {
    if (append.era == era.era() && append.origin == era.logs().own() &&
        std::holds_alternative<Wakeup>(step.input)) {
      kEventualRule(step, !is_fenced && step.replica.clock().verified(),
                    "makes a promise while it is fenced or has no cluster time");
      kEventualRule(step, is_voter() && era.state().MayServe(),
                    "makes a promise although it may not write");
      const auto is_reachable = [&](const PeerReport& peer) {
        return step.replica.IsLinkedWith(peer.node);
      };
      kEventualRule(step,
                    step.replica.space() != Space::kLow &&
                        std::ranges::all_of(era.reports().peers(), is_reachable),
                    "makes a promise on a full disk, or one that no collection can use");
    }
  });
  step.SentInEra<EraHave>([&](const Send&, const EraHave& report) {
    if (report.fence != Index())
      kEventualRule(step, report.have == era.logs().have(),
                    "reports its fence before its entries are durable");
    if (report.still)
      kEventualRule(step, report.have == era.logs().merged(),
                    "reports the digest of rows that lack some of its entries");
  });
}

// A peer that sends entries need not hold the earlier ones.
void CheckPeerHoldsWhatIsCounted(const GroupStep& step, const EraEntries& entries) {
  const PeerReport* const peer = step.era->reports().Find(step.traffic.from);
  const OriginDisk* const disk = step.eras.disks.Find(step.traffic.from);
  const EraId id = step.era_id();
  if (peer == nullptr || disk == nullptr || disk->is_wiped ||
      disk->held_when_dropped.contains(id) || !step.eras.history.IsTracked(id))
    return;
  const OriginAt last{entries.origin, peer->have.Of(entries.origin)};
  kEventualRule(step,
                disk->HoldsUpTo(id, last.origin) >= last.seq || disk->HasForgotten(id, last) ||
                    peer->have.SealedEndOf(last.origin).seq >= last.seq,
                "counts on n", peer->node, " for origin ", last.origin, " up to ", last.seq,
                ", but that disk has less");
}

// The last entry may take a batch beyond its size in bytes.
bool IsWithinLimits(const std::vector<OriginEntry>& entries, const EraOptions& limits) {
  std::size_t bytes = 0;
  for (std::size_t i = 0; i + 1 < entries.size(); ++i) bytes += entries[i].payload.size();
  return entries.size() <= limits.max_entries && bytes <= limits.max_bytes;
}

void CheckEventualLimits(const GroupStep& step) {
  const EraOptions& limits = step.options().era;
  kEventualRule(step, step.era->pending() <= limits.max_pending, "has too many pending requests");
  step.SentInEra<EraEntries>([&](const Send&, const EraEntries& message) {
    kEventualRule(step, IsWithinLimits(message.entries, limits), "sends too many entries at once");
  });
  step.Emitted<MergeEntries>([&](const MergeEntries& merge) {
    kEventualRule(step, IsWithinLimits(merge.entries, limits), "merges too many entries at once");
  });
}

}  // namespace

void EventualRules::OnRecovered(const RecoveredGroup& group) {
  shown_.era = group.mode.era;
  for (const RecoveredOrigin& log : group.origins) {
    if (log.era == shown_.era) shown_.seen.Raise(log.origin, log.last.seq);
  }
}

void EventualRules::OnStep(const GroupStep& step) {
  TrackMembers(step);
  TrackRounds(step);
  if (step.raft.state_fault() != StateFault::kNone) shown_ = {};
  if (!step.keeps_era() || step.installs_state()) refresh_floor_ = {};
  if (step.era == nullptr) return;
  CheckClockIsPastSeals(step);
  CheckEventualWrites(step);
  CheckEventualLimits(step);
  CheckReplay(step);
  CheckRefreshFloor(step);
  step.ReceivedInEra<EraEntries>(
      [&](const EraEntries& entries) { CheckPeerHoldsWhatIsCounted(step, entries); });
  for (const auto& [open, reply] : step.traffic.replies) {
    const RequestKind kind = open->request.kind;
    Token token;
    if (reply->outcome.token.empty() ||
        !step.eras.history.DecodeToken(step.raft.group(), reply->outcome.token.bytes(), token) ||
        token.era != step.era->era())
      continue;
    if (kind == RequestKind::kRead || kind == RequestKind::kStaleRead)
      CheckRead(step, *open, token);
    if (kind == RequestKind::kWrite && open->request.copies == kQuorumOfCopies)
      CheckQuorumWrite(step);
  }
}

void EventualRules::TrackMembers(const GroupStep& step) {
  const Raft& raft = step.raft;
  if (members_.incoming.empty() || members_.epoch != raft.configuration().epoch)
    members_ = raft.ConfigurationAt(std::max(raft.applied(), raft.log().start().entry.index))
                   .configuration;
  if (!step.keeps_era() || step.before.replays || raft.mode().phase != quorate::Phase::kSteady)
    return epochs_.clear();
  // Until a report with tips has arrived, the node may ignore the others.
  step.ReceivedInEra<EraHave>([&](const EraHave& report) {
    const NodeId from = step.traffic.from;
    if (members_.IsMember(from) && (!report.tips.empty() || epochs_.contains(from)))
      epochs_[from] = report.members;
  });
}

// Few reads arrive in the moment after a start, so this does not wait for one.
void EventualRules::CheckReplay(const GroupStep& step) {
  const Era& era = *step.era;
  if (!era.state().MayServe() || std::exchange(has_served_, true) || shown_.era != era.era())
    return;
  kEventualRule(step, step.Expand(era.logs().merged()).Covers(shown_.seen),
                "serves before it has merged the entries that it had before its restart");
}

// A collection relies on each report, and waits for as long as a floor lacks stable entries.
void EventualRules::CheckRefreshFloor(const GroupStep& step) {
  step.SentInEra<EraHave>([&](const Send&, const EraHave& report) {
    VersionVector floor = step.Expand(report.refresh_floor.value_or(report.have));
    if (report.refresh_floor)
      kEventualRule(step, floor.Covers(refresh_floor_),
                    "reports a refresh that has seen less than an earlier report promised");
    refresh_floor_ = std::move(floor);
  });
}

void EventualRules::CheckQuorumWrite(const GroupStep& step) const {
  const auto counts = [this](NodeId voter) {
    return !epochs_.contains(voter) || epochs_.at(voter) <= members_.epoch;
  };
  kEventualRule(step, IsTrueOfMost(members_.incoming, counts),
                "acknowledges a quorum write with voters that have moved on to other members");
  kEventualRule(step, members_.incoming.size() == 1 || !step.raft.recovery().may_have_forgotten(),
                "acknowledges a quorum write by the voters of an old disk");
}

void EventualRules::TrackRounds(const GroupStep& step) {
  const NodeId from = step.traffic.from;
  const std::uint32_t era = step.raft.mode().era;
  for (OpenRequest* const request : step.traffic.requests) {
    request->last_round = last_round_;
    request->members_epoch = members_.epoch;
  }
  step.Received<EraGossip>([&](const EraGossip& gossip) {
    const auto* const ask = std::get_if<EraAsk>(&gossip.message);
    if (ask != nullptr && !step.raft.recovery().may_have_forgotten())
      asked_by_[from] = std::max(asked_by_[from], Round(gossip.era, ask->round));
  });
  step.ReceivedInEra<EraHave>([&](const EraHave& report) {
    // Under a later configuration, its sender may belong to no majority that this node knows.
    if (report.round == 0 || report.members > members_.epoch) return;
    const VersionVector have = step.Expand(report.have);
    replies_[from].try_emplace({era, report.round}, have).first->second.Meet(have);
  });
  step.SentInEra<EraAsk>([&](const Send&, const EraAsk& ask) { last_round_ = {era, ask.round}; });
  step.SentInEra<EraHave>([&](const Send& send, const EraHave& report) {
    if (report.round == 0) return;
    kEventualRule(step, Round(era, report.round) <= asked_by_[send.to], "answers round ",
                  report.round, " of n", send.to,
                  ", which it was not asked over this link, or only during a recovery");
    kEventualRule(step, !step.raft.replays() || !step.before.replays,
                  "answers a quorum read before it knows its mode");
  });
}

void EventualRules::CheckRead(const GroupStep& step, const OpenRequest& read, const Token& shown) {
  kEventualRule(step, shown.era != shown_.era || shown.seen.Covers(shown_.seen),
                "shows fewer entries than it has shown before");
  shown_ = shown;
  if (read.request.read_level != ReadLevel::kQuorum) return;
  const auto has_replied = [&](NodeId voter) {
    const std::map<Round, VersionVector>& replies = replies_[voter];
    return voter == step.raft.self() ||
           std::any_of(replies.upper_bound(read.last_round), replies.end(),
                       [&](const auto& one) { return shown.seen.Covers(one.second); });
  };
  // During a change of members, the round may have used the former voters.
  kEventualRule(
      step, members_.epoch != read.members_epoch || IsTrueOfMost(members_.incoming, has_replied),
      "answers a quorum read without what a majority has reported since it arrived");
}

}  // namespace quorate::sim
