#include "storage/state/rocks_ingest.h"

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/sst_file_writer.h>

#include <algorithm>
#include <optional>
#include <span>
#include <vector>

#include "absl/strings/str_cat.h"
#include "storage/state/rocks_change_files.h"
#include "storage/state/rocks_files.h"
#include "storage/state/rocks_ingest_guard.h"
#include "storage/state/rocks_status.h"
#include "storage/state/rocks_table_factory.h"
#include "storage/state/row_index.h"

namespace quorate {
namespace {

struct FileContent {
  std::vector<const KvDeleteRange*> ranges;
  std::span<const KvRowView> rows;
};

// In key order, the rows of a write layer are scattered over its memory.
void PrefetchAhead(std::span<const KvRowView> rows, std::size_t at, std::size_t max_value_bytes) {
  constexpr std::size_t kRowsAhead = 12;
  constexpr std::size_t kCacheLineBytes = 64;
  if (at + kRowsAhead >= rows.size()) return;
  const KvRowView& row = rows[at + kRowsAhead];
  PrefetchLine(row.key.data());
  PrefetchLine(row.key.data() + row.key.size());
  const std::string_view value = row.value.value_or("").substr(0, max_value_bytes);
  for (std::size_t end = kCacheLineBytes; end < value.size() + kCacheLineBytes;
       end += kCacheLineBytes)
    PrefetchLine(value.data() + std::min(end, value.size()) - 1);
}

std::vector<FileContent> SplitBatch(const BatchView& batch,
                                    const std::vector<std::string>& boundaries) {
  std::vector<FileContent> files(boundaries.size() + 1);
  for (const KvDeleteRange& range : batch.ranges) {
    const auto after = std::upper_bound(boundaries.begin(), boundaries.end(), range.from);
    files[static_cast<std::size_t>(after - boundaries.begin())].ranges.push_back(&range);
  }
  auto begin = batch.rows.begin();
  for (std::size_t i = 0; i < files.size(); ++i) {
    const auto end = std::partition_point(begin, batch.rows.end(), [&](const KvRowView& row) {
      return i == boundaries.size() || row.key < boundaries[i];
    });
    files[i].rows = {begin, end};
    begin = end;
  }
  std::erase_if(files,
                [](const FileContent& file) { return file.ranges.empty() && file.rows.empty(); });
  return files;
}

// The rows come straight from the write buffer: a copy would cost page faults and memory with large values.
// A range delete leaves the rows of its own file alone.
rocksdb::Status WriteSstFile(rocksdb::DB& db, const std::string& path, const FileContent& content) {
  rocksdb::EnvOptions writing;
  writing.bytes_per_sync = kWritebackBytes;
  writing.strict_bytes_per_sync = true;
  // It stays in the page cache: its rows are the most recent ones.
  rocksdb::SstFileWriter file(writing, db.GetOptions(), nullptr, /*invalidate_page_cache=*/false);
  std::uint64_t bytes = 0;
  for (const KvRowView& row : content.rows) bytes += row.key.size() + ValueBytesOf(row);
  AnnounceFileBytes(bytes);
  rocksdb::Status status = file.Open(path);
  for (std::size_t i = 0; i < content.ranges.size() && status.ok(); ++i)
    status = file.DeleteRange(content.ranges[i]->from, content.ranges[i]->to);
  for (std::size_t i = 0; i < content.rows.size() && status.ok(); ++i) {
    PrefetchAhead(content.rows, i, /*max_value_bytes=*/512);
    const KvRowView& row = content.rows[i];
    status = row.value ? file.Put(row.key, *row.value) : file.Delete(row.key);
  }
  return status.ok() ? file.Finish() : status;
}

// What a crash has left behind may be a file of the database by another name, so it must not be written over.
rocksdb::Status DeleteLeftovers(rocksdb::DB& db, const std::string& directory) {
  std::vector<std::string> names;
  rocksdb::Status status = db.GetEnv()->GetChildren(directory, &names);
  for (const std::string& name : names) {
    if (status.ok() && name.ends_with(kIngestedFile))
      status = db.GetFileSystem()->DeleteFile(absl::StrCat(directory, "/", name), {}, nullptr);
  }
  return status;
}

}  // namespace

bool IsSortedBatch(const BatchView& batch) {
  const auto is_empty = [](const KvDeleteRange& range) { return range.to <= range.from; };
  for (std::size_t i = 1; i < batch.rows.size(); ++i) {
    PrefetchAhead(batch.rows, i, /*max_value_bytes=*/0);
    if (batch.rows[i - 1].key >= batch.rows[i].key) return false;
  }
  return std::ranges::none_of(batch.ranges, is_empty);
}

// What was written before is made durable first: no later write may outlive it.
absl::Status IngestBatch(rocksdb::DB& db, const std::string& directory, const BatchView& batch) {
  rocksdb::FlushOptions flush;
  flush.allow_write_stall = true;
  rocksdb::Status status = db.Flush(flush);
  if (status.ok()) status = DeleteLeftovers(db, directory);
  std::vector<std::string> paths;
  for (const FileContent& content : SplitBatch(batch, ChooseFileBoundaries(db, batch))) {
    if (!status.ok()) break;
    const std::string part = paths.empty() ? "" : absl::StrCat("part", paths.size(), "-");
    paths.push_back(absl::StrCat(directory, "/", part, kIngestedFile));
    status = WriteSstFile(db, paths.back(), content);
  }
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  // While a snapshot exists, the files get sequence numbers above 0; see `LeaveSequenceZero` in rocks_kv.cc.
  std::optional<rocksdb::ManagedSnapshot> snapshot;
  if (db.GetLatestSequenceNumber() == 0) snapshot.emplace(&db);
  if (status.ok()) status = db.IngestExternalFile(paths, options);
  return StatusOf(status, "ingest file");
}

}  // namespace quorate
