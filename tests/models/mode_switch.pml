/* The mode switch, in both directions. (docs/internals/mode_switch.md)

Properties
  writes_kept  Every acknowledged write of an ended era is in the rows with which the next era began, was decided as a
               late write, or is on the disk of a debtor.
  quorum_kept  A write that a majority holds is in the cut.
  tokens_kept  A node of a later era serves a client only once that client's writes are decided.
  same_rows    A node has the rows that the log defines at its applied index, plus only eventual writes of that era.
  completes    From every state, ROUNDS rounds without faults or aborts end the switch, and all nodes have the same rows.
               Debts are settled even while the last node is down.

Bounds
  NODES     members, all voters
  FIRST     the mode of era 0: STRONG or EVENTUAL
  REQUESTS  requests that start a switch
  WRITES    eventual writes, on any nodes; at most 3
  COMMANDS  strong writes, anywhere in the log; 0 or 1
  FAULTY    nodes that can crash, any number of times; the others sync and merge at once
  ABSENT    the set of nodes that a request may leave out; with any, at most 2 REQUESTS
  Aborts and leader changes are unlimited.

Abstractions
  Raft is one committed log, without the steps that change nothing. Any node may propose a step from what it has applied,
  which covers new and deposed leaders. A timeout can expire at any moment.
  Rows and vectors are sets of writes. A node sends every report that it could send. A message arrives at any later time,
  repeatedly, or never.
  A late write joins the rows whether it is applied or listed; fallback.pml has the verdicts and the cursors.
  Left out: membership changes, snapshots within an era, compaction, reads, clocks, and the row digest, which would hide some of the bugs.
*/
#include "common.pml"

mtype = { WRITES_WHEN_FENCED, WRITES_IN_REPLAY, CLOSED_WHILE_PREPARING, CLOSED_WHILE_UNSYNCED, REPORTS_BEFORE_SYNC,
          LEADER_SKIPS_SYNC, NO_RECORD_AT_BOOT, MAJORITY_SUFFICES, OLD_REPORT_COUNTS, OLD_STEP_COUNTS, CUT_OF_LEADER,
          COMPLETES_UNMERGED, MERGES_OTHER_ERA, APPLIES_LATE_COMMAND, REPLAYS_IN_LAST_MODE, ACCEPTS_WHEN_FENCED, MINORITY_COMPLETES,
          ABSENTEE_KEEPS_ROWS, SNAPSHOT_DROPS_LOGS, DRAINS_BEFORE_SNAPSHOT, SETTLES_BEFORE_SYNC, TOKEN_NEVER_WAITS };
mtype = { STRONG, EVENTUAL, PREDRAIN, FENCED, DRAINING };
hidden byte writes_kept, quorum_kept, tokens_kept, same_rows, completes;

typedef Entry {  /* the mode state after the entry */
  mtype phase;
  byte era, change, fence, cut, absent, debtors;
  byte rows      /* strong writes, and the writes of ended eras */
}
typedef Node {
  byte applied, rows;      /* the state store */
  byte flushed;            /* the index that it keeps in a crash */
  byte acted, disk_acted;  /* the last ActInMode record */
  byte preparing, have, disk_have
}
typedef Reports {  /* of one node, since its latest fence */
  byte fence, have;
  byte still_at    /* a set of vectors */
}
Entry entries[4 * REQUESTS + COMMANDS + 1 + ABSENT * (WRITES + 1)];
Node node[NODES];
Reports reports[NODES];
byte last, requests, command_index;
byte of_era[REQUESTS + 1];  /* the writes that were accepted in each era */
byte acked, late;           /* with absentees: the durable writes, and those that were decided late */
hidden byte i, set, unfenced, missing, pass, is_healed;

#define ROUNDS (ABSENT -> 30 : 12)
#define COMMAND BIT(WRITES)
#define me node[n]
#define mode entries[me.applied]
#define tail entries[last]
#define HAVE (me.have & of_era[mode.era])
#define DURABLE (me.disk_have & of_era[mode.era])
#define REPLAYS (me.applied < me.acted)
#define ENDED (me.have & ~of_era[mode.era])
#define ENDS_ERA (mode.phase != STRONG && entries[me.applied + 1].phase == STRONG)

/* Code: IsOutsideCut */
#define NEEDS_SNAPSHOT (me.applied < last && ENDS_ERA && (me.preparing || HAVE != (entries[me.applied + 1].rows & of_era[mode.era])))

