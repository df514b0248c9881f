#!/usr/bin/env python3
"""A low limit of open files: idle connections cannot take the stores' descriptors, and a store may have more files than the limit.

usage: descriptors_test.py QUORATE_NODE
"""
import os
import pathlib
import resource
import socket
import sys
import tempfile
import unittest

from common import wait_until
from local_cluster import Cluster

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16130
MIB = 1 << 20


class DescriptorsTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(Cluster(self.directory, PORT, size=1, map_buffer_mb=1))
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))

    def limited(self, limit):
        """The node's program, with that hard limit."""
        program = self.directory / f'node-{limit}'
        program.write_text(f'#!/bin/sh\nulimit -n {limit}\nexec "{NODE}" "$@"\n')
        program.chmod(0o755)
        return program

    def open_files(self, part):
        names = []
        for descriptor in pathlib.Path(f'/proc/{self.cluster.processes[1].pid}/fd').iterdir():
            try:
                names.append(os.readlink(descriptor))
            except FileNotFoundError:
                pass
        return sum(part in name for name in names)

    def write(self, client, keys):
        for key in range(keys):
            self.assertEqual(client.retry('SET', f'key{key:03}', b'%03d' % key * (MIB // 4)), 'OK')

    def check_idle_connections(self, limit, max_clients):
        self.cluster.create(self.limited(limit))
        client = self.enterContext(self.cluster.client(1))
        client.retry('SET', 'first', 1)
        for port in (PORT + 21, PORT + 11, PORT + 1):
            for _ in range(limit):
                last = self.enterContext(socket.create_connection(('127.0.0.1', port), timeout=60))
        self.assertEqual(last.recv(100), b'-TRYAGAIN max number of clients reached: %d\r\n' % max_clients)
        self.write(client, 24)  # needs new SST files and a new log segment
        self.assertEqual(client('STRLEN', 'key000'), MIB // 4 * 3)
        self.assertEqual([event['max_clients'] for event in self.cluster.events(1, 'clients.limited')], [max_clients])
        self.cluster.stop(1)

    def test_idle_connections_at_1024(self):
        self.cluster.settings['io_threads'] = 2  # each takes four descriptors
        self.check_idle_connections(1024, 616)

    def test_idle_connections_at_the_lowest_limit(self):
        self.cluster.settings['io_threads'] = 2  # too many for this limit, so none is started
        self.check_idle_connections(128, 8)

    def test_a_limit_without_room_for_clients_is_refused(self):
        self.assertEqual(self.cluster.run(NODE, 'init', *self.cluster.arguments(1)).returncode, 0)
        done = self.cluster.run(self.limited(64), 'run', *self.cluster.arguments(1))
        self.assertEqual(done.returncode, 78, done.stderr)
        self.assertIn('ulimit -n', done.stderr)

    def test_offline_commands_with_many_files(self):
        self.cluster.settings['map_buffer_mb'] = 64
        self.cluster.create(NODE)
        with self.cluster.client(1) as client:
            for first in range(0, 2560, 64):
                client.retry('MSET', *(word for key in range(first, first + 64) for word in (f'key{key}', 'v' * 16384)))
        self.cluster.stop(1)
        program = self.limited(32)
        done = self.cluster.run(program, 'alone', 'node1', *self.cluster.arguments(1, cluster='new', data='new'))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertLessEqual(len(list(self.directory.glob('new/map/*.sst'))), 3)
        self.assertIn('2560 rows', self.cluster.run(program, 'check', 'new').stdout)

    @unittest.skipUnless('LARGE_DATA' in os.environ, 'for the full tier')
    def test_a_long_log_holds_few_descriptors(self):
        self.cluster.settings['map_buffer_mb'] = 64
        self.cluster.create(self.limited(128))
        with self.cluster.client(1) as client:
            self.write(client, 220)
        self.assertLessEqual(self.open_files('/segment-'), 8)
        self.cluster.kill()
        self.cluster.start(self.limited(128), 1)
        with self.cluster.client(1) as client:
            wait_until(lambda: client('DBSIZE') == 220, 'the log is replayed')
            for key in (0, 100, 219):
                self.assertEqual(client('GET', f'key{key:03}'), b'%03d' % key * (MIB // 4))
        self.assertLessEqual(self.open_files('/segment-'), 8)


if __name__ == '__main__':
    unittest.main()
