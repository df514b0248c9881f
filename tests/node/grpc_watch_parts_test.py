#!/usr/bin/env python3
"""Writes that exceed a gRPC client's default limit of 4 MiB reach its watch in parts, and resuming skips none of them.

usage: grpc_watch_parts_test.py QUORATE_NODE
"""
import itertools
import pathlib
import sys
import tempfile
import unittest

from common import LARGE_WRITE_TIMEOUTS
from grpc_client import GrpcCluster, Stub, enum_name
from grpc_main import main

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 19000
MIB = 1 << 20
DEFAULT_RECEIVE_BYTES = 4 * MIB
NAMESPACES = {'history': ('strong', True), 'strong': ('strong', False), 'eventual': ('eventual', False)}


def next_response(watch):
    return next(response for response in watch if enum_name(response, 'kind') != 'PROGRESS')


def parts_of_write(watch, flag='more'):
    parts = [next(response for response in watch if response.events)]
    while getattr(parts[-1], flag):
        parts.append(next(watch))
    return parts


def rows(responses):
    return [(event.kv.key, event.kv.value) for response in responses for event in response.events]


class WatchPartsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.cluster = cls.enterClassContext(GrpcCluster(directory, PORT, 2, etcd_namespace='history', max_value_bytes=4 * MIB,
                                                        **LARGE_WRITE_TIMEOUTS))
        cls.cluster.create(NODE)
        for name, (mode, history) in NAMESPACES.items():
            cls.cluster.add_namespace(name, mode, history)
        cls.apis = {node: cls.enterClassContext(cls.cluster.api(node, max_receive_bytes=DEFAULT_RECEIVE_BYTES)) for node in cls.cluster.ids}

    def setUp(self):
        self.prefix = self.id().rpartition('.')[2].encode() + b':'

    def watch(self, namespace, node=1, **start):
        watch = self.apis[node].kv.Watch(namespace=namespace, prefix=self.prefix, **start)
        self.addCleanup(watch.cancel)
        self.assertEqual(enum_name(next(watch), 'kind'), 'CREATED')
        return watch

    def write(self, namespace, name, count, size):
        """One MSET. Returns its rows in the order of their keys."""
        written = [(b'%s%s%05d' % (self.prefix, name, number), bytes([number % 256]) * size) for number in range(count)]
        with self.cluster.client(1, namespace) as client:
            self.assertEqual(client('MSET', *itertools.chain(*written)), 'OK')
        return written

    def assert_rows(self, responses, expected):
        """Without a diff of megabytes."""
        self.assertEqual([key for key, _ in rows(responses)], [key for key, _ in expected])
        self.assertTrue(rows(responses) == expected, 'the values differ')

    def test_parts(self):
        for namespace, (count, size, parts) in itertools.product(NAMESPACES, ((5, 1_000_000, 2), (16, MIB, 6), (30_000, 150, 2))):
            with self.subTest(namespace=namespace, count=count):
                watch = self.watch(namespace)
                written = self.write(namespace, b'a', count, size)
                received = parts_of_write(watch)
                self.assertEqual([(enum_name(part, 'kind'), part.more) for part in received],
                                 [('CHANGES', True)] * (parts - 1) + [('CHANGES', False)])
                self.assert_rows(received, written)
                watch.cancel()

    def test_fits(self):
        for namespace, (count, size) in itertools.product(NAMESPACES, ((4, MIB - 1024), (40_000, 1))):
            with self.subTest(namespace=namespace, count=count):
                watch = self.watch(namespace)
                written = self.write(namespace, b'a', count, size)
                self.assert_rows([next_response(watch)], written)
                watch.cancel()

    def test_resume(self):
        for namespace, (_, history) in NAMESPACES.items():
            with self.subTest(namespace=namespace):
                first = self.watch(namespace)
                self.write(namespace, b'start', 1, 1)
                start = next_response(first).resume_token
                first.cancel()
                before, large, after = (self.write(namespace, *write) for write in ((b'a', 2, 10), (b'b', 16, MIB), (b'c', 2, 10)))
                # A watch that catches up reads the small write and the large one together.
                watch = self.watch(namespace, resume_token=start)
                complete = next_response(watch)
                self.assertEqual((rows([complete]), complete.more), (before, False))
                *partial, last = parts_of_write(watch)
                self.assert_rows([*partial, last], large)
                for response in (complete, partial[0], partial[-1]):
                    resumed = self.watch(namespace, 2 if history else 1, resume_token=response.resume_token)
                    self.assert_rows(parts_of_write(resumed), large)
                    self.assert_rows(parts_of_write(resumed), after)
                    resumed.cancel()
                self.assert_rows([next_response(self.watch(namespace, resume_token=last.resume_token))], after)

    def test_rows(self):
        for namespace in NAMESPACES:
            with self.subTest(namespace=namespace):
                # A page of rows ends only after 1 MiB, so the first has both of these.
                written = self.write(namespace, b'a', 1, MIB - 4096) + self.write(namespace, b'b', 1, 7 * MIB // 2)
                written += self.write(namespace, b'c', 16, MIB)
                watch = self.watch(namespace, with_rows=True)
                self.assertEqual(enum_name(next(watch), 'kind'), 'RESET')
                pages = list(itertools.takewhile(lambda response: enum_name(response, 'kind') != 'SYNCED', watch))
                self.assertEqual({(enum_name(page, 'kind'), page.more, page.resume_token) for page in pages}, {('ROWS', False, b'')})
                self.assert_rows(pages, written)

    def test_etcd_fragments(self):
        """As in etcd: all have the same header, all but the last are marked, and only a watch that asks gets them."""
        unlimited = self.enterContext(self.cluster.api(1))
        watches = []
        for api, fragment in ((self.apis[1], True), (unlimited, False)):
            create = {'key': self.prefix, 'range_end': self.prefix + b'z', 'fragment': fragment, 'watch_id': 7}
            watches.append(Stub(api, 'etcdserverpb.Watch').Watch(create_request=create))
            self.addCleanup(watches[-1].cancel)
            self.assertTrue(next(watches[-1]).created)
        written = self.write('history', b'a', 16, MIB)
        fragments, [whole] = (parts_of_write(watch, 'fragment') for watch in watches)
        self.assert_rows(fragments, written)
        self.assert_rows([whole], written)
        self.assertEqual({(part.watch_id, part.header.revision) for part in fragments}, {(7, whole.events[0].kv.mod_revision)})


if __name__ == '__main__':
    main()
