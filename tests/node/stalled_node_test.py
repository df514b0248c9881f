#!/usr/bin/env python3
"""A node that stalls while it reads from its peers does not move cluster time forward, which would expire keys and locks early.

usage: stalled_node_test.py QUORATE_NODE STALLED_RECV
"""
import os
import pathlib
import sys
import tempfile
import time
from unittest import mock

from local_cluster import Cluster

PORT = 16900
TTL_MS = 600_000
SLEW = 0.001  # how much faster cluster time may run
ROUNDING_MS = 10


def main(program, stalled_recv):
    with tempfile.TemporaryDirectory() as directory, Cluster(directory, PORT) as cluster:
        cluster.create(program)
        cluster.kill(3)
        with cluster.client(1) as client:
            client.retry('SET', 'key', 'v', 'PX', TTL_MS)
            start = time.monotonic()
            ttl_ms = client.retry('PTTL', 'key')
            sanitizer = os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'
            with mock.patch.dict(os.environ, LD_PRELOAD=str(stalled_recv), ASAN_OPTIONS=sanitizer):
                cluster.start(program, 3)
            # Peers send their time every second.
            with cluster.client(3) as stalled:
                for _ in range(8):
                    assert stalled.retry('GET', 'key') == b'v'
            fallen_ms = ttl_ms - client.retry('PTTL', 'key')
            elapsed_ms = (time.monotonic() - start) * 1000
    assert fallen_ms <= elapsed_ms * (1 + SLEW) + ROUNDING_MS, f'the TTL fell by {fallen_ms} ms in {elapsed_ms:.0f} ms'


if __name__ == '__main__':
    main(*(pathlib.Path(path).resolve() for path in sys.argv[1:]))
