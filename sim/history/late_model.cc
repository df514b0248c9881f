#include "sim/history/late_model.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

namespace quorate::sim {
namespace {

// Whether the write lists this one among its ancestors (engine/eventual/seen.h).
bool NamesAncestor(const EventualWrite& write, const Version& earlier) {
  if (write.seen.empty()) return earlier <= write.replaced;
  Decoder in(write.seen);
  std::uint64_t latest = in.Varint();
  while (in.ok() && in.left() > 0) {
    const bool is_its_origin = in.Varint() == earlier.origin;
    const std::uint64_t stamp = in.Varint();
    if (is_its_origin) latest = std::max(latest, stamp);
  }
  return earlier.ord <= latest ||
         (earlier.origin == write.replaced.origin && earlier <= write.replaced);
}

}  // namespace

KeyWrite KeyWriteOf(const EventualWrite& write) {
  return {std::string(write.key), std::optional<std::string>(write.value), write.expiry_ms};
}

bool IsPlainTxn(const Txn& txn) {
  const TxnShape shape = ShapeOf(txn);
  const auto is_plain = [&shape](const TxnOp& op) {
    if (std::holds_alternative<GetOp>(op) || std::holds_alternative<GetFieldsOp>(op)) return true;
    if (!shape.writes) return false;
    if (const auto* const put = std::get_if<PutOp>(&op)) return put->ttl.kind != Ttl::Kind::kKeep;
    return std::holds_alternative<DeleteOp>(op) || std::holds_alternative<VersionOp>(op) ||
           std::holds_alternative<ExpireOp>(op);
  };
  return txn.compares.empty() && (shape.is_mergeable || !shape.writes) &&
         std::ranges::all_of(txn.then, is_plain);
}

bool SuitsFallback(Txn txn) {
  for (TxnOp& op : txn.then) {
    if (!ShapeOf({{}, {op}, {}}).rewritten.empty()) op = DeleteOp{};
  }
  return IsPlainTxn(txn);
}

bool LateModel::Summary::IsOpen(std::uint32_t era) const {
  return Allows(era) ||
         std::ranges::any_of(debts, [era](const auto& debt) { return debt.first == era; });
}

// ---- other entries -------------------------------------------------------------------------------------

// The cut includes the sealed logs without listing them.
void LateModel::OnRelease(Index index, const Release& release) {
  for (const OriginEnd& end : release.seals) {
    Cursors& cursors = cursors_[{release.era, end.origin}];
    cursors.by_branch[NodeId()] = end.place;
    cursors.furthest[index] = end.place.seq;
  }
}

bool LateModel::Remembers(std::uint32_t era) const {
  if (fallback_eras_.contains(era) || now_.IsOpen(era)) return true;
  const auto later_closed = std::count_if(eventual_eras_.upper_bound(era), eventual_eras_.end(),
                                          [this](std::uint32_t one) { return !now_.IsOpen(one); });
  return stored_cuts_.contains(era) && std::cmp_less(later_closed, limits_.max_late_eras);
}

void LateModel::OnComplete(Index index, const ModeState& ending, const SwitchStep& step) {
  eventual_eras_.insert(ending.era);
  if (step.stores_cut) stored_cuts_.insert(ending.era);
  if (step.stores_cut || !ending.absent.empty()) {
    for (const OriginEnd& end : step.ends)
      cursors_[{ending.era, end.origin}].by_branch[NodeId()] = end.place;
    for (const OriginAt& last : step.upto.origins())
      cursors_[{ending.era, last.origin}].furthest[index] = last.seq;
  }
  if (!ending.absent.empty()) {
    SetDebtors(index, ending.era, ending.absent);
    events_.push_back({Event::Kind::kLeftOut, index, ending.era});
    summaries_[index] = now_;
  }
  OnRangeDeleted(std::exchange(collected_, {}));
}

void LateModel::OnRebase(const EraOutcome& merged) {
  if (!now_.is_open()) return;
  for (const ReplyRow& row : merged.rows) {
    if (!merged.written.contains(row.key)) continue;
    const auto refreshed = merged.refreshed.find(row.key);
    const Rank rank{row.version,
                    refreshed == merged.refreshed.end() ? Version() : refreshed->second};
    if (!merged.collected.contains(row.key))
      SetLastWrite(row.key, {rank, row.version,
                             eventual_eras_.contains(row.version.era) ? row.version : Version(),
                             !row.value});
    touches_[row.key].push_back({Touch::Kind::kEventual, rank.first});
    touches_[row.key].push_back({Touch::Kind::kEventual, rank.second});
  }
}

void LateModel::OnCollect(const Version& upto, bool is_remembered) {
  if (is_remembered) collected_ = std::max(collected_, upto);
  OnRangeDeleted(upto);
}

void LateModel::SetLastWrite(const std::string& key, const LastWrite& write) {
  if (!write.is_delete) {
    last_puts_[key] = write;
    return;
  }
  last_puts_.erase(key);
  if (LastWrite& highest = deletes_[key]; highest.rank < write.rank) highest = write;
}

void LateModel::OnWrite(const std::string& key, const Version& version, bool is_delete,
                        const std::optional<Submitter>& of_plain_write, const Version& refreshed) {
  if (!now_.is_open()) return;
  Rank rank{{version.era, version.ord, is_delete ? std::uint16_t{0} : version.origin}, {}};
  if (of_plain_write)
    rank.second = {version.era, of_plain_write->last_fallback.value(),
                   of_plain_write->origin.value()};
  Version foreign = refreshed;
  if (const auto put = last_puts_.find(key); put != last_puts_.end() && refreshed != Version()) {
    const auto& [value, by] = put->second.rank;
    if (by.era == version.era && by.origin == rank.second.origin && value.era == version.era &&
        value.origin != kRefreshOrigin)
      foreign = put->second.foreign;
  }
  SetLastWrite(key, {rank, version, {}, is_delete, false, foreign});
  touches_[key].push_back({is_delete                ? Touch::Kind::kDelete
                           : refreshed == Version() ? Touch::Kind::kPut
                                                    : Touch::Kind::kRefresh,
                           version});
  if (is_delete) deleted_[of_plain_write ? 1 : 0][key] = rank;
}

// An expiry is forgotten with its set of markers.
void LateModel::OnExpiredRowRemoved(const std::string& key, bool has_expiry_markers) {
  const auto last = last_puts_.find(key);
  if (last == last_puts_.end()) return;
  const Rank rank = last->second.rank;
  if (!has_expiry_markers) return AddMarker(key, rank);
  if (rank <= floor_) return;
  for (const auto& [former_key, former_rank] : expiry_markers_.Add(key, rank, limits_)) {
    const auto former = last_puts_.find(former_key);
    if (former != last_puts_.end() && former->second.rank == former_rank)
      forgotten_.insert(last_puts_.extract(former).key());
  }
}

void LateModel::EndEntry() {
  for (auto& deleted : deleted_) {
    for (const auto& [key, rank] : std::exchange(deleted, {})) AddMarker(key, rank);
  }
}

void LateModel::AddMarker(const std::string& key, const Rank& rank) {
  if (rank > floor_) KeepMarker(key, rank);
}

void LateModel::KeepMarker(const std::string& key, const Rank& rank) {
  for (const auto& dropped : delete_markers_.Add(key, rank, limits_))
    floor_ = std::max(floor_, dropped.second);
}

// Scenarios allow only a limit of one byte, or the default, which no run reaches.
LateModel::MarkerSets::Set LateModel::MarkerSets::Add(const std::string& key, const Rank& rank,
                                                      const KvLimits& limits) {
  const Set& holder = current.contains(key) ? current : old;
  if (const auto found = holder.find(key); found != holder.end() && rank <= found->second)
    return {};
  current[key] = rank;
  if (current.size() < limits.max_markers && limits.max_marker_bytes > 1) return {};
  return std::exchange(old, std::exchange(current, {}));
}

void LateModel::OnRangeDeleted(const Version& version) {
  if (now_.is_open()) floor_ = std::max(floor_, Rank{version, {}});
}

// ---- debts, the policy and the list --------------------------------------------------------------------

void LateModel::Apply(const Context& context, std::string_view payload) {
  const std::optional<LateEntry> entry = DecodeLateEntry(payload);
  statuses_[context.index] =
      entry ? std::visit([&](const auto& one) { return this->Run(context, one); }, *entry)
            : LateStatus::kMalformed;
  summaries_[context.index] = now_;
  if (now_.is_open()) return;
  last_puts_.clear();
  deletes_.clear();
  delete_markers_ = expiry_markers_ = {};
}

void LateModel::SetDebtors(Index index, std::uint32_t era, const NodeSet& nodes) {
  std::erase_if(now_.debts, [era](const auto& debt) { return debt.first == era; });
  for (const NodeId node : nodes) now_.debts.emplace(era, node);
  owed_since_[era] = index;
}

LateStatus LateModel::Run(const Context& context, const SettleDebt& settle) {
  if (!now_.debts.contains({settle.era, settle.node})) return LateStatus::kDone;
  if (settle.since != owed_since_.at(settle.era)) return LateStatus::kChanged;
  now_.debts.erase({settle.era, settle.node});
  events_.push_back({Event::Kind::kSettled, context.index, settle.era, settle.node});
  return LateStatus::kDone;
}

LateStatus LateModel::Run(const Context& context, const CancelDebts& cancel) {
  for (const auto& [era, since] : owed_since_) Run(context, SettleDebt{era, cancel.node, since});
  return LateStatus::kDone;
}

LateStatus LateModel::Run(const Context& context, const SetFallback& set) {
  const std::uint32_t era = context.mode.era;
  if (set.follows + 1 == policy_changes_ && set.policy == now_.policy) return LateStatus::kDone;
  if (set.follows != policy_changes_) return LateStatus::kChanged;
  if (set.policy.is_allowed) {
    if (context.mode.mode == Mode::kEventual) return LateStatus::kNotStrong;
    if (context.has_history) return LateStatus::kHasHistory;
    if (IsFull()) return LateStatus::kFull;
    if (!now_.is_open()) floor_ = {{era, context.index.value(), 0}, {}};
    fallback_eras_.insert(era);
    events_.push_back({Event::Kind::kAllowed, context.index, era});
  }
  if (set.policy.is_allowed || now_.policy.is_allowed)
    SetDebtors(context.index, era, set.policy.is_allowed ? NodeSet() : set.members);
  now_.policy = set.policy;
  now_.policy_era = era;
  leaving_.clear();
  ++policy_changes_;
  return LateStatus::kDone;
}

LateStatus LateModel::Run(const Context& context, const SetLeaving& leaving) {
  if (now_.policy.is_allowed && std::exchange(leaving_, leaving.nodes) != leaving.nodes)
    SetDebtors(context.index, context.mode.era, leaving_);
  return LateStatus::kDone;
}

LateStatus LateModel::Run(const Context& context, const ClearLateList& clear) {
  if (clear.listed != now_.listed) return LateStatus::kChanged;
  for (Record& record : records_) record.cleared = record.cleared.value_or(context.index);
  in_list_.clear();
  return LateStatus::kDone;
}

void LateModel::AddRecord(Index index, const Version& made, const KeyWrite& write) {
  if (!in_list_.emplace(made, write.key).second) return;
  records_.push_back({index, std::nullopt, {{made, write.key}, write}});
  ++now_.listed;
}

// ---- late writes ---------------------------------------------------------------------------------------

LateStatus LateModel::Run(const Context& context, const LateWrites& late) {
  const bool was_open = owed_since_.contains(late.era) || Remembers(late.era);
  if (!now_.IsOpen(late.era) && (late.branch == NodeId() || !was_open)) return LateStatus::kNotOpen;
  if (late.follows != cursors_[{late.era, late.origin}].by_branch[late.branch])
    return LateStatus::kChanged;
  std::vector<OriginPlace> places = {late.follows};
  for (const OriginEntry& entry : late.entries) {
    const OriginSeq seq = Next(places.back().seq);
    places.push_back({seq, entry.stamp, ChainOf(places.back().chain, seq, entry)});
  }
  OriginAt dot{late.origin, OriginSeq(late.end.seq.value() - late.entries.size())};
  if (late.lost > 0)
    events_.push_back({Event::Kind::kSkipped, context.index, late.era, late.branch, dot});
  displaced_bytes_ = 0;
  std::size_t done = 0;
  for (; done < late.entries.size(); ++done) {
    if (displaced_bytes_ > limits_.max_displaced_bytes && places.back() == late.end) break;
    dot.seq = Next(dot.seq);
    Event event{Event::Kind::kDecided, context.index, late.era,
                late.branch,           dot,           late.entries[done]};
    event.is_version7 = late.is_version7;
    EventualWrites writes;
    DecodeWrites(event.entry.payload.bytes(), writes);
    for (const EventualWrite& write : writes) {
      const Stamp stamp = late.is_version7 && fallback_eras_.contains(late.era)
                              ? StampOfFallback(write, event.entry.stamp)
                              : event.entry.stamp;
      Judge(context, {late.era, stamp.value(), late.origin.origin.value()}, write, event);
    }
    if (!event.changes.empty()) event.revision = context.store(event.changes);
    events_.push_back(std::move(event));
  }
  MoveCursor(context.index, late, done == late.entries.size() ? late.end : places[done]);
  return LateStatus::kDone;
}

void LateModel::MoveCursor(Index index, const LateWrites& late, const OriginPlace& to) {
  Cursors& cursors = cursors_[{late.era, late.origin}];
  cursors.by_branch[late.branch] = to;
  if (to.seq > cursors.furthest.rbegin()->second) cursors.furthest[index] = to.seq;
}

LateModel::LastWrite LateModel::LastWriteOf(const std::string& key,
                                            const std::optional<ModelRow>& row) const {
  LastWrite last{{row ? row->version : Version(), {}}, {}};
  if (const auto put = last_puts_.find(key); put != last_puts_.end()) last = put->second;
  const auto erase = deletes_.find(key);
  return !row && erase != deletes_.end() && erase->second.rank >= last.rank ? erase->second : last;
}

Version LateModel::JustAfter(const Version& value) const {
  if (eventual_eras_.contains(value.era) || value.origin == kBaseOrigin) return value;
  return {value.era, value.ord, kRefreshOrigin};
}

void LateModel::Judge(const Context& context, const Version& made, const EventualWrite& write,
                      Event& event) {
  KeyWrite own = KeyWriteOf(write);
  const Version here{context.mode.era, context.index.value(), 0};
  const bool is_fallback = fallback_eras_.contains(made.era);
  if (context.mode.mode != Mode::kStrong || !now_.IsOpen(made.era) ||
      (is_fallback && write.replaced >= here))
    return AddRecord(context.index, made, own);
  const bool sets_only_ttl = is_fallback && write.is_refresh;
  Rank rank{made, {}};
  if (is_fallback) rank = {sets_only_ttl ? JustAfter(write.value_version) : write.replaced, made};
  if (!is_fallback && write.is_refresh) rank = {write.value_version, made};
  const std::optional<ModelRow> row = context.row(own.key);
  LastWrite last = LastWriteOf(own.key, row);
  bool wins = false;
  if (!row && last.rank <= floor_) {
    const bool is_deleted_unseen = sets_only_ttl && last.is_delete && last.is_marked &&
                                   last.stored > write.replaced && delete_markers_.Has(own.key);
    last = {};
    Rank dated = is_fallback ? Rank{write.replaced, made} : rank;
    if (!is_fallback && event.is_version7 &&
        (floor_.first.era != made.era || floor_.first.origin == kBaseOrigin))
      dated = {made, {}};
    wins = dated > floor_ && !is_deleted_unseen;
  } else {
    const Version& by = last.rank.second;
    const bool is_own =
        event.is_version7 && is_fallback && by.era == made.era && by.origin == made.origin;
    if (rank == last.rank || (is_own && by == made && last.is_late)) return;
    if (is_own && by < made && last.foreign < write.replaced) {
      const Version& earlier = last.rank.first;
      rank.first =
          std::max(rank.first, sets_only_ttl ? JustAfter(earlier)
                                             : Version{earlier.era, earlier.ord, kBaseOrigin});
    }
    wins = rank > last.rank && !(sets_only_ttl && last.is_delete && last.stored > write.replaced);
  }
  if (!wins || (write.is_refresh && !row && !event.is_version7)) {
    event.losers.insert(own.key);
    return AddRecord(context.index, made, own);
  }
  if (sets_only_ttl) {
    if (row) own.value = row->value;
  } else if (row && !HadSeen(made, write, last)) {
    AddRecord(context.index, last.made, {own.key, row->value, row->expiry_ms});
    displaced_bytes_ += row->value.size();
  } else if (last.is_delete && !HadSeen(made, write, last)) {
    AddRecord(context.index, last.made, {own.key});
  }
  Version writer = made;
  if (write.is_refresh) writer = eventual_eras_.contains(rank.first.era) ? rank.first : Version();
  const bool is_marked = !own.value && (event.is_version7 || rank > floor_);
  SetLastWrite(own.key, {rank, here, writer, !own.value, true, {}, is_marked});
  if (is_marked) KeepMarker(own.key, rank);
  ++now_.applied;
  if (own.value || row) event.changes.push_back(std::move(own));
}

// Requires: the write outranks `last`.
bool LateModel::HadSeen(const Version& made, const EventualWrite& write,
                        const LastWrite& last) const {
  const Version& value = write.is_refresh ? write.value_version : made;
  if (last.made == Version() || last.made.origin == value.origin) return true;
  if (fallback_eras_.contains(made.era)) return last.stored < write.replaced;
  return last.stored.era < made.era ||
         (last.made.era == value.era && NamesAncestor(write, last.made));
}

// ---- questions -----------------------------------------------------------------------------------------

bool LateModel::IsFull() const {
  std::set<std::uint32_t> eras;
  for (const auto& debt : now_.debts) eras.insert(debt.first);
  // Scenarios allow only the default size of the list, which no run reaches, or less than any record.
  return eras.size() >= limits_.max_late_eras ||
         (!in_list_.empty() && limits_.max_late_list_bytes == 1);
}

bool LateModel::IsOvertaken(std::uint32_t era, const Submitter& submitter) const {
  std::size_t logs = 0;
  for (const auto& [key, cursors] : cursors_) {
    const auto shared = cursors.by_branch.find(NodeId());
    if (key.first != era || key.second.origin != submitter.origin ||
        shared == cursors.by_branch.end())
      continue;
    if (shared->second.stamp > submitter.last_fallback) return true;
    if (shared->second != OriginPlace()) ++logs;
  }
  return !submitter.is_version8 && logs > limits_.max_fallback_cursors &&
         submitter.last_fallback != Stamp(std::numeric_limits<std::uint64_t>::max());
}

bool LateModel::HasEntryBetween(Index after, Index upto) const {
  const auto next = summaries_.upper_bound(after);
  return next != summaries_.end() && next->first <= upto;
}

std::optional<LateStatus> LateModel::StatusAt(Index index) const {
  const auto found = statuses_.find(index);
  return found == statuses_.end() ? std::nullopt : std::optional(found->second);
}

LateModel::List LateModel::ListAt(Index index) const {
  List list;
  for (const Record& record : records_) {
    if (record.listed <= index && index < record.cleared.value_or(Next(index)))
      list.insert(record.write);
  }
  return list;
}

OriginSeq LateModel::CursorAt(std::uint32_t era, WriterId origin, Index index) const {
  const auto found = cursors_.find({era, origin});
  return found == cursors_.end() ? OriginSeq()
                                 : std::prev(found->second.furthest.upper_bound(index))->second;
}

std::optional<Index> LateModel::DecidedAt(std::uint32_t era, OriginAt dot) const {
  const auto found = cursors_.find({era, dot.origin});
  if (found == cursors_.end()) return std::nullopt;
  for (const auto& [index, seq] : found->second.furthest) {
    if (seq >= dot.seq) return index;
  }
  return std::nullopt;
}

}  // namespace quorate::sim
