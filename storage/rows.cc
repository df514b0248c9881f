#include "storage/rows.h"

#include <limits>
#include <utility>

#include "engine/base/bytes.h"
#include "engine/raft/codec.h"
#include "storage/keys.h"

namespace quorate {

std::uint32_t SealFor(std::string_view key, std::string_view content, std::uint32_t seed) {
  return Crc32c(content, Crc32c(key, seed));
}

std::uint32_t SeedOf(const Identity& identity) {
  return Crc32c(EncodeIdentity(identity), kIdentitySeed);
}

std::string Seal(std::string_view key, std::string content, std::uint32_t seed) {
  const std::uint32_t crc = SealFor(key, content, seed);
  Encoder(content).U32(crc);
  return content;
}

std::optional<std::string_view> Unseal(std::string_view key, std::string_view value,
                                       std::uint32_t seed) {
  if (value.size() < kSealBytes) return std::nullopt;
  const std::string_view content = value.substr(0, value.size() - kSealBytes);
  if (SealOf(value) != SealFor(key, content, seed)) return std::nullopt;
  return content;
}

std::uint32_t SealOf(std::string_view value) {
  REQUIRE(value.size() >= kSealBytes);
  return Decoder(value.substr(value.size() - kSealBytes)).U32();
}

std::string EncodeIdentity(const Identity& identity, std::uint8_t format) {
  std::string content;
  Encoder out(content);
  out.U8(format);
  out.U64(identity.cluster);
  out.U32(identity.node.value());
  out.U32(identity.incarnation.value());
  return content;
}

std::optional<IdentityRow> DecodeIdentity(std::string_view content) {
  Decoder in(content);
  IdentityRow row;
  row.format = in.U8();
  if (!in.ok()) return std::nullopt;
  if (row.format < kStoreFormat || row.format > kVersion8LogFormat) return row;
  row.identity.cluster = in.U64();
  row.identity.node = NodeId(in.U32());
  row.identity.incarnation = Incarnation(in.U32());
  if (!in.done()) return std::nullopt;
  return row;
}

std::string EncodeGroupList(const std::vector<GroupId>& groups) {
  std::string content;
  Encoder out(content);
  out.Varint(groups.size());
  for (const GroupId group : groups) out.U32(group.value());
  return content;
}

std::optional<std::vector<GroupId>> DecodeGroupList(std::string_view content) {
  Decoder in(content);
  const std::uint64_t count = in.CountOf(sizeof(GroupId::rep));
  std::vector<GroupId> groups;
  for (std::uint64_t i = 0; in.ok() && i < count; ++i) {
    const GroupId group(in.U32());
    if (!groups.empty() && group <= groups.back()) in.Fail();
    groups.push_back(group);
  }
  if (!in.done()) return std::nullopt;
  return groups;
}

std::string EncodeStartRow(const StartRow& row) {
  std::string content;
  Encoder out(content);
  out.U32(row.anchor);
  EncodeLogStart(row.start, out);
  return content;
}

std::optional<StartRow> DecodeStartRow(std::string_view content) {
  Decoder in(content);
  StartRow row;
  row.anchor = in.U32();
  row.start = DecodeLogStart(in);
  if (!in.done()) return std::nullopt;
  return row;
}

std::uint32_t AnchorOf(GroupId group, const LogStart& start, std::uint32_t seed) {
  std::string content;
  Encoder out(content);
  EncodeLogStart(start, out);
  return SealFor(GroupKey(LogTag::kStart, group), content, seed);
}

std::string EncodeTailRow(const TailRow& row) {
  std::string content;
  Encoder out(content);
  out.U32(row.chain);
  out.Varint(row.generation.value());
  out.Varint(row.last.value());
  return content;
}

std::optional<TailRow> DecodeTailRow(std::string_view content) {
  Decoder in(content);
  TailRow row;
  row.chain = in.U32();
  row.generation = Generation(in.Varint());
  row.last = Index(in.Varint());
  if (!in.done()) return std::nullopt;
  return row;
}

namespace {

void EncodePlace(const OriginPlace& place, Encoder& out) {
  out.Varint(place.seq.value());
  out.U64(place.stamp.value());
  out.U64(place.chain.value);
}
OriginPlace DecodePlace(Decoder& in) {
  OriginPlace place;
  place.seq = OriginSeq(in.Varint());
  place.stamp = Stamp(in.U64());
  place.chain = Digest{in.U64()};
  return place;
}

}  // namespace

std::string EncodeOrigins(const OriginsRow& all) {
  std::string content;
  Encoder out(content);
  out.Varint(all.acted.value());
  out.Varint(all.origins.size());
  for (const OriginRow& row : all.origins) {
    out.Varint(row.era);
    Encode(row.origin, out);
    EncodePlace(row.dropped, out);
    EncodePlace(row.last, out);
    out.U8(static_cast<std::uint8_t>((row.skipped ? 1 : 0) | (row.is_adopted ? 2 : 0)));
  }
  return content;
}

std::optional<OriginsRow> DecodeOrigins(std::string_view content) {
  constexpr std::size_t kLeastBytes = 37;
  Decoder in(content);
  OriginsRow all;
  all.acted = Index(in.Varint());
  std::vector<OriginRow>& rows = all.origins;
  const std::uint64_t count = in.CountOf(kLeastBytes);
  for (std::uint64_t i = 0; i < count && in.ok(); ++i) {
    OriginRow row;
    const std::uint64_t era = in.Varint();
    row.origin = DecodeWriter(in);
    if (era > std::numeric_limits<std::uint32_t>::max()) in.Fail();
    row.era = static_cast<std::uint32_t>(era);
    row.dropped = DecodePlace(in);
    row.last = DecodePlace(in);
    const std::uint8_t flags = in.U8();
    row.skipped = (flags & 1) != 0;
    row.is_adopted = (flags & 2) != 0;
    const bool ascends = rows.empty() || std::pair(rows.back().era, rows.back().origin) <
                                             std::pair(row.era, row.origin);
    if (!ascends || row.dropped.seq > row.last.seq || flags > 3) in.Fail();
    rows.push_back(row);
  }
  if (!in.done()) return std::nullopt;
  return all;
}

std::string EncodeOriginEntry(const OriginEntryRow& row) {
  std::string content;
  content.reserve(row.entry.payload.size() + 16 + kSealBytes);
  Encoder out(content);
  out.U64(row.chain.value);
  out.U64(row.entry.stamp.value());
  out.Raw(row.entry.payload.bytes());
  return content;
}

std::optional<OriginEntryRow> DecodeOriginEntry(std::string_view content) {
  Decoder in(content);
  OriginEntryRow row;
  row.chain = Digest{in.U64()};
  row.entry.stamp = Stamp(in.U64());
  const std::string_view payload = in.Rest();
  if (!in.ok()) return std::nullopt;
  row.entry.payload = Payload(std::string(payload));
  return row;
}

std::string EncodeEntryRow(std::uint32_t chain_before, const Entry& entry) {
  std::string content;
  content.reserve(entry.payload.size() + 32);  // chain, term, kind, length, seal
  Encoder out(content);
  out.U32(chain_before);
  EncodeEntry(entry, out);
  return content;
}

std::optional<EntryRow> DecodeEntryRow(std::string_view content) {
  Decoder in(content);
  EntryRow row;
  row.chain_before = in.U32();
  row.entry = DecodeEntry(in);
  if (!in.done()) return std::nullopt;
  return row;
}

}  // namespace quorate
