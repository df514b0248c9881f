#!/usr/bin/env python3
"""Each kind of file call, on each kind of file, meets each error or wrong read; and a bit flips in each kind of file.

After a fault that passes, every node must serve every acknowledged write without an operator, and its log must name the cause.
Cases are named PHASE-CALL-FILE-FAULT-DURATION-SCOPE and flip-FILE-PLACE-SCOPE; see disk_fault_cases.py. The phase is
a start, or an operation of disk_fault_operations.py. The call `fill` stands for a disk that is really full.
"""
import argparse
import base64
import collections
import concurrent.futures
import contextlib
import ctypes
import errno
import fnmatch
import hashlib
import http.client
import json
import os
import pathlib
import queue
import random
import re
import shutil
import subprocess
import sys
import textwrap
import threading
import time
import traceback
import zlib

from common import memory_directory
from disk_fault_cases import CALL_GROUPS, CALLS, FILE_GROUPS, FILES, Flip, all_cases
from disk_fault_operations import OPERATIONS
from faulty_cluster import WRONG_READS, FaultyCluster, FullDisk
from local_cluster import Error

PORT = 21000
NAMESPACES = {'default': 'strong', 'carts': 'eventual', 'plain': 'strong'}  # the first keeps a history
SETTINGS = {'etcd_namespace': 'default', 'snapshot_every': 16, 'log_keep': 2, 'map_compression': 'none', 'scrub_rate_mb': 0}
OLD_ROWS = 150
MAX_ROWS_OF_A_BLOCK = 25
FOREVER = 1 << 30
# A lasting fault of these must be logged even if the node survives it.
VITAL_CALLS, VITAL_FILES = {'read', 'write', 'sync'}, {'segment', 'mirror', 'segments', 'table', 'manifest'}
WRONG_READ_CAUSE = r'(?i)checksum|corrupt|truncated|ended early|no intact|state store|rocksdb'
UNREACHABLE = (OSError, http.client.HTTPException)
LIBC = ctypes.CDLL(None)


def value_of(namespace, key):
    return hashlib.shake_128(f'{namespace} {key}'.encode()).hexdigest(100)


def matches(pattern, text):
    fnm_extmatch = 1 << 5
    return LIBC.fnmatch(pattern.encode(), text.encode(), fnm_extmatch) == 0


def kind_of(path):
    """`path` follows that of the data directory."""
    return next((kind for kind, pattern in FILES.items() if matches(pattern, path)), path)


