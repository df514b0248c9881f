#!/usr/bin/env python3
"""Runs kube-apiserver on three nodes, and uses it through kubectl and a watch.

usage: kube_apiserver_test.py QUORATE_NODE|etcd [OBJECTS]      kube-apiserver and kubectl must be on PATH
"""
import itertools
import json
import subprocess
import sys
import threading
import time
import unittest

import kube_apiserver
from common import wait_until
from etcd_cluster import encoded, post
from kube_apiserver import config_map

SERVER = sys.argv.pop(1)
OBJECTS = int(sys.argv.pop(1)) if sys.argv[1:] and sys.argv[1].isdigit() else 5000
PAGE = 100
LEADER_KILLS = 10


class ApiServerTestCase(kube_apiserver.TestCase):
    store = SERVER

    def setUp(self):
        self.namespace = self.id().split('.')[-1].replace('_', '-')[:30].rstrip('-')
        self.path = f'/api/v1/namespaces/{self.namespace}/configmaps'
        self.kubectl('create', 'namespace', self.namespace)

    def kubectl(self, *words, items=None):
        done = subprocess.run(
            ['kubectl', '--kubeconfig=kubeconfig', '--cache-dir=cache', f'--namespace={self.namespace}', *words,
             *(['--filename=-'] if items else [])],
            input=json.dumps({'apiVersion': 'v1', 'kind': 'List', 'items': items}), cwd=self.directory, text=True, capture_output=True,
            check=False)
        self.assertEqual(done.returncode, 0, done.stderr[-2000:])
        return done.stdout


class ObjectsTest(ApiServerTestCase):
    compaction_interval = '5m'  # the default; a paged list fails if it takes longer

    def listed(self):
        return json.loads(self.kubectl('get', 'configmaps', f'--chunk-size={PAGE}', '--output=json'))['items']

    def stored_count(self):
        prefix = f'/registry/configmaps/{self.namespace}'
        query = {'key': encoded(prefix + '/'), 'range_end': encoded(prefix + '0'), 'count_only': True}
        return int(post(self.cluster.endpoints[1], 'kv/range', query)[1].get('count', 0))

    def create_update_list_delete(self, values):
        def contents(items):
            return [(item['metadata']['name'], item['data']['value']) for item in items]

        items = [config_map(f'object-{number:05}', value) for number, value in enumerate(values)]
        self.kubectl('create', '--validate=false', items=items)
        self.assertEqual(self.stored_count(), len(items))
        listed = self.listed()
        self.assertTrue(contents(listed) == contents(items), 'the list differs from the created objects')
        for item in listed:
            item['data']['value'] = item['data']['value'].upper()
        self.kubectl('replace', '--validate=false', items=listed)
        self.assertTrue(contents(self.listed()) == contents(listed), 'the list differs from the updated objects')
        self.kubectl('delete', '--wait=false', items=items)
        self.assertEqual((self.listed(), self.stored_count()), ([], 0))

    def test_many_objects(self):
        self.create_update_list_delete([f'value {number}' for number in range(OBJECTS)])

    def test_one_object_of_1_mib(self):
        self.create_update_list_delete(['x' * (1 << 20)])


class WatchTest(ApiServerTestCase):
    compaction_interval = '3s'

    def test_watch_through_leader_kills_and_compactions(self):
        cluster = self.cluster
        expected, seen = [], []
        with self.request('GET', self.path) as reply:
            start = json.load(reply)['metadata']['resourceVersion']

        def watch():
            """One request, without resuming: kube-apiserver ends it if its own watch of the store cannot continue."""
            with self.request('GET', f'{self.path}?watch=true&resourceVersion={start}') as lines:
                for event in map(json.loads, lines):
                    seen.append((event['type'], event['object']['metadata'].get('name') or event['object']))
                    if seen[-1] == ('ADDED', 'last'):
                        return

        numbers = itertools.count()

        def write():
            """Retries add no events: they conflict, change nothing or find nothing."""
            name = f'object-{next(numbers)}'
            for event, method, path, body, final in (('ADDED', 'POST', self.path, config_map(name, 'old'), (201, 409)),
                                                     ('MODIFIED', 'PUT', f'{self.path}/{name}', config_map(name, 'new'), (200,)),
                                                     ('DELETED', 'DELETE', f'{self.path}/{name}', None, (200, 404))):
                wait_until(lambda: self.status_of(method, path, body) in final, f'{method} {name} succeeds', 120)
                expected.append((event, name))

        def write_until_compacted(node):
            query = {'key': encoded('a')}
            query['revision'] = cluster.ask(node, 'kv/range', query)['header']['revision']

            def is_compacted():
                write()
                time.sleep(0.1)
                return 'compacted' in post(cluster.endpoints[node], 'kv/range', query)[1].get('message', '')

            wait_until(is_compacted, 'kube-apiserver has compacted the history')

        watcher = threading.Thread(target=watch, daemon=True)
        watcher.start()
        for kill in range(LEADER_KILLS):
            leader = cluster.leader()
            killer = threading.Timer(0.05 + kill / 300, cluster.kill, [leader])  # during a write
            killer.start()
            while killer.is_alive():
                write()
            write()
            cluster.start(leader)
            cluster.wait_for(*cluster.ids)
            write_until_compacted(leader)
        self.assertEqual(self.status_of('POST', self.path, config_map('last', '')), 201)
        watcher.join(60)
        self.assertEqual(seen, [*expected, ('ADDED', 'last')])
        print(f'{len(seen)} events through {LEADER_KILLS} leader kills and compactions')


if __name__ == '__main__':
    unittest.main()
