#!/usr/bin/env python3
"""HTTP/2 on the gRPC port: deadlines, cancellation and shutdown, and clients that send malformed or too much input or never read.

Each gets a status or a closed connection, in bounded memory, while another client keeps writing.

usage: grpc_transport_test.py QUORATE_NODE
"""
import pathlib
import random
import signal
import socket
import struct
import sys
import tempfile
import threading
import time
import unittest

import admin_api
import common
import raw_http2 as h2
from common import wait_until
from grpc_client import GrpcCluster, enum_name, failure
from grpc_main import main
from raw_http2 import call, field, frame, message

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 18800
GET, PUT, TXN, WATCH = (f'/quorate.v1.KV/{name}' for name in ('Get', 'Put', 'Txn', 'Watch'))
CLIENT_MEMORY_MB = 64
MAX_STREAMS = 4096


def status_of(ending):
    return ending if isinstance(ending, str) else (int(ending['grpc-status']), ending.get('quorate-outcome'))


def reset(stream):
    return frame(h2.RST_STREAM, 0, stream, struct.pack('>I', 8))


class Bystander(threading.Thread):
    """Writes on a connection of its own."""

    def __init__(self, api):
        super().__init__(daemon=True)
        self.api = api
        self.acknowledged = 0
        self.failures = []
        self.ends = False

    def run(self):
        while not self.ends:
            outcome = failure(self.api.kv.Put, namespace='bystander', key=b'key', timeout=20)
            self.acknowledged += 1
            if outcome[0] != 'OK':
                self.failures.append(outcome)
            time.sleep(0.01)


