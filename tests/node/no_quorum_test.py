#!/usr/bin/env python3
"""What clients of eventual namespaces can do without a quorum, and over slow links.

usage: no_quorum_test.py QUORATE QUORATE_NODE
"""
import contextlib
import json
import pathlib
import queue
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest

from admin_api import get, is_ready, metrics
from common import memory_directory, wait_until
from local_cluster import Cluster

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
PORT = 7000
DELAY = 0.08


def in_background(function, *arguments):
    def run():
        with contextlib.suppress(OSError):
            function(*arguments)
    threading.Thread(target=run, daemon=True).start()


def forward_late(source, sink):
    chunks = queue.SimpleQueue()

    def send():
        with sink:
            for due, data in iter(chunks.get, None):
                time.sleep(max(0, due - time.monotonic()))
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)

    sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    in_background(send)
    try:
        while data := source.recv(65536):
            chunks.put((time.monotonic() + DELAY, data))
    finally:
        chunks.put(None)


def relay(listener, port):
    while True:
        near = listener.accept()[0]
        try:
            far = socket.create_connection(('127.0.0.1', port))
        except OSError:
            near.close()
            continue
        in_background(forward_late, near, far)
        in_background(forward_late, far, near)


class DistantCluster(Cluster):
    """Its nodes listen behind relays."""

    def arguments(self, node, **overrides):
        return super().arguments(node, peer_listen=f'127.0.0.1:{self.port + 30 + node}', **overrides)


