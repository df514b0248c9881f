#include "storage/map_store.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/rows/row.h"
#include "storage/keys.h"
#include "storage/rows.h"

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

// A corrupt row has no summary, so the next write reads it and fails.
bool SummarizeSealed(std::string_view key, std::string_view value, std::uint32_t seed,
                     std::string& summary) {
  const std::string_view prefix = TablePrefixOf(key);
  if (prefix.empty() || prefix.back() != static_cast<char>(Table::kRow)) return false;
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

MapStore::MapStore(Kv& kv, std::uint32_t seed) : kv_(&kv), seed_(seed) {
  kv.SetSummarizer([seed](std::string_view key, std::string_view value, std::string& summary) {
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
  key_.push_back(static_cast<char>(table));
  return key_.append(key);
}

absl::StatusOr<MapStore> MapStore::Open(Kv& kv, const Identity& identity) {
  const absl::StatusOr<KvPage> first = kv.Scan("", std::nullopt, KvLimit{1, 1});
  if (!first.ok()) return first.status();
  const std::string key = MapIdentityKey();
  if (first->rows.empty()) {
    const absl::Status status =
        kv.Write({KvPut{key, Seal(key, EncodeIdentity(identity), kIdentitySeed)}});
    if (!status.ok()) return status;
    return MapStore(kv, SeedOf(identity));
  }
  const KvRow& row = first->rows.front();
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
  return MapStore(kv, SeedOf(identity));
}

absl::StatusOr<std::optional<std::string>> MapStore::Get(const MapSpace& space, Table table,
                                                         std::string_view key) const {
  return GetRow(*kv_, seed_, KeyOf(space, table, key));
}

absl::StatusOr<RowOrSummary> MapStore::GetOrSummary(const MapSpace& space,
                                                    std::string_view key) const {
  const std::string_view whole = KeyOf(space, Table::kRow, key);
  absl::StatusOr<RowOrSummary> row = kv_->GetOrSummary(whole);
  if (row.ok() && row->bytes && !row->is_summary && !RemoveSeal(whole, *row->bytes, seed_))
    row = RowLoss(whole);
  return row;
}

void MapStore::Prefetch(const MapSpace& space, std::span<const std::string_view> keys,
                        ReadNeed need) const {
  const std::string_view prefix = KeyOf(space, Table::kRow, {});
  std::size_t size = 0;
  for (const std::string_view key : keys) size += prefix.size() + key.size();
  std::string joined(size, '\0');
  std::vector<std::string_view> whole;
  whole.reserve(keys.size());
  char* end = joined.data();
  for (const std::string_view key : keys) {
    char* const begin = end;
    end = std::copy(key.begin(), key.end(), std::copy(prefix.begin(), prefix.end(), begin));
    whole.emplace_back(begin, end);
  }
  kv_->Prefetch(whole, need);
}

absl::StatusOr<MapPage> MapStore::Scan(const MapSpace& space, Table table, std::string_view from,
                                       std::optional<std::string_view> to, MapLimit limit) const {
  return ScanRows(*kv_, seed_, TablePrefix(space, table), Bounds{from, to}, limit);
}

absl::Status MapStore::Write(const MapSpace& space, std::span<const MapChange> changes) {
  KvBatch batch;
  batch.reserve(changes.size());
  for (const MapChange& change : changes) {
    std::string key(KeyOf(space, change.table, change.key));
    if (change.value.has_value()) {
      std::string value;
      value.reserve(change.value->size() + kSealBytes);
      value = Seal(key, std::move(value.append(*change.value)), seed_);
      batch.push_back(KvPut{std::move(key), std::move(value)});
    } else {
      batch.push_back(KvDelete{std::move(key)});
    }
  }
  return kv_->Write(std::move(batch));
}

absl::Status MapStore::Drop(const MapSpace& space) {
  const std::string prefix = SpacePrefix(space);
  return kv_->Write({KvDeleteRange{prefix, AfterPrefix(prefix)}});
}

absl::StatusOr<std::vector<MapSpace>> MapStore::Spaces() const {
  std::vector<MapSpace> spaces;
  // One row of each space is read: the next search starts behind all rows of the last one found.
  for (std::string from = MapIdentityKey() + '\0';;) {
    const absl::StatusOr<KvPage> page = kv_->Scan(from, std::nullopt, KvLimit{1, 1});
    if (!page.ok()) return page.status();
    if (page->rows.empty()) return spaces;
    const std::optional<MapSpace> space = ParseMapSpace(page->rows.front().key);
    if (!space.has_value()) return RowLoss(page->rows.front().key);
    spaces.push_back(*space);
    from = AfterPrefix(SpacePrefix(*space));
  }
}

absl::StatusOr<std::unique_ptr<MapReader>> MapStore::Pin(const MapSpace& space) const {
  const std::string prefix = SpacePrefix(space);
  absl::StatusOr<std::unique_ptr<KvReader>> rows = kv_->Pin(prefix, AfterPrefix(prefix));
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
  const std::string key = MapIdentityKey();
  absl::Status written = kv.Write({KvPut{key, Seal(key, EncodeIdentity(identity), kIdentitySeed)}});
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
