#!/usr/bin/python3
"""What etcd's clients and tools rely on besides keys and watches: statuses, the gateway on each HTTP version, and maintenance.

usage: etcd_api_test.py QUORATE QUORATE_NODE
"""
import base64
import contextlib
import http.client
import json
import pathlib
import random
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.parse

import grpc

import admin_api
import history_example as example
import raw_http2 as h2
from common import wait_until
from etcd_cluster import NAMESPACE, OUTSIDER_PASSWORD, READER_PASSWORD, ROOT_PASSWORD, Quorate, encoded, post
from grpc_client import Api, GrpcCluster, Stub, failure, message_type
from grpc_main import main
from raw_http2 import call, field, message

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
FIXTURE = pathlib.Path(__file__).resolve().parents[1] / 'fixtures' / 'backup-format-3.bin'
PORT = 17600
RANGE, PUT, DELETE, TXN = (f'/etcdserverpb.KV/{name}' for name in ('Range', 'Put', 'DeleteRange', 'Txn'))
DEADLINE_EXCEEDED, PERMISSION_DENIED, UNIMPLEMENTED, UNAVAILABLE = 4, 7, 12, 14
PAGES = {'/health': '{"health":"true"}', '/version': '{"etcdserver":"3.6.11","etcdcluster":"3.6.0","storage":"3.6.0"}',
         '/livez': 'ok\n', '/readyz': 'ok\n'}
READYZ_CHECKS = ('data_corruption', 'serializable_read', 'linearizable_read', 'non_learner')


def status_of(trailers):
    return int(trailers['grpc-status']), urllib.parse.unquote(trailers.get('grpc-message', ''))


def raw_call(endpoint, path, body=b'', headers=None):
    """Returns the status, and the response message."""
    with h2.Connection(endpoint) as connection:
        connection.send(call(1, path, message(body), headers))
        data = b''
        for one in connection.frames():
            assert one.type not in (h2.RST_STREAM, h2.GOAWAY), one
            if one.type == h2.DATA:
                data += one.payload
            if one.type == h2.HEADERS and one.flags & h2.END_STREAM:
                return status_of(one.payload), data[5:]
    raise ConnectionError('the node closed the connection')


def curl_command(cluster, version, path, *flags, node=1):
    protocol = {'1.0': '--http1.0', '1.1': '--http1.1', '2': '--http2' if cluster.tls else '--http2-prior-knowledge'}[version]
    return ['curl', '--disable', '--silent', '--show-error', '--noproxy', '*', '--max-time', '60', protocol, *flags,
            f'{cluster.scheme}://{cluster.endpoints[node]}{path}']


def curl(cluster, version, path, *flags, body=None, node=1):
    """Returns the HTTP status and the body."""
    flags = ['--write-out', '\n%{http_code} %{http_version}', *flags, *([] if body is None else ['--data-binary', '@-'])]
    done = subprocess.run(curl_command(cluster, version, path, *flags, node=node), input=json.dumps(body), text=True,
                          capture_output=True, check=False)
    assert done.returncode == 0, (version, path, done.stderr)
    text, _, last_line = done.stdout.rpartition('\n')
    status, used = last_line.split()
    assert used[0] == version[0], f'HTTP/{used} instead of HTTP/{version}'
    return int(status), text


def send_post(connection, path, body, version='1.1'):
    text = body if isinstance(body, str) else json.dumps(body)
    connection.sendall(f'POST /v3/{path} HTTP/{version}\r\nHost: node\r\nContent-Length: {len(text)}\r\n\r\n{text}'.encode())


def read_head(stream):
    """Returns the HTTP status and the headers."""
    return int(stream.readline().split()[1]), http.client.parse_headers(stream)


def chunks(stream):
    while True:
        chunk = stream.read(int(stream.readline(), 16))
        assert stream.read(2) == b'\r\n'
        if not chunk:
            return
        yield chunk


class GatewayTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Quorate(NODE, PORT, size=1))
        cls.endpoint = cls.cluster.endpoints[1]
        cls.api = cls.enterClassContext(Api(cls.endpoint))

    def connect(self):
        connection = self.enterContext(socket.create_connection(self.endpoint.split(':'), timeout=60))
        return connection, self.enterContext(connection.makefile('rb'))

    def test_unknown_enum_names_are_refused(self):
        key = encoded('guarded')
        put = {'request_put': {'key': key}}
        padding = {'request_put': {'key': encoded('padding'), 'value': encoded('v' * 40_000)}}  # then another thread parses the body
        cases = [('target', 'kv/txn', {'compare': [{'key': key, 'target': 'MODIFIED', 'mod_revision': 5}], 'success': [put]}),
                 ('target', 'kv/txn', {'compare': [{'key': key, 'target': 'mod', 'mod_revision': 5}], 'success': [put]}),
                 ('result', 'kv/txn', {'compare': [{'key': key, 'result': 'NOTEQUAL', 'version': 0}], 'success': [put], 'future': 1}),
                 ('result', 'kv/txn', {'compare': [{'key': key, 'result': 'NOTEQUAL', 'version': 0}], 'success': [put, padding]}),
                 ('result', 'kv/txn', {'success': [{'requestTxn': {'compare': [{'key': key, 'result': 'LES'}], 'success': [put]}}]}),
                 ('sort_order', 'kv/range', {'key': key, 'sortOrder': 'DESC'}),
                 ('filters', 'watch', {'create_request': {'key': key, 'filters': ['NOPUT', 'NO_DELETE']}})]
        for number, (name, path, body) in enumerate(cases):
            with self.subTest(name, case=number):
                status, reply = post(self.endpoint, path, body)
                self.assertEqual((status, reply.get('code')), (400, 3), reply)
                self.assertIn(f'unknown value for the enum field {name}; use one of', reply['message'])
                self.assertEqual(self.api.etcd.Range(key=b'guarded').count, 0)

    def test_unknown_fields_are_ignored(self):
        key = encoded('future')
        for result, holds in (('NOT_EQUAL', True), (3, True), ('LESS', False)):
            compare = {'key': key, 'target': 'MOD', 'result': result, 'mod_revision': -5, 'future': {'target': 'NONE'}}
            status, reply = post(self.endpoint, 'kv/txn', {'compare': [compare], 'success': [{'request_put': {'key': key, 'future': [1]}}],
                                                           'future': 'x'})
            self.assertEqual((status, reply.get('succeeded', False)), (200, holds), reply)
        self.assertEqual(self.api.etcd.Range(key=b'future').kvs[0].version, 2)

    def test_each_chunk_of_a_watch_is_one_response(self):
        values = [random.Random(size).randbytes(size) for size in (1, 2, 3, 30_000, 4, 100_000, 1 << 20, 5, 1 << 20, 6)]
        start = min(self.api.etcd.Put(key=b'chunks', value=value).header.revision for value in values)
        connection, stream = self.connect()
        send_post(connection, 'watch', json.dumps({'create_request': {'key': encoded('chunks'), 'start_revision': start}}) * 2)
        status, headers = read_head(stream)
        self.assertEqual((status, headers['Transfer-Encoding']), (200, 'chunked'))
        responses = (json.loads(chunk)['result'] for chunk in chunks(stream))
        received = {'0': [], '1': []}

        def read_events(count):
            while any(len(events) < count for events in received.values()):
                response = next(responses)
                received[response.get('watch_id', '0')] += [base64.b64decode(event['kv']['value']) for event in response.get('events', [])]

        read_events(len(values))
        for value in values:
            self.api.etcd.Put(key=b'chunks', value=value)
        read_events(2 * len(values))
        self.assertTrue(received == {'0': 2 * values, '1': 2 * values})

    def test_a_connection_is_reused_after_plain_chunked_and_failed_responses(self):
        lease = self.api.etcd_leases.LeaseGrant(TTL=600).ID
        for number in range(5):
            self.api.etcd.Put(key=b'reused/%d' % number, value=bytes(1 << 20))
        connection, stream = self.connect()
        for _ in range(2):
            for body, expected in (({'key': encoded('reused')}, 200), ({}, 400)):
                send_post(connection, 'kv/put', body)
                status, headers = read_head(stream)
                self.assertEqual(status, expected, json.loads(stream.read(int(headers['Content-Length']))))
            send_post(connection, 'lease/keepalive', json.dumps({'ID': str(lease)}) * 3)
            self.assertEqual(read_head(stream)[0], 200)
            self.assertEqual([json.loads(chunk)['result']['TTL'] for chunk in chunks(stream)], ['600'] * 3)
            send_post(connection, 'kv/range', {'key': encoded('reused/'), 'range_end': encoded('reused0')})
            self.assertEqual(read_head(stream)[0], 200)
            self.assertEqual(len(json.loads(b''.join(chunks(stream)))['kvs']), 5)

    def test_streams_without_chunks(self):
        value = 'v' * 200_000
        start = self.api.etcd.Put(key=b'lines', value=value.encode()).header.revision
        request = json.dumps({'create_request': {'key': encoded('lines'), 'start_revision': start}})
        connection, stream = self.connect()
        send_post(connection, 'watch', request, '1.0')
        status, headers = read_head(stream)
        self.assertEqual((status, headers['Transfer-Encoding']), (200, None))
        self.assertTrue(json.loads(stream.readline())['result']['created'])
        self.assertEqual(json.loads(stream.readline())['result']['events'][0]['kv']['value'], encoded(value))

        connection = self.enterContext(h2.Connection(self.endpoint))
        connection.send(call(1, '/v3/watch', request.encode(), {'content-type': 'application/json'}))
        data = b''
        while data.count(b'\n') < 2:
            data += next(one for one in connection.frames() if one.type == h2.DATA).payload
        created, changed = (json.loads(line)['result'] for line in data.splitlines())
        self.assertEqual((created['created'], changed['events'][0]['kv']['value']), (True, encoded(value)))

    def test_pages_and_calls_on_each_http_version(self):
        value = encoded('v' * (1 << 20))
        for version in ('1.0', '1.1', '2'):
            with self.subTest(version):
                self.assertEqual({path: curl(self.cluster, version, path) for path in PAGES},
                                 {path: (200, text) for path, text in PAGES.items()})
                self.assertEqual(curl(self.cluster, version, '/health?serializable=true'), (200, PAGES['/health']))
                status, text = curl(self.cluster, version, '/metrics')
                self.assertEqual((status, '\nquorate_grpc_connections ' in text), (200, True))
                for number in range(5):
                    put = {'key': encoded(f'http/{number}'), 'value': value}
                    self.assertEqual(curl(self.cluster, version, '/v3/kv/put', body=put)[0], 200)
                status, text = curl(self.cluster, version, '/v3/kv/range', body={'key': encoded('http/'), 'range_end': encoded('http0')})
                self.assertEqual((status, [row['value'] == value for row in json.loads(text)['kvs']]), (200, [True] * 5))
                status, text = curl(self.cluster, version, '/v3/kv/put', body={})
                self.assertEqual((status, json.loads(text)['message']), (400, 'etcdserver: key is not provided'))
                self.assertEqual(curl(self.cluster, version, '/v3/kv/put', '--header', 'Origin: http://page.test', body=put)[0], 403)
                self.assertEqual(curl(self.cluster, version, '/v3/kv/range')[0], 501)

    def test_single_checks_and_head(self):
        for version in ('1.1', '2'):
            with self.subTest(version):
                for path in ('/livez/serializable_read', *(f'/readyz/{name}' for name in READYZ_CHECKS)):
                    self.assertEqual(curl(self.cluster, version, path), (200, 'ok\n'))
                self.assertEqual(curl(self.cluster, version, '/readyz?exclude=non_learner&verbose&exclude=data_corruption'),
                                 (200, '[+]serializable_read ok\n[+]linearizable_read ok\nok\n'))
                for path in ('/readyz/', '/readyz/unknown', '/livez/linearizable_read'):
                    self.assertEqual(curl(self.cluster, version, path)[0], 404)
        connection, stream = self.connect()
        for path in (*PAGES, '/metrics'):  # a body would be read as the next status line
            connection.sendall(f'HEAD {path} HTTP/1.1\r\nHost: node\r\n\r\n'.encode())
            self.assertEqual(read_head(stream)[0], 200)
        connection = self.enterContext(h2.Connection(self.endpoint))
        connection.send(call(1, '/health', b'', {':method': 'HEAD', 'content-type': 'text/plain'}))
        frames = (one for one in connection.frames() if one.stream == 1)
        self.assertEqual((next(frames).payload[':status'], next(frames)), ('200', (h2.DATA, h2.END_STREAM, 1, b'')))

    def test_the_authorities_of_old_go_clients_are_accepted(self):
        for authority in ('#initially=[127.0.0.1:2379]', '#initially=[http://127.0.0.1:2379;http://127.0.0.2:2379]',
                          'http://127.0.0.1:2379', 'etcd-endpoints://0xc000/127.0.0.1:2379', '[::1]:2379', ''):
            with self.subTest(authority):
                self.assertEqual(raw_call(self.endpoint, RANGE, field(1, b'a'), {':authority': authority})[0], (0, ''))

    def test_member_list_ignores_the_authority(self):
        """Without grpc_addresses, the node has to find its own address."""
        (self.cluster.directory / 'unlisted').mkdir()
        cluster = self.enterContext(GrpcCluster(self.cluster.directory / 'unlisted', PORT + 40, 1, etcd_namespace='default'))
        arguments, endpoint = cluster.arguments, cluster.grpc_place(1)
        cluster.arguments = lambda node: arguments(node, grpc_addresses={})
        cluster.create(NODE)
        cluster.add_namespace('default', history=True)
        status, data = raw_call(endpoint, '/etcdserverpb.Cluster/MemberList', headers={':authority': 'other.test:1'})
        members = message_type('etcdserverpb.MemberListResponse').FromString(data).members
        self.assertEqual((status, [list(member.clientURLs) for member in members]), ((0, ''), [[f'http://{endpoint}']]))
        _, reply = post(endpoint, 'cluster/member/list', {}, {'Host': 'other.test:1'})
        self.assertEqual(reply['members'][0]['clientURLs'], [f'http://{endpoint}'])

    def test_errors_have_the_http_status_of_etcd(self):
        key = encoded('refused')
        lease = self.api.etcd_leases.LeaseGrant(TTL=3600).ID
        for path, body, code, status in (('kv/put', {}, 3, 400), ('kv/put', {'key': key, 'lease': lease + 1}, 5, 404),
                                         ('lease/grant', {'ID': lease, 'TTL': 60}, 9, 400), ('auth/authenticate', {'name': 'a'}, 9, 400),
                                         ('kv/range', {'key': key, 'revision': 1 << 40}, 11, 400)):
            for version in ('1.1', '2'):
                with self.subTest(path, code=code, version=version):
                    seen, text = curl(self.cluster, version, f'/v3/{path}', body=body)
                    self.assertEqual((seen, json.loads(text)['code']), (status, code))

    def test_range_stream_is_unimplemented(self):
        """kube-apiserver tries this method of etcd 3.7 whatever the version, and falls back to Range only after this code."""
        self.assertEqual(raw_call(self.endpoint, '/etcdserverpb.KV/RangeStream', field(1, b'a'))[0][0], UNIMPLEMENTED)

    def test_a_watch_from_a_negative_revision_ends_as_compacted(self):
        self.api.etcd.Put(key=b'negative')
        for revision in (-1, -2):
            watch = Stub(self.api, 'etcdserverpb.Watch').Watch(create_request={'key': b'negative', 'start_revision': revision})
            ending = next(response for response in watch if response.canceled or response.events)
            watch.cancel()
            self.assertTrue(ending.canceled and ending.compact_revision > 0, ending)

    def test_unimplemented_methods_name_a_replacement(self):
        for method, path, replacement in (('etcdserverpb.Cluster/MemberAdd', 'cluster/member/add', '`quorate members`'),
                                          ('etcdserverpb.Cluster/MemberRemove', 'cluster/member/remove', '`quorate members`'),
                                          ('etcdserverpb.Auth/UserAdd', 'auth/user/add', 'users_file'),
                                          ('etcdserverpb.Auth/AuthEnable', 'auth/enable', 'users_file'),
                                          ('etcdserverpb.Maintenance/Hash', 'maintenance/hash', 'HashKV'),
                                          ('etcdserverpb.Maintenance/Downgrade', 'maintenance/downgrade', '`quorate restore`')):
            with self.subTest(method):
                (code, text), _ = raw_call(self.endpoint, f'/{method}')
                self.assertEqual(code, UNIMPLEMENTED)
                self.assertIn(replacement, text)
                status, reply = post(self.endpoint, path, {})
                self.assertEqual((status, reply['message']), (501, text))


class MaintenanceTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = Quorate(NODE, PORT)
        cluster.nodes.settings['balance_leaders'] = False
        cls.cluster = cls.enterClassContext(cluster)
        cls.etcdctl = cluster.etcdctl
        cls.api = cls.enterClassContext(Api(cluster.endpoints[1]))
        cls.api.etcd_leases.LeaseGrant(ID=7, TTL=3600)
        for number in range(5):  # several pages
            cls.api.etcd.Put(key=b'large/%d' % number, value=random.Random(number).randbytes(1 << 20), lease=7 * (number % 2))
        with cluster.nodes.client(1, NAMESPACE) as client:
            client.retry('MSET', *(word for number in range(2500) for word in (f'small/{number}', number)))

    def quorate(self, *words, code=0):
        done = subprocess.run([QUORATE, *words, '--json'], text=True, capture_output=True, timeout=120, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def restore(self, file):
        """Returns a client of a new cluster that holds the file's data."""
        directory = self.cluster.directory / f'{file.name}.restored'
        directory.mkdir()
        target = self.enterContext(GrpcCluster(directory, PORT + 40, 1, etcd_namespace=NAMESPACE))
        target.create(NODE)
        target.add_namespace('default')
        self.quorate('restore', file, '--at', target.place(1))
        return self.enterContext(target.api(1))

    def test_a_snapshot_is_a_backup(self):
        file = self.cluster.directory / 'snapshot.db'
        revision = self.api.etcd.Put(key=b'last', value=b'before the snapshot').header.revision
        self.etcdctl('snapshot', 'save', file, nodes=[self.cluster.leader() % 3 + 1])
        rows = example.rows_of(self.api)
        space, = self.quorate('backup', '--verify', file)['namespaces']
        self.assertEqual((space['name'], space['keys'], space['history']['revision']), (NAMESPACE, len(rows), revision))
        restored = self.restore(file)
        self.assertTrue(example.rows_of(restored) == rows)
        self.assertEqual(example.leases_of(restored), {7: 3600})
        self.assertGreater(restored.etcd.Range(key=b'last').header.revision, revision)

    def test_the_stored_snapshot_restores(self):
        stored = FIXTURE.read_bytes()
        self.assertEqual((stored[:9], len(stored) % 512), (b'QUORATEB\3', 32))
        space, = self.quorate('backup', '--verify', FIXTURE)['namespaces']
        self.assertEqual(space['history'], {'revision': example.REVISION, **example.RETENTION, 'leases': len(example.LEASES)})
        restored = self.restore(FIXTURE)
        self.assertEqual((example.rows_of(restored), example.leases_of(restored)), (example.ROWS, example.LEASES))
        corrupt = self.cluster.directory / 'corrupt.db'
        for data in (stored[:-1], stored[:-10] + b'\1' + stored[-9:], stored + bytes(512)):
            corrupt.write_bytes(data)
            self.assertIn('error', self.quorate('backup', '--verify', corrupt, code=1))

    def hashes(self, *flags):
        self.cluster.wait_for(*self.cluster.ids)
        replies = json.loads(self.etcdctl('endpoint', 'hashkv', '--cluster', '-w', 'json', *flags, nodes=[1]))
        self.assertEqual(len({reply['HashKV']['header']['member_id'] for reply in replies}), 3)
        return {reply['HashKV']['hash'] for reply in replies}

    def test_hashkv_is_equal_on_all_members(self):
        revision = self.api.etcd.Put(key=b'to hash', value=b'1').header.revision
        before = self.hashes()
        self.api.etcd.Put(key=b'to hash', value=b'2')  # in the last page
        after = self.hashes()
        self.assertEqual((len(before), len(after), len(before | after)), (1, 1, 2))
        self.assertEqual(self.hashes(f'--rev={revision}'), before)
        with self.assertRaisesRegex(grpc.RpcError, 'required revision is a future revision'):
            Stub(self.api, 'etcdserverpb.Maintenance').HashKV(revision=revision + 100)

    def test_hashkv_names_the_revision_that_it_has_hashed(self):
        earlier, last = (self.api.etcd.Put(key=b'to hash').header.revision for _ in range(2))
        for requested, hashed in ((0, last), (-1, last), (last, last), (earlier, earlier)):
            reply = Stub(self.api, 'etcdserverpb.Maintenance').HashKV(revision=requested)
            self.assertEqual((reply.hash_revision, reply.header.revision), (hashed, last))

    def test_each_part_of_a_snapshot_names_the_storage_version(self):
        self.assertEqual({part.version for part in Stub(self.api, 'etcdserverpb.Maintenance').Snapshot()}, {'3.6.0'})

    def test_status_and_defrag_of_the_cluster(self):
        statuses = json.loads(self.etcdctl('endpoint', 'status', '--cluster', '-w', 'json', nodes=[2]))
        self.assertEqual({one['Endpoint']: (one['Status']['header']['member_id'], one['Status']['version']) for one in statuses},
                         {f'http://{endpoint}': (node, '3.6.11') for node, endpoint in self.cluster.endpoints.items()})
        self.assertEqual(self.etcdctl('defrag', '--cluster', nodes=[2]).count('Finished defragmenting'), 3)

    def test_move_leader(self):
        for _ in range(2):
            target = self.cluster.leader() % 3 + 1
            self.assertIn('Leadership transferred', self.etcdctl('move-leader', target))
            self.assertEqual(self.cluster.leader(), target)
        for node, transferee, text in ((target, 9, 'bad leader transferee'), (target, (1 << 32) + 1, 'bad leader transferee'),
                                       (target % 3 + 1, target, 'not leader')):
            status, reply = post(self.cluster.endpoints[node], 'maintenance/transfer-leadership', {'targetID': transferee})
            self.assertEqual((status, reply['message']), (400, f'etcdserver: {text}'))


class StatusTest(unittest.TestCase):
    def test_size_and_quota_are_never_0(self):
        """etcdctl 3.6 divides by the size."""
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        cluster = self.enterContext(GrpcCluster(directory, PORT, 1, etcd_namespace=NAMESPACE))
        cluster.create(NODE)
        client, unlimited = self.enterContext(cluster.client(1, cluster.add_namespace(NAMESPACE))), (1 << 63) - 1
        for words, size, quota in ((['PING'], 1, unlimited), (['SET', 'key', 'value'], 8, unlimited),
                                   (['NS.QUOTA', NAMESPACE, 0, 5000], 8, 5000), (['DEL', 'key'], 1, 5000),
                                   (['NS.QUOTA', NAMESPACE, 10, 0], 1, unlimited)):
            with self.subTest(words):
                client.retry(*words)
                _, reply = post(cluster.grpc_place(1), 'maintenance/status', {})
                self.assertEqual([int(reply[name]) for name in ('dbSize', 'dbSizeInUse', 'dbSizeQuota')], [size, size, quota])
                self.assertEqual((reply['storageVersion'], reply['downgradeInfo']), ('3.6.0', {}))

    def test_the_fields_of_3_6_have_the_numbers_of_etcd(self):
        cluster = self.enterContext(Quorate(NODE, PORT, size=1))
        _, status = raw_call(cluster.endpoints[1], '/etcdserverpb.Maintenance/Status')
        self.assertIn(field(2, b'3.6.11') + b'\x18\1', status)  # and a size of 1 for the new namespace
        self.assertTrue(status.endswith(field(11, b'3.6.0') + b'\x60' + b'\xff' * 8 + b'\x7f' + field(13, b'')), status)
        self.assertTrue(raw_call(cluster.endpoints[1], '/etcdserverpb.Maintenance/HashKV')[1].endswith(b'\x20\1'))


class WithoutGrantTest(unittest.TestCase):
    def test_health_members_and_alarms_need_only_a_login(self):
        cluster = self.enterContext(Quorate(NODE, PORT, {'request_timeout_ms': 2000}, users=True))
        outsider = f'--user=outsider:{OUTSIDER_PASSWORD}'
        cluster.etcdctl(f'--user=root:{ROOT_PASSWORD}', 'put', 'health', 'secret')
        self.assertEqual(cluster.etcdctl(outsider, 'endpoint', 'health').count('is healthy'), 3)
        self.assertEqual(cluster.etcdctl(outsider, 'member', 'list'), cluster.etcdctl(f'--user=root:{ROOT_PASSWORD}', 'member', 'list'))
        self.assertEqual(cluster.etcdctl(outsider, 'alarm', 'list'), '')
        login = {'authorization': 'Basic ' + encoded(f'outsider:{OUTSIDER_PASSWORD}')}
        read, denied = field(1, b'health'), ((PERMISSION_DENIED, 'etcdserver: permission denied'), b'')
        serializable = read + b'\x38\1'
        for path, body in ((RANGE, read), (RANGE, serializable), (RANGE, b''), ('/etcdserverpb.Maintenance/Alarm', b'\x08\2')):
            self.assertEqual(raw_call(cluster.endpoints[1], path, body, login), denied)
        self.assertEqual(post(cluster.endpoints[1], 'kv/range', {'key': encoded('health')}, login)[0], 403)

        # etcdctl takes a denied read for health, so that read must fail in another way now.
        cluster.nodes.kill(2, 3)
        self.assertEqual(raw_call(cluster.endpoints[1], RANGE, read, login)[0][0], UNAVAILABLE)
        self.assertEqual(raw_call(cluster.endpoints[1], RANGE, serializable, login), denied)
        done = subprocess.run(cluster.etcdctl_command(outsider, '--command-timeout=1s', 'endpoint', 'health', nodes=[1]), text=True,
                              capture_output=True, check=False)
        self.assertEqual((done.returncode, 'is unhealthy' in done.stdout + done.stderr), (1, True), done.stderr)


class OutageTest(unittest.TestCase):
    """The leader loses both followers. They are paused, so that every node keeps its lease timers."""

    def setUp(self):
        self.cluster = Quorate(NODE, PORT)
        self.cluster.nodes.settings['balance_leaders'] = False
        self.enterContext(self.cluster)
        self.leader = self.cluster.leader()
        self.endpoint = self.cluster.endpoints[self.leader]
        self.api = self.enterContext(Api(self.endpoint))

    @contextlib.contextmanager
    def without_majority(self):
        followers = [process for node, process in self.cluster.processes.items() if node != self.leader]
        for process in followers:
            process.send_signal(signal.SIGSTOP)
        yield
        for process in followers:
            process.send_signal(signal.SIGCONT)
        self.cluster.wait_for(*self.cluster.ids)

    def test_statuses_and_leases(self):
        ttl = 10
        leases = [self.api.etcd_leases.LeaseGrant(TTL=ttl).ID for _ in range(5)]
        for lease in leases:
            self.api.etcd.Put(key=b'held/%d' % lease, lease=lease)
        self.assertEqual(raw_call(self.endpoint, RANGE, field(1, b'a'), {'hasleader': 'true'})[0], (0, ''))
        self.assertEqual(self.renew(leases), [ttl] * len(leases))
        idle = self.enterContext(h2.Connection(self.endpoint))
        for stream, method in ((1, 'Lease/LeaseKeepAlive'), (3, 'Watch/Watch')):
            idle.send(h2.frame(h2.HEADERS, h2.END_HEADERS, stream, h2.header_block(f'/etcdserverpb.{method}', {'hasleader': 'true'})))
        idle.send(h2.frame(h2.HEADERS, h2.END_HEADERS, 5, h2.header_block('/etcdserverpb.Lease/LeaseKeepAlive')))
        with self.without_majority():
            ends_at = time.monotonic() + ttl + 1
            self.check_deadlines()
            self.check_hasleader()
            self.check_idle_streams(idle)
            self.check_pages()
            self.check_request_timeout()
            time.sleep(max(0, ends_at - time.monotonic()))
        # A short lease expires: so the clock of leases runs again, and the grace period of the election has ended.
        short = self.api.etcd_leases.LeaseGrant(TTL=1).ID
        wait_until(lambda: short not in [lease.ID for lease in self.api.etcd_leases.LeaseLeases().leases], 'the short lease expires')
        self.assertEqual(self.renew(leases), [ttl] * len(leases))
        self.assertEqual(self.api.etcd.Range(key=b'held/', range_end=b'held0').count, len(leases))
        self.assertEqual([row.version for row in self.api.etcd.Range(key=b'late/', range_end=b'late0').kvs if row.version > 1], [])
        self.assertEqual(self.api.etcd.Range(key=b'refused').count, 0)

    def renew(self, leases):
        return [next(self.api.etcd_leases.LeaseKeepAlive(ID=lease)).TTL for lease in leases]

    def check_deadlines(self):
        """etcd's Go client repeats a write after DEADLINE_EXCEEDED. This client has no timer, so it sees the node's status."""
        writes = {1: (PUT, field(1, b'late/put')), 3: (DELETE, field(1, b'absent')),
                  5: (TXN, field(2, field(2, field(1, b'late/txn')))), 7: ('/etcdserverpb.Lease/LeaseGrant', b'\x08\x64')}
        calls, endings = {**writes, 9: (RANGE, field(1, b'a'))}, {}
        with h2.Connection(self.endpoint) as connection:
            sent_at = time.monotonic()
            connection.send(b''.join(call(stream, path, message(body), {'grpc-timeout': '200m'}) for stream, (path, body) in calls.items()))
            while len(endings) < len(calls):
                one = next(one for one in connection.frames() if one.type == h2.HEADERS)
                self.assertGreaterEqual(time.monotonic() - sent_at, 0.2, one)
                endings[one.stream] = one.payload
        for stream in writes:
            self.assertEqual((*status_of(endings[stream]), endings[stream]['quorate-outcome']),
                             (UNAVAILABLE, 'etcdserver: request timed out', 'unknown'), writes[stream])
        self.assertEqual((status_of(endings[9])[0], endings[9]['quorate-outcome']), (DEADLINE_EXCEEDED, 'not-applied'))

    def check_hasleader(self):
        no_leader, required = (UNAVAILABLE, 'etcdserver: no leader'), {'hasleader': 'true'}
        serializable = field(1, b'a') + b'\x38\1'
        wait_until(lambda: raw_call(self.endpoint, RANGE, serializable, required)[0] == no_leader, 'a serializable read is refused')
        self.assertEqual(raw_call(self.endpoint, RANGE, serializable)[0], (0, ''))
        self.assertEqual(raw_call(self.endpoint, PUT, field(1, b'refused'), required)[0], no_leader)
        for version in ('1.1', '2'):
            status, text = curl(self.cluster, version, '/v3/kv/range', '--header', 'Grpc-Metadata-hasleader: true',
                                body={'key': encoded('a'), 'serializable': True}, node=self.leader)
            self.assertEqual((status, json.loads(text)['message']), (503, no_leader[1]))

    def check_idle_streams(self, connection):
        headers = (one for one in connection.frames() if one.type == h2.HEADERS)
        endings = {one.stream: status_of(one.payload) for one in (next(headers), next(headers))}
        self.assertEqual(endings, dict.fromkeys((1, 3), (UNAVAILABLE, 'etcdserver: no leader')))
        self.assertEqual([one for one in connection.sync() if one.stream == 5], [])

    def check_pages(self):
        passing = ('/health?exclude=NOSPACE&serializable=true', '/livez/serializable_read', '/readyz/serializable_read',
                   '/readyz?exclude=linearizable_read')
        expected = {'/health': 503, '/health?serializable=false': 503, '/readyz': 503, '/readyz/linearizable_read': 503,
                    '/livez': 200, '/version': 200, **dict.fromkeys(passing, 200)}
        for version in ('1.1', '2'):
            self.assertEqual({path: curl(self.cluster, version, path, node=self.leader)[0] for path in expected}, expected)

    def check_request_timeout(self):
        """Without a deadline, the node's own timeout ends a write."""
        self.assertEqual(raw_call(self.endpoint, PUT, field(1, b'late/unlimited'))[0][0], UNAVAILABLE)


class ProbeTest(unittest.TestCase):
    def check(self, serves):
        wait_until(lambda: admin_api.is_ready(self.cluster, 1), 'the node is ready')
        wait_until(lambda: (failure(self.api.etcd.Range, key=b'a')[0] == 'OK') == serves, 'the change has taken effect')
        status = 200 if serves else 503
        expected = {**dict.fromkeys(('/health', '/readyz/linearizable_read', '/readyz/serializable_read?verbose'), status),
                    **dict.fromkeys(('/livez', '/livez/serializable_read', '/health?exclude=NOSPACE&serializable=true',
                                     '/readyz/data_corruption', '/readyz/non_learner'), 200), '/readyz/unknown': 404}

        def statuses(port, paths):
            found = {}
            for path in paths:
                with contextlib.closing(http.client.HTTPConnection('127.0.0.1', port, timeout=60)) as connection:
                    connection.request('GET', path)
                    found[path] = connection.getresponse().status
            return found

        for port, pages in ((PORT + 21, {**expected, '/readyz': 200}), (PORT + 31, {**expected, '/readyz': status})):
            wait_until(lambda: statuses(port, pages) == pages, f'port {port} answers {pages}')
        for service, is_serving in (('', serves), ('etcdserverpb.KV', serves), ('v3lockpb.Lock', serves), ('quorate.v1.KV', True)):
            wait_until(lambda: self.api.health.Check(service=service).status == (1 if is_serving else 2), f'the health of "{service}"')

    def test_probes_succeed_only_while_calls_are_served(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(GrpcCluster(directory, PORT, 1, etcd_namespace=NAMESPACE))
        self.cluster.create(NODE)
        self.api, client = self.enterContext(self.cluster.api(1)), self.enterContext(self.cluster.client(1))
        self.check(serves=False)
        for command, arguments, serves in (('NS.CREATE', ['strong'], False), ('NS.HISTORY', ['ON'], True),
                                           ('NS.RESTORE', ['BEGIN', 7], False), ('NS.RESTORE', ['END', 7], True),
                                           ('NS.MODE', ['eventual'], False), ('NS.MODE', ['strong'], True), ('NS.DROP', [], False)):
            with self.subTest(command, arguments=arguments):
                client.retry(command, NAMESPACE, *arguments)
                self.check(serves)


class CrashTest(unittest.TestCase):
    def test_only_a_linearizable_member_list_needs_a_quorum(self):
        cluster = self.enterContext(Quorate(NODE, PORT))

        def members(linearizable):
            return len(post(cluster.endpoints[1], 'cluster/member/list', {'linearizable': linearizable})[1].get('members', []))

        wait_until(lambda: members(True) == 3, 'node 1 lists the members')
        cluster.nodes.kill(2, 3)
        self.assertEqual((members(True), members(False)), (0, 3))

    def test_a_node_that_restarts_alone_serves_serializable_reads(self):
        """It shows what it had flushed. If the crash came before that, the write is repeated and gets more time."""
        cluster = self.enterContext(Quorate(NODE, PORT))
        read = {'key': encoded('kept'), 'serializable': True}
        for seconds in (0.5, 2, 8, 30):
            value = encoded(str(seconds))
            wait_until(lambda: cluster.ask(1, 'kv/put', {'key': encoded('kept'), 'value': value}), 'the write succeeds')
            time.sleep(seconds)
            cluster.nodes.kill()
            cluster.start(1)
            wait_until(lambda: curl(cluster, '1.1', '/readyz/serializable_read')[0] == 200, 'the replica is loaded')
            _, reply = post(cluster.endpoints[1], 'kv/range', read)
            if [row['value'] for row in reply.get('kvs', [])] == [value]:
                return
            for node in (2, 3):
                cluster.start(node)
        self.fail(reply)


class TlsTest(unittest.TestCase):
    def test_pages_and_calls_after_alpn(self):
        cluster = self.enterContext(Quorate(NODE, PORT, size=1, users=True, tls=True))
        tls = [word for flag in cluster.tls_flags('reader') for word in flag.split('=', 1)]
        for version in ('1.1', '2'):
            with self.subTest(version):
                for path, text in PAGES.items():
                    self.assertEqual(curl(cluster, version, path, *tls), (200, text))
                self.assertEqual(curl(cluster, version, '/metrics', *tls)[0], 200)
                self.assertEqual([curl(cluster, version, f'/v3/kv/{name}', *tls, body={'key': encoded('a')})[0]
                                  for name in ('range', 'put')], [200, 403])


class UsersTest(unittest.TestCase):
    """`setUpModule` starts its node, so that the login timeout passes while the other tests run."""
    cluster = idle = logged_in = None

    def test_metrics_need_a_login(self):
        _, login = post(self.cluster.endpoints[1], 'auth/authenticate', {'name': 'reader', 'password': READER_PASSWORD})
        for version in ('1.1', '2'):
            with self.subTest(version):
                self.assertEqual([curl(self.cluster, version, path)[0] for path in PAGES], [200] * len(PAGES))
                for flags, expected in (((), 401), (('--user', 'reader:wrong'), 401), (('--user', f'reader:{READER_PASSWORD}'), 200),
                                        (('--header', f'Authorization: {login["token"]}'), 200)):
                    status, text = curl(self.cluster, version, '/metrics', *flags)
                    self.assertEqual((status, 'quorate_' in text), (expected, expected == 200), flags)

    def test_goaway_precedes_the_close_at_the_login_timeout(self):
        self.assertEqual([one.type for one in self.idle.frames()][-1:], [h2.GOAWAY])
        self.assertNotIn(h2.GOAWAY, [one.type for one in self.logged_in.sync()])


def setUpModule():
    cluster = UsersTest.cluster = unittest.enterModuleContext(Quorate(NODE, PORT + 80, size=1, users=True))
    UsersTest.logged_in, UsersTest.idle = (unittest.enterModuleContext(h2.Connection(cluster.endpoints[1])) for _ in range(2))
    UsersTest.logged_in.send(call(1, RANGE, message(field(1, b'a')), {'authorization': 'Basic ' + encoded(f'root:{ROOT_PASSWORD}')}))
    assert status_of(UsersTest.logged_in.ending(1)) == (0, '')


if __name__ == '__main__':
    main()
