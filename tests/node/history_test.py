#!/usr/bin/env python3
"""Operating a namespace with a history: NS.HISTORY, `quorate dev up`, backups, forcing a new cluster, and the stored formats.

usage: history_test.py QUORATE QUORATE_NODE
"""
import json
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest

import admin_api
import history_example as example
from common import wait_until
from grpc_client import Api, GrpcCluster, Stub, failure
from grpc_main import main
from history_example import NAMESPACE, leases_of, rows_of
from local_cluster import FIXTURES, Client, unpack
from raw_http2 import varint

QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 18400
JUMP = 1_000_000_000


class HistoryCase(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clusters = 0

    def plan(self, size=1, **settings):
        self.clusters += 1
        directory = self.directory / f'cluster{self.clusters}'
        directory.mkdir()
        return self.enterContext(GrpcCluster(directory, PORT + 40 * self.clusters, size, etcd_namespace=NAMESPACE, **settings))

    def cluster(self, size=1, **settings):
        cluster = self.plan(size, **settings)
        cluster.create(NODE)
        return cluster

    def run_quorate(self, *words, code=0, **environment):
        done = subprocess.run([QUORATE, *map(str, words)], cwd=self.directory, env={**os.environ, **environment}, text=True,
                              capture_output=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def quorate(self, *words, **options):
        return json.loads(self.run_quorate(*words, '--json', **options).stdout)

    def assert_restarted(self, cluster):
        """It holds the example's keys and leases, and none of its revisions."""
        with cluster.client(1, NAMESPACE) as client, cluster.api(1) as api:
            history = client.fields('NS.HISTORY', NAMESPACE)
            self.assertGreater(history['compacted_revision'], example.REVISION + JUMP)
            self.assertEqual(history, {**history, **example.RETENTION, 'enabled': 1, 'leases': len(example.LEASES)})
            self.assertEqual((rows_of(api), leases_of(api)), (example.ROWS, example.LEASES))
            self.assertEqual(client('PEXPIRETIME', 'expiring'), example.YEAR_2123_MS)
            watch = Stub(api, 'etcdserverpb.Watch').Watch(create_request={'key': b'a', 'start_revision': example.REVISION + 1})
            self.assertEqual([next(watch).compact_revision for _ in range(2)], [0, history['compacted_revision']])
            watch.cancel()
            self.assertEqual(api.kv.RevokeLease(namespace=NAMESPACE, id=7).deleted_keys, 1)
            api.etcd.Put(key=b'rewritten', value=b'fourth')
            self.assertEqual(rows_of(api)[b'rewritten'], (b'fourth', 2, history['revision'] + 2, 4, 0))


class CommandTest(HistoryCase):
    def test_the_client_port_the_admin_api_and_the_command_line_agree(self):
        cluster = self.cluster(3)
        cluster.add_namespace('carts', 'eventual')
        cluster.add_namespace('locks')
        client = self.enterContext(cluster.client(2, 'carts'))
        off = {'enabled': 0, 'revision': 0, 'compacted_revision': 0, 'bytes': 0, 'leases': 0, 'max_revisions': 0, 'max_bytes': 0}
        self.assertEqual(client.fields('NS.HISTORY', 'locks'), off)
        self.assertRegex(client('NS.HISTORY', 'carts', 'ON'), '^WRONGMODE ns=carts.*NS.MODE')
        self.assertRegex(client('NS.HISTORY', 'absent'), '^NONAMESPACE')
        for words in ('OFF', 'ON BYTES', 'ON BYTES -1', 'ON BYTES 1k', 'ON BYTES 1 BYTES 2', 'REVISIONS 5', 'ON KEYS 5'):
            self.assertRegex(client('NS.HISTORY', 'locks', *words.split()), '^ERR syntax error', words)
        self.assertEqual(client('NS.HISTORY', 'locks', 'on', 'bytes', 0), 'OK')
        self.assertEqual(client.fields('NS.HISTORY', 'locks'), {**off, 'enabled': 1, 'revision': 1, 'max_revisions': 1_000_000})
        self.assertEqual(client.pipeline([('SET', 'apples', 3), ('NS.HISTORY', 'locks', 'ON'), ('GET', 'apples')]), ['OK', 'OK', b'3'])

        path = '/api/namespaces/locks/history'
        self.assertEqual([admin_api.get(cluster, 3, url, method='POST').status
                          for url in (f'{path}?bytes=5000', f'{path}?revisions=x', '/api/namespaces/carts/history')], [200, 400, 409])
        at = ('--at', cluster.place(1))
        self.assertEqual(self.quorate('ns', 'history', 'locks', 'on', '--revisions', 10, *at), 'OK')
        for words in ('locks off', 'locks --bytes 5', 'locks on --bytes -1', ''):
            self.quorate('ns', 'history', *words.split(), *at, code=64)
        with cluster.client(1, 'locks') as locks:
            locks.pipeline([('SET', 'key', number) for number in range(30)])
        wait_until(lambda: client.fields('NS.HISTORY', 'locks')['compacted_revision'] == 22, 'ten revisions are left')
        shown = self.quorate('ns', 'history', 'locks', *at)
        self.assertEqual(shown, json.loads(admin_api.get(cluster, 3, path).text))
        self.assertEqual((shown['revision'], shown['max_revisions'], shown['max_bytes'], shown['bytes'] > 0), (31, 10, 5000, True))


class DevTest(HistoryCase):
    def up(self, *words, **environment):
        self.addCleanup(self.run_quorate, 'dev', 'down', '--wipe')
        return self.quorate('dev', 'up', '--port', PORT, *words, **environment)['nodes']

    def namespaces(self):
        return [space['name'] for space in self.quorate('ns', 'list')]

    def test_every_node_serves_etcd_at_once_and_after_a_replacement(self):
        addresses = [f'127.0.0.1:{PORT + 300 + offset}' for offset in range(4)]
        self.assertEqual([node['grpc'] for node in self.up()], addresses[:3])
        for revision, address in enumerate(reversed(addresses[:3]), 2):
            with Api(address) as api:
                self.assertEqual(api.etcd.Put(key=b'a', value=b'1').header.revision, revision)
        self.assertEqual(self.namespaces(), ['default', 'carts', 'etcd'])
        self.assertEqual([node['grpc'] for node in self.quorate('dev', 'replace', 1)['nodes']], addresses[1:])
        for address in addresses[1:]:
            with Api(address) as api:
                wait_until(lambda: [member.grpc_address for member in api.cluster.Members().members] == addresses[1:], 'all are listed')

    def test_a_cluster_without_grpc_gains_it(self):
        self.up('--nodes', 1)
        self.quorate('dev', 'down')
        with socket.create_server(('127.0.0.1', PORT + 300)):
            self.assertIn(f'without gRPC: port {PORT + 300} is in use', self.run_quorate('dev', 'up').stderr)
        self.quorate('dev', 'down')
        with Api(self.quorate('dev', 'up')['nodes'][0]['grpc']) as api:
            self.assertEqual(api.etcd.Put(key=b'a', value=b'1').header.revision, 2)
        with Client(PORT) as client:
            client.switch(NAMESPACE, 'eventual')
        self.quorate('dev', 'up')


class BackupTest(HistoryCase):
    def test_the_stored_format_and_a_new_file(self):
        source = self.cluster()
        example.fill(source)
        summary = self.quorate('backup', 'file', '--at', source.place(1))
        self.assertEqual([space.get('history') for space in summary['namespaces']],
                         [None, {'revision': example.REVISION, **example.RETENTION, 'leases': 2}])
        self.assertEqual(self.quorate('backup', '--verify', 'file'), summary)
        for file, size in ((FIXTURES / 'backup-format-2.bin', 1), ('file', 3)):
            target = self.cluster(size)
            target.add_namespace(NAMESPACE if size == 3 else 'default', history=size == 3)
            self.assertEqual(self.quorate('restore', file, '--at', target.place(size))['namespaces'], summary['namespaces'])
            self.assert_restarted(target)
            target.kill()

    def test_many_pages_large_values_and_an_eventual_era(self):
        source, target = self.cluster(), self.cluster()
        source.add_namespace(NAMESPACE, history=True)
        with source.api(1) as api, source.client(1, NAMESPACE) as client:
            leases = range(1, 1201)
            for part in (leases[:600], leases[600:]):  # faster than a grant for each
                page = varint(len(part)) + b''.join(varint(lease) + varint(600_000) for lease in part)
                self.assertEqual(client('BACKUP.IMPORT', page), 'OK')
            api.etcd.Put(key=b'large', value=b'v' * ((1 << 20) + (500 << 10)), lease=1127)
            client.retry('MSET', *(word for number in range(2500) for word in (f'key{number}', number)))
            rows = rows_of(api)
            client.switch(NAMESPACE, 'eventual')
            client.retry('SET', 'key0', 'eventual')
        self.quorate('backup', 'file', '--at', source.place(1))
        self.quorate('restore', 'file', '--at', target.place(1))
        with target.api(1) as api, target.client(1) as client:
            self.assertEqual(client.fields('NS.INFO', NAMESPACE)['mode'], 'eventual')
            client.switch(NAMESPACE, 'strong')
            self.assertEqual(rows_of(api), {**rows, b'key0': (b'eventual', 4, 4, 1, 0)})
            self.assertEqual(len(api.etcd_leases.LeaseLeases().leases), len(leases))

    def test_invalid_pages_are_refused(self):
        cluster = self.cluster()
        cluster.add_namespace('default', history=True)
        with cluster.client(1) as client:
            row = b'\0\1k\1v\0'
            for page in (b'', b'\1', b'\1\0\5', b'\xff\x7f', row, row + b'\2\1\1\0', row + b'\1\1\0\0'):
                self.assertRegex(client('BACKUP.IMPORT', page), '^ERR malformed page', page)
            self.assertRegex(client('BACKUP.IMPORT', row + b'\1\2\1\0'), '^TRYAGAIN BEHIND')
            self.assertRegex(client('BACKUP.HISTORY', 2**63 - 1, 0, 0), '^ERR syntax error')
            self.assertEqual(client('DBSIZE'), 0)


class RecoveryTest(HistoryCase):
    def start_forced(self, cluster):
        cluster.settings.update(cluster='forced', data='forced')
        cluster.start(NODE, 1)

    def force(self, cluster):
        done = cluster.run(NODE, 'alone', 'node1', *cluster.arguments(1, cluster='forced', data='forced'))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.start_forced(cluster)

    def test_forcing_a_new_cluster_restarts_a_history_in_the_state_or_only_in_the_log(self):
        def fill_and_stop(cluster):
            example.fill(cluster)
            cluster.stop(1)

        def fill_and_crash(cluster):
            """Any pause between the writes flushes the state store, so it is replaced with a copy from before them."""
            cluster.add_namespace(NAMESPACE, history=True)
            cluster.stop(1)
            state = cluster.data(1) / 'map'
            copy = shutil.copytree(state, cluster.directory / 'copy')
            cluster.start(NODE, 1)
            example.fill(cluster)
            cluster.kill()
            shutil.rmtree(state)
            copy.rename(state)

        for fill, rows in ((fill_and_stop, 3), (fill_and_crash, 0)):
            cluster = self.cluster()
            fill(cluster)
            self.assertIn(f'namespace 1: strong, {rows} rows', cluster.run(NODE, 'check', 'node1').stdout)
            self.force(cluster)
            self.assert_restarted(cluster)
            cluster.kill()

    def test_other_namespaces_get_no_entry(self):
        cluster = self.cluster()
        cluster.add_namespace('plain')
        cluster.add_namespace(NAMESPACE, history=True)

        def applied():
            with cluster.client(1, 'plain') as client, cluster.api(1) as api:
                client.retry('GET', 'key')
                return next(group.applied_index for group in api.cluster.Status().groups if group.name == 'plain')

        before = applied()
        cluster.kill()
        self.force(cluster)
        self.assertEqual(applied(), before + 2)  # the configuration, and the new leader's barrier

    def test_the_stored_data_directories(self):
        cluster = self.plan()
        unpack('history.tar.xz', cluster.directory)
        for data in ('node1', 'forced'):
            self.assertEqual(cluster.run(NODE, 'check', data).returncode, 0)
        cluster.start(NODE, 1)
        with cluster.client(1, NAMESPACE) as client, cluster.api(1) as api:
            history = client.fields('NS.HISTORY', NAMESPACE)
            self.assertEqual((history['revision'], history['compacted_revision']), (example.REVISION, example.COMPACTED))
            self.assertEqual((rows_of(api), leases_of(api)), (example.ROWS, example.LEASES))
            self.assertEqual(rows_of(api, 3), {b'rewritten': (b'second', 2, 3, 2, 0)})
            self.assertEqual(rows_of(api, 6)[b'deleted'], (b'1', 6, 6, 1, 0))
            self.assertEqual(failure(api.etcd.Range, key=b'a', revision=2)[0], 'OUT_OF_RANGE')
        cluster.stop(1)
        self.start_forced(cluster)
        self.assert_restarted(cluster)


if __name__ == '__main__':
    main()
