// engine/history/recorder.h — turns the rows that one write has changed into history, or into changes of a feed.
//
// Model: every kind of write changes the `RowOverlay` and the revision as it does without a history, and is then committed
//   here. A namespace that has neither a history nor a feed pays one branch for each write.
// Errors: kept in the table's status.
#pragma once
#include <span>

#include "engine/history/changes.h"
#include "engine/history/table.h"
#include "engine/rows/overlay.h"

namespace quorate::history {

class Recorder {
 public:
  // `feed` may be nullptr. It gets only what the history does not.
  Recorder(RowOverlay& rows, KvMeta& meta, Feed* feed, const KvLimits& limits)
      : rows_(rows), meta_(meta), feed_(feed), table_(rows.map(), rows.space(), limits) {
    rows_.Track(IsRecording());
  }

  // Ends a write, after it has raised the revision. Also needed after a change of the mode or of `meta.history`.
  void Commit() {
    if (rows_.is_tracking()) Record(true);
    rows_.Track(IsRecording());
  }
  // Ends a write that has no revision.
  void CommitWithoutEvents() {
    Record(false);
    rows_.Track(IsRecording());
  }
  // As `RowOverlay::Store`, for a write that will raise the revision. Requires: `state()`, and the lease exists.
  void PutWithLease(std::string_view key, RowOverlay::Slot& slot, RowView row, std::int64_t lease);
  // Undoes the changes to rows since the last commit. Requires: `state()`.
  void Rollback();

  // nullptr: there is no history now.
  State* state() const {
    return meta_.history && meta_.mode.mode == Mode::kStrong ? &*meta_.history : nullptr;
  }
  RowOverlay& rows() const { return rows_; }
  KvMeta& meta() const { return meta_; }
  StagedTable& table() { return table_; }

 private:
  bool IsRecording() const { return feed_ != nullptr || state() != nullptr; }
  void Record(bool has_events);
  void RecordHistory(std::span<RowOverlay::Undo> changed, State& state, bool has_events);
  void SetAttachment(std::int64_t lease, std::string_view key, std::optional<std::uint64_t> bytes,
                     State& state);
  void RecordFeed(std::span<const RowOverlay::Undo> changed);

  RowOverlay& rows_;
  KvMeta& meta_;
  Feed* const feed_;
  StagedTable table_;
};

}  // namespace quorate::history
