#include "engine/service/consistency.h"

#include <algorithm>
#include <utility>

namespace quorate::service {
namespace {

// An eventual namespace would otherwise wait until the timeout for members that are known to be unreachable.
std::optional<Replicas> ShortfallOf(const Replica& replica, GroupId group, Copies copies) {
  const Raft* const raft = replica.group(group);
  if (copies == kOneCopy || raft == nullptr || raft->mode().mode != Mode::kEventual)
    return std::nullopt;
  const NodeSet& voters = raft->configuration().incoming;
  Replicas replicas{.count = 0, .voters = voters.size(), .needed = copies.value()};
  if (copies == kAllCopies) replicas.needed = voters.size();
  if (copies == kQuorumOfCopies) replicas.needed = voters.size() / 2 + 1;
  for (const NodeId voter : voters)
    replicas.count += voter == replica.self() || replica.IsLinkedWith(voter) ? 1 : 0;
  if (replicas.count >= replicas.needed || replicas.needed > voters.size()) return std::nullopt;
  return replicas;
}

// `required_mode`: what the scope and the request's options require together.
std::optional<Result> WhyInVain(const Context& context, const Scope& scope,
                                std::optional<Mode> required_mode, Copies copies) {
  if (scope.required_mode && required_mode != scope.required_mode)
    return NotApplied(Refusal::kWrongMode, Failure::kOptionsNeedMode);
  if (required_mode == Mode::kStrong) return std::nullopt;
  const std::optional<Replicas> shortfall = ShortfallOf(context.replica(), scope.group, copies);
  if (!shortfall) return std::nullopt;
  Result result = NotApplied(Refusal::kNoLeader, Failure::kTooFewReachable);
  result.body = *shortfall;
  return result;
}

}  // namespace

std::variant<ReadOptions, Result> PlanRead(const Context& context, const Scope& scope,
                                           const Execute& read) {
  ReadOptions options{
      .scope = scope, .max_lag = read.max_lag, .required_mode = scope.required_mode};
  if (read.max_lag > Duration() || read.consistency == Consistency::kLocal ||
      (read.consistency == Consistency::kDefault && scope.reads_stale))
    options.kind = RequestKind::kStaleRead;
  if (read.consistency == Consistency::kQuorum) options.level = ReadLevel::kQuorum;
  if (read.consistency == Consistency::kLinearizable || read.max_lag > Duration())
    options.required_mode = Mode::kStrong;
  if (read.at_least) {
    // A replica that has not applied that much yet asks its leader. It may still be in an earlier era.
    const Raft* const raft = context.replica().group(scope.group);
    const Index applied = raft == nullptr ? Index() : raft->applied();
    if (read.at_least->seen.Of(kLogOrigin).value() > applied.value())
      options.kind = RequestKind::kRead;
  }
  const Copies copies = options.level == ReadLevel::kQuorum ? kQuorumOfCopies : kOneCopy;
  if (std::optional<Result> refused = WhyInVain(context, scope, options.required_mode, copies))
    return *std::move(refused);
  return options;
}

bool NeedsEventualMode(const Replica& replica, GroupId group, Copies copies) {
  if (copies == kOneCopy || copies == kQuorumOfCopies) return false;
  const Raft* const raft = replica.group(group);
  const std::size_t voters = raft == nullptr ? 0 : raft->configuration().incoming.size();
  return copies.value() > voters / 2 + 1;
}

std::optional<Result> CheckWrite(const Context& context, const Scope& scope, const Execute& write) {
  const bool needs_eventual = NeedsEventualMode(context.replica(), scope.group, write.copies);
  // A write with a request ID goes by the log in either mode.
  return WhyInVain(context, scope, needs_eventual ? Mode::kEventual : scope.required_mode,
                   write.request_id ? kOneCopy : write.copies);
}

}  // namespace quorate::service
