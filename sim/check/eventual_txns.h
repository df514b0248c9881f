// sim/check/eventual_txns.h — the replies to transactions of an eventual era, against the reference model.
//
// Model: the caller passes the rows that the node had merged. It does not know exactly which of them the node took for
//   expired, so a reply is right if it is right for some cluster time within a window.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "sim/history/reference_txn.h"

namespace quorate::sim {

struct MergedRows {
  ModelRows rows;  // expired ones too
  // The node hides the rows that expire by some time from the first to the second.
  std::uint64_t earliest_ms = 0;
  std::uint64_t latest_ms = 0;
  // Expired rows count as stored until they are collected, and may be left from earlier eras.
  std::uint64_t max_stored_keys = 0;
};

bool IsRightReplyToReads(const TxnBatch& batch, const KvReply& reply, const MergedRows& merged,
                         const KvLimits& limits);

using ModelWrites = std::map<std::string, std::optional<ModelRow>>;
// Whether the blind writes yield this reply and these writes (whose versions are {}).
bool IsRightReplyToWrites(const TxnBatch& batch, const KvReply& reply, const ModelWrites& writes,
                          const MergedRows& merged);

}  // namespace quorate::sim
