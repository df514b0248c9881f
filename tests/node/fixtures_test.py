#!/usr/bin/python3
"""The current programs open everything that a release has written (tests/fixtures).

usage: fixtures_test.py QUORATE QUORATE_NODE QUORATE_SIM [-k COMMIT]
"""
import contextlib
import copy
import itertools
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

import grpc

import late_outage
import namespace_state as state
import old_copy
from admin_api import health
from common import memory_directory, wait_until
from grpc_client import GrpcCluster, failure
from grpc_main import main
from local_cluster import FIXTURES, unpack
from namespace_state import ETCD_NAMESPACE, retry

QUORATE, NODE, SIM = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(3))
PORT = 16070
YEAR_2201_MS = 7_289_654_400_000
RESTORE_JUMP = 1_000_000_000
FIRST_LONG_REVISION = 10 ** 14
BEFORE_VERSION_4 = ('6523790', '16656c2')
RELEASES = sorted(path.parent for path in FIXTURES.glob('*/scenario.json'))


class ArchiveCase(unittest.TestCase):
    """Compares a cluster with the `expected.json` of an archive. The archives of release 0.1.0 lack some of its fields."""
    archive = None
    maxDiff = None
    reads_wait_for_expiry = True

    def setUp(self):
        self.directory = self.make_directory()
        unpack(self.archive, self.directory)
        expected = json.loads((self.directory / 'expected.json').read_text())
        self.namespaces = expected['namespaces']
        self.restoring = expected.get('restoring', {})
        self.load = expected.get('load', {})
        self.cluster = self.enterContext(GrpcCluster(self.directory, PORT, expected['nodes'], etcd_namespace=ETCD_NAMESPACE,
                                                     **expected.get('settings', {})))
        self.is_restored = (self.cluster.data(1) / 'RESTORED').exists()

    def make_directory(self):
        return pathlib.Path(self.enterContext(memory_directory()))

    def on_every_node(self, check, **labels):
        for name, namespace in self.namespaces.items():
            for node in sorted(self.cluster.processes):
                with (self.subTest(check.__name__, namespace=name, node=node, **labels),
                      self.cluster.client(node, name) as client, self.cluster.api(node) as api):
                    check(client, api, name, namespace)

    def holds_rows(self, client, _api, name, namespace):
        rows, expiry_ms = namespace['rows'], namespace['expiry_ms']
        if namespace['mode'] != 'strong' or not self.reads_wait_for_expiry:
            with contextlib.suppress(AssertionError):  # the assertions below show the difference
                wait_until(lambda: client.rows() == rows and state.expiry_times(client, rows) == expiry_ms, f'{name} converges')
                if 'quota' in namespace:  # it is in the Raft log, which an eventual read does not wait for
                    wait_until(lambda: state.quota(client, name) == namespace['quota'], f'{name} has its quota')
        self.assertEqual(client.rows(), rows)
        self.assertEqual(state.expiry_times(client, rows), expiry_ms)
        self.assertEqual(client.fields('NS.INFO', name)['mode'], namespace['mode'].replace('switching', 'eventual'))
        for key in namespace['expired']:
            self.assertIsNone(client.retry('GET', key), key)
        if 'collections' in namespace:
            self.assertEqual(state.collections(client, rows), namespace['collections'])
        if 'quota' in namespace:
            self.assertEqual(state.quota(client, name), namespace['quota'])

    def assert_current_history(self, client, api, name, namespace):
        """The revisions and leases of the current keys, and the retention."""
        history, status = namespace['history'], client.fields('NS.HISTORY', name)
        self.assertEqual([status['max_revisions'], status['max_bytes']], history['retention'])
        self.assertEqual(status['leases'], len(namespace['leases']))
        last_rows = history['rows_at'][-1][1]
        self.assertEqual(state.rows_at(api, name, state.revision(client)), {key: last_rows[key] for key in namespace['rows']})
        if name == ETCD_NAMESPACE:
            self.assertEqual(state.write_counts(api), history['write_counts'])
            self.assertEqual(state.etcd_leases(api), history['etcd_leases'])

    def has_restarted_history(self, client, api, name, namespace):
        if 'history' in namespace:
            compacted, last = client.fields('NS.HISTORY', name)['compacted_revision'], namespace['revision']
            if self.archive.name == 'forced.tar.xz' and last >= FIRST_LONG_REVISION:
                # Release 0.3.0 has booted a copy to record it, and only the copy has jumped that far.
                self.assertLess(compacted, FIRST_LONG_REVISION)
                last = max(row.mod_revision for row in api.etcd.Range(key=b'\0', range_end=b'\0').kvs)
            self.assertGreater(compacted, last + RESTORE_JUMP)
            self.assert_current_history(client, api, name, namespace)

    def make_strong(self, name):
        with self.cluster.client(1, name) as client:
            def is_strong():
                client('NS.MODE', name, 'strong')
                return client.fields('NS.INFO', name)['mode'] == 'strong'

            wait_until(is_strong, f'{name} is strong')
        self.namespaces[name]['mode'] = 'strong'

    def revoke_leases(self):
        """Each lease has its TTL, and revoking it deletes exactly its keys."""
        for name, namespace in self.namespaces.items():
            if 'leases' not in namespace:
                continue
            self.make_strong(name)
            with self.subTest('leases', namespace=name), self.cluster.client(1, name) as client, self.cluster.api(1) as api:
                leased = state.leased_keys(client, api, name)
                self.assertEqual(leased, namespace['leased_keys'])
                for lease, ttl_ms in namespace['leases']:
                    self.assertEqual(retry(api.kv.RenewLease, namespace=name, id=lease).ttl_ms, ttl_ms)
                    wait_until(lambda: failure(api.kv.RevokeLease, namespace=name, id=lease)[0] == 'NOT_FOUND', 'the lease is revoked')
                    for key in (key for key in leased if leased[key] == lease):
                        del namespace['rows'][key]
                        namespace['expiry_ms'].pop(key, None)
                    self.assertEqual(client.rows(), namespace['rows'])
                self.assertEqual(client.fields('NS.HISTORY', name)['leases'], 0)


