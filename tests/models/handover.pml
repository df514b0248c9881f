/* A member of an eventual namespace leaves, while members lose their states. (docs/operate/members.md)

Properties
  writes_handed_over  When the leaver is removed, every other member has every write that it had.
  completes           Once faults stop, it is removed.

Bounds
  NODES      members; node 0 leads, and the last one leaves
  WRITES     of the leaver
  INHERITED  entries of an origin that no longer writes, which at first only the leaver has
  Lost states, compactions, crashes and reconnects are unlimited.

Abstractions
  A log is the number of its entries. A report arrives at once, but is sent at any time or never.
  The leader has a state, because it would otherwise hand over.
  Left out: releases and skipped entries, silent members, and restores (origin_logs.pml).
*/
#include "common.pml"

mtype = { HIDES_COMPACTED_LOGS, REPORTS_ONLY_OWN_LOG, REPORTS_EPOCH_EARLY, LEAVER_GETS_NO_SNAPSHOT };
hidden byte writes_handed_over, completes;

#define LEAVER (NODES - 1)
#define OWN 0
#define EACH_ORIGIN(o) for (o : 0 .. 1)
/* The epochs of the configuration. */
#define VOTER 1
#define LEARNER 2
#define REMOVED 3

typedef Node {
  byte held[2];       /* durably */
  bool is_compacted[2];
  bool is_lost;       /* its state */
  byte applied = VOTER;
  byte reported[2], reported_epoch  /* as the leader knows them */
}
Node node[NODES];
byte epoch = VOTER, writes_left = WRITES;
bool is_unsynced;
hidden byte i, o, round, all;

#define me node[n]
#define leaver node[LEAVER]

/* Code: Era::OnWrite, Era::OnPrepared */
inline Write() {
  n == LEAVER && !me.is_lost && me.applied == VOTER && writes_left > 0 && !is_unsynced -> writes_left--; is_unsynced = true
}

/* The write is acknowledged, also if the state was lost meanwhile.
   Code: Era::OnPersisted, OwnWrites::Acknowledge */
inline Sync() {
  TRY(n == LEAVER && is_unsynced -> is_unsynced = false; me.held[OWN]++)
}

/* Code: Era::Era */
inline Crash() {
  n == LEAVER && is_unsynced -> is_unsynced = false
}

/* The leaver sends entries with or without a state. A member without one takes only those of a snapshot.
   Code: EntrySender::Push, EntrySender::ServePulls, EntryReceiver::OnEntries */
inline Fetch(origin) {
  TRY(!me.is_lost && me.held[origin] < leaver.held[origin] -> me.held[origin]++)
}

/* Code: LogTrimmer::OnFlushed */
inline Compact(origin) {
  n != 0 && !me.is_lost && !me.is_compacted[origin] ->
  all = true; EACH_NODE(i) { all = all && node[i].held[origin] > 0 };
  me.is_compacted[origin] = all
}

/* Code: Era::DiscardState */
inline LoseState() {
  n != 0 && !me.is_lost -> me.is_lost = true
}

/* Code: Raft::IsTooOldForMe, ModeTracker::HelpInstall, Era::Begin */
inline InstallSnapshot() {
  if
  :: me.is_lost && node[0].applied >= me.applied && !(n == LEAVER && epoch > VOTER && BUG == LEAVER_GETS_NO_SNAPSHOT) ->
     me.is_lost = false; me.applied = node[0].applied;
     EACH_ORIGIN(o) { me.held[o] = MAX(me.held[o], node[0].held[o]) }
  :: else
  fi
}

/* Code: ModeTracker::OnApplied */
inline Apply() {
  TRY(!me.is_lost && me.applied < epoch -> me.applied = epoch)
}

#define IS_HIDDEN(origin) (me.is_lost && me.is_compacted[origin] && \
  (BUG == HIDES_COMPACTED_LOGS || BUG == REPORTS_ONLY_OWN_LOG && (n != LEAVER || origin != OWN)))

/* Code: LogSet::durable, MayReportEpoch, SendReportIfDue, Era::OnReport */
inline Report() {
  EACH_ORIGIN(o) { TRY(!IS_HIDDEN(o) -> me.reported[o] = me.held[o]) };
  TRY(n != LEAVER || me.applied == VOTER || !is_unsynced || BUG == REPORTS_EPOCH_EARLY -> me.reported_epoch = me.applied)
}

/* Code: PeerReports::ForgetIfHoldsLess */
inline Reconnect() {
  n != 0 -> me.reported_epoch = 0; EACH_ORIGIN(o) { me.reported[o] = 0 }
}

/* Code: PlanEventualStep, MembershipDriver::ReplicasAreReady */
inline Advance() {
  if
  :: n == 0 && epoch < REMOVED ->
     all = true;
     EACH_NODE(i) {
       all = all && node[i].reported_epoch == epoch;
       EACH_ORIGIN(o) { all = all && node[i].reported[o] >= leaver.reported[o] }
     };
     epoch = epoch + all;
     if
     :: epoch == REMOVED ->
        GOAL(removes_leaver_without_state, leaver.is_lost && leaver.is_compacted[OWN]);
        EACH_NODE(i) { EACH_ORIGIN(o) { all = all && node[i].held[o] == leaver.held[o] } };
        CHECK(writes_handed_over, all && !is_unsynced)
     :: else
     fi
  :: else
  fi
}

inline Heal() {
  for (round : 1 .. WRITES + INHERITED + 6) {
    EACH_NODE(n) {
      Sync(); InstallSnapshot(); Apply(); Fetch(0); Fetch(1);
      Report(); Advance()
    }
  };
  CHECK(completes, epoch == REMOVED)
}

#define STEP(step) d_step { step; printf(#step); printf(" node %d\n", n) }

active proctype cluster() {
  byte n;  /* the step's node */
  leaver.held[1] = INHERITED;
end:
  do
  :: atomic {
       epoch < REMOVED ->
       select(n : 0 .. NODES - 1);
       if
       :: STEP(Write()) :: STEP(Sync()) :: STEP(Crash()) :: STEP(Fetch(0)) :: STEP(Fetch(1)) :: STEP(Compact(0)) :: STEP(Compact(1))
       :: STEP(LoseState()) :: STEP(InstallSnapshot()) :: STEP(Apply()) :: STEP(Report())
       :: STEP(Reconnect()) :: STEP(Advance())
       :: n == 0 -> STEP(Heal())
       fi;
       n = 0
     }
  od
}
