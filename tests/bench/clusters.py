"""Three nodes on loopback, of Quorate, etcd or Redis, for the benchmarks of whole clusters. Each syncs before it answers."""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / 'tests' / 'node'))
from common import ask, wait_until  # noqa: E402

KEYS = 20_000
VALUE_BYTES = 256
RANDOM_PERCENT = 50  # of each value: it compresses to about half
ADMIN_PORTS_AHEAD = 200  # of the client ports, in `quorate dev`
GRPC_PORTS_AHEAD = 300
# Quorate's defaults with 2 GiB of memory, which a scaled-down run shrinks together with the data.
SCALED_SETTINGS = {'cache_mb': 256, 'map_buffer_mb': 64, 'log_budget_mb': 512}
RETAINED_REVISIONS = 1_000_000
RETAINED_BYTES = 256 << 20
READS = ('get', 'keys', 'scan', 'randomkey')  # workloads of `quorate bench`
COMPACTION_SECONDS = 300  # kube-apiserver's default --etcd-compaction-interval


@dataclasses.dataclass(frozen=True)
class Shape:
    """Of a cluster's data, besides the number of keys."""
    value_bytes: int = VALUE_BYTES
    histories: int = 1  # namespaces with a history that are written at once
    scale: float = 1  # of the retention
    scales_memory: bool = False  # and of SCALED_SETTINGS
    io_threads: int = 0  # 0: the default

    def retained_revisions(self) -> int:
        """An upper bound: Quorate's limit on bytes counts more than the values."""
        return round(self.scale * min(RETAINED_REVISIONS, RETAINED_BYTES / self.value_bytes))


def options(about, paths=None, helps=None, **numbers):
    """The command line: what all benchmarks take, optional `paths` with their help texts, and `numbers` with their defaults.

    `helps`: help texts for some of the `numbers`.
    """
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # the nodes are ended on the way out
    parser = argparse.ArgumentParser(description=about)
    parser.add_argument('--build', type=pathlib.Path, default=ROOT / 'build-package', help='build directory (default: build-package)')
    parser.add_argument('--dir', default='/var/tmp', help='directory on the disk to measure (default: /var/tmp)')
    for name, text in {'node': "quorate-node to measure (default: the build directory's)",
                       'cli': "quorate program that generates the load (default: the build directory's)", **(paths or {})}.items():
        parser.add_argument(f'--{name}', type=pathlib.Path, help=text)
    for name, default in {'port': 19001, **numbers}.items():
        text = f'{helps[name]} (default: {default})' if name in (helps or {}) else f'default: {default}'
        parser.add_argument(f'--{name.replace("_", "-")}', type=type(default), default=default, help=text)
    return parser.parse_args()


def progress(text):
    print(text, file=sys.stderr, flush=True)


def table(heads, rows):
    print('\n| ' + ' | '.join(heads) + ' |\n' + '|---' * len(heads) + '|')
    for row in rows:
        print('| ' + ' | '.join(map(str, row)) + ' |')


def run(*words, may_fail=False, env=None):
    done = subprocess.run(list(map(str, words)), text=True, capture_output=True, check=False, env=env)
    if done.returncode != 0 and not may_fail:
        sys.exit(f'{" ".join(done.args)}: exit {done.returncode}\n{done.stdout}{done.stderr}')
    return done.stdout


def figure_of(process, file, name):
    return int(pathlib.Path(f'/proc/{process}/{file}').read_text(encoding='utf-8').split(f'\n{name}:')[1].split()[0])


def cpu_us(process):
    fields = pathlib.Path(f'/proc/{process}/stat').read_text(encoding='utf-8').rsplit(')', 1)[1].split()
    return (int(fields[11]) + int(fields[12])) * 1e6 / os.sysconf('SC_CLK_TCK')


def main_thread_cpu_us(process: int) -> float:
    """In a node, that thread is the event loop."""
    return float(cpu_us(f'{process}/task/{process}'))


