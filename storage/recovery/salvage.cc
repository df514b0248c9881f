#include "storage/recovery/salvage.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/catalogue.h"
#include "engine/raft/quorum.h"
#include "engine/rows/meta_rows.h"
#include "engine/rows/scan.h"
#include "storage/log/log_store.h"
#include "storage/recovery/salvage_replay.h"
#include "storage/recovery/verify.h"

namespace quorate {
namespace {

absl::Status Concerning(const std::string& subject, const absl::Status& status) {
  return {status.code(), absl::StrCat(subject, ": ", status.message())};
}

absl::StatusOr<Catalogue> ReplayCatalogue(const SurvivingLog& log, Index last,
                                          const KvLimits& limits) {
  absl::StatusOr<Catalogue> catalogue = Catalogue::Decode(log.group->start.catalogue.bytes());
  for (Index at = Next(log.group->start.entry.index); catalogue.ok() && at <= last; at = Next(at)) {
    const std::optional<Entry> entry = log.Read(at);
    if (!entry) {
      return absl::DataLossError(absl::StrCat(log.survivor->name, ": entry ", at.value(),
                                              " of the catalogue is unreadable"));
    }
    const std::string_view payload = entry->payload.bytes();
    if (entry->kind == EntryKind::kCommand)
      catalogue->ApplyEntry(at, payload, ConfigurationInLog(*log.group, at), limits);
    if (entry->kind == EntryKind::kClusterVersion) catalogue->RaiseVersion(payload);
    if (entry->kind == EntryKind::kRetireOrigin) catalogue->RetireOrigin(payload);
  }
  return catalogue;
}

using ReplayResult = absl::StatusOr<std::unique_ptr<SalvageReplay>>;

// Chooses the state that a namespace continues from.
class StateChoice {
 public:
  StateChoice(const std::vector<StateCopy>& copies, const MergedLog& log, const KvLimits& limits)
      : copies_(copies), log_(log), limits_(limits) {
    for (const StateCopy& copy : copies) {
      if (copy.is_intact) intact_.push_back(copy);
    }
  }

  // Starts at the latest intact copy. A later one takes over only if the replay cannot reach it without a loss.
  ReplayResult Run() {
    const auto is_intact = [](const StateCopy& copy) { return copy.is_intact; };
    auto next = std::find_if(copies_.rbegin(), copies_.rend(), is_intact).base();
    absl::Status status = ContinueFrom(*std::prev(next));
    for (; status.ok() && next != copies_.end(); ++next) {
      const absl::StatusOr<bool> is_better = IsBetter(*next);
      status = is_better.value_or(false) ? ContinueFrom(*next) : is_better.status();
    }
    if (status.ok()) status = replay_->Finish(copies_);
    if (!status.ok()) return status;
    return std::move(replay_);
  }

 private:
  absl::StatusOr<bool> IsBetter(const StateCopy& copy) {
    if (copy.is_auxiliary) return false;
    if (absl::Status status = replay_->AdvanceTo(copy.meta, intact_); !status.ok()) return status;
    if (copy.has_meta) return !replay_->state().losses.empty();
    // Such a copy costs the sessions and the history, so it must have newer rows.
    if (!replay_->has_skipped_entries()) return false;
    const absl::StatusOr<Version> newest = NewestVersionIn(replay_->base());
    if (!newest.ok()) return newest.status();
    return copy.newest > *newest;
  }

  absl::Status ContinueFrom(const StateCopy& base) {
    std::vector<StateCopy> others;
    for (const StateCopy& copy : copies_) {
      if (&copy != &base && copy.store != nullptr) others.push_back(copy);
      if (&copy != &base || replay_ == nullptr) continue;
      const SalvagedState& state = replay_->state();
      others.push_back(
          {.store = &state.store,
           .space = state.space,
           .meta = state.meta,
           .may_be_stale = replay_->has_skipped_entries() || replay_->base().may_be_stale});
    }
    absl::StatusOr<SalvagedState> state = RepairCopy(base, others);
    if (!state.ok()) return state.status();
    replay_ = std::make_unique<SalvageReplay>(*std::move(state), base, log_, limits_);
    return absl::OkStatus();
  }

