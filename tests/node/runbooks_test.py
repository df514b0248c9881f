#!/usr/bin/env python3
"""Follows the runbooks of docs/operate that no other test follows. Commands are taken from the pages, and only their example
addresses and paths are replaced. The clusters require TLS and a login.
runbook_index_test.py lists the test of each runbook.

usage: runbooks_test.py QUORATE QUORATE_NODE MOCK_CLOCK
"""
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import ssl
import struct
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

import old_copy
from admin_api import alarms, get, health, is_ready, metrics, wait_until_ready
from common import wait_until
from local_cluster import Cluster, unpack

QUORATE, NODE, MOCK_CLOCK = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(3))
DOCS = pathlib.Path(__file__).resolve().parents[2] / 'docs/operate'
PORT = 7000
MODES = {'default': 'strong', 'carts': 'eventual'}
ROWS = {f'key{number}': str(number).ljust(1000, '.') for number in range(200)}


def documented(page, start):
    """The first command on the page, in a block or in backticks, that starts so."""
    text = (DOCS / page).read_text(encoding='utf-8').replace('\\\n', '')
    found = re.search(rf'(?:^ *|`)({re.escape(start)}[^`#\n]*)', text, re.MULTILINE)
    assert found, f'{page} has no command that starts with "{start}"'
    return found[1].strip()


def command_for(goal):
    """From the table in members.md."""
    return re.search(rf'^\| {goal}[^|]*\| `(.*)` \|$', (DOCS / 'members.md').read_text(encoding='utf-8'), re.MULTILINE)[1]


def peer(node):
    return f'127.0.0.1:{PORT + 10 + node}'


class Runbook(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        certificate, key, users = (str(self.directory / name) for name in ('client.pem', 'client.key', 'users.json'))
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ed25519', '-nodes', '-keyout', key, '-out', certificate, '-subj', '/CN=node',
                        '-addext', 'subjectAltName=IP:127.0.0.1'], check=True, capture_output=True)
        password = subprocess.run([NODE, 'password'], input='secret\n', text=True, capture_output=True, check=True).stdout.strip()
        pathlib.Path(users).write_text(json.dumps({'ann': {'password': password, 'may': {'*': 'admin'}}}))
        self.security = {'client_certificate': certificate, 'client_key': key, 'users_file': users}
        self.credentials = {'QUORATE_CACERT': certificate, 'QUORATE_USER': 'ann', 'QUORATE_PASSWORD': 'secret'}
        self.enterContext(mock.patch.dict(os.environ, self.credentials))
        self.cluster = self.new_cluster(self.directory, PORT)

    def new_cluster(self, *arguments, **settings):
        cluster = self.enterContext(Cluster(*arguments, **settings, **self.security))
        cluster.tls, cluster.login = ssl.create_default_context(cafile=self.security['client_certificate']), 'ann:secret'
        return cluster

    def create(self, **settings):
        self.cluster.settings.update(settings)
        self.cluster.create(NODE)
        with self.cluster.client(1) as client:
            client.retry('NS.CREATE', 'carts', 'eventual')
        self.fill()
        self.assert_serve(1, 2, 3)

    def fill(self):
        for namespace in MODES:
            with self.cluster.client(1, namespace) as client:
                client.retry('MSET', *(word for row in ROWS.items() for word in row))

    def assert_serve(self, *nodes):
        """Each is ready, has the rows of both namespaces, and takes writes."""
        wait_until_ready(self.cluster, *nodes)
        for node in nodes:
            for namespace, mode in MODES.items():
                with self.cluster.client(node, namespace) as client:
                    wait_until(lambda: ROWS.items() <= client.rows().items(), f'node {node} has the rows of {namespace}')
                    self.assertEqual(client.fields('NS.INFO', namespace)['mode'], mode)
                    self.assertEqual(client.retry('SET', 'written at', node), 'OK')

    def shell(self, command, replacements=None, code=0):
        """Returns the command's output. `quorate` contacts the running nodes."""
        for example, actual in (replacements or {}).items():
            command = command.replace(example, str(actual))
        environment = {**os.environ, 'PATH': f'{QUORATE.parent}:{NODE.parent}:{os.environ["PATH"]}'}
        if command.startswith('quorate '):
            environment['QUORATE_AT'] = ','.join(map(self.cluster.place, sorted(self.cluster.processes)))
        done = subprocess.run(['sh', '-ec', command], cwd=self.directory, env=environment, text=True, capture_output=True, timeout=180,
                              check=False)
        self.assertEqual(done.returncode, code, f'{command}\n{done.stdout}{done.stderr}')
        return done.stdout + done.stderr

    def join(self, node):
        self.cluster.settings['members'] = {member: peer(member) for member in (*self.cluster.processes, node)}
        self.shell(documented('members.md', 'quorate-node join'), {'FILE': self.cluster.arguments(node)[1]})
        self.cluster.start(NODE, node)

    def change_members(self, goal, replacements=None):
        self.shell(command_for(goal) + ' --watch', {'db4:7100': peer(4), **(replacements or {})})

    def wait_for_members(self, *nodes):
        def listed():
            return set(re.findall(r'127\.0\.0\.1:\d+', self.shell(f'quorate members --at {self.cluster.place(nodes[0])}')))

        wait_until(lambda: listed() == set(map(peer, nodes)), f'the members are {nodes}')

    @contextlib.contextmanager
    def running(self, command):
        with subprocess.Popen([NODE, *command.split()[1:]], cwd=self.directory, stderr=subprocess.DEVNULL) as process:
            try:
                yield
            finally:
                process.terminate()

    def repeat(self, command):
        """Until the command of `quorate` succeeds."""
        wait_until(lambda: subprocess.run([QUORATE, *command.split()[1:]], capture_output=True, check=False).returncode == 0, command)

    def back_up_temporary_cluster(self, page):
        with self.running(documented(page, 'quorate-node run').removesuffix('&')), mock.patch.dict(os.environ):
            for name in documented(page, 'unset').split()[1:]:
                os.environ.pop(name, None)
            self.repeat(documented(page, 'quorate health --at'))
            self.shell(documented(page, 'quorate backup '))

    def alarm(self, node, name):
        return metrics(self.cluster, node)[f'alarm{{alarm="{name}"}}'] == 1


