#!/usr/bin/env python3
"""Three isolated nodes write until they are refused, and converge after the partition without an operator.

usage: partition_space_test.py QUORATE_NODE
"""
import itertools
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

import common
from admin_api import alarms, metrics
from common import wait_until
from local_cluster import Cluster

common.isolate('mount -t tmpfs tmpfs /mnt')

NODE = pathlib.Path(sys.argv.pop(1)).resolve()


class PartitionSpaceTest(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(self.enterContext(tempfile.TemporaryDirectory()), 7000, allow_faults=True, disk_reserve_mb=48,
                               map_buffer_mb=8, log_budget_mb=64)
        for disk in map(self.cluster.data, self.cluster.ids):
            disk.mkdir()
            subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=220m', 'tmpfs', disk], check=True)
            self.addCleanup(subprocess.run, ['umount', disk], check=True)
        self.enterContext(self.cluster).create(NODE)
        self.enterContext(self.cluster.client(1)).retry('NS.CREATE', 'carts', 'eventual')
        self.clients = {node: self.enterContext(self.cluster.client(node, 'carts')) for node in self.cluster.ids}

    def fill(self, node, keys):
        """Returns the last key that was written, with its value."""
        has_warned, last = False, None
        for number in itertools.count():
            row = f'{node}:{number % keys}', os.urandom(500_000)
            is_warning = has_warned or 'unreplicated_writes' in alarms(self.cluster, node)
            reply = self.clients[node]('SET', *row)
            if reply.startswith('NOSPACE'):
                break
            self.assertEqual(reply, 'OK')
            has_warned, last = is_warning, row
        self.assertTrue(has_warned)
        self.assertNotIn('disk_low', alarms(self.cluster, node))
        self.assertEqual(self.clients[node]('DEL', node), 1)
        return last

    def fill_and_heal(self, keys):
        for node, client in self.clients.items():
            client.retry('KV.PUT', node, 1, 'W', 'all')
        for node, client in self.clients.items():
            client.retry('CLUSTER.CUT', *(self.clients.keys() - {node}))
        rows = dict(self.fill(node, keys) for node in self.clients)
        for client in self.clients.values():
            client.retry('CLUSTER.CUT')
        for node, client in self.clients.items():
            wait_until(lambda: client('MGET', *rows) == list(rows.values()), f'node {node} has converged')
            client.retry('SET', 'eventual', node)
            self.enterContext(self.cluster.client(node)).retry('SET', 'strong', node)
            wait_until(lambda: metrics(self.cluster, node)['unreplicated_bytes'] == 0, 'a majority holds all writes')
            self.assertNotIn('unreplicated_writes', alarms(self.cluster, node))

    def test_one_key(self):
        self.fill_and_heal(keys=1)

    def test_distinct_keys(self):
        self.fill_and_heal(keys=1000)


if __name__ == '__main__':
    unittest.main()
