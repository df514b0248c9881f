#!/usr/bin/env python3
"""The programs of scenarios/programs, with redis-py, ioredis and etcd's Go client: each wrong one fails, and each right one passes.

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
OPTIONS = {'cart': ['--example', 'application_eventual'], 'crash': ['--kill'], 'threads': ['--clients', '1'],
           'refused': ['--refuse'], 'silent': ['--silence'], 'web': ['--example', 'application_harsh'],
           'registry': ['--example', 'application_harsh'], 'shutdown': ['--restart']}
DAEMONS = ('registry', 'shutdown')
CHECKERS = {'reset_wrong': 'CLIENT', 'timeout_wrong': 'CLIENT', 'refused_wrong': 'CLIENT', 'silent_wrong': 'LIVE-PROGRAM',
            'hang_wrong': 'LIVE-PROGRAM'}
NEED_NO_FAULT = ('job_wrong', 'threads_wrong')
QUICK = ('counter', 'lock', 'cart')
# Each fails unless its key expires while it sleeps.
SLEEPERS = {
    'sleeper.sh': ('sh', 'redis-cli -u $QUORATE_URL set k 1 ex 60 && sleep 61 && [ "$(redis-cli -u $QUORATE_URL exists k)" = 0 ]'),
    'sleeper.js': ('node', '''const db = new (require('ioredis'))(process.env.QUORATE_URL);
        db.set('k', 1, 'EX', 60).then(() => setTimeout(async () => process.exit(await db.exists('k')), 61000));'''),
    'sleeper.rb': ('ruby', '''require 'redis'; db = Redis.new(url: ENV['QUORATE_URL'])
        db.set('k', 1, ex: 60); Thread.new { sleep 61 }.join; exit db.get('k').nil?'''),
    'sleeper.php': ('php', '''<?php $db = new Redis(); $db->connect('127.0.0.1', parse_url(getenv('QUORATE_URL'), PHP_URL_PORT));
        $db->setex('k', 60, 1); sleep(61); exit($db->exists('k'));'''),
    'sleeper_etcd.py': (sys.executable, '''import etcd3, os, time
db = etcd3.client('127.0.0.1', os.environ['QUORATE_ETCD'].split(':')[2])
db.put('k', '1', lease=db.lease(60)); assert db.get('k')[0]; time.sleep(62); assert not db.get('k')[0]'''),
}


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

    def example(self, program, *words, code):
        self.assertLessEqual(len(program.read_text().splitlines()), 90 if program.suffix == '.go' else 50 if program.match('web_*') else 40)
        command = f'{sys.executable if program.suffix == ".py" else "node"} {program}'
        if program.suffix == '.go':
            command = str(self.directory / program.stem)
            debian = {'GO111MODULE': 'off', 'GOPATH': '/usr/share/gocode'}
            subprocess.run(['go', 'build', '-o', command, program], env={**os.environ, **debian}, check=True)
        options = [] if '--example' in words else OPTIONS.get(program.name.split('_')[0], [])
        roles = ['--service', f'{command} serve'] if program.name.startswith(('web', *DAEMONS)) else []
        roles += [] if program.name.startswith(DAEMONS) else ['--client', command]
        return self.report([*roles, '--check', f'{command} check', *options, *words], code)

    def check_wrong_ones(self, to_shrink):
        programs = sorted(PROGRAMS.glob('*_wrong.*'))
        self.assertEqual(len(programs), 19)
        for program in programs:
            with self.subTest(program.name):
                checker = CHECKERS.get(program.stem, 'CHECK')
                report = self.example(program, '--seeds', '200', '--fail-fast',
                                      '--shrink', '300' if program.match(to_shrink) else '0', code=2 if checker == 'LIVE-PROGRAM' else 1)
                self.assertEqual([finding['checker'] for finding in report['findings']], [checker])
                self.assertRegex(report['findings'][0]['what'],
                                 'were counted as|has lost|was given the session|Connection refused|fell silent|'
                                 'reset by peer|still registered|is blocked with no timer|two alerts')
                if program.match(to_shrink):
                    self.assertIn(report['findings'][0]['shrunk']['faults'], (0,) if program.stem in NEED_NO_FAULT else (1, 2, 3))

    def test_each_wrong_one_fails_and_one_shrinks(self):
        self.check_wrong_ones('counter_wrong.py')

    def test_each_wrong_one_fails_and_shrinks_to_three_faults_at_most(self):
        self.check_wrong_ones('*')

    def check_right_ones(self, programs):
        for program in programs:
            with self.subTest(program.name):
                # A paced run takes seconds.
                self.example(program, '--seeds', str(min(int(SEEDS), 200)) if program.suffix == '.go' else SEEDS, code=0)

    def test_each_right_one_passes(self):
        programs = sorted(program for name in QUICK for program in PROGRAMS.glob(f'{name}_right.*'))
        self.assertEqual(len(programs), 6)
        self.check_right_ones(programs)
        self.example(PROGRAMS / 'cart_right.py', '--example', 'application_switch', '--seeds', SEEDS, code=0)

    def test_the_other_correct_ones_pass(self):
        programs = sorted(program for program in PROGRAMS.glob('*_right.*') if not program.name.startswith(QUICK))
        self.assertEqual(len(programs), 13)
        self.check_right_ones(programs)

    def test_the_other_languages_sleep_in_simulated_time(self):
        (self.directory / 'calm.json').write_text(json.dumps({'format': 1, 'about': 'No faults.'}))
        for name, (command, source) in SLEEPERS.items():
            with self.subTest(name):
                (self.directory / name).write_text(source)
                self.report(['calm.json', '--client', f'{command} {name}', '--clients', '1', '--seeds', '2', '--strict'], code=0)

    def test_the_other_way_to_run_it_is_from_pytest(self):
        self.save_guide()
        path = f'{SIM.parent}:{os.path.dirname(sys.executable)}:{os.environ["PATH"]}'
        done = subprocess.run([sys.executable, '-m', 'pytest', 'test_faults.py'], cwd=self.directory, env={**os.environ, 'PATH': path},
                              text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn('30 visits were counted as', done.stdout)

    def save_guide(self):
        guide = (ROOT / 'docs' / 'simulate' / 'applications.md').read_text(encoding='utf-8')
        for name, text in re.findall(r'^```python (\S+)\n(.*?)^```$', guide, re.MULTILINE | re.DOTALL):
            (self.directory / name).write_text(text)

    def test_the_guide_leads_to_a_page(self):
        self.save_guide()
        self.report(['--client', f'{sys.executable} worker.py', '--check', f'{sys.executable} audit.py', '--fail-fast'], code=1)
        self.assertIn('INCR', (self.directory / 'quorate-sim-failures' / 'safety-CHECK' / 'report.html').read_text())


if __name__ == '__main__':
    unittest.main()
