#!/usr/bin/env python3
"""Compares three-node clusters of Quorate, etcd and Redis under the same loads, on a small and a large preloaded data set."""
import argparse
import contextlib
import copy
import dataclasses
import datetime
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
from peers_loads import ETCD, LARGE_CACHE, OVER_GRPC, QUORATE, REDIS, RELEASED, Load
from peers_results import Results

KINDS = {QUORATE: clusters.Quorate, RELEASED: clusters.ReleasedQuorate, OVER_GRPC: clusters.GrpcQuorate,
         LARGE_CACHE: clusters.LargeCacheQuorate, ETCD: clusters.Etcd, REDIS: clusters.Redis}
DEFAULTS = {'loads': 'all', 'keys': 3_000_000, 'small_keys': clusters.KEYS, 'rounds': 3, 'seconds': 2, 'sustained_seconds': 40,
            'spread': 0, 'peers': 1, 'clients': 0, 'connections': 16}
HELPS = {'loads': f'comma-separated, each optionally with :small or :large; choose from {", ".join(peers_loads.NAMES)}; '
                  f'or one of the suites {", ".join(peers_loads.SUITES)}',
         'clients': 'above 0: the number of clients of every load, except watchers', 'connections': 'of the gRPC client',
         'keys': 'keys of the large set', 'small_keys': 'keys of the small set', 'rounds': 'rounds of a short load',
         'seconds': 'duration of a round', 'sustained_seconds': 'duration of the sustained puts; the other long loads scale with it',
         'spread': '1: spread the clients of every load over all nodes, except those of Redis',
         'peers': '0: leave out etcd, Redis and the other set-ups of Quorate',
         'publish': f'1: update {peers_report.PAGE.relative_to(clusters.ROOT)}, its plot and its JSON file'}
PATHS = {'released-node': 'also measure this quorate-node, and compare the current one with it',
         'out': 'file for the results as JSON (default: peers.json or SUITE.json in the build directory)'}


def hardware() -> str:
    model = re.search(r'^model name\s*: (.*)', pathlib.Path('/proc/cpuinfo').read_text(encoding='utf-8'), re.MULTILINE)
    memory_gib = os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') / 2**30
    return f'{len(os.sched_getaffinity(0))} cores ({model[1] if model else platform.machine()}), {memory_gib:.0f} GiB of memory'


def describe(given: argparse.Namespace) -> dict[str, Any]:
    """What a reader needs to judge and repeat the run."""
    file_system = clusters.run('findmnt', '--noheadings', '--output', 'FSTYPE', '--target', given.dir).split()[-1]
    commit = clusters.run('git', '-C', clusters.ROOT, 'rev-parse', '--short', 'HEAD', may_fail=True).strip()
    return {'date': datetime.date.today().isoformat(), 'commit': None if given.node else commit,
            'hardware': f'{hardware()}, {file_system}, Linux {platform.release().split("-")[0]}',
            'settings': {name: getattr(given, name) for name in DEFAULTS},
            'changed_settings': [name for name, default in DEFAULTS.items() if getattr(given, name) != default],
            'value_bytes': clusters.VALUE_BYTES, 'random_percent': clusters.RANDOM_PERCENT,
            'minutes': 0, 'versions': {}, 'preloads': [], 'loads': [], 'runs': []}


class Comparison(contextlib.ExitStack):
    """Has one cluster per system and data set. Each is up from the first group of loads that needs it to the last."""

    def __init__(self, given: argparse.Namespace) -> None:
        super().__init__()
        self.given = given
        self.record = describe(given)
        self.up: dict[tuple[str, str], clusters.Cluster] = {}
        self.warmed_for: dict[str, str] = {}  # the workload, by system with the large set

    def systems(self, load: Load) -> list[str]:
        others = [*load.variants, *load.peers] if self.given.peers else []
        return [load.system, *([RELEASED] if self.given.released_node and load.system == QUORATE else []), *others]

    def needs(self, groups: list[list[Load]]) -> list[tuple[str, str]]:
        return list(dict.fromkeys((system, load.data) for group in groups for load in group for system in self.systems(load)))

    def start(self, system: str, data: str) -> None:
        own = copy.copy(self.given)
        own.port += 10 * len(self.record['preloads'])
        keys = self.given.keys if data == 'large' else self.given.small_keys
        clusters.progress(f'{system}: preloading {keys} keys')
        cluster = self.up[system, data] = self.enter_context(KINDS[system](own, keys))
        seconds = peers_measure.preload(cluster, system)
        clusters.progress(f'{system}: preloaded {keys / seconds:.0f} keys/s')
        self.record['versions'][system] = cluster.version()
        self.record['preloads'].append({'system': system, 'data': data, 'seconds': round(seconds, 2)})

    def duration(self, load: Load) -> int:
        return int(max(1, round(load.sustained * self.given.sustained_seconds)) if load.sustained else self.given.seconds)

    def run_load(self, load: Load, system: str, number: int) -> None:
        cluster = self.up[system, load.data]
        if self.given.spread and system != REDIS:
            load = dataclasses.replace(load, spread=True)
        if load.data == 'large' and number == 1:
            cluster.fill_page_cache()
        if load.cold:
            cluster.restart()
        elif load.workload in ('get', 'set') and load.data == 'large' and self.warmed_for.get(system) != load.workload:
            self.warmed_for[system] = load.workload
            peers_measure.warm_up(cluster, load)
        run = peers_measure.measure(cluster, [other for other in self.up.values() if other is not cluster], load, self.duration(load))
        outcome = f'FAILED: {run["failure"]}' if 'failure' in run else f'{run["requests_per_second"]} requests/s'
        clusters.progress(f'{load.name}:{load.data}, round {number}, {system}: {outcome}')
        self.record['runs'].append({'load': load.name, 'data': load.data, 'system': system, 'round': number, **run})

    def run_group(self, group: list[Load]) -> None:
        for needed in self.needs([group]):
            if needed not in self.up:
                self.start(*needed)
        self.record['loads'] += [{**dataclasses.asdict(load), 'seconds': self.duration(load)} for load in group]
        order = [(load, system) for load in group for system in self.systems(load)]
        for number in range(1, self.given.rounds + 1):
            for load, system in order:
                if number == 1 or not load.sustained:
                    self.run_load(load, system, number)
            order.reverse()  # no system always runs first

    def run(self, groups: list[list[Load]], out: pathlib.Path) -> None:
        """Saves the results after each group, so that an interrupted run leaves them."""
        begun = time.monotonic()
        for position, group in enumerate(groups):
            for unneeded in self.up.keys() - self.needs(groups[position:]):
                self.up.pop(unneeded).close()
            self.run_group(group)
            self.record['minutes'] = round((time.monotonic() - begun) / 60, 1)
            Results(self.record).save(out)


def main() -> None:
    given = clusters.options(__doc__, PATHS, HELPS, **DEFAULTS, publish=0)
    if min(given.keys, given.small_keys, given.rounds, given.seconds, given.sustained_seconds) < 1:
        sys.exit('the numbers of keys, rounds and seconds must be at least 1')
    suite = peers_loads.SUITES.get(given.loads)
    groups = [[dataclasses.replace(load, clients=given.clients or load.clients) for load in group]
              for group in suite or peers_loads.select(given.loads)]
    out = given.out or given.build / f'{given.loads if suite else "peers"}.json'
    with Comparison(given) as comparison:
        comparison.run(groups, out)
    clusters.progress(f'the results are in {out}')
    peers_report.report(Results(comparison.record), publish=bool(given.publish))


if __name__ == '__main__':
    main()
