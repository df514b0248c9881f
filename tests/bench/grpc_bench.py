#!/usr/bin/env python3
"""Loads three-node clusters of Quorate and etcd through etcd's gRPC API with the same client, and reports the median of several rounds."""
import collections
import contextlib
import json
import os
import resource
import statistics

import clusters
import etcd_cluster  # in tests/node, which `clusters` adds to the path

WATCHERS = 1000
Result = collections.namedtuple('Result', 'per_second p50_ms p99_ms server_cpu_us client_cpu_us')


def loads(given):
    """By name: the kind of load, and its last arguments (grpc_load.cc). The puts write the keys that the gets read."""
    return {'put': ('put', given.clients, clusters.KEYS),
            'compare-and-put': ('txn', given.clients, clusters.KEYS),
            'linearizable get': ('get', given.clients, clusters.KEYS),
            'watch, a key each, 1,000 puts/s': ('watch', WATCHERS, WATCHERS, 1000),
            'watch, one key, 10 puts/s': ('watch', WATCHERS, 1, 10)}


def measure(given, cluster, kind, *arguments):
    def cpu_us():
        client = resource.getrusage(resource.RUSAGE_CHILDREN)
        return sum(clusters.cpu_us(process.pid) for process in cluster.processes.values()), (client.ru_utime + client.ru_stime) * 1e6

    os.sync()  # the previous load's writes
    leader = cluster.endpoints[cluster.leader()].split(':')
    before = cpu_us()
    found = json.loads(clusters.run(given.build / 'tests/bench/grpc_load', kind, *leader, given.connections, given.seconds, *arguments))
    return Result(found['per_second'], found['p50_us'] / 1e3, found['p99_us'] / 1e3,
                  *((new - old) / found['completed'] for new, old in zip(cpu_us(), before)))


def one_round(given, number):
    """Both clusters are new and run at once, so that each comparison is made within seconds. They take turns to be first."""
    with contextlib.ExitStack() as stack:
        node = given.node or given.build / 'node/quorate-node'
        systems = [('Quorate', stack.enter_context(etcd_cluster.Quorate(node, given.port, parent=given.dir))),
                   ('etcd', stack.enter_context(etcd_cluster.Etcd(given.port + 100, parent=given.dir)))]
        for load, arguments in loads(given).items():
            for name, cluster in systems[::1 if number % 2 else -1]:
                result = measure(given, cluster, *arguments)
                clusters.progress(f'round {number} of {given.rounds}: {load}, {name}: {result.per_second}/s, p99 {result.p99_ms:.1f} ms')
                yield load, name, result


def targets(given, medians):
    for load, (kind, *_) in loads(given).items():
        ratio = Result(*(ours / theirs for ours, theirs in zip(medians[load, 'Quorate'], medians[load, 'etcd'])))
        if kind == 'watch':
            yield f'{load}: p99', ratio.p99_ms, '< 1', ratio.p99_ms < 1
        else:
            yield f'{load}: throughput', ratio.per_second, '≥ 3', ratio.per_second >= 3
            yield f'{load}: server CPU', ratio.server_cpu_us, '≤ 0.33', ratio.server_cpu_us <= 1 / 3


def main():
    given = clusters.options(__doc__, rounds=3, seconds=2, clients=256, connections=16)
    found = collections.defaultdict(list)
    for number in range(1, given.rounds + 1):
        for load, name, result in one_round(given, number):
            found[load, name].append(result)
    medians = {key: Result(*map(statistics.median, zip(*rounds))) for key, rounds in found.items()}
    clusters.table(['load', 'system', 'operations or events/s', 'p50 ms', 'p99 ms', 'server CPU µs, all nodes', 'client CPU µs'],
                   [[*key, round(result.per_second), *(f'{value:.1f}' for value in result[1:])] for key, result in medians.items()])
    clusters.table(['Quorate / etcd', 'result', 'target', ''],
                   [[what, f'{ratio:.2f}', target, 'met' if met else 'MISSED'] for what, ratio, target, met in targets(given, medians)])


if __name__ == '__main__':
    main()
