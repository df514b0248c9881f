#!/usr/bin/python3
"""Unmodified etcd clients against three nodes: etcdctl, python3-etcd3 and npm's etcd3.

usage: etcd_clients_test.py QUORATE_NODE|etcd NODE_MODULES
"""
import json
import pathlib
import queue
import signal
import subprocess
import sys
import threading
import unittest

import etcd3

from common import wait_until
from etcd_cluster import READER_PASSWORD, ROOT_PASSWORD, cluster_of, encoded, post
from grpc_main import main

SERVER, MODULES = sys.argv.pop(1), sys.argv.pop(1)
WITH_ETCD3 = pathlib.Path(__file__).parent / 'clients' / 'with_etcd3.mjs'
HELD_TTL = 8  # seconds; clients renew after a third of it


class Background:
    """A client process whose output is collected line by line."""

    def __init__(self, command):
        self.process = subprocess.Popen(command, text=True, stdout=subprocess.PIPE)
        self.lines = []
        self.reader = threading.Thread(target=lambda: self.lines.extend(line.rstrip('\n') for line in self.process.stdout))
        self.reader.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.reader.join()
        self.process.stdout.close()

    def wait_for(self, text):
        try:
            wait_until(lambda: any(text in line for line in self.lines), f'{self.process.args} prints {text}')
        except AssertionError as error:
            raise AssertionError(f'{error}; its last lines: {self.lines[-6:]}') from None


class ClientTestCase(unittest.TestCase):
    options = {'port': 17100}

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(cluster_of(SERVER, **cls.options))
        cls.etcdctl = cls.cluster.etcdctl

    def failure_of(self, *words):
        done = subprocess.run(self.cluster.etcdctl_command(*words), text=True, capture_output=True, timeout=120, check=False)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        return done.stdout + done.stderr

    def background(self, *words):
        return self.enterContext(Background(self.cluster.etcdctl_command(*words)))

    def python_client(self, node, **options):
        # Never closed: its watch thread would then fail with a traceback.
        return etcd3.client(*self.cluster.endpoints[node].split(':'), timeout=30, grpc_options=[('grpc.enable_http_proxy', 0)], **options)

    def npm_command(self, *words):
        return ['node', WITH_ETCD3, MODULES, ','.join(self.cluster.endpoints.values()), *map(str, words)]


