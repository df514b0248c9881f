// engine/mode/switch.h — the entries of a namespace's log that change its mode, and what each of them does.
//
// Model: clients ask by `SwitchMode{to, epoch}`, which ends epoch `epoch` and no other: a second copy of it changes nothing
//   and is told how far the switch has come, however late it comes. Whoever leads the log drives a switch on by
//   `SwitchStep`s. `Decide` and `Follow` are pure functions of the log, over one table (`ModeTransitions`) that nothing else
//   decides: each replica comes to the same mode at the same index.
//     strong → eventual: the request itself.
//     eventual → strong: request → Fence → (Cut) → Complete; Abort at any time before Complete.
//   Asking for the mode that the namespace is about to leave ends a switch that is under way.
//   A switch to strong may leave out members, the *absentees*. Naming others than the running switch does restarts it.
// Stored and sent: do not change the layouts. Errors: nullopt for bytes that `Encode` would not have written.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/late/state.h"
#include "engine/mode/mode.h"

namespace quorate {

struct SwitchMode {
  Mode to = Mode::kEventual;
  std::uint32_t epoch = 0;  // that is to end
  NodeSet absent = {};      // counts only in a switch to strong
  bool force = false;       // switch to eventual although late writes are outstanding
  friend bool operator==(const SwitchMode&, const SwitchMode&) = default;
};

enum class SwitchStatus : std::uint8_t {  // stored: do not renumber
  kSwitched = 1,                          // by this request, or by another one for the same
  kOtherEpoch = 2,                        // it is not, or no more, the one that was named
  kUnderWay = 3,
  // Refusals, which change nothing.
  kAwaitsLateWrites = 4,
  kHasHistory = 5,
  kLateListFull = 6,
  // These are found before the request is logged (engine/inspection.h).
  kNotAMember = 8,
  kNoMajority = 9,
};
inline bool IsRefusal(SwitchStatus status) { return status > SwitchStatus::kUnderWay; }
// For users. Empty if it is no refusal.
const char* RefusalText(SwitchStatus status);

// The state of a namespace, besides its mode, that can refuse a switch.
struct SwitchGuards {
  bool awaits_late_writes = false;
  bool has_history = false;
  bool is_late_list_full = false;
  bool allows_fallback = false;
  friend bool operator==(const SwitchGuards&, const SwitchGuards&) = default;
};
// Without `has_history`.
SwitchGuards GuardsOf(const LateState& late, const KvLimits& limits);

struct SwitchReply {
  SwitchStatus status = SwitchStatus::kSwitched;
  ModeState now;
  friend bool operator==(const SwitchReply&, const SwitchReply&) = default;
};

enum class StepKind : std::uint8_t {  // stored: do not renumber
  kFence = 1,                         // nobody takes a write of this era any more
  kCut = 2,                           // everybody fetches what `upto` names
  kComplete = 3,                      // the next era begins with the merge of `upto`
  kAbort = 4,                         // the era goes on
};
struct SwitchStep {
  StepKind kind = StepKind::kFence;
  Index change;                 // of the request that it belongs to; of another one it does nothing
  VersionVector upto;           // kCut, kComplete
  GivenUp why = GivenUp::kNot;  // kAbort
  NodeId blocked_by = {};       // kAbort
  std::uint64_t date_ms = 0;    // kComplete: rows that were to be over by then are, for good
  Digest rows = {};             // kComplete: of all that the next era begins with
  // kComplete with absentees, or with `stores_cut`: one for each writer that `upto` lists, in its order.
  std::vector<OriginEnd> ends = {};
  bool stores_cut = false;  // for nodes that return with an old disk; old entries lack it
  friend bool operator==(const SwitchStep&, const SwitchStep&) = default;
};

std::string Encode(const SwitchMode& request);
std::optional<SwitchMode> DecodeSwitchMode(std::string_view bytes);
std::string Encode(const SwitchReply& reply);
std::optional<SwitchReply> DecodeSwitchReply(std::string_view bytes);
std::string Encode(const SwitchStep& step);
std::optional<SwitchStep> DecodeSwitchStep(std::string_view bytes);

// ---- the table -----------------------------------------------------------------------------------------

enum class ModeEvent : std::uint8_t {
  kAskEventual,
  kAskStrong,
  kFence,
  kCut,
  kComplete,
  kAbort,
  kOtherAbsentees
};
const char* NameOf(ModeEvent event);

struct ModeTransition {
  Mode mode;
  Phase phase;
  ModeEvent on;
  Mode next_mode;
  Phase next_phase;
};
// What is not in it changes nothing.
std::span<const ModeTransition> ModeTransitions();

// What the request of the entry at `index` does to a namespace that is in this state.
SwitchReply Decide(const SwitchMode& request, Index index, const ModeState& state,
                   const SwitchGuards& guards = {});
// And what a step does. Requires of kComplete: the state is the merge of exactly `upto`.
ModeState Follow(const SwitchStep& step, Index index, const ModeState& state);

// kNotAMember or kNoMajority, if a switch cannot leave out these nodes.
std::optional<SwitchStatus> CheckAbsentees(const NodeSet& absent, const NodeSet& voters,
                                           const NodeSet& learners);

}  // namespace quorate
