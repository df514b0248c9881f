#!/usr/bin/python3
"""Moves a running Kubernetes control plane from etcd to Quorate, then measures both stores under the same large load.

Each store has three nodes. The full size needs about 8 GB of memory and 15 GB of disk space. kube-apiserver,
kube-controller-manager, kube-scheduler and kubeadm must be on PATH.
"""
import argparse
import base64
import concurrent.futures
import contextlib
import hashlib
import http.client
import json
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest

from common import wait_until
from etcd_cluster import NAMESPACE, Etcd, Quorate
from grpc_client import Api, failure
from grpc_main import main
from kube_apiserver import HEADERS, ApiServer, config_map

parser = argparse.ArgumentParser(description=__doc__, epilog='Other arguments are passed to unittest.')
parser.add_argument('quorate', type=pathlib.Path)
parser.add_argument('quorate_node', type=pathlib.Path)
parser.add_argument('--objects', type=int, default=50_000, help='ConfigMaps of 10 kB (default: %(default)s)')
parser.add_argument('--secrets', type=int, default=140, help='Secrets of 1 MB (default: %(default)s)')
parser.add_argument('--max-gap', type=float, default=10, help='seconds without writes that the move may take (default: %(default)s)')
OPTIONS, sys.argv[1:] = parser.parse_known_args()

ETCD_PORT, QUORATE_PORT = 17500, 17600
ETCD_FLAGS = [f'--quota-backend-bytes={8 << 30}']
OBJECT_BYTES, SECRET_BYTES = 10_000, 1_000_000
PAGE = 500  # as in kubectl
CLIENTS = 16
LEADER_KILLS = 3
DEFAULT = '/api/v1/namespaces/default'
LARGE = '/api/v1/namespaces/large'
DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments'
LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases'


