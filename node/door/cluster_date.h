// node/door/cluster_date.h — cluster time as a command sees it.
//
// Model: expiry times are stored in cluster time. Clients give and read absolute ones in calendar time. The two differ
//   only after CLUSTER.RESETCLOCK.
// Units: milliseconds since 1970.
#pragma once
#include <cstdint>

namespace quorate {

struct ClusterDate {
  std::uint64_t now_ms = 0;
  std::int64_t offset_ms = 0;  // cluster time minus calendar time

  // Of a stored expiry time; 0 (no TTL) stays 0.
  std::uint64_t ToCalendar(std::uint64_t expiry_ms) const {
    return expiry_ms == 0 ? 0 : expiry_ms - static_cast<std::uint64_t>(offset_ms);
  }
};

}  // namespace quorate
