// tests/cluster/fake_log.h — the log port as a list of batches that a test makes durable, or takes back.
//
// Model: batches in order of their numbers; those up to `synced` survive a crash, of the rest as many as the
//   test says (a prefix: a middle is never lost). `Recover` folds them, by code of its own.
#pragma once
#include <map>
#include <set>
#include <span>
#include <tuple>
#include <vector>

#include "engine/base/match.h"
#include "engine/catalogue.h"
#include "engine/ports.h"

namespace quorate {

class FakeLog final : public LogPort {
 public:
  void Append(PersistSeq seq, std::span<const LogRecord> records) override {
    REQUIRE(seq.value() == boot_base_ + batches_.size() - first_of_boot_ + 1);
    batches_.emplace_back(records.begin(), records.end());
    for (const LogRecord& record : records) {
      if (const auto* repair = std::get_if<RepairEntries>(&record))
        Mend(repair->group, {}, repair->first.value(), repair->entries.size());
      if (const auto* append = std::get_if<AppendEntries>(&record))
        Mend(append->group, {}, append->first.value(), append->entries.size());
      if (const auto* repair = std::get_if<RepairOrigin>(&record))
        Mend(repair->group, repair->origin, repair->before.seq.value() + 1, repair->entries.size());
    }
  }
  void Sync() override {}
  void Read(const ReadLog& request) override { reads_.push_back(request); }
  // Like the real log, it sees no later compaction.
  void Read(const ReadOrigin& request) override { origin_reads_.push_back(AnswerRead(request)); }

  // Batches of this boot that are not durable yet.
  std::size_t unsynced() const { return batches_.size() - durable_; }
  // Makes the next `count` batches durable; returns the number of the last one.
  PersistSeq SyncNext(std::size_t count) {
    durable_ += std::min(count, unsynced());
    return PersistSeq(durable_ - first_of_boot_);
  }
  PersistSeq durable() const { return PersistSeq(durable_ - first_of_boot_); }

  // Loses all but `kept` of the batches that were not durable; a new boot numbers from 1 again.
  void Crash(std::size_t kept) {
    batches_.resize(durable_ + std::min(kept, unsynced()));
    durable_ = batches_.size();
    first_of_boot_ = batches_.size();
    reads_.clear();
    origin_reads_.clear();
  }

  void DropOriginPrefixes() { drops_origin_prefixes_ = true; }
  // Makes an entry unreadable until it is written again. Origin 0: of the Raft log.
  void Damage(GroupId group, std::uint64_t number, WriterId origin = {}) {
    damaged_.emplace(group, origin, number);
  }
  bool is_damaged() const { return !damaged_.empty(); }
  // The last batches that held an entry are gone, although they were durable. Requires: after a crash.
  void LoseLastAppend() {
    const auto appends = [](const LogRecord& one) {
      return std::holds_alternative<AppendEntries>(one);
    };
    while (std::ranges::none_of(batches_.back(), appends)) batches_.pop_back();
    batches_.pop_back();
    durable_ = first_of_boot_ = batches_.size();
  }

  std::vector<ReadLog> TakeReads() { return std::exchange(reads_, {}); }
  LogRead AnswerRead(const ReadLog& request) const {
    LogRead read{.id = request.id,
                 .group = request.group,
                 .first = request.first,
                 .entries = {},
                 .ok = true};
    const Image image = Fold();
    const auto group = image.groups.find(request.group);
    if (group == image.groups.end())
      return LogRead{request.id, request.group, request.first, {}, false};
    std::size_t bytes = 0;
    for (Index at = request.first; at <= request.last; at = Next(at)) {
      const auto entry = group->second.entries.find(at);
      if (entry == group->second.entries.end() ||
          damaged_.contains({request.group, {}, at.value()}))
        break;
      bytes += CostOf(entry->second);
      if (!read.entries.empty() && bytes > request.max_bytes) break;
      read.entries.push_back(entry->second);
    }
    read.ok = !read.entries.empty();
    return read;
  }

