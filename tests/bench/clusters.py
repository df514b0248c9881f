"""Three nodes on loopback, of Quorate, etcd or Redis, for the benchmarks of whole clusters. Each syncs before it answers."""
import argparse
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / 'tests' / 'node'))
from common import ask, wait_until  # noqa: E402

KEYS = 20_000
VALUE_BYTES = 256


def options(about, paths=None, **numbers):
    """The command line: what all benchmarks take, optional `paths` with their help texts, and `numbers` with their defaults."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # the nodes are ended on the way out
    parser = argparse.ArgumentParser(description=about)
    parser.add_argument('--build', type=pathlib.Path, default=ROOT / 'build-package', help='build directory (default: build-package)')
    parser.add_argument('--dir', default='/var/tmp', help='directory on the disk to measure (default: /var/tmp)')
    for name, text in {'node': "quorate-node to measure (default: the build directory's)",
                       'cli': "quorate program that generates the load (default: the build directory's)", **(paths or {})}.items():
        parser.add_argument(f'--{name}', type=pathlib.Path, help=text)
    for name, default in {'port': 19001, **numbers}.items():
        parser.add_argument(f'--{name}', type=type(default), default=default, help=f'default: {default}')
    return parser.parse_args()


def progress(text):
    print(text, file=sys.stderr, flush=True)


def table(heads, rows):
    print('\n| ' + ' | '.join(heads) + ' |\n' + '|---' * len(heads) + '|')
    for row in rows:
        print('| ' + ' | '.join(map(str, row)) + ' |')


def run(*words, may_fail=False):
    done = subprocess.run(list(map(str, words)), text=True, capture_output=True, check=False)
    if done.returncode != 0 and not may_fail:
        sys.exit(f'{" ".join(done.args)}: exit {done.returncode}\n{done.stdout}{done.stderr}')
    return done.stdout


def figure_of(process, file, name):
    return int(pathlib.Path(f'/proc/{process}/{file}').read_text(encoding='utf-8').split(f'\n{name}:')[1].split()[0])


def cpu_us(process):
    fields = pathlib.Path(f'/proc/{process}/stat').read_text(encoding='utf-8').rsplit(')', 1)[1].split()
    return (int(fields[11]) + int(fields[12])) * 1e6 / os.sysconf('SC_CLK_TCK')


class Cluster(contextlib.ExitStack):
    """Up inside a `with`, and gone after it."""

    def __init__(self, given):
        super().__init__()
        self.given = given
        self.places = [f'127.0.0.1:{given.port + i}' for i in range(3)]
        self.processes = []
        self.folder = None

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

    def quorate(self, *words, **how):
        return run(self.given.cli or self.given.build / 'tools/cli/quorate', *words, **how)

    def resp_load(self, places, load, *more):
        return json.loads(self.quorate('bench', 'set' if load.writes else 'get', '--at', ','.join(places), '--clients', load.clients,
                                       '--depth', load.depth, '--seconds', self.given.seconds, '--keys', KEYS,
                                       '--size', VALUE_BYTES, '--json', *more))

    def written_bytes(self):
        """To the device, by anybody: what the kernel counts for a process is whole pages of its cache, however large."""
        device = self.folder.stat().st_dev
        stat = pathlib.Path(f'/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat')
        if stat.exists():
            return int(stat.read_text(encoding='utf-8').split()[6]) * 512
        return sum(figure_of(process, 'io', 'write_bytes') for process in self.processes)


class Quorate(Cluster):
    def start(self):
        self.dev('up', '--port', self.given.port, '--program', self.program())
        self.callback(self.dev, 'down', '--wipe')
        self.processes = self.running()

    def program(self):
        return self.given.node or self.given.build / 'node/quorate-node'

    def dev(self, *words, **how):
        return self.quorate('dev', *words, '--dir', self.folder / 'cluster', **how)

    def running(self):
        return [node['process'] for node in json.loads(self.dev('status', '--json'))['nodes']]

    def leader(self):
        """Of `default`, from 0."""
        wait_until(lambda: ask(self.places[0], 'SET', 'led', 1) == '+OK\r\n', 'somebody leads')
        groups = json.loads(self.quorate('status', '--json', '--at', self.places[0]))['groups']
        return next(group['leader'] for group in groups if group['name'] == 'default') - 1

    def load(self, load):
        """At the leader, as with the others; with --spread 1 at all nodes."""
        more = {'stale get': ['--stale'], 'eventual put': ['--ns', 'carts']}.get(load.what, [])
        return self.resp_load(self.places if self.given.spread else [self.places[self.leader()]], load, *more)


class ReleasedQuorate(Quorate):
    def program(self):
        return self.given.released_node


class Etcd(Cluster):
    def start(self):
        peers = [f'http://127.0.0.1:{self.given.port + 100 + i}' for i in range(3)]
        members = ','.join(f'n{i}={peer}' for i, peer in enumerate(peers))
        for i, (place, peer) in enumerate(zip(self.places, peers)):
            self.spawn('etcd', f'--name=n{i}', f'--data-dir={self.folder}/{i}', f'--initial-cluster={members}',
                       f'--listen-client-urls=http://{place}', f'--advertise-client-urls=http://{place}',
                       f'--listen-peer-urls={peer}', f'--initial-advertise-peer-urls={peer}')
        wait_until(self.leader, 'etcd has a leader')

    def leader(self):
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for place in self.places:
            with contextlib.suppress(OSError), direct.open(f'http://{place}/metrics', timeout=5) as page:
                if b'\netcd_server_is_leader 1' in page.read():
                    return place
        return None

    def load(self, load):
        """None: it has nothing like it."""
        what = {'strong put': 'set', 'linearizable get': 'get', 'stale get': 'stale'}.get(load.what)
        if what is None or load.depth > 1:
            return None
        return json.loads(run(self.given.build / 'tests/bench/etcd_load', what, self.leader(), load.clients, self.given.seconds, KEYS,
                              VALUE_BYTES))


class Redis(Cluster):
    def start(self):
        for i in range(3):
            (self.folder / str(i)).mkdir()
            self.spawn('redis-server', '--bind', '127.0.0.1', '--port', self.given.port + i, '--dir', self.folder / str(i), '--save', '',
                       '--appendonly', 'yes', '--appendfsync', 'always', '--auto-aof-rewrite-percentage', 0,
                       '--repl-diskless-sync-delay', 0, *(['--replicaof', '127.0.0.1', self.given.port] if i else []))
        wait_until(self.is_whole, 'both Redis replicas are in sync')

    def is_whole(self):
        said = subprocess.run(['redis-cli', '-p', str(self.given.port)], input=b'SET a 1\nWAIT 2 100\n', capture_output=True, check=False)
        return said.stdout.split() == [b'OK', b'2']

    def load(self, load):
        """Its nearest to a strong put is one that a replica has received; no read of it is linearizable."""
        if load.what == 'linearizable get':
            return None
        return self.resp_load(self.places[:1], load, *(['--wait', 1] if load.what == 'strong put' else []))
