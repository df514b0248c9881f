"""A client of the gRPC port, generated from the .proto files that Quorate ships, and a cluster that serves it."""
import importlib
import pathlib
import runpy
import subprocess
import sys
import tempfile

import grpc
from google.protobuf import symbol_database

from local_cluster import Cluster

SOURCES = pathlib.Path(__file__).resolve().parents[2] / 'net' / 'proto'
TIMEOUT_S = 60


def generate():
    """Returns the descriptors of all services, by full name."""
    files = sorted(path.relative_to(SOURCES) for path in SOURCES.rglob('*.proto'))
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(['protoc', f'-I{SOURCES}', f'--python_out={directory}', *files], check=True)
        pathlib.Path(directory, 'etcd', '__init__.py').touch()  # hides python3-etcd's package of the same name
        sys.path.insert(0, directory)
        descriptors = []
        for file in files:
            module = f'{file.with_suffix("")}_pb2'
            if file.parts[0] == 'grpc':  # the library's package has this name too
                descriptors.append(runpy.run_path(f'{directory}/{module}.py')['DESCRIPTOR'])
            else:
                descriptors.append(importlib.import_module(module.replace('/', '.')).DESCRIPTOR)
        sys.path.remove(directory)
    return {service.full_name: service for descriptor in descriptors for service in descriptor.services_by_name.values()}


SERVICES = generate()


def message_type(name):
    return symbol_database.Default().GetSymbol(name)


def enum_name(message, field):
    return message.DESCRIPTOR.fields_by_name[field].enum_type.values_by_number[getattr(message, field)].name


class Stub:
    """A method takes the fields of its request as keywords. One with a stream of requests sends that single request.

    With `future`, it returns at once.
    """

    def __init__(self, api, service):
        self.api = api
        self.service = SERVICES[service]

    def __getattr__(self, name):
        method = self.service.methods_by_name[name]
        request, response = message_type(method.input_type.full_name), message_type(method.output_type.full_name)
        kind = '_'.join('stream' if streams else 'unary' for streams in (method.client_streaming, method.server_streaming))
        send = getattr(self.api.channel, kind)(f'/{self.service.full_name}/{name}', request.SerializeToString, response.FromString)

        def call(timeout=TIMEOUT_S, future=False, **fields):
            self.api.called.add(method.full_name)
            message = request(**fields)
            start = send.future if future else send
            return start(iter([message]) if method.client_streaming else message, timeout=timeout, metadata=self.api.metadata)

        return call


class Api:
    called = set()  # the full names of the methods that any client has called

    def __init__(self, address, tls=None, metadata=(), max_receive_bytes=-1):
        options = [('grpc.enable_http_proxy', 0), ('grpc.use_local_subchannel_pool', 1),
                   ('grpc.max_receive_message_length', max_receive_bytes)]
        self.channel = grpc.secure_channel(address, tls, options) if tls else grpc.insecure_channel(address, options)
        self.metadata = metadata
        self.kv, self.namespaces, self.cluster = (Stub(self, f'quorate.v1.{name}') for name in ('KV', 'Namespaces', 'Cluster'))
        self.etcd, self.etcd_leases = Stub(self, 'etcdserverpb.KV'), Stub(self, 'etcdserverpb.Lease')
        self.health = Stub(self, 'grpc.health.v1.Health')
        self.reflection = Stub(self, 'grpc.reflection.v1.ServerReflection')

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.channel.close()


def failure(method, **fields):
    """The code, quorate-error and quorate-outcome of a call. Of a stream it reads one response. ('OK', None, None) if it succeeds."""
    try:
        response = method(**fields)
        if isinstance(response, grpc.Call):
            next(response, None)
            response.cancel()
    except grpc.RpcError as error:
        trailers = dict(error.trailing_metadata() or ())
        return error.code().name, trailers.get('quorate-error'), trailers.get('quorate-outcome')
    return 'OK', None, None


class GrpcCluster(Cluster):
    """Node N serves gRPC at `port` + 30 + N."""

    def grpc_place(self, node):
        return f'127.0.0.1:{self.port + 30 + node}'

    def arguments(self, node, **overrides):
        addresses = {member: self.grpc_place(member) for member in self.ids}
        return super().arguments(node, **{'grpc_listen': self.grpc_place(node), 'grpc_addresses': addresses, **overrides})

    def api(self, node, **options):
        return Api(self.grpc_place(node), **options)

    def add_namespace(self, name, mode='strong', history=False):
        """Returns when every running node serves it. Requires: the nodes have no users."""
        with self.client(min(self.processes)) as client:
            client.retry('NS.CREATE', name, mode)
            if history:
                client.retry('NS.HISTORY', name, 'ON')
        self.wait_for_latest_version()
        for node in self.processes:
            with self.client(node, name) as client:
                client.retry('NS.HISTORY', name)
                client.retry('DEL', 'absent')
        return name
