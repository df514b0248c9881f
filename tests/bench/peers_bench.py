#!/usr/bin/env python3
"""Compares three-node clusters of Quorate, etcd and Redis, and measures mode switches, convergence and the simulator."""
import argparse
import contextlib
import copy
import dataclasses
import datetime
import os
import pathlib
import platform
import re
import signal
import sys
import time
from typing import Any

import clusters
import modes_measure
import peers_costs
import peers_loads
import peers_measure
import peers_report
import seeds_bench
from peers_loads import ETCD, OVER_GRPC, QUORATE, REDIS, RELEASED, RELEASED_OVER_GRPC, SIMULATOR, UNCACHED, Load
from peers_results import Results

KINDS = {QUORATE: clusters.Quorate, RELEASED: clusters.ReleasedQuorate, OVER_GRPC: clusters.GrpcQuorate,
         RELEASED_OVER_GRPC: clusters.ReleasedGrpcQuorate, ETCD: clusters.Etcd, REDIS: clusters.Redis}
SHAPES = {'small': clusters.Shape(), 'large': clusters.Shape(scales_memory=True),
          UNCACHED: clusters.Shape(scale=0.1, scales_memory=True),
          peers_loads.IO_THREAD: clusters.Shape(io_threads=1),
          peers_loads.LONG_VALUES: clusters.Shape(value_bytes=4096, scales_memory=True),
          peers_loads.HUGE_VALUES: clusters.Shape(value_bytes=16384),
          peers_loads.MANY_HISTORIES: clusters.Shape(value_bytes=4096, histories=4, scales_memory=True)}
LARGE_KEYS = 3_000_000
DEFAULTS = {'loads': 'published', 'systems': 'all', 'scale': 1.0, 'keys': 0, 'small_keys': clusters.KEYS, 'rounds': 3, 'seconds': 8,
            'sustained_seconds': 40, 'spread': 0, 'peers': 1, 'clients': 0, 'connections': 16}
HELPS = {'loads': f'comma-separated: published, kubernetes, all, or of {", ".join(peers_loads.NAMES)}, each optionally with '
                  f':small, :4KiB, :uncached or :large; or one of the suites {", ".join(peers_loads.SUITES)}',
         'systems': f'comma-separated; choose from {", ".join(peers_loads.SYSTEM_NAMES)}',
         'scale': "shrinks the large and uncached sets, Quorate's memory except for the small set, every retention and the simulation",
         'clients': 'above 0: the number of clients of every load, except watchers', 'connections': 'of the gRPC client',
         'keys': f'above 0: keys of the large set, instead of {LARGE_KEYS} times the scale',
         'small_keys': 'keys of the small set', 'rounds': 'rounds of a short load',
         'seconds': 'duration of a round; half of it if the load only reads',
         'sustained_seconds': 'duration of the sustained puts; the other long loads scale with it',
         'spread': '1: spread the clients of every load over all nodes, except those of Redis',
         'peers': '0: leave out etcd, Redis and the other set-ups of Quorate',
         'update': '1: keep the results in --out; repeat the loads that --loads names, by default those that failed or are missing',
         'publish': '1: update the tables of the README and the performance pages, the plot and the JSON file'}
PATHS = {'released-node': 'also measure this quorate-node, and compare the current one with it',
         'etcd': 'etcd server to compare with (default: the one on PATH)',
         'redis': 'Redis or Valkey server to compare with (default: redis-server on PATH)',
         'out': 'file for the results as JSON (default: peers.json or SUITE.json in the build directory)'}


def hardware() -> str:
    model = re.search(r'^model name\s*: (.*)', pathlib.Path('/proc/cpuinfo').read_text(encoding='utf-8'), re.MULTILINE)
    memory_gib = os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') / 2**30
    return f'{len(os.sched_getaffinity(0))} cores ({model[1] if model else platform.machine()}), {memory_gib:.0f} GiB of memory'


def compiler_of(program: pathlib.Path) -> str:
    """From the program itself, which need not come from the build directory. Libraries that Debian has built add older ones."""
    versions = re.findall(r'GCC: .* (\d+)(\.\S+)$', clusters.run('readelf', '--string-dump=.comment', program), re.MULTILINE)
    return 'GCC ' + ''.join(max(versions, key=lambda version: int(version[0]))) if versions else 'unknown'


