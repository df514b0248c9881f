#include "net/script/patterns.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>
#include <string_view>

#include "absl/strings/ascii.h"
#include "net/script/budget.h"

namespace quorate::script {
namespace {

constexpr std::size_t kNoMatch = std::string_view::npos;
constexpr int kMaxMatchDepth = 1000;
constexpr std::size_t kStepsPerCheck = 4096;

// `name` follows a percent sign. A capital letter names the complement of a class.
bool IsInClass(unsigned char c, char name) {
  const auto is_in = [name](bool holds) {
    return holds != absl::ascii_isupper(static_cast<unsigned char>(name));
  };
  switch (absl::ascii_tolower(static_cast<unsigned char>(name))) {
    case 'a':
      return is_in(absl::ascii_isalpha(c));
    case 'c':
      return is_in(absl::ascii_iscntrl(c));
    case 'd':
      return is_in(absl::ascii_isdigit(c));
    case 'l':
      return is_in(absl::ascii_islower(c));
    case 'p':
      return is_in(absl::ascii_ispunct(c));
    case 's':
      return is_in(absl::ascii_isspace(c));
    case 'u':
      return is_in(absl::ascii_isupper(c));
    case 'w':
      return is_in(absl::ascii_isalnum(c));
    case 'x':
      return is_in(absl::ascii_isxdigit(c));
    case 'z':
      return is_in(c == 0);
    default:
      return c == static_cast<unsigned char>(name);
  }
}

// `set` is the text between the brackets.
bool IsInSet(unsigned char c, std::string_view set) {
  const bool is_negated = set.front() == '^';
  const auto byte = [set](std::size_t i) { return static_cast<unsigned char>(set[i]); };
  bool is_in = false;
  for (std::size_t i = is_negated ? 1 : 0; i < set.size() && !is_in; ++i) {
    if (set[i] == '%' && i + 1 < set.size()) {
      is_in = IsInClass(c, set[++i]);
    } else if (i + 2 < set.size() && set[i + 1] == '-') {
      is_in = byte(i) <= c && c <= byte(i + 2);
      i += 2;
    } else {
      is_in = byte(i) == c;
    }
  }
  return is_in != is_negated;
}

// A backtracking matcher. Positions are offsets into the subject.
class Matcher {
 public:
  Matcher(lua_State* lua, std::string_view subject) : lua_(lua), subject_(subject) {}

  // The end of the match that starts at `at`, or kNoMatch.
  std::size_t MatchAt(std::size_t at, std::string_view pattern) {
    count_ = 0;
    return Descend(at, pattern);
  }
  // Pushes the captures, or the whole match if there are none and `or_whole` is set. Returns how many.
  int PushCaptures(std::size_t from, std::size_t to, bool or_whole) {
    const int count = count_ == 0 && or_whole ? 1 : static_cast<int>(count_);
    luaL_checkstack(lua_, count, "too many captures");
    for (int i = 0; i < count; ++i) PushCapture(static_cast<std::size_t>(i), from, to);
    return count;
  }
  void PushCapture(std::size_t i, std::size_t from, std::size_t to) {
    if (i == 0 && count_ == 0) return lua_pushlstring(lua_, subject_.data() + from, to - from);
    if (i >= count_) return Raise("invalid capture index");
    const Capture& capture = captures_[i];
    if (capture.state == Capture::State::kOpen) return Raise("unfinished capture");
    if (capture.state == Capture::State::kPosition)
      return lua_pushinteger(lua_, static_cast<lua_Integer>(capture.start) + 1);
    lua_pushlstring(lua_, subject_.data() + capture.start, capture.size);
  }
  void Charge(std::size_t steps) {
    steps_ += steps;
    if (steps_ < kStepsPerCheck) return;
    steps_ = 0;
    Budget::Of(lua_).Check();
  }

 private:
  struct Capture {
    enum class State : std::uint8_t { kOpen, kClosed, kPosition };
    State state = State::kOpen;
    std::size_t start = 0;
    std::size_t size = 0;
  };

  void Raise(const char* message) { luaL_error(lua_, "%s", message); }

  std::size_t Descend(std::size_t at, std::string_view pattern) {
    if (++depth_ > kMaxMatchDepth) Budget::Of(lua_).Exceed(Limit::kNesting);
    const std::size_t end = Match(at, pattern);
    --depth_;
    return end;
  }

