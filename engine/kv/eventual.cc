// The state machine in an eventual era: commands become writes that name what they replace, entries are merged.
#include <algorithm>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "engine/eventual/seen.h"
#include "engine/history/recorder.h"
#include "engine/kv/own_query.h"
#include "engine/kv/state_machine.h"
#include "engine/kv/txn_batch.h"
#include "engine/late/table.h"
#include "engine/rows/overlay.h"

namespace quorate {

absl::StatusOr<StateMachine::PreparedWrites> StateMachine::Prepare(const Version& version,
                                                                   std::string_view command) {
  REQUIRE(map_ != nullptr);
  TxnBatch batch;
  const bool is_batch = DecodeTxnBatch(TxnBatchOf(command).value_or(""), batch);
  REQUIRE(is_batch);
  // What is over when the write is made was not there for it.
  const std::uint64_t date_ms = std::max(meta_.expired_before, MillisOf(Stamp(version.ord)));
  RowOverlay rows(*map_, space_, date_ms);
  rows.NeverFlush();
  absl::StatusOr<BlindBatch> blind = PrepareBatch(
      batch, ContextOf(batch.clock, version, limits_.txn_sizes(), limits_), rows, prepared_, meta_);
  if (!blind.ok()) return blind.status();
  EventualWrites& writes = blind->writes;
  Size growth;
  absl::InlinedVector<PreparedRows::Row, 1> prepared;
  prepared.reserve(writes.size());
  absl::InlinedVector<std::string, 1> seen;  // the writes point into them
  seen.reserve(writes.size());
  for (EventualWrite& write : writes) {
    const absl::StatusOr<RowOverlay::Slot*> found = rows.Find(write.key, ReadNeed::kSummary);
    if (!found.ok()) return found.status();
    RowRank last = (*found)->rank();
    Version replaced_by_last = (*found)->replaced();
    write.seen = (*found)->seen();
    const Size stored = (*found)->SizeUnder(write.key);
    Size before = stored;
    const PreparedRows::Row* const own = prepared_.Find(write.key);
    if (own != nullptr && own->rank > last) {
      last = own->rank;
      replaced_by_last = own->replaced;
      before = own->size;
      write.seen = own->seen;
    }
    INVARIANT(last.version < version);
    SOMETIMES(write.is_refresh, "era.refreshed");
    write.replaced = write.is_refresh ? replaced_by_last : last.version;
    if (write.is_refresh) write.value_version = last.version;
    const Ancestry ancestry{last.version, replaced_by_last, write.seen};
    const std::uint64_t horizon = meta_.cleanup.horizon;
    if (!write.is_refresh) {
      write.seen = seen.emplace_back(SeenAfter(ancestry, version, horizon));
    } else if (!meta_.coverage.named.empty()) {
      write.seen = seen.emplace_back(SeenOfRefresh(ancestry, version.era, horizon));
    }
    const Size after = write.value.has_value() ? SizeOfRow(write.key, *write.value) : Size{};
    growth += after - before;
    prepared.push_back(
        {RankOf(version, write), write.replaced, {}, {}, {}, write.expiry_ms, after, stored});
  }
  const Size now = meta_.size + prepared_.growth();
  if (!meta_.quota.quota.Allows(now, now + growth)) {
    SOMETIMES(true, "era.over_quota");
    return PreparedWrites{.over_quota = true, .writes = {}, .reply = {}};
  }
  WritePositions positions;
  const Payload entry(EncodeWrites(writes, &positions));
  for (std::size_t i = 0; i < writes.size(); ++i) {
    prepared[i].entry = entry;
    prepared[i].key = entry.bytes().substr(positions[i].key, writes[i].key.size());
    prepared[i].seen = entry.bytes().substr(positions[i].seen, writes[i].seen.size());
    if (const std::optional<std::string_view> value = writes[i].value)
      prepared[i].value = entry.bytes().substr(positions[i].value, value->size());
    prepared_.Put(std::move(prepared[i]));
  }
  return PreparedWrites{.writes = entry, .reply = Payload(std::move(blind->reply))};
}

// What is merged here already is found in the rows.
absl::Status StateMachine::Succeed(const StateMachine& former) {
  merge_counts_ = former.merge_counts_;
  RowOverlay rows(*map_, space_);
  for (const PreparedRows::Row& own : former.prepared_.rows()) {
    const std::string_view key = own.key;
    const absl::StatusOr<RowOverlay::Slot*> found = rows.Find(key, ReadNeed::kSummary);
    if (!found.ok()) return found.status();
    if ((*found)->rank() >= own.rank) continue;
    PreparedRows::Row row = own;
    row.stored = (*found)->SizeUnder(key);
    prepared_.Put(std::move(row));
  }
  return absl::OkStatus();
}

absl::Status StateMachine::Merge(std::uint32_t era, WriterId origin, OriginSeq first,
                                 std::span<const OriginEntry> entries, history::Feed* feed) {
  REQUIRE(map_ != nullptr);
  REQUIRE(meta_.mode.mode == Mode::kEventual && meta_.mode.era == era);
  const OriginSeq held = meta_.merged.Of(origin);
  REQUIRE(first.value() - 1 <= held.value());
  // A Raft entry may have sealed them, or restarted their second merge, since they were handed out.
  const bool is_redo = first == meta_.coverage.RedoOf(origin);
  const OriginSeq last(first.value() + entries.size() - 1);
  if (!is_redo) {
    if (last <= held) return absl::OkStatus();
    entries = entries.last(last.value() - held.value());
  }
  KvMeta meta = meta_;
  MergeCounts counts = merge_counts_;
  RowOverlay rows(*map_, space_);
  history::Recorder recorder(rows, meta, feed, limits_);
  std::vector<EventualWrites> decoded(entries.size());  // the overlay points into them
  FoundConflicts conflicts{.keeps_values = limits_.lost_kept_ms > 0,
                           .horizon = is_redo ? 0 : meta.cleanup.horizon};
  for (std::size_t i = 0; i < entries.size(); ++i) {
    if (!DecodeWrites(entries[i].payload.bytes(), decoded[i]))
      return absl::DataLossError("a stored entry of an origin is none");
    const Version version = VersionOf(era, origin, entries[i].stamp);
    if (absl::Status merged =
            quorate::Merge(version, decoded[i], rows, counts, &conflicts, meta.cleanup.stripped);
        !merged.ok())
      return merged;
    recorder.Commit();
  }
  meta.merged.Raise(origin, last);
  if (is_redo) meta.coverage.SetRedo({origin, last < held ? Next(last) : OriginSeq()});
  meta.coverage.lost_refresh = std::max(meta.coverage.lost_refresh, conflicts.lost_refresh);
  std::vector<MapChange> changes;
  Flush(rows, changes, meta);
  changes.push_back({Table::kMeta, std::string(kMetaKey), EncodeMeta(meta)});
  std::optional<ConflictLog> log;
  if (!conflicts.records.empty()) {
    absl::StatusOr<ConflictLog> opened = OpenConflictLog();
    if (!opened.ok()) return opened.status();
    const std::uint64_t end_ms = MillisOf(entries.back().stamp) + 1;
    const absl::StatusOr<std::uint64_t> known =
        opened->Add(conflicts, end_ms - std::min(end_ms, limits_.lost_kept_ms), changes);
    if (!known.ok()) return known.status();
    counts.conflicts -= *known;
    log = *std::move(opened);
  }
  if (absl::Status written = WriteAndFollow(changes, Mode::kEventual); !written.ok())
    return written;
  SOMETIMES(counts.conflicts > merge_counts_.conflicts, "era.conflict");
  meta_ = std::move(meta);
  merge_counts_ = counts;
  if (log) conflict_log_ = std::move(log);
  return absl::OkStatus();
}

absl::StatusOr<ConflictLog> StateMachine::OpenConflictLog() const {
  if (conflict_log_) return *conflict_log_;
  return ConflictLog::Open(*map_, space_, limits_);
}

absl::StatusOr<ConflictReport> StateMachine::Conflicts(const ConflictQuery& query) const {
  const absl::StatusOr<ConflictLog> log = OpenConflictLog();
  if (!log.ok()) return log.status();
  absl::StatusOr<ConflictReport> page = log->List(query, limits_);
  if (!page.ok()) return page;
  page->members.front().counted = merge_counts_.conflicts;
  absl::StatusOr<ConflictReport> late = ListLateRecords(*map_, space_, meta_.late, query, limits_);
  if (!late.ok()) return late;
  if (query.is_late_only) {
    page->records.clear();
    page->next.reset();
  }
  page->Add(*std::move(late), query, limits_);
  return page;
}

absl::StatusOr<Strip> StateMachine::PlanStrip(std::uint64_t upto_ms, std::uint64_t max_rows) const {
  constexpr std::uint64_t kBytesPerRow = 4096;  // a larger row counts as several
  const std::uint64_t mean_bytes = meta_.size.bytes / std::max<std::uint64_t>(meta_.size.rows, 1);
  std::uint64_t left = std::max<std::uint64_t>(max_rows / (1 + mean_bytes / kBytesPerRow), 1);
  const std::string end = ExpiryKey(upto_ms + 1, {});
  Strip strip{meta_.mode.era, end};
  const auto count = [&](MapRow& row) -> absl::StatusOr<ScanStep> {
    if (left-- > 0) return ScanStep::kGoOn;
    strip.end = std::move(row.key);
    return ScanStep::kStop;
  };
  const ScanRange expired{
      Table::kExpiry, FirstIn(Table::kExpiry), end, {left + 1, kScanPage.bytes}};
  if (absl::Status scanned = ScanRows(*map_, space_, expired, count); !scanned.ok()) return scanned;
  return strip;
}

absl::StatusOr<Payload> StateMachine::AnswerOwn(std::string_view query) const {
  const auto encoded = [](const auto& answer) -> absl::StatusOr<Payload> {
    if (!answer.ok()) return answer.status();
    return Payload(Encode(*answer));
  };
  Decoder in(query);
  if (static_cast<OwnQueryTag>(in.U8()) == OwnQueryTag::kConflicts)
    return encoded(Conflicts(DecodeConflictQuery(in.Rest()).value_or(ConflictQuery())));
  const std::uint64_t upto_ms = in.U64();
  return encoded(PlanStrip(upto_ms, in.U64()));
}

}  // namespace quorate
