// storage/log/log_store.h — the log port's records as batches of an ordered map, and back.
//
// Model: one `Append` is one atomic batch. For each group six kinds of rows: hard state, log start, tail (last
//   index and its check value), one row an entry, under (group, generation, index); and how far each origin's log goes,
//   and one row for each of its entries. Every row's CRC covers
//   the store's identity, the key and the content; an entry's content includes the CRC of the entry before it,
//   so that a missing, misplaced, swapped or stale entry breaks the chain.
// Invariants: the rows of a group are those of one generation, without a hole, from its start to its tail.
//   From format 4 on, the group's outline (log_outline.h) does that job, and single entries may be unreadable until
//   they are rewritten.
// Errors: DataLoss, with what and where, for anything else that is not exactly what was written; it is never
//   cut off here. FailedPrecondition for an intact store of another node or cluster.
//   After a failed write nothing is written any more.
// Threads: none; one owner.
#pragma once
#include <span>

#include <map>
#include <set>
#include "absl/status/statusor.h"
#include "engine/effect.h"
#include "engine/record.h"
#include "storage/kv.h"
#include "storage/log/log_image.h"
#include "storage/rows.h"

namespace quorate {

class LogStore {
 public:
  // Reads and checks everything. `kv` must outlive the result. An empty store is DataLoss: a cluster begins
  // only by `Bootstrap`, so it is a wiped one.
  static absl::StatusOr<LogStore> Open(Kv& kv, const Identity& expected);

  // Makes an empty store `identity`'s, with these records in it: one batch, synced. FailedPrecondition on a
  // store that holds anything.
  static absl::Status Format(Kv& kv, const Identity& identity, std::span<const LogRecord> records);

  // As found by `Open`; `applied` of every group is its start (the map knows better: storage/recovery/recovery.h).
  const Recovered& recovered() const { return recovered_; }

  // OK, or the first entry that `Open` found unreadable.
  const absl::Status& damage() const { return damage_; }

  // Of the entries found by `Open`. Once.
  std::vector<RecoveredSizes> TakeSizes() { return std::move(sizes_); }

  // Writes the records as one atomic batch, which is durable after the next OK `Sync`.
  // Requires: seq follows the one before (1 at first); records that fit the log as record.h says.
  absl::Status Append(PersistSeq seq, std::span<const LogRecord> records);
  absl::Status Sync();
  // As in `Kv`.
  absl::Status SyncMirror() { return kv_->SyncMirror(); }
  ScrubStep Scrub(std::size_t max_bytes) { return kv_->Scrub(max_bytes); }

  // `Append` in two halves, so that several writes become one batch.
  absl::Status Stage(PersistSeq seq, std::span<const LogRecord> records);
  absl::Status Commit();
  PersistSeq last_staged() const { return last_seq_; }

  // Entries first.. <= last, as many as `max_bytes` of their cost allows, at least one. Sees what was
  // committed, durable or not, and stops before an unreadable entry. OutOfRange if the log does not hold [first, last].
  absl::StatusOr<EntryList> ReadEntries(GroupId group, Index first, Index last,
                                        std::size_t max_bytes) const;

  // The same of an origin's log. Not `ok`: it does not hold these entries, or is damaged.
  OriginRead Read(const ReadOrigin& request) const;

  // Writes what this store held when it was opened, and then `more`, to an empty `kv`, as `identity`'s. The row by which a
  // store is known comes last: a copy that was not finished is none. Requires: nothing was appended since.
  absl::Status CopyTo(Kv& kv, const Identity& identity, std::span<const LogRecord> more) const;

  // Last index of a group; nullopt: no such group.
  std::optional<Index> LastIndex(GroupId group) const;

 private:
  struct OriginRun {
    OriginPlace before;  // the first of `entries`
    std::vector<OriginEntry> entries;
  };
  absl::StatusOr<OriginRun> ReadOriginEntries(const ReadOrigin& request) const;
  absl::Status CopyEntries(const RecoveredGroup& group, LogStore& to) const;
  absl::Status CopyOrigins(GroupId group, LogStore& to) const;
  struct GroupState {
    Generation generation;
    Index start;
    std::uint32_t anchor = 0;  // check value that stands before the first entry
    Index last;
    std::uint32_t chain = 0;  // check value of the last entry; = anchor when there is none
    OriginsRow origins;
    LogOutline outline = {};
  };

  LogStore(Kv& kv, std::uint32_t seed) : kv_(&kv), seed_(seed) {}

  void StageRecord(const LogRecord& record);
  void StageBoot(const BootRecord& record);
  void StagePastBoots(const SetPastBoots& record);
  void StageWriteCount();
  // The content needs this cluster version.
  void RaiseFormat(ClusterVersion version);
  void StageTimeFloor(const SetTimeFloor& record);
  void StageRemoved();
  void StageIdentity(const Identity& identity);
  void StageHardState(const SetHardState& record);
  void StageTruncate(const TruncateSuffix& record);
  void StageAppend(const AppendEntries& record);
  void StageRepair(const RepairEntries& record);
  void StageRepair(const RepairOrigin& record);
  void StageDropPrefix(const DropPrefix& record);
  void StageOtherGeneration(const DropPrefix& record);
  void ResetLogTo(const ResetLog& record);
  void StageReset(const ResetLog& record);
  OriginRow& OriginOf(GroupId group, std::uint32_t era, WriterId origin);
  void StageAppendOrigin(const AppendOrigin& record);
  void StageDropOriginPrefix(const DropOriginPrefix& record);
  void StageDeleteOrigin(const DeleteOrigin& record);
  void StageActInMode(const ActInMode& record);
  void StageDropEra(const DropEra& record);
  void MarkOriginsMoved(GroupId group);
  void StageDropGroup(const DropGroup& record);
  void StageStart(GroupId group, const LogStart& start, std::uint32_t anchor);
  void StageGroups();
  void StageTails();
  std::uint32_t PutSealed(std::string key, std::string content);
  GroupState& StateOf(GroupId group);
  void MarkMoved(GroupId group);
  absl::StatusOr<std::string> SealedAt(GroupId group, const GroupState& state, Index index) const;
  absl::StatusOr<EntryRow> EntryAt(GroupId group, const GroupState& state, Index index) const;
  absl::StatusOr<OriginEntryRow> OriginEntryAt(const ReadOrigin& log, OriginSeq seq) const;
  static std::uint32_t ChainAt(const GroupState& state, Index index);
  absl::Status Fail(absl::Status status);

  Kv* kv_;
  std::uint32_t seed_;  // of this store's CRCs
  Recovered recovered_;
  std::vector<RecoveredSizes> sizes_;
  BootNumber last_boot_;
  std::uint8_t format_ = kBaseLogFormat;       // that the content needs
  std::uint8_t stored_format_ = kStoreFormat;  // that the identity row names
  PersistSeq last_seq_;
  std::optional<PersistSeq> counted_seq_;  // that the boot row has; nullopt: it has no count
  std::map<GroupId, GroupState> groups_;
  std::vector<GroupId> moved_;  // groups whose tail the staged batch changes
  std::vector<GroupId> moved_origins_;
  std::set<GroupId> changed_outlines_;
  absl::Status damage_;
  KvBatch staged_;
  absl::Status failed_;
};

}  // namespace quorate