  const std::vector<StateCopy>& copies_;
  const MergedLog& log_;
  const KvLimits& limits_;
  std::vector<StateCopy> intact_;
  std::unique_ptr<SalvageReplay> replay_;
};

absl::Status WriteSalvaged(const SalvagedState& state, const LogStart& start, MapStore& to) {
  const MapSpace space{state.space.group, start.generation};
  for (const Table table :
       {Table::kRow, Table::kSession, Table::kSessionReply, Table::kTombstone, Table::kExpiry,
        Table::kLost, Table::kHistory, Table::kChangeIndex, Table::kChanges, Table::kLate}) {
    for (std::optional<std::string> from = ""; from;) {
      absl::StatusOr<MapPage> page =
          state.store.map.Scan(state.space, table, *from, std::nullopt, kScanPage);
      if (!page.ok()) return page.status();
      if (page->rows.empty()) break;
      from = page->more ? std::optional(page->rows.back().key + '\0') : std::nullopt;
      std::vector<MapChange> changes;
      for (MapRow& row : page->rows)
        changes.push_back({table, std::move(row.key), std::move(row.value)});
      if (absl::Status written = to.Write(space, changes); !written.ok()) return written;
    }
  }
  KvMeta meta = state.meta;
  meta.applied = start.entry;
  // Every member gets these rows, and the logs that a second merge would read are gone.
  meta.coverage.redo.clear();
  if (!meta.coverage.empty()) meta.coverage.covered = meta.merged;
  absl::Status status = WriteMetaRows(to, space, meta);
  if (status.ok()) status = to.Flush();
  return status.ok() ? VerifyState(to, space) : status;
}

// Collects the records of the new node's log, and the report, while it writes the states.
class SalvagedNode {
 public:
  SalvagedNode(const std::vector<Survivor>& survivors, const KvLimits& limits,
               const Identity& identity)
      : survivors_(survivors), limits_(limits), identity_(identity) {}

  absl::StatusOr<SalvageReport> WriteTo(NodeStores to) {
    for (const Survivor& survivor : survivors_) {
      if (absl::Status added = sources_.Add(survivor); !added.ok())
        return Concerning(survivor.name, added);
    }
    const absl::StatusOr<Catalogue> catalogue = AddCatalogue();
    if (!catalogue.ok()) return Concerning("the catalogue", catalogue.status());
    absl::StatusOr<MapStore> map = MapStore::Open(to.map, identity_);
    if (!map.ok()) return map.status();
    for (const auto& [group, info] : catalogue->namespaces()) {
      const std::string name = absl::StrCat("namespace ", group.value());
      std::vector<std::string> losses;
      if (absl::Status added = AddNamespace(group, info, *map, losses); !added.ok())
        return Concerning(name, added);
      Report(name, losses);
    }
    AddBootAndTime();
    if (absl::Status done = LogStore::Format(to.log, identity_, records_); !done.ok()) return done;
    return report_;
  }

 private:
  absl::StatusOr<Catalogue> AddCatalogue() {
    const absl::StatusOr<MergedLog> log =
        MergedLog::Open(LogsOfGroup(survivors_, kSystemGroup), {});
    if (!log.ok()) return log.status();
    absl::StatusOr<Catalogue> catalogue =
        ReplayCatalogue(log->logs().front(), log->last(), limits_);
    if (!catalogue.ok()) return catalogue;
    if (catalogue->OriginOf(identity_.node, identity_.incarnation) == OriginId()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "node ", identity_.node.value(), " was never a member; use another survivor's node ID"));
    }
    ordered_at_ = Next(log->last());
    LogStart start = StartAfter(*log, log->last());
    start.catalogue = Payload(catalogue->Encode());
    AddLog(kSystemGroup, start);
    NoteAbsent(*log, KvMeta());
    std::vector<std::string> losses;
    log->ListReplaced(losses);
    Report("the catalogue", losses);
    return catalogue;
  }

  absl::Status AddNamespace(GroupId group, const NamespaceInfo& info, MapStore& map,
                            std::vector<std::string>& losses) {
    RecoveredGroup unborn{};  // no survivor has applied the entry that creates it
    unborn.start.configuration = info.configuration;
    unborn.start.mode.mode = info.mode;
    std::vector<SurvivingLog> logs = LogsOfGroup(survivors_, group);
    if (logs.empty()) logs.push_back({&survivors_.front(), &unborn});
    const absl::StatusOr<std::vector<StateCopy>> copies =
        sources_.CopiesOf(group, unborn.start.mode);
    if (!copies.ok()) return copies.status();
    std::vector<EntryId> applied;
    for (const StateCopy& copy : *copies) {
      if (copy.has_meta) applied.push_back(copy.meta.applied);
    }
    const absl::StatusOr<MergedLog> log = MergedLog::Open(std::move(logs), std::move(applied));
    if (!log.ok()) return log.status();
    const ReplayResult replay = StateChoice(*copies, *log, limits_).Run();
    if (!replay.ok()) return replay.status();
    const SalvagedState& state = (*replay)->state();
    losses = state.losses;
    log->ListReplaced(losses);
    log->ListLeftBehind(state.meta.mode.era, losses);
    NoteAbsent(*log, state.meta);
    const LogStart start = StartAfter(*log, state.meta.applied.index);
    AddLog(group, start);
    AddOriginLogs(*log, state);
    return WriteSalvaged(state, start, map);
  }

  // As if an entry that leaves one voter had been appended, applied and compacted.
  LogStart StartAfter(const MergedLog& log, Index last) const {
    LogStart start;
    start.entry = {Next(last), Next(log.highest_term())};
    start.configuration_index = start.entry.index;
    start.configuration = ConfigurationOf({identity_.node});
    start.configuration.epoch = ConfigurationInLog(log.best(), last).epoch + 1;
    start.configuration.ordered_at = ordered_at_;
    start.mode = log.best().start.mode;
    return start;
  }

