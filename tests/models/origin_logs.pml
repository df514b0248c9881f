/* One origin log per boot: collection, compaction and sealing, while a node returns from old copies of its disk.
   (docs/internals/eventual.md)

Properties
  same_rows      Unless a second merge is pending, a node has the row that its applied index and its merged entries define.
  stays_deleted  Without a restore, no collection changes what a client sees.
  write_wins     A write beats the row that its node shows.
  tokens_kept    A node that accepts a token has merged its entries, and shows no value that an uncovered one of them beats.
  converges      From every state, ROUNDS rounds without faults leave all nodes with the same row and with every entry that a
                 disk holds.

Bounds
  NODES                               2 or 3 members, all voters; node 0 leads
  SETS, DELETES, REFRESHES, PROMISES  entries of each kind; at most 7 in all
  SETTERS, DELETERS                   the sets of nodes that write those kinds
  LEAPS                               timestamps that skip a tick; all others are as early as the HLC allows
  COLLECTS, RELEASES                  Raft entries
  CRASHES                             of any nodes
  RESTORES                            of the last node, each from any copy

Abstractions
  There is one key. Logs and vectors are sets of entries, so a vector is always
  expanded by the table of ends. Raft is one committed log, and the leader proposes only once it has applied all of it.
  A report arrives at once, but is sent at any time or never, and outlives its boot.
  An entry is synced and merged at once, and the state store is always flushed. A covered entry may or may not be compacted.
  A collection waits for every refresh that a report lists, in place of the leader's two rounds.
  Left out: membership changes, expiry, stubs, paged collections, damage, and pruning the table of ends.
*/
#include "common.pml"

mtype = { ONE_LOG_PER_NODE, NO_TIE_BREAK, COLLECT_IGNORES_CLOSED_LOGS, NO_SECOND_MERGE, SECOND_MERGE_SKIPS_REFRESHES,
          READS_DURING_SECOND_MERGE, APPLIES_DURING_SECOND_MERGE, COMPACTS_UNCOVERED, SEAL_FORGETS_LOG, SEAL_FORGETS_CLOCK,
          SNAPSHOT_KEEPS_CLOCK, TOKEN_WITHOUT_SEAL, WAITS_FOR_SEALED_LOG };
hidden byte same_rows, stays_deleted, write_wins, tokens_kept, converges;

/* An entry's number gives its kind. A row is the number of an entry, and 0 is no row. */
#define ENTRIES (SETS + DELETES + REFRESHES + PROMISES)
#define KIND(first, count) ((BIT(count) - 1) << (1 + first))
#define ALL_SETS KIND(0, SETS)
#define ALL_DELETES KIND(SETS, DELETES)
#define ALL_REFRESHES KIND(SETS + DELETES, REFRESHES)
#define ALL_PROMISES KIND(SETS + DELETES + REFRESHES, PROMISES)
#define WRITERS (NODES + CRASHES + RESTORES)
#define ROUNDS 6

typedef Entry {
  byte writer, stamp;
  byte horizon; /* of a refresh: that of its node */
  byte before;  /* the earlier entries of its log */
  short rank    /* the value's version, then the refresh's; 0 for a promise */
}
typedef Control {  /* a Raft entry, and the replicated state after it */
  byte horizon;    /* 0: a Release */
  byte named;      /* the writers that a Collect names */
  byte covered, sealed, seal_index;
  byte row         /* of a node that has merged only the covered entries */
}
typedef Node {
  byte writer, clock;
  byte issued;         /* the last timestamp of this boot */
  byte held, dropped;  /* the logs reach to `held`, but lack the uncovered entries in `dropped` */
  byte applied, merged, row;
  byte redo;           /* the entries that await their second merge */
  byte lost_refresh;   /* the latest timestamp of a refresh that has lost to a write which its node had collected */
  byte reported, reported_writer  /* as the leader knows them */
}
Entry entry[ENTRIES + 1];
Control raft[COLLECTS + RELEASES + 1];
Node node[NODES];
byte log_of[WRITERS], origin_of[WRITERS];
byte written, last, leaps, collects, crashes, restores;
hidden byte i, j, set, other, best, low, high, pass, is_healed, on_disks;