class MembersTest(Runbook):
    def test_add_and_remove(self):
        self.create()
        self.join(4)
        self.change_members('Add node 4')
        self.wait_for_members(1, 2, 3, 4)
        self.change_members('Remove node 3')
        self.wait_for_members(1, 2, 4)
        self.cluster.stop(3)
        self.cluster.stop(1)
        self.assert_serve(2, 4)

    def test_replace_a_running_node(self):
        self.create()
        self.join(4)
        self.change_members('Replace running node 3')
        self.wait_for_members(1, 2, 4)
        self.cluster.stop(3)
        self.cluster.stop(1)
        self.assert_serve(2, 4)

    def test_move_a_node(self):
        self.create()
        self.cluster.stop(3)
        old = self.cluster.settings['members']
        self.cluster.settings['members'] = {**old, 3: peer(9)}
        self.cluster.start(NODE, 3)
        self.change_members('Move node 3', {'db9:7100': peer(9)})
        self.wait_for_members(1, 2, 9)
        wait_until(lambda: peer(9).encode() in (self.cluster.data(2) / 'members').read_bytes(), 'node 2 has recorded the address')
        self.cluster.settings['members'] = old  # updating the other nodes' settings can wait
        self.cluster.kill(1, 2)
        self.cluster.start(NODE, 2)
        self.assert_serve(2, 3)

    def test_remove_a_new_node_that_never_started(self):
        self.create()
        self.shell(command_for('Add node 4'), {'db4:7100': peer(4)})
        self.wait_for_members(1, 2, 3, 4)
        self.change_members('Remove node 3', {'remove 3': 'remove 4 --lost'})
        self.wait_for_members(1, 2, 3)
        self.shell('quorate ns mode carts strong --watch')  # would wait for an unfinished change


