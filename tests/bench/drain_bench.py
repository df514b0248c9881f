#!/usr/bin/env python3
"""Compares the drain of late writes with as many pipelined strong puts, on three local nodes.

usage: drain_bench.py QUORATE_NODE [WRITES [VALUE_BYTES [PIPELINE]]]
"""
import collections
import pathlib
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'node'))
from admin_api import metrics  # noqa: E402
from common import wait_until  # noqa: E402
from local_cluster import Cluster  # noqa: E402


def count_iterations(cluster):
    """Of all nodes' event loops: how many took longer than so many milliseconds."""
    pages = [metrics(cluster, node) for node in cluster.ids]
    name = 'event_loop_iteration_seconds'
    return collections.Counter({ms: int(sum(page[f'{name}_count'] - page[f'{name}_bucket{{le="{ms / 1000:f}"}}'] for page in pages))
                                for ms in (1, 4, 8, 16, 32, 64, 128, 256)})


def main(node, writes=100_000, value_bytes=100, pipeline=1000):
    def fill(name):
        with cluster.client(3, name) as client:
            client.retry('SET', 'key0', '')
            start = time.monotonic()
            for first in range(0, writes, pipeline):
                replies = client.pipeline([('SET', f'key{row}', 'v' * value_bytes) for row in range(first, min(first + pipeline, writes))])
                assert set(replies) == {'OK'}, set(replies)
            return time.monotonic() - start

    with tempfile.TemporaryDirectory() as directory, Cluster(directory, 16530, allow_faults=True, max_value_bytes=8 << 20) as cluster:
        cluster.create(node)
        one, three = cluster.client(1), cluster.client(3)
        before = count_iterations(cluster)
        print(f'pipelined puts: {fill("default"):.2f} s')
        print('  iterations above each number of ms:', dict(count_iterations(cluster) - before))
        for name, mode in (('absentee', 'eventual'), ('fallback', 'strong')):
            for command in (('NS.CREATE', name, mode), ('NS.USE', name)):
                three.retry(*command)
            if name == 'fallback':
                three.retry('NS.FALLBACK', name, 'ALLOW', 'AFTER', 100)
            three.retry('GET', 'key0')
            three.retry('CLUSTER.CUT', 1, 2)
            fill(name)
            if name == 'absentee':
                wait_until(lambda: one('NS.MODE', name, 'strong', 'WITHOUT', 3) == 'OK', 'the switch completes')
            one.retry('NS.USE', name)
            before, start = count_iterations(cluster), time.monotonic()
            three.retry('CLUSTER.CUT')
            wait_until(lambda: one('EXISTS', f'key{writes - 1}') == 1, 'the drain ends')
            print(f'{name}, from the end of the partition: {time.monotonic() - start:.2f} s')
            print('  iterations above each number of ms:', dict(count_iterations(cluster) - before))
            assert one.retry('DBSIZE') == writes


if __name__ == '__main__':
    main(pathlib.Path(sys.argv[1]).resolve(), *map(int, sys.argv[2:]))
