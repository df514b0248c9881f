#!/usr/bin/env python3
"""Measures how long large operations hold a node's event loop: its CPU time, and the wall time, while a PING waits."""
import contextlib
import multiprocessing
import pathlib
import statistics
import time
from collections.abc import Callable, Iterator
from typing import Any

import clusters
import peers_measure
from common import request
from local_cluster import Client, Error
from peers_loads import GET

TRANSACTION_BYTES = 16_640_000  # of values; with the keys it is just below the limit of 16 MiB
Stall = tuple[float, float]  # CPU and wall milliseconds


def probe(port: int, process: int, longest: Any) -> None:
    """Sends PINGs until it is killed. The event loop is the node's first thread."""
    def clocks() -> Stall:
        schedstat = pathlib.Path(f'/proc/{process}/task/{process}/schedstat').read_bytes()
        return int(schedstat.split()[0]) / 1e6, time.monotonic() * 1e3

    with Client(port) as client:
        while True:
            before = clocks()
            client('PING')
            longest[:] = [max(old, end - start) for old, start, end in zip(longest, before, clocks())]
            time.sleep(0.001)


def longest_stall(cluster: clusters.Quorate, node: int, operation: Callable[[], object]) -> Stall:
    """During the operation, and the work that it leaves behind."""
    longest = multiprocessing.RawArray('d', 2)
    prober = multiprocessing.Process(target=probe, args=(cluster.given.port + node, cluster.running()[node], longest))
    prober.start()
    try:
        clusters.wait_until(lambda: longest[1] > 0, 'the node answers PING')
        operation()
        time.sleep(1)
        if not prober.is_alive():
            raise SystemExit('the node has stopped answering PING')
    finally:
        prober.kill()
        prober.join()
    return longest[0], longest[1]


def command_stall(cluster: clusters.Quorate, *words: str) -> Stall:
    encoded, leader = request(*words), cluster.leader()

    def send() -> None:
        with Client(cluster.given.port + leader) as client:
            client.socket.sendall(encoded)
            if isinstance(reply := client.read(), Error):
                raise SystemExit(f'{words[0]} failed: {reply}')

    return longest_stall(cluster, leader, send)


def check(result: dict[str, Any]) -> None:
    if failure := peers_measure.failure_of(result):
        raise SystemExit(failure)


def wait_for_keys(port: int, keys: int) -> None:
    def has_all() -> bool:
        with contextlib.suppress(OSError), Client(port, 'large') as client:
            return bool(client('DBSIZE') == keys)
        return False

    clusters.wait_until(has_all, 'the node has all keys', seconds=600)


def catch_up(cluster: clusters.Quorate) -> None:
    cluster.dev('heal', may_fail=True)  # it may stop waiting before the snapshot has arrived
    wait_for_keys(cluster.given.port + 2, cluster.keys)


def stalls(cluster: clusters.Quorate) -> Iterator[tuple[str, list[Stall]]]:
    for count in (16, 10_000):
        words = [word for i in range(count) for word in (f'key:{i}', 'v' * (TRANSACTION_BYTES // count))]
        yield f'16 MiB `MSET` of {count:,} keys', [command_stall(cluster, 'MSET', *words) for _ in range(cluster.given.rounds)]

    cluster.quorate('ns', 'create', 'large', 'strong', '--at', cluster.places[0])
    cluster.dev('partition', 3)
    wait_for_keys(cluster.given.port, 0)
    check(cluster.resp_preload(cluster.places[0], '--ns', 'large'))
    yield 'Installing a snapshot', [longest_stall(cluster, 2, lambda: catch_up(cluster))]

    cluster.restart()
    wait_for_keys(cluster.given.port, cluster.keys)
    flags = [*cluster.load_flags(GET, 5), '--ns', 'large']
    yield 'Gets with a cold cache', [longest_stall(cluster, 0, lambda: check(cluster.resp_load(cluster.places[:1], *flags)))]
    yield '`NS.DROP`', [command_stall(cluster, 'NS.DROP', 'large')]


def main() -> None:
    given = clusters.options(__doc__, keys=3_000_000, rounds=5)
    with clusters.Quorate(given, given.keys) as cluster:
        rows = [[name, *(f'{statistics.median(column):.0f}' for column in zip(*rounds))] for name, rounds in stalls(cluster)]
    clusters.table(['Operation', 'CPU ms', 'Wall ms'], rows)


if __name__ == '__main__':
    main()
