#!/usr/bin/env python3
"""Measures what the scrub costs while it runs, and how many syncs a durable write takes.

Throughput varies more between restarts than the scrub changes it. So the scrub is also run much faster, and that loss is
scaled to the bytes that it reads at the given rate.
"""
import os
import pathlib
import statistics
import time

import clusters

FAST_FACTOR = 256
FLUSHES_FIELD = 15  # of the device's statistics


class Scrubbing(clusters.Quorate):
    """A cluster whose nodes scrub without a pause, at the rate that it was last started with."""

    def restart(self, rate_mb):
        os.environ.update(QUORATE_SCRUB_RATE_MB=str(rate_mb), QUORATE_SCRUB_PAUSE_MS='1000')
        self.dev('restart', 'all')
        self.processes = self.running()
        time.sleep(6)  # the first pass begins after 5 s

    def total(self, name):
        places = [f'127.0.0.1:{self.given.port + clusters.ADMIN_PORTS_AHEAD + i}' for i in range(3)]
        return sum(sum(clusters.metric(place, name).values()) for place in places)

    def idle_cpu_share(self, seconds):
        """Of one core, for one node."""
        before = sum(map(clusters.cpu_us, self.processes))
        time.sleep(seconds)
        return (sum(map(clusters.cpu_us, self.processes)) - before) / 3 / (seconds * 1e6)

    def writes(self, clients):
        flags = ['--clients', clients, '--seconds', self.given.seconds, *self.data_flags()]
        result = self.resp_load([self.places[self.leader()]], 'set', *flags)
        if 'error' in result:
            raise SystemExit(f'quorate bench: {result["error"]}')
        return result['a_second']

    def device_flushes(self):
        device = self.folder.stat().st_dev
        stat = pathlib.Path(f'/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat')
        return int(stat.read_text(encoding='utf-8').split()[FLUSHES_FIELD]) if stat.exists() else 0

    def syncs_per_write(self):
        """For each node, with one write in flight: the syncs that the write waits for, and all that reach the device."""
        committed = 'quorate_namespace_proposals_committed_total'
        syncs, flushes, before = self.total('quorate_log_syncs_total'), self.device_flushes(), self.total(committed)
        self.writes(1)
        writes = self.total(committed) - before
        return (self.total('quorate_log_syncs_total') - syncs) / writes, (self.device_flushes() - flushes) / writes


def main():
    given = clusters.options(__doc__, rounds=5, seconds=4, keys=300_000, rate_mb=4)
    fast_mb = given.rate_mb * FAST_FACTOR
    rates, shares, scrubbed = ({0: [], given.rate_mb: [], fast_mb: []} for _ in range(3))
    with Scrubbing(given, given.keys) as cluster:
        cluster.preload()
        for number in range(given.rounds):
            for rate_mb in sorted(rates, reverse=number % 2 == 1):
                cluster.restart(rate_mb)
                shares[rate_mb].append(cluster.idle_cpu_share(2))
                before = cluster.total('quorate_scrub_bytes_total')
                rates[rate_mb].append(cluster.writes(64))
                scrubbed[rate_mb].append((cluster.total('quorate_scrub_bytes_total') - before) / 3 / given.seconds / 2**20)
                clusters.progress(f'scrub at {rate_mb} MiB/s: {rates[rate_mb][-1]} writes/s')
        cluster.restart(given.rate_mb)
        syncs, flushes = cluster.syncs_per_write()
    clusters.table(['scrub_rate_mb', 'MiB/s scrubbed per node', 'idle CPU per node', 'writes/s', 'relative, by round'],
                   [[rate_mb, f'{statistics.median(scrubbed[rate_mb]):.1f}', f'{statistics.median(shares[rate_mb]):.1%}',
                     round(statistics.median(values)), ' '.join(f'{one / base:.2f}' for one, base in zip(values, rates[0]))]
                    for rate_mb, values in rates.items()])
    fast_loss = 1 - statistics.median(fast / base for fast, base in zip(rates[fast_mb], rates[0]))
    scale = statistics.median(scrubbed[given.rate_mb]) / statistics.median(scrubbed[fast_mb])
    clusters.table([f'throughput lost at {fast_mb} MiB/s', f'scaled to {given.rate_mb} MiB/s'],
                   [[f'{fast_loss:.1%}', f'{fast_loss * scale:.1%}']])
    clusters.table(['log syncs per write and node', 'device flushes per write and node'], [[f'{syncs:.3f}', f'{flushes:.3f}']])


if __name__ == '__main__':
    main()
