#include "storage/alone.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/history/request.h"
#include "engine/kv/envelope.h"
#include "engine/kv/txn.h"
#include "engine/rows/meta.h"
#include "storage/log_store.h"
#include "storage/map_store.h"
#include "storage/mem_kv.h"
#include "storage/recovery.h"
#include "storage/verify.h"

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

bool ConfiguresHistory(const Entry& entry) {
  Envelope envelope;
  if (!IsCommand(entry.kind) || !DecodeEnvelope(entry, envelope)) return false;
  const std::optional<std::string_view> bytes = TxnBatchOf(envelope.command);
  TxnBatch batch;
  if (!bytes || !DecodeTxnBatch(*bytes, batch)) return false;
  return std::ranges::any_of(batch.txns, [](const Txn& txn) {
    const history::Steps* const steps = HistoryRequestOf(txn);
    return steps != nullptr && steps->size() == 1 &&
           std::holds_alternative<history::Configure>(steps->front());
  });
}

// Other namespaces must not get the entry that restarts a history: their cluster may be below version 3.
absl::StatusOr<bool> MayHaveHistory(const RecoveredGroup& group, const LogStore& log,
                                    const MapStore& map) {
  constexpr std::size_t kBytesAtOnce = std::size_t{4} << 20;
  if (group.group == kSystemGroup) return false;
  const absl::StatusOr<std::optional<std::string>> stored =
      map.Get({group.group, group.start.generation}, Table::kMeta, kMetaKey);
  if (!stored.ok()) return stored.status();
  if (KvMeta meta; DecodeMeta(stored->value_or(""), meta) && meta.history) return true;
  for (Index next = Next(group.applied.index); next <= group.last;) {
    const absl::StatusOr<EntryList> entries =
        log.ReadEntries(group.group, next, group.last, kBytesAtOnce);
    if (!entries.ok()) return entries.status();
    for (const Entry& entry : *entries) {
      if (ConfiguresHistory(entry)) return true;
      next = Next(next);
    }
  }
  return false;
}

// Follows the entry of `LeaveOneVoter`, in its term.
void RestartHistory(const RecoveredGroup& group, std::vector<LogRecord>& records) {
  records.emplace_back(AppendEntries{
      group.group,
      Next(Next(group.last)),
      {{.term = Next(group.hard.term), .kind = EntryKind::kRestartHistory, .payload = {}}}});
}

// Who waits for a state that is to stand for entries would wait for ever.
absl::Status LacksNothing(const RecoveredGroup& group) {
  for (const RecoveredOrigin& origin : group.origins) {
    if (origin.era < group.mode.era || origin.merged >= origin.dropped.seq) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("cannot force a new cluster from this node: namespace ", group.group.value(),
                     " lacks entries ", origin.merged.value() + 1, " to ",
                     origin.dropped.seq.value(), " of origin ", origin.origin.value(),
                     " and was waiting for a snapshot; use the data directory of another node"));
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
  }
  if (absl::Status whole = VerifyStates(*map, *found); !whole.ok()) return whole;
  std::vector<LogRecord> records;
  // Whatever members the catalogue had been asked for, this is the later order.
  const Index ordered_at = Next(found->groups.back().last);
  for (const RecoveredGroup& group : found->groups) {
    LeaveOneVoter(group, is.node, ordered_at, records);
    const absl::StatusOr<bool> has_history = MayHaveHistory(group, *log, *map);
    if (!has_history.ok()) return has_history.status();
    if (*has_history) RestartHistory(group, records);
  }
  // The log last: without it there is no node.
  if (absl::Status copied = map->CopyTo(to.map, is); !copied.ok()) return copied;
  if (absl::Status whole = VerifyCopy(to.map, is, *found); !whole.ok())
    return {whole.code(), absl::StrCat("verifying the new copy: ", whole.message())};
  return log->CopyTo(to.log, is, records);
}

}  // namespace quorate
