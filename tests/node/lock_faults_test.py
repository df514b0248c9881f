#!/usr/bin/env python3
"""Twenty clients contend for one lock of redis-py while leaders are killed, paused and partitioned. No two ever hold it at once.

usage: lock_faults_test.py QUORATE_NODE [FAULTS]
FAULTS defaults to 30. A client holds the lock from the reply that grants it until it starts to release it, or until the TTL has
passed since it sent the request that granted or last renewed it.
"""
import collections
import contextlib
import dataclasses
import pathlib
import random
import signal
import sys
import tempfile
import threading
import time

import redis

from common import wait_until
from local_cluster import Cluster

PORT = 16700
CLIENTS = 20
TTL = 2  # seconds; longer than an election, so that a lock has to survive it
ROUNDING = 0.002  # the nodes keep time in whole milliseconds


@dataclasses.dataclass(order=True)
class Hold:
    start: float
    end: float
    client: int
    port: int


class Contender(threading.Thread):
    """Moves to the next node after an error."""

    def __init__(self, number, ports):
        super().__init__(daemon=True)
        self.number = number
        self.nodes = collections.deque(redis.Redis('127.0.0.1', port, socket_timeout=TTL / 2) for port in ports)
        self.nodes.rotate(number)
        self.holds = []
        self.outcomes = collections.Counter()
        self.lost = []  # holds whose lock was gone before its TTL had passed
        self.ends = False

    def run(self):
        while not self.ends:
            try:
                self.contend()
            except redis.RedisError as error:
                self.outcomes[str(error).split()[0] if isinstance(error, redis.ResponseError) else type(error).__name__] += 1
                self.nodes.rotate()
            time.sleep(random.uniform(0, 0.04))

    def contend(self):
        lock = self.nodes[0].lock('lock', timeout=TTL)
        sent = time.monotonic()
        if not lock.acquire(blocking=False):
            return
        valid_until = sent + TTL - ROUNDING
        hold = Hold(time.monotonic(), valid_until, self.number, self.nodes[0].get_connection_kwargs()['port'])
        self.holds.append(hold)
        kind = random.choices(['short', 'renewed', 'overstayed'], [85, 12, 3])[0]
        try:
            if kind == 'renewed':
                time.sleep(random.uniform(0, TTL / 2))
                sent = time.monotonic()
                lock.reacquire()
                valid_until = hold.end = sent + TTL - ROUNDING
            # A late release must not remove the next holder's lock.
            time.sleep(TTL * 1.1 if kind == 'overstayed' else random.uniform(0, 0.05))
            hold.end = min(hold.end, time.monotonic())
            lock.release()
            self.outcomes['released'] += 1
        except redis.exceptions.LockNotOwnedError:
            self.outcomes['expired'] += 1
            if time.monotonic() < valid_until:
                self.lost.append(hold)


def overlaps(holds):
    """Pairs of holds that share a moment."""
    pairs, latest = [], None
    for hold in sorted(hold for hold in holds if hold.start < hold.end):
        if latest is not None and hold.start < latest.end:
            pairs.append((latest, hold))
        if latest is None or hold.end > latest.end:
            latest = hold
    return pairs


def find_leader(cluster):
    """The node that all three name."""
    named = set()

    def agree():
        named.clear()
        for node in cluster.ids:
            with cluster.client(node) as client:
                named.add(client.fields('NS.INFO', 'default')['leader'])
        return len(named) == 1 and named != {0}

    wait_until(agree, 'all nodes know the leader')
    return named.pop()


@contextlib.contextmanager
def killed(cluster, node):
    program = cluster.processes[node].args[0]
    cluster.kill(node)
    yield
    cluster.start(program, node)


@contextlib.contextmanager
def paused(cluster, node):
    cluster.processes[node].send_signal(signal.SIGSTOP)
    yield
    cluster.processes[node].send_signal(signal.SIGCONT)


@contextlib.contextmanager
def partitioned(cluster, node):
    """Clients still reach the node."""
    with cluster.client(node) as client:
        assert client('CLUSTER.CUT', *(other for other in cluster.ids if other != node)) == 'OK'
        yield
        assert client('CLUSTER.CUT') == 'OK'


def wait_for_releases(contenders, count):
    def released():
        return sum(contender.outcomes['released'] for contender in contenders)

    wanted = released() + count
    wait_until(lambda: released() >= wanted, f'the lock was acquired and released {count} more times')


def main(program, faults='30'):
    with tempfile.TemporaryDirectory() as directory, Cluster(directory, PORT, allow_faults=True) as cluster:
        cluster.create(pathlib.Path(program).resolve())
        contenders = [Contender(number, [PORT + node for node in cluster.ids]) for number in range(CLIENTS)]
        for contender in contenders:
            contender.start()
        for number in range(int(faults)):
            wait_for_releases(contenders, 5)
            time.sleep(random.uniform(0, 0.1))
            fault, leader = (killed, paused, partitioned)[number % 3], find_leader(cluster)
            print(f'{time.monotonic():.3f}: node {leader} is {fault.__name__}', flush=True)
            with fault(cluster, leader):
                wait_for_releases(contenders, 5)
                print(f'{time.monotonic():.3f}: the fault ends', flush=True)
        wait_for_releases(contenders, 5)
        assert all(contender.is_alive() for contender in contenders), 'a client has crashed'
        for contender in contenders:
            contender.ends = True
        for contender in contenders:
            contender.join()

    holds = [hold for contender in contenders for hold in contender.holds]
    outcomes = sum((contender.outcomes for contender in contenders), collections.Counter())
    print(f'{faults} faults, {len(holds)} holds: {dict(outcomes)}')
    assert not overlaps(holds), f'two clients held the lock at once: {overlaps(holds)[:5]}'
    lost = [hold for contender in contenders for hold in contender.lost]
    assert not lost, f'locks were lost within their TTL: {lost[:5]}'


if __name__ == '__main__':
    main(*sys.argv[1:])
