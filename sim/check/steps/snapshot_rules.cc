#include "sim/check/steps/snapshot_rules.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kSnapshotRules> kSnapshotRule;

// A sender waits for ever for a receiver that ignores its snapshot, or replies under another name.
void CheckChunkIsHandled(const GroupStep& step) {
  const SnapshotChunk* last = nullptr;
  step.Received<SnapshotChunk>([&](const SnapshotChunk& chunk) { last = &chunk; });
  if (last == nullptr || last->term != step.raft.term() || step.installs_state()) return;
  const std::optional<Incoming>& incoming = step.raft.incoming();
  bool is_handled = incoming
                        ? incoming->phase > InstallPhase::kWaiting ||
                              (incoming->name == last->name && incoming->from == step.traffic.from)
                        : !step.raft.needs_state() && last->name.entry.index <= step.raft.commit();
  step.Sent<SnapshotReply>(
      [&](const Send&, const SnapshotReply& reply) { is_handled |= reply.name == last->name; });
  kSnapshotRule(step, is_handled, "neither takes nor answers a chunk of its leader's snapshot at ",
                last->name.entry);
}

void CheckSnapshotSender(const GroupStep& step) {
  const Raft& raft = step.raft;
  const NodeId witness = raft.rows_of() == NodeId() ? raft.self() : raft.rows_of();
  const auto expect_witness = [&](NodeId named) {
    kSnapshotRule(step, named == witness || raft.rows_of() != step.before.witness, "names n", named,
                  " as the source of rows that came from n", witness);
  };
  step.Sent<SnapshotChunk>(
      [&](const Send&, const SnapshotChunk& chunk) { expect_witness(chunk.rows_of); });
  step.Sent<DigestReport>(
      [&](const Send&, const DigestReport& report) { expect_witness(report.witness); });
  step.Sent<RowsReply>([&](const Send&, const RowsReply& reply) { expect_witness(reply.witness); });
  step.SentInEra<EraHave>([&](const Send&, const EraHave& have) {
    expect_witness(have.rows_of == NodeId() ? raft.self() : have.rows_of);
  });
  kSnapshotRule(step, raft.log().start().rows_of == raft.rows_of(),
                "would forget in a restart where its rows came from");
  if (!step.keeps_leading() || !raft.leadership()->view || raft.group() == kSystemGroup) return;
  step.Received<SnapshotReply>([&](const SnapshotReply& reply) {
    if (reply.verdict == SnapshotVerdict::kTooOld && reply.term == raft.term() &&
        raft.configuration().IsMember(step.traffic.from))
      kSnapshotRule(step, raft.leadership()->view->name != reply.name,
                    "keeps offering a snapshot that was refused as too old");
  });
}

void CheckGivenUpState(const GroupStep& step) {
  const Raft& raft = step.raft;
  const std::optional<Incoming>& incoming = raft.incoming();
  const bool is_unusable =
      raft.state_fault() != StateFault::kNone ||
      (step.era != nullptr && (step.era->state().has_diverged() ||
                               std::ranges::any_of(step.era->logs().all(), [](const auto& one) {
                                 return one.second.lacks();
                               })));
  if (is_unusable)
    kSnapshotRule(step, raft.needs_state() || incoming.has_value(),
                  "does not request the state that it lacks");
  if (!step.before.needs_state || !raft.needs_state() || step.installs_state()) return;
  step.Emitted<Apply>([&](const Apply&) {
    kSnapshotRule(step, false, "applies entries to a state that it has given up");
  });
  step.Emitted<ReadChunk>([&](const ReadChunk&) {
    kSnapshotRule(step, false, "passes on a state that it has given up");
  });
  step.Received<TimeoutNow>([&](const TimeoutNow& order) {
    kSnapshotRule(step,
                  order.term < step.before.term || raft.role() != Role::kCandidate ||
                      std::get<Candidacy>(raft.role_state()).kind != VoteKind::kTransferVote ||
                      raft.term() == order.term,
                  "takes over the leadership without a state");
  });
  bool has_asked = false;
  step.Sent<SnapshotReply>([&](const Send&, const SnapshotReply&) { has_asked = true; });
  const bool is_complete =
      incoming &&
      (incoming->phase > InstallPhase::kWaiting ||
       (incoming->phase == InstallPhase::kWaiting && incoming->from == step.traffic.from));
  for (const HeartbeatItem* const heartbeat : step.traffic.heartbeats)
    kSnapshotRule(step, has_asked || is_complete || heartbeat->term != raft.term(),
                  "does not ask its leader for the state that it needs");
}

}  // namespace

void SnapshotRules::OnStep(const GroupStep& step) {
  CheckChunkIsHandled(step);
  CheckSnapshotSender(step);
  CheckGivenUpState(step);
  if (step.raft.group() == kSystemGroup) return;
  if (step.installs_state()) CheckInstall(step);
  CheckChunks(step);
  CheckConfirmation(step);
  CheckStrongConfirmation(step);
}

