"""Part of the load of upgrade_test.py: TTL refreshes, a history, watches, leases and shared caches."""
import itertools
import threading
import time

import grpc

import namespace_state as state
from common import wait_until
from grpc_client import Stub, enum_name, failure
from local_cluster import Error
from namespace_state import ETCD_NAMESPACE, retry

# What a restart or contention may cause. Any other error fails the test.
TEMPORARY = ('INDOUBT', 'TRYAGAIN', 'CLUSTERDOWN', 'LOADING', 'BUSY', 'STOPPED')
YEAR_2200_MS = 7_258_118_400_000
LEASE_MS = 600
LONG_LEASE, LONG_LEASE_S = 7, 86400
CALL_TIMEOUT_S = 10


class Failed(Exception):
    """A request was refused, or its outcome is unknown."""


def send(client, *words):
    reply = client(*words)
    if isinstance(reply, Error):
        assert reply.startswith(TEMPORARY), (words, reply)
        raise Failed
    return reply


def is_temporary(error):
    return error.code() in state.TEMPORARY_CODES or (error.code() == grpc.StatusCode.UNKNOWN and error.details().startswith('INDOUBT'))


class Worker(threading.Thread):
    """Repeats `step(number, node, other_node)`, each time at the next node. A step may fail temporarily."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.completed = dict.fromkeys(cluster.ids, 0)
        self.failure = None
        self.ends = False

    def run(self):
        pairs = itertools.cycle(itertools.permutations(self.cluster.ids, 2))
        for number, (node, other_node) in enumerate(pairs):
            if self.ends:
                return
            try:
                self.step(number, node, other_node)
                self.completed[node] += 1
            except Exception as error:
                if not (isinstance(error, (OSError, Failed)) or isinstance(error, grpc.RpcError) and is_temporary(error)):
                    self.failure = error
                    raise
            time.sleep(0.01)

    def step(self, number, node, other_node):
        raise NotImplementedError

    def poll(self, holds):
        while not holds():
            if self.ends:
                raise Failed
            time.sleep(0.02)


class Refresher(Worker):
    """Writes a key of an eventual namespace at one node, and changes its expiry time at another."""

    def __init__(self, cluster):
        super().__init__(cluster)
        self.expiry_ms = {}  # after each acknowledged refresh, as PEXPIRETIME returns it

    def step(self, number, node, other_node):
        key, time_ms = f'refreshed:{number}', YEAR_2200_MS + number
        refreshes = ((('PEXPIREAT', key, time_ms), time_ms), (('PERSIST', key), -1), (('GETEX', key, 'PXAT', time_ms), time_ms),
                     (('GETEX', key, 'PERSIST'), -1), (('PEXPIREAT', key, 1), -2))
        command, expiry_ms = refreshes[number % len(refreshes)]
        with self.cluster.client(other_node) as writer, self.cluster.client(node) as client:
            for connection in (writer, client):
                if connection('NS.USE', 'carts') != 'OK':  # the node has not replayed the catalogue yet
                    raise Failed
            send(writer, 'SET', key, number, 'EX', 86400)
            self.poll(lambda: send(writer, 'PING') and send(client, 'EXISTS', key))
            assert send(client, *command) in (1, str(number).encode()), command
        self.expiry_ms[key] = expiry_ms


class Historian(Worker):
    """Writes through the etcd API, and reads the previous write at its revision on another node."""

    def __init__(self, cluster):
        super().__init__(cluster)
        self.written = {}  # revision: key and value

    def step(self, number, node, other_node):
        key, value = f'history:{number % 5}', str(number)
        with self.cluster.api(node) as api, self.cluster.api(other_node) as other:
            previous = max(self.written, default=None)
            response = api.etcd.Txn(success=[{'request_put': {'key': key.encode(), 'value': value.encode()}}], timeout=CALL_TIMEOUT_S)
            assert response.header.revision > (previous or 0), (response, previous)
            self.written[response.header.revision] = (key, value)
            if previous:
                key, value = self.written[previous]
                row, = other.etcd.Range(key=key.encode(), revision=previous, timeout=CALL_TIMEOUT_S).kvs
                assert (row.value.decode(), row.mod_revision) == (value, previous), (row, value, previous)


class Leaser(Worker):
    """Attaches a key to a new lease and renews that at another node. Then it revokes the lease, or waits until it expires."""

    def __init__(self, cluster):
        super().__init__(cluster)
        self.expired = 0

    def step(self, number, node, other_node):
        def call(method, **fields):
            return method(namespace=ETCD_NAMESPACE, timeout=CALL_TIMEOUT_S, **fields)

        def is_absent():
            return not call(other.kv.Get, key=key).HasField('kv')

        key = f'leased:{number}'.encode()
        with self.cluster.api(node) as api, self.cluster.api(other_node) as other:
            renewed = time.monotonic()
            lease = call(api.kv.GrantLease, ttl_ms=LEASE_MS).id
            try:
                assert call(api.kv.Put, key=key, value=b'value', lease=lease, if_version={}).written, key
                time.sleep(LEASE_MS / 4000)
                sent = time.monotonic()
                call(other.kv.RenewLease, id=lease)
                renewed = sent
                if number % 2 == 0:
                    assert call(api.kv.RevokeLease, id=lease).deleted_keys == 1 and is_absent(), key
                    return
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.NOT_FOUND:
                    raise
            self.poll(is_absent)
            assert (time.monotonic() - renewed) * 1000 >= LEASE_MS, f'the lease of {key} has expired early'
            self.expired += 1


class Watcher(Worker):
    """Follows the history. After a few responses it resumes at the next node."""

    def __init__(self, cluster, revision):
        super().__init__(cluster)
        self.first = revision + 1
        self.revision = revision
        self.last = float('inf')  # a step ends at this revision
        self.events = []  # revision, key, and the value or None

    def step(self, _number, node, _other_node):
        with self.cluster.api(node) as api:
            stream = self.open(api)
            for response in itertools.islice(stream, 6):
                self.check(response)
                for event in response.events:
                    value = event.kv.value.decode() if enum_name(event, 'type') == 'PUT' else None
                    self.events.append((event.kv.mod_revision, event.kv.key.decode(), value))
                if response.events:
                    self.revision = self.events[-1][0]
                if self.ends or self.revision >= self.last:
                    break
            stream.cancel()


class TokenWatcher(Watcher):
    """Resumes with the token that another node, which may run the other program, has issued."""
    token = None

    def open(self, api):
        start = {'resume_token': self.token} if self.token else {'revision': self.first}
        return api.kv.Watch(namespace=ETCD_NAMESPACE, timeout=CALL_TIMEOUT_S, **start)

    def check(self, response):
        assert enum_name(response, 'kind') != 'RESET', f'the watch cannot resume after revision {self.revision}'
        self.token = response.resume_token


class EtcdWatcher(Watcher):
    def open(self, api):
        request = {**state.ALL_KEYS, 'start_revision': self.revision + 1}
        return Stub(api, 'etcdserverpb.Watch').Watch(create_request=request, timeout=CALL_TIMEOUT_S)

    def check(self, response):
        assert not response.canceled, response


class FeatureLoad:
    """The caller starts and ends the `workers`. It needs an eventual namespace `carts`."""

    def __init__(self, test, cluster):
        self.test = test
        self.cluster = cluster
        self.rounds = itertools.count()
        self.compacted = 0
        with cluster.client(1) as client:
            client.retry('NS.CREATE', ETCD_NAMESPACE, 'strong')
            client.retry('NS.HISTORY', ETCD_NAMESPACE, 'ON')
            client.retry('MSET', *(word for number in range(30) for word in (f'scanned:{number}', number)))
        for node in cluster.ids:
            with cluster.client(node, ETCD_NAMESPACE) as client:
                client.retry('GET', 'absent')
        with cluster.api(1) as api:
            wait_until(lambda: failure(api.etcd_leases.LeaseGrant, ID=LONG_LEASE, TTL=LONG_LEASE_S)[0] in ('OK', 'FAILED_PRECONDITION'),
                       'the lease exists')
            revision = retry(api.etcd.Put, key=b'long lease', value=b'value', lease=LONG_LEASE).header.revision
        self.refresher, self.historian, self.leaser = Refresher(cluster), Historian(cluster), Leaser(cluster)
        self.watchers = [TokenWatcher(cluster, revision), EtcdWatcher(cluster, revision)]
        self.workers = [self.refresher, self.historian, self.leaser, *self.watchers]

    def wait(self, holds, what):
        wait_until(lambda: any(worker.failure for worker in self.workers) or holds(), what)
        self.check_workers()

    def check_workers(self):
        self.test.assertEqual([worker.failure for worker in self.workers if worker.failure], [])

    def check_through(self, node):
        """While all nodes run: every worker succeeds at every node, and `node` works together with each of the others."""
        before, expired = [worker.completed.copy() for worker in self.workers], self.leaser.expired
        for worker, completed in zip(self.workers, before):
            self.wait(lambda: all(worker.completed[one] > completed[one] for one in completed), f'{type(worker).__name__} uses every node')
        self.wait(lambda: self.leaser.expired > expired, 'a lease expires')
        for other_node in set(self.cluster.ids) - {node}:
            self.share_caches(node, other_node)
            self.share_caches(other_node, node)
        self.replicate_large_values(node)
        self.compact(node)

    def share_caches(self, node, other_node):
        """The other node fetches a script and a SCAN cursor from the first."""
        number = next(self.rounds)
        with self.cluster.client(node) as client, self.cluster.client(other_node) as other:
            self.test.assertEqual(other.retry('EVALSHA', client.retry('SCRIPT', 'LOAD', f'return {number}'), 0), number)
            cursor, keys = client.retry('SCAN', 0, 'MATCH', 'scanned:*', 'COUNT', 10)
            self.test.assertNotEqual(cursor, b'0')
            keys += other.retry('SCAN', cursor, 'MATCH', 'scanned:*', 'COUNT', 100)[1]
            self.test.assertCountEqual(keys, [b'scanned:%d' % key for key in range(30)])

    def replicate_large_values(self, node):
        """Peers send them in fragment frames."""
        value = str(next(self.rounds)).ljust(900_000, '.').encode()
        for name, writer in itertools.product(('default', 'carts'), (node, node % len(self.cluster.ids) + 1)):
            key = f'fragmented:{writer}'
            with self.cluster.client(writer, name) as client:
                client.retry('SET', key, value)
                for reader in self.cluster.ids:
                    with self.cluster.client(reader, name) as other:
                        wait_until(lambda: other('KV.GET', key, 'CONSISTENCY', 'local') == value, f'node {reader} has the large value')
                client.retry('DEL', key)

    def compact(self, node):
        """Up to a revision that no worker needs any more. Every node then refuses older ones, and has the long lease."""
        def is_compacted(api):
            return failure(api.etcd.Compact, revision=self.compacted)[0] in ('OK', 'OUT_OF_RANGE')

        self.compacted = min(sorted(self.historian.written)[-2], *(watcher.revision for watcher in self.watchers))
        with self.cluster.api(node) as api:
            wait_until(lambda: is_compacted(api), 'the history is compacted')
        for one in self.cluster.ids:
            with self.cluster.api(one) as api:
                with self.test.assertRaisesRegex(grpc.RpcError, 'compacted'):
                    retry(api.etcd.Range, key=b'a', revision=self.compacted - 1)
                lease = retry(api.etcd_leases.LeaseTimeToLive, ID=LONG_LEASE, keys=True)
                self.test.assertEqual((lease.grantedTTL, list(lease.keys)), (LONG_LEASE_S, [b'long lease']))

    def check_results(self):
        """After the workers have ended."""
        self.check_workers()
        last = max(self.historian.written)
        for watcher in self.watchers:
            watcher.ends, watcher.last = False, last
            while watcher.revision < last:
                watcher.step(0, 1, 2)
        events, other_events = ([event for event in watcher.events if event[0] <= last] for watcher in self.watchers)
        self.test.assertEqual(events, other_events)
        self.test.assertEqual([event[0] for event in events], list(range(self.watchers[0].first, last + 1)), 'one event for each revision')
        self.test.assertEqual({(revision, *write) for revision, write in self.historian.written.items()} - set(events), set())

        expected = {key: time_ms for key, time_ms in self.refresher.expiry_ms.items() if time_ms != -1}
        histories = []
        for node in self.cluster.ids:
            with self.cluster.client(node, 'carts') as client, self.cluster.api(node) as api:
                wait_until(lambda: state.expiry_times(client, self.refresher.expiry_ms) == expected, f'node {node} has all refreshes')
                wait_until(lambda: len(retry(api.etcd_leases.LeaseLeases).leases) == 1, 'the short leases expire')
                self.test.assertEqual([key for key in state.write_counts(api) if key.startswith('leased:')], [])
                histories.append([state.rows_at(api, ETCD_NAMESPACE, revision) for revision in (self.compacted, last)])
        self.test.assertEqual(histories, histories[:1] * len(histories))
        print(f'{len(self.refresher.expiry_ms)} refreshes, {len(events)} revisions and {self.leaser.expired} expired leases checked')
