"""Load for switches_test.py from redis-py, with default settings, until standard input closes.

Prints "ready", and at the end a JSON object: for each client, its rounds and a count of each error.
usage: switch_load.py PORT...
"""
import collections
import concurrent.futures
import json
import sys
import threading

import redis

PORTS = sys.argv[1:]
ready = threading.Barrier(len(PORTS) + 1, timeout=60)
stopped = threading.Event()


def expect(reply, expected):
    assert reply == expected, f'got {reply}, expected {expected}'


def one_round(client, keys, value):
    a, b, c, d = keys
    expect(client.set(a, value), True)
    expect(client.get(a), value)
    expect(client.mset({b: value, c: value}), True)
    expect(client.setex(d, 600, value), True)
    expect(client.mget(keys), [value] * 4)
    expect(client.delete(a), 1)
    expect(client.delete(b, c), 2)
    expect(client.mget(keys), [None, None, None, value])


def run(port):
    name = f'redis-py:{port}'
    client = redis.Redis(host='127.0.0.1', port=int(port))
    rounds, errors = 0, collections.Counter()
    while not stopped.is_set():
        try:
            one_round(client, [f'{name}:{letter}' for letter in 'abcd'], b'%d' % rounds)
        except (redis.RedisError, AssertionError) as error:
            errors[str(error)] += 1
        rounds += 1
        if rounds == 1:
            ready.wait()
    return name, {'rounds': rounds, 'errors': errors}


with concurrent.futures.ThreadPoolExecutor(len(PORTS)) as pool:
    results = pool.map(run, PORTS)
    try:
        ready.wait()
        print('ready', flush=True)
        sys.stdin.read()
    finally:
        stopped.set()
    print(json.dumps(dict(results)))
