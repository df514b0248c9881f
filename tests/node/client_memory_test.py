#!/usr/bin/env python3
"""RESP, gRPC and admin API clients share client_memory_mb: the largest is closed, whichever protocol fills the budget.

usage: client_memory_test.py QUORATE_NODE
"""
import pathlib
import socket
import sys
import tempfile
import unittest
import urllib.request

import raw_http2 as h2
from common import LARGE_WRITE_TIMEOUTS, wait_until
from grpc_client import GrpcCluster
from grpc_main import main

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 18900
LIMIT_MB = 64
MIB = 1 << 20


def address(connection):
    return '%s:%d' % connection.getsockname()


class SharedBudgetTest(unittest.TestCase):
    def setUp(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(GrpcCluster(directory, PORT, 1, client_memory_mb=LIMIT_MB, **LARGE_WRITE_TIMEOUTS))
        self.cluster.create(NODE)
        self.cluster.add_namespace('default')
        self.observer = self.enterContext(self.cluster.client(1))

    def evicted(self):
        return [event['address'] for event in self.cluster.events(1, 'client.evicted')]

    def counters(self):
        """The evictions of RESP clients and of gRPC clients."""
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f'http://127.0.0.1:{PORT + 21}/metrics') as page:
            values = dict(line.rsplit(' ', 1) for line in page.read().decode().splitlines() if not line.startswith('#'))
        return int(values['quorate_clients_evicted_total']), int(values['quorate_grpc_dropped_connections_total{limit="client_memory_mb"}'])

    def hold_with_resp(self, megabytes):
        """A client with that much in an open transaction."""
        client = self.enterContext(self.cluster.client(1))
        self.assertEqual(client('MULTI'), 'OK')
        for number in range(megabytes):
            self.assertEqual(client('SET', f'key{number}', b'v' * MIB), 'QUEUED')
        return client

    def hold_with_grpc(self, megabytes):
        """A connection with that much in unfinished requests."""
        connection = self.enterContext(h2.Connection(self.cluster.grpc_place(1)))
        half = h2.message(bytes(MIB))[:MIB // 2]
        for stream in range(1, 4 * megabytes, 2):
            connection.send(h2.call(stream, '/quorate.v1.KV/Put', half, ends=False))
            connection.sync()
        return connection

    def test_resp_clients_evict_a_larger_grpc_client(self):
        large = self.hold_with_grpc(44)
        small = [self.hold_with_resp(8) for _ in range(2)]
        self.assertEqual(self.evicted(), [])
        small.append(self.hold_with_resp(8))
        self.assertEqual(self.evicted(), [address(large.socket)])
        self.assertEqual([large.ending(0) for _ in range(2)], ['goaway', 'closed'])
        self.assertEqual([client('EXEC') for client in small], [['OK'] * 8] * 3)
        self.assertEqual(self.counters(), (0, 1))

    def test_grpc_clients_evict_a_larger_resp_client(self):
        large = self.hold_with_resp(18)
        small = [self.hold_with_grpc(10) for _ in range(4)]
        self.assertEqual(self.evicted(), [])
        small.append(self.hold_with_grpc(10))
        self.assertEqual(self.evicted(), [address(large.socket)])
        self.assertRaises(ConnectionError, large.read)
        for connection in small:
            self.assertNotIn(h2.GOAWAY, [one.type for one in connection.sync()])
        self.assertEqual(self.counters(), (1, 0))

    def test_a_pipeline_that_waits_for_memory_evicts_a_larger_grpc_client(self):
        large = self.hold_with_grpc(50)
        value = b'v' * (MIB // 2)
        self.assertEqual(self.observer.pipeline([('ECHO', value)] * 70), [value] * 70)
        self.assertEqual(self.evicted(), [address(large.socket)])

    def test_unread_responses_of_the_admin_api_count(self):
        # Long names make the metrics of many namespaces larger than the buffers of a socket.
        self.observer.pipeline([('NS.CREATE', f'n{number}'.ljust(64, 'x'), 'strong') for number in range(300)])
        large = self.hold_with_grpc(62)
        self.assertEqual(self.evicted(), [])
        for _ in range(40):
            reader = self.enterContext(socket.socket())
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1024)
            reader.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
            reader.connect(('127.0.0.1', PORT + 21))
            reader.sendall(b'GET /metrics HTTP/1.1\r\nHost: node\r\n\r\n')
        wait_until(self.evicted, 'a client is evicted')
        self.assertEqual(self.evicted(), [address(large.socket)])


if __name__ == '__main__':
    main()
