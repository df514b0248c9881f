// engine/eventual/seen.h — which earlier writes of its key an eventual write has seen.
//
// Model: a write has seen the chain of rows that it replaced. Its own origin's writes are implied, and `replaced` names the
//   last row. `seen` adds the latest timestamp of each further origin, and a *horizon*: the chain began at an absent key,
//   whose rows up to that timestamp had been collected. A refresh raises it to its replica's.
//   An old write has no `seen`. It counts as having seen all versions up to `replaced`.
// Stored and sent: varints of the horizon, then of (origin, timestamp) pairs. Errors: a malformed rest is ignored.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "engine/rows/row_version.h"

namespace quorate {

struct Ancestry {
  Version version;  // {}: the key is absent
  Version replaced;
  std::string_view seen;
};

// The `seen` of a write with this version that replaces `last`. `horizon`: that of its replica.
std::string SeenAfter(const Ancestry& last, const Version& version, std::uint64_t horizon);
// The `seen` of a refresh of `row` in this era.
std::string SeenOfRefresh(const Ancestry& row, std::uint32_t era, std::uint64_t horizon);
// 0 if it is empty.
std::uint64_t HorizonOf(std::string_view seen);
// Requires: `earlier` is less than the write's version.
// `missed_horizon`: the collections up to this timestamp ran before `earlier` arrived, so they have not removed it.
bool HasSeen(const Ancestry& write, const Version& earlier, std::uint64_t missed_horizon = 0);

}  // namespace quorate
