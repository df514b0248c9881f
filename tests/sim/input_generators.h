// tests/sim/input_generators.h — random inputs, recovered states and effects of every kind, for rapidcheck.
//
// Model: as in tests/net/generators.h. A test walks through the kinds, so that none is reached by luck only.
#pragma once
#include <rapidcheck.h>

#include <cstddef>
#include <utility>
#include <variant>

#include "engine/effect.h"
#include "engine/input.h"
#include "engine/record.h"
#include "tests/net/generators.h"

namespace quorate::testing {

// At most `most` of what `make` makes.
template <class List, class Make>
List Some(std::size_t most, const Make& make) {
  List list;
  for (std::size_t left = AnySize(most); left > 0; --left) list.push_back(make());
  return list;
}

inline Duration AnyDuration() { return {static_cast<std::int64_t>(AnyU64())}; }
inline Watermark AnyWatermark() { return {Any<BootNumber>(), Any<PersistSeq>()}; }
inline EntryList AnyEntries() { return Some<EntryList>(4, AnyEntry); }

inline FrameReceived AnyFrameReceived() {
  return {Any<NodeId>(), Any<LinkSession>(),
          Some<std::vector<PeerMessage>>(4, [] { return *PeerMessages(); })};
}

inline Applied AnyApplied() {
  return {
      Any<GroupId>(), Any<Generation>(), AnyEntryId(),
      Some<std::vector<ApplyResult>>(3,
                                     [] {
                                       return ApplyResult{Any<Index>(), Any<Index>(), AnyPayload()};
                                     }),
      AnyFlag()};
}

inline Answered AnyAnswered() {
  return {Any<PortRequest>(),
          Any<GroupId>(),
          AnyEntryId(),
          Some<std::vector<QueryAnswer>>(3,
                                         [] {
                                           return QueryAnswer{Any<RequestId>(), AnyPayload()};
                                         }),
          AnyFlag(),
          AnyVector()};
}

inline std::vector<OriginEntry> AnyOriginEntries() {
  return Some<std::vector<OriginEntry>>(3, AnyOriginEntry);
}

inline WasteEnd AnyWasteEnd() {
  return {std::string(AnyPayload().bytes()), std::string(AnyPayload().bytes())};
}

inline MapFlushed AnyMapFlushed() {
  return {Any<PortRequest>(),
          Some<std::vector<FlushedGroup>>(
              3,
              [] {
                return FlushedGroup{Any<GroupId>(), Any<Generation>(), Any<Index>()};
              }),
          AnyFlag()};
}

inline ClientRequest AnyClientRequest() {
  return {Any<RequestId>(),
          Any<GroupId>(),
          AnyEnum(RequestKind::kWrite, RequestKind::kConflicts),
          Any<SessionId>(),
          Any<SessionSeq>(),
          AnyPayload(),
          AnyDuration(),
          Any<Copies>(),
          AnyEnum(ReadLevel::kLocal, ReadLevel::kQuorum),
          AnyPayload(),
          AnyFlag() ? std::nullopt : std::optional(AnyEnum(Mode::kStrong, Mode::kEventual)),
          static_cast<std::uint32_t>(AnyU64())};
}

inline ChangeConfiguration AnyChange() {
  return {
      Any<GroupId>(),
      Some<absl::InlinedVector<MemberChange, 4>>(
          5,
          [] {
            return MemberChange{AnyEnum(ChangeKind::kAddVoter, ChangeKind::kRemove), Any<NodeId>()};
          }),
      AnyEnum(Transition::kAuto, Transition::kJointImplicit), AnyU64()};
}

inline constexpr std::size_t kInputKinds = std::variant_size_v<Input>;

// Requires: kind < kInputKinds. The kinds have the order of `Input`.
inline Input InputOfKind(std::size_t kind) {
  static_assert(kInputKinds == 28, "draw the new kind of input too");
  switch (kind) {
    case 0:
      return LinkUp{Any<NodeId>(), Any<BootNumber>(), Any<LinkSession>()};
    case 1:
      return LinkDown{Any<NodeId>(), Any<LinkSession>()};
    case 2:
      return AnyFrameReceived();
    case 3:
      return Wakeup{};
    case 4:
      return Persisted{Any<PersistSeq>(), Microseconds(AnyFlag() ? 250 : 0)};
    case 5:
      return PersistFailed{Any<PersistSeq>()};
    case 6:
      return DiskSpace{AnyEnum(Space::kEnough, Space::kLow)};
    case 7:
      return LogRead{Any<PortRequest>(), Any<GroupId>(), Any<Index>(), AnyEntries(), AnyFlag()};
    case 8:
      return OriginRead{Any<PortRequest>(), Any<GroupId>(),   static_cast<std::uint32_t>(AnyU64()),
                        AnyWriter(),        AnyOriginPlace(), AnyOriginEntries(),
                        AnyFlag()};
    case 9:
      return AnyApplied();
    case 10:
      return AnyAnswered();
    case 11:
      return Prepared{Any<GroupId>(), static_cast<std::uint32_t>(AnyU64()),
                      Any<Stamp>(),   AnyPayload(),
                      AnyPayload(),   AnyFlag(),
                      AnyFlag()};
    case 12:
      return WasteFound{Any<GroupId>(), static_cast<std::uint32_t>(AnyU64()), Any<Stamp>(),
                        AnyWasteEnd(), AnyFlag()};
    case 13:
      return Merged{Any<GroupId>(),   static_cast<std::uint32_t>(AnyU64()),
                    AnyWriter(),      Any<OriginSeq>(),
                    AnyFlag(),        Any<Generation>(),
                    Digest{AnyU64()}, AnyU64()};
    case 14:
      return SnapshotOpened{Any<PortRequest>(), Any<GroupId>(), AnyEntryId(), Any<Generation>(),
                            AnyFlag(),          AnyModeState(), AnyVector()};
    case 15:
      return ChunkRead{Any<PortRequest>(), Any<GroupId>(), AnyU64(),
                       AnyPayload(),       AnyFlag(),      AnyFlag()};
    case 16:
      return ChunkInstalled{Any<PortRequest>(), Any<GroupId>(), AnyU64(), AnyFlag()};
    case 17:
      return AnyMapFlushed();
    case 18:
      return GenerationSwitched{Any<GroupId>(), Any<Generation>(), AnyEntryId(),
                                AnyFlag(),      AnyModeState(),    Digest{AnyU64()}};
    case 19:
      return ClientRequests{Some<std::vector<ClientRequest>>(3, AnyClientRequest)};
    case 20:
      return TransferLeadership{Any<GroupId>(), Any<NodeId>()};
    case 21:
      return AnyChange();
    case 22:
      return StateBacklog{AnyFlag()};
    case 23:
      return LogDamaged{};
    case 24:
      return StateDamaged{Any<GroupId>(), Any<Generation>()};
    case 25:
      return RebuildStepDone{Any<PortRequest>(), Any<GroupId>(),
                             AnyFlag(),          AnyFlag(),
                             AnyPayload(),       {AnyEntryId(), AnyModeState(), AnyVector()}};
    case 26:
      return OldDisk{Any<NodeId>(), AnyWatermark()};
    case 27:
      return ClearContradictions{};
    default:
      UNREACHABLE("kind of input");
  }
}

inline HardState AnyHardState() { return {Any<Term>(), Any<NodeId>(), AnyFlag()}; }

inline LogStart AnyLogStart() {
  return {Any<Generation>(), AnyEntryId(),   Any<Index>(), AnyConfiguration(),
          AnyPayload(),      AnyModeState(), Any<NodeId>()};
}

inline RecoveredGroup AnyRecoveredGroup() {
  return {Any<GroupId>(),
          AnyHardState(),
          AnyLogStart(),
          Any<Index>(),
          Some<std::vector<TermRun>>(3,
                                     [] {
                                       return TermRun{Any<Index>(), Any<Term>()};
                                     }),
          Some<std::vector<PlacedConfiguration>>(
              2,
              [] {
                return PlacedConfiguration{Any<Index>(), AnyConfiguration()};
              }),
          AnyEntryId(),
          Some<std::vector<RecoveredOrigin>>(2,
                                             [] {
                                               return RecoveredOrigin{
                                                   AnyWriter(),
                                                   AnyOriginPlace(),
                                                   AnyOriginPlace(),
                                                   Any<OriginSeq>(),
                                                   static_cast<std::uint32_t>(AnyU64()),
                                                   AnyFlag(),
                                                   AnyFlag()};
                                             }),
          AnyModeState(),
          Any<Index>(),
          Digest{AnyU64()}};
}

inline Recovered AnyRecovered() {
  return {{AnyU64(), Any<NodeId>(), Any<Incarnation>()},
          Any<BootNumber>(),
          Some<std::vector<RecoveredGroup>>(3, AnyRecoveredGroup),
          AnyU64(),
          AnyU64()};
}

inline constexpr std::size_t kRecordKinds = std::variant_size_v<LogRecord>;

inline LogRecord RecordOfKind(std::size_t kind) {
  static_assert(kRecordKinds == 17, "draw the new kind of record too");
  switch (kind) {
    case 0:
      return BootRecord{Any<BootNumber>()};
    case 1:
      return SetHardState{Any<GroupId>(), AnyHardState()};
    case 2:
      return TruncateSuffix{Any<GroupId>(), Any<Index>()};
    case 3:
      return AppendEntries{Any<GroupId>(), Any<Index>(), Some<std::vector<Entry>>(3, AnyEntry)};
    case 4:
      return DropPrefix{Any<GroupId>(), AnyLogStart()};
    case 5:
      return ResetLog{Any<GroupId>(), AnyLogStart()};
    case 6:
      return AppendOrigin{Any<GroupId>(), static_cast<std::uint32_t>(AnyU64()), AnyWriter(),
                          Any<OriginSeq>(), AnyOriginEntries()};
    case 7:
      return DropOriginPrefix{Any<GroupId>(),
                              static_cast<std::uint32_t>(AnyU64()),
                              AnyWriter(),
                              {Any<OriginSeq>(), Any<Stamp>(), Digest{AnyU64()}},
                              AnyFlag()};
    case 8:
      return DropGroup{Any<GroupId>()};
    case 9:
      return ActInMode{Any<GroupId>(), Any<Index>()};
    case 10:
      return DropEra{Any<GroupId>(), static_cast<std::uint32_t>(AnyU64())};
    case 11:
      return SetTimeFloor{AnyU64()};
    case 12:
      return MarkRemoved{};
    case 13:
      return RepairEntries{Any<GroupId>(), Any<Index>(), Some<std::vector<Entry>>(4, AnyEntry)};
    case 14:
      return RepairOrigin{Any<GroupId>(), static_cast<std::uint32_t>(AnyU64()), AnyWriter(),
                          AnyOriginPlace(), AnyOriginEntries()};
    case 15:
      return DeleteOrigin{Any<GroupId>(), static_cast<std::uint32_t>(AnyU64()), AnyWriter()};
    case 16:
      return SetPastBoots{Some<std::vector<Watermark>>(3, AnyWatermark)};
    default:
      UNREACHABLE("kind of record");
  }
}

inline Standing AnyStanding() {
  return {AnyEnum(Mode::kStrong, Mode::kEventual), static_cast<std::uint32_t>(AnyU64()),
          static_cast<std::uint32_t>(AnyU64())};
}
inline Outcome AnyOutcome() {
  return {AnyEnum(OutcomeKind::kDone, OutcomeKind::kUnknown),
          AnyEnum(Refusal::kNone, Refusal::kSwitching),
          Any<Index>(),
          AnyPayload(),
          AnyPayload(),
          AnyFlag(),
          AnyFlag() ? std::nullopt : std::optional(AnyStanding())};
}

inline rebuild::Operation AnyRebuildOperation() {
  const std::vector<rebuild::Operation> all = {rebuild::ReadRows{AnyPayload()},
                                               rebuild::Begin{AnyModeState()},
                                               rebuild::CopyRows{Any<Generation>()},
                                               rebuild::SetTarget{AnyPayload(), AnyFlag()},
                                               rebuild::Fill{AnyPayload()},
                                               rebuild::Replay{{AnyEntry()}},
                                               rebuild::Merge{AnyWriter(), {AnyOriginEntry()}},
                                               rebuild::Verify{},
                                               rebuild::Discard{},
                                               rebuild::TakeRows{AnyPayload()},
                                               rebuild::Rewind{AnyVector()}};
  return all[AnyU64() % all.size()];
}

inline constexpr std::size_t kEffectKinds = std::variant_size_v<Effect>;

// Requires: kind < kEffectKinds. The kinds have the order of `Effect`.
inline Effect EffectOfKind(std::size_t kind) {
  static_assert(kEffectKinds == 19, "draw the new kind of effect too");
  switch (kind) {
    case 0:
      return Persist{Any<PersistSeq>(), Some<std::vector<LogRecord>>(3, [] {
                       return RecordOfKind(AnySize(kRecordKinds - 1));
                     })};
    case 1:
      return Send{Any<NodeId>(), Any<LinkSession>(), Any<PersistSeq>(), *PeerMessages()};
    case 2:
      return Apply{Any<GroupId>(), Any<Generation>(), Any<PersistSeq>(), Any<Index>(),
                   AnyEntries()};
    case 3:
      return RunQuery{Any<PortRequest>(), Any<GroupId>(), Any<Index>(),
                      Some<std::vector<QueryItem>>(3, [] {
                        return QueryItem{Any<RequestId>(), AnyPayload()};
                      })};
    case 4:
      return Reply{Any<RequestId>(), Any<PersistSeq>(), AnyOutcome()};
    case 5:
      return ReadLog{Any<PortRequest>(), Any<GroupId>(), Any<Index>(), Any<Index>(), AnyU64()};
    case 6:
      return OpenSnapshot{Any<PortRequest>(), Any<GroupId>()};
    case 7:
      return ReadChunk{Any<PortRequest>(), Any<GroupId>(), AnyU64()};
    case 8:
      return CloseSnapshot{Any<GroupId>()};
    case 9:
      return InstallChunk{Any<PortRequest>(), Any<GroupId>(), Any<Generation>(), AnyEntryId(),
                          AnyU64(),           AnyFlag(),      AnyPayload()};
    case 10:
      return FlushMap{Any<PortRequest>()};
    case 11:
      return SwitchGeneration{Any<GroupId>(), Any<Generation>(), Any<PersistSeq>(), AnyModeState()};
    case 12:
      return DropGeneration{Any<GroupId>(), Any<Generation>(), Any<PersistSeq>()};
    case 13:
      return Prepare{
          Any<GroupId>(),
          {static_cast<std::uint32_t>(AnyU64()), AnyU64(), static_cast<std::uint16_t>(AnyU64())},
          AnyPayload()};
    case 14:
      return MergeEntries{Any<GroupId>(),    static_cast<std::uint32_t>(AnyU64()),
                          Any<PersistSeq>(), AnyWriter(),
                          Any<OriginSeq>(),  AnyOriginEntries(),
                          Any<Generation>()};
    case 15:
      return ReadOrigin{Any<PortRequest>(),
                        Any<GroupId>(),
                        static_cast<std::uint32_t>(AnyU64()),
                        AnyWriter(),
                        Any<OriginSeq>(),
                        Any<OriginSeq>(),
                        AnyU64()};
    case 16:
      return FindWaste{Any<GroupId>(), static_cast<std::uint32_t>(AnyU64()), Any<Stamp>(),
                       AnyU64()};
    case 17:
      return Stop{AnyEnum(StopReason::kDataLoss, StopReason::kStorageFailed)};
    case 18:
      return RebuildStep{Any<PortRequest>(), Any<GroupId>(), Any<Generation>(),
                         AnyRebuildOperation()};
    default:
      UNREACHABLE("kind of effect");
  }
}

}  // namespace quorate::testing