def traffic_bytes(process: int, ports: list[int]) -> int:
    """The TCP payload that the current connections of a process, from or to these ports, have sent and received."""
    sockets = run('ss', '--tcp', '--info', '--numeric', '--processes', '--oneline',
                  ' or '.join(f'sport = :{port} or dport = :{port}' for port in ports))
    own = [line for line in sockets.splitlines() if f'pid={process},' in line]
    if not own:
        raise SystemExit(f'ss shows no such connection of process {process}')
    return sum(map(int, re.findall(r'bytes_(?:sent|received):(\d+)', ' '.join(own))))


def fetch(place: str, path: str, body: Any = None) -> str:
    data = None if body is None else json.dumps(body).encode()
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f'http://{place}{path}', data, timeout=30) as page:
        return page.read().decode()


def metric(place, name):
    """The values of a Prometheus metric at one server, by their labels."""
    return {labels: float(value) for labels, value in re.findall(rf'^{name}(\{{.*\}})? (\S+)$', fetch(place, '/metrics'), re.MULTILINE)}


def generate(*words):
    """The JSON result of a load generator. If the generator has none, the result holds only its `error`."""
    done = subprocess.run(list(map(str, words)), text=True, capture_output=True, check=False)
    return json.loads(done.stdout) if done.stdout.startswith('{') else {'error': f'exit {done.returncode}: {done.stderr.strip()}'}


def flush_database(place: str, keys: int) -> dict[str, Any]:
    """In the form of a load generator's result. Each key counts as a request."""
    begun = time.monotonic()
    reply = ask(place, 'FLUSHDB')
    micros = round((time.monotonic() - begun) * 1e6)
    if reply != '+OK\r\n':
        return {'error': reply.strip()}
    return {'a_second': round(keys * 1e6 / micros), 'sent': keys, 'misses': 0,
            **dict.fromkeys(('p50_us', 'p99_us', 'p999_us', 'most_us'), micros)}


class Compactor:
    """As kube-apiserver does, compacts a history periodically to the revision that it saw the time before."""

    def __init__(self, place: str) -> None:
        self.place = place
        self.due = time.monotonic()
        self.revision = 0

    def poll(self) -> bool:
        """Returns whether it has compacted."""
        if time.monotonic() < self.due:
            return False
        self.due = time.monotonic() + COMPACTION_SECONDS
        previous = self.revision
        self.revision = int(json.loads(fetch(self.place, '/v3/kv/range', {'key': 'AA=='}))['header']['revision'])
        if not previous:
            return False
        try:
            fetch(self.place, '/v3/kv/compaction', {'revision': previous})
        except urllib.error.HTTPError as error:
            if b'has been compacted' not in error.read():
                raise
            return False  # Quorate's retention was first
        return True


