#include "storage/recovery/recovery.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/catalogue.h"
#include "engine/kv/state_machine.h"
#include "storage/keys.h"

namespace quorate {
namespace {

Term TermAt(const RecoveredGroup& group, Index index) {
  Term term = group.start.entry.term;
  if (index == group.start.entry.index) return term;
  for (const TermRun& run : group.terms) {
    if (run.first > index) break;
    term = run.term;
  }
  return term;
}

absl::Status LossInGroup(const RecoveredGroup& group, std::string_view what) {
  return absl::DataLossError(absl::StrCat("group ", group.group.value(), ", generation ",
                                          group.start.generation.value(), ": ", std::string(what)));
}

bool MayRebuild(const RecoveredGroup& group, NodeId self, LostState lost) {
  const Configuration& members = group.configurations.empty()
                                     ? group.start.configuration
                                     : group.configurations.back().configuration;
  return lost == LostState::kRebuildFromPeers && members.HasVoterBesides(self);
}

// What of each origin's log the map holds: never more than the log has, unless the log was sealed, or dropped with its era.
absl::Status FindMerged(const StateMachine& machine, RecoveredGroup& group, bool may_rebuild) {
  const VersionVector& held = machine.merged();
  VersionVector known;
  for (RecoveredOrigin& origin : group.origins) {
    const bool now = origin.era == group.mode.era;
    // The state may be of a branch that the log has given up.
    const bool is_replaced = origin.is_adopted && origin.skipped;
    if (now && !is_replaced) origin.merged = std::min(held.Of(origin.origin), origin.last.seq);
    if (now) known.Raise(origin.origin, is_replaced ? held.Of(origin.origin) : origin.last.seq);
    if (!may_rebuild && HasGap(group, origin))
      return LossInGroup(group,
                         absl::StrCat("the log of origin ", Render(origin.origin),
                                      " was compacted past the last entry in the state store"));
  }
  const bool is_behind = group.applied.index < std::max(group.acted, group.start.entry.index);
  const auto is_in_order = [&](const OriginAt& at) {
    return known.Holds(at) || (known.Of(at.origin) == OriginSeq() && is_behind && may_rebuild);
  };
  if (!std::ranges::all_of(held.origins(), is_in_order))
    return LossInGroup(group, absl::StrCat("the state store holds ", Render(held),
                                           ", but the origin logs hold only ", Render(known)));
  return absl::OkStatus();
}

// Fills in what the map holds of the group.
absl::Status ReadState(MapStore& map, RecoveredGroup& group, const KvLimits& limits,
                       bool may_rebuild, std::uint64_t& expired_before_ms) {
  const MapSpace space{group.group, group.start.generation};
  const absl::StatusOr<StateMachine> machine =
      StateMachine::Open(map, space, limits, group.start.mode);
  if (absl::IsDataLoss(machine.status()) && may_rebuild) {
    group.applied = {};
    group.mode = group.start.mode;
    return absl::OkStatus();
  }
  if (!machine.ok()) return machine.status();
  const EntryId applied = machine->applied();
  const Index start = group.start.entry.index;
  if (applied.index < start && !may_rebuild) {
    return LossInGroup(
        group, absl::StrCat("the state store (map) has applied entry ", applied.index.value(),
                            ", but the log was compacted up to entry ", start.value()));
  }
  if (applied.index > group.last) {
    return LossInGroup(group,
                       absl::StrCat("the state store has applied entry ", applied.index.value(),
                                    ", but the log ends at ", group.last.value()));
  }
  if (applied.index >= start && applied.term != TermAt(group, applied.index)) {
    return LossInGroup(group,
                       absl::StrCat("the state store and the log disagree on the term of entry ",
                                    applied.index.value()));
  }
  group.applied = applied;
  group.mode = machine->mode();
  group.late = machine->meta().late;
  group.coverage = machine->meta().coverage;
  if (group.mode.mode == Mode::kEventual) {
    const absl::StatusOr<MapPage> first =
        map.Scan(space, Table::kTombstone, {}, std::nullopt, {.rows = 1, .bytes = 1});
    group.has_tombstones = !first.ok() || !first->rows.empty();
  }
  group.rows = machine->compared_digest();
  group.next_expiry_ms = machine->next_expiry_ms();
  expired_before_ms = std::max(expired_before_ms, machine->expired_before());
  return FindMerged(*machine, group, may_rebuild);
}

}  // namespace

absl::Status ReadGroupState(MapStore& map, RecoveredGroup& group, const KvLimits& limits,
                            LostState lost) {
  std::uint64_t expired_before_ms = 0;
  return ReadState(map, group, limits, lost == LostState::kRebuildFromPeers, expired_before_ms);
}

absl::Status Bootstrap(Kv& log, const Identity& identity, const Configuration& members) {
  if (!members.IsValid() || !members.IsMember(identity.node)) {
    return absl::InvalidArgumentError(
        absl::StrCat("bootstrap: node ", identity.node.value(), " is not among the members"));
  }
  LogStart start;
  start.configuration = members;
  LogStart system = start;
  system.catalogue = Payload(Catalogue::Bootstrap(members).Encode());
  const std::vector<LogRecord> records = {ResetLog{kDefaultNamespace, start},
                                          ResetLog{kSystemGroup, system}};
  return LogStore::Format(log, identity, records);
}

absl::Status BootstrapNewcomer(Kv& log, const Identity& identity) {
  LogStart system;
  system.catalogue = Payload(Catalogue::OfNewcomer().Encode());
  const std::vector<LogRecord> records = {ResetLog{kSystemGroup, system}};
  return LogStore::Format(log, identity, records);
}

absl::StatusOr<Recovered> ReadNode(const LogStore& log, MapStore& map, const KvLimits& limits,
                                   LostState lost) {
  Recovered recovered = log.recovered();
  if (!log.damage().ok() && !MayRebuild(recovered.groups.back(), recovered.identity.node, lost))
    return log.damage();
  for (RecoveredGroup& group : recovered.groups) {
    if (group.group == kSystemGroup) continue;  // its state machine is in the log's start
    const bool may_rebuild = MayRebuild(group, recovered.identity.node, lost);
    absl::Status read = ReadState(map, group, limits, may_rebuild, recovered.expired_before_ms);
    if (!read.ok()) return read;
  }
  return recovered;
}

absl::StatusOr<RecoveredNode> RecoverNode(Kv& log, MapStore& map, const Identity& expected,
                                          const KvLimits& limits) {
  absl::StatusOr<LogStore> store = LogStore::Open(log, expected);
  if (!store.ok()) return store.status();
  return RecoverNode(*std::move(store), map, limits);
}

absl::StatusOr<RecoveredNode> RecoverNode(LogStore store, MapStore& map, const KvLimits& limits) {
  absl::StatusOr<Recovered> recovered = ReadNode(store, map, limits, LostState::kRebuildFromPeers);
  if (!recovered.ok()) return recovered.status();
  absl::StatusOr<std::vector<MapSpace>> spaces = map.Spaces();
  if (!spaces.ok()) return spaces.status();
  // Only now that everything was found in order: a recovery that refuses changes nothing.
  for (const MapSpace& space : *spaces) {
    const auto group = std::find_if(
        recovered->groups.begin(), recovered->groups.end(), [&space](const RecoveredGroup& one) {
          return one.group != kSystemGroup && space == MapSpace{one.group, one.start.generation};
        });
    // A damaged state stays until another one has replaced it: it may hold the last copy of some rows.
    if (group != recovered->groups.end()) continue;
    for (const RecoveredGroup& one : recovered->groups) {
      // A snapshot had replaced it. A failed write also fails the drop.
      if (one.group == space.group && space.generation < one.start.generation &&
          one.applied != EntryId{})
        ConflictLog::Copy(map, space, {one.group, one.start.generation}, limits).IgnoreError();
    }
    if (absl::Status dropped = map.Drop(space); !dropped.ok()) return dropped;
  }
  recovered->sizes = store.TakeSizes();
  return RecoveredNode{std::move(store), *std::move(recovered)};
}

void MarkGroupsRestored(Recovered& recovered, MapStore& map, const KvLimits& limits) {
  for (RecoveredGroup& group : recovered.groups) {
    group.is_restored = true;
    const absl::StatusOr<StateMachine> machine =
        StateMachine::Open(map, {group.group, group.start.generation}, limits, group.start.mode);
    if (machine.ok()) group.restored_revision = machine->revision();
  }
}

}  // namespace quorate
