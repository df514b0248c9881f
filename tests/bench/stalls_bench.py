#!/usr/bin/env python3
"""Measures how long large operations hold a node's event loop: its CPU time, and the wall time, while a PING waits."""
import base64
import contextlib
import json
import multiprocessing
import pathlib
import random
import resource
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import clusters
import peers_measure
from common import request
from local_cluster import Client, Error
from peers_loads import GET

TRANSACTION_BYTES = 16_640_000  # of values; with the keys it is just below the limit of 16 MiB
Stall = tuple[float, float]  # CPU and wall milliseconds
Rows = Iterator[tuple[str, list[Stall]]]  # operations, each with its rounds
ALL_NODES = (0, 1, 2)


def probe(port: int, longest: Any) -> None:
    """Sends PINGs, from when the node listens until this process is killed. The event loop is the node's first thread."""
    def clocks() -> Stall:
        schedstat = pathlib.Path(f'/proc/{process}/task/{process}/schedstat').read_bytes()
        return int(schedstat.split()[0]) / 1e6, time.monotonic() * 1e3

    def listens() -> bool:
        with contextlib.suppress(OSError), Client(port):
            return True
        return False

    clusters.wait_until(listens, f'a node listens on port {port}')
    with Client(port) as client:
        process = int(client('INFO', 'server').split(b'process_id:')[1].split()[0])
        while True:
            before = clocks()
            client('PING')
            longest[:] = [max(old, end - start) for old, start, end in zip(longest, before, clocks())]
            time.sleep(0.001)


def longest_stall(cluster: clusters.Quorate, nodes: Sequence[int], operation: Callable[[], object], starts: Sequence[int] = ()) -> Stall:
    """Of any of the nodes, and of those that the operation `starts`, during the operation and the work that it leaves behind."""
    longest = {node: multiprocessing.RawArray('d', 2) for node in (*nodes, *starts)}
    probers = [multiprocessing.Process(target=probe, args=(cluster.given.port + node, longest[node])) for node in longest]
    for prober in probers:
        prober.start()
    try:
        clusters.wait_until(lambda: all(longest[node][1] > 0 for node in nodes), 'the nodes answer PING')
        operation()
        time.sleep(1)
        if not all(prober.is_alive() for prober in probers) or not all(wall > 0 for _, wall in longest.values()):
            raise SystemExit('a node does not answer PING')
    finally:
        for prober in probers:
            prober.kill()
            prober.join()
    return max(cpu for cpu, _ in longest.values()), max(wall for _, wall in longest.values())


def command_stall(cluster: clusters.Quorate, *words: str) -> Stall:
    encoded, leader = request(*words), cluster.leader()

    def send() -> None:
        with Client(cluster.given.port + leader) as client:
            client.socket.sendall(encoded)
            if isinstance(reply := client.read(), Error):
                raise SystemExit(f'{words[0]} failed: {reply}')

    return longest_stall(cluster, [leader], send)


def check(result: dict[str, Any]) -> None:
    if failure := peers_measure.failure_of(result):
        raise SystemExit(failure)


def scaled(cluster: clusters.Quorate, count: int) -> int:
    return max(1, round(count * float(cluster.given.scale)))


def send_all(client: Client, commands: list[tuple[str, ...]], depth: int = 1000) -> None:
    """Repeats those that fail."""
    for first in range(0, len(commands), depth):
        part = commands[first:first + depth]
        for words, reply in zip(part, client.pipeline(part)):
            if isinstance(reply, Error):
                client.retry(*words)


def wait_for_keys(port: int, keys: int) -> None:
    def has_all() -> bool:
        with contextlib.suppress(OSError), Client(port, 'large') as client:
            return bool(client('DBSIZE') == keys)
        return False

    clusters.wait_until(has_all, 'the node has all keys', seconds=600)


def catch_up(cluster: clusters.Quorate) -> None:
    cluster.dev('heal', may_fail=True)  # it may stop waiting before the snapshot has arrived
    wait_for_keys(cluster.given.port + 2, cluster.keys)


