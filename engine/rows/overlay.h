// engine/rows/overlay.h — the rows of the map, under what was written before in the batch.
//
// Model: `RowOverlay` holds each row that the commands of one batch touched, read once from the map; later
//   commands see what earlier ones wrote. A tombstone is there for who merges, and absent for who decides a command; so is
//   a row that is over. `Flush` turns what differs
//   into map changes, those of Table::kTombstone and Table::kExpiry too, and keeps up digest, count and size.
// Invariants: keys passed in point into the entries
//   of the batch and outlive the overlay.
// Errors: a status from the map, or for stored bytes that are no row; the batch is then abandoned.
#pragma once
#include <cstdint>
#include <list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "engine/eventual/entry.h"
#include "engine/map_port.h"
#include "engine/options.h"
#include "engine/rows/key_index.h"
#include "engine/rows/meta.h"
#include "engine/rows/quota.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"

namespace quorate {

// What the commands of one entry have asked to delete, present or not. Late writes must not undo that.
struct RequestedDeletes {
  bool is_recording = false;
  bool has_range = false;
  std::vector<std::string_view> keys = {};
  std::vector<std::string_view> plain_keys = {};  // instead, of a command with a submitter

  void Add(std::string_view key) {
    if (is_recording) keys.push_back(key);
  }
  void AddRange() { has_range = is_recording; }
};

class RowOverlay {
 public:
  // Rows that were to be over by `date_ms` are.
  RowOverlay(const MapPort& map, const MapSpace& space, std::uint64_t date_ms = 0,
             std::uint64_t index_seed = 0)
      : map_(map), space_(space), date_ms_(date_ms), index_(index_seed ^ date_ms) {}

  class Slot {
   public:
    bool present() const { return kind_ == Kind::kRow; }
    Version version() const { return present() ? version_ : Version{}; }  // {} if absent
    // These two require that it was found with ReadNeed::kValue, or has been changed.
    std::optional<std::string_view> value() const {
      if (!present()) return std::nullopt;
      return std::string_view(stored()).substr(stored_.size() - value_bytes_);
    }
    // As the map has it or is to have it; empty if there is nothing.
    const std::string& stored() const {
      REQUIRE(!is_summary_);
      return stored_;
    }
    std::optional<std::size_t> value_bytes() const {
      return present() ? std::optional(value_bytes_) : std::nullopt;
    }
    // Of the row or of the tombstone; {} if there is neither.
    const Version& stored_version() const { return version_; }
    const Version& replaced() const { return replaced_; }
    std::string_view seen() const { return seen_; }
    // The stored row without its value and revisions. Its version is {} if there is none.
    RowView header() const {
      return {.version = version_,
              .expiry_ms = expiry_ms_,
              .flags = flags_ & ~kRowRevisions,
              .value = {},
              .replaced = replaced_,
              .refreshed = refreshed_,
              .seen = seen_,
              .late_rank = late_rank_};
    }
    RowRank rank() const { return {version_, refreshed_}; }
    Version changed_by() const { return std::max(version_, refreshed_); }
    std::uint64_t expiry_ms() const { return present() ? expiry_ms_ : 0; }
    // What it counts in the namespace's size, under this key.
    Size SizeUnder(std::string_view key) const {
      const bool has_value = kind_ == Kind::kRow || kind_ == Kind::kOver;
      return has_value ? SizeOfRow(key, value_bytes_) : Size{};
    }

   private:
    friend class RowOverlay;
    void CopyHeaderBytes(const RowView& row) {
      if (!row.seen.empty() || !seen_.empty()) seen_ = row.seen;
      if (!row.late_rank.empty() || !late_rank_.empty()) late_rank_ = row.late_rank;
    }

    enum class Kind : std::uint8_t { kNone, kRow, kTombstone, kOver };
    std::string_view key_;
    Kind kind_ = Kind::kNone;
    bool changed_ = false;
    bool has_undo_ = false;
    bool is_summary_ = false;       // `stored_` is empty, and `digest_was_` is known
    bool was_stored_ = false;       // in the map, once changed
    std::uint64_t digest_was_ = 0;  // in the map, once changed; 0 if it was not stored
    Version tombstone_was_;         // in the map, once changed; {} if none was stored
    std::uint64_t expiry_was_ = 0;  // in the map, once changed
    std::uint64_t expiry_ms_ = 0;
    Version version_;
    Version replaced_;
    Version refreshed_;
    std::uint32_t flags_ = 0;
    std::string seen_;
    std::string late_rank_;
    std::size_t value_bytes_ = 0;
    std::string stored_;
  };

