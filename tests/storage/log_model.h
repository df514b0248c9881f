// tests/storage/log_model.h — what a log store ought to hold, said as plainly as possible, and random writes.
//
// Model: each group's entries in a map by index. Records are carried out by the words of engine/record.h, without
//   a look at the store's code. `Step(seed, k)` makes up the kth write of a seed and carries it out here: the
//   same write whoever asks, so that a child process and its parent agree on it.
#pragma once
#include <vector>

#include <map>
#include <set>
#include "engine/base/match.h"
#include "engine/base/prf.h"
#include "engine/record.h"

namespace quorate {

inline Identity TestIdentity() { return Identity{77, NodeId{2}, Incarnation{1}}; }
inline Configuration TestMembers() { return ConfigurationOf({NodeId{1}, NodeId{2}, NodeId{3}}); }

class LogModel {
 public:
  struct Group {
    HardState hard;
    LogStart start;
    std::map<Index, Entry> entries;
    std::map<WriterId, OriginPlace> origins;  // how far their logs go
    std::map<WriterId, OriginPlace> dropped;
    std::set<WriterId> skipped;
    Index acted;
    Index last() const { return entries.empty() ? start.entry.index : entries.rbegin()->first; }
    Term last_term() const {
      return entries.empty() ? start.entry.term : entries.rbegin()->second.term;
    }
  };

  // As a store is after bootstrap: namespace 0 and the system group, with `catalogue` in its start.
  explicit LogModel(Payload catalogue) {
    groups_[kDefaultNamespace].start.configuration = TestMembers();
    groups_[kSystemGroup].start.configuration = TestMembers();
    groups_[kSystemGroup].start.catalogue = std::move(catalogue);
  }

  const std::map<GroupId, Group>& groups() const { return groups_; }

  void Carry(const LogRecord& record) {
    std::visit(Match{[this](const BootRecord& r) { boot_ = r.boot; },
                     [](const SetTimeFloor&) { UNREACHABLE("the model does not write it"); },
                     [](const MarkRemoved&) { UNREACHABLE("the model does not write it"); },
                     [](const SetPastBoots&) { UNREACHABLE("the model does not write it"); },
                     [](const DeleteOrigin&) { UNREACHABLE("the model does not write it"); },
                     [](const RepairEntries&) {}, [](const RepairOrigin&) {},
                     [this](const SetHardState& r) { groups_[r.group].hard = r.state; },
                     [this](const TruncateSuffix& r) {
                       auto& entries = groups_[r.group].entries;
                       entries.erase(entries.lower_bound(r.from), entries.end());
                     },
                     [this](const AppendEntries& r) {
                       Index at = r.first;
                       for (const Entry& entry : r.entries) {
                         groups_[r.group].entries[at] = entry;
                         at = Next(at);
                       }
                     },
                     [this](const DropPrefix& r) {
                       auto& entries = groups_[r.group].entries;
                       entries.erase(entries.begin(), entries.upper_bound(r.start.entry.index));
                       groups_[r.group].start = r.start;
                     },
                     [this](const ResetLog& r) {
                       groups_[r.group].entries.clear();
                       groups_[r.group].start = r.start;
                     },
                     [this](const AppendOrigin& r) {
                       OriginPlace& last = groups_[r.group].origins[r.origin];
                       for (const OriginEntry& entry : r.entries) {
                         const OriginSeq seq = Next(last.seq);
                         last = {seq, entry.stamp, ChainOf(last.chain, seq, entry)};
                       }
                     },
                     [this](const DropOriginPrefix& r) {
                       Group& group = groups_[r.group];
                       group.dropped[r.origin] = r.upto;
                       if (r.skips) {
                         group.origins[r.origin] = r.upto;
                         group.skipped.insert(r.origin);
                       } else {
                         group.skipped.erase(r.origin);
                       }
                     },
                     [this](const DropGroup& r) { groups_.erase(r.group); },
                     [this](const ActInMode& r) { groups_[r.group].acted = r.index; },
                     [this](const DropEra& r) {
                       groups_[r.group].origins.clear();  // there is one era here
                       groups_[r.group].dropped.clear();
                       groups_[r.group].skipped.clear();
                     }},
               record);
  }

  // The kth write of `seed`: one to four records, carried out here already.
  std::vector<LogRecord> Step(std::uint64_t seed, std::uint64_t k) {
    draw_ = Mix(seed, k);
    std::vector<LogRecord> records;
    const std::uint64_t count = 1 + Draw(4);
    while (records.size() < count) MakeOne(records);
    return records;
  }

  Recovered AsRecovered() const {
    Recovered recovered{TestIdentity(), boot_, {}};
    for (const auto& [id, group] : groups_) {
      RecoveredGroup found{id, group.hard, group.start,       group.last(),
                           {}, {},         group.start.entry, {}};
      for (const auto& [origin, last] : group.origins) {
        const auto dropped = group.dropped.find(origin);
        found.origins.push_back(
            {.origin = origin,
             .dropped = dropped == group.dropped.end() ? OriginPlace() : dropped->second,
             .last = last,
             .merged = {},
             .era = group.start.mode.era,
             .skipped = group.skipped.contains(origin)});
      }
      found.acted = group.acted;
      Term term = group.start.entry.term;
      for (const auto& [index, entry] : group.entries) {
        if (found.terms.empty() || entry.term != term)
          found.terms.push_back(TermRun{index, entry.term});
        term = entry.term;
        if (entry.kind == EntryKind::kConfiguration) {
          found.configurations.push_back(
              PlacedConfiguration{index, DecodeConfiguration(entry.payload.bytes()).value()});
        }
      }
      recovered.groups.push_back(std::move(found));
    }
    return recovered;
  }

