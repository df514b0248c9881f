// engine/kv/needed_rows.h — predicts which rows commands and queries will read, so that they can be loaded before.
//
// Model: a prediction is a hint. It covers both branches of a transaction, and nothing of bytes that cannot be decoded.
// Ownership: it points into the bytes and transactions that were added.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "engine/kv/txn.h"
#include "engine/raft/types.h"
#include "engine/row_loader.h"

namespace quorate {

struct KvMeta;
struct OriginEntry;

// Whether all rows of the namespace can stay in the cache, with room to spare.
bool FitsIntoCache(const KvMeta& meta, const RowLoader& loader);

class NeededRows {
 public:
  // `limits` must outlive it.
  explicit NeededRows(const KvLimits& limits) : limits_(limits) {}

  void Add(const Entry& entry);
  void Add(const OriginEntry& entry);
  void AddCommand(std::string_view command);
  // Not its single keys, which its summary has.
  void AddRangesOf(const Txn& txn);
  // Of one page of a query.
  void AddRangeOf(const history::Read& read);

  // Returns the last load to wait for. `of_replaced`: what a put or a delete needs of its row.
  std::uint64_t Load(RowLoader& loader, const MapSpace& space,
                     ReadNeed of_replaced = ReadNeed::kValue) const;
  std::size_t key_count() const { return read_.size() + replaced_.size(); }

 private:
  void AddLate(std::string_view payload);
  void AddRangesOf(const TxnOp& op);
  void AddRangesOf(const history::Step& step);
  void AddRange(std::string_view from, std::string_view to, std::uint64_t rows,
                std::size_t pages = 1);
  void AddRange(const history::KeyRange& keys, std::uint64_t rows);

  const KvLimits& limits_;
  std::vector<std::string_view> read_;
  std::vector<std::string_view> replaced_;
  std::vector<RangeToLoad> ranges_;
  std::vector<Payload> late_writes_;  // keys point into them
};

}  // namespace quorate
