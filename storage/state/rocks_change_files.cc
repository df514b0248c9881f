#include "storage/state/rocks_change_files.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/metadata.h>
#include <rocksdb/sst_partitioner.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "storage/keys.h"
#include "storage/state/rocks_levels.h"
#include "storage/state/rocks_status.h"

namespace quorate {
namespace {

using LiveFile = rocksdb::LiveFileMetaData;

constexpr std::uint64_t kMinRunFileBytes = std::uint64_t{256} << 10;
constexpr std::uint64_t kMinSpanFileBytes = std::uint64_t{64} << 10;
// If a range delete ends inside a file, its rest is rewritten.
constexpr std::uint64_t kMaxRunFileBytes = std::uint64_t{8} << 20;
constexpr std::uint64_t kSmallFileBytes = std::uint64_t{2} << 20;
constexpr std::size_t kSmallFilesToMerge = 64;
constexpr std::uint64_t kMaxTidiedBytes = kSmallFilesToMerge * kSmallFileBytes;
// Each file costs a sync, so beyond this many in one compaction, small namespaces share files.
constexpr std::size_t kMaxSmallOutputs = 32;
// A smaller store is cheap to rewrite as a whole.
constexpr std::uint64_t kMinStoreBytesToSeparate = std::uint64_t{16} << 20;

// It differs between the rows and the changes of a space.
std::string_view SpacePrefixOf(std::string_view key) {
  const std::string_view table = TablePrefixOf(key);
  return table.substr(0, table.size() - 1);
}

class RunPartitioner final : public rocksdb::SstPartitioner {
 public:
  const char* Name() const override { return "RunPartitioner"; }
  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& request) override {
    const std::string_view key = request.current_user_key->ToStringView();
    const std::string_view previous = request.prev_user_key->ToStringView();
    const std::string_view run = ChangeRunOf(key);
    if (SpacePrefixOf(key) != SpacePrefixOf(previous) || !previous.starts_with(run)) {
      const bool is_small = request.current_output_file_size < kMinRunFileBytes;
      if (!is_small || ++small_files_ <= kMaxSmallOutputs) return rocksdb::kRequired;
    }
    return !run.empty() && request.current_output_file_size >= kMaxRunFileBytes
               ? rocksdb::kRequired
               : rocksdb::kNotRequired;
  }
  bool CanDoTrivialMove(const rocksdb::Slice& /*first*/, const rocksdb::Slice& /*last*/) override {
    return true;
  }

 private:
  std::size_t small_files_ = 0;
};

class RunPartitionerFactory final : public rocksdb::SstPartitionerFactory {
 public:
  const char* Name() const override { return "RunPartitionerFactory"; }
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context& /*context*/) const override {
    return std::make_unique<RunPartitioner>();
  }
};

// Adds the boundaries for rows that come in key order.
class RunCutter {
 public:
  RunCutter(std::set<std::string>& boundaries, std::uint64_t min_file_bytes)
      : boundaries_(boundaries), min_file_bytes_(min_file_bytes) {}

  void Add(std::string_view key, std::size_t bytes) {
    if (run_.empty() || !key.starts_with(run_)) {
      EndRun();
      run_ = ChangeRunOf(key);
      first_ = key;
      if (run_.empty()) return NoteSpan(key);
      next_span_ = SpanAfter(key);
    }
    const bool begins_span = key >= next_span_;
    if (begins_span) next_span_ = SpanAfter(key);
    if (run_bytes_ - cut_at_ >= (begins_span ? kMinSpanFileBytes : kMaxRunFileBytes)) {
      boundaries_.emplace(key);
      cut_at_ = run_bytes_;
    }
    run_bytes_ += key.size() + bytes;
  }
  void EndRun() {
    if (run_bytes_ > 0 && run_bytes_ >= min_file_bytes_)
      boundaries_.insert({std::string(first_), AfterPrefix(std::string(run_))});
    run_bytes_ = cut_at_ = 0;
  }

