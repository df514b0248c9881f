#include "engine/history/retention.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "engine/history/change_store.h"

namespace quorate::history {
namespace {

// The two ways in which a `Trim` removes changes. Both return how many.
class Trimmer {
 public:
  Trimmer(const Trim& trim, std::int64_t revision, StagedTable& table, State& state)
      : trim_(trim), revision_(revision), table_(table), state_(state) {}

  // Requires for both: it is the oldest span, and no change is stored singly.
  bool MayDrop(const ClosedSpan& closed) const {
    const auto kept_revisions = static_cast<std::uint64_t>(revision_ + 1 - closed.end);
    return closed.end <= state_.floor ||
           (state_.max_revisions != 0 && kept_revisions >= state_.max_revisions) ||
           (state_.max_bytes != 0 && state_.bytes - closed.span.bytes >= state_.max_bytes);
  }

  std::int64_t Drop(const ClosedSpan& closed) {
    SOMETIMES(true, "history.span_dropped");
    table_.Set(SpanKey(closed.end), std::nullopt, state_);
    // These ends sort before the next span's first keys, so the deletes touch none of its files.
    const auto end = static_cast<std::uint64_t>(closed.end);
    table_.RemoveBefore(NumberedKey(kSpanChange, end));
    table_.RemoveBefore(IndexPrefix(closed.end));
    if (closed.span.large_rows > 0) table_.RemoveBefore(NumberedKey('v', end));
    state_.digest -= closed.span.digest;
    state_.bytes -= closed.span.bytes;
    state_.floor = std::max(state_.floor, closed.end);
    state_.swept = std::max(state_.swept, closed.end);
    return static_cast<std::int64_t>(closed.span.changes);
  }

  // Of the oldest span, or of the single changes if `span` is nullptr. `end`: the revision before which those end.
  std::int64_t RemoveChanges(Span* span, std::int64_t end) {
    const std::uint64_t max_revisions = state_.max_revisions;
    if (max_revisions != 0 && max_revisions < static_cast<std::uint64_t>(revision_))
      state_.floor =
          std::max(state_.floor, revision_ + 1 - static_cast<std::int64_t>(max_revisions));
    std::uint64_t removed = 0;
    std::int64_t first_kept = std::min(end, revision_);
    ChangeCursor cursor(table_, state_.spans, ChangeKey(end, 0));
    for (std::string next = ChangeKey(state_.swept, 0); cursor.Seek(next); ++removed) {
      const ChangeRow& change = cursor.change();
      if (state_.max_bytes != 0 && state_.bytes > state_.max_bytes && removed < trim_.max_changes)
        state_.floor = std::max(state_.floor, std::min(change.revision + 1, revision_));
      if (change.revision >= state_.floor || removed == trim_.max_changes) {
        first_kept = change.revision;
        break;
      }
      next = ChangeKey(change.revision, change.position + 1);
      state_.bytes -= change.counted_bytes();
      if (span == nullptr) {
        RemoveSingle(change, cursor.digest());
      } else {
        RemoveFromSpan(change, cursor.digest(), *span);
      }
    }
    SOMETIMES(removed > 0, "history.trimmed");
    state_.swept = std::max<std::int64_t>(std::min(first_kept, state_.floor), 0);
    return static_cast<std::int64_t>(removed);
  }

 private:
  // In both, `change` may point into a row that they remove.
  void RemoveSingle(const ChangeRow& change, std::uint64_t digest) {
    if (state_.spans.is_on()) state_.spans.single_bytes -= change.counted_bytes();
    table_.Remove(PastKey(kPastPrefix, change.key, change.revision), change.previous_digest,
                  state_);
    table_.Remove(ChangeKey(change.revision, change.position), digest, state_);
  }

  // Its index row stays. No read reaches it, because it is below the floor.
  void RemoveFromSpan(const ChangeRow& change, std::uint64_t digest, Span& span) {
    SOMETIMES(true, "history.span_trimmed_in_part");
    --span.changes;
    span.bytes -= change.counted_bytes();
    span.digest -= digest + change.previous_digest;
    state_.digest -= digest + change.previous_digest;
    table_.RemoveBefore(SpanChangeKey(change.revision, change.position + 1));
    if (change.previous_place != PreviousPlace::kLargeRow) return;
    --span.large_rows;
    table_.RemoveBefore(LargeRowKey(change.revision, change.position + 1));
  }

  const Trim& trim_;
  const std::int64_t revision_;
  StagedTable& table_;
  State& state_;
};

}  // namespace

void Run(const Configure& configure, KvMeta& meta) {
  constexpr std::int64_t kMaxRevision = std::int64_t{1} << 62;
  const std::int64_t revision = Signed(meta.revision);
  const bool is_new = !meta.history;
  State state = meta.history.value_or(State{});
  if (configure.max_revisions >= 0)
    state.max_revisions = static_cast<std::uint64_t>(configure.max_revisions);
  if (configure.max_bytes >= 0) state.max_bytes = static_cast<std::uint64_t>(configure.max_bytes);
  if (configure.skip_past > 0 || (is_new && revision > 0)) {
    state.RestartAfter(std::max(revision, std::min(configure.skip_past, kMaxRevision)),
                       meta.revision);
  } else if (is_new) {
    meta.revision = Revision(1);
  }
  meta.history = state;
}

Status Run(const Compact& compact, std::int64_t revision, State& state) {
  if (compact.revision <= state.floor) return Status::kCompacted;
  if (compact.revision > revision) return Status::kFutureRevision;
  state.floor = compact.revision;
  return Status::kOk;
}

void Run(const StartSpans& start, std::int64_t revision, State& state) {
  if (state.spans.is_on()) return;
  SOMETIMES(state.bytes > 0, "history.in_both_layouts");
  state.spans = {revision + 1,
                 state.bytes,
                 start.min_changes,
                 start.max_inline_bytes,
                 {.first = revision + 1}};
}

std::int64_t Run(const Trim& trim, std::int64_t revision, StagedTable& table, State& state) {
  Trimmer trimmer(trim, revision, table, state);
  if (!state.spans.is_on()) return trimmer.RemoveChanges(nullptr, revision + 1);
  if (state.spans.single_bytes > 0) return trimmer.RemoveChanges(nullptr, state.spans.from);
  SpanCursor spans(table);
  std::optional<ClosedSpan> oldest = spans.FirstAfter(0);
  std::int64_t removed = 0;
  for (std::uint64_t i = 0; i < trim.max_changes && oldest && trimmer.MayDrop(*oldest); ++i) {
    removed += trimmer.Drop(*oldest);
    oldest = spans.FirstAfter(oldest->end);
  }
  if (removed > 0) return removed;
  if (!oldest) return trimmer.RemoveChanges(&state.spans.open, revision + 1);
  removed = trimmer.RemoveChanges(&oldest->span, oldest->end);
  if (removed > 0) table.Set(SpanKey(oldest->end), Encode(oldest->span), state);
  return removed;
}

}  // namespace quorate::history
