#!/usr/bin/env python3
"""An eventual namespace while a member is away: expired keys free their space, and lost writes are listed.

usage: absent_member_test.py QUORATE QUORATE_NODE
"""
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import unittest

import admin_api
import common
from common import wait_until
from grpc_client import GrpcCluster, failure
from grpc_main import main

common.isolate('mount -t tmpfs tmpfs /mnt')

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))


class AbsentMemberTest(unittest.TestCase):
    def start(self, disk_mb=None, **settings):
        self.cluster = GrpcCluster(self.enterContext(tempfile.TemporaryDirectory()), 7000, allow_faults=True, **settings)
        for disk in map(self.cluster.data, self.cluster.ids if disk_mb else ()):
            disk.mkdir()
            subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={disk_mb}m', 'tmpfs', disk], check=True)
            self.addCleanup(subprocess.run, ['umount', disk], check=True)
        self.enterContext(self.cluster).create(NODE)
        self.cluster.add_namespace('carts', 'eventual')
        return [self.enterContext(self.cluster.client(node, 'carts')) for node in self.cluster.ids]

    def metric(self, node, name):
        return admin_api.metrics(self.cluster, node)[name + '{namespace="carts"}']

    def state_bytes(self, node):
        return int(subprocess.run(['du', '-sb', self.cluster.data(node) / 'map'], capture_output=True, check=False).stdout.split()[0])

    def conflicts(self, node, *options):
        return subprocess.run([QUORATE, 'ns', 'conflicts', 'carts', '--at', self.cluster.place(node), *options],
                              text=True, capture_output=True, check=True).stdout

    def listed(self, node):
        return json.loads(self.conflicts(node, '--json'))

    @staticmethod
    def outgrow_log(client):
        """Takes longer than the clock bound, and returns the last value."""
        client.retry('NS.QUOTA', 'carts', 0, 0)  # waits for a leader
        for _ in range(40):
            value = os.urandom(100_000)
            client.retry('KV.PUT', 'filler', value, 'W', 2)
        time.sleep(1)
        return value

    def test_expired_keys_leave_the_quota(self):
        one, two, _ = self.start()
        one.retry('NS.QUOTA', 'carts', 100, 0)
        self.cluster.stop(3)
        for batch in range(3):
            self.assertEqual(one.pipeline([('SET', f'{batch}:{i}', 'v', 'PX', 100) for i in range(100)]), ['OK'] * 100)
            wait_until(lambda: one('DBSIZE') == two('DBSIZE') == 0, 'the keys have left the count')
        self.assertGreaterEqual(self.metric(1, 'namespace_tombstones'), 300)
        self.cluster.start(NODE, 3)
        admin_api.wait_until_ready(self.cluster, 3)
        wait_until(lambda: not any(self.metric(node, 'namespace_tombstones') for node in self.cluster.ids), 'the stubs are collected', 120)

    def test_expired_values_leave_a_full_disk(self):
        one, two, _ = self.start(disk_mb=200, disk_reserve_mb=48, map_buffer_mb=8, log_budget_mb=32)
        self.cluster.stop(3)
        expiry, keys = int(time.time()) + 40, 0
        while 'disk_low' not in admin_api.alarms(self.cluster, 1):
            self.assertLess(time.time(), expiry)
            keys += one('SET', keys, os.urandom(200_000), 'EXAT', expiry) == 'OK'
        wait_until(lambda: one('DBSIZE') == two('DBSIZE') == 0, 'the keys have left the count', 120)
        for node in 1, 2:
            wait_until(lambda: self.state_bytes(node) < keys * 200_000 // 4, 'the values have left the disk')
            self.enterContext(self.cluster.client(node)).retry('SET', 'strong', node)

    def test_lost_writes_are_listed_after_a_snapshot(self):
        one, two, three = self.start(log_budget_mb=1, lost_kept_ms=3_600_000)
        keys = [f'k{i:03}' for i in range(150)]
        three.retry('CLUSTER.CUT', 1, 2)
        self.assertEqual(three.pipeline([('SET', key, 'lost') for key in keys]), ['OK'] * len(keys))
        self.outgrow_log(one)
        self.assertEqual(one.pipeline([('SET', key, 'won') for key in keys * 2]), ['OK'] * 2 * len(keys))
        self.assertEqual((self.listed(3)['records'], self.listed(3)['missing']), ([], [1, 2]))
        three.retry('CLUSTER.CUT')
        wait_until(lambda: three('MGET', *keys) == [b'won'] * len(keys), 'node 3 has caught up')
        while not self.cluster.events(3, 'snapshot.started'):  # the logs were not compacted yet
            three.retry('CLUSTER.CUT', 1, 2)
            last = self.outgrow_log(one)
            three.retry('CLUSTER.CUT')
            wait_until(lambda: three('GET', 'filler') == last, 'node 3 has caught up again')
        wait_until(lambda: sum(member['kept'] == len(keys) for member in self.listed(1)['members'][:2]) == 2, 'the losers have spread')
        for node in self.cluster.ids:
            wait_until(lambda: [record['key'] for record in self.listed(node)['records']] == keys, f'node {node} lists all losers')
        first = self.listed(2)['records'][0]
        self.assertEqual((first['loser']['node'], first['winner']['node'], first['value']), (3, 1, 'lost'))
        self.assertAlmostEqual(first['loser']['time_ms'] / 1000, time.time(), delta=300)

        latest = json.loads(admin_api.get(self.cluster, 2, '/api/namespaces/carts/conflicts?from=latest').text)
        self.assertEqual((latest['conflicts'], [record['key'] for record in latest['records']]), (150, keys[-100:]))
        for cursor in 'nonsense', '00' * 100_000:
            self.assertRegex(two('NS.CONFLICTS', 'carts', cursor), '^ERR invalid cursor')
        with self.cluster.api(2) as api:
            page = api.namespaces.Conflicts(namespace='carts')
            rest = api.namespaces.Conflicts(namespace='carts', cursor=page.next)
            self.assertEqual([record.key.decode() for record in (*page.records, *rest.records)], keys)
            self.assertEqual((rest.next, rest.records[0].loser.node, rest.records[0].value), ('', 3, b'lost'))
            self.assertEqual(failure(api.namespaces.Conflicts, namespace='carts', cursor='x')[0], 'INVALID_ARGUMENT')

        one.switch('carts', 'strong')
        self.cluster.processes[3].send_signal(signal.SIGSTOP)
        text = self.conflicts(1)
        self.assertRegex(text, r'k000 +put on node 3 +\S+Z +put on node 1 +\S+Z +lost\n')
        self.assertIn('150 conflicts\n', text)
        self.assertIn('node 3 did not reply', text)


if __name__ == '__main__':
    main()
