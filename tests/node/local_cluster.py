"""Nodes on loopback whose program and settings a test chooses one by one, and a RESP client that can pipeline."""
import contextlib
import json
import pathlib
import re
import signal
import socket
import ssl
import subprocess
import sys
import tarfile

from common import max_cluster_version, request, wait_until

FIXTURES = pathlib.Path(__file__).resolve().parents[1] / 'fixtures'


def unpack(fixture, directory):
    """`fixture`: the path of an archive, which may be relative to tests/fixtures."""
    with tarfile.open(FIXTURES / fixture) as archive:
        archive.extraction_filter = getattr(tarfile, 'data_filter', None)
        archive.extractall(directory)


class Error(str):
    """An error reply."""


def as_text(value):
    """Also of bytes that are not UTF-8, such as a hash. JSON preserves the result."""
    return value.decode(errors='surrogateescape')


class Client:
    def __init__(self, port, namespace=None, tls=None, login=None):
        self.socket = socket.create_connection(('127.0.0.1', port), timeout=60)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_hostname='127.0.0.1')
        self.replies = self.socket.makefile('rb')
        if login is not None:
            self.retry('AUTH', *login.split(':'))
        if namespace is not None:
            wait_until(lambda: self('NS.USE', namespace) == 'OK', f'port {port} serves {namespace}')

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.replies.close()
        self.socket.close()

    def __call__(self, *words):
        return self.pipeline([words])[0]

    def pipeline(self, commands):
        """Sends all commands before it reads any reply."""
        self.socket.sendall(b''.join(request(*words) for words in commands))
        return [self.read() for _ in commands]

    def read(self):
        return read_reply(self.replies)

    def retry(self, *words):
        """The first reply that is not an error. Only for commands that may be repeated."""
        replies = []

        def succeeds():
            replies.append(self(*words))
            return not isinstance(replies[-1], Error)

        try:
            wait_until(succeeds, f'{words} succeeds')
        except AssertionError as error:
            raise AssertionError(f'{error}: {replies[-1]}') from None
        return replies[-1]

    def switch(self, namespace, mode):
        """Returns when the switch is complete."""
        wait_until(lambda: self('NS.MODE', namespace, mode) == 'OK', f'{namespace} is {mode}')

    def fields(self, *words):
        """A reply of names and values, as a dictionary."""
        reply = self.retry(*words)
        return {name.decode(): value.decode() if isinstance(value, bytes) else value for name, value in zip(reply[::2], reply[1::2])}

    def rows(self):
        """All rows of the namespace, as text."""
        rows, start = {}, ''
        while start is not None:
            page, start = self.retry('KV.RANGE', start, '', 'LIMIT', 1000)
            rows.update((key.decode(), as_text(value)) for key, value in zip(page[::2], page[1::2]))
        return rows


def read_reply(stream):
    line = stream.readline()
    if not line.endswith(b'\r\n'):
        raise ConnectionError('the node closed the connection')
    kind, text = line[:1], line[1:-2].decode()
    if kind in b'+-':
        return text if kind == b'+' else Error(text)
    number = int(text)
    if kind == b':':
        return number
    if number < 0:
        return None
    return stream.read(number + 2)[:-2] if kind == b'$' else [read_reply(stream) for _ in range(number)]


