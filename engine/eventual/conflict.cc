#include "engine/eventual/conflict.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "engine/rows/field_codec.h"
#include "engine/rows/row.h"

namespace quorate {
namespace {

constexpr std::uint8_t kReasonOfRefresh = 64;

void WriteOptionalBytes(const std::optional<std::string>& bytes, FieldEncoder& fields) {
  fields.Write(bytes.has_value());
  if (bytes) fields.out.Bytes(*bytes);
}

void ReadOptionalBytes(FieldDecoder& fields, std::optional<std::string>& bytes) {
  bool is_set = false;
  fields.Read(is_set);
  if (is_set) fields.Read(bytes.emplace());
}

}  // namespace

const char* NameOf(LateReason reason) {
  constexpr std::array kNames = {"conflict", "outranked", "maybe-deleted", "expired",
                                 "eventual", "unordered", "displaced"};
  static_assert(kNames.size() == static_cast<std::size_t>(LastOf(LateReason())) + 1);
  return kNames[static_cast<std::size_t>(reason)];
}

std::uint8_t EncodeLateReason(const Conflict& record) {
  return static_cast<std::uint8_t>(static_cast<std::uint8_t>(record.late) |
                                   (record.is_refresh ? kReasonOfRefresh : 0));
}

bool DecodeLateReason(std::uint8_t byte, Conflict& record) {
  record.is_refresh = (byte & kReasonOfRefresh) != 0;
  record.late = static_cast<LateReason>(byte & ~kReasonOfRefresh);
  return record.late <= LastOf(record.late);
}

std::string Conflict::Position() const { return TombstoneKey(loser.version, key); }

void ConflictReport::Add(ConflictReport other, const ConflictQuery& query, const KvLimits& limits) {
  members.insert(members.end(), other.members.begin(), other.members.end());
  std::ranges::sort(members, {}, &Member::node);
  if (other.next && (!next || *other.next < *next)) next = std::move(other.next);
  // A member that lags may still hold late records that were cleared.
  if (late_cleared != other.late_cleared) {
    std::erase_if(late_cleared < other.late_cleared ? records : other.records,
                  [](const Conflict& record) { return record.late != LateReason::kNotLate; });
  }
  late_listed = std::max(late_listed, other.late_listed);
  late_cleared = std::max(late_cleared, other.late_cleared);
  std::map<std::string, Conflict> merged;
  for (const std::vector<Conflict>* const page : {&records, &other.records}) {
    for (const Conflict& record : *page) {
      Conflict& known = merged.try_emplace(record.Position(), record).first->second;
      if (record.late != LateReason::kNotLate) known = record;
      if (known.late != LateReason::kNotLate) continue;
      if (known.winner.version < record.winner.version) known.winner = record.winner;
      if (!known.value) known.value = record.value;
    }
  }
  records.clear();
  for (auto& [position, record] : merged) {
    if (!next || position < *next) records.push_back(std::move(record));
  }
  Truncate(query, limits);
}

void ConflictReport::Truncate(const ConflictQuery& query, const KvLimits& limits) {
  if (query.is_latest) std::ranges::reverse(records);
  const std::size_t max_count = std::min(records.size(), limits.conflict_page_records);
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < max_count && bytes < limits.conflict_page_bytes; ++count) {
    const Conflict& record = records[count];
    bytes += record.key.size() + (record.value ? record.value->size() : 0);
  }
  if (count < records.size() && !query.is_latest) next = records[count].Position();
  records.resize(count);
  if (query.is_latest) std::ranges::reverse(records);
}

std::string Encode(const ConflictQuery& query) {
  return static_cast<char>((query.is_latest ? 1 : 0) | (query.is_late_only ? 2 : 0)) + query.from;
}

std::optional<ConflictQuery> DecodeConflictQuery(std::string_view bytes) {
  Decoder in(bytes);
  const std::uint8_t flags = in.U8();
  if (!in.ok() || flags > 3) return std::nullopt;
  return ConflictQuery{std::string(in.Rest()), (flags & 1) != 0, (flags & 2) != 0};
}

std::string Encode(const ConflictReport& report) {
  std::string bytes;
  FieldEncoder fields{Encoder(bytes)};
  Encoder& out = fields.out;
  out.Varint(report.records.size());
  for (const Conflict& record : report.records) {
    out.Bytes(record.key);
    for (const ConflictWrite* const write : {&record.loser, &record.winner}) {
      fields.Write(write->version);
      fields.Write(write->is_delete);
      out.U32(write->node.value());
    }
    WriteOptionalBytes(record.value, fields);
    out.U8(EncodeLateReason(record));
    fields.Write(record.winner.is_strong);
    fields.Write(record.expiry_ms);
  }
  WriteOptionalBytes(report.next, fields);
  out.Varint(report.members.size());
  for (const ConflictReport::Member& member : report.members) {
    out.U32(member.node.value());
    for (const std::uint64_t count : {member.counted, member.kept, member.dropped})
      out.Varint(count);
  }
  out.Varint(report.missing.size());
  for (const NodeId node : report.missing) out.U32(node.value());
  out.Varint(report.late_listed);
  out.Varint(report.late_cleared);
  return bytes;
}

std::optional<ConflictReport> DecodeConflictReport(std::string_view bytes) {
  constexpr std::size_t kMinRecordBytes = 18;
  FieldDecoder fields{Decoder(bytes)};
  Decoder& in = fields.in;
  ConflictReport report;
  report.records.resize(in.CountOf(kMinRecordBytes));
  for (Conflict& record : report.records) {
    fields.Read(record.key);
    for (ConflictWrite* const write : {&record.loser, &record.winner}) {
      fields.Read(write->version);
      fields.Read(write->is_delete);
      write->node = NodeId(in.U32());
    }
    ReadOptionalBytes(fields, record.value);
    if (!DecodeLateReason(in.U8(), record)) in.Fail();
    fields.Read(record.winner.is_strong);
    fields.Read(record.expiry_ms);
  }
  ReadOptionalBytes(fields, report.next);
  report.members.resize(in.CountOf(sizeof(NodeId)));
  for (ConflictReport::Member& member : report.members)
    member = {NodeId(in.U32()), in.Varint(), in.Varint(), in.Varint()};
  report.missing.resize(in.CountOf(sizeof(NodeId)));
  for (NodeId& node : report.missing) node = NodeId(in.U32());
  report.late_listed = in.Varint();
  report.late_cleared = in.Varint();
  if (!in.done()) return std::nullopt;
  return report;
}

}  // namespace quorate
