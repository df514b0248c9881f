#include "sim/history/reference_history.h"

#include <algorithm>
#include <utility>

#include "engine/base/check.h"

namespace quorate::sim {
namespace {

using HistoryStatus = history::Status;

bool IsKeyStep(const history::Step& step) {
  return std::holds_alternative<history::If>(step) || std::holds_alternative<history::Read>(step) ||
         std::holds_alternative<history::Write>(step) ||
         std::holds_alternative<history::Erase>(step);
}

// A write in an eventual era takes a key from its lease, which still lists it.
std::vector<std::string> KeysOfLease(const HistoryState& state, std::int64_t lease) {
  std::vector<std::string> keys;
  for (const auto& [key, row] : *state.rows) {
    if (row.lease == lease) keys.push_back(key);
  }
  return keys;
}

HistoryStatus ReadLeases(const history::Step& step, const HistoryState& state,
                         history::StepResult& result) {
  const auto* const inspect = std::get_if<history::InspectLease>(&step);
  if (inspect == nullptr) {
    REQUIRE(std::holds_alternative<history::ListLeases>(step));
    for (const auto& one : state.leases) result.leases.push_back(one.first);
    std::stable_partition(result.leases.begin(), result.leases.end(),
                          [](std::int64_t id) { return id >= 0; });
    return HistoryStatus::kOk;
  }
  const auto lease = state.leases.find(inspect->lease);
  if (lease == state.leases.end()) return HistoryStatus::kLeaseNotFound;
  result.ttl_ms = lease->second.ttl_ms;
  result.number = static_cast<std::int64_t>(lease->second.renewed_ms);
  if (!inspect->with_keys) return HistoryStatus::kOk;
  for (const std::string& key : KeysOfLease(state, inspect->lease)) result.rows.push_back({key});
  return HistoryStatus::kOk;
}

bool ExceedsRetention(std::uint64_t amount, std::uint64_t limit) {
  return limit != 0 && amount > limit + limit / 16;
}

}  // namespace

bool IsInRange(const history::KeyRange& keys, std::string_view key) {
  if (keys.end.empty()) return key == keys.key;
  return keys.key <= key && (key < keys.end || keys.end == history::kNoUpperBound);
}

// ---- requests ------------------------------------------------------------------------------------------

ModelRequest HistoryModel::Answer(const history::Steps& steps, const TxnRules& rules,
                                  Index at) const {
  const HistoryState& state = std::prev(states_.upper_bound(at))->second;
  if (!state.is_on()) return {{HistoryStatus::kNoHistory}};
  if (IsKeyStep(steps.front())) return RunKeySteps(steps, rules, state, revisions_);
  history::StepResult result{.revision = state.revision};
  const HistoryStatus status = ReadLeases(steps.front(), state, result);
  if (status != HistoryStatus::kOk) return {{status}};
  return {{status, {std::move(result)}}};
}

ModelRequest HistoryModel::Run(const history::Steps& steps, const TxnRules& rules,
                               std::int64_t revision) {
  if (const auto* const configure = std::get_if<history::Configure>(steps.data())) {
    Configure(*configure, revision);
    return {{HistoryStatus::kOk, {{.revision = now_.revision}}}};
  }
  if (!now_.is_configured) return {{HistoryStatus::kNoHistory}};
  if (IsKeyStep(steps.front())) return RunKeySteps(steps, rules, now_, revisions_);
  has_changed_ = true;
  ModelRequest done;
  done.result.steps.emplace_back();
  const HistoryStatus status = RunLone(steps.front(), rules, done);
  if (status != HistoryStatus::kOk) return {{status}};
  done.result.steps.front().revision = now_.revision + (done.writes.empty() ? 0 : 1);
  return done;
}

HistoryStatus HistoryModel::RunLone(const history::Step& step, const TxnRules& rules,
                                    ModelRequest& done) {
  history::StepResult& result = done.result.steps.front();
  if (const auto* const compact = std::get_if<history::Compact>(&step)) {
    if (compact->revision <= now_.floor) return HistoryStatus::kCompacted;
    if (compact->revision > now_.revision) return HistoryStatus::kFutureRevision;
    now_.floor = compact->revision;
  } else if (const auto* const trim = std::get_if<history::Trim>(&step)) {
    result.number = Trim(trim->max_changes);
  } else if (const auto* const start = std::get_if<history::StartSpans>(&step)) {
    if (span_starts_.empty()) {
      span_starts_ = {now_.revision + 1};
      min_span_changes_ = start->min_changes;
    }
  } else if (const auto* const grant = std::get_if<history::Grant>(&step)) {
    return Grant(*grant, rules.clock, result);
  } else if (const auto* const renew = std::get_if<history::Renew>(&step)) {
    if (!now_.leases.contains(renew->lease)) return HistoryStatus::kLeaseNotFound;
    Renew(renew->lease, rules.clock);
    result.ttl_ms = now_.leases.at(renew->lease).ttl_ms;
  } else if (const auto* const revoke = std::get_if<history::Revoke>(&step)) {
    if (!now_.leases.contains(revoke->lease)) return HistoryStatus::kLeaseNotFound;
    Revoke(revoke->lease, done);
  } else if (const auto* const age = std::get_if<history::Age>(&step)) {
    const auto lease = now_.leases.find(age->lease);
    if (lease == now_.leases.end() || lease->second.serial != age->serial)
      return HistoryStatus::kOk;
    unsealed_events_.push_back({age->lease, age->elapsed_ms});
    if (age->elapsed_ms >= lease->second.ttl_ms) Revoke(age->lease, done);
  } else {
    return ReadLeases(step, now_, result);
  }
  return HistoryStatus::kOk;
}

// ---- retention -----------------------------------------------------------------------------------------

void HistoryModel::Configure(const history::Configure& configure, std::int64_t revision) {
  if (configure.max_revisions >= 0)
    max_revisions_ = static_cast<std::uint64_t>(configure.max_revisions);
  if (configure.max_bytes >= 0) max_bytes_ = static_cast<std::uint64_t>(configure.max_bytes);
  const bool was_configured = std::exchange(now_.is_configured, true);
  if (configure.skip_past > 0) return RestartAfter(std::max(revision, configure.skip_past));
  if (was_configured) return;
  if (revision > 0) return RestartAfter(revision);
  now_.revision = 1;
}

void HistoryModel::RestartAfter(std::int64_t last) {
  KeyValues rows = *now_.rows;
  for (auto& [key, row] : rows) {
    if (row.modified == base_) row.created = row.modified = last + 1;
  }
  base_ = last + 1;
  now_.floor = now_.revision = last + 2;
  SetRows(std::move(rows));
}

void HistoryModel::Adopt(const ModelRows& rows, const std::set<std::string>& written) {
  KeyValues adopted;
  for (const auto& [key, row] : rows) {
    const auto known = now_.rows->find(key);
    const bool is_known =
        known != now_.rows->end() && known->second.version == row.version && !written.contains(key);
    adopted[key] =
        is_known ? known->second : history::KeyValue{key, row.value, base_,       base_,
                                                     1,   0,         row.version, row.expiry_ms};
  }
  SetRows(std::move(adopted));
}

std::uint64_t HistoryModel::BytesFrom(std::int64_t revision) const {
  std::uint64_t bytes = 0;
  for (const StoredChange& change : stored_)
    bytes += change.revision >= revision ? change.bytes : 0;
  return bytes;
}

void HistoryModel::CloseSpanIfFull(std::int64_t revision) {
  if (span_starts_.empty() || open_span_changes_ == 0) return;
  const std::int64_t start = span_starts_.back();
  const std::uint64_t bytes = BytesFrom(start);
  const std::uint64_t all_bytes =
      max_bytes_ == 0 ? std::max(stored_bytes_, limits_.unlimited_history_bytes) : max_bytes_;
  const bool is_long =
      max_revisions_ != 0 && std::cmp_greater_equal(revision - start, max_revisions_ / 20);
  if ((open_span_changes_ >= min_span_changes_ || bytes >= limits_.min_span_bytes) &&
      (start < now_.floor || is_long || bytes >= all_bytes / 20)) {
    span_starts_.push_back(revision);
    open_span_changes_ = 0;
  }
}

std::int64_t HistoryModel::DropSpans(std::uint64_t max_spans) {
  const std::int64_t before = std::ssize(stored_);
  for (; max_spans > 0 && span_starts_.size() > 1; --max_spans) {
    const std::int64_t next = span_starts_[1];
    const bool leaves_enough =
        (max_revisions_ != 0 && std::cmp_greater_equal(now_.revision - next + 1, max_revisions_)) ||
        (max_bytes_ != 0 && BytesFrom(next) >= max_bytes_);
    if (next > now_.floor && !leaves_enough) break;
    span_starts_.pop_front();
    std::erase_if(stored_, [next](const StoredChange& change) { return change.revision < next; });
    stored_bytes_ = BytesFrom(next);
    now_.floor = std::max(now_.floor, next);
  }
  return before - std::ssize(stored_);
}

std::int64_t HistoryModel::Trim(std::uint64_t max_changes) {
  std::int64_t end = now_.revision + 1;  // of the changes that it may remove one by one
  if (!span_starts_.empty() && !stored_.empty() &&
      stored_.front().revision < span_starts_.front()) {
    end = span_starts_.front();
  } else {
    if (const std::int64_t dropped = DropSpans(max_changes); dropped > 0) return dropped;
    if (span_starts_.size() > 1) end = span_starts_[1];
  }
  const std::int64_t first_retained = now_.revision + 1 - static_cast<std::int64_t>(max_revisions_);
  if (max_revisions_ != 0 && first_retained > 1) now_.floor = std::max(now_.floor, first_retained);
  std::uint64_t removed = 0;
  for (; removed < max_changes && !stored_.empty() && stored_.front().revision < end; ++removed) {
    const StoredChange oldest = stored_.front();
    if (max_bytes_ != 0 && stored_bytes_ > max_bytes_)
      now_.floor = std::clamp(oldest.revision + 1, now_.floor, now_.revision);
    if (oldest.revision >= now_.floor) break;
    stored_bytes_ -= oldest.bytes;
    stored_.pop_front();
  }
  return static_cast<std::int64_t>(removed);
}

bool HistoryModel::IsOverRetention() const {
  const std::int64_t kept = now_.revision - std::max<std::int64_t>(now_.floor, 1) + 1;
  return (!stored_.empty() && stored_.front().revision < now_.floor) ||
         ExceedsRetention(static_cast<std::uint64_t>(kept), max_revisions_) ||
         (kept > 1 && ExceedsRetention(stored_bytes_, max_bytes_));
}

// ---- leases --------------------------------------------------------------------------------------------

HistoryStatus HistoryModel::Grant(const history::Grant& grant, const TxnClock& clock,
                                  history::StepResult& result) {
  if (now_.leases.contains(grant.lease)) return HistoryStatus::kLeaseExists;
  if (now_.leases.size() >= limits_.max_leases) return HistoryStatus::kTooManyLeases;
  result.number = grant.lease;
  result.ttl_ms = grant.ttl_ms;
  // Every replica has to choose the same ID, so the choice is part of the log's meaning.
  Digest candidate = Chain({clock.now_ms}, lease_serial_);
  for (; result.number == 0 || now_.leases.contains(result.number); candidate = Chain(candidate, 1))
    result.number = static_cast<std::int64_t>(candidate.value / 2);
  now_.leases[result.number].ttl_ms = grant.ttl_ms;
  Renew(result.number, clock);
  return HistoryStatus::kOk;
}

void HistoryModel::Renew(std::int64_t lease, const TxnClock& clock) {
  now_.leases.at(lease).serial = ++lease_serial_;
  now_.leases.at(lease).renewed_ms = clock.now_ms;
  unsealed_events_.push_back({lease});
}

void HistoryModel::Revoke(std::int64_t lease, ModelRequest& done) {
  for (const std::string& key : KeysOfLease(now_, lease))
    done.writes.emplace_back(key, std::nullopt);
  done.result.steps.front().number = std::ssize(done.writes);
  now_.leases.erase(lease);
}

// ---- revisions -----------------------------------------------------------------------------------------

void HistoryModel::Record(const KeyWrites& writes) {
  staged_.clear();
  if (!writes.empty()) AddRevision(writes, true);
}

void HistoryModel::Stage(const std::string& key, const std::optional<ModelRow>& row) {
  if (now_.is_configured) staged_[key] = row;
}

void HistoryModel::RecordStaged(std::int64_t revision) {
  std::map<std::string, std::int64_t> leases = std::exchange(staged_leases_, {});
  if (!now_.is_configured || revision == now_.revision) return staged_.clear();
  REQUIRE(revision == now_.revision + 1);
  KeyWrites writes;
  for (const auto& [key, row] : std::exchange(staged_, {})) {
    std::optional<history::KeyValue>& written = writes.emplace_back(key, std::nullopt).second;
    if (!row) continue;
    written = {key, row->value, revision, revision, 1, leases[key], row->version, row->expiry_ms};
    if (const auto before = now_.rows->find(key); before != now_.rows->end()) {
      written->created = before->second.created;
      written->writes = before->second.writes + 1;
    }
  }
  AddRevision(writes, false);
}

void HistoryModel::AddRevision(const KeyWrites& writes, bool is_ordered) {
  const std::int64_t revision = ++now_.revision;
  ModelRevision& added = revisions_[revision];
  added.is_ordered = is_ordered;
  KeyValues rows = *now_.rows;
  for (const auto& [key, row] : writes) {
    history::Change change{revision, !row, row.value_or(history::KeyValue{key, "", 0, revision})};
    if (auto before = rows.extract(key)) change.previous = std::move(before.mapped());
    if (!row && !change.previous) continue;
    const history::KeyValue previous = change.previous.value_or(history::KeyValue{});
    if (now_.leases.contains(previous.lease)) now_.leases.at(previous.lease).attached.erase(key);
    if (row) rows[key] = *row;
    if (row && now_.leases.contains(row->lease))
      now_.leases.at(row->lease).attached[key] = key.size() + row->value.size();
    if (added.changes.empty()) CloseSpanIfFull(revision);
    if (!span_starts_.empty()) ++open_span_changes_;
    stored_.push_back({revision, key.size() + previous.value.size() + history::kBytesPerChange});
    stored_bytes_ += stored_.back().bytes;
    added.changes.push_back(std::move(change));
  }
  SetRows(std::move(rows));
}

void HistoryModel::SetRows(KeyValues rows) {
  now_.rows = std::make_shared<const KeyValues>(std::move(rows));
  revisions_[now_.revision].rows = now_.rows;
  has_changed_ = true;
}

void HistoryModel::Seal(Index index, bool is_eventual) {
  lease_events_ = std::exchange(unsealed_events_, {});
  has_changed_ |= std::exchange(now_.is_eventual, is_eventual) != is_eventual;
  if (std::exchange(has_changed_, false)) states_[index] = now_;
}

void HistoryModel::Forget(Index horizon) {
  states_.erase(states_.begin(), std::prev(states_.upper_bound(horizon)));
}

}  // namespace quorate::sim
