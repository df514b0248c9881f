#include "engine/request/fallback_overlay.h"

#include <string>

#include "engine/late/entry.h"

namespace quorate {
namespace {

// With its header, its allocations and its places in the indexes.
std::size_t OverlayBytesOf(const EventualWrite& write) {
  constexpr std::size_t kBytesPerRow = 350;
  return write.key.size() + write.value.value_or("").size() + kBytesPerRow;
}

EventualWrites FallbackWritesIn(const Payload& payload) {
  EventualWrites writes;
  const bool are_writes = DecodeWrites(payload.bytes(), writes);
  INVARIANT(are_writes);
  return writes;
}

Payload EncodeOneWrite(const EventualWrite& write) { return Payload(EncodeWrites({&write, 1})); }

}  // namespace

void FallbackOverlay::Add(OriginAt at, const OriginEntry& entry) {
  REQUIRE(last_ < at);
  last_ = at;
  if (entry.payload.empty()) start_ = at;
  std::string stamp;
  Encoder(stamp).Varint(entry.stamp.value());
  for (EventualWrite& write : FallbackWritesIn(entry.payload)) {
    if (write.seen.empty()) write.seen = stamp;
    const auto former = rows_.find(write.key);
    const std::uint64_t new_in = former == rows_.end() ? 0 : Take(former).new_in;
    // A delete must reach the Raft log, where a write in doubt may have stored the key.
    Insert({EncodeOneWrite(write), at, write.value ? new_in : 0});
  }
}

void FallbackOverlay::Insert(Row row) {
  const EventualWrite write = FallbackWritesIn(row.write).front();
  by_entry_.emplace(row.at, write.key);
  if (write.expiry_ms != 0 && !write.is_refresh) by_expiry_.emplace(write.expiry_ms, write.key);
  bytes_ += OverlayBytesOf(write);
  if (row.has_expired) expired_bytes_ += OverlayBytesOf(write);
  rows_.emplace(write.key, std::move(row));
}

FallbackOverlay::Row FallbackOverlay::Take(Rows::iterator row) {
  const EventualWrite write = FallbackWritesIn(row->second.write).front();
  by_entry_.erase({row->second.at, write.key});
  by_expiry_.erase({write.expiry_ms, write.key});
  bytes_ -= OverlayBytesOf(write);
  if (row->second.has_expired) expired_bytes_ -= OverlayBytesOf(write);
  return std::move(rows_.extract(row).mapped());
}

void FallbackOverlay::DropTo(OriginAt at) {
  while (!by_entry_.empty() && by_entry_.begin()->first <= at)
    Take(rows_.find(by_entry_.begin()->second));
  if (start_ <= at) start_ = {};
  SkipTo(at);
}

// A refresh keeps its value: as a delete, it would outrank the later refreshes of other nodes.
void FallbackOverlay::Expire(std::uint64_t now_ms, std::size_t max_rows) {
  for (; max_rows > 0 && !by_expiry_.empty() && IsOver(by_expiry_.begin()->first, now_ms);
       --max_rows) {
    const Row row = Take(rows_.find(by_expiry_.begin()->second));
    EventualWrite write = FallbackWritesIn(row.write).front();
    write.value.reset();
    write.expiry_ms = 0;
    Insert({EncodeOneWrite(write), row.at, row.new_in, true});
  }
}

std::optional<EventualWrite> FallbackOverlay::Find(std::string_view key) const {
  const auto row = rows_.find(key);
  if (row == rows_.end()) return std::nullopt;
  return FallbackWritesIn(row->second.write).front();
}

std::size_t FallbackOverlay::GrowthBy(const Payload& writes) const {
  std::size_t added = 0;
  std::size_t freed = 0;
  for (const EventualWrite& write : FallbackWritesIn(writes)) {
    added += OverlayBytesOf(write);
    if (const std::optional<EventualWrite> former = Find(write.key))
      freed += OverlayBytesOf(*former);
  }
  return added - std::min(added, freed);
}

FallbackOverlay::Copies FallbackOverlay::Copy(OriginAt after, OriginAt upto,
                                              std::size_t max_bytes) const {
  EventualWrites writes;
  std::size_t bytes = 0;
  auto next = by_entry_.lower_bound({{after.origin, Next(after.seq)}, {}});
  while (next != by_entry_.end() && next->first <= upto) {
    const OriginAt at = next->first;
    const std::size_t former_writes = writes.size();
    std::size_t entry_bytes = 0;
    for (; next != by_entry_.end() && next->first == at; ++next) {
      const Row& row = rows_.at(next->second);
      const EventualWrite write = FallbackWritesIn(row.write).front();
      entry_bytes += OverlayBytesOf(write);
      const bool is_forgotten = row.has_expired && row.new_in == outage_;
      SOMETIMES(is_forgotten, "fallback.expired_key_forgotten");
      if (!is_forgotten) writes.push_back(write);
    }
    if (bytes > 0 && bytes + entry_bytes > max_bytes) {
      writes.resize(former_writes);
      return {Payload(EncodeWrites(writes)), after, bytes};
    }
    bytes += entry_bytes;
    after = at;
  }
  return {Payload(EncodeWrites(writes)), upto, bytes};
}

}  // namespace quorate
