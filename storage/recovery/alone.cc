#include "storage/recovery/alone.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/eventual/collect.h"
#include "engine/mode/switch.h"
#include "storage/log/log_store.h"
#include "storage/mem_kv.h"
#include "storage/recovery/recovery.h"
#include "storage/recovery/verify.h"
#include "storage/state/map_store.h"

namespace quorate {
namespace {

// In force once it is appended: this node elects itself, and what stands before it is committed with it.
void LeaveOneVoter(const RecoveredGroup& group, NodeId node, Index ordered_at,
                   std::vector<LogRecord>& records) {
  const Configuration& before = group.configurations.empty()
                                    ? group.start.configuration
                                    : group.configurations.back().configuration;
  Configuration alone = ConfigurationOf({node});
  alone.epoch = before.epoch + 1;
  alone.ordered_at = ordered_at;
  std::string bytes;
  Encode(alone, bytes);
  const Term term = Next(group.hard.term);
  records.push_back(SetHardState{group.group, {.term = term, .vote = NodeId()}});
  records.push_back(AppendEntries{
      group.group,
      Next(group.last),
      {{.term = term, .kind = EntryKind::kConfiguration, .payload = Payload(std::move(bytes))}}});
}

// Who waits for a state that is to stand for entries would wait for ever.
absl::Status LacksNothing(const RecoveredGroup& group) {
  for (const RecoveredOrigin& origin : group.origins) {
    if (!IsOfLiveEra(group, origin) || origin.merged >= origin.dropped.seq) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("cannot force a new cluster from this node: namespace ", group.group.value(),
                     " lacks entries ", origin.merged.value() + 1, " to ",
                     origin.dropped.seq.value(), " of origin ", Render(origin.origin),
                     " and was waiting for a snapshot; use the data directory of another node"));
  }
  return absl::OkStatus();
}

// The cut does not list the sealed logs. `released` includes them.
bool HasLogsAtCut(const RecoveredGroup& group, std::uint32_t era, const SwitchStep& complete,
                  const VersionVector& released) {
  std::size_t listed = 0;
  for (const RecoveredOrigin& origin : group.origins) {
    const OriginAt last{origin.origin, origin.last.seq};
    if (origin.era != era || last.seq == OriginSeq()) continue;
    if (complete.upto.Of(last.origin) == OriginSeq() && released.Holds(last)) continue;
    if (complete.upto.Of(last.origin) != last.seq ||
        (!complete.ends.empty() &&
         std::ranges::count(complete.ends, OriginEnd{origin.origin, origin.last}) == 0))
      return false;
    ++listed;
  }
  return listed == complete.upto.origins().size();
}

// A node that a switch has left out passes its end only with a snapshot.
absl::Status CanCompleteSwitches(const LogStore& log, const RecoveredGroup& group) {
  ModeState mode = group.mode;
  VersionVector released = group.coverage.covered;
  for (Index at = Next(group.applied.index); at <= group.last; at = Next(at)) {
    const absl::StatusOr<EntryList> read = log.ReadEntries(group.group, at, at, 0);
    if (!read.ok()) return read.status();
    const Entry& entry = read->front();
    if (entry.kind == EntryKind::kSwitchMode) {
      if (const std::optional<SwitchMode> request = DecodeSwitchMode(entry.payload.bytes()))
        mode = Decide(*request, at, mode).now;
    }
    if (entry.kind == EntryKind::kRelease)
      released.Join(DecodeRelease(entry.payload.bytes()).value_or(Release()).upto);
    if (entry.kind != EntryKind::kSwitchStep) continue;
    const std::optional<SwitchStep> step = DecodeSwitchStep(entry.payload.bytes());
    if (!step) continue;
    const ModeState before = std::exchange(mode, Follow(*step, at, mode));
    if (mode.era == before.era) continue;
    const bool is_at_cut = HasLogsAtCut(group, before.era, *step, std::exchange(released, {}));
    if (is_at_cut || (before.absent.empty() && !step->stores_cut)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "cannot force a new cluster from this node: namespace ", group.group.value(),
        " was switched to strong without it, and it was waiting for a snapshot; add --salvage"));
  }
  return absl::OkStatus();
}

absl::Status VerifyCopy(Kv& copy, const Identity& identity, const Recovered& node) {
  const absl::StatusOr<MapStore> map = MapStore::Open(copy, identity);
  return map.ok() ? VerifyStates(*map, node) : map.status();
}

}  // namespace

absl::Status GoOnAlone(NodeStores from, const Identity& was, NodeStores to, const Identity& is) {
  if (is.cluster == was.cluster || is.node != was.node || is.incarnation != was.incarnation)
    return absl::InvalidArgumentError(
        "cannot force a new cluster: the settings must have the same node ID and a different "
        "cluster name");
  const absl::StatusOr<LogStore> log = LogStore::Open(from.log, was);
  if (!log.ok()) return log.status();
  // A map that was never flushed may be empty after a crash: all of it is in the log. To open it would write to it.
  MemKv none;
  const absl::StatusOr<KvPage> rows = from.map.Scan("", std::nullopt, KvLimit{1, 1});
  if (!rows.ok()) return rows.status();
  absl::StatusOr<MapStore> map = MapStore::Open(rows->rows.empty() ? none : from.map, was);
  if (!map.ok()) return map.status();
  const absl::StatusOr<Recovered> found = ReadNode(*log, *map, KvLimits());
  if (!found.ok()) return found.status();
  for (const RecoveredGroup& group : found->groups) {
    if (absl::Status whole = LacksNothing(group); !whole.ok()) return whole;
    if (absl::Status can = CanCompleteSwitches(*log, group); !can.ok()) return can;
  }
  if (absl::Status whole = VerifyStates(*map, *found); !whole.ok()) return whole;
  std::vector<LogRecord> records;
  // Whatever members the catalogue had been asked for, this is the later order.
  const Index ordered_at = Next(found->groups.back().last);
  for (const RecoveredGroup& group : found->groups)
    LeaveOneVoter(group, is.node, ordered_at, records);
  // The log last: without it there is no node.
  if (absl::Status copied = map->CopyTo(to.map, is); !copied.ok()) return copied;
  if (absl::Status whole = VerifyCopy(to.map, is, *found); !whole.ok())
    return {whole.code(), absl::StrCat("verifying the new copy: ", whole.message())};
  return log->CopyTo(to.log, is, records);
}

}  // namespace quorate
