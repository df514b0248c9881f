"""Runs the failover examples of docs/use/clients.md against `quorate dev up`, and injects faults."""
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import threading
import time

from common import Quorate, wait_until
from local_cluster import Client

PAGE = pathlib.Path(__file__).resolve().parents[2] / 'docs' / 'use' / 'clients.md'
REPAIRS = {'kill': ['up'], 'partition': ['heal'], 'pause': ['resume', 1]}


def example(heading):
    section = PAGE.read_text(encoding='utf-8').split(f'\n### {heading}\n')[1]
    return re.search(r'^```\w+\n(.*?)^```$', section, re.MULTILINE | re.DOTALL)[1]


class Example:
    """A program that prints OK for each write that succeeds."""

    def __init__(self, command, directory):
        self.lines = []
        self.process = subprocess.Popen(command, cwd=directory, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                        start_new_session=True)
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.reader.join()
        self.process.communicate()

    def read(self):
        for line in self.process.stdout:
            self.lines.append((time.monotonic(), line.strip()))

    def next_write(self, since):
        """When the first write that began after `since` succeeded. The one before it may have begun earlier."""
        def successes():
            return [at for at, line in self.lines if at > since and line == 'OK']

        try:
            wait_until(lambda: len(successes()) > 1, 'the example writes', 30)
        except AssertionError:
            raise AssertionError(f'{self.process.args} does not write: {self.lines[-8:]}') from None
        return successes()[1]


class DevCluster(Quorate):
    def __enter__(self):
        self.banner = self('dev', 'up')
        return self

    def __exit__(self, *_):
        self('dev', 'down', '--wipe')
        self.folder.cleanup()

    def lead(self, node, *namespaces):
        def leads(namespace):
            with Client(7000 + node) as client:
                client('CLUSTER.TRANSFER', namespace, node)
            return all(self.leader(f'127.0.0.1:{port}', namespace) == node for port in (7001, 7002, 7003))

        for namespace in namespaces:
            wait_until(lambda: leads(namespace), f'node {node} leads {namespace}')

    @contextlib.contextmanager
    def fault(self, kind):
        """Hits node 1, the first Sentinel that clients ask. Yields the times at which the injection began and ended."""
        began = time.monotonic()
        self('dev', kind, 1)
        try:
            yield began, time.monotonic()
        finally:
            self('dev', *REPAIRS[kind])