  void AddLog(GroupId group, const LogStart& start) {
    records_.emplace_back(ResetLog{group, start});
    records_.emplace_back(SetHardState{group, {.term = start.entry.term, .vote = NodeId()}});
  }

  // Each keeps its latest timestamp, because the node's next write must have a later one.
  void AddOriginLogs(const MergedLog& merged, const SalvagedState& state) {
    const std::uint32_t era = state.meta.mode.era;
    for (const OriginAt& at : state.meta.merged.origins()) {
      OriginPlace last;
      for (const SurvivingLog& log : merged.logs()) {
        const RecoveredOrigin* origin = log.Find(era, at.origin);
        if (origin != nullptr && origin->last.stamp > last.stamp) last = origin->last;
      }
      last.seq = at.seq;
      for (const bool skips : {true, false})  // the second says that the state has the entries
        records_.emplace_back(DropOriginPrefix{state.space.group, era, at.origin, last, skips});
    }
  }

  void AddBootAndTime() {
    BootNumber boot;
    std::uint64_t time_floor_ms = 0;
    for (const Survivor& survivor : survivors_) {
      boot = std::max(boot, survivor.node.last_boot);
      time_floor_ms = std::max(time_floor_ms, survivor.node.time_floor_ms);
    }
    records_.emplace_back(BootRecord{Next(boot)});
    if (time_floor_ms != 0) records_.emplace_back(SetTimeFloor{time_floor_ms});
  }

  // The last configuration may not be committed, so the one before it counts too.
  void NoteAbsent(const MergedLog& log, const KvMeta& meta) {
    // A directory that is recovering from an old copy may lack what its node has acknowledged.
    const auto is_whole = [&](const Survivor& one) {
      return std::ranges::none_of(one.node.groups, [&](const RecoveredGroup& group) {
        return group.hard.is_recovering &&
               (group.group == log.best().group || group.group == kSystemGroup);
      });
    };
    const auto is_absent = [&](NodeId node) {
      return std::ranges::none_of(survivors_, [&](const Survivor& one) {
        return one.node.identity.node == node && is_whole(one);
      });
    };
    for (const Index at : {log.committed(), log.last()}) {
      const Configuration& members = ConfigurationInLog(log.best(), at);
      const bool may_all_have_writes = meta.mode.mode == Mode::kEventual ||
                                       meta.late.fallback.is_allowed ||
                                       IsQuorum(members, is_absent);
      for (const NodeId node : may_all_have_writes ? members.Members() : meta.late.Debtors()) {
        if (is_absent(node)) Insert(report_.absent, node);
      }
    }
  }

  void Report(const std::string& subject, const std::vector<std::string>& losses) {
    for (const std::string& loss : losses)
      report_.losses.push_back(absl::StrCat(subject, ": ", loss));
  }

  const std::vector<Survivor>& survivors_;
  const KvLimits& limits_;
  const Identity identity_;
  StateSources sources_;
  Index ordered_at_;  // later than any membership that the catalogue was asked for
  std::vector<LogRecord> records_;
  SalvageReport report_;
};

}  // namespace

absl::Status CheckSurvivors(const std::vector<Survivor>& survivors, const Identity& identity) {
  ClusterId known;
  bool has_own = false;
  for (const SurvivingLog& log : LogsOfGroup(survivors, kSystemGroup)) {
    const Identity& old = log.survivor->node.identity;
    const absl::StatusOr<Catalogue> catalogue = ReplayCatalogue(log, log.group->acted, KvLimits());
    if (!catalogue.ok()) return catalogue.status();
    const ClusterId id = catalogue->cluster_id();
    if (known == ClusterId()) known = id;
    if (old.cluster != survivors.front().node.identity.cluster ||
        (id != ClusterId() && id != known)) {
      return absl::InvalidArgumentError(
          absl::StrCat(log.survivor->name, ": cannot merge the data of node ", old.node.value(),
                       ": it belongs to another cluster"));
    }
    has_own = has_own || (old.cluster != identity.cluster && old.node == identity.node &&
                          old.incarnation == identity.incarnation);
  }
  if (has_own) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "cannot force a new cluster: the settings must have the same node ID as one of the "
      "directories, and a different cluster name");
}

absl::StatusOr<SalvageReport> SalvageCluster(std::vector<Survivor> survivors,
                                             const KvLimits& limits, NodeStores to,
                                             const Identity& identity) {
  if (absl::Status fits = CheckSurvivors(survivors, identity); !fits.ok()) return fits;
  for (const Kv* kv : {&to.log, &to.map}) {
    const absl::StatusOr<KvPage> page = kv->Scan("", std::nullopt, KvLimit{1, 1});
    if (!page.ok()) return page.status();
    if (!page->rows.empty())
      return absl::FailedPreconditionError("the new data directory is not empty");
  }
  // Of states at the same position the last is used, which lets the operator choose between diverged ones.
  std::ranges::sort(survivors, {}, [&](const Survivor& one) {
    const NodeId node = one.node.identity.node;
    return std::tuple(node == identity.node, node, std::string_view(one.name));
  });
  return SalvagedNode(survivors, limits, identity).WriteTo(to);
}

}  // namespace quorate
