// engine/eventual/era_core.h — the parts of an era that record what this node holds and knows.
//
// Model: each part may use those declared before it, which it gets as arguments. The other parts of the era (era.h) make
//   their decisions from these; a function that takes `const EraCore&` changes none of them.
#pragma once
#include <cstdint>
#include <span>

#include "engine/eventual/apply_gate.h"
#include "engine/eventual/clock.h"
#include "engine/eventual/forks.h"
#include "engine/eventual/lag_tracker.h"
#include "engine/eventual/local_state.h"
#include "engine/eventual/log_set.h"
#include "engine/eventual/merge_feed.h"
#include "engine/eventual/peer_reports.h"
#include "engine/eventual/removable_writes.h"
#include "engine/eventual/report_schedule.h"
#include "engine/eventual/switch_fence.h"

namespace quorate {

struct EraCore {
  NodeId self;
  std::uint32_t era = 0;
  std::uint64_t members_epoch = 0;  // that this node reports (era_members.h)
  HybridClock clock;
  LagTracker lag;
  RemovableWrites removable;
  LogSet logs;
  PeerReports reports;
  ReportSchedule schedule;
  Forks forks;
  LocalState state;
  MergeFeed feed;
  ApplyGate gate;
  SwitchFence fence;
  friend bool operator==(const EraCore&, const EraCore&) = default;
};

// Creates the log if there is none. A sealed log that was deleted continues from its end.
const OriginLog& OpenLog(EraContext& context, EraCore& core, WriterId writer);
// Appends to a log, and lets the clock and the lag follow. Requires: the log exists, and there are entries.
void AppendToLog(EraContext& context, EraCore& core, WriterId origin,
                 std::span<const OriginEntry> entries);

// Whether the own log is the one that this node should append to.
bool HasOwnLog(const EraContext& context, const EraCore& core);

// Whether the state is the merge of exactly what the logs hold, so that its rows can be compared.
bool IsSettled(const EraCore& core);

// At the end of each step.
void CheckInvariants(const EraCore& core);

}  // namespace quorate
