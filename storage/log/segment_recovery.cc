#include "storage/log/segment_recovery.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include <map>
#include "storage/log/segment_survey.h"

namespace quorate {
namespace {

class SegmentReplay {
 public:
  SegmentReplay(SegmentFiles& files, std::size_t segment_bytes, SegmentIndex& index)
      : files_(files), segment_bytes_(segment_bytes), index_(index) {}

  absl::StatusOr<RecoveredSegments> Run(const SegmentBackup* backup);
  // Whether `Run` failed because the backup belongs to another history of the log.
  bool contradicts_backup() const { return contradicts_backup_; }

 private:
  absl::Status ReplaySegment();
  absl::Status Salvage(std::uint32_t limit);
  absl::Status ReplayFrom(std::uint32_t at, std::optional<std::uint32_t> end);
  absl::Status CheckTail(std::uint32_t end);
  absl::Status ReadEndAgain(std::uint32_t end);
  bool IsCutShort(std::uint32_t end) const;
  bool Apply(const SegmentRecord& record);
  void NoteDamage(std::uint32_t at);
  absl::Status ContradictBackup();
  std::string_view FaultAt(std::uint32_t at) const;
  std::size_t StatedEnd(std::uint32_t at) const;

  std::string_view BytesFrom(std::size_t at) const {
    return std::string_view(image_.bytes).substr(std::min(at, image_.bytes.size()));
  }
  std::optional<SegmentRecord> RecordAt(std::uint32_t at) const {
    return DecodeSegmentRecord(BytesFrom(at), {number_, at});
  }
  Segment& segment() { return result_.layout.segments[number_ - result_.layout.first]; }
  SegmentPosition covered() const {
    return backup_ != nullptr ? backup_->checkpoint.durable : SegmentPosition();
  }

