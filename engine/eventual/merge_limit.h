// engine/eventual/merge_limit.h — bounds a batch of an origin's entries by the keys that they write.
//
// Model: the event loop's time goes by keys, and a megabyte of entries can delete 50,000. An entry is atomic, so a batch has at
//   least one.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "engine/base/bytes.h"
#include "engine/eventual/entry.h"

namespace quorate {

// An entry without writes counts as one.
inline std::uint64_t KeyCountOf(const OriginEntry& entry) {
  return std::max<std::uint64_t>(Decoder(entry.payload.bytes()).Varint(), 1);
}

inline std::span<const OriginEntry> PrefixWithinKeys(std::span<const OriginEntry> entries,
                                                     std::uint64_t max_keys) {
  std::uint64_t keys = 0;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    keys += KeyCountOf(entries[i]);
    if (i > 0 && keys > max_keys) return entries.first(i);
  }
  return entries;
}

}  // namespace quorate
