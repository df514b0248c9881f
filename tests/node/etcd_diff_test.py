#!/usr/bin/python3
"""Sends the same random calls to three Quorate nodes and to etcd, over gRPC and the JSON gateway, and compares replies, errors and events.

usage: etcd_diff_test.py QUORATE_NODE|etcd SEQUENCES [FIRST_SEED]

Not compared: cluster and member IDs, terms, generated lease IDs, the seconds that a lease has used, the order of lists that
etcd takes from a hash table, and how events are grouped into responses.
"""
import collections
import contextlib
import http.client
import json
import queue
import random
import sys
import threading
import time
import unittest
import zlib

import grpc
from google.protobuf import json_format, symbol_database, text_format

from common import wait_until
from etcd_cluster import Etcd, cluster_of, post
from etcd_requests import LEASES, VALUES, Requests, covers, election_pb, lock_pb, pb
from grpc_main import main

SERVER, SEQUENCES = sys.argv.pop(1), int(sys.argv.pop(1))
FIRST_SEED = int(sys.argv.pop(1)) if sys.argv[1:] and sys.argv[1].isdigit() else 1
CALLS = 100  # in a sequence
TIMEOUT = 60
EVERYTHING = {'key': b'\0', 'range_end': b'\0'}
NO_WATCH = -1
# The reference has one member, so it never changes its leader. A busy machine must not make Quorate do so either: a write in
# flight may then have an unknown outcome.
STEADY_LEADER = {'election_timeout_min_ms': 3000, 'election_timeout_max_ms': 4000, 'request_timeout_ms': 30_000}
# By type of request: the gRPC method, and its path in the gateway.
METHODS = {
    pb.RangeRequest: ('etcdserverpb.KV/Range', 'kv/range'),
    pb.PutRequest: ('etcdserverpb.KV/Put', 'kv/put'),
    pb.DeleteRangeRequest: ('etcdserverpb.KV/DeleteRange', 'kv/deleterange'),
    pb.TxnRequest: ('etcdserverpb.KV/Txn', 'kv/txn'),
    pb.CompactionRequest: ('etcdserverpb.KV/Compact', 'kv/compaction'),
    pb.LeaseGrantRequest: ('etcdserverpb.Lease/LeaseGrant', 'lease/grant'),
    pb.LeaseRevokeRequest: ('etcdserverpb.Lease/LeaseRevoke', 'lease/revoke'),
    pb.LeaseKeepAliveRequest: ('etcdserverpb.Lease/LeaseKeepAlive', 'lease/keepalive'),
    pb.LeaseTimeToLiveRequest: ('etcdserverpb.Lease/LeaseTimeToLive', 'lease/timetolive'),
    pb.LeaseLeasesRequest: ('etcdserverpb.Lease/LeaseLeases', 'lease/leases'),
    lock_pb.LockRequest: ('v3lockpb.Lock/Lock', 'lock/lock'),
    lock_pb.UnlockRequest: ('v3lockpb.Lock/Unlock', 'lock/unlock'),
    election_pb.CampaignRequest: ('v3electionpb.Election/Campaign', 'election/campaign'),
    election_pb.ProclaimRequest: ('v3electionpb.Election/Proclaim', 'election/proclaim'),
    election_pb.LeaderRequest: ('v3electionpb.Election/Leader', 'election/leader'),
    election_pb.ResignRequest: ('v3electionpb.Election/Resign', 'election/resign'),
}


def as_json(message):
    return json_format.MessageToDict(message, preserving_proto_field_name=True)


def comparable(value):
    if isinstance(value, list):
        return [comparable(item) for item in value]
    if not isinstance(value, dict):
        return value
    value = {name: comparable(item) for name, item in value.items() if name not in ('cluster_id', 'member_id', 'raft_term')}
    if 'grantedTTL' in value and 0 <= int(value['grantedTTL']) - int(value.get('TTL', 0)) < 600:
        value['TTL'] = value['grantedTTL']
    if len(value.get('value', '')) > 1000:  # keeps a difference readable
        value['value'] = (len(value['value']), zlib.crc32(value['value'].encode()))
    for name in value.keys() & {'keys', 'leases'}:
        value[name].sort(key=str)
    return value


