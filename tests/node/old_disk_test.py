#!/usr/bin/env python3
"""Real nodes that return from snapshots of their disks.

usage: old_disk_test.py QUORATE QUORATE_NODE
"""
import contextlib
import os
import shutil
import time
import unittest

import common
from admin_api import alarms, move_leader
from common import wait_until
from local_cluster import Cluster
from old_disk_case import ACKNOWLEDGED, NODE, PORT, ClusterCase

PARTITIONS = {'allow_faults': True, 'balance_leaders': False}


class OldDiskTest(ClusterCase):
    settings = PARTITIONS

    def write_without_node_2(self):
        with self.cluster.client(1) as one, self.cluster.client(3) as three:
            for client in (one, three):
                self.assertEqual(client('CLUSTER.CUT', 2), 'OK')
        for key in [*ACKNOWLEDGED, 'lock']:
            self.run_on(1, 'SET', key, 'first')

    def expect_a_pause(self):
        """Node 3 is recovering, and node 1 is down."""
        wait_until(lambda: self.has_alarm(3, 'old_disk'), 'node 3 raises the alarm')
        with self.cluster.client(2) as client:
            wait_until(lambda: self.assertNotEqual(client('SET', 'lock', 'second', 'NX'), 'OK') or self.has_alarm(2, 'no_leader'),
                       'node 2 has no leader')
        health = self.quorate('health')
        self.assertNotEqual(health.returncode, 0)
        self.assertIn('old_disk', health.stdout)

    def expect_all_writes(self):
        for node in self.cluster.ids:
            self.assertEqual(self.run_on(node, 'MGET', 'lock', *ACKNOWLEDGED), [b'first'] * 21)
        wait_until(lambda: self.quorate('health', '--safe-to-stop', 1).returncode == 0, 'node 3 counts again')
        self.assertFalse(any(self.has_alarm(node, 'writes_may_be_missing') for node in self.cluster.ids))
        self.cluster.kill(1)
        self.run_on(3, 'SET', 'last', 1)

    def lose_the_leader_and_restore_node_3(self):
        self.snapshot(3)
        self.write_until_heard(2, 3)
        self.write_without_node_2()
        self.cluster.kill(1, 3)
        self.restore(3)
        self.cluster.start(NODE, 3)

    def test_a_lagging_peer_and_a_dead_leader(self):
        self.lose_the_leader_and_restore_node_3()
        self.expect_a_pause()
        self.cluster.start(NODE, 1)
        self.expect_all_writes()

    def test_a_copy_of_an_earlier_boot_restarts_before_it_meets_a_restarted_peer(self):
        self.snapshot(3)
        self.cluster.stop(3)
        self.cluster.start(NODE, 3)
        self.write_until_heard(2, 3)
        self.write_without_node_2()
        self.cluster.kill()
        self.restore(3)
        for _ in range(2):
            self.cluster.start(NODE, 3)
            self.run_on(3, 'PING')
            self.cluster.stop(3)
        self.cluster.start(NODE, 2, 3)
        self.expect_a_pause()
        self.cluster.start(NODE, 1)
        self.expect_all_writes()

    def test_the_stored_directories_resume_their_recovery(self):
        self.unpack('old-disk.tar.xz')
        self.cluster.start(NODE, 2, 3)
        self.expect_a_pause()
        self.cluster.start(NODE, 1)
        self.expect_all_writes()
        self.assertEqual([self.cluster.events(node, 'node.old_disk') for node in self.cluster.ids], [[]] * 3)

    def test_the_stored_logs_of_several_boots_open(self):
        self.unpack('writers.tar.xz')
        self.cluster.start(NODE, 1, 2, 3)
        common_keys = ['sealed0', 'sealed1', 'sealed2', 'everywhere']
        for name, keys in (('carts', [*common_keys, 'alone0', 'alone1']), ('ended', common_keys)):
            for node in self.cluster.ids:
                with self.cluster.client(node, name) as client:
                    wait_until(lambda: client.rows() == dict.fromkeys(keys, 'first'), f'node {node} has all keys of {name}')

    def test_an_unfinished_fork_repair_of_an_earlier_release_stops_its_node_and_can_be_salvaged(self):
        self.unpack('fork-repair.tar.xz')
        self.cluster.start(NODE, 1, 2)
        with contextlib.suppress(AssertionError):  # it may exit before it listens
            self.cluster.start(NODE, 3)
        self.assertEqual(self.cluster.processes[3].wait(60), 65)
        self.assertIn('origin-forked', self.cluster.events(3, 'node.stopped')[-1]['why'])
        del self.cluster.processes[3]
        with self.cluster.client(1, 'carts') as client:
            self.assertEqual(client.retry('GET', 'forgotten999'), b'first')

        self.cluster.kill()
        (self.folder / 'rescue').mkdir()
        rescue = self.enterContext(Cluster(self.folder / 'rescue', PORT + 40, size=1, cluster='rescue'))
        salvage = rescue.run(NODE, 'alone', *map(self.cluster.data, self.cluster.ids), '--salvage', *rescue.arguments(1))
        self.assertEqual(salvage.returncode, 0, salvage.stderr)
        rescue.start(NODE, 1)
        keys = ['common0', 'common1', *(f'{prefix}{number}' for prefix in ('forgotten', 'alone') for number in range(1000))]
        with rescue.client(1, 'carts') as client:
            self.assertEqual(client.rows(), dict.fromkeys(keys, 'first'))

    def test_no_node_is_safe_to_stop_while_one_recovers(self):
        self.snapshot(3)
        self.write_until_heard(2, 3)
        self.cluster.kill(3)
        self.restore(3)
        self.run_on(1, 'CLUSTER.CUT', 2, 3)
        self.cluster.start(NODE, 3)
        wait_until(lambda: self.has_alarm(3, 'old_disk'), 'node 3 raises the alarm')
        answer = self.quorate('health', '--safe-to-stop', 1)
        self.assertNotEqual(answer.returncode, 0)
        self.assertIn('node 3 has the alarm old_disk', answer.stdout + answer.stderr)

    def test_all_nodes_return_from_different_moments(self):
        for node in (1, 2):
            self.snapshot(node)
            self.write_until_heard(3, node)
        self.run_on(3, 'SET', 'kept', 1)
        self.snapshot(3)
        self.run_on(3, 'SET', 'lost', 1)
        self.cluster.kill()
        self.restore(1, 2, 3)
        self.cluster.start(NODE, 3, 2, 1)
        for node in self.cluster.ids:
            self.assertEqual(self.run_on(node, 'MGET', 'kept', 'lost'), [b'1', None])
        self.assertTrue(any(self.has_alarm(node, 'writes_may_be_missing') for node in self.cluster.ids))
        self.assertIn('writes_may_be_missing', self.quorate('health').stdout)

    def test_a_peer_that_notices_too_late_keeps_its_data_and_can_be_replaced(self):
        self.run_on(1, 'CLUSTER.CUT', 2)
        self.run_on(3, 'CLUSTER.CUT', 2)
        self.run_on(3, 'SET', 'kept', 1)
        self.snapshot(3)
        self.write_until_heard(1, 3)
        self.run_on(1, 'NS.CREATE', 'lost', 'strong')
        self.run_on(1, 'MSET', 'lost', 1, 'lost too', 1)
        self.run_on(1, 'CLUSTER.CUT', 2, 3)
        self.cluster.kill(3)
        self.restore(3)
        self.cluster.start(NODE, 3)
        self.run_on(2, 'SET', 'new', 1)
        self.run_on(2, 'NS.CREATE', 'new', 'strong')
        self.run_on(2, 'SET', 'new', 1, namespace='new')
        self.run_on(1, 'CLUSTER.CUT')
        wait_until(lambda: self.has_alarm(3, 'writes_may_be_missing'), 'node 3 raises the alarm')
        wait_until(lambda: self.has_alarm(1, 'contradicted'), 'node 1 raises the alarm')
        self.cluster.stop(1)
        self.assertEqual(self.salvaged_rows('default', 1).keys() - {'filler'}, {'first', 'kept', 'lost', 'lost too'})
        self.cluster.ids = [2, 3]
        self.change_members('replace', '--lost', 1, new=4)
        for node in self.cluster.ids:
            self.assertEqual(self.run_on(node, 'MGET', 'kept', 'lost', 'new'), [b'1', None, b'1'])
            self.assertEqual([fields[fields.index(b'name') + 1] for fields in self.run_on(node, 'NS.LIST')], [b'default', b'new'])

    def test_salvage_when_the_third_node_is_dead_for_good(self):
        self.lose_the_leader_and_restore_node_3()
        wait_until(lambda: self.has_alarm(3, 'old_disk'), 'node 3 raises the alarm')
        for node in (2, 3):
            self.cluster.stop(node)
        self.cluster.settings.update(cluster='salvaged', members={2: f'127.0.0.1:{PORT + 12}'}, data='salvaged')
        done = self.cluster.run(NODE, 'alone', 'node2', 'node3', '--salvage', *self.cluster.arguments(2))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn('only these members had received: 1 3', done.stdout)
        self.cluster.start(NODE, 2)
        self.assertEqual(self.run_on(2, 'INCR', 'first'), 2)

    def test_kills_are_not_taken_for_old_disks(self):
        writers = [common.Writer(f'w{node}', [self.cluster.place(node)]) for node in self.cluster.ids]
        for writer in writers:
            writer.start()
        self.addCleanup(common.end, writers)
        for nodes in ((1,), (2, 3), (1, 2, 3), (3,), (1, 2, 3)):
            common.wait_for_progress(writers)
            self.cluster.kill(*nodes)
            self.cluster.start(NODE, *nodes)
        common.wait_for_progress(writers)
        self.assertEqual([self.cluster.events(node, 'node.old_disk') for node in self.cluster.ids], [[]] * 3)


