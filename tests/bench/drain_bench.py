#!/usr/bin/env python3
"""Compares the drain of late writes with as many pipelined strong puts, on three local nodes.

The writes come from a member that a switch has left out, or from fallback. Either all are applied, or all are listed, because strong
puts and deletes outrank them. A drain lasts from the end of the partition until every node has applied the last verdict.
It begins with the catch-up, in which the returning node gets the strong writes from the log or a snapshot; that also has a line of its own.
The cleanup settles the debts, drops the logs and the delete markers, and clears the list.
Event-loop iterations come from the nodes' histograms, whose bounds are powers of two. They are wall time, so use an idle machine.

usage: drain_bench.py QUORATE_NODE [WRITES [VALUE_BYTES [PIPELINE]]]
"""
import collections
import contextlib
import itertools
import pathlib
import random
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'node'))
from admin_api import metrics, move_leader, wait_until_ready  # noqa: E402
from common import request, wait_until  # noqa: E402
from local_cluster import Cluster  # noqa: E402


class Bench:
    def __init__(self, cluster, writes=100_000, value_bytes=100, pipeline=1000):
        self.cluster, self.writes, self.pipeline = cluster, writes, pipeline
        draw = random.Random(1)
        keys = [f'key:{row:08}' for row in draw.sample(range(writes), writes)]
        self.puts = [request('SET', key, draw.randbytes(value_bytes).hex()[:value_bytes]) for key in keys]
        self.deletes = [request('DEL', key) for key in keys]
        self.put_seconds = None

    def send(self, client, requests, reply=b'+OK\r\n'):
        for first in range(0, len(requests), self.pipeline):
            part = requests[first:first + self.pipeline]
            client.socket.sendall(b''.join(part))
            replies = client.replies.read(len(reply) * len(part))
            assert replies == reply * len(part), replies.replace(reply, b'')[:200]

    def count_iterations(self):
        """Of all nodes: how many took at most so many milliseconds."""
        counts = collections.Counter()
        for node in self.cluster.ids:
            for name, count in metrics(self.cluster, node).items():
                if name.startswith('event_loop_iteration_seconds_bucket'):
                    counts[float(name.split('"')[1]) * 1000] += int(count)
        return counts

    @contextlib.contextmanager
    def measure(self, name, has_ratio=True):
        before, start = self.count_iterations(), time.monotonic()
        yield
        seconds = time.monotonic() - start
        self.put_seconds = self.put_seconds or seconds
        counts = self.count_iterations() - before
        total = max(counts.values())
        longest = min(ms for ms in counts if counts[ms] == total)
        ratio = f'{seconds / self.put_seconds:.1f} times the puts' if has_ratio else ''
        print(f'{name:18} {seconds:6.2f} s {ratio:>19}  longest iteration <= {longest:g} ms; '
              f'of {total}, {total - counts[8]} over 8 ms and {total - counts[16]} over 16 ms', flush=True)

    def poll(self, node, name, metric):
        time.sleep(0.02)  # the event loop renders the metrics
        return metrics(self.cluster, node).get(f'namespace_late_{metric}{{namespace="{name}"}}')

    def wait_for(self, name, metric, value):
        for node in self.cluster.ids:
            wait_until(lambda: self.poll(node, name, metric) == value, f'{metric} of {name} is {value} on node {node}', 300)

    def run_puts(self):
        move_leader(self.cluster, 'default', 1)
        with self.cluster.client(1) as one:
            one.retry('SET', 'first', '')
            with self.measure('pipelined puts'):
                self.send(one, self.puts)

    def run_drain(self, source, verdict):
        name, cluster = f'{source}-{verdict}', self.cluster
        with cluster.client(1) as one, cluster.client(3) as three:
            one.retry('NS.CREATE', name, 'strong' if source == 'fallback' else 'eventual')
            move_leader(cluster, name, 1)
            if source == 'fallback':
                one.retry('NS.FALLBACK', name, 'ALLOW')
            for client in one, three:
                client.retry('NS.USE', name)
                client.retry('GET', 'first')
            wait_until_ready(cluster, *cluster.ids)
            three.retry('CLUSTER.CUT', 1, 2)
            if source == 'fallback':
                three.retry('NS.FALLBACK', name, 'START')
            else:
                wait_until(lambda: one('NS.MODE', name, 'strong', 'WITHOUT', 3) == 'OK', 'the switch completes')
            self.send(three, self.puts)
            listed = self.writes if verdict == 'listed' else 0
            self.send(one, self.deletes[:listed // 2], b':0\r\n')
            self.send(one, self.puts[listed // 2:listed])
            print(name)
            with self.measure('  whole drain'):
                with self.measure('  catch-up', has_ratio=False):
                    three.retry('CLUSTER.CUT')
                    wait_until(lambda: self.poll(3, name, f'{verdict}_total'), 'node 3 applies a verdict', 300)
                with self.measure('  verdicts', has_ratio=False):
                    self.wait_for(name, f'{verdict}_total', self.writes)
            with self.measure('  cleanup', has_ratio=False):
                one.retry('NS.FALLBACK', name, 'DENY')
                self.wait_for(name, 'owing_members', 0)
                one.retry('NS.LATE.CLEAR', name, listed)
                self.wait_for(name, 'list_records', 0)
            assert one.retry('DBSIZE') == self.writes - listed // 2


def main(node, *sizes):
    with tempfile.TemporaryDirectory() as directory, Cluster(directory, 16530, allow_faults=True, max_value_bytes=8 << 20) as cluster:
        bench = Bench(cluster, *sizes)
        cluster.create(node)
        bench.run_puts()
        for source, verdict in itertools.product(('absentee', 'fallback'), ('applied', 'listed')):
            bench.run_drain(source, verdict)


if __name__ == '__main__':
    main(pathlib.Path(sys.argv[1]).resolve(), *map(int, sys.argv[2:]))
