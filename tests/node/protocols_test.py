#!/usr/bin/python3
"""Three nodes serve the same keys over RESP, gRPC, etcd's API and its JSON gateway, through a leader kill and mode switches.

usage: protocols_test.py QUORATE_NODE
"""
import base64
import fnmatch
import sys
import unittest

import grpc

from admin_api import wait_until_ready
from common import wait_until
from etcd_cluster import NAMESPACE, Quorate, encoded
from grpc_client import Api
from grpc_main import main

NODE = sys.argv.pop(1)
PORT = 17900


def retry(call, *arguments, **fields):
    """The first successful reply. Only for calls that may be repeated."""
    replies = []

    def succeeds():
        try:
            replies.append(call(*arguments, **fields))
        except grpc.RpcError as error:
            print('retrying:', error.details(), flush=True)
            return False
        return replies[-1] is not None

    wait_until(succeeds, f'the call with {arguments or fields} succeeds')
    return replies[-1]


class ProtocolsTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Quorate(NODE, PORT))
        self.written = {}

    def write_with_each_protocol(self, node, value):
        keys = [f'{value}/{protocol}' for protocol in ('resp', 'grpc', 'etcd', 'json')]
        with self.cluster.nodes.client(node, NAMESPACE) as client, Api(self.cluster.endpoints[node]) as api:
            client.retry('SET', keys[0], value)
            retry(api.kv.Put, namespace=NAMESPACE, key=keys[1].encode(), value=value.encode())
            retry(api.etcd.Put, key=keys[2].encode(), value=value.encode())
            retry(self.cluster.ask, node, 'kv/put', {'key': encoded(keys[3]), 'value': encoded(value)})
        self.written.update(dict.fromkeys(keys, value))

    def check_with_each_protocol(self):
        for node in self.cluster.processes:
            with self.cluster.nodes.client(node, NAMESPACE) as client, Api(self.cluster.endpoints[node]) as api:
                for key, value in self.written.items():
                    read = [client.retry('GET', key),
                            retry(api.kv.Get, namespace=NAMESPACE, key=key.encode()).kv.value,
                            retry(api.etcd.Range, key=key.encode()).kvs[0].value,
                            base64.b64decode(retry(self.cluster.ask, node, 'kv/range', {'key': encoded(key)})['kvs'][0]['value'])]
                    self.assertEqual(read, [value.encode()] * 4, (node, key))

    def test_a_leader_kill_loses_no_write(self):
        leader = self.cluster.leader()
        self.write_with_each_protocol(leader, 'before')
        self.cluster.kill(leader)
        self.write_with_each_protocol(leader % 3 + 1, 'after')
        self.cluster.start(leader)
        wait_until_ready(self.cluster.nodes, leader)
        self.check_with_each_protocol()

    def test_patterns_find_the_same_keys_whether_or_not_they_are_cached(self):
        keys = [b'job:%d' % number for number in range(3000)]
        with self.cluster.nodes.client(1, NAMESPACE) as client:
            for first in range(0, len(keys), 100):
                client.retry('MSET', *(word for key in keys[first:first + 100] for word in (key, 'v')))
            for pattern in (b'*7', b'*:1?', b'job:[12]?3*', b'*none', b'*7'):
                expected = sorted(key for key in keys if fnmatch.fnmatchcase(key, pattern))
                cursor, scanned = None, []
                while cursor != b'0':
                    cursor, page = client.retry('SCAN', cursor or 0, 'MATCH', pattern, 'COUNT', 20)
                    scanned += page
                self.assertEqual((scanned, client.retry('KEYS', pattern)), (expected, expected), pattern)

    def test_mode_switches_lose_no_write(self):
        self.write_with_each_protocol(1, 'before')
        with self.cluster.nodes.client(2, NAMESPACE) as client:
            client.switch(NAMESPACE, 'eventual')
            client.retry('SET', 'between', 'eventual')
            self.written['between'] = 'eventual'
            client.switch(NAMESPACE, 'strong')
        self.write_with_each_protocol(3, 'after')
        self.check_with_each_protocol()


if __name__ == '__main__':
    main()
