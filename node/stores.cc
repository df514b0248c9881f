#include "node/stores.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/clocks.h"
#include "node/descriptors.h"
#include "node/files.h"
#include "storage/log/segment_kv.h"
#include "storage/mem_kv.h"
#include "storage/state/buffered_kv.h"
#include "storage/state/rocks_directory.h"

namespace quorate {
namespace {

constexpr const char* kRefused = "/REFUSED";
constexpr const char* kRestored = "/RESTORED";
// A flush has a batch for each pinned view since the last one. Small ones share a file.
constexpr std::size_t kMinSstBytes = std::size_t{1} << 20;

absl::Status Init(const Settings& settings, bool is_newcomer) {
  const std::string& data = settings.data;
  std::error_code error;
  std::filesystem::create_directories(data, error);
  if (error) return absl::FailedPreconditionError(absl::StrCat(data, ": ", error.message()));
  const absl::StatusOr<bool> holds = HoldsSegments(data + "/log");
  if (!holds.ok()) return holds.status();
  for (const char* const former : {"/members", "/lives", "/limits"}) {
    if (!*holds) std::filesystem::remove(data + former, error);
  }
  absl::StatusOr<std::unique_ptr<Kv>> log = OpenSegmentKv(data + "/log");
  if (!log.ok()) return log.status();
  if (absl::Status synced = SyncDirectoryAndParents(data); !synced.ok()) return synced;
  const Identity identity = IdentityOf(settings);
  const absl::Status begun = is_newcomer ? BootstrapNewcomer(**log, identity)
                                         : Bootstrap(**log, identity, MembersOf(settings));
  return begun.ok() ? begun : In(data, begun);
}

struct MapCheck {
  absl::Status opens;
  absl::Status fits_log = {};
};

// Opened for writing, RocksDB deletes the files that a damaged manifest does not name: what is refused is to stay as it is.
MapCheck CheckMap(const Settings& settings, const LogStore& log) {
  const absl::StatusOr<UntouchedMap> files = OpenUntouchedMap(settings.data);
  if (!files.ok()) return {files.status()};
  absl::StatusOr<MapStore> map = MapStore::Open(*files->kv, IdentityOf(settings));
  if (!map.ok()) return {In(settings.data + "/map", map.status())};
  return {absl::OkStatus(),
          In(settings.data,
             ReadNode(log, *map, settings.engine.kv, LostState::kRebuildFromPeers).status())};
}

bool HasOtherVotersEverywhere(const Recovered& log) {
  return std::ranges::all_of(log.groups, [&log](const RecoveredGroup& group) {
    const Configuration& members = group.configurations.empty()
                                       ? group.start.configuration
                                       : group.configurations.back().configuration;
    return group.group == kSystemGroup || members.HasVoterBesides(log.identity.node);
  });
}

absl::Status OpenMap(const Settings& settings, Stores& stores) {
  const std::string& data = settings.data;
  // Most of it for single rows, some for the blocks that ranges are read from.
  const std::size_t cache = settings.cache_mb << 20;
  absl::StatusOr<std::unique_ptr<RocksStore>> map =
      RocksStore::Open(data + "/map", {.cache_bytes = cache / 8,
                                       .compression = settings.map_compression,
                                       .max_open_files = BudgetDescriptors().state_files,
                                       .min_file_bytes = kMinSstBytes,
                                       .reclaims_space = true});
  if (!map.ok()) return In(data, map.status());
  // The first start creates the state store, and log compaction relies on it.
  if (absl::Status synced = SyncDirectoryAndParents(data); !synced.ok()) return synced;
  stores.map_disk = *std::move(map);
  stores.map_kv = std::make_unique<BufferedKv>(*stores.map_disk, cache - cache / 8);
  stores.map_gaps = std::make_unique<GapCache>(*stores.map_kv, [] { return ReadClocks().mono; });
  absl::StatusOr<MapStore> opened = MapStore::Open(*stores.map_gaps, IdentityOf(settings));
  if (!opened.ok()) return In(data + "/map", opened.status());
  stores.map = std::make_unique<MapStore>(*std::move(opened));
  return absl::OkStatus();
}

// A namespace that the log's replay creates must not begin in a lost range.
absl::Status ClearUnusedLoss(const Recovered& recovered, Stores& stores) {
  std::vector<MapSpace> live;
  for (const RecoveredGroup& group : recovered.groups) {
    if (group.group != kSystemGroup) live.push_back({group.group, group.start.generation});
  }
  stores.map->TrackUsedSpaces(live);
  const std::shared_ptr<const LostRanges> lost = stores.map_disk->lost_ranges();
  for (bool has_more = !lost->empty(); has_more;) {
    const absl::StatusOr<MapStore::Loss> loss = stores.map->ConfineLoss(*lost);
    if (!loss.ok()) return loss.status();
    has_more = loss->has_cleared;
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<UntouchedMap> OpenUntouchedMap(const std::string& data) {
  const std::string folder = RocksDirectory(data + "/map").current();
  UntouchedMap map;
  std::error_code error;
  if (std::filesystem::exists(folder + "/CURRENT", error)) {
    absl::StatusOr<std::unique_ptr<RocksStore>> files = RocksStore::Open(
        folder, {.read_only = true, .max_open_files = BudgetDescriptors().state_files});
    if (!files.ok()) return In(data, files.status());
    map.files = *std::move(files);
  } else {
    if (error) return absl::FailedPreconditionError(absl::StrCat(folder, ": ", error.message()));
    for (std::filesystem::directory_iterator at(folder, error); !error && at != end(at);
         at.increment(error)) {
      if (at->path().extension() == ".sst")
        return absl::DataLossError(
            folder + "/CURRENT: the file is missing, so the state store cannot be opened");
    }
    map.files = std::make_unique<MemKv>();  // the node has not run yet
  }
  map.kv = std::make_unique<BufferedKv>(*map.files, 0);
  return map;
}

absl::Status CheckNotRefused(const std::string& data) {
  if (std::error_code error; !std::filesystem::exists(data + kRefused, error))
    return absl::OkStatus();
  return absl::DataLossError(data +
                             ": the data directory is an old copy: a peer has seen a later boot of "
                             "this node; replace this member");
}

absl::Status InitStores(const Settings& settings) { return Init(settings, false); }
absl::Status InitNewcomer(const Settings& settings) { return Init(settings, true); }

absl::StatusOr<Stores> OpenStores(const Settings& settings) {
  const std::string& data = settings.data;
  const absl::StatusOr<bool> holds = HoldsSegments(data + "/log");
  if (!holds.ok()) return holds.status();
  if (!*holds) {
    return absl::FailedPreconditionError(
        absl::StrCat(data,
                     ": holds no data. To create a cluster, run `quorate-node init` on each of its "
                     "nodes. If this node has "
                     "served before, its data is lost and its node ID must not be reused: run "
                     "`quorate-node join` with a new ID and replace the old member"));
  }
  if (absl::Status admitted = CheckNotRefused(data); !admitted.ok()) return admitted;
  Stores stores;
  absl::StatusOr<std::unique_ptr<Kv>> log = OpenSegmentKv(data + "/log");
  if (!log.ok()) return log.status();
  stores.log_kv = *std::move(log);
  const Identity identity = IdentityOf(settings);
  absl::StatusOr<LogStore> store = LogStore::Open(*stores.log_kv, identity);
  if (absl::IsFailedPrecondition(store.status())) {
    return In(absl::StrCat(data, ", opened as node ", settings.node.value(), " of cluster \"",
                           settings.cluster, "\""),
              store.status());
  }
  if (!store.ok()) return In(data, store.status());
  stores.log_damage = stores.log_kv->damage();
  const MapCheck check = CheckMap(settings, *store);
  // A state that is ahead of the log shows that the log has forgotten promises.
  if (!check.fits_log.ok()) return check.fits_log;
  absl::Status opened = check.opens;
  if (absl::IsDataLoss(opened) && HasOtherVotersEverywhere(store->recovered())) {
    stores.map_damage = opened;
    opened = RocksDirectory(data + "/map").SetAside();
  }
  if (opened.ok()) opened = OpenMap(settings, stores);
  if (!opened.ok()) return opened;
  absl::StatusOr<RecoveredNode> node =
      RecoverNode(*std::move(store), *stores.map, settings.engine.kv);
  if (!node.ok()) return In(data, node.status());
  if (absl::Status cleared = ClearUnusedLoss(node->recovered, stores); !cleared.ok())
    return In(data, cleared);
  if (std::error_code error; std::filesystem::exists(data + kRestored, error)) {
    for (RecoveredGroup& group : node->recovered.groups) group.is_restored = true;
  }
  stores.node.emplace(*std::move(node));
  return stores;
}

absl::Status MarkRestored(const std::string& data) {
  if (std::ofstream(data + kRestored)) return absl::OkStatus();
  return absl::FailedPreconditionError(data + kRestored + ": cannot create the file");
}

void UnmarkRestored(const std::string& data) {
  if (std::error_code error; std::filesystem::remove(data + kRestored, error))
    SyncDirectoryAndParents(data).IgnoreError();
}

void RefuseFromNowOn(const Settings& settings) {
  std::ofstream(settings.data + kRefused)
      << "This data directory is an old copy. Replace this member.\n";
  SyncDirectoryAndParents(settings.data).IgnoreError();
}

}  // namespace quorate
