#!/usr/bin/env python3
"""Restores that are repeated or interrupted: no revision is used twice, no term falls, and no part of a backup is served.

usage: restore_test.py QUORATE QUORATE_NODE
"""
import contextlib
import http.client
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest

from admin_api import alarms, health, wait_until_ready
from common import wait_until
from grpc_client import GrpcCluster, Stub, failure
from grpc_main import main

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
BACKUPS_PAGE = pathlib.Path(__file__).resolve().parents[2] / 'docs/operate/backups.md'
PORT = 19400
KEYS = 20_000
FIRST_LONG_REVISION = 10 ** 14  # Lua prints 14 digits
LEASE, LEASE_TTL_S = 7, 4
REFUSAL = '^LOADING not applied: the namespace is being restored'


class RestoreTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.directory / 'file'
        self.clusters = 0

    def cluster(self, size=1):
        self.clusters += 1
        directory = self.directory / f'cluster{self.clusters}'
        directory.mkdir()
        cluster = self.enterContext(GrpcCluster(directory, PORT + 40 * self.clusters, size, etcd_namespace='etcd'))
        cluster.create(NODE)
        cluster.wait_for_latest_version()
        return cluster

    def quorate(self, subcommand, cluster, code=0):
        done = subprocess.run([QUORATE, subcommand, self.file, '--at', cluster.place(1)], text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr

    def source(self, size=1):
        cluster = self.cluster(size)
        cluster.add_namespace('etcd', history=True)
        self.put(cluster)
        return cluster

    def put(self, cluster):
        """Returns the revision."""
        with cluster.client(1, 'etcd') as client:
            client.retry('SET', 'key', 'value')
            return client.fields('NS.HISTORY', 'etcd')['revision']

    def assert_continues_after(self, cluster, revision):
        """Returns a new revision."""
        with cluster.client(1, 'etcd') as client, cluster.api(1) as api:
            self.assertEqual(client.retry('GET', 'key'), b'value')
            watch = Stub(api, 'etcdserverpb.Watch').Watch(create_request={'key': b'key', 'start_revision': revision + 1})
            self.assertGreater([next(watch).compact_revision for _ in range(2)][1], revision)
            watch.cancel()
        return self.put(cluster)

    def test_one_backup_restored_twice_and_a_backup_of_the_result(self):
        source = self.source()
        self.quorate('backup', source)
        revision = self.put(source)
        for number in range(4):
            target = self.cluster()
            self.quorate('restore', target)
            revision = self.assert_continues_after(target, revision)
            if number == 1:
                self.quorate('backup', target)
                revision = self.put(target)
            target.kill()
        self.assertLess(revision, FIRST_LONG_REVISION)

    def test_long_revisions_are_not_repeated_and_not_accepted_rounded(self):
        source = self.source()
        with source.client(1, 'etcd') as client:  # where release 0.3.0 would have jumped to
            client.retry('BACKUP.HISTORY', time.time_ns() // 1000 - 10 ** 7, 0, 0)
        self.quorate('backup', source)
        source.stop(1)
        shutil.copytree(source.data(1), source.directory / 'copy')
        source.start(NODE, 1)
        revision = self.put(source)
        for name in ('first', 'second'):
            target = self.cluster()
            self.quorate('restore', target)
            revision = self.assert_continues_after(target, revision)
            source.kill()
            source.settings.update(cluster=name, data=name)
            self.assertEqual(source.run(NODE, 'alone', 'copy', *source.arguments(1)).returncode, 0)
            source.start(NODE, 1)
            revision = self.assert_continues_after(source, revision)

        def send(path, body, number):
            with contextlib.closing(http.client.HTTPConnection(source.grpc_place(1), timeout=60)) as connection:
                connection.request('POST', f'/v3/{path}', body % number)
                return connection.getresponse().readline().decode()

        compare = '{"compare": [{"key": "a2V5", "target": "MOD", "mod_revision": %s}]}'
        for exact in (revision, f'"{revision}"', f'{revision}.0'):
            self.assertIn('"succeeded":true', send('kv/txn', compare, exact))
        self.assertIn('"count"', send('kv/range', '{"key": "a2V5", "min_mod_revision": %s}', '1e+3'))
        for path, body in (('kv/txn', compare), ('kv/range', '{"key": "a2V5", "revision":%s}'), ('kv/compaction', '{"revision": "%s"}'),
                           ('watch', '{"create_request": {"key": "a2V5", "startRevision" : %s}}')):
            self.assertIn('may have been rounded', send(path, body, f'{revision:.14g}'))

    def test_restored_directories_and_forced_clusters_repeat_no_revision(self):
        cluster = self.source(3)
        for node in cluster.ids:
            cluster.stop(node)
            shutil.copytree(cluster.data(node), cluster.directory / f'copy{node}')
        cluster.start(NODE, 1, 2, 3)
        revision = self.put(cluster)
        command = re.search(r'rm -r .*RESTORED', BACKUPS_PAGE.read_text(encoding='utf-8'))[0]
        for _ in range(2):
            cluster.kill()
            for node in cluster.ids:
                subprocess.run(['sh', '-ec', command.replace('/var/lib/quorate', f'node{node}').replace('BACKUP', f'copy{node}')],
                               cwd=cluster.directory, check=True)
            cluster.start(NODE, 1, 2, 3)
            revision = self.assert_continues_after(cluster, revision)
            wait_until(lambda: not list(cluster.directory.glob('node*/RESTORED')), 'the marks are removed')
        cluster.kill()
        cluster.start(NODE, 1, 2, 3)
        self.assertLess(self.put(cluster), revision + 1000)  # an ordinary restart keeps the history
        revision = self.put(cluster)
        for name in ('first', 'second'):
            cluster.kill()
            cluster.settings.update(cluster=name, data=name, members={1: cluster.settings['members'][1]})
            self.assertEqual(cluster.run(NODE, 'alone', 'copy1', *cluster.arguments(1)).returncode, 0)
            cluster.start(NODE, 1)
            revision = self.assert_continues_after(cluster, revision)
        self.assertLess(revision, FIRST_LONG_REVISION)

    def header(self, cluster):
        """The cluster ID and the term that etcd's clients see."""
        with cluster.client(1, 'etcd') as client, cluster.api(1) as api:
            client.retry('SET', 'key', 'value')
            header, status = api.etcd.Range(key=b'key').header, Stub(api, 'etcdserverpb.Maintenance').Status()
        self.assertEqual((status.header.cluster_id, status.header.raft_term, status.raftTerm),
                         (header.cluster_id, header.raft_term, header.raft_term))
        return header.cluster_id, header.raft_term

    def header_after_elections(self, cluster):
        """Raft's term is then above that of a new namespace."""
        for _ in range(2):
            cluster.stop(1)
            cluster.start(NODE, 1)
            header = self.header(cluster)
        return header

    def drop(self, cluster, name='etcd'):
        with cluster.client(1) as client:
            client.retry('NS.DROP', name)

    def test_the_term_never_falls_under_one_cluster_id(self):
        """Patroni refuses a node whose term is below one that it has seen."""
        cluster = self.source()
        cluster.settings.update(heartbeat_ms=10, election_timeout_min_ms=100, election_timeout_max_ms=200)
        self.quorate('backup', cluster)

        def create_again():
            self.drop(cluster)
            cluster.add_namespace('etcd', history=True)

        def restore_the_file():
            self.drop(cluster)
            self.quorate('restore', cluster)

        def restore_into_a_new_cluster():
            cluster.kill()
            shutil.rmtree(cluster.data(1))
            cluster.create(NODE)
            cluster.wait_for_latest_version()
            self.quorate('restore', cluster)

        def restore_the_directory():
            cluster.kill()
            shutil.rmtree(cluster.data(1))
            shutil.copytree(cluster.directory / 'copy', cluster.data(1))
            (cluster.data(1) / 'RESTORED').touch()
            cluster.start(NODE, 1)

        def check(change):
            cluster_id, term = self.header_after_elections(cluster)
            change()
            new_id, new_term = self.header(cluster)
            self.assertEqual(new_id, cluster_id, change.__name__)
            self.assertGreater(new_term, term, change.__name__)

        for change in (restore_into_a_new_cluster, restore_the_file, restore_the_file, create_again, create_again):
            check(change)
        cluster.stop(1)
        shutil.copytree(cluster.data(1), cluster.directory / 'copy')
        cluster.start(NODE, 1)
        for _ in range(2):
            check(restore_the_directory)

    def back_up_many_keys(self):
        """The namespace with the lease is restored before the large one."""
        source = self.source()
        source.add_namespace('carts', 'eventual')
        with source.client(1, 'carts') as client:
            for first in range(0, KEYS, 1000):
                client.retry('MSET', *(word for number in range(first, first + 1000) for word in (number, 'v' * 1000)))
        with source.client(1) as client, source.api(1) as api:
            client.retry('SET', 'key', 'value')
            api.etcd_leases.LeaseGrant(ID=LEASE, TTL=LEASE_TTL_S)
            api.etcd.Put(key=b'leased', lease=LEASE)
        self.quorate('backup', source)
        source.kill()

    def pause_a_restore(self, cluster):
        """Returns the process, which is stopped after the first two namespaces."""
        process = subprocess.Popen([QUORATE, 'restore', self.file, '--at', cluster.place(1)], text=True, stdout=subprocess.DEVNULL,
                                   stderr=subprocess.PIPE)
        self.enterContext(process)
        self.addCleanup(process.kill)
        next(line for line in process.stderr if line.startswith('restoring') and 'etcd' in line)
        process.send_signal(signal.SIGSTOP)
        return process

    def assert_complete(self, cluster):
        for node in cluster.ids:
            with cluster.client(node) as client, cluster.api(node) as api:
                self.assertEqual(client('GET', 'key'), b'value')
                self.assertEqual(api.etcd.Range(key=b'leased').kvs[0].lease, LEASE)
        with cluster.client(1, 'carts') as client:
            self.assertEqual((client.retry('DBSIZE'), client.fields('NS.INFO', 'carts')['mode']), (KEYS, 'eventual'))

    def test_a_killed_restore_is_not_served_and_can_be_run_again(self):
        self.back_up_many_keys()
        target = self.cluster(3)
        self.pause_a_restore(target).kill()
        target.kill()
        target.start(NODE, 1, 2, 3)
        wait_until_ready(target, 1, 2, 3)
        for node, namespace in enumerate(('default', 'etcd', 'carts'), 1):
            with target.client(node, namespace) as client:
                for reply in client.pipeline([('GET', 'key'), ('SET', 'key', 1), ('DBSIZE',), ('SCAN', 0),
                                              ('EVAL', 'return redis.call("GET", "key")', 0), ('BACKUP.OPEN',)]):
                    self.assertRegex(reply, REFUSAL)
            self.assertIn('restore_incomplete', alarms(target, node))
        with target.api(2) as api:
            self.assertEqual(failure(api.etcd.Range, key=b'key', serializable=True)[0], 'UNAVAILABLE')
            self.assertEqual(failure(lambda: next(api.kv.Watch(namespace='etcd')))[0], 'UNAVAILABLE')
        self.assertEqual(health(QUORATE, target)[0], 1)
        self.quorate('restore', target)
        self.assert_complete(target)
        self.assertEqual(health(QUORATE, target)[0], 0)
        self.assertIn('already holds', self.quorate('restore', target, code=1))

    def test_a_restore_that_another_has_replaced_changes_nothing(self):
        self.back_up_many_keys()
        target = self.cluster()
        process = self.pause_a_restore(target)
        self.quorate('restore', target)
        with target.client(1) as client:
            client.retry('SET', 'later', 1)
            process.send_signal(signal.SIGCONT)
            self.assertIn('another one has taken over', process.stderr.read())
            self.assertEqual((process.wait(), client('EXISTS', 'key', 'later')), (1, 2))
        with target.client(1, 'carts') as client:
            self.assertEqual((client.retry('DBSIZE'), client.fields('NS.INFO', 'carts')['mode']), (KEYS, 'eventual'))

    def test_giving_up(self):
        self.back_up_many_keys()
        target = self.cluster()
        self.pause_a_restore(target).kill()
        _, *arguments = re.search(r'`(quorate restore --abandon[^`]*)`', BACKUPS_PAGE.read_text(encoding='utf-8'))[1].split()
        for code in 0, 1:  # the second time there is nothing to give up
            self.assertEqual(subprocess.run([QUORATE, *arguments, '--at', target.place(1)], check=False).returncode, code)
        with target.client(1) as client:
            self.assertEqual([client('NS.DROP', 'etcd'), client('NS.DROP', 'carts'), client('DBSIZE')], [1, 2, 0])
        self.assertEqual(health(QUORATE, target)[0], 0)

    def test_leases_start_counting_when_the_restore_ends(self):
        self.back_up_many_keys()
        target = self.cluster()
        process = self.pause_a_restore(target)
        time.sleep(LEASE_TTL_S + 1)
        process.send_signal(signal.SIGCONT)
        self.assertEqual(process.wait(), 0)
        with target.api(1) as api:
            self.assertGreater(api.etcd_leases.LeaseTimeToLive(ID=LEASE).TTL, 0)
            self.assert_complete(target)
            wait_until(lambda: not api.etcd.Range(key=b'leased').kvs, 'the lease expires')


if __name__ == '__main__':
    main()
