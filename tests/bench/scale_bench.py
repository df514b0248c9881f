#!/usr/bin/env python3
"""Measures time and memory with ten million keys in one namespace: loading, a snapshot transfer, a restart and both mode switches."""
import socket
import time

import clusters

AT_ONCE = 1000


def key_of(number):
    return b'key:%010d' % (number * 2_654_435_761 % 2**32)  # each once, in no order


def value_of(number):
    return b'%0100d' % number


def fill(place, numbers):
    host, port = place.split(':')
    with socket.create_connection((host, int(port)), timeout=60) as connection, connection.makefile('rb') as replies:
        for first in range(0, len(numbers), AT_ONCE):
            left = numbers[first:first + AT_ONCE]
            while left:
                connection.sendall(b''.join(b'SET %s %s\r\n' % (key_of(number), value_of(number)) for number in left))
                left = [number for number in left if replies.readline() != b'+OK\r\n']
            if first % 500_000 == 0:
                clusters.progress(f'{first} of {len(numbers)} keys')


def wait_until_whole(cluster, keys):
    """Each node by what it has itself."""
    for place in cluster.places:
        clusters.wait_until(lambda at=place: clusters.ask(at, 'DBSIZE') == f':{keys}\r\n', f'{place} has all keys', seconds=1800)
        for number in range(0, keys, keys // 20 + 1):
            found = clusters.ask(place, 'KV.GET', key_of(number), 'CONSISTENCY', 'local')
            assert value_of(number).decode() in found, (place, number, found)


def main():
    given = clusters.options(__doc__, keys=10_000_000)
    more = given.keys // 100
    rows = []
    with clusters.Quorate(given) as cluster:

        def step(name, *acts):
            clusters.progress(name)
            begun = time.monotonic()
            for act in acts:
                act()
            peak = max(clusters.figure_of(process, 'status', 'VmHWM') for process in cluster.running() if process)
            rows.append([name, f'{time.monotonic() - begun:.1f}', peak // 1024])

        def start():
            # It gives up waiting long before a state of this size has come; the node goes on.
            cluster.dev('up', may_fail=True)
            wait_until_whole(cluster, given.keys)

        def switch(mode):
            cluster.quorate('ns', 'mode', 'default', mode, '--watch', '--at', cluster.places[0])

        cluster.dev('kill', 3)
        step(f'write {given.keys} keys with one node down', lambda: fill(cluster.places[0], range(given.keys)))
        step('that node receives a snapshot', start)
        cluster.dev('kill', 'all')
        step('restart all nodes after kill -9', start)
        step('switch to eventual', lambda: switch('eventual'))
        step(f'write {more} more keys', lambda: fill(cluster.places[1], range(given.keys, given.keys + more)))
        step('switch to strong', lambda: switch('strong'), lambda: wait_until_whole(cluster, given.keys + more))
    clusters.table(['step', 'seconds', 'peak RSS of a node since its start, MB'], rows)


if __name__ == '__main__':
    main()
