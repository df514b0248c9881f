#include "storage/recovery/salvage_source.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "engine/kv/state_machine.h"
#include "engine/rows/meta_rows.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"
#include "storage/keys.h"
#include "storage/mem_kv.h"
#include "storage/recovery/verify.h"
#include "storage/rows.h"
#include "storage/state/buffered_kv.h"
#include "storage/state/readable_scan.h"

namespace quorate {
namespace {

class ReadOnlyKv final : public Kv {
 public:
  explicit ReadOnlyKv(const Kv& kv) : kv_(kv) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return kv_.Get(key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    return kv_.Scan(from, to, limit);
  }
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override {
    return kv_.Pin(from, to);
  }
  absl::Status Write(KvBatch /*batch*/) override { return Sync(); }
  absl::Status Sync() override { return absl::FailedPreconditionError("the store is read-only"); }

 private:
  const Kv& kv_;
};

absl::Status HideDamage(OverlaidStore& store, std::vector<MapSpace>& spaces) {
  const std::uint32_t seed = SeedOf(store.identity);
  ReadableScan scan(*store.base, MapIdentityKey() + '\0');
  for (;;) {
    const absl::StatusOr<std::vector<KvRow>> rows = scan.Next({kScanPage.rows, kScanPage.bytes});
    if (!rows.ok()) return rows.status();
    if (rows->empty()) break;
    for (const KvRow& row : *rows) {
      const std::optional<MapSpace> space = ParseMapSpace(row.key);
      if (!space || !Unseal(row.key, row.value, seed)) {
        store.lost.Add({row.key, row.key + '\0', {}});
      } else if (spaces.empty() || spaces.back() != *space) {
        spaces.push_back(*space);
      }
    }
  }
  for (const LostRange& range : scan.lost().ranges()) store.lost.Add(range);
  absl::Status status;
  for (const LostRange& range : store.lost.ranges())
    status.Update(store.kv->Write({KvDeleteRange{range.from, range.to}}));
  return status;
}

// The log's generation, or else the oldest: the ones after it may be left over from unfinished transfers and rebuilds.
std::optional<MapSpace> SpaceInUse(std::span<const MapSpace> spaces, const RecoveredGroup& log) {
  std::optional<MapSpace> oldest;
  for (const MapSpace& space : spaces) {
    if (space.group != log.group || space.generation > log.start.generation) continue;
    if (space.generation == log.start.generation) return space;
    oldest = std::min(oldest.value_or(space), space);
  }
  return oldest;
}

absl::StatusOr<StateCopy> InspectCopy(OverlaidStore& store, const MapSpace& space,
                                      const ModeState& birth) {
  StateCopy copy{&store, space};
  // A scan fails on a bad block of any file, but a lookup only if no newer file has the row.
  std::string key;
  for (const std::string_view name : {kEndsKey, kMetaKey}) {
    key = TablePrefix(space, Table::kMeta).append(name);
    const std::string sealed = store.base->Get(key).value_or(std::nullopt).value_or("");
    if (!Unseal(key, sealed, SeedOf(store.identity))) continue;
    if (absl::Status shown = store.kv->Write({KvPut{key, sealed}}); !shown.ok()) return shown;
  }
  const absl::StatusOr<std::optional<KvMeta>> meta = ReadMetaRows(store.map, space);
  if (!meta.ok() && !absl::IsDataLoss(meta.status())) return meta.status();
  copy.has_meta = meta.ok() && meta->has_value();
  copy.meta = meta.value_or(std::nullopt).value_or(KvMeta());
  if (!copy.has_meta) {
    copy.meta.mode = birth;
    // Rows that never had a meta row are an unfinished copy.
    copy.may_be_stale = store.lost.Containing(key) == nullptr;
    return copy;
  }
  absl::Status status = VerifyState(store.map, space);
  if (status.ok()) status = StateMachine::Open(store.map, space, KvLimits()).status();
  if (!status.ok() && !absl::IsDataLoss(status)) return status;
  copy.is_intact = status.ok();
  return copy;
}

// Raises the positions of `copy` to what `rows` show, and to what `log` has compacted, unless that is nullptr.
absl::Status EstimatePosition(const StateCopy& rows, const RecoveredGroup* log, StateCopy& copy) {
  KvMeta& meta = copy.meta = rows.meta;  // an older meta row still has the settings
  Index applied = std::max(meta.applied.index, log != nullptr ? log->start.entry.index : Index());
  std::uint64_t revision = meta.revision.value();
  const auto visit = [&](const MapRow& stored) {
    RowView row;
    if (!DecodeRow(stored.value, row)) return ScanStep::kGoOn;
    copy.newest = std::max(copy.newest, row.changed_by());
    if (row.version.origin == 0) applied = std::max(applied, Index(row.version.ord));
    revision = std::max(revision, static_cast<std::uint64_t>(row.revisions.modified));
    if ((row.flags & kRowRevisions) != 0 && !meta.history) meta.history.emplace();
    return ScanStep::kGoOn;
  };
  absl::Status scanned =
      ScanRows(rows.store->map, rows.space, {Table::kRow, {}, std::nullopt, kScanPage}, visit);
  meta.applied.index = applied;
  meta.revision = Revision(std::max(revision, applied.value()) + history::kRecoveryJump);
  const std::uint32_t era = std::max(meta.mode.era, copy.newest.era);
  if (era != meta.mode.era) {
    meta.ClearEra();
    meta.late.fallback = {};
  }
  AdvanceEra(meta.mode, era);
  if (log == nullptr || meta.mode.mode == Mode::kStrong) return scanned;
  for (const RecoveredOrigin& origin : log->origins) {
    if (origin.era == era && !origin.skipped) meta.merged.Raise(origin.origin, origin.dropped.seq);
  }
  return scanned;
}

auto PositionOfCopy(const StateCopy& copy) {
  return std::tuple(copy.meta.applied.index, copy.meta.mode.era,
                    VersionVector().MissingOf(copy.meta.merged), copy.is_intact, copy.has_meta,
                    !copy.is_lenient);
}

}  // namespace

absl::StatusOr<OverlaidStore> OverlaidStore::Open(const Kv* base, const Identity& identity) {
  std::unique_ptr<Kv> below = std::make_unique<MemKv>();
  if (base != nullptr) below = std::make_unique<ReadOnlyKv>(*base);
  auto kv = std::make_unique<BufferedKv>(*below, 0);
  absl::StatusOr<MapStore> map = MapStore::Open(*kv, identity);
  if (absl::IsDataLoss(map.status())) {
    // The identity can be assumed: the rows of another node fail their checksums.
    const std::string key = MapIdentityKey();
    absl::Status written =
        kv->Write({KvPut{key, Seal(key, EncodeIdentity(identity), kIdentitySeed)}});
    if (!written.ok()) return written;
    map = MapStore::Open(*kv, identity);
  }
  if (!map.ok()) return map.status();
  return OverlaidStore{identity, std::move(below), std::move(kv), *std::move(map)};
}

void AdvanceEra(ModeState& mode, std::uint32_t era) {
  while (mode.era < era)
    mode = {mode.mode == Mode::kStrong ? Mode::kEventual : Mode::kStrong, mode.era + 1,
            mode.epoch + 1};
}

absl::StatusOr<Version> NewestVersionIn(const StateCopy& copy) {
  Version newest;
  if (copy.store == nullptr) return newest;
  const auto visit = [&](const MapRow& stored) {
    if (RowView row; DecodeRow(stored.value, row)) newest = std::max(newest, row.changed_by());
    return ScanStep::kGoOn;
  };
  absl::Status scanned =
      ScanRows(copy.store->map, copy.space, {Table::kRow, {}, std::nullopt, kScanPage}, visit);
  if (!scanned.ok()) return scanned;
  return newest;
}

absl::Status StateSources::Add(const Survivor& survivor) {
  for (const SurvivingStore& store : survivor.stores) {
    Source& source = sources_.emplace_back(Source{&survivor, store.is_set_aside});
    const auto scan = [&](const Kv* kv, std::optional<OverlaidStore>& result) {
      if (kv == nullptr) return absl::OkStatus();
      absl::StatusOr<OverlaidStore> opened = OverlaidStore::Open(kv, survivor.node.identity);
      if (!opened.ok()) return opened.status();
      return HideDamage(result.emplace(*std::move(opened)), source.spaces);
    };
    absl::Status status = scan(store.strict, source.strict);
    if (status.ok() && (!source.strict || !source.strict->lost.empty()))
      status = scan(store.lenient, source.lenient);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status StateSources::AddCopies(Source& source, const RecoveredGroup& log,
                                     std::vector<StateCopy>& copies) {
  const std::optional<MapSpace> space = SpaceInUse(source.spaces, log);
  if (!space) return absl::OkStatus();
  const bool is_current = !source.is_set_aside && space->generation == log.start.generation;
  const std::size_t first = copies.size();
  for (std::optional<OverlaidStore>* store : {&source.strict, &source.lenient}) {
    if (!*store) continue;
    absl::StatusOr<StateCopy> copy = InspectCopy(**store, *space, log.start.mode);
    if (!copy.ok()) return copy.status();
    copy->is_lenient = store == &source.lenient;
    if (copy->is_lenient && !copy->is_intact) {
      copy->has_meta = false;  // it may be older than the rows
      copy->may_be_stale = true;
      copy->is_auxiliary = source.strict.has_value();
    }
    if (copies.emplace_back(*std::move(copy)).is_intact) break;
  }
  if (copies[first].has_meta) return absl::OkStatus();
  return EstimatePosition(copies.back(), is_current ? &log : nullptr, copies[first]);
}

absl::StatusOr<std::vector<StateCopy>> StateSources::CopiesOf(GroupId group,
                                                              const ModeState& birth) {
  std::vector<StateCopy> copies{
      {.space = {group, Generation(1)}, .has_meta = true, .is_intact = true}};
  copies.front().meta.mode = birth;
  for (Source& source : sources_) {
    const std::vector<RecoveredGroup>& groups = source.survivor->node.groups;
    const auto log = std::ranges::find(groups, group, &RecoveredGroup::group);
    if (log == groups.end()) continue;
    if (absl::Status added = AddCopies(source, *log, copies); !added.ok()) return added;
  }
  std::stable_sort(copies.begin() + 1, copies.end(), [](const StateCopy& a, const StateCopy& b) {
    return PositionOfCopy(a) < PositionOfCopy(b);
  });
  return copies;
}

}  // namespace quorate
