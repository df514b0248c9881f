#!/usr/bin/env python3
"""A rolling upgrade of three nodes under load, with one node rolled back midway. No acknowledged write is lost, transactions
stay atomic, locks exclude each other throughout, and the cluster version rises only after the last node. `tools/dev upgrade` builds
both programs.

usage: upgrade_test.py RELEASED_QUORATE_NODE QUORATE_NODE
"""
import collections
import hashlib
import itertools
import pathlib
import re
import sys
import tempfile
import threading
import time
import unittest

import common
from common import wait_until
from local_cluster import Cluster, Error

OLD, NEW = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 16100
CLUSTER_VERSION = 3
LOCK_MS = 1500
LOCK_TOLERANCE_MS = 250  # cluster time may lag the clocks by this much


class Locker(threading.Thread):
    """Takes a lock with a TTL whenever it can, and never releases it."""

    def __init__(self, cluster, node):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.node = node
        self.grants = []  # when the request was sent, and when the reply came
        self.ends = False

    def run(self):
        while not self.ends:
            try:
                with self.cluster.client(self.node) as client:
                    while not self.ends:
                        sent = time.monotonic()
                        if client('SET', 'lock', self.node, 'NX', 'PX', LOCK_MS) == 'OK':
                            self.grants.append((sent, time.monotonic()))
                        time.sleep(0.02)
            except OSError:
                time.sleep(0.02)


class Failed(Exception):
    """A request was refused, or its outcome is unknown."""


class Transactor(threading.Thread):
    """Runs transactions, read-modify-write commands and multi-key commands at one node, on keys that all transactors share."""
    GROUP = [f'group:{number}' for number in range(20)]
    # What a restart or contention may cause. Any other error fails the test.
    TEMPORARY = ('INDOUBT', 'TRYAGAIN', 'CLUSTERDOWN', 'LOADING', 'BUSY', 'STOPPED')

    def __init__(self, cluster, node):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.node = node
        self.steps = [self.increment, self.transfer, self.append, self.overwrite, self.set_group, self.delete_group, self.audit]
        self.done = collections.Counter()  # by step
        self.sent = collections.defaultdict(dict)  # for each step, the outcome by token: 'applied', 'refused' or 'in doubt'
        self.failure = None
        self.ends = False

    def run(self):
        schedule = zip(itertools.cycle(self.steps), (f'{self.node}.{number},' for number in itertools.count()))
        while not self.ends:
            try:
                with self.cluster.client(self.node) as self.client:
                    while not self.ends:
                        step, token = next(schedule)
                        step(token)
                        self.done[step.__name__] += 1
                        time.sleep(0.005)
            except (OSError, Failed):
                time.sleep(0.02)
            except Exception as error:
                self.failure = error
                raise

    def send(self, *commands, outcomes=None, token=None):
        """Returns the last reply. Records its outcome in `outcomes`; a null reply counts as refused."""
        outcomes = {} if outcomes is None else outcomes
        outcomes[token] = 'in doubt'
        replies = self.client.pipeline(commands)
        errors = [reply for reply in replies if isinstance(reply, Error)]
        assert not errors or errors[0].startswith(self.TEMPORARY), (commands, replies)
        if not any(error.startswith('INDOUBT') for error in errors):
            outcomes[token] = 'refused' if errors or replies[-1] is None else 'applied'
        if errors:
            raise Failed
        return replies[-1]

    def increment(self, token):
        first, second = self.send(('MULTI',), ('INCR', 'first'), ('INCR', 'second'), ('EXEC',), outcomes=self.sent['first'], token=token)
        assert first == second, (first, second)

    def transfer(self, token):
        self.send(('WATCH', 'debit', 'credit'))
        debit, credit = (int(value or 0) for value in self.send(('MGET', 'debit', 'credit')))
        self.send(('MULTI',), ('SET', 'debit', debit - 1), ('SET', 'credit', credit + 1), ('EXEC',),
                  outcomes=self.sent['credit'], token=token)

    def append(self, token):
        self.send(('APPEND', 'log', token), outcomes=self.sent['log'], token=token)

    def overwrite(self, token):
        own = f'own:{self.node}'
        self.send(('SET', own, 'old'))
        assert self.send(('SET', own, token, 'XX')) == 'OK'
        assert self.send(('GETEX', own, 'EX', 3600)) == token.encode()
        assert self.send(('TTL', own)) > 0
        assert self.send(('SET', 'absent', token, 'XX')) is None

    def set_group(self, token):
        self.send(('MSET', *(word for key in self.GROUP for word in (key, token))))

    def delete_group(self, _token):
        deleted = self.send(('DEL', *self.GROUP))
        assert deleted in (0, len(self.GROUP)), deleted

    def audit(self, _token):
        first, second, debit, credit, *group = values = self.send(('MGET', 'first', 'second', 'debit', 'credit', *self.GROUP))
        assert first == second and int(debit or 0) == -int(credit or 0) and len(set(group)) == 1, values

    def wait_for_each_step(self):
        before = self.done.copy()
        wait_until(lambda: self.failure or all(self.done[step.__name__] >= before[step.__name__] + 5 for step in self.steps),
                   f'every kind of command succeeds at node {self.node}')
        assert self.failure is None, self.failure


