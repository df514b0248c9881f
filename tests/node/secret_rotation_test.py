#!/usr/bin/env python3
"""Rotating the peer secret by rolling restarts, as docs/operate/tls-and-passwords.md describes it.

usage: secret_rotation_test.py QUORATE_NODE
"""
import hashlib
import json
import pathlib
import re
import sys
import tempfile
import unittest

from admin_api import get, wait_until_ready
from common import wait_until
from grpc_client import GrpcCluster, Stub, failure
from grpc_main import main

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 19000
FILES = {
    'old': 'the old secret of the cluster\n',
    'new': 'the new secret of the cluster\r\n',
    'other': 'the secret of another cluster\n',
    'short': 'short\n',
    'users': json.dumps({'ann': {'password': 'sha256:salt:' + hashlib.sha256(b'saltanns').hexdigest(), 'may': {'*': 'admin'}}}),
}


class SecretRotationTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in FILES.items():
            (self.directory / name).write_text(text)
        self.writes = 0

    def start(self, size):
        self.cluster = self.enterContext(GrpcCluster(self.directory, PORT, size, peer_secret_file='old', users_file='users',
                                                     etcd_namespace='default'))
        self.cluster.create(NODE)
        wait_until_ready(self.cluster, *self.cluster.ids)
        return self.cluster

    def start_node(self, node, secret, alternate=''):
        self.cluster.settings.update(peer_secret_file=secret, peer_alternate_secret_file=alternate)
        self.cluster.start(NODE, node)

    def links(self, node):
        return len(re.findall(r'^quorate_peer_up\S+ 1$', get(self.cluster, node, '/metrics', 'ann:anns').text, re.MULTILINE))

    def write_through_running_nodes(self):
        for node in self.cluster.processes:
            with self.cluster.client(node) as client:
                self.assertEqual(client('AUTH', 'ann', 'anns'), 'OK')
                self.writes += 1
                client.retry('SET', self.writes, 'value')

    def log_in(self, node):
        with self.cluster.api(node) as api:
            return Stub(api, 'etcdserverpb.Auth').Authenticate(name='ann', password='anns').token

    def accepting(self, token):
        """The nodes that accept it."""
        def accepts(node):
            with self.cluster.api(node, metadata=[('token', token)]) as api:
                code = failure(api.cluster.Status)[0]
            self.assertIn(code, ('OK', 'UNAUTHENTICATED'))
            return code == 'OK'

        return [node for node in self.cluster.ids if accepts(node)]

    def test_three_rolling_restarts_keep_the_quorum_and_the_tokens(self):
        cluster = self.start(3)
        old_token = self.log_in(1)
        for secret, alternate in (('old', 'new'), ('new', 'old'), ('new', '')):
            self.assertEqual(self.accepting(old_token), [1, 2, 3])
            for node in (2, 1, 3):
                cluster.stop(node)
                self.write_through_running_nodes()  # needs the link between the other two
                self.start_node(node, secret, alternate)
                wait_until(lambda: all(self.links(one) == 2 for one in cluster.ids), 'all nodes are connected')
                wait_until_ready(cluster, node)
                self.assertEqual(self.accepting(self.log_in(node)), [1, 2, 3])
        self.assertEqual(self.accepting(old_token), [])
        with cluster.client(3) as client:
            client('AUTH', 'ann', 'anns')
            self.assertEqual(client.retry('DBSIZE'), self.writes)

    def test_nodes_connect_only_if_they_share_a_secret(self):
        cluster = self.start(2)

        def restart(first, second):
            cluster.kill()
            (self.directory / 'node2.log').unlink()
            self.start_node(1, *first)
            self.start_node(2, *second)

        for first, second in ((['old', 'new'], ['new']), (['new'], ['old', 'new']), (['old', 'new'], ['other', 'new'])):
            restart(first, second)
            wait_until(lambda: self.links(2) == 1, f'{first} connects with {second}')
        for first, second in ((['new'], ['old']), (['new', 'other'], ['old']), (['new'], ['old', 'other'])):
            restart(first, second)
            wait_until(lambda: any('peer_secret_file' in event['why'] for event in cluster.events(2, 'peer.unreachable')),
                       f'{first} refuses {second}')
            self.assertEqual(cluster.events(2, 'peer.up'), [])

    def test_the_configuration_check_reads_the_alternate_secret(self):
        cluster = GrpcCluster(self.directory, PORT, 1)
        for secret, alternate, error in (('old', 'short', 'short: the secret must be at least 16 bytes'),
                                         ('old', 'absent', 'absent: No such'), ('', 'new', 'peer_secret_file: required')):
            done = cluster.run(NODE, '--check-config', *cluster.arguments(1, peer_secret_file=secret, peer_alternate_secret_file=alternate))
            self.assertEqual(done.returncode, 78)
            self.assertIn(error, done.stderr)


if __name__ == '__main__':
    main()