 private:
  // An index row starts with a byte for its kind and its span's first revision, and a change with its kind and revision. Files that
  // end with a span are deleted with it, and leave no rest to rewrite.
  void NoteSpan(std::string_view key) {
    if (!IsSpanKey(key)) return;
    const std::string_view table = TablePrefixOf(key);
    const std::string_view span = key.substr(0, table.size() + 1 + sizeof(std::uint64_t));
    if (span.size() > table.size() && std::exchange(last_span_, span) != span)
      span_starts_[SpaceOf(table)].push_back(span.substr(table.size() + 1));
  }
  // Where the span after that of this change begins.
  std::string SpanAfter(std::string_view key) {
    const std::vector<std::string_view>& starts = span_starts_[SpaceOf(TablePrefixOf(key))];
    const auto next = std::ranges::upper_bound(starts, key.substr(run_.size()));
    return next == starts.end() ? AfterPrefix(std::string(run_)) : std::string(run_).append(*next);
  }
  static std::string_view SpaceOf(std::string_view table) {
    return table.substr(1, table.size() - 2);
  }

  std::set<std::string>& boundaries_;
  const std::uint64_t min_file_bytes_;
  std::map<std::string_view, std::vector<std::string_view>> span_starts_;  // by space
  std::string_view last_span_;
  std::string_view run_;
  std::string_view first_;
  std::string next_span_;
  std::uint64_t run_bytes_ = 0;
  std::uint64_t cut_at_ = 0;
};

bool IsInOneRun(std::string_view first, std::string_view last) {
  const std::string_view run = ChangeRunOf(first);
  return !run.empty() && last.starts_with(run);
}

bool IsWholeSpace(const std::string& from, const std::string& to) {
  return !from.empty() && SpacePrefixOf(from + '\0') == from && to == AfterPrefix(from);
}

bool HasKeysIn(const LiveFile& file, std::string_view first, std::string_view last) {
  return file.smallestkey <= last && file.largestkey >= first;
}

// RocksDB deletes the files within the range from every level but 0. Above the last level, a file that is as new as the range
// delete may hold a part of it, and rows under it would reappear. A running compaction may produce one.
bool MayDeleteFiles(const std::vector<LiveFile>& files, const std::string& from,
                    const std::string& to, int last_level, std::uint64_t former_sequence) {
  return std::ranges::none_of(files, [&](const LiveFile& file) {
    const bool is_within = file.smallestkey >= from && file.largestkey < to;
    return (is_within && file.level != 0 && file.level != last_level &&
            file.largest_seqno > former_sequence) ||
           (file.being_compacted && HasKeysIn(file, from, to));
  });
}

}  // namespace

bool SeparatesEveryRun(rocksdb::DB& db, const BatchView& batch) {
  std::set<std::string_view> runs;
  std::string_view last;
  const auto add = [&](std::string_view key) {
    if (IsChangeKey(key) && (last.empty() || !key.starts_with(last)))
      runs.insert(last = ChangeRunOf(key));
  };
  for (const KvDeleteRange& range : batch.ranges) add(range.from);
  for (const KvRowView& row : batch.rows) add(row.key);
  std::uint64_t stored = 0;
  return !runs.empty() && runs.size() <= kMaxSmallOutputs &&
         db.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &stored) &&
         stored >= kMinStoreBytesToSeparate;
}

std::vector<std::string> ChooseFileBoundaries(rocksdb::DB& db, const BatchView& batch) {
  std::set<std::string> boundaries;
  const std::uint64_t min_file_bytes = SeparatesEveryRun(db, batch) ? 0 : kMinRunFileBytes;
  RunCutter cutter(boundaries, min_file_bytes);
  for (const KvRowView& row : batch.rows) {
    if (row.value) cutter.Add(row.key, row.value->size());
  }
  cutter.EndRun();
  // In a file with other rows, it would draw the changes between them into their compactions.
  for (const KvDeleteRange& range : batch.ranges) {
    if (IsInOneRun(range.from, range.to) &&
        ApproximateBytes(db, range.from, range.to) >= min_file_bytes)
      boundaries.insert({range.from, range.to});
  }
  for (const KvDeleteRange& range : batch.ranges)
    boundaries.erase(boundaries.upper_bound(range.from), boundaries.lower_bound(range.to));
  return {boundaries.begin(), boundaries.end()};
}

std::shared_ptr<rocksdb::SstPartitionerFactory> NewRunPartitioner() {
  return std::make_shared<RunPartitionerFactory>();
}

