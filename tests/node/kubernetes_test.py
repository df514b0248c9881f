#!/usr/bin/env python3
"""Runs the pods of tools/package/kubernetes.yaml without Kubernetes: each in a network and mount namespace, with the
manifest's command, environment, volumes and probes. Follows docs/operate/kubernetes.md.

usage: kubernetes_test.py QUORATE QUORATE_NODE
"""
import pathlib
import shutil
import sys
import tempfile
import unittest

import kube_pods
from common import wait_until
from kube_pods import OBJECTS

kube_pods.isolate()
QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
SET = OBJECTS['StatefulSet', 'quorate']['spec']
CONTAINER, = SET['template']['spec']['containers']
PORTS = {port['name']: port['containerPort'] for port in CONTAINER['ports']}
PODS = range(SET['replicas'])


def passes(pod, probe):
    return kube_pods.passes(pod, CONTAINER, probe, 10)


class KubernetesTest(unittest.TestCase):
    def start(self, pod):
        self.pods[pod] = self.hosts.start(pod, CONTAINER, self.config_maps)
        self.addCleanup(self.pods[pod].wait)
        self.addCleanup(self.pods[pod].kill)

    def stop(self, pod):
        self.pods[pod].terminate()
        self.assertEqual(self.pods[pod].wait(SET['template']['spec']['terminationGracePeriodSeconds']), 0)

    def wait_until_ready(self, *pods):
        for probe in ('startupProbe', 'livenessProbe', 'readinessProbe'):
            wait_until(lambda: all(passes(pod, probe) for pod in pods), f'{probe} passes')

    def quorate(self, pod, *words):
        done = self.hosts.quorate(pod, CONTAINER, self.config_maps, *words)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout.strip()

    def test_founding_a_rolling_update_and_a_lost_volume(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.pods = {}
        self.config_maps = {'quorate': dict(OBJECTS['ConfigMap', 'quorate']['data']), 'quorate-bootstrap': {'mode': 'init'}}
        kube_pods.create_network(self.top)
        self.hosts = kube_pods.Hosts(self.top, QUORATE, NODE)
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
        self.assertEqual((SET['podManagementPolicy'], SET['updateStrategy']), ('Parallel', {'type': 'OnDelete'}))
        eventual = OBJECTS['Service', 'quorate-eventual']['spec']
        self.assertTrue(eventual['publishNotReadyAddresses'])
        for service in (headless, eventual, OBJECTS['Service', 'quorate-client']['spec']):
            self.assertEqual(service['selector'], labels)
            self.assertLessEqual({(port['name'], port['port']) for port in service['ports']}, set(PORTS.items()))


if __name__ == '__main__':
    unittest.main()
