#!/usr/bin/env python3
"""Every RPC of quorate.v1 in both modes, on three nodes, with a generated client; health, reflection and grpcurl.

usage: grpc_native_test.py QUORATE_NODE
"""
import contextlib
import json
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest

import grpc
from google.protobuf import descriptor_pb2

import admin_api
from common import max_cluster_version, wait_until
from grpc_client import SERVICES, Api, GrpcCluster, enum_name, failure
from grpc_main import main

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 18600
OK = ('OK', None, None)


def refused(code, error):
    return code, error, 'not-applied'


def rows(kvs):
    return [(row.key, row.value) for row in kvs]


def order(version):
    return version.era, version.order, version.origin


def next_response(watch):
    return next(response for response in watch if enum_name(response, 'kind') != 'PROGRESS')


def events(response):
    return [(enum_name(event, 'type'), event.kv.key, event.kv.value) for event in response.events]


class NativeTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.cluster = cls.enterClassContext(GrpcCluster(directory, PORT, request_timeout_ms=3000))
        cls.cluster.create(NODE)
        cls.tests_run = 0

    @classmethod
    def tearDownClass(cls):
        if cls.tests_run == len(unittest.defaultTestLoader.getTestCaseNames(cls)):
            native = {method.full_name for name, service in SERVICES.items() if name.startswith('quorate.') for method in service.methods}
            assert native <= Api.called, f'no test calls {native - Api.called}'

    def setUp(self):
        self.one, self.two, self.three = (self.enterContext(self.cluster.api(node)) for node in self.cluster.ids)
        self.name = self.id().split('.')[-1][5:40]

    def tearDown(self):
        type(self).tests_run += 1

    def namespace(self, mode='strong', history=False):
        """The keyword that selects a new namespace."""
        return {'namespace': self.cluster.add_namespace(f'{self.name}-{mode}', mode, history)}

    @contextlib.contextmanager
    def paused(self, *nodes):
        for node in nodes:
            self.cluster.processes[node].send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            for node in nodes:
                self.cluster.processes[node].send_signal(signal.SIGCONT)
            admin_api.wait_until_ready(self.cluster, *self.cluster.ids)

    def switch(self, ns, mode):
        with self.cluster.client(1) as client:
            client.switch(ns['namespace'], mode)

    def test_keys_in_both_modes(self):
        for mode in ('strong', 'eventual'):
            with self.subTest(mode):
                self.check_keys(self.namespace(mode), mode.upper())

    def check_keys(self, ns, mode):
        kv, other = self.one.kv, self.two.kv
        self.assertFalse(kv.Get(**ns, key=b'a').HasField('kv'))
        first = kv.Put(**ns, key=b'a', value=b'old')
        put = kv.Put(**ns, key=b'a', value=b'\0\xff', require_mode=mode, options={'durability': 'QUORUM'})
        self.assertEqual((put.written, enum_name(put.header, 'mode')), (True, mode))
        self.assertLess(order(first.version), order(put.version))
        for options in ({'at_least': put.header.token}, {'consistency': 'LOCAL', 'at_least': put.header.token}, {'consistency': 'QUORUM'}):
            found = other.Get(**ns, key=b'a', options=options).kv
            self.assertEqual((found.key, found.value, found.version, found.expires_at_ms), (b'a', b'\0\xff', put.version, 0))
        kv.Put(**ns, key=b'b', value=b'2', ttl_ms=3_600_000)
        self.assertAlmostEqual(kv.Get(**ns, key=b'b').kv.expires_at_ms / 1000, time.time() + 3600, delta=120)
        self.assertTrue(kv.Txn(**ns, success=[{'put': {'key': key, 'value': key}} for key in (b'c', b'd')]).succeeded)
        page = kv.Range(**ns, start=b'b', limit=2)
        self.assertEqual(rows(page.kvs), [(b'b', b'2'), (b'c', b'c')])
        rest = kv.Range(**ns, start=page.next, end=b'e')
        self.assertEqual((rows(rest.kvs), rest.HasField('next')), ([(b'd', b'd')], False))
        self.assertEqual([kv.Delete(**ns, key=b'c').deleted for _ in range(2)], [True, False])
        read = kv.Txn(**ns, success=[{'get': {'key': b'c'}}, {'range': {'start': b'c'}}]).results
        self.assertEqual([(enum_name(result, 'status'), rows(result.kvs)) for result in read], [('NOT_FOUND', []), ('OK', [(b'd', b'd')])])
        opposite = 'EVENTUAL' if mode == 'STRONG' else 'STRONG'
        for method in (kv.Get, kv.Range, kv.Put, kv.Delete):
            self.assertEqual(failure(method, **ns, require_mode=opposite)[::2], ('FAILED_PRECONDITION', 'not-applied'))
        self.assertEqual(failure(kv.Put, **ns, key=b'k' * 4097), refused('INVALID_ARGUMENT', 'TOOBIG'))
        self.assertEqual(failure(kv.Get, **ns, options={'at_least': b'no token'}), refused('INVALID_ARGUMENT', 'ERR'))
        self.assertEqual(failure(kv.Put, namespace='absent'), refused('NOT_FOUND', 'NONAMESPACE'))

    def test_conditions_and_retries_need_the_strong_mode(self):
        ns, kv = self.namespace(), self.two.kv
        created = kv.Put(**ns, key=b'k', value=b'1', if_version={})
        lost = kv.Put(**ns, key=b'k', value=b'2', if_version={})
        self.assertEqual((created.written, lost.written, lost.version), (True, False, created.version))
        once = {**ns, 'key': b'once', 'options': {'client': 'test', 'sequence': 1}}
        kv.Put(**once, value=b'first')
        self.assertTrue(self.three.kv.Put(**once, value=b'retry').written)
        self.assertEqual(kv.Get(**ns, key=b'once', options={'consistency': 'LINEARIZABLE'}).kv.value, b'first')
        self.assertEqual(kv.Get(**ns, key=b'k', options={'max_lag_ms': 60_000}).kv.key, b'k')
        txn = {**ns, 'compares': [{'key': b'k', 'version': created.version}, {'key': b'none', 'exists': False}],
               'success': [{'increment': {'key': b'k', 'by': -3}}, {'increment': {'key': b'once', 'by': 1}},
                           {'delete_range': {'start': b'l'}}, {'delete': {'key': b'none'}}],
               'failure': [{'get': {'key': b'k'}}]}
        won, second = kv.Txn(**txn), kv.Txn(**txn)
        self.assertEqual((won.succeeded, [(enum_name(result, 'status'), result.number) for result in won.results]),
                         (True, [('OK', -2), ('NOT_A_NUMBER', 0), ('OK', 1), ('NOT_FOUND', 0)]))
        self.assertEqual((second.succeeded, rows(second.results[0].kvs)), (False, [(b'k', b'-2')]))
        self.assertEqual([won.header.revision, second.header.revision], [created.header.revision + 2] * 2)
        self.assertEqual(failure(kv.Txn, **ns, success=[{}]), refused('INVALID_ARGUMENT', 'ERR'))

        ns = self.namespace('eventual')
        everywhere = kv.Put(**ns, key=b'k', value=b'1', options={'durability': 'ALL'})
        self.assertTrue(everywhere.written)
        for method, fields in ((kv.Put, {'if_version': {}}), (kv.Put, {'options': once['options']}), (kv.Txn, {**txn, **ns}),
                               (kv.Get, {'options': {'consistency': 'LINEARIZABLE'}}), (kv.Compact, {'revision': 1}),
                               (kv.GrantLease, {'ttl_ms': 1000}), (kv.RenewLease, {'id': 1}), (kv.RevokeLease, {'id': 1}),
                               (self.two.namespaces.SetHistory, {})):
            self.assertEqual(failure(method, **{**ns, **fields})[::2], ('FAILED_PRECONDITION', 'not-applied'), fields)

    def test_revisions_and_leases(self):
        ns, kv = self.namespace(), self.three.kv
        self.assertEqual(failure(kv.GrantLease, **ns, ttl_ms=1000), refused('FAILED_PRECONDITION', 'NOHISTORY'))
        self.assertEqual(self.three.namespaces.SetHistory(**ns, max_revisions=500).revision, 1)
        self.assertEqual([kv.Put(**ns, key=b'k', value=value).header.revision for value in (b'a', b'b', b'c')], [2, 3, 4])
        past = kv.Get(**ns, key=b'k', options={'revision': 3}).kv
        self.assertEqual((past.value, past.create_revision, past.mod_revision), (b'b', 2, 3))
        self.assertEqual(rows(kv.Range(**ns, options={'revision': 2}).kvs), [(b'k', b'a')])
        kv.Compact(**ns, revision=3)
        self.assertEqual(failure(kv.Get, **ns, key=b'k', options={'revision': 2}), refused('OUT_OF_RANGE', 'COMPACTED'))
        self.assertEqual(failure(kv.Range, **ns, options={'revision': 5}), refused('OUT_OF_RANGE', 'FUTURE'))

        watch = kv.Watch(**ns, prefix=b'lock')
        next_response(watch)
        lease = kv.GrantLease(**ns, ttl_ms=600_000)
        self.assertEqual(failure(kv.GrantLease, **ns, ttl_ms=1000, id=lease.id), refused('ALREADY_EXISTS', 'EXISTS'))
        self.assertEqual(failure(kv.GrantLease, **ns, ttl_ms=1), refused('INVALID_ARGUMENT', 'ERR'))
        kv.Put(**ns, key=b'lock', value=b'held', lease=lease.id)
        self.assertEqual(next_response(watch).events[0].kv.lease, lease.id)
        self.assertEqual(self.one.kv.RenewLease(**ns, id=lease.id).ttl_ms, 600_000)
        history = self.three.namespaces.Inspect(**ns).history
        self.assertEqual((history.max_revisions, history.compacted_revision, history.leases), (500, 3, 1))
        self.assertEqual(kv.RevokeLease(**ns, id=lease.id).deleted_keys, 1)
        self.assertEqual(events(next_response(watch)), [('DELETE', b'lock', b'')])
        self.assertEqual(failure(kv.RenewLease, **ns, id=lease.id), refused('NOT_FOUND', 'NOLEASE'))
        wait_until(lambda: failure(kv.Put, **ns, key=b'lock', lease=kv.GrantLease(**ns, ttl_ms=300).id) == OK, 'a brief lease has a key')
        self.assertEqual([events(next_response(watch))[0][0] for _ in range(2)], ['PUT', 'DELETE'])
        for revision, kind in ((3, 'CHANGES'), (2, 'RESET')):
            from_the_past = kv.Watch(**ns, prefix=b'k', revision=revision)
            self.assertEqual([enum_name(next_response(from_the_past), 'kind') for _ in range(2)], ['CREATED', kind])

    def test_namespaces(self):
        namespaces = self.two.namespaces
        for mode, history in (('STRONG', True), ('EVENTUAL', False)):
            ns = {'namespace': f'managed-{mode.lower()}'}
            created = namespaces.Create(**ns, mode=mode, history=history)
            self.assertEqual((created.name, enum_name(created, 'mode')), (ns['namespace'], mode))
            self.assertEqual(namespaces.Create(**ns, mode=mode), created)
            self.assertIn(created, namespaces.List().namespaces)
            self.cluster.add_namespace(ns['namespace'], mode.lower())
            self.two.kv.Put(**ns, key=b'key', value=b'value')
            self.assertEqual(namespaces.SetQuota(**ns, quota={'max_keys': 1}).max_keys, 1)
            wait_until(lambda: namespaces.Inspect(**ns).quota.max_keys == 1, 'the quota is applied')
            status = namespaces.Inspect(**ns)
            self.assertEqual((status.namespace, status.keys, status.HasField('history')), (created, 1, history))
            self.assertEqual(failure(self.two.kv.Put, **ns, key=b'more'), refused('RESOURCE_EXHAUSTED', 'OVERQUOTA'))
            wait_until(lambda: self.one.kv.Get(**ns, key=b'key').HasField('kv'), 'node 1 has applied the write')
            watch = self.one.kv.Watch(**ns)
            next_response(watch)
            self.assertEqual(namespaces.Drop(**ns).id, created.id)
            self.assertEqual(failure(namespaces.Inspect, **ns), refused('NOT_FOUND', 'NONAMESPACE'))
            self.assertRaises(grpc.RpcError, next_response, watch)  # an unread progress report would hold back the status
            self.assertEqual(watch.code(), grpc.StatusCode.NOT_FOUND)
        self.assertEqual(failure(namespaces.Create, namespace='No Name'), refused('INVALID_ARGUMENT', 'ERR'))
        self.assertEqual(failure(namespaces.Drop, namespace='default'), refused('INVALID_ARGUMENT', 'ERR'))
        self.assertEqual(failure(namespaces.Drop)[::2], ('NOT_FOUND', 'not-applied'))

    def test_fallback_policy(self):
        ns, namespaces = self.namespace(), self.one.namespaces
        self.assertEqual(failure(namespaces.Fallback, **ns)[0], 'INVALID_ARGUMENT')
        self.assertEqual(enum_name(namespaces.PlanSwitch(**ns, mode='EVENTUAL'), 'mode'), 'STRONG')
        self.assertIn('only pinned', namespaces.Fallback(**ns, action='ALLOW', after_ms=600_000).warning)
        wait_until(lambda: namespaces.Inspect(**ns).fallback.after_ms == 600_000, 'fallback is allowed')
        self.assertEqual(failure(namespaces.PlanSwitch, **ns, mode='EVENTUAL', force=True)[0], 'INVALID_ARGUMENT')
        self.assertEqual(namespaces.ClearLateWrites(**ns).records, 0)

    def test_switching_with_a_watch(self):
        ns, namespaces = self.namespace(history=True), self.one.namespaces
        self.two.kv.Put(**ns, key=b'k1', value=b'strong')
        watch = self.two.kv.Watch(**ns, prefix=b'k', with_rows=True)
        self.assertEqual(enum_name(next_response(watch), 'kind'), 'CREATED')

        def assert_reset(mode, listed):
            reset, found, synced = (next_response(watch) for _ in range(3))
            self.assertEqual([enum_name(response, 'kind') for response in (reset, found, synced)], ['RESET', 'ROWS', 'SYNCED'])
            self.assertEqual((enum_name(reset, 'mode'), [event.kv.key for event in found.events]), (mode, listed))

        assert_reset('STRONG', [b'k1'])
        self.assertEqual(failure(namespaces.AbortSwitch, **ns)[0], 'FAILED_PRECONDITION')
        self.assertEqual(failure(namespaces.StartSwitch, **ns, mode='EVENTUAL', epoch=9), refused('FAILED_PRECONDITION', 'WRONGEPOCH'))
        self.assertEqual(enum_name(namespaces.StartSwitch(**ns, mode='EVENTUAL', epoch=0), 'mode'), 'EVENTUAL')
        assert_reset('EVENTUAL', [b'k1'])
        self.two.kv.Put(**ns, key=b'k2', value=b'eventual')
        self.assertEqual(events(next_response(watch)), [('PUT', b'k2', b'eventual')])
        self.assertEqual(list(namespaces.Conflicts(**ns).records), [])

        admin_api.move_leader(self.cluster, ns['namespace'], 1)
        with self.paused(3):
            wait_until(lambda: any(blocker.node == 3 for blocker in namespaces.CheckSwitch(**ns).blockers), 'node 3 blocks a switch')
            self.assertEqual(enum_name(namespaces.StartSwitch(**ns, mode='STRONG'), 'phase'), 'PREDRAIN')
            followed = namespaces.FollowSwitch(**ns)
            self.assertEqual(enum_name(next(followed), 'phase'), 'PREDRAIN')
            namespaces.AbortSwitch(**ns)
            last = list(followed)[-1]
            self.assertEqual((enum_name(last, 'mode'), enum_name(last, 'phase'), enum_name(last.last_abort, 'reason')),
                             ('EVENTUAL', 'STEADY', 'ABORTED_BY_REQUEST'))

        def switches():
            return failure(namespaces.StartSwitch, **ns, mode='STRONG') == OK and \
                enum_name(list(namespaces.FollowSwitch(**ns))[-1], 'mode') == 'STRONG'

        wait_until(switches, 'the namespace is strong')
        assert_reset('STRONG', [b'k1', b'k2'])

    def test_a_watch_resumes_after_its_node_is_killed(self):
        spaces = {'CHANGES': self.namespace(history=True), 'RESET': self.namespace('eventual')}
        watches, tokens = {}, {}
        for kind, ns in spaces.items():
            watches[kind] = self.three.kv.Watch(**ns)
            next_response(watches[kind])
            self.one.kv.Put(**ns, key=b'seen')
            tokens[kind] = next_response(watches[kind]).resume_token
        self.cluster.kill(3)
        self.addCleanup(admin_api.wait_until_ready, self.cluster, 3)
        self.addCleanup(self.cluster.start, NODE, 3)
        for kind, ns in spaces.items():
            self.assertEqual(watches[kind].code(), grpc.StatusCode.UNAVAILABLE)
            wait_until(lambda: failure(self.one.kv.Put, **ns, key=b'missed') == OK, 'a write succeeds')
            resumed = self.one.kv.Watch(**ns, resume_token=tokens[kind])
            self.assertEqual(enum_name(next_response(resumed), 'kind'), 'CREATED')
            response = next_response(resumed)
            self.assertEqual(enum_name(response, 'kind'), kind)
            if kind == 'CHANGES':
                self.assertEqual((response.events[0].kv.key, response.events[0].kv.mod_revision), (b'missed', 3))
            else:
                self.assertEqual([event.kv.key for event in next_response(resumed).events], [b'missed', b'seen'])

    def test_outcomes_and_health_without_a_quorum(self):
        ns, eventual = self.namespace(), self.namespace('eventual')
        health = self.one.health.Watch()
        statuses = (enum_name(response, 'status') for response in health)
        self.assertIn('SERVING', statuses)
        admin_api.move_leader(self.cluster, ns['namespace'], 1)
        with self.paused(2, 3):
            outcome = failure(self.one.kv.Put, **ns, key=b'k')
            # A leader that has noticed the lost quorum refuses the write instead.
            self.assertIn(outcome, [('UNKNOWN', 'INDOUBT', 'unknown'), refused('UNAVAILABLE', 'CLUSTERDOWN')])
            self.assertEqual(failure(self.one.kv.Get, **ns, key=b'k')[::2], ('UNAVAILABLE', 'not-applied'))
            wait_until(lambda: failure(self.one.kv.Put, **ns) == refused('UNAVAILABLE', 'CLUSTERDOWN'), 'writes are refused')
            self.assertEqual(failure(self.one.kv.Get, **ns, key=b'k', options={'consistency': 'LOCAL'}), OK)
            self.assertEqual(failure(self.one.kv.Txn, **ns, success=[{'get': {}}], local=True), OK)
            self.assertEqual(failure(self.one.kv.Put, **eventual, key=b'k'), OK)
            self.assertIn('NOT_SERVING', statuses)
        self.assertIn('SERVING', statuses)
        self.assertEqual(enum_name(self.one.health.Check(service='quorate.v1.KV'), 'status'), 'SERVING')
        self.assertEqual(failure(self.one.health.Check, service='other')[0], 'NOT_FOUND')
        self.assertEqual(enum_name(next(self.one.health.Watch(service='other')), 'status'), 'SERVICE_UNKNOWN')

    def test_the_cluster(self):
        cluster = self.two.cluster
        self.assertEqual([(member.id, member.peer_address, member.grpc_address) for member in cluster.Members().members],
                         [(node, self.cluster.settings['members'][node], self.cluster.grpc_place(node)) for node in self.cluster.ids])
        self.namespace()
        wait_until(lambda: cluster.Status().ready, 'node 2 is ready')
        status = cluster.Status()
        self.assertEqual((status.node, status.cluster_version), (2, max_cluster_version(NODE)))
        self.assertIn(next(group.leader for group in status.groups if group.name == 'default'), self.cluster.ids)
        settings = cluster.Configuration().settings
        self.assertEqual((settings['grpc_listen'], settings['request_timeout_ms']), (self.cluster.grpc_place(2), '3000'))
        for fields in ({}, {'remove': 9}, {'add': 4}, {'add': 4, 'peer_address': 'no port'}):
            self.assertEqual(failure(cluster.ChangeMembers, **fields), refused('INVALID_ARGUMENT', 'ERR'), fields)
        joining = cluster.ChangeMembers(add=4, peer_address=f'127.0.0.1:{PORT + 14}').members[-1]
        self.assertEqual((joining.id, enum_name(joining, 'state')), (4, 'JOINING'))
        cluster.ChangeMembers(remove=4, lost=True)
        wait_until(lambda: len(cluster.Members().members) == 3 and cluster.Members().namespaces_behind == 0, 'node 4 has left')

    def test_reflection(self):
        def reflect(**fields):
            return next(self.one.reflection.ServerReflectionInfo(**fields))

        served = {name for name in SERVICES if not name.startswith(('etcdserverpb.', 'v3'))}
        self.assertEqual({service.name for service in reflect(list_services='').list_services_response.service}, served)
        for fields in ({'file_containing_symbol': 'quorate.v1.Namespaces.Create'}, {'file_by_filename': 'quorate/v1/admin.proto'}):
            files = map(descriptor_pb2.FileDescriptorProto.FromString, reflect(**fields).file_descriptor_response.file_descriptor_proto)
            self.assertEqual([file.name for file in files], ['quorate/v1/admin.proto', 'quorate/v1/kv.proto'])
        self.assertEqual(reflect(file_containing_symbol='absent').error_response.error_code, 5)
        self.assertEqual(failure(self.one.etcd.Range, key=b'k')[0], 'UNIMPLEMENTED')
        if shutil.which('grpcurl'):
            self.check_grpcurl(served)

    def check_grpcurl(self, served):
        def grpcurl(*words, **request):
            data = ['-d', json.dumps(request)] if request else []
            return subprocess.run(['grpcurl', '-plaintext', *data, self.cluster.grpc_place(1), *words], text=True, capture_output=True,
                                  timeout=60, check=True).stdout

        ns = self.namespace()
        self.assertEqual(set(grpcurl('list').split()), served)
        self.assertIn('rpc Watch', grpcurl('describe', 'quorate.v1.KV'))
        grpcurl('quorate.v1.KV/Put', **ns, key='YQ==', value='Yg==')
        self.assertEqual(json.loads(grpcurl('quorate.v1.KV/Get', **ns, key='YQ=='))['kv']['value'], 'Yg==')


if __name__ == '__main__':
    main()
