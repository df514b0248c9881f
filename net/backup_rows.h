// net/backup_rows.h — a page of rows, as BACKUP.READ returns it, a backup file stores it and BACKUP.LOAD takes it.
//
// Stored: do not change the layout (docs/reference/formats.md). Errors: nullopt for bytes that are not such a page.
#pragma once
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/base/bytes.h"

namespace quorate {

inline constexpr std::size_t kMaxBackupPageRows = 1024;
inline constexpr std::uint64_t kMaxBackupExpiryMs = std::numeric_limits<std::int64_t>::max();

struct BackupRow {
  std::string_view key;
  std::string_view value;
  std::uint64_t expiry_ms = 0;  // Unix time; 0: the key does not expire
};

inline void AppendBackupRow(const BackupRow& row, std::string& page) {
  Encoder out(page);
  out.Bytes(row.key);
  out.Bytes(row.value);
  out.Varint(row.expiry_ms);
}

// The rows point into `page`.
inline std::optional<std::vector<BackupRow>> DecodeBackupRows(std::string_view page) {
  std::vector<BackupRow> rows;
  for (Decoder in(page); !in.done();) {
    const BackupRow row{in.Bytes(), in.Bytes(), in.Varint()};
    if (!in.ok() || row.expiry_ms > kMaxBackupExpiryMs || rows.size() == kMaxBackupPageRows)
      return std::nullopt;
    rows.push_back(row);
  }
  return rows;
}

}  // namespace quorate
