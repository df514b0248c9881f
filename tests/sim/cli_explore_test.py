#!/usr/bin/env python3
"""`quorate-sim explore` and `why`, as a user runs them.

usage: cli_explore_test.py QUORATE_SIM
"""
import json
import pathlib
import shlex
import subprocess
import sys
import tempfile
import unittest

PROGRAM = pathlib.Path(sys.argv.pop(1)).resolve()
SMALL = {'format': 1, 'about': 'Test.', 'time': {'warm_up': '1s', 'horizon': '3s'}, 'workload': {'clients': 2, 'rate': '10/s'}}
HEALTHY = SMALL | {'process': {'crash': {'mtbf': '4s'}}, 'checks': {'determinism': 0.05}}
# It fails only if the node crashes while its disk lies, which a seed alone hardly ever does.
RARELY_FAILING = SMALL | {'budget': {'over_budget': True}, 'process': {'crash': {'mtbf': '1h'}},
                          'checks': {'after_data_loss': 'all'},
                          'schedule': [{'at': '200ms', 'do': 'lying_sync', 'node': node, 'for': '2s'} for node in (1, 2, 3)]}


class ExploreTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, scenario in (('healthy', HEALTHY), ('failing', RARELY_FAILING)):
            (self.directory / f'{name}.json').write_text(json.dumps(scenario))

    def simulate(self, command, code=0):
        done = subprocess.run([PROGRAM, *shlex.split(command)], cwd=self.directory, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def read(self, name):
        return json.loads((self.directory / name).read_text())

    def report(self, command, code=0):
        self.simulate(f'{command} --json report.json', code)
        return self.read('report.json')

    def test_the_result_does_not_depend_on_the_workers(self):
        one, three = (self.report(f'explore healthy.json --runs 200 --first-seed 1 -j{jobs}') for jobs in (1, 3))
        self.assertEqual(one, three)
        self.assertGreater(one['run_twice'], 0)

    def test_a_finding_replays_shrinks_draws_and_is_explained(self):
        self.simulate('run failing.json --seeds 50 --first-seed 1')
        finding, = self.report('explore failing.json --runs 200 --first-seed 1 --fail-fast --shrink 0 --out out', 1)['findings']
        run = f'failing.json --seed {finding["seed"]} --variation {finding["variation"]}'
        self.assertIn(run, finding['replay'])
        file = f'out/{finding["fingerprint"]}/resolved.json'
        self.assertEqual(self.simulate(f'replay {run} --digest', 1), self.simulate(f'replay {file} --digest', 1))
        self.simulate(f'report {file} --html page.html', 1)
        self.simulate(f'shrink {run} --deadline 5 --to small.json', 1)
        self.assertIn('Probability of this failure', self.simulate('why small.json --branches 20 --deadline 600', 1))
        text = self.simulate(f'why {run} --branches 20 --deadline 600 --json why.json --html why.html', 1)
        why = self.read('why.json')
        self.assertRegex(why['turning_point']['step'], 'crash|lying_sync')
        self.assertTrue(why['turning_point']['exact'])
        self.assertLess(why['points'][0]['percent'], 50)
        self.assertIn(why['summary'], text)
        self.assertIn('"likelihood":[', (self.directory / 'why.html').read_text())

    def test_shards_merge_and_share_a_corpus(self):
        for index in (0, 1):
            self.simulate(f'explore failing.json healthy.json --runs 300 --first-seed 1 --shard {index}/2 --corpus corpus '
                          f'--json shard-{index}.json --shrink 0', 1)
        merged = self.report('merge shard-0.json shard-1.json --junit all.xml', 1)
        self.assertEqual(merged['runs'], 300)
        self.assertEqual(merged['findings'], sorted(self.read('shard-0.json')['findings'] + self.read('shard-1.json')['findings'],
                                                    key=lambda finding: finding['number']))
        self.assertEqual((self.directory / 'all.xml').read_text().count('<failure '), len(merged['findings']))
        self.simulate('run failing.json healthy.json --seeds 300 --first-seed 1 --shard 1/2 --json plain.json')
        self.assertIn('only one of them is an exploration', self.simulate('merge shard-0.json plain.json', 64))

        kept = [run for run in self.read('corpus/corpus-0.json')['runs'] if run['scenario'] == 'healthy']
        explored = self.report('explore healthy.json --runs 8 --first-seed 9000 --shard 0/1 --corpus corpus')['shard']['explored']
        self.assertEqual(explored[:3], [*(f'0 {run["seed"]} {run["variation"]}'.strip() for run in kept[:2]), '0 9002'])
        self.assertIn('failing', [run['scenario'] for run in self.read('corpus/corpus-0.json')['runs']])

    def test_a_corpus_of_format_1_is_read(self):
        (self.directory / 'corpus-0.json').write_text(
            '{"quorate_sim_corpus": 1, "runs": [{"scenario": "healthy", "seed": 5, "variation": "redraw:1,fault:2000000000:3"}]}')
        explored = self.report('explore healthy.json --runs 4 --first-seed 1 --shard 0/1 --corpus .')['shard']['explored']
        self.assertEqual(explored[0], '0 5 redraw:1,fault:2000000000:3')

    def test_the_time_limit_is_a_budget(self):
        self.assertIn('PASS', self.simulate('explore healthy.json --time-limit 1'))

    def test_bad_input_is_refused(self):
        self.simulate('resolve healthy.json --to resolved.json')
        for text in ('', '[]', '{"quorate_sim_corpus": 2, "runs": []}', '{"quorate_sim_corpus": 1, "runs": [{"seed": -1}]}'):
            (self.directory / 'corpus-0.json').write_text(text)
            self.assertIn('corpus-0.json: is not a corpus', self.simulate('explore healthy.json --corpus .', 64))
        for command, error in {'why healthy.json': 'does not fail',
                               'replay healthy.json --variation fault:1': '--variation: "fault:1" must be',
                               'replay resolved.json --variation redraw:1': 'has no variations',
                               'explore healthy.json --corpus healthy.json': 'healthy.json: cannot be made'}.items():
            self.assertIn(error, self.simulate(command, 64))

    def test_a_mark_must_be_reached_by_its_share_of_runs(self):
        (self.directory / 's.json').write_text(json.dumps(SMALL | {'marks': {'min_share': {'clock.stepped_back': 0.2}}}))
        self.simulate('run s.json --seeds 4')
        self.assertIn('0 of 10 runs reached the mark "clock.stepped_back", and marks.min_share requires 2',
                      self.simulate('run s.json --seeds 10', 4))
        self.simulate('run s.json --seeds 5 --first-seed 1 --shard 0/1 --json shard.json')
        self.simulate('merge shard.json', 4)
        self.simulate('explore s.json --runs 10')


if __name__ == '__main__':
    unittest.main()