#define me node[n]
#define peer node[p]
#define leader node[0]
#define state raft[me.applied]
#define tail raft[last]
#define EACH_ENTRY(e) for (e : 1 .. ENTRIES)
#define LOG(e) log_of[entry[e].writer]
#define IS_LIVE(e) HAS(ALL_SETS | ALL_REFRESHES, e)
#define IS_COLLECTED(e, control) (HAS(ALL_DELETES, e) && entry[e].stamp <= control.horizon)
#define HAS_GAP(one) (one.dropped & (~one.merged | one.redo))
#define VIEW(i) (i == 0 -> leader.merged : node[i].reported)
#define WRITER(i) (i == 0 -> leader.writer : node[i].reported_writer)

/* The entry's number stands for its content. */
#define BEATS(a, b) (entry[a].rank > entry[b].rank || (entry[a].rank == entry[b].rank && b && a > b && BUG != NO_TIE_BREAK))

inline MergeInto(target, entries) {
  EACH_ENTRY(j) { target = (HAS(entries, j) && BEATS(j, target) -> j : target) }
}

/* The timestamp of the value, which a refresh repeats. */
#define VALUE_STAMP(e) (entry[e].rank / 64 / NODES)
#define IS_LOST_REFRESH(a, b) (HAS(ALL_REFRESHES, a) && entry[b].rank / 64 > entry[a].rank / 64 && VALUE_STAMP(b) <= entry[a].horizon)

/* Code: Merge */
inline MergeEntry(one) {
  TRY(IS_LOST_REFRESH(one, me.row) -> me.lost_refresh = MAX(me.lost_refresh, entry[one].stamp));
  TRY(IS_LOST_REFRESH(me.row, one) -> me.lost_refresh = MAX(me.lost_refresh, entry[me.row].stamp));
  me.row = (BEATS(one, me.row) -> one : me.row)
}

/* The state has the greatest timestamp of the sealed logs. */
inline RaiseClock(ignores_sealed) {
  set = (ignores_sealed -> me.held & ~state.sealed : me.held);
  EACH_ENTRY(j) { TRY(HAS(set, j) && entry[j].stamp > me.clock -> me.clock = entry[j].stamp) }
}

/* ---- origin logs ---- */

/* A log with a gap waits for a snapshot.
   Code: MergeFeed::StartMerges */
inline Merge() {
  set = me.held & ~me.merged;
  EACH_ENTRY(j) { set = (HAS(me.dropped & ~me.merged, j) -> set & ~LOG(j) : set) }
  EACH_ENTRY(j) { TRY(HAS(set, j) -> MergeEntry(j)) }
  me.merged = me.merged | set
}

/* Code: Era::OnWrite, Era::OnPrepared, TombstoneCollector::Promise */
#define IS_NEXT(kind) (BIT(e) == LOWEST(kind & ~written))
#define MAY_WRITE (IS_NEXT(ALL_SETS) && HAS(SETTERS, n) || IS_NEXT(ALL_DELETES) && HAS(DELETERS, n) || \
                   IS_NEXT(ALL_REFRESHES) && IS_LIVE(me.row) || IS_NEXT(ALL_PROMISES) && (!me.issued || me.issued < me.clock))
inline Write(leap) {
  leaps = leaps + leap; me.clock = me.clock + 1 + leap; me.issued = me.clock;
  entry[e].writer = me.writer; entry[e].stamp = me.clock; entry[e].before = me.held & LOG(e);
  for (i : 0 .. me.applied) { TRY(HAS(ALL_REFRESHES, e) -> entry[e].horizon = MAX(entry[e].horizon, raft[i].horizon)) }
  i = (me.clock + 1) * NODES - 1 - n;  /* the lower node wins a tie */
  entry[e].rank = (HAS(ALL_PROMISES, e) -> 0 : (HAS(ALL_REFRESHES, e) -> entry[me.row].rank / 64 * 64 + i : i * 64));
  CHECK(write_wins, HAS(ALL_PROMISES, e) || entry[e].rank > entry[me.row].rank);
  written = written | BIT(e); LOG(e) = LOG(e) | BIT(e); me.held = me.held | BIT(e);
  Merge()
}

