// What each check holds, in one sentence: for reports, the reference and whoever reads a failure.
#include "engine/base/check.h"
#include "sim/check/ids.h"

namespace quorate::sim {

const char* MeaningOf(Check check) {
  switch (check) {
    case Check::kOneLeaderATerm:
      return "a group has at most one leader per term";
    case Check::kOneMakerATerm:
      return "only the leader of a term creates entries of that term, and it accepts no proposals "
             "during a leadership transfer";
    case Check::kOneVoteATerm:
      return "a node votes at most once per term, across restarts";
    case Check::kRoles:
      return "a node grants votes, campaigns, leads, steps down and resets its election timer "
             "only as the election rules allow, and changes its role when they require it";
    case Check::kLogMatching:
      return "two logs with the same term at an index have the same entry there and the same "
             "prefix";
    case Check::kLeaderCompleteness:
      return "a new leader holds every entry that was committed in an earlier term";
    case Check::kCommittedOnQuorum:
      return "when an entry commits, a quorum of every active configuration holds it on disk";
    case Check::kStateMachineSafety:
      return "the entry applied at an index is the entry committed there";
    case Check::kMonotone:
      return "the term, commit index, applied index and snapshot index never decrease";
    case Check::kOwnTermCommit:
      return "a leader advances the commit index only to an entry of its own term";
    case Check::kCommittedStays:
      return "a node never truncates or overwrites an entry that it, or a leader of its own or an "
             "earlier term, has committed";
    case Check::kCommitKnown:
      return "the commit index never passes the end of the log, and on a follower never passes "
             "what the messages of that step verified";
    case Check::kMatchIsDurable:
      return "a peer's match index is at most what that boot of the peer holds durably";
    case Check::kProgress:
      return "the next index is above the match index, which never decreases within a leadership; "
             "in-flight windows stay within their limits and end where sending resumes";
    case Check::kContiguousAppend:
      return "the entries of an append are contiguous, and their terms do not decrease";
    case Check::kApplyOrder:
      return "entries are applied in order, without gaps, and only once they are on the node's own "
             "disk";
    case Check::kLeaderAppendOnly:
      return "a leader never overwrites its own log";
    case Check::kReadIndex:
      return "a read index covers every write acknowledged before the read arrived, and is "
             "confirmed by messages sent after it arrived";
    case Check::kFewTerms:
      return "elections settle: a healthy quorum does not start term after term, and election "
             "timeouts are randomised";
    case Check::kTermSource:
      return "a node never adopts a term from a snapshot or an entry; messages carry the sender's "
             "current term, and a node adopts a later term from any message other than a vote "
             "request";
    case Check::kStaleMessage:
      return "a message of an older term is answered, but changes neither a role nor a leader's "
             "view of its peers; every vote request is answered";
    case Check::kUpToDateVote:
      return "a vote is granted only to a candidate whose log is at least as up to date, and a "
             "refusal gives a true reason";
    case Check::kConfigurationChange:
      return "any two quorums that could decide intersect: configuration changes happen one at a "
             "time, by joint consensus";
    case Check::kEffectiveConfiguration:
      return "the active configuration is the one derived from the snapshot and the log";
    case Check::kJointLeft:
      return "a joint configuration is left exactly once";
    case Check::kOwnLife:
      return "no frame from another cluster, boot or data directory is acted on, and a frame "
             "names its true sender";
    case Check::kInstall:
      return "after a snapshot is installed, the log start, configuration and applied index are "
             "those of the snapshot";
    case Check::kNoGap:
      return "there is never a gap between the state store and the log: the log keeps the entries "
             "that recovery or a snapshot transfer needs, and a flush covers only what was "
             "written before it";
    case Check::kSnapshotContent:
      return "a snapshot holds exactly the reference model's rows at its index, and has the same "
             "bytes on every node that sends or installs it";
    case Check::kRecovery:
      return "the recovered state includes everything that was promised, and is a state that the "
             "disk could have left";
    case Check::kPromisedVote:
      return "after a restart the term is at least the promised one, and the vote in that term is "
             "unchanged";
    case Check::kDurableBeforeReply:
      return "no acknowledgement is sent before the sync that covers it";
    case Check::kAckedIsDurable:
      return "everything that was acknowledged is on disk";
    case Check::kDurablePointer:
      return "the durable index refers to the entry that is on disk at that index";
    case Check::kFailedSync:
      return "after a failed sync the node acknowledges nothing until it restarts";
    case Check::kCorruptionStops:
      return "corruption is detected when it is read: no store returns a corrupt row as valid, no "
             "reply based on one reports success, and a node that cannot read its store repairs it "
             "or stops";
    case Check::kRecoveredTwice:
      return "recovering twice gives the same result";
    case Check::kExactlyOnce:
      return "a write with a session and a sequence number takes effect at one index only, as "
             "does opening a session, and a retry gets the same result";
    case Check::kSessions:
      return "session tables are equal at equal applied indexes, and no command of an evicted "
             "session succeeds";
    case Check::kSameState:
      return "state digests are equal at equal applied indexes";
    case Check::kModelReply:
      return "every reply equals the reference model's reply at the same log position";
    case Check::kVersions:
      return "the versions of a key increase and equal the index of their write; revisions never "
             "decrease";
    case Check::kIsolation:
      return "a command changes only its own namespace";
    case Check::kRoundTrip:
      return "decoding an encoded value gives the original value";
    case Check::kTruthfulFail:
      return "a command that was refused as certainly not applied is in no committed log";
    case Check::kLimits:
      return "queues, messages and apply batches stay within their limits, their accounting is "
             "correct, and pinned snapshots and the log are released in time";
    case Check::kSerialReply:
      return "a reply equals the reference model's reply at the operation's log position";
    case Check::kSerialTime:
      return "an operation's log position is not before anything that clients had seen when it "
             "began";
    case Check::kSerialPlace:
      return "an operation's log position is a committed entry that belongs to this operation";
    case Check::kVersionOrder:
      return "the history of each key is linearizable, judged by versions alone, without log "
             "positions";
    case Check::kSearch:
      return "some order of the operations respects real time and explains every reply";
    case Check::kOneModeAnEra:
      return "all nodes agree on the mode and era of each epoch of a namespace";
    case Check::kStandingStays:
      return "the era and epoch that a node reports never decrease, across restarts; a request "
             "that names a mode or an epoch is served in it";
    case Check::kFence:
      return "a fenced node accepts no writes, and an eventual era keeps its members and ends "
             "only once all of them are fenced and hold exactly the cut";
    case Check::kCut:
      return "an eventual era ends with every entry that any member reported holding, and with no "
             "entry that was never created";
    case Check::kFate:
      return "an acknowledged eventual write is an entry with the requested content, is on as many "
             "disks as requested, and remains on a disk or in the state that the next era starts "
             "with";
    case Check::kVectorStays:
      return "a replica holds every entry of an eventual era that it reported holding, across "
             "restarts";
    case Check::kMergeOfVector:
      return "the visible state of an eventual namespace is the merge of exactly the entries that "
             "its vector names; equal vectors mean equal states";
    case Check::kCollected:
      return "tombstones and entries of an eventual era are removed only once enough members hold "
             "them, and no later entry is as old as a removed tombstone";
    case Check::kOneDot:
      return "a sequence number of an origin identifies one entry, created by one node; an "
             "origin's timestamps increase, and its writes see its earlier writes";
    case Check::kOfItsTime:
      return "a node accepts no entry whose timestamp is further ahead of cluster time than the "
             "clock bound allows";
    case Check::kShownIsDurable:
      return "a node shows, sends or reports holding an entry of an eventual era only once the "
             "entry is durable on that node";
    case Check::kSeenIsShown:
      return "a client never reads an older state of an eventual namespace than it has seen, and "
             "its writes see, and are ordered after, everything that it has seen";
    case Check::kQuorumRead:
      return "a quorum read sees every acknowledged write that a majority held when the read "
             "arrived";
    case Check::kEndsInTime:
      return "no key expires early: the time by which it expires is ahead of no clock in the "
             "cluster by more than the clock bound plus drift";
    case Check::kOverStaysOver:
      return "an expired key is never returned again: not after the entry that expired it, not by "
             "a read at a later cluster time, and not after it was garbage-collected";
    case Check::kOverInTheNextEra:
      return "a key that an eventual era hid as expired is absent in the strong era that follows, "
             "provided that the nodes' cluster times are within the clock bound";
    case Check::kTimeKeepsPace:
      return "a TTL lasts its duration: between cold starts, cluster time stays within the clock "
             "bound of true time plus drift and slew, and no strong TTL starts from an unconfirmed "
             "wall clock";
    case Check::kExpiresInTime:
      return "no key expires late: a linearizable or eventual read returns no key that expired "
             "more than the clock bound before it arrived";
    case Check::kStaysExpiredHere:
      return "a node never returns a key that it has shown as expired, not even after a restart";
    case Check::kExpiresByClusterTime:
      return "no key expires by a time that is ahead of every verified cluster time by more than "
             "the clock bound plus drift";
    case Check::kVersionComesFirst:
      return "nothing that needs a cluster version is written or forwarded before that version is "
             "committed";
    case Check::kVersionIsSupported:
      return "a cluster version is logged only while every member is connected to the leader and "
             "supports it";
    case Check::kResultOfModel:
      return "a strong request's result equals the reference model's at its log position, in the "
             "mode that it required";
    case Check::kResultInRealTime:
      return "a strong request's log position is committed, and follows everything that was "
             "committed when the request was submitted (for a stale read, everything in its token)";
    case Check::kAppliedAtMostOnce:
      return "a transaction takes effect at most once, and never if it was reported as not applied";
    case Check::kConnectionOrder:
      return "a request sees every earlier conflicting request of its connection and no later one, "
             "and the connection's reads never go back; only a stale read may miss a strong write";
    case Check::kWatchedKeys:
      return "a transaction runs only if its watched keys have the versions that the first watch "
             "saw, and is refused after a failed watch";
    case Check::kEventualResult:
      return "an eventual transaction's results and writes, including whether a delete found its "
             "key, follow from the rows that its node had";
    case Check::kTtlStart:
      return "a relative TTL counts from a cluster time between the request's submission and its "
             "result";
    case Check::kDurableCopies:
      return "a wait for replicas never reports more copies of the connection's writes than are "
             "durable";
    case Check::kNoNeedlessError:
      return "a mode switch causes no error before the request timeout, and no request fails "
             "because of another one in its batch";
    case Check::kBufferedBytes:
      return "the requests and results that a node buffers for a connection stay within its "
             "limits, however slowly the client reads";
    case Check::kProcedureServed:
      return "a quick procedure does not time out while its node completes other requests, unless "
             "it writes keys that others write too";
    case Check::kProcedureTime:
      return "a procedure's time lies within its call and is that of its run; it reads nothing "
             "that was written later, and no slow procedure holds back its commit";
    case Check::kConnectionAnswered:
      return "every request of an open connection gets exactly one result";
    case Check::kWatchEvents:
      return "a watch delivers exactly the reference model's changes, in order, with their "
             "previous rows and without splitting a revision; after a reset it lists the model's "
             "rows";
    case Check::kWatchPosition:
      return "a watch starts after what its node has acknowledged; progress neither overtakes a "
             "change nor precedes the watch's start; a watch is refused or ended only for a true "
             "reason";
    case Check::kWatchLevel:
      return "once a stream is drained, its watches have every change that the node has applied, a "
             "resetting watch's rows equal the node's and lack those that have expired, and every "
             "command is answered";
    case Check::kLeaderlessWatchEnds:
      return "a node that has no leader ends the streams that require one, within two election "
             "timeouts and the shortest one";
    case Check::kLeaseNotEarly:
      return "no lease expires, or is logged as older than it is, before that time has passed "
             "since its last committed renewal, apart from the drift of monotonic clocks";
    case Check::kLeaseExpires:
      return "in a healed cluster every lease that is not renewed expires";
    case Check::kLeaseAges:
      return "while there is no fault, a lease that is not renewed has its age logged at every "
             "checkpoint, and expires when the rest of its time to live has passed; a restart "
             "loses only the time since the last checkpoint";
    case Check::kLeaseSkipsOutage:
      return "time in which a namespace has no leader does not count towards the age of a lease, "
             "apart from the time that the nodes need to notice it";
    case Check::kRetention:
      return "in a healed cluster compacted changes are removed, and a history shrinks to its "
             "retention";
    case Check::kLeaderInTime:
      return "the healed core elects a leader in time; the bound is extended while a snapshot "
             "waits for eventual writes with future timestamps";
    case Check::kAnswerInTime:
      return "a client's operation is answered in time";
    case Check::kConvergenceInTime:
      return "the logs and states of the healed core converge in time, and every log is compacted "
             "to its limit";
    case Check::kProgressInCalm:
      return "a group makes progress in time during faults, whenever no lasting fault is active "
             "or the nodes and links of a quorum are healthy";
    case Check::kWakeups:
      return "no node requests wake-ups at the same instant forever";
    case Check::kRunEnds:
      return "the run terminates";
    case Check::kSwitchEnds:
      return "with enough healthy nodes, a requested switch reaches its fence or is aborted with "
             "a reason in time, and a node's write pause ends in time";
    case Check::kMajorityServes:
      return "while a majority of voters is connected and has working disks, reads and writes "
             "through each of those nodes succeed in time, in every strong namespace and in "
             "the catalogue";
    case Check::kSlowLeaderYields:
      return "a leader whose log syncs are far slower than those of all its followers hands "
             "over in time";
    case Check::kStallIsRemembered:
      return "leadership does not return, unless an operator or a fault requires it, to a node "
             "whose log has just hung";
    case Check::kAlarmIsRaised:
      return "a node raises an alarm in time if its log or state store hangs, or if it has no "
             "leader";
    case Check::kAlarmHasCause:
      return "no node of a cluster that has long been free of faults raises an alarm about a "
             "stall or a missing leader";
    case Check::kNewVotersAreHeard:
      return "a leader changes the voters only if it has lately heard from a majority of the "
             "new ones";
    case Check::kRemovedNodeRefuses:
      return "a removed node that reaches a member refuses requests in time, and no other node"
             " claims to be removed";
    case Check::kRepairInTime:
      return "while everything has an intact copy, a connected cluster repairs all damage in time";
    case Check::kStopsOnlyWithoutCopy:
      return "a node gives up a repair only if no intact copy is left";
    case Check::kRepairRestoresEntry:
      return "a repair writes exactly the entry that the log had in that place";
    case Check::kDigestOfContent:
      return "a state's digest and size equal those recomputed from its rows";
    case Check::kLogMakesState:
      return "a state equals the result of applying the committed log to an empty state";
    case Check::kNothingLeft:
      return "no store holds data of a dropped namespace or of a replaced state";
    case Check::kStoreRecovered:
      return "an undamaged store recovers";
    case Check::kStopHasReason:
      return "a node stops only after a failure";
    case Check::kLogIsThere:
      return "a node that lost its log does not start";
    case Check::kBackendResult:
      return "the segment log and the write buffer return what was written, and report disk errors";
    case Check::kBackendRecovery:
      return "a crash leaves the segment log and the write buffer at their last sync or a later "
             "write, and causes no damage";
    case Check::kCacheBytes:
      return "the durable log entries in a node's memory fit its cache budget";
    case Check::kLogBytes:
      return "a node's log entries take at most checks.log_bytes";
    case Check::kCatchesUp:
      return "a running node catches up within checks.catch_up while the load continues";
    case Check::kAnsweredOnce:
      return "a request is answered at most once, and only to the process that sent it";
    case Check::kWellFormedAnswer:
      return "every reply is well-formed";
    case Check::kDroppedRefused:
      return "a node that knows that a namespace was dropped refuses requests for it";
    case Check::kSpoiledFrame:
      return "a frame that was corrupted in transit is rejected";
    case Check::kExcuse:
      return "a run that ends as excused has a valid certificate of quorum loss";
    case Check::kAssertion:
      return "no assertion of the engine fails";
    case Check::kCount_:
      break;
  }
  UNREACHABLE("no such check");
}

}  // namespace quorate::sim
