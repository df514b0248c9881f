#include "storage/state/sorted_runs.h"

#include <algorithm>
#include <bit>
#include <compare>
#include <iterator>
#include <utility>

namespace quorate {
namespace {

// Numbers that sort as the first bytes do.
template <class Numbers>
Numbers NumbersOf(std::string_view bytes) {
  Numbers numbers{};
  std::copy_n(bytes.begin(), std::min(bytes.size(), sizeof numbers),
              reinterpret_cast<char*>(numbers.data()));
  if (std::endian::native == std::endian::little) {
    for (std::uint64_t& number : numbers) number = std::byteswap(number);
  }
  return numbers;
}

std::strong_ordering CompareByHeads(const auto& a, const auto& b) {
  for (std::size_t i = 0; i < a.head.size(); ++i) {
    if (a.head[i] != b.head[i]) return a.head[i] <=> b.head[i];
  }
  return a.key() <=> b.key();
}

}  // namespace

SortedRuns::KeyHead SortedRuns::HeadOf(std::string_view key) const {
  return NumbersOf<KeyHead>(key.substr(prefix_.size()));
}

// ---- writing --------------------------------------------------------------------------------------------

void SortedRuns::Add(const PackedRow& row, std::size_t max_unsorted_rows) {
  const std::string_view key = row.key();
  // Rows that arrive in order, as those of a snapshot do, leave no sorting to the first scan.
  if (unsorted_.empty() && (runs_.empty() || runs_.back().back().key() < key)) {
    if (runs_.empty() || runs_.back().size() >= kMaxMergedRows) runs_.emplace_back();
    return runs_.back().push_back({HeadOf(key), &row});
  }
  if (unsorted_.size() >= max_unsorted_rows) Sort();
  const std::string_view shared =
      unsorted_.empty() ? key : unsorted_.front()->key().substr(0, shared_bytes_);
  shared_bytes_ = static_cast<std::size_t>(std::ranges::mismatch(shared, key).in1 - shared.begin());
  unsorted_.push_back(&row);
}

void SortedRuns::Erase(std::string_view from, std::string_view to) {
  Sort();
  for (Run& run : runs_) run.erase(LowerBound(run, from), LowerBound(run, to));
  std::erase_if(runs_, [](const Run& run) { return run.empty(); });
}

void SortedRuns::Sort() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (unsorted_.empty()) return;
  Run run = TakeUnsorted();
  for (; !runs_.empty(); runs_.pop_back()) {
    const std::size_t before = runs_.back().size();
    if (before >= 2 * run.size() || before + run.size() > kMaxMergedRows) break;
    run = Merge(runs_.back(), run);
  }
  if (!run.empty()) runs_.push_back(std::move(run));
}

SortedRuns::Run SortedRuns::TakeUnsorted() {
  // In a span's index, many keys differ only in the revision at their end.
  struct Item {
    std::array<std::uint64_t, 3> head;
    Entry entry;
    std::string_view key() const { return entry.key(); }
  };
  std::vector<Item> items;
  items.reserve(unsorted_.size());
  for (const PackedRow* const row : std::exchange(unsorted_, {})) {
    if (row->is_superseded) continue;
    const std::string_view key = row->key();
    items.push_back(
        {NumbersOf<decltype(Item::head)>(key.substr(shared_bytes_)), {HeadOf(key), row}});
  }
  std::ranges::stable_sort(items,
                           [](const Item& a, const Item& b) { return CompareByHeads(a, b) < 0; });
  Run run;
  run.reserve(items.size());
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (i + 1 == items.size() || CompareByHeads(items[i], items[i + 1]) != 0)
      run.push_back(items[i].entry);
  }
  return run;
}

SortedRuns::Run SortedRuns::Merge(const Run& older, const Run& newer) {
  Run merged;
  merged.reserve(older.size() + newer.size());
  // Of two equal entries, a union takes that of its first range.
  std::ranges::set_union(newer, older, std::back_inserter(merged),
                         [](const Entry& a, const Entry& b) { return CompareByHeads(a, b) < 0; });
  return merged;
}

// ---- reading --------------------------------------------------------------------------------------------

SortedRuns::Run::const_iterator SortedRuns::LowerBound(const Run& run, std::string_view key) const {
  if (!key.starts_with(prefix_)) return key < prefix_ ? run.begin() : run.end();
  const struct {
    KeyHead head;
    std::string_view text;
    std::string_view key() const { return text; }
  } wanted{HeadOf(key), key};
  return std::ranges::partition_point(
      run, [&](const Entry& entry) { return CompareByHeads(entry, wanted) < 0; });
}

SortedRuns::Cursor SortedRuns::From(std::string_view key) {
  Sort();
  Cursor cursor;
  for (std::size_t i = 0; i < runs_.size(); ++i)
    cursor.Add({{LowerBound(runs_[i], key), runs_[i].cend()}, i});
  return cursor;
}

std::size_t SortedRuns::UnsortedRows() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return unsorted_.size();
}

void SortedRuns::Cursor::Next() {
  const Rest least = rests_.back();
  rests_.pop_back();
  Add({least.rows.subspan(1), least.run});
}

void SortedRuns::Cursor::Add(Rest rest) {
  auto after = rests_.end();
  while (!rest.rows.empty()) {
    if (after == rests_.begin()) break;
    Rest& other = *std::prev(after);
    const std::strong_ordering order = CompareByHeads(rest.rows.front(), other.rows.front());
    if (order < 0) break;
    if (order == 0) {
      if (rest.run > other.run) std::swap(rest, other);
      rest.rows = rest.rows.subspan(1);
    }
    --after;
  }
  if (!rest.rows.empty()) rests_.insert(after, rest);
}

}  // namespace quorate
