/* The repair of a forked origin log. (docs/internals/adr/0020-forked-origins.md)

Node MAKER wrote one common entry and then the old branch, of which each peer holds any prefix. It has returned with a disk that
has only the common entry, and writes the new branch.

Properties
  writes_kept   A write that survived the restore, or was made since, stays in a durable log or state.
  rows_match    A state that counts as current has the writes of its node's branch.
  order_kept    A republished write does not beat a later write of its maker.
  converges     From every state, ROUNDS rounds without faults leave all nodes with one log, all writes and no known fork.

Bounds
  NODES         members, all voters
  OLD, NEW      entries in each branch; OLD + NEW <= 7
  CACHED        1: a node can compare a tip with any entry of its log; 0: only with both ends, as after a restart
  COMPACTION    of the old branch; 0: none, 1: what all members report, 2: also what a member lacks, as after a release
  LATER_WRITE   1: the maker also writes under its new origin
  CLOCK_BEHIND  1: the new branch has earlier timestamps than the old one
  LOSS          1: the maker's disk may be lost, and is then declared so, while both peers have a state
  SILENCE       1: a peer may find the maker silent at any time, and yield without waiting for it
  Crashes and reconnects are unlimited.

Abstractions
  Entries are numbered in the order of their timestamps. A place in a log is the set of the entries up to it: its size is the
  sequence number, equal sets have equal chain digests, and the larger mask has the later timestamp.
  Messages arrive at once or never, but a node acts on a stored tip or snapshot at any later time.
  An append is synced and merged at once, because it is not sent or acknowledged before. Any node with a state may lead.
  Other origins do not fork, so a durable republished write reaches every node.
  Left out: a second restore, compaction of the new branch, mode switches, tombstones, and the comparison of row digests.
*/
#include "common.pml"

mtype = { NO_REPUBLISH, ADOPTS_BEFORE_REPUBLISH, FRESH_TIMESTAMPS, EVERY_NODE_YIELDS, ONLY_MAKER_YIELDS, TIPS_ONLY_COUNT,
          SENDER_NOT_TOLD, SKIPS_OVER_BRANCH, KEEPS_ROWS, ANY_SNAPSHOT, ANY_SNAPSHOT_AFTER_SKIP, KEEPS_HELD_SNAPSHOT,
          YIELDS_ONLY_TO_ADOPTERS, WAITS_FOR_LOST_MAKER };
hidden byte writes_kept, rows_match, order_kept, converges;

typedef Store {
  byte start, last;  /* the log has the entries between these places */
  byte rows;         /* the entries that the state has merged */
  byte republished;
  bool adopted
}
typedef Peer {
  bit forked, beyond_repair;
  bit same_branch;   /* its last tip allows its snapshot */
  bit has_adopted;   /* its next report counts one more adoption */
  byte tip           /* its tip, if this node yields to it */
}
typedef Node {
  Store memory, disk;
  Peer peers[NODES];
  byte job_peer, job_tip;  /* job_tip 0: no job */
  byte job_done;           /* common or republished up to here; 0: not compared yet */
  byte snapshot_from, snapshot;
  bit was_held             /* the snapshot has waited for a tip */
}
Node node[NODES];
bool lost_own_entries, retired;  /* the maker's view of the origin */
bool is_maker_lost;
byte written;
byte maker_clock, later_write;   /* timestamps in the maker's new origin */
hidden byte i, at, next, held, pass, is_healed;

#define MAKER 0
#define ROUNDS 12
#define COMMON 1
#define OLD_BRANCH (COMMON | (BIT(OLD) - 1) << (1 + CLOCK_BEHIND * NEW))
#define NEW_BRANCH (COMMON | (BIT(NEW) - 1) << (1 + (1 - CLOCK_BEHIND) * OLD))
#define me node[n]
#define mine node[n].memory
#define theirs node[p].memory
#define peer node[n].peers[p]
#define NEXT(place, log) ((place) | LOWEST((log) & ~(place)))
#define LACKS(store) (SIZE(store.rows) < SIZE(store.start))
#define EXISTS(n) (n != MAKER || !is_maker_lost)
#define OWNS(n) (n == MAKER && !retired)

inline Copy(to, from) {
  to.start = from.start; to.last = from.last; to.rows = from.rows; to.republished = from.republished; to.adopted = from.adopted
}

/* Code: Era::OnPersisted */
inline Sync() { Copy(me.disk, mine) }

/* The state merges the entries whose sequence numbers it has not reached.
   Code: MergeFeed::StartMerges */
