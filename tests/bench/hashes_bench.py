#!/usr/bin/env python3
"""Measures the processor time of HGET, HSET and a contended HINCRBY, beside GET and SET, and beside Redis or Valkey."""
import contextlib
import dataclasses
import statistics
import subprocess
import time
from typing import Any

import clusters
from local_cluster import Client

KEYS = 200
FIELD_VALUE = 'v' * 20
RANDOM_KEY = ':__rand_int__'  # redis-benchmark puts 12 digits there
CLIENTS = 48
MAX_READ_RATIO = 2  # of a small hash, to GET


@dataclasses.dataclass(frozen=True)
class Load:
    name: str
    fields: int  # 0: a string as large as the small hash
    command: tuple[str, ...]
    commands: int  # of one round
    is_contended: bool = False  # one key, and in Quorate through all nodes


def field_name(number: int) -> str:
    return f'field:{number:04}'


def all_loads() -> list[Load]:
    loads = [Load('GET', 0, ('GET', 'string' + RANDOM_KEY), 48_000),
             Load('SET', 0, ('SET', 'string' + RANDOM_KEY, FIELD_VALUE * 16), 12_000)]
    for fields, reads, writes in (10, 48_000, 12_000), (1000, 12_000, 2400):
        key, field = f'hash{fields}{RANDOM_KEY}', field_name(fields // 2)
        loads += [Load('HGET', fields, ('HGET', key, field), reads),
                  Load('HGETALL', fields, ('HGETALL', key), reads if fields == 10 else writes),
                  Load('HSET', fields, ('HSET', key, field, FIELD_VALUE), writes),
                  Load('HINCRBY of one key', fields, ('HINCRBY', f'counters{fields}', field, '1'), writes, True)]
    return loads


def preload(port: int) -> None:
    with Client(port) as client:
        for number in range(KEYS):
            client.retry('SET', f'string:{number:012}', FIELD_VALUE * 16)
        for fields in 10, 1000:
            names = [field_name(number) for number in range(fields)]
            client.retry('HSET', f'counters{fields}', *(word for name in names for word in (name, 10 ** 18)))
            for number in range(KEYS):
                client.retry('HSET', f'hash{fields}:{number:012}', *(word for name in names for word in (name, FIELD_VALUE)))


def cpu_ns(process: int) -> int:
    """From the process's own clock, because /proc counts in ticks of 10 ms."""
    return time.clock_gettime_ns((~process << 3) | 2)  # as clock_getcpuclockid(3)


def measure(cluster: Any, ports: list[int], load: Load) -> float:
    """Microseconds per command, of all three servers. redis-benchmark fails at the first error."""
    before = sum(map(cpu_ns, cluster.processes))
    words = ['redis-benchmark', '-q', '-c', CLIENTS // len(ports), '-n', load.commands // len(ports), '-r', KEYS]
    with contextlib.ExitStack() as stack:
        generators = [stack.enter_context(subprocess.Popen([*map(str, [*words, '-p', port]), *load.command], stdout=subprocess.DEVNULL))
                      for port in ports]
    if any(generator.returncode for generator in generators):
        raise SystemExit(f'{load.name} failed on {cluster.version()}')
    return (sum(map(cpu_ns, cluster.processes)) - before) / 1e3 / load.commands


def measure_all(cluster: Any, given: Any) -> dict[Load, float]:
    """The median of the rounds. Only Quorate takes writes on every node."""
    is_quorate = isinstance(cluster, clusters.Quorate)
    preload(given.port)
    rounds: dict[Load, list[float]] = {load: [] for load in all_loads()}
    for number in range(given.rounds):
        clusters.progress(f'{cluster.version()}: round {number + 1} of {given.rounds}')
        for load, results in rounds.items():
            nodes = [0] if not is_quorate else [0, 1, 2] if load.is_contended else [cluster.leader()]
            results.append(measure(cluster, [given.port + node for node in nodes], load))
    return {load: statistics.median(results) for load, results in rounds.items()}


def main() -> None:
    given = clusters.options(__doc__, paths={'redis': 'Redis or Valkey server to compare with (default: redis-server on PATH)'}, rounds=5)
    with clusters.Quorate(given) as quorate:
        own = measure_all(quorate, given)
    with clusters.Redis(given) as redis:
        other = measure_all(redis, given)
    get, put, *_ = own.values()
    rows = []
    for load, cost in own.items():
        is_read = 'GET' in load.name
        ratio = cost / (get if is_read else put)
        target = ('met' if ratio <= MAX_READ_RATIO else 'MISSED') if is_read and load.fields == 10 else ''
        rows.append([load.name, load.fields or '', f'{cost:.0f}', f'{other[load]:.0f}', f'{ratio:.1f}', target])
    heads = ['command', 'fields', 'Quorate µs', f'{redis.version()} µs', "relative to Quorate's GET or SET", f'≤ {MAX_READ_RATIO}']
    clusters.table(heads, rows)


if __name__ == '__main__':
    main()
