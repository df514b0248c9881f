#include "net/script/string_table.h"

#include <algorithm>
#include <cstdint>
#include <new>
#include <string_view>

#include "absl/hash/hash.h"
#include "engine/base/bytes.h"
#include "net/script/budget.h"

// NOLINTBEGIN(readability-identifier-naming): Lua's names
extern "C" {
void* luaM_realloc_(lua_State* lua, void* block, std::size_t old_size, std::size_t new_size);
void luaS_resize(lua_State* lua, int buckets);
void* luaS_newlstr(lua_State* lua, const char* bytes, std::size_t size);
}
// NOLINTEND(readability-identifier-naming)

namespace quorate::script {
namespace {

static_assert(std::string_view(LUA_RELEASE) == "Lua 5.1.5");

constexpr std::size_t kMaxShortStringBytes = 128;
constexpr std::size_t kCrowdedBucket = 16;
// The collector alternates between two marks for objects that it has not reached.
constexpr unsigned kWhiteMarks = 3;

// Lua's TString. The bytes and a zero follow it.
struct LuaString {
  LuaString* next;
  std::uint8_t type;
  std::uint8_t marks;
  std::uint8_t keyword;
  unsigned hash;
  std::size_t size;

  char* bytes() { return reinterpret_cast<char*>(this + 1); }
};

// The first fields of Lua's global_State.
struct LuaGlobals {
  LuaString** buckets;
  std::uint32_t string_count;
  int bucket_count;  // a power of two
  lua_Alloc allocate;
  void* allocator_data;
  std::uint8_t current_white;

  LuaString*& Bucket(unsigned hash) const {
    return buckets[hash & static_cast<unsigned>(bucket_count - 1)];
  }
};

// The first fields of lua_State.
struct LuaThread {
  void* next;
  std::uint8_t type_marks_and_status[3];
  void* top;
  void* base;
  LuaGlobals* globals;
};

LuaGlobals& GlobalsOf(lua_State* lua) { return *reinterpret_cast<LuaThread*>(lua)->globals; }

unsigned HashAsInRedis(std::string_view text) {
  auto hash = static_cast<unsigned>(text.size());
  for (auto byte = text.rbegin(); byte != text.rend(); ++byte)
    hash ^= hash * 32 + hash / 4 + static_cast<unsigned char>(*byte);
  return hash;
}

struct BucketSearch {
  unsigned hash;
  LuaString* found = nullptr;
  std::size_t passed = 0;
};

BucketSearch SearchBucket(const LuaGlobals& globals, std::string_view text, unsigned hash) {
  BucketSearch search{hash, globals.Bucket(hash)};
  for (LuaString*& at = search.found; at != nullptr; at = at->next, ++search.passed) {
    if (at->hash == hash && std::string_view(at->bytes(), at->size) == text) break;
  }
  return search;
}

// The string, or else the hash to create it with. A bucket that was crowded may be short now, so both are searched.
BucketSearch FindString(const LuaGlobals& globals, std::string_view text) {
  const auto search_seeded = [&] {
    // The order of a table's keys depends on their hashes, and Abseil's differ in each process.
    const bool is_fixed = static_cast<const Budget*>(globals.allocator_data)->is_deterministic();
    return SearchBucket(
        globals, text,
        is_fixed ? Crc32c(text) : static_cast<unsigned>(absl::Hash<std::string_view>()(text)));
  };
  if (text.size() > kMaxShortStringBytes) return search_seeded();
  const BucketSearch usual = SearchBucket(globals, text, HashAsInRedis(text));
  if (usual.found != nullptr) return usual;
  const BucketSearch seeded = search_seeded();
  return seeded.found != nullptr || usual.passed >= kCrowdedBucket ? seeded : usual;
}

LuaString* Intern(lua_State* lua, std::string_view text) {
  LuaGlobals& globals = GlobalsOf(lua);
  const auto white = static_cast<std::uint8_t>(globals.current_white & kWhiteMarks);
  const BucketSearch search = FindString(globals, text);
  if (search.found != nullptr) {
    // With the other mark, the sweep that is in progress would free it.
    if ((search.found->marks & (white ^ kWhiteMarks)) != 0) search.found->marks ^= kWhiteMarks;
    return search.found;
  }
  void* const block = luaM_realloc_(lua, nullptr, 0, sizeof(LuaString) + text.size() + 1);
  LuaString*& bucket = globals.Bucket(search.hash);
  auto* const string =
      new (block) LuaString{bucket, LUA_TSTRING, white, 0, search.hash, text.size()};
  *std::copy(text.begin(), text.end(), string->bytes()) = '\0';
  bucket = string;
  if (++globals.string_count > static_cast<std::uint32_t>(globals.bucket_count) &&
      globals.bucket_count <= INT32_MAX / 2)
    luaS_resize(lua, globals.bucket_count * 2);
  return string;
}

}  // namespace

bool HasExpectedLayout(lua_State* lua) {
  void* data = nullptr;
  const LuaGlobals& globals = GlobalsOf(lua);
  return lua_getallocf(lua, &data) == globals.allocate && data == globals.allocator_data;
}

std::size_t LongestBucket(lua_State* lua) {
  const LuaGlobals& globals = GlobalsOf(lua);
  std::size_t longest = 0;
  for (int i = 0; i < globals.bucket_count; ++i) {
    std::size_t length = 0;
    for (const LuaString* at = globals.buckets[i]; at != nullptr; at = at->next) ++length;
    longest = std::max(longest, length);
  }
  return longest;
}

}  // namespace quorate::script

void* luaS_newlstr(lua_State* lua, const char* bytes, std::size_t size) {
  return quorate::script::Intern(lua, {bytes, size});
}
