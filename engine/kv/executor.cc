#include "engine/kv/executor.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

#include "engine/kv/scan.h"
#include "engine/kv/txn_evaluator.h"

namespace quorate {

// ---- the overlay ----------------------------------------------------------------------------------------

absl::StatusOr<RowOverlay::Slot*> RowOverlay::Find(std::string_view key, ReadNeed need) {
  const bool needs_value = need == ReadNeed::kValue || is_tracking_;  // for the undo record
  bool is_new = false;
  Slot* const slot = index_.FindOrAdd(key, [&] {
    is_new = true;
    slots_.emplace_back().first = key;
    return &slots_.back().second;
  });
  if (!is_new && !(needs_value && slot->is_summary_)) return slot;
  SOMETIMES(!is_new, "kv.value_read_after_summary");
  absl::Status loaded =
      needs_value ? Load(key, *slot) : Take(map_.GetOrSummary(space_, key), *slot);
  if (!loaded.ok()) return loaded;
  return slot;
}

absl::Status RowOverlay::Load(std::string_view key, Slot& slot) const {
  return Take(AsRow(map_.Get(space_, Table::kRow, key)), slot);
}

absl::Status RowOverlay::Take(absl::StatusOr<RowOrSummary> stored, Slot& slot) const {
  if (!stored.ok()) return stored.status();
  slot.kind_ = Slot::Kind::kNone;
  slot.is_summary_ = stored->is_summary;
  if (!stored->bytes) return absl::OkStatus();
  if (stored->is_summary) {
    RowSummary summary;
    const bool is_summary = DecodeRowSummary(*stored->bytes, summary);
    INVARIANT(is_summary);
    Take(summary.row, slot);
    slot.value_bytes_ = summary.value_bytes;
    slot.digest_was_ = summary.digest;
    return absl::OkStatus();
  }
  slot.stored_ = *std::move(stored->bytes);
  RowView row;
  if (!DecodeRow(slot.stored_, row)) return absl::DataLossError("a stored row is malformed");
  Take(row, slot);
  return absl::OkStatus();
}

absl::StatusOr<std::optional<std::string>> RowOverlay::FirstKey(std::string_view from,
                                                                std::string_view to) const {
  std::optional<std::string> first;
  const auto take = [&](MapRow& stored) -> absl::StatusOr<ScanStep> {
    RowView row;
    if (!DecodeRow(stored.value, row)) return absl::DataLossError("a stored row is malformed");
    if (row.tombstone() || IsOver(row.expiry_ms, date_ms_)) return ScanStep::kGoOn;
    const Slot* const slot = index_.Find(stored.key);
    if (slot != nullptr && !slot->present()) return ScanStep::kGoOn;
    first = std::move(stored.key);
    return ScanStep::kStop;
  };
  // The first row is usually present. Pages grow, for a long run of tombstones.
  MapLimit page{.rows = 1, .bytes = 1024};
  const auto scan_page = [&](const std::string& start) {
    page = {std::min(4 * page.rows, kScanPage.rows), std::min(4 * page.bytes, kScanPage.bytes)};
    return map_.Scan(space_, Table::kRow, start, to.empty() ? std::nullopt : std::optional(to),
                     page);
  };
  if (!to.empty() && to <= from) return first;
  if (absl::Status scanned = ScanPages(from, scan_page, take); !scanned.ok()) return scanned;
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

absl::StatusOr<const RowOverlay::Slot*> RowOverlay::Peek(std::string_view key,
                                                         Slot& scratch) const {
  const Slot* const own = slots_.empty() ? nullptr : index_.Find(key);
  if (own != nullptr && !own->is_summary_) return own;
  if (absl::Status loaded = Load(key, scratch); !loaded.ok()) return loaded;
  return &scratch;
}

std::vector<RowOverlay::Undo> RowOverlay::EndTracking() {
  is_tracking_ = false;
  for (const Undo& one : undo_) one.slot->has_undo_ = false;
  return std::exchange(undo_, {});
}

void RowOverlay::ForgetUnchanged() {
  slots_.remove_if([](const auto& slot) { return !slot.second.changed_; });
  index_.Clear();
  for (auto& kept : slots_) index_.FindOrAdd(kept.first, [&kept] { return &kept.second; });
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
  slot.value_bytes_ = row.value.size();
}

// The map's own row leaves the digest only once, however often the batch writes it.
void RowOverlay::BeforeChange(std::string_view key, Slot& slot) {
  if (is_tracking_ && !std::exchange(slot.has_undo_, true))
    undo_.push_back({key, &slot, slot.stored(), slot.present()});
  growth_ -= slot.SizeUnder(key);
  if (slot.changed_) return;
  slot.changed_ = true;
  if (ordered_) ordered_->emplace(key, &slot);
  slot.was_stored_ = slot.kind_ != Slot::Kind::kNone;
  SOMETIMES(slot.is_summary_, "kv.replaced_by_summary");
  if (!std::exchange(slot.is_summary_, false) && slot.was_stored_)
    slot.digest_was_ = DigestOfMapRow(Table::kRow, key, slot.stored_);
  if (slot.kind_ == Slot::Kind::kTombstone) slot.tombstone_was_ = slot.version_;
  slot.expiry_was_ = slot.expiry_ms_;
}

void RowOverlay::Put(std::string_view key, Slot& slot, const Version& version,
                     std::string_view value, std::uint64_t expiry_ms) {
  Store(key, slot, {.version = version, .expiry_ms = expiry_ms, .flags = 0, .value = value});
}

void RowOverlay::Store(std::string_view key, Slot& slot, const RowView& row) {
  BeforeChange(key, slot);
  slot.stored_ = EncodeRow(row);
  Take(row, slot);
  growth_ += slot.SizeUnder(key);
}

void RowOverlay::Delete(std::string_view key, Slot& slot) {
  BeforeChange(key, slot);
  slot.kind_ = Slot::Kind::kNone;
  slot.version_ = Version{};
  slot.replaced_ = Version{};
  slot.refreshed_ = Version{};
  std::string().swap(slot.stored_);
  slot.value_bytes_ = 0;
  slot.expiry_ms_ = 0;
}

void RowOverlay::AdvanceTo(std::uint64_t date_ms) {
  REQUIRE(date_ms >= date_ms_);
  date_ms_ = date_ms;
  for (auto& [key, slot] : slots_) {
    if (slot.kind_ == Slot::Kind::kRow && IsOver(slot.expiry_ms_, date_ms))
      slot.kind_ = Slot::Kind::kOver;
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
  for (const auto& [key, slot] : slots_) {
    if (!slot.changed_ || slot.expiry_ms_ == 0) continue;
    std::string listed = ExpiryKey(slot.expiry_ms_, key);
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
  changes.reserve(changes.size() + slots_.size() + 2);
  meta.size += growth_;
  growth_ = {};
  for (auto& [key, slot] : slots_) {
    if (!slot.changed_) continue;
    meta.row_digest -= slot.digest_was_;
    if (slot.was_stored_) --meta.row_count;
    if (slot.tombstone_was_ != Version{})
      changes.push_back({Table::kTombstone, TombstoneKey(slot.tombstone_was_, key), std::nullopt});
    if (slot.kind_ == Slot::Kind::kTombstone)
      changes.push_back({Table::kTombstone, TombstoneKey(slot.version_, key), std::string()});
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
  index_.Clear();
  ordered_.reset();
}

// ---- the commands ---------------------------------------------------------------------------------------

namespace {

using Slot = RowOverlay::Slot;

// One command under evaluation.
struct Execution {
  const CommandView& command;
  Version version;  // of what it writes
  const KvLimits& limits;
  RowOverlay& rows;
  Revision& revision;
  const Quota& quota;
  Size stored;  // of the rows in the map

  // Whether the rows may become so much larger still.
  bool Allows(const Size& growth) const {
    const Size now = stored + rows.growth();
    return quota.Allows(now, now + growth);
  }
};

std::string RowReply(ReplyStatus status, Revision revision, std::string_view key,
                     const Version& version, std::optional<std::string_view> value,
                     std::uint64_t expiry_ms = 0) {
  ReplyWriter writer(status, revision, key.size() + (value.has_value() ? value->size() : 0) + 8);
  writer.Row(key, version, value, expiry_ms);
  return std::move(writer).Finish();
}

std::string FoundInstead(const Execution& x, ReplyStatus status, const Slot& slot) {
  return RowReply(status, x.revision, x.command.key, slot.version(), slot.value(),
                  slot.expiry_ms());
}

std::string OverQuota(const Execution& x) {
  SOMETIMES(true, "kv.over_quota");
  return ReplyWriter(ReplyStatus::kOverQuota, x.revision).Finish();
}

Size GrowthOf(const Execution& x, const Slot& slot, std::string_view value) {
  return SizeOfRow(x.command.key, value) - slot.SizeUnder(x.command.key);
}

std::string Write(const Execution& x, Slot& slot) {
  if (!x.Allows(GrowthOf(x, slot, x.command.value))) return OverQuota(x);
  x.rows.Put(x.command.key, slot, x.version, x.command.value, x.command.expiry_ms);
  x.revision = Next(x.revision);
  return RowReply(ReplyStatus::kOk, x.revision, x.command.key, x.version, std::nullopt);
}

std::string DeleteRow(const Execution& x, Slot& slot) {
  if (!slot.present()) return FoundInstead(x, ReplyStatus::kNotFound, slot);
  x.rows.Delete(x.command.key, slot);
  x.revision = Next(x.revision);
  return RowReply(ReplyStatus::kOk, x.revision, x.command.key, Version{}, std::nullopt);
}

std::string SetExpiryOf(const Execution& x, Slot& slot) {
  if (!slot.present()) return FoundInstead(x, ReplyStatus::kNotFound, slot);
  const std::string value(*slot.value());
  x.rows.Put(x.command.key, slot, x.version, value, x.command.expiry_ms);
  x.revision = Next(x.revision);
  return RowReply(ReplyStatus::kOk, x.revision, x.command.key, x.version, std::nullopt);
}

std::string AddTo(const Execution& x, Slot& slot) {
  const std::optional<std::int64_t> before = ParseInteger(slot.value().value_or("0"));
  std::int64_t number = 0;
  if (!before || __builtin_add_overflow(*before, x.command.by, &number)) {
    return FoundInstead(x, ReplyStatus::kNotANumber, slot);
  }
  char text[24];
  const std::to_chars_result written = std::to_chars(text, text + sizeof(text), number);
  const std::string_view value(text, static_cast<std::size_t>(written.ptr - text));
  if (value.size() > x.limits.max_value_bytes) {
    return ReplyWriter(ReplyStatus::kTooBig, x.revision).Finish();
  }
  if (!x.Allows(GrowthOf(x, slot, value))) return OverQuota(x);
  const std::uint64_t expiry_ms = slot.expiry_ms();
  x.rows.Put(x.command.key, slot, x.version, value, expiry_ms);
  x.revision = Next(x.revision);
  return RowReply(ReplyStatus::kOk, x.revision, x.command.key, x.version, value, expiry_ms);
}

bool Holds(const ConditionView& condition, const Slot& slot) {
  switch (condition.tag) {
    case ConditionTag::kAbsent:
      return !slot.present();
    case ConditionTag::kVersion:
      return slot.version() == condition.version;
    case ConditionTag::kValue:
      return slot.value() == condition.value;
  }
  UNREACHABLE("a condition's tag was checked when it was decoded");
}

// Of a key that it writes twice the last one counts.
absl::StatusOr<Size> GrowthOfBatch(const Execution& x) {
  Size growth;
  absl::btree_map<std::string_view, Size> sizes;
  for (const WriteView& write : x.command.writes) {
    const auto [at, is_new] = sizes.try_emplace(write.key);
    if (is_new) {
      const absl::StatusOr<Slot*> found = x.rows.Find(write.key, ReadNeed::kSummary);
      if (!found.ok()) return found.status();
      at->second = (*found)->SizeUnder(write.key);
    }
    growth -= at->second;
    at->second = write.value.has_value() ? SizeOfRow(write.key, *write.value) : Size{};
    growth += at->second;
  }
  return growth;
}

absl::StatusOr<std::string> RunBatch(const Execution& x) {
  x.rows.Prefetch(x.command.writes);
  std::optional<ReplyWriter> failed;
  std::size_t value_bytes = 0;
  for (const ConditionView& condition : x.command.conditions) {
    const absl::StatusOr<Slot*> found = x.rows.Find(condition.key);
    if (!found.ok()) return found.status();
    const Slot& slot = **found;
    if (Holds(condition, slot)) continue;
    if (!failed.has_value()) failed.emplace(ReplyStatus::kConditionFailed, x.revision);
    std::optional<std::string_view> value = slot.value();
    if (value.has_value()) value_bytes += value->size();
    if (value_bytes > x.limits.max_range_bytes) value.reset();
    failed->Row(condition.key, slot.version(), value, slot.expiry_ms());
  }
  if (failed.has_value()) return std::move(*failed).Finish();
  if (x.quota.is_limited()) {
    const absl::StatusOr<Size> growth = GrowthOfBatch(x);
    if (!growth.ok()) return growth.status();
    if (!x.Allows(*growth)) return OverQuota(x);
  }

  bool changed = false;
  std::size_t key_bytes = 0;
  for (const WriteView& write : x.command.writes) {
    const absl::StatusOr<Slot*> found = x.rows.Find(write.key, ReadNeed::kSummary);
    if (!found.ok()) return found.status();
    Slot& slot = **found;
    key_bytes += write.key.size() + 8;
    changed |= write.value.has_value() || slot.present();
    if (write.value.has_value()) {
      x.rows.Put(write.key, slot, x.version, *write.value, write.expiry_ms);
    } else if (slot.present()) {
      x.rows.Delete(write.key, slot);
    }
  }
  if (changed) x.revision = Next(x.revision);
  ReplyWriter writer(ReplyStatus::kOk, x.revision, key_bytes);
  for (const WriteView& write : x.command.writes) {
    writer.Row(write.key, write.value.has_value() ? x.version : Version{}, std::nullopt);
  }
  return std::move(writer).Finish();
}

Mergeable BatchMergeableAs(std::string_view bytes) {
  TxnBatch batch;
  if (!DecodeTxnBatch(bytes, batch)) return Mergeable::kNo;
  Mergeable mergeable = Mergeable::kYes;
  for (const Txn& txn : batch.txns) {
    const TxnSummary summary = Summarize(txn);
    if (!summary.is_mergeable) return Mergeable::kNo;
    if (summary.refreshes > 0) mergeable = Mergeable::kWithRefresh;
  }
  return mergeable;
}

bool BatchIsTooBig(const CommandView& command, const KvLimits& limits) {
  if (std::max(command.conditions.size(), command.writes.size()) > limits.max_batch_operations)
    return true;
  std::size_t bytes = 0;
  for (const ConditionView& condition : command.conditions) {
    if (condition.key.size() > limits.max_key_bytes) return true;
    bytes += condition.key.size() + condition.value.size();
  }
  for (const WriteView& write : command.writes) {
    const std::size_t value_bytes = write.value.has_value() ? write.value->size() : 0;
    if (write.key.size() > limits.max_key_bytes || value_bytes > limits.max_value_bytes)
      return true;
    bytes += write.key.size() + value_bytes;
  }
  return bytes > limits.max_batch_bytes;
}

}  // namespace

bool IsTooBig(const CommandView& command, const KvLimits& limits) {
  // Each transaction of a batch is checked, and refused, by itself.
  if (command.tag == CommandTag::kTransactions) return false;
  if (command.tag == CommandTag::kBatch) return BatchIsTooBig(command, limits);
  return command.key.size() > limits.max_key_bytes || command.value.size() > limits.max_value_bytes;
}

Mergeable MergeableAs(const CommandView& command) {
  switch (command.tag) {
    case CommandTag::kPut:
    case CommandTag::kDelete:
      return Mergeable::kYes;
    case CommandTag::kBatch:
      return command.conditions.empty() ? Mergeable::kYes : Mergeable::kNo;
    case CommandTag::kTransactions:
      return BatchMergeableAs(command.value);
    case CommandTag::kPutIfAbsent:
    case CommandTag::kCasValue:
    case CommandTag::kCasVersion:
    case CommandTag::kIncrement:
    case CommandTag::kSetExpiry:
      return Mergeable::kNo;
  }
  UNREACHABLE("a command's tag was checked when it was decoded");
}

absl::StatusOr<std::string> Execute(const CommandView& command, const Version& version,
                                    const KvLimits& limits, RowOverlay& rows, KvMeta& meta) {
  if (IsTooBig(command, limits)) return ReplyWriter(ReplyStatus::kTooBig, meta.revision).Finish();
  const Execution x{command, version, limits, rows, meta.revision, meta.quota.quota, meta.size};
  if (command.tag == CommandTag::kBatch) return RunBatch(x);

  const bool is_blind = command.tag == CommandTag::kPut || command.tag == CommandTag::kDelete;
  const absl::StatusOr<Slot*> found =
      rows.Find(command.key, is_blind ? ReadNeed::kSummary : ReadNeed::kValue);
  if (!found.ok()) return found.status();
  Slot& slot = **found;
  switch (command.tag) {
    case CommandTag::kPut:
      return Write(x, slot);
    case CommandTag::kPutIfAbsent:
      if (slot.present()) return FoundInstead(x, ReplyStatus::kConditionFailed, slot);
      return Write(x, slot);
    case CommandTag::kDelete:
      return DeleteRow(x, slot);
    case CommandTag::kCasValue:
      if (slot.value() != command.expected_value) {
        return FoundInstead(x, ReplyStatus::kConditionFailed, slot);
      }
      return Write(x, slot);
    case CommandTag::kCasVersion:
      if (slot.version() != command.expected_version) {
        return FoundInstead(x, ReplyStatus::kConditionFailed, slot);
      }
      return Write(x, slot);
    case CommandTag::kIncrement:
      return AddTo(x, slot);
    case CommandTag::kSetExpiry:
      return SetExpiryOf(x, slot);
    case CommandTag::kBatch:
    case CommandTag::kTransactions:
      break;
  }
  UNREACHABLE("a command's tag was checked when it was decoded");
}

}  // namespace quorate
