#include "engine/history/key_counts.h"

#include <utility>

#include "engine/history/change_store.h"
#include "engine/history/view.h"

namespace quorate::history {
namespace {

constexpr std::size_t kBucketsPerCall = 32;
constexpr std::size_t kBytesPerBucket = 64;  // besides its key
constexpr std::size_t kChangesPerRow = 4;  // a change has no large value, so it is cheaper to read

std::int64_t KeysAddedBy(const ChangeRow& change) {
  if (change.is_delete) return -1;
  if (change.previous_value_bytes != 0) return 0;
  if (change.previous_place == PreviousPlace::kInline) return change.previous.empty() ? 1 : 0;
  const std::string past = PastKey(kPastPrefix, change.key, change.revision);
  return change.previous_digest == DigestOfRow(past, "") ? 1 : 0;
}

}  // namespace

struct KeyCounts::Call {
  const StoredState& stored;
  const MapLimit work;
  const StagedTable table{stored};
  const Spans spans = stored.meta.history.value_or(State{}).spans;
  MapLimit spent{.rows = 0, .bytes = 0};

  // Moves `from` on. Returns whether it has reached `to`.
  bool VisitChanges(std::string& from, std::string_view to,
                    absl::FunctionRef<void(const ChangeRow&)> visit) const {
    std::size_t max_changes = kChangesPerRow * work.rows;
    ChangeCursor cursor(table, spans, to);
    for (bool has_row = cursor.Seek(from); has_row; has_row = cursor.Next()) {
      if (max_changes-- == 0) {
        from = cursor.position();
        return false;
      }
      visit(cursor.change());
      from = ChangeKey(cursor.change().revision, cursor.change().position + 1);
    }
    return table.status().ok();
  }
  bool is_spent() const { return spent.rows >= work.rows || spent.bytes >= work.bytes; }
};

absl::StatusOr<std::optional<std::int64_t>> KeyCounts::Count(const StoredState& stored,
                                                             const KeyRange& keys,
                                                             std::int64_t revision, MapLimit work,
                                                             Progress& progress) {
  Call call{stored, work};
  const State state = stored.meta.history.value_or(State{});
  const auto max_changes = kChangesPerRow * work.rows;
  // A snapshot may have replaced the state by one that lacks some of the changes to undo.
  if (ChangeKey(Signed(stored.meta.revision) + 1, 0) < progress.undo_to) progress = {};
  if (!progress.sum) {
    // After many changes it is cheaper to count again.
    const bool is_far_behind =
        revision - revision_ > 2 * known_keys_ + 4 * static_cast<std::int64_t>(max_changes);
    if (buckets_.empty() || base_ != state.base || revision_ + 1 < state.intact_from() ||
        revision_ + (follow_from_.empty() ? 0 : 1) > Signed(stored.meta.revision) || is_far_behind)
      Reset(stored);
    if (bytes_ > max_bytes_) MergeNeighbours();
    // The bounds of one count can exceed the limit, and it would never finish if it had to start again.
    if (!std::exchange(progress.has_begun, true) && bytes_ > max_bytes_) Reset(stored);
    PastCount* const earlier = FindPastCount(keys, revision, stored.limits);
    if (earlier != nullptr && progress.rows_skipped < revision_ - revision) {
      if (SkipTo(call, *earlier, keys.key)) return earlier->keys;
      progress.rows_skipped += static_cast<std::int64_t>(call.spent.rows);
    } else if (FollowTo(call, revision)) {
      progress.sum = Sum(call, keys);
      progress.undo_from = ChangeKey(revision + 1, 0);
      progress.undo_to = ChangeKey(revision_ + 1, 0);
    }
  }
  const auto undo = [&](const ChangeRow& change) {
    SOMETIMES(true, "history.count_of_the_past");
    if (keys.Contains(change.key)) progress.sum = progress.sum.value_or(0) - KeysAddedBy(change);
  };
  const bool is_done =
      progress.sum && call.VisitChanges(progress.undo_from, progress.undo_to, undo);
  if (is_done && call.table.status().ok() && std::cmp_greater(revision_ - revision, work.rows))
    Remember({revision, std::string(keys.key), std::string(keys.end), progress.sum.value_or(0)},
             stored.limits);
  if (call.table.status().ok()) return is_done ? progress.sum : std::nullopt;
  // After a read that was refused because it needs the disk (row_loader.h), the next call continues from there.
  if (!absl::IsCancelled(call.table.status())) Reset(stored);
  return call.table.status();
}

void KeyCounts::Reset(const StoredState& stored) {
  buckets_.clear();
  past_counts_.clear();
  bytes_ = 0;
  known_keys_ = 0;
  Set("", std::nullopt);
  base_ = stored.meta.history.value_or(State{}).base;
  revision_ = Signed(stored.meta.revision);
  follow_from_.clear();
}

KeyCounts::PastCount* KeyCounts::FindPastCount(const KeyRange& keys, std::int64_t revision,
                                               const KvLimits& limits) {
  // The first could not end the range that is skipped.
  if (keys.key == kNoUpperBound || keys.key.size() > limits.max_past_count_key_bytes)
    return nullptr;
  PastCount* nearest = nullptr;
  for (PastCount& count : past_counts_) {
    if (count.revision != revision || count.end != keys.end || count.from > keys.key) continue;
    if (nearest == nullptr || count.from > nearest->from) nearest = &count;
  }
  return nearest;
}

void KeyCounts::Remember(PastCount count, const KvLimits& limits) {
  if (count.from.size() + count.end.size() > limits.max_past_count_key_bytes) return;
  if (past_counts_.size() == limits.max_past_counts) past_counts_.erase(past_counts_.begin());
  past_counts_.push_back(std::move(count));
}

bool KeyCounts::SkipTo(Call& call, PastCount& count, std::string_view key) {
  if (count.from == key) return true;
  const RowOverlay rows(call.stored.map, call.stored.space, call.stored.meta.expired_before);
  const std::string from = count.from;
  bool is_complete = true;
  View(rows, call.table, call.spans)
      .ForEach({from, key}, count.revision, [&](std::string_view next, const RowView* row) {
        is_complete = !call.is_spent() && call.table.status().ok();
        if (!is_complete) return false;
        call.spent = {call.spent.rows + 1,
                      call.spent.bytes + (row == nullptr ? 0 : row->value.size())};
        count.from.assign(next).push_back('\0');
        count.keys -= row == nullptr ? 0 : 1;
        return true;
      });
  return is_complete && call.table.status().ok();
}

bool KeyCounts::FollowTo(Call& call, std::int64_t revision) {
  if (revision_ >= revision && follow_from_.empty()) return true;
  revision = std::max(revision, revision_ + 1);
  if (follow_from_.empty()) follow_from_ = ChangeKey(revision_ + 1, 0);
  const auto count = [this](const ChangeRow& change) {
    SOMETIMES(true, "history.counts_followed");
    revision_ = change.revision - 1;
    if (std::optional<std::int64_t>& keys = BucketOf(change.key)->second)
      *keys += KeysAddedBy(change);
  };
  if (!call.VisitChanges(follow_from_, ChangeKey(revision + 1, 0), count)) return false;
  follow_from_.clear();
  revision_ = revision;
  return true;
}

std::optional<std::int64_t> KeyCounts::Sum(Call& call, const KeyRange& keys) {
  const bool is_bounded = keys.end != kNoUpperBound;
  if (!SplitAt(call, keys.key) || (is_bounded && !SplitAt(call, keys.end))) return std::nullopt;
  std::int64_t sum = 0;
  auto bucket = buckets_.find(keys.key);
  while (bucket != buckets_.end() && keys.Contains(bucket->first)) {
    if (const std::optional<std::int64_t> count = bucket->second) {
      sum += *count;
      ++bucket;
      continue;
    }
    const std::string from = bucket->first;
    const std::string to = ++bucket == buckets_.end() ? "" : bucket->first;
    if (!Scan(call, from, to)) return std::nullopt;
    bucket = buckets_.find(from);
  }
  return sum;
}

bool KeyCounts::SplitAt(Call& call, std::string_view key) {
  const auto bucket = BucketOf(key);
  if (bucket->first == key) return true;
  if (bucket->second) return Scan(call, bucket->first, std::string(key));
  Set(key, std::nullopt);
  return true;
}

// Cuts counted buckets off the one that begins at `from`, up to `to`. An empty `to` stands for the end of the key space.
bool KeyCounts::Scan(Call& call, std::string from, const std::string& to) {
  if (call.is_spent()) return false;
  const std::string first = from;
  std::optional<std::int64_t> rest = buckets_.at(from);
  std::int64_t count = 0;
  MapLimit size{.rows = 0, .bytes = 0};
  const auto cut = [&](std::string_view next) {
    Set(from, count);
    known_keys_ += rest ? 0 : count;
    if (rest) *rest -= count;
    from = next;
    count = 0;
    size = {.rows = 0, .bytes = 0};
  };
  // Only the empty key lies before the key that reads as kNoUpperBound.
  KeyRange keys{first, to};
  if (to.empty()) keys.end = kNoUpperBound;
  if (to == kNoUpperBound) keys.end = {};
  const KvMeta& meta = call.stored.meta;
  const RowOverlay rows(call.stored.map, call.stored.space, meta.expired_before);
  bool is_complete = true;
  View(rows, call.table, call.spans)
      .ForEach(keys, revision_ == Signed(meta.revision) ? kCurrent : revision_,
               [&](std::string_view key, const RowView* row) {
                 if (size.rows * kBucketsPerCall >= call.work.rows ||
                     size.bytes * kBucketsPerCall >= call.work.bytes) {
                   cut(key);
                   is_complete = !call.is_spent();
                   if (!is_complete) return false;
                 }
                 const std::size_t bytes = row == nullptr ? 0 : row->value.size();
                 size = {size.rows + 1, size.bytes + bytes};
                 call.spent = {call.spent.rows + 1, call.spent.bytes + bytes};
                 count += row == nullptr ? 0 : 1;
                 return true;
               });
  is_complete &= call.table.status().ok();
  if (is_complete) cut(to);
  if (!buckets_.contains(from)) Set(from, rest);
  return is_complete;
}

void KeyCounts::Set(std::string_view key, std::optional<std::int64_t> count) {
  if (buckets_.insert_or_assign(std::string(key), count).second)
    bytes_ += kBytesPerBucket + key.size();
}

void KeyCounts::MergeNeighbours() {
  for (auto bucket = buckets_.begin(); bucket != buckets_.end();) {
    std::optional<std::int64_t>& count = bucket->second;
    if (++bucket == buckets_.end()) return;
    const std::optional<std::int64_t> next = bucket->second;
    if (count.has_value() != next.has_value()) continue;
    if (count && next) *count += *next;
    bytes_ -= kBytesPerBucket + bucket->first.size();
    bucket = buckets_.erase(bucket);
  }
}

}  // namespace quorate::history
