#include "storage/state/write_layer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "storage/keys.h"

namespace quorate {
namespace {

constexpr std::size_t kMinChunkBytes = 512;
constexpr std::size_t kSortedRowBytes = 32;  // of a row in its table
// Of one table. It bounds how long a scan or a write spends on sorting, however large the layer is.
constexpr std::size_t kMaxUnsortedRows = 2048;
// A span's index gains a row with every write, and is rarely read. Most are so small that only the flush sorts them.
constexpr std::size_t kMaxUnsortedSpanRows = 32768;
// Of the disk, once more than was asked for is needed: rows may be hidden.
constexpr KvLimit kNextPage{.rows = 256, .bytes = 64 << 10};

// Partitions sort as their keys do. A key outside all tables is a partition of its own. A history has one for each kind of row
// and for each span's index, so that reading or dropping one does not sort the others.
std::string_view PartitionOf(std::string_view key) {
  const std::string_view table = TablePrefixOf(key);
  if (table.empty()) return key;
  const auto kind = static_cast<Table>(table.back());
  if (kind == Table::kChangeIndex) return key.substr(0, table.size() + 1 + sizeof(std::uint64_t));
  return IsHistoryTable(kind) || kind == Table::kLate ? key.substr(0, table.size() + 1) : table;
}

std::size_t SizeOfWrite(const KvRowView& write) {
  return write.key.size() + (write.value ? write.value->size() + write.suffix.size() : 0);
}

bool IsPageFull(std::size_t rows, std::size_t bytes, KvLimit limit) {
  return rows == limit.rows || (rows > 0 && bytes >= limit.bytes);
}

// Walks over what is visible through the layers, in key order.
class LayerMerge {
 public:
  LayerMerge(const WriteLayers& layers, const KvReader& disk, std::string_view from,
             OptionalBytes to, KvLimit first_page)
      : layers_(layers), disk_(disk), next_page_(from), to_(to), page_limit_(first_page) {
    cursors_.reserve(layers.size());
    for (const auto& layer : layers) cursors_.emplace_back(*layer, from, to);
  }

  // The caller needs only one more row.
  void ShrinkNextPage() { page_limit_.rows = 1; }

  // Before `Next`: takes the first rows at once, as far as `limit` allows and no layer has changed them. Returns their bytes.
  absl::StatusOr<std::size_t> TakeUnchanged(KvLimit limit, std::vector<KvRow>& rows) {
    if (absl::Status filled = FillPage(); !filled.ok()) return filled;
    const OptionalBytes changed = FirstKeyOfLayers();
    std::size_t count = 0;
    std::size_t bytes = 0;
    // `FillPage` has left out the dropped ranges.
    for (const KvRow& row : page_.rows) {
      if (IsPageFull(count, bytes, limit) || (changed && row.key >= *changed)) break;
      ++count;
      bytes += row.key.size() + row.value.size();
    }
    if (count == 0) return bytes;
    rows = std::exchange(page_.rows, {});
    page_.rows.assign(std::make_move_iterator(rows.begin() + static_cast<std::ptrdiff_t>(count)),
                      std::make_move_iterator(rows.end()));
    rows.resize(count);
    return bytes;
  }

  // The next row that is present; nullopt: there is none.
  absl::StatusOr<std::optional<KvRow>> Next() {
    for (;;) {
      if (absl::Status filled = FillPage(); !filled.ok()) return filled;
      const OptionalBytes key = FirstKeyOfLayers();
      const bool is_on_disk = at_ < page_.rows.size() && (!key || page_.rows[at_].key <= *key);
      if (!key && !is_on_disk) return std::nullopt;
      if (!key || (is_on_disk && page_.rows[at_].key < *key)) {
        KvRow& row = page_.rows[at_++];
        if (!IsDropped(row.key, layers_.size())) return std::move(row);
        continue;
      }
      if (is_on_disk) ++at_;
      if (const OptionalBytes value = TakeNewest(*key))
        return KvRow{std::string(*key), std::string(*value)};
    }
  }

 private:
  OptionalBytes FirstKeyOfLayers() const {
    OptionalBytes key;
    for (const WriteLayer::Cursor& cursor : cursors_) {
      if (cursor.row() != nullptr && (!key || cursor.row()->key() < *key))
        key = cursor.row()->key();
    }
    return key;
  }

