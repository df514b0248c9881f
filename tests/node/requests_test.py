#!/usr/bin/env python3
"""What every protocol gets from the one data request: shared log entries, new namespaces at every node, and locks in one call.

usage: requests_test.py QUORATE_NODE
"""
import contextlib
import itertools
import pathlib
import signal
import sys
import tempfile
import threading
import unittest

import admin_api
from grpc_client import GrpcCluster, failure
from grpc_main import main
from raw_http2 import END_STREAM, HEADERS, Connection, call, field, message

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 18700
COUNT = 200
FEW = COUNT // 10
MODES = ('strong', 'eventual')
NO_LEASE = ('NOT_FOUND', 'NOLEASE', 'not-applied')


def put(key, value, **fields):
    return {'put': {'key': key, 'value': value, **fields}}


class ClusterTest(unittest.TestCase):
    settings = {}

    @classmethod
    def setUpClass(cls):
        directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.cluster = cls.enterClassContext(GrpcCluster(directory, PORT, **cls.settings))
        cls.cluster.create(NODE)


class SharedEntriesTest(ClusterTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for mode in MODES:
            cls.cluster.add_namespace(mode, mode)

    def entries(self):
        """The writes that node 2 has handed to its engine. In either mode, each is one entry."""
        return int(admin_api.metrics(self.cluster, 2)['request_seconds_count{kind="write"}'])

    @contextlib.contextmanager
    def few_entries(self, mode):
        with self.subTest(mode), self.cluster.client(2, mode) as client:
            before = self.entries()
            yield client
            self.assertIn(self.entries() - before, range(1, FEW + 1))

    def test_kv_puts(self):
        keys = [f'put:{number}' for number in range(COUNT)]
        for mode in MODES:
            with self.few_entries(mode) as client:
                versions = client.pipeline([('KV.PUT', key, key) for key in keys])
                rows = client.pipeline([('KV.GET', key, 'META') for key in keys])
                self.assertEqual([(row[1].decode(), row[3]) for row in rows], list(zip(keys, versions)))

    def test_kv_puts_of_one_key_get_rising_versions(self):
        with self.few_entries('strong') as client:
            versions = client.pipeline([('KV.PUT', 'one', number) for number in range(COUNT)])
            numbers = [tuple(map(int, version.split(b'.'))) for version in versions]
            self.assertEqual(numbers, sorted(set(numbers)))
        with self.cluster.client(2, 'strong') as client:
            self.assertIsNone(client('KV.PUT', 'one', 'stale', 'IFREV', versions[-2]))
            self.assertIsInstance(client('KV.PUT', 'one', 'current', 'IFREV', versions[-1]), bytes)

    def test_native_puts(self):
        """All calls are sent at once, which grpcio does not do."""
        keys = [b'native:%d' % number for number in range(COUNT)]
        for mode in MODES:
            with self.few_entries(mode) as client, Connection(self.cluster.grpc_place(2)) as connection:
                puts = (message(field(1, mode.encode()) + field(2, key) + field(3, key)) for key in keys)
                connection.send(b''.join(call(2 * number + 1, '/quorate.v1.KV/Put', one) for number, one in enumerate(puts)))
                trailers = (one.payload for one in connection.frames() if one.type == HEADERS and one.flags & END_STREAM)
                self.assertEqual([one['grpc-status'] for one in itertools.islice(trailers, COUNT)], ['0'] * COUNT)
                self.assertEqual(client('MGET', *keys), keys)

    def test_set_and_get_pairs(self):
        for mode, keys in itertools.product(MODES, (1, COUNT)):
            with self.few_entries(mode) as client:
                pairs = [(('SET', f'pair:{number % keys}', number), ('GET', f'pair:{number % keys}')) for number in range(COUNT)]
                self.assertEqual(client.pipeline([words for pair in pairs for words in pair]),
                                 [reply for number in range(COUNT) for reply in ('OK', b'%d' % number)])

    def test_get_and_del_pairs(self):
        for mode in MODES:
            with self.few_entries(mode) as client:
                client('MSET', *(word for number in range(0, COUNT, 2) for word in (f'taken:{number}', number)))
                replies = client.pipeline([(verb, f'taken:{number}') for number in range(COUNT) for verb in ('GET', 'DEL')])
                pairs = [(None, 0) if number % 2 else (b'%d' % number, 1) for number in range(COUNT)]
                self.assertEqual(replies, [reply for pair in pairs for reply in pair])
                self.assertEqual(client('KEYS', 'taken:*'), [])


class NewNamespaceTest(ClusterTest):
    settings = {'etcd_namespace': 'etcd'}

    def setUp(self):
        admin_api.wait_until_ready(self.cluster, *self.cluster.ids)
        self.leader = [event['leader'] for event in self.cluster.events(1, 'namespace.leader') if event['namespace'] == '(catalogue)'][-1]
        self.follower = self.leader % 3 + 1

    def create_unnoticed(self, name, mode='strong'):
        """Returns its ID. The follower is paused meanwhile, and until the caller's request has arrived."""
        process = self.cluster.processes[self.follower]
        process.send_signal(signal.SIGSTOP)
        try:
            with self.cluster.client(self.leader) as client:
                return client.retry('NS.CREATE', name, mode)
        finally:
            resume = threading.Timer(0.05, process.send_signal, [signal.SIGCONT])
            resume.start()
            self.addCleanup(resume.join)

    def test_resp(self):
        client = self.enterContext(self.cluster.client(self.follower))
        for name, mode in itertools.product(('use', 'select', 'auth'), MODES):
            number = self.create_unnoticed(name + mode, mode)
            enter = {'use': ('NS.USE', name + mode), 'select': ('SELECT', number), 'auth': ('AUTH', f'default@{name}{mode}', 'any')}[name]
            self.assertEqual(client.pipeline([('ECHO', 'before'), enter, ('SET', 'k', name), ('GET', 'k')]),
                             [b'before', 'OK', 'OK', name.encode()])
            self.assertIn(b' db=%d ' % number, client('CLIENT', 'INFO'))

    def test_grpc(self):
        api = self.enterContext(self.cluster.api(self.follower))
        api.namespaces.List()
        for mode in MODES:
            self.create_unnoticed(f'grpc{mode}', mode)
            self.assertTrue(api.kv.Put(namespace=f'grpc{mode}', key=b'k', value=b'v').written)

    def test_http(self):
        self.create_unnoticed('http')
        self.assertEqual(admin_api.get(self.cluster, self.follower, '/api/namespaces/http').status, 200)

    def check_unknown(self):
        with self.cluster.client(1) as client, self.cluster.api(1) as api:
            replies = client.pipeline([('NS.USE', 'absent'), ('PING',), ('SELECT', 999), ('NS.INFO', 'absent'), ('PING',)])
            self.assertEqual([reply.split()[0] for reply in replies], ['NONAMESPACE', 'PONG', 'NONAMESPACE', 'NONAMESPACE', 'PONG'])
            self.assertEqual(failure(api.kv.Put, namespace='absent', key=b'k'), ('NOT_FOUND', 'NONAMESPACE', 'not-applied'))
            self.assertEqual(failure(api.etcd.Put, key=b'k'), ('FAILED_PRECONDITION', 'NOHISTORY', 'not-applied'))
        self.assertEqual(admin_api.get(self.cluster, 1, '/api/namespaces/absent').status, 404)

    def test_unknown_with_and_without_a_leader(self):
        self.check_unknown()
        self.cluster.kill(2, 3)
        self.addCleanup(admin_api.wait_until_ready, self.cluster, *self.cluster.ids)
        self.addCleanup(self.cluster.start, NODE, 2, 3)
        self.check_unknown()


class LockTest(ClusterTest):
    def setUp(self):
        self.ns = {'namespace': self.cluster.add_namespace(self.id().rsplit('.', 1)[1], history=True)}
        self.kv, self.other = (self.enterContext(self.cluster.api(node)).kv for node in (1, 2))
        self.lease = self.kv.GrantLease(**self.ns, ttl_ms=600_000).id

    def test_put_with_a_lease_and_if_version(self):
        take = {**self.ns, 'key': b'lock', 'lease': self.lease, 'if_version': {}}
        taken = self.kv.Put(**take, value=b'first', options={'client': 'first', 'sequence': 1})
        self.assertTrue(taken.written)
        refused = self.other.Put(**take, value=b'second')
        self.assertEqual((refused.written, refused.version), (False, taken.version))
        retried = self.other.Put(**take, value=b'first', options={'client': 'first', 'sequence': 1})
        self.assertEqual((retried.written, retried.version), (True, taken.version))
        row = self.other.Get(**self.ns, key=b'lock', options={'revision': taken.header.revision}).kv
        self.assertEqual((row.value, row.lease, row.version), (b'first', self.lease, taken.version))
        self.assertEqual(self.kv.RevokeLease(**self.ns, id=self.lease).deleted_keys, 1)
        self.assertEqual(failure(self.kv.Put, **take), NO_LEASE)

    def test_txn_with_a_lease_and_a_request_id(self):
        take = {**self.ns, 'compares': [{'key': b'lock', 'exists': False}], 'failure': [{'get': {'key': b'lock'}}],
                'success': [put(b'lock', b'held', lease=self.lease), {'increment': {'key': b'fence', 'by': 1}}]}
        for kv in (self.kv, self.other):
            taken = kv.Txn(**take, options={'client': 'first', 'sequence': 1})
            self.assertEqual((taken.succeeded, taken.results[1].number), (True, 1))
        refused = self.other.Txn(**take, options={'client': 'second', 'sequence': 1})
        self.assertEqual((refused.succeeded, refused.results[0].kvs[0].value), (False, b'held'))
        self.assertEqual(self.kv.RevokeLease(**self.ns, id=self.lease).deleted_keys, 1)
        self.assertEqual(failure(self.kv.Txn, **take), NO_LEASE)
        self.assertEqual([(row.key, row.value) for row in self.kv.Range(**self.ns).kvs], [(b'fence', b'1')])

    def test_refusals(self):
        eventual = self.cluster.add_namespace('eventual', 'eventual')
        for fields, code, error in (({**self.ns, 'ttl_ms': 1000}, 'INVALID_ARGUMENT', 'ERR'),
                                    ({'namespace': 'default'}, 'FAILED_PRECONDITION', 'NOHISTORY'),
                                    ({'namespace': eventual}, 'FAILED_PRECONDITION', 'WRONGMODE')):
            self.assertEqual(failure(self.kv.Put, **fields, key=b'k', lease=self.lease, if_version={}), (code, error, 'not-applied'))
            success = [put(b'k', b'v', lease=self.lease, ttl_ms=fields.get('ttl_ms', 0))]
            self.assertEqual(failure(self.kv.Txn, namespace=fields['namespace'], success=success), (code, error, 'not-applied'))


if __name__ == '__main__':
    main()
