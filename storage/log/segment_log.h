// storage/log/segment_log.h — appends records to segments, and recycles their files.
//
// Model: *segments* are files of a fixed size that are written sequentially, one after the other.
//   The owner retires the oldest when nothing in it is live, and the next header makes that durable.
// Invariants: a segment's header is synced before any other of its records. The last record of a
//   full segment links to the next one. A file is reused or removed only when a durable header no
//   longer lists it. A damaged file is neither appended to nor reused.
// Errors: those of the files. After a failed write or sync every later one is refused.
// Threads: none; one owner.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "storage/log/segment_layout.h"
#include "storage/log/segment_record.h"

namespace quorate {

class SegmentLog {
 public:
  // Runs whenever the durable position has advanced to the end of the log. An error fails the log.
  using SyncListener = std::function<absl::Status()>;

  SegmentLog(std::shared_ptr<SegmentFiles> files, std::size_t segment_bytes,
             RecoveredSegments recovered);

  // Makes the recovered records durable. Must precede every other change; later calls do nothing.
  absl::Status Resume();
  // Syncs the newest segment as it was found. It changes no byte, so it may precede `Resume`.
  absl::Status SyncUnchanged();
  // Returns the position of the payload.
  absl::StatusOr<SegmentPosition> Append(SegmentDraft& draft);
  absl::Status Sync();
  // Call it about once a second. While little is appended, it writes zeros over the space of the next appends. Their syncs then need
  // no allocation by the file system, and write back no large piece of the page cache that a former use of the file has left.
  absl::Status FillAhead();
  // Syncs, and starts a segment with space for at least `record_bytes`.
  absl::Status BeginSegment(std::size_t record_bytes);
  // Requires: oldest() < newest().
  void RetireOldest() { ++oldest_; }
  // Refuses all later changes with `status`, and returns it.
  absl::Status Fail(absl::Status status);
  void set_max_spare_files(std::size_t count) { max_spare_files_ = count; }
  void set_sync_listener(SyncListener listener) { sync_listener_ = std::move(listener); }

  // Marks a segment as damaged. The first call for a segment is reported by `TakeDamage`.
  void NoteDamage(SegmentPosition at, std::string_view what);
  absl::Status TakeDamage() { return std::exchange(unreported_damage_, absl::OkStatus()); }
  bool has_unreported_damage() const { return !unreported_damage_.ok(); }
  // Notes damage if the segment's file is no longer in the directory with its size.
  absl::Status CheckFile(std::uint32_t number);
  // Checks the files of all segments, and removes the spare files that are damaged.
  absl::Status CheckAllFiles();

  // Segments from `first` on are live on disk; those before `oldest` are retired in memory.
  std::uint32_t first() const { return layout_.first; }
  std::uint32_t oldest() const { return oldest_; }
  std::uint32_t newest() const {
    return layout_.first + static_cast<std::uint32_t>(layout_.segments.size()) - 1;
  }
  // 0 if no segment has been damaged.
  std::uint32_t newest_damaged() const { return newest_damaged_; }
  const Segment& segment(std::uint32_t number) const { return layout_.segments[number - first()]; }
  SegmentPosition end() const { return {newest(), empty() ? 0 : layout_.segments.back().end}; }
  // Requires: everything is synced.
  SegmentCheckpoint checkpoint() const;
  bool empty() const { return layout_.segments.empty(); }
  bool is_resumed() const { return is_resumed_; }
  // Whether a new segment would let the log remove files.
  bool has_surplus_files() const {
    return oldest_ - first() + layout_.spares.size() > max_spare_files_ + 1;
  }
  std::size_t segment_bytes() const { return segment_bytes_; }
  SegmentFiles& files() const { return *files_; }
  const absl::Status& failure() const { return failure_; }

 private:
  absl::Status RewriteTail();
  absl::Status WriteAt(SegmentPosition at, std::string_view bytes);
  absl::Status WriteLink(SegmentPosition end);
  absl::Status WriteHeader(std::size_t record_bytes);
  absl::StatusOr<SegmentFiles::File> AcquireFile(std::size_t bytes);
  absl::Status DiscardDamagedSpares();
  absl::StatusOr<bool> IsSpareIntact(const SegmentFiles::File& file) const;
  absl::Status ReleaseRetiredFiles();
  absl::Status RemoveDiscardedFiles();
  absl::Status NotifySynced();
  bool IsHealthy(std::uint32_t number) const {
    return segment(number).health == SegmentHealth::kHealthy;
  }

  std::shared_ptr<SegmentFiles> files_;
  std::size_t segment_bytes_;
  SegmentLayout layout_;
  std::uint32_t rewrite_at_;  // these three as in `RecoveredSegments`, until `Resume`
  std::string rewrite_;
  std::optional<std::uint32_t> previous_end_;
  std::uint32_t oldest_;
  std::uint32_t newest_damaged_ = 0;
  SegmentPosition synced_;
  SegmentPosition filled_;               // `FillAhead` has written up to here
  std::size_t appended_since_fill_ = 0;  // bytes
  std::size_t max_spare_files_ = 1;
  bool is_resumed_ = false;
  SyncListener sync_listener_;
  absl::Status unreported_damage_;
  absl::Status failure_;
};

}  // namespace quorate
