#!/usr/bin/env python3
"""Compares three-node clusters of Quorate, etcd and Redis under the same loads, on a small and a large preloaded data set."""
import argparse
import contextlib
import copy
import dataclasses
import datetime
import http.client
import os
import pathlib
import platform
import re
import sys
import time
from typing import Any

import clusters
import peers_loads
import peers_measure
import peers_report
from peers_loads import ETCD, LARGE_CACHE, OVER_GRPC, QUORATE, REDIS, RELEASED, RELEASED_OVER_GRPC, Load
from peers_results import Results

KINDS = {QUORATE: clusters.Quorate, RELEASED: clusters.ReleasedQuorate, OVER_GRPC: clusters.GrpcQuorate,
         RELEASED_OVER_GRPC: clusters.ReleasedGrpcQuorate, LARGE_CACHE: clusters.LargeCacheQuorate, ETCD: clusters.Etcd,
         REDIS: clusters.Redis}
SHAPES = {peers_loads.LONG_VALUES: clusters.Shape(value_bytes=4096),
          peers_loads.MANY_HISTORIES: clusters.Shape(value_bytes=4096, histories=4)}
# What starting or querying a cluster can raise. A failed request of a load is in its result instead.
CLUSTER_ERRORS = (AssertionError, OSError, SystemExit, http.client.HTTPException)
LARGE_KEYS = 3_000_000
DEFAULTS = {'loads': 'all', 'systems': 'all', 'scale': 1.0, 'keys': 0, 'small_keys': clusters.KEYS, 'rounds': 3, 'seconds': 2,
            'sustained_seconds': 40, 'spread': 0, 'peers': 1, 'clients': 0, 'connections': 16}
HELPS = {'loads': f'comma-separated, each optionally with :small or :large; choose from {", ".join(peers_loads.NAMES)}; '
                  f'or one of the suites {", ".join(peers_loads.SUITES)}',
         'systems': f'comma-separated; choose from {", ".join(peers_loads.SYSTEM_NAMES)}',
         'scale': "shrinks the large set, Quorate's cache, write buffer and log for that set, and the retention of every history",
         'clients': 'above 0: the number of clients of every load, except watchers', 'connections': 'of the gRPC client',
         'keys': f'above 0: keys of the large set, instead of {LARGE_KEYS} times the scale',
         'small_keys': 'keys of the small set', 'rounds': 'rounds of a short load',
         'seconds': 'duration of a round', 'sustained_seconds': 'duration of the sustained puts; the other long loads scale with it',
         'spread': '1: spread the clients of every load over all nodes, except those of Redis',
         'peers': '0: leave out etcd, Redis and the other set-ups of Quorate',
         'publish': f'1: update {peers_report.PAGE.relative_to(clusters.ROOT)}, its plot and its JSON file'}
PATHS = {'released-node': 'also measure this quorate-node, and compare the current one with it',
         'etcd': 'etcd server to compare with (default: the one on PATH)',
         'out': 'file for the results as JSON (default: peers.json or SUITE.json in the build directory)'}


def hardware() -> str:
    model = re.search(r'^model name\s*: (.*)', pathlib.Path('/proc/cpuinfo').read_text(encoding='utf-8'), re.MULTILINE)
    memory_gib = os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') / 2**30
    return f'{len(os.sched_getaffinity(0))} cores ({model[1] if model else platform.machine()}), {memory_gib:.0f} GiB of memory'


def keys_of(given: argparse.Namespace, data: str) -> int:
    return int(given.keys or max(1, round(LARGE_KEYS * given.scale)) if data == 'large' else given.small_keys)


def describe(given: argparse.Namespace) -> dict[str, Any]:
    """What a reader needs to judge and repeat the run."""
    file_system = clusters.run('findmnt', '--noheadings', '--output', 'FSTYPE', '--target', given.dir).split()[-1]
    commit = clusters.run('git', '-C', clusters.ROOT, 'rev-parse', '--short', 'HEAD', may_fail=True).strip()
    return {'date': datetime.date.today().isoformat(), 'commit': None if given.node else commit,
            'hardware': f'{hardware()}, {file_system}, Linux {platform.release().split("-")[0]}',
            'settings': {name: getattr(given, name) for name in DEFAULTS} | {'keys': keys_of(given, 'large')},
            'changed_settings': [name for name, default in DEFAULTS.items() if getattr(given, name) != default],
            'value_bytes': clusters.VALUE_BYTES, 'random_percent': clusters.RANDOM_PERCENT,
            'minutes': 0, 'versions': {}, 'preloads': [], 'loads': [], 'runs': []}


