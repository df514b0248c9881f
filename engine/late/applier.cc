#include "engine/late/applier.h"

#include <algorithm>
#include <span>
#include <utility>

#include "engine/eventual/seen.h"
#include "engine/mode/switch.h"

namespace quorate {
namespace {

// Only closed eras make a cut older: an absentee may have been restored, and may still be writing in an era before its debt.
void ForgetOldCuts(LateState& state, std::uint32_t current_era, const KvLimits& limits) {
  for (const auto& one : state.table.ToMap()) {
    const std::uint32_t era = one.first.first;
    if (state.Find(era) != nullptr) continue;
    const auto later_open = std::ranges::count_if(state.eras, [era](const LateEra& later) {
      return later.era > era && later.era % 2 == era % 2 && !later.debtors.empty();
    });
    const std::uint32_t later_ended = (current_era - 1 - era) / 2;
    if (std::cmp_greater_equal(later_ended - later_open, limits.max_late_eras))
      state.table.Erase(era);
    INVARIANT(state.Remembers(era) || one.first.second != NodeId() ||
              era + 2 * limits.max_late_eras < current_era);
  }
}

OriginPlace PlaceAfterLate(OriginPlace place, std::span<const OriginEntry> entries) {
  for (const OriginEntry& entry : entries)
    place = {Next(place.seq), entry.stamp, ChainOf(place.chain, Next(place.seq), entry)};
  return place;
}

}  // namespace

struct LateApplier::Write : EventualWrite {
  Version made;  // the version of the origin entry that first had it
  RowRank rank = {};
  bool is_fallback = false;
  bool is_version7 = false;

