#include "storage/state/rocks_reclaimer.h"

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/metadata.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "storage/keys.h"
#include "storage/state/compaction_shape.h"
#include "storage/state/rocks_change_files.h"
#include "storage/state/rocks_levels.h"
#include "storage/state/rocks_reads.h"

namespace quorate {
namespace {

using Garbage = Reclaimer::Garbage;
using SstFiles = std::vector<rocksdb::LiveFileMetaData>;

constexpr std::size_t kSamples = 16;  // of the deletes, and of the puts, of one table in a batch
// Scans step over each tombstone, so it counts for more than its size.
constexpr std::int64_t kTombstoneWeight = 128;
constexpr std::uint64_t kMinGarbage = std::uint64_t{256} << 10;
// A compaction is profitable if it reads at most so many times the bytes that it frees.
constexpr std::uint64_t kMaxReadRatio = 4;
// A range that is mostly garbage is compacted even if it shares its files with far more live data: from the first size
// with low priority, and from the second at once.
constexpr std::uint64_t kMinDenseGarbage = std::uint64_t{4} << 20;
constexpr std::uint64_t kLargeDenseGarbage = std::uint64_t{64} << 20;
constexpr int kLowPriorityPause = 10;  // times the duration of the last compaction
constexpr std::size_t kMaxRanges = 4096;
constexpr int kMaxTidiedAtOnce = 16;
constexpr const char* kFirstRow = "\x10";                         // `MapTag::kRow`
constexpr const char* kRowsEnd = "\x12";                          // after `MapTag::kChange`
constexpr std::uint64_t kMinFreeBytes = std::uint64_t{64} << 20;  // are left for the log
constexpr const char* kSuspected = "\xff";                        // no table has this prefix
constexpr std::chrono::milliseconds kFreeSpacePoll(10);
constexpr std::chrono::milliseconds kRecheck(250);
constexpr std::chrono::seconds kRetry(10);

// Every write deletes an old reply from the session tables, which are small and rarely scanned. Spans are deleted by range.
bool IsWatched(std::string_view table_prefix) {
  if (table_prefix.empty() || IsSpanKey(table_prefix)) return false;
  const auto table = static_cast<Table>(table_prefix.back());
  return table != Table::kMeta && table != Table::kSession && table != Table::kSessionReply;
}

bool HasSstFiles(rocksdb::DB& db) {
  std::uint64_t bytes = 0;
  return !db.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes) || bytes > 0;
}

bool FileOverlaps(const rocksdb::LiveFileMetaData& file, const Garbage& range) {
  return file.smallestkey < range.to && file.largestkey >= range.from;
}

bool IsBeingCompacted(const SstFiles& files, const Garbage& garbage) {
  return std::ranges::any_of(files, [&garbage](const rocksdb::LiveFileMetaData& file) {
    return file.being_compacted && FileOverlaps(file, garbage);
  });
}

// What a compaction of the range reads. A file of level 0 usually spans all tables, and takes what it overlaps in the base level
// with it.
std::uint64_t CompactionInputBytes(const SstFiles& files, int base_level, const Garbage& garbage) {
  Garbage widened = garbage;
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (file.level == 0 && FileOverlaps(file, garbage))
      widened.Add({file.smallestkey, file.largestkey + '\0', file.size});
  }
  std::uint64_t bytes = 0;
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (FileOverlaps(file, file.level <= base_level ? widened : garbage)) bytes += file.size;
  }
  return bytes;
}

// The first live key in the range; `to` if there is none, and nullopt after an error.
std::optional<std::string> FirstLiveKey(rocksdb::DB& db, const std::string& from,
                                        const std::string& to) {
  rocksdb::ReadOptions options = OneTimeReadOptions();
  const rocksdb::Slice end(to);
  options.iterate_upper_bound = &end;
  const std::unique_ptr<rocksdb::Iterator> row(db.NewIterator(options));
  row->Seek(from);
  if (row->Valid()) return row->key().ToString();
  return row->status().ok() ? std::optional(to) : std::nullopt;
}

