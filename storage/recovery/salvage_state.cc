#include "storage/recovery/salvage_state.h"

#include <algorithm>
#include <optional>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/kv/state_machine.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"
#include "storage/keys.h"
#include "storage/recovery/verify.h"
#include "storage/rows.h"
#include "storage/state/readable_scan.h"

namespace quorate {
namespace {

std::string QuotedKey(const std::string& key) { return "\"" + absl::CHexEscape(key) + "\""; }

// The bounds are the nearest keys that were saved.
std::string LostKeysBetween(const std::optional<std::string>& after, const std::string* before) {
  if (!after && before == nullptr) return "all keys";
  return absl::StrCat("the keys", after ? " after " + QuotedKey(*after) : "",
                      after && before != nullptr ? " and" : "",
                      before != nullptr ? " before " + QuotedKey(*before) : "");
}

// Compaction has removed entries that the state lacks.
void SkipCompactedEntries(const RecoveredGroup& group, KvMeta& meta,
                          std::vector<std::string>& losses) {
  if (meta.applied.index < group.start.entry.index) {
    losses.push_back(absl::StrCat("entries ", meta.applied.index.value() + 1, " to ",
                                  group.start.entry.index.value(), " of the Raft log"));
    if (meta.mode.era != group.start.mode.era) meta.merged = {};
    meta.applied = group.start.entry;
    meta.mode = group.start.mode;
  }
  for (const RecoveredOrigin& origin : group.origins) {
    const OriginSeq merged = meta.merged.Of(origin.origin);
    if (origin.era != meta.mode.era || merged >= origin.dropped.seq) continue;
    losses.push_back(absl::StrCat("entries ", merged.value() + 1, " to ",
                                  origin.dropped.seq.value(), " of origin ", origin.origin.value(),
                                  " in era ", origin.era));
    meta.merged.Raise(origin.origin, origin.dropped.seq);
  }
}

}  // namespace

absl::StatusOr<StateSalvage> StateSalvage::Open(Kv& kv, const Identity& identity) {
  absl::StatusOr<MapStore> map = MapStore::Open(kv, identity);
  if (!map.ok()) return map.status();
  const std::uint32_t seed = SeedOf(identity);
  LostRanges lost;
  ReadableScan scan(kv, MapIdentityKey() + '\0');
  for (;;) {
    const absl::StatusOr<std::vector<KvRow>> rows = scan.Next({kScanPage.rows, kScanPage.bytes});
    if (!rows.ok()) return rows.status();
    if (rows->empty()) break;
    for (const KvRow& row : *rows) {
      if (!Unseal(row.key, row.value, seed)) lost.Add({row.key, row.key + '\0', {}});
    }
  }
  for (const LostRange& range : scan.lost().ranges()) lost.Add(range);
  for (const LostRange& range : lost.ranges()) {
    absl::Status deleted = kv.Write({KvDeleteRange{range.from, range.to}});
    if (!deleted.ok()) return deleted;
  }
  return StateSalvage(kv, *std::move(map), std::move(lost));
}

bool StateSalvage::HasLoss(const std::string& prefix) const {
  return lost_.FirstIn(prefix, AfterPrefix(prefix)) != nullptr;
}

bool StateSalvage::IsIntact(const RecoveredGroup& group) const {
  Recovered node;
  node.groups = {group};
  return !HasLoss(SpacePrefix({group.group, group.start.generation})) &&
         VerifyStates(map_, node).ok();
}

absl::Status StateSalvage::Clear(const MapSpace& space, Table table) {
  const std::string prefix = TablePrefix(space, table);
  return kv_->Write({KvDeleteRange{prefix, AfterPrefix(prefix)}});
}

absl::StatusOr<SalvagedState> StateSalvage::Salvage(const RecoveredGroup& group,
                                                    const LogSurvey& log,
                                                    std::vector<OtherState> others,
                                                    std::vector<std::string>& losses) {
  const MapSpace space{group.group, group.start.generation};
  const bool is_intact = IsIntact(group);
  if (!is_intact && log.is_complete) {
    if (absl::Status dropped = map_.Drop(space); !dropped.ok()) return dropped;
    return SalvagedState{{}, group.start.mode, {}};
  }
  const absl::StatusOr<std::optional<std::string>> stored = map_.Get(space, Table::kMeta, kMetaKey);
  if (!stored.ok()) return stored.status();
  const std::optional<std::string>& row = *stored;
  KvMeta meta;
  meta.mode = group.start.mode;
  const bool has_meta = row ? DecodeMeta(*row, meta) : is_intact;
  absl::StatusOr<bool> is_restored = false;
  if (!is_intact && !others.empty())
    is_restored =
        StateMerge(map_, space, lost_).Run(std::move(others), has_meta ? &meta : nullptr, losses);
  if (!is_restored.ok()) return is_restored.status();
  if (!has_meta) {
    absl::StatusOr<KvMeta> replacement = ReplaceMeta(group, log, losses);
    if (!replacement.ok()) return replacement.status();
    meta = *std::move(replacement);
  }
  const KvMeta found = meta;
  SkipCompactedEntries(group, meta, losses);
  if (is_intact && meta == found) return SalvagedState{meta.applied.index, meta.mode, meta.merged};

  const bool has_lost_sessions = !has_meta || meta.applied != found.applied ||
                                 !StateMachine::Open(map_, space, KvLimits()).ok();
  const History choice = *is_restored && meta == found ? History::kKeep : History::kGiveUp;
  absl::Status status = Recount(space, choice, meta, losses);
  if (has_lost_sessions) {
    meta.session_digest = 0;
    status.Update(Clear(space, Table::kSession));
    status.Update(Clear(space, Table::kSessionReply));
    losses.emplace_back("request IDs, so a retried write may take effect twice");
  }
  if (has_meta && found.row_count > meta.row_count)
    losses.push_back(
        absl::StrCat(found.row_count - meta.row_count, " of ", found.row_count, " keys in all"));
  const MapChange change{Table::kMeta, std::string(kMetaKey), EncodeMeta(meta)};
  status.Update(map_.Write(space, {&change, 1}));
  if (!status.ok()) return status;
  return SalvagedState{meta.applied.index, meta.mode, meta.merged, has_lost_sessions};
}

absl::StatusOr<KvMeta> StateSalvage::ReplaceMeta(const RecoveredGroup& group, const LogSurvey& log,
                                                 std::vector<std::string>& losses) const {
  KvMeta meta;
  meta.applied = group.start.entry;
  meta.mode = group.start.mode;
  std::uint64_t revision = 0;
  bool has_keys = false;
  const auto visit = [&](const MapRow& stored) {
    RowView row;
    if (!DecodeRow(stored.value, row)) return ScanStep::kGoOn;
    has_keys = true;
    if (row.version.origin == 0) revision = std::max(revision, row.version.ord);
    revision = std::max(revision, static_cast<std::uint64_t>(row.revisions.modified));
    if ((row.flags & kRowRevisions) != 0) meta.history.emplace();
    return ScanStep::kGoOn;
  };
  absl::Status scanned = ScanRows(map_, {group.group, group.start.generation},
                                  {Table::kRow, {}, std::nullopt, kScanPage}, visit);
  if (!scanned.ok()) return scanned;
  if (log.may_switch_mode && has_keys)
    return absl::DataLossError(
        "its mode is unknown: the log has a switch, and the meta row is lost");
  if (has_keys || meta.applied.index > Index())
    meta.revision = Revision(revision + history::kRecoveryJump);
  losses.emplace_back("its quota and history settings");
  if (has_keys && log.last != meta.applied) {
    losses.push_back(absl::StrCat("those of entries ", meta.applied.index.value() + 1, " to ",
                                  log.last.index.value(),
                                  " of the Raft log that had not reached the state store"));
    meta.applied = log.last;
  }
  // Merging an entry twice changes nothing, so the origin logs are merged again from their start.
  for (const RecoveredOrigin& origin : group.origins) {
    if (origin.era == meta.mode.era) meta.merged.Raise(origin.origin, origin.dropped.seq);
  }
  return meta;
}

absl::Status StateSalvage::Recount(const MapSpace& space, History choice, KvMeta& meta,
                                   std::vector<std::string>& losses) {
  absl::Status status;
  for (const Table table : {Table::kTombstone, Table::kExpiry}) status.Update(Clear(space, table));
  const bool drops_history = choice == History::kGiveUp;
  for (const Table table : {Table::kHistory, Table::kChanges, Table::kChangeIndex}) {
    if (drops_history) status.Update(Clear(space, table));
  }
  meta.row_count = meta.row_digest = 0;
  meta.size = {};
  const std::string prefix = TablePrefix(space, Table::kRow);
  std::optional<std::string> previous;
  const auto report_gap_before = [&](const std::string* key) {
    if (lost_.FirstIn(previous ? prefix + *previous + '\0' : prefix,
                      key != nullptr ? prefix + *key : AfterPrefix(prefix)) != nullptr)
      losses.push_back(LostKeysBetween(previous, key));
  };
  const auto visit = [&](const MapRow& stored) -> absl::StatusOr<ScanStep> {
    report_gap_before(&stored.key);
    previous = stored.key;
    std::vector<MapChange> changes;
    RowView row;
    if (!DecodeRow(stored.value, row) || (drops_history && row.revisions.lease != 0)) {
      losses.push_back("the key " + QuotedKey(stored.key));
      changes.push_back({Table::kRow, stored.key, std::nullopt});
    } else {
      ++meta.row_count;
      meta.row_digest += DigestOfMapRow(Table::kRow, stored.key, stored.value);
      if (row.tombstone()) {
        changes.push_back({Table::kTombstone, TombstoneKey(row.version, stored.key), ""});
      } else {
        meta.size += SizeOfRow(stored.key, row.value);
      }
      if (row.expiry_ms != 0)
        changes.push_back({Table::kExpiry, ExpiryKey(row.expiry_ms, stored.key), ""});
    }
    if (changes.empty()) return ScanStep::kGoOn;
    if (absl::Status written = map_.Write(space, changes); !written.ok()) return written;
    return ScanStep::kGoOn;
  };
  status.Update(ScanRows(map_, space, {Table::kRow, {}, std::nullopt, kScanPage}, visit));
  report_gap_before(nullptr);
  if (meta.history && drops_history) {
    history::State& state = *meta.history;
    state.floor = state.swept = history::Signed(meta.revision);
    state.bytes = state.leases = state.digest = 0;
    state.spans = {};
    losses.emplace_back("its history and leases");
  }
  return status;
}

}  // namespace quorate
