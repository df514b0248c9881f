#!/usr/bin/python3
"""Switches without a member, fallback and the late list, through the CLI and every protocol.

usage: late_writes_test.py QUORATE QUORATE_NODE
"""
import hashlib
import json
import pathlib
import subprocess
import sys
import unittest

import redis

import admin_api
import old_copy
from common import memory_directory, wait_until
from grpc_client import GrpcCluster, failure
from grpc_main import main
from local_cluster import Error

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
PINNED_ONLY = 'only pinned connections are linearizable'


class LateWritesTest(unittest.TestCase):
    def create(self, size=3, **settings):
        self.cluster = self.enterContext(GrpcCluster(self.directory, 7000, size, allow_faults=True, **settings))
        self.cluster.create(NODE)

    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(memory_directory()))

    def start(self, **modes):
        self.create()
        for name, mode in modes.items():
            self.cluster.add_namespace(name, mode)
            admin_api.move_leader(self.cluster, name, 1)

    def client(self, node, name=None):
        return self.enterContext(self.cluster.client(node, name))

    def run_cli(self, line, at=(1,), stdout=subprocess.PIPE):
        return subprocess.run([QUORATE, *line.split(), '--at', ','.join(map(self.cluster.place, at))], cwd=self.directory,
                              stdout=stdout, stderr=subprocess.PIPE, text=True, check=False)

    def cli(self, line, text='', code=0, at=(1,)):
        """Repeats the command until it prints `text` and exits with `code`, because a busy machine causes elections."""
        done = None

        def matches():
            nonlocal done
            done = self.run_cli(line, at)
            return done.returncode == code and text in done.stdout + done.stderr

        try:
            wait_until(matches, line)
        except AssertionError:
            self.fail(f'expected {code} and {text!r}: {done}')
        return done.stdout

    def http(self, path, method='GET', node=1, login=None):
        reply = admin_api.get(self.cluster, node, '/api/namespaces/' + path, login, method)
        return reply.status, json.loads(reply.text)

    def wait_for_alarms(self, node, *names):
        def alarms():
            return {name for name in admin_api.alarms(self.cluster, node) if name.startswith(('late_', 'fallback_'))}

        wait_until(lambda: alarms() == set(names), f'node {node} has the alarms {names}')

    def wait_for_events(self, node, *names):
        wait_until(lambda: all(self.cluster.events(node, name) for name in names), f'node {node} logs {names}')

    def allow_fallback(self, name, options=''):
        self.cli(f'ns fallback {name} allow {options}', PINNED_ONLY)
        for node in self.cluster.ids:
            self.cli(f'ns info {name}', PINNED_ONLY, at=[node])

    def partition(self, *nodes):
        """On the other nodes, so that it outlasts a restart of node 3."""
        for node in 1, 2:
            self.client(node).retry('CLUSTER.CUT', *nodes)

    def switch_without_3(self):
        self.cli('ns mode carts strong --without 3 --watch', 'done', at=(3, 1, 2))

    def test_both_kinds_are_applied_or_listed_after_a_kill(self):
        self.start(carts='eventual', orders='strong')
        self.allow_fallback('orders')
        self.partition(3)
        self.cli('ns fallback orders start', 'started on node 3', at=[3])
        self.switch_without_3()
        for name in 'carts', 'orders':
            three = self.client(3, name)
            self.assertEqual(three.retry('MSET', 'free', 'late', '<b>', 'late'), 'OK')
            self.assertIsInstance(three('SET', 'lock', 'three', 'NX'), Error)
            self.client(1, name).retry('SET', '<b>', 'strong')
        self.wait_for_alarms(1, 'late_writes_owed')
        self.wait_for_events(1, 'late.owed')  # the node samples its debts, and would miss a brief one
        self.wait_for_alarms(3, 'fallback_active')
        admin_api.wait_until_ready(self.cluster, 3)
        self.wait_for_events(3, 'fallback.allowed', 'fallback.started')
        self.assertRegex(admin_api.get(self.cluster, 3, '/').text, f'id=late(.|\n)*{PINNED_ONLY}</td><td class=bad>active')
        self.cli('backup owed.backup', 'the backup of carts lacks the late writes that node 3 still owes')
        self.cluster.kill(3)
        self.cluster.start(NODE, 3)
        self.partition()
        for name in 'carts', 'orders':
            self.cli(f'ns info {name}', '1 applied, 1 in the list')
            self.assertEqual(self.client(3, name).rows(), {'free': 'late', '<b>': 'strong'})
            self.assertEqual(admin_api.metrics(self.cluster, 1)[f'namespace_late_list_records{{namespace="{name}"}}'], 1)
            self.assertRegex(admin_api.get(self.cluster, 1, f'/conflicts/{name}').text, '&lt;b&gt;.*strong put.*outranked')
            self.wait_for_alarms(1, 'late_writes_listed')
            record, = json.loads(self.cli(f'ns conflicts {name} --late --json'))['records']
            self.assertEqual((record['key'], record['value'], record['late'], record['loser']['node']), ('<b>', 'late', 'outranked', 3))
            self.cli(f'ns conflicts {name} --clear', 'is cleared')
        self.wait_for_alarms(1)
        self.wait_for_events(1, 'late.decided', 'late.settled', 'late.cleared')

    def test_a_forced_switch_lists_and_only_a_list_that_was_read_is_cleared(self):
        self.start(carts='eventual')
        self.partition(3)
        rows = {f'k{i:03}': str(i) * 50 for i in range(250)}
        self.assertEqual(set(self.client(3, 'carts').pipeline([('SET', *row, 'EX', 3600) for row in rows.items()])), {'OK'})
        self.cli('ns mode default eventual --check', 'no plain way back: a switch to strong would need --without 3')
        self.cli('ns mode carts strong --check', 'add --without 3', 1)
        self.cli('ns mode carts strong --without 3 --check', 'nothing blocks it')
        api = self.enterContext(self.cluster.api(1)).namespaces
        self.assertIn('--without 3', api.CheckSwitch(namespace='carts').advice)
        self.assertEqual(list(api.PlanSwitch(namespace='carts', mode='STRONG', without=[3]).blockers), [])
        self.assertEqual(self.http('carts/mode?to=strong&without=3')[1]['blockers'], [])
        self.assertEqual(api.StartSwitch(namespace='carts', mode='STRONG', without=[3]).without, [3])
        self.switch_without_3()
        self.assertEqual(api.Inspect(namespace='carts').late_writes.owed_by, [3])
        for options in '', '--check':
            self.cli(f'ns mode carts eventual {options}', 'late writes', 1)
        self.assertEqual(self.http('carts/mode?to=eventual&force=0', 'POST')[0], 400)
        self.assertEqual(self.http('carts/mode?to=eventual&force=1')[1]['mode'], 'strong')
        self.cli('ns mode carts eventual --force')
        self.partition()
        self.cli('ns info carts', '0 applied, 250 in the list')
        self.cli('backup listed.backup', 'lacks 250 listed writes')

        page = api.Conflicts(namespace='carts', late_only=True)
        self.assertEqual((page.late_listed, page.records[0].late), (250, 'eventual'))
        self.assertAlmostEqual(page.records[0].expires_at_ms - page.records[0].loser.time_ms, 3_600_000, delta=60_000)
        for method in 'GET', 'POST':
            self.assertIn('has changed', self.http('carts/late/clear?listed=249', method)[1]['error'])
        with open('/dev/full', 'w') as full:
            self.assertEqual(self.run_cli('ns conflicts carts --clear', stdout=full).returncode, 74)
        self.assertEqual(api.ClearLateWrites(namespace='carts', listed=250, check=True).records, 250)
        for options in '--clear --check', '':
            records = json.loads(self.cli(f'ns conflicts carts --json {options}'))['records']
            self.assertEqual({record['key']: record['value'] for record in records}, rows)
        self.assertEqual(self.http('carts/late/clear?listed=250', 'POST'), (200, 250))
        self.assertEqual(self.http('carts/late')[1]['records'], [])

    def test_a_lost_member_owes_nothing(self):
        self.start(carts='eventual')
        self.cluster.kill(3)
        self.switch_without_3()
        self.wait_for_alarms(1, 'late_writes_owed')
        self.cli('members remove 3')
        self.cli('members', 'it waits for node 3')
        self.cli('members remove 3 --lost --watch', 'gives up the late writes that node 3 still owes in namespace carts')
        self.wait_for_alarms(1)
        self.cli('ns mode carts eventual')

    def test_too_many_eras_with_debts_are_refused_with_the_reason(self):
        self.start(carts='eventual')
        self.cluster.kill(3)
        one, why = self.client(1), '16 eras are still owed, which is the limit; bring back node 3'
        for _ in range(16):
            one.retry('NS.MODE', 'carts', 'eventual', 'FORCE')
            wait_until(lambda: one('NS.MODE', 'carts', 'strong', 'WITHOUT', 3) == 'OK', 'carts is strong')
        for line in 'fallback carts allow', 'mode carts strong --without 3':
            for options in '--check', '':
                self.cli(f'ns {line} {options}', why, 1)
            one.retry('NS.MODE', 'carts', 'eventual', 'FORCE')
        self.cluster.start(NODE, 3)
        self.cli('ns mode carts strong --without 3 --check', 'nothing blocks it')

    def test_an_old_copy_of_a_disk_lists_its_writes_after_the_debt_is_settled(self):
        self.start(carts='eventual')
        self.client(3, 'carts').retry('KV.PUT', 'before', 'copy', 'W', 'all')
        self.partition(3)
        self.switch_without_3()
        self.wait_for_events(1, 'late.owed')
        old_copy.snapshot(self.cluster, 3, self.cluster.directory / 'copy')
        self.partition()
        self.wait_for_events(1, 'late.settled')
        self.partition(3)
        self.cluster.kill(3)
        old_copy.restore(self.cluster)
        self.cluster.start(NODE, 3)
        self.client(3, 'carts').retry('SET', 'after', 'restore')
        self.partition()
        self.assertRegex(self.cli('ns conflicts carts --late', 'restore'), 'after .* unordered +restore')
        self.assertEqual(self.client(3, 'carts').rows(), {'before': 'copy'})

    def test_a_lost_majority_leaves_the_fallback_writes_to_a_forced_cluster(self):
        self.start(orders='strong')
        self.allow_fallback('orders')
        self.cluster.kill(2, 3)
        self.cli('ns fallback orders start')
        self.client(1, 'orders').retry('SET', 'order', 'paid')
        self.cluster.stop(1)
        self.cluster.settings.update(cluster='forced', members={1: self.cluster.settings['members'][1]}, data='forced')
        forced = self.cluster.run(NODE, 'alone', 'node1', *self.cluster.arguments(1))
        self.assertEqual(forced.returncode, 0, forced.stderr)
        self.cluster.start(NODE, 1)
        self.cli('get order --user any@orders~strong', 'paid')
        self.wait_for_alarms(1)

    def test_a_full_overlay_refuses_writes_and_drains(self):
        self.start(orders='strong')
        self.allow_fallback('orders', '--after 1s')
        self.partition(3)
        self.wait_for_alarms(3, 'fallback_active')
        three, value = self.client(3, 'orders'), b'v' * 1_000_000
        fits = (64 << 20) // len(value)
        for key in range(fits):
            three.retry('SET', key, value)
        for _ in range(2):
            self.assertRegex(three('SET', 'more', value), '^NOSPACE .*fallback')
            self.wait_for_alarms(3, 'fallback_active', 'fallback_filling')
            self.cluster.kill(3)
            self.cluster.start(NODE, 3)
            three = self.client(3, 'orders')
            self.assertEqual(three.retry('GET', fits - 1), value)
        self.partition()
        self.cli('ns info orders', f'{fits} applied, 0 in the list')
        self.wait_for_alarms(3)
        self.assertEqual((three.retry('DBSIZE'), three.retry('SET', 'more', value)), (fits, 'OK'))

    def check_pins(self):
        """Requires: node 1 is in fallback."""
        url = f'redis://app%40default{{}}:secret@{self.cluster.place(1)}/0'
        self.assertTrue(self.enterContext(redis.Redis.from_url(url.format(''))).set('k', 'unpinned'))
        by_name = redis.Redis('127.0.0.1', 7001, username='app@default~strong', password='secret')
        for pinned in map(self.enterContext, (by_name, redis.Redis.from_url(url.format('~strong')))):
            for select in ('PING',), ('SELECT', 0), ('NS.USE', 'default'):
                pinned.execute_command(*select)
                self.assertRaisesRegex(redis.RedisError, 'NOQUORUM', pinned.get, 'k')
                self.assertRaisesRegex(redis.RedisError, 'NOQUORUM', pinned.set, 'k', 'pinned')
        for version in '-2', '-3':
            for pin, reply in ('', 'unpinned'), ('~strong', 'CLUSTERDOWN'), ('~eventual', 'WRONGEPOCH'):
                done = subprocess.run(['redis-cli', version, '-u', url.format(pin), 'GET', 'k'], text=True, capture_output=True, check=True)
                self.assertEqual(done.stdout.split()[0], reply)
        self.assertRegex(self.client(1)('AUTH', 'app@default~strng', 'secret'), '^ERR invalid mode')

    def test_stock_clients_pin_themselves(self):
        self.create(etcd_namespace='etcd')
        self.cluster.add_namespace('etcd', history=True)
        self.allow_fallback('default')
        self.cluster.kill(2, 3)
        self.cli('ns fallback default start --check', 'can be started')
        api = self.enterContext(self.cluster.api(1))
        self.assertEqual(api.namespaces.Inspect(namespace='default').fallback.state, 'off')
        self.assertIn(PINNED_ONLY, api.namespaces.Fallback(namespace='default', action='START').warning)
        self.check_pins()
        self.assertTrue(admin_api.is_ready(self.cluster, 1))
        for probe in '/health', '/readyz/linearizable_read':
            wait_until(lambda: admin_api.get(self.cluster, 1, probe).status == 503, "etcd's probes fail")
        self.assertTrue(api.kv.Put(key=b'k', value=b'grpc').header.fallback)
        self.assertEqual(failure(api.kv.Get, key=b'k', require_mode='STRONG')[1], 'CLUSTERDOWN')
        self.cli('get k', 'grpc')
        self.cli('ns conflicts default --late', 'the list may be out of date')
        self.cli('get k --user any@default~strong --ns default', 'CLUSTERDOWN', 1)
        self.assertRegex(self.client(1)('BACKUP.OPEN'), '^CLUSTERDOWN')

    def test_users_pin_themselves_and_need_the_admin_grant(self):
        password = 'sha256:salt:' + hashlib.sha256(b'saltsecret').hexdigest()
        users = {name: {'password': password, 'may': {'default': grant}} for name, grant in (('app', 'write'), ('owner', 'admin'))}
        (self.directory / 'users').write_text(json.dumps(users))
        self.create(users_file='users')
        app, owner = self.client(1), self.client(1)
        app.retry('AUTH', 'app', 'secret')
        owner.retry('AUTH', 'owner', 'secret')
        for command in 'NS.FALLBACK default ALLOW', 'NS.LATE.CLEAR default 0', 'NS.MODE default strong WITHOUT 3':
            self.assertRegex(app(*command.split()), '^NOPERM')
            owner.retry(*command.split())
        for path in 'fallback?action=start', 'late/clear?listed=0', 'mode?to=strong&without=3':
            self.assertEqual(admin_api.get(self.cluster, 1, '/api/namespaces/default/' + path, 'app:secret', 'POST').status, 403)
        self.assertEqual(app.fields('NS.LATE', 'default')['records'], [])
        app.retry('GET', 'k')
        self.cluster.kill(2, 3)
        wait_until(lambda: self.http('default/fallback?action=start', 'POST', login='owner:secret')[0] == 200, 'fallback starts')
        self.check_pins()
        self.assertRegex(self.client(1)('AUTH', 'app@default~strong', 'wrong'), '^WRONGPASS')

    def test_wrong_use_is_refused_with_the_reason(self):
        self.start(carts='eventual', orders='strong')
        self.cluster.add_namespace('past', history=True)
        self.allow_fallback('orders')
        for line, why in {'mode carts strong --without 9': 'not a member', 'mode carts strong --without 2,3': 'majority',
                          'mode carts strong --without 0': 'invalid node ID', 'mode orders eventual --force': 'fallback',
                          'fallback carts allow': 'for strong namespaces', 'fallback past allow': 'history',
                          'fallback default start': 'does not allow', 'fallback orders start': 'has a leader',
                          'fallback nowhere deny': 'NONAMESPACE'}.items():
            for options in '--check', '':
                self.cli(f'ns {line} {options}', why, 1)
        self.cli('ns history orders on', 'fallback', 1)
        for line in ('mode carts eventual --without 3', 'mode carts strong --force', 'mode carts strong --without 3,', 'info carts --clear',
                     'fallback orders', 'fallback orders stop', 'fallback orders deny --after 1s', 'conflicts carts --check',
                     *(f'fallback orders allow --after {time}' for time in ('10', '0s', '-1s', '25h', '9' * 30 + 's'))):
            self.assertEqual(self.run_cli('ns ' + line).returncode, 64, line)
        one = self.client(1)
        for line in ('MODE carts strong WITHOUT', 'MODE carts strong WITHOUT ' + '3,' * 1000 + '3', 'MODE carts eventual WITHOUT 3',
                     'MODE carts strong FORCE', 'FALLBACK orders ALLOW AFTER -1', 'FALLBACK orders ALLOW AFTER x', 'FALLBACK orders ON',
                     'FALLBACK orders START AFTER 1', 'LATE orders x', 'LATE.CLEAR orders x', 'LATE.CLEAR orders 0 NOW'):
            self.assertRegex(one(*f'NS.{line}'.split()), '^ERR ')
        self.cli('ns fallback default allow --check', 'can be allowed')
        self.assertEqual(self.http('default/fallback?action=allow&after_ms=5')[0], 200)
        self.assertNotIn('fallback', self.http('default')[1])
        self.cli('ns fallback orders deny', 'is denied')
        self.cli('ns mode orders eventual')


if __name__ == '__main__':
    main()
