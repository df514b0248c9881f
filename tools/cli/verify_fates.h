// tools/cli/verify_fates.h — judges what became of the writes of one key after an outage.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace quorate::cli {

using ValueOrAbsent = std::optional<std::string>;

struct OutageWrite {
  enum class Reply : std::uint8_t { kAcknowledged, kNotApplied, kUnknown };
  ValueOrAbsent value;  // nullopt: a delete
  Reply reply = Reply::kAcknowledged;
};

// The puts of a key have different values.
struct OutageKey {
  // By one client of the partitioned node. Each was sent after the one before was acknowledged.
  std::vector<OutageWrite> local = {};
  // One write on the majority's side, or the attempts to take a lock that is never released. The partitioned node saw none.
  std::vector<OutageWrite> strong = {};
  ValueOrAbsent final_value = {};
  std::vector<ValueOrAbsent> listed = {};
  // No copy of the local writes is known besides that on a disk which was discarded.
  bool is_discarded = false;
};

// Of acknowledged writes.
struct FateCounts {
  std::uint64_t visible = 0;
  std::uint64_t overwritten = 0;
  std::uint64_t listed = 0;
  std::uint64_t discarded = 0;  // lost with the only disk that held them
};

// Returns the violation, or nothing.
std::string JudgeFates(const OutageKey& key, FateCounts& counts);

}  // namespace quorate::cli
