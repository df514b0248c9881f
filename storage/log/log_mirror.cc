#include "storage/log/log_mirror.h"

#include <utility>

namespace quorate {
namespace {

// Stored: do not change. No metadata row has this key.
constexpr std::string_view kMirrorCheckpointKey = "\xff";
constexpr std::uint8_t kMirrorFormat = 1;

std::string EncodeMirrorCheckpoint(const SegmentCheckpoint& checkpoint) {
  std::string value;
  Encoder out(value);
  out.U8(kMirrorFormat);
  out.U32(checkpoint.durable.segment);
  out.U32(checkpoint.durable.at);
  out.U32(checkpoint.oldest);
  out.U32(checkpoint.last_record_at);
  out.U32(checkpoint.last_record_crc);
  return value;
}

std::optional<SegmentCheckpoint> DecodeMirrorCheckpoint(std::string_view value) {
  Decoder in(value);
  const std::uint8_t format = in.U8();
  const SegmentCheckpoint checkpoint{{in.U32(), in.U32()}, in.U32(), in.U32(), in.U32()};
  if (!in.done() || format != kMirrorFormat || checkpoint.oldest > checkpoint.durable.segment ||
      checkpoint.last_record_at >= checkpoint.durable.at)
    return std::nullopt;
  return checkpoint;
}

}  // namespace

absl::StatusOr<LogMirror> LogMirror::Load(std::unique_ptr<SegmentFiles> files,
                                          std::size_t segment_bytes) {
  LogMirror mirror(std::move(files), segment_bytes);
  mirror.damage_ = mirror.LoadStore();
  if (!mirror.damage_.ok() && !absl::IsDataLoss(mirror.damage_)) return mirror.damage_;
  if (!mirror.StoredCheckpoint()) mirror.store_.reset();
  return mirror;
}

absl::Status LogMirror::LoadStore() {
  absl::StatusOr<std::unique_ptr<SegmentKv>> store = SegmentKv::Load(
      files_,
      {.segment_bytes = segment_bytes_, .is_resident = [](std::string_view) { return true; }});
  if (!store.ok()) return store.status();
  store_ = *std::move(store);
  return absl::OkStatus();
}

std::optional<SegmentCheckpoint> LogMirror::StoredCheckpoint() const {
  if (!store_) return std::nullopt;
  const std::string* const value = store_->index().ResidentValue(kMirrorCheckpointKey);
  return value != nullptr ? DecodeMirrorCheckpoint(*value) : std::nullopt;
}

std::optional<SegmentBackup> LogMirror::Backup() const {
  const std::optional<SegmentCheckpoint> checkpoint = StoredCheckpoint();
  if (!checkpoint) return std::nullopt;
  SegmentBackup backup{*checkpoint, store_->index().resident()};
  backup.rows.erase(std::string(kMirrorCheckpointKey));
  return backup;
}

absl::Status LogMirror::Resume() {
  if (!store_) {
    // Creating the first new file makes the removals durable, so old and new files never mix.
    const absl::StatusOr<std::vector<SegmentFiles::File>> files = files_->List();
    if (!files.ok()) return files.status();
    for (const SegmentFiles::File& file : *files) {
      if (absl::Status status = files_->Remove(file.id); !status.ok()) return status;
    }
    if (absl::Status status = LoadStore(); !status.ok()) return status;
  }
  return store_->log().Resume();
}

absl::Status LogMirror::Reset(const KvImage& rows, const SegmentCheckpoint& checkpoint) {
  if (absl::Status status = Resume(); !status.ok()) return status;
  KvBatch changes;
  for (const auto& [key, value] : store_->index().resident()) {
    if (key != kMirrorCheckpointKey && !rows.contains(key)) changes.emplace_back(KvDelete{key});
  }
  for (const auto& [key, value] : rows) {
    const std::string* const stored = store_->index().ResidentValue(key);
    if (stored == nullptr || *stored != value) changes.emplace_back(KvPut{key, value});
  }
  absl::Status status = Update(std::move(changes), checkpoint);
  return status.ok() ? store_->Sync() : status;
}

absl::Status LogMirror::Update(KvBatch changes, const SegmentCheckpoint& checkpoint) {
  changes.emplace_back(
      KvPut{std::string(kMirrorCheckpointKey), EncodeMirrorCheckpoint(checkpoint)});
  return store_->Write(std::move(changes));
}

absl::Status LogMirror::RotateEarly() {
  SegmentLog& log = store_->log();
  return log.end().at > segment_bytes_ / 2 ? log.BeginSegment(0) : absl::OkStatus();
}

}  // namespace quorate
