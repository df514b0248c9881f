#!/usr/bin/python3
"""Mistakes can be seen and undone: the audit log, restoring under another name, and errors that name what was wrong.

usage: operator_test.py QUORATE QUORATE_NODE
"""
import base64
import contextlib
import hashlib
import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import threading
import unittest

import admin_api
from common import memory_directory, request, wait_until
from grpc_client import GrpcCluster, failure
from grpc_main import main

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
BACKUPS_PAGE = pathlib.Path(__file__).resolve().parents[2] / 'docs/operate/backups.md'


class OperatorTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(memory_directory()))

    def create(self, size=1, **settings):
        self.cluster = self.enterContext(GrpcCluster(self.directory, 7000, size, **settings))
        self.cluster.create(NODE)
        return self.enterContext(self.cluster.client(1))

    def shell(self, script, code=0):
        environment = {**os.environ, 'PATH': f'{QUORATE.parent}:{NODE.parent}:{os.environ["PATH"]}', 'QUORATE_AT': '127.0.0.1:7001'}
        done = subprocess.run(['sh', '-ec', script], cwd=self.directory, env=environment, text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_every_protocol_logs_who_did_what(self):
        password = 'sha256:salt:' + hashlib.sha256(b'saltsecret').hexdigest()
        users = {name: {'password': password, 'may': {'*': grant}} for name, grant in (('ann', 'admin'), ('bob', 'write'))}
        (self.directory / 'users').write_text(json.dumps(users))
        ann = self.create(users_file='users', etcd_namespace='etcd')
        ann.retry('AUTH', 'ann', 'secret')
        ann.retry('NS.CREATE', 'etcd', 'strong')
        ann.retry('NS.HISTORY', 'etcd', 'ON')
        seen = len(self.cluster.events(1, 'audit.operation'))

        def assert_logged(*expected):
            nonlocal seen
            events = self.cluster.events(1, 'audit.operation')[seen:]
            seen += len(events)
            self.assertEqual([' '.join(event[name] for name in ('protocol', 'user', 'operation', 'namespace', 'outcome'))
                              for event in events], list(expected))
            self.assertTrue(all(event['address'].startswith('127.0.0.1:') for event in events))

        ann('NS.CREATE', 'a', 'strong')
        assert_logged('resp ann ns.create a done')
        ann.retry('NS.HISTORY', 'a')  # until it serves
        for line, *expected in (('NS.QUOTA a 5 0', 'ns.quota a done'),
                                ('NS.MODE a eventual', 'ns.mode a done'), ('NS.MODE a strong EPOCH 99', 'ns.mode a refused'),
                                ('NS.DROP a', 'ns.drop a done'), ('NS.DROP default', 'ns.drop default refused'),
                                ('NS.CREATE \x1b strong', r'ns.create \x1b refused'), ('CLUSTER.REMOVE 1', 'members.remove * refused'),
                                ('NS.FALLBACK default ALLOW', 'ns.fallback default done'),
                                ('NS.LATE.CLEAR default 0', 'ns.late.clear default done'), ('CLUSTER.SCRUB START', 'scrub * done'),
                                ('CLUSTER.TRANSFER default 1', 'ns.transfer default done'), ('BACKUP.OPEN', 'backup default done'),
                                ('CLUSTER.RESETCLOCK', 'clock.reset * done'), ('SCRIPT FLUSH', 'script.flush * done'),
                                ('FLUSHALL', 'flush etcd done', 'flush default done'),
                                ('SET k v',), ('DEL k',), ('NS.QUOTA default',), ('NS.MODE default eventual CHECK',)):
            ann(*line.split())
            assert_logged(*(f'resp ann {one}' for one in expected))
        bob = self.enterContext(self.cluster.client(1))
        bob.retry('AUTH', 'bob', 'secret')
        for commands in [['FLUSHDB']], [['MULTI'], ['FLUSHDB'], ['EXEC']], [['EVAL', 'redis.call("flushdb")', 0]]:
            bob.pipeline(commands)
            assert_logged('resp bob flush default done')
        self.assertRegex(bob('NS.DROP', 'etcd'), '^NOPERM user bob lacks the admin permission on namespace etcd')

        for method, path in ('PUT', 'b?mode=strong'), ('DELETE', 'b'):
            admin_api.get(self.cluster, 1, '/api/namespaces/' + path, 'ann:secret', method)
        assert_logged('http ann ns.create b done', 'http ann ns.drop b done')
        with self.cluster.api(1, metadata=[('authorization', 'Basic ' + base64.b64encode(b'ann:secret').decode())]) as api:
            api.namespaces.Create(namespace='c')
            ann.retry('NS.HISTORY', 'c')
            api.kv.Txn(namespace='c', success=[{'delete_range': {'start': b'a', 'end': b'z'}}])
            api.namespaces.Drop(namespace='c')
            failure(api.namespaces.Drop, namespace='default')
            assert_logged('grpc ann ns.create c done', 'grpc ann delete_range c done', 'grpc ann ns.drop c done',
                          'grpc ann ns.drop default refused')
            api.etcd.DeleteRange(key=b'one')
            api.etcd.DeleteRange(key=b'a', range_end=b'z')
            api.etcd.Txn(success=[{'request_delete_range': {'key': b'a', 'range_end': b'z'}}])
            api.etcd.Compact(revision=api.etcd.Put(key=b'k').header.revision)
            assert_logged('etcd ann delete_range etcd done', 'etcd ann delete_range etcd done', 'etcd ann compact etcd done')

        with socket.create_connection(('127.0.0.1', 7001)) as hasty:
            hasty.sendall(request('AUTH', 'bob', 'secret'))
            hasty.recv(100)
            hasty.sendall(request('FLUSHDB'))
        wait_until(lambda: self.cluster.events(1, 'audit.operation')[seen:], 'the flush of a client that has left is logged')

    def test_a_deleted_key_is_restored_from_a_backup_that_outlived_its_node(self):
        self.create(3)
        self.cluster.add_namespace('carts')
        self.shell('quorate put apples 3 --ns carts; quorate put pears 5 --ns carts')
        carts = self.enterContext(self.cluster.client(1, 'carts'))
        carts.pipeline([('HSET', 'cart:ann', 'plums', b'\xff\n'), ('EXPIREAT', 'cart:ann', 4_000_000_000), ('SADD', 'cart:bob', 'figs')])
        self.assertRegex(self.shell('quorate ns quota carts --keys 9; quorate ns quota carts --bytes 9000'),
                         r'keys +4 +9\nbytes +\d+ +9000\n$')
        for node in 2, 3:
            self.assertEqual(self.shell(f'quorate ns transfer carts {node}'), f'node {node} leads carts\n')
            self.assertEqual(admin_api.metrics(self.cluster, 1)['namespace_is_leader{namespace="carts"}'], 0)
        self.assertRegex(self.shell('quorate clock reset'), r'the correction is -?\d+ ms')

        with socket.create_server(('127.0.0.1', 0)) as proxy:
            threading.Thread(target=relay_until_the_first_page, args=[proxy], daemon=True).start()
            output = self.shell(f'quorate backup monday.backup --at 127.0.0.1:{proxy.getsockname()[1]},127.0.0.1:7002')
        self.assertRegex(output, '(?s)is written: 4 keys.*cannot read namespace default.*trying another node')
        self.shell('quorate del apples --ns carts; quorate put pears 6 --ns carts')
        carts.pipeline([('DEL', 'cart:ann'), ('SREM', 'cart:bob', 'figs'), ('SADD', 'cart:bob', 'limes')])
        self.assertIn('select one with --ns', self.shell('quorate restore monday.backup --as other', 64))
        self.assertIn('already holds', self.shell('quorate restore monday.backup --ns default --as carts', 1))
        self.assertIn('no incomplete restore', self.shell('quorate restore --abandon --ns carts', 1))
        self.shell(re.search(r'## Getting deleted keys back.*?```shell\n(.*?)```', BACKUPS_PAGE.read_text(encoding='utf-8'), re.DOTALL)[1])
        self.assertEqual(carts.pipeline([('MGET', 'apples', 'pears'), ('HGETALL', 'cart:ann'), ('EXPIRETIME', 'cart:ann'),
                                         ('SMEMBERS', 'cart:bob'), ('DBSIZE',)]),
                         [[b'3', b'6'], [b'plums', b'\xff\n'], 4_000_000_000, [b'limes'], 4])

    def test_errors_name_what_was_wrong_and_json_has_no_controls(self):
        client = self.create()
        client.retry('SET', 'k', '\u009b2J\x7f')
        output = self.shell('quorate get k --json')
        self.assertEqual((output, json.loads(output)), ('"\\u009b2J\\u007f"\n', '\u009b2J\x7f'))
        for line in 'ns info nix', 'get k --ns nix', 'ns drop nix', 'ns quota nix', 'ns transfer nix 1', 'ns conflicts nix --apply':
            self.assertIn('ns=nix', self.shell(f'quorate {line}', 1))
        self.assertIn("name 'Nix'", self.shell('quorate ns create Nix strong', 1))
        self.assertIn("node '9'", self.shell('quorate ns transfer default 9', 1))
        self.cluster.add_namespace('carts', 'eventual')
        self.assertRegex(self.shell('quorate ns mode carts strong --without 9', 1), 'ns=carts: .*node 9')
        self.assertIn('ns=carts', self.shell('quorate ns fallback carts allow', 1))
        for port in 7011, 7021, 7031:
            output = self.shell(f'quorate status --at 127.0.0.1:{port} || true')
            self.assertIn('client port', output)
            self.assertNotIn('TLS', output)
        (self.directory / 'bad.json').write_text('{"node": 1,,}')
        self.assertIn('bad.json: invalid JSON at line 1, column 12', self.shell('quorate-node check-config --config bad.json', 78))
        self.shell(self.shell('quorate-node --help').split('examples:\n')[1].splitlines()[0])


def relay_until_the_first_page(proxy):
    """Stands for node 1, which fails in the middle of the backup."""
    client, _ = proxy.accept()
    with client, socket.create_connection(('127.0.0.1', 7001)) as node, contextlib.suppress(OSError):
        while (command := client.recv(65536)) and b'BACKUP.READ' not in command:
            node.sendall(command)
            client.sendall(node.recv(65536))


if __name__ == '__main__':
    main()