class ForkedLogTest(Runbook):
    def test_a_forked_log(self) -> None:
        def command(start: str) -> str:
            return documented('forked-log.md', start)

        cluster = self.cluster
        unpack('45e9f89/fork.tar.xz', self.directory)
        cluster.start(NODE, 1, 2)
        self.fill()
        cluster.launch(NODE, 3)
        self.assertEqual(cluster.processes[3].wait(60), 65)
        del cluster.processes[3]
        self.assertRegex(cluster.events(3, 'node.stopped')[-1]['why'], '^origin-forked.*"A forked log"')
        wait_until(lambda: self.alarm(1, 'origin_forked') or self.alarm(2, 'origin_forked'), 'a peer raises the alarm')

        copy = command('systemctl stop').split(' && ')[1]
        for node in (1, 2):
            cluster.stop(node)
            self.shell(copy, {'/var/lib/quorate': f'node{node}', 'DATA1': f'DATA{node}'})
            cluster.start(NODE, node)
        cluster.data(3).rename(self.directory / 'DATA3')

        self.assertIn(command('possibly some writes'), self.shell(command('quorate-node alone')))
        self.back_up_temporary_cluster('forked-log.md')

        wait_until_ready(cluster, 1, 2)
        application = self.enterContext(cluster.client(2))
        application.retry('AUTH', 'ann@carts', 'secret')
        self.shell(command('quorate ns drop'))
        self.shell(command('quorate restore'))
        self.assertEqual(application.retry('GET', 'forgotten'), b'old')

        self.join(4)
        self.shell(command('quorate members replace'), {'db4:7100': peer(4)})
        self.assert_serve(1, 2, 4)
        wait_until(lambda: health(QUORATE, cluster, at=(1, 2, 4))[0] == 0, 'the cluster is healthy')
        for node in (1, 2, 4):
            with cluster.client(node, 'carts') as client:
                self.assertEqual(client.retry('MGET', 'forgotten', 'replicated', 'alone', 'both', 'doomed'),
                                 [b'old', b'new', b'new', b'new', None])
                self.assertGreater(client.retry('TTL', 'alone'), 0)
            wait_until(lambda: not self.alarm(node, 'origin_forked'), f'the alarm of node {node} clears')