  absl::Status FillPage() {
    while (at_ == page_.rows.size() && has_more_) {
      OptionalBytes end = to_;
      // A range that a layer has dropped may still be large on the disk, or damaged.
      NarrowToUndropped(end);
      absl::StatusOr<KvPage> page =
          end && *end <= next_page_ ? KvPage() : disk_.Scan(next_page_, end, page_limit_);
      if (!page.ok()) return page.status();
      page_ = *std::move(page);
      at_ = 0;
      has_more_ = page_.more || end != to_;
      page_limit_ = kNextPage;
      if (page_.more) {
        next_page_ = page_.rows.back().key + '\0';
      } else if (has_more_ && end) {
        next_page_ = *end;
      }
    }
    return absl::OkStatus();
  }

  // Moves `next_page_` past dropped ranges, and `end` back to the next one.
  void NarrowToUndropped(OptionalBytes& end) {
    std::vector<const KvDeleteRange*> dropped;
    for (const auto& layer : layers_) {
      for (const KvDeleteRange& range : layer->dropped()) {
        if (range.to > next_page_ && (!end || range.from < *end)) dropped.push_back(&range);
      }
    }
    std::ranges::sort(dropped, {}, &KvDeleteRange::from);
    for (const KvDeleteRange* const range : dropped) {
      if (range->from > next_page_) {
        end = range->from;
        break;
      }
      next_page_ = std::max(next_page_, range->to);
    }
  }

  // Whether one of the `newer` newest layers has dropped what older ones have.
  bool IsDropped(std::string_view key, std::size_t newer) const {
    return std::any_of(layers_.begin(), layers_.begin() + static_cast<std::ptrdiff_t>(newer),
                       [&](const auto& layer) { return layer->Drops(key); });
  }

  // Passes the key in all layers. nullopt: it is absent.
  OptionalBytes TakeNewest(std::string_view key) {
    OptionalBytes value;
    bool is_found = false;
    for (std::size_t i = 0; i < cursors_.size(); ++i) {
      const PackedRow* const row = cursors_[i].row();
      if (row == nullptr || row->key() != key) continue;
      if (!std::exchange(is_found, true) && !IsDropped(key, i)) value = row->value();
      cursors_[i].Next();
    }
    return value;
  }

