/* Raft with nodes that return from old copies of their disks (docs/internals/old-disks.md). watermark.pml covers how they notice.

A node that has noticed a restore is recovering. After any other start it is waiting, because it may have been rolled back: restored
without noticing. Both kinds flag their replies. A barrier, an entry that was appended after the start, ends both states once it is
committed and the node holds it. A wait also ends by a timeout.

Properties
  leader_complete   A leader has every entry that was committed in its term or an earlier one. Only after a majority had
                    old disks at once may it lack an entry, and only one that no voter's disk held.
  one_leader        A term has one leader. After a majority had old disks at once, a term that left no entry may be won again.
  reads_fresh       No leader can confirm a read after a later leader has committed.
  loss_reported     A leader commits without an entry that was once committed only after the alarm writes_may_be_missing.
  no_false_alarm    Restarts, and restores of a minority, do not raise that alarm.
  can_elect         With all nodes up, some node can win an election before any wait times out. It then commits with all voters,
                    which ends the recoveries and the waits.
  pauses            Nothing new commits while the dead voters and those on old disks are a majority.
  discard_safe      A leader discards no entry that was committed in its term or an earlier one.

Bounds
  NODES       nodes
  OLD, NEW    the voters before and after a membership change, as bit masks; 255: all nodes. The others are learners.
  CHANGE      the entry that holds the change
  JOINT       1: it enters a joint configuration, and the next entry of that term leaves it;
              0: OLD and NEW differ by at most one voter, and the smaller set is odd
  TERMS       terms; node 0 leads term 0
  ENTRIES     entries per term; TERMS * ENTRIES <= 8
  SETTLED     1: at the start, all nodes hold the first entry and it is committed
  CANDIDATES  the nodes that campaign, as a bit mask
  RESTORED    the nodes that can be restored, as a bit mask
  RESTORES    restores in all
  ROLLBACK    1: each restore is a rollback, and a watermark may reveal it at any later time; RESTORED must be no majority;
              0: the node notices each restore at once
  RESTARTS    restarts on an intact disk, in all and on any nodes
  DEAD        the nodes that die for good at the first restore, as a bit mask
  UNANIMOUS   1: a flagged candidate needs all voters, as in the engine; 0: any quorum
  DAMAGE      1: a leader may find any entry damaged, as in discard.pml; needs OLD = NEW

Abstractions
  Entries are numbered in the order of their terms, and a log is a set of them. The larger mask is the more up-to-date log.
  A restore goes back to any earlier term and any prefix of the log, and forgets the vote. Late appends bring back other branches.
  Every write is synced at once, so a restart only ends a leadership or a campaign, and begins a wait.
  The wait of a rolled-back node never times out: its barrier or a watermark comes first. Any other wait may time out at any time.
  A node sends every reply that it could send, and a leader may act on any reply that it ever got in its term.
  A restore that leaves a majority on old disks outlasts all campaigns, and the appends in flight whose entry no disk holds.
  Otherwise a forgotten leader's entry could reach a voter after its vote, and the term would be won again.
  Only a flagged candidate holds a pre-vote, in one step. The others campaign at will, as after a transfer.
  Any entry that was appended after the start is a barrier. The engine uses those that follow a flagged vote or reply on the same link.
  A snapshot acts like an append of the entries that it covers, and its reply has the same flags.
  Left out: a second membership change, compaction, and a rollback that outlasts its wait. So the model does not cover a rollback
  before cluster version 8, where no node waits, or in an idle eventual namespace, whose leader appends no barrier for a wait.
*/
#include "common.pml"

mtype = { RECOVERING_VOTE_COUNTS, RECOVERING_ACK_COUNTS, RECOVERING_HEARTBEAT_COUNTS, RECOVERING_WINS_BY_MAJORITY,
          CATCHING_UP_IS_ENOUGH, READ_INDEX_IS_ENOUGH, RECOVERING_LACK_COUNTS, ONLY_MAJORITIES, ALARM_NEEDS_ALL,
          SINGLE_STEP_CHANGE, NO_WAIT, WAITS_ONLY_AFTER_CRASH, WAIT_COVERS_ONLY_VOTES, WAITING_WINS_BY_MAJORITY,
          WAITING_SKIPS_PRE_VOTE, CATCHING_UP_ENDS_WAIT, BARRIER_OUTLASTS_LINK, WAIT_IGNORES_WATERMARK, WAITING_LACK_COUNTS,
          WAITING_RAISES_ALARM };
