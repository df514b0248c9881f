#!/usr/bin/env python3
"""`alone --salvage` merges what is intact in one or several data directories, and lists what is lost.

usage: salvage_test.py QUORATE_NODE
"""
import contextlib
import itertools
import json
import pathlib
import re
import shutil
import sys
import tempfile
import unittest

import old_copy
from common import wait_until
from local_cluster import Cluster, unpack

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16530
ROWS = {f'key{row:04}': f'<{row}>' * 100 for row in range(1000)}
COMPACTING = {'snapshot_every': 10, 'log_keep': 2}


def flip_bit(file, offset):
    with open(file, 'r+b') as content:
        content.seek(offset)
        byte = content.read(1)[0]
        content.seek(offset)
        content.write(bytes([byte ^ 1]))


def damage_values(cluster, value):
    """In each table file of node 1 that has it."""
    files = [file for file in cluster.data(1).glob('map/*.sst') if value.encode() in file.read_bytes()]
    assert files
    for file in files:
        flip_bit(file, file.read_bytes().index(value.encode()))


class SalvageTest(unittest.TestCase):
    def fill(self, namespace=None, **settings):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(Cluster(directory, PORT, size=1, scrub_rate_mb=0, **settings))
        self.cluster.create(NODE)
        self.namespace = namespace
        if namespace:
            with self.cluster.client(1) as client:
                client.retry('NS.CREATE', namespace, 'eventual')
        rows = list(ROWS.items())
        with self.cluster.client(1, namespace) as client:
            for first in range(0, len(rows), 20):
                client.retry('MSET', *(word for row in rows[first:first + 20] for word in row))
            client.retry('EXPIRE', 'key0999', 10_000)
        if 'snapshot_every' in settings:
            self.wait_for_compaction()

    def wait_for_compaction(self):
        """The log is compacted after a flush in the background, for which a stopping node does not wait."""
        cluster = self.cluster

        def is_compacted():
            with tempfile.TemporaryDirectory(dir=cluster.directory) as copy:
                with contextlib.suppress(shutil.Error):  # the node has deleted a file
                    shutil.copytree(cluster.data(1), copy, dirs_exist_ok=True)
                log = re.search(r'namespace 0: .*; log (\d+) to (\d+)', cluster.run(NODE, 'check', copy).stdout)
            return log and int(log[2]) - int(log[1]) < cluster.settings['snapshot_every'] + cluster.settings['log_keep']

        wait_until(is_compacted, 'the log is compacted')

    def damage_log(self, key):
        self.cluster.kill()
        for file in (self.cluster.data(1) / 'log').iterdir():
            if file.is_file() and (offset := file.read_bytes().find(ROWS[key].encode())) >= 0:
                return flip_bit(file, offset)
        return self.fail('the log does not contain the value')

    def damage_state(self, share):
        self.cluster.stop(1)
        file = max((self.cluster.data(1) / 'map').glob('*.sst'), key=lambda file: file.stat().st_size)
        flip_bit(file, int(file.stat().st_size * share))

    def salvage(self):
        """Returns the report and the rows of the new node."""
        def old_files():
            return {file: file.read_bytes() for file in self.cluster.data(1).rglob('*') if file.is_file()}
        before = old_files()
        self.cluster.settings.update(cluster='new', data='new')
        done = self.cluster.run(NODE, 'alone', 'node1', '--salvage', *self.cluster.arguments(1))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertTrue(old_files() == before)
        self.cluster.start(NODE, 1)
        with self.cluster.client(1, self.namespace) as client:
            client.retry('SET', 'later', 1)
            client.retry('DEL', 'later')
            rows = client.rows()
            if 'key0999' in rows:
                self.assertGreater(client.retry('TTL', 'key0999'), 0)
        self.cluster.stop(1)
        self.assertEqual(self.cluster.run(NODE, 'check', 'new').returncode, 0)
        return done.stdout, rows

    def assert_lost_as_listed(self, report, rows):
        ranges = re.findall(r'the keys(?: after "(\w+)")?(?: and)?(?: before "(\w+)")?\n', report)
        kept = {key: value for key, value in ROWS.items() if not any(after < key < (before or 'z') for after, before in ranges)}
        self.assertEqual(rows, kept, report)
        self.assertTrue(0 < len(rows) < len(ROWS), report)

    def test_intact_data(self):
        self.fill()
        self.cluster.kill()
        self.assertEqual(self.salvage(), ('nothing was lost\n', ROWS))

    def test_a_bad_block_that_the_log_covers(self):
        self.fill()
        self.damage_state(0.5)
        self.assertEqual(self.salvage(), ('nothing was lost\n', ROWS))

    def test_a_bad_block(self):
        self.fill(**COMPACTING)
        self.damage_state(0.5)
        report, rows = self.salvage()
        self.assert_lost_as_listed(report, rows)
        self.assertIn(f'{len(ROWS) - len(rows)} of 1000 keys in all', report)

    def test_a_bad_block_with_the_meta_row(self):
        self.fill(map_compression='none', **COMPACTING)
        self.cluster.stop(1)
        damage_values(self.cluster, '\x01state')
        damage_values(self.cluster, ROWS['key0000'])
        report, rows = self.salvage()
        self.assertIn('its meta row', report)
        self.assert_lost_as_listed(report, rows)

    def test_older_rows_under_a_bad_block(self):
        self.fill(map_compression='none', snapshot_every=70, log_keep=0)
        self.cluster.stop(1)
        self.cluster.start(NODE, 1)
        newer = {key: f'newer {key} ' * 5 for key in list(ROWS)[400:600]}
        with self.cluster.client(1) as client:
            client.retry('MSET', *(word for row in newer.items() for word in row))
            for _ in range(60):  # so that the log is compacted
                client.retry('SET', 'filler', 1)
        self.wait_for_compaction()
        self.cluster.stop(1)
        damage_values(self.cluster, newer['key0500'])
        report, rows = self.salvage()
        first, last = re.search(r'from "(\w+)" to "(\w+)", which .* may be stale', report).groups()
        self.assertEqual(rows['key0500'], ROWS['key0500'])
        for key, value in (ROWS | newer).items():
            self.assertIn(rows[key], (value, ROWS[key]) if first <= key <= last else (value,))

    def test_stores_that_were_set_aside(self):
        self.fill(map_compression='none', **COMPACTING)
        self.cluster.stop(1)
        data = self.cluster.data(1)
        shutil.copytree(data / 'map', data / 'intact')
        damage_values(self.cluster, ROWS['key0100'])
        (data / 'map').rename(data / 'map.damaged')
        (data / 'intact').rename(data / 'map')
        damage_values(self.cluster, ROWS['key0700'])
        (data / 'map').rename(data / 'map.damaged.2')
        self.assertEqual(self.salvage(), ('nothing was lost\n', ROWS))

    def test_a_store_without_its_current_file(self):
        self.fill(**COMPACTING)
        self.cluster.stop(1)
        (self.cluster.data(1) / 'map/CURRENT').unlink()
        self.assertEqual(self.salvage(), ('nothing was lost\n', ROWS))

    def test_a_lost_state_store(self):
        self.fill(**COMPACTING)
        self.cluster.stop(1)
        shutil.rmtree(self.cluster.data(1) / 'map')
        report, rows = self.salvage()
        self.assertRegex(report, r'namespace 0: entries 1 to \d+ of the Raft log')
        self.assertLessEqual(rows.items(), ROWS.items())

    def test_a_hole_in_the_raft_log(self):
        self.fill()
        self.damage_log('key0500')
        self.assertEqual(self.cluster.run(NODE, 'run', *self.cluster.arguments(1, damage_confirm_ms=0)).returncode, 65)
        report, rows = self.salvage()
        self.assertRegex(report, r'^lost in namespace 0: entry \d+ of the Raft log\n$')
        self.assertEqual(ROWS.keys() - rows.keys(), {f'key{row:04}' for row in range(500, 520)})

    def test_a_hole_in_an_origin_log(self):
        self.fill('carts')
        self.damage_log('key0500')
        report, rows = self.salvage()
        self.assertRegex(report, r'\Alost in namespace 1: entry 26 of origin 1\.\d+ in era 0\n\Z')
        self.assertEqual(ROWS.keys() - rows.keys(), {f'key{row:04}' for row in range(500, 520)})


