#include "storage/recovery.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/catalogue.h"
#include "engine/kv/state_machine.h"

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

// What of each origin's log the map holds: never less than the log has dropped, but for what a state is to stand for, nor more
// than it has.
absl::Status FindMerged(const StateMachine& machine, RecoveredGroup& group) {
  const VersionVector& held = machine.merged();
  VersionVector known;
  for (RecoveredOrigin& origin : group.origins) {
    const bool now = origin.era == group.mode.era;
    if (now) origin.merged = held.Of(origin.origin);
    if (now) known.Raise(origin.origin, origin.last.seq);
    const bool over = origin.era < group.mode.era;  // the map is past it
    if (!over && !origin.skipped && origin.merged < origin.dropped.seq)
      return LossInGroup(group, absl::StrCat("the log of origin ", origin.origin.value(),
                                             " begins behind what the map holds of it"));
  }
  if (!known.Covers(held))
    return LossInGroup(group, absl::StrCat("the map holds ", Render(held), ", the logs of origins ",
                                           Render(known)));
  return absl::OkStatus();
}

// Fills in what the map holds of the group.
absl::StatusOr<EntryId> AppliedIn(MapStore& map, RecoveredGroup& group, const KvLimits& limits,
                                  std::uint64_t& expired_before_ms) {
  const MapSpace space{group.group, group.start.generation};
  const absl::StatusOr<StateMachine> machine =
      StateMachine::Open(map, space, limits, group.start.mode);
  if (!machine.ok()) return machine.status();
  const EntryId applied = machine->applied();
  const Index start = group.start.entry.index;
  if (applied.index < start) {
    return LossInGroup(group, absl::StrCat("the map holds entry ", applied.index.value(),
                                           ", the log begins behind ", start.value()));
  }
  if (applied.index > group.last) {
    return LossInGroup(group, absl::StrCat("the map holds entry ", applied.index.value(),
                                           ", the log ends at ", group.last.value()));
  }
  if (applied.term != TermAt(group, applied.index)) {
    return LossInGroup(
        group, absl::StrCat("the map and the log hold different entries ", applied.index.value()));
  }
  group.mode = machine->mode();
  group.rows = machine->row_digest();
  group.next_expiry_ms = machine->next_expiry_ms();
  expired_before_ms = std::max(expired_before_ms, machine->expired_before());
  if (absl::Status merged = FindMerged(*machine, group); !merged.ok()) return merged;
  return applied;
}

}  // namespace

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

absl::StatusOr<Recovered> ReadNode(const LogStore& log, MapStore& map, const KvLimits& limits) {
  Recovered recovered = log.recovered();
  for (RecoveredGroup& group : recovered.groups) {
    if (group.group == kSystemGroup) continue;  // its state machine is in the log's start
    const absl::StatusOr<EntryId> applied =
        AppliedIn(map, group, limits, recovered.expired_before_ms);
    if (!applied.ok()) return applied.status();
    group.applied = *applied;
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
  absl::StatusOr<Recovered> recovered = ReadNode(store, map, limits);
  if (!recovered.ok()) return recovered.status();
  absl::StatusOr<std::vector<MapSpace>> spaces = map.Spaces();
  if (!spaces.ok()) return spaces.status();
  // Only now that everything was found in order: a recovery that refuses changes nothing.
  for (const MapSpace& space : *spaces) {
    const bool is_live = std::any_of(
        recovered->groups.begin(), recovered->groups.end(), [&space](const RecoveredGroup& group) {
          return group.group != kSystemGroup &&
                 space == MapSpace{group.group, group.start.generation};
        });
    if (is_live) continue;
    if (absl::Status status = map.Drop(space); !status.ok()) return status;
  }
  return RecoveredNode{std::move(store), *std::move(recovered)};
}

}  // namespace quorate
