"""Measures the write pause of a mode switch, and convergence after a partition. Both need `default` to be eventual, and leave it so."""
import contextlib
import json
import os
import signal
import subprocess
import time

import clusters  # first: it adds tests/node to the module path
import peers_measure
from local_cluster import Client

PUTS_PER_SECOND = 2000
TIMEOUT_SECONDS = 30
PIPELINE_DEPTH = 1000
PEER_PORTS_AHEAD = 100  # of the client ports, in `quorate dev`


def slowest_put_ms(cluster: clusters.Quorate, mode: str) -> float:
    """Of puts that arrive at all nodes at a fixed rate, while the namespace switches to this mode."""
    command = [cluster.cli(), 'bench', 'set', '--rate', PUTS_PER_SECOND, '--seconds', TIMEOUT_SECONDS, *cluster.data_flags(),
               '--at', ','.join(cluster.places), '--json']
    with subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, text=True) as generator:
        try:
            time.sleep(0.9)  # it does not count its first half second
            begun = time.monotonic()
            cluster.switch(mode)
            for place in cluster.places:
                clusters.ask(place, 'SET', 'resumed', 1)  # returns when the pause has ended on that node
            time.sleep(0.2)
            needed = time.monotonic() - begun
        finally:
            generator.send_signal(signal.SIGINT)
        result = peers_measure.checked(json.loads(generator.communicate()[0]), f'the load during the switch to {mode}')
    if result['seconds'] < needed:
        raise SystemExit(f'the load did not cover the switch to {mode}')
    return float(result['most_us']) / 1e3


def switch(cluster: clusters.Quorate) -> dict[str, float]:
    return {'no_switch_ms': slowest_put_ms(cluster, 'eventual'), 'to_strong_ms': slowest_put_ms(cluster, 'strong'),
            'to_eventual_ms': slowest_put_ms(cluster, 'eventual')}


def put_all(client: Client, keys: list[str]) -> dict[str, bytes]:
    """Returns the last value of each key."""
    rows = [(key, os.urandom(clusters.VALUE_BYTES)) for key in keys]
    for first in range(0, len(rows), PIPELINE_DEPTH):
        if errors := set(client.pipeline([('SET', *row) for row in rows[first:first + PIPELINE_DEPTH]])) - {'OK'}:
            raise SystemExit(f'a put in the partition failed: {errors.pop()}')
    return dict(rows)


def has_rows(client: Client, rows: dict[str, bytes]) -> bool:
    keys = list(rows)
    pages = (keys[first:first + PIPELINE_DEPTH] for first in range(0, len(keys), PIPELINE_DEPTH))
    return all(client('MGET', *page) == [rows[key] for key in page] for page in pages)


def converge(cluster: clusters.Quorate, puts: int) -> dict[str, float]:
    """Node 3 is partitioned, while it and node 1 each write to their half of the keys."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Client(cluster.given.port + i)) for i in range(3)]
        clients[2].retry('CLUSTER.CUT', 1, 2)  # closes its connections, so the next ones count their bytes from zero
        rows, last_rows = {}, {}
        for side, client in enumerate(clients[::2]):
            rows |= put_all(client, [f'key:{i % max(1, cluster.keys // 2) * 2 + side}' for i in range(puts)])
            last_rows |= put_all(client, [f'last:{side}'])  # a node's writes are replicated in order
        peers_measure.settle([cluster])
        if any(has_rows(client, last_rows) for client in clients):
            raise SystemExit('a write has crossed the partition')
        begun = time.monotonic()
        clients[2].retry('CLUSTER.CUT')
        while not all(has_rows(client, last_rows) for client in clients):
            if time.monotonic() > begun + TIMEOUT_SECONDS:
                raise SystemExit(f'the nodes have not converged in {TIMEOUT_SECONDS} s')
            time.sleep(0.002)
        seconds = time.monotonic() - begun
        traffic = clusters.traffic_bytes(cluster.processes[2], [cluster.given.port + PEER_PORTS_AHEAD + i for i in range(3)])
        if not all(has_rows(client, rows) for client in clients):
            raise SystemExit('a node lacks a write of the partition')
    return {'converge_ms': round(seconds * 1e3, 1), 'traffic_kb': round(traffic / 1e3, 1), 'bytes_per_put': round(traffic / (2 * puts))}
