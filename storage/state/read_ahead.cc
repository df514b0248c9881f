#include "storage/state/read_ahead.h"

#include <algorithm>
#include <iterator>

#include "storage/keys.h"

namespace quorate {
namespace {

constexpr std::size_t kMaxMissingRequests = 1024;
// A reader that has reached the end of a page probably needs much more.
constexpr KvLimit kFirstMissingPage{.rows = 32, .bytes = std::size_t{256} << 10};
constexpr KvLimit kNextMissingPage{.rows = 4096, .bytes = std::size_t{2} << 20};
constexpr std::size_t kMinNextPageRows = 256;
constexpr std::size_t kPageGrowth = 4;
constexpr Duration kQuickRead = Microseconds(500);
constexpr std::uint32_t kQuickReadsInARow = 16;

absl::Status DiskNeeded() { return absl::CancelledError(""); }

ReadAhead::Request LookupOf(std::string_view key) {
  return {std::string(key), std::string(key) + '\0', std::nullopt};
}

std::vector<KvRow>::const_iterator FirstRowFrom(const ReadAhead::Page& page, std::string_view key) {
  return std::partition_point(page.rows.begin(), page.rows.end(),
                              [key](const KvRow& row) { return std::string_view(row.key) < key; });
}

std::optional<std::string_view> ValueIn(const ReadAhead::Page& page, std::string_view key) {
  const auto row = FirstRowFrom(page, key);
  if (row == page.rows.end() || row->key != key) return std::nullopt;
  return row->value;
}

std::size_t MemoryOf(const ReadAhead::Page& page) {
  return 2 * sizeof(page) + page.from.size() + page.to.size() + page.row_bytes +
         page.rows.size() * sizeof(KvRow);
}

}  // namespace

ReadAhead& ReadAhead::Under(std::uint32_t first_unsynced_layer) {
  if (std::exchange(layer_, first_unsynced_layer) == first_unsynced_layer) return *this;
  while (!pages_.empty()) Erase(pages_.begin());
  return *this;
}

const ReadAhead::Page* ReadAhead::Covering(std::string_view key) const {
  const auto next = by_from_.upper_bound(key);
  if (next == by_from_.begin()) return nullptr;
  const auto page = std::prev(next)->second;
  if (key >= std::string_view(page->to)) return nullptr;
  pages_.splice(pages_.end(), pages_, page);
  return &*page;
}

bool ReadAhead::MayReadDisk(std::string_view key) const {
  return !avoids_disk_ || (is_reading_past_ && QuickReadsOf(key) >= kQuickReadsInARow);
}

std::uint32_t& ReadAhead::QuickReadsOf(std::string_view key) const {
  return IsSpanKey(key) ? quick_span_reads_ : quick_row_reads_;
}

void ReadAhead::NoteRead(std::string_view key) const {
  if (avoids_disk_ && IsSpanKey(key)) is_reading_past_ = true;
}

bool ReadAhead::IsQuick(MonoTime start) const { return clock_ && now() - start < kQuickRead; }

void ReadAhead::CountRead(std::string_view key, bool was_quick) const {
  std::uint32_t& count = QuickReadsOf(key);
  count = was_quick ? std::min(count + 1, kQuickReadsInARow) : 0;
}

template <class DiskRead>
auto ReadAhead::Timed(std::string_view key, DiskRead read) const {
  if (!is_reading_past_ && !IsSpanKey(key)) return read();
  const MonoTime start = now();
  auto result = read();
  CountRead(key, result.ok() && IsQuick(start));
  return result;
}

void ReadAhead::NoteMissing(Request request) const {
  if (missing_.size() < kMaxMissingRequests) missing_.push_back(std::move(request));
}

absl::StatusOr<std::optional<std::string>> ReadAhead::Get(std::string_view key) const {
  NoteRead(key);
  const Page* const page = Covering(key);
  if (page == nullptr && !MayReadDisk(key)) {
    has_failed_ = true;
    NoteMissing(LookupOf(key));
    return DiskNeeded();
  }
  absl::StatusOr<std::optional<std::string>> value =
      page == nullptr ? Timed(key, [&] { return disk_.Get(key); })
                      : std::optional<std::string>(ValueIn(*page, key));
  if (value.ok() && value->has_value()) ++rows_found_;
  return value;
}

// A key that is left out fails nothing, but is loaded together with those that do.
void ReadAhead::GetMany(std::span<const std::string_view> keys, std::size_t max_bytes,
                        TakeRow take) const {
  std::vector<std::string_view> uncovered;
  for (const std::string_view key : keys) {
    if (Covering(key) != nullptr) continue;
    if (avoids_disk_) {
      NoteMissing(LookupOf(key));
    } else {
      uncovered.push_back(key);
    }
  }
  if (uncovered.empty()) return;
  disk_.GetMany(uncovered, max_bytes,
                [&](std::string_view key, std::optional<std::string_view> value) {
                  rows_found_ += value ? 1 : 0;
                  take(key, value);
                });
}

absl::StatusOr<KvPage> ReadAhead::Scan(std::string_view from, std::optional<std::string_view> to,
                                       KvLimit limit) const {
  if (!to) return disk_.Scan(from, to, limit);
  NoteRead(from);
  KvPage found;
  while (from < *to) {
    const Page* const page = Covering(from);
    if (page == nullptr) break;
    const auto first = FirstRowFrom(*page, from);
    const auto end = FirstRowFrom(*page, *to);
    auto row = first;
    for (std::size_t bytes = 0; row != end; ++row) {
      if (std::cmp_equal(row - first, limit.rows) || (bytes > 0 && bytes >= limit.bytes)) break;
      bytes += row->key.size() + row->value.size();
    }
    found.rows.assign(first, row);
    found.more = row != end;
    if (found.more) return found;
    from = page->to;
    found.more = !found.rows.empty() && from < *to;
    if (found.more) return found;
  }
  if (from >= *to) return found;
  // A scan of rows can pass any number of deleted ones.
  if (!avoids_disk_ || (IsSpanKey(from) && MayReadDisk(from))) {
    absl::StatusOr<KvPage> page = Timed(from, [&] { return disk_.Scan(from, to, limit); });
    if (page.ok() && page->rows.empty()) KeepEndOfRun(from, *to);
    return page;
  }
  KvLimit wanted = kFirstMissingPage;
  const auto next = by_from_.lower_bound(from);
  if (next != by_from_.begin() && std::prev(next)->second->to == from) {
    const std::size_t rows = kPageGrowth * std::prev(next)->second->rows.size();
    wanted = {std::clamp(rows, kMinNextPageRows, kNextMissingPage.rows), kNextMissingPage.bytes};
  }
  wanted = {std::max(wanted.rows, limit.rows), std::max(wanted.bytes, limit.bytes)};
  has_failed_ = true;
  NoteMissing({std::string(from), std::string(*to), wanted});
  return DiskNeeded();
}

// Watches read each new change, and would otherwise search all files for it.
void ReadAhead::KeepEndOfRun(std::string_view from, std::string_view to) const {
  const std::string_view run = ChangeRunOf(from);
  if (run.empty() || !to.starts_with(run) || max_bytes_ == 0) return;
  std::string end = AfterPrefix(std::string(run));
  const absl::StatusOr<KvPage> rest = disk_.Scan(to, end, {.rows = 1, .bytes = 1});
  if (rest.ok() && rest->rows.empty()) Keep({std::string(from), std::move(end)});
}

bool ReadAhead::TryWithoutDisk(absl::FunctionRef<void()> read) {
  missing_.clear();
  has_failed_ = false;
  avoids_disk_ = max_bytes_ > 0;
  read();
  avoids_disk_ = false;
  is_reading_past_ = false;
  return !has_failed_;
}

std::optional<ReadAhead::Request> ReadAhead::Uncovered(std::string from, std::string to,
                                                       KvLimit limit) const {
  limit.bytes = std::min(limit.bytes, max_read_bytes());
  while (from < to && max_bytes_ > 0) {
    const Page* const page = Covering(from);
    if (page == nullptr) return Request{std::move(from), std::move(to), limit};
    const auto rows = static_cast<std::size_t>(page->rows.end() - FirstRowFrom(*page, from));
    const std::size_t bytes = rows == 0 ? 0 : page->row_bytes * rows / page->rows.size();
    if (rows >= limit.rows || bytes >= limit.bytes) break;
    limit = {limit.rows - rows, limit.bytes - bytes};
    from = page->to;
  }
  return std::nullopt;
}

std::optional<ReadAhead::Page> ReadAhead::Read(const Request& request) const {
  Page page{request.from, request.to};
  const MonoTime start = now();
  if (request.limit) {
    const KvLimit limit{request.limit->rows, std::min(request.limit->bytes, max_read_bytes())};
    absl::StatusOr<KvPage> read = disk_.Scan(request.from, request.to, limit);
    if (!read.ok()) return std::nullopt;
    if (read->more) page.to = read->rows.back().key + '\0';
    page.rows = std::move(read->rows);
  } else {
    absl::StatusOr<std::optional<std::string>> read = disk_.Get(request.from);
    if (!read.ok()) return std::nullopt;
    if (std::optional<std::string>& value = *read)
      page.rows.push_back({request.from, *std::move(value)});
  }
  page.was_quick = IsQuick(start);
  for (const KvRow& row : page.rows) page.row_bytes += row.key.size() + row.value.size();
  return page;
}

void ReadAhead::Add(Page page, std::uint32_t first_unsynced_layer) {
  CountRead(page.from, page.was_quick);
  if (first_unsynced_layer == layer_) Keep(std::move(page));
}

void ReadAhead::Keep(Page page) const {
  if (const Page* const other = Covering(page.from); other != nullptr && other->to >= page.to)
    return;
  for (auto other = by_from_.lower_bound(page.from);
       other != by_from_.end() && other->second->to <= page.to;)
    Erase((other++)->second);
  bytes_ += MemoryOf(page);
  const auto added = pages_.insert(pages_.end(), std::move(page));
  by_from_.emplace(added->from, added);
  while (bytes_ > max_bytes_) Erase(pages_.begin());
}

void ReadAhead::Erase(Pages::iterator page) const {
  bytes_ -= MemoryOf(*page);
  by_from_.erase(page->from);
  pages_.erase(page);
}

}  // namespace quorate
