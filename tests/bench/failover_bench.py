#!/usr/bin/env python3
"""Measures the time until a write succeeds after the leader is killed, and until one is refused after two nodes are killed.

For a paused leader it compares real nodes with the simulator.
"""
import json
import os
import signal
import statistics
import time

import clusters

PAUSED_LEADER = {
    'format': 1, 'about': 'The leader is paused under steady writes.', 'time': {'warm_up': '3s', 'horizon': '7s'},
    'workload': {'clients': 12, 'rate': '100/s', 'ops': {'put': 1}},
    'schedule': [{'at': '4s', 'do': 'pause', 'node': '$leader'}]}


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


def wait_after_pausing(cluster):
    """Milliseconds until a follower completes a write."""
    leader = cluster.leader()
    process = cluster.running()[leader]
    begun = time.monotonic()
    os.kill(process, signal.SIGSTOP)
    try:
        clusters.wait_until(lambda: clusters.ask(cluster.places[(leader + 1) % 3], 'SET', 'a', 1).startswith('+OK'), 'a write succeeds')
        took = time.monotonic() - begun
    finally:
        os.kill(process, signal.SIGCONT)
    time.sleep(1)  # until the node has caught up
    return took * 1e3


def simulate_pause(cluster):
    """The same, as the mean of 200 simulations."""
    scenario, report = cluster.folder / 'pause.json', cluster.folder / 'report.json'
    scenario.write_text(json.dumps(PAUSED_LEADER), encoding='utf-8')
    clusters.run(cluster.given.build / 'sim/quorate-sim', 'run', scenario, '--seeds', 200, '--strict', '--quiet', '--json', report)
    return json.loads(report.read_text(encoding='utf-8'))['clients']['default']['mean_write_gap_ns'] / 1e6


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
        pauses = [wait_after_pausing(cluster) for _ in range(given.tries // 2 + 1)]
        real, simulated = statistics.mean(pauses), simulate_pause(cluster)
    clusters.table(['leader paused: trials', 'real nodes, mean ms', 'simulated, mean ms', 'ratio'],
                   [[len(pauses), round(real), round(simulated), f'{simulated / real:.2f}']])
    clusters.table(['case', 'trials', 'p50 ms', 'p95 ms', 'max ms'], rows)


if __name__ == '__main__':
    main()
