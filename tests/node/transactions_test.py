#!/usr/bin/env python3
"""Transactions and multi-key commands on three nodes: contention, atomicity, limits, switches and failover.

usage: transactions_test.py QUORATE_NODE
"""
import collections
import concurrent.futures
import contextlib
import itertools
import pathlib
import sys
import tempfile
import threading
import time
import unittest

from common import LARGE_WRITE_TIMEOUTS, request, wait_until
from local_cluster import Cluster, Error

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16300
CLIENTS = 50
MAX_KEYS = 10_000  # the guaranteed size of a transaction
MAX_BYTES = 16 << 20
TOO_MANY = 200_000


def transaction(*commands):
    return [('MULTI',), *commands, ('EXEC',)]


def errors_in(replies):
    """How often each error occurs, also within arrays."""
    errors = collections.Counter(reply for reply in replies if isinstance(reply, Error))
    return sum((errors_in(reply) for reply in replies if isinstance(reply, list)), errors)


def flatten(rows):
    return itertools.chain.from_iterable(rows.items())


@contextlib.contextmanager
def repeating(steps):
    """Calls each function again and again, on a thread of its own, until the block ends. Raises what a call raised."""
    stop = threading.Event()

    def repeat(step):
        while not stop.is_set():
            step()

    with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
        running = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            stop.set()
            for future in running:
                future.result()


