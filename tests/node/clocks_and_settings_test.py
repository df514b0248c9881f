"""Real nodes whose wall clocks and settings differ. Usage: clocks_and_settings_test.py QUORATE_NODE MOCK_CLOCK"""
import os
import pathlib
import socket
import struct
import subprocess
import sys
import time
import unittest
import urllib.request

from common import max_cluster_version, memory_directory, request, wait_until

NODE, MOCK_CLOCK = map(os.path.abspath, sys.argv[1:3])
NODES = (1, 2, 3)
DAY = 86_400


class Cluster(unittest.TestCase):
    def setUp(self):
        folder = memory_directory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.processes = {}
        self.addCleanup(lambda: self.kill(*self.processes))
        for node in NODES:
            (self.folder / f'clock{node}').write_bytes(bytes(8))
            subprocess.run([NODE, 'init', *self.flags(node)], check=True, capture_output=True)

    def flags(self, node):
        members = ','.join(f'{other}=127.0.0.1:{17100 + other}' for other in NODES)
        return ['--node', str(node), '--members', members, '--data', str(self.folder / f'data{node}'),
                '--client_listen', f'127.0.0.1:{17000 + node}', '--admin_listen', f'127.0.0.1:{17200 + node}']

    def start(self, *nodes, flags=()):
        for node in nodes:
            env = {**os.environ, 'LD_PRELOAD': MOCK_CLOCK, 'MOCK_CLOCK': str(self.folder / f'clock{node}')}
            env['ASAN_OPTIONS'] = env.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'
            with open(self.folder / f'log{node}', 'ab') as log:
                self.processes[node] = subprocess.Popen([NODE, 'run', *self.flags(node), *flags], env=env, stdout=log, stderr=log)
        for node in nodes:
            wait_until(lambda node=node: self.listens(node), f'node {node} listens')

    def kill(self, *nodes):
        for node in nodes:
            process = self.processes.pop(node)
            process.kill()
            process.wait()

    def listens(self, node):
        try:
            return self.ask(node, 'PING') == '+PONG'
        except OSError:
            return False

    def ask(self, node, *words, namespace=None):
        """The last line of the reply."""
        with socket.create_connection(('127.0.0.1', 17000 + node), timeout=30) as connection, connection.makefile('rb') as replies:
            for question in ([('NS.USE', namespace)] if namespace else []) + [words]:
                connection.sendall(request(*question))
                reply = replies.readline()
                if reply.startswith(b'$') and reply != b'$-1\r\n':
                    reply = replies.read(int(reply[1:]) + 2)
        return reply.decode().strip()

    def decided(self, node, *words, namespace=None):
        """The first reply that is no request to retry."""
        replies = []

        def is_decided():
            replies.append(self.ask(node, *words, namespace=namespace))
            return not replies[-1].startswith(('-TRYAGAIN', '-CLUSTERDOWN', '-LOADING', '-CLOCKSKEWED', '-NONAMESPACE'))
        wait_until(is_decided, f'{words[0]} is decided')
        return replies[-1]

    def alarms(self, node):
        with urllib.request.urlopen(f'http://127.0.0.1:{17200 + node}/metrics') as page:
            lines = page.read().decode().splitlines()
        return {line.split('"')[1] for line in lines if line.startswith('quorate_alarm{') and line.endswith(' 1')}

    def set_clocks(self, seconds, *nodes):
        for node in nodes:
            with open(self.folder / f'clock{node}', 'r+b') as file:
                file.write(struct.pack('q', seconds))

    def wait_for_version(self, version):
        for node in NODES:
            wait_until(lambda node=node: f'cluster_version:{version}' in self.ask(node, 'INFO'), f'version {version}')

    def up(self):
        self.start(*NODES)
        self.wait_for_version(max_cluster_version(NODE))
        self.assertEqual(self.decided(1, 'NS.CREATE', 'cache', 'eventual'), ':1')
        self.assertEqual(self.decided(1, 'SET', 'a', '0', namespace='cache'), '+OK')

    def assert_lock_excludes(self, name):
        replies = [self.decided(node, 'SET', name, node, 'NX', 'EX', 300) for node in reversed(NODES)]
        self.assertEqual(replies, ['+OK', '$-1', '$-1'])
        self.assertIn(int(self.decided(2, 'TTL', name)[1:]), range(200, 302))

    def test_wrong_wall_clocks_raise_an_alarm_and_change_no_ttl(self):
        self.set_clocks(-60, 3)
        self.up()
        self.assert_lock_excludes('behind')
        self.assertEqual([self.alarms(node) for node in NODES], [set(), set(), {'clock_skew'}])
        self.assertIn('CLOCKSKEWED', self.ask(3, 'CLUSTER.RESETCLOCK'))
        self.set_clocks(DAY, *NODES)
        self.kill(2)
        self.start(2)
        self.assert_lock_excludes('ahead')
        self.assertEqual(self.decided(2, 'SET', 'a', '1', namespace='cache'), '+OK')
        self.assertEqual(self.alarms(1), {'clock_skew'})
        self.set_clocks(0, *NODES)
        self.assertEqual(self.decided(1, 'GET', 'behind'), '3')
        self.assertEqual(self.alarms(1), set())
        self.assertIn('clock.skewed', (self.folder / 'log1').read_text())

    def test_one_command_recovers_from_a_cold_start_on_the_wrong_day(self):
        self.set_clocks(DAY, *NODES)
        self.up()
        self.assert_lock_excludes('wrong')
        self.kill(*NODES)
        self.set_clocks(0, *NODES)
        self.start(*NODES)
        self.assert_lock_excludes('restarted')
        self.assertEqual(self.decided(1, 'SET', 'a', '1', namespace='cache'), '+OK')
        self.assertEqual(self.alarms(1), {'clock_skew'})
        self.assertAlmostEqual(int(self.decided(1, 'CLUSTER.RESETCLOCK')[1:]) / 1000, -DAY, delta=100)
        self.assertEqual(self.alarms(1), set())
        self.assertIn(int(self.decided(1, 'TTL', 'wrong')[1:]), range(200, 302))
        soon = int(time.time()) + 500
        self.assertEqual(self.decided(1, 'SET', 'absolute', 'v', 'EXAT', soon), '+OK')
        self.assertEqual(self.decided(1, 'EXPIRETIME', 'absolute'), f':{soon}')
        self.assertIn(int(self.decided(1, 'TTL', 'absolute')[1:]), range(400, 502))

    def test_expired_keys_stay_expired_over_restarts(self):
        self.up()
        self.decided(1, 'SET', 'seen', 'v', 'PX', 300, namespace='cache')
        wait_until(lambda: self.decided(1, 'GET', 'seen', namespace='cache') == '$-1', 'the key has expired')
        self.assertEqual(self.decided(1, 'SET', 'unseen', 'v', 'PX', 500), '+OK')
        self.kill(*NODES)
        self.start(1)
        self.assertEqual(self.decided(1, 'GET', 'seen', namespace='cache'), '$-1')
        time.sleep(1.5)
        self.start(2)
        self.assertEqual(self.decided(2, 'GET', 'unseen'), '$-1')

    def test_replicas_agree_while_max_value_bytes_differs(self):
        self.up()
        self.kill(1)
        self.start(1, flags=['--max_value_bytes', str(4 << 20)])
        self.wait_for_version(max_cluster_version(NODE))
        self.assertEqual(self.decided(1, 'SET', 'k', b'x' * (2 << 20)), '+OK')
        self.assertIn('TOOBIG', self.decided(2, 'SET', 'k', b'x' * (3 << 20)))
        self.kill(1, 2)
        self.start(1, flags=['--max_value_bytes', '100'])
        self.start(2, flags=['--max_value_bytes', str(4 << 20)])
        self.assertEqual([self.decided(node, 'STRLEN', 'k') for node in NODES], [f':{2 << 20}'] * 3)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
