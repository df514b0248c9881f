#!/usr/bin/env python3
"""WAIT with real nodes: until others hold what was written, until the time is out, or until its client is gone.

usage: wait_test.py QUORATE
"""
import pathlib
import socket
import sys
import unittest

import common

QUORATE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 17881


class Client:
    def __init__(self, port, namespace):
        self.socket = socket.create_connection(('127.0.0.1', port), timeout=60)
        assert self.ask(('NS.USE', namespace)) == '+OK\r\n'

    def ask(self, *commands):
        """All at once; each reply is one line."""
        self.socket.sendall(b''.join(common.request(*command) for command in commands))
        return self.take(len(commands))

    def take(self, lines):
        replies = b''
        while replies.count(b'\r\n') < lines:
            got = self.socket.recv(4096)
            if got == b'':
                break
            replies += got
        return replies.decode()


class WaitTest(unittest.TestCase):
    def setUp(self):
        self.quorate = common.Quorate(QUORATE)
        self.addCleanup(self.quorate.folder.cleanup)
        self.quorate('dev', 'up', '--port', PORT)
        self.addCleanup(self.quorate, 'dev', 'down', '--wipe')

    def client(self, port=PORT, namespace='carts'):
        client = Client(port, namespace)
        self.addCleanup(client.socket.close)
        return client

    def test_it_counts_who_holds_what_was_written(self):
        client = self.client()
        self.assertEqual(client.ask(('SET', 'a', 1), ('WAIT', 2, 0), ('SET', 'a', 2)), '+OK\r\n:2\r\n+OK\r\n')
        for port in (PORT, PORT + 1, PORT + 2):
            strong = self.client(port, 'default')
            replies = strong.ask(('SET', 'a', 1), ('WAIT', 1, 0))
            self.assertIn(replies, ('+OK\r\n:1\r\n', '+OK\r\n:2\r\n'))

        self.quorate('dev', 'pause', 3)
        self.assertEqual(client.ask(('SET', 'a', 3), ('WAIT', 1, 0), ('WAIT', 2, 100)), '+OK\r\n:1\r\n:1\r\n')
        gone = self.client()
        gone.socket.sendall(common.request('SET', 'b', 1) + common.request('WAIT', 2, 0))
        gone.socket.close()
        killed = self.client()
        killed.socket.sendall(common.request('CLIENT', 'ID') + common.request('WAIT', 9, 0))
        number = killed.take(1)[1:-2]  # so the node has read the WAIT too, and closing will not reset the connection
        self.assertEqual(client.ask(('CLIENT', 'KILL', 'ID', number)), ':1\r\n')
        self.assertRegex(killed.socket.recv(100).decode(), r'^(:\d\r\n)?$')

        waiting = self.client()
        waiting.socket.sendall(common.request('SET', 'a', 4) + common.request('WAIT', 2, 0))
        self.assertEqual(client.ask(('GET', 'nix')), '$-1\r\n')  # others go on
        self.quorate('dev', 'resume', 3)
        self.assertEqual(waiting.take(2), '+OK\r\n:2\r\n')


if __name__ == '__main__':
    unittest.main()