class ClientsTest(ClientTestCase):
    def put(self, key, value):
        """Returns the revision."""
        return json.loads(self.etcdctl('put', key, value, '-w', 'json'))['header']['revision']

    def keys(self, prefix):
        return self.etcdctl('get', '--prefix', '--keys-only', prefix).split()

    def grant(self, ttl):
        return self.etcdctl('lease', 'grant', ttl).split()[1]

    def test_etcdctl_put_get_del(self):
        first = self.put('kv/a', 1)
        self.assertEqual(self.etcdctl('put', 'kv/a', 2, '--prev-kv').split(), ['OK', 'kv/a', '1'])
        self.put('kv/b', 3)
        for node in self.cluster.ids:
            self.assertEqual(self.etcdctl('get', '--prefix', 'kv/', nodes=[node]).split(), ['kv/a', '2', 'kv/b', '3'])
        self.assertEqual(self.etcdctl('get', 'kv/a', '--rev', first).split(), ['kv/a', '1'])
        self.assertEqual(self.etcdctl('get', '--prefix', 'kv/', '--order=DESCEND', '--limit=1').split(), ['kv/b', '3'])
        self.assertEqual(self.etcdctl('del', '--prefix', 'kv/').split(), ['2'])
        self.assertEqual(self.keys('kv/'), [])

    def test_etcdctl_txn(self):
        self.put('txn', 'old')
        script = 'value("txn") = "old"\n\nput txn new\n\nget txn\n\n'
        self.assertEqual(self.etcdctl('txn', stdin=script).split(), ['SUCCESS', 'OK'])
        self.assertEqual(self.etcdctl('txn', stdin=script).split(), ['FAILURE', 'txn', 'new'])

    def test_etcdctl_watch_and_compaction(self):
        first, second = self.put('watched', 'one'), self.put('watched', 'two')
        watch = self.background('watch', 'watched', '--rev', first)
        watch.wait_for('two')
        self.etcdctl('del', 'watched')
        wait_until(lambda: len(watch.lines) >= 9, 'the watch has printed three events')
        self.assertEqual(watch.lines, ['PUT', 'watched', 'one', 'PUT', 'watched', 'two', 'DELETE', 'watched', ''])

        self.assertIn(f'compacted revision {second}', self.etcdctl('compaction', second))
        self.assertEqual(self.etcdctl('get', 'watched', '--rev', second).split(), ['watched', 'two'])
        self.assertIn('required revision has been compacted', self.failure_of('get', 'watched', '--rev', first))
        self.cluster.wait_for(*self.cluster.ids)
        self.assertIn('required revision has been compacted', self.failure_of('watch', 'watched', '--rev', first))

    def test_etcdctl_lease(self):
        lease = self.grant(600)
        self.etcdctl('put', 'leased', 1, '--lease', lease)
        self.assertRegex(self.etcdctl('lease', 'timetolive', lease, '--keys'), r'TTL\(600s\), remaining\(\d+s\), attached keys\(\[leased]')
        self.assertIn(lease, self.etcdctl('lease', 'list', nodes=[self.cluster.leader()]).split())
        self.assertIn('keepalived with TTL(600)', self.etcdctl('lease', 'keep-alive', '--once', lease))
        self.assertIn('revoked', self.etcdctl('lease', 'revoke', lease))
        self.assertEqual(self.keys('leased'), [])
        self.assertIn('requested lease not found', self.failure_of('put', 'leased', 1, '--lease', lease))

    def test_etcdctl_lock_and_elect(self):
        for name, words in (('mutex', ['lock', 'mutex']), ('election', ['elect', 'election', 'proposal'])):
            with self.subTest(words[0]):
                holder = self.background(*words)
                holder.wait_for(f'{name}/')
                waiter = self.background(*words)
                wait_until(lambda: len(self.keys(f'{name}/')) == 2, 'the second client waits')
                self.assertEqual(waiter.lines, [])
                holder.process.send_signal(signal.SIGINT)
                waiter.wait_for(f'{name}/')
                self.assertEqual(self.keys(f'{name}/'), waiter.lines[:1])
        self.background('elect', '--listen', 'election').wait_for('proposal')

    def test_etcdctl_cluster_commands(self):
        self.assertEqual(self.etcdctl('endpoint', 'health', '--cluster').count('is healthy'), 3)
        self.assertEqual(self.etcdctl('alarm', 'list'), '')
        members = json.loads(self.etcdctl('member', 'list', '-w', 'json'))['members']
        ids = {member['clientURLs'][0]: member['ID'] for member in members}
        statuses = json.loads(self.etcdctl('endpoint', 'status', '-w', 'json'))
        self.assertEqual({f'http://{one["Endpoint"]}': one['Status']['header']['member_id'] for one in statuses}, ids)
        self.assertEqual(len(set(ids.values())), 3)
        for one in statuses:
            self.assertIn(one['Status']['leader'], ids.values())
            self.assertRegex(one['Status']['version'], r'^3\.\d+\.\d+$')

    def test_python_etcd3(self):
        client = self.python_client(self.cluster.leader() % 3 + 1)
        revision = client.put('py/a', '1').header.revision
        value, row = client.get('py/a')
        self.assertEqual((value, row.version, row.create_revision, row.mod_revision), (b'1', 1, revision, revision))
        self.assertEqual([client.replace('py/a', '1', '2') for _ in range(2)], [True, False])
        self.assertEqual([client.put_if_not_exists('py/b', '3') for _ in range(2)], [True, False])
        self.assertEqual([value for value, _ in client.get_prefix('py/', sort_order='descend')], [b'3', b'2'])
        events, cancel = client.watch_prefix('py/', start_revision=revision)
        self.assertEqual([next(events).value for _ in range(3)], [b'1', b'2', b'3'])
        lease = client.lease(600)
        client.put('py/c', '4', lease=lease)
        self.assertEqual((lease.granted_ttl, lease.keys, lease.refresh()[0].TTL), (600, [b'py/c'], 600))
        lease.revoke()
        self.assertEqual([type(next(events)) for _ in range(2)], [etcd3.events.PutEvent, etcd3.events.DeleteEvent])
        cancel()
        with client.lock('py') as lock:
            self.assertTrue(lock.is_acquired())
        self.assertFalse(lock.is_acquired())
        self.assertIn(client.status().leader.id, [member.id for member in client.members])
        self.assertEqual(client.delete_prefix('py/').deleted, 2)

    def test_a_burst_of_small_transactions_is_not_refused(self):
        """Each could return a value of the maximum size, so together they exceed what a node lets return at once."""
        node = self.cluster.leader() % 3 + 1
        client = self.python_client(node)
        client.get('burst/')  # connects
        rpc = etcd3.etcdrpc
        requests = [rpc.TxnRequest(success=[rpc.RequestOp(request_put=rpc.PutRequest(key=b'burst/%d' % number))],
                                   failure=[rpc.RequestOp(request_range=rpc.RangeRequest(key=b'burst/%d' % number))])
                    for number in range(250)]
        self.cluster.processes[node].send_signal(signal.SIGSTOP)  # so that they arrive together
        try:
            calls = [client.kvstub.Txn.future(request, timeout=60) for request in requests]
        finally:
            self.cluster.processes[node].send_signal(signal.SIGCONT)
        self.assertEqual(len({call.result().header.revision for call in calls}), len(requests))

    def test_npm_etcd3(self):
        done = subprocess.run(self.npm_command('calls'), text=True, capture_output=True, timeout=120, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, 'passed\n'), done.stderr)

    def test_watches_and_renewed_leases_survive_the_loss_of_each_node(self):
        cluster = self.cluster
        leader = cluster.leader()
        followers = [node for node in cluster.ids if node != leader]
        written = []

        def write(count=10):
            for _ in range(count):
                written.append(f'failover/{len(written):03}')
                key = encoded(written[-1])
                # The compare makes a retry safe: each key has exactly one event.
                create = {'compare': [{'key': key, 'target': 'CREATE', 'create_revision': 0}], 'success': [{'request_put': {'key': key}}]}
                wait_until(lambda: any(cluster.ask(node, 'kv/txn', create) for node in cluster.processes), 'a write succeeds')

        start = self.put('before-failover', 1)
        go_watch = self.background('watch', '--prefix', 'failover/', '--rev', start)
        npm = self.enterContext(Background(self.npm_command('follow', 'failover/', HELD_TTL)))
        npm.wait_for('ready')
        lease = self.grant(HELD_TTL)
        self.background('lease', 'keep-alive', lease)
        self.etcdctl('put', 'held/etcdctl', 'x', '--lease', lease)
        # This client has one endpoint and does not reconnect, so it only takes part in the loss of the leader.
        python, responses, python_keys = self.python_client(followers[0]), queue.Queue(), []
        watch_id = python.add_watch_prefix_callback('failover/', responses.put, start_revision=start)
        write()

        for node in (leader, *followers):
            cluster.kill(node)
            write()
            cluster.start(node)
            write()
            cluster.wait_until_ready(node)
            if node == leader:
                while len(python_keys) < len(written):
                    python_keys += [event.key.decode() for event in responses.get(timeout=60).events]
                self.assertEqual(python_keys, written)
                python.cancel_watch(watch_id)

        # A younger lease with the same TTL expires, because no client renews it.
        self.etcdctl('put', 'held/abandoned', 'x', '--lease', self.grant(HELD_TTL))
        self.background('watch', '--prefix', 'held/', '--rev', start).wait_for('DELETE')
        self.assertEqual(self.keys('held/'), ['held/etcdctl', 'held/npm'])
        write(1)
        for client in (go_watch, npm):
            client.wait_for(written[-1])
        self.assertEqual(go_watch.lines[1::3], written)
        self.assertEqual(npm.lines, ['ready', *written])