class UpgradeTest(unittest.TestCase):
    def setUp(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        # A restarted node is behind by more than the log keeps, so snapshots cross between the versions too.
        self.cluster = cluster = self.enterContext(Cluster(directory, PORT, snapshot_every=50, log_keep=10))
        cluster.create(OLD)
        self.programs = dict.fromkeys(cluster.ids, OLD)
        with cluster.client(1) as client:
            client.retry('NS.CREATE', 'carts', 'eventual')
            client.retry('SET', 'long lock', 'first', 'EX', 3600)
            self.version = client.retry('KV.PUT', 'once', 'first', 'REQID', 'upgrade:1')
        places = [cluster.place(node) for node in cluster.ids]
        self.writers = [common.Writer(f'{namespace}:{first}', places[first:] + places[:first], namespace)
                        for namespace in ('default', 'carts') for first in range(3)]
        self.lockers = [Locker(cluster, node) for node in cluster.ids]
        self.transactors = [Transactor(cluster, node) for node in cluster.ids]
        self.threads = self.writers + self.lockers + self.transactors
        for thread in self.threads:
            thread.start()
        self.addCleanup(common.end, self.threads)

    def cluster_version(self, node):
        with self.cluster.client(node) as client:
            return int(re.search(rb'^cluster_version:(\d+)', client.retry('INFO'), re.MULTILINE)[1])

    def grants(self):
        return sorted(grant for locker in self.lockers for grant in locker.grants)

    def restart(self, node, program):
        print(f'node {node}: {"released" if program == OLD else "current"} program', flush=True)
        self.cluster.stop(node)
        common.wait_for_progress(self.writers)
        self.cluster.start(program, node)
        self.programs[node] = program
        self.serves(node)

    def serves(self, node):
        """The node leads, and the cluster takes writes, expires locks and keeps what it had."""
        with self.cluster.client(node) as client:
            def leads():
                client('CLUSTER.TRANSFER', 'default', node)
                return client.fields('NS.INFO', 'default')['leader'] == node

            wait_until(leads, f'node {node} leads')
            self.assertIsNone(client.retry('SET', 'long lock', 'second', 'NX', 'EX', 1))
            self.assertEqual(client.retry('KV.PUT', 'once', 'second', 'REQID', 'upgrade:1'), self.version)
            self.assertEqual(client.retry('MGET', 'long lock', 'once'), [b'first', b'first'])
        before = len(self.grants())
        common.wait_for_progress(self.writers)
        wait_until(lambda: len(self.grants()) >= before + 2, 'the lock expires and is taken again')
        for transactor in self.transactors:
            transactor.wait_for_each_step()

    def large_mset(self, node):
        """The reply to an MSET that is too large for the released program."""
        with self.cluster.client(node) as client:
            return client('MSET', *(word for number in range(129) for word in (f'large:{number}', node)))

    def check_transactions(self):
        self.assertEqual([transactor.failure for transactor in self.transactors], [None] * 3)

        def tokens(key, *outcomes):
            return {token for one in self.transactors for token, outcome in one.sent[key].items() if outcome in outcomes}

        with self.cluster.client(1) as client:
            for key in ('first', 'credit'):
                least, most = len(tokens(key, 'applied')), len(tokens(key, 'applied', 'in doubt'))
                self.assertIn(int(client.retry('GET', key)), range(least, most + 1), key)
            log = re.findall('.*?,', client.retry('GET', 'log').decode())
        self.assertEqual(len(set(log)), len(log), 'an APPEND was applied twice')
        self.assertEqual(tokens('log', 'applied') - set(log), set(), 'acknowledged APPENDs are lost')
        self.assertEqual(set(log) - tokens('log', 'applied', 'in doubt'), set(), 'refused APPENDs were applied')
        print(f'{sum(one.done.total() for one in self.transactors)} transactions and multi-key or conditional commands checked')

    def stored(self, node):
        """The log is compared by what it holds: any program that opens it writes to its segment files."""
        checked = self.cluster.run(NEW, 'check', f'node{node}')
        self.assertEqual(checked.returncode, 0, checked.stderr)
        files = [path for path in self.cluster.data(node).rglob('*') if path.is_file() and path.parent.name != 'log']
        return checked.stdout, {path: hashlib.sha256(path.read_bytes()).digest() for path in files}

    def old_program_refuses(self, node):
        self.cluster.stop(node)
        before = self.stored(node)
        refused = self.cluster.run(OLD, 'run', *self.cluster.arguments(node))
        print('the released program says:', refused.stderr.strip())
        self.assertEqual(refused.returncode, 78, refused.stderr)
        self.assertIn('node.failed', refused.stderr)
        self.assertEqual(self.stored(node), before)
        self.cluster.start(NEW, node)
        self.serves(node)

    def test_rolling_upgrade(self):
        self.serves(1)
        for node, program in ((1, NEW), (2, NEW), (1, OLD), (1, NEW)):
            self.restart(node, program)
            self.assertEqual({self.cluster_version(one) for one in self.cluster.ids if self.programs[one] == NEW}, {1})
            self.assertEqual({self.large_mset(one).split()[0] for one in self.cluster.ids}, {'TOOBIG'})
        self.restart(3, NEW)
        wait_until(lambda: all(self.cluster_version(node) == CLUSTER_VERSION for node in self.cluster.ids), 'the cluster version rises', 30)
        self.assertEqual({self.large_mset(node) for node in self.cluster.ids}, {'OK'})
        for node in self.cluster.ids:
            self.old_program_refuses(node)
        common.end(self.threads)

        self.check_transactions()
        for writer, node in itertools.product(self.writers, self.cluster.ids):
            with self.cluster.client(node, writer.namespace) as client:
                wait_until(lambda: writer.written().items() <= client.rows().items(), f'node {node} has all writes of {writer.name}')
        for one, other in itertools.combinations(self.grants(), 2):
            longest_gap = max(other[1] - one[0], one[1] - other[0])
            self.assertGreaterEqual(longest_gap * 1000, LOCK_MS - LOCK_TOLERANCE_MS, 'two clients held the lock at once')
        for node in self.cluster.ids:
            self.cluster.stop(node)
            self.assertEqual(self.cluster.run(NEW, 'check', f'node{node}').returncode, 0)
        print(f'{sum(writer.acknowledged for writer in self.writers)} acknowledged writes and {len(self.grants())} locks checked')


class RollbackTest(unittest.TestCase):
    def test_rollback_after_the_last_node_is_upgraded(self):
        """docs/operate/upgrades.md, "Rolling back": only node 1 has max_cluster_version, and only while it runs the new program."""
        cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT))
        cluster.create(OLD)
        settings, written = cluster.settings, {}
        for step, (program, node) in enumerate(itertools.product((NEW, OLD), cluster.ids)):
            cluster.stop(node)
            cluster.settings = {**settings, 'max_cluster_version': 1} if (program, node) == (NEW, 1) else settings
            cluster.start(program, node)
            with cluster.client(node) as client:
                client.retry('SET', step, node)
                written[str(step)] = str(node)
                self.assertEqual(client.rows(), written)
                if (program, node) == (NEW, 3):
                    time.sleep(5)  # without the setting, the version would rise in this time
                    self.assertIn(b'cluster_version:1', client('INFO'))


if __name__ == '__main__':
    unittest.main()
