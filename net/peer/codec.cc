#include "net/peer/codec.h"

#include <algorithm>
#include <limits>
#include <type_traits>
#include <utility>

#include <tuple>
#include "absl/strings/str_cat.h"
#include "engine/base/match.h"
#include "engine/eventual/collect.h"
#include "engine/inspection.h"
#include "engine/kv/expire.h"
#include "engine/mode/switch.h"
#include "engine/raft/codec.h"
#include "engine/rows/quota.h"

namespace quorate {
namespace {

template <std::uint8_t number, class M>
struct Tagged {
  using Type = M;
  static constexpr std::uint8_t kNumber = number;
};

// Stored: do not renumber.
using MessageTags =
    std::tuple<Tagged<1, VoteRequest>, Tagged<2, VoteReply>, Tagged<3, AppendRequest>,
               Tagged<4, AppendReply>, Tagged<5, CommitNotice>, Tagged<6, Heartbeat>,
               Tagged<7, HeartbeatReply>, Tagged<8, SnapshotChunk>, Tagged<9, SnapshotReply>,
               Tagged<10, TimeoutNow>, Tagged<11, ReadIndexRequest>, Tagged<12, ReadIndexReply>,
               Tagged<13, Forward>, Tagged<14, ForwardReply>, Tagged<15, EraGossip>,
               Tagged<16, ClockNotice>, Tagged<17, InspectRequest>, Tagged<18, InspectReply>,
               Tagged<19, TransferRequest>, Tagged<60, DigestReport>, Tagged<61, AdapterNotice>,
               Tagged<62, DiskNotice>, Tagged<63, RemovalNotice>, Tagged<64, RepairRequest>,
               Tagged<65, RepairReply>, Tagged<66, OriginRequest>, Tagged<67, RowsRequest>,
               Tagged<68, RowsReply>, Tagged<75, ConflictsRequest>, Tagged<76, ConflictsReply>>;

// 0: the type is not in the list.
template <class M, class... Tags>
constexpr std::uint8_t FindTag(const std::tuple<Tags...>& /*tags*/) {
  return ((std::is_same_v<M, typename Tags::Type> ? Tags::kNumber : 0) + ...);
}
template <class M>
constexpr std::uint8_t kMessageTag = FindTag<M>(MessageTags());

// A VersionNotice travels as an inspection of a group that no node has, with the version as its ID.
template <>
constexpr std::uint8_t kMessageTag<VersionNotice> = kMessageTag<InspectRequest>;
// Stored: do not renumber.
enum class EraTag : std::uint8_t {
  kEntries = 1,
  kHave = 2,
  kPull = 3,
  kAsk = 4,
  kHaveWithFloor = 5,
  kHaveWithTips = 6,
  kHaveWithProgress = 9,
  kEnded = 10,
  kHaveWithWriter = 11,   // `writer` and `writers`, and then a report with its own tag
  kProvisionalHave = 12,  // the same, with `is_provisional`
};

class WireEncoder : public Encoder {
 public:
  // `left_out` may be nullptr.
  WireEncoder(std::string& out, std::vector<LeftOutPayload>* left_out)
      : Encoder(out), bytes_(out), left_out_(left_out) {}

  void Add(const Payload& payload) {
    constexpr std::size_t kMaxCopiedBytes = 4096;
    if (left_out_ == nullptr || payload.size() <= kMaxCopiedBytes) return Bytes(payload.bytes());
    Varint(payload.size());
    left_out_->push_back({bytes_.size(), payload});
  }

