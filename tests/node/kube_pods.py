"""Runs the containers of tools/package/kubernetes.yaml, each in a network and mount namespace. A pod is named by its ordinal."""
import contextlib
import http.client
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys

import common

try:
    import yaml
except ImportError:  # `tools/dev` installs PyYAML for Debian's own Python
    if sys.executable == '/usr/bin/python3':
        raise
    os.execv('/usr/bin/python3', ['/usr/bin/python3', *sys.argv])

PACKAGE = pathlib.Path(__file__).resolve().parents[2] / 'tools/package'
OBJECTS = {(one['kind'], one['metadata']['name']): one for one in yaml.safe_load_all((PACKAGE / 'kubernetes.yaml').read_text())}
SET = OBJECTS['StatefulSet', 'quorate']['spec']
PODS = range(SET['replicas'])


def isolate():
    common.isolate('mount -t tmpfs none /run; ip netns add pod; ip link add pods type bridge; ip link add v0 type veth', '--net')


def shell(script):
    subprocess.run(['sh', '-ec', script], check=True)


def address(pod):
    return f'10.9.0.{pod + 1}'


def create_network(directory):
    shell('mount -t tmpfs none /run; ip link set lo up; ip link add pods up type bridge; ip addr add 10.9.0.254/24 dev pods')
    for pod in PODS:
        shell(f'ip netns add pod{pod}; ip link add v{pod} master pods up type veth peer name eth0 netns pod{pod}; '
              f'ip -n pod{pod} addr add {address(pod)}/24 dev eth0; ip -n pod{pod} link set eth0 up; ip -n pod{pod} link set lo up')
    (directory / 'hosts').write_text(''.join(f'{address(pod)} quorate-{pod}.{SET["serviceName"]}\n' for pod in PODS))
    shell(f'mount --bind {directory}/hosts /etc/hosts')


def passes(pod, container, probe, timeout):
    target = container[probe]['httpGet']
    port, = (port['containerPort'] for port in container['ports'] if port['name'] == target['port'])
    connection = http.client.HTTPConnection(address(pod), port, timeout=timeout)
    try:
        connection.request('GET', target['path'])
        return connection.getresponse().status == 200
    except (OSError, http.client.HTTPException):
        return False
    finally:
        connection.close()


def service_variables():
    variables = {}
    for (kind, name), service in OBJECTS.items():
        if kind == 'Service':
            prefix, port = name.upper().replace('-', '_'), service['spec']['ports'][0]['port']
            variables.update({f'{prefix}_SERVICE_HOST': '10.9.0.200', f'{prefix}_SERVICE_PORT': str(port),
                              f'{prefix}_PORT': f'tcp://10.9.0.200:{port}', f'{prefix}_PORT_{port}_TCP_ADDR': '10.9.0.200'})
    return variables


class Container(subprocess.Popen):
    """As with a real container, SIGTERM goes to its first process, and a kill ends all of them."""

    def __init__(self, command, **options):
        super().__init__(command, start_new_session=True, **options)

    def kill(self):
        if self.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.pid, signal.SIGKILL)


class Hosts:
    """Keeps the volumes and the Secret's files in `top`."""

    def __init__(self, top, cli, node):
        self.top, self.cli, self.node = top, cli, node
        (top / 'secrets').mkdir()
        hashed = subprocess.run([node, 'password'], input='secret\n', text=True, capture_output=True, check=True).stdout.strip()
        (top / 'secrets/users.json').write_text(json.dumps({'admin': {'password': hashed, 'may': {'*': 'admin'}}}))
        (top / 'secrets/peer.secret').write_text(os.urandom(32).hex())
        (top / 'secrets/admin.password').write_text('secret\n')

    def environment(self, pod, container, config_maps):
        image = dict(pair.split('=', 1) for pair in re.search(r'^ENV (.*)', (PACKAGE / 'Containerfile').read_text(), re.M)[1].split())
        variables = {'PATH': f'{self.node.parent}:{self.cli.parent}:{os.environ["PATH"]}', **image, **service_variables()}
        for source in container.get('envFrom', []):
            variables.update(config_maps[source['configMapRef']['name']])
        for variable in container['env']:
            if 'value' in variable:
                variables[variable['name']] = variable['value']
                continue
            key = variable['valueFrom'].get('configMapKeyRef')
            if key is None:
                assert variable['valueFrom']['fieldRef']['fieldPath'] == 'metadata.name', variable
                variables[variable['name']] = f'quorate-{pod}'
            elif key['name'] in config_maps or not key['optional']:
                variables[variable['name']] = config_maps[key['name']][key['key']]
        return variables

    def start(self, pod, container, config_maps, log=None):
        volumes = {'data': self.top / f'data{pod}', 'secrets': self.top / 'secrets', 'backups': self.top / 'backups'}
        for volume in volumes.values():
            volume.mkdir(exist_ok=True)
        script = 'mount -t tmpfs none /var/lib; '
        for mount in container['volumeMounts']:
            script += f'mkdir -p {mount["mountPath"]}; mount --bind {volumes[mount["name"]]} {mount["mountPath"]}; '
        script += f'exec {shlex.join(container["command"])}'
        # `ip netns exec` also makes a mount namespace.
        return Container(['ip', 'netns', 'exec', f'pod{pod}', 'sh', '-ec', script],
                         env=self.environment(pod, container, config_maps), stdout=log, stderr=log)

    def quorate(self, pod, container, config_maps, *words):
        """As `kubectl exec` runs it."""
        return subprocess.run(['ip', 'netns', 'exec', f'pod{pod}', self.cli, *map(str, words), '--user', 'admin', '--at', '127.0.0.1:7001'],
                              env={**self.environment(pod, container, config_maps), 'QUORATE_PASSWORD': 'secret'}, text=True,
                              capture_output=True, check=False, timeout=120)
