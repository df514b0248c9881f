// engine/peer/watermark.h — how far a node's log store had come at some moment.
//
// Model: a disk that was restored from an old copy lacks writes that it once had. Peers remember the latest watermark that
//   they have heard from a node, and the node compares it with the final watermarks of its past boots. Each boot counts
//   from 1: with a single counter, a restored node that runs alone would overtake what its peers remember.
#pragma once
#include <cstddef>
#include <span>

#include "engine/base/strong.h"

namespace quorate {

struct Watermark {
  BootNumber boot;
  PersistSeq writes;  // of that boot; 0: they were not counted
  friend constexpr auto operator<=>(const Watermark&, const Watermark&) = default;
};

// Whether the disk whose past boots these are has never reached `heard`. Boots before the first one cannot be judged, and
// pass. Requires: `past_boots` ascend.
bool LacksWatermark(std::span<const Watermark> past_boots, Watermark heard);

}  // namespace quorate
