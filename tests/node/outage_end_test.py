#!/usr/bin/python3
"""The end of an outage does no harm: keys end as their own clients saw them, and the returning node keeps serving.

usage: outage_end_test.py QUORATE_NODE
"""
import contextlib
import os
import pathlib
import signal
import sys
import time
import unittest

import admin_api
from common import memory_directory, wait_until
from local_cluster import Client, Cluster, Error

NODE = pathlib.Path(sys.argv.pop(1)).resolve()


class OutageEndTest(unittest.TestCase):
    def start(self, **settings):
        sentinels = {node: f'127.0.0.1:{7100 + 10 * node}' for node in (1, 2, 3)}
        self.cluster = self.enterContext(Cluster(self.enterContext(memory_directory()), 7000, allow_faults=True,
                                                 sentinel_addresses=sentinels, sentinel_namespaces=2, **settings))
        arguments = self.cluster.arguments
        self.cluster.arguments = lambda node: arguments(node, sentinel_listen=sentinels[node])
        self.cluster.create(NODE)
        self.cluster.wait_for_latest_version()
        self.client(1).retry('NS.FALLBACK', 'default', 'ALLOW')
        for node in self.cluster.ids:
            self.client(node).retry('SET', f'through {node}', 'v')
            wait_until(lambda: self.metric(node, 'fallback_allowed') == 1, f'node {node} allows fallback')

    def client(self, node, name=None):
        return self.enterContext(self.cluster.client(node, name))

    def metric(self, node, metric, name='default'):
        return admin_api.metrics(self.cluster, node).get(f'namespace_{metric}{{namespace="{name}"}}')

    def partition(self, *nodes):
        """On the other nodes, so that it outlasts a restart of node 3."""
        for node in 1, 2:
            self.client(node).retry('CLUSTER.CUT', *nodes)

    def start_fallback(self, node):
        wait_until(lambda: not isinstance(self.client(node)('NS.FALLBACK', 'default', 'START'), Error), 'fallback starts')

    def test_refreshed_keys_outlive_both_kinds_of_outage(self):
        self.start()
        one = self.client(1)
        one.retry('NS.CREATE', 'sessions', 'eventual')
        names = ('default', 'sessions')
        away = [self.client(3, name) for name in names]
        for client in away:
            for key in 'extended', 'persisted', 'deleted':
                client.retry('SET', key, 'v', 'EX', 600)
        for name in names:
            for node in self.cluster.ids:
                client = self.client(node, name)
                wait_until(lambda: client('GET', 'deleted') == b'v', f'node {node} has applied the keys')
        self.partition(3)
        self.start_fallback(3)
        wait_until(lambda: one('NS.MODE', 'sessions', 'strong', 'WITHOUT', 3) == 'OK', 'the switch completes')
        for name, client in zip(names, away):
            self.assertEqual(client.pipeline([('SET', 'new', 'v', 'EX', 3), ('EXPIRE', 'extended', 3), ('EXPIRE', 'persisted', 3),
                                              ('GETEX', 'new', 'EX', 600), ('EXPIRE', 'extended', 600), ('PERSIST', 'persisted'),
                                              ('EXPIRE', 'deleted', 900), ('EXPIRE', 'absent', 600)]), ['OK', 1, 1, b'v', 1, 1, 1, 0])
            self.client(1, name).retry('DEL', 'deleted')
        time.sleep(3)  # the drain then begins with writes that have expired
        self.partition()
        for name, client in zip(names, away):
            wait_until(lambda: self.metric(3, 'late_list_records', name), f'{name} has drained')
            self.assertEqual(client.retry('MGET', 'new', 'extended', 'persisted', 'deleted'), [b'v', b'v', b'v', None], name)
            self.assertEqual(client('TTL', 'persisted'), -1)
            self.assertEqual(self.metric(3, 'late_list_records', name), 1)

    def test_a_write_in_doubt_does_not_undo_later_ones(self):
        self.start()
        for restarts in False, True:
            with self.subTest(restarts=restarts):
                admin_api.move_leader(self.cluster, 'default', 1)
                one = self.client(1)
                one.retry('SET', 'order', 'new')
                for node in 2, 3:
                    os.kill(self.cluster.processes[node].pid, signal.SIGSTOP)
                self.assertIsInstance(one('SET', 'order', 'pending'), Error)
                self.cluster.kill(2, 3)
                if restarts:
                    self.cluster.kill(1)
                    self.cluster.start(NODE, 1)
                self.start_fallback(1)
                self.assertEqual(self.client(1).pipeline([('SET', 'order', 'paid'), ('SET', 'order', 'shipped')]), ['OK', 'OK'])
                self.cluster.start(NODE, 2)
                self.wait_for_drain(1)
                self.assertEqual(self.client(1).retry('GET', 'order'), b'shipped')
                self.assertEqual(self.metric(1, 'late_list_records'), 0)
                self.cluster.start(NODE, 3)

    @staticmethod
    def is_node_3_named():
        with contextlib.suppress(OSError), Client(7130) as sentinel:
            return sentinel('SENTINEL', 'get-master-addr-by-name', 'default') == [b'127.0.0.1', b'7131']
        return False

    def wait_for_drain(self, node):
        wait_until(lambda: self.metric(node, 'fallback_bytes') == 0, f'node {node} has drained')

    def test_a_long_load_fits_the_memory_limit_and_survives_a_kill(self):
        self.start(fallback_memory_mb=1)
        self.partition(3)
        self.start_fallback(3)
        three = self.client(3)
        three.retry('SET', 'cold', 'first')
        for round_number in range(40):
            self.assertEqual(set(three.pipeline([('SET', key, f'{round_number:1000}') for key in range(500)])), {'OK'})
        wait_until(lambda: 'fallback_filling' in admin_api.alarms(self.cluster, 3), 'the alarm is raised')
        self.assertIn('fallback_memory_mb', three('SET', 'large', 'v' * 500_000))
        self.cluster.kill(3)
        self.cluster.start(NODE, 3)
        three = self.client(3)
        self.assertEqual(three.retry('GET', 'cold'), b'first')
        wait_until(self.is_node_3_named, 'Sentinel names node 3')
        self.partition()
        self.wait_for_drain(3)
        self.assertEqual(self.client(1).retry('MGET', 'cold', *range(500)), [b'first'] + [f'{39:1000}'.encode()] * 500)
        self.assertLess(self.metric(3, 'late_applied_total'), 3000)


if __name__ == '__main__':
    unittest.main()
