#include "sim/client/operation.h"

#include <array>

#include "engine/base/prf.h"
#include "sim/client/key_operations.h"
#include "sim/history/reference_txn.h"

#include "sim/shared/client_statistics.h"

namespace quorate::sim {

DataRequest RequestFor(const Call& call, const KeyRequestOptions& options) {
  using Kind = ConnectionRequest::Kind;
  const Read* const read = std::get_if<Read>(&call);
  DataRequest data{
      {.kind = read == nullptr ? Kind::kWrite : Kind::kRead, .txn = TxnOf(call, !options.id)}};
  data.id = options.id;
  ConnectionRequest& request = data.request;
  const std::uint64_t bits = Mix(DigestOf(request.txn).value ^ options.client);
  const bool is_eventual = options.standing.mode == Mode::kEventual && !options.is_pinned;
  if (options.client % 4 == 2) request.required_mode = options.standing.mode;
  if (options.is_pinned) request.required_mode = Mode::kStrong;
  if (read == nullptr) {
    // The healed core is a quorum, and perhaps no more.
    constexpr std::array kCopies = {kQuorumOfCopies, kOneCopy,  kOneCopy,
                                    kOneCopy,        Copies(2), kAllCopies};
    const Copies copies = kCopies[Below(bits, options.is_serving ? 4 : kCopies.size())];
    request.count = (is_eventual ? copies : kOneCopy).value();
    return data;
  }
  request.reads_stale = read->stale;
  if (is_eventual && Below(bits, 4) == 0) request.level = ConnectionRequest::Level::kQuorum;
  if (!is_eventual && read->stale && bits % 2 == 1 && request.required_mode != Mode::kEventual)
    request.span_ns = Milliseconds(std::int64_t{1} << Below(Mix(bits), 12)).ns;
  return data;
}

bool IsFinalRefusal(const ClientOperation& operation, Refusal refusal) {
  return operation.data() != nullptr && operation.data()->id &&
         (refusal == Refusal::kWrongEpoch || refusal == Refusal::kWrongMode);
}

std::string_view ReasonOf(const service::Result& result) {
  using service::Failure;
  if (result.outcome.kind != OutcomeKind::kNotApplied) return kUnknownOutcome;
  if (result.failure == Failure::kOptionsNeedMode) return NameOf(Refusal::kWrongMode);
  if (result.failure == Failure::kContention) return "contention";
  if (result.failure == Failure::kWatchFailed) return "watch-failed";
  if (result.failure == Failure::kTooFewReachable) return "too-few-reachable";
  return result.outcome.refusal == Refusal::kNone ? "other" : NameOf(result.outcome.refusal);
}

bool IsRefusedByDesign(const ClientOperation& operation, const service::Result& result) {
  if (result.failure == service::Failure::kContention) return true;
  const Outcome& outcome = result.outcome;
  switch (outcome.refusal) {
    case Refusal::kWrongMode:
    case Refusal::kClockSkewed:
    case Refusal::kTooFew:
    case Refusal::kNoReplica:
    case Refusal::kBehind:
    case Refusal::kOverQuota:
    case Refusal::kRemoved:
    case Refusal::kQuorumAtRisk:
    case Refusal::kLatePending:
      return true;
    case Refusal::kWrongEpoch:
      if (operation.data() != nullptr && outcome.standing &&
          operation.data()->request.required_mode.value_or(outcome.standing->mode) !=
              outcome.standing->mode)
        return true;
      return IsFinalRefusal(operation, outcome.refusal) ||
             (outcome.standing && outcome.standing->epoch > operation.epoch);
    case Refusal::kNone:
    case Refusal::kNoLeader:
    case Refusal::kNeedsQuorum:
    case Refusal::kFallbackFull:
    case Refusal::kTimeout:
    case Refusal::kBusy:
    case Refusal::kNoSpace:
    case Refusal::kTooBig:
    case Refusal::kNoSuchNamespace:
    case Refusal::kMalformed:
    case Refusal::kStopped:
    case Refusal::kLoading:
    case Refusal::kSwitching:
      break;
  }
  return false;
}

bool IsOversized(const ClientOperation& operation, const KvLimits& limits) {
  if (operation.data() == nullptr) return false;
  const TxnShape shape = ShapeOf(DecodedTxn(operation.data()->request.txn));
  return !shape.Fits(limits.txn_sizes()) || !shape.Fits(limits.sizes());
}

}  // namespace quorate::sim
