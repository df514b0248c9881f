#!/usr/bin/env python3
"""A run that proves little gets a warning, an excused run names its reason, and a suite reports what its clients got.

usage: cli_verdicts_test.py QUORATE_SIM
"""
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

PROGRAM = pathlib.Path(sys.argv.pop(1)).resolve()
KNOWN_LOSSES = pathlib.Path(__file__).resolve().parent / 'known_losses'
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

    def test_namespaces_can_be_created_without_the_invariants(self):
        self.write(cluster={'namespaces': [{'name': 'carts'}, {'name': 'users'}]}, checks={'invariants': 'none'})
        self.assertEqual(self.report()['verdicts'], {'pass': 3})

    def test_a_client_survives_the_result_of_another_request_after_data_loss(self):
        scenario = pathlib.Path(__file__).resolve().parents[2] / 'scenarios/nightly/over_budget.json'
        (self.directory / 's.json').write_bytes(scenario.read_bytes())
        self.assertRegex(self.simulate('replay s.json --seed 932195286'), 'verdict +excused')

    def test_a_loss_that_needs_two_faults_is_attributed_to_them(self):
        for name in ('last_copy_behind_an_older_hole', 'only_state_past_the_cut_is_unreadable',
                     'sole_member_with_old_origin_logs'):
            with self.subTest(name):
                (self.directory / 's.json').write_bytes((KNOWN_LOSSES / f'{name}.json').read_bytes())
                self.assertRegex(self.simulate('replay s.json'), 'verdict +excused')

    def test_a_follower_on_a_lost_branch_takes_a_lower_snapshot(self):
        for name in ('restored_leader_with_an_empty_state', 'lost_branch_takes_a_lower_eventual_snapshot'):
            with self.subTest(name):
                (self.directory / 's.json').write_bytes((KNOWN_LOSSES / f'{name}.json').read_bytes())
                self.assertRegex(self.simulate('replay s.json'), r'(?s)verdict +excused.*old_disk\.cluster_served_again')

    def test_the_cluster_serves_again_after_most_voters_were_restored(self):
        for name in ('only_a_learner_has_the_compacted_writes', 'recovery_beside_a_lost_branch', 'only_a_learner_knows_the_later_terms'):
            with self.subTest(name):
                (self.directory / 's.json').write_bytes((KNOWN_LOSSES / f'{name}.json').read_bytes())
                self.assertRegex(self.simulate('replay s.json'), r'(?s)verdict +excused.*old_disk\.cluster_served_again')
        (self.directory / 's.json').write_bytes((KNOWN_LOSSES / 'most_disks_restored.json').read_bytes())
        self.assertIn('most-disks-old', self.report(seeds=40)['known_losses'])

    def test_restored_voters_campaign_although_their_learners_keep_leading(self):
        (self.directory / 's.json').write_bytes((KNOWN_LOSSES / 'old_voters_campaign_between_their_learners.json').read_bytes())
        self.assertIn('most-disks-old', self.report(seeds=20)['known_losses'])

    def test_a_restored_sole_voter_takes_the_state_of_a_learner_or_a_former_member(self):
        scenario = json.loads((KNOWN_LOSSES / 'sole_voter_is_outside_the_cut.json').read_text())
        demotion = scenario['schedule'][-1]
        del demotion['learners']
        for change in {'learners': [1, 2]}, {'learners': [1], 'removed': [2]}, {'removed': [1, 2]}:
            with self.subTest(change):
                scenario['schedule'][-1] = demotion | change
                (self.directory / 's.json').write_text(json.dumps(scenario))
                self.assertIn('most-disks-old', self.report(seeds=20)['known_losses'])

    def test_a_leader_with_an_empty_state_commits_while_the_restored_node_is_down(self):
        scenario = json.loads((KNOWN_LOSSES / 'restored_leader_with_an_empty_state.json').read_text())
        scenario['time']['horizon'] = '20s'
        scenario['schedule'] += [{'at': '1199ms', 'do': 'crash', 'node': 1, 'for': '18s'},
                                 {'at': '1300ms', 'do': 'crash', 'node': 2, 'keep': {'map': 0}, 'for': '5ms'}]
        (self.directory / 's.json').write_text(json.dumps(scenario))
        self.assertRegex(self.simulate('replay s.json --trace'), r'(?m)^\d+ [1-9]\.\d+ n2 +g0 leader .* commit 3 ')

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
        self.write(process={'crash': {'mtbf': '1h'}},
                   schedule=[{'on': {'mark': 'mode.fenced'}, 'do': 'pause', 'node': 1, 'for': '1s'}])
        self.assertEqual([warning.split(':')[1] for warning in self.report(seeds=10)['warnings']],
                         [' process.crash never happened in 10 runs', ' scheduled.pause never happened in 10 runs'])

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

    def test_an_excused_run_names_its_reason(self):
        self.write(schedule=[{'at': '2s', 'do': 'wipe', 'node': node, 'for': '100ms'} for node in (1, 2)])
        self.assertRegex(self.simulate('run s.json --seeds 2 --first-seed 1'), '(?m)^excused: no quorum of 2 out of 3')

    def test_an_excused_run_whose_data_exists_is_counted_by_its_limit(self):
        for nodes, limits in (((1, 2), {'lost-quorum': 2}), ((1, 2, 3), {})):
            self.write(schedule=[{'at': '2s', 'do': 'wipe', 'node': node, 'for': '100ms'} for node in nodes], workload={'clients': 0})
            report = self.report(seeds=2)
            self.assertEqual((report['verdicts'], report['known_limits']), ({'excused': 2}, limits))
            self.assertEqual(report['findings'][0].get('known_limit'), next(iter(limits), None))
            self.assertEqual('known limits lost-quorum 2' in self.simulate('run s.json --seeds 2 --first-seed 1'), bool(limits))

    def test_a_known_loss_is_named_and_is_no_plain_pass(self):
        # Node 3 first meets node 2, which has not heard it since the copy.
        self.write(cluster={'options': {'heartbeat': '50ms', 'election_timeout': ['150ms', '300ms']}}, budget={'over_budget': True},
                   workload={'clients': 3, 'rate': '60/s', 'keys': 5}, schedule=[
            {'at': '700ms', 'do': 'transfer', 'to': 1}, {'at': '1s', 'do': 'image', 'node': 3},
            {'at': '900ms', 'do': 'isolate', 'node': 2, 'for': '2100ms'}, {'at': '3s', 'do': 'crash', 'node': 1, 'for': '1s'},
            {'at': '3s', 'do': 'old_image', 'node': 3, 'for': '50ms'}])
        report = self.report(seeds=1)
        self.assertEqual((report['known_losses'], report['findings'][0]['known_loss']), ({'unheard-copy': 1}, 'unheard-copy'))
        said = self.simulate('run s.json --seeds 1 --first-seed 1')
        self.assertRegex(said, '(?ms)^result +KNOWN LOSS.*^known losses unheard-copy 1')
        self.assertNotRegex(said, 'PASS|the data exists')
        self.assertRegex(self.simulate('replay s.json --seed 1'), 'verdict +excused, with the KNOWN LOSS unheard-copy')

    def test_a_dead_spare_is_no_excuse(self):
        self.write(time={'horizon': '4s'}, cluster={'nodes': 4, 'spares': 1},
                   workload={'ops': {'put': 10, 'get': 10, 'replace_member': 2}},
                   schedule=[{'at': '100ms', 'do': 'wipe', 'node': 4, 'for': '100ms'}])
        self.assertEqual(self.report(seeds=20)['verdicts'], {'pass': 20})

    def test_ignored_violations_come_with_their_reason(self):
        said = self.simulate('run --example lying_disk --seeds 1 --first-seed 3 --shrink 0 --ignore-check I-33', code=1)
        self.assertRegex(said, r'ignored violations: I-33 .*\(--ignore-check')
        self.write(budget={'over_budget': True}, workload=WRITES, checks={'determinism': 0}, schedule=[
            entry | {'node': node} for node in (1, 2, 3)
            for entry in ({'at': '1s', 'do': 'image'}, {'at': '3s', 'do': 'old_image', 'for': '100ms'})])
        self.assertRegex(self.simulate('run s.json --seeds 3 --first-seed 1'), r'ignored violations: .*\(a disk lost data')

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

    def test_an_excused_run_fails_only_if_strict(self):
        self.write(schedule=[{'at': '4s', 'do': 'wipe', 'node': node} for node in (1, 2)])
        self.simulate('run s.json --seeds 2 --first-seed 1 --shard 0/1 --json 0.json --strict')
        for command in ('replay s.json', 'run s.json --seeds 2 --first-seed 1', 'merge 0.json'):
            self.assertNotIn('warning', self.simulate(command))
            output = self.simulate(f'{command} --strict', code=4)
            self.assertIn('excused' if 'replay' in command else '--strict: 2 of 2 runs excused', output)
            self.assertNotIn('PASS', output)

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