// A sample can miss a few large rows, but the stored size up to the first live row is known. Finding that row reads all the
// garbage before it, which is not worth it if the estimate can hardly grow.
Garbage RefineEstimate(rocksdb::DB& db, Garbage garbage) {
  if (garbage.bytes * 4 >= ApproximateBytes(db, garbage.from, garbage.to) * 3) return garbage;
  const std::string first = FirstLiveKey(db, garbage.from, garbage.to).value_or(garbage.from);
  garbage.bytes = std::max(garbage.bytes, ApproximateBytes(db, garbage.from, first));
  return garbage;
}

struct RowChange {
  std::string_view key;
  std::size_t value_bytes;
};
struct TableChanges {
  std::vector<RowChange> puts;
  std::vector<RowChange> deletes;
};

// By how much the stored values shrink, plus `weight` for each change.
Garbage EstimateGarbage(rocksdb::DB& db, const std::vector<RowChange>& changes,
                        std::int64_t weight) {
  const std::size_t samples = std::min(changes.size(), kSamples);
  if (samples == 0) return {};
  std::int64_t sum = 0;
  for (std::size_t i = 0; i < samples; ++i) {
    const RowChange& change = changes[i * changes.size() / samples];
    rocksdb::PinnableSlice old;
    if (db.Get(OneTimeReadOptions(), db.DefaultColumnFamily(), change.key, &old).ok())
      sum += static_cast<std::int64_t>(old.size()) - static_cast<std::int64_t>(change.value_bytes);
  }
  const std::int64_t mean = sum / static_cast<std::int64_t>(samples) + weight;
  if (mean <= 0) return {};
  return {std::string(changes.front().key), std::string(changes.back().key) + '\0',
          static_cast<std::uint64_t>(mean) * changes.size()};
}

std::uint64_t FreeDiskBytes(rocksdb::DB& db) {
  std::uint64_t bytes = 0;
  return db.GetEnv()->GetFreeSpace(db.GetName(), &bytes).ok() ? bytes : kMinFreeBytes;
}

// RocksDB keeps a tombstone while a deeper file spans its key, but a manual compaction skips a level that has no key in
// the range. The range is therefore extended to the last key of each file that surrounds it.
std::string LastKeyToCompact(rocksdb::DB& db, const Garbage& garbage) {
  SstFiles files;
  db.GetLiveFilesMetaData(&files);
  std::string last = garbage.to;
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (file.level > 1 && file.smallestkey < garbage.from && file.largestkey > garbage.to)
      last = std::max(last, file.largestkey);
  }
  return last;
}

}  // namespace

void Reclaimer::Garbage::Add(const Garbage& other) {
  if (other.bytes == 0) return;
  is_routine = other.is_routine && (bytes == 0 || is_routine);
  if (bytes == 0 || other.from < from) from = other.from;
  if (bytes == 0 || other.to > to) to = other.to;
  bytes += other.bytes;
  sequence = std::max(sequence, other.sequence);
}

// The survey runs beside the first writes, and in a new store it could only mistake those for garbage.
Reclaimer::Reclaimer(rocksdb::DB& db)
    : db_(db), thread_([this, has_files = HasSstFiles(db)] {
        if (has_files) Survey();
        Run();
      }) {
  GateAutoCompactions(0);
}

Reclaimer::~Reclaimer() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    is_stopping_ = true;
  }
  wakeup_.notify_one();
  db_.DisableManualCompaction();
  thread_.join();
}

// ---- the writer's thread --------------------------------------------------------------------------------

bool Reclaimer::GateAutoCompactions(std::uint64_t incoming_bytes) {
  std::uint64_t free = 0;
  std::uint64_t stored = 0;
  if (!db_.GetEnv()->GetFreeSpace(db_.GetName(), &free).ok() ||
      !db_.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &stored))
    return compacts_automatically_;
  // The batch is written, compacted with the rest, and followed by another meanwhile.
  const bool has_room =
      free >= std::min(stored, kLargestCompactionBytes) + 3 * incoming_bytes + kMinFreeBytes;
  if (has_room != compacts_automatically_ &&
      db_.SetOptions({{"disable_auto_compactions", has_room ? "false" : "true"}}).ok())
    compacts_automatically_ = has_room;
  return compacts_automatically_;
}

