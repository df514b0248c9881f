// engine/rows/meta_rows.h — the rows of Table::kMeta: the meta row, and the tables of log ends that belong to it.
//
// Model: the meta row is rewritten with every batch. The sealed logs (eventual/vector.h) and the cursors of late writes
//   (late/cursor_table.h) can be large and rarely change, so they have a second row, which the meta row names by its digest.
//   `DecodeMeta` alone gives a `KvMeta` without these tables.
// Stored: do not change the layout.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/map_port.h"
#include "engine/rows/meta.h"

namespace quorate {

inline constexpr std::string_view kEndsKey =
    "ends";  // before kMetaKey, which a snapshot sends last

// Adds the changes that store `meta`, and updates its `ends_digest`. `stored`: what the space has; nullptr: unknown.
void AppendMetaRows(KvMeta& meta, const KvMeta* stored, std::vector<MapChange>& changes);
absl::Status WriteMetaRows(MapPort& map, const MapSpace& space, KvMeta meta);
// nullopt: the space has no meta row. Errors: kDataLoss if a row is malformed or missing, and the map's own.
absl::StatusOr<std::optional<KvMeta>> ReadMetaRows(const MapPort& map, const MapSpace& space);

// Both rows as one string, for a peer. Without the second one, it is the meta row.
std::string JoinMetaRows(std::string_view meta_row, std::string_view ends_row);
std::string EncodeWholeMeta(const KvMeta& meta);
bool DecodeWholeMeta(std::string_view bytes, KvMeta& meta);

}  // namespace quorate
