"""The loads of the comparison with etcd and Redis, and the order in which they run."""
import dataclasses

QUORATE = 'Quorate'
RELEASED = 'Quorate, released'
OVER_GRPC = 'Quorate over gRPC'
RELEASED_OVER_GRPC = 'Quorate over gRPC, released'
LARGE_CACHE = 'Quorate with a large cache'
ETCD = 'etcd'
REDIS = 'Redis'
SYSTEM_NAMES = {'resp': QUORATE, 'grpc': OVER_GRPC, 'large-cache': LARGE_CACHE, 'etcd': ETCD, 'redis': REDIS}  # for --systems
RELEASE_OF = {QUORATE: RELEASED, OVER_GRPC: RELEASED_OVER_GRPC}
WITH_HISTORY = (OVER_GRPC, RELEASED_OVER_GRPC, ETCD)
# These data sets have the keys of the small one.
LONG_VALUES = '4 KiB'
MANY_HISTORIES = '4 KiB, 4 histories'


@dataclasses.dataclass(frozen=True)
class Load:
    name: str  # with `data`, identifies the load in the results
    title: str
    workload: str  # of `quorate bench`
    peers: tuple[str, ...]  # that have an equivalent
    data: str = 'small'  # or 'large', LONG_VALUES or MANY_HISTORIES
    consistency: str = 'strong'  # or 'stale' or 'eventual'
    clients: int = 256
    depth: int = 1
    distribution: str = 'uniform'
    spread: bool = False  # clients connect to all nodes, not only to the leader
    sustained: float = 0  # above 0: runs once, for this multiple of --sustained-seconds, instead of in short rounds
    variants: tuple[str, ...] = ()  # other set-ups of Quorate that run it too
    cold: bool = False  # starts right after a restart of all nodes, without a warm-up
    system: str = QUORATE  # the set-up that always runs it
    at_follower: bool = False  # clients connect to one follower
    flags: tuple[tuple[str, int], ...] = ()  # of the load generator; they override those of the data set
    steady: bool = False  # a system with a history first fills it to its retention with puts
    baseline: tuple[str, str] | None = None  # in a suite: the load and the system that it is compared with
    target: float = 0  # the lowest acceptable ratio to the baseline's throughput


def large(load: Load, sustained: float = 0) -> Load:
    return dataclasses.replace(load, data='large', sustained=sustained)


def also(load: Load, variant: str) -> Load:
    return dataclasses.replace(load, variants=(*load.variants, variant))


def spread(load: Load) -> Load:
    """Redis replicas accept only reads."""
    peers = tuple(peer for peer in load.peers if peer != REDIS or load.workload == 'get')
    return dataclasses.replace(load, name=f'{load.name}-spread', spread=True, peers=peers)


def pipelined(name: str, title: str, workload: str, peers: tuple[str, ...], consistency: str = 'strong') -> Load:
    return Load(name, title, workload, peers, consistency=consistency, clients=64, depth=16)


def on_one_key(workloads: list[str], route: str, target: float) -> list[Load]:
    """A group in which all clients use one key, compared with INCR."""
    return [Load(f'{workload} at {route}', workload, workload, (), clients=50, spread=route == 'all nodes',
                 at_follower=route == 'a follower', flags=(('--keys', 1), ('--size', 1)), baseline=(f'incr at {route}', QUORATE),
                 target=target) for workload in ['incr', *workloads]]


def over_grpc(name: str, workload: str, *flags: tuple[str, int]) -> list[Load]:
    return [Load(name, name, workload, (ETCD,), system=OVER_GRPC, flags=(('--random-percent', 0), *flags), baseline=(name, ETCD),
                 steady=workload in ('set', 'cas'))]


def on_history(data: str) -> list[Load]:
    """etcd has only one history."""
    peers = () if data == MANY_HISTORIES else (ETCD,)

    def load(name: str, workload: str, clients: int, *flags: tuple[str, int]) -> Load:
        return Load(name, name, workload, peers, data, clients=clients, system=OVER_GRPC, flags=flags, steady=True, baseline=(name, ETCD))

    return [load('put', 'set', 64), load('watch catch-up', 'catch-up', 1), load('get of the past', 'past', 64),
            load('count', 'count', 4, ('--revisions', 1)), load('count of the past', 'count', 4)]


def as_kubernetes(name: str, workload: str, *flags: tuple[str, int], clients: int = 1, sustained: float = 0) -> list[Load]:
    return [Load(name, name, workload, (ETCD,), LONG_VALUES, clients=clients, system=OVER_GRPC, flags=flags, sustained=sustained,
                 steady=True, baseline=(name, ETCD))]


