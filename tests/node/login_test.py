#!/usr/bin/env python3
"""Nothing that a login has opened outlives it: not RESET, not a login as another user, and not a reload of the users file.

usage: login_test.py QUORATE QUORATE_NODE
"""
import hashlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import unittest

from common import memory_directory, wait_until
from local_cluster import Client, Cluster

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
PORT, SENTINEL = 16900, 16950
USERS = {'root': {'*': 'admin'}, 'ann': {'default': 'admin', 'other': 'admin'}, 'bob': {'other': 'admin'}, 'cat': {'*': 'admin'}}
NO_BACKUP = '^ERR this connection has no open backup'


def logins(name):
    """Each way to become that user."""
    return ([('RESET',), ('AUTH', name, 'secret')], [('AUTH', name, 'secret')], [('HELLO', 2, 'AUTH', name, 'secret')],
            [('AUTH', f'{name}@other', 'secret')])


class LoginTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(memory_directory()))
        self.write_users(USERS)
        self.cluster = self.enterContext(Cluster(self.directory, PORT, 1, users_file='users', sentinel_listen=f'127.0.0.1:{SENTINEL}',
                                                 sentinel_namespaces=2))
        self.cluster.create(NODE)
        self.root = self.connect('root')
        self.root.retry('NS.CREATE', 'other', 'strong')
        for name in ('other', 'default'):
            self.root.retry('NS.USE', name)
            self.root.retry('SET', 'key', 'value')

    def write_users(self, users):
        password = 'sha256:salt:' + hashlib.sha256(b'saltsecret').hexdigest()
        (self.directory / 'users').write_text(json.dumps({name: {'password': password, 'may': may} for name, may in users.items()}))

    def reload(self, **changes):
        """A user without grants is removed."""
        before = len(self.cluster.events(1, 'users.read'))
        self.write_users({name: may for name, may in {**USERS, **changes}.items() if may})
        self.cluster.processes[1].send_signal(signal.SIGHUP)
        wait_until(lambda: len(self.cluster.events(1, 'users.read')) > before, 'the users are reloaded')

    def connect(self, name, port=PORT + 1):
        client = self.enterContext(Client(port))
        client.retry('AUTH', name, 'secret')
        return client

    def test_another_user_cannot_read_a_backup(self):
        for login in logins('bob'):
            with self.subTest(login):
                replies = self.connect('ann').pipeline([('BACKUP.OPEN',), *login, ('NS.USE', 'other'), ('BACKUP.READ',)])
                self.assertIsInstance(replies[0], list)
                self.assertRegex(replies[-1], NO_BACKUP)

    def test_a_backup_stays_open_for_the_same_user_and_after_a_failed_login(self):
        replies = self.connect('ann').pipeline([('BACKUP.OPEN',), ('AUTH', 'ann', 'secret'), ('AUTH', 'bob', 'wrong'),
                                                ('AUTH', 'bob@absent', 'secret'), ('BACKUP.READ',)])
        self.assertIn(b'value', replies[-1])

    def test_a_reload_closes_a_backup_without_its_grant(self):
        client = self.connect('ann')
        client.retry('BACKUP.OPEN')
        self.reload()
        self.assertIn(b'value', client('BACKUP.READ'))
        client.retry('BACKUP.OPEN')
        self.reload(ann={'other': 'admin'})
        self.assertRegex(client.pipeline([('NS.USE', 'other'), ('BACKUP.READ',)])[1], NO_BACKUP)

    def test_a_backup_needs_grants_only_on_the_namespaces_that_it_copies(self):
        def quorate(*words):
            return subprocess.run([QUORATE, *words, '--json', '--user', 'bob', '--at', self.cluster.place(1)], cwd=self.directory,
                                  env={**os.environ, 'QUORATE_PASSWORD': 'secret'}, text=True, capture_output=True, check=False)

        self.root.switch('other', 'eventual')
        done = quorate('backup', 'file', '--eventual')
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual([(one['name'], one['keys']) for one in json.loads(done.stdout)['namespaces']], [('other', 1)])
        self.root.retry('NS.CREATE', 'carts', 'eventual')
        done = quorate('backup', 'partial', '--eventual')
        self.assertIn('namespace carts: NOPERM', done.stdout + done.stderr)
        self.assertFalse((self.directory / 'partial').exists())
        self.root.retry('NS.DROP', 'other')
        done = quorate('restore', 'file')
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(self.connect('bob@other').retry('GET', 'key'), b'value')

    def test_another_user_does_not_join_a_restore(self):
        self.root.retry('NS.RESTORE', 'other', 'BEGIN', 7)
        for login in (*logins('bob'), None):
            with self.subTest(login):
                client = self.connect('ann')
                self.assertEqual(client.pipeline([('NS.RESTORE', 'other', 'RESUME', 7), ('NS.USE', 'other'), ('GET', 'key')])[2], b'value')
                if login is None:
                    self.reload(ann={'other': 'write'})
                self.assertRegex(client.pipeline([*(login or []), ('NS.USE', 'other'), ('GET', 'key')])[-1], '^LOADING')

    def test_watched_keys_guard_only_the_transactions_of_their_user(self):
        for login, result in (*((login, []) for login in logins('cat')), ([('AUTH', 'ann', 'secret')], None)):
            with self.subTest(login):
                client = self.connect('ann')
                self.assertEqual(client('WATCH', 'key'), 'OK')
                client.pipeline(login)
                self.root.retry('SET', 'key', 'changed')
                self.assertEqual(client.pipeline([('MULTI',), ('EXEC',)]), ['OK', result])

    def test_a_reload_aborts_a_transaction_whose_watched_keys_the_user_may_not_read(self):
        client = self.connect('ann')
        self.assertEqual(client('WATCH', 'key'), 'OK')
        self.reload(ann={'other': 'admin'})
        self.assertRegex(client.pipeline([('MULTI',), ('EXEC',)])[1], '^EXECABORT')
        self.assertEqual(client.pipeline([('MULTI',), ('EXEC',)])[1], [])

    def test_another_user_cannot_execute_queued_commands(self):
        for login in logins('bob'):
            with self.subTest(login):
                replies = self.connect('ann').pipeline([('MULTI',), ('GET', 'key'), *login, ('EXEC',)])
                self.assertRegex(replies[-1], '^(EXECABORT|ERR EXEC without MULTI)')

    def test_subscriptions_end(self):
        for login in logins('bob')[:3]:
            with self.subTest(login):
                replies = self.connect('ann', SENTINEL).pipeline([('SUBSCRIBE', 'one'), *login, ('SUBSCRIBE', 'two')])
                self.assertEqual(replies[-1], [b'subscribe', b'two', 1])
        subscriber = self.connect('ann', SENTINEL)
        subscriber('SUBSCRIBE', 'one')
        self.reload(ann={})
        self.assertRaises(ConnectionError, subscriber.read)


if __name__ == '__main__':
    unittest.main()
