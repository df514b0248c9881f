#!/usr/bin/env python3
"""What the test tiers select (tools/lib/tiers.sh), and with which flags they build.

usage: tiers_test.py BUILD_DIRECTORY
"""
import collections
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

BUILD = pathlib.Path(sys.argv.pop(1))
ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / 'tools' / 'lib'))
import meson_tests  # noqa: E402

# Prints the packages, builds and suites of each part, and runs nothing.
DRY_RUN = '''
for need in promtool django kubernetes slurm; do eval "need_$need() { :; }"; done
need_packages() { echo packages "$@"; }
run_suites() { echo suites "$@"; }
with_sanitizers() { "$@"; }
side_by_side() { "$1"; "$2"; }
step() { shift; case $1 in test_* | run_suites) "$@" ;; build_suites | build_targets | build_quietly) echo "$@" ;; esac; }
run_parts() { for part in "$@"; do echo part "$part"; "part_$(echo "$part" | tr - _)"; done; }
'''
ALL_TIERS = ('--full gate', '--full', '--soak')


def shell(script):
    prelude = 'root=$PWD; for name in setup gate status tiers; do . "tools/lib/$name.sh"; done\n'
    return subprocess.run(['sh', '-euc', prelude + script], cwd=ROOT, text=True, capture_output=True, check=True).stdout


def dry_run(*tiers):
    return shell(DRY_RUN + '\n'.join(f'run_tier {tier}' for tier in tiers))


def planned(kind, *tiers):
    return re.findall(f'^{kind} (.*)', dry_run(*tiers), re.MULTILINE)


def selected_by(line):
    return meson_tests.select(BUILD, re.findall(r'--suite (\S+)', line), re.findall(r'--no-suite (\S+)', line))


def targets_of(tests):
    return {target for test in tests for target in test.targets}


def runs(directory, *tiers):
    """The tests that these tiers run in that build directory, with repetitions."""
    return [test for line in planned(f'suites {directory}', *tiers) for test in selected_by(line)]


def tests_of(*suites):
    return meson_tests.select(BUILD, suites)


class TiersTest(unittest.TestCase):
    def test_every_test_is_in_exactly_one_tier(self):
        self.assertGreater(len(tests_of()), 200)
        self.assertCountEqual(runs('build', *ALL_TIERS) + runs('build-package', '--full'), tests_of())

    def test_each_part_builds_what_its_tests_need_before_it_runs_them(self):
        for line in dry_run(*ALL_TIERS).splitlines():
            kind, name, *targets = line.split()
            if kind == 'part':
                part, built = name, collections.defaultdict(set)
            elif kind == 'suites':
                self.assertEqual(targets_of(selected_by(line)) - built[name], set(), f'{part}: {line}')
            elif kind == 'build_suites':
                built[name] |= targets_of(selected_by(line))
            elif kind in ('build_targets', 'build_quietly'):
                built[name] |= set(targets) or targets_of(tests_of())

    def test_the_sanitizers_miss_no_test(self):
        self.assertCountEqual(runs('build-asan', *ALL_TIERS), tests_of('unit', 'step', 'golden', 'fuzz', 'node'))
        self.assertCountEqual(runs('build-tsan', '--soak'), tests_of('node'))

    def test_the_default_command_needs_neither_the_tests_of_the_simulator_nor_large_packages(self):
        targets = targets_of(runs('build', '--full core'))
        self.assertEqual([target for target in targets if target.startswith(('tests/sim/', 'tests/cases/', 'tests/fuzz/'))], [])
        sets = ' '.join(planned('packages', '--full core')).split()
        self.assertNotRegex(shell('echo ' + ' '.join(f'$packages_{name}' for name in sets)), 'clang|npm|etcd')

    def test_every_part_has_a_tier_a_duration_and_a_nightly_job(self):
        defined = [name.replace('_', '-') for name in re.findall(r'\npart_(\w+)\(\)', (ROOT / 'tools/lib/tiers.sh').read_text())]
        self.assertCountEqual(planned('part', *ALL_TIERS), defined)
        self.assertLessEqual(set(defined), set(re.findall(r'\n(\S+) +\d+ +\d+', (ROOT / 'tools/lib/durations.txt').read_text())))
        matrix = re.search(r'part: \[([^]]*)\]', (ROOT / 'tools/ci/github-actions-full.yml').read_text())[1]
        self.assertCountEqual(planned('part', '--full ' + ' '.join(matrix.replace(',', '').split())), defined)

    def test_a_part_can_be_named_in_any_tier(self):
        self.assertEqual(planned('part', '--full non-unity mutants gate'), ['non-unity', 'mutants', 'core', 'ci'])
        self.assertEqual(planned('part', '--soak mutants etcd-soak slurm'), ['mutants-soak', 'etcd-soak', 'slurm'])

    def test_warnings_are_errors_only_on_request(self):
        checkout = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (checkout / 'meson.build').touch()
        (checkout / 'meson').write_text('#!/bin/sh\necho "$@"\n')
        (checkout / 'meson').chmod(0o755)
        for setting, expected in (('', 'false'), ('true', 'true')):
            log = shell(f'root={checkout} PATH={checkout}:$PATH DEV_WERROR={setting}; configure build; cat "$root/build/setup.log"')
            self.assertIn(f'-Dwerror={expected}', log.split())
        self.assertIn('export DEV_WERROR=true', (ROOT / '.ci/run').read_text())


if __name__ == '__main__':
    unittest.main()
