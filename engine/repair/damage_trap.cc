#include "engine/repair/damage_trap.h"

#include <utility>

namespace quorate {

class DamageTrap::View final : public MapReader {
 public:
  View(const DamageTrap& trap, MapSpace space, std::unique_ptr<MapReader> pinned)
      : trap_(trap), space_(space), pinned_(std::move(pinned)) {}

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    absl::StatusOr<std::optional<std::string>> row = pinned_->Get(table, key);
    trap_.Check(space_, row.status());
    return row;
  }
  absl::StatusOr<MapPage> Scan(Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override {
    absl::StatusOr<MapPage> page = pinned_->Scan(table, from, to, limit);
    trap_.Check(space_, page.status());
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
  Check(space, row.status());
  return row;
}

absl::StatusOr<MapPage> DamageTrap::Scan(const MapSpace& space, Table table, std::string_view from,
                                         std::optional<std::string_view> to, MapLimit limit) const {
  absl::StatusOr<MapPage> page = store_.Scan(space, table, from, to, limit);
  Check(space, page.status());
  return page;
}

absl::StatusOr<RowOrSummary> DamageTrap::GetOrSummary(const MapSpace& space,
                                                      std::string_view key) const {
  absl::StatusOr<RowOrSummary> row = store_.GetOrSummary(space, key);
  Check(space, row.status());
  return row;
}

absl::StatusOr<std::unique_ptr<MapReader>> DamageTrap::Pin(const MapSpace& space) const {
  absl::StatusOr<std::unique_ptr<MapReader>> pinned = store_.Pin(space);
  if (!Check(space, pinned.status())) return pinned;
  return std::make_unique<View>(*this, space, *std::move(pinned));
}

std::optional<MapSpace> DamageTrap::Take() {
  if (damaged_.empty()) return std::nullopt;
  const MapSpace space = *damaged_.begin();
  damaged_.erase(damaged_.begin());
  return space;
}

}  // namespace quorate
