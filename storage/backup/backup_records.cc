#include "storage/backup/backup_records.h"

#include <utility>

namespace quorate {

void BackupNamespace::Count(const BackupPage& page) {
  keys += page.rows.size();
  leases += page.leases.size();
  for (const BackupRow& row : page.rows) bytes += row.key.size() + row.value.size();
}

std::uint64_t BackupSummary::keys() const {
  std::uint64_t sum = 0;
  for (const BackupNamespace& space : namespaces) sum += space.keys;
  return sum;
}

std::string EncodeTotals(const BackupSummary& summary) {
  std::string totals;
  Encoder out(totals);
  out.U64(summary.namespaces.size());
  out.U64(summary.keys());
  return totals;
}

std::string BackupEncoder::WithChecksum(std::string bytes) {
  checksum_ = Crc32c(bytes, checksum_);
  Encoder(bytes).U32(checksum_);
  size_ += bytes.size();
  return bytes;
}

std::string BackupEncoder::Record(std::uint8_t type, std::string_view payload) {
  std::string record;
  Encoder out(record);
  out.U8(type);
  out.U32(static_cast<std::uint32_t>(payload.size()));
  out.Raw(payload);
  return WithChecksum(std::move(record));
}

std::string BackupEncoder::Header(std::uint32_t format, std::uint64_t started_ms) {
  format_ = format;
  summary_.started_ms = started_ms;
  std::string header(kBackupMagic);
  Encoder out(header);
  out.U32(format);
  out.U64(started_ms);
  return WithChecksum(std::move(header));
}

std::string BackupEncoder::Namespace(const BackupNamespace& space) {
  summary_.namespaces.push_back(space);
  std::string payload;
  Encoder out(payload);
  out.Bytes(space.name);
  out.U64(space.id);
  out.Bytes(space.mode);
  out.U64(space.quota_keys);
  out.U64(space.quota_bytes);
  if (space.history) {
    out.U64(space.history->revision);
    out.U64(space.history->max_revisions);
    out.U64(space.history->max_bytes);
  }
  return Record(kNamespaceRecord, payload);
}

std::optional<std::string> BackupEncoder::Page(std::string_view page) {
  BackupNamespace& space = summary_.namespaces.back();
  const std::optional<BackupPage> decoded = DecodeBackupPage(space.layout(), page);
  if (!decoded || page.size() > kMaxRecordBytes) return std::nullopt;
  space.Count(*decoded);
  return decoded->rows.empty() && decoded->leases.empty() ? "" : Record(kRowsRecord, page);
}

std::string BackupEncoder::End() {
  constexpr std::size_t kRecordOverheadBytes = 9;
  std::string totals = EncodeTotals(summary_);
  while (format_ == kPaddedBackupFormat &&
         (size_ + kRecordOverheadBytes + totals.size()) % 512 != 32)
    totals.push_back('\0');
  return Record(kEndRecord, totals);
}

}  // namespace quorate
