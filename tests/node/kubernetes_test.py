#!/usr/bin/env python3
"""Runs the pods of tools/package/kubernetes.yaml without Kubernetes: each in a network and mount namespace, with the
manifest's command, environment, volumes and probes. Follows docs/operate/kubernetes.md.

usage: kubernetes_test.py QUORATE QUORATE_NODE
"""
import http.client
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest

import common
from common import wait_until

try:
    import yaml
except ImportError:  # `tools/dev` installs PyYAML for Debian's own Python
    if sys.executable == '/usr/bin/python3':
        raise
    os.execv('/usr/bin/python3', ['/usr/bin/python3', *sys.argv])

common.isolate('mount -t tmpfs none /run; ip netns add pod; ip link add pods type bridge; ip link add v0 type veth', '--net')
QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PACKAGE = pathlib.Path(__file__).resolve().parents[2] / 'tools/package'
OBJECTS = {(one['kind'], one['metadata']['name']): one for one in yaml.safe_load_all((PACKAGE / 'kubernetes.yaml').read_text())}
SET = OBJECTS['StatefulSet', 'quorate']['spec']
CONTAINER, = SET['template']['spec']['containers']
PORTS = {port['name']: port['containerPort'] for port in CONTAINER['ports']}
PODS = range(SET['replicas'])


def shell(script):
    subprocess.run(['sh', '-ec', script], check=True)


def address(pod):
    return f'10.9.0.{pod + 1}'


def passes(pod, probe):
    target = CONTAINER[probe]['httpGet']
    connection = http.client.HTTPConnection(address(pod), PORTS[target['port']], timeout=10)
    try:
        connection.request('GET', target['path'])
        return connection.getresponse().status == 200
    except OSError:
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


