#include "storage/log/log_store.h"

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

absl::Status OriginLoss(const ReadOrigin& log, OriginSeq seq, std::string_view what) {
  return absl::DataLossError(absl::StrCat("log store: group ", log.group.value(), ", era ", log.era,
                                          ", origin ", Render(log.origin), ", entry ", seq.value(),
                                          ": ", std::string(what)));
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
  if (!found.past_boots.empty()) store.counted_seq_ = PersistSeq();
  store.stored_format_ = image->format;
  store.format_ = std::max(image->format, kBaseLogFormat);
  for (std::size_t i = 0; i < found.groups.size(); ++i) {
    const RecoveredGroup& group = found.groups[i];
    const GroupChain& chain = image->chains[i];
    store.groups_[group.group] = GroupState{group.start.generation,
                                            group.start.entry.index,
                                            chain.anchor,
                                            group.last,
                                            chain.tail,
                                            image->origins[i],
                                            {group.terms, group.configurations}};
    if (image->outlines.empty()) store.changed_outlines_.insert(group.group);
  }
  store.damage_ = image->damage;
  for (std::string& key : image->leftover_keys) store.staged_.push_back(KvDelete{std::move(key)});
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
  for (const LogRecord& record : records) StageRecord(record);
  if (format_ != stored_format_) StageIdentity(recovered_.identity);
  return absl::OkStatus();
}

