#!/usr/bin/env python3
"""Disk, memory, bandwidth and leaders of three nodes with default limits, under loads that would exhaust an unbounded node.

usage: resources_test.py QUORATE_NODE
"""
import collections
import contextlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import threading
import time
import unittest

import common
from admin_api import metrics, move_leader, wait_until_ready
from common import wait_until
from local_cluster import Cluster, Error

common.isolate('ip link set lo up; tc qdisc add dev lo root handle 1: htb', '--net')

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 18900
MIB = 1 << 20
LOG_BUDGET = 512 * MIB
MODES = ('strong', 'eventual')


def shell(line):
    return subprocess.run(line, shell=True, check=True, text=True, capture_output=True).stdout


def write_all(client, commands, at_once):
    for start in range(0, len(commands), at_once):
        part = commands[start:start + at_once]
        for command, reply in zip(part, client.pipeline(part)):
            if isinstance(reply, Error):
                client.retry(*command)


class ResourcesCase(unittest.TestCase):
    def start(self, directory, **settings):
        shell('ip link set lo up mtu 9000')
        self.cluster = self.enterContext(Cluster(self.enterContext(directory), PORT, **settings))
        self.cluster.create(NODE)
        self.admin = self.enterContext(self.cluster.client(1))
        for mode in MODES:
            self.admin.retry('NS.CREATE', mode, mode)
        wait_until_ready(self.cluster, 1, 2, 3)
        for mode in MODES:
            move_leader(self.cluster, mode, 1)

    def client(self, namespace, node=1):
        return self.enterContext(self.cluster.client(node, namespace))

    def disk(self, node, part=''):
        total = 0
        for path in (self.cluster.data(node) / part).rglob('*'):
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_blocks * 512
        return total

    def total(self, node, prefix):
        return sum(value for name, value in metrics(self.cluster, node).items() if name.startswith(prefix))

    def limit_links(self, mbit):
        """Each direction of each connection between members."""
        shell('tc qdisc add dev lo root handle 1: htb')
        self.addCleanup(shell, 'tc qdisc del dev lo root')
        connections = [re.findall(r':(\d+)', line) for line in shell('ss -Htn state established').splitlines()]
        for number, (source, target) in enumerate(connections, 1):
            if any(PORT + 10 < int(port) < PORT + 20 for port in (source, target)):
                shell(f'tc class add dev lo parent 1: classid 1:{number} htb rate {mbit}mbit burst 128k cburst 128k; '
                      f'tc filter add dev lo parent 1: protocol ip u32 match ip sport {source} 0xffff '
                      f'match ip dport {target} 0xffff flowid 1:{number}')

    @contextlib.contextmanager
    def load(self, clients, commands):
        """Each client repeats the commands. Yields the count of 'OK' and of each error."""
        replies, stops = collections.Counter(), threading.Event()

        def repeat(client):
            while not stops.wait(0.01):
                replies.update(reply if isinstance(reply, Error) else 'OK' for reply in client.pipeline(commands))

        threads = [threading.Thread(target=repeat, args=(client,)) for client in clients]
        for thread in threads:
            thread.start()
        try:
            yield replies
        finally:
            stops.set()
            for thread in threads:
                thread.join()


