#!/usr/bin/env python3
"""The references are what the program prints, and every command of docs/use/quickstart.md and data-model.md works as it stands there.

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
        self.assertEqual(page('command-reference.md'), said('commands'),
                         'make it anew: quorate-node commands > docs/reference/command-reference.md')
        self.assertTrue(page('settings-reference.md').endswith(said('options', '--markdown')),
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
        self.assertEqual(page('metrics-reference.md').split('|---|---|---|\n')[1],
                         ''.join(f'| `{name}` | {kind} | {about} |\n' for name, about, kind in told))
        operations = page('operate/operations.md')
        self.assertLessEqual(set(re.findall(r'`(quorate_\w+)`', operations)), {name for name, _, _ in told})
        self.assertEqual(re.findall(r'^\| `(\w+)`', operations.split('| alarm | means |')[1].split('\n\n')[0], re.MULTILINE),
                         re.findall(r'^quorate_alarm\{alarm="(\w+)"\}', metrics, re.MULTILINE))

    def test_every_command_of_the_quick_start_works(self):
        self.run_commands_of('quickstart.md', 15)

    def test_every_command_of_the_data_model_works(self):
        self.run_commands_of('data-model.md', 8)

    def run_commands_of(self, name, least):
        lines = [line for block in re.findall(r'^```sh\n(.*?)^```$', page(name), re.MULTILINE | re.DOTALL)
                 for line in block.splitlines()]
        self.assertGreaterEqual(len(lines), least)
        with tempfile.TemporaryDirectory() as folder:
            os.symlink(QUORATE, pathlib.Path(folder) / 'quorate')
            path = f'{folder}:{os.environ["PATH"]}'
            try:
                for line in lines:
                    done = subprocess.run(line, shell=True, cwd=folder, env={**os.environ, 'PATH': path}, text=True,
                                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, timeout=120)
                    self.assertEqual(done.returncode, 0, f'{line}\n{done.stdout[-2000:]}')
            finally:
                subprocess.run([QUORATE, 'dev', 'down', '--wipe'], cwd=folder, capture_output=True, check=False)


if __name__ == '__main__':
    unittest.main()
