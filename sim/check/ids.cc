#include "sim/check/ids.h"

#include <algorithm>

namespace quorate::sim {
namespace {

struct CheckRow {
  Check check;
  const char* id;
  const char* meaning;
  const char* failure;
};

// After a change, run tools/lib/invariants_page.py. It writes these rows to
// docs/reference/invariants.md, under the headings that the "##" comments name.
constexpr CheckRow kCheckRows[] = {
    // ## Raft
    {Check::kOneLeaderATerm, "I-1", "a group has at most one leader per term",
     "two nodes led a group in the same term"},
    {Check::kOneMakerATerm, "I-1b",
     "only the leader of a term creates entries of that term, and it accepts no proposals during a "
     "leadership transfer",
     "a node created a log entry when it was not allowed to"},
    {Check::kOneVoteATerm, "I-2", "a node votes at most once per term, across restarts",
     "a node voted twice in one term"},
    {Check::kRoles, "I-3",
     "a node grants votes, campaigns, leads, steps down and resets its election timer only as the "
     "election rules allow, and changes its role when they require it",
     "a node broke the election rules"},
    {Check::kLogMatching, "I-4",
     "two logs with the same term at an index have the same entry there and the same prefix",
     "two logs differ although they have an entry of the same index and term"},
    {Check::kLeaderCompleteness, "I-5",
     "a new leader holds every entry that was committed in an earlier term",
     "a new leader lacks a committed entry"},
    {Check::kCommittedOnQuorum, "I-6",
     "when an entry commits, a quorum of every active configuration holds it on disk",
     "an entry was committed before a quorum had it on disk"},
    {Check::kCommittedByFormerVoters, "I-6b",
     "an entry that commits before a later change of members does is also on the disks of a quorum "
     "of the former voters",
     "an entry was committed without a quorum of the former voters"},
    {Check::kStateMachineSafety, "I-7",
     "the entry applied at an index is the entry committed there",
     "a node applied a different entry than the one that was committed"},
    {Check::kMonotone, "I-8",
     "the term, commit index, applied index and snapshot index never decrease",
     "a node's term, commit index, applied index or snapshot index went back"},
    {Check::kOwnTermCommit, "I-9",
     "a leader advances the commit index only to an entry of its own term",
     "a leader advanced its commit index to an entry of an earlier term"},
    {Check::kCommittedStays, "I-10",
     "a node never truncates or overwrites an entry that it, or a leader of its own or an earlier "
     "term, has committed",
     "a node truncated or overwrote a committed entry"},
    {Check::kCommitKnown, "I-11",
     "the commit index never passes the end of the log, and on a follower never passes what the "
     "messages of that step verified",
     "a node's commit index passed the entries that it had verified"},
    {Check::kMatchIsDurable, "I-12",
     "a peer's match index is at most what that boot of the peer holds durably",
     "a leader counted an entry that its follower does not have on disk"},
    {Check::kProgress, "I-13",
     "the next index is above the match index, which never decreases within a leadership; "
     "in-flight windows stay within their limits and end where sending resumes",
     "a leader's record of a follower's progress is inconsistent"},
    {Check::kContiguousAppend, "I-14",
     "the entries of an append are contiguous, and their terms do not decrease",
     "an append has a gap or a decreasing term"},
    {Check::kApplyOrder, "I-15",
     "entries are applied in order, without gaps, and only once they are on the node's own disk",
     "a node applied an entry out of order, or before it was on its disk"},
    {Check::kLeaderAppendOnly, "I-16", "a leader never overwrites its own log",
     "a leader overwrote its own log"},
    {Check::kReadIndex, "I-17",
     "a read index covers every write acknowledged before the read arrived, and is confirmed by "
     "messages sent after it arrived",
     "a read was confirmed although it may miss an acknowledged write"},
    {Check::kFewTerms, "I-19",
     "elections settle: a healthy quorum does not start term after term, and election timeouts are "
     "randomised",
     "elections did not settle"},
    {Check::kTermSource, "I-20",
     "a node never adopts a term from a snapshot or an entry; messages carry the sender's current "
     "term, and a node adopts a later term from any message other than a vote request",
     "a node used or adopted the wrong term"},
    {Check::kStaleMessage, "I-21",
     "a message of an older term is answered, but changes neither a role nor a leader's view of "
     "its peers; every vote request is answered",
     "a node acted on an outdated message, or did not answer one"},
    {Check::kUpToDateVote, "I-22",
     "a vote is granted only to a candidate whose log is at least as up to date, and a refusal "
     "gives a true reason",
     "a node granted or refused a vote for the wrong reason"},
    {Check::kConfigurationChange, "I-24",
     "any two quorums that could decide intersect: configuration changes happen one at a time, by "
     "joint consensus",
     "a change of members allowed two quorums that do not intersect"},
    {Check::kEffectiveConfiguration, "I-25",
     "the active configuration is the one derived from the snapshot and the log",
     "a node uses a configuration that does not follow from its log"},
    {Check::kJointLeft, "I-26", "a joint configuration is left exactly once",
     "a joint configuration was not left exactly once"},
    {Check::kOwnLife, "I-27",
     "no frame from another cluster, boot or data directory is acted on, and a frame names its "
     "true sender",
     "a node acted on a frame from the wrong cluster, boot or sender"},

    // ## Snapshots, recovery and storage
    {Check::kInstall, "I-30",
     "after a snapshot is installed, the log start, configuration and applied index are those of "
     "the snapshot",
     "a node's state does not match the snapshot that it installed"},
    {Check::kNoGap, "I-31",
     "there is never a gap between the state store and the log: the log keeps the entries that "
     "recovery or a snapshot transfer needs, and a flush covers only what was written before it",
     "a node has a gap between its state store and its log"},
    {Check::kSnapshotContent, "I-32",
     "a snapshot holds exactly the reference model's rows at its index, and has the same bytes on "
     "every node that sends or installs it",
     "a snapshot has the wrong contents"},
    {Check::kRecovery, "I-33",
     "the recovered state includes everything that was promised, and is a state that the disk "
     "could have left",
     "a node lost durable data in a restart, or recovered a state that it never had"},
    {Check::kPromisedVote, "I-41",
     "after a restart the term is at least the promised one, and the vote in that term is "
     "unchanged",
     "a node forgot its term or its vote in a restart"},
    {Check::kDurableBeforeReply, "I-42",
     "no acknowledgement is sent before the sync that covers it",
     "a node sent an acknowledgement before the data was synced"},
    {Check::kAckedIsDurable, "I-43", "everything that was acknowledged is on disk",
     "something that a node acknowledged is not on its disk"},
    {Check::kDurablePointer, "I-44",
     "the durable index refers to the entry that is on disk at that index",
     "a node takes an entry for durable that is not on its disk"},
    {Check::kFailedSync, "I-45",
     "after a failed sync the node acknowledges nothing until it restarts",
     "a node acknowledged something after a failed sync"},
    {Check::kCorruptionStops, "I-46",
     "corruption is detected when it is read: no store returns a corrupt row as valid, no reply "
     "based on one reports success, and a node that cannot read its store repairs it or stops",
     "a node missed or ignored corrupt data"},
    {Check::kRecoveredTwice, "I-47", "recovering twice gives the same result",
     "two recoveries from the same disk gave different results"},
    {Check::kRepairInTime, "REPAIR-1", "a connected cluster repairs all damage in time",
     "the cluster did not repair its damage in time"},
    {Check::kStopsOnlyWithoutCopy, "REPAIR-2",
     "a node gives up a repair only if it was removed, is the only voter, or has lost the only "
     "copy of an origin entry with a damaged file",
     "a node gave up a repair although a copy of the data exists"},
    {Check::kRepairRestoresEntry, "REPAIR-3",
     "a repair writes exactly the entry that the log had in that place",
     "a repair wrote the wrong entry"},
    {Check::kDiscardHasCause, "REPAIR-4",
     "a node discards as damaged only a state that a fault has hit; read errors that pass within "
     "four election timeouts are no such fault",
     "a node discarded an undamaged state"},
    {Check::kStateIsKept, "REPAIR-5",
     "a node keeps its state, even a damaged one, and the log entries that continue it, until "
     "another state has replaced it",
     "a node dropped a state, or the log that continues it, before it had a replacement"},

    // ## Old disks
    {Check::kOldDiskIsNoticed, "OLD-1",
     "a restored node records that its disk is old before it links with a peer that has heard it "
     "since the copy",
     "a restored node did not notice that its disk is old"},
    {Check::kOldDiskHasCause, "OLD-2",
     "a node takes its disk for old only if that has lost synced writes, and only once for each "
     "restore",
     "a node took its disk for an old copy without cause"},
    {Check::kRecoveringNodeDoesNotCount, "OLD-3",
     "no election, commit or read counts a restored node before its barrier, whether or not it has "
     "noticed, unless all voters agree",
     "an election, a commit or a read counted a recovering node"},
    {Check::kRecoveringCandidateNeedsAll, "OLD-4",
     "a recovering or waiting node wins a pre-vote or an election only with all voters",
     "a recovering node won an election without all voters"},
    {Check::kRecoveryNeedsNewEntry, "OLD-5",
     "a restored node is recovering in each group until it holds a committed entry that was "
     "created after the restore; a recovery or a wait lasts at most until a heartbeat shows it one",
     "a restored node ended its recovery too early or too late"},
    {Check::kRecoveryEnds, "OLD-6", "after healing, every member ends its recovery in time",
     "a node did not finish its recovery in time"},
    {Check::kRecoveringNodeServesNothing, "OLD-9",
     "a node that knows its disk to be old serves no read or write of a namespace until it has "
     "applied an entry that was created after the restore",
     "a recovering node served a client from its old state"},
    {Check::kNoContradiction, "OLD-8",
     "inside the fault model, no node finds a leader to contradict its committed entries",
     "a node took its leader for one that has lost committed entries"},

    // ## State machine and sessions
    {Check::kExactlyOnce, "I-50",
     "a write with a session and a sequence number takes effect at one index only, as does opening "
     "a session, and a retry gets the same result",
     "a retried write took effect twice, or got a different result"},
    {Check::kSessions, "I-51",
     "session tables are equal at equal applied indexes, and no command of an evicted session "
     "succeeds",
     "the nodes' sessions differ, or an evicted session was served"},
    {Check::kSameState, "I-52", "state digests are equal at equal applied indexes",
     "two nodes have different data at the same log index"},
    {Check::kModelReply, "I-53",
     "every reply equals the reference model's reply at the same log position",
     "a state machine gave the wrong reply"},
    {Check::kVersions, "I-54",
     "the versions of a key increase and equal the index of their write; revisions never decrease",
     "a key has the wrong version, or a revision went back"},
    {Check::kIsolation, "I-55", "a command changes only its own namespace",
     "a command changed another namespace"},
    {Check::kRoundTrip, "I-56", "decoding an encoded value gives the original value",
     "a value changed when it was encoded and decoded"},

    // ## Refusals and limits
    {Check::kTruthfulFail, "I-81",
     "a command that was refused as certainly not applied is in no committed log",
     "a command was committed although its client was told that it was not applied"},
    {Check::kLimits, "I-82",
     "queues, messages and apply batches stay within their limits, their accounting is correct, "
     "and pinned snapshots and the log are released in time",
     "a queue, message or batch exceeded its limit, or a resource was not released"},

    // ## Histories
    {Check::kSerialReply, "LIN-1",
     "a reply equals the reference model's reply at the operation's log position",
     "a client got the wrong reply"},
    {Check::kSerialTime, "LIN-2",
     "an operation's log position is not before anything that clients had seen when it began",
     "an operation missed something that clients had seen before it began"},
    {Check::kSerialPlace, "LIN-3",
     "an operation's log position is a committed entry that belongs to this operation",
     "a reply names a log entry that does not belong to its operation"},
    {Check::kVersionOrder, "LIN-4",
     "the history of each key is linearizable, judged by versions alone, without log positions. It "
     "does not apply to runs in which users' programs write",
     "the history of a key is not linearizable"},
    {Check::kSearch, "LIN-5",
     "some order of the operations respects real time and explains every reply. It does not apply "
     "to runs in which users' programs write",
     "the clients' history is not linearizable"},

    // ## Eventual namespaces and mode switches
    {Check::kOneModeAnEra, "SW-1",
     "all nodes agree on the mode and era of each epoch of a namespace",
     "nodes disagree about the mode of a namespace"},
    {Check::kStandingStays, "SW-2",
     "the era and epoch that a node reports never decrease, across restarts; a request that names "
     "a mode or an epoch is served in it",
     "a node went back to an earlier mode, or served a request in the wrong one"},
    {Check::kFence, "SW-3",
     "a fenced node accepts no writes, and an eventual era keeps its members and ends only once "
     "all but its absentees are fenced and hold exactly the cut. A restored node has forgotten its "
     "fence",
     "a switch to strong did not stop all eventual writes before it completed"},
    {Check::kCut, "SW-4",
     "an eventual era ends with every entry that any member but an absentee reported holding, "
     "with a majority of its voters, and with no entry that was never created",
     "a switch to strong left out writes that members held, or included unknown ones"},
    {Check::kFate, "SW-7",
     "an acknowledged eventual write is an entry with the requested content, is on as many disks "
     "as requested, and remains on a disk or in the state that the next era starts with; only "
     "absentees hold what that state lacks, and never a quorum write. A lost or restored disk "
     "takes its copies along, so a quorum write may then become late",
     "an acknowledged eventual write was lost, changed, or stored on too few disks"},
    {Check::kVectorStays, "SW-9",
     "a replica holds every entry of an eventual era that it reported holding, across restarts",
     "a replica lost eventual writes that it had reported holding"},
    {Check::kMergeOfVector, "SW-16",
     "the visible state of an eventual namespace is the merge of exactly the entries that its "
     "vector names; equal vectors mean equal states. Left out are a replica with a planted row and "
     "its copies, until the majority replaces them, and a dropped namespace",
     "an eventual replica shows data that does not follow from the writes that it has merged"},
    {Check::kCollected, "SW-17",
     "tombstones and entries of an eventual era are removed only once enough members hold them, "
     "and no later entry is as old as a removed tombstone. A restored node may write such an "
     "entry, and a damaged node may compact early to repair itself",
     "a tombstone or an eventual write was garbage-collected too early"},
    {Check::kGarbageIsCollected, "GC-1",
     "once all members are healed, they remove the tombstones, expired rows and retained logs "
     "of a namespace in time",
     "tombstones, expired rows or old logs were not removed in time"},
    {Check::kStoredRows, "STUB-1",
     "each stored row of an eventual era has the rank of the latest merged write, and is a stub "
     "exactly if the log has stripped it",
     "a stored row of an eventual namespace does not match its latest write"},
    {Check::kStateBytes, "STUB-2", "a node's state store takes at most checks.state_bytes",
     "a node's state store grew beyond checks.state_bytes"},
    {Check::kRowCounts, "COUNT-1",
     "the keys, bytes and tombstones that an eventual replica reports follow from the writes that "
     "it has merged",
     "an eventual replica reports the wrong number of keys, bytes or tombstones"},
    {Check::kConflictIsReal, "CONFLICT-1",
     "a conflict record names two writes of its key, and the winner had not seen the loser",
     "a conflict was recorded for writes that did not conflict"},
    {Check::kConflictIsListed, "CONFLICT-2",
     "once the replicas have converged, each eventual write has won, was overwritten by a write "
     "that saw it, or is recorded as a conflict. Left out are deletes and keys with a TTL, whose "
     "rows may be collected first, and puts that a replay merges in another order",
     "an eventual write was overwritten unseen, and no conflict was recorded"},
    {Check::kLateDecidedOnce, "LATE-1",
     "a late entry is one that its origin wrote durably, and is decided once. After a restore or "
     "log damage its holder may submit it again",
     "a late write was decided twice, or was never durably written"},
    {Check::kLateVerdict, "LATE-2",
     "a late write is applied unless a write or delete of its key outranks it, and is "
     "otherwise listed with its value; so is what it displaces unseen",
     "a late write was wrongly applied, or wrongly left out of the late list"},
    {Check::kLateIsKept, "LATE-3",
     "a node keeps an acknowledged late write, and its debt, until the write is decided. A node "
     "with a damaged log may report its loss instead; a restored node may drop a write of an era "
     "that the namespace has forgotten",
     "a node dropped an acknowledged late write before it was decided"},
    {Check::kLateIsSeen, "LATE-4",
     "a request waits for the late writes that its client has seen, and an unpinned one for its "
     "node's fallback writes of its keys. A damaged log may have lost them",
     "a request missed a late write that it had to wait for"},
    {Check::kOwnWritesStand, "LATE-5",
     "if nobody else has touched a key, it ends as its own node's clients last saw it; a late "
     "write undoes no other strong write that it has not seen",
     "a late write was lost, or undid a write that it had not seen"},
    {Check::kHealingStopsNoRequest, "LATE-6",
     "while fallback writes drain, an unpinned request without a token waits only if fallback has "
     "written one of its keys",
     "a request waited for fallback writes of other keys"},
    {Check::kFallbackScope, "FALLBACK-1",
     "fallback serves only where it is allowed, and only key reads, plain puts, deletes and "
     "refreshes of "
     "unpinned connections",
     "fallback served a request that it must refuse"},
    {Check::kFallbackResult, "FALLBACK-2",
     "fallback stores what it acknowledges, and shows the applied state under the node's undecided "
     "writes, and only durable ones. The node judges expiry by its own clock",
     "fallback lost a write or returned the wrong value"},
    {Check::kFallbackBase, "FALLBACK-3",
     "the base of a fallback write is the index as of which its node showed that key",
     "a fallback write names the wrong base version"},
    {Check::kOneDot, "SW-20",
     "a sequence number of an origin identifies one entry, created by one node; an origin's "
     "timestamps increase, and its writes see its earlier writes",
     "a node reused a sequence number, or ordered its eventual writes wrongly"},
    {Check::kOfItsTime, "I-67",
     "a node accepts no entry whose timestamp is further ahead of cluster time than the clock "
     "bound allows",
     "a node accepted a write whose timestamp is too far in the future"},
    {Check::kShownIsDurable, "SW-20b",
     "a node shows, sends or reports holding an entry of an eventual era only once the entry is "
     "durable on that node",
     "a node exposed an eventual write before it was durable"},
    {Check::kSeenIsShown, "TOKEN-1",
     "a client never reads an older state of an eventual namespace than it has seen, and its "
     "writes see, and are ordered after, everything that it has seen",
     "a client of an eventual namespace went back to an older state than it had seen"},
    {Check::kQuorumRead, "TOKEN-2",
     "a quorum read sees every acknowledged write that a majority held when the read arrived",
     "a quorum read missed a write that a majority held"},
    {Check::kLagIsTrue, "LAG-1",
     "the lag and the missing entries that a node reports lie between what a member really lacks "
     "and what it lacked when news of it last arrived. Sealed logs count once both have applied "
     "the seal",
     "a node reports the wrong replication lag"},
    {Check::kNoFork, "FORK-1", "no origin log forks, although nodes return with old disks",
     "two nodes hold different writes at the same position of an origin log"},
    {Check::kOnlySealedLogGoes, "FORK-2",
     "a node deletes an origin log only once all of it is sealed, and continues it only from what "
     "its state holds",
     "a node deleted an unsealed origin log, or continued one from the wrong position"},
    {Check::kLogsConverge, "FORK-3",
     "soon after a restore and the healing, the members have one unsealed log of each origin",
     "the origin logs did not converge in time after a restore"},

    // ## Key expiry
    {Check::kTimestampAllowsForDelay, "TIME-1",
     "a write's timestamp is not behind a peer's cluster time by the delay of their link, up to a "
     "quarter of the clock bound",
     "a write's timestamp is too far behind cluster time"},
    {Check::kEndsInTime, "EXP-1",
     "no key expires early: the time by which it expires is ahead of no clock in the cluster by "
     "more than the clock bound plus drift",
     "a key expired early"},
    {Check::kOverStaysOver, "EXP-2",
     "an expired key is never returned again: not after the entry that expired it, not by a read "
     "at a later cluster time, and not after it was garbage-collected",
     "an expired key came back"},
    {Check::kOverInTheNextEra, "EXP-3",
     "a key that an eventual era hid as expired is absent in the strong era that follows, provided "
     "that the nodes' cluster times are within the clock bound. Reads of an absentee or in "
     "fallback use the node's own clock, and are left out",
     "a key that had expired came back after a switch to strong"},
    {Check::kTimeKeepsPace, "EXP-4",
     "a TTL lasts its duration: between cold starts, cluster time stays within the clock bound of "
     "true time plus drift and slew, and no strong TTL starts from an unconfirmed wall clock",
     "cluster time ran too fast or too slowly, so a TTL has the wrong duration"},
    {Check::kExpiresInTime, "EXP-5",
     "no key expires late: a linearizable or eventual read returns no key that expired more than "
     "the clock bound before it arrived",
     "a read returned a key long after it had expired"},
    {Check::kStaysExpiredHere, "EXP-6",
     "a node never returns a key that it has shown as expired, not even after a restart",
     "a node returned a key that it had shown as expired"},
    {Check::kExpiresByClusterTime, "EXP-7",
     "no key expires by a time that is ahead of every verified cluster time by more than the clock "
     "bound plus drift",
     "a key expired by a time that no verified clock had reached"},

    // ## Cluster version
    {Check::kVersionComesFirst, "VER-1",
     "nothing that needs a cluster version is written or forwarded before that version is "
     "committed, and a cluster's first entry is a version",
     "a node used a feature before the cluster version allowed it"},
    {Check::kVersionIsSupported, "VER-2",
     "a cluster version is logged only while every member is connected to the leader and supports "
     "it; a cluster's first entry needs only the connected founders, if they are a majority",
     "the cluster version was raised while a member was unreachable or did not support it"},

    // ## Connections and transactions
    {Check::kResultOfModel, "CONN-1",
     "a strong request's result equals the reference model's at its log position, in the mode that "
     "it required",
     "a strong request got the wrong result"},
    {Check::kResultInRealTime, "CONN-2",
     "a strong request's log position is committed, and follows everything that was committed when "
     "the request was submitted (for a stale read, everything in its token)",
     "a strong request missed a write that was committed before it was sent"},
    {Check::kAppliedAtMostOnce, "CONN-3",
     "a transaction takes effect at most once, and never if it was reported as not applied",
     "a transaction took effect twice, or although it was reported as not applied"},
    {Check::kConnectionOrder, "CONN-4",
     "a request sees every earlier conflicting request of its connection and no later one, and the "
     "connection's reads never go back; only a stale read may miss a strong write",
     "the requests of a connection took effect out of order"},
    {Check::kWatchedKeys, "CONN-5",
     "a transaction runs only if its watched keys have the versions that the first watch saw, and "
     "is refused after a failed watch",
     "a transaction ran although a watched key had changed or its watch had failed"},
    {Check::kEventualResult, "CONN-6",
     "an eventual transaction's results and writes, including whether a delete found its key, "
     "follow from the rows that its node had. A replica with a planted row is left out",
     "an eventual transaction got the wrong result, or wrote the wrong rows"},
    {Check::kTtlStart, "CONN-7",
     "a relative TTL counts from a cluster time between the request's submission and its result",
     "a TTL was counted from the wrong time"},
    {Check::kDurableCopies, "CONN-8",
     "a wait for replicas never reports more copies of the connection's writes than are durable",
     "a wait for replicas reported more copies than are durable"},
    {Check::kNoNeedlessError, "CONN-9",
     "a mode switch causes no error before the request timeout, and no request fails because of "
     "another one in its batch",
     "a request failed needlessly, because of a mode switch or another request"},
    {Check::kBufferedBytes, "CONN-10",
     "the requests and results that a node buffers for a connection stay within its limits, "
     "however slowly the client reads",
     "a node buffered more for a connection than its limits allow"},
    {Check::kConnectionAnswered, "CONN-11",
     "every request of an open connection gets exactly one result",
     "a request of an open connection got no result, or more than one"},
    {Check::kProcedureServed, "CONN-12",
     "a quick procedure does not time out while its node completes other requests, unless it "
     "writes keys that others write too",
     "a quick procedure timed out while its node served other requests"},
    {Check::kProcedureTime, "CONN-13",
     "a procedure's time lies within its call and is that of its run; it reads nothing that was "
     "written later, and no slow procedure holds back its commit",
     "a procedure saw the wrong time or a later write, or was delayed by a slow one"},
    {Check::kProtocolTranslation, "CONN-14",
     "a Redis command or etcd call becomes the request that its client means, and its reply says "
     "what the result does, also whether a failed write may have been applied",
     "a Redis command or etcd call was translated or answered wrongly"},

    // ## History, watches and leases
    {Check::kWatchEvents, "WATCH-1",
     "a watch delivers exactly the reference model's changes, in order, with their previous rows "
     "and without splitting a revision; after a reset it lists the model's rows",
     "a watch missed, repeated, reordered or altered a change"},
    {Check::kWatchPosition, "WATCH-2",
     "a watch starts after what its node has acknowledged; progress neither overtakes a change nor "
     "precedes the watch's start; a watch is refused or ended only for a true reason",
     "a watch started, reported progress or ended at the wrong position, or without cause"},
    {Check::kWatchLevel, "WATCH-3",
     "once a stream is drained, its watches have every change that the node has applied, a "
     "resetting watch's rows equal the node's and lack those that have expired, and every command "
     "is answered. A state that its node cannot read is left out until it can",
     "a watch stayed behind its node, or left a command unanswered"},
    {Check::kLeaderlessWatchEnds, "WATCH-4",
     "a node that has no leader ends the streams that require one, within two election timeouts "
     "and the shortest one",
     "a watch that requires a leader stayed open without one"},
    {Check::kLeaseNotEarly, "LEASE-1",
     "no lease expires, or is logged as older than it is, before that time has passed since its "
     "last committed renewal, apart from the drift of monotonic clocks",
     "a lease expired or aged too early"},
    {Check::kLeaseExpires, "LEASE-2", "in a healed cluster every lease that is not renewed expires",
     "a lease that was not renewed did not expire"},
    {Check::kLeaseAges, "LEASE-3",
     "while there is no fault, a lease that is not renewed has its age logged at every checkpoint, "
     "and expires when the rest of its time to live has passed; a restart loses only the time "
     "since the last checkpoint",
     "a lease aged too slowly"},
    {Check::kLeaseSkipsOutage, "LEASE-4",
     "time in which a namespace has no leader does not count towards the age of a lease, apart "
     "from the time that the nodes need to notice it",
     "a lease aged while its namespace had no leader"},
    {Check::kLockHasOneHolder, "LOCK-1",
     "a lock or an election has one holder: a client that has won it has the oldest key until it "
     "releases it or its lease ends",
     "a client won a lock or an election that another one still holds"},
    {Check::kRetention, "HIST-1",
     "in a healed cluster compacted changes are removed, and a history shrinks to its retention",
     "a history was not trimmed to its retention in time"},

    // ## Single steps
    {Check::kSnapshotRules, "STEP-1",
     "a replica takes or answers each chunk of its leader, installs only one whole snapshot that "
     "its logs continue, and neither uses nor passes on a state that it has given up",
     "a replica broke a rule for receiving or sending snapshots"},
    {Check::kLeadershipRules, "STEP-2",
     "a leader hands over when it must, to the best usable voter and within a deadline; it "
     "quiesces only when idle; a voter without a leader campaigns, and skips terms",
     "a node broke a rule for handing over leadership, quiescing or campaigning"},
    {Check::kProposalRules, "STEP-3",
     "a leader logs a change of members, a step of a switch or an expiry only when its "
     "preconditions hold",
     "a leader logged a change whose preconditions did not hold"},
    {Check::kRestartRules, "STEP-4",
     "a node acts in a mode only once a restart would return to it, and compacts only eventual "
     "entries that a flush has covered. After a start it waits before it trusts its disk",
     "a node acted on a mode, or compacted entries, before that was durable"},
    {Check::kCollectionRules, "STEP-5",
     "a collection or a release names every entry that it depends on, refreshes included, and is "
     "applied only once they are merged, also for the second time. At a collection all members' "
     "disks hold those entries, and the same of each closed log. Unknown entries of a restored "
     "node are left out",
     "a garbage collection ignored entries that it depends on"},
    {Check::kEventualRules, "STEP-6",
     "an eventual replica's clock is past all its entries, its reads and refresh floors never go "
     "back, also across a restart, and a quorum read rests on reports that were requested after it "
     "arrived. It counts only on entries that a peer's disk holds, and keeps its limits",
     "an eventual replica's clock or reads went back, or a quorum read used old reports"},
    {Check::kSealRules, "STEP-7",
     "a boot writes only to its own log, only superseded logs are "
     "sealed, and only once all members hold them unless too many wait; no log is forgotten of "
     "which a member holds more; only covered entries are compacted, and only a restore has all "
     "logs merged again",
     "a node broke a rule for writing, sealing or compacting origin logs"},
    {Check::kRepairRules, "STEP-8",
     "replies to a repair are true, a node gives up an entry only on the replies of enough "
     "members, and a rebuild destroys nothing before it has succeeded",
     "a node broke a rule for repairing a log or rebuilding a state"},
    {Check::kRefusalRules, "STEP-9",
     "a local read waits for its token and for nothing else, a refusal has the cause that it "
     "names, no write that may be in a log is refused, and each "
     "request ends by its deadline",
     "a node wrongly refused or delayed a request"},
    {Check::kDrainRules, "STEP-10",
     "a node settles a debt only once it holds no entry of that era and no restart can return it "
     "there; a member's debts are not cancelled; an eventual era has no fallback, and none starts "
     "without a cause",
     "a debt of late writes ended too early, or fallback began too early"},
    {Check::kWorkRules, "STEP-11",
     "a node sends other nodes' eventual entries only when they are pulled, repeats its own and "
     "its quorum rounds only on request or after a timeout, logs no release without an effect, and "
     "has one flush in flight",
     "a node did work without a cause"},

    // ## Liveness
    {Check::kLeaderInTime, "LIVE-1",
     "the healed core elects a leader in time; the bound is extended while a snapshot waits for "
     "eventual writes with future timestamps",
     "the healed cluster elected no leader in time"},
    {Check::kAnswerInTime, "LIVE-2",
     "a client's operation is answered in time. A request that meets a split vote may fail; I-19 "
     "bounds those",
     "the healed cluster did not serve a client's operation in time"},
    {Check::kConvergenceInTime, "LIVE-3",
     "the logs and states of the healed core converge in time, its late writes are decided and "
     "its debts settled, and every log is compacted to its limit",
     "the healed cluster did not converge in time"},
    {Check::kProgressInCalm, "LIVE-4",
     "a group makes progress in time during faults, whenever no lasting fault is active or the "
     "nodes and links of a quorum are healthy. A replica that reports a recovery, repair or "
     "backlog is bound only by OLD-6, REPAIR-1 and LIVE-3",
     "a group made no progress although a quorum was healthy"},
    {Check::kWakeups, "LIVE-5", "no node requests wake-ups at the same instant forever",
     "a node requested wake-ups in an endless loop"},
    {Check::kRunEnds, "LIVE-6", "the run terminates", "the run did not end"},
    {Check::kSwitchEnds, "LIVE-7",
     "with enough healthy nodes, a requested switch reaches its fence or is aborted with a reason "
     "in time, and a node's write pause ends in time",
     "a mode switch, or its write pause, did not end in time"},
    {Check::kMajorityServes, "LIVE-8",
     "while a majority of voters is connected and has working disks, reads and writes through each "
     "of those nodes succeed in time, in every strong namespace and in the catalogue",
     "a healthy majority did not serve a request in time"},
    {Check::kSlowLeaderYields, "LIVE-9",
     "a leader whose log syncs are far slower than those of all its followers hands over in time",
     "a leader with a slow disk did not hand over in time"},
    {Check::kStallIsRemembered, "LIVE-10",
     "leadership does not return, unless an operator or a fault requires it, to a node whose log "
     "has just hung",
     "leadership returned to a node whose log had just hung"},
    {Check::kEqualDisksKeepLeader, "LIVE-11",
     "while all disks are equally slow, no leader loses its role, and a crashed one is replaced in "
     "time",
     "equally slow disks cost a leader its role, or delayed an election too long"},
    {Check::kFailedLeaderIsRemembered, "LIVE-12",
     "rebalancing gives no leadership to a node whose leadership has just failed",
     "rebalancing chose a node whose leadership had just failed"},
    {Check::kEachNodeServes, "LIVE-13",
     "after healing, each voter serves each kind of request in time, without a retry at another "
     "node; a namespace that has been eventual also completes a switch, and serves in the other "
     "mode",
     "a healed node did not serve a request, or complete a switch, in time"},
    {Check::kHungLeaderYields, "LIVE-14",
     "a leader whose log hangs steps down in time if the other voters are healthy and can elect a "
     "successor, in either mode and without load",
     "a leader whose log hangs did not step down in time"},
    {Check::kReplicaCatchesUp, "LIVE-15",
     "a healthy replica gets closer in time to a connected leader, or to any connected member that "
     "has eventual entries which it lacks, while other nodes stay down",
     "a healthy replica did not catch up in time"},
    {Check::kReadyNodeServes, "READY-1",
     "a node does not report that it is ready while it is cut off from the quorum that it needs, "
     "lacks a usable state or what was committed before its boot, or refuses eventual writes "
     "because of its timestamps. One that keeps refusing all reads or writes fails its probe or "
     "raises an alarm. A node that reports fallback may be ready",
     "a node reported that it is ready although it cannot serve"},
    {Check::kServingNodeIsReady, "READY-2",
     "a node that serves an eventual namespace without a quorum reports that it is ready for "
     "eventual clients",
     "a node that serves an eventual namespace reported that it is not ready"},
    {Check::kAlarmIsRaised, "ALARM-1",
     "a node raises an alarm in time if its state is lost or has diverged, if "
     "its log or state store hangs, if it has no leader or is recovering from an old disk, or if "
     "it refuses eventual writes for its timestamps or its unreplicated entries",
     "a node did not raise an alarm in time"},
    {Check::kAlarmHasCause, "ALARM-2",
     "no node of a cluster that has long been free of faults raises an alarm about a stall or a "
     "missing leader",
     "a node of a healthy cluster raised a false alarm"},
    {Check::kAlarmBlamesRightPart, "ALARM-3",
     "a node whose disk has always been fast does not report a stalled log, even if it is short of "
     "CPU time",
     "a node reported a stalled log although its disk was fast"},
    {Check::kAlarmClears, "ALARM-4",
     "once all members are healed, the alarms about stalls, damage, space, leaders and member "
     "changes clear in time",
     "an alarm did not clear in time after the cluster was healed"},
    {Check::kNewVotersAreHeard, "MEMBER-1",
     "a leader changes the voters only if it has lately heard from a majority of the new ones",
     "a leader changed the voters without having heard from a majority of the new ones"},
    {Check::kRemovedNodeRefuses, "MEMBER-2",
     "a removed node that reaches a member refuses requests in time, and no other node claims to "
     "be removed",
     "a removed node kept serving, or a member claimed to be removed"},
    {Check::kWritesAreHandedOver, "MEMBER-3",
     "when a member that is not declared lost is removed, the remaining members hold every "
     "acknowledged eventual write. Left out are writes that only a lost or restored disk held",
     "the removal of a member lost an acknowledged eventual write"},

    // ## Final state, boot and replies
    {Check::kDigestOfContent, "SCAN-1",
     "a state's digest and size equal those recomputed from its rows",
     "a state's digest or size does not match its rows"},
    {Check::kLogMakesState, "SCAN-2",
     "a state equals the result of applying the committed log to an empty state",
     "a node's final state does not follow from the committed log"},
    {Check::kNothingLeft, "SCAN-3",
     "no store holds data of a dropped namespace or of a replaced state. A node that has left a "
     "namespace may keep an unfinished rebuild of it",
     "a store still holds data of a dropped namespace or a replaced state"},
    {Check::kStoreRecovered, "BOOT-1", "an undamaged store recovers",
     "a node could not recover from an undamaged store"},
    {Check::kStopHasReason, "BOOT-2",
     "a node stops only after a failure. Lasting read errors count as one",
     "a node stopped although nothing had failed"},
    {Check::kLogIsThere, "BOOT-3", "a node that lost its log does not start",
     "a node started although it had lost its log"},
    {Check::kBackendResult, "STORE-1",
     "the segment log and the write buffer return what was written, and report disk errors",
     "the segment log or the write buffer returned wrong data, or hid a disk error"},
    {Check::kBackendRecovery, "STORE-2",
     "a crash leaves the segment log and the write buffer at their last sync or a later write, and "
     "causes no damage",
     "a crash damaged the segment log or the write buffer, or lost synced data"},
    {Check::kCacheBytes, "RES-1", "the durable log entries in a node's memory fit its cache budget",
     "a node's log cache exceeded its budget"},
    {Check::kLogBytes, "RES-2", "a node's log entries take at most checks.log_bytes",
     "a node's log entries grew beyond checks.log_bytes"},
    {Check::kCatchesUp, "RES-3",
     "a running node catches up within checks.catch_up while the load continues",
     "a node lagged for longer than checks.catch_up"},
    {Check::kMergeIsBounded, "RES-8",
     "a merge of several eventual entries writes no more keys than a message may have entries",
     "a merge of eventual entries wrote too many keys at once"},
    {Check::kFullDiskIsNoticed, "RES-4",
     "a node holds writes back once its disk has fewer free bytes or inodes than its reserve",
     "a node did not hold writes back although its disk is nearly full"},
    {Check::kPartialSnapshotIsDropped, "RES-9",
     "a node whose disk is nearly full keeps no partly received snapshot",
     "a node with a nearly full disk kept a partly received snapshot"},
    {Check::kCosts, "RES-10", "the cluster's work stays within checks.costs",
     "the cluster did more work than checks.costs allows"},
    {Check::kSpaceIsLeftForPeers, "RES-5",
     "an isolated node accepts no eventual put while the entries that only it holds exceed one "
     "member's share of its free space",
     "an isolated node accepted more eventual writes than its share of the free space"},
    {Check::kAnsweredOnce, "ANSWER-1",
     "a request is answered at most once, and only to the process that sent it",
     "a request was answered twice, or to the wrong process"},
    {Check::kWellFormedAnswer, "ANSWER-2", "every reply is well-formed",
     "a node sent a malformed reply"},
    {Check::kDroppedRefused, "ANSWER-3",
     "a node that knows that a namespace was dropped refuses requests for it",
     "a node served a namespace that it knew was dropped"},
    {Check::kSpoiledFrame, "CODEC-1", "a frame that was corrupted in transit is rejected",
     "a node accepted a frame that was corrupted in transit"},
    {Check::kCommittedIsKept, "KEEP-1",
     "beyond the fault model, a node truncates nothing that its own commit index covers",
     "a node truncated an entry that it knew to be committed"},
    {Check::kContradictedStateIsKept, "KEEP-2",
     "beyond the fault model, a node installs no snapshot of a log that contradicts an entry which "
     "it knows to be committed",
     "a node replaced its committed data with the snapshot of a leader that had lost it"},
    {Check::kDivergenceRaisesAlarm, "KEEP-3",
     "beyond the fault model, healed members that serve a namespace at one position have equal "
     "digests, or one of them raises an alarm",
     "two members serve different data, and neither raises an alarm"},
    {Check::kContradictionIsReported, "KEEP-4",
     "beyond the fault model, a node that sees a leader contradict its committed entries keeps "
     "running, does not follow that leader, and records the contradiction",
     "a node stopped at a contradiction, or did not record it"},
    {Check::kAssertion, "ASSERT", "no assertion of the engine fails", "an assertion did not hold"},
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

const char* FailureTextOf(Check check) { return CheckRowOf(check).failure; }

CheckSet InvariantChecks() {
  CheckSet checks;
  for (const CheckRow& row : kCheckRows) {
    const std::string_view id = row.id;
    checks[static_cast<std::size_t>(row.check)] =
        !id.starts_with("LIN-") && !id.starts_with("LIVE-");
  }
  for (const Check own_key : {Check::kLogBytes, Check::kStateBytes, Check::kCatchesUp})
    checks.reset(static_cast<std::size_t>(own_key));
  return checks.reset(static_cast<std::size_t>(Check::kAssertion));
}

CheckSet ChecksBeyondModel() {
  using enum Check;
  CheckSet checks;
  for (const Check check :
       {kCommittedIsKept, kContradictedStateIsKept, kDivergenceRaisesAlarm,
        kContradictionIsReported, kAssertion, kRecoveredTwice, kRoundTrip, kSpoiledFrame,
        kDigestOfContent, kStoreRecovered, kLogIsThere, kOldDiskHasCause, kBackendResult,
        kBackendRecovery, kAnsweredOnce, kWellFormedAnswer, kWakeups, kRunEnds})
    checks.set(static_cast<std::size_t>(check));
  return checks;
}

std::optional<Check> CheckOf(std::string_view id) {
  for (const CheckRow& row : kCheckRows) {
    if (id == row.id) return row.check;
  }
  return std::nullopt;
}

}  // namespace quorate::sim