inline SyncAndMerge() {
  at = mine.start;
  do
  :: at != mine.last -> next = NEXT(at, mine.last); TRY(SIZE(at) == SIZE(mine.rows) -> mine.rows = mine.rows | (next & ~at)); at = next
  :: else -> break
  od;
  Sync()
}

/* Code: ForkRepair::SlotOfJob, ForkRepair::EndJob */
inline EndJob(a, b) {
  TRY(node[a].job_peer == b -> node[a].job_peer = 0; node[a].job_tip = 0; node[a].job_done = 0)
}

/* Code: BranchTracker::OnFork */
inline AddFork(a, b) { node[a].peers[b].forked = true; lost_own_entries = lost_own_entries || OWNS(a) }

/* Code: Forks::RemovePeer, Forks::RemoveOrigin */
inline RemoveFork(b) {
  me.peers[b].forked = false; me.peers[b].beyond_repair = false; me.peers[b].has_adopted = false; me.peers[b].tip = 0; EndJob(n, b)
}

inline ForgetTips() { EACH_NODE(i) { me.peers[i].same_branch = false } }

inline CountForks() { held = 0; EACH_NODE(i) { held = held + me.peers[i].forked } }

/* ---- writes and gossip ---- */

/* Code: BranchTracker::AllowsWrites, Era::OnPrepared */
inline Write() {
  if :: n == MAKER && !lost_own_entries && !me.job_tip ->
    if
    :: !retired -> mine.last = NEXT(mine.last, NEW_BRANCH); written = written | mine.last; SyncAndMerge()
    :: retired && !later_write && LATER_WRITE -> later_write = MAX(maker_clock, written & NEW_BRANCH); Sync()
    :: else
    fi
  :: else fi
}

/* Code: EntrySender::OnPull, EntryReceiver::OnEntries, OriginLog::Look, SkipReleased */
inline Fetch(is_reply_delivered) {
  if :: SIZE(theirs.last) > SIZE(mine.last) && !(theirs.adopted && LACKS(theirs)) ->
    if
    :: SIZE(theirs.start) > SIZE(mine.last) ->
       CountForks();
       if
       :: OWNS(n) -> lost_own_entries = true
       :: !OWNS(n) && theirs.start <= mine.last && BUG != SKIPS_OVER_BRANCH -> AddFork(n, p)
       :: else -> TRY(held == 0 -> mine.start = theirs.start; mine.last = theirs.start; Sync(); ForgetTips())
       fi
    :: else ->
       if
       :: !SUBSET(mine.last, theirs.last) -> AddFork(n, p); TRY(is_reply_delivered && BUG != SENDER_NOT_TOLD -> AddFork(p, n))
       :: else -> if :: OWNS(n) -> lost_own_entries = true :: else -> mine.last = NEXT(mine.last, theirs.last); SyncAndMerge() fi
       fi
    fi
  :: else fi
}

/* Code: ForkRepair::Yields, PeerReports::BranchAdoptedByPeer */
#define maker node[MAKER].memory
#define AGREES_WITH_MAKER (!is_maker_lost && maker.adopted && !LACKS(maker) && maker.last == theirs.last && BUG != YIELDS_ONLY_TO_ADOPTERS)
#define REPLACES_MAKER ((is_maker_lost || SILENCE) && mine.last > theirs.last && BUG != WAITS_FOR_LOST_MAKER)
#define YIELDS (mine.adopted -> theirs.adopted && p < n : \
                n == MAKER || REPLACES_MAKER || \
                ((theirs.adopted || AGREES_WITH_MAKER) && BUG != ONLY_MAKER_YIELDS) || BUG == EVERY_NODE_YIELDS)

/* A tip shows an adoption before that is durable.
   Code: SendReportIfDue, Era::OnReport, BranchTracker::CompareTip, Forks::Compare */
inline ReceiveTip() {
  TRY(peer.has_adopted -> RemoveFork(p));
  peer.same_branch = false;
  at = SIZE(theirs.last);
  if
  :: at == SIZE(mine.start) || at == SIZE(mine.last) || (CACHED && SIZE(mine.start) < at && at < SIZE(mine.last)) ->
     if
     :: SUBSET(theirs.last, mine.last) || BUG == TIPS_ONLY_COUNT ->
        RemoveFork(p); peer.same_branch = LACKS(mine) && !LACKS(theirs)
     :: else -> AddFork(n, p)
     fi
  :: else ->
     TRY((at < SIZE(mine.last)) != (theirs.last < mine.last) -> AddFork(n, p));
     peer.same_branch = LACKS(mine) && !LACKS(theirs) && !mine.adopted && !peer.forked && at >= SIZE(mine.start)
  fi;
  peer.tip = (peer.forked && YIELDS -> theirs.last : 0);
  TRY(OWNS(n) && !LACKS(theirs) && at > SIZE(mine.last) -> lost_own_entries = true)
}

