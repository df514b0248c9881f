#include "storage/recovery/salvage_log.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/keys.h"
#include "storage/rows.h"

namespace quorate {
namespace {

// Empty if it is unreadable.
std::string ReadLogRow(const Survivor& survivor, const std::string& key) {
  const std::string row = survivor.log->Get(key).value_or(std::nullopt).value_or("");
  return std::string(Unseal(key, row, SeedOf(survivor.node.identity)).value_or(""));
}

EntryId EntryInLog(const RecoveredGroup& group, Index index) {
  return {index, TermInLog(group, index).value_or(Term())};
}

bool IsClientRequest(EntryKind kind) {
  return IsCommand(kind) || kind == EntryKind::kSwitchMode || kind == EntryKind::kSetQuota;
}

}  // namespace

std::optional<Term> TermInLog(const RecoveredGroup& group, Index index) {
  if (index < group.start.entry.index || index > group.last) return std::nullopt;
  const auto after = std::ranges::upper_bound(group.terms, index, {}, &TermRun::first);
  return after == group.terms.begin() ? group.start.entry.term : std::prev(after)->term;
}

const Configuration& ConfigurationInLog(const RecoveredGroup& group, Index index) {
  const Configuration* found = &group.start.configuration;
  for (const PlacedConfiguration& placed : group.configurations) {
    if (placed.index <= index) found = &placed.configuration;
  }
  return *found;
}

std::string NameOfEntries(std::uint64_t first, std::uint64_t last) {
  return first == last ? absl::StrCat("entry ", first)
                       : absl::StrCat("entries ", first, " to ", last);
}

std::optional<Entry> SurvivingLog::Read(Index index) const {
  if (index <= group->start.entry.index || index > group->last) return std::nullopt;
  std::optional<EntryRow> row =
      DecodeEntryRow(ReadLogRow(*survivor, EntryKey(group->group, group->start.generation, index)));
  if (!row || row->entry.term != TermInLog(*group, index)) return std::nullopt;
  return std::move(row->entry);
}

std::optional<OriginEntry> SurvivingLog::Read(std::uint32_t era, OriginAt at) const {
  const RecoveredOrigin* origin = Find(era, at.origin);
  if (origin == nullptr || at.seq <= origin->dropped.seq || at.seq > origin->last.seq)
    return std::nullopt;
  std::optional<OriginEntryRow> row = DecodeOriginEntry(
      ReadLogRow(*survivor, OriginEntryKey(group->group, era, at.origin, at.seq)));
  if (!row) return std::nullopt;
  return std::move(row->entry);
}

std::optional<Stamp> SurvivingLog::StampOf(std::uint32_t era, OriginAt at) const {
  const RecoveredOrigin* origin = Find(era, at.origin);
  if (origin == nullptr) return std::nullopt;
  for (const OriginPlace& place : {OriginPlace(), origin->dropped, origin->last}) {
    if (place.seq == at.seq) return place.stamp;
  }
  const std::optional<OriginEntry> entry = Read(era, at);
  return entry ? std::optional(entry->stamp) : std::nullopt;
}

const RecoveredOrigin* SurvivingLog::Find(std::uint32_t era, WriterId origin) const {
  for (const RecoveredOrigin& one : group->origins) {
    if (one.era == era && one.origin == origin) return &one;
  }
  return nullptr;
}

std::vector<SurvivingLog> LogsOfGroup(std::span<const Survivor> survivors, GroupId group) {
  std::vector<SurvivingLog> logs;
  for (const Survivor& survivor : survivors) {
    for (const RecoveredGroup& one : survivor.node.groups) {
      if (one.group == group) logs.push_back({&survivor, &one});
    }
  }
  return logs;
}

absl::StatusOr<MergedLog> MergedLog::Open(std::vector<SurvivingLog> logs,
                                          std::vector<EntryId> committed) {
  REQUIRE(!logs.empty());
  MergedLog merged;
  for (const SurvivingLog& log : logs) {
    const RecoveredGroup& group = *log.group;
    committed.push_back(EntryInLog(group, std::max(group.acted, group.start.entry.index)));
    merged.highest_term_ = std::max(merged.highest_term_, group.hard.term);
  }
  const EntryId latest = *std::ranges::max_element(committed);
  const auto rank = [&](const SurvivingLog& log) {
    const EntryId last = EntryInLog(*log.group, log.group->last);
    return std::tuple(TermInLog(*log.group, latest.index) == latest.term, last.term, last.index);
  };
  std::iter_swap(logs.begin(), std::ranges::max_element(logs, {}, rank));
  const RecoveredGroup& best = *logs.front().group;
  const bool has_latest = std::get<bool>(rank(logs.front()));
  for (const EntryId& entry : committed) {
    const auto is_out_of_order = [&](const EntryId& other) {
      return other.index <= entry.index && other.term > entry.term;
    };
    if (std::ranges::any_of(committed, is_out_of_order) ||
        (has_latest && TermInLog(best, entry.index).value_or(entry.term) != entry.term)) {
      return absl::InvalidArgumentError(
          absl::StrCat("the directories have committed different entries by index ",
                       entry.index.value(), ", as after a restore; salvage them separately"));
    }
  }
  if (has_latest) committed.push_back(EntryInLog(best, best.last));
  merged.committed_ = latest.index;
  merged.last_ = has_latest ? best.last : latest.index;
  merged.highest_term_ = std::max(merged.highest_term_, latest.term);
  merged.logs_ = std::move(logs);
  merged.FindAgreement(committed);
  return merged;
}

// One leader wrote all entries of a term, so those before a known entry of that term are known too.
void MergedLog::FindAgreement(const std::vector<EntryId>& known) {
  std::map<Term, Index> ends;
  const auto add = [&](EntryId id) { ends[id.term] = std::max(ends[id.term], id.index); };
  for (const EntryId& entry : known) add(entry);
  for (std::size_t round = 0; round <= logs_.size(); ++round) {
    for (SurvivingLog& log : logs_) {
      add(log.group->start.entry);
      Index end = log.group->last;
      for (auto run = log.group->terms.rbegin(); run != log.group->terms.rend(); ++run) {
        if (log.agrees_to >= end) add({end, run->term});
        if (ends[run->term] >= run->first)
          log.agrees_to = std::max(log.agrees_to, std::min(end, ends[run->term]));
        end = Before(run->first);
      }
      log.agrees_to = std::max(log.agrees_to, end);
    }
  }
}

std::optional<Entry> MergedLog::Read(Index index) const {
  for (const SurvivingLog& log : logs_) {
    if (index > log.agrees_to) continue;
    if (std::optional<Entry> entry = log.Read(index)) return entry;
  }
  return std::nullopt;
}

std::optional<OriginEntry> MergedLog::Read(std::uint32_t era, OriginAt at) const {
  for (const SurvivingLog& log : logs_) {
    if (std::optional<OriginEntry> entry = log.Read(era, at)) return entry;
  }
  return std::nullopt;
}

Index MergedLog::NextKept(Index index, Index limit) const {
  for (const SurvivingLog& log : logs_) {
    if (log.agrees_to > index)
      limit = std::min(limit, Next(std::max(index, log.group->start.entry.index)));
  }
  return limit;
}

OriginSeq MergedLog::NextKept(std::uint32_t era, OriginAt at, OriginSeq limit) const {
  for (const SurvivingLog& log : logs_) {
    const RecoveredOrigin* origin = log.Find(era, at.origin);
    if (origin != nullptr && origin->last.seq > at.seq)
      limit = std::min(limit, Next(std::max(at.seq, origin->dropped.seq)));
  }
  return limit;
}

std::optional<Stamp> MergedLog::StampOf(std::uint32_t era, OriginAt at) const {
  if (at.seq == OriginSeq()) return Stamp();
  for (const SurvivingLog& log : logs_) {
    if (const std::optional<Stamp> stamp = log.StampOf(era, at)) return stamp;
  }
  return std::nullopt;
}

bool MergedLog::HasFork(std::uint32_t era, WriterId origin) const {
  for (const SurvivingLog& one : logs_) {
    const RecoveredOrigin* shorter = one.Find(era, origin);
    if (shorter == nullptr) continue;
    if (shorter->is_adopted && shorter->skipped) return true;  // its state is of the other branch
    for (const SurvivingLog& other : logs_) {
      const RecoveredOrigin* longer = other.Find(era, origin);
      if (longer == nullptr) continue;
      const OriginPlace& tip = shorter->last;
      if (other.StampOf(era, {origin, tip.seq}).value_or(tip.stamp) != tip.stamp ||
          (tip.seq < longer->dropped.seq && tip.stamp >= longer->dropped.stamp))
        return true;
    }
  }
  return false;
}

void MergedLog::ListReplaced(std::vector<std::string>& losses) const {
  for (const SurvivingLog& log : logs_) {
    if (log.agrees_to < committed_) continue;
    for (Index at = Next(log.agrees_to); at <= log.group->last; at = Next(at)) {
      const std::optional<Entry> entry = log.Read(at);
      if (entry && !IsClientRequest(entry->kind)) continue;
      losses.push_back(absl::StrCat(NameOfEntries(at.value(), log.group->last.value()),
                                    " of the Raft log of node ",
                                    log.survivor->node.identity.node.value(),
                                    ", replaced by a later leader and probably not acknowledged"));
      break;
    }
  }
}

void MergedLog::ListLeftBehind(std::uint32_t era, std::vector<std::string>& losses) const {
  for (const SurvivingLog& log : logs_) {
    const NodeId node = log.survivor->node.identity.node;
    const std::vector<RecoveredOrigin>& origins = log.group->origins;
    if (origins.empty() || origins.back().era >= era ||
        ConfigurationInLog(best(), last_).IsMember(node))
      continue;
    losses.push_back(absl::StrCat("any writes of era ", origins.back().era, " that only node ",
                                  node.value(), " held when it was removed"));
  }
}

}  // namespace quorate