class DataCase(ArchiveCase):
    node_2_lags = False

    def test_opens(self):
        self.start()
        self.check_records()
        self.write_on_top()
        self.on_every_node(self.holds_rows, after='writes')
        self.stop()

        self.start()  # reads what the current program has stored
        for check in (self.answers_retries, self.holds_rows, self.holds_versions, self.holds_past):
            self.on_every_node(check, after='a restart')
        self.revoke_leases()
        self.stop()

    def start(self):
        self.check_offline()
        self.cluster.start(NODE, *self.cluster.ids)
        self.wait_for_catalogue()
        self.cluster.wait_for_latest_version()

    def wait_for_catalogue(self):
        with self.cluster.client(1) as client:
            def names():
                return {entry[entry.index(b'name') + 1].decode() for entry in client.retry('NS.LIST')}

            wait_until(lambda: names() == {'default', *self.namespaces, *self.load}, 'the catalogue is replayed')

    def check_records(self):
        """Requires: all nodes run, and no client has written to a recorded namespace."""
        self.wait_for_late_writes()
        for name, namespace in self.namespaces.items():
            if namespace['mode'] == 'switching':
                self.finish_switch(name)
        self.check_running_nodes()

    def check_running_nodes(self):
        self.finish_restores()
        if self.is_restored:  # the revision jumps to the time of this boot, and no earlier one remains
            self.on_every_node(self.has_restarted_history)
            del self.namespaces[ETCD_NAMESPACE]['history'], self.namespaces[ETCD_NAMESPACE]['revision']
            self.is_restored = False
        for check in (self.holds_rows, self.holds_versions, self.holds_revision, self.holds_past, self.answers_retries,
                      self.accepts_tokens):
            self.on_every_node(check, running=sorted(self.cluster.processes))
        for name, node in itertools.product(self.load, self.cluster.processes):
            with self.cluster.client(node, name) as client:
                self.holds_load(client, name, self.cluster.processes)

    def holds_load(self, client, name, writers):
        """The writes that these nodes have acknowledged before the kill. One more write of each node may have been applied."""
        def rows(nodes, more):
            return {(f'node{node}:{number}', str(number)) for node in nodes for number in range(1, counts.get(str(node), 0) + more + 1)}

        counts = self.load[name]
        wait_until(lambda: client.rows().items() >= rows(writers, 0), f'{name} has the acknowledged writes')
        self.assertLessEqual(set(client.rows().items()), rows(counts, 1))

    def without_node_3(self):
        """What nodes 1 and 2 hold until node 3 returns, in the form of `namespaces`."""
        return self.namespaces

    def stop(self):
        for node in self.cluster.ids:
            self.cluster.stop(node)
            # A repair would hide that this node has read its data differently.
            for event in ('namespace.mismatch', 'namespace.diverged', 'storage.damaged'):
                self.assertEqual(self.cluster.events(node, event), [])
        self.check_offline()

    def check_offline(self):
        for node in self.cluster.ids:
            done = self.cluster.run(NODE, 'check', f'node{node}')
            self.assertEqual(done.returncode, 0, done.stderr)

    def finish_restores(self):
        """A reserved namespace serves only after the restore that has reserved it ends."""
        for name, restore in self.restoring.items():
            with self.cluster.client(1) as client:
                self.assertIn('restoring', client.fields('NS.INFO', name))
                wait_until(lambda: client('NS.RESTORE', name, 'END', restore) and 'restoring' not in client.fields('NS.INFO', name),
                           f'the restore of {name} ends')
        self.restoring = {}

    def wait_for_late_writes(self):
        """Only some archives have any."""

    def expect_late_writes(self):
        """Adds them to a record that lacks them."""

    def finish_switch(self, name):
        """The interrupted switch completes or is aborted, by itself. If it was aborted, a new one completes."""
        with self.cluster.client(1, name) as client:
            def has_ended():
                status = client.fields('NS.INFO', name)
                return status['phase'] == 'steady' and (status['mode'] == 'strong' or status['last_given_up'] != 'not')

            wait_until(has_ended, f'the switch of {name} ends')
        self.make_strong(name)

    def holds_versions(self, client, _api, _name, namespace):
        versions = namespace.get('versions', {})
        self.assertEqual(state.versions(client, versions), versions)

    def holds_revision(self, client, api, name, namespace):
        """Before any new write. The keys that expired while the cluster was down add one revision."""
        if 'revision' not in namespace:
            return
        revision = namespace['revision'] + bool(namespace['expired'])
        self.assertEqual(state.revision(client), revision)
        if 'history' in namespace:
            self.assert_current_history(client, api, name, namespace)
            changes = state.changes(api, name, namespace['revision'] + 1, revision)
            self.assertCountEqual([(change['type'], change['key']) for change in changes],
                                  [('DELETE', key) for key in namespace['expired']])

    def holds_past(self, client, api, name, namespace):
        if 'history' not in namespace:
            return
        history = namespace['history']
        first = history['compacted_revision']
        for revision, rows in history['rows_at']:
            self.assertEqual(state.rows_at(api, name, revision), rows, f'at revision {revision}')
        self.assertEqual(client.fields('NS.HISTORY', name)['compacted_revision'], first)
        with self.assertRaisesRegex(grpc.RpcError, 'OUT_OF_RANGE'):
            state.rows_at(api, name, first - 1)
        self.assertEqual(state.changes(api, name, first + 1, namespace['revision']), history['changes'])

    def answers_retries(self, client, api, name, namespace):
        for request in namespace['requests']:
            reply = client.retry('KV.PUT', request['key'], 'applied twice', 'REQID', request['id'])
            self.assertEqual(reply and reply.decode(), request['reply'], request)
        for call in namespace.get('calls', ()):
            self.assertEqual(state.repeat_call(api, name, call), call['response'], call)

    def accepts_tokens(self, client, _api, _name, namespace):
        for key, token in namespace.get('tokens', {}).items():
            self.assertEqual(client.retry('KV.GET', key, 'ATLEAST', token), namespace['rows'][key].encode())

    def extend_collections(self, client, namespace):
        """Adds a field to each hash, and a member to each set."""
        for key, (kind, items) in namespace.get('collections', {}).items():
            command, *added = ('HSET', 'added field', 'value') if kind == 'hash' else ('SADD', '99')
            client.retry(command, key, *added)
            items += added
            namespace['rows'][key] += ''.join(chr(len(item)) + item for item in added)
            namespace['versions'].pop(key, None)

    def write_on_top(self):
        """Overwrites an old row and refreshes others, so new versions must be later than old ones."""
        for name, namespace in self.namespaces.items():
            key = min(namespace['rows'])
            refreshed = [max(namespace['expiry_ms']), *(key for key in namespace['rows'] if key.endswith(':refresh:twice'))]
            with self.cluster.client(self.cluster.ids[-1], name) as client:
                client.retry('SET', key, 'overwritten')
                for other in refreshed:
                    self.assertEqual(client.retry('PEXPIREAT', other, YEAR_2201_MS), 1)
                if namespace['mode'] == 'strong':
                    self.extend_collections(client, namespace)
            namespace['rows'][key] = 'overwritten'
            namespace['expiry_ms'].pop(key, None)
            namespace['expiry_ms'].update(dict.fromkeys(refreshed, YEAR_2201_MS))
            # In an eventual namespace a refresh keeps the version.
            for changed in (key, *refreshed) if namespace['mode'] == 'strong' else (key,):
                namespace.get('versions', {}).pop(changed, None)


