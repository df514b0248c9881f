#include "storage/log/log_image.h"

#include <limits>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/base/bytes.h"
#include "engine/raft/codec.h"
#include "storage/keys.h"
#include "storage/log/entry_survey.h"
#include "storage/rows.h"

namespace quorate {
namespace {

constexpr KvLimit kPage{1024, std::size_t{1} << 20};

std::string NameOfGroup(GroupId group) {
  return group == kSystemGroup ? std::string("system group")
                               : absl::StrCat("group ", group.value());
}

// Where something is wrong, for the operator.
std::string PlaceOf(const LogKey& key) {
  switch (key.tag) {
    case LogTag::kIdentity:
      return "identity";
    case LogTag::kBoot:
      return "boot number";
    case LogTag::kGroups:
      return "list of groups";
    case LogTag::kTimeFloor:
      return "time floor";
    case LogTag::kRemoved:
      return "removal mark";
    case LogTag::kPastBoots:
      return "past boots";
    case LogTag::kHardState:
      return absl::StrCat(NameOfGroup(key.group), ", hard state");
    case LogTag::kStart:
      return absl::StrCat(NameOfGroup(key.group), ", start of the log");
    case LogTag::kTail:
      return absl::StrCat(NameOfGroup(key.group), ", tail of the log");
    case LogTag::kOrigins:
      return absl::StrCat(NameOfGroup(key.group), ", origins");
    case LogTag::kOutline:
      return absl::StrCat(NameOfGroup(key.group), ", outline");
    case LogTag::kEntry:
      return absl::StrCat(NameOfGroup(key.group), ", generation ", key.generation.value(),
                          ", entry ", key.index.value());
    case LogTag::kOriginEntry:
      return absl::StrCat(NameOfGroup(key.group), ", era ", key.era, ", origin ",
                          Render(key.origin), ", entry ", key.seq.value());
  }
  UNREACHABLE("a log key is of a known tag");
}

absl::Status Loss(std::string_view where, std::string_view what) {
  return absl::DataLossError(
      absl::StrCat("log store: ", std::string(where), ": ", std::string(what)));
}

// Walks over the rows in key order. What comes first announces what has to follow.
class ImageReader {
 public:
  absl::Status OnRow(const KvRow& row);
  absl::Status Finish();
  LogImage Take() && { return std::move(image_); }

 private:
  struct Tail {
    Index last;
    std::uint32_t chain = 0;
  };

  absl::Status OnIdentity(std::string_view content);
  absl::Status OnBoot(std::string_view content);
  absl::Status OnPastBoots(std::string_view content);
  absl::Status OnGroups(std::string_view content);
  absl::Status OnTimeFloor(std::string_view content);
  absl::Status OnHardState(const LogKey& key, std::string_view content);
  absl::Status OnStart(const LogKey& key, std::string_view content);
  absl::Status OnTail(const LogKey& key, std::string_view content);
  absl::Status OnOrigins(const LogKey& key, std::string_view content);
  absl::Status OnOutline(const LogKey& key, std::string_view content);
  absl::Status OnEntry(const LogKey& key, std::string_view content, std::uint32_t crc);
  absl::Status OnOriginEntry(const LogKey& key, std::string_view content);
  // The origins' logs before this one are whole.
  absl::Status FinishOriginsBefore(GroupId group, std::uint32_t era, WriterId origin);
  absl::Status FinishGroup();
  absl::Status FinishGroupsBefore(GroupId group);
  absl::Status CheckHeads() const;
  void AddSize(const LogKey& key, const Payload& payload);
  // Of the rows that each group has one of: this is the next one that is due.
  absl::Status IsDue(const LogKey& key, std::size_t have) const;

