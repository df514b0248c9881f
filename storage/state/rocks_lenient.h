// storage/state/rocks_lenient.h — reads what is left of a damaged RocksDB database.
//
// Model: it behaves as if bad blocks, and SST files that are missing or do not open, had never been written. Under them,
//   older versions and deleted rows appear again, so the caller must verify the result or call it stale. It also gets past a
//   bad CURRENT file and single wrong bits in the MANIFEST. It changes no file, and ignores the record of lost ranges.
// Limits: the first read that meets a bad block verifies all files.
// Errors: DataLoss if the MANIFEST is unusable, or for a block that fails only after that verification. Writes are refused.
//   `Kv::damage` is the first error that it has skipped: Unavailable for a media error, otherwise DataLoss.
// Threads: one.
#pragma once
#include <cstddef>
#include <memory>
#include <string>

#include "storage/kv.h"

namespace quorate {

absl::StatusOr<std::unique_ptr<Kv>> OpenSkippingDamage(const std::string& path,
                                                       std::size_t max_open_files);

}  // namespace quorate
