#!/usr/bin/env python3
"""`quorate copy` copies exact bytes and expiry times between namespaces of either mode, and overwrites only when told to.

usage: copy_test.py QUORATE QUORATE_NODE
"""
import itertools
import json
import pathlib
import random
import subprocess
import sys
import unittest

from common import memory_directory, wait_until
from local_cluster import Cluster

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
MODES = ('strong', 'eventual')
EXPIRY_MS = 4_000_000_000_123


class CopyTest(unittest.TestCase):
    def start(self, size):
        self.cluster = self.enterContext(Cluster(self.enterContext(memory_directory()), 7000, size))
        self.cluster.create(NODE)

    def create(self, name, mode='strong', node=1):
        with self.cluster.client(node) as admin:
            admin.retry('NS.CREATE', name, mode)
        client = self.enterContext(self.cluster.client(node, name))
        client.retry('DEL', 'absent')
        return client

    def command(self, source, target, *words):
        return [QUORATE, 'copy', '--from', source, '--to', target, '--at', ','.join(map(self.cluster.place, self.cluster.ids)), *words]

    def run_copy(self, *words, code=0):
        done = subprocess.run(self.command(*words), text=True, capture_output=True, timeout=120, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def counts(self, *words, code=0):
        """Those that are not 0."""
        result = json.loads(self.run_copy(*words, '--json', code=code))
        return {name: result[name] for name in ('copied', 'equal', 'kept', 'missing') if result[name]}

    def test_bytes_and_expiry_times_between_all_modes(self):
        self.start(1)
        strings = {b'': b'empty key', b'empty': b'', b'\x00\xff\r\n\\': bytes(range(256)), b'lines': b'a\n\n', b'k' * 4096: b'long key',
                   **{b'large%d' % number: random.Random(number).randbytes(1 << 20) for number in range(5)}}
        keys = [*strings, 'hash', 'set']
        for source_mode, target_mode in itertools.product(MODES, MODES):
            names = f'from-{source_mode}-{target_mode}', f'to-{source_mode}-{target_mode}'
            source, target = self.create(names[0]), self.create(names[1], target_mode)
            source.pipeline([*(('SET', *row) for row in strings.items()), ('HSET', 'hash', b'\xff', b'\x00', 'a', 1), ('SADD', 'set', 'x'),
                             ('PEXPIREAT', 'hash', EXPIRY_MS), ('EXPIRE', 'lines', 600)])
            source.switch(names[0], source_mode)
            self.assertEqual(self.counts(*names, '--all'), {'copied': len(keys)})
            self.assertEqual(target('MGET', *strings), list(strings.values()))
            self.assertEqual(target.pipeline([('HGETALL', 'hash'), ('SMEMBERS', 'set'), ('PEXPIRETIME', 'hash'), ('DBSIZE',)]),
                             [[b'\xff', b'\x00', b'a', b'1'], [b'x'], EXPIRY_MS, len(keys)])
            expiries = [('PEXPIRETIME', key) for key in keys]
            self.assertEqual(target.pipeline(expiries), source.pipeline(expiries))

    def test_only_replace_overwrites(self):
        self.start(1)
        self.create('old')('MSET', 'deleted', 1, 'changed', 1, 'same', 1)
        for mode in MODES:
            target = self.create(mode, mode)
            target.pipeline([('SET', 'changed', 2, 'EX', 600), ('MSET', 'same', 1, 'new', 2)])
            expected = {'copied': 1, 'equal': 1, 'kept': 1}
            self.assertEqual(self.counts('old', mode, '--all', '--check'), expected)
            self.assertEqual(self.counts('old', mode, '--all', '--check', '--replace'), {'copied': 3})
            self.assertEqual(target.rows(), {'changed': '2', 'same': '1', 'new': '2'})
            self.assertEqual(self.counts('old', mode, '--all'), expected)
            self.assertEqual(self.run_copy('old', mode, 'changed', 'deleted', 'new', code=1),
                             f'copied 0 keys from old to {mode}\n1 key had the same value already\n'
                             f'1 key kept another value in {mode}; --replace overwrites it:\n  changed\n1 key not found in old:\n  new\n')
            self.assertEqual(target.rows(), {'deleted': '1', 'changed': '2', 'same': '1', 'new': '2'})
            self.assertEqual(self.counts('old', mode, 'changed', '--replace'), {'copied': 1})
            self.assertEqual(target.pipeline([('GET', 'changed'), ('TTL', 'changed')]), [b'1', -1])

    def test_selections_and_errors(self):
        self.start(1)
        source, target = self.create('old'), self.create('new')
        keys = [b'--all', b'a', b'a*', b'a\x7f', b'a\x80', b'a\xff', b'a\xff\xff', b'b', b'\xff', b'\xff\x00']
        source.pipeline([('SET', key, 1) for key in keys])
        for words, expected in ((['--prefix', 'a'], keys[1:7]), (['--prefix', 'a*'], [b'a*']), (['--prefix', r'a\x7f'], [b'a\x7f']),
                                (['--prefix', r'a\xff'], keys[5:7]), (['--prefix', r'\xff'], keys[8:]),
                                (['b', r'\xff\x00', 'b'], [b'b', b'\xff\x00']), (['--', '--all'], [b'--all']), (['--prefix', 'c'], [])):
            self.run_copy('old', 'new', *words, code=0 if expected else 1)
            self.assertEqual(target.pipeline([('KEYS', '*'), ('FLUSHDB',)]), [expected, 'OK'], words)
        for words in ([], ['a', '--all'], ['--prefix', ''], ['--prefix', 'a', '--all'], ['a', '--ns', 'old'], ['a', '--force']):
            self.assertIn('help copy', self.run_copy('old', 'new', *words, code=64))
        self.assertIn('the same namespace', self.run_copy('old', 'old', 'a', code=64))
        for names in ('nix', 'new'), ('old', 'nix'):
            self.assertIn('ns=nix', self.run_copy(*names, 'a', code=1))
        target.retry('NS.QUOTA', 'new', 2, 0)
        self.assertRegex(self.run_copy('old', 'new', '--all', code=1), r'cannot copy the key a\*: OVERQUOTA .*copied at least 2 keys')

    def test_many_keys_through_the_loss_of_its_node(self):
        self.start(3)
        rows = {f'key{number}': str(number) for number in range(20_000)}
        source, target = self.create('old', node=2), self.create('new', node=2)
        source.retry('MSET', *itertools.chain(*rows.items()))
        with subprocess.Popen(self.command('old', 'new', '--prefix', 'key', '--json'), stdout=subprocess.PIPE) as copy:
            wait_until(lambda: target('EXISTS', 'key0') == 1, 'the copy has begun')
            self.cluster.kill(1)
            result = json.loads(copy.communicate(timeout=120)[0])
        self.assertEqual((copy.returncode, result['copied'] + result['equal']), (0, len(rows)), result)
        self.assertEqual(target.rows(), rows)


if __name__ == '__main__':
    unittest.main()
