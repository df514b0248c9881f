#include "storage/state/known_ranges.h"

#include <algorithm>
#include <iterator>

namespace quorate {
namespace {

constexpr std::size_t kBytesPerKey = 48;       // besides its own
constexpr std::size_t kBytesPerSegment = 160;  // besides its bounds and keys
constexpr std::size_t kWeightPerByte = 8;      // of memory
// A segment is replaced once scans have read this many times the limit from elsewhere.
constexpr std::uint64_t kIdleFactor = 16;
constexpr std::size_t kMaxBytes = std::size_t{32} << 20;  // `Forget` may free them all at once
constexpr int kSegmentsExamined = 16;                     // for each page

std::size_t BytesOfKey(std::string_view key) { return kBytesPerKey + key.size(); }

std::size_t WeightPerByte(std::size_t max_weight) {
  return std::max(kWeightPerByte, max_weight / kMaxBytes);
}

}  // namespace

std::size_t KnownRanges::weight() const {
  return value_bytes_ + WeightPerByte(max_weight_) * bytes_;
}

KnownRanges::Segments::iterator KnownRanges::FirstAfter(std::string_view key) {
  const auto next = segments_.upper_bound(key);
  return next != segments_.begin() && key < std::prev(next)->second.to ? std::prev(next) : next;
}

bool KnownRanges::ForEach(std::string_view from, std::string_view to,
                          absl::FunctionRef<bool(std::string_view key)> visit) {
  for (auto next = FirstAfter(from); from < to; ++next) {
    if (next == segments_.end() || next->first > from) return false;
    Segment& segment = next->second;
    segment.used_at = scanned_;
    const bool is_last = to < segment.to;
    for (auto key = segment.keys.lower_bound(from); key != segment.keys.end(); ++key) {
      if ((is_last && *key >= to) || !visit(*key)) return true;
    }
    from = segment.to;
  }
  return true;
}

bool KnownRanges::CoversPage(std::string_view from, std::string_view to, std::size_t keys) {
  std::size_t counted = 0;
  for (auto next = FirstAfter(from); from < to && counted <= keys; ++next) {
    if (next == segments_.end() || next->first > from) return false;
    if (next->first == from) counted += next->second.keys.size();
    from = next->second.to;
  }
  return true;
}

bool KnownRanges::Add(const KvDeleteRange& range, std::span<const KvRow> rows,
                      std::size_t max_weight) {
  max_weight_ = max_weight;
  std::size_t added =
      WeightPerByte(max_weight) * (kBytesPerSegment + range.from.size() + range.to.size());
  for (const KvRow& row : rows)
    added += row.value.size() + WeightPerByte(max_weight) * BytesOfKey(row.key);
  scanned_ += added;
  MakeSpace(added);
  if (weight() + added > max_weight_)
    return ForEach(range.from, range.to, [](std::string_view /*key*/) { return true; });
  for (std::string from = range.from; from < range.to;) {
    const auto next = FirstAfter(from);
    if (next != segments_.end() && next->first <= from) {
      from = next->second.to;
      continue;
    }
    const std::string to = next == segments_.end() ? range.to : std::min(range.to, next->first);
    const auto first = std::ranges::lower_bound(rows, from, {}, &KvRow::key);
    AddUnknown(from, to, {first, std::ranges::lower_bound(rows, to, {}, &KvRow::key)});
    from = to;
  }
  return true;
}

bool KnownRanges::HasSpaceFor(std::size_t row_bytes, std::size_t max_weight) const {
  const std::size_t key_bytes = std::min(row_bytes, kNewSegmentKeys * 2 * kBytesPerKey);
  return weight() + row_bytes + WeightPerByte(max_weight) * key_bytes <= max_weight;
}

void KnownRanges::MakeSpace(std::size_t added_weight) {
  if (segments_.empty() || weight() + added_weight <= max_weight_) return;
  auto next = segments_.lower_bound(next_to_replace_);
  for (int i = 0; i < kSegmentsExamined && !segments_.empty(); ++i) {
    if (next == segments_.end()) next = segments_.begin();
    const bool is_idle = scanned_ - next->second.used_at > kIdleFactor * max_weight_;
    next = is_idle || weight() > max_weight_ ? Erase(next) : std::next(next);
  }
  next_to_replace_ = next == segments_.end() ? "" : next->first;
}

// The pages of one walk join, so that short ones need no segment each.
void KnownRanges::AddUnknown(std::string_view from, std::string_view to,
                             std::span<const KvRow> rows) {
  const auto next = segments_.lower_bound(from);
  Segment* segment = next == segments_.begin() ? nullptr : &std::prev(next)->second;
  const auto end_at = [&](std::string_view end) {
    segment->bytes += end.size() - segment->to.size();
    bytes_ += end.size() - segment->to.size();
    segment->to = end;
    segment->used_at = scanned_;
  };
  const auto begin_at = [&](std::string_view begin) {
    segment = &segments_.emplace_hint(next, begin, Segment{})->second;
    bytes_ += segment->bytes = kBytesPerSegment + begin.size();
  };
  if (segment == nullptr || segment->to != from) begin_at(from);
  for (const KvRow& row : rows) {
    if (segment->keys.size() >= kNewSegmentKeys) {
      end_at(row.key);
      begin_at(row.key);
    }
    Insert(*segment, row.key, row.value.size());
  }
  end_at(to);
}

void KnownRanges::Insert(Segment& segment, std::string_view key, std::size_t value_bytes) {
  if (!segment.keys.emplace(key).second) return;
  segment.bytes += BytesOfKey(key);
  bytes_ += BytesOfKey(key);
  segment.value_bytes += value_bytes;
  value_bytes_ += value_bytes;
}

void KnownRanges::OnWrite(const KvRowView& write) {
  const auto found = FirstAfter(write.key);
  if (found == segments_.end() || found->first > write.key) return;
  Segment& segment = found->second;
  if (write.value) {
    Insert(segment, write.key, write.value->size());
    if (segment.keys.size() > kMaxSegmentKeys || weight() > max_weight_) Erase(found);
  } else if (const auto key = segment.keys.find(write.key); key != segment.keys.end()) {
    const std::size_t mean_bytes = segment.value_bytes / segment.keys.size();
    segment.keys.erase(key);
    segment.bytes -= BytesOfKey(write.key);
    bytes_ -= BytesOfKey(write.key);
    segment.value_bytes -= mean_bytes;
    value_bytes_ -= mean_bytes;
  }
}

void KnownRanges::Forget(std::string_view from, std::string_view to) {
  for (auto next = FirstAfter(from); next != segments_.end() && next->first < to;)
    next = Erase(next);
}

KnownRanges::Segments::iterator KnownRanges::Erase(Segments::iterator segment) {
  bytes_ -= segment->second.bytes;
  value_bytes_ -= segment->second.value_bytes;
  return segments_.erase(segment);
}

}  // namespace quorate
