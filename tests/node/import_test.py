#!/usr/bin/python3
"""Runs `quorate import etcd` against a real etcd, and compares both stores through etcd's API.

usage: import_test.py QUORATE QUORATE_NODE [CLASS]      meson.build runs each class as a test of its own
"""
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import random
import re
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest

from admin_api import alarms, wait_until_ready
from common import wait_until
from etcd_cluster import NAMESPACE, READER_PASSWORD, ROOT_PASSWORD, Etcd
from grpc_client import Api, GrpcCluster, Stub, failure
from grpc_main import main

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
ETCD_PORT, QUORATE_PORT, PROXY_PORT, CLOSED_PORT = 19600, 19700, 19800, 19801
ETCD_FLAGS = ['--heartbeat-interval=10', '--election-timeout=100', '--max-txn-ops=1000']
EVERYTHING = {'key': b'\0', 'range_end': b'\0'}
KEYS, VALUE_BYTES = 2000, 1000
HOUR = 3600
REFUSED, USAGE, NO_ANSWER, INTERRUPTED = 1, 64, 69, 130


def key_of(number):
    return b'key/%05d' % number


def rows_of(api, revision=0):
    return {row.key: (row.create_revision, row.mod_revision, row.version, row.lease, row.value)
            for row in api.etcd.Range(**EVERYTHING, revision=revision).kvs}


def leases_of(api):
    replies = (api.etcd_leases.LeaseTimeToLive(ID=lease.ID, keys=True) for lease in api.etcd_leases.LeaseLeases().leases)
    return {reply.ID: (reply.grantedTTL, sorted(reply.keys)) for reply in replies}


def revision_of(api):
    return api.etcd.Range(key=b'absent').header.revision


def first_change(api, revision):
    """The first response that has events or ends a watch of all keys from `revision`."""
    responses = Stub(api, 'etcdserverpb.Watch').Watch(create_request={**EVERYTHING, 'start_revision': revision})
    try:
        return next(response for response in responses if response.events or response.canceled)
    finally:
        responses.cancel()


class PausingProxy:
    """Forwards one connection to etcd, and holds etcd's responses after half of the data until `resumed` is set."""

    def __init__(self):
        self.listener = socket.create_server(('127.0.0.1', PROXY_PORT))
        self.paused, self.resumed = threading.Event(), threading.Event()

    def serve(self, port):
        with self.listener, self.listener.accept()[0] as client, socket.create_connection(('127.0.0.1', port)) as server:
            self.listener.close()
            for connection in (client, server):
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.forward, args=[server, client], daemon=True).start()
            self.forward(client, server)

    def forward(self, source, target):
        left = KEYS * VALUE_BYTES // 2
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                left -= len(data)
                if left < 0:
                    self.paused.set()
                    self.resumed.wait()
                target.sendall(data)