class UsersTest(ClientTestCase):
    options = {'port': 17400, 'users': True}

    def test_etcdctl(self):
        root, reader = f'--user=root:{ROOT_PASSWORD}', f'--user=reader:{READER_PASSWORD}'
        self.etcdctl(root, 'put', 'a', 'secret')
        self.assertEqual(self.etcdctl(reader, 'get', 'a').split(), ['a', 'secret'])
        self.background(reader, 'watch', 'a', '--rev=1').wait_for('secret')
        self.assertIn('etcdserver: permission denied', self.failure_of(reader, 'put', 'a', 2))
        self.assertIn('etcdserver: user name is empty', self.failure_of('get', 'a'))
        self.assertIn('etcdserver: authentication failed, invalid user ID or password', self.failure_of('--user=root:wrong', 'get', 'a'))

    def test_a_token_is_valid_on_every_node(self):
        _, reply = post(self.cluster.endpoints[1], 'auth/authenticate', {'name': 'root', 'password': ROOT_PASSWORD})
        for endpoint in self.cluster.endpoints.values():
            self.assertEqual(post(endpoint, 'kv/put', {'key': encoded('c')}, {'Authorization': reply['token']})[0], 200)
            status, refusal = post(endpoint, 'kv/put', {'key': encoded('c')}, {'Authorization': 'made.1'})
            self.assertEqual((status, refusal['message']), (401, 'etcdserver: invalid auth token'))


class CertificatesTest(ClientTestCase):
    options = {'port': 17500, 'size': 1, 'users': True, 'tls': True}

    def test_etcdctl_logs_in_with_the_common_name(self):
        self.etcdctl('put', 'a', 'secret')
        reader = self.cluster.tls_flags('reader')
        self.assertEqual(self.etcdctl(*reader, 'get', 'a').split(), ['a', 'secret'])
        self.assertIn('etcdserver: permission denied', self.failure_of(*reader, 'put', 'a', 2))
        self.assertEqual(self.etcdctl('member', 'list').count(f'https://{self.cluster.endpoints[1]}'), 1)

    def test_python_etcd3_logs_in_with_a_password(self):
        files = {name: self.cluster.directory / file for name, file in (('ca_cert', 'ca.crt'), ('cert_cert', 'node.crt'),
                                                                        ('cert_key', 'node.key'))}
        self.python_client(1, **files, user='root', password=ROOT_PASSWORD).put('b', '1')
        self.assertEqual(self.python_client(1, **files, user='reader', password=READER_PASSWORD).get('b')[0], b'1')


if __name__ == '__main__':
    main()