  std::vector<OriginRead> TakeOriginReads() { return std::exchange(origin_reads_, {}); }
  OriginRead AnswerRead(const ReadOrigin& request) const {
    const Image image = Fold();
    const OriginEntries& log =
        image.groups.at(request.group).origins.at({request.era, request.origin});
    if (request.first <= log.before.seq || request.last.value() > log.size())
      return {request.id, request.group, request.era, request.origin, {}, {}, false};
    OriginRead read{.id = request.id,
                    .group = request.group,
                    .era = request.era,
                    .origin = request.origin,
                    .before = PlaceOf(log, request.first.value() - 1),
                    .entries = {}};
    for (std::uint64_t at = request.first.value();
         at <= request.last.value() && !damaged_.contains({request.group, request.origin, at});
         ++at)
      read.entries.push_back(log.entries.at(at - 1 - log.before.seq.value()));
    // As in the real store, the previous entry holds the place before the first.
    if (read.before.seq > log.before.seq &&
        damaged_.contains({request.group, request.origin, read.before.seq.value()}))
      read.entries.clear();
    read.ok = !read.entries.empty();
    for (std::uint64_t at = request.first.value();
         at <= request.last.value() && read.entries.empty(); ++at) {
      if (at == request.first.value() + OriginRead::kEntriesProbed) break;
      if (damaged_.contains({request.group, request.origin, at})) continue;
      read.before = PlaceOf(log, at);
      read.entries.push_back(log.entries.at(at - 1 - log.before.seq.value()));
    }
    return read;
  }

  // What a boot finds; `applied` is filled in by the caller.
  Recovered Recover(const Identity& identity) const {
    Recovered out{.identity = identity, .last_boot = {}, .groups = {}};
    const Image image = Fold();
    out.last_boot = image.boot;
    out.time_floor_ms = image.time_floor_ms;
    out.is_removed = image.is_removed;
    out.has_unreadable_entries = is_damaged();
    for (const auto& [id, group] : image.groups) {
      RecoveredGroup recovered;
      recovered.group = id;
      recovered.hard = group.hard;
      recovered.start = group.start;
      recovered.last = group.start.entry.index;
      for (const auto& [index, entry] : group.entries) {
        REQUIRE(index == Next(recovered.last));
        recovered.last = index;
        if (recovered.terms.empty() || recovered.terms.back().term != entry.term) {
          recovered.terms.push_back({index, entry.term});
        }
        if (entry.kind != EntryKind::kConfiguration) continue;
        recovered.configurations.push_back({index, *DecodeConfiguration(entry.payload.bytes())});
      }
      recovered.applied = group.start.entry;
      for (const auto& [of, log] : group.origins)
        recovered.origins.push_back({.origin = of.second,
                                     .dropped = log.before,
                                     .last = PlaceOf(log, log.size()),
                                     .merged = {},
                                     .era = of.first,
                                     .skipped = log.skipped});
      recovered.acted = group.acted;
      out.groups.push_back(std::move(recovered));
    }
    return out;
  }
  void Bootstrap(const Configuration& members) {
    LogStart start;
    start.configuration = members;
    LogStart system = start;
    system.catalogue = Payload(Catalogue::Bootstrap(members).Encode());
    batches_.push_back({ResetLog{kDefaultNamespace, start}, ResetLog{kSystemGroup, system}});
    durable_ = first_of_boot_ = 1;
  }

