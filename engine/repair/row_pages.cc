#include "engine/repair/row_pages.h"

#include <algorithm>
#include <utility>

#include "engine/rows/row.h"

namespace quorate {
namespace {

void EncodeBound(const std::optional<std::string>& key, Encoder& out) {
  out.U8(key ? 1 : 0);
  if (key) out.Bytes(*key);
}

std::optional<std::string> DecodeBound(Decoder& in) {
  const std::uint8_t has_key = in.U8();
  if (has_key > 1) in.Fail();
  return has_key == 1 ? std::optional<std::string>(in.Bytes()) : std::nullopt;
}

}  // namespace

std::vector<RowRange> DigestedTables() {
  return {{Table::kRow},     {Table::kHistory},      {Table::kChanges}, {Table::kChangeIndex},
          {Table::kSession}, {Table::kSessionReply}, {Table::kLate}};
}

Payload EncodeRowRange(const RowRange& range) {
  std::string bytes;
  Encoder out(bytes);
  out.U8(static_cast<std::uint8_t>(range.table));
  out.Bytes(range.from);
  EncodeBound(range.to, out);
  return Payload(std::move(bytes));
}

std::optional<RowRange> DecodeRowRange(std::string_view bytes) {
  Decoder in(bytes);
  RowRange range{static_cast<Table>(in.U8())};
  range.from = in.Bytes();
  range.to = DecodeBound(in);
  if (!in.done() || (range.to && *range.to < range.from) ||
      std::ranges::count(DigestedTables(), range.table, &RowRange::table) == 0)
    return std::nullopt;
  return range;
}

Payload EncodeReadablePage(const ReadablePage& page) {
  std::string bytes;
  Encoder out(bytes);
  EncodeBound(page.end, out);
  EncodeBound(page.next, out);
  for (const MapRow& row : page.rows) {
    out.Bytes(row.key);
    out.Bytes(row.value);
  }
  return Payload(std::move(bytes));
}

std::optional<ReadablePage> DecodeReadablePage(std::string_view bytes, const RowRange& range) {
  Decoder in(bytes);
  ReadablePage page;
  page.end = DecodeBound(in);
  page.next = DecodeBound(in);
  const std::optional<std::string>& end = page.end ? page.end : range.to;
  std::string least = range.from;
  while (in.ok() && in.left() > 0) {
    MapRow& row = page.rows.emplace_back();
    row.key = in.Bytes();
    row.value = in.Bytes();
    RowView view;
    if (row.key < least || (range.table == Table::kRow && !DecodeRow(row.value, view))) in.Fail();
    least = row.key + '\0';
  }
  if (!in.done() || (end && *end < least) || (end && range.to && *end > *range.to))
    return std::nullopt;
  if (page.next && (!page.end || *page.next < *page.end || *page.next <= range.from ||
                    (range.to && *page.next > *range.to)))
    return std::nullopt;
  return page;
}

EventualWrite WriteOfRow(const MapRow& stored) {
  RowView row;
  DecodeRow(stored.value, row);
  if (row.tombstone()) row.expiry_ms = row.is_stub() ? 1 : 0;
  const bool is_refresh = (row.flags & kRowRefreshed) != 0;
  return {.key = stored.key,
          .value = row.tombstone() && !row.is_stub() ? std::nullopt : std::optional(row.value),
          .expiry_ms = row.expiry_ms,
          .replaced = row.replaced,
          .is_refresh = is_refresh,
          .value_version = is_refresh ? row.version : Version(),
          .seen = row.seen};
}

}  // namespace quorate
