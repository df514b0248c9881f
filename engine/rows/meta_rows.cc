#include "engine/rows/meta_rows.h"

#include <memory>
#include <utility>

namespace quorate {
namespace {

constexpr std::uint8_t kJoinedMetaRows = 0;  // no meta row begins with it

// Empty: there are no tables.
std::string EncodeEndsRow(const KvMeta& meta) {
  const std::shared_ptr<const SealedLogs>& sealed = meta.merged.sealed();
  std::string row;
  if (!sealed && meta.late.table.empty()) return row;
  Encoder encoder(row);
  encoder.Varint(sealed ? sealed->index.value() : 0);
  if (sealed) sealed->ends.Encode(encoder);
  meta.late.table.Encode(encoder);
  return row;
}

std::uint64_t DigestOfEndsRow(std::string_view row) {
  return row.empty() ? 0 : DigestOf(row).value | 1U;
}

bool AddEndsRow(std::string_view row, KvMeta& meta) {
  if (DigestOfEndsRow(row) != meta.ends_digest) return false;
  if (row.empty()) return meta.merged.seal() == Index();
  Decoder decoder(row);
  const Index index(decoder.Varint());
  if (index != Index()) {
    const VersionVector sealed(
        std::make_shared<const SealedLogs>(SealedLogs{index, LogEnds::Decode(decoder)}));
    meta.merged.Resolve(sealed);
    meta.coverage.covered.Resolve(sealed);
  }
  meta.late.table = CursorTable::Decode(decoder);
  return decoder.done() && index == meta.merged.seal() && index == meta.coverage.covered.seal();
}

}  // namespace

void AppendMetaRows(KvMeta& meta, const KvMeta* stored, std::vector<MapChange>& changes) {
  if (stored == nullptr || stored->merged.sealed() != meta.merged.sealed() ||
      !stored->late.table.IsCopyOf(meta.late.table)) {
    std::string row = EncodeEndsRow(meta);
    const std::uint64_t former = std::exchange(meta.ends_digest, DigestOfEndsRow(row));
    if (!row.empty()) {
      changes.push_back({Table::kMeta, std::string(kEndsKey), std::move(row)});
    } else if (former != 0) {
      changes.push_back({Table::kMeta, std::string(kEndsKey), std::nullopt});
    }
  }
  changes.push_back({Table::kMeta, std::string(kMetaKey), EncodeMeta(meta)});
}

absl::Status WriteMetaRows(MapPort& map, const MapSpace& space, KvMeta meta) {
  std::vector<MapChange> changes;
  AppendMetaRows(meta, nullptr, changes);
  return map.Write(space, changes);
}

absl::StatusOr<std::optional<KvMeta>> ReadMetaRows(const MapPort& map, const MapSpace& space) {
  const absl::StatusOr<std::optional<std::string>> row = map.Get(space, Table::kMeta, kMetaKey);
  if (!row.ok()) return row.status();
  if (!row->has_value()) return std::optional<KvMeta>();
  KvMeta meta;
  if (!DecodeMeta(**row, meta)) return absl::DataLossError("the stored meta row is none");
  absl::StatusOr<std::optional<std::string>> ends = std::optional<std::string>();
  if (meta.ends_digest != 0) ends = map.Get(space, Table::kMeta, kEndsKey);
  if (!ends.ok()) return ends.status();
  if (!AddEndsRow(ends->value_or(""), meta))
    return absl::DataLossError("the stored ends of the origin logs do not match their digest");
  return std::optional(std::move(meta));
}

std::string JoinMetaRows(std::string_view meta_row, std::string_view ends_row) {
  if (ends_row.empty()) return std::string(meta_row);
  std::string bytes;
  Encoder encoder(bytes);
  encoder.U8(kJoinedMetaRows);
  encoder.Bytes(meta_row);
  encoder.Raw(ends_row);
  return bytes;
}

std::string EncodeWholeMeta(const KvMeta& meta) {
  return JoinMetaRows(EncodeMeta(meta), EncodeEndsRow(meta));
}

bool DecodeWholeMeta(std::string_view bytes, KvMeta& meta) {
  Decoder decoder(bytes);
  if (decoder.U8() != kJoinedMetaRows) return DecodeMeta(bytes, meta) && AddEndsRow({}, meta);
  const std::string_view meta_row = decoder.Bytes();
  return decoder.ok() && DecodeMeta(meta_row, meta) && AddEndsRow(decoder.Rest(), meta);
}

}  // namespace quorate
