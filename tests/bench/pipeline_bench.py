#!/usr/bin/env python3
"""Measures a pipeline of dependent pairs of commands, relative to one of as many SETs in the same round."""
import statistics
import time

import clusters
from common import request
from local_cluster import Client, Error

TARGET = 4


def seconds_of(client, commands):
    """From sending the first command until the last reply is read."""
    encoded = b''.join(request(*words) for words in commands)
    start = time.monotonic()
    client.socket.sendall(encoded)
    replies = [client.read() for _ in commands]
    seconds = time.monotonic() - start
    errors = [reply for reply in replies if isinstance(reply, Error)]
    if errors:
        raise SystemExit(f'{len(errors)} commands failed: {errors[0]}')
    return seconds


def pipelines(pairs):
    """By name. The first is the baseline, and writes the keys that the second deletes."""
    keys = [f'key:{number}' for number in range(2 * pairs)]
    return {'SET, SET': [('SET', key, 'value') for key in keys],
            'GET, DEL': [(verb, key) for key in keys[:pairs] for verb in ('GET', 'DEL')],
            'SET, GET': [words for key in keys[:pairs] for words in (('SET', key, 'value'), ('GET', key))],
            'SET, GET on one key': [('SET', 'key', 'value'), ('GET', 'key')] * pairs}


def measure(client, given):
    """A row of the table for each kind of pair."""
    commands = pipelines(given.pairs)
    rounds = [[seconds_of(client, one) for one in commands.values()] for _ in range(given.rounds)]
    for column, name in list(enumerate(commands))[1:]:
        sets_ms, pairs_ms = (statistics.median(one[which] for one in rounds) * 1e3 for which in (0, column))
        ratio = statistics.median(one[column] / one[0] for one in rounds)
        yield [name, f'{sets_ms:.0f}', f'{pairs_ms:.0f}', f'{ratio:.1f}', 'met' if ratio <= TARGET else 'MISSED']


def main():
    given = clusters.options(__doc__, rounds=9, pairs=2000)
    rows = []
    with clusters.Quorate(given) as cluster:
        for mode, namespace, route, distance in (('strong', 'default', 'the leader', 0), ('strong', 'default', 'a follower', 1),
                                                 ('eventual', 'carts', 'any node', 0)):
            with Client(given.port + (cluster.leader() + distance) % 3, namespace) as client:
                client.retry('SET', 'ready', 1)
                rows += [[mode, route, *row] for row in measure(client, given)]
    clusters.table(['mode', 'client at', 'pairs', 'SETs ms', 'pairs ms', 'relative to SETs', f'≤ {TARGET}'], rows)


if __name__ == '__main__':
    main()