  std::size_t Match(std::size_t at, std::string_view pattern) {
    Charge(1);
    while (at != kNoMatch && !pattern.empty()) {
      if (pattern == "$") return at == subject_.size() ? at : kNoMatch;
      if (pattern[0] == '(') return Open(at, pattern.substr(1));
      if (pattern[0] == ')') return Close(at, pattern.substr(1));
      if (TakeSpecial(at, pattern)) continue;
      const std::string_view item = TakeItem(pattern);
      const char repeat = pattern.empty() ? '\0' : pattern[0];
      if (repeat == '-') return Shortest(at, item, pattern.substr(1));
      if (repeat == '*' || repeat == '+')
        return Longest(at, item, repeat == '+' ? 1 : 0, pattern.substr(1));
      const bool fits = Fits(at, item);
      if (repeat != '?') {
        at = fits ? at + 1 : kNoMatch;
        continue;
      }
      pattern.remove_prefix(1);
      if (const std::size_t end = fits ? Descend(at + 1, pattern) : kNoMatch; end != kNoMatch)
        return end;
    }
    return at;
  }

  // Removes what matches one character: a literal, a dot, a class or a set.
  std::string_view TakeItem(std::string_view& pattern) {
    std::size_t size = pattern[0] == '%' ? 2 : 1;
    if (size > pattern.size()) Raise("malformed pattern (ends with '%')");
    if (pattern[0] == '[') {
      const std::size_t first = pattern.starts_with("[^") ? 2 : 1;  // it may be a closing bracket
      size = first;
      while (size < pattern.size() && (size == first || pattern[size] != ']'))
        size += pattern[size] == '%' ? 2 : 1;
      if (++size > pattern.size()) Raise("malformed pattern (missing ']')");
    }
    const std::string_view item = pattern.substr(0, size);
    pattern.remove_prefix(size);
    Charge(size);
    return item;
  }

  bool Accepts(char character, std::string_view item) {
    Charge(item.size());
    const auto c = static_cast<unsigned char>(character);
    if (item.size() == 1) return item[0] == '.' || item[0] == character;
    return item[0] == '%' ? IsInClass(c, item[1]) : IsInSet(c, item.substr(1, item.size() - 2));
  }
  bool Fits(std::size_t at, std::string_view item) {
    return at < subject_.size() && Accepts(subject_[at], item);
  }

  // If the pattern begins with %b, %f or a back reference: matches it, and removes it.
  bool TakeSpecial(std::size_t& at, std::string_view& pattern) {
    if (pattern.size() < 2 || pattern[0] != '%') return false;
    const char kind = pattern[1];
    if (kind != 'b' && kind != 'f' && !absl::ascii_isdigit(static_cast<unsigned char>(kind)))
      return false;
    pattern.remove_prefix(2);
    if (kind == 'b') {
      if (pattern.size() < 2) Raise("unbalanced pattern");
      at = Balanced(at, pattern[0], pattern[1]);
      pattern.remove_prefix(2);
    } else if (kind == 'f') {
      if (!pattern.starts_with('[')) Raise("missing '[' after '%f' in pattern");
      const std::string_view set = TakeItem(pattern);
      const char before = at == 0 ? '\0' : subject_[at - 1];
      const char after = at == subject_.size() ? '\0' : subject_[at];
      if (Accepts(before, set) || !Accepts(after, set)) at = kNoMatch;
    } else {
      at = Repeated(at, static_cast<std::size_t>(kind - '1'));
    }
    return true;
  }

  std::size_t Balanced(std::size_t at, char open, char close) {
    if (at == subject_.size() || subject_[at] != open) return kNoMatch;
    for (std::size_t level = 1; ++at < subject_.size(); Charge(1)) {
      if (subject_[at] != close) {
        level += subject_[at] == open ? 1 : 0;
      } else if (--level == 0) {
        return at + 1;
      }
    }
    return kNoMatch;
  }

  std::size_t Repeated(std::size_t at, std::size_t i) {
    if (i >= count_ || captures_[i].state == Capture::State::kOpen) Raise("invalid capture index");
    const Capture& capture = captures_[i];
    Charge(capture.size + 1);
    const bool repeats =
        capture.state == Capture::State::kClosed &&
        subject_.substr(at).starts_with(subject_.substr(capture.start, capture.size));
    return repeats ? at + capture.size : kNoMatch;
  }

