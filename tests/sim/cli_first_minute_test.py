#!/usr/bin/env python3
"""The simulator in an empty directory: the standard suite, the examples, the length of its output, and its reports.

usage: cli_first_minute_test.py QUORATE_SIM
"""
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

PROGRAM = pathlib.Path(sys.argv.pop(1)).resolve()
HISTORIES = pathlib.Path(__file__).resolve().parent / 'histories'


class FirstMinuteTest(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def simulate(self, command: str, code: int = 0, max_lines: int = 60) -> str:
        done = subprocess.run([PROGRAM, *command.split()], cwd=self.directory, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertLessEqual(len(done.stdout.splitlines()), max_lines, done.stdout)
        return done.stdout

    def test_the_standard_suite_needs_no_path(self) -> None:
        self.assertRegex(self.simulate('run --seeds 4 --first-seed 1', max_lines=10), r'(?m)^result +PASS')
        self.assertEqual(list(self.directory.iterdir()), [])

    def test_the_starter_scenario_passes_and_is_not_overwritten(self) -> None:
        self.simulate('init')
        self.assertIn('already exists', self.simulate('init', code=64))
        short = self.simulate('run starter.json --seeds 1 --first-seed 1')
        self.assertIn('leads namespace carts', short)
        self.assertGreater(len(self.simulate('run starter.json --seeds 1 --first-seed 1 --verbose', max_lines=1000)), len(short))
        self.assertRegex(self.simulate('replay starter.json --seed 1', max_lines=5), r'(?m)^verdict +pass')

    def test_the_failing_example_is_found_shrunk_and_drawn(self) -> None:
        said = self.simulate('run --example lying_disk --seeds 10 --first-seed 1 --out out', code=1, max_lines=25)
        self.assertIn('out/safety-I-33/report.html', said)
        story = (self.directory / 'out/safety-I-33/story.txt').read_text()
        self.assertRegex(story, r'(?s)^I-33 failed: .*Needed faults:.*lying_sync.*crash.*\n> .* dies')
        self.assertIn('I-33 failed', (self.directory / 'out/safety-I-33/report.html').read_text())
        # The report describes the run that shrunk.json replays.
        again = self.simulate('report out/safety-I-33/shrunk.json --html again.html', code=1)
        self.assertIn(story[story.index('Steps that lead'):story.index('\nShrunk from')], again)
        self.assertEqual(story.splitlines()[:2], again.splitlines()[:2])

    def test_the_replay_line_of_an_example_names_no_scenario_file(self) -> None:
        said = self.simulate('run --example lying_disk --seeds 1 --first-seed 3 --shrink 0', code=1)
        self.assertIn(' replay --example lying_disk --seed 3  #', said)
        self.assertIn('lost synced data in a crash', self.simulate('replay --example lying_disk --seed 3', code=1))
        self.assertIn('I-33 failed', self.simulate('report --example lying_disk --seed 3 --html page.html', code=1))
        self.assertIn('needs one scenario', self.simulate('replay my.json --example lying_disk', code=64))
        self.assertIn('the examples are', self.simulate('replay --example none', code=64))

    def test_the_example_passes_with_honest_disks_or_local_checks(self) -> None:
        self.simulate('init --example lying_disk')
        scenario = json.loads((self.directory / 'lying_disk.json').read_text())
        honest = [entry for entry in scenario['schedule'] if entry['do'] != 'lying_sync']
        for change in ({'schedule': honest}, {'checks': {}}):
            (self.directory / 'changed.json').write_text(json.dumps(scenario | change))
            self.simulate('run changed.json --seeds 5 --first-seed 1')

    def test_replay_announces_a_seed_that_it_chose(self) -> None:
        self.assertIn('using the default seed, 1', self.simulate('replay --example starter'))
        self.assertNotIn('default seed', self.simulate('resolve --example starter --seed 1 --to resolved.json'))
        self.assertNotIn('default seed', self.simulate('replay resolved.json'))

    def test_nodes_and_clients_may_have_the_names_of_the_output(self) -> None:
        named = json.dumps({
            'format': 1, 'about': 'Names.', 'time': {'horizon': '3s'},
            'zones': [{'name': 'a', 'nodes': ['n1', 'n2'], 'clients': 2, 'latency': {'b': '5ms'}}, {'name': 'b', 'nodes': ['n3']}],
            'schedule': [{'at': '1s', 'do': 'crash', 'node': 'n3', 'for': '500ms'},
                         {'at': '2s', 'do': 'partition', 'groups': [['n1'], ['n2', 'n3']], 'for': '500ms'}]})
        (self.directory / 'named.json').write_text(named)
        (self.directory / 'numbered.json').write_text(re.sub(r'"n(\d)"', r'\1', named))
        digest = self.simulate('replay numbered.json --seed 1 --digest')
        self.assertEqual(self.simulate('replay named.json --seed 1 --digest'), digest)
        resolved = self.simulate('resolve numbered.json --seed 1', max_lines=100_000)
        renamed = re.sub(r'"((n)ode|(c)lient)": ?(\d+)', r'"\1": "\2\3\4"', resolved)
        self.assertRegex(renamed, r'"client": "c1", "node": "n\d"')
        (self.directory / 'renamed.json').write_text(renamed)
        self.assertEqual(self.simulate('replay renamed.json --digest'), digest)

    def test_every_output_gets_its_directory(self) -> None:
        one = '--example lying_disk --seed 3'
        for command, code in [
                ('init a/b/my.json', 0),
                ('run a/b/my.json --seeds 1 --first-seed 1 --shard 0/1 --json c/b/x.json --junit d/b/x.xml', 0),
                ('merge c/b/x.json --json e/b/x.json --junit f/b/x.xml', 0),
                (f'replay {one} --history g/b/x.jsonl --test h/b/x.cc', 1),
                (f'report {one} --html i/b/x.html', 1),
                (f'resolve {one} --to j/b/x.json', 0),
                (f'shrink {one} --work 1 -q --to k/b/x.json --html l/b/x.html', 1),
                ('why k/b/x.json --branches 2 --json m/b/x.json --html n/b/x.html', 1),
                (f'check {HISTORIES}/ours_stale_read_fail.jsonl --html o/b/x.html', 1)]:
            self.simulate(command, code, max_lines=100)
            for output in re.findall(r'\b[a-z]/b/\S+', command):
                self.assertGreater((self.directory / output).stat().st_size, 0, command)

    def test_fifty_clients_on_ten_keys_are_decided(self) -> None:
        (self.directory / 'busy.json').write_text(json.dumps({
            'format': 1, 'about': 'Busy.', 'time': {'horizon': '3s'}, 'checks': {'search': 1},
            'workload': {'clients': 50, 'keys': 10}}))
        self.simulate('run busy.json --seeds 2 --first-seed 70')

    def test_check_gives_advice_at_its_memory_limit(self) -> None:
        events = [(process, kind, 'write', process) for kind in ('invoke', 'ok') for process in range(40)]
        events += [(0, 'invoke', 'read', 'nil'), (0, 'ok', 'read', 99)]
        (self.directory / 'hard.edn').write_text(''.join(
            f'{{:process {process}, :type :{kind}, :f :{verb}, :value {value}}}\n' for process, kind, verb, value in events))
        self.assertIn('raise --memory', self.simulate('check hard.edn --memory 1', code=5))


if __name__ == '__main__':
    unittest.main()
