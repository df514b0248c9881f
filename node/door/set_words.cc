#include "node/door/set_words.h"

#include <charconv>

#include "node/door/table.h"

namespace quorate {
namespace {

constexpr const char* kSyntax = "ERR syntax error";
constexpr const char* kTime = "ERR invalid expire time in 'set' command";

}  // namespace

std::optional<std::int64_t> ParseInteger(std::string_view word) {
  std::int64_t number = 0;
  const auto parsed = std::from_chars(word.data(), word.data() + word.size(), number);
  if (parsed.ec != std::errc() || parsed.ptr != word.data() + word.size()) return std::nullopt;
  // "007" and "-0" are texts.
  const std::string_view digits = word.substr(word[0] == '-' ? 1 : 0);
  if (digits[0] == '0' && word.size() > 1) return std::nullopt;
  return number;
}

std::optional<TimeUnit> UnitOf(std::string_view option) {
  if (Is(option, "EX")) return TimeUnit{1'000, false};
  if (Is(option, "PX")) return TimeUnit{1, false};
  if (Is(option, "EXAT")) return TimeUnit{1'000, true};
  if (Is(option, "PXAT")) return TimeUnit{1, true};
  return std::nullopt;
}

std::optional<std::uint64_t> ParseExpiry(std::string_view word, TimeUnit unit, ClusterDate date) {
  std::optional<std::int64_t> at = ParseInteger(word);
  std::int64_t ms = 0;
  if (!at || __builtin_mul_overflow(*at, unit.ms, &ms)) return std::nullopt;
  const std::int64_t from =
      unit.is_absolute ? date.offset_ms : static_cast<std::int64_t>(date.now_ms);
  if (__builtin_add_overflow(ms, from, &ms)) return std::nullopt;
  return ms < 1 ? 1 : static_cast<std::uint64_t>(ms);
}

SetExWords ParseSetEx(Words words, ClusterDate date) {
  const bool in_seconds = Is(words[0], "SETEX");
  const std::optional<std::int64_t> number = ParseInteger(words[2]);
  if (!number) return {0, "ERR value is not an integer or out of range"};
  const std::optional<std::uint64_t> expiry =
      ParseExpiry(words[2], {in_seconds ? 1'000 : 1, false}, date);
  if (*number > 0 && expiry) return {*expiry, nullptr};
  return {0, in_seconds ? "ERR invalid expire time in 'setex' command"
                        : "ERR invalid expire time in 'psetex' command"};
}

SetWords ParseSet(Words words, ClusterDate date) {
  SetWords set;
  set.key = words[1];
  set.value = words[2];
  const auto only = [&set](SetWords::Only which) {
    if (set.only != SetWords::Only::kAlways && set.only != which) set.error = kSyntax;
    set.only = which;
  };
  for (std::size_t i = 3; i < words.size() && set.error == nullptr; ++i) {
    const std::string_view word = words[i];
    const bool has_next = i + 1 < words.size();
    if (Is(word, "NX")) {
      only(SetWords::Only::kIfAbsent);
    } else if (Is(word, "XX")) {
      only(SetWords::Only::kIfPresent);
    } else if (Is(word, "GET")) {
      set.returns_old = true;
    } else if (Is(word, "KEEPTTL") && set.expiry_ms == 0) {
      set.keeps_expiry = true;
    } else if (Is(word, "IFEQ") && has_next) {
      only(SetWords::Only::kIfEqual);
      set.equal = words[++i];
    } else if (const std::optional<TimeUnit> unit = UnitOf(word);
               unit && has_next && set.expiry_ms == 0 && !set.keeps_expiry) {
      const std::optional<std::uint64_t> expiry = ParseExpiry(words[++i], *unit, date);
      const std::optional<std::int64_t> number = ParseInteger(words[i]);
      if (!expiry || *number <= 0) {
        set.error = number ? kTime : "ERR value is not an integer or out of range";
      } else {
        set.expiry_ms = *expiry;
      }
    } else {
      set.error = kSyntax;
    }
  }
  return set;
}

}  // namespace quorate
