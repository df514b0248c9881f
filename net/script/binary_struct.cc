// The library `struct`.
#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include "absl/strings/ascii.h"
#include "net/script/binary.h"

namespace quorate::script {
namespace {

constexpr int kMaxIntegerBytes = 32;

struct StructField {
  enum class Kind : std::uint8_t { kSigned, kUnsigned, kFloat, kFiller, kBytes, kTerminated };
  Kind kind;
  std::size_t size;  // 0 if it depends on the value
};

// Reads the format string, which is the first argument.
class StructFormat {
 public:
  explicit StructFormat(lua_State* lua) : lua_(lua), rest_(luaL_checkstring(lua, 1)) {}

  std::endian order() const { return order_; }

  std::optional<StructField> Next() {
    while (!rest_.empty()) {
      const char letter = rest_.front();
      rest_.remove_prefix(1);
      if (letter == '<' || letter == '>') {
        order_ = letter == '<' ? std::endian::little : std::endian::big;
      } else if (letter == '!') {
        const int alignment = TakeNumber(8);
        alignment_ = static_cast<std::size_t>(alignment);
        if (!std::has_single_bit(alignment_))
          luaL_error(lua_, "alignment %d is not a power of 2", alignment);
      } else if (letter != ' ') {
        return TakeField(letter);
      }
    }
    return std::nullopt;
  }

  std::size_t PaddingBefore(const StructField& field, std::size_t offset) const {
    if (field.size == 0 || field.kind == StructField::Kind::kBytes) return 0;
    const std::size_t unit = std::min(field.size, alignment_);
    return (unit - (offset & (unit - 1))) & (unit - 1);
  }

 private:
  int TakeNumber(int otherwise) {
    if (rest_.starts_with('-')) return otherwise;
    int number = otherwise;
    const auto [end, error] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), number);
    if (error == std::errc::result_out_of_range) luaL_error(lua_, "integral size overflow");
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.data()));
    return number;
  }

  StructField TakeField(char letter) {
    using Kind = StructField::Kind;
    const Kind integer =
        absl::ascii_islower(static_cast<unsigned char>(letter)) ? Kind::kSigned : Kind::kUnsigned;
    if (letter == 'b' || letter == 'B') return {integer, 1};
    if (letter == 'h' || letter == 'H') return {integer, 2};
    if (letter == 'l' || letter == 'L' || letter == 'T') return {integer, 8};
    if (letter == 'f') return {Kind::kFloat, 4};
    if (letter == 'd') return {Kind::kFloat, 8};
    if (letter == 'x') return {Kind::kFiller, 1};
    if (letter == 's') return {Kind::kTerminated, 0};
    if (letter == 'c') return {Kind::kBytes, static_cast<std::size_t>(TakeNumber(1))};
    if (letter != 'i' && letter != 'I')
      luaL_argerror(lua_, 1, lua_pushfstring(lua_, "invalid format option '%c'", letter));
    const int size = TakeNumber(4);
    if (size > kMaxIntegerBytes)
      luaL_error(lua_, "integral size %d is larger than limit of %d", size, kMaxIntegerBytes);
    return {integer, static_cast<std::size_t>(size)};
  }

  lua_State* const lua_;
  std::string_view rest_;
  std::endian order_ = std::endian::native;
  std::size_t alignment_ = 1;
};

// A number beyond 64 bits becomes what it does in Redis on x86-64.
std::uint64_t BitsOfNumber(double number, const StructField& field) {
  if (field.kind == StructField::Kind::kFloat)
    return field.size == 4 ? std::bit_cast<std::uint32_t>(static_cast<float>(number))
                           : std::bit_cast<std::uint64_t>(number);
  if (number >= 0) return number < 0x1p64 ? static_cast<std::uint64_t>(number) : 0;
  return static_cast<std::uint64_t>(number > -0x1p63 ? static_cast<std::int64_t>(number)
                                                     : INT64_MIN);
}

