"""Clusters on loopback that serve etcd's v3 API: Quorate, or etcd itself to check that a test expects the right behavior."""
import base64
import contextlib
import hashlib
import http.client
import json
import pathlib
import re
import ssl
import subprocess
import tempfile

import admin_api
from common import wait_until
from local_cluster import Cluster

NAMESPACE = 'etcd'
ROOT_PASSWORD, READER_PASSWORD, OUTSIDER_PASSWORD = 'root-password', 'reader-password', 'outsider-password'


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def post(endpoint, path, body, headers=None, timeout=30):
    """Calls the JSON gateway. Returns the HTTP status and the reply."""
    with contextlib.closing(http.client.HTTPConnection(endpoint, timeout=timeout)) as connection:
        connection.request('POST', f'/v3/{path}', json.dumps(body), headers or {})
        reply = connection.getresponse()
        return reply.status, json.loads(reply.read())


class EtcdApiCluster(contextlib.ExitStack):
    """Runs inside a `with`. With `users`, clients log in as root, as reader, which may not write, or as outsider, which has no grant.

    With `tls`, they also need a certificate; `etcdctl` presents root's.
    """

    def __init__(self, port, size=3, users=False, tls=False):
        super().__init__()
        self.port = port
        self.users = users
        self.tls = tls
        self.scheme = 'https' if tls else 'http'
        self.ids = range(1, size + 1)
        self.endpoints = {node: f'127.0.0.1:{port + 30 + node}' for node in self.ids}
        self.directory = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))

    def __enter__(self):
        try:
            if self.tls:
                self.issue_certificates()
            self.create()
        except BaseException:
            self.close()
            raise
        return self

    def issue_certificates(self):
        for name in ('ca', 'node', 'root', 'reader'):
            signed = '-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1'
            subprocess.run(f'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN={name} '
                           f'-keyout {name}.key -out {name}.crt {"" if name == "ca" else signed}'.split(),
                           cwd=self.directory, capture_output=True, check=True)

    def tls_flags(self, user):
        files = {'cacert': 'ca.crt', 'cert': f'{user}.crt', 'key': f'{user}.key'} if self.tls else {}
        return [f'--{flag}={self.directory / name}' for flag, name in files.items()]

    def ask(self, node, path, body):
        """The reply, or None after any failure."""
        with contextlib.suppress(OSError, http.client.HTTPException):
            headers = {}
            if self.users:
                _, login = post(self.endpoints[node], 'auth/authenticate', {'name': 'root', 'password': ROOT_PASSWORD}, timeout=2)
                headers['Authorization'] = login.get('token', '')
            status, reply = post(self.endpoints[node], path, body, headers, timeout=2)
            return reply if status == 200 else None
        return None

    def wait_for(self, *nodes):
        for node in nodes:
            wait_until(lambda: self.ask(node, 'kv/range', {'key': encoded('ready')}), f'node {node} serves linearizable reads')

    def wait_until_ready(self, node):
        """Afterwards another node may be stopped."""
        self.wait_for(node)

    def leader(self):
        found = []

        def is_known():
            statuses = {node: self.ask(node, 'maintenance/status', {}) for node in self.processes}
            found[:] = [node for node, status in statuses.items() if status and status.get('leader') == status['header']['member_id']]
            return len(found) == 1

        wait_until(is_known, 'there is one leader')
        return found[0]

    def watch_count(self):
        """On all running nodes. Requires: there are no users."""
        count = 0
        for node in self.processes:
            with contextlib.closing(http.client.HTTPConnection(self.endpoints[node], timeout=60)) as connection:
                connection.request('GET', '/metrics')
                count += int(re.search(rf'^{self.WATCH_METRIC} (\d+)$', connection.getresponse().read().decode(), re.MULTILINE)[1])
        return count

    def etcdctl_command(self, *words, nodes=None):
        endpoints = ','.join(self.endpoints[node] for node in nodes or self.ids)
        return ['etcdctl', f'--endpoints={endpoints}', '--dial-timeout=30s', '--command-timeout=30s', *self.tls_flags('root'),
                *map(str, words)]

    def etcdctl(self, *words, nodes=None, stdin=''):
        """Its output. It must succeed."""
        done = subprocess.run(self.etcdctl_command(*words, nodes=nodes), input=stdin, text=True, capture_output=True, timeout=120,
                              check=False)
        assert done.returncode == 0, (words, done.stdout, done.stderr)
        return done.stdout + done.stderr


