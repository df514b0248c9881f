#!/usr/bin/env python3
"""No Redis command that deletes a key is undone by an earlier late write, even if only the absentee had that key.

usage: late_deletes_test.py QUORATE_NODE
"""
import pathlib
import sys
import unittest

from common import memory_directory, wait_until
from local_cluster import Cluster

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
# Beyond 10,000 keys, FLUSHDB works in pages.
MANY_KEYS = ('MSET', *(word for number in range(10_001) for word in (f'key{number}', 'v')))
CASES = {
    'untouched': [],
    'del': [('DEL', 'k')],
    'getdel': [('GETDEL', 'k')],
    'renamed': [('SET', 'k', 'v'), ('RENAME', 'k', 'other')],
    'expired': [('SET', 'k', 'v', 'PX', 1)],
    'script-del': [('EVAL', 'return redis.call("DEL", KEYS[1])', 1, 'k')],
    'flush': [('FLUSHDB',)],
    'paged-flush': [MANY_KEYS, ('FLUSHDB',)],
    'script-flush': [('EVAL', 'return redis.call("FLUSHDB")', 0)],
}


class LateDeletesTest(unittest.TestCase):
    def test_a_deleted_key_stays_deleted(self):
        cluster = self.enterContext(Cluster(self.enterContext(memory_directory()), 7000, allow_faults=True))
        cluster.create(NODE)
        admin = self.enterContext(cluster.client(1))
        for name in CASES:
            wait_until(lambda: admin('NS.CREATE', name, 'eventual') and admin('NS.USE', name) == 'OK', f'{name} exists')
        one, three = ({name: self.enterContext(cluster.client(node, name)) for name in CASES} for node in (1, 3))
        for client in three.values():
            client.retry('KV.PUT', 'ready', 'v', 'W', 'all')  # so that it is no late write
        three['del'].retry('CLUSTER.CUT', 1, 2)
        for name, commands in CASES.items():
            self.assertEqual(three[name].retry('SET', 'k', 'late'), 'OK')
            wait_until(lambda: one[name]('NS.MODE', name, 'strong', 'WITHOUT', 3) == 'OK', f'{name} is strong')
            for command in commands:
                one[name].retry(*command)
        three['del'].retry('CLUSTER.CUT')
        wait_until(lambda: one['untouched']('GET', 'k') == b'late', 'the write without a rival is applied')
        for name in CASES.keys() - {'untouched'}:
            wait_until(lambda: [[b'key', b'k', b'value', b'late']] in one[name].retry('NS.LATE', name), f'{name} lists the write')
            self.assertIsNone(one[name].retry('GET', 'k'), name)


if __name__ == '__main__':
    unittest.main()
