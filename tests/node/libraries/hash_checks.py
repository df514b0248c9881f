"""Users of hashes and sets, under load while the leader is killed.

usage: hash_checks.py CHECK_failover strong URL URL URL
The cart uses redis-py itself. The `replayed_` checks do not run their libraries, which Debian, npm and conda-forge lack:
they send the commands that the library's source sends, and scripts with the same calls.
"""
import concurrent.futures
import itertools
import sys
import threading
import time
import unittest

import redis

CHECK, _, *URLS = sys.argv[1:]
expect = unittest.TestCase()


def through_failover(step):
    """Calls step(client, number) from two threads for each node, until 60 calls have succeeded after the kill.

    Returns the client of a surviving node, the results of the calls that succeeded by their numbers, and the number of
    the others.
    """
    done, failed, numbers, stop = {}, [], itertools.count(), threading.Event()

    def work(url):
        client = redis.from_url(url, decode_responses=True)
        try:
            while not stop.is_set():
                number = next(numbers)
                try:
                    done[number] = step(client, number)
                except redis.RedisError as error:
                    if isinstance(error, redis.ResponseError) and not str(error).startswith(('INDOUBT', 'TRYAGAIN', 'CLUSTERDOWN')):
                        raise
                    failed.append(error)
                    time.sleep(0.1)
        finally:
            stop.set()

    def wait_for_successes():
        target = len(done) + 60
        while len(done) < target and not stop.wait(0.01):
            pass

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        workers = [pool.submit(work, url) for url in URLS * 2]
        wait_for_successes()
        print('running', flush=True)
        survivor = input()
        wait_for_successes()
        stop.set()
    for worker in workers:
        worker.result()
    return redis.from_url(survivor, decode_responses=True), done, len(failed)


def redis_py_cart():
    """All threads change one hash. No increment is lost or repeated."""
    def step(client, number):
        assert client.hset('cart', f'item:{number}', 1) == 1
        if number % 2:
            assert client.hdel('cart', f'item:{number}') == 1
        return client.hincrby('cart', 'apples', 1)

    client, done, failures = through_failover(step)
    cart = client.hgetall('cart')
    expect.assertEqual(len(set(done.values())), len(done))
    expect.assertIn(int(cart['apples']), range(max(done.values()), len(done) + failures + 1))
    for number in done:
        expect.assertEqual(f'item:{number}' in cart, number % 2 == 0)


def replayed_spring_session():
    """RedisSessionRepository: a first request, a login that changes the session's ID, and for every other user a logout."""
    times = {'creationTime': '1', 'maxInactiveInterval': '1800', 'lastAccessedTime': '1'}
    login = {'lastAccessedTime': '2', 'sessionAttr:user': 'ann'}

    def save(client, key, fields):
        assert client.execute_command('HMSET', key, *itertools.chain(*fields.items()))
        assert client.pexpireat(key, int(time.time() + 1800) * 1000)

    def step(client, number):
        first, second = f'spring:session:sessions:first-{number}', f'spring:session:sessions:{number}'
        save(client, first, times)
        expect.assertEqual(client.hgetall(first), times)
        assert client.exists(first) and client.rename(first, second)
        save(client, second, login)
        if number % 2:
            assert client.delete(second) == 1

    client, done, _ = through_failover(step)
    for number in done:
        key = f'spring:session:sessions:{number}'
        expect.assertEqual(client.hgetall(f'spring:session:sessions:first-{number}'), {})
        expect.assertEqual((client.hgetall(key), client.ttl(key) > 0), ({}, False) if number % 2 else (times | login, True))


def replayed_aspnet_cache():
    """RedisCache: Set with a sliding expiry, Get, and for every other key Remove."""
    names, values = ['absexp', 'sldexp', 'data'], ['-1', '12000000000', '\2\0\0\1session']

    def step(client, number):
        expect.assertEqual(client.hmget(number, names), [None] * 3)
        batch = client.pipeline(transaction=False)
        batch.execute_command('HMSET', number, *itertools.chain(*zip(names, values)))
        batch.expire(number, 1200)
        for reply in batch.execute(raise_on_error=False):
            if isinstance(reply, Exception):
                raise reply
        expect.assertEqual(client.hmget(number, names), values)
        assert client.ttl(number) > 0 and client.expire(number, 1200)
        if number % 2:
            assert client.unlink(number) == 1

    client, done, _ = through_failover(step)
    for number in done:
        expect.assertEqual(client.hmget(number, names), [None] * 3 if number % 2 else values)


# A string from an old release of Dapr is replaced. The ETag is the field `version`.
DAPR_SAVE = """
local version = redis.pcall('HGET', KEYS[1], 'version')
local is_string = type(version) == 'table'
if is_string then redis.call('DEL', KEYS[1]) end
redis.pcall('HGET', KEYS[1], 'first-write')
if version and not is_string and version ~= ARGV[1] then error('stale ETag') end
redis.call('HSET', KEYS[1], 'data', ARGV[2])
return redis.call('HINCRBY', KEYS[1], 'version', 1)"""
DAPR_DELETE = "if redis.pcall('HGET', KEYS[1], 'version') ~= ARGV[1] then error('stale ETag') end return redis.call('DEL', KEYS[1])"


def replayed_dapr_state():
    """The state store: reads that fall back to GET, saves and deletes with ETags, and a transaction."""
    def error_of(call, *arguments):
        try:
            return expect.fail(f'no error, but {call(*arguments)}')
        except redis.ResponseError as error:
            if 'WRONGTYPE' not in str(error) and 'stale ETag' not in str(error):
                raise
            return str(error)

    def step(client, number):
        key = f'app||{number}'
        client.set(key, 'old')
        expect.assertRegex(error_of(client.hgetall, key), '^WRONGTYPE')
        expect.assertEqual((client.get(key), client.eval(DAPR_SAVE, 1, key, 0, 'first')), ('old', 1))
        expect.assertEqual(client.hgetall(key), {'data': 'first', 'version': '1'})
        expect.assertIn('stale ETag', error_of(client.eval, DAPR_SAVE, 1, key, 7, 'stale'))
        transaction = client.pipeline().eval(DAPR_SAVE, 1, key, 1, 'second').expire(key, 600)
        expect.assertEqual(transaction.execute(), [2, True])
        if number % 2:
            assert client.eval(DAPR_DELETE, 1, key, 2) == 1

    expect.assertEqual(redis.from_url(URLS[0]).info('replication')['connected_slaves'], 0)  # so it sends no WAIT
    client, done, _ = through_failover(step)
    for number in done:
        expect.assertEqual(client.hgetall(f'app||{number}'), {} if number % 2 else {'data': 'second', 'version': '2'})


def replayed_flipper():
    """The Redis adapter: a feature is added, enabled for actors and a percentage, and every other one removed."""
    def step(client, number):
        assert client.sadd('flipper_features', number) == 1
        for field, value in ('actors/ann', 1), ('actors/bob', 1), ('percentage_of_time', 25):
            assert client.hset(number, field, value) == 1
        assert client.hdel(number, 'actors/bob') == 1
        if number % 2:
            expect.assertEqual(client.pipeline().srem('flipper_features', number).delete(number).execute(), [1, 1])

    client, done, _ = through_failover(step)
    features = client.smembers('flipper_features')
    for number in done:
        expect.assertEqual((str(number) in features, client.hgetall(number)),
                           (False, {}) if number % 2 else (True, {'actors/ann': '1', 'percentage_of_time': '25'}))


globals()[CHECK.removesuffix('_failover')]()
