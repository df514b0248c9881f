#include "engine/catalogue.h"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "engine/base/match.h"

namespace quorate {
namespace {

// Stored: do not renumber. Format 4 is written at cluster version 1, format 5 from version 2 on, and format 6 once the
// cluster has an ID. Format 7 is written while a namespace has last-writer-wins hashes.
enum class Tag : std::uint8_t {
  kCreate = 1,
  kDrop = 2,
  kMembers = 3,
  kCalendar = 4,
  kBeginRestore = 5,
  kEndRestore = 6,
  kLwwHashes = 7
};
constexpr std::uint8_t kFormat = 4;
constexpr std::uint8_t kVersionedFormat = 5;
constexpr std::uint8_t kFormatWithClusterId = 6;
constexpr std::uint8_t kFormatWithLwwHashes = 7;
constexpr std::size_t kMaxNameBytes = 64;
constexpr std::string_view kDefaultName = "default";

bool IsLetter(char c) { return c >= 'a' && c <= 'z'; }

bool IsName(std::string_view name) {
  if (name.empty() || name.size() > kMaxNameBytes || !IsLetter(name.front())) return false;
  return std::all_of(name.begin(), name.end(), [](char c) {
    return IsLetter(c) || (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-';
  });
}

bool IsStatus(std::uint8_t status) {
  return status >= static_cast<std::uint8_t>(CatalogueStatus::kCreated) &&
         status <= static_cast<std::uint8_t>(CatalogueStatus::kLwwHashesSet);
}

void EncodeCalendar(const SetCalendar& calendar, Encoder& out) {
  out.U64(static_cast<std::uint64_t>(calendar.offset_ms));
  out.U64(calendar.floor_ms);
}

SetCalendar DecodeCalendar(Decoder& in) {
  constexpr std::int64_t kMaxMs = std::int64_t{1} << 42;  // so that nanoseconds do not overflow
  const SetCalendar calendar{static_cast<std::int64_t>(in.U64()), in.U64()};
  if (calendar.offset_ms > kMaxMs || calendar.offset_ms < -kMaxMs ||
      std::cmp_greater(calendar.floor_ms, kMaxMs))
    in.Fail();
  return calendar;
}

}  // namespace

std::string EncodeCatalogueCommand(const CatalogueCommand& command) {
  std::string out;
  Encoder encoder(out);
  std::visit(Match{
                 [&](const CreateNamespace& c) {
                   encoder.U8(static_cast<std::uint8_t>(Tag::kCreate));
                   encoder.Bytes(c.name);
                   encoder.U8(static_cast<std::uint8_t>(c.mode));
                 },
                 [&](const DropNamespace& c) {
                   encoder.U8(static_cast<std::uint8_t>(Tag::kDrop));
                   encoder.U32(c.number.value());
                 },
                 [&](const ChangeMembers& c) {
                   encoder.U8(static_cast<std::uint8_t>(Tag::kMembers));
                   encoder.U32(c.add.value());
                   encoder.Bytes(c.place);
                   encoder.U32(c.remove.value());
                   encoder.U8(c.lost ? 1 : 0);
                 },
                 [&](const SetCalendar& c) {
                   encoder.U8(static_cast<std::uint8_t>(Tag::kCalendar));
                   EncodeCalendar(c, encoder);
                 },
                 [&](const BeginRestore& c) {
                   encoder.U8(static_cast<std::uint8_t>(Tag::kBeginRestore));
                   encoder.Bytes(c.name);
                   encoder.U64(c.restore.value());
                 },
                 [&](const EndRestore& c) {
                   encoder.U8(static_cast<std::uint8_t>(Tag::kEndRestore));
                   encoder.U64(c.restore.value());
                 },
                 [&](const SetLwwHashes& c) {
                   encoder.U8(static_cast<std::uint8_t>(Tag::kLwwHashes));
                   encoder.U32(c.number.value());
                   encoder.U8(c.is_on ? 1 : 0);
                 },
             },
             command);
  return out;
}

absl::StatusOr<CatalogueCommand> DecodeCatalogueCommand(std::string_view bytes) {
  const absl::Status malformed = absl::InvalidArgumentError("these bytes are no catalogue command");
  Decoder decoder(bytes);
  const Tag tag = static_cast<Tag>(decoder.U8());
  switch (tag) {
    case Tag::kCreate: {
      const std::string_view name = decoder.Bytes();
      const Mode mode = DecodeMode(decoder);
      if (!decoder.done()) return malformed;
      return CreateNamespace{std::string(name), mode};
    }
    case Tag::kDrop: {
      const GroupId number(decoder.U32());
      if (!decoder.done()) return malformed;
      return DropNamespace{number};
    }
    case Tag::kMembers: {
      ChangeMembers change;
      change.add = NodeId(decoder.U32());
      change.place = decoder.Bytes();
      change.remove = NodeId(decoder.U32());
      const std::uint8_t lost = decoder.U8();
      change.lost = lost == 1;
      if (!decoder.done() || lost > 1) return malformed;
      return change;
    }
    case Tag::kCalendar: {
      const SetCalendar calendar = DecodeCalendar(decoder);
      if (!decoder.done()) return malformed;
      return calendar;
    }
    case Tag::kBeginRestore: {
      const BeginRestore begin{std::string(decoder.Bytes()), RestoreId(decoder.U64())};
      if (!decoder.done() || begin.restore == RestoreId()) return malformed;
      return begin;
    }
    case Tag::kEndRestore: {
      const EndRestore end{RestoreId(decoder.U64())};
      if (!decoder.done()) return malformed;
      return end;
    }
    case Tag::kLwwHashes: {
      const GroupId number(decoder.U32());
      const std::uint8_t is_on = decoder.U8();
      if (!decoder.done() || is_on > 1) return malformed;
      return SetLwwHashes{number, is_on == 1};
    }
  }
  return malformed;
}

std::string EncodeCatalogueReply(const CatalogueReply& reply) {
  std::string out;
  Encoder encoder(out);
  encoder.U8(static_cast<std::uint8_t>(reply.status));
  encoder.U32(reply.number.value());
  return out;
}

absl::StatusOr<CatalogueReply> DecodeCatalogueReply(std::string_view bytes) {
  Decoder decoder(bytes);
  const std::uint8_t status = decoder.U8();
  const GroupId number(decoder.U32());
  if (!decoder.done() || !IsStatus(status)) {
    return absl::InvalidArgumentError("these bytes are no catalogue reply");
  }
  return CatalogueReply{static_cast<CatalogueStatus>(status), number};
}

Catalogue Catalogue::Bootstrap(const Configuration& members) {
  Catalogue catalogue;
  catalogue.namespaces_.emplace(kDefaultNamespace, NamespaceInfo{std::string(kDefaultName),
                                                                 Mode::kStrong, Index(0), members});
  OriginId origin;
  for (const NodeId node : members.Members()) {
    origin = Next(origin);
    catalogue.origins_.emplace(origin, OriginInfo{node, kFirstIncarnation});
  }
  return catalogue;
}

Catalogue Catalogue::OfNewcomer() {
  Catalogue catalogue;
  catalogue.next_number_ = GroupId(0);  // none is gone
  return catalogue;
}

Catalogue::Applied Catalogue::ApplyEntry(Index index, std::string_view payload,
                                         const Configuration& members, const KvLimits& limits) {
  Nonce nonce;
  std::string_view command;
  if (!DecodeNonce(payload, nonce, command)) return {index, {CatalogueStatus::kMalformed, {}}};
  const NonceTable::Verdict verdict = nonces_.Judge(nonce, limits.nonce_window);
  switch (verdict.judgement) {
    case NonceTable::Judgement::kNew:
      break;
    case NonceTable::Judgement::kRetry: {
      SOMETIMES(true, "catalogue.retry_answered");
      const absl::StatusOr<CatalogueReply> first = DecodeCatalogueReply(verdict.reply);
      INVARIANT(first.ok());  // it was looked at when it was decoded
      return {verdict.took_effect, *first};
    }
    case NonceTable::Judgement::kForgotten:
      return {index, {CatalogueStatus::kForgotten, {}}};
  }
  const CatalogueReply reply = Apply(index, command, members, limits);
  nonces_.Record(nonce, index, EncodeCatalogueReply(reply), limits.nonce_window,
                 limits.max_nonce_nodes);
  return {index, reply};
}

CatalogueReply Catalogue::Apply(Index index, std::string_view command, const Configuration& members,
                                const KvLimits& limits) {
  absl::StatusOr<CatalogueCommand> decoded = DecodeCatalogueCommand(command);
  if (!decoded.ok()) return {CatalogueStatus::kMalformed, GroupId(0)};
  return std::visit(
      Match{
          [&](CreateNamespace& c) { return Create(index, std::move(c), members, limits); },
          [&](DropNamespace& c) { return Drop(c); },
          [&](ChangeMembers& c) { return Change(index, std::move(c), members, limits); },
          [&](SetCalendar& c) { return Set(c); },
          [&](BeginRestore& c) { return Begin(index, c, members, limits); },
          [&](EndRestore& c) { return End(c); },
          [&](SetLwwHashes& c) { return Set(c); },
      },
      *decoded);
}

CatalogueReply Catalogue::Create(Index index, CreateNamespace command, const Configuration& members,
                                 const KvLimits& limits) {
  if (!IsName(command.name)) return {CatalogueStatus::kBadName, GroupId(0)};
  GroupId number;
  if (const NamespaceInfo* living = Find(command.name, &number); living != nullptr) {
    const bool same = living->mode == command.mode;
    return {same ? CatalogueStatus::kExists : CatalogueStatus::kOtherMode, number};
  }
  // The last numbers are not namespaces': see kSystemGroup and kEveryGroup.
  if (namespaces_.size() >= limits.max_namespaces || next_number_ >= kVersionNoticeGroup) {
    return {CatalogueStatus::kLimit, GroupId(0)};
  }
  number = next_number_;
  next_number_ = Next(next_number_);
  // Who is about to go may never hear of it.
  const bool leaves = members.joint();
  namespaces_.emplace(number, NamespaceInfo{std::move(command.name), command.mode, index,
                                            leaves ? Leave(members).value() : members});
  INVARIANT(next_number_ > namespaces_.rbegin()->first);
  return {CatalogueStatus::kCreated, number};
}

CatalogueReply Catalogue::Drop(const DropNamespace& command) {
  if (command.number == kDefaultNamespace) return {CatalogueStatus::kNotSupported, command.number};
  restores_.erase(command.number);
  lww_hashes_.erase(command.number);
  const bool dropped = namespaces_.erase(command.number) > 0;
  return {dropped ? CatalogueStatus::kDropped : CatalogueStatus::kNotFound, command.number};
}

// At version 1 the answer is that of a node that does not know the command.
CatalogueReply Catalogue::Set(const SetCalendar& command) {
  if (version_ < kClusterVersion2) return {CatalogueStatus::kMalformed, GroupId(0)};
  calendar_ = {command.offset_ms, std::max(calendar_.floor_ms, command.floor_ms)};
  return {CatalogueStatus::kCalendarSet, GroupId(0)};
}

CatalogueReply Catalogue::Begin(Index index, const BeginRestore& command,
                                const Configuration& members, const KvLimits& limits) {
  if (format() < kFormatWithClusterId) return {CatalogueStatus::kMalformed, GroupId(0)};
  CatalogueReply reply = Create(index, {command.name, Mode::kStrong}, members, limits);
  if (reply.status == CatalogueStatus::kOtherMode) reply.status = CatalogueStatus::kExists;
  if (reply.status != CatalogueStatus::kCreated && reply.status != CatalogueStatus::kExists)
    return reply;
  if (const auto held = restores_.find(reply.number); held != restores_.end()) {
    reply.status = CatalogueStatus::kWasReserved;
    const RestoreId former = held->second;
    for (auto& one : restores_) {
      if (one.second == former && former != command.restore) one.second = kAbandonedRestore;
    }
  }
  restores_[reply.number] = command.restore;
  return reply;
}

CatalogueReply Catalogue::End(const EndRestore& command) {
  if (format() < kFormatWithClusterId) return {CatalogueStatus::kMalformed, GroupId(0)};
  const std::size_t before = restores_.size();
  std::erase_if(restores_, [&](const auto& one) { return one.second == command.restore; });
  const bool has_ended = restores_.size() < before;
  return {has_ended ? CatalogueStatus::kRestoreEnded : CatalogueStatus::kNoSuchRestore, GroupId(0)};
}

CatalogueReply Catalogue::Set(const SetLwwHashes& command) {
  if (version_ < kClusterVersion8) return {CatalogueStatus::kMalformed, GroupId(0)};
  if (!namespaces_.contains(command.number)) return {CatalogueStatus::kNotFound, command.number};
  lww_hashes_.erase(command.number);
  if (command.is_on) lww_hashes_.insert(command.number);
  return {CatalogueStatus::kLwwHashesSet, command.number};
}

std::uint8_t Catalogue::format() const {
  if (!lww_hashes_.empty()) return kFormatWithLwwHashes;
  if (cluster_id_ != ClusterId()) return kFormatWithClusterId;
  return version_ == kClusterVersion1 ? kFormat : kVersionedFormat;
}

void Catalogue::RaiseVersion(std::string_view payload) {
  version_ = std::max(version_, DecodeClusterVersion(payload).value_or(version_));
  if (cluster_id_ == ClusterId()) cluster_id_ = DecodeClusterId(payload);
}

bool Catalogue::HasOrigin(NodeId node) const {
  return std::any_of(origins_.begin(), origins_.end(),
                     [node](const auto& one) { return one.second.node == node; });
}

CatalogueReply Catalogue::Change(Index index, ChangeMembers command, const Configuration& members,
                                 const KvLimits& limits) {
  const auto refuse = [](CatalogueStatus why) { return CatalogueReply{why, GroupId(0)}; };
  const bool adds = command.add != NodeId();
  const bool removes = command.remove != NodeId();
  if (adds ? command.add == command.remove || command.place.size() > kMaxPlaceBytes : !removes)
    return refuse(CatalogueStatus::kMalformed);
  if (!removes && command.lost) return refuse(CatalogueStatus::kMalformed);
  MemberMap next = members_;
  // The first time those that there are; and who goes on alone after a disaster (storage/recovery/alone.h) asks for nobody of before.
  if (next.empty() || members.ordered_at > members_at_) {
    next.clear();
    for (const NodeId node : members.Members()) next[node];
  }
  // Who is on its way out may turn out to be lost. But nobody takes its place a second time.
  const bool is_out = removes && next.erase(command.remove) == 0;
  if (is_out && (!HasOrigin(command.remove) || (adds && !next.contains(command.add))))
    return refuse(CatalogueStatus::kNoSuchMember);
  if (adds) {
    const bool is_new = !next.contains(command.add);
    const bool cancels_removal =
        is_new && version_ >= kClusterVersion4 && !IsLost(command.add) && HasOrigin(command.add) &&
        (Contains(members.incoming, command.add) || Contains(members.learners, command.add));
    if (is_new && HasOrigin(command.add) && !cancels_removal)
      return refuse(CatalogueStatus::kUsedNumber);
    const OriginId last = origins_.empty() ? OriginId() : origins_.rbegin()->first;
    if (is_new && (next.size() >= limits.max_members || Next(last) == OriginId()))
      return refuse(CatalogueStatus::kLimit);
    next[command.add].place = std::move(command.place);
    SOMETIMES(cancels_removal, "members.removal_cancelled");
    if (is_new && !cancels_removal) {
      origins_.emplace_hint(origins_.end(), Next(last), OriginInfo{command.add, kFirstIncarnation});
    }
  }
  if (next.empty()) return refuse(CatalogueStatus::kLastMember);
  if (command.lost) Insert(lost_, command.remove);
  members_ = std::move(next);
  members_at_ = index;
  return {CatalogueStatus::kMembersChanged, GroupId(0)};
}

OriginId Catalogue::OriginOf(NodeId node, Incarnation incarnation) const {
  for (auto at = origins_.rbegin(); at != origins_.rend(); ++at) {
    if (at->second == OriginInfo{node, incarnation}) return at->first;
  }
  return OriginId();
}

bool Catalogue::IsRetired(OriginId origin) const {
  const auto found = origins_.find(origin);
  return found != origins_.end() &&
         OriginOf(found->second.node, found->second.incarnation) != origin;
}

void Catalogue::RetireOrigin(std::string_view payload) {
  Decoder decoder(payload);
  const std::uint32_t number = decoder.U32();
  if (!decoder.done() || number > std::numeric_limits<OriginId::rep>::max()) return;
  const auto found = origins_.find(OriginId(static_cast<OriginId::rep>(number)));
  if (found == origins_.end() || IsRetired(found->first)) return;
  const OriginId next = Next(origins_.rbegin()->first);
  const OriginInfo info = found->second;
  if (next != OriginId()) origins_.emplace(next, info);
}

std::string Catalogue::DisplayName(GroupId group) const {
  if (group == kSystemGroup) return "(catalogue)";
  const auto at = namespaces_.find(group);
  return at == namespaces_.end() ? std::to_string(group.value()) : at->second.name;
}

const NamespaceInfo* Catalogue::Find(std::string_view name, GroupId* number) const {
  for (const auto& [id, info] : namespaces_) {
    if (info.name != name) continue;
    if (number != nullptr) *number = id;
    return &info;
  }
  return nullptr;
}

std::string Catalogue::Encode() const {
  std::string out;
  Encoder encoder(out);
  encoder.U8(format());
  if (version_ > kClusterVersion1) {
    encoder.Bytes(EncodeClusterVersion(version_, cluster_id_));
    EncodeCalendar(calendar_, encoder);
  }
  encoder.U32(next_number_.value());
  encoder.Varint(namespaces_.size());
  std::string configuration;
  for (const auto& [number, info] : namespaces_) {
    encoder.U32(number.value());
    encoder.Bytes(info.name);
    encoder.U8(static_cast<std::uint8_t>(info.mode));
    encoder.Varint(info.born.value());
    configuration.clear();
    quorate::Encode(info.configuration, configuration);
    encoder.Bytes(configuration);
  }
  encoder.Varint(origins_.size());
  for (const auto& [origin, info] : origins_) {
    encoder.Varint(origin.value());
    encoder.U32(info.node.value());
    encoder.U32(info.incarnation.value());
  }
  encoder.Varint(members_at_.value());
  encoder.Varint(members_.size());
  for (const auto& [node, info] : members_) {
    encoder.U32(node.value());
    encoder.Bytes(info.place);
  }
  encoder.Varint(lost_.size());
  for (const NodeId node : lost_) encoder.U32(node.value());
  const std::vector<NodeId> nodes = nonces_.nodes();
  encoder.Varint(nodes.size());
  for (const NodeId node : nodes) {
    encoder.U32(node.value());
    encoder.Bytes(nonces_.EncodeRow(node));
  }
  if (format() < kFormatWithClusterId) return out;
  encoder.Varint(restores_.size());
  for (const auto& [number, restore] : restores_) {
    encoder.U32(number.value());
    encoder.U64(restore.value());
  }
  if (format() < kFormatWithLwwHashes) return out;
  encoder.Varint(lww_hashes_.size());
  for (const GroupId number : lww_hashes_) encoder.U32(number.value());
  return out;
}

bool Catalogue::DecodeMembers(Decoder& decoder, Catalogue& catalogue) {
  constexpr std::size_t kLeastBytes = 5;  // of a member
  catalogue.members_at_ = Index(decoder.Varint());
  const std::uint64_t count = decoder.CountOf(kLeastBytes);
  if (count > kDefaultKvLimits.max_members || (count == 0) != (catalogue.members_at_ == Index()))
    return false;
  for (std::uint64_t i = 0; i < count; ++i) {
    const NodeId node(decoder.U32());
    MemberMap& members = catalogue.members_;
    if (node <= (members.empty() ? NodeId() : members.rbegin()->first)) return false;
    members.emplace_hint(members.end(), node, MemberInfo{std::string(decoder.Bytes())});
  }
  const std::uint64_t lost = decoder.CountOf(sizeof(NodeId::rep));
  for (std::uint64_t i = 0; i < lost; ++i) {
    const NodeId node(decoder.U32());
    if (node <= (catalogue.lost_.empty() ? NodeId() : catalogue.lost_.back())) return false;
    catalogue.lost_.push_back(node);
  }
  return decoder.ok();
}

bool Catalogue::DecodeRestores(Decoder& decoder, Catalogue& catalogue) {
  auto& restores = catalogue.restores_;
  const std::uint64_t count = decoder.CountOf(sizeof(GroupId::rep) + sizeof(RestoreId::rep));
  for (std::uint64_t i = 0; i < count; ++i) {
    const GroupId number(decoder.U32());
    const RestoreId restore(decoder.U64());
    const bool ascends = restores.empty() || number > restores.rbegin()->first;
    if (!ascends || restore == RestoreId() || !catalogue.namespaces_.contains(number)) return false;
    restores.emplace(number, restore);
  }
  return decoder.ok();
}

bool Catalogue::DecodeLwwHashes(Decoder& decoder, Catalogue& catalogue) {
  std::set<GroupId>& numbers = catalogue.lww_hashes_;
  for (std::uint64_t left = decoder.CountOf(sizeof(GroupId::rep)); left > 0; --left) {
    const GroupId number(decoder.U32());
    const bool ascends = numbers.empty() || number > *numbers.rbegin();
    if (!ascends || !catalogue.namespaces_.contains(number)) return false;
    numbers.insert(number);
  }
  return decoder.ok() && catalogue.version_ >= kClusterVersion8;
}

absl::StatusOr<Catalogue> Catalogue::Decode(std::string_view bytes) {
  const absl::Status malformed = absl::InvalidArgumentError("these bytes are no catalogue");
  constexpr std::size_t kLeastBytes = 8;  // of a namespace
  Decoder decoder(bytes);
  Catalogue catalogue;
  const std::uint8_t format = decoder.U8();
  if (format >= kVersionedFormat) {
    catalogue.RaiseVersion(decoder.Bytes());
    catalogue.calendar_ = DecodeCalendar(decoder);
  }
  catalogue.next_number_ = GroupId(decoder.U32());
  const std::uint64_t count = decoder.CountOf(kLeastBytes);
  if (count > kDefaultKvLimits.max_namespaces) return malformed;
  std::set<std::string_view> names;
  for (std::uint64_t i = 0; i < count; ++i) {
    const GroupId number(decoder.U32());
    NamespaceInfo info;
    info.name = decoder.Bytes();
    info.mode = DecodeMode(decoder);
    info.born = Index(decoder.Varint());
    const std::string_view encoded = decoder.Bytes();
    if (!decoder.ok() || !IsName(info.name) || number >= catalogue.next_number_) return malformed;
    absl::StatusOr<Configuration> configuration = DecodeConfiguration(encoded);
    if (!configuration.ok()) return configuration.status();
    info.configuration = *std::move(configuration);
    auto& namespaces = catalogue.namespaces_;
    const bool ascends = namespaces.empty() || number > namespaces.rbegin()->first;
    if (!ascends) return malformed;
    const auto added = namespaces.emplace_hint(namespaces.end(), number, std::move(info));
    if (!names.insert(added->second.name).second) return malformed;
  }
  const std::uint64_t origins = decoder.CountOf(kLeastBytes);
  for (std::uint64_t i = 0; i < origins && decoder.ok(); ++i) {
    const std::uint64_t origin = decoder.Varint();
    const OriginInfo info{NodeId(decoder.U32()), Incarnation(decoder.U32())};
    auto& known = catalogue.origins_;
    const std::uint64_t least = known.empty() ? 1 : known.rbegin()->first.value() + 1u;
    if (origin < least || origin > std::numeric_limits<OriginId::rep>::max()) return malformed;
    known.emplace_hint(known.end(), OriginId(static_cast<OriginId::rep>(origin)), info);
  }
  if (!DecodeMembers(decoder, catalogue)) return malformed;
  const std::uint64_t nodes = decoder.CountOf(kLeastBytes);
  if (nodes > kDefaultKvLimits.max_nonce_nodes) return malformed;
  NodeId before;
  for (std::uint64_t i = 0; i < nodes; ++i) {
    const NodeId node(decoder.U32());
    const std::string_view row = decoder.Bytes();
    const auto is_reply = [](std::string_view reply) { return DecodeCatalogueReply(reply).ok(); };
    if (node <= before || !catalogue.nonces_.DecodeRow(node, row, is_reply)) return malformed;
    before = node;
  }
  if (format >= kFormatWithClusterId && !DecodeRestores(decoder, catalogue)) return malformed;
  if (format >= kFormatWithLwwHashes && !DecodeLwwHashes(decoder, catalogue)) return malformed;
  if (!decoder.done() || format != catalogue.format()) return malformed;
  return catalogue;
}

}  // namespace quorate
