// engine/map_port.h — the port to the state store. It is apart from ports.h, because its users need no inputs or effects.
#pragma once
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "engine/base/strong.h"

namespace quorate {

// Which tables a group's derived state has. Stored: do not renumber.
enum class Table : std::uint8_t {
  kMeta = 1,
  kRow = 2,
  kSession = 3,
  kSessionReply = 4,
  kTombstone = 5,  // where the rows are that say "deleted", by version
  kExpiry = 6,     // where the rows are that will be over one day, by that day
  kLost = 7,       // this node's conflict records (kv/conflict_log.h): no part of the state
  // These three hold a history (history/table.h).
  kHistory = 8,       // leases, spans, and the changes from before the spans
  kChanges = 9,       // written and deleted in key order
  kChangeIndex = 10,  // finds them by key
  kLate = 11,         // delete markers and the late list (late/table.h)
};
inline bool IsHistoryTable(Table table) {
  return table >= Table::kHistory && table <= Table::kChangeIndex;
}

// One group's derived state in one filling. Generations of a group never share rows.
struct MapSpace {
  GroupId group;
  Generation generation;
  friend constexpr auto operator<=>(const MapSpace&, const MapSpace&) = default;
};
struct MapRow {
  std::string key;
  std::string value;
  friend bool operator==(const MapRow&, const MapRow&) = default;
};
struct MapChange {
  Table table;
  std::string key;
  std::optional<std::string> value;  // nullopt = delete
  // Not empty: it deletes all keys from `key` up to this one. Such changes come first in their batch.
  std::string end = {};
};
struct MapLimit {
  std::size_t rows = 0;  // at most so many; >= 1
  std::size_t bytes =
      0;  // stop once this many bytes of keys and values were read (at least one row)
};
struct MapPage {
  std::vector<MapRow> rows;  // by key, ascending
  bool more = false;         // the limit ended it, not the range
};

// The start of a range that may be damaged. The keys from `end` up to `next` are unreadable.
struct ReadablePage {
  std::vector<MapRow> rows;         // all those before `end`
  std::optional<std::string> end;   // nullopt: the end of the range
  std::optional<std::string> next;  // where to continue; nullopt: the end of the range
};

using WantedKeys = absl::FunctionRef<bool(std::string_view key)>;
inline bool AnyKey(std::string_view /*key*/) { return true; }

// A *summary* (rows/row.h) is a row without its value. It is enough to replace or delete the row.
enum class ReadNeed : std::uint8_t { kValue, kSummary };
// The bytes are valid until the next call of the store.
struct LentRow {
  std::optional<std::string_view> bytes;  // nullopt: absent
  bool is_summary = false;
};
// For a row that is not in the store's memory: `copy` takes its bytes.
inline absl::StatusOr<LentRow> LendCopy(absl::StatusOr<std::optional<std::string>> read,
                                        std::string& copy) {
  if (!read.ok()) return read.status();
  std::optional<std::string>& row = *read;
  if (!row) return LentRow{};
  return LentRow{copy = std::move(*row)};
}

// Of a read: the disk has failed to deliver the bytes, which may be intact. Bytes that are wrong are DataLoss.
inline bool IsReadError(const absl::Status& status) { return absl::IsUnavailable(status); }

// Reads one space: of the live map, or of a pinned state of it.
class MapReader {
 public:
  virtual ~MapReader() = default;
  virtual absl::StatusOr<std::optional<std::string>> Get(Table table,
                                                         std::string_view key) const = 0;
  // Rows with from <= key < to; `to` nullopt = to the table's end.
  virtual absl::StatusOr<MapPage> Scan(Table table, std::string_view from,
                                       std::optional<std::string_view> to,
                                       MapLimit limit) const = 0;
};

// Derived state: an ordered map, each batch all or nothing, no sync of its own. After a crash it is as it
// was at some batch at or after the last finished flush, a prefix in the order of writing.
class MapPort {
 public:
  virtual ~MapPort() = default;
  virtual absl::StatusOr<std::optional<std::string>> Get(const MapSpace& space, Table table,
                                                         std::string_view key) const = 0;
  virtual absl::StatusOr<MapPage> Scan(const MapSpace& space, Table table, std::string_view from,
                                       std::optional<std::string_view> to,
                                       MapLimit limit) const = 0;
  // As `Scan`, but damage ends the page instead of failing it. By default the store cannot tell where damage is.
  virtual absl::StatusOr<ReadablePage> ScanReadable(const MapSpace& space, Table table,
                                                    std::string_view from,
                                                    std::optional<std::string_view> to,
                                                    MapLimit limit) const {
    absl::StatusOr<MapPage> page = Scan(space, table, from, to, limit);
    if (absl::IsDataLoss(page.status())) return ReadablePage{{}, std::string(from), std::nullopt};
    if (!page.ok()) return page.status();
    std::optional<std::string> end;
    if (page->more) end = page->rows.back().key + '\0';
    return ReadablePage{std::move(page->rows), end, end};
  }
  // Of Table::kRow. For ReadNeed::kSummary the store chooses which of the two it returns, so no result may depend on that.
  // It may put the bytes into `copy`.
  virtual absl::StatusOr<LentRow> Lend(const MapSpace& space, std::string_view key,
                                       ReadNeed /*need*/, std::string& copy) const {
    return LendCopy(Get(space, Table::kRow, key), copy);
  }
  // Visits the first rows of a range of Table::kRow (`to` empty: no upper bound), for as long as they are in memory and intact, and
  // `visit` returns true. `Scan` gives the rest. A row's checksum is verified only the first time, so use no more than its header.
  // It may skip the keys that `is_wanted` refuses. Returns whether it has reached the end of the range.
  using RowVisitor = absl::FunctionRef<bool(std::string_view key, std::string_view stored)>;
  virtual bool LendRows(const MapSpace& /*space*/, std::string_view /*from*/,
                        std::string_view /*to*/, WantedKeys /*is_wanted*/,
                        RowVisitor /*visit*/) const {
    return false;
  }
  // A hint, without any effect that could be seen: these rows of Table::kRow are about to be read.
  virtual void Prefetch(const MapSpace& /*space*/, std::span<const std::string_view> /*keys*/,
                        ReadNeed /*need*/) const {}
  // Changes of one space in one atomic batch; a later change of the same key wins.
  virtual absl::Status Write(const MapSpace& space, std::span<const MapChange> changes) = 0;
  // Removes every row of the space.
  virtual absl::Status Drop(const MapSpace& space) = 0;
  // The spaces that hold at least one row, ascending.
  virtual absl::StatusOr<std::vector<MapSpace>> Spaces() const = 0;
  // The space as it is now, whatever is written later.
  virtual absl::StatusOr<std::unique_ptr<MapReader>> Pin(const MapSpace& space) const = 0;
  // Starts making everything written so far durable. The driver reports the end by Host::OnMapFlushed.
  virtual void StartFlush(PortRequest id) = 0;
};

}  // namespace quorate
