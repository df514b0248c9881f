#include "engine/repair/state_builder.h"

#include <algorithm>
#include <cstddef>
#include <limits>
#include <utility>

#include "engine/base/match.h"
#include "engine/rows/meta_rows.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"

namespace quorate {
namespace {

// In an eventual era, a batch has one entry.
bool LacksSealedEntries(const StateMachine& machine, const EntryList& entries) {
  if (entries.empty() || entries.front().kind != EntryKind::kRelease) return false;
  const std::optional<Release> release = DecodeRelease(entries.front().payload.bytes());
  return release && release->covers && release->era == machine.mode().era &&
         !machine.merged().Covers(release->upto);
}

// Tables that share a digest have the same result.
Table FirstTableOfDigest(Table table) {
  if (IsHistoryTable(table)) return Table::kHistory;
  return table == Table::kSessionReply ? Table::kSession : table;
}

// Adds a row's index rows, or deletes them if `value` is nullopt.
void ChangeIndexes(const MapRow& row, const std::optional<std::string>& value,
                   std::vector<MapChange>& changes) {
  RowView view;
  if (!DecodeRow(row.value, view)) return;
  if (view.tombstone())
    changes.push_back({Table::kTombstone, TombstoneKey(view.changed_by(), row.key), value});
  if (view.expiry_ms != 0)
    changes.push_back({Table::kExpiry, ExpiryKey(view.expiry_ms, row.key), value});
}

}  // namespace

StateBuilder::Sums StateBuilder::Sums::Of(const KvMeta& meta) {
  return {meta.row_digest, meta.session_digest, meta.history ? meta.history->digest : 0,
          meta.row_count,  meta.size,           meta.late.digest()};
}

std::uint64_t& StateBuilder::Sums::DigestOf(Table table) {
  return table == Table::kRow    ? rows
         : IsHistoryTable(table) ? history
         : table == Table::kLate ? late
                                 : sessions;
}

void StateBuilder::Sums::Add(Table table, const MapRow& row, int sign) {
  const auto factor = static_cast<std::uint64_t>(sign);  // all sums are modulo 2^64
  DigestOf(table) += factor * DigestOfMapRow(table, row.key, row.value);
  RowView view;
  if (table != Table::kRow || !DecodeRow(row.value, view)) return;
  row_count += factor;
  const Size one = view.tombstone() ? Size() : SizeOfRow(row.key, view.value);
  size.rows += factor * one.rows;
  size.bytes += factor * one.bytes;
}

// The rows need not match the target: a replay over wrong rows can still yield those that a peer has lost. Sessions and
// history must match, because applying an entry asserts that they belong to its position.
template <class Change>
StateBuilder::Outcome StateBuilder::Advance(const Change& change) {
  if (!machine_) {
    if (!Matches(Table::kSession) || !Matches(Table::kHistory) || !Matches(Table::kLate))
      return absl::DataLossError("the sessions, the history or the late writes are incomplete");
    meta_.row_digest = sums_.rows;
    meta_.row_count = sums_.row_count;
    meta_.size = sums_.size;
    if (absl::Status written = WriteMeta(meta_); !written.ok()) return written;
    absl::StatusOr<StateMachine> opened = StateMachine::Open(map_, space_, options_.kv);
    if (!opened.ok()) return opened.status();
    machine_ = *std::move(opened);
  }
  INVARIANT(machine_->space() == space_);
  if (absl::Status changed = change(*machine_); !changed.ok()) {
    machine_.reset();
    return changed;
  }
  meta_ = machine_->meta();
  sums_ = Sums::Of(meta_);
  return Result();
}

std::optional<RebuildStepDone> StateBuilder::Run(const RebuildStep& step,
                                                 const StateMachine* open) {
  const MapSpace space{step.group, step.generation};
  const Match operations{
      [&](const rebuild::ReadRows& read) {
        return read.range.empty() ? ReadMeta(space, open) : ReadRows(space, read.range.bytes());
      },
      [&](const rebuild::Begin& begin) { return Begin(space, begin.birth); },
      [&](const rebuild::CopyRows& copy) { return CopyRows(copy.source); },
      [&](const rebuild::SetTarget& target) { return SetTarget(target); },
      [&](const rebuild::Fill& fill) { return Fill(fill.page.bytes()); },
      [&](const rebuild::TakeRows& take) { return TakeRows(take.page.bytes()); },
      [&](const rebuild::Rewind& rewind) { return Rewind(rewind.merged); },
      [&](const rebuild::Replay& replay) {
        return Advance([&](StateMachine& machine) {
          if (LacksSealedEntries(machine, replay.entries))
            return absl::DataLossError("a sealed log is gone");
          std::vector<ApplyResult> results;
          return machine.Apply(Next(machine.applied().index), replay.entries, results);
        });
      },
      [&](const rebuild::Merge& merge) {
        return Advance([&](StateMachine& machine) {
          const VersionVector settled = machine.meta().coverage.Settled(machine.merged());
          return machine.Merge(machine.mode().era, merge.origin, Next(settled.Of(merge.origin)),
                               merge.entries);
        });
      },
      [&](const rebuild::Verify&) { return Verify(); },
      [&](const rebuild::Discard&) -> Outcome {
        if (space == space_) disputed_.clear();
        if (absl::Status dropped = map_.Drop(space); !dropped.ok()) return dropped;
        return Result();
      },
  };
  // The steps of a cancelled rebuild can be overtaken by those of the next one, which is of another namespace.
  const bool is_stateless = std::holds_alternative<rebuild::ReadRows>(step.operation) ||
                            std::holds_alternative<rebuild::Begin>(step.operation) ||
                            std::holds_alternative<rebuild::Discard>(step.operation);
  Outcome outcome = absl::AbortedError("another state is being built");
  if (is_stateless || space == space_) outcome = std::visit(operations, step.operation);
  if (outcome.ok() && std::holds_alternative<rebuild::Discard>(step.operation)) return std::nullopt;
  RebuildStepDone done{.id = step.id,
                       .group = step.group,
                       .ok = outcome.ok(),
                       .position = {meta_.applied, meta_.mode, meta_.merged}};
  if (!std::holds_alternative<rebuild::Verify>(step.operation))
    done.position.merged = meta_.coverage.Settled(meta_.merged);
  if (!outcome.ok()) return done;
  done.is_done = outcome->is_done;
  done.bytes = std::move(outcome->bytes);
  return done;
}

// ---- reading a damaged state -----------------------------------------------------------------------------------

StateBuilder::Outcome StateBuilder::ReadMeta(const MapSpace& space,
                                             const StateMachine* open) const {
  // The meta row and the row of ends before it are needed together, whatever the limits of a page are.
  constexpr MapLimit kBothRows{.rows = 2, .bytes = std::numeric_limits<std::size_t>::max()};
  const absl::StatusOr<ReadablePage> page =
      map_.ScanReadable(space, Table::kMeta, {}, std::nullopt, kBothRows);
  if (!page.ok()) return page.status();
  if (!page->rows.empty() && page->rows.back().key == kMetaKey) {
    const std::string_view ends =
        page->rows.size() > 1 ? page->rows.front().value : std::string_view();
    std::string whole = JoinMetaRows(page->rows.back().value, ends);
    if (KvMeta meta; DecodeWholeMeta(whole, meta))
      return Result{.bytes = Payload(std::move(whole))};
  }
  if (open == nullptr || open->space() != space) return Result();
  return Result{.bytes = Payload(EncodeWholeMeta(open->meta()))};
}

StateBuilder::Outcome StateBuilder::ReadRows(const MapSpace& space, std::string_view range) const {
  const std::optional<RowRange> decoded = DecodeRowRange(range);
  if (!decoded) return absl::InvalidArgumentError("malformed range");
  const absl::StatusOr<ReadablePage> page = ReadPage(space, *decoded);
  if (!page.ok()) return page.status();
  return Result{.bytes = EncodeReadablePage(*page)};
}

absl::StatusOr<ReadablePage> StateBuilder::ReadPage(const MapSpace& space,
                                                    const RowRange& range) const {
  return map_.ScanReadable(space, range.table, range.from, range.to,
                           {options_.kv.scan_page_rows, options_.snapshot_chunk_bytes});
}

// ---- building the new state ------------------------------------------------------------------------------------

StateBuilder::Outcome StateBuilder::Begin(const MapSpace& space, const ModeState& birth) {
  space_ = space;
  meta_ = {};
  meta_.mode = birth;
  sums_ = {};
  gaps_.clear();
  pending_ = DigestedTables();
  machine_.reset();
  check_.reset();
  if (absl::Status dropped = map_.Drop(space); !dropped.ok()) return dropped;
  return Result();
}

StateBuilder::Outcome StateBuilder::CopyRows(Generation source) {
  REQUIRE(source != space_.generation);
  if (pending_.empty()) return Result{.is_done = true};
  const RowRange range = pending_.back();
  absl::StatusOr<ReadablePage> page = ReadPage({space_.group, source}, range);
  if (!page.ok()) return page.status();
  NoteGap(*page);
  if (absl::Status written = Overwrite(*std::move(page)); !written.ok()) return written;
  return Result{.is_done = pending_.empty()};
}

StateBuilder::Outcome StateBuilder::SetTarget(const rebuild::SetTarget& target) {
  machine_.reset();
  check_.reset();
  disputed_.clear();
  if (!DecodeWholeMeta(target.meta.bytes(), meta_))
    return absl::DataLossError("malformed meta row");
  if (!target.is_own || gaps_.size() > options_.max_rebuild_gaps) gaps_ = DigestedTables();
  return Result{.is_done = MatchesTarget()};
}

StateBuilder::Outcome StateBuilder::Fill(std::string_view page) {
  if (page.empty()) {
    pending_ = gaps_;
  } else {
    std::optional<ReadablePage> rows =
        pending_.empty() ? std::nullopt : DecodeReadablePage(page, pending_.back());
    if (!rows) return absl::InvalidArgumentError("malformed page");
    if (absl::Status written = Overwrite(*std::move(rows)); !written.ok()) return written;
  }
  // A table that is right stays so, whichever peer has completed it.
  while (!pending_.empty() && Matches(pending_.back().table)) pending_.pop_back();
  if (pending_.empty()) {
    if (absl::Status written = ResolveDisputes(); !written.ok()) return written;
  }
  return Result{MatchesTarget(), pending_.empty() ? Payload() : EncodeRowRange(pending_.back())};
}

StateBuilder::Outcome StateBuilder::TakeRows(std::string_view page) {
  machine_.reset();
  if (page.empty()) {
    pending_ = std::exchange(gaps_, {});
    std::erase_if(pending_, [](const RowRange& gap) { return gap.table != Table::kRow; });
    // Rows that differ from their digest although all are readable must not get a new one.
    if (pending_.empty()) return absl::DataLossError("the damage cannot be located");
  } else {
    std::optional<ReadablePage> rows =
        pending_.empty() ? std::nullopt : DecodeReadablePage(page, pending_.back());
    if (!rows) return absl::InvalidArgumentError("malformed page");
    NoteGap(*rows);
    if (gaps_.size() > options_.max_rebuild_gaps)
      return absl::ResourceExhaustedError("too many gaps");
    if (absl::Status written = Overwrite(*std::move(rows)); !written.ok()) return written;
  }
  return Result{.bytes = pending_.empty() ? Payload() : EncodeRowRange(pending_.back())};
}

StateBuilder::Outcome StateBuilder::Rewind(const VersionVector& merged) {
  machine_.reset();
  meta_.merged = merged;
  meta_.coverage.redo.clear();
  Outcome outcome = Advance([](StateMachine&) { return absl::OkStatus(); });
  if (outcome.ok()) outcome->is_done = gaps_.empty() && pending_.empty();
  return outcome;
}

absl::Status StateBuilder::ResolveDisputes() {
  REQUIRE(pending_.empty());
  for (const auto& [table, rows] : disputed_) {
    if (Matches(table)) continue;
    const std::uint64_t difference = Sums::Of(meta_).DigestOf(table) - sums_.DigestOf(table);
    for (MapChange& change : rows.FindChanges(difference)) {
      pending_ = {{change.table, change.key, change.key + '\0'}};
      ReadablePage page;
      if (change.value) page.rows.push_back({std::move(change.key), *std::move(change.value)});
      if (absl::Status written = Overwrite(std::move(page)); !written.ok()) return written;
    }
  }
  pending_.clear();
  return absl::OkStatus();
}

void StateBuilder::NoteGap(const ReadablePage& page) {
  REQUIRE(!pending_.empty());
  const RowRange& range = pending_.back();
  if (page.end && page.end != page.next && gaps_.size() <= options_.max_rebuild_gaps)
    gaps_.push_back({range.table, *page.end, page.next ? page.next : range.to});
  INVARIANT(gaps_.size() <= options_.max_rebuild_gaps + 1);
}

absl::Status StateBuilder::Overwrite(ReadablePage page) {
  REQUIRE(!pending_.empty());
  REQUIRE(!machine_);  // it would not notice the change
  RowRange& range = pending_.back();
  const Table table = range.table;
  absl::StatusOr<MapPage> old =
      map_.Scan(space_, table, range.from, page.end ? page.end : range.to, ScanPageOf(options_.kv));
  if (!old.ok()) return old.status();
  if (old->more) {
    page.next = old->rows.back().key + '\0';
    std::erase_if(page.rows, [&](const MapRow& row) { return row.key >= *page.next; });
  }
  const auto holds = [](const std::vector<MapRow>& rows, const MapRow& row) {
    const auto found = std::ranges::lower_bound(rows, row.key, {}, &MapRow::key);
    return found != rows.end() && *found == row;
  };
  Sums sums = sums_;
  DisputedRows& disputed = disputed_[FirstTableOfDigest(table)];
  std::vector<MapChange> changes;
  for (const MapRow& row : old->rows) {
    if (holds(page.rows, row)) continue;
    sums.Add(table, row, -1);
    disputed.OnRemoved(table, row);
    if (table == Table::kRow) ChangeIndexes(row, std::nullopt, changes);
    changes.push_back({table, row.key, std::nullopt});
  }
  for (MapRow& row : page.rows) {
    if (holds(old->rows, row)) continue;
    sums.Add(table, row, 1);
    disputed.OnAdded(table, row);
    if (table == Table::kRow) ChangeIndexes(row, std::string(), changes);
    changes.push_back({table, std::move(row.key), std::move(row.value)});
  }
  if (!changes.empty()) {
    if (absl::Status written = map_.Write(space_, changes); !written.ok()) return written;
  }
  sums_ = sums;
  if (page.next) {
    range.from = *std::move(page.next);
  } else {
    pending_.pop_back();
  }
  return absl::OkStatus();
}

StateBuilder::Outcome StateBuilder::Verify() {
  if (!check_) {
    machine_.reset();
    disputed_.clear();
    if (absl::Status written = WriteMeta(meta_); !written.ok()) return written;
    check_.emplace(space_, meta_.applied, std::nullopt);
  }
  const absl::StatusOr<bool> is_finished = check_->GoOn(map_, options_.rebuild_check_bytes);
  if (!is_finished.ok()) return is_finished.status();
  if (!*is_finished) return Result();
  absl::Status opens = StateMachine::Open(map_, space_, options_.kv).status();
  if (!opens.ok()) return opens;
  return Result{.is_done = true};
}

absl::Status StateBuilder::WriteMeta(const KvMeta& meta) {
  return WriteMetaRows(map_, space_, meta);
}

bool StateBuilder::Matches(Table table) const {
  const Sums target = Sums::Of(meta_);
  if (table == Table::kRow) return sums_.rows == target.rows && sums_.row_count == target.row_count;
  if (IsHistoryTable(table)) return sums_.history == target.history;
  if (table == Table::kLate) return sums_.late == target.late;
  return sums_.sessions == target.sessions;
}

bool StateBuilder::MatchesTarget() const {
  return Matches(Table::kRow) && Matches(Table::kHistory) && Matches(Table::kSession) &&
         Matches(Table::kLate);
}

}  // namespace quorate
