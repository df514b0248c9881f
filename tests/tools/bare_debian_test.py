#!/usr/bin/env python3
"""Follows the README, docs/operate/install.md and the GitHub workflow on bare Debian systems, which get only what those install.

The commands are read from the documents. So that each source is compiled once, every build uses the compiler flags of the
README's, and the machines share the host's compiler cache. Nothing runs systemd.

usage: bare_debian_test.py SUITE MIRROR [UNITTEST_ARGUMENT...]
"""
import os
import re
import shutil
import sys
import unittest

import yaml

from bare_machine import CHECKOUT, ROOT, Machine, bootstrap

SUITE, MIRROR = sys.argv.pop(1), sys.argv.pop(1)
WORK = ROOT / 'build-bare' / SUITE
INSTALL_PAGE = 'docs/operate/install.md'
WORKFLOW_SEEDS = '40'


def documented(page, heading):
    """The lines of the first block of commands after that heading."""
    text = (ROOT / page).read_text().split(f'# {heading}\n', 1)[1]
    return re.search(r'```shell\n(.*?)```', text, re.DOTALL)[1].splitlines()


def new_machine(test, name):
    bootstrap(SUITE, MIRROR, WORK / 'base')
    machine = Machine(WORK / name)
    test.addClassCleanup(machine.delete)
    machine.install_system(WORK / 'base')
    return machine


class Newcomer(unittest.TestCase):
    """GCC is under its own prefix, which the loader does not search."""

    @classmethod
    def setUpClass(cls):
        cls.machine = new_machine(cls, 'builder')
        cls.machine.check_out()
        cls.machine.install_micromamba()
        cls.select_gcc = documented('CONTRIBUTING.md', 'Toolchain')[-1]
        cls.machine.run('\n'.join(documented('CONTRIBUTING.md', 'Toolchain')))

    def follow(self, *lines, **environment):
        self.machine.run('\n'.join([self.select_gcc, *lines]), **environment)

    # They run in this order, so the first finds no build packages.
    def test_1_the_first_command_of_the_readme_starts_a_cluster(self):
        self.follow(
            documented('README.md', 'Quorate')[1],
            'tools/quorate put apples 3 --at 127.0.0.1:7001',
            '[ "$(redis-cli -p 7003 get apples)" = 3 ]',
            'tools/quorate dev down')

    def test_2_the_installation_from_source_needs_no_test_tools_and_outlives_the_compiler(self):
        lines = documented(INSTALL_PAGE, 'From source')
        built = next(number for number, line in enumerate(lines, 1) if line.startswith('meson install'))
        cached_setup = 'CXX="ccache $CXX" meson setup -Doptimization=1 -Ddebug=false'
        self.follow(*(line.replace('meson setup', cached_setup) for line in lines[:built]), CCACHE_BASEDIR=CHECKOUT, CCACHE_NOHASHDIR='1')
        installed = self.machine.path('var/lib/dpkg/status').read_text()
        self.assertNotRegex(installed, r'(?m)^Package: (clang|etcd|nodejs|redis-server|libgtest)')
        self.follow(
            'mount -t tmpfs none "${CXX%/bin/*}"',
            'for program in quorate quorate-node quorate-sim; do /usr/local/bin/$program --version; done')

    def test_3_the_package_runs_on_a_machine_without_the_compiler(self):
        self.follow('tools/dev package', DEV_PGO='0', DEV_OPTIMIZATION='1')
        server = new_machine(self, 'server')
        shutil.copy(*self.machine.checkout.glob('out/*.deb'), server.checkout)
        start = re.search(r'(?m)^ExecStart=(.*)', (ROOT / 'tools/package/quorate.service').read_text())[1].replace('@bin@', '/usr/bin')
        server.run('\n'.join([
            'apt-get update',
            *(line for line in documented(INSTALL_PAGE, 'Package') if not line.startswith(('editor', 'systemctl', 'journalctl'))),
            f'setpriv --reuid quorate --regid quorate --clear-groups {start} &',
            'for _ in $(seq 100); do quorate put apples 3 && break; sleep 0.1; done',
            '[ "$(quorate get apples)" = 3 ]',
            'grep -q " /usr/lib/quorate/libstdc++.so.6$" /proc/$!/maps',
            'kill $! && wait $!',
            'quorate-sim run --seeds 10 --first-seed 1']))

    @unittest.skipIf(SUITE == 'bookworm', 'the gate runs them with this RocksDB')
    def test_4_the_stores_pass_their_tests_with_this_rocksdb(self):
        self.follow(  # left alone, Meson 1.7 would build all tests
            'tools/dev build tests/contract/contract_tests tests/contract/crash_test tests/contract/host_crash_test',
            'tools/dev test --no-rebuild --suite contract --timeout-multiplier 3')


