#include "engine/eventual/conflict.h"

#include <algorithm>
#include <map>
#include <utility>

#include "engine/rows/field_codec.h"
#include "engine/rows/row.h"

namespace quorate {
namespace {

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

std::string Conflict::Position() const { return TombstoneKey(loser.version, key); }

void ConflictReport::Add(ConflictReport other, const ConflictQuery& query) {
  members.insert(members.end(), other.members.begin(), other.members.end());
  std::ranges::sort(members, {}, &Member::node);
  if (other.next && (!next || *other.next < *next)) next = std::move(other.next);
  std::map<std::string, Conflict> merged;
  for (const std::vector<Conflict>* const page : {&records, &other.records}) {
    for (const Conflict& record : *page) {
      Conflict& known = merged.try_emplace(record.Position(), record).first->second;
      if (known.winner.version < record.winner.version) known.winner = record.winner;
      if (!known.value) known.value = record.value;
    }
  }
  records.clear();
  for (auto& [position, record] : merged) {
    if (!next || position < *next) records.push_back(std::move(record));
  }
  Truncate(query);
}

void ConflictReport::Truncate(const ConflictQuery& query) {
  if (query.is_latest) std::ranges::reverse(records);
  const std::size_t max_count = std::min(records.size(), kConflictPageRecords);
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < max_count && bytes < kConflictPageBytes; ++count) {
    const Conflict& record = records[count];
    bytes += record.key.size() + (record.value ? record.value->size() : 0);
  }
  if (count < records.size() && !query.is_latest) next = records[count].Position();
  records.resize(count);
  if (query.is_latest) std::ranges::reverse(records);
}

std::string Encode(const ConflictQuery& query) {
  return (query.is_latest ? '\1' : '\0') + query.from;
}

std::optional<ConflictQuery> DecodeConflictQuery(std::string_view bytes) {
  FieldDecoder fields{Decoder(bytes)};
  ConflictQuery query;
  fields.Read(query.is_latest);
  query.from = fields.in.Rest();
  if (!fields.in.ok()) return std::nullopt;
  return query;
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
  }
  ReadOptionalBytes(fields, report.next);
  report.members.resize(in.CountOf(sizeof(NodeId)));
  for (ConflictReport::Member& member : report.members)
    member = {NodeId(in.U32()), in.Varint(), in.Varint(), in.Varint()};
  report.missing.resize(in.CountOf(sizeof(NodeId)));
  for (NodeId& node : report.missing) node = NodeId(in.U32());
  if (!in.done()) return std::nullopt;
  return report;
}

}  // namespace quorate
