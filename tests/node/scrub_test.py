#!/usr/bin/env python3
"""A member with a damaged state store or limits file repairs itself, and `quorate scrub` reports the damage.

usage: scrub_test.py QUORATE QUORATE_NODE
"""
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
import urllib.request

from common import wait_until
from local_cluster import Cluster

NODE = pathlib.Path(sys.argv.pop(2)).resolve()
QUORATE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16500
ROWS = {f'key{row}': os.urandom(500).hex() for row in range(1000)}  # LZ4 cannot shorten these


def flip_bit(file):
    with open(file, 'r+b') as content:
        content.seek(file.stat().st_size // 2)
        byte = content.read(1)[0]
        content.seek(-1, 1)
        content.write(bytes([byte ^ 1]))


class ScrubTest(unittest.TestCase):
    def setUp(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(Cluster(directory, PORT, scrub_rate_mb=0, snapshot_every=10, log_keep=2))
        self.cluster.create(NODE)
        rows = list(ROWS.items())
        with self.cluster.client(3) as client:
            for first in range(0, len(rows), 20):
                client.retry('MSET', *(word for row in rows[first:first + 20] for word in row))
            self.assertEqual(client.rows(), ROWS)
        self.cluster.stop(3)
        self.map = self.cluster.data(3) / 'map'

    def admin(self, path, method='GET'):
        with urllib.request.urlopen(urllib.request.Request(f'http://127.0.0.1:{PORT + 23}{path}', method=method)) as reply:
            return reply.read().decode()

    def metric(self, name):
        return int(re.search(rf'^quorate_{name}{{store="state"}} (\d+)$', self.admin('/metrics'), re.MULTILINE)[1])

    def scrub(self, code):
        places = ','.join(map(self.cluster.place, self.cluster.ids))
        done = subprocess.run([QUORATE, 'scrub', '--json', '--at', places], text=True, capture_output=True, timeout=120, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def wait_for_event(self, name):
        wait_until(lambda: self.cluster.events(3, name), f'node 3 logs {name}')
        return self.cluster.events(3, name)[0]

    def assert_repaired(self):
        wait_until(lambda: [path.name for path in self.cluster.data(3).glob('map*')] == ['map'], 'only one state store is left')
        with self.cluster.client(3) as client:
            client.retry('READONLY')
            self.assertEqual(client.rows(), ROWS)
        self.scrub(0)
        self.cluster.stop(3)
        self.assertIn('1000 rows', self.cluster.run(NODE, 'check', 'node3').stdout)

    def test_the_command_reports_each_node(self):
        self.assertIn('error', self.scrub(69)[2])
        self.cluster.start(NODE, 3)
        self.assertEqual(self.metric('scrub_last_pass_timestamp_seconds'), 0)
        self.assertIn('running', json.loads(self.admin('/api/scrub', 'POST')))
        reports = self.scrub(0)
        self.assertEqual([report['node'] for report in reports], [1, 2, 3])
        self.assertGreater(reports[2]['state']['bytes'], 500_000)
        self.assertGreater(self.metric('scrub_last_pass_timestamp_seconds'), 0)

    def test_a_manifest_that_is_damaged_while_the_node_runs_is_replaced(self):
        self.cluster.start(NODE, 3)
        self.admin('/livez')  # the node listens before it has opened its stores, and replies after that
        self.scrub(0)
        flip_bit(max(self.map.glob('MANIFEST-*')))
        self.assertIn('MANIFEST', self.scrub(1)[2]['state']['first_error'])
        self.assertEqual(self.wait_for_event('storage.rebuilt')['lost_ranges'], 0)
        self.assert_repaired()

    def test_the_background_scrub_finds_a_bad_block(self):
        file = max(self.map.glob('*.sst'), key=lambda one: one.stat().st_size)
        flip_bit(file)
        self.cluster.settings['scrub_rate_mb'] = 4
        self.cluster.start(NODE, 3)
        self.assertIn(f'{file.name} offset', self.wait_for_event('storage.damaged')['why'])
        self.assertGreater(self.metric('storage_damage_total'), 0)
        self.wait_for_event('storage.rebuilt')
        self.wait_for_event('namespace.repaired')
        self.assert_repaired()

    def test_a_store_that_cannot_be_opened_is_set_aside(self):
        (self.map / 'CURRENT').unlink()
        self.cluster.start(NODE, 3)
        self.wait_for_event('storage.set_aside')
        self.assert_repaired()

    def test_a_corrupt_limits_file_is_replaced(self):
        limits = self.cluster.data(3) / 'limits'
        intact = limits.read_bytes()
        flip_bit(limits)
        self.cluster.settings['damage_confirm_ms'] = 1
        self.cluster.start(NODE, 3)
        self.wait_for_event('limits.replaced')
        self.admin('/livez')  # the node logs the event before it writes the file, and replies after that
        self.assertEqual(limits.read_bytes(), intact)


if __name__ == '__main__':
    unittest.main()
