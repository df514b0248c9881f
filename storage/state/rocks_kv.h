// storage/state/rocks_kv.h — the ordered map on RocksDB.
//
// Model: one database, without a write-ahead log: a batch of many rows becomes files of its own, others go through the
//   memtable, and `Sync` flushes that, so that after a crash the map is as of some batch at or after it.
// Errors: DataLoss for corruption and for an SST file that is missing or truncated; no space =
//   ResourceExhausted. Unavailable for a read that meets an I/O error or is only suspect (rocks_suspicions.h),
//   and for a write while compactions fail and level 0 is
//   full; both may be repeated. Anything else = Internal. After any other failed write or sync every later one is refused;
//   only a rebuild (rocks_store.h) gets past damage.
// Threads: any number of readers beside one writer; `Sync` beside readers and the writer.
#pragma once
#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "storage/kv.h"
#include "storage/state/batch_view.h"
#include "storage/state/rocks_block_cache.h"
#include "storage/state/rocks_read_watch.h"
#include "storage/state/rocks_suspicions.h"

namespace rocksdb {
class Env;
}

namespace quorate {

struct RocksOptions {
  std::size_t cache_bytes = std::size_t{32} << 20;       // for blocks that were read
  std::size_t max_index_bytes = std::size_t{256} << 20;  // in addition (rocks_block_cache.h)
  // Of the files that are written from now on (rocks_compression.h). Existing files are read whatever theirs is.
  std::string compression = "none";
  bool read_only = false;              // the folder stays as it is; every write is refused
  std::size_t max_open_files = 16;     // of the SST files; at least 1
  std::size_t min_file_bytes = 0;      // a smaller batch goes through the memtable
  bool reclaims_space = false;         // compacts after deletions (rocks_reclaimer.h)
  std::size_t compaction_stagger = 0;  // see compaction_shape.h
  rocksdb::Env* env =
      nullptr;  // with other files than the system's, for tests; must outlive the map
  // Called for the damage that reads, compactions and the scrub find.
  DamageListener on_damage = [](const absl::Status& /*damage*/) {};
  MediaErrors media_errors = MediaErrors::kMayPass;
  // Ends a flush that waits for reads to work. It must outlive the map.
  const std::atomic<bool>* is_stopping = nullptr;
  // RocksDB takes a bad end of the MANIFEST for a torn write, and deletes the files that only this end names. This is called
  // before that, and an error ends the opening.
  std::function<absl::Status()> on_bad_manifest = [] { return absl::OkStatus(); };
};

class RocksDatabase : public Kv {
 public:
  // As `Write`, but the caller keeps the batch.
  virtual absl::Status Apply(const BatchView& batch) = 0;
  absl::Status Write(KvBatch batch) final { return Apply(RangesFirstBatch(batch).view()); }
  virtual ReadWatch& read_watch() = 0;
  virtual DamageSuspicions& suspicions() = 0;
  // Reads the suspect files again.
  virtual void RecheckSuspicions() = 0;
  virtual IndexMemory index_memory() const = 0;
  // OK unless compactions fail and are being retried.
  virtual absl::Status compaction_error() const = 0;
};

// InvalidArgument: the name is unknown, or the linked RocksDB lacks that compression.
absl::Status CheckCompression(std::string_view name);

// Opens, or makes, the database in folder `path`, which only one process can have open.
absl::StatusOr<std::unique_ptr<Kv>> OpenRocksKv(const std::string& path,
                                                const RocksOptions& wanted = {});
absl::StatusOr<std::unique_ptr<RocksDatabase>> OpenRocksDatabase(const std::string& path,
                                                                 const RocksOptions& wanted);

}  // namespace quorate
