#!/usr/bin/env python3
"""The documented rolling restart while clients write in both modes, and the unavailability metric against what a client sees.

usage: restart_under_load_test.py QUORATE QUORATE_NODE
"""
import os
import pathlib
import signal
import sys
import time
import unittest

import common
from admin_api import get, health, metrics, move_leader, wait_until_ready
from local_cluster import Cluster

QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 18800
NAMESPACES = ('default', 'carts')
UNAVAILABLE = 'namespace_write_unavailable_seconds_total{namespace="default"}'


class RestartUnderLoadTest(unittest.TestCase):
    def start(self, **settings):
        # Long timeouts keep a busy machine from causing elections, which would rightly make nodes unready.
        self.cluster = self.enterContext(Cluster(self.enterContext(common.memory_directory()), PORT, election_timeout_min_ms=1500,
                                                 election_timeout_max_ms=3000, **settings))
        self.cluster.create(NODE)
        with self.cluster.client(1) as client:
            client.retry('NS.CREATE', 'carts', 'eventual')
        # An eventual namespace is ready before its first election, and confirms its progress again after one this slow.
        common.wait_until(lambda: all(any(event['namespace'] == 'carts' for event in self.cluster.events(node, 'namespace.leader'))
                                      for node in self.cluster.ids), 'every node knows the leader of carts')
        wait_until_ready(self.cluster, 1, 2, 3)
        return self.cluster

    def start_writers(self, count):
        places = [self.cluster.place(node) for node in self.cluster.ids]
        writers = [common.Writer(f'{namespace}{number}', places[number % 3:] + places[:number % 3], namespace, 1000)
                   for namespace in NAMESPACES for number in range(count)]
        for writer in writers:
            writer.start()
        self.addCleanup(common.end, writers)
        common.wait_for_progress(writers)
        return writers

    def test_readiness_does_not_flap_under_steady_load(self):
        cluster = self.start()
        writers = self.start_writers(6)
        for _ in range(200):
            for node in cluster.ids:
                reply = get(cluster, node, '/readyz?verbose')
                if reply.status != 200:
                    self.fail(f'node {node} is not ready:\n{reply.text}{cluster.events(node)[-8:]}')
            time.sleep(0.02)
        common.wait_for_progress(writers)

    def test_a_restarted_node_is_ready_only_with_all_that_it_missed(self):
        cluster = self.start(snapshot_every=200, log_keep=50)
        with cluster.client(1) as client:
            for key in range(300):
                client.retry('SET', key, os.urandom(100_000))
        writers = self.start_writers(2)
        for node in cluster.ids:
            self.assertEqual(health(QUORATE, cluster, '--safe-to-stop', node, '--wait', 120)[0], 0)
            cluster.stop(node)
            common.wait_for_progress(writers, 600)
            written = {name: sum(writer.acknowledged for writer in writers if writer.namespace == name) for name in NAMESPACES}
            cluster.start(NODE, node)
            wait_until_ready(cluster, node)
            seen = metrics(cluster, node)
            self.assertGreaterEqual(seen['namespace_rows{namespace="default"}'], written['default'] + 300)
            self.assertGreaterEqual(seen['namespace_rows{namespace="carts"}'], written['carts'])
        self.assertTrue(any(cluster.events(node, 'snapshot.completed') for node in cluster.ids))

    def test_the_metric_matches_the_wait_for_a_leader_that_stopped_responding(self):
        cluster = self.start(request_timeout_ms=60_000)
        move_leader(cluster, 'default', 1)
        with cluster.client(2) as client:
            client.retry('SET', 'a', 1)
            before = metrics(cluster, 2)[UNAVAILABLE]
            cluster.processes[1].send_signal(signal.SIGSTOP)
            begun = time.monotonic()
            client.retry('SET', 'a', 2)
            waited = time.monotonic() - begun
        counted = metrics(cluster, 2)[UNAVAILABLE] - before
        print(f'the client waited {waited:.2f} s; the metric rose by {counted:.2f} s')
        self.assertAlmostEqual(counted, waited, delta=waited / 4)


if __name__ == '__main__':
    unittest.main()
