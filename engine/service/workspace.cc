#include "engine/service/workspace.h"

#include <algorithm>
#include <utility>

namespace quorate::service {
namespace {

constexpr std::size_t kBytesPerCopiedRow = 128;
// Without writes, the rows need not fit into the compares of one transaction.
constexpr std::size_t kReaderRowsFactor = 4;

std::size_t MaxCopiedBytes(const SizeLimits& sizes) {
  return kTxnReadFactor * sizes.max_batch_bytes + kBytesPerCopiedRow * sizes.max_batch_operations;
}

// An empty bound is no bound.
bool IsBelowBound(std::string_view key, std::string_view bound) {
  return bound.empty() || key < bound;
}

}  // namespace

Workspace::Workspace(const Host& host, GroupId group, const TxnClock& clock, const KvLimits& limits)
    : view_(host, group), context_(ContextOf(clock, kWritten, limits.txn_sizes(), limits)) {}

// ---- running -------------------------------------------------------------------------------------------

TxnResult Workspace::Execute(const Txn& txn) {
  CheckTime();
  if (has_failed() || Summarize(txn).Exceeds(context_.sizes) ||
      !Evaluate(txn, context_, *this, effect_).ok()) {
    effect_.Reset(ReplyStatus::kTooBig);
    return {.status = ReplyStatus::kTooBig};
  }
  for (auto& [key, write] : effect_.writes) {
    if (!write.computed) write.computed = write.value_or_placeholder();
    SetWritten(key, Content{std::move(write.computed), write.expiry_ms});
  }
  effect_.Commit(StoredAs::kValueOrPlaceholder, context_.sizes);
  if (effect_.deletes_range && view_.meta().late.is_open() &&
      std::ranges::count(range_deleters_, procedure_) == 0)
    range_deleters_.push_back(procedure_);
  const auto is_count = [](const TxnOp& op) { return std::holds_alternative<CountOp>(op); };
  used_.covers_all_keys |= std::ranges::any_of(txn.then, is_count);
  has_counted_ |= std::ranges::any_of(txn.then, is_count);
  // A commit compares a count by visiting every row.
  const std::size_t compared = std::max<std::size_t>(rows_.size() + ranges_.size(),
                                                     has_counted_ ? view_.meta().row_count : 0);
  const std::size_t written_bytes = written_bytes_ + effect_.open.withheld_bytes();
  if (written_bytes > context_.sizes.max_batch_bytes ||
      (written_bytes > 0 && compared > context_.sizes.max_batch_operations))
    Fail(Fault::kTooBig);
  return std::exchange(effect_.result, {});
}

std::optional<Duration> Workspace::TimeLeft() const {
  return deadline_ ? std::optional(*deadline_ - environment_->Elapsed()) : std::nullopt;
}

void Workspace::CheckTime() {
  if (TimeLeft().value_or(Duration()) < Duration()) Preempt();
}

std::uint64_t Workspace::StoredKeys() const {
  return view_.meta().size.rows + static_cast<std::uint64_t>(added_keys_);
}

// Every operation looks its key up before it writes it.
void Workspace::SetWritten(std::string_view key, std::optional<Content> written) {
  const auto bytes_of = [key](const std::optional<Content>& content) -> std::size_t {
    if (!content) return 0;
    return key.size() + (content->value ? content->value->size() : 0);
  };
  const auto row = rows_.find(key);
  REQUIRE(row != rows_.end());
  written_bytes_ = written_bytes_ + bytes_of(written) - bytes_of(row->second.written);
  added_keys_ -= row->second.content().value ? 1 : 0;
  undo_.try_emplace(row->first, std::exchange(row->second.written, std::move(written)));
  added_keys_ += row->second.content().value ? 1 : 0;
}

void Workspace::Rollback() {
  effect_.open.Clear();
  std::erase(range_deleters_, procedure_);
  for (auto& [key, written] : std::exchange(undo_, {})) SetWritten(key, std::move(written));
  undo_.clear();
}

Footprint Workspace::Checkpoint() {
  effect_.open.Release([this](std::string_view key, std::string_view value) {
    SetWritten(key, Content{std::string(value), rows_.at(key).content().expiry_ms});
  });
  used_.writes = !undo_.empty() || std::ranges::count(range_deleters_, procedure_) > 0;
  undo_.clear();
  ++procedure_;
  return std::exchange(used_, {});
}

absl::StatusOr<TxnRow> Workspace::Find(std::string_view key) {
  const auto known = rows_.find(key);
  Row* row = known == rows_.end() ? nullptr : &known->second;
  if (row == nullptr) {
    std::optional<OpResult> got = ReadReplica(GetOp{key});
    if (!got) return absl::UnavailableError("the workspace has failed");
    row = &AddRow(key, {std::move(got->value), got->expiry_ms}, got->version);
  }
  used_.covers_all_keys |= used_.keys.size() == context_.limits->max_claimed_keys;
  if (std::exchange(row->used_by, procedure_) != procedure_ && !used_.covers_all_keys)
    used_.keys.push_back(Crc32c(key));
  const Content& content = row->content();
  if (!content.value) return TxnRow{};
  return TxnRow{*content.value, row->written ? kWritten : row->version, content.expiry_ms};
}

absl::StatusOr<std::optional<std::string_view>> Workspace::FirstKey(std::string_view from,
                                                                    std::string_view to) {
  const std::optional<std::string_view> key = KeyFrom(from, to);
  if (has_failed()) return absl::UnavailableError("the workspace has failed");
  return key;
}

std::optional<std::string_view> Workspace::KeyFrom(std::string_view from, std::string_view to) {
  used_.covers_all_keys = true;
  for (std::string next(from); IsBelowBound(next, to);) {
    std::optional<std::string> end = CoverFrom(next, to);
    if (!end) break;
    for (auto row = rows_.lower_bound(next); row != rows_.end(); ++row) {
      if (!IsBelowBound(row->first, *end) || !IsBelowBound(row->first, to)) break;
      if (row->second.content().value) return row->first;
    }
    if (end->empty()) break;
    next = *std::move(end);
  }
  return std::nullopt;
}

std::optional<std::string> Workspace::CoverFrom(std::string_view from, std::string_view to) {
  const auto later = ranges_.upper_bound(from);
  if (later != ranges_.begin() && IsBelowBound(from, std::prev(later)->second))
    return std::prev(later)->second;
  const std::string end(later != ranges_.end() && IsBelowBound(later->first, to) ? later->first
                                                                                 : to);
  std::optional<OpResult> page =
      ReadReplica(RangeOp{from, end, context_.limits->procedure_page_rows});
  if (!page) return std::nullopt;
  // The compare of the range has to pass the same tombstones, so a page that they have ended counts as a full one.
  const SizeLimits& sizes = context_.sizes;
  if (page->value && page->rows.size() < std::min<std::size_t>(context_.limits->procedure_page_rows,
                                                               context_.max_range_rows))
    copied_bytes_ += MaxCopiedBytes(sizes) / sizes.max_batch_operations * context_.max_range_rows;
  for (ReplyRow& row : page->rows)
    AddRow(row.key, {std::move(row.value), row.expiry_ms}, row.version);
  const std::string& covered = ranges_[std::string(from)] = page->value.value_or(end);
  copied_bytes_ += kBytesPerCopiedRow + from.size() + covered.size();
  return covered;
}

Workspace::Row& Workspace::AddRow(std::string_view key, Content stored, const Version& version) {
  if (const auto known = rows_.find(key); known != rows_.end()) return known->second;
  copied_bytes_ += kBytesPerCopiedRow + key.size() + (stored.value ? stored.value->size() : 0);
  return rows_[keys_.emplace_back(key)] = {std::move(stored), version};
}

std::optional<OpResult> Workspace::ReadReplica(const TxnOp& op) {
  const SizeLimits& sizes = context_.sizes;
  if (rows_.size() + ranges_.size() >= kReaderRowsFactor * sizes.max_batch_operations ||
      copied_bytes_ > MaxCopiedBytes(sizes))
    Fail(Fault::kTooBig);
  CheckTime();
  absl::StatusOr<OpResult> result;
  if (!has_failed()) result = view_.Read(op, context_, *environment_);
  if (result.ok()) return *std::move(result);
  if (absl::IsResourceExhausted(result.status())) Fail(Fault::kTooBig);
  Fail(absl::IsAborted(result.status()) ? Fault::kOutdated : Fault::kUnreadable);
  return std::nullopt;
}

// ---- the commit ----------------------------------------------------------------------------------------

bool Workspace::is_wide() const {
  return has_counted_ || !ranges_.empty() ||
         rows_.size() >
             std::min(context_.limits->max_claimed_keys, context_.sizes.max_batch_operations - 1);
}

bool Workspace::has_writes() const {
  if (!range_deleters_.empty()) return true;
  return std::any_of(rows_.begin(), rows_.end(),
                     [](const auto& row) { return row.second.written.has_value(); });
}

bool Workspace::sets_expiry() const {
  return std::any_of(rows_.begin(), rows_.end(), [](const auto& row) {
    return row.second.written && row.second.written->expiry_ms != 0;
  });
}

// A range is unchanged if each of its known keys is present, and it has no more.
OwnedTxn Workspace::Compares() const {
  using Test = TxnCompare::Test;
  OwnedTxn compares;
  for (const auto& [key, row] : rows_) {
    if (row.used_by != 0) {
      compares.AddCompare({.key = key,
                           .test = Test::kUnchanged,
                           .version = row.version,
                           .number = row.stored.expiry_ms});
    } else if (!ranges_.empty()) {
      compares.AddCompare({.key = key, .test = row.stored.value ? Test::kPresent : Test::kAbsent});
    }
  }
  for (const auto& [from, to] : ranges_) {
    std::uint64_t keys = 0;
    for (auto row = rows_.lower_bound(from); row != rows_.end() && IsBelowBound(row->first, to);
         ++row)
      keys += row->second.stored.value ? 1 : 0;
    compares.AddCompare({.key = from, .test = Test::kKeyCount, .value = to, .number = keys});
  }
  if (has_counted_)
    compares.AddCompare({.key = {}, .test = Test::kKeyCount, .number = view_.meta().size.rows});
  return compares;
}

void Workspace::AddWrites(OwnedTxn& txn) const {
  if (!range_deleters_.empty()) txn.Add(kRaiseFloorOp);
  for (const auto& [key, row] : rows_) {
    if (!row.written) continue;
    const auto& [value, expiry_ms] = *row.written;
    const Ttl ttl{expiry_ms == 0 ? Ttl::Kind::kNone : Ttl::Kind::kClusterTime,
                  static_cast<std::int64_t>(expiry_ms)};
    txn.Add(value ? TxnOp(PutOp{key, *value, ttl}) : TxnOp(DeleteOp{key}));
  }
}

std::string Workspace::KeyChecksums() const {
  std::string checksums;
  if (is_wide()) return checksums;
  for (const auto& one : rows_) Encoder(checksums).U32(Crc32c(one.first));
  return checksums;
}

}  // namespace quorate::service
