// sim/report/lanes.h — the watch streams and leases of a run, for the page.
//
// Model: a lane starts with its first event in the timeline. A watch stream lasts until its node ends it or its client
//   is disconnected. A lease lasts from the commit of its grant to that of its revocation or expiry.
//   The etcd watches on one connection of a user's program share a lane.
// Units: virtual nanoseconds. Errors: none.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "sim/report/timeline.h"

namespace quorate::sim {

struct Lane {
  enum class Kind : std::uint8_t { kWatch, kLease };  // as in page.js
  struct Event {
    std::size_t step = 0;  // position in the timeline
    std::string text;
  };
  Kind kind = Kind::kWatch;
  std::string group;
  std::string title;
  std::vector<Event> events = {};  // at least one
  std::int64_t end_ns = kStillOpen;
};

// In the order of their first events.
std::vector<Lane> LanesOf(const Timeline& timeline);

}  // namespace quorate::sim