  std::size_t Longest(std::size_t at, std::string_view item, std::size_t least,
                      std::string_view rest) {
    std::size_t count = 0;
    while (Fits(at + count, item)) ++count;
    for (++count; count-- > least;) {
      if (const std::size_t end = Descend(at + count, rest); end != kNoMatch) return end;
    }
    return kNoMatch;
  }

  std::size_t Shortest(std::size_t at, std::string_view item, std::string_view rest) {
    for (;; ++at) {
      const std::size_t end = Descend(at, rest);
      if (end != kNoMatch || !Fits(at, item)) return end;
    }
  }

  std::size_t Open(std::size_t at, std::string_view rest) {
    if (count_ == captures_.size()) Raise("too many captures");
    const bool is_position = rest.starts_with(')');
    captures_[count_++] = {is_position ? Capture::State::kPosition : Capture::State::kOpen, at, 0};
    const std::size_t end = Descend(at, rest.substr(is_position ? 1 : 0));
    if (end == kNoMatch) --count_;
    return end;
  }

  std::size_t Close(std::size_t at, std::string_view rest) {
    std::size_t open = count_;
    while (open > 0 && captures_[open - 1].state != Capture::State::kOpen) --open;
    if (open == 0) Raise("invalid pattern capture");
    Capture& capture = captures_[open - 1];
    capture = {Capture::State::kClosed, capture.start, at - capture.start};
    const std::size_t end = Descend(at, rest);
    if (end == kNoMatch) capture.state = Capture::State::kOpen;
    return end;
  }