std::optional<KvDeleteRange> FindUntidyFiles(rocksdb::DB& db) {
  const std::uint64_t oldest_snapshot = OldestSnapshotSequence(db);
  std::vector<LiveFile> files;
  db.GetLiveFilesMetaData(&files);
  std::ranges::sort(files, {},
                    [](const LiveFile& file) { return std::tie(file.level, file.smallestkey); });
  // Any file with other rows is left to the automatic compactions, and so is what it overlaps in a deeper level.
  const auto is_cheap = [&](const LiveFile& first, const LiveFile& last) {
    std::uint64_t bytes = 0;
    for (const LiveFile& file : files) {
      if (!HasKeysIn(file, first.smallestkey, last.largestkey)) continue;
      const bool draws_in_others =
          file.level < db.NumberLevels() - 1 && !IsInOneRun(file.smallestkey, file.largestkey);
      if (draws_in_others || file.being_compacted || file.largest_seqno > oldest_snapshot)
        return false;
      bytes += file.size;
    }
    return bytes <= kMaxTidiedBytes;
  };
  std::size_t small = 0;  // in a row, up to this one
  for (std::size_t i = 0; i < files.size(); ++i) {
    const LiveFile& file = files[i];
    const bool is_of_a_run = IsInOneRun(file.smallestkey, file.largestkey);
    const bool is_last_level = file.level == db.NumberLevels() - 1;
    if (small > 0 && !IsInOneRun(files[i - small].smallestkey, file.largestkey)) small = 0;
    small = is_of_a_run && is_last_level && file.size < kSmallFileBytes ? small + 1 : 0;
    const auto is_below = [&file](const LiveFile& other) {
      return other.level > file.level && HasKeysIn(other, file.smallestkey, file.largestkey);
    };
    const bool lies_above =
        is_of_a_run && !is_last_level && (file.level == 0 || std::ranges::any_of(files, is_below));
    if (!lies_above && small < kSmallFilesToMerge) continue;
    const LiveFile& first = lies_above ? file : files[i + 1 - std::exchange(small, 0)];
    if (is_cheap(first, file)) return KvDeleteRange{first.smallestkey, file.largestkey};
  }
  return std::nullopt;
}

void ChangeFileDeleter::AfterWrite(const BatchView& batch, std::uint64_t former_sequence) {
  for (const KvDeleteRange& range : batch.ranges) {
    const std::string table(TablePrefixOf(range.from));
    const bool is_space = IsWholeSpace(range.from, range.to);
    has_spaces_ = has_spaces_ || is_space;
    if (is_space || (IsChangeKey(table) && range.from < range.to && range.to <= AfterPrefix(table)))
      emptied_[range.from] = {range.to, former_sequence};
  }
  for (const KvRowView& row : batch.rows) {
    if (!row.value || !(has_spaces_ || IsChangeKey(row.key))) continue;
    // A space that was dropped may be filled again.
    for (auto at = emptied_.lower_bound(std::string(SpacePrefixOf(row.key)));
         at != emptied_.end() && at->first <= row.key;)
      at = row.key < at->second.to ? emptied_.erase(at) : std::next(at);
  }
}

std::vector<KvDeleteRange> ChangeFileDeleter::DroppedSpaces() const {
  std::vector<KvDeleteRange> spaces;
  for (const auto& [from, range] : emptied_) {
    if (IsWholeSpace(from, range.to)) spaces.push_back({from, range.to});
  }
  return spaces;
}

absl::Status ChangeFileDeleter::AfterSync(rocksdb::DB& db) {
  const std::map<std::string, Emptied> emptied = std::exchange(emptied_, {});
  has_spaces_ = false;
  // The deletion ignores snapshots.
  if (emptied.empty() || OldestSnapshotSequence(db) < db.GetLatestSequenceNumber())
    return absl::OkStatus();
  std::vector<LiveFile> files;
  db.GetLiveFilesMetaData(&files);
  for (const auto& [from, range] : emptied) {
    if (!MayDeleteFiles(files, from, range.to, db.NumberLevels() - 1, range.former_sequence))
      continue;
    const rocksdb::Slice begin(from);
    const rocksdb::Slice end(range.to);
    const rocksdb::Status deleted = rocksdb::DeleteFilesInRange(
        &db, db.DefaultColumnFamily(), &begin, &end, /*include_end=*/false);
    if (!deleted.ok()) return StatusOf(deleted, "delete files");
  }
  return absl::OkStatus();
}

}  // namespace quorate
