// net/resp/server_stats.h — what the client port has counted since the node started, for INFO.
//
// Model: a command is counted once, when it is dispatched: as a call, or as rejected if it was refused before it could run.
//   A command that waits for the service also counts the time until its reply is formatted.
// Limits: one entry for each row of the command table. Threads: one.
#pragma once
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "engine/base/time.h"
#include "engine/kv/txn.h"

namespace quorate {

struct CommandInfo;

struct CommandStats {
  std::uint64_t calls = 0;
  std::uint64_t rejected = 0;
  std::uint64_t failed = 0;     // calls whose reply was an error
  std::uint64_t waited_us = 0;  // pipelined commands add up too fast for nanoseconds
};

struct ServerStats {
  // `command`: nullptr if it is unknown. `reply`: empty if it comes later.
  void CountCall(const CommandInfo* command, std::string_view reply, MonoTime now);
  // Of commands whose replies come later.
  void CountCalls(const CommandInfo& command, std::size_t count, MonoTime now);
  void CountRejection(const CommandInfo* command);
  // `errors` of the `replies` are errors. `waited`: by each.
  void CountReplies(const CommandInfo* command, std::size_t replies, std::size_t errors,
                    Duration waited);
  // Counts hits and misses, if the command only reads keys.
  void CountLookups(const CommandInfo* command, std::span<const OpResult> results);
  // In the last complete second.
  std::uint64_t CallsPerSecond(MonoTime now) const;

  MonoTime started = {};
  std::uint64_t connections = 0;
  std::uint64_t rejected_connections = 0;
  std::uint64_t evicted_connections = 0;
  std::size_t held_bytes = 0;  // in the buffers of this port's connections
  std::uint64_t input_bytes = 0;
  std::uint64_t output_bytes = 0;
  std::uint64_t calls = 0;
  std::uint64_t error_replies = 0;
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;
  absl::flat_hash_map<const CommandInfo*, CommandStats> commands = {};

  std::int64_t last_second = 0;  // in which there was a call
  std::uint64_t calls_in_last_second = 0;
  std::uint64_t calls_in_second_before = 0;
};

}  // namespace quorate
