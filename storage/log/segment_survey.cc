#include "storage/log/segment_survey.h"

#include <algorithm>
#include <tuple>

#include <map>
#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

class Surveyor {
 public:
  Surveyor(SegmentFiles& files, std::size_t segment_bytes)
      : files_(files), segment_bytes_(segment_bytes) {}

  absl::StatusOr<SegmentSurvey> Run(std::optional<SegmentCheckpoint> checkpoint);

 private:
  struct Candidate {
    SegmentFiles::File file;
    std::uint32_t stated = 0;  // the segment that its header names; 0: it has no intact header
    bool is_readable = true;
    bool is_assigned = false;
  };
  struct Claim {
    std::size_t bytes = 0;  // of intact records of the segment in the file
    std::uint32_t segment = 0;
    std::size_t candidate = 0;
  };

  absl::Status ReadHeader(const SegmentFiles::File& file);
  void FindLiveRange(std::optional<SegmentCheckpoint> checkpoint);
  absl::Status AssignByHeaders();
  absl::Status CollectClaims(std::size_t candidate, std::vector<Claim>& claims);
  absl::Status ChallengeHeader(const Claim& rival, std::vector<Claim>& claims);
  absl::Status AssignByRecords();
  absl::Status CheckSizes();
  void SortOutSpares();
  Segment& SegmentAt(std::uint32_t number) {
    return survey_.layout.segments[number - survey_.layout.first];
  }

  SegmentFiles& files_;
  const std::size_t segment_bytes_;
  std::vector<Candidate> candidates_;
  std::uint32_t last_ = 0;  // the newest segment
  SegmentSurvey survey_;
};

absl::StatusOr<SegmentSurvey> Surveyor::Run(std::optional<SegmentCheckpoint> checkpoint) {
  const absl::StatusOr<std::vector<SegmentFiles::File>> files = files_.List();
  if (!files.ok()) return files.status();
  for (const SegmentFiles::File& file : *files) {
    if (absl::Status status = ReadHeader(file); !status.ok()) return status;
  }
  FindLiveRange(checkpoint);
  absl::Status status = AssignByHeaders();
  if (status.ok()) status = AssignByRecords();
  if (status.ok()) status = CheckSizes();
  if (!status.ok()) return status;
  SortOutSpares();
  return std::move(survey_);
}

absl::Status Surveyor::ReadHeader(const SegmentFiles::File& file) {
  survey_.layout.last_file = std::max(survey_.layout.last_file, file.id);
  const absl::StatusOr<FileImage> image =
      ReadFileImage(files_, file.id, std::min<std::uint64_t>(file.size, kMaxSegmentHeaderBytes));
  if (!image.ok()) return image.status();
  candidates_.push_back({.file = file, .is_readable = image->unreadable.empty()});
  const std::optional<SegmentRecord> record = SegmentRecordAt(image->bytes, 0);
  if (!record) return absl::OkStatus();
  const std::uint32_t number = record->position.segment;
  if (const int format = Decoder(record->payload).U8(); format > kSegmentFormat) {
    return absl::FailedPreconditionError(
        absl::StrCat("segment ", number, ": format ", format,
                     " is not supported; this release reads format ", int{kSegmentFormat}));
  }
  const std::optional<SegmentHeader> header = DecodeSegmentHeader(record->payload);
  if (!header) return absl::OkStatus();
  if (header->oldest == 0 || header->oldest > number) return SegmentLoss({number, 0}, "malformed");
  candidates_.back().stated = number;
  survey_.headers.emplace(number, *header);
  return absl::OkStatus();
}

void Surveyor::FindLiveRange(std::optional<SegmentCheckpoint> checkpoint) {
  std::uint32_t& first = survey_.layout.first;
  if (!survey_.headers.empty()) {
    last_ = survey_.headers.rbegin()->first;
    first = survey_.headers.rbegin()->second.oldest;
  }
  if (!checkpoint || checkpoint->durable.segment < first) return;
  survey_.checkpoint = checkpoint;
  if (checkpoint->durable.segment <= last_) return;
  last_ = checkpoint->durable.segment;
  first = std::max(first, checkpoint->oldest);
}

absl::Status Surveyor::AssignByHeaders() {
  const std::uint32_t covered = survey_.checkpoint ? survey_.checkpoint->durable.segment : 0;
  for (std::uint64_t next = survey_.layout.first; next <= last_; ++next) {
    const auto number = static_cast<std::uint32_t>(next);
    const auto count = std::ranges::count(candidates_, number, &Candidate::stated);
    if (count == 1) {
      Candidate& candidate = *std::ranges::find(candidates_, number, &Candidate::stated);
      candidate.is_assigned = true;
      survey_.layout.segments.push_back({.file = candidate.file});
      continue;
    }
    absl::Status loss = SegmentLoss({number, 0}, count == 0 ? "missing, or its header is corrupt"
                                                            : "two files hold this segment");
    if (!survey_.checkpoint || (count == 0 && number > covered)) return loss;
    survey_.damage.Update(loss);
    survey_.layout.segments.push_back({.file = {}, .health = SegmentHealth::kMissing});
  }
  return absl::OkStatus();
}

absl::Status Surveyor::CollectClaims(std::size_t candidate, std::vector<Claim>& claims) {
  const SegmentFiles::File& file = candidates_[candidate].file;
  const absl::StatusOr<FileImage> image = ReadFileImage(files_, file.id, file.size);
  if (!image.ok()) return image.status();
  if (!image->unreadable.empty()) candidates_[candidate].is_readable = false;
  std::map<std::uint32_t, std::size_t> bytes;
  for (std::size_t at = 0; at < image->bytes.size();) {
    const std::optional<SegmentRecord> record = SegmentRecordAt(image->bytes, at);
    if (record && at != 0 && record->position.segment > last_)
      return SegmentLoss({record->position.segment, 0}, "its header is corrupt");
    if (record) bytes[record->position.segment] += record->end() - at;
    at = record ? record->end() : at + kRecordAlignment;
  }
  for (const auto& [number, sum] : bytes) {
    if (number >= survey_.layout.first && number <= last_)
      claims.push_back({sum, number, candidate});
  }
  return absl::OkStatus();
}

