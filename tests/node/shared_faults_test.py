#!/usr/bin/env python3
"""Slow disks on all nodes, a shortage of CPU time, and two members down at once.

usage: shared_faults_test.py QUORATE QUORATE_NODE HUNG_DISK
"""
import os
import pathlib
import signal
import subprocess
import sys
import time
import unittest
from unittest import mock

from admin_api import alarms, metrics, wait_until_ready
from common import memory_directory, wait_until
from local_cluster import Cluster

QUORATE, NODE, HUNG_DISK = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(3))
PORT = 19400


class SharedFaultsTest(unittest.TestCase):
    def start(self, size):
        directory = pathlib.Path(self.enterContext(memory_directory()))
        self.slow = directory / 'slow'
        self.cluster = self.enterContext(Cluster(directory, PORT, size))
        sanitizer = os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'
        with mock.patch.dict(os.environ, LD_PRELOAD=str(HUNG_DISK), SLOW_DISK=str(self.slow), SLOW_DISK_MS='500', ASAN_OPTIONS=sanitizer):
            self.cluster.create(NODE)
        wait_until_ready(self.cluster, *self.cluster.ids)

    def ask(self, node, *words, namespace=None):
        with self.cluster.client(node, namespace) as client:
            return client.retry(*words)

    def quorate(self, *words):
        return subprocess.run([QUORATE, *map(str, words), '--at', self.cluster.place(1)], text=True, capture_output=True, check=True).stdout

    def assert_slow_disks_cause_no_resignation(self):
        self.ask(1, 'SET', 'key', 'value')
        self.slow.symlink_to('/log')
        for number in range(6):
            self.assertEqual(self.ask(1 + number % len(self.cluster.ids), 'SET', 'key', number), 'OK')
        # The term would also rise if this machine paused a leader, so the test counts the resignations.
        for node in self.cluster.ids:
            counts = [value for name, value in metrics(self.cluster, node).items() if 'reason="disk-stalled"' in name]
            self.assertEqual(sum(counts), 0, f'node {node}')
        self.slow.unlink()

    def test_slow_disks_on_all_nodes_keep_the_leaders(self):
        self.start(3)
        self.assert_slow_disks_cause_no_resignation()

    def test_a_sole_voter_with_a_slow_disk_keeps_leading(self):
        self.start(1)
        self.assert_slow_disks_cause_no_resignation()

    def test_a_leader_is_elected_on_slow_disks(self):
        self.start(3)
        leader = next(node for node in self.cluster.ids if metrics(self.cluster, node)['namespace_is_leader{namespace="default"}'])
        self.slow.symlink_to('/log')
        self.cluster.kill(leader)
        self.assertEqual(self.ask(leader % 3 + 1, 'SET', 'key', 'value'), 'OK')

    def test_a_node_that_is_short_of_cpu_does_not_blame_its_disk(self):
        self.start(3)
        client = self.enterContext(self.cluster.client(2))
        process = self.cluster.processes[1]

        def starve():
            process.send_signal(signal.SIGSTOP)
            until = time.monotonic() + 0.6
            while time.monotonic() < until:
                client('SET', 'key', 'value')
            process.send_signal(signal.SIGCONT)
            return 'cpu_starved' in alarms(self.cluster, 1)

        wait_until(starve, 'node 1 raises the alarm')
        wait_until(lambda: 'cpu_starved' not in alarms(self.cluster, 1), 'the alarm clears')
        self.assertEqual([event for event in self.cluster.events(1, 'alarm.raised') if event['alarm'].startswith('disk')], [])

    def test_a_lost_member_is_replaced_while_another_is_down(self):
        self.start(5)
        self.ask(1, 'NS.CREATE', 'carts', 'eventual')
        for node in self.cluster.ids:
            self.ask(node, 'KV.PUT', node, 'value', 'W', 'quorum', namespace='carts')
        self.cluster.kill(3, 4)
        address = f'127.0.0.1:{PORT + 16}'
        self.cluster.settings['members'][6] = address
        self.ask(1, 'CLUSTER.REPLACE', 3, 6, address, 'LOST')
        wait_until(lambda: 'member_change_blocked' in alarms(self.cluster, 2), 'the missing new member is noticed')
        self.assertIn('it waits for node 6, unreachable', self.quorate('members'))
        self.assertGreater(metrics(self.cluster, 2)['member_change_pending_seconds'], 0)
        self.assertEqual(self.cluster.run(NODE, 'join', *self.cluster.arguments(6)).returncode, 0)
        self.cluster.start(NODE, 6)
        wait_until(lambda: all(metrics(self.cluster, node)['member_change_pending_seconds'] == 0 for node in (1, 2)), 'the change ends')
        self.cluster.kill(5)
        self.ask(6, 'KV.PUT', 'after', 'value', 'W', 'quorum', namespace='carts')
        self.assertEqual(self.ask(6, 'DBSIZE', namespace='carts'), 6)
        self.assertEqual(self.ask(6, 'SET', 'key', 'value'), 'OK')


if __name__ == '__main__':
    unittest.main()
