// storage/state/rocks_status.h — translates RocksDB's errors, and tells damage from errors that may pass.
#pragma once
#include <functional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace rocksdb {
class Status;
}  // namespace rocksdb

namespace quorate {

// Receives a DataLoss, on the thread that met it.
using DamageListener = std::function<void(const absl::Status&)>;

// Corruption = DataLoss, no space = ResourceExhausted, anything else = Internal.
absl::Status StatusOf(const rocksdb::Status& status, std::string_view doing);
// The same for an operation that only reads: an I/O error = Unavailable.
absl::Status ReadStatusOf(const rocksdb::Status& status, std::string_view doing);
// Whether the device failed (EIO), or the file system found its own data corrupt (EBADMSG, EUCLEAN).
bool IsMediaError(const rocksdb::Status& status);

}  // namespace quorate
