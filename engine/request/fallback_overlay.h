// engine/request/fallback_overlay.h — a node's undecided fallback writes by key, and the transactions that run over them.
//
// Model: it indexes the undecided entries of this node's logs, oldest boot first, up to `last`. A request first queries the state machine, and is then
//   completed here, with the overlay's rows in place of the stored ones.
// Invariants: a key keeps its base for as long as it is in the overlay, because the overlay hides what is applied under it.
// Versions: a row shows its base as its version. No stored row has such a version, so no condition on it can hold.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string_view>

#include "engine/eventual/entry.h"
#include "engine/eventual/vector.h"
#include "engine/kv/txn.h"

namespace quorate {

// Whether it only gets keys, or only puts and deletes keys whatever they hold.
bool SuitsFallback(const Txn& txn);
// The batch that a request carries. It has no transactions unless it is valid, and all of them suit fallback.
TxnBatch FallbackBatchOf(const Payload& payload);
// The query that a batch of such writes needs: which of the keys that it deletes exist.
Payload DeletedKeysQuery(const TxnBatch& batch);

// Rows that expire by these times are absent. No leader logs their expiry.
struct FallbackTime {
  std::uint64_t stored_ms = 0;
  std::uint64_t overlay_ms = 0;
};

class FallbackOverlay {
 public:
  struct Evaluated {
    Payload writes;  // of an origin entry
    Payload reply;
    std::size_t bytes = 0;  // that `Add` would count
  };

  // Requires: last < seq.
  void Add(OriginAt seq, const Payload& writes);
  // The entries up to `seq` are unreadable.
  void SkipTo(OriginAt seq) { last_ = std::max(last_, seq); }
  void DropTo(OriginAt seq);

  // `stored`: the state machine's reply to the batch.
  Payload Read(const TxnBatch& batch, const Payload& stored, FallbackTime time,
               const KvLimits& limits) const;
  // `stored`: its reply to `DeletedKeysQuery`. nullopt: that query was too big.
  std::optional<Evaluated> Write(const TxnBatch& batch, const Payload& stored, FallbackTime time,
                                 const Version& base) const;

  OriginAt last() const { return last_; }
  std::size_t keys() const { return rows_.size(); }
  std::size_t bytes() const { return bytes_; }

 private:
  // Its key and value point into the payload of entry `seq`.
  struct Row {
    OriginAt seq;
    Version base;
    std::optional<std::string_view> value;
    std::uint64_t expiry_ms = 0;
  };

  // Corrects the state machine's result.
  void Show(const GetOp& get, FallbackTime time, OpResult& result) const;

  std::deque<std::pair<OriginAt, Payload>> entries_;
  std::map<std::string_view, Row> rows_;
  OriginAt last_;
  std::size_t bytes_ = 0;
};

}  // namespace quorate
