// net/resp/key_walks.h — where the random walks of RANDOMKEY have arrived.
//
// Model: keys are ordered, so a random one is found by a walk of short range reads. A new walk needs several steps to get
//   away from the first keys. A node therefore keeps many walks, and each command moves a random one of them by one step.
//   A position is only a hint: its key may be gone.
// Limits: `kWalks` positions of `kMaxKeyBytes`, for all namespaces together. Threads: one.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "engine/base/strong.h"

namespace quorate {

class KeyWalks {
 public:
  // nullptr: this walk is not in that namespace.
  const std::string* Find(std::uint64_t walk, GroupId group) const {
    const Position& position = positions_[walk % kWalks];
    return position.group == group && !position.key.empty() ? &position.key : nullptr;
  }
  void Keep(std::uint64_t walk, GroupId group, std::string_view key) {
    Position& position = positions_[walk % kWalks];
    position.group = group;
    position.key = key.size() <= kMaxKeyBytes ? key : std::string_view();
  }

 private:
  static constexpr std::size_t kWalks = 256;
  static constexpr std::size_t kMaxKeyBytes = 1024;
  struct Position {
    GroupId group;
    std::string key;
  };

  std::array<Position, kWalks> positions_;
};

}  // namespace quorate
