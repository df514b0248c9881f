#include "net/resp/server_stats.h"

#include "net/resp/table.h"

namespace quorate {
namespace {

std::int64_t SecondOf(MonoTime time) { return time.ns / Seconds(1).ns; }

}  // namespace

void ServerStats::CountCall(const CommandInfo* command, std::string_view reply, MonoTime now) {
  if (command == nullptr) return;
  CountCalls(*command, 1, now);
  if (reply.starts_with('-')) CountReplies(command, 1, 1, Duration());
}

void ServerStats::CountCalls(const CommandInfo& command, std::size_t count, MonoTime now) {
  if (SecondOf(now) != last_second) {
    calls_in_second_before = CallsPerSecond(now);
    calls_in_last_second = 0;
    last_second = SecondOf(now);
  }
  calls_in_last_second += count;
  calls += count;
  commands[&command].calls += count;
}

void ServerStats::CountRejection(const CommandInfo* command) {
  ++error_replies;
  if (command != nullptr) ++commands[command].rejected;
}

void ServerStats::CountReplies(const CommandInfo* command, std::size_t replies, std::size_t errors,
                               Duration waited) {
  if (command == nullptr) return;
  CommandStats& stats = commands[command];
  stats.waited_us += replies * static_cast<std::uint64_t>(waited.ns / 1'000);
  stats.failed += errors;
  error_replies += errors;
}

void ServerStats::CountLookups(const CommandInfo* command, std::span<const OpResult> results) {
  if (command == nullptr || command->access != Access::kRead || command->keys.first == 0) return;
  for (const OpResult& result : results) ++(result.status == OpStatus::kNotFound ? misses : hits);
}

std::uint64_t ServerStats::CallsPerSecond(MonoTime now) const {
  if (SecondOf(now) == last_second) return calls_in_second_before;
  return SecondOf(now) == last_second + 1 ? calls_in_last_second : 0;
}

}  // namespace quorate
