// Reads: in batches, one question to the leader at a time and group.
#include <algorithm>
#include <utility>

#include "engine/forwarding.h"
#include "engine/kv/command.h"

namespace quorate {
namespace {

// A working leader logs an expiry within the grace period.
constexpr Duration kExpiryGrace = Milliseconds(100);

Duration LongestExpiryWait(const Options& options) { return options.election_timeout_max * 2; }

// A read that arrived at `asked_at` must not return a key that expired by then.
std::uint64_t OverdueTime(const StepContext& step, MonoTime asked_at) {
  const Duration age = step.now.mono - asked_at + kExpiryGrace;
  return MillisOf(WallTime{step.clock.DateAt(step.now).ns - age.ns});
}

// Without cluster time, any key with a TTL may be overdue.
bool ShowsOverdueKey(const StepContext& step, MonoTime asked_at, const Payload& encoded) {
  const absl::StatusOr<KvReply> reply = DecodeReply(encoded.bytes());
  const std::uint64_t due_ms =
      step.clock.verified() ? OverdueTime(step, asked_at) : ~std::uint64_t{0};
  return reply.ok() &&
         std::any_of(reply->rows.begin(), reply->rows.end(),
                     [&](const ReplyRow& row) { return IsOver(row.expiry_ms, due_ms); });
}

}  // namespace

void Forwarding::OnRequests(Context& context, const std::vector<ClientRequest>& requests) {
  for (auto one = requests.begin(); one != requests.end(); ++one) {
    const auto next = one + 1;
    const bool goes_on = next != requests.end() && next->group == one->group &&
                         one->kind == RequestKind::kRead && next->kind == RequestKind::kRead;
    const bool has_gathered = std::exchange(context.gathers_reads, goes_on);
    OnRequest(context, *one);
    if (has_gathered && !goes_on)
      AskReads(context, one->group);  // the last one may have been refused
  }
}

// Asks at which index the waiting reads may be answered, unless a question is out.
void Forwarding::AskReads(Context& context, GroupId group) {
  const auto found = reads_.find(group);
  if (found == reads_.end()) return;
  GroupReads& reads = found->second;
  if (reads.asked || reads.waiting.empty()) return;
  reads.asked = ReadBatch{.id = ++last_batch_,
                          .asked_at = context.step.now.mono,
                          .requests = std::exchange(reads.waiting, {}),
                          .index = {}};
  reads.pause = context.step.options.resend;
  AskReadsAgain(context, group);
}

// Asks about the same reads under the same name: whichever answer comes first was confirmed after they had come
// in. Reads that join later wait for the next question.
void Forwarding::AskReadsAgain(Context& context, GroupId group) {
  const auto found = reads_.find(group);
  const auto raft = context.groups.find(group);
  if (found == reads_.end() || raft == context.groups.end()) return;
  GroupReads& reads = found->second;
  if (!reads.asked) return AskReads(context, group);
  PendingRequest& watch = *Find(reads.asked->requests.front());
  Schedule(watch, std::min(watch.deadline, context.step.now.mono + reads.pause));
  const std::uint64_t id = reads.asked->id;
  if (raft->second.leads()) {
    context.step.out.events.touched.push_back(group);
    // A full queue: the timer asks again.
    raft->second.AskReadIndex(context.step, {context.identity.node, context.boot, id});
    return;
  }
  const NodeId leader = raft->second.leader();
  if (leader == NodeId() || context.step.peers.SessionOf(leader) == LinkSession()) return;
  raft->second.Send(context.step, leader, ReadIndexRequest{raft->second.term(), id});
}

void Forwarding::OnConfirmed(Context& context, const RaftEvents::Confirmed& confirmed) {
  const auto found = reads_.find(confirmed.group);
  if (found == reads_.end() || !found->second.asked || found->second.asked->id != confirmed.id) {
    return context.step.out.Drop(DropReason::kStaleReply);
  }
  ReadBatch batch = *std::exchange(found->second.asked, std::nullopt);
  batch.index = confirmed.index;
  for (const RequestId id : batch.requests) {
    PendingRequest& pending = *Find(id);
    Schedule(pending, pending.deadline);
  }
  found->second.confirmed.push_back(std::move(batch));
  if (context.step.space == Space::kLow) OnSpaceLow(context);
  OnApplied(context, confirmed.group);
  AskReads(context, confirmed.group);
}

void Forwarding::OnSpaceLow(Context& context) {
  std::vector<RequestId> in_vain;
  for (const auto& [group, reads] : reads_) {
    const auto raft = context.groups.find(group);
    if (raft == context.groups.end()) continue;
    for (const ReadBatch& batch : reads.confirmed) {
      if (batch.index > raft->second.log().last().index)
        in_vain.insert(in_vain.end(), batch.requests.begin(), batch.requests.end());
    }
  }
  for (const RequestId id : in_vain) OnOwnRefusal(context, *Find(id), Refusal::kNoSpace);
}

// Reads wait only after an outage or an election. Where a disk is known to be too full to log the expiry, they do not.
bool Forwarding::WaitsForExpiry(const Context& context, const Raft& raft, const ReadBatch& batch) {
  const StepContext& step = context.step;
  if (step.expiries.NextOf(raft.group()) == 0 || raft.mode().mode != Mode::kStrong) return false;
  const Leader* leader = raft.leadership();
  const auto is_full = [](const Progress& peer) { return peer.paused_until.has_value(); };
  if (step.space == Space::kLow ||
      (leader != nullptr && std::any_of(leader->peers.begin(), leader->peers.end(), is_full)))
    return false;
  const bool waits = !step.clock.verified() ||
                     step.expiries.IsOverdue(raft.group(), OverdueTime(step, batch.asked_at));
  SOMETIMES(waits, "expiry.read_waited");
  return waits;
}

void Forwarding::OnApplied(Context& context, GroupId group) {
  const auto found = reads_.find(group);
  if (found == reads_.end() || found->second.confirmed.empty()) return;
  const auto raft = context.groups.find(group);
  if (raft == context.groups.end()) return;
  std::deque<ReadBatch>& confirmed = found->second.confirmed;
  while (!confirmed.empty() && confirmed.front().index <= raft->second.applied()) {
    if (WaitsForExpiry(context, raft->second, confirmed.front())) {
      const MonoTime until =
          std::max(confirmed.front().asked_at, raft->second.leader_changed_at()) +
          LongestExpiryWait(context.step.options);
      PendingRequest& watch = *Find(confirmed.front().requests.front());
      if (context.step.now.mono < until) return Schedule(watch, std::min(watch.wake_at, until));
    }
    const ReadBatch batch = std::move(confirmed.front());
    confirmed.pop_front();
    found->second.complete_at = batch.asked_at;
    EmitQuery(context, group, batch.requests, batch.index);
  }
}

bool Forwarding::IsRecent(const Context& context, const ClientRequest& request) const {
  const auto reads = reads_.find(request.group);
  if (reads == reads_.end() || !reads->second.complete_at) return false;
  const bool recent = context.step.now.mono - *reads->second.complete_at <= request.max_lag;
  SOMETIMES(recent, "read.within_its_lag");
  return recent;
}

void Forwarding::EmitQuery(Context& context, GroupId group, const std::vector<RequestId>& requests,
                           Index index) {
  PortRequest& last = context.step.last_port_request;
  last = Next(last);
  RunQuery query{.id = last, .group = group, .after_applied = index, .items = {}};
  query.items.reserve(requests.size());
  for (const RequestId id : requests) {
    PendingRequest& pending = *Find(id);
    SetStage(pending, RequestStage::kEvaluated);
    query.items.push_back({.request = id, .query = pending.request.payload});
  }
  context.step.out.Emit(std::move(query));
}

void Forwarding::OnQueryAnswered(Context& context, const Answered& answered) {
  for (const QueryAnswer& answer : answered.answers) {
    PendingRequest* pending = Find(answer.request);
    if (pending == nullptr) continue;  // its deadline has passed
    // The leader did not log the expiry in time. Only a read that would show such a key fails.
    const ClientRequest& request = pending->request;
    const Options& options = context.step.options;
    const MonoTime asked_at =
        pending->deadline -
        (request.timeout > Duration() ? request.timeout : options.request_timeout);
    if (request.kind == RequestKind::kRead &&
        context.step.now.mono - asked_at >= LongestExpiryWait(options) &&
        WaitsForExpiry(context, context.groups.at(request.group), {0, asked_at, {}, {}}) &&
        ShowsOverdueKey(context.step, asked_at, answer.reply)) {
      OnOwnRefusal(context, *pending, Refusal::kTimeout);
      continue;
    }
    Finish(context, *pending,
           {.kind = OutcomeKind::kDone,
            .refusal = Refusal::kNone,
            .serial = answered.at.index,
            .result = answer.reply});
  }
}

// A read that is answered before it was evaluated is in one of these lists.
void Forwarding::LeaveReads(const PendingRequest& pending) {
  const auto found = reads_.find(pending.request.group);
  if (found == reads_.end()) return;
  GroupReads& reads = found->second;
  const RequestId id = pending.request.id;
  std::erase(reads.waiting, id);
  if (reads.asked) {
    std::erase(reads.asked->requests, id);
    if (reads.asked->requests.empty()) reads.asked.reset();
  }
  for (ReadBatch& batch : reads.confirmed) std::erase(batch.requests, id);
  std::erase_if(reads.confirmed, [](const ReadBatch& batch) { return batch.requests.empty(); });
}

void Forwarding::RefuseReads(Context& context, GroupId group) {
  GroupReads& reads = reads_.at(group);
  std::vector<RequestId> waiting = std::exchange(reads.waiting, {});
  if (reads.asked)
    waiting.insert(waiting.begin(), reads.asked->requests.begin(), reads.asked->requests.end());
  reads.asked.reset();
  // Nobody will bring what these wait for.
  for (const ReadBatch& batch : reads.confirmed) {
    if (batch.index > context.groups.at(group).commit())
      waiting.insert(waiting.end(), batch.requests.begin(), batch.requests.end());
  }
  for (const RequestId id : waiting) OnOwnRefusal(context, *Find(id), Refusal::kNoLeader);
}

}  // namespace quorate
