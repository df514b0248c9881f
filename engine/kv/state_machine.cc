#include "engine/kv/state_machine.h"

#include <algorithm>
#include <deque>
#include <limits>
#include <memory>
#include <utility>

#include "engine/eventual/collect.h"
#include "engine/history/recorder.h"
#include "engine/kv/envelope.h"
#include "engine/kv/expire.h"
#include "engine/kv/txn_batch.h"
#include "engine/kv/v1/command.h"
#include "engine/late/applier.h"
#include "engine/mode/switch.h"
#include "engine/rows/meta_rows.h"
#include "engine/rows/overlay.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"

namespace quorate {

// Nothing stands before what comes first, nor, if nothing comes, before `to`.
template <class Take>
absl::Status StateMachine::ScanFromFirst(Table table, std::optional<std::string_view> to,
                                         const MapLimit& page, Take take) {
  const std::string from(FirstIn(table));
  std::optional<std::string> first;
  const auto note = [&](MapRow& row) -> absl::StatusOr<ScanStep> {
    if (!first) first = row.key;
    return take(row);
  };
  if (to && *to <= from) return absl::OkStatus();
  absl::Status scanned = ScanRows(*map_, space_, {table, from, to, page}, note);
  if (scanned.ok()) firsts_[table] = first ? *std::move(first) : std::string(to.value_or("\xff"));
  return scanned;
}

// ---- opening --------------------------------------------------------------------------------------------

absl::StatusOr<StateMachine> StateMachine::Open(MapPort& map, MapSpace space,
                                                const KvLimits& limits, const ModeState& birth) {
  StateMachine machine;
  machine.map_ = &map;
  machine.space_ = space;
  machine.limits_ = limits;
  machine.sessions_ = SessionTable(limits);
  machine.tombstone_runs_ = TombstoneRuns(limits);

  absl::StatusOr<std::optional<KvMeta>> meta = ReadMetaRows(map, space);
  if (!meta.ok()) return meta.status();
  if (!meta->has_value()) {
    for (const Table table :
         {Table::kRow, Table::kTombstone, Table::kExpiry, Table::kHistory, Table::kChanges,
          Table::kChangeIndex, Table::kSession, Table::kSessionReply, Table::kLate}) {
      const absl::StatusOr<MapPage> page =
          map.Scan(space, table, {}, std::nullopt, {.rows = 1, .bytes = 1});
      if (!page.ok()) return page.status();
      if (!page->rows.empty()) return absl::DataLossError("rows without the entry they are as of");
    }
    machine.meta_.mode = birth;
    return machine;
  }
  machine.meta_ = **std::move(meta);
  if (absl::Status loaded = machine.sessions_.Load(map, space); !loaded.ok()) return loaded;
  if (machine.sessions_.digest() != machine.meta_.session_digest) {
    return absl::DataLossError("the stored sessions are not what their digest says");
  }
  if (absl::Status found = machine.FindNextExpiry(machine.meta_.mode.mode); !found.ok())
    return found;
  return machine;
}

absl::Status StateMachine::Reload() {
  SessionTable sessions(limits_);
  if (absl::Status loaded = sessions.Load(*map_, space_); !loaded.ok()) return loaded;
  if (sessions.digest() != meta_.session_digest)
    return absl::DataLossError("the stored sessions do not match their digest");
  sessions_ = std::move(sessions);
  return FindNextExpiry(meta_.mode.mode);
}

Digest StateMachine::digest() const {
  return Digest{meta_.row_digest + meta_.session_digest + meta_.late.digest() +
                (meta_.history ? meta_.history->digest : 0)};
}

Digest StateMachine::compared_digest() const {
  if (mode().mode != Mode::kStrong) return row_digest();
  const Digest compared = Chain(digest(), revision().value());
  if (!meta_.history && meta_.late.empty()) return compared;
  std::string state;
  Encoder encoder(state);
  if (meta_.history) Encode(*meta_.history, encoder);
  if (!meta_.late.empty()) Encode(meta_.late, encoder);
  return DigestOf(state, compared.value);
}

// ---- applying -------------------------------------------------------------------------------------------

struct StateMachine::Round {
  Round(const StateMachine& machine, Index first_index, std::vector<ApplyResult>& out,
        history::Feed* feed)
      : first(first_index),
        rows(*machine.map_, machine.space_, machine.meta_.expired_before, machine.meta_.row_digest),
        meta(machine.meta_),
        recorder(rows, meta, feed, machine.limits_),
        results(out),
        results_before(out.size()) {}

