// tests/property/moves.h — the one generator of moves: what clients, operators, the network, disks and clocks do.
//
// Model: a move is a plain value, and is legal in any state; one that does not apply does nothing. So a schedule
//   shrinks by dropping any of its moves. driver.h plays moves on a cluster.
// Adding a kind: a value of `Kind`, its row in moves.cc, and its case in `Driver::Play`.
#pragma once
#include <cstdint>
#include <iosfwd>
#include <map>
#include <string>
#include <vector>

#include <rapidcheck.h>

#include "engine/base/strong.h"

namespace quorate::property {

// moves.cc says what each one does.
enum class Kind : std::uint8_t {
  kPut,
  kPutWithTtl,
  kRefresh,
  kDelete,
  kCompareAndPut,
  kIncrement,
  kGet,
  kDeliver,
  kReorder,
  kDuplicate,
  kDrop,
  kSync,
  kWork,
  kPass,
  kRun,
  kCut,
  kIsolate,
  kReconnect,
  kStallDisk,
  kHeal,
  kCrash,
  kRestart,
  kSkewClock,
  kTransfer,
  kSwitch,
  kSwitchWithout,
  kAbortSwitch,
  kAllowFallback,
  kDenyFallback,
  kStartFallback,
  kAddMember,
  kRemoveMember,
  kReplaceMember,
};

struct Move {
  Kind kind = Kind::kPut;
  NodeId node{1};
  NodeId other{1};
  std::string key = "a";  // "a", "b" or "c"; no move deletes "a" or gives it a TTL
  int client = 0;
  int amount = 0;  // its unit and range depend on the kind
};
using Moves = std::vector<Move>;
inline constexpr int kClients = 4;

std::ostream& operator<<(std::ostream& out, const Move& move);

// The relative frequency of each kind.
using Mix = std::map<Kind, std::size_t>;
// Adds the weights.
Mix operator+(Mix mix, const Mix& more);

inline const Mix kRequests = {{Kind::kPut, 8},    {Kind::kPutWithTtl, 3},    {Kind::kRefresh, 2},
                              {Kind::kDelete, 3}, {Kind::kCompareAndPut, 3}, {Kind::kIncrement, 2},
                              {Kind::kGet, 6}};
// Progress in small steps, with lost, repeated and late messages.
inline const Mix kSteps = {{Kind::kDeliver, 14}, {Kind::kReorder, 4}, {Kind::kDuplicate, 3},
                           {Kind::kDrop, 3},     {Kind::kSync, 7},    {Kind::kWork, 7},
                           {Kind::kPass, 3},     {Kind::kRun, 10}};
inline const Mix kPartitions = {{Kind::kCut, 1},
                                {Kind::kIsolate, 2},
                                {Kind::kReconnect, 1},
                                {Kind::kStallDisk, 1},
                                {Kind::kHeal, 3}};
inline const Mix kCrashes = {{Kind::kCrash, 1}, {Kind::kRestart, 4}};
inline const Mix kSwitches = {
    {Kind::kSwitch, 4}, {Kind::kSwitchWithout, 3}, {Kind::kAbortSwitch, 1}};
inline const Mix kFallback = {
    {Kind::kAllowFallback, 2}, {Kind::kDenyFallback, 1}, {Kind::kStartFallback, 3}};
inline const Mix kMembers = {
    {Kind::kAddMember, 1}, {Kind::kRemoveMember, 1}, {Kind::kReplaceMember, 1}};

// Moves on the nodes from 1 to `nodes`. Their number grows from case to case, to `max_moves` at RapidCheck's default `max_size`.
rc::Gen<Moves> AnyMoves(const Mix& mix, std::uint32_t nodes, int max_moves);

}  // namespace quorate::property