  const WriteLayers& layers_;
  const KvReader& disk_;
  std::vector<WriteLayer::Cursor> cursors_;  // one for each layer
  KvPage page_;                              // of the disk
  std::size_t at_ = 0;
  bool has_more_ = true;  // the disk has rows after the page
  std::string next_page_;
  OptionalBytes to_;
  KvLimit page_limit_;
};

}  // namespace

// ---- writing --------------------------------------------------------------------------------------------

RowChunk& WriteLayer::Chunks::ChunkFor(std::size_t footprint) {
  if (filling != nullptr && filling->HasSpaceFor(footprint)) return *filling;
  const std::size_t usual_bytes = std::clamp(bytes, kMinChunkBytes, kMaxChunkBytes);
  const bool is_large = footprint > usual_bytes / 8;
  chunks.push_back(std::make_shared<RowChunk>(is_large ? footprint : usual_bytes));
  if (!is_large) filling = chunks.back().get();
  return *chunks.back();
}

PackedRow& WriteLayer::Append(Chunks& chunks, const KvRowView& write, std::uint32_t hash,
                              std::size_t spare_bytes) {
  const std::size_t footprint = PackedRow::FootprintOf(SizeOfWrite(write) + spare_bytes);
  PackedRow& row =
      chunks.ChunkFor(footprint).Append(write.key, hash, write.value, footprint, write.suffix);
  row.layer = number_;
  chunks.bytes += footprint + kSortedRowBytes;
  ++rows_;
  return row;
}

void WriteLayer::AddToTable(const PackedRow& row) {
  const std::string_view partition = PartitionOf(row.key());
  if (last_table_ == nullptr || last_table_->first != partition)
    last_table_ = &*tables_.try_emplace(std::string(partition), partition).first;
  last_table_->second.Add(row, IsSpanKey(row.key()) ? kMaxUnsortedSpanRows : kMaxUnsortedRows);
}

PackedRow* WriteLayer::Set(const KvRowView& write, std::uint32_t hash, PackedRow* last) {
  std::size_t spare_bytes = 0;
  if (last != nullptr && last->layer == number_) {
    if (last->Assign(write.value, write.suffix)) return nullptr;
    last->is_superseded = true;
    spare_bytes = SizeOfWrite(write) /
                  4;  // a value that keeps growing must not fill the layer with its copies
  }
  PackedRow& row = Append(cached_, write, hash, spare_bytes);
  AddToTable(row);
  return &row;
}

// An earlier row of the key is not marked as superseded, so the later one must be sorted after it.
void WriteLayer::SetUncached(const KvRowView& write) { AddToTable(Append(uncached_, write, 0, 0)); }

void WriteLayer::Drop(KvDeleteRange range) {
  last_table_ = nullptr;
  for (auto table = tables_.lower_bound(PartitionOf(range.from));
       table != tables_.end() && table->first < range.to;) {
    if (range.from <= table->first && !range.to.starts_with(table->first)) {
      table = tables_.erase(table);
      continue;
    }
    table++->second.Erase(range.from, range.to);
  }
  // A history drops the same range again and again, each time a little further.
  std::erase_if(dropped_, [&range](const KvDeleteRange& earlier) {
    return range.from <= earlier.from && earlier.to <= range.to;
  });
  dropped_.push_back(std::move(range));
}

// ---- reading --------------------------------------------------------------------------------------------

bool WriteLayer::Drops(std::string_view key) const {
  return std::any_of(dropped_.begin(), dropped_.end(), [key](const KvDeleteRange& range) {
    return key >= range.from && key < range.to;
  });
}

const PackedRow* WriteLayer::Find(std::string_view key) const {
  const auto table = tables_.find(PartitionOf(key));
  if (table == tables_.end()) return nullptr;
  const PackedRow* const found = table->second.From(key).row();
  return found == nullptr || found->key() != key ? nullptr : found;
}

std::vector<KvRowView> WriteLayer::Rows() const {
  std::vector<const PackedRow*> ordered;
  ordered.reserve(rows_);
  for (auto& [prefix, table] : tables_) {
    for (SortedRuns::Cursor at = table.From({}); at.row() != nullptr; at.Next())
      ordered.push_back(at.row());
  }
  // In key order, the rows are scattered over the layer's memory.
  constexpr std::size_t kPrefetchedRows = 12;
  std::vector<KvRowView> rows;
  rows.reserve(ordered.size());
  for (std::size_t i = 0; i < ordered.size(); ++i) {
    if (i + kPrefetchedRows < ordered.size()) __builtin_prefetch(ordered[i + kPrefetchedRows]);
    rows.push_back({ordered[i]->key(), ordered[i]->value()});
  }
  return rows;
}

std::size_t WriteLayer::UnsortedRows() const {
  std::size_t rows = 0;
  for (auto& [prefix, table] : tables_) rows += table.UnsortedRows();
  return rows;
}

WriteLayer::Cursor::Cursor(const WriteLayer& layer, std::string_view from, OptionalBytes to)
    : table_(layer.tables_.lower_bound(PartitionOf(from))),
      tables_end_(layer.tables_.end()),
      to_(to) {
  EnterTable(from);
  Settle();
}

void WriteLayer::Cursor::Next() {
  at_.Next();
  Settle();
}

// A table after the range stays unsorted.
void WriteLayer::Cursor::EnterTable(std::string_view from) {
  if (table_ != tables_end_ && to_ && table_->first >= *to_) table_ = tables_end_;
  if (table_ != tables_end_) at_ = table_->second.From(from);
}

void WriteLayer::Cursor::Settle() {
  while (table_ != tables_end_ && at_.row() == nullptr) {
    ++table_;
    EnterTable({});
  }
  row_ = table_ == tables_end_ || (to_ && at_.row()->key() >= *to_) ? nullptr : at_.row();
}

absl::StatusOr<KvPage> ScanThrough(const WriteLayers& layers, const KvReader& disk,
                                   std::string_view from, OptionalBytes to, KvLimit limit,
                                   KvRow* next) {
  REQUIRE(limit.rows >= 1);
  KvPage page;
  if (to && *to <= from) return page;
  // The row after the page tells whether there are more. The sum may overflow.
  LayerMerge merge(layers, disk, from, to, {std::max(limit.rows, limit.rows + 1), limit.bytes});
  const absl::StatusOr<std::size_t> unchanged_bytes = merge.TakeUnchanged(limit, page.rows);
  if (!unchanged_bytes.ok()) return unchanged_bytes.status();
  for (std::size_t bytes = *unchanged_bytes;;) {
    const bool is_full = IsPageFull(page.rows.size(), bytes, limit);
    if (is_full) merge.ShrinkNextPage();
    absl::StatusOr<std::optional<KvRow>> row = merge.Next();
    if (!row.ok()) return row.status();
    if (!row->has_value()) return page;
    if (is_full) {
      page.more = true;
      if (next != nullptr) *next = **std::move(row);
      return page;
    }
    bytes += (*row)->key.size() + (*row)->value.size();
    page.rows.push_back(**std::move(row));
  }
}

}  // namespace quorate
