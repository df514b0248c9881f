#include "engine/rows/evaluation.h"

#include <algorithm>
#include <limits>

#include "engine/base/check.h"

namespace quorate {

std::uint64_t TxnClock::Resolve(const Ttl& ttl) const {
  REQUIRE(ttl.has_time());
  constexpr std::int64_t kLatest = std::numeric_limits<std::int64_t>::max();
  std::int64_t base = ttl.kind == Ttl::Kind::kUnixTime ? offset_ms : 0;
  if (ttl.kind == Ttl::Kind::kRelative) base = static_cast<std::int64_t>(now_ms);
  std::int64_t at = 0;
  if (__builtin_add_overflow(ttl.ms, base, &at)) at = ttl.ms > 0 ? kLatest : 1;
  return static_cast<std::uint64_t>(std::max<std::int64_t>(at, 1));
}

TxnContext ContextOf(const TxnClock& clock, const Version& version, const SizeLimits& sizes,
                     const KvLimits& limits) {
  return {.clock = clock,
          .version = version,
          .sizes = sizes,
          .max_range_rows = limits.max_range_rows,
          .max_range_bytes = limits.max_range_bytes,
          .reply_space = kTxnReplyFactor * sizes.max_batch_bytes,
          .limits = &limits};
}

}  // namespace quorate
