#!/usr/bin/env python3
"""The step runner and the records of parts (tools/lib/gate.sh, status.sh), with shell commands in place of real steps."""
import hashlib
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


class GateTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = self.directory / 'checkout'
        self.root.mkdir()

    def shell(self, script):
        prelude = f'set -eu; root={self.root}; XDG_STATE_HOME={self.directory}; announce() {{ :; }}; '
        prelude += ''.join(f'. "{ROOT}/tools/lib/{name}.sh"\n' for name in ('gate', 'status', 'tiers'))
        return subprocess.run(['sh', '-c', prelude + script], text=True, capture_output=True, check=False, timeout=60)

    def git(self, *words):
        return subprocess.run(['git', '-C', self.root, *words], text=True, capture_output=True, check=True).stdout.strip()

    def commit(self):
        if not (self.root / '.git').exists():
            self.git('init')
            (self.root / '.git/info').mkdir(exist_ok=True)
            (self.root / '.git/info/exclude').write_text('build-gate\n')
            self.git('config', 'user.name', 'test')
            self.git('config', 'user.email', 'test@example.invalid')
        with (self.root / 'source').open('a') as source:
            source.write('line\n')
        self.git('add', 'source')
        self.git('commit', '-m', 'test')
        return self.git('rev-parse', '--short=12', 'HEAD')

    def status_after(self, steps):
        """Runs the part `etcd` with these steps, and returns its row of --status."""
        self.shell(f'part_etcd() {{ {steps}; }}; run_tier --full etcd')
        return self.status()

    def status(self):
        return ' '.join(self.shell('run_tier --full --status etcd').stdout.splitlines()[1].split())

    def verdict(self, script):
        done = self.shell(script)
        return done.returncode, done.stdout.splitlines()[-1]

    def test_a_nested_run_does_not_erase_an_earlier_failure(self):
        done = self.shell('none() { :; }; all() { step one false; step two run_steps none; }; run_steps all')
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (1, '1 passed, 1 failed, 0 skipped'))

    def test_a_step_stops_at_its_first_error_and_the_next_step_still_runs(self):
        done = self.shell('bad() { false; echo unreachable; }; all() { step one bad; step two true; }; run_steps all')
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (1, '1 passed, 1 failed, 0 skipped'))
        self.assertNotIn('unreachable', done.stdout)
        self.assertRegex(done.stdout, r'\nFAILED +one +0 passed +1 failed +0 skipped +\d+ s\nok +two ')

    def test_cases_are_added_up_and_an_error_counts_even_if_no_case_failed(self):
        script = 'cases() { echo "5 0 0" >"$step_dir/cases"; %s; }; all() { step a cases; step b true; }; run_steps all'
        self.assertEqual(self.verdict(script % 'true'), (0, '6 passed, 0 failed, 0 skipped'))
        self.assertEqual(self.verdict(script % 'false'), (1, '6 passed, 1 failed, 0 skipped'))

    def test_another_version_of_clang_format_is_reported_as_skipped_and_not_as_passed(self):
        done = self.shell('format_version=0; all() { step format check_format; }; run_steps all')
        self.assertEqual(done.returncode, 0)
        self.assertRegex(done.stdout, r'\nskipped +format +0 passed')
        self.assertEqual(done.stdout.splitlines()[-1], '0 passed, 0 failed, 1 skipped')
        self.assertIn('formatted with clang-format 0, which is not installed', done.stderr)

    def test_skipped_cases_are_counted_and_listed_apart(self):
        done = self.shell("""cases() { printf '5 0 2\\nfirst: no disk\\nsecond: no root\\n' >"$step_dir/cases"; }
            all() { step a cases; step b exit 77; }; run_steps all""")
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (0, '5 passed, 0 failed, 3 skipped'))
        self.assertIn('\n== skipped\nfirst: no disk\nsecond: no root\nthe step "b"\n\n== summary', done.stdout)

    def test_no_kind_of_skip_counts_as_a_pass(self):
        (self.directory / f'{hashlib.sha1(b"googletest").hexdigest()}.xml').write_text("""<testsuites><testsuite>
            <testcase classname="S" name="Passes" status="run" result="completed"/>
            <testcase classname="S" name="Fails" status="run" result="completed"><failure/><failure/></testcase>
            <testcase classname="S" name="Skips" status="run" result="skipped"><skipped>a.cc:1\nno openssl</skipped></testcase>
            <testcase classname="S" name="DISABLED_Old" status="notrun" result="suppressed"/></testsuite></testsuites>""")
        tests = [('googletest', 'FAIL', ''), ('passes', 'OK', ''), ('crashes', 'FAIL', ''), ('exits_77', 'SKIP', 'needs root\n'),
                 ('some', 'OK', 'Ran 3 tests in 1.0s\n\nOK (skipped=2)\n'), ('all', 'OK', 'Ran 1 test in 0.0s\n\nOK (skipped=1)\n')]
        log = self.directory / 'log.json'
        rows = [{'name': f'quorate:unit / {name}', 'command': [name], 'env': {}, 'result': result, 'stdout': output}
                for name, result, output in tests]
        log.write_text('\n'.join(map(json.dumps, rows)))
        printed = subprocess.check_output([sys.executable, ROOT / 'tools/lib/count_cases.py', log, self.directory], text=True)
        self.assertEqual(printed.splitlines(), [
            '3 2 6', 'googletest: S.Skips (no openssl)', 'googletest: S.DISABLED_Old (disabled)', 'exits_77: needs root',
            'some: a case (2 of 3 skipped)', 'some: a case (2 of 3 skipped)', 'all: a case (1 of 1 skipped)'])

    def test_failed_tests_are_named_again_above_the_summary(self):
        outputs = {'passes': 'fine', 'asserts': 'early\na.cc:7: Failure\nExpected: 1\n' + 'late\n' * 99,
                   'crashes': 'early\n' * 99 + 'Segmentation fault'}
        log = self.directory / 'log.json'
        log.write_text('\n'.join(json.dumps({'name': f'quorate:unit / {name}', 'command': [name], 'env': {}, 'stdout': output,
                                             'result': 'OK' if name == 'passes' else 'FAIL'}) for name, output in outputs.items()))
        done = self.shell(f"""cases() {{ python3 {ROOT}/tools/lib/count_cases.py {log} "$step_dir" >"$step_dir/cases"; }}
            all() {{ step a cases; }}; run_steps all""")
        self.assertIn('\n== failed\nasserts: FAIL\n    a.cc:7: Failure\n    Expected: 1\n', done.stdout)
        self.assertRegex(done.stdout, r'\ncrashes: FAIL\n(    early\n){14}    Segmentation fault\n\n== summary')
        self.assertEqual(done.stdout.splitlines()[-4:-2], ['asserts: FAIL', 'crashes: FAIL'])

    def test_the_status_keeps_the_last_pass_and_shows_a_later_failure(self):
        first = self.commit()
        self.assertRegex(self.shell('run_tier --full --status').stdout, r'\netcd +not run +never\n')
        self.assertRegex(self.status_after('step a true'), f'^etcd passed {first} \\(HEAD\\), ')
        second = self.commit()
        self.assertRegex(self.status_after('step a false; step b true'),
                         f'^etcd FAILED {first} \\(1 behind HEAD\\), .*; failed at {second}')
        self.assertRegex(self.status_after('step a true'), f'^etcd passed {second} [^;]*$')

    def test_the_status_does_not_take_changed_files_or_a_skipped_step_for_a_pass_at_the_commit(self):
        commit = self.commit()
        self.assertEqual(self.status_after('step a true; step b exit 77'), 'etcd not run never')
        self.assertRegex(self.status_after('step a touch changed'), f'^etcd passed {commit}-dirty ')

    def test_record_prints_the_status_and_makes_no_commit(self):
        first = self.commit()
        self.status_after('step a true')
        self.assertRegex(self.shell('run_tier --full --record').stdout, f'\netcd +passed +{first}')
        self.assertEqual(self.git('rev-parse', '--short=12', 'HEAD'), first)

    def test_changes_count_from_the_last_pass(self):
        for expected in ('HEAD', 'HEAD~1'):
            passed = self.commit()
            self.assertEqual(self.shell('last_checked_commit etcd').stdout.strip(), expected)
        self.status_after('step a true')
        self.commit()
        self.assertEqual(self.shell('last_checked_commit etcd').stdout.strip(), passed)

    def test_ci_runs_both_commands_and_ends_with_one_line(self):
        for directory in ('.ci', 'tools/lib'):
            shutil.copytree(ROOT / directory, self.root / directory)
        dev = self.root / 'tools/dev'
        for check, code, line in (('touch build-gate/result', 0, '3 passed, 0 failed, 0 skipped'),
                                  ('[ "$words" != test ]', 1, '2 passed, 1 failed, 0 skipped'),
                                  ('touch tools/screenshot.png', 1, '2 passed, 1 failed, 0 skipped')):
            dev.write_text(f'#!/bin/sh\nroot=$PWD words=$*; . tools/lib/gate.sh; all() {{ step "$words" {check}; }}; run_steps all\n')
            dev.chmod(0o755)
            done = subprocess.run([self.root / '.ci/run'], text=True, capture_output=True, check=False)
            self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (code, line))
            self.assertEqual(re.findall(r'\d+ passed, .*', done.stdout), [line])

    def test_each_part_has_its_own_result(self):
        self.shell('part_etcd() { step a false; }; part_patroni() { step b true; }; run_tier --full etcd patroni')
        self.assertRegex(self.shell('run_tier --full etcd patroni --status').stdout, r'\netcd +FAILED .*\npatroni +passed ')

    def test_steps_side_by_side_overlap_and_both_count(self):
        self.assertEqual(self.verdict('''mkfifo "$root/meet"
            send() { echo >"$root/meet"; false; }
            first() { step first cat "$root/meet"; }
            second() { step second send; }
            all() { side_by_side first second; }
            run_steps all'''), (1, '1 passed, 1 failed, 0 skipped'))

    def test_a_sanitizer_report_fails_the_step_although_the_tests_pass(self):
        script = 'run_suites() { %s; }; all() { step nodes test_sanitized build; }; run_steps all'
        self.assertEqual(self.verdict(script % 'true'), (0, '1 passed, 0 failed, 0 skipped'))
        self.assertEqual(self.verdict(script % 'echo overflow >"${ASAN_OPTIONS#log_path=}.123"'), (1, '0 passed, 1 failed, 0 skipped'))


if __name__ == '__main__':
    unittest.main()
