#!/usr/bin/env python3
"""Metrics and log events of real nodes, and the names that the alert rules and the dashboard use.

usage: monitoring_test.py QUORATE_NODE
"""
import contextlib
import json
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
import urllib.request

from admin_api import get, metrics, move_leader, wait_until_ready
from common import wait_until
from local_cluster import Cluster

NODE = pathlib.Path(sys.argv.pop(1)).resolve()
MONITORING = pathlib.Path(__file__).resolve().parents[2] / 'tools/monitoring'
PORT = 18400
PUT = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"'


class MonitoringTest(unittest.TestCase):
    def start(self, size, **settings):
        cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT, size, **settings))
        cluster.create(NODE)
        return cluster

    def test_rules_and_dashboard_name_only_metrics_and_labels_that_a_node_has(self):
        cluster = self.start(3)
        with cluster.client(1) as client:
            client.retry('NS.CREATE', 'carts', 'eventual')
        with cluster.client(1, 'carts') as client:
            client.retry('SET', 'a', 1)
        text = get(cluster, 1, '/metrics').text
        samples = [line for line in text.splitlines() if not line.startswith('#')]
        # Some have no sample yet, such as refusals by reason.
        names = {re.match(r'\w+', line)[0] for line in samples} | set(re.findall(r'^# TYPE (\w+) (?:counter|gauge)', text, re.MULTILINE))
        dashboard = json.loads((MONITORING / 'dashboard.json').read_text())
        queries = [target['expr'] for panel in dashboard['panels'] for target in panel.get('targets', [])]
        queries += [variable['query'] for variable in dashboard['templating']['list']]
        queries += re.findall(r'expr: (.*)', (MONITORING / 'alerts.yml').read_text())
        used = [match for query in queries for match in re.findall(r'(quorate_\w+)(\{.*?\})?', query)]
        self.assertGreater(len(used), 50)
        for name, selector in used:
            self.assertIn(name, names)
            for label, values in re.findall(r'(\w+)(?:=~|!~|!=|=)"(.*?)"', selector):
                for value in values.split('|') if label not in ('job', 'instance') else []:
                    wanted = f'{label}="' if value.startswith('$') else f'{label}="{value}"'
                    self.assertTrue(any(line.startswith(name + '{') and wanted in line for line in samples), (name, wanted))

    def test_resource_metrics_agree_with_the_kernel(self):
        began = time.time()
        cluster = self.start(1)
        with cluster.client(1) as client:
            for key in range(8):
                client.retry('SET', key, os.urandom(1 << 20))
        process = cluster.processes[1].pid
        wait_until(lambda: metrics(cluster, 1)['disk_used_bytes{store="log"}'] > 8 << 20, 'the log store is measured again')
        seen = metrics(cluster, 1)
        disk = os.statvfs(cluster.data(1))
        self.assertEqual(seen['disk_size_bytes'], disk.f_blocks * disk.f_frsize)
        self.assertTrue(0 < seen['disk_free_bytes'] < seen['disk_size_bytes'])
        self.assertEqual(seen['disk_reserve_bytes'], 16 << 20)
        self.assertGreater(seen['disk_used_bytes{store="state"}'], 0)
        resident = int(re.search(r'VmRSS:\s+(\d+)', pathlib.Path(f'/proc/{process}/status').read_text())[1]) << 10
        self.assertTrue(resident / 2 < seen['memory_resident_bytes'] < min(resident * 2, seen['memory_limit_bytes']))
        self.assertEqual(seen['max_fds'], resource.prlimit(process, resource.RLIMIT_NOFILE)[0])
        self.assertEqual((seen.get('disk_inodes', 0), 'etcd_server_has_leader' in seen), (disk.f_files, False))
        self.assertEqual(seen['process_resident_memory_bytes'], seen['memory_resident_bytes'])
        for name in ('open_fds', 'max_fds', 'cpu_seconds_total'):
            self.assertEqual(seen[f'process_{name}'], seen[name])
        self.assertTrue(resident < seen['process_virtual_memory_bytes'] < seen['process_virtual_memory_max_bytes'])
        self.assertTrue(began < seen['process_start_time_seconds'] == metrics(cluster, 1)['process_start_time_seconds'] < time.time())
        with contextlib.ExitStack() as clients:
            for _ in range(100):
                clients.enter_context(cluster.client(1))('PING')
            self.assertAlmostEqual(metrics(cluster, 1)['open_fds'], len(os.listdir(f'/proc/{process}/fd')), delta=10)

    def test_the_metrics_of_etcd_follow_the_etcd_namespace(self):
        cluster = self.enterContext(Cluster(self.enterContext(tempfile.TemporaryDirectory()), PORT))
        for node in cluster.ids:
            cluster.run(NODE, 'init', *cluster.arguments(node))
        cluster.start(NODE, 2, 3)
        cluster.settings.update(grpc_listen=f'127.0.0.1:{PORT + 31}', etcd_namespace='etcd')
        cluster.start(NODE, 1)
        self.assertEqual(metrics(cluster, 1)['etcd_server_has_leader'], 0)
        with cluster.client(1) as client:
            client.retry('NS.CREATE', 'etcd', 'strong')
            client.retry('NS.HISTORY', 'etcd', 'ON')
            client.retry('NS.QUOTA', 'etcd', 0, 1000)
        move_leader(cluster, 'etcd', 1)

        def post(method, **request):
            try:
                with urllib.request.urlopen(f'http://127.0.0.1:{PORT + 31}/v3/{method}', json.dumps(request).encode(), 60) as reply:
                    return json.load(reply)
            except urllib.error.HTTPError:
                return None

        def calls(code):
            return metrics(cluster, 1).get(f'grpc_server_handled_total{{grpc_code="{code}",{PUT}}}', 0)

        wait_until(lambda: post('kv/put', key='YQ==', value='Yg=='), 'a put succeeds')
        self.assertIsNone(post('kv/put', key='YQ==', value='QUFB' * 500))
        self.assertEqual((calls('OK'), calls('ResourceExhausted')), (1, 1))

        def space_with_quota(rows, size):
            with cluster.client(1) as client:
                client.retry('NS.QUOTA', 'etcd', rows, size)
            seen = metrics(cluster, 1)
            return seen['etcd_mvcc_db_total_size_in_bytes'], seen['etcd_server_quota_backend_bytes']

        self.assertEqual(space_with_quota(0, 1000), (len('ab'), 1000))
        self.assertEqual(space_with_quota(10, 1000), (len('ab'), 10 * len('ab')))
        status, seen = post('maintenance/status'), metrics(cluster, 1)
        self.assertGreater(int(status['dbSize']), len('ab'))
        self.assertEqual(space_with_quota(0, 0)[0], int(status['dbSize']))
        self.assertGreaterEqual(seen['etcd_server_proposals_committed_total'], int(status['raftIndex']))
        for name in ('has_leader', 'is_leader', 'leader_changes_seen_total'):
            self.assertEqual(seen[f'etcd_server_{name}'], seen[f'namespace_{name.replace("_seen", "")}{{namespace="etcd"}}'])
        self.assertTrue(0 < seen['etcd_disk_wal_fsync_duration_seconds_count'] <= seen['log_syncs_total'])
        self.assertGreaterEqual(seen[f'grpc_server_handling_seconds_count{{{PUT}}}'], 2)
        wait_until(lambda: metrics(cluster, 1)['etcd_network_peer_round_trip_time_seconds_count{To="2"}'] > 0, 'a round trip is sampled')

        cluster.kill(2, 3)
        self.assertIsNone(post('kv/put', key='YQ==', value='Yg=='))
        for name in ('etcd_server_proposals_failed_total', 'etcd_network_peer_sent_failures_total{To="3"}'):
            wait_until(lambda at=name: metrics(cluster, 1)[at] > seen[at], f'{name} rises')
        wait_until(lambda: metrics(cluster, 1)['etcd_server_has_leader'] == 0, 'node 1 has no leader')

    def test_tombstones_are_counted_until_they_are_collected(self):
        cluster = self.start(3)
        with cluster.client(1) as client:
            client.retry('NS.CREATE', 'carts', 'eventual')
        wait_until_ready(cluster, *cluster.ids)
        cluster.stop(3)  # it holds up the collection

        def counts(node, namespace):
            seen = metrics(cluster, node)
            return tuple(seen.get(f'namespace_{name}{{namespace="{namespace}"}}') for name in ('rows', 'tombstones'))

        for namespace in ('default', 'carts'):
            with cluster.client(1, namespace) as client:
                client.retry('MSET', *(word for key in range(10) for word in (key, 'value')))
                client.retry('DEL', *range(7))
                client.retry('SET', 0, 'again')
        wait_until(lambda: counts(1, 'default') == (4, 0), 'strong deletes leave no tombstones')
        wait_until(lambda: counts(1, 'carts') == counts(2, 'carts') == (4, 6), 'both replicas count the tombstones')
        cluster.stop(2)
        cluster.start(NODE, 2)
        wait_until(lambda: counts(2, 'carts') == (4, 6), 'the count survives a restart')
        cluster.start(NODE, 3)
        wait_until(lambda: all(counts(node, 'carts') == (4, 0) for node in cluster.ids), 'the tombstones are collected')

    def test_a_paused_process_counts_as_a_stall(self):
        cluster = self.start(1)
        wait_until_ready(cluster, 1)
        before = metrics(cluster, 1)
        cluster.processes[1].send_signal(signal.SIGSTOP)
        time.sleep(1.6)  # the loop wakes at least once a second
        cluster.processes[1].send_signal(signal.SIGCONT)
        wait_until(lambda: metrics(cluster, 1)['event_loop_stall_seconds_total'] > before['event_loop_stall_seconds_total'] + 0.5,
                   'the stall is counted')
        self.assertGreater(metrics(cluster, 1)['event_loop_stalls_total'], before['event_loop_stalls_total'])
        self.assertGreater(max(event['duration_ms'] for event in cluster.events(1, 'loop.stalled')), 500)

    def test_slow_requests_are_counted_and_logged_without_their_keys(self):
        cluster = self.start(3, request_timeout_ms=600, slow_request_ms=300)
        with cluster.client(1) as client:
            client.retry('NS.CREATE', 'carts', 'eventual')
        with cluster.client(1, 'carts') as client:
            client.retry('SET', 'a', 1)
            cluster.processes[3].send_signal(signal.SIGSTOP)

            def is_logged():
                client('KV.PUT', 'private-key', 'private-value', 'W', 'all')
                return any(event['namespace'] == 'carts' and event['kind'] == 'write' and event['duration_ms'] >= 300
                           for event in cluster.events(1, 'request.slow'))

            wait_until(is_logged, 'a write that waits for node 3 is logged')
        self.assertGreaterEqual(metrics(cluster, 1)['slow_requests_total'], 1)
        self.assertNotIn('private', json.dumps(cluster.events(1)))

    def test_both_sides_report_a_snapshot_transfer(self):
        cluster = self.start(3, snapshot_every=20, log_keep=5)
        wait_until_ready(cluster, 1, 2, 3)
        cluster.stop(3)
        with cluster.client(1) as client:
            for key in range(100):
                client.retry('SET', key, os.urandom(10_000))
        move_leader(cluster, 'default', 1)
        cluster.start(NODE, 3)
        wait_until(lambda: cluster.events(3, 'snapshot.completed'), 'node 3 has received a snapshot')
        sender = cluster.events(3, 'snapshot.completed')[0]['peer']
        wait_until(lambda: cluster.events(sender, 'snapshot.completed'), 'the leader has sent it')
        for node, direction, peer in ((3, 'receive', sender), (sender, 'send', 3)):
            event, seen = cluster.events(node, 'snapshot.completed')[-1], metrics(cluster, node)
            self.assertEqual((event['namespace'], event['direction'], event['peer']), ('default', direction, peer))
            self.assertGreater(event['bytes'], 1_000_000)
            self.assertGreaterEqual(seen[f'snapshot_bytes_total{{direction="{direction}"}}'], event['bytes'])
            self.assertEqual(seen[f'snapshot_transfers_total{{direction="{direction}",result="completed"}}'], 1)
            self.assertEqual(seen[f'snapshot_transfers_active{{direction="{direction}"}}'], 0)
            self.assertTrue(cluster.events(node, 'snapshot.started'))

    def start_with_a_viewer(self, **settings):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        hashed = subprocess.run([NODE, 'password'], input='secret\n', text=True, capture_output=True, check=True).stdout
        (directory / 'users').write_text(json.dumps({'viewer': {'password': hashed.strip(), 'may': {}}}))
        return self.start(1, users_file=str(directory / 'users'), **settings)

    def test_readiness_names_namespaces_only_after_a_login(self):
        cluster = self.start_with_a_viewer()
        wait_until_ready(cluster, 1)
        for path, login in (('/readyz', None), ('/readyz', 'viewer:wrong'), ('/readyz?verbose', None), ('/readyz?verbose=1', None)):
            self.assertEqual(get(cluster, 1, path, login)[:2], (200, 'ok\n'))
        for path in ('/health', '/livez/serializable_read', '/readyz/linearizable_read?verbose'):
            self.assertEqual(get(cluster, 1, path).status, 200, path)
        refused = get(cluster, 1, '/readyz?verbose', 'viewer:wrong')
        self.assertEqual(refused.status, 401)
        self.assertNotIn('default', refused.text)
        self.assertIn('[+] namespace default\n', get(cluster, 1, '/readyz?verbose', 'viewer:secret').text)

    def test_the_status_page_needs_a_login_and_escapes_text(self):
        cluster = self.start_with_a_viewer(cluster='<b>"prod"</b>')
        for path in ('/', '/api/health'):
            self.assertEqual(get(cluster, 1, path).status, 401)
            self.assertEqual(get(cluster, 1, path, 'viewer:secret').status, 200)
        self.assertEqual(get(cluster, 1, '/', 'viewer:wrong').status, 401)
        self.assertEqual(get(cluster, 1, '/', 'viewer:secret', 'POST').status, 405)
        page = get(cluster, 1, '/?filter=%22%3E%3Cb%3E', 'viewer:secret')
        self.assertIn('&lt;b&gt;&quot;prod&quot;&lt;/b&gt;', page.text)
        self.assertNotIn('<b>', page.text)
        self.assertIn("default-src 'none'", page.headers['Content-Security-Policy'])


if __name__ == '__main__':
    unittest.main()
