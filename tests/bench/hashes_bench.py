#!/usr/bin/env python3
"""Measures the processor time of HGET, HSET, a contended HINCRBY and pipelines, beside GET and SET, and beside Redis or Valkey."""
import contextlib
import dataclasses
import statistics
import subprocess
import time
from typing import Any

import clusters
from common import request
from local_cluster import Client, Error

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


def pipelines(key: str) -> dict[str, list[tuple[Any, ...]]]:
    return {
        '300 pairs of `HSET` and `EXPIRE`, and `WAIT 1`': [
            *(words for number in range(300)
              for words in [('HSET', f'{key}:{number}', 'data', FIELD_VALUE), ('EXPIRE', f'{key}:{number}', 600)]), ('WAIT', 1, 0)],
        '`MULTI` with 10,000 `HSET`s of one key': [
            ('MULTI',), *(('HSET', f'{key}:hash', field_name(number), FIELD_VALUE) for number in range(10_000)), ('EXEC',)],
        '10,000 `SADD`s of one key': [('SADD', f'{key}:set', field_name(number)) for number in range(10_000)],
        '10,000 `APPEND`s of one key': [('APPEND', f'{key}:string', FIELD_VALUE)] * 10_000}


def measure_pipelines(cluster: Any, given: Any) -> dict[str, tuple[float, float]]:
    """Medians in milliseconds: the processor time of all three servers, and the time until the last reply."""
    rounds: dict[str, list[tuple[float, float]]] = {name: [] for name in pipelines('')}
    with Client(given.port + (cluster.leader() if isinstance(cluster, clusters.Quorate) else 0)) as client:
        for number in range(3 * given.rounds):
            for name, commands in pipelines(f'pipeline{number}').items():
                requests = b''.join(request(*words) for words in commands)
                cpu_before, start = sum(map(cpu_ns, cluster.processes)), time.monotonic()
                client.socket.sendall(requests)
                if any([isinstance(client.read(), Error) for _ in commands]):
                    raise SystemExit(f'{name} failed on {cluster.version()}')
                seconds = time.monotonic() - start
                client('WAIT', 2, 0)
                rounds[name].append(((sum(map(cpu_ns, cluster.processes)) - cpu_before) / 1e6, seconds * 1e3))
    return {name: (statistics.median(cpu for cpu, _ in results), statistics.median(wall for _, wall in results))
            for name, results in rounds.items()}


def main() -> None:
    given = clusters.options(__doc__, paths={'redis': 'Redis or Valkey server to compare with (default: redis-server on PATH)'}, rounds=5)
    with clusters.Quorate(given) as quorate:
        own_pipelines, own = measure_pipelines(quorate, given), measure_all(quorate, given)
    with clusters.Redis(given) as redis:
        other_pipelines, other = measure_pipelines(redis, given), measure_all(redis, given)
    get, put, *_ = own.values()
    rows = []
    for load, cost in own.items():
        is_read = 'GET' in load.name
        ratio = cost / (get if is_read else put)
        target = ('met' if ratio <= MAX_READ_RATIO else 'MISSED') if is_read and load.fields == 10 else ''
        rows.append([load.name, load.fields or '', f'{cost:.0f}', f'{other[load]:.0f}', f'{ratio:.1f}', target])
    heads = ['command', 'fields', 'Quorate µs', f'{redis.version()} µs', "relative to Quorate's GET or SET", f'≤ {MAX_READ_RATIO}']
    clusters.table(heads, rows)
    clusters.table(['pipeline', 'Quorate processor ms', 'elapsed ms', f'{redis.version()} processor ms', 'elapsed ms'],
                   [[name, *(f'{ms:.1f}' for ms in (*times, *other_pipelines[name]))] for name, times in own_pipelines.items()])


if __name__ == '__main__':
    main()
