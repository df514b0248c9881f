#!/usr/bin/python3
"""What an operator does with late writes: review them, put them back, clear them, or give them up.

usage: late_list_test.py QUORATE QUORATE_NODE
LATE_KEYS sets the size of the long list.
"""
import base64
import json
import os
import pathlib
import subprocess
import sys
import threading
import time
import unittest

import admin_api
from common import memory_directory, wait_until
from grpc_client import GrpcCluster
from grpc_main import main

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))


class LateListTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(memory_directory()))
        self.cluster = self.enterContext(GrpcCluster(self.directory, 7000, allow_faults=True))
        self.cluster.create(NODE)
        self.cluster.add_namespace('carts', 'eventual')
        admin_api.move_leader(self.cluster, 'carts', 1)
        self.one, self.two, self.three = (self.enterContext(self.cluster.client(node, 'carts')) for node in self.cluster.ids)

    def cli(self, line, code=0, at=(1,)):
        done = subprocess.run([QUORATE, *line.split(), '--at', ','.join(map(self.cluster.place, at))], cwd=self.directory, text=True,
                              capture_output=True, check=False)
        self.assertEqual(done.returncode, code, (done.stdout + done.stderr)[-2000:])
        return done

    def apply(self, options='', code=0):
        keys = json.loads(self.cli(f'ns conflicts carts --apply --json {options}', code).stdout)['keys']
        return {key['key']: key['result'] for key in keys if isinstance(key['key'], str)}

    def switch_without_3(self):
        self.three.retry('CLUSTER.CUT', 1, 2)
        wait_until(lambda: self.one('NS.MODE', 'carts', 'strong', 'WITHOUT', 3) == 'OK', 'carts is strong')

    def heal(self, records):
        for client in self.two, self.three:
            client.retry('CLUSTER.CUT')
        wait_until(lambda: admin_api.metrics(self.cluster, 1).get('namespace_late_list_records{namespace="carts"}') == records,
                   f'{records} writes are listed', 300)

    def start_fallback(self, client):
        client.retry('GET', 'absent')
        client.retry('CLUSTER.CUT', *(node for node, other in enumerate((self.one, self.two, self.three), 1) if other is not client))
        client.retry('NS.FALLBACK', 'carts', 'START')

    def saved(self, pattern):
        file, = self.directory.glob(pattern)
        return json.loads(file.read_text())['records']

    def test_each_key_gets_its_last_write_unless_it_has_changed(self):
        self.switch_without_3()
        binary, text = b'\x00\xff', rb'\x00\xff'
        late = [('SET', 'put', 'first'), ('SET', 'put', 'last', 'EX', 3600), ('SET', 'del', 'late'), ('DEL', 'del'),
                ('SET', 'expired', 'late', 'PX', 200), ('SET', 'revived', 'late'), ('SET', binary, binary), ('SET', text, text),
                *(('SET', f'new:{key}', 'late') for key in ('put', 'same', 'del', 'ttl'))]
        for command in late:
            self.three.retry(*command)
        expired_at = time.monotonic() + 0.2
        for command in late:
            self.one.retry('SET', command[1], 'strong')
        self.one.retry('DEL', 'revived')
        self.heal(len(late))
        for command in 'SET new:put newer', 'SET new:same strong', 'DEL new:del', 'EXPIRE new:ttl 3600':
            self.one.retry(*command.split())
        wait_until(lambda: time.monotonic() > expired_at, 'the TTL has passed')

        table = self.cli('ns conflicts carts --late').stdout
        for row in r'put +put until \S+ +2 .* last', 'del +delete +2 ', 'expired +expired ', r'\\x00\\xff .* \\x00\\xff', \
                r'\\\\x00\\\\xff .* \\\\x00\\\\xff', '12 listed writes of 10 keys':
            self.assertRegex(table, '(?m)^' + row)
        self.assertIn('first', self.cli('ns conflicts carts put --late --all').stdout)

        newer = dict.fromkeys(('new:put', 'new:same', 'new:del', 'new:ttl'), 'newer')
        others = 'put', 'del', 'expired', 'revived', text.decode()
        self.assertEqual(self.apply('--check', 1), {**newer, **dict.fromkeys(others, 'written')})
        self.assertEqual(self.apply('--reason displaced'), {})
        self.assertEqual(self.apply('--prefix new: --reason outranked', 1), newer)
        self.assertIn('no matching write of the key typo', self.cli('ns conflicts carts put typo --apply', 1).stderr)
        self.cli(r'ns conflicts carts \x00\xff --apply')
        self.assertEqual(self.one.retry('MGET', binary, text, 'put'), [binary, b'strong', b'strong'])
        for result in 'written', 'unchanged':
            self.assertEqual(self.apply(code=1), {**newer, **dict.fromkeys(others, result)})
        self.assertEqual(self.one.retry('MGET', *others, *newer),
                         [b'last', None, None, b'late', text, b'newer', b'strong', None, b'strong'])
        self.assertAlmostEqual(self.one.retry('TTL', 'put'), 3600, delta=120)
        self.assertEqual(self.apply('new:put --force'), {'new:put': 'written'})
        self.assertEqual(self.one.retry('GET', 'new:put'), b'late')
        for wrong in '--apply --clear', 'put --clear', '--force', '--reason nix', '--prefix= --apply':
            self.cli(f'ns conflicts carts {wrong}', 64)

        (self.directory / 'taken').write_text('kept')
        self.assertIn('the file exists', self.cli('ns conflicts carts --clear --save taken', 74).stderr)
        printed = [json.loads(self.cli('ns conflicts carts --clear --json').stdout)['records'] for _ in range(2)]
        self.cli('ns conflicts carts --clear --save taken')
        self.assertEqual((len(printed[0]), printed[1], self.saved('late-carts-*.json')), (len(late), [], printed[0]))
        self.assertEqual((self.directory / 'taken').read_text(), 'kept')

    def test_hashes_and_sets_are_shown_by_their_fields_and_put_back_whole(self):
        self.one.switch('carts', 'strong')
        self.one.retry('HSET', 'hash', 'apples', 3, 'a "b"  c', b'\xff\n', 'long', 'v' * 50)
        self.one.retry('SADD', 'set', 'red', '')
        self.one.retry('SET', 'text', 'set {"red", ""}')
        keys = 'hash', 'set', 'text'
        values = [self.one.retry('KV.GET', key) for key in keys]
        self.assertEqual(self.cli('get hash --ns carts').stdout,
                         f'field        value\napples       3\na "b" \\x20c  \\xff\\x0a\nlong         {"v" * 50}\n')
        self.assertEqual(self.cli('get set --ns carts').stdout, 'member\nred\n""\n')
        as_json = [json.loads(self.cli(f'get {key} --ns carts --json').stdout) for key in keys]
        self.assertEqual((as_json[0]['type'], as_json[0]['fields'][1]), ('hash', {'name': 'a "b"  c', 'value': {'base64': '/wo='}}))
        self.assertEqual(as_json[1], {'base64': base64.b64encode(values[1]).decode(), 'type': 'set', 'members': ['red', '']})
        start = r'hash {"apples": "3", "a \x22b\x22 \x20c": "\xff\x0a", "long": "'
        lines = [start + 'v' * 50 + '"}', 'set {"red", ""}', r'\x73et {"red", ""}']

        def last_cells(command):
            return [row.split('  ')[-1].strip() for row in self.cli(command).stdout.splitlines()[1:4]]

        self.assertEqual(last_cells('range --ns carts'), lines)
        self.one.switch('carts', 'eventual')
        wait_until(lambda: self.three('HGET', 'hash', 'apples') == b'3' and self.three('SET', 'ready', 1) == 'OK', 'node 3 has switched')
        self.switch_without_3()
        for key, value in zip(keys, values):
            self.three.retry('SET', key, value)
        self.one.retry('MSET', *(word for key in keys for word in (key, 'strong')))
        self.heal(3)
        self.assertEqual(last_cells('ns conflicts carts --late'), lines)
        self.assertEqual(last_cells('ns conflicts carts'), [start + 'v' * 19 + '"...}', *lines[1:]])
        self.assertEqual(self.apply(), dict.fromkeys(keys, 'written'))
        self.assertEqual(self.one.retry('HINCRBY', 'hash', 'apples', 1), 4)

    def test_fallback_serves_reads_of_a_hash_but_no_field_writes(self):
        self.one.switch('carts', 'strong')
        self.one.retry('NS.FALLBACK', 'carts', 'ALLOW')
        self.three.retry('HSET', 'hash', 'apples', 3)
        self.start_fallback(self.three)
        self.assertEqual(self.three.retry('HGETALL', 'hash'), [b'apples', b'3'])
        for command in 'HSET hash pears 5', 'HDEL hash absent':
            self.assertRegex(self.three(*command.split()), '^CLUSTERDOWN')

    def test_a_ttl_change_undoes_no_update_and_no_delete(self):
        keys = 'ttl:same', 'ttl:updated', 'ttl:deleted', 'ttl:longer', 'ttl:endless'
        for key in keys:
            self.one.retry('KV.PUT', key, 'session', 'W', 'all')
            wait_until(lambda: self.three('GET', key) == b'session', 'node 3 has the key')
        self.switch_without_3()
        for key in keys:
            self.assertEqual(self.three.retry('EXPIRE', key, 3600), 1)
        self.one.retry('MSET', 'ttl:endless', 'session', 'ttl:updated', 'updated')
        self.one.retry('SET', 'ttl:same', 'session', 'EX', 1800)
        self.one.retry('SET', 'ttl:longer', 'session', 'EX', 7200)
        self.one.retry('DEL', 'ttl:deleted')
        self.heal(5)
        self.assertRegex(self.cli('ns conflicts carts --late').stdout, r'ttl:same +TTL until \S+ +1 +TTL change on node 3')
        self.assertEqual(self.apply(code=1), dict(zip(keys, ('written', 'other-value', 'other-value', 'newer', 'newer'))))
        self.assertEqual(self.one.retry('MGET', *keys), [b'session', b'updated', None, b'session', b'session'])
        self.assertGreater(self.one.retry('TTL', 'ttl:same'), 3000)

    def test_a_long_list_is_applied_beside_a_writer(self):
        keys = [f'k{number:06}' for number in range(int(os.environ.get('LATE_KEYS', 2000)))]
        self.switch_without_3()
        for client, value in (self.three, 'late'), (self.one, 'strong'):
            for first in range(0, len(keys), 100):
                client.retry('MSET', *(word for key in keys[first:first + 100] for word in (key, value)))
        self.heal(len(keys))
        # A write that lands between the command's read and its write must survive, like any other.
        newer, done = [], threading.Event()

        def write():
            for first in range(128):
                for key in keys[first::128]:
                    if done.is_set():
                        return
                    self.two.retry('SET', key, 'newer')
                    newer.append(key)

        writer = threading.Thread(target=write)
        writer.start()
        try:
            wait_until(lambda: newer, 'the writer runs')
            self.apply(code=1)
        finally:
            done.set()
            writer.join()
        self.assertEqual(self.one.rows(), {**dict.fromkeys(keys, 'late'), **dict.fromkeys(newer, 'newer')})

    def test_writes_of_an_eventual_era_need_force_or_a_switch(self):
        self.one.retry('KV.PUT', 'old', 'before', 'W', 'all')
        self.switch_without_3()
        self.three.retry('MSET', 'old', 'late', 'new', 'late', 'absent', 'late', 'forced', 'late')
        self.one.retry('NS.MODE', 'carts', 'eventual', 'FORCE')
        self.one.retry('KV.PUT', 'new', 'newer', 'W', 'quorum')
        self.heal(4)
        self.assertIn('switch it to strong, or add --force', self.cli('ns conflicts carts --apply', 1).stderr)
        self.assertEqual(self.apply('forced --force'), {'forced': 'written'})
        self.one.switch('carts', 'strong')
        self.assertEqual(self.apply(code=1), {'old': 'written', 'new': 'newer', 'absent': 'written', 'forced': 'unchanged'})

    def test_nodes_in_fallback_say_so_and_giving_up_their_writes_warns(self):
        self.one.switch('carts', 'strong')
        self.one.retry('NS.FALLBACK', 'carts', 'ALLOW')
        for client, value in (self.three, 'three'), (self.two, 'two'):
            self.start_fallback(client)
            client.retry('MSET', 'kept', value, 'changed', value)
            if client is self.three:
                self.check_node_3_in_fallback()
        self.heal(2)
        self.two.retry('SET', 'changed', 'newer')  # through the node of the winner
        self.assertEqual(self.apply(code=1), {'kept': 'written', 'changed': 'newer'})
        self.assertEqual(self.one.rows(), {'kept': 'three', 'changed': 'newer'})

        self.cluster.kill(3)
        self.assertIn('any fallback writes that node 3 holds', self.cli('members remove 3 --lost --check', 1).stdout)
        self.assertRegex(self.cli('members remove 3 --lost').stderr, 'gives up any fallback writes .* carts\n  to save them: copy')
        self.assertIn('2 listed writes', self.cli('ns drop carts --check', 1).stdout)
        self.assertIn('gives up 2 listed writes in namespace carts', self.cli('ns drop carts').stderr)
        self.assertEqual([record['value'] for record in self.saved('late-carts-*.json')], ['three'] * 2)
        self.assertLessEqual({('members.remove', 'any fallback writes that node 3 holds'), ('ns.drop', '2 listed writes')},
                             {(event['operation'], event['what']) for event in self.cluster.events(1, 'late.given_up')})

    def check_node_3_in_fallback(self):
        wait_until(lambda: 'no quorum' in self.cli('status', at=[3]).stdout, 'node 3 misses the quorum')
        self.assertRegex(self.cli('status', at=[3]).stdout, r'(?m)^carts .* fallback$')
        for options in '', '--ns carts':
            self.assertIn('node 3 is in fallback for carts', self.cli(f'backup file {options}', 69, at=[3]).stderr)
        self.cli('backup file', at=[3, 1])


if __name__ == '__main__':
    main()
