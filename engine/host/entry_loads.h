// engine/host/entry_loads.h — starts the loads of the rows that writes will read, and tells which load a piece of work needs.
//
// Model: an entry's load starts when the entry is appended, so it overlaps the sync and the replication. That of an entry from
//   before this boot, or from a large batch of a catch-up, starts when the entry is to be applied.
//   Decoding an entry twice costs a tenth of a small write. So it is skipped for a namespace that fits into the cache, once four
//   times its number of keys were examined without a cache miss. The next miss ends that.
// Limits: one record for each unfinished load and log.
#pragma once
#include <cstdint>
#include <deque>
#include <limits>
#include <span>

#include <map>
#include "engine/kv/state_machine.h"
#include "engine/ports.h"

namespace quorate {

class NeededRows;

class EntryLoads {
 public:
  // Without a `loader` nothing is loaded. All must outlive it.
  EntryLoads(RowLoader* loader, ClientsPort& clients, const KvLimits& limits)
      : loader_(loader), clients_(clients), limits_(limits) {}

  // `machine`: that of the group; nullptr if it has none.
  void OnAppended(const StateMachine* machine, const AppendEntries& append);
  void OnAppended(const StateMachine* machine, const AppendOrigin& append);
  std::uint64_t LoadFor(const StateMachine* machine, const Apply& apply);
  std::uint64_t LoadFor(const StateMachine* machine, const MergeEntries& merge);
  std::uint64_t LoadFor(const StateMachine* machine, const Prepare& prepare);
  // The group's state was replaced or dropped.
  void Forget(GroupId group) { namespaces_.erase(group); }

 private:
  struct Started {
    std::uint64_t first = 0;  // the position of its first entry
    std::uint64_t load = RowLoader::kNoLoad;
  };
  struct LogLoads {
    std::uint64_t first_appended = std::numeric_limits<std::uint64_t>::max();
    std::deque<Started> started;
  };
  struct Namespace {
    LogLoads raft;
    std::map<WriterId, LogLoads> origins;
    std::uint64_t cache_misses = std::numeric_limits<std::uint64_t>::max();  // as last seen
    std::uint64_t keys_to_examine = 0;
  };

  // nullptr: there is nothing to load.
  Namespace* Find(const StateMachine* machine);
  bool IsCached(const StateMachine& machine, Namespace& state);
  std::uint64_t Start(const StateMachine& machine, Namespace& state, const NeededRows& rows);
  template <class LogEntry>
  std::uint64_t Examine(const StateMachine& machine, Namespace& state,
                        std::span<const LogEntry> entries);
  void Record(LogLoads& log, Started started) const;
  static std::uint64_t LoadBefore(const LogLoads& log, std::uint64_t end);

  RowLoader* const loader_;
  ClientsPort& clients_;
  const KvLimits& limits_;
  std::map<GroupId, Namespace> namespaces_;
};

}  // namespace quorate
