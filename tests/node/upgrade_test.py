#!/usr/bin/env python3
"""A rolling upgrade of three nodes under load, with one node rolled back midway. No acknowledged write is lost, locks exclude
each other throughout, and the cluster version rises only after the last node. `tools/dev upgrade` builds both programs.

usage: upgrade_test.py RELEASED_QUORATE_NODE QUORATE_NODE
"""
import hashlib
import itertools
import pathlib
import re
import sys
import tempfile
import threading
import time
import unittest

import common
from common import wait_until
from local_cluster import Cluster

OLD, NEW = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 16100
LOCK_MS = 1500
LOCK_TOLERANCE_MS = 250  # cluster time may lag the clocks by this much


class Locker(threading.Thread):
    """Takes a lock with a TTL whenever it can, and never releases it."""

    def __init__(self, cluster, node):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.node = node
        self.grants = []  # when the request was sent, and when the reply came
        self.ends = False

    def run(self):
        while not self.ends:
            try:
                with self.cluster.client(self.node) as client:
                    while not self.ends:
                        sent = time.monotonic()
                        if client('SET', 'lock', self.node, 'NX', 'PX', LOCK_MS) == 'OK':
                            self.grants.append((sent, time.monotonic()))
                        time.sleep(0.02)
            except OSError:
                time.sleep(0.02)


class UpgradeTest(unittest.TestCase):
    def setUp(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        # A restarted node is behind by more than the log keeps, so snapshots cross between the versions too.
        self.cluster = cluster = self.enterContext(Cluster(directory, PORT, snapshot_every=50, log_keep=10))
        cluster.create(OLD)
        self.programs = dict.fromkeys(cluster.ids, OLD)
        with cluster.client(1) as client:
            client.retry('NS.CREATE', 'carts', 'eventual')
            client.retry('SET', 'long lock', 'first', 'EX', 3600)
            self.version = client.retry('KV.PUT', 'once', 'first', 'REQID', 'upgrade:1')
        places = [cluster.place(node) for node in cluster.ids]
        self.writers = [common.Writer(f'{namespace}:{first}', places[first:] + places[:first], namespace)
                        for namespace in ('default', 'carts') for first in range(3)]
        self.lockers = [Locker(cluster, node) for node in cluster.ids]
        for thread in self.writers + self.lockers:
            thread.start()
        self.addCleanup(common.end, self.writers + self.lockers)

    def cluster_version(self, node):
        with self.cluster.client(node) as client:
            return int(re.search(rb'^cluster_version:(\d+)', client.retry('INFO'), re.MULTILINE)[1])

    def grants(self):
        return sorted(grant for locker in self.lockers for grant in locker.grants)

    def restart(self, node, program):
        print(f'node {node}: {"released" if program == OLD else "current"} program', flush=True)
        self.cluster.stop(node)
        common.wait_for_progress(self.writers)
        self.cluster.start(program, node)
        self.programs[node] = program
        self.serves(node)

    def serves(self, node):
        """The node leads, and the cluster takes writes, expires locks and keeps what it had."""
        with self.cluster.client(node) as client:
            def leads():
                client('CLUSTER.TRANSFER', 'default', node)
                return client.fields('NS.INFO', 'default')['leader'] == node

            wait_until(leads, f'node {node} leads')
            self.assertIsNone(client.retry('SET', 'long lock', 'second', 'NX', 'EX', 1))
            self.assertEqual(client.retry('KV.PUT', 'once', 'second', 'REQID', 'upgrade:1'), self.version)
            self.assertEqual(client.retry('MGET', 'long lock', 'once'), [b'first', b'first'])
        before = len(self.grants())
        common.wait_for_progress(self.writers)
        wait_until(lambda: len(self.grants()) >= before + 2, 'the lock expires and is taken again')

    def stored(self, node):
        """The log is compared by what it holds: any program that opens it writes to its segment files."""
        checked = self.cluster.run(NEW, 'check', f'node{node}')
        self.assertEqual(checked.returncode, 0, checked.stderr)
        files = [path for path in self.cluster.data(node).rglob('*') if path.is_file() and path.parent.name != 'log']
        return checked.stdout, {path: hashlib.sha256(path.read_bytes()).digest() for path in files}

    def old_program_refuses(self, node):
        self.cluster.stop(node)
        before = self.stored(node)
        refused = self.cluster.run(OLD, 'run', *self.cluster.arguments(node))
        print('the released program says:', refused.stderr.strip())
        self.assertEqual(refused.returncode, 78, refused.stderr)
        self.assertIn('node.failed', refused.stderr)
        self.assertEqual(self.stored(node), before)
        self.cluster.start(NEW, node)
        self.serves(node)

    def test_rolling_upgrade(self):
        self.serves(1)
        for node, program in ((1, NEW), (2, NEW), (1, OLD), (1, NEW)):
            self.restart(node, program)
            self.assertEqual({self.cluster_version(one) for one in self.cluster.ids if self.programs[one] == NEW}, {1})
        self.restart(3, NEW)
        wait_until(lambda: all(self.cluster_version(node) == 2 for node in self.cluster.ids), 'the cluster version rises', 30)
        for node in self.cluster.ids:
            self.old_program_refuses(node)
        common.end(self.writers + self.lockers)

        for writer, node in itertools.product(self.writers, self.cluster.ids):
            with self.cluster.client(node, writer.namespace) as client:
                wait_until(lambda: writer.written().items() <= client.rows().items(), f'node {node} has all writes of {writer.name}')
        for one, other in itertools.combinations(self.grants(), 2):
            longest_gap = max(other[1] - one[0], one[1] - other[0])
            self.assertGreaterEqual(longest_gap * 1000, LOCK_MS - LOCK_TOLERANCE_MS, 'two clients held the lock at once')
        for node in self.cluster.ids:
            self.cluster.stop(node)
            self.assertEqual(self.cluster.run(NEW, 'check', f'node{node}').returncode, 0)
        print(f'{sum(writer.acknowledged for writer in self.writers)} acknowledged writes and {len(self.grants())} locks checked')


if __name__ == '__main__':
    unittest.main()
