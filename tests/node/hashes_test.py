#!/usr/bin/env python3
"""Session stores and carts that use hashes, in a namespace with last-writer-wins hashes.

usage: hashes_test.py QUORATE QUORATE_NODE
"""
import collections
import concurrent.futures
import itertools
import pathlib
import subprocess
import sys
import threading
import unittest

import admin_api
from common import memory_directory, wait_until
from local_cluster import Cluster, Error, unpack

QUORATE, NODE = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
EXPIRY_MS = 5_000_000_000_000
TEMPORARY = ('INDOUBT', 'TRYAGAIN', 'CLUSTERDOWN', 'LOADING', 'BUSY')


def as_dict(reply):
    return dict(zip(reply[::2], reply[1::2]))


class Shop:
    """One application server. `acknowledged` has (key, field) for each write that must be present or listed."""

    def __init__(self, client, name):
        self.client, self.name = client, name
        self.acknowledged = set()
        self.visits = 0  # in which every command succeeded

    def succeeds(self, *commands):
        """Sends them as a pipeline."""
        errors = [reply for reply in self.client.pipeline(commands) if isinstance(reply, Error)]
        # After a failure, a node in fallback may lack the session.
        assert all(error.startswith((*TEMPORARY, 'ERR no such key')) for error in errors), (commands, errors)
        return not errors

    def spring_session(self, visit):
        """RedisSessionRepository: a first request, and a login that changes the session's ID."""
        first, second = f'spring:first:{visit}', f'spring:{visit}'
        steps = [('HMSET', first, 'creationTime', 1, 'lastAccessedTime', 1), ('PEXPIREAT', first, EXPIRY_MS), ('HGETALL', first),
                 ('EXISTS', first), ('RENAME', first, second), ('HMSET', second, 'lastAccessedTime', 2, 'user', 'ann'),
                 ('PEXPIREAT', second, EXPIRY_MS)]
        return {(second, b'creationTime'), (second, b'user')} if all(map(self.succeeds, steps)) else None

    def aspnet_cache(self, visit):
        """RedisCache: Set, and a Get that slides the expiry."""
        key = f'aspnet:{visit}'
        steps = [[('HMSET', key, 'absexp', -1, 'sldexp', 12_000_000_000, 'data', b'\2\0\xff'), ('EXPIRE', key, 1200)],
                 [('HMGET', key, 'absexp', 'sldexp', 'data')], [('EXPIRE', key, 1200)]]
        return {(key, b'data')} if all(self.succeeds(*step) for step in steps) else None

    def cart(self, visit):
        """All servers change this one."""
        return {('cart', visit.encode())} if self.succeeds(('HSET', 'cart', visit, 1), ('EXPIRE', 'cart', 1200)) else None

    def serve(self, stop):
        for number in itertools.count():
            written = [use(f'{self.name}:{number}') for use in (self.spring_session, self.aspnet_cache, self.cart)]
            self.acknowledged.update(*filter(None, written))
            self.visits += all(written)
            if stop.wait(0.03):
                return


class HashesTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(self.enterContext(memory_directory()), 7000, allow_faults=True))
        self.cluster.create(NODE)
        self.cluster.wait_for_latest_version()
        self.one, self.two, self.three = (self.enterContext(self.cluster.client(node)) for node in self.cluster.ids)
        admin_api.move_leader(self.cluster, 'default', 1)

    def cli(self, line):
        done = subprocess.run([QUORATE, *line.split(), '--at', self.cluster.place(1)], text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def allow_hashes(self):
        self.cli('ns hashes default lww')
        for client in self.one, self.two, self.three:
            wait_until(lambda: client.fields('NS.INFO', 'default').get('hashes') == 'lww', 'the node has the option')

    def listed_values(self):
        for command in 'NS.CONFLICTS', 'NS.LATE':
            cursor = ()
            while cursor is not None:
                page = as_dict(self.one.retry(command, 'default', *cursor))
                yield from ((record[b'key'].decode(), record.get(b'value')) for record in map(as_dict, page[b'records']))
                cursor = (page[b'next'],) if page.get(b'next') else None

    def missing(self, writes):
        """Requires: the namespace is strong."""
        fields = collections.defaultdict(set)
        for key in {key for key, _ in writes}:
            fields[key].update(self.one.retry('HKEYS', key))
        for key, value in self.listed_values():
            if value is not None:
                fields[key].update(self.one.pipeline([('SET', 'listed', value), ('HKEYS', 'listed')])[1])
        return {(key, field) for key, field in writes if field not in fields[key]}

    def test_every_write_through_a_lost_zone_and_both_switches_is_present_or_listed(self):
        self.allow_hashes()
        self.one.retry('NS.FALLBACK', 'default', 'ALLOW')
        self.three.retry('GET', 'absent')
        shops = [Shop(self.enterContext(self.cluster.client(node)), name) for name, node in enumerate((1, 2, 3, 3))]
        pool, stop = self.enterContext(concurrent.futures.ThreadPoolExecutor(len(shops))), threading.Event()
        self.addCleanup(stop.set)
        servers = [pool.submit(shop.serve, stop) for shop in shops]

        def all_shops_serve(when):
            for shop, server in zip(shops, servers):
                wanted = shop.visits + 5
                wait_until(lambda: shop.visits >= wanted or server.done() and server.result(), f'shop {shop.name} serves {when}')

        all_shops_serve('in strong mode')
        self.three.retry('CLUSTER.CUT', 1, 2)
        self.three.retry('NS.FALLBACK', 'default', 'START')
        all_shops_serve('in fallback')
        self.three.retry('CLUSTER.CUT')
        self.one.retry('NS.FALLBACK', 'default', 'DENY')
        self.one.switch('default', 'eventual')
        all_shops_serve('in eventual mode')
        self.three.retry('CLUSTER.CUT', 1, 2)
        all_shops_serve('in a partition')
        wait_until(lambda: self.one('NS.MODE', 'default', 'strong', 'WITHOUT', 3) == 'OK', 'the majority is strong')
        all_shops_serve('after a switch without node 3')
        self.three.retry('CLUSTER.CUT')
        wait_until(lambda: self.three.fields('NS.INFO', 'default')['mode'] == 'strong', 'node 3 is strong')
        all_shops_serve('in strong mode again')
        stop.set()
        for server in servers:
            server.result()

        writes = set().union(*(shop.acknowledged for shop in shops))
        wait_until(lambda: not self.missing(writes), 'every write is present or listed', 30)
        self.assertIn('cart', dict(self.listed_values()))

    def test_a_conflict_shows_the_fields_that_were_lost(self):
        self.allow_hashes()
        self.one.switch('default', 'eventual')
        self.three.retry('HSET', 'cart', 'apples', 1)
        wait_until(lambda: self.one('HLEN', 'cart') == 1, 'node 1 has the cart')
        self.three.retry('CLUSTER.CUT', 1, 2)
        self.assertEqual([self.three('HSET', 'cart', 'pears', 2), self.one('HSET', 'cart', 'plums', 3)], [1, 1])
        self.three.retry('CLUSTER.CUT')
        wait_until(lambda: self.three('HKEYS', 'cart') == self.one('HKEYS', 'cart'), 'the nodes agree')
        lost = '"plums": "3"' if self.one('HEXISTS', 'cart', 'pears') else '"pears": "2"'
        wait_until(lambda: f'hash {{"apples": "1", {lost}}}' in self.cli('ns conflicts default'), 'the conflict is listed')

    def test_a_node_that_restarts_without_a_quorum_keeps_the_option(self):
        self.one.switch('default', 'eventual')
        self.assertRegex(self.three('HSET', 'cart', 'apples', 1), '^WRONGMODE .* NS.HASHES default LWW .* only the last keeps its fields')
        self.allow_hashes()
        self.three.retry('HSET', 'cart', 'apples', 1)
        self.cluster.kill()
        self.cluster.start(NODE, 3)
        with self.cluster.client(3) as client:
            wait_until(lambda: client('HSET', 'cart', 'pears', 2) == 1, 'node 3 takes the write', 20)
            self.assertEqual(client('HKEYS', 'cart'), [b'apples', b'pears'])

    def test_a_switch_warns_of_commands_that_any_node_has_served(self):
        self.assertIn('nothing blocks it', self.cli('ns mode default eventual --check'))
        self.two.retry('HSET', 'cart', 'apples', 1)
        self.three.retry('INCR', 'visits')
        wait_until(lambda: 'in the last hour: HSET, INCR; `quorate ns hashes default lww`' in self.cli('ns mode default eventual --check'),
                   'the dry run names both commands')
        self.assertNotIn('nothing blocks it', self.cli('ns mode default eventual --check'))
        self.allow_hashes()
        self.assertIn('in the last hour: INCR\n', self.cli('ns mode default eventual'))

    def test_a_watcher_gets_fields_and_members(self):
        watcher = self.enterContext(self.cluster.client(1))
        self.assertEqual(as_dict(watcher('KV.WATCH', 'config:'))[b'kind'], b'created')
        self.one.retry('HSET', 'config:limits', 'rate', 5, 'burst', 9)
        self.one.retry('SADD', 'config:zones', 'east')
        events = []
        while len(events) < 2:
            events += map(as_dict, as_dict(watcher.read()).get(b'events', []))
        self.assertEqual([(event[b'value_type'], event[b'value']) for event in events],
                         [(b'hash', [b'rate', b'5', b'burst', b'9']), (b'set', [b'east'])])


class StoredHashesTest(unittest.TestCase):
    def test_the_stored_directory_opens(self):
        cluster = self.enterContext(Cluster(self.enterContext(memory_directory()), 7000, 1))
        unpack('hashes-8.tar.xz', cluster.directory)
        cluster.start(NODE, 1)
        with cluster.client(1) as client:
            self.assertEqual(client.retry('HGETALL', 'hash'), [b'a', b'1', b'c', b'3'])
            self.assertEqual(client.pipeline([('SMEMBERS', 'set'), ('GET', 'text'), ('DBSIZE',)]), [[b'y'], b'2', 3])
        for name in 'compacted', 'logged':
            with cluster.client(1, name) as client:
                self.assertEqual(client.retry('HSET', 'cart', 'apples', 1), 1)


if __name__ == '__main__':
    unittest.main()
