#!/usr/bin/env python3
"""A history at its retention on real files: old files are deleted, and no kill, backup or snapshot loses a revision by that.

usage: history_spans_test.py QUORATE_NODE
"""
import contextlib
import pathlib
import random
import re
import sys
import tempfile
import threading
import unittest
import warnings

from common import LARGE_WRITE_TIMEOUTS, wait_until
from grpc_client import GrpcCluster, Stub
from grpc_main import main
from local_cluster import unpack

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
MIB = 1 << 20
KEYS = 499
RETENTION = 24 * MIB
# A table file begins with three lengths and its first key. That of a change is a table's prefix, a letter and the revision.
FIRST_CHANGE = re.compile(rb'(?:[\x80-\xff]*[\x00-\x7f]){3}(\x11.{2,6}?\x09)[ev]\0{5}', re.DOTALL)


def write_at(revision):
    """The key and value that this revision writes. A third of the values are small enough to be stored with their change."""
    return b'key%03d' % (revision * 7 % KEYS), (b'%08d' % revision) * (30 if revision % 3 == 0 else 500)


class SpansTest(unittest.TestCase):
    def plan(self, size, **settings):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(GrpcCluster(directory, 18400, size, etcd_namespace='etcd', map_buffer_mb=2, map_compression='none',
                                                     **LARGE_WRITE_TIMEOUTS, **settings))

    def create(self, size, **settings):
        self.plan(size, **settings)
        self.cluster.create(NODE)
        self.cluster.add_namespace('etcd', history=True)
        with self.cluster.client(1) as client:
            client.retry('NS.HISTORY', 'etcd', 'ON', 'BYTES', RETENTION)

    def history(self):
        with self.cluster.client(1, 'etcd') as client:
            client.retry('GET', 'absent')
            return client.fields('NS.HISTORY', 'etcd')

    def write(self, count):
        first = self.history()['revision'] + 1
        with self.cluster.client(1, 'etcd') as client:
            for start in range(first, first + count, 100):
                replies = client.pipeline([('SET', *write_at(revision)) for revision in range(start, start + 100)])
                self.assertEqual(replies, ['OK'] * 100)

    def stored_bytes(self):
        sizes = []
        for file in (self.cluster.data(1) / 'map').glob('*.sst'):
            with contextlib.suppress(FileNotFoundError):
                sizes.append(file.stat().st_size)
        return sum(sizes)

    def last_revisions_of_change_files(self):
        """A file's index has the last key of each block in full."""
        revisions = []
        for file in (self.cluster.data(1) / 'map').glob('*.sst'):
            with contextlib.suppress(FileNotFoundError):
                content = file.read_bytes()
                if first := FIRST_CHANGE.match(content):
                    found = re.findall(re.escape(first[1]) + rb'[ev](\0{5}...)', content, re.DOTALL)
                    revisions.append(int.from_bytes(max(found), 'big'))
        return revisions

    def assert_whole(self, node=1):
        """Every retained revision is there, for reads and for a watch."""
        wait_until(lambda: self.history()['bytes'] <= RETENTION + RETENTION // 16, 'the history is trimmed')
        history = self.history()
        oldest, last = max(history['compacted_revision'], 2), history['revision']
        with self.cluster.api(node) as api:
            for revision in (oldest, (oldest + last) // 2, last - 1):
                rows = api.etcd.Range(key=b'key', range_end=b'kez', revision=revision).kvs
                expected = dict(map(write_at, range(max(revision - KEYS, 2), revision + 1)))
                self.assertTrue({row.key: row.value for row in rows} == expected, revision)
            watch = Stub(api, 'etcdserverpb.Watch').Watch(create_request={'key': b'key', 'range_end': b'kez', 'start_revision': oldest})
            events = (event.kv for response in watch for event in response.events)
            for revision, row in zip(range(oldest, last + 1), events):
                self.assertTrue((row.mod_revision, row.key, row.value) == (revision, *write_at(revision)), revision)
            watch.cancel()
            self.assertEqual(revision, last)

    def assert_verifies(self, node=1):
        self.cluster.stop(node)
        done = self.cluster.run(NODE, 'check', f'node{node}')
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_kills_lose_no_revision_and_leave_no_files(self):
        warnings.simplefilter('ignore', ResourceWarning)  # of connections that a kill has broken
        self.create(1)
        self.write(10_000)
        for kill in range(6):
            killer = threading.Timer(random.Random(kill).uniform(0.1, 0.6), self.cluster.kill)
            killer.start()
            with contextlib.suppress(OSError, EOFError):
                self.write(1_000_000)
            killer.join()
            self.cluster.start(NODE, 1)
        self.assert_whole()
        history = self.history()
        wait_until(lambda: min(self.last_revisions_of_change_files()) >= history['compacted_revision'], 'no file has only dropped changes')
        self.assertLess(self.stored_bytes(), 3 * RETENTION)  # the disk space that the manual asks for
        self.assert_verifies()

    def test_an_open_backup_keeps_the_files_until_it_ends(self):
        self.create(1)
        self.write(9_000)
        with self.cluster.client(1, 'etcd') as backup:
            backup.retry('BACKUP.OPEN')
            self.write(9_000)
            self.assertGreater(self.stored_bytes(), 1.5 * RETENTION)
            self.assertIsInstance(backup('BACKUP.READ'), bytes)
        wait_until(lambda: self.stored_bytes() < 1.5 * RETENTION, 'old files are deleted')
        self.assert_whole()
        self.assert_verifies()

    def test_a_snapshot_is_whole_although_its_spans_are_dropped_meanwhile(self):
        self.create(3, log_budget_mb=16)
        self.cluster.stop(3)
        self.write(12_000)
        self.cluster.start(NODE, 3)
        self.write(10_000)
        self.assert_whole(3)
        self.assertTrue(self.cluster.events(3, 'snapshot.completed'))
        self.assert_verifies(3)

    def test_the_stored_data_directory(self):
        """Release 0.3.0 wrote its revisions up to 601, and the release of cluster version 5 the next 2,000, in spans."""
        self.plan(1)
        unpack('history-spans.tar.xz', self.cluster.directory)
        self.cluster.start(NODE, 1)
        self.assertEqual(self.history()['revision'], 2_601)
        self.assert_whole()
        self.write(9_000)
        self.assert_whole()
        self.assertGreater(self.history()['compacted_revision'], 2_000)
        self.assert_verifies()


if __name__ == '__main__':
    main()
