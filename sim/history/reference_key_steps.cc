// What the steps of a history request that work on keys must do, on a plain copy of the keys.
#include <algorithm>
#include <tuple>

#include "sim/history/reference_history.h"

namespace quorate::sim {
namespace {

// Multiples of a transaction's byte limit, from evaluator.h and request.h.
constexpr std::size_t kVisitedBytesFactor = 8;
constexpr std::size_t kReturnedBytesFactor = 2;
constexpr std::size_t kLeasedBytesFactor = 4;

// A text or a number.
std::pair<std::string_view, std::int64_t> AttributeOf(const history::KeyValue& row,
                                                      history::Attribute attribute) {
  using enum history::Attribute;
  if (attribute == kKey) return {row.key, 0};
  if (attribute == kValue) return {row.value, 0};
  if (attribute == kWrites) return {"", row.writes};
  if (attribute == kLease) return {"", row.lease};
  return {"", attribute == kCreated ? row.created : row.modified};
}

bool RowSatisfies(const history::KeyValue& row, const history::Compare& compare) {
  const std::string text(compare.value);
  const history::KeyValue operand{text,           text,           compare.number,
                                  compare.number, compare.number, compare.number};
  const auto has = AttributeOf(row, compare.attribute);
  const auto wanted = AttributeOf(operand, compare.attribute);
  if (compare.relation == TxnCompare::Relation::kLess) return has < wanted;
  if (compare.relation == TxnCompare::Relation::kGreater) return has > wanted;
  return (has == wanted) == (compare.relation == TxnCompare::Relation::kEqual);
}

history::StepResult SelectRows(const history::Read& read, std::vector<history::KeyValue> rows) {
  history::StepResult result{.number = std::ssize(rows)};
  if (read.count_only) return result;
  const bool has_filters = read.min_modified != 0 || read.max_modified != 0 ||
                           read.min_created != 0 || read.max_created != 0;
  const auto limit = static_cast<std::size_t>(read.limit > 0 ? read.limit : result.number);
  if (read.order == history::Order::kNone && !has_filters && rows.size() > limit)
    rows.resize(limit + 1);
  std::erase_if(rows, [&read](const history::KeyValue& row) {
    return row.modified < read.min_modified || row.created < read.min_created ||
           (read.max_modified != 0 && row.modified > read.max_modified) ||
           (read.max_created != 0 && row.created > read.max_created);
  });
  std::stable_sort(rows.begin(), rows.end(), [&read](const auto& a, const auto& b) {
    return read.order == history::Order::kDescending
               ? AttributeOf(b, read.sort_by) < AttributeOf(a, read.sort_by)
               : AttributeOf(a, read.sort_by) < AttributeOf(b, read.sort_by);
  });
  result.flag = rows.size() > limit;
  if (result.flag) rows.resize(limit);
  for (history::KeyValue& row : rows) {
    if (read.keys_only) row.value.clear();
  }
  result.rows = std::move(rows);
  return result;
}

class KeyStepsRun {
 public:
  KeyStepsRun(const TxnRules& rules, const HistoryState& state,
              const std::map<std::int64_t, ModelRevision>& revisions)
      : rules_(rules), state_(state), revisions_(revisions), rows_(*state.rows) {}

  ModelRequest Run(const history::Steps& steps) && {
    Flatten(steps, 0, steps.size());
    if (IsTooBig()) return {.is_too_big = true};
    if (const history::Status status = Refusal(steps.size() == 1); status != history::Status::kOk)
      return {{status}};
    for (const auto& [step, holds] : chosen_) {
      history::StepResult result{.flag = holds};
      if (const auto* const read = std::get_if<history::Read>(step)) result = Do(*read);
      if (const auto* const write = std::get_if<history::Write>(step)) result = Do(*write);
      if (const auto* const erase = std::get_if<history::Erase>(step)) result = Do(*erase);
      result.revision = state_.revision + (done_.writes.empty() ? 0 : 1);
      for (const history::KeyValue& row : result.rows)
        done_.bytes_returned += row.key.size() + row.value.size();
      done_.result.steps.push_back(std::move(result));
    }
    if (IsTooBig() && !rules_.is_query) return {.is_too_big = true};
    return std::move(done_);
  }

 private:
  void Flatten(const history::Steps& steps, std::size_t at, std::size_t end) {
    while (at < end) {
      const auto* const branch = std::get_if<history::If>(&steps[at]);
      chosen_.emplace_back(&steps[at++], branch != nullptr);
      if (branch == nullptr) continue;
      const std::size_t then = at + branch->compares;
      const std::size_t otherwise = then + branch->then_steps;
      for (; at < then; ++at) {
        if (!Holds(std::get<history::Compare>(steps[at]))) chosen_.back().second = false;
      }
      at = otherwise + branch->else_steps;
      if (chosen_.back().second) {
        Flatten(steps, then, otherwise);
      } else {
        Flatten(steps, otherwise, at);
      }
    }
  }

