"""The admin port of the nodes of a local_cluster.Cluster."""
import base64
import collections
import http.client
import json
import subprocess

from common import wait_until

Response = collections.namedtuple('Response', 'status text headers')


def get(cluster, node, path, login=None, method='GET'):
    address = '127.0.0.1', cluster.port + 20 + node
    tls, login = getattr(cluster, 'tls', None), login or getattr(cluster, 'login', None)
    connection = http.client.HTTPSConnection(*address, timeout=60, context=tls) if tls else http.client.HTTPConnection(*address, timeout=60)
    try:
        connection.request(method, path, headers={'Authorization': 'Basic ' + base64.b64encode(login.encode()).decode()} if login else {})
        reply = connection.getresponse()
        return Response(reply.status, reply.read().decode(errors='replace'), reply.headers)
    finally:
        connection.close()


def metrics(cluster, node):
    """{'name{labels}': value}, without the prefix quorate_."""
    samples = (line.rsplit(' ', 1) for line in get(cluster, node, '/metrics').text.splitlines() if not line.startswith('#'))
    return {name.removeprefix('quorate_'): float(value) for name, value in samples}


def alarms(cluster, node):
    """The names of the active ones."""
    return {name.split('"')[1] for name, value in metrics(cluster, node).items() if name.startswith('alarm{') and value == 1}


def is_ready(cluster, node):
    return get(cluster, node, '/readyz').status == 200


def wait_until_ready(cluster, *nodes):
    wait_until(lambda: all(is_ready(cluster, node) for node in nodes), f'nodes {nodes} are ready', 120)


def move_leader(cluster, namespace, node):
    with cluster.client(node) as client:
        def leads():
            client('CLUSTER.TRANSFER', namespace, node)
            return metrics(cluster, node).get(f'namespace_is_leader{{namespace="{namespace}"}}') == 1

        wait_until(leads, f'node {node} leads {namespace}')


def health(quorate, cluster, *options, at=None):
    """The exit code and the JSON output of `quorate health`."""
    places = ','.join(cluster.place(node) for node in at or cluster.ids)
    done = subprocess.run([quorate, 'health', '--json', '--at', places, *map(str, options)], text=True, capture_output=True, check=False)
    return done.returncode, json.loads(done.stdout)
