#!/usr/bin/env python3
"""The transcripts of the README and of docs/use are what real nodes print, and the recipes hold under simulated faults.

usage: manual_test.py QUORATE QUORATE_NODE QUORATE_SIM [TEST...]
"""
import os
import pathlib
import shutil
import subprocess
import sys
import unittest

from common import memory_directory
from transcripts import Step, Terminal, save_programs, steps_of

QUORATE, NODE, SIM = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(3))
ROOT = pathlib.Path(__file__).resolve().parents[2]
QUICK_START, RECIPES = ROOT / 'docs/use/quickstart.md', ROOT / 'docs/use/recipes.md'
# A busy machine must not cause elections, whose errors the pages do not show.
TIMEOUTS = {'QUORATE_ELECTION_TIMEOUT_MIN_MS': '1000', 'QUORATE_ELECTION_TIMEOUT_MAX_MS': '2000', 'QUORATE_REQUEST_TIMEOUT_MS': '15000'}
# The checkout's scripts would start a build, and redis-cli formats replies only for a terminal.
WRAPPERS = {
    'tools/quorate': f'QUORATE_CALLED_AS=tools/quorate exec "{QUORATE}"',
    'tools/dev': f'[ "$1" = sim ] && shift && exec "{SIM}"',
    'bin/quorate': f'[ "$1" != verify ] || unset {" ".join(TIMEOUTS)}; QUORATE_CALLED_AS=quorate exec "{QUORATE}"',
    'bin/redis-cli': f'exec "{shutil.which("redis-cli")}" --no-raw',
    'bin/python3': f'exec "{sys.executable}"',
}


def imitate_checkout(directory):
    for name in ('net', 'scenarios'):
        (directory / name).symlink_to(ROOT / name)
    for name, command in WRAPPERS.items():
        path = directory / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(f'#!/bin/sh\n{command} "$@"\n', encoding='utf-8')
        path.chmod(0o755)


def check_page(path):
    page = path.read_text(encoding='utf-8')
    steps = list(steps_of(page))
    assert steps, f'{path} has no transcript'
    with memory_directory() as name:
        directory = pathlib.Path(name)
        imitate_checkout(directory)
        save_programs(page, directory)
        environment = {**os.environ, **TIMEOUTS, 'PATH': f'{directory}/bin:{NODE.parent}:{os.environ["PATH"]}'}
        with Terminal(directory, environment) as terminal:
            terminal.callback(subprocess.run, [QUORATE, 'dev', 'kill', 'all'], cwd=directory, capture_output=True, check=False)
            terminal.check(Step('quorate dev up', shown=['…']))
            # On a slow machine, the first call can stop waiting before it has created the namespace `etcd`.
            terminal.check(Step('quorate dev up && quorate health --wait 60', shown=['…']))
            for step in steps:
                terminal.check(step)


class FirstStepsTest(unittest.TestCase):
    def test_the_readme(self):
        check_page(ROOT / 'README.md')

    def test_the_quick_start(self):
        check_page(QUICK_START)


class RunbookTest(unittest.TestCase):
    def test_a_lost_zone(self):
        path = ROOT / 'docs/operate/lost-zone.md'
        steps = [section for section in path.read_text(encoding='utf-8').split('\n## ') if section[0].isdigit()]
        self.assertEqual(len(steps), 5)
        for step in steps:
            writes = [one.command for one in steps_of(step) if one.command.startswith('quorate put') and one.shown == ['OK']]
            self.assertEqual({'--ns carts' in write for write in writes}, {False, True}, f'both namespaces must be written in:\n{step}')
        check_page(path)


class GuidesTest(unittest.TestCase):
    def test_every_other_guide(self):
        for path in sorted(set(RECIPES.parent.glob('*.md')) - {QUICK_START, RECIPES, RECIPES.with_name('comparison.md')}):
            with self.subTest(path.name):
                check_page(path)

    def test_a_wrong_transcript_fails(self):
        with memory_directory() as name, Terminal(pathlib.Path(name), os.environ) as terminal:
            for text in ('$ echo 1\n2', '$ seq 2\n1', '$ seq 3\n…\n2', '$ echo a 1  # numbers vary\nb 2', '$ false'):
                step, = steps_of(f'```console\n{text}\n```')
                with self.subTest(text), self.assertRaises(AssertionError):
                    terminal.check(step)


class RecipesTest(unittest.TestCase):
    def simulate(self, page, recipe, scenario, seeds):
        program = f'"{sys.executable}" "{ROOT}/tests/node/recipe_clients.py"'
        with memory_directory() as name:
            save_programs(page, pathlib.Path(name))
            return subprocess.run(
                [SIM, 'test', ROOT / f'scenarios/examples/{scenario}.json', '--client', f'{program} use_{recipe}',
                 '--check', f'{program} check_{recipe}', '--first-seed', '1', '--seeds', str(seeds), '--fail-fast', '--shrink', '0',
                 '--program-timeout', '60', '-j1'],
                cwd=name, env={**os.environ, 'PYTHONPATH': name}, text=True, capture_output=True, check=False)

    def test_the_transcripts(self):
        check_page(RECIPES)

    def test_they_hold_under_faults(self):
        for recipe, scenario in (('lock', 'application'), ('counter', 'application'), ('cart', 'application_eventual')):
            with self.subTest(recipe):
                done = self.simulate(RECIPES.read_text(encoding='utf-8'), recipe, scenario, os.environ.get('RECIPE_SEEDS', 3))
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_they_fail_without_their_guards(self):
        for recipe, guard, broken in (('lock', 'then return nil end', 'then holder = nil end'), ('counter', 'is_new and 1 or 0', '1')):
            with self.subTest(recipe):
                done = self.simulate(RECIPES.read_text(encoding='utf-8').replace(guard, broken), recipe, 'application', 50)
                self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
                self.assertIn('AssertionError', done.stdout)


if __name__ == '__main__':
    unittest.main()
