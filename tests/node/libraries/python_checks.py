"""Python's lock, rate-limit, cache and session libraries, as their documentation uses them.

usage: python_checks.py CHECK strong|eventual URL URL URL
Each check imports its own library, so it runs where only that one is installed.
"""
import concurrent.futures
import sys
import time
import unittest

import redis

CHECK, MODE, *URLS = sys.argv[1:]
expect = unittest.TestCase()


def settle(read, expected):
    """In a strong namespace the first read must be right. In an eventual one, the nodes get time to converge."""
    until = time.monotonic() + (30 if MODE == 'eventual' else 0)
    while (found := read()) != expected and time.monotonic() < until:
        time.sleep(0.01)
    expect.assertEqual(found, expected)


def concurrently(count, work):
    """The results of work(0) to work(count - 1), from 20 threads."""
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        return list(pool.map(work, range(count)))


def redis_py_lock():
    clients = [redis.from_url(url) for url in URLS]
    first, second = (client.lock('lock', timeout=60) for client in clients[:2])
    assert first.acquire(blocking=False) and not second.acquire(blocking=False)
    assert first.owned() and second.locked() and not second.owned()
    assert first.extend(600) and clients[2].ttl('lock') > 600
    assert first.reacquire() and 0 < clients[2].ttl('lock') <= 60
    first.release()
    assert not second.locked()

    expired = clients[0].lock('lock', timeout=0.05)
    assert expired.acquire(blocking=False) and second.acquire(blocking_timeout=30)
    expect.assertRaises(redis.exceptions.LockNotOwnedError, expired.release)
    second.release()

    def add_one(number):
        client = clients[number % 3]
        with client.lock('lock', timeout=60, sleep=0.01):
            client.set('guarded', int(client.get('guarded') or 0) + 1)

    concurrently(40, add_one)
    expect.assertEqual(clients[0].get('guarded'), b'40')


def limits_fixed_window():
    import limits.storage
    import limits.strategies
    stores = [limits.storage.storage_from_string(url) for url in URLS]
    limit = limits.parse('100/hour')
    for strategy in (limits.strategies.FixedWindowRateLimiter, limits.strategies.FixedWindowElasticExpiryRateLimiter):
        limiters = [strategy(store) for store in stores]
        expect.assertEqual(sum(concurrently(400, lambda number: limiters[number % 3].hit(limit, 'ann'))), 100)
        reset_at, remaining = limiters[0].get_window_stats(limit, 'ann')
        assert remaining == 0 and time.time() < reset_at <= time.time() + 3601
        limiters[1].clear(limit, 'ann')
        assert limiters[2].test(limit, 'ann')
    assert limiters[0].hit(limit, 'bob') and stores[0].check()
    expect.assertEqual(stores[1].reset(), 1)


def django_caches(backend):
    import django.conf
    django.conf.settings.configure(CACHES={url: {'BACKEND': backend, 'LOCATION': url} for url in URLS})
    from django.core.cache import caches
    return [caches[url] for url in URLS]


def check_django_api(caches):
    first, second, third = caches
    first.set('user', {'name': 'ann'}, 60)
    expect.assertEqual(second.get('user'), {'name': 'ann'})
    assert not second.add('user', 1) and second.add('other', 1) and third.touch('user', 600) and third.touch('user', None)
    first.set_many({'a': 1, 'b': [2]}, 60)
    expect.assertEqual(second.get_many(['a', 'b', 'c']), {'a': 1, 'b': [2]})
    expect.assertEqual(third.get_or_set('c', 3), 3)
    first.delete_many(['a', 'b'])
    assert 'a' not in second and third.delete('c') and not third.delete('c')
    first.set('count', 0)
    expect.assertEqual(sorted(concurrently(400, lambda number: caches[number % 3].incr('count'))), list(range(1, 401)))
    expect.assertEqual(second.decr('count', 10), 390)
    expect.assertRaises(ValueError, first.incr, 'absent')
    expect.assertEqual(first.incr_version('user'), 2)
    expect.assertEqual(second.get('user', version=2), {'name': 'ann'})
    first.clear()
    assert third.get('count') is None


def django_cache():
    check_django_api(django_caches('django.core.cache.backends.redis.RedisCache'))


def django_redis():
    caches = django_caches('django_redis.cache.RedisCache')
    check_django_api(caches)
    first, second, third = caches
    first.set_many({f'page:{number}': number for number in range(50)}, 60)
    assert len(second.keys('page:*')) == len(set(third.iter_keys('page:*'))) == 50
    assert 0 < second.ttl('page:1') <= 60 and second.persist('page:1') and third.ttl('page:1') is None
    expect.assertEqual(first.delete_pattern('page:*'), 50)
    with first.lock('job', timeout=60):
        assert not second.lock('job').acquire(blocking=False)
    assert not third.lock('job').locked()


def flask_limiter():
    import flask
    import flask_limiter

    def serve(url):
        app = flask.Flask(__name__)
        app.add_url_rule('/', 'index', lambda: 'hello')
        return app, flask_limiter.Limiter(lambda: 'ann', app=app, storage_uri=url, default_limits=['20/hour'])

    servers = [serve(url) for url in URLS]
    statuses = concurrently(60, lambda number: servers[number % 3][0].test_client().get('/').status_code)
    expect.assertEqual(sorted(statuses), [200] * 20 + [429] * 40)


def flask_caching():
    import flask
    import flask_caching
    first, second, third = (flask_caching.Cache(flask.Flask(__name__), config={'CACHE_TYPE': 'RedisCache', 'CACHE_REDIS_URL': url})
                            for url in URLS)
    assert first.set('user', {'name': 'ann'}) and first.set_many({'a': 1, 'b': 2})
    settle(lambda: second.get_many('user', 'a', 'b'), [{'name': 'ann'}, 1, 2])
    if MODE == 'strong':
        assert third.add('new', 1) and not first.add('new', 2) and second.cache.inc('count') == 1
    assert second.delete('a') and second.clear()
    settle(lambda: third.get_many('user', 'a', 'b'), [None] * 3)


def flask_session():
    import flask
    import flask_session

    def visit():
        flask.session['visits'] = flask.session.get('visits', 0) + 1
        return str(flask.session['visits'])

    def serve(url):
        app = flask.Flask(__name__)
        app.config.update(SESSION_TYPE='redis', SESSION_REDIS=redis.from_url(url))
        flask_session.Session(app)
        app.add_url_rule('/', 'visit', visit)
        return app.test_client(use_cookies=False)

    cookie = ''
    for number, url in enumerate(URLS, 1):
        response = serve(url).get('/', headers={'Cookie': cookie})
        expect.assertEqual(response.text, str(number))
        cookie = response.headers['Set-Cookie'].split(';')[0]
        key = cookie.replace('=', ':')
        settle(lambda: len({redis.from_url(other).get(key) for other in URLS}), 1)


def dogpile_cache():
    import dogpile.cache
    options = {'redis_expiration_time': 600, 'distributed_lock': True, 'thread_local_lock': False, 'lock_timeout': 60}
    regions = [dogpile.cache.make_region().configure('dogpile.cache.redis', arguments={'url': url, **options}) for url in URLS]
    computed = []

    def compute():
        computed.append(time.sleep(0.1))
        return 'page'

    expect.assertEqual(concurrently(20, lambda number: regions[number % 3].get_or_create('page', compute)), ['page'] * 20)
    expect.assertEqual(len(computed), 1)


globals()[CHECK]()
