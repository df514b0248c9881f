#!/usr/bin/env python3
"""Reads and writes of data that exceeds the cache, so that the reader threads run beside flushes and compactions.

usage: cold_reads_test.py QUORATE_NODE
"""
import concurrent.futures
import hashlib
import pathlib
import random
import sys
import tempfile
import unittest

from common import wait_until
from local_cluster import Cluster

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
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
        tasks = pathlib.Path(f'/proc/{self.cluster.processes[node].pid}/task')
        return sum((task / 'comm').read_text() == 'state-reader\n' for task in tasks.iterdir())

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


if __name__ == '__main__':
    unittest.main()
