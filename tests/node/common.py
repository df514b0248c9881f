"""What the tests of whole clusters share: the command line, clients that write, and a machine of their own."""
import collections
import functools
import itertools
import json
import os
import random
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time

SKIPPED = 77
# A sanitizer's shadow memory and quarantine make a node's resident size meaningless.
SANITIZED = 'SANITIZED_NODES' in os.environ
# Other tests share the cores, and a node that is starved or sanitized while it handles 16 MiB would otherwise lose its
# leadership. On an idle machine, set DEFAULT_TIMEOUTS=1 to test the default settings.
LARGE_WRITE_TIMEOUTS = {} if 'DEFAULT_TIMEOUTS' in os.environ else {
    'election_timeout_min_ms': 4500, 'election_timeout_max_ms': 6000, 'request_timeout_ms': 60_000}


@functools.cache
def max_cluster_version(program):
    """The highest cluster version that a quorate-node supports."""
    options = subprocess.run([program, 'options', '--markdown'], text=True, capture_output=True, check=True).stdout
    return int(re.search(r'^\| `max_cluster_version` \| `(\d+)`', options, re.MULTILINE)[1])


def isolate(probe, *kinds):
    """Begins this program again with processes and mounts of its own, which are gone when it ends, however that happens.

    `kinds`: what else it is to have of its own, as flags of unshare. Skips the test where `probe`, a line of shell that uses what the
    test needs, fails there.
    """
    if os.getpid() == 1:
        return
    own = ['unshare', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc', *kinds]
    if os.geteuid() != 0:
        own.append('--map-root-user')
    tried = subprocess.run([*own, 'sh', '-ec', probe], text=True, capture_output=True, check=False)
    if tried.returncode != 0:
        print('skipped: the test cannot have mounts or networks of its own here:', tried.stderr.strip())
        sys.exit(SKIPPED)
    os.execvp(own[0], [*own, sys.executable, *sys.argv])


def memory_directory():
    """A temporary directory for a test that needs healthy disks: on tmpfs, if the machine has one with enough space.

    On a disk, the writes of other tests can stall the syncs of every node, which raises alarms and causes elections.
    """
    shared_memory = '/dev/shm'
    is_usable = os.access(shared_memory, os.W_OK) and shutil.disk_usage(shared_memory).free >= 1 << 30
    return tempfile.TemporaryDirectory(dir=shared_memory if is_usable else None)


def wait_until(holds, what, seconds=60):
    """Returns the first true result of `holds`. The limit is for what never comes."""
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        if result := holds():
            return result
        time.sleep(0.02)
    raise AssertionError(f'timed out waiting until {what}')


def request(*words):
    parts = [b'*%d\r\n' % len(words)]
    for word in words:
        word = word if isinstance(word, bytes) else str(word).encode()
        parts.append(b'$%d\r\n%s\r\n' % (len(word), word))
    return b''.join(parts)


def ask(place, *words, namespace='default'):
    """The reply as it comes, which must be a short one."""
    host, port = place.split(':')
    with socket.create_connection((host, int(port)), timeout=30) as connection:
        for question in (('NS.USE', namespace), words):
            connection.sendall(request(*question))
            reply = connection.recv(4096).decode()
    return reply


class Quorate:
    """The command line, in a folder of its own."""

    def __init__(self, program):
        self.program = program
        self.folder = tempfile.TemporaryDirectory()

    def __call__(self, *words):
        done = subprocess.run([self.program, *map(str, words)], cwd=self.folder.name, text=True, capture_output=True, check=False)
        assert done.returncode == 0, (words, done.stdout, done.stderr)
        return done.stdout

    def process_of(self, node):
        return int(next(line.split()[-2] for line in self('dev', 'status').splitlines() if line.startswith(f'{node} ')))

    def leader(self, place, namespace='default'):
        """As that node knows; 0: nobody."""
        groups = json.loads(self('status', '--json', '--at', place))['groups']
        return next(group['leader'] for group in groups if group['name'] == namespace)

    def rows(self, place, namespace):
        """All of them, as that node answers."""
        rows = {}
        start = ''
        while start is not None:
            part, start = json.loads(self('range', start, '--limit', 10_000, '--json', '--ns', namespace, '--at', place))
            rows.update(zip(part[::2], part[1::2]))
        return rows


class Writer(threading.Thread):
    """Writes ascending numbers, each under its own key and again until it is acknowledged. Goes on to the next place when a
    connection ends."""

    def __init__(self, name, places, namespace='default', size=0):
        super().__init__(daemon=True)
        self.name = name
        self.places = collections.deque(places)
        self.namespace = namespace
        self.size = size
        self.connection = None
        self.acknowledged = 0
        self.refusals = collections.Counter()  # by their first word
        self.ends = False

    def key(self, number):
        return f'{self.name}:{number}'

    def value(self, number):
        return str(number).ljust(self.size, '.')

    def ask(self, *words):
        self.connection.sendall(request(*words))
        reply = self.connection.recv(4096)
        if reply == b'':
            raise ConnectionError
        if reply == b'+OK\r\n':
            return True
        self.refusals[reply.split()[0].decode()] += 1
        return False

    def once(self):
        if self.connection is None:
            host, port = self.places[0].split(':')
            self.connection = socket.create_connection((host, int(port)), timeout=30)
            if not self.ask('NS.USE', self.namespace):
                raise ConnectionError
        return self.ask('SET', self.key(self.acknowledged + 1), self.value(self.acknowledged + 1))

    def run(self):
        while not self.ends:
            try:
                if self.once():
                    self.acknowledged += 1
                    continue
            except OSError:
                if self.connection is not None:
                    self.connection.close()
                self.connection = None
                self.places.rotate(-1)
            time.sleep(0.01)
        if self.connection is not None:
            self.connection.close()

    def written(self):
        """What was acknowledged."""
        return {self.key(number): self.value(number) for number in range(1, self.acknowledged + 1)}


class History:
    """A client at each place reads and writes the same keys of `default`; the simulator's checker judges what they were told."""

    def __init__(self, places):
        self.lines = []
        self.numbers = itertools.count()
        self.ends = False
        self.clients = [threading.Thread(target=self.run, args=[place], daemon=True) for place in places]
        for client in self.clients:
            client.start()

    def run(self, place):
        while not self.ends:
            number = next(self.numbers)
            key = number // 200  # an order is found faster
            what, value, words = ('write', number, ('SET', key, number)) if random.random() < 0.5 else ('read', 'nil', ('GET', key))
            line = f'{{:process {number}, :type :%s, :f :{what}, :value [{key} %s]}}\n'
            self.lines.append(line % ('invoke', value))
            try:
                reply = ask(place, *words) or '-INDOUBT'
            except OSError as error:
                reply = '-' if isinstance(error, ConnectionRefusedError) else '-INDOUBT'
            if reply.startswith('$') and reply != '$-1\r\n':
                value = reply.split()[1]
            self.lines.append(line % ('info' if reply.startswith('-INDOUBT') else 'fail' if reply.startswith('-') else 'ok', value))
            time.sleep(0.01)

    def end(self):
        self.ends = True
        for client in self.clients:
            client.join()

    def check(self, simulator):
        wait_until(lambda: sum(':ok' in line for line in self.lines) >= 100, 'there is a history')
        self.end()
        with tempfile.NamedTemporaryFile('w') as file:
            file.writelines(self.lines)
            file.flush()
            subprocess.run([simulator, 'check', file.name], check=True)


def end(writers):
    for writer in writers:
        writer.ends = True
    for writer in writers:
        writer.join()


def wait_for_progress(writers, count=50):
    before = [writer.acknowledged for writer in writers]
    wait_until(lambda: all(writer.acknowledged >= count + old for writer, old in zip(writers, before)),
               f'each of {[writer.name for writer in writers]} has written {count} times')