class ResourcesTest(ResourcesCase):
    def setUp(self):
        # On a busy machine, a stall would otherwise cause elections, which restart transfers.
        self.start(tempfile.TemporaryDirectory(), **common.LARGE_WRITE_TIMEOUTS)

    def test_a_short_restart_needs_no_snapshot(self):
        self.cluster.stop(3)
        for mode in MODES:
            client = self.client(mode)
            for number in range(12_000):  # one log entry each
                client.retry('SET', number, 'x' * 1000)
        self.cluster.start(NODE, 3)
        wait_until_ready(self.cluster, 3)
        self.assertEqual(self.total(3, 'namespace_rows'), 24_000)
        self.assertEqual(self.cluster.events(3, 'snapshot.started'), [])

    def test_a_large_snapshot_is_sent_once_under_load(self):
        self.cluster.stop(3)
        rows, value = 60_000, os.urandom(10_240)
        for mode in MODES:
            write_all(self.client(mode), [('SET', f'row{number}', value) for number in range(rows)], 50)
        with self.load([self.client(mode) for mode in MODES], [('SET', number, 1) for number in range(100)]):
            self.cluster.start(NODE, 3)
            wait_until(lambda: self.total(3, 'namespace_rows') >= 2 * rows, 'node 3 has the rows', 180)
            wait_until_ready(self.cluster, 3)
        self.assertEqual(sorted(event['namespace'] for event in self.cluster.events(3, 'snapshot.started')), sorted(MODES))
        self.assertLess(self.total(3, 'snapshot_bytes_total{direction="receive"}'), 1.3 * 2 * rows * len(value))

    def test_logs_stay_within_the_budget_with_a_member_down(self):
        self.cluster.kill(3)
        value = os.urandom(256 << 10)
        for mode in MODES:
            client = self.client(mode)
            for _ in range(250):
                write_all(client, [('KV.PUT', 'hot', value)] * 20, 10)
                self.assertLess(max(self.disk(1, 'log'), self.disk(2, 'log')), 1.25 * LOG_BUDGET)
            client.retry('SET', 'last', mode)
        self.cluster.start(NODE, 3)
        for mode in MODES:
            client = self.client(mode, 3)
            wait_until(lambda: client.pipeline([('GET', 'hot'), ('GET', 'last')]) == [value, mode.encode()], f'node 3 has {mode}')

    def test_space_comes_back_after_deletes_and_drops(self):
        keys, value = [f'row{number}' for number in range(25_000)], os.urandom(10_240)
        for mode in MODES:
            for removal in ([('DEL', *keys[start:start + 100]) for start in range(0, len(keys), 100)], [('NS.DROP', mode)]):
                client = self.client(mode)
                write_all(client, [('SET', key, value) for key in keys], 50)
                self.assertGreater(self.disk(1), 200 * MIB)
                write_all(client, removal, 1)
                began = time.monotonic()
                wait_until(lambda: max(map(self.disk, self.cluster.ids)) < 100 * MIB, f'{removal[0][0]} frees space in {mode}')
                print(f'{removal[0][0]}, {mode}: {self.disk(1) // MIB} MiB after {time.monotonic() - began:.0f} s')


class DefaultTimeoutsTest(ResourcesCase):
    def test_a_thousand_namespaces_share_the_cache_and_the_leaders(self):
        self.start(tempfile.TemporaryDirectory())
        names = [f'ns{number}' for number in range(990)]
        write_all(self.admin, [('NS.CREATE', name, MODES[number % 3 // 2]) for number, name in enumerate(names)], 1)
        client, value = self.client('default'), os.urandom(64 << 10)
        for name in names:  # 2 GiB of log entries for 62 MiB of data
            write_all(client, [('NS.USE', name)] + [('SET', 'key', value)] * 32, 33)
        for node, process in self.cluster.processes.items():
            peak = int(re.search(r'VmHWM:\s+(\d+)', pathlib.Path(f'/proc/{process.pid}/status').read_text())[1]) << 10
            print(f'node {node}: {peak // MIB} MiB of memory, {self.disk(node, "log") // MIB} MiB of log')
            self.assertLess(peak, 1024 * MIB)
            self.assertLess(self.disk(node, 'log'), LOG_BUDGET)

        for node in self.cluster.ids:
            self.cluster.stop(node)
            self.cluster.start(NODE, node)
            wait_until_ready(self.cluster, *self.cluster.ids)
        pinned = names[:30:3]
        for name in pinned:
            move_leader(self.cluster, name, 1)
        # A node whose disk has stalled repeatedly gets no leaderships for up to ten minutes.
        has_stalled = any('disk_stalled' in log.read_text(errors='replace') for log in self.cluster.directory.glob('node*.log'))
        wait_until(lambda: all(320 < self.total(node, 'namespace_is_leader') < 345 for node in self.cluster.ids),
                   'leaders are balanced', 660 if has_stalled else 60)
        leads = metrics(self.cluster, 1)
        self.assertEqual([leads[f'namespace_is_leader{{namespace="{name}"}}'] for name in pinned], [1] * len(pinned))

    def test_a_slow_link_causes_no_election_and_starves_no_namespace(self):
        self.start(common.memory_directory())
        move_leader(self.cluster, 'default', 1)
        terms = self.total(1, 'namespace_term')
        self.limit_links(100)
        small = self.client('default')
        for node, mode, writers, copies in ((1, 'strong', 8, ()), (2, 'strong', 32, ()), (1, 'eventual', 8, ('W', 'quorum'))):
            clients = [self.client(mode, node) for _ in range(writers)]
            with self.load(clients, [('KV.PUT', 'large', os.urandom(MIB), *copies)]) as replies:
                while replies.total() < 80:
                    self.assertEqual(small('SET', 'small', 1), 'OK')
                    time.sleep(0.05)
            self.assertEqual(list(replies), ['OK'], (node, mode))
        self.assertEqual(self.total(1, 'namespace_term'), terms)


if __name__ == '__main__':
    unittest.main()