/* The peers still count the maker's reports from before the restore.
   Code: HeldEverywhere, LogTrimmer::OnFlushed */
inline Compact() {
  if :: COMPACTION && mine.start != mine.last && !LACKS(mine) && SUBSET(mine.last, OLD_BRANCH) ->
    CountForks();
    EACH_NODE(i) { held = held + (COMPACTION == 1 && i != MAKER && SIZE(node[i].memory.rows) <= SIZE(mine.start)) }
    TRY(held == 0 -> mine.start = NEXT(mine.start, mine.last); Sync())
  :: else fi
}

/* ---- the repair ---- */

/* Code: ForkRepair::RequestOrigin, Catalogue::RetireOrigin, Era::FollowOwnOrigin */
inline Retire() {
  TRY(n == MAKER && lost_own_entries -> retired = true; lost_own_entries = false)
}

/* Code: ForkRepair::StartJob */
inline StartJob() {
  TRY(!me.job_tip && peer.tip && !peer.beyond_repair -> me.job_peer = p; me.job_tip = peer.tip)
}

/* Code: ForkRepair::OnReply, ForkRepair::Compare */
inline Compare() {
  if :: me.job_tip && me.job_peer == p && !me.job_done ->
    at = mine.start;
    do
    :: next = NEXT(at, mine.last);
       if
       :: at != mine.last && (SIZE(at) < SIZE(theirs.start) -> next <= theirs.start : SUBSET(next, theirs.last)) -> at = next
       :: else -> break
       fi
    od;
    if
    :: SIZE(at) >= SIZE(theirs.start) && !SUBSET(at, theirs.last) -> peer.beyond_repair = true; EndJob(n, p)
    :: else -> if :: at == mine.last || at == theirs.last -> RemoveFork(p) :: else -> me.job_done = at fi
    fi;
    GOAL(finds_fork_in_compacted_log, me.job_done && SIZE(at) < SIZE(theirs.start))
  :: else fi
}

/* Code: ForkRepair::Republish, Republish */
inline Republish() {
  if :: me.job_done && me.job_done != mine.last && !OWNS(n) ->
    next = NEXT(me.job_done, mine.last);
    GOAL(republishes_again, mine.republished & next & ~me.job_done);
    TRY(BUG != NO_REPUBLISH -> mine.republished = mine.republished | (next & ~me.job_done));
    me.job_done = next;
    at = (BUG == FRESH_TIMESTAMPS -> 255 : (n == MAKER && !mine.adopted -> MAX(next, me.job_tip) : next));
    CHECK(order_kept, !later_write || at <= later_write);
    TRY(n == MAKER && at > NEW_BRANCH -> maker_clock = MAX(maker_clock, at))
  :: else fi
}

/* Code: ForkRepair::Continue, Era::Adopt */
inline Adopt() {
  if :: me.job_done && (me.job_done == mine.last || BUG == ADOPTS_BEFORE_REPUBLISH) && !OWNS(n) && mine.republished == me.disk.republished ->
    GOAL(peer_follows_maker, n != MAKER);
    mine.start = me.job_tip; mine.last = me.job_tip; mine.adopted = true;
    TRY(BUG != KEEPS_ROWS -> mine.rows = 0);
    EACH_NODE(i) { RemoveFork(i); me.peers[i].same_branch = false; node[i].peers[n].has_adopted = node[i].peers[n].forked }
  :: else fi
}

/* Code: BranchTracker::AcceptsStateOf */
#define ACCEPTS_STATE ((peer.same_branch && !peer.forked) || BUG == ANY_SNAPSHOT || (BUG == ANY_SNAPSHOT_AFTER_SKIP && !mine.adopted))

/* Code: Raft::RequestChunk, Raft::OnSnapshotChunk */
inline ReceiveSnapshot() {
  TRY(LACKS(mine) && !LACKS(theirs) -> me.snapshot_from = p; me.snapshot = theirs.rows; me.was_held = !ACCEPTS_STATE)
}

/* Code: ModeTracker::HelpInstall, LogSet::FitOf, Era::Begin */
inline Install() {
  if :: me.snapshot && me.snapshot_from == p && ACCEPTS_STATE && SIZE(me.snapshot) <= SIZE(mine.last) ->
    TRY(SIZE(me.snapshot) >= SIZE(mine.start) && !(me.was_held && theirs.adopted && BUG != KEEPS_HELD_SNAPSHOT) ->
        mine.rows = me.snapshot; SyncAndMerge(); ForgetTips());
    me.snapshot = 0; me.snapshot_from = 0; me.was_held = false
  :: else fi
}

