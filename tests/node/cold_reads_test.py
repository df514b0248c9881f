#!/usr/bin/env python3
"""Reads and writes of data that exceeds the cache, so that the reader threads run beside flushes and compactions.

usage: cold_reads_test.py QUORATE_NODE HUNG_DISK
"""
import concurrent.futures
import contextlib
import hashlib
import os
import pathlib
import random
import select
import sys
import tempfile
import unittest
from unittest import mock

from common import request, wait_until
from local_cluster import Cluster

NODE, HUNG_DISK = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 16400
KEYS = 12_000
BATCH = 200
ROUNDS = 30
# The data is five times the cache and the write buffer. The timeouts allow for sanitizers and a busy machine.
SETTINGS = {'cache_mb': 1, 'map_buffer_mb': 1,
            'election_timeout_min_ms': 1500, 'election_timeout_max_ms': 2000, 'request_timeout_ms': 20_000}


def value_of(key, generation):
    return hashlib.shake_128(f'{key} {generation}'.encode()).digest(400)


class ColdReadsTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT, **SETTINGS))
        self.cluster.create(NODE)

    def reader_threads(self, node):
        count = 0
        for task in pathlib.Path(f'/proc/{self.cluster.processes[node].pid}/task').iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
                count += (task / 'comm').read_text() == 'state-reader\n'
        return count

    def write(self, client, rows):
        client.retry('MSET', *(word for row in rows.items() for word in row))

    def overwrite_and_read(self, node, namespace, rows):
        """`rows`: the keys that only this node's client uses, and their values."""
        choices = random.Random(node)
        with self.cluster.client(node, namespace) as client:
            for generation in range(1, ROUNDS + 1):
                written = {key: value_of(key, generation) for key in choices.sample(sorted(rows), BATCH)}
                self.write(client, written)
                rows.update(written)
                keys = choices.choices(sorted(rows), k=BATCH) + [f'absent:{generation}']
                self.assertEqual(client.retry('MGET', *keys), [rows.get(key) for key in keys])

    def check_mode(self, mode):
        owned = {node: {f'{node}:{key}': value_of(key, 0) for key in range(KEYS // 3)} for node in self.cluster.ids}
        with self.cluster.client(1) as client:
            client.retry('NS.CREATE', 'data', mode)
        for node, rows in owned.items():
            with self.cluster.client(node, 'data') as client:
                items = list(rows.items())
                for first in range(0, len(items), BATCH):
                    self.write(client, dict(items[first:first + BATCH]))
        for node in self.cluster.ids:
            self.cluster.stop(node)
        self.cluster.start(NODE, *self.cluster.ids)
        with concurrent.futures.ThreadPoolExecutor(len(owned)) as pool:
            list(pool.map(lambda node: self.overwrite_and_read(node, 'data', owned[node]), owned))
        expected = {key: value for rows in owned.values() for key, value in rows.items()}
        for node in self.cluster.ids:
            with self.cluster.client(node, 'data') as client:
                wait_until(lambda: client.retry('MGET', *expected) == list(expected.values()), f'node {node} has every value')
            self.assertGreater(self.reader_threads(node), 0)
        for node in self.cluster.ids:
            self.cluster.stop(node)

    def test_a_strong_namespace(self):
        self.check_mode('strong')

    def test_an_eventual_namespace(self):
        self.check_mode('eventual')


class HungReadTest(unittest.TestCase):
    def test_other_clients_are_served_while_a_read_waits_for_the_disk(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        link = directory / 'hang'
        sanitizer = os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'
        self.enterContext(mock.patch.dict(os.environ, LD_PRELOAD=str(HUNG_DISK), HUNG_READS=str(link), ASAN_OPTIONS=sanitizer))
        # A read waits in the background for one election timeout.
        cluster = self.enterContext(Cluster(directory, PORT, size=1, scrub_rate_mb=0, election_timeout_max_ms=10_000,
                                            request_timeout_ms=30_000))
        cluster.create(NODE)
        with cluster.client(1) as client:
            for key in range(100):
                client.retry('SET', key, value_of(key, 0) * 20)
        cluster.stop(1)
        cluster.start(NODE, 1)
        with cluster.client(1) as cold, cluster.client(1) as hot:
            hot.retry('SET', 'hot', 1)
            link.symlink_to('.sst')
            cold.socket.sendall(request('GET', 50))
            wait_until(link.with_suffix('.read').is_symlink, 'a read hangs')
            self.assertEqual(hot('GET', 'hot'), b'1')
            self.assertEqual(hot('INCR', 'hot'), 2)
            self.assertEqual(select.select([cold.socket], [], [], 0)[0], [])
            link.unlink()
            self.assertEqual(cold.read(), value_of(50, 0) * 20)


if __name__ == '__main__':
    unittest.main()
