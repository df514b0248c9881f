#!/usr/bin/env python3
"""What no client should do: garbage, endless headers, replies that nobody reads, thousands of idle connections. The node
keeps its memory, closes or answers, and others do not notice.

usage: abuse_test.py QUORATE
"""
import contextlib
import os
import pathlib
import resource
import socket
import sys
import time
import unittest

import common
from common import request

QUORATE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 17841
IDLE = 10_000


class AbuseTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        cls.quorate = common.Quorate(QUORATE)
        cls.quorate('dev', 'up', '--port', PORT)
        cls.quorate('put', 'a', '1', '--at', f'127.0.0.1:{PORT}')
        cls.pid = cls.quorate.process_of(1)

    @classmethod
    def tearDownClass(cls):
        cls.quorate('dev', 'down', '--wipe')
        cls.quorate.folder.cleanup()

    def connect(self, port=PORT):
        connection = socket.create_connection(('127.0.0.1', port), timeout=10)
        self.addCleanup(connection.close)
        return connection

    def memory(self):
        if common.SANITIZED:
            return 0  # the limits are checked in the normal build
        status = pathlib.Path(f'/proc/{self.pid}/status').read_text(encoding='utf-8')
        return int(status.split('VmRSS:')[1].split()[0]) // 1024

    def works(self):
        other = self.connect()
        other.sendall(request('GET', 'a'))
        self.assertEqual(other.recv(100), b'$1\r\n1\r\n')

    def end_of(self, connection):
        """Everything until the other side closes."""
        said = b''
        while True:
            try:
                part = connection.recv(65536)
            except ConnectionResetError:
                return said
            if not part:
                return said
            said += part

    def test_a_header_of_a_hundred_mebibytes_is_refused_at_once(self):
        before = self.memory()
        for header in (b'*1\r\n$1048576000\r\n', b'*10000000000\r\n', b'*1\r\n$99999999999999999999\r\n'):
            connection = self.connect()
            connection.sendall(header)
            self.assertIn(b'-ERR Protocol error', self.end_of(connection))
        connection = self.connect()
        connection.sendall(b'*1\r\n$104857600\r\n')
        self.assertTrue(connection.recv(1000).startswith(b'-TOOBIG'))
        connection.sendall(bytes(104857600) + b'\r\nPING\r\n')
        self.assertEqual(connection.recv(100), b'+PONG\r\n')
        self.assertLess(self.memory() - before, 20)
        self.works()

    def test_garbage_on_any_port_ends_the_connection(self):
        garbage = os.urandom(1 << 20).replace(b'\n', b'\0')
        for port in (PORT, PORT + 100, PORT + 200):
            connection = self.connect(port)
            try:
                connection.sendall(garbage)
            except (BrokenPipeError, ConnectionResetError):
                pass
            self.end_of(connection)
        self.works()

    def test_replies_that_nobody_reads_are_not_kept(self):
        self.quorate('put', 'large', 'x' * 100_000, '--at', f'127.0.0.1:{PORT}')
        before = self.memory()
        greedy = [self.connect() for _ in range(10)]
        for connection in greedy:
            connection.setblocking(False)
            try:
                while True:
                    connection.send(request('GET', 'large') * 1000)
            except BlockingIOError:
                pass
        time.sleep(1)
        self.works()
        self.assertLess(self.memory() - before, 200)

    def test_large_replies_after_small_ones_wait_for_their_reader(self):
        value = b'x' * (1 << 20)
        bulk = b'$%d\r\n%s\r\n' % (len(value), value)
        for manner in (b'READWRITE', b'READONLY', b'NS.USE carts'):
            connection = self.connect()
            with self.subTest(manner), connection.makefile('rb') as replies:
                connection.sendall(manner + b'\r\n' + request('SET', 'big', value) + b'KV.GET none CONSISTENCY quorum\r\n' * 60)
                for _ in range(62):
                    replies.readline()
                # Those reads ran beside the write. After this one a follower has it, too, for reads that may be stale.
                connection.sendall(b'KV.GET none CONSISTENCY quorum\r\n')
                self.assertEqual(replies.readline(), b'$-1\r\n')
                before = self.memory()
                connection.sendall(b'GET big\r\n' * 400 + b'SET big small\r\n')
                time.sleep(1)
                self.works()
                self.assertLess(self.memory() - before, 100)
                for _ in range(400):
                    self.assertTrue(replies.read(len(bulk)) == bulk)
                self.assertEqual(replies.readline(), b'+OK\r\n')

    def keep_a_number_rising(self):
        writer = common.Writer('rising', [f'127.0.0.1:{PORT + 1}'])
        writer.key = lambda _: 'rising'
        writer.start()
        self.addCleanup(common.end, [writer])
        common.wait_for_progress([writer])

    def test_a_command_that_reads_a_second_time_is_not_overtaken(self):
        for key in 'vwxyz':
            common.ask(f'127.0.0.1:{PORT}', 'SET', f'large-{key}', b'x' * (1 << 20))
        self.keep_a_number_rising()
        for _ in range(40):
            connection = self.connect()
            connection.sendall(b'EXISTS a\r\nMGET large-v large-w large-x large-y large-z rising\r\nGET rising\r\n')
            connection.shutdown(socket.SHUT_WR)
            first, second = (int(word) for word in self.end_of(connection).split() if word.isdigit())
            self.assertLessEqual(first, second)

    def test_reads_that_were_put_off_keep_their_order(self):
        self.keep_a_number_rising()
        common.ask(f'127.0.0.1:{PORT}', 'SET', 'ballast', b'x' * (1 << 20))
        connection = self.connect()
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for _ in range(300):
            connection.sendall(b'STRLEN ballast\r\n' * 3 + b'GET rising\r\n')
            time.sleep(0.0005)
        connection.shutdown(socket.SHUT_WR)
        seen = [int(word) for word in self.end_of(connection).split() if word.isdigit()]
        self.assertEqual((len(seen), seen), (300, sorted(seen)))

    def test_who_leaves_behind_an_endless_wait_gives_up_his_place(self):
        connection = self.connect()
        connection.sendall(b'CLIENT SETNAME left\r\nNS.USE carts\r\nWAIT 9 0\r\n' + b'PING\r\n' * 2000)
        self.assertEqual(connection.recv(100), b'+OK\r\n+OK\r\n')
        connection.close()
        common.wait_until(lambda: 'name=left' not in common.ask(f'127.0.0.1:{PORT}', 'CLIENT', 'LIST'), 'he is gone')

    def test_ten_thousand_idle_connections_cost_little(self):
        if resource.getrlimit(resource.RLIMIT_NOFILE)[0] < IDLE * 8 // 7 + 400:  # the node reserves an eighth, and 272
            self.skipTest('too few descriptors')
        before = self.memory()
        idle = [self.connect() for _ in range(IDLE - 1)]
        self.works()
        self.assertLess(self.memory() - before, 100)
        one_more = self.connect()
        one_too_many = self.connect()
        self.assertIn(b'max number of clients', self.end_of(one_too_many))
        for connection in [*idle[1:], one_more]:
            connection.close()
        idle[0].shutdown(socket.SHUT_WR)
        self.end_of(idle[0])  # the node is below max_clients again
        self.works()

    def test_many_who_send_almost_all_of_a_large_request_share_one_limit(self):
        before = self.memory()
        modest = self.connect()
        modest.sendall(b'GET')
        almost = request('SET', 'b', b'x' * 4_000_000)[:-10]
        for _ in range(300):
            with contextlib.suppress(ConnectionError):
                self.connect().sendall(almost)
        self.works()
        self.assertLess(self.memory() - before, 800)  # of 1200 that were sent; the limit is 512
        modest.sendall(b' a\r\n')
        self.assertEqual(modest.recv(100), b'$1\r\n1\r\n')

    def test_who_ends_his_side_is_still_answered(self):
        connection = self.connect()
        connection.sendall(b'INCR half\r\n' * 50 + b'NS.USE carts\r\nWAIT 9 0\r\nGET unfini')
        connection.shutdown(socket.SHUT_WR)
        *sums, used, waited = self.end_of(connection).split()
        self.assertEqual((sums, used, waited[:1]), ([b':%d' % n for n in range(1, 51)], b'+OK', b':'))

    def test_strangers_at_the_port_of_members_do_not_fill_the_log(self):
        log = pathlib.Path(self.quorate.folder.name) / 'quorate-dev' / 'node1.log'
        before, begun = log.read_bytes().count(b'peer.connection_ended'), time.monotonic()
        for _ in range(500):
            connection = self.connect(PORT + 100)
            connection.sendall(b'\xff' * 20)
            self.end_of(connection)
        self.assertLess(log.read_bytes().count(b'peer.connection_ended') - before, 5 * (time.monotonic() - begun) + 5)

    def test_half_a_request_waits(self):
        connection = self.connect()
        whole = request('GET', 'a')
        connection.sendall(whole[:7])
        self.works()
        connection.sendall(whole[7:])
        self.assertEqual(connection.recv(100), b'$1\r\n1\r\n')


if __name__ == '__main__':
    unittest.main()
