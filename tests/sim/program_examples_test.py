#!/usr/bin/env python3
"""The programs of scenarios/programs, with redis-py and ioredis: each wrong one fails and shrinks, and each right one passes.

usage: program_examples_test.py QUORATE_SIM NODE_CLIENTS SEEDS_OF_RIGHT_ONES [-k TEST]...
"""
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

SEEDS = sys.argv.pop(3)
MODULES = pathlib.Path(sys.argv.pop(2)).resolve() / 'node_modules'
SIM = pathlib.Path(sys.argv.pop(1)).resolve()
ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = ROOT / 'scenarios' / 'programs'
COMMIT_SEED = subprocess.run([ROOT / 'tools/ci/seed_of_commit.sh'], text=True, capture_output=True, check=False).stdout.strip() or '1'
SCENARIOS = {'counter': 'application', 'lock': 'application', 'cart': 'application_eventual'}


class ExamplesTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def report(self, words, code):
        first_seed = COMMIT_SEED if code == 0 else '1'  # a right program must pass any seed
        done = subprocess.run([SIM, 'test', '--first-seed', first_seed, '--json', 'report.json', '--program-timeout', '60', *words],
                              cwd=self.directory, env={**os.environ, 'NODE_PATH': str(MODULES)}, text=True, capture_output=True,
                              check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads((self.directory / 'report.json').read_text())

    def example(self, program, scenario, *words, code):
        self.assertLessEqual(len(program.read_text().splitlines()), 40)
        command = f'{sys.executable if program.suffix == ".py" else "node"} {program}'
        return self.report(['--example', scenario, '--client', command, '--check', f'{command} check', *words], code)

    def check_wrong_ones(self, to_shrink):
        programs = sorted(PROGRAMS.glob('*_wrong.*'))
        self.assertEqual(len(programs), 6)
        for program in programs:
            with self.subTest(program.name):
                report = self.example(program, SCENARIOS[program.name.split('_')[0]], '--seeds', '200', '--fail-fast',
                                      '--shrink', '300' if program.match(to_shrink) else '0', code=1)
                self.assertEqual([finding['checker'] for finding in report['findings']], ['CHECK'])
                self.assertRegex(report['findings'][0]['what'], 'were counted as|has lost')
                if program.match(to_shrink):
                    self.assertIn(report['findings'][0]['shrunk']['faults'], (1, 2, 3))

    def test_each_wrong_one_fails_and_one_shrinks(self):
        self.check_wrong_ones('counter_wrong.py')

    def test_each_wrong_one_fails_and_shrinks_to_three_faults_at_most(self):
        self.check_wrong_ones('*')

    def test_each_right_one_passes(self):
        programs = sorted(PROGRAMS.glob('*_right.*'))
        self.assertEqual(len(programs), 6)
        for program in programs:
            with self.subTest(program.name):
                self.example(program, SCENARIOS[program.name.split('_')[0]], '--seeds', SEEDS, code=0)
        self.example(PROGRAMS / 'cart_right.py', 'application_switch', '--seeds', SEEDS, code=0)

    def test_the_guide_leads_to_a_page(self):
        guide = (ROOT / 'docs' / 'simulate' / 'applications.md').read_text(encoding='utf-8')
        for name, text in re.findall(r'^```python (\S+)\n(.*?)^```$', guide, re.MULTILINE | re.DOTALL):
            (self.directory / name).write_text(text)
        self.report(['--client', f'{sys.executable} worker.py', '--check', f'{sys.executable} audit.py', '--fail-fast'], code=1)
        self.assertIn('INCR', (self.directory / 'quorate-sim-failures' / 'safety-CHECK' / 'report.html').read_text())


if __name__ == '__main__':
    unittest.main()