void Reclaimer::BeforeWrite(const BatchView& batch) {
  std::uint64_t put_bytes = 0;
  std::map<std::string, TableChanges> tables;
  auto current = tables.end();
  const auto table_of = [&](std::string_view key) -> TableChanges& {
    if (current == tables.end() || current->first.empty() || !key.starts_with(current->first))
      current = tables.try_emplace(std::string(TablePrefixOf(key))).first;
    return current->second;
  };
  for (const KvDeleteRange& range : batch.ranges) {
    // At least 1: its rows may still be in the memtable, and are then measured after the sync.
    written_[range.from].Add({.from = range.from,
                              .to = range.to,
                              .bytes = 1 + ApproximateBytes(db_, range.from, range.to),
                              .is_routine = IsSpanRange(range.from, range.to)});
  }
  for (const KvRowView& row : batch.rows) {
    if (row.value) {
      put_bytes += row.key.size() + row.value->size();
      table_of(row.key).puts.push_back({row.key, row.value->size()});
    } else {
      table_of(row.key).deletes.push_back({row.key, 0});
    }
  }
  if (!GateAutoCompactions(put_bytes)) written_[kSuspected].Add({kFirstRow, kRowsEnd, put_bytes});
  for (const auto& [prefix, changes] : tables) {
    has_written_changes_ = has_written_changes_ || IsChangeKey(prefix);
    if (!IsWatched(prefix)) continue;
    written_[prefix].Add(EstimateGarbage(db_, changes.deletes, kTombstoneWeight));
    written_[prefix].Add(EstimateGarbage(db_, changes.puts, 0));
  }
}

void Reclaimer::AfterSync() {
  const std::uint64_t sequence = db_.GetLatestSequenceNumber();
  const std::lock_guard<std::mutex> lock(mutex_);
  for (auto& [prefix, garbage] : std::exchange(written_, {})) {
    garbage.sequence = sequence;
    if (garbage.bytes > 0) synced_[prefix].Add(garbage);
  }
  has_synced_changes_ = std::exchange(has_written_changes_, false) || has_synced_changes_;
  if (!synced_.empty() || has_synced_changes_) wakeup_.notify_one();
}

// ---- the reclaimer's thread -----------------------------------------------------------------------------

void Reclaimer::Run() {
  for (;;) {
    const bool has_more = CompactNext();
    if (!has_more) DeleteObsoleteFiles(db_);
    std::unique_lock<std::mutex> lock(mutex_);
    const auto is_woken = [this] {
      return is_stopping_ || !synced_.empty() || has_synced_changes_;
    };
    if (has_more) {
      wakeup_.wait_for(lock, kRecheck, is_woken);
    } else {
      wakeup_.wait(lock, is_woken);
    }
    if (is_stopping_) return;
    const GarbageByTable added = std::exchange(synced_, {});
    const bool has_new_files = std::exchange(has_synced_changes_, false) || !added.empty();
    lock.unlock();
    Absorb(added);
    if (has_new_files) TidyChangeFiles();
  }
}

// Whatever is stored between the end of one table and the first live row of the next is garbage.
void Reclaimer::Survey() {
  for (std::string from = kFirstRow;;) {
    const std::optional<std::string> first = FirstLiveKey(db_, from, kRowsEnd);
    if (!first) return;
    if (const std::uint64_t bytes = ApproximateBytes(db_, from, *first); bytes > 0)
      known_[from] = {from, *first, bytes, 0,
                      IsSpanKey(*first) && ParseMapSpace(from) == ParseMapSpace(*first)};
    const std::string table(IsChangeKey(*first) ? ChangeRunOf(*first) : TablePrefixOf(*first));
    if (table.empty()) return;
    from = AfterPrefix(table);
  }
}

void Reclaimer::Absorb(const GarbageByTable& added) {
  for (const auto& [prefix, more] : added) {
    Garbage& garbage = known_[prefix];
    garbage.Add(more);
    if (!garbage.is_routine) garbage = RefineEstimate(db_, garbage);
  }
  if (known_.size() <= kMaxRanges) return;
  Garbage all;
  for (const auto& [prefix, garbage] : known_) all.Add(garbage);
  known_ = {{"", all}};
}