def may_be_stale(request):
    """Whether a follower may answer from its own state. In etcd, that includes the revision in the reply to a lease query."""
    if isinstance(request, pb.TxnRequest):
        return all(operation.request_range.serializable for operation in [*request.success, *request.failure])
    return getattr(request, 'serializable', False) or isinstance(
        request, (pb.LeaseKeepAliveRequest, pb.LeaseTimeToLiveRequest, pb.LeaseLeasesRequest))


def selects(watch, event):
    return covers(watch, event.kv.key) and event.kv.mod_revision >= watch.start_revision and event.type not in watch.filters


def method_of(request):
    reply_type = symbol_database.Default().GetSymbol(request.DESCRIPTOR.full_name.replace('Request', 'Response'))
    return f'/{METHODS[type(request)][0]}', type(request).SerializeToString, reply_type.FromString


class Endpoint:
    def __init__(self, address, is_etcd):
        self.address = address
        # Debian 12's etcd answers FAILED_PRECONDITION with 412, and current releases with 400.
        self.current_statuses = {412: 400} if is_etcd else {}
        self.channel = grpc.insecure_channel(address, options=[('grpc.enable_http_proxy', 0), ('grpc.max_receive_message_length', -1)])

    def call(self, request, gateway=False, timeout=TIMEOUT):
        """The reply or the error, in the form of the gateway's JSON."""
        if gateway:
            status, reply = post(self.address, METHODS[type(request)][1], as_json(request))
            return comparable(reply if status == 200 else {**reply, 'status': self.current_statuses.get(status, status)})
        how = method_of(request)
        try:
            if isinstance(request, pb.LeaseKeepAliveRequest):
                reply, = self.channel.stream_stream(*how)(iter([request]), timeout=timeout)
            else:
                reply = self.channel.unary_unary(*how)(request, timeout=timeout)
        except grpc.RpcError as error:
            return {'code': error.code().value[0], 'message': error.details()}
        return comparable(as_json(reply))

    def start(self, request):
        return self.channel.unary_unary(*method_of(request)).future(request)

    def observe(self, request):
        stream = self.channel.unary_stream('/v3electionpb.Election/Observe', *method_of(request)[1:])(request, timeout=10 * TIMEOUT)
        return (comparable(as_json(response)) for response in stream)

    def observe_through_gateway(self, request):
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=TIMEOUT)) as connection:
            connection.request('POST', '/v3/election/observe', json.dumps(as_json(request)))
            with connection.getresponse() as lines:
                return comparable(json.loads(lines.readline()))

    def watch_through_gateway(self, request, count):
        """The reply to the request, and then the first `count` events."""
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=TIMEOUT)) as connection:
            connection.request('POST', '/v3/watch', json.dumps({'create_request': as_json(request)}))
            with connection.getresponse() as lines:
                found = [comparable(json.loads(lines.readline()))]
                while len(found) <= count:
                    found += json.loads(lines.readline())['result'].get('events', [])
        return found


