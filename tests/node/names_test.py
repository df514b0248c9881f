#!/usr/bin/env python3
"""Host names with several addresses, of which only one works, and what a node logs about a peer that it cannot reach.

The test has its own network and its own /etc/hosts.

usage: names_test.py QUORATE QUORATE_NODE
"""
import pathlib
import socket
import subprocess
import sys
import tempfile
import unittest

import common
from common import wait_until
from local_cluster import Cluster

common.isolate('''
  ip link set lo up
  ip -6 address show lo | grep -q ::1
  for file in hosts host.conf nsswitch.conf; do mount --bind /dev/null /etc/$file; done
''', '--net')

QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 7000
ETC = {
    # The system prefers ::1. This machine does not have the addresses 2001:db8::1 and 192.0.2.1.
    'hosts': '::1 dual\n127.0.0.1 dual\n2001:db8::1 partly\n192.0.2.1 partly\n127.0.0.1 partly\n',
    'host.conf': 'multi on\n',
    'nsswitch.conf': 'hosts: files\n',
}


def setUpModule():
    directory = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
    for name, text in ETC.items():
        (directory / name).write_text(text)
        subprocess.run(['mount', '--bind', directory / name, f'/etc/{name}'], check=True)


class Ipv4Cluster(Cluster):
    """Its nodes listen for peers on IPv4 only."""

    def arguments(self, node, **overrides):
        return super().arguments(node, peer_listen=f'127.0.0.1:{PORT + 10 + node}', **overrides)


class NamesTest(unittest.TestCase):
    def cluster(self, kind, *names):
        members = {node: f'{name}:{PORT + 10 + node}' for node, name in enumerate(names, 1)}
        directory = self.enterContext(tempfile.TemporaryDirectory())
        return self.enterContext(kind(directory, PORT, len(names), members=members, insecure_listen=True))

    def silent_server(self, port):
        """Accepts connections at ::1, and never answers."""
        return self.enterContext(socket.create_server(('::1', port), family=socket.AF_INET6))

    def black_hole(self, port):
        """Connections to ::1 hang: the kernel drops them while the backlog is full."""
        self.silent_server(port).listen(0)
        self.enterContext(socket.create_connection(('::1', port)))

    def assert_writes(self, cluster):
        with cluster.client(2) as client:
            self.assertEqual(client.retry('SET', 'a', 1), 'OK')

    def quorate(self, *words):
        return subprocess.run([QUORATE, *words], text=True, capture_output=True, check=False)

    def test_a_cluster_forms_if_the_first_address_refuses_connections(self):
        cluster = self.cluster(Ipv4Cluster, 'dual', 'dual')
        cluster.create(NODE)
        self.assert_writes(cluster)
        self.assertEqual(self.quorate('get', 'a', '--at', f'dual:{PORT + 2}').stdout, '1\n')

    def test_a_cluster_forms_if_the_first_address_hangs(self):
        cluster = self.cluster(Ipv4Cluster, 'dual', 'dual')
        for port in (PORT + 2, PORT + 11, PORT + 12):
            self.black_hole(port)
        cluster.create(NODE)
        self.assert_writes(cluster)
        self.assertEqual(self.quorate('get', 'a', '--at', f'dual:{PORT + 2}').stdout, '1\n')

    def test_a_cluster_forms_if_another_program_has_the_first_address(self):
        cluster = self.cluster(Ipv4Cluster, 'dual', 'dual')
        for port in (PORT + 11, PORT + 12):
            self.silent_server(port)
        cluster.create(NODE)
        self.assert_writes(cluster)

    def test_a_node_listens_for_peers_on_each_of_its_addresses(self):
        self.cluster(Cluster, 'dual').create(NODE)
        for host in ('::1', '127.0.0.1'):
            socket.create_connection((host, PORT + 11)).close()

    def test_the_client_admin_and_grpc_ports_listen_on_each_of_their_addresses(self):
        cluster = self.cluster(Cluster, '127.0.0.1')
        cluster.settings.update(client_listen=f'dual:{PORT + 1}', admin_listen=f'dual:{PORT + 21}', grpc_listen=f'dual:{PORT + 31}')
        cluster.create(NODE)
        http2_preface = b'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'
        for port, request, reply in ((PORT + 1, b'PING\r\n', rb'^\+PONG'),
                                     (PORT + 21, b'GET /livez HTTP/1.0\r\n\r\n', rb'^HTTP/1.. 200'),
                                     (PORT + 31, http2_preface, rb'(?s)^...\x04')):  # a SETTINGS frame
            for host in ('::1', '127.0.0.1'):
                with self.subTest(host=host, port=port), socket.create_connection((host, port), timeout=60) as connection:
                    connection.sendall(request)
                    self.assertRegex(connection.recv(4096), reply)
        cluster.stop(1)
        with socket.create_server(('127.0.0.1', PORT + 31)):
            self.assertEqual(cluster.run(NODE, 'run', *cluster.arguments(1)).returncode, 69)

    def test_addresses_that_this_machine_lacks_are_skipped(self):
        cluster = self.cluster(Cluster, 'partly', 'partly')
        cluster.create(NODE)
        self.assert_writes(cluster)

    def test_the_command_line_names_each_address_that_failed(self):
        done = self.quorate('status', '--at', 'dual:7999')
        self.assertEqual(done.returncode, 69)
        self.assertIn('connect to dual:7999: [::1]:7999: Connection refused; 127.0.0.1:7999: Connection refused', done.stderr)

    def test_why_a_peer_is_unreachable_is_logged_when_it_changes(self):
        cluster = self.cluster(Ipv4Cluster, 'dual', 'dual', 'unknown')
        self.assertEqual(cluster.run(NODE, 'init', *cluster.arguments(1)).returncode, 0)
        cluster.start(NODE, 1)

        def reasons(peer):
            return [event['why'] for event in cluster.events(1, 'peer.unreachable') if event['peer'] == peer]

        wait_until(lambda: reasons(2) and reasons(3), 'both peers are reported')
        self.assertEqual(reasons(2), ['127.0.0.1:7012: Connection refused; [::1]:7012: Connection refused'])
        with socket.create_server(('127.0.0.1', PORT + 12)) as server:
            server.settimeout(60)

            def hang_up():
                with server.accept()[0] as connection:
                    connection.recv(4096)

            wait_until(lambda: hang_up() or len(reasons(2)) > 1, 'the new reason is reported')
            for _ in range(4):  # longer than the rate limit
                hang_up()
            self.assertEqual(len(reasons(2)), 2, reasons(2))
        self.assertRegex(reasons(2)[1], r'^127.0.0.1:7012: connection closed .*; \[::1\]:7012: Connection refused$')
        self.assertEqual(len(reasons(3)), 1)
        self.assertIn('cannot resolve unknown:7013', reasons(3)[0])
        self.assertEqual(len(cluster.events(1, 'peer.not_found')), 1)


if __name__ == '__main__':
    unittest.main()
