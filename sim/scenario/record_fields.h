// sim/scenario/record_fields.h — how a record declares its JSON keys.
//
// Model: `Fields(self, field)` calls `field(key, member, presence, format)` for each key, in the order in which they are
//   written. A format is needed only if the member's type does not decide it; that of a list applies to its items.
//   `Validate(check)` may call `check(condition, key, reason)` for rules across fields. `JsonWords(Enum)` lists an enum's
//   words by value, with "" for a value that has none. json_codec.h reads and writes such records.
// Stored: keys and words appear in files, so never rename one.
#pragma once
#include <concepts>
#include <cstdint>
#include <type_traits>

#include "sim/scenario/units.h"

namespace quorate::sim {

// Whether a key must be given, and when it is written. An absent key leaves its member unchanged.
struct KeyPresence {
  enum class Written : std::uint8_t { kAlways, kIfSet, kNever };
  Written written = Written::kAlways;
  const char* if_missing = nullptr;   // the error; nullptr: the key is optional
  const char* alternative = nullptr;  // another key that may replace it
};
inline constexpr KeyPresence kRequired{.if_missing = "is missing"};
inline constexpr KeyPresence kOptional{KeyPresence::Written::kIfSet};  // omitted if zero or empty
inline constexpr KeyPresence kAlwaysWritten{};                         // but optional when read
constexpr KeyPresence OmitIf(bool condition) {
  return {condition ? KeyPresence::Written::kNever : KeyPresence::Written::kAlways};
}

// The format of an integer. Both limits are inclusive.
struct NumberFormat {
  Unit unit;
  std::int64_t low;
  std::int64_t high;
  char prefix = 0;  // if set, a name such as "n3" may stand for its number
};
inline constexpr std::int64_t kDayNs = 24 * 3'600'000'000'000;
constexpr NumberFormat AsDuration(std::int64_t low = 0) { return {Unit::kDuration, low, kDayNs}; }
constexpr NumberFormat AsCount(std::int64_t low = 0, std::int64_t high = 1'000'000'000) {
  return {Unit::kCount, low, high};
}
constexpr NumberFormat AsNode(std::int64_t low = 0, std::int64_t high = 1'000'000'000) {
  return {Unit::kCount, low, high, 'n'};
}
constexpr NumberFormat AsClient(std::int64_t high) { return {Unit::kCount, 0, high, 'c'}; }

// For a `Fields` outside its record: readers pass a `Record`, and writers a const one.
template <class T, class Record>
concept MaybeConst = std::same_as<std::remove_const_t<T>, Record>;

// kIsA<std::vector<int>, std::vector>
template <class T, template <class...> class Template>
inline constexpr bool kIsA = false;
template <template <class...> class Template, class... Arguments>
inline constexpr bool kIsA<Template<Arguments...>, Template> = true;

}  // namespace quorate::sim
