"""The loads of peers_bench.py, and the order in which they run."""
import dataclasses

QUORATE = 'Quorate'
RELEASED = 'Quorate, released'
OVER_GRPC = 'Quorate over gRPC'
RELEASED_OVER_GRPC = 'Quorate over gRPC, released'
ETCD = 'etcd'
REDIS = 'Redis'
SIMULATOR = 'Simulator'
SYSTEM_NAMES = {'resp': QUORATE, 'grpc': OVER_GRPC, 'etcd': ETCD, 'redis': REDIS, 'sim': SIMULATOR}
RELEASE_OF = {QUORATE: RELEASED, OVER_GRPC: RELEASED_OVER_GRPC}
WITH_RETENTION = (OVER_GRPC, RELEASED_OVER_GRPC)
# The data sets besides 'small' and 'large'.
LONG_VALUES = '4KiB'  # the keys of the small set
HUGE_VALUES = '16KiB'
MANY_HISTORIES = '4KiB, 4 histories'
IO_THREAD = 'threaded'  # the small set, on nodes with an I/O thread however few cores they have
OWN_DATA = 'own'  # a load of peers_costs.py
UNCACHED = 'uncached'  # a tenth of the large set, with a tenth of Quorate's memory


@dataclasses.dataclass(frozen=True)
class Load:
    name: str  # with `data`, identifies the load in the results
    title: str
    workload: str  # of `quorate bench` or grpc_load; or 'switch', 'converge' or 'simulate'
    peers: tuple[str, ...]  # that have an equivalent
    data: str = 'small'
    consistency: str = 'strong'  # or 'stale' or 'eventual'
    clients: int = 256
    depth: int = 1
    distribution: str = 'uniform'
    spread: bool = False  # clients connect to all nodes, not only to the leader
    sustained: float = 0  # above 0: runs once, for this multiple of --sustained-seconds, instead of in short rounds
    variants: tuple[str, ...] = ()  # other set-ups of Quorate that run it too
    cold: bool = False  # starts right after a restart of all nodes, without a warm-up
    system: str = QUORATE  # the set-up that always runs it
    tls: bool = False  # only with OWN_DATA
    at_follower: bool = False  # clients connect to one follower
    flags: tuple[tuple[str, int | str], ...] = ()  # of the load generator; they override those of the data set
    filled: tuple[str, ...] = ()  # the systems whose history is first filled with puts, to Quorate's retention
    compacted: bool = True  # every five minutes; False if later loads read further back
    object_writes: int = 0  # so many creates, updates and deletes precede the first round
    partitioned_puts: int = 0  # of 'converge', on each side
    by_latency: bool = False  # systems are compared by their median latency, not by their rate
    with_release: bool = True  # the released node runs it too, if one is given
    baseline: tuple[str, str] | None = None  # in a suite: the load and the system that it is compared with
    target: float = 0  # the lowest acceptable ratio to the baseline's throughput


def large(load: Load, sustained: float = 0) -> Load:
    return dataclasses.replace(load, data='large', sustained=sustained)


def uncached(load: Load) -> Load:
    return dataclasses.replace(load, data=UNCACHED, with_release=False)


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
                 filled=WITH_RETENTION if workload in ('set', 'cas') else ())]


def beside_redis(workload: str, data: str = 'small', clients: int = 50) -> list[Load]:
    return [Load(workload, workload, workload, (REDIS,), data, clients=clients, baseline=(workload, REDIS))]


def one_by_one(workload: str, sustained: float = 0) -> list[Load]:
    return [dataclasses.replace(over_grpc(workload, workload)[0], clients=1, sustained=sustained)]


def natively(workload: str) -> list[Load]:
    """Through etcd's API, and then through Quorate's own."""
    name = f'{workload} over gRPC'
    through_etcd = Load(name, name, workload, (), system=OVER_GRPC, baseline=(name, OVER_GRPC), with_release=False)
    return [through_etcd, dataclasses.replace(through_etcd, name=f'native {name}', flags=(('--api', 'quorate'),))]


def cost(workload: str, title: str, *, tls: bool = False) -> list[Load]:
    is_quick = workload in ('get', 'set')
    return [Load(f'{workload} with TLS' if tls else workload, title, workload, (), OWN_DATA, tls=tls, sustained=0 if is_quick else 1,
                 with_release=False)]