def send_with_close_notify(connection, context, data):
    """Sends the end of the TLS handshake, `data` and close_notify together. Returns the reply, which must end with close_notify."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(incoming, outgoing, server_hostname='127.0.0.1')
    while tls.version() is None:
        try:
            tls.do_handshake()
        except ssl.SSLWantReadError:
            connection.sendall(outgoing.read())
            received = connection.recv(65536)
            if not received:
                raise ConnectionError('the node closed the connection during the handshake') from None
            incoming.write(received)
    tls.write(data)
    with contextlib.suppress(ssl.SSLWantReadError):  # it waits for the node's close_notify
        tls.unwrap()
    connection.sendall(outgoing.read())
    incoming.write(b''.join(iter(lambda: connection.recv(65536), b'')))
    parts = []
    with contextlib.suppress(ssl.SSLZeroReturnError):  # close_notify; without it, read() raises SSLWantReadError
        while True:
            parts.append(tls.read(65536))
    return b''.join(parts)


class Cluster:
    """Node N has the data directory `directory`/nodeN, and the ports `port` + N (clients), + 10 + N (peers) and + 20 + N (admin)."""

    def __init__(self, directory, port, size=3, **settings):
        self.directory = pathlib.Path(directory)
        self.port = port
        self.ids = range(1, size + 1)
        self.settings = {'members': {node: f'127.0.0.1:{port + 10 + node}' for node in self.ids}, 'disk_reserve_mb': 16, 'cache_mb': 256,
                         'map_buffer_mb': 64, **settings}
        self.processes = {}
        self.tls = self.login = None  # for its clients; the login is USER:PASSWORD

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node, process in self.processes.items():
            if process.poll():
                print(f'node {node} exited with {process.returncode}: {self.events(node)[-3:]}', flush=True)
        self.kill()
        self.print_stalls()

    def print_stalls(self):
        """The logs are deleted with the directory, and a stall of the machine often explains a failed test."""
        for log in sorted(filter(pathlib.Path.is_file, self.directory.glob('node*.log'))):
            if times := re.findall(r'T([\d:.]+)Z","event":"alarm.raised","alarm":"disk_stalled"', log.read_text(errors='replace')):
                print(f'{log.stem} raised disk_stalled ({len(times)} in all), last at {", ".join(times[-5:])}', file=sys.stderr, flush=True)

    def data(self, node):
        return self.directory / f'node{node}'

    def place(self, node):
        return f'127.0.0.1:{self.port + node}'

    def arguments(self, node, **overrides):
        config = self.directory / f'node{node}.json'
        config.write_text(json.dumps({'node': node, 'data': f'node{node}', 'client_listen': self.place(node),
                                      'admin_listen': f'127.0.0.1:{self.port + 20 + node}', **self.settings, **overrides}))
        return ['--config', config.name]

    def run(self, program, *words):
        """Runs a subcommand of quorate-node in the cluster's directory."""
        return subprocess.run([program, *words], cwd=self.directory, text=True, capture_output=True, timeout=120, check=False)

    def init(self, program):
        for node in self.ids:
            done = self.run(program, 'init', *self.arguments(node))
            assert done.returncode == 0, done.stderr

    def create(self, program):
        self.init(program)
        self.start(program, *self.ids)

    def launch(self, program, node, **overrides):
        with open(self.directory / f'node{node}.log', 'ab') as log:
            self.processes[node] = subprocess.Popen([program, 'run', *self.arguments(node, **overrides)], cwd=self.directory, stderr=log)

    def start(self, program, *nodes, **overrides):
        """Returns when each listens on all of its ports. It may not have read its certificates or opened its stores yet."""
        for node in nodes:
            self.launch(program, node, **overrides)
        for node in nodes:
            wait_until(lambda: self.answers(node), f'node {node} answers')

    def answers(self, node):
        assert self.processes[node].poll() is None, f'node {node} has exited: {self.events(node)[-3:]}'
        ports = [self.port + node, self.port + 20 + node]  # the peer and Sentinel ports are bound before the admin port
        if grpc_listen := json.loads((self.directory / f'node{node}.json').read_text()).get('grpc_listen'):
            ports.append(int(grpc_listen.rpartition(':')[2]))
        try:
            for port in ports:
                socket.create_connection(('127.0.0.1', port), timeout=10).close()
        except OSError:
            return False
        return True

    def wait_for_latest_version(self):
        """Until each running node is at the highest cluster version that its program supports."""
        for node, process in self.processes.items():
            line = f'cluster_version:{max_cluster_version(process.args[0])}'
            with self.client(node) as client:
                wait_until(lambda: line in client.retry('INFO').decode().splitlines(), f'node {node} shows {line}')

    def stop(self, node):
        self.processes[node].terminate()
        assert self.processes.pop(node).wait(60) == 0, self.events(node)[-3:]

    def kill(self, *nodes):
        """These nodes, or all."""
        processes = [self.processes.pop(node) for node in nodes or list(self.processes)]
        for process in processes:
            process.send_signal(signal.SIGKILL)
        for process in processes:
            process.wait()

    def client(self, node, namespace=None, tls=None):
        return Client(self.port + node, namespace, tls or self.tls, self.login)

    def events(self, node, name=None):
        lines = (self.directory / f'node{node}.log').read_text().split('\n')[:-1]
        events = [json.loads(line) if line.startswith('{') else {'event': None, 'text': line} for line in lines]
        return [event for event in events if name in (None, event['event'])]
