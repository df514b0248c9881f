#include "storage/state/rocks_levels.h"

#include <pthread.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/metadata.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "storage/keys.h"
#include "storage/state/rocks_reads.h"
#include "storage/state/rocks_status.h"

namespace quorate {
namespace {

// RocksDB 9.0 has removed the parameter.
void EnableFileDeletions(auto& db) {
  if constexpr (requires { db.EnableFileDeletions(false); }) {
    db.EnableFileDeletions(/*force=*/false).PermitUncheckedError();
  } else {
    db.EnableFileDeletions().PermitUncheckedError();
  }
}

// RocksDB 7.8 orders level 0 by sequence numbers. A merge keeps that order because its files are neighbours, and because the
// memtable is flushed before each ingested file.
//
// If the manifest's sync fails, `CompactFiles` deletes its output although the manifest may name it. So nothing is deleted until
// the merge has ended, and after a failed manifest write until the database is opened again. Only that failure is returned.
absl::Status MergeInLevel0(rocksdb::DB& db, const std::vector<std::string>& files) {
  pthread_setname_np(pthread_self(), "state-merger");
  if (!db.DisableFileDeletions().ok()) return absl::OkStatus();
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // that of the database
  std::vector<std::string> outputs;  // stays empty unless the manifest write was attempted
  const rocksdb::Status status =
      db.CompactFiles(options, files, /*output_level=*/0, /*output_path_id=*/-1, &outputs);
  if (status.IsIOError() && !outputs.empty()) return StatusOf(status, "merge");
  EnableFileDeletions(db);
  return absl::OkStatus();
}

std::uint64_t NumericProperty(rocksdb::DB& db, const std::string& name) {
  std::string text;
  std::uint64_t value = 0;
  return db.GetProperty(name, &text) && absl::SimpleAtoi(text, &value) ? value : 0;
}

// For each range, how many of the newest files of level 0 it takes to include all of its rows in that level.
std::vector<std::size_t> DepthsInLevel0(rocksdb::DB& db,
                                        const std::vector<rocksdb::SstFileMetaData>& files,
                                        const std::vector<KvDeleteRange>& ranges) {
  std::vector<std::size_t> depths(ranges.size());
  for (std::size_t depth = 1; depth <= files.size(); ++depth) {
    const FileFilter filter(db, [&](const rocksdb::LiveFileMetaData& file) {
      return file.name != files[depth - 1].name;
    });
    rocksdb::ReadOptions options = OneTimeReadOptions();
    options.ignore_range_deletions = true;
    filter.ApplyTo(options);
    const std::unique_ptr<rocksdb::Iterator> row(db.NewIterator(options));
    for (std::size_t i = 0; i < ranges.size(); ++i) {
      row->Seek(ranges[i].from);
      if (row->Valid() && row->key().ToStringView() < ranges[i].to) depths[i] = depth;
    }
  }
  return depths;
}

std::uint64_t BytesInLevel0(rocksdb::DB& db, const rocksdb::ColumnFamilyMetaData& stored,
                            const KvDeleteRange& range) {
  std::uint64_t bytes = ApproximateBytes(db, range.from, range.to);
  for (std::size_t level = 1; level < stored.levels.size(); ++level) {
    for (const rocksdb::SstFileMetaData& file : stored.levels[level].files) {
      if (file.smallestkey < range.to && file.largestkey >= range.from)
        bytes -= std::min(bytes, file.size);
    }
  }
  return bytes;
}

// A compaction of dropped rows would also rewrite all that their files span, for which a full disk has no space. A merge of the
// newest files writes only the other rows in those. Chooses as many as fit, and forgets the ranges that have left level 0.
std::vector<std::string> ChooseFilesWithDroppedRows(rocksdb::DB& db,
                                                    const rocksdb::ColumnFamilyMetaData& stored,
                                                    std::uint64_t free_bytes,
                                                    std::vector<KvDeleteRange>& dropped) {
  const std::vector<rocksdb::SstFileMetaData>& files = stored.levels.front().files;
  const std::vector<std::size_t> depths = DepthsInLevel0(db, files, dropped);
  std::vector<std::uint64_t> freed_at(files.size() + 1);  // by depth
  std::vector<KvDeleteRange> remaining;
  for (std::size_t i = 0; i < dropped.size(); ++i) {
    if (depths[i] == 0) continue;
    freed_at[depths[i]] += BytesInLevel0(db, stored, dropped[i]);
    remaining.push_back(std::move(dropped[i]));
  }
  dropped = std::move(remaining);
  std::vector<std::string> names;
  std::size_t count = 0;
  std::uint64_t read = 0;
  std::uint64_t freed = 0;
  for (const rocksdb::SstFileMetaData& file : files) {
    names.push_back(file.name);
    read += file.size;
    freed += freed_at[names.size()];
    if (freed_at[names.size()] > 0 && read <= freed + free_bytes / 2) count = names.size();
  }
  names.resize(count);
  return names;
}

}  // namespace

std::uint64_t ApproximateBytes(rocksdb::DB& db, const std::string& from, const std::string& to) {
  const rocksdb::Range range(from, to);
  std::uint64_t bytes = 0;
  return from < to && db.GetApproximateSizes(&range, 1, &bytes).ok() ? bytes : 0;
}

std::uint64_t OldestSnapshotSequence(rocksdb::DB& db) {
  std::uint64_t count = 0;
  std::uint64_t sequence = std::numeric_limits<std::uint64_t>::max();
  if (db.GetIntProperty(rocksdb::DB::Properties::kNumSnapshots, &count) && count > 0)
    db.GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &sequence);
  return sequence;
}

