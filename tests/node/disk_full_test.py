#!/usr/bin/env python3
"""Disks that run full under load, of one node and of all. Nothing that was acknowledged is missing afterwards, on any node.

The disks are file systems in memory, mounted where nobody else sees them.

usage: disk_full_test.py QUORATE QUORATE_NODE QUORATE_SIM
"""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

import common
from common import wait_until
from local_cluster import Cluster

common.isolate('mount -t tmpfs tmpfs /mnt')

SIMULATOR = pathlib.Path(sys.argv.pop(3)).resolve()
NODE = pathlib.Path(sys.argv.pop(2)).resolve()
QUORATE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 17881
NODES = (1, 2, 3)
PLACES = {node: f'127.0.0.1:{PORT + node - 1}' for node in NODES}
RESERVE_MB = 48
DISK_FAILED = 74


class DiskFullTest(unittest.TestCase):
    def begin(self, disk, megabytes, reserve_mb=RESERVE_MB, size=0):
        """A cluster with a small disk at that place of its folder, and a writer for each node and namespace."""
        self.quorate = common.Quorate(QUORATE)
        self.addCleanup(self.quorate.folder.cleanup)
        self.cluster = pathlib.Path(self.quorate.folder.name, 'quorate-dev')
        self.disk = self.cluster / disk
        self.disk.mkdir(parents=True)
        subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={megabytes}m', 'tmpfs', self.disk], check=True)
        self.addCleanup(subprocess.run, ['umount', self.disk], check=True)
        os.environ['QUORATE_DISK_RESERVE_MB'] = str(reserve_mb)
        self.addCleanup(os.environ.pop, 'QUORATE_DISK_RESERVE_MB')
        self.quorate('dev', 'up', '--port', PORT)
        self.addCleanup(self.quorate, 'dev', 'down')
        self.strong = {node: common.Writer(f'strong{node}', [PLACES[node]], size=size) for node in NODES}
        self.eventual = {node: common.Writer(f'eventual{node}', [PLACES[node]], 'carts') for node in NODES}
        self.writers = [*self.strong.values(), *self.eventual.values()]
        for writer in self.writers:
            writer.start()
        self.addCleanup(common.end, self.writers)
        self.history = common.History(PLACES.values())
        self.addCleanup(self.history.end)
        common.wait_for_progress(self.writers)

    def fill(self, leave_mb):
        """Another file takes the space."""
        disk = os.statvfs(self.disk)
        with open(self.disk / 'other', 'wb') as other:
            os.posix_fallocate(other.fileno(), 0, disk.f_bavail * disk.f_frsize - (leave_mb << 20))

    def log_of(self, node):
        return (self.cluster / f'node{node}.log').read_text(encoding='utf-8')

    def wait_for_word(self, node, word):
        wait_until(lambda: word in self.log_of(node), f'node {node} says {word}')

    def read(self, node, writer):
        """The first row that it wrote, or why not."""
        reply = common.ask(PLACES[node], 'GET', writer.key(1), namespace=writer.namespace)
        return reply.split()[0 if reply.startswith('-') else 1]

    def check_rows(self):
        """Every node has all that was acknowledged, and what was read meanwhile is linearizable."""
        common.end(self.writers)
        self.history.check(SIMULATOR)
        for namespace, writers in (('default', self.strong), ('carts', self.eventual)):
            written = {key: value for writer in writers.values() for key, value in writer.written().items()}
            for node in NODES:
                wait_until(lambda: written.items() <= self.quorate.rows(PLACES[node], namespace).items(),
                           f'node {node} has all {len(written)} rows that were written to {namespace}')

    def node_1_leads(self):
        leader = self.quorate.leader(PLACES[1])
        if leader not in (0, 1):
            common.ask(PLACES[leader], 'CLUSTER.TRANSFER', 'default', 1)
        return leader == 1

    def test_one_node_has_no_space(self):
        self.begin('node1', 160)
        wait_until(self.node_1_leads, 'node 1 leads')
        self.fill(RESERVE_MB // 2)
        self.wait_for_word(1, 'disk.low')
        wait_until(lambda: self.eventual[1].refusals['-NOSPACE'] > 0, 'node 1 refuses')
        wait_until(lambda: self.quorate.leader(PLACES[2]) not in (0, 1), 'another one leads')
        # Who asks node 1 writes through the others.
        common.wait_for_progress([*self.strong.values(), self.eventual[2], self.eventual[3]])
        self.assertEqual(self.read(1, self.eventual[1]), '1')
        self.assertEqual(self.read(2, self.strong[1]), '1')
        self.assertEqual(self.read(1, self.strong[1]), '-NOSPACE')  # it cannot know what was written since
        (self.disk / 'other').unlink()
        self.wait_for_word(1, 'disk.enough')
        common.wait_for_progress(self.writers)
        self.check_rows()

    def test_no_node_has_space(self):
        self.begin('.', 240)
        self.fill(RESERVE_MB // 2)
        for node in NODES:
            self.wait_for_word(node, 'disk.low')
            wait_until(lambda: self.eventual[node].refusals['-NOSPACE'] > 0, f'node {node} refuses')
        wait_until(lambda: any(writer.refusals['-NOSPACE'] > 0 for writer in self.strong.values()), 'who leads refuses')
        for node, writer in self.eventual.items():
            self.assertEqual(self.read(node, writer), '1')
        wait_until(lambda: sorted(self.read(node, self.strong[1]) for node in NODES)[1:] == ['1', '1'], 'a majority answers')
        (self.disk / 'other').unlink()
        for node in NODES:
            self.wait_for_word(node, 'disk.enough')
        common.wait_for_progress(self.writers)
        self.check_rows()

    def test_deletes_and_drops_free_full_disks(self):
        """Each node has a disk of its own, and its settings stay the same."""
        cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT + 50, disk_reserve_mb=96,
                                            map_buffer_mb=8))
        for node in NODES:
            cluster.data(node).mkdir()
            subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=320m', 'tmpfs', cluster.data(node)], check=True)
            self.addCleanup(subprocess.run, ['umount', '--lazy', cluster.data(node)], check=True)
        cluster.create(NODE)
        value = os.urandom(100_000)
        for node, (mode, removal) in enumerate((('strong', 'DEL'), ('eventual', 'DEL'), ('strong', 'NS.DROP')), 1):
            name = f'ns{node}'
            with cluster.client(node) as client:
                client.retry('NS.CREATE', name, mode)
                client.retry('NS.USE', name)
                keys = []
                while not keys or not str(client('SET', keys[-1], value)).startswith('NOSPACE'):
                    keys.append(len(keys))
                for first in range(0, len(keys), 100) if removal == 'DEL' else ():
                    client.retry('DEL', *keys[first:first + 100])
                if removal == 'NS.DROP':
                    client.retry('NS.DROP', name)
            for other in NODES:
                wait_until(lambda: shutil.disk_usage(cluster.data(other)).free > 200 << 20, f'{removal} frees node {other}')
                with cluster.client(other) as client:
                    self.assertEqual(client.retry('SET', name, other), 'OK')

    def test_a_node_that_cannot_write_ends_and_comes_back(self):
        """Without a reserve there is no warning."""
        self.begin('node1', 160, reserve_mb=0, size=20_000)
        process = self.quorate.process_of(1)
        self.fill(10)  # less than another file of the log
        # Orphans are the children of the first process, which this is.
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(process, 0)[1]), DISK_FAILED)
        self.assertIn('No space left', self.log_of(1))
        subprocess.run([NODE, 'check', self.disk], stdout=subprocess.DEVNULL, check=True)
        others = [writer for writers in (self.strong, self.eventual) for node, writer in writers.items() if node != 1]
        common.wait_for_progress(others)
        (self.disk / 'other').unlink()
        self.quorate('dev', 'restart', 1)
        common.wait_for_progress(self.writers)
        self.check_rows()


if __name__ == '__main__':
    unittest.main()
