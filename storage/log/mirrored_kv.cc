#include "storage/log/mirrored_kv.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/keys.h"

namespace quorate {
namespace {

absl::Status WithLocation(const std::string& location, const absl::Status& status) {
  if (status.ok()) return status;
  return {status.code(), absl::StrCat(location, ": ", status.message())};
}

absl::Status RepairCompletely(SegmentKv& store) {
  constexpr std::size_t kBatchBytes = std::size_t{1} << 20;
  while (store.needs_repair()) {
    const absl::StatusOr<std::size_t> moved = store.Repair(kBatchBytes);
    if (!moved.ok()) return moved.status();
  }
  return absl::OkStatus();
}

}  // namespace

bool IsLogMetadataKey(std::string_view key) {
  static const std::string system_entries = GroupKey(LogTag::kEntry, kSystemGroup);
  return key.empty() || static_cast<LogTag>(key.front()) < LogTag::kEntry ||
         key.starts_with(system_entries);
}

absl::StatusOr<std::unique_ptr<MirroredKv>> MirroredKv::Open(std::unique_ptr<SegmentFiles> main,
                                                             std::unique_ptr<SegmentFiles> mirror,
                                                             const Options& options) {
  absl::StatusOr<LogMirror> copy = LogMirror::Load(std::move(mirror), options.mirror_segment_bytes);
  if (!copy.ok()) return WithLocation("mirror", copy.status());
  const std::optional<SegmentBackup> backup = copy->Backup();
  absl::StatusOr<std::unique_ptr<SegmentKv>> store =
      SegmentKv::Load(std::move(main), {.segment_bytes = options.segment_bytes,
                                        .is_resident = IsLogMetadataKey,
                                        .backup = backup ? &*backup : nullptr});
  if (!store.ok()) return store.status();
  if ((*store)->log().empty() && !copy->damage().ok())
    return WithLocation("no segment is left, and the mirror is damaged", copy->damage());
  std::unique_ptr<MirroredKv> kv(new MirroredKv(*std::move(store), *std::move(copy), options.name));
  // Files that read as zeros look like a new store, and must stay as they are.
  SegmentLog& log = kv->main_->log();
  if (log.empty()) return kv;
  // What was read may be in the page cache only. Without the mirror's checkpoint, the next start
  // would take a damaged last record for a torn write.
  const bool is_intact = kv->damage().ok();
  absl::Status status = is_intact ? log.Resume() : log.SyncUnchanged();
  if (status.ok() && !is_intact && backup) status = kv->mirror_.store().log().SyncUnchanged();
  if (!status.ok()) return status;
  return kv;
}

MirroredKv::~MirroredKv() {
  // The main log closes first, because that updates the mirror.
  if (is_prepared_) main_->Close();
  main_->Abandon();
}

absl::Status MirroredKv::damage() const {
  if (!main_->damage().ok()) return WithLocation(name_, main_->damage());
  return WithLocation(name_ + "/mirror", mirror_.damage());
}

absl::Status MirroredKv::EnsurePrepared() {
  if (is_prepared_ || !main_->log().failure().ok()) return main_->log().failure();
  absl::Status status = Prepare();
  is_prepared_ = status.ok();
  return main_->log().Fail(std::move(status));
}

absl::Status MirroredKv::Prepare() {
  // The checkpoint that covers the damage may be in the page cache only.
  absl::Status status = main_->needs_repair() ? mirror_.Resume() : absl::OkStatus();
  if (status.ok()) status = main_->log().Resume();
  if (status.ok()) status = mirror_.Reset(main_->index().resident(), main_->log().checkpoint());
  if (!status.ok()) return status;
  main_->index().TrackChanges();
  main_->log().set_sync_listener(
      [this] { return mirror_.Update(main_->index().TakeChanges(), main_->log().checkpoint()); });
  status = RepairCompletely(*main_);
  return status.ok() ? RepairAndSyncMirror() : status;
}

absl::Status MirroredKv::Write(KvBatch batch) {
  absl::Status status = EnsurePrepared();
  return status.ok() ? main_->Write(std::move(batch)) : status;
}

absl::Status MirroredKv::Sync() {
  absl::Status status = EnsurePrepared();
  return status.ok() ? main_->Sync() : status;
}

absl::Status MirroredKv::SyncMirror() {
  if (!is_prepared_ || !main_->log().failure().ok()) return main_->log().failure();
  // A check that cannot run now is repeated next time.
  for (SegmentLog* const log : {&main_->log(), &mirror_.store().log()})
    log->CheckFile(log->newest()).IgnoreError();
  absl::Status status = RepairAndSyncMirror();
  if (status.ok()) status = main_->log().FillAhead();
  return main_->log().Fail(status.ok() ? mirror_.RotateEarly() : status);
}

// All of the mirror's rows are in memory, so its repair loses none.
absl::Status MirroredKv::RepairAndSyncMirror() {
  absl::Status status = RepairCompletely(mirror_.store());
  return main_->log().Fail(status.ok() ? mirror_.store().Sync() : status);
}

// ---- the scrub -----------------------------------------------------------------------------------

ScrubStep MirroredKv::Scrub(std::size_t max_bytes) {
  ScrubStep step;
  absl::Status status = EnsurePrepared();
  if (status.ok() && !needs_repair()) {
    const absl::StatusOr<std::size_t> read = VerifyStep(max_bytes);
    step.bytes += read.value_or(0);
    status = read.status();
  }
  if (status.ok() && needs_repair()) {
    const absl::StatusOr<std::size_t> moved = RepairStep(max_bytes);
    step.bytes += moved.value_or(0);
    status = moved.status();
  }
  if (!status.ok()) {
    step.damage = std::move(status);
    return step;
  }
  step.damage = TakeDamage();
  step.ends_pass =
      mirror_verifier_.done() && !needs_repair() && !mirror_.store().log().has_unreported_damage();
  if (step.ends_pass) main_verifier_ = mirror_verifier_ = {};
  return step;
}

absl::StatusOr<std::size_t> MirroredKv::VerifyStep(std::size_t max_bytes) {
  if (!main_verifier_.done()) return main_verifier_.Step(main_->log(), max_bytes);
  if (!mirror_verifier_.done()) return mirror_verifier_.Step(mirror_.store().log(), max_bytes);
  return 0;
}

absl::StatusOr<std::size_t> MirroredKv::RepairStep(std::size_t max_bytes) {
  // A crash during the repair is survived only if a durable checkpoint covers the damage.
  absl::Status status = main_->Sync();
  if (status.ok()) status = RepairAndSyncMirror();
  if (!status.ok()) return status;
  if (!main_->needs_repair()) return 0;
  absl::StatusOr<std::size_t> moved = main_->Repair(max_bytes);
  if (moved.ok() && !main_->needs_repair()) status = RepairAndSyncMirror();
  if (!status.ok()) return status;
  return moved;
}

absl::Status MirroredKv::TakeDamage() {
  if (main_->log().has_unreported_damage()) return WithLocation(name_, main_->log().TakeDamage());
  return WithLocation(name_ + "/mirror", mirror_.store().log().TakeDamage());
}

}  // namespace quorate