def random_text(seed, size):
    """Base64, which neither store can compress by much."""
    return base64.b64encode(random.Random(seed).randbytes(size * 3 // 4)).decode()


def memory_mb(process, field):
    return int(re.search(rf'{field}:\s*(\d+)', pathlib.Path(f'/proc/{process.pid}/status').read_text())[1]) / 1000


def digest_of(data):
    return hashlib.sha256(data['value'].encode()).digest()


class Writer(threading.Thread):
    """Creates ConfigMaps one after another, each until it is accepted."""

    def __init__(self, server):
        super().__init__(daemon=True)
        self.server = server
        self.accepted = {}  # the time of the acknowledgement, by name
        self.ends = False

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.ends = True
        self.join()

    def run(self):
        prefix = f'written-{time.monotonic_ns()}'
        while not self.ends:
            name = f'{prefix}-{len(self.accepted)}'
            if self.server.status_of('POST', f'{DEFAULT}/configmaps', config_map(name, '')) in (201, 409):
                self.accepted[name] = time.monotonic()
                time.sleep(0.02)

    def wait_for_progress(self):
        count = len(self.accepted) + 5
        wait_until(lambda: len(self.accepted) >= count, 'kube-apiserver accepts writes', 180)

    def longest_gap(self):
        times = list(self.accepted.values())
        return max(later - earlier for earlier, later in zip(times, times[1:]))


class MoveTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.etcd = self.enterContext(Etcd(ETCD_PORT, ETCD_FLAGS))
        self.quorate = self.enterContext(Quorate(OPTIONS.quorate_node, QUORATE_PORT))
        self.server = self.enterContext(ApiServer(self.directory))
        self.results, self.digests = {}, {}

    def record(self, store, name, value):
        self.results.setdefault(name, {})[store] = value
        print(f'{type(store).__name__}: {name}: {value:.1f}', flush=True)

    @contextlib.contextmanager
    def timed(self, store, name):
        began = time.monotonic()
        yield
        self.record(store, f'{name} (s)', time.monotonic() - began)

    def call(self, method, path, body=None):
        with self.server.request(method, path, body) as reply:
            content = json.load(reply)
        self.assertLess(reply.status, 300, content)
        return content

    def spawn(self, *command):
        """Returns the process and the path of its log."""
        path = self.directory / f'{pathlib.Path(command[0]).name}.log'
        with open(path, 'wb') as log:
            process = self.enterContext(subprocess.Popen(command, cwd=self.directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        self.addCleanup(process.kill)
        return process, path

    def start_import(self, namespace):
        """Returns when it has verified the copy and follows etcd."""
        process, log = self.spawn(OPTIONS.quorate.resolve(), 'import', 'etcd', '--from', ','.join(self.etcd.endpoints.values()),
                                  '--ns', namespace, '--at', self.quorate.nodes.place(1), '--follow')
        wait_until(lambda: process.poll() is not None or 'following etcd' in log.read_text(), 'the import follows etcd', 1800)
        self.assertIsNone(process.poll(), log.read_text())
        return process, log

    def cut_over(self, process, log):
        process.send_signal(signal.SIGUSR1)
        self.assertEqual(process.wait(120), 0, log.read_text())
        print(log.read_text().splitlines()[-1], flush=True)

    def assert_written(self, writer):
        names = {item['metadata']['name'] for item in self.call('GET', f'{DEFAULT}/configmaps')['items']}
        self.assertEqual(set(writer.accepted) - names, set())

    # ---- the move ----

    def start_controllers(self):
        """The node has no kubelet, so its lifecycle controller is off. Leader election has its default deadlines unless the
        permitted gap exceeds them."""
        deadline = max(10, round(OPTIONS.max_gap))
        flags = ['--kubeconfig=kubeconfig', '--secure-port=0', f'--leader-elect-renew-deadline={deadline}s',
                 f'--leader-elect-lease-duration={deadline + 5}s']
        return [self.spawn('kube-controller-manager', *flags, '--controllers=*,-node-lifecycle-controller'),
                self.spawn('kube-scheduler', *flags)]

    def create_deployment(self):
        resources = {'cpu': '8', 'memory': '8Gi', 'pods': '100'}
        self.call('POST', '/api/v1/nodes', {'metadata': {'name': 'node'}, 'status': {'capacity': resources, 'allocatable': resources}})
        labels = {'app': 'web'}
        pod = {'containers': [{'name': 'web', 'image': 'web'}], 'tolerations': [{'operator': 'Exists'}],
               'terminationGracePeriodSeconds': 0}
        self.call('POST', DEPLOYMENTS, {'metadata': {'name': 'web'}, 'spec': {
            'replicas': 0, 'selector': {'matchLabels': labels}, 'template': {'metadata': {'labels': labels}, 'spec': pod}}})

    def pods(self):
        """The node of each, by UID."""
        return {pod['metadata']['uid']: pod['spec'].get('nodeName') for pod in self.call('GET', f'{DEFAULT}/pods')['items']}

    def wait_for_pods(self, count):
        def are_scheduled():
            for process, log in self.controllers:
                self.assertIsNone(process.poll(), log.read_text()[-3000:])
            time.sleep(0.2)
            return list(self.pods().values()) == ['node'] * count

        wait_until(are_scheduled, f'the Deployment has {count} scheduled pods', 180)
        return set(self.pods())

    def scale(self, count):
        self.call('PUT', f'{DEPLOYMENTS}/web/scale', {'metadata': {'name': 'web'}, 'spec': {'replicas': count}})
        return self.wait_for_pods(count)

    def leaders(self):
        return [self.call('GET', f'{LEASES}/{name}')['spec']['holderIdentity'] for name in ('kube-controller-manager', 'kube-scheduler')]

    @staticmethod
    def event_leases(store):
        with Api(store.endpoints[1]) as api:
            return {(row.key, row.lease) for row in api.etcd.Range(key=b'/registry/events/', range_end=b'/registry/events0').kvs}

    def move(self):
        """Returns the seconds between the last write that etcd accepted and the first that Quorate accepted."""
        self.server.start(self.etcd)
        self.controllers = self.start_controllers()
        self.create_deployment()
        self.scale(2)
        with Writer(self.server) as writer:
            writer.wait_for_progress()
            importer = self.start_import(NAMESPACE)
            pods, leaders = self.scale(3), self.leaders()
            writer.wait_for_progress()
            self.server.kill()
            with self.timed(self.quorate, 'cut-over of the import'):
                self.cut_over(*importer)
            restarted = time.monotonic()
            self.server.start(self.quorate)
            writer.wait_for_progress()
        acknowledged = writer.accepted.values()
        gap = min(moment for moment in acknowledged if moment > restarted) - max(moment for moment in acknowledged if moment < restarted)
        self.record(self.quorate, 'time without writes during the move (s)', gap)

        self.assert_written(writer)
        events = self.event_leases(self.etcd)
        self.assertTrue(events and all(lease for _, lease in events), events)
        self.assertLessEqual(events, self.event_leases(self.quorate))
        with self.timed(self.quorate, 'first scaling after the move'):
            self.assertLess(pods, self.scale(6))
        # The controller's watch of pods may still be reconnecting. It waits five minutes for a pod that it has created and never sees.
        wait_until(lambda: self.call('GET', f'{DEPLOYMENTS}/web')['status'].get('replicas') == 6, 'the controller sees its pods', 180)
        self.call('DELETE', f'{DEFAULT}/pods?labelSelector=app%3Dweb')
        self.assertEqual(self.wait_for_pods(6) & pods, set())
        self.scale(1)
        self.assertEqual(self.leaders(), leaders)
        self.call('DELETE', f'{DEPLOYMENTS}/web')  # the garbage collector deletes its pods
        self.wait_for_pods(0)
        for process, _ in self.controllers:
            process.kill()
        return gap

    # ---- the large load ----

    def create_all(self, kind, count, size):
        """Returns the digest of each object's data, by name."""
        def create(numbers):
            digests = {}
            with self.server.connect() as connection:
                def is_created(body):
                    try:
                        connection.request('POST', f'{LARGE}/{kind}', body, HEADERS)
                        with connection.getresponse() as reply:
                            content = reply.read()
                    except (OSError, http.client.HTTPException):
                        connection.close()
                        return False
                    self.assertIn(reply.status, (201, 409, 429, 500, 503, 504), content[:1000])
                    if reply.status > 409:
                        print('retrying:', content[:300], flush=True)
                    return reply.status <= 409

                for number in numbers:
                    name, data = f'object-{number:06}', {'value': random_text(number, size)}
                    body = json.dumps({'metadata': {'name': name}, 'data': data})
                    wait_until(lambda: is_created(body), f'{name} is created', 180)
                    digests[name] = digest_of(data)
            return digests

        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            parts = pool.map(create, (range(first, count, CLIENTS) for first in range(CLIENTS)))
            return {name: digest for part in parts for name, digest in part.items()}

    def assert_listed(self, kind):
        expected, listed, token = self.digests[kind], [], ''
        while token is not None:
            page = self.call('GET', f'{LARGE}/{kind}?limit={PAGE}&continue={token}')
            listed += [(item['metadata']['name'], digest_of(item['data'])) for item in page['items']]
            token = page['metadata'].get('continue')
        self.assertTrue(listed == sorted(expected.items()), f'the {len(listed)} listed {kind} differ from the {len(expected)} created')

    @staticmethod
    def stored_pages(store, kind, limit):
        start, revision = f'/registry/{kind}/large/'.encode(), 0
        end = start[:-1] + b'0'
        with Api(store.endpoints[store.leader()]) as api:
            while start:
                page = api.etcd.Range(key=start, range_end=end, limit=limit, revision=revision)
                yield page.kvs
                start, revision = page.more and page.kvs[-1].key + b'\0', revision or page.header.revision

    def load(self, store, kind, count, size):
        """etcd receives the rows that kube-apiserver has stored in Quorate, which takes a fraction of the time."""
        if store is self.quorate:
            with self.timed(store, f'create the {kind} through kube-apiserver'):
                self.digests[kind] = self.create_all(kind, count, size)
            return
        self.server.kill()
        with Api(store.endpoints[store.leader()]) as api:
            for rows in self.stored_pages(self.quorate, kind, min(100, max(1, SECRET_BYTES // size))):
                puts = [{'request_put': {'key': row.key, 'value': row.value}} for row in rows]
                wait_until(lambda: failure(api.etcd.Txn, success=puts)[0] == 'OK', 'etcd accepts the rows', 180)

    def restart_server(self, store, kind, when):
        self.server.kill()
        with self.timed(store, f'kube-apiserver has cached the {kind} {when}'):
            with self.timed(store, f'kube-apiserver is ready {when}'):
                self.server.start(store)
            # Until its cache is filled, it refuses a list that has a selector.
            self.server.wait_for(f'{LARGE}/{kind}?resourceVersion=0&labelSelector=absent', f'the {kind} are cached')

    def kill_leaders(self, store):
        with Writer(self.server) as writer:
            for _ in range(LEADER_KILLS):
                writer.wait_for_progress()
                leader = store.leader()
                store.kill(leader)
                writer.wait_for_progress()
                store.start(leader)
                store.wait_for(*store.ids)
        self.assert_written(writer)
        self.record(store, f'longest time without writes in {LEADER_KILLS} leader kills (s)', writer.longest_gap())

    def measure(self, store):
        self.call('POST', '/api/v1/namespaces', {'metadata': {'name': 'large'}})
        self.load(store, 'secrets', OPTIONS.secrets, SECRET_BYTES * 4 // 3)  # the API decodes them from base64
        self.restart_server(store, 'secrets', 'before the configmaps')
        self.assert_listed('secrets')
        self.load(store, 'configmaps', OPTIONS.objects, OBJECT_BYTES)
        self.restart_server(store, 'configmaps', 'with all objects')
        with self.timed(store, 'list the configmaps from kube-apiserver'):
            self.assert_listed('configmaps')
        # kube-apiserver lists from its cache if the store reports a recent version, so only this compares the stores alone.
        with self.timed(store, 'list the configmaps from the store'):
            self.assertEqual(sum(map(len, self.stored_pages(store, 'configmaps', PAGE))), OPTIONS.objects)
        for name, field in (('resident memory', 'VmRSS'), ('of which anonymous', 'RssAnon'), ('peak resident memory', 'VmHWM')):
            self.record(store, f'{name}, largest node (MB)', max(memory_mb(process, field) for process in store.processes.values()))
        self.kill_leaders(store)
        self.restart_server(store, 'configmaps', 'after the kills')
        self.assert_listed('configmaps')
        self.assert_listed('secrets')
        self.server.kill()

    def import_everything(self):
        with self.timed(self.quorate, 'import and verify all objects'):
            process, log = self.start_import('copy')
        self.record(self.quorate, 'peak resident memory of that import (MB)', memory_mb(process, 'VmHWM'))
        with self.timed(self.quorate, 'cut-over of that import'):
            self.cut_over(process, log)

    def print_results(self):
        print(f'\n{OPTIONS.objects} ConfigMaps of 10 kB and {OPTIONS.secrets} Secrets of 1 MB')
        print(f'{"":72}{"Quorate":>10}{"etcd":>10}')
        for name, values in self.results.items():
            print(f'{name:72}' + ''.join(f'{values[store]:10.1f}' if store in values else '' for store in (self.quorate, self.etcd)))

    def test_control_plane_moves_and_holds_many_objects(self):
        self.addCleanup(self.print_results)
        gap = self.move()
        self.measure(self.quorate)
        self.server.start(self.etcd)
        self.measure(self.etcd)
        self.import_everything()
        self.assertLess(gap, OPTIONS.max_gap, 'seconds without writes during the move; on a busy machine, raise --max-gap')


class KubeadmTest(unittest.TestCase):
    def etcd_findings(self, directory, endpoints):
        """The other checks are about the machine, and are ignored. Without PATH, they run no programs."""
        version = subprocess.check_output(['kubeadm', 'version', '--output=short'], text=True).strip()
        documents = [{'kind': 'InitConfiguration', 'localAPIEndpoint': {'advertiseAddress': '192.0.2.1'},
                      'nodeRegistration': {'name': 'localhost', 'criSocket': f'unix://{directory}/absent', 'imagePullPolicy': 'Never'}},
                     {'kind': 'ClusterConfiguration', 'kubernetesVersion': version,
                      'etcd': {'external': {'endpoints': [f'http://{endpoint}' for endpoint in endpoints]}}}]
        config = directory / 'kubeadm.yaml'
        config.write_text('\n---\n'.join(json.dumps({'apiVersion': 'kubeadm.k8s.io/v1beta4', **document}) for document in documents))
        done = subprocess.run([shutil.which('kubeadm'), 'init', 'phase', 'preflight', f'--config={config}', '--dry-run',
                               '--ignore-preflight-errors=all'], env={'PATH': '', 'KUBEADM_INIT_DRYRUN_DIR': str(directory)},
                              text=True, capture_output=True, timeout=300, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return [line for line in done.stderr.splitlines() if 'ExternalEtcd' in line]

    def test_preflight_accepts_quorate_as_an_external_etcd(self):
        with Quorate(OPTIONS.quorate_node, QUORATE_PORT) as quorate:
            self.assertEqual(self.etcd_findings(quorate.directory, quorate.endpoints.values()), [])
            # The admin API has no etcd version, which shows that the check runs.
            self.assertNotEqual(self.etcd_findings(quorate.directory, [f'127.0.0.1:{QUORATE_PORT + 21}']), [])


if __name__ == '__main__':
    main()
