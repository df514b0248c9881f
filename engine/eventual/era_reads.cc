#include "engine/eventual/era_reads.h"

#include <algorithm>

namespace quorate {

EraRefusal EraReads::CheckAdmission(const EraContext& context, const EraCore& core,
                                    std::size_t pending) {
  if (!core.state.MayServe()) return EraRefusal::kNotReady;
  // Restarted while fenced, the node does not know which keys it had hidden.
  if (core.fence.is_fenced() && core.fence.read_time_ms() == 0 &&
      IsOver(context.next_expiry_ms, context.read_time_ms))
    return EraRefusal::kSwitching;
  return pending >= context.options.max_pending ? EraRefusal::kBusy : EraRefusal::kNone;
}

void EraReads::Add(EraRead read) {
  const RequestId request = read.request;
  deadlines_.emplace(read.deadline, request);
  waiting_.push_back(request);
  const Stage stage = read.level == ReadLevel::kQuorum ? Stage::kAwaitsQuorum : Stage::kAwaitsMerge;
  const bool is_new = reads_.emplace(request, Read{std::move(read), stage}).second;
  REQUIRE(is_new);
}

void EraReads::OnReport(const EraContext& context, const EraCore& core, NodeId from,
                        const EraHave& report) {
  if (!round_ || report.round != round_->number || Contains(round_->replied, from)) return;
  // A peer with a later configuration may be of no majority that counts any more.
  // A node whose own voters may be stale neither counts replies nor gives any.
  if (report.members > context.members_epoch || context.has_stale_voters) return;
  Insert(round_->replied, from);
  round_->held.Join(report.have);
  CheckQuorum(context, core.self, *round_);
}

void EraReads::Serve(EraContext& context, const EraCore& core) {
  if (reads_.empty() && !round_) return;
  while (!deadlines_.empty() && deadlines_.begin()->first <= context.now) {
    const RequestId request = deadlines_.begin()->second;
    const bool is_behind = reads_.at(request).stage == Stage::kAwaitsMerge;
    Refuse(context, request, is_behind ? EraRefusal::kBehind : EraRefusal::kTimeout);
    Erase(request);
  }
  if (round_ && std::none_of(round_->reads.begin(), round_->reads.end(),
                             [&](RequestId request) { return reads_.contains(request); }))
    round_.reset();
  if (round_ && round_->resend_at <= context.now) AskPeers(context, core, *round_);
  // A read that arrives during a round waits for the next one: the replies may be older than the read.
  if (!round_) StartRound(context, core);
  // Within a second merge, a key can show a write that a later one has replaced before.
  if (waiting_.empty() || !core.state.coverage().redo.empty()) return;
  const VersionVector merged = core.logs.merged();
  std::erase_if(waiting_, [&](RequestId request) {
    const auto found = reads_.find(request);
    if (found == reads_.end()) return true;
    Read& read = found->second;
    INVARIANT(read.stage != Stage::kQueried);
    if (read.stage == Stage::kAwaitsQuorum || !merged.Covers(read.asked.seen)) return false;
    INVARIANT(read.asked.seen.seal() <= merged.seal());  // sealed logs are not listed
    read.stage = Stage::kQueried;
    context.out.queries.push_back(
        {request, std::move(read.asked.query), core.fence.read_time_ms()});
    return true;
  });
}

bool EraReads::OnAnswered(RequestId request) {
  if (!reads_.contains(request)) return false;
  Erase(request);
  return true;
}

void EraReads::RefuseAll(EraContext& context, EraRefusal refusal) {
  for (const auto& [request, read] : reads_) Refuse(context, request, refusal);
  reads_.clear();
  deadlines_.clear();
  waiting_.clear();
  round_.reset();
}

MonoTime EraReads::NextWakeup() const {
  const MonoTime at = deadlines_.empty() ? kNever : deadlines_.begin()->first;
  return round_ ? std::min(at, round_->resend_at) : at;
}

void EraReads::CheckInvariants(const EraCore& core) const {
  INVARIANT(deadlines_.size() == reads_.size());
  INVARIANT(reads_.empty() || core.state.MayServe());
  INVARIANT(!round_ || round_->number == rounds_);
}

void EraReads::StartRound(EraContext& context, const EraCore& core) {
  Round round{.number = rounds_ + 1};
  for (const RequestId request : waiting_) {
    const auto found = reads_.find(request);
    if (found != reads_.end() && found->second.stage == Stage::kAwaitsQuorum)
      round.reads.push_back(request);
  }
  if (round.reads.empty()) return;
  round.held = core.logs.durable();
  ++rounds_;
  AskPeers(context, core, round);
  CheckQuorum(context, core.self, round_.emplace(std::move(round)));
}

void EraReads::AskPeers(EraContext& context, const EraCore& core, Round& round) {
  round.resend_at = context.now + context.options.resend;
  for (const PeerReport& peer : core.reports.peers()) {
    if (!peer.is_up || Contains(round.replied, peer.node)) continue;
    context.out.tells.push_back(
        {.to = peer.node, .after = PersistSeq(), .message = EraAsk{round.number}});
  }
}

// Ends the round, which is `round_`, if a majority has replied.
void EraReads::CheckQuorum(const EraContext& context, NodeId self, const Round& round) {
  const auto count = std::ranges::count_if(context.voters, [&](NodeId voter) {
    return voter == self || Contains(round.replied, voter);
  });
  if (2 * static_cast<std::size_t>(count) <= context.voters.size()) return;
  INVARIANT(round.replied.empty() || !context.has_stale_voters);
  for (const RequestId request : round.reads) {
    const auto found = reads_.find(request);
    if (found == reads_.end()) continue;  // it has timed out
    Read& read = found->second;
    INVARIANT(read.stage == Stage::kAwaitsQuorum);
    read.stage = Stage::kAwaitsMerge;
    read.asked.seen.Join(round.held);
  }
  round_.reset();
}

void EraReads::Erase(RequestId request) {
  const auto found = reads_.find(request);
  deadlines_.erase({found->second.asked.deadline, request});
  reads_.erase(found);
}

}  // namespace quorate
