// sim/check/eventual_txns.h — the replies to transactions of an eventual era, against the reference model.
//
// Model: the caller passes the rows that the node had merged. It does not know exactly which of them the node took for
//   expired, so a reply is right if it is right for some cluster time within a window.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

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

// What an entry writes, and what its node may have had before.
struct EntryWrites {
  struct Key {
    std::vector<std::optional<ModelRow>> before = {std::nullopt};  // one of these, perhaps expired
    std::optional<std::optional<ModelRow>> write =
        {};  // with version {}; the inner nullopt is a delete
    bool is_refresh = false;
  };
  std::map<std::string, Key> keys = {};  // that the batch names or the entry writes
  // As in MergedRows.
  std::uint64_t earliest_ms = 0;
  std::uint64_t latest_ms = 0;
};
// Whether the batch yields this reply and these writes. A key that it never puts or deletes must be written as a refresh.
bool IsRightReplyToWrites(const TxnBatch& batch, const KvReply& reply, const EntryWrites& entry);

}  // namespace quorate::sim
