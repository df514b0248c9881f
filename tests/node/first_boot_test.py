#!/usr/bin/python3
"""The data directories of every release (tests/fixtures) open whole when their first boot is hard: only a majority starts, the nodes
are killed, or the disk is full. `alone` reads them before any boot.

usage: first_boot_test.py QUORATE QUORATE_NODE QUORATE_SIM [--sample COUNT | -k PATTERN]
The sample changes with the commit.
"""
import contextlib
import os
import pathlib
import random
import subprocess
import sys
import time
import unittest

import features
import late_outage
from admin_api import alarms
from common import wait_until
from fixtures_test import NODE, PORT, RELEASES, BackupCase, archives
from grpc_main import main
from local_cluster import Cluster
from namespace_state import cluster_version

ROOT = pathlib.Path(__file__).resolve().parents[2]
DISK_MB = 512
SAMPLE = 0
if sys.argv[1:2] == ['--sample']:
    SAMPLE = int(sys.argv[2])
    del sys.argv[1:3]


class FirstBoot:
    """Is combined with the class of an archive in fixtures_test.py."""

    def finish(self):
        """Starts the remaining nodes, and compares all with the record."""
        self.cluster.start(NODE, *(node for node in self.cluster.ids if node not in self.cluster.processes))
        self.wait_for_catalogue()
        self.cluster.wait_for_latest_version()
        self.check_records()

    @contextlib.contextmanager
    def expecting(self, namespaces):
        recorded, self.namespaces = self.namespaces, namespaces
        yield
        self.namespaces = recorded


class Majority(FirstBoot):
    def test_majority(self):
        cluster = self.cluster
        cluster.settings['allow_faults'] = True
        cluster.start(NODE, *cluster.ids[:2])
        self.wait_for_catalogue()
        with self.expecting(self.without_node_3()):
            self.check_running_nodes()
        features.use(cluster)
        if len(cluster.ids) > 1:
            self.assertEqual([cluster_version(cluster, node) for node in (1, 2)], [7, 7], 'node 3 may still run the previous release')
            cluster.start(NODE, 3)
        features.check(cluster)
        late_outage.send(cluster, 1, None, *(f'NS.DROP {name}' for name in features.NAMESPACES))
        self.finish()
        self.stop()


class Kills(FirstBoot):
    def kill_when(self, has_happened):
        """Each node is killed by itself, so the others get further. They may not, if one of them is recovering."""
        cluster = self.cluster
        for node in cluster.ids:
            cluster.launch(NODE, node)
        until = time.monotonic() + 60
        while len(cluster.processes) > len(cluster.ids) // 2 and time.monotonic() < until:
            if nodes := list(filter(has_happened, cluster.processes)):
                cluster.kill(*nodes)
                until = time.monotonic() + 10
            time.sleep(0.001)
        self.assertLess(len(cluster.processes), len(cluster.ids), 'the moment has not come')
        cluster.kill()
        self.check_offline()
        self.finish()
        self.stop()

    def test_kill_at_the_first_write(self):
        def log_files(node):
            with contextlib.suppress(FileNotFoundError):
                return {file: file.stat().st_mtime_ns for file in (self.cluster.data(node) / 'log').iterdir()}

        before = {node: log_files(node) for node in self.cluster.ids}
        self.kill_when(lambda node: log_files(node) != before[node])

    def test_kill_after_the_start(self):
        self.kill_when(lambda node: self.cluster.events(node, 'node.started'))

    def test_kill_at_the_first_election(self):
        self.kill_when(lambda node: self.cluster.events(node, 'namespace.leader'))


class FullDisk(FirstBoot):
    reads_wait_for_expiry = False

    def make_directory(self):
        directory = super().make_directory()
        if os.getppid() != 1:
            self.skipTest('it needs the mount namespace of isolated.sh')
        subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={DISK_MB}m', 'tmpfs', directory], check=True)
        self.addCleanup(subprocess.run, ['umount', '--lazy', directory], check=True)
        return directory

    def test_full_disk(self):
        cluster = self.cluster
        # Below half of the reserve, nodes do not replicate writes either, so one that lags could not catch up.
        cluster.settings['disk_reserve_mb'] = DISK_MB if self.node_2_lags else 2 * DISK_MB
        cluster.start(NODE, *cluster.ids[:2])
        for node in cluster.processes:
            wait_until(lambda: 'disk_low' in alarms(cluster, node), f'node {node} has a full disk')
        self.wait_for_catalogue()
        served = {name: namespace for name, namespace in self.without_node_3().items() if name not in self.restoring}
        with self.expecting(served):
            for check in (self.holds_rows, self.holds_versions, self.holds_past) if not self.is_restored else (self.holds_rows,):
                self.on_every_node(check, disk='full')
        with cluster.client(1) as client:
            wait_until(lambda: str(client('SET', 'refused', 'value')).startswith('NOSPACE'), 'node 1 refuses writes')
        subprocess.run(['mount', '-o', f'remount,size={8 * DISK_MB}m', self.directory], check=True)
        self.finish()
        self.stop()


class NoBoot(FirstBoot):
    def force(self, *words):
        """Starts the cluster that `quorate-node alone` makes, and returns it."""
        def files():
            return {file: file.read_bytes() for file in self.directory.glob('node?/**/*') if file.is_file()}

        before = files()
        rescue = self.enterContext(Cluster(self.directory, PORT + 40, size=1, cluster='rescue', data='rescue'))
        done = rescue.run(NODE, 'alone', *words, *rescue.arguments(1))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn('lost in', done.stdout)
        self.assertTrue(files() == before, 'it has changed the old directories')
        rescue.start(NODE, 1)
        self.cluster = rescue
        self.finish_restores()
        return rescue

    def check_forced(self, rescue, namespaces, writers):
        def expected(name):
            """A late write is applied or listed."""
            listed = {record['key'] for record in late_outage.records(rescue, 1, name, 'late') if record['late'] == 'expired'}
            return {key: value for key, value in namespaces[name]['rows'].items() if key not in listed}

        for name in namespaces:
            with self.subTest(name), rescue.client(1, name) as client:
                with contextlib.suppress(AssertionError):  # the assertion below shows the difference
                    wait_until(lambda: client.rows() == expected(name), f'{name} has its rows', 20)
                self.assertEqual(client.rows(), expected(name))
        for name in self.load:
            with rescue.client(1, name) as client:
                self.holds_load(client, name, writers)

    def test_alone(self):
        self.check_forced(self.force('node1'), self.without_node_3(), [1])

    def test_salvage(self):
        nodes = self.cluster.ids
        rescue = self.force(*(f'node{node}' for node in nodes), '--salvage')
        self.expect_late_writes()
        self.check_forced(rescue, self.namespaces, nodes)


def load_tests(loader, _tests, _pattern):
    """The cases have names such as `16656c2_killed.test_majority`."""
    tests = []
    for name, case, archive in (found for release in RELEASES for found in archives(release)):
        for kind in (Majority, Kills, FullDisk, NoBoot) if case is not BackupCase else ():
            combined = type(name, (kind, case), {'archive': archive})
            tests += [combined(test) for test in loader.getTestCaseNames(combined) if test in vars(kind)]
    assert tests, 'no fixture matches'
    if SAMPLE:
        seed = subprocess.run([ROOT / 'tools/ci/seed_of_commit.sh'], cwd=ROOT, text=True, capture_output=True, check=False).stdout
        tests = random.Random(seed.strip()).sample(tests, SAMPLE)
    return unittest.TestSuite(tests)


if __name__ == '__main__':
    main()