hidden byte leader_complete, one_leader, reads_fresh, loss_reported, no_false_alarm, can_elect, pauses, discard_safe;

typedef Node {
  byte term, log;
  byte granted, granted_clean;  /* a candidate's votes, and those without a flag */
  byte since;                   /* while it is flagged: the entries that were appended after its start */
  byte vote;                    /* the candidate, as a set */
  byte log_at_stop;             /* only for WAITS_ONLY_AFTER_CRASH: its log at the last clean stop */
  bool leads, recovering, waiting;
  bool rolled_back              /* unknown to the node; a watermark or the barrier clears it */
}
typedef Term {
  byte sent;                /* the leader's log; its appends can arrive after it has stepped down */
  byte committed;           /* without the entries that a majority of old disks has lost */
  byte acked[NODES];        /* the entries that each node has acknowledged in this term */
  byte acked_clean[NODES];  /* those that it has acknowledged without a flag */
  byte acked_quiet[NODES];  /* those that it has acknowledged while not recovering, which raises no alarm */
  byte absent[NODES]        /* the entries for which it has replied kAbsent in this term */
}
Node node[NODES];
Term terms[TERMS];
byte restores, restarts;
bool majority_was_old, has_lost, alarm;
hidden byte i, j, a_term, entries, held, nodes, clean, found;

#define me node[n]
#define my_term terms[me.term]
#if NODES > TERMS * ENTRIES
#define LAST_ARGUMENT NODES - 1
#else
#define LAST_ARGUMENT TERMS * ENTRIES - 1
#endif
#define ALL (BIT(NODES) - 1)
#define OF_TERM(a_term) ((BIT(ENTRIES) - 1) << (a_term) * ENTRIES)
#define UP_TO(log, e) ((log) & (BIT(e + 1) - 1))
#define IS_UP(n) (!HAS(DEAD, n) || restores == 0)
#define IS_FLAGGED(n) (node[n].recovering || node[n].waiting)
#define IS_OLD(n) (node[n].recovering || node[n].rolled_back)
#define SET_OF(set, condition) set = 0; EACH_NODE(i) { set = set | ((condition) << i) }
#define IS_MAJORITY(set, voters) (2 * SIZE((set) & voters & ALL) > SIZE(voters & ALL))
#define IS_QUORUM_OF(set, clean, voters) (IS_MAJORITY(clean, voters) || BUG != ONLY_MAJORITIES && SUBSET(voters & ALL, set))
/* The last configuration in a log has one set of voters, or both. */
#define USES_NEW(log) HAS(log, CHANGE)
#define USES_OLD(log) (!HAS(log, CHANGE) || JOINT && BUG != SINGLE_STEP_CHANGE && !HAS(log, CHANGE + 1))
#if OLD == NEW
#define IS_QUORUM(set, clean, log) IS_QUORUM_OF(set, clean, OLD)
#define SOME_MAJORITY(set, log) IS_MAJORITY(set, OLD)
#else
#define IS_QUORUM(set, clean, log) \
  ((!USES_OLD(log) || IS_QUORUM_OF(set, clean, OLD)) && (!USES_NEW(log) || IS_QUORUM_OF(set, clean, NEW)))
#define SOME_MAJORITY(set, log) (USES_OLD(log) && IS_MAJORITY(set, OLD) || USES_NEW(log) && IS_MAJORITY(set, NEW))
#endif
#define DOUBTS_OWN_TERM(n) \
  (node[n].recovering && BUG != RECOVERING_WINS_BY_MAJORITY || node[n].waiting && BUG != WAITING_WINS_BY_MAJORITY)
/* Whether these nodes, of which the clean ones have no flag, elect node n. */
#define ELECTS(set, clean, n) IS_QUORUM(set, (UNANIMOUS && DOUBTS_OWN_TERM(n) -> 0 : clean), node[n].log)

inline EnterTerm(next) {
  me.term = next; me.vote = 0; me.leads = false; me.granted = 0; me.granted_clean = 0
}

inline AppendOwn(entry) {
  me.log = me.log | BIT(entry); my_term.sent = me.log;
  EACH_NODE(i) { node[i].since = node[i].since | (IS_FLAGGED(i) << entry) }
}

inline GrantVote(candidate) {
  me.vote = BIT(candidate);
  node[candidate].granted = node[candidate].granted | BIT(n);
  node[candidate].granted_clean = node[candidate].granted_clean | ((!IS_FLAGGED(n) || BUG == RECOVERING_VOTE_COUNTS) << n)
}