// Enabling deletions makes RocksDB look for such files. A merge that has disabled them does so when it ends.
void DeleteObsoleteFiles(rocksdb::DB& db) {
  if (NumericProperty(db, rocksdb::DB::Properties::kIsFileDeletionsEnabled) != 0 &&
      db.DisableFileDeletions().ok())
    EnableFileDeletions(db);
}

// In RocksDB 7.8, only a shutdown cancels `CompactFiles`.
LevelTuner::~LevelTuner() {
  if (is_merging_) rocksdb::CancelAllBackgroundWork(&db_, /*wait=*/false);
}

// RocksDB's own wait (`allow_write_stall = false`) never ends while it retries a compaction that runs out of space.
void LevelTuner::WaitForCompactions() const {
  using Properties = rocksdb::DB::Properties;
  constexpr int kPollMicroseconds = 2000;
  const std::uint64_t errors = NumericProperty(db_, Properties::kBackgroundErrors);
  while (NumericProperty(db_, Properties::kNumFilesAtLevelPrefix + "0") + 1 >=
             kSlowdownLevel0Files &&
         !db_.GetOptions().disable_auto_compactions &&
         (is_merging_ || NumericProperty(db_, Properties::kNumRunningCompactions) > 0) &&
         NumericProperty(db_, Properties::kBackgroundErrors) == errors)
    db_.GetEnv()->SleepForMicroseconds(kPollMicroseconds);
}

bool LevelTuner::IsLevel0Full() const {
  return NumericProperty(db_, rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0") >=
             kHoldBackLevel0Files &&
         !db_.GetOptions().disable_auto_compactions;
}

bool LevelTuner::NeedsCompaction() const {
  return NumericProperty(db_, rocksdb::DB::Properties::kCompactionPending) > 0 ||
         NumericProperty(db_, rocksdb::DB::Properties::kNumRunningCompactions) > 0;
}

absl::Status LevelTuner::AfterSync(const std::vector<KvDeleteRange>& dropped) {
  constexpr std::size_t kMaxDroppedRanges = 256;
  // Before the files are listed, so that the list has the result of a merge that has ended.
  const bool is_merging = is_merging_;
  if (!is_merging && !merge_error_.ok()) return merge_error_;
  rocksdb::ColumnFamilyMetaData stored;
  db_.GetColumnFamilyMetaData(&stored);
  LevelSizes sizes;
  sizes.stagger = stagger_;
  std::vector<std::string> names;
  for (const rocksdb::SstFileMetaData& file : stored.levels.front().files) {  // the newest first
    // Merged with other rows, a range delete of changes would draw the files before it into their compaction.
    const bool has_only_changes = IsChangeKey(file.smallestkey);
    if (has_only_changes && names.empty()) continue;
    if (has_only_changes || file.being_compacted) break;
    sizes.level0_files.push_back(file.size);
    sizes.level0_tombstones += file.num_deletions;
    names.push_back(file.name);
  }
  for (std::size_t i = 1; i < stored.levels.size(); ++i)
    sizes.levels.push_back(stored.levels[i].size);
  if (!db_.GetEnv()->GetFreeSpace(db_.GetName(), &sizes.spare).ok()) sizes.spare = 0;
  const std::uint64_t free_bytes = sizes.spare;
  sizes.spare += stored.levels.front().size;

  SetShape(ChooseCompactionShape(sizes));
  names.resize(is_merging ? 0 : ChooseFilesToMerge(sizes));
  dropped_.insert(dropped_.begin(), dropped.begin(), dropped.end());
  if (dropped_.size() > kMaxDroppedRanges) dropped_.resize(kMaxDroppedRanges);
  if (!dropped_.empty() && !db_.GetOptions().disable_auto_compactions) dropped_.clear();
  // A view keeps its rows through a merge.
  if (!dropped_.empty() && !is_merging &&
      OldestSnapshotSequence(db_) >= db_.GetLatestSequenceNumber()) {
    std::vector<std::string> files = ChooseFilesWithDroppedRows(db_, stored, free_bytes, dropped_);
    if (!files.empty()) names = std::move(files);
  }
  if (names.empty()) return absl::OkStatus();
  is_merging_ = true;
  merger_ = std::jthread([this, files = std::move(names)] {
    merge_error_ = MergeInLevel0(db_, files);
    is_merging_ = false;
  });
  return absl::OkStatus();
}

void LevelTuner::SetShape(const CompactionShape& shape) {
  if (shape == shape_) return;
  const rocksdb::Status changed =
      db_.SetOptions({{"level0_file_num_compaction_trigger", absl::StrCat(shape.level0_files)},
                      {"max_bytes_for_level_base", absl::StrCat(shape.base_level_bytes)}});
  if (changed.ok()) shape_ = shape;
}

}  // namespace quorate
