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
import sys
import tempfile
import unittest
from unittest import mock

from common import LARGE_WRITE_TIMEOUTS, wait_until
from etcd_cluster import encoded, post
from local_cluster import Cluster

NODE, HUNG_DISK = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 16400
ETCD_ENDPOINT = f'127.0.0.1:{PORT + 31}'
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
    """After a restart, one client's request needs rows of the namespace `data` from a disk that hangs."""
    VALUES = {f'key:{number:04}': value_of(number, 0) * 3 for number in range(3000)}

    def start(self, mode='strong', history=False):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.link = directory / 'hang'
        sanitizer = os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'
        self.enterContext(mock.patch.dict(os.environ, LD_PRELOAD=str(HUNG_DISK), HUNG_READS=str(self.link), ASAN_OPTIONS=sanitizer))
        self.cluster = self.enterContext(Cluster(directory, PORT, size=1, scrub_rate_mb=0, request_timeout_ms=30_000,
                                                 etcd_namespace='data', grpc_listen=ETCD_ENDPOINT))
        self.cluster.create(NODE)
        with self.cluster.client(1) as client:
            client.retry('NS.CREATE', 'data', mode)
            if history:
                client.retry('NS.HISTORY', 'data', 'ON')
        with self.cluster.client(1, 'data') as client:
            client.retry('MSET', *(word for row in self.VALUES.items() for word in row))
        self.cluster.stop(1)
        self.cluster.settings['election_timeout_max_ms'] = 4000  # a request waits in the background for so long
        self.cluster.start(NODE, 1)
        self.cold, self.hot = self.enterContext(self.cluster.client(1, 'data')), self.enterContext(self.cluster.client(1))
        self.hot.retry('SET', 'hot', 1)
        self.cold.retry('SET', 'first', 1)

    def serve_others_during(self, function, *arguments):
        """Returns the function's result."""
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            self.link.symlink_to('.sst')
            try:
                result = pool.submit(function, *arguments)
                wait_until(self.link.with_suffix('.read').is_symlink, 'a read hangs')
                self.assertEqual(self.hot('GET', 'hot'), b'1')
                self.assertEqual(self.hot('INCRBY', 'hot', 0), 1)
                self.assertFalse(result.done())
            finally:
                self.link.unlink()
                self.link.with_suffix('.read').unlink(missing_ok=True)
            return result.result()

    def test_a_strong_namespace(self):
        self.start()
        script = 'return redis.call("GET", "key:2000")'
        for words, reply in ((['GET', 'key:0500'], self.VALUES['key:0500']),
                             (['APPEND', 'key:1000', 'x'], 1201),
                             (['KV.RANGE', 'key:1500', '', 'LIMIT', 1], [[b'key:1500', self.VALUES['key:1500']], b'key:1501']),
                             (['EVAL', script, 0], self.VALUES['key:2000'])):
            with self.subTest(words[0]):
                self.assertEqual(self.serve_others_during(self.cold, *words), reply)

    def test_an_eventual_write(self):
        self.start('eventual')
        self.assertEqual(self.serve_others_during(self.cold, 'DEL', 'key:2500'), 1)

    def test_a_count_of_a_history_whose_first_page_is_loaded(self):
        self.start(history=True)
        self.cold.retry('KV.RANGE', 'key:', 'key;', 'LIMIT', 200)
        count = {'key': encoded('key:'), 'range_end': encoded('key;'), 'count_only': True}
        status, reply = self.serve_others_during(post, ETCD_ENDPOINT, 'kv/range', count)
        self.assertEqual((status, reply.get('count')), (200, str(len(self.VALUES))))


class LargeTransactionTest(unittest.TestCase):
    def test_a_reader_sees_all_of_it_or_nothing(self):
        cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT, size=1, **LARGE_WRITE_TIMEOUTS))
        cluster.create(NODE)
        keys = [f'key:{number}' for number in range(1000)]

        def write():
            with cluster.client(1) as writer:
                for generation in range(10):
                    writer.retry('MSET', *(word for key in keys for word in (key, str(generation) * 5000)))

        with cluster.client(1) as reader, concurrent.futures.ThreadPoolExecutor(1) as pool:
            reader.retry('READONLY')
            writing = pool.submit(write)
            while not writing.done():
                self.assertEqual(len(set(reader.retry('MGET', *keys[::111]))), 1)
            writing.result()
            self.assertEqual(reader.retry('GET', keys[0]), b'9' * 5000)


if __name__ == '__main__':
    unittest.main()
