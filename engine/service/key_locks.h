// engine/service/key_locks.h — which keys the requests in flight on one connection read and write.
//
// Model: a request may start unless it reads a key that one in flight writes, or writes a key that one in flight reads
//   or writes. Keys are compared by checksum, so a request can wait without need, but never starts too early.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "absl/container/btree_map.h"
#include "absl/container/inlined_vector.h"
#include "engine/base/bytes.h"

namespace quorate::service {

struct Footprint {
  bool writes = false;
  bool covers_all_keys = false;
  absl::InlinedVector<std::uint32_t, 4> keys = {};

  static Footprint OfAllKeys(bool writes) { return {.writes = writes, .covers_all_keys = true}; }
  static Footprint Of(std::span<const std::string_view> keys, bool writes) {
    Footprint footprint{.writes = writes};
    footprint.Add(keys);
    return footprint;
  }
  void Add(std::span<const std::string_view> more) {
    constexpr std::size_t kMaxKeys = 32;
    covers_all_keys |= more.size() > kMaxKeys;
    if (covers_all_keys) return;
    for (const std::string_view key : more) keys.push_back(Crc32c(key));
  }
  void Join(const Footprint& other) {
    writes |= other.writes;
    covers_all_keys |= other.covers_all_keys;
    keys.insert(keys.end(), other.keys.begin(), other.keys.end());
  }
};

class KeyLocks {
 public:
  bool Allows(const Footprint& wanted) const {
    if (any_key_.Allow(wanted)) return true;
    if (wanted.covers_all_keys || !all_keys_.Allow(wanted)) return false;
    return std::all_of(wanted.keys.begin(), wanted.keys.end(), [&](std::uint32_t key) {
      const auto holders = by_key_.find(key);
      return holders == by_key_.end() || holders->second.Allow(wanted);
    });
  }
  void Add(const Footprint& footprint) { Change(footprint, 1); }
  void Remove(const Footprint& footprint) { Change(footprint, -1); }

 private:
  struct Holders {
    std::int32_t readers = 0;
    std::int32_t writers = 0;

    bool Allow(const Footprint& wanted) const {
      return writers == 0 && (!wanted.writes || readers == 0);
    }
    void Change(const Footprint& footprint, std::int32_t by) {
      (footprint.writes ? writers : readers) += by;
    }
  };

  void Change(const Footprint& footprint, std::int32_t by) {
    any_key_.Change(footprint, by);
    if (footprint.covers_all_keys) all_keys_.Change(footprint, by);
    for (const std::uint32_t key : footprint.keys) {
      const auto holders = by_key_.try_emplace(key).first;
      holders->second.Change(footprint, by);
      if (holders->second.readers == 0 && holders->second.writers == 0) by_key_.erase(holders);
    }
  }

  absl::btree_map<std::uint32_t, Holders> by_key_;
  Holders any_key_;   // every request
  Holders all_keys_;  // those that cover all keys
};

}  // namespace quorate::service
