// storage/backup/backup_rows.h — a page of rows, as BACKUP.READ returns it, a backup file stores it and BACKUP.LOAD takes it.
//
// Model: the pages of a namespace with a history have a second layout, which BACKUP.IMPORT takes. They begin with leases,
//   and their rows have revisions. A lease comes before the rows that are attached to it.
// Stored: do not change the layouts (docs/reference/formats.md). Errors: nullopt for bytes that are not such a page.
#pragma once
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/base/bytes.h"
#include "engine/rows/row.h"

namespace quorate {

inline constexpr std::size_t kMaxBackupPageRows = 1024;  // and as many leases
inline constexpr std::uint64_t kMaxBackupExpiryMs = std::numeric_limits<std::int64_t>::max();

enum class BackupLayout : std::uint8_t { kPlain, kHistory };

struct BackupRow {
  std::string_view key;
  std::string_view value;
  std::uint64_t expiry_ms = 0;  // Unix time; 0: the key does not expire
  RowRevisions revisions = {};  // of kHistory
};

struct BackupLease {
  std::int64_t id = 0;
  std::uint64_t ttl_ms = 0;
};

struct BackupPage {
  std::vector<BackupLease> leases = {};  // of kHistory
  std::vector<BackupRow> rows = {};
};

inline std::string EncodeBackupPage(BackupLayout layout, std::span<const BackupLease> leases,
                                    std::span<const BackupRow> rows) {
  std::string page;
  Encoder out(page);
  if (layout == BackupLayout::kHistory) out.Varint(leases.size());
  for (const BackupLease& lease : leases) {
    out.Varint(static_cast<std::uint64_t>(lease.id));
    out.Varint(lease.ttl_ms);
  }
  for (const BackupRow& row : rows) {
    out.Bytes(row.key);
    out.Bytes(row.value);
    out.Varint(row.expiry_ms);
    if (layout == BackupLayout::kPlain) continue;
    const RowRevisions& own = row.revisions;
    for (const std::int64_t number : {own.created, own.modified, own.writes, own.lease})
      out.Varint(static_cast<std::uint64_t>(number));
  }
  return page;
}

// The rows point into `bytes`.
inline std::optional<BackupPage> DecodeBackupPage(BackupLayout layout, std::string_view bytes) {
  BackupPage page;
  Decoder in(bytes);
  const auto number = [&in] { return static_cast<std::int64_t>(in.Varint()); };
  const std::uint64_t leases = layout == BackupLayout::kHistory ? in.Varint() : 0;
  if (!in.ok() || leases > kMaxBackupPageRows) return std::nullopt;
  while (page.leases.size() < leases) {
    page.leases.push_back({number(), in.Varint()});
    if (!in.ok() || page.leases.back().id == 0) return std::nullopt;
  }
  while (!in.done()) {
    BackupRow row{in.Bytes(), in.Bytes(), in.Varint()};
    if (layout == BackupLayout::kHistory) {
      row.revisions = {number(), number(), number(), number()};
      const RowRevisions& own = row.revisions;
      if (own.created < 0 || own.modified < own.created || own.writes < 1) in.Fail();
    }
    if (!in.ok() || row.expiry_ms > kMaxBackupExpiryMs || page.rows.size() == kMaxBackupPageRows)
      return std::nullopt;
    page.rows.push_back(row);
  }
  return page;
}

}  // namespace quorate
