#!/usr/bin/env python3
"""A Patroni that checks Raft terms carries on after its namespace is dropped and restored.

usage: patroni_restore_test.py QUORATE QUORATE_NODE      with Patroni 4.0.6 or later on PATH
"""
import base64
import json
import os
import re
import subprocess
import sys
import time
import unittest

from common import max_cluster_version, wait_until
from etcd_cluster import NAMESPACE, ROOT_PASSWORD, Quorate, encoded
from patroni_members import TTL, PatroniTestCase

QUORATE, NODE = (sys.argv.pop(1) for _ in range(2))
CONFIG_KEY = encoded('/service/test/config')


class PatroniRestoreTest(PatroniTestCase):
    def quorate(self, *words):
        done = subprocess.run([QUORATE, *words, '--at', self.cluster.nodes.place(1), '--user', 'root'], text=True, capture_output=True,
                              env={**os.environ, 'QUORATE_PASSWORD': ROOT_PASSWORD}, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def set_work_mem(self, size):
        """Returns when Patroni has read the change from the store."""
        row, = self.cluster.ask(1, 'kv/range', {'key': CONFIG_KEY})['kvs']
        config = json.loads(base64.b64decode(row['value']))
        config['postgresql']['parameters'] = {'work_mem': size}
        wait_until(lambda: self.cluster.ask(1, 'kv/put', {'key': CONFIG_KEY, 'value': encoded(json.dumps(config))}), 'the put succeeds')
        self.wait_for('first', 'show work_mem', size)

    def test_drop_and_restore(self):
        version = subprocess.check_output(['patroni', '--version'], text=True)
        self.assertGreaterEqual([int(part) for part in re.findall(r'\d+', version)], [4, 0, 6], 'this Patroni does not check terms')
        self.use(Quorate(NODE, 17700, {'balance_leaders': False}, users=True))
        with self.cluster.administrator(1) as client:
            wait_until(lambda: f'cluster_version:{max_cluster_version(NODE)}' in client.retry('INFO').decode(), 'the version has risen')
        self.start('first')
        self.wait_for('first', 'select pg_is_in_recovery()', 'f')
        for _ in range(4):  # so that the restored namespace has a lower Raft term
            self.cluster.etcdctl(f'--user=root:{ROOT_PASSWORD}', 'move-leader', self.cluster.leader() % 3 + 1)
        self.cluster.wait_for(*self.cluster.ids)
        self.set_work_mem('5MB')

        file = self.directory / 'backup'
        self.quorate('backup', file, '--ns', NAMESPACE)
        self.quorate('ns', 'drop', NAMESPACE)
        self.quorate('restore', file, '--ns', NAMESPACE)
        self.cluster.wait_for(*self.cluster.ids)
        self.set_work_mem('6MB')
        time.sleep(TTL + 2)  # the restored lease has expired by then, unless Patroni renews it
        self.assertEqual((self.leader_key()[0], self.sql('first', 'select pg_is_in_recovery()')), ('first', 'f'))


if __name__ == '__main__':
    unittest.main()