def keys_of(given: argparse.Namespace, data: str) -> int:
    if data in ('large', UNCACHED):
        return max(1, round((given.keys or LARGE_KEYS * given.scale) * SHAPES[data].scale))
    return int(given.small_keys)


def describe(given: argparse.Namespace) -> dict[str, Any]:
    """What a reader needs to judge and repeat the run."""
    file_system = clusters.run('findmnt', '--noheadings', '--output', 'FSTYPE', '--target', given.dir).split()[-1]
    commit = clusters.run('git', '-C', clusters.ROOT, 'rev-parse', '--short', 'HEAD', may_fail=True).strip()
    return {'date': datetime.date.today().isoformat(), 'commit': None if given.node else commit,
            'hardware': f'{hardware()}, {file_system}, Linux {platform.release().split("-")[0]}',
            'settings': {name: getattr(given, name) for name in DEFAULTS}, 'keys': {data: keys_of(given, data) for data in SHAPES},
            'changed_settings': [name for name, default in DEFAULTS.items() if getattr(given, name) != default],
            'minutes': 0, 'versions': {}, 'loads': [], 'runs': []}


def initial_results(given: argparse.Namespace, out: pathlib.Path) -> Results:
    if not (given.update and out.exists()):
        return Results(describe(given))
    results = Results.read(out)
    for name, value in results.record['settings'].items():
        if name not in ('loads', 'systems') and getattr(given, name) != value:
            sys.exit(f'--update: the results in {out} need --{name.replace("_", "-")} {value}')
    return results


def simulate(given: argparse.Namespace, load: Load, number: int) -> dict[str, Any]:
    """A round runs one seed of each scenario."""
    suite, total = clusters.ROOT / 'scenarios' / load.data, seeds_bench.Total()
    runs = max(1, round(len(list(suite.glob('*.json'))) * given.scale))
    seeds_bench.run_batch(str(given.build / 'sim/quorate-sim'), suite, range((number - 1) * runs + 1, number * runs + 1), total)
    return {'runs_per_cpu_second': round(total.runs / total.cpu_s, 2), 'events_per_cpu_second': round(total.events / total.cpu_s),
            'runs': total.runs}


