#include "storage/rocks_levels.h"

#include <pthread.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/metadata.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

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
// the merge has ended, and after an I/O error until the database is opened again.
void MergeInLevel0(rocksdb::DB& db, const std::vector<std::string>& files) {
  pthread_setname_np(pthread_self(), "state-merger");
  if (!db.DisableFileDeletions().ok()) return;
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // that of the database
  if (!db.CompactFiles(options, files, /*output_level=*/0).IsIOError()) EnableFileDeletions(db);
}

}  // namespace

// In RocksDB 7.8, only a shutdown cancels `CompactFiles`.
LevelTuner::~LevelTuner() {
  if (is_merging_) rocksdb::CancelAllBackgroundWork(&db_, /*wait=*/false);
}

void LevelTuner::AfterSync() {
  // Before the files are listed, so that the list has the result of a merge that has ended.
  const bool is_merging = is_merging_;
  rocksdb::ColumnFamilyMetaData stored;
  db_.GetColumnFamilyMetaData(&stored);
  LevelSizes sizes;
  std::vector<std::string> names;
  for (const rocksdb::SstFileMetaData& file : stored.levels.front().files) {  // the newest first
    if (file.being_compacted) break;
    sizes.level0_files.push_back(file.size);
    sizes.level0_tombstones += file.num_deletions;
    names.push_back(file.name);
  }
  for (std::size_t i = 1; i < stored.levels.size(); ++i)
    sizes.levels.push_back(stored.levels[i].size);
  if (!db_.GetEnv()->GetFreeSpace(db_.GetName(), &sizes.spare).ok()) sizes.spare = 0;
  sizes.spare += stored.levels.front().size;

  SetShape(ChooseCompactionShape(sizes));
  names.resize(is_merging ? 0 : ChooseFilesToMerge(sizes));
  if (names.empty()) return;
  is_merging_ = true;
  merger_ = std::jthread([this, files = std::move(names)] {
    MergeInLevel0(db_, files);
    is_merging_ = false;
  });
}

void LevelTuner::SetShape(const CompactionShape& shape) {
  if (shape == shape_) return;
  const rocksdb::Status changed =
      db_.SetOptions({{"level0_file_num_compaction_trigger", absl::StrCat(shape.level0_files)},
                      {"max_bytes_for_level_base", absl::StrCat(shape.base_level_bytes)}});
  if (changed.ok()) shape_ = shape;
}

}  // namespace quorate
