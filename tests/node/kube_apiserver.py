"""kube-apiserver on loopback, and a test case that runs it."""
import contextlib
import http.client
import json
import ssl
import subprocess
import time
import unittest

from common import wait_until
from etcd_cluster import cluster_of

ADDRESS = '127.0.0.1:17643'
TOKEN = 'test-token'
HEADERS = {'Authorization': f'Bearer {TOKEN}', 'Content-Type': 'application/json'}


def config_map(name, value):
    return {'apiVersion': 'v1', 'kind': 'ConfigMap', 'metadata': {'name': name}, 'data': {'value': value}}


class ApiServer:
    """Keeps its address, certificate and keys when it is started again, also on another store."""

    def __init__(self, directory, compaction_interval='5m'):
        self.directory = directory
        self.compaction_interval = compaction_interval
        self.process = None
        subprocess.run(['openssl', 'genrsa', '-out', directory / 'accounts.key', '2048'], capture_output=True, check=True)
        (directory / 'tokens.csv').write_text(f'{TOKEN},admin,1,system:masters\n')
        self.write_kubeconfig(directory / 'kubeconfig', 'default')

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def write_kubeconfig(self, path, namespace):
        cluster = {'server': f'https://{ADDRESS}', 'certificate-authority': str(self.directory / 'certificates/apiserver.crt')}
        path.write_text(json.dumps({
            'apiVersion': 'v1', 'kind': 'Config', 'current-context': 'test', 'clusters': [{'name': 'test', 'cluster': cluster}],
            'users': [{'name': 'test', 'user': {'token': TOKEN}}],
            'contexts': [{'name': 'test', 'context': {'cluster': 'test', 'user': 'test', 'namespace': namespace}}]}))

    def start(self, store):
        """Returns when it is ready."""
        host, port = ADDRESS.split(':')
        with open(self.directory / 'apiserver.log', 'ab') as log:
            self.process = subprocess.Popen(
                ['kube-apiserver', '--etcd-servers=' + ','.join(f'http://{endpoint}' for endpoint in store.endpoints.values()),
                 f'--etcd-compaction-interval={self.compaction_interval}',
                 f'--bind-address={host}', f'--advertise-address={host}', f'--secure-port={port}',
                 '--endpoint-reconciler-type=none', '--cert-dir=certificates', '--token-auth-file=tokens.csv',
                 '--authorization-mode=RBAC', '--service-cluster-ip-range=10.0.0.0/24', f'--service-account-issuer=https://{ADDRESS}',
                 '--service-account-key-file=accounts.key', '--service-account-signing-key-file=accounts.key'],
                cwd=self.directory, stderr=log)
        self.wait_for('/readyz', 'kube-apiserver is ready')

    def wait_for(self, path, what):
        try:
            wait_until(lambda: self.process.poll() is not None or self.status_of('GET', path) == 200, what, 180)
            assert self.process.poll() is None, 'kube-apiserver has exited'
        except AssertionError:
            print((self.directory / 'apiserver.log').read_text()[-6000:])
            raise

    def kill(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def connect(self):
        context = ssl.create_default_context(cafile=self.directory / 'certificates' / 'apiserver.crt')
        return contextlib.closing(http.client.HTTPSConnection(ADDRESS, context=context, timeout=90))

    @contextlib.contextmanager
    def request(self, method, path, body=None):
        with self.connect() as connection:
            connection.request(method, path, body and json.dumps(body), HEADERS)
            with connection.getresponse() as reply:
                yield reply

    def status_of(self, method, path, body=None):
        """None if there is no reply. Pauses after a failure, because callers retry."""
        status = None
        with contextlib.suppress(OSError, http.client.HTTPException), self.request(method, path, body) as reply:
            status = reply.status
        if status is None or status >= 300:
            time.sleep(0.1)
        return status


class TestCase(unittest.TestCase):
    store = None  # the path of quorate-node, or the word etcd
    store_size = 3
    compaction_interval = '5m'

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(cluster_of(cls.store, 17600, size=cls.store_size))
        cls.directory = cls.cluster.directory
        cls.server = cls.enterClassContext(ApiServer(cls.directory, cls.compaction_interval))
        cls.request, cls.status_of = cls.server.request, cls.server.status_of
        cls.server.start(cls.cluster)
