// sim/machine/real_backends.h — the production segment log and write buffer of a simulated node.
//
// Model: each backend runs beside the disk's in-memory store, which remains the reference that
//   faults are injected into and that checkers read. An error of the reference store is passed down
//   to the backend's own disk. After a crash, the backend decides how many unsynced writes survive.
// Determinism: choices are keyed by the engine's seed, which a resolved scenario keeps.
#pragma once
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "sim/check/checked_kv.h"
#include "sim/machine/background_reads.h"
#include "sim/machine/log_files.h"
#include "sim/machine/log_history.h"
#include "sim/shared/shared.h"
#include "storage/state/buffered_kv.h"
#include "storage/state/gap_cache.h"

namespace quorate::sim {

// `MirroredKv` over simulated files.
class SegmentBackend final : public CheckedKv {
 public:
  SegmentBackend(Shared& shared, NodeId node, MemKv& reference);

  // Recovers the log from its files, as a starting process does.
  absl::Status Open();
  // Discards the files. The next `Open` creates them from the rows of the reference store.
  void DiscardFiles() { has_files_ = false; }

  absl::Status Write(KvBatch batch) override;
  absl::Status Sync() override { return SyncUpTo(reference().written()); }
  // As `MemKv::SyncUpTo`. The files sync later writes too.
  absl::Status SyncUpTo(std::uint64_t upto);
  // Kills the process or cuts the power, at some file operation after the first `keep` unsynced
  // writes. Requires: open.
  void Crash(std::uint64_t keep);

  quorate::ScrubStep Scrub(std::size_t max_bytes) override;

  // Damages the files of the log or of its mirror. false: no process has them open.
  bool Damage(std::uint64_t salt);
  // The entries whose bytes that would hit.
  std::vector<std::string> KeysAt(std::uint64_t salt) const;
  // Entries that were hit, or that the last recovery could not read, and that were not written since.
  const std::set<std::string>& bad_keys() const { return bad_keys_; }
  // Until the next start or scrub has rewritten them.
  bool has_damaged_files() const { return is_main_damaged_ || is_mirror_damaged_; }
  // A crash has left the log damaged where its mirror is damaged or behind. Recovery may refuse it.
  bool has_lost_metadata() const { return has_lost_metadata_; }
  // Or it opens, and has taken the damage for a torn write.
  bool has_lost_synced_writes() const { return has_lost_synced_writes_; }

 private:
  struct UnsyncedWrite {
    std::uint64_t number = 0;  // in the reference store
    std::uint64_t begin = 0;   // its file operations are [begin, end)
    std::uint64_t end = 0;
    bool rotates = false;
  };

  const Kv& backend() const override { return *log_; }
  absl::Status CreateFiles();
  void OnRecoveredFromDamage(const KvReader& recovered);
  std::uint64_t EndOfWrite(std::uint64_t number) const;

  Shared& shared_;
  const std::size_t segment_bytes_;
  Choice crashes_;
  Choice mirror_syncs_;
  LogFiles files_;
  std::unique_ptr<MirroredKv> log_;  // over `files_`
  std::deque<UnsyncedWrite> unsynced_;
  bool has_files_ = false;
  bool is_main_damaged_ = false;
  bool is_mirror_damaged_ = false;
  bool has_new_damage_ = false;  // since the last `Open`, or the start of the scrub's pass
  bool is_scrubbing_ = false;
  bool is_opening_ = false;  // until the first sync, which brings the mirror up to date
  bool is_mirror_synced_ = true;
  bool has_lost_metadata_ = false;
  bool has_lost_synced_writes_ = false;
  std::set<std::string> bad_keys_;
  std::optional<LogHistory> history_;  // only in runs with damage
  const NodeId node_;
  // What crashes did since the last `Open`.
  bool was_killed_ = false;
  bool had_failed_ = false;  // a write or sync, before that kill
  bool was_torn_ = false;
  bool was_rotating_ = false;
};

// `GapCache` and `BufferedKv` over an in-memory store that stands for RocksDB. The steps that a node runs on its
// flush thread are interleaved with the writes.
class BufferBackend final : public CheckedKv {
 public:
  // `load_end`: as in `SimBackgroundReads::Store`.
  BufferBackend(Shared& shared, NodeId node, MemKv& reference,
                std::function<std::int64_t()> load_end);

  // Starts with an empty buffer over the rows of the reference store.
  void Open();
  // Valid until the next `Open`.
  SimBackgroundReads* background_reads() const { return reads_.get(); }

  absl::Status Write(KvBatch batch) override;
  absl::Status Sync() override { return SyncUpTo(reference().written()); }
  // Requires: open.
  void SetSummarizer(const Summarizer& summarizer) override {
    CheckedKv::SetSummarizer(summarizer);
    buffer_->SetSummarizer(summarizer);
  }
  // Begins a flush of everything written so far, after finishing the one in flight.
  void BeginFlush();
  // As `MemKv::SyncUpTo`.
  absl::Status SyncUpTo(std::uint64_t upto);
  // Loses the buffer. If `keep` covers every unsynced write, a flush finishes first. Requires: open.
  void Crash(std::uint64_t keep);

 private:
  const Kv& backend() const override { return *gaps_; }
  absl::Status FinishFlush();

  Shared& shared_;
  Choice boots_;
  Choice steps_;
  Choice crashes_;
  Choice read_choices_;
  std::function<std::int64_t()> load_end_;
  MemKv disk_;
  std::unique_ptr<BufferedKv> buffer_;         // over `disk_`
  std::unique_ptr<GapCache> gaps_;             // over `buffer_`; it takes every scan for a slow one
  std::unique_ptr<SimBackgroundReads> reads_;  // for `buffer_`
  std::size_t flush_bytes_ = 0;                // a fuller buffer flushes by itself
  std::optional<BufferedKv::PendingSync> flush_;
  std::uint64_t flushing_upto_ = 0;  // writes of the reference store that `flush_` covers
  std::uint64_t flushed_upto_ = 0;
};

}  // namespace quorate::sim