/* A node requests an entry by its sequence number. A sealed log continues from its end.
   Code: EntrySender::ServePulls, EntryReceiver::OnEntries */
#define KNOWN (BUG == SEAL_FORGETS_LOG -> me.held & ~state.sealed : me.held)
#define MAY_FETCH (HAS(peer.held & ~peer.dropped, e) && SIZE(KNOWN & LOG(e)) == SIZE(entry[e].before))
inline Fetch() {
  GOAL(sealed_log_continues, state.sealed & LOG(e));
  me.held = me.held | BIT(e); me.merged = me.merged & ~BIT(e); me.clock = MAX(me.clock, entry[e].stamp);
  Merge()
}

/* The peer has compacted its log up to this entry. It does not list a log that it holds exactly to the sealed end.
   Code: SkipReleased */
#define COMPACTED (raft[peer.applied].covered | peer.dropped)
#define IS_LISTED (peer.held & LOG(e) & ~raft[peer.applied].sealed)
#define MAY_SKIP (HAS(COMPACTED & ~me.held, e) && IS_LISTED)
inline Skip() {
  set = entry[e].before | BIT(e);
  me.held = me.held | set; me.dropped = (me.dropped | set) & ~state.covered; me.clock = MAX(me.clock, entry[e].stamp)
}

/* Code: SendReportIfDue, Era::OnReport */
#define HAS_NEWS (n != 0 && last < COLLECTS + RELEASES && (me.reported != me.merged || me.reported_writer != me.writer))
inline Report() { me.reported = me.merged; me.reported_writer = me.writer }

/* Code: LogTrimmer::OnFlushed */
inline CompactUncovered() {
  set = me.merged & ~me.redo & ~state.covered;
  EACH_NODE(i) { set = set & node[i].merged }
  me.dropped = me.dropped | set
}

/* ---- the Raft log ---- */

inline Propose(needs) {
  i = last; last++;
  tail.covered = raft[i].covered | needs; tail.sealed = raft[i].sealed; tail.seal_index = raft[i].seal_index;
  tail.row = raft[i].row; MergeInto(tail.row, tail.covered & ~raft[i].covered);
  EACH_NODE(j) { TRY(last == COLLECTS + RELEASES -> node[j].reported = 0; node[j].reported_writer = 0) }  /* no longer read */
}

/* The named writers' promises bound the timestamp. All members must report the same end of every other log.
   Code: StableEntries, TombstoneCollector::PastRefreshes */
inline Collect() {
  set = 255; other = 0; best = 0; low = 255;
  EACH_NODE(i) { set = set & VIEW(i); other = other | VIEW(i); best = best | BIT(WRITER(i)) }
  other = other & ~set;
  EACH_NODE(i) {
    other = other & ~(log_of[WRITER(i)] & ~ALL_REFRESHES);
    high = 0;
    EACH_ENTRY(j) { high = (HAS(set & log_of[WRITER(i)], j) -> MAX(high, entry[j].stamp) : high) }
    low = (high < low -> high : low)
  }
  if :: low && !(BUG == COLLECT_IGNORES_CLOSED_LOGS -> other & ALL_REFRESHES : other) ->
    collects++; Propose(set);
    tail.horizon = low; tail.named = best; tail.row = (IS_COLLECTED(tail.row, tail) -> 0 : tail.row)
  :: else fi
}

/* Releases what the leader and the peer hold, or all members if the peer is the leader. After a restore with a slow clock, boot IDs
   are in any order, so the log of a running boot can count as superseded.
   Code: PlanRelease, PlanSeal, HeldByOneMajority */