  const Index first;
  RowOverlay rows;
  KvMeta meta;
  history::Recorder recorder;
  std::vector<MapChange> changes;
  std::vector<ApplyResult>& results;
  const std::size_t results_before;
  RangeKeys collected;  // keys that the overlay points to
  TxnBatch batch;
  LateApplier late{recorder, collected};
};

namespace {

// Rows that were to be over by then are, from now on.
void AdvanceTo(std::uint64_t date_ms, RowOverlay& rows, KvMeta& meta) {
  meta.expired_before = std::max(meta.expired_before, date_ms);
  rows.AdvanceTo(meta.expired_before);
}

// A node that was forced into a new cluster applies it without all the entries.
void ApplyRelease(Index index, const Entry& entry, KvMeta& meta) {
  const std::optional<Release> release = DecodeRelease(entry.payload.bytes());
  if (!release || !release->covers || meta.mode.mode != Mode::kEventual ||
      release->era != meta.mode.era)
    return;
  meta.coverage.covered.Join(release->upto);
  if (!release->changes_table()) return;
  SealedLogs table{index, meta.merged.sealed() ? meta.merged.sealed()->ends : LogEnds()};
  for (const OriginEnd& end : release->seals) {
    if (table.ends.Of(end.origin).seq < end.place.seq) table.ends.Set(end.origin, end.place);
  }
  if (release->kept_ends > 0) table.ends.KeepLatest(release->kept_ends);
  SOMETIMES(true, "era.logs_sealed");
  const VersionVector sealed(std::make_shared<const SealedLogs>(std::move(table)));
  meta.merged.Join(sealed);
  meta.coverage.covered.Join(sealed);
}

// Later entries may have been lost, so their revisions and versions must not be used again.
void RestartAfterRestore(std::string_view payload, KvMeta& meta) {
  const std::int64_t time = history::DecodeRestartTime(payload);
  if (history::RenewsVersions(payload))
    meta.strong_origin = OriginAfterRestore(meta.strong_origin, static_cast<std::uint64_t>(time));
  if (meta.history) {
    meta.history->RestartAfter(history::LastRevisionIssued(history::Signed(meta.revision), time),
                               meta.revision);
  }
}

// The first version that is later than all with this stamp.
Version Behind(std::uint32_t era, Stamp upto) {
  return {.era = era, .ord = upto.value() + 1, .origin = 0};
}

// This node's own size limits have no say in what an entry does.
KvLimits LimitsFor(const Envelope& envelope, KvLimits limits) {
  const SizeLimits sizes = envelope.sizes.value_or(limits.version1_sizes.value_or(limits.sizes()));
  limits.max_key_bytes = sizes.max_key_bytes;
  limits.max_value_bytes = sizes.max_value_bytes;
  limits.max_batch_operations = sizes.max_batch_operations;
  limits.max_batch_bytes = sizes.max_batch_bytes;
  return limits;
}

Payload Refused(ReplyStatus status, Revision revision) {
  return Payload(ReplyWriter(status, revision).Finish());
}

}  // namespace

absl::Status StateMachine::Apply(Index first, std::span<const Entry> entries,
                                 std::vector<ApplyResult>& results, history::Feed* feed,
                                 StagedBatch* staged) {
  if (entries.empty()) return absl::OkStatus();
  REQUIRE(map_ != nullptr);
  REQUIRE(first == Next(meta_.applied.index));
  Round round(*this, first, results, feed);
  round.changes.reserve(2 + 2 * entries.size());
  for (const Entry& entry : entries) {
    REQUIRE(entry.term >= round.meta.applied.term);
    const Index index = Next(round.meta.applied.index);
    switch (entry.kind) {
      case EntryKind::kBarrier:
      case EntryKind::kConfiguration:
      case EntryKind::kClusterVersion:
      case EntryKind::kRetireOrigin:
        break;
      case EntryKind::kRelease:
        ApplyRelease(index, entry, round.meta);
        break;
      case EntryKind::kOpenSession:
        OpenSession(index, entry, round);
        break;
      case EntryKind::kCommand:
      case EntryKind::kSizedCommand:
        if (absl::Status applied = ApplyCommand(index, entry, round); !applied.ok()) return applied;
        break;
      case EntryKind::kCollect:
        if (absl::Status done = DropTombstones(entry, round); !done.ok()) return done;
        break;
      case EntryKind::kStrip:
        if (absl::Status done = StripValues(entry, round); !done.ok()) return done;
        break;
      case EntryKind::kExpire:
        if (absl::Status done = DropOver(entry, round); !done.ok()) return done;
        break;
      case EntryKind::kSwitchMode:
        ApplySwitch(index, entry, round);
        break;
      case EntryKind::kSwitchStep:
        if (absl::Status done = ApplyStep(index, entry, round); !done.ok()) return done;
        break;
      case EntryKind::kSetQuota:
        ApplyQuota(index, entry, round);
        break;
      case EntryKind::kLate:
        if (absl::Status done = ApplyLate(index, entry, round); !done.ok()) return done;
        break;
      case EntryKind::kRestartHistory:
        RestartAfterRestore(entry.payload.bytes(), round.meta);
        break;
    }
    round.late.EndEntry();
    round.recorder.Commit();
    round.meta.applied = {index, entry.term};
  }
  if (!round.recorder.table().status().ok()) return round.recorder.table().status();
  round.recorder.table().Flush(round.changes);
  if (absl::Status flushed = round.late.Flush(round.changes); !flushed.ok()) return flushed;
  // Rows, sessions and the entry they are as of in one batch: after a crash between two of them a
  // replayed command would be applied twice, or never.
  Flush(round.rows, round.changes, round.meta);
  sessions_.TakeHeaders(round.changes);
  round.meta.session_digest = sessions_.digest();
  AppendMetaRows(round.meta, &meta_, round.changes);
  StagedBatch batch{std::move(round.changes), std::move(round.meta)};
  if (staged == nullptr) return Commit(batch);
  *staged = std::move(batch);
  return absl::OkStatus();
}

absl::Status StateMachine::Commit(StagedBatch& staged) {
  if (absl::Status written = WriteAndFollow(staged.changes, staged.meta.mode.mode); !written.ok())
    return written;
  INVARIANT(staged.meta.revision >= meta_.revision);
  meta_ = std::move(staged.meta);
  return absl::OkStatus();
}

// Sessions are opened in strong eras only.
void StateMachine::OpenSession(Index index, const Entry& entry, Round& round) {
  const bool strong = round.meta.mode.mode == Mode::kStrong;
  const SessionTable::Verdict verdict =
      strong ? sessions_.Open(index, entry.payload.bytes(), round.changes)
             : sessions_.JudgeOpening(entry.payload.bytes());
  switch (verdict.judgement) {
    case SessionTable::Judgement::kNew:
      round.results.push_back(
          {index, index,
           strong ? Payload() : Refused(ReplyStatus::kWrongEpoch, round.meta.revision)});
      return;
    case SessionTable::Judgement::kRetry:
      SOMETIMES(true, "kv.opening_answered_again");
      round.results.push_back({index, verdict.took_effect, Payload()});
      return;
    case SessionTable::Judgement::kUnknown:
      round.results.push_back(
          {index, index, Refused(ReplyStatus::kSessionUnknown, round.meta.revision)});
      return;
  }
}

absl::Status StateMachine::ApplyCommand(Index index, const Entry& entry, Round& round) {
  Envelope envelope;
  if (!DecodeEnvelope(entry, envelope)) {
    round.results.push_back({index, index, Refused(ReplyStatus::kMalformed, round.meta.revision)});
    return absl::OkStatus();
  }
  const bool has_session = envelope.session != SessionId(0);
  if (has_session) {
    const SessionTable::Verdict verdict = sessions_.Judge(envelope);
    switch (verdict.judgement) {
      case SessionTable::Judgement::kNew:
        break;
      case SessionTable::Judgement::kUnknown:
        SOMETIMES(true, "kv.unknown_session_refused");
        round.results.push_back(
            {index, index, Refused(ReplyStatus::kSessionUnknown, round.meta.revision)});
        return absl::OkStatus();
      case SessionTable::Judgement::kRetry: {
        SOMETIMES(true, "kv.retry_answered");
        SOMETIMES(envelope.era != round.meta.mode.era || round.meta.mode.mode != Mode::kStrong,
                  "mode.retry_answered_in_another_era");
        if (verdict.reply) {
          SOMETIMES(true, "kv.retry_answered_without_rows");
          sessions_.Touch(envelope.session, index);
          round.results.push_back(
              {index, verdict.took_effect, Payload(EncodeReplyHead(*verdict.reply))});
          return absl::OkStatus();
        }
        absl::StatusOr<Payload> reply =
            RecordedReply(envelope.session, envelope.seq, verdict.took_effect, round);
        if (!reply.ok()) return reply.status();
        sessions_.Touch(envelope.session, index);
        round.results.push_back({index, verdict.took_effect, *std::move(reply)});
        return absl::OkStatus();
      }
    }
  }
  const ModeState& mode = round.meta.mode;
  const bool is_of_former_era = mode.mode != Mode::kStrong || envelope.era != mode.era;
  if (is_of_former_era || (envelope.submitter && round.late.IsOvertaken(*envelope.submitter))) {
    SOMETIMES(is_of_former_era, "mode.command_of_a_former_era");
    SOMETIMES(!is_of_former_era, "fallback.command_overtaken");
    const std::string refused = ReplyWriter(ReplyStatus::kWrongEpoch, round.meta.revision).Finish();
    if (has_session)
      sessions_.Record(envelope.session, envelope.seq, index, refused, round.changes);
    round.results.push_back({index, index, Payload(refused)});
    return absl::OkStatus();
  }
  const Version version{.era = mode.era, .ord = index.value(), .origin = round.meta.strong_origin};
  const KvLimits limits = LimitsFor(envelope, limits_);
  const std::optional<std::string_view> batch = TxnBatchOf(envelope.command);
  absl::StatusOr<std::optional<std::string>> applied = std::nullopt;
  if (!batch) {
    applied = v1::Apply(envelope.command, version, limits, round.rows, round.meta);
  } else if (DecodeTxnBatch(*batch, round.batch)) {
    applied = ApplyBatch(round.batch, ContextOf(round.batch.clock, version, limits.sizes(), limits),
                         round.recorder, round.collected, claims_,
                         round.late.OnCommand(envelope.submitter));
  }
  if (!applied.ok()) return applied.status();
  std::optional<std::string>& reply = *applied;
  if (!reply) {
    round.results.push_back({index, index, Refused(ReplyStatus::kMalformed, round.meta.revision)});
    return absl::OkStatus();
  }
  if (has_session && batch && reply->size() > limits.max_recorded_results()) {
    ReplyHead head;
    DecodeReplyHead(*reply, head);
    sessions_.Record(envelope.session, envelope.seq, index, EncodeReplyHead(head), round.changes);
  } else if (has_session) {
    sessions_.Record(envelope.session, envelope.seq, index, *reply, round.changes);
  }
  round.results.push_back({index, index, Payload(*std::move(reply))});
  return absl::OkStatus();
}

void StateMachine::ApplySwitch(Index index, const Entry& entry, Round& round) {
  const std::optional<SwitchMode> request = DecodeSwitchMode(entry.payload.bytes());
  if (!request) {
    round.results.push_back({index, index, Refused(ReplyStatus::kMalformed, round.meta.revision)});
    return;
  }
  SwitchGuards guards = GuardsOf(round.meta.late, limits_);
  guards.has_history = round.meta.history.has_value();
  const SwitchReply reply = Decide(*request, index, round.meta.mode, guards);
  SOMETIMES(reply.status != SwitchStatus::kOtherEpoch && reply.now == round.meta.mode,
            "mode.asked_again");
  if (reply.now.era != round.meta.mode.era) {
    round.meta.ClearEra();
    prepared_.Clear();
  }
  round.meta.mode = reply.now;
  round.results.push_back({index, index, Payload(Encode(reply))});
}

// What was merged becomes the state that the next era builds upon, as it stands. What reads have left out stays so.
absl::Status StateMachine::ApplyStep(Index index, const Entry& entry, Round& round) {
  const std::optional<SwitchStep> step = DecodeSwitchStep(entry.payload.bytes());
  if (!step) return absl::OkStatus();
  ModeState next = Follow(*step, index, round.meta.mode);
  SOMETIMES(next == round.meta.mode, "mode.step_came_too_late");
  if (next.era != round.meta.mode.era) {
    if (round.meta.merged != step->upto)
      return absl::DataLossError("an era ends, and the rows are not the merge of its cut");
    round.late.OnComplete(*step);
    round.meta.ClearEra();
    prepared_.Clear();
    const std::int64_t last_strong = history::Signed(round.meta.revision);
    round.meta.revision = Next(round.meta.revision);
    SOMETIMES(round.meta.history.has_value(), "history.restarted_after_eventual_era");
    if (round.meta.history) round.meta.history->RestartAfter(last_strong, round.meta.revision);
    const std::uint64_t before = round.meta.expired_before;
    AdvanceTo(step->date_ms, round.rows, round.meta);
    const auto over = round.rows.OverWithin(before, round.meta.expired_before, 1);
    if (!over.ok()) return over.status();
    SOMETIMES(!over->empty(), "expiry.over_when_it_became_strong");
  }
  round.meta.mode = std::move(next);
  return absl::OkStatus();
}

void StateMachine::ApplyQuota(Index index, const Entry& entry, Round& round) {
  const std::optional<SetQuota> request = DecodeSetQuota(entry.payload.bytes());
  if (!request) {
    round.results.push_back({index, index, Refused(ReplyStatus::kMalformed, round.meta.revision)});
    return;
  }
  const QuotaReply reply = Decide(*request, round.meta.quota);
  SOMETIMES(reply.set && reply.now == round.meta.quota, "kv.quota_set_again");
  round.meta.quota = reply.now;
  round.results.push_back({index, index, Payload(Encode(reply))});
}

absl::Status StateMachine::ApplyLate(Index index, const Entry& entry, Round& round) {
  const absl::StatusOr<LateReply> reply = round.late.Apply(entry.payload.bytes());
  if (reply.ok()) round.results.push_back({index, index, Payload(Encode(*reply))});
  return reply.status();
}

absl::StatusOr<bool> StateMachine::DropTombstone(const MapRow& listed, Round& round) {
  Version version;
  std::string_view key;
  if (!DecodeTombstoneKey(listed.key, version, key))
    return absl::DataLossError("a stored tombstone is none");
  const std::string& kept = round.collected.emplace_back(key);
  const absl::StatusOr<RowOverlay::Slot*> found = round.rows.Find(kept);
  if (!found.ok()) return found.status();
  if ((*found)->present() || (*found)->changed_by() != version) return false;
  round.late.OnRemove(kept, **found);
  round.rows.Delete(kept, **found);
  return true;
}

// What a leader says of another era, or too early, is no reason to forget anything. While a switch compares states they
// stand still.
absl::Status StateMachine::DropTombstones(const Entry& entry, Round& round) {
  const std::optional<Collect> collect = DecodeCollect(entry.payload.bytes());
  const KvMeta& meta = round.meta;
  const bool still = meta.mode.phase == Phase::kFenced || meta.mode.phase == Phase::kDraining;
  SOMETIMES(still, "mode.collect_while_fenced");
  if (!collect || meta.mode.mode != Mode::kEventual || still || collect->era != meta.mode.era ||
      !meta.merged.Covers(collect->needs))
    return absl::OkStatus();
  std::string end = TombstoneKey(Behind(collect->era, collect->upto), {});
  if (!collect->end.deleted.empty()) end = std::min(end, collect->end.deleted);
  const auto drop = [&](const MapRow& row) -> absl::StatusOr<ScanStep> {
    const absl::StatusOr<bool> dropped = DropTombstone(row, round);
    if (!dropped.ok()) return dropped.status();
    if (!*dropped) return absl::DataLossError("a stored tombstone has no row");
    return ScanStep::kGoOn;
  };
  if (absl::Status scanned = ScanFromFirst(Table::kTombstone, end, ScanPageOf(limits_), drop);
      !scanned.ok())
    return scanned;
  SOMETIMES(!round.collected.empty(), "era.tombstones_collected");
  SOMETIMES(!collect->end.is_all(), "era.collected_in_parts");
  // Nor does anything bring back what is over: a row that is later than what is let go of here stays.
  const std::uint64_t date_ms = MillisOf(collect->upto);
  std::string over_end = ExpiryKey(date_ms + 1, {});
  if (!collect->end.over.empty()) over_end = std::min(over_end, collect->end.over);
  const auto over = round.rows.OverBetween({}, over_end, std::numeric_limits<std::size_t>::max(),
                                           FirstIn(Table::kExpiry));
  if (!over.ok()) return over.status();
  for (const std::string& key : *over) {
    const std::string& kept = round.collected.emplace_back(key);
    const absl::StatusOr<RowOverlay::Slot*> found = round.rows.Find(kept);
    if (!found.ok()) return found.status();
    if ((*found)->changed_by() >= Behind(collect->era, collect->upto)) continue;
    round.rows.Delete(kept, **found);
    SOMETIMES(true, "expiry.collected");
  }
  AdvanceTo(date_ms, round.rows, round.meta);
  round.late.OnCollect(collect->upto);
  if (collect->stores_horizon)
    round.meta.cleanup.horizon = std::max(meta.cleanup.horizon, collect->upto.value());
  if (collect->named.empty()) return absl::OkStatus();
  Coverage& coverage = round.meta.coverage;
  coverage.covered.Join(collect->needs);
  if (collect->upto.value() == meta.cleanup.horizon) coverage.named = collect->named;
  coverage.StartRedo(meta.merged, collect->named, collect->upto);
  return absl::OkStatus();
}

// No older write can arrive for a row up to the horizon, so it needs no stub.
absl::Status StateMachine::StripValues(const Entry& entry, Round& round) {
  const std::optional<Strip> strip = DecodeStrip(entry.payload.bytes());
  const ModeState& mode = round.meta.mode;
  const bool is_fenced = mode.phase == Phase::kFenced || mode.phase == Phase::kDraining;
  if (!strip || mode.mode != Mode::kEventual || strip->era != mode.era || is_fenced)
    return absl::OkStatus();
  auto expired = round.rows.OverBetween({}, strip->end, std::numeric_limits<std::size_t>::max(),
                                        FirstIn(Table::kExpiry));
  if (!expired.ok()) return expired.status();
  std::vector<std::string_view> keys;
  keys.reserve(expired->size());
  for (std::string& key : *expired) keys.emplace_back(round.collected.emplace_back(std::move(key)));
  round.rows.PrefetchKeys(keys, ReadNeed::kSummary);
  EraCleanup& cleanup = round.meta.cleanup;
  const bool may_delete = cleanup.horizon != 0 && strip->may_delete.value_or(true);
  bool has_deleted = false;
  for (const std::string_view key : keys) {
    const absl::StatusOr<RowOverlay::Slot*> found = round.rows.Find(key, ReadNeed::kSummary);
    if (!found.ok()) return found.status();
    RowOverlay::Slot& slot = **found;
    if (slot.stored_version() == Version{})
      return absl::DataLossError("a stored expiry has no row");
    if (may_delete && slot.changed_by() < Behind(mode.era, Stamp(cleanup.horizon))) {
      SOMETIMES(true, "expiry.collected");
      has_deleted = true;
      round.rows.Delete(key, slot);
    } else {
      SOMETIMES(true, "expiry.stripped");
      round.rows.Store(key, slot, StubOf(slot.header()));
    }
  }
  cleanup.stripped = std::max(cleanup.stripped, strip->end);
  Coverage& coverage = round.meta.coverage;
  if (has_deleted && strip->may_delete)
    coverage.StartRedo(round.meta.merged, coverage.named, Stamp(cleanup.horizon));
  return absl::OkStatus();
}

// The rows that are over go in order, so many at a time; all of them are absent at once.
absl::Status StateMachine::DropOver(const Entry& entry, Round& round) {
  const std::optional<Expire> expire = DecodeExpire(entry.payload.bytes());
  if (!expire || round.meta.mode.mode != Mode::kStrong) return absl::OkStatus();
  round.late.OnExpire(expire->has_expiry_markers);
  if (round.meta.history) return DropOverWithEvents(expire->upto_ms, round);
  const auto news = round.rows.OverWithin(round.meta.expired_before, expire->upto_ms, 1);
  if (!news.ok()) return news.status();
  if (!news->empty()) round.meta.revision = Next(round.meta.revision);
  SOMETIMES(!news->empty(), "expiry.by_the_log");
  AdvanceTo(expire->upto_ms, round.rows, round.meta);
  const std::size_t most = std::max<std::size_t>(limits_.max_expired_rows, 1);
  const std::uint64_t date_ms = round.meta.expired_before;
  const bool ends = date_ms < std::numeric_limits<std::uint64_t>::max();
  const auto over = round.rows.OverBetween({}, ends ? ExpiryKey(date_ms + 1, {}) : std::string(),
                                           most, FirstIn(Table::kExpiry));
  if (!over.ok()) return over.status();
  for (const std::string& key : *over) {
    const std::string& kept = round.collected.emplace_back(key);
    const absl::StatusOr<RowOverlay::Slot*> found = round.rows.Find(kept);
    if (!found.ok()) return found.status();
    round.late.OnRemove(kept, **found);
    round.rows.Delete(kept, **found);
  }
  return over->size() < most ? DropInherited(most - over->size(), round) : absl::OkStatus();
}

// With a history a key disappears only with its delete event, so the time advances only as far as keys are removed.
absl::Status StateMachine::DropOverWithEvents(std::uint64_t upto_ms, Round& round) {
  const std::size_t most = std::max<std::size_t>(limits_.max_expired_rows, 1);
  std::uint64_t date_ms = std::max(upto_ms, round.meta.expired_before);
  const bool ends = date_ms < std::numeric_limits<std::uint64_t>::max();
  auto over = round.rows.OverBetween({}, ends ? ExpiryKey(date_ms + 1, {}) : std::string(),
                                     most + 1, FirstIn(Table::kExpiry));
  if (!over.ok()) return over.status();
  bool has_events = false;
  for (std::size_t i = 0; i < over->size(); ++i) {
    const std::string& key = round.collected.emplace_back(std::move((*over)[i]));
    const absl::StatusOr<RowOverlay::Slot*> found = round.rows.Find(key);
    if (!found.ok()) return found.status();
    if (i == most) {
      date_ms = std::max<std::uint64_t>((*found)->expiry_ms(), 1) - 1;
      break;
    }
    has_events |= (*found)->present();
    round.rows.Delete(key, **found);
  }
  SOMETIMES(has_events, "history.key_expired");
  if (has_events) round.meta.revision = Next(round.meta.revision);
  AdvanceTo(date_ms, round.rows, round.meta);
  return over->size() < most ? DropInherited(most - over->size(), round) : absl::OkStatus();
}

// No write of an era that is over is taken any more, so nothing could bring back what that era has deleted. All replicas have the
// same of it, and what this batch has written over is none any more.
absl::Status StateMachine::DropInherited(std::size_t most, Round& round) {
  std::size_t dropped = 0;
  const auto drop = [&](const MapRow& row) -> absl::StatusOr<ScanStep> {
    const absl::StatusOr<bool> is_dropped = DropTombstone(row, round);
    if (!is_dropped.ok()) return is_dropped.status();
    SOMETIMES(*is_dropped, "mode.inherited_tombstone_dropped");
    dropped += *is_dropped ? 1 : 0;
    return dropped < most ? ScanStep::kGoOn : ScanStep::kStop;
  };
  const ScanRange all{Table::kTombstone, FirstIn(Table::kTombstone), std::nullopt,
                      ScanPageOf(limits_)};
  return ScanRows(*map_, space_, all, drop);
}

void StateMachine::Flush(RowOverlay& rows, std::vector<MapChange>& changes, KvMeta& meta) {
  if (!prepared_.empty()) {
    rows.ForEachChanged([&](std::string_view key, const RowOverlay::Slot& slot) {
      prepared_.OnStored(key, slot.rank(), slot.SizeUnder(key));
    });
  }
  rows.Flush(changes, meta);
}

absl::Status StateMachine::WriteAndFollow(std::span<const MapChange> changes, Mode mode) {
  tombstone_runs_.OnWrite(changes);
  if (absl::Status written = map_->Write(space_, changes); !written.ok()) return written;
  for (const MapChange& change : changes) {
    const auto first = firsts_.find(change.table);
    if (change.value && first != firsts_.end() && change.key < first->second)
      first->second = change.key;
  }
  const bool moved = std::any_of(changes.begin(), changes.end(), [&](const MapChange& change) {
    return change.table == Table::kExpiry ||
           (change.table == Table::kTombstone && mode == Mode::kStrong);
  });
  if (!moved && mode == meta_.mode.mode) return absl::OkStatus();
  const absl::Status found = FindNextExpiry(mode);
  return IsReadError(found) ? absl::OkStatus() : found;
}

std::string_view StateMachine::FirstIn(Table table) const {
  const auto first = firsts_.find(table);
  return first == firsts_.end() ? std::string_view() : std::string_view(first->second);
}

absl::Status StateMachine::FindNextExpiry(Mode mode) {
  constexpr MapLimit kOne{.rows = 1, .bytes = 1};
  next_expiry_ms_ = 0;
  const auto take_expiry = [&](const MapRow& row) -> absl::StatusOr<ScanStep> {
    std::string_view key;
    if (!DecodeExpiryKey(row.key, next_expiry_ms_, key))
      return absl::DataLossError("a stored expiry is none");
    return ScanStep::kStop;
  };
  if (absl::Status scanned = ScanFromFirst(Table::kExpiry, std::nullopt, kOne, take_expiry);
      !scanned.ok())
    return scanned;
  if (mode == Mode::kEventual) return absl::OkStatus();
  const auto take_inherited = [&](const MapRow&) -> absl::StatusOr<ScanStep> {
    next_expiry_ms_ = 1;
    return ScanStep::kStop;
  };
  return ScanFromFirst(Table::kTombstone, std::nullopt, kOne, take_inherited);
}

absl::StatusOr<Payload> StateMachine::RecordedReply(SessionId session, SessionSeq seq,
                                                    Index took_effect, const Round& round) const {
  if (took_effect < round.first) {
    absl::StatusOr<std::string> stored = sessions_.ReadReply(*map_, space_, session, seq);
    if (!stored.ok()) return stored.status();
    return Payload(*std::move(stored));
  }
  // The first came in this very batch, which the map does not hold yet.
  const auto begin = round.results.begin() + static_cast<std::ptrdiff_t>(round.results_before);
  const auto at =
      std::lower_bound(begin, round.results.end(), took_effect,
                       [](const ApplyResult& result, Index index) { return result.index < index; });
  INVARIANT(at != round.results.end() && at->index == took_effect);
  return at->reply;
}

// ---- reading --------------------------------------------------------------------------------------------

absl::StatusOr<Payload> StateMachine::Answer(std::string_view query, std::uint64_t date_ms) const {
  REQUIRE(map_ != nullptr);
  TxnBatch batch;
  if (!DecodeTxnBatch(TxnBatchOf(query).value_or(""), batch))
    return Refused(ReplyStatus::kMalformed, meta_.revision);
  const RowOverlay rows(*map_, space_, std::max(date_ms, meta_.expired_before));
  absl::StatusOr<std::string> reply =
      AnswerBatch(batch, ContextOf(batch.clock, {}, limits_.txn_sizes(), limits_), rows, meta_,
                  &tombstone_runs_);
  if (!reply.ok()) return reply.status();
  return Payload::AfterSpace(*std::move(reply), 0);  // it rarely needs a digest
}

absl::StatusOr<TxnResult> StateMachine::Answer(const Txn& txn, std::uint64_t date_ms) const {
  const RowOverlay rows(*map_, space_, std::max(date_ms, meta_.expired_before));
  return AnswerTxn(txn, ContextOf({}, {}, limits_.txn_sizes(), limits_), rows, meta_,
                   &tombstone_runs_);
}

absl::StatusOr<WasteEnd> StateMachine::FindWaste(Stamp upto, std::size_t most) {
  REQUIRE(map_ != nullptr);
  const Version behind = Behind(meta_.mode.era, upto);
  WasteEnd waste;
  std::size_t found = 0;
  const auto count = [&](MapRow& row, std::string& end) {
    if (found == most) end = std::move(row.key);
    return ++found > most ? ScanStep::kStop : ScanStep::kGoOn;
  };
  const auto take_deleted = [&](MapRow& row) -> absl::StatusOr<ScanStep> {
    return count(row, waste.deleted);
  };
  const std::string deleted_end = TombstoneKey(behind, {});
  const MapLimit page{.rows = std::min(most + 1, limits_.scan_page_rows), .bytes = kScanPage.bytes};
  if (absl::Status scanned = ScanFromFirst(Table::kTombstone, deleted_end, page, take_deleted);
      !scanned.ok())
    return scanned;
  found = 0;
  const auto take_over = [&](MapRow& row) -> absl::StatusOr<ScanStep> {
    std::uint64_t expiry_ms = 0;
    std::string_view key;
    if (!DecodeExpiryKey(row.key, expiry_ms, key))
      return absl::DataLossError("a stored expiry is none");
    const absl::StatusOr<std::optional<std::string>> stored = map_->Get(space_, Table::kRow, key);
    if (!stored.ok()) return stored.status();
    RowView view;
    if (!stored->has_value() || !DecodeRow(**stored, view))
      return absl::DataLossError("a stored expiry has no row");
    return view.changed_by() < behind ? count(row, waste.over) : ScanStep::kGoOn;
  };
  const std::string over_end = ExpiryKey(MillisOf(upto) + 1, {});
  if (absl::Status scanned = ScanFromFirst(Table::kExpiry, over_end, page, take_over);
      !scanned.ok())
    return scanned;
  return waste;
}

absl::StatusOr<Digest> StateMachine::RecomputeDigest() const {
  REQUIRE(map_ != nullptr);
  std::uint64_t sum = 0;
  for (const Table table : {Table::kRow, Table::kHistory, Table::kChanges, Table::kChangeIndex,
                            Table::kSession, Table::kSessionReply, Table::kLate}) {
    const auto add = [&](const MapRow& row) -> absl::StatusOr<ScanStep> {
      sum += DigestOfMapRow(table, row.key, row.value);
      return ScanStep::kGoOn;
    };
    absl::Status scanned =
        ScanRows(*map_, space_, {table, {}, std::nullopt, ScanPageOf(limits_)}, add);
    if (!scanned.ok()) return scanned;
  }
  return Digest{sum};
}

}  // namespace quorate
