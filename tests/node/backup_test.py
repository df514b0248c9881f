#!/usr/bin/env python3
"""`quorate backup` and `quorate restore`: under load and during mode switches, with damaged files, and the stored format.

usage: backup_test.py QUORATE QUORATE_NODE [KEYS]
"""
import json
import pathlib
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest

import common
from common import wait_until
from local_cluster import Cluster, Error

KEYS = int(sys.argv.pop(3)) if sys.argv[3:] and sys.argv[3].isdigit() else 10_000
NODE = pathlib.Path(sys.argv.pop(2)).resolve()
QUORATE = pathlib.Path(sys.argv.pop(1)).resolve()
FIXTURE = pathlib.Path(__file__).resolve().parents[1] / 'fixtures' / 'backup-format-1.bin'
PORT = 16200
YEAR_2123_MS = 4_828_204_800_000
BINARY = bytes(range(256))


def bulk_rows(first):
    return [word for number in range(first, min(first + 1000, KEYS)) for word in (b'key%09d' % number, b'value%d' % number)]


def peak_memory_mb(process):
    """0 once it has exited."""
    status = pathlib.Path(f'/proc/{process.pid}/status').read_text()
    return int(status.split('VmHWM:')[1].split()[0]) >> 10 if 'VmHWM:' in status else 0


class Repeater(threading.Thread):
    """Calls `step(client, count)` until it is ended."""

    def __init__(self, client, step):
        super().__init__(daemon=True)
        self.client = client
        self.step = step
        self.acknowledged = 0
        self.ends = False

    def run(self):
        with self.client:
            while not self.ends:
                self.step(self.client, self.acknowledged + 1)
                self.acknowledged += 1
                time.sleep(0.002)


class BackupTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.directory / 'backups' / 'file'
        self.file.parent.mkdir()
        self.clusters = 0

    def cluster(self, size=1, **settings):
        self.clusters += 1
        directory = self.directory / f'cluster{self.clusters}'
        directory.mkdir()
        cluster = self.enterContext(Cluster(directory, PORT + 30 * self.clusters, size, **settings))
        cluster.create(NODE)
        return cluster

    def quorate(self, *words, code=0):
        with subprocess.Popen([QUORATE, *map(str, words), '--json'], text=True, stdout=subprocess.PIPE) as process:
            memory_mb = 0
            while process.poll() is None:  # its output fits into the pipe
                memory_mb = max(memory_mb, peak_memory_mb(process))
                time.sleep(0.002)
            output = process.stdout.read()
        self.assertEqual(process.returncode, code, output)
        if not common.SANITIZED:
            self.assertLess(memory_mb, 48)
        return json.loads(output)

    def assert_new(self, cluster):
        with cluster.client(1) as client:
            self.assertEqual(client.retry('NS.LIST'), [[b'id', 0, b'name', b'default', b'mode', b'strong']])
            self.assertEqual(client.retry('DBSIZE'), 0)
            self.assertEqual(client.fields('NS.QUOTA', 'default')['most_rows'], 0)

    def start(self, thread):
        thread.start()
        self.addCleanup(common.end, [thread])
        return thread

    def test_under_load_and_during_switches(self):
        source = self.cluster(3)
        with source.client(1) as client:
            client.retry('NS.CREATE', 'switching', 'eventual')
            for first in range(0, KEYS, 1000):
                client.retry('MSET', *bulk_rows(first))
        with source.client(1, 'switching') as client:
            client.retry('MSET', *(word for number in range(3000) for word in (f'fill{number}', number)))
        # The first and the last key of a namespace are written together, and are read in different pages.
        pairs = {name: self.start(Repeater(source.client(2, name), lambda client, count: client.retry('MSET', 'a', count, 'z', count)))
                 for name in ('default', 'switching')}
        # Node 3 is backed up. It holds a strong write of any node, and an eventual one of its own.
        writers = [self.start(common.Writer('w', [source.place(1)])), self.start(common.Writer('w', [source.place(3)], 'switching'))]
        modes = ('eventual', 'strong')
        switches = self.start(Repeater(source.client(1), lambda client, count: client.switch('switching', modes[count % 2])))
        common.wait_for_progress([*pairs.values(), *writers], 5)
        backups = []
        for number in range(3 if KEYS <= 100_000 else 1):
            common.wait_for_progress([switches], 1)
            file = self.file.with_name(f'file{number}')
            written = {writer.namespace: writer.written() for writer in writers}
            backups.append((file, pairs['default'].acknowledged, written, self.quorate('backup', file, '--at', source.place(3))))
        common.end([switches, *pairs.values(), *writers])
        source.kill()
        for (file, pair, written, summary), size in zip(backups, (2, 1, 1)):
            self.assertEqual(self.quorate('backup', '--verify', file), summary)
            target = self.cluster(size)
            self.assertEqual(self.quorate('restore', file, '--at', target.place(1)), summary)
            for space in summary['namespaces']:
                with target.client(size, space['name']) as client:
                    self.assertEqual(client.retry('DBSIZE'), space['keys'])
                    self.assertEqual(client.fields('NS.INFO', space['name'])['mode'], space['mode'])
                    first, last = client.retry('MGET', 'a', 'z')
                    self.assertEqual(first, last)
                    self.assertGreaterEqual(int(first), pair if space['name'] == 'default' else 1)
                    for key, value in written[space['name']].items():
                        self.assertEqual(client.retry('GET', key), value.encode())
            with target.client(size) as client:
                for first in range(0, KEYS, 1000):
                    rows = bulk_rows(first)
                    self.assertEqual(client.retry('KV.RANGE', rows[0], 'kez', 'LIMIT', 1000)[0], rows)
            target.kill()

    def fill_as_the_fixture(self, cluster):
        with cluster.client(1) as client:
            client.retry('MSET', '', 'empty key', 'empty value', '', BINARY, BINARY)
            client.retry('SET', 'expiring', 'v', 'PXAT', YEAR_2123_MS)
            client.retry('NS.QUOTA', 'default', 2, 1_000_000)  # below its size
            for name, mode in (('dropped', 'strong'), ('carts', 'eventual'), ('empty', 'strong')):
                client.retry('NS.CREATE', name, mode)
            client.retry('NS.DROP', 'dropped')
        with cluster.client(1, 'carts') as client:
            client.retry('MSET', 'apples', 3, 'deleted', 1)
            client.retry('DEL', 'deleted')

    def assert_holds_the_fixture(self, cluster):
        with cluster.client(1) as client:
            self.assertEqual([space[1::2] for space in client.retry('NS.LIST')],
                             [[0, b'default', b'strong'], [2, b'carts', b'eventual'], [3, b'empty', b'strong']])
            self.assertEqual(client.retry('KV.RANGE', '', '')[0],
                             [b'', b'empty key', BINARY, BINARY, b'empty value', b'', b'expiring', b'v'])
            self.assertEqual([client('PEXPIRETIME', key) for key in ('expiring', '')], [YEAR_2123_MS, -1])
            quota = client.fields('NS.QUOTA', 'default')
            self.assertEqual((quota['most_rows'], quota['most_bytes']), (2, 1_000_000))
        with cluster.client(1, 'carts') as client:
            self.assertEqual(client.rows(), {'apples': '3'})

    def test_the_stored_format(self):
        source = self.cluster()
        self.fill_as_the_fixture(source)
        self.quorate('backup', self.file, '--at', source.place(1))
        for file in (FIXTURE, self.file):
            target = self.cluster()
            self.quorate('restore', file, '--at', target.place(1))
            self.assert_holds_the_fixture(target)
        self.assertIn('already holds 4 keys', self.quorate('restore', FIXTURE, '--at', target.place(1), code=1)['error'])
        self.assert_holds_the_fixture(target)

    def test_a_restore_waits_for_a_node_that_is_slow_to_greet(self):
        target = self.cluster()
        target.processes[1].send_signal(signal.SIGSTOP)
        self.start(threading.Timer(3, target.processes[1].send_signal, [signal.SIGCONT]))
        self.quorate('restore', FIXTURE, '--at', target.place(1))
        self.assert_holds_the_fixture(target)

    def test_one_namespace_and_a_key_that_expires_in_the_file(self):
        cluster = self.cluster()
        self.fill_as_the_fixture(cluster)
        with cluster.client(1, 'carts') as client:
            client.retry('SET', 'brief', 1, 'PX', 500)
            summary = self.quorate('backup', self.file, '--ns', 'carts', '--at', cluster.place(1))
            self.assertEqual([space['name'] for space in summary['namespaces']], ['carts'])
            wait_until(lambda: client('GET', 'brief') is None, 'the key has expired')
            client.retry('NS.DROP', 'carts')
        self.quorate('restore', self.file, '--at', cluster.place(1))
        with cluster.client(1, 'carts') as client:
            self.assertEqual(client.rows(), {'apples': '3'})

    def test_damaged_files_are_refused(self):
        target = self.cluster()
        good = FIXTURE.read_bytes()
        places = [*range(0, 64, 5), *range(64, len(good), 61), len(good) - 25, len(good) - 1]  # the end record has 25 bytes
        flipped = [good[:at] + bytes([good[at] ^ 0x10]) + good[at + 1:] for at in places]
        for damaged in (*(good[:at] for at in places), *flipped, good + b'\0'):
            self.file.write_bytes(damaged)
            self.assertIn(str(self.file), self.quorate('restore', self.file, '--at', target.place(1), code=1)['error'])
        self.quorate('backup', '--verify', self.file, code=1)
        self.file.write_bytes(good[:8] + b'\4' + good[9:])
        self.assertIn('format 4 is not supported', self.quorate('backup', '--verify', self.file, code=1)['error'])
        self.assert_new(target)

    def test_a_failed_restore_is_undone(self):
        source = self.cluster(max_value_bytes=2 << 20)
        self.fill_as_the_fixture(source)
        with source.client(1, 'empty') as client:
            client.retry('MSET', 'a', 1, 'large', 'v' * (2 << 20))
        self.quorate('backup', self.file, '--at', source.place(1))
        target = self.cluster()
        self.assertIn('max_value_bytes; nothing was restored', self.quorate('restore', self.file, '--at', target.place(1), code=1)['error'])
        self.assert_new(target)

    def test_an_unfinished_backup_leaves_the_old_file(self):
        source = self.cluster()
        with source.client(1) as client:
            client.retry('NS.CREATE', 'other', 'strong')
        for _ in range(2):
            self.enterContext(source.client(1)).retry('BACKUP.OPEN')
        with source.client(1) as client:
            self.assertTrue(client('BACKUP.OPEN').startswith('BUSY'))
        self.file.write_text('old')
        for ending, code in ((signal.SIGINT, 130), (signal.SIGKILL, -signal.SIGKILL)):
            with subprocess.Popen([QUORATE, 'backup', self.file, '--at', source.place(1)]) as process, source.client(1) as client:
                wait_until(lambda: client('CLIENT', 'LIST').count(b'cmd=backup.open') == 3, 'the backup waits for a view')
                process.send_signal(ending)
                self.assertEqual(process.wait(), code)
                wait_until(lambda: client('CLIENT', 'LIST').count(b'cmd=backup.open') == 2, 'the backup has disconnected')
            self.assertEqual(self.file.read_text(), 'old')
            if ending == signal.SIGINT:
                self.assertEqual(list(self.file.parent.iterdir()), [self.file])
        self.quorate('backup', self.file.parent, '--at', source.place(1), code=74)

    def back_up_beside_leftovers(self, *wrapper, setup=':'):
        source = self.cluster()
        with source.client(1) as client:
            client.retry('SET', 'a', 1)
        script = setup + '; for end in "" -1; do echo left > "$1.partial-$$$end"; done; exec "$0" backup "$1" --at "$2"'
        subprocess.run([*wrapper, 'sh', '-ec', script, QUORATE, self.file, source.place(1)], check=True)
        self.assertEqual(self.quorate('backup', '--verify', self.file)['namespaces'][0]['keys'], 1)
        self.assertEqual([path.read_text() for path in self.file.parent.iterdir() if path != self.file], ['left\n'] * 2)

    def test_leftovers_with_the_same_process_id_are_ignored(self):
        self.back_up_beside_leftovers()

    def test_leftovers_are_ignored_without_unnamed_files(self):
        """Without /proc, the file has its temporary name from the start."""
        unshare, hide = ['unshare', '--mount', '--map-root-user'], 'mount -t tmpfs none /proc'
        if common.SANITIZED or subprocess.run([*unshare, *hide.split()], check=False).returncode != 0:
            self.skipTest('it needs a mount namespace, and a program without sanitizers')
        self.back_up_beside_leftovers(*unshare, setup=hide)

    def test_a_view_is_a_point_in_time_and_ends_with_its_connection(self):
        cluster = self.cluster()
        with cluster.client(1) as client:
            self.assertIsInstance(client('BACKUP.READ'), Error)
            self.assertTrue(client('BACKUP.LOAD', b'\5ab').startswith('ERR malformed'))
            client.retry('SET', 'k', 'old')
            for _ in range(3):
                with cluster.client(1) as other:
                    other.retry('BACKUP.OPEN')
            client.retry('BACKUP.OPEN')
            client.retry('MSET', 'k', 'new', 'later', 1)
            client.switch('default', 'eventual')
            self.assertEqual(client.pipeline([('BACKUP.READ',)] * 2), [b'\1k\3old\0', None])


if __name__ == '__main__':
    unittest.main()
