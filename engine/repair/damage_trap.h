// engine/repair/damage_trap.h — notices damage and read errors in the state store, whichever reader meets it.
//
// Model: it passes every call on to the store, and remembers the space of each read that fails with DataLoss. State
//   machines, scripts, watches, backups and snapshots all read through it, so the host has one place to look.
//   It also remembers the first read of each space that meets an I/O error, except through a view from `Pin`, which
//   other threads may read. Until the host has taken that read, the space takes no write: it would rest on rows that were not seen.
// Threads: one.
#pragma once
#include <memory>
#include <optional>

#include <map>
#include <set>
#include "engine/map_port.h"

namespace quorate {

struct FailedRead {
  Table table;
  std::string from;
  std::optional<std::string> to = {};
  std::optional<MapLimit> limit = {};  // nullopt: the lookup of `from`
};

class DamageTrap final : public MapPort {
 public:
  explicit DamageTrap(MapPort& store) : store_(store) {}
  DamageTrap(const DamageTrap&) = delete;
  DamageTrap& operator=(const DamageTrap&) = delete;

  absl::StatusOr<std::optional<std::string>> Get(const MapSpace& space, Table table,
                                                 std::string_view key) const override;
  absl::StatusOr<MapPage> Scan(const MapSpace& space, Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override;
  absl::StatusOr<LentRow> Lend(const MapSpace& space, std::string_view key, ReadNeed need,
                               std::string& copy) const override;
  // The view must not be read after the trap is gone.
  absl::StatusOr<std::unique_ptr<MapReader>> Pin(const MapSpace& space) const override;
  absl::StatusOr<std::unique_ptr<MapReader>> PinForSnapshot(const MapSpace& space) const;

  void Prefetch(const MapSpace& space, std::span<const std::string_view> keys,
                ReadNeed need) const override {
    store_.Prefetch(space, keys, need);
  }
  bool LendRows(const MapSpace& space, std::string_view from, std::string_view to,
                WantedKeys is_wanted, RowVisitor visit) const override {
    return store_.LendRows(space, from, to, is_wanted, visit);
  }
  absl::Status Write(const MapSpace& space, std::span<const MapChange> changes) override;
  absl::Status Drop(const MapSpace& space) override { return store_.Drop(space); }
  absl::StatusOr<std::vector<MapSpace>> Spaces() const override { return store_.Spaces(); }
  void StartFlush(PortRequest id) override { store_.StartFlush(id); }

  // For damage that no single read shows, such as rows that do not match their digest. Returns `status.ok()`.
  bool Check(const MapSpace& space, const absl::Status& status) const {
    if (!status.ok() && absl::IsDataLoss(status) && !HasFailedRead(space)) damaged_.insert(space);
    return status.ok();
  }
  void Report(const MapSpace& space) { damaged_.insert(space); }

  // For readers that expect faults, and deal with them on their own.
  MapPort& unchecked() { return store_; }

  bool has_damage() const { return !damaged_.empty(); }
  // Returns a damaged space, and forgets it.
  std::optional<MapSpace> Take();

  bool has_failed_reads() const { return !failed_reads_.empty(); }
  bool HasFailedRead(const MapSpace& space) const { return failed_reads_.contains(space); }
  const std::map<MapSpace, FailedRead>& failed_reads() const { return failed_reads_; }
  std::map<MapSpace, FailedRead> TakeFailedReads() { return std::exchange(failed_reads_, {}); }

 private:
  class View;
  class SnapshotView;

  void NoteFailedRead(const MapSpace& space, FailedRead read) const;

  MapPort& store_;
  mutable std::set<MapSpace> damaged_;
  mutable std::map<MapSpace, FailedRead> failed_reads_;
};

}  // namespace quorate
