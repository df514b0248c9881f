#include "node/script/budget.h"

#include <cstdlib>
#include <ctime>
#include <string_view>

#include "engine/base/check.h"

namespace quorate::script {
namespace {

constexpr int kInstructionsPerCheck = 1000;
// One instruction can take milliseconds on a large string or table.
constexpr std::size_t kLargeBlockBytes = std::size_t{256} << 10;
constexpr int kInstructionsPerCheckIfLarge = 8;
constexpr std::size_t kSourceChunkBytes = 1024;

std::int64_t ReadClockNs(clockid_t clock) {
  timespec time{};
  clock_gettime(clock, &time);
  return time.tv_sec * std::int64_t{1'000'000'000} + time.tv_nsec;
}

const char* NextSourceChunk(lua_State* lua, void* data, std::size_t* size) {
  Budget::Of(lua).Check();
  auto& rest = *static_cast<std::string_view*>(data);
  const std::string_view chunk = rest.substr(0, kSourceChunkBytes);
  rest.remove_prefix(chunk.size());
  *size = chunk.size();
  return chunk.data();
}

}  // namespace

Budget::Budget(const Limits& limits) : limits_(limits) {
  lua_ = lua_newstate(Allocate,
                      this);  // NOLINT(cppcoreguidelines-prefer-member-initializer): it reads lua_
  REQUIRE(lua_ != nullptr);
}

Budget::~Budget() {
  max_used_ = SIZE_MAX;
  lua_close(lua_);
}

Budget& Budget::Of(lua_State* lua) {
  void* budget = nullptr;
  lua_getallocf(lua, &budget);
  return *static_cast<Budget*>(budget);
}

void* Budget::Allocate(void* budget, void* block, std::size_t old_size, std::size_t new_size) {
  auto& self = *static_cast<Budget*>(budget);
  if (new_size > old_size && new_size - old_size > self.free_bytes()) {
    self.NoteExceeded(Limit::kMemory);
    return nullptr;
  }
  void* moved = nullptr;
  if (new_size == 0) {
    std::free(block);
  } else {
    moved = std::realloc(block, new_size);
    if (moved == nullptr) return nullptr;
  }
  self.used_ = self.used_ - old_size + new_size;
  // Setting the hook restarts its count, so it must not be set again and again.
  if (new_size >= kLargeBlockBytes && lua_gethookcount(self.lua_) > kInstructionsPerCheckIfLarge)
    self.CheckEvery(kInstructionsPerCheckIfLarge);
  return moved;
}

void Budget::CheckEvery(int instructions) {
  lua_sethook(
      lua_, [](lua_State* lua, lua_Debug* /*event*/) { Of(lua).Check(); }, LUA_MASKCOUNT,
      instructions);
}

void Budget::Begin() {
  max_used_ = used_ + limits_.bytes;
  cpu_deadline_ns_ = ReadClockNs(CLOCK_THREAD_CPUTIME_ID) + limits_.time.ns;
  next_look_ns_ = ReadClockNs(CLOCK_MONOTONIC) + limits_.time.ns;
  CheckEvery(kInstructionsPerCheck);
}

void Budget::Check() {
  if (exceeded_ != Limit::kNone) return Exceed(exceeded_);
  const std::int64_t now_ns = ReadClockNs(CLOCK_MONOTONIC);
  if (now_ns < next_look_ns_) return;
  const std::int64_t left_ns = cpu_deadline_ns_ - ReadClockNs(CLOCK_THREAD_CPUTIME_ID);
  next_look_ns_ = now_ns + left_ns;
  if (left_ns <= 0) Exceed(Limit::kTime);
}

void Budget::NoteExceeded(Limit limit) {
  if (exceeded_ != Limit::kNone) return;
  exceeded_ = limit;
  CheckEvery(1);
}

void Budget::Exceed(Limit limit) {
  NoteExceeded(limit);
  lua_checkstack(lua_, 1);
  lua_pushnil(lua_);
  lua_error(lua_);
}

int LoadSource(lua_State* lua, const char* source, std::size_t size, const char* name) {
  if (size > 0 && source[0] == LUA_SIGNATURE[0]) {
    lua_pushstring(lua, "bytecode is not accepted");
    return LUA_ERRSYNTAX;
  }
  // The parser does not protect its copy of the name from the garbage collector.
  lua_pushstring(lua, name);
  std::string_view rest(source, size);
  const int status = lua_load(lua, NextSourceChunk, &rest, name);
  lua_remove(lua, -2);
  return status;
}

}  // namespace quorate::script
