// storage/state/rocks_reads.h — reads rows from RocksDB without losing a read error.
//
// Model: a scan returns every row of its range or fails. It does not fail for a file that begins after its range.
// Errors: as `ReadStatusOf`. Each DataLoss is judged (rocks_suspicions.h), also one that the scan could avoid. Threads: any.
#pragma once
#include <functional>
#include <memory>

#include "storage/kv.h"
#include "storage/state/rocks_suspicions.h"

namespace rocksdb {
class DB;
class Iterator;
struct LiveFileMetaData;
struct ReadOptions;
class Snapshot;
class Statistics;
struct TableProperties;
}  // namespace rocksdb

namespace quorate {

// The statistics that the database must be opened with; nullptr if the linked release needs none.
std::shared_ptr<rocksdb::Statistics> NewReadErrorDetector();

// Seeks to `from` and fills the page. The rows before an error stay in it.
absl::Status AppendRows(rocksdb::Iterator& rows, std::string_view from, KvLimit limit,
                        KvPage& page);
// A scan that also reports the errors which the iterator has lost.
absl::StatusOr<KvPage> GuardedScan(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                                   std::string_view from, KvLimit limit);

// For data blocks that are unlikely to be read again. They bypass the block cache if the linked release can still cache
// indexes and filters then.
rocksdb::ReadOptions OneTimeReadOptions();

// Makes scans ignore the rows of some files. Their range deletes still count.
class FileFilter {
 public:
  FileFilter() = default;  // skips none
  FileFilter(rocksdb::DB& db, absl::FunctionRef<bool(const rocksdb::LiveFileMetaData&)> is_skipped);

  // The filter must outlive the scans with `options`.
  void ApplyTo(rocksdb::ReadOptions& options) const;

 private:
  std::function<bool(const rocksdb::TableProperties&)> is_scanned_;
};

class RocksReader final : public KvReader {
 public:
  // Takes ownership of `snapshot`; nullptr reads the latest state. `db` and `suspicions` must outlive the reader.
  RocksReader(rocksdb::DB& db, const rocksdb::Snapshot* snapshot, DamageSuspicions& suspicions)
      : db_(db), snapshot_(snapshot), suspicions_(suspicions) {}
  ~RocksReader() override;
  RocksReader(const RocksReader&) = delete;
  RocksReader& operator=(const RocksReader&) = delete;

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override;

 private:
  rocksdb::DB& db_;
  const rocksdb::Snapshot* const snapshot_;
  DamageSuspicions& suspicions_;
};

}  // namespace quorate
