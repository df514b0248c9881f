"""The texts of docs/reference/log-events.md. log_events.py joins them with the names and fields in node/."""

INTRODUCTION = '''\
# Log events

A node writes its log to standard error, one event per line. On a terminal the line is plain text. Otherwise it is a JSON
object with `time` (UTC), `event` and the fields listed below:

```
{"time":"2026-01-31T09:15:02.114Z","event":"namespace.leader","namespace":"default","leader":2,"term":41873}
```

Event names are stable; the wording of `why` is not. If a line would exceed 4 KiB, each text in it is truncated to 100
bytes. A field in parentheses is not always present. See also [monitoring](../operate/monitoring.md).

| Field | Content |
|---|---|
| `node`, `peer`, `member`, `leader` | A node ID. |
| `namespace` | A namespace's name, or its ID if the node does not know the name. `(catalogue)` is the system group. |
| `why` | The reason, as text. |
| `suppressed` | How many events of this name were left out since the previous line. |

A failed assertion is not an event: the node prints it to standard error as plain text and aborts.

This page is generated. Names and fields come from the logger's calls in `node/`, and the descriptions from
`tools/lib/log_event_texts.py`. After changing either, run:

```
tools/lib/log_events.py > docs/reference/log-events.md
```
'''

# heading -> event -> (what it means, what an operator should do)
SECTIONS: dict[str, dict[str, tuple[str, str]]] = {
    'Start and stop': {
        'node.started': (
            'The node has opened its data directory and its ports. `boot` is the number of this boot; `clients` and `peers` are '
            'its listen addresses. It may not be [ready](../operate/monitoring.md#readiness) yet.', ''),
        'node.failed': (
            'The node could not start. `code` is its [exit code](../operate/alarms.md#exit-codes).',
            'Correct what `why` names.'),
        'node.insecure': (
            '`insecure_listen` is set, and a port is reachable from other machines without authentication.',
            '[Secure the cluster](../operate/secure-cluster.md).'),
        'node.ends': (
            'A graceful shutdown has begun; `signal` is the number of the signal. The node transfers its leaderships and finishes '
            'pending requests, for at most 8 seconds.', ''),
        'node.ended': ('The shutdown is complete. The exit code is 0. With `why`, the disk hung and the node did not wait for it.', ''),
        'node.restarts': (
            'A state that the node had given up can be read again, and no peer has replaced it; or the node is [confirming '
            'damage](../operate/repair.md#when-a-bad-read-counts-as-damage); or a peer has seen a greater boot number, from a '
            'copy of this node or from a clock that was ahead. It closes its connections and starts again in the same process.',
            'See [I/O errors](../operate/disk-faults.md#io-errors). For a later boot, check that no copy of this node is running.'),
        'node.copied': (
            'The birth time of `file` shows that the files of the data directory are copies. The node serves no clients and does not '
            'count towards a majority until it has recovered.',
            'If the alarm `old_disk` stays on, see [old copies](../operate/backups.md#an-old-copy-in-a-running-cluster). If the files '
            'were only moved, delete `file` and restart.'),
        'node.old_disk': (
            'The data directory is an old copy: `peer` has heard of `writes` log writes of `boot`, and the directory lacks some. The node '
            'serves no clients and does not count towards a majority until it has recovered.',
            'If the alarm `old_disk` stays on, see [old copies](../operate/backups.md#an-old-copy-in-a-running-cluster).'),
        'node.contradicted': (
            'The leader of `term` lacks what this node has committed up to index `commit`. The node keeps its data, and lists the '
            'namespace in `DATA/CONTRADICTED`.',
            'Keep the data directory, and see [after a contradiction](../operate/disaster-recovery.md#after-a-contradiction).'),
        'node.contradictions_cleared': (
            '`DATA/CONTRADICTED` was deleted. The alarm `contradicted` ends, and snapshots may replace those replicas.', ''),
        'node.stopped': (
            'A fatal error stopped the node: corrupt data, a forked log, an old copy that cannot recover or another running copy '
            'of this node (exit code 65), or a failed disk operation (74).',
            'After 74, check the disk and restart. After 65, see [corruption](../operate/repair.md#corruption); for an old copy '
            'or `origin-forked`, see [a forked log](../operate/forked-log.md); for a running copy, see '
            '[cluster identity](../operate/members.md#cluster-identity).'),
    },
    'Peers': {
        'peer.up': ('A link to the peer is established. `boot` is the number of the peer\'s boot.', ''),
        'peer.down': ('The link to the peer has ended. The nodes try to reconnect.',
                      'If no `peer.up` follows, check the peer and the network.'),
        'peer.unreachable': (
            'No address of the peer worked; `why` has the reason for each. The node keeps trying, but does not log the same reason '
            'again until it has reached the peer.',
            'See [unreachable peers](../operate/members.md#host-names-and-unreachable-peers).'),
        'peer.not_found': ('The peer\'s host name could not be resolved. It accompanies `peer.unreachable`.',
                           'Check the name and DNS.'),
        'peer.connection_ended': (
            'A peer connection was closed. `from` is the remote address. `peer` is 0 if the other side had not been accepted as a '
            'member; such connections are logged at most five times a second.',
            'Normal when a peer restarts. If it repeats, compare `cluster`, `members` and the secret or certificates on both nodes.'),
        'peer.strangers_untold': (
            'This many connections of unknown peers were closed without a `peer.connection_ended` line.',
            'Find out what connects to the peer port, such as a port scanner or a misconfigured node.'),
        'peer.unknown_yet': (
            'A node of this cluster has connected that this node does not know as a member yet. This is normal while a member is '
            'being added, and when a removed node returns.', ''),
        'peer.frame_rejected': (
            'A frame was dropped because it does not belong to the current link. [The reasons](#rejected-frames) are listed below.',
            'Depends on the reason.'),
    },
    'Members and cluster': {
        'members.changed': ('The members or their peer addresses have changed. `members` lists them all, as `1=HOST:PORT,2=…`.', ''),
        'members.address_differs': (
            'The address that the cluster has `recorded` for a member is not the one in the `members` setting. The node tries both.',
            'Correct the setting, or record the new address with `quorate members add`.'),
        'members.no_place': (
            'This node knows no address for a member, so it cannot connect to it.',
            'Add the member to the `members` setting and restart, or give its address with `CLUSTER.ADD`.'),
        'members.unreadable': (
            'The `members` file in the data directory is corrupt or cannot be read. The node uses the `members` setting instead.',
            'Check the disk, and that the setting lists the current members.'),
        'members.not_written': (
            'The `members` file could not be updated. After a restart the node may not know the current addresses.',
            'Check the free space and permissions of the data directory.'),
        'cluster.version': (
            'This node now uses this [cluster version](../operate/upgrades.md#cluster-version). It is also logged after each start.', ''),
        'node.restored': (
            'Every history has restarted after [a restore of all data directories](../operate/backups.md#copies-of-a-data-directory), '
            'and the file `DATA/RESTORED` becomes `DATA/restores`.', ''),
        'alarm.raised': ('The node has raised this alarm for a namespace, or for the whole node (`*`). Each further namespace, peer or '
                         'file gets a line too, at most ten at a time; `suppressed` counts the rest.',
                         'Follow `next_step`. See [alarms](../operate/alarms.md).'),
        'alarm.cleared': ('The cause of this alarm has ended, in all namespaces.', ''),
        'clock.skewed': (
            'The node\'s wall clock is more than a second from cluster time. `wall_minus_cluster_ms` is the difference, as a string.',
            'Check NTP on this node. If every node logs it, see [clocks](../operate/clocks.md#recovering-from-a-wrong-cluster-time).'),
        'clock.in_sync': ('The wall clock is within a second of cluster time again.', ''),
    },
    'Namespaces and snapshots': {
        'namespace.leader': (
            'This node has learned of a different leader of the namespace, or of the first one since it started.',
            'If leaders change often, look for slow disks, an unreliable network or `loop.stalled`.'),
        'namespace.writes_left_behind': (
            'This node was removed from the cluster, and the members lack up to so many entries of its eventual or fallback '
            'writes to this namespace. An entry holds one write or a batch of them.',
            'Keep the data directory if you need them; see [removed nodes](../operate/members.md#removed-nodes).'),
        'namespace.state_lost': (
            'The state is missing, damaged or older than the log. The node answers `LOADING` for the namespace until it is repaired.',
            'Wait for `namespace.repaired`. See [lost state store](../operate/repair.md#lost-state-store).'),
        'namespace.unrepairable': (
            'No member has a usable state of the namespace, and the damaged ones cannot be combined. The node keeps trying.',
            'See [every replica has lost its state](../operate/disaster-recovery.md#every-replica-has-lost-its-state).'),
        'namespace.diverged': (
            'A majority of the replicas has a different state. The node answers `LOADING` for the namespace until it has a snapshot.',
            'Wait for `namespace.repaired`. The cause is a bug or faulty hardware.'),
        'namespace.mismatch': (
            'That member has a different state at the same log index. This node is not outvoted, and keeps serving.',
            'If it persists, see [replica divergence](../operate/repair.md#replica-divergence).'),
        'namespace.repaired': ('The condition of one of the four previous events has ended.', ''),
        'switch.started': ('A switch to strong has begun. Writes continue while the members catch up, except those in `without`.', ''),
        'switch.fenced': ('The switch has paused writes on this node.', ''),
        'switch.completed': ('The namespace now has that mode. `fenced_ms` is for how long this node paused writes.', ''),
        'switch.aborted': (
            'The namespace stays eventual. `member` is the node that blocked the switch, or 0.',
            'Repeat the switch once `quorate ns mode NAME strong --check` passes.'),
        'fallback.allowed': ('Only pinned connections are now linearizable. `after_ms` is the timer, or 0. Also logged at a start.', ''),
        'fallback.denied': ('The namespace no longer allows fallback.', ''),
        'fallback.started': ('This node accepts writes without a quorum. `by` is `operator` or `node`.',
                             'Restore the quorum. See [a lost zone](../operate/lost-zone.md).'),
        'fallback.ended': ('This node has left fallback, and has this many log entries to deliver.', ''),
        'late.owed': ('These members may hold acknowledged writes that the namespace lacks.', 'Reconnect them.'),
        'late.settled': ('No member owes late writes any more.', ''),
        'late.decided': ('This many late writes were applied and listed since the last such event.',
                         'Review the listed ones with `quorate ns conflicts NAME --late`.'),
        'late.unreadable': ('Log entries with late writes were damaged on the node that held them. Their writes are lost.',
                            'Check the disk of the node that has returned.'),
        'late.given_up': ('`operation` has dropped the namespace or removed a lost member. `what` names the late writes that this '
                          'gives up. Only the node that got the request logs it.', 'If you need them, follow `how_to_save` at once.'),
        'late.cleared': ('An operator has cleared the late list.', ''),
        'snapshot.started': ('A snapshot transfer has begun. Both sides log it; `direction` is `send` or `receive`.', ''),
        'snapshot.completed': ('The transfer has finished. `bytes` includes retransmissions.', ''),
        'snapshot.aborted': (
            'The transfer ended early, for example because the connection or the leadership was lost, or the disk was full.',
            'If it repeats, the member cannot catch up: check its disk and its network.'),
    },
    'Clients': {
        'audit.operation': (
            'A client of this node has run [one of these operations](#audited-operations). `protocol` is `resp`, `http`, `grpc` or '
            '`etcd`. `outcome` is `done`, `refused` or `unknown`. `user` is empty without a users file.', ''),
        'auth.failed': (
            'A login had a wrong password or an unknown user. `user` is empty for an unknown name, which could be a password. '
            'It is logged at most once a second; `failures_total` counts all failures since the start.',
            'Check the client at `address`.'),
        'client.evicted': (
            'A connection was closed to keep client buffers within `client_memory_mb`. `client` is its `CLIENT ID`; a gRPC '
            'or admin API connection has none.',
            'Make the client read its replies sooner or send less at once, or raise `client_memory_mb`.'),
        'clients.limited': (
            'The limit of open files is too low for the `configured` number of clients, so the node accepts only `max_clients`.',
            'Raise the limit of [open files](../operate/storage.md#open-files).'),
        'request.slow': (
            'A request or batch took at least `slow_request_ms`. `kind` is `read`, `write` or `management`. `outcome` is `done`, '
            '`unknown` or the reason for a refusal. It is logged at most once a second.',
            'Look for an election, a slow disk or `loop.stalled` at the same time.'),
    },
    'Certificates and users': {
        'tls.invalid': (
            'A certificate failed its check at startup. The node starts anyway, because it may be needed for the quorum.',
            '[Renew the certificate](../operate/tls-and-passwords.md#renewing-certificates).'),
        'tls.reloaded': ('After SIGHUP, the certificate of this setting was reloaded.', ''),
        'tls.refused': ('After SIGHUP, the files of this setting failed their check. The previous ones stay in use.',
                        'Correct the files and send SIGHUP again.'),
        'users.read': ('After SIGHUP, the users file was reloaded.', ''),
        'users.refused': ('After SIGHUP, the users file was invalid or unreadable. The previous users stay in effect.',
                          'Correct the file and send SIGHUP again.'),
        'users.none': ('SIGHUP had no effect: the node was started with neither a users file nor certificates.',
                       'To add either, change the settings and restart.'),
    },
    'Damaged files': {
        'storage.damaged': (
            'A file is corrupt, truncated or missing, or has stayed unreadable. `store` is `log` or `state`; `why` names the file, '
            'and the offset if there is one. The node repairs itself from its peers.',
            'Check the disk. See [corruption](../operate/repair.md#corruption).'),
        'storage.rebuilt': (
            'The readable rows of the damaged state store were copied into a new one. `lost_ranges` key ranges remain unreadable '
            'until their namespaces have received a snapshot.', ''),
        'storage.rebuild_deferred': (
            'The damaged state store cannot be copied now. Each flush tries again. The node stops if a compaction meets the damage.',
            'Correct what `why` names, usually by freeing disk space.'),
        'storage.set_aside': (
            'The state store could not be opened and was replaced with an empty one, or it was rebuilt without its unreadable rows. '
            '`directory` keeps the old files until every namespace is repaired.', 'Check the disk.'),
        'storage.taken_back': ('The state of this namespace was copied back from the files that had been set aside.', ''),
        'storage.unreadable': (
            'Reads fail with an I/O error, or return wrong bytes. The node keeps trying. For the log, and while it cannot start, it '
            'logs this once a second.', 'Check the disk. See [I/O errors](../operate/disk-faults.md#io-errors).'),
        'storage.compaction_failed': (
            'Compactions of the state store have begun to fail. The node keeps trying, and holds writes back if too many files gather.',
            'Correct what `why` names. See [failing compactions](../operate/disk-faults.md#failing-compactions).'),
        'scrub.failed': (
            'The scrub could not check a file for a reason other than damage, so this pass does not count as full. It is logged at '
            'most once a second.', 'Correct what `why` names.'),
        'limits.replaced': (
            'The file with the size limits for the oldest logged commands was corrupt, and was rewritten from the settings.',
            'Check the disk.'),
    },
    'Resources': {
        'disk.low': ('Free disk space is below `disk_reserve_mb`, or too few inodes are free. The node refuses writes with `NOSPACE`.',
                     'Free some space. See [full disk](../operate/disk-faults.md#full-disk).'),
        'disk.enough': ('Free space and inodes are back at one and a half times their reserve. The node accepts writes again.', ''),
        'loop.stalled': (
            'An event-loop iteration took 100 ms or longer; requests and heartbeats waited. It is logged at most once a second.',
            'Check for a slow disk, swapping or CPU throttling.'),
        'log.lost': ('This many lines were dropped because standard error was not accepting them. Logging never blocks the node.',
                     'Check the program that collects the log.'),
    },
}

