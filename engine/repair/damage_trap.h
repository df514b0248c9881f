// engine/repair/damage_trap.h — notices damage in the state store, whichever reader meets it.
//
// Model: it passes every call on to the store, and remembers the space of each read that fails with DataLoss. State
//   machines, scripts, watches, backups and snapshots all read through it, so the host has one place to look.
// Threads: one.
#pragma once
#include <memory>
#include <optional>

#include <set>
#include "engine/map_port.h"

namespace quorate {

class DamageTrap final : public MapPort {
 public:
  explicit DamageTrap(MapPort& store) : store_(store) {}
  DamageTrap(const DamageTrap&) = delete;
  DamageTrap& operator=(const DamageTrap&) = delete;

  absl::StatusOr<std::optional<std::string>> Get(const MapSpace& space, Table table,
                                                 std::string_view key) const override;
  absl::StatusOr<MapPage> Scan(const MapSpace& space, Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override;
  absl::StatusOr<RowOrSummary> GetOrSummary(const MapSpace& space,
                                            std::string_view key) const override;
  // The view must not be read after the trap is gone.
  absl::StatusOr<std::unique_ptr<MapReader>> Pin(const MapSpace& space) const override;

  void Prefetch(const MapSpace& space, std::span<const std::string_view> keys,
                ReadNeed need) const override {
    store_.Prefetch(space, keys, need);
  }
  absl::Status Write(const MapSpace& space, std::span<const MapChange> changes) override {
    return store_.Write(space, changes);
  }
  absl::Status Drop(const MapSpace& space) override { return store_.Drop(space); }
  absl::StatusOr<std::vector<MapSpace>> Spaces() const override { return store_.Spaces(); }
  void StartFlush(PortRequest id) override { store_.StartFlush(id); }

  // For damage that no single read shows, such as rows that do not match their digest. Returns `status.ok()`.
  bool Check(const MapSpace& space, const absl::Status& status) const {
    if (!status.ok() && absl::IsDataLoss(status)) damaged_.insert(space);
    return status.ok();
  }
  void Report(const MapSpace& space) { damaged_.insert(space); }

  bool has_damage() const { return !damaged_.empty(); }
  // Returns a damaged space, and forgets it.
  std::optional<MapSpace> Take();

 private:
  class View;

  MapPort& store_;
  mutable std::set<MapSpace> damaged_;
};

}  // namespace quorate
