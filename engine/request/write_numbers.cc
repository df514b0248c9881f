#include "engine/request/write_numbers.h"

#include <algorithm>
#include <utility>

#include "engine/kv/envelope.h"
#include "engine/kv/txn.h"
#include "engine/request/fallback_log.h"

namespace quorate {
namespace {

// A range of a history has to be deleted in one revision, however large it is.
bool NeedsLargeRanges(const ClientRequest& request) {
  const std::optional<std::string_view> batch = TxnBatchOf(request.payload.bytes());
  return request.require_mode == Mode::kStrong && batch && HasHistoryRange(*batch);
}

// A client may retry a command of its own session through another node, so that has no place among this node's writes.
std::optional<Submitter> SubmitterOf(const ReplicaContext& context, const Raft& raft,
                                     const ClientRequest& request) {
  if (!raft.late().fallback.is_allowed || request.session != SessionId()) return std::nullopt;
  const WriterId writer = context.view().writer();
  if (writer == WriterId()) return std::nullopt;
  // Only where it matters: a node that has not stored the cluster version yet could still be rolled back to 0.6.0.
  const bool is_version8 = context.step.version >= kClusterVersion8 &&
                           raft.late().HasForgotten(raft.mode().era, writer.origin);
  return Submitter{writer.origin, LastFallbackStamp(context.view(), raft), is_version8};
}

void Enclose(const ReplicaContext& context, PendingRequest& pending, SessionId session,
             SessionSeq seq) {
  const Raft& raft = context.groups.at(pending.request.group);
  SizeLimits sizes = context.step.options.kv.txn_sizes();
  if (NeedsLargeRanges(pending.request)) sizes.max_batch_operations *= history::kRangeKeysFactor;
  pending.kind = EntryKind::kSizedCommand;
  pending.payload = pending.request.payload.WithPrefix(
      EncodeEnvelope(session, seq, {}, raft.mode().era, raft.commit(), sizes,
                     SubmitterOf(context, raft, pending.request)));
  pending.stage = RequestStage::kReady;
}

}  // namespace

SessionSeq NumberWindow::Take() {
  returned_.push_back(false);
  return SessionSeq(oldest_.value() + returned_.size() - 1);
}

void NumberWindow::Return(SessionSeq seq) {
  REQUIRE(seq >= oldest_ && seq.value() - oldest_.value() < returned_.size());
  returned_[seq.value() - oldest_.value()] = true;
  const auto out = std::find(returned_.begin(), returned_.end(), false);
  oldest_ = SessionSeq(oldest_.value() + static_cast<std::uint64_t>(out - returned_.begin()));
  returned_.erase(returned_.begin(), out);
}

bool WriteNumbers::Take(const ReplicaContext& context, PendingRequest& pending) {
  const ClientRequest& request = pending.request;
  switch (request.kind) {
    case RequestKind::kWrite:
      if (request.session == SessionId()) return TakeFromImplicitSession(context, pending);
      Enclose(context, pending, request.session, request.seq);
      return true;
    case RequestKind::kSwitchMode:
    case RequestKind::kSetQuota:
    case RequestKind::kLate:
    case RequestKind::kInspect:
    case RequestKind::kConflicts:
      pending.payload = request.payload;
      pending.stage = RequestStage::kReady;
      return true;
    case RequestKind::kOpenSession:
    case RequestKind::kCatalogue:
      return TakeNonce(context, pending);
    case RequestKind::kRead:
    case RequestKind::kStaleRead:
    case RequestKind::kFallbackRead:
    case RequestKind::kFallbackWrite:
    case RequestKind::kStartFallback:
      break;
  }
  UNREACHABLE("reads need no number");
}

bool WriteNumbers::TakeNonce(const ReplicaContext& context, PendingRequest& pending) {
  NumberWindow& nonces = groups_[pending.request.group].nonces;
  if (!nonces.HasRoom(context.step.options.kv.nonce_window)) return false;
  pending.number = nonces.Take();
  const Nonce nonce{.node = context.identity.node,
                    .incarnation = context.identity.incarnation,
                    .boot = context.boot,
                    .seq = pending.number};
  const bool is_tagged = IsOwn(pending.request.id);
  pending.payload = Payload(
      EncodeNonce(nonce, is_tagged ? kImplicitSessionTag : pending.request.payload.bytes()));
  pending.stage = RequestStage::kReady;
  return true;
}

bool WriteNumbers::TakeFromImplicitSession(const ReplicaContext& context, PendingRequest& pending) {
  const Options& options = context.step.options;
  for (ImplicitSession& session : groups_[pending.request.group].sessions) {
    if (session.id == SessionId() || !session.numbers.HasRoom(options.kv.session_window)) continue;
    pending.session = session.id;
    pending.number = session.numbers.Take();
    Enclose(context, pending, pending.session, pending.number);
    return true;
  }
  return false;
}

void WriteNumbers::Return(PendingRequest& pending) {
  const SessionSeq number = std::exchange(pending.number, SessionSeq());
  const auto found = groups_.find(pending.request.group);
  if (number == SessionSeq() || found == groups_.end()) return;
  if (pending.session == SessionId()) return found->second.nonces.Return(number);
  for (ImplicitSession& session : found->second.sessions) {
    if (session.id == pending.session) return session.numbers.Return(number);
  }
}

// ---- implicit sessions -----------------------------------------------------------------------------------------

std::optional<ClientRequest> WriteNumbers::BeginOpening(const Options& options, GroupId group) {
  std::vector<ImplicitSession>& sessions = groups_[group].sessions;
  const bool is_opening = !sessions.empty() && sessions.back().id == SessionId();
  if (is_opening || sessions.size() >= options.max_lent_sessions) return std::nullopt;
  sessions.emplace_back();
  ClientRequest request;
  request.id = RequestId(kFirstOwnRequest.value() + openings_++);
  request.group = group;
  request.kind = RequestKind::kOpenSession;
  request.timeout = options.request_timeout;
  return request;
}

void WriteNumbers::OnOpened(GroupId group, SessionId session) {
  for (ImplicitSession& one : groups_.at(group).sessions) {
    if (one.id == SessionId()) one.id = session;
  }
}

// The queued writes begin another opening when their timers fire.
void WriteNumbers::OnOpeningFailed(GroupId group, Refusal refusal, MonoTime begun_at) {
  if (groups_.contains(group)) DropSession(group, SessionId());
  // A later write may find space again.
  if (refusal == Refusal::kNoSpace) groups_[group].no_space_until = begun_at;
}

void WriteNumbers::DropSession(GroupId group, SessionId session) {
  std::erase_if(groups_.at(group).sessions,
                [&](const ImplicitSession& one) { return one.id == session; });
}

bool WriteNumbers::LacksSpace(const PendingRequest& pending) {
  return pending.request.kind == RequestKind::kWrite &&
         pending.arrived_at <= groups_[pending.request.group].no_space_until;
}

// ---- queues ----------------------------------------------------------------------------------------------------

std::deque<RequestId>& WriteNumbers::QueueOf(const PendingRequest& pending) {
  Group& group = groups_[pending.request.group];
  const bool needs_session = pending.request.kind == RequestKind::kWrite;
  return needs_session ? group.waiting_for_session : group.waiting_for_nonce;
}

void WriteNumbers::Enqueue(PendingRequest& pending) {
  if (!std::exchange(pending.queued, true)) QueueOf(pending).push_back(pending.request.id);
}

void WriteNumbers::Dequeue(PendingRequest& pending) {
  if (!std::exchange(pending.queued, false)) return;
  std::deque<RequestId>& queue = QueueOf(pending);
  queue.erase(std::find(queue.begin(), queue.end(), pending.request.id));
}

std::optional<RequestId> WriteNumbers::Front(GroupId group, Queue queue) const {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return std::nullopt;
  const std::deque<RequestId>& waiting = queue == Queue::kSession
                                             ? found->second.waiting_for_session
                                             : found->second.waiting_for_nonce;
  if (waiting.empty()) return std::nullopt;
  return waiting.front();
}

bool WriteNumbers::IsInUse() const {
  const auto has_numbers_out = [](const ImplicitSession& one) { return !one.numbers.HasRoom(1); };
  return std::ranges::any_of(groups_, [&](const auto& one) {
    return !one.second.waiting_for_session.empty() ||
           std::ranges::any_of(one.second.sessions, has_numbers_out);
  });
}

void WriteNumbers::ForgetDropped(const Catalogue& catalogue) {
  std::erase_if(groups_, [&](const auto& one) {
    return one.first != kSystemGroup && catalogue.IsGone(one.first);
  });
}

}  // namespace quorate