  bool has_identity_ = false;
  bool has_boot_ = false;
  std::optional<PersistSeq> writes_of_last_boot_;
  bool has_groups_ = false;
  std::uint32_t seed_ = kIdentitySeed;
  LogImage image_;
  std::vector<Tail> tails_;
  std::size_t hard_states_ = 0;
  std::size_t current_ = 0;            // group whose entries are being read
  std::size_t current_group_ = 0;      // the same for origins' entries,
  std::size_t current_origin_ = 0;     // and of its origins which one,
  std::optional<OriginPlace> at_;      // and how far; nullopt: not begun
  std::optional<EntrySurvey> survey_;  // takes the entries once every group has its outline
};

absl::Status ImageReader::OnRow(const KvRow& row) {
  const std::optional<LogKey> key = ParseLogKey(row.key);
  if (!key.has_value()) {
    return Loss(absl::StrCat("key 0x", absl::BytesToHexString(row.key)),
                "not a valid key for this store");
  }
  if (!has_identity_ && key->tag != LogTag::kIdentity) return Loss("identity", "missing");
  if (survey_ && key->tag >= LogTag::kEntry) return survey_->OnRow(*key, row), absl::OkStatus();
  const std::optional<std::string_view> content = Unseal(row.key, row.value, seed_);
  if (!content.has_value()) return Loss(PlaceOf(*key), "checksum mismatch");
  switch (key->tag) {
    case LogTag::kIdentity:
      return OnIdentity(*content);
    case LogTag::kBoot:
      return OnBoot(*content);
    case LogTag::kGroups:
      return OnGroups(*content);
    case LogTag::kTimeFloor:
      return OnTimeFloor(*content);
    case LogTag::kRemoved:
      image_.recovered.is_removed = true;
      return content->empty() ? absl::OkStatus() : Loss("removal mark", "malformed");
    case LogTag::kPastBoots:
      return OnPastBoots(*content);
    case LogTag::kHardState:
      return OnHardState(*key, *content);
    case LogTag::kStart:
      return OnStart(*key, *content);
    case LogTag::kTail:
      return OnTail(*key, *content);
    case LogTag::kOrigins:
      return OnOrigins(*key, *content);
    case LogTag::kOutline:
      return OnOutline(*key, *content);
    case LogTag::kEntry:
      return OnEntry(*key, *content, SealOf(row.value));
    case LogTag::kOriginEntry:
      return OnOriginEntry(*key, *content);
  }
  UNREACHABLE("a log key is of a known tag");
}

absl::Status ImageReader::OnIdentity(std::string_view content) {
  const std::optional<IdentityRow> row = DecodeIdentity(content);
  if (!row.has_value()) return Loss("identity", "malformed");
  if (row->format < kStoreFormat || row->format > kVersion8LogFormat) {
    return absl::FailedPreconditionError(absl::StrCat(
        "log store: format ", int{row->format}, " is not supported; this release reads formats ",
        int{kStoreFormat}, " to ", int{kVersion8LogFormat}));
  }
  has_identity_ = true;
  image_.format = row->format;
  image_.recovered.identity = row->identity;
  seed_ = SeedOf(row->identity);
  return absl::OkStatus();
}

absl::Status ImageReader::OnBoot(std::string_view content) {
  Decoder in(content);
  image_.recovered.last_boot = BootNumber(in.Varint());
  if (image_.format >= kBaseLogFormat && in.left() > 0)
    writes_of_last_boot_ = PersistSeq(in.Varint());
  has_boot_ = true;
  return in.done() ? absl::OkStatus() : Loss("boot number", "malformed");
}

absl::Status ImageReader::OnPastBoots(std::string_view content) {
  if (!writes_of_last_boot_) return Loss("boot number", "its count of writes is missing");
  std::vector<Watermark>& boots = image_.recovered.past_boots;
  Decoder in(content);
  while (in.ok() && in.left() > 0)
    boots.push_back({BootNumber(in.Varint()), PersistSeq(in.Varint())});
  boots.push_back({image_.recovered.last_boot, *writes_of_last_boot_});
  return in.done() ? absl::OkStatus() : Loss("past boots", "malformed");
}

absl::Status ImageReader::OnTimeFloor(std::string_view content) {
  Decoder in(content);
  image_.recovered.time_floor_ms = in.Varint();
  return in.done() ? absl::OkStatus() : Loss("time floor", "malformed");
}

absl::Status ImageReader::OnGroups(std::string_view content) {
  std::optional<std::vector<GroupId>> groups = DecodeGroupList(content);
  if (!groups.has_value()) return Loss("list of groups", "malformed");
  has_groups_ = true;
  image_.recovered.groups.resize(groups->size());
  for (std::size_t i = 0; i < groups->size(); ++i) image_.recovered.groups[i].group = (*groups)[i];
  return absl::OkStatus();
}

absl::Status ImageReader::IsDue(const LogKey& key, std::size_t have) const {
  const std::vector<RecoveredGroup>& groups = image_.recovered.groups;
  if (have < groups.size() && groups[have].group == key.group) return absl::OkStatus();
  if (have < groups.size() && groups[have].group < key.group) {
    return Loss(PlaceOf(LogKey{key.tag, groups[have].group, {}, {}}), "missing");
  }
  return Loss(PlaceOf(key), "belongs to a group that does not exist");
}

absl::Status ImageReader::OnHardState(const LogKey& key, std::string_view content) {
  if (absl::Status due = IsDue(key, hard_states_); !due.ok()) return due;
  Decoder in(content);
  image_.recovered.groups[hard_states_++].hard = DecodeHardState(in);
  return in.done() ? absl::OkStatus() : Loss(PlaceOf(key), "malformed");
}

absl::Status ImageReader::OnStart(const LogKey& key, std::string_view content) {
  if (absl::Status due = IsDue(key, image_.chains.size()); !due.ok()) return due;
  std::optional<StartRow> row = DecodeStartRow(content);
  if (!row.has_value()) return Loss(PlaceOf(key), "malformed");
  RecoveredGroup& group = image_.recovered.groups[image_.chains.size()];
  group.start = std::move(row->start);
  group.last = group.start.entry.index;
  group.applied = group.start.entry;
  image_.chains.push_back(GroupChain{row->anchor, row->anchor});
  return absl::OkStatus();
}

absl::Status ImageReader::OnTail(const LogKey& key, std::string_view content) {
  if (absl::Status due = IsDue(key, tails_.size()); !due.ok()) return due;
  const std::optional<TailRow> row = DecodeTailRow(content);
  if (!row.has_value()) return Loss(PlaceOf(key), "malformed");
  if (image_.chains.size() != image_.recovered.groups.size()) return CheckHeads();
  const LogStart& start = image_.recovered.groups[tails_.size()].start;
  if (row->generation != start.generation || row->last < start.entry.index) {
    return Loss(PlaceOf(key), "does not match the start of the log");
  }
  tails_.push_back(Tail{row->last, row->chain});
  return absl::OkStatus();
}

absl::Status ImageReader::OnOrigins(const LogKey& key, std::string_view content) {
  if (absl::Status due = IsDue(key, image_.origins.size()); !due.ok()) return due;
  std::optional<OriginsRow> row = DecodeOrigins(content);
  if (!row.has_value()) return Loss(PlaceOf(key), "malformed");
  if (tails_.size() != image_.recovered.groups.size()) return CheckHeads();
  RecoveredGroup& group = image_.recovered.groups[image_.origins.size()];
  const Index last = tails_[image_.origins.size()].last;
  if (row->acted > last)
    return Loss(PlaceOf(key), absl::StrCat("the node acted on entry ", row->acted.value(),
                                           ", but the log ends at ", last.value()));
  group.acted = row->acted;
  for (const OriginRow& one : row->origins) {
    group.origins.push_back({.origin = one.origin,
                             .dropped = one.dropped,
                             .last = one.last,
                             .merged = {},
                             .era = one.era,
                             .skipped = one.skipped,
                             .is_adopted = one.is_adopted});
  }
  image_.origins.push_back(*std::move(row));
  return absl::OkStatus();
}

absl::Status ImageReader::OnOutline(const LogKey& key, std::string_view content) {
  const std::size_t at = image_.outlines.size();
  if (absl::Status due = IsDue(key, at); !due.ok()) return due;
  if (image_.origins.size() != image_.recovered.groups.size()) return CheckHeads();
  RecoveredGroup& group = image_.recovered.groups[at];
  std::optional<LogOutline> outline =
      LogOutline::Decode(content, group.start.entry, tails_[at].last);
  if (!outline) return Loss(PlaceOf(key), "malformed");
  group.last = tails_[at].last;
  group.terms = outline->terms;
  group.configurations = outline->configurations;
  image_.chains[at].tail = tails_[at].chain;
  image_.outlines.push_back(*std::move(outline));
  if (at + 1 == image_.recovered.groups.size()) survey_.emplace(image_, seed_);
  return absl::OkStatus();
}

absl::Status ImageReader::CheckHeads() const {
  if (!has_identity_) {
    return Loss(
        "identity",
        "the store is empty: it was never bootstrapped, or its contents are lost. A node cannot "
        "start from it, because it may have forgotten votes and acknowledged writes");
  }
  if (!has_boot_) return Loss("boot number", "missing");
  if (writes_of_last_boot_ && image_.recovered.past_boots.empty())
    return Loss("past boots", "missing");
  if (!has_groups_) return Loss("list of groups", "missing");
  const auto missing = [this](LogTag tag, std::size_t have) {
    return Loss(PlaceOf(LogKey{tag, image_.recovered.groups[have].group, {}, {}}), "missing");
  };
  const std::size_t groups = image_.recovered.groups.size();
  if (hard_states_ < groups) return missing(LogTag::kHardState, hard_states_);
  if (image_.chains.size() < groups) return missing(LogTag::kStart, image_.chains.size());
  if (tails_.size() < groups) return missing(LogTag::kTail, tails_.size());
  if (image_.origins.size() < groups) return missing(LogTag::kOrigins, image_.origins.size());
  if (!image_.outlines.empty() && !survey_)
    return missing(LogTag::kOutline, image_.outlines.size());
  return absl::OkStatus();
}

void ImageReader::AddSize(const LogKey& key, const Payload& payload) {
  std::vector<RecoveredSizes>& logs = image_.sizes;
  if (logs.empty() || logs.back().group != key.group || logs.back().era != key.era ||
      logs.back().origin != key.origin)
    logs.push_back({key.group, key.era, key.origin, {}});
  logs.back().bytes.push_back(static_cast<std::uint32_t>(payload.size()));
}

absl::Status ImageReader::OnEntry(const LogKey& key, std::string_view content, std::uint32_t crc) {
  if (absl::Status heads = CheckHeads(); !heads.ok()) return heads;
  if (absl::Status before = FinishGroupsBefore(key.group); !before.ok()) return before;
  if (current_ == image_.recovered.groups.size() ||
      image_.recovered.groups[current_].group != key.group) {
    return Loss(PlaceOf(key), "belongs to a group that does not exist");
  }
  RecoveredGroup& group = image_.recovered.groups[current_];
  GroupChain& chain = image_.chains[current_];
  if (key.generation != group.start.generation) {
    return Loss(PlaceOf(key),
                absl::StrCat("the log's generation is ", group.start.generation.value()));
  }
  const Index due = Next(group.last);
  if (key.index < due) return Loss(PlaceOf(key), absl::StrCat("the log begins at ", due.value()));
  if (due > tails_[current_].last) return Loss(PlaceOf(key), "past the tail of the log");
  if (key.index > due) {
    return Loss(PlaceOf(LogKey{key.tag, key.group, key.generation, due}),
                "missing: the log has a gap");
  }
  std::optional<EntryRow> row = DecodeEntryRow(content);
  if (!row.has_value()) return Loss(PlaceOf(key), "malformed");
  if (row->chain_before != chain.tail)
    return Loss(PlaceOf(key), "does not follow the entry before it");
  const Term term = row->entry.term;
  const Term before = group.terms.empty() ? group.start.entry.term : group.terms.back().term;
  if (term < before) return Loss(PlaceOf(key), "its term is below that of the entry before it");
  if (group.terms.empty() || term > before) group.terms.push_back(TermRun{key.index, term});
  if (row->entry.kind == EntryKind::kConfiguration) {
    absl::StatusOr<Configuration> configuration = DecodeConfiguration(row->entry.payload.bytes());
    if (!configuration.ok()) return Loss(PlaceOf(key), "malformed configuration");
    group.configurations.push_back(PlacedConfiguration{key.index, *std::move(configuration)});
  }
  group.last = key.index;
  chain.tail = crc;
  AddSize(key, row->entry.payload);
  return absl::OkStatus();
}

absl::Status ImageReader::OnOriginEntry(const LogKey& key, std::string_view content) {
  if (absl::Status heads = CheckHeads(); !heads.ok()) return heads;
  if (absl::Status before = FinishOriginsBefore(key.group, key.era, key.origin); !before.ok())
    return before;
  const auto& groups = image_.recovered.groups;
  const bool known = current_group_ < groups.size() && groups[current_group_].group == key.group &&
                     current_origin_ < image_.origins[current_group_].origins.size();
  if (!known) return Loss(PlaceOf(key), "belongs to an origin that has no log in this store");
  const OriginRow& row = image_.origins[current_group_].origins[current_origin_];
  if (row.era != key.era || row.origin != key.origin)
    return Loss(PlaceOf(key), "belongs to an origin that has no log in this store");
  if (!at_) at_ = row.dropped;
  const OriginSeq due = Next(at_->seq);
  if (key.seq < due) return Loss(PlaceOf(key), absl::StrCat("the log begins at ", due.value()));
  if (due > row.last.seq) return Loss(PlaceOf(key), "past the end of the log");
  if (key.seq > due) {
    LogKey hole = key;
    hole.seq = due;
    return Loss(PlaceOf(hole), "missing: the log has a gap");
  }
  const std::optional<OriginEntryRow> entry = DecodeOriginEntry(content);
  if (!entry.has_value()) return Loss(PlaceOf(key), "malformed");
  if (entry->entry.stamp <= at_->stamp ||
      ChainOf(at_->chain, key.seq, entry->entry) != entry->chain)
    return Loss(PlaceOf(key), "does not follow the entry before it");
  at_ = {key.seq, entry->entry.stamp, entry->chain};
  AddSize(key, entry->entry.payload);
  return absl::OkStatus();
}

absl::Status ImageReader::FinishOriginsBefore(GroupId group, std::uint32_t era, WriterId origin) {
  for (; current_group_ < image_.origins.size(); ++current_group_, current_origin_ = 0) {
    const GroupId here = image_.recovered.groups[current_group_].group;
    if (here > group) break;
    const std::vector<OriginRow>& rows = image_.origins[current_group_].origins;
    for (; current_origin_ < rows.size(); ++current_origin_, at_.reset()) {
      const OriginRow& row = rows[current_origin_];
      if (here == group && std::pair(row.era, row.origin) >= std::pair(era, origin))
        return absl::OkStatus();
      const OriginPlace& at = at_ ? *at_ : row.dropped;
      if (at == row.last) continue;
      const LogKey key{.tag = LogTag::kOriginEntry,
                       .group = here,
                       .generation = {},
                       .index = {},
                       .era = row.era,
                       .origin = row.origin,
                       .seq = Next(at.seq)};
      return Loss(PlaceOf(key),
                  absl::StrCat("missing; the log's last entry is ", row.last.seq.value()));
    }
    if (here == group) break;
  }
  return absl::OkStatus();
}

absl::Status ImageReader::FinishGroup() {
  const RecoveredGroup& group = image_.recovered.groups[current_];
  const Tail& tail = tails_[current_];
  if (group.last != tail.last) {
    return Loss(
        PlaceOf(LogKey{LogTag::kEntry, group.group, group.start.generation, Next(group.last)}),
        absl::StrCat("missing; the log's last entry is ", tail.last.value()));
  }
  if (image_.chains[current_].tail != tail.chain) {
    return Loss(PlaceOf(LogKey{LogTag::kTail, group.group, {}, {}}),
                "does not follow the last entry");
  }
  const Term last_term = group.terms.empty() ? group.start.entry.term : group.terms.back().term;
  if (group.hard.term < last_term) {
    return Loss(PlaceOf(LogKey{LogTag::kHardState, group.group, {}, {}}),
                absl::StrCat("its term ", group.hard.term.value(), " is below the log's term ",
                             last_term.value()));
  }
  ++current_;
  return absl::OkStatus();
}

absl::Status ImageReader::FinishGroupsBefore(GroupId group) {
  while (current_ < image_.recovered.groups.size() &&
         image_.recovered.groups[current_].group < group) {
    if (absl::Status finished = FinishGroup(); !finished.ok()) return finished;
  }
  return absl::OkStatus();
}

absl::Status ImageReader::Finish() {
  if (absl::Status heads = CheckHeads(); !heads.ok()) return heads;
  while (current_ < image_.recovered.groups.size()) {
    if (absl::Status finished = FinishGroup(); !finished.ok()) return finished;
  }
  if (survey_) return survey_->Finish();
  // Beyond every group and era.
  return FinishOriginsBefore(GroupId(std::numeric_limits<GroupId::rep>::max()),
                             std::numeric_limits<std::uint32_t>::max(),
                             WriterId(OriginId(0xffff), BootId(~std::uint64_t{0})));
}

}  // namespace

absl::StatusOr<LogImage> ReadLogImage(const KvReader& kv) {
  ImageReader reader;
  std::string from;
  for (bool more = true; more;) {
    absl::StatusOr<KvPage> page = kv.Scan(from, std::nullopt, kPage);
    if (!page.ok()) return page.status();
    for (const KvRow& row : page->rows) {
      if (absl::Status status = reader.OnRow(row); !status.ok()) return status;
    }
    more = page->more && !page->rows.empty();
    if (more) from = page->rows.back().key + '\0';
  }
  if (absl::Status status = reader.Finish(); !status.ok()) return status;
  return std::move(reader).Take();
}

}  // namespace quorate