  SegmentFiles& files_;
  const std::size_t segment_bytes_;
  SegmentIndex& index_;
  const SegmentBackup* backup_ = nullptr;
  std::map<std::uint32_t, SegmentHeader> headers_;
  RecoveredSegments result_;
  std::uint32_t number_ = 0;  // of the segment being replayed
  FileImage image_;           // of its file
  SegmentPosition durable_;   // the greatest that a replayed record names as synced
  bool has_link_ = false;     // the last full segment that was replayed
  bool is_backup_stale_ = false;
  bool contradicts_backup_ = false;
};

absl::StatusOr<RecoveredSegments> SegmentReplay::Run(const SegmentBackup* backup) {
  absl::StatusOr<SegmentSurvey> survey = SurveySegments(
      files_, segment_bytes_, backup != nullptr ? std::optional(backup->checkpoint) : std::nullopt);
  if (!survey.ok()) return survey.status();
  if (survey->checkpoint) backup_ = backup;
  headers_ = std::move(survey->headers);
  result_.layout = std::move(survey->layout);
  result_.damage = survey->damage;
  for (std::size_t i = 0; i < result_.layout.segments.size(); ++i) {
    number_ = result_.layout.first + static_cast<std::uint32_t>(i);
    if (absl::Status status = ReplaySegment(); !status.ok()) return status;
  }
  // The link is synced before the first batch of the next segment is written.
  const bool is_linked = has_link_ && result_.layout.last_record_at != 0;
  if (headers_.contains(number_) && !is_linked)
    result_.previous_end = headers_[number_].previous_end;
  return std::move(result_);
}

absl::Status SegmentReplay::ReplaySegment() {
  image_ = {};
  if (segment().health != SegmentHealth::kMissing) {
    absl::StatusOr<FileImage> image = ReadFileImage(files_, segment().file.id, segment().file.size);
    if (!image.ok()) return image.status();
    image_ = *std::move(image);
  }
  if (!image_.unreadable.empty())
    segment().health = std::max(segment().health, SegmentHealth::kBadSectors);
  std::optional<std::uint32_t> end;
  if (const auto next = headers_.find(number_ + 1); next != headers_.end()) {
    end = next->second.previous_end;
    const std::optional<SegmentRecord> link = RecordAt(*end);
    has_link_ = link && link->is_link();
    segment().end = link ? link->end() : *end;
  }
  if (number_ > covered().segment) return ReplayFrom(0, end);
  if (number_ < covered().segment)
    return Salvage(end.value_or(static_cast<std::uint32_t>(image_.bytes.size())));

  if (end && *end < covered().at) return ContradictBackup();
  if (absl::Status status = Salvage(covered().at); !status.ok()) return status;
  // Placing them in the first segment makes the repair rewrite all of them.
  if (!result_.damage.ok()) index_.ReplaceResident(backup_->rows, result_.layout.first);
  return ReplayFrom(covered().at, end);
}

// Applies the intact records before `limit`, which the backup covers.
absl::Status SegmentReplay::Salvage(std::uint32_t limit) {
  const SegmentCheckpoint& checkpoint = backup_->checkpoint;
  for (std::uint32_t at = 0; at < limit;) {
    const std::optional<SegmentRecord> record = RecordAt(at);
    if (!record) {
      NoteDamage(at);
      if (at >= image_.bytes.size()) break;
      at += kRecordAlignment;
      continue;
    }
    if (number_ == checkpoint.durable.segment && record->end() > checkpoint.last_record_at &&
        (at != checkpoint.last_record_at || record->crc != checkpoint.last_record_crc))
      return ContradictBackup();
    if (record->is_link()) break;
    if (!Apply(*record)) NoteDamage(at);
    at = record->end();
  }
  return absl::OkStatus();
}

// `end`: where the next segment's header says that this one ends; nullopt for the newest.
absl::Status SegmentReplay::ReplayFrom(std::uint32_t at, std::optional<std::uint32_t> end) {
  while (!end || at < *end) {
    const std::optional<SegmentRecord> record = RecordAt(at);
    if (!record && (end || at == 0)) return SegmentLoss({number_, at}, FaultAt(at));
    if (!record) return CheckTail(at);
    if (record->is_link())
      return SegmentLoss({number_ + 1, 0}, "missing, or its header is corrupt");
    if (!Apply(*record)) return SegmentLoss({number_, at}, "malformed");
    if (record->synced > covered()) is_backup_stale_ = true;
    at = record->end();
  }
  if (at == 0 || at != *end)
    return SegmentLoss({number_, *end},
                       "the recorded end of the segment is not at a record boundary");
  return absl::OkStatus();
}

absl::Status SegmentReplay::CheckTail(std::uint32_t end) {
  const SegmentPosition position{number_, end};
  // Only a current backup can show that no synced record is hidden here.
  if (IsCutShort(end) && (backup_ == nullptr || is_backup_stale_))
    return SegmentLoss(position, FaultAt(end));
  std::size_t torn_end = end;
  for (std::size_t at = end; at + kRecordHeaderBytes <= image_.bytes.size();
       at += kRecordAlignment) {
    std::uint64_t stated_position = 0;  // is zero all through a new file
    std::memcpy(&stated_position, image_.bytes.data() + at + 8, sizeof(stated_position));
    if (stated_position == 0) continue;
    const std::optional<SegmentRecord> record = RecordAt(static_cast<std::uint32_t>(at));
    if (!record) continue;
    if (record->synced > position)
      return SegmentLoss(position, "corrupt record in data that had been synced");
    torn_end = at + kRecordHeaderBytes;
  }
  if (absl::Status status = ReadEndAgain(end); !status.ok()) return status;
  segment().end = end;
  // After a failed sync, the last records may be in the page cache only, and marked as clean there,
  // so those that are not known to be durable are written again. A torn tail is erased so that it
  // cannot follow new records; a damaged segment gets no new records.
  const bool is_damaged = segment().health >= SegmentHealth::kDamaged;
  const SegmentPosition durable = std::max(durable_, covered());
  if (durable.segment == number_) result_.rewrite_at = std::min(durable.at, end);
  result_.rewrite = BytesFrom(result_.rewrite_at).substr(0, end - result_.rewrite_at);
  if (!is_damaged) result_.rewrite.resize(torn_end - result_.rewrite_at, '\0');
  return absl::OkStatus();
}

// No checksum shows that the log ends here, and one wrong read must not cut it short.
absl::Status SegmentReplay::ReadEndAgain(std::uint32_t end) {
  const std::string_view first = BytesFrom(end).substr(0, StatedEnd(end) - end);
  if (first.empty() || IsCutShort(end)) return absl::OkStatus();
  const absl::StatusOr<std::string> second = files_.Read(segment().file.id, end, first.size());
  if (!second.ok() || *second == first) return second.status();
  return SegmentLoss({number_, end}, "corrupt read: a second one returned other bytes");
}

// Whether truncation or a read error hides what follows the last intact record.
bool SegmentReplay::IsCutShort(std::uint32_t end) const {
  const std::size_t size = image_.bytes.size();
  return (size < segment_bytes_ && size < StatedEnd(end)) ||
         !image_.IsReadable(end, StatedEnd(end));
}

bool SegmentReplay::Apply(const SegmentRecord& record) {
  durable_ = std::max(durable_, record.synced);
  result_.layout.last_record_at = record.position.at;
  result_.layout.last_record_crc = record.crc;
  return record.position.at == 0 || index_.Apply(record.payload, record.payload_position());
}

void SegmentReplay::NoteDamage(std::uint32_t at) {
  segment().health = std::max(segment().health, SegmentHealth::kDamaged);
  if (result_.damage.ok())
    result_.damage = SegmentFileLoss(segment().file.id, {number_, at}, FaultAt(at));
}

absl::Status SegmentReplay::ContradictBackup() {
  contradicts_backup_ = true;
  return SegmentLoss(covered(), "the checkpoint does not match the log");
}

std::size_t SegmentReplay::StatedEnd(std::uint32_t at) const {
  return at + StatedRecordBytes(BytesFrom(at), {number_, at}).value_or(kRecordHeaderBytes);
}

std::string_view SegmentReplay::FaultAt(std::uint32_t at) const {
  if (!image_.IsReadable(at, StatedEnd(at))) return "read error";
  return IsCutShort(at) ? "the file is truncated here" : "checksum mismatch";
}

}  // namespace

absl::StatusOr<RecoveredSegments> RecoverSegments(SegmentFiles& files, std::size_t segment_bytes,
                                                  const SegmentBackup* backup,
                                                  SegmentIndex& index) {
  SegmentIndex empty = index;
  SegmentReplay replay(files, segment_bytes, index);
  absl::StatusOr<RecoveredSegments> recovered = replay.Run(backup);
  if (!replay.contradicts_backup()) return recovered;
  index = std::move(empty);
  return SegmentReplay(files, segment_bytes, index).Run(nullptr);
}

}  // namespace quorate