void Reclaimer::TidyChangeFiles() {
  for (int i = 0; i < kMaxTidiedAtOnce && Clock::now() >= retry_at_; ++i) {
    const std::optional<KvDeleteRange> keys = FindUntidyFiles(db_);
    if (!keys || !CompactKeys(keys->from, keys->to)) return;
  }
}

bool Reclaimer::CompactNext() {
  if (Clock::now() < retry_at_) return true;
  // Routine garbage mostly goes without a compaction of ours, so it is measured again.
  for (auto& [prefix, garbage] : known_) {
    if (garbage.is_routine) garbage.bytes = ApproximateBytes(db_, garbage.from, garbage.to);
  }
  std::erase_if(known_, [](const auto& known) { return known.second.bytes == 0; });
  std::vector<Garbage> candidates;
  Garbage all;  // many small ranges may be profitable together
  for (const auto& [prefix, garbage] : known_) {
    all.Add(garbage);
    if (garbage.bytes >= kMinGarbage) candidates.push_back(garbage);
  }
  if (all.bytes < kMinGarbage) return false;
  candidates.push_back(all);
  std::sort(candidates.begin(), candidates.end(),
            [](const Garbage& a, const Garbage& b) { return a.bytes > b.bytes; });

  SstFiles files;
  db_.GetLiveFilesMetaData(&files);
  std::uint64_t base_level = 1;
  db_.GetIntProperty(rocksdb::DB::Properties::kBaseLevel, &base_level);
  bool is_deferred = false;
  for (const Garbage& garbage : candidates) {
    const bool is_profitable = garbage.bytes * kMaxReadRatio >=
                               CompactionInputBytes(files, static_cast<int>(base_level), garbage);
    const bool is_dense = !garbage.is_routine && garbage.bytes >= kMinDenseGarbage &&
                          garbage.bytes * 2 >= ApproximateBytes(db_, garbage.from, garbage.to);
    if (!is_profitable && !is_dense) continue;
    is_deferred = true;
    // Ours would follow that compaction, and rewrite its output although the garbage is gone.
    if (garbage.is_routine && IsBeingCompacted(files, garbage)) continue;
    const bool is_urgent = is_profitable || garbage.bytes >= kLargeDenseGarbage;
    if (garbage.sequence > OldestSnapshotSequence(db_) ||
        (!is_urgent && Clock::now() < low_priority_at_))
      continue;
    Compact(garbage);
    return true;
  }
  return is_deferred;
}

bool Reclaimer::CompactKeys(const std::string& first, const std::string& last) {
  const rocksdb::Slice begin(first);
  const rocksdb::Slice end(last);
  std::atomic<bool> canceled = false;
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.canceled = &canceled;
  options.allow_write_stall = true;  // that wait cannot be cancelled, and may never end
  // The live rows are written before the old files are deleted. On a full disk it still runs if few rows are left.
  // A mere suspicion arises while writes continue, and they need most of the space.
  const std::uint64_t free = FreeDiskBytes(db_);
  const std::uint64_t min_free =
      known_.contains(kSuspected) ? free / 4 * 3 : std::min(kMinFreeBytes, free / 2);
  std::future<rocksdb::Status> result =
      std::async(std::launch::async, [&] { return db_.CompactRange(options, &begin, &end); });
  while (result.wait_for(kFreeSpacePoll) != std::future_status::ready) {
    if (FreeDiskBytes(db_) < min_free) canceled = true;
  }
  return result.get().ok();
}

void Reclaimer::Compact(const Garbage& garbage) {
  const Clock::time_point start = Clock::now();
  const bool is_compacted = CompactKeys(garbage.from, LastKeyToCompact(db_, garbage));
  const Clock::time_point now = Clock::now();
  low_priority_at_ = now + kLowPriorityPause * (now - start);
  if (!is_compacted) {
    // Garbage that was only suspected is not tried again, and does not delay the rest.
    if (known_.erase(kSuspected) == 0) retry_at_ = std::max(now + kRetry, low_priority_at_);
    return;
  }
  const std::uint64_t oldest_snapshot = OldestSnapshotSequence(db_);
  std::erase_if(known_, [&](const auto& known) {
    return known.second.from >= garbage.from && known.second.to <= garbage.to &&
           known.second.sequence <= oldest_snapshot;
  });
}

}  // namespace quorate