class AbuseTest(unittest.TestCase):
    def setUp(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(GrpcCluster(directory, PORT, 1, client_memory_mb=CLIENT_MEMORY_MB, etcd_namespace='default',
                                                     grpc_max_streams=MAX_STREAMS))
        self.cluster.create(NODE)
        self.cluster.add_namespace('default', history=True)
        self.cluster.add_namespace('bystander')
        self.api = self.enterContext(self.cluster.api(1))
        self.bystander = Bystander(self.enterContext(self.cluster.api(1)))
        self.bystander.start()
        self.addCleanup(common.end, [self.bystander])
        self.allowed_mb = self.peak_mb() + 2 * CLIENT_MEMORY_MB

    def tearDown(self):
        common.wait_for_progress([self.bystander], 2)
        self.assertEqual(self.bystander.failures, [])
        if not common.SANITIZED:
            self.assertLess(self.peak_mb(), self.allowed_mb)

    def peak_mb(self):
        return int(pathlib.Path(f'/proc/{self.cluster.processes[1].pid}/status').read_text().split('VmHWM:')[1].split()[0]) >> 10

    def connect(self, **options):
        return self.enterContext(h2.Connection(self.cluster.grpc_place(1), **options))

    def evictions(self):
        return len(self.cluster.events(1, 'client.evicted'))

    def test_malformed_frames_end_the_connection(self):
        unfinished = frame(h2.HEADERS, 0, 1, h2.header_block(GET))
        for name, data in {'data on stream 0': frame(h2.DATA, 0, 0, b'x'),
                           'an even stream': call(2, GET, message(b'')),
                           'short settings': frame(h2.SETTINGS, 0, 0, b'abc'),
                           'an oversized frame': frame(h2.HEADERS, h2.END_HEADERS, 1, b'\0' * 20_000),
                           'an invalid header index': frame(h2.HEADERS, h2.END_HEADERS, 1, b'\xff\xff\x7f'),
                           'a window overflow': frame(h2.WINDOW_UPDATE, 0, 0, struct.pack('>I', h2.MAX_WINDOW)),
                           'interrupted headers': unfinished + frame(h2.PING, 0, 0, b'8 bytes.'),
                           'endless headers': unfinished + frame(h2.CONTINUATION, 0, 1) * 10_000,
                           'noise': b'\0\0\4' + random.Random(1).randbytes(100_000)}.items():
            with self.subTest(name):
                connection = self.connect()
                connection.send(data)
                self.assertIn(connection.ending(1), ('goaway', 'closed'))
                self.assertEqual([one for one in connection.frames() if one.type == h2.DATA], [])
        for data in (b'\x16\3\1\2\0\1', b'*1\r\n$4\r\nPING\r\n', b'PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n'):
            with socket.create_connection(('127.0.0.1', PORT + 31), timeout=60) as plain:
                plain.sendall(data)
                self.assertLess(len(b''.join(iter(lambda: plain.recv(4096), b''))), 100)

    def test_bad_calls_get_a_status_and_the_connection_stays_usable(self):
        nested = b''
        for _ in range(500):
            nested = field(2, field(4, nested))  # TxnRequest.success, RequestOp.request_txn
        cases = {'an unknown method': (12, '/quorate.v1.KV/Absent', message(b'')),
                 'no message': (13, GET, b''),
                 'half a message': (13, GET, message(b'\x12\1k')[:-1]),
                 'an invalid prefix': (13, GET, message(b'', 7)),
                 'a compressed message': (12, GET, message(b'', 1)),
                 'invalid protobuf': (3, GET, message(b'\x12\x7fk')),
                 'a name that is not UTF-8': (3, GET, message(field(1, b'\xff'))),
                 'a name with control characters': (5, GET, message(field(1, b'a\r\n\x1b%'))),
                 'a message of 4 GiB': (8, PUT, b'\0\xff\xff\xff\xff'),
                 'nested transactions': (3, '/etcdserverpb.KV/Txn', message(nested)),
                 'nested groups': (3, GET, message(b'\x7b' * 5000 + b'\x7c' * 5000)),
                 'another content type': (13, GET, message(b''), {'content-type': 'text/plain'}),
                 'another method': (13, GET, message(b''), {':method': 'PUT'})}
        connection, streams = self.connect(), iter(range(1, 1000, 2))
        for stream, (name, (code, *request)) in zip(streams, cases.items()):
            with self.subTest(name):
                connection.send(call(stream, *request))
                self.assertEqual(status_of(connection.ending(stream)), (code, 'not-applied'))
        stream, padding = next(streams), h2.literal('padding', 'x' * 15_000)
        connection.send(frame(h2.HEADERS, 0, stream, h2.header_block(GET)) + frame(h2.CONTINUATION, 0, stream, padding) * 4 +
                        frame(h2.CONTINUATION, h2.END_HEADERS, stream, padding))
        self.assertEqual(connection.ending(stream), 'reset')
        self.assertEqual(status_of(connection.upload(next(streams), GET, message(b''))), (0, None))

    def test_large_messages(self):
        self.assertEqual(failure(self.api.kv.Put, value=b'v' * (3 << 20)), ('RESOURCE_EXHAUSTED', 'TOOBIG', 'not-applied'))
        connection, streams = self.connect(), iter(range(1, 1000, 2))
        tiny_fields = b'\x78\0' * (9 << 20)  # unknown ones, each of which takes 16 bytes in memory
        for name, body in {'operations': field(3, b'') * (9 << 20), 'fields of one operation': field(3, field(3, tiny_fields)),
                           'fields of a group': b'\x7b' + tiny_fields + b'\x7c'}.items():
            with self.subTest(name):
                self.assertEqual(status_of(connection.upload(next(streams), TXN, message(body))), (8, 'not-applied'))

    def test_unfinished_uploads_are_evicted(self):
        connection, start = self.connect(), message(b'\0' * (1 << 20))[:500_000]
        for stream in range(1, 1000, 2):
            if not connection.send(call(stream, PUT, start, ends=False)):
                break
        self.assertEqual([connection.ending(0) for _ in range(2)], ['goaway', 'closed'])
        self.assertEqual(self.evictions(), 1)

    def test_floods_of_streams_resets_and_pings(self):
        streams = range(1, 100_000, 2)
        too_many = self.connect()
        too_many.send(b''.join(call(stream, WATCH, message(b'')) for stream in streams[:MAX_STREAMS + 1]))
        self.assertIn(too_many.ending(streams[MAX_STREAMS]), ('reset', 'goaway'))
        resets, get = self.connect(), h2.header_block(GET)
        resets.send(b''.join(frame(h2.HEADERS, h2.END_HEADERS, stream, get) + reset(stream) for stream in streams))
        self.assertIn(resets.ending(0), ('goaway', 'closed'))
        for flood in (frame(h2.PING, 0, 0, b'8 bytes.'), frame(h2.SETTINGS, 0, 0)):
            connection = self.connect()
            connection.send(flood * 100_000)
            self.assertIn(connection.ending(0), ('goaway', 'closed'))

    def test_responses_wait_for_a_client_that_does_not_read(self):
        self.api.kv.Put(key=b'large', value=b'v' * (1 << 20))
        self.allowed_mb += CLIENT_MEMORY_MB  # one iteration's reads, and their copies
        connection, streams = self.connect(window=0), range(1, 400, 2)
        connection.send(b''.join(call(stream, GET, message(field(2, b'large'))) for stream in streams))
        self.assertTrue(any(one.type == h2.HEADERS for one in connection.frames()))
        self.assertEqual(len(self.api.kv.Get(key=b'large').kv.value), 1 << 20)  # another client is not blocked
        window = struct.pack('>I', 1 << 30)
        connection.send(frame(h2.SETTINGS, 0, 0, b'\0\4' + window) + frame(h2.WINDOW_UPDATE, 0, 0, window))
        trailers = (one.payload for one in connection.frames() if one.type == h2.HEADERS and one.flags & h2.END_STREAM)
        self.assertEqual([status_of(next(trailers)) for _ in streams], [(0, None)] * len(streams))
        self.assertEqual(self.evictions(), 0)

    def test_a_response_keeps_its_share_of_the_memory_until_it_is_sent(self):
        self.api.kv.Put(key=b'large', value=b'v' * 95_000)
        connection, streams = self.connect(window=65535), range(1, 600, 2)
        connection.send(frame(h2.WINDOW_UPDATE, 0, 0, struct.pack('>I', 1 << 30)))
        connection.send(b''.join(call(stream, GET, message(field(2, b'large'))) for stream in streams))
        begun = {next(one.stream for one in connection.frames() if one.type == h2.DATA)}
        for _ in range(10):
            time.sleep(0.1)
            begun |= {one.stream for one in connection.sync() if one.type == h2.DATA}
        self.assertLess(len(begun), len(streams) // 4)

    def test_compressed_headers_that_expand_are_all_served(self):
        """Each call repeats a large header by its index in HPACK's table."""
        connection, streams = self.connect(), range(1, 4000, 2)
        get, body = h2.header_block(GET), message(field(2, b'key'))
        indexed, by_index = b'\x40' + h2.literal('token', 't' * 3900)[1:], b'\xbe'
        connection.send(b''.join(frame(h2.HEADERS, h2.END_HEADERS, stream, get + (indexed if stream == 1 else by_index))
                                 + h2.data_frames(stream, body)[0] for stream in streams))
        trailers = (one.payload for one in connection.frames() if one.type == h2.HEADERS and one.flags & h2.END_STREAM)
        self.assertEqual([status_of(next(trailers)) for _ in streams], [(0, None)] * len(streams))

    def test_many_clients_that_never_read_are_evicted(self):
        self.api.kv.Put(key=b'large', value=b'v' * (1 << 20))
        self.allowed_mb += CLIENT_MEMORY_MB  # one iteration's reads, and their copies
        connections = {}
        for _ in range(2 * CLIENT_MEMORY_MB):
            connection = self.connect(window=0)
            connections['{}:{}'.format(*connection.socket.getsockname())] = connection
            connection.send(b''.join(call(stream, GET, message(field(2, b'large'))) for stream in (1, 3, 5)))
        wait_until(lambda: self.evictions() >= CLIENT_MEMORY_MB, 'half of the clients are evicted')
        connection = connections[self.cluster.events(1, 'client.evicted')[0]['address']]
        self.assertEqual([connection.ending(0) for _ in range(2)], ['goaway', 'closed'])

    def test_a_watcher_that_does_not_read_falls_behind(self):
        self.allowed_mb += 256  # the node's own caches of what is written
        closed_window, full_socket = self.connect(window=0), self.connect()
        for connection in (closed_window, full_socket):
            connection.send(call(1, WATCH, message(b'')))
            self.assertTrue(any(one.type == h2.HEADERS for one in connection.frames()))
        count, size = 90, 1 << 20
        for _ in range(count):
            self.api.kv.Put(key=b'key', value=b'v' * size)
        self.assertEqual(self.evictions(), 0)  # although each is owed more than client_memory_mb
        closed_window.send(b''.join(frame(h2.WINDOW_UPDATE, 0, stream, struct.pack('>I', 1 << 30)) for stream in (0, 1)))
        for connection in (closed_window, full_socket):
            received = 0
            while received < count * size:
                received += len(next(one for one in connection.frames() if one.type == h2.DATA).payload)


class LifetimeTest(unittest.TestCase):
    def setUp(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(GrpcCluster(directory, PORT + 50, 2, grpc_max_streams=MAX_STREAMS))
        self.cluster.create(NODE)
        self.cluster.add_namespace('default')
        self.api = self.enterContext(self.cluster.api(1))
        self.connection = self.enterContext(h2.Connection(self.cluster.grpc_place(1)))

    def test_deadlines_cancellation_and_shutdown(self):
        self.check_cancellation()
        self.check_deadlines()
        self.check_shutdown()

    def check_cancellation(self):
        """A cancelled call frees its stream: otherwise these would exceed the limit."""
        streams = range(1, 2 * (MAX_STREAMS + 200), 2)
        for first in range(0, len(streams), 1000):
            self.connection.send(b''.join(call(stream, WATCH, message(b'')) for stream in streams[first:first + 1000]))
            self.assertNotIn(h2.RST_STREAM, [one.type for one in self.connection.sync()])
            self.connection.send(b''.join(map(reset, streams[first:first + 1000])))
        cancelled, kept = self.api.kv.Watch(), self.api.kv.Watch()
        self.assertEqual([enum_name(next(watch), 'kind') for watch in (cancelled, kept)], ['CREATED'] * 2)
        cancelled.cancel()
        self.connection.sync()
        self.api.kv.Put(key=b'key')
        self.assertEqual(next(response for response in kept if response.events).events[0].kv.key, b'key')
        self.assertEqual(self.connection.sync(), [])

    def check_deadlines(self):
        """The node enforces them itself: this client sends no reset."""
        self.cluster.add_namespace('carts', 'eventual')
        carts, to_quorum = field(1, b'carts'), field(6, b'\x08\1')
        self.cluster.processes[2].send_signal(signal.SIGSTOP)
        self.connection.send(call(10_001, PUT, message(carts + to_quorum), {'grpc-timeout': '100m'}))
        self.assertEqual(status_of(self.connection.ending(10_001)), (4, 'unknown'))
        for stream, path, ends in ((10_003, WATCH, True), (10_005, PUT, False)):
            self.connection.send(call(stream, path, message(carts) if ends else b'', {'grpc-timeout': '50000u'}, ends))
            self.assertEqual(status_of(self.connection.ending(stream)), (4, 'not-applied'))
        self.cluster.processes[2].send_signal(signal.SIGCONT)
        admin_api.wait_until_ready(self.cluster, 1, 2)

    def check_shutdown(self):
        self.connection.send(call(10_007, WATCH, message(b'')) + call(10_009, PUT, b'', ends=False))
        self.connection.sync()
        self.cluster.processes[1].terminate()
        endings, goaway = {}, None
        for one in self.connection.frames():
            if one.type == h2.GOAWAY:
                goaway = struct.unpack('>II', one.payload)
                self.connection.send(frame(h2.DATA, h2.END_STREAM, 10_009, message(field(1, b'carts'))))
            if one.type == h2.HEADERS and one.flags & h2.END_STREAM:
                endings[one.stream] = status_of(one.payload)
        self.assertEqual((goaway, endings), ((10_009, 0), {10_007: (14, 'not-applied'), 10_009: (0, None)}))
        self.connection.socket.shutdown(socket.SHUT_WR)
        wait_until(lambda: self.cluster.processes[1].poll() == 0, 'the node has exited')


class BlockedSocketTest(unittest.TestCase):
    """The client does not read, and the node's socket is full of responses."""

    def setUp(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(GrpcCluster(directory, PORT + 100, 1))
        self.cluster.create(NODE)
        self.cluster.add_namespace('default')
        with self.cluster.client(1) as client:
            client.retry('SET', 'large', b'v' * (1 << 20))
        self.connection = self.enterContext(h2.Connection(self.cluster.grpc_place(1)))
        self.connection.send(b''.join(call(stream, GET, message(field(2, b'large'))) for stream in range(1, 40, 2)))
        wait_until(lambda: self.metric('grpc_calls_total{code="0"}') >= 20, 'all responses are made')
        for _ in range(5):  # the kernel takes more bytes than it reports room for
            self.connection.send(frame(h2.PING, 0, 0, b'8 bytes.'))
            time.sleep(0.1)

    def metric(self, name):
        return admin_api.metrics(self.cluster, 1).get(name, 0)

    def test_a_client_that_ends_while_its_calls_are_held_back_is_closed(self):
        """The node stops reading once 16,384 frames wait, of which a few are from the setup."""
        bad_calls = [frame(h2.HEADERS, h2.END_HEADERS | h2.END_STREAM, stream, b'\x83') for stream in range(41, 34_041, 2)]
        self.connection.send(b''.join(bad_calls))
        wait_until(lambda: self.metric('grpc_calls_total{code="13"}') >= 16_000, 'the calls have failed')
        self.connection.socket.shutdown(socket.SHUT_WR)
        wait_until(lambda: self.metric('grpc_connections') == 0, 'the connection is closed', 20)

    def test_a_call_beyond_a_goaway_that_has_not_left_is_not_applied(self):
        address = self.connection.socket.getpeername()

        def has_stopped_listening():
            with socket.socket() as probe:
                return probe.connect_ex(address) != 0

        self.cluster.processes[1].terminate()
        wait_until(has_stopped_listening, 'the node shuts down')
        self.connection.send(call(41, PUT, message(field(2, b'late') + field(3, b'value'))))
        time.sleep(0.2)
        last_streams = [struct.unpack('>II', one.payload)[0] for one in self.connection.frames() if one.type == h2.GOAWAY]
        self.connection.close()
        self.cluster.processes[1].wait(60)
        self.cluster.start(NODE, 1)
        with self.cluster.client(1) as client:
            is_applied = client.retry('GET', 'late') is not None
        self.assertFalse(is_applied and any(last < 41 for last in last_streams), 'the client was told that it may repeat the write')


if __name__ == '__main__':
    main()
