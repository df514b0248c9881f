/* Fallback writes of one key in a strong era, and their drain. (docs/internals/late-writes.md)

Properties
  writes_kept   Every acknowledged write is decided, or is in the log of a node whose late writes are still accepted.
  decided_once  No write is decided twice.
  strong_kept   No applied write follows a strong put or delete that its node had not shown, such as a lock. The exception is a plain
                write that its own node had submitted before it.
  own_kept      Once all is decided, a key that only one node has touched has that node's last write.
  reads_own     A node that serves shows each of its writes until it has applied the verdict.
  completes     From every state, ROUNDS rounds without faults decide all writes, empty the logs and settle all debts.

Bounds
  NODES     nodes that can be in fallback, at any time; the majority that commits entries is not among them
  WRITES    fallback writes, on any nodes
  COMMANDS  strong puts and deletes
  DOUBT     1: node 0 also submits one plain put, delete or refresh, which commits at any later time, or never
  POLICIES  changes of the policy, which starts as allowed
  FAULTY    nodes that can crash, any number of times

Abstractions
  Raft is one committed log, without the entries that change nothing. A proposal commits at any later time, repeatedly, or never.
  A write's number is its timestamp, and it is durable at once. A cursor is the set of decided writes.
  Left out: several keys, expiry, range deletes, the list, refreshes in fallback, compaction, forks, damage and membership changes.
*/
#include "common.pml"

mtype = { NO_CURSOR, NO_MARKER, BASE_MOVES_UNDER_OVERLAY, ORDERS_BY_TIMESTAMP, OVERLAY_ENDS_AT_COMMIT, TRIMS_BEFORE_FLUSH,
          OLD_SETTLEMENT_COUNTS, DRAINS_ONLY_WHILE_ALLOWED, NO_SUBMITTER, OVERTAKEN_COMMAND_RUNS, OUTRANKS_LATER_COMMAND,
          RANK_NOT_INHERITED, REFRESH_CLAIMS_UNSEEN_VALUE };
hidden byte writes_kept, decided_once, strong_kept, own_kept, reads_own, completes;

typedef Entry {  /* the state after the entry */
  byte is_denied, debtors, since, decided
}
typedef Node {
  byte applied, flushed, acted;
  byte made, held;  /* its writes, and those that its log still has */
  byte settles      /* the debt that its last proposal names */
}
typedef Doubt {
  byte phase;    /* 0: not submitted; 1: in flight; 2: in the log */
  byte is_refresh, made;  /* the node's fallback writes at the time */
  byte index, value                /* only for the checks: where it ran, and the last strong write before it */
}
Doubt doubt;
Entry entries[WRITES + COMMANDS + DOUBT + POLICIES * (NODES + 1) + 1];
Node node[NODES];
byte last, writes, commands, policies, proposed;
byte base[WRITES];
byte key_index, key_stamp;  /* the key's rank; a strong write has no timestamp */
byte key_node, key_after;   /* 1 + the node whose later writes inherit that rank, and its writes that came earlier */
byte key_foreign;           /* the index of another node's value that it has only refreshed */
byte winner;                /* only for the checks: 1 + the fallback write that the key has */
byte shown[WRITES], strong; /* only for the checks: the index that a write's client saw, and that of the last strong write */
hidden byte i, set, pass, is_healed;

#define ROUNDS 20
#define me node[n]
#define state entries[me.applied]
#define tail entries[last]
#define IS_OPEN (!tail.is_denied || tail.debtors)
#define REPLAYS (me.applied < me.acted)
/* Code: Fallback::WhyNotServed, FallbackLog::Follow */
#define SERVES (!REPLAYS && !state.is_denied)
#define FOLLOWS_OWN (key_node == n + 1 && key_foreign <= base[w] && (!HAS(key_after, w) || BUG == OUTRANKS_LATER_COMMAND))
#define OVERLAY (me.held & ~(BUG == OVERLAY_ENDS_AT_COMMIT -> tail.decided : state.decided))

/* ---- the log ---- */

inline Append() {
  i = last; last++;
  tail.is_denied = entries[i].is_denied; tail.debtors = entries[i].debtors; tail.since = entries[i].since;
  tail.decided = entries[i].decided
}

/* Code: StoreWrites, LateApplier::EndEntry */
inline Command(is_delete) {
  if :: commands < COMMANDS ->
    commands++; Append(); strong = last; key_stamp = 0; key_node = 0; key_after = 0; winner = 0;
    key_index = (is_delete && (!IS_OPEN || BUG == NO_MARKER) -> 0 : last)
  :: else fi
}

/* Code: LateApplier::IsOvertaken, EncodeSubmittedRank */
inline CommitInDoubt() {
  if :: doubt.phase == 1 ->
    doubt.phase = 2;
    if :: !(tail.decided & node[0].made & ~doubt.made) || BUG == OVERTAKEN_COMMAND_RUNS ->
      key_foreign = (doubt.is_refresh && key_node != 1 && BUG != REFRESH_CLAIMS_UNSEEN_VALUE -> (winner -> last : strong) : 0);
      key_node = (BUG == NO_SUBMITTER -> 0 : 1); key_after = doubt.made;
      doubt.value = (doubt.is_refresh && !winner -> strong : 0);
      Append(); strong = last; doubt.index = last; key_index = last; key_stamp = 0; winner = 0
    :: else -> GOAL(command_is_overtaken, true)
    fi
  :: else fi
}

