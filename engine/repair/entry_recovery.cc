#include "engine/repair/entry_recovery.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "engine/rows/row.h"

namespace quorate {
namespace {

std::size_t MemoryOfRow(const MapRow& row) { return row.key.size() + row.value.size() + 128; }

// Puts "key9" before "key10".
bool IsInCountingOrder(const EventualWrite& a, const EventualWrite& b) {
  return std::pair(a.key.size(), a.key) < std::pair(b.key.size(), b.key);
}

class EntrySearch {
 public:
  // Assumes that the gap has written the rows with timestamps above `after`.
  EntrySearch(const OriginPlace& start, Stamp after, const GapAnchor& anchor,
              const std::multimap<Stamp, MapRow>& rows)
      : anchor_(anchor), after_(after), batch_{{}, start, {}} {
    for (auto row = rows.upper_bound(after); row != rows.end(); ++row) {
      if (writes_.empty() || entries().back().stamp != row->first) {
        entries().push_back({row->first, {}});
        writes_.emplace_back();
      }
      writes_.back().push_back(WriteOfRow(row->second));
    }
    if (!anchor.entry && !rows.contains(anchor.place.stamp)) {
      entries().push_back({anchor.place.stamp, {}});
      writes_.emplace_back();
    }
  }

  // `budget`: in bytes that are encoded or hashed, so that the search takes milliseconds.
  std::optional<LogBatch> Run(std::size_t budget) {
    budget_ = budget;
    const std::uint64_t last_found = batch_.before.seq.value() + writes_.size();
    const bool lacks_one = last_found + 1 == anchor_.last_unreadable();
    if (!lacks_one && last_found != anchor_.last_unreadable()) return std::nullopt;
    for (std::size_t i = 0; i < writes_.size(); ++i) EncodeEntry(i);
    if (lacks_one ? GuessPromise() : IsConfirmed() || GuessOrders()) return std::move(batch_);
    return std::nullopt;
  }

 private:
  std::vector<OriginEntry>& entries() { return batch_.origin_entries; }

  void EncodeEntry(std::size_t i) {
    INVARIANT(entries().size() == writes_.size());
    entries()[i].payload = Payload(EncodeWrites(writes_[i]));
    spent_ += CostOf(entries()[i]) + 64 * writes_[i].size();
  }

  bool IsConfirmed() {
    spent_ += 32 * entries().size();
    return anchor_.Confirms(PlaceAfter(batch_));
  }

  bool GuessOrders() {
    for (std::size_t i = 0; i < writes_.size(); ++i) {
      if (std::ranges::is_sorted(writes_[i], IsInCountingOrder)) continue;
      std::ranges::sort(writes_[i], IsInCountingOrder);
      EncodeEntry(i);
    }
    while (!IsConfirmed()) {
      if (spent_ > budget_ || !NextOrders()) return false;
    }
    return true;
  }

  // false: all combinations have been tried.
  bool NextOrders() {
    for (std::size_t i = 0; i < writes_.size(); ++i) {
      if (writes_[i].size() < 2) continue;
      const bool is_new = std::ranges::next_permutation(writes_[i], IsInCountingOrder).found;
      EncodeEntry(i);
      if (is_new) return true;
    }
    return false;
  }

  // A timestamp is nearly always one of the first in its millisecond.
  bool GuessPromise() {
    constexpr std::uint64_t kCountersTried = 4;
    entries().insert(entries().begin(), OriginEntry());
    std::size_t at = 0;
    for (std::uint64_t ms = MillisOf(after_);
         ms <= MillisOf(anchor_.place.stamp) && spent_ <= budget_; ++ms) {
      for (std::uint64_t counter = 0; counter < kCountersTried; ++counter) {
        entries()[at].stamp = Stamp((ms << kCounterBits) + counter);
        for (; at + 1 < entries().size() && entries()[at + 1].stamp < entries()[at].stamp; ++at)
          std::swap(entries()[at], entries()[at + 1]);
        if (IsConfirmed()) return true;
      }
    }
    return false;
  }

  const GapAnchor& anchor_;
  Stamp after_;
  LogBatch batch_;
  std::vector<std::vector<EventualWrite>> writes_;  // of each entry
  std::size_t budget_ = 0;
  std::size_t spent_ = 0;
};

// A row does not name its boot, and the start of a log has no timestamp. So the oldest rows may be of an earlier log.
// Returns the bounds that leave as many timestamps as the gap has entries, or up to two fewer for entries without writes.
std::vector<Stamp> LowerBoundsOfGap(const OriginPlace& start, const GapAnchor& anchor,
                                    const std::multimap<Stamp, MapRow>& rows) {
  std::vector<Stamp> bounds = {start.stamp};
  if (start.seq != OriginSeq()) return bounds;
  std::uint64_t later = 0;
  for (auto row = rows.end(); row != rows.begin() && later <= anchor.last_unreadable(); ++later) {
    const Stamp stamp = std::prev(row)->first;
    if (later + 2 >= anchor.last_unreadable()) bounds.push_back(stamp);
    row = rows.lower_bound(stamp);
  }
  return bounds;
}

}  // namespace

EntryRecovery::EntryRecovery(std::uint32_t era, WriterId origin, std::vector<OriginPlace> starts,
                             GapAnchor anchor)
    : era_(era), origin_(origin), starts_(std::move(starts)), anchor_(std::move(anchor)) {}

bool EntryRecovery::AddPage(std::string_view bytes, const Options& options) {
  std::optional<ReadablePage> page = DecodeReadablePage(bytes, range_);
  if (!page) return false;
  for (MapRow& stored : page->rows) {
    RowView row;
    DecodeRow(stored.value, row);
    const Stamp stamp(row.changed_by().ord);
    const bool is_in_gap =
        (anchor_.entry ? stamp < anchor_.place.stamp : stamp <= anchor_.place.stamp) &&
        std::ranges::any_of(starts_, [&](const OriginPlace& start) { return start.stamp < stamp; });
    if (!is_in_gap || row.changed_by() != VersionOf(era_, origin_, stamp)) continue;
    bytes_ += MemoryOfRow(stored);
    rows_.emplace(stamp, std::move(stored));
    for (; bytes_ > options.max_recovery_row_bytes; rows_.erase(rows_.begin()))
      bytes_ -= MemoryOfRow(rows_.begin()->second);
  }
  INVARIANT(bytes_ <= options.max_recovery_row_bytes);
  INVARIANT(rows_.empty() == (bytes_ == 0));
  if (page->next) range_.from = *page->next;
  return page->next.has_value();
}

std::optional<LogBatch> EntryRecovery::Recover(const Options& options) const {
  REQUIRE(!starts_.empty());
  for (const OriginPlace& start : starts_) {
    for (const Stamp after : LowerBoundsOfGap(start, anchor_, rows_)) {
      if (std::optional<LogBatch> batch =
              EntrySearch(start, after, anchor_, rows_).Run(options.max_recovery_search_bytes))
        return batch;
    }
  }
  return std::nullopt;
}

}  // namespace quorate
