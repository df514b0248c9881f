#!/usr/bin/env python3
"""Each boot that writes adds a log to an eventual namespace. Clients must not notice, and the cost must stay bounded.

usage: many_restarts_test.py QUORATE_NODE
"""
import pathlib
import statistics
import sys
import time
import unittest

import common
from admin_api import metrics, wait_until_ready
from common import wait_until
from local_cluster import Cluster

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16140
MIB = 1 << 20
CHARACTERS_PER_LOG = 26  # in a token


class RestartsTest(unittest.TestCase):
    def setUp(self):
        directory = self.enterContext(common.memory_directory())
        self.cluster = self.enterContext(Cluster(directory, PORT, allow_faults=True, balance_leaders=False))
        self.cluster.create(NODE)
        self.cluster.wait_for_latest_version()
        self.run_on(1, 'NS.CREATE', 'carts', 'eventual', namespace=None)
        self.run_on(1, 'KV.PUT', 'first', 'v', 'W', 'all')

    def run_on(self, node, *words, namespace='carts'):
        with self.cluster.client(node, namespace) as client:
            return client.retry(*words)

    def restart(self, node):
        self.cluster.kill(node)
        self.cluster.start(NODE, node)

    def token(self, node, key='first'):
        return self.run_on(node, 'KV.GET', key, 'META')[-1]

    def lag(self, node, member):
        return metrics(self.cluster, node).get(f'namespace_replication_lag_entries{{namespace="carts",member="{member}"}}')

    def test_clients_notice_no_change_of_the_log(self):
        for node in (1, 2):
            self.run_on(node, 'CLUSTER.CUT', 3)
        self.run_on(1, 'KV.PUT', 'contested', 'loses', 'W', 'quorum')
        tokens = {}
        for key in ('a', 'b', 'contested'):
            self.restart(3)
            with self.cluster.client(3, 'carts') as client:
                self.assertEqual(client.pipeline([('SET', key, 'alone'), ('WAIT', 1, 50)]), ['OK', 0])
            tokens[key] = self.token(3, key)
        self.restart(3)
        # It has not heard node 1 in this boot, so "first" counts too.
        wait_until(lambda: self.lag(3, 1) == 4, 'the lag counts the writes of all three boots')

        for node in (1, 2):
            self.run_on(node, 'CLUSTER.CUT')
        for key, token in tokens.items():
            self.assertEqual(self.run_on(2, 'KV.GET', key, 'ATLEAST', token), b'alone')
        with self.cluster.client(3, 'carts') as client:
            self.assertEqual(client.pipeline([('SET', 'a', 'again'), ('WAIT', 2, 0)]), ['OK', 2])
        self.restart(3)
        self.run_on(3, 'KV.PUT', 'b', 'again', 'W', 'quorum')
        self.assertEqual(self.run_on(2, 'KV.GET', 'b', 'CONSISTENCY', 'quorum'), b'again')
        wait_until(lambda: self.lag(3, 1) == self.lag(3, 2) == 0, 'the lag is gone')
        # A node that overwrites the write of its earlier boot has seen it.
        listed = repr(self.run_on(1, 'NS.CONFLICTS', 'carts'))
        self.assertEqual([key for key in tokens if f"b'{key}'" in listed], ['contested'], listed)

    def logged_bytes(self):
        """Of all nodes. The files are preallocated, so zeros do not count."""
        files = [path for node in self.cluster.ids for path in (self.cluster.data(node) / 'log').glob('segment-*')]
        return sum(len(path.read_bytes().replace(b'\0', b'')) for path in files)

    def test_a_restart_writes_nothing_for_idle_namespaces(self):
        names = [f'idle{number}' for number in range(998)]  # with default and carts, the most that a cluster can have
        with self.cluster.client(1) as client:
            for name in names:
                client.retry('NS.CREATE', name, 'eventual')
        with self.cluster.client(3) as client:
            for name in names:
                client.retry('NS.USE', name)
                client.retry('KV.PUT', 'key', 'v', 'W', 'all')
        self.cluster.kill(3)  # elections do write, so the others take over its namespaces first
        wait_until(lambda: sum(value for node in (1, 2) for name, value in metrics(self.cluster, node).items()
                               if name.startswith('namespace_is_leader{namespace="idle')) == len(names), 'nodes 1 and 2 lead')

        def boot_and_rest():
            self.cluster.start(NODE, 3)
            wait_until_ready(self.cluster, 3)
            time.sleep(5)
            self.cluster.kill(3)
            return self.logged_bytes()

        before = boot_and_rest()
        self.assertLess(boot_and_rest() - before, len(names))

    def restart_and_write(self, numbers):
        """Returns the longest token, and prints the median time from the start to the first write."""
        longest, seconds = 0, []
        for number in numbers:
            self.cluster.kill(3)
            began = time.monotonic()
            self.cluster.start(NODE, 3)
            self.run_on(3, 'SET', f'key{number}', 'v')
            seconds.append(time.monotonic() - began)
            self.run_on(3, 'KV.PUT', f'key{number}', 'v', 'W', 'quorum')
            longest = max(longest, len(self.token(3)))
        print(f'{numbers}: tokens up to {longest} characters, first write after {statistics.median(seconds) * 1000:.0f} ms, '
              f'{self.memory(1) / MIB:.0f} MiB on node 1, {self.memory(3) / MIB:.0f} MiB on node 3', flush=True)
        return longest

    def wait_for_short_token(self, node, logs):
        wait_until(lambda: len(self.token(node)) <= logs * CHARACTERS_PER_LOG, f'a token of node {node} names at most {logs} logs')

    def memory(self, node):
        return metrics(self.cluster, node)['memory_resident_bytes']

    def test_a_thousand_restarts(self):
        first_token = self.token(1)
        self.assertLess(self.restart_and_write(range(100)), 36 * CHARACTERS_PER_LOG)
        memory = {node: self.memory(node) for node in (1, 3)}
        self.assertLess(self.restart_and_write(range(100, 500)), 36 * CHARACTERS_PER_LOG)
        self.cluster.kill(2)
        # Each restart now costs the majority, so sealing falls behind.
        self.assertLess(self.restart_and_write(range(500, 1000)), 256 * CHARACTERS_PER_LOG)
        self.wait_for_short_token(3, 36)
        for node, before in memory.items():
            self.assertLess(self.memory(node), before + 64 * MIB)

        self.cluster.start(NODE, 2)
        rows = dict.fromkeys(['first', *(f'key{number}' for number in range(1000))], 'v')
        for node in self.cluster.ids:
            with self.cluster.client(node, 'carts') as client:
                wait_until(lambda: client.rows() == rows, f'node {node} has all keys')
                self.assertEqual(client.retry('KV.GET', 'first', 'ATLEAST', first_token), b'v')
            self.wait_for_short_token(node, 4)


if __name__ == '__main__':
    unittest.main()