#define SUPERSEDES(a, b) (origin_of[a] == origin_of[b] && (a > b || (a < b && restores && origin_of[a] == NODES - 1)))
inline Release() {
  set = leader.merged; other = leader.merged; best = 0;
  EACH_NODE(i) { TRY(p == 0 || p == i -> set = set & VIEW(i); other = other | VIEW(i)) }
  for (i : 0 .. WRITERS - 1) {
    for (j : 0 .. WRITERS - 1) {
      TRY(SUPERSEDES(j, i) && (leader.held & log_of[j]) && SUBSET(other & log_of[i], set) -> best = best | (set & log_of[i]))
    }
  }
  if :: !SUBSET(set, tail.covered) || !SUBSET(best, tail.sealed) ->
    GOAL(seals_what_a_member_lacks, best & ~node[NODES - 1].held);
    Propose(set);
    TRY(!SUBSET(best, tail.sealed) -> tail.sealed = tail.sealed | best; tail.seal_index = last)
  :: else fi
}

/* An uncovered entry may have lost to the tombstone, or be the tombstone. A named writer's entries are later than the horizon, but its
   refresh can repeat a value that a restored node has brought back. If such a refresh may have lost, all logs are merged again.
   Code: ApplyGate::Check, ApplyGate::Pass, StateMachine::DropTombstones */
#define MAY_APPLY (me.applied < last && SUBSET(raft[me.applied + 1].covered, me.merged) && \
                   (!me.redo || BUG == APPLIES_DURING_SECOND_MERGE))
inline Apply() {
  me.applied++; me.dropped = me.dropped & ~state.covered;
  if :: state.horizon ->
    me.row = (IS_COLLECTED(me.row, state) -> 0 : me.row);
    set = (me.lost_refresh > state.horizon && BUG != SECOND_MERGE_SKIPS_REFRESHES -> 255 : 0);
    EACH_ENTRY(j) { set = (HAS(state.named, entry[j].writer) -> set : set | BIT(j)) }
    me.redo = (BUG == NO_SECOND_MERGE -> 0 : set & me.merged & ~state.covered)
  :: else fi
}

/* Code: MergeFeed::StartMerges */
#define MAY_MERGE_AGAIN (HAS(me.redo & ~me.dropped, e) && !(me.redo & entry[e].before))
inline MergeAgain() {
  GOAL(deleted_key_returns, !me.row && IS_LIVE(e));
  MergeEntry(e); me.redo = me.redo & ~BIT(e)
}

/* The logs first fetch what the snapshot has merged. The node then merges its other entries into it.
   Code: ModeTracker::HelpInstall, Era::Begin */
#define MAY_INSTALL (peer.applied >= me.applied && !HAS_GAP(peer))
#define AWAITS_SEALED_LOG (peer.applied > me.applied && HAS(raft[me.applied + 1].covered & ~me.held, e) && !IS_LISTED)
inline Install() {
  me.applied = peer.applied; me.merged = peer.merged; me.row = peer.row; me.redo = peer.redo; me.lost_refresh = peer.lost_refresh;
  me.dropped = (me.dropped | (peer.dropped & ~me.held)) & ~state.covered; me.held = me.held | me.merged;
  RaiseClock(BUG == SNAPSHOT_KEEPS_CLOCK);
  Merge()
}

/* ---- faults ---- */

/* Code: Era::Era */
inline Boot() {
  TRY(BUG != ONE_LOG_PER_NODE -> me.writer = NODES + crashes + restores - 1; origin_of[me.writer] = n);
  me.issued = 0; me.clock = 0; RaiseClock(BUG == SEAL_FORGETS_CLOCK)
}

inline Crash() { crashes++; Boot() }

/* The copy has applied `p` entries, and has any prefixes of the node's own logs, also of those that an earlier restore lost.
   It can fetch the other entries again. */
inline Restore() {
  set = raft[p].covered | 2 * e; other = 0;
  EACH_ENTRY(j) {
    other = other || (HAS(2 * e, j) && (!HAS(written, j) || origin_of[entry[j].writer] != n || !SUBSET(entry[j].before, set)))
  }
  if :: !other ->
    restores++;
    me.applied = p; me.held = set; me.dropped = 0; me.merged = state.covered; me.row = state.row; me.redo = 0; me.lost_refresh = 0;
    Merge(); Boot()
  :: else fi
}

/* ---- properties ---- */

