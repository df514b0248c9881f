"""Nodes on faulty disks (faulty_disk.cc), which are restarted by the rule of the packaged service."""
import contextlib
import ctypes
import errno
import mmap
import os
import pathlib
import re
import subprocess
import threading
import time

from local_cluster import Cluster

UNIT = (pathlib.Path(__file__).resolve().parents[2] / 'tools/package/quorate.service').read_text()
assert '\nRestart=on-failure\n' in UNIT and '\nStartLimitIntervalSec=0\n' in UNIT
FINAL_CODES = {0, *map(int, re.search(r'\nRestartPreventExitStatus=(.*)', UNIT)[1].split())}
RESTART_SECONDS = int(re.search(r'\nRestartSec=(.*)', UNIT)[1])
WRONG_READS = {'zeros': -1, 'garbage': -2, 'short': -3, 'bit': -4}


class Disk(ctypes.Structure):
    """The `Control` of faulty_disk.cc."""
    _fields_ = [*((name, ctypes.c_int32) for name in ('is_armed', 'fired', 'seen', 'first', 'end', 'fault')),
                ('calls', ctypes.c_char * 256), ('paths', ctypes.c_char * 1024)]

    @classmethod
    def create(cls, path):
        with open(path, 'w+b') as file:
            file.truncate(ctypes.sizeof(cls))
            return cls.from_buffer(mmap.mmap(file.fileno(), 0))

    def arm(self, calls, paths, fault, first, count):
        self.is_armed = self.fired = self.seen = 0
        self.calls, self.paths = calls.encode(), paths.encode()
        self.fault = WRONG_READS.get(fault) or getattr(errno, fault)
        self.first, self.end = first, first + count
        self.is_armed = 1


class FullDisk:
    """A small file system in memory, which another file really fills. It is armed like a `Disk`."""

    def __init__(self, path):
        self.path, self.fired = path, False
        path.mkdir(parents=True)
        subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=192m', 'tmpfs', path], check=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        subprocess.run(['umount', self.path], check=True)

    def arm(self, *_):
        with open(self.path / 'other', 'wb', buffering=0) as other, contextlib.suppress(OSError):
            while True:
                other.write(bytes(1 << 20))
        self.fired = True

    @property
    def is_armed(self):
        return (self.path / 'other').exists()

    @is_armed.setter
    def is_armed(self, _):
        (self.path / 'other').unlink(missing_ok=True)


class FaultyCluster(Cluster):
    """Node N also serves gRPC, on `port` + 30 + N."""

    def __init__(self, program, library, directory, port, size, **settings):
        super().__init__(pathlib.Path(directory).resolve(), port, size, **settings)
        self.program = program
        self.environment = {**os.environ, 'LD_PRELOAD': str(library),
                            'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'}
        self.disks = {node: Disk.create(self.directory / f'disk{node}') for node in self.ids}
        self.overrides = {}  # settings, by node
        self.exits = []  # (node, code, its last log event)
        self.supervisors = []
        self.lock = threading.Lock()
        self.is_up = False

    def __exit__(self, *_):
        self.down()

    def arguments(self, node, **overrides):
        return super().arguments(node, **{'data': str(self.data(node)), 'grpc_listen': f'127.0.0.1:{self.port + 30 + node}',
                                          **self.overrides.get(node, {}), **overrides})

    def up(self, *nodes):
        self.is_up = True
        for node in nodes or self.ids:
            self.spawn(node)
            self.supervisors.append(threading.Thread(target=self.supervise, args=[node], daemon=True))
            self.supervisors[-1].start()

    def down(self, how=subprocess.Popen.kill):
        with self.lock:
            self.is_up = False
        for process in self.processes.values():
            how(process)
        while self.supervisors:
            self.supervisors.pop().join()

    def spawn(self, node):
        with open(self.directory / f'node{node}.log', 'ab') as log:
            self.processes[node] = subprocess.Popen([self.program, 'run', *self.arguments(node)], cwd=self.directory, stderr=log,
                                                    env={**self.environment, 'FAULTY_DISK': f'disk{node}'})

    def supervise(self, node):
        while True:
            code = self.processes[node].wait()
            if not self.is_up:
                return
            # A node that stops still audits the operations that it leaves unfinished.
            events = [event for event in self.events(node) if event['event'] != 'audit.operation']
            self.exits.append((node, code, str(events[-1:])))
            if code in FINAL_CODES:
                return
            time.sleep(RESTART_SECONDS)
            with self.lock:
                if self.is_up:
                    self.spawn(node)

    def log(self, node):
        return (self.directory / f'node{node}.log').read_text(errors='replace')
