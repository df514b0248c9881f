#!/usr/bin/env python3
"""A leader whose disk is slow, flaps or cannot flush the state store. A library in its process (hung_disk.cc) delays the calls.

usage: gray_disk_test.py QUORATE QUORATE_NODE HUNG_DISK
"""
import os
import pathlib
import sys
import time
import unittest
from unittest import mock

from admin_api import alarms, health, is_ready, metrics, move_leader, wait_until_ready
from common import memory_directory, wait_until
from local_cluster import Cluster

QUORATE, NODE, HUNG_DISK = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(3))
PORT = 19300


class GrayDiskTest(unittest.TestCase):
    def setUp(self):
        directory = pathlib.Path(self.enterContext(memory_directory()))
        self.hang, self.slow = directory / 'hang', directory / 'slow'
        self.cluster = self.enterContext(Cluster(directory, PORT, map_buffer_mb=1))
        self.cluster.create(NODE)
        self.cluster.stop(1)
        sanitizer = os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'
        with mock.patch.dict(os.environ, LD_PRELOAD=str(HUNG_DISK), HUNG_DISK=str(self.hang), SLOW_DISK=str(self.slow),
                             ASAN_OPTIONS=sanitizer):
            self.cluster.start(NODE, 1)
        wait_until_ready(self.cluster, 1, 2, 3)
        self.client = self.enterContext(self.cluster.client(2))

    def led_by_node_1(self):
        return sum(value for name, value in metrics(self.cluster, 1).items() if name.startswith('namespace_is_leader'))

    def write_until(self, holds, what, value='v'):
        def write():
            self.client('SET', time.monotonic_ns(), value)
            return holds()

        wait_until(write, what)

    def test_a_leader_whose_state_store_cannot_flush_hands_over(self):
        move_leader(self.cluster, 'default', 1)
        self.hang.symlink_to('.sst')
        self.write_until(lambda: 'state_store_stalled' in alarms(self.cluster, 1), 'node 1 raises the alarm', 'v' * (128 << 10))
        wait_until(lambda: self.led_by_node_1() == 0, 'node 1 hands over')
        self.assertEqual(self.client.retry('SET', 'key', 'value'), 'OK')
        self.assertFalse(is_ready(self.cluster, 1))
        code, report = health(QUORATE, self.cluster)
        self.assertEqual(code, 1)
        self.assertIn('node 1 has the alarm state_store_stalled', report['stalls'])
        self.assertNotIn(report['verdict'], ('healthy', 'degraded'))
        self.hang.unlink()
        wait_until(lambda: health(QUORATE, self.cluster)[0] == 0, 'the alarm clears')
        with self.cluster.client(1) as client:
            self.assertEqual(client.retry('GET', 'key'), b'value')

    def test_a_leader_with_slow_syncs_hands_over(self):
        move_leader(self.cluster, 'default', 1)
        self.slow.symlink_to('node1/log')
        self.write_until(lambda: 'disk_slow' in alarms(self.cluster, 1) and self.led_by_node_1() == 0, 'node 1 hands over')
        self.assertEqual(health(QUORATE, self.cluster)[0], 0)
        self.slow.unlink()
        self.write_until(lambda: 'disk_slow' not in alarms(self.cluster, 1), 'the alarm clears')

    def test_a_slow_follower_shows_the_usage_of_the_writes_that_it_has_acknowledged(self):
        move_leader(self.cluster, 'default', 2)
        self.slow.symlink_to('node1/log')
        with self.cluster.client(1) as client:
            for rows in range(1, 4):
                client.retry('SET', rows, 'value')
                self.assertEqual(client.fields('NS.QUOTA', 'default')['rows'], rows)
            for node in (2, 3):
                self.cluster.stop(node)
            self.assertEqual(client.fields('NS.QUOTA', 'default')['rows'], 3)

    def test_a_member_whose_disk_hangs_can_be_removed_as_lost_while_it_runs(self):
        self.client.retry('NS.CREATE', 'carts', 'eventual')
        self.hang.symlink_to('node1/log')
        self.write_until(lambda: 'disk_stalled' in alarms(self.cluster, 1), 'node 1 raises the alarm')
        self.client.retry('CLUSTER.REMOVE', 1, 'LOST')
        wait_until(lambda: [member['node'] for member in health(QUORATE, self.cluster, at=(2, 3))[1]['members']] == [2, 3],
                   'node 1 is removed')

    def test_a_disk_that_flaps_gets_no_leaderships_back(self):
        for number in range(12):
            self.client.retry('NS.CREATE', f'namespace{number}', 'strong')
        for stall in range(3):
            self.hang.symlink_to('node1/log')
            self.write_until(lambda: 'disk_stalled' in alarms(self.cluster, 1) and self.led_by_node_1() == 0, 'node 1 steps down')
            self.write_until(lambda: health(QUORATE, self.cluster)[1]['without_quorum'] == [], 'the others lead')
            self.hang.unlink()
            until = time.monotonic() + (8 if stall == 2 else 1)  # several rounds of rebalancing
            self.write_until(lambda at=until: time.monotonic() > at, 'time passes')
            self.assertEqual(self.led_by_node_1(), 0)
        self.assertIn('disk_flapping', alarms(self.cluster, 1))


if __name__ == '__main__':
    unittest.main()