void SnapshotRules::CheckChunks(const GroupStep& step) {
  const std::optional<Incoming>& incoming = step.raft.incoming();
  if (download_ && (!incoming || incoming->generation != download_->generation)) {
    const Generation former = download_->generation;
    bool is_settled = former == step.raft.log().start().generation;
    step.Emitted<DropGeneration>(
        [&](const DropGeneration& drop) { is_settled |= drop.generation == former; });
    kSnapshotRule(step, is_settled, "leaves the rows of an abandoned snapshot behind");
    download_.reset();
    chunks_.clear();
  }
  if (!incoming) return;
  if (!download_) download_ = {incoming->generation, incoming->from, incoming->name};
  Download& download = *download_;
  step.Received<SnapshotChunk>([&](const SnapshotChunk& chunk) {
    if (chunk.name != download.name || step.traffic.from != download.from) return;
    if (chunks_.empty()) witness_ = chunk.rows_of;
    chunks_.emplace(chunk.number, chunk.rows.digest().value);
  });
  step.Emitted<InstallChunk>([&](const InstallChunk& chunk) {
    if (chunk.generation != download.generation) return;
    kSnapshotRule(step,
                  chunk.number == download.installed++ &&
                      chunks_.contains({chunk.number, chunk.rows.digest().value}),
                  "installs a chunk ", chunk.number, " that is not the next of its snapshot");
  });
}

// A copy is no second witness for the state that it was made from.
void SnapshotRules::CheckConfirmation(const GroupStep& step) {
  const Raft& raft = step.raft;
  const bool confirms = step.before.witness != NodeId() && raft.rows_of() == NodeId() &&
                        !step.installs_state() && step.era != nullptr;
  bool is_proven = false;
  step.Received<EraGossip>([&](const EraGossip& gossip) {
    const auto* const report = std::get_if<EraHave>(&gossip.message);
    if (report == nullptr || !report->still) return;
    auto& reporters = reporters_[Chain(report->rows, report->applied.value()).value];
    Insert(reporters.first, step.traffic.from);
    Insert(reporters.second, report->rows_of == NodeId() ? step.traffic.from : report->rows_of);
    if (!confirms) return;
    const auto& [peers, witnesses] =
        reporters_[Chain(report->rows, step.era->state().applied().value()).value];
    const std::size_t count = witnesses.size() + (Contains(witnesses, step.before.witness) ? 0 : 1);
    const std::size_t voters = raft.configuration().incoming.size();
    is_proven |= 2 * count > voters || peers.size() + 1 >= voters;
  });
  if (confirms && step.before.configuration_index == raft.configuration_index())
    kSnapshotRule(step, is_proven, "trusts a received state without a majority of witnesses");
}

void SnapshotRules::CheckStrongConfirmation(const GroupStep& step) {
  const Raft& raft = step.raft;
  if (step.installs_state() || step.before.witness == NodeId()) return strong_reporters_.clear();
  step.Received<DigestReport>([&](const DigestReport& report) {
    auto& [peers, witnesses] = strong_reporters_[{report.index, report.digest.value}];
    Insert(peers, step.traffic.from);
    Insert(witnesses, report.witness);
    Insert(witnesses, step.before.witness);
  });
  if (raft.rows_of() != NodeId() || raft.mode().mode != Mode::kStrong ||
      step.before.standing.mode != Mode::kStrong ||
      step.before.configuration_index != raft.configuration_index())
    return;
  const std::size_t voters = raft.configuration().incoming.size();
  const auto proves = [voters](const auto& one) {
    const auto& [peers, witnesses] = one.second;
    return 2 * witnesses.size() > voters || peers.size() + 1 >= voters;
  };
  kSnapshotRule(step, voters == 1 || std::ranges::any_of(strong_reporters_, proves),
                "trusts a received strong state without a majority of witnesses");
}

void SnapshotRules::CheckInstall(const GroupStep& step) const {
  kSnapshotRule(step, download_.has_value(), "installs a state that it has not received");
  if (!download_) return;
  const SnapshotName& name = download_->name;
  kSnapshotRule(step, name.entry.index >= step.before.applied, "installs a state at ", name.entry,
                " after it has applied ", step.before.applied);
  kSnapshotRule(step, download_->from == step.raft.self() || step.raft.rows_of() == witness_,
                "forgets that its rows came from n", witness_);
  if (step.era == nullptr) return;
  const VersionVector whole = step.Expand(name.merged);
  const VersionVector sealed = step.eras.history.SealedAt(step.era_id(), name.merged.seal());
  for (const auto& [origin, log] : step.era->logs().all()) {
    const OriginSeq merged = whole.Of(origin);
    kSnapshotRule(
        step, log.dropped().seq <= merged && merged <= std::max(log.durable(), sealed.Of(origin)),
        "installs a state that its log of origin ", origin, " does not continue");
  }
}

}  // namespace quorate::sim