class KubernetesTest(unittest.TestCase):
    def create_network(self):
        shell('mount -t tmpfs none /run; ip link set lo up; ip link add pods up type bridge; ip addr add 10.9.0.254/24 dev pods')
        for pod in PODS:
            shell(f'ip netns add pod{pod}; ip link add v{pod} master pods up type veth peer name eth0 netns pod{pod}; '
                  f'ip -n pod{pod} addr add {address(pod)}/24 dev eth0; ip -n pod{pod} link set eth0 up; ip -n pod{pod} link set lo up')
        (self.top / 'hosts').write_text(''.join(f'{address(pod)} quorate-{pod}.{SET["serviceName"]}\n' for pod in PODS))
        shell(f'mount --bind {self.top}/hosts /etc/hosts')

    def create_secret(self):
        (self.top / 'secrets').mkdir()
        hashed = subprocess.run([NODE, 'password'], input='secret\n', text=True, capture_output=True, check=True).stdout.strip()
        (self.top / 'secrets/users.json').write_text(json.dumps({'admin': {'password': hashed, 'may': {'*': 'admin'}}}))
        (self.top / 'secrets/peer.secret').write_text(os.urandom(32).hex())

    def environment(self, pod):
        image = dict(pair.split('=', 1) for pair in re.search(r'^ENV (.*)', (PACKAGE / 'Containerfile').read_text(), re.M)[1].split())
        variables = {'PATH': f'{NODE.parent}:{os.environ["PATH"]}', **image, **service_variables()}
        for source in CONTAINER['envFrom']:
            variables.update(self.config_maps[source['configMapRef']['name']])
        for variable in CONTAINER['env']:
            key = variable['valueFrom'].get('configMapKeyRef')
            if key is None:
                self.assertEqual(variable['valueFrom'], {'fieldRef': {'fieldPath': 'metadata.name'}})
                variables[variable['name']] = f'quorate-{pod}'
            elif key['name'] in self.config_maps or not key['optional']:
                variables[variable['name']] = self.config_maps[key['name']][key['key']]
        return variables

    def start(self, pod):
        volumes = {'data': self.top / f'data{pod}', 'secrets': self.top / 'secrets'}
        volumes['data'].mkdir(exist_ok=True)
        script = 'mount -t tmpfs none /var/lib; '
        for mount in CONTAINER['volumeMounts']:
            script += f'mkdir -p {mount["mountPath"]}; mount --bind {volumes[mount["name"]]} {mount["mountPath"]}; '
        script += f'exec {shlex.join(CONTAINER["command"])}'
        # `ip netns exec` also makes a mount namespace.
        self.pods[pod] = subprocess.Popen(['ip', 'netns', 'exec', f'pod{pod}', 'sh', '-ec', script], env=self.environment(pod))
        self.addCleanup(self.pods[pod].wait)
        self.addCleanup(self.pods[pod].kill)

    def stop(self, pod):
        self.pods[pod].terminate()
        self.assertEqual(self.pods[pod].wait(SET['template']['spec']['terminationGracePeriodSeconds']), 0)

    def wait_until_ready(self, *pods):
        for probe in ('startupProbe', 'livenessProbe', 'readinessProbe'):
            wait_until(lambda: all(passes(pod, probe) for pod in pods), f'{probe} passes')

    def quorate(self, pod, *words):
        """As `kubectl exec` runs it."""
        done = subprocess.run(['ip', 'netns', 'exec', f'pod{pod}', QUORATE, *map(str, words), '--user', 'admin', '--at', '127.0.0.1:7001'],
                              env={**self.environment(pod), 'QUORATE_PASSWORD': 'secret'}, text=True, capture_output=True, check=False,
                              timeout=120)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout.strip()

    def test_founding_a_rolling_update_and_a_lost_volume(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.pods = {}
        self.config_maps = {'quorate': dict(OBJECTS['ConfigMap', 'quorate']['data']), 'quorate-bootstrap': {'mode': 'init'}}
        self.create_network()
        self.create_secret()
        self.start(0)
        wait_until(lambda: passes(0, 'livenessProbe'), 'the first pod is alive')
        self.assertFalse(passes(0, 'readinessProbe'))
        for pod in PODS[1:]:
            self.start(pod)
        self.wait_until_ready(*PODS)
        del self.config_maps['quorate-bootstrap']
        self.quorate(0, 'put', 'a', 'kept')

        for pod in reversed(PODS):
            self.quorate(0, 'health', '--safe-to-stop', pod + 1, '--wait', 60)
            self.stop(pod)
            self.start(pod)
            self.wait_until_ready(pod)

        self.stop(2)
        shutil.rmtree(self.top / 'data2')
        self.start(2)
        self.assertEqual(self.pods[2].wait(60), 78, 'an empty volume must not rejoin under the old ID')
        self.config_maps['quorate-bootstrap'] = {'mode': 'join'}
        for name in ('QUORATE_MEMBERS', 'QUORATE_CLIENT_ADDRESSES'):
            self.config_maps['quorate'][name] = self.config_maps['quorate'][name].replace(',3=', ',4=')
        self.start(2)
        self.quorate(0, 'members', 'replace', 3, 4, 'quorate-2.quorate:7100', '--lost', '--watch')
        self.wait_until_ready(*PODS)
        # Pod 0 has the old client_addresses, and finds node 4 by its peer address.
        self.quorate(0, 'health', '--safe-to-stop', 1, '--wait', 60)
        self.assertEqual(self.quorate(2, 'get', 'a'), 'kept')

    def test_the_objects_fit_together(self):
        labels = SET['template']['metadata']['labels']
        budget, headless = OBJECTS['PodDisruptionBudget', 'quorate']['spec'], OBJECTS['Service', SET['serviceName']]['spec']
        self.assertEqual(SET['selector']['matchLabels'], labels)
        self.assertEqual(budget['selector']['matchLabels'], labels)
        self.assertGreater(SET['replicas'] - budget['maxUnavailable'], SET['replicas'] / 2)
        self.assertEqual((headless['clusterIP'], headless['publishNotReadyAddresses']), ('None', True))
        self.assertEqual(SET['podManagementPolicy'], 'Parallel')
        for service in (headless, OBJECTS['Service', 'quorate-client']['spec']):
            self.assertEqual(service['selector'], labels)
            self.assertLessEqual({(port['name'], port['port']) for port in service['ports']}, set(PORTS.items()))


if __name__ == '__main__':
    unittest.main()
