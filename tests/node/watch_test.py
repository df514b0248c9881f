#!/usr/bin/env python3
"""KV.WATCH and `quorate watch`: events, resets, resuming, slow clients and grants.

usage: watch_test.py QUORATE QUORATE_NODE
"""
import hashlib
import json
import pathlib
import queue
import signal
import subprocess
import sys
import tempfile
import threading
import unittest

from common import request, wait_until
from local_cluster import Cluster, Error

QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 18300


def as_dict(reply):
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2])}


def next_message(client):
    """Skips progress."""
    while True:
        reply = client.read()
        if isinstance(reply, Error):
            return reply
        message = as_dict(reply)
        if message['kind'] != b'progress':
            return {**message, 'events': [tuple(event[1::2]) for event in message.get('events', [])]}


class Watcher(subprocess.Popen):
    def __init__(self, *words):
        super().__init__([QUORATE, 'watch', *words], text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.lines = queue.Queue()
        self.reader = threading.Thread(target=lambda: [self.lines.put(line.rstrip('\n')) for line in self.stdout])
        self.reader.start()

    def __exit__(self, *details):
        self.kill()
        self.reader.join()
        super().__exit__(*details)

    def take(self, count):
        return [self.lines.get(timeout=60) for _ in range(count)]

    def take_json(self, count):
        return [json.loads(line) for line in self.take(count)]


class WatchTest(unittest.TestCase):
    def start(self, size=1, **settings):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(Cluster(directory, PORT, size, **settings))
        self.cluster.create(NODE)
        self.client = self.enterContext(self.cluster.client(size))

    def watch(self, *words, namespace=None, login=None):
        client = self.enterContext(self.cluster.client(1, namespace))
        if login:
            self.assertEqual(client('AUTH', login, 'secret'), 'OK')
        client.retry('GET', 'ready')
        self.assertEqual(as_dict(client('KV.WATCH', *words))['kind'], b'created')
        return client

    def test_changes_of_a_prefix_until_the_next_command(self):
        self.start()
        self.client.retry('SET', b'a\xffold', 0)
        watcher = self.watch(b'a\xff')
        self.client.pipeline([('MSET', b'a\xff', 1, b'a\xff\xff', '', 'b', 3, 'a', 4), ('DEL', b'a\xff')])
        events = []
        while len(events) < 3:
            message = next_message(watcher)
            events += message['events']
        self.assertEqual(events, [(b'put', b'a\xff', b'1', 0), (b'put', b'a\xff\xff', b'', 0), (b'delete', b'a\xff', None, 0)])
        watcher.socket.sendall(request('PING'))
        self.assertEqual((next_message(watcher)['kind'], watcher.read()), (b'ended', 'PONG'))
        self.client.retry('SET', b'a\xffmissed', 5)
        self.assertEqual(watcher('PING'), 'PONG')
        resumed = self.watch(b'a\xff', 'RESUME', message['token'])
        self.assertEqual(next_message(resumed)['events'], [(b'put', b'a\xffmissed', b'5', 0)])
        for start in (['ROWS'], ['RESUME', '00ff']):
            listing = self.watch(b'a\xff', *start)
            reset, rows, synced = (next_message(listing) for _ in range(3))
            self.assertEqual([one['kind'] for one in (reset, rows, synced)], [b'reset', b'rows', b'synced'])
            self.assertEqual([event[1] for event in rows['events']], [b'a\xffmissed', b'a\xffold', b'a\xff\xff'])
            self.assertEqual((reset['token'], bool(synced['token'])), (b'', True))

    def test_an_eventual_expiry_is_reported_once_while_a_member_is_down(self):
        self.start(3)
        self.client.retry('NS.CREATE', 'cache', 'eventual')
        writer = self.enterContext(self.cluster.client(1, 'cache'))
        watcher = self.watch('k', namespace='cache')
        writer.retry('SET', 'verified', 1, 'PX', 1)
        self.cluster.kill(3)  # so the expired row is never removed
        self.assertEqual(writer('SET', 'k', 1, 'PX', 700), 'OK')
        self.assertEqual([next_message(watcher)['events'][0][:2] for _ in range(2)], [(b'put', b'k'), (b'delete', b'k')])
        self.assertIsNone(writer('GET', 'k'))
        writer.pipeline([('DEL', 'k'), ('SET', 'k2', 2)])
        self.assertEqual(next_message(watcher)['events'][0][:2], (b'put', b'k2'))

    def test_bad_arguments_a_dropped_namespace_and_shutdown(self):
        self.start()
        for words, error in ((['a', 'ROW'], 'ERR syntax'), (['a', 'RESUME'], 'ERR syntax'), (['a', 'RESUME', 'xy'], 'ERR invalid token'),
                             (['a', 'RESUME', ''], 'ERR invalid token'), (['a' * 4097], 'TOOBIG')):
            self.assertRegex(self.client('KV.WATCH', *words), f'^{error}')
        self.client.retry('NS.CREATE', 'brief', 'eventual')
        dropped, stopped = self.watch('', namespace='brief'), self.watch('')
        self.client.retry('NS.DROP', 'brief')
        self.assertRegex(next_message(dropped), '^NONAMESPACE')
        self.assertRegex(dropped('KV.WATCH', ''), '^NONAMESPACE')
        self.cluster.stop(1)
        self.assertRegex(next_message(stopped), '^STOPPED')

    def test_a_slow_client_falls_behind_and_loses_nothing(self):
        self.start(client_memory_mb=64)
        self.client.retry('NS.HISTORY', 'default', 'ON')
        watcher = self.watch('')
        count, value = 160, b'v' * (512 << 10)  # more than client_memory_mb
        for number in range(count):
            self.client.retry('SET', f'key{number % 4}', value)
        events = []
        while len(events) < count:
            events += [(key, len(found), revision) for _, key, found, revision in next_message(watcher)['events']]
        self.assertEqual(events, [(b'key%d' % (number % 4), len(value), number + 2) for number in range(count)])
        self.assertEqual(self.cluster.events(1, 'client.evicted'), [])

    def test_clients_that_never_read_count_towards_client_memory(self):
        self.start(client_memory_mb=64)
        for _ in range(40):
            self.watch('')
        for _ in range(10):
            self.client.retry('SET', 'key', b'v' * (1 << 20))
        wait_until(lambda: self.cluster.events(1, 'client.evicted'), 'a watcher is evicted')
        self.assertEqual(self.client('PING'), 'PONG')

    def test_a_reloaded_users_file_ends_watches_without_the_grant(self):
        users = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), 'users')
        password = 'sha256:salt:' + hashlib.sha256(b'saltsecret').hexdigest()

        def write_users(**grants):
            users.write_text(json.dumps({name: {'password': password, 'may': may} for name, may in grants.items()}))

        reads = {'default': 'read'}
        write_users(writer={'*': 'write'}, stays=reads, demoted=reads, removed=reads)
        self.start(users_file=str(users))
        stays, demoted, removed = (self.watch('', login=name) for name in ('stays', 'demoted', 'removed'))
        write_users(writer={'*': 'write'}, stays=reads, demoted={'other': 'read'})
        self.cluster.processes[1].send_signal(signal.SIGHUP)
        self.assertRegex(next_message(demoted), '^NOPERM')
        self.assertRegex(next_message(removed), '^NOAUTH')
        self.client.pipeline([('AUTH', 'writer', 'secret'), ('SET', 'key', 'private')])
        self.assertEqual(next_message(stays)['events'], [(b'put', b'key', b'private', 0)])
        self.assertRegex(demoted('KV.WATCH', ''), '^NOPERM')
        users.with_name('password').write_text('secret\n')
        with Watcher('', '--at', self.cluster.place(1), '--user', 'demoted', '--password-file', users.with_name('password')) as refused:
            self.assertEqual(refused.wait(60), 1)
            self.assertIn('NOPERM', refused.stderr.read())

    def test_the_command_line_resumes_on_another_node_and_shows_resets(self):
        self.start(3)
        self.client.retry('NS.HISTORY', 'default', 'ON')
        self.client.retry('NS.CREATE', 'carts', 'eventual')
        carts = self.enterContext(self.cluster.client(3, 'carts'))
        with self.cluster.client(1, 'carts') as first:
            for name in ('default', 'carts'):
                first.retry('NS.HISTORY', name)  # node 1 has caught up
        at = ('--at', ','.join(map(self.cluster.place, (1, 3))))
        exact, people = self.enterContext(Watcher('k', '--json', *at)), self.enterContext(Watcher('', '--ns', 'carts', *at))
        self.assertEqual(exact.take_json(1)[0]['type'], 'created')
        self.assertIn(f'watching at {self.cluster.place(1)}', people.stderr.readline())
        carts.retry('SET', 'two\twords', '\x1b[2J\n')
        self.assertEqual(people.take(1), ['put\ttwo\\x09words\t\\x1b[2J\\x0a'])

        self.client.retry('SET', 'k1', b'\xff')
        first, = exact.take_json(1)
        self.assertEqual({**first, 'token': ''}, {'type': 'put', 'key': 'k1', 'value': {'base64': '/w=='}, 'revision': 2, 'token': ''})
        exact.send_signal(signal.SIGSTOP)
        self.cluster.kill(1)
        self.client.retry('SET', 'k2', 2, 'NX')
        self.client.retry('DEL', 'k1')
        exact.send_signal(signal.SIGCONT)
        missed = [('created', None, None), ('put', 'k2', 3), ('delete', 'k1', 4)]
        self.assertEqual([(line['type'], line.get('key'), line.get('revision')) for line in exact.take_json(3)], missed)
        with Watcher('k', '--json', '--resume', first['token'], *at) as again:
            self.assertEqual([(line['type'], line.get('key'), line.get('revision')) for line in again.take_json(3)], missed)
        # Without a history, another node cannot resume.
        self.assertEqual([line.split('\t')[0] for line in people.take(3)], ['reset', 'row', 'synced'])

        self.client.switch('default', 'eventual')
        reset, row, synced = exact.take_json(3)
        self.assertEqual((reset, row['key'], synced['type']), ({'type': 'reset', 'mode': 'eventual'}, 'k2', 'synced'))
        exact.send_signal(signal.SIGINT)
        self.assertEqual(exact.wait(60), 0)
        self.client.retry('NS.DROP', 'carts')
        self.assertEqual(people.wait(60), 1)
        self.assertIn('NONAMESPACE', people.stderr.read())

    def test_usage_errors_and_no_cluster(self):
        for words, code in (([], 64), (['a', '--rows', '--resume', '00'], 64), (['a', '--at', f'127.0.0.1:{PORT}'], 69)):
            with Watcher(*words) as watcher:
                self.assertEqual(watcher.wait(60), code)


if __name__ == '__main__':
    unittest.main()
