#include "storage/state/lost_ranges.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "engine/base/bytes.h"

namespace quorate {
namespace {

constexpr std::uint8_t kLostRangesFormat = 1;  // stored

}  // namespace

absl::Status LostRange::error() const {
  return absl::DataLossError("state store: these rows were lost to earlier damage: " + cause);
}

std::optional<LostRanges> LostRanges::Decode(std::string_view bytes) {
  Decoder in(bytes);
  if (in.U8() != kLostRangesFormat) return std::nullopt;
  LostRanges lost;
  for (std::uint64_t count = in.CountOf(3); count > 0 && in.ok(); --count) {
    LostRange range;
    range.from = in.Bytes();
    range.to = in.Bytes();
    range.cause = in.Bytes();
    if (range.to <= range.from || (!lost.empty() && range.from < lost.ranges_.back().to)) in.Fail();
    lost.ranges_.push_back(std::move(range));
  }
  if (!in.done()) return std::nullopt;
  return lost;
}

std::string LostRanges::Encode() const {
  std::string bytes;
  Encoder out(bytes);
  out.U8(kLostRangesFormat);
  out.Varint(ranges_.size());
  for (const LostRange& range : ranges_) {
    out.Bytes(range.from);
    out.Bytes(range.to);
    out.Bytes(range.cause);
  }
  return bytes;
}

void LostRanges::Add(LostRange range) {
  if (range.to <= range.from) return;
  Remove(range.from, range.to);
  const auto next = std::partition_point(
      ranges_.begin(), ranges_.end(), [&](const LostRange& one) { return one.from < range.from; });
  ranges_.insert(next, std::move(range));
}

void LostRanges::Remove(std::string_view from, std::string_view to) {
  if (FirstIn(from, to) == nullptr) return;
  std::vector<LostRange> rest;
  for (const LostRange& range : ranges_) {
    if (range.from < from)
      rest.push_back({range.from, std::min(range.to, std::string(from)), range.cause});
    if (range.to > to)
      rest.push_back({std::max(range.from, std::string(to)), range.to, range.cause});
  }
  ranges_ = std::move(rest);
}

const LostRange* LostRanges::FirstIn(std::string_view from,
                                     std::optional<std::string_view> to) const {
  const auto first = std::partition_point(ranges_.begin(), ranges_.end(),
                                          [from](const LostRange& one) { return one.to <= from; });
  if (first == ranges_.end() || (to && (*to <= from || *to <= first->from))) return nullptr;
  return &*first;
}

const LostRange* LostRanges::Containing(std::string_view key) const {
  const LostRange* const first = FirstIn(key, std::nullopt);
  return first != nullptr && first->from <= key ? first : nullptr;
}

}  // namespace quorate
