#!/usr/bin/env python3
"""redis-py, ioredis and node-redis, with default settings and at every node, see no error and no wrong reply during mode switches.

usage: switches_test.py QUORATE_NODE DIRECTORY [SWITCHES]
DIRECTORY is where npm_install.sh has installed the Node.js clients. SWITCHES defaults to 100.
"""
import contextlib
import json
import pathlib
import subprocess
import sys
import tempfile

from common import wait_until
from local_cluster import Cluster

PORT = 16400
LOADS = pathlib.Path(__file__).resolve().parent / 'clients'


def wait_for_rounds(client, names):
    """Returns when each of the named clients has written its key `d` again."""
    keys = [f'{name}:d' for name in names]
    before = client.retry('MGET', *keys)
    wait_until(lambda: all(old != new for old, new in zip(before, client.retry('MGET', *keys))), 'every client continues')


def main(node, modules, switches='100'):
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster(stack.enter_context(tempfile.TemporaryDirectory()), PORT))
        cluster.create(pathlib.Path(node).resolve())
        admins = [stack.enter_context(cluster.client(one)) for one in cluster.ids]
        for admin in admins:
            admin.retry('SETEX', 'ready', 600, 1)
        ports = [str(PORT + one) for one in cluster.ids]
        names = [f'{library}:{port}' for library in ('redis-py', 'ioredis', 'node-redis') for port in ports]
        loads = []
        for command in (['/usr/bin/python3', LOADS / 'switch_load.py'],
                        ['node', LOADS / 'switch_load.mjs', pathlib.Path(modules).resolve()]):
            loads.append(stack.enter_context(subprocess.Popen([*command, *ports], stdin=subprocess.PIPE, stdout=subprocess.PIPE)))
            stack.callback(loads[-1].kill)
        for load in loads:
            assert load.stdout.readline() == b'ready\n', f'{load.args} did not start'

        for number in range(int(switches)):
            admin = admins[number % len(admins)]
            admin.switch('default', ('eventual', 'strong')[number % 2])
            wait_for_rounds(admin, names)

        results = {}
        for load in loads:
            results.update(json.loads(load.communicate(timeout=60)[0]))
    for name in names:
        print(name, results[name])
    assert not any(results[name]['errors'] for name in names), 'clients saw errors'
    print(f'{switches} switches without an error')


if __name__ == '__main__':
    main(*sys.argv[1:])
