#include "engine/peer/watermark.h"

#include <algorithm>

namespace quorate {

bool LacksWatermark(std::span<const Watermark> past_boots, Watermark heard) {
  if (past_boots.empty() || heard.boot < past_boots.front().boot) return false;
  const auto known = std::ranges::find(past_boots, heard.boot, &Watermark::boot);
  return known == past_boots.end() || heard.writes > known->writes;
}

}  // namespace quorate
