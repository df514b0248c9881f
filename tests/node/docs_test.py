#!/usr/bin/env python3
"""The references are what the program prints, and the `sh` blocks of the guide to a secure cluster run as written.

usage: docs_test.py QUORATE QUORATE_NODE
"""
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parents[2]
NODE = pathlib.Path(sys.argv.pop(2)).resolve()
QUORATE = pathlib.Path(sys.argv.pop(1)).resolve()


def page(name):
    return (ROOT / 'docs' / name).read_text(encoding='utf-8')


def said(*words):
    return subprocess.run([str(NODE), *words], text=True, capture_output=True, check=True).stdout


class NodeDocsTest(unittest.TestCase):
    maxDiff = None

    def test_the_references_are_what_the_program_prints(self):
        self.assertEqual(page('reference/command-reference.md'), said('commands'),
                         'make it anew: quorate-node commands > docs/reference/command-reference.md')
        self.assertTrue(page('reference/settings-reference.md').endswith(said('options', '--markdown')),
                        'its table is what `quorate-node options --markdown` prints')

    def test_every_metric_and_alarm_is_explained(self):
        with tempfile.TemporaryDirectory() as folder:
            try:
                subprocess.run([QUORATE, 'dev', 'up'], cwd=folder, capture_output=True, check=True)
                with urllib.request.urlopen('http://127.0.0.1:7201/metrics') as reply:
                    metrics = reply.read().decode()
            finally:
                subprocess.run([QUORATE, 'dev', 'down', '--wipe'], cwd=folder, capture_output=True, check=False)
        told = re.findall(r'^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)$', metrics, re.MULTILINE)
        self.assertGreater(len(told), 30)
        self.assertEqual(page('reference/metrics-reference.md').split('|---|---|---|\n')[1],
                         ''.join(f'| `{name}` | {kind} | {about} |\n' for name, about, kind in told))
        alarms = page('operate/alarms.md')
        self.assertLessEqual(set(re.findall(r'`(quorate_\w+)`', alarms + page('operate/monitoring.md'))), {name for name, _, _ in told})
        self.assertEqual(re.findall(r'^\| `(\w+)`', alarms.split('| Alarm |')[1].split('\n\n')[0], re.MULTILINE),
                         sorted(re.findall(r'^quorate_alarm\{alarm="(\w+)"\}', metrics, re.MULTILINE)))

    def test_the_secure_cluster_keeps_its_data_through_a_switch_and_a_replacement(self):
        self.assertEqual(self.run_commands_of('operate/secure-cluster.md', 30).split()[-1], 'pears')

    def run_commands_of(self, name, least):
        """Runs the page's `sh` blocks in one shell that stops at the first failure. Returns its standard output."""
        script = ''.join(re.findall(r'^```sh\n(.*?)^```$', page(name), re.MULTILINE | re.DOTALL))
        self.assertGreaterEqual(len(script.splitlines()), least)
        stop_jobs = "trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT\n"
        path = f'{QUORATE.parent}:{NODE.parent}:{os.environ["PATH"]}'
        with tempfile.TemporaryDirectory() as folder:
            try:
                done = subprocess.run(['timeout', '180', 'bash', '-exo', 'pipefail', '-c', stop_jobs + script], cwd=folder,
                                      env={**os.environ, 'PATH': path}, text=True, capture_output=True, check=False)
            finally:
                subprocess.run([QUORATE, 'dev', 'down', '--wipe'], cwd=folder, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, f'{done.stdout[-2000:]}\n{done.stderr[-2000:]}')
        return done.stdout


if __name__ == '__main__':
    unittest.main()
