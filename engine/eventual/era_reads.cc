// Reads of an eventual era: a local one waits for what its client has seen, a quorum read besides for all that a majority
// held when it came in. Nothing is read from others: what is missing here comes as entries, in order.
#include <algorithm>

#include "engine/eventual/era.h"

namespace quorate {

void Era::OnRead(EraContext& context, EraRead read) {
  if (!ready_ || spoiled_) return Refuse(context, read.request, EraRefusal::kNotReady);
  // Restarted while fenced, the node does not know which keys it had hidden.
  if (fence_ != Index() && read_date_ms_ == 0 &&
      IsOver(context.next_expiry_ms, context.read_time_ms))
    return Refuse(context, read.request, EraRefusal::kSwitching);
  if (pending() >= context.options.max_pending)
    return Refuse(context, read.request, EraRefusal::kBusy);
  const RequestId request = read.request;
  read_deadlines_.emplace(read.deadline, request);
  waiting_.push_back(request);
  const bool asks = read.level == ReadLevel::kQuorum;
  const bool is_new =
      reads_.emplace(request, Reading{.read = std::move(read), .asks = asks}).second;
  REQUIRE(is_new);
}

bool Era::OnAnswered(RequestId request) {
  if (!reads_.contains(request)) return false;
  EndRead(request);
  return true;
}

void Era::EndRead(RequestId request) {
  const auto at = reads_.find(request);
  read_deadlines_.erase({at->second.read.deadline, request});
  reads_.erase(at);
}

void Era::RefuseReads(EraContext& context, EraRefusal refusal) {
  for (const auto& each : reads_) Refuse(context, each.first, refusal);
  reads_.clear();
  read_deadlines_.clear();
  waiting_.clear();
  round_.reset();
}

// Reads that come in while a question is out wait for the next one: its answers may be older than they are.
void Era::StartRound(EraContext& context) {
  if (round_) return;
  Round round{.number = rounds_ + 1, .answered = {}, .held = {}, .reads = {}};
  for (const RequestId request : waiting_) {
    const auto found = reads_.find(request);
    if (found != reads_.end() && found->second.asks) round.reads.push_back(request);
  }
  if (round.reads.empty()) return;
  round.held = durable();
  // That omits an adopted log until the state has it, even the entries before the fork.
  for (const OriginId origin : adopted_) round.held.Raise(origin, logs_.at(origin).durable());
  ++rounds_;
  round_ = std::move(round);
  AskPeers(context);
  CheckRound(context);
}

void Era::AskPeers(EraContext& context) {
  round_->ask_again_at = context.now + context.options.resend;
  for (const Peer& peer : peers_) {
    if (!peer.up || Contains(round_->answered, peer.node)) continue;
    context.out.tells.push_back(
        {.to = peer.node, .after = PersistSeq(), .message = EraAsk{round_->number}});
  }
}

void Era::CheckRound(const EraContext& context) {
  const auto told = std::count_if(context.voters.begin(), context.voters.end(), [&](NodeId voter) {
    return voter == self_ || Contains(round_->answered, voter);
  });
  if (2 * static_cast<std::size_t>(told) <= context.voters.size()) return;
  for (const RequestId request : round_->reads) {
    const auto found = reads_.find(request);
    if (found == reads_.end()) continue;  // its time was over
    found->second.asks = false;
    found->second.read.seen.Join(round_->held);
  }
  round_.reset();
}

void Era::ServeReads(EraContext& context) {
  while (!read_deadlines_.empty() && read_deadlines_.begin()->first <= context.now) {
    const RequestId request = read_deadlines_.begin()->second;
    const Reading& reading = reads_.at(request);
    const bool behind = !reading.asks && !reading.evaluated;
    Refuse(context, request, behind ? EraRefusal::kBehind : EraRefusal::kTimeout);
    EndRead(request);
  }
  if (round_ && std::none_of(round_->reads.begin(), round_->reads.end(),
                             [&](RequestId request) { return reads_.contains(request); }))
    round_.reset();
  if (round_ && round_->ask_again_at <= context.now) AskPeers(context);
  StartRound(context);
  if (waiting_.empty()) return;
  const VersionVector shown = merged();
  std::erase_if(waiting_, [&](RequestId request) {
    const auto found = reads_.find(request);
    if (found == reads_.end()) return true;
    Reading& reading = found->second;
    if (reading.asks || !shown.Covers(reading.read.seen)) return false;
    reading.evaluated = true;
    context.out.queries.push_back({request, std::move(reading.read.query), read_date_ms_});
    return true;
  });
}

}  // namespace quorate
