#!/usr/bin/env python3
"""Each failover example of docs/use/clients.md writes again after its node is killed, partitioned or paused.

usage: failover_matrix_test.py QUORATE DIRECTORY [UNITTEST OPTIONS]
DIRECTORY is where npm_install.sh has installed the Node.js libraries.
"""
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import unittest

from common import wait_until
from failover import DevCluster, Example, example
from local_cluster import Client

QUORATE, MODULES = pathlib.Path(sys.argv.pop(1)).resolve(), pathlib.Path(sys.argv.pop(1)).resolve()
PROTOS = pathlib.Path(__file__).resolve().parents[2] / 'net' / 'proto'
LIMIT_S = 3
REDIS_CLIENTS = {'redis-py': ('/usr/bin/python3', 'py'), 'ioredis': ('node', 'mjs'), 'node-redis': ('node', 'mjs'),
                 'Predis': ('php', 'php')}
OTHER_CLIENTS = {'gRPC': ('/usr/bin/python3', 'py'), 'etcd': ('sh', 'sh')}

# These use the client port.
LOGIN_CLIENTS = {
    'login-ioredis': ('node', 'mjs', """import Redis from 'ioredis';
const db = new Redis({port: 7002, username: 'app@carts', password: 'any'});
setInterval(async () => console.log(await db.set('login-ioredis', 1).catch(String)), 100);"""),
    'select-redis-py': ('/usr/bin/python3', 'py', """import redis, time
db = redis.Redis(port=7003, db=1)
while not time.sleep(0.1):
    try:
        print(db.set('select-redis-py', 1) and 'OK', flush=True)
    except redis.RedisError as error:
        print(error, flush=True)"""),
    'pooled-phpredis': ('php', 'php', """<?php
for (;; usleep(100000)) {
    try {
        $db = new Redis();
        $db->pconnect('127.0.0.1', 7001);
        $db->auth(['app@carts', 'any']);
        $db->select(0);
        echo $db->set('pooled-phpredis', 1) ? "OK\\n" : "false\\n";
    } catch (RedisException $error) {
        echo $error->getMessage(), "\\n";
    }
}"""),
}

# These connect for each write, and try the next Sentinel only if they cannot connect to the first.
PERL_CLIENT = """$| = 1; $SIG{PIPE} = 'IGNORE';
while (1) {
    print eval { $ARGV[0]->new(sentinels => [map {"127.0.70.$_:26379"} 1 .. 3], service => $ARGV[1])->set('perl', 1) } // $@, "\\n";
    select undef, undef, undef, 0.1;
}"""


def without_timeouts(source):
    changed = re.sub(r', socket_timeout=1|^.*(socketTimeout|CommandTimeout|read_write_timeout).*\n', '', source, flags=re.MULTILINE)
    assert changed != source
    return changed


class FailoverMatrixTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(DevCluster(QUORATE))
        self.cluster.lead(1, 'default', 'carts', 'etcd')
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.directory / 'node_modules').symlink_to(MODULES / 'node_modules')

    def start(self, clients, edit):
        running = {}
        for name, (program, suffix) in clients.items():
            file = f'example-{name}.{suffix}'
            (self.directory / file).write_text(edit(example(name)))
            running[name] = self.enterContext(Example([program, file], self.directory))
        for client in running.values():
            client.next_write(0)
        return running

    def check_redis_clients(self, fault, namespace):
        def edit(source):
            source = source.replace('default', namespace)
            return source if fault == 'pause' else without_timeouts(source)

        running = self.start(REDIS_CLIENTS, edit)
        with self.cluster.fault(fault) as (began, ended):
            seconds = {name: round(client.next_write(ended) - began, 2) for name, client in running.items()}
        print(fault, namespace, seconds, flush=True)
        self.assertLessEqual(max(seconds.values()), LIMIT_S, seconds)
        for other in ('default', 'carts'):
            with Client(7001, other) as client:
                self.assertEqual(client.retry('EXISTS', *map(str.lower, running)), len(running) if other == namespace else 0)

    def test_redis_clients_write_again_after_a_drop_and_restore(self):
        running = self.start(REDIS_CLIENTS, lambda source: without_timeouts(source.replace('default', 'carts')))
        for name, (program, suffix, source) in LOGIN_CLIENTS.items():
            (self.directory / f'{name}.{suffix}').write_text(source)
            running[name] = self.enterContext(Example([program, f'{name}.{suffix}'], self.directory))
            running[name].next_write(0)
        backup = self.directory / 'carts.backup'
        self.cluster('backup', backup, '--ns', 'carts')
        for pause in (0, 2):
            self.cluster('ns', 'drop', 'carts')
            time.sleep(pause)
            self.cluster('restore', backup, '--ns', 'carts')
            restored = time.monotonic()
            print(pause, {name: round(client.next_write(restored) - restored, 2) for name, client in running.items()}, flush=True)
        with Client(7001) as default, Client(7001, 'carts') as carts:
            keys = list(map(str.lower, running))
            carts.retry('DEL', *keys)
            wait_until(lambda: carts('EXISTS', *keys) == len(keys), 'all write to the restored namespace')
            self.assertEqual(default.retry('EXISTS', *keys), 0)

    def test_perl_clients_skip_a_partitioned_sentinel(self):
        running = [self.enterContext(Example(['perl', f'-M{module}', '-e', PERL_CLIENT, module, namespace], self.directory))
                   for module in ('Redis', 'Redis::Fast') for namespace in ('default', 'carts')]
        for client in running:
            client.next_write(0)
        with self.cluster.fault('partition') as (_, ended):
            for client in running:
                client.next_write(ended)
            with Client(7002, 'carts') as majority:
                majority.retry('DEL', 'perl')
                wait_until(lambda: majority('EXISTS', 'perl') == 1, 'they write to the majority')

    def check_other_clients(self, fault):
        subprocess.run(['protoc', f'-I{PROTOS}', '--plugin=protoc-gen-grpc_python=/usr/bin/grpc_python_plugin', '--python_out=.',
                        '--grpc_python_out=.', 'quorate/v1/kv.proto'], cwd=self.directory, check=True)
        running = self.start(OTHER_CLIENTS, str)
        with self.cluster.fault(fault) as (began, ended):
            print(fault, {name: round(client.next_write(ended) - began, 2) for name, client in running.items()}, flush=True)
            if fault != 'pause':
                since = time.monotonic()
                wait_until(lambda: [line for at, line in running['gRPC'].lines if at > since][-10:] == ['OK'] * 10,
                           'the gRPC channel avoids the node')


def add_tests():
    for fault in ('kill', 'partition', 'pause'):
        for namespace in ('default', 'carts'):
            setattr(FailoverMatrixTest, f'test_redis_{fault}_{namespace}',
                    lambda self, case=(fault, namespace): self.check_redis_clients(*case))
        setattr(FailoverMatrixTest, f'test_grpc_and_etcd_{fault}', lambda self, case=fault: self.check_other_clients(case))


if __name__ == '__main__':
    add_tests()
    unittest.main()
