// engine/record.h — what the engine writes to the log store, and what it finds there at boot.
//
// Model: the log store is the truth: one stream of records, numbered by `PersistSeq` in batches, durable in
//   order. After a crash a *prefix* of the batches is there, at least all that were reported durable.
// Errors: damage may leave entries unreadable (engine/repair/log_repair.h). All else is recovered exactly, or not at all.
#pragma once
#include <algorithm>
#include <string>
#include <variant>
#include <vector>

#include "engine/eventual/coverage.h"
#include "engine/eventual/origin_log.h"
#include "engine/late/state.h"
#include "engine/peer/watermark.h"
#include "engine/raft/types.h"

namespace quorate {

// First write of every boot: nothing leaves the node before it is durable.
struct BootRecord {
  BootNumber boot;
  friend bool operator==(const BootRecord&, const BootRecord&) = default;
};
struct SetHardState {
  GroupId group;
  HardState state;
  friend bool operator==(const SetHardState&, const SetHardState&) = default;
};
// Drops every entry from `from` on. Always before the AppendEntries that takes their place.
struct TruncateSuffix {
  GroupId group;
  Index from;
  friend bool operator==(const TruncateSuffix&, const TruncateSuffix&) = default;
};
// `first` is the log's last index + 1.
struct AppendEntries {
  GroupId group;
  Index first;
  std::vector<Entry> entries;
  friend bool operator==(const AppendEntries&, const AppendEntries&) = default;
};
// Drops every entry up to and with `start.entry.index`; the rest stays. The generation is another one if the state was
// replaced by a received one.
struct DropPrefix {
  GroupId group;
  LogStart start;
  friend bool operator==(const DropPrefix&, const DropPrefix&) = default;
};
// A group is born, or its state was replaced by a snapshot: no entries, this start. One record switches
// generation, log start and configuration.
struct ResetLog {
  GroupId group;
  LogStart start;
  friend bool operator==(const ResetLog&, const ResetLog&) = default;
};
// Entries of an origin's log, which in a strong era holds fallback writes; `first` follows the last one that is there.
struct AppendOrigin {
  GroupId group;
  std::uint32_t era = 0;
  WriterId origin;
  OriginSeq first;
  std::vector<OriginEntry> entries;
  friend bool operator==(const AppendOrigin&, const AppendOrigin&) = default;
};
// Entries of that log up to and with `upto` are not kept any more: the own map holds them, and so does every member, or the
// namespace's log has released them. `skips`: the map lacks some of them, and so may the log: it goes on from there, and a state is
// to stand for them.
struct DropOriginPrefix {
  GroupId group;
  std::uint32_t era = 0;
  WriterId origin;
  OriginPlace upto;
  bool skips = false;
  friend bool operator==(const DropOriginPrefix&, const DropOriginPrefix&) = default;
};
// The node acts in the mode that the group's log has come to at `index`: so much is committed, whatever the map has
// forgotten after a crash, and until it is applied again the node says nothing in the namespace's name. Of the catalogue: it has
// been applied so far.
struct ActInMode {
  GroupId group;
  Index index;
  friend bool operator==(const ActInMode&, const ActInMode&) = default;
};
// That era is over, and the map holds durably what it left behind: its origins' logs go.
struct DropEra {
  GroupId group;
  std::uint32_t era = 0;
  friend bool operator==(const DropEra&, const DropEra&) = default;
};
// The group's namespace is gone: forget everything of it.
struct DropGroup {
  GroupId group;
  friend bool operator==(const DropGroup&, const DropGroup&) = default;
};
// Cluster time has reached `time_ms`, or is about to (time_floor.h).
struct SetTimeFloor {
  std::uint64_t time_ms = 0;
  friend bool operator==(const SetTimeFloor&, const SetTimeFloor&) = default;
};
// A member has told this node that it was removed from the cluster.
struct MarkRemoved {
  friend bool operator==(const MarkRemoved&, const MarkRemoved&) = default;
};
// Writes entries that the log has once more, over their damaged copies.
struct RepairEntries {
  GroupId group;
  Index first;
  std::vector<Entry> entries;
  friend bool operator==(const RepairEntries&, const RepairEntries&) = default;
};
// The same for the entries of an origin's log that follow `before`.
struct RepairOrigin {
  GroupId group;
  std::uint32_t era = 0;
  WriterId origin;
  OriginPlace before;
  std::vector<OriginEntry> entries;
  friend bool operator==(const RepairOrigin&, const RepairOrigin&) = default;
};
// Deletes a whole log, which the state store holds durably: it is sealed, or its fallback writes are decided.
struct DeleteOrigin {
  GroupId group;
  std::uint32_t era = 0;
  WriterId origin;
  friend bool operator==(const DeleteOrigin&, const DeleteOrigin&) = default;
};
// Replaces the final watermarks of the earlier boots. From then on the store records this boot's count with every write.
struct SetPastBoots {
  std::vector<Watermark> boots;  // ascending
  friend bool operator==(const SetPastBoots&, const SetPastBoots&) = default;
};

using LogRecord =
    std::variant<BootRecord, SetHardState, TruncateSuffix, AppendEntries, DropPrefix, ResetLog,
                 AppendOrigin, DropOriginPrefix, DropGroup, ActInMode, DropEra, SetTimeFloor,
                 MarkRemoved, RepairEntries, RepairOrigin, DeleteOrigin, SetPastBoots>;

// A run of entries of one term: from `first` up to the next run.
struct TermRun {
  Index first;
  Term term;
  friend bool operator==(const TermRun&, const TermRun&) = default;
};
struct PlacedConfiguration {
  Index index;  // of its entry
  Configuration configuration;
  friend bool operator==(const PlacedConfiguration&, const PlacedConfiguration&) = default;
};

// What is there of an origin's log.
struct RecoveredOrigin {
  WriterId origin;
  OriginPlace dropped;  // the entries before are gone
  OriginPlace last;
  OriginSeq
      merged;  // what the map holds. Invariant: dropped <= merged <= last, or it has skipped some
  std::uint32_t era = 0;
  bool skipped = false;     // a state is to stand for some of the entries that are gone
  bool is_adopted = false;  // by the fork repair of releases 0.3.0 to 0.5.0
  friend bool operator==(const RecoveredOrigin&, const RecoveredOrigin&) = default;
};

struct RecoveredGroup {
  GroupId group;
  HardState hard;
  LogStart start;
  Index last;                                       // = start.entry.index for an empty log
  std::vector<TermRun> terms;                       // of the entries in (start, last]
  std::vector<PlacedConfiguration> configurations;  // of the entries in (start, last]
  // What the map holds of generation start.generation (the system group: = start.entry).
  // Invariant: applied.index <= last; start.entry.index <= applied.index unless `IsStateLost`.
  EntryId applied;
  std::vector<RecoveredOrigin> origins;  // by era and origin
  ModeState mode = {};                   // of the namespace as of `applied`
  Index acted = {};                      // of the last ActInMode; 0 = none
  Digest rows = {};                      // StateMachine::compared_digest, as of `applied`
  std::uint64_t next_expiry_ms = 0;      // the first of them; 0 = no row has one
  bool is_restored = false;         // every member was restored from a copy: later entries are lost
  Revision restored_revision = {};  // if so, as of `applied`
  LateState late = {};              // as of `applied`
  Coverage coverage = {};           // as of `applied`
  bool has_tombstones = false;      // in an eventual era
  bool is_contradicted = false;  // an earlier boot was (raft/recovery.h); kept outside the stores
  friend bool operator==(const RecoveredGroup&, const RecoveredGroup&) = default;
};

// Whether the log is of an eventual era that the state store has not left. The others can hold only late writes.
inline bool IsOfLiveEra(const RecoveredGroup& group, const RecoveredOrigin& origin) {
  return origin.era >= group.mode.era && ModeOfEra(group.mode, origin.era) == Mode::kEventual;
}
// Whether the origin's log has dropped entries that the state store held once and does not hold now. After an
// unfinished fork repair, the state store holds other entries than the log.
inline bool HasGap(const RecoveredGroup& group, const RecoveredOrigin& origin) {
  return IsOfLiveEra(group, origin) && (!origin.skipped || origin.is_adopted) &&
         origin.merged < origin.dropped.seq;
}
// Whether the logs have dropped entries that the state store does not hold, so that no replay can rebuild it.
inline bool IsStateLost(const RecoveredGroup& group) {
  return group.applied.index < group.start.entry.index ||
         std::any_of(group.origins.begin(), group.origins.end(),
                     [&](const RecoveredOrigin& origin) { return HasGap(group, origin); });
}

struct Identity {
  std::uint64_t cluster = 0;
  NodeId node;
  Incarnation incarnation;
  friend bool operator==(const Identity&, const Identity&) = default;
};

// The payload size of each entry of one log, oldest first.
struct RecoveredSizes {
  GroupId group;
  std::uint32_t era = 0;
  WriterId origin;  // 0: the group's Raft log
  std::vector<std::uint32_t> bytes;
  friend bool operator==(const RecoveredSizes&, const RecoveredSizes&) = default;
};

struct Recovered {
  Identity identity;
  BootNumber last_boot;                    // of the life before this one; 0 = none
  std::vector<RecoveredGroup> groups;      // by group, ascending; the system group last
  std::uint64_t time_floor_ms = 0;         // of the last SetTimeFloor; 0 = none
  std::uint64_t expired_before_ms = 0;     // the latest by which any namespace has expired keys
  std::vector<RecoveredSizes> sizes = {};  // of the logs that have entries
  bool is_removed = false;                 // a MarkRemoved was written
  bool has_unreadable_entries = false;
  // Of the last SetPastBoots, and then the watermark of the last boot. Empty: the store does not count writes.
  std::vector<Watermark> past_boots = {};
  std::uint32_t boot_nonce = 0;  // random; not stored
  bool is_copy = false;  // the files are copies, until a boot has reported `Replica::has_recovered`
  friend bool operator==(const Recovered&, const Recovered&) = default;
};

}  // namespace quorate