absl::Status LogStore::Commit() {
  if (!failed_.ok()) return failed_;
  StageTails();
  StageWriteCount();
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

void LogStore::StageRecord(const LogRecord& record) {
  std::visit(Match{[this](const BootRecord& r) { StageBoot(r); },
                   [this](const SetPastBoots& r) { StagePastBoots(r); },
                   [this](const SetTimeFloor& r) { StageTimeFloor(r); },
                   [this](const MarkRemoved&) { StageRemoved(); },
                   [this](const SetHardState& r) { StageHardState(r); },
                   [this](const TruncateSuffix& r) { StageTruncate(r); },
                   [this](const AppendEntries& r) { StageAppend(r); },
                   [this](const RepairEntries& r) { StageRepair(r); },
                   [this](const RepairOrigin& r) { StageRepair(r); },
                   [this](const DropPrefix& r) { StageDropPrefix(r); },
                   [this](const ResetLog& r) { ResetLogTo(r); },
                   [this](const AppendOrigin& r) { StageAppendOrigin(r); },
                   [this](const DeleteOrigin& r) { StageDeleteOrigin(r); },
                   [this](const DropOriginPrefix& r) { StageDropOriginPrefix(r); },
                   [this](const DropGroup& r) { StageDropGroup(r); },
                   [this](const ActInMode& r) { StageActInMode(r); },
                   [this](const DropEra& r) { StageDropEra(r); }},
             record);
}

void LogStore::StageBoot(const BootRecord& record) {
  REQUIRE(record.boot > last_boot_);
  last_boot_ = record.boot;
  PutSealed(StoreKey(LogTag::kBoot), EncodeBoot(record.boot));
}

void LogStore::StagePastBoots(const SetPastBoots& record) {
  std::string content;
  Encoder out(content);
  for (const Watermark& boot : record.boots) {
    out.Varint(boot.boot.value());
    out.Varint(boot.writes.value());
  }
  PutSealed(StoreKey(LogTag::kPastBoots), std::move(content));
  counted_seq_ = PersistSeq();
}

void LogStore::StageWriteCount() {
  if (counted_seq_.value_or(last_seq_) == last_seq_) return;
  counted_seq_ = last_seq_;
  std::string content = EncodeBoot(last_boot_);
  Encoder(content).Varint(last_seq_.value());
  PutSealed(StoreKey(LogTag::kBoot), std::move(content));
}

void LogStore::StageIdentity(const Identity& identity) {
  const std::string key = StoreKey(LogTag::kIdentity);
  staged_.push_back(KvPut{key, Seal(key, EncodeIdentity(identity, format_), kIdentitySeed)});
  stored_format_ = format_;
}

void LogStore::RaiseFormat(ClusterVersion version) {
  if (version >= kClusterVersion8) format_ = kVersion8LogFormat;
}

void LogStore::StageTimeFloor(const SetTimeFloor& record) {
  std::string content;
  Encoder(content).Varint(record.time_ms);
  PutSealed(StoreKey(LogTag::kTimeFloor), std::move(content));
}

void LogStore::StageRemoved() { PutSealed(StoreKey(LogTag::kRemoved), {}); }

void LogStore::StageHardState(const SetHardState& record) {
  StateOf(record.group);
  PutSealed(GroupKey(LogTag::kHardState, record.group), EncodeHard(record.state));
}

void LogStore::StageTruncate(const TruncateSuffix& record) {
  GroupState& state = StateOf(record.group);
  REQUIRE(record.from > state.start && record.from <= state.last);
  const Index last = Before(record.from);
  state.chain = ChainAt(state, last);
  staged_.push_back(KvDeleteRange{EntryKey(record.group, state.generation, record.from),
                                  EntryKey(record.group, state.generation, Next(state.last))});
  state.last = last;
  state.outline.Keep(state.start, last);
  changed_outlines_.insert(record.group);
  MarkMoved(record.group);
}

void LogStore::StageAppend(const AppendEntries& record) {
  GroupState& state = StateOf(record.group);
  REQUIRE(record.first == Next(state.last));
  for (const Entry& entry : record.entries) {
    if (entry.kind == EntryKind::kClusterVersion)
      RaiseFormat(DecodeClusterVersion(entry.payload.bytes()).value_or(kBaseClusterVersion));
    state.last = Next(state.last);
    state.chain = PutSealed(EntryKey(record.group, state.generation, state.last),
                            EncodeEntryRow(state.chain, entry));
    if (state.outline.Append(state.last, entry)) changed_outlines_.insert(record.group);
  }
  MarkMoved(record.group);
}

void LogStore::StageRepair(const RepairEntries& record) {
  const GroupState& state = StateOf(record.group);
  REQUIRE(record.first > state.start);
  Index at = record.first;
  for (const Entry& entry : record.entries) {
    REQUIRE(at <= state.last && entry.term == state.outline.TermAt(at));
    PutSealed(EntryKey(record.group, state.generation, at), EncodeEntryRow(0, entry));
    at = Next(at);
  }
}

void LogStore::StageRepair(const RepairOrigin& record) {
  const OriginRow& row = OriginOf(record.group, record.era, record.origin);
  OriginPlace at = record.before;
  REQUIRE(at.seq >= row.dropped.seq);
  for (const OriginEntry& entry : record.entries) {
    at.seq = Next(at.seq);
    at.chain = ChainOf(at.chain, at.seq, entry);
    REQUIRE(at.seq <= row.last.seq);
    PutSealed(OriginEntryKey(record.group, record.era, record.origin, at.seq),
              EncodeOriginEntry({at.chain, entry}));
  }
}

void LogStore::StageDropPrefix(const DropPrefix& record) {
  GroupState& state = StateOf(record.group);
  const Index start = record.start.entry.index;
  REQUIRE(start >= state.start && start <= state.last);
  if (record.start.generation != state.generation) return StageOtherGeneration(record);
  state.anchor = ChainAt(state, start);
  staged_.push_back(KvDeleteRange{EntryKey(record.group, state.generation, Next(state.start)),
                                  EntryKey(record.group, state.generation, Next(start))});
  state.start = start;
  state.outline.Keep(start, state.last);
  changed_outlines_.insert(record.group);
  StageStart(record.group, record.start, state.anchor);
}

// Keys of entries include the generation, so the kept entries are rewritten. An unreadable entry stays unreadable.
void LogStore::StageOtherGeneration(const DropPrefix& record) {
  const GroupState before = StateOf(record.group);
  std::vector<std::optional<Entry>> kept;
  for (Index at = Next(record.start.entry.index); at <= before.last; at = Next(at)) {
    absl::StatusOr<EntryRow> row = EntryAt(record.group, before, at);
    kept.push_back(row.ok() ? std::optional(std::move(row->entry)) : std::nullopt);
  }
  StageReset({record.group, record.start});
  GroupState& state = StateOf(record.group);
  for (const std::optional<Entry>& entry : kept) {
    state.last = Next(state.last);
    if (!entry) continue;
    state.chain = PutSealed(EntryKey(record.group, state.generation, state.last),
                            EncodeEntryRow(state.chain, *entry));
  }
  state.outline = before.outline;
  state.outline.Keep(state.start, state.last);
}

void LogStore::ResetLogTo(const ResetLog& record) {
  StageReset(record);
  // The snapshot of a majority that has lost entries may be behind what this node has acted on.
  Index& acted = StateOf(record.group).origins.acted;
  if (acted <= record.start.entry.index) return;
  acted = record.start.entry.index;
  MarkOriginsMoved(record.group);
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
  changed_outlines_.insert(group);
  StageStart(group, start, anchor);
  MarkMoved(group);
}

// An origin that nothing is known of has an empty log.
OriginRow& LogStore::OriginOf(GroupId group, std::uint32_t era, WriterId origin) {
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
  REQUIRE(record.upto.seq <= row.last.seq || record.skips || row.last.seq == OriginSeq());
  const auto key = [&](OriginSeq seq) {
    return OriginEntryKey(record.group, record.era, record.origin, seq);
  };
  staged_.push_back(KvDeleteRange{key(Next(row.dropped.seq)), key(Next(record.upto.seq))});
  row.dropped = record.upto;
  row.is_adopted = row.is_adopted && row.skipped;  // from then on, a skip is an ordinary one
  row.skipped = record.skips;
  if (row.last.seq < record.upto.seq) row.last = record.upto;
  MarkOriginsMoved(record.group);
}

void LogStore::StageDeleteOrigin(const DeleteOrigin& record) {
  const OriginRow row = OriginOf(record.group, record.era, record.origin);
  const auto key = [&](OriginSeq seq) {
    return OriginEntryKey(record.group, record.era, record.origin, seq);
  };
  staged_.push_back(KvDeleteRange{key(Next(row.dropped.seq)), key(Next(row.last.seq))});
  std::erase_if(StateOf(record.group).origins.origins, [&](const OriginRow& one) {
    return one.era == row.era && one.origin == row.origin;
  });
  MarkOriginsMoved(record.group);
}

void LogStore::StageActInMode(const ActInMode& record) {
  GroupState& state = StateOf(record.group);
  REQUIRE(record.index <= state.last);
  // A contradicted replica records its commit index, which it may not have applied yet.
  state.origins.acted = std::max(state.origins.acted, record.index);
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
  changed_outlines_.erase(record.group);
  staged_.push_back(KvDelete{GroupKey(LogTag::kOutline, record.group)});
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
  if (group == kSystemGroup) {
    const absl::StatusOr<Catalogue> catalogue = Catalogue::Decode(start.catalogue.bytes());
    if (catalogue.ok()) RaiseFormat(catalogue->version());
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
  for (const GroupId group : changed_outlines_)
    PutSealed(GroupKey(LogTag::kOutline, group), StateOf(group).outline.Encode());
  changed_outlines_.clear();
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

// Logs with outlines do not verify the chain, and an entry may be unreadable, so it is known only at the ends.
std::uint32_t LogStore::ChainAt(const GroupState& state, Index index) {
  if (index == state.last) return state.chain;
  return index == state.start ? state.anchor : 0;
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

absl::StatusOr<EntryRow> LogStore::EntryAt(GroupId group, const GroupState& state,
                                           Index index) const {
  absl::StatusOr<std::string> sealed = SealedAt(group, state, index);
  if (!sealed.ok()) return sealed.status();
  std::optional<EntryRow> row =
      DecodeEntryRow(std::string_view(*sealed).substr(0, sealed->size() - kSealBytes));
  if (!row.has_value()) return EntryLoss(group, index, "malformed");
  if (row->entry.term != state.outline.TermAt(index))
    return EntryLoss(group, index, "stale: it has the wrong term");
  return *std::move(row);
}

absl::StatusOr<EntryList> LogStore::ReadEntries(GroupId group, Index first, Index last,
                                                std::size_t max_bytes) const {
  const auto at = groups_.find(group);
  if (at == groups_.end() || first <= at->second.start || first > last || last > at->second.last) {
    return absl::OutOfRangeError(absl::StrCat("log store: group ", group.value(),
                                              " does not hold entries ", first.value(), " to ",
                                              last.value()));
  }
  EntryList entries;
  std::size_t cost = 0;
  for (Index due = first; due <= last; due = Next(due)) {
    absl::StatusOr<EntryRow> row = EntryAt(group, at->second, due);
    if (!row.ok() && entries.empty()) return row.status();
    if (!row.ok()) break;
    cost += CostOf(row->entry);
    if (!entries.empty() && cost > max_bytes) break;
    entries.push_back(std::move(row->entry));
  }
  return entries;
}

OriginRead LogStore::Read(const ReadOrigin& request) const {
  absl::StatusOr<OriginRun> run = ReadOriginEntries(request);
  OriginRead read{request.id, request.group, request.era, request.origin, {}, {}, run.ok()};
  if (run.ok()) {
    read.before = run->before;
    read.entries = std::move(run->entries);
  }
  if (run.ok() || absl::IsOutOfRange(run.status())) return read;
  const OriginSeq end =
      std::min(Next(request.last), OriginSeq(request.first.value() + OriginRead::kEntriesProbed));
  for (OriginSeq at = request.first; at < end && read.entries.empty(); at = Next(at)) {
    absl::StatusOr<OriginEntryRow> row = OriginEntryAt(request, at);
    if (!row.ok()) continue;
    read.before = {at, row->entry.stamp, row->chain};
    read.entries.push_back(std::move(row->entry));
  }
  return read;
}

absl::StatusOr<OriginEntryRow> LogStore::OriginEntryAt(const ReadOrigin& log, OriginSeq seq) const {
  const std::string key = OriginEntryKey(log.group, log.era, log.origin, seq);
  const absl::StatusOr<std::optional<std::string>> value = kv_->Get(key);
  if (!value.ok()) return value.status();
  if (!value->has_value()) return OriginLoss(log, seq, "missing: the log has a gap");
  const std::optional<std::string_view> content = Unseal(key, **value, seed_);
  if (!content.has_value()) return OriginLoss(log, seq, "checksum mismatch");
  std::optional<OriginEntryRow> row = DecodeOriginEntry(*content);
  if (!row.has_value()) return OriginLoss(log, seq, "malformed");
  return *std::move(row);
}

absl::StatusOr<LogStore::OriginRun> LogStore::ReadOriginEntries(const ReadOrigin& request) const {
  const auto [id, group, era, origin, first, last, max_bytes] = request;
  const auto state = groups_.find(group);
  const OriginRow* known = nullptr;
  if (state != groups_.end()) {
    for (const OriginRow& row : state->second.origins.origins) {
      if (row.era == request.era && row.origin == request.origin) known = &row;
    }
  }
  if (known == nullptr || first <= known->dropped.seq || first > last || last > known->last.seq)
    return absl::OutOfRangeError("log store: this origin's log does not hold these entries");
  OriginRun run{known->dropped, {}};
  // The entry before tells the place where the first one follows on.
  if (const OriginSeq before(first.value() - 1); before > known->dropped.seq) {
    const absl::StatusOr<OriginEntryRow> row = OriginEntryAt(request, before);
    if (!row.ok()) return row.status();
    run.before = {before, row->entry.stamp, row->chain};
  }
  Digest chain = run.before.chain;
  std::size_t cost = 0;
  for (OriginSeq due = first; due <= last; due = Next(due)) {
    absl::StatusOr<OriginEntryRow> row = OriginEntryAt(request, due);
    if (row.ok() && ChainOf(chain, due, row->entry) != row->chain)
      row = OriginLoss(request, due, "does not follow the entry before it");
    if (!row.ok() && run.entries.empty()) return row.status();
    if (!row.ok()) break;
    cost += row->entry.payload.size() + sizeof(Stamp);
    if (!run.entries.empty() && cost > max_bytes) break;
    chain = row->chain;
    run.entries.push_back(std::move(row->entry));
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
  for (const LogRecord& record : more) copy.StageRecord(record);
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