  bool keeps_value() const { return is_version7 && is_fallback && is_refresh; }
};

LateApplier::LateApplier(history::Recorder& recorder, RangeKeys& keys)
    : recorder_(recorder),
      limits_(recorder.table().limits()),
      rows_(recorder.rows()),
      meta_(recorder.meta()),
      state_(meta_.late),
      keys_(keys),
      table_(rows_.map(), rows_.space(), state_, limits_),
      was_open_(state_.is_open()) {
  rows_.deletes().is_recording = was_open_;
}

// ---- other entries ---------------------------------------------------------------------------------------------

void LateApplier::OnComplete(const SwitchStep& step) {
  const std::uint32_t era = meta_.mode.era;
  if (!meta_.mode.absent.empty()) state_.eras.push_back({era, index(), meta_.mode.absent});
  if (step.stores_cut) {
    StoreCut(step);
  } else if (!meta_.mode.absent.empty()) {
    for (const OriginEnd& end : step.ends) state_.SetCursor(era, end);
  }
  if (meta_.cleanup.horizon != 0) OnCollect(Stamp(meta_.cleanup.horizon));
}

// A restored node may hold more of any ended era.
void LateApplier::StoreCut(const SwitchStep& step) {
  const std::uint32_t era = meta_.mode.era;
  CursorTable::Map map = state_.table.ToMap();
  LogEnds& cut = map[{era, NodeId()}];
  if (meta_.merged.sealed()) cut = meta_.merged.sealed()->ends;
  for (const OriginEnd& end : step.ends) cut.Set(end.origin, end.place);
  state_.table.Assign(std::move(map));
  ForgetOldCuts(state_, era + 1, limits_);
}

void LateApplier::OnCollect(Stamp upto) {
  if (state_.is_open()) RaiseFloor({meta_.mode.era, upto.value(), 0xffff});
}

void LateApplier::OnRemove(std::string_view key, const RowOverlay::Slot& slot) {
  if (!was_open_ || meta_.mode.mode != Mode::kStrong) return;
  const RowView row = slot.header();
  const RowView marker = row.tombstone() ? row : StubOf(row);
  if (marker.is_stub() && has_expiry_markers_) return table_.AddExpiryMarker(key, marker);
  table_.AddMarker(key, marker);
}

// Nodes of release 0.6.0 take a forgotten cursor for the greatest timestamp, and all nodes must apply an entry alike.
bool LateApplier::IsOvertaken(const Submitter& submitter) const {
  const std::uint32_t era = meta_.mode.era;
  const Stamp last = !submitter.is_version8 && state_.HasForgotten(era, submitter.origin)
                         ? LogEnds::kForgotten.stamp
                         : state_.LastDecided(era, submitter.origin);
  return last > submitter.last_fallback;
}

const Submitter* LateApplier::OnCommand(const std::optional<Submitter>& submitter) {
  submitter_ = was_open_ ? submitter : std::nullopt;
  return submitter_ ? &*submitter_ : nullptr;
}

void LateApplier::EndEntry() {
  if (state_.eras.empty()) return;
  INVARIANT(rows_.deletes().is_recording == was_open_);
  RequestedDeletes& deletes = rows_.deletes();
  if (deletes.has_range) RaiseFloor(version());
  for (const std::string_view key : deletes.keys)
    table_.AddMarker(key, {.version = version(), .flags = kRowTombstone, .value = {}});
  if (submitter_ && !deletes.plain_keys.empty()) {
    const std::string rank = EncodeSubmittedRank(*submitter_, version());
    for (const std::string_view key : deletes.plain_keys)
      table_.AddMarker(key, {.version = version(),
                             .flags = kRowTombstone | kRowLate,
                             .value = {},
                             .late_rank = rank});
  }
  ForgetClosedEras();
  std::erase_if(state_.holds, [this](const CursorHold& hold) { return !state_.IsOpen(hold.era); });
  const bool is_open = state_.is_open();
  if (std::exchange(was_open_, is_open) && !is_open) table_.DropMarkers();
  deletes = {.is_recording = is_open};
}

// The cursors tell a restored node which of its eventual writes are new, and that its fallback writes are listed.
void LateApplier::ForgetClosedEras() {
  const auto is_branch = [](const LateCursor& cursor) { return cursor.branch != NodeId(); };
  // Counted apart, or a new branch cursor of an old strong era could be forgotten at once.
  std::size_t kept_strong = 0;
  std::size_t kept_eventual = 0;
  for (auto era = state_.eras.end(); era != state_.eras.begin();) {
    --era;
    if (!era->debtors.empty() || era->era == meta_.mode.era) continue;
    const bool is_needed = !IsStrongEra(era->era) || std::ranges::any_of(era->cursors, is_branch) ||
                           state_.table.HasBranchIn(era->era);
    std::size_t& kept = IsStrongEra(era->era) ? kept_strong : kept_eventual;
    if (is_needed && ++kept <= limits_.max_late_eras) continue;
    state_.table.Erase(era->era);
    era = state_.eras.erase(era);
  }
}

absl::Status LateApplier::Flush(std::vector<MapChange>& changes) {
  table_.Flush(changes);
  return table_.status();
}

void LateApplier::RaiseFloor(const Version& version) {
  state_.floor = std::max(state_.floor, RowRank{version});
}

// The modes alternate.
bool LateApplier::IsStrongEra(std::uint32_t era) const {
  return (era % 2 == meta_.mode.era % 2) == (meta_.mode.mode == Mode::kStrong);
}

// ---- debts, the policy and the list ----------------------------------------------------------------------------

absl::StatusOr<LateReply> LateApplier::Apply(std::string_view payload) {
  const std::uint64_t records = state_.list.count;
  const LateState before = state_;
  LateStatus status = LateStatus::kMalformed;
  if (const std::optional<LateEntry> entry = DecodeLateEntry(payload))
    status = std::visit([this](const auto& one) { return Run(one); }, *entry);
  if (!status_.ok()) return status_;
  INVARIANT(status == LateStatus::kDone || state_ == before);
  INVARIANT(before.floor <= state_.floor);
  EndEntry();
  return LateReply{status, state_, state_.list.count == 0 ? records : 0};
}

LateStatus LateApplier::Run(const SettleDebt& settle) {
  if (!state_.Owes(settle.node, settle.era)) return LateStatus::kDone;
  LateEra& era = *state_.Find(settle.era);
  if (era.since != settle.since) return LateStatus::kChanged;
  Remove(era.debtors, settle.node);
  ForgetOldCuts(state_, meta_.mode.era, limits_);
  return LateStatus::kDone;
}

LateStatus LateApplier::Run(const CancelDebts& cancel) {
  for (LateEra& era : state_.eras) Remove(era.debtors, cancel.node);
  ForgetOldCuts(state_, meta_.mode.era, limits_);
  return LateStatus::kDone;
}

LateStatus LateApplier::Run(const SetFallback& set) {
  if (set.follows != state_.fallback_change) {
    const bool is_copy = set.follows + 1 == state_.fallback_change && set.policy == state_.fallback;
    return is_copy ? LateStatus::kDone : LateStatus::kChanged;
  }
  if (set.policy.is_allowed) {
    if (meta_.mode.mode != Mode::kStrong) return LateStatus::kNotStrong;
    if (meta_.history) return LateStatus::kHasHistory;
    if (state_.IsFull(limits_)) return LateStatus::kFull;
    // Deletes have left no markers so far, and a node that was restored from a copy may have an earlier base.
    if (!was_open_) RaiseFloor(version());
    state_.FindOrAdd(meta_.mode.era).debtors.clear();
  } else if (state_.fallback.is_allowed) {
    state_.eras.back().since = index();
    state_.eras.back().debtors = set.members;
  }
  state_.fallback = set.policy;
  state_.leaving.clear();
  ++state_.fallback_change;
  return LateStatus::kDone;
}

LateStatus LateApplier::Run(const SetLeaving& leaving) {
  if (!state_.fallback.is_allowed || leaving.nodes == state_.leaving) return LateStatus::kDone;
  state_.leaving = state_.eras.back().debtors = leaving.nodes;
  state_.eras.back().since = index();
  return LateStatus::kDone;
}

LateStatus LateApplier::Run(const ClearLateList& clear) {
  if (clear.listed != state_.listed) return LateStatus::kChanged;
  table_.ClearList();
  state_.lost_cleared = state_.lost;
  return LateStatus::kDone;
}

// ---- late writes -----------------------------------------------------------------------------------------------

LateStatus LateApplier::Run(const LateWrites& late) {
  const bool may_list = late.branch != NodeId() && late.era <= meta_.mode.era &&
                        (IsStrongEra(late.era) || state_.Remembers(late.era));
  if (!state_.IsOpen(late.era) && !may_list) return LateStatus::kNotOpen;
  if (state_.CursorOf(late.era, late.origin, late.branch) != late.follows)
    return LateStatus::kChanged;
  std::vector<EventualWrites> decoded(late.entries.size());
  std::vector<std::string_view> keys;
  for (std::size_t i = 0; i < decoded.size(); ++i) {
    if (!DecodeWrites(late.entries[i].payload.bytes(), decoded[i])) return LateStatus::kMalformed;
    for (EventualWrite& write : decoded[i])
      keys.push_back(write.key = keys_.emplace_back(write.key));
  }
  if (meta_.mode.mode == Mode::kStrong) rows_.PrefetchKeys(keys, ReadNeed::kSummary);
  displaced_bytes_ = 0;
  OriginPlace end = late.end;
  bool may_stop = true;
  for (std::size_t i = 0; i < decoded.size(); ++i) {
    // The places within the entries are known only if these continue the cursor's chain.
    if (displaced_bytes_ > limits_.max_displaced_bytes && std::exchange(may_stop, false) &&
        PlaceAfterLate(late.follows, late.entries) == late.end) {
      end = PlaceAfterLate(late.follows, std::span(late.entries).first(i));
      break;
    }
    bool has_changed = false;
    for (const EventualWrite& write : decoded[i])
      has_changed |= Decide(WriteOf(late, late.entries[i].stamp, write));
    if (has_changed) meta_.revision = Next(meta_.revision);
    recorder_.Commit();
  }
  MoveCursor(late, end);
  state_.lost += late.lost;
  return LateStatus::kDone;
}

// A node drains its fallback logs in order, so the oldest are complete.
void LateApplier::MoveCursor(const LateWrites& late, const OriginPlace& end) {
  state_.SetCursor(late.era, {late.origin, end}, late.branch,
                   IsStrongEra(late.era) ? limits_.max_fallback_cursors : 0);
  if (late.branch != NodeId()) return;
  SOMETIMES(IsStrongEra(late.era) && state_.HasForgotten(late.era, late.origin.origin),
            "fallback.cursor_forgotten");
  const bool holds = late.complete_at > end.seq;
  std::erase_if(state_.holds, [&](const CursorHold& hold) {
    return hold.era == late.era && hold.writer.origin == late.origin.origin &&
           (holds || hold.writer != late.origin || hold.seq <= end.seq);
  });
  if (holds) state_.holds.push_back({late.era, late.origin, late.complete_at});
}

LateApplier::Write LateApplier::WriteOf(const LateWrites& late, Stamp stamp,
                                        const EventualWrite& write) const {
  Write own{
      write, VersionOf(late.era, late.origin, stamp), {}, IsStrongEra(late.era), late.is_version7};
  if (own.is_fallback && own.is_version7) own.made.ord = StampOfFallback(write, stamp).value();
  own.rank = own.is_fallback ? RowRank{write.replaced, own.made} : RankOf(own.made, write);
  if (own.keeps_value()) own.rank.version = RefreshOf(write.value_version);
  return own;
}

// It is below the base of each fallback write that has seen the value.
Version LateApplier::RefreshOf(const Version& value) const {
  if (!IsStrongEra(value.era)) return value;
  return {value.era, value.ord, std::max(value.origin, kRefreshOrigin)};
}

bool LateApplier::IsSubmitted(const RowRank& rank) const {
  return IsStrongEra(rank.version.era) && rank.version.origin < kRefreshOrigin &&
         rank.refreshed.era == rank.version.era;
}

RowView LateApplier::LastWriteOf(std::string_view key, const RowOverlay::Slot& slot) {
  RowView last = slot.header();
  if (slot.present()) return last;
  if (!last.tombstone()) last = StubOf(last);
  const RowView marker = table_.FindMarker(key);
  return LateRankOf(marker) >= LateRankOf(last) ? marker : last;
}

// A refresh has the low rank of its value, but its node still had that value when it made the refresh. Only a dropped marker of
// its own eventual era can stand for an earlier delete that the node had not seen: a collection waits for every member.
bool LateApplier::IsBelowFloor(const Write& write) const {
  const Version& floor = state_.floor.version;
  if (write.is_fallback) return RowRank{write.replaced, write.made} <= state_.floor;
  const bool is_of_marker = floor.era == write.made.era && floor.origin != kBaseOrigin;
  return (write.is_version7 && !is_of_marker ? RowRank{write.made} : write.rank) <= state_.floor;
}

bool LateApplier::Decide(Write write) {
  // A base beyond this entry is from a log that the cluster has lost.
  const bool is_unordered =
      !state_.IsOpen(write.made.era) || (write.is_fallback && write.replaced >= version());
  if (is_unordered || meta_.mode.mode != Mode::kStrong) {
    List(write, is_unordered ? LateReason::kUnordered : LateReason::kEventual);
    return false;
  }
  RowOverlay::Slot* const slot =
      FindRow(write.key, write.keeps_value() ? ReadNeed::kValue : ReadNeed::kSummary);
  if (slot == nullptr) return false;
  const RowView last = LastWriteOf(write.key, *slot);
  const RowRank held = LateRankOf(last);
  const bool is_under_floor = !slot->present() && held <= state_.floor;
  if (is_under_floor && IsBelowFloor(write)) {
    List(write, LateReason::kBelowFloor);
    return false;
  }
  // A branch cursor or a compaction may submit a write that was applied before.
  if (!is_under_floor && held == write.rank) return false;
  const bool is_own = write.is_version7 && write.is_fallback && !is_under_floor &&
                      held.refreshed.era == write.made.era &&
                      held.refreshed.origin == write.made.origin;
  if (is_own && held.refreshed == write.made && !IsSubmitted(held)) return false;
  if (is_own && held.refreshed < write.made && ForeignValueOf(last) < write.replaced) {
    const Version after_own = write.is_refresh
                                  ? RefreshOf(held.version)
                                  : FallbackBase(held.version.era, Index(held.version.ord));
    SOMETIMES(write.rank < held && IsSubmitted(held), "fallback.outranks_own_command");
    write.rank.version = std::max(write.rank.version, after_own);
  }
  const bool is_deleted_unseen =
      write.keeps_value() && last.tombstone() && !last.is_stub() && last.version > write.replaced;
  if ((!is_under_floor && write.rank < held) || is_deleted_unseen) {
    List(write, LateReason::kOutranked, WriterOf(last));
    return false;
  }
  if (write.is_refresh && !slot->present() && !write.is_version7) {
    List(write, LateReason::kExpired);
    return false;
  }
  SOMETIMES(write.is_refresh && !slot->present(), "late.refresh_revived_key");
  if (!is_under_floor && !last.is_stub() && !write.keeps_value() && !WasSeen(write, last))
    ListDisplaced(write, last);
  return status_.ok() && Store(write, *slot);
}

bool LateApplier::Store(const Write& write, RowOverlay::Slot& slot) {
  REQUIRE(meta_.mode.mode == Mode::kStrong);
  REQUIRE(state_.IsOpen(write.made.era));
  ++state_.applied;
  const std::string rank = EncodeLateRank(write.rank);
  const std::optional<std::string> kept(write.keeps_value() ? slot.value() : std::nullopt);
  const RowView row{.version = {meta_.mode.era, index().value(), meta_.strong_origin},
                    .expiry_ms = write.expiry_ms,
                    .flags = kRowLate | (write.value ? 0 : kRowTombstone),
                    .value = kept ? std::string_view(*kept) : write.value.value_or(""),
                    .late_rank = rank};
  if (write.value) {
    rows_.Store(write.key, slot, row);
    return true;
  }
  write.is_version7 ? table_.AddMarkerAtAnyRank(write.key, row) : table_.AddMarker(write.key, row);
  if (!slot.present()) return false;
  rows_.Delete(write.key, slot);
  return true;
}

// Of a refreshed row, it is the write of the value.
ConflictWrite LateApplier::WriterOf(const RowView& row) const {
  const RowRank rank = LateRankOf(row);
  const bool is_fallback = rank.version.origin == kBaseOrigin && IsStrongEra(rank.version.era);
  return {.version = is_fallback ? rank.refreshed : rank.version,
          .is_delete = row.tombstone() && !row.is_stub(),
          .is_strong = !is_fallback && IsStrongEra(rank.version.era)};
}

// Requires: the write outranks `last`.
bool LateApplier::WasSeen(const Write& write, const RowView& last) const {
  REQUIRE(LateRankOf(last) < write.rank);
  const ConflictWrite writer = WriterOf(last);
  const Version own = write.is_refresh ? write.value_version : write.made;
  if (writer.is_strong || writer.version.origin == own.origin) return true;
  if (write.is_fallback) return last.version < write.replaced;
  if (last.version.era < write.made.era) return true;
  return writer.version.era == own.era &&
         HasSeen({own, write.replaced, write.seen}, writer.version);
}

void LateApplier::List(const Write& write, LateReason reason, const ConflictWrite& winner) {
  table_.List({.key = std::string(write.key),
               .loser = {write.made, !write.value},
               .winner = winner,
               .value = std::optional<std::string>(write.value),
               .late = reason,
               .expiry_ms = write.expiry_ms,
               .is_refresh = write.is_refresh && write.is_version7});
}

void LateApplier::ListDisplaced(const Write& write, const RowView& last) {
  Write displaced{{.key = write.key, .value = {}, .expiry_ms = last.expiry_ms, .replaced = {}},
                  WriterOf(last).version};
  if (!last.tombstone()) {
    const RowOverlay::Slot* const slot = FindRow(write.key, ReadNeed::kValue);
    if (slot == nullptr) return;
    displaced.value = slot->value();
    displaced_bytes_ += slot->value_bytes().value_or(0);
  }
  List(displaced, LateReason::kDisplaced, {write.made, !write.value});
}

RowOverlay::Slot* LateApplier::FindRow(std::string_view key, ReadNeed need) {
  if (!status_.ok()) return nullptr;
  const absl::StatusOr<RowOverlay::Slot*> slot = rows_.Find(key, need);
  status_ = slot.status();
  return slot.value_or(nullptr);
}

}  // namespace quorate