def on_history(data: str) -> list[Load]:
    """etcd has only one history."""
    peers = () if data == MANY_HISTORIES else (ETCD,)

    def load(name: str, workload: str, clients: int, *flags: tuple[str, int]) -> Load:
        return Load(name, name, workload, peers, data, clients=clients, system=OVER_GRPC, flags=flags,
                    filled=(*WITH_RETENTION, ETCD), compacted=False, baseline=(name, ETCD))

    return [load('put', 'set', 64), load('watch catch-up', 'catch-up', 1), load('get of the past', 'past', 64),
            load('count', 'count', 4, ('--revisions', 1)), load('count of the past', 'count', 4)]


def as_kubernetes(name: str, title: str, workload: str, *flags: tuple[str, int], object_writes: int = 0) -> Load:
    return Load(name, title, workload, (ETCD,), LONG_VALUES, clients=1, system=OVER_GRPC, flags=flags, filled=WITH_RETENTION,
                object_writes=object_writes, by_latency=True)


def converge(puts: int) -> Load:
    return Load(f'converge-{puts}', 'Convergence', 'converge', (), consistency='eventual', partitioned_puts=puts, with_release=False)


GRPC_PUT = Load('grpc-put', 'Puts of 256 bytes', 'set', (ETCD,), system=OVER_GRPC, filled=WITH_RETENTION)
GRPC_GET = Load('grpc-get', 'Linearizable gets', 'get', (ETCD,), system=OVER_GRPC)
PIPELINED_PUT = pipelined('pipelined-put', 'Pipelined strong puts', 'set', (REDIS,))
EVENTUAL_PUT = pipelined('eventual-put', 'Pipelined eventual puts', 'set', (REDIS,), 'eventual')
EVENTUAL_GET = pipelined('eventual-get', 'Pipelined eventual gets', 'get', (REDIS,), 'eventual')
# The event loop's time for a get: by the number of connections, without and with an I/O thread.
CEILINGS = {connections: [dataclasses.replace(GRPC_GET, name=f'grpc-get-{connections}', peers=(), data=data, with_release=False,
                                              flags=(('--connections', connections),)) for data in ('small', IO_THREAD)]
            for connections in (16, 256)}
SWITCH = Load('switch', 'Mode switch', 'switch', (), consistency='eventual', with_release=False)
SIMULATION = Load('simulation', 'Simulation', 'simulate', (), 'smoke', system=SIMULATOR)
KUBERNETES = [
    as_kubernetes('objects', 'Object writes, 50 a second', 'objects', ('--puts-per-second', 50), ('--revisions', 1)),
    as_kubernetes('resumed-watch', 'Resumed watch', 'catch-up', ('--revisions', 2000), object_writes=2001),
    # By their rate, because a median would leave out the first page, which counts the keys.
    dataclasses.replace(as_kubernetes('list-page', 'Pages of a list', 'list', ('--revisions', 2000), object_writes=2001), by_latency=False),
    dataclasses.replace(GRPC_PUT, title='Puts of 4 KiB', data=LONG_VALUES),
]
# Loads that share clusters are adjacent, so that at most three clusters are up.
PUBLISHED = [
    *KUBERNETES,
    GRPC_PUT, dataclasses.replace(GRPC_PUT, name='grpc-single-put', title="One client's puts", clients=1), GRPC_GET,
    *CEILINGS[16], *CEILINGS[256],
    PIPELINED_PUT, EVENTUAL_PUT, EVENTUAL_GET, SWITCH, *map(converge, (100, 10_000, 100_000)),
    SIMULATION,
    *map(uncached, (GRPC_PUT, GRPC_GET, EVENTUAL_PUT, EVENTUAL_GET, SWITCH, converge(100), converge(10_000))),
]