def large_transactions(cluster: clusters.Quorate) -> Rows:
    for count in (16, scaled(cluster, 10_000)):
        words = [word for i in range(count) for word in (f'key:{i}', 'v' * (scaled(cluster, TRANSACTION_BYTES) // count))]
        yield (f'{16 * cluster.given.scale:g} MiB `MSET` of {count:,} keys',
               [command_stall(cluster, 'MSET', *words) for _ in range(cluster.given.rounds)])


def large_namespace(cluster: clusters.Quorate) -> Rows:
    size = f'{cluster.keys:,} keys'
    cluster.quorate('ns', 'create', 'large', 'strong', '--at', cluster.places[0])
    cluster.dev('partition', 3)
    wait_for_keys(cluster.given.port, 0)
    check(cluster.resp_preload(cluster.places[0], '--ns', 'large'))
    backup = ['backup', cluster.folder / 'backup', '--at', cluster.places[0]]
    yield f'A backup of {size}', [longest_stall(cluster, [0], lambda: cluster.quorate(*backup))]
    yield f'Installing a snapshot of {size}', [longest_stall(cluster, [2], lambda: catch_up(cluster))]

    cluster.restart()
    wait_for_keys(cluster.given.port, cluster.keys)
    flags = [*cluster.load_flags(GET, 5), '--ns', 'large']
    yield (f'Gets of {size} from {GET.clients} clients, with a cold cache',
           [longest_stall(cluster, [0], lambda: check(cluster.resp_load(cluster.places[:1], *flags)))])
    yield f'`NS.DROP` of {size}', [command_stall(cluster, 'NS.DROP', 'large')]


def member_replacement(cluster: clusters.Quorate) -> Rows:
    count = scaled(cluster, 1000)
    with Client(cluster.given.port) as client:
        numbers = range(len(client.retry('NS.LIST')), count)
        send_all(client, [('NS.CREATE', f'space{number}', 'eventual' if number % 2 else 'strong') for number in numbers], depth=20)
        for number in numbers:
            client.retry('NS.USE', f'space{number}')
            client.retry('SET', 'key', 'value')
    yield (f'Replacing a member, with {count:,} namespaces',
           [longest_stall(cluster, [0, 1], lambda: cluster.dev('replace', 3), starts=[3])])


def idle_watches(cluster: clusters.Quorate) -> Rows:
    count = scaled(cluster, 10_000)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Client(cluster.given.port)) for _ in range(count)]
        for number, client in enumerate(clients):
            if isinstance(reply := client('KV.WATCH', f'key:{number}:'), Error):
                raise SystemExit(f'KV.WATCH failed: {reply}')

        def wait_for_progress() -> None:
            for client in 2 * [clients[0], clients[-1]]:
                client.read()

        yield f'Progress messages to {count:,} idle watching connections', [longest_stall(cluster, [0], wait_for_progress)]


def lease_revocation(cluster: clusters.Quorate) -> Rows:
    keys = [f'key:{number:05}' for number in range(scaled(cluster, 10_000))]
    gateway = f'127.0.0.1:{cluster.given.port + clusters.GRPC_PORTS_AHEAD}'

    def revoke() -> Stall:
        lease = json.loads(clusters.fetch(gateway, '/v3/lease/grant', {'TTL': 600}))['ID']
        puts = [{'request_put': {'key': base64.b64encode(key.encode()).decode(), 'value': 'dg==', 'lease': lease}} for key in keys]
        for first in range(0, len(puts), 100):
            clusters.fetch(gateway, '/v3/kv/txn', {'success': puts[first:first + 100]})
        return longest_stall(cluster, ALL_NODES, lambda: clusters.fetch(gateway, '/v3/lease/revoke', {'ID': lease}))

    yield f'Revoking a lease with {len(keys):,} keys', [revoke() for _ in range(cluster.given.rounds)]
    with Client(cluster.given.port, 'etcd') as client:
        mset = [('MSET', *(word for key in keys for word in (key, 'v')))]
        yield ('An `MSET` of those keys, with values of one byte',
               [longest_stall(cluster, ALL_NODES, lambda: send_all(client, mset)) for _ in range(cluster.given.rounds)])


def late_writes(cluster: clusters.Quorate) -> Rows:
    """Strong puts and deletes outrank all writes of the member that the switch has left out."""
    count = scaled(cluster, 100_000)
    keys = [f'key:{number:08}' for number in random.Random(1).sample(range(count), count)]
    puts: list[tuple[str, ...]] = [('SET', key, 100 * 'v') for key in keys]

    def has_listed_all(node: int) -> bool:
        time.sleep(0.1)  # the event loop renders the metrics
        admin = f'127.0.0.1:{cluster.given.port + clusters.ADMIN_PORTS_AHEAD + node}'
        return bool(clusters.metric(admin, 'quorate_namespace_late_listed_total').get('{namespace="late"}') == count)

    def drain() -> None:
        cluster.dev('heal', may_fail=True)
        clusters.wait_until(lambda: all(map(has_listed_all, ALL_NODES)), 'all late writes are listed', seconds=600)
        cluster.quorate('ns', 'conflicts', 'late', '--late', '--at', cluster.places[0])

    cluster.quorate('ns', 'create', 'late', 'eventual', '--at', cluster.places[0])
    with Client(cluster.given.port, 'late') as member, Client(cluster.given.port + 2, 'late') as absentee:
        absentee.retry('GET', 'first')
        cluster.dev('partition', 3)
        clusters.wait_until(lambda: member('NS.MODE', 'late', 'strong', 'WITHOUT', 3) == 'OK', 'the switch completes')
        send_all(absentee, puts)
        send_all(member, [('DEL', key) for key in keys[:count // 2]] + puts[count // 2:])
    yield f'A drain that lists {count:,} late writes', [longest_stall(cluster, ALL_NODES, drain)]


def queue_head(cluster: clusters.Quorate) -> Rows:
    """The tombstones are collected within seconds, so the reads come before, during and after that.

    The jobs end in blocks, slightly out of order, as with many consumers.
    """
    count = scaled(cluster, 200_000)
    cluster.quorate('ns', 'create', 'queue', 'eventual', '--at', cluster.places[0])
    with Client(cluster.given.port, 'queue') as client:
        client.retry('SET', 'q:z', 'job')
        draw = random.Random(1)
        for first in sorted(range(0, count, 100), key=lambda number: number + draw.randrange(3000)):
            keys = [f'q:{number:09}' for number in range(first, min(count, first + 100))]
            send_all(client, [('MSET', *(word for key in keys for word in (key, 'job'))), ('DEL', *keys)])

        def read_head() -> None:
            def finds_job() -> bool:
                time.sleep(3)
                return bool(client.retry('KV.RANGE', 'q:', 'q;', 'LIMIT', 1)[0])

            clusters.wait_until(finds_job, 'the first page has the job that is left')

        yield f'An eventual `KV.RANGE … LIMIT 1` after {count:,} deletes', [longest_stall(cluster, [0], read_head)]


CASES = {'mset': large_transactions, 'lease': lease_revocation, 'large': large_namespace, 'replace': member_replacement,
         'watches': idle_watches, 'drain': late_writes, 'queue': queue_head}


class Quorate(clusters.Quorate):
    settings = {'max_clients': 10_100}


def main() -> None:
    helps = {'cases': 'what to run, separated by commas', 'scale': 'factor for the size of each operation',
             'keys': 'of the case `large`, before scaling', 'rounds': 'of the cases `mset` and `lease`, which report the median'}
    given = clusters.options(__doc__, helps=helps, cases=','.join(CASES), scale=1.0, keys=3_000_000, rounds=5)
    if unknown := set(given.cases.split(',')) - set(CASES):
        raise SystemExit(f'no case {", ".join(sorted(unknown))}; choose from {", ".join(CASES)}')
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    rows = []
    for case in given.cases.split(','):
        with Quorate(given, round(given.keys * given.scale)) as cluster:
            for name, rounds in CASES[case](cluster):
                rows.append([name + (f', median of {len(rounds)}' if len(rounds) > 1 else ''),
                             *(f'{statistics.median(column):.0f}' for column in zip(*rounds))])
                clusters.progress(' | '.join(rows[-1]))
    clusters.table(['Operation', 'CPU ms', 'Wall ms'], rows)


if __name__ == '__main__':
    main()