class Quorate(EtcdApiCluster):
    WATCH_METRIC = 'quorate_watches'

    def __init__(self, program, port, settings=None, **options):
        super().__init__(port, **options)
        self.program = pathlib.Path(program).resolve()
        self.nodes = Cluster(self.directory, port, len(self.ids), etcd_namespace=NAMESPACE, grpc_addresses=self.endpoints,
                             **(settings or {}))
        self.processes = self.nodes.processes
        arguments = self.nodes.arguments
        self.nodes.arguments = lambda node: arguments(node, grpc_listen=self.endpoints[node])

    def create(self):
        if self.users:
            users = {name: {'password': 'sha256:salt:' + hashlib.sha256(f'salt{password}'.encode()).hexdigest(), 'may': may}
                     for name, password, may in (('root', ROOT_PASSWORD, {'*': 'admin'}), ('reader', READER_PASSWORD, {NAMESPACE: 'read'}),
                                                 ('outsider', OUTSIDER_PASSWORD, {}))}
            (self.directory / 'users').write_text(json.dumps(users))
            self.nodes.settings['users_file'] = 'users'
        if self.tls:
            self.nodes.settings.update(client_certificate='node.crt', client_key='node.key', client_authority='ca.crt')
        self.enter_context(self.nodes).create(self.program)
        with self.administrator(1) as client:
            def create_namespace():
                client('NS.CREATE', NAMESPACE, 'strong')  # an error leaves open whether it was created
                return client('NS.USE', NAMESPACE) == 'OK'

            wait_until(create_namespace, 'the namespace exists')
            client.retry('NS.HISTORY', NAMESPACE, 'ON')
        for node in self.ids:
            with self.administrator(node) as client:
                client.retry('NS.USE', NAMESPACE)
                client.retry('GET', 'ready')

    def administrator(self, node):
        context = None
        if self.tls:
            context = ssl.create_default_context(cafile=self.directory / 'ca.crt')
            context.load_cert_chain(self.directory / 'root.crt', self.directory / 'root.key')
        client = self.nodes.client(node, tls=context)
        if self.users:
            client.retry('AUTH', 'root', ROOT_PASSWORD)
        return client

    def start(self, node):
        self.nodes.start(self.program, node)

    def wait_until_ready(self, node):
        """A restarted node serves reads a heartbeat before it counts towards a majority."""
        admin_api.wait_until_ready(self.nodes, node)

    def kill(self, node):
        self.nodes.kill(node)


class Etcd(EtcdApiCluster):
    WATCH_METRIC = 'etcd_debugging_mvcc_watcher_total'

    def __init__(self, port, flags=(), **options):
        super().__init__(port, **options)
        self.flags = flags
        self.processes = {}

    def create(self):
        if self.tls:
            self.flags = [*self.flags, '--cert-file=node.crt', '--key-file=node.key', '--trusted-ca-file=ca.crt', '--client-cert-auth']
        self.callback(lambda: [self.kill(node) for node in list(self.processes)])
        for node in self.ids:
            self.start(node)
        for node in self.ids:
            self.etcdctl('get', 'ready', nodes=[node])
        if self.users:
            for command in (f'user add root:{ROOT_PASSWORD}', 'user grant-role root root', f'user add reader:{READER_PASSWORD}',
                            'role add reader', 'role grant-permission reader --from-key read \x01', 'user grant-role reader reader',
                            f'user add outsider:{OUTSIDER_PASSWORD}', 'auth enable'):
                self.etcdctl(*command.split(' '))

    def start(self, node):
        peers = {other: f'http://127.0.0.1:{self.port + 10 + other}' for other in self.ids}
        with open(self.directory / f'node{node}.log', 'ab') as log:
            self.processes[node] = subprocess.Popen(
                ['etcd', f'--name=n{node}', f'--data-dir=node{node}', *self.flags,
                 '--initial-cluster=' + ','.join(f'n{other}={url}' for other, url in peers.items()),
                 f'--listen-peer-urls={peers[node]}', f'--initial-advertise-peer-urls={peers[node]}',
                 *(f'--{kind}-client-urls={self.scheme}://{self.endpoints[node]}' for kind in ('listen', 'advertise'))],
                cwd=self.directory, stderr=log)

    def kill(self, node):
        process = self.processes.pop(node)
        if process.poll() is not None:
            print(f'etcd {node} exited with {process.returncode}:', (self.directory / f'node{node}.log').read_text()[-4000:])
        process.kill()
        process.wait()


def cluster_of(server, port, settings=None, **options):
    """`server` is the path of quorate-node, or the word etcd. `settings` are for quorate-node."""
    return Etcd(port, **options) if server == 'etcd' else Quorate(server, port, settings, **options)