// Withdraws the assignment by header if another file holds more of the segment.
absl::Status Surveyor::ChallengeHeader(const Claim& rival, std::vector<Claim>& claims) {
  const auto owner = std::ranges::find(candidates_, rival.segment, &Candidate::stated);
  if (owner == candidates_.end() || !owner->is_assigned) return absl::OkStatus();
  std::vector<Claim> own;
  absl::Status status = CollectClaims(static_cast<std::size_t>(owner - candidates_.begin()), own);
  if (!status.ok()) return status;
  const auto claim = std::ranges::find(own, rival.segment, &Claim::segment);
  if (claim != own.end() && claim->bytes >= rival.bytes) return absl::OkStatus();
  absl::Status loss = SegmentLoss({rival.segment, 0}, "two files hold this segment");
  if (!survey_.checkpoint) return loss;
  survey_.damage.Update(loss);
  owner->is_assigned = false;
  SegmentAt(rival.segment) = {.file = {}, .health = SegmentHealth::kMissing};
  claims.insert(claims.end(), own.begin(), own.end());
  return absl::OkStatus();
}

// A misdirected write can put a few records, or a header, into the wrong file.
absl::Status Surveyor::AssignByRecords() {
  std::vector<Claim> claims;
  for (std::size_t i = 0; i < candidates_.size(); ++i) {
    const bool is_spare = candidates_[i].stated != 0 && survey_.damage.ok();
    if (candidates_[i].is_assigned || is_spare) continue;
    if (absl::Status status = CollectClaims(i, claims); !status.ok()) return status;
  }
  const std::vector<Claim> rivals = claims;
  for (const Claim& rival : rivals) {
    if (absl::Status status = ChallengeHeader(rival, claims); !status.ok()) return status;
  }
  std::ranges::sort(claims, [](const Claim& a, const Claim& b) {
    return std::tie(b.bytes, a.segment, a.candidate) < std::tie(a.bytes, b.segment, b.candidate);
  });
  for (const Claim& claim : claims) {
    Candidate& candidate = candidates_[claim.candidate];
    Segment& segment = SegmentAt(claim.segment);
    if (candidate.is_assigned || segment.health != SegmentHealth::kMissing) continue;
    candidate.is_assigned = true;
    segment = {.file = candidate.file, .health = SegmentHealth::kDamaged};
  }
  return absl::OkStatus();
}

// A file gets its full size before its header is written, so a crash cannot leave it short.
absl::Status Surveyor::CheckSizes() {
  constexpr std::string_view kTruncated = "the file is truncated here";
  std::uint32_t number = survey_.layout.first;
  for (Segment& segment : survey_.layout.segments) {
    const SegmentPosition end{number++, static_cast<std::uint32_t>(segment.file.size)};
    if (segment.health == SegmentHealth::kMissing || segment.file.size >= segment_bytes_) continue;
    if (!survey_.checkpoint) return SegmentLoss(end, kTruncated);
    survey_.damage.Update(SegmentFileLoss(segment.file.id, end, kTruncated));
    segment.health = SegmentHealth::kDamaged;
  }
  return absl::OkStatus();
}

// After damage, any unassigned file may be the remains of a damaged segment.
void Surveyor::SortOutSpares() {
  for (const Candidate& candidate : candidates_) {
    if (candidate.is_assigned) continue;
    if (!survey_.damage.ok()) {
      survey_.layout.damaged.push_back(candidate.file.id);
    } else if (candidate.is_readable && candidate.file.size >= segment_bytes_) {
      survey_.layout.spares.push_back(candidate.file);
    } else {
      survey_.layout.discarded.push_back(candidate.file.id);
    }
  }
}

}  // namespace

bool FileImage::IsReadable(std::size_t begin, std::size_t end) const {
  return std::ranges::none_of(
      unreadable, [=](const auto& range) { return range.first < end && begin < range.second; });
}

// Bisects a range that fails, because each failed read may take the disk a long time.
absl::StatusOr<FileImage> ReadFileImage(SegmentFiles& files, std::uint32_t id, std::uint64_t size) {
  const std::size_t block = files.block_bytes();
  FileImage image;
  std::vector<std::size_t> ends = {static_cast<std::size_t>(size)};
  while (!ends.empty()) {
    const std::size_t begin = image.bytes.size();
    const std::size_t length = ends.back() - begin;
    absl::StatusOr<std::string> bytes = files.Read(id, begin, length);
    if (bytes.ok()) {
      image.bytes = begin == 0 ? *std::move(bytes) : std::move(image.bytes) + *bytes;
    } else if (!absl::IsDataLoss(bytes.status())) {
      return bytes.status();
    } else if (length > block) {
      ends.push_back(begin + std::max(block, length / 2 / block * block));
      continue;
    } else {
      image.unreadable.emplace_back(begin, ends.back());
      image.bytes.resize(ends.back());
    }
    ends.pop_back();
  }
  return image;
}

absl::StatusOr<SegmentSurvey> SurveySegments(SegmentFiles& files, std::size_t segment_bytes,
                                             std::optional<SegmentCheckpoint> checkpoint) {
  return Surveyor(files, segment_bytes).Run(checkpoint);
}

}  // namespace quorate
