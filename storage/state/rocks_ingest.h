// storage/state/rocks_ingest.h — adds a sorted batch to a RocksDB database as SST files, past the memtable.
#pragma once
#include <string>

#include "absl/status/status.h"
#include "storage/state/batch_view.h"

namespace rocksdb {
class DB;
}

namespace quorate {

// No range is empty, and the rows have each key once, in order.
bool IsSortedBatch(const BatchView& batch);
// All of it or nothing, durably. `directory` is the database's. Requires: `IsSortedBatch`.
absl::Status IngestBatch(rocksdb::DB& db, const std::string& directory, const BatchView& batch);

}  // namespace quorate
