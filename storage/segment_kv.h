// storage/segment_kv.h — an ordered map of which every write is one record at the end of a log.
//
// Model: *segments* are files of a fixed size that are written from front to back, one after the other, and used again once
//   nothing in them counts. A write is one record: what changes, where the record stands, and how far everything was
//   durable when it was written. Which record holds a key is known in memory; values are read from their place. When
//   segments hold little that counts, the rows of the oldest are written once more at the end.
// Invariants: a segment begins with a record of its own, synced before any other, that names the oldest segment which still
//   counts and the end of the one before. A file is used again only when such a record says that it does not count. The end of the
//   log is where no record stands that is whole: what lies behind it was never promised, and is wiped. If a later
//   record says that it was durable, it is damage, and the store is not opened. The last record of a full segment says that the
//   next one is durable.
// Units: positions are (segment, byte). Errors: DataLoss with segment and byte; those of the files. After a failed write
//   or sync every later one is refused.
// Threads: none; one owner.
// Source: a log-structured hash table (Sheehy and Smith, Bitcask, 2010), ordered, with files that are written over.
#pragma once
#include <deque>
#include <functional>
#include <string>

#include "absl/container/btree_map.h"
#include "storage/kv.h"
#include "storage/segment_files.h"

namespace quorate {

struct SegmentPosition {
  std::uint32_t segment = 0;
  std::uint32_t at = 0;
  friend constexpr auto operator<=>(const SegmentPosition&, const SegmentPosition&) = default;
};

class SegmentKv final : public Kv {
 public:
  static constexpr std::size_t kSegmentBytes = std::size_t{16} << 20;

  // Reads all that counts. No files: an empty store.
  static absl::StatusOr<std::unique_ptr<SegmentKv>> Open(std::unique_ptr<SegmentFiles> files,
                                                         std::size_t segment_bytes = kSegmentBytes);
  // An orderly end: everything written is durable.
  ~SegmentKv() override;

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override;
  absl::Status Write(KvBatch batch) override;
  absl::Status Sync() override;
  // Copies the range.
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override;

  // Segments that count.
  std::size_t segment_count() const { return segments_.size(); }

 private:
  using Number = std::uint32_t;
  using Position = SegmentPosition;
  struct Place {  // of a value
    Position begin;
    std::uint32_t size = 0;
  };
  struct Segment {
    SegmentFiles::File file;
    std::size_t live = 0;  // bytes of rows that count
  };
  struct Record {
    Position synced;
    std::string_view payload;
  };
  struct Head {  // the payload of a segment's first record
    Number oldest = 0;
    std::uint32_t end_before = 0;
  };
  struct Found {  // at opening
    SegmentFiles::File file;
    Head head;
  };
  using Index = absl::btree_map<std::string, Place, std::less<>>;

  SegmentKv(std::unique_ptr<SegmentFiles> files, std::size_t segment_bytes)
      : files_(std::move(files)), segment_bytes_(segment_bytes) {}

  static std::string EncodeRecord(Position at, Position synced, std::string_view payload);
  // nullopt: none stands there that is whole.
  static std::optional<Record> DecodeRecord(std::string_view bytes, Position at);
  static std::optional<Head> DecodeHead(std::string_view payload);

  absl::Status Recover();
  absl::Status Replay(Number number, std::optional<std::uint32_t> end);
  absl::Status JudgeEnd(std::string_view segment, Position end);
  absl::Status LookForSegmentsAfter(Number newest, const SegmentFiles::File& blank) const;

  Segment& SegmentAt(Number number) { return segments_[number - oldest_]; }
  Number newest() const { return oldest_ + static_cast<Number>(segments_.size()) - 1; }
  absl::Status PointOnFrom(Position end);
  absl::Status BeginSegment(std::size_t record_bytes);
  absl::StatusOr<SegmentFiles::File> FileOf(std::size_t bytes);
  absl::Status Append(std::string_view payload);
  bool IsOldestWorthMoving() const;
  absl::Status MoveOldest(std::size_t most_bytes);
  // How many files may stay for later use.
  std::size_t MaxSpareFiles() const;
  bool Apply(std::string_view payload, Position at);
  void Forget(Index::iterator at);
  void Retire();
  absl::StatusOr<std::string> ValueAt(const Place& place) const;
  absl::Status Fail(absl::Status status);

  const std::unique_ptr<SegmentFiles> files_;
  const std::size_t segment_bytes_;
  Index index_;
  Number oldest_ = 1;
  std::deque<Segment> segments_;             // from `oldest_` on; the last one is written to
  std::vector<SegmentFiles::File> retired_;  // do not count, once the next segment says so
  std::vector<SegmentFiles::File> free_;
  std::uint32_t last_file_ = 0;
  std::size_t live_ = 0;             // bytes of rows that count
  std::vector<std::string> moving_;  // keys that the oldest segment had
  Position end_;
  Position synced_;
  absl::Status failed_;
};

// The one in a folder. Defined in segment_files.cc, which the simulator does not link.
absl::StatusOr<std::unique_ptr<Kv>> OpenSegmentKv(const std::string& folder,
                                                  FolderAccess access = FolderAccess::kWrite);

}  // namespace quorate
