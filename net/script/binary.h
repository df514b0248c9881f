// net/script/binary.h — the libraries `cmsgpack` and `struct`, which convert between Lua values and binary formats.
//
// Model: the functions, formats and error messages are those that scripts have in Redis. Debian packages neither library.
#pragma once
#include <bit>
#include <cstddef>
#include <cstdint>
#include <lua.hpp>
#include <span>
#include <string_view>

namespace quorate::script {

void PushMessagePackLibrary(lua_State* lua);
void PushStructLibrary(lua_State* lua);

// Of more than eight bytes, the least significant count.
inline std::uint64_t LoadUnsigned(std::string_view bytes, std::endian order) {
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    const char byte = bytes[order == std::endian::big ? i : bytes.size() - 1 - i];
    value = value << 8 | static_cast<unsigned char>(byte);
  }
  return value;
}

inline std::int64_t LoadSigned(std::string_view bytes, std::endian order) {
  const std::size_t unused_bits = bytes.empty() || bytes.size() >= 8 ? 0 : 64 - 8 * bytes.size();
  return static_cast<std::int64_t>(LoadUnsigned(bytes, order) << unused_bits) >> unused_bits;
}

// Requires: four or eight bytes.
inline double LoadFloat(std::string_view bytes, std::endian order) {
  const std::uint64_t bits = LoadUnsigned(bytes, order);
  return bytes.size() == 4 ? std::bit_cast<float>(static_cast<std::uint32_t>(bits))
                           : std::bit_cast<double>(bits);
}

inline void StoreUnsigned(std::uint64_t value, std::span<char> bytes, std::endian order) {
  for (std::size_t i = 0; i < bytes.size(); ++i, value >>= 8)
    bytes[order == std::endian::big ? bytes.size() - 1 - i : i] = static_cast<char>(value);
}

}  // namespace quorate::script
