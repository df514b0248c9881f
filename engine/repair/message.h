// engine/repair/message.h — how a node asks its peers for log entries and rows that its own disk has damaged.
//
// Model: one request and one reply serve Raft logs and origin logs alike. Neither changes the receiver's term.
#pragma once
#include <cstdint>
#include <vector>

#include "engine/eventual/origin_log.h"
#include "engine/raft/types.h"

namespace quorate {

// Identifies one entry of a namespace: wherever it is found, it has the same content.
struct LogPosition {
  std::uint32_t era = 0;
  WriterId origin;           // 0: the Raft log
  std::uint64_t number = 0;  // its index, or its sequence number
  Term term;                 // of a Raft entry
  friend bool operator==(const LogPosition&, const LogPosition&) = default;
};

// Consecutive entries of one log. One of the two lists is empty.
struct LogBatch {
  EntryList entries;
  OriginPlace before;  // the first of `origin_entries`
  std::vector<OriginEntry> origin_entries;

  std::size_t size() const { return entries.size() + origin_entries.size(); }
  friend bool operator==(const LogBatch&, const LogBatch&) = default;
};

struct RepairRequest {
  LogPosition wanted;
  friend bool operator==(const RepairRequest&, const RepairRequest&) = default;
};

enum class RepairVerdict : std::uint8_t {  // stored: do not renumber
  kEntries = 1,                            // `batch` begins with the entry
  kInState = 2,                            // only the sender's state store has its effect
  kDamaged = 3,                            // the sender once held it, and has no usable copy
  kAbsent = 4,                             // the sender's log does not contain it
};

struct RepairReply {
  LogPosition wanted;  // repeated
  RepairVerdict verdict = RepairVerdict::kAbsent;
  Term sender_term;            // durable
  std::uint64_t in_state = 0;  // the last entry of that log in the sender's state store
  // With kInState, `before` is where the sender's origin log starts.
  LogBatch batch = {};
  friend bool operator==(const RepairReply&, const RepairReply&) = default;
};

// No release that can link sends it, and its receiver drops it.
struct OriginRequest {
  OriginId retired;
  friend bool operator==(const OriginRequest&, const OriginRequest&) = default;
};

// Asks for the readable rows of a range, whatever position the receiver's state has (state_rebuild.h).
struct RowsRequest {
  std::uint64_t id = 0;
  Payload range;  // empty: the meta row
  friend bool operator==(const RowsRequest&, const RowsRequest&) = default;
};

enum class StateStatus : std::uint8_t {  // stored: do not renumber
  kInUse = 1,
  kLost = 2,
  kNotRebuilt = 3,  // lost, and a rebuild with the help of all members has failed
};

struct RowsReply {
  std::uint64_t id = 0;  // repeated
  StateStatus status = StateStatus::kInUse;
  NodeId witness;  // the sender, or the source of its snapshot until that is confirmed
  Payload bytes;   // a page, or the meta row; empty: the sender has none
  friend bool operator==(const RowsReply&, const RowsReply&) = default;
};

}  // namespace quorate
