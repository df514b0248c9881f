#include "engine/kv/needed_rows.h"

#include <algorithm>

#include "engine/eventual/entry.h"
#include "engine/history/range_rows.h"
#include "engine/kv/envelope.h"
#include "engine/late/entry.h"
#include "engine/rows/meta.h"

namespace quorate {
namespace {

// How many rows a cursor of the history reads to pass so many. Its pages grow.
std::uint64_t RowsReadToPass(std::uint64_t rows, std::uint64_t max_page) {
  std::uint64_t read = 0;
  for (std::uint64_t page = 4; read < rows; page = std::min(4 * page, max_page)) read += page;
  return read;
}

}  // namespace

bool FitsIntoCache(const KvMeta& meta, const RowLoader& loader) {
  constexpr std::uint64_t kBytesPerRow = 128;  // besides its key and value
  return meta.size.bytes + kBytesPerRow * meta.row_count <= loader.cache_bytes() / 2;
}

void NeededRows::Add(const Entry& entry) {
  if (entry.kind == EntryKind::kLate) return AddLate(entry.payload.bytes());
  if (entry.kind != EntryKind::kCommand && entry.kind != EntryKind::kSizedCommand) return;
  if (Envelope envelope; DecodeEnvelope(entry, envelope)) AddCommand(envelope.command);
}

void NeededRows::Add(const OriginEntry& entry) {
  EventualWrites writes;
  if (!DecodeWrites(entry.payload.bytes(), writes)) return;
  // A late refresh keeps the stored value.
  for (const EventualWrite& write : writes)
    (write.is_refresh && !late_writes_.empty() ? read_ : replaced_).push_back(write.key);
}

void NeededRows::AddLate(std::string_view payload) {
  const std::optional<LateEntry> entry = DecodeLateEntry(payload);
  const auto* const late = entry ? std::get_if<LateWrites>(&*entry) : nullptr;
  if (late == nullptr) return;
  for (const OriginEntry& one : late->entries) {
    late_writes_.push_back(one.payload);
    Add(one);
  }
}

void NeededRows::AddCommand(std::string_view command) {
  TxnBatch batch;
  if (!DecodeTxnBatch(TxnBatchOf(command).value_or(""), batch)) return;
  for (const Txn& txn : batch.txns) {
    const TxnSummary summary = Summarize(txn);
    std::vector<std::string_view>& keys = summary.is_blind ? replaced_ : read_;
    keys.insert(keys.end(), summary.keys.begin(), summary.keys.end());
    if (summary.has_range) AddRangesOf(txn);
  }
}

void NeededRows::AddRangesOf(const Txn& txn) {
  for (const TxnCompare& compare : txn.compares) {
    if (compare.test == TxnCompare::Test::kKeyCount)
      AddRange(compare.key, compare.value, compare.number);
  }
  for (const TxnOp& op : txn.then) AddRangesOf(op);
  for (const TxnOp& op : txn.otherwise) AddRangesOf(op);
}

void NeededRows::AddRangesOf(const TxnOp& op) {
  if (const auto* const range = std::get_if<RangeOp>(&op)) {
    const std::uint64_t max_rows = limits_.max_range_rows;
    AddRange(range->from, range->to,
             range->limit == 0 ? max_rows : std::min(range->limit, max_rows),
             range->keys_only ? RangeOp::kOmittedValueDivisor : 1);
  } else if (const auto* const erase = std::get_if<DeleteRangeOp>(&op)) {
    AddRange(erase->from, erase->to, limits_.max_loaded_range_rows);
  } else if (const auto* const query = std::get_if<HistoryReadOp>(&op)) {
    for (const history::Step& step : query->steps) AddRangesOf(step);
  } else if (const auto* const update = std::get_if<HistoryWriteOp>(&op)) {
    for (const history::Step& step : update->steps) AddRangesOf(step);
  }
}

void NeededRows::AddRangesOf(const history::Step& step) {
  if (const auto* const read = std::get_if<history::Read>(&step)) {
    AddRangeOf(*read);
  } else if (const auto* const erase = std::get_if<history::Erase>(&step)) {
    AddRange(erase->keys, limits_.max_loaded_range_rows);
  } else if (const auto* const compare = std::get_if<history::Compare>(&step)) {
    AddRange(compare->keys, limits_.max_loaded_range_rows);
  }
}

// A query pauses after two pages, or once it has counted a sixteenth of a page beyond the rows that it returns.
void NeededRows::AddRangeOf(const history::Read& read) {
  const std::uint64_t page = limits_.max_range_rows;
  std::uint64_t rows = 2 * page;
  if (read.count_only) rows = 0;
  if (read.limit > 0 && history::IsInKeyOrder(read))
    rows = std::min(rows, static_cast<std::uint64_t>(read.limit));
  AddRange(read.keys,
           RowsReadToPass(std::min(rows + page / 16 + 3, 2 * page + 1), limits_.history_page_rows));
}

void NeededRows::AddRange(const history::KeyRange& keys, std::uint64_t rows) {
  if (!keys.end.empty())
    AddRange(keys.key, keys.end == history::kNoUpperBound ? std::string_view() : keys.end, rows);
}

// A reader looks at the row after its last, and so does the store.
void NeededRows::AddRange(std::string_view from, std::string_view to, std::uint64_t rows,
                          std::size_t pages) {
  if (ranges_.size() == limits_.max_loaded_ranges || (!to.empty() && to <= from)) return;
  ranges_.push_back(
      {from,
       to,
       {.rows = static_cast<std::size_t>(std::min(rows, limits_.max_loaded_range_rows)) + 2,
        .bytes = limits_.max_range_bytes / 2 * (3 + 2 * pages)}});
}

std::uint64_t NeededRows::Load(RowLoader& loader, const MapSpace& space,
                               ReadNeed of_replaced) const {
  std::uint64_t load = RowLoader::kNoLoad;
  if (!read_.empty()) load = loader.Load(space, read_, ReadNeed::kValue);
  if (!replaced_.empty()) load = std::max(load, loader.Load(space, replaced_, of_replaced));
  for (const RangeToLoad& range : ranges_) load = std::max(load, loader.LoadRange(space, range));
  return load;
}

}  // namespace quorate
