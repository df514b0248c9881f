// The library `cmsgpack`. Source: the MessagePack specification; as in Redis, without the types bin and ext.
#include <algorithm>
#include <cmath>

#include "net/script/binary.h"

namespace quorate::script {
namespace {

constexpr int kMaxPackedDepth = 16;  // a deeper table becomes nil, which also ends a cycle

// The first byte of a value. The longer forms of a type follow its first, and each doubles the width.
enum Tag : std::uint8_t {
  kFixMap = 0x80,
  kFixArray = 0x90,
  kFixString = 0xa0,
  kNilTag = 0xc0,
  kFalseTag = 0xc2,
  kTrueTag = 0xc3,
  kFloat32 = 0xca,
  kFloat64 = 0xcb,
  kUnsigned8 = 0xcc,
  kSigned8 = 0xd0,
  kString8 = 0xd9,
  kArray16 = 0xdc,
  kMap16 = 0xde,
  kNegativeFixInt = 0xe0,
};

// Its buffer is a userdata on the stack, so it counts as the script's memory.
class MessagePacker {
 public:
  explicit MessagePacker(lua_State* lua) : lua_(lua), slot_(lua_gettop(lua) + 1) {
    lua_pushnil(lua);
  }

  void PushResult() { lua_pushlstring(lua_, buffer_.data(), size_); }

  // Packs the value on top of the stack, and pops it.
  void Pop(int depth) {
    luaL_checkstack(lua_, 4, "too many values to pack");
    const int type = lua_type(lua_, -1);
    if (type == LUA_TSTRING) {
      PackString();
    } else if (type == LUA_TNUMBER) {
      PackNumber(lua_tonumber(lua_, -1));
    } else if (type == LUA_TBOOLEAN) {
      Put(lua_toboolean(lua_, -1) != 0 ? kTrueTag : kFalseTag);
    } else if (type == LUA_TTABLE && depth < kMaxPackedDepth) {
      PackTable(depth);
    } else {
      Put(kNilTag);
    }
    lua_pop(lua_, 1);
  }

 private:
  std::span<char> Extend(std::size_t bytes) {
    if (size_ + bytes > buffer_.size()) {
      const std::size_t capacity = size_ + std::max(size_, bytes) + 64;
      auto* const larger = static_cast<char*>(lua_newuserdata(lua_, capacity));
      std::copy_n(buffer_.data(), size_, larger);
      buffer_ = {larger, capacity};
      lua_replace(lua_, slot_);
    }
    size_ += bytes;
    return buffer_.subspan(size_ - bytes, bytes);
  }

  void Put(std::uint64_t tag, std::uint64_t value = 0, std::size_t width = 0) {
    const std::span<char> bytes = Extend(1 + width);
    bytes[0] = static_cast<char>(tag);
    StoreUnsigned(value, bytes.subspan(1), std::endian::big);
  }

  // Uses the shortest form from `tag` on, which has `width` bytes.
  void PutShortest(std::uint64_t tag, std::uint64_t value, std::size_t width) {
    const std::uint64_t magnitude = tag == kSigned8 ? ~value << 1 : value;
    for (; width < 8 && magnitude >> (8 * width) != 0; width *= 2) ++tag;
    Put(tag, value, width);
  }

  void PackString() {
    std::size_t size = 0;
    const char* const text = lua_tolstring(lua_, -1, &size);
    size < 32 ? Put(kFixString + size) : PutShortest(kString8, size, 1);
    std::copy_n(text, size, Extend(size).data());
  }

  void PackNumber(double number) {
    if (number >= -0x1p63 && number < 0x1p63 && number == std::floor(number)) {
      const auto bits = static_cast<std::uint64_t>(static_cast<std::int64_t>(number));
      if (number >= -32 && number < 128) return Put(bits);
      return PutShortest(number < 0 ? kSigned8 : kUnsigned8, bits, 1);
    }
    const auto single = static_cast<float>(number);
    if (single == number) return Put(kFloat32, std::bit_cast<std::uint32_t>(single), 4);
    Put(kFloat64, std::bit_cast<std::uint64_t>(number), 8);
  }

  // A table is an array if its keys are 1 to n.
  void PackTable(int depth) {
    std::size_t count = 0;
    double last = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1), ++count) {
      const double key = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      last = key >= 1 && key == std::floor(key) ? std::max(last, key) : HUGE_VAL;
    }
    if (last == static_cast<double>(count)) {
      count < 16 ? Put(kFixArray + count) : PutShortest(kArray16, count, 2);
      for (std::size_t i = 1; i <= count; ++i) {
        lua_rawgeti(lua_, -1, static_cast<int>(i));
        Pop(depth + 1);
      }
      return;
    }
    count < 16 ? Put(kFixMap + count) : PutShortest(kMap16, count, 2);
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0;) {
      lua_pushvalue(lua_, -2);
      Pop(depth + 1);
      Pop(depth + 1);
    }
  }

  lua_State* const lua_;
  const int slot_;
  std::span<char> buffer_;
  std::size_t size_ = 0;
};

class MessageUnpacker {
 public:
  MessageUnpacker(lua_State* lua, std::string_view bytes) : lua_(lua), rest_(bytes) {}

  std::size_t bytes_left() const { return rest_.size(); }