  lua_State* const lua_;
  const std::string_view subject_;
  std::array<Capture, LUA_MAXCAPTURES> captures_;
  std::size_t count_ = 0;
  int depth_ = 0;
  std::size_t steps_ = 0;
};

std::string_view StringAt(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* const text = luaL_checklstring(lua, index, &size);
  return {text, size};
}

// In Lua 5.1 a pattern ends at its first zero byte.
std::string_view PatternAt(lua_State* lua, int index) { return luaL_checkstring(lua, index); }

bool TakeAnchor(std::string_view& pattern) {
  const bool is_anchored = pattern.starts_with('^');
  pattern.remove_prefix(is_anchored ? 1 : 0);
  return is_anchored;
}

std::size_t StartOffset(lua_State* lua, std::string_view subject) {
  const auto size = static_cast<lua_Integer>(subject.size());
  const lua_Integer position = luaL_optinteger(lua, 3, 1);
  return static_cast<std::size_t>(
      std::clamp<lua_Integer>(position < 0 ? position + size : position - 1, 0, size));
}

void PushBounds(lua_State* lua, std::size_t from, std::size_t to) {
  lua_pushinteger(lua, static_cast<lua_Integer>(from) + 1);
  lua_pushinteger(lua, static_cast<lua_Integer>(to));
}

int PushNoMatch(lua_State* lua) {
  lua_pushnil(lua);
  return 1;
}

// string.find if `with_bounds`, otherwise string.match.
int Search(lua_State* lua, bool with_bounds) {
  const std::string_view subject = StringAt(lua, 1);
  std::string_view pattern = PatternAt(lua, 2);
  const bool is_anchored = TakeAnchor(pattern);
  Matcher matcher(lua, subject);
  for (std::size_t from = StartOffset(lua, subject); from <= subject.size(); ++from) {
    const std::size_t to = matcher.MatchAt(from, pattern);
    if (to != kNoMatch) {
      if (with_bounds) PushBounds(lua, from, to);
      return (with_bounds ? 2 : 0) + matcher.PushCaptures(from, to, !with_bounds);
    }
    if (is_anchored) break;
  }
  return PushNoMatch(lua);
}

int StringFind(lua_State* lua) {
  const std::string_view subject = StringAt(lua, 1);
  const std::string_view text = StringAt(lua, 2);
  if (lua_toboolean(lua, 4) == 0 &&
      PatternAt(lua, 2).find_first_of("^$*+?.([%-") != std::string_view::npos)
    return Search(lua, true);
  const std::size_t start = StartOffset(lua, subject);
  const void* const found =
      memmem(subject.data() + start, subject.size() - start, text.data(), text.size());
  if (found == nullptr) return PushNoMatch(lua);
  const auto from = static_cast<std::size_t>(static_cast<const char*>(found) - subject.data());
  PushBounds(lua, from, from + text.size());
  return 2;
}

// Upvalues: the subject, the pattern and the next offset.
int NextMatch(lua_State* lua) {
  const std::string_view subject = StringAt(lua, lua_upvalueindex(1));
  const std::string_view pattern = PatternAt(lua, lua_upvalueindex(2));
  Matcher matcher(lua, subject);
  for (auto from = static_cast<std::size_t>(lua_tointeger(lua, lua_upvalueindex(3)));
       from <= subject.size(); ++from) {
    const std::size_t to = matcher.MatchAt(from, pattern);
    if (to == kNoMatch) continue;
    lua_pushinteger(lua, static_cast<lua_Integer>(std::max(to, from + 1)));
    lua_replace(lua, lua_upvalueindex(3));
    return matcher.PushCaptures(from, to, true);
  }
  return 0;
}

int StringGmatch(lua_State* lua) {
  luaL_checkstring(lua, 1);
  luaL_checkstring(lua, 2);
  lua_settop(lua, 2);
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, NextMatch, 3);
  return 1;
}

struct Replacing {
  Matcher& matcher;
  luaL_Buffer& out;
  std::string_view matched;
  std::size_t from;
};

void AddTemplate(std::string_view text, const Replacing& one) {
  one.matcher.Charge(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool is_escaped = text[i] == '%';
    i += is_escaped ? 1 : 0;
    const char c = i < text.size() ? text[i] : '\0';
    if (!is_escaped || !absl::ascii_isdigit(static_cast<unsigned char>(c))) {
      luaL_addlstring(&one.out, &c, 1);
    } else if (c == '0') {
      luaL_addlstring(&one.out, one.matched.data(), one.matched.size());
    } else {
      one.matcher.PushCapture(static_cast<std::size_t>(c - '1'), one.from,
                              one.from + one.matched.size());
      luaL_addvalue(&one.out);
    }
  }
}

void AddReplacement(lua_State* lua, const Replacing& one) {
  const std::size_t to = one.from + one.matched.size();
  if (lua_isfunction(lua, 3)) {
    lua_pushvalue(lua, 3);
    lua_call(lua, one.matcher.PushCaptures(one.from, to, true), 1);
  } else if (lua_istable(lua, 3)) {
    one.matcher.PushCapture(0, one.from, to);
    lua_gettable(lua, 3);
  } else {
    return AddTemplate(StringAt(lua, 3), one);
  }
  if (lua_toboolean(lua, -1) == 0) {
    lua_pop(lua, 1);
    return luaL_addlstring(&one.out, one.matched.data(), one.matched.size());
  }
  if (lua_isstring(lua, -1) == 0)
    luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
  luaL_addvalue(&one.out);
}

int StringGsub(lua_State* lua) {
  const std::string_view subject = StringAt(lua, 1);
  std::string_view pattern = PatternAt(lua, 2);
  const lua_Integer max_count =
      luaL_optinteger(lua, 4, static_cast<lua_Integer>(subject.size()) + 1);
  if (lua_isstring(lua, 3) == 0 && !lua_isfunction(lua, 3) && !lua_istable(lua, 3))
    return luaL_argerror(lua, 3, "string/function/table expected");
  const bool is_anchored = TakeAnchor(pattern);
  Matcher matcher(lua, subject);
  luaL_Buffer out;
  luaL_buffinit(lua, &out);
  lua_Integer count = 0;
  std::size_t copied = 0;
  for (std::size_t from = 0; from <= subject.size() && count < max_count;) {
    const std::size_t to = matcher.MatchAt(from, pattern);
    if (to != kNoMatch) {
      luaL_addlstring(&out, subject.data() + copied, from - copied);
      AddReplacement(lua, {matcher, out, subject.substr(from, to - from), from});
      copied = to;
      ++count;
    }
    if (is_anchored) break;
    from = to == kNoMatch || to == from ? from + 1 : to;
  }
  luaL_addlstring(&out, subject.data() + copied, subject.size() - copied);
  luaL_pushresult(&out);
  lua_pushinteger(lua, count);
  return 2;
}

}  // namespace

void AddPatternFunctions(lua_State* lua) {
  const luaL_Reg functions[] = {
      {"find", StringFind},     {"match", [](lua_State* state) { return Search(state, false); }},
      {"gmatch", StringGmatch}, {"gfind", StringGmatch},
      {"gsub", StringGsub},     {nullptr, nullptr}};
  luaL_register(lua, nullptr, functions);
}

}  // namespace quorate::script
