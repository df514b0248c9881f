#!/usr/bin/env python3
"""What `quorate health`, the status page and the log say about an alarm, and about a namespace that serves nothing.

usage: alarms_test.py QUORATE QUORATE_NODE
"""
import datetime
import html
import json
import pathlib
import re
import shutil
import socketserver
import subprocess
import sys
import threading
import time
import unittest

import common
from admin_api import alarms, get, health, metrics, wait_until_ready
from common import wait_until
from local_cluster import Cluster, read_reply

QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 18600
NODES = (1, 2, 3)


def health_text(nodes, *options):
    """The exit code, and the lines below the table."""
    places = ','.join(f'127.0.0.1:{PORT + node}' for node in nodes)
    done = subprocess.run([QUORATE, 'health', '--wait', '0', '--at', places, *options], text=True, capture_output=True, check=False)
    return done.returncode, done.stdout.split('\n\n')[-1].splitlines()


def seconds_of(text):
    return datetime.datetime.strptime(text, '%Y-%m-%dT%H:%M:%S%z').timestamp()


class RealNodesTest(unittest.TestCase):
    def start(self, **settings):
        cluster = self.enterContext(Cluster(self.enterContext(common.memory_directory()), PORT, **settings))
        cluster.create(NODE)
        wait_until_ready(cluster, *NODES)
        return cluster

    def test_every_replica_has_lost_its_state(self):
        cluster = self.start(snapshot_every=20, log_keep=5)
        with cluster.client(1) as client:
            for keys in (100, 200, 300):  # in rounds, so that no node lags and keeps its whole log
                for key in range(keys - 100, keys):
                    client.retry('SET', key, 'value')
                wait_until(lambda rows=keys: all(metrics(cluster, node)['namespace_rows{namespace="default"}'] == rows for node in NODES),
                           'every node has the keys')
        cluster.kill()
        for node in NODES:
            shutil.rmtree(cluster.data(node) / 'map')
        began = time.time()
        cluster.start(NODE, *NODES)

        def raised():
            return [event for event in cluster.events(2, 'alarm.raised') if event['alarm'] == 'state_lost']

        wait_until(lambda: raised() and all('state_lost' in alarms(cluster, node) for node in NODES), 'the nodes raise the alarm')
        code, report = health(QUORATE, cluster, '--wait', 0)
        self.assertEqual((code, report['not_served']), (1, ['default']))
        self.assertIn(report['health'], ('unavailable', 'no quorum'))
        self.assertIn('state_lost', report['members'][1]['alarms'])
        alarm, = (one for one in report['members'][1]['alarm_details'] if one['alarm'] == 'state_lost')
        self.assertEqual((alarm['namespace'], alarm['effects']), ('default', ['stops_serving']))
        self.assertTrue(began - 1 < alarm['since_ms'] / 1000 < time.time())
        self.assertAlmostEqual(seconds_of(raised()[0]['since']), alarm['since_ms'] / 1000, delta=2)
        self.assertLessEqual({'node': 2, 'namespace': 'default', 'next_step': alarm['next_step']}.items(), raised()[0].items())

        code, lines = health_text(NODES)
        self.assertRegex(lines[0], '^(unavailable: no replica serves|no quorum:) default')
        line = r'node 2 has the alarm state_lost.* in default since (\S+) \(\d+ s\): ' + re.escape(alarm['next_step'])
        for text in ('\n'.join(lines), html.unescape(get(cluster, 2, '/').text)):
            self.assertAlmostEqual(seconds_of(re.search(line, text)[1]), alarm['since_ms'] / 1000, delta=2)
        self.assertNotIn('every namespace has a quorum', health_text([1])[1][0])

    def test_a_node_whose_secret_is_gone_is_not_safe_to_stop(self):
        secret = pathlib.Path(self.enterContext(common.memory_directory()), '<secret>')
        secret.write_text('0123456789abcdef')
        cluster = self.start(peer_secret_file=str(secret))
        secret.unlink()

        def events(name):
            return [event for event in cluster.events(1, name) if event['alarm'] == 'credentials_invalid']

        def reported():
            return next(one for one in json.loads(get(cluster, 1, '/api/health').text)['alarm_details']
                        if one['alarm'] == 'credentials_invalid')

        wait_until(lambda: events('alarm.raised'), 'node 1 raises the alarm')
        code, report = health(QUORATE, cluster, '--safe-to-stop', 1, '--wait', 0)
        self.assertEqual((code, report['safe_to_stop']), (1, False))
        self.assertRegex(report['reasons'][-1], 'could not return after a restart.*credentials_invalid.*<secret>')
        self.assertIn('&lt;secret&gt;', get(cluster, 1, '/').text)

        # Another fault of the same file is still the same case.
        first = reported()
        secret.write_text('short')
        wait_until(lambda: reported()['detail'] != first['detail'], 'the detail changes')
        self.assertAlmostEqual(reported()['since_ms'], first['since_ms'], delta=500)
        secret.write_text('0123456789abcdef')
        wait_until(lambda: events('alarm.cleared'), 'the alarm clears')
        self.assertEqual([event['namespace'] for event in events('alarm.raised')], ['*'])
        self.assertEqual(health(QUORATE, cluster, '--safe-to-stop', 1, '--wait', 60)[0], 0)