class TransactionsTest(unittest.TestCase):
    serial = itertools.count()

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(cls.enterClassContext(tempfile.TemporaryDirectory()), PORT, **LARGE_WRITE_TIMEOUTS))
        cls.cluster.create(NODE)
        with cls.cluster.client(1) as client:
            client.retry('SET', 'ready', 1)

    def namespace(self, mode):
        """A new, empty namespace that every node serves."""
        name = f'{mode}{next(self.serial)}'
        self.connect(1).retry('NS.CREATE', name, mode)
        for node in self.cluster.ids:
            self.connect(node, name).retry('DEL', 'ready')
        return name

    def connect(self, node, namespace=None):
        return self.enterContext(self.cluster.client(node, namespace))

    def spread(self, count, namespace):
        return [self.connect(node, namespace) for node in itertools.islice(itertools.cycle(self.cluster.ids), count)]

    def leader_and_follower(self, namespace):
        client = self.connect(1)
        wait_until(lambda: client.fields('NS.INFO', namespace)['leader'], f'{namespace} has a leader')
        leader = client.fields('NS.INFO', namespace)['leader']
        return leader, leader % 3 + 1

    def routes(self):
        """(description, namespace, node): through the leader and a follower of a strong namespace, and in an eventual one."""
        strong = self.namespace('strong')
        leader, follower = self.leader_and_follower(strong)
        return [('leader', strong, leader), ('follower', strong, follower), ('eventual', self.namespace('eventual'), 2)]

    def contend(self, clients, commands):
        """All clients send the commands 20 times, each at its own pace. Returns the replies to the last command."""
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            replies = sum(pool.map(lambda client: [client.pipeline(commands)[-1] for _ in range(20)], clients), [])
        self.assertEqual(errors_in(replies), {})
        return replies

    @contextlib.contextmanager
    def observing(self, namespace, node, first, last):
        """Fails if a reader sees two keys differ in existence or in their first byte."""
        seen = collections.Counter()

        def observer(client):
            def observe():
                reply = client('MGET', first, last)
                seen[reply if isinstance(reply, Error) else tuple(value and value[:1] for value in reply)] += 1
            return observe

        # In an eventual namespace, only the node that is written to is certain to show each state.
        nodes = {node} if namespace.startswith('eventual') else {node, node % 3 + 1}
        with repeating([observer(self.connect(one, namespace)) for one in nodes]):
            wait_until(lambda: seen, 'the observers read')
            yield
        self.assertEqual([state for state in seen if isinstance(state, Error) or state[0] != state[1]], [])

    def assertError(self, reply, code):
        self.assertTrue(isinstance(reply, Error) and reply.startswith(code), f'expected {code}, got {str(reply)[:200]}')

    def test_contended_transactions_all_commit(self):
        clients = self.spread(CLIENTS, self.namespace('strong'))
        replies = self.contend(clients, transaction(('INCR', 'k'), ('EXPIRE', 'k', 1000)))
        self.assertEqual(sorted(replies), [[number, 1] for number in range(1, len(replies) + 1)])
        self.assertGreater(clients[0]('TTL', 'k'), 0)

    def test_contended_read_modify_write_commands_all_succeed(self):
        clients = self.spread(CLIENTS, self.namespace('strong'))
        with self.subTest('APPEND'):
            lengths = self.contend(clients, [('APPEND', 'log', 'x')])
            self.assertEqual(sorted(lengths), list(range(1, len(lengths) + 1)))
        self.assertEqual(clients[0]('SET', 'k', 'v'), 'OK')
        with self.subTest('GETEX'):
            self.assertEqual(set(self.contend(clients, [('GETEX', 'k', 'EX', 1000)])), {b'v'})
            self.assertGreater(clients[0]('TTL', 'k'), 0)
        with self.subTest('SET XX'):
            self.assertEqual(set(self.contend(clients, [('SET', 'k', 'w', 'XX')])), {'OK'})
            self.assertEqual(clients[0].pipeline([('GET', 'k'), ('TTL', 'k')]), [b'w', -1])

    def test_del_of_2000_keys_is_atomic(self):
        keys = [f'k{number:04}' for number in range(2000)]
        for route, namespace, node in self.routes():
            with self.subTest(route), self.observing(namespace, node, keys[0], keys[-1]):
                client = self.connect(node, namespace)
                for _ in range(5):
                    filled = client.pipeline([('MSET', keys[0], 1, keys[-1], 1), *(('SET', key, 1) for key in keys[1:-1])])
                    self.assertEqual(set(filled), {'OK'})
                    self.assertEqual(client('DEL', *keys), len(keys))

    def test_129_writes_fit_one_command_or_transaction(self):
        rows = {f'k{number}': b'%d' % number for number in range(129)}
        for route, namespace, node in self.routes():
            with self.subTest(route):
                client = self.connect(node, namespace)
                self.assertEqual(client('MSET', *flatten(rows)), 'OK')
                self.assertEqual(client('MGET', *rows), list(rows.values()))
                if route != 'eventual':
                    self.assertEqual(client.pipeline(transaction(*(('INCR', key) for key in rows)))[-1], list(range(1, 130)))

    def test_mget_and_del_of_4096_keys_work(self):
        keys = [f'k{number}' for number in range(4096)]
        for route, namespace, node in self.routes():
            with self.subTest(route):
                client = self.connect(node, namespace)
                self.assertEqual(client('MSET', keys[0], 'first', keys[-1], 'last'), 'OK')
                self.assertEqual(client('MGET', *keys), [b'first', *[None] * 4094, b'last'])
                self.assertEqual(client.pipeline([('DEL', *keys), ('EXISTS', *keys)]), [2, 0])

    def test_10000_keys_and_16_mib_are_atomic(self):
        keys = [f'k{number:05}' for number in range(MAX_KEYS)]
        size, rest = divmod(MAX_BYTES - sum(map(len, keys)), MAX_KEYS)

        def rows(letter):
            return {key: letter * (size + (index < rest)) for index, key in enumerate(keys)}

        for route, namespace, node in self.routes():
            with self.subTest(route), self.observing(namespace, node, keys[0], keys[-1]):
                client = self.connect(node, namespace)
                written = rows(b'a')
                self.assertEqual(client('MSET', *flatten(written)), 'OK')
                if route != 'eventual':
                    written = rows(b'b')
                    replies = client.pipeline(transaction(*(('SET', *row) for row in written.items())))
                    self.assertEqual(errors_in(replies), {})
                    self.assertEqual(len(replies[-1]), MAX_KEYS)
                values = client('MGET', *keys)
                self.assertTrue(values == list(written.values()), values[:1] if isinstance(values, list) else values)
                self.assertEqual(client('DEL', *keys), MAX_KEYS)
                for other in self.spread(3, namespace):
                    wait_until(lambda other=other: other('DBSIZE') == 0, 'every node has applied the DEL')

    def test_too_many_keys_are_refused_and_the_connection_stays(self):
        keys = [f'k{number}' for number in range(TOO_MANY)]
        commands = {'MGET': request('MGET', *keys), 'DEL': request('DEL', *keys), 'MSET': request('MSET', *flatten(dict.fromkeys(keys, 0)))}
        for (route, namespace, node), name in itertools.product(self.routes(), commands):
            with self.subTest(route, command=name):
                client = self.connect(node, namespace)
                self.assertEqual(client('MSET', keys[0], 'first', keys[-1], 'last'), 'OK')
                client.socket.sendall(commands[name] + request('MGET', keys[0], keys[1], keys[-1]))
                self.assertError(client.read(), 'TOOBIG')
                self.assertEqual(client.read(), [b'first', None, b'last'])

    def test_too_many_commands_abort_the_transaction_and_the_connection_stays(self):
        namespace = self.namespace('strong')
        commands = transaction(*(('SET', f'k{number}', 1) for number in range(TOO_MANY)))
        for node in self.leader_and_follower(namespace):
            with self.subTest(node=node):
                client = self.connect(node, namespace)
                *queued, executed = client.pipeline(commands)[1:]
                self.assertEqual(errors_in(queued[:MAX_KEYS]), {})
                self.assertEqual({error.split()[0] for error in errors_in(queued)}, {'TOOBIG'})
                self.assertError(executed, 'EXECABORT')
                self.assertEqual(client('DBSIZE'), 0)
                self.assertEqual(client.pipeline(transaction(('INCR', 'k0'), ('DEL', 'k0')))[-1], [1, 1])

    def test_set_waits_for_a_switch_to_strong(self):
        namespace = self.namespace('strong')
        replies = {}
        numbers = itertools.count()

        def writer(client):
            def write():
                key = f'k{next(numbers)}'
                replies[key] = client('SET', key, 1)
            return write

        admin = self.connect(1, namespace)
        with repeating([writer(client) for client in self.spread(6, namespace)]):
            for mode in ('eventual', 'strong') * 5:
                admin.switch(namespace, mode)
                before = len(replies)
                wait_until(lambda before=before: len(replies) >= before + 30, 'the writers continue')
        self.assertEqual(errors_in(replies.values()), {})
        self.assertEqual(admin.rows().keys(), replies.keys())

    def test_dbsize_at_a_follower_is_as_consistent_as_get(self):
        namespace = self.namespace('strong')
        leader, follower = (self.connect(node, namespace) for node in self.leader_and_follower(namespace))
        missed = collections.Counter()
        for size in range(0, 900, 3):
            self.assertEqual(follower('SET', size, 1), 'OK')
            missed['after its own SET'] += follower('DBSIZE') != size + 1
            missed['in a pipeline'] += follower.pipeline([('SET', size + 1, 1), ('DBSIZE',)]) != ['OK', size + 2]
            self.assertEqual(leader('SET', size + 2, 1), 'OK')
            missed["after another client's SET"] += follower('DBSIZE') != size + 3
        self.assertEqual(+missed, {})

    def test_concurrent_dels_count_each_key_once(self):
        for route, namespace, node in self.routes():
            with self.subTest(route):
                clients = [self.connect(node, namespace) for _ in range(2)]
                sums = collections.Counter()
                for _ in range(100):
                    self.assertEqual(clients[0]('MSET', 'a', 1, 'b', 1), 'OK')
                    for client in clients:
                        client.socket.sendall(request('DEL', 'a', 'b'))
                    sums[sum(client.read() for client in clients)] += 1
                self.assertEqual(sums, {2: 100})

    def test_killing_the_leader_loses_and_repeats_no_transaction(self):
        namespace = self.namespace('strong')
        acknowledged, in_doubt = [], []

        def incrementer(client):
            def increment():
                if client.replies.closed:
                    return time.sleep(0.05)
                try:
                    reply = client.pipeline(transaction(('INCR', 'a'), ('INCR', 'b')))[-1]
                except ConnectionError:
                    client.replies.close()
                    reply = Error('INDOUBT')
                if not isinstance(reply, Error):
                    acknowledged.append(reply)
                elif reply.startswith('INDOUBT'):
                    in_doubt.append(reply)
            return increment

        def wait_for_commits():
            before = len(acknowledged)
            wait_until(lambda: len(acknowledged) >= before + 200, 'transactions commit')

        with repeating([incrementer(client) for client in self.spread(15, namespace)]):
            wait_for_commits()
            leader, _ = self.leader_and_follower(namespace)
            self.cluster.processes[leader].kill()
            self.cluster.processes[leader].wait()
            try:
                wait_for_commits()
            finally:
                self.cluster.start(NODE, leader)
        self.assertEqual([reply for reply in acknowledged if reply[0] != reply[1]], [])
        self.assertEqual(len({reply[0] for reply in acknowledged}), len(acknowledged), 'two transactions got the same number')
        for client in self.spread(3, namespace):
            first, second = map(int, client.retry('MGET', 'a', 'b'))
            self.assertEqual(first, second)
            self.assertIn(first, range(len(acknowledged), len(acknowledged) + len(in_doubt) + 1))


if __name__ == '__main__':
    unittest.main()
