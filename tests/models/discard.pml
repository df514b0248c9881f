/* When may a leader discard a damaged Raft entry? (docs/internals/adr/0019-damage-repair.md)

Properties
  committed_on_majority  A committed entry stays on the disks of a majority of the old voters, or of the new ones.
  leader_complete        A leader has every entry that was committed in its term or an earlier one.
  entries_unique         An index and a term identify one entry.

Bounds
  NODES     nodes
  OLD, NEW  the voters before and after a membership change, as bit masks; 255: all nodes
  CHANGE    the entry that holds the change
  JOINT     1: it enters a joint configuration; 0: OLD and NEW differ by at most one voter
  TERMS     terms; node 0 leads term 0
  ENTRIES   entries per term; TERMS * ENTRIES <= 8
  UNSYNCED  the set of nodes that can have unsynced writes, as a bit mask; the others sync at once
  Crashes, damage and discards are unlimited.

Abstractions
  Entries are numbered in the order of their terms, and a log is a set of them. The larger mask is the more up-to-date log.
  Damage keeps the metadata, so it needs no state: any read may fail, and a later one may succeed.
  A node sends every reply that it could send. A message arrives at any later time, repeatedly, or never.
  Left out: a second membership change, leaders of release 0.3.0, compaction, snapshots, and the decision to stop.
*/
#include "common.pml"

mtype = { DAMAGED_IS_ABSENT, COUNTS_ITSELF, IGNORES_REPLY_TERM, REPLIES_BEFORE_SYNC, IGNORES_COMMIT,
          FOLLOWER_DISCARDS, KEEPS_LEADING, VOTES_WITHOUT_ENTRY, COMMITS_WITHOUT_OLD_VOTERS, IGNORES_OLD_VOTERS };
hidden byte committed_on_majority, leader_complete, entries_unique;

typedef Node {
  byte term, log, disk_term, disk_log;
  bool leads
}
typedef Term {
  byte sent;           /* the leader's log; its appends can arrive after it has stepped down */
  byte committed;
  byte acked[NODES];   /* the entries that each node has acknowledged in this term */
  byte absent[NODES]   /* the entries for which it has replied kAbsent in this term */
}
Node node[NODES];
Term terms[TERMS];
hidden byte i, a_term, count, entries, nodes;

#define me node[n]
#define my_term terms[me.term]
#define IS_MAJORITY(set, voters) (2 * SIZE((set) & voters & (BIT(NODES) - 1)) > SIZE(voters & (BIT(NODES) - 1)))
/* By the last configuration in that log. */
#define IS_QUORUM(set, log) \
  (HAS(log, CHANGE) -> IS_MAJORITY(set, NEW) && (!JOINT || IS_MAJORITY(set, OLD)) : IS_MAJORITY(set, OLD))
#define UP_TO(log, e) ((log) & (BIT(e + 1) - 1))
#define IS_SYNCED(n) (node[n].term == node[n].disk_term && node[n].log == node[n].disk_log)
#define COUNT_NODES(condition) nodes = 0; EACH_NODE(i) { nodes = nodes | ((condition) << i) }; count = SIZE(nodes)

/* Code: Raft::OnPersisted */
inline Sync() {
  !IS_SYNCED(n) -> me.disk_term = me.term; me.disk_log = me.log
}

/* Code: Raft::Raft */
inline Crash() {
  me.leads || !IS_SYNCED(n) -> me.leads = false; me.term = me.disk_term; me.log = me.disk_log
}

/* Code: Raft::BecomeFollower */
inline EnterNextTerm() {
  me.term < TERMS - 1 -> me.term++; me.leads = false
}

/* Voters compare logs as if all entries were readable.
   Code: Raft::OnVoteRequest, Raft::BecomeLeader */
inline Elect() {
  my_term.sent == 0 && IS_SYNCED(n) && (me.term > 0 || n == 0) ->
  COUNT_NODES(node[i].disk_term == me.term && (node[i].disk_log <= me.log || BUG == VOTES_WITHOUT_ENTRY));
  TRY(IS_QUORUM(nodes, me.log) -> me.leads = true; me.log = me.log | BIT(me.term * ENTRIES); my_term.sent = me.log)
}

/* Code: Raft::AppendOwn, Raft::SendAppend */
inline Propose() {
  me.leads && e / ENTRIES == me.term && !HAS(me.log, e) && (e % ENTRIES == 0 || HAS(me.log, e - 1)) ->
  COUNT_NODES(HAS(node[i].log, e));
  CHECK(entries_unique, count == 0);
  me.log = me.log | BIT(e); my_term.sent = me.log
}

/* Code: Raft::OnAppendRequest, Raft::AppendFromLeader */
inline Append() {
  !me.leads && HAS(my_term.sent, e) && !HAS(me.log, e) -> me.log = UP_TO(my_term.sent, e)
}

