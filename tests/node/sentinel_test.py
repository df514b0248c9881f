#!/usr/bin/env python3
"""The Sentinel port and the namespaces' ports, and redis-py's failover through them.

usage: sentinel_test.py QUORATE QUORATE_NODE [UNITTEST OPTIONS]
"""
import contextlib
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest

import redis

from common import memory_directory, request, wait_until
from failover import DevCluster, Example, example
from local_cluster import Client, Cluster

QUORATE, NODE = pathlib.Path(sys.argv.pop(1)).resolve(), pathlib.Path(sys.argv.pop(1)).resolve()
SENTINEL, DEFAULT, CARTS = 26379, 26380, 26381
MASTER_POLL_SECONDS = 0.05


class DevClient(Client):
    def __init__(self, node, port):
        self.socket = socket.create_connection((f'127.0.70.{node}', port), timeout=60)
        self.replies = self.socket.makefile('rb')


def master_at(node, namespace):
    try:
        with DevClient(node, SENTINEL) as sentinel:
            return sentinel('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', namespace)
    except ConnectionRefusedError:
        return 'refused'
    except ConnectionError:
        return 'closed'


def events_until_closed(subscriber):
    events = []
    with contextlib.suppress(ConnectionError):
        while True:
            events.append(subscriber.read()[-1])
    return events


class SentinelTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(DevCluster(QUORATE))

    def setUp(self):
        self.cluster.lead(1, 'default', 'carts')
        wait_until(lambda: all(master_at(node, 'default') == [b'127.0.70.1', b'26380'] for node in (1, 2, 3)), 'every Sentinel answers')

    def test_every_node_names_the_leader(self):
        self.assertIn('127.0.70.1:26379 127.0.70.2:26379 127.0.70.3:26379', self.cluster.banner)
        for node in (1, 2, 3):
            self.assertEqual(master_at(node, 'carts'), [b'127.0.70.1', b'26381'])
            self.assertIsNone(master_at(node, 'absent'))
            with DevClient(node, DEFAULT) as client:
                self.assertEqual(client('ROLE')[0], b'master' if node == 1 else b'slave')
                self.assertIn(b'role:master' if node == 1 else b'role:slave', client('INFO', 'replication'))
        sentinel = redis.Redis('127.0.70.2', SENTINEL)
        self.assertEqual(sentinel.info()['redis_mode'], 'sentinel')
        self.assertEqual(sentinel.sentinel_master('default')['num-other-sentinels'], 2)
        self.assertEqual([one['ip'] for one in sentinel.sentinel_sentinels('default')], ['127.0.70.1', '127.0.70.3'])
        self.assertEqual([one['name'] for one in sentinel.sentinel_slaves('default')], ['127.0.70.2:26380', '127.0.70.3:26380'])
        self.assertRaisesRegex(redis.ResponseError, 'on the Sentinel port', sentinel.set, 'key', 1)

    def test_the_client_port_has_none_of_these_commands(self):
        with Client(7002) as client:
            for words in (['ROLE'], ['SENTINEL', 'MASTERS'], ['SUBSCRIBE', '+switch-master']):
                self.assertRegex(client(*words), '^ERR unknown command')
            self.assertIn(b'role:master', client('INFO'))

    def test_a_connection_stays_in_the_namespace_of_its_port(self):
        with Client(7001) as default, Client(7002) as admin:
            default.retry('SET', 'kept', 1)
            admin.retry('NS.CREATE', 'orders', 'strong')
            wait_until(lambda: isinstance(master_at(3, 'orders'), list), 'the namespace has a master')
            host, port = master_at(3, 'orders')
            with DevClient(int(host.split(b'.')[-1]), int(port)) as orders:
                self.assertEqual(orders.pipeline([['SELECT', 0], ['RESET'], ['FLUSHALL'], ['SET', 'order', 1]]),
                                 ['OK', 'RESET', 'OK', 'OK'])
                for words in (['SELECT', 1], ['NS.USE', 'default'], ['AUTH', 'any@default', 'any']):
                    self.assertRegex(orders(*words), '^NOPERM this port serves only the namespace orders')
            self.assertEqual(default('MGET', 'kept', 'order'), [b'1', None])
            self.assertEqual(admin.pipeline([['NS.USE', 'orders'], ['GET', 'order']]), ['OK', b'1'])

    def test_the_port_of_a_dropped_namespace_sends_its_clients_to_sentinel(self):
        with Client(7001) as admin, DevClient(1, CARTS) as idle:
            idle.retry('DEL', 'absent')
            time.sleep(2 * MASTER_POLL_SECONDS)
            admin.retry('NS.DROP', 'carts')
            new_port = DEFAULT + admin.retry('NS.CREATE', 'carts', 'eventual')
            self.assertRaises(ConnectionError, idle.read)
        for words in (['PING'], ['AUTH', 'app@carts', 'any'], ['SET', 'key', 1]):
            with DevClient(1, CARTS) as late:
                self.assertRegex(late(*words), '^READONLY .*from Sentinel again')
                self.assertRaises(ConnectionError, late.read)
        wait_until(lambda: isinstance(master_at(1, 'carts'), list), 'the namespace has a master')
        self.assertEqual(int(master_at(1, 'carts')[1]), new_port)

    def test_a_transfer_is_published_and_closes_no_connection(self):
        # A Sentinel polls for the master. If setUp has just moved it from node 2, a move back before the next poll is no change.
        time.sleep(2 * MASTER_POLL_SECONDS)
        with DevClient(3, SENTINEL) as subscriber, DevClient(1, DEFAULT) as client:
            self.assertRegex(subscriber('SUBSCRIBE', *range(65)), '^TOOBIG')
            self.assertEqual(subscriber('PSUBSCRIBE', '+sw*'), [b'psubscribe', b'+sw*', 1])
            self.cluster.lead(2, 'default')
            wait_until(lambda: subscriber.read()[2:] == [b'+switch-master', b'default 127.0.70.1 26380 127.0.70.2 26380'], 'the event')
            self.assertEqual(client.retry('SET', 'forwarded', 1), 'OK')

    def test_a_partitioned_node_sends_away_only_the_clients_of_strong_namespaces(self):
        with DevClient(1, DEFAULT) as writer, DevClient(1, DEFAULT) as idle, DevClient(1, CARTS) as eventual:
            for client in (writer, idle, eventual):
                client.retry('DEL', 'absent')
            # Node 1 appends the write, and hears nothing more.
            for process in [self.cluster.process_of(node) for node in (2, 3)]:
                os.kill(process, signal.SIGSTOP)
                self.addCleanup(os.kill, process, signal.SIGCONT)
                wait_until(lambda: ') T ' in pathlib.Path(f'/proc/{process}/stat').read_text(), 'the node is paused')
            writer.socket.sendall(request('INCR', 'unknown') + request('GET', 'unknown'))
            self.assertRegex(writer.read(), '^INDOUBT')
            self.assertRegex(writer.read(), '^(READONLY|CLUSTERDOWN) .*not applied')
            self.assertRaises(ConnectionError, writer.read)
            self.assertRaises(ConnectionError, idle.read)
            self.assertEqual(eventual('SET', 'basket', 1), 'OK')
        wait_until(lambda: master_at(1, 'carts') == 'refused', 'the Sentinel port is shut')
        with DevClient(1, DEFAULT) as late:
            self.assertEqual(late('ROLE')[0], b'slave')
            self.assertRegex(late('SET', 'late', 1), '^READONLY ns=default: not applied')
            self.assertRaises(ConnectionError, late.read)

    def test_a_partitioned_follower_announces_nothing_and_sends_clients_to_the_next_sentinel(self):
        self.cluster.lead(2, 'default', 'carts')
        with DevClient(1, SENTINEL) as subscriber, DevClient(1, SENTINEL) as cached, DevClient(1, CARTS) as eventual:
            subscriber('SUBSCRIBE', '+switch-master')
            eventual.retry('DEL', 'absent')
            with self.cluster.fault('partition'):
                self.assertEqual([event for event in events_until_closed(subscriber) if event.endswith(b'127.0.70.1 26381')], [])
                self.assertRaises(ConnectionError, cached.read)  # redis-rs would ask on it again
                self.assertEqual(master_at(1, 'carts'), 'refused')
                sentinels = redis.Sentinel([(f'127.0.70.{node}', SENTINEL) for node in (1, 2, 3)])
                self.assertNotEqual(sentinels.discover_master('carts')[0], '127.0.70.1')
                self.assertEqual(eventual('SET', 'basket', 1), 'OK')
        wait_until(lambda: isinstance(master_at(1, 'default'), list), 'the Sentinel port is open again')

    def test_the_example_for_redis_py_leaves_a_partitioned_node(self):
        with Example([sys.executable, '-c', example('redis-py')], self.cluster.folder.name) as client:
            client.next_write(0)
            with self.cluster.fault('partition') as (_, ended):
                client.next_write(ended)


