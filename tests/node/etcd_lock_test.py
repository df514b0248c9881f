#!/usr/bin/python3
"""etcd's Lock and Election services: next to etcdctl's recipes, and when calls, leases and nodes end.

usage: etcd_lock_test.py QUORATE_NODE|etcd

etcd_diff_test.py compares their responses with etcd's.
"""
import concurrent.futures
import contextlib
import http.client
import json
import signal
import subprocess
import sys
import time
import unittest

import grpc

from common import wait_until
from etcd_cluster import cluster_of, encoded
from grpc_client import TIMEOUT_S, Api, Stub
from grpc_main import main

SERVER = sys.argv.pop(1)
PORT = 17400
# An election would fail a write that is in flight.
STEADY_LEADER = {'election_timeout_min_ms': 3000, 'election_timeout_max_ms': 4000, 'request_timeout_ms': 30_000}


class Client(Api):
    def __init__(self, address):
        super().__init__(address)
        self.locks, self.elections = Stub(self, 'v3lockpb.Lock'), Stub(self, 'v3electionpb.Election')

    def lease(self, ttl=600):
        return self.etcd_leases.LeaseGrant(TTL=ttl).ID

    def queue(self, name):
        """The leases of the contenders, oldest first."""
        return [row.lease for row in self.etcd.Range(key=name + b'/', range_end=name + b'0', sort_target='CREATE').kvs]


class LockCase(unittest.TestCase):
    @contextlib.contextmanager
    def waiting(self):
        """Ends when one more call waits for its turn. Requires: the watches of the calls that have ended are gone."""
        before = self.cluster.watch_count()
        yield
        wait_until(lambda: self.cluster.watch_count() == before + 1, 'the call waits')

    def wait(self, method, **fields):
        with self.waiting():
            return method(future=True, **fields)

    def tearDown(self):
        wait_until(lambda: self.cluster.watch_count() == 0, 'no call waits')


