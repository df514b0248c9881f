#!/usr/bin/env python3
"""After every start a node waits, because its disk may have been rolled back. An ordinary restart must cost little and raise no alarm.

usage: start_wait_test.py QUORATE QUORATE_NODE
"""
import contextlib
import os
import subprocess
import unittest

from admin_api import metrics, move_leader, wait_until_ready
from common import wait_until
from old_disk_case import NODE, ClusterCase

ENDLESS_WAIT_MS = 3_600_000


class StartWaitTest(ClusterCase):
    def is_waiting(self, node, namespace='default'):
        with self.cluster.client(node) as client:
            groups = [dict(zip(group[::2], group[1::2])) for group in client.fields('CLUSTER.HEALTH')['groups']]
        return any(group[b'waiting'] for group in groups if group[b'name'] == namespace.encode())

    def test_a_rollback_loses_nothing_if_the_informed_peer_arrives_during_the_wait(self):
        self.cluster.stop(2)
        self.cluster.stop(3)
        self.snapshot(3)
        self.start(3)
        self.acknowledge_writes(1)
        self.write_until_heard(1, 3)
        self.cluster.kill()
        self.restore(3)
        self.cluster.settings['start_wait_ms'] = ENDLESS_WAIT_MS  # a busy machine may be slow to start node 1
        self.cluster.start(NODE, 2, 3)
        self.assert_no_second_lock(2, 3, seconds=3)
        self.assertEqual(self.cluster.events(3, 'node.copied'), [])
        self.start(1)
        self.assert_acknowledged_writes()
        self.assertEqual(self.raised() & {'contradicted', 'writes_may_be_missing'}, set())

    def test_the_wait_ends_once_all_nodes_are_back(self):
        self.cluster.settings['start_wait_ms'] = ENDLESS_WAIT_MS
        for nodes in ((1, 2, 3), (1,), (2, 3)):
            self.cluster.kill(*nodes)
            self.start(*nodes)
            wait_until(lambda: not any(map(self.is_waiting, nodes)), 'no node waits')
        self.cluster.kill(1)
        self.assertEqual(self.run_on(2, 'INCR', 'first'), 2)

    def test_the_wait_runs_out_without_the_third_node(self):
        self.cluster.kill(1, 3)
        self.start(3)
        self.assertEqual(self.run_on(3, 'INCR', 'first'), 2)
        self.assertNotIn('old_disk', self.raised())

    def test_eventual_writes_do_not_wait(self):
        self.run_on(1, 'NS.CREATE', 'carts', 'eventual')
        self.run_on(3, 'KV.PUT', 'before', 1, 'W', 'all', namespace='carts')
        self.cluster.kill()
        self.cluster.settings['start_wait_ms'] = ENDLESS_WAIT_MS
        for node, copies in ((3, 1), (2, 'quorum')):
            self.cluster.start(NODE, node)
            with self.cluster.client(node, 'carts') as client:
                self.assertEqual(client.retry('GET', 'before'), b'1')
                client.retry('KV.PUT', 'after', 1, 'W', copies)
            self.assertTrue(self.is_waiting(node, 'carts'))

    def test_no_node_is_safe_to_stop_while_another_waits(self):
        """The idle eventual namespace gets no barrier, so node 3 waits there until an entry is appended."""
        self.run_on(1, 'NS.CREATE', 'carts', 'eventual')
        move_leader(self.cluster, 'carts', 1)
        wait_until(lambda: self.quorate('health', '--safe-to-stop', 3).returncode == 0, 'node 3 is safe to stop')
        self.cluster.stop(3)
        self.cluster.settings['start_wait_ms'] = ENDLESS_WAIT_MS
        self.start(3)

        def is_refused():
            answer = self.quorate('health', '--safe-to-stop', 1)
            self.assertTrue(answer.returncode != 0 or not self.is_waiting(3, 'carts'), answer.stdout)
            return 'waiting after its start' in answer.stdout

        wait_until(is_refused, 'the answer names the wait')
        with self.cluster.client(1) as client:
            client.switch('carts', 'strong')
        wait_until(lambda: self.quorate('health', '--safe-to-stop', 1).returncode == 0, 'node 3 counts again')

    def test_a_restart_writes_nothing_to_idle_eventual_namespaces(self):
        names = [f'idle{number}' for number in range(50)]
        for name in names:
            self.run_on(1, 'NS.CREATE', name, 'eventual')
        self.cluster.kill()
        self.cluster.settings['balance_leaders'] = False  # a new leader appends an entry
        self.start(1, 2, 3)
        for name in ('default', *names):
            move_leader(self.cluster, name, 1)

        def committed():
            wait_until(lambda: self.quorate('health', '--safe-to-stop', 2).returncode == 0, 'all nodes count')
            values = metrics(self.cluster, 1)
            self.assertFalse(any(values[f'namespace_proposals_pending{{namespace="{name}"}}'] for name in names))
            return [values[f'namespace_proposals_committed_total{{namespace="{name}"}}'] for name in ('default', *names)]

        for end in (self.cluster.stop, self.cluster.kill):
            strong, *idle = committed()
            end(3)
            self.start(3)
            after = committed()
            self.assertGreater(after[0], strong, 'the metric counts no barriers')
            self.assertEqual(after[1:], idle)

    def test_no_ordinary_change_of_the_directory_is_taken_for_a_copy(self):
        data = self.cluster.data(3)

        def change_the_owner():
            for path in (data, *data.rglob('*')):
                os.chown(path, os.getuid(), os.getgid())
                with contextlib.suppress(OSError):  # only root can, outside a user namespace
                    os.chown(path, 1, 1)

        def change_modes_and_times():
            subprocess.run(['chmod', '-R', 'go=', data], check=True)
            for path in data.rglob('*'):
                path.touch()

        def rename():
            self.cluster.settings['data'] = data.rename(self.folder / 'renamed').name

        stop, kill = self.cluster.stop, self.cluster.kill
        for change, end in ((change_the_owner, stop), (change_modes_and_times, kill), (rename, kill)):
            end(3)
            self.assertTrue((data / 'log/birth').read_bytes())
            change()
            self.start(3)
            self.run_on(3, 'INCR', 'first')
        wait_until_ready(self.cluster, *self.cluster.ids)
        self.assertEqual(self.cluster.events(3, 'node.copied'), [])
        self.assertNotIn('old_disk', self.raised())


if __name__ == '__main__':
    unittest.main()
