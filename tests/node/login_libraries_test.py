#!/usr/bin/env python3
"""What client libraries send on their own keeps a connection in the namespace that it logged in to, with its pin.

usage: login_libraries_test.py QUORATE_NODE
"""
import itertools
import pathlib
import sys
import unittest

from common import memory_directory, wait_until
from local_cluster import Client, Cluster, Error

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT, SENTINEL = 17300, 17350
SCRIPT = ('EVAL', "return redis.call('GET', 'name')", 0)


def conversations(user):
    """By library. Only the commands that concern the state of a connection are included."""
    auth, hello, select = ('AUTH', user, 'any'), ('HELLO', 2, 'AUTH', user, 'any'), ('SELECT', 0)
    setinfo = ('CLIENT', 'SETINFO', 'LIB-NAME', 'library')
    return {
        'StackExchange.Redis': [auth, ('HELLO', 2), ('CLIENT', 'SETNAME', 'host'), setinfo, ('CLIENT', 'ID'),
                                ('CONFIG', 'GET', 'databases'), ('INFO', 'replication'), ('ECHO', 'tracer'),
                                ('WATCH', 'k'), ('MULTI',), SCRIPT, select, ('EXEC',), select, ('MULTI',), ('DISCARD',), select],
        'Laravel with phpredis': [auth, select],
        'phpredis, from its pool': [auth, ('WATCH', 'k'), auth, ('ECHO', 'alive'), select, ('UNWATCH',)],
        'Predis': [(*hello, 'SETNAME', 'predis'), setinfo, select],
        'redis-py': [hello, setinfo, ('WATCH', 'k'), ('UNWATCH',), auth],
        'node-redis, from its pool': [hello, setinfo, ('WATCH', 'k'), ('RESET',), hello, setinfo],
        'go-redis': [hello, setinfo, ('COPY', 'name', 'copy', 'DB', 0, 'REPLACE'), auth],
        'Jedis, from its pool': [auth, setinfo, ('SELECT', 1), select],
        'Lettuce and ioredis': [hello, ('READONLY',), setinfo, ('READWRITE',)],
    }


class LoginLibrariesTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(self.enterContext(memory_directory()), PORT))
        self.cluster.create(NODE)
        self.admin = self.connect(1)
        for name in ('orders', 'jobs'):
            self.admin.retry('NS.CREATE', name, 'strong')
        for name, node in itertools.product(('orders', 'default'), self.cluster.ids):
            self.connect(node, name).retry('SET', 'name', name)

    def connect(self, node, namespace=None):
        return self.enterContext(self.cluster.client(node, namespace))

    def assert_pins(self, expected):
        """`expected`: whether each client is pinned to strong mode in `orders`."""
        self.admin.switch('orders', 'eventual')
        for node in self.cluster.ids:
            client = self.connect(node)
            wait_until(lambda: client.fields('NS.INFO', 'orders')['mode'] == 'eventual', f'node {node} has switched')
        for client, is_pinned in expected.items():
            if is_pinned:
                wait_until(lambda: str(client('GET', 'name')).startswith('WRONGEPOCH'), 'the pin refuses a read')
            else:
                self.assertEqual(client.retry('GET', 'name'), b'orders')

    def test_libraries_stay_in_their_namespace(self):
        pins, nodes = {}, itertools.cycle(self.cluster.ids)
        for user in ('app@orders', 'app@orders~strong'):
            for library, commands in conversations(user).items():
                with self.subTest(library=library, user=user):
                    client = self.connect(next(nodes))
                    self.assertEqual([reply for reply in client.pipeline(commands) if isinstance(reply, Error)], [])
                    self.assertEqual(client.retry('GET', 'name'), b'orders')
                    pins[client] = '~' in user
        self.assert_pins(pins)

    def test_the_pin_of_ns_use(self):
        pins = {}
        for command, is_pinned in ((('SELECT', 0), True), (('SELECT', 1), True), (('AUTH', 'app@orders', 'any'), True),
                                   (('NS.USE', 'orders'), False)):
            client = self.connect(2)
            self.assertEqual(client.pipeline([('AUTH', 'app@orders', 'any'), ('NS.USE', 'orders', 'strong'), command]), ['OK'] * 3)
            pins[client] = is_pinned
        self.assert_pins(pins)

    def test_default_is_reached_by_name(self):
        client = self.connect(3)
        client.retry('AUTH', 'app@orders', 'any')
        for command, name in (('NS.USE', 'default'), b'default'), (('SELECT', 0), b'orders'), (('RESET',), b'default'):
            client.retry(*command)
            self.assertEqual(client.retry('GET', 'name'), name)

    def test_a_client_that_ignores_a_failed_login_writes_nothing(self):
        client = self.connect(2)
        replies = client.pipeline([('AUTH', 'app@absent', 'any'), ('ECHO', 'tracer'), ('SELECT', 0), ('SET', 'name', 'absent')])
        self.assertEqual([reply.split()[0] for reply in replies], ['NONAMESPACE', b'tracer', 'OK', 'NOAUTH'])
        self.assertRaises(ConnectionError, client.read)
        self.assertEqual(self.admin.retry('GET', 'name'), b'default')


class NamespacePortTest(unittest.TestCase):
    def test_database_zero_is_the_namespace_of_the_port_everywhere(self):
        with memory_directory() as directory, Cluster(directory, PORT, 1, sentinel_listen=f'127.0.0.1:{SENTINEL}') as cluster:
            cluster.create(NODE)
            with cluster.client(1) as admin:
                admin.retry('NS.CREATE', 'orders', 'strong')
                admin.retry('NS.USE', 'orders')
                admin.retry('SET', 'name', 'orders')
            with Client(SENTINEL + 2) as client:
                self.assertEqual(client.pipeline([('MULTI',), ('EVAL', "return redis.call('SELECT', 0)", 0), ('SELECT', 0),
                                                  ('COPY', 'name', 'copy', 'DB', 0), ('GET', 'copy'), ('EXEC',)])[-1],
                                 ['OK', 'OK', 1, b'orders'])


if __name__ == '__main__':
    unittest.main()