int PackStruct(lua_State* lua) {
  using Kind = StructField::Kind;
  StructFormat format(lua);
  lua_pushnil(lua);  // a missing argument must not be taken from the buffer's part of the stack
  luaL_Buffer out;
  luaL_buffinit(lua, &out);
  std::size_t offset = 0;
  const auto add = [&](const char* bytes, std::size_t size) {
    luaL_addlstring(&out, bytes, size);
    offset += size;
  };
  int argument = 1;
  while (const std::optional<StructField> field = format.Next()) {
    std::array<char, kMaxIntegerBytes> bytes{};
    add(bytes.data(), format.PaddingBefore(*field, offset));
    if (field->kind == Kind::kBytes || field->kind == Kind::kTerminated) {
      std::size_t size = 0;
      const char* const text = luaL_checklstring(lua, ++argument, &size);
      if (size < field->size)
        luaL_argerror(lua, argument + 1, "string too short");  // Redis's count
      add(text, field->size == 0 ? size : field->size);
      if (field->kind == Kind::kTerminated) add("", 1);
      continue;
    }
    if (field->kind != Kind::kFiller)
      StoreUnsigned(BitsOfNumber(luaL_checknumber(lua, ++argument), *field),
                    std::span(bytes).first(field->size), format.order());
    add(bytes.data(), field->size);
  }
  luaL_pushresult(&out);
  return 1;
}

// Pushes the field at the start of `data`, above the two arguments and the earlier fields. Returns its size.
std::size_t PushStructField(lua_State* lua, const StructField& field, std::string_view data,
                            std::endian order) {
  const std::string_view bytes = data.substr(0, field.size);
  std::size_t size = field.size;
  switch (field.kind) {
    case StructField::Kind::kSigned:
      lua_pushnumber(lua, static_cast<lua_Number>(LoadSigned(bytes, order)));
      break;
    case StructField::Kind::kUnsigned:
      lua_pushnumber(lua, static_cast<lua_Number>(LoadUnsigned(bytes, order)));
      break;
    case StructField::Kind::kFloat:
      lua_pushnumber(lua, LoadFloat(bytes, order));
      break;
    case StructField::Kind::kFiller:
      break;
    case StructField::Kind::kBytes:
      if (size == 0) {  // the previous field is its length
        if (lua_gettop(lua) == 2 || lua_isnumber(lua, -1) == 0)
          luaL_error(lua, "format 'c0' needs a previous size");
        const double length = lua_tonumber(lua, -1);
        const bool fits = length > -1 && length < static_cast<double>(data.size() + 1);
        if (!fits) luaL_argerror(lua, 2, "data string too short");
        size = static_cast<std::size_t>(length);
        lua_pop(lua, 1);
      }
      lua_pushlstring(lua, data.data(), size);
      break;
    case StructField::Kind::kTerminated:
      size = data.find('\0');
      if (size == std::string_view::npos) luaL_error(lua, "unfinished string in data");
      lua_pushlstring(lua, data.data(), size++);
      break;
  }
  return size;
}

// Returns the fields, and then the position after them.
int UnpackStruct(lua_State* lua) {
  StructFormat format(lua);
  std::size_t size = 0;
  const char* const data = luaL_checklstring(lua, 2, &size);
  const lua_Integer position = luaL_optinteger(lua, 3, 1);
  if (position < 1) return luaL_argerror(lua, 3, "offset must be 1 or greater");
  lua_settop(lua, 2);
  auto offset = static_cast<std::size_t>(position - 1);
  while (const std::optional<StructField> field = format.Next()) {
    offset += format.PaddingBefore(*field, offset);
    if (offset + field->size > size) return luaL_argerror(lua, 2, "data string too short");
    luaL_checkstack(lua, 2, "too many results");
    offset += PushStructField(lua, *field, {data + offset, size - offset}, format.order());
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(offset + 1));
  return lua_gettop(lua) - 2;
}

int StructSize(lua_State* lua) {
  StructFormat format(lua);
  std::size_t size = 0;
  while (const std::optional<StructField> field = format.Next()) {
    if (field->kind == StructField::Kind::kTerminated)
      return luaL_argerror(lua, 1, "option 's' has no fixed size");
    if (field->kind == StructField::Kind::kBytes && field->size == 0)
      return luaL_argerror(lua, 1, "option 'c0' has no fixed size");
    size += format.PaddingBefore(*field, size) + field->size;
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(size));
  return 1;
}

}  // namespace

void PushStructLibrary(lua_State* lua) {
  const luaL_Reg functions[] = {
      {"pack", PackStruct}, {"unpack", UnpackStruct}, {"size", StructSize}, {nullptr, nullptr}};
  lua_newtable(lua);
  luaL_register(lua, nullptr, functions);
}

}  // namespace quorate::script
