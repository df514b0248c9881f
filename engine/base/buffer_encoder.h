// engine/base/buffer_encoder.h — writes what `Encoder` writes, into space that was sized beforehand.
//
// Model: `Encoder` checks its string's capacity for each byte, which is most of the cost of a small row or result.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "engine/base/bytes.h"
#include "engine/base/check.h"

namespace quorate {

inline constexpr std::size_t kMaxVarintBytes = 10;

class BufferEncoder {
 public:
  explicit BufferEncoder(char* at) : at_(at) {}

  void U8(std::uint8_t v) { *at_++ = static_cast<char>(v); }
  [[gnu::always_inline]] void Varint(std::uint64_t v) {
    if (v < 0x80) return U8(static_cast<std::uint8_t>(v));
    at_ = LongVarint(at_, v);
  }
  [[gnu::always_inline]] void Bytes(std::string_view bytes) {
    Varint(bytes.size());
    Raw(bytes);
  }
  [[gnu::always_inline]] void Raw(std::string_view bytes) {
    if (!bytes.empty()) std::memcpy(at_, bytes.data(), bytes.size());
    at_ += bytes.size();
  }
  const char* end() const { return at_; }

 private:
  static char* LongVarint(char* at, std::uint64_t v);

  char* at_;
};

// `write` gets an encoder at the end of `out`, and returns it. Requires: it writes at most `max_bytes`.
template <class Write>
void AppendEncoded(std::string& out, std::size_t max_bytes, const Write& write) {
  const std::size_t begin = out.size();
  std::size_t end = 0;
  out.resize_and_overwrite(begin + max_bytes, [&](char* data, std::size_t size) {
    end = static_cast<std::size_t>(write(BufferEncoder(data + begin)).end() - data);
    return std::min(end, size);
  });
  INVARIANT(end <= begin + max_bytes);
}

}  // namespace quorate
