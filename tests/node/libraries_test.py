#!/usr/bin/env python3
"""Lock, rate-limit, cache and session libraries for Redis work unchanged, with their clients spread over three nodes.

usage: libraries_test.py QUORATE_NODE|redis-server DIRECTORY [UNITTEST OPTIONS]
DIRECTORY is where npm_install.sh has installed the Node.js libraries. With redis-server, the checks themselves are tested.

A check named *_failover prints a line once its load runs. The leader is then killed, and the check reads the URL of a survivor.
"""
import pathlib
import subprocess
import sys
import tempfile
import threading
import unittest

from local_cluster import Client, Cluster

SERVER, MODULES = sys.argv.pop(1), pathlib.Path(sys.argv.pop(1)).resolve()
PORT = 16600
SOURCES = pathlib.Path(__file__).resolve().parent / 'libraries'
PYTHON = ['/usr/bin/python3', SOURCES / 'python_checks.py']
HASHES = ['/usr/bin/python3', SOURCES / 'hash_checks.py']
NODE = ['node', SOURCES / 'node_checks.mjs', MODULES]
PHP = ['php', SOURCES / 'php_checks.php']
RUBY = ['ruby', SOURCES / 'ruby_checks.rb']
DATABASES = {'strong': 0, 'eventual': 1}
STRONG, BOTH = ['strong'], ['strong', 'eventual']
CHECKS = {
    'redis_py_lock': (PYTHON, STRONG),
    'limits_fixed_window': (PYTHON, STRONG),
    'django_cache': (PYTHON, STRONG),
    'django_redis': (PYTHON, STRONG),
    'dogpile_cache': (PYTHON, STRONG),
    'flask_limiter': (PYTHON, STRONG),
    'flask_caching': (PYTHON, BOTH),
    'flask_session': (PYTHON, BOTH),
    'redlock': (NODE, STRONG),
    'redlock_5': (NODE, STRONG),
    'redlock_sesamecare': (NODE, STRONG),
    'redis_semaphore_mutex': (NODE, STRONG),
    'rate_limiter_flexible': (NODE, STRONG),
    'rate_limit_redis': (NODE, STRONG),
    'fastify_rate_limit': (NODE, STRONG),
    'redis_gcra': (NODE, STRONG),
    'express_session': (NODE, BOTH),
    'express_session_outage': (NODE, [] if SERVER == 'redis-server' else BOTH),
    'keyv': (NODE, BOTH),
    'cache_manager': (NODE, BOTH),
    'php_sessions': (PHP, BOTH),
    'php_session_locking': (PHP, STRONG),
    'symfony_cache': (PHP, BOTH),
    'laravel_cache': (PHP, STRONG),
    'laravel_cache_database': (PHP, [] if SERVER == 'redis-server' else STRONG),
    'phpredis_refusals': (PHP, [] if SERVER == 'redis-server' else STRONG),
    'rails_cache': (RUBY, BOTH),
    'rack_attack': (RUBY, STRONG),
    'laravel_throttle_failover': (PHP, STRONG),
    'laravel_tags_failover': (PHP, STRONG),
    'ioredis_cart_failover': (NODE, STRONG),
    'node_redis_cart_failover': (NODE, STRONG),
    'redis_py_cart_failover': (HASHES, STRONG),
    'replayed_spring_session_failover': (HASHES, STRONG),
    'replayed_aspnet_cache_failover': (HASHES, STRONG),
    'replayed_dapr_state_failover': (HASHES, STRONG),
    'replayed_flipper_failover': (HASHES, STRONG),
}


class LibrariesTest(unittest.TestCase):
    def start_redis(self, directory):
        server = self.enterContext(subprocess.Popen([SERVER, '--bind', '127.0.0.1', '--port', str(PORT), '--save', ''],
                                                    cwd=directory, stdout=subprocess.PIPE, text=True))
        self.addCleanup(server.kill)
        self.assertTrue(any('Ready to accept' in line for line in server.stdout))
        return [PORT] * 3

    def start_cluster(self, directory):
        cluster = self.cluster = self.enterContext(Cluster(directory, PORT, allow_faults=True))
        cluster.create(pathlib.Path(SERVER).resolve())
        with cluster.client(1) as admin:
            self.assertEqual(admin.retry('NS.CREATE', 'eventual', 'eventual'), DATABASES['eventual'])
        return [PORT + node for node in cluster.ids]

    def kill_leader(self):
        """Returns the position of a surviving node."""
        if SERVER == 'redis-server':
            return 0
        with self.cluster.client(1) as client:
            leader = client.fields('NS.INFO', 'default')['leader']
        self.cluster.kill(leader)
        return leader % 3

    def check_through_failover(self, command, urls):
        with subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as check:
            deadline = threading.Timer(180, check.kill)
            deadline.start()
            self.addCleanup(deadline.cancel)
            first_line = check.stdout.readline()
            output, _ = check.communicate(urls[self.kill_leader()] + '\n')
        self.assertEqual((first_line, check.returncode), ('running\n', 0), output)

    def check(self, name, program, mode):
        """On servers of its own, so that no script is cached and no key is left from another check."""
        directory = self.enterContext(tempfile.TemporaryDirectory())
        ports = self.start_redis(directory) if SERVER == 'redis-server' else self.start_cluster(directory)
        for port in ports:
            with Client(port) as client:
                client.retry('SELECT', DATABASES[mode])
                client.retry('DEL', 'absent')
        urls = [f'redis://127.0.0.1:{port}/{DATABASES[mode]}' for port in ports]
        if name.endswith('_failover'):
            self.check_through_failover([*program, name, mode, *urls], urls)
            return
        done = subprocess.run([*program, name, mode, *urls], text=True, capture_output=True, timeout=180, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


def add_tests():
    for name, (program, modes) in CHECKS.items():
        for mode in modes:
            setattr(LibrariesTest, f'test_{name}_{mode}', lambda self, check=(name, program, mode): self.check(*check))


if __name__ == '__main__':
    add_tests()
    unittest.main()
