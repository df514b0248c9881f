#include "net/script/replies.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <initializer_list>

#include "net/script/budget.h"
#include "net/script/watchdog.h"

namespace quorate::script {
namespace {

constexpr int kMaxReplyDepth = 200;

std::string_view TextOnTop(lua_State* lua) {
  std::size_t size = 0;
  const char* const text = lua_tolstring(lua, -1, &size);
  return {text, size};
}

// Pushes the field of the table on top of the stack, if it has that type.
bool PushField(lua_State* lua, const char* name, int type) {
  lua_pushstring(lua, name);
  lua_rawget(lua, -2);
  if (lua_type(lua, -1) == type) return true;
  lua_pop(lua, 1);
  return false;
}

// Appending to the reply may allocate. Lives for one expression.
class UninterruptibleWriter {
 public:
  explicit UninterruptibleWriter(const ReplyTarget& target)
      : writer_(target.out, target.client_version) {}
  RespWriter* operator->() { return &writer_; }

 private:
  Uninterruptible section_;
  RespWriter writer_;
};

class LuaReplyWriter {
 public:
  LuaReplyWriter(lua_State* lua, const ReplyTarget& target) : lua_(lua), target_(target) {}

  void Pop(int depth) {
    if (depth > kMaxReplyDepth || lua_checkstack(lua_, 4) == 0)
      Budget::Of(lua_).Exceed(Limit::kNesting);
    const int below = lua_gettop(lua_) - 1;
    switch (lua_type(lua_, -1)) {
      case LUA_TSTRING:
        writer()->Bulk(TextOnTop(lua_));
        break;
      case LUA_TNUMBER:
        WriteNumber(lua_tonumber(lua_, -1));
        break;
      case LUA_TBOOLEAN:
        WriteBoolean(lua_toboolean(lua_, -1) != 0);
        break;
      case LUA_TTABLE:
        WriteTable(depth);
        break;
      default:
        writer()->Null();
    }
    lua_settop(lua_, below);
    if (target_.out.size() > target_.max_bytes) Budget::Of(lua_).Exceed(Limit::kMemory);
  }

 private:
  UninterruptibleWriter writer() const { return UninterruptibleWriter(target_); }

  void Append(std::initializer_list<std::string_view> parts) {
    const Uninterruptible section;
    for (const std::string_view part : parts) target_.out += part;
  }

  void WriteNumber(double number) {
    constexpr double kLimit = 0x1p63;
    writer()->Integer(number > -kLimit && number < kLimit ? static_cast<std::int64_t>(number)
                                                          : INT64_MIN);
  }

  void WriteBoolean(bool is_true) {
    if (target_.script_version == RespVersion::k2 && !is_true) return writer()->Null();
    if (target_.script_version == RespVersion::k2 || target_.client_version == RespVersion::k2)
      return writer()->Integer(is_true ? 1 : 0);
    Append({is_true ? "#t\r\n" : "#f\r\n"});
  }

  void WriteDouble(double number) {
    std::array<char, 32> text{};
    std::snprintf(text.data(), text.size(), "%.17g", number);
    if (target_.client_version == RespVersion::k2) return writer()->Bulk(text.data());
    Append({",", text.data(), "\r\n"});
  }

  void WriteBigNumber() {
    const std::string_view digits = TextOnTop(lua_);
    const Uninterruptible section;
    std::string line(digits);
    std::replace_if(
        line.begin(), line.end(), [](char c) { return c == '\r' || c == '\n'; }, ' ');
    if (target_.client_version == RespVersion::k2) return writer()->Bulk(line);
    Append({"(", line, "\r\n"});
  }

  // False if the table is no verbatim string; the stack is then unchanged.
  bool WriteVerbatim() {
    const int table = lua_gettop(lua_);
    if (PushField(lua_, "verbatim_string", LUA_TTABLE) && PushField(lua_, "format", LUA_TSTRING)) {
      const char* const format = lua_tostring(lua_, -1);
      lua_insert(lua_, -2);
      if (PushField(lua_, "string", LUA_TSTRING)) {
        const std::string_view text = TextOnTop(lua_);
        std::array<char, 32> header{};
        std::snprintf(header.data(), header.size(), "=%zu\r\n%-3.3s:", text.size() + 4, format);
        target_.client_version == RespVersion::k2 ? writer()->Bulk(text)
                                                  : Append({header.data(), text, "\r\n"});
        return true;
      }
    }
    lua_settop(lua_, table);
    return false;
  }