class CopiesTest(Runbook):
    def send(self, node, *words, namespace='orders'):
        with self.cluster.client(node, namespace) as client:
            return client.retry(*words)

    def setUp(self):
        super().setUp()
        self.create()
        self.cluster.wait_for_latest_version()
        self.send(1, 'NS.CREATE', 'orders', 'strong', namespace=None)
        self.send(1, 'NS.HISTORY', 'orders', 'ON')
        self.send(1, 'SET', 'first', 1)

    def wait_until_safe(self, command):
        self.repeat(f'{command} --at {",".join(map(self.cluster.place, self.cluster.ids))}')

    def assert_no_alarm_of_a_copy(self):
        unwanted = {'node.copied', 'old_disk', 'writes_may_be_missing', 'duplicate_node'}
        for node in self.cluster.ids:
            logged = {event.get('alarm', event['event']) for event in self.cluster.events(node)}
            self.assertEqual((logged | alarms(self.cluster, node)) & unwanted, set())

    def test_rehearse_a_restore(self):
        cluster = self.cluster
        drill = self.new_cluster(self.directory / 'unused', PORT + 40)
        places = {f'test{node}:{port}': f'127.0.0.1:{drill.port + offset + node}'
                  for node in drill.ids for port, offset in ((7001, 0), (7100, 10), (7002, 20))}

        def command(start, node=None):
            text = documented('backups.md', start)
            if node:
                text = re.sub(r'(DRILL|-listen test)1', rf'\g<1>{node}', text).replace('/etc/quorate/node.json', f'node{node}.json')
            return re.sub(r'test\d:\d+', lambda found: places[found[0]], text)

        copy = command('systemctl stop').split(' && ')[1]
        for node in cluster.ids:
            cluster.stop(node)
            self.shell(copy, {'/var/lib/quorate': f'node{node}', 'BACKUP': f'DRILL{node}'})
            cluster.start(NODE, node)
            wait_until_ready(cluster, node)
            self.shell(command('touch DRILL', node))
        self.send(1, 'SET', 'production', 1)
        with contextlib.ExitStack() as nodes:
            for node in drill.ids:
                nodes.enter_context(self.running(command('quorate-node run', node)))
            self.repeat(command('quorate health --at'))
            with drill.client(2, 'carts') as carts, drill.client(3, 'orders') as orders:
                self.assertLessEqual(ROWS.items(), carts.rows().items())
                orders.retry('SET', 'drill', 1)
                self.assertEqual(orders.rows().keys(), {'first', 'drill'})
            self.assert_serve(1, 2, 3)
        self.assertEqual(self.send(3, 'MGET', 'production', 'drill'), [b'1', None])
        self.assert_no_alarm_of_a_copy()

    def move(self, node):
        """Of a stopped node."""
        self.shell(documented('backups.md', 'cp -a /var/lib/quorate/.'), {'/var/lib/quorate': f'node{node}'})
        self.assertEqual(self.cluster.run(NODE, 'run', *self.cluster.arguments(node)).returncode, 78)
        shutil.rmtree(self.cluster.data(node))
        (self.directory / 'NEW').rename(self.cluster.data(node))

    def test_move_to_new_disks(self):
        cluster = self.cluster

        def revisions():
            with cluster.client(1, 'orders') as client:
                client.retry('SET', 'last', 1)
                status = client.fields('NS.HISTORY', 'orders')
            return status['compacted_revision'], status['revision']

        compacted, revision = revisions()
        for node in cluster.ids:
            self.wait_until_safe(documented('backups.md', 'quorate health --safe-to-stop NODE').replace('NODE', str(node)))
            cluster.stop(node)
            self.move(node)
            cluster.start(NODE, node)
            self.assert_serve(node)
        for node in cluster.ids:
            cluster.stop(node)
            self.move(node)
        cluster.start(NODE, 1, 2, 3)
        self.assert_serve(1, 2, 3)
        self.assertEqual(revisions(), (compacted, revision + 1))
        self.assert_no_alarm_of_a_copy()

    def test_after_a_contradiction(self):
        def command(start):
            return documented('disaster-recovery.md', start)

        cluster = self.cluster
        self.assertEqual(self.send(2, 'GET', 'first'), b'1')
        cluster.stop(2)
        old_copy.snapshot(cluster, 3, self.directory / 'copy')
        self.send(1, 'MSET', 'lost', 1, 'both', 'lost')
        for node in (1, 3):
            cluster.stop(node)
        old_copy.restore(cluster)
        cluster.start(NODE, 2, 3)
        self.send(2, 'SET', 'both', 'later')
        cluster.start(NODE, 1)
        wait_until(lambda: f'node 1 has the alarm contradicted ({command("this replica refuses")}' in self.shell('quorate health || true'),
                   'node 1 raises the alarm')

        self.wait_until_safe(command('quorate health --safe-to-stop'))
        cluster.stop(1)
        cluster.data(1).rename(self.directory / 'KEPT')
        self.shell(command('quorate-node alone KEPT'))
        self.back_up_temporary_cluster('disaster-recovery.md')
        for start in ('quorate restore kept', 'quorate copy', 'quorate ns drop orders'):
            self.shell(command(start))
        self.join(4)
        self.shell(command('quorate members replace'), {'db4:7100': peer(4)})
        for node in (2, 3):
            if self.alarm(node, 'contradicted'):  # node 1 has won an election
                self.shell(command('rm /var'), {'/var/lib/quorate': f'node{node}'})
        wait_until(lambda: not any(self.alarm(node, 'contradicted') for node in (2, 3, 4)), 'the alarm clears')
        cluster.stop(2)
        self.assert_serve(3, 4)
        self.assertEqual(self.send(4, 'MGET', 'first', 'lost', 'both'), [b'1', b'1', b'later'])