class NoQuorumTest(unittest.TestCase):
    def create(self, kind=Cluster, port=PORT):
        self.cluster = self.enterContext(kind(self.enterContext(memory_directory()), port))
        self.cluster.create(NODE)
        self.connect(1, None).retry('NS.CREATE', 'carts', 'eventual')
        self.connect(1).retry('KV.PUT', 'first', 1, 'W', 'all')

    def connect(self, node, namespace='carts'):
        return self.enterContext(self.cluster.client(node, namespace))

    def back_up(self, *options):
        done = subprocess.run([QUORATE, 'backup', 'file', '--json', '--at', self.cluster.place(1), *options], cwd=self.cluster.directory,
                              text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return {one['name']: one['keys'] for one in json.loads(done.stdout)['namespaces']}, 'no quorum' in done.stderr

    def restart_paused(self):
        """Node 1 pauses briefly once it listens, so that the next request arrives before its replay."""
        cluster = self.cluster
        cluster.kill()
        with open(cluster.directory / 'node1.log', 'ab') as log:
            process = cluster.processes[1] = subprocess.Popen([NODE, 'run', *cluster.arguments(1)], cwd=cluster.directory, stderr=log)
        while not cluster.answers(1):
            time.sleep(0.001)
        process.send_signal(signal.SIGSTOP)
        threading.Timer(0.3, process.send_signal, [signal.SIGCONT]).start()

    def test_a_lone_node_passes_its_probe_and_is_backed_up(self):
        self.create()
        self.assertEqual(self.back_up('--eventual'), ({'carts': 1}, False))
        self.cluster.kill()
        self.cluster.start(NODE, 1)
        client = self.connect(1)
        client.retry('SET', 'alone', 1)
        self.assertRegex(client('KV.DEL', 'first', 'W', 'quorum'), '^CLUSTERDOWN')
        self.assertEqual(self.back_up('--eventual'), ({'carts': 2}, True))
        self.assertEqual(self.back_up('--ns', 'carts'), ({'carts': 2}, True))
        self.assertRegex(self.connect(1, None)('BACKUP.OPEN', 'LOCAL'), '^WRONG')
        wait_until(lambda: get(self.cluster, 1, '/readyz/eventual').status == 200, 'node 1 is ready for eventual clients')
        self.assertEqual(get(self.cluster, 1, '/readyz/eventual?verbose').text, '[+] disk\n[+] catalogue\n[+] namespace carts\n')
        self.assertFalse(is_ready(self.cluster, 1))

    def test_a_backup_waits_for_the_replay_of_a_restarted_node(self):
        self.cluster = self.enterContext(Cluster(self.enterContext(memory_directory()), PORT, size=1))
        self.cluster.create(NODE)
        client = self.connect(1, None)
        client.retry('NS.CREATE', 'carts', 'eventual')
        client.retry('SET', 'key', 1)
        # Each of these commands adds an entry, so that both logs take many iterations to replay.
        for _ in range(600):
            client('NS.CREATE', 'default', 'strong')
        for _ in range(2000):
            client('SET', 'key', 1)
        client.retry('NS.CREATE', 'last', 'eventual')
        client.switch('default', 'eventual')
        wait_until(lambda: all(one[-1] == b'eventual' for one in client.retry('NS.LIST')), 'all namespaces are eventual')
        client.retry('SET', 'key', 2)
        complete = client.retry('NS.LIST')
        self.assertRegex(client('NS.LIST', 'ALL'), '^ERR syntax error')

        self.restart_paused()
        self.assertEqual(self.connect(1, None).retry('NS.LIST', 'LOADED'), complete)
        self.restart_paused()
        self.assertEqual(self.back_up('--eventual')[0], {'default': 1, 'carts': 0, 'last': 0})

    def test_a_put_with_a_ttl_and_a_delete_wait_for_replicas(self):
        self.create()
        end = int(time.time()) + 1000
        for namespace in ('default', 'carts'):
            writer, reader = self.connect(1, namespace), self.connect(2, namespace)
            for ttl in (('EX', 1000), ('px', 1_000_000), ('EXAT', end), ('PXAT', end * 1000)):
                writer.retry('KV.PUT', 'session', 1, *ttl, 'W', 'quorum')
                row = reader.fields('KV.GET', 'session', 'CONSISTENCY', 'quorum', 'META')
                self.assertAlmostEqual(row['expires_ms'] / 1000, end, delta=200)
                self.assertEqual([writer.retry('KV.DEL', 'session', 'W', 'quorum') for _ in range(2)], [1, 0])
                self.assertIsNone(reader.retry('KV.GET', 'session', 'CONSISTENCY', 'quorum'))
        for options in (('EX',), ('EX', 0), ('PX', 'x'), ('EX', 2**62), ('EX', 1, 'PX', 1), ('W',), ('W', 0), ('IFREV',), ('REQID', 'x')):
            self.assertRegex(writer('KV.PUT', 'first', 2, *options), '^ERR')
            self.assertRegex(writer('KV.DEL', 'first', *options), '^ERR')
        self.assertEqual(writer('GET', 'first'), b'1')
        strong = self.connect(1, None)
        for _ in range(2):
            strong.retry('SET', 'once', 1)
            self.assertEqual(strong.retry('KV.DEL', 'once', 'REQID', 'client:1'), 1)
        self.assertEqual(strong.retry('GET', 'once'), b'1')

    def test_the_later_write_of_a_distant_node_wins(self):
        port = PORT + 100
        for node in (1, 2, 3):
            in_background(relay, self.enterContext(socket.create_server(('127.0.0.1', port + 10 + node))), port + 30 + node)
        self.create(DistantCluster, port)
        self.cluster.kill(3)
        self.cluster.start(NODE, 3)  # it takes cluster time from delayed messages
        wait_until(lambda: metrics(self.cluster, 3)['clock_lag_seconds'] > DELAY / 2, 'node 3 has measured its lag')
        clients = [self.connect(node) for node in self.cluster.ids]
        keys = range(12)

        def winners():
            for key in keys:
                clients[key % 3].retry('SET', key, 'earlier')
                time.sleep(DELAY / 2)
                clients[(key + 1 + key % 2) % 3].retry('SET', key, 'later')
            for client in clients:
                client.retry('KV.PUT', 'barrier', 1, 'W', 'all')
            wait_until(lambda: len({tuple(client('MGET', *keys)) for client in clients}) == 1, 'the replicas agree')
            return set(clients[0]('MGET', *keys))

        # The lag is an estimate, which a busy relay distorts for some seconds. Without it, node 3 loses in every round.
        self.assertIn({b'later'}, (winners() for _ in range(8)))


if __name__ == '__main__':
    unittest.main()