class Cluster(contextlib.ExitStack):
    """Up inside a `with`, and gone after it."""

    def __init__(self, given, keys=KEYS, shape=Shape()):
        super().__init__()
        self.shape = shape
        self.given = given
        self.keys = keys
        self.places = [f'127.0.0.1:{given.port + i}' for i in range(3)]
        self.processes = []
        self.folder = None
        self.compactor = None  # only with a history
        self.is_history_full = False
        self.warmed_for = None  # a workload

    def __enter__(self):
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(dir=self.given.dir)))
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    def spawn(self, *words):
        process = self.enter_context(subprocess.Popen(list(map(str, words)), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.callback(process.kill)
        self.processes.append(process.pid)

    def cli(self):
        return self.given.cli or self.given.build / 'tools/cli/quorate'

    def quorate(self, *words, **how):
        return run(self.cli(), *words, **how)

    def data_flags(self):
        return ['--keys', self.keys, '--size', self.shape.value_bytes, '--random-percent', RANDOM_PERCENT]

    def load_flags(self, load, seconds):
        """What both load generators take."""
        words = ['--clients', load.clients, '--seconds', seconds, '--distribution', load.distribution, *self.data_flags()]
        flags = dict([*zip(words[::2], words[1::2]), *load.flags])
        return [load.workload, *(word for flag in flags.items() for word in flag)]

    def resp_load(self, places, *words):
        return generate(self.cli(), 'bench', *words, '--at', ','.join(places), '--json')

    def resp_preload(self, place, *more):
        return self.resp_load([place], 'preload', '--clients', 64, '--depth', 16, *self.data_flags(), *more)

    def grpc_load(self, places, *words):
        return generate(self.given.build / 'tests/bench/grpc_load', *words, '--at', ','.join(places))

    def grpc_flags(self, load: Any, seconds: int) -> list[Any]:
        workload, *flags = self.load_flags(load, seconds)
        return [workload, '--connections', self.given.connections, '--revisions', self.shape.retained_revisions() // 2, *flags]

    def grpc_preload(self, place):
        return self.grpc_load([place], 'preload', '--clients', 16, *self.data_flags())

    def restart(self):
        """Drops what the servers have cached while the data was written."""

    def fill_page_cache(self):
        """Reads Quorate's tables or etcd's database, because a machine may evict the files of an idle cluster."""
        buffer = bytearray(1 << 20)
        for path in [*self.folder.glob('cluster/node*/map/*.sst'), *self.folder.glob('*/member/snap/db')]:
            with contextlib.suppress(FileNotFoundError), path.open('rb', buffering=0) as file:
                while file.readinto(buffer):
                    pass

    def prepare(self, load):
        """Does what the load needs first, but is not to be measured."""
        if load.workload in ('delete-all', 'flushdb'):
            self.preload()

    def stored_bytes(self) -> int:
        """Of all servers."""
        return int(run('du', '--summarize', '--block-size=1', self.folder, may_fail=True).split()[0])

    def elections(self):
        """A count that rises with each election; None if the system has none."""
        return None

    def log_lines(self) -> list[str]:
        """Of Quorate's nodes; the logs of the other systems are discarded."""
        return [f'{path.stem}: {line}' for path in sorted(self.folder.glob('cluster/node*.log'))
                for line in path.read_text(encoding='utf-8', errors='replace').splitlines()]

    def written_bytes(self):
        """To the device, by anybody: what the kernel counts for a process is whole pages of its cache, however large."""
        device = self.folder.stat().st_dev
        stat = pathlib.Path(f'/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat')
        if stat.exists():
            return int(stat.read_text(encoding='utf-8').split()[6]) * 512
        return sum(figure_of(process, 'io', 'write_bytes') for process in self.processes)


class Quorate(Cluster):
    settings: dict[str, Any] = {'cache_mb': 'auto', 'map_buffer_mb': 'auto'}  # a node's defaults, which `quorate dev` would lower

    def start(self):
        self.dev('up', '--port', self.given.port, '--program', self.program())
        self.callback(self.dev, 'down', '--wipe')
        self.mode = 'strong'  # of `default`
        self.processes = self.running()

    def program(self):
        return self.given.node or self.given.build / 'node/quorate-node'

    def dev(self, *words, **how):
        chosen = self.settings
        if self.shape.scales_memory and self.shape.scale != 1:
            chosen = {name: max(1, round(value * self.shape.scale)) for name, value in SCALED_SETTINGS.items()}
        if self.shape.io_threads:
            chosen = chosen | {'io_threads': self.shape.io_threads}
        settings = {f'QUORATE_{name.upper()}': str(value) for name, value in chosen.items()}
        return self.quorate('dev', *words, '--dir', self.folder / 'cluster', env=os.environ | settings, **how)

    def restart(self):
        self.dev('down')
        self.dev('up', '--program', self.program())
        self.processes = self.running()

    def running(self):
        return [node['process'] for node in json.loads(self.dev('status', '--json'))['nodes']]

    def leader(self):
        """Of `default`, from 0."""
        wait_until(lambda: ask(self.places[0], 'SET', 'led', 1) == '+OK\r\n', 'somebody leads')
        groups = json.loads(self.quorate('status', '--json', '--at', self.places[0]))['groups']
        return next(group['leader'] for group in groups if group['name'] == 'default') - 1

    def version(self):
        return 'Quorate ' + run(self.program(), '--version').split()[1]

    def elections(self):
        """The sum of the terms of all groups."""
        nodes = [metric(f'127.0.0.1:{self.given.port + ADMIN_PORTS_AHEAD + i}', 'quorate_namespace_term') for i in range(3)]
        return round(sum(max(node.get(group, 0) for node in nodes) for group in nodes[0]))

    def preload(self):
        return self.resp_preload(self.places[self.leader()])

    def switch(self, mode: str) -> None:
        if mode != self.mode:
            self.quorate('ns', 'mode', 'default', mode, '--watch', '--at', self.places[0])
            self.mode = mode

    def prepare(self, load):
        """Switches the preloaded namespace to the load's mode, which saves preloading a second one."""
        super().prepare(load)
        self.switch('eventual' if load.consistency == 'eventual' else 'strong')
        if load.workload in ('append', 'getex'):  # each round starts with a value of one byte
            self.quorate('put', 'akey:0' if load.workload == 'append' else 'key:0', 'v', '--at', self.places[0])

    def load(self, load, seconds):
        if load.workload == 'flushdb':
            return flush_database(self.places[self.leader()], self.keys)
        more = ['--stale'] if load.consistency == 'stale' else []
        places = self.places if load.spread else [self.places[(self.leader() + load.at_follower) % 3]]
        return self.resp_load(places, *self.load_flags(load, seconds), '--depth', load.depth, *more)


class ReleasedQuorate(Quorate):
    settings = {}

    def program(self):
        return self.given.released_node


class GrpcQuorate(Quorate):
    """Loaded through etcd's API, in the namespace `etcd`, which keeps a history as etcd does."""

    def other_histories(self) -> list[str]:
        return [f'history{number}' for number in range(1, self.shape.histories)]

    def keep_history(self, name: str) -> None:
        limits = ['REVISIONS', round(RETAINED_REVISIONS * self.shape.scale), 'BYTES', round(RETAINED_BYTES * self.shape.scale)]
        wait_until(lambda: not ask(self.places[0], 'NS.HISTORY', name, 'ON', *limits).startswith('-'), f'`{name}` has a history')

    def grpc_leader(self):
        groups = json.loads(self.quorate('status', '--json', '--at', self.places[0]))['groups']
        leader = next((group['leader'] for group in groups if group['name'] == 'etcd'), None)
        return leader and f'127.0.0.1:{self.given.port + GRPC_PORTS_AHEAD + leader - 1}'

    def preload(self):
        wait_until(self.grpc_leader, 'the namespace `etcd` has a leader')
        for name in self.other_histories():
            self.quorate('ns', 'create', name, 'strong', '--at', self.places[0])
        for name in ('etcd', *self.other_histories()):
            self.keep_history(name)
        self.compactor = Compactor(self.grpc_leader())
        return self.grpc_preload(self.grpc_leader())

    def load(self, load, seconds):
        wait_until(self.grpc_leader, 'the namespace `etcd` has a leader')
        everywhere = [f'127.0.0.1:{self.given.port + GRPC_PORTS_AHEAD + i}' for i in range(3)]
        with concurrent.futures.ThreadPoolExecutor(self.shape.histories) as pool:
            others = [pool.submit(self.resp_load, self.places[:1], *self.load_flags(load, seconds), '--ns', name)
                      for name in self.other_histories() if load.workload == 'set']
            result = self.grpc_load(everywhere if load.spread else [self.grpc_leader()], *self.grpc_flags(load, seconds))
        for other in (future.result() for future in others):
            if 'error' in other or other['errors']:
                return other
            result['sent_to_others'] = result.get('sent_to_others', 0) + other['sent']
        return result


class ReleasedGrpcQuorate(ReleasedQuorate, GrpcQuorate):
    pass


class Etcd(Cluster):
    def program(self) -> Any:
        return self.given.etcd or 'etcd'

    def start(self):
        peers = [f'http://127.0.0.1:{self.given.port + 100 + i}' for i in range(3)]
        members = ','.join(f'n{i}={peer}' for i, peer in enumerate(peers))
        for i, (place, peer) in enumerate(zip(self.places, peers)):
            self.spawn(self.program(), f'--name=n{i}', f'--data-dir={self.folder}/{i}', f'--initial-cluster={members}',
                       f'--listen-client-urls=http://{place}', f'--advertise-client-urls=http://{place}',
                       f'--listen-peer-urls={peer}', f'--initial-advertise-peer-urls={peer}',
                       f'--quota-backend-bytes={8 << 30}')
        wait_until(lambda: self.is_whole() and self.leader(), 'all etcd members serve', seconds=300)

    def is_whole(self):
        with contextlib.suppress(OSError):
            return all(fetch(place, '/v3/kv/range', {'key': 'AA=='}) for place in self.places)
        return False

    def leader(self):
        for place in self.places:
            with contextlib.suppress(OSError):
                if metric(place, 'etcd_server_is_leader').get('') == 1:
                    return place
        return None

    def version(self):
        return 'etcd ' + run(self.program(), '--version').split()[2]

    def elections(self):
        return round(max(metric(place, 'etcd_server_leader_changes_seen_total')[''] for place in self.places))

    def preload(self):
        self.compactor = Compactor(self.leader())
        return self.grpc_preload(self.leader())

    def restart(self):
        """The preload's transactions also enlarge a buffer that never shrinks and that every read copies."""
        wait_until(lambda: all(metric(place, 'etcd_debugging_mvcc_keys_total')[''] == self.keys for place in self.places),
                   'all etcd members hold all keys', seconds=300)
        time.sleep(1)  # etcd commits its backend every 100 ms; what is not committed would be applied again
        for process in self.processes:
            os.kill(process, signal.SIGKILL)
            os.waitid(os.P_PID, process, os.WEXITED | os.WNOWAIT)  # `spawn` has arranged to reap it
        self.processes = []
        self.start()

    def load(self, load, seconds):
        wait_until(self.leader, 'etcd has a leader')
        return self.grpc_load(self.places if load.spread else [self.leader()], *self.grpc_flags(load, seconds))


class Redis(Cluster):
    def program(self) -> Any:
        return self.given.redis or 'redis-server'

    def start(self):
        for i in range(3):
            (self.folder / str(i)).mkdir()
            self.spawn(self.program(), '--bind', '127.0.0.1', '--port', self.given.port + i, '--dir', self.folder / str(i), '--save', '',
                       '--appendonly', 'yes', '--appendfsync', 'always', '--auto-aof-rewrite-percentage', 0,
                       '--client-output-buffer-limit', 'replica 0 0 0',  # a replica that lags is not dropped
                       '--repl-diskless-sync-delay', 0, *(['--replicaof', '127.0.0.1', self.given.port] if i else []))
        wait_until(self.is_whole, 'both Redis replicas are in sync')

    def is_whole(self):
        said = subprocess.run(['redis-cli', '-p', str(self.given.port)], input=b'SET a 1\nWAIT 2 100\n', capture_output=True, check=False)
        return said.stdout.split() == [b'OK', b'2']

    def version(self):
        name, _, version, *_ = run(self.program(), '--version').split()
        return f'{name} {version.removeprefix("v=")}'

    def preload(self):
        result = self.resp_preload(self.places[0])
        wait_until(self.is_whole, 'both Redis replicas are in sync')
        return result

    def load(self, load, seconds):
        """Its nearest to a strong write is one that a replica has received. Only reads can be spread."""
        if load.workload == 'flushdb':
            return flush_database(self.places[0], self.keys)
        return self.resp_load(self.places if load.spread else self.places[:1], *self.load_flags(load, seconds), '--depth', load.depth,
                              *(['--wait', 1] if load.consistency == 'strong' and load.workload not in READS else []))