PUT = Load('put', 'Strong put', 'set', (ETCD, REDIS), filled=WITH_RETENTION)
GET = Load('get', 'Linearizable get', 'get', (ETCD,))
PIPELINED_GET = pipelined('pipelined-get', 'Linearizable get', 'get', ())
STALE_GET = pipelined('stale-get', 'Stale get', 'get', (REDIS,), 'stale')
SUSTAINED_PUT = dataclasses.replace(PIPELINED_PUT, name='sustained-put', title='Sustained strong put', peers=(), sustained=1)
COLD_PUT = dataclasses.replace(large(SUSTAINED_PUT, 1), name='cold-put', title='Strong put after a restart', cold=True)
YCSB_A = Load('ycsb-a', 'YCSB A', 'ycsb-a', (ETCD, REDIS), 'large', distribution='zipfian', sustained=0.125)
YCSB_B = dataclasses.replace(YCSB_A, name='ycsb-b', title='YCSB B', workload='ycsb-b')

# The loads of a group are compared with each other, so they run back to back in each round. Those that are not published run only
# when --loads names them.
GROUPS = [
    *([load] for load in PUBLISHED),
    [dataclasses.replace(PUT, name='single-put', clients=1, sustained=0.05)],
    [dataclasses.replace(GET, name='single-get', clients=1, sustained=0.05)],
    [also(PUT, OVER_GRPC)],
    [also(GET, OVER_GRPC), also(large(GET), OVER_GRPC)],
    [also(large(PUT, 3), OVER_GRPC), spread(large(PUT, 0.125))],
    [YCSB_A, spread(YCSB_A)],
    [YCSB_B, spread(YCSB_B), dataclasses.replace(YCSB_B, name='ycsb-b-uniform', distribution='uniform')],
    [PIPELINED_GET, large(PIPELINED_GET)],
    [STALE_GET, large(STALE_GET)],
    [SUSTAINED_PUT, large(SUSTAINED_PUT, 1), COLD_PUT],
    [large(EVENTUAL_GET)],
    [large(EVENTUAL_PUT, 1.5)],
]
NAMES = list(dict.fromkeys(load.name for group in GROUPS for load in group))
# These are not part of `all`. `tools/dev bench NAME` runs one.
SUITES = {
    'contention': [on_one_key(['multi', 'append', 'getex', 'set-xx'], route, 0.5) for route in ('the leader', 'all nodes')],
    'scripts': [on_one_key(['script'], route, 1 / 3) for route in ('the leader', 'a follower', 'all nodes')],
    'grpc': [over_grpc('put', 'set'), over_grpc('compare-and-put', 'cas'), over_grpc('linearizable get', 'get'),
             over_grpc('watch, a key each, 1,000 puts/s', 'watch', ('--clients', 1000), ('--keys', 1000), ('--puts-per-second', 1000)),
             over_grpc('watch, one key, 10 puts/s', 'watch', ('--clients', 1000), ('--keys', 1), ('--puts-per-second', 10))],
    'commands': [*(beside_redis(workload, HUGE_VALUES, 1) for workload in ('keys', 'scan', 'randomkey')),
                 *(beside_redis(workload, HUGE_VALUES) for workload in ('get', 'expire')), beside_redis('flushdb', HUGE_VALUES, 1),
                 *map(beside_redis, ('getex', 'script')), one_by_one('ranges', sustained=0.25), one_by_one('keep-alive'),
                 one_by_one('hash'),
                 natively('get'), natively('set'), one_by_one('delete-all')],
    'costs': [cost('absence', 'MB that a member receives after two minutes away; MB written meanwhile'),
              cost('overwritten', 'Resident MiB after overwriting 5 MB 80 times; 20 times'),
              cost('small-cache', 'CPU µs of an uncached get if the indexes outgrow the cache; if they fit'),
              cost('idle-namespaces', 'Percent of a core that three idle nodes use with 300 strong namespaces; with none'),
              *(cost(workload, f'Loop µs of an etcd {name}, 256 connections{" with TLS" if tls else ""}; with an I/O thread', tls=tls)
                for workload, name in (('get', 'get'), ('set', 'put')) for tls in (False, True))],
    'history': [on_history(data) for data in ('small', LONG_VALUES, MANY_HISTORIES)],
}


def select(wanted: str) -> list[list[Load]]:
    """The groups, reduced to a comma-separated list of `all`, `published`, `kubernetes`, NAME and NAME:SET."""
    def matches(load: Load) -> set[str]:
        lists = [name for name, loads in (('published', PUBLISHED), ('kubernetes', KUBERNETES)) if load in loads]
        return {'all', *lists, load.name, f'{load.name}:{load.data}'}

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
