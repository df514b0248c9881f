#include "storage/log/segment_kv.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "engine/base/bytes.h"
#include "engine/base/check.h"
#include "storage/mem_kv.h"

namespace quorate {
namespace {

constexpr std::size_t kMinCleanedBytes = std::size_t{256} << 10;  // with each write, when due
constexpr std::size_t kMaxSpareSegmentFiles = 4;

}  // namespace

absl::StatusOr<std::unique_ptr<SegmentKv>> SegmentKv::Open(std::unique_ptr<SegmentFiles> files,
                                                           std::size_t segment_bytes) {
  absl::StatusOr<std::unique_ptr<SegmentKv>> kv =
      Load(std::move(files), {.segment_bytes = segment_bytes});
  if (!kv.ok()) return kv;
  if (absl::Status status = (*kv)->log_.Resume(); !status.ok()) return status;
  (*kv)->RetireEmptySegments();
  return kv;
}

absl::StatusOr<std::unique_ptr<SegmentKv>> SegmentKv::Load(std::shared_ptr<SegmentFiles> files,
                                                           const Options& options) {
  SegmentIndex index(options.is_resident);
  absl::StatusOr<RecoveredSegments> recovered =
      RecoverSegments(*files, options.segment_bytes, options.backup, index);
  if (!recovered.ok()) return recovered.status();
  absl::Status damage = recovered->damage;
  std::unique_ptr<SegmentKv> kv(
      new SegmentKv(SegmentLog(std::move(files), options.segment_bytes, *std::move(recovered)),
                    std::move(index)));
  kv->drops_unreadable_rows_ = options.is_resident != nullptr;
  kv->damage_ = std::move(damage);
  return kv;
}

void SegmentKv::Close() {
  // The empty record shows that the last batch was synced.
  if (log_.is_resumed() && Sync().ok() && Append(SegmentDraft()).ok()) Sync().IgnoreError();
  Abandon();
}

void SegmentKv::Abandon() {
  log_.Fail(absl::FailedPreconditionError("the store is closed")).IgnoreError();
}

// ---- reading -------------------------------------------------------------------------------------

absl::StatusOr<std::string> SegmentKv::ValueOf(std::string_view key,
                                               const SegmentIndex::Place& place) const {
  if (const std::string* const resident = index_.ResidentValue(key)) return *resident;
  const std::uint32_t file = log_.segment(place.begin.segment).file.id;
  absl::StatusOr<std::string> value = log_.files().ReadVerified(
      {file, place.begin.at, place.size}, SegmentFiles::Cache::kUse,
      [&place](std::string_view bytes) { return Crc32c(bytes) == place.crc; });
  if (!absl::IsDataLoss(value.status())) return value;
  const std::string_view what =
      value.status().message() == SegmentFiles::kMismatch ? SegmentFiles::kMismatch : "read error";
  log_.NoteDamage(place.begin, what);
  return SegmentFileLoss(file, place.begin, what);
}

absl::StatusOr<std::optional<std::string>> SegmentKv::Get(std::string_view key) const {
  const auto at = index_.places().find(key);
  if (at == index_.places().end()) return std::nullopt;
  absl::StatusOr<std::string> value = ValueOf(at->first, at->second);
  if (!value.ok()) return value.status();
  return std::optional<std::string>(*std::move(value));
}

absl::StatusOr<KvPage> SegmentKv::Scan(std::string_view from, std::optional<std::string_view> to,
                                       KvLimit limit) const {
  REQUIRE(limit.rows >= 1);
  KvPage page;
  if (to && *to <= from) return page;
  const auto end = to ? index_.places().lower_bound(*to) : index_.places().end();
  std::size_t bytes = 0;
  for (auto at = index_.places().lower_bound(from); at != end; ++at) {
    if (page.rows.size() == limit.rows || (!page.rows.empty() && bytes >= limit.bytes)) {
      page.more = true;
      return page;
    }
    absl::StatusOr<std::string> value = ValueOf(at->first, at->second);
    if (!value.ok()) return value.status();
    bytes += at->first.size() + value->size();
    page.rows.push_back({at->first, *std::move(value)});
  }
  return page;
}

absl::StatusOr<std::unique_ptr<KvReader>> SegmentKv::Pin(std::string_view from,
                                                         std::optional<std::string_view> to) const {
  constexpr KvLimit kAll{.rows = std::numeric_limits<std::size_t>::max(),
                         .bytes = std::numeric_limits<std::size_t>::max()};
  absl::StatusOr<KvPage> page = Scan(from, to, kAll);
  if (!page.ok()) return page.status();
  KvImage rows;
  for (KvRow& row : page->rows)
    rows.emplace_hint(rows.end(), std::move(row.key), std::move(row.value));
  return std::unique_ptr<KvReader>(new MemKv(std::move(rows)));
}

// ---- writing -------------------------------------------------------------------------------------

absl::Status SegmentKv::Write(KvBatch batch) {
  SegmentDraft draft = EncodeSegmentBatch(batch, log_.newest());
  const std::size_t bytes = draft.payload().size();
  const std::size_t live_before = index_.live_bytes();
  if (absl::Status status = Append(std::move(draft)); !status.ok()) return status;
  // A write that frees much may be the last one, so it cleans enough to give the files back.
  const std::size_t freed = live_before - std::min(live_before, index_.live_bytes());
  const absl::StatusOr<std::size_t> cleaned =
      Clean(Cleaning::kForSpace, std::max({kMinCleanedBytes, 2 * bytes, freed / 8}));
  if (!cleaned.ok() && !drops_unreadable_rows_) return log_.Fail(cleaned.status());
  return log_.has_surplus_files() ? log_.BeginSegment(0) : log_.failure();
}

absl::Status SegmentKv::Append(SegmentDraft draft) {
  const absl::StatusOr<SegmentPosition> at = log_.Append(draft);
  if (!at.ok()) return at.status();
  const bool applied = index_.Apply(draft.payload(), *at);
  REQUIRE(applied);
  RetireEmptySegments();
  return absl::OkStatus();
}

// ---- cleaning and repair -------------------------------------------------------------------------

void SegmentKv::RetireEmptySegments() {
  while (log_.oldest() < log_.newest() && index_.LiveBytesIn(log_.oldest()) == 0) {
    log_.RetireOldest();
    moving_.clear();
  }
  const bool is_small = index_.live_bytes() < log_.segment_bytes() / 16;
  log_.set_max_spare_files(is_small ? 1 : kMaxSpareSegmentFiles);
}

bool SegmentKv::ShouldCleanOldest(Cleaning purpose) const {
  if (purpose == Cleaning::kForRepair) return log_.oldest() <= log_.newest_damaged();
  // At most about half of the space is dead. A few long-lived rows must not pin all later segments.
  const std::size_t live = index_.live_bytes();
  const std::size_t segment_bytes = log_.segment_bytes();
  if (segment_count() > 3 + 2 * live / segment_bytes) return true;
  return segment_count() > 2 + live / segment_bytes &&
         index_.LiveBytesIn(log_.oldest()) < segment_bytes / 8;
}

absl::StatusOr<std::size_t> SegmentKv::Clean(Cleaning purpose, std::size_t max_bytes) {
  RetireEmptySegments();
  const std::uint32_t newest = log_.newest();
  std::size_t bytes = 0;
  while (bytes < max_bytes && log_.oldest() < newest && ShouldCleanOldest(purpose)) {
    const absl::StatusOr<std::size_t> moved = MoveFromOldest(max_bytes - bytes);
    if (!moved.ok()) return moved.status();
    bytes += *moved;
    RetireEmptySegments();
  }
  return bytes;
}

absl::StatusOr<std::size_t> SegmentKv::MoveFromOldest(std::size_t max_bytes) {
  const SegmentIndex::Places& places = index_.places();
  if (moving_.empty()) {
    for (const auto& [key, place] : places) {
      if (place.begin.segment == log_.oldest()) moving_.push_back(key);
    }
  }
  KvBatch batch;
  std::size_t bytes = 0;
  for (; bytes < max_bytes && !moving_.empty(); moving_.pop_back()) {
    const std::string& key = moving_.back();
    const auto row = places.find(key);
    if (row == places.end() || row->second.begin.segment != log_.oldest()) continue;
    bytes += SegmentIndex::RowCost(key, row->second.size);
    absl::StatusOr<std::string> value = ValueOf(key, row->second);
    if (value.ok()) {
      batch.emplace_back(KvPut{key, *std::move(value)});
    } else if (drops_unreadable_rows_ && absl::IsDataLoss(value.status())) {
      index_.Erase(key);
    } else {
      return value.status();
    }
  }
  if (batch.empty()) return bytes;
  if (absl::Status status = Append(EncodeSegmentBatch(batch, log_.newest())); !status.ok())
    return status;
  return bytes;
}

absl::StatusOr<std::size_t> SegmentKv::Repair(std::size_t max_bytes) {
  REQUIRE(needs_repair());
  if (log_.newest_damaged() == log_.newest()) {
    if (absl::Status status = log_.BeginSegment(0); !status.ok()) return status;
  }
  absl::StatusOr<std::size_t> moved =
      Clean(Cleaning::kForRepair, std::max<std::size_t>(max_bytes, 1));
  if (moved.ok() && needs_repair() && log_.oldest() > log_.newest_damaged()) {
    if (absl::Status status = log_.BeginSegment(0); !status.ok()) return status;
  }
  return moved;
}

}  // namespace quorate