class LateCase(DataCase):
    """The record is that of nodes 1 and 2. Node 3 still holds the late writes of the outage `owed`."""

    def wait_for_late_writes(self):
        late_outage.wait_until_decided(self.cluster, ['decided', 'owed'])
        self.expect_late_writes()

    def expect_late_writes(self):
        for namespace in map(self.namespaces.get, late_outage.NAMES):
            del namespace['rows']['owed:removed'], namespace['versions']['owed:removed'], namespace['revision']
            namespace['rows']['owed:free'] = 'late'
            namespace['expiry_ms']['owed:free'] = late_outage.EXPIRY_MS


class StubCase(LateCase):
    """Node 3 also has an older value of a key that is a stub on the others."""

    def test_opens(self):
        cluster = self.cluster
        self.check_offline()
        cluster.start(NODE, 1, 2)
        for check in (self.holds_rows, self.holds_versions, self.holds_revision):
            self.on_every_node(check)
        for node in cluster.processes:
            for name, namespace in self.namespaces.items():
                # Late records have gained this field.
                recorded = [{'refresh': 0, **record} if 'late' in record else record for record in namespace['conflicts']]
                wait_until(lambda: late_outage.records(cluster, node, name, 'conflicts') == recorded,
                           f'node {node} lists the recorded conflicts of {name}')
            late_outage.wait_for_metric(cluster, node, 'carts', 'late_owing_members', 1)
            late_outage.wait_for_metric(cluster, node, 'sessions', 'tombstones', 1)

        cluster.start(NODE, 3)
        self.wait_for_late_writes()
        self.on_every_node(self.holds_rows, after='the late writes')
        self.write_on_top()
        self.on_every_node(self.holds_rows, after='writes')
        self.stop()

        self.start()
        late_outage.wait_until_decided(cluster, ['decided', 'owed'])
        self.make_strong('sessions')  # the stub has outranked node 3's older value, and the writes from before and after its restore remain
        self.on_every_node(self.holds_rows, after='a restart')
        self.stop()

    def test_fallback_resumes_without_a_quorum(self):
        self.cluster.start(NODE, 3)
        with self.cluster.client(3) as client:
            self.assertEqual(client.retry('MGET', 'decided:taken', 'owed:taken', 'owed:removed'), [b'strong', b'late', None])


