#!/usr/bin/python3
"""The settings of etcd's limits, and long reads that meet a compaction or a drop.

usage: etcd_limits_test.py QUORATE_NODE
"""
import collections
import pathlib
import sys
import time
import unittest

import grpc

import raw_http2 as h2
from common import wait_until
from etcd_cluster import NAMESPACE, READER_PASSWORD, Quorate, encoded, post
from grpc_client import Api, Stub, failure, message_type
from grpc_main import main
from raw_http2 import call, field, message

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 17500
SLOW_MACHINE = {'request_timeout_ms': 60_000}


def watch_call(stream):
    return call(stream, '/etcdserverpb.Watch/Watch', message(field(1, field(1, b'watched'))), ends=False)


class StreamsTest(unittest.TestCase):
    def test_only_memory_limits_the_streams_of_a_connection(self):
        """64 MiB allow 8,192. The connection survives further calls, and the cancellation of all."""
        cluster = self.enterContext(Quorate(NODE, PORT, {**SLOW_MACHINE, 'client_memory_mb': 64}, size=1))
        connection, streams = self.enterContext(h2.Connection(cluster.endpoints[1])), range(1, 2 * 8192 + 1, 2)

        def responses(count):
            data = (one for one in connection.frames() if one.type == h2.DATA)
            return collections.Counter(next(data).stream for _ in range(count))

        for first in range(0, len(streams), 1024):
            connection.send(b''.join(map(watch_call, streams[first:first + 1024])))
            self.assertEqual(responses(1024), collections.Counter(streams[first:first + 1024]))
        connection.send(watch_call(streams.stop))
        ending = connection.ending(streams.stop)
        self.assertEqual((ending['grpc-status'], 'client_memory_mb' in ending['grpc-message']), ('8', True))
        self.assertEqual(post(cluster.endpoints[1], 'kv/put', {'key': encoded('watched')})[0], 200)
        self.assertEqual(responses(len(streams)), collections.Counter(streams))
        connection.send(b''.join(h2.frame(h2.RST_STREAM, 0, stream, (8).to_bytes(4, 'big')) for stream in streams))
        connection.send(call(streams.stop + 2, '/etcdserverpb.KV/Range', message(field(1, b'a'))))
        self.assertEqual(connection.ending(streams.stop + 2)['grpc-status'], '0')
        self.assertEqual(cluster.watch_count(), 0)

    def test_a_client_holds_back_the_calls_beyond_the_setting(self):
        cluster = self.enterContext(Quorate(NODE, PORT, {**SLOW_MACHINE, 'grpc_max_streams': 2}, size=1))
        api = self.enterContext(Api(cluster.endpoints[1]))
        watches = [Stub(api, 'etcdserverpb.Watch').Watch(create_request={'key': b'a'}) for _ in range(2)]
        self.assertEqual([next(watch).created for watch in watches], [True] * 2)
        self.assertEqual(failure(api.etcd.Range, key=b'a', timeout=0.2)[0], 'DEADLINE_EXCEEDED')
        watches[0].cancel()
        self.assertEqual(failure(api.etcd.Range, key=b'a')[0], 'OK')


