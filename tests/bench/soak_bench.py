#!/usr/bin/env python3
"""Runs three nodes under a mixed load of --rate writes a second, with a mode switch and a restart every minute. Exits with 1 if an
acknowledged write is lost, or if memory or disk use exceeds its bound or still grows in the last third of the run."""
import collections
import itertools
import json
import os
import pathlib
import shutil
import sys
import tempfile
import threading
import time
from contextlib import suppress

import clusters  # first: it adds tests/node to the module path
from admin_api import move_leader, wait_until_ready
from local_cluster import Cluster
from soak_load import Violation, Writer

MIB = 1 << 20
SEGMENT_MB = 16
NAMESPACES = {'strong': 'strong', 'eventual': 'eventual', 'switching': 'strong'}  # with their first mode
WRITERS_PER_NAMESPACE = 2
DOWNTIME_S = 10
MEASURES = ('RSS', 'log', 'state store')
# Use has levelled off if its p95 in the last third exceeds that in the middle third by no more than this. The maximum would
# depend on whether a sample happens to fall into a compaction.
GROWTH, GROWTH_MB = 1.15, SEGMENT_MB

Check = tuple[str, str, bool]  # what is required, what was measured, and whether it passed


def disk_mb(directory: pathlib.Path) -> int:
    blocks = 0
    for path in directory.rglob('*'):
        with suppress(FileNotFoundError):
            blocks += path.stat().st_blocks
    return blocks * 512 // MIB


def rss_mb(cluster: Cluster, node: int) -> int:
    with suppress(LookupError, OSError):  # the node is down
        return int(clusters.figure_of(cluster.processes[node].pid, 'status', 'VmRSS')) // 1024
    return 0