class Comparison(contextlib.ExitStack):
    """Has one cluster per system and data set. Each is up from the first group of loads that needs it to the last."""

    def __init__(self, given: argparse.Namespace, out: pathlib.Path) -> None:
        super().__init__()
        self.given = given
        self.out = out
        self.chosen = peers_loads.select_systems(given.systems)
        self.record = describe(given)
        self.begun = time.monotonic()
        self.up: dict[tuple[str, str], clusters.Cluster] = {}
        self.steady: set[tuple[str, str]] = set()  # those whose history is at its retention
        self.warmed_for: dict[str, str] = {}  # the workload, by system with the large set

    def systems(self, load: Load) -> list[str]:
        found = []
        for system in [load.system, *([*load.variants, *load.peers] if self.given.peers else [])]:
            if system in self.chosen:
                has_release = self.given.released_node and system in peers_loads.RELEASE_OF
                found += [system, peers_loads.RELEASE_OF[system]] if has_release else [system]
        return found

    def needs(self, groups: list[list[Load]]) -> list[tuple[str, str]]:
        return list(dict.fromkeys((system, load.data) for group in groups for load in group for system in self.systems(load)))

    def start(self, system: str, data: str) -> None:
        own = copy.copy(self.given)
        while any(cluster.given.port == own.port for cluster in self.up.values()):
            own.port += 5  # a cluster's other ports are multiples of 100 ahead
        keys = keys_of(self.given, data)
        clusters.progress(f'{system}: preloading {keys} keys')
        shape = dataclasses.replace(SHAPES.get(data, clusters.Shape()), scale=self.given.scale, scales_memory=data != 'small')
        cluster = self.up[system, data] = self.enter_context(KINDS[system](own, keys, shape))
        seconds = peers_measure.preload(cluster, system)
        clusters.progress(f'{system}: preloaded {keys / seconds:.0f} keys/s')
        self.record['versions'][system] = cluster.version()
        self.record['preloads'].append({'system': system, 'data': data, 'seconds': round(seconds, 2)})

    def stop(self, system: str, data: str) -> None:
        self.steady.discard((system, data))
        if data == 'large':
            self.warmed_for.pop(system, None)
        if (system, data) in self.up:
            self.up.pop((system, data)).close()

    def duration(self, load: Load) -> int:
        return int(max(1, round(load.sustained * self.given.sustained_seconds)) if load.sustained else self.given.seconds)

    def measure(self, load: Load, system: str, number: int) -> dict[str, Any]:
        if (system, load.data) not in self.up:
            self.start(system, load.data)
        cluster = self.up[system, load.data]
        if self.given.spread and system != REDIS:
            load = dataclasses.replace(load, spread=True)
        if load.data == 'large' and number == 1:
            cluster.fill_page_cache()
        if load.cold:
            cluster.restart()
        elif load.steady and system in peers_loads.WITH_HISTORY:
            if (system, load.data) not in self.steady:
                clusters.progress(f'{system}: filling the history')
                peers_measure.fill_history(cluster, self.duration(load))
                self.steady.add((system, load.data))
        elif load.workload in ('get', 'set') and load.data == 'large' and self.warmed_for.get(system) != load.workload:
            self.warmed_for[system] = load.workload
            peers_measure.warm_up(cluster, load)
        return peers_measure.measure(cluster, [other for other in self.up.values() if other is not cluster], load, self.duration(load))

    def run_load(self, load: Load, system: str, number: int) -> None:
        """A cluster that breaks is replaced once. The results are saved, so that an interrupted run leaves them."""
        for _ in range(2):
            try:
                run = self.measure(load, system, number)
                break
            except CLUSTER_ERRORS as error:
                if isinstance(error, SystemExit) and not isinstance(error.code, str):
                    raise  # a signal
                run = {'failure': f'the cluster failed: {error}'}
                clusters.progress(f'warning: {system}: {run["failure"]}')
                self.stop(system, load.data)
        outcome = f'FAILED: {run["failure"]}' if 'failure' in run else f'{run["requests_per_second"]} requests/s'
        clusters.progress(f'{load.name}:{load.data}, round {number}, {system}: {outcome}')
        self.record['runs'].append({'load': load.name, 'data': load.data, 'system': system, 'round': number, **run})
        self.record['minutes'] = round((time.monotonic() - self.begun) / 60, 1)
        Results(self.record).save(self.out)

    def run_group(self, group: list[Load]) -> None:
        self.record['loads'] += [{**dataclasses.asdict(load), 'seconds': self.duration(load)} for load in group if self.systems(load)]
        order = [(load, system) for load in group for system in self.systems(load)]
        for number in range(1, self.given.rounds + 1):
            for load, system in order:
                if number == 1 or not load.sustained:
                    self.run_load(load, system, number)
            order.reverse()  # no system always runs first

    def run(self, groups: list[list[Load]]) -> None:
        for position, group in enumerate(groups):
            for unneeded in self.up.keys() - self.needs(groups[position:]):
                self.stop(*unneeded)
            self.run_group(group)


def main() -> None:
    given = clusters.options(__doc__, PATHS, HELPS, **DEFAULTS, publish=0)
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
        clusters.progress(f'the results are saved in {out}')
        comparison.run(groups)
    peers_report.report(Results(comparison.record), publish=bool(given.publish))


if __name__ == '__main__':
    main()