class Workflow(unittest.TestCase):
    """Runs each job on a machine of its own. The actions are replaced by copying files."""

    def setUp(self):
        self.workflow = yaml.safe_load((ROOT / 'tools/ci/github-actions.yml').read_text())
        self.context = {'github.event_name': 'push', 'github.sha': '1' * 40}
        self.artifacts = WORK / 'artifacts'
        shutil.rmtree(self.artifacts, ignore_errors=True)

    def expand(self, value):
        def evaluate(match):
            return next(str(self.context[name]) for name in match[1].split(' || ') if name in self.context)
        return re.sub(r'\$\{\{ (.*?) \}\}', evaluate, str(value))

    def run_action(self, machine, action, inputs):
        def copy(source, target):  # an artifact loses the modes of its files
            shutil.copytree(source, target, copy_function=shutil.copyfile, dirs_exist_ok=True)

        match action:
            case 'actions/checkout':
                machine.check_out()
            case 'mamba-org/setup-micromamba':
                machine.install_micromamba()
            case 'actions/upload-artifact':
                copy(machine.checkout / inputs['path'], self.artifacts / inputs['name'])
            case 'actions/download-artifact':
                for artifact in self.artifacts.glob(inputs.get('name') or inputs['pattern']):
                    copy(artifact, machine.checkout / inputs['path'])
            case _:
                self.fail(f'unknown action {action}')

    def run_step(self, machine, job, step):
        if 'uses' in step:
            self.run_action(machine, step['uses'].split('@')[0], {name: self.expand(value) for name, value in step.get('with', {}).items()})
            return
        variables = {**self.workflow['env'], **job.get('env', {}), **step.get('env', {})}
        output = machine.path('tmp/output')
        output.write_text('')
        machine.run(self.expand(step['run']), GITHUB_WORKSPACE=CHECKOUT, GITHUB_OUTPUT='/tmp/output', GITHUB_STEP_SUMMARY='/tmp/summary',
                    **{name: self.expand(value) for name, value in variables.items()})
        for name, value in re.findall(r'(\w+)=(.*)', output.read_text()):
            self.context[f'steps.{step["id"]}.outputs.{name}'] = WORKFLOW_SEEDS if name == 'seeds' else value

    def test_the_shards_run_and_are_merged(self):
        for name, job in self.workflow['jobs'].items():
            machine = new_machine(self, name)
            for shard in job.get('strategy', {}).get('matrix', {}).get('shard', [None]):
                self.context['matrix.shard'] = shard
                shutil.rmtree(machine.checkout)
                machine.checkout.mkdir()
                for step in job['steps']:
                    if step.get('if') != 'failure()':
                        self.run_step(machine, job, step)
            for output, value in job.get('outputs', {}).items():
                self.context[f'needs.{name}.outputs.{output}'] = self.expand(value)
        self.assertIn(f'{WORKFLOW_SEEDS} runs', (self.artifacts / 'suite/report.txt').read_text())


if __name__ == '__main__':
    if os.geteuid() != 0 or not shutil.which('micromamba'):
        print('skipped: needs root and micromamba')
        sys.exit(77)
    unittest.main(verbosity=2)
