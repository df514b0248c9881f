#include "engine/history/change_store.h"

#include <algorithm>
#include <utility>

namespace quorate::history {
namespace {

// A history may exceed its retention by a sixteenth, so by then its oldest span is beyond it.
constexpr std::uint64_t kSpansPerRetention = 20;
constexpr std::size_t kUsualSpans = 32;

// A compacted span closes too, because only a closed one can lose its index.
bool IsSpanFull(const State& state, std::int64_t revision, const KvLimits& limits) {
  const Span& open = state.spans.open;
  if (open.indexed < state.spans.min_changes && open.bytes < limits.min_span_bytes) return false;
  // Without a limit the spans grow with the history, so that their number rises only slowly.
  const std::uint64_t max_bytes = state.max_bytes != 0
                                      ? state.max_bytes
                                      : std::max(state.bytes, limits.unlimited_history_bytes);
  const auto revisions = static_cast<std::uint64_t>(revision - open.first);
  return state.floor > open.first || open.bytes >= max_bytes / kSpansPerRetention ||
         (state.max_revisions != 0 && revisions >= state.max_revisions / kSpansPerRetention);
}

void StoreInSpan(ChangeRow change, std::string replaced, StagedTable& table, State& state) {
  Span& open = state.spans.open;
  if (change.position == 0 && open.indexed > 0 &&
      IsSpanFull(state, change.revision, table.limits())) {
    SOMETIMES(true, "history.span_closed");
    table.Insert(SpanKey(change.revision), Encode(open), state);
    open = {.first = change.revision};
  }
  const std::uint64_t digest = state.digest;
  if (replaced.size() > state.spans.max_inline_bytes) {
    table.Insert(LargeRowKey(change.revision, change.position), std::move(replaced), state);
    change.previous_place = PreviousPlace::kLargeRow;
    change.previous_digest = state.digest - digest;
    ++open.large_rows;
    SOMETIMES(true, "history.large_row_kept_apart");
  } else {
    change.previous_place = PreviousPlace::kInline;
    change.previous = replaced;
  }
  table.Insert(SpanChangeKey(change.revision, change.position), Encode(change), state);
  table.Insert(PastKey(IndexPrefix(open.first), change.key, change.revision),
               EncodePosition(change.position), state);
  ++open.changes;
  ++open.indexed;
  open.bytes += change.counted_bytes();
  open.digest += state.digest - digest;
}

// The key in a span for a position.
std::string InSpan(std::string_view position) {
  std::string key(position);
  key.front() = kSpanChange;
  return key;
}

}  // namespace

void StoreChange(ChangeRow change, std::string replaced, StagedTable& table, State& state) {
  if (state.spans.is_on()) {
    StoreInSpan(change, std::move(replaced), table, state);
  } else {
    const std::uint64_t digest = state.digest;
    table.Insert(PastKey(kPastPrefix, change.key, change.revision), std::move(replaced), state);
    change.previous_digest = state.digest - digest;
    table.Insert(ChangeKey(change.revision, change.position), Encode(change), state);
  }
  state.bytes += change.counted_bytes();
}

std::string ReplacedRow(const ChangeRow& change, const StagedTable& table) {
  if (change.previous_place == PreviousPlace::kInline) return std::string(change.previous);
  std::optional<std::string> row =
      table.Get(change.previous_place == PreviousPlace::kLargeRow
                    ? LargeRowKey(change.revision, change.position)
                    : PastKey(kPastPrefix, change.key, change.revision));
  table.Expect(row.has_value());
  return std::move(row).value_or("");
}

ChangeCursor::ChangeCursor(const StagedTable& table, const Spans& spans, std::string_view to)
    : table_(table),
      has_spans_(spans.is_on()),
      spans_from_(ChangeKey(spans.from, 0)),
      singles_(table, has_spans_ ? std::min<std::string_view>(to, spans_from_) : to),
      in_spans_(table, InSpan(to)) {}

bool ChangeCursor::Seek(std::string_view position) {
  return Settle(is_in_spans_ ? in_spans_.Seek(InSpan(position)) : singles_.Seek(position),
                position);
}

bool ChangeCursor::Next() {
  return Settle(is_in_spans_ ? in_spans_.Next() : singles_.Next(), spans_from_);
}

// After the last single change it continues in the spans, from `position` on.
bool ChangeCursor::Settle(bool has_row, std::string_view position) {
  if (!has_row && has_spans_ && !std::exchange(is_in_spans_, true))
    has_row = table_.status().ok() && in_spans_.Seek(InSpan(position));
  return has_row && table_.Expect(Decode(rows().key(), rows().value(), change_));
}

std::uint64_t ChangeCursor::digest() const { return DigestOfRow(rows().key(), rows().value()); }

SpanCursor::SpanCursor(const StagedTable& table)
    : table_(table), rows_(table, kSpansEnd, kUsualSpans) {}

std::optional<ClosedSpan> SpanCursor::FirstAfter(std::int64_t revision) {
  ClosedSpan closed;
  if (!rows_.Seek(SpanKey(revision + 1)) || !table_.Expect(Decode(rows_.value(), closed.span)))
    return std::nullopt;
  closed.end = static_cast<std::int64_t>(NumberIn(rows_.key()));
  return closed;
}

std::vector<std::int64_t> SpanStarts(const StagedTable& table, const Spans& spans) {
  std::vector<std::int64_t> starts;
  SpanCursor closed(table);
  for (std::int64_t end = 0; const std::optional<ClosedSpan> one = closed.FirstAfter(end);) {
    starts.push_back(one->span.first);
    end = one->end;
  }
  starts.push_back(spans.open.first);
  return starts;
}

}  // namespace quorate::history
