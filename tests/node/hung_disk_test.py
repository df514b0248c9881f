#!/usr/bin/env python3
"""A node whose file system hangs. A library in the node's own process (hung_disk.cc) makes the calls wait.

usage: hung_disk_test.py QUORATE_NODE HUNG_DISK
"""
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from unittest import mock

from admin_api import get, metrics, move_leader, wait_until_ready
from common import wait_until
from local_cluster import Cluster

NODE, HUNG_DISK = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 19100
MAX_SHUTDOWN_S = 10


class HungDiskTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.link = self.directory / 'hang'
        self.deletes_link = self.directory / 'hang-deletes'
        sanitizer = os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'
        self.enterContext(mock.patch.dict(os.environ, LD_PRELOAD=str(HUNG_DISK), HUNG_DISK=str(self.link),
                                          HUNG_DELETES=str(self.deletes_link), ASAN_OPTIONS=sanitizer))
        self.cluster = self.enterContext(Cluster(self.directory, PORT))
        self.cluster.create(NODE)
        wait_until_ready(self.cluster, *self.cluster.ids)
        move_leader(self.cluster, 'default', 1)

    def hang(self, path):
        self.link.symlink_to(path)

    def wait_until_hung(self, *calls):
        wait_until(lambda: all(self.link.with_suffix(f'.{call}').is_symlink() for call in calls), f'{calls} hang')

    def write(self):
        with self.cluster.client(1) as client:
            client.retry('SET', 'key', 'value')

    def assert_answers(self, node):
        with self.cluster.client(node) as client:
            self.assertEqual(client('PING'), 'PONG')
            self.assertIn(b'# Server', client('INFO'))
        for path in ('/livez', '/', '/api/health'):
            self.assertEqual(get(self.cluster, node, path).status, 200)
        seen = metrics(self.cluster, node)
        self.assertGreater(seen['disk_free_bytes'], 0)
        self.assertGreater(seen['disk_used_bytes{store="log"}'], 0)

    def test_the_node_answers_while_a_peer_reconnects(self):
        cluster = self.cluster
        self.hang('node3')
        self.write()
        self.wait_until_hung('sync')
        wait_until(lambda: any(self.link.with_suffix(f'.{call}').is_symlink() for call in ('statvfs', 'opendir')), 'measuring hangs')
        cluster.stop(2)
        cluster.start(NODE, 2)
        wait_until(lambda: len(cluster.events(2, 'node.started')) == 2, 'node 2 logs its new boot')
        boot = cluster.events(2, 'node.started')[-1]['boot']
        wait_until(lambda: (2, boot) in [(event['peer'], event['boot']) for event in cluster.events(3, 'peer.up')], 'node 2 reconnects')
        self.wait_until_hung('open')
        self.assert_answers(3)
        wait_until(lambda: metrics(cluster, 3)['alarm{alarm="disk_stalled"}'] == 1, 'node 3 raises the alarm')
        lives = cluster.data(3) / 'lives'
        self.assertNotIn(f' {boot} ', lives.read_text())
        self.link.unlink()
        wait_until(lambda: f' {boot} ' in lives.read_text(), 'the new boot is recorded')
        wait_until_ready(cluster, 3)

    def test_the_node_answers_while_the_members_change(self):
        self.hang('node3/members')
        members = self.cluster.data(3) / 'members'
        with self.cluster.client(1) as client, self.cluster.client(3) as hung:
            for port in (PORT + 14, PORT + 15, PORT + 16):
                address = f'127.0.0.1:{port}'
                client.retry('CLUSTER.ADD', 4, address)
                wait_until(lambda: address in str(hung('CLUSTER.MEMBERS')), 'node 3 knows the address')
        self.wait_until_hung('open')
        self.assert_answers(3)
        self.link.unlink()
        wait_until(lambda: members.exists() and f'4 {address}\n' in members.read_text(), 'the latest address is recorded')

    @unittest.skipIf(shutil.disk_usage(tempfile.gettempdir()).free < 6 << 30, 'a node with little free space deletes files at once')
    def test_writes_do_not_wait_for_the_deletion_of_log_files(self):
        cluster = self.cluster
        cluster.kill(3)  # the leader keeps its log for it, and every write needs node 1
        with cluster.client(1) as admin:
            admin.retry('NS.CREATE', 'large', 'strong')
            with cluster.client(1, 'large') as client:
                while len(list(cluster.data(1).glob('log/segment-*'))) < 7:
                    move_leader(cluster, 'large', 1)
                    for _ in range(16):
                        client.retry('SET', 'key', bytes(1 << 20))
            self.deletes_link.symlink_to('node1/log/')
            admin.retry('NS.DROP', 'large')
            wait_until(self.deletes_link.with_suffix('.unlink').is_symlink, 'a deletion hangs')
        self.write()
        cluster.kill(1)
        self.deletes_link.unlink()
        leftovers = [*cluster.data(1).glob('log/*.trash')]
        self.assertNotEqual(leftovers, [])
        leftovers.append(pathlib.Path(shutil.copy(leftovers[0], cluster.data(1) / 'map')))
        cluster.start(NODE, 1)
        with cluster.client(1) as client:
            self.assertEqual(client.retry('GET', 'key'), b'value')
        self.assertEqual([path for path in leftovers if path.exists()], [])

    def test_a_signal_ends_a_node_in_a_hung_sync_and_one_that_hangs_while_it_starts(self):
        cluster = self.cluster
        self.write()
        cluster.stop(2)
        self.assertNotIn('why', cluster.events(2, 'node.ended')[-1])
        self.hang('node3')
        with cluster.client(1) as client:
            client('SET', 'other', 'value')  # it cannot commit, but node 3 syncs it
        self.wait_until_hung('sync')
        link = self.directory / 'hang2'
        link.symlink_to('node2/')
        with open(self.directory / 'node2.log', 'ab') as log:
            cluster.processes[2] = subprocess.Popen([NODE, 'run', *cluster.arguments(2)], cwd=self.directory, stderr=log,
                                                    env={**os.environ, 'HUNG_DISK': str(link)})
        wait_until(lambda: list(self.directory.glob('hang2.*')), 'the start of node 2 hangs')
        deadline = time.monotonic() + MAX_SHUTDOWN_S
        cluster.processes[2].send_signal(signal.SIGINT)
        cluster.processes[3].send_signal(signal.SIGTERM)
        for node, code, event in ((2, 74, 'node.stopped'), (3, 0, 'node.ended')):
            self.assertEqual(cluster.processes[node].wait(deadline - time.monotonic()), code)
            self.assertEqual(cluster.events(node)[-1]['event'], event)
            self.assertIn('cut short', cluster.events(node)[-1]['why'])
        self.link.unlink()
        cluster.kill(1)
        cluster.start(NODE, 2, 3)
        with cluster.client(3) as client:
            self.assertEqual(client.retry('GET', 'key'), b'value')

    def test_a_failed_update_of_the_members_file_is_logged(self):
        (self.cluster.data(3) / 'members.new').mkdir()
        with self.cluster.client(1) as client:
            client.retry('CLUSTER.ADD', 4, f'127.0.0.1:{PORT + 14}')
        wait_until(lambda: self.cluster.events(3, 'members.not_written'), 'the failure is logged')


if __name__ == '__main__':
    unittest.main()
