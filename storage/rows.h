// storage/rows.h — what stands in the rows of a store, and how it is known to be what was written.
//
// Model: a row is *sealed*: its value ends with a CRC over the store's identity (as seed), its key and its
//   content, so that a row from another place or another store does not pass. An entry's content begins with
//   the CRC of the entry before it; the CRC of an entry so stands for the whole log up to it.
// Errors: nullopt, or a failed decoder, for bytes that are not what was written.
// Stored: do not change a layout.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "engine/record.h"
#include "storage/keys.h"

namespace quorate {

// What the CRCs of a store start from.
std::uint32_t SeedOf(const Identity& identity);
// Of the identity rows themselves.
inline constexpr std::uint32_t kIdentitySeed = 0x51554f52u;

inline constexpr std::size_t kSealBytes = 4;
std::string Seal(std::string_view key, std::string content, std::uint32_t seed);
// What `Seal` appends.
std::uint32_t SealFor(std::string_view key, std::string_view content, std::uint32_t seed);
// The content; nullopt if the value was not sealed so under this key.
std::optional<std::string_view> Unseal(std::string_view key, std::string_view value,
                                       std::uint32_t seed);
// The CRC at the end of a sealed value.
std::uint32_t SealOf(std::string_view value);

// Format and identity; the identity row of both stores.
std::string EncodeIdentity(const Identity& identity, std::uint8_t format = kStoreFormat);
struct IdentityRow {
  std::uint8_t format = 0;
  Identity identity;  // only of a format that is known
};
std::optional<IdentityRow> DecodeIdentity(std::string_view content);

// Groups that exist, ascending.
std::string EncodeGroupList(const std::vector<GroupId>& groups);
std::optional<std::vector<GroupId>> DecodeGroupList(std::string_view content);

struct StartRow {
  LogStart start;
  std::uint32_t anchor = 0;  // check value that stands before the first entry
};
std::string EncodeStartRow(const StartRow& row);
std::optional<StartRow> DecodeStartRow(std::string_view content);
// The check value that stands before the first entry of a log that was just reset to `start`.
std::uint32_t AnchorOf(GroupId group, const LogStart& start, std::uint32_t seed);

struct TailRow {
  Generation generation;
  Index last;
  std::uint32_t chain = 0;  // check value of the entry at `last`; the anchor if there is none
};
std::string EncodeTailRow(const TailRow& row);
std::optional<TailRow> DecodeTailRow(std::string_view content);

// How far an origin's log goes in an era. The chain of its last entry stands for all of them.
struct OriginRow {
  std::uint32_t era = 0;
  WriterId origin;
  OriginPlace dropped;
  OriginPlace last;
  bool skipped = false;     // a state is to stand for some of what was dropped
  bool is_adopted = false;  // from format 4 on
};
struct OriginsRow {
  Index acted;                     // of the last ActInMode; 0 = none
  std::vector<OriginRow> origins;  // all of the group, ascending in era and origin
};
std::string EncodeOrigins(const OriginsRow& row);
std::optional<OriginsRow> DecodeOrigins(std::string_view content);

// An entry of an origin's log, and the chain after it.
struct OriginEntryRow {
  Digest chain;
  OriginEntry entry;
};
std::string EncodeOriginEntry(const OriginEntryRow& row);
std::optional<OriginEntryRow> DecodeOriginEntry(std::string_view content);

std::string EncodeEntryRow(std::uint32_t chain_before, const Entry& entry);
struct EntryRow {
  std::uint32_t chain_before = 0;
  Entry entry;
};
std::optional<EntryRow> DecodeEntryRow(std::string_view content);

}  // namespace quorate