/* A token is a node's vector: the index of its last seal, and its entries beyond the sealed ends. */
#define ACCEPTS_TOKEN ((state.seal_index >= raft[peer.applied].seal_index || BUG == TOKEN_WITHOUT_SEAL) && \
                       SUBSET(peer.merged & ~raft[peer.applied].sealed, me.merged) && (!me.redo || BUG == READS_DURING_SECOND_MERGE))
inline CheckState() {
  on_disks = 0;
  EACH_NODE(n) {
    on_disks = on_disks | me.held;
    best = state.row; MergeInto(best, me.merged & ~state.covered);
    CHECK(same_rows, me.redo || me.row == best);
    best = 0; MergeInto(best, me.merged);
    CHECK(stays_deleted, restores || me.row == best || (!IS_LIVE(me.row) && !IS_LIVE(best)));
    EACH_NODE(p) {
      if :: ACCEPTS_TOKEN ->
        best = me.row; MergeInto(best, peer.merged & ~state.covered);
        CHECK(tokens_kept, SUBSET(peer.merged, me.merged) && (!IS_LIVE(me.row) || best == me.row))
      :: else fi
    }
  }
}

/* Every covered entry is compacted by now, and a node requests a snapshot only for a reason. */
inline Heal() {
  for (pass : 0 .. ROUNDS) {
    is_healed = true;
    EACH_NODE(n) { is_healed = is_healed && me.applied == last && me.merged == on_disks && !me.redo && me.row == leader.row }
    TRY(is_healed -> break);
    EACH_NODE(n) {
      EACH_NODE(p) {
        EACH_ENTRY(e) {
          if
          :: MAY_FETCH && !HAS(COMPACTED, e) -> Fetch()
          :: MAY_SKIP -> Skip()
          :: MAY_MERGE_AGAIN -> MergeAgain()
          :: MAY_APPLY -> Apply()
          :: MAY_INSTALL && (HAS_GAP(me) || (AWAITS_SEALED_LOG && BUG != WAITS_FOR_SEALED_LOG)) -> Install()
          :: else
          fi
        }
      }
    }
  }
  CHECK(converges, is_healed)
}

#define STEP(step) d_step { step; printf(#step); printf(" node %d, peer %d, entry %d\n", n, p, e); n = 0; p = 0; e = 0 }
#define LEADS (leader.applied == last && !leader.redo && !HAS_GAP(leader))

active proctype cluster() {
  byte n, p, e;  /* the step's node, peer and entry */
  d_step { EACH_NODE(i) { node[i].writer = i; node[i].reported_writer = i; origin_of[i] = i } }
  do
  :: d_step { CheckState(); printf("Heal()\n"); Heal(); n = 0; p = 0; e = 0 }
  :: atomic { LEADS && collects < COLLECTS -> STEP(Collect()) }
  :: atomic { LEADS && last - collects < RELEASES -> select(p : 0 .. NODES - 1); skip; STEP(Release()) }
  :: atomic { restores < RESTORES -> n = NODES - 1; select(p : 0 .. last); select(e : 0 .. written / 2); skip; STEP(Restore()) }
  :: atomic {
       select(n : 0 .. NODES - 1);
       if
       :: HAS_NEWS -> STEP(Report())
       :: MAY_APPLY -> STEP(Apply())
       :: crashes < CRASHES -> STEP(Crash())
       :: BUG == COMPACTS_UNCOVERED -> STEP(CompactUncovered())
       :: last > 0 ->
          select(p : 0 .. NODES - 1);
          if :: p != n && MAY_INSTALL -> STEP(Install()) :: else -> n = 0; p = 0 fi
       :: select(e : 1 .. ENTRIES);
          if
          :: MAY_WRITE -> STEP(Write(0))
          :: MAY_WRITE && leaps < LEAPS -> STEP(Write(1))
          :: MAY_MERGE_AGAIN -> STEP(MergeAgain())
          :: HAS(written & ~KNOWN, e) ->
             select(p : 0 .. NODES - 1);
             if :: MAY_FETCH -> STEP(Fetch()) :: MAY_SKIP -> STEP(Skip()) :: else -> n = 0; p = 0; e = 0 fi
          :: else -> n = 0; e = 0
          fi
       fi
     }
  od
}
