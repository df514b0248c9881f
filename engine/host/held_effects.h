// engine/host/held_effects.h — effects that wait for a log write, or behind an earlier effect of their lane.
//
// Model: `Release` follows every step, and thousands of effects can wait for one sync. So each is examined once when it is new,
//   and again only after another write has become durable.
#pragma once
#include <algorithm>
#include <cstddef>
#include <deque>
#include <utility>

#include "absl/container/btree_set.h"
#include "engine/base/strong.h"

namespace quorate {

template <class Held, class Lane>
class HeldEffects {
 public:
  void Add(Held held) { held_.push_back(std::move(held)); }
  // In order, removes those for which `release(held, blocked_lanes)` returns true. That adds the lanes of those that it keeps.
  template <class TryRelease>
  void Release(PersistSeq durable, const TryRelease& release) {
    if (std::exchange(examined_at_, durable) != durable) Reexamine();
    const auto is_released = [&](Held& held) { return release(held, blocked_); };
    const auto first = held_.begin() + static_cast<std::ptrdiff_t>(examined_);
    held_.erase(std::remove_if(first, held_.end(), is_released), held_.end());
    examined_ = held_.size();
  }
  void Clear() {
    held_.clear();
    Reexamine();
  }

  bool empty() const { return held_.empty(); }
  std::size_t size() const { return held_.size(); }

 private:
  void Reexamine() {
    examined_ = 0;
    blocked_.clear();
  }

  std::deque<Held> held_;
  std::size_t examined_ = 0;  // the first so many
  PersistSeq examined_at_;
  absl::btree_set<Lane> blocked_;  // by those
};

}  // namespace quorate