class Trial:
    """A cluster, and the writes that it has acknowledged."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.written = {namespace: {} for namespace in NAMESPACES}
        self.past_revision = None
        self.rounds = 0
        self.allowed_codes = {74}
        self.obstacle = None

    def wait(self, holds, what):
        deadline = time.monotonic() + OPTIONS.timeout
        while True:
            for node, code, event in self.cluster.exits:
                assert code in self.allowed_codes, f'node {node} exited with {code}: {event}'
            try:
                if holds():
                    return
            except UNREACHABLE as error:
                self.obstacle = error
            assert time.monotonic() < deadline, f'timed out waiting until {what}: {self.obstacle}'
            time.sleep(0.2)

    def ask(self, node, namespace, *commands):
        """Sends them one by one, and yields the replies."""
        with self.cluster.client(node) as client:
            for command in [('NS.USE', namespace), *commands]:
                reply = client(*command)
                if isinstance(reply, Error):
                    raise ConnectionError(f'node {node}, {namespace}: {reply}')
                if command[0] != 'NS.USE':
                    yield reply

    def must(self, namespace, *commands):
        self.wait(lambda: list(self.ask(1, namespace, *commands)), f'{commands[0][0]} succeeds')

    def write(self, node, namespace, *batches):
        batches = [{key: value_of(namespace, key) for key in keys} for keys in batches]
        commands = [('MSET', *(word for row in rows.items() for word in row)) for rows in batches]
        for _, rows in zip(self.ask(node, namespace, *commands), batches):
            self.written[namespace].update(rows)
        return True

    def missing(self, node, namespace):
        rows = dict(self.written[namespace])
        [values] = self.ask(node, namespace, ('MGET', *rows))
        assert all(value in (None, rows[key].encode()) for key, value in zip(rows, values)), f'node {node} serves a wrong value'
        return [key for key, value in zip(rows, values) if value is None]

    def etcd_range(self, node, **fields):
        with contextlib.closing(http.client.HTTPConnection('127.0.0.1', self.cluster.port + 30 + node, timeout=60)) as connection:
            connection.request('POST', '/v3/kv/range', json.dumps({'key': base64.b64encode(b'changed').decode(), **fields}))
            reply = json.load(connection.getresponse())
        if 'kvs' not in reply:
            raise ConnectionError(f'node {node}, history: {reply}')
        return reply['kvs'][0]

    def is_ready(self):
        # A starting node accepts connections, but may not reply until the fault is lifted.
        for node in self.cluster.ids:
            with contextlib.closing(http.client.HTTPConnection('127.0.0.1', self.cluster.port + 20 + node, timeout=1)) as connection:
                connection.request('GET', '/readyz')
                if (reply := connection.getresponse()).status != 200:
                    raise ConnectionError(f'node {node} is not ready: {reply.read()}')
        return True

    def serves(self, namespace):
        for node in self.cluster.ids:
            if keys := self.missing(node, namespace):
                self.obstacle = f'node {node} lacks {len(keys)} keys of {namespace}, such as {keys[0]}'
                assert NAMESPACES[namespace] == 'eventual', self.obstacle
                return False
            if namespace == 'default':
                assert base64.b64decode(self.etcd_range(node, revision=self.past_revision)['value']) == b'before'
        return True

    def is_whole(self):
        return (self.is_ready() and all(self.write(node, name, [f'last{node}']) for node in self.cluster.ids for name in NAMESPACES)
                and all(map(self.serves, NAMESPACES)))

    def is_scrubbed(self):
        for node in self.cluster.ids:
            [status] = self.ask(node, 'default', ('CLUSTER.SCRUB', 'START'))
            while dict(zip(status[::2], status[1::2]))[b'running']:
                time.sleep(0.2)
                [status] = self.ask(node, 'default', ('CLUSTER.SCRUB', 'STATUS'))
        return True

    def work(self, is_heavy):
        """One round of scrubs, reads, and writes that cause flushes and compactions. Heavy rounds also fill segments."""
        self.rounds += 1
        names = list(NAMESPACES)
        for node in self.cluster.ids:
            namespace = names[(self.rounds + node) % len(names)]
            with contextlib.suppress(*UNREACHABLE):
                list(self.ask(node, namespace, ('CLUSTER.SCRUB', 'START'), ('GET', f'old{self.rounds * 37 % OLD_ROWS:03}')))
                self.write(node, namespace, *([f'round{self.rounds}.{node}.{n}'] for n in range(18 // len(self.cluster.ids))))
        if is_heavy:
            with contextlib.suppress(*UNREACHABLE):
                list(self.ask(1, 'plain', *[('SET', f'ballast{self.rounds % 4}.{n}', bytes(900_000)) for n in range(4)]))

    @contextlib.contextmanager
    def working(self, needs_more, step=lambda: None):
        def operate():
            while not done.is_set():
                with contextlib.suppress(*UNREACHABLE):
                    step()
                done.wait(0.1)

        def run():
            while not done.is_set():
                self.work(is_heavy=self.rounds >= 4 and needs_more())
                done.wait(0.05 if needs_more() else 0.5)

        done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            workers = [pool.submit(run), pool.submit(operate)]
            try:
                yield
            finally:
                done.set()
                for disk in self.cluster.disks.values():
                    disk.is_armed = 0
            for worker in workers:
                worker.result()

    def trace(self):
        """Starts the nodes. Returns a function that takes the counts of node 1's calls, by (call, path)."""
        def take():
            lines = file.read_text().split('\n')[:-1]  # the node may be writing the last one
            file.write_text('')
            return collections.Counter(tuple(line.split(f' {self.cluster.data(1)}')) for line in lines)

        file = self.cluster.directory / 'trace'
        self.cluster.environment['FAULTY_DISK_TRACE'] = str(file)
        self.cluster.disks[1].arm('*', f'{self.cluster.data(1)}?(/*)', 'EIO', 0, 0)
        self.cluster.up()
        self.wait(self.is_ready, 'the nodes are ready')
        return take


