#!/usr/bin/env python3
"""The step runner and the parts of the full tier (tools/lib/gate.sh, tiers.sh), with shell commands in place of real steps."""
import pathlib
import re
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


class GateTest(unittest.TestCase):
    def shell(self, script):
        with tempfile.TemporaryDirectory() as root:
            prelude = f'set -eu; root={root}; . "{ROOT}/tools/lib/gate.sh"; . "{ROOT}/tools/lib/tiers.sh"\n'
            return subprocess.run(['sh', '-c', prelude + script], text=True, capture_output=True, check=False, timeout=60)

    def verdict(self, script):
        done = self.shell(script)
        return done.returncode, done.stdout.splitlines()[-1]

    def test_a_nested_run_does_not_erase_an_earlier_failure(self):
        done = self.shell('none() { :; }; all() { step one false; step two run_steps none; }; run_steps all')
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (1, '1 passed, 1 failed'))

    def test_a_step_stops_at_its_first_error_and_the_next_step_still_runs(self):
        done = self.shell('bad() { false; echo unreachable; }; all() { step one bad; step two true; }; run_steps all')
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (1, '1 passed, 1 failed'))
        self.assertNotIn('unreachable', done.stdout)
        self.assertRegex(done.stdout, r'\nFAILED +one +0 passed +1 failed +\d+ s\nok +two ')

    def test_cases_are_added_up_and_an_error_counts_even_if_no_case_failed(self):
        script = 'cases() { echo "5 0" >"$step_dir/cases"; %s; }; all() { step a cases; step b true; }; run_steps all'
        self.assertEqual(self.verdict(script % 'true'), (0, '6 passed, 0 failed'))
        self.assertEqual(self.verdict(script % 'false'), (1, '6 passed, 1 failed'))

    def test_another_version_of_clang_format_is_reported_as_skipped_and_not_as_passed(self):
        done = self.shell('format_version=0; all() { step format check_format; }; run_steps all')
        self.assertEqual(done.returncode, 0)
        self.assertRegex(done.stdout, r'\nskipped +format +0 passed')
        self.assertIn('formatted with clang-format 0, which is not installed', done.stderr)

    def test_steps_side_by_side_overlap_and_both_count(self):
        self.assertEqual(self.verdict('''mkfifo "$root/meet"
            send() { echo >"$root/meet"; false; }
            first() { step first cat "$root/meet"; }
            second() { step second send; }
            all() { side_by_side first second; }
            run_steps all'''), (1, '1 passed, 1 failed'))

    def test_a_sanitizer_report_fails_the_step_although_the_tests_pass(self):
        script = 'run_suites() { %s; }; all() { step nodes test_sanitized_nodes build; }; run_steps all'
        self.assertEqual(self.verdict(script % 'true'), (0, '1 passed, 0 failed'))
        self.assertEqual(self.verdict(script % 'echo overflow >"${ASAN_OPTIONS#log_path=}.123"'), (1, '0 passed, 1 failed'))

    def test_the_full_tier_runs_the_named_parts_or_all_of_them(self):
        fakes = 'need_packages() { :; }; run_steps() { for part in "$@"; do command -v "$part"; done; }; '
        self.assertEqual(self.shell(fakes + 'run_full nodes-tsan gate').stdout.split(), ['part_nodes_tsan', 'part_gate'])
        defined = re.findall(r'^(part_\w+)\(\)', (ROOT / 'tools/lib/tiers.sh').read_text(encoding='utf-8'), re.MULTILINE)
        self.assertCountEqual(self.shell(fakes + 'run_full').stdout.split(), defined)

    def test_the_nightly_workflow_has_every_part(self):
        workflow = (ROOT / 'tools/ci/github-actions-full.yml').read_text(encoding='utf-8')
        parts = [line.split()[0] for line in self.shell('echo "$full_parts"').stdout.splitlines()]
        self.assertCountEqual(re.search(r'part: \[(.*)\]', workflow).group(1).split(', '), parts)


if __name__ == '__main__':
    unittest.main()
