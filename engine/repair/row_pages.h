// engine/repair/row_pages.h — the ranges and pages in which a repair reads a state that may be damaged.
//
// Sent to peers: do not change the layouts.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/base/payload.h"
#include "engine/eventual/entry.h"
#include "engine/map_port.h"

namespace quorate {

struct RowRange {
  Table table;
  std::string from = {};
  std::optional<std::string> to = {};  // exclusive; nullopt: the table's end
};

// The tables that the digests of a meta row cover.
std::vector<RowRange> DigestedTables();

Payload EncodeRowRange(const RowRange& range);
std::optional<RowRange> DecodeRowRange(std::string_view bytes);
Payload EncodeReadablePage(const ReadablePage& page);
// nullopt unless it is a page of `range` that makes progress.
std::optional<ReadablePage> DecodeReadablePage(std::string_view bytes, const RowRange& range);

// The write that a merge stores as this row; for a stub, one that has long expired. Requires: the row is well-formed.
EventualWrite WriteOfRow(const MapRow& stored);

}  // namespace quorate
