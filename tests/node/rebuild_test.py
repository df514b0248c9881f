#!/usr/bin/env python3
"""The state stores of several members have bad blocks at once: they rebuild a state together, or say that they cannot.

usage: rebuild_test.py QUORATE QUORATE_NODE
"""
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import unittest

from common import wait_until
from local_cluster import Cluster, Error

NODE = pathlib.Path(sys.argv.pop(2)).resolve()
QUORATE = pathlib.Path(sys.argv.pop(1)).resolve()
PAGE = pathlib.Path(__file__).resolve().parents[2] / 'docs/operate/disaster-recovery.md'
PORT = 16560
ROWS = {f'key{row:04}': f'<{row}>' * 40 for row in range(1000)}
COMPACTING = {'snapshot_every': 10, 'log_keep': 2}


class RebuildTest(unittest.TestCase):
    def start(self, namespace=None, **settings):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        # Uncompressed, so that a key's value can be found in the files.
        self.cluster = self.enterContext(Cluster(directory, PORT, scrub_rate_mb=0, map_compression='none', **settings))
        self.cluster.create(NODE)
        self.namespace = namespace
        self.cluster.wait_for_latest_version()
        if namespace:
            with self.cluster.client(1) as client:
                client.retry('NS.CREATE', namespace, 'strong')

    def fill(self, node=1):
        rows = list(ROWS.items())
        with self.cluster.client(node, self.namespace) as client:
            for first in range(0, len(rows), 20):
                client.retry('MSET', *(word for row in rows[first:first + 20] for word in row))
            client.retry('EXPIRE', 'key0999', 10_000)
        self.wait_for_rows()

    def wait_for_rows(self):
        for node in self.cluster.processes:
            with self.cluster.client(node, self.namespace) as client:
                wait_until(lambda: client.rows() == ROWS and client.retry('TTL', 'key0999') > 0, f'node {node} serves all rows')

    def stop(self):
        for node in list(self.cluster.processes):
            self.cluster.stop(node)

    def distant_keys(self, nodes=(1, 2, 3)):
        """Stops the cluster. Returns three keys in different blocks, none of them the first or last of its file. Those blocks
        reach to the meta row or the sessions, so they would take many more keys with them."""
        self.stop()
        inner = set(range(len(ROWS)))
        for node in nodes:
            files = [file.read_bytes() for file in (self.cluster.data(node) / 'map').glob('*.sst')]
            inner &= {row for content in files for row in sorted({int(one) for one in re.findall(rb'<(\d+)><\1>', content)})[30:-30]}
        rows = sorted(inner)
        self.assertGreater(len(rows), 100)
        return [f'key{row:04}' for row in (rows[0], rows[len(rows) // 2], rows[-1])]

    def damage(self, keys):
        """Changes one byte in the value of each node's key."""
        for node, key in keys.items():
            value = ROWS[key].encode()
            files = [file for file in (self.cluster.data(node) / 'map').glob('*.sst') if value in file.read_bytes()]
            self.assertTrue(files)
            for file in files:
                file.write_bytes(file.read_bytes().replace(value, b'=' + value[1:]))

    def quorate(self, *words):
        places = ','.join(map(self.cluster.place, self.cluster.ids))
        return subprocess.run([QUORATE, *words, '--at', places], text=True, capture_output=True, timeout=120, check=False)

    def restart_and_scrub(self):
        self.cluster.start(NODE, *self.cluster.ids)
        wait_until(lambda: self.quorate('scrub').returncode != 69, 'every node has been scrubbed')

    def assert_repaired(self, damaged):
        self.restart_and_scrub()
        for node in damaged:
            wait_until(lambda: self.cluster.events(node, 'namespace.repaired'), f'node {node} is repaired')
        self.wait_for_rows()
        for node in self.cluster.ids:
            self.cluster.stop(node)
            self.assertIn('1000 rows', self.cluster.run(NODE, 'check', f'node{node}').stdout)

    def test_different_keys_of_compacted_logs(self):
        self.start(**COMPACTING)
        self.fill()
        self.damage(dict(zip([1, 2, 3], self.distant_keys())))
        self.assert_repaired([1, 2, 3])

    def test_different_keys_of_an_eventual_namespace(self):
        self.start('carts', **COMPACTING)
        self.fill()  # while it is strong, so that its log is compacted
        with self.cluster.client(1, 'carts') as client:
            client.switch('carts', 'eventual')
            client.retry('SET', 'deleted', 1)
            client.retry('DEL', 'deleted')
        self.wait_for_rows()
        self.damage(dict(zip([1, 2, 3], self.distant_keys())))
        self.assert_repaired([1, 2, 3])

    def start_eventual(self):
        self.start('carts', **COMPACTING)
        self.fill()
        with self.cluster.client(1, 'carts') as client:
            client.switch('carts', 'eventual')
        for node in self.cluster.ids:
            with self.cluster.client(node, 'carts') as client:
                wait_until(lambda: not isinstance(client('KV.PUT', 'key0000', ROWS['key0000'], 'W', 'all'), Error), 'all are eventual')

    def test_eventual_states_at_different_positions_are_merged(self):
        self.start_eventual()
        self.stop()
        for node in self.cluster.ids:  # each gives every key a version of its own
            self.cluster.start(NODE, node)
            self.fill(node)
            self.cluster.stop(node)
        self.damage(dict(zip([1, 2, 3], self.distant_keys())))
        for node in self.cluster.ids:  # each finds its damage before it meets the others
            self.cluster.start(NODE, node)
            wait_until(lambda: self.quorate('scrub') and self.cluster.events(node, 'namespace.state_lost'), f'node {node} finds the damage')
            self.cluster.stop(node)
        self.assert_repaired([1, 2, 3])

    def test_a_write_whose_only_log_entry_is_damaged_is_recovered_from_the_state(self):
        self.start_eventual()
        self.stop()
        self.cluster.start(NODE, 3)
        written = {f'alone{number}': f'only on node 3: {number}' for number in range(5)}
        with self.cluster.client(3, 'carts') as client:
            for key, value in written.items():
                client.retry('SET', key, value)
        self.stop()
        value = written['alone2'].encode()
        files = [file for file in (self.cluster.data(3) / 'log').iterdir() if file.is_file() and value in file.read_bytes()]
        self.assertTrue(files)
        for file in files:
            file.write_bytes(file.read_bytes().replace(value, value.upper()))
        self.cluster.start(NODE, *self.cluster.ids)
        with self.cluster.client(1, 'carts') as client:
            wait_until(lambda: client.rows() == ROWS | written, 'node 1 has the writes')

    def test_the_same_key_of_complete_logs(self):
        self.start()
        self.fill()
        self.damage(dict.fromkeys([1, 2, 3], self.distant_keys()[1]))
        self.assert_repaired([1, 2, 3])

    def test_the_intact_voter_lags_behind_the_compaction(self):
        self.start(log_budget_mb=1, **COMPACTING)
        self.cluster.stop(3)
        self.fill()
        with self.cluster.client(1) as client:
            for _ in range(40):  # more than the others keep for node 3
                client.retry('SET', 'filler', 'x' * 100_000)
            client.retry('DEL', 'filler')
        self.wait_for_rows()
        self.damage(dict(zip([1, 2], self.distant_keys([1, 2]))))
        self.assert_repaired([1, 2])

    def salvage(self):
        """Runs the command of the manual, and returns its report and the rows of the new node."""
        self.stop()
        command = next(line for line in PAGE.read_text(encoding='utf-8').splitlines() if line.startswith('quorate-node alone DATA1'))
        words = shlex.split(command.replace('DATA', 'node').partition(' --cluster')[0])[1:]
        self.cluster.settings.update(cluster='new', data='new', members={1: f'127.0.0.1:{PORT + 11}'})
        done = self.cluster.run(NODE, *words, *self.cluster.arguments(1))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.cluster.start(NODE, 1)
        with self.cluster.client(1, self.namespace) as client:
            return done.stdout, client.rows()

    def test_salvage_merges_equal_replicas_exactly(self):
        self.start(**COMPACTING)
        self.fill()
        first, _, last = self.distant_keys()
        self.damage({1: first, 2: first, 3: last})
        self.assertEqual(self.salvage(), ('nothing was lost\n', ROWS))
        self.wait_for_rows()

    def test_salvage_takes_older_rows_and_says_so(self):
        self.start(log_budget_mb=1, **COMPACTING)
        self.fill()
        with self.cluster.client(1) as client:
            client.retry('SET', 'key0300', 'older')
        with self.cluster.client(3) as client:
            self.assertEqual(client.retry('GET', 'key0300'), b'older')
        self.cluster.stop(3)
        with self.cluster.client(1) as client:
            client.retry('SET', 'key0300', ROWS['key0300'])
            for _ in range(40):  # more than the others keep for node 3
                client.retry('SET', 'filler', 'x' * 100_000)
            client.retry('DEL', 'filler')
        self.wait_for_rows()
        self.stop()
        self.damage({1: 'key0300', 2: 'key0300'})
        report, rows = self.salvage()
        self.assertRegex(report, r'possibly some writes to the keys from "key0\d+" to "key0\d+"')
        self.assertIn(rows.pop('key0300'), ['older', ROWS['key0300']])
        self.assertEqual(rows, {key: value for key, value in ROWS.items() if key != 'key0300'})

    def test_the_same_key_of_compacted_logs_is_reported_and_the_rest_is_salvaged(self):
        self.start(**COMPACTING)
        self.fill()
        self.damage(dict.fromkeys([1, 2, 3], self.distant_keys()[1]))
        self.restart_and_scrub()
        for node in self.cluster.ids:
            wait_until(lambda: self.cluster.events(node, 'namespace.unrepairable'), f'node {node} has given up')
        self.assertIn('unrepairable', self.quorate('status').stdout)
        wait_until(lambda: 'state_unrepairable' in self.quorate('health').stdout, 'the health check names the alarm')
        with self.cluster.client(1) as client:
            self.assertIsInstance(client('GET', 'key0000'), Error)
        report, rows = self.salvage()
        self.assertIn(f'{len(ROWS) - len(rows)} of 1000 keys in all', report)
        self.assertLessEqual(rows.items(), ROWS.items())
        self.assertTrue(900 < len(rows) < 1000)

    def test_an_unrepairable_namespace_is_dropped_and_restored(self):
        self.start('orders', **COMPACTING)
        self.fill()
        backup = self.cluster.directory / 'backup'
        self.assertEqual(self.quorate('backup', backup).returncode, 0)
        self.damage(dict.fromkeys([1, 2, 3], self.distant_keys()[1]))
        self.restart_and_scrub()
        wait_until(lambda: 'unrepairable' in self.quorate('status').stdout, 'the members have given up')
        with self.cluster.client(1) as client:
            client.retry('SET', 'other namespaces', 'serve')
            client.retry('NS.DROP', 'orders')
        restored = self.quorate('restore', backup, '--ns', 'orders')
        self.assertEqual(restored.returncode, 0, restored.stderr)
        self.wait_for_rows()


if __name__ == '__main__':
    unittest.main()
