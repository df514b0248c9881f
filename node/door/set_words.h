// node/door/set_words.h — what the words behind SET, GETEX and EXPIRE mean.
//
// Units: milliseconds since 1970. Errors: the text for the client.
#pragma once
#include <cstdint>
#include <optional>
#include <string_view>

#include "node/door/call.h"

namespace quorate {

struct SetWords {
  enum class Only : std::uint8_t { kAlways, kIfAbsent, kIfPresent, kIfEqual };

  std::string_view key;
  std::string_view value;
  Only only = Only::kAlways;
  std::string_view equal;       // kIfEqual
  std::uint64_t expiry_ms = 0;  // 0 = never
  bool keeps_expiry = false;
  bool returns_old = false;
  const char* error = nullptr;
};
// SETEX and PSETEX.
struct SetExWords {
  std::uint64_t expiry_ms = 0;
  const char* error = nullptr;
};
SetExWords ParseSetEx(Words words, ClusterDate date);
SetWords ParseSet(Words words, ClusterDate date);

std::optional<std::int64_t> ParseInteger(std::string_view word);

// A time in seconds or milliseconds, from now on or since 1970, as EX, PX, EXAT, PXAT and their commands have it.
struct TimeUnit {
  std::int64_t ms = 1;
  bool is_absolute = false;
};
// nullopt: it is no number, or beyond all time. What is over already is at least 1.
std::optional<std::uint64_t> ParseExpiry(std::string_view word, TimeUnit unit, ClusterDate date);
// nullopt: no such option.
std::optional<TimeUnit> UnitOf(std::string_view option);

}  // namespace quorate
