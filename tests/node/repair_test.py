#!/usr/bin/env python3
"""Real nodes whose state store is deleted, replaced by an old copy, or has diverged, repair it from the other members.

usage: repair_test.py QUORATE QUORATE_NODE
"""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import unittest
import urllib.request

import common
from common import ask, wait_until
from local_cluster import unpack

QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = int(os.environ.get('PORT', '17961'))
NODES = (1, 2, 3)
COMPACT_OFTEN = ('--snapshot-every', '20', '--log-keep', '2')


def place(node):
    return f'127.0.0.1:{PORT + node}'


def reply(node, *words, namespace='default'):
    with contextlib.suppress(OSError):
        return ask(place(node), *words, namespace=namespace)
    return ''


def alarm(node, name):
    with contextlib.suppress(OSError), urllib.request.urlopen(f'http://127.0.0.1:{PORT + 20 + node}/metrics', timeout=30) as page:
        return f'quorate_alarm{{alarm="{name}"}} 1' in page.read().decode()
    return None


class RepairTest(unittest.TestCase):
    def setUp(self):
        self.quorate = common.Quorate(QUORATE)
        self.addCleanup(self.quorate.folder.cleanup)
        self.folder = pathlib.Path(self.quorate.folder.name)
        self.processes = {}
        self.options = ()

    def command(self, verb, node):
        members = ','.join(f'{one}=127.0.0.1:{PORT + 10 + one}' for one in NODES)
        return [NODE, verb, '--node', str(node), '--members', members, '--data', f'node{node}', '--client-listen', place(node),
                '--admin-listen', f'127.0.0.1:{PORT + 20 + node}', *self.options]

    def start(self, *nodes):
        for node in nodes:
            with open(self.folder / f'log{node}', 'a', encoding='utf-8') as log:
                self.processes[node] = subprocess.Popen(self.command('run', node), cwd=self.folder, stderr=log)
            self.addCleanup(self.processes[node].wait)
            self.addCleanup(self.processes[node].kill)

    def kill(self, *nodes):
        for node in nodes:
            self.processes[node].kill()
            self.processes[node].wait()

    def begin(self, *options):
        self.options = options
        for node in NODES:
            subprocess.run(self.command('init', node), cwd=self.folder, check=True, capture_output=True)
        self.start(*NODES)

    def write(self, value, times=1, namespace='default'):
        for _ in range(times):
            wait_until(lambda: reply(1, 'SET', 'k', value, namespace=namespace) == '+OK\r\n', 'node 1 takes a write')

    def wait_for_value(self, node, value, namespace='default'):
        wait_until(lambda: reply(node, 'GET', 'k', namespace=namespace) == f'${len(value)}\r\n{value}\r\n', f'node {node} reads {value}')

    def state(self, node, namespace='default'):
        groups = json.loads(self.quorate('status', '--json', '--at', place(node)))['groups']
        return next(group['state'] for group in groups if group['name'] == namespace)

    def wait_for_event(self, node, event):
        wait_until(lambda: event in (self.folder / f'log{node}').read_text(encoding='utf-8'), f'node {node} logs {event}')

    def test_a_deleted_store_raises_the_alarm_until_it_is_rebuilt(self):
        self.begin(*COMPACT_OFTEN)
        self.write('v', times=200)
        self.kill(*NODES)
        shutil.rmtree(self.folder / 'node1/map')
        self.start(1)
        wait_until(lambda: alarm(1, 'state_lost'), 'node 1 raises the alarm')
        self.wait_for_event(1, 'namespace.state_lost')
        self.assertEqual(self.state(1), 'lost')
        for words in (('GET', 'k'), ('SET', 'k', 'w'), ('DBSIZE',)):
            self.assertTrue(reply(1, *words).startswith('-LOADING'), words)
        self.start(2, 3)
        self.wait_for_value(1, 'v')
        self.wait_for_event(1, 'namespace.repaired')
        self.assertIs(alarm(1, 'state_lost'), False)

    def test_an_old_copy_of_the_store_is_replaced(self):
        self.begin(*COMPACT_OFTEN)
        self.write('old', times=100)
        self.kill(1)
        shutil.copytree(self.folder / 'node1/map', self.folder / 'copy')
        self.start(1)
        self.write('new', times=200)
        self.kill(1)
        shutil.rmtree(self.folder / 'node1/map')
        shutil.move(self.folder / 'copy', self.folder / 'node1/map')
        self.start(1)
        self.wait_for_value(1, 'new')
        self.wait_for_event(1, 'namespace.repaired')

    def start_diverged(self, fixture):
        """At cluster version 1, each node has applied writes under its own size limit."""
        unpack(f'45e9f89/{fixture}.tar.xz', self.folder)
        self.start(*NODES)

    def test_a_divergence_from_before_the_upgrade_is_repaired(self):
        self.start_diverged('one_diverged')
        self.wait_for_event(3, 'namespace.diverged')
        self.wait_for_value(3, 'x' * 3000)
        wait_until(lambda: all(alarm(node, 'replica_diverged') is False for node in NODES), 'the alarm clears')

    def test_without_a_majority_the_alarm_is_raised_and_every_state_is_kept(self):
        self.start_diverged('all_diverged')
        for node, length in ((1, 3000), (2, 1500), (3, 3)):
            wait_until(lambda at=node: alarm(at, 'replica_diverged'), f'node {node} raises the alarm')
            self.wait_for_event(node, 'namespace.mismatch')
            self.assertEqual(self.state(node), 'mismatch')
            wait_until(lambda at=node, kept=length: reply(at, 'STRLEN', 'k') == f':{kept}\r\n', f'node {node} serves its own state')


if __name__ == '__main__':
    unittest.main()
