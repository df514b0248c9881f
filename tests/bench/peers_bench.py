#!/usr/bin/env python3
"""Compares three-node clusters of Quorate, etcd and Redis under the same loads, and reports the median of several rounds."""
import collections
import contextlib
import copy
import os
import statistics

import clusters


class Load(collections.namedtuple('Load', 'what clients depth')):
    @property
    def writes(self):
        return self.what.endswith('put')


Figures = collections.namedtuple('Figures', 'a_second p50_ms p99_ms cpu_us resident_mb written')
PEERS = {'etcd': clusters.Etcd, 'Redis': clusters.Redis}
RELEASED = 'Quorate, released'
# Writes first: they leave what is read.
LOADS = [Load(what, clients, depth) for what in ('strong put', 'linearizable get', 'stale get', 'eventual put')
         for depth in (1, 16) for clients in (1, 64, 256)]


def measure(cluster, load):
    os.sync()  # what the one before has left is not this one's to pay for
    cpu, written = sum(map(clusters.cpu_us, cluster.processes)), cluster.written_bytes()
    said = cluster.load(load)
    if said is None:
        return None
    return Figures(said['a_second'], said['p50_us'] / 1e3, said['p99_us'] / 1e3,
                   (sum(map(clusters.cpu_us, cluster.processes)) - cpu) / said['sent'],
                   max(clusters.figure_of(process, 'status', 'VmRSS') for process in cluster.processes) / 1024,
                   (cluster.written_bytes() - written) / said['sent'])


def one_round(given, systems):
    """All are up at once, so that what is compared is measured within seconds: the machine has slow minutes."""
    with contextlib.ExitStack() as stack:
        up = {}
        for name, kind in systems:
            own = copy.copy(given)
            own.port += 10 * len(up)
            up[name] = stack.enter_context(kind(own))
        for load in LOADS:
            for name, cluster in up.items():
                if figures := measure(cluster, load):
                    yield load, name, figures


def bars(medians):
    """(what, figure, bar, whether more is better)"""
    def of(what, name='Quorate', clients=256, depth=1):
        return medians[Load(what, clients, depth), name]

    put = of('strong put')
    return [("strong write throughput relative to etcd", put.a_second / of('strong put', 'etcd').a_second, 4, True),
            ("strong write p99 relative to etcd", put.p99_ms / of('strong put', 'etcd').p99_ms, 1, False),
            ("strong write throughput relative to Redis with WAIT 1", put.a_second / of('strong put', 'Redis').a_second, 1, True),
            ('strong writes at depth 16, thousands/s', of('strong put', depth=16).a_second / 1e3, 50, True),
            ("linearizable read throughput relative to etcd",
             of('linearizable get').a_second / of('linearizable get', 'etcd').a_second, 6, True),
            ('eventual writes, thousands/s', of('eventual put').a_second / 1e3, 35, True),
            ('eventual writes at depth 16, thousands/s', of('eventual put', depth=16).a_second / 1e3, 60, True),
            ("strong write p50 with one client, ms", of('strong put', clients=1).p50_ms, 0.65, False),
            ('CPU time per strong write, all nodes, µs', put.cpu_us, 45, False)]


def compare_with_release(found):
    """Prints the current node's results divided by the released node's, round by round."""
    def ratios(load, name):
        return [getattr(new, name) / getattr(old, name) for new, old in zip(found[load, 'Quorate'], found[load, RELEASED])]

    names = ('a_second', 'p50_ms', 'p99_ms', 'cpu_us', 'resident_mb')
    rows = [[*load, *(f'{statistics.median(ratios(load, name)):.2f}' for name in names),
             f'{min(ratios(load, "a_second")):.2f} to {max(ratios(load, "a_second")):.2f}'] for load in LOADS]
    means = [statistics.geometric_mean(statistics.median(ratios(load, name)) for load in LOADS) for name in names]
    clusters.table(['current / released', 'clients', 'depth', 'requests/s', 'p50', 'p99', 'CPU', 'RSS', 'requests/s, all rounds'],
                   [*rows, ['geometric mean', '', '', *(f'{mean:.2f}' for mean in means), '']])


def main():
    given = clusters.options(__doc__, {'released-node': 'also measure this quorate-node, and compare the current one with it'},
                             rounds=3, seconds=2, spread=0, peers=1)
    versions = [('Quorate', clusters.Quorate), *([(RELEASED, clusters.ReleasedQuorate)] if given.released_node else [])]
    found = collections.defaultdict(list)
    for number in range(1, given.rounds + 1):
        versions.reverse()  # neither always runs first
        for load, name, figures in one_round(given, [*versions, *(PEERS.items() if given.peers else [])]):
            clusters.progress(f'round {number} of {given.rounds}: {load.what}, {load.clients} x {load.depth}, {name}: '
                              f'{figures.a_second} requests/s')
            found[load, name].append(figures)
    medians = {key: Figures(*map(statistics.median, zip(*rounds))) for key, rounds in found.items()}
    clusters.table(['load', 'clients', 'depth', 'system', 'requests/s', 'p50 ms', 'p99 ms', 'CPU µs', 'RSS MB', 'disk bytes'],
                   [[*load, name, round(one.a_second), f'{one.p50_ms:.2f}', f'{one.p99_ms:.1f}', f'{one.cpu_us:.1f}',
                     round(one.resident_mb), round(one.written) if load.writes else ''] for (load, name), one in medians.items()])
    if given.released_node:
        compare_with_release(found)
    if not given.peers:
        return
    clusters.table(['at 256 clients', 'result', 'target', ''],
                   [[what, f'{figure:.2f}', f'{"≥" if more else "≤"} {bar}', 'met' if (figure >= bar) == more else 'MISSED']
                    for what, figure, bar, more in bars(medians)])


if __name__ == '__main__':
    main()