/* Code: SwitchProgress::OwnDrain, IsSettled */
#define IS_CLOSED (mode.fence && (!me.preparing || BUG == CLOSED_WHILE_PREPARING) && (DURABLE == HAVE || BUG == CLOSED_WHILE_UNSYNCED))
#define IS_STILL (IS_CLOSED && SUBSET(HAVE, me.rows) && (mode.phase != DRAINING || HAVE == mode.cut))

/* ---- the log ---- */

/* Code: Go */
inline Append(to) {
  i = last; last++;
  tail.phase = to; tail.rows = entries[i].rows; tail.debtors = entries[i].debtors;
  tail.era = entries[i].era + ((tail.phase == STRONG) != (entries[i].phase == STRONG));
  if :: tail.phase != STRONG && tail.phase != EVENTUAL ->
    tail.change = entries[i].change; tail.fence = entries[i].fence; tail.cut = entries[i].cut; tail.absent = entries[i].absent
  :: else fi
}

/* Code: Decide, BeginSwitchToStrong */
inline Request(absentees) {
  if
  :: requests < REQUESTS && tail.phase == STRONG -> requests++; Append(EVENTUAL)
  :: requests < REQUESTS && (tail.phase == EVENTUAL || (tail.change && absentees && absentees != tail.absent)) ->
     requests++; Append(PREDRAIN); tail.change = last; tail.fence = 0; tail.cut = 0; tail.absent = absentees
  :: else
  fi
}

/* A timeout, or a request for eventual mode.
   Code: SwitchDriver::Advance, Decide */
inline Abort() {
  TRY(tail.change -> GOAL(aborts_after_cut, tail.phase == DRAINING); Append(EVENTUAL))
}

/* Code: Raft::Propose */
inline Command() {
  if :: COMMANDS && !command_index && (tail.phase == STRONG || tail.era > 0) ->
    GOAL(switch_overtakes_command, tail.phase != STRONG);
    Append(entries[i].phase); command_index = last;
    TRY(tail.phase == STRONG -> tail.rows = tail.rows | COMMAND)
  :: else fi
}

/* Code: PlanSwitchStep, AbsenteeBlocker, SwitchProgress::NotClosed, SwitchFence::HeldByParticipants, SwitchProgress::NotDrainedTo, Follow */
#define HAS_REPORTED(i) (reports[i].fence == mode.fence || (BUG == OLD_REPORT_COUNTS && reports[i].fence))
inline Lead() {
  if :: mode.change && !HAS(mode.absent, n) && (2 * SIZE(mode.absent) < NODES || BUG == MINORITY_COMPLETES) &&
        (mode.change == tail.change || BUG == OLD_STEP_COUNTS) ->
    set = HAVE; unfenced = 0; missing = 0;
    EACH_NODE(i) {
      if :: i != n && !HAS(mode.absent, i) ->
        unfenced = unfenced + !HAS_REPORTED(i);
        missing = missing + !(HAS_REPORTED(i) && HAS(reports[i].still_at, HAVE));
        TRY(BUG != CUT_OF_LEADER -> set = set | reports[i].have)
      :: else fi
    }
    if
    :: mode.phase == PREDRAIN && tail.phase == PREDRAIN -> Append(FENCED); tail.fence = last
    :: tail.fence && IS_CLOSED && (me.disk_acted == me.acted || BUG == LEADER_SKIPS_SYNC) ->
       if
       :: IS_STILL && missing <= (BUG == MAJORITY_SUFFICES -> (NODES - 1) / 2 : 0) && (tail.phase != DRAINING || HAVE == tail.cut) ->
          GOAL(completes_without_cut, tail.phase == FENCED && HAVE);
          GOAL(completes_after_cut, tail.phase == DRAINING && HAVE);
          GOAL(completes_after_abort, requests > tail.era + 1);
          GOAL(lagging_leader_completes, mode.phase != tail.phase);
          Append(STRONG); tail.rows = tail.rows | HAVE; tail.debtors = mode.absent
       :: else -> TRY(!unfenced && tail.phase == FENCED -> Append(DRAINING); tail.cut = set)
       fi
    :: else
    fi
  :: else fi
}

/* The entry that ends an era waits until the state has merged its writes.
   Code: ModeTracker::OnEntryWaits, ApplyGate::Check, ModeTracker::OnModeChanged, Era::Abandon */
