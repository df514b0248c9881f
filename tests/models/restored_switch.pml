/* A switch to strong mode, while a node returns from old copies of its disk. (docs/internals/mode_switch.md)

Properties
  applicable   Once Complete is logged, some node has applied it or holds exactly the cut.
  same_rows    A node of the strong era has the cut, and the late writes that it has applied.
  writes_kept  When the switch has ended, every write that a disk held is merged or was decided as a late write.
  completes    From every state, ROUNDS rounds without faults end the switch on all nodes.

Bounds
  NODES     members, all voters
  WRITES    eventual writes, on any nodes; at most 3
  ABSENT    the set of absentees
  RELEASES  Release or Collect entries; 0 or 1
  RESTORES  of the last node, each from any copy
  Leader changes are unlimited.

Abstractions
  Raft is one committed log. Any participant may propose a step from what it has applied. A timeout can expire at any moment.
  Each write has a log of its own, and is synced and merged at once; mode_switch.pml has the crashes.
  A report arrives at once, but is sent at any time or never, and outlives its boot. A node may get a snapshot at any time.
  Left out: predrain, a second switch, the removal of rows, compaction, sealing, reads, and the cursors of late writes.
*/
#include "common.pml"

mtype = { ACCEPTS_REPORTED, ACCEPTS_ANY_SNAPSHOT, COMPLETE_IGNORES_CUT, CUT_ONLY_WITH_ABSENTEES, APPLIES_BEYOND_CUT, NO_TIMEOUT };
mtype = { EVENTUAL, FENCED, DRAINING, STRONG, ABORTED };
hidden byte applicable, same_rows, writes_kept, completes;

typedef Entry {  /* the mode state after the entry */
  mtype phase;
  byte cut;      /* in the strong era, with the late writes */
  byte released
}
typedef Node {
  byte applied, held;
  byte rows;               /* in the strong era; before it, they are `held` */
  bool has_reported;       /* itself fenced */
  byte reported
}
Entry raft[4 + RELEASES + WRITES];
Node node[NODES];
byte last, written, restores;
byte complete;  /* the index of that entry */
hidden byte i, set, pass, is_closed, is_drained, on_disks;

#define ROUNDS 10
#define me node[n]
#define peer node[p]
#define mode raft[me.applied]
#define next raft[me.applied + 1]
#define tail raft[last]
#define IS_FENCED(entry) (entry.phase == FENCED || entry.phase == DRAINING)
#define IS_PARTICIPANT(i) (!HAS(ABSENT, i))
#define IS_OUTSIDE_CUT (me.applied + 1 == complete && me.held != next.cut)

/* ---- the log ---- */

inline Append(to) {
  i = last; last++;
  tail.phase = to; tail.cut = raft[i].cut; tail.released = raft[i].released
}

/* Code: PlanSwitchStep */
inline Fence() { Append(FENCED) }

/* Code: SwitchDriver::Advance */
inline Abort() { Append(ABORTED) }

/* A Release names what a majority holds, and never follows the fence. A Collect can, but names only what all members have reported.
   The last node may have been restored since.
   Code: PlanRelease, PassEraOutputToRaft, StableEntries */
#define RELEASED (me.held & (tail.phase == EVENTUAL -> peer.held : node[0].held & node[1].held))
#define MAY_RELEASE (RELEASES && !tail.released && n != p && RELEASED && (tail.phase == EVENTUAL || IS_FENCED(tail)))
inline Release() { set = RELEASED; Append(raft[i].phase); tail.released = set }

/* A cut that the leader has not applied makes the nodes fetch more than they have reported, so a Complete that differs is ignored.
   Code: PlanSwitchStep, SwitchProgress::NotClosed, SwitchProgress::NotDrainedTo, Follow */
#define MAY_LEAD (IS_PARTICIPANT(n) && IS_FENCED(mode) && IS_FENCED(tail))
inline Lead() {
  set = me.held; is_closed = true; is_drained = (mode.phase == FENCED || me.held == mode.cut);
  EACH_NODE(i) {
    if :: i != n && IS_PARTICIPANT(i) ->
      set = set | node[i].reported;
      is_closed = is_closed && node[i].has_reported; is_drained = is_drained && node[i].reported == me.held
    :: else fi
  }
  if
  :: is_closed && is_drained && (tail.phase == FENCED || me.held == tail.cut || BUG == COMPLETE_IGNORES_CUT) ->
     GOAL(completes_after_restore, restores && tail.phase == DRAINING);
     Append(STRONG); tail.cut = me.held; complete = last
  :: is_closed && !is_drained && tail.phase == FENCED -> Append(DRAINING); tail.cut = set
  :: else
  fi
}

/* Code: ApplyGate::Check, IsOutsideCut */
#define MAY_APPLY (me.applied < last && (mode.phase == STRONG || SUBSET(next.released, me.held)) && \
                   (!IS_OUTSIDE_CUT || (BUG == APPLIES_BEYOND_CUT && SUBSET(next.cut, me.held))))
inline Apply() {
  me.rows = (me.applied + 1 == complete -> me.held : (mode.phase == STRONG -> me.rows | next.cut : 0));
  me.applied++
}

/* ---- the eventual era ---- */

