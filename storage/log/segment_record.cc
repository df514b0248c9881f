#include "storage/log/segment_record.h"

#include "absl/strings/str_cat.h"
#include "engine/base/match.h"

namespace quorate {

SegmentDraft::SegmentDraft(std::size_t payload_bytes) {
  bytes_.reserve(RecordBytes(payload_bytes));
  bytes_.resize(kRecordHeaderBytes);
}

std::string_view SegmentDraft::Seal(SegmentPosition at, SegmentPosition synced) {
  const std::string_view content = payload();
  std::string fields;
  Encoder out(fields);
  out.U32(static_cast<std::uint32_t>(content.size()));
  out.U32(at.segment);
  out.U32(at.at);
  out.U32(synced.segment);
  out.U32(synced.at);
  std::string crc;
  Encoder(crc).U32(Crc32c(content, Crc32c(fields)));
  crc.copy(bytes_.data(), crc.size());
  fields.copy(bytes_.data() + crc.size(), fields.size());
  padding_ = RecordBytes(content.size()) - kRecordHeaderBytes - content.size();
  bytes_.resize(RecordBytes(content.size()));
  return bytes_;
}

std::string EncodeSegmentRecord(SegmentPosition at, SegmentPosition synced,
                                std::string_view payload) {
  SegmentDraft draft(payload.size());
  draft.encoder().Raw(payload);
  return std::string(draft.Seal(at, synced));
}

std::optional<SegmentRecord> DecodeSegmentRecord(std::string_view bytes, SegmentPosition at) {
  Decoder in(bytes.substr(0, kRecordHeaderBytes));
  SegmentRecord record;
  record.crc = in.U32();
  const std::uint32_t size = in.U32();
  record.position = {in.U32(), in.U32()};
  record.synced = {in.U32(), in.U32()};
  if (!in.done() || record.position != at || size > bytes.size() - kRecordHeaderBytes)
    return std::nullopt;
  if (Crc32c(bytes.substr(4, kRecordHeaderBytes - 4 + size)) != record.crc) return std::nullopt;
  record.payload = bytes.substr(kRecordHeaderBytes, size);
  return record;
}

std::optional<SegmentRecord> SegmentRecordAt(std::string_view file, std::size_t at) {
  if (at + kRecordHeaderBytes > file.size()) return std::nullopt;
  Decoder in(file.substr(at + 8, 8));
  const SegmentPosition stated{in.U32(), in.U32()};
  if (stated.segment == 0 || stated.at != at) return std::nullopt;
  return DecodeSegmentRecord(file.substr(at), stated);
}

std::optional<std::size_t> StatedRecordBytes(std::string_view bytes, SegmentPosition at) {
  Decoder in(bytes);
  in.U32();
  const std::uint32_t size = in.U32();
  const SegmentPosition stated{in.U32(), in.U32()};
  if (!in.ok() || stated != at) return std::nullopt;
  return RecordBytes(size);
}

std::string EncodeSegmentHeader(const SegmentHeader& header) {
  std::string payload;
  Encoder out(payload);
  out.U8(kSegmentFormat);
  out.U32(header.oldest);
  out.U32(header.previous_end);
  return payload;
}

std::optional<SegmentHeader> DecodeSegmentHeader(std::string_view payload) {
  Decoder in(payload);
  const std::uint8_t format = in.U8();
  const SegmentHeader header{in.U32(), in.U32()};
  if (!in.done() || format != kSegmentFormat) return std::nullopt;
  return header;
}

// The batch ends with an empty range that holds the segment number. A torn record in a reused file ends with old bytes,
// and its CRC cannot tell two values apart that each end with their own CRC; it does notice another number.
SegmentDraft EncodeSegmentBatch(const KvBatch& batch, std::uint32_t segment) {
  std::size_t bytes = 16;
  for (const KvChange& change : batch) {
    bytes += std::visit(
        Match{[](const KvPut& put) { return 16 + put.key.size() + put.value.size(); },
              [](const KvDelete& erase) { return 16 + erase.key.size(); },
              [](const KvDeleteRange& range) { return 16 + range.from.size() + range.to.size(); }},
        change);
  }
  SegmentDraft draft(bytes);
  Encoder out = draft.encoder();
  for (const KvChange& change : batch) {
    std::visit(Match{[&](const KvPut& put) {
                       out.U8(static_cast<std::uint8_t>(ChangeTag::kPut));
                       out.Bytes(put.key);
                       out.Bytes(put.value);
                     },
                     [&](const KvDelete& erase) {
                       out.U8(static_cast<std::uint8_t>(ChangeTag::kDelete));
                       out.Bytes(erase.key);
                     },
                     [&](const KvDeleteRange& range) {
                       out.U8(static_cast<std::uint8_t>(ChangeTag::kDeleteRange));
                       out.Bytes(range.from);
                       out.Bytes(range.to);
                     }},
               change);
  }
  std::string number;
  Encoder(number).U32(segment);
  out.U8(static_cast<std::uint8_t>(ChangeTag::kDeleteRange));
  out.Bytes(number);
  out.Bytes("");
  return draft;
}

std::optional<EncodedChange> DecodeSegmentChange(Decoder& in) {
  EncodedChange change;
  change.tag = static_cast<ChangeTag>(in.U8());
  change.key = in.Bytes();
  if (change.tag != ChangeTag::kDelete) change.argument = in.Bytes();
  if (!in.ok() || change.tag < ChangeTag::kPut || change.tag > ChangeTag::kDeleteRange)
    return std::nullopt;
  return change;
}

absl::Status SegmentLoss(SegmentPosition at, std::string_view what) {
  return absl::DataLossError(
      absl::StrCat("segment ", at.segment, ", byte ", at.at, ": ", std::string(what)));
}

absl::Status SegmentFileLoss(std::uint32_t file, SegmentPosition at, std::string_view what) {
  return absl::DataLossError(absl::StrCat("file segment-", file, " (segment ", at.segment,
                                          "), byte ", at.at, ": ", std::string(what)));
}

}  // namespace quorate
