#!/usr/bin/env python3
"""What nodes report of the lag, of mode switches and of conflicts, against what the test has done to them.

usage: lag_and_switch_test.py QUORATE QUORATE_NODE HUNG_DISK
"""
import concurrent.futures
import json
import os
import pathlib
import re
import subprocess
import sys
import time
import unittest
from unittest import mock

from admin_api import get, metrics, wait_until_ready
from common import memory_directory, wait_until
from local_cluster import Cluster

QUORATE, NODE, HUNG_DISK = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(3))
PORT = 21700
CLOCK_ERROR = 0.5


class ReportsTest(unittest.TestCase):
    def start(self, slow_sync_ms=0, **settings):
        directory = pathlib.Path(self.enterContext(memory_directory()))
        self.slow = directory / 'slow'
        self.cluster = self.enterContext(Cluster(directory, PORT, **settings))
        slow_disk = {'LD_PRELOAD': str(HUNG_DISK), 'SLOW_DISK': str(self.slow), 'SLOW_DISK_MS': str(slow_sync_ms),
                     'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'}
        with mock.patch.dict(os.environ, slow_disk if slow_sync_ms else {}):
            self.cluster.create(NODE)
        wait_until_ready(self.cluster, 1, 2, 3)
        with self.cluster.client(1) as client:
            client.retry('NS.CREATE', 'carts', 'eventual')
        for node in self.cluster.ids:
            self.send(node, 'KV.PUT', node, 'v', 'W', 'all')

    def send(self, node, *words):
        with self.cluster.client(node, 'carts') as client:
            return client.retry(*words)

    def quorate(self, *words):
        places = ','.join(map(self.cluster.place, self.cluster.processes))
        return subprocess.run([QUORATE, *words, '--at', places], text=True, capture_output=True, timeout=120, check=False)

    def namespace_info(self):
        return json.loads(self.quorate('ns', 'info', 'carts', '--json').stdout)

    def restart(self, node):
        self.cluster.stop(node)
        self.cluster.start(NODE, node)

    def wait_for_missing(self, node, entries):
        name = 'namespace_replication_lag_entries{namespace="carts",member="3"}'
        wait_until(lambda: metrics(self.cluster, node).get(name) in entries, f'node {node} knows that node 3 lacks {entries} entries')

    def info_lag(self, node):
        return int(re.search(rb'member3:reachable=\d,lag_entries=\d+,lag_ms=(\d+)', self.send(node, 'INFO', 'replication'))[1]) / 1000

    def test_a_member_is_away(self):
        self.start()
        began = time.monotonic()
        for node in (1, 2):
            self.wait_for_missing(node, [0])
        self.cluster.stop(3)
        with self.cluster.client(1, 'carts') as client:
            client.retry('SET', 'first', 'v')
            written = time.monotonic()
            for key in range(4999):  # more entries than a node caches
                client.retry('SET', key, 'v')

        done = self.quorate('ns', 'mode', 'carts', 'strong')
        self.assertEqual((done.returncode, done.stdout), (1, ''))
        self.assertIn('the switch was aborted and carts is still eventual', done.stderr)
        for node in (1, 2):
            wait_until(lambda: self.cluster.events(node, 'switch.aborted'), 'the abort is logged')
            self.assertEqual(metrics(self.cluster, node)['namespace_switches_aborted_total{namespace="carts"}'], 1)

        for node, restarts in ((1, False), (2, True), (1, True)):
            if restarts:
                self.restart(node)
            self.wait_for_missing(node, range(5000, 5003))  # a restarted node adds an empty entry
            at_least = time.monotonic() - written - CLOCK_ERROR
            wait_until(lambda: self.info_lag(node) > 0, 'the node knows the lag')
            replicas = wait_until(lambda: self.namespace_info().get('replicas'), 'the wait after the start ends, and a leader reports')
            for lag in (self.info_lag(node), replicas['convergence_lag_ms'] / 1000, replicas['members'][2]['lag_ms'] / 1000,
                        metrics(self.cluster, node)['namespace_convergence_lag_seconds{namespace="carts"}']):
                self.assertGreater(lag, at_least)
                self.assertLess(lag, (time.monotonic() - began + 2) * 17 / 16)

        self.cluster.start(NODE, 3)
        wait_until(lambda: b'convergence_lag_ms:0\r' in self.send(1, 'INFO', 'replication'), 'the lag ends')
        self.assertEqual([(event['namespace'], event['why'], event['member']) for event in self.cluster.events(1, 'switch.aborted')],
                         [('carts', 'member-away', 3)])

    def test_the_write_pause_covers_the_time_behind_the_fence(self):
        self.start(slow_sync_ms=500, heartbeat_ms=250, election_timeout_min_ms=2000, election_timeout_max_ms=3000, request_timeout_ms=20000)
        self.slow.symlink_to('/log')
        done = self.quorate('ns', 'mode', 'carts', 'strong', '--watch', '--json')
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertEqual([event['event'] for event in self.cluster.events(1) if str(event['event']).startswith('switch.')],
                         ['switch.started', 'switch.fenced', 'switch.completed'])
        fenced_ms = self.cluster.events(1, 'switch.completed')[0]['fenced_ms']
        self.assertGreater(fenced_ms, 1000)
        # The write in flight at the fence still completes, within two syncs, and the next one then needs at least one.
        self.assertGreater(json.loads(done.stdout.splitlines()[-1])['write_pause_ms'], fenced_ms - 700)

    def test_syncs_that_are_too_slow_block_the_dry_run_and_the_switch(self):
        self.start(slow_sync_ms=500)
        wait_until(lambda: self.quorate('ns', 'mode', 'carts', 'strong', '--check').returncode == 0, 'nothing blocks the switch')
        self.slow.symlink_to('node3/log')

        def is_predicted():
            self.send(1, 'SET', 'key', 'v')
            done = self.quorate('ns', 'mode', 'carts', 'strong', '--check')
            return done.returncode == 1 and 'node 3 syncs its disk so slowly' in done.stdout

        wait_until(is_predicted, 'the dry run names node 3')
        self.enterContext(concurrent.futures.ThreadPoolExecutor(1)).submit(self.quorate, 'ns', 'mode', 'carts', 'strong')

        def events():
            self.send(1, 'SET', 'key', 'v')
            return [event['event'] for event in self.cluster.events(1) if str(event['event']).startswith('switch.')]

        wait_until(lambda: len(events()) > 1, 'the switch takes its next step')
        self.assertEqual(events(), ['switch.started', 'switch.aborted'])

        def is_possible_while_another_namespace_is_written():
            with self.cluster.client(1) as client:
                client.retry('SET', 'key', 'v')
            return self.quorate('ns', 'mode', 'carts', 'strong', '--check').returncode == 0

        wait_until(is_possible_while_another_namespace_is_written, 'an idle namespace needs fewer syncs')

    def test_a_member_returns_after_many_deletes(self):
        self.start()
        batches = [range(first, first + 100) for first in range(0, 30_000, 100)]
        with self.cluster.client(1, 'carts') as client:
            self.assertEqual(set(client.pipeline([('MSET', *(word for key in keys for word in (key, 'v'))) for keys in batches])), {'OK'})
            self.wait_for_missing(1, [0])
            self.cluster.stop(3)
            self.assertEqual(set(client.pipeline([('DEL', *keys) for keys in batches])), {100})
        self.wait_for_missing(1, range(30, 310))  # no entry has more than 1,024 keys
        self.cluster.start(NODE, 3)
        wait_until(lambda: self.send(3, 'DBSIZE') == 0, 'node 3 has merged the deletes')

    def test_the_status_page_shows_conflicts_and_each_alarm_once(self):
        self.start()
        self.cluster.stop(3)
        self.send(1, 'KV.PUT', '<b>', 'loses', 'W', 'quorum')
        self.cluster.kill()
        self.cluster.start(NODE, 3)
        self.send(3, 'SET', '<b>', 'wins')

        def leader_alarms():
            return re.findall(r'has the alarm no_leader[^<]*', get(self.cluster, 3, '/').text)

        wait_until(lambda: any('carts, default' in line for line in leader_alarms()), 'the alarm names both namespaces')
        self.assertEqual(len(leader_alarms()), 1)
        self.cluster.start(NODE, 2)
        self.assertIn('href="conflicts/carts"', get(self.cluster, 3, '/').text)
        wait_until(lambda: 'id=conflicts' in get(self.cluster, 2, '/conflicts/carts').text, 'the conflict is listed')
        page = get(self.cluster, 2, '/conflicts/carts').text
        self.assertRegex(page, r'&lt;b&gt;</td><td>put at node 1</td><td>20[-\d]+T[\d:.]+Z</td><td>put at node 3<')
        self.assertIn('Node 1 did not reply', page)
        unknown = get(self.cluster, 2, '/conflicts/%3Cb%3E')
        self.assertEqual(unknown.status, 404)
        self.assertNotIn('<b>', unknown.text)


if __name__ == '__main__':
    unittest.main()