  // Each level of nesting needs a slot of Lua's stack, whose limit therefore bounds the recursion.
  void PushNext() {
    const auto tag = static_cast<std::uint8_t>(Take(1)[0]);
    luaL_checkstack(lua_, 1,
                    "too many return values at once; use unpack_one or unpack_limit instead.");
    const auto is_in = [tag](int first, int count) { return tag >= first && tag < first + count; };
    const auto field = [&](int first, std::size_t width) { return Take(width << (tag - first)); };
    const auto count = [&](int first, std::size_t width) {
      return LoadUnsigned(field(first, width), std::endian::big);
    };
    if (tag < kFixMap || tag >= kNegativeFixInt) return PushInteger(static_cast<std::int8_t>(tag));
    if (is_in(kFixMap, 16)) return PushMap(tag % 16U);
    if (is_in(kFixArray, 16)) return PushArray(tag % 16U);
    if (is_in(kFixString, 32)) return PushString(tag % 32U);
    if (tag == kNilTag) return lua_pushnil(lua_);
    if (is_in(kFalseTag, 2)) return lua_pushboolean(lua_, tag - kFalseTag);
    if (is_in(kFloat32, 2))
      return lua_pushnumber(lua_, LoadFloat(field(kFloat32, 4), std::endian::big));
    // As in Redis, a number from 2^63 on wraps around.
    if (is_in(kUnsigned8, 4)) return PushInteger(static_cast<std::int64_t>(count(kUnsigned8, 1)));
    if (is_in(kSigned8, 4)) return PushInteger(LoadSigned(field(kSigned8, 1), std::endian::big));
    if (is_in(kString8, 3)) return PushString(count(kString8, 1));
    if (is_in(kArray16, 2)) return PushArray(count(kArray16, 2));
    if (is_in(kMap16, 2)) return PushMap(count(kMap16, 2));
    luaL_error(lua_, "Bad data format in input.");
  }

 private:
  std::string_view Take(std::size_t size) {
    if (size > rest_.size()) luaL_error(lua_, "Missing bytes in input.");
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }

  void PushInteger(std::int64_t number) { lua_pushnumber(lua_, static_cast<lua_Number>(number)); }
  void PushString(std::size_t size) { lua_pushlstring(lua_, Take(size).data(), size); }

  void PushArray(std::size_t count) {
    lua_newtable(lua_);
    for (std::size_t i = 1; i <= count; ++i) {
      PushNext();
      lua_rawseti(lua_, -2, static_cast<int>(i));
    }
  }

  void PushMap(std::size_t count) {
    lua_newtable(lua_);
    for (std::size_t i = 0; i < count; ++i) {
      PushNext();
      PushNext();
      lua_rawset(lua_, -3);
    }
  }

  lua_State* const lua_;
  std::string_view rest_;
};

int PackMessages(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count == 0) return luaL_argerror(lua, 0, "MessagePack pack needs input.");
  MessagePacker packer(lua);
  for (int i = 1; i <= count; ++i) {
    lua_pushvalue(lua, i);
    packer.Pop(0);
  }
  packer.PushResult();
  return 1;
}

// Returns all values if `limit` and `offset` are 0. Otherwise the next offset, or -1 at the end, precedes the values.
int UnpackMessages(lua_State* lua, lua_Integer limit, lua_Integer offset) {
  std::size_t size = 0;
  const char* const bytes = luaL_checklstring(lua, 1, &size);
  if (offset < 0 || limit < 0)
    return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.",
                      static_cast<int>(offset), static_cast<int>(limit));
  const auto start = static_cast<std::size_t>(offset);
  if (start > size)
    return luaL_error(lua, "Start offset %d greater than input length %d.",
                      static_cast<int>(offset), static_cast<int>(size));
  lua_settop(lua, 1);
  const bool takes_all = limit == 0 && offset == 0;
  MessageUnpacker unpacker(lua, {bytes + start, size - start});
  int count = 0;
  for (; unpacker.bytes_left() > 0 && (takes_all || count < limit); ++count) unpacker.PushNext();
  if (takes_all) return count;
  luaL_checkstack(lua, 1, "too many results");
  const std::size_t left = unpacker.bytes_left();
  lua_pushinteger(lua, left == 0 ? -1 : static_cast<lua_Integer>(size - left));
  lua_replace(lua, 1);
  return count + 1;
}

int UnpackAll(lua_State* lua) { return UnpackMessages(lua, 0, 0); }
int UnpackOne(lua_State* lua) { return UnpackMessages(lua, 1, luaL_optinteger(lua, 2, 0)); }

int UnpackSome(lua_State* lua) {
  const lua_Integer limit = luaL_checkinteger(lua, 2);
  return UnpackMessages(lua, limit, luaL_optinteger(lua, 3, 0));
}

}  // namespace

void PushMessagePackLibrary(lua_State* lua) {
  const luaL_Reg functions[] = {{"pack", PackMessages},
                                {"unpack", UnpackAll},
                                {"unpack_one", UnpackOne},
                                {"unpack_limit", UnpackSome},
                                {nullptr, nullptr}};
  lua_newtable(lua);
  luaL_register(lua, nullptr, functions);
}

}  // namespace quorate::script