 private:
  std::uint64_t Draw(std::uint64_t below) { return Below(draw_ = Mix(draw_), below); }

  void Emit(LogRecord record, std::vector<LogRecord>& records) {
    Carry(record);
    records.push_back(std::move(record));
  }

  Entry MakeEntry(Term term) {
    const std::uint64_t kind = Draw(10);
    if (kind == 0) return Entry{term, EntryKind::kBarrier, Payload()};
    if (kind == 1) {
      std::string bytes;
      Encode(
          ConfigurationOf({NodeId{1}, NodeId{2}, NodeId(static_cast<std::uint32_t>(3 + Draw(5)))}),
          bytes);
      return Entry{term, EntryKind::kConfiguration, Payload(std::move(bytes))};
    }
    std::string bytes(Draw(64), '\0');
    for (char& c : bytes) c = static_cast<char>(Draw(256));
    return Entry{term, EntryKind::kCommand, Payload(std::move(bytes))};
  }

  void MakeOne(std::vector<LogRecord>& records) {
    auto at = groups_.begin();
    std::advance(at, static_cast<std::ptrdiff_t>(Draw(groups_.size())));
    const GroupId id = at->first;
    const Group& group = at->second;
    const std::uint64_t what = Draw(100);
    if (what < 3) return Emit(BootRecord{Next(boot_)}, records);
    if (what < 15 || group.hard.term == Term{}) {
      const HardState state{
          Term(group.hard.term.value() + Draw(3) + (group.hard.term == Term{} ? 1 : 0)),
          NodeId(static_cast<std::uint32_t>(Draw(4)))};
      return Emit(SetHardState{id, state}, records);
    }
    if (what == 15 && group.last() > group.acted)
      return Emit(ActInMode{id, Next(group.acted)}, records);
    // What was acted on is committed, and stays.
    const Index kept = std::max(group.start.entry.index, group.acted);
    if (what < 25 && group.last() > kept) {
      const Index from = kept + Count{1 + Draw((group.last() - kept).value())};
      return Emit(TruncateSuffix{id, from}, records);
    }
    if (what < 33 && group.last() > group.start.entry.index)
      return MakeDropPrefix(id, group, records);
    if (what < 36) {
      LogStart start = group.start;
      if (id != kSystemGroup || Draw(2) == 0) start.generation = Next(start.generation);
      start.entry = EntryId{group.last() + Count{Draw(10)}, group.hard.term};
      return Emit(ResetLog{id, start}, records);
    }
    if (what < 39 && groups_.size() < 5) {
      const GroupId born(1 + static_cast<std::uint32_t>(Draw(1000)));
      if (groups_.contains(born)) return;
      LogStart start;
      start.configuration = TestMembers();
      if (Draw(2) == 0) start.mode = {Mode::kEventual, static_cast<std::uint32_t>(Draw(300))};
      return Emit(ResetLog{born, start}, records);
    }
    if (what < 41 && id != kSystemGroup && id != kDefaultNamespace)
      return Emit(DropGroup{id}, records);
    if (group.start.mode.mode == Mode::kEventual && what < 85)
      return MakeOrigin(id, group, records);
    AppendEntries append{id, Next(group.last()), {}};
    const std::uint64_t count = 1 + Draw(4);
    while (append.entries.size() < count) append.entries.push_back(MakeEntry(group.hard.term));
    Emit(std::move(append), records);
  }

  void MakeOrigin(GroupId id, const Group& group, std::vector<LogRecord>& records) {
    const OriginId origin(static_cast<OriginId::rep>(1 + Draw(3) * 200));
    const auto known = group.origins.find(origin);
    const OriginPlace last = known == group.origins.end() ? OriginPlace{} : known->second;
    // Mostly all of it goes, and the log goes on from there.
    if (Draw(40) == 0) return Emit(DropEra{id, group.start.mode.era}, records);
    if (last.seq > OriginSeq() && Draw(6) == 0)
      return Emit(DropOriginPrefix{id, group.start.mode.era, origin, last}, records);
    if (Draw(10) == 0) {
      const OriginPlace behind{OriginSeq(last.seq.value() + 1 + Draw(5)),
                               Stamp(last.stamp.value() + 1 + Draw(1000)), Digest{Draw(1000)}};
      return Emit(DropOriginPrefix{id, group.start.mode.era, origin, behind, true}, records);
    }
    AppendOrigin append{id, group.start.mode.era, origin, Next(last.seq), {}};
    Stamp stamp = last.stamp;
    for (std::uint64_t left = 1 + Draw(3); left > 0; --left) {
      stamp = Stamp(stamp.value() + 1 + Draw(1000));
      append.entries.push_back({stamp, Payload(std::string(1 + Draw(40), 'w'))});
    }
    Emit(std::move(append), records);
  }

  void MakeDropPrefix(GroupId id, const Group& group, std::vector<LogRecord>& records) {
    const Count length = group.last() - group.start.entry.index;
    LogStart start = group.start;
    const Index upto = group.start.entry.index + Count{1 + Draw(length.value())};
    for (const auto& [index, entry] : group.entries) {
      if (index > upto) break;
      start.entry = EntryId{index, entry.term};
      if (entry.kind != EntryKind::kConfiguration) continue;
      start.configuration_index = index;
      start.configuration = DecodeConfiguration(entry.payload.bytes()).value();
    }
    Emit(DropPrefix{id, start}, records);
  }

  std::map<GroupId, Group> groups_;
  BootNumber boot_;
  std::uint64_t draw_ = 0;
};

}  // namespace quorate
