#!/usr/bin/env python3
"""A rolling upgrade of a cluster whose secret and password files have a byte order mark and CRLF, which release 0.1.0 took as part
of the secret. `tools/dev upgrade` builds the programs.

usage: secret_upgrade_test.py RELEASED_QUORATE_NODE QUORATE_NODE QUORATE
"""
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

from common import wait_until
from local_cluster import Cluster

OLD, NEW, QUORATE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(3))
PORT = 16200
BOM = b'\xef\xbb\xbf'
SECRET = b'a secret that all members have'


class SecretUpgradeTest(unittest.TestCase):
    def create(self, secret):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        password = BOM + b'secret\r\n'
        (directory / 'secret').write_bytes(secret)
        (directory / 'password').write_bytes(password)
        hashed = subprocess.check_output([OLD, 'password'], input=password).decode().strip()
        (directory / 'users').write_text(json.dumps({'ann': {'password': hashed, 'may': {'*': 'admin'}}}))
        self.cluster = self.enterContext(Cluster(directory, PORT, peer_secret_file='secret', users_file='users'))
        self.cluster.create(OLD)
        self.assert_all_write()

    def assert_all_write(self):
        for node in self.cluster.ids:
            put = [QUORATE, 'put', 'a', '1', '--at', self.cluster.place(node), '--user', 'ann', '--password-file', 'password']
            wait_until(lambda: subprocess.run(put, cwd=self.cluster.directory, capture_output=True, check=False).returncode == 0,
                       f'node {node} accepts a write')

    def restart(self, node, program):
        self.cluster.stop(node)
        before = len(self.cluster.events(node, 'peer.up'))
        self.cluster.start(program, node)
        wait_until(lambda: len({event['peer'] for event in self.cluster.events(node, 'peer.up')[before:]}) == 2,
                   f'node {node} is connected to both peers')
        self.assert_all_write()

    def test_the_cluster_is_upgraded_and_then_its_file_is_converted(self):
        self.create(BOM + SECRET + b'\r\n')
        for node, program in ((2, NEW), (2, OLD), (2, NEW), (1, NEW), (3, NEW)):
            self.restart(node, program)
        (self.cluster.directory / 'secret').write_bytes(SECRET + b'\n')
        for node in (2, 3, 1):
            self.restart(node, NEW)

    def test_a_secret_that_is_long_enough_only_with_its_cr_still_connects(self):
        self.create(SECRET[:15] + b'\r\n')
        self.restart(2, NEW)
        self.assertIn('at least 16 bytes', self.cluster.events(2, 'tls.invalid')[0]['why'])
        self.assertEqual(self.cluster.run(NEW, '--check-config', *self.cluster.arguments(2)).returncode, 78)

    def test_an_upgraded_node_with_crlf_connects_to_old_nodes_without(self):
        self.create(SECRET + b'\n')
        self.restart(1, NEW)
        (self.cluster.directory / 'secret').write_bytes(SECRET + b'\r\n')
        self.restart(2, NEW)


if __name__ == '__main__':
    unittest.main()
