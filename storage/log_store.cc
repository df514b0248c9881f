#include "storage/log_store.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/bytes.h"
#include "engine/base/match.h"
#include "engine/catalogue.h"
#include "engine/raft/codec.h"
#include "engine/version.h"
#include "storage/keys.h"
#include "storage/rows.h"

namespace quorate {
namespace {

constexpr std::size_t kReadRows = 1024;                   // of one scan
constexpr std::size_t kCopyBytes = std::size_t{1} << 20;  // of one batch

std::string EncodeBoot(BootNumber boot) {
  std::string content;
  Encoder(content).Varint(boot.value());
  return content;
}

std::string EncodeHard(const HardState& state) {
  std::string content;
  Encoder out(content);
  EncodeHardState(state, out);
  return content;
}

absl::Status EntryLoss(GroupId group, Index index, std::string_view what) {
  return absl::DataLossError(absl::StrCat("log store: group ", group.value(), ", entry ",
                                          index.value(), ": ", std::string(what)));
}

std::string NameOf(const Identity& identity) {
  return absl::StrCat("node ", identity.node.value(), ", incarnation ",
                      identity.incarnation.value(), ", of cluster ", identity.cluster);
}

}  // namespace

absl::StatusOr<LogStore> LogStore::Open(Kv& kv, const Identity& expected) {
  absl::StatusOr<LogImage> image = ReadLogImage(kv);
  if (!image.ok()) return image.status();
  const Recovered& found = image->recovered;
  if (found.identity != expected) {
    return absl::FailedPreconditionError(
        absl::StrCat("log store: belongs to ", NameOf(found.identity),
                     ", but this process is configured as ", NameOf(expected)));
  }
  LogStore store(kv, SeedOf(expected));
  store.last_boot_ = found.last_boot;
  store.format_ = store.stored_format_ = image->format;
  for (std::size_t i = 0; i < found.groups.size(); ++i) {
    const RecoveredGroup& group = found.groups[i];
    const GroupChain& chain = image->chains[i];
    store.groups_[group.group] = GroupState{
        group.start.generation, group.start.entry.index, chain.anchor, group.last, chain.tail,
        image->origins[i]};
  }
  store.recovered_ = std::move(image->recovered);
  store.sizes_ = std::move(image->sizes);
  return store;
}

absl::Status LogStore::Format(Kv& kv, const Identity& identity,
                              std::span<const LogRecord> records) {
  const absl::StatusOr<KvPage> page = kv.Scan("", std::nullopt, KvLimit{1, 1});
  if (!page.ok()) return page.status();
  if (!page->rows.empty()) {
    return absl::FailedPreconditionError(
        "log store: not empty; only an empty store can be bootstrapped");
  }
  LogStore store(kv, SeedOf(identity));
  store.recovered_.identity = identity;
  store.StageIdentity(identity);
  store.PutSealed(StoreKey(LogTag::kBoot), EncodeBoot(BootNumber{}));
  store.StageGroups();
  if (absl::Status status = store.Append(PersistSeq{1}, records); !status.ok()) return status;
  return store.Sync();
}

absl::Status LogStore::Append(PersistSeq seq, std::span<const LogRecord> records) {
  if (absl::Status status = Stage(seq, records); !status.ok()) return status;
  return Commit();
}

absl::Status LogStore::Stage(PersistSeq seq, std::span<const LogRecord> records) {
  if (!failed_.ok()) return failed_;
  REQUIRE(seq == Next(last_seq_));
  last_seq_ = seq;
  for (const LogRecord& record : records) {
    if (absl::Status status = StageRecord(record); !status.ok()) return Fail(std::move(status));
  }
  if (format_ != stored_format_) StageIdentity(recovered_.identity);
  return absl::OkStatus();
}

absl::Status LogStore::Commit() {
  if (!failed_.ok()) return failed_;
  StageTails();
  if (staged_.empty()) return absl::OkStatus();
  if (absl::Status status = kv_->Write(std::exchange(staged_, {})); !status.ok())
    return Fail(std::move(status));
  return absl::OkStatus();
}

absl::Status LogStore::Sync() {
  if (!failed_.ok()) return failed_;
  if (absl::Status status = kv_->Sync(); !status.ok()) return Fail(std::move(status));
  return absl::OkStatus();
}

absl::Status LogStore::Fail(absl::Status status) {
  failed_ = std::move(status);
  return failed_;
}

absl::Status LogStore::StageRecord(const LogRecord& record) {
  return std::visit(
      Match{
          [this](const BootRecord& r) { return StageBoot(r), absl::OkStatus(); },
          [this](const SetTimeFloor& r) { return StageTimeFloor(r), absl::OkStatus(); },
          [this](const MarkRemoved&) { return StageRemoved(), absl::OkStatus(); },
          [this](const SetHardState& r) { return StageHardState(r), absl::OkStatus(); },
          [this](const TruncateSuffix& r) { return StageTruncate(r); },
          [this](const AppendEntries& r) { return StageAppend(r), absl::OkStatus(); },
          [this](const DropPrefix& r) { return StageDropPrefix(r); },
          [this](const ResetLog& r) { return StageReset(r), absl::OkStatus(); },
          [this](const AppendOrigin& r) { return StageAppendOrigin(r), absl::OkStatus(); },
          [this](const DropOriginPrefix& r) { return StageDropOriginPrefix(r), absl::OkStatus(); },
          [this](const DropGroup& r) { return StageDropGroup(r), absl::OkStatus(); },
          [this](const ActInMode& r) { return StageActInMode(r), absl::OkStatus(); },
          [this](const DropEra& r) { return StageDropEra(r), absl::OkStatus(); }},
      record);
}

void LogStore::StageBoot(const BootRecord& record) {
  REQUIRE(record.boot > last_boot_);
  last_boot_ = record.boot;
  PutSealed(StoreKey(LogTag::kBoot), EncodeBoot(record.boot));
}

void LogStore::StageIdentity(const Identity& identity) {
  const std::string key = StoreKey(LogTag::kIdentity);
  staged_.push_back(KvPut{key, Seal(key, EncodeIdentity(identity, format_), kIdentitySeed)});
  stored_format_ = format_;
}

void LogStore::RaiseFormat(ClusterVersion version) {
  if (version >= kClusterVersion2) format_ = std::max(format_, kVersion2LogFormat);
  if (version >= kClusterVersion4) format_ = kVersion4LogFormat;
}

void LogStore::StageTimeFloor(const SetTimeFloor& record) {
  RaiseFormat(kClusterVersion2);
  std::string content;
  Encoder(content).Varint(record.time_ms);
  PutSealed(StoreKey(LogTag::kTimeFloor), std::move(content));
}

void LogStore::StageRemoved() {
  RaiseFormat(kClusterVersion4);
  PutSealed(StoreKey(LogTag::kRemoved), {});
}

void LogStore::StageHardState(const SetHardState& record) {
  StateOf(record.group);
  PutSealed(GroupKey(LogTag::kHardState, record.group), EncodeHard(record.state));
}

absl::Status LogStore::StageTruncate(const TruncateSuffix& record) {
  GroupState& state = StateOf(record.group);
  REQUIRE(record.from > state.start && record.from <= state.last);
  const Index last = Before(record.from);
  const absl::StatusOr<std::uint32_t> chain = ChainAt(record.group, state, last);
  if (!chain.ok()) return chain.status();
  staged_.push_back(KvDeleteRange{EntryKey(record.group, state.generation, record.from),
                                  EntryKey(record.group, state.generation, Next(state.last))});
  state.last = last;
  state.chain = *chain;
  MarkMoved(record.group);
  return absl::OkStatus();
}

void LogStore::StageAppend(const AppendEntries& record) {
  GroupState& state = StateOf(record.group);
  REQUIRE(record.first == Next(state.last));
  for (const Entry& entry : record.entries) {
    RaiseFormat(VersionOf(entry.kind));
    if (entry.kind == EntryKind::kClusterVersion)
      RaiseFormat(DecodeClusterVersion(entry.payload.bytes()).value_or(kClusterVersion2));
    state.last = Next(state.last);
    state.chain = PutSealed(EntryKey(record.group, state.generation, state.last),
                            EncodeEntryRow(state.chain, entry));
  }
  MarkMoved(record.group);
}

absl::Status LogStore::StageDropPrefix(const DropPrefix& record) {
  GroupState& state = StateOf(record.group);
  const Index start = record.start.entry.index;
  REQUIRE(start >= state.start && start <= state.last);
  if (record.start.generation != state.generation) return StageOtherGeneration(record);
  const absl::StatusOr<std::uint32_t> anchor = ChainAt(record.group, state, start);
  if (!anchor.ok()) return anchor.status();
  staged_.push_back(KvDeleteRange{EntryKey(record.group, state.generation, Next(state.start)),
                                  EntryKey(record.group, state.generation, Next(start))});
  state.start = start;
  state.anchor = *anchor;
  StageStart(record.group, record.start, state.anchor);
  return absl::OkStatus();
}

// Entries stand under the generation: what stays is written anew.
absl::Status LogStore::StageOtherGeneration(const DropPrefix& record) {
  const GroupState& state = StateOf(record.group);
  AppendEntries kept{record.group, Next(record.start.entry.index), {}};
  for (Index at = kept.first; at <= state.last; at = Next(at)) {
    absl::StatusOr<std::string> row = SealedAt(record.group, state, at);
    if (!row.ok()) return row.status();
    row->resize(row->size() - kSealBytes);
    std::optional<EntryRow> entry = DecodeEntryRow(*row);
    if (!entry.has_value()) return EntryLoss(record.group, at, "malformed");
    kept.entries.push_back(std::move(entry->entry));
  }
  StageReset({record.group, record.start});
  if (!kept.entries.empty()) StageAppend(kept);
  return absl::OkStatus();
}

void LogStore::StageReset(const ResetLog& record) {
  const GroupId group = record.group;
  const LogStart& start = record.start;
  const auto [at, is_new] = groups_.try_emplace(group);
  if (is_new) {
    StageGroups();
    PutSealed(GroupKey(LogTag::kHardState, group), EncodeHard(HardState{}));
    PutSealed(GroupKey(LogTag::kOrigins, group), EncodeOrigins({}));
  } else {
    REQUIRE(start.generation >= at->second.generation);
    const std::string entries = GroupKey(LogTag::kEntry, group);
    staged_.push_back(KvDeleteRange{entries, AfterPrefix(entries)});
  }
  // The first entry's chain begins with the start itself: entries of a former filling do not fit it.
  const std::uint32_t anchor = AnchorOf(group, start, seed_);
  at->second = GroupState{start.generation, start.entry.index,
                          anchor,           start.entry.index,
                          anchor,           std::move(at->second.origins)};
  StageStart(group, start, anchor);
  MarkMoved(group);
}

// An origin that nothing is known of has an empty log.
OriginRow& LogStore::OriginOf(GroupId group, std::uint32_t era, OriginId origin) {
  std::vector<OriginRow>& origins = StateOf(group).origins.origins;
  const std::pair place{era, origin};
  auto at = std::lower_bound(
      origins.begin(), origins.end(), place,
      [](const OriginRow& row, const auto& to) { return std::pair(row.era, row.origin) < to; });
  if (at == origins.end() || std::pair(at->era, at->origin) != place)
    at = origins.insert(at, OriginRow{era, origin, {}, {}});
  return *at;
}

void LogStore::StageAppendOrigin(const AppendOrigin& record) {
  OriginPlace& last = OriginOf(record.group, record.era, record.origin).last;
  REQUIRE(record.first == Next(last.seq));
  for (const OriginEntry& entry : record.entries) {
    last.seq = Next(last.seq);
    last.stamp = entry.stamp;
    last.chain = ChainOf(last.chain, last.seq, entry);
    PutSealed(OriginEntryKey(record.group, record.era, record.origin, last.seq),
              EncodeOriginEntry({last.chain, entry}));
  }
  MarkOriginsMoved(record.group);
}

void LogStore::StageDropOriginPrefix(const DropOriginPrefix& record) {
  OriginRow& row = OriginOf(record.group, record.era, record.origin);
  REQUIRE(record.upto.seq >= row.dropped.seq);
  REQUIRE(record.upto.seq <= row.last.seq || record.skips);
  const auto key = [&](OriginSeq seq) {
    return OriginEntryKey(record.group, record.era, record.origin, seq);
  };
  staged_.push_back(KvDeleteRange{key(Next(row.dropped.seq)), key(Next(record.upto.seq))});
  row.dropped = record.upto;
  row.skipped = record.skips;
  if (row.last.seq < record.upto.seq) row.last = record.upto;
  MarkOriginsMoved(record.group);
}

void LogStore::StageActInMode(const ActInMode& record) {
  GroupState& state = StateOf(record.group);
  REQUIRE(record.index >= state.origins.acted && record.index <= state.last);
  state.origins.acted = record.index;
  MarkOriginsMoved(record.group);
}

void LogStore::StageDropEra(const DropEra& record) {
  std::erase_if(StateOf(record.group).origins.origins,
                [&](const OriginRow& row) { return row.era == record.era; });
  const std::string entries = EraPrefix(record.group, record.era);
  staged_.push_back(KvDeleteRange{entries, AfterPrefix(entries)});
  MarkOriginsMoved(record.group);
}

void LogStore::MarkOriginsMoved(GroupId group) {
  if (std::find(moved_origins_.begin(), moved_origins_.end(), group) == moved_origins_.end())
    moved_origins_.push_back(group);
}

void LogStore::StageDropGroup(const DropGroup& record) {
  if (groups_.erase(record.group) == 0) return;
  std::erase(moved_, record.group);
  std::erase(moved_origins_, record.group);
  StageGroups();
  for (const LogTag tag : {LogTag::kHardState, LogTag::kStart, LogTag::kTail, LogTag::kOrigins}) {
    staged_.push_back(KvDelete{GroupKey(tag, record.group)});
  }
  for (const LogTag tag : {LogTag::kEntry, LogTag::kOriginEntry}) {
    const std::string entries = GroupKey(tag, record.group);
    staged_.push_back(KvDeleteRange{entries, AfterPrefix(entries)});
  }
}

void LogStore::StageStart(GroupId group, const LogStart& start, std::uint32_t anchor) {
  if (Catalogue::NeedsVersion2(start.catalogue.bytes())) {
    const absl::StatusOr<Catalogue> catalogue = Catalogue::Decode(start.catalogue.bytes());
    RaiseFormat(catalogue.ok() ? catalogue->version() : kClusterVersion2);
  }
  PutSealed(GroupKey(LogTag::kStart, group), EncodeStartRow(StartRow{start, anchor}));
}

void LogStore::StageGroups() {
  std::vector<GroupId> groups;
  groups.reserve(groups_.size());
  for (const auto& [group, state] : groups_) groups.push_back(group);
  PutSealed(StoreKey(LogTag::kGroups), EncodeGroupList(groups));
}

void LogStore::StageTails() {
  for (const GroupId group : moved_) {
    const GroupState& state = StateOf(group);
    PutSealed(GroupKey(LogTag::kTail, group),
              EncodeTailRow(TailRow{state.generation, state.last, state.chain}));
  }
  moved_.clear();
  for (const GroupId group : moved_origins_)
    PutSealed(GroupKey(LogTag::kOrigins, group), EncodeOrigins(StateOf(group).origins));
  moved_origins_.clear();
}

std::uint32_t LogStore::PutSealed(std::string key, std::string content) {
  std::string value = Seal(key, std::move(content), seed_);
  const std::uint32_t seal = SealOf(value);
  staged_.push_back(KvPut{std::move(key), std::move(value)});
  return seal;
}

LogStore::GroupState& LogStore::StateOf(GroupId group) {
  const auto at = groups_.find(group);
  REQUIRE(at != groups_.end());
  return at->second;
}

void LogStore::MarkMoved(GroupId group) {
  if (std::find(moved_.begin(), moved_.end(), group) == moved_.end()) moved_.push_back(group);
}

absl::StatusOr<std::uint32_t> LogStore::ChainAt(GroupId group, const GroupState& state,
                                                Index index) const {
  if (index == state.last) return state.chain;
  if (index == state.start) return state.anchor;
  const absl::StatusOr<std::string> row = SealedAt(group, state, index);
  if (!row.ok()) return row.status();
  return SealOf(*row);
}

// The row of an entry as it is written, staged or stored.
absl::StatusOr<std::string> LogStore::SealedAt(GroupId group, const GroupState& state,
                                               Index index) const {
  const std::string key = EntryKey(group, state.generation, index);
  for (auto change = staged_.rbegin(); change != staged_.rend(); ++change) {
    const KvPut* put = std::get_if<KvPut>(&*change);
    if (put != nullptr && put->key == key) return put->value;
  }
  absl::StatusOr<std::optional<std::string>> value = kv_->Get(key);
  if (!value.ok()) return value.status();
  if (!value->has_value()) return EntryLoss(group, index, "missing");
  if (!Unseal(key, **value, seed_).has_value()) return EntryLoss(group, index, "checksum mismatch");
  return **std::move(value);
}

absl::StatusOr<EntryList> LogStore::ReadEntries(GroupId group, Index first, Index last,
                                                std::size_t max_bytes) const {
  const auto at = groups_.find(group);
  if (at == groups_.end() || first <= at->second.start || first > last || last > at->second.last) {
    return absl::OutOfRangeError(absl::StrCat("log store: group ", group.value(),
                                              " does not hold entries ", first.value(), " to ",
                                              last.value()));
  }
  const Generation generation = at->second.generation;
  const std::string end = EntryKey(group, generation, Next(last));
  EntryList entries;
  std::size_t cost = 0;
  std::optional<std::uint32_t> chain;
  for (Index due = first; due <= last;) {
    const absl::StatusOr<KvPage> page =
        kv_->Scan(EntryKey(group, generation, due), end, KvLimit{kReadRows, max_bytes});
    if (!page.ok()) return page.status();
    if (page->rows.empty()) return EntryLoss(group, due, "missing: the log has a gap");
    for (const KvRow& row : page->rows) {
      if (row.key != EntryKey(group, generation, due))
        return EntryLoss(group, due, "missing: the log has a gap");
      const std::optional<std::string_view> content = Unseal(row.key, row.value, seed_);
      if (!content.has_value()) return EntryLoss(group, due, "checksum mismatch");
      std::optional<EntryRow> entry = DecodeEntryRow(*content);
      if (!entry.has_value()) return EntryLoss(group, due, "malformed");
      if (chain.has_value() && entry->chain_before != *chain) {
        return EntryLoss(group, due, "does not follow the entry before it");
      }
      cost += CostOf(entry->entry);
      if (!entries.empty() && cost > max_bytes) return entries;
      chain = SealOf(row.value);
      entries.push_back(std::move(entry->entry));
      due = Next(due);
    }
  }
  return entries;
}

OriginRead LogStore::Read(const ReadOrigin& request) const {
  absl::StatusOr<OriginRun> run = ReadOriginEntries(request);
  const bool ok = run.ok();
  return {.id = request.id,
          .group = request.group,
          .era = request.era,
          .origin = request.origin,
          .before = ok ? run->before : OriginPlace(),
          .entries = ok ? std::move(run->entries) : std::vector<OriginEntry>(),
          .ok = ok};
}

absl::StatusOr<LogStore::OriginRun> LogStore::ReadOriginEntries(const ReadOrigin& request) const {
  const auto [id, group, era, origin, first, last, max_bytes] = request;
  const auto loss = [&](OriginSeq seq, std::string_view what) {
    return absl::DataLossError(absl::StrCat("log store: group ", request.group.value(), ", era ",
                                            request.era, ", origin ", request.origin.value(),
                                            ", entry ", seq.value(), ": ", std::string(what)));
  };
  const auto state = groups_.find(group);
  const OriginRow* known = nullptr;
  if (state != groups_.end()) {
    for (const OriginRow& row : state->second.origins.origins) {
      if (row.era == request.era && row.origin == request.origin) known = &row;
    }
  }
  if (known == nullptr || first <= known->dropped.seq || first > last || last > known->last.seq)
    return absl::OutOfRangeError("log store: this origin's log does not hold these entries");
  OriginRun run;
  // The entry before tells the place where the first one follows on.
  const bool at_start = first == Next(known->dropped.seq);
  if (at_start) run.before = known->dropped;
  OriginSeq due(at_start ? first.value() : first.value() - 1);
  OriginPlace at = run.before;
  std::size_t cost = 0;
  const std::string end = OriginEntryKey(group, era, origin, Next(last));
  while (due <= last) {
    const absl::StatusOr<KvPage> page =
        kv_->Scan(OriginEntryKey(group, era, origin, due), end, KvLimit{kReadRows, max_bytes});
    if (!page.ok()) return page.status();
    if (page->rows.empty()) return loss(due, "missing: the log has a gap");
    for (const KvRow& row : page->rows) {
      if (row.key != OriginEntryKey(group, era, origin, due))
        return loss(due, "missing: the log has a gap");
      const std::optional<std::string_view> content = Unseal(row.key, row.value, seed_);
      if (!content.has_value()) return loss(due, "checksum mismatch");
      std::optional<OriginEntryRow> entry = DecodeOriginEntry(*content);
      if (!entry.has_value()) return loss(due, "malformed");
      if (due < first) {
        at = run.before = {due, entry->entry.stamp, entry->chain};
        due = Next(due);
        continue;
      }
      if (ChainOf(at.chain, due, entry->entry) != entry->chain)
        return loss(due, "does not follow the entry before it");
      cost += entry->entry.payload.size() + sizeof(Stamp);
      if (!run.entries.empty() && cost > max_bytes) return run;
      at = {due, entry->entry.stamp, entry->chain};
      run.entries.push_back(std::move(entry->entry));
      due = Next(due);
    }
  }
  return run;
}

// ---- a copy --------------------------------------------------------------------------------------------

absl::Status LogStore::CopyTo(Kv& kv, const Identity& identity,
                              std::span<const LogRecord> more) const {
  REQUIRE(last_seq_ == PersistSeq());
  const absl::StatusOr<KvPage> page = kv.Scan("", std::nullopt, KvLimit{1, 1});
  if (!page.ok()) return page.status();
  if (!page->rows.empty())
    return absl::FailedPreconditionError("log store: cannot copy into a store that is not empty");
  LogStore copy(kv, SeedOf(identity));
  copy.last_boot_ = last_boot_;
  copy.format_ = format_;
  if (recovered_.time_floor_ms != 0) copy.StageTimeFloor({recovered_.time_floor_ms});
  copy.PutSealed(StoreKey(LogTag::kBoot), EncodeBoot(last_boot_));
  for (const RecoveredGroup& group : recovered_.groups) {
    copy.StageReset({group.group, group.start});
    copy.StageHardState({group.group, group.hard});
    if (absl::Status copied = CopyEntries(group, copy); !copied.ok()) return copied;
    if (absl::Status copied = CopyOrigins(group.group, copy); !copied.ok()) return copied;
  }
  for (const LogRecord& record : more) {
    if (absl::Status staged = copy.StageRecord(record); !staged.ok()) return staged;
  }
  if (absl::Status written = copy.Commit(); !written.ok()) return written;
  copy.StageIdentity(identity);
  if (absl::Status written = copy.Commit(); !written.ok()) return written;
  return copy.Sync();
}

absl::Status LogStore::CopyEntries(const RecoveredGroup& group, LogStore& to) const {
  for (Index at = Next(group.start.entry.index); at <= group.last;) {
    const absl::StatusOr<EntryList> entries = ReadEntries(group.group, at, group.last, kCopyBytes);
    if (!entries.ok()) return entries.status();
    to.StageAppend({group.group, at, {entries->begin(), entries->end()}});
    if (absl::Status written = to.Commit(); !written.ok()) return written;
    at = at + Count(entries->size());
  }
  return absl::OkStatus();
}

absl::Status LogStore::CopyOrigins(GroupId group, LogStore& to) const {
  const std::vector<OriginRow>& rows = groups_.at(group).origins.origins;
  OriginsRow& copy = to.StateOf(group).origins;
  copy = groups_.at(group).origins;
  for (OriginRow& row : copy.origins) row.last = row.dropped;
  to.MarkOriginsMoved(group);
  for (const OriginRow& row : rows) {
    for (OriginSeq at = Next(row.dropped.seq); at <= row.last.seq;) {
      absl::StatusOr<OriginRun> run = ReadOriginEntries({.id = {},
                                                         .group = group,
                                                         .era = row.era,
                                                         .origin = row.origin,
                                                         .first = at,
                                                         .last = row.last.seq,
                                                         .max_bytes = kCopyBytes});
      if (!run.ok()) return run.status();
      const OriginSeq next(at.value() + run->entries.size());
      to.StageAppendOrigin({group, row.era, row.origin, at, std::move(run->entries)});
      if (absl::Status written = to.Commit(); !written.ok()) return written;
      at = next;
    }
  }
  return absl::OkStatus();
}

std::optional<Index> LogStore::LastIndex(GroupId group) const {
  const auto at = groups_.find(group);
  if (at == groups_.end()) return std::nullopt;
  return at->second.last;
}

}  // namespace quorate
