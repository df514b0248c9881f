#!/usr/bin/env python3
"""Measures the time until a write succeeds after the leader is killed, and until one is refused after two nodes are killed."""
import os
import signal
import time

import clusters


def wait_after_killing(cluster, victims, asked, reply):
    """Milliseconds until node `asked` answers a write so."""
    processes = cluster.running()
    begun = time.monotonic()
    for victim in victims:
        os.kill(processes[victim], signal.SIGKILL)
    clusters.wait_until(lambda: clusters.ask(cluster.places[asked], 'SET', 'a', 1).startswith(reply), f'a write gets the reply {reply}')
    took = time.monotonic() - begun
    cluster.dev('up')
    return round(took * 1e3)


def main():
    given = clusters.options(__doc__, tries=100)
    refusals = ('-CLUSTERDOWN', '-INDOUBT')  # the latter for what a leader had taken in before it knew
    # Nodes are counted from the leader.
    cases = [('leader killed: next write', given.tries, [0], 1, '+OK'),
             ('quorum lost: refusal at a follower', given.tries // 5 + 1, [0, 1], 2, refusals),
             ('quorum lost: refusal at the leader', given.tries // 5 + 1, [1, 2], 0, refusals)]
    rows = []
    with clusters.Quorate(given) as cluster:
        for name, tries, victims, asked, reply in cases:
            took = []
            while len(took) < tries:
                leader = cluster.leader()
                took.append(wait_after_killing(cluster, [(leader + one) % 3 for one in victims], (leader + asked) % 3, reply))
                clusters.progress(f'{name}, {len(took)} of {tries}: {took[-1]} ms')
            took.sort()
            rows.append([name, tries, took[tries // 2], took[(tries * 95 - 1) // 100], took[-1]])
    clusters.table(['case', 'trials', 'p50 ms', 'p95 ms', 'max ms'], rows)


if __name__ == '__main__':
    main()
