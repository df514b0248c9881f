// engine/service/key_locks.h — which keys the requests in flight on one connection read and write.
//
// Model: a request may start unless it reads a key that one in flight writes, or writes a key that one in flight reads
//   or writes. Keys are compared by checksum, so a request can wait without need, but never starts too early.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include <map>
#include "engine/api/procedure.h"

namespace quorate::service {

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

  std::map<std::uint32_t, Holders> by_key_;
  Holders any_key_;   // every request
  Holders all_keys_;  // those that cover all keys
};

}  // namespace quorate::service
