#include "sim/check/copies.h"

#include <algorithm>
#include <bit>
#include "absl/strings/str_cat.h"
#include "engine/kv/envelope.h"
#include "engine/kv/txn.h"
#include "engine/raft/codec.h"
#include "engine/rows/meta_rows.h"
#include "engine/rows/row.h"
#include "storage/keys.h"

namespace quorate::sim {
namespace {

using LogName = DiskCopy::LogName;
constexpr LogName kRaftLog;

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
  state.has_quota_or_history = meta.quota.quota.is_limited() || meta.history.has_value();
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

// `rows`: each with its table in front.
bool WritesOnlyBlindly(const Entry& entry, const std::set<std::string>& rows) {
  if (entry.kind == EntryKind::kBarrier || entry.kind == EntryKind::kOpenSession) return true;
  Envelope envelope;
  TxnBatch batch;
  if ((entry.kind != EntryKind::kCommand && entry.kind != EntryKind::kSizedCommand) ||
      !DecodeEnvelope(entry, envelope) || !DecodeTxnBatch(envelope.command, batch))
    return false;
  return std::ranges::all_of(batch.txns, [&](const Txn& txn) {
    const TxnSummary summary = Summarize(txn);
    const auto is_lost = [&](std::string_view key) {
      return rows.contains(static_cast<char>(Table::kRow) + std::string(key));
    };
    return summary.is_blind || (!summary.has_range && !summary.is_history &&
                                std::ranges::none_of(summary.keys, is_lost));
  });
}

class LossSearch {
 public:
  LossSearch(const std::vector<DiskCopy>& copies, const CopyContext& context)
      : copies_(copies), context_(context) {}

  std::optional<std::string> Run() {
    std::map<LogName, std::uint64_t> compacted = {{kRaftLog, context_.committed.value()}};
    for (const DiskCopy& copy : copies_) {
      for (const auto& [name, log] : copy.logs)
        compacted[name] = std::max(compacted[name], log.start);
    }
    for (const auto& [name, upto] : compacted) FindLastGap(name, upto);
    for (const DiskCopy& copy : copies_) {
      for (const auto& [name, log] : copy.logs) {
        for (const std::uint64_t number : log.holes) {
          const LogEntry entry{
              name, number,
              name == kRaftLog ? context_.term(copy.node, Index(number)) : std::nullopt};
          if (IsReadable(entry) || IsUncommitted(entry) || HasEnded(name)) continue;
          // An origin's entries spread only through logs until one is compacted (ADR 19).
          if (name != kRaftLog && number > compacted[name] && IsLackedByAMember(entry))
            return NameOf(name, number);
          last_gaps_[name] = std::max(last_gaps_[name], number);
        }
      }
    }
    return FindLossInStates();
  }

 private:
  struct LogEntry {
    LogName log;
    std::uint64_t number = 0;
    std::optional<Term> term;  // nullopt: any
  };

  static std::string NameOf(const LogName& log, std::uint64_t number) {
    return absl::StrCat("entry ", number,
                        log == kRaftLog ? "" : absl::StrCat(" of origin ", Render(log.second)));
  }

  // Whether it is readable or not.
  bool Holds(const DiskCopy& copy, const LogEntry& entry) const {
    const auto log = copy.logs.find(entry.log);
    return log != copy.logs.end() && log->second.start < entry.number &&
           entry.number <= log->second.last &&
           (!entry.term ||
            context_.term(copy.node, Index(entry.number)).value_or(*entry.term) == entry.term);
  }

  bool IsReadable(const LogEntry& entry) const {
    return std::ranges::any_of(copies_, [&](const DiskCopy& copy) {
      return Holds(copy, entry) && !copy.logs.at(entry.log).holes.contains(entry.number);
    });
  }

  bool IsUncommitted(const LogEntry& entry) const {
    if (entry.log != kRaftLog) return false;
    const std::optional<Term> committed = context_.committed_term(Index(entry.number));
    if (committed) return committed != entry.term;
    // If half of the voters lack it, the others are no majority.
    return std::ranges::all_of(context_.voter_sets, [&](const NodeSet& voters) {
      const auto lacks = [&](const DiskCopy& copy) {
        return Contains(voters, copy.node) && !copy.is_recovering &&
               !Contains(context_.recovering, copy.node) && !Holds(copy, entry) &&
               copy.logs.at(kRaftLog).start < entry.number;
      };
      return std::cmp_greater_equal(2 * std::ranges::count_if(copies_, lacks), voters.size());
    });
  }

  bool HasEnded(const LogName& log) const {
    return log != kRaftLog && std::ranges::any_of(copies_, [&](const DiskCopy& copy) {
             return copy.state && copy.state->bad_rows.empty() && copy.state->era > log.first;
           });
  }

  bool IsLackedByAMember(const LogEntry& entry) const {
    const auto holds = [&](const DiskCopy& copy) { return Holds(copy, entry); };
    return std::cmp_less(std::ranges::count_if(copies_, holds), context_.members.size());
  }

  void FindLastGap(const LogName& log, std::uint64_t number) {
    const auto term = [&] {
      return log == kRaftLog ? context_.committed_term(Index(number)) : std::nullopt;
    };
    while (number > 0 && IsReadable({log, number, term()})) --number;
    last_gaps_[log] = number;
  }

