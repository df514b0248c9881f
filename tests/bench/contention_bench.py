#!/usr/bin/env python3
"""Measures read-modify-write commands and transactions when all clients use one key, relative to plain INCR in the same round."""
import collections
import json
import statistics

import clusters

# The workloads of `quorate bench`. INCR runs before and after the others, and its mean is the baseline.
WORKLOADS = {'incr': 'INCR', 'multi': 'MULTI, INCR, EXPIRE, EXEC', 'append': 'APPEND', 'getex': 'GETEX', 'set-xx': 'SET XX'}
TARGET = 0.5


def measure(cluster, places, workload):
    """The JSON result of `quorate bench`. Each APPEND adds one byte to a value that starts empty."""
    cluster.quorate('put', 'key:0', 'v', '--at', places[0])
    cluster.quorate('del', 'akey:0', '--at', places[0])
    output = cluster.quorate('bench', workload, '--at', ','.join(places), '--clients', cluster.given.clients, '--keys', 1, '--size', 1,
                             '--seconds', cluster.given.seconds, '--json', may_fail=True)
    result = json.loads(output)
    if 'error' in result:
        raise SystemExit(f'quorate bench {workload}: {result["error"]}')
    clusters.progress(f'{workload}: {result["a_second"]} requests/s, {result["errors"]} errors {result["first_error"] or ""}')
    return result


def main():
    given = clusters.options(__doc__, rounds=3, seconds=2, clients=50)
    results = collections.defaultdict(list)
    with clusters.Quorate(given) as cluster:
        for _ in range(given.rounds):
            for route, places in (('the leader', [cluster.places[cluster.leader()]]), ('all nodes', cluster.places)):
                measured = [(workload, measure(cluster, places, workload)) for workload in [*WORKLOADS, 'incr']]
                baseline = statistics.mean(result['a_second'] for workload, result in measured if workload == 'incr')
                for workload, result in measured:
                    results[route, workload].append({**result, 'ratio': result['a_second'] / baseline})
    rows = []
    for (route, workload), rounds in results.items():
        rate, ratio, p99_us = (statistics.median(one[name] for one in rounds) for name in ('a_second', 'ratio', 'p99_us'))
        errors = sum(one['errors'] for one in rounds)
        rows.append([route, WORKLOADS[workload], round(rate), f'{ratio:.2f}', f'{p99_us / 1e3:.1f}', errors,
                     'met' if ratio >= TARGET and errors == 0 else 'MISSED'])
    clusters.table(['clients at', 'commands', 'requests/s', 'relative to INCR', 'p99 ms', 'errors', f'≥ {TARGET}, no errors'], rows)


if __name__ == '__main__':
    main()
