// storage/state/batch_view.h — a batch whose rows point into the caller's memory, so that a flush need not copy the write buffer.
#pragma once
#include <cstddef>
#include <span>
#include <variant>
#include <vector>

#include "storage/kv.h"

namespace quorate {

// The ranges are deleted first. No row has a suffix.
struct BatchView {
  std::span<const KvDeleteRange> ranges;
  std::span<const KvRowView> rows;
};

inline std::size_t ValueBytesOf(const KvRowView& row) { return row.value ? row.value->size() : 0; }

// Has the effect of a `KvBatch`, which must outlive it. It leaves out the rows that a later range deletes.
class RangesFirstBatch {
 public:
  explicit RangesFirstBatch(const KvBatch& batch) {
    for (const KvChange& change : batch) {
      if (const auto* const range = std::get_if<KvDeleteRange>(&change)) {
        std::erase_if(rows_, [range](const KvRowView& row) {
          return row.key >= range->from && row.key < range->to;
        });
        ranges_.push_back(*range);
      } else if (const auto* const put = std::get_if<KvPut>(&change)) {
        rows_.push_back({put->key, put->value});
      } else {
        rows_.push_back({FirstKeyOf(change), std::nullopt});
      }
    }
  }

  BatchView view() const { return {ranges_, rows_}; }

 private:
  std::vector<KvDeleteRange> ranges_;
  std::vector<KvRowView> rows_;
};

}  // namespace quorate
