#!/usr/bin/env python3
"""`alone --salvage` copies what is intact of the only voter's data, and lists what is lost.

usage: salvage_test.py QUORATE_NODE
"""
import pathlib
import re
import shutil
import sys
import tempfile
import unittest

from local_cluster import Cluster

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16530
ROWS = {f'key{row:04}': f'<{row}>' * 100 for row in range(1000)}
COMPACTING = {'snapshot_every': 10, 'log_keep': 2}


def flip_bit(file, offset):
    with open(file, 'r+b') as content:
        content.seek(offset)
        byte = content.read(1)[0]
        content.seek(offset)
        content.write(bytes([byte ^ 1]))


class SalvageTest(unittest.TestCase):
    def fill(self, namespace=None, **settings):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(Cluster(directory, PORT, size=1, scrub_rate_mb=0, **settings))
        self.cluster.create(NODE)
        self.namespace = namespace
        if namespace:
            with self.cluster.client(1) as client:
                client.retry('NS.CREATE', namespace, 'eventual')
        rows = list(ROWS.items())
        with self.cluster.client(1, namespace) as client:
            for first in range(0, len(rows), 20):
                client.retry('MSET', *(word for row in rows[first:first + 20] for word in row))
            client.retry('EXPIRE', 'key0999', 10_000)

    def damage_log(self, key):
        self.cluster.kill()
        for file in (self.cluster.data(1) / 'log').iterdir():
            if file.is_file() and (offset := file.read_bytes().find(ROWS[key].encode())) >= 0:
                return flip_bit(file, offset)
        return self.fail('the log does not contain the value')

    def damage_state(self, share):
        self.cluster.stop(1)
        file = max((self.cluster.data(1) / 'map').glob('*.sst'), key=lambda file: file.stat().st_size)
        flip_bit(file, int(file.stat().st_size * share))

    def salvage(self):
        """Returns the report and the rows of the new node."""
        def old_files():
            return {file: file.read_bytes() for file in self.cluster.data(1).rglob('*') if file.is_file()}
        before = old_files()
        self.cluster.settings.update(cluster='new', data='new')
        done = self.cluster.run(NODE, 'alone', 'node1', '--salvage', *self.cluster.arguments(1))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertTrue(old_files() == before)
        self.cluster.start(NODE, 1)
        with self.cluster.client(1, self.namespace) as client:
            client.retry('SET', 'later', 1)
            client.retry('DEL', 'later')
            rows = client.rows()
            if 'key0999' in rows:
                self.assertGreater(client.retry('TTL', 'key0999'), 0)
        self.cluster.stop(1)
        self.assertEqual(self.cluster.run(NODE, 'check', 'new').returncode, 0)
        return done.stdout, rows

    def assert_lost_as_listed(self, report, rows):
        ranges = re.findall(r'the keys(?: after "(\w+)")?(?: and)?(?: before "(\w+)")?\n', report)
        kept = {key: value for key, value in ROWS.items() if not any(after < key < (before or 'z') for after, before in ranges)}
        self.assertEqual(rows, kept, report)
        self.assertTrue(0 < len(rows) < len(ROWS), report)

    def test_intact_data(self):
        self.fill()
        self.cluster.kill()
        self.assertEqual(self.salvage(), ('nothing was lost\n', ROWS))

    def test_a_bad_block_that_the_log_covers(self):
        self.fill()
        self.damage_state(0.5)
        self.assertEqual(self.salvage(), ('nothing was lost\n', ROWS))

    def test_a_bad_block(self):
        self.fill(**COMPACTING)
        self.damage_state(0.5)
        report, rows = self.salvage()
        self.assert_lost_as_listed(report, rows)
        self.assertIn(f'{len(ROWS) - len(rows)} of 1000 keys in all', report)

    def test_a_bad_block_with_the_meta_row(self):
        self.fill(**COMPACTING)
        self.damage_state(0.001)
        self.assert_lost_as_listed(*self.salvage())

    def test_a_lost_state_store(self):
        self.fill(**COMPACTING)
        self.cluster.stop(1)
        shutil.rmtree(self.cluster.data(1) / 'map')
        report, rows = self.salvage()
        self.assertRegex(report, r'namespace 0: entries 1 to \d+ of the Raft log')
        self.assertLessEqual(rows.items(), ROWS.items())

    def test_a_hole_in_the_raft_log(self):
        self.fill()
        self.damage_log('key0500')
        self.assertEqual(self.cluster.run(NODE, 'run', *self.cluster.arguments(1, damage_confirm_ms=0)).returncode, 65)
        report, rows = self.salvage()
        self.assertRegex(report, r'^lost in namespace 0: entry \d+ of the Raft log\n$')
        self.assertEqual(ROWS.keys() - rows.keys(), {f'key{row:04}' for row in range(500, 520)})

    def test_a_hole_in_an_origin_log(self):
        self.fill('carts')
        self.damage_log('key0500')
        report, rows = self.salvage()
        self.assertEqual(report, 'lost in namespace 1: entry 26 of origin 1 in era 0\n')
        self.assertEqual(ROWS.keys() - rows.keys(), {f'key{row:04}' for row in range(500, 520)})


if __name__ == '__main__':
    unittest.main()
