// sim/scenario/message_type.h — the types of peer messages that a fault can single out.
//
// Stored: the names appear in scenarios, so never rename one.
#pragma once
#include <array>
#include <cstdint>

namespace quorate::sim {

enum class MessageType : std::uint8_t {
  kVoteRequest,
  kVoteReply,
  kAppendRequest,
  kAppendReply,
  kCommitNotice,
  kHeartbeat,
  kHeartbeatReply,
  kSnapshotChunk,
  kSnapshotReply,
  kTimeoutNow,
  kReadIndexRequest,
  kReadIndexReply,
  kForward,
  kForwardReply,
  kEraEntries,
  kEraHave,
  kEraPull,
  kEraAsk,
  kClockNotice,
  kRepairRequest,
  kRepairReply,
  kRowsRequest,
  kRowsReply,
  kOther,   // none of the above
  kSystem,  // any message of the system group
};
constexpr auto JsonWords(MessageType) {
  return std::array{"vote_request",   "vote_reply",    "append_request",     "append_reply",
                    "commit_notice",  "heartbeat",     "heartbeat_reply",    "snapshot_chunk",
                    "snapshot_reply", "timeout_now",   "read_index_request", "read_index_reply",
                    "forward",        "forward_reply", "era_entries",        "era_have",
                    "era_pull",       "era_ask",       "clock_notice",       "repair_request",
                    "repair_reply",   "rows_request",  "rows_reply",         "other",
                    "system"};
}

}  // namespace quorate::sim
