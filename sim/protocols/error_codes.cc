#include "sim/protocols/error_codes.h"

#include <utility>

namespace quorate::sim {
namespace {

constexpr std::pair<ReplyStatus, const char*> kStatusCodes[] = {
    {ReplyStatus::kTooBig, "TOOBIG "},
    {ReplyStatus::kSessionUnknown, "SESSIONLOST "},
    {ReplyStatus::kWrongEpoch, "WRONGEPOCH "},
    {ReplyStatus::kOverQuota, "OVERQUOTA "}};

constexpr std::pair<service::Failure, const char*> kFailureCodes[] = {
    {service::Failure::kWatchFailed, "EXECABORT "},
    {service::Failure::kOptionsNeedMode, "WRONGMODE "},
    {service::Failure::kTooFewReachable, "CLUSTERDOWN NOQUORUM "},
    {service::Failure::kContention, "TRYAGAIN CONTENTION"},
    {service::Failure::kRestoring, "LOADING "}};

constexpr std::pair<Refusal, const char*> kRefusalCodes[] = {
    {Refusal::kNoLeader, "CLUSTERDOWN NOQUORUM "},
    {Refusal::kTimeout, "TRYAGAIN TIMEOUT "},
    {Refusal::kBusy, "BUSY "},
    {Refusal::kNoSpace, "NOSPACE "},
    {Refusal::kTooBig, "TOOBIG "},
    {Refusal::kNoSuchNamespace, "NONAMESPACE "},
    {Refusal::kStopped, "STOPPED "},
    {Refusal::kWrongMode, "WRONGMODE "},
    {Refusal::kLoading, "LOADING "},
    {Refusal::kClockSkewed, "CLOCKSKEWED "},
    {Refusal::kTooFew, "NOREPLICAS "},
    {Refusal::kNoReplica, "NOREPLICA "},
    {Refusal::kBehind, "TRYAGAIN BEHIND "},
    {Refusal::kWrongEpoch, "WRONGEPOCH "},
    {Refusal::kSwitching, "TRYAGAIN SWITCHING "},
    {Refusal::kOverQuota, "OVERQUOTA "},
    {Refusal::kNeedsQuorum, "CLUSTERDOWN NOQUORUM "},
    {Refusal::kFallbackFull, "NOSPACE "},
    {Refusal::kLatePending, "TRYAGAIN BEHIND "},
    {Refusal::kRemoved, "LEFT "}};

const char* CodeIn(const auto& codes, auto reason) {
  for (const auto& [one, code] : codes) {
    if (one == reason) return code;
  }
  return "ERR ";
}

}  // namespace

bool IsError(const service::Result& result) {
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  return !result.is_done() || (txn != nullptr && txn->status > ReplyStatus::kConditionFailed);
}

bool HasCodeFor(const service::Result& result, std::string_view message) {
  const Outcome& outcome = result.outcome;
  if (outcome.kind == OutcomeKind::kUnknown) return message.starts_with("INDOUBT ");
  if (result.is_done())
    return message.starts_with(CodeIn(kStatusCodes, std::get<TxnResult>(result.body).status));
  if (result.failure != service::Failure::kNone)
    return message.starts_with(CodeIn(kFailureCodes, result.failure));
  // An eventual namespace refuses a new request ID like this.
  const bool is_eventual = outcome.standing && outcome.standing->mode == Mode::kEventual;
  if (outcome.refusal == Refusal::kWrongEpoch && is_eventual && message.starts_with("WRONGMODE "))
    return true;
  return message.starts_with(CodeIn(kRefusalCodes, outcome.refusal));
}

}  // namespace quorate::sim
