#include "net/script/budget.h"

#include <algorithm>
#include <ctime>
#include <string_view>

#include "engine/base/check.h"
#include "net/script/string_table.h"
#include "net/script/watchdog.h"

namespace quorate::script {
namespace {

constexpr int kInstructionsPerCheck = 1000;
// On a step clock; near what they take on a real machine.
constexpr Duration kTimeOfInstruction{8};
constexpr Duration kTimeOfCheck{200};
constexpr Duration kTimeOfAllocatedKiB{500};
// cjson computes sizes in an int: up to one buffer plus six times a string.
constexpr std::size_t kMaxBlockBytes = std::size_t{256} << 20;
constexpr std::size_t kSourceChunkBytes = 1024;

thread_local Budget* current_budget = nullptr;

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

Duration WorkTime(const Duration* step_clock) {
  return step_clock != nullptr ? *step_clock : Duration{ReadClockNs(CLOCK_THREAD_CPUTIME_ID)};
}

Budget::Budget(const Limits& limits) : limits_(limits) {
  lua_ = lua_newstate(Allocate,
                      this);  // NOLINT(cppcoreguidelines-prefer-member-initializer): it reads lua_
  REQUIRE(lua_ != nullptr);
  REQUIRE(HasExpectedLayout(lua_));
}

Budget& Budget::Current() { return *current_budget; }

Budget& Budget::Of(lua_State* lua) {
  void* budget = nullptr;
  lua_getallocf(lua, &budget);
  return *static_cast<Budget*>(budget);
}

void* Budget::Allocate(void* budget, void* block, std::size_t old_size, std::size_t new_size) {
  auto& self = *static_cast<Budget*>(budget);
  if (new_size > old_size &&
      (new_size - old_size > self.free_bytes() || new_size > kMaxBlockBytes)) {
    self.NoteExceeded(Limit::kMemory);
    return nullptr;
  }
  if (new_size > old_size)
    self.Charge(kTimeOfAllocatedKiB * static_cast<std::int64_t>((new_size - old_size) >> 10));
  void* const moved = self.heap_.Reallocate(block, new_size);
  if (moved != nullptr || new_size == 0) self.used_ = self.used_ - old_size + new_size;
  return moved;
}

// cjson reserves six times the size of a string to encode it, so its buffer does not count as the script's memory.
void* Budget::ReallocateJsonBuffer(void* block, std::size_t size) {
  const bool fits = size <= std::min(2 * limits_.bytes, kMaxBlockBytes);
  void* const moved = fits ? heap_.Reallocate(block, size) : nullptr;
  if (moved == nullptr && size != 0) Exceed(Limit::kMemory);
  return moved;
}

void Budget::Charge(Duration time) const {
  if (is_deterministic()) *limits_.step_clock = *limits_.step_clock + time;
}

void Budget::CheckEvery(int instructions) {
  const auto hook = [](lua_State* lua, lua_Debug* /*event*/) {
    Of(lua).Charge(kTimeOfInstruction * kInstructionsPerCheck);
    Of(lua).Check();
  };
  lua_sethook(lua_, hook, LUA_MASKCOUNT, instructions);
}

int Budget::Prepare(lua_CFunction function, void* data) {
  current_budget = this;
  return lua_cpcall(lua_, function, data);
}

int Budget::Run(lua_CFunction function, void* data, Duration time) {
  max_used_ = used_ + limits_.bytes;
  cpu_deadline_ns_ = (WorkTime(limits_.step_clock) + time).ns;
  CheckEvery(kInstructionsPerCheck);
  if (is_deterministic()) return Prepare(function, data);
  next_look_ns_ = ReadClockNs(CLOCK_MONOTONIC) + time.ns;
  int status = LUA_ERRRUN;
  // Lua allows a signal handler to set the hook.
  RunWithWatchdog(
      time, [&] { status = Prepare(function, data); }, [this] { NoteExceeded(Limit::kTime); });
  return status;
}

void Budget::Check() {
  if (exceeded_ != Limit::kNone) return Exceed(exceeded_);
  if (is_deterministic()) {
    Charge(kTimeOfCheck);
    if (limits_.step_clock->ns >= cpu_deadline_ns_) Exceed(Limit::kTime);
    return;
  }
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
