// sim/check/era_rows.h — the rows that an eventual replica stores and counts, against the writes that it has merged.
//
// Model: a key's row is its latest merged write: a stub if a committed Strip entry covers its expiry time, and perhaps
//   absent once a Collect entry covers its timestamp.
// Reported ids: STUB-1, COUNT-1. Cost: O(writes of the era) for each state.
#pragma once
#include <map>
#include <string>
#include <string_view>

#include "sim/check/eras/record.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class EraRowsCheck {
 public:
  struct Counts {
    std::uint64_t keys = 0;
    std::uint64_t bytes = 0;
    std::uint64_t tombstones = 0;
    friend bool operator==(const Counts&, const Counts&) = default;
  };
  struct State {
    VersionVector merged;
    Index applied;
    std::map<std::string_view, std::string_view> rows;  // as stored
    Counts reported;
  };
  struct Cleanup {
    Stamp horizon = {};
    std::string stripped = {};
  };

  EraRowsCheck(Verdicts& verdicts, const EraRecord& eras) : verdicts_(verdicts), eras_(eras) {}

  // `mode`: that of the committed log at this entry.
  void OnCommitted(GroupId group, const ModeState& mode, Index index, const Entry& entry);
  void OnState(NodeId node, EraId era, const State& state);

 private:
  Cleanup CleanupAt(EraId era, Index index);

  Verdicts& verdicts_;
  const EraRecord& eras_;
  std::map<EraId, std::map<Index, Cleanup>> cleanups_;
};

}  // namespace quorate::sim