/* A leader forgets a peer's barrier at an unflagged reply or a new link. */
inline ForgetBarriers() {
  me.since = (BUG == BARRIER_OUTLASTS_LINK -> me.since : 0)
}

inline BeginWait(after_clean_stop) {
  me.waiting = !me.recovering && BUG != NO_WAIT && !(BUG == WAITS_ONLY_AFTER_CRASH && after_clean_stop);
  ForgetBarriers()
}

/* Only the bug tells a clean stop from a crash. */
inline Restart() {
  restarts < RESTARTS ->
  restarts++; me.leads = false; me.granted = 0; me.granted_clean = 0;
  me.log_at_stop = (BUG == WAITS_ONLY_AFTER_CRASH -> me.log : 0);
  BeginWait(true)
}

/* Code: Raft::EndWait */
inline TimeOut() {
  me.waiting && !me.rolled_back -> me.waiting = false; ForgetBarriers()
}

/* A peer's watermark reveals the rollback. After the barrier it changes nothing.
   Code: Raft::BeginRecovery */
inline Watermark() {
  me.rolled_back -> me.rolled_back = false;
  TRY(BUG != WAIT_IGNORES_WATERMARK -> me.recovering = true; me.waiting = false)
}

/* The copy has the term of entry e, and the entries before it.
   Code: Raft::BeginRecovery */
inline Restore() {
  HAS(RESTORED, n) && restores < RESTORES && e / ENTRIES <= me.term ->
  restores++; EnterTerm(e / ENTRIES); me.log = me.log & (BIT(e) - 1);
  me.recovering = !ROLLBACK; me.rolled_back = ROLLBACK;
  BeginWait(me.log != 0 && me.log == me.log_at_stop);
  SET_OF(nodes, IS_OLD(i));
  TRY(IS_MAJORITY(nodes, OLD) || IS_MAJORITY(nodes, NEW) ->
      majority_was_old = true;
      EACH_NODE(i) { node[i].granted = 0; node[i].granted_clean = 0 };
      entries = 0; held = 0;
      EACH_NODE(i) { held = held | node[i].log; entries = entries | (HAS(OLD & NEW, i) -> node[i].log : 0) };
      /* An entry of an earlier term is safe only below one of the term that committed it. */
      for (a_term : 0 .. TERMS - 1) {
        found = terms[a_term].committed & (entries & OF_TERM(a_term) & terms[a_term].committed -> entries : 0);
        has_lost = has_lost || found != terms[a_term].committed;
        terms[a_term].committed = found; terms[a_term].sent = terms[a_term].sent & held
      })
}

/* On any message from node e.
   Code: Raft::BecomeFollower */
inline LearnTerm() {
  e < NODES && me.term < node[e].term -> EnterTerm(node[e].term)
}

/* The pre-vote keeps a flagged node out of a term that it has led, so it cannot skip that for a transfer.
   The pre-vote suffices by itself (UNANIMOUS=0), so the bugs that win by a majority skip it too.
   Code: Raft::BecomePreCandidate, Raft::BecomeCandidate, Raft::OnTimeoutNow */
inline Campaign() {
  HAS(CANDIDATES, n) && me.term < TERMS - 1 ->
  SET_OF(nodes, IS_UP(i) && node[i].term <= me.term && node[i].log <= me.log);
  SET_OF(clean, !IS_FLAGGED(i));
  TRY(!DOUBTS_OWN_TERM(n) || BUG == WAITING_SKIPS_PRE_VOTE && me.waiting || ELECTS(nodes, nodes & clean, n) ->
      EnterTerm(me.term + 1); GrantVote(n))
}

/* For candidate e. A node that has voted for it grants the vote again, so the candidate may be one that has forgotten the first.
   Code: Raft::OnVoteRequest, Raft::OnVoteReply */
inline Vote() {
  e < NODES && e != n && node[e].granted != 0 && me.log <= node[e].log &&
  (me.term < node[e].term || me.term == node[e].term && SUBSET(me.vote, BIT(e))) ->
  EnterTerm(node[e].term); GrantVote(e)
}