class EventualTest(ClusterCase):
    """Node 3 accepts eventual writes on its old disk before it meets a peer."""
    settings = {**PARTITIONS, 'snapshot_every': 20, 'log_keep': 2, 'log_budget_mb': 1}

    def setUp(self) -> None:
        super().setUp()
        self.expected: dict[str, str] = {}
        self.run_on(1, 'NS.CREATE', 'carts', 'strong')
        self.write(3, 'compacted', 200)  # so that no lost state can be rebuilt from the log
        with self.cluster.client(1) as client:
            client.switch('carts', 'eventual')
        self.write(3, 'first', 1, 'all')
        self.cluster.stop(3)  # flushes its stores, so that a copy knows the namespace
        self.cluster.start(NODE, 3)
        self.write(3, 'common', 2, 'all')

    def write(self, node: int, prefix: str, count: int, copies: int | str = 1) -> None:
        with self.cluster.client(node, 'carts') as client:
            for number in range(count):
                client.retry('KV.PUT', f'{prefix}{number}', prefix, 'W', copies)
                self.expected[f'{prefix}{number}'] = prefix

    def restore_alone(self) -> None:
        self.cluster.kill()
        self.restore(3)
        self.cluster.start(NODE, 3)

    def wait_for_rows(self) -> None:
        for node in self.cluster.ids:
            with self.cluster.client(node, 'carts') as client:
                with contextlib.suppress(AssertionError):  # the assertion below shows the difference
                    wait_until(lambda: client.rows() == self.expected, f'node {node} has all keys')
                self.assertEqual(client.rows(), self.expected, f'node {node}')

    def expect_convergence(self, *accepted_alarms: str) -> None:
        """Also of later writes, and after a switch, which needs every log on every node."""
        self.wait_for_rows()
        for node in self.cluster.ids:
            self.write(node, f'later{node}-', 3, 'all')
        self.wait_for_rows()
        with self.cluster.client(1) as client:
            client.switch('carts', 'strong')
        self.wait_for_rows()
        # These outlast their cause. The second is about Raft: the first peer that node 3 meets may not have heard it since the copy.
        lasting = {'old_disk', 'writes_may_be_missing', *accepted_alarms}
        for node in self.cluster.ids:
            wait_until(lambda: alarms(self.cluster, node) <= lasting, f'the other alarms of node {node} have cleared')
            raised = {event['alarm'] for event in self.cluster.events(node, 'alarm.raised')}
            self.assertEqual(raised & {'origin_forked', 'replica_diverged'}, set(), f'node {node}')

    def test_a_partitioned_peer_has_the_forgotten_writes_while_the_others_compact(self) -> None:
        self.compact_without_node_2(forgotten_elections=0)
        self.partition()
        self.expect_convergence('contradicted')  # this is beyond the fault model, and the random terms decide whose log is contradicted

    def test_that_peer_also_has_the_latest_term(self) -> None:
        """It then wins the election after the partition, and contradicts what the others have committed."""
        self.compact_without_node_2(forgotten_elections=3)
        self.partition(3)
        wait_until(lambda: any(event['namespace'] == 'carts' for event in self.cluster.events(1, 'node.contradicted')),
                   'node 2 has contradicted node 1')
        self.partition()
        wait_until(lambda: self.has_alarm(1, 'contradicted'), 'node 1 raises the alarm')
        self.cluster.kill()
        self.assertEqual(self.salvaged_rows('carts', 1, 2, 3), self.expected)

    def partition(self, *nodes: int) -> None:
        for node in (1, 2):
            self.run_on(node, 'CLUSTER.CUT', *nodes)

    def compact_without_node_2(self, forgotten_elections: int) -> None:
        move_leader(self.cluster, 'carts', 2)
        self.run_on(1, 'CLUSTER.CUT', 2, 3)
        self.snapshot(3)
        for _ in range(forgotten_elections):
            self.cluster.kill(2)
            self.cluster.start(NODE, 2)
            self.run_on(2, 'CLUSTER.CUT', 1)
            move_leader(self.cluster, 'carts', 2)
        self.write(3, 'forgotten', 20, 'quorum')
        self.run_on(2, 'CLUSTER.CUT', 1, 3)
        self.cluster.kill(3)
        self.restore(3)
        self.run_on(1, 'CLUSTER.CUT', 2)
        self.cluster.start(NODE, 3)
        move_leader(self.cluster, 'carts', 1)
        self.write(3, 'new', 20, 'quorum')
        with self.cluster.client(3, 'carts') as client:
            for _ in range(100):
                client.retry('KV.PUT', 'filler', os.urandom(25_000).hex(), 'W', 'quorum')
                time.sleep(0.03)  # compaction runs in the background
            client.retry('DEL', 'filler')

    def test_writes_in_an_era_that_has_ended_are_listed(self) -> None:
        self.snapshot(3)
        with self.cluster.client(1) as client:
            client.switch('carts', 'strong')
        self.write(1, 'strong', 1)
        self.restore_alone()
        late = {f'alone{number}'.encode(): b'late' for number in range(20)}
        with self.cluster.client(3, 'carts') as client:
            for key, value in late.items():
                client.retry('SET', key, value)
        self.cluster.start(NODE, 1, 2)

        def listed() -> list[tuple[bytes, bytes]]:
            with self.cluster.client(1) as client:
                records = client.fields('NS.LATE', 'carts')['records']
            fields = [dict(zip(record[::2], record[1::2])) for record in records]
            return sorted((record[b'key'], record[b'value']) for record in fields)

        wait_until(lambda: len(listed()) >= len(late), 'the writes are listed')
        self.write(3, 'rejoined', 1)
        self.wait_for_rows()
        self.assertEqual(listed(), sorted(late.items()))

    def test_a_snapshot_of_a_stopped_node(self) -> None:
        self.cluster.stop(3)
        self.snapshot(3)
        self.cluster.start(NODE, 3)
        self.write(3, 'forgotten', 20, 'all')
        self.restore_alone()
        self.write(3, 'alone', 30)  # more than it has forgotten, so that no count of entries shows the loss
        self.cluster.start(NODE, 1, 2)
        self.expect_convergence()

    def test_the_restored_node_also_loses_its_state(self) -> None:
        self.snapshot(3)
        self.write(3, 'forgotten', 20, 'all')
        self.restore_alone()
        self.write(3, 'alone', 5)
        self.cluster.stop(3)
        shutil.rmtree(self.cluster.data(3) / 'map')
        self.cluster.start(NODE, 1, 2, 3)
        self.expect_convergence()


if __name__ == '__main__':
    unittest.main()
