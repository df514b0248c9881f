// storage/state/gap_cache.h — lets scans of the state store skip key ranges that are known to be empty.
//
// Model: a scan steps over each deleted row until a compaction removes it, and a queue's consumer scans the same deleted
//   rows again and again. After a slow scan, the *gap* from its start to its first row is remembered. A later scan that
//   starts in the gap continues at its end, and extends it. The changes that pass through are counted for `FlushTrigger`.
//   Garbage collection deletes a long backlog at once, so its gaps are found batch by batch, before a scan meets them all.
//   A scan skips every such gap in its range.
// Invariants: gaps are disjoint and contain no row: a put shortens the gap that it falls into.
// Limits: `kMaxGaps`; the least recently used is dropped. Threads: as the store below.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/base/time.h"
#include "storage/kv.h"

namespace quorate {

class GapCache final : public Kv {
 public:
  static constexpr std::size_t kMaxGaps = 1024;
  struct Counts {
    std::uint64_t deletes = 0;        // of users' rows
    std::uint64_t range_deletes = 0;  // other than of a history's spans
    std::uint64_t pins = 0;
    std::uint64_t rows = 0;   // puts and deletes of `WriteRows`
    std::uint64_t bytes = 0;  // of their keys and values
  };

  // `kv` must outlive the cache, and be written only through it. A scan is slow if it takes at least
  // `slow_scan` on `clock`.
  GapCache(Kv& kv, std::function<MonoTime()> clock, Duration slow_scan = Microseconds(200))
      : kv_(kv), clock_(std::move(clock)), slow_scan_(slow_scan) {}

  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override;
  absl::Status Write(KvBatch batch) override;
  absl::Status WriteRows(std::span<const KvDeleteRange> ranges,
                         std::span<const KvRowView> rows) override;

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return kv_.Get(key);
  }
  absl::Status Sync() override { return kv_.Sync(); }
  void SetSummarizer(const Summarizer& summarizer) override { kv_.SetSummarizer(summarizer); }
  absl::StatusOr<LentRow> Lend(std::string_view key, ReadNeed need,
                               std::string& copy) const override {
    return kv_.Lend(key, need, copy);
  }
  bool LendRows(std::string_view from, std::string_view to, WantedKeys is_wanted,
                LentRowVisitor visit) const override {
    return kv_.LendRows(SkipGap(from), to, is_wanted, visit);
  }
  void Prefetch(std::span<const std::string_view> keys, ReadNeed need) const override {
    kv_.Prefetch(keys, need);
  }
  std::size_t unsynced_bytes() const override { return kv_.unsynced_bytes(); }
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override {
    ++counts_.pins;
    return kv_.Pin(from, to);
  }

  const Counts& counts() const { return counts_; }

  // For scans that read ahead on another thread (cache_loader.h). The first two may be called there.
  MonoTime now() const { return clock_(); }
  bool IsSlow(MonoTime start) const { return clock_() - start >= slow_scan_; }
  // Where a scan from this key would begin to read.
  std::string SkipGap(std::string_view from) const;
  // Where a scan of this range would first stop, to skip what a garbage collection has deleted; `to` if nowhere.
  std::string_view FirstStop(std::string_view from, std::string_view to) const;
  // The next scan from this key counts as slow.
  void NoteSlowScan(std::string from);

 private:
  struct Gap {
    std::string to;  // exclusive
    std::uint64_t last_use = 0;
    bool is_collected = false;
  };
  using Gaps = std::map<std::string, Gap, std::less<>>;  // by their first key

  // How far the search for gaps has followed a garbage collection.
  struct Collection {
    struct Batch {
      std::string end;  // of the keys that it has deleted
      std::size_t rows = 0;
    };
    std::string frontier;        // the next search starts here
    std::vector<Batch> batches;  // that may have deleted rows behind it; the oldest first
    std::string last_end;

    void Add(std::string_view first, std::string end, std::size_t rows);
    std::string End() const;
  };

  // It skips only a gap that contains `from`.
  absl::StatusOr<KvPage> ScanPastGap(std::string_view from, std::optional<std::string_view> to,
                                     KvLimit limit) const;
  Gaps::iterator Containing(std::string_view key) const;
  void OnRow(std::string_view key, bool is_delete);
  void OnRange(const KvDeleteRange& range);
  void Remember(std::string from, std::string to, bool is_collected = false) const;
  void FindCollectedGap(std::span<const KvRowView> rows);

  Kv& kv_;
  const std::function<MonoTime()> clock_;
  const Duration slow_scan_;
  mutable Gaps gaps_;
  mutable std::set<std::string, std::less<>> slow_starts_;
  mutable std::uint64_t uses_ = 0;
  mutable Counts counts_;
  Collection collection_;
};

}  // namespace quorate
