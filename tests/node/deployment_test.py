#!/usr/bin/env python3
"""The environment of a container, and the files of tools/package. Runs in a mount namespace of its own.

No systemd runs here: the test applies the unit's conditions and file system protections itself, and runs its commands.

usage: deployment_test.py QUORATE QUORATE_NODE
"""
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest

import common
from local_cluster import Cluster

common.isolate('mount -t tmpfs none /var/lib')
QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PACKAGE = pathlib.Path(__file__).resolve().parents[2] / 'tools/package'
PORT = 18600
# What ProtectSystem makes read-only, according to systemd.exec(5).
PROTECTED = {'yes': ['/usr', '/boot'], 'full': ['/usr', '/boot', '/etc'], 'strict': ['/']}


def injected(service):
    """The variables for a Service with a TCP and a UDP port."""
    name = service.upper().replace('-', '_')
    variables = {f'{name}_SERVICE_HOST': '10.96.0.7', f'{name}_SERVICE_PORT': '7001', f'{name}_SERVICE_PORT_PEER_LISTEN': '7100',
                 f'{name}_PORT': 'tcp://10.96.0.7:7001'}
    for port, protocol in ((7001, 'tcp'), (53, 'udp')):
        link = f'{name}_PORT_{port}_{protocol.upper()}'
        variables.update({link: f'{protocol}://10.96.0.7:{port}', f'{link}_ADDR': '10.96.0.7', f'{link}_PORT': str(port),
                          f'{link}_PROTO': protocol})
    return variables


INJECTED = {name: value for service in ('quorate', 'quorate-client', 'quorate-0', 'quorate-data', 'quorate-admin-listen', 'quorate-at')
            for name, value in injected(service).items()}


def run(*words, cwd=None, **environment):
    return subprocess.run(words, cwd=cwd, env={**os.environ, **environment}, text=True, capture_output=True, check=False, timeout=120)


def unit():
    return dict(re.findall(r'^(\w+)=(.*)$', (PACKAGE / 'quorate.service').read_text(), re.MULTILINE))


class DeploymentTest(unittest.TestCase):
    def mount(self, path):
        os.makedirs(path, exist_ok=True)
        subprocess.run(['mount', '-t', 'tmpfs', 'none', path], check=True)
        self.addCleanup(subprocess.run, ['umount', path], check=True)

    def test_injected_variables_change_no_setting(self):
        config = (NODE, 'config', '--node', '1', '--data', 'data', '--members', '1=127.0.0.1:1')
        done = run(*config, **INJECTED)
        self.assertEqual((done.returncode, done.stdout), (0, run(*config).stdout), done.stderr)
        for misspelt in ('QUORATE_CLIENT_PORT', 'QUORATE_CLIENT_HOST', 'QUORATE_MAX_CLIENT', 'QUORATE_PEER_PORT_TCP', 'QUORATE_PEER_ADDR'):
            done = run(*config, **{**INJECTED, misspelt: '7001'})
            self.assertEqual(done.returncode, 78)
            self.assertIn(f'{misspelt}: unknown setting', done.stderr)

    def test_the_command_line_ignores_injected_variables_silently(self):
        with tempfile.TemporaryDirectory() as directory:
            try:
                done = run(QUORATE, 'dev', 'up', '--nodes', '1', '--port', str(PORT), cwd=directory, QUORATE_MAX_CLIENT='1', **INJECTED)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertEqual(re.findall(r'ignoring (\w+)', done.stderr), ['QUORATE_MAX_CLIENT'])
                self.assertEqual(run(QUORATE, 'put', 'a', '1', cwd=directory, **INJECTED).returncode, 0)
            finally:
                run(QUORATE, 'dev', 'down', '--wipe', cwd=directory)

    def test_the_unit_allows_data_elsewhere(self):
        settings = unit()
        self.assertEqual([key for key in settings if key.startswith(('Condition', 'Assert'))], [])
        closed = PROTECTED.get(settings.get('ProtectSystem'), []) + (['/home'] if 'ProtectHome' in settings else [])
        closed += [path.lstrip('-') for key in ('ReadOnlyPaths', 'InaccessiblePaths') for path in settings.get(key, '').split()]
        for data in ('/srv/quorate', '/mnt/ssd/quorate', '/data', '/opt/quorate', '/home/quorate', '/var/db/quorate'):
            self.assertEqual([path for path in closed if pathlib.Path(data).is_relative_to(path)], [], data)

    def test_reload_needs_only_the_shell(self):
        with tempfile.TemporaryDirectory() as directory, Cluster(directory, PORT + 10, 1) as cluster:
            cluster.create(NODE)
            common.wait_until(lambda: cluster.events(1, 'node.started'), 'the node runs')
            before = len(cluster.events(1, 'users.none'))
            command = shlex.split(re.sub(r'\$\{?MAINPID\}?', str(cluster.processes[1].pid), unit()['ExecReload']))
            self.assertEqual(command[0], '/bin/sh')
            self.assertEqual(run(*command, PATH='/nonexistent').returncode, 0)
            common.wait_until(lambda: len(cluster.events(1, 'users.none')) > before, 'the node has received SIGHUP')

    def test_purge_deletes_the_data_also_on_a_mount_point(self):
        self.mount('/var/lib')
        self.mount('/run')  # hides the machine's systemd from the script
        data = pathlib.Path('/var/lib/quorate')

        def fill_and_purge():
            (data / 'log').mkdir(parents=True)
            for name in ('log/segment-1', '.hidden'):
                (data / name).write_text('data')
            self.assertEqual(run('sh', PACKAGE / 'postrm', 'remove').returncode, 0)
            self.assertTrue((data / 'log/segment-1').exists())
            done = run('sh', PACKAGE / 'postrm', 'purge')
            self.assertEqual((done.returncode, done.stderr), (0, ''))

        fill_and_purge()
        self.assertFalse(data.exists())
        self.assertEqual(run('sh', PACKAGE / 'postrm', 'purge').returncode, 0)
        self.mount(data)
        (data / 'lost+found').mkdir()
        fill_and_purge()
        self.assertEqual(os.listdir(data), ['lost+found'])

    @unittest.skipUnless(shutil.which('deb-systemd-invoke'), 'needs Debian')
    def test_the_package_scripts_obey_the_service_policy(self):
        self.mount('/run')
        self.mount('/usr/sbin')
        os.makedirs('/run/systemd/system')
        calls = pathlib.Path('/run/calls')
        for policy, expected in ((0, ['try-restart quorate.service', 'stop quorate.service']), (101, [])):
            mocks = {'systemctl': f'echo "$*" >>{calls}', 'systemd-sysusers': '', 'install': '', 'policy-rc.d': f'exit {policy}'}
            for name, body in mocks.items():
                pathlib.Path('/usr/sbin', name).write_text(f'#!/bin/sh\n{body}\n')
                os.chmod(f'/usr/sbin/{name}', 0o755)
            calls.write_text('')
            for script, action in (('postinst', 'configure'), ('prerm', 'upgrade'), ('prerm', 'remove')):
                done = run('sh', PACKAGE / script, action, PATH='/usr/sbin:/usr/bin')
                self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual(re.findall(r'\S+ quorate.service', calls.read_text()), expected)

    def test_the_image_installs_ca_certificates(self):
        self.assertRegex((PACKAGE / 'Containerfile').read_text(), r'\nRUN .*apt-get install [^&]* ca-certificates ')


if __name__ == '__main__':
    unittest.main()
