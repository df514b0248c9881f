#!/usr/bin/env python3
"""Runs a mix of loads on three instrumented nodes, which write their profile when they stop (tools/lib/pgo.sh)."""
from typing import Any

import clusters

KEYS = 100_000
RESP_LOADS = ['set', 'set --depth 16', 'get', 'get --depth 16', 'get --depth 16 --stale', 'set --depth 16 --ns carts',
              'ycsb-a --ns carts', 'ycsb-a --distribution zipfian', 'incr', 'multi', 'getex', 'script']
GRPC_LOADS = ['set', 'get', 'ycsb-a', 'cas', 'watch --keys 64',
              # Single writes take other paths than batches do, and the compiler would move those away as cold code.
              'set --clients 1 --size 4096', 'cas --clients 1', 'objects --clients 1 --size 4096 --puts-per-second 1000']


class TrainedCluster(clusters.GrpcQuorate):
    settings = {'cache_mb': 24}  # less than the data, so that rows are evicted and loaded


def check(load: str, result: dict[str, Any]) -> None:
    """The profile is usable even if some requests time out on a busy machine, but not if a load does not run."""
    if 'error' in result:
        raise SystemExit(f'the training load "{load}" failed: {result["error"]}')


def main() -> None:
    given = clusters.options(__doc__, port=19601)
    with TrainedCluster(given, KEYS) as cluster:
        check('preload', cluster.resp_preload(cluster.places[cluster.leader()]))
        check('preload', cluster.preload())
        cluster.restart()
        for places in ([cluster.places[cluster.leader()]], cluster.places):
            for load in RESP_LOADS:
                check(load, cluster.resp_load(places, *load.split(), '--seconds', 1, *cluster.data_flags()))
        for load in GRPC_LOADS:
            workload, *flags = load.split()
            clusters.wait_until(cluster.grpc_leader, 'the namespace `etcd` has a leader')
            check(load, cluster.grpc_load([cluster.grpc_leader()], workload, '--seconds', 2, '--clients', 128,
                                          *cluster.data_flags(), *flags))
        cluster.dev('down')


if __name__ == '__main__':
    main()