class WatchStream:
    def __init__(self, endpoint):
        self.address = endpoint.address
        self.requests, self.responses = queue.Queue(), queue.Queue()
        self.call = endpoint.channel.stream_stream('/etcdserverpb.Watch/Watch', pb.WatchRequest.SerializeToString,
                                                   pb.WatchResponse.FromString)(iter(self.requests.get, None))
        self.created = []
        self.events = collections.defaultdict(list)
        self.ends = {}
        self.progress = None
        threading.Thread(target=self.receive, daemon=True).start()

    def receive(self):
        try:
            for response in self.call:
                self.responses.put(response)
        except grpc.RpcError as error:
            self.responses.put(error)

    def close(self):
        self.requests.put(None)
        self.call.cancel()

    def send(self, **request):
        self.requests.put(pb.WatchRequest(**request))

    def read_until(self, holds, what):
        while not holds():
            try:
                response = self.responses.get(timeout=TIMEOUT)
            except queue.Empty:
                raise AssertionError(f'timed out waiting for {what}') from None
            assert not isinstance(response, grpc.RpcError), response
            if response.created:
                self.created.append(response)
            elif response.canceled:
                self.ends[response.watch_id] = response
            elif response.events:
                assert response.watch_id not in self.ends, f'events after the end of the watch: {response}'
                assert response.events[0].kv.mod_revision > self.last_revision(response.watch_id), f'split or repeated revision: {response}'
                assert response.events[-1].kv.mod_revision <= response.header.revision, f'events ahead of their header: {response}'
                self.events[response.watch_id] += response.events
            elif response.watch_id == NO_WATCH:
                self.progress = response.header.revision

    def last_revision(self, watch_id):
        return self.events[watch_id][-1].kv.mod_revision if self.events[watch_id] else 0

    def create(self, request):
        self.send(create_request=request)
        self.read_until(lambda: self.created, 'the reply to a create request')
        return self.created.pop()