class Comparison(contextlib.ExitStack):
    """Has one cluster per system and data set. Each is up from the first group of loads that needs it to the last."""

    def __init__(self, given: argparse.Namespace, out: pathlib.Path) -> None:
        super().__init__()
        self.given = given
        self.out = out
        self.chosen = peers_loads.select_systems(given.systems)
        self.results = initial_results(given, out)
        self.begun = time.monotonic() - self.results.record['minutes'] * 60
        self.up: dict[tuple[str, str], clusters.Cluster] = {}

    def progress(self, text: str) -> None:
        minutes, seconds = divmod(round(time.monotonic() - self.begun), 60)
        clusters.progress(f'{minutes:2}:{seconds:02} {text}')

    def systems(self, load: Load) -> list[str]:
        found = []
        for system in [load.system, *([*load.variants, *load.peers] if self.given.peers else [])]:
            if system in self.chosen:
                has_release = self.given.released_node and load.with_release and system in peers_loads.RELEASE_OF
                found += [system, peers_loads.RELEASE_OF[system]] if has_release else [system]
        return found

    def needs(self, groups: list[list[Load]]) -> list[tuple[str, str]]:
        return list(dict.fromkeys((system, load.data) for group in groups for load in group for system in self.systems(load)))

    def start(self, system: str, data: str) -> None:
        own = copy.copy(self.given)
        while any(cluster.given.port == own.port for cluster in self.up.values()):
            own.port += 5  # a cluster's other ports are multiples of 100 ahead
        keys = keys_of(self.given, data)
        self.progress(f'{system}: preloading {keys} keys')
        shape = dataclasses.replace(SHAPES[data], scale=SHAPES[data].scale * self.given.scale)
        cluster = self.up[system, data] = self.enter_context(KINDS[system](own, keys, shape))
        peers_measure.checked(cluster.preload(), 'the preload')
        if system == ETCD or data == 'large':
            peers_measure.settle([cluster])
            cluster.restart()
        self.results.record['versions'][system] = cluster.version()

    def stop(self, system: str, data: str) -> None:
        if cluster := self.up.pop((system, data), None):
            for process in cluster.processes:  # quicker than a shutdown, and it works on a cluster that hangs
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, signal.SIGKILL)
            cluster.close()

    def duration(self, load: Load) -> int:
        if load.sustained:
            return max(1, round(load.sustained * self.given.sustained_seconds))
        return max(1, self.given.seconds // (2 if load.workload in peers_measure.READING_WORKLOADS else 1))

    def rounds(self, load: Load) -> int:
        return 1 if load.sustained else int(self.given.rounds)

    def is_done(self, load: Load) -> bool:
        return all(len(self.results.passed((load.name, load.data, system))) == self.rounds(load) for system in self.systems(load))

    def measure(self, load: Load, system: str, number: int) -> dict[str, Any]:
        if system == SIMULATOR:
            return simulate(self.given, load, number)
        if load.data == peers_loads.OWN_DATA:
            return peers_costs.measure(self.given, load)
        if is_new := (system, load.data) not in self.up:
            self.start(system, load.data)
        cluster = self.up[system, load.data]
        if self.given.spread and system != REDIS:
            load = dataclasses.replace(load, spread=True)
        cluster.prepare(load)
        if is_new or number == 1:
            peers_measure.prepare(cluster, load, system)
        peers_measure.settle(list(self.up.values()))
        if load.workload == 'switch':
            return modes_measure.switch(cluster)
        if load.workload == 'converge':
            return modes_measure.converge(cluster, load.partitioned_puts)
        return peers_measure.measure(cluster, [other for other in self.up.values() if other is not cluster], load, self.duration(load))

    def run_load(self, load: Load, system: str, number: int) -> bool:
        """Returns whether the cluster still works. The results are saved, so that an interrupted run leaves them."""
        try:
            run, works = self.measure(load, system, number), True
        except (Exception, SystemExit) as error:
            if isinstance(error, SystemExit) and not isinstance(error.code, str):
                raise  # a signal
            run, works = {'failure': f'{type(error).__name__}: {error}'}, False
            self.stop(system, load.data)
        outcome = f'FAILED: {run["failure"]}' if 'failure' in run else ', '.join(f'{name} {run[name]}' for name in list(run)[:3])
        self.progress(f'{load.name}:{load.data}, round {number}, {system}: {outcome}')
        self.results.record['runs'].append({'load': load.name, 'data': load.data, 'system': system, 'round': number, **run})
        self.results.record['minutes'] = round((time.monotonic() - self.begun) / 60, 1)
        self.results.save(self.out)
        return works

    def run_group(self, group: list[Load]) -> None:
        """A system whose cluster breaks skips the load's other rounds, and gets a new cluster for the next load."""
        order = [(load, system) for load in group for system in self.systems(load)]
        for load, system in order:
            self.results.forget((load.name, load.data, system))
        for number in range(1, self.given.rounds + 1):
            for load, system in list(order):
                if number <= self.rounds(load) and not self.run_load(load, system, number):
                    order.remove((load, system))
            order.reverse()  # no system always runs first

    def run(self, groups: list[list[Load]]) -> None:
        self.results.add_loads([{**dataclasses.asdict(load), 'seconds': self.duration(load)}
                                for group in groups for load in group if self.systems(load)])
        if self.given.loads == DEFAULTS['loads']:
            groups = [group for group in groups if not all(map(self.is_done, group))]
        for position, group in enumerate(groups, 1):
            self.run_group(group)
            for unneeded in self.up.keys() - self.needs(groups[position:]):
                self.stop(*unneeded)


def main() -> None:
    given = clusters.options(__doc__, PATHS, HELPS, **DEFAULTS, update=0, publish=0)
    if min(given.small_keys, given.rounds, given.seconds, given.sustained_seconds) < 1 or given.keys < 0:
        sys.exit('the numbers of keys, rounds and seconds must be at least 1')
    if not 0.01 <= given.scale <= 1:
        sys.exit('--scale must be between 0.01 and 1')
    suite = peers_loads.SUITES.get(given.loads)
    groups = [[dataclasses.replace(load, clients=given.clients or load.clients) for load in group]
              for group in suite or peers_loads.select(given.loads)]
    out = given.out or given.build / f'{given.loads if suite else "peers"}.json'
    with Comparison(given, out) as comparison:
        if not comparison.needs(groups):
            sys.exit('none of these systems runs any of these loads')
        comparison.results.record['compiler'] = compiler_of(given.node or given.build / 'node/quorate-node')
        clusters.progress(f'the results are saved in {out}')
        comparison.run(groups)
    peers_report.report(comparison.results, publish=bool(given.publish))


if __name__ == '__main__':
    main()
