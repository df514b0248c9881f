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
    """By name: the arguments of grpc_load."""
    callers = ('--clients', given.clients, '--keys', clusters.KEYS)
    return {'put': ('set', *callers),
            'compare-and-put': ('cas', *callers),
            'linearizable get': ('get', *callers),
            'watch, a key each, 1,000 puts/s': ('watch', '--clients', WATCHERS, '--keys', WATCHERS, '--puts-per-second', 1000),
            'watch, one key, 10 puts/s': ('watch', '--clients', WATCHERS, '--keys', 1, '--puts-per-second', 10)}


def generate(given, endpoint, *arguments):
    found = json.loads(clusters.run(given.build / 'tests/bench/grpc_load', *arguments, '--at', endpoint,
                                    '--connections', given.connections, '--seconds', given.seconds))
    if found['misses']:
        raise SystemExit(f'{found["misses"]} gets missed a preloaded key')
    return found


def measure(given, cluster, *arguments):
    def cpu_us():
        client = resource.getrusage(resource.RUSAGE_CHILDREN)
        return sum(clusters.cpu_us(process.pid) for process in cluster.processes.values()), (client.ru_utime + client.ru_stime) * 1e6

    os.sync()  # the previous load's writes
    leader = cluster.endpoints[cluster.leader()]
    before = cpu_us()
    found = generate(given, leader, *arguments)
    return Result(found['a_second'], found['p50_us'] / 1e3, found['p99_us'] / 1e3,
                  *((new - old) / found['sent'] for new, old in zip(cpu_us(), before)))


def one_round(given, number):
    """Both clusters are new and run at once, so that each comparison is made within seconds. They take turns to be first."""
    with contextlib.ExitStack() as stack:
        node = given.node or given.build / 'node/quorate-node'
        systems = [('Quorate', stack.enter_context(etcd_cluster.Quorate(node, given.port, parent=given.dir))),
                   ('etcd', stack.enter_context(etcd_cluster.Etcd(given.port + 100, parent=given.dir)))]
        for _, cluster in systems:
            generate(given, cluster.endpoints[cluster.leader()], 'preload', '--clients', 1, '--keys', clusters.KEYS)
        for load, arguments in loads(given).items():
            for name, cluster in systems[::1 if number % 2 else -1]:
                result = measure(given, cluster, *arguments)
                clusters.progress(f'round {number} of {given.rounds}: {load}, {name}: {result.per_second}/s, p99 {result.p99_ms:.1f} ms')
                yield load, name, result


def ratios(given, medians):
    for load in loads(given):
        ratio = Result(*(ours / theirs for ours, theirs in zip(medians[load, 'Quorate'], medians[load, 'etcd'])))
        yield [load, *(f'{value:.2f}' for value in (ratio.per_second, ratio.p99_ms, ratio.server_cpu_us))]


def main():
    given = clusters.options(__doc__, rounds=3, seconds=2, clients=256, connections=16)
    found = collections.defaultdict(list)
    for number in range(1, given.rounds + 1):
        for load, name, result in one_round(given, number):
            found[load, name].append(result)
    medians = {key: Result(*map(statistics.median, zip(*rounds))) for key, rounds in found.items()}
    clusters.table(['load', 'system', 'operations or events/s', 'p50 ms', 'p99 ms', 'server CPU µs, all nodes', 'client CPU µs'],
                   [[*key, round(result.per_second), *(f'{value:.1f}' for value in result[1:])] for key, result in medians.items()])
    clusters.table(['Quorate / etcd', 'throughput', 'p99', 'server CPU'], ratios(given, medians))


if __name__ == '__main__':
    main()
