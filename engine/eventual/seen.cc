#include "engine/eventual/seen.h"

#include <algorithm>

namespace quorate {

std::string SeenAfter(const Ancestry& last, const Version& version, std::uint64_t horizon) {
  std::string seen;
  Encoder out(seen);
  const std::uint64_t replaced = last.replaced.era == version.era ? last.replaced.ord : 0;
  if (last.seen.empty() || last.version.era != version.era) {
    out.Varint(std::max(horizon, replaced));
    return seen;
  }
  Decoder in(last.seen);
  out.Varint(in.Varint());
  const auto add = [&](std::uint64_t origin, std::uint64_t stamp) {
    if (stamp == 0 || origin == version.origin || origin == last.version.origin) return;
    out.Varint(origin);
    out.Varint(stamp);
  };
  add(last.replaced.origin, replaced);
  while (in.ok() && in.left() > 0) {
    const std::uint64_t origin = in.Varint();
    add(origin, in.Varint());
  }
  return seen;
}

std::string SeenOfRefresh(const Ancestry& row, std::uint32_t era, std::uint64_t horizon) {
  if (row.seen.empty() || row.version.era != era) return SeenAfter(row, {.era = era}, horizon);
  Decoder in(row.seen);
  std::string seen;
  Encoder(seen).Varint(std::max(horizon, in.Varint()));
  return seen.append(in.Rest());
}

std::uint64_t HorizonOf(std::string_view seen) { return seen.empty() ? 0 : Decoder(seen).Varint(); }

bool HasSeen(const Ancestry& write, const Version& earlier, std::uint64_t missed_horizon) {
  if (earlier.era != write.version.era || earlier.origin == write.version.origin) return true;
  if (write.seen.empty()) return earlier <= write.replaced;
  if (earlier.origin == write.replaced.origin && earlier <= write.replaced) return true;
  Decoder in(write.seen);
  const std::uint64_t horizon = in.Varint();
  if (earlier.ord <= horizon && horizon > missed_horizon) return true;
  while (in.ok() && in.left() > 0) {
    const std::uint64_t origin = in.Varint();
    const std::uint64_t stamp = in.Varint();
    if (origin == earlier.origin && earlier.ord <= stamp) return true;
  }
  return false;
}

}  // namespace quorate
