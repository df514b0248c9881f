// storage/state/rocks_ingest_guard.h — makes sure that RocksDB reads a file that it ingests or flushes as it was written.
//
// Model: RocksDB 7.8 does not check its reads of the file's first and last row. After an error or wrong bytes it would crash,
//   or record a wrong key range and so hide rows. Each read is therefore compared with checksums from when the file was
//   written. Opening reads the whole file, and may fail, which ends the ingestion. Later reads are repeated until they work.
//   RocksDB gives up all writes if a flush reads its new file back wrong, so those reads are compared too. They are repeated
//   for the confirmation time (rocks_suspicions.h).
// Threads: the store's writer for ingested files, and any for the others.
#pragma once
#include <memory>

#include "storage/state/rocks_suspicions.h"

namespace rocksdb {
class FileSystem;
}

namespace quorate {

// How the name of a file that is being ingested ends.
inline constexpr const char* kIngestedFile = "next.sst";

std::shared_ptr<rocksdb::FileSystem> GuardNewFiles(
    const std::shared_ptr<rocksdb::FileSystem>& files,
    std::shared_ptr<const DamageSuspicions> suspicions);

}  // namespace quorate