class StorageTest(Runbook):
    def test_replace_a_corrupt_member(self):
        self.create()
        self.cluster.stop(3)
        check = documented('repair.md', 'quorate-node check DIRECTORY')
        self.shell(check, {'DIRECTORY': 'node3'})
        file = max((self.cluster.data(3) / 'map').glob('*.sst'), key=lambda file: file.stat().st_size)
        content = bytearray(file.read_bytes())
        content[len(content) // 2] ^= 1
        file.write_bytes(content)
        self.assertIn(file.name, self.shell(check, {'DIRECTORY': 'node3'}, code=65))
        self.join(4)
        self.change_members('Replace node 3, whose disk is lost')
        self.wait_for_members(1, 2, 4)
        self.cluster.stop(1)  # the new member is now needed for a majority
        self.assert_serve(2, 4)

    def test_choose_among_replicas_that_all_differ(self):
        lengths = {1: 3000, 2: 1500, 3: 3}
        unpack('45e9f89/all_diverged.tar.xz', self.directory)
        self.cluster.start(NODE, 1, 2, 3)
        wait_until(lambda: all(self.alarm(node, 'replica_diverged') for node in (1, 2, 3)), 'all nodes raise the alarm')
        self.assert_lengths(lengths)
        self.assertIn('mismatch', self.shell('quorate status'))

        # Node 2 has the data to keep.
        transfer = documented('repair.md', 'quorate ns transfer')
        for old, new in ((3, 4), (1, 5)):
            def leads():
                self.shell(transfer + ' || true', {'NAMESPACE': 'default', 'NODE': 2})
                return metrics(self.cluster, 2)['namespace_is_leader{namespace="default"}'] == 1

            wait_until(leads, 'node 2 leads')
            self.join(new)
            self.change_members('Replace running node 3', {'3 4 ' + peer(4): f'{old} {new} {peer(new)}'})
            self.cluster.stop(old)
        self.wait_for_members(2, 4, 5)
        self.assert_lengths(dict.fromkeys((2, 4, 5), lengths[2]))
        wait_until(lambda: not any(self.alarm(node, 'replica_diverged') for node in (2, 4, 5)), 'the alarm clears')

    def assert_lengths(self, lengths):
        for node, length in lengths.items():
            with self.cluster.client(node) as client:
                self.assertEqual(client.retry('STRLEN', 'k'), length, f'node {node}')

    def test_backup_and_restore(self):
        self.create()
        self.shell(documented('backups.md', 'quorate backup monday'), {'db1:7001': self.cluster.place(1)})
        self.cluster.kill()
        self.shell(documented('backups.md', 'quorate backup --verify'))
        (self.directory / 'new').mkdir()
        self.cluster = self.new_cluster(self.directory / 'new', PORT + 30, size=1)
        self.cluster.create(NODE)
        self.shell(documented('backups.md', 'quorate restore'), {'new1:7001': self.cluster.place(1)})
        self.assert_serve(1)

    def found_anew(self, start, replacements=None, code=0):
        """Runs a command of disaster-recovery.md that creates node 1 of a new cluster, and starts that node."""
        places = {'db1:7100': peer(1), 'EMPTY-DIRECTORY': 'new', '/etc/quorate/node.json': 'node1.json'}
        output = self.shell(documented('disaster-recovery.md', start), {**places, **(replacements or {})}, code)
        if code == 0:
            shutil.rmtree(self.cluster.data(1))
            (self.directory / 'new').rename(self.cluster.data(1))
            self.cluster.settings.update(cluster='NEW-NAME', members={1: peer(1)})
            self.cluster.start(NODE, 1)
        return output

    def test_start_from_a_backup_file(self):
        self.create()
        self.shell(documented('backups.md', 'quorate backup monday'), {'db1:7001': self.cluster.place(1)})
        self.cluster.kill()
        self.assertIn('quorate restore', self.found_anew('quorate-node alone OLD', {'OLD-DIRECTORY': 'monday.backup'}, code=78))
        self.assertIn('quorate backup --verify', self.shell('quorate-node check monday.backup', code=78))
        self.found_anew('quorate-node init')
        self.shell(documented('disaster-recovery.md', 'quorate restore monday'), {'db1:7001': self.cluster.place(1)})
        self.assert_serve(1)

    def test_compare_survivors_and_salvage_them_together(self):
        def last_entry(node):
            report = self.shell(documented('disaster-recovery.md', 'quorate-node check'), {'OLD-DIRECTORY': f'node{node}'})
            self.assertRegex(report, r'catalogue: last entry: term \d+, index \d+')
            return tuple(map(int, re.search(r'namespace 0: .*; last entry: term (\d+), index (\d+)', report).groups()))

        self.create()
        self.cluster.stop(1)
        with self.cluster.client(2) as client:
            client.retry('SET', 'without node 1', 1)
        self.cluster.stop(2)
        self.cluster.kill()
        self.assertLess(last_entry(1), last_entry(2))
        for line in self.found_anew('quorate-node alone DATA1', {' DATA3': '', 'DATA': 'node'}).splitlines():
            documented('disaster-recovery.md', line)
        for node in (4, 5):
            self.join(node)
            self.change_members('Add node 4', {'4 ' + peer(4): f'{node} {peer(node)}'})
        self.cluster.stop(1)
        self.assert_serve(4, 5)
        with self.cluster.client(4) as client:
            self.assertEqual(client.retry('GET', 'without node 1'), b'1')

    def test_copy_a_directory_and_force_a_new_cluster_from_it(self):
        self.create()
        stop, copy, start = documented('backups.md', 'systemctl stop').split(' && ')
        self.assertEqual((stop, start), ('systemctl stop quorate', 'systemctl start quorate'))
        self.cluster.stop(1)
        self.shell(copy, {'/var/lib/quorate': 'node1'})
        self.assert_serve(2, 3)
        self.cluster.start(NODE, 1)
        self.shell(documented('backups.md', 'quorate-node check BACKUP'))
        self.assert_serve(1)
        with self.cluster.client(1) as client:
            client.retry('SET', 'after the copy', 1)

        self.cluster.kill()
        shutil.rmtree(self.cluster.data(1))
        old = dict(self.cluster.settings)
        self.shell(documented('disaster-recovery.md', 'quorate-node alone OLD-DIRECTORY'),
                   {'OLD-DIRECTORY': 'BACKUP', 'db1:7100': peer(1), 'EMPTY-DIRECTORY': 'node1', '/etc/quorate/node.json': 'node1.json'})
        new = self.cluster.settings = {**old, 'cluster': 'NEW-NAME', 'members': {1: peer(1)}}
        self.cluster.start(NODE, 1)
        self.assert_serve(1)
        self.assertFalse(self.alarm(1, 'former_cluster'))

        # An old member returns. It would have a majority if node 1 accepted it.
        self.cluster.settings = old
        before = len(self.cluster.events(2))
        self.cluster.start(NODE, 2)
        with self.cluster.client(2) as client:
            wait_until(lambda: client('SET', 'from the old cluster', 1).startswith('CLUSTERDOWN'), 'node 2 refuses writes')
        self.assertNotIn('peer.up', [event['event'] for event in self.cluster.events(2)[before:]])
        wait_until(lambda: self.alarm(1, 'former_cluster'), 'node 1 raises the alarm')
        wait_until(lambda: any('heard from its node 2' in str(event) for event in self.cluster.events(1)), 'node 1 names node 2')
        self.cluster.kill(2)

        self.cluster.settings = new
        for node in (4, 5):
            self.join(node)
            self.change_members('Add node 4', {'4 ' + peer(4): f'{node} {peer(node)}'})
        wait_until(lambda: not self.alarm(1, 'former_cluster'), 'the alarm clears')
        self.cluster.stop(1)
        self.assert_serve(4, 5)
        with self.cluster.client(4) as client:
            self.assertEqual(client.retry('EXISTS', 'after the copy', 'from the old cluster'), 0)


class SettingsTest(Runbook):
    def test_change_a_setting_by_a_rolling_restart(self):
        self.create()
        self.cluster.settings['max_value_bytes'] = 2 << 20
        for node in self.cluster.ids:
            config = self.cluster.arguments(node)[1]
            effective = json.loads(self.shell(documented('install.md', 'quorate-node config'), {'FILE': config}))
            self.assertEqual(effective['max_value_bytes'], 2 << 20)
            self.shell(documented('upgrades.md', 'quorate health --safe-to-stop'), {'NODE': node})
            self.cluster.stop(node)
            self.cluster.start(NODE, node)
            wait_until_ready(self.cluster, node)
            with self.cluster.client(node) as client:
                self.assertEqual(client.retry('SET', 'large', b'x' * (2 << 20)), 'OK')
                client.retry('DEL', 'large')
        self.assert_serve(1, 2, 3)

    def test_change_the_certificate_authority(self):
        request = 'openssl req -x509 -newkey ed25519 -nodes'
        for name in ('old', 'new'):
            self.shell(f'{request} -subj /CN={name}-ca -keyout {name}-ca.key -out {name}-ca.pem')
            self.shell(f'{request} -subj /CN={name} -keyout {name}.key -out {name}.pem -CA {name}-ca.pem -CAkey {name}-ca.key '
                       '-addext basicConstraints=CA:FALSE')

        def install(name, authorities):
            self.shell(f'cp {name}.pem peer.pem; cp {name}.key peer.key; cat {authorities} >ca.pem')

        def reload(node):
            before = len(self.cluster.events(node, 'tls.reloaded'))
            self.cluster.processes[node].send_signal(signal.SIGHUP)
            wait_until(lambda: len(self.cluster.events(node, 'tls.reloaded')) > before, f'node {node} has reloaded its certificates')

        def reconnect_node_3():
            """Open connections are not verified again, so only a restart shows which certificates are accepted."""
            self.cluster.stop(3)
            before = len(self.cluster.events(3, 'peer.up'))
            self.cluster.start(NODE, 3)
            wait_until(lambda: {one['peer'] for one in self.cluster.events(3, 'peer.up')[before:]} == {1, 2}, 'node 3 is connected')

        install('old', 'old-ca.pem')
        self.create(peer_certificate='peer.pem', peer_key='peer.key', peer_authority='ca.pem')
        for name, authorities in (('old', 'old-ca.pem new-ca.pem'), ('new', 'old-ca.pem new-ca.pem'), ('new', 'new-ca.pem')):
            install(name, authorities)
            reload(1)
            reconnect_node_3()  # node 2 is still one step behind
            reload(2)
            self.assert_serve(1, 2, 3)
        install('old', 'old-ca.pem new-ca.pem')
        before = len(self.cluster.events(1, 'peer.unreachable'))
        self.cluster.stop(3)
        self.cluster.start(NODE, 3)
        wait_until(lambda: any('certificate verify failed' in one['why'] for one in self.cluster.events(1, 'peer.unreachable')[before:]),
                   'the old certificate is refused')


class ClocksTest(Runbook):
    def set_clock(self, seconds):
        with open(self.directory / 'clock', 'r+b') as file:
            file.write(struct.pack('q', seconds))

    def write_a_day_ahead(self):
        self.create()
        with self.cluster.client(1) as client:
            client.retry('SET', 'for an hour', 1, 'EX', 3600)
        self.cluster.kill()
        (self.directory / 'clock').write_bytes(bytes(8))
        self.set_clock(86_400)
        with mock.patch.dict(os.environ, LD_PRELOAD=str(MOCK_CLOCK), MOCK_CLOCK=str(self.directory / 'clock')):
            self.cluster.start(NODE, 1)
        with self.cluster.client(1, 'carts') as client:
            client.retry('SET', 'from the future', 1)
            for number in range(1100):  # more entries than a member may lack before a switch
                client.retry('SET', 'counter', number)
            self.cluster.start(NODE, 2, 3)
            wait_until(lambda: client('SET', 'refused', 1).startswith('CLOCKSKEWED'), 'node 1 refuses eventual writes')
        self.set_clock(0)

    def test_a_node_that_refuses_eventual_writes(self):
        self.write_a_day_ahead()
        wait_until_ready(self.cluster, 2, 3)
        self.assertTrue(self.alarm(1, 'future_timestamps'))
        self.assertFalse(is_ready(self.cluster, 1))
        self.assertEqual(get(self.cluster, 1, '/readyz/eventual').status, 503)
        self.assertEqual(health(QUORATE, self.cluster)[0], 1)
        reset = documented('clocks.md', 'quorate clock reset')
        wait_until(lambda: 'add --force' in self.shell(reset, code=1), 'the reset is refused')
        wait_until(lambda: 'future timestamps of node 1' in self.shell('quorate ns mode carts strong --check || true'), 'the check warns')
        for mode in ('strong', 'eventual'):
            self.shell(documented('clocks.md', f'quorate ns mode carts {mode}'))
        self.assert_serve(1, 2, 3)
        self.assertFalse(self.alarm(1, 'future_timestamps'))
        with self.cluster.client(2, 'carts') as client:
            self.assertEqual(client.retry('MGET', 'from the future', 'counter'), [b'1', b'1099'])
            client.retry('SET', 'counter', 'now')
            self.assertEqual(client.retry('GET', 'counter'), b'now')
        with self.cluster.client(2) as client:
            self.assertGreater(client.retry('TTL', 'for an hour'), 3000)

    def test_a_node_that_refuses_eventual_writes_is_forced(self):
        self.write_a_day_ahead()
        reset = documented('clocks.md', 'quorate clock reset --force') + ' || true'
        wait_until(lambda: 'the clock is reset' in self.shell(reset, {'HOST:PORT': self.cluster.place(1)}), 'the reset succeeds')
        self.assert_serve(1, 2, 3)
        with self.cluster.client(2, 'carts') as client:
            wait_until(lambda: client('GET', 'from the future') == b'1', 'node 2 accepts the write')
        with self.cluster.client(2) as client:
            wait_until(lambda: client('GET', 'for an hour') is None, 'the key has expired early')
        wait_until(lambda: not any(self.alarm(node, 'clock_skew') for node in self.cluster.ids), 'no node raises the alarm')


if __name__ == '__main__':
    unittest.main()
