// sim/check/ids.h — every check that a run can make, and the id that it is reported under.
//
// Model: a closed list. Ids stand in fingerprints, reports and regressions.
//   Stored: never renumbered, never given to another check; numbers are not dense.
// The table in ids.cc gives each its ID and texts.
#pragma once
#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace quorate::sim {

enum class Check : std::uint8_t {
  kOneLeaderATerm,
  kOneMakerATerm,
  kOneVoteATerm,
  kRoles,
  kLogMatching,
  kLeaderCompleteness,
  kCommittedOnQuorum,
  kCommittedByFormerVoters,
  kStateMachineSafety,
  kMonotone,
  kOwnTermCommit,
  kCommittedStays,
  kCommitKnown,
  kMatchIsDurable,
  kProgress,
  kContiguousAppend,
  kApplyOrder,
  kLeaderAppendOnly,
  kReadIndex,
  kFewTerms,
  kTermSource,
  kStaleMessage,
  kUpToDateVote,
  kConfigurationChange,
  kEffectiveConfiguration,
  kJointLeft,
  kOwnLife,
  kInstall,
  kNoGap,
  kSnapshotContent,
  kRecovery,
  kPromisedVote,
  kDurableBeforeReply,
  kAckedIsDurable,
  kDurablePointer,
  kFailedSync,
  kCorruptionStops,
  kRecoveredTwice,
  kExactlyOnce,
  kSessions,
  kSameState,
  kModelReply,
  kVersions,
  kIsolation,
  kRoundTrip,
  kTruthfulFail,
  kLimits,
  kSerialReply,
  kSerialTime,
  kSerialPlace,
  kVersionOrder,
  kSearch,
  kOneModeAnEra,
  kStandingStays,
  kFence,
  kCut,
  kFate,
  kVectorStays,
  kMergeOfVector,
  kCollected,
  kGarbageIsCollected,
  kStoredRows,
  kStateBytes,
  kRowCounts,
  kConflictIsReal,
  kConflictIsListed,
  kLateDecidedOnce,
  kLateVerdict,
  kLateIsKept,
  kLateIsSeen,
  kOwnWritesStand,
  kHealingStopsNoRequest,
  kFallbackScope,
  kFallbackResult,
  kFallbackBase,
  kOneDot,
  kOfItsTime,
  kShownIsDurable,
  kSeenIsShown,
  kQuorumRead,
  kLagIsTrue,
  kNoFork,
  kOnlySealedLogGoes,
  kLogsConverge,
  kEndsInTime,
  kOverStaysOver,
  kOverInTheNextEra,
  kTimeKeepsPace,
  kExpiresInTime,
  kStaysExpiredHere,
  kTimestampAllowsForDelay,
  kExpiresByClusterTime,
  kVersionComesFirst,
  kVersionIsSupported,
  kResultOfModel,
  kResultInRealTime,
  kAppliedAtMostOnce,
  kConnectionOrder,
  kWatchedKeys,
  kEventualResult,
  kTtlStart,
  kDurableCopies,
  kNoNeedlessError,
  kBufferedBytes,
  kConnectionAnswered,
  kProcedureServed,
  kProcedureTime,
  kProtocolTranslation,
  kWatchEvents,
  kWatchPosition,
  kWatchLevel,
  kLeaderlessWatchEnds,
  kLeaseNotEarly,
  kLeaseExpires,
  kLeaseAges,
  kLeaseSkipsOutage,
  kLockHasOneHolder,
  kRetention,
  kLeaderInTime,
  kAnswerInTime,
  kConvergenceInTime,
  kProgressInCalm,
  kWakeups,
  kRunEnds,
  kSwitchEnds,
  kMajorityServes,
  kSlowLeaderYields,
  kStallIsRemembered,
  kEqualDisksKeepLeader,
  kFailedLeaderIsRemembered,
  kEachNodeServes,
  kHungLeaderYields,
  kReplicaCatchesUp,
  kReadyNodeServes,
  kServingNodeIsReady,
  kAlarmIsRaised,
  kAlarmHasCause,
  kAlarmBlamesRightPart,
  kAlarmClears,
  kNewVotersAreHeard,
  kRemovedNodeRefuses,
  kWritesAreHandedOver,
  kRepairInTime,
  kStopsOnlyWithoutCopy,
  kRepairRestoresEntry,
  kDiscardHasCause,
  kStateIsKept,
  kOldDiskIsNoticed,
  kOldDiskHasCause,
  kRecoveringNodeDoesNotCount,
  kRecoveringCandidateNeedsAll,
  kRecoveryNeedsNewEntry,
  kRecoveryEnds,
  kRecoveringNodeServesNothing,
  kNoContradiction,
  kSnapshotRules,
  kLeadershipRules,
  kProposalRules,
  kRestartRules,
  kCollectionRules,
  kEventualRules,
  kSealRules,
  kRepairRules,
  kRefusalRules,
  kDrainRules,
  kWorkRules,
  kDigestOfContent,
  kLogMakesState,
  kNothingLeft,
  kStoreRecovered,
  kStopHasReason,
  kLogIsThere,
  kBackendResult,
  kBackendRecovery,
  kCacheBytes,
  kLogBytes,
  kCatchesUp,
  kMergeIsBounded,
  kSpaceIsLeftForPeers,
  kFullDiskIsNoticed,
  kPartialSnapshotIsDropped,
  kCosts,
  kAnsweredOnce,
  kWellFormedAnswer,
  kDroppedRefused,
  kSpoiledFrame,
  kCommittedIsKept,
  kContradictedStateIsKept,
  kDivergenceRaisesAlarm,
  kContradictionIsReported,
  kAssertion,
  kCount_,
};
inline constexpr std::size_t kChecks = static_cast<std::size_t>(Check::kCount_);

// Some of them.
using CheckSet = std::bitset<kChecks>;

const char* IdOf(Check check);
// What it holds, in one sentence.
const char* MeaningOf(Check check);
// What has gone wrong if it fails, in one sentence.
const char* FailureTextOf(Check check);
// Those that `"invariants": "none"` turns off.
CheckSet InvariantChecks();
// Those that hold under any fault: the weaker promise, and what each process owes on its own.
CheckSet ChecksBeyondModel();
// nullopt: nothing is reported under that id.
std::optional<Check> CheckOf(std::string_view id);

// How often each check was evaluated.
class CheckCounts {
 public:
  void Add(Check check, std::uint64_t count = 1) {
    counts_[static_cast<std::size_t>(check)] += count;
  }
  friend bool operator==(const CheckCounts&, const CheckCounts&) = default;
  std::uint64_t of(Check check) const { return counts_[static_cast<std::size_t>(check)]; }

 private:
  std::array<std::uint64_t, kChecks> counts_{};
};

}  // namespace quorate::sim
