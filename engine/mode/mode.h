// engine/mode/mode.h — what a namespace promises, in which era, and how far a switch has come.
//
// Model: an *era* is the period between two completed switches; it is the first part of every version, so that what
//   was written later wins whatever any clock says. The *epoch* rises with everything that changes what clients may
//   ask; whoever asks for a switch names the one that it means to end. A namespace begins in era 0 and epoch 0, in the
//   mode that it was created in. All of it is state of the namespace's log: the same at the same index on every node.
// Invariants: one mode an era; neither era nor epoch ever falls; only an eventual era has a phase.
// Stored and sent: do not change the layout.
#pragma once
#include <cstdint>
#include <limits>

#include "engine/base/bytes.h"
#include "engine/eventual/vector.h"
#include "engine/raft/configuration.h"

namespace quorate {

enum class Mode : std::uint8_t { kStrong = 1, kEventual = 2 };  // stored: do not renumber
inline const char* NameOf(Mode mode) { return mode == Mode::kStrong ? "strong" : "eventual"; }

// Of a switch from eventual to strong.
enum class Phase : std::uint8_t {  // stored: do not renumber
  kSteady = 1,                     // there is none
  kPredrain = 2,                   // writes go on, while everybody catches up
  kFenced = 3,                     // nobody takes a write
  kDraining = 4,                   // everybody fetches what the cut names
};
const char* NameOf(Phase phase);

// Why the last switch was given up.
enum class GivenUp : std::uint8_t {  // stored: do not renumber
  kNot = 1,
  kByOrder = 2,
  kMemberAway = 3,
  kMemberBehind = 4,  // it did not catch up in time
  kNotFenced = 5,     // a member did not say in time that it takes no writes any more
  kNotDrained = 6,    // a member did not get in time to what the others hold
  kDiffers = 7,       // replicas that hold the same entries have different rows: damage
  kMemberAhead =
      8,  // a member's clock, or an entry that it holds, is ahead of its time, or it does not know the date
  kMembersChange = 9,   // who takes part is being changed; a switch is not begun meanwhile
  kNoMajority = 10,     // an absentee is no member, or the others are no majority of the voters
  kAbsenteeLeads = 11,  // and could not transfer leadership
};
inline constexpr GivenUp kLastGivenUp = GivenUp::kAbsenteeLeads;
const char* NameOf(GivenUp why);

struct ModeState {
  Mode mode = Mode::kStrong;
  std::uint32_t era = 0;
  std::uint32_t epoch = 0;
  Phase phase = Phase::kSteady;
  Index change = {};       // of the entry that asked for the switch under way
  Index fence = {};        // of the entry since which nobody takes a write
  VersionVector cut = {};  // kDraining: what the next era begins with
  GivenUp given_up = GivenUp::kNot;
  NodeId blocked_by = {};  // whose fault that was; 0 = nobody's
  NodeSet absent = {};     // the members that the running switch leaves out
  friend bool operator==(const ModeState&, const ModeState&) = default;
};

// Eras alternate.
inline Mode ModeOfEra(const ModeState& now, std::uint32_t era) {
  if (era % 2 == now.era % 2) return now.mode;
  return now.mode == Mode::kStrong ? Mode::kEventual : Mode::kStrong;
}

// What clients have to know of it.
struct Standing {
  Mode mode = Mode::kStrong;
  std::uint32_t era = 0;
  std::uint32_t epoch = 0;
  friend bool operator==(const Standing&, const Standing&) = default;
};
inline Standing StandingOf(const ModeState& state) {
  return {.mode = state.mode, .era = state.era, .epoch = state.epoch};
}

void Encode(const ModeState& state, Encoder& encoder);
// Fail the decoder for bytes that `Encode` would not have written.
Mode DecodeMode(Decoder& decoder);
ModeState DecodeModeState(Decoder& decoder);

void EncodeNodes(const NodeSet& nodes, Encoder& encoder);
NodeSet DecodeNodes(Decoder& decoder);

}  // namespace quorate