class LockTest(LockCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(cluster_of(SERVER, PORT, {**STEADY_LEADER, 'balance_leaders': False}))
        cls.one, cls.two, cls.three = (cls.enterClassContext(Client(address)) for address in cls.cluster.endpoints.values())

    def etcdctl(self, *words):
        process = self.enterContext(subprocess.Popen(self.cluster.etcdctl_command(*words), stdout=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def test_a_lock_passes_between_the_service_and_etcdctl(self):
        held = self.one.locks.Lock(name=b'shared', lease=self.one.lease())
        with self.waiting():
            recipe = self.etcdctl('lock', 'shared')
        last = self.wait(self.two.locks.Lock, name=b'shared', lease=self.two.lease())
        self.three.locks.Unlock(key=held.key)
        self.assertEqual(recipe.stdout.readline(), b'shared/%x\n' % self.one.queue(b'shared')[0])
        self.assertFalse(last.done())
        recipe.send_signal(signal.SIGINT)
        self.assertEqual([last.result().key], [b'shared/%x' % lease for lease in self.one.queue(b'shared')])

    def test_leadership_passes_between_the_service_and_etcdctl(self):
        observer = self.three.elections.Observe(name=b'office')
        self.addCleanup(observer.cancel)
        recipe = self.etcdctl('elect', 'office', 'first')
        self.assertEqual(next(observer).kv.value, b'first')
        listener = self.etcdctl('elect', '--listen', 'office')

        def announced():
            return [listener.stdout.readline() for _ in range(2)][1].strip()

        self.assertEqual(announced(), b'first')
        campaign = self.two.elections.Campaign(future=True, name=b'office', lease=self.two.lease(), value=b'second')
        wait_until(lambda: len(self.one.queue(b'office')) == 2, 'the candidate has its key')
        self.assertEqual((self.one.elections.Leader(name=b'office').kv.value, campaign.done()), (b'first', False))
        recipe.send_signal(signal.SIGINT)
        leader = campaign.result().leader
        self.assertEqual((next(observer).kv.value, announced()), (b'second', b'second'))
        self.one.elections.Proclaim(leader=leader, value=b'third')
        self.assertEqual((next(observer).kv.value, announced()), (b'third', b'third'))
        self.one.elections.Resign(leader=leader)
        self.assertEqual(self.one.queue(b'office'), [])
        observer.cancel()
        listener.kill()

    def test_a_call_that_ends_gives_up_its_place(self):
        holder = self.one.lease()
        self.one.locks.Lock(name=b'ends', lease=holder)

        def is_alone():
            return self.one.queue(b'ends') == [holder] and self.cluster.watch_count() == 0

        for method, path in ((self.two.locks.Lock, 'lock/lock'), (self.two.elections.Campaign, 'election/campaign')):
            self.wait(method, name=b'ends', lease=self.two.lease()).cancel()
            wait_until(is_alone, 'the cancelled call has left')
            with contextlib.closing(http.client.HTTPConnection(self.cluster.endpoints[3])) as connection, self.waiting():
                connection.request('POST', f'/v3/{path}', json.dumps({'name': encoded('ends'), 'lease': self.two.lease()}))
            wait_until(is_alone, 'the disconnected call has left')

    def test_leases_that_end(self):
        """The holder's lease expires. A waiter whose key is gone is never told that it has its turn."""
        lost, last = [self.one.lease() for _ in range(2)], self.one.lease()
        self.one.locks.Lock(name=b'expires', lease=self.one.lease())
        calls = [self.wait(self.two.locks.Lock, name=b'expires', lease=lost[0]),
                 self.wait(self.three.elections.Campaign, name=b'expires', lease=lost[1]),
                 self.wait(self.two.locks.Lock, name=b'expires', lease=last)]
        for lease in lost:
            self.one.etcd_leases.LeaseRevoke(ID=lease)
        self.assertEqual([call.done() for call in calls], [False] * 3)
        short = self.one.lease(5)
        self.one.etcd.Put(key=b'expires/%x' % self.one.queue(b'expires')[0], lease=short)
        self.assertEqual(calls[2].result().key, b'expires/%x' % last)
        self.assertEqual(self.one.etcd_leases.LeaseTimeToLive(ID=short).TTL, -1)
        if SERVER != 'etcd':  # 3.4 answers both with success, and 3.5 the second
            self.assertEqual([(call.code(), call.details()) for call in calls[:2]],
                             [(grpc.StatusCode.UNKNOWN, text) for text in ('mutex: session is expired', 'election: not leader')])

    @unittest.skipIf(SERVER == 'etcd', 'the cancelled call can delete the key of its repeat')
    def test_a_call_that_is_repeated_at_once_succeeds(self):
        holder, lease = self.one.lease(), self.one.lease()
        for client in [self.one, self.two, self.three] * 5:
            held = self.one.locks.Lock(name=b'again', lease=holder)
            self.wait(self.two.locks.Lock, name=b'again', lease=lease).cancel()
            repeat = client.locks.Lock(future=True, name=b'again', lease=lease)
            self.one.locks.Unlock(key=held.key)
            key = repeat.result().key
            wait_until(lambda: self.cluster.watch_count() == 0, 'the cancelled call has ended')
            self.assertEqual(self.one.queue(b'again'), [lease])
            self.one.locks.Unlock(key=key)

    @unittest.skipIf(SERVER == 'etcd', '3.4 does not notice')
    def test_a_call_whose_key_a_client_deletes_fails(self):
        held, lease = self.one.locks.Lock(name=b'evicted', lease=self.one.lease()), self.one.lease()
        call = self.wait(self.two.locks.Lock, name=b'evicted', lease=lease)
        for key in (b'evicted/%x' % lease, held.key):
            self.one.locks.Unlock(key=key)
        self.assertEqual((call.details(), self.one.queue(b'evicted')), ('mutex: session is expired', []))

    @unittest.skipIf(SERVER == 'etcd', 'it gets two holders')
    def test_a_paused_node_does_not_delete_the_key_of_a_repeat(self):
        leader = self.cluster.leader()
        clients, process = (self.one, self.two, self.three), self.cluster.processes[leader % 3 + 1]
        client, paused = clients[leader - 1], clients[leader % 3]
        holder, repeated, abandoned = (client.lease() for _ in range(3))
        held = client.locks.Lock(name=b'paused', lease=holder)
        calls = [self.wait(paused.locks.Lock, name=b'paused', lease=lease) for lease in (repeated, abandoned)]
        process.send_signal(signal.SIGSTOP)
        self.addCleanup(process.send_signal, signal.SIGCONT)
        for call in calls:
            call.cancel()
        client.locks.Unlock(key=held.key)
        client.locks.Lock(name=b'paused', lease=repeated)
        process.send_signal(signal.SIGCONT)
        wait_until(lambda: abandoned not in client.queue(b'paused'), 'the node has cleaned up')
        self.assertEqual(client.queue(b'paused'), [repeated])

    def test_a_lock_without_a_lease_gets_one(self):
        key = self.one.locks.Lock(name=b'unleased').key
        lease = self.one.etcd_leases.LeaseTimeToLive(ID=self.one.queue(b'unleased')[0], keys=True)
        self.assertEqual((lease.grantedTTL, lease.keys), (60, [key]))

    @unittest.skipIf(SERVER == 'etcd', 'a compaction can fail a waiting call')
    def test_holders_exclude_each_other_through_compactions(self):
        def add(client):
            lease = client.lease()
            for _ in range(5):
                key = client.locks.Lock(name=b'counter', lease=lease).key
                value = int(client.etcd.Range(key=b'count').kvs[0].value)
                client.etcd.Compact(revision=client.etcd.Put(key=b'count', value=b'%d' % (value + 1)).header.revision)
                client.locks.Unlock(key=key)

        self.one.etcd.Put(key=b'count', value=b'0')
        with concurrent.futures.ThreadPoolExecutor(9) as pool:
            list(pool.map(add, [self.one, self.two, self.three] * 3))
        self.assertEqual(self.one.etcd.Range(key=b'count').kvs[0].value, b'45')


class OutageTest(LockCase):
    def setUp(self):
        self.cluster = self.enterContext(cluster_of(SERVER, PORT + 50, {'balance_leaders': False}))
        self.clients = {node: self.enterContext(Client(address)) for node, address in self.cluster.endpoints.items()}

    def retry(self, method, **fields):
        """For calls that may be repeated."""
        until = time.monotonic() + TIMEOUT_S
        while True:
            try:
                return method(**fields)
            except grpc.RpcError:
                if time.monotonic() > until:
                    raise
                time.sleep(0.05)

    def lock(self, client):
        """Its key exists before the call, which then has no write that an election could fail."""
        lease = self.retry(client.lease)
        self.retry(client.etcd.Put, key=b'outage/%x' % lease, lease=lease)
        return self.wait(client.locks.Lock, name=b'outage', lease=lease, timeout=4 * TIMEOUT_S)

    def test_a_call_waits_through_the_loss_of_the_quorum(self):
        leader = self.cluster.leader()
        survivor, other = (node for node in self.cluster.ids if node != leader)
        client = self.clients[survivor]
        held = self.retry(client.locks.Lock, name=b'outage', lease=self.retry(client.lease))
        call = self.lock(client)
        for node in (leader, other):
            self.cluster.kill(node)
        wait_until(lambda: 'leader' not in (self.cluster.ask(survivor, 'maintenance/status', {}) or ['leader']), 'there is no leader')
        self.cluster.start(other)
        self.cluster.wait_for(survivor, other)
        self.assertFalse(call.done())
        self.retry(client.locks.Unlock, key=held.key)
        self.assertEqual([call.result().key], [b'outage/%x' % lease for lease in self.retry(client.queue, name=b'outage')])

    @unittest.skipIf(SERVER == 'etcd', 'it tries once')
    def test_a_call_that_ends_without_a_quorum_gives_up_its_place_later(self):
        leader = self.cluster.leader()
        survivor, other = (node for node in self.cluster.ids if node != leader)
        client = self.clients[survivor]
        holder = self.retry(client.lease)
        self.retry(client.locks.Lock, name=b'outage', lease=holder)
        call = self.lock(client)
        for node in (leader, other):
            self.cluster.kill(node)
        wait_until(lambda: 'leader' not in (self.cluster.ask(survivor, 'maintenance/status', {}) or ['leader']), 'there is no leader')
        call.cancel()
        wait_until(lambda: self.cluster.watch_count() == 0, 'the call has ended')
        self.assertRaises(grpc.RpcError, client.etcd.Put, key=b'after the first attempt')
        self.cluster.start(other)
        wait_until(lambda: self.retry(client.queue, name=b'outage') == [holder], 'the key is deleted')

    def test_a_node_that_stops_gives_up_the_places_of_its_calls(self):
        stopping = self.cluster.leader() % 3 + 1
        client = self.clients[stopping % 3 + 1]
        holder = self.retry(client.lease)
        self.retry(client.locks.Lock, name=b'outage', lease=holder)
        call = self.lock(self.clients[stopping])
        process = self.cluster.processes.pop(stopping)
        process.terminate()
        self.assertEqual(call.code(), grpc.StatusCode.UNAVAILABLE)
        process.wait(TIMEOUT_S)
        self.assertEqual(self.retry(client.queue, name=b'outage'), [holder])


if __name__ == '__main__':
    main()
