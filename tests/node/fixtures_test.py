#!/usr/bin/env python3
"""The current programs open everything that a release has written (tests/fixtures).

usage: fixtures_test.py QUORATE_NODE QUORATE_SIM
"""
import json
import pathlib
import subprocess
import sys
import tarfile
import tempfile
import unittest

from common import wait_until
from local_cluster import Cluster

NODE, SIM = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
FIXTURES = pathlib.Path(__file__).resolve().parents[1] / 'fixtures' / '6523790'
PORT = 16070


class DataTest(unittest.TestCase):
    def test_strong(self):
        self.opens('strong')

    def test_eventual(self):
        self.opens('eventual')

    def test_killed(self):
        self.opens('killed')

    def test_mid_switch(self):
        self.opens('mid_switch')

    def opens(self, fixture):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        with tarfile.open(FIXTURES / f'{fixture}.tar.xz') as archive:
            archive.extraction_filter = getattr(tarfile, 'data_filter', None)
            archive.extractall(directory)
        expected = json.loads((directory / 'expected.json').read_text())
        self.cluster = self.enterContext(Cluster(directory, PORT, expected['nodes']))
        self.check_offline()
        for boot in ('first', 'second'):  # the second one reads what the current program has written on top
            self.cluster.start(NODE, *self.cluster.ids)
            wait_until(lambda: self.namespaces() == {'default', *expected['namespaces']}, 'the catalogue is replayed')
            for name, namespace in expected['namespaces'].items():
                if namespace['mode'] == 'switching':
                    self.finish_switch(name)
                    namespace['mode'] = 'strong'
                self.write(name, namespace, f'written in the {boot} boot')
                for node in self.cluster.ids:
                    with self.subTest(boot=boot, namespace=name, node=node), self.cluster.client(node, name) as client:
                        self.holds(client, name, namespace)
            for node in self.cluster.ids:
                self.cluster.stop(node)
            self.check_offline()

    def namespaces(self):
        with self.cluster.client(1) as client:
            return {entry[entry.index(b'name') + 1].decode() for entry in client.retry('NS.LIST')}

    def check_offline(self):
        for node in self.cluster.ids:
            done = self.cluster.run(NODE, 'check', f'node{node}')
            self.assertEqual(done.returncode, 0, done.stderr)

    def finish_switch(self, name):
        """The interrupted switch completes or is aborted, by itself. If it was aborted, a new one completes."""
        with self.cluster.client(1, name) as client:
            def has_ended():
                status = client.fields('NS.INFO', name)
                return status['phase'] == 'steady' and (status['mode'] == 'strong' or status['last_given_up'] != 'not')

            def is_strong():
                client('NS.MODE', name, 'strong')
                return client.fields('NS.INFO', name)['mode'] == 'strong'

            wait_until(has_ended, f'the switch of {name} ends')
            wait_until(is_strong, f'{name} is strong')

    def write(self, name, namespace, value):
        """Overwrites an old row, so new versions must be later than old ones."""
        key = min(namespace['rows'])
        with self.cluster.client(self.cluster.ids[-1], name) as client:
            client.retry('SET', key, value)
        namespace['rows'][key] = value

    def holds(self, client, name, namespace):
        for request in namespace['requests']:
            self.assertEqual(client.retry('KV.PUT', request['key'], 'applied twice', 'REQID', request['id']).decode(), request['reply'])
        if namespace['mode'] == 'eventual':
            wait_until(lambda: client.rows() == namespace['rows'], f'{name} converges')
        self.assertEqual(client.rows(), namespace['rows'])
        self.assertEqual(client.fields('NS.INFO', name)['mode'], namespace['mode'])
        for key in namespace['rows']:
            self.assertEqual(client.retry('PEXPIRETIME', key), namespace['expiry_ms'].get(key, -1), key)
        for key in namespace['expired']:
            self.assertIsNone(client.retry('GET', key), key)


class SimulatorTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def simulate(self, *words, codes=(0,)):
        done = subprocess.run([SIM, *words], cwd=self.directory, text=True, capture_output=True, check=False)
        self.assertIn(done.returncode, codes, done.stdout + done.stderr)
        return done.stdout

    def test_the_scenario_runs(self):
        self.simulate('run', FIXTURES / 'scenario.json', '--seeds', '5', '--first-seed', '1', '-j1', '--json', 'report.json')

    def test_the_shrunk_file_replays(self):
        """Its format is under test, not its bug: it may pass, or fail for liveness as it did."""
        self.assertIn('mode.fenced', self.simulate('replay', FIXTURES / 'shrunk.json', codes=(0, 2)))

    def test_the_shard_reports_merge(self):
        self.simulate('merge', FIXTURES / 'shard-0.json', FIXTURES / 'shard-1.json', '--junit', 'report.xml')
        self.assertEqual((self.directory / 'report.xml').read_text().count('<testcase '), 4)

    def test_the_history_is_linearizable(self):
        self.assertIn('linearizable', self.simulate('check', FIXTURES / 'history.jsonl'))


if __name__ == '__main__':
    unittest.main()
