#!/usr/bin/env python3
"""The Prometheus Redis exporter, redis-cli and redis-py report a node's true statistics.

usage: redis_tools_test.py QUORATE_NODE
"""
import contextlib
import pathlib
import subprocess
import sys
import tempfile
import unittest
import urllib.request

import redis

from common import wait_until
from local_cluster import Cluster

PROGRAM = pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16800
EXPORTER = f'127.0.0.1:{PORT + 50}'


def scrape():
    """Empty until the exporter listens."""
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with contextlib.suppress(OSError), direct.open(f'http://{EXPORTER}/metrics', timeout=30) as page:
        samples = (line.rsplit(' ', 1) for line in page.read().decode().splitlines() if line.startswith('redis_'))
        return {name: float(value) for name, value in samples}
    return {}


class RedisToolsTest(unittest.TestCase):
    def setUp(self):
        """Node 1 has served 30 SETs and 3 GETs in db0, and 5 SETs in db1."""
        self.cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT))
        self.cluster.create(PROGRAM)
        self.client = self.enterContext(self.cluster.client(1))
        self.client.retry('NS.CREATE', 'carts', 'eventual')
        for namespace, keys, expiring in (('carts', 5, 5), ('default', 30, 10)):
            self.client.retry('NS.USE', namespace)
            self.client.retry('DEL', 'absent')
            sets = [('SET', key, 'v', *(('EX', 1000) if key < expiring else ())) for key in range(keys)]
            self.assertEqual(self.client.pipeline(sets), ['OK'] * keys)
        self.assertEqual(self.client.pipeline([('GET', 0), ('GET', 1), ('GET', 'absent')]), [b'v', b'v', None])
        self.redis = self.enterContext(redis.Redis('127.0.0.1', PORT + 1))

    def start(self, *words, **options):
        process = self.enterContext(subprocess.Popen(words, text=True, **options))
        self.addCleanup(process.kill)
        return process

    def test_exporter(self):
        self.start('prometheus-redis-exporter', '-redis.addr', self.cluster.place(1), '-web.listen-address', EXPORTER)
        wait_until(scrape, 'the exporter answers')
        metrics = scrape()
        expected = {'redis_up': 1, 'redis_exporter_last_scrape_error{err=""}': 0,
                    'redis_db_keys{db="db0"}': 30, 'redis_db_keys_expiring{db="db0"}': 10,
                    'redis_db_keys{db="db1"}': 5, 'redis_db_keys_expiring{db="db1"}': 5, 'redis_db_keys{db="db2"}': 0,
                    'redis_commands_total{cmd="set"}': 35, 'redis_commands_total{cmd="get"}': 3,
                    'redis_commands_failed_calls_total{cmd="set"}': 0, 'redis_keyspace_hits_total': 2, 'redis_keyspace_misses_total': 1,
                    'redis_process_id': self.cluster.processes[1].pid}
        self.assertEqual({name: metrics.get(name) for name in expected}, expected)
        self.assertAlmostEqual(metrics['redis_db_avg_ttl_seconds{db="db0"}'], 950, delta=51)
        self.assertGreater(metrics['redis_commands_duration_seconds_total{cmd="set"}'], 0)

    def test_redis_cli_stat(self):
        stat = self.start('stdbuf', '-oL', 'redis-cli', '-p', str(PORT + 1), '--stat', '-i', '0.1', stdout=subprocess.PIPE)
        _, heads, _, second = (stat.stdout.readline().split() for _ in range(4))
        self.assertEqual(heads, ['keys', 'mem', 'clients', 'blocked', 'requests', 'connections'])
        self.assertRegex(' '.join(second), r'^35 \d+\.\d\d[KMG] 2 0 \d\d+ \(\+1\) \d$')

    def test_counters_follow_the_traffic(self):
        before = self.redis.info()
        self.assertTrue(self.redis.set('large', 'x' * 100_000) and self.redis.get('large'))
        with self.cluster.client(1) as other:
            self.assertEqual(other('PING'), 'PONG')
            after = self.redis.info()
        growth = {name: value - before[name] for name, value in after.items() if isinstance(value, int)}
        self.assertEqual([growth[name] for name in ('total_commands_processed', 'total_connections_received', 'connected_clients')],
                         [4, 1, 1])
        self.assertAlmostEqual(growth['total_net_input_bytes'], 100_100, delta=100)
        self.assertAlmostEqual(growth['total_net_output_bytes'], 102_000, delta=2000)
        self.assertEqual((after['db0']['keys'], after['db0']['expires']), (31, 10))

    def test_memory_follows_the_data(self):
        before = self.redis.info('memory')['used_memory']
        for key in range(20):
            self.redis.set(key, 'x' * 500_000)
        after = self.redis.info('memory')
        self.assertGreater(after['used_memory'], before + 20 * 500_000)
        status = pathlib.Path(f'/proc/{self.cluster.processes[1].pid}/status').read_text()
        self.assertAlmostEqual(after['used_memory_rss'] / 1024 / int(status.split('VmRSS:')[1].split()[0]), 1, delta=0.5)

    def test_many_expiring_keys_are_counted_on_a_restarted_node(self):
        for start in range(100, 50_100, 1000):
            self.assertEqual(self.client.pipeline([('SET', key, 'v', 'EX', 1000) for key in range(start, start + 1000)]), ['OK'] * 1000)
        run_id = self.redis.info()['run_id']
        self.cluster.stop(1)
        self.cluster.start(PROGRAM, 1)
        restarted = self.enterContext(redis.Redis('127.0.0.1', PORT + 1))
        wait_until(lambda: restarted.info().get('db0', {}).get('expires') == 50_010, 'the expiring keys are counted')
        self.assertEqual(restarted.info()['db0']['keys'], 50_030)
        self.assertNotEqual(restarted.info()['run_id'], run_id)


if __name__ == '__main__':
    unittest.main()
