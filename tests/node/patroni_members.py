"""Runs Patroni and PostgreSQL on a store that serves etcd's API."""
import base64
import contextlib
import glob
import json
import os
import pathlib
import signal
import subprocess
import time
import unittest

from common import wait_until
from etcd_cluster import ROOT_PASSWORD, encoded

PORTS = {'first': 17751, 'second': 17752}  # of PostgreSQL; Patroni's REST API is 10 higher
TTL = 20  # seconds; Patroni's minimum
# Debian keeps PostgreSQL's server programs off PATH.
ENVIRONMENT = {**os.environ, 'PATH': ':'.join([*sorted(glob.glob('/usr/lib/postgresql/*/bin'), reverse=True), os.environ['PATH']])}
# PostgreSQL refuses to run as root.
UNPRIVILEGED = ['unshare', '--map-user=65534', '--map-group=65534'] if os.geteuid() == 0 else []


class PatroniTestCase(unittest.TestCase):
    def use(self, cluster):
        """Starts the store, which must have users."""
        self.cluster = self.enterContext(cluster)
        self.directory = self.cluster.directory
        self.members = {}
        self.addCleanup(lambda: [self.crash(name) for name in list(self.members)])

    def start(self, name):
        address, api = f'127.0.0.1:{PORTS[name]}', f'127.0.0.1:{PORTS[name] + 10}'
        (self.directory / f'{name}.yml').write_text(json.dumps({
            'scope': 'test', 'name': name,
            'etcd3': {'hosts': list(self.cluster.endpoints.values()), 'username': 'root', 'password': ROOT_PASSWORD},
            'restapi': {'listen': api, 'connect_address': api},
            'watchdog': {'mode': 'off'},
            'bootstrap': {'dcs': {'ttl': TTL, 'loop_wait': 1, 'retry_timeout': 9, 'postgresql': {'use_pg_rewind': True}},
                          'initdb': ['no-sync', 'data-checksums', {'auth': 'trust'}, {'locale': 'C'}]},
            'postgresql': {'listen': address, 'connect_address': address, 'data_dir': str(self.directory / name),
                           'pgpass': str(self.directory / f'{name}.pgpass'), 'basebackup': [{'checkpoint': 'fast'}],
                           'parameters': {'unix_socket_directories': str(self.directory), 'shared_buffers': '16MB', 'fsync': 'off'},
                           'authentication': {'superuser': {'username': 'postgres'}, 'replication': {'username': 'replicator'}}}}))
        with open(self.directory / f'{name}.log', 'ab') as log:
            self.members[name] = subprocess.Popen([*UNPRIVILEGED, 'patroni', f'{name}.yml'], cwd=self.directory, env=ENVIRONMENT,
                                                  stdout=log, stderr=log)

    def crash(self, name):
        """Neither Patroni nor PostgreSQL gets to release anything."""
        patroni = self.members.pop(name)
        patroni.kill()
        patroni.wait()
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(int(pathlib.Path(self.directory, name, 'postmaster.pid').read_text().split()[0]), signal.SIGQUIT)
        wait_until(lambda: not (self.directory / name / 'postmaster.pid').exists(), f'PostgreSQL on {name} has stopped')

    def sql(self, name, statement):
        """None if it fails."""
        done = subprocess.run(['psql', '-XAtq', '-h', '127.0.0.1', '-p', str(PORTS[name]), '-U', 'postgres', '-c', statement],
                              env=ENVIRONMENT, text=True, capture_output=True, timeout=60, check=False)
        return done.stdout.strip() if done.returncode == 0 else None

    def wait_for(self, name, statement, result):
        def holds():
            time.sleep(0.3)
            return self.sql(name, statement) == result

        try:
            wait_until(holds, f'"{statement}" returns {result} on {name}', 120)
        except AssertionError:
            for member in PORTS:
                with contextlib.suppress(FileNotFoundError):
                    print(f'{member}:\n{(self.directory / f"{member}.log").read_text()[-4000:]}')
            raise

    def leader_key(self):
        row, = self.cluster.ask(self.cluster.leader(), 'kv/range', {'key': encoded('/service/test/leader')})['kvs']
        return base64.b64decode(row['value']).decode(), row['create_revision']