 private:
  struct OriginEntries {
    OriginPlace before;  // the first one
    std::vector<OriginEntry> entries;
    bool skipped = false;
    std::uint64_t size() const { return before.seq.value() + entries.size(); }
  };
  struct Group {
    HardState hard;
    LogStart start;
    std::map<Index, Entry> entries;
    std::map<std::pair<std::uint32_t, WriterId>, OriginEntries> origins;  // by era
    Index acted;
  };
  static OriginPlace PlaceOf(const OriginEntries& log, std::uint64_t count) {
    OriginPlace place = log.before;
    for (const OriginEntry& entry : log.entries) {
      if (place.seq.value() == count) break;
      place.seq = Next(place.seq);
      place.chain = ChainOf(place.chain, place.seq, entry);
      place.stamp = entry.stamp;
    }
    return place;
  }
  struct Image {
    BootNumber boot;
    std::uint64_t time_floor_ms = 0;
    bool is_removed = false;
    std::map<GroupId, Group> groups;
  };
  void Mend(GroupId group, WriterId origin, std::uint64_t first, std::size_t count) {
    damaged_.erase(damaged_.lower_bound({group, origin, first}),
                   damaged_.lower_bound({group, origin, first + count}));
  }
  Image Fold() const {
    Image image;
    for (const std::vector<LogRecord>& batch : batches_) {
      for (const LogRecord& record : batch) {
        std::visit(
            Match{
                [&](const BootRecord& r) { image.boot = r.boot; },
                [&](const SetTimeFloor& r) { image.time_floor_ms = r.time_ms; },
                [&](const MarkRemoved&) { image.is_removed = true; },
                [](const SetPastBoots&) {},  // only links read them
                [&](const SetHardState& r) { image.groups[r.group].hard = r.state; },
                [&](const TruncateSuffix& r) {
                  auto& entries = image.groups[r.group].entries;
                  entries.erase(entries.lower_bound(r.from), entries.end());
                },
                [&](const AppendEntries& r) {
                  Index at = r.first;
                  for (const Entry& entry : r.entries) {
                    image.groups[r.group].entries[at] = entry;
                    at = Next(at);
                  }
                },
                [&](const DropPrefix& r) {
                  Group& group = image.groups[r.group];
                  group.start = r.start;
                  group.entries.erase(group.entries.begin(),
                                      group.entries.upper_bound(r.start.entry.index));
                },
                [&](const ResetLog& r) {
                  image.groups[r.group].start = r.start;
                  image.groups[r.group].entries.clear();
                },
                [&](const AppendOrigin& r) {
                  OriginEntries& log = image.groups[r.group].origins[{r.era, r.origin}];
                  REQUIRE(r.first.value() == log.size() + 1);
                  log.entries.insert(log.entries.end(), r.entries.begin(), r.entries.end());
                },
                [&](const DropOriginPrefix& r) {  // by default, what it has, this log keeps
                  OriginEntries& log = image.groups[r.group].origins[{r.era, r.origin}];
                  if (r.skips) log = {r.upto, {}, true};
                  if (log.size() < r.upto.seq.value())
                    log = {r.upto, {}};  // a sealed log continues
                  if (drops_origin_prefixes_ && r.upto.seq > log.before.seq) {
                    const auto kept = static_cast<std::ptrdiff_t>(log.size() - r.upto.seq.value());
                    log = {r.upto, {log.entries.end() - kept, log.entries.end()}};
                  }
                  log.skipped = r.skips;
                },
                [&](const DeleteOrigin& r) {
                  image.groups[r.group].origins.erase({r.era, r.origin});
                },
                [](const RepairEntries&) {},
                [](const RepairOrigin&) {},
                [&](const DropGroup& r) { image.groups.erase(r.group); },
                [&](const ActInMode& r) {
                  image.groups[r.group].acted = std::max(image.groups[r.group].acted, r.index);
                },
                [&](const DropEra& r) {
                  std::erase_if(image.groups[r.group].origins,
                                [&](const auto& one) { return one.first.first == r.era; });
                },
            },
            record);
      }
    }
    return image;
  }

  std::vector<std::vector<LogRecord>> batches_;
  std::size_t durable_ = 0;
  std::size_t first_of_boot_ = 0;
  static constexpr std::size_t boot_base_ = 0;
  std::set<std::tuple<GroupId, WriterId, std::uint64_t>> damaged_;
  bool drops_origin_prefixes_ = false;
  std::vector<ReadLog> reads_;
  std::vector<OriginRead> origin_reads_;
};

}  // namespace quorate