inline Apply() {
  if :: me.applied < last && (!NEEDS_SNAPSHOT || BUG == ABSENTEE_KEEPS_ROWS) &&
        (!ENDS_ERA || SUBSET(entries[me.applied + 1].rows, me.rows | COMMAND) || BUG == COMPLETES_UNMERGED) ->
    GOAL(absentee_is_at_cut, ENDS_ERA && HAS(mode.absent, n) && HAVE);
    me.applied++; me.rows = me.rows | (mode.rows & late);
    GOAL(replays_end_of_era, REPLAYS && mode.phase == STRONG && mode.rows & ~COMMAND);
    i = (BUG == REPLAYS_IN_LAST_MODE -> MAX(me.applied, me.acted) : me.applied);
    if
    :: me.applied == command_index -> TRY(entries[i].phase == STRONG || BUG == APPLIES_LATE_COMMAND -> me.rows = me.rows | COMMAND)
    :: else -> TRY(mode.phase != entries[me.applied - 1].phase || mode.change -> me.acted = MAX(me.acted, me.applied))
    fi;
    TRY(mode.phase == STRONG -> me.preparing = 0)
  :: else fi
}

/* ---- an eventual era ---- */

/* Code: Era::OnWrite, OwnWrites::Prepare */
inline Accept() {
  if :: mode.phase != STRONG && (!mode.fence || BUG == WRITES_WHEN_FENCED) && (!REPLAYS || BUG == WRITES_IN_REPLAY) ->
    set = BIT(WRITES) - 1;
    for (i : 0 .. REQUESTS) { set = set & ~of_era[i] }
    GOAL(writes_while_peer_is_fenced, set && reports[(n + 1) % NODES].fence > me.applied);
    me.preparing = me.preparing | LOWEST(set); of_era[mode.era] = of_era[mode.era] | LOWEST(set)
  :: else fi
}

/* Code: Era::OnPrepared */
inline Prepared() { set = LOWEST(me.preparing); me.have = me.have | set; me.preparing = me.preparing & ~set }

/* A write is acknowledged, sent and merged only once it is durable.
   Code: Era::OnPersisted, OwnWrites::Reply */
inline Sync() { me.disk_have = me.have; me.disk_acted = me.acted; TRY(ABSENT -> acked = acked | me.have) }

/* Code: MergeFeed::StartMerges */
inline Merge() { me.rows = me.rows | (BUG == MERGES_OTHER_ERA -> me.disk_have : DURABLE) }

/* A fenced node accepts only what the cut names.
   Code: EraTable::OnGossip, EntryReceiver::OnEntries, PrefixWithinFence */
inline Fetch() {
  if :: !REPLAYS ->
    set = (mode.fence && BUG != ACCEPTS_WHEN_FENCED -> mode.cut : 255); missing = 0;
    EACH_NODE(i) { missing = missing | node[i].disk_have }
    me.have = me.have | (BIT(w) & missing & set & of_era[mode.era])
  :: else fi
}

/* Code: SendReportIfDue, EmitEraMessages, Era::OnReport */
inline Report() {
  if :: IS_CLOSED && mode.fence >= reports[n].fence && (me.disk_acted == me.acted || BUG == REPORTS_BEFORE_SYNC) ->
    TRY(mode.fence > reports[n].fence -> reports[n].fence = mode.fence; reports[n].still_at = 0);
    reports[n].have = DURABLE;
    TRY(IS_STILL -> reports[n].still_at = reports[n].still_at | BIT(DURABLE))
  :: else fi
}

/* The log store loses its unsynced records. The state store keeps its index or returns to its last flush; the replay passes all others.
   Code: Raft::Start, ModeTracker::Recover */
inline Crash(index) {
  for (i : 0 .. REQUESTS) {
    set = acked;
    EACH_NODE(missing) { set = set | node[missing].disk_have | (missing == n -> 0 : node[missing].have | node[missing].preparing) }
    of_era[i] = of_era[i] & set  /* a lost write does not count against the bound */
  }
  me.preparing = 0; me.have = me.disk_have; me.applied = index; me.rows = mode.rows;
  me.acted = (BUG == NO_RECORD_AT_BOOT -> me.disk_acted : MAX(me.disk_acted, me.applied))
}

/* ---- an absentee's return ---- */

/* From the peer that has applied the most.
   Code: ModeTracker::OnInstalled, LateLogs::Retain */
inline Snapshot() {
  set = 0;
  EACH_NODE(i) { set = MAX(set, node[i].applied) }
  if :: entries[set].era > mode.era && set >= me.acted && HAS(ABSENT, n) && mode.phase != STRONG &&
        (BUG != DRAINS_BEFORE_SNAPSHOT || SUBSET(me.have, tail.rows)) ->
    Sync();
    TRY(BUG == SNAPSHOT_DROPS_LOGS -> me.have = 0);
    me.applied = set; me.flushed = set; me.acted = set; me.rows = mode.rows; me.preparing = 0; Sync()
  :: else fi
}

