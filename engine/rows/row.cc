#include "engine/rows/row.h"

#include "engine/base/buffer_encoder.h"
#include "engine/rows/row_version.h"

namespace quorate {

RowView StubOf(RowView row) {
  row.flags = (row.flags & ~kRowRevisions) | kRowTombstone | kRowStub;
  row.expiry_ms = 0;
  row.value = {};
  return row;
}

std::string EncodeRow(const RowView& row) {
  REQUIRE((row.flags & ~kRowFlags) == 0);
  REQUIRE(!row.tombstone() || (row.value.empty() && row.expiry_ms == 0));
  char numbers[16 * kMaxVarintBytes];
  BufferEncoder encoder(numbers);
  EncodeVersion(row.version, encoder);
  encoder.Varint(row.expiry_ms);
  encoder.Varint(row.flags);
  if ((row.flags & kRowReplaces) != 0) EncodeVersion(row.replaced, encoder);
  if ((row.flags & kRowRevisions) != 0) {
    const RowRevisions& own = row.revisions;
    for (const std::int64_t number : {own.created, own.modified, own.writes, own.lease})
      encoder.Varint(static_cast<std::uint64_t>(number));
  }
  if ((row.flags & kRowRefreshed) != 0) EncodeVersion(row.refreshed, encoder);
  const std::string_view head(numbers, static_cast<std::size_t>(encoder.end() - numbers));
  const auto bytes_if = [&row](std::uint32_t flag, std::string_view field) {
    return (row.flags & flag) == 0 ? 0 : kMaxVarintBytes + field.size();
  };
  std::string out;
  AppendEncoded(out,
                head.size() + bytes_if(kRowSeen, row.seen) + bytes_if(kRowLate, row.late_rank) +
                    row.value.size(),
                [&](BufferEncoder whole) {
                  whole.Raw(head);
                  if ((row.flags & kRowSeen) != 0) whole.Bytes(row.seen);
                  if ((row.flags & kRowLate) != 0) whole.Bytes(row.late_rank);
                  whole.Raw(row.value);
                  return whole;
                });
  return out;
}

bool DecodeRow(std::string_view bytes, RowView& row) {
  Decoder decoder(bytes);
  row.version = DecodeVersion(decoder);
  row.expiry_ms = decoder.Varint();
  const std::uint64_t flags = decoder.Varint();
  if (flags > kRowFlags) decoder.Fail();
  row.flags = static_cast<std::uint32_t>(flags);
  row.replaced = (flags & kRowReplaces) != 0 ? DecodeVersion(decoder) : Version{};
  const auto number = [&decoder] { return static_cast<std::int64_t>(decoder.Varint()); };
  row.revisions = {};
  if ((flags & kRowRevisions) != 0) row.revisions = {number(), number(), number(), number()};
  row.refreshed = (flags & kRowRefreshed) != 0 ? DecodeVersion(decoder) : Version{};
  row.seen = (flags & kRowSeen) != 0 ? decoder.Bytes() : std::string_view();
  row.late_rank = (flags & kRowLate) != 0 ? decoder.Bytes() : std::string_view();
  if (row.is_stub() && !row.tombstone()) return false;
  row.value = decoder.Rest();
  if (row.tombstone() && (!row.value.empty() || row.expiry_ms != 0)) return false;
  return decoder.ok() && row.version != Version{};
}

bool AppendRowSummary(std::string_view key, std::string_view stored, std::string& summary) {
  RowView row;
  if (!DecodeRow(stored, row)) return false;
  Encoder encoder(summary);
  encoder.U64(DigestOfMapRow(Table::kRow, key, stored));
  encoder.Varint(row.value.size());
  encoder.Raw(stored.substr(0, stored.size() - row.value.size()));
  return true;
}

bool DecodeRowSummary(std::string_view bytes, RowSummary& summary) {
  Decoder decoder(bytes);
  summary.digest = decoder.U64();
  summary.value_bytes = decoder.Varint();
  return DecodeRow(decoder.Rest(), summary.row) && summary.row.value.empty();
}

std::string TombstoneKey(const Version& version, std::string_view key) {
  std::string out;
  out.reserve(16 + key.size());
  Encoder encoder(out);
  encoder.BigU32(version.era);
  encoder.BigU64(version.ord);
  encoder.BigU32(version.origin);
  encoder.Raw(key);
  return out;
}

bool DecodeTombstoneKey(std::string_view bytes, Version& version, std::string_view& key) {
  Decoder decoder(bytes);
  version.era = decoder.BigU32();
  version.ord = decoder.BigU64();
  const std::uint32_t origin = decoder.BigU32();
  version.origin = static_cast<decltype(version.origin)>(origin);
  key = decoder.Rest();
  return decoder.ok() && version.origin == origin;
}

std::string ExpiryKey(std::uint64_t expiry_ms, std::string_view key) {
  std::string out;
  out.reserve(8 + key.size());
  Encoder encoder(out);
  encoder.BigU64(expiry_ms);
  encoder.Raw(key);
  return out;
}

bool DecodeExpiryKey(std::string_view bytes, std::uint64_t& expiry_ms, std::string_view& key) {
  Decoder decoder(bytes);
  expiry_ms = decoder.BigU64();
  key = decoder.Rest();
  return decoder.ok() && expiry_ms != 0;
}

void AppendOrdered(std::uint64_t number, std::string& out) {
  int width = 0;
  while (width < 8 && (number >> (8 * width)) != 0) ++width;
  out.push_back(static_cast<char>(width));
  for (int i = width - 1; i >= 0; --i) out.push_back(static_cast<char>((number >> (8 * i)) & 0xff));
}

std::uint64_t TakeOrdered(Decoder& decoder) {
  const std::uint8_t width = decoder.U8();
  if (width > 8) decoder.Fail();
  std::uint64_t number = 0;
  for (int i = 0; i < width && decoder.ok(); ++i) {
    const std::uint8_t byte = decoder.U8();
    if (i == 0 && byte == 0) decoder.Fail();
    number = (number << 8) | byte;
  }
  return decoder.ok() ? number : 0;
}

}  // namespace quorate
