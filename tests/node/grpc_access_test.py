#!/usr/bin/env python3
"""Who may call what on the gRPC port: every RPC without a login and without a grant, passwords, TLS and client certificates.

usage: grpc_access_test.py QUORATE_NODE
"""
import base64
import hashlib
import json
import pathlib
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest

import grpc

from common import wait_until
from grpc_client import SERVICES, GrpcCluster, Stub, failure
from grpc_main import main

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 18700
USERS = {'admin': {'*': 'admin'}, 'owner': {'default': 'admin'}, 'writer': {'default': 'write'}, 'reader': {'default': 'read'},
         'outsider': {'other': 'admin'}}

# By the least privileged caller that may call them. Any method that is not listed needs the admin grant on "*".
CALLERS = (None, 'outsider', 'reader', 'writer', 'owner', 'admin')
METHODS = {
    None: {'grpc.health.v1.Health': 'Check Watch', 'etcdserverpb.Auth': 'Authenticate', 'etcdserverpb.Cluster': 'MemberList',
           'etcdserverpb.Maintenance': 'Status'},
    'outsider': {'quorate.v1.Namespaces': 'List', 'quorate.v1.Cluster': 'Members Status',
                 'grpc.reflection.v1.ServerReflection': 'ServerReflectionInfo', 'etcdserverpb.Maintenance': 'Alarm'},
    'reader': {'quorate.v1.KV': 'Get Range Watch', 'quorate.v1.Namespaces': 'Inspect Conflicts', 'etcdserverpb.KV': 'Range',
               'etcdserverpb.Watch': 'Watch', 'etcdserverpb.Lease': 'LeaseTimeToLive LeaseLeases',
               'etcdserverpb.Maintenance': 'HashKV', 'v3electionpb.Election': 'Leader Observe'},
    'writer': {'quorate.v1.KV': 'Put Delete Txn Compact GrantLease RenewLease RevokeLease',
               'etcdserverpb.KV': 'Put DeleteRange Txn Compact', 'etcdserverpb.Lease': 'LeaseGrant LeaseRevoke LeaseKeepAlive',
               'v3lockpb.Lock': 'Lock Unlock', 'v3electionpb.Election': 'Campaign Proclaim Resign'},
    'owner': {'quorate.v1.Namespaces': 'Create Drop CheckSwitch StartSwitch FollowSwitch AbortSwitch SetQuota SetHistory '
                                       'PlanSwitch Fallback ClearLateWrites',
              'etcdserverpb.Maintenance': 'Snapshot Defragment MoveLeader'},
}
REQUESTS = {
    'quorate.v1.KV.Txn': {'failure': [{'put': {'key': b'k'}}]},
    'etcdserverpb.KV.Txn': {'failure': [{'request_txn': {'success': [{'request_delete_range': {'key': b'k'}}]}}]},
    'etcdserverpb.Watch.Watch': {'create_request': {'key': b'k'}},
    'v3lockpb.Lock.Lock': {'name': b'lock'},
    'v3electionpb.Election.Observe': {'name': b'led'},
    'etcdserverpb.Auth.Authenticate': {'name': 'reader', 'password': 'reader-password'},
}


def least_caller(method):
    service = method.containing_service.full_name
    return next((caller for caller, methods in METHODS.items() if method.name in methods.get(service, '').split()), 'admin')


def basic(user, password=None):
    return [('authorization', 'Basic ' + base64.b64encode(f'{user}:{password or user + "-password"}'.encode()).decode())]


class AccessTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write_users(self, users):
        def digest(name):
            return 'sha256:salt:' + hashlib.sha256(f'salt{name}-password'.encode()).hexdigest()

        (self.directory / 'users').write_text(json.dumps({name: {'password': digest(name), 'may': may} for name, may in users.items()}))

    def start(self, **settings):
        self.write_users(USERS)
        self.cluster = self.enterContext(GrpcCluster(self.directory, PORT, 1, users_file='users', etcd_namespace='default', **settings))
        self.cluster.create(NODE)

    def api(self, user=None, **options):
        return self.enterContext(self.cluster.api(1, **{'metadata': basic(user) if user else (), **options}))

    def test_every_method_is_refused_without_its_grant(self):
        self.start()
        apis = {caller: self.api(caller) for caller in CALLERS}
        wait_until(lambda: failure(apis['admin'].namespaces.SetHistory, namespace='default')[0] == 'OK', 'the history is on')
        apis['admin'].etcd.Put(key=b'led/1')
        methods = [method for service in SERVICES.values() for method in service.methods]
        self.assertGreater(len(methods), 40)
        for method in methods:
            fields = dict(REQUESTS.get(method.full_name, {}))
            if 'namespace' in method.input_type.fields_by_name:
                fields['namespace'] = 'default'
            least = CALLERS.index(least_caller(method))
            for caller in CALLERS[:least + 1]:
                with self.subTest(method.full_name, caller=caller):
                    code, _, outcome = failure(getattr(Stub(apis[caller], method.containing_service.full_name), method.name), **fields)
                    if caller == CALLERS[least]:
                        self.assertNotIn(code, ('PERMISSION_DENIED', 'UNAUTHENTICATED', 'UNIMPLEMENTED', 'DEADLINE_EXCEEDED'))
                    elif caller is None:
                        is_etcd = method.full_name.startswith(('etcd', 'v3'))  # which has another code for "user name is empty"
                        self.assertEqual((code, outcome), ('INVALID_ARGUMENT' if is_etcd else 'UNAUTHENTICATED', 'not-applied'))
                    else:
                        self.assertEqual((code, outcome), ('PERMISSION_DENIED', 'not-applied'))
        reader = apis['reader']
        status = {caller: Stub(api, 'etcdserverpb.Maintenance').Status for caller, api in apis.items()}
        anonymous = status[None]()
        self.assertEqual([field.name for field, _ in anonymous.ListFields()],
                         ['header', 'version', 'dbSize', 'leader', 'dbSizeInUse', 'storageVersion', 'downgradeInfo'])
        self.assertEqual((anonymous.dbSize, anonymous.dbSizeInUse), (1, 1))
        self.assertEqual((failure(status['outsider'])[0], status['reader']().dbSize > 1), ('PERMISSION_DENIED', True))
        self.assertEqual(failure(Stub(self.api(metadata=[('token', 'old')]), 'etcdserverpb.Maintenance').Status)[0], 'UNAUTHENTICATED')
        self.assertEqual(failure(reader.kv.Txn, success=[{'get': {'key': b'k'}}])[0], 'OK')
        self.assertEqual(failure(reader.etcd.Txn, success=[{'request_range': {'key': b'k'}}])[0], 'OK')
        self.assertEqual([failure(reader.kv.Get, namespace=name)[0] for name in ('other', '*')], ['PERMISSION_DENIED', 'NOT_FOUND'])

    def test_passwords_and_a_reloaded_users_file(self):
        self.start()
        writer, reader = self.api('writer'), self.api('reader')
        wait_until(lambda: failure(writer.kv.Put, key=b'k')[0] == 'OK', 'a write succeeds')
        # The connection has logged in, but each call needs credentials of its own.
        for metadata in ((), basic('writer', 'wrong'), basic('nobody'), [('authorization', 'Basic ?')], [('authorization', 'Bearer a')]):
            writer.metadata = metadata
            self.assertEqual(failure(writer.kv.Get, key=b'k'), ('UNAUTHENTICATED', 'NOAUTH', 'not-applied'), metadata)
        watches = {name: self.api(name).kv.Watch() for name in ('reader', 'owner', 'admin')}
        for watch in watches.values():
            next(watch)
        self.assertEqual(failure(reader.kv.Get)[0], 'OK')
        self.write_users({'admin': USERS['admin'], 'reader': {'other': 'read'}})
        self.cluster.processes[1].send_signal(signal.SIGHUP)
        self.assertEqual([watches[name].code().name for name in ('reader', 'owner')], ['PERMISSION_DENIED', 'UNAUTHENTICATED'])
        self.assertEqual(failure(reader.kv.Get)[0], 'PERMISSION_DENIED')
        self.api('admin').kv.Put(key=b'later')
        self.assertEqual(next(response for response in watches['admin'] if response.events).events[0].kv.key, b'later')

    def reload_users(self, users):
        before = len(self.cluster.events(1, 'users.read'))
        self.write_users(users)
        self.cluster.processes[1].send_signal(signal.SIGHUP)
        wait_until(lambda: len(self.cluster.events(1, 'users.read')) > before, 'the users are reloaded')

    def test_a_reload_aborts_a_multi_only_if_its_commands_are_no_longer_allowed(self):
        self.start()
        wait_until(lambda: failure(self.api('writer').kv.Put, key=b'k')[0] == 'OK', 'a write succeeds')
        wait_until(lambda: any(event['version'] >= 3 for event in self.cluster.events(1, 'cluster.version')), 'scripts are available')
        get, put, script = ('GET', 'k'), ('SET', 'k', 1), ("return redis.call('GET', KEYS[1])", 1, 'k')
        transactions = {'empty': [], 'ping': [('PING',)], 'get': [get], 'script_ro': [('EVAL_RO', *script)], 'set': [put, get],
                        'rename': [('RENAME', 'k', 'k')], 'script': [('EVAL', *script)]}
        writes = {'set', 'rename', 'script'}
        for users, aborted in ((USERS, set()),
                               ({'writer': {'default': 'admin'}, 'new': {}}, set()),
                               ({'writer': {'*': 'write'}}, set()),
                               ({'writer': {'default': 'read'}}, writes),
                               ({'writer': {'other': 'admin'}}, writes | {'get', 'script_ro'}),
                               ({'reader': {}}, set(transactions))):
            with self.subTest(users):
                self.reload_users(USERS)
                clients = {name: self.enterContext(self.cluster.client(1)) for name in transactions}
                for name, commands in transactions.items():
                    replies = clients[name].pipeline([('AUTH', 'writer', 'writer-password'), ('MULTI',), *commands])
                    self.assertEqual(replies, ['OK', 'OK'] + ['QUEUED'] * len(commands))
                self.reload_users(users)
                self.reload_users(USERS)  # an aborted transaction stays aborted
                replies = {name: client('EXEC') for name, client in clients.items()}
                errors = {name: reply.split()[0] for name, reply in replies.items() if not isinstance(reply, list)}
                self.assertEqual(errors, dict.fromkeys(aborted, 'EXECABORT' if 'writer' in users else 'NOAUTH'))

    def test_a_reload_keeps_the_streams_and_tokens_of_unchanged_users(self):
        self.start()
        admin = self.api('admin')
        wait_until(lambda: failure(admin.namespaces.SetHistory, namespace='default')[0] == 'OK', 'the history is on')
        token = Stub(self.api(), 'etcdserverpb.Auth').Authenticate(name='reader', password='reader-password').token
        reader = self.api(metadata=[('token', token)])
        watches = [reader.kv.Watch(), Stub(reader, 'etcdserverpb.Watch').Watch(create_request={'key': b'k'})]
        for watch in watches:
            next(watch)
        for number, users in enumerate((USERS, {'admin': USERS['admin'], 'reader': {'*': 'read'}})):
            self.reload_users(users)
            admin.kv.Put(key=b'k', value=b'%d' % number)
            self.assertEqual(reader.kv.Get(key=b'k').kv.value, b'%d' % number)
            for watch in watches:
                self.assertEqual(next(response for response in watch if response.events).events[0].kv.value, b'%d' % number)

    def test_a_reload_ends_the_waiting_calls_that_are_no_longer_allowed(self):
        self.start()
        admin, writer = self.api('admin'), self.api('writer')
        wait_until(lambda: failure(admin.namespaces.SetHistory, namespace='default')[0] == 'OK', 'the history is on')
        admin.etcd.Put(key=b'q/holder')
        allowed = Stub(admin, 'v3lockpb.Lock').Lock(future=True, name=b'q')
        locks, elections = Stub(writer, 'v3lockpb.Lock'), Stub(writer, 'v3electionpb.Election')

        def contenders():
            return admin.etcd.Range(key=b'q/', range_end=b'q0').count

        for users, code, may_read in (({}, 'UNAUTHENTICATED', False), ({'writer': {}}, 'PERMISSION_DENIED', False),
                                      ({'writer': {'default': 'read'}}, 'PERMISSION_DENIED', True)):
            with self.subTest(users):
                self.reload_users(USERS)
                calls = [method(future=True, name=b'q') for method in (locks.Lock, elections.Campaign)]
                observer = elections.Observe(name=b'q')
                next(observer)
                wait_until(lambda: contenders() == 4, 'the calls wait')
                self.reload_users({'admin': USERS['admin'], **users})
                self.assertEqual([call.code().name for call in calls], [code] * 2)
                wait_until(lambda: contenders() == 2, 'their keys are deleted')
                admin.etcd.Put(key=b'q/holder', value=b'new')
                self.assertEqual(next(observer).kv.value if may_read else observer.code().name, b'new' if may_read else code)
        admin.etcd.DeleteRange(key=b'q/holder')
        self.assertEqual(allowed.code().name, 'OK')

    def issue(self, name, authority, common_name=None):
        """Writes NAME.key and NAME.crt. Without an authority it is one itself."""
        signed = ['-CA', f'{authority}.crt', '-CAkey', f'{authority}.key', '-addext', 'basicConstraints=CA:FALSE',
                  '-addext', 'subjectAltName=IP:127.0.0.1'] if authority else []
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-subj',
                        f'/CN={common_name or name}', '-keyout', f'{name}.key', '-out', f'{name}.crt', *signed],
                       cwd=self.directory, check=True, capture_output=True)

    def tls(self, name=None):
        own = [(self.directory / f'{name}.{kind}').read_bytes() for kind in ('key', 'crt')] if name else []
        return grpc.ssl_channel_credentials((self.directory / 'ca.crt').read_bytes(), *own)

    def test_tls_with_alpn(self):
        self.issue('ca', None)
        self.issue('node', 'ca')
        self.start(client_certificate='node.crt', client_key='node.key')
        context = ssl.create_default_context(cafile=self.directory / 'ca.crt')
        for offered, chosen in ((['h2', 'http/1.1'], 'h2'), (['http/1.1'], 'http/1.1')):
            context.set_alpn_protocols(offered)
            with context.wrap_socket(socket.create_connection(('127.0.0.1', PORT + 31)), server_hostname='127.0.0.1') as connection:
                self.assertEqual(connection.selected_alpn_protocol(), chosen)
        writer, value = self.api('writer', tls=self.tls()), bytes(range(256)) * 4096
        wait_until(lambda: failure(writer.kv.Put, key=b'k', value=value)[0] == 'OK', 'a write succeeds')
        self.assertEqual(writer.kv.Get(key=b'k').kv.value, value)
        self.assertEqual(failure(self.api(tls=self.tls()).kv.Get)[0], 'UNAUTHENTICATED')
        self.assertEqual(failure(self.api('writer').kv.Get)[0], 'UNAVAILABLE')

    def test_a_client_certificate_names_the_user(self):
        for certificate in (('ca', None), ('other-ca', None), ('node', 'ca'), ('reader', 'ca'), ('nobody', 'ca'),
                            ('forged', 'other-ca', 'admin')):
            self.issue(*certificate)
        self.start(client_certificate='node.crt', client_key='node.key', client_authority='ca.crt')
        reader = self.api(tls=self.tls('reader'))
        wait_until(lambda: failure(reader.kv.Get)[0] == 'OK', 'a read succeeds')
        self.assertEqual(failure(reader.kv.Put)[0], 'PERMISSION_DENIED')
        self.assertEqual(failure(self.api('writer', tls=self.tls('reader')).kv.Put)[0], 'OK')
        self.assertEqual(failure(self.api(tls=self.tls('nobody')).kv.Get)[0], 'UNAUTHENTICATED')
        for name in ('forged', None):
            self.assertEqual(failure(self.api('admin', tls=self.tls(name)).kv.Get)[0], 'UNAVAILABLE', name)


if __name__ == '__main__':
    main()
