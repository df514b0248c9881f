#!/usr/bin/env python3
"""What three real nodes tell their clients when they cannot do what is asked: at once, what is so, and why.

usage: refusals_test.py QUORATE QUORATE_NODE
"""
import concurrent.futures
import pathlib
import socket
import subprocess
import sys
import time
import unittest

import common
from common import ask, request

QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 17861
PLACE = f'127.0.0.1:{PORT}'


def converse(node, *lines):
    """The lines of the replies; nodes are counted from 0, round and round."""
    with socket.create_connection(('127.0.0.1', PORT + node % 3), timeout=30) as client, client.makefile() as replies:
        client.sendall('\n'.join([*lines, '']).encode())
        client.shutdown(socket.SHUT_WR)
        return replies.read().splitlines()


class RefusalsTest(unittest.TestCase):
    def setUp(self):
        self.quorate = common.Quorate(QUORATE)
        self.addCleanup(self.quorate.folder.cleanup)

    def up(self):
        self.quorate('dev', 'up', '--port', PORT)
        self.addCleanup(self.quorate, 'dev', 'down', '--wipe')

    def test_without_a_quorum(self):
        self.up()
        self.assertEqual(ask(PLACE, 'SET', 'a', 1), '+OK\r\n')
        self.assertEqual(ask(PLACE, 'GET', 'a'), '$1\r\n1\r\n')  # a follower acknowledges a write before it applies it
        self.quorate('dev', 'kill', 2)
        self.quorate('dev', 'kill', 3)
        for words in (('SET', 'a', 2), ('DEL', 'a'), ('DEL', 'a', 'b'), ('GET', 'a'), ('INCR', 'a')):
            refusal = ask(PLACE, *words)
            self.assertTrue(refusal.startswith('-CLUSTERDOWN NOQUORUM ns=default voters=1/3 '), refusal)
        self.assertEqual(ask(PLACE, 'KV.GET', 'a', 'CONSISTENCY', 'stale'), '$1\r\n1\r\n')
        self.assertEqual(ask(PLACE, 'SET', 'a', 1, namespace='carts'), '+OK\r\n')
        for words in (('KV.PUT', 'a', 2, 'W', 'quorum'), ('KV.GET', 'a', 'CONSISTENCY', 'quorum')):
            self.assertIn('-CLUSTERDOWN NOQUORUM ns=carts voters=1/3', ask(PLACE, *words, namespace='carts'))
        # What he has written is not forgotten when he comes back to the namespace.
        self.assertEqual(converse(0, 'NS.USE carts', 'SET b 1', 'SELECT 0', 'NS.USE carts', 'WAIT 2 50')[-1], ':0')
        # Whoever looks for the reason is told what this node knows.
        self.assertIn('member-away', ask(PLACE, 'NS.INFO', 'carts'))
        self.assertIn('member-away', ask(PLACE, 'NS.MODE', 'carts', 'strong', 'CHECK'))

    def test_moved_is_said_only_to_those_who_ask_for_it(self):
        self.up()
        leader = self.quorate.leader(PLACE) - 1
        moved = f'-MOVED 0 127.0.0.1:{PORT + leader}'

        def replies(node, *lines):
            return converse(node, 'CLIENT REDIRECT ON', *lines)[1:]

        self.assertEqual(replies(leader, 'SET a 1'), ['+OK'])
        self.assertEqual(replies(leader + 1, 'SET a 2', 'INCR a', 'GET a'), [moved, moved, '$1', '1'])
        self.assertEqual(replies(leader + 1, 'CLIENT REDIRECT OFF', 'INCR a'), ['+OK', ':2'])
        self.assertEqual(replies(leader + 1, 'MULTI', 'INCR a', 'EXEC'), ['+OK', '+QUEUED', '*1', ':3'])
        for node in range(3):
            common.wait_until(lambda at=node: replies(at, 'NS.USE carts') == ['+OK'], 'it knows of carts')
            self.assertEqual(replies(node, 'NS.USE carts', 'SET a 1'), ['+OK', '+OK'])

    def test_nobody_is_refused_a_namespace_that_he_has_just_made(self):
        self.up()
        for number in range(30):
            self.assertEqual(converse(number, f'NS.CREATE n{number} strong', f'NS.USE n{number}')[1], '+OK')

    def test_nobody_who_takes_either_mode_is_told_of_another(self):
        self.up()
        switches = self.enterContext(concurrent.futures.ThreadPoolExecutor()).submit(
            lambda: [self.quorate('ns', 'mode', 'default', mode, '--watch') for mode in ['eventual', 'strong'] * 8])
        while not switches.done():
            for node in range(3):
                replies = converse(node, *['SET a 1', 'GET c', 'DEL a b', 'EXISTS ' + ' '.join(map(str, range(200)))] * 10)
                self.assertEqual([reply for reply in replies if reply.startswith(('-WRONG', '-TOOBIG'))], [])
        switches.result()

    def test_a_cursor_of_another_node(self):
        self.up()
        ask(PLACE, 'MSET', 'a', 1, 'b', 1, 'c', 1)
        other = f'127.0.0.1:{PORT + 1}'
        cursor, _ = (ask(place, 'SCAN', 0, 'COUNT', 1).split()[2] for place in (PLACE, other))
        for place in (other, PLACE):
            self.assertTrue(ask(place, 'SCAN', cursor).endswith('*2\r\n$1\r\nb\r\n$1\r\nc\r\n'))
        self.assertIn('invalid cursor', ask(other, 'SCAN', 12345))

    def test_in_another_mode_than_the_client_takes_it_to_be_in(self):
        self.up()
        with socket.create_connection(('127.0.0.1', PORT + 1), timeout=30) as client:

            def say(*words):
                client.sendall(request(*words))
                return client.recv(4096).decode()

            self.assertIn('-WRONGEPOCH ns=carts epoch=0 mode=eventual', say('NS.USE', 'carts', 'strong'))
            self.assertEqual(say('NS.USE', 'carts', 'eventual'), '+OK\r\n')
            self.assertEqual(say('SET', 'a', 1), '+OK\r\n')
            self.quorate('ns', 'mode', 'carts', 'strong', '--watch', '--at', PLACE)
            for words in (('SET', 'a', 2), ('GET', 'a'), ('DEL', 'a')):
                common.wait_until(lambda: say(*words).startswith('-WRONGEPOCH ns=carts epoch='), words)

    def test_the_lead_is_handed_over_by_whoever_is_asked(self):
        self.up()
        for target in (1, 2, 3, 1):
            place = f'127.0.0.1:{PORT + target % 3}'
            common.wait_until(lambda: self.quorate.leader(place) != 0, 'somebody leads')
            self.assertEqual(ask(place, 'CLUSTER.TRANSFER', 'default', target), '+OK\r\n')
            common.wait_until(lambda: self.quorate.leader(place) == target, f'node {target} leads')

    def test_a_client_that_sends_too_much_reads_why(self):
        self.up()
        with socket.create_connection(('127.0.0.1', PORT), timeout=30) as client:
            for size in (10 << 20, 50 << 20):
                client.sendall(request('SET', 'a', b'x' * size))
                self.assertRegex(client.recv(4096), rb'^-TOOBIG .* 1048576 bytes per value')
            client.sendall(b'*1\r\n$1000000000\r\n' + b'x' * (10 << 20))
            self.assertIn(b'-ERR Protocol error: invalid bulk length', client.recv(4096))

    def test_a_disk_that_is_full_from_the_start(self):
        """Below its reserve a node takes nothing new, in either mode."""
        folder = pathlib.Path(self.quorate.folder.name) / 'one'
        settings = ['--node', '1', '--members', f'1=127.0.0.1:{PORT + 100}', '--data', folder,
                    '--client-listen', PLACE, '--admin-listen', f'127.0.0.1:{PORT + 200}']
        subprocess.run([NODE, 'init', *settings], check=True)
        # pylint: disable-next=consider-using-with
        node = subprocess.Popen([NODE, 'run', *settings, '--disk-reserve-mb', '100000000'], stderr=subprocess.DEVNULL)
        self.addCleanup(node.wait)
        self.addCleanup(node.terminate)

        def refusal():
            try:
                return ask(PLACE, 'SET', 'a', 1)
            except OSError:
                time.sleep(0.1)
                return ''

        common.wait_until(lambda: refusal().startswith('-NOSPACE'), 'it says so')
        self.assertTrue(refusal().startswith('-NOSPACE'))


if __name__ == '__main__':
    unittest.main()
