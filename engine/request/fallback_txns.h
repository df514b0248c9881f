// engine/request/fallback_txns.h — runs plain transactions over the applied state and a node's fallback writes.
//
// Model: a request first queries the state machine, and is then completed here, with the overlay's rows in place of the stored ones.
// Versions: a row of the overlay shows its base as its version. No stored row has such a version, so no condition on it can hold.
#pragma once
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "engine/kv/txn.h"
#include "engine/request/fallback_overlay.h"

namespace quorate {

// The batch that a request carries. It has no transactions unless it is valid, and all of them are plain.
TxnBatch FallbackBatchOf(const Payload& payload);
// The query that a batch of writes needs: which of its keys exist, and the values of those that it reads or refreshes.
Payload FallbackWriteQuery(const TxnBatch& batch);

// What a node in fallback shows. Rows that expire by these times are absent; no leader logs their expiry.
struct FallbackView {
  const FallbackOverlay& overlay;
  const KvLimits& limits;
  std::uint64_t stored_ms = 0;
  std::uint64_t overlay_ms = 0;
};

// `stored`: the state machine's reply to the batch.
Payload ReadInFallback(const FallbackView& view, const TxnBatch& batch, const Payload& stored);

struct FallbackEffect {
  Payload writes;  // of an origin entry; empty: the batch only refreshes absent keys
  Payload reply;
  std::vector<std::string_view> new_keys =
      {};  // see `FallbackOverlay::MarkNew`; they point into the batch
};
// `stored`: the reply to its `FallbackWriteQuery`. nullopt: it is too big.
std::optional<FallbackEffect> WriteInFallback(const FallbackView& view, const TxnBatch& batch,
                                              const Payload& stored, const Version& base);

}  // namespace quorate
