// storage/state/rocks_store.h — the state store's RocksDB database, rebuilt whenever it is found damaged.
//
// Model: RocksDB cannot forget a bad block: every compaction over it fails and stops all writes. So once damage is
//   confirmed (rocks_suspicions.h), the next `Write` or `Sync` copies all readable rows into a new database, which replaces
//   the old one (rocks_directory.h). Reads continue meanwhile. The key ranges that could not be copied are *lost*: a read that
//   touches one fails with DataLoss, also after a restart, until range deletes have covered it. A put does not.
//   A read error is no damage, and by itself causes no rebuild. If it lasts, the owner names the keys that it still needs,
//   and a rebuild leaves out the unreadable rest.
//   Whatever the error was, a rebuild that leaves anything out sets the old database aside instead of deleting it.
// Stored: the lost ranges, while there are any, are one row before the identity row. Releases 0.1.0 and 0.2.0 require the
//   identity to come first, so they refuse the store exactly as long as it has lost ranges.
// Limits: keys from "\x01" up to "\xff", exclusive. If the copy would not fit on the disk, the rebuild is deferred to a later
//   write, and writes fail once a compaction has met the damage.
// Errors: as rocks_kv.h, but a write waits while it is held back. A view that was pinned before a rebuild ended fails with Aborted.
// Threads: any number of readers and one scrub beside one thread that writes and syncs. Readers never wait for a rebuild.
#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <shared_mutex>
#include <string>
#include <vector>

#include "storage/state/lost_ranges.h"
#include "storage/state/rocks_directory.h"
#include "storage/state/rocks_kv.h"

namespace quorate {

struct StoreEvent {
  enum class Kind : std::uint8_t {
    kDamageFound,  // once for each error, and for at most 16 between two rebuilds
    kRebuildDeferred,
    kSetAside,
    kRebuilt,
  };
  Kind kind;
  std::string why;  // the directory for kSetAside; empty for kRebuilt
};

class RocksStore final : public Kv {
 public:
  // A rebuild leaves this much disk space for the log.
  static constexpr std::uint64_t kRebuildSpareBytes = std::uint64_t{64} << 20;

  // A read-only store changes no file and is never rebuilt. DataLoss also if the record of lost ranges is unreadable.
  // Requires: `options.env`, if set, keeps its files in the real file system.
  static absl::StatusOr<std::unique_ptr<RocksStore>> Open(
      const std::string& path, RocksOptions options,
      std::uint64_t spare_bytes = kRebuildSpareBytes);

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override;
  void GetMany(std::span<const std::string_view> keys, std::size_t max_bytes,
               TakeRow take) const override;
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override;
  absl::Status Write(KvBatch batch) override;
  absl::Status WriteRows(std::span<const KvDeleteRange> ranges,
                         std::span<const KvRowView> rows) override;
  absl::Status Sync() override;
  // Waits while a rebuild is in flight. After one, the pass starts over.
  ScrubStep Scrub(std::size_t max_bytes) override;

  std::shared_ptr<const LostRanges> lost_ranges() const;
  // What has happened since the last call. After kDamageFound the owner should sync.
  std::vector<StoreEvent> TakeEvents();

  struct Health {
    absl::Status read_error;  // also for a suspect file
    absl::Status compaction_error;
    std::shared_ptr<const LostRanges> unreadable;  // nullptr: not known, or no read fails
    std::uint64_t set_aside_count = 0;
    IndexMemory indexes;
  };
  Health health() const;
  // For how long wrong reads must last to be damage. Call it again after a rebuild, which resets it to 0.
  void SetConfirmationTime(Duration time);
  // Repeats the reads that have failed or were wrong. If they still fail, it scans the whole store once, to find what is unreadable.
  void CheckReads();
  // Lets the next write or sync rebuild the store without its unreadable rows, unless one of them is in `needed`. It holds
  // for one attempt.
  void AllowRebuild(std::vector<KvDeleteRange> needed);

  // Deletes the databases that were set aside, unless there has been another since `Health` had this count.
  absl::Status RemoveSetAside(std::uint64_t set_aside_count);

  // For a shutdown: cancels the copy in flight, starts no other, and fails the writes that wait.
  void StopRebuilding() { is_stopping_ = true; }

 private:
  class View;
  using NeededKeys = std::optional<std::vector<KvDeleteRange>>;          // nullopt: all
  using Snapshots = std::map<std::uint64_t, std::unique_ptr<KvReader>>;  // by the view's ID

  RocksStore(const std::string& path, RocksOptions options, std::uint64_t spare_bytes);

  absl::StatusOr<std::unique_ptr<RocksDatabase>> OpenCurrent(
      std::function<absl::Status()> on_bad_manifest) const;
  void OnDamage(const absl::Status& damage);
  // Writes the batch together with the lost ranges that it leaves.
  absl::Status Apply(const BatchView& batch);
  // Runs `operation`, again after a rebuild if it meets damage, and for as long as it is held back.
  absl::Status RunRebuilding(absl::FunctionRef<absl::Status()> operation);
  // false: there is no known damage, or the rebuild is deferred. Unavailable: read errors prevent it for now.
  absl::StatusOr<bool> RebuildIfDamaged();
  void NoteDeferred(const absl::Status& why);
  absl::StatusOr<LostRanges> WriteCopy(const NeededKeys& needed);
  absl::Status CheckMayLeaveOut(const LostRanges& unreadable,
                                const std::vector<KvDeleteRange>& needed);
  void SetUnreadable(std::shared_ptr<const LostRanges> unreadable);
  absl::Status SwitchToCopy(const std::shared_ptr<const LostRanges>& lost);
  // Ends all views, and closes the previous database.
  void Serve(std::unique_ptr<RocksDatabase> database, std::shared_ptr<const LostRanges> lost);

  const RocksDirectory directory_;
  RocksOptions options_;
  const std::uint64_t spare_bytes_;
  std::atomic<bool> is_stopping_ = false;

  // The writer's.
  absl::Status failed_;
  bool is_deferred_ = false;
  bool sets_aside_ = false;  // the rebuild in flight does

  mutable std::mutex events_mutex_;  // guards the next five
  std::set<std::string> damage_;     // found in the current database
  std::vector<StoreEvent> events_;
  std::shared_ptr<const LostRanges> unreadable_;
  NeededKeys needed_;
  std::uint64_t set_aside_count_ = 0;

  std::mutex maintenance_mutex_;  // held for a scrub step, a check of reads or a rebuild
  // Shared for a read. The writer holds it exclusively, and only to replace the next two and the snapshots.
  mutable std::shared_mutex database_mutex_;
  std::unique_ptr<RocksDatabase> database_;
  std::shared_ptr<const LostRanges> lost_;

  mutable std::mutex views_mutex_;  // guards the next two among readers
  mutable Snapshots snapshots_;
  mutable std::uint64_t last_view_ = 0;
};

}  // namespace quorate
