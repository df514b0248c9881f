// engine/api/fallback_status.h — one node's fallback in one namespace (engine/request/fallback.h).
#pragma once
#include <cstdint>

namespace quorate {

// What happens to the requests of connections that are not pinned to a mode.
enum class FallbackPhase : std::uint8_t {
  kOff,       // they take the usual path
  kActive,    // this node serves plain reads and writes of keys by itself, and refuses the rest
  kDraining,  // they wait until this node's fallback writes of their keys are decided
  kBlocked,   // refused: there are such writes, no quorum, and an obstacle
};

// Why a node cannot be in fallback.
enum class FallbackObstacle : std::uint8_t {
  kNone,
  kNotStrong,
  kNotAllowed,
  kHasLeader,
  kNotVoter,       // it is joining or leaving
  kLoading,        // it is reading its logs, or needs a snapshot
  kEarlierWrites,  // it holds undecided late writes of an earlier era or origin
  kListFull,       // the late list must be cleared
};

struct FallbackStatus {
  FallbackPhase phase = FallbackPhase::kOff;
  bool is_manual = false;  // an operator has started it
  std::uint64_t overlay_keys = 0;
  std::uint64_t overlay_bytes = 0;
};

}  // namespace quorate
