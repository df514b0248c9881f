#!/usr/bin/env python3
"""Lua scripts on three real nodes, where the script thread runs beside the event loop. scripts_test.cc has the single cases.

usage: scripts_cluster_test.py QUORATE_NODE
"""
import concurrent.futures
import json
import pathlib
import sys
import tempfile
import threading
import unittest

from common import request, wait_until
from local_cluster import Cluster, Error

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16430
# The timeouts allow for sanitizers and a busy machine.
SETTINGS = {'script_timeout_ms': 500, 'script_memory_mb': 8,
            'election_timeout_min_ms': 1500, 'election_timeout_max_ms': 2000, 'request_timeout_ms': 20_000}
# It computes between its reads, so that it outlasts the time for which the event loop waits for it.
TRANSFER = '''
local from = tonumber(redis.call('GET', 'from') or 0)
for i = 1, 100000 do from = from + 0 end
local to = tonumber(redis.call('GET', 'to') or 0)
redis.call('MSET', 'from', from - 1, 'to', to + 1)
return {from - 1, to + 1}'''
SPIN = "redis.call('SET', 'spun', 1) while true do redis.pcall('GET', 'other') end"


class ScriptsTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT, **SETTINGS))
        self.cluster.create(NODE)
        for node in self.cluster.ids:
            self.connect(node).retry('EVAL', "return redis.call('DEL', 'ready')", 0)

    def connect(self, node):
        return self.enterContext(self.cluster.client(node))

    def stop_all(self):
        """A node that ends normally also lets a sanitizer look for leaks."""
        for node in list(self.cluster.processes):
            self.cluster.stop(node)

    def test_scripts_are_atomic_and_run_once_through_a_leader_kill(self):
        admin = self.connect(1)
        digest = admin('SCRIPT', 'LOAD', TRANSFER)
        for node in self.cluster.ids:  # each fetches the script before node 1 may be killed
            self.connect(node).retry('EVALSHA', digest, 0)
        admin.retry('DEL', 'from', 'to')
        done, unknown, stop = [], [], threading.Event()

        def transfer(client):
            while not stop.is_set():
                try:
                    reply = client('EVALSHA', digest, 0)
                except OSError as error:
                    return unknown.append(error)
                if not isinstance(reply, Error):
                    done.append(reply)
                elif reply.startswith('INDOUBT'):
                    unknown.append(reply)

        leader = admin.fields('NS.INFO', 'default')['leader']
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            running = [pool.submit(transfer, self.connect(node)) for node in 2 * list(self.cluster.ids)]
            try:
                wait_until(lambda: len(done) >= 50, 'scripts succeed')
                self.cluster.kill(leader)
                before = len(done)
                wait_until(lambda: len(done) >= before + 50, 'scripts succeed under the next leader')
            finally:
                stop.set()
            for future in running:
                future.result()
        source, target = map(int, self.connect(leader % 3 + 1).retry('MGET', 'from', 'to'))
        self.assertEqual({first + second for first, second in done + [(source, target)]}, {0})
        self.assertEqual(len({second for _, second in done}), len(done))
        self.assertIn(target, range(len(done), len(done) + len(unknown) + 1))
        self.stop_all()

    def test_a_script_at_a_limit_applies_nothing_and_other_commands_are_served(self):
        slow, other = self.connect(2), self.connect(2)
        for limit, script in (('time limit', SPIN),
                              ('time limit', "redis.call('SET', 'spun', 1) string.find(string.rep('a', 9000), '.-.-.-.-b')"),
                              ('memory limit', "redis.call('SET', 'spun', 1) local s = 'x' while true do s = s .. s end")):
            slow.socket.sendall(request('EVAL', script, 0))
            for number in range(20):
                self.assertEqual(other.pipeline([('SET', 'plain', number), ('GET', 'plain')]), ['OK', b'%d' % number])
            self.assertIn(limit, slow.read())
            self.assertIsNone(other('GET', 'spun'))
        self.stop_all()

    def test_a_quick_script_overtakes_slow_ones_and_has_the_time_of_its_run(self):
        self.connect(1).retry('NS.CREATE', 'other', 'strong')
        slow = [self.enterContext(self.cluster.client(2, name)) for name in ('default', 'other', 'default', 'other')]
        quick = self.connect(2)
        for client in slow:
            client.retry('EVAL', 'return 1', 0)
        for client in slow:
            client.socket.sendall(2 * request('EVAL', SPIN, 0) + request('INCR', 'pipelines'))
        for number in range(2):
            seconds, microseconds = map(int, quick('TIME'))
            self.assertEqual(quick('INCRBYFLOAT', 'turns', 1), b'%d' % (number + 1))
            during = quick('EVAL', "return redis.call('TIME')", 0)
            self.assertLessEqual([seconds, microseconds // 1000 * 1000], [*map(int, during)])  # a script's clock counts milliseconds
        self.assertIsNone(quick('GET', 'pipelines'))
        for client in slow:
            self.assertEqual(['time limit' in client.read() for _ in range(2)], [True, True])

    def test_a_script_that_only_reads_sees_one_state_beside_steady_writes(self):
        reader, stop = self.connect(2), threading.Event()
        reader.retry('MSET', *(word for number in range(3000) for word in (f'm:{number}', 0)))

        def add_pairs(node, client):
            number = 0
            while not stop.is_set():
                number += 1
                client('MSET', f'a:{node}:{number}', 0, f'z:{node}:{number}', 0)
            return number

        count = "return {#redis.call('KEYS', 'a:*'), #redis.call('KEYS', 'm:*'), #redis.call('KEYS', 'z:*')}"
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            writers = [pool.submit(add_pairs, node, self.connect(node)) for node in self.cluster.ids]
            try:
                wait_until(lambda: reader('EXISTS', 'a:1:9', 'a:2:9', 'a:3:9') == 3, 'the writers run')
                for _ in range(5):
                    first, middle, last = reader('EVAL', count, 0)
                    self.assertEqual((middle, last), (3000, first))
                    size, = reader.pipeline([('MULTI',), ('DBSIZE',), ('EXEC',)])[-1]
                    self.assertGreaterEqual(size, 3000 + 2 * first)
            finally:
                stop.set()
        self.assertTrue(all(writer.result() for writer in writers))
        self.stop_all()

    def test_libraries_and_errors(self):
        client = self.connect(3)
        document = {'list': [1, 2.5, 'three'], 'text': 'é"\n' * 1000}
        self.assertEqual(json.loads(client('EVAL', 'return cjson.encode(cjson.decode(ARGV[1]))', 0, json.dumps(document))), document)
        self.assertEqual(client('EVAL', "return {bit.tohex(255), (('a,b'):gsub('(%a),(%a)', '%2;%1')), redis.sha1hex('')}", 0),
                         [b'000000ff', b'b;a', b'da39a3ee5e6b4b0d3255bfef95601890afd80709'])
        for script in ('return (', "error({err = 'MINE'})", "redis.call('NOSUCH')", "cjson.decode('{')",
                       'local function f() return 1 + f() end f()'):
            self.assertIsInstance(client('EVAL', script, 0), Error, script)
        replies = client.pipeline([('MULTI',), ('SET', 'k', 1), ('EVAL', "return redis.call('INCR', 'k')", 0), ('EXEC',)])
        self.assertEqual(replies[-1], ['OK', 2])
        self.stop_all()

    def test_a_running_script_outlives_its_connection_its_namespace_and_a_shutdown(self):
        admin = self.connect(1)
        admin.retry('NS.CREATE', 'doomed', 'strong')
        with self.cluster.client(1) as client:
            client.socket.sendall(2 * request('EVAL', SPIN, 0))
        with self.cluster.client(2, 'doomed') as client:
            client.socket.sendall(request('EVAL', SPIN, 0))
            admin.retry('NS.DROP', 'doomed')
            self.assertIsInstance(client.read(), Error)
        self.assertEqual(admin.retry('EVAL', "return redis.call('EXISTS', 'spun')", 0), 0)
        for node in self.cluster.ids:
            self.connect(node).socket.sendall(3 * request('EVAL', SPIN, 0))
        self.stop_all()


if __name__ == '__main__':
    unittest.main()
