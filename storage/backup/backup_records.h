// storage/backup/backup_records.h — the bytes of a backup file, which `quorate backup` writes and etcd's Snapshot method streams.
//
// Model: a header, then for each namespace a record that describes it and its pages of rows, then an end record. Each
//   checksum covers the whole file up to that point, so a missing, repeated or moved record is detected too.
// Stored: do not change the layout or renumber (docs/reference/formats.md).
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/options.h"
#include "storage/backup/backup_rows.h"

namespace quorate {

inline constexpr std::string_view kBackupMagic = "QUORATEB";
inline constexpr std::uint32_t kBackupFormat = 2;  // format 1 has no histories
// Its end record is padded with zeros, because `etcdctl snapshot save` accepts only 32 bytes more than a multiple of 512.
inline constexpr std::uint32_t kPaddedBackupFormat = 3;
inline constexpr std::uint8_t kNamespaceRecord = 1;
inline constexpr std::uint8_t kRowsRecord = 2;
inline constexpr std::uint8_t kEndRecord = 3;
inline constexpr std::size_t kMaxRecordBytes = 2 * kMostValueBytes;

struct BackupHistory {
  std::uint64_t revision = 0;
  std::uint64_t max_revisions = 0;
  std::uint64_t max_bytes = 0;
};

struct BackupNamespace {
  std::string name;
  std::uint64_t id = 0;
  std::string mode;
  std::uint64_t quota_keys = 0;
  std::uint64_t quota_bytes = 0;
  std::optional<BackupHistory> history = {};
  // Counted from its pages:
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;  // of keys and values
  std::uint64_t leases = 0;

  BackupLayout layout() const { return history ? BackupLayout::kHistory : BackupLayout::kPlain; }
  void Count(const BackupPage& page);
};

struct BackupSummary {
  std::uint64_t started_ms = 0;  // Unix time
  std::vector<BackupNamespace> namespaces;

  std::uint64_t keys() const;
};

// The payload of the end record, without padding.
std::string EncodeTotals(const BackupSummary& summary);

// Each function returns the next bytes of the file.
class BackupEncoder {
 public:
  std::string Header(std::uint32_t format, std::uint64_t started_ms);
  std::string Namespace(const BackupNamespace& space);
  // Of the last namespace. nullopt: the page is malformed.
  std::optional<std::string> Page(std::string_view page);
  std::string End();

  const BackupSummary& summary() const { return summary_; }

 private:
  std::string WithChecksum(std::string bytes);
  std::string Record(std::uint8_t type, std::string_view payload);

  std::uint32_t format_ = kBackupFormat;
  std::uint32_t checksum_ = 0;
  std::uint64_t size_ = 0;
  BackupSummary summary_;
};

}  // namespace quorate
