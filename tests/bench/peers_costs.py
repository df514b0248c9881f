"""Measures costs that have no peer. Each load runs on clusters of its own, and returns a figure and the one that it is compared with."""
import argparse
import contextlib
import json
import os
import pathlib
import random
import ssl
import tempfile
import time
from collections.abc import Iterator
from typing import Any

import clusters  # first: it adds tests/node to the module path
import peers_measure
from local_cluster import Client, Cluster
from peers_loads import Load

ABSENCE_SECONDS = 120
GRPC_PORTS_AHEAD = 30


def program_of(given: argparse.Namespace) -> pathlib.Path:
    return pathlib.Path(given.node or given.build / 'node/quorate-node').resolve()


@contextlib.contextmanager
def initialized(given: argparse.Namespace, size: int, **settings: Any) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(dir=given.dir) as directory, Cluster(directory, given.port, size, **settings) as cluster:
        cluster.init(program_of(given))
        yield cluster


def put_rows(client: Client, keys: list[bytes], value_bytes: int) -> None:
    for first in range(0, len(keys), 100):
        client.retry('MSET', *(word for key in keys[first:first + 100] for word in (key, os.urandom(value_bytes))))


def numbered_keys(count: int, length: int = 8) -> list[bytes]:
    return [b'%0*d' % (length, number) for number in range(count)]


def cpu_us(cluster: Cluster) -> float:
    """More precise than the kernel's count of ticks."""
    return sum(int(path.read_text().split()[0]) for process in cluster.processes.values()
               for path in pathlib.Path(f'/proc/{process.pid}/task').glob('*/schedstat')) / 1e3


def wait_until_idle(cluster: Cluster) -> None:
    before = -1e9
    while (used := cpu_us(cluster)) - before > peers_measure.IDLE_CORES * 1e6:
        before = used
        time.sleep(1)


def absence(given: argparse.Namespace, _: Load) -> tuple[float, float]:
    keys = numbered_keys(4000)
    with initialized(given, 3) as cluster:
        cluster.start(program_of(given), *cluster.ids)
        with cluster.client(1) as client:
            put_rows(client, keys, 10_000)
            wait_until_idle(cluster)
            cluster.stop(3)
            put_rows(client, keys[:300], 10_000)
            time.sleep(ABSENCE_SECONDS * given.scale)
            cluster.start(program_of(given), 3)
            client.retry('SET', 'last', 1)
        with cluster.client(3) as client:
            client.retry('GET', 'last')
        return clusters.traffic_bytes(cluster.processes[3].pid, [given.port + 10 + node for node in cluster.ids]) / 1e6, 3


def overwritten(given: argparse.Namespace, _: Load) -> tuple[float, float]:
    """Small buffers, so that the cache is the only part that could grow."""
    resident_mb = []
    with initialized(given, 1, cache_mb='auto', map_buffer_mb=2, log_cache_mb=8) as cluster:
        cluster.start(program_of(given), 1)
        with cluster.client(1) as client:
            for passes in (20, 60):
                put_rows(client, numbered_keys(1250) * passes, 4000)
                wait_until_idle(cluster)
                resident_mb.append(clusters.figure_of(cluster.processes[1].pid, 'status', 'VmRSS') / 1024)
    return resident_mb[1], resident_mb[0]


def small_cache(given: argparse.Namespace, _: Load) -> tuple[float, float]:
    keys, gets, costs = numbered_keys(round(100_000 * given.scale), 100), 5000, []
    with initialized(given, 1, scrub_rate_mb=0) as cluster:
        cluster.start(program_of(given), 1)
        with cluster.client(1) as client:
            put_rows(client, keys, 4000)
        for cache_mb in (2, 32):
            cluster.stop(1)
            cluster.start(program_of(given), 1, cache_mb=cache_mb)
            with cluster.client(1) as client:
                client.retry('GET', keys[0])
                wait_until_idle(cluster)
                before = cpu_us(cluster)
                for _ in range(gets // 50):
                    if not all(isinstance(value, bytes) for value in client.pipeline([('GET', key) for key in random.choices(keys, k=50)])):
                        raise SystemExit('a get has failed')
                costs.append((cpu_us(cluster) - before) / gets)
    return costs[0], costs[1]


def idle_namespaces(given: argparse.Namespace, _: Load) -> tuple[float, float]:
    percent = []
    with initialized(given, 3) as cluster:
        cluster.start(program_of(given), *cluster.ids)
        with cluster.client(1) as client:
            for count in (0, 300):
                for number in range(count):
                    client.retry('NS.CREATE', f'idle{number}', 'strong')
                time.sleep(given.seconds)
                before = cpu_us(cluster)
                time.sleep(given.seconds)
                percent.append((cpu_us(cluster) - before) / given.seconds / 1e4)
    return percent[1], percent[0]


def loop_us(given: argparse.Namespace, load: Load, io_threads: int) -> float:
    """Of the leader, for each request of the load."""
    with initialized(given, 3, io_threads=io_threads, balance_leaders=False) as cluster:
        trust: list[Any] = []
        if load.tls:
            certificate, key = cluster.directory / 'node.crt', cluster.directory / 'node.key'
            clusters.run('openssl', 'req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj', '/CN=node', '-addext',
                         'subjectAltName=IP:127.0.0.1', '-keyout', key, '-out', certificate)
            cluster.settings |= {'client_certificate': str(certificate), 'client_key': str(key)}
            cluster.tls, trust = ssl.create_default_context(cafile=certificate), ['--cacert', certificate]
        places = {node: f'127.0.0.1:{given.port + GRPC_PORTS_AHEAD + node}' for node in cluster.ids}
        for node, place in places.items():
            cluster.start(program_of(given), node, grpc_listen=place, etcd_namespace='etcd')

        def quorate(*words: str) -> str:
            program = given.cli or given.build / 'tools/cli/quorate'
            return str(clusters.run(program, *words, '--at', cluster.place(1), *trust, may_fail=True))

        def find_leader() -> int | None:
            groups = json.loads(quorate('status', '--json') or '{}').get('groups', [])
            return next((group['leader'] for group in groups if group['name'] == 'etcd'), None)

        def generate(leader: int, workload: str, *flags: Any) -> dict[str, Any]:
            return peers_measure.checked(clusters.generate(given.build / 'tests/bench/grpc_load', workload, '--at', places[leader], *trust,
                                                           '--keys', given.small_keys, *flags), workload)

        with cluster.client(1) as client:
            client.retry('NS.CREATE', 'etcd', 'strong')
            client.retry('NS.HISTORY', 'etcd', 'ON')
        clusters.wait_until(find_leader, 'the namespace `etcd` has a leader')
        leader = find_leader() or 1
        generate(leader, 'preload')
        wait_until_idle(cluster)
        before = clusters.main_thread_cpu_us(cluster.processes[leader].pid)
        result = generate(leader, load.workload, '--clients', load.clients, '--connections', load.clients,
                          '--seconds', given.seconds // 2 or 1)
        return float((clusters.main_thread_cpu_us(cluster.processes[leader].pid) - before) / result['sent'])


def loop_time(given: argparse.Namespace, load: Load) -> tuple[float, float]:
    return loop_us(given, load, 0), loop_us(given, load, 1)


def measure(given: argparse.Namespace, load: Load) -> dict[str, float]:
    measures = {'absence': absence, 'overwritten': overwritten, 'small-cache': small_cache, 'idle-namespaces': idle_namespaces,
                'get': loop_time, 'set': loop_time}
    cost, reference = measures[load.workload](given, load)
    return {'cost': round(cost, 2), 'reference': round(reference, 2), 'ratio': round(cost / reference, 2)}