def encode(value):
    if isinstance(value, dict):
        return b'%%%d\r\n' % len(value) + b''.join(encode(name) + encode(field) for name, field in value.items())
    if isinstance(value, list):
        return b'*%d\r\n' % len(value) + b''.join(map(encode, value))
    return b':%d\r\n' % value if isinstance(value, int) else b'$%d\r\n%s\r\n' % (len(value), value.encode())


class MockNode(socketserver.ThreadingTCPServer):
    """Answers CLUSTER.HEALTH with `report`."""
    allow_reuse_address = daemon_threads = True

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            while self.rfile.peek(1):
                is_health = read_reply(self.rfile)[0] == b'CLUSTER.HEALTH'
                self.wfile.write(encode(self.server.report if is_health else {}))

    def __init__(self, node):
        super().__init__(('127.0.0.1', PORT + node), self.Handler)
        self.group = dict(id=1, name='default', leader=1, term=2, quorum=1, problem='', lag_ms=0, switching=0, unreplicated_writes=0,
                          voters=list(NODES), outgoing_voters=[], snapshot_receivers=[])
        members = [dict(node=member, peer_address='', client_address='', connected=1) for member in NODES]
        self.report = dict(cluster='quorate', node=node, ready=1, alarms=[], alarm_details=[], members=members, groups=[self.group])

    def raise_alarm(self, name, namespace, *effects, since_ms=1_709_251_199_000):
        self.report['alarms'] = [name]
        self.report['alarm_details'].append(dict(alarm=name, namespace=namespace, detail='a\nfile', since_ms=since_ms,
                                                 duration_ms=180_000, next_step='do this', effects=list(effects)))


class VerdictTest(unittest.TestCase):
    def setUp(self):
        self.nodes = {node: self.enterContext(MockNode(node)) for node in NODES}
        for node in self.nodes.values():
            threading.Thread(target=node.serve_forever, args=[0.01]).start()
            self.addCleanup(node.shutdown)

    def set_problems(self, *problems):
        for node, problem in zip(self.nodes.values(), problems):
            node.group['problem'], node.report['ready'] = problem, int(not problem)

    def test_a_namespace_with_a_quorum_can_serve_nothing(self):
        lost = 'needs a snapshot'
        for problems, is_served in (((lost, lost, lost), False), ((lost, lost, 'catching up'), False), ((lost, lost, ''), True),
                                    (('catching up', lost, lost), True), (('replaying the log', 'makes no progress', lost), False)):
            with self.subTest(problems):
                self.set_problems(*problems)
                self.assertEqual(health_text(NODES), (0, ['degraded: every namespace has a quorum']) if is_served else
                                 (1, ['unavailable: no replica serves default']))

    def test_members_that_did_not_reply_may_serve_unless_the_leader_knows_better(self):
        self.set_problems('needs a snapshot')
        self.assertEqual(health_text([1]), (0, ['degraded: no member that replied serves default; add the others to --at']))
        self.nodes[1].group['snapshot_receivers'] = [2, 3]
        self.assertEqual(health_text([1]), (1, ['unavailable: no replica serves default']))

    def test_the_effects_of_an_unknown_alarm_count(self):
        for node in self.nodes.values():
            self.assertEqual(health_text(NODES)[0], 0)
            node.raise_alarm('new_alarm', '*', 'stops_serving')
        code, lines = health_text(NODES)
        self.assertEqual((code, lines[0]), (1, 'unavailable: no replica serves default'))
        self.assertEqual(lines[1], r'  node 1 has the alarm new_alarm (a\x0afile) in all namespaces '
                                   'since 2024-02-29T23:59:59Z (3 min): do this')

    def test_many_namespaces_share_a_line(self):
        for number in range(1000):
            self.nodes[3].raise_alarm('no_leader', f'n{number}', 'stalls_node', since_ms=4_107_542_400_000 + (999 - number) * 1000)
        code, lines = health_text(NODES)
        self.assertEqual((code, len(lines)), (1, 2))
        self.assertIn(' in n0, n1, n2, n3, n4 and 995 more since 2100-03-01T00:00:00Z ', lines[1])


if __name__ == '__main__':
    unittest.main()