  // Before the summaries of the rows that these writes replace are found.
  template <class Writes>
  void Prefetch(const Writes& writes) const {
    if (writes.size() < 2) return;
    absl::InlinedVector<std::string_view, 128> keys;
    for (const auto& write : writes) keys.push_back(write.key);
    PrefetchKeys({keys.data(), keys.size()}, ReadNeed::kSummary);
  }
  void PrefetchKeys(std::span<const std::string_view> keys, ReadNeed need) const {
    if (keys.size() > 1) map_.Prefetch(space_, keys, is_tracking_ ? ReadNeed::kValue : need);
  }
  // So many more keys are about to be found.
  void Reserve(std::size_t keys);
  // It will not be flushed, so it needs no digests of the rows that it finds.
  void NeverFlush() { is_flushed_ = false; }
  // The first present key with from <= key < to; `to` empty: no upper bound.
  absl::StatusOr<std::optional<std::string>> FirstKey(std::string_view from,
                                                      std::string_view to) const;
  // Visits the map's rows in that range until `visit` returns false; a deleted or expired one is not present.
  // `first_page`: how much it probably takes. The overlay's own changes are not seen.
  using Visitor =
      absl::FunctionRef<bool(std::string_view key, const RowView& row, bool is_present)>;
  absl::Status ForEachStored(std::string_view from, std::string_view to, MapLimit first_page,
                             Visitor visit) const;
  // The same for the first rows that are cached, without a copy; see `MapPort::LendRows`. The visitor needs only the size of a
  // value, and does not call the map. Returns the key from which to continue; nullopt if the range or the visitor has ended.
  std::optional<std::string> LendHeaders(std::string_view from, std::string_view to,
                                         WantedKeys is_wanted, Visitor visit) const;
  // The stored row as of now, without keeping it; empty if there is none. Valid until the next call of the overlay or the map.
  absl::StatusOr<std::string_view> Peek(std::string_view key, std::string& copy) const;
  // For a merged walk over the stored and the changed rows.
  absl::StatusOr<MapPage> ScanStored(std::string_view from, std::optional<std::string_view> to,
                                     MapLimit limit) const {
    return map_.Scan(space_, Table::kRow, from, to, limit);
  }
  std::optional<PendingRow> FirstPending(std::string_view from) const;
  const MapPort& map() const { return map_; }
  const MapSpace& space() const { return space_; }

  // A row as it was before its first change while the overlay was tracking.
  struct Undo {
    std::string_view key;
    Slot* slot = nullptr;
    std::string stored;
    bool was_present = false;
  };
  void Track(bool is_tracking) {
    if (!std::exchange(is_tracking_, is_tracking)) undo_.clear();
  }
  bool is_tracking() const { return is_tracking_; }
  // In the order of the first changes. Valid until the next `Track`.
  std::span<Undo> EndTracking();

  // Frees the rows that were only read.
  void ForgetUnchanged();
  std::uint64_t date_ms() const { return date_ms_; }
  // The row as of now. Valid until the next `Find`. A summary may spare the store a read from its disk.
  absl::StatusOr<Slot*> Find(std::string_view key, ReadNeed need = ReadNeed::kValue);
  // All need the slot that `Find(key)` returned last.
  void Put(std::string_view key, Slot& slot, const Version& version, std::string_view value,
           std::uint64_t expiry_ms);
  // As it stands: a row or a tombstone.
  void Store(std::string_view key, Slot& slot, const RowView& row);
  // Leaves nothing there, no tombstone either.
  void Delete(std::string_view key, Slot& slot);
  RequestedDeletes& deletes() { return deletes_; }

  // It is later now. Requires: not earlier.
  void AdvanceTo(std::uint64_t date_ms);
  // Keys of the rows that are over after `after_ms` and by `upto_ms`, by expiry, at most so many.
  absl::StatusOr<std::vector<std::string>> OverWithin(std::uint64_t after_ms, std::uint64_t upto_ms,
                                                      std::size_t most) const;
  // The same of those with from <= key < to in Table::kExpiry; `to` empty: to the end. The map has none before `first`.
  absl::StatusOr<std::vector<std::string>> OverBetween(std::string_view from, std::string_view to,
                                                       std::size_t most,
                                                       std::string_view first = {}) const;

  // By how much the rows are larger than those in the map.
  const Size& growth() const { return growth_; }
  // Calls `act(key, slot)` for each row that was changed.
  template <class Act>
  void ForEachChanged(const Act& act) const {
    for (const Slot* const slot : slots_) {
      if (slot->changed_) act(slot->key_, *slot);
    }
  }

  // Appends the changes; keeps up what `meta` says of the rows: digest, count, size. The overlay is empty afterwards.
  void Flush(std::vector<MapChange>& changes, KvMeta& meta);

 private:
  Slot& NewSlot(std::string_view key);
  absl::Status Load(ReadNeed need, Slot& slot) const;
  void Take(const RowView& row, Slot& slot) const;
  void BeforeChange(std::string_view key, Slot& slot);
  void BeforeFirstChange(std::string_view key, Slot& slot);
  const absl::btree_map<std::string_view, const Slot*>& Ordered() const;

  const MapPort& map_;
  const MapSpace& space_;
  std::uint64_t date_ms_;
  std::vector<std::vector<Slot>> blocks_;  // none grows beyond its capacity, so slots stay in place
  std::vector<Slot*> slots_;               // in the order of their first use
  std::vector<Slot*> free_slots_;
  bool is_flushed_ = true;
  KeyIndex<Slot*> index_;
  // The changed slots in key order, kept from the first FirstKey on.
  mutable std::optional<absl::btree_map<std::string_view, const Slot*>> ordered_;
  Size growth_;
  bool is_tracking_ = false;
  std::vector<Undo> undo_;
  RequestedDeletes deletes_;
};

}  // namespace quorate