/* A node that needs a snapshot is no part of a quorum, so it could not commit its writes while another node is down.
   Code: LateDrain::Submit, LateApplier::Run */
inline Drain() {
  set = ENDED & me.disk_have & ~tail.rows;
  if :: set && mode.debtors && tail.debtors && !REPLAYS ->
    late = late | LOWEST(set); Append(entries[i].phase); tail.rows = tail.rows | LOWEST(set)
  :: else fi
}

/* Code: LateLogs::Release, LateLogs::Delete */
inline DropLogs() {
  if :: HAS(mode.debtors, n) && !REPLAYS && ENDED && SUBSET(ENDED, mode.rows) -> me.flushed = me.applied; me.have = HAVE :: else fi
}

/* Code: LateDrain::Settle */
inline Settle() {
  if :: HAS(mode.debtors & tail.debtors, n) && !REPLAYS && !ENDED && (me.disk_acted == me.acted || BUG == SETTLES_BEFORE_SYNC) ->
    GOAL(settles_after_drain, late);
    Append(entries[i].phase); tail.debtors = tail.debtors & ~BIT(n)
  :: else fi
}

/* The writes whose tokens a node accepts after their era.
   Code: LacksLateWrites */
#define SERVED (mode.debtors && BUG != TOKEN_NEVER_WAITS -> mode.rows : acked & of_era[mode.era - 1])

/* ---- properties ---- */

inline CheckState() {
  set = tail.rows | of_era[tail.era];
  for (w : 0 .. WRITES - 1) {
    i = 0;
    EACH_NODE(n) { i = i + HAS(me.disk_have, w) }
    CHECK(quorum_kept, 2 * i <= NODES || HAS(set & ~late, w))
  }
  EACH_NODE(n) { TRY(HAS(tail.debtors, n) -> set = set | me.disk_have) }
  EACH_NODE(n) {
    CHECK(writes_kept, SUBSET(me.disk_have | acked, set));
    CHECK(tokens_kept, mode.era == 0 || SUBSET(SERVED, me.rows));
    CHECK(same_rows, (me.rows & ~of_era[mode.era]) == mode.rows)
  }
}

inline Heal() {
  for (pass : 1 .. ROUNDS) {
    EACH_NODE(n) {
      if :: !tail.debtors || n < NODES - 1 ->
        Apply(); Prepared();
        for (w : 0 .. WRITES - 1) { Fetch() }
        Sync(); Merge(); Report(); Lead();
        TRY(NEEDS_SNAPSHOT -> Snapshot());
        TRY(mode.debtors -> Drain(); DropLogs(); Settle())
      :: else fi
    }
    is_healed = !tail.change && !tail.debtors;
    EACH_NODE(n) { is_healed = is_healed && me.applied == last && me.rows == node[0].rows }
    TRY(is_healed -> break)
  }
  CHECK(completes, is_healed);
  GOAL(returns_to_strong, tail.era == 2 && tail.phase == STRONG && tail.rows == 2 * COMMAND - 1);
  GOAL(returns_to_eventual, tail.era == 2 && of_era[tail.era])
}

#define STEP(step) d_step { step; printf(#step); printf(" node %d, write %d; the log ends at %d\n", n, w, last) }

active proctype cluster() {
  byte n, w;  /* the step's node and write */
  tail.phase = FIRST;
  do
  :: d_step { CheckState(); printf("Heal()\n"); Heal(); n = 0; w = 0 }
  :: STEP(Request(ABSENT)) :: STEP(Abort()) :: STEP(Command())
#if ABSENT && REQUESTS > 1
  :: STEP(Request(0))
#endif
  :: atomic {
       select(n : 0 .. NODES - 1);
       if
       :: STEP(Lead()) :: STEP(Apply()) :: STEP(Accept()) :: STEP(Prepared())
       :: select(w : 0 .. WRITES - 1); skip; STEP(Fetch())
#if ABSENT
       :: HAS(ABSENT, n) -> if :: STEP(Snapshot()) :: STEP(Drain()) :: STEP(DropLogs()) :: STEP(Settle()) fi
#endif
       :: n < FAULTY -> if :: STEP(Sync()) :: STEP(Merge()) :: STEP(Crash(me.flushed)) :: STEP(Crash(me.applied)) fi
       fi;
       d_step { TRY(n >= FAULTY -> Sync(); Merge()); Report(); n = 0; w = 0 }
     }
  od
}
