#!/usr/bin/env python3
"""A pass proves that the scenario happened: its namespaces, its schedule, its requirements, and a JUnit file that agrees.

usage: cli_outcomes_test.py QUORATE_SIM
"""
import json
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import xml.etree.ElementTree

PROGRAM = pathlib.Path(sys.argv.pop(1)).resolve()
ROOT = pathlib.Path(__file__).resolve().parents[2]
CARTS = {'name': 'carts', 'mode': 'eventual'}
TO_STRONG = {'at': '2s', 'do': 'switch_mode', 'namespace': 'carts', 'node': 1, 'to': 'strong'}
BLOCKED_SWITCH = {'time': {'horizon': '12s'}, 'cluster': {'nodes': 5, 'namespaces': [CARTS]},
                  'schedule': [{'at': '1500ms', 'do': 'isolate', 'node': 5}, TO_STRONG]}
PIN = {'at': '1500ms', 'do': 'transfer', 'to': 1}
ALLOW = {'at': '1500ms', 'do': 'allow_fallback'}
HISTORY = {'at': '1500ms', 'do': 'set_history'}
# What precedes a command so that it can take effect, and its keys.
COMMANDS = {
    'transfer': ([], {}),
    'change_members': ([PIN], {'learners': [3]}),
    'put': ([], {'node': 1, 'key': 'a', 'value': 'b'}),
    'get': ([], {'node': 1, 'key': 'a'}),
    'delete': ([], {'node': 1, 'key': 'a'}),
    'drop_namespace': ([], {'node': 1, 'namespace': 'carts'}),
    'create_namespace': ([{'at': '2400ms', 'do': 'drop_namespace', 'node': 2, 'namespace': 'carts'}], {'node': 1, 'namespace': 'carts'}),
    'switch_mode': ([], {'node': 1}),
    'replace_member': ([], {'node': 1, 'remove': 3, 'add': 4}),
    'add_member': ([], {'node': 1, 'add': 4}),
    'remove_member': ([], {'node': 1, 'remove': 3}),
    'allow_fallback': ([], {'node': 1}),
    'deny_fallback': ([ALLOW], {'node': 1}),
    'start_fallback': ([ALLOW | {'at': '1s'}, {'at': '1400ms', 'do': 'isolate', 'node': 1, 'for': '2s'}], {'node': 1}),
    'clear_late_writes': ([], {'node': 1}),
    'hand_over': ([PIN], {'node': 1}),
    'reset_clock': ([], {'node': 1}),
    'flush_namespace': ([], {'node': 1}),
    'inspect_namespace': ([], {'node': 1}),
    'set_quota': ([], {'node': 1, 'rows': 100}),
    'set_history': ([], {'node': 1}),
    'compact_history': ([HISTORY], {'node': 1}),
    'list_conflicts': ([], {'node': 1, 'namespace': 'carts'}),
}


class OutcomesTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def simulate(self, command, code=0):
        done = subprocess.run([PROGRAM, *command.split()], cwd=self.directory, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def write(self, **keys):
        base = {'format': 1, 'about': 'Test.', 'time': {'horizon': '5s'}, 'workload': {'rate': '20/s', 'timeout': '1s'}}
        (self.directory / 's.json').write_text(json.dumps(base | keys))

    def report(self, seeds=2, options='', code=0):
        self.simulate(f'run s.json --seeds {seeds} --first-seed 1 --json report.json {options}', code)
        return json.loads((self.directory / 'report.json').read_text())

    def outcomes(self, report):
        return [entry['outcomes'] for entry in report['files'][0]['schedule']]

    def junit(self):
        suite = xml.etree.ElementTree.parse(self.directory / 'r.xml').find('testsuite')
        failures = [failure.get('message') for failure in suite.iter('failure')]
        self.assertEqual((suite.get('failures'), suite.get('tests')), (str(len(failures)), str(len(suite.findall('testcase')))))
        return '\n'.join(failures), suite.findtext('system-out', '')

    def test_every_namespace_exists_before_the_first_fault_and_request(self):
        names = [f'space{number}' for number in range(12)]
        self.write(cluster={'namespaces': [{'name': name} for name in names]}, network={'partition': {'mtbf': '5s', 'mttr': '50ms'}},
                   schedule=[{'at': '0s', 'do': 'switch_mode', 'namespace': name, 'to': 'eventual'} for name in names])
        self.assertEqual(self.outcomes(self.report(options='--without network.partition')), [{'took effect': 2}] * len(names))
        self.simulate('resolve s.json --seed 1 --to resolved.json')
        self.assertEqual(self.simulate('replay resolved.json --digest'), self.simulate('replay s.json --seed 1 --digest'))
        trace = self.simulate('replay s.json --seed 1 --trace')
        self.assertLess(trace.index('"space11"'), re.search(r'(?m)^\d+ \S+ (fault|scheduled|c\d+ begins) ', trace).start())

    def test_connections_that_wait_for_the_namespaces_resolve_to_the_same_run(self):
        self.write(cluster={'namespaces': [CARTS]}, time={'horizon': '2s'}, workload={'connections': {'clients': 8}})
        for seed in range(4):
            self.simulate(f'resolve s.json --seed {seed} --to resolved.json')
            self.assertEqual(self.simulate('replay resolved.json --digest'), self.simulate(f'replay s.json --seed {seed} --digest'))

    def test_the_order_of_namespaces_does_not_hide_an_outage(self):
        for order in ('locks', 'carts'), ('carts', 'locks'):
            self.write(cluster={'namespaces': [{'name': name} for name in order]}, checks={'clients': {'locks': {'write_gap': '1s'}}},
                       workload={'rate': '20/s', 'ops': {'put': 1}}, time={'horizon': '12s'},
                       schedule=[{'at': '1s', 'do': 'crash', 'node': node, 'for': '2s'} for node in (1, 2)])
            self.assertRegex(self.report(code=4)['missed_gates'][0], r'locks.write_gap: [23]\.\d+ s is above')

    def test_late_namespaces_come_on_request(self):
        self.write(cluster={'namespaces': [CARTS, {'name': 'locks'}], 'late_namespaces': 1}, time={'warm_up': '3s', 'horizon': '5s'},
                   schedule=[{'at': at, 'do': 'put', 'namespace': 'locks', 'node': 1, 'key': 'a', 'value': 'b'} for at in ('2s', '4900ms')])
        self.assertEqual(self.outcomes(self.report()), [{'the namespace did not exist': 2}, {'took effect': 2}])

    def test_namespaces_that_are_never_ready_give_a_warning(self):
        self.write(cluster={'namespaces': [CARTS]}, time={'warm_up': '1ms', 'horizon': '20ms'},
                   schedule=[{'at': '5ms', 'do': 'crash', 'node': 1}])
        self.assertIn('the namespaces were not ready', self.simulate('replay s.json --seed 1 --strict', code=4))
        self.simulate('resolve s.json --seed 1 --to resolved.json')
        self.assertEqual(self.simulate('replay resolved.json --digest'), self.simulate('replay s.json --seed 1 --digest'))

    def test_a_command_counts_only_if_the_cluster_carries_it_out(self):
        reference = self.simulate('schema --markdown')
        self.assertEqual(set(re.findall(r'(?m)^\| `(\w+)` \|.*\| (?:A client|An operator) ', reference)) - set(COMMANDS), set())
        frozen = [{'at': '2450ms', 'do': 'crash', 'node': 1, 'for': '2s'},
                  {'at': '2450ms', 'do': 'partition', 'groups': [[2], [3]], 'for': '2s'}]
        for name, (before, keys) in COMMANDS.items():
            for obstacle in [], frozen:
                with self.subTest(name, is_blocked=bool(obstacle)):
                    self.write(cluster={'nodes': 4, 'spares': 1, 'namespaces': [CARTS]},
                               schedule=[*before, *obstacle, {'at': '2500ms', 'do': name} | keys])
                    report = self.report(seeds=1)
                    self.assertEqual('took effect' in self.outcomes(report)[-1], not obstacle, self.outcomes(report))
                    self.assertEqual(report['injected'][f'scheduled.{name}'], 0 if obstacle else 1)
                    self.assertEqual(any(f'({name} at 2500ms) had no effect: ' in one for one in report['warnings']), bool(obstacle))

    def test_an_action_without_an_effect_says_why(self):
        down = {'at': '1s', 'do': 'crash', 'node': 3}
        for reason, schedule in {
            'there was no leader': [{'at': '1ms', 'do': 'isolate', 'node': '$leader'}],
            'its node was down': [down, {'at': '2s', 'do': 'pause', 'node': 3}],
            'its node was running': [{'at': '2s', 'do': 'restart', 'node': 3}],
            'there was no partition': [{'at': '2s', 'do': 'heal'}],
            'its mark was not reached': [{'on': {'mark': 'mode.fenced'}, 'do': 'pause', 'node': 1, 'for': '1s'}],
            'namespace default was strong already': [{'at': '2s', 'do': 'switch_mode', 'to': 'strong'}],
            'the namespace existed already': [{'at': '2s', 'do': 'create_namespace'}],
            'the namespace did not allow fallback': [{'at': '2s', 'do': 'start_fallback', 'node': 1}],
            'its target did not become the leader': [down, {'at': '3s', 'do': 'transfer', 'to': 3}],
            'the change had not finished': [{'at': '1s', 'do': 'wipe', 'node': 4}, {'at': '2s', 'do': 'add_member', 'add': 4}],
            'no change of members is sent': [{'at': '4500ms', 'do': 'add_member', 'add': 4}],
        }.items():
            with self.subTest(reason):
                self.write(cluster={'nodes': 4, 'spares': 1}, schedule=schedule)
                said = self.simulate('run s.json --seeds 1 --first-seed 1 --strict', code=4)
                self.assertRegex(said, rf'(?m)^ +[\d.]+ s  scheduled {schedule[-1]["do"]} had no effect: {reason}')
                self.assertRegex(said, rf'(?m)^warning: s.json: schedule\[{len(schedule) - 1}\] .* had no effect: {reason}')
                self.assertIn(reason, self.simulate('replay s.json --seed 1 --strict', code=4))

    def test_a_switch_counts_when_it_completes(self):
        self.write(**BLOCKED_SWITCH)
        report = self.report()
        self.assertEqual(report['warnings'], ['s.json: schedule[1] (switch_mode at 2s) took effect in none of 2 runs: '
                                              'the switch was aborted (member-away)'])
        self.assertNotIn('mode_switched', report['operations'])
        self.write(**BLOCKED_SWITCH | {'schedule': [TO_STRONG]})
        self.assertEqual(self.report(options='--strict')['operations']['mode_switched'], 2)
        self.assertIn('switch_mode took effect: namespace carts is strong', self.simulate('run s.json --seeds 1 --first-seed 1'))

    def test_outcomes_are_judged_over_all_shards(self):
        self.write(schedule=[{'at': '2s', 'do': 'heal'}, {'at': '2s', 'off': 0.6, 'do': 'pause', 'node': 1, 'for': '10ms'}])
        whole = self.report(seeds=6, options='--strict', code=4)
        self.assertEqual((len(whole['warnings']), len(self.outcomes(whole)[1])), (1, 2))
        for shard in range(6):
            self.simulate(f'run s.json --seeds 6 --first-seed 1 --shard {shard}/6 --json {shard}.json --strict')
        self.simulate('merge 0.json 1.json 2.json 3.json 4.json 5.json --strict --json merged.json', code=4)
        self.assertEqual(json.loads((self.directory / 'merged.json').read_text()), whole)

    def test_the_summary_names_what_too_few_runs_leave_unjudged(self):
        for what, keys in {
            'mark "mode.fenced".*marks.after_runs is 100': {'marks': {'require': ['mode.fenced']}},
            'mark "mode.fenced".*marks.min_share': {'marks': {'min_share': {'mode.fenced': 0.1}}},
            r'schedule\[0\].*schedule_after_runs is 3': {'schedule': [{'at': '2s', 'do': 'heal'}], 'checks': {'schedule_after_runs': 3}},
        }.items():
            with self.subTest(what):
                self.write(**keys)
                self.simulate('run s.json --seeds 2 --first-seed 1 --shard 0/1 --json 0.json')
                for command in 'run s.json --seeds 2 --first-seed 1', 'merge 0.json':
                    self.assertRegex(self.simulate(f'{command} --strict --junit r.xml'), f'(?m)^not judged .*{what}')
                    self.assertRegex(self.junit()[1], what)
        self.simulate('run s.json --seeds 3 --first-seed 1 --strict', code=4)

    def test_junit_fails_exactly_if_the_command_does(self):
        self.write(schedule=[{'at': '2s', 'do': 'heal'}])
        (self.directory / 'bad.json').write_text('{')
        (self.directory / 'hard.json').write_text(json.dumps({'format': 1, 'about': 'Test.', 'checks': {'search': 1, 'search_steps': 1}}))
        self.simulate('run s.json --seeds 1000000 --first-seed 1 -j1 --time-limit 1 --shard 0/1 --json late.json', code=124)
        for command, code, failure in [
            ('run s.json --seeds 2 --strict', 4, 'took effect in none'),
            ('explore s.json --runs 2 --strict', 4, 'took effect in none'),
            ('run hard.json --seeds 1 --first-seed 1', 5, 'budget'),
            ('merge late.json', 124, 'OUT OF TIME'),
            ('run bad.json', 64, 'bad.json'),
            ('run s.json --seeds 2 --json /dev/full', 64, '/dev/full'),
            ('merge nothing.json', 64, 'nothing.json'),
            ('test s.json --client /no/such/program', 64, '/no/such/program'),
        ]:
            with self.subTest(command):
                self.simulate('run s.json --seeds 2 --first-seed 1 --junit r.xml')
                self.assertEqual(self.junit()[0], '')
                self.assertIn('warning: s.json: schedule[0] (heal at 2s)', self.junit()[1])
                self.simulate(f'{command} --junit r.xml', code)
                self.assertIn(failure, self.junit()[0])

    def test_junit_fails_if_a_signal_ends_the_suite(self):
        self.write()
        for number, code, failure in (signal.SIGTERM, 130, 'INTERRUPTED'), (signal.SIGKILL, -9, 'ended before'):
            self.simulate('run s.json --seeds 1 --junit r.xml')
            with subprocess.Popen([PROGRAM, *'run s.json --seeds 1000000 -j1 --junit r.xml'.split()], cwd=self.directory,
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as suite:
                workers = pathlib.Path(f'/proc/{suite.pid}/task/{suite.pid}/children')
                while not workers.read_text():
                    time.sleep(0.01)
                suite.send_signal(number)
            self.assertEqual(suite.returncode, code)
            self.assertIn(failure, self.junit()[0])

    def test_checks_that_are_off_change_no_run(self):
        every_check = ','.join(re.findall(r'\{Check::\w+,\s+"([^"]+)"', (ROOT / 'sim/check/ids.cc').read_text()))
        for name in 'switches', 'late_writes', 'replaced_members', 'damaged_states':
            scenario = json.loads((ROOT / f'scenarios/smoke/{name}.json').read_text()) | {'marks': {}}
            digests = set()
            for checks, options in [({}, ''), ({'invariants': 'none'}, ''), ({'linearizable': []}, ''),
                                    ({}, f'--ignore-check {every_check}'),
                                    ({'invariants': 'none', 'linearizable': [], 'search': 0, 'determinism': 0}, '')]:
                (self.directory / 's.json').write_text(json.dumps(scenario | {'checks': checks}))
                digests.add(self.report(seeds=1, options=options)['digest'])
            self.assertEqual(len(digests), 1, name)

    def test_a_pass_is_short_and_reports_no_fault_that_the_scenario_lacks(self):
        self.write(cluster={'nodes': 5, 'namespaces': [CARTS, *({'name': name} for name in 'abc')]}, schedule=[TO_STRONG])
        for command, max_lines in ('run s.json --seeds 12 --first-seed 1', 10), ('replay s.json --seed 1', 5), ('replay s.json', 5):
            said = self.simulate(command)
            self.assertRegex(said, '(?m)^faults +none$')
            self.assertLessEqual(len(said.splitlines()), max_lines, said)
            self.assertNotIn('\ninjected\n', self.simulate(f'{command} --verbose'))

    def test_a_pass_is_short_with_many_warnings(self):
        self.write(checks={'invariants': 'none'}, marks={'require': ['mode.fenced']}, schedule=[
            {'at': '1ms', 'do': 'crash', 'node': '$leader'}, {'at': '2s', 'do': 'heal'}, {'at': '2s', 'do': 'restart', 'node': 1},
            {'at': '2s', 'do': 'create_namespace'}, {'at': '2s', 'do': 'switch_mode', 'to': 'strong'}])
        for command, max_lines in ('run s.json --seeds 2', 10), ('explore s.json --runs 2', 10), ('replay s.json', 5):
            said = self.simulate(f'{command} --without clocks')
            self.assertIn('more, which --verbose lists', said)
            self.assertLessEqual(len(said.splitlines()), max_lines, said)


if __name__ == '__main__':
    unittest.main()
