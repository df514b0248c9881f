// engine/repair/state_builder.h — puts a new state together from damaged ones and the logs.
//
// Model: it performs the steps of engine/rebuild_step.h. It keeps the sums of the new state's digests up to date, so it knows
//   without a scan whether the rows are those that the target's meta row describes. The indexes of tombstones and expiry
//   times are in no digest, so they are derived from the rows and never copied.
// Invariants: only the new generation is written. A step handles about one snapshot chunk.
// Errors: a step that fails has `ok` false, and reports no damage: the states that it reads are known to be damaged.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "engine/kv/state_machine.h"
#include "engine/rebuild_step.h"
#include "engine/repair/disputed_rows.h"
#include "engine/repair/row_pages.h"

namespace quorate {

class StateBuilder {
 public:
  // Both must outlive the builder.
  StateBuilder(MapPort& map, const Options& options) : map_(map), options_(options) {}

  // `open`: the group's state machine, if it has one. It knows its meta row even if the stored one is unreadable.
  std::optional<RebuildStepDone> Run(const RebuildStep& step, const StateMachine* open);

 private:
  struct Sums {
    std::uint64_t rows = 0;
    std::uint64_t sessions = 0;
    std::uint64_t history = 0;
    std::uint64_t row_count = 0;
    Size size;
    std::uint64_t late = 0;

    static Sums Of(const KvMeta& meta);
    std::uint64_t& DigestOf(Table table);
    // `sign` is 1, or -1 to take the row away.
    void Add(Table table, const MapRow& row, int sign);
  };
  struct Result {
    bool is_done = false;
    Payload bytes = {};
  };
  using Outcome = absl::StatusOr<Result>;

  Outcome ReadMeta(const MapSpace& space, const StateMachine* open) const;
  Outcome ReadRows(const MapSpace& space, std::string_view range) const;
  absl::StatusOr<ReadablePage> ReadPage(const MapSpace& space, const RowRange& range) const;
  Outcome Begin(const MapSpace& space, const ModeState& birth);
  Outcome CopyRows(Generation source);
  Outcome SetTarget(const rebuild::SetTarget& target);
  Outcome Fill(std::string_view page);
  Outcome TakeRows(std::string_view page);
  Outcome Rewind(const VersionVector& merged);
  template <class Change>
  Outcome Advance(const Change& change);
  Outcome Verify();

  // Replaces the rows at the start of the last pending range, and moves past them.
  absl::Status Overwrite(ReadablePage page);
  // Gives the disputed rows the versions that match the target's digests, where there are such.
  absl::Status ResolveDisputes();
  // Of a page of the last pending range.
  void NoteGap(const ReadablePage& page);
  absl::Status WriteMeta(const KvMeta& meta);
  bool Matches(Table table) const;
  bool MatchesTarget() const;

  MapPort& map_;
  const Options& options_;
  MapSpace space_;
  KvMeta meta_;  // the target
  Sums sums_;    // of the rows in `space_`
  std::vector<RowRange> gaps_;
  std::vector<RowRange> pending_;           // still to be copied or fetched, the last one first
  std::map<Table, DisputedRows> disputed_;  // by the first table of their digest
  std::optional<StateMachine> machine_;
  std::optional<StateCheck> check_;
};

}  // namespace quorate