/* Code: LateApplier::Run, WithMembers */
inline SetPolicy() {
  if :: policies < POLICIES ->
    policies++; Append(); tail.is_denied = !tail.is_denied; tail.since = last;
    tail.debtors = (tail.is_denied -> BIT(NODES) - 1 : 0)
  :: else fi
}

/* Code: LateApplier::Run, LateApplier::Decide */
inline Decide() {
  if :: HAS(proposed & me.made, w) && IS_OPEN && (BIT(w) == LOWEST(me.made & ~tail.decided) || BUG == NO_CURSOR) ->
    CHECK(decided_once, !HAS(tail.decided, w));
    Append(); tail.decided = tail.decided | BIT(w);
    if
    :: FOLLOWS_OWN || (base[w] == key_index || (BUG == ORDERS_BY_TIMESTAMP && key_stamp) -> w >= key_stamp : base[w] > key_index) ->
       CHECK(strong_kept, strong <= shown[w] || (strong == doubt.index && n == 0 && !HAS(doubt.made, w) && doubt.value <= shown[w]));
       GOAL(applies_after_denial, tail.is_denied && strong);
       GOAL(outranks_own_command, strong > shown[w]);
       key_index = (FOLLOWS_OWN && BUG != RANK_NOT_INHERITED -> MAX(base[w], key_index) : base[w]);
       key_stamp = w + 1; key_node = n + 1; key_after = 0; key_foreign = 0; winner = w + 1
    :: else -> GOAL(loses_to_other_node, key_stamp && !HAS(me.made, key_stamp - 1))
    fi
  :: else fi
}

/* Code: LateApplier::Run */
inline Settled() {
  if :: HAS(tail.debtors, n) && me.settles && (me.settles == tail.since || BUG == OLD_SETTLEMENT_COUNTS) ->
    Append(); tail.debtors = tail.debtors & ~BIT(n)
  :: else fi
}

/* ---- a node ---- */

/* Code: Raft::OnApplied */
inline Apply() { TRY(me.applied < last -> me.applied++) }

/* Code: SubmitterOf */
inline Submit(refresh) {
  if :: DOUBT && !doubt.phase && n == 0 && SERVES ->
    doubt.phase = 1; doubt.is_refresh = refresh; doubt.made = me.made
  :: else fi
}

/* Code: Fallback::Serve, WriteInFallback, LateLogs::Append */
inline Write() {
  if :: writes < WRITES && SERVES ->
    base[writes] = me.applied; shown[writes] = me.applied;
    for (i : 0 .. WRITES - 1) {
      TRY(HAS(OVERLAY, i) -> shown[writes] = shown[i]; TRY(BUG != BASE_MOVES_UNDER_OVERLAY -> base[writes] = base[i]))
    }
    me.acted = me.applied; me.made = me.made | BIT(writes); me.held = me.held | BIT(writes); writes++
  :: else fi
}

/* Code: LateDrain::Submit, LateDrain::Settle */
inline Propose() {
  TRY(!REPLAYS && (BUG != DRAINS_ONLY_WHILE_ALLOWED || SERVES) -> proposed = proposed | OVERLAY);
  TRY(!REPLAYS && HAS(state.debtors, n) && !me.held -> me.acted = me.applied; me.settles = state.since)
}

/* Code: LateLogs::Delete */
inline Trim() {
  if :: !REPLAYS && me.held & state.decided ->
    TRY(BUG != TRIMS_BEFORE_FLUSH -> me.flushed = me.applied; me.acted = me.applied);
    me.held = me.held & ~state.decided
  :: else fi
}

/* Code: LateLogs::Recover */
inline Crash() { TRY(n < FAULTY -> me.applied = me.flushed) }

/* ---- properties ---- */

inline CheckState() {
  EACH_NODE(n) {
    CHECK(writes_kept, SUBSET(me.made, tail.decided | (!tail.is_denied || HAS(tail.debtors, n) -> me.held : 0)));
    CHECK(reads_own, !SERVES || SUBSET(me.made, OVERLAY | state.decided))
  }
}

inline Heal() {
  for (pass : 1 .. ROUNDS) {
    set = 0;
    EACH_NODE(n) {
      Apply(); Trim(); Propose(); Settled();
      for (w : 0 .. WRITES - 1) { Decide() }
      set = set | me.held
    }
    is_healed = !set && !tail.debtors && tail.decided == BIT(writes) - 1;
    TRY(is_healed -> break)
  }
  CHECK(completes, is_healed);
  TRY(writes && !commands && node[0].made == BIT(writes) - 1 && !HAS(doubt.made, writes - 1) -> CHECK(own_kept, winner == writes))
}

#define STEP(step) d_step { step; printf(#step); printf(" node %d, write %d; the log ends at %d\n", n, w, last) }

active proctype cluster() {
  byte n, w;  /* the step's node and write */
  do
  :: d_step { CheckState(); printf("Heal()\n"); Heal(); n = 0; w = 0 }
  :: STEP(Command(false)) :: STEP(Command(true)) :: STEP(SetPolicy()) :: STEP(CommitInDoubt())
  :: atomic {
       select(n : 0 .. NODES - 1);
       if
       :: STEP(Apply()) :: STEP(Write()) :: STEP(Propose()) :: STEP(Trim()) :: STEP(Crash()) :: STEP(Settled())
       :: STEP(Submit(false)) :: STEP(Submit(true))
       :: select(w : 0 .. WRITES - 1); skip; STEP(Decide())
       fi;
       n = 0; w = 0
     }
  od
}
