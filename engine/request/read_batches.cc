#include "engine/request/read_batches.h"

#include <algorithm>
#include <utility>

#include "engine/kv/reply.h"
#include "engine/kv/txn.h"
#include "engine/request/fallback_txns.h"

namespace quorate {
namespace {

Duration LongestExpiryWait(const Options& options) { return options.election_timeout_max * 2; }

// A read that arrived at `asked_at` must not return a key that expired by then.
std::uint64_t OverdueTime(const StepContext& step, MonoTime asked_at) {
  const Duration age = step.now.mono - asked_at + kExpiryGrace;
  return MillisOf(WallTime{step.clock.DateAt(step.now).ns - age.ns});
}

// Reads wait only after an outage or an election. Where a disk is known to be too full to log the expiry, they do not.
bool WaitsForExpiry(const StepContext& step, const Raft& raft, MonoTime asked_at) {
  if (step.expiries.NextOf(raft.group()) == 0 || raft.mode().mode != Mode::kStrong) return false;
  const Leader* leader = raft.leadership();
  const auto is_full = [](const Progress& peer) { return peer.paused_until.has_value(); };
  if (step.space == Space::kLow ||
      (leader != nullptr && std::any_of(leader->peers.begin(), leader->peers.end(), is_full)))
    return false;
  const bool waits =
      !step.clock.verified() || step.expiries.IsOverdue(raft.group(), OverdueTime(step, asked_at));
  SOMETIMES(waits, "expiry.read_waited");
  return waits;
}

}  // namespace

ReadBatches::Group* ReadBatches::Find(GroupId group) {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : &found->second;
}

void ReadBatches::Add(const PendingRequest& pending) {
  Group& reads = groups_[pending.request.group];
  reads.waiting.push_back(pending.request.id);
}

void ReadBatches::Remove(const PendingRequest& pending) {
  Group* reads = Find(pending.request.group);
  if (reads == nullptr) return;
  const RequestId id = pending.request.id;
  std::erase(reads->waiting, id);
  if (reads->asked) {
    std::erase(reads->asked->requests, id);
    if (reads->asked->requests.empty()) reads->asked.reset();
  }
  for (Batch& batch : reads->confirmed) std::erase(batch.requests, id);
  std::erase_if(reads->confirmed, [](const Batch& batch) { return batch.requests.empty(); });
}

// ---- requesting a read index -----------------------------------------------------------------------------------

void ReadBatches::Ask(ReplicaContext& context, RequestTable& table, GroupId group) {
  Group* reads = Find(group);
  if (reads == nullptr || reads->asked || reads->waiting.empty()) return;
  reads->asked = Batch{.id = ++last_batch_,
                       .asked_at = context.step.now.mono,
                       .requests = std::exchange(reads->waiting, {}),
                       .index = {}};
  reads->pause = context.step.options.resend;
  if (context.groups.contains(group)) SendRequest(context, table, group, *reads);
}

// A repeated request has the same ID and the same reads, so a reply to any copy was confirmed after they arrived.
void ReadBatches::AskAgain(ReplicaContext& context, RequestTable& table, GroupId group) {
  const Group* reads = Find(group);
  if (reads == nullptr || !context.groups.contains(group)) return;
  if (!reads->asked) return Ask(context, table, group);
  SendRequest(context, table, group, *reads);
}

void ReadBatches::SendRequest(ReplicaContext& context, RequestTable& table, GroupId group,
                              const Group& reads) {
  StepContext& step = context.step;
  Raft& raft = context.groups.at(group);
  PendingRequest& first = table.at(reads.asked->requests.front());
  table.Schedule(first, std::min(first.deadline, step.now.mono + reads.pause));
  const std::uint64_t id = reads.asked->id;
  if (raft.leads()) {
    step.out.events.touched.push_back(group);
    // If the leader's queue is full, the timer retries.
    raft.AskReadIndex(step, {context.self(), context.boot, id});
    return;
  }
  const NodeId leader = raft.leader();
  if (leader == NodeId() || step.peers.SessionOf(leader) == LinkSession()) return;
  raft.Send(step, leader, ReadIndexRequest{raft.term(), id});
}

void ReadBatches::OnLeaderChanged(ReplicaContext& context, RequestTable& table, GroupId group) {
  Group* reads = Find(group);
  if (reads == nullptr) return;
  reads->pause = context.step.options.resend;
  AskAgain(context, table, group);
}

bool ReadBatches::OnTimer(ReplicaContext& context, RequestTable& table,
                          const PendingRequest& pending) {
  Group& reads = groups_.at(pending.request.group);
  if (reads.asked && reads.asked->requests.front() != pending.request.id) return false;
  reads.pause = DoubledPause(context.step.options, reads.pause);
  AskAgain(context, table, pending.request.group);
  return true;
}

bool ReadBatches::OnConfirmed(RequestTable& table, const RaftEvents::Confirmed& confirmed) {
  Group* reads = Find(confirmed.group);
  if (reads == nullptr || !reads->asked || reads->asked->id != confirmed.id) return false;
  Batch batch = *std::exchange(reads->asked, std::nullopt);
  batch.index = confirmed.index;
  for (const RequestId id : batch.requests) {
    PendingRequest& pending = table.at(id);
    table.Schedule(pending, pending.deadline);
  }
  reads->confirmed.push_back(std::move(batch));
  return true;
}

// ---- evaluation ------------------------------------------------------------------------------------------------

std::vector<RequestId> ReadBatches::EvaluateReady(ReplicaContext& context, RequestTable& table,
                                                  GroupId group) {
  StepContext& step = context.step;
  Group* reads = Find(group);
  if (reads == nullptr || reads->confirmed.empty()) return {};
  const Raft* raft = context.groups.Find(group);
  if (raft == nullptr) return {};
  std::vector<RequestId> done;
  std::deque<Batch>& confirmed = reads->confirmed;
  while (!confirmed.empty() && confirmed.front().index <= raft->applied()) {
    if (WaitsForExpiry(step, *raft, confirmed.front().asked_at)) {
      const MonoTime until = std::max(confirmed.front().asked_at, raft->leader_changed_at()) +
                             LongestExpiryWait(step.options);
      PendingRequest& first = table.at(confirmed.front().requests.front());
      if (step.now.mono < until) {
        table.Schedule(first, std::min(first.wake_at, until));
        break;
      }
    }
    Batch batch = std::move(confirmed.front());
    confirmed.pop_front();
    reads->complete_at = batch.asked_at;
    std::erase_if(batch.requests, [&](RequestId id) {
      if (group != kSystemGroup && table.at(id).token_check != TokenCheck::kAsking) return false;
      done.push_back(id);
      return true;
    });
    if (!batch.requests.empty()) Evaluate(step, table, group, batch.requests, batch.index);
  }
  return done;
}

void ReadBatches::Evaluate(StepContext& step, RequestTable& table, GroupId group,
                           const std::vector<RequestId>& requests, Index index) {
  step.last_port_request = Next(step.last_port_request);
  RunQuery query{.id = step.last_port_request, .group = group, .after_applied = index, .items = {}};
  query.items.reserve(requests.size());
  for (const RequestId id : requests) {
    PendingRequest& pending = table.at(id);
    table.SetStage(pending, RequestStage::kEvaluated);
    const ClientRequest& request = pending.request;
    query.items.push_back({id, request.kind == RequestKind::kFallbackWrite
                                   ? FallbackWriteQuery(FallbackBatchOf(request.payload))
                                   : request.payload});
  }
  step.out.Emit(std::move(query));
}

bool ReadBatches::IsRecent(MonoTime now, const ClientRequest& request) const {
  const auto reads = groups_.find(request.group);
  if (reads == groups_.end() || !reads->second.complete_at) return false;
  const bool recent = now - *reads->second.complete_at <= request.max_lag;
  SOMETIMES(recent, "read.within_its_lag");
  return recent;
}

bool ReadBatches::ShowsOverdueKey(const ReplicaContext& context, const PendingRequest& pending,
                                  const Payload& reply) {
  const StepContext& step = context.step;
  if (pending.request.kind != RequestKind::kRead ||
      step.now.mono - pending.arrived_at < LongestExpiryWait(step.options) ||
      !WaitsForExpiry(step, context.groups.at(pending.request.group), pending.arrived_at))
    return false;
  const absl::StatusOr<KvReply> decoded = DecodeReply(reply.bytes());
  // Without cluster time, any key with a TTL may be overdue.
  const std::uint64_t due_ms =
      step.clock.verified() ? OverdueTime(step, pending.arrived_at) : ~std::uint64_t{0};
  const auto has_overdue = [due_ms](const std::vector<ReplyRow>& rows) {
    return std::any_of(rows.begin(), rows.end(),
                       [due_ms](const ReplyRow& row) { return IsOver(row.expiry_ms, due_ms); });
  };
  std::vector<TxnResult> txns;
  if (!decoded.ok() || !DecodeTxnResults(decoded->results, txns)) return false;
  for (const TxnResult& txn : txns) {
    for (const OpResult& op : txn.results) {
      if (IsOver(op.expiry_ms, due_ms) || has_overdue(op.rows)) return true;
    }
  }
  return has_overdue(decoded->rows);
}

// ---- reads that cannot be served -------------------------------------------------------------------------------

std::vector<RequestId> ReadBatches::BeyondLog(const GroupSet& groups) const {
  std::vector<RequestId> ids;
  for (const auto& [group, reads] : groups_) {
    const Raft* raft = groups.Find(group);
    if (raft == nullptr) continue;
    for (const Batch& batch : reads.confirmed) {
      if (batch.index > raft->log().last().index)
        ids.insert(ids.end(), batch.requests.begin(), batch.requests.end());
    }
  }
  return ids;
}

std::vector<RequestId> ReadBatches::Abandon(const Raft& raft) {
  Group& reads = groups_.at(raft.group());
  std::vector<RequestId> ids = std::exchange(reads.waiting, {});
  if (reads.asked)
    ids.insert(ids.begin(), reads.asked->requests.begin(), reads.asked->requests.end());
  reads.asked.reset();
  for (const Batch& batch : reads.confirmed) {
    if (batch.index > raft.commit())
      ids.insert(ids.end(), batch.requests.begin(), batch.requests.end());
  }
  return ids;
}

void ReadBatches::ForgetDropped(const Catalogue& catalogue) {
  std::erase_if(groups_, [&](const auto& one) {
    return one.first != kSystemGroup && catalogue.IsGone(one.first);
  });
}

}  // namespace quorate
