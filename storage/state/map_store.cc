#include "storage/state/map_store.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/rows/meta.h"
#include "engine/rows/row.h"
#include "storage/keys.h"
#include "storage/rows.h"
#include "storage/state/prefixed_keys.h"
#include "storage/state/readable_scan.h"

namespace quorate {
namespace {

constexpr KvLimit kCopied{.rows = 4096, .bytes = std::size_t{1} << 20};  // in one batch

absl::Status RowLoss(std::string_view key) {
  const std::string hex = absl::BytesToHexString(absl::string_view(key.data(), key.size()));
  return absl::DataLossError(absl::StrCat("map store: row 0x", hex, ": checksum mismatch"));
}

bool RemoveSeal(std::string_view key, std::string& value, std::uint32_t seed) {
  if (!Unseal(key, value, seed).has_value()) return false;
  value.resize(value.size() - kSealBytes);
  return true;
}

absl::StatusOr<std::optional<std::string>> GetRow(const KvReader& kv, std::uint32_t seed,
                                                  std::string_view key) {
  absl::StatusOr<std::optional<std::string>> value = kv.Get(key);
  if (value.ok() && value->has_value() && !RemoveSeal(key, **value, seed)) value = RowLoss(key);
  return value;
}

KvDeleteRange KeysWithPrefix(const std::string& prefix) { return {prefix, AfterPrefix(prefix)}; }

// A corrupt row has no summary, so the next write reads it and fails. Nor has a row of a history, whose writes need the value.
bool SummarizeSealed(std::string_view key, std::string_view value, std::uint32_t seed,
                     std::string& summary) {
  const std::string_view prefix = TablePrefixOf(key);
  if (prefix.empty() || prefix.back() != static_cast<char>(Table::kRow)) return false;
  if (RowView view; DecodeRow(value, view) && (view.flags & kRowRevisions) != 0) return false;
  const std::optional<std::string_view> row = Unseal(key, value, seed);
  return row && AppendRowSummary(key.substr(prefix.size()), *row, summary);
}

struct Bounds {
  std::string_view from;
  std::optional<std::string_view> to;
};

absl::StatusOr<MapPage> ScanRows(const KvReader& kv, std::uint32_t seed, const std::string& prefix,
                                 Bounds bounds, MapLimit limit) {
  const std::string from = prefix + std::string(bounds.from);
  const std::string to =
      bounds.to.has_value() ? prefix + std::string(*bounds.to) : AfterPrefix(prefix);
  absl::StatusOr<KvPage> page = kv.Scan(from, to, KvLimit{limit.rows, limit.bytes});
  if (!page.ok()) return page.status();
  MapPage rows;
  rows.more = page->more;
  rows.rows.reserve(page->rows.size());
  for (KvRow& row : page->rows) {
    if (!RemoveSeal(row.key, row.value, seed)) return RowLoss(row.key);
    row.key.erase(0, prefix.size());
    rows.rows.push_back(MapRow{std::move(row.key), std::move(row.value)});
  }
  return rows;
}

KvPut IdentityPut(const Identity& identity) {
  const std::string key = MapIdentityKey();
  return {key, Seal(key, EncodeIdentity(identity), kIdentitySeed)};
}

// A put alone would leave the key in its lost range.
KvBatch IdentityReplacement(const Identity& identity) {
  return {KvDeleteRange{MapIdentityKey(), MapIdentityKey() + '\0'}, IdentityPut(identity)};
}

// The first row of the store. If damage is in the way, the identity row, which should be the first.
absl::StatusOr<std::optional<KvRow>> ReadFirstRow(const Kv& kv) {
  absl::StatusOr<KvPage> first = kv.Scan("", std::nullopt, KvLimit{1, 1});
  if (first.ok()) {
    if (first->rows.empty()) return std::nullopt;
    return std::move(first->rows.front());
  }
  if (!absl::IsDataLoss(first.status())) return first.status();
  const absl::StatusOr<std::optional<std::string>> found = kv.Get(MapIdentityKey());
  if (!found.ok()) return found.status();
  const std::optional<std::string>& value = *found;
  if (!value) return first.status();
  return KvRow{MapIdentityKey(), *value};
}

// Shows no key from `end` on, so that damage there goes unnoticed.
class KeysBefore final : public KvReader {
 public:
  KeysBefore(const KvReader& kv, std::string_view end) : kv_(kv), end_(end) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    if (key >= end_) return std::nullopt;
    return kv_.Get(key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    if (from >= end_) return KvPage();
    return kv_.Scan(from, std::min(to.value_or(end_), end_), limit);
  }