 private:
  const std::string& bytes_;
  std::vector<LeftOutPayload>* const left_out_;
};

// ---- the parts that messages are made of ------------------------------------------------------------

template <class Tag, class Rep>
void Put(WireEncoder& out, Strong<Tag, Rep> number) {
  out.Varint(number.value());
}
void Put(WireEncoder& out, bool flag) { out.U8(flag ? 1 : 0); }
void Put(WireEncoder& out, const Payload& payload) { out.Add(payload); }
template <class Enum>
requires std::is_enum_v<Enum>
void Put(WireEncoder& out, Enum value) { out.U8(static_cast<std::uint8_t>(value)); }

template <class Tag, class Rep>
void Get(Decoder& in, Strong<Tag, Rep>& number) {
  const std::uint64_t value = in.Varint();
  if (value > std::numeric_limits<Rep>::max()) return in.Fail();
  number = Strong<Tag, Rep>(static_cast<Rep>(value));
}
void Get(Decoder& in, bool& flag) {
  const std::uint8_t value = in.U8();
  if (value > 1) return in.Fail();
  flag = value == 1;
}
void Get(Decoder& in, Payload& payload) { payload = Payload(std::string(in.Bytes())); }
// Values 1..last are known. (All enums of messages are numbered so, without gaps.)
template <class Enum>
void GetEnum(Decoder& in, Enum& value, Enum last) {
  const std::uint8_t number = in.U8();
  if (number < 1 || number > static_cast<std::uint8_t>(last)) return in.Fail();
  value = static_cast<Enum>(number);
}
void Get(Decoder& in, VoteKind& kind) { GetEnum(in, kind, VoteKind::kSurvivorVote); }
void Get(Decoder& in, ForwardVerdict& verdict) { GetEnum(in, verdict, ForwardVerdict::kNoSpace); }
void Get(Decoder& in, StateStatus& status) { GetEnum(in, status, StateStatus::kNotRebuilt); }
void Get(Decoder& in, EntryKind& kind) { GetEnum(in, kind, EntryKind::kLate); }

// The top bit of a reply's kind or verdict says that its sender is recovering. The next one says that
// it waits, from version 8 on.
constexpr std::uint8_t kFromRecovering = 0x80;
constexpr std::uint8_t kFromWaiting = 0x40;
template <class Enum, class Reply>
struct Flagged {
  Enum& value;
  Reply& reply;
  std::remove_const_t<Enum> last;
};
template <class Enum, class Reply>
Flagged<Enum, Reply> WithFlags(Enum& value, Reply& reply, std::remove_const_t<Enum> last) {
  return {value, reply, last};
}
template <class Enum, class Reply>
void Put(WireEncoder& out, Flagged<Enum, Reply> field) {
  out.U8(static_cast<std::uint8_t>(static_cast<std::uint8_t>(field.value) |
                                   (field.reply.is_recovering ? kFromRecovering : 0) |
                                   (field.reply.is_waiting ? kFromWaiting : 0)));
}
template <class Enum, class Reply>
void Get(Decoder& in, Flagged<Enum, Reply> field) {
  const std::uint8_t byte = in.U8();
  const int number = byte & ~(kFromRecovering | kFromWaiting);
  if (number < 1 || number > static_cast<int>(field.last)) return in.Fail();
  field.value = static_cast<Enum>(number);
  field.reply.is_recovering = (byte & kFromRecovering) != 0;
  field.reply.is_waiting = (byte & kFromWaiting) != 0;
}

// 0 = no reason. A reason's place in the list is on the wire: new ones go to its end.
void Put(WireEncoder& out, DropReason reason) {
  const bool none = reason == DropReason::kCount_;
  out.U8(none ? std::uint8_t{0} : static_cast<std::uint8_t>(static_cast<std::uint8_t>(reason) + 1));
}
void Get(Decoder& in, DropReason& reason) {
  const std::uint8_t number = in.U8();
  if (number > static_cast<std::uint8_t>(DropReason::kCount_)) return in.Fail();
  reason = number == 0 ? DropReason::kCount_ : static_cast<DropReason>(number - 1);
}

void Put(WireEncoder& out, std::uint64_t number) { out.Varint(number); }
void Get(Decoder& in, std::uint64_t& number) { number = in.Varint(); }
void Put(WireEncoder& out, Digest digest) { out.U64(digest.value); }
void Get(Decoder& in, Digest& digest) { digest.value = in.U64(); }
void Put(WireEncoder& out, WriterId writer) { Encode(writer, out); }
void Get(Decoder& in, WriterId& writer) { writer = DecodeWriter(in); }
void Put(WireEncoder& out, const VersionVector& vector) { Encode(vector, out); }
void Get(Decoder& in, VersionVector& vector) { vector = DecodeVector(in); }

// Defines `Put` and `Get` for a type that is encoded as these fields of `m`, in this order.
#define QUORATE_WIRE_FIELDS(Type, ...)                                       \
  void Put(WireEncoder& out, const Type& m) {                                \
    [&out](const auto&... fields) { (Put(out, fields), ...); }(__VA_ARGS__); \
  }                                                                          \
  void Get(Decoder& in, Type& m) {                                           \
    [&in](auto&&... fields) { (Get(in, fields), ...); }(__VA_ARGS__);        \
  }

QUORATE_WIRE_FIELDS(EntryId, m.index, m.term)
QUORATE_WIRE_FIELDS(SnapshotName, m.entry, m.generation, m.boot, m.merged)

// ---- what messages hold lists of ---------------------------------------------------------------------

void Put(WireEncoder& out, const Entry& entry) {
  EncodeEntryHead(entry, out);
  out.Add(entry.payload);
}
void Get(Decoder& in, Entry& entry) {
  entry = DecodeEntry(in);
  if (entry.kind == EntryKind::kCollect && !DecodeCollect(entry.payload.bytes())) in.Fail();
  if (entry.kind == EntryKind::kRelease && !DecodeRelease(entry.payload.bytes())) in.Fail();
  if (entry.kind == EntryKind::kStrip && !DecodeStrip(entry.payload.bytes())) in.Fail();
  if (entry.kind == EntryKind::kExpire && !DecodeExpire(entry.payload.bytes())) in.Fail();
  if (entry.kind == EntryKind::kSwitchMode && !DecodeSwitchMode(entry.payload.bytes())) in.Fail();
  if (entry.kind == EntryKind::kSwitchStep && !DecodeSwitchStep(entry.payload.bytes())) in.Fail();
  if (entry.kind == EntryKind::kSetQuota && !DecodeSetQuota(entry.payload.bytes())) in.Fail();
  if (entry.kind == EntryKind::kClusterVersion && !DecodeClusterVersion(entry.payload.bytes()))
    in.Fail();
  // The receiver acts on a configuration as soon as it is appended: it must not be a broken one.
  if (entry.kind != EntryKind::kConfiguration) return;
  const absl::StatusOr<Configuration> configuration = DecodeConfiguration(entry.payload.bytes());
  if (!configuration.ok() || !configuration->IsValid()) in.Fail();
}
// Flags in the byte of a boolean. The fourth may be set from cluster version 8 on.
void PutFlags(WireEncoder& out, std::same_as<bool> auto... flags) {
  unsigned byte = 0;
  unsigned bit = 0;
  ((byte |= (flags ? 1U : 0U) << bit++), ...);
  out.U8(static_cast<std::uint8_t>(byte));
}
void GetFlags(Decoder& in, std::same_as<bool> auto&... flags) {
  unsigned byte = in.U8();
  ((flags = (byte & 1U) != 0, byte >>= 1U), ...);
  if (byte != 0) in.Fail();
}
void Put(WireEncoder& out, const HeartbeatItem& item) {
  Put(out, item.group);
  Put(out, item.term);
  Put(out, item.counter);
  Put(out, item.commit);
  PutFlags(out, item.sleeps, item.lacks_space, item.ends_recovery);
}
void Get(Decoder& in, HeartbeatItem& item) {
  Get(in, item.group);
  Get(in, item.term);
  Get(in, item.counter);
  Get(in, item.commit);
  GetFlags(in, item.sleeps, item.lacks_space, item.ends_recovery);
}
void Put(WireEncoder& out, const HeartbeatReplyItem& item) {
  Put(out, item.group);
  Put(out, item.term);
  Put(out, item.counter);
  Put(out, item.follows);
  PutFlags(out, item.rests, item.lacks_space, item.is_recovering, item.is_waiting);
}
void Get(Decoder& in, HeartbeatReplyItem& item) {
  Get(in, item.group);
  Get(in, item.term);
  Get(in, item.counter);
  Get(in, item.follows);
  GetFlags(in, item.rests, item.lacks_space, item.is_recovering, item.is_waiting);
}
QUORATE_WIRE_FIELDS(ForwardedRequest, m.id, m.kind, m.payload)
QUORATE_WIRE_FIELDS(ForwardedOutcome, m.id, m.verdict, m.index, m.result)
QUORATE_WIRE_FIELDS(OriginPlace, m.seq, m.stamp, m.chain)
QUORATE_WIRE_FIELDS(OriginEntry, m.stamp, m.payload)

constexpr std::uint32_t kHeldHasBoot = 0xffff'ffff;  // in place of the era, which then follows
void Put(WireEncoder& out, const RemovalNotice::Held& held) {
  Put(out, held.group);
  if (held.boot != BootId() || held.era == kHeldHasBoot) {
    out.U32(kHeldHasBoot);
    Put(out, held.boot);
  }
  out.U32(held.era);
  Put(out, held.writes);
}
void Get(Decoder& in, RemovalNotice::Held& held) {
  Get(in, held.group);
  held.era = in.U32();
  if (held.era == kHeldHasBoot) {
    Get(in, held.boot);
    held.era = in.U32();
    if (held.boot == BootId() && held.era != kHeldHasBoot) in.Fail();
  }
  Get(in, held.writes);
}

template <class List>
void PutList(WireEncoder& out, const List& list) {
  out.Varint(list.size());
  for (const auto& item : list) Put(out, item);
}
// `least_bytes`: what an item takes at least, so that a lying count is refused before it is reserved for.
template <class List>
void GetList(Decoder& in, List& list, std::size_t least_bytes) {
  const std::uint64_t count = in.CountOf(least_bytes);
  if (!in.ok()) return;
  list.reserve(count);
  for (std::uint64_t i = 0; i < count && in.ok(); ++i) Get(in, list.emplace_back());
}

// ---- messages, in the order of the list -------------------------------------------------------------

QUORATE_WIRE_FIELDS(VoteRequest, m.term, m.kind, m.proposed, m.campaign, m.last)
QUORATE_WIRE_FIELDS(VoteReply, m.term, WithFlags(m.kind, m, VoteKind::kSurvivorVote), m.proposed,
                    m.campaign, m.granted, m.reason)

void Put(WireEncoder& out, const AppendRequest& m) {
  Put(out, m.term);
  Put(out, m.prev);
  Put(out, m.commit);
  PutList(out, m.entries);
}
void Get(Decoder& in, AppendRequest& m) {
  Get(in, m.term);
  Get(in, m.prev);
  Get(in, m.commit);
  GetList(in, m.entries, kLeastEntryBytes);
}

QUORATE_WIRE_FIELDS(AppendReply, m.term, WithFlags(m.verdict, m, AppendVerdict::kNoSpace), m.match,
                    m.prev, m.hint)
QUORATE_WIRE_FIELDS(CommitNotice, m.term, m.entry)

void Put(WireEncoder& out, const Heartbeat& m) {
  PutList(out, m.items);
  out.Varint(m.asleep);
}
void Get(Decoder& in, Heartbeat& m) {
  GetList(in, m.items, 6);
  m.asleep = in.Varint();
}

void Put(WireEncoder& out, const HeartbeatReply& m) {
  PutList(out, m.items);
  out.Varint(m.asleep);
  Put(out, m.agrees);
}
void Get(Decoder& in, HeartbeatReply& m) {
  GetList(in, m.items, 5);
  m.asleep = in.Varint();
  Get(in, m.agrees);
}

void Put(WireEncoder& out, const SnapshotChunk& m) {
  Put(out, m.term);
  Put(out, m.name);
  out.Varint(m.number);
  Put(out, m.last);
  Put(out, m.rows);
  Put(out, m.configuration_index);
  EncodeConfiguration(m.configuration, out);
  Encode(m.mode, out);
  Put(out, m.rows_of);
}
void Get(Decoder& in, SnapshotChunk& m) {
  Get(in, m.term);
  Get(in, m.name);
  m.number = in.Varint();
  Get(in, m.last);
  Get(in, m.rows);
  Get(in, m.configuration_index);
  m.configuration = DecodeConfiguration(in);
  if (!m.configuration.IsValid()) in.Fail();
  m.mode = DecodeModeState(in);
  Get(in, m.rows_of);
}

QUORATE_WIRE_FIELDS(SnapshotReply, m.term, m.name,
                    WithFlags(m.verdict, m, SnapshotVerdict::kNeedsAfterLoss), m.next, m.match)
QUORATE_WIRE_FIELDS(TimeoutNow, m.term)
QUORATE_WIRE_FIELDS(ReadIndexRequest, m.term, m.id)
QUORATE_WIRE_FIELDS(ReadIndexReply, m.term, m.id, m.confirmed, m.index)
QUORATE_WIRE_FIELDS(DigestReport, m.index, m.digest, m.witness, m.wants_reply)

void Put(WireEncoder& out, const DiskNotice& m) {
  Put(out, m.condition);
  out.Varint(static_cast<std::uint64_t>(m.sync_time.ns));
}
void Get(Decoder& in, DiskNotice& m) {
  constexpr std::uint64_t kMaxNs = std::uint64_t{1} << 56;  // so that it can be multiplied
  GetEnum(in, m.condition, DiskCondition::kStalled);
  const std::uint64_t ns = in.Varint();
  if (ns > kMaxNs) return in.Fail();
  m.sync_time.ns = static_cast<std::int64_t>(ns);
}

void Put(WireEncoder& out, const RemovalNotice& m) { PutList(out, m.held); }
void Get(Decoder& in, RemovalNotice& m) { GetList(in, m.held, 6); }

QUORATE_WIRE_FIELDS(ConflictsRequest, m.id, m.query)
QUORATE_WIRE_FIELDS(ConflictsReply, m.id, m.report)
QUORATE_WIRE_FIELDS(InspectRequest, m.id)
QUORATE_WIRE_FIELDS(AdapterNotice, m.bytes)
QUORATE_WIRE_FIELDS(VersionNotice, m.supported)
QUORATE_WIRE_FIELDS(TransferRequest, m.target)
void Put(WireEncoder& out, const InspectReply& m) {
  Put(out, m.id);
  Put(out, m.inspection);
}
void Get(Decoder& in, InspectReply& m) {
  Get(in, m.id);
  Get(in, m.inspection);
  if (!m.inspection.empty() && !DecodeInspection(m.inspection.bytes())) in.Fail();
}

void Put(WireEncoder& out, const Forward& m) {
  Put(out, m.term);
  PutList(out, m.requests);
}
void Get(Decoder& in, Forward& m) {
  Get(in, m.term);
  GetList(in, m.requests, 3);
}

void Put(WireEncoder& out, const ForwardReply& m) {
  Put(out, m.term);
  PutList(out, m.outcomes);
}
void Get(Decoder& in, ForwardReply& m) {
  Get(in, m.term);
  GetList(in, m.outcomes, 4);
}

// ---- what replicas of an eventual era say -----------------------------------------------------------

void Put(WireEncoder& out, const LogPosition& at) {
  out.U32(at.era);
  Put(out, at.origin);
  out.Varint(at.number);
  Put(out, at.term);
}
void Get(Decoder& in, LogPosition& at) {
  at.era = in.U32();
  Get(in, at.origin);
  at.number = in.Varint();
  Get(in, at.term);
}
QUORATE_WIRE_FIELDS(RepairRequest, m.wanted)
QUORATE_WIRE_FIELDS(OriginRequest, m.retired)
QUORATE_WIRE_FIELDS(RowsRequest, m.id, m.range)
QUORATE_WIRE_FIELDS(RowsReply, m.id, m.status, m.witness, m.bytes)
void Put(WireEncoder& out, const RepairReply& m) {
  Put(out, m.wanted);
  Put(out, m.verdict);
  Put(out, m.sender_term);
  out.Varint(m.in_state);
  PutList(out, m.batch.entries);
  Put(out, m.batch.before);
  PutList(out, m.batch.origin_entries);
}
void Get(Decoder& in, RepairReply& m) {
  Get(in, m.wanted);
  GetEnum(in, m.verdict, RepairVerdict::kAbsent);
  Get(in, m.sender_term);
  m.in_state = in.Varint();
  GetList(in, m.batch.entries, kLeastEntryBytes);
  Get(in, m.batch.before);
  GetList(in, m.batch.origin_entries, 2);
}

void Put(WireEncoder& out, const EraEntries& m) {
  Put(out, m.origin);
  Put(out, m.before);
  PutList(out, m.entries);
  Put(out, m.oldest);
}
void Get(Decoder& in, EraEntries& m) {
  Get(in, m.origin);
  Get(in, m.before);
  GetList(in, m.entries, 2);
  Get(in, m.oldest);
}
QUORATE_WIRE_FIELDS(MemberProgress, m.member, m.origin, m.held, m.oldest_missing)
EraTag TagOf(const EraHave& m) {
  if (!m.progress.empty()) return EraTag::kHaveWithProgress;
  if (!m.tips.empty()) return EraTag::kHaveWithTips;
  return m.refresh_floor ? EraTag::kHaveWithFloor : EraTag::kHave;
}
void Put(WireEncoder& out, const EraHave& m) {
  Encode(m.have, out);
  Put(out, m.gap);
  out.Varint(m.round);
  Put(out, m.fence);
  Put(out, m.still);
  out.U64(m.rows.value);
  Put(out, m.spoiled);
  Put(out, m.rows_of);
  Put(out, m.applied);
  out.Varint(m.members);
  if (!m.progress.empty()) out.Varint(m.progress.size());
  for (const MemberProgress& progress : m.progress) Put(out, progress);
  if (TagOf(m) >= EraTag::kHaveWithTips) {
    out.U8(0);  // reserved
    out.Varint(m.tips.size());
    for (const OriginTip& tip : m.tips) {
      Put(out, tip.origin);
      Put(out, tip.last);
      out.U8(0);  // reserved
    }
    Put(out, m.refresh_floor.has_value());
  }
  if (m.refresh_floor) Encode(*m.refresh_floor, out);
}
void GetTips(Decoder& in, EraHave& m) {
  constexpr std::size_t kLeastTipBytes = 4;
  if (in.U8() != 0) in.Fail();
  m.tips.resize(in.CountOf(kLeastTipBytes));
  for (OriginTip& tip : m.tips) {
    Get(in, tip.origin);
    Get(in, tip.last);
    if (in.U8() != 0 || tip.last.seq == OriginSeq()) in.Fail();
  }
  bool has_floor = false;
  Get(in, has_floor);
  if (has_floor) m.refresh_floor = DecodeVector(in);
  if (TagOf(m) < EraTag::kHaveWithTips) in.Fail();
}
void GetProgress(Decoder& in, EraHave& m) {
  constexpr std::size_t kLeastProgressBytes = 4;
  m.progress.resize(in.CountOf(kLeastProgressBytes));
  for (MemberProgress& progress : m.progress) Get(in, progress);
  if (m.progress.empty()) in.Fail();
}
void Get(Decoder& in, EraHave& m) {
  m.have = DecodeVector(in);
  Get(in, m.gap);
  m.round = in.Varint();
  Get(in, m.fence);
  Get(in, m.still);
  m.rows = Digest{in.U64()};
  Get(in, m.spoiled);
  Get(in, m.rows_of);
  Get(in, m.applied);
  m.members = in.Varint();
}
QUORATE_WIRE_FIELDS(EraPull, m.have)
QUORATE_WIRE_FIELDS(EraAsk, m.round)

void Put(WireEncoder& out, const EraGossip& m) {
  out.Varint(m.era);
  const auto tagged = [&](EraTag tag, const auto& message) {
    Put(out, tag);
    Put(out, message);
  };
  std::visit(Match{
                 [&](const EraEntries& e) { tagged(EraTag::kEntries, e); },
                 [&](const EraHave& h) {
                   if (h.writer != WriterId()) {
                     tagged(h.is_provisional ? EraTag::kProvisionalHave : EraTag::kHaveWithWriter,
                            h.writer);
                     Put(out, h.writers);
                   }
                   tagged(TagOf(h), h);
                 },
                 [&](const EraPull& p) { tagged(EraTag::kPull, p); },
                 [&](const EraAsk& a) { tagged(EraTag::kAsk, a); },
                 [&](const EraEnded&) { Put(out, EraTag::kEnded); },
             },
             m.message);
}
void GetEraMessage(Decoder& in, EraTag tag, EraGossip& m) {
  switch (tag) {
    case EraTag::kHaveWithWriter:
    case EraTag::kProvisionalHave:
      break;
    case EraTag::kEntries:
      return Get(in, m.message.emplace<EraEntries>());
    case EraTag::kHave:
      return Get(in, m.message.emplace<EraHave>());
    case EraTag::kHaveWithFloor:
      Get(in, m.message.emplace<EraHave>());
      std::get<EraHave>(m.message).refresh_floor = DecodeVector(in);
      return;
    case EraTag::kHaveWithTips:
      Get(in, m.message.emplace<EraHave>());
      return GetTips(in, std::get<EraHave>(m.message));
    case EraTag::kHaveWithProgress:
      Get(in, m.message.emplace<EraHave>());
      GetProgress(in, std::get<EraHave>(m.message));
      return GetTips(in, std::get<EraHave>(m.message));
    case EraTag::kPull:
      return Get(in, m.message.emplace<EraPull>());
    case EraTag::kAsk:
      return Get(in, m.message.emplace<EraAsk>());
    case EraTag::kEnded:
      m.message = EraEnded{};
      return;
  }
  in.Fail();
}
void Get(Decoder& in, EraGossip& m) {
  const std::uint64_t era = in.Varint();
  if (era > std::numeric_limits<std::uint32_t>::max()) return in.Fail();
  m.era = static_cast<std::uint32_t>(era);
  const auto tag = static_cast<EraTag>(in.U8());
  if (tag != EraTag::kHaveWithWriter && tag != EraTag::kProvisionalHave)
    return GetEraMessage(in, tag, m);
  const WriterId writer = DecodeWriter(in);
  const Digest writers{in.U64()};
  GetEraMessage(in, static_cast<EraTag>(in.U8()), m);
  auto* const report = std::get_if<EraHave>(&m.message);
  if (report == nullptr || writer == WriterId()) return in.Fail();
  report->writer = writer;
  report->writers = writers;
  report->is_provisional = tag == EraTag::kProvisionalHave;
}

void Put(WireEncoder& out, WallTime wall) { out.U64(static_cast<std::uint64_t>(wall.ns)); }
void Get(Decoder& in, WallTime& wall) {
  wall.ns = static_cast<std::int64_t>(in.U64());
  constexpr std::int64_t kMost = std::int64_t{1} << 62;  // so that times can be subtracted
  if (wall.ns > kMost || wall.ns < -kMost) in.Fail();
}
void Put(WireEncoder& out, MonoTime time) { Put(out, WallTime{time.ns}); }
void Get(Decoder& in, MonoTime& time) {
  WallTime bounded;
  Get(in, bounded);
  time.ns = bounded.ns;
}
constexpr int kNoticeHasAgreed = 1;
constexpr int kNoticeHasTiming = 2;
void Put(WireEncoder& out, const ClockNotice& m) {
  Put(out, m.wall);
  out.U8(static_cast<std::uint8_t>((m.agreed ? kNoticeHasAgreed : 0) |
                                   (m.timing ? kNoticeHasTiming : 0)));
  if (m.agreed) Put(out, *m.agreed);
  if (!m.timing) return;
  Put(out, m.timing->sent);
  Put(out, m.timing->echo.has_value());
  if (m.timing->echo) Put(out, *m.timing->echo);
}
void Get(Decoder& in, ClockNotice& m) {
  Get(in, m.wall);
  const int flags = in.U8();
  if (flags > (kNoticeHasAgreed | kNoticeHasTiming)) return in.Fail();
  if ((flags & kNoticeHasAgreed) != 0) Get(in, m.agreed.emplace());
  if ((flags & kNoticeHasTiming) == 0) return;
  NoticeTiming& timing = m.timing.emplace();
  bool has_echo = false;
  Get(in, timing.sent);
  Get(in, has_echo);
  if (has_echo) Get(in, timing.echo.emplace());
}

#undef QUORATE_WIRE_FIELDS

// ---- the list ---------------------------------------------------------------------------------------

// Makes `message` an empty one of the kind that `tag` names and reads it. False: no such kind.
template <class... Tags>
bool GetTagged(Decoder& in, std::uint8_t tag, Message& message,
               const std::tuple<Tags...>& /*tags*/) {
  return ((tag == Tags::kNumber && (Get(in, message.emplace<typename Tags::Type>()), true)) || ...);
}

bool ConcernsEveryGroup(const Message& message) {
  return std::holds_alternative<Heartbeat>(message) ||
         std::holds_alternative<HeartbeatReply>(message) ||
         std::holds_alternative<ClockNotice>(message) ||
         std::holds_alternative<AdapterNotice>(message) ||
         std::holds_alternative<DiskNotice>(message) ||
         std::holds_alternative<RemovalNotice>(message) ||
         std::holds_alternative<VersionNotice>(message);
}

absl::Status Read(Decoder& in, PeerMessage& message) {
  Get(in, message.group);
  const std::uint8_t tag = in.U8();
  if (!in.ok()) return absl::InvalidArgumentError("peer message is truncated within its header");
  if (message.group == kVersionNoticeGroup && tag == kMessageTag<VersionNotice>) {
    message.group = kEveryGroup;
    Get(in, message.message.emplace<VersionNotice>());
  } else if (!GetTagged(in, tag, message.message, MessageTags())) {
    return absl::InvalidArgumentError(absl::StrCat("peer message of unknown kind ", tag));
  }
  if (!in.ok())
    return absl::InvalidArgumentError(absl::StrCat("malformed peer message of kind ", tag));
  if (ConcernsEveryGroup(message.message) != (message.group == kEveryGroup)) {
    return absl::InvalidArgumentError(
        absl::StrCat("peer message of kind ", tag, " for group ", message.group.value()));
  }
  return absl::OkStatus();
}

// In here `Put` is the functions above, and not the command.
void Write(WireEncoder& out, const PeerMessage& message) {
  const bool is_version = std::holds_alternative<VersionNotice>(message.message);
  Put(out, is_version ? kVersionNoticeGroup : message.group);
  const auto put = [&out]<class M>(const M& m) {
    static_assert(kMessageTag<M> != 0);
    out.U8(kMessageTag<M>);
    Put(out, m);
  };
  std::visit(put, message.message);
}

template <class List>
std::size_t PayloadBytes(const List& list) {
  std::size_t bytes = 0;
  for (const auto& item : list) bytes += item.payload.size() + 8;
  return bytes;
}

}  // namespace

void EncodePeerMessage(const PeerMessage& message, std::string& out,
                       std::vector<LeftOutPayload>* left_out) {
  WireEncoder encoder(out, left_out);
  Write(encoder, message);
}

absl::StatusOr<PeerMessage> DecodePeerMessage(std::string_view bytes) {
  Decoder decoder(bytes);
  PeerMessage message{GroupId{}, TimeoutNow{}};
  const absl::Status status = Read(decoder, message);
  if (!status.ok()) return status;
  if (!decoder.done()) {
    return absl::InvalidArgumentError(absl::StrCat(decoder.left(), " bytes after a peer message"));
  }
  return message;
}

void EncodePeerMessages(std::span<const PeerMessage> messages, std::string& out) {
  REQUIRE(messages.size() <= kMaxMessagesInList);
  for (const PeerMessage& message : messages) EncodePeerMessage(message, out);
}

absl::StatusOr<std::vector<PeerMessage>> DecodePeerMessages(std::string_view bytes) {
  Decoder decoder(bytes);
  std::vector<PeerMessage> messages;
  while (decoder.left() > 0) {
    if (messages.size() == kMaxMessagesInList) {
      return absl::InvalidArgumentError(
          absl::StrCat("more than ", kMaxMessagesInList, " peer messages"));
    }
    const absl::Status status =
        Read(decoder, messages.emplace_back(PeerMessage{GroupId{}, TimeoutNow{}}));
    if (!status.ok()) return status;
  }
  return messages;
}

std::size_t ApproximateBytes(const PeerMessage& message) {
  constexpr std::size_t kFlat = 24;
  return kFlat + std::visit(Match{
                                [](const VoteRequest&) { return std::size_t{0}; },
                                [](const VoteReply&) { return std::size_t{0}; },
                                [](const AppendRequest& m) { return PayloadBytes(m.entries); },
                                [](const AppendReply&) { return std::size_t{0}; },
                                [](const CommitNotice&) { return std::size_t{0}; },
                                [](const Heartbeat& m) { return m.items.size() * 12; },
                                [](const HeartbeatReply& m) { return m.items.size() * 10; },
                                [](const SnapshotChunk& m) { return m.rows.size() + 40; },
                                [](const SnapshotReply&) { return std::size_t{0}; },
                                [](const TimeoutNow&) { return std::size_t{0}; },
                                [](const ReadIndexRequest&) { return std::size_t{0}; },
                                [](const ReadIndexReply&) { return std::size_t{0}; },
                                [](const Forward& m) { return PayloadBytes(m.requests); },
                                [](const ForwardReply& m) {
                                  std::size_t bytes = 0;
                                  for (const ForwardedOutcome& o : m.outcomes)
                                    bytes += o.result.size() + 12;
                                  return bytes;
                                },
                                [](const EraGossip& m) {
                                  const auto* entries = std::get_if<EraEntries>(&m.message);
                                  return entries == nullptr ? std::size_t{24}
                                                            : PayloadBytes(entries->entries) + 24;
                                },
                                [](const ClockNotice&) { return std::size_t{0}; },
                                [](const InspectRequest&) { return std::size_t{0}; },
                                [](const InspectReply& m) { return m.inspection.size(); },
                                [](const VersionNotice&) { return std::size_t{0}; },
                                [](const TransferRequest&) { return std::size_t{0}; },
                                [](const AdapterNotice& m) { return m.bytes.size(); },
                                [](const DigestReport&) { return std::size_t{0}; },
                                [](const DiskNotice&) { return std::size_t{0}; },
                                [](const RemovalNotice& m) { return m.held.size() * 10; },
                                [](const RepairRequest&) { return std::size_t{0}; },
                                [](const OriginRequest&) { return std::size_t{0}; },
                                [](const RowsRequest& m) { return m.range.size(); },
                                [](const ConflictsRequest& m) { return m.query.size(); },
                                [](const ConflictsReply& m) { return m.report.size(); },
                                [](const RowsReply& m) { return m.bytes.size(); },
                                [](const RepairReply& m) {
                                  return PayloadBytes(m.batch.entries) +
                                         PayloadBytes(m.batch.origin_entries) + 48;
                                },
                            },
                            message.message);
}

}  // namespace quorate
