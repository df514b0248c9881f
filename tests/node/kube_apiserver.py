"""A test case that runs kube-apiserver on loopback."""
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


class TestCase(unittest.TestCase):
    store = None  # the path of quorate-node, or the word etcd
    store_size = 3
    compaction_interval = '5m'

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(cluster_of(cls.store, 17600, size=cls.store_size))
        cls.directory = cls.cluster.directory
        subprocess.run(['openssl', 'genrsa', '-out', cls.directory / 'accounts.key', '2048'], capture_output=True, check=True)
        (cls.directory / 'tokens.csv').write_text(f'{TOKEN},admin,1,system:masters\n')
        (cls.directory / 'kubeconfig').touch()
        host, port = ADDRESS.split(':')
        with open(cls.directory / 'apiserver.log', 'wb') as log:
            server = cls.enterClassContext(subprocess.Popen(
                ['kube-apiserver', '--etcd-servers=' + ','.join(f'http://{endpoint}' for endpoint in cls.cluster.endpoints.values()),
                 f'--etcd-compaction-interval={cls.compaction_interval}',
                 f'--bind-address={host}', f'--advertise-address={host}', f'--secure-port={port}',
                 '--endpoint-reconciler-type=none', '--cert-dir=certificates', '--token-auth-file=tokens.csv',
                 '--authorization-mode=RBAC', '--service-cluster-ip-range=10.0.0.0/24', f'--service-account-issuer=https://{ADDRESS}',
                 '--service-account-key-file=accounts.key', '--service-account-signing-key-file=accounts.key'],
                cwd=cls.directory, stderr=log))
        cls.addClassCleanup(server.kill)
        try:
            wait_until(lambda: server.poll() is not None or cls.status_of('GET', '/readyz') == 200, 'kube-apiserver is ready', 120)
            assert server.poll() is None, 'kube-apiserver has exited'
        except AssertionError:
            print((cls.directory / 'apiserver.log').read_text()[-6000:])
            raise

    @classmethod
    @contextlib.contextmanager
    def request(cls, method, path, body=None):
        context = ssl.create_default_context(cafile=cls.directory / 'certificates' / 'apiserver.crt')
        with contextlib.closing(http.client.HTTPSConnection(ADDRESS, context=context, timeout=90)) as connection:
            connection.request(method, path, body and json.dumps(body),
                               {'Authorization': f'Bearer {TOKEN}', 'Content-Type': 'application/json'})
            with connection.getresponse() as reply:
                yield reply

    @classmethod
    def status_of(cls, method, path, body=None):
        """None if there is no reply. Pauses after a failure, because callers retry."""
        status = None
        with contextlib.suppress(OSError, http.client.HTTPException), cls.request(method, path, body) as reply:
            status = reply.status
        if status is None or status >= 300:
            time.sleep(0.1)
        return status