 private:
  const KvReader& kv_;
  std::string_view end_;
};

class PinnedSpace final : public MapReader {
 public:
  PinnedSpace(std::unique_ptr<KvReader> kv, std::uint32_t seed, MapSpace space)
      : kv_(std::move(kv)), seed_(seed), space_(space) {}

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    return GetRow(*kv_, seed_, TablePrefix(space_, table) + std::string(key));
  }
  absl::StatusOr<MapPage> Scan(Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override {
    return ScanRows(*kv_, seed_, TablePrefix(space_, table), Bounds{from, to}, limit);
  }

 private:
  std::unique_ptr<KvReader> kv_;
  std::uint32_t seed_;
  MapSpace space_;
};

}  // namespace

MapStore::MapStore(Kv& kv, const Identity& identity)
    : kv_(&kv), identity_(identity), seed_(SeedOf(identity)) {
  kv.SetSummarizer(
      [seed = seed_](std::string_view key, std::string_view value, std::string& summary) {
        return SummarizeSealed(key, value, seed, summary);
      });
}

std::string_view MapStore::KeyOf(const MapSpace& space, Table table, std::string_view key) const {
  if (key_space_ != space) {
    key_ = SpacePrefix(space);
    key_space_ = space;
    space_bytes_ = key_.size();
  }
  key_.resize(space_bytes_);
  key_.front() = static_cast<char>(table == Table::kChanges ? MapTag::kChange : MapTag::kRow);
  key_.push_back(static_cast<char>(table));
  return key_.append(key);
}

absl::StatusOr<MapStore> MapStore::Open(Kv& kv, const Identity& identity) {
  const absl::StatusOr<std::optional<KvRow>> read = ReadFirstRow(kv);
  if (!read.ok() && !absl::IsDataLoss(read.status())) return read.status();
  const std::optional<KvRow> first = read.value_or(std::nullopt);
  if (!first) {
    // An unreadable identity can be assumed: the rows of another node would fail their checksums.
    const absl::Status status =
        kv.Write(read.ok() ? KvBatch{IdentityPut(identity)} : IdentityReplacement(identity));
    if (!status.ok()) return status;
    return MapStore(kv, identity);
  }
  const KvRow& row = *first;
  const std::string key = MapIdentityKey();
  if (row.key != key) return absl::DataLossError("map store: identity: missing");
  const std::optional<std::string_view> content = Unseal(key, row.value, kIdentitySeed);
  const std::optional<IdentityRow> found =
      content.has_value() ? DecodeIdentity(*content) : std::nullopt;
  if (!found.has_value()) return absl::DataLossError("map store: identity: checksum mismatch");
  if (found->format != kStoreFormat) {
    return absl::FailedPreconditionError(
        absl::StrCat("map store: format ", int{found->format},
                     " is not supported; this release reads format ", int{kStoreFormat}));
  }
  if (found->identity != identity) {
    return absl::FailedPreconditionError(absl::StrCat(
        "map store: belongs to node ", found->identity.node.value(), ", incarnation ",
        found->identity.incarnation.value(), ", of cluster ", found->identity.cluster));
  }
  return MapStore(kv, identity);
}

absl::StatusOr<std::optional<std::string>> MapStore::Get(const MapSpace& space, Table table,
                                                         std::string_view key) const {
  return GetRow(*kv_, seed_, KeyOf(space, table, key));
}

absl::StatusOr<LentRow> MapStore::Lend(const MapSpace& space, std::string_view key, ReadNeed need,
                                       std::string& copy) const {
  const std::string_view whole = KeyOf(space, Table::kRow, key);
  absl::StatusOr<LentRow> row = kv_->Lend(whole, need, copy);
  if (!row.ok() || row->is_summary) return row;
  std::optional<std::string_view>& bytes = row->bytes;
  if (!bytes) return row;
  if (Unseal(whole, *bytes, seed_)) {
    bytes->remove_suffix(kSealBytes);
  } else {
    row = RowLoss(whole);
  }
  return row;
}

bool MapStore::LendRows(const MapSpace& space, std::string_view from, std::string_view to,
                        WantedKeys is_wanted, RowVisitor visit) const {
  const std::string prefix = TablePrefix(space, Table::kRow);
  const auto lend = [&](std::string_view key, std::string_view sealed, bool& is_verified) {
    is_verified = is_verified || Unseal(key, sealed, seed_).has_value();
    return is_verified &&
           visit(key.substr(prefix.size()), sealed.substr(0, sealed.size() - kSealBytes));
  };
  const auto filter = [&](std::string_view key) { return is_wanted(key.substr(prefix.size())); };
  return kv_->LendRows(prefix + std::string(from),
                       to.empty() ? AfterPrefix(prefix) : prefix + std::string(to), filter, lend);
}

void MapStore::Prefetch(const MapSpace& space, std::span<const std::string_view> keys,
                        ReadNeed need) const {
  kv_->Prefetch(PrefixedKeys().Build(KeyOf(space, Table::kRow, {}), keys), need);
}

absl::StatusOr<MapPage> MapStore::Scan(const MapSpace& space, Table table, std::string_view from,
                                       std::optional<std::string_view> to, MapLimit limit) const {
  return ScanRows(*kv_, seed_, TablePrefix(space, table), Bounds{from, to}, limit);
}

absl::StatusOr<ReadablePage> MapStore::ScanReadable(const MapSpace& space, Table table,
                                                    std::string_view from,
                                                    std::optional<std::string_view> to,
                                                    MapLimit limit) const {
  absl::StatusOr<ReadablePage> whole = MapPort::ScanReadable(space, table, from, to, limit);
  if (!whole.ok() || whole->end == whole->next) return whole;
  const std::string prefix = TablePrefix(space, table);
  const std::string last = to ? prefix + std::string(*to) : AfterPrefix(prefix);
  const KeysBefore range(*kv_, last);
  ReadableScan scan(range, prefix + std::string(from));
  absl::StatusOr<std::vector<KvRow>> rows = scan.Next({limit.rows, limit.bytes});
  if (!rows.ok()) return rows.status();
  LostRange gap{rows->empty() ? last : rows->back().key + '\0', {}, {}};
  gap.to = gap.from;
  if (!scan.lost().empty()) gap = scan.lost().ranges().front();
  ReadablePage page;
  for (KvRow& row : *rows) {
    if (row.key >= gap.from) break;
    if (!RemoveSeal(row.key, row.value, seed_)) {
      gap = {row.key, row.key + '\0', {}};
      break;
    }
    page.rows.push_back({row.key.substr(prefix.size()), std::move(row.value)});
  }
  if (gap.from < last) page.end = gap.from.substr(prefix.size());
  if (gap.to < last) page.next = gap.to.substr(prefix.size());
  return page;
}

absl::Status MapStore::Write(const MapSpace& space, std::span<const MapChange> changes) {
  if (used_spaces_) used_spaces_->insert(space);
  std::vector<KvDeleteRange> ranges;
  for (; !changes.empty() && !changes.front().end.empty(); changes = changes.subspan(1)) {
    const std::string prefix = TablePrefix(space, changes.front().table);
    ranges.push_back({prefix + changes.front().key, prefix + changes.front().end});
  }
  const std::size_t overhead = KeyOf(space, Table::kRow, {}).size() + kSealBytes;
  std::size_t bytes = 0;
  for (const MapChange& change : changes) bytes += overhead + change.key.size();
  std::string keys_and_seals;  // `rows` points into it, so it must not grow
  keys_and_seals.reserve(bytes);
  const auto appended_since = [&](std::size_t size) {
    return std::string_view(keys_and_seals).substr(size);
  };
  std::vector<KvRowView> rows;
  rows.reserve(changes.size());
  for (const MapChange& change : changes) {
    REQUIRE(change.end.empty());
    const std::size_t at = keys_and_seals.size();
    keys_and_seals.append(KeyOf(space, change.table, change.key));
    KvRowView& row = rows.emplace_back(KvRowView{appended_since(at), change.value});
    if (!row.value) continue;
    Encoder(keys_and_seals).U32(SealFor(row.key, *row.value, seed_));
    row.suffix = appended_since(at + row.key.size());
  }
  return kv_->WriteRows(ranges, rows);
}

absl::Status MapStore::Drop(const MapSpace& space) {
  if (used_spaces_) used_spaces_->erase(space);
  return kv_->Write(
      {KeysWithPrefix(SpacePrefix(space)), KeysWithPrefix(TablePrefix(space, Table::kChanges))});
}

// Damage at the end of the other rows reaches into the range of changes, and must not count against every space.
std::vector<KvDeleteRange> MapStore::RangesOf(const MapSpace& space) const {
  std::vector<KvDeleteRange> ranges{KeysWithPrefix(SpacePrefix(space))};
  const std::optional<std::string> row = Get(space, Table::kMeta, kMetaKey).value_or(std::nullopt);
  KvMeta meta;
  if (!row || !DecodeMeta(*row, meta) || (meta.history && meta.history->spans.is_on()))
    ranges.push_back(KeysWithPrefix(TablePrefix(space, Table::kChanges)));
  return ranges;
}

bool MapStore::Overlaps(const LostRanges& lost, const MapSpace& space) const {
  return !lost.empty() && std::ranges::any_of(RangesOf(space), [&](const KvDeleteRange& keys) {
    return lost.FirstIn(keys.from, keys.to) != nullptr;
  });
}

absl::StatusOr<std::vector<MapSpace>> MapStore::Spaces() const {
  std::set<MapSpace> spaces;
  // One row of each of a space's ranges is read: the next search starts behind all rows of the last one found.
  for (ReadableScan scan(*kv_, MapIdentityKey() + '\0');;) {
    const absl::StatusOr<std::vector<KvRow>> rows = scan.Next(KvLimit{1, 1});
    if (!rows.ok()) return rows.status();
    if (rows->empty()) return std::vector(spaces.begin(), spaces.end());
    const std::optional<MapSpace> space = ParseMapSpace(rows->front().key);
    if (!space.has_value()) return RowLoss(rows->front().key);
    spaces.insert(*space);
    std::string prefix = SpacePrefix(*space);
    prefix.front() = rows->front().key.front();
    scan.SkipTo(AfterPrefix(prefix));
  }
}

void MapStore::TrackUsedSpaces(std::span<const MapSpace> live) {
  used_spaces_.emplace(live.begin(), live.end());
}

absl::StatusOr<MapStore::Loss> MapStore::ConfineLoss(const LostRanges& lost) {
  if (!used_spaces_) return absl::FailedPreconditionError("map store: spaces are not tracked");
  // A view bypasses the caches, but sees the range deletes that have not reached the disk.
  const absl::StatusOr<std::unique_ptr<KvReader>> view = kv_->Pin("", std::nullopt);
  if (!view.ok()) return view.status();
  const auto still_lost = [&](const std::string& from, const std::string& to) {
    std::optional<KvDeleteRange> part;
    for (const LostRange* range = lost.FirstIn(from, to); range != nullptr;
         range = lost.FirstIn(range->to, to)) {
      part = KvDeleteRange{std::max(from, range->from), std::min(to, range->to)};
      if (absl::IsDataLoss((*view)->Scan(part->from, part->to, KvLimit{1, 1}).status())) break;
      part.reset();
    }
    return part;
  };
  Loss loss;
  std::map<std::string, std::string> used;
  for (const MapSpace& space : *used_spaces_) {
    bool is_damaged = false;
    for (const KvDeleteRange& keys : RangesOf(space)) {
      used[keys.from] = keys.to;
      is_damaged = is_damaged || still_lost(keys.from, keys.to);
    }
    if (is_damaged) loss.damaged.push_back(space);
  }
  std::optional<KvDeleteRange> unused;
  std::string gap_from = MapIdentityKey();
  for (const auto& [from, to] : used) {
    if (!unused) unused = still_lost(gap_from, from);
    gap_from = to;
  }
  if (!unused) unused = still_lost(gap_from, "\xff");
  if (!unused) return loss;
  loss.has_cleared = true;
  KvBatch batch{*unused};
  if (unused->from == MapIdentityKey()) batch.emplace_back(IdentityPut(identity_));
  if (absl::Status written = kv_->Write(std::move(batch)); !written.ok()) return written;
  return loss;
}

absl::StatusOr<std::unique_ptr<MapReader>> MapStore::Pin(const MapSpace& space) const {
  absl::StatusOr<std::unique_ptr<KvReader>> rows =
      kv_->Pin(SpacePrefix(space), AfterPrefix(TablePrefix(space, Table::kChanges)));
  if (!rows.ok()) return rows.status();
  return std::unique_ptr<MapReader>(new PinnedSpace(*std::move(rows), seed_, space));
}

absl::Status MapStore::CopyTo(Kv& kv, const Identity& identity) const {
  const absl::StatusOr<KvPage> there = kv.Scan("", std::nullopt, KvLimit{1, 1});
  if (!there.ok()) return there.status();
  if (!there->rows.empty())
    return absl::FailedPreconditionError("map store: cannot copy into a store that is not empty");
  const std::uint32_t seed = SeedOf(identity);
  std::string from = MapIdentityKey() + '\0';
  for (bool more = true; more;) {
    absl::StatusOr<KvPage> page = kv_->Scan(from, std::nullopt, kCopied);
    if (!page.ok()) return page.status();
    KvBatch batch;
    for (KvRow& row : page->rows) {
      const std::optional<std::string_view> content = Unseal(row.key, row.value, seed_);
      if (!content.has_value()) return RowLoss(row.key);
      std::string value = Seal(row.key, std::string(*content), seed);
      from = row.key + '\0';
      batch.push_back(KvPut{std::move(row.key), std::move(value)});
    }
    if (absl::Status written = kv.Write(std::move(batch)); !written.ok()) return written;
    more = page->more;
  }
  absl::Status written = kv.Write({IdentityPut(identity)});
  return written.ok() ? kv.Sync() : written;
}

std::vector<MapStore::FinishedFlush> MapStore::FinishFlush() {
  std::vector<FinishedFlush> finished;
  if (pending_.empty()) return finished;
  const bool ok = Flush().ok();
  for (const PortRequest id : TakePendingFlushes()) finished.push_back(FinishedFlush{id, ok});
  return finished;
}

}  // namespace quorate