class FallbackCase(DataCase):
    """The record is from after node 3 has delivered the late writes of the outage `owed`."""

    def wait_for_late_writes(self):
        late_outage.wait_until_refreshed(self.cluster, ['decided', 'owed'])
        for node in self.cluster.ids:
            self.assertEqual(late_outage.records(self.cluster, node, 'default', 'late'), self.namespaces['default']['late'])

    def without_node_3(self):
        namespace = copy.deepcopy(self.namespaces['default'])
        for field, key in itertools.product(('rows', 'expiry_ms'), ('owed:refreshed', 'owed:hot')):
            namespace[field].pop(key, None)
        del namespace['expiry_ms']['a:hash']
        namespace['rows']['a:hash:deleted_later'] = namespace['rows']['a:hash:expiring'].removesuffix('\5keeps\7the TTL')
        namespace['collections']['a:hash:deleted_later'] = ['hash', ['field', 'value']]
        return {'default': namespace}

    def test_only_node_3_has_the_late_writes(self):
        keys, namespace = ('owed:refreshed', 'owed:hot'), self.namespaces['default']
        self.cluster.start(NODE, 3)
        with self.cluster.client(3) as client:
            self.assertEqual(client.retry('MGET', *keys), [namespace['rows'][key].encode() for key in keys])
            self.assertEqual(client.retry('PEXPIRETIME', 'a:hash'), late_outage.EXPIRY_MS)
        self.cluster.stop(3)
        self.cluster.start(NODE, 1, 2)
        with self.cluster.client(2) as client:
            self.assertEqual(client.retry('MGET', *keys), [None, None])


