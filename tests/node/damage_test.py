#!/usr/bin/env python3
"""A flipped bit in the state store: a scan, `check` and `alone` fail with exit code 65 and name the file.

usage: damage_test.py QUORATE_NODE
"""
import os
import pathlib
import socket
import sys
import tempfile
import threading
import unittest
from unittest import mock

from common import wait_until
from local_cluster import Cluster

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16030


class NotifySocket:
    """Reads notifications as they come, as systemd does. The kernel queues only ten, and then blocks the sender."""

    def __init__(self, path):
        self.path = path
        self.messages = []
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.reader = threading.Thread(target=self.read)

    def __enter__(self):
        self.socket.bind(self.path)
        self.reader.start()
        return self

    def __exit__(self, *_):
        self.socket.shutdown(socket.SHUT_RD)
        self.reader.join()
        self.socket.close()

    def read(self):
        while message := self.socket.recv(100):
            self.messages.append(message)


class DamageTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT, size=1, scrub_rate_mb=0))
        self.cluster.create(NODE)
        with self.cluster.client(1) as client:
            for first in range(0, 2000, 100):
                client.retry('MSET', *(word for row in range(first, first + 100) for word in (f'key{row}', 'v' * 1000)))
        self.cluster.stop(1)
        self.assertIn('2000 rows', self.cluster.run(NODE, 'check', 'node1').stdout)
        self.file = max((self.cluster.data(1) / 'map').glob('*.sst'), key=lambda file: file.stat().st_size)
        content = bytearray(self.file.read_bytes())
        content[len(content) // 2] ^= 1
        self.file.write_bytes(content)

    def names_the_file(self, code, message):
        self.assertEqual(code, 65, message)
        self.assertIn(f'node1/map/{self.file.name}', message)

    def assert_feeds_the_watchdog_while_it_restarts(self, systemd):
        """A restart pauses for a second. The node that has stopped sends nothing more."""
        seen = len(systemd.messages)
        wait_until(lambda: len(systemd.messages) >= seen + 2, 'two more notifications arrive')
        self.assertEqual(systemd.messages[seen:seen + 2], [b'WATCHDOG=1'] * 2)

    def test_check(self):
        done = self.cluster.run(NODE, 'check', 'node1')
        self.names_the_file(done.returncode, done.stderr)

    def test_alone_leaves_no_node(self):
        new = self.cluster.arguments(1, cluster='new', data='new')
        done = self.cluster.run(NODE, 'alone', 'node1', *new)
        self.names_the_file(done.returncode, done.stderr)
        self.assertNotEqual(self.cluster.run(NODE, 'run', *new).returncode, 0)

    def test_a_scan_stops_the_node(self):
        self.cluster.settings['damage_confirm_ms'] = 1000
        systemd = self.enterContext(NotifySocket(str(self.cluster.directory / 'notify')))
        with mock.patch.dict(os.environ, NOTIFY_SOCKET=systemd.path, WATCHDOG_USEC='400000'):
            self.cluster.start(NODE, 1)
        with self.cluster.client(1) as client, self.assertRaises(ConnectionError):
            client.rows()
        self.assert_feeds_the_watchdog_while_it_restarts(systemd)
        code = self.cluster.processes[1].wait(60)
        self.names_the_file(code, self.cluster.events(1)[-1]['why'])
        self.assertTrue(self.cluster.events(1, 'node.restarts'))


if __name__ == '__main__':
    unittest.main()
