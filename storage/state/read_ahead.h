// storage/state/read_ahead.h — pages of the disk that another thread has read for the event loop.
//
// Model: the write buffer reads its disk through this. A *page* has all rows of the disk in a key range. A read that no page
//   covers goes to the disk, except during `TryWithoutDisk`, where it fails and is recorded as a request for a page.
//   A read of the past needs several rows of a history's spans, one after the other, and each failed try costs more than a read from
//   the page cache. So tries read those from the disk for as long as that has been quick. A try that has read a span looks up
//   current rows in the same way. They are timed apart, because one kind may be cached and the other not.
//   A scan that finds the end of a run of changes (keys.h) leaves an empty page, so newer changes are read from the buffer alone.
// Invariants: pages are dropped when a write layer has been synced. Until then the buffer has every layer that the disk may
//   have received since a page was read. No page contains another.
// Limits: `max_bytes`; the least recently used page is dropped. With 0, every read goes to the disk.
// Threads: the buffer's owner; `Read` on any.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/base/time.h"
#include "storage/kv.h"

namespace quorate {

// Whether a read has failed only because it needs the disk.
inline bool NeedsDisk(const absl::Status& status) { return absl::IsCancelled(status); }

class ReadAhead final : public KvReader {
 public:
  struct Request {
    std::string from;
    std::string to;
    std::optional<KvLimit> limit;  // nullopt: the lookup of `from`
  };
  struct Page {
    std::string from;
    std::string to;
    std::vector<KvRow> rows = {};
    std::size_t row_bytes = 0;  // of keys and values
    bool was_quick = false;
  };

  // `disk` must outlive it.
  ReadAhead(const Kv& disk, std::size_t max_bytes) : disk_(disk), max_bytes_(max_bytes) {}

  // It times the reads, on any thread. Without one, none counts as quick.
  void SetClock(std::function<MonoTime()> clock) { clock_ = std::move(clock); }
  // To be called before each use, with the oldest layer that the buffer will put over what it reads here.
  ReadAhead& Under(std::uint32_t first_unsynced_layer);

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  // It can return fewer rows than `limit` allows, and set `more` although there are none.
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override;
  // As `Kv::GetMany`.
  void GetMany(std::span<const std::string_view> keys, std::size_t max_bytes, TakeRow take) const;

  // As `RowLoader::TryWithoutDisk`.
  bool TryWithoutDisk(absl::FunctionRef<void()> read);
  std::vector<Request> TakeMissing() { return std::exchange(missing_, {}); }
  // The part of a scan that no page covers; nullopt if there is none.
  std::optional<Request> Uncovered(std::string from, std::string to, KvLimit limit) const;
  // nullopt: the disk has failed.
  std::optional<Page> Read(const Request& request) const;
  // `first_unsynced_layer`: from before it was read.
  void Add(Page page, std::uint32_t first_unsynced_layer);

  // How many bytes may be read at once, so that they are still here when they are used.
  std::size_t max_read_bytes() const { return max_bytes_ / 4; }
  // How many lookups have found a row.
  std::uint64_t rows_found() const { return rows_found_; }

 private:
  using Pages = std::list<Page>;  // the least recently used first

  // Marks it as used. nullptr: there is none.
  const Page* Covering(std::string_view key) const;
  bool MayReadDisk(std::string_view key) const;
  std::uint32_t& QuickReadsOf(std::string_view key) const;
  void NoteRead(std::string_view key) const;
  MonoTime now() const { return clock_ ? clock_() : MonoTime(); }
  bool IsQuick(MonoTime start) const;
  void CountRead(std::string_view key, bool was_quick) const;
  template <class DiskRead>
  auto Timed(std::string_view key, DiskRead read) const;
  void NoteMissing(Request request) const;
  // Requires: the disk has no rows in this range.
  void KeepEndOfRun(std::string_view from, std::string_view to) const;
  void Keep(Page page) const;
  void Erase(Pages::iterator page) const;

  const Kv& disk_;
  const std::size_t max_bytes_;
  std::uint32_t layer_ = 0;
  mutable Pages pages_;
  mutable std::map<std::string_view, Pages::iterator> by_from_;
  mutable std::size_t bytes_ = 0;
  std::function<MonoTime()> clock_;
  mutable std::uint32_t quick_span_reads_ = 0;  // since the last slow one
  mutable std::uint32_t quick_row_reads_ = 0;
  bool avoids_disk_ = false;
  mutable bool has_failed_ = false;
  mutable bool is_reading_past_ = false;  // the current try
  mutable std::vector<Request> missing_;
  mutable std::uint64_t rows_found_ = 0;
};

}  // namespace quorate