  // An entry that neither the state nor any log has.
  std::optional<std::string> FindGapAfter(const DiskCopy::State& state) const {
    for (const auto& [log, gap] : last_gaps_) {
      if (log != kRaftLog && log.first < state.era) continue;
      const std::uint64_t merged = log.first == state.era ? state.merged.Of(log.second).value() : 0;
      if ((log == kRaftLog ? state.applied.value() : merged) < gap) return NameOf(log, gap);
    }
    return std::nullopt;
  }

  std::optional<std::string> FindLossInStates() const {
    // The origin logs of an era that has ended are deleted.
    const auto has_switched = [](const DiskCopy& copy) { return copy.origins.acted != Index(); };
    if (!FindGapAfter({}) && std::ranges::none_of(copies_, has_switched)) return std::nullopt;
    std::optional<std::set<std::string>> bad_everywhere;
    std::string lost = "the state";
    for (const DiskCopy& copy : copies_) {
      // Only a leader sends snapshots.
      const auto votes = [&](const NodeSet& voters) { return Contains(voters, copy.node); };
      if (!copy.state ||
          !(context_.counts_learners || std::ranges::all_of(context_.voter_sets, votes)))
        continue;
      if (const std::optional<std::string> gap = FindGapAfter(*copy.state)) {
        lost = *gap;
        continue;
      }
      if (!bad_everywhere) bad_everywhere = copy.state->bad_rows;
      std::erase_if(*bad_everywhere,
                    [&](const std::string& row) { return !copy.state->bad_rows.contains(row); });
    }
    if (!bad_everywhere) return lost;
    return bad_everywhere->empty() ? std::nullopt : std::optional<std::string>("a row");
  }

  const std::vector<DiskCopy>& copies_;
  const CopyContext& context_;
  std::map<LogName, std::uint64_t> last_gaps_;  // the last needed entry that no log can supply
};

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
  Decoder hard_state(row(LogTag::kHardState));
  copy.is_recovering = DecodeHardState(hard_state).is_recovering;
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
  return copy.size() == damaged.size() && flipped == 1;
}

bool ReplayRestoresRows(const DiskRows& disk, GroupId group, const DiskCopy& earlier,
                        const DiskCopy& later) {
  if (!earlier.state || !later.state) return false;
  const DiskCopy::State& from = *earlier.state;
  const DiskCopy::State& to = *later.state;
  const auto is_key_lost_by_one = [&](const std::string& row) {
    return static_cast<Table>(row.front()) == Table::kRow &&
           from.bad_rows.contains(row) != to.bad_rows.contains(row);
  };
  if (from.is_eventual || from.has_quota_or_history || from.applied > to.applied ||
      !std::ranges::all_of(from.bad_rows, is_key_lost_by_one) ||
      !std::ranges::all_of(to.bad_rows, is_key_lost_by_one))
    return false;
  for (Index index = Next(from.applied); index <= to.applied; index = Next(index)) {
    const std::string key = EntryKey(group, earlier.generation, index);
    const std::optional<EntryRow> row = DecodeEntryRow(UnsealedRow(disk.log, key, disk.seed));
    if (!row || disk.bad_log_keys.contains(key) || !WritesOnlyBlindly(row->entry, to.bad_rows))
      return false;
  }
  return true;
}

void FillGapsFromRows(const DiskRows& disk, GroupId group, const CreatedLogs& logs,
                      DiskCopy& copy) {
  constexpr std::uint64_t kMaxOrders = 24;
  const std::string table = TablePrefix({group, copy.generation}, Table::kRow);
  for (auto& [name, log] : copy.logs) {
    if (name.first != copy.state->era || !logs.contains(name.second)) continue;
    const std::vector<CreatedEntry>& created = logs.at(name.second);
    for (auto hole = log.holes.begin(); hole != log.holes.end();) {
      const auto first = hole;
      bool is_in_rows = *hole > log.start;
      std::uint64_t orders = 1;
      for (std::uint64_t seq = *hole; hole != log.holes.end() && *hole == seq; ++hole, ++seq) {
        EventualWrites writes;
        is_in_rows = is_in_rows && seq <= created.size() &&
                     DecodeWrites(created[seq - 1].payload.bytes(), writes) && !writes.empty();
        for (std::size_t i = 0; is_in_rows && i < writes.size(); ++i) {
          const std::string key = table + std::string(writes[i].key);
          RowView row;
          orders *= i + 1;
          is_in_rows =
              orders <= kMaxOrders && DecodeRow(UnsealedRow(disk.map, key, disk.seed), row) &&
              row.changed_by() == VersionOf(name.first, name.second, created[seq - 1].stamp) &&
              !row.is_stub() && row.value == writes[i].value.value_or("");
        }
      }
      if (is_in_rows) log.holes.erase(first, hole);
    }
  }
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

std::optional<std::string> FindLoss(const std::vector<DiskCopy>& copies,
                                    const CopyContext& context) {
  return LossSearch(copies, context).Run();
}

}  // namespace quorate::sim