class RecoveringCase(DataCase):
    node_2_lags = True

    def test_the_recovery_resumes(self):
        self.cluster.start(NODE, 2, 3)
        old_copy.wait_for_pause(self.cluster)
        self.assertEqual(self.cluster.events(3, 'node.old_disk'), [], 'it has noticed the copy again')
        self.cluster.start(NODE, 1)
        self.on_every_node(self.holds_rows)
        wait_until(lambda: health(QUORATE, self.cluster, '--safe-to-stop', 1)[0] == 0, 'node 3 has recovered')
        self.cluster.kill(1)
        self.on_every_node(self.holds_rows, after='the recovery')


class BootsCase(DataCase):
    node_2_lags = True

    def without_node_3(self):
        carts = copy.deepcopy(self.namespaces['carts'])
        for field in ('rows', 'expiry_ms', 'versions', 'tokens'):
            carts[field] = {key: value for key, value in carts[field].items() if not key.startswith(('alone', 'last boot'))}
        carts['rows']['last boot'] = 'majority'
        return {**self.namespaces, 'carts': carts}

    def test_the_unsealed_logs_reach_the_peers_and_a_switch(self):
        self.cluster.start(NODE, 1, 2)
        shared = self.without_node_3()['carts']['rows']
        with self.cluster.client(2, 'carts') as client:
            wait_until(lambda: client.rows() == shared, 'node 2 has all but the writes of the last boots')
        self.cluster.start(NODE, 3)
        self.make_strong('carts')
        for check in (self.holds_rows, self.holds_versions, self.accepts_tokens):
            self.on_every_node(check)
        self.stop()


class MirrorCase(ArchiveCase):
    """A node rebuilds a mirror that it cannot read, so only damage to its log shows whether it can."""

    def test_the_mirror_replaces_damaged_metadata(self):
        self.cluster.settings['damage_confirm_ms'] = 0
        with min((self.cluster.data(1) / 'log').glob('segment-*')).open('r+b') as segment:
            segment.write(b'\xff' * 4096)
        shutil.copytree(self.cluster.data(1), self.directory / 'copy', ignore=shutil.ignore_patterns('mirror'))
        self.assertEqual(self.cluster.run(NODE, 'run', *self.cluster.arguments(1, data='copy')).returncode, 65)
        self.cluster.start(NODE, *self.cluster.ids)
        self.on_every_node(self.holds_rows)
        self.assertEqual({event['store'] for event in self.cluster.events(1, 'storage.damaged')}, {'log'})


