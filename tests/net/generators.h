// tests/net/generators.h — random peer messages and frames of every kind, for rapidcheck.
//
// Model: numbers are drawn from a small range (so that they collide), from the whole range, and from the
//   edges of their encoding; lists are short; configurations are valid. `NumberOfMessageKinds` and
//   `MessageOfKind` let a test walk through every kind, so that none is reached by luck only.
#pragma once
#include <rapidcheck.h>

#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "engine/base/check.h"
#include "engine/eventual/collect.h"
#include "engine/inspection.h"
#include "engine/kv/expire.h"
#include "engine/mode/switch.h"
#include "engine/raft/message.h"
#include "engine/rows/quota.h"
#include "net/peer/frame.h"

namespace quorate::testing {

inline std::uint64_t AnyU64() {
  return *rc::gen::weightedOneOf<std::uint64_t>(
      {{5, rc::gen::inRange<std::uint64_t>(0, 5)},
       {2, rc::gen::arbitrary<std::uint64_t>()},
       {2, rc::gen::element<std::uint64_t>(127, 128, 16383, 16384, 0xffff'ffffu, 0x1'0000'0000u,
                                           std::numeric_limits<std::uint64_t>::max())}});
}

template <class Number>
Number Any() {
  return Number(static_cast<typename Number::rep>(AnyU64()));  // cut off for the short ones
}

inline bool AnyFlag() { return *rc::gen::arbitrary<bool>(); }

template <class Enum>
Enum AnyEnum(Enum first, Enum last) {
  return static_cast<Enum>(
      *rc::gen::inRange<int>(static_cast<int>(first), static_cast<int>(last) + 1));
}

inline std::size_t AnySize(std::size_t most) { return *rc::gen::inRange<std::size_t>(0, most + 1); }

inline Payload AnyPayload() {
  return Payload(*rc::gen::weightedOneOf<std::string>(
      {{6, rc::gen::arbitrary<std::string>()},
       {1, rc::gen::map(rc::gen::inRange<std::size_t>(0, 600),
                        [](std::size_t size) { return std::string(size, 'x'); })}}));
}

inline EntryId AnyEntryId() { return {Any<Index>(), Any<Term>()}; }

inline Configuration AnyConfiguration() {
  Configuration configuration;
  Insert(configuration.incoming, NodeId(*rc::gen::inRange<std::uint32_t>(1, 9)));
  const bool joint = AnyFlag();
  for (std::uint32_t number = 1; number < 9; ++number) {
    const NodeId node(number);
    const bool incoming = Contains(configuration.incoming, node) || AnyFlag();
    const bool outgoing = joint && AnyFlag();
    if (incoming) Insert(configuration.incoming, node);
    if (outgoing) Insert(configuration.outgoing, node);
    if (!incoming && !outgoing && AnyFlag()) Insert(configuration.learners, node);
    if (!incoming && outgoing && AnyFlag()) Insert(configuration.learners_next, node);
  }
  configuration.epoch = AnyU64();
  configuration.auto_leave = configuration.joint() && AnyFlag();
  return configuration;
}

inline WriterId AnyWriter() { return {Any<OriginId>(), AnyFlag() ? Any<BootId>() : BootId()}; }

inline VersionVector AnyVector() {
  VersionVector vector;
  for (std::size_t left = AnySize(4); left > 0; --left) vector.Raise(AnyWriter(), Any<OriginSeq>());
  if (AnyFlag())
    vector.Join(VersionVector(std::make_shared<SealedLogs>(SealedLogs{Any<Index>(), {}})));
  return vector;
}

inline ModeState AnyModeState() {
  return {AnyEnum(Mode::kStrong, Mode::kEventual),
          static_cast<std::uint32_t>(AnyU64()),
          static_cast<std::uint32_t>(AnyU64()),
          AnyEnum(Phase::kSteady, Phase::kDraining),
          Any<Index>(),
          Any<Index>(),
          AnyVector(),
          AnyEnum(GivenUp::kNot, GivenUp::kDiffers),
          Any<NodeId>()};
}

inline SwitchStep AnySwitchStep() {
  return {AnyEnum(StepKind::kFence, StepKind::kAbort), Any<Index>(),  AnyVector(),
          AnyEnum(GivenUp::kNot, GivenUp::kDiffers),   Any<NodeId>(), AnyU64()};
}

inline Entry AnyEntry() {
  const EntryKind kind = AnyEnum(EntryKind::kBarrier, EntryKind::kLate);
  if (kind == EntryKind::kStrip)
    return {Any<Term>(), kind, Payload(Encode(Strip{3, "12345678key"}))};
  if (kind == EntryKind::kClusterVersion)
    return {Any<Term>(), kind, Payload(EncodeClusterVersion(kClusterVersion2))};
  if (kind == EntryKind::kExpire) return {Any<Term>(), kind, Payload(Encode(Expire{AnyU64()}))};
  if (kind == EntryKind::kSetQuota)
    return {Any<Term>(), kind,
            Payload(Encode(SetQuota{{AnyU64(), AnyU64()}, static_cast<std::uint32_t>(AnyU64())}))};
  if (kind == EntryKind::kSwitchStep) return {Any<Term>(), kind, Payload(Encode(AnySwitchStep()))};
  if (kind == EntryKind::kSwitchMode)
    return {Any<Term>(), kind,
            Payload(Encode(SwitchMode{AnyEnum(Mode::kStrong, Mode::kEventual),
                                      static_cast<std::uint32_t>(AnyU64())}))};
  if (kind == EntryKind::kCollect)
    return {Any<Term>(), kind, Payload(Encode(Collect{3, Any<Stamp>(), AnyVector()}))};
  if (kind == EntryKind::kRelease)
    return {Any<Term>(), kind, Payload(Encode(Release{3, AnyVector()}))};
  if (kind != EntryKind::kConfiguration) return {Any<Term>(), kind, AnyPayload()};
  std::string bytes;
  Encode(AnyConfiguration(), bytes);
  return {Any<Term>(), kind, Payload(std::move(bytes))};
}

inline SnapshotName AnySnapshotName() {
  return {AnyEntryId(), Any<Generation>(), Any<BootNumber>(), AnyVector()};
}

inline VoteReply AnyVoteReply() {
  VoteReply reply{Any<Term>(), AnyEnum(VoteKind::kPreVote, VoteKind::kSurvivorVote), Any<Term>(),
                  Any<Campaign>()};
  reply.granted = AnyFlag();
  reply.is_recovering = AnyFlag();
  reply.is_waiting = AnyFlag();
  if (!reply.granted) reply.reason = AnyEnum(DropReason::kStaleTerm, DropReason::kMalformed);
  return reply;
}

inline AppendRequest AnyAppendRequest() {
  AppendRequest request{Any<Term>(), AnyEntryId(), Any<Index>(), {}};
  for (std::size_t left = AnySize(4); left > 0; --left) request.entries.push_back(AnyEntry());
  return request;
}

inline Heartbeat AnyHeartbeat() {
  Heartbeat heartbeat;
  for (std::size_t left = AnySize(4); left > 0; --left) {
    heartbeat.items.push_back({Any<GroupId>(), Any<Term>(), Any<ReadCounter>(), AnyEntryId(),
                               AnyFlag(), AnyFlag(), AnyFlag()});
  }
  heartbeat.asleep = AnyU64();
  return heartbeat;
}

inline HeartbeatReply AnyHeartbeatReply() {
  HeartbeatReply reply;
  for (std::size_t left = AnySize(4); left > 0; --left) {
    reply.items.push_back({Any<GroupId>(), Any<Term>(), Any<ReadCounter>(), AnyFlag(), AnyFlag(),
                           AnyFlag(), AnyFlag(), AnyFlag()});
  }
  reply.asleep = AnyU64();
  reply.agrees = AnyFlag();
  return reply;
}

inline SnapshotChunk AnySnapshotChunk() {
  return {Any<Term>(),  AnySnapshotName(),  AnyU64(),       AnyFlag(),    AnyPayload(),
          Any<Index>(), AnyConfiguration(), AnyModeState(), Any<NodeId>()};
}

inline Forward AnyForward() {
  Forward forward{Any<Term>(), {}};
  for (std::size_t left = AnySize(3); left > 0; --left) {
    forward.requests.push_back(
        {Any<RequestId>(), AnyEnum(EntryKind::kBarrier, EntryKind::kSwitchStep), AnyPayload()});
  }
  return forward;
}

inline ForwardReply AnyForwardReply() {
  ForwardReply reply{Any<Term>(), {}};
  for (std::size_t left = AnySize(3); left > 0; --left) {
    reply.outcomes.push_back({Any<RequestId>(),
                              AnyEnum(ForwardVerdict::kApplied, ForwardVerdict::kNoSpace),
                              Any<Index>(), AnyPayload()});
  }
  return reply;
}

inline LogPosition AnyLogPosition() {
  return {static_cast<std::uint32_t>(AnyU64()), AnyWriter(), AnyU64(), Any<Term>()};
}
inline OriginEntry AnyOriginEntry() { return {Any<Stamp>(), AnyPayload()}; }
inline OriginPlace AnyOriginPlace() { return {Any<OriginSeq>(), Any<Stamp>(), Digest{AnyU64()}}; }
inline std::optional<NoticeTiming> AnyNoticeTiming() {
  if (AnyFlag()) return std::nullopt;
  NoticeTiming timing{{static_cast<std::int64_t>(AnyU64() >> 2)}};
  if (AnyFlag()) timing.echo = MonoTime{static_cast<std::int64_t>(AnyU64() >> 2)};
  return timing;
}
inline EraGossip AnyGossip() {
  EraGossip gossip{static_cast<std::uint32_t>(AnyU64()), EraAsk{AnyU64()}};
  switch (AnySize(4)) {
    case 0: {
      EraEntries entries{AnyWriter(), AnyOriginPlace(), {}, AnyFlag()};
      for (std::size_t left = AnySize(3); left > 0; --left)
        entries.entries.push_back(AnyOriginEntry());
      gossip.message = std::move(entries);
      break;
    }
    case 1:
      gossip.message = EraHave{AnyVector(),      AnyFlag(),    AnyU64(),  Any<Index>(),  AnyFlag(),
                               Digest{AnyU64()}, Any<Index>(), AnyFlag(), Any<NodeId>(), AnyU64()};
      if (AnyFlag()) std::get<EraHave>(gossip.message).refresh_floor = AnyVector();
      if (AnyFlag()) {
        std::get<EraHave>(gossip.message).writer = {Any<OriginId>(), BootId(1 + AnySize(1000))};
        std::get<EraHave>(gossip.message).writers = Digest{AnyU64()};
        std::get<EraHave>(gossip.message).is_provisional = AnyFlag();
      }
      if (AnyFlag()) {
        std::get<EraHave>(gossip.message).progress = {
            {Any<NodeId>(), AnyWriter(), Any<OriginSeq>(), Any<Stamp>()}};
      }
      for (std::size_t left = AnySize(2); left > 0; --left) {
        const OriginPlace last{OriginSeq(1 + AnySize(1000)), Any<Stamp>(), Digest{AnyU64()}};
        std::get<EraHave>(gossip.message).tips.push_back({AnyWriter(), last});
      }
      break;
    case 2:
      gossip.message = EraPull{AnyVector()};
      break;
    case 3:
      gossip.message = EraEnded{};
      break;
    default:
      break;
  }
  return gossip;
}

inline Inspection AnyInspection() {
  Inspection inspection{.leader = Any<NodeId>(), .outlook = {.now = AnyModeState()}};
  for (std::size_t i = AnySize(3); i > 0; --i)
    inspection.outlook.blockers.push_back(
        {AnyEnum(GivenUp::kByOrder, kLastGivenUp), Any<NodeId>()});
  if (AnyFlag()) inspection.outlook.gives_up_in = Duration{static_cast<std::int64_t>(AnyU64())};
  inspection.outlook.round_trips = static_cast<unsigned>(AnySize(5));
  inspection.outlook.to_fetch = AnyU64();
  if (AnyFlag()) {
    inspection.outlook.voters = {NodeId(1), NodeId(2), NodeId(3)};
    inspection.outlook.now.absent = inspection.outlook.away = {NodeId(2)};
    inspection.outlook.debtors = {NodeId(3)};
    inspection.outlook.guards = {AnyFlag(), AnyFlag(), AnyFlag(), AnyFlag()};
  }
  if (!AnyFlag()) return inspection;
  EraFigures& figures = inspection.figures.emplace();
  for (std::size_t i = AnySize(3); i > 0; --i)
    figures.members.push_back(
        {Any<NodeId>(), AnyFlag(), AnyU64(), AnyU64(), {static_cast<std::int64_t>(AnyU64())}});
  figures.convergence_lag = {static_cast<std::int64_t>(AnyU64())};
  figures.keeps_waste = Any<NodeId>();
  for (std::size_t i = AnySize(2); i > 0; --i) figures.damaged.push_back(Any<NodeId>());
  return inspection;
}

inline constexpr std::size_t NumberOfMessageKinds() { return std::variant_size_v<Message>; }

// Requires: kind < NumberOfMessageKinds(). The kinds have the order of `Message`.
inline Message MessageOfKind(std::size_t kind) {
  static_assert(NumberOfMessageKinds() == 31, "draw the new kind of message too");
  switch (kind) {
    case 0:
      return VoteRequest{Any<Term>(), AnyEnum(VoteKind::kPreVote, VoteKind::kSurvivorVote),
                         Any<Term>(), Any<Campaign>(), AnyEntryId()};
    case 1:
      return AnyVoteReply();
    case 2:
      return AnyAppendRequest();
    case 3:
      return AppendReply{Any<Term>(),  AnyEnum(AppendVerdict::kAccepted, AppendVerdict::kNoSpace),
                         Any<Index>(), Any<Index>(),
                         AnyEntryId(), AnyFlag(),
                         AnyFlag()};
    case 4:
      return CommitNotice{Any<Term>(), AnyEntryId()};
    case 5:
      return AnyHeartbeat();
    case 6:
      return AnyHeartbeatReply();
    case 7:
      return AnySnapshotChunk();
    case 8:
      return SnapshotReply{Any<Term>(),
                           AnySnapshotName(),
                           AnyEnum(SnapshotVerdict::kWants, SnapshotVerdict::kNeedsAfterLoss),
                           AnyU64(),
                           Any<Index>(),
                           AnyFlag(),
                           AnyFlag()};
    case 9:
      return TimeoutNow{Any<Term>()};
    case 10:
      return ReadIndexRequest{Any<Term>(), AnyU64()};
    case 11:
      return ReadIndexReply{Any<Term>(), AnyU64(), AnyFlag(), Any<Index>()};
    case 12:
      return AnyForward();
    case 13:
      return AnyForwardReply();
    case 14:
      return AnyGossip();
    case 15:
      return ClockNotice{{static_cast<std::int64_t>(AnyU64() >> 2)},
                         AnyFlag()
                             ? std::optional(WallTime{static_cast<std::int64_t>(AnyU64() >> 2)})
                             : std::nullopt,
                         AnyNoticeTiming()};
    case 16:
      return InspectRequest{Any<RequestId>()};
    case 17:
      return InspectReply{Any<RequestId>(),
                          AnyFlag() ? Payload(Encode(AnyInspection())) : Payload()};
    case 18:
      return TransferRequest{Any<NodeId>()};
    case 19:
      return VersionNotice{Any<ClusterVersion>()};
    case 20:
      return DigestReport{Any<Index>(), Digest{AnyU64()}, Any<NodeId>(), AnyFlag()};
    case 21:
      return AdapterNotice{Payload(*rc::gen::arbitrary<std::string>())};
    case 22:
      return DiskNotice{AnyEnum(DiskCondition::kHealthy, DiskCondition::kStalled),
                        Duration{static_cast<std::int64_t>(AnyU64() >> 8)}};
    case 23: {
      RemovalNotice notice;
      for (std::size_t left = AnySize(3); left > 0; --left)
        notice.held.push_back(
            {Any<GroupId>(), static_cast<std::uint32_t>(AnyU64()), Any<OriginSeq>()});
      return notice;
    }
    case 24:
      return RepairRequest{AnyLogPosition()};
    case 25: {
      RepairReply reply{AnyLogPosition(), AnyEnum(RepairVerdict::kEntries, RepairVerdict::kAbsent),
                        Any<Term>(), AnyU64()};
      reply.batch.before = AnyOriginPlace();
      for (std::size_t left = AnySize(3); left > 0; --left)
        reply.batch.entries.push_back(AnyEntry());
      for (std::size_t left = AnySize(3); left > 0; --left)
        reply.batch.origin_entries.push_back(AnyOriginEntry());
      return reply;
    }
    case 26:
      return OriginRequest{Any<OriginId>()};
    case 27:
      return RowsRequest{AnyU64(), Payload(*rc::gen::arbitrary<std::string>())};
    case 28:
      return RowsReply{AnyU64(), AnyEnum(StateStatus::kInUse, StateStatus::kNotRebuilt),
                       Any<NodeId>(), Payload(*rc::gen::arbitrary<std::string>())};
    case 29:
      return ConflictsRequest{Any<RequestId>(), AnyPayload()};
    case 30:
      return ConflictsReply{Any<RequestId>(), AnyPayload()};
    default:
      UNREACHABLE("kind of message");
  }
}

// The group that a message of this kind may stand for.
inline PeerMessage PeerMessageOfKind(std::size_t kind) {
  Message message = MessageOfKind(kind);
  const bool of_every_group = std::holds_alternative<Heartbeat>(message) ||
                              std::holds_alternative<HeartbeatReply>(message) ||
                              std::holds_alternative<ClockNotice>(message) ||
                              std::holds_alternative<AdapterNotice>(message) ||
                              std::holds_alternative<DiskNotice>(message) ||
                              std::holds_alternative<RemovalNotice>(message) ||
                              std::holds_alternative<VersionNotice>(message);
  GroupId group = kEveryGroup;
  while (!of_every_group && group == kEveryGroup) {
    group = *rc::gen::element(GroupId(0), GroupId(1), GroupId(300), kSystemGroup);
  }
  return {group, std::move(message)};
}

inline rc::Gen<PeerMessage> PeerMessages() {
  return rc::gen::exec([] { return PeerMessageOfKind(AnySize(NumberOfMessageKinds() - 1)); });
}

inline ConnNumber AnyConn() { return {Any<Incarnation>(), Any<BootNumber>(), AnyU64()}; }

inline rc::Gen<Frame> Frames() {
  return rc::gen::exec([]() -> Frame {
    if (AnySize(3) == 0) {
      HelloFrame hello{Any<NodeId>(),
                       Any<NodeId>(),
                       AnyU64(),
                       static_cast<std::uint32_t>(AnyU64()),
                       AnyEnum(HelloKind::kAsk, HelloKind::kAnswer),
                       AnyConn(),
                       std::nullopt,
                       Any<BootNumber>()};
      if (AnyFlag()) {
        hello.seen = AnyConn();
        hello.seen_after = Any<BootNumber>();
      }
      if (hello.protocol >= kProtocolWithClusterId) hello.cluster_id = Any<ClusterId>();
      if (hello.protocol >= kProtocolVersion) hello.heard = {Any<BootNumber>(), Any<PersistSeq>()};
      if (hello.protocol >= kProtocolWithRestores)
        hello.restores = static_cast<std::uint32_t>(AnyU64());
      return hello;
    }
    BatchFrame batch{Any<NodeId>(), Any<NodeId>(), AnyConn(), AnyConn(), {}, Any<PersistSeq>()};
    for (std::size_t left = AnySize(5); left > 0; --left) batch.messages.push_back(*PeerMessages());
    return batch;
  });
}

}  // namespace quorate::testing