/* An entry before the change needs the old voters too, because a later leader may not know of the change.
   Code: Raft::MaybeCommit */
inline Commit() {
  me.leads && e / ENTRIES == me.term && HAS(me.log & ~my_term.committed, e) ->
  COUNT_NODES(HAS(my_term.acked[i], e));
  TRY(IS_QUORUM(nodes, me.log) && (e >= CHANGE || IS_MAJORITY(nodes, OLD) || BUG == COMMITS_WITHOUT_OLD_VOTERS) ->
      my_term.committed = UP_TO(me.log, e))
}

/* The leader knows only of its own commits, as after a restart. It discards an entry that a quorum lacks, or whose possible
   holders are no quorum of any configuration that a leader with the entry may have.
   Code: LogRepair::Decide, LogRepair::IsUncommitted, ConfigurationsFrom, Raft::DiscardUncommitted */
inline Discard() {
  (me.leads || BUG == FOLLOWER_DISCARDS) && HAS(me.log, e) && (!HAS(my_term.committed, e) || BUG == IGNORES_COMMIT) ->
  COUNT_NODES((i == n -> BUG == COUNTS_ITSELF : HAS(my_term.absent[i], e)));
  if
  :: IS_QUORUM(nodes, me.log) ||
     !IS_QUORUM(~nodes, me.log) && (e >= CHANGE || !IS_QUORUM(~nodes, my_term.committed) || BUG == IGNORES_OLD_VOTERS) ->
     GOAL(discards_entry_of_own_term, e / ENTRIES == me.term);
     GOAL(discards_entry_of_earlier_term, e / ENTRIES < me.term);
     GOAL(discards_without_all_replies, count < NODES - 1);
     GOAL(discards_without_majority, !IS_QUORUM(nodes, me.log));
     GOAL(discards_with_two_of_four, NODES == 4 && OLD == NEW && count == 2);
     GOAL(discards_during_change, OLD != NEW && HAS(me.log, CHANGE));
     GOAL(discards_what_later_leader_committed, HAS(terms[TERMS - 1].committed, e));
     me.leads = (BUG == KEEPS_LEADING); me.log = me.log & (BIT(e) - 1)
  :: else
  fi
}

/* An acknowledgement waits for the entry's sync. kAbsent waits only for the term's, so a crash can bring the entry back.
   Code: ReplyWithoutEntry, RepairServer::Reply, Raft::Send */
inline Reply() {
  TRY(me.term == me.disk_term -> my_term.acked[n] = my_term.acked[n] | (me.disk_log & me.log & my_term.sent));
  for (a_term : 0 .. TERMS - 1) {
    if
    :: a_term == me.term && (a_term == me.disk_term || BUG == REPLIES_BEFORE_SYNC) || BUG == IGNORES_REPLY_TERM ->
       terms[a_term].absent[n] = terms[a_term].absent[n] | (BUG == DAMAGED_IS_ABSENT -> 255 : 255 & ~me.log)
    :: else
    fi
  }
}

inline EndStep() {
  TRY(!HAS(UNSYNCED, n) && !IS_SYNCED(n) -> Sync());
  Reply();
  entries = 0;
  for (a_term : 0 .. TERMS - 1) {
    entries = entries | terms[a_term].committed;
    COUNT_NODES(SUBSET(entries, node[i].disk_log));
    CHECK(committed_on_majority, IS_MAJORITY(nodes, OLD) || IS_MAJORITY(nodes, NEW));
    COUNT_NODES(node[i].leads && node[i].term == a_term && !SUBSET(entries, node[i].log));
    CHECK(leader_complete, count == 0);
    /* Replies to a former leader have no effect, and forgetting them saves states. */
    COUNT_NODES(node[i].leads && node[i].term == a_term);
    TRY(count == 0 && terms[a_term].sent != 0 -> EACH_NODE(i) { terms[a_term].acked[i] = 0; terms[a_term].absent[i] = 0 })
  }
}

#define STEP(step) d_step { step; printf(#step); printf(" node %d, entry %d\n", n, e); EndStep(); skip }

active proctype cluster() {
  byte n, e;  /* the step's node and entry */
  d_step { EACH_NODE(n) { Reply() }; n = 0 }
  do
  :: atomic {
       select(n : 0 .. NODES - 1);
       if
       :: STEP(Sync()) :: STEP(Crash()) :: STEP(EnterNextTerm()) :: STEP(Elect())
       :: select(e : 0 .. TERMS * ENTRIES - 1);
          if :: STEP(Propose()) :: STEP(Append()) :: STEP(Commit()) :: STEP(Discard()) :: else fi
       fi;
       n = 0; e = 0
     }
  od
}
