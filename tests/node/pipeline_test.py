#!/usr/bin/env python3
"""Clients that send a large pipeline before they read: it completes within client_memory_mb, or the client is closed and logged.
Commands that a session joins into one request still get their own replies.

usage: pipeline_test.py QUORATE_NODE
"""
import concurrent.futures
import io
import pathlib
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest

from common import request, wait_until
from local_cluster import Cluster, read_reply, send_with_close_notify

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16000
LIMIT_MB = 64
VALUE = b'v' * 100_000


def pairs(count, key='k'):
    """Commands that write and read a new large value each time, and their replies."""
    values = [b'%d' % number + VALUE for number in range(count)]
    return [words for value in values for words in (('SET', key, value), ('GET', key))], [one for value in values for one in ('OK', value)]


class Pipelines:
    """Run with and without TLS, through node 2 of three."""
    tls = None

    @classmethod
    def more_settings(cls, _directory):
        return {}

    @classmethod
    def setUpClass(cls):
        directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.cluster = cls.enterClassContext(Cluster(directory, PORT, client_memory_mb=LIMIT_MB, **cls.more_settings(directory)))
        cls.cluster.create(NODE)
        with cls.cluster.client(2, tls=cls.tls) as client:
            client.retry('MSET', 'large', VALUE, 'small', VALUE[:1000])

    def setUp(self):
        self.evicted_before = len(self.cluster.events(2, 'client.evicted'))

    def connect(self):
        return self.enterContext(self.cluster.client(2, tls=self.tls))

    def evicted(self):
        return self.cluster.events(2, 'client.evicted')[self.evicted_before:]

    def completes(self, commands, expected, client=None):
        replies = (client or self.connect()).pipeline(commands)
        self.assertEqual([reply[:200] for reply, right in zip(replies, expected) if reply != right][:3], [])

    def test_large_requests_and_large_replies(self):
        self.completes(*pairs(300))

    def test_many_small_requests(self):
        self.completes([('GET', 'small')] * 200_000 + [('ECHO', VALUE)] * 100, [VALUE[:1000]] * 200_000 + [VALUE] * 100)

    def test_requests_beyond_the_limit_behind_replies_within_it(self):
        self.completes([('GET', 'large')] * 150 + [('EXISTS', *[VALUE[:1000]] * 100)] * 800, [VALUE] * 150 + [0] * 800)

    def test_transactions(self):
        commands, replies = pairs(5, 'multi')
        self.completes([('MULTI',), *commands, ('EXEC',)] * 50, ['OK', *['QUEUED'] * 10, replies] * 50)

    def test_input_after_quit_does_not_block_the_replies(self):
        client = self.connect()
        client.socket.sendall(request('GET', 'large') * 100 + request('QUIT') + request('ECHO', VALUE) * 200)
        self.assertTrue([client.read() for _ in range(101)] == [VALUE] * 100 + ['OK'])

    def test_a_pipeline_beyond_the_limit_is_closed_and_logged(self):
        client = self.connect()
        address = '%s:%d' % client.socket.getsockname()
        with self.assertRaises((ConnectionError, ssl.SSLEOFError)):
            client.socket.sendall(request('ECHO', VALUE) * (LIMIT_MB * 20))
        [event] = self.evicted()
        self.assertEqual((event['address'], event['client_memory_mb']), (address, LIMIT_MB))
        self.assertIn('client_memory_mb', event['why'])
        self.completes([('ECHO', VALUE)] * 300, [VALUE] * 300)


