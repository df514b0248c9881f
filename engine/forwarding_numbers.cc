// What makes repeating a write safe: its number in a session that the node lends, or a nonce.
#include <algorithm>
#include <utility>

#include "engine/forwarding.h"
#include "engine/kv/envelope.h"

namespace quorate {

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

// false: none is free; an answer will free one, or the opening that is under way.
bool Forwarding::TakeNumber(Context& context, PendingRequest& pending) {
  const ClientRequest& request = pending.request;
  switch (request.kind) {
    case RequestKind::kWrite:
      if (request.session == SessionId()) return Lend(context, pending);
      Enclose(context, pending, request.session, request.seq);
      return true;
    case RequestKind::kSwitchMode:
    case RequestKind::kSetQuota:
    case RequestKind::kInspect:
      pending.payload = request.payload;
      pending.stage = RequestStage::kReady;
      return true;
    case RequestKind::kOpenSession:
    case RequestKind::kCatalogue:
      return TakeNonce(context, pending);
    case RequestKind::kRead:
    case RequestKind::kStaleRead:
      break;
  }
  UNREACHABLE("reads need no number");
}

void Forwarding::Enclose(const Context& context, PendingRequest& pending, SessionId session,
                         SessionSeq seq) {
  std::optional<SizeLimits> sizes;
  if (context.catalogue.version() >= kClusterVersion2) sizes = context.step.options.kv.sizes();
  pending.kind = sizes ? EntryKind::kSizedCommand : EntryKind::kCommand;
  pending.payload =
      Payload(EncodeEnvelope(session, seq, pending.request.payload.bytes(), EraOf(context, pending),
                             context.groups.at(pending.request.group).commit(), sizes));
  pending.stage = RequestStage::kReady;
}

bool Forwarding::TakeNonce(Context& context, PendingRequest& pending) {
  NumberWindow& nonces = writes_[pending.request.group].nonces;
  if (!nonces.HasRoom(context.step.options.kv.nonce_window)) return false;
  pending.number = nonces.Take();
  const Nonce nonce{.node = context.identity.node,
                    .incarnation = context.identity.incarnation,
                    .boot = context.boot,
                    .seq = pending.number};
  pending.payload = Payload(EncodeNonce(nonce, pending.request.payload.bytes()));
  pending.stage = RequestStage::kReady;
  return true;
}

bool Forwarding::Lend(Context& context, PendingRequest& pending) {
  const Options& options = context.step.options;
  const GroupId group = pending.request.group;
  std::vector<LentSession>& sessions = writes_[group].sessions;
  for (LentSession& session : sessions) {
    if (session.id == SessionId() || !session.numbers.HasRoom(options.kv.session_window)) continue;
    pending.session = session.id;
    pending.number = session.numbers.Take();
    Enclose(context, pending, pending.session, pending.number);
    return true;
  }
  const bool opening = !sessions.empty() && sessions.back().id == SessionId();
  if (!opening && sessions.size() < options.max_lent_sessions) OpenLentSession(context, group);
  return false;
}

void Forwarding::OpenLentSession(Context& context, GroupId group) {
  writes_[group].sessions.emplace_back();  // id 0: being opened
  ClientRequest request;
  request.id = RequestId(kFirstOwnRequest.value() + own_requests_++);
  request.group = group;
  request.kind = RequestKind::kOpenSession;
  request.timeout = context.step.options.request_timeout;
  OnRequest(context, request);
}

// No session came of it: those who wait for one ask again when their timers say so.
void Forwarding::ForgetOpening(GroupId group) {
  const auto found = writes_.find(group);
  if (found == writes_.end()) return;
  std::erase_if(found->second.sessions,
                [](const LentSession& session) { return session.id == SessionId(); });
}

std::deque<RequestId>& Forwarding::QueueOf(const PendingRequest& pending) {
  GroupWrites& writes = writes_[pending.request.group];
  const bool lent = pending.request.kind == RequestKind::kWrite;
  return lent ? writes.waiting_for_session : writes.waiting_for_nonce;
}

// The number is free for good: its window moves on.
void Forwarding::ReturnNumber(PendingRequest& pending) {
  const SessionSeq number = std::exchange(pending.number, SessionSeq());
  const auto found = writes_.find(pending.request.group);
  if (number == SessionSeq() || found == writes_.end()) return;
  if (pending.session == SessionId()) return found->second.nonces.Return(number);
  for (LentSession& session : found->second.sessions) {
    if (session.id == pending.session) return session.numbers.Return(number);
  }
}

void Forwarding::ServeWaiting(Context& context, GroupId group) {
  ServeWaiting(context, group, &GroupWrites::waiting_for_nonce);
  ServeWaiting(context, group, &GroupWrites::waiting_for_session);
}

// In the order in which they came, as far as there are numbers.
void Forwarding::ServeWaiting(Context& context, GroupId group,
                              std::deque<RequestId> GroupWrites::*queue) {
  const auto raft = context.groups.find(group);
  if (raft == context.groups.end()) return;
  while (true) {
    const auto writes = writes_.find(group);
    if (writes == writes_.end() || (writes->second.*queue).empty()) return;
    PendingRequest* pending = Find((writes->second.*queue).front());
    const bool waits = pending != nullptr && pending->stage == RequestStage::kUnsent;
    if (waits && !TakeNumber(context, *pending)) return;
    (writes_.at(group).*queue).pop_front();
    if (pending != nullptr) pending->queued = false;
    if (waits) Send(context, raft->second, *pending);
  }
}

}  // namespace quorate