class MinorityTest(unittest.TestCase):
    """When a node without a majority names itself as the master of an eventual namespace."""

    def start(self, **settings):
        addresses = {node: f'127.0.70.{node}:{SENTINEL}' for node in (1, 2, 3)}
        self.cluster = self.enterContext(Cluster(self.enterContext(memory_directory()), 16600, sentinel_addresses=addresses,
                                                 sentinel_namespaces=2, allow_faults=True, **settings))
        arguments = self.cluster.arguments
        self.cluster.arguments = lambda node: arguments(node, sentinel_listen=addresses[node])
        self.cluster.create(NODE)
        self.admin = self.enterContext(self.cluster.client(1))

        def is_led_by_node_2():
            self.admin('NS.CREATE', 'carts', 'eventual')
            for node in self.cluster.ids:
                with self.cluster.client(node) as client:
                    client('CLUSTER.TRANSFER', 'carts', 2)
            return master_at(1, 'carts') == [b'127.0.70.2', b'26381']

        wait_until(is_led_by_node_2, 'node 2 leads')

    def assert_names_itself(self):
        wait_until(lambda: master_at(1, 'carts') == [b'127.0.70.1', b'26381'] and master_at(1, 'default') == 'closed', 'it names itself')
        self.assertEqual(list(redis.Redis('127.0.70.1', SENTINEL).sentinel_masters()), ['carts'])
        with DevClient(1, CARTS) as client:
            self.assertEqual((client('ROLE')[0], client.retry('SET', 'basket', 1)), (b'master', 'OK'))
        with DevClient(1, SENTINEL) as resp3:
            resp3.socket.sendall(request('HELLO', 3) + request('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'default') + request('HELLO', 3))
            self.assertRegex(resp3.replies.read(), rb'\r\n-IDONTKNOW [^\r]*\r\n$')

    def test_the_other_members_have_stopped(self):
        self.start()
        self.cluster.kill(2, 3)
        self.assert_names_itself()

    def test_the_setting_allows_it_but_publishes_nothing(self):
        self.start(sentinel_in_minority=True, balance_leaders=False)
        with DevClient(1, SENTINEL) as subscriber:
            subscriber('SUBSCRIBE', '+switch-master')
            self.assertEqual(self.admin('CLUSTER.CUT', 2, 3), 'OK')
            self.assert_names_itself()
            time.sleep(2 * MASTER_POLL_SECONDS)
            subscriber.socket.sendall(request('QUIT'))
            self.assertNotIn(b'carts 127.0.70.2 26381 127.0.70.1 26381', events_until_closed(subscriber))


class AccessTest(unittest.TestCase):
    def test_the_ports_have_the_users_and_certificate_of_the_client_port(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', 'key',
                        '-out', 'certificate', '-subj', '/CN=localhost'], cwd=directory, check=True, capture_output=True)
        password = subprocess.run([NODE, 'password'], input='secret\n', text=True, capture_output=True, check=True).stdout.strip()
        (directory / 'users').write_text(json.dumps({'ann': {'password': password, 'may': {'*': 'admin'}}}))
        cluster = self.enterContext(Cluster(directory, 16600, size=1, sentinel_listen='127.0.0.1:16700', sentinel_namespaces=1,
                                            client_addresses={1: 'localhost:16601'}, users_file='users',
                                            client_certificate='certificate', client_key='key'))
        cluster.create(NODE)
        tls = {'ssl': True, 'ssl_ca_certs': str(directory / 'certificate')}
        login = {'username': 'ann', 'password': 'secret', **tls}
        self.assertRaises(redis.AuthenticationError, redis.Redis('localhost', 16700, **tls).sentinel_masters)
        sentinel = redis.Sentinel([('localhost', 16700)], sentinel_kwargs=login, **login)
        wait_until(sentinel.sentinels[0].sentinel_masters, 'there is a master')
        self.assertEqual(sentinel.discover_master('default'), ('localhost', 16701))
        master = sentinel.master_for('default')
        self.assertTrue(master.set('key', 1))
        master.execute_command('NS.CREATE', 'second', 'strong')
        self.assertRaisesRegex(redis.ResponseError, 'sentinel_namespaces to at least 2', sentinel.sentinels[0].sentinel_master, 'second')

    def test_ports_that_could_lead_to_another_namespace_are_refused(self):
        cluster = Cluster(self.enterContext(tempfile.TemporaryDirectory()), 16600, size=2, sentinel_listen='127.0.0.1:16700')
        for settings, error in (({}, 'overlap'), ({'sentinel_addresses': {2: '127.0.0.1:16800'}}, 'overlap'),
                                ({'sentinel_listen': '127.0.0.1:16550'}, 'the address of client_listen'),
                                ({'sentinel_listen': '127.0.0.1:65500'}, 'must be followed by 100 ports'),
                                ({'sentinel_listen': '0.0.0.0:16700', 'sentinel_addresses': {2: '127.0.0.1:16801'}}, 'no authentication')):
            self.assertIn(error, cluster.run(NODE, 'init', *cluster.arguments(1, **settings)).stderr)


if __name__ == '__main__':
    unittest.main()
