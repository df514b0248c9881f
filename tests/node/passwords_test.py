#!/usr/bin/env python3
"""Password hashes, logins on the client and admin ports, their limits, and the formats of secret and password files.

usage: passwords_test.py QUORATE QUORATE_NODE
"""
import base64
import codecs
import hashlib
import http.client
import json
import os
import pathlib
import re
import select
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest

from common import request, wait_until
from local_cluster import Cluster

QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 7000
BURST, PER_SECOND = 20, 4  # wrong passwords from one address
FAST_PATH_BURST = 1000


def scrypt(password, n=16):
    """Cheap by default, to keep the test fast."""
    return f'scrypt:{n}:8:1:salt:' + hashlib.scrypt(password, salt=b'salt', n=n, r=8, p=1, dklen=32, maxmem=1 << 28).hex()


def sha256(password):
    return 'sha256:salt:' + hashlib.sha256(b'salt' + password).hexdigest()


def saved_forms(text):
    """The file as different editors save it."""
    windows = text.replace('\n', '\r\n')
    return [text.encode(), text.rstrip('\n').encode(), windows.encode(), text.encode('utf-8-sig'), windows.encode('utf-8-sig'),
            codecs.BOM_UTF16_LE + windows.encode('utf-16-le'), codecs.BOM_UTF16_BE + text.encode('utf-16-be')]


def basic(user, password):
    return 'Basic ' + base64.b64encode(f'{user}:{password}'.encode()).decode()


def first_word(reply):
    return reply.split()[0]


class PasswordsTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(Cluster(self.directory, PORT, 1, users_file='users'))

    def write_users(self, **hashes):
        (self.directory / 'users').write_text(json.dumps({name: {'password': one, 'may': {'*': 'admin'}} for name, one in hashes.items()}))

    def start(self, **hashes):
        self.write_users(setup=sha256(b'setup'), **hashes)
        self.cluster.create(NODE)
        with self.cluster.client(1) as client:
            self.assertEqual(client('AUTH', 'setup', 'setup'), 'OK')
            client.retry('SET', 'a', 0)

    def send(self, *commands, source='127.0.0.1'):
        connection = self.enterContext(socket.create_connection(('127.0.0.1', PORT + 1), timeout=60, source_address=(source, 0)))
        connection.sendall(b''.join(request(*words) for words in commands))
        return connection

    def log_in(self, user, password, source='127.0.0.1'):
        with self.send(('AUTH', user, password), source=source) as connection:
            return first_word(connection.recv(4096).decode())

    def start_get(self, path, user, password):
        connection = http.client.HTTPConnection('127.0.0.1', PORT + 21, timeout=60)
        self.addCleanup(connection.close)
        connection.request('GET', path, headers={'Authorization': basic(user, password)})
        return connection

    def status(self, user, password, path='/api/status'):
        with self.start_get(path, user, password).getresponse() as response:
            return response.status

    def metric(self, name):
        text = self.start_get('/metrics', 'setup', 'setup').getresponse().read().decode()
        return int(re.search(rf'^{name} (\d+)$', text, re.MULTILINE)[1])

    def page_faults(self, action):
        """Counts the node's scrypt runs without a clock: each touches freshly mapped memory."""
        def count():
            return int(pathlib.Path(f'/proc/{self.cluster.processes[1].pid}/stat').read_text().split()[9])

        before = count()
        action()
        return count() - before

    def test_a_new_hash_is_scrypt_of_the_first_line_however_the_file_was_saved(self):
        password = 'pä€\u010a\U0001f511 '  # in UTF-16, U+010A contains the byte of LF
        salts = set()
        for content in saved_forms(password + '\n')[1:]:
            printed = subprocess.check_output([NODE, 'password'], input=content).decode()
            salt, digest = re.fullmatch(r'scrypt:32768:8:1:(\w{32}):(\w{64})\n', printed).groups()
            expected = hashlib.scrypt(password.encode(), salt=salt.encode(), n=32768, r=8, p=1, dklen=32, maxmem=1 << 26)
            self.assertEqual(digest, expected.hex())
            self.assertNotIn(salt, salts)
            salts.add(salt)
        self.assertEqual(subprocess.run([NODE, 'password'], input=b'\xef\xbb\xbf\r\n', capture_output=True, check=False).returncode, 64)

    def test_a_malformed_or_too_costly_hash_is_refused(self):
        digest = '0' * 64
        for one in ('scrypt:', f'scrypt:16:8:1::{digest}', 'scrypt:16:8:1:salt:00', f'scrypt:17:8:1:salt:{digest}',
                    f'scrypt:16:0:1:salt:{digest}', f'scrypt:262144:8:1:salt:{digest}', f'scrypt:131072:8:5:salt:{digest}'):
            self.write_users(ann=one)
            done = self.cluster.run(NODE, '--check-config', *self.cluster.arguments(1))
            self.assertEqual((done.returncode, '/ann: ' in done.stderr), (78, True), one)

    def test_both_kinds_of_hash_work_on_both_ports(self):
        self.start(new=scrypt(b'secret'), web=scrypt(b'secret'), old=sha256(b'secret'))
        for _ in range(2):  # the second time, the password is remembered
            self.assertEqual([self.log_in(user, 'secret') for user in ('new', 'old', 'nobody')], ['+OK', '+OK', '-WRONGPASS'])
            self.assertEqual([self.status(user, 'secret') for user in ('web', 'old', 'nobody')], [200, 200, 401])
            self.assertEqual((self.log_in('new', 'wrong'), self.status('old', 'wrong')), ('-WRONGPASS', 401))
        self.assertEqual(self.metric('quorate_auth_failures_total'), 8)
        event = self.cluster.events(1, 'auth.failed')[0]
        self.assertEqual((event['user'], event['address'].split(':')[0]), ('', '127.0.0.1'))

    def test_commands_after_auth_keep_their_order_even_if_the_client_has_closed_its_side(self):
        self.start(ann=scrypt(b'anns'), bob=scrypt(b'bobs'))
        connection = self.send(('AUTH', 'ann', 'wrong'), ('GET', 'a'), ('AUTH', 'ann', 'anns'), ('INCR', 'a'), ('AUTH', 'bob', 'wrong'),
                               ('INCR', 'a'), ('HELLO', 3, 'AUTH', 'bob', 'bobs', 'SETNAME', 'late'), ('CLIENT', 'GETNAME'), ('INCR', 'a'))
        connection.shutdown(socket.SHUT_WR)
        replies = b''.join(iter(lambda: connection.recv(4096), b'')).decode()
        self.assertRegex(replies, r'(?s)^-WRONGPASS[^\n]*\n-NOAUTH[^\n]*\n\+OK\r\n:1\r\n-WRONGPASS[^\n]*\n:2\r\n%7.*late\r\n:3\r\n$')

    def test_a_reload_forgets_a_remembered_password(self):
        self.start(ann=scrypt(b'first'), bob=scrypt(b'bobs'))
        self.assertEqual((self.log_in('ann', 'first'), self.log_in('bob', 'bobs')), ('+OK', '+OK'))
        self.write_users(ann=scrypt(b'second'))
        self.cluster.processes[1].send_signal(signal.SIGHUP)
        wait_until(lambda: self.cluster.events(1, 'users.read'), 'the users are reloaded')
        self.assertEqual([self.status(*one) for one in (('ann', 'first'), ('bob', 'bobs'), ('ann', 'second'))], [401, 401, 200])

    def test_every_failure_costs_one_scrypt_and_a_known_password_none(self):
        self.start(new=scrypt(b'secret', 1 << 15), old=sha256(b'secret'))

        def pool():
            connections = [self.send(('AUTH', 'new', 'secret')) for _ in range(50)]
            self.assertEqual({connection.recv(100) for connection in connections}, {b'+OK\r\n'})

        costs = [self.page_faults(lambda: self.assertEqual(self.log_in(user, 'wrong'), '-WRONGPASS')) for user in ('new', 'old', 'nobody')]
        if 'SANITIZED_NODES' in os.environ or costs[0] < 8000:
            self.skipTest('page faults do not show the work here: a sanitizer or huge pages')
        self.assertEqual([round(cost / costs[0]) for cost in costs], [1, 1, 1])
        self.assertEqual(round(self.page_faults(pool) / costs[0]), 1)
        self.assertEqual(round(self.page_faults(lambda: [self.status('new', 'secret') for _ in range(20)]) / costs[0]), 0)

    def test_wrong_passwords_are_rate_limited_and_do_not_block_other_clients(self):
        self.start(ann=scrypt(b'anns'), bob=scrypt(b'bobs'), eve=scrypt(b'eves'))
        self.assertEqual(self.log_in('ann', 'anns'), '+OK')
        begun = time.monotonic()
        guesses = [self.send(('AUTH', 'ann', number)) for number in range(300)]  # more than the queue holds
        http_guesses = [self.start_get('/version', 'ann', f'http{number}') for number in range(60)]
        self.assertEqual(self.log_in('ann', 'anns'), '+OK')
        self.assertEqual(self.status('ann', 'anns'), 200)
        self.assertEqual(self.log_in('bob', 'bobs'), '+OK')
        self.assertEqual(self.log_in('eve', 'eves', source='127.0.0.2'), '+OK')
        replies = [first_word(connection.recv(4096).decode()) for connection in guesses]
        replies += [connection.getresponse().status for connection in http_guesses]
        seconds = time.monotonic() - begun
        self.assertLessEqual({'-WRONGPASS', '-TRYAGAIN', 429}, set(replies))
        checked = replies.count('-WRONGPASS') + replies.count(401)
        self.assertEqual(checked + replies.count('-TRYAGAIN') + replies.count(429), len(replies))
        self.assertLessEqual(checked, BURST + PER_SECOND * seconds)
        self.assertEqual(self.metric('quorate_auth_throttled_total'), len(replies) - checked)
        self.assertLessEqual(len(self.cluster.events(1, 'auth.failed')), seconds + 1)

    def test_a_remembered_password_does_not_allow_unlimited_guesses(self):
        self.start(ann=scrypt(b'anns'))
        self.assertEqual(self.log_in('ann', 'anns'), '+OK')
        for number in range(20 * FAST_PATH_BURST):
            with socket.create_connection(('127.0.0.1', PORT + 1), timeout=60) as connection:
                connection.sendall(request('AUTH', 'ann', number))
            if number % 100 == 99:
                with self.send(('AUTH', 'ann', 'anns')) as probe:
                    if probe.recv(100).startswith(b'-TRYAGAIN'):
                        break
        else:
            self.fail('the correct password was always accepted at once')
        self.assertGreaterEqual(number, FAST_PATH_BURST - 1)
        self.assertEqual(self.log_in('ann', 'anns', source='127.0.0.2'), '+OK')

    def test_the_event_loop_runs_while_a_password_is_verified(self):
        self.start(slow='scrypt:131072:8:2:salt:' + '0' * 64)
        with self.cluster.client(1) as client:
            client('AUTH', 'setup', 'setup')
            login = self.send(('AUTH', 'slow', 'wrong'))
            served = 0
            while not select.select([login], [], [], 0.01)[0]:
                served += 'cmd=auth' in client('CLIENT', 'LIST').decode() and not select.select([login], [], [], 0)[0]
        self.assertGreater(served, 1)

    def test_the_command_line_reads_a_password_file_however_it_was_saved(self):
        forms = saved_forms('secret\n')
        # Release 0.1.0 hashed all bytes before the first LF.
        self.start(new=scrypt(b'secret'), **{f'old{number}': sha256(form.split(b'\n')[0]) for number, form in enumerate(forms)})
        get = [QUORATE, 'get', 'a', '--at', self.cluster.place(1), '--user']
        for number, form in enumerate(forms):
            (self.directory / 'password').write_bytes(form)
            for user in ('new', f'old{number}'):
                self.assertEqual(subprocess.check_output([*get, user, '--password-file', self.directory / 'password']), b'0\n')
        self.assertEqual(subprocess.check_output([*get, 'new'], env={'QUORATE_PASSWORD': '\ufeffsecret\r'}), b'0\n')
        self.assertEqual([self.log_in('old4', password) for password in ('secret', '\ufeffsecret\r')], ['+OK', '+OK'])

    def test_members_connect_however_their_secret_files_were_saved(self):
        forms = saved_forms('the first line\nand the second\n')
        cluster = self.enterContext(Cluster(self.directory, PORT, 4, peer_secret_file='secret'))
        for node, form in zip(cluster.ids, (forms[4], forms[0], forms[5].replace(b'\n\0', b''), b'a different secret\r\n')):
            (self.directory / 'secret').write_bytes(form)
            cluster.run(NODE, 'init', *cluster.arguments(node))
            cluster.start(NODE, node)
            wait_until(lambda: cluster.events(node, 'node.started'), 'the node has read its secret')
        for node in (1, 2, 3):
            wait_until(lambda: {event['peer'] for event in cluster.events(node, 'peer.up')} == {1, 2, 3} - {node}, f'{node} is connected')
        wait_until(lambda: any('compare peer_secret_file' in event['why'] for event in cluster.events(4, 'peer.unreachable')),
                   'node 4 logs that its secret differs')
        self.assertEqual(cluster.events(4, 'peer.up'), [])


if __name__ == '__main__':
    unittest.main()
