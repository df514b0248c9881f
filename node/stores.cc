#include "node/stores.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/birth_file.h"
#include "node/clocks.h"
#include "node/contradiction_file.h"
#include "node/descriptors.h"
#include "node/files.h"
#include "storage/log/segment_kv.h"
#include "storage/mem_kv.h"
#include "storage/recovery/take_back.h"
#include "storage/rows.h"
#include "storage/state/buffered_kv.h"
#include "storage/state/rocks_directory.h"
#include "storage/system_error.h"

namespace quorate {
namespace {

constexpr const char* kRefused = "/REFUSED";
// A flush has a batch for each pinned view since the last one. Small ones share a file.
constexpr std::size_t kMinSstBytes = std::size_t{1} << 20;

// The blocks that ranges are read from get an eighth of `cache_mb`, and indexes up to five eighths. The rest is for single rows.
std::size_t BlockCacheBytes(const Settings& settings) { return (settings.cache_mb << 20) / 8; }
std::size_t MaxIndexBytes(const Settings& settings) { return 5 * BlockCacheBytes(settings); }

absl::Status Init(const Settings& settings, bool is_newcomer) {
  const std::string& data = settings.data;
  std::error_code error;
  std::filesystem::create_directories(data, error);
  if (error) return StatusOfPath(data, error);
  const absl::StatusOr<bool> holds = HoldsSegments(data + "/log");
  if (!holds.ok()) return holds.status();
  for (const char* const former :
       {"/members", "/lives", "/limits", "/restores", "/log/birth", "/CONTRADICTED"}) {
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

absl::StatusOr<UntouchedMap> OpenUntouched(const std::string& data, const std::string& folder,
                                           RocksOptions options) {
  UntouchedMap map;
  std::error_code error;
  if (std::filesystem::exists(folder + "/CURRENT", error)) {
    options.read_only = true;
    absl::StatusOr<std::unique_ptr<RocksStore>> files = RocksStore::Open(folder, options);
    if (!files.ok()) return In(data, files.status());
    map.files = *std::move(files);
  } else {
    if (error) return StatusOfPath(folder, error);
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

struct MapCheck {
  absl::Status opens;
  absl::Status fits_log = {};
  absl::Status has_own_states = {};  // those that no other voter can send
};

bool FitsLogExceptForLostStates(const LogStore& log, MapStore& map, const KvLimits& limits) {
  return log.damage().ok() &&
         std::ranges::all_of(log.recovered().groups, [&](RecoveredGroup group) {
           return group.group == kSystemGroup ||
                  ReadGroupState(map, group, limits, LostState::kRebuildFromPeers).ok();
         });
}

// Opened for writing, RocksDB deletes the files that a damaged manifest does not name: what is refused is to stay as it is.
MapCheck CheckMap(const Settings& settings, const LogStore& log) {
  const absl::StatusOr<UntouchedMap> files =
      OpenUntouched(settings.data, RocksDirectory(settings.data + "/map").current(),
                    {.cache_bytes = BlockCacheBytes(settings),
                     .max_index_bytes = MaxIndexBytes(settings),
                     .max_open_files = BudgetDescriptors().state_files});
  if (!files.ok()) return {files.status()};
  absl::StatusOr<MapStore> map = MapStore::Open(*files->kv, IdentityOf(settings));
  if (!map.ok()) return {In(settings.data + "/map", map.status())};
  // Recovery reads these too.
  if (const absl::Status listed = map->Spaces().status(); IsReadError(listed))
    return {In(settings.data, listed)};
  const absl::Status read =
      In(settings.data,
         ReadNode(log, *map, settings.engine.kv, LostState::kRebuildFromPeers).status());
  if (absl::IsDataLoss(read) && FitsLogExceptForLostStates(log, *map, settings.engine.kv))
    return {.opens = {}, .has_own_states = read};
  return IsReadError(read) ? MapCheck{read} : MapCheck{absl::OkStatus(), read};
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
  absl::StatusOr<std::unique_ptr<RocksStore>> map =
      RocksStore::Open(data + "/map", {.cache_bytes = BlockCacheBytes(settings),
                                       .max_index_bytes = MaxIndexBytes(settings),
                                       .compression = settings.map_compression,
                                       .max_open_files = BudgetDescriptors().state_files,
                                       .min_file_bytes = kMinSstBytes,
                                       .reclaims_space = true,
                                       .compaction_stagger = settings.node.value() - 1u});
  if (!map.ok()) return In(data, map.status());
  // The first start creates the state store, and log compaction relies on it.
  if (absl::Status synced = SyncDirectoryAndParents(data); !synced.ok()) return synced;
  stores.map_disk = *std::move(map);
  stores.map_kv = std::make_unique<BufferedKv>(*stores.map_disk, 7 * BlockCacheBytes(settings));
  const auto clock = [] { return ReadClocks().mono; };
  stores.map_kv->read_ahead().SetClock(clock);
  stores.map_gaps = std::make_unique<GapCache>(*stores.map_kv, clock);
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

bool IsWholeDespiteDamage(const Settings& settings, const LogStore& log) {
  const RocksDirectory directory(settings.data + "/map");
  absl::StatusOr<LenientMap> store = LenientMap::Open(directory.current(), IdentityOf(settings));
  return store.ok() && log.damage().ok() &&
         directory.CheckCanCopy(RocksStore::kRebuildSpareBytes).ok() &&
         HasAllStates(log, store->map, settings.engine.kv);
}

// `cause` is OK, unless the state store must be set aside first.
absl::Status OpenMapAndTakeBack(const Settings& settings, const LogStore& log, absl::Status cause,
                                Stores& stores) {
  const RocksDirectory directory(settings.data + "/map");
  const std::string name = directory.NextSetAsideName().value_or("");
  const auto note_set_aside = [&] {
    stores.map_damage.Update(cause);
    if (!cause.ok()) stores.map_set_aside_as = name;
  };
  note_set_aside();
  absl::Status status = cause.ok() ? cause : directory.SetAside();
  if (status.ok()) status = OpenMap(settings, stores);
  if (!status.ok()) return status;
  absl::StatusOr<SetAsideReport> report =
      TakeBackSetAside(settings, log, *stores.map, *stores.map_disk);
  if (!report.ok()) return In(settings.data, report.status());
  stores.set_aside = *std::move(report);
  // Opening sets the files aside if the MANIFEST has a bad end. That was no torn write if a state was missing without it.
  if (!stores.set_aside.taken_back.empty() && directory.NextSetAsideName().value_or("") != name) {
    cause = stores.set_aside.damage;
    note_set_aside();
  }
  return absl::OkStatus();
}

void CloseMap(Stores& stores) {
  if (stores.map_disk != nullptr) stores.map_disk->StopRebuilding();
  stores.map.reset();
  stores.map_gaps.reset();
  stores.map_kv.reset();
  stores.map_disk.reset();
}

absl::Status OpenLogFiles(const Settings& settings, Damage damage, Stores& stores) {
  const auto report = [faults = stores.log_faults](const absl::Status& fault) {
    faults->Report(fault);
  };
  absl::StatusOr<std::unique_ptr<Kv>> log = OpenSegmentKv(
      settings.data + "/log", FolderAccess::kWrite, {settings.damage_confirm, report});
  if (!log.ok()) return log.status();
  stores.log_kv = *std::move(log);
  if (damage != Damage::kProven && !stores.log_kv->damage().ok()) return stores.log_kv->damage();
  if (absl::Status doubt = stores.log_faults->last();
      damage != Damage::kProven && absl::IsDataLoss(doubt))
    return doubt;
  const absl::StatusOr<KvPage> first =
      stores.log_kv->Scan("", std::nullopt, {.rows = 1, .bytes = 1});
  if (!first.ok() || !first->rows.empty()) return first.status();
  const std::string why = settings.data + "/log: no intact row was read from the log or its mirror";
  if (damage != Damage::kProven) return absl::DataLossError(why);
  // Either `init` has failed, which opening the log reports, or the disk is away: damage hardly erases both copies whole.
  std::error_code error;
  const bool has_run = std::filesystem::exists(settings.data + "/map", error) || error;
  return has_run ? absl::InternalError(why + "; check the disk") : absl::OkStatus();
}

absl::StatusOr<LogStore> OpenLog(const Settings& settings, Kv& kv) {
  absl::StatusOr<LogStore> store = LogStore::Open(kv, IdentityOf(settings));
  if (absl::IsFailedPrecondition(store.status())) {
    return In(absl::StrCat(settings.data, ", opened as node ", settings.node.value(),
                           " of cluster \"", settings.cluster, "\""),
              store.status());
  }
  if (!store.ok()) return In(settings.data, store.status());
  return store;
}

// From `give_up_at` on, a read error too makes it set the state store aside.
absl::Status Recover(const Settings& settings, Damage damage, MonoTime give_up_at, Stores& stores) {
  const std::string& data = settings.data;
  const RocksDirectory directory(data + "/map");
  absl::StatusOr<LogStore> log = OpenLog(settings, *stores.log_kv);
  if (!log.ok()) return log.status();
  const MapCheck check = CheckMap(settings, *log);
  // A state that is ahead of the log shows that the log has forgotten promises.
  if (!check.fits_log.ok()) return check.fits_log;
  if (absl::IsDataLoss(check.opens) && damage == Damage::kSuspected) return check.opens;
  absl::Status status = check.opens;
  if (!directory.HasDamaged()) status.Update(check.has_own_states);
  // If the store that replaced an unreadable one is unreadable too, a third would not help.
  const bool gives_up =
      IsReadError(status) && ReadClocks().mono >= give_up_at && !directory.HasDamaged();
  const bool sets_aside = HasOtherVotersEverywhere(log->recovered())
                              ? absl::IsDataLoss(status) || gives_up
                              : absl::IsDataLoss(status) && IsWholeDespiteDamage(settings, *log);
  if (status.ok() || sets_aside) status = OpenMapAndTakeBack(settings, *log, status, stores);
  if (!status.ok()) return status;
  absl::StatusOr<RecoveredNode> node =
      RecoverNode(*std::move(log), *stores.map, settings.engine.kv);
  if (!node.ok()) return In(data, node.status());
  if (absl::Status cleared = ClearUnusedLoss(node->recovered, stores); !cleared.ok())
    return In(data, cleared);
  stores.node.emplace(*std::move(node));
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<UntouchedMap> OpenUntouchedMap(const std::string& data) {
  return OpenUntouched(
      data, RocksDirectory(data + "/map").current(),
      {.max_open_files = BudgetDescriptors().state_files, .media_errors = MediaErrors::kAreDamage});
}

void ShareCacheWithIndexes(const Settings& settings, Stores& stores) {
  stores.map_kv->cache().SetMaxBytes(7 * BlockCacheBytes(settings) -
                                     stores.map_disk->health().indexes.cached_bytes);
}

absl::Status CheckNotRefused(const std::string& data) {
  if (std::error_code error; !std::filesystem::exists(data + kRefused, error))
    return error ? StatusOfPath(data + kRefused, error) : absl::OkStatus();
  return absl::DataLossError(
      data +
      ": the data directory is an old copy: a peer has seen a later boot of "
      "this node; keep the directory, and see \"A forked log\" in the manual before "
      "you replace this member");
}

absl::Status InitStores(const Settings& settings) { return Init(settings, false); }
absl::Status InitNewcomer(const Settings& settings) { return Init(settings, true); }

absl::Status CheckDataDirectory(const Settings& settings) {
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
  return CheckNoForeignSegments(data + "/log", SeedOf(IdentityOf(settings)));
}

absl::StatusOr<Stores> OpenStores(const Settings& settings, Damage damage,
                                  const std::function<bool(const absl::Status&)>& wait) {
  const std::string& data = settings.data;
  Stores stores;
  if (absl::Status opened = OpenLogFiles(settings, damage, stores); !opened.ok()) return opened;
  const MonoTime give_up_at = ReadClocks().mono + settings.engine.election_timeout_max * 32;
  absl::Status status = Recover(settings, damage, give_up_at, stores);
  while (IsReadError(status)) {
    CloseMap(stores);
    if (!wait(status)) return absl::InternalError(status.message());
    status = Recover(settings, damage, give_up_at, stores);
  }
  if (!status.ok()) return status;
  stores.log_damage = stores.log_kv->damage();
  const absl::StatusOr<RestoredMark> restored = ReadRestoredMark(data);
  if (!restored.ok()) return restored.status();
  stores.restored = *restored;
  Recovered& recovered = stores.node->recovered;
  if (restored->is_set) MarkGroupsRestored(recovered, *stores.map, settings.engine.kv);
  recovered.is_copy = settings.detect_copies && !restored->is_set && IsCopiedDirectory(data);
  if (absl::Status read = ReadContradictions(data, recovered); !read.ok()) return read;
  return stores;
}

void RefuseFromNowOn(const Settings& settings) {
  std::ofstream(settings.data + kRefused)
      << "This data directory is an old copy. Replace this member.\n";
  SyncDirectoryAndParents(settings.data).IgnoreError();
}

}  // namespace quorate