class SurvivorsTest(unittest.TestCase):
    def setUp(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(Cluster(directory, PORT, log_budget_mb=1, **COMPACTING))
        self.cluster.create(NODE)
        self.send(1, None, ('NS.CREATE', 'carts', 'eventual'))
        self.send(1, 'carts', ('KV.PUT', 'deleted', 1, 'W', 'all'))
        self.targets = (f'new{number}' for number in itertools.count())

    def send(self, node, namespace, *commands):
        with self.cluster.client(node, namespace) as client:
            for command in commands:
                client.retry(*command)

    def salvage(self, directories, node):
        """Returns the report, and the rows of each namespace."""
        self.cluster.settings.update(cluster='new', data=next(self.targets), members={node: f'127.0.0.1:{PORT + 10 + node}'})
        done = self.cluster.run(NODE, 'alone', *directories, '--salvage', *self.cluster.arguments(node))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.cluster.start(NODE, node)
        rows = {}
        with self.cluster.client(node) as client:
            for name in [entry[entry.index(b'name') + 1].decode() for entry in client.retry('NS.LIST')]:
                for command in (('NS.USE', name), ('SET', 'later', 1), ('DEL', 'later')):
                    client.retry(*command)
                rows[name] = client.rows()
        self.cluster.stop(node)
        return done.stdout, rows

    def test_each_survivor_has_writes_that_the_other_lacks(self):
        cluster = self.cluster
        self.send(1, None, ('NS.CREATE', 'dropped', 'strong'), ('NS.CREATE', 'switched', 'strong'))
        self.send(1, 'switched', ('SET', 'strong', 1))
        cluster.stop(1)
        self.send(2, None, ('NS.CREATE', 'created', 'strong'), ('NS.DROP', 'dropped'), ('NS.MODE', 'switched', 'eventual'))
        for name in ('carts', 'default', 'created', 'switched'):
            self.send(2, name, ('MSET', 'two', 2, 'both', 2), *[('SET', 'filler', '.' * 50_000)] * 30, ('DEL', 'filler', 'deleted'))
        cluster.stop(2)
        cluster.kill()
        cluster.start(NODE, 1)
        self.send(1, 'carts', ('MSET', 'one', 1, 'both', 1))
        cluster.kill()
        second = {'two': '2', 'both': '2'}
        rows = {'default': second, 'created': second, 'switched': {**second, 'strong': '1'}, 'carts': {**second, 'one': '1', 'both': '1'}}
        report = 'all writes in these directories were kept\nnot included: any writes that only these members had received: 3\n'
        for order, node in itertools.product(itertools.permutations(['node1', 'node2']), (1, 2)):
            self.assertEqual(self.salvage(order, node), (report, rows), (order, node))
        self.assertEqual(self.salvage(['node3', 'node1', 'node2'], 1), ('nothing was lost\n', rows))

    def test_the_writes_of_two_copies_of_one_node_are_kept(self) -> None:
        cluster = self.cluster
        cluster.wait_for_latest_version()
        cluster.kill()
        old_copy.snapshot(cluster, 1, cluster.directory / 'copy')
        for data in ('node1', 'copy'):
            cluster.settings['data'] = data
            cluster.start(NODE, 1)
            self.send(1, 'carts', ('SET', data, 1))
            cluster.kill()
        report, rows = self.salvage(['node1', 'copy'], 1)
        self.assertEqual(rows['carts'].keys(), {'deleted', 'node1', 'copy'})
        self.assertRegex(report, '^all writes in these directories were kept')

    def test_wrong_arguments_change_nothing(self):
        cluster = self.cluster
        (cluster.directory / 'other').mkdir()
        with Cluster(cluster.directory / 'other', PORT + 5, size=1) as namesake:
            namesake.create(NODE)
            for one in (cluster, namesake):
                one.wait_for_latest_version()  # the cluster then has an ID
                one.stop(1)
        cluster.kill()

        def files():
            return {file: file.read_bytes() for file in cluster.directory.glob('*/**/*') if file.is_file()}

        before = files()
        for second, node, settings, error in (('other/node1', 1, {}, 'another cluster'), ('node2', 3, {}, 'same node ID'),
                                              ('node2', 1, {'cluster': 'quorate'}, 'different cluster name'),
                                              ('node2', 1, {'data': 'node3'}, 'not empty'), ('absent', 1, {}, 'holds no data')):
            arguments = cluster.arguments(node, **{'cluster': 'new', 'data': 'new', **settings})
            done = cluster.run(NODE, 'alone', 'node1', second, '--salvage', *arguments)
            self.assertEqual(done.returncode, 78, done.stderr)
            self.assertIn(error, done.stderr)
            self.assertTrue(files() == before, error)


class ReleasedDataTest(unittest.TestCase):
    def assert_salvaged(self, fixture, damaged_value=None, report='nothing was lost\n'):
        with self.subTest(fixture), tempfile.TemporaryDirectory() as directory, Cluster(directory, PORT, size=1) as cluster:
            unpack(f'{fixture}.tar.xz', directory)
            if damaged_value:
                damage_values(cluster, damaged_value)
            cluster.settings.update(cluster='new', data='new')
            done = cluster.run(NODE, 'alone', *cluster.directory.glob('node?'), '--salvage', *cluster.arguments(1))
            self.assertEqual(done.stdout, report, done.stderr)
            cluster.start(NODE, 1)
            for name, expected in json.loads((cluster.directory / 'expected.json').read_text())['namespaces'].items():
                with cluster.client(1, name) as client:
                    self.assertEqual(client.rows(), expected['rows'])
            cluster.stop(1)
            self.assertEqual(cluster.run(NODE, 'check', 'new').returncode, 0)

    def test_every_kind_of_entry_is_replayed(self):
        for fixture in ('6523790/killed', '9d1662b/killed', '9d1662b/lagging', '9d1662b/mid_switch', '9d1662b/old_versions',
                        '6fe7259/killed', '45e9f89/killed'):
            self.assert_salvaged(fixture)

    def test_a_bad_block_that_spans_other_namespaces(self):
        self.assert_salvaged('9d1662b/spans', 'in the small file')

    def test_a_bad_block_of_past_changes(self):
        self.assert_salvaged('9d1662b/spans', f'{450:600}', 'lost in namespace 1: its history, but no key or lease\n')


if __name__ == '__main__':
    unittest.main()
