#!/usr/bin/python3
"""The cluster version of a new cluster, and the setting max_cluster_version.

usage: cluster_version_test.py QUORATE_NODE
"""
import pathlib
import sys
import time
import unittest

import features
from common import memory_directory
from grpc_client import GrpcCluster
from grpc_main import main
from local_cluster import unpack
from namespace_state import cluster_version

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16070


class ClusterVersionTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(GrpcCluster(self.enterContext(memory_directory()), PORT, allow_faults=True))

    def test_two_of_three_founders_serve_every_feature(self):
        cluster = self.cluster
        cluster.init(NODE)
        cluster.start(NODE, 1, 2)
        features.use(cluster)
        cluster.wait_for_latest_version()
        cluster.start(NODE, 3)
        cluster.wait_for_latest_version()
        features.check(cluster)
        cluster.kill(1)  # the third founder is now needed for a majority
        features.check(cluster)

    def test_one_node_holds_the_cluster_at_version_7(self):
        cluster = self.cluster
        cluster.init(NODE)
        cluster.start(NODE, 1, max_cluster_version=7)
        cluster.start(NODE, 2)
        features.use(cluster)
        cluster.start(NODE, 3)
        features.check(cluster)
        time.sleep(3)  # without the setting, the version would rise in this time
        self.assertEqual([cluster_version(cluster, node) for node in cluster.ids], [7, 7, 7])
        cluster.stop(1)
        cluster.start(NODE, 1)
        cluster.wait_for_latest_version()

    def test_a_lower_version_is_refused_before_the_directory_changes(self):
        def files():
            paths = self.cluster.data(1).rglob('*')
            return {path: (path.stat().st_mtime_ns, path.is_file() and path.read_bytes()) for path in paths}

        unpack('45e9f89/version2.tar.xz', self.cluster.directory)
        before = files()
        for version in range(1, 7):
            refused = self.cluster.run(NODE, 'run', *self.cluster.arguments(1, max_cluster_version=version))
            self.assertEqual(refused.returncode, 78, refused.stderr)
            self.assertRegex(refused.stderr, '(?is)max_cluster_version.*remov.*rollback')
        self.assertTrue(files() == before)
        for command in ('init', 'join'):
            refused = self.cluster.run(NODE, command, *self.cluster.arguments(1, data='new', max_cluster_version=6))
            self.assertEqual(refused.returncode, 78, refused.stderr)
            self.assertFalse((self.cluster.directory / 'new').exists())


if __name__ == '__main__':
    main()
