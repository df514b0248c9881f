"""Measures one load on one cluster, while the other clusters are up but idle."""
import concurrent.futures
import dataclasses
import os
import time
from typing import Any

import clusters
from peers_loads import PUT, Load

IDLE_CORES = 0.15  # servers that use less count as idle
POLL_SECONDS = 0.3
MAX_SETTLE_SECONDS = 60
MAX_WARM_UP_ROUNDS = 8
WARM_UP_SECONDS = 3
STEADY_GROWTH = 1.05  # a rate that rises by less in a round counts as steady
READING_WORKLOADS = (*clusters.READS, 'catch-up', 'list', 'past', 'count', 'ranges', 'hash')


def cpu_seconds(group: list[clusters.Cluster]) -> float:
    return float(sum(clusters.cpu_us(process) for cluster in group for process in cluster.processes)) / 1e6


def settle(group: list[clusters.Cluster]) -> None:
    """Waits for the compaction, replication and disk writes that a load has left, so that the next load does not pay for them."""
    until = time.monotonic() + MAX_SETTLE_SECONDS
    while True:
        before = cpu_seconds(group)
        os.sync()
        time.sleep(POLL_SECONDS)
        if cpu_seconds(group) - before < IDLE_CORES * POLL_SECONDS:
            return
        if time.monotonic() > until:
            clusters.progress(f'warning: the servers are still busy {MAX_SETTLE_SECONDS} s after a load')
            return


def failure_of(result: dict[str, Any]) -> str | None:
    """Why a load generator's result does not count."""
    if 'error' in result:
        return str(result['error'])
    if errors := result.get('errors', 0) + result.get('warm_up_errors', 0):
        return f'{errors} requests failed; first error: {result["first_error"] or "during the warm-up"}'
    if result['misses']:
        return f'{result["misses"]} gets missed a preloaded key'
    return None if result['a_second'] else 'no request completed'


def checked(result: dict[str, Any], what: str) -> dict[str, Any]:
    if failure := failure_of(result):
        raise SystemExit(f'{what} failed: {failure}')
    return result


def warm_up(cluster: clusters.Cluster, load: Load) -> None:
    """Repeats a load until its rate stops rising, so that the caches hold what they will hold."""
    cluster.warmed_for, rate = load.workload, 0
    for _ in range(MAX_WARM_UP_ROUNDS):
        previous, rate = rate, cluster.load(load, WARM_UP_SECONDS).get('a_second', 0)
        settle([cluster])  # a node fills its cache in the background
        if rate <= previous * STEADY_GROWTH:
            return
    clusters.progress('warning: the rate is still rising after the warm-up')


def fill_history(cluster: clusters.Cluster) -> None:
    """Puts until the history is at its retention, and holds nothing of the preload."""
    missing = cluster.shape.retained_revisions()
    while missing > 0:
        missing -= checked(cluster.load(PUT, 1), 'filling the history')['sent']
    cluster.is_history_full = True


def prepare(cluster: clusters.Cluster, load: Load, system: str) -> None:
    """Brings a cluster into the state that the load's first round on it needs, whichever loads have run before."""
    if load.data == 'large':
        cluster.fill_page_cache()
    if load.cold:
        cluster.restart()
    elif system in load.filled:
        if not cluster.is_history_full:
            fill_history(cluster)
    elif load.workload in ('get', 'set') and load.data == 'large' and cluster.warmed_for != load.workload:
        warm_up(cluster, load)
    if load.object_writes:
        # This workload sends all writes of its one second, however long they take.
        writes = dataclasses.replace(load, workload='objects', flags=(('--puts-per-second', load.object_writes), ('--revisions', 1)))
        checked(cluster.load(writes, 1), 'writing objects')


def run_compacting(cluster: clusters.Cluster, load: Load, seconds: int) -> tuple[dict[str, Any], int]:
    """Also returns the number of compactions. One that fell due earlier runs now, so that no other system pays for it."""
    compactions = 0
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(cluster.load, load, seconds)
        while concurrent.futures.wait([running], POLL_SECONDS).not_done:
            if cluster.compactor and load.compacted and load.workload not in READING_WORKLOADS:
                compactions += cluster.compactor.poll()
    return running.result(), compactions


def measure(cluster: clusters.Cluster, others: list[clusters.Cluster], load: Load, seconds: int) -> dict[str, Any]:
    """The statistics of one run, or its `failure`. CPU time and disk bytes include the work that the load leaves behind."""
    elections, written, logged = cluster.elections(), cluster.written_bytes(), set(cluster.log_lines())
    cpu, other_cpu, begun = cpu_seconds([cluster]), cpu_seconds(others), time.monotonic()
    loops = {process: clusters.main_thread_cpu_us(process) for process in cluster.processes}
    client_cpu = sum(os.times()[2:4])  # of child processes
    result, compactions = run_compacting(cluster, load, seconds)
    client_cpu = sum(os.times()[2:4]) - client_cpu
    loop_us = max(clusters.main_thread_cpu_us(process) - before for process, before in loops.items())
    other_cores = (cpu_seconds(others) - other_cpu) / (time.monotonic() - begun)
    resident_kb = max(clusters.figure_of(process, 'status', 'VmRSS') for process in cluster.processes)
    settle([cluster])
    if elections is not None:
        elections = cluster.elections() - elections
    failure = failure_of(result)
    if failure or elections:
        for line in cluster.log_lines():
            if line not in logged:
                clusters.progress(line)
    if failure:
        return {'failure': f'{failure} ({elections} elections)' if elections else failure}
    sent = result['sent'] + result.get('sent_to_others', 0)
    return {'requests_per_second': result['a_second'], 'p50_ms': result['p50_us'] / 1e3, 'p99_ms': result['p99_us'] / 1e3,
            'p999_ms': result['p999_us'] / 1e3, 'max_ms': result['most_us'] / 1e3,
            'cpu_us': round((cpu_seconds([cluster]) - cpu) * 1e6 / sent, 2),
            'loop_cpu_us': round(loop_us / sent, 2), 'client_cpu_us': round(client_cpu * 1e6 / sent, 2),
            'disk_bytes': round((cluster.written_bytes() - written) / sent), 'rss_mb': round(resident_kb / 1024),
            'stored_mb': round(cluster.stored_bytes() / len(cluster.processes) / 2**20),
            'elections': elections, 'other_cores': round(other_cores, 3), 'compactions': compactions}
