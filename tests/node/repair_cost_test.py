#!/usr/bin/env python3
"""A repair costs no more than its fault and does not get stuck, and the state store stays within its disk and its cache.

usage: repair_cost_test.py QUORATE QUORATE_NODE FAULTY_DISK_LIBRARY
"""
import contextlib
import pathlib
import random
import shutil
import subprocess
import sys
import time
import unittest

import common
from admin_api import alarms, health, is_ready, metrics, move_leader, wait_until_ready
from common import memory_directory, wait_until
from faulty_cluster import FaultyCluster
from local_cluster import Cluster, Error

common.isolate('mount -t tmpfs tmpfs /mnt')

LIBRARY = pathlib.Path(sys.argv.pop(3)).resolve()
NODE = pathlib.Path(sys.argv.pop(2)).resolve()
QUORATE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 18400
SMALL = {'log_budget_mb': 32, 'map_buffer_mb': 4, 'snapshot_every': 40, 'log_keep': 4, 'scrub_rate_mb': 0}
FOREVER = 1 << 30


def put(client, keys, size):
    for key in keys:
        client.retry('SET', key, random.Random(key).randbytes(size))


class RepairCostTest(unittest.TestCase):
    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.directory = pathlib.Path(self.stack.enter_context(memory_directory()))

    def mount(self, name, megabytes):
        path = self.directory / name
        path.mkdir()
        subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={megabytes}m', 'tmpfs', path], check=True)
        self.stack.callback(subprocess.run, ['umount', path], check=True)
        return path

    def fill_disk(self, keys_by_namespace):
        """Each key takes 100 KB."""
        self.mount('node3', 1000)
        cluster = self.stack.enter_context(Cluster(self.directory, PORT, **SMALL, disk_reserve_mb=64))
        cluster.create(NODE)
        for namespace, keys in keys_by_namespace.items():
            with cluster.client(1) as client:
                client.retry('NS.CREATE', namespace, 'strong')
            with cluster.client(1, namespace) as client:
                put(client, range(keys), 100_000)
            with cluster.client(3, namespace) as client:
                wait_until(lambda: client('DBSIZE') == keys, f'node 3 has {namespace}')
        return cluster

    @staticmethod
    def shrink_disk(cluster, free_mb):
        """Until so much of node 3's is left above half of its reserve. Compactions change that while the node runs."""
        used_mb = shutil.disk_usage(cluster.data(3)).used >> 20
        subprocess.run(['mount', '-o', f'remount,size={used_mb + 32 + free_mb}m', cluster.data(3)], check=True)

    @staticmethod
    def wait_for_compactions(cluster):
        def is_steady():
            before = shutil.disk_usage(cluster.data(3)).used
            time.sleep(1.5)
            return shutil.disk_usage(cluster.data(3)).used == before

        wait_until(is_steady, 'the files of node 3 stay as they are')

    def let_node_3_fall_behind(self, cluster, free_mb, *namespaces):
        cluster.stop(3)
        self.shrink_disk(cluster, free_mb)
        for namespace in namespaces:
            with cluster.client(1, namespace) as client:
                put(client, ['padding'] * 100, 400_000)
                client.retry('DEL', 'padding')
        cluster.start(NODE, 3)

    def test_a_snapshot_that_does_not_fit_is_announced_and_dropped(self):
        def is_refused():
            self.shrink_disk(cluster, 50)
            code, report = health(QUORATE, cluster, '--safe-to-stop', 3)
            return code == 1 and 'could not return after a restart: it has the alarm snapshot_space_low' in str(report)

        cluster = self.fill_disk({'large': 1400})
        self.assertNotIn('snapshot_space_low', alarms(cluster, 3))
        self.wait_for_compactions(cluster)
        wait_until(is_refused, 'node 3 is not safe to stop')
        self.let_node_3_fall_behind(cluster, 50, 'large')
        # The partial copy shares its files with these rows.
        with cluster.client(1) as client:
            wait_until(lambda: put(client, range(5), 100) or cluster.events(3, 'snapshot.aborted'), 'the partial copy is dropped')
        with cluster.client(1, 'large') as client:
            client.retry('DEL', *range(1280))
        with cluster.client(3, 'large') as client:
            wait_until(lambda: client('DBSIZE') == 120 and is_ready(cluster, 3), 'node 3 has caught up', 120)
            self.assertEqual(client.retry('GET', 1300), random.Random(1300).randbytes(100_000))
        wait_until(lambda: not alarms(cluster, 3), 'the alarms end')

    def test_snapshots_that_fit_only_one_at_a_time_all_arrive(self):
        namespaces = dict.fromkeys('abcd', 400)
        cluster = self.fill_disk(namespaces)
        self.wait_for_compactions(cluster)
        self.let_node_3_fall_behind(cluster, 100, *namespaces)

        def has_received_all():
            self.assertIsNone(cluster.processes[3].poll(), cluster.events(3)[-1])
            return {event['namespace'] for event in cluster.events(3, 'snapshot.completed')} >= namespaces.keys()

        wait_until(has_received_all, 'node 3 has received every namespace', 120)
        wait_until_ready(cluster, 3)

    def test_a_state_store_on_its_own_disk_is_watched(self):
        cluster = Cluster(self.directory, PORT, **SMALL, disk_reserve_mb=32)
        for node in cluster.ids:
            self.assertEqual(cluster.run(NODE, 'init', *cluster.arguments(node)).returncode, 0)
            store = self.mount(f'state{node}', 96) / 'map'
            store.mkdir()
            (cluster.data(node) / 'map').symlink_to(store)
        self.stack.enter_context(cluster).start(NODE, *cluster.ids)
        with cluster.client(1) as client:
            put(client, ['first'], 1)
            keys = 0
            while not str(reply := client('SET', keys, random.randbytes(100_000))).startswith('NOSPACE'):
                keys += not isinstance(reply, Error)
            self.assertGreater(keys, 400)
            wait_until(lambda: any('DATA/map' in str(event) for node in cluster.ids for event in cluster.events(node, 'alarm.raised')
                                   if event['alarm'] == 'disk_low'), 'the alarm names the disk')
            self.assertEqual(metrics(cluster, 1)['disk_size_bytes'], 96 << 20)
            client.retry('DEL', *range(keys))
            put(client, ['last'], 100_000)
        self.assertEqual([process.poll() for process in cluster.processes.values()], [None] * 3)

    def test_indexes_of_long_keys_count_towards_the_cache(self):
        def key_of(number):
            return b'%08d' % number + b'/path' * 198

        cluster = self.stack.enter_context(Cluster(self.directory, PORT, 1, cache_mb=2, map_buffer_mb=8, scrub_rate_mb=0))
        cluster.create(NODE)
        with cluster.client(1) as client:
            for first in range(0, 20_000, 100):
                client.retry('MSET', *(word for number in range(first, first + 100) for word in (key_of(number), b'v' * 3000)))
        cluster.stop(1)
        cluster.start(NODE, 1)
        with cluster.client(1) as client:
            self.assertTrue(all(client.retry('GET', key_of(number)) == b'v' * 3000 for number in range(0, 20_000, 97)))
        seen = metrics(cluster, 1)
        self.assertTrue(1.25 * 2**20 < seen['state_index_bytes'] < 4 * 2**20, seen['state_index_bytes'])
        self.assertEqual(seen['state_index_cache_bytes'], 1.25 * 2**20)

    def read_wrong_for_a_second(self, size, times):
        """The last node's table files do, while it serves reads and writes. Returns the names of its log events."""
        cluster = FaultyCluster(NODE, LIBRARY, self.directory, PORT, size, **SMALL, cache_mb=1, balance_leaders=False)
        for node in cluster.ids:
            self.assertEqual(cluster.run(NODE, 'init', *cluster.arguments(node)).returncode, 0)
        self.stack.enter_context(cluster).up()
        wait_until(lambda: all(map(cluster.answers, cluster.ids)), 'the nodes answer')
        move_leader(cluster, 'default', 1)
        keys = range(1000)
        with cluster.client(size) as client:
            put(client, keys, 10_000)
            seen = len(cluster.events(size))
            for _ in range(times):
                cluster.disks[size].arm('read', f'{cluster.data(size)}/map/*.sst', 'bit', 0, FOREVER)
                with cluster.client(size) as reader, cluster.client(1) as writer:
                    writer.socket.sendall(b''.join(common.request('SET', key, random.Random(key).randbytes(10_000)) for key in keys[:100]))
                    reader.socket.sendall(b''.join(common.request('GET', key) for key in keys[100::50]))
                    wait_until(lambda: cluster.disks[size].fired, 'a read is wrong')
                    time.sleep(1)
                    cluster.disks[size].is_armed = 0
                self.assertTrue(all(client.retry('GET', key) == random.Random(key).randbytes(10_000) for key in keys))
                wait_until(lambda: not alarms(cluster, size), 'the alarms end')
        self.assertEqual(cluster.exits, [])
        self.assertEqual([path.name for path in cluster.data(size).glob('map*')], ['map'])
        return {event['event'] for event in cluster.events(size)[seen:]}

    def test_a_second_of_wrong_reads_leaves_no_trace(self):
        events = self.read_wrong_for_a_second(3, 1)
        self.assertIn('storage.unreadable', events)
        self.assertFalse(events & {'storage.damaged', 'storage.rebuilt', 'namespace.state_lost'})

    def test_repeated_wrong_reads_do_not_stop_a_sole_voter(self):
        events = self.read_wrong_for_a_second(1, 4)
        self.assertIn('storage.unreadable', events)
        self.assertFalse(events & {'storage.damaged', 'storage.rebuilt', 'node.restarts'})


if __name__ == '__main__':
    unittest.main()
