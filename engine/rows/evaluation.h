// engine/rows/evaluation.h — the time and the limits under which a request runs on a namespace's rows.
//
// Units: milliseconds. Stored: do not reorder the enumerators.
#pragma once
#include <cstddef>
#include <cstdint>
#include <list>
#include <string>

#include "engine/options.h"
#include "engine/rows/row_version.h"

namespace quorate {

// Of a stored version, value or number to a given one.
enum class Relation : std::uint8_t { kEqual, kNotEqual, kLess, kGreater };
constexpr Relation LastOf(Relation /*any*/) { return Relation::kGreater; }

// An expiry time as the client gave it. The batch carries the cluster time that it is resolved against.
struct Ttl {
  enum class Kind : std::uint8_t { kNone, kKeep, kRelative, kUnixTime, kClusterTime };
  Kind kind = Kind::kNone;
  std::int64_t ms = 0;  // if it has a time

  bool has_time() const { return kind >= Kind::kRelative; }
};

constexpr Ttl::Kind LastOf(Ttl::Kind /*any*/) { return Ttl::Kind::kClusterTime; }

// Cluster time at the node that accepted a batch.
struct TxnClock {
  std::uint64_t now_ms = 0;
  std::int64_t offset_ms = 0;  // cluster time minus calendar time

  // The expiry time in cluster time: at least 1, and saturated. Requires: ttl.has_time().
  std::uint64_t Resolve(const Ttl& ttl) const;
  // Of a stored expiry time; 0 (none) stays 0.
  std::uint64_t ToCalendar(std::uint64_t expiry_ms) const {
    return expiry_ms == 0 ? 0 : expiry_ms - static_cast<std::uint64_t>(offset_ms);
  }
};

inline constexpr std::size_t kTxnReadFactor = 8;
// A batch may return this many times max_batch_bytes.
inline constexpr std::size_t kTxnReplyFactor = 2;

// A query stops after the transaction with which it has looked up this many bytes of values, or returned as many.
constexpr std::size_t QueryBudget(std::size_t max_range_bytes) { return 4 * max_range_bytes; }

struct TxnContext {
  TxnClock clock;
  Version version;  // that compares see for a row that the transaction has written
  SizeLimits sizes;
  std::size_t max_range_rows = 0;
  std::size_t max_range_bytes = 0;
  std::size_t reply_space = 0;
  const KvLimits* limits = &kDefaultKvLimits;
};
// For the first transaction of a batch. `limits` must outlive it.
TxnContext ContextOf(const TxnClock& clock, const Version& version, const SizeLimits& sizes,
                     const KvLimits& limits);

// Holds the keys that ranges have found. It must outlive the overlay, which points to them.
using RangeKeys = std::list<std::string>;

}  // namespace quorate