APPENDIX = '''
## Audited operations

The values of `operation` in `audit.operation`. `namespace` is `*` if the operation concerns none. `detail` has its arguments.

| Operation | Logged for |
|---|---|
| `ns.create`, `ns.drop` | The command of that name |
| `ns.mode`, `ns.quota`, `ns.history`, `ns.fallback`, `ns.hashes`, `ns.late.clear` | The same, unless it only reads or checks |
| `ns.transfer` | The start of a leadership transfer |
| `flush` | `FLUSHDB`, also in a transaction or a script; each namespace of `FLUSHALL` |
| `delete_range`, `compact` | A range delete or a compaction of a history, through gRPC or the etcd API |
| `members.add`, `members.remove`, `members.replace` | A change of the members |
| `backup`, `restore.begin`, `restore.end` | Each namespace of a backup or an etcd snapshot; a restore or an import |
| `clock.reset`, `scrub`, `partition` | `CLUSTER.RESETCLOCK`, `CLUSTER.SCRUB START`, `CLUSTER.CUT` |
| `client.kill`, `script.flush` | `CLIENT KILL`, `SCRIPT FLUSH` |

## Rejected frames

The values of `why` in `peer.frame_rejected`:

| Reason | Meaning | What to do |
|---|---|---|
| `older-attempt`, `other-session` | The frame belongs to an earlier connection. | Nothing; this is normal after a reconnect. |
| `other-cluster`, `other-node` | The frame names another cluster, cluster ID, sender or receiver. | Compare the settings of both nodes. |
| `other-protocol` | The peer speaks a peer protocol that is too old or too new. | See [upgrades](../operate/upgrades.md). |
| `older-incarnation` | The peer runs on a data directory that was replaced. | Stop that process. |
| `older-boot` | The frame is from a past boot, or the peer runs on an old copy. | If it repeats, stop the copy. |
| `other-disk` | One node's data directory is not the one that the other has seen under its ID. | Replace the wiped or copied member. |
| `other-restore` | One of the two nodes was started with `RESTORED`, and the other was not. | Mark all nodes of a restored cluster, \
and no others. |
| `second-copy` | Another boot of the peer is connected, and still answers. | If it repeats, stop the copy. |
| `later-boot` | The peer has accepted a later boot of this node. This node restarts with a greater boot number, or exits if that boot \
is still running. | Stop the copy, if there is one. |
| `own-past` | The peer has seen a later boot or write of this node, so this node runs on an old copy, or the peer belongs to another \
cluster. See [cluster identity](../operate/members.md#cluster-identity). | After a stop, see [a forked log](../operate/forked-log.md). |
'''