/* Code: Forks::RemoveFoundBefore */
inline ExpireFork() {
  TRY(peer.forked && (SUBSET(mine.last, theirs.last) || SUBSET(theirs.last, mine.last)) -> RemoveFork(p))
}

/* ---- faults ---- */

/* Code: Era::OnLinkUp */
inline Reconnect(a, b) { EndJob(a, b); node[a].peers[b].same_branch = false }

/* Code: Era::Era, Era::Start */
inline Crash() {
  GOAL(crash_undoes_adoption, mine.adopted && !me.disk.adopted);
  Copy(mine, me.disk);
  me.snapshot = 0; me.snapshot_from = 0; me.was_held = false; lost_own_entries = lost_own_entries && n != MAKER;
  EACH_NODE(i) { RemoveFork(i); Reconnect(n, i); Reconnect(i, n); node[i].peers[n].has_adopted = false }
}

/* The writes that only the maker has are lost with it.
   Code: Forks::RemovePeer */
inline LoseMaker() {
  if :: LOSS && n == MAKER && !LACKS(node[1].memory) && !LACKS(node[NODES - 1].memory) ->
    Crash();
    is_maker_lost = true; retired = false; written = 0; maker_clock = 0;
    mine.start = 0; mine.last = 0; mine.rows = 0; mine.republished = 0; mine.adopted = false; Sync();
    EACH_NODE(n) { RemoveFork(MAKER); written = written | me.disk.rows | me.disk.republished }
    n = MAKER
  :: else fi
}

/* ---- properties ---- */

inline CheckState() {
  held = 0;
  EACH_NODE(n) {
    held = held | (me.disk.last & ~me.disk.start) | me.disk.rows | me.disk.republished;
    CHECK(rows_match, LACKS(mine) || mine.rows == mine.last)
  }
  CHECK(writes_kept, SUBSET(written, held))
}

inline Heal() {
  for (pass : 1 .. ROUNDS) {
    EACH_NODE(n) {
      EACH_NODE(p) {
        if
        :: p != n && EXISTS(n) && EXISTS(p) ->
           ExpireFork(); Fetch(true); ReceiveTip(); Retire(); StartJob(); Compare(); Republish();
           Sync(); Adopt(); ReceiveSnapshot(); Install()
        :: else
        fi
      }
    }
    is_healed = true; at = 0;
    EACH_NODE(n) {
      CountForks();
      is_healed = is_healed && held == 0 && (!EXISTS(n) || mine.last == node[1].memory.last) && mine.rows == mine.last;
      at = at | mine.rows | mine.republished
    }
    TRY(is_healed -> break)
  }
  CHECK(converges, is_healed && SUBSET(written, at));
  GOAL(keeps_both_branches, at == (OLD_BRANCH | NEW_BRANCH));
  GOAL(only_fetches_forgotten_entries, retired && !node[MAKER].memory.adopted)
}

#define STEP(step) d_step { step; printf(#step); printf(" node %d, peer %d\n", n, p) }

active proctype cluster() {
  byte n, p;  /* the step's node and peer */
  atomic {
    EACH_NODE(n) {
      mine.start = COMMON; mine.last = COMMON;
      do :: n != MAKER && mine.last != OLD_BRANCH -> mine.last = NEXT(mine.last, OLD_BRANCH) :: break od;
      mine.rows = mine.last; written = written | mine.last; Sync();
      printf("node %d starts with %d old entries\n", n, SIZE(mine.last) - 1)
    }
    n = 0
  }
  do
  :: d_step { CheckState(); printf("Heal()\n"); Heal(); n = 0; p = 0 }
  :: atomic {
       select(n : 0 .. NODES - 1); select(p : 0 .. NODES - 1);
       TRY(!EXISTS(n) || !EXISTS(p) -> n = 1; p = 1);
       if
       :: p == n ->
          if
          :: STEP(Write()) :: STEP(Retire()) :: STEP(Republish()) :: STEP(Adopt()) :: STEP(Sync()) :: STEP(Compact()) :: STEP(Crash())
          :: STEP(LoseMaker())
          fi
       :: else ->
          if
          :: STEP(Fetch(true)) :: STEP(Fetch(false)) :: STEP(ReceiveTip()) :: STEP(StartJob()) :: STEP(Compare())
          :: STEP(ReceiveSnapshot()) :: STEP(Install()) :: STEP(ExpireFork()) :: STEP(Reconnect(n, p))
          fi
       fi;
       n = 0; p = 0
     }
  od
}
