#!/usr/bin/env python3
"""The state store gives back the space of deleted rows by itself, and keeps the other rows.

usage: reclaim_test.py QUORATE_NODE
"""
import os
import pathlib
import sys
import tempfile
import unittest

from common import wait_until
from local_cluster import Cluster

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16160
MIB = 1 << 20
KEPT = {f'kept{number}': str(number) for number in range(100)}


class ReclaimTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT, size=1))
        self.cluster.create(NODE)

    def stored_bytes(self):
        try:
            return sum(file.stat().st_size for file in (self.cluster.data(1) / 'map').glob('*.sst'))
        except FileNotFoundError:  # a compaction has just ended
            return self.stored_bytes()

    def fill(self, mode='strong', count=200, value=os.urandom(30_000).hex()):
        """Returns a client of the namespace `bulk` and its keys, which are in SST files. LZ4 cannot shorten the usual value."""
        keys = [f'key{number:06}' for number in range(count)]
        with self.cluster.client(1) as client:
            client.retry('NS.CREATE', 'bulk', mode)
            client.retry('MSET', *(word for row in KEPT.items() for word in row))
        with self.cluster.client(1, 'bulk') as client:
            for part in self.parts(keys):
                client.retry('MSET', *(word for key in part for word in (key, value)))
        self.cluster.stop(1)
        self.assertGreater(self.stored_bytes(), count * (len(value) + 10))
        self.cluster.start(NODE, 1)
        return self.enterContext(self.cluster.client(1, 'bulk')), keys

    @staticmethod
    def parts(keys):
        return (keys[first:first + 50] for first in range(0, len(keys), 50))

    def expect_at_most(self, size):
        wait_until(lambda: self.stored_bytes() <= size, f'the state store has at most {size} bytes')
        with self.cluster.client(1) as client:
            self.assertEqual(client.rows(), KEPT)
        self.cluster.stop(1)
        done = self.cluster.run(NODE, 'check', 'node1')
        self.assertEqual(done.returncode, 0, done.stderr)

    def delete(self, client, keys):
        for part in self.parts(keys):
            client.retry('DEL', *part)

    def test_drop(self):
        client, _ = self.fill()
        client.retry('NS.DROP', 'bulk')
        self.expect_at_most(MIB)

    def test_delete_every_key(self):
        self.delete(*self.fill())
        self.expect_at_most(MIB)

    def test_delete_every_key_of_an_eventual_namespace(self):
        self.delete(*self.fill('eventual'))
        self.expect_at_most(MIB)

    def test_delete_every_second_key(self):
        client, keys = self.fill()
        self.delete(client, keys[1::2])
        self.assertEqual(list(client.rows()), keys[::2])
        self.expect_at_most(7 * MIB)

    def test_the_tombstones_of_a_queue_are_removed(self):
        self.cluster.stop(1)
        self.cluster.settings['map_compression'] = 'none'  # compressed, the rows would be hardly larger than the limit below
        self.cluster.start(NODE, 1)
        client, keys = self.fill(count=10_000, value='vvv')
        client.pipeline([('DEL', *part) for part in self.parts(keys[:-1])])
        for _ in range(2):
            self.assertEqual(client('KV.RANGE', '', '', 'LIMIT', 1), [[keys[-1].encode(), b'vvv'], None])
        self.expect_at_most(50_000)

    def test_an_open_backup_only_delays_it(self):
        client, keys = self.fill()
        reader = self.enterContext(self.cluster.client(1, 'bulk'))
        reader.retry('BACKUP.OPEN')
        files = set(self.cluster.data(1).glob('map/*.sst'))
        client.retry('NS.DROP', 'bulk')
        wait_until(lambda: set(self.cluster.data(1).glob('map/*.sst')) != files, 'the drop is flushed')
        found = 0
        while (page := reader('BACKUP.READ')) is not None:
            self.assertIsInstance(page, bytes)
            found += page.count(b'key')
        self.assertEqual(found, len(keys))
        self.expect_at_most(MIB)

    def test_a_restart_does_not_forget_the_garbage(self):
        client, keys = self.fill()
        reader = self.enterContext(self.cluster.client(1, 'bulk'))
        reader.retry('BACKUP.OPEN')  # prevents the compaction
        self.delete(client, keys)
        self.cluster.stop(1)
        self.cluster.start(NODE, 1)
        self.expect_at_most(MIB)


if __name__ == '__main__':
    unittest.main()
