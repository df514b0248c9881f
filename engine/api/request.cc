#include "engine/api/request.h"

namespace quorate::service {

Result NotApplied(Refusal refusal, Failure failure) {
  Result result;
  result.outcome.kind = OutcomeKind::kNotApplied;
  result.outcome.refusal = refusal;
  result.failure = failure;
  return result;
}

Payload TokenOf(const Outcome& outcome) {
  if (!outcome.token.empty() || !outcome.standing || outcome.standing->mode != Mode::kStrong)
    return outcome.token;
  Token token{.era = outcome.standing->era, .seen = {}};
  if (outcome.serial != Index()) token.seen.Raise(kLogOrigin, OriginSeq(outcome.serial.value()));
  return Payload(Encode(token));
}

}  // namespace quorate::service
