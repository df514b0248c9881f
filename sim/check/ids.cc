#include "sim/check/ids.h"

#include <algorithm>

namespace quorate::sim {
namespace {

struct CheckRow {
  Check check;
  const char* id;
  const char* meaning;
};

// After a change, run tools/lib/invariants_page.py. It writes these rows to
// docs/reference/invariants.md, under the headings that the "##" comments name.
constexpr CheckRow kCheckRows[] = {
    // ## Raft
    {Check::kOneLeaderATerm, "I-1", "a group has at most one leader per term"},
    {Check::kOneMakerATerm, "I-1b",
     "only the leader of a term creates entries of that term, and it accepts no proposals during a "
     "leadership transfer"},
    {Check::kOneVoteATerm, "I-2", "a node votes at most once per term, across restarts"},
    {Check::kRoles, "I-3",
     "a node grants votes, campaigns, leads, steps down and resets its election timer only as the "
     "election rules allow, and changes its role when they require it"},
    {Check::kLogMatching, "I-4",
     "two logs with the same term at an index have the same entry there and the same prefix"},
    {Check::kLeaderCompleteness, "I-5",
     "a new leader holds every entry that was committed in an earlier term"},
    {Check::kCommittedOnQuorum, "I-6",
     "when an entry commits, a quorum of every active configuration holds it on disk"},
    {Check::kCommittedByFormerVoters, "I-6b",
     "an entry that commits before a later change of members does is also on the disks of a quorum "
     "of the former voters"},
    {Check::kStateMachineSafety, "I-7",
     "the entry applied at an index is the entry committed there"},
    {Check::kMonotone, "I-8",
     "the term, commit index, applied index and snapshot index never decrease"},
    {Check::kOwnTermCommit, "I-9",
     "a leader advances the commit index only to an entry of its own term"},
    {Check::kCommittedStays, "I-10",
     "a node never truncates or overwrites an entry that it, or a leader of its own or an earlier "
     "term, has committed"},
    {Check::kCommitKnown, "I-11",
     "the commit index never passes the end of the log, and on a follower never passes what the "
     "messages of that step verified"},
    {Check::kMatchIsDurable, "I-12",
     "a peer's match index is at most what that boot of the peer holds durably"},
    {Check::kProgress, "I-13",
     "the next index is above the match index, which never decreases within a leadership; "
     "in-flight windows stay within their limits and end where sending resumes"},
    {Check::kContiguousAppend, "I-14",
     "the entries of an append are contiguous, and their terms do not decrease"},
    {Check::kApplyOrder, "I-15",
     "entries are applied in order, without gaps, and only once they are on the node's own disk"},
    {Check::kLeaderAppendOnly, "I-16", "a leader never overwrites its own log"},
    {Check::kReadIndex, "I-17",
     "a read index covers every write acknowledged before the read arrived, and is confirmed by "
     "messages sent after it arrived"},
    {Check::kFewTerms, "I-19",
     "elections settle: a healthy quorum does not start term after term, and election timeouts are "
     "randomised"},
    {Check::kTermSource, "I-20",
     "a node never adopts a term from a snapshot or an entry; messages carry the sender's current "
     "term, and a node adopts a later term from any message other than a vote request"},
    {Check::kStaleMessage, "I-21",
     "a message of an older term is answered, but changes neither a role nor a leader's view of "
     "its peers; every vote request is answered"},
    {Check::kUpToDateVote, "I-22",
     "a vote is granted only to a candidate whose log is at least as up to date, and a refusal "
     "gives a true reason"},
    {Check::kConfigurationChange, "I-24",
     "any two quorums that could decide intersect: configuration changes happen one at a time, by "
     "joint consensus"},
    {Check::kEffectiveConfiguration, "I-25",
     "the active configuration is the one derived from the snapshot and the log"},
    {Check::kJointLeft, "I-26", "a joint configuration is left exactly once"},
    {Check::kOwnLife, "I-27",
     "no frame from another cluster, boot or data directory is acted on, and a frame names its "
     "true sender"},

    // ## Snapshots, recovery and storage
    {Check::kInstall, "I-30",
     "after a snapshot is installed, the log start, configuration and applied index are those of "
     "the snapshot"},
    {Check::kNoGap, "I-31",
     "there is never a gap between the state store and the log: the log keeps the entries that "
     "recovery or a snapshot transfer needs, and a flush covers only what was written before it"},
    {Check::kSnapshotContent, "I-32",
     "a snapshot holds exactly the reference model's rows at its index, and has the same bytes on "
     "every node that sends or installs it"},
    {Check::kRecovery, "I-33",
     "the recovered state includes everything that was promised, and is a state that the disk "
     "could have left"},
    {Check::kPromisedVote, "I-41",
     "after a restart the term is at least the promised one, and the vote in that term is "
     "unchanged"},
    {Check::kDurableBeforeReply, "I-42",
     "no acknowledgement is sent before the sync that covers it"},
    {Check::kAckedIsDurable, "I-43", "everything that was acknowledged is on disk"},
    {Check::kDurablePointer, "I-44",
     "the durable index refers to the entry that is on disk at that index"},
    {Check::kFailedSync, "I-45",
     "after a failed sync the node acknowledges nothing until it restarts"},
    {Check::kCorruptionStops, "I-46",
     "corruption is detected when it is read: no store returns a corrupt row as valid, no reply "
     "based on one reports success, and a node that cannot read its store repairs it or stops"},
    {Check::kRecoveredTwice, "I-47", "recovering twice gives the same result"},
    {Check::kRepairInTime, "REPAIR-1",
     "a connected cluster repairs all damage in time, except where a fault has destroyed the last "
     "copy"},
    {Check::kStopsOnlyWithoutCopy, "REPAIR-2",
     "a node gives up a repair only if a fault has destroyed a last copy"},
    {Check::kRepairRestoresEntry, "REPAIR-3",
     "a repair writes exactly the entry that the log had in that place"},
    {Check::kDiscardHasCause, "REPAIR-4",
     "a node discards as damaged only a state that a fault has hit; read errors that pass within "
     "four election timeouts are no such fault"},
    {Check::kStateIsKept, "REPAIR-5",
     "a node keeps its state, even a damaged one, and the log entries that continue it, until "
     "another state has replaced it"},

    // ## Old disks
    {Check::kOldDiskIsNoticed, "OLD-1",
     "a restored node records that its disk is old before it links with a peer that has heard it "
     "since the copy"},
    {Check::kOldDiskHasCause, "OLD-2",
     "a node takes its disk for old only if that has lost synced writes, and only once for each "
     "restore"},
    {Check::kRecoveringNodeDoesNotCount, "OLD-3",
     "no election, commit or read counts a recovering node, unless all voters agree"},
    {Check::kRecoveringCandidateNeedsAll, "OLD-4",
     "a recovering node wins a pre-vote or an election only with all voters"},
    {Check::kRecoveryNeedsNewEntry, "OLD-5",
     "a restored node is recovering in each group until it holds a committed entry that was "
     "created after the restore, and at most until a heartbeat shows it one"},
    {Check::kRecoveryEnds, "OLD-6", "after healing, every member ends its recovery in time"},
    {Check::kOldClusterServes, "OLD-7",
     "after old disks may have lost writes, the healed cluster converges and serves again in time; "
     "a member with an era or a seal that its leader's log lacks refuses requests instead"},

    // ## State machine and sessions
    {Check::kExactlyOnce, "I-50",
     "a write with a session and a sequence number takes effect at one index only, as does opening "
     "a session, and a retry gets the same result"},
    {Check::kSessions, "I-51",
     "session tables are equal at equal applied indexes, and no command of an evicted session "
     "succeeds"},
    {Check::kSameState, "I-52", "state digests are equal at equal applied indexes"},
    {Check::kModelReply, "I-53",
     "every reply equals the reference model's reply at the same log position"},
    {Check::kVersions, "I-54",
     "the versions of a key increase and equal the index of their write; revisions never decrease"},
    {Check::kIsolation, "I-55", "a command changes only its own namespace"},
    {Check::kRoundTrip, "I-56", "decoding an encoded value gives the original value"},

    // ## Refusals and limits
    {Check::kTruthfulFail, "I-81",
     "a command that was refused as certainly not applied is in no committed log"},
    {Check::kLimits, "I-82",
     "queues, messages and apply batches stay within their limits, their accounting is correct, "
     "and pinned snapshots and the log are released in time"},

    // ## Histories
    {Check::kSerialReply, "LIN-1",
     "a reply equals the reference model's reply at the operation's log position"},
    {Check::kSerialTime, "LIN-2",
     "an operation's log position is not before anything that clients had seen when it began"},
    {Check::kSerialPlace, "LIN-3",
     "an operation's log position is a committed entry that belongs to this operation"},
    {Check::kVersionOrder, "LIN-4",
     "the history of each key is linearizable, judged by versions alone, without log positions"},
    {Check::kSearch, "LIN-5",
     "some order of the operations respects real time and explains every reply"},

    // ## Eventual namespaces and mode switches
    {Check::kOneModeAnEra, "SW-1",
     "all nodes agree on the mode and era of each epoch of a namespace"},
    {Check::kStandingStays, "SW-2",
     "the era and epoch that a node reports never decrease, across restarts; a request that names "
     "a mode or an epoch is served in it"},
    {Check::kFence, "SW-3",
     "a fenced node accepts no writes, and an eventual era keeps its members and ends only "
     "once all but its absentees are fenced and hold exactly the cut"},
    {Check::kCut, "SW-4",
     "an eventual era ends with every entry that any member but an absentee reported holding, "
     "with a majority of its voters, and with no entry that was never created"},
    {Check::kFate, "SW-7",
     "an acknowledged eventual write is an entry with the requested content, is on as many "
     "disks as requested, and remains on a disk or in the state that the next era starts with; "
     "only absentees hold what that state lacks, and never a quorum write"},
    {Check::kVectorStays, "SW-9",
     "a replica holds every entry of an eventual era that it reported holding, across restarts"},
    {Check::kMergeOfVector, "SW-16",
     "the visible state of an eventual namespace is the merge of exactly the entries that its "
     "vector names; equal vectors mean equal states"},
    {Check::kCollected, "SW-17",
     "tombstones and entries of an eventual era are removed only once enough members hold them, "
     "and no later entry is as old as a removed tombstone"},
    {Check::kGarbageIsCollected, "GC-1",
     "once all members are healed, they remove the tombstones, expired rows and retained logs "
     "of a namespace in time"},
    {Check::kStoredRows, "STUB-1",
     "each stored row of an eventual era has the rank of the latest merged write, and is a stub "
     "exactly if the log has stripped it"},
    {Check::kStateBytes, "STUB-2", "a node's state store takes at most checks.state_bytes"},
    {Check::kRowCounts, "COUNT-1",
     "the keys, bytes and tombstones that an eventual replica reports follow from the writes that "
     "it has merged"},
    {Check::kConflictIsReal, "CONFLICT-1",
     "a conflict record names two writes of its key, and the winner had not seen the loser"},
    {Check::kConflictIsListed, "CONFLICT-2",
     "once the replicas have converged, each eventual write has won, was overwritten by a write "
     "that saw it, or is recorded as a conflict"},
    {Check::kLateDecidedOnce, "LATE-1",
     "a late entry is one that its origin wrote durably, and is decided once"},
    {Check::kLateVerdict, "LATE-2",
     "a late write is applied unless a write or delete of its key outranks it, and is "
     "otherwise listed with its value; so is what it displaces unseen"},
    {Check::kLateIsKept, "LATE-3",
     "a node keeps an acknowledged late write, and its debt, until the write is decided"},
    {Check::kLateIsSeen, "LATE-4",
     "a request waits for the late writes that its client has seen, and an unpinned one for "
     "its node's fallback writes of its keys"},
    {Check::kOwnWritesStand, "LATE-5",
     "if nobody else has touched a key, it ends as its own node's clients last saw it; a late "
     "write undoes no other strong write that it has not seen"},
    {Check::kHealingStopsNoRequest, "LATE-6",
     "while fallback writes drain, an unpinned request without a token waits only if fallback has "
     "written one of its keys"},
    {Check::kFallbackScope, "FALLBACK-1",
     "fallback serves only where it is allowed, and only key reads, plain puts, deletes and "
     "refreshes of "
     "unpinned connections"},
    {Check::kFallbackResult, "FALLBACK-2",
     "fallback stores what it acknowledges, and shows the applied state under the node's "
     "undecided writes, and only durable ones"},
    {Check::kFallbackBase, "FALLBACK-3",
     "the base of a fallback write is the index as of which its node showed that key"},
    {Check::kOneDot, "SW-20",
     "a sequence number of an origin identifies one entry, created by one node; an origin's "
     "timestamps increase, and its writes see its earlier writes"},
    {Check::kOfItsTime, "I-67",
     "a node accepts no entry whose timestamp is further ahead of cluster time than the clock "
     "bound allows"},
    {Check::kShownIsDurable, "SW-20b",
     "a node shows, sends or reports holding an entry of an eventual era only once the entry is "
     "durable on that node"},
    {Check::kSeenIsShown, "TOKEN-1",
     "a client never reads an older state of an eventual namespace than it has seen, and its "
     "writes see, and are ordered after, everything that it has seen"},
    {Check::kQuorumRead, "TOKEN-2",
     "a quorum read sees every acknowledged write that a majority held when the read arrived"},
    {Check::kLagIsTrue, "LAG-1",
     "the lag and the missing entries that a node reports lie between what a member really lacks "
     "and what it lacked when news of it last arrived"},
    {Check::kNoFork, "FORK-1", "no origin log forks, although nodes return with old disks"},
    {Check::kOnlySealedLogGoes, "FORK-2",
     "a node deletes an origin log only once all of it is sealed, and continues it only from what "
     "its state holds"},
    {Check::kLogsConverge, "FORK-3",
     "soon after a restore and the healing, the members have one unsealed log of each origin"},

    // ## Key expiry
    {Check::kTimestampAllowsForDelay, "TIME-1",
     "a write's timestamp is not behind a peer's cluster time by the delay of their link, up to a "
     "quarter of the clock bound"},
    {Check::kEndsInTime, "EXP-1",
     "no key expires early: the time by which it expires is ahead of no clock in the cluster by "
     "more than the clock bound plus drift"},
    {Check::kOverStaysOver, "EXP-2",
     "an expired key is never returned again: not after the entry that expired it, not by a read "
     "at a later cluster time, and not after it was garbage-collected"},
    {Check::kOverInTheNextEra, "EXP-3",
     "a key that an eventual era hid as expired is absent in the strong era that follows, provided "
     "that the nodes' cluster times are within the clock bound"},
    {Check::kTimeKeepsPace, "EXP-4",
     "a TTL lasts its duration: between cold starts, cluster time stays within the clock bound of "
     "true time plus drift and slew, and no strong TTL starts from an unconfirmed wall clock"},
    {Check::kExpiresInTime, "EXP-5",
     "no key expires late: a linearizable or eventual read returns no key that expired more than "
     "the clock bound before it arrived"},
    {Check::kStaysExpiredHere, "EXP-6",
     "a node never returns a key that it has shown as expired, not even after a restart"},
    {Check::kExpiresByClusterTime, "EXP-7",
     "no key expires by a time that is ahead of every verified cluster time by more than the clock "
     "bound plus drift"},

    // ## Cluster version
    {Check::kVersionComesFirst, "VER-1",
     "nothing that needs a cluster version is written or forwarded before that version is "
     "committed"},
    {Check::kVersionIsSupported, "VER-2",
     "a cluster version is logged only while every member is connected to the leader and supports "
     "it"},

    // ## Connections and transactions
    {Check::kResultOfModel, "CONN-1",
     "a strong request's result equals the reference model's at its log position, in the mode that "
     "it required"},
    {Check::kResultInRealTime, "CONN-2",
     "a strong request's log position is committed, and follows everything that was committed when "
     "the request was submitted (for a stale read, everything in its token)"},
    {Check::kAppliedAtMostOnce, "CONN-3",
     "a transaction takes effect at most once, and never if it was reported as not applied"},
    {Check::kConnectionOrder, "CONN-4",
     "a request sees every earlier conflicting request of its connection and no later one, and the "
     "connection's reads never go back; only a stale read may miss a strong write"},
    {Check::kWatchedKeys, "CONN-5",
     "a transaction runs only if its watched keys have the versions that the first watch saw, and "
     "is refused after a failed watch"},
    {Check::kEventualResult, "CONN-6",
     "an eventual transaction's results and writes, including whether a delete found its key, "
     "follow from the rows that its node had"},
    {Check::kTtlStart, "CONN-7",
     "a relative TTL counts from a cluster time between the request's submission and its result"},
    {Check::kDurableCopies, "CONN-8",
     "a wait for replicas never reports more copies of the connection's writes than are durable"},
    {Check::kNoNeedlessError, "CONN-9",
     "a mode switch causes no error before the request timeout, and no request fails because of "
     "another one in its batch"},
    {Check::kBufferedBytes, "CONN-10",
     "the requests and results that a node buffers for a connection stay within its limits, "
     "however slowly the client reads"},
    {Check::kConnectionAnswered, "CONN-11",
     "every request of an open connection gets exactly one result"},
    {Check::kProcedureServed, "CONN-12",
     "a quick procedure does not time out while its node completes other requests, unless it "
     "writes keys that others write too"},
    {Check::kProcedureTime, "CONN-13",
     "a procedure's time lies within its call and is that of its run; it reads nothing that was "
     "written later, and no slow procedure holds back its commit"},
    {Check::kProtocolTranslation, "CONN-14",
     "a Redis command or etcd call becomes the request that its client means, and its reply says "
     "what the result does, also whether a failed write may have been applied"},

    // ## History, watches and leases
    {Check::kWatchEvents, "WATCH-1",
     "a watch delivers exactly the reference model's changes, in order, with their previous rows "
     "and without splitting a revision; after a reset it lists the model's rows"},
    {Check::kWatchPosition, "WATCH-2",
     "a watch starts after what its node has acknowledged; progress neither overtakes a change nor "
     "precedes the watch's start; a watch is refused or ended only for a true reason"},
    {Check::kWatchLevel, "WATCH-3",
     "once a stream is drained, its watches have every change that the node has applied, a "
     "resetting watch's rows equal the node's and lack those that have expired, and every command "
     "is answered"},
    {Check::kLeaderlessWatchEnds, "WATCH-4",
     "a node that has no leader ends the streams that require one, within two election timeouts "
     "and the shortest one"},
    {Check::kLeaseNotEarly, "LEASE-1",
     "no lease expires, or is logged as older than it is, before that time has passed since its "
     "last committed renewal, apart from the drift of monotonic clocks"},
    {Check::kLeaseExpires, "LEASE-2",
     "in a healed cluster every lease that is not renewed expires"},
    {Check::kLeaseAges, "LEASE-3",
     "while there is no fault, a lease that is not renewed has its age logged at every checkpoint, "
     "and expires when the rest of its time to live has passed; a restart loses only the time "
     "since the last checkpoint"},
    {Check::kLeaseSkipsOutage, "LEASE-4",
     "time in which a namespace has no leader does not count towards the age of a lease, apart "
     "from the time that the nodes need to notice it"},
    {Check::kLockHasOneHolder, "LOCK-1",
     "a lock or an election has one holder: a client that has won it has the oldest key until it "
     "releases it or its lease ends"},
    {Check::kRetention, "HIST-1",
     "in a healed cluster compacted changes are removed, and a history shrinks to its retention"},

    // ## Single steps
    {Check::kSnapshotRules, "STEP-1",
     "a replica takes or answers each chunk of its leader, installs only one whole snapshot that "
     "its logs continue, and neither uses nor passes on a state that it has given up"},
    {Check::kLeadershipRules, "STEP-2",
     "a leader hands over when it must, to the best usable voter and within a deadline; it "
     "quiesces only when idle; a voter without a leader campaigns"},
    {Check::kProposalRules, "STEP-3",
     "a leader logs a change of members, a step of a switch or an expiry only when its "
     "preconditions hold"},
    {Check::kRestartRules, "STEP-4",
     "a node acts in a mode only once a restart would return to it, and compacts only eventual "
     "entries that a flush has covered"},
    {Check::kCollectionRules, "STEP-5",
     "a collection or a release names every entry that it depends on, refreshes included, and is "
     "applied only once they are merged"},
    {Check::kEventualRules, "STEP-6",
     "an eventual replica's clock is past all its entries, its reads and refresh floors never go "
     "back, and a quorum read rests on reports that were requested after it arrived"},
    {Check::kSealRules, "STEP-7",
     "from cluster version 7 on, a boot writes only to its own log, only superseded logs are "
     "sealed, only covered entries are compacted, and only a restore has all logs merged again"},
    {Check::kRepairRules, "STEP-8",
     "replies to a repair are true, a node gives up an entry only on the replies of enough "
     "members, and a rebuild destroys nothing before it has succeeded"},
    {Check::kRefusalRules, "STEP-9",
     "a local read waits for its token and for nothing else, a refusal has the cause that it "
     "names, no write that may be in a log is refused, and each "
     "request ends by its deadline"},

    // ## Liveness
    {Check::kLeaderInTime, "LIVE-1",
     "the healed core elects a leader in time; the bound is extended while a snapshot waits for "
     "eventual writes with future timestamps"},
    {Check::kAnswerInTime, "LIVE-2", "a client's operation is answered in time"},
    {Check::kConvergenceInTime, "LIVE-3",
     "the logs and states of the healed core converge in time, its late writes are decided and "
     "its debts settled, and every log is compacted to its limit"},
    {Check::kProgressInCalm, "LIVE-4",
     "a group makes progress in time during faults, whenever no lasting fault is active or the "
     "nodes and links of a quorum are healthy"},
    {Check::kWakeups, "LIVE-5", "no node requests wake-ups at the same instant forever"},
    {Check::kRunEnds, "LIVE-6", "the run terminates"},
    {Check::kSwitchEnds, "LIVE-7",
     "with enough healthy nodes, a requested switch reaches its fence or is aborted with a reason "
     "in time, and a node's write pause ends in time"},
    {Check::kMajorityServes, "LIVE-8",
     "while a majority of voters is connected and has working disks, reads and writes through each "
     "of those nodes succeed in time, in every strong namespace and in the catalogue"},
    {Check::kSlowLeaderYields, "LIVE-9",
     "a leader whose log syncs are far slower than those of all its followers hands over in time"},
    {Check::kStallIsRemembered, "LIVE-10",
     "leadership does not return, unless an operator or a fault requires it, to a node whose log "
     "has just hung"},
    {Check::kEqualDisksKeepLeader, "LIVE-11",
     "while all disks are equally slow, no leader loses its role, and a crashed one is replaced in "
     "time"},
    {Check::kFailedLeaderIsRemembered, "LIVE-12",
     "rebalancing gives no leadership to a node whose leadership has just failed"},
    {Check::kEachNodeServes, "LIVE-13",
     "after healing, each voter serves each kind of request in time, without a retry at another "
     "node; a namespace that has been eventual also completes a switch, and serves in the other "
     "mode"},
    {Check::kHungLeaderYields, "LIVE-14",
     "a leader whose log hangs steps down in time if the other voters are healthy and can elect a "
     "successor, in either mode and without load"},
    {Check::kReplicaCatchesUp, "LIVE-15",
     "a healthy replica gets closer in time to a connected leader, or to any connected member that "
     "has eventual entries which it lacks, while other nodes stay down"},
    {Check::kReadyNodeServes, "READY-1",
     "a node does not report that it is ready while it is cut off from the quorum that it needs, "
     "lacks a usable state or what was committed before its boot, or refuses eventual writes "
     "because of its "
     "timestamps"},
    {Check::kServingNodeIsReady, "READY-2",
     "a node that serves an eventual namespace without a quorum reports that it is ready for "
     "eventual clients"},
    {Check::kAlarmIsRaised, "ALARM-1",
     "a node raises an alarm in time if its state is lost or has diverged, if "
     "its log or state store hangs, if it has no leader or is recovering from an old disk, or if "
     "it refuses eventual writes for its timestamps or its unreplicated entries"},
    {Check::kAlarmHasCause, "ALARM-2",
     "no node of a cluster that has long been free of faults raises an alarm about a stall or a "
     "missing leader"},
    {Check::kAlarmBlamesRightPart, "ALARM-3",
     "a node whose disk has always been fast does not report a stalled log, even if it is short of "
     "CPU time"},
    {Check::kAlarmClears, "ALARM-4",
     "once all members are healed, the alarms about stalls, damage, space, leaders and member "
     "changes clear in time"},
    {Check::kNewVotersAreHeard, "MEMBER-1",
     "a leader changes the voters only if it has lately heard from a majority of the new ones"},
    {Check::kRemovedNodeRefuses, "MEMBER-2",
     "a removed node that reaches a member refuses requests in time, and no other node claims to "
     "be removed"},
    {Check::kWritesAreHandedOver, "MEMBER-3",
     "when a member that is not declared lost is removed, the remaining members hold every "
     "acknowledged eventual write"},

    // ## Final state, boot and replies
    {Check::kDigestOfContent, "SCAN-1",
     "a state's digest and size equal those recomputed from its rows"},
    {Check::kLogMakesState, "SCAN-2",
     "a state equals the result of applying the committed log to an empty state"},
    {Check::kNothingLeft, "SCAN-3",
     "no store holds data of a dropped namespace or of a replaced state"},
    {Check::kStoreRecovered, "BOOT-1", "an undamaged store recovers"},
    {Check::kStopHasReason, "BOOT-2", "a node stops only after a failure"},
    {Check::kLogIsThere, "BOOT-3", "a node that lost its log does not start"},
    {Check::kBackendResult, "STORE-1",
     "the segment log and the write buffer return what was written, and report disk errors"},
    {Check::kBackendRecovery, "STORE-2",
     "a crash leaves the segment log and the write buffer at their last sync or a later write, and "
     "causes no damage"},
    {Check::kCacheBytes, "RES-1",
     "the durable log entries in a node's memory fit its cache budget"},
    {Check::kLogBytes, "RES-2", "a node's log entries take at most checks.log_bytes"},
    {Check::kCatchesUp, "RES-3",
     "a running node catches up within checks.catch_up while the load continues"},
    {Check::kMergeIsBounded, "RES-8",
     "a merge of several eventual entries writes no more keys than a message may have entries"},
    {Check::kFullDiskIsNoticed, "RES-4",
     "a node holds writes back once its disk has fewer free bytes or inodes than its reserve"},
    {Check::kPartialSnapshotIsDropped, "RES-9",
     "a node whose disk is nearly full keeps no partly received snapshot"},
    {Check::kSpaceIsLeftForPeers, "RES-5",
     "an isolated node accepts no eventual put while the entries that only it holds exceed one "
     "member's share of its free space"},
    {Check::kAnsweredOnce, "ANSWER-1",
     "a request is answered at most once, and only to the process that sent it"},
    {Check::kWellFormedAnswer, "ANSWER-2", "every reply is well-formed"},
    {Check::kDroppedRefused, "ANSWER-3",
     "a node that knows that a namespace was dropped refuses requests for it"},
    {Check::kSpoiledFrame, "CODEC-1", "a frame that was corrupted in transit is rejected"},
    {Check::kExcuse, "EXCUSE-1",
     "a run that ends as excused has a valid certificate of quorum loss"},
    {Check::kAssertion, "ASSERT", "no assertion of the engine fails"},
};

constexpr auto kRowOfCheck = [] {
  std::array<std::size_t, kChecks> rows{};
  rows.fill(kChecks);
  for (std::size_t i = 0; i < std::size(kCheckRows); ++i)
    rows[static_cast<std::size_t>(kCheckRows[i].check)] = i;
  return rows;
}();
static_assert(std::size(kCheckRows) == kChecks && std::ranges::count(kRowOfCheck, kChecks) == 0,
              "each check needs exactly one row");

const CheckRow& CheckRowOf(Check check) {
  return kCheckRows[kRowOfCheck.at(static_cast<std::size_t>(check))];
}

}  // namespace

const char* IdOf(Check check) { return CheckRowOf(check).id; }

const char* MeaningOf(Check check) { return CheckRowOf(check).meaning; }

std::optional<Check> CheckOf(std::string_view id) {
  for (const CheckRow& row : kCheckRows) {
    if (id == row.id) return row.check;
  }
  return std::nullopt;
}

}  // namespace quorate::sim
