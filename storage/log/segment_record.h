// storage/log/segment_record.h — the records that segments are made of.
//
// Model: a record holds its checksum, its own position, the position up to which the log was
//   durable when it was written, and a payload. The payload of a segment's first record is a
//   header; every other payload is a batch.
// Units: positions are (segment, byte). Errors: decoding returns nullopt or false.
// Stored: do not renumber. See "Log segments" in docs/reference/formats.md.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "engine/base/bytes.h"
#include "storage/kv.h"

namespace quorate {

inline constexpr std::uint8_t kSegmentFormat = 1;
inline constexpr std::uint32_t kRecordHeaderBytes = 24;
inline constexpr std::uint32_t kRecordAlignment = 8;
// A segment's first record fits into this many bytes.
inline constexpr std::uint32_t kMaxSegmentHeaderBytes = 64;

struct SegmentPosition {
  std::uint32_t segment = 0;
  std::uint32_t at = 0;
  friend constexpr auto operator<=>(const SegmentPosition&, const SegmentPosition&) = default;
};

// The bytes that a record with such a payload occupies.
constexpr std::size_t RecordBytes(std::size_t payload_bytes) {
  return (kRecordHeaderBytes + payload_bytes + kRecordAlignment - 1) / kRecordAlignment *
         kRecordAlignment;
}

struct SegmentRecord {
  std::uint32_t crc = 0;
  SegmentPosition position;
  SegmentPosition synced;
  std::string_view payload;

  std::uint32_t end() const {
    return position.at + static_cast<std::uint32_t>(RecordBytes(payload.size()));
  }
  SegmentPosition payload_position() const {
    return {position.segment, position.at + kRecordHeaderBytes};
  }
  // The last record of a full segment marks the next segment as durable.
  bool is_link() const { return synced.segment > position.segment; }
};

struct SegmentHeader {
  std::uint32_t oldest = 0;        // the oldest live segment
  std::uint32_t previous_end = 0;  // where the batches of the previous segment end
};

// A durable position of a log, with what is needed to recognize that log again.
struct SegmentCheckpoint {
  SegmentPosition durable;
  std::uint32_t oldest = 0;          // as in the header of that segment
  std::uint32_t last_record_at = 0;  // the record that ends at `durable`
  std::uint32_t last_record_crc = 0;
  friend bool operator==(const SegmentCheckpoint&, const SegmentCheckpoint&) = default;
};

// A record whose position is not known yet. It has space for its header, so that its payload is not copied.
class SegmentDraft {
 public:
  // `payload_bytes`: an estimate.
  explicit SegmentDraft(std::size_t payload_bytes = 0);

  // Appends to the payload. Requires: it is not sealed.
  Encoder encoder() { return Encoder(bytes_); }
  std::string_view payload() const {
    return std::string_view(bytes_).substr(kRecordHeaderBytes,
                                           bytes_.size() - kRecordHeaderBytes - padding_);
  }
  // The whole record. It may be sealed again for another position.
  std::string_view Seal(SegmentPosition at, SegmentPosition synced);

 private:
  std::string bytes_;
  std::size_t padding_ = 0;
};

std::string EncodeSegmentRecord(SegmentPosition at, SegmentPosition synced,
                                std::string_view payload);
// `bytes` start at `at`. nullopt: no intact record of that position starts there.
std::optional<SegmentRecord> DecodeSegmentRecord(std::string_view bytes, SegmentPosition at);
// The intact record at offset `at` of a file, whichever segment it belongs to.
std::optional<SegmentRecord> SegmentRecordAt(std::string_view file, std::size_t at);
// The size that a record header states, unverified. nullopt: no header of that position.
std::optional<std::size_t> StatedRecordBytes(std::string_view bytes, SegmentPosition at);

std::string EncodeSegmentHeader(const SegmentHeader& header);
std::optional<SegmentHeader> DecodeSegmentHeader(std::string_view payload);

enum class ChangeTag : std::uint8_t { kPut = 1, kDelete = 2, kDeleteRange = 3 };
struct EncodedChange {
  ChangeTag tag = ChangeTag::kPut;
  std::string_view key;
  std::string_view argument;  // the value, or the end of the range
};
SegmentDraft EncodeSegmentBatch(const KvBatch& batch, std::uint32_t segment);
// The next change of a batch. nullopt: malformed.
std::optional<EncodedChange> DecodeSegmentChange(Decoder& in);

// DataLoss that names the position.
absl::Status SegmentLoss(SegmentPosition at, std::string_view what);
// DataLoss that also names the file.
absl::Status SegmentFileLoss(std::uint32_t file, SegmentPosition at, std::string_view what);

}  // namespace quorate