def p95(values: list[int]) -> int:
    return sorted(values)[len(values) * 95 // 100]


class Monitor(threading.Thread):
    """Samples every node once a second, and prints the peaks of each interval."""

    def __init__(self, cluster: Cluster, writers: list[Writer], interval: int, stop: threading.Event) -> None:
        super().__init__(daemon=True)
        self.cluster = cluster
        self.writers = writers
        self.interval = interval
        self.stop = stop
        self.samples: dict[str, list[list[int]]] = {measure: [] for measure in MEASURES}  # MiB, by time and node
        self.data_mb = 0  # the peak size of all live values

    def run(self) -> None:
        clusters.table(['minute', 'writes', 'MiB written', 'errors', *(f'{measure} MiB' for measure in MEASURES)], [])
        begun, nodes = time.monotonic(), self.cluster.ids
        for second in itertools.count(1):
            self.samples['RSS'].append([rss_mb(self.cluster, node) for node in nodes])
            for measure, name in (('log', 'log'), ('state store', 'map')):
                self.samples[measure].append([disk_mb(self.cluster.data(node) / name) for node in nodes])
            self.data_mb = max(self.data_mb, sum(writer.live_bytes() for writer in self.writers) // MIB)
            stopped = self.stop.wait(begun + second - time.monotonic())
            if second % self.interval == 0:
                self.print_row(second)
            if stopped:
                return

    def print_row(self, second: int) -> None:
        peaks = (' / '.join(str(max(node)) for node in zip(*self.samples[measure][-self.interval:])) for measure in MEASURES)
        totals = (sum(writer.writes for writer in self.writers), sum(writer.written_bytes for writer in self.writers) // MIB,
                  sum(writer.errors.total() for writer in self.writers))
        print(f'| {second / 60:.1f} |', ' | '.join([*map(str, totals), *peaks]), '|', flush=True)

    def checks(self, settings: dict[str, int]) -> list[Check]:
        buffers = 4 * settings['map_buffer_mb']
        bounds = {'RSS': settings['cache_mb'] + buffers + settings['client_memory_mb'] + settings['log_cache_mb'],
                  'log': settings['log_budget_mb'] * 5 // 4 + 2 * SEGMENT_MB,
                  'state store': 3 * self.data_mb + buffers}  # RocksDB merges flushed buffers once there are four
        series = {measure: [max(sample) for sample in self.samples[measure]] for measure in MEASURES}
        checks = [(f'{measure} at most {bound} MiB', f'{max(series[measure])} MiB', max(series[measure]) <= bound)
                  for measure, bound in bounds.items()]
        series['RSS of node 1'] = [sample[0] for sample in self.samples['RSS']]
        for name, values in series.items():
            third = max(1, len(values) // 3)
            middle, last = p95(values[-2 * third:][:third]), p95(values[-third:])
            checks.append((f'{name} levels off', f'p95 {middle}, then {last} MiB', last <= middle * GROWTH + GROWTH_MB))
        return checks


def restart(cluster: Cluster, program: pathlib.Path, number: int, stop: threading.Event) -> None:
    """Nodes 2 and 3 take turns, each with both signals and as the leader of each namespace. Node 1 keeps running, so a leak shows."""
    node = 2 + number % 2
    move_leader(cluster, list(NAMESPACES)[number % len(NAMESPACES)], node)
    if number % 4 in (0, 3):
        cluster.kill(node)
    else:
        cluster.stop(node)
    stop.wait(DOWNTIME_S)
    cluster.start(program, node)
    wait_until_ready(cluster, *cluster.ids)


def disturb(cluster: Cluster, program: pathlib.Path, seconds: float, stop: threading.Event, done: collections.Counter[str]) -> None:
    """A switch needs every member, so it takes turns with the restarts."""
    begun = time.monotonic()

    def reaches(second: float) -> bool:
        stopped = stop.wait(begun + min(second, seconds) - time.monotonic())
        for node in cluster.ids:
            if (code := cluster.processes[node].poll()) is not None:
                raise Violation(f'node {node} has exited with code {code}: {cluster.events(node)[-1]}')
        return not stopped and second < seconds

    for minute in itertools.count():
        if not reaches(60 * minute + 10):
            return
        with cluster.client(1) as client:
            client.switch('switching', ('eventual', 'strong')[minute % 2])
        done['switches'] += 1
        if not reaches(60 * minute + 30):
            return
        restart(cluster, program, minute, stop)
        done['restarts'] += 1


def soak(cluster: Cluster, program: pathlib.Path, seconds: float, rate: int) -> tuple[list[Check], list[Exception]]:
    cluster.create(program)
    # Older programs (--node) lack the two budgets, and are held to their defaults.
    settings = {'log_budget_mb': 512, 'log_cache_mb': 64, **json.loads(cluster.run(program, 'config', *cluster.arguments(1)).stdout)}
    with cluster.client(1) as client:
        for name, mode in NAMESPACES.items():
            client.retry('NS.CREATE', name, mode)
    for node, name in itertools.product(cluster.ids, NAMESPACES):
        with cluster.client(node, name) as client:
            client.retry('DBSIZE')

    stop = threading.Event()
    writers = [Writer(cluster, name, number, rate / len(NAMESPACES) / WRITERS_PER_NAMESPACE, stop)
               for name in NAMESPACES for number in range(WRITERS_PER_NAMESPACE)]
    monitor = Monitor(cluster, writers, 60 if seconds >= 600 else 10, stop)
    threads = [monitor, *writers]
    done: collections.Counter[str] = collections.Counter()
    failures: list[Exception] = []
    for thread in threads:
        thread.start()
    try:
        disturb(cluster, program, seconds, stop, done)
    except (Violation, AssertionError, OSError) as error:
        failures.append(error)
    stop.set()
    for thread in threads:
        thread.join()
    failures += [writer.failure for writer in writers if writer.failure]
    try:
        for writer in [] if failures else writers:
            writer.verify_replicas()
    except (Violation, AssertionError, OSError) as error:
        failures.append(error)
    failures += [Violation(f'node {node} logged {event}') for node in cluster.ids for event in cluster.events(node)
                 if event['event'] in ('namespace.diverged', 'namespace.mismatch', 'namespace.state_lost')]

    errors = sum((writer.errors for writer in writers), collections.Counter[str]())
    written_mb = sum(writer.written_bytes for writer in writers) // MIB
    print(f'\n{done["switches"]} switches, {done["restarts"]} restarts, {written_mb} MiB written, at most {monitor.data_mb} MiB of data; '
          f'error replies: {dict(errors) or "none"}')
    if written_mb < 3 * settings['log_budget_mb']:
        print('This is less than three times log_budget_mb, which may be too little for memory and disk use to level off.')
    share = min(writer.writes / (writer.rate * seconds) for writer in writers)
    return [('no write lost, no node failed', f'{sum(writer.writes for writer in writers)} writes', not failures),
            ('every client reaches half its rate', f'{share:.0%}', share >= 0.5), *monitor.checks(settings)], failures


def main() -> int:
    given = clusters.options(__doc__, minutes=30.0, rate=100)
    if not (given.minutes > 0 and given.rate > 0):
        sys.exit('--minutes and --rate must be positive')
    directory = tempfile.mkdtemp(prefix='quorate-soak-', dir=given.dir)
    begun = time.monotonic()
    failures: list[Exception] = []
    try:
        with Cluster(directory, given.port) as cluster:
            del cluster.settings['disk_reserve_mb']  # all defaults
            checks, failures = soak(cluster, (given.node or given.build / 'node/quorate-node').resolve(), given.minutes * 60, given.rate)
    finally:
        if not failures:
            shutil.rmtree(directory)
    print(f'The nodes and clients used {sum(os.times()[:4]) / (time.monotonic() - begun):.0%} of one core.')
    clusters.table(['check', 'measured', 'result'], [(name, measured, 'ok' if passed else 'FAILED') for name, measured, passed in checks])
    if failures:
        print('', *(f'{type(failure).__name__}: {failure}' for failure in failures), f'Data and logs are kept in {directory}.', sep='\n')
    passed = all(passed for _, _, passed in checks)
    print('\nsoak:', 'passed' if passed else 'FAILED')
    return 0 if passed else 1


if __name__ == '__main__':
    sys.exit(main())
