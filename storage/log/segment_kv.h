// storage/log/segment_kv.h — an ordered map in which every write is one record at the end of a log.
//
// Model: an index in memory locates each value in the log (storage/log/segment_log.h). When the
//   segments hold mostly dead rows, *cleaning* rewrites the live rows of the oldest at the end.
//   Repair is cleaning that continues until the damaged segments are retired.
// Invariants: a value is verified whenever it is read, so cleaning never copies a corrupt one.
// Errors: DataLoss with segment and byte; those of the files. After a failed write or sync every
//   later one is refused. A failed `Get` or `Scan` does not fail the store.
// Threads: none; one owner.
// Source: a log-structured hash table (Sheehy and Smith, Bitcask, 2010), ordered, with files that
//   are overwritten.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "storage/kv.h"
#include "storage/log/segment_files.h"
#include "storage/log/segment_index.h"
#include "storage/log/segment_log.h"
#include "storage/log/segment_recovery.h"

namespace quorate {

class SegmentKv final : public Kv {
 public:
  static constexpr std::size_t kSegmentBytes = std::size_t{16} << 20;

  struct Options {
    std::size_t segment_bytes = kSegmentBytes;
    // Selects the rows that are kept in memory and never lost. Cleaning drops any other row that
    // it cannot read. If null, such a row fails the store instead.
    KeyFilter is_resident = nullptr;
    const SegmentBackup* backup = nullptr;  // used only during `Load`
  };

  // A store without a mirror, which refuses damaged files. No files: an empty store.
  static absl::StatusOr<std::unique_ptr<SegmentKv>> Open(std::unique_ptr<SegmentFiles> files,
                                                         std::size_t segment_bytes = kSegmentBytes);
  // Reads the store without changing a file. Call `log().Resume()` before any change.
  static absl::StatusOr<std::unique_ptr<SegmentKv>> Load(std::shared_ptr<SegmentFiles> files,
                                                         const Options& options);
  ~SegmentKv() override { Close(); }

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override;
  absl::Status Write(KvBatch batch) override;
  absl::Status Sync() override { return log_.Sync(); }
  // Copies the range.
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override;
  absl::Status damage() const override { return damage_; }

  // Whether a damaged segment is still live on disk.
  bool needs_repair() const { return log_.newest_damaged() >= log_.first(); }
  // Moves about `max_bytes` of rows out of the damaged and older segments, and retires those
  // durably once they are empty. Returns the bytes moved. Requires: needs_repair().
  absl::StatusOr<std::size_t> Repair(std::size_t max_bytes);
  // Makes everything durable and refuses further changes.
  void Close();
  // Refuses further changes without writing anything.
  void Abandon();

  // Segments that are not retired.
  std::size_t segment_count() const { return log_.newest() - log_.oldest() + 1; }
  SegmentLog& log() { return log_; }
  SegmentIndex& index() { return index_; }

 private:
  enum class Cleaning : std::uint8_t { kForSpace, kForRepair };

  SegmentKv(SegmentLog log, SegmentIndex index) : log_(std::move(log)), index_(std::move(index)) {}

  absl::StatusOr<std::string> ValueOf(std::string_view key, const SegmentIndex::Place& place) const;
  absl::Status Append(SegmentDraft draft);
  void RetireEmptySegments();
  bool ShouldCleanOldest(Cleaning purpose) const;
  absl::StatusOr<std::size_t> Clean(Cleaning purpose, std::size_t max_bytes);
  absl::StatusOr<std::size_t> MoveFromOldest(std::size_t max_bytes);

  mutable SegmentLog log_;  // reads note the damage that they find
  SegmentIndex index_;
  bool drops_unreadable_rows_ = false;
  std::vector<std::string> moving_;  // keys that the oldest segment had
  absl::Status damage_;
};

// The log in a directory, with its mirror (storage/log/mirrored_kv.h). Defined in segment_files.cc,
// which the simulator does not link.
absl::StatusOr<std::unique_ptr<Kv>> OpenSegmentKv(const std::string& folder,
                                                  FolderAccess access = FolderAccess::kWrite,
                                                  const ReadFaultPolicy& faults = {});

}  // namespace quorate
