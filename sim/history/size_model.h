// sim/history/size_model.h — what a namespace counts towards its quota, as its log says it must.
//
// Model: every row that has a value and was not removed yet, whether it is over or not: a strong era's log removes what is
//   over in order, so many rows an entry; an eventual era lets go of what its log says. Written on its
//   own from engine/rows/quota.h.
// Units: bytes of keys and values.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/kv/reply.h"

namespace quorate::sim {

class SizeModel {
 public:
  // nullopt: nothing is left under the key.
  void Put(const std::string& key, std::optional<std::uint64_t> value_bytes,
           std::uint64_t expiry_ms);
  // The first rows in order of expiry, of those that are over by then, with their expiry times.
  std::vector<std::pair<std::uint64_t, std::string>> FirstOver(std::uint64_t date_ms,
                                                               std::size_t most) const;
  // An entry of an eventual era's log let go of what was over by the date of `upto` and is no later, as far as `end` in the table
  // of expiries; empty: all.
  struct Collected {
    Version upto;
    std::string end;
  };
  // An eventual era has ended with these rows, and without those that have no value.
  void Rebase(const std::vector<ReplyRow>& rows, const std::vector<Collected>& collected);

  std::uint64_t rows() const { return held_.size(); }
  void SetQuota(std::uint64_t rows, std::uint64_t bytes) { quota_ = {rows, bytes}; }
  // Whether it may hold these values instead (nullopt: none) of what it has under their keys.
  bool Admits(const std::map<std::string, std::optional<std::uint64_t>>& values) const;

 private:
  struct Held {
    std::uint64_t bytes = 0;  // key and value
    std::uint64_t expiry_ms = 0;
  };
  std::map<std::string, Held> held_;
  std::set<std::pair<std::uint64_t, std::string>> by_expiry_;
  std::uint64_t bytes_ = 0;
  std::pair<std::uint64_t, std::uint64_t> quota_;  // rows, bytes; 0 = any
};

}  // namespace quorate::sim