@contextlib.contextmanager
def new_trial(port, size, name, has_small_disks=False):
    with memory_directory() as directory, contextlib.ExitStack() as stack:
        cluster = FaultyCluster(OPTIONS.node, OPTIONS.library, directory, port, size, **SETTINGS)
        if has_small_disks:
            cluster.disks = {node: stack.enter_context(FullDisk(cluster.data(node))) for node in cluster.ids}
        stack.enter_context(cluster)
        try:
            yield Trial(cluster)
        except Exception as error:
            cluster.down()
            if OPTIONS.keep:
                shutil.copytree(directory, OPTIONS.keep / name, dirs_exist_ok=True)
            frames = [f'{frame.name}:{frame.lineno}' for frame in traceback.extract_tb(error.__traceback__) if frame.filename == __file__]
            cause = textwrap.fill(f'{error!r} in {" > ".join(frames)}', 130)
            lines = [f'    node {node}: {line[:400]}' for node in cluster.processes for line in cluster.log(node).splitlines()[-8:]]
            raise AssertionError('\n'.join([cause, *lines])) from error


class Template:
    """The data directories of killed nodes. The old rows are only in tables, and the new ones in the logs."""

    def __init__(self, port, size):
        self.size = size
        with new_trial(port, size, 'template') as trial:
            self.fill(trial)
            self.written, self.past_revision = trial.written, trial.past_revision
            root = trial.cluster.directory
            self.files = {path.relative_to(root): (path.read_bytes().rstrip(b'\0'), path.stat().st_size)
                          for path in root.glob('node?/**/*') if path.is_file() and path.name != 'birth'}  # as in a move
            self.start_calls = trial.trace()()

    @staticmethod
    def fill(trial):
        cluster = trial.cluster
        for node in cluster.ids:
            cluster.run(OPTIONS.node, 'init', *cluster.arguments(node)).check_returncode()
        cluster.up()
        trial.must('default', ('NS.HISTORY', 'default', 'ON'), ('SET', 'changed', 'before'))
        trial.wait(lambda: setattr(trial, 'past_revision', trial.etcd_range(1)['mod_revision']) is None, 'the history is served')
        trial.must('default', ('SET', 'changed', 'after'))
        for name, mode in NAMESPACES.items():
            with cluster.client(1) as client:
                trial.wait(lambda: client.pipeline([('NS.CREATE', name, mode), ('NS.USE', name, mode)])[1] == 'OK', f'{name} exists')
            trial.wait(lambda: trial.write(1, name, [f'old{n:03}' for n in range(OLD_ROWS)]), 'the old rows are written')
            trial.must(name, *[('SET', 'padding', n) for n in range(20)])
        trial.wait(trial.is_whole, 'all nodes have the old rows')
        cluster.down(subprocess.Popen.terminate)
        cluster.settings.update(snapshot_every=10_000, etcd_namespace='')  # no more flushes
        cluster.up()
        # The node that stopped first may need a snapshot, and the new rows must reach it through its log.
        trial.wait(lambda: trial.is_ready() and not any(trial.missing(node, name) for node in cluster.ids for name in NAMESPACES),
                   'all nodes have caught up')
        for name in NAMESPACES:
            for node in cluster.ids:
                trial.wait(lambda: trial.write(1, name, [f'new{node}']) and not any(trial.missing(n, name) for n in cluster.ids),
                           'all nodes have the new row')
        cluster.down()

    @contextlib.contextmanager
    def copy(self, port, name, has_small_disks=False):
        with new_trial(port, self.size, name, has_small_disks) as trial:
            for relative, (content, size) in self.files.items():
                path = trial.cluster.directory / relative
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(content)
                os.truncate(path, size)
            trial.written = {namespace: dict(rows) for namespace, rows in self.written.items()}
            trial.past_revision = self.past_revision
            yield trial