/* Code: Raft::CountVotes, QuorumVote, Raft::BecomeLeader */
inline Elect() {
  me.granted != 0 && ELECTS(me.granted, me.granted_clean, n) ->
  SET_OF(nodes, node[i].leads && node[i].term == me.term || (node[i].log & OF_TERM(me.term)) != 0);
  CHECK(one_leader, nodes == 0 && (my_term.sent == 0 || majority_was_old));
  GOAL(recovering_node_leads, me.recovering);
  GOAL(rolled_back_node_leads, me.rolled_back);
  me.leads = true; me.granted = 0; me.granted_clean = 0;
  EACH_NODE(i) { node[i].since = node[i].since & ~OF_TERM(me.term) };
  AppendOwn(me.term * ENTRIES)
}

/* A leader changes the configuration only after it has committed all its entries.
   Code: Raft::AppendOwn, Raft::ProposeConfiguration, Raft::DriveConfiguration, MembershipDriver::DriveGroup */
inline Propose() {
  me.leads && e / ENTRIES == me.term && !HAS(me.log, e) && HAS(me.log, e - 1) &&
  (OLD == NEW || e < CHANGE || e > CHANGE + JOINT || HAS(my_term.committed, e - 1)) -> AppendOwn(e)
}

/* Code: Raft::OnAppendRequest, Raft::AppendFromLeader */
inline Append() {
  !me.leads && HAS(my_term.sent, e) && !HAS(me.log, e) -> me.log = UP_TO(my_term.sent, e); me.granted = 0; me.granted_clean = 0
}

/* Code: Raft::MaybeCommit, QuorumIndex, HasMajorityIn */
inline Commit() {
  me.leads && e / ENTRIES == me.term && HAS(me.log & ~my_term.committed, e) ->
  SET_OF(nodes, HAS(my_term.acked[i], e));
  SET_OF(clean, HAS(my_term.acked_clean[i], e));
  TRY(IS_QUORUM(nodes, clean, me.log) ->
      SET_OF(clean, HAS(my_term.acked_quiet[i], e));
      alarm = alarm || (BUG == ALARM_NEEDS_ALL -> clean == 0 : SOME_MAJORITY(nodes & ~clean, me.log));
      CHECK(no_false_alarm, !alarm || restores > 0 && (IS_MAJORITY(RESTORED, OLD) || IS_MAJORITY(RESTORED, NEW)));
      SET_OF(found, IS_OLD(i) && HAS(node[i].since, e));
      CHECK(loss_reported, alarm || !has_lost || found == 0);
      CHECK(pauses, DEAD == 0 || found == 0 || !IS_MAJORITY(DEAD | found, OLD));
      my_term.committed = UP_TO(me.log, e))
}

/* Ends a recovery or a wait.
   Code: Raft::NoteRecovery, Raft::HasRecovered, Raft::DriveRecovery */
inline PassBarrier() {
  IS_FLAGGED(n) ->
  SET_OF(nodes, node[i].term == me.term && !IS_FLAGGED(i));
  SET_OF(found, node[i].term == me.term && node[i].leads);
  TRY((me.since & me.log & my_term.committed & OF_TERM(me.term)) != 0 ||
      found != 0 && my_term.committed != 0 && SUBSET(my_term.committed, me.log) &&
      (BUG == CATCHING_UP_IS_ENOUGH || BUG == CATCHING_UP_ENDS_WAIT && me.waiting ||
       BUG == READ_INDEX_IS_ENOUGH && IS_QUORUM(nodes, nodes, me.log)) ->
      GOAL(recovers_after_majority_was_old, majority_was_old && !has_lost && terms[0].committed != 0 && me.term > 0);
      GOAL(recovers_after_loss, has_lost);
      GOAL(recovers_across_change, OLD != NEW && !HAS(me.since, CHANGE) && !USES_OLD(me.log));
      GOAL(rollback_ends_unnoticed, me.rolled_back);
      SET_OF(nodes, node[i].waiting);
      GOAL(all_restart_without_timeout, nodes == ALL && me.term > 0);
      me.recovering = false; me.waiting = false; me.rolled_back = false; ForgetBarriers())
}

/* Code: LogRepair::IsUncommitted, Raft::DiscardUncommitted */
inline Discard() {
  DAMAGE && me.leads && HAS(me.log & ~my_term.committed, e) ->
  SET_OF(nodes, i != n && HAS(my_term.absent[i], e));
  TRY(!IS_MAJORITY(~nodes, OLD) ->
      SET_OF(found, node[i].recovering);
      GOAL(discards_during_recovery, found != 0);
      SET_OF(found, node[i].rolled_back);
      GOAL(discards_after_rollback, found != 0);
      for (a_term : 0 .. TERMS - 1) { CHECK(discard_safe, a_term > me.term || !HAS(terms[a_term].committed, e)) };
      me.leads = false; me.log = me.log & (BIT(e) - 1))
}

