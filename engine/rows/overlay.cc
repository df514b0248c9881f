#include "engine/rows/overlay.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "engine/rows/scan.h"

namespace quorate {
namespace {

constexpr std::size_t kMaxBlockSlots = 256;

}  // namespace

absl::StatusOr<RowOverlay::Slot*> RowOverlay::Find(std::string_view key, ReadNeed need) {
  const bool needs_value = need == ReadNeed::kValue || is_tracking_;  // for the undo record
  bool is_new = false;
  Slot* const slot = index_.FindOrAdd(key, [&] {
    is_new = true;
    return &NewSlot(key);
  });
  if (!is_new && !(needs_value && slot->is_summary_)) return slot;
  SOMETIMES(!is_new, "kv.value_read_after_summary");
  if (absl::Status loaded = Load(needs_value ? ReadNeed::kValue : need, *slot); !loaded.ok())
    return loaded;
  return slot;
}

void RowOverlay::Reserve(std::size_t keys) {
  index_.Reserve(keys);
  const bool has_space = !blocks_.empty() && blocks_.back().size() < blocks_.back().capacity();
  if (keys > 0 && !has_space) blocks_.emplace_back().reserve(std::min(keys, kMaxBlockSlots));
  if (slots_.empty()) slots_.reserve(keys);
}

RowOverlay::Slot& RowOverlay::NewSlot(std::string_view key) {
  if (!free_slots_.empty()) {
    slots_.push_back(free_slots_.back());
    free_slots_.pop_back();
  } else {
    if (blocks_.empty() || blocks_.back().size() == blocks_.back().capacity())
      blocks_.emplace_back().reserve(std::min(slots_.size() + 1, kMaxBlockSlots));
    slots_.push_back(&blocks_.back().emplace_back());
  }
  slots_.back()->key_ = key;
  return *slots_.back();
}

absl::Status RowOverlay::Load(ReadNeed need, Slot& slot) const {
  std::string copy;
  const absl::StatusOr<LentRow> lent = map_.Lend(space_, slot.key_, need, copy);
  if (!lent.ok()) return lent.status();
  const std::optional<std::string_view> stored = lent->bytes;
  slot.kind_ = Slot::Kind::kNone;
  slot.is_summary_ = stored && need == ReadNeed::kSummary;
  if (!stored) return absl::OkStatus();
  RowSummary summary;
  if (lent->is_summary) {
    const bool is_summary = DecodeRowSummary(*stored, summary);
    INVARIANT(is_summary);
  } else if (!DecodeRow(*stored, summary.row)) {
    return absl::DataLossError("a stored row is malformed");
  }
  Take(summary.row, slot);
  slot.CopyHeaderBytes(summary.row);
  if (lent->is_summary) {
    slot.value_bytes_ = summary.value_bytes;
    slot.digest_was_ = summary.digest;
  } else if (!slot.is_summary_) {
    slot.stored_ = *stored;
  } else if (is_flushed_) {
    slot.digest_was_ = DigestOfMapRow(Table::kRow, slot.key_, *stored);
  }
  return absl::OkStatus();
}

absl::Status RowOverlay::ForEachStored(std::string_view from, std::string_view to,
                                       MapLimit first_page, Visitor visit) const {
  if (!to.empty() && to <= from) return absl::OkStatus();
  const auto take = [&](const MapRow& stored) -> absl::StatusOr<ScanStep> {
    RowView row;
    if (!DecodeRow(stored.value, row)) return absl::DataLossError("a stored row is malformed");
    const bool is_absent = row.tombstone() || IsOver(row.expiry_ms, date_ms_);
    return visit(stored.key, row, !is_absent) ? ScanStep::kGoOn : ScanStep::kStop;
  };
  // Pages grow, for a long run of tombstones. Larger ones would read many rows in vain. A range gives up after 1,000
  // tombstones, which three of these reach together with the smaller ones.
  constexpr std::size_t kMaxGrownRows = 280;
  const std::size_t max_rows = std::clamp(first_page.rows, kMaxGrownRows, kScanPage.rows);
  MapLimit page = first_page;
  const auto scan_page = [&](const std::string& start) {
    const MapLimit grown{std::min(4 * page.rows, max_rows),
                         std::min(4 * page.bytes, kScanPage.bytes)};
    return map_.Scan(space_, Table::kRow, start, to.empty() ? std::nullopt : std::optional(to),
                     std::exchange(page, grown));
  };
  return ScanPages(from, scan_page, take);
}

std::optional<std::string> RowOverlay::LendHeaders(std::string_view from, std::string_view to,
                                                   WantedKeys is_wanted, Visitor visit) const {
  if (!to.empty() && to <= from) return std::nullopt;
  std::string next(from);
  bool is_done = false;
  const auto take = [&](std::string_view key, std::string_view stored) {
    RowView row;
    if (!DecodeRow(stored, row)) return false;
    is_done = !visit(key, row, !row.tombstone() && !IsOver(row.expiry_ms, date_ms_));
    next.assign(key).push_back('\0');
    return !is_done;
  };
  if (map_.LendRows(space_, from, to, is_wanted, take) || is_done) return std::nullopt;
  return next;
}

absl::StatusOr<std::optional<std::string>> RowOverlay::FirstKey(std::string_view from,
                                                                std::string_view to) const {
  std::optional<std::string> first;
  const auto visit = [&](std::string_view key, const RowView& /*row*/, bool is_present) {
    const Slot* const slot = is_present ? index_.Find(key) : nullptr;
    if (is_present && (slot == nullptr || slot->present())) first = key;
    return !first;
  };
  // The first row is usually present.
  if (const std::optional<std::string> rest = LendHeaders(from, to, AnyKey, visit)) {
    const absl::Status scanned = ForEachStored(*rest, to, {.rows = 4, .bytes = 4096}, visit);
    if (!scanned.ok()) return scanned;
  }
  for (auto slot = Ordered().lower_bound(from); slot != ordered_->end(); ++slot) {
    if (first ? slot->first >= *first : !to.empty() && slot->first >= to) break;
    if (slot->second->present()) return std::string(slot->first);
  }
  return first;
}

const absl::btree_map<std::string_view, const RowOverlay::Slot*>& RowOverlay::Ordered() const {
  if (!ordered_) {
    ordered_.emplace();
    ForEachChanged(
        [this](std::string_view key, const Slot& slot) { ordered_->emplace(key, &slot); });
  }
  return *ordered_;
}

std::optional<PendingRow> RowOverlay::FirstPending(std::string_view from) const {
  const auto first = Ordered().lower_bound(from);
  if (first == ordered_->end()) return std::nullopt;
  if (first->second->kind_ == Slot::Kind::kNone) return PendingRow{first->first, std::nullopt};
  return PendingRow{first->first, first->second->stored_};
}

absl::StatusOr<std::string_view> RowOverlay::Peek(std::string_view key, std::string& copy) const {
  const Slot* const own = slots_.empty() ? nullptr : index_.Find(key);
  if (own != nullptr && !own->is_summary_) return std::string_view(own->stored_);
  const absl::StatusOr<LentRow> lent = map_.Lend(space_, key, ReadNeed::kValue, copy);
  if (!lent.ok()) return lent.status();
  if (lent->bytes == std::string_view()) return absl::DataLossError("a stored row is malformed");
  return lent->bytes.value_or("");
}

std::span<RowOverlay::Undo> RowOverlay::EndTracking() {
  if (!std::exchange(is_tracking_, false)) return {};
  for (const Undo& one : undo_) one.slot->has_undo_ = false;
  return undo_;
}

void RowOverlay::ForgetUnchanged() {
  index_.Clear();
  for (Slot* const slot : std::exchange(slots_, {})) {
    if (slot->changed_) {
      slots_.push_back(index_.FindOrAdd(slot->key_, [slot] { return slot; }));
      continue;
    }
    std::exchange(*slot, {});  // an assignment would keep the memory of its strings
    free_slots_.push_back(slot);
  }
}

// What `slot.stored_` holds.
void RowOverlay::Take(const RowView& row, Slot& slot) const {
  slot.kind_ = row.tombstone()                   ? Slot::Kind::kTombstone
               : IsOver(row.expiry_ms, date_ms_) ? Slot::Kind::kOver
                                                 : Slot::Kind::kRow;
  slot.expiry_ms_ = row.expiry_ms;
  slot.version_ = row.version;
  slot.replaced_ = row.replaced;
  slot.refreshed_ = row.refreshed;
  slot.flags_ = row.flags;
  slot.value_bytes_ = row.value.size();
}

// It may take the slot's bytes.
void RowOverlay::BeforeChange(std::string_view key, Slot& slot) {
  const bool needs_undo = is_tracking_ && !std::exchange(slot.has_undo_, true);
  REQUIRE(!needs_undo || !slot.is_summary_);
  growth_ -= slot.SizeUnder(key);
  if (!slot.changed_) BeforeFirstChange(key, slot);
  if (needs_undo) undo_.push_back({key, &slot, std::exchange(slot.stored_, {}), slot.present()});
}

// The map's own row leaves the digest only once, however often the batch writes it.
void RowOverlay::BeforeFirstChange(std::string_view key, Slot& slot) {
  slot.changed_ = true;
  if (ordered_) ordered_->emplace(key, &slot);
  slot.was_stored_ = slot.kind_ != Slot::Kind::kNone;
  SOMETIMES(slot.is_summary_, "kv.replaced_by_summary");
  if (!std::exchange(slot.is_summary_, false) && slot.was_stored_)
    slot.digest_was_ = DigestOfMapRow(Table::kRow, key, slot.stored_);
  if (slot.kind_ == Slot::Kind::kTombstone) slot.tombstone_was_ = slot.changed_by();
  slot.expiry_was_ = slot.expiry_ms_;
}

void RowOverlay::Put(std::string_view key, Slot& slot, const Version& version,
                     std::string_view value, std::uint64_t expiry_ms) {
  Store(key, slot, {.version = version, .expiry_ms = expiry_ms, .flags = 0, .value = value});
}

void RowOverlay::Store(std::string_view key, Slot& slot, const RowView& row) {
  std::string stored = EncodeRow(row);  // `row` may point into the slot
  slot.CopyHeaderBytes(row);
  BeforeChange(key, slot);
  slot.stored_ = std::move(stored);
  Take(row, slot);
  growth_ += slot.SizeUnder(key);
}

void RowOverlay::Delete(std::string_view key, Slot& slot) {
  BeforeChange(key, slot);
  slot.kind_ = Slot::Kind::kNone;
  slot.version_ = Version{};
  slot.replaced_ = Version{};
  slot.refreshed_ = Version{};
  slot.seen_.clear();
  slot.late_rank_.clear();
  std::string().swap(slot.stored_);
  slot.value_bytes_ = 0;
  slot.expiry_ms_ = 0;
}

void RowOverlay::AdvanceTo(std::uint64_t date_ms) {
  REQUIRE(date_ms >= date_ms_);
  date_ms_ = date_ms;
  for (Slot* const slot : slots_) {
    if (slot->kind_ == Slot::Kind::kRow && IsOver(slot->expiry_ms_, date_ms))
      slot->kind_ = Slot::Kind::kOver;
  }
}

// What the batch has changed is not in the map yet.
absl::StatusOr<std::vector<std::string>> RowOverlay::OverWithin(std::uint64_t after_ms,
                                                                std::uint64_t upto_ms,
                                                                std::size_t most) const {
  if (after_ms >= upto_ms) return std::vector<std::string>();
  const bool ends = upto_ms < std::numeric_limits<std::uint64_t>::max();
  return OverBetween(ExpiryKey(after_ms + 1, {}), ends ? ExpiryKey(upto_ms + 1, {}) : std::string(),
                     most);
}

absl::StatusOr<std::vector<std::string>> RowOverlay::OverBetween(std::string_view from,
                                                                 std::string_view to,
                                                                 std::size_t most,
                                                                 std::string_view first) const {
  std::vector<std::string> found;  // as keys of Table::kExpiry
  for (const Slot* const slot : slots_) {
    if (!slot->changed_ || slot->expiry_ms_ == 0) continue;
    std::string listed = ExpiryKey(slot->expiry_ms_, slot->key_);
    if (listed >= from && (to.empty() || listed < to)) found.push_back(std::move(listed));
  }
  std::size_t stored = 0;
  const auto take = [&](MapRow& row) -> absl::StatusOr<ScanStep> {
    std::uint64_t expiry_ms = 0;
    std::string_view key;
    if (!DecodeExpiryKey(row.key, expiry_ms, key))
      return absl::DataLossError("a stored expiry is none");
    const Slot* const slot = index_.Find(key);
    if (slot != nullptr && slot->changed_) return ScanStep::kGoOn;
    found.push_back(std::move(row.key));
    return ++stored < most ? ScanStep::kGoOn : ScanStep::kStop;
  };
  const ScanRange over{Table::kExpiry,
                       std::max(from, first),
                       to.empty() ? std::nullopt : std::optional(to),
                       {.rows = std::min(most, kScanPage.rows), .bytes = kScanPage.bytes}};
  if (absl::Status scanned = ScanRows(map_, space_, over, take); !scanned.ok()) return scanned;
  std::sort(found.begin(), found.end());
  if (found.size() > most) found.resize(most);
  for (std::string& key : found) key.erase(0, sizeof(std::uint64_t));
  return found;
}

void RowOverlay::Flush(std::vector<MapChange>& changes, KvMeta& meta) {
  REQUIRE(is_flushed_);
  changes.reserve(changes.size() + slots_.size() + 2);
  meta.size += growth_;
  growth_ = {};
  for (Slot* const used : slots_) {
    Slot& slot = *used;
    const std::string_view key = slot.key_;
    if (!slot.changed_) continue;
    meta.row_digest -= slot.digest_was_;
    if (slot.was_stored_) --meta.row_count;
    if (slot.tombstone_was_ != Version{})
      changes.push_back({Table::kTombstone, TombstoneKey(slot.tombstone_was_, key), std::nullopt});
    if (slot.kind_ == Slot::Kind::kTombstone)
      changes.push_back({Table::kTombstone, TombstoneKey(slot.changed_by(), key), std::string()});
    if (slot.expiry_was_ != 0)
      changes.push_back({Table::kExpiry, ExpiryKey(slot.expiry_was_, key), std::nullopt});
    if (slot.expiry_ms_ != 0)
      changes.push_back({Table::kExpiry, ExpiryKey(slot.expiry_ms_, key), std::string()});
    MapChange& change = changes.emplace_back();
    change.table = Table::kRow;
    change.key = key;
    if (slot.kind_ == Slot::Kind::kNone) continue;
    meta.row_digest += DigestOfMapRow(Table::kRow, key, slot.stored_);
    ++meta.row_count;
    change.value = std::move(slot.stored_);
  }
  slots_.clear();
  free_slots_.clear();
  blocks_.clear();
  index_.Clear();
  ordered_.reset();
}

}  // namespace quorate
