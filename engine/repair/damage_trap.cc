#include "engine/repair/damage_trap.h"

#include <utility>

namespace quorate {

class DamageTrap::View final : public MapReader {
 public:
  View(const DamageTrap& trap, MapSpace space, std::unique_ptr<MapReader> pinned)
      : trap_(trap), space_(space), pinned_(std::move(pinned)) {}

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    absl::StatusOr<std::optional<std::string>> row = pinned_->Get(table, key);
    if (absl::IsDataLoss(row.status())) trap_.damaged_.insert(space_);
    return row;
  }
  absl::StatusOr<MapPage> Scan(Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override {
    absl::StatusOr<MapPage> page = pinned_->Scan(table, from, to, limit);
    if (absl::IsDataLoss(page.status())) trap_.damaged_.insert(space_);
    return page;
  }

 private:
  const DamageTrap& trap_;
  MapSpace space_;
  std::unique_ptr<MapReader> pinned_;
};

class DamageTrap::SnapshotView final : public MapReader {
 public:
  SnapshotView(const DamageTrap& trap, MapSpace space, std::unique_ptr<MapReader> pinned)
      : trap_(trap), space_(space), pinned_(std::move(pinned)) {}

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    absl::StatusOr<std::optional<std::string>> row = pinned_->Get(table, key);
    if (IsReadError(row.status())) trap_.NoteFailedRead(space_, {table, std::string(key)});
    return row;
  }
  absl::StatusOr<MapPage> Scan(Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override {
    absl::StatusOr<MapPage> page = pinned_->Scan(table, from, to, limit);
    if (IsReadError(page.status()))
      trap_.NoteFailedRead(space_,
                           {table, std::string(from), std::optional<std::string>(to), limit});
    return page;
  }

 private:
  const DamageTrap& trap_;
  MapSpace space_;
  std::unique_ptr<MapReader> pinned_;
};

absl::StatusOr<std::optional<std::string>> DamageTrap::Get(const MapSpace& space, Table table,
                                                           std::string_view key) const {
  absl::StatusOr<std::optional<std::string>> row = store_.Get(space, table, key);
  if (row.ok()) return row;
  if (IsReadError(row.status())) NoteFailedRead(space, {table, std::string(key)});
  Check(space, row.status());
  return row;
}

absl::StatusOr<MapPage> DamageTrap::Scan(const MapSpace& space, Table table, std::string_view from,
                                         std::optional<std::string_view> to, MapLimit limit) const {
  absl::StatusOr<MapPage> page = store_.Scan(space, table, from, to, limit);
  if (page.ok()) return page;
  if (IsReadError(page.status()))
    NoteFailedRead(space, {table, std::string(from), std::optional<std::string>(to), limit});
  Check(space, page.status());
  return page;
}

absl::StatusOr<LentRow> DamageTrap::Lend(const MapSpace& space, std::string_view key, ReadNeed need,
                                         std::string& copy) const {
  absl::StatusOr<LentRow> row = store_.Lend(space, key, need, copy);
  if (row.ok()) return row;
  if (IsReadError(row.status())) NoteFailedRead(space, {Table::kRow, std::string(key)});
  Check(space, row.status());
  return row;
}

absl::StatusOr<std::unique_ptr<MapReader>> DamageTrap::Pin(const MapSpace& space) const {
  absl::StatusOr<std::unique_ptr<MapReader>> pinned = store_.Pin(space);
  if (!Check(space, pinned.status())) return pinned;
  return std::make_unique<View>(*this, space, *std::move(pinned));
}

absl::StatusOr<std::unique_ptr<MapReader>> DamageTrap::PinForSnapshot(const MapSpace& space) const {
  absl::StatusOr<std::unique_ptr<MapReader>> pinned = Pin(space);
  if (!pinned.ok()) return pinned;
  return std::make_unique<SnapshotView>(*this, space, *std::move(pinned));
}

absl::Status DamageTrap::Write(const MapSpace& space, std::span<const MapChange> changes) {
  if (HasFailedRead(space)) return absl::UnavailableError("a read before this write has failed");
  return store_.Write(space, changes);
}

void DamageTrap::NoteFailedRead(const MapSpace& space, FailedRead read) const {
  if (!failed_reads_.contains(space)) failed_reads_[space] = std::move(read);
}

std::optional<MapSpace> DamageTrap::Take() {
  if (damaged_.empty()) return std::nullopt;
  const MapSpace space = *damaged_.begin();
  damaged_.erase(damaged_.begin());
  return space;
}

}  // namespace quorate