class TransactionsTest(unittest.TestCase):
    def test_only_the_node_that_takes_a_transaction_limits_it(self):
        count = 10_000
        cluster = Quorate(NODE, PORT, {**SLOW_MACHINE, 'election_timeout_min_ms': 3000, 'election_timeout_max_ms': 4000}, size=2)
        cluster.nodes.arguments = lambda node, usual=cluster.nodes.arguments: usual(node) + [f'--etcd-max-txn-ops={count}'] * (node == 1)
        self.enterContext(cluster)
        raised, usual = (self.enterContext(Api(address)) for address in cluster.endpoints.values())
        puts = [{'request_put': {'key': b'%05d' % number}} for number in range(count + 1)]
        for api, limit in ((usual, 128), (raised, count)):
            with self.assertRaisesRegex(grpc.RpcError, 'etcdserver: too many operations in txn request'):
                api.etcd.Txn(success=puts[:limit + 1])
            self.assertEqual(len(api.etcd.Txn(success=puts[:limit]).responses), limit)
            self.assertEqual(usual.etcd.Range(key=b'0', range_end=b':', count_only=True).count, limit)
        deletes = [{'request_delete_range': {'key': b'%05d' % number, 'range_end': b'%05d' % (number + 1)}}
                   for number in range(0, count, 2)]
        with self.assertRaisesRegex(grpc.RpcError, 'duplicate key'):
            raised.etcd.Txn(success=deletes + puts[1:count - 2:2] + [puts[count - 2]])
        raised.etcd.Txn(success=deletes + puts[1:count:2])
        self.assertEqual(usual.etcd.Range(key=b'0', range_end=b':', count_only=True).count, count // 2)
        reads = [{'request_range': put['request_put']} for put in puts[:count]]
        self.assertEqual([one.response_range.count for one in raised.etcd.Txn(success=reads).responses], [0, 1] * (count // 2))


class TokensTest(unittest.TestCase):
    def test_each_use_extends_a_token(self):
        """On a connection that remembers it, and on new ones. A stall of this test may outlast the token, and then it starts over."""
        ttl = 2
        cluster = self.enterContext(Quorate(NODE, PORT, {**SLOW_MACHINE, 'auth_token_ttl_ms': 1000 * ttl}, size=1, users=True))
        endpoint = cluster.endpoints[1]
        api = self.enterContext(Api(endpoint))

        def log_in():
            return Stub(api, 'etcdserverpb.Auth').Authenticate(name='reader', password=READER_PASSWORD).token

        def is_accepted(token):
            return post(endpoint, 'kv/range', {'key': encoded('a')}, {'Authorization': token})[0] == 200

        def outlives_its_ttl():
            started_at = time.monotonic()
            unused = log_in()
            time.sleep(0.01)  # the tokens of one millisecond are equal
            api.metadata = [('token', log_in())]
            time.sleep(0.01)
            reconnecting, ends_at = log_in(), time.monotonic() + 1.1 * ttl
            while started_at < ends_at:
                previous, started_at = started_at, time.monotonic()
                if failure(api.etcd.Range, key=b'a')[0] != 'OK' or not is_accepted(reconnecting):
                    self.assertGreater(time.monotonic() - previous, 0.9 * ttl)
                    return False
                time.sleep(0.05)
            self.assertFalse(is_accepted(unused))
            return True

        wait_until(outlives_its_ttl, 'a token is used for longer than its TTL')
        time.sleep(1.1 * ttl)
        self.assertEqual(failure(api.etcd.Range, key=b'a')[0], 'UNAUTHENTICATED')


class LongReadsTest(unittest.TestCase):
    """A response of the gateway has begun, and its client has stopped reading."""

    def setUp(self):
        self.cluster = self.enterContext(Quorate(NODE, PORT, SLOW_MACHINE, size=1))
        self.api = self.enterContext(Api(self.cluster.endpoints[1]))
        self.fill(b'o')
        self.connection = self.enterContext(h2.Connection(self.cluster.endpoints[1], window=65535))
        body = f'{{"key": "{encoded("0")}", "range_end": "{encoded(":")}"}}'.encode()
        self.connection.send(call(1, '/v3/kv/range', body, {'content-type': 'application/json'}))
        self.assertTrue(next(one for one in self.connection.frames() if one.type == h2.DATA).payload)

    def fill(self, letter):
        return max(self.api.etcd.Put(key=b'%d' % number, value=letter * 900_000).header.revision for number in range(6))

    def rest(self):
        self.connection.send(b''.join(h2.frame(h2.WINDOW_UPDATE, 0, stream, (1 << 30).to_bytes(4, 'big')) for stream in (0, 1)))
        parts = []
        while not (one := self.connection.read()).flags & h2.END_STREAM or one.type != h2.DATA:
            parts.append(one.payload if one.type == h2.DATA else b'')
        text = b''.join([*parts, one.payload]).decode()
        self.assertFalse(encoded('n' * 30) in text, 'it has a new value')
        return text[-300:]

    def test_a_compaction_fails_it_with_the_error_of_etcd(self):
        def size():
            return Stub(self.api, 'etcdserverpb.Maintenance').Status().dbSize

        before = size()
        self.fill(b'n')
        self.api.etcd.Compact(revision=self.api.etcd.Put(key=b'last').header.revision)
        wait_until(lambda: size() < before + 100_000, 'the old values are removed')
        self.assertIn('"code":11,"grpc_code":11,"http_code":400,"message":"etcdserver: mvcc: required revision has been compacted"',
                      self.rest())

    def test_it_does_not_continue_in_a_new_namespace_of_that_name(self):
        with self.cluster.administrator(1) as client:
            for words in (('NS.DROP', NAMESPACE), ('NS.CREATE', NAMESPACE, 'strong'), ('NS.HISTORY', NAMESPACE, 'ON')):
                client.retry(*words)
        self.fill(b'n')
        self.assertIn('"grpc_code":5,', self.rest())

    def test_the_headers_of_watches_that_catch_up_do_not_fall(self):
        last = self.fill(b'n')
        request_type, response_type = (message_type(f'etcdserverpb.Watch{name}') for name in ('Request', 'Response'))
        watch = self.api.channel.stream_stream('/etcdserverpb.Watch/Watch', request_type.SerializeToString, response_type.FromString)
        stream = watch(iter([request_type(create_request={'key': b'0', 'range_end': b':', 'start_revision': 2})]), timeout=60)
        responses = [next(stream)]
        while not responses[-1].events or responses[-1].events[-1].kv.mod_revision < last:
            responses.append(next(stream))
        self.assertGreater(len(responses), 2)
        self.assertEqual({response.header.revision for response in responses}, {last})


if __name__ == '__main__':
    main()
