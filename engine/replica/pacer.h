// engine/replica/pacer.h — limits how many groups one pass over all of them serves.
//
// Model: a pass visits the keys in ascending order. If it reaches its limit, the next pass serves only the keys from the first
//   one that it has left out, so none starves.
#pragma once
#include <cstddef>
#include <optional>
#include <utility>

namespace quorate {

template <class Key>
class Pacer {
 public:
  void BeginPass(std::size_t limit) {
    first_ = std::exchange(first_left_out_, std::nullopt).value_or(Key());
    left_ = limit;
  }
  // For a key that has work. false: it has to wait for a later pass.
  bool Admits(const Key& key) {
    if (key < first_) return false;
    if (left_ == 0 && !first_left_out_) first_left_out_ = key;
    return left_ > 0;
  }
  // The last admitted key counts towards the limit.
  void Count() { --left_; }

 private:
  Key first_{};
  std::optional<Key> first_left_out_;
  std::size_t left_ = 0;
};

}  // namespace quorate
