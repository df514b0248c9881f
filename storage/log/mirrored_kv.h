// storage/log/mirrored_kv.h — the log store's backend: a segment store that survives damage.
//
// Model: after each sync of the main log, its changed *metadata rows* and its durable position are
//   written to a mirror (storage/log/log_mirror.h), which is synced later by `SyncMirror`. Damage before
//   that position costs only entry rows, which may then be missing or stale. The layer above
//   verifies them and fetches them from peers.
// Invariants: the mirror is never ahead of what is durable in the main log. Opening damaged or empty files
//   changes none of them; the first `Write`, `Sync` or `Scrub` repairs them. The mirror is durable
//   before a repair relies on it, and current and durable before the first write.
// Errors: DataLoss from `Open` for damage to synced data that the mirror does not cover. A failed
//   write or sync of either copy fails the store; a failed read does not.
// Threads: none; one owner.
// Source: Alagappan et al., Protocol-Aware Recovery for Consensus-Based Storage, FAST 2018.
#pragma once
#include <memory>
#include <string>

#include "storage/kv.h"
#include "storage/log/log_mirror.h"
#include "storage/log/segment_kv.h"
#include "storage/log/segment_verifier.h"

namespace quorate {

// Every key of the log store except entries, plus the entries of the system group.
bool IsLogMetadataKey(std::string_view key);

class MirroredKv final : public Kv {
 public:
  static constexpr std::size_t kMirrorSegmentBytes = std::size_t{2} << 20;

  struct Options {
    std::size_t segment_bytes = SegmentKv::kSegmentBytes;
    std::size_t mirror_segment_bytes = kMirrorSegmentBytes;
    std::string name = "log";  // in reports of damage
  };

  // No files: an empty store.
  static absl::StatusOr<std::unique_ptr<MirroredKv>> Open(std::unique_ptr<SegmentFiles> main,
                                                          std::unique_ptr<SegmentFiles> mirror,
                                                          const Options& options);
  // Makes everything written durable, in both copies.
  ~MirroredKv() override;

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return main_->Get(key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    return main_->Scan(from, to, limit);
  }
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override {
    return main_->Pin(from, to);
  }
  absl::Status Write(KvBatch batch) override;
  absl::Status Sync() override;
  // Also detects a newest file that was removed or truncated, so that writes continue in a new one.
  absl::Status SyncMirror() override;
  // Also reports the damage that reads and cleaning have found. Rows that cannot be read are
  // dropped. A step that fails returns its error, which is not DataLoss, in `damage`.
  ScrubStep Scrub(std::size_t max_bytes) override;
  absl::Status damage() const override;
  bool has_usable_mirror() const { return mirror_.Backup().has_value(); }

 private:
  MirroredKv(std::unique_ptr<SegmentKv> main, LogMirror mirror, std::string name)
      : main_(std::move(main)), mirror_(std::move(mirror)), name_(std::move(name)) {}

  absl::Status EnsurePrepared();
  absl::Status Prepare();
  absl::Status RepairAndSyncMirror();
  absl::StatusOr<std::size_t> VerifyStep(std::size_t max_bytes);
  absl::StatusOr<std::size_t> RepairStep(std::size_t max_bytes);
  absl::Status TakeDamage();
  bool needs_repair() { return main_->needs_repair() || mirror_.store().needs_repair(); }

  std::unique_ptr<SegmentKv> main_;
  LogMirror mirror_;
  const std::string name_;
  bool is_prepared_ = false;
  SegmentVerifier main_verifier_;
  SegmentVerifier mirror_verifier_;
};

}  // namespace quorate
