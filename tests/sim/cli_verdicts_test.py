#!/usr/bin/env python3
"""A run that proves little gets a warning, and a suite reports what its clients got.

usage: cli_verdicts_test.py QUORATE_SIM
"""
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

PROGRAM = pathlib.Path(sys.argv.pop(1)).resolve()
MS = 1_000_000
ZONES = [{'name': 'near', 'nodes': [1, 2], 'clients': 0, 'latency': {'far': '20ms'}}, {'name': 'far', 'nodes': [3]}]
WRITES = {'clients': 4, 'rate': '40/s', 'ops': {'put': 1}}


class VerdictsTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def simulate(self, command, code=0):
        done = subprocess.run([PROGRAM, *command.split()], cwd=self.directory, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def write(self, **keys):
        (self.directory / 's.json').write_text(json.dumps({'format': 1, 'about': 'Test.', 'time': {'horizon': '5s'}} | keys))

    def report(self, seeds=3, code=0):
        self.simulate(f'run s.json --seeds {seeds} --first-seed 1 --json report.json', code)
        return json.loads((self.directory / 'report.json').read_text())

    def test_a_warning_names_the_cause_and_fails_only_if_strict(self):
        crashes = {'crash': {'mtbf': '1s'}}
        for cause, keys in {
            'no leader was elected.*network.latency': {'network': {'latency': '1s'}},
            'no leader was elected.*disk.sync': {'disk': {'sync': '3s'}},
            'process.crash never happens: budget.down': {'cluster': {'nodes': 1}, 'process': crashes},
            'process.pause never happens: budget.down': {'cluster': {'nodes': 2}, 'process': {'pause': {'mtbf': '1s'}}},
            'network.partition never happens.*two nodes': {'cluster': {'nodes': 1}, 'network': {'partition': {'mtbf': '1s'}}},
            'no request succeeded.*network.client_latency': {'network': {'client_latency': '3s'}},
            'no request ended.*workload.clients': {'workload': {'clients': 0}},
        }.items():
            with self.subTest(cause):
                self.write(**keys)
                for command in ('run s.json --seeds 2 --first-seed 1', 'replay s.json'):
                    self.assertRegex(self.simulate(command), f'(?m)^warning: .*{cause}')
                    self.simulate(f'{command} --strict', code=4)

    def test_a_fault_that_no_run_has_injected_gets_a_warning(self):
        self.write(process={'crash': {'mtbf': '1h'}})
        self.assertEqual([warning.split(':')[1] for warning in self.report(seeds=10)['warnings']],
                         [' process.crash never happened in 10 runs'])

    def test_faults_that_happen_give_no_warning(self):
        self.write(cluster={'nodes': 1}, process={'crash': {'mtbf': '2s'}}, budget={'down': 'all'})
        self.assertNotIn('warning', self.simulate('run s.json --seeds 10 --first-seed 1 --strict'))
        self.assertNotIn('warning', self.simulate('run --example starter --seeds 10 --first-seed 1 --strict'))

    def test_a_history_of_mostly_unknown_outcomes_gets_a_warning(self):
        for outcomes, code in ((['ok', 'info', 'info'], 4), (['ok', 'ok', 'info'], 0)):
            (self.directory / 'history.edn').write_text(''.join(
                f'{{:process {number}, :type :{kind}, :f :write, :value {number}}}\n'
                for number, outcome in enumerate(outcomes) for kind in ('invoke', outcome)))
            self.assertEqual('warning: history.edn: 2 of 3' in self.simulate('check history.edn'), code == 4)
            self.simulate('check history.edn --strict', code)

    def test_a_dead_spare_fails_no_run(self):
        self.write(time={'horizon': '4s'}, cluster={'nodes': 4, 'spares': 1},
                   workload={'ops': {'put': 10, 'get': 10, 'replace_member': 2}},
                   schedule=[{'at': '100ms', 'do': 'wipe', 'node': 4, 'for': '100ms'}])
        self.assertEqual(self.report(seeds=20)['verdicts'], {'pass': 20})

    def test_ignored_violations_come_with_their_reason(self):
        said = self.simulate('run --example lying_disk --seeds 1 --first-seed 3 --shrink 0 --ignore-check I-33', code=1)
        self.assertRegex(said, r'ignored violations: I-33 .*\(their checks are turned off')

    def test_a_write_from_a_far_zone_takes_a_round_trip(self):
        self.write(zones=ZONES, workload=WRITES)
        figures = self.report()['clients']['default']
        self.assertTrue(40 * MS < figures['p50_ns'] < 60 * MS, figures)

    def test_clients_in_a_zone_without_a_majority_miss_their_bounds(self):
        for action in ('isolate', 'crash', 'pause'):
            with self.subTest(action):
                self.write(zones=ZONES, workload=WRITES, schedule=[{'at': '2s', 'do': action, 'zone': 'near', 'for': '2s'}],
                           checks={'clients': {'default': {'write_gap': '1500ms', 'p50': '1s'}}})
                report = self.report(code=4)
                self.assertGreater(report['clients']['default']['longest_write_gap_ns'], 1900 * MS)
                self.assertEqual([gate.split(': ')[1] for gate in report['missed_gates']], ['checks.clients.default.write_gap'])

    def test_the_write_gap_of_an_outage_is_the_same_at_any_rate(self):
        for fault, low, high in (('pause', 300, 900), ('crash', 300, 900), ('isolate', 300, 900), ('disk_stall', 800, 1400)):
            gaps = []
            for rate in ('1/s', '100/s'):
                self.write(time={'warm_up': '2s', 'horizon': '9s'},
                           workload=WRITES | {'clients': 1, 'rate': rate, 'timeout': '4s'},
                           schedule=[{'at': '3s', 'do': fault, 'node': '$leader', 'for': '5s'}])
                gaps.append(self.report(seeds=4)['clients']['default']['mean_write_gap_ns'])
            self.assertTrue(all(low * MS < gap < high * MS for gap in gaps), (fault, gaps))

    def test_requests_that_an_eventual_namespace_refuses_come_with_the_reason(self):
        self.write(schedule=[{'at': '1s', 'do': 'switch_mode', 'node': 1, 'to': 'eventual'}], time={'warm_up': '2s', 'horizon': '5s'},
                   workload={'ops': {'put': 3, 'cas': 1}})
        self.assertRegex(self.simulate('run s.json --seeds 2 --first-seed 1'), r'% of \d+ ok.*; \d+ not allowed in its mode')
        figures = self.report()['clients']['default']
        self.assertEqual(sum(figures['failures'].values()), figures['requests'] - figures['successes'])
        self.assertLess(figures['longest_write_gap_ns'], 100 * MS)

    def test_zones_and_a_replacement_resolve_to_the_same_run(self):
        self.write(time={'horizon': '8s'}, cluster={'nodes': 4, 'spares': 1}, workload=WRITES | {'connections': {'clients': 2}},
                   zones=[ZONES[0] | {'clients': 1}, ZONES[1] | {'nodes': [3, 4]}],
                   schedule=[{'at': '2s', 'do': 'replace_member', 'remove': 3, 'add': 4},
                             {'at': '5s', 'do': 'isolate', 'zone': 'far', 'for': '1s'}])
        self.assertEqual(self.report(seeds=1)['operations']['members_changed'], 1)
        self.simulate('resolve s.json --to resolved.json')
        self.assertEqual(self.simulate('replay resolved.json --seed 9 --digest'), self.simulate('replay s.json --seed 1 --digest'))

    def test_shards_merge_to_the_figures_warnings_and_bounds_of_the_whole(self):
        self.write(process={'crash': {'mtbf': '1h'}}, checks={'clients': {'default': {'p99': '1us'}}})
        whole = self.report(seeds=10, code=4)
        for shard in range(2):
            self.simulate(f'run s.json --seeds 10 --first-seed 1 --shard {shard}/2 --json {shard}.json --strict')
        self.assertIn('warning: ', self.simulate('merge 0.json 1.json --json merged.json', code=4))
        self.assertEqual(json.loads((self.directory / 'merged.json').read_text()), whole)

    def test_comments_do_not_change_a_run(self):
        self.write()
        (self.directory / 'c.json').write_text(
            '// First.\r\n{"format": 1, /* "x":\n1, */ "about": "No // comment /*", // "y"\n"time": {"horizon": "5s"}} // Last.')
        self.assertEqual(self.simulate('replay c.json --seed 1 --digest'), self.simulate('replay s.json --seed 1 --digest'))
        self.assertIn('No // comment /*', self.simulate('resolve c.json'))

    def test_junit_creates_its_directory(self):
        self.write()
        self.simulate('run s.json --seeds 1 --first-seed 1 --shard 0/1 --json a/b/0.json --junit a/b/0.xml')
        self.simulate('merge a/b/0.json --junit c/all.xml')
        for name in ('a/b/0.xml', 'c/all.xml'):
            self.assertIn('<testcase', (self.directory / name).read_text())
        self.assertIn('s.json/x.xml: cannot be written', self.simulate('run s.json --junit s.json/x.xml', code=64))

    def test_a_missed_write_gap_names_the_seed_that_repeats_it(self):
        self.write(workload=WRITES, schedule=[{'at': '2s', 'do': 'crash', 'node': '$leader'}],
                   checks={'clients': {'default': {'write_gap': '100ms'}}})
        [gate] = self.report(seeds=4, code=4)['missed_gates']
        miss, seed = gate.removeprefix('s.json: ').split(', with seed ')
        self.assertIn(f'warning: {miss}', self.simulate(f'replay s.json --seed {seed} --strict', code=4))
        for shard in range(2):
            self.simulate(f'run s.json --seeds 4 --first-seed 1 --shard {shard}/2 --json {shard}.json')
        self.assertIn(gate, self.simulate('merge 0.json 1.json', code=4))

    def test_mistakes_in_zones_and_bounds_are_refused(self):
        near, far = ZONES
        for complaint, keys in {
            'zones: node 3 is in no zone': {'zones': [near, {'name': 'far'}]},
            'node 1 is already in a zone': {'zones': [near, far | {'nodes': [1, 3]}]},
            'zones[0].latency.far: is missing': {'zones': [near | {'latency': {}}, far]},
            'differs from the latency in the other direction': {'zones': [near, far | {'latency': {'near': '1ms'}}]},
            'zones[1].name: is given twice': {'zones': [near, near]},
            'no zone has clients': {'zones': [near, far | {'clients': 0}]},
            'schedule[0].zone: must name': {'schedule': [{'at': '1s', 'do': 'crash', 'zone': 'far'}]},
            'either "node" or "zone"': {'zones': ZONES, 'schedule': [{'at': '1s', 'do': 'crash', 'zone': 'far', 'node': 1}]},
            'checks.clients.carts: no such namespace': {'checks': {'clients': {'carts': {'p50': '1s'}}}},
            'checks.clients.default.p95: unknown key': {'checks': {'clients': {'default': {'p95': '1s'}}}},
        }.items():
            with self.subTest(complaint):
                self.write(**keys)
                self.assertIn(complaint, self.simulate('run s.json', code=64))


if __name__ == '__main__':
    unittest.main()
