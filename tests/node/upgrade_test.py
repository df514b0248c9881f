#!/usr/bin/python3
"""Rolling upgrades and rollbacks under load. No acknowledged write is lost, transactions stay atomic, locks exclude each other
throughout, and the cluster version rises only after the last node; if it does not rise, every node goes back at the end.
With a release that is too old for a rolling upgrade, it tests an operator who tries one anyway. `tools/dev upgrade` builds the programs.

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
import features
import late_outage
import old_copy
from admin_api import move_leader
from common import max_cluster_version, wait_until
from grpc_client import GrpcCluster
from grpc_main import main
from local_cluster import Cluster, Error
from namespace_state import ETCD_NAMESPACE, cluster_version, wait_for_cluster_version
from upgrade_load import TEMPORARY, Failed, FeatureLoad

OLD, NEW = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 16100
OLD_VERSION, NEW_VERSION = max_cluster_version(OLD), max_cluster_version(NEW)
CAN_LINK = OLD_VERSION >= 7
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


class Transactor(threading.Thread):
    """Runs transactions, read-modify-write commands and multi-key commands at one node, on keys that all transactors share."""
    GROUP = [f'group:{number}' for number in range(20)]

    def __init__(self, cluster, node, has_all_features):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.node = node
        self.steps = [self.increment, self.transfer, self.append, self.overwrite, self.set_group, self.delete_group, self.audit]
        if has_all_features:
            self.steps += [self.increment_by_script, self.append_by_script, self.share_entry, self.increment_fields, self.add_member]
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
        assert not errors or errors[0].startswith(TEMPORARY), (commands, replies)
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

    def increment_by_script(self, token):
        script = "return {redis.call('INCR', KEYS[1]), redis.call('INCR', KEYS[2])}"
        first, second = self.send(('EVAL', script, 2, 'first', 'second'), outcomes=self.sent['first'], token=token)
        assert first == second, (first, second)

    def append_by_script(self, token):
        script = "return redis.call('SET', KEYS[1], (redis.call('GET', KEYS[1]) or '') .. ARGV[1])"
        self.send(('EVAL', script, 1, 'log', token), outcomes=self.sent['log'], token=token)

    def overwrite(self, token):
        own = f'own:{self.node}'
        self.send(('SET', own, 'old'))
        assert self.send(('SET', own, token, 'XX')) == 'OK'
        assert self.send(('GETEX', own, 'EX', 3600)) == token.encode()
        assert self.send(('TTL', own)) > 0
        assert self.send(('SET', 'absent', token, 'XX')) is None

    def share_entry(self, token):
        """Dependent commands, which share a log entry."""
        own = f'shared:{token}'
        assert self.send(('KV.PUT', own, 'old'), ('GET', own), ('KV.PUT', own, 1), ('INCR', own), ('GETDEL', own)) == b'2'

    def increment_fields(self, token):
        first, second = self.send(('MULTI',), ('HINCRBY', 'hash', 'first', 1), ('HINCRBY', 'hash', 'second', 1), ('EXEC',),
                                  outcomes=self.sent['hash'], token=token)
        assert first == second, (first, second)

    def add_member(self, token):
        assert self.send(('SADD', 'set', token), outcomes=self.sent['set'], token=token) == 1
        assert self.send(('SISMEMBER', 'set', token)) == 1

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


class LoadCase(unittest.TestCase):
    def plan(self, **settings):
        # A restarted node is behind by more than the log keeps, so snapshots cross between the releases too.
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(GrpcCluster(directory, PORT, etcd_namespace=ETCD_NAMESPACE, snapshot_every=50, log_keep=10,
                                                     **settings))
        self.cluster.init(OLD)
        return self.cluster

    def start_load(self, has_all_features=False):
        cluster = self.cluster
        late_outage.send(cluster, 1, None, 'NS.CREATE carts eventual', 'NS.CREATE switching eventual')
        places = [cluster.place(node) for node in cluster.ids]
        self.writers = [common.Writer(f'{namespace}:{first}', places[first:] + places[:first], namespace)
                        for namespace in ('default', 'carts', 'switching') for first in range(3)]
        self.lockers = [Locker(cluster, node) for node in cluster.ids]
        self.transactors = [Transactor(cluster, node, has_all_features) for node in cluster.ids]
        self.features = FeatureLoad(self, cluster) if has_all_features else None
        self.threads = self.writers + self.lockers + self.transactors + (self.features.workers if self.features else [])
        for thread in self.threads:
            thread.start()
        self.addCleanup(common.end, self.threads)

    def grants(self):
        return sorted(grant for locker in self.lockers for grant in locker.grants)

    def wait_for_load(self):
        """Until each client has succeeded again, if its node runs."""
        before = len(self.grants())
        common.wait_for_progress(self.writers)
        wait_until(lambda: len(self.grants()) >= before + 2, 'the lock expires and is taken again')
        for transactor in self.transactors:
            if transactor.node in self.cluster.processes:
                transactor.wait_for_each_step()

    def write_at(self, node, namespace):
        writer = common.Writer(f'writer{len(self.writers)}', [self.cluster.place(node)], namespace)
        self.writers.append(writer)
        self.threads.append(writer)
        writer.start()
        common.wait_for_progress([writer])

    def check_transactions(self):
        self.assertEqual([transactor.failure for transactor in self.transactors], [None] * 3)

        def tokens(key, *outcomes):
            return {token for one in self.transactors for token, outcome in one.sent[key].items() if outcome in outcomes}

        with self.cluster.client(1) as client:
            counters = {key: client.retry('GET', key) for key in ('first', 'credit')}
            lists = {'log': re.findall('.*?,', client.retry('GET', 'log').decode())}
            if self.features:
                counters['hash'] = client.retry('HGET', 'hash', 'first')
                lists['set'] = [member.decode() for member in client.retry('SMEMBERS', 'set')]
        for key, count in counters.items():
            least, most = len(tokens(key, 'applied')), len(tokens(key, 'applied', 'in doubt'))
            self.assertIn(int(count), range(least, most + 1), key)
        for key, items in lists.items():
            self.assertEqual(len(set(items)), len(items), f'a write of {key} was applied twice')
            self.assertEqual(tokens(key, 'applied') - set(items), set(), f'acknowledged writes of {key} are lost')
            self.assertEqual(set(items) - tokens(key, 'applied', 'in doubt'), set(), f'refused writes of {key} were applied')
        print(f'{sum(one.done.total() for one in self.transactors)} transactions and multi-key or conditional commands checked')

    def check_results(self):
        """Ends the load, and stops the nodes."""
        common.end(self.threads)
        self.check_transactions()
        if self.features:
            self.features.check_results()
        for writer, node in itertools.product(self.writers, self.cluster.processes):
            with self.cluster.client(node, writer.namespace) as client:
                wait_until(lambda: writer.written().items() <= client.rows().items(), f'node {node} has all writes of {writer.name}')
        for one, other in itertools.combinations(self.grants(), 2):
            longest_gap = max(other[1] - one[0], one[1] - other[0])
            self.assertGreaterEqual(longest_gap * 1000, LOCK_MS - LOCK_TOLERANCE_MS, 'two clients held the lock at once')
        for node in list(self.cluster.processes):
            self.cluster.stop(node)
            self.assertEqual(self.cluster.run(NEW, 'check', f'node{node}').returncode, 0)
            for event in ('namespace.mismatch', 'namespace.diverged', 'node.copied', 'node.old_disk', 'node.contradicted'):
                self.assertEqual(self.cluster.events(node, event), [])
        print(f'{sum(writer.acknowledged for writer in self.writers)} acknowledged writes and {len(self.grants())} locks checked')


@unittest.skipUnless(CAN_LINK, 'the release is too old')
class UpgradeTest(LoadCase):
    def setUp(self):
        cluster = self.plan()
        cluster.start(OLD, *cluster.ids)
        wait_for_cluster_version(cluster, OLD_VERSION)
        with cluster.client(1) as client:
            client.retry('SET', 'long lock', 'first', 'EX', 3600)
            self.version = client.retry('KV.PUT', 'once', 'first', 'REQID', 'upgrade:1')
        self.modes = itertools.cycle(('strong', 'eventual'))
        self.start_load(has_all_features=True)

    def restart(self, node, program, is_killed=False):
        """After a kill, `program` replays the logs that the other one has written."""
        print(f'node {node}: {"released" if program is OLD else "current"} program{", after a kill" if is_killed else ""}', flush=True)
        other_node = node % 3 + 1
        with self.cluster.client(other_node) as client:
            client.switch('switching', 'eventual')
        common.wait_for_progress(self.writers)
        if is_killed:
            self.cluster.kill(node)
        else:
            self.cluster.stop(node)
        with self.cluster.client(other_node) as client:
            wait_until(lambda: client('NS.MODE', 'switching', 'strong', 'WITHOUT', node) == 'OK', f'the switch leaves out node {node}')
        common.wait_for_progress(self.writers)
        self.cluster.start(program, node)
        self.serves(node)

    def serves(self, node):
        """The node leads, and the cluster takes writes, switches modes, expires locks and keeps what it had."""
        with self.cluster.client(node) as client:
            def leads(name):
                client('CLUSTER.TRANSFER', name, node)
                return client.fields('NS.INFO', name)['leader'] == node

            def has_switched(mode):
                client('NS.MODE', 'switching', mode)
                status = client.fields('NS.INFO', 'switching')
                return (status['mode'], status['phase']) == (mode, 'steady')

            for name in ('default', 'switching', ETCD_NAMESPACE):
                wait_until(lambda: leads(name), f'node {node} leads {name}')
            mode = next(self.modes)
            wait_until(lambda: has_switched(mode), f'the namespace is {mode}')
            self.assertIsNone(client.retry('SET', 'long lock', 'second', 'NX', 'EX', 1))
            self.assertEqual(client.retry('KV.PUT', 'once', 'second', 'REQID', 'upgrade:1'), self.version)
            self.assertEqual(client.retry('MGET', 'long lock', 'once'), [b'first', b'first'])
        self.wait_for_load()
        self.features.check_through(node)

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
        for node, program, is_killed in ((1, NEW, False), (2, NEW, True), (1, OLD, False), (2, OLD, True), (2, NEW, False), (1, NEW, True)):
            self.restart(node, program, is_killed)
            wait_for_cluster_version(self.cluster, OLD_VERSION)
        self.restart(3, NEW)
        wait_for_cluster_version(self.cluster, NEW_VERSION)
        for node in self.cluster.ids:
            if NEW_VERSION > OLD_VERSION:
                self.old_program_refuses(node)
            else:
                self.restart(node, OLD)
        self.check_results()

    def join(self, node, program, restarted_program):
        """Node 2 is killed during the change, and returns with `restarted_program`."""
        cluster = self.cluster
        members = cluster.settings['members'] = {one: f'127.0.0.1:{PORT + 10 + one}' for one in (*cluster.processes, node)}
        cluster.run(program, 'join', *cluster.arguments(node)).check_returncode()
        cluster.start(program, node)
        late_outage.send(cluster, 1, None, f'CLUSTER.ADD {node} {members[node]}')
        cluster.kill(2)
        cluster.start(restarted_program, 2)
        self.serves(node)
        wait_for_cluster_version(cluster, OLD_VERSION)

    def test_members_of_both_releases_join(self):
        self.restart(1, NEW)
        self.join(4, OLD, NEW)  # while the current program leads
        self.serves(3)
        self.join(5, NEW, OLD)  # while the release leads
        for node in (2, 3):
            self.restart(node, NEW)
        wait_for_cluster_version(self.cluster, OLD_VERSION)
        self.restart(4, NEW)
        wait_for_cluster_version(self.cluster, NEW_VERSION)
        self.check_results()


@unittest.skipUnless(OLD_VERSION == 7, 'only release 0.6.0 links with this one while its cluster is below version 7')
class LowVersionTest(LoadCase):
    def upgrade(self, node):
        """The cluster serves under a leader of either release."""
        cluster = self.cluster
        cluster.kill(node)
        cluster.start(NEW, node)
        for leader in sorted(cluster.processes):
            for name in ('default', 'carts'):
                move_leader(cluster, name, leader)
            self.wait_for_load()

    def finish(self):
        wait_for_cluster_version(self.cluster, NEW_VERSION)
        features.use(self.cluster)
        self.check_results()

    def test_a_founder_has_never_run(self):
        cluster = self.plan(allow_faults=True)
        cluster.start(OLD, 1, 2)
        self.start_load()
        self.wait_for_load()
        self.assertEqual(cluster_version(cluster, 1), 1)
        self.upgrade(1)
        self.upgrade(2)
        cluster.start(OLD, 3)
        self.wait_for_load()
        wait_for_cluster_version(cluster, OLD_VERSION)
        self.upgrade(3)
        self.finish()

    def upgrade_held_nodes(self, version):
        """Each node loses the setting when it is upgraded."""
        cluster = self.plan(allow_faults=True)
        cluster.start(OLD, *cluster.ids, max_cluster_version=version)
        wait_for_cluster_version(cluster, version)
        self.start_load()
        self.wait_for_load()
        for node in cluster.ids:
            self.upgrade(node)
        self.finish()

    def test_the_setting_holds_version_2(self):
        self.upgrade_held_nodes(2)

    def test_the_setting_holds_version_6(self):
        self.upgrade_held_nodes(6)

    def test_one_upgraded_node_raises_the_version_and_can_go_back(self):
        cluster = self.plan()
        cluster.start(OLD, *cluster.ids, max_cluster_version=6)
        wait_for_cluster_version(cluster, 6)
        self.start_load()
        self.write_at(1, 'carts')
        cluster.stop(1)
        cluster.start(NEW, 1, max_cluster_version=7)
        wait_for_cluster_version(cluster, 7)
        self.write_at(1, 'carts')
        time.sleep(8)  # until the log that the node wrote at version 6 is sealed
        cluster.stop(1)
        cluster.start(OLD, 1)
        self.write_at(1, 'carts')
        self.wait_for_load()
        self.check_results()


@unittest.skipIf(CAN_LINK, 'a rolling upgrade from this release is no mistake')
class MistakenUpgradeTest(LoadCase):
    def test_it_is_a_partition_until_the_last_node_is_upgraded(self):
        cluster = self.plan(allow_faults=True)
        cluster.start(OLD, *cluster.ids)
        wait_for_cluster_version(cluster, OLD_VERSION)
        self.start_load()
        self.wait_for_load()
        for node, majority in ((1, (2, 3)), (2, (1, 2))):
            cluster.stop(node)
            earlier = len(cluster.events(node))
            cluster.start(NEW, node)
            wait_until(lambda: any('stop all nodes' in event.get('why', '') for event in cluster.events(node)[earlier:]),
                       f'node {node} logs the remedy')
            for one in cluster.ids:  # both sides accept eventual writes
                self.write_at(one, 'carts')
            for one in majority:
                self.write_at(one, 'default')
                self.transactors[one - 1].wait_for_each_step()
            linked = {event['peer'] for event in cluster.events(node)[earlier:] if event['event'] == 'peer.up'}
            self.assertEqual(linked, set(range(1, node)))
        cluster.kill(3)
        cluster.start(NEW, 3)
        wait_for_cluster_version(cluster, NEW_VERSION)
        self.wait_for_load()
        features.use(cluster)
        self.check_results()


@unittest.skipUnless(CAN_LINK, 'the release is too old')
class LateWritesTest(unittest.TestCase):
    def test_late_writes_cross_between_the_programs(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        cluster = self.enterContext(Cluster(directory, PORT, allow_faults=True, balance_leaders=False))
        cluster.create(OLD)
        wait_for_cluster_version(cluster, OLD_VERSION)
        late_outage.send(cluster, 1, None, 'NS.CREATE carts eventual', 'NS.CREATE sessions eventual')
        tags = []
        # One node is killed during each outage, and returns with the given program. The leader then decides the late writes.
        for tag, absentee, leader, killed, program in (('old_to_new', 3, 1, 1, NEW), ('new_to_old', 1, 2, 2, OLD),
                                                       ('rolled_back', 1, 2, 1, OLD), ('upgraded', 1, 2, 1, NEW),
                                                       ('new_to_new', 1, 2, 2, NEW), ('last_node', 3, 1, 3, NEW)):
            tags.append(tag)
            late_outage.begin(cluster, absentee, tag)
            cluster.kill(killed)
            if killed != absentee:
                cluster.start(program, killed)
            for name in late_outage.NAMES:
                move_leader(cluster, name, leader)
            if killed == absentee:
                cluster.start(program, killed)
            late_outage.heal(cluster, absentee)
            late_outage.wait_until_decided(cluster, tags)
            for node, name in itertools.product(cluster.ids, late_outage.NAMES):
                with cluster.client(node, name) as client:
                    self.assertEqual(client.rows(), late_outage.decided_rows(tags), (tag, node, name))
        wait_for_cluster_version(cluster, NEW_VERSION)
        for node in cluster.ids:
            cluster.stop(node)
            self.assertEqual(cluster.run(NEW, 'check', f'node{node}').returncode, 0)
            for event in ('namespace.mismatch', 'namespace.diverged', 'storage.damaged'):
                self.assertEqual(cluster.events(node, event), [])

    def test_refreshes_and_compacted_logs_cross_between_the_programs(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        cluster = self.enterContext(Cluster(directory, PORT, allow_faults=True, balance_leaders=False))
        cluster.create(OLD)
        wait_for_cluster_version(cluster, OLD_VERSION)
        tags = []
        # The absentee returns with the current program. The leader runs first the release, and then the current program.
        for tag, absentee, leader in (('old_leader', 3, 1), ('new_leader', 1, 3)):
            tags.append(tag)
            late_outage.begin_refreshes(cluster, absentee, tag)
            cluster.kill(absentee)
            move_leader(cluster, 'default', leader)
            cluster.start(NEW, absentee)
            late_outage.wait_until_refreshed(cluster, tags)


@unittest.skipUnless(CAN_LINK, 'the release is too old')
class OldDiskTest(unittest.TestCase):
    def recover(self, restored_program, peer_program):
        """Node 3 returns from a copy that the release has written, while only node 1 has the last writes."""
        cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT))
        cluster.create(OLD)
        wait_for_cluster_version(cluster, OLD_VERSION)
        late_outage.send(cluster, 1, None, 'NS.CREATE carts eventual')
        late_outage.send(cluster, 3, 'carts', 'KV.PUT copied value W all')
        old_copy.save(cluster, OLD)
        cluster.stop(2)
        late_outage.send(cluster, 3, 'default', 'SET forgotten value')
        late_outage.send(cluster, 3, 'carts', 'KV.PUT forgotten value W quorum')
        cluster.kill()
        old_copy.restore(cluster)
        cluster.start(restored_program, 3)
        late_outage.send(cluster, 3, 'carts', 'SET alone value')
        cluster.start(peer_program, 2)
        old_copy.wait_for_pause(cluster)
        cluster.start(peer_program, 1)
        for name, keys in (('default', ['forgotten']), ('carts', ['copied', 'forgotten', 'alone'])):
            for node in cluster.ids:
                with cluster.client(node, name) as client:
                    wait_until(lambda: client.rows() == dict.fromkeys(keys, 'value'), f'node {node} has all keys of {name}')

    def test_an_upgraded_node_recovers_from_the_release(self):
        self.recover(NEW, OLD)

    def test_the_release_recovers_from_upgraded_nodes(self):
        self.recover(OLD, NEW)


@unittest.skipUnless(CAN_LINK, 'the release is too old')
class TokenTest(unittest.TestCase):
    def test_tokens_stay_valid_across_an_upgrade_and_later_boots(self):
        cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT))
        cluster.create(OLD)
        wait_for_cluster_version(cluster, OLD_VERSION)
        with cluster.client(1) as client:
            client.retry('NS.CREATE', 'carts', 'eventual')
        tokens = {}

        def write_and_read(stage):
            for node in cluster.ids:
                with cluster.client(node, 'carts') as client:
                    client.retry('SET', f'{stage}:{node}', stage)
                    tokens[f'{stage}:{node}', stage] = client.retry('KV.GET', f'{stage}:{node}', 'META')[-1]
            for node in cluster.ids:
                with cluster.client(node, 'carts') as client:
                    for (key, value), token in tokens.items():
                        self.assertEqual(client.retry('KV.GET', key, 'ATLEAST', token), value.encode())

        write_and_read('released')
        for boot in range(2):  # the release seals logs too
            cluster.stop(3)
            cluster.start(OLD, 3)
            write_and_read(f'released{boot}')
        for boot in range(3):  # the later ones seal the release's logs
            for node in cluster.ids:
                cluster.stop(node)
                cluster.start(NEW, node)
                write_and_read(f'boot{boot}of{node}')
            wait_for_cluster_version(cluster, NEW_VERSION)


@unittest.skipUnless(CAN_LINK, 'the release is too old')
class RetryTest(unittest.TestCase):
    def test_a_request_id_gets_its_first_reply_across_an_upgrade(self):
        """Each stage adds writes, then retries all earlier ones at every node."""
        cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT))
        cluster.create(OLD)
        wait_for_cluster_version(cluster, OLD_VERSION)
        first_replies = {}

        def write_and_retry(stage):
            for node in cluster.ids:
                key = f'{stage}:{node}'
                with cluster.client(node) as client:
                    def put(value, *condition):
                        words = ('KV.PUT', key, value, *condition, 'REQID', f'{key}:{value}:1')
                        first_replies[words] = client.retry(*words)
                        return first_replies[words]

                    self.assertTrue(put('created', 'IFREV', 0))
                    self.assertIsNone(put('refused', 'IFREV', 0))
                    self.assertTrue(put('replaced', 'IFREV', put('plain')))
            for node in cluster.ids:
                with cluster.client(node) as client:
                    self.assertEqual({words: client.retry(*words) for words in first_replies}, first_replies)
                    self.assertEqual(set(client.rows().values()), {'replaced'})

        write_and_retry(0)
        for node in cluster.ids:
            cluster.stop(node)
            cluster.start(NEW, node)
            wait_for_cluster_version(cluster, NEW_VERSION if node == cluster.ids[-1] else OLD_VERSION)
            write_and_retry(node)


@unittest.skipUnless(CAN_LINK, 'the release is too old')
class RollbackTest(unittest.TestCase):
    def test_rollback_after_the_last_node_is_upgraded(self):
        """docs/operate/upgrades.md, "Rolling back": only node 1 has max_cluster_version, and only while it runs the new program."""
        cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT))
        cluster.create(OLD)
        wait_for_cluster_version(cluster, OLD_VERSION)
        written = {}
        for step, (program, node) in enumerate(itertools.product((NEW, OLD), cluster.ids)):
            cluster.stop(node)
            cluster.start(program, node, **{'max_cluster_version': OLD_VERSION} if (program, node) == (NEW, 1) else {})
            with cluster.client(node) as client:
                client.retry('SET', step, node)
                written[str(step)] = str(node)
                self.assertEqual(client.rows(), written)
                if program is NEW and node == 3:
                    time.sleep(5)  # without the setting, the version would rise in this time
                    self.assertEqual(cluster_version(cluster, node), OLD_VERSION)
        for node, event in itertools.product(cluster.ids, ('node.copied', 'node.old_disk')):
            self.assertEqual(cluster.events(node, event), [])


if __name__ == '__main__':
    main()
