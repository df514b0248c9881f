// storage/keys.h — the key grammar of both stores.
//
// Model: a key is a tag, then numbers, then (in the map) the table and the row's own key. Numbers are written so
//   that they sort as they count: one byte that says how many follow, then those, big-endian, without leading
//   zeros; small numbers make short keys.
//
//     log:  01              identity and format       map:  01                          identity and format
//           02              last boot                       10 group generation table key   row
//           03              list of groups                  11 group generation table key   row of Table::kChanges
//           04              time floor (format 3)
//           05              removed from the cluster (format 4)
//           06              watermarks of earlier boots (format 7); row 02 then also has the last boot's count
//           10 group        hard state
//           11 group        start
//           12 group        tail
//           13 group        origins, and the mode acted in
//           14 group        outline: terms and configurations of the entries (format 4)
//           20 group generation index   entry
//           21 group era origin [ff boot] number   entry of an origin's log; a boot ID from format 7 on
//
// Invariants: one key has one spelling; the parts of a key are found again (`Parse…`).
// Errors: `Parse…` returns nullopt for bytes that are no such key.
// Stored: do not renumber; a change of the grammar is a change of `kStoreFormat`.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "engine/base/writer_id.h"
#include "engine/map_port.h"

namespace quorate {

inline constexpr std::uint8_t kStoreFormat = 2;
// Formats of a log store. It reads all from kStoreFormat on, and its first write raises it to this one.
inline constexpr std::uint8_t kBaseLogFormat = 7;
// The same layout, from cluster version 8. Release 0.6.0 refuses it.
inline constexpr std::uint8_t kVersion8LogFormat = 8;

enum class LogTag : std::uint8_t {  // stored: do not renumber
  kIdentity = 0x01,
  kBoot = 0x02,
  kGroups = 0x03,
  kTimeFloor = 0x04,
  kRemoved = 0x05,
  kPastBoots = 0x06,
  kHardState = 0x10,
  kStart = 0x11,
  kTail = 0x12,
  kOrigins = 0x13,
  kOutline = 0x14,
  kEntry = 0x20,
  kOriginEntry = 0x21,
};
enum class MapTag : std::uint8_t {  // stored: do not renumber
  kIdentity = 0x01,
  kRow = 0x10,
  kChange = 0x11,  // after all other rows, so that its files overlap none of theirs
};

std::string StoreKey(LogTag tag);  // kIdentity, kBoot, kGroups
// kHardState, kStart, kTail, kOrigins, kOutline; the others: what every entry's key of the group begins with.
std::string GroupKey(LogTag tag, GroupId group);
std::string EntryKey(GroupId group, Generation generation, Index index);
// What the keys of all entries of an era begin with.
std::string EraPrefix(GroupId group, std::uint32_t era);
std::string OriginEntryKey(GroupId group, std::uint32_t era, WriterId origin, OriginSeq seq);

struct LogKey {
  LogTag tag;
  GroupId group;          // from kHardState on
  Generation generation;  // kEntry
  Index index;            // kEntry
  std::uint32_t era = 0;  // kOriginEntry, and so on
  WriterId origin = {};
  OriginSeq seq = {};
  friend bool operator==(const LogKey&, const LogKey&) = default;
};
std::optional<LogKey> ParseLogKey(std::string_view key);

std::string MapIdentityKey();
// What the keys of the space begin with, except those of Table::kChanges.
std::string SpacePrefix(const MapSpace& space);
std::string TablePrefix(const MapSpace& space, Table table);
// The least key that is greater than every key with this prefix. Requires: a prefix that is not all 0xff.
std::string AfterPrefix(std::string prefix);
std::optional<MapSpace> ParseMapSpace(std::string_view key);
// The start of the key that names its table. Empty: the key is not a row's.
std::string_view TablePrefixOf(std::string_view key);

inline bool IsChangeKey(std::string_view key) {
  return key.starts_with(static_cast<char>(MapTag::kChange));
}
// In Table::kChanges, the keys with the same first byte form a *run*. This is what they begin with; empty for other keys.
std::string_view ChangeRunOf(std::string_view key);
// Whether it belongs to a history's spans. Such rows are written once, read rarely, and deleted by range.
bool IsSpanKey(std::string_view key);
// Whether that is true of all keys from `from` up to `to`.
bool IsSpanRange(std::string_view from, std::string_view to);

}  // namespace quorate
