#!/usr/bin/env python3
"""Patroni keeps its state in three nodes, and fails PostgreSQL over.

usage: patroni_test.py QUORATE_NODE|etcd
"""
import json
import subprocess
import sys
import time
import unittest

from common import wait_until
from etcd_cluster import cluster_of
from patroni_members import PORTS, TTL, PatroniTestCase

SERVER = sys.argv.pop(1)


class PatroniTest(PatroniTestCase):
    def setUp(self):
        self.use(cluster_of(SERVER, 17700, users=True))

    def patronictl(self, *words):
        done = subprocess.run(['patronictl', '-c', 'second.yml', *words], cwd=self.directory, text=True, capture_output=True, timeout=120,
                              check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_failover(self):
        self.start('first')
        self.wait_for('first', 'select pg_is_in_recovery()', 'f')
        self.assertEqual(self.sql('first', 'create table numbers as select 1 as n'), '')
        self.start('second')
        self.wait_for('second', 'select sum(n) from numbers', '1')

        # The loss of the store's leader does not disturb the primary, even after a whole TTL.
        before, node = self.leader_key(), self.cluster.leader()
        self.assertEqual(before[0], 'first')
        self.cluster.kill(node)
        until = time.monotonic() + TTL + 5
        while time.monotonic() < until:
            self.assertEqual([self.sql(name, 'select pg_is_in_recovery()') for name in PORTS], ['f', 't'])
            time.sleep(1)
        self.assertEqual(self.leader_key(), before)
        self.cluster.start(node)

        # The primary crashes, its lease expires, and the replica takes over.
        self.crash('first')
        self.wait_for('second', 'select pg_is_in_recovery()', 'f')
        self.assertEqual(self.leader_key()[0], 'second')
        self.assertEqual(self.sql('second', 'insert into numbers values (2)'), '')

        # The old primary rejoins as a replica, and a switchover makes it the primary again.
        self.start('first')
        self.wait_for('first', 'select sum(n), pg_is_in_recovery() from numbers', '3|t')
        wait_until(lambda: {(row['Member'], row['Role'], row.get('TL')) for row in json.loads(self.patronictl('list', '--format=json'))}
                   == {('first', 'Replica', 2), ('second', 'Leader', 2)}, 'patronictl lists both members on the new timeline')
        self.patronictl('switchover', '--candidate=first', '--force')
        self.wait_for('first', 'select sum(n), pg_is_in_recovery() from numbers', '3|f')
        self.assertEqual(self.leader_key()[0], 'first')


if __name__ == '__main__':
    unittest.main()
