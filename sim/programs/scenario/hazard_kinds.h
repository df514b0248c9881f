// sim/programs/scenario/hazard_kinds.h — the mistakes of users' programs that the simulator warns of.
//
// Stored: the names appear in JSON reports.
#pragma once
#include <string_view>

namespace quorate::sim {

inline constexpr std::string_view kAppliedTwice = "applied_twice";
inline constexpr std::string_view kForeignDelete = "foreign_delete";
inline constexpr std::string_view kLostTtl = "lost_ttl";
inline constexpr std::string_view kLostWatch = "lost_watch";

inline std::string_view MeaningOfHazard(std::string_view kind) {
  if (kind == kAppliedTwice) return "a write was applied twice after a lost reply";
  if (kind == kForeignDelete) return "a client deleted another client's token";
  if (kind == kLostTtl) return "a key lost its TTL";
  return kind == kLostWatch ? "EXEC ran on a connection that had lost its WATCH" : kind;
}

}  // namespace quorate::sim
