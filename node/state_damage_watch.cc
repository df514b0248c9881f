#include "node/state_damage_watch.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace quorate {

StateDamageWatch::StateDamageWatch(Stores& stores, Journal& journal)
    : stores_(stores), journal_(journal) {
  if (stores.map_damage.ok()) return;
  ++damage_count_;
  journal_.Say("storage.damaged",
               {{"store", "state"}, {"why", std::string(stores.map_damage.message())}});
  journal_.Say("storage.set_aside", {{"directory", stores.map_set_aside_as}});
}

StateDamageWatch::Findings StateDamageWatch::Look() {
  Findings findings;
  findings.needs_flush = LogEvents();
  const std::shared_ptr<const LostRanges> lost = stores_.map_disk->lost_ranges();
  if (lost->empty()) return findings;
  // It fails only after a failed flush, which stops the node.
  absl::StatusOr<MapStore::Loss> loss = stores_.map->ConfineLoss(*lost);
  if (!loss.ok()) return findings;
  findings.needs_flush = findings.needs_flush || loss->has_cleared;
  findings.damaged = std::move(loss->damaged);
  return findings;
}

bool StateDamageWatch::HasLostRowsOf(const std::vector<MapSpace>& spaces) const {
  const std::shared_ptr<const LostRanges> lost = stores_.map_disk->lost_ranges();
  return std::ranges::any_of(
      spaces, [&](const MapSpace& space) { return stores_.map->Overlaps(*lost, space); });
}

bool StateDamageWatch::LogEvents() {
  const std::uint64_t before = damage_count_;
  for (const StoreEvent& event : stores_.map_disk->TakeEvents()) {
    switch (event.kind) {
      case StoreEvent::Kind::kDamageFound:
        ++damage_count_;
        journal_.Say("storage.damaged", {{"store", "state"}, {"why", event.why}});
        break;
      case StoreEvent::Kind::kRebuildDeferred:
        journal_.Say("storage.rebuild_deferred", {{"why", event.why}});
        break;
      case StoreEvent::Kind::kSetAside:
        journal_.Say("storage.set_aside", {{"directory", event.why}});
        break;
      case StoreEvent::Kind::kRebuilt:
        journal_.Say("storage.rebuilt",
                     {{"lost_ranges", stores_.map_disk->lost_ranges()->ranges().size()}});
        break;
    }
  }
  return damage_count_ != before;
}

}  // namespace quorate