PUT = Load('put', 'Strong put', 'set', (ETCD, REDIS), steady=True)
GET = Load('get', 'Linearizable get', 'get', (ETCD,))
PIPELINED_PUT = pipelined('pipelined-put', 'Strong put', 'set', (REDIS,))
PIPELINED_GET = pipelined('pipelined-get', 'Linearizable get', 'get', ())
STALE_GET = pipelined('stale-get', 'Stale get', 'get', (REDIS,), 'stale')
EVENTUAL_PUT = pipelined('eventual-put', 'Eventual put', 'set', (REDIS,), 'eventual')
SUSTAINED_PUT = dataclasses.replace(PIPELINED_PUT, name='sustained-put', title='Sustained strong put', peers=(), sustained=1)
COLD_PUT = dataclasses.replace(large(SUSTAINED_PUT, 1), name='cold-put', title='Strong put after a restart', cold=True)
YCSB_A = Load('ycsb-a', 'YCSB A', 'ycsb-a', (ETCD, REDIS), 'large', distribution='zipfian', sustained=0.125)
YCSB_B = dataclasses.replace(YCSB_A, name='ycsb-b', title='YCSB B', workload='ycsb-b')

# The loads of a group are compared with each other, so they run back to back in each round. The eventual load on the large set
# is last, because it switches the mode of the preloaded namespace. The puts on that set whose disk bytes are compared with a peer's
# last long enough to include a compaction.
GROUPS = [
    [dataclasses.replace(PUT, name='single-put', clients=1, sustained=0.05)],
    [dataclasses.replace(GET, name='single-get', clients=1, sustained=0.05)],
    [also(PUT, OVER_GRPC)],
    [PIPELINED_PUT, EVENTUAL_PUT],
    [also(GET, OVER_GRPC), also(large(GET), OVER_GRPC)],
    [also(large(PUT, 3), OVER_GRPC), spread(large(PUT, 0.125))],
    [YCSB_A, spread(YCSB_A)],
    [YCSB_B, spread(YCSB_B), dataclasses.replace(YCSB_B, name='ycsb-b-uniform', distribution='uniform')],
    [PIPELINED_GET, also(large(PIPELINED_GET), LARGE_CACHE)],
    [STALE_GET, large(STALE_GET)],
    [SUSTAINED_PUT, large(SUSTAINED_PUT, 1), COLD_PUT],
    [also(large(EVENTUAL_PUT, 1.5), LARGE_CACHE)],
]
NAMES = list(dict.fromkeys(load.name for group in GROUPS for load in group))
# These are not part of `all`. Each has a table of its own, and `tools/dev bench NAME` runs it.
SUITES = {
    'contention': [on_one_key(['multi', 'append', 'getex', 'set-xx'], route, 0.5) for route in ('the leader', 'all nodes')],
    'scripts': [on_one_key(['script'], route, 1 / 3) for route in ('the leader', 'a follower', 'all nodes')],
    'grpc': [over_grpc('put', 'set'), over_grpc('compare-and-put', 'cas'), over_grpc('linearizable get', 'get'),
             over_grpc('watch, a key each, 1,000 puts/s', 'watch', ('--clients', 1000), ('--keys', 1000), ('--puts-per-second', 1000)),
             over_grpc('watch, one key, 10 puts/s', 'watch', ('--clients', 1000), ('--keys', 1), ('--puts-per-second', 10))],
    'kubernetes': [as_kubernetes('object writes, 50/s', 'objects', ('--puts-per-second', 50), sustained=1),
                   as_kubernetes('resumed watch', 'catch-up', ('--revisions', 2000)),
                   as_kubernetes('page of a list', 'list', ('--revisions', 2000)), as_kubernetes('put', 'set', clients=256)],
    'history': [on_history(data) for data in ('small', LONG_VALUES, MANY_HISTORIES)],
}


def select(wanted: str) -> list[list[Load]]:
    """The groups, reduced to a comma-separated list of `all`, NAME and NAME:small or NAME:large."""
    def matches(load: Load) -> set[str]:
        return {'all', load.name, f'{load.name}:{load.data}'}

    words = set(wanted.split(','))
    if unknown := words.difference(*(matches(load) for group in GROUPS for load in group)):
        raise SystemExit(f'--loads: no load {", ".join(sorted(unknown))}; choose from {", ".join(NAMES)}')
    groups = [[load for load in group if matches(load) & words] for group in GROUPS]
    return [group for group in groups if group]


def select_systems(wanted: str) -> set[str]:
    """From `all`, or a comma-separated list of SYSTEM_NAMES."""
    names = set(SYSTEM_NAMES if wanted == 'all' else wanted.split(','))
    if unknown := names - SYSTEM_NAMES.keys():
        raise SystemExit(f'--systems: no system {", ".join(sorted(unknown))}; choose from {", ".join(SYSTEM_NAMES)}')
    return {SYSTEM_NAMES[name] for name in names}
