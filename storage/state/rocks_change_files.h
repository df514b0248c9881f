// storage/state/rocks_change_files.h — keeps the changes of histories in SST files of their own, and deletes those whole.
//
// Model: changes sort after all other rows, in *runs* (keys.h) that grow at one end and are deleted from the other. A file with
//   only the new rows of one run overlaps nothing, so RocksDB puts it into the last level and never rewrites it. A range delete
//   hides old changes, and the files under it are then deleted without being read. The files of a dropped space are
//   deleted likewise, which needs no free disk space. Nothing here decides what a read returns.
// Limits: in a store under 16 MiB, or a batch with over 32 runs, less than 256 KiB of a run shares a file with other rows.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "storage/state/batch_view.h"

namespace rocksdb {
class DB;
class SstPartitionerFactory;
}  // namespace rocksdb

namespace quorate {

// Whether the batch has changes that get their own files however few they are. A file that they shared with other rows would span
// all later namespaces, and its compaction would rewrite those.
bool SeparatesEveryRun(rocksdb::DB& db, const BatchView& batch);
// The keys at which a new file should begin, in order. No range delete spans one.
// Requires: the rows are in key order.
std::vector<std::string> ChooseFileBoundaries(rocksdb::DB& db, const BatchView& batch);
// Makes compactions cut their output in the same way, and between namespaces.
std::shared_ptr<rocksdb::SstPartitionerFactory> NewRunPartitioner();

// Keys of one run that are cheap to compact, and should be: many small files, or a file that lies above others.
std::optional<KvDeleteRange> FindUntidyFiles(rocksdb::DB& db);

// Threads: the store's writer.
class ChangeFileDeleter {
 public:
  // The database has taken the batch. `former_sequence`: its last sequence number before that.
  void AfterWrite(const BatchView& batch, std::uint64_t former_sequence);
  // The ranges of the rows of the spaces that those batches have dropped.
  std::vector<KvDeleteRange> DroppedSpaces() const;
  // Deletes the files that those batches have emptied, except while a view may still read them. They then stay until the next
  // range delete of their run, or a compaction. Requires: the batches are durable.
  absl::Status AfterSync(rocksdb::DB& db);

 private:
  struct Emptied {
    std::string to;
    std::uint64_t former_sequence = 0;
  };

  std::map<std::string, Emptied>
      emptied_;  // by the first key; each is within one table, or a whole space
  bool has_spaces_ = false;
};

}  // namespace quorate