class BackupCase(ArchiveCase):
    def quorate(self, *words):
        done = subprocess.run([QUORATE, *words, '--json'], cwd=self.directory, text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def test_restores(self):
        self.assertCountEqual([space['name'] for space in self.quorate('backup', '--verify', 'backup.bin')['namespaces']], self.namespaces)
        self.cluster.create(NODE)
        self.cluster.wait_for_latest_version()
        self.quorate('restore', 'backup.bin', '--at', self.cluster.place(1))
        self.on_every_node(self.holds_rows)
        self.on_every_node(self.has_restarted_history)
        self.revoke_leases()


class SimulatorCase(unittest.TestCase):
    release = None

    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def simulate(self, *words, codes=(0,)):
        done = subprocess.run([SIM, *words], cwd=self.directory, text=True, capture_output=True, check=False)
        self.assertIn(done.returncode, codes, done.stdout + done.stderr)
        return done.stdout

    def test_the_scenario_runs(self):
        self.simulate('run', self.release / 'scenario.json', '--seeds', '5', '--first-seed', '1', '-j1', '--json', 'report.json')

    def test_the_shrunk_file_replays(self):
        if self.release.name == '6523790':
            # Its format is under test, not its bug: it may pass, or fail for liveness as it did.
            self.assertIn('mode.fenced', self.simulate('replay', self.release / 'shrunk.json', '--verbose', codes=(0, 2)))
        else:
            self.assertIn('lost synced data', self.simulate('replay', self.release / 'shrunk.json', codes=(1,)))

    def test_the_shard_reports_merge(self):
        """Those of 0.6.0 have excused runs, some with known losses."""
        def findings(*reports):
            return sorted((one['file'], one['seed'], one['what']) for report in reports for one in report['findings'])

        paths = [self.release / f'shard-{shard}.json' for shard in (0, 1)]
        self.simulate('merge', *paths, '--junit', 'report.xml', '--json', 'report.json')
        merged, *shards = (json.loads(path.read_text()) for path in (self.directory / 'report.json', *paths))
        self.assertEqual((self.directory / 'report.xml').read_text().count('<testcase '), sum(shard['runs'] for shard in shards))
        self.assertEqual(findings(merged), findings(*shards))

    def test_the_history_is_linearizable(self):
        self.assertIn('linearizable', self.simulate('check', self.release / 'history.jsonl'))


class ResolvedCase(SimulatorCase):
    def test_the_resolved_scenario_replays(self):
        """Its digest may change with the engine, but its requests must still reach each feature, with any seed."""
        reports = [self.simulate('replay', self.release / 'resolved.json', '--seed', seed) for seed in ('1', '2')]
        self.assertEqual(*(re.search(r'^digest +(\w+)', report, re.MULTILINE)[1] for report in reports))
        # The script drops frames by their position, so one frame more or less moves every later drop to another message.
        scenario = json.loads((self.release / 'resolved.json').read_text())
        scenario['script']['deviations'] = [one for one in scenario['script']['deviations'] if not one.get('drop')]
        (self.directory / 'lossless.json').write_text(json.dumps(scenario))
        report = self.simulate('replay', 'lossless.json', '--verbose')
        for counter in ('ok.execute', 'ok.procedure', 'ok.watch', 'history.read_of_the_past', 'lease.expired_with_keys', 'watch.resumed',
                        'mode.became_strong', 'scheduled.crash'):
            self.assertIn(f' {counter} ', report)


class CorpusCase(ResolvedCase):
    def test_an_exploration_repeats_the_whole_corpus(self):
        runs = json.loads(pathlib.Path(shutil.copy(self.release / 'corpus-0.json', self.directory)).read_text())['runs']
        self.assertTrue(any(run['variation'] for run in runs))
        small = {'format': 1, 'about': 'Runs are matched by name, and this is faster.', 'time': {'warm_up': '1ms', 'horizon': '10ms'},
                 'cluster': {'nodes': 1}, 'workload': {'clients': 0}}
        (self.directory / 'scenario.json').write_text(json.dumps(small))
        self.simulate('explore', 'scenario.json', '--runs', str(4 * len(runs)), '--first-seed', '9000', '--shard', '0/1',
                      '-j1', '--corpus', '.', '--json', 'report.json')
        explored = json.loads((self.directory / 'report.json').read_text())['shard']['explored']
        self.assertEqual([run.split() for run in explored[:len(runs)]], [f'0 {run["seed"]} {run["variation"]}'.split() for run in runs])

    def test_the_recorded_programs_replay(self):
        self.assertIn('exited with code 3: counted twice', self.simulate('replay', self.release / 'programs.json', codes=(1,)))


def archives(release):
    """The name of each one's test class, its base class and its path. The tests of repairs open the others."""
    cases = {'backup': BackupCase, 'snapshot': BackupCase, 'late': StubCase, 'version6': LateCase, 'fallback': FallbackCase,
             'recovering': RecoveringCase, 'boots': BootsCase}
    for archive in sorted(release.glob('*.tar.xz')):
        if (name := archive.name.removesuffix('.tar.xz')) not in ('fork', 'one_diverged', 'all_diverged'):
            yield f'{release.name}_{name}', cases.get(name, DataCase), archive


def load_tests(loader, _tests, _pattern):
    """One test class for each archive of each release, and one for its simulator files, with names such as `16656c2_killed`."""
    cases = []
    for release in RELEASES:
        simulator_case = {'6523790': SimulatorCase, '16656c2': ResolvedCase}.get(release.name, CorpusCase)
        cases.append(type(f'{release.name}_simulator', (simulator_case,), {'release': release}))
        if release.name not in BEFORE_VERSION_4:
            cases.append(type(f'{release.name}_mirror', (MirrorCase,), {'archive': release / 'killed.tar.xz'}))
        cases += [type(name, (case,), {'archive': archive}) for name, case, archive in archives(release)]
    suite = unittest.TestSuite(map(loader.loadTestsFromTestCase, cases))
    assert suite.countTestCases() > 0, 'no fixture matches'
    return suite


if __name__ == '__main__':
    main()
