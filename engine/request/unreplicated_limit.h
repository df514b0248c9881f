// engine/request/unreplicated_limit.h — keeps disk space for the eventual writes of the other side of a partition.
//
// Model: an entry can be compacted only once a majority holds it. If every side of a partition filled its disk with its own
//   entries, none could take those of another, and no space would ever be freed. So a node refuses eventual puts while
//   its *unreplicated* entries, those that no majority is known to hold, exceed one member's share of its free space.
// Units: bytes as engine/log_sizes.h counts them, over all namespaces.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/replica/era_table.h"

namespace quorate {

struct UnreplicatedBytes {
  std::uint64_t used = 0;
  std::uint64_t limit = kNoByteLimit;

  bool is_over_limit() const { return used > limit; }
};

class UnreplicatedLimit {
 public:
  // DiskSpace::headroom_bytes.
  void SetHeadroom(std::optional<std::uint64_t> bytes);
  // Whether a write of this size may be accepted now. If so, it is counted.
  bool Admit(const EraTable& eras, std::uint64_t bytes, MonoTime now);
  // Visits every origin log.
  UnreplicatedBytes Measure(const EraTable& eras) const;

 private:
  std::optional<std::uint64_t> headroom_;
  UnreplicatedBytes estimate_;  // the last measurement, plus the writes admitted since
  MonoTime measure_at_;
};

}  // namespace quorate
