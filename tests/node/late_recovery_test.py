#!/usr/bin/env python3
"""Node 3 holds late writes of both kinds. They survive damage to its stores, a forced new cluster and a salvage.

usage: late_recovery_test.py QUORATE_NODE
"""
import pathlib
import shutil
import sys
import tempfile
import unittest

from common import wait_until
from local_cluster import Cluster

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16530
NAMES = ('default', 'carts')
LATE = {f'key{row}': f'<{row}>' * 3000 for row in range(5)}
ROWS = {**LATE, 'both': 'strong'}


class LateRecoveryTest(unittest.TestCase):
    def setUp(self):
        cluster = self.cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT, allow_faults=True))
        cluster.create(NODE)
        self.send(3, None, ('NS.CREATE', 'carts', 'eventual'), ('NS.FALLBACK', 'default', 'ALLOW'), ('GET', 'both'))
        self.send(3, 'carts', ('KV.PUT', 'both', 'first', 'W', 'all'))
        self.send(3, None, ('CLUSTER.CUT', 1, 2), ('NS.FALLBACK', 'default', 'START'))
        for name in NAMES:
            self.send(3, name, *(('SET', *row) for row in LATE.items()), ('SET', 'both', 'outranked value'))
        cluster.kill(3)
        with cluster.client(1) as client:
            wait_until(lambda: client('NS.MODE', 'carts', 'strong', 'WITHOUT', 3) == 'OK', 'carts is strong')
        for name in NAMES:
            self.send(1, name, ('SET', 'both', 'strong'), ('GET', 'both'))

    def send(self, node, namespace, *commands):
        with self.cluster.client(node, namespace) as client:
            return [client.retry(*command) for command in commands][-1]

    def assert_rows(self, node, rows):
        for name in NAMES:
            with self.cluster.client(node, name) as client:
                wait_until(lambda: client.rows() == rows, f'{name} has the late writes')
                if rows['both'] == 'strong':
                    wait_until(lambda: 'outranked value' in str(client('NS.LATE', name)), f'{name} lists the outranked write')

    def assert_settled(self, node):
        self.send(node, None, ('NS.FALLBACK', 'default', 'DENY'))
        with self.cluster.client(node) as client:
            for name in NAMES:
                client.switch(name, 'eventual')  # refused while there is a debt

    def force(self, node, *words):
        self.cluster.kill()
        self.cluster.settings.update(cluster='new', data='new' + ''.join(words), members={node: f'127.0.0.1:{PORT + 10 + node}'})
        done = self.cluster.run(NODE, 'alone', *words, *self.cluster.arguments(node))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.cluster.start(NODE, node)
        return done.stdout

    def test_the_intact_writes_drain_from_a_damaged_log_and_a_lost_state(self):
        for file in filter(pathlib.Path.is_file, (self.cluster.data(3) / 'log').rglob('*')):
            if b'<2>' * 100 in (content := file.read_bytes()):
                file.write_bytes(content.replace(b'<2>' * 100, b'<x>' * 100))
        shutil.rmtree(self.cluster.data(3) / 'map')
        self.cluster.start(NODE, 3)
        self.assert_rows(1, {key: value for key, value in ROWS.items() if key != 'key2'})
        self.assert_settled(1)

    def test_a_new_cluster_gets_the_late_writes_of_its_directories(self):
        self.assertEqual(self.force(3, 'node1', 'node2', 'node3', '--salvage'), 'nothing was lost\n')
        self.assert_rows(3, ROWS)
        self.assert_settled(3)
        self.force(3, 'node3')
        self.assert_rows(3, {**LATE, 'both': 'outranked value'})
        self.assertIn('only these members had received: 3\n', self.force(1, 'node1', 'node2', '--salvage'))
        self.assert_settled(1)


if __name__ == '__main__':
    unittest.main()