class DiffTest(unittest.TestCase):
    """In every pair, etcd is first."""
    maxDiff = None

    def setUp(self):
        # One etcd member: several diverge when a read in a transaction fails (its issue 18667).
        reference = self.enterContext(Etcd(17200, size=1, flags=['--unsafe-no-fsync']))
        cluster = self.enterContext(cluster_of(SERVER, 17300, STEADY_LEADER, size=1 if SERVER == 'etcd' else 3))
        self.clusters = (reference, cluster)
        self.reference = Endpoint(reference.endpoints[1], is_etcd=True)
        self.nodes = [Endpoint(address, is_etcd=SERVER == 'etcd') for address in cluster.endpoints.values()]
        for endpoint in (self.reference, *self.nodes):
            self.addCleanup(endpoint.channel.close)
        # All events, according to etcd. They tell how far another watch has to get before it is compared.
        self.log = WatchStream(self.reference)
        self.addCleanup(self.log.close)
        self.log.create(pb.WatchCreateRequest(**EVERYTHING, prev_kv=True))
        self.rng = random.Random()
        self.requests = Requests(self.rng)
        self.outcomes = collections.Counter()
        self.trace = []
        self.watches = {}  # by ID: the request, and the compaction revision when it was sent
        self.streams, self.watched_node = [], None

    def catch_up(self, node):
        self.assertEqual(node.call(pb.RangeRequest(key=b'a', count_only=True))['header']['revision'], str(self.requests.revision))

    def note(self, what, request):
        size = request.ByteSize()
        text = f'{size} bytes' if size > 100_000 else text_format.MessageToString(request, as_one_line=True)[:1500]
        self.trace.append(f'at revision {self.requests.revision}, {what}: {text}')

    def call(self, request):
        gateway = self.rng.random() < 0.2
        node = self.rng.choice(self.nodes)
        self.note(type(request).__name__ + (' as JSON' if gateway else ''), request)
        if may_be_stale(request):
            self.catch_up(node)
        if isinstance(request, pb.CompactionRequest):
            self.wait_for_watches()  # otherwise it is a race whether a watch that is catching up is canceled
            self.read_log()
        expected = self.reference.call(request, gateway)
        self.assertNotEqual(expected.get('code'), grpc.StatusCode.UNAVAILABLE.value[0], f'etcd has failed: {expected}')
        self.assertEqual(expected, node.call(request, gateway))
        self.outcomes[expected.get('message', 'success')] += 1
        if 'header' not in expected:
            return
        self.requests.revision = int(expected['header']['revision'])
        if isinstance(request, pb.CompactionRequest):
            self.requests.compacted = max(request.revision, 0)
        elif isinstance(request, pb.LeaseGrantRequest):
            self.requests.leases.add(request.ID)
        elif isinstance(request, pb.LeaseRevokeRequest):
            self.requests.leases.remove(request.ID)

    def read_log(self):
        self.log.read_until(lambda: max(self.log.last_revision(0), 1) == self.requests.revision, "etcd's events")

    def logged(self, watch):
        self.read_log()
        return [event for event in self.log.events[0] if selects(watch, event)]

    def create_watch(self):
        request = self.requests.watch()
        if self.rng.random() < 0.3:
            request.watch_id = self.rng.choice([1000 + len(self.trace), *self.watches])
        self.start_watch(request)

    def start_watch(self, request):
        self.note('watch', request)
        self.catch_up(self.watched_node)
        expected, found = (stream.create(request) for stream in self.streams)
        self.assertEqual(comparable(as_json(expected)), comparable(as_json(found)))
        self.outcomes[expected.cancel_reason or 'success'] += 1
        if expected.canceled:
            return
        request.start_revision = request.start_revision or self.requests.revision + 1
        self.watches[expected.watch_id] = (request, self.requests.compacted)
        if request.start_revision < self.requests.compacted:
            self.outcomes['compacted watch'] += 1
            self.compare_end(expected.watch_id)

    def compare_end(self, watch_id):
        for stream in self.streams:
            stream.read_until(lambda: watch_id in stream.ends, f'the end of watch {watch_id}')
        expected, found = (stream.ends[watch_id] for stream in self.streams)
        self.assertEqual((expected.compact_revision, expected.cancel_reason), (found.compact_revision, found.cancel_reason))
        self.compare_watch(watch_id)
        del self.watches[watch_id]

    def compare_watch(self, watch_id):
        request, compacted = self.watches[watch_id]
        logged = [] if request.start_revision < compacted else self.logged(request)

        # etcd 3.4 can lose deletions at the compaction revision (its issues 18089 and 19179). Quorate must not.
        def is_reliable(event):
            return event.type != event.DELETE or event.kv.mod_revision != compacted

        reliable = list(filter(is_reliable, logged))
        for stream, due in zip(self.streams, (reliable, reliable if SERVER == 'etcd' else logged)):
            last = due[-1].kv.mod_revision if due else 0
            stream.read_until(lambda: stream.last_revision(watch_id) >= last, f'revision {last} at {stream.address} in {request}')
        expected, found = (stream.events[watch_id] for stream in self.streams)
        if request.prev_kv and SERVER != 'etcd':
            # etcd omits prev_kv at the compaction revision. Quorate must send what etcd sent before the compaction.
            complete = {event.kv.key: event for event in logged if event.kv.mod_revision == compacted}
            expected = [complete[event.kv.key] if event.kv.mod_revision == compacted else event for event in expected]
        self.assertEqual(*([as_json(event) for event in events if is_reliable(event)] for events in (expected, found)), f'watch {watch_id}')
        if SERVER != 'etcd':
            self.assertEqual(*([(event.type, event.kv) for event in events] for events in (logged, found)), f'watch {watch_id}')

    def wait_for_watches(self):
        """etcd brings all lagging watches up to date together, so a new one shows when those without events have caught up."""
        if not self.watches or self.requests.revision <= max(self.requests.compacted, 1):
            return
        for endpoint in (self.reference, self.watched_node):
            with contextlib.closing(WatchStream(endpoint)) as stream:
                stream.create(pb.WatchCreateRequest(**EVERYTHING, start_revision=self.requests.revision))
                stream.read_until(lambda: stream.events[0], 'the latest event')
        self.request_progress()

    def cancel_watch(self, watch_id):
        self.trace.append(f'cancel watch {watch_id}')
        if watch_id in self.watches:
            self.compare_watch(watch_id)
        for stream in self.streams:
            stream.send(cancel_request=pb.WatchCancelRequest(watch_id=watch_id))
        if watch_id in self.watches:
            self.outcomes['events'] += len(self.streams[0].events[watch_id])
            self.compare_end(watch_id)

    def request_progress(self):
        self.trace.append('request progress')
        self.catch_up(self.watched_node)
        for watch_id in self.watches:  # first, because in etcd 3.4 progress can overtake events (its issue 15220)
            self.compare_watch(watch_id)
        if any(request.start_revision > self.requests.revision + 1 for request, _ in self.watches.values()):
            return  # etcd 3.4 would report progress from before the start of that watch (its issue 20221); Quorate waits
        for stream in self.streams:
            stream.progress = None
            stream.send(progress_request=pb.WatchProgressRequest())
            stream.read_until(lambda: stream.progress is not None, 'progress')
        self.assertEqual(*(stream.progress for stream in self.streams))

    def watch_through_gateway(self):
        request = self.requests.watch()
        request.start_revision = max(request.start_revision, self.requests.compacted + 1)
        self.note('watch as JSON', request)
        self.catch_up(self.watched_node)
        count = len(self.logged(request))
        self.assertEqual(*(endpoint.watch_through_gateway(request, count) for endpoint in (self.reference, self.watched_node)))

    def run_sequence(self):
        requests = self.requests
        self.watched_node = self.rng.choice(self.nodes)
        self.streams = [WatchStream(self.reference), WatchStream(self.watched_node)]
        calls = {requests.put: 25, requests.range: 18, requests.txn: 28, requests.delete: 5, requests.compact: 2, requests.grant: 4,
                 requests.revoke: 2, requests.keep_alive: 2, requests.time_to_live: 3, pb.LeaseLeasesRequest: 1}
        steps = {self.create_watch: 6, lambda: self.cancel_watch(self.rng.choice([999, *self.watches])): 1, self.request_progress: 0.5,
                 self.watch_through_gateway: 0.5}
        for step in self.rng.choices([*calls, *steps], [*calls.values(), *steps.values()], k=CALLS):
            if step in calls:
                self.call(step())
            else:
                step()
        # Leave no keys, leases or history, so that the next sequence hardly depends on this one.
        self.call(pb.RangeRequest(**EVERYTHING))
        for lease in sorted(requests.leases):
            self.call(pb.LeaseRevokeRequest(ID=lease))
        self.call(pb.DeleteRangeRequest(**EVERYTHING))
        for watch_id in list(self.watches):
            self.cancel_watch(watch_id)
        for stream in self.streams:
            stream.close()
        self.call(pb.CompactionRequest(revision=requests.revision))
        del self.log.events[0][:-100]

    def test_random_sequences(self):
        for seed in range(FIRST_SEED, FIRST_SEED + SEQUENCES):
            self.rng.seed(seed)
            self.trace.clear()
            try:
                self.run_sequence()
            except AssertionError as error:
                last_calls = '\n'.join(self.trace[-8:])
                raise AssertionError(f'seed {seed}; etcd is "-", Quorate is "+"\n{error}\nlast calls:\n{last_calls}') from None
        print(*(f'{count:8} {outcome}' for outcome, count in self.outcomes.most_common()), sep='\n')
        self.assertGreater(self.outcomes['success'], SEQUENCES * CALLS / 2)
        self.assertGreater(self.outcomes['events'], 0)
        self.compare_watch_at_compaction()
        self.compare_special_cases()

    def compare_watch_at_compaction(self):
        self.streams = [WatchStream(self.reference), WatchStream(self.watched_node)]
        for stream in self.streams:
            self.addCleanup(stream.close)
        for value in (b'old', b'new'):
            self.call(pb.PutRequest(key=b'a', value=value))
        self.call(pb.CompactionRequest(revision=self.requests.revision))
        self.start_watch(pb.WatchCreateRequest(key=b'a', watch_id=1, start_revision=self.requests.compacted, prev_kv=True))
        self.cancel_watch(1)
        self.assertEqual([event.prev_kv.value for event in self.streams[1].events[1]], [b'' if SERVER == 'etcd' else b'old'])
        self.call(pb.DeleteRangeRequest(key=b'a'))

    def compare_special_cases(self):
        # The sequences leave out transactions that change a key twice, because the events differ. Replies and rows must not.
        put = pb.RequestOp(request_put=pb.PutRequest(key=b'a', value=b'twice', prev_kv=True))
        delete = pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(**EVERYTHING, prev_kv=True))
        for operations in ([put], [put], [delete, put], [put, delete], [put, delete]):
            self.call(pb.TxnRequest(success=operations))
            self.call(pb.RangeRequest(**EVERYTHING))
        for size in (1 << 20, (3 << 19) + 1):
            self.call(pb.PutRequest(key=b'large', value=bytes(size)))
        self.call(pb.RangeRequest(key=b'large'))
        for ttl in (-1, 0, 1, 2, 3):
            replies = [endpoint.call(pb.LeaseGrantRequest(TTL=ttl)) for endpoint in (self.reference, self.nodes[0])]
            self.assertNotIn(None, [reply.pop('ID', None) for reply in replies])
            self.assertEqual(*replies)

    def run_calls(self, requests):
        self.rng.seed(FIRST_SEED)
        try:
            for request in requests:
                self.call(request)
        except AssertionError as error:
            last_calls = '\n'.join(self.trace[-4:])
            raise AssertionError(f'etcd is "-", Quorate is "+"\n{str(error)[:5000]}\nlast calls:\n{last_calls}') from None

    def some_read(self, keys, limits):
        """Of a random part of the sorted `keys`, at the current revision or at any that is not compacted."""
        rng, requests = self.rng, self.requests
        first, end = sorted(rng.sample(keys, 2)) if requests.chance(0.6) else (keys[0], b'\0')
        request = pb.RangeRequest(key=first, range_end=end, limit=rng.choice(limits), keys_only=requests.chance(0.2),
                                  count_only=requests.chance(0.3), serializable=requests.chance(0.1))
        for name, probability in (('revision', 0.5), ('min_mod_revision', 0.1), ('max_create_revision', 0.1)):
            if requests.chance(probability):
                setattr(request, name, rng.randint(max(requests.compacted, 1), requests.revision))
        if requests.chance(0.1):
            request.sort_order = request.DESCEND
        return request

    def test_large_values(self):
        """A range has several pages."""
        rng, keys = self.rng, [b'%02d' % number for number in range(16)]

        def put(key):
            return pb.PutRequest(key=key, value=rng.randbytes(rng.choice([10, 300_000, 700_000, 1 << 20])), prev_kv=True)

        def requests():
            yield from map(put, keys)
            for _ in range(1 + SEQUENCES // 8):
                yield from (self.some_read(keys, [0, 0, 1, 7, 15]) for _ in range(3))
                yield put(rng.choice(keys))
                yield pb.TxnRequest(success=[pb.RequestOp(request_range=self.some_read(keys, [0, 1, 7])) for _ in range(2)])
                yield pb.DeleteRangeRequest(key=rng.choice(keys), prev_kv=True)
            yield pb.DeleteRangeRequest(**EVERYTHING, prev_kv=True)

        self.run_calls(requests())

    def test_many_keys(self):
        """Each node caches counts, and has to follow the writes between them."""
        rng, keys = self.rng, [b'%04d' % number for number in range(6000)]

        def puts(chosen):
            return [pb.RequestOp(request_put=pb.PutRequest(key=key, value=b'v')) for key in chosen]

        def reads(count):
            return [pb.RequestOp(request_range=self.some_read(keys, [1, 3])) for _ in range(count)]

        def write():
            first = rng.randrange(len(keys) - 400)
            delete = pb.DeleteRangeRequest(key=keys[first], range_end=keys[first + rng.choice([1, 30, 400])])
            return rng.choice([delete, pb.TxnRequest(success=puts(rng.sample(keys, 100))), pb.PutRequest(key=keys[first]),
                               pb.TxnRequest(success=puts(keys[first:first + 100]) + reads(2)),
                               pb.TxnRequest(success=[*reads(1), pb.RequestOp(request_delete_range=delete), *reads(1)])])

        def requests():
            initial = rng.sample(keys, 5000)
            yield from (pb.TxnRequest(success=puts(initial[first:first + 125])) for first in range(0, len(initial), 125))
            for number in range(3 * SEQUENCES):
                yield from (write() for _ in range(rng.randrange(3)))
                yield from (self.some_read(keys, [1, 1, 20]) for _ in range(4))
                yield pb.TxnRequest(success=reads(3))
                if number % 16 == 15:
                    yield pb.CompactionRequest(revision=rng.randint(self.requests.compacted + 1, self.requests.revision))
            yield pb.RangeRequest(**EVERYTHING)
            yield pb.DeleteRangeRequest(**EVERYTHING)
            yield from (self.some_read(keys, [1]) for _ in range(10))

        self.run_calls(requests())

    def queue(self, name):
        """The rows of its contenders in etcd, oldest first."""
        listed = self.reference.call(pb.RangeRequest(key=name + b'/', range_end=name + b'0', sort_target='CREATE'))
        return json_format.ParseDict(listed, pb.RangeResponse()).kvs

    def contend(self, request, waiting):
        """`waiting`: the request and both calls, by key."""
        key, queue = b'%s/%x' % (request.name, request.lease), self.queue(request.name)
        if request.lease not in self.requests.leases or not queue or queue[0].key == key:
            self.call(request)
            if queue and queue[0].key == key and self.queue(request.name)[0] == queue[0]:
                # A documented difference: in Quorate, a repeated call always writes its key.
                written = self.reference.call(pb.PutRequest(key=key, ignore_value=True, ignore_lease=True))
                self.requests.revision = int(written['header']['revision'])
        elif key not in waiting:
            self.note(f'{type(request).__name__} that waits', request)
            waiting[key] = (request, [endpoint.start(request) for endpoint in (self.reference, self.rng.choice(self.nodes))])

    def settle(self, waiting):
        """Compares the calls whose turn has come, and returns when the others wait. One observer and `self.log` have watches too."""
        def has_counts():
            return [cluster.watch_count() for cluster in self.clusters] == [len(waiting) + 2, len(waiting) + 1]

        def has_same_keys():
            return self.reference.call(pb.RangeRequest(**EVERYTHING)) == self.nodes[0].call(pb.RangeRequest(**EVERYTHING))

        for key, (request, calls) in list(waiting.items()):
            if calls[0].cancelled():
                wait_until(lambda: key not in [row.key for row in self.queue(request.name)], 'etcd deletes the key')
                del waiting[key]
        for key, (request, calls) in list(waiting.items()):
            if self.queue(request.name)[0].key == key:
                self.assertEqual(*(comparable(as_json(call.result(TIMEOUT))) for call in calls))
                self.outcomes['turn after a wait'] += 1
                del waiting[key]
        wait_until(has_counts, 'the other calls wait')
        wait_until(has_same_keys, 'the keys are the same')
        self.assertFalse(any(call.done() for _, calls in waiting.values() for call in calls))

    def some_queue_step(self, waiting):
        """The key of a waiting call stays: etcd 3.4 would not notice its loss."""
        rng, name, lease = self.rng, self.rng.choice([b'a', b'a', b'a/b', b'']), self.rng.choice([*LEASES, 77])
        rows = [row for row in self.queue(name) if row.key not in waiting]
        row = rng.choice([*rows[:1] * 4, *rows, pb.RangeResponse().kvs.add(key=rng.choice([b'', b'absent']), create_revision=1, lease=1)])
        leader = {'name': name, 'key': row.key, 'rev': row.create_revision + self.requests.chance(0.2), 'lease': row.lease}
        leader = None if self.requests.chance(0.1) else leader
        kind = rng.choice(['lock', 'campaign'] * 3 + ['unlock', 'resign', 'proclaim', 'leader', 'cancel', 'revoke'])
        if kind == 'lock':
            self.contend(lock_pb.LockRequest(name=name, lease=lease), waiting)
        elif kind == 'campaign':
            self.contend(election_pb.CampaignRequest(name=name, lease=lease, value=rng.choice(VALUES)), waiting)
        elif kind == 'cancel' and waiting:
            key = rng.choice(sorted(waiting))
            self.trace.append(f'cancel {key}')
            self.assertTrue(all(call.cancel() for call in waiting[key][1]))
        elif kind == 'revoke' and lease in LEASES and all(request.lease != lease for request, _ in waiting.values()):
            self.call(pb.LeaseRevokeRequest(ID=lease))
            self.call(pb.LeaseGrantRequest(ID=lease, TTL=3600))
        else:
            self.call({'unlock': lock_pb.UnlockRequest(key=row.key), 'resign': election_pb.ResignRequest(leader=leader),
                       'proclaim': election_pb.ProclaimRequest(leader=leader, value=rng.choice(VALUES))
                       }.get(kind, election_pb.LeaderRequest(name=name)))

    def test_locks_and_elections(self):
        """The contenders of a/b are also among those of a."""
        self.run_calls(pb.LeaseGrantRequest(ID=lease, TTL=3600) for lease in LEASES)
        observed = election_pb.LeaderRequest(name=b'a')
        observers = [endpoint.observe(observed) for endpoint in (self.reference, self.nodes[-1])]
        waiting, leader = {}, []
        try:
            self.settle(waiting)
            for _ in range(15 * SEQUENCES):
                self.some_queue_step(waiting)
                self.settle(waiting)
                before, leader = leader, self.queue(observed.name)[:1]
                if leader and leader != before:
                    self.assertEqual(*map(next, observers))
                    self.outcomes['observed'] += 1
            if not leader:
                self.call(election_pb.CampaignRequest(name=observed.name, lease=LEASES[0]))
            self.assertEqual(*(endpoint.observe_through_gateway(observed) for endpoint in (self.reference, self.nodes[0])))
        except AssertionError as error:
            last_calls = '\n'.join(self.trace[-8:])
            raise AssertionError(f'etcd is "-", Quorate is "+"\n{error}\nlast calls:\n{last_calls}') from None
        print(*(f'{count:8} {outcome}' for outcome, count in self.outcomes.most_common()), sep='\n')
        self.assertGreater(min(self.outcomes['turn after a wait'], self.outcomes['observed']), 0)

    def test_deadlines(self):
        """Which calls time out differs. On both, a client with the retry rule of etcd's Go client applies no write twice."""
        def put(endpoint, key, timeout):
            deadline = time.monotonic() + timeout
            while True:
                reply = endpoint.call(pb.PutRequest(key=key), timeout=timeout)
                # The library's own timer has this text.
                is_from_server = reply.get('code') == grpc.StatusCode.DEADLINE_EXCEEDED.value[0] and reply['message'] != 'Deadline Exceeded'
                if not is_from_server or time.monotonic() >= deadline:
                    return reply

        for endpoint in (self.reference, *self.nodes):
            with self.subTest(endpoint.address):
                start = endpoint.address.encode()
                timeouts = [TIMEOUT, *(0.0002 * 1.1**step for step in range(50)), TIMEOUT]
                keys = [start + b'/%d' % number for number in range(len(timeouts))]
                replies = {key: put(endpoint, key, timeout) for key, timeout in zip(keys, timeouts)}
                listed = endpoint.call(pb.RangeRequest(key=start + b'/', range_end=start + b'0'))
                rows = json_format.ParseDict(listed, pb.RangeResponse()).kvs
                self.assertEqual({row.version for row in rows}, {1})
                acknowledged = {(key, int(reply['header']['revision'])) for key, reply in replies.items() if 'header' in reply}
                self.assertLessEqual(acknowledged, {(row.key, row.mod_revision) for row in rows})


if __name__ == '__main__':
    main()
