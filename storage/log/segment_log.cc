#include "storage/log/segment_log.h"

#include <algorithm>
#include <limits>

#include "engine/base/check.h"

namespace quorate {

SegmentLog::SegmentLog(std::shared_ptr<SegmentFiles> files, std::size_t segment_bytes,
                       RecoveredSegments recovered)
    : files_(std::move(files)),
      segment_bytes_(segment_bytes),
      layout_(std::move(recovered.layout)),
      rewrite_at_(recovered.rewrite_at),
      rewrite_(std::move(recovered.rewrite)),
      previous_end_(recovered.previous_end),
      oldest_(layout_.first),
      synced_(end()) {
  for (std::uint32_t i = 0; i < layout_.segments.size(); ++i) {
    if (layout_.segments[i].health >= SegmentHealth::kDamaged) newest_damaged_ = first() + i;
  }
}

absl::Status SegmentLog::Fail(absl::Status status) {
  failure_.Update(status);
  return status;
}

absl::Status SegmentLog::Resume() {
  if (!failure_.ok() || std::exchange(is_resumed_, true)) return failure_;
  if (empty()) return BeginSegment(0);
  absl::Status status = RewriteTail();
  if (!status.ok()) return Fail(std::move(status));
  if (!IsHealthy(newest())) return BeginSegment(0);
  // A crash may have come between the newest header and the link to it.
  if (first() < newest() && previous_end_) status = WriteLink({newest() - 1, *previous_end_});
  return Fail(status.ok() ? RemoveDiscardedFiles() : status);
}

absl::Status SegmentLog::SyncUnchanged() {
  if (empty() || segment(newest()).health == SegmentHealth::kMissing) return absl::OkStatus();
  return files_->Sync(segment(newest()).file.id);
}

absl::Status SegmentLog::RewriteTail() {
  const std::string bytes = std::exchange(rewrite_, {});
  if (bytes.empty() && !IsHealthy(newest())) return absl::OkStatus();
  // Synced even if nothing is written: the file may be a fresh copy.
  absl::Status status = bytes.empty() ? absl::OkStatus() : WriteAt({newest(), rewrite_at_}, bytes);
  if (absl::IsDataLoss(status)) return absl::OkStatus();
  return status.ok() ? files_->Sync(segment(newest()).file.id) : status;
}

// DataLoss: the file is gone, which has been noted as damage.
absl::Status SegmentLog::WriteAt(SegmentPosition at, std::string_view bytes) {
  absl::Status status = files_->Write(segment(at.segment).file.id, at.at, bytes);
  if (absl::IsDataLoss(status)) NoteDamage(at, "the file is missing");
  return status;
}

absl::StatusOr<SegmentPosition> SegmentLog::Append(SegmentDraft& draft) {
  if (!failure_.ok()) return failure_;
  REQUIRE(is_resumed_);
  const std::size_t bytes = RecordBytes(draft.payload().size());
  const std::size_t with_link = bytes + kRecordHeaderBytes;
  for (bool is_retry = false;; is_retry = true) {
    if (!IsHealthy(newest()) || end().at + with_link > segment(newest()).file.size) {
      if (absl::Status status = BeginSegment(with_link); !status.ok()) return status;
    }
    const SegmentPosition at = end();
    const std::string_view record = draft.Seal(at, synced_);
    absl::Status status = WriteAt(at, record);
    if (absl::IsDataLoss(status) && !is_retry) continue;
    if (!status.ok()) return Fail(std::move(status));
    layout_.segments.back().end += static_cast<std::uint32_t>(bytes);
    appended_since_fill_ += bytes;
    layout_.last_record_at = at.at;
    layout_.last_record_crc = Decoder(record).U32();
    return SegmentPosition{at.segment, at.at + kRecordHeaderBytes};
  }
}

absl::Status SegmentLog::Sync() {
  if (!failure_.ok() || synced_ == end()) return failure_;
  absl::Status status = files_->Sync(segment(newest()).file.id);
  return Fail(status.ok() ? NotifySynced() : status);
}

absl::Status SegmentLog::FillAhead() {
  const std::size_t recent = std::exchange(appended_since_fill_, 0);
  // At a higher rate the appends are large, and twice the writes would cost more than they save.
  if (!failure_.ok() || recent == 0 || recent > segment_bytes_ / 8) return failure_;
  if (synced_ != end() || !IsHealthy(newest())) return absl::OkStatus();
  const SegmentFiles::File& file = segment(newest()).file;
  // No block with a record is written. The page cache keeps a file in pieces as large as its writes, so they are small.
  const std::size_t piece = 4 * files_->block_bytes();
  const std::size_t first_free = (end().at + piece - 1) / piece * piece;
  const bool continues = filled_.segment == newest() && filled_.at >= first_free;
  std::size_t at = continues ? filled_.at : first_free;
  if (at >= file.size || at > first_free + 2 * recent) return absl::OkStatus();
  if (!continues) files_->Evict(file.id);
  const std::size_t fill_end =
      std::min<std::size_t>(file.size, first_free + 2 * recent + 4 * piece);
  const std::string zeros(piece, '\0');
  for (; at < fill_end; at += piece) {
    absl::Status status = WriteAt({newest(), static_cast<std::uint32_t>(at)},
                                  std::string_view(zeros).substr(0, file.size - at));
    if (!status.ok()) return absl::IsDataLoss(status) ? absl::OkStatus() : Fail(std::move(status));
  }
  filled_ = {newest(), static_cast<std::uint32_t>(at)};
  return Fail(files_->Sync(file.id));
}

absl::Status SegmentLog::NotifySynced() {
  synced_ = end();
  return sync_listener_ ? sync_listener_() : absl::OkStatus();
}

SegmentCheckpoint SegmentLog::checkpoint() const {
  REQUIRE(synced_ == end());
  return {synced_, first(), layout_.last_record_at, layout_.last_record_crc};
}

// ---- rotation ------------------------------------------------------------------------------------

absl::Status SegmentLog::BeginSegment(std::size_t record_bytes) {
  REQUIRE(is_resumed_);
  if (absl::Status status = Sync(); !status.ok()) return status;
  const SegmentPosition previous_end = end();
  absl::Status status = WriteHeader(record_bytes);
  if (status.ok() && previous_end.segment != 0) status = WriteLink(previous_end);
  if (status.ok()) status = ReleaseRetiredFiles();
  return Fail(status.ok() ? NotifySynced() : status);
}

absl::Status SegmentLog::WriteHeader(std::size_t record_bytes) {
  if (newest() == std::numeric_limits<std::uint32_t>::max())
    return absl::ResourceExhaustedError("the log has run out of segment numbers");
  const std::string record =
      EncodeSegmentRecord({newest() + 1, 0}, synced_, EncodeSegmentHeader({oldest_, end().at}));
  const absl::StatusOr<SegmentFiles::File> file =
      AcquireFile(std::max(segment_bytes_, record.size() + record_bytes));
  if (!file.ok()) return file.status();
  absl::Status status = files_->Write(file->id, 0, record);
  if (status.ok()) status = files_->Sync(file->id);
  if (!status.ok()) return status;
  layout_.segments.push_back({.file = *file, .end = static_cast<std::uint32_t>(record.size())});
  layout_.last_record_at = 0;
  layout_.last_record_crc = Decoder(record).U32();
  return status;
}

// Without the link, a log that has lost its newest file would seem to end here. Requires: the
// header of the next segment is durable.
absl::Status SegmentLog::WriteLink(SegmentPosition end) {
  Segment& full = layout_.segments[end.segment - first()];
  // An earlier release may have left no space for it.
  if (!IsHealthy(end.segment) || end.at + kRecordHeaderBytes > full.file.size)
    return absl::OkStatus();
  absl::Status status = WriteAt(end, EncodeSegmentRecord(end, {end.segment + 1, 0}, {}));
  if (absl::IsDataLoss(status)) return absl::OkStatus();
  full.end = end.at + kRecordHeaderBytes;
  return status.ok() ? files_->Sync(full.file.id) : status;
}

absl::StatusOr<SegmentFiles::File> SegmentLog::AcquireFile(std::size_t bytes) {
  if (absl::Status status = DiscardDamagedSpares(); !status.ok()) return status;
  const auto spare = std::ranges::find_if(
      layout_.spares, [bytes](const SegmentFiles::File& file) { return file.size >= bytes; });
  if (spare != layout_.spares.end()) {
    const SegmentFiles::File file = *spare;
    layout_.spares.erase(spare);
    return file;
  }
  const SegmentFiles::File file{++layout_.last_file, bytes};
  // Filling a file is slow, so it is done only for a new store, where no write waits for it.
  if (absl::Status status = files_->Create(file, /*filled=*/empty()); !status.ok()) return status;
  return file;
}

absl::Status SegmentLog::ReleaseRetiredFiles() {
  for (; layout_.first < oldest_; ++layout_.first) {
    const Segment& retired = layout_.segments.front();
    if (retired.health == SegmentHealth::kHealthy) {
      layout_.spares.push_back(retired.file);
    } else if (retired.health != SegmentHealth::kMissing) {
      (retired.health == SegmentHealth::kDamaged ? layout_.damaged : layout_.discarded)
          .push_back(retired.file.id);
    }
    layout_.segments.pop_front();
  }
  for (; layout_.spares.size() > max_spare_files_; layout_.spares.pop_back())
    layout_.discarded.push_back(layout_.spares.back().id);
  return RemoveDiscardedFiles();
}

absl::Status SegmentLog::RemoveDiscardedFiles() {
  for (const std::uint32_t id : std::exchange(layout_.damaged, {})) {
    if (absl::Status status = files_->SetAside(id); !status.ok()) return status;
  }
  for (const std::uint32_t id : std::exchange(layout_.discarded, {})) {
    if (absl::Status status = files_->Remove(id); !status.ok()) return status;
  }
  return absl::OkStatus();
}

// ---- damage --------------------------------------------------------------------------------------

void SegmentLog::NoteDamage(SegmentPosition at, std::string_view what) {
  Segment& damaged = layout_.segments[at.segment - first()];
  if (damaged.health >= SegmentHealth::kDamaged) return;
  damaged.health = SegmentHealth::kDamaged;
  newest_damaged_ = std::max(newest_damaged_, at.segment);
  unreported_damage_.Update(SegmentFileLoss(damaged.file.id, at, what));
}

absl::Status SegmentLog::CheckFile(std::uint32_t number) {
  if (segment(number).health >= SegmentHealth::kDamaged) return absl::OkStatus();
  const SegmentFiles::File& file = segment(number).file;
  const absl::StatusOr<std::uint64_t> size = files_->Size(file.id);
  if (absl::IsDataLoss(size.status())) {
    NoteDamage({number, 0}, "the file is missing");
    return absl::OkStatus();
  }
  if (size.ok() && *size < file.size)
    NoteDamage({number, static_cast<std::uint32_t>(*size)}, "the file is truncated here");
  return size.status();
}

absl::Status SegmentLog::CheckAllFiles() {
  for (std::uint32_t i = 0; i < layout_.segments.size(); ++i) {
    if (absl::Status status = CheckFile(first() + i); !status.ok()) return status;
  }
  absl::Status status = DiscardDamagedSpares();
  return status.ok() ? RemoveDiscardedFiles() : status;
}

absl::Status SegmentLog::DiscardDamagedSpares() {
  for (auto spare = layout_.spares.begin(); spare != layout_.spares.end();) {
    const absl::StatusOr<bool> is_intact = IsSpareIntact(*spare);
    if (!is_intact.ok() && !absl::IsDataLoss(is_intact.status())) return is_intact.status();
    if (is_intact.value_or(false)) {
      ++spare;
      continue;
    }
    layout_.discarded.push_back(spare->id);
    spare = layout_.spares.erase(spare);
  }
  return absl::OkStatus();
}

// Its old records do not matter, but a misdirected header would claim a live segment.
absl::StatusOr<bool> SegmentLog::IsSpareIntact(const SegmentFiles::File& file) const {
  const absl::StatusOr<std::uint64_t> size = files_->Size(file.id);
  if (!size.ok()) return size.status();
  if (*size < file.size) return false;
  const absl::StatusOr<std::string> bytes = files_->ReadUncached(
      file.id, 0, static_cast<std::size_t>(std::min<std::uint64_t>(*size, kMaxSegmentHeaderBytes)));
  if (absl::IsUnavailable(bytes.status())) return false;
  if (!bytes.ok()) return bytes.status();
  const std::optional<SegmentRecord> header = SegmentRecordAt(*bytes, 0);
  return !header || header->position.segment < first();
}

}  // namespace quorate