class ImportTestCase(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.log = self.directory / 'import.log'

    def start_etcd(self, **options):
        self.etcd = self.enterContext(Etcd(ETCD_PORT, ETCD_FLAGS, size=1, **options))
        self.source = self.enterContext(Api(self.etcd.endpoints[1]))

    def restart_etcd(self):
        self.etcd.kill(1)
        self.etcd.start(1)
        self.etcd.wait_for(1)
        self.source = self.enterContext(Api(self.etcd.endpoints[1]))

    def start_quorate(self, size=1):
        self.cluster = self.enterContext(GrpcCluster(self.directory, QUORATE_PORT, size, etcd_namespace=NAMESPACE))
        self.cluster.create(NODE)
        wait_until_ready(self.cluster, *self.cluster.ids)
        self.target = self.enterContext(self.cluster.api(size))

    def start_both(self, size=1):
        self.start_etcd()
        self.start_quorate(size)

    def fill(self):
        for first in range(0, KEYS, 500):
            self.source.etcd.Txn(success=[{'request_put': {'key': key_of(number), 'value': random.randbytes(VALUE_BYTES)}}
                                          for number in range(first, first + 500)])

    def start(self, *words, source=None, stdin=subprocess.DEVNULL, environment=None):
        with open(self.log, 'wb') as log:
            process = self.enterContext(subprocess.Popen(
                [QUORATE, 'import', 'etcd', '--from', source or self.etcd.endpoints[1], '--ns', NAMESPACE, '--at',
                 self.cluster.place(1), *words],
                text=True, stdin=stdin, stdout=subprocess.PIPE, stderr=log, env={**os.environ, **(environment or {})}))
        self.addCleanup(process.kill)
        return process

    def finish(self, process, code=0):
        """The standard output after a success, otherwise the messages."""
        self.assertEqual(process.wait(120), code, self.log.read_text())
        return self.log.read_text() if code else process.stdout.read()

    def run_import(self, *words, code=0, **options):
        return self.finish(self.start(*words, **options), code)

    def wait_for(self, process, holds, what):
        wait_until(lambda: process.poll() is not None or holds(), what)
        self.assertIsNone(process.poll(), self.log.read_text())

    def follow(self, *words, **options):
        process = self.start('--follow', *words, **options)
        self.wait_for(process, lambda: 'following etcd' in self.log.read_text(), 'the import follows etcd')
        return process

    def pause_during_the_copy(self):
        self.proxy = PausingProxy()
        self.addCleanup(self.proxy.resumed.set)
        threading.Thread(target=self.proxy.serve, args=[int(self.etcd.endpoints[1].split(':')[1])], daemon=True).start()
        process = self.start(source=f'127.0.0.1:{PROXY_PORT}')
        self.wait_for(process, self.proxy.paused.is_set, 'the import has read half of the keys')
        return process

    def assert_copied(self):
        wait_until(lambda: failure(self.target.etcd.Range, key=b'absent')[0] == 'OK', 'the namespace is served')
        expected, copied = rows_of(self.source), rows_of(self.target)
        self.assertEqual([key for key in sorted({*expected, *copied}) if expected.get(key) != copied.get(key)], [])
        # A lease that etcd revoked during the import expires just after it.
        wait_until(lambda: leases_of(self.target).keys() <= leases_of(self.source).keys(), 'revoked leases have ended')
        self.assertEqual(leases_of(self.target), leases_of(self.source))
        self.assertGreaterEqual(revision_of(self.target), revision_of(self.source))
        self.assertLess(revision_of(self.target), 10 ** 14)

    def assert_not_served(self):
        for method, fields in ((self.target.etcd.Range, {'serializable': True}), (self.target.etcd.Put, {})):
            self.assertNotEqual(failure(method, key=key_of(0), **fields)[0], 'OK')

    def namespaces(self):
        with self.cluster.client(1) as client:
            return [space[space.index(b'name') + 1].decode() for space in client.retry('NS.LIST')]


class CopyTest(ImportTestCase):
    def test_revisions_leases_and_unusual_rows_are_kept(self):
        self.start_both(size=3)
        kv, leases = self.source.etcd, self.source.etcd_leases
        for lease in (1, 2**63 - 1, -5):
            leases.LeaseGrant(ID=lease, TTL=HOUR)
            kv.Put(key=b'leased/%d' % lease, lease=lease)
        leases.LeaseGrant(ID=77, TTL=2 * HOUR)  # without keys
        self.fill()
        for key in (b'\0', b'\0\0', b'a\r\n b', b'\xff\xff', bytes(range(256)), b'long' * 250):
            kv.Put(key=key, value=key)
        for number in range(3):
            kv.Put(key=b'large/%d' % number, value=random.randbytes(1_500_000))
            kv.Put(key=b'rewritten', value=b'%d' % number)
        kv.DeleteRange(key=key_of(10), range_end=key_of(20))
        kv.Put(key=key_of(10), value=b'created again')
        kv.Compact(revision=kv.DeleteRange(key=key_of(0)).header.revision)  # no row has the latest revision
        wait_until(lambda: leases.LeaseTimeToLive(ID=1).TTL <= HOUR - 3, 'the lease has aged')
        before, last = leases.LeaseTimeToLive(ID=1).TTL, revision_of(self.source)

        summary = json.loads(self.run_import('--json'))

        self.assert_copied()
        self.assertEqual(summary, {'namespace': NAMESPACE, 'keys': len(rows_of(self.source)), 'leases': 4, 'etcd_revision': last,
                                   'revision': revision_of(self.target)})
        remaining = self.target.etcd_leases.LeaseTimeToLive(ID=1).TTL
        self.assertLessEqual(remaining, before + 1)
        self.assertGreaterEqual(remaining, leases.LeaseTimeToLive(ID=1).TTL - 1)

        _, modified, version, _, _ = rows_of(self.source)[b'rewritten']
        guarded = self.target.etcd.Txn(compare=[{'key': b'rewritten', 'target': 'MOD', 'mod_revision': modified}],
                                       success=[{'request_put': {'key': b'rewritten'}}])
        self.assertTrue(guarded.succeeded)
        self.assertGreater(guarded.header.revision, summary['revision'])
        event, = first_change(self.target, summary['revision'] + 1).events
        self.assertEqual((event.kv.key, event.kv.version), (b'rewritten', version + 1))
        for revision in (1, last - 1, last):
            self.assertGreater(first_change(self.target, revision).compact_revision, revision)
        self.assertEqual(failure(self.target.etcd.Range, key=b'rewritten', revision=last - 1)[0], 'OUT_OF_RANGE')
        self.target.etcd_leases.LeaseRevoke(ID=1)
        self.assertEqual(self.target.etcd.Range(key=b'leased/1').count, 0)

    def test_an_empty_etcd_is_imported_and_a_namespace_with_keys_is_refused(self):
        self.start_both()
        self.assertIn('imported 0 keys and 0 leases', self.run_import())
        self.assert_copied()
        self.target.etcd.Put(key=b'own', value=b'kept')
        rows = rows_of(self.target)
        self.source.etcd.Put(key=b'other')
        self.assertIn('already holds 1 key;', self.run_import(code=REFUSED))
        self.assertEqual(rows_of(self.target), rows)

    def test_the_revision_of_an_emptied_namespace_does_not_fall(self):
        self.start_both()
        self.cluster.add_namespace(NAMESPACE, history=True)
        for _ in range(20):
            self.target.etcd.Put(key=b'own')
        last = self.target.etcd.DeleteRange(key=b'own').header.revision
        self.source.etcd.Put(key=b'key')
        self.run_import()
        self.assert_copied()
        self.assertGreater(self.target.etcd.Put(key=b'own').header.revision, last)
        self.assertGreater(first_change(self.target, last).compact_revision, last)

    def test_changes_during_the_copy_are_included(self):
        self.start_both()
        kv, leases = self.source.etcd, self.source.etcd_leases
        self.fill()
        for lease, number in ((1, 1), (2, KEYS - 1)):
            leases.LeaseGrant(ID=lease, TTL=HOUR)
            kv.Put(key=key_of(number), lease=lease)
        process = self.pause_during_the_copy()
        self.assert_not_served()
        for lease in (3, 4):
            leases.LeaseGrant(ID=lease, TTL=HOUR)
        for first in (10, KEYS // 2, KEYS - 300):  # copied, in flight, and not yet read
            kv.Put(key=key_of(first), value=b'changed', lease=3)
            kv.Put(key=key_of(first) + b'/new', lease=4)
            kv.DeleteRange(key=key_of(first + 1), range_end=key_of(first + 200))
            kv.Put(key=key_of(first + 1), value=b'created again')
        for lease in (1, 2, 4):
            leases.LeaseRevoke(ID=lease)
        self.proxy.resumed.set()
        self.finish(process)
        self.assert_copied()


class FollowTest(ImportTestCase):
    def test_enter_cuts_over_once_the_writes_have_ended(self):
        self.start_both()
        self.fill()
        kv, leases = self.source.etcd, self.source.etcd_leases
        for lease in (1, 2):
            leases.LeaseGrant(ID=lease, TTL=HOUR)
            kv.Put(key=b'leased/%d' % lease, lease=lease)
        process = self.follow(stdin=subprocess.PIPE)
        self.assert_not_served()
        for lease in (1, 2):
            leases.LeaseRevoke(ID=lease)
        leases.LeaseGrant(ID=2, TTL=2 * HOUR)  # another lease with the same ID
        kv.Put(key=b'leased/again', lease=2)
        for _ in range(100):
            kv.Put(key=key_of(random.randrange(KEYS)), value=b'changed')
            kv.DeleteRange(key=key_of(random.randrange(KEYS)))
        # One revision that etcd sends in several fragments.
        kv.Txn(success=[{'request_put': {'key': b'wide/%03d' % number + b'.' * 500, 'value': b'v' * 1000}} for number in range(900)])
        kv.DeleteRange(key=key_of(KEYS // 2), range_end=key_of(KEYS))
        print(file=process.stdin, flush=True)
        self.assertIn(f"as of etcd's revision {revision_of(self.source)};", self.finish(process))
        self.assert_copied()

    def test_sigusr1_cuts_over_after_a_restart_of_etcd(self):
        self.start_both()
        self.source.etcd.Put(key=b'before')
        process = self.follow(source=f'127.0.0.1:{CLOSED_PORT},http://{self.etcd.endpoints[1]}')
        process.send_signal(signal.SIGSTOP)  # so that the next writes reach it only through a new watch
        self.restart_etcd()
        self.source.etcd.Put(key=b'after')
        self.source.etcd.DeleteRange(key=b'before')
        process.send_signal(signal.SIGCONT)
        process.send_signal(signal.SIGUSR1)
        self.finish(process)
        self.assert_copied()

    def test_a_silent_member_is_reported_as_lag_and_left_for_another(self):
        self.etcd = self.enterContext(Etcd(ETCD_PORT))
        leader = self.etcd.leader()
        silent = leader % 3 + 1
        self.source = self.enterContext(Api(self.etcd.endpoints[leader]))
        self.start_quorate()
        process = self.follow(source=f'{self.etcd.endpoints[silent]},{self.etcd.endpoints[leader]}')
        self.etcd.processes[silent].send_signal(signal.SIGSTOP)
        revision = self.source.etcd.Put(key=b'unseen').header.revision

        def since_the_silence():
            return self.log.read_text().partition('waiting for a reply from etcd')[2]

        self.wait_for(process, lambda: 'ready for the cut-over' in since_the_silence(), 'the import has caught up')
        self.assertRegex(self.log.read_text(), r'lag up to [1-9]\d*\.\d s')
        ready = next(line for line in since_the_silence().splitlines() if 'ready for' in line)
        self.assertIn(f'copied revision {revision} of {revision};', ready)
        process.send_signal(signal.SIGUSR1)
        self.finish(process)
        self.assert_copied()

    def test_changes_that_etcd_has_compacted_fail_the_import(self):
        self.start_both()
        process = self.follow()
        process.send_signal(signal.SIGSTOP)
        self.restart_etcd()
        self.source.etcd.Put(key=b'missed')
        self.source.etcd.Compact(revision=self.source.etcd.Put(key=b'missed').header.revision)
        process.send_signal(signal.SIGCONT)
        self.assertRegex(self.finish(process, REFUSED), 'etcd has compacted .* nothing was imported')
        self.assertEqual(self.namespaces(), ['default'])


class LoadTest(ImportTestCase):
    @contextlib.contextmanager
    def repeating(self, action, threads):
        """Calls `action` with rising numbers."""
        stop, numbers = threading.Event(), itertools.count(1)

        def repeat():
            while not stop.is_set():
                action(next(numbers))

        with concurrent.futures.ThreadPoolExecutor(threads) as pool:
            running = [pool.submit(repeat) for _ in range(threads)]
            try:
                yield
            finally:
                stop.set()
        for thread in running:
            thread.result()

    def test_a_move_under_load_loses_no_key_and_does_not_wait_for_leases_to_end(self):
        self.start_both()
        self.fill()
        kv, leases = self.source.etcd, self.source.etcd_leases
        lasting = []

        def write(number):
            """Of the leases, a third are revoked, and a third outlive the test."""
            leases.LeaseGrant(ID=number, TTL=HOUR if number % 3 else 2)
            kv.Txn(success=[{'request_put': {'key': b'leased/%d' % number, 'lease': number if number % 3 else 0}},
                            {'request_put': {'key': key_of(number % KEYS), 'value': b'%d' % number}},
                            {'request_delete_range': {'key': key_of((number + 7) % KEYS)}}])
            failure(kv.Put, key=b'brief/%d' % number, lease=number)  # the lease may have expired
            if number % 3 == 1:
                leases.LeaseRevoke(ID=number)
            elif number % 3 == 2:
                lasting.append(number)

        def end_a_lease(_):
            leases.LeaseRevoke(ID=lasting.pop())  # as etcd does when it expires
            time.sleep(0.1)

        with self.repeating(write, threads=16):
            process = self.follow('--json')
            self.wait_for(process, lambda: len(lasting) > 600, 'there are enough leases to prune')
        self.assertIn('stop its clients now', self.log.read_text())
        with self.repeating(end_a_lease, threads=1):
            process.send_signal(signal.SIGUSR1)
            summary = json.loads(self.finish(process))

        wait_until(lambda: failure(self.target.etcd.Range, key=b'absent')[0] == 'OK', 'the namespace is served')
        copied, at_cut_over = rows_of(self.target), rows_of(self.source, summary['etcd_revision'])
        self.assertEqual(copied.items() - at_cut_over.items(), set())
        self.assertEqual([key for key, row in at_cut_over.items() - copied.items() if row[3] == 0 or row[3] in lasting], [])
        for lease in lasting[:20]:
            own, later = (api.etcd_leases.LeaseTimeToLive(ID=lease).TTL for api in (self.target, self.source))
            self.assertTrue(later - 1 <= own < HOUR, (own, later))


class InterruptionTest(ImportTestCase):
    def setUp(self):
        super().setUp()
        self.start_both()
        self.fill()
        self.source.etcd_leases.LeaseGrant(ID=1, TTL=HOUR)
        self.source.etcd.Put(key=key_of(1), lease=1)

    def test_a_killed_import_is_not_served_and_can_be_run_again(self):
        process = self.pause_during_the_copy()
        process.kill()
        process.wait()
        self.assert_not_served()
        wait_until(lambda: 'restore_incomplete' in alarms(self.cluster, 1), 'the node reports the incomplete import')
        self.source.etcd.DeleteRange(key=key_of(2))
        self.source.etcd_leases.LeaseRevoke(ID=1)
        self.run_import()
        self.assert_copied()
        wait_until(lambda: 'restore_incomplete' not in alarms(self.cluster, 1), 'the alarm has ended')

    def test_ctrl_c_undoes_the_import(self):
        process = self.pause_during_the_copy()
        process.send_signal(signal.SIGINT)
        self.assertIn('nothing was imported', self.finish(process, INTERRUPTED))
        self.assertEqual(self.namespaces(), ['default'])

        self.cluster.add_namespace(NAMESPACE, history=True)
        process = self.follow()
        process.send_signal(signal.SIGINT)
        self.assertIn('nothing was imported', self.finish(process, INTERRUPTED))
        self.assertEqual((rows_of(self.target), leases_of(self.target)), ({}, {}))
        self.run_import()
        self.assert_copied()


class AccessTest(ImportTestCase):
    def test_client_certificates(self):
        self.start_etcd(tls=True)
        self.start_quorate()
        self.etcd.etcdctl('put', 'key', 'value')
        authority, *identity = (['--from-' + flag, self.etcd.directory / name]
                                for flag, name in (('cacert', 'ca.crt'), ('cert', 'root.crt'), ('key', 'root.key')))
        identity = sum(identity, [])
        self.assertIn('--from-cacert', self.run_import(code=NO_ANSWER))
        self.run_import(*authority, code=NO_ANSWER)
        self.assertIn('certificate', self.run_import(*identity, code=NO_ANSWER))  # the system's CAs have not signed etcd's
        self.assertEqual(self.namespaces(), ['default'])
        self.run_import(*authority, *identity, source=f'https://{self.etcd.endpoints[1]}')
        self.assertEqual(self.target.etcd.Range(key=b'key').kvs[0].value, b'value')

    def calls_of_etcd(self):
        """How often each method was called. Requires: etcd uses TLS."""
        tls = [word for flag in self.etcd.tls_flags('root') for word in flag.split('=', 1)]
        page = subprocess.check_output(['curl', '--disable', '--silent', '--noproxy', '*', *tls,
                                        f'https://{self.etcd.endpoints[1]}/metrics'], text=True)
        return dict(re.findall(r'^grpc_server_started_total\{grpc_method="(\w+)",grpc_service="etcd.* (\d+)$', page, re.MULTILINE))

    def test_a_certificate_user_that_may_only_read(self):
        self.etcd = self.enterContext(Etcd(ETCD_PORT, [*ETCD_FLAGS, '--bcrypt-cost=4'], size=1, users=True, tls=True))
        self.start_quorate()
        lease = self.etcd.etcdctl('lease', 'grant', HOUR).split()[1]
        self.etcd.etcdctl('put', 'before', 'value', f'--lease={lease}')
        reader = [word for flag in self.etcd.tls_flags('reader') for word in flag.replace('--', '--from-', 1).split('=', 1)]
        self.assertIn('permission denied', self.run_import(*reader, code=REFUSED))  # it may not read the key \0
        self.etcd.etcdctl('role', 'grant-permission', 'reader', '--prefix', 'read', '')
        before = self.calls_of_etcd()
        process = self.follow(*reader)
        self.etcd.etcdctl('put', 'after', 'value')
        process.send_signal(signal.SIGUSR1)
        self.finish(process)
        self.assertEqual(list(rows_of(self.target)), [b'after', b'before'])
        self.assertEqual(leases_of(self.target), {int(lease, 16): (HOUR, [b'before'])})
        # etcd 3.4 allows Status to any user, and 3.5.30 only to root. The Put is this test's.
        called = {method for method, count in self.calls_of_etcd().items() if count != before.get(method)}
        self.assertEqual(called, {'Put', 'Range', 'Watch', 'LeaseLeases', 'LeaseTimeToLive'})

    def test_login(self):
        self.etcd = self.enterContext(Etcd(ETCD_PORT, [*ETCD_FLAGS, '--bcrypt-cost=4'], size=1, users=True))
        self.start_quorate()
        root = f'--user=root:{ROOT_PASSWORD}'
        self.etcd.etcdctl(root, 'put', 'before', 'value')
        self.assertIn('use --from-user', self.run_import(code=REFUSED))
        self.assertIn('authentication failed', self.run_import('--from-user', 'root', code=REFUSED, environment={'ETCDCTL_PASSWORD': 'x'}))
        self.assertIn('permission denied',  # it may not read the key \0
                      self.run_import('--from-user', 'reader', code=REFUSED, environment={'ETCDCTL_PASSWORD': READER_PASSWORD}))
        (self.directory / 'password').write_text(ROOT_PASSWORD + '\n')
        process = self.follow('--from-user', 'root', '--from-password-file', self.directory / 'password')
        self.restart_etcd()
        self.etcd.etcdctl(root, 'put', 'after', 'value')
        process.send_signal(signal.SIGUSR1)
        self.finish(process)
        self.assertEqual(list(rows_of(self.target)), [b'after', b'before'])

    def test_it_logs_in_again_when_the_users_change(self):
        subprocess.run('openssl ecparam -name prime256v1 -genkey -noout -out key && openssl ec -in key -pubout -out public', shell=True,
                       cwd=self.directory, check=True, capture_output=True)
        tokens = f'--auth-token=jwt,pub-key={self.directory}/public,priv-key={self.directory}/key,sign-method=ES256'
        self.etcd = self.enterContext(Etcd(ETCD_PORT, [*ETCD_FLAGS, '--bcrypt-cost=4', tokens], size=1, users=True))
        self.start_quorate()
        root = f'--user=root:{ROOT_PASSWORD}'
        process = self.follow('--from-user', 'root', environment={'ETCDCTL_PASSWORD': ROOT_PASSWORD})
        for name in ('first', 'second'):
            self.etcd.etcdctl(root, 'user', 'add', f'{name}:password')
            self.etcd.etcdctl(root, 'put', name, 'value')
        process.send_signal(signal.SIGUSR1)
        self.finish(process)
        self.assertEqual(list(rows_of(self.target)), [b'first', b'second'])

    def test_wrong_addresses_and_usage(self):
        self.start_quorate()
        closed = f'127.0.0.1:{CLOSED_PORT}'
        self.assertIn(closed, self.run_import(source=closed, code=NO_ANSWER))
        self.assertIn(self.cluster.place(1), self.run_import(source=self.cluster.place(1), code=NO_ANSWER))  # not gRPC
        valid = f'etcd --from {closed} --ns etcd'
        for words, message in (('etcd --ns etcd', '--from HOST:PORT is required'),
                               (f'etcd --from {closed}', '--ns NAME is required'),
                               (f'consul --from {closed} --ns etcd', 'only `import etcd`'),
                               ('etcd --from 127.0.0.1:port --ns etcd', 'expected HOST:PORT'),
                               (f'{valid} --from-cert absent', 'must be given together'),
                               (f'{valid} --from-cacert absent', 'absent'),
                               (f'{valid} --from-password-file absent', 'cannot read a password'),
                               (f'{valid} --folow', '--folow')):
            with self.subTest(words):
                done = subprocess.run([QUORATE, 'import', *words.split(), '--at', self.cluster.place(1)], cwd=self.directory,
                                      text=True, capture_output=True, check=False)
                self.assertEqual(done.returncode, USAGE, done.stderr)
                self.assertIn(message, done.stderr)
        self.assertEqual(self.namespaces(), ['default'])


if __name__ == '__main__':
    main()
