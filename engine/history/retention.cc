#include "engine/history/retention.h"

#include <algorithm>
#include <string>
#include <utility>

#include "engine/history/merged_cursor.h"

namespace quorate::history {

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

std::int64_t Run(const Trim& trim, std::int64_t revision, StagedTable& table, State& state) {
  if (state.max_revisions != 0 && state.max_revisions < static_cast<std::uint64_t>(revision))
    state.floor =
        std::max(state.floor, revision + 1 - static_cast<std::int64_t>(state.max_revisions));
  std::uint64_t removed = 0;
  std::int64_t first_kept = revision;
  TableCursor cursor(table, kChangesEnd);
  for (std::string key = ChangeKey(state.swept, 0); cursor.Seek(key); ++removed) {
    ChangeRow change;
    if (!table.Expect(Decode(cursor.key(), cursor.value(), change))) break;
    if (state.max_bytes != 0 && state.bytes > state.max_bytes && removed < trim.max_changes)
      state.floor = std::max(state.floor, std::min(change.revision + 1, revision));
    if (change.revision >= state.floor || removed == trim.max_changes) {
      first_kept = change.revision;
      break;
    }
    key = cursor.key();
    std::string past = PastKey(change.key, change.revision);
    state.bytes -= change.counted_bytes();
    table.Remove(key, DigestOfMapRow(Table::kHistory, key, cursor.value()), state);
    table.Remove(std::move(past), change.previous_digest, state);
  }
  SOMETIMES(removed > 0, "history.trimmed");
  state.swept = std::max<std::int64_t>(std::min(first_kept, state.floor), 0);
  return static_cast<std::int64_t>(removed);
}

}  // namespace quorate::history
