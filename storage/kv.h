// storage/kv.h — the thinnest leaf: an ordered map of byte strings with atomic batches.
//
// Model: keys in the order of their unsigned bytes. A batch is all or nothing. Writes are numbered by their
//   order; after a crash the map is as it was after some write at or after the last finished `Sync`: a suffix
//   of the later writes is lost, never a middle, never a part of one.
// Invariants: what a reader sees is one state between two batches; a pinned view never changes.
// Units: limits are in rows and in bytes of keys and values.
// Errors: DataLoss for bytes that are not what was written. Unavailable for a read that met an I/O error, and may work
//   later. Anything else means that the store failed. After a failed
//   `Write` or `Sync` every later one on the same handle fails too: what is on the disk is unknown until
//   the store is opened again.
// Threads: `Get`, `Scan` and views beside one writer, if the leaf says so.
#pragma once
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "engine/map_port.h"

namespace quorate {

struct KvPut {
  std::string key;
  std::string value;
  friend bool operator==(const KvPut&, const KvPut&) = default;
};
struct KvDelete {  // of an absent key: nothing
  std::string key;
  friend bool operator==(const KvDelete&, const KvDelete&) = default;
};
struct KvDeleteRange {  // every key with from <= key < to; empty or reversed: nothing
  std::string from;
  std::string to;
  friend bool operator==(const KvDeleteRange&, const KvDeleteRange&) = default;
};
using KvChange = std::variant<KvPut, KvDelete, KvDeleteRange>;
// In order: a later change of the same key wins.
using KvBatch = std::vector<KvChange>;

inline std::string_view FirstKeyOf(const KvChange& change) {
  if (const auto* const put = std::get_if<KvPut>(&change)) return put->key;
  if (const auto* const erase = std::get_if<KvDelete>(&change)) return erase->key;
  return std::get<KvDeleteRange>(change).from;
}

// A put or a delete whose bytes the caller keeps.
struct KvRowView {
  std::string_view key;
  std::optional<std::string_view> value;  // nullopt: a delete
  std::string_view suffix = {};           // is stored as the end of the value
};

struct KvRow {
  std::string key;
  std::string value;
  friend bool operator==(const KvRow&, const KvRow&) = default;
};
struct KvLimit {
  std::size_t rows = 0;   // at most so many; >= 1
  std::size_t bytes = 0;  // stop once so many bytes were read (at least one row)
};
struct KvPage {
  std::vector<KvRow> rows;  // by key, ascending
  bool more = false;        // the limit ended it, not the range
};

// Appends a few bytes that can stand for the row in `Lend`. false: the row has no summary.
using Summarizer =
    std::function<bool(std::string_view key, std::string_view value, std::string& summary)>;
// `value` is nullopt if the key is absent.
using TakeRow =
    absl::FunctionRef<void(std::string_view key, std::optional<std::string_view> value)>;

// Returns whether to continue. `is_verified` is for the visitor to set: it starts as false, and may be kept with the row.
using LentRowVisitor =
    absl::FunctionRef<bool(std::string_view key, std::string_view value, bool& is_verified)>;

// One step of a scrub, which reads a store's files back and verifies their checksums.
struct ScrubStep {
  std::size_t bytes = 0;   // that it read or rewrote
  bool ends_pass = false;  // the next step starts over
  absl::Status damage;     // found by this step, with the file and offset
};

class KvReader {
 public:
  virtual ~KvReader() = default;
  virtual absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const = 0;
  // Rows with from <= key < to; `to` nullopt = to the end.
  virtual absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                                      KvLimit limit) const = 0;
};

class Kv : public KvReader {
 public:
  // Applies the whole batch, or nothing. Readers see it at once; it is durable only after a `Sync`.
  virtual absl::Status Write(KvBatch batch) = 0;
  // The same for a batch of these ranges and then these rows. A store that keeps rows in memory copies each only once.
  virtual absl::Status WriteRows(std::span<const KvDeleteRange> ranges,
                                 std::span<const KvRowView> rows) {
    KvBatch batch(ranges.begin(), ranges.end());
    for (const KvRowView& row : rows) {
      if (row.value) {
        batch.emplace_back(KvPut{std::string(row.key), std::string(*row.value).append(row.suffix)});
      } else {
        batch.emplace_back(KvDelete{std::string(row.key)});
      }
    }
    return Write(std::move(batch));
  }
  // Everything written so far is durable when this returns OK.
  virtual absl::Status Sync() = 0;
  // Lets a store with a cache keep the summary of a row whose value it evicts.
  virtual void SetSummarizer(const Summarizer& /*summarizer*/) {}
  // As `MapPort::Lend`. It returns a summary if that is enough, and only that is in memory.
  virtual absl::StatusOr<LentRow> Lend(std::string_view key, ReadNeed /*need*/,
                                       std::string& copy) const {
    return LendCopy(Get(key), copy);
  }
  // Visits the first rows with from <= key < to, for as long as they are in memory. Otherwise as `MapPort::LendRows`.
  virtual bool LendRows(std::string_view /*from*/, std::string_view /*to*/,
                        WantedKeys /*is_wanted*/, LentRowVisitor /*visit*/) const {
    return false;
  }
  // A hint: these rows are about to be read.
  virtual void Prefetch(std::span<const std::string_view> /*keys*/, ReadNeed /*need*/) const {}
  // Reads ahead. It leaves out keys that it fails to read, and stops after about `max_bytes` of values.
  virtual void GetMany(std::span<const std::string_view> keys, std::size_t max_bytes,
                       TakeRow take) const {
    for (std::size_t i = 0, bytes = 0; i < keys.size() && bytes < max_bytes; ++i) {
      const absl::StatusOr<std::optional<std::string>> value = Get(keys[i]);
      if (!value.ok()) continue;
      bytes += value->has_value() ? (*value)->size() : 0;
      take(keys[i], *value);
    }
  }
  // Continues the scrub for about `max_bytes`. Rows that damage has destroyed stay unreadable until they are overwritten.
  virtual ScrubStep Scrub(std::size_t /*max_bytes*/) { return {.ends_pass = true, .damage = {}}; }
  // The damage that opening found and survived, with the file and offset. It stays set after the repair.
  virtual absl::Status damage() const { return absl::OkStatus(); }
  // Makes the store's second copy durable, if it has one. `Sync` updates that copy without syncing it.
  virtual absl::Status SyncMirror() { return absl::OkStatus(); }
  // What it keeps in memory until the next `Sync`, if it does.
  virtual std::size_t unsynced_bytes() const { return 0; }
  // Rows with from <= key < to as they are now, whatever is written later. Must not outlive the store.
  virtual absl::StatusOr<std::unique_ptr<KvReader>> Pin(
      std::string_view from, std::optional<std::string_view> to) const = 0;
};

}  // namespace quorate