def victims_of(case, cluster):
    return list(cluster.disks) if case.scope == 'all' else [1]


def inject(case, trial, template):
    """Returns when the fault has hit each victim and has passed."""
    cluster = trial.cluster
    disks = {node: cluster.disks[node] for node in victims_of(case, cluster)}
    calls, paths = CALL_GROUPS.get(case.call, case.call), {**FILES, **FILE_GROUPS}[case.file]

    def arm(node, first):
        disks[node].arm(calls, f'{cluster.data(node)}{paths}', case.fault, first, 1 if case.duration == 'once' else FOREVER)

    def spared():
        return [node for node, disk in disks.items() if not disk.fired]

    def has_stopped_for_good():
        return any(process.poll() == 65 for process in cluster.processes.values())

    def has_passed():
        # Each node has its own period: one that is down may keep the others from making the call.
        for node in disks.keys() - spared():
            if time.monotonic() >= ends.setdefault(node, time.monotonic() + seconds):
                disks[node].is_armed = 0
        return not any(disk.is_armed for disk in disks.values())

    ends, seconds = {}, OPTIONS.seconds * {'once': 0, 'seconds': 1, 'long': 2}[case.duration]
    if case.phase in OPERATIONS:
        operation = OPERATIONS[case.phase](trial, OPTIONS)
        operation.start(lambda: [arm(node, 0) for node in disks])
        with trial.working(spared, operation.step):
            trial.wait(has_passed, 'the fault has hit')
        operation.finish()
        return
    # The name of the case decides which of a start's calls fails first. If this start has fewer, the next tries an earlier one.
    count = sum(n for (call, path), n in template.start_calls.items() if matches(calls, call) and matches(paths, path))
    first = zlib.crc32(f'{case}{OPTIONS.variant}'.encode()) % max(count, 1)
    while True:
        cluster.down()
        for node in spared():
            arm(node, first)
        cluster.up()
        trial.wait(lambda: has_passed() or (has_stopped_for_good() and not any(disks[node].is_armed for node in disks.keys() - spared()))
                   or trial.is_ready(), 'the nodes have started')
        if first == 0 or not spared():
            break
        first //= 2
    if not has_passed():
        with trial.working(spared):
            trial.wait(has_passed, 'the fault has hit')


def run_fault(case, trial, template):
    cluster = trial.cluster
    # A fault that lasts, and spares a new file in the log's directory, counts as damage. Even so, it may cost only a manual start.
    counts_as_damage = case.duration == 'long' and case.file not in ('log', 'everything')
    trial.allowed_codes = {65, 74} if counts_as_damage else {74}
    if case.duration == 'long':
        cluster.settings['damage_confirm_ms'] = 500 if counts_as_damage else 2000
    inject(case, trial, template)
    trial.wait(lambda: any(code == 65 for _, code, _ in cluster.exits) or trial.is_whole(), 'everything is served')
    cluster.down()
    cluster.up()
    trial.wait(trial.is_whole, 'everything is served after a crash')
    if counts_as_damage:
        return
    is_error = case.fault not in WRONG_READS
    code = getattr(errno, case.fault, None)
    cause = rf'{os.strerror(code)}|error\({code}\)' if is_error else WRONG_READ_CAUSE  # RocksDB may give only the number
    for node, _, event in cluster.exits:
        assert node in victims_of(case, cluster) and re.search(cause, event), f'node {node} exited without naming the cause: {event}'
    # Wrong reads of a state store that peers can replace count as damage after three seconds.
    has_lasted = case.duration == 'long' or (case.duration == 'seconds' and case.scope != 'sole')
    may_be_damage = not is_error and (case.phase == 'start' or has_lasted)
    for node in victims_of(case, cluster):
        for event in cluster.events(node, 'storage.damaged'):
            assert may_be_damage and event['store'] == 'state', f'node {node} took the fault for damage: {event}'
    if is_error and case.duration == 'seconds' and case.call in VITAL_CALLS and case.file in VITAL_FILES:
        assert any(re.search(cause, cluster.log(node)) for node in cluster.ids), 'no log names the cause'


