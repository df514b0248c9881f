#include "sim/machine/disk_faults.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/invariants/old_disks.h"
#include "sim/machine/divergence.h"
#include "sim/machine/real_backends.h"
#include "storage/keys.h"

namespace quorate::sim {
namespace {

constexpr Duration kUnlimitedWait = Seconds(1'000'000);

bool RestoresOldMap(const ScheduleEntry& entry) {
  const auto* crash = std::get_if<CrashAction>(&entry.action);
  return crash != nullptr && crash->lose == Loss::kOldMap;
}

// As far as this node may know. No peer could repair it.
bool IsOnlyVoter(const Shared& shared, NodeId node) {
  return std::ranges::any_of(shared.members.groups(), [&](GroupId group) {
    const std::vector<NodeSet> sets = shared.members.VoterSets(group);
    return std::ranges::contains(sets, NodeSet{node});
  });
}

}  // namespace

bool DiskFaults::Corrupt(StorePart store, std::int64_t nth) {
  MemKv& kv = store == StorePart::kLog ? disk_.log : disk_.map;
  const std::string* chosen = nullptr;
  for (const auto& [key, value] : kv.rows()) {
    bool counts = false;
    if (store == StorePart::kLog) {
      const std::optional<LogKey> parsed = ParseLogKey(key);
      counts = parsed && parsed->tag == LogTag::kEntry;
    } else if (const std::optional<MapSpace> space = ParseMapSpace(key)) {
      counts = key.starts_with(TablePrefix(*space, Table::kRow));
    }
    if (!counts) continue;
    chosen = &key;
    if (nth-- == 0) break;
  }
  if (chosen == nullptr || kv.corrupt_keys().contains(*chosen) ||
      !shared_.fault_model.Admit(risk::DiskLoss{id_}))
    return false;
  kv.CorruptRow(*chosen, Mix(NameKey(*chosen)));
  disk_.NoteCorruptStates();
  shared_.budget.Set(endpoint_, Hurt::kDamaged);
  shared_.injected.Add("disk.corrupt_row");
  shared_.Watch([&](Invariants& watch) { watch.eras().record.disks.OnStateLost(id_); });
  return true;
}

risk::Damage DiskFaults::RiskOf(StorePart store, std::uint64_t salt) const {
  if (store == StorePart::kMap) return {.node = id_, .map_keys = damage_.KeysAt(store, salt)};
  return {.node = id_,
          .log_keys = damage_.KeysAt(store, salt),
          .hits_files = disk_.segments() != nullptr};
}

bool DiskFaults::Damage(StorePart store, std::uint64_t salt, const Replica* replica) {
  if (is_fatal_ || !shared_.fault_model.Admit(RiskOf(store, salt)) || !damage_.Strike(store, salt))
    return false;
  disk_.NoteCorruptStates();
  shared_.has_repairable_damage = true;
  shared_.Watch([&](Invariants& watch) {
    watch.eras().record.disks.OnStateLost(id_);
    // A log is compacted past a hole, however short it is.
    if (store == StorePart::kLog) watch.eras().collection.OnLogsLarge();
  });
  shared_.injected.Add(store == StorePart::kLog ? "disk.damage.log" : "disk.damage.state");
  shared_.trace.FoldAll(id_.value(), salt);
  if (replica != nullptr && replica->log_repair().is_active())
    Mark(shared_, "damage.during_repair");
  return true;
}

bool DiskFaults::Lose(Loss loss) {
  if (RestoresImage(loss))
    return RestoreWholeDisk(loss == Loss::kFiles ? RestoreKind::kFiles : RestoreKind::kRollback);
  if (loss == Loss::kOrigins) {
    RestoreOnlyOrigins();
  } else if (loss == Loss::kRow || loss == Loss::kStrongRow) {
    Diverge(loss);
  } else if (loss != Loss::kNothing && shared_.fault_model.Admit(risk::DiskLoss{id_})) {
    LoseStores(loss);
  }
  return false;
}

void DiskFaults::LoseStores(Loss loss) {
  const bool log = loss == Loss::kLog || loss == Loss::kAll;
  const bool map = loss != Loss::kLog;
  for (const auto& row : disk_.map.rows()) disk_.NoteHitState(row.first);
  if (log) disk_.ReplaceLog({});
  if (map) disk_.map.Replace(loss == Loss::kOldMap ? map_at_boot_ : KvImage());
  if (map) shared_.Watch([&](Invariants& watch) { watch.eras().record.disks.OnStateLost(id_); });
  lost_ = log || lost_ == Loss::kAll ? Loss::kAll : Loss::kMap;
  shared_.budget.Set(endpoint_, Hurt::kDamaged);
  shared_.budget.Set(endpoint_, Hurt::kWiped);
  shared_.injected.Add(log && map ? "process.wipe" : log ? "process.wipe_log" : "process.wipe_map");
  TraceNode(shared_, id_, log && map ? "loses its disk" : log ? "loses its log" : "loses its map");
  shared_.trace.FoldAll(id_.value(), static_cast<int>(loss));
  if (log) shared_.Watch([&](Invariants& watch) { watch.OnWiped(id_); });
}

void DiskFaults::TakeImage(const Replica* replica) {
  const auto is_spoiled = [this](GroupId group) {
    return shared_.invariants.eras().record.planted.MayBeAt(id_, group);
  };
  StoreImages stores{disk_.log.DurableImage(), disk_.map.DurableImage()};
  std::vector<std::string> bad_log_keys = damage_.UndoIn(stores.log);
  std::vector<std::string> bad_map_keys = damage_.UndoIn(stores.map);
  const bool needs_repair = !bad_log_keys.empty() || !bad_map_keys.empty() ||
                            disk_.HoldsCorruption() || NeedsRepair(replica);
  std::map<GroupId, Index> applied;
  if (replica != nullptr) {
    for (const auto& [group, raft] : replica->groups()) applied[group] = raft.applied();
  }
  image_ = {.stores = std::move(stores),
            .lives = lives_.content(),
            .applied = std::move(applied),
            .is_intact = HasLostOnly(Loss::kNothing) && (IsIntact() || !Is(Hurt::kDamaged)) &&
                         !disk_.has_lied() && shared_.invariants.diverged().empty() &&
                         std::ranges::none_of(shared_.members.groups(), is_spoiled),
            .needs_repair = needs_repair,
            .is_recovering = Is(Hurt::kRecovering),
            .marks = marks_,
            .bad_log_keys = std::move(bad_log_keys),
            .bad_map_keys = std::move(bad_map_keys)};
  shared_.Watch([&](Invariants& watch) { watch.OnDiskCopied(id_); });
}

// Skips a damaged disk, which the image would repair.
bool DiskFaults::MayRestore() const {
  return image_ && HasLostOnly(Loss::kNothing) && !Is(Hurt::kDamaged);
}

risk::Rollback DiskFaults::RiskOfRollback() const {
  return {id_, image_->applied,
          image_->is_intact && image_->marks.has_cluster_id &&
              image_->stores.log.contains(StoreKey(LogTag::kPastBoots))};
}

bool DiskFaults::RestoreWholeDisk(RestoreKind kind) {
  if (!MayRestore()) return false;
  if (image_->marks.is_copy) kind = RestoreKind::kFiles;
  risk::Rollback rollback = RiskOfRollback();
  rollback.needs_witnesses = kind == RestoreKind::kRollback && !image_->marks.waits;
  const bool loses_writes = disk_.log.rows() != image_->stores.log;
  if (loses_writes && !shared_.fault_model.Admit(rollback)) return false;
  shared_.injected.Add("process.old_image");
  TraceNode(shared_, id_,
            kind == RestoreKind::kFiles ? "is restored from a copy of its files"
                                        : "is restored from an old disk image");
  shared_.trace.FoldAll(id_.value(), static_cast<int>(Loss::kImage));
  if (!loses_writes) return true;
  if (image_->is_intact && image_->needs_repair) {
    Mark(shared_, "old_disk.copy_needs_repair");
    shared_.Watch([&](Invariants& watch) { watch.eras().record.disks.OnStateLost(id_); });
  }
  // No node can recover from any other copy, so the checks are not told of it, and report what it breaks.
  if (rollback.is_copy_usable) {
    Mark(shared_, "old_disk.restored");
    shared_.Watch([&](Invariants& watch) {
      ForgetOrigins(shared_, identity_, image_->stores, {disk_.log.rows(), disk_.map.rows()});
      watch.OnDiskRestored(id_, kind);
    });
  }
  disk_.ReplaceLog(image_->stores.log);
  disk_.map.Replace(image_->stores.map);
  damage_.StrikeRows(disk_.log, image_->bad_log_keys, 0);
  damage_.StrikeRows(disk_.map, image_->bad_map_keys, 0);
  disk_.NoteCorruptStates();
  lives_.Reset(image_->lives);
  marks_ = image_->marks;
  marks_.is_copy = kind == RestoreKind::kFiles;
  if (marks_.is_copy) Mark(shared_, "old_disk.files_copied");
  last_forgotten_boot_ = last_boot_;
  has_lost_synced_writes_ |= !image_->is_intact;
  shared_.budget.Set(endpoint_, Hurt::kRecovering);
  return true;
}

// A state from before a recovery never stands beside a Raft log that records its end.
void DiskFaults::RestoreOnlyOrigins() {
  if (!MayRestore() || image_->needs_repair || image_->is_recovering) return;
  const risk::Rollback rollback = RiskOfRollback();
  if (!rollback.is_copy_usable || !shared_.fault_model.Admit(rollback)) return;
  StoreImages disk{disk_.log.rows(), disk_.map.rows()};
  if (!RestoreOrigins(shared_, identity_, image_->stores, disk)) return;
  disk_.ReplaceLog(std::move(disk.log));
  disk_.map.Replace(std::move(disk.map));
  TraceNode(shared_, id_, "has the origin logs of an old disk image");
  shared_.trace.FoldAll(id_.value(), static_cast<int>(Loss::kOrigins));
}

const Lives& DiskFaults::ReadLives() {
  lives_.Reset(lives_.content());
  return lives_.content();
}

void DiskFaults::StoreLives(Lives lives) {
  lives_.Store(std::move(lives));
  shared_.Watch([&](Invariants& watch) { watch.old_disks().OnLivesStored(id_); });
}

void DiskFaults::PrepareBoot(Recovered& recovered, Options& options) {
  contradictions_ = 0;
  recovered.is_copy = marks_.is_copy;
  for (RecoveredGroup& group : recovered.groups)
    group.is_contradicted = marks_.contradicted.contains(group.group);
  if (Is(Hurt::kRecovering) && !marks_.is_copy && !shared_.config.has_weaker_promise() &&
      !recovered.groups.back().hard.is_recovering &&
      Contains(shared_.invariants.old_disks().unnoticed(), id_))
    options.start_wait = kUnlimitedWait;
}

void DiskFaults::UpdateMarks(const Replica& replica) {
  const std::uint64_t contradictions = replica.drops(DropReason::kContradicted);
  if (std::exchange(contradictions_, contradictions) != contradictions) {
    shared_.verdicts.Expect(Check::kNoContradiction, false, [&] {
      return NodeName(id_) + " finds that its leader contradicts what it knows to be committed";
    });
    for (const auto& [group, raft] : replica.groups()) {
      if (raft.recovery().is_contradicted()) marks_.contradicted.insert(group);
    }
  }
  marks_.has_cluster_id |= replica.cluster_id() != ClusterId();
  if (replica.durable_write() != replica.last_write()) return;
  marks_.waits = marks_.waits || replica.cluster_version() >= kClusterVersion8;
  marks_.is_copy = marks_.is_copy && !replica.has_recovered();
}

BootNumber DiskFaults::BootToFollow(BootNumber last_on_disk) {
  const BootNumber last = std::max(last_on_disk, last_forgotten_boot_);
  last_boot_ = Next(last);
  return last;
}

void DiskFaults::OnOldDiskReported(NodeId peer) {
  const bool may_be_old = has_lost_synced_writes_ || was_restored();
  shared_.verdicts.Expect(Check::kOldDiskHasCause, may_be_old, [&] {
    return NodeName(id_) + " takes its disk for old after a hello of " + NodeName(peer) +
           ", but it has lost no synced write";
  });
}

bool DiskFaults::HasRecovered(const Replica& replica) const {
  const auto is_linked = [&](const PeerLink& link) { return link.session != LinkSession(); };
  const auto is_recovering = [this](const auto& one) {
    const Recovery& recovery = one.second.recovery();
    return (recovery.may_have_forgotten() || recovery.is_waiting()) &&
           shared_.members.MayBeMember(one.first, id_);
  };
  return std::ranges::any_of(replica.peers().links(), is_linked) &&
         std::ranges::none_of(replica.groups(), is_recovering) &&
         replica.durable_write() == replica.last_write();
}

// As a bug or bad memory would: the store by itself stays consistent.
void DiskFaults::Diverge(Loss loss) {
  absl::StatusOr<MapStore> map = MapStore::Open(disk_.map, identity_);
  if (!map.ok()) return;
  const bool is_strong = loss == Loss::kStrongRow;
  const std::optional<GroupId> group = is_strong ? AddStrayRow(*map, id_) : ChangeEventualRow(*map);
  if (!group) return;
  shared_.injected.Add(is_strong ? "disk.stray_row" : "disk.other_row");
  TraceNode(shared_, id_, is_strong ? "has a stray row" : "has another row");
  shared_.trace.FoldAll(id_.value(), static_cast<int>(loss));
  shared_.Watch([&](Invariants& watch) {
    is_strong ? watch.OnDiverged(id_, *group) : watch.eras().record.planted.OnPlanted(id_, *group);
  });
}

PersistSeq DiskFaults::Crash(const SimLog& log, const std::optional<Kept>& keep) {
  const Kept kept = KeptInCrash(keep);
  // Only a power failure loses anything that was written.
  if (kept.log < disk_.log.unsynced() || kept.map < disk_.map.unsynced()) {
    lives_.LoseLastUpdate();
    shared_.Watch([&](Invariants& watch) { watch.old_disks().OnLivesLost(id_); });
  }
  CrashDisk(kept);
  const PersistSeq surviving = log.SeqOfBatch(disk_.log.durable());
  TraceNode(shared_, id_, "dies, write " + std::to_string(surviving.value()) + " survives");
  shared_.trace.FoldAll(id_.value(), surviving.value(), disk_.map.durable());
  has_lost_synced_writes_ |= surviving < log.reported();
  return surviving;
}

Kept DiskFaults::KeptInCrash(const std::optional<Kept>& keep) {
  const Kept all{disk_.log.unsynced(), disk_.map.unsynced()};
  const auto capped = [&all](const Kept& kept) {
    return Kept{std::min(all.log, kept.log), std::min(all.map, kept.map)};
  };
  if (keep) return capped(*keep);
  NodeFates& fates = disk_.fates();
  if (fates.scripted()) {
    const std::uint64_t nth = fates.Count(NodeSite::kCrash);
    const NodeDeviation* const line = fates.Find(NodeSite::kCrash, nth);
    if (line == nullptr) return all;
    fates.Note(NodeSite::kCrash, nth, 0, capped(line->kept));
    return capped(line->kept);
  }
  const Kept kept = disk_.KeptInCrash();
  if (Recording* const recording = shared_.recording; recording && recording->crash_of[endpoint_]) {
    std::get<CrashAction>(recording->faults[*recording->crash_of[endpoint_]].action).keep = kept;
  } else {
    fates.Note(NodeSite::kCrash, fates.Count(NodeSite::kCrash), 0, kept);
  }
  return kept;
}

bool DiskFaults::MaybeCrashInRecovery(std::uint64_t boot) {
  NodeFates& fates = disk_.fates();
  Kept kept;
  if (fates.scripted()) {
    const NodeDeviation* const line = fates.Find(NodeSite::kRecoveryCrash, boot - 1);
    if (line == nullptr) return false;
    kept = line->kept;
  } else {
    if (boot <= 1 || recover_again_.Below(8) != 0) return false;
    kept.log = kept_in_recovery_.Below(disk_.log.unsynced() + 1);
    kept.map = kept_in_recovery_.Below(disk_.map.unsynced() + 1);
  }
  fates.Note(NodeSite::kRecoveryCrash, boot - 1, 0, kept);
  CrashDisk(kept);
  shared_.injected.Add("process.crash_in_recovery");
  return true;
}

// Recovery can take a damaged last record for a torn write. That is a rollback which no peer is sure to reveal, so inside the fault
// model the node does not return: its disk counts as lost, which its damaged files have allowed for.
void DiskFaults::CrashDisk(const Kept& kept) {
  disk_.Crash(kept);
  disk_.NoteCorruptStates();
  if (disk_.segments() == nullptr || !disk_.segments()->has_lost_synced_writes()) return;
  has_lost_synced_writes_ = true;
  if (shared_.config.budget.over_budget) return;
  TraceNode(shared_, id_, "has lost a synced record, and does not return");
  MarkUnrepairable();
  is_fatal_ = true;
}

bool DiskFaults::OnOpened(const absl::Status& status) {
  if (status.ok()) return true;
  TraceNode(shared_, id_, "refuses its store: " + std::string(status.message()));
  if (lost_ == Loss::kAll) Mark(shared_, "start.refused_without_log");
  if (disk_.segments() != nullptr && disk_.segments()->has_lost_metadata()) MarkUnrepairable();
  shared_.edges.OnStoreOpened(id_, has_lost_synced_writes_ || Is(Hurt::kDamaged), status);
  is_fatal_ = true;
  return false;
}

bool DiskFaults::OnRecovered(const absl::StatusOr<RecoveredNode>& node) {
  if (!node.ok() && damage_.has_struck() && IsOnlyVoter(shared_, id_)) MarkUnrepairable();
  if (!OnOpened(node.status())) return false;
  for (const RecoveredGroup& group : node->recovered.groups) {
    if (!IsStateLost(group)) continue;
    shared_.edges.OnStoreOpened(
        id_, has_lost_synced_writes_ || lost_ == Loss::kMap || damage_.IsInState(group.group),
        absl::DataLossError("the state store is older than the log"));
  }
  return true;
}

bool DiskFaults::OnStarting() {
  shared_.edges.OnStoreOpened(id_, /*spoiled=*/false, absl::OkStatus());
  shared_.edges.OnAccepted(id_, /*log_lost=*/lost_ == Loss::kAll);
  if (lost_ == Loss::kAll) return false;
  ClearIfRepaired();
  if (shared_.config.aim.is_on() || std::ranges::any_of(shared_.config.schedule, RestoresOldMap))
    map_at_boot_ = disk_.map.DurableImage();
  return true;
}

bool DiskFaults::OnStopped(StopReason reason) {
  // It may restart to take back a state that it has given up.
  if (disk_.has_lasting_read_errors() && reason == StopReason::kStorageFailed)
    shared_.budget.Set(endpoint_, Hurt::kFailed);
  const bool may_be_damage = reason == StopReason::kDataLoss && damage_.has_struck();
  // Peers serve no repair to a node that was removed.
  if (may_be_damage &&
      (IsOnlyVoter(shared_, id_) || !shared_.members.MayBeMember(kSystemGroup, id_) ||
       (disk_.segments() != nullptr && shared_.fault_model.HasLostOnlyCopy(id_))))
    MarkUnrepairable();
  const bool has_cause = Is(Hurt::kFailed) || Is(Hurt::kDamaged);
  if (may_be_damage) {
    shared_.edges.OnGaveUpRepair(id_, has_cause);
  } else {
    shared_.edges.OnStopped(id_, has_cause, reason);
  }
  // A write from before the healing can fail after it, and the core then counts on this node.
  const bool is_late_error = disk_.healed && reason == StopReason::kStorageFailed;
  is_fatal_ =
      Is(Hurt::kDamaged) && (reason == StopReason::kDataLoss || (!IsIntact() && !is_late_error));
  return !is_fatal_;
}

// A node that lost its state store counts as damaged until every namespace is replayed or has received a snapshot.
void DiskFaults::OnTurn(const Replica& replica) {
  UpdateMarks(replica);
  if (Is(Hurt::kRecovering) && HasRecovered(replica)) {
    shared_.budget.Clear(endpoint_, Hurt::kRecovering);
    Mark(shared_, "old_disk.recovered");
  }
  const auto replays = [](const auto& one) { return one.second.replays(); };
  if (lost_ != Loss::kMap || std::ranges::any_of(replica.groups(), replays)) return;
  lost_ = Loss::kNothing;
  shared_.budget.Clear(endpoint_, Hurt::kWiped);
  ClearIfRepaired();
}

// Requires: the process has not seen the corrupt data.
void DiskFaults::ClearIfRepaired() {
  if (!Is(Hurt::kDamaged) || !IsIntact()) return;
  shared_.budget.Clear(endpoint_, Hurt::kDamaged);
  TraceNode(shared_, id_, "holds no corrupt data any more");
}

bool DiskFaults::ReadsIntact() const {
  return HasLostOnly(Loss::kNothing) && disk_.log.corrupt_keys().empty() &&
         disk_.map.corrupt_keys().empty();
}

bool DiskFaults::NeedsRepair(const Replica* replica) const {
  if (damage_.Remains() || disk_.FailsReads({})) return true;
  if (replica == nullptr) return false;
  const auto needs_state = [](const auto& one) {
    return one.second.needs_state() || one.second.state_fault() == StateFault::kLost;
  };
  const auto repairs_log = [&](const auto& one) {
    return replica->log_repair().is_active(one.first);
  };
  return (replica->log_repair().is_active() &&
          std::ranges::any_of(replica->groups(), repairs_log)) ||
         ((damage_.has_struck() || disk_.has_lasting_read_errors()) &&
          std::ranges::any_of(replica->groups(), needs_state));
}

DiskRows DiskFaults::Rows() const {
  return {disk_.log.rows(), disk_.map.rows(), SeedOf(identity_), damage_.BadLogKeys(),
          disk_.map.corrupt_keys()};
}

FaultModel::Disk DiskFaults::ReadDisk(const Replica* replica) const {
  DiskRows rows = Rows();
  for (const auto& [store, bad_keys] :
       {std::pair(&disk_.log, &rows.bad_log_keys), std::pair(&disk_.map, &rows.bad_map_keys)}) {
    if (!store->HoldsCorruption()) continue;
    KvImage durable = store->DurableImage();
    bad_keys->insert_range(damage_.UndoIn(durable));
  }
  const bool has_damaged_files =
      disk_.segments() != nullptr && disk_.segments()->has_damaged_files();
  return {.rows = std::move(rows),
          .is_fragile = Is(Hurt::kDamaged) || is_fatal_ || has_damaged_files,
          .is_lost = is_fatal_ || lost_ == Loss::kAll,
          .is_running = replica != nullptr};
}

void DiskFaults::CheckStatesAreKept() const {
  if (Is(Hurt::kDamaged)) return;
  const DiskRows rows = Rows();
  for (const GroupId group : shared_.members.groups()) {
    if (group == kSystemGroup || !shared_.members.MayBeMember(group, id_)) continue;
    const std::optional<DiskCopy> copy = ReadCopy(id_, rows, group);
    const std::optional<std::string> gap = copy ? FindGapBeforeLogs(*copy) : std::nullopt;
    shared_.verdicts.Expect(Check::kStateIsKept, !gap, [&] {
      return absl::StrCat(NodeName(id_), " has ", *gap, " of group ", group.value(),
                          " neither in its log nor in its state");
    });
  }
}

}  // namespace quorate::sim