/* Code: Raft::OnAppendReply, ReplyWithoutEntry */
inline Reply() {
  EACH_NODE(i) {
    a_term = node[i].term;
    TRY(IS_UP(i) ->
        entries = node[i].log & OF_TERM(a_term);
        terms[a_term].acked[i] = terms[a_term].acked[i] | entries;
        TRY(!IS_FLAGGED(i) || BUG == RECOVERING_ACK_COUNTS || BUG == WAIT_COVERS_ONLY_VOTES && node[i].waiting ->
            terms[a_term].acked_clean[i] = terms[a_term].acked_clean[i] | entries);
        TRY(!node[i].recovering && !(BUG == WAITING_RAISES_ALARM && node[i].waiting) ->
            terms[a_term].acked_quiet[i] = terms[a_term].acked_quiet[i] | entries);
        TRY(DAMAGE && (!IS_FLAGGED(i) || BUG == RECOVERING_LACK_COUNTS || BUG == WAITING_LACK_COUNTS && node[i].waiting) ->
            terms[a_term].absent[i] = terms[a_term].absent[i] | (255 & ~node[i].log)))
  }
}

/* Code: Raft::CheckReadRound */
inline CheckLeader(l) {
  SET_OF(nodes, node[i].term == node[l].term);
  SET_OF(clean, HAS(nodes, i) &&
                (!IS_FLAGGED(i) || BUG == RECOVERING_HEARTBEAT_COUNTS || BUG == WAIT_COVERS_ONLY_VOTES && node[i].waiting));
  found = (terms[node[l].term].committed != 0 && IS_QUORUM(nodes, clean, node[l].log));
  for (a_term : 0 .. TERMS - 1) {
    CHECK(leader_complete, a_term > node[l].term || SUBSET(terms[a_term].committed, node[l].log));
    CHECK(reads_fresh, !found || SUBSET(terms[a_term].committed, node[l].log))
  }
}

inline EndStep() {
  Reply();
  EACH_NODE(j) { TRY(node[j].leads -> CheckLeader(j)) };
  SET_OF(clean, !IS_FLAGGED(i));
  found = false;
  EACH_NODE(j) {
    SET_OF(nodes, node[i].log <= node[j].log);
    found = found || HAS(OLD | NEW, j) && ELECTS(nodes, nodes & clean, j)
  };
  CHECK(can_elect, found);
  /* Replies to a former leader and acknowledgements of committed entries have no effect, and forgetting them saves states. */
  for (a_term : 0 .. TERMS - 1) {
    SET_OF(nodes, node[i].leads && node[i].term == a_term);
    entries = (nodes != 0 -> 255 & ~terms[a_term].committed : 0);
    EACH_NODE(i) {
      terms[a_term].acked[i] = terms[a_term].acked[i] & entries;
      terms[a_term].acked_clean[i] = terms[a_term].acked_clean[i] & entries;
      terms[a_term].acked_quiet[i] = terms[a_term].acked_quiet[i] & entries;
      terms[a_term].absent[i] = terms[a_term].absent[i] & entries
    }
  }
}

/* All steps share one EndStep, which keeps the verifier quick to compile. */
#define STEP(step) d_step { step; printf(#step); printf(" node %d, argument %d\n", n, e) }

active proctype cluster() {
  byte n, e;  /* the step's node, and its entry or other node */
  d_step {
    me.leads = true; me.vote = BIT(0); AppendOwn(0);
    TRY(SETTLED -> EACH_NODE(i) { node[i].log = me.log }; my_term.committed = me.log);
    Reply(); skip
  }
  do
  :: atomic {
       select(n : 0 .. NODES - 1);
       if
       :: IS_UP(n) ->
          if
          :: STEP(Campaign()) :: STEP(Elect()) :: STEP(PassBarrier())
          :: STEP(Restart()) :: STEP(TimeOut()) :: STEP(Watermark())
          :: select(e : 0 .. LAST_ARGUMENT);
             if
             :: STEP(Restore()) :: STEP(Vote()) :: STEP(LearnTerm())
             :: STEP(Propose()) :: STEP(Append()) :: STEP(Commit()) :: STEP(Discard())
             :: else -> goto done
             fi
          fi;
          d_step { EndStep(); skip }
       :: else
       fi;
done:  n = 0; e = 0
     }
  od
}
