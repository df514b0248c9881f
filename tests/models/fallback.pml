/* Fallback writes of one key in a strong era, and their drain. (docs/internals/late-writes.md)

Properties
  writes_kept   Every acknowledged write is decided, or is in the log of a node whose late writes are still accepted.
  decided_once  No write is decided twice.
  strong_kept   No applied write follows a strong put or delete that its node had not shown.
  reads_own     A node that serves shows each of its writes until it has applied the verdict.
  completes     From every state, ROUNDS rounds without faults decide all writes, empty the logs and settle all debts.

Bounds
  NODES     nodes that can be in fallback, at any time; the majority that commits entries is not among them
  WRITES    fallback writes, on any nodes
  COMMANDS  strong puts and deletes
  POLICIES  changes of the policy, which starts as allowed
  FAULTY    nodes that can crash, any number of times

Abstractions
  Raft is one committed log, without the entries that change nothing. A proposal commits at any later time, repeatedly, or never.
  A write's number is its timestamp, and it is durable at once. A cursor is the set of decided writes.
  Left out: several keys, expiry, range deletes, the list, writes in doubt, forks, damage and membership changes.
*/
#include "common.pml"

mtype = { NO_CURSOR, NO_MARKER, BASE_MOVES_UNDER_OVERLAY, ORDERS_BY_TIMESTAMP, OVERLAY_ENDS_AT_COMMIT, TRIMS_BEFORE_FLUSH,
          OLD_SETTLEMENT_COUNTS, DRAINS_ONLY_WHILE_ALLOWED };
hidden byte writes_kept, decided_once, strong_kept, reads_own, completes;

typedef Entry {  /* the state after the entry */
  byte is_denied, debtors, since, decided
}
typedef Node {
  byte applied, flushed, acted;
  byte made, held;  /* its writes, and those that its log still has */
  byte settles      /* the debt that its last proposal names */
}
Entry entries[WRITES + COMMANDS + POLICIES * (NODES + 1) + 1];
Node node[NODES];
byte last, writes, commands, policies, proposed;
byte base[WRITES];
byte key_index, key_stamp;  /* the key's rank; a strong write has no timestamp */
byte shown[WRITES], strong; /* only for the checks: the index that a write's client saw, and that of the last strong write */
hidden byte i, set, pass, is_healed;

#define ROUNDS 20
#define me node[n]
#define state entries[me.applied]
#define tail entries[last]
#define IS_OPEN (!tail.is_denied || tail.debtors)
#define REPLAYS (me.applied < me.acted)
/* Code: Fallback::WhyNotServed, Fallback::FollowLog */
#define SERVES (!REPLAYS && !state.is_denied)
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
    commands++; Append(); strong = last; key_stamp = 0;
    key_index = (is_delete && (!IS_OPEN || BUG == NO_MARKER) -> 0 : last)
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
    :: (base[w] == key_index || (BUG == ORDERS_BY_TIMESTAMP && key_stamp) -> w >= key_stamp : base[w] > key_index) ->
       CHECK(strong_kept, strong <= shown[w]);
       GOAL(applies_after_denial, tail.is_denied && strong);
       key_index = base[w]; key_stamp = w + 1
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

/* Code: Fallback::Serve, FallbackOverlay::Write, LateLogs::Append */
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
  CHECK(completes, is_healed)
}

#define STEP(step) d_step { step; printf(#step); printf(" node %d, write %d; the log ends at %d\n", n, w, last) }

active proctype cluster() {
  byte n, w;  /* the step's node and write */
  do
  :: d_step { CheckState(); printf("Heal()\n"); Heal(); n = 0; w = 0 }
  :: STEP(Command(false)) :: STEP(Command(true)) :: STEP(SetPolicy())
  :: atomic {
       select(n : 0 .. NODES - 1);
       if
       :: STEP(Apply()) :: STEP(Write()) :: STEP(Propose()) :: STEP(Trim()) :: STEP(Crash()) :: STEP(Settled())
       :: select(w : 0 .. WRITES - 1); skip; STEP(Decide())
       fi;
       n = 0; w = 0
     }
  od
}
