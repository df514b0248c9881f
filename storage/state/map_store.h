// storage/state/map_store.h — the map port over an ordered map of byte strings.
//
// Model: a row's key is (group, generation, table, key); its value ends with a CRC over the store's identity,
//   key and value. The first row of a store says whose it is. A flush is started here and finished by the
//   driver, so that it may take time and happen elsewhere.
// Invariants: a batch of one space is one batch below.
// Errors: DataLoss for a row that is not what was written.
// Threads: one owner; what `FinishFlush` calls below may run beside readers if the leaf allows it.
#pragma once
#include <set>
#include <utility>

#include "engine/map_port.h"
#include "engine/record.h"
#include "storage/kv.h"
#include "storage/state/lost_ranges.h"

namespace quorate {

class MapStore final : public MapPort {
 public:
  // An empty store becomes `identity`'s; somebody else's is FailedPrecondition. `kv` must outlive the result.
  // An identity row that `kv` cannot read because of damage is written again.
  static absl::StatusOr<MapStore> Open(Kv& kv, const Identity& identity);

  absl::StatusOr<std::optional<std::string>> Get(const MapSpace& space, Table table,
                                                 std::string_view key) const override;
  absl::StatusOr<LentRow> Lend(const MapSpace& space, std::string_view key, ReadNeed need,
                               std::string& copy) const override;
  bool LendRows(const MapSpace& space, std::string_view from, std::string_view to,
                WantedKeys is_wanted, RowVisitor visit) const override;
  void Prefetch(const MapSpace& space, std::span<const std::string_view> keys,
                ReadNeed need) const override;
  absl::StatusOr<MapPage> Scan(const MapSpace& space, Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override;
  absl::StatusOr<ReadablePage> ScanReadable(const MapSpace& space, Table table,
                                            std::string_view from,
                                            std::optional<std::string_view> to,
                                            MapLimit limit) const override;
  absl::Status Write(const MapSpace& space, std::span<const MapChange> changes) override;
  absl::Status Drop(const MapSpace& space) override;
  // Steps over damage, so it omits a space that has no readable row.
  absl::StatusOr<std::vector<MapSpace>> Spaces() const override;
  absl::StatusOr<std::unique_ptr<MapReader>> Pin(const MapSpace& space) const override;
  // Only notes the wish.
  void StartFlush(PortRequest id) override { pending_.push_back(id); }

  // Flushes that were started and are not finished, oldest first.
  const std::vector<PortRequest>& pending_flushes() const { return pending_; }
  // Takes the pending flushes: the driver sees to it that everything written before is durable, and then
  // reports each.
  std::vector<PortRequest> TakePendingFlushes() { return std::exchange(pending_, {}); }
  // What a flush would take from memory to the disk.
  std::size_t unflushed_bytes() const { return kv_->unsynced_bytes(); }
  // Everything written so far is durable when this returns OK.
  absl::Status Flush() { return kv_->Sync(); }

  // The key ranges that hold the space's rows: that of its changes too, unless its meta row shows that it has none.
  std::vector<KvDeleteRange> RangesOf(const MapSpace& space) const;
  bool Overlaps(const LostRanges& lost, const MapSpace& space) const;

  // Starts to track which spaces are in use: the `live` ones, and each that is written later, until it is dropped.
  void TrackUsedSpaces(std::span<const MapSpace> live);
  struct Loss {
    std::vector<MapSpace> damaged;  // the spaces in use that overlap a lost range
    bool has_cleared = false;       // call again, and flush
  };
  // Deletes a part of `lost` that no space uses, so that a later space does not inherit it, and rewrites a lost identity row.
  // One part per call. Requires: `TrackUsedSpaces` was called.
  absl::StatusOr<Loss> ConfineLoss(const LostRanges& lost);

  // Writes all rows to an empty `kv`, as `identity`'s. A copy that was not finished is refused by `Open`.
  absl::Status CopyTo(Kv& kv, const Identity& identity) const;

  struct FinishedFlush {
    PortRequest id;
    bool ok = false;
  };
  // Does all pending flushes at once, and returns what the driver has to report.
  std::vector<FinishedFlush> FinishFlush();

 private:
  MapStore(Kv& kv, const Identity& identity);

  // Valid until the next call.
  std::string_view KeyOf(const MapSpace& space, Table table, std::string_view key) const;

  Kv* kv_;
  Identity identity_;
  std::uint32_t seed_;
  std::optional<std::set<MapSpace>> used_spaces_;
  std::vector<PortRequest> pending_;
  // The last result of `KeyOf`, which most calls only append to.
  mutable std::string key_;
  mutable std::optional<MapSpace> key_space_;
  mutable std::size_t space_bytes_ = 0;
};

}  // namespace quorate