  void WriteTable(int depth) {
    Budget::Of(lua_).Check();
    if (PushField(lua_, "err", LUA_TSTRING)) return writer()->Error(lua_tostring(lua_, -1));
    if (PushField(lua_, "ok", LUA_TSTRING)) return writer()->Simple(lua_tostring(lua_, -1));
    if (PushField(lua_, "double", LUA_TNUMBER)) return WriteDouble(lua_tonumber(lua_, -1));
    if (PushField(lua_, "big_number", LUA_TSTRING)) return WriteBigNumber();
    if (WriteVerbatim()) return;
    if (PushField(lua_, "map", LUA_TTABLE)) return WritePairs(depth, true);
    if (PushField(lua_, "set", LUA_TTABLE)) return WritePairs(depth, false);
    int count = 0;
    for (; lua_rawgeti(lua_, -1, count + 1), !lua_isnil(lua_, -1); lua_pop(lua_, 1)) ++count;
    lua_pop(lua_, 1);
    writer()->Array(static_cast<std::size_t>(count));
    for (int i = 1; i <= count; ++i) {
      lua_rawgeti(lua_, -1, i);
      Pop(depth + 1);
    }
  }

  void WritePairs(int depth, bool with_values) {
    std::size_t count = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) ++count;
    if (with_values) {
      writer()->Map(count);
    } else {
      writer()->Set(count);
    }
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0;) {
      lua_pushvalue(lua_, -2);
      Pop(depth + 1);
      if (with_values) {
        Pop(depth + 1);
      } else {
        lua_pop(lua_, 1);
      }
    }
  }

  lua_State* const lua_;
  const ReplyTarget& target_;
};

// As {map = {key = value}} or {set = {member = true}}.
void PushMapOrSet(lua_State* lua, std::string_view& bytes, char kind, std::int64_t count) {
  lua_createtable(lua, 0, 1);
  lua_newtable(lua);
  for (std::int64_t i = 0; i < count; ++i) {
    PushReply(lua, bytes);
    kind == '%' ? PushReply(lua, bytes) : lua_pushboolean(lua, 1);
    lua_rawset(lua, -3);
  }
  lua_setfield(lua, -2, kind == '%' ? "map" : "set");
}

}  // namespace

void PushStatusTable(lua_State* lua, const char* field, std::string_view text) {
  lua_createtable(lua, 0, 1);
  lua_pushlstring(lua, text.data(), text.size());
  lua_setfield(lua, -2, field);
}

void PushReply(lua_State* lua, std::string_view& bytes) {
  const char kind = bytes.front();
  const std::string_view line = bytes.substr(1, bytes.find('\r') - 1);
  bytes.remove_prefix(line.size() + 3);
  if (kind == '+' || kind == '-') return PushStatusTable(lua, kind == '+' ? "ok" : "err", line);
  std::int64_t number = 0;
  std::from_chars(line.data(), line.data() + line.size(), number);
  if (kind == ':') return lua_pushnumber(lua, static_cast<lua_Number>(number));
  if (kind == '_') return lua_pushnil(lua);
  if (number < 0) return lua_pushboolean(lua, 0);
  if (kind == '%' || kind == '~') return PushMapOrSet(lua, bytes, kind, number);
  if (kind == '$') {
    const auto size = static_cast<std::size_t>(number);
    lua_pushlstring(lua, bytes.data(), size);
    return bytes.remove_prefix(size + 2);
  }
  lua_createtable(lua, static_cast<int>(number), 0);
  for (int i = 1; i <= number; ++i) {
    PushReply(lua, bytes);
    lua_rawseti(lua, -2, i);
  }
}

void PopReply(lua_State* lua, const ReplyTarget& target) { LuaReplyWriter(lua, target).Pop(0); }

}  // namespace quorate::script
