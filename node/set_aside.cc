#include "node/set_aside.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/rows/meta.h"
#include "storage/keys.h"
#include "storage/recovery/take_back.h"
#include "storage/rows.h"
#include "storage/state/buffered_kv.h"
#include "storage/state/rocks_lenient.h"

namespace quorate {
namespace {

SetAsideState ReadSetAsideState(const std::string& directory, const MapStore& map,
                                const MapSpace& space) {
  return {directory, space,
          map.Get(space, Table::kMeta, kMetaKey).value_or(std::nullopt).value_or("")};
}

std::uint64_t SpaceToTakeBack(const std::string& directory) {
  return MaxBytesToCopyFrom(directory, RocksStore::kRebuildSpareBytes);
}

}  // namespace

absl::StatusOr<LenientMap> LenientMap::Open(const std::string& directory,
                                            const Identity& identity) {
  constexpr std::size_t kOpenFiles = 4;
  EvictFromPageCache(directory);
  absl::StatusOr<std::unique_ptr<Kv>> files = OpenSkippingDamage(directory, kOpenFiles);
  if (!files.ok()) return files.status();
  auto buffer = std::make_unique<BufferedKv>(**files, 0);
  const std::string key = MapIdentityKey();
  if (!buffer->Get(key).value_or(std::nullopt))
    buffer->Write({KvPut{key, Seal(key, EncodeIdentity(identity), kIdentitySeed)}}).IgnoreError();
  absl::StatusOr<MapStore> map = MapStore::Open(*buffer, identity);
  if (!map.ok()) return map.status();
  return LenientMap{*std::move(files), std::move(buffer), *std::move(map)};
}

absl::StatusOr<SetAsideReport> TakeBackSetAside(const Settings& settings, const LogStore& log,
                                                MapStore& map, const RocksStore& disk) {
  SetAsideReport report;
  for (const std::string& directory : RocksDirectory(settings.data + "/map").SetAsideStores()) {
    absl::StatusOr<LenientMap> source = LenientMap::Open(directory, IdentityOf(settings));
    report.damage.Update(source.status());
    if (!source.ok()) continue;
    std::vector<SetAsideState> states;
    for (const RecoveredGroup& group : log.recovered().groups) {
      const MapSpace space{group.group, group.start.generation};
      states.push_back(ReadSetAsideState(directory, source->map, space));
    }
    const std::shared_ptr<const LostRanges> lost = disk.lost_ranges();
    const absl::StatusOr<TakenBack> taken =
        TakeBackStates(log, {source->map, *source->files}, {map, *lost, SpaceToTakeBack(directory)},
                       settings.engine.kv);
    if (!taken.ok()) return taken.status();
    report.taken_back.insert(report.taken_back.end(), taken->groups.begin(), taken->groups.end());
    report.damage.Update(source->files->damage());
    for (const SetAsideState& state : states) {
      // If the meta row has changed, the reads have begun or ceased to fail meanwhile.
      if (std::ranges::count(taken->awaited, state.space) == 0 &&
          state == ReadSetAsideState(directory, source->map, state.space))
        report.examined.insert(state);
    }
  }
  return report;
}

SetAsideProbe ProbeSetAside(const Settings& settings, std::span<const WantedState> wanted,
                            const std::set<SetAsideState>& examined) {
  SetAsideProbe probe;
  for (const std::string& directory : RocksDirectory(settings.data + "/map").SetAsideStores()) {
    const absl::StatusOr<LenientMap> source = LenientMap::Open(directory, IdentityOf(settings));
    if (IsReadError(source.status())) probe.obstacle = source.status();
    if (!source.ok()) continue;
    for (const auto& [space, log_start] : wanted) {
      const SetAsideState state = ReadSetAsideState(directory, source->map, space);
      KvMeta meta;
      if (examined.contains(state) || !DecodeMeta(state.meta_row, meta) ||
          meta.applied.index < log_start)
        continue;
      const absl::StatusOr<std::uint64_t> bytes = MeasureWholeState(source->map, space);
      if (bytes.ok() && *bytes <= SpaceToTakeBack(directory)) {
        probe.available.push_back(space);
      } else if (bytes.ok()) {
        probe.obstacle = absl::ResourceExhaustedError(
            absl::StrCat(directory, " has a lost state of ", *bytes,
                         " bytes; free that much disk space to take it back"));
      }
    }
    if (IsReadError(source->files->damage())) probe.obstacle = source->files->damage();
  }
  return probe;
}

}  // namespace quorate