  bool Holds(const history::Compare& compare) {
    const std::vector<history::KeyValue> rows = Visit(*state_.rows, compare.keys);
    if (rows.empty())
      return compare.attribute != history::Attribute::kValue && RowSatisfies({}, compare);
    return std::ranges::all_of(rows, [&](const auto& row) { return RowSatisfies(row, compare); });
  }

  history::Status Refusal(bool is_lone) const {
    for (const auto& one : chosen_) {
      const auto* const write = std::get_if<history::Write>(one.first);
      if (write == nullptr) continue;
      const bool lacks_key =
          (write->keeps_value || write->keeps_lease) && !rows_.contains(write->key);
      const history::Status of_lease = RefusalOfLease(*write);
      if (of_lease != history::Status::kOk && (is_lone || !lacks_key)) return of_lease;
      if (lacks_key) return history::Status::kKeyNotFound;
    }
    for (const auto& one : chosen_) {
      const auto* const read = std::get_if<history::Read>(one.first);
      if (read == nullptr || read->revision <= 0) continue;
      if (read->revision > state_.revision) return history::Status::kFutureRevision;
      if (read->revision < state_.floor) return history::Status::kCompacted;
    }
    return history::Status::kOk;
  }

  history::Status RefusalOfLease(const history::Write& write) const {
    const std::int64_t id = write.keeps_lease ? RowOr(write.key).lease : write.lease;
    if (id == 0) return history::Status::kOk;
    return LeaseRefusal(state_, id, write.key, rules_.sizes);
  }

  history::StepResult Do(const history::Read& read) {
    const KeyValues& rows = read.revision > 0 ? *revisions_.at(read.revision).rows : rows_;
    return SelectRows(read, Visit(rows, read.keys));
  }

  history::StepResult Do(const history::Write& write) {
    history::StepResult result;
    history::KeyValue row = RowOr(write.key);
    if (write.returns_previous && row.writes > 0) result.rows.push_back(row);
    row.key = write.key;
    row.modified = state_.revision + 1;
    if (row.writes++ == 0) row.created = row.modified;
    if (!write.keeps_value) row.value = write.value;
    // The value is needed only if an earlier step has deleted the key.
    if (write.keeps_value && row.writes == 1) row.value = write.value;
    if (!write.keeps_lease) row.lease = write.lease;
    row.version = rules_.version;
    row.expiry_ms = 0;
    Set(row.key, row);
    return result;
  }

  history::StepResult Do(const history::Erase& erase) {
    std::vector<history::KeyValue> rows = Visit(rows_, erase.keys);
    for (const history::KeyValue& row : rows) Set(row.key, std::nullopt);
    history::StepResult result{.number = std::ssize(rows)};
    if (erase.returns_previous) result.rows = std::move(rows);
    return result;
  }

  void Set(const std::string& key, const std::optional<history::KeyValue>& row) {
    rows_.erase(key);
    if (row) rows_[key] = *row;
    for (auto& [written, last] : done_.writes) {
      if (written != key) continue;
      last = row;
      return;
    }
    done_.writes.emplace_back(key, row);
  }

  // All numbers of an absent key are 0.
  history::KeyValue RowOr(std::string_view key) const {
    const auto row = rows_.find(key);
    return row == rows_.end() ? history::KeyValue{} : row->second;
  }

  std::vector<history::KeyValue> Visit(const KeyValues& rows, const history::KeyRange& keys) {
    std::vector<history::KeyValue> found;
    for (const auto& [key, row] : rows) {
      if (!IsInRange(keys, key)) continue;
      found.push_back(row);
      ++visited_;
      visited_bytes_ += row.value.size();
    }
    return found;
  }

  bool IsTooBig() const {
    const std::size_t bytes = rules_.sizes.max_batch_bytes;
    return visited_ > rules_.sizes.max_batch_operations ||
           visited_bytes_ > kVisitedBytesFactor * bytes ||
           rules_.bytes_returned + done_.bytes_returned > kReturnedBytesFactor * bytes;
  }

  const TxnRules& rules_;
  const HistoryState& state_;
  const std::map<std::int64_t, ModelRevision>& revisions_;
  KeyValues rows_;
  std::vector<std::pair<const history::Step*, bool>> chosen_;  // and whether an `If` holds
  ModelRequest done_;
  std::size_t visited_ = 0;
  std::size_t visited_bytes_ = 0;
};

}  // namespace

history::Status LeaseRefusal(const HistoryState& state, std::int64_t lease, std::string_view key,
                             const SizeLimits& sizes) {
  if (!state.leases.contains(lease)) return history::Status::kLeaseNotFound;
  const auto& attached = state.leases.at(lease).attached;
  std::size_t bytes = 0;
  for (const auto& one : attached) bytes += one.second;
  const bool has_space = bytes < kLeasedBytesFactor * sizes.max_batch_bytes &&
                         (attached.size() < sizes.max_batch_operations || attached.contains(key));
  return has_space ? history::Status::kOk : history::Status::kLeaseFull;
}

ModelRequest RunKeySteps(const history::Steps& steps, const TxnRules& rules,
                         const HistoryState& state,
                         const std::map<std::int64_t, ModelRevision>& revisions) {
  return KeyStepsRun(rules, state, revisions).Run(steps);
}

}  // namespace quorate::sim
