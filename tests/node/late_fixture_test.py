#!/usr/bin/env python3
"""Opens data directories of cluster versions 6 and 7 with late writes.

Node 3 wrote in two outages: in `default` by fallback, and at version 6 in `carts` as an absentee.
It still owes the writes of the second one.

usage: late_fixture_test.py QUORATE_NODE
"""
import json
import pathlib
import sys
import tempfile
import unittest

import admin_api
from common import wait_until
from local_cluster import Cluster, unpack

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
NAMES = ('default', 'carts')
ROWS = {'decided:free': 'late', 'decided:taken': 'strong', 'owed:taken': 'strong'}


class LateFixtureTest(unittest.TestCase):
    def unpack(self, name):
        self.cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), 16040))
        unpack(name, self.cluster.directory)

    def wait_for(self, node, namespace, metric, value):
        name = f'namespace_{metric}{{namespace="{namespace}"}}'
        wait_until(lambda: admin_api.metrics(self.cluster, node).get(name) == value, f'{name} is {value} on node {node}')

    def assert_decided(self, node, outages, rows):
        def listed(name):
            page = json.loads(admin_api.get(self.cluster, node, f'/api/namespaces/{name}/late').text)
            return {record['key']: (record['value'], record['late']) for record in page.get('records', [])}

        expected = {f'{outage}:{key}': ('late', 'outranked') for outage in outages for key in ('taken', 'deleted')}
        for name in NAMES:
            self.wait_for(node, name, 'late_applied_total', 2 * len(outages))
            wait_until(lambda: listed(name) == expected, f'{name} lists {expected}')
            with self.cluster.client(node, name) as client:
                self.assertEqual(client.rows(), rows)
                self.assertEqual(client.retry('PEXPIRETIME', f'{outages[-1]}:free'), 5_000_000_000_000)

    def test_the_owed_writes_drain(self):
        self.unpack('late-writes.tar.xz')
        self.cluster.start(NODE, 1, 2)
        for node in 1, 2:
            self.assert_decided(node, ['decided'], {**ROWS, 'owed:removed': 'first'})
            self.wait_for(node, 'carts', 'late_owing_members', 1)
            self.wait_for(node, 'sessions', 'tombstones', 1)
        self.cluster.start(NODE, 3)
        for node in self.cluster.ids:
            self.assert_decided(node, ['decided', 'owed'], {**ROWS, 'owed:free': 'late'})
            self.wait_for(node, 'carts', 'late_owing_members', 0)
        with self.cluster.client(3, 'sessions') as client:
            client.switch('sessions', 'strong')
            self.assertEqual(client.rows(), {'kept': 'first'})  # the stub outranks node 3's older value

    def test_fallback_resumes_without_a_quorum(self):
        self.unpack('late-writes.tar.xz')
        self.cluster.start(NODE, 3)
        with self.cluster.client(3) as client:
            self.assertEqual(client.retry('MGET', 'decided:taken', 'owed:taken', 'owed:removed'), [b'strong', b'late', None])

    def test_refreshes_and_a_compacted_log_of_version_7_drain(self):
        def assert_rows(client):
            for outage in 'decided', 'owed':
                self.assertEqual(client.retry('MGET', f'{outage}:refreshed', f'{outage}:hot'), [b'first', b'%1000d' % 1999])
                self.assertEqual(client.retry('PEXPIRETIME', f'{outage}:refreshed'), 5_000_000_000_000)

        self.unpack('fallback-7.tar.xz')
        self.cluster.start(NODE, 3)
        with self.cluster.client(3) as client:
            assert_rows(client)
        self.cluster.start(NODE, 1, 2)
        self.wait_for(3, 'default', 'fallback_bytes', 0)
        for node in self.cluster.ids:
            self.wait_for(node, 'default', 'late_list_records', 2)
            with self.cluster.client(node) as client:
                assert_rows(client)
                self.assertEqual(client.retry('EXISTS', 'decided:deleted', 'owed:deleted'), 0)
            records = json.loads(admin_api.get(self.cluster, node, '/api/namespaces/default/late').text)['records']
            self.assertEqual([(record['key'], bool(record['refresh'])) for record in records],
                             [('decided:deleted', True), ('owed:deleted', True)])


if __name__ == '__main__':
    unittest.main()
