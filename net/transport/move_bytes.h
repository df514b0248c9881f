// net/transport/move_bytes.h — hands the content of one buffer to the next.
#pragma once
#include <cstddef>
#include <string>
#include <utility>

namespace quorate {

// Appends `from` to `to`, and empties it. A large buffer changes hands, so that idle connections keep only small ones.
inline void MoveBytes(std::string& from, std::string& to) {
  constexpr std::size_t kMaxCopiedBytes = std::size_t{4} << 10;
  if (from.capacity() <= kMaxCopiedBytes) {
    to += from;
    return from.clear();
  }
  std::string taken = std::exchange(from, std::string());
  if (to.empty()) {
    to.swap(taken);
  } else {
    to += taken;
  }
}

}  // namespace quorate