def flip_bit(path, at):
    with open(path, 'r+b') as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, at)[0] ^ 1]), at)


def choose_bit(case, template, node):
    """(file, offset). Each node has its bit in another row."""
    files = {path: content for path, (content, _) in sorted(template.files.items())
             if kind_of(str(path).removeprefix(f'node{node}')) == case.file}
    if case.place in NAMESPACES:
        value = value_of(case.place, f'new{node}' if case.file == 'segment' else f'old{node * 40:03}').encode()
        return next((path, content.find(value) + 10) for path, content in reversed(files.items()) if value in content)
    path = max(files, key=lambda path: (len(files[path]), path))
    return path, {'head': 1, 'middle': len(files[path]) // 2, 'tail': len(files[path]) - 2}[case.place]


def check_salvage(case, trial):
    """Only rows of the damaged block or entry may be lost."""
    old = trial.cluster
    with new_trial(old.port, 1, f'{case}-salvaged') as new:
        new.cluster.settings['cluster'] = 'salvaged'
        done = new.cluster.run(OPTIONS.node, 'alone', *map(old.data, old.ids), '--salvage', *new.cluster.arguments(1))
        assert done.returncode == 0, done.stderr
        new.written = trial.written
        new.cluster.up()
        new.wait(new.is_ready, 'the salvaged node is ready')
        for name in NAMESPACES:
            limit = MAX_ROWS_OF_A_BLOCK if name == case.place else 0
            new.wait(lambda: len(new.missing(1, name)) <= limit, f'{name} lacks at most {limit} keys after {done.stdout!r}')


def run_flip(case, trial, template):
    """Peers repair the bit. If no intact copy is left, nothing more is destroyed: all is served once the bit flips back."""
    cluster = trial.cluster
    cluster.settings['damage_confirm_ms'] = 500
    bits = []
    for node in victims_of(case, cluster):
        path, at = choose_bit(case, template, node)
        bits.append((cluster.directory / f'flipped{node}', at))  # the file may move
        bits[-1][0].hardlink_to(cluster.directory / path)
        flip_bit(*bits[-1])
    has_copy = case.scope == 'one' or case.file not in ('segment', 'table', 'manifest', 'current')
    trial.allowed_codes = set() if has_copy else {65}

    def is_stuck():
        return not has_copy and (cluster.exits or any(cluster.events(node, 'namespace.unrepairable') for node in cluster.ids))

    cluster.up()
    trial.wait(lambda: is_stuck() or (trial.is_ready() and trial.is_scrubbed() and trial.is_whole()), 'the repair ends')
    if case.place in NAMESPACES or is_stuck():
        assert any(re.search(WRONG_READ_CAUSE, cluster.log(node)) for node in cluster.ids), 'no log names the damage'
    if not is_stuck():
        return
    if case.place in NAMESPACES and not cluster.exits:
        trial.wait(lambda: all(map(trial.serves, NAMESPACES.keys() - {case.place})), 'the other namespaces are served')
    cluster.down()
    if case.place in NAMESPACES:
        check_salvage(case, trial)
    for bit in bits:
        flip_bit(*bit)
    cluster.exits.clear()
    trial.allowed_codes = set()
    cluster.up()
    trial.wait(trial.is_whole, 'everything is served after the bit has flipped back')


def survey(template):
    """Prints the calls of a node that no case covers, and returns their number."""
    with template.copy(PORT, 'survey') as trial:
        take = trial.trace()
        seen = {'start': take()}
        for number in range(30):
            trial.work(is_heavy=number >= 20)
        seen['run'] = take()
    uncovered = sorted({(phase, kind_of(path), call) for phase, calls in seen.items() for call, path in calls
                        if call not in CALLS[phase].get(kind_of(path), '').split()})
    for one in uncovered:
        print('no case for', *one)
    return len(uncovered)


def sweep(cases):
    """Returns the number of failures."""
    def size_of(case):
        return 1 if case.scope == 'sole' else 3

    def build(size):
        try:
            return size, Template(PORT + 40 * size, size)
        except AssertionError as error:
            print(f'FAIL: the template of size {size}: {error}', flush=True)
            raise

    def run(case):
        template, port, begun = templates[size_of(case)], ports.get(), time.monotonic()
        try:
            with template.copy(port, str(case), 'fill' in case) as trial:
                (run_flip if isinstance(case, Flip) else run_fault)(case, trial, template)
            print(f'ok {case}: {time.monotonic() - begun:.0f} s, {len(trial.cluster.exits)} exits\n', end='', flush=True)
            return 0
        except AssertionError as error:
            print(f'FAIL: {case}: {error}\n', end='', flush=True)  # the gate's summary quotes from `FAIL: ` on
            return 1
        finally:
            ports.put(port)

    ports = queue.SimpleQueue()
    for job in range(OPTIONS.jobs):
        ports.put(PORT + 40 * job)
    with concurrent.futures.ThreadPoolExecutor(OPTIONS.jobs) as pool:
        templates = dict(pool.map(build, set(map(size_of, cases))))
        failures = sum(pool.map(run, cases))
    print(f'{len(cases) - failures} passed, {failures} failed')
    return failures


def parse_options():
    def path(text):
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('node', type=path, help='quorate-node')
    parser.add_argument('library', type=path, help='the library built from faulty_disk.cc')
    parser.add_argument('patterns', nargs='*', default=['*'], help="of case names, such as 'run-read-table-*-sole'")
    parser.add_argument('--cli', type=path, help='quorate; without it, the cases of backups are left out')
    parser.add_argument('--list', action='store_true', help='only print the names')
    parser.add_argument('--survey', action='store_true', help='only print the calls of a node that no case covers')
    parser.add_argument('--sample', type=int, help='run only this many cases')
    parser.add_argument('--seed', help='chooses the sample; by default that of the commit')
    parser.add_argument('--variant', default='', help='any text; makes other calls of a start fail')
    parser.add_argument('--seconds', type=float, default=3, help='how long a lasting fault lasts')
    parser.add_argument('--timeout', type=float, default=120, help='of each wait, in seconds')
    parser.add_argument('--jobs', type=int, default=6, help='cases that run at once')
    parser.add_argument('--keep', type=path, help='a directory for the data and logs of failed cases')
    return parser.parse_intermixed_args()


def main():
    if OPTIONS.survey:
        return survey(Template(PORT, 3))
    cases = [case for case in all_cases(NAMESPACES) if any(fnmatch.fnmatchcase(str(case), pattern) for pattern in OPTIONS.patterns)]
    can_mount = os.getppid() == 1  # isolated.sh has given it mounts of its own
    cases = [case for case in cases if (OPTIONS.cli or 'backup' not in case) and (can_mount or OPTIONS.list or 'fill' not in case)]
    assert cases, 'no case matches'
    if OPTIONS.sample:
        root = pathlib.Path(__file__).resolve().parents[2]
        seed = OPTIONS.seed or subprocess.run([root / 'tools/ci/seed_of_commit.sh'], cwd=root, text=True, capture_output=True).stdout
        cases = random.Random(seed.strip()).sample(cases, min(OPTIONS.sample, len(cases)))
    return print(*cases, sep='\n') if OPTIONS.list else sweep(cases)


if __name__ == '__main__':
    OPTIONS = parse_options()
    sys.exit(1 if main() else 0)
