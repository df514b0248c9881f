/* How a node notices that its disk is an old copy (docs/internals/old-disks.md). old_disk.pml covers the recovery.

Properties
  no_false_alarm  A node begins a recovery only for a synced write that a restore has taken from it, and only once.
  noticed         If a peer remembers such a write, their link comes up only when a recovery is durable. The node's next batch
                  overwrites that memory.

Bounds
  PEERS     peers
  BOOTS     boots of the node; each may end in a power failure
  WRITES    log writes per boot, with the boot record; BOOTS * WRITES < 16
  RESTORES  restores, all from one copy that is taken at any moment

Abstractions
  A boot record is synced at once, because no link exists before that. Boot numbers rise, as those from a clock do.
  A handshake is one step. A peer that restarts returns to the watermark that it saved last.
  Left out: more than 64 boots, cluster versions below 7, and running clones.
*/
#include "common.pml"

mtype = { ONLY_BOOT_NUMBERS, ONLY_PREVIOUS_BOOT, ONE_COUNTER, ANNOUNCES_UNSYNCED, LINKS_BEFORE_SYNC };
hidden byte no_false_alarm, noticed;

typedef Disk {
  byte count[BOOTS + 1];  /* the synced writes of each boot; 0: it never ran on this disk */
  byte first              /* the history starts at this boot; a later one than 1 has recorded a recovery */
}
typedef Peer {
  byte heard, saved;  /* watermarks */
  bool is_up
}
Disk disk, copy;
Peer peer[PEERS];
byte boot, written, restores;
bool has_noticed;         /* in this boot */
byte synced[BOOTS + 1];   /* for the properties: the counts as no restore takes them back */
hidden byte i, previous, lacks;

#define WATERMARK(boot, writes) (16 * (boot) + (writes))
#define its_boot (peer[p].heard / 16)
#define its_count (peer[p].heard % 16)
#define IS_PAST (its_boot >= disk.first && its_boot < boot)
#define IS_LOST (IS_PAST && its_count > disk.count[its_boot] && its_count <= synced[its_boot])
#define MAY_WRITE (written < (BUG == ONE_COUNTER -> boot : 1) * WRITES)
#define COPY_DISK(from, to) for (i : 0 .. BOOTS) { to.count[i] = from.count[i] }; to.first = from.first

inline FindPreviousBoot() {
  previous = 0;
  for (i : 1 .. BOOTS) { TRY(i < boot && disk.count[i] != 0 -> previous = i) }
}

/* Code: BootHistory::BootHistory, BootHistory::Store */
inline Boot() {
  boot < BOOTS ->
  GOAL(power_fails_before_recovery_is_durable, has_noticed && disk.first != boot);
  boot++; has_noticed = false;
  FindPreviousBoot();
  written = (BUG == ONE_COUNTER -> disk.count[previous] : 0) + 1;
  disk.count[boot] = written; synced[boot] = written;
  for (i : 0 .. PEERS - 1) { peer[i].is_up = false }
}

inline Write() {
  MAY_WRITE -> written++
}

/* Code: Replica::OnPersisted */
inline Sync() {
  disk.count[boot] < written || has_noticed && disk.first != boot ->
  disk.count[boot] = written; synced[boot] = written;
  TRY(has_noticed -> disk.first = boot)
}

inline TakeCopy() {
  copy.first == 0 -> COPY_DISK(disk, copy)
}

inline Restore() {
  copy.first != 0 && restores < RESTORES && boot < BOOTS -> restores++; has_noticed = false; COPY_DISK(copy, disk); Boot()
}

/* Code: BootHistory::SyncedWrites */
inline SendBatch() {
  peer[p].is_up -> peer[p].heard = WATERMARK(boot, (BUG == ANNOUNCES_UNSYNCED -> written : disk.count[boot]))
}

/* Code: LacksWatermark, BootHistory::OnOldDisk */
inline Hello() {
  !peer[p].is_up ->
  FindPreviousBoot();
  if
  :: BUG == ONLY_BOOT_NUMBERS -> lacks = disk.count[its_boot] == 0
  :: BUG == ONLY_PREVIOUS_BOOT -> lacks = its_boot >= previous && its_count > disk.count[its_boot]
  :: BUG == ONE_COUNTER -> lacks = its_count > disk.count[previous]
  :: else -> lacks = its_count > disk.count[its_boot]
  fi;
  if
  :: IS_PAST && lacks && !(has_noticed && BUG == LINKS_BEFORE_SYNC) ->
     CHECK(no_false_alarm, IS_LOST);
     GOAL(notices_copy_of_last_boot, its_boot == previous);
     GOAL(notices_after_another_boot, its_boot < previous);
     GOAL(notices_second_restore, restores == 2 && disk.count[its_boot] == 0);
     has_noticed = true
  :: else -> CHECK(noticed, !IS_LOST); peer[p].is_up = true
  fi
}

inline SavePeer() {
  peer[p].saved = peer[p].heard
}

inline RestartPeer() {
  peer[p].heard = peer[p].saved; peer[p].is_up = false
}

#define STEP(step) d_step { step; printf(#step); printf(" boot %d, peer %d\n", boot, p) }

active proctype cluster() {
  byte p;  /* the step's peer */
  d_step { disk.first = 1; Boot(); skip }
  do
  :: atomic {
       if
       :: STEP(Boot()) :: STEP(Write()) :: STEP(Sync()) :: STEP(TakeCopy()) :: STEP(Restore())
       :: select(p : 0 .. PEERS - 1);
          if :: STEP(SendBatch()) :: STEP(Hello()) :: STEP(SavePeer()) :: STEP(RestartPeer()) fi
       fi;
       p = 0
     }
  od
}