class PlainTest(Pipelines, unittest.TestCase):
    def echo_at_once(self, clients, count):
        """How many of them complete. The others must be closed."""
        def run(client):
            try:
                self.completes([('ECHO', VALUE)] * count, [VALUE] * count, client)
            except ConnectionError:
                return False
            return True

        with concurrent.futures.ThreadPoolExecutor(clients) as threads:
            return sum(threads.map(run, [self.connect() for _ in range(clients)]))

    def test_clients_that_fit_together_all_complete(self):
        self.assertEqual((self.echo_at_once(3, 160), self.evicted()), (3, []))

    def test_of_too_many_clients_some_are_closed_and_the_others_complete(self):
        completed = self.echo_at_once(8, 400)
        self.assertGreater(completed, 0)
        self.assertEqual(len(self.evicted()), 8 - completed)

    def test_the_client_that_holds_the_memory_is_closed_and_not_the_one_that_needs_it(self):
        idle = self.connect()
        idle.socket.sendall(request('ECHO', VALUE) * 500)
        self.completes([('ECHO', VALUE)] * 400, [VALUE] * 400)  # together too much, whatever the sockets buffer
        self.assertEqual([event['address'] for event in self.evicted()], ['%s:%d' % idle.socket.getsockname()])

    def test_a_slow_reader_may_send_far_more_than_the_limit(self):
        client, count = self.connect(), LIMIT_MB * 30
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            sent = thread.submit(client.socket.sendall, request('ECHO', VALUE) * count)
            for number in range(count):
                self.assertTrue(client.read() == VALUE)
                if number < 16:
                    time.sleep(0.5)  # longer in all than a client that does not read would last
            sent.result()
        self.assertEqual(self.evicted(), [])

    def test_a_half_closed_client_with_input_after_quit_gets_every_reply(self):
        client = self.connect()
        client.socket.sendall(request('GET', 'large') * 10 + request('QUIT') + request('ECHO', VALUE) * 8)
        client.socket.shutdown(socket.SHUT_WR)
        time.sleep(0.5)  # the node has ended its side too, and its kernel holds the replies
        self.assertTrue([client.read() for _ in range(11)] == [VALUE] * 10 + ['OK'])

    def test_many_clients_that_read_at_once_may_get_more_than_the_limit_in_one_iteration(self):
        clients = [self.connect() for _ in range(LIMIT_MB * 12)]
        self.cluster.processes[2].send_signal(signal.SIGSTOP)
        for client in clients:
            client.socket.sendall(request('GET', 'large'))
        self.cluster.processes[2].send_signal(signal.SIGCONT)
        self.assertTrue(all(client.read() == VALUE for client in clients))
        self.assertEqual(self.evicted(), [])

    def test_a_half_closed_client_gets_every_reply(self):
        client, (commands, replies) = self.connect(), pairs(200)
        client.socket.sendall(b''.join(request(*words) for words in commands) + b'PING\r\n' * 200_000 + b'GET unfini')
        client.socket.shutdown(socket.SHUT_WR)
        self.assertTrue([client.read() for _ in replies] == replies)
        self.assertTrue(client.replies.read() == b'+PONG\r\n' * 200_000)

    def test_a_client_that_leaves_frees_its_memory(self):
        for _ in range(3):
            with self.cluster.client(2) as client:
                client('CLIENT', 'SETNAME', 'leaves')
                client.socket.sendall(request('ECHO', VALUE) * 400)
            other = self.connect()
            wait_until(lambda: b'name=leaves' not in other('CLIENT', 'LIST'), 'it is gone')
        self.assertEqual(self.evicted(), [])

    def in_each_mode(self, name):
        for mode in ('strong', 'eventual'):
            client = self.connect()
            client.retry('NS.CREATE', name + mode, mode)
            client.retry('NS.USE', name + mode)
            client.retry('DEL', 'ready')
            yield client, name + mode

    def test_like_commands_get_the_replies_of_separate_ones(self):
        for client, _ in self.in_each_mode('alike'):
            keys = [f'k{number % 7}' for number in range(70)]
            commands = [('SET', key, str(number)) for number, key in enumerate(keys)] + [('get', key) for key in keys]
            commands += [('SET', 'k0', 'v', 'EX', 100), ('SET', 'k1', 'v', 'EX', 0), ('SET', 'k2', 'v', 'NX', 'GET'),
                         ('SET', 'k3', 'v', 'PX', 100_000), ('SET', 'k4', 'v', 'XX'), ('SET', 'k8', 'v', 'XX'), ('SET', 'k4', 'w', 'GET'),
                         ('GET', 'k0'), ('GET', 'k' * 7000), ('GET', 'k1'), ('STRLEN', 'k5'), ('STRLEN', 'k8')]
            commands += [('DEL', key) for key in keys[:14]] + [('EXISTS', key) for key in keys[:7]]
            separately = [client(*words) for words in commands]
            self.assertEqual([str(reply) for reply in client.pipeline(commands)], [str(reply) for reply in separately])

    def test_a_put_over_the_quota_does_not_refuse_its_neighbours(self):
        for client, name in self.in_each_mode('quota'):
            client.retry('NS.QUOTA', name, 0, 1000)
            wait_until(lambda client=client: client('SET', 'probe', 'v' * 2000) != 'OK' or not client('DEL', 'probe'), 'the quota holds')
            replies = client.pipeline([('SET', f'k{number}', 'v' * (2000 if number == 5 else 1)) for number in range(10)])
            self.assertEqual([number for number, reply in enumerate(replies) if reply != 'OK'], [5])

    def test_gets_whose_values_need_several_queries_keep_their_order(self):
        for client, _ in self.in_each_mode('large'):
            values = [b'%d' % number + VALUE * 9 for number in range(12)]
            for number, value in enumerate(values):
                client.retry('SET', number, value)
            self.completes([('GET', number % 12) for number in range(60)], values * 5, client)

    def test_statistics_count_each_command(self):
        client = self.connect()

        def counts():
            info = dict(line.split(':', 1) for line in client('INFO', 'everything').decode().splitlines() if ':' in line)
            return int(info['cmdstat_get'].split(',')[0].split('=')[1]), int(info['keyspace_hits']), int(info['keyspace_misses'])

        client('GET', 'small')
        before = counts()
        client.pipeline([('GET', 'small')] * 50 + [('GET', 'absent')] * 20)
        self.assertEqual([now - then for now, then in zip(counts(), before)], [70, 50, 20])


class TlsTest(Pipelines, unittest.TestCase):
    @classmethod
    def more_settings(cls, directory):
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes',
                        '-subj', '/CN=node', '-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', 'node.key', '-out', 'node.pem'],
                       cwd=directory, check=True, capture_output=True)
        cls.tls = ssl.create_default_context(cafile=f'{directory}/node.pem')
        return {'client_certificate': 'node.pem', 'client_key': 'node.key'}

    def test_a_client_that_sends_close_notify_gets_every_reply(self):
        connection = self.enterContext(socket.create_connection(('127.0.0.1', PORT + 2), timeout=60))
        commands, replies = pairs(200)
        received = io.BytesIO(send_with_close_notify(connection, self.tls, b''.join(request(*words) for words in commands)))
        self.assertTrue([read_reply(received) for _ in replies] == replies)


if __name__ == '__main__':
    unittest.main()
