#!/usr/bin/env python3
"""An operator's mistakes, and nodes that do not belong to the cluster, do not stop a healthy majority.

usage: availability_test.py QUORATE QUORATE_NODE
"""
import pathlib
import shutil
import signal
import subprocess
import sys
import unittest

from admin_api import alarms, health, is_ready, move_leader, wait_until_ready
from common import memory_directory, wait_until
from local_cluster import Cluster

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
PORT = 19200


def peer(node):
    return f'127.0.0.1:{PORT + 10 + node}'


class AvailabilityTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(self.enterContext(memory_directory()), PORT))
        self.cluster.create(NODE)
        self.ask(1, 'NS.CREATE', 'carts', 'eventual')
        wait_until_ready(self.cluster, 1, 2, 3)

    def ask(self, node, *words, namespace=None):
        with self.cluster.client(node, namespace) as client:
            return client.retry(*words)

    def assert_serve(self, *nodes):
        for node in nodes:
            for namespace in ('default', 'carts'):
                self.assertEqual(self.ask(node, 'SET', 'written at', node, namespace=namespace), 'OK')

    def members(self, node):
        done = subprocess.run([QUORATE, 'members', '--at', self.cluster.place(node)], text=True, capture_output=True, check=True)
        return [member for member in range(1, 6) if peer(member) in done.stdout]

    def test_a_removal_that_needs_a_dead_member_is_refused(self):
        move_leader(self.cluster, 'default', 1)
        self.cluster.kill(3)
        for node in (1, 2):
            wait_until(lambda at=node: self.cluster.events(at, 'peer.down'), f'node {node} misses node 3')
            with self.cluster.client(node) as client:
                self.assertRegex(client('CLUSTER.REMOVE', 1), '^ERR not applied: .*unreachable or stalled: node 3;')
                self.assertRegex(client('CLUSTER.TRANSFER', 'default', 3), '^ERR')
        self.assert_serve(1, 2)
        self.ask(1, 'CLUSTER.REMOVE', 3, 'LOST')
        wait_until(lambda: self.members(1) == [1, 2], 'node 3 is removed')
        self.assert_serve(1, 2)

    def test_a_pending_removal_waits_for_a_member_that_has_just_failed_and_can_be_cancelled(self):
        move_leader(self.cluster, 'default', 1)
        self.cluster.processes[3].send_signal(signal.SIGSTOP)  # its connections stay open
        with self.cluster.client(2) as client:
            client('CLUSTER.REMOVE', 1)  # accepted, unless this machine is slow
        wait_until(lambda: health(QUORATE, self.cluster, at=(1, 2))[1]['health'] == 'degraded', 'node 3 is missed')
        self.assert_serve(1, 2)
        self.ask(2, 'CLUSTER.ADD', 1, peer(1))
        self.cluster.processes[3].send_signal(signal.SIGCONT)
        wait_until(lambda: health(QUORATE, self.cluster)[1]['health'] == 'healthy', 'the cluster is healthy')
        self.assertEqual(self.members(2), [1, 2, 3])
        self.cluster.kill(2)
        self.assert_serve(1, 3)

    def test_a_removed_node_that_returns_is_told_and_reports_its_writes(self):
        self.ask(3, 'GET', 'absent', namespace='carts')  # it cannot learn of the namespace later
        self.ask(1, 'NS.FALLBACK', 'default', 'ALLOW')
        self.ask(3, 'GET', 'absent')
        self.cluster.stop(3)
        self.ask(1, 'CLUSTER.REMOVE', 3, 'LOST')
        wait_until(lambda: self.members(1) == self.members(2) == [1, 2], 'node 3 is removed')
        for node in (1, 2):
            self.cluster.stop(node)
        self.cluster.start(NODE, 3)
        self.ask(3, 'NS.FALLBACK', 'default', 'START')
        for namespace in ('carts', 'default'):
            self.ask(3, 'SET', 'only at node 3', 1, namespace=namespace)
        self.cluster.start(NODE, 1, 2)
        wait_until(lambda: {event['namespace'] for event in self.cluster.events(3, 'namespace.writes_left_behind')} == {'carts', 'default'},
                   'node 3 reports its eventual write and its fallback write')
        self.assert_serve(1, 2)
        self.cluster.kill(1, 2)
        links = len(self.cluster.events(1, 'peer.up'))
        self.cluster.start(NODE, 1)
        wait_until(lambda: len(self.cluster.events(1, 'peer.up')) > links, 'node 3 connects')
        self.cluster.start(NODE, 2)
        wait_until_ready(self.cluster, 1, 2)  # they do not wait for that write
        self.cluster.kill(1, 2)
        self.cluster.stop(3)
        self.cluster.start(NODE, 3)
        with self.cluster.client(3, 'carts') as client:
            self.assertRegex(client('SET', 'key', 1), '^LEFT ')
        self.assertIn('removed', alarms(self.cluster, 3))
        self.assertFalse(is_ready(self.cluster, 3))

    def test_a_node_of_another_cluster_with_the_same_name_stops_no_member(self):
        cluster = self.cluster
        old_members = cluster.settings['members']
        cluster.kill()
        for node in (1, 2):
            shutil.rmtree(cluster.data(node))
        cluster.ids = (1, 2, 4)
        cluster.settings['members'] = {node: peer(node) for node in cluster.ids}
        cluster.create(NODE)
        self.ask(1, 'NS.CREATE', 'carts', 'eventual')
        wait_until_ready(cluster, 1, 2, 4)
        cluster.settings['members'] = old_members
        cluster.start(NODE, 3)
        for node in (1, 2):
            wait_until(lambda at=node: 'another cluster' in str(cluster.events(at)), f'node {node} refuses node 3')
        self.assert_serve(1, 2, 4)
        self.assertEqual([process.poll() for process in cluster.processes.values()], [None] * 4)
        self.assertEqual(health(QUORATE, cluster)[1]['health'], 'healthy')

    def test_a_node_without_a_leader_raises_an_alarm_and_a_healthy_cluster_none(self):
        self.assert_serve(1, 2, 3)
        self.assertEqual([alarms(self.cluster, node) for node in (1, 2, 3)], [set()] * 3)
        self.cluster.kill(2, 3)
        wait_until(lambda: alarms(self.cluster, 1) == {'no_leader'}, 'node 1 raises the alarm')
        code, report = health(QUORATE, self.cluster, at=(1,))
        self.assertEqual((code, report['stalls']), (1, ['node 1 has the alarm no_leader']))
        wait_until(lambda: 'no_leader' in [event['alarm'] for event in self.cluster.events(1, 'alarm.raised')], 'the alarm is logged')
        self.cluster.start(NODE, 2)
        wait_until(lambda: 'no_leader' in [event['alarm'] for event in self.cluster.events(1, 'alarm.cleared')], 'the alarm clears')


if __name__ == '__main__':
    unittest.main()
