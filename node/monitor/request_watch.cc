#include "node/monitor/request_watch.h"

#include "node/replica_health.h"

namespace quorate {
namespace {

const char* CategoryOf(RequestKind kind) {
  if (kind == RequestKind::kWrite || kind == RequestKind::kOpenSession) return "write";
  return kind == RequestKind::kRead || kind == RequestKind::kStaleRead ? "read" : "management";
}

}  // namespace

void RequestWatch::OnRequests(const ClientRequests& batch, MonoTime now) {
  for (const ClientRequest& request : batch.requests) {
    const bool is_plain_write = request.kind == RequestKind::kWrite && request.copies == kOneCopy;
    in_flight_.emplace_hint(
        in_flight_.end(), request.id,
        Timed{request.group, request.kind, is_plain_write, request.payload.size(), now});
    if (is_plain_write) groups_.OnWriteStarted(request.group, now);
  }
}

void RequestWatch::OnReply(const Reply& reply) {
  const auto found = in_flight_.find(reply.request);
  if (found == in_flight_.end()) return;
  replied_.push_back({found->second, reply.after, reply.outcome.kind, reply.outcome.refusal});
  in_flight_.erase(found);
}

void RequestWatch::EndIteration(const Replica& replica, MonoTime now) {
  std::erase_if(replied_, [&](const Replied& replied) {
    if (replied.after > replica.durable_write()) return false;
    Finish(replica, replied, now);
    return true;
  });
}

void RequestWatch::Finish(const Replica& replica, const Replied& replied, MonoTime now) {
  const Timed& request = replied.request;
  if (request.is_plain_write) groups_.OnWriteEnded(request.group, replied.outcome, now);
  const Duration took = now - request.since;
  if (slow_after_ == Duration() || took < slow_after_) return;
  ++slow_requests_;
  const std::optional<std::uint64_t> suppressed = throttle_.Admit(now);
  if (!suppressed) return;
  journal_.Say("request.slow",
               {{"namespace", replica.catalogue().DisplayName(request.group)},
                {"kind", CategoryOf(request.kind)},
                {"duration_ms", took.ns / 1'000'000},
                {"request_bytes", request.bytes},
                {"outcome", replied.outcome == OutcomeKind::kNotApplied ? NameOf(replied.refusal)
                                                                        : NameOf(replied.outcome)},
                {"suppressed", *suppressed}});
}

}  // namespace quorate
