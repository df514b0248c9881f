#include "sim/check/copies.h"

#include <algorithm>
#include <bit>
#include "absl/strings/str_cat.h"
#include "engine/rows/meta_rows.h"
#include "storage/keys.h"

namespace quorate::sim {
namespace {

constexpr DiskCopy::LogName kRaftLog = DiskCopy::kRaftLog;

std::string_view UnsealedRow(const KvImage& rows, const std::string& key, std::uint32_t seed) {
  const auto row = rows.find(key);
  return row == rows.end() ? "" : Unseal(key, row->second, seed).value_or("");
}

std::optional<DiskCopy::State> ReadStoredState(const DiskRows& disk, const MapSpace& space) {
  const std::string meta_key = TablePrefix(space, Table::kMeta) + std::string(kMetaKey);
  const std::string ends_key = TablePrefix(space, Table::kMeta) + std::string(kEndsKey);
  const std::string rows = JoinMetaRows(UnsealedRow(disk.map, meta_key, disk.seed),
                                        UnsealedRow(disk.map, ends_key, disk.seed));
  KvMeta meta;
  if (disk.bad_map_keys.contains(meta_key) || disk.bad_map_keys.contains(ends_key) ||
      (disk.map.contains(meta_key) && !DecodeWholeMeta(rows, meta)))
    return std::nullopt;
  DiskCopy::State state{meta.applied.index, meta.mode.era, meta.merged};
  state.is_eventual = meta.mode.mode == Mode::kEventual;
  for (const std::string& key : disk.bad_map_keys) {
    if (ParseMapSpace(key) == space) state.bad_rows.insert(key.substr(SpacePrefix(space).size()));
  }
  return state;
}

void FindHoles(const DiskRows& disk, GroupId group, DiskCopy& copy) {
  for (const std::string& key : disk.bad_log_keys) {
    const std::optional<LogKey> row = ParseLogKey(key);
    if (!row || row->tag < LogTag::kEntry || row->group != group || !disk.log.contains(key))
      continue;
    copy.logs[{row->era, row->origin}].holes.insert(row->tag == LogTag::kEntry ? row->index.value()
                                                                               : row->seq.value());
  }
  // An unreadable entry has no row at all once the log has moved to another generation.
  DiskCopy::Log& log = copy.logs[kRaftLog];
  const auto key_of = [&](std::uint64_t index) {
    return EntryKey(group, copy.generation, Index(index));
  };
  const auto rows = std::distance(disk.log.upper_bound(key_of(log.start)),
                                  disk.log.upper_bound(key_of(log.last)));
  if (std::cmp_equal(rows, log.last - log.start)) return;
  for (std::uint64_t index = log.start + 1; index <= log.last; ++index) {
    if (!disk.log.contains(key_of(index))) log.holes.insert(index);
  }
}

}  // namespace

std::optional<DiskCopy> ReadCopy(NodeId node, const DiskRows& disk, GroupId group) {
  const auto row = [&](LogTag tag) {
    return UnsealedRow(disk.log, GroupKey(tag, group), disk.seed);
  };
  const std::optional<StartRow> start = DecodeStartRow(row(LogTag::kStart));
  const std::optional<TailRow> tail = DecodeTailRow(row(LogTag::kTail));
  if (!start || !tail) return std::nullopt;
  DiskCopy copy{.node = node,
                .generation = start->start.generation,
                .origins = DecodeOrigins(row(LogTag::kOrigins)).value_or(OriginsRow()),
                .logs = {{kRaftLog, {start->start.entry.index.value(), tail->last.value()}}},
                .state = ReadStoredState(disk, {group, start->start.generation})};
  for (const OriginRow& origin : copy.origins.origins)
    copy.logs[{origin.era, origin.origin}] = {origin.dropped.seq.value(), origin.last.seq.value()};
  if (copy.state && copy.state->merged.sealed()) {  // a deleted log counts as compacted
    for (const OriginEnd& end : copy.state->merged.sealed()->ends.ends())
      copy.logs.try_emplace({copy.state->era, end.origin},
                            DiskCopy::Log{end.place.seq.value(), end.place.seq.value()});
  }
  FindHoles(disk, group, copy);
  // No state is rebuilt from a fallback log. The modes alternate from the one at birth.
  const std::uint32_t strong = start->start.mode.mode == Mode::kStrong ? 0 : 1;
  std::erase_if(copy.logs, [strong](const auto& log) {
    return log.first != kRaftLog && log.first.first % 2 == strong;
  });
  return copy;
}

// Damage flips one bit of a row, and two rows with valid checksums differ in more than two.
bool HasIdenticalRow(const DiskRows& disk, const MapSpace& space, const std::string& key,
                     const DiskRows& other, const MapSpace& other_space) {
  const auto table = static_cast<Table>(key.front());
  const std::string own_key = TablePrefix(space, table) + key.substr(1);
  const std::string other_key = TablePrefix(other_space, table) + key.substr(1);
  if (!disk.map.contains(own_key) || !other.map.contains(other_key) ||
      other.bad_map_keys.contains(other_key))
    return false;
  const std::string& damaged = disk.map.at(own_key);
  const std::string copy =
      Seal(own_key, std::string(UnsealedRow(other.map, other_key, other.seed)), disk.seed);
  int flipped = 0;
  for (std::size_t i = 0; i < std::min(copy.size(), damaged.size()); ++i)
    flipped += std::popcount(static_cast<unsigned char>(copy[i] ^ damaged[i]));
  return copy.size() == damaged.size() && flipped <= 1;
}

std::optional<std::string> FindGapBeforeLogs(const DiskCopy& copy) {
  if (!copy.state) return std::nullopt;
  const std::uint64_t start = copy.logs.at(kRaftLog).start;
  if (copy.state->applied.value() < start) return absl::StrCat("entry ", start);
  for (const OriginRow& row : copy.origins.origins) {
    if (copy.logs.contains({row.era, row.origin}) && row.era == copy.state->era && !row.skipped &&
        copy.state->merged.Of(row.origin) < row.dropped.seq)
      return absl::StrCat("entry ", row.dropped.seq.value(), " of origin ", Render(row.origin));
  }
  return std::nullopt;
}

}  // namespace quorate::sim
