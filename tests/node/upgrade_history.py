"""Random writes to a history through the etcd API, and a model that tells what each revision and each watch must show."""
import bisect
import collections
import random

import grpc

from common import wait_until
from grpc_client import Stub, enum_name, failure
from namespace_state import ALL_KEYS, ETCD_NAMESPACE, retry

LEASES = (11, 12)
BYTES_PER_CHANGE = 64  # that a history's size counts besides the key and the replaced value
KEYS = [b'%c/%03d' % (prefix, number) for prefix in b'abc' for number in range(150)]
PREFIX = {'key': b'b/', 'range_end': b'b0'}
Row = collections.namedtuple('Row', 'value create_revision mod_revision version lease')
Change = collections.namedtuple('Change', 'revision key row previous')  # a row is None if the key does not exist


def row_of(message):
    return Row(*(getattr(message, field) for field in Row._fields))


class History:
    """It must be the only writer of its namespace."""

    def __init__(self, test, cluster, starts_in_spans):
        self.starts_in_spans = starts_in_spans
        self.test = test
        self.cluster = cluster
        self.random = random.Random(1)
        self.rows, self.changes = {}, []
        self.compacted = 0
        with cluster.client(1) as client:
            client.retry('NS.CREATE', ETCD_NAMESPACE, 'strong')
            client.retry('NS.HISTORY', ETCD_NAMESPACE, 'ON')
        for node in cluster.ids:
            with cluster.client(node, ETCD_NAMESPACE) as client:
                client.retry('GET', 'absent')
        with cluster.api(1) as api:
            for lease in LEASES:
                wait_until(lambda: failure(api.etcd_leases.LeaseGrant, ID=lease, TTL=86400)[0] in ('OK', 'FAILED_PRECONDITION'),
                           'the lease exists')
        self.revision = self.status(1)['revision']

    def status(self, node):
        with self.cluster.client(node) as client:
            return client.fields('NS.HISTORY', ETCD_NAMESPACE)

    def write(self, node, changes):
        """At least so many changes. Some keys are rarely chosen, so their previous rows are far back."""
        end = len(self.changes) + changes
        with self.cluster.api(node) as api:
            while len(self.changes) < end:
                count = self.random.choice((1, 1, 2, 5, 40))
                keys = list(dict.fromkeys(KEYS[int(len(KEYS) * self.random.random() ** 4) * 7 % len(KEYS)] for _ in range(count)))
                if keys[0] in self.rows and self.random.random() < 0.05:
                    self.delete_range(api, keys[0], keys[0][:-1] + b':')
                else:
                    self.commit(api, [self.delete(key) if key in self.rows and self.random.random() < 0.2 else self.put(key)
                                      for key in keys])

    def record(self, key, row):
        self.changes.append(Change(self.revision + 1, key, row, self.rows.pop(key, None)))
        if row:
            self.rows[key] = row

    def put(self, key):
        revision, previous = self.revision + 1, self.rows.get(key)
        value, lease = self.random.randbytes(self.random.choice((0, 8, 8, 100, 2000))), self.random.choice((0, 0, 0, *LEASES))
        created, version = (previous.create_revision, previous.version + 1) if previous else (revision, 1)
        self.record(key, Row(value, created, revision, version, lease))
        return {'request_put': {'key': key, 'value': value, 'lease': lease}}

    def delete(self, key):
        self.record(key, None)
        return {'request_delete_range': {'key': key}}

    def delete_range(self, api, start, end):
        for key in sorted(key for key in self.rows if start <= key < end):
            self.record(key, None)
        self.commit(api, [{'request_delete_range': {'key': start, 'range_end': end}}])

    def commit(self, api, operations):
        """Sends the recorded changes. The compare makes it safe to repeat."""
        self.revision += 1
        first = self.changes[self.position(self.revision)]
        modified = first.previous.mod_revision if first.previous else 0
        compare = {'key': first.key, 'target': 'MOD', 'result': 'EQUAL', 'mod_revision': modified}
        self.test.assertEqual(retry(api.etcd.Txn, compare=[compare], success=operations, timeout=10).header.revision, self.revision)

    def position(self, revision):
        return bisect.bisect_left(self.changes, revision, key=lambda change: change.revision)

    def rows_at(self, revision):
        rows = {change.key: change.row for change in self.changes[:self.position(revision + 1)]}
        return {key: row for key, row in sorted(rows.items()) if row}

    def compact(self, revision):
        with self.cluster.api(1) as api:
            wait_until(lambda: failure(api.etcd.Compact, revision=revision)[0] in ('OK', 'OUT_OF_RANGE'), 'the history is compacted')
        self.wait_until_trimmed(revision)

    def retain_from(self, revision):
        """Has the nodes compact by themselves. They do so only if the history exceeds its retention by more than a sixteenth."""
        retention = self.revision + 1 - revision
        least = revision - retention // 16 if self.starts_in_spans else revision  # dropping whole spans may be enough
        with self.cluster.client(1) as client:
            client.retry('NS.HISTORY', ETCD_NAMESPACE, 'ON', 'REVISIONS', retention)
            wait_until(lambda: self.status(1)['compacted_revision'] >= least, f'the history is compacted to revision {least}')
            client.retry('NS.HISTORY', ETCD_NAMESPACE, 'ON', 'REVISIONS', 0)
        compacted = self.status(1)['compacted_revision']
        self.test.assertLessEqual(compacted, revision)
        self.wait_until_trimmed(compacted)

    def wait_until_trimmed(self, revision):
        """Until the history's size is that of the changes from this revision on."""
        self.compacted = revision
        kept = self.changes[self.position(revision):]
        size = sum(len(change.key) + (len(change.previous.value) if change.previous else 0) + BYTES_PER_CHANGE for change in kept)
        for node in self.cluster.processes:
            wait_until(lambda: [self.status(node)[field] for field in ('compacted_revision', 'bytes')] == [revision, size],
                       f'node {node} has trimmed the history to revision {revision} and {size} bytes')

    def check(self, *landmarks):
        """Every node, at and around these revisions, at the ends of the history, and at a few others."""
        retained = range(self.compacted, self.revision + 1)
        near = {revision + step for revision in (self.compacted, *landmarks, self.revision) for step in (-1, 0, 1)}
        revisions = [revision for revision in sorted(near | set(self.random.choices(retained, k=3))) if revision in retained]
        for node in self.cluster.processes:
            with self.cluster.api(node) as api:
                for revision in revisions:
                    self.check_reads(api, revision)
                with self.test.assertRaisesRegex(grpc.RpcError, 'compacted'):
                    retry(api.etcd.Range, **ALL_KEYS, revision=self.compacted - 1)
                self.check_watch(api, self.compacted + 1, ALL_KEYS)
                for revision in landmarks:
                    if revision > self.compacted:
                        self.check_watch(api, revision, PREFIX)

    def check_reads(self, api, revision):
        rows = self.rows_at(revision)
        found = retry(api.etcd.Range, **ALL_KEYS, revision=revision).kvs
        self.test.assertEqual({row.key: row_of(row) for row in found}, rows, f'at revision {revision}')
        keys = [key for key in rows if key.startswith(PREFIX['key'])]
        page = retry(api.etcd.Range, **PREFIX, revision=revision, limit=5)
        self.test.assertEqual(([row.key for row in page.kvs], page.count), (keys[:5], len(keys)), f'at revision {revision}')
        for key in self.random.sample(KEYS, 3):
            found = retry(api.etcd.Range, key=key, revision=revision).kvs
            self.test.assertEqual([row_of(row) for row in found], [rows[key]] if key in rows else [], f'{key} at revision {revision}')

    def check_watch(self, api, first, keys):
        expected = [change for change in self.changes[self.position(first):] if keys is ALL_KEYS or change.key.startswith(keys['key'])]

        def watch():
            found = []
            stream = Stub(api, 'etcdserverpb.Watch').Watch(create_request={**keys, 'start_revision': first, 'prev_kv': True})
            while len(found) < len(expected):
                response = next(stream)
                self.test.assertFalse(response.canceled, response)
                found += [Change(event.kv.mod_revision, event.kv.key, row_of(event.kv) if enum_name(event, 'type') == 'PUT' else None,
                                 row_of(event.prev_kv) if event.HasField('prev_kv') else None) for event in response.events]
            stream.cancel()
            return found

        for found, change in zip(retry(watch), expected, strict=True):
            self.test.assertEqual(found, change, f'in a watch from revision {first}')
