// sim/check/dates.h — the dates by which rows are over, against the clocks of the whole cluster.
//
// Model: nodes agree on a date by their wall clocks, and a row is over by what they agree on. So no date that ends rows may lie
//   ahead of every wall clock that there is, whoever wrote it into a log or read by it. The checkers' own account is how far
//   each clock was ever ahead of true time.
// Reported ids: EXP-1 a date ahead of all clocks by more than the bound · EXP-3 a strong era that begins by an earlier date than
//   a read of the eventual one before went by; not judged where the nodes' dates were ever further apart than the bound.
//   EXP-7 keys expire by a time that is ahead of every verified cluster time.
// Units: dates in milliseconds since 1970, true time in virtual nanoseconds.
// Threads: one. Errors: violations go to `Verdicts`.
#pragma once
#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "engine/raft/types.h"
#include "sim/check/eras/record.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class Dates {
 public:
  Dates(Verdicts& verdicts, Duration bound) : verdicts_(verdicts), bound_(bound) {}

  // What a node's wall clock shows, and the date that it has agreed on with a majority, if it has.
  void OnClocks(std::int64_t now_ns, WallTime wall, std::optional<WallTime> agreed);
  // Cluster time runs on the fastest monotonic clock, so it may get ahead of the wall clocks at that rate.
  void OnDrift(std::int64_t ppm) { drift_ppm_ = std::max(drift_ppm_, ppm); }
  // An entry was written to a log.
  void OnAppended(GroupId group, const Entry& entry);
  // A node reads a state of an eventual era by that date; 0: by none.
  void OnRead(EraId era, std::uint64_t date_ms);
  // The next era began by that date.
  void OnEnded(EraId era, std::uint64_t date_ms);

 private:
  struct Range {
    std::int64_t least = 0;
    std::int64_t most = 0;
  };
  struct Read {
    std::uint64_t latest_ms = 0;
    std::optional<std::uint64_t> ended_ms;
  };
  static void Widen(std::optional<Range>& range, std::int64_t ahead);
  void CheckAhead(GroupId group, const char* what, std::uint64_t date_ms, Duration allowed);
  void CheckVerified(GroupId group, const char* what, std::uint64_t date_ms);
  void CheckEnd(EraId era, const Read& read);

  Verdicts& verdicts_;
  const Duration bound_;
  std::int64_t now_ns_ = 0;
  std::int64_t drift_ppm_ = 0;
  std::optional<Range> walls_;   // how far ahead of true time they were
  std::optional<Range> agreed_;  // and the dates that nodes went by
  std::map<EraId, Read> reads_;
};

}  // namespace quorate::sim