/* Code: Era::OnWrite */
inline Write() { me.held = me.held | (written + 1); written = 2 * written + 1 }

/* A fenced node accepts only what the log names.
   Code: EntryReceiver::OnEntries, PrefixWithinFence */
#define NAMED (mode.cut | (me.applied < last -> next.released : 0))
#define ACCEPTED (!IS_FENCED(mode) -> 255 : NAMED | (BUG == ACCEPTS_REPORTED && IS_PARTICIPANT(p) -> peer.reported : 0))
#define WANTED (mode.phase == STRONG || raft[peer.applied].phase == STRONG -> 0 : peer.held & ~me.held & ACCEPTED)
inline Fetch(writes) { me.held = me.held | (WANTED & writes) }

/* Code: SendReportIfDue, Era::OnReport */
inline Report() { me.has_reported = true; me.reported = me.held }

/* A snapshot from behind the node's own fence must have no entry that the node may not accept. The logs outlast the era.
   Code: ModeTracker::HelpInstall, MayFetchForSnapshot, LateLogs::Retain */
#define theirs raft[peer.applied]
#define PASSES_FENCE (IS_FENCED(mode) && IS_FENCED(theirs) && !SUBSET(peer.held, me.held | theirs.cut))
#define MAY_INSTALL (peer.applied > me.applied && (!PASSES_FENCE || (BUG == ACCEPTS_ANY_SNAPSHOT && IS_PARTICIPANT(p))))
inline Install() {
  me.applied = peer.applied; me.rows = peer.rows;
  if
  :: mode.phase != STRONG -> me.held = me.held | peer.held
  :: else -> TRY(BUG == CUT_ONLY_WITH_ABSENTEES && !ABSENT -> me.held = 0)
  fi
}

/* Code: LateDrain::Submit, LateApplier::Run */
#define MAY_DRAIN (mode.phase == STRONG && !SUBSET(me.held, tail.cut))
inline Drain() {
  GOAL(participant_drains, IS_PARTICIPANT(n));
  Append(STRONG); tail.cut = tail.cut | me.held
}

/* The copy has applied `p` entries, and holds any writes that it could have held then. */
#define MAY_RESTORE (raft[p].phase != STRONG && SUBSET(w, written) && SUBSET(raft[p].released, w))
inline Restore() { restores++; me.applied = p; me.held = w; me.rows = 0 }

/* ---- properties ---- */

inline CheckState() {
  set = !complete; on_disks = 0;
  EACH_NODE(n) {
    set = set || me.applied >= complete || me.held == raft[complete].cut;
    on_disks = on_disks | me.held;
    CHECK(same_rows, mode.phase != STRONG || me.rows == mode.cut)
  }
  CHECK(applicable, set)
}

inline Heal() {
  for (pass : 1 .. ROUNDS) {
    EACH_NODE(n) {
      EACH_NODE(p) {
        Fetch(255);
        if
        :: MAY_APPLY -> Apply()
        :: me.applied < last && theirs.phase == STRONG && MAY_INSTALL -> Install()
        :: else
        fi
      }
      TRY(IS_FENCED(mode) -> Report());
      TRY(MAY_LEAD -> Lead());
      TRY(MAY_DRAIN -> Drain())
    }
    TRY(pass == ROUNDS / 2 && IS_FENCED(tail) && BUG != NO_TIMEOUT -> Abort())
  }
  EACH_NODE(n) {
    CHECK(completes, me.applied == last && !IS_FENCED(tail));
    CHECK(writes_kept, SUBSET(on_disks, (complete -> me.rows : me.held)))
  }
}

#define STEP(step) d_step { step; printf(#step); printf(" node %d, peer %d, writes %d\n", n, p, w); n = 0; p = 0; w = 0 }

active proctype cluster() {
  byte n, p, w;  /* the step's node, peer and set of writes */
  tail.phase = EVENTUAL;
  do
  :: d_step { CheckState(); printf("Heal()\n"); Heal(); n = 0; p = 0 }
  :: atomic { tail.phase == EVENTUAL -> STEP(Fence()) }
  :: atomic { IS_FENCED(tail) -> STEP(Abort()) }
  :: atomic {
       restores < RESTORES -> n = NODES - 1; select(p : 0 .. last); select(w : 0 .. written);
       if :: MAY_RESTORE -> STEP(Restore()) :: else -> n = 0; p = 0; w = 0 fi
     }
  :: atomic {
       select(n : 0 .. NODES - 1);
       if
       :: MAY_LEAD -> STEP(Lead())
       :: MAY_APPLY -> STEP(Apply())
       :: MAY_DRAIN -> STEP(Drain())
       :: IS_FENCED(mode) && IS_PARTICIPANT(n) -> STEP(Report())
       :: mode.phase == EVENTUAL && written < BIT(WRITES) - 1 -> STEP(Write())
       :: select(p : 0 .. NODES - 1);
          if
          :: MAY_INSTALL -> STEP(Install())
          :: MAY_RELEASE -> STEP(Release())
          :: WANTED & 1 -> w = 1; STEP(Fetch(w))
          :: WANTED & 2 -> w = 2; STEP(Fetch(w))
          :: WANTED & 4 -> w = 4; STEP(Fetch(w))
          :: else -> n = 0; p = 0
          fi
       fi
     }
  od
}
