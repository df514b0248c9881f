#!/usr/bin/env python3
"""Measures a rate-limit script that all clients run on one key, relative to plain INCR on one key in the same round."""
import collections
import json
import statistics

import clusters

TARGET = 1 / 3


def measure(cluster, places, workload):
    """The JSON result of `quorate bench`."""
    result = json.loads(cluster.quorate('bench', workload, '--at', ','.join(places), '--clients', cluster.given.clients, '--keys', 1,
                                        '--seconds', cluster.given.seconds, '--json', may_fail=True))
    if 'error' in result:
        raise SystemExit(f'quorate bench {workload}: {result["error"]}')
    clusters.progress(f'{workload}: {result["a_second"]} requests/s, {result["errors"]} errors {result["first_error"] or ""}')
    return result


def compare(cluster, places):
    """INCR runs before and after the script, and its mean is the baseline."""
    before, script, after = (measure(cluster, places, workload) for workload in ('incr', 'script', 'incr'))
    baseline = statistics.mean([before['a_second'], after['a_second']])
    return {**script, 'baseline': baseline, 'ratio': script['a_second'] / baseline}


def main():
    given = clusters.options(__doc__, rounds=3, seconds=2, clients=50)
    results = collections.defaultdict(list)
    with clusters.Quorate(given) as cluster:
        for _ in range(given.rounds):
            for route, distances in (('the leader', [0]), ('a follower', [1]), ('all nodes', [0, 1, 2])):
                leader = cluster.leader()
                results[route].append(compare(cluster, [cluster.places[(leader + distance) % 3] for distance in distances]))
    rows = []
    for route, rounds in results.items():
        baseline, rate, ratio, p99_us = (statistics.median(one[name] for one in rounds)
                                         for name in ('baseline', 'a_second', 'ratio', 'p99_us'))
        errors = sum(one['errors'] for one in rounds)
        rows.append([route, round(baseline), round(rate), f'{ratio:.2f}', f'{p99_us / 1e3:.1f}', errors,
                     'met' if ratio >= TARGET and errors == 0 else 'MISSED'])
    clusters.table(['clients at', 'INCR/s', 'scripts/s', 'relative to INCR', 'p99 ms', 'errors', '≥ 1/3, no errors'], rows)


if __name__ == '__main__':
    main()
