// sim/programs/client/program_faults.h — chooses the faults of one program's commands, or finds them in the run's script.
//
// Model: a pause or a hold often just outlasts a TTL that the program has set, or the timeout of the command. A TTL of more
//   than a minute counts only if its key looks like a lock, because other data would be gone before the check.
//   The errors of all clocks of a run lie in one interval, which is `programs.clock_skew` long and contains 0.
// Invariants: neither keys nor values are part of a random choice's key.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "sim/client/client.h"
#include "sim/programs/client/program_commands.h"

namespace quorate::sim {

// The keys with a TTL that the programs of a run have written.
struct ExpiringKeys {
  std::map<std::string, std::int64_t> expire_at_ns = {};
  std::set<std::string> released = {};  // were deleted before they expired
};

// The name under which it is counted.
const char* ScenarioKeyOf(ProgramFault::Kind kind);

class ProgramFaults {
 public:
  ProgramFaults(ClientContext& clients, ExpiringKeys& keys, std::uint32_t program);

  // What a fault can do to a command.
  enum class Exposure : std::uint8_t { kNone, kPause, kAll };
  // With each command or etcd call, in order.
  std::optional<ProgramFault> Next(const ProgramStep& command, Exposure exposure);
  // At ProgramFault::kStart, kGreeting or kEvent.
  std::optional<ProgramFault> NextAt(const std::string& moment, Exposure exposure);
  // Before its first start.
  std::optional<ProgramFault> ClockOffset();
  std::uint64_t commands() const { return commands_; }

  // Looks up the TTLs that a write has left.
  void OnWritten(const Arguments& command, GroupId group, NodeId node);
  void OnLease(std::int64_t ttl_ns) { NoteTtl(ttl_ns); }

 private:
  void NoteTtl(std::int64_t ttl_ns);
  std::optional<ProgramFault> DrawOfConnection(std::uint64_t bits) const;
  std::optional<ProgramFault> Draw(const ProgramStep& command, Exposure exposure) const;
  std::uint64_t Bits(std::uint64_t question) const { return Mix(choice_.At(commands_), question); }
  std::optional<ProgramFault> DrawOfClock(ProgramFault::Kind kind, std::uint64_t bits) const;
  std::int64_t DrawDelay(const ProgramStep& command) const;

  ClientContext& clients_;
  Shared& shared_;
  const ProgramsConfig& config_;
  ExpiringKeys& keys_;
  const std::uint32_t program_;
  const Choice choice_;
  std::uint64_t commands_ = 0;
  std::map<std::string, std::uint64_t> commands_by_name_;
  std::deque<std::int64_t> ttls_ns_;  // the last few that differ
  std::uint32_t kills_ = 0;
  std::int64_t clock_error_ns_ = 0;
};

}  // namespace quorate::sim
