#include "storage/log/segment_index.h"

#include <iterator>

namespace quorate {

std::size_t SegmentIndex::RowCost(std::string_view key, std::size_t value_bytes) {
  constexpr std::size_t kOverheadBytes = 16;
  return kOverheadBytes + key.size() + value_bytes;
}

bool SegmentIndex::Apply(std::string_view payload, SegmentPosition at) {
  for (Decoder in(payload); !in.done();) {
    const std::optional<EncodedChange> change = DecodeSegmentChange(in);
    if (!change) return false;
    switch (change->tag) {
      case ChangeTag::kPut: {
        const auto offset = static_cast<std::uint32_t>(change->argument.data() - payload.data());
        Put(change->key, change->argument, {at.segment, at.at + offset});
        break;
      }
      case ChangeTag::kDelete:
        Erase(change->key);
        break;
      case ChangeTag::kDeleteRange:
        if (change->key < change->argument)
          EraseRows(places_.lower_bound(change->key), places_.lower_bound(change->argument));
        break;
    }
  }
  return true;
}

void SegmentIndex::Put(std::string_view key, std::string_view value, SegmentPosition at) {
  auto row = places_.lower_bound(key);
  if (row != places_.end() && row->first == key) {
    Release(key, row->second);
  } else {
    row = places_.emplace_hint(row, std::string(key), Place());
  }
  const bool is_resident = IsResident(key);
  row->second = {at, static_cast<std::uint32_t>(value.size()), is_resident ? 0 : Crc32c(value)};
  const std::size_t cost = RowCost(key, value.size());
  live_bytes_by_segment_[at.segment] += cost;
  live_bytes_ += cost;
  if (!is_resident) return;
  const auto [copy, is_new] = resident_.try_emplace(row->first);
  if (!is_new && copy->second == value) return;
  copy->second = value;
  if (tracks_changes_) changes_.emplace_back(KvPut{copy->first, copy->second});
}

void SegmentIndex::Erase(std::string_view key) {
  const auto row = places_.find(key);
  if (row != places_.end()) EraseRows(row, std::next(row));
}

void SegmentIndex::EraseRows(const Places::iterator& begin, const Places::iterator& end) {
  for (auto row = begin; row != end; ++row) {
    Release(row->first, row->second);
    if (!IsResident(row->first)) continue;
    resident_.erase(row->first);
    if (tracks_changes_) changes_.emplace_back(KvDelete{row->first});
  }
  places_.erase(begin, end);
}

void SegmentIndex::Release(std::string_view key, const Place& place) {
  const std::size_t cost = RowCost(key, place.size);
  const auto segment = live_bytes_by_segment_.find(place.begin.segment);
  segment->second -= cost;
  if (segment->second == 0) live_bytes_by_segment_.erase(segment);
  live_bytes_ -= cost;
}

void SegmentIndex::ReplaceResident(const KvImage& rows, std::uint32_t segment) {
  while (!resident_.empty()) Erase(std::string(resident_.begin()->first));
  for (const auto& [key, value] : rows) {
    if (IsResident(key)) Put(key, value, {segment, 0});
  }
}

const std::string* SegmentIndex::ResidentValue(std::string_view key) const {
  if (!IsResident(key)) return nullptr;
  const auto row = resident_.find(key);
  return row == resident_.end() ? nullptr : &row->second;
}

std::size_t SegmentIndex::LiveBytesIn(std::uint32_t segment) const {
  const auto found = live_bytes_by_segment_.find(segment);
  return found == live_bytes_by_segment_.end() ? 0 : found->second;
}

}  // namespace quorate
