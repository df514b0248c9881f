#include "engine/base/glob.h"

#include <algorithm>

namespace quorate {
namespace {

unsigned char Folded(char c, Letters letters) {
  const bool is_capital = c >= 'A' && c <= 'Z';
  return static_cast<unsigned char>(letters == Letters::kOfAnySize && is_capital ? c - 'A' + 'a'
                                                                                 : c);
}

// What stands at `at` of the pattern, which is no star, against one byte; `at` is behind it afterwards.
bool MatchesOne(std::string_view pattern, std::size_t& at, unsigned char byte, Letters letters) {
  const char kind = pattern[at++];
  const auto next = [&] {
    if (pattern[at] == '\\' && at + 1 < pattern.size()) ++at;
    return Folded(pattern[at++], letters);
  };
  if (kind == '?') return true;
  if (kind == '\\' && at < pattern.size()) return Folded(pattern[at++], letters) == byte;
  if (kind != '[') return Folded(kind, letters) == byte;
  const bool others = at < pattern.size() && pattern[at] == '^';
  if (others) ++at;
  bool is_in = false;
  while (at < pattern.size() && pattern[at] != ']') {
    const unsigned char first = next();
    unsigned char last = first;
    if (at + 1 < pattern.size() && pattern[at] == '-') {
      ++at;
      last = next();
    }
    is_in |= byte >= std::min(first, last) && byte <= std::max(first, last);
  }
  if (at < pattern.size()) ++at;
  return is_in != others;
}

}  // namespace

bool MatchesGlob(std::string_view pattern, std::string_view text, Letters letters) {
  std::uint64_t steps = UINT64_MAX;
  return MatchesGlobWithin(pattern, text, steps, letters);
}

// After a mismatch only the last star has to take more: what an earlier one took leaves it no fewer ways.
bool MatchesGlobWithin(std::string_view pattern, std::string_view text, std::uint64_t& steps,
                       Letters letters) {
  std::size_t at = 0;
  std::size_t in_text = 0;
  std::size_t behind_star = std::string_view::npos;
  std::size_t taken_to = 0;
  while (steps > 0) {
    const std::size_t before = at;
    const bool is_star = at < pattern.size() && pattern[at] == '*';
    if (is_star && at + 1 == pattern.size()) return true;
    if (!is_star && in_text == text.size()) return at == pattern.size();
    const bool is_match = !is_star && at < pattern.size() &&
                          MatchesOne(pattern, at, Folded(text[in_text], letters), letters);
    steps -= std::clamp<std::uint64_t>(at - before, 1, steps);
    if (is_star) {
      behind_star = ++at;
      taken_to = in_text;
    } else if (is_match) {
      ++in_text;
    } else if (behind_star != std::string_view::npos) {
      at = behind_star;
      in_text = ++taken_to;
    } else {
      break;
    }
  }
  return false;
}

}  // namespace quorate
