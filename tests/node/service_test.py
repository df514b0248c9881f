#!/usr/bin/env python3
"""Nodes as an operator runs them: under a supervisor, with certificates, on folders that are damaged, copied and put back.

usage: service_test.py QUORATE QUORATE_NODE
"""
import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import time
import unittest

import common
from common import ask, wait_until

QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 17661
PLACES = {node: f'127.0.0.1:{PORT + node - 1}' for node in (1, 2, 3)}
DAMAGED, WRONG_SETTINGS = 65, 78


def writes(place, key='a'):
    with contextlib.suppress(OSError):
        return ask(place, 'SET', key, 1) == '+OK\r\n'
    return False


class ServiceTest(unittest.TestCase):
    def setUp(self):
        self.quorate = common.Quorate(QUORATE)
        self.addCleanup(self.quorate.folder.cleanup)
        self.folder = pathlib.Path(self.quorate.folder.name)

    def settings(self, node=1, of=1, data=None):
        members = ','.join(f'{one}=127.0.0.1:{PORT + 99 + one}' for one in range(1, of + 1))
        return ['--node', str(node), '--members', members, '--data', data or f'data{node}', '--client-listen', PLACES[node],
                '--admin-listen', f'127.0.0.1:{PORT + 199 + node}']

    def ends(self, code, *words):
        done = subprocess.run([NODE, *words], cwd=self.folder, text=True, capture_output=True, check=False, timeout=60)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def start(self, *words, **environment):
        process = subprocess.Popen([NODE, 'run', *words], cwd=self.folder, env={**os.environ, **environment})
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def test_the_supervisor_hears_of_start_life_and_end(self):
        self.ends(0, 'init', *self.settings())
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as supervisor:
            supervisor.bind(str(self.folder / 'notify'))
            supervisor.settimeout(60)
            node = self.start(*self.settings(), NOTIFY_SOCKET=str(self.folder / 'notify'), WATCHDOG_USEC='200000',
                              QUORATE_SERVICE_HOST='what Kubernetes adds')
            for word in (b'READY=1', b'WATCHDOG=1', b'WATCHDOG=1'):
                self.assertIn(word, supervisor.recv(4096))
            node.terminate()
            wait_until(lambda: b'STOPPING=1' in supervisor.recv(4096), 'it says that it ends')
            self.assertEqual(node.wait(), 0)

    def test_a_node_that_ends_lets_its_clients_read_what_they_have_asked_for(self):
        self.ends(0, 'init', *self.settings())
        node = self.start(*self.settings())
        wait_until(lambda: writes(PLACES[1]), 'it serves')
        value = b'x' * (1 << 20)
        ask(PLACES[1], 'SET', 'big', value)
        with socket.create_connection(('127.0.0.1', PORT), timeout=10) as client, client.makefile('rb') as replies:
            client.sendall(b'GET big\r\n' * 20 + b'SET last 1\r\n')
            wait_until(lambda: ask(PLACES[1], 'EXISTS', 'last') == ':1\r\n', 'all is begun')
            node.terminate()
            time.sleep(0.2)
            said = []
            while part := replies.read(1 << 18):
                said.append(part)
                with contextlib.suppress(ConnectionError):
                    client.sendall(b'PING\r\n')  # it knows nothing of the end
            self.assertTrue(b''.join(said) == b'$%d\r\n%s\r\n' % (len(value), value) * 20 + b'+OK\r\n')
        self.assertEqual(node.wait(), 0)

    def test_members_with_certificates_let_no_other_in_and_a_leader_hands_over(self):
        for name in ('ours', 'theirs'):
            subprocess.run(f'openssl req -x509 -newkey ed25519 -nodes -subj /CN={name} -keyout {name}.key -out {name}.pem'.split(),
                           cwd=self.folder, capture_output=True, check=True)

        def start(node, name):
            # Without a hand-over the others would wait for longer than this test does.
            patience = [] if node == 1 else ['--election-timeout-min-ms', '400', '--election-timeout-max-ms', '3000000']
            return self.start(*self.settings(node, 3), *patience, '--peer-authority', 'ours.pem', '--peer-certificate', f'{name}.pem',
                              '--peer-key', f'{name}.key', '--request-timeout-ms', '1000')

        for node in PLACES:
            self.ends(0, 'init', *self.settings(node, 3))
        leader, _, stranger = start(1, 'ours'), start(2, 'ours'), start(3, 'theirs')
        wait_until(lambda: writes(PLACES[2]), 'the two of one authority write')
        self.assertFalse(writes(PLACES[3]))
        stranger.kill()
        stranger.wait()
        third = start(3, 'ours')
        wait_until(lambda: writes(PLACES[3]), 'the third is let in')
        third.send_signal(signal.SIGSTOP)  # the successor needs the vote of the one who leaves
        self.assertTrue(writes(PLACES[2]))
        leader.terminate()
        self.assertEqual(leader.wait(), 0)
        wait_until(lambda: self.quorate.leader(PLACES[2]) == 2, 'the second leads')

    def test_a_start_under_another_name_leaves_nothing_behind(self):
        self.ends(0, 'init', *self.settings(), '--cluster', 'prod')
        self.assertIn('cluster \\"quorate\\"', self.ends(WRONG_SETTINGS, 'run', *self.settings()))
        self.start(*self.settings(), '--cluster', 'prod')
        wait_until(lambda: writes(PLACES[1]), 'it serves')

    def test_a_broken_file_of_users_is_not_quoted(self):
        (self.folder / 'users').write_text('{"ann": {"password": "sha256:c0ffee\n}}', encoding='utf-8')
        self.assertNotIn('c0ffee', self.ends(WRONG_SETTINGS, '--check-config', *self.settings(), '--users-file', 'users'))

    def test_a_damaged_folder_is_refused_and_keeps_its_rows(self):
        self.ends(0, 'init', *self.settings())
        node = self.start(*self.settings(), '--snapshot-every', '50', '--log-keep', '5')
        for number in range(300):
            wait_until(lambda key=number: writes(PLACES[1], key), 'it writes')
        node.terminate()
        node.wait()
        copy = self.folder / 'copy'
        for name, size, named in [('log/segment-1', 4096, 'log'), ('map/MANIFEST-*', 70, 'map'),
                                  ('map/MANIFEST-*', None, 'MANIFEST'), ('map/CURRENT', None, 'CURRENT')]:
            with self.subTest(name=name, size=size):
                shutil.rmtree(copy, ignore_errors=True)
                shutil.copytree(self.folder / 'data1', copy, ignore=shutil.ignore_patterns('birth'))
                for file in copy.glob(name):
                    os.truncate(file, size) if size else file.unlink()
                before = sorted(copy.glob('map/*'))
                self.assertIn(named, self.ends(DAMAGED, 'check', 'copy'))
                if named == 'CURRENT':  # every state is whole without it
                    self.start(*self.settings(data='copy'), '--damage-confirm-ms', '1')
                    wait_until(lambda: writes(PLACES[1]), 'it serves')
                    self.assertEqual(ask(PLACES[1], 'GET', 0), '$1\r\n1\r\n')
                    continue
                self.assertIn(named, self.ends(DAMAGED, 'run', *self.settings(data='copy'), '--damage-confirm-ms', '1'))
                self.assertEqual(sorted(copy.glob('map/*')), before)
        self.ends(0, 'check', 'data1')
        (self.folder / 'data1/members').write_text('junk', encoding='utf-8')
        self.assertIn('members', self.ends(DAMAGED, 'check', 'data1'))

    def test_backups(self):
        cluster, backup = self.folder / 'quorate-dev', self.folder / 'backup'
        self.addCleanup(self.quorate, 'dev', 'down', '--wipe')

        def live(value):
            self.quorate('dev', 'up', '--port', PORT)
            for namespace in ('default', 'carts'):
                self.quorate('put', 'a', value, '--ns', namespace)
            self.quorate('dev', 'down')

        def put_back(*nodes):
            for node in nodes:
                shutil.rmtree(cluster / f'node{node}')
                shutil.copytree(backup / f'node{node}', cluster / f'node{node}')

        def shows_the_backup():
            for namespace in ('default', 'carts'):
                wait_until(lambda name=namespace: ask(PLACES[1], 'GET', 'a', namespace=name) == '$4\r\nthen\r\n', 'it is as it was')

        live('then')
        shutil.copytree(cluster, backup)
        live('later')
        # One folder among others that went on is found out, though these have been restarted since.
        put_back(2)
        self.quorate('dev', 'restart', 1)
        self.quorate('dev', 'restart', 3)
        self.quorate('dev', 'restart', 2)
        wait_until(lambda: ask(PLACES[2], 'GET', 'a') == '$5\r\nlater\r\n', 'it has recovered')
        self.assertIn('node.old_disk', (cluster / 'node2.log').read_text())
        self.quorate('dev', 'down')
        # All of one moment.
        put_back(1, 2, 3)
        self.quorate('dev', 'up')
        shows_the_backup()
        self.quorate('dev', 'down')
        # One, as the beginning of another cluster.
        self.ends(0, 'alone', 'backup/node1', *self.settings(), '--cluster', 'restored')
        self.start(*self.settings(), '--cluster', 'restored')
        wait_until(lambda: writes(PLACES[1], 'b'), 'it serves')
        shows_the_backup()


if __name__ == '__main__':
    unittest.main()
