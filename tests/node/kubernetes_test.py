#!/usr/bin/env python3
"""Runs the pods of tools/package/kubernetes.yaml without Kubernetes: each in a network and mount namespace, with the
manifest's command, environment, volumes and probes. Follows docs/operate/kubernetes.md.

usage: kubernetes_test.py QUORATE QUORATE_NODE
"""
import os
import pathlib
import shutil
import signal
import socket
import subprocess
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
JOB = OBJECTS['CronJob', 'quorate-backup']['spec']['jobTemplate']['spec']['template']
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

    def check_the_backup_job(self):
        old = [f'2020010{day}T000000Z.backup' for day in range(1, 9)]
        for name in old:
            (self.top / 'backups' / name).touch()
        self.assertEqual(self.hosts.start(1, JOB['spec']['containers'][0], self.config_maps).wait(120), 0)
        *kept, new = sorted(os.listdir(self.top / 'backups'))
        self.assertEqual(kept, old[-6:])
        self.assertIn('1 key', self.quorate(1, 'backup', '--verify', self.top / 'backups' / new))

    def check_the_backup_job_on_a_full_volume(self):
        volume = self.top / 'backups'
        subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=128k', 'tmpfs', volume], check=True)
        self.addCleanup(subprocess.run, ['umount', volume], check=True)

        def run_job():
            return self.hosts.start(1, JOB['spec']['containers'][0], self.config_maps).wait(120), sorted(os.listdir(volume))

        older, latest = '20200101T000000Z.backup', '20200102T000000Z.backup'
        (volume / latest).write_bytes(bytes(128 << 10))
        self.assertEqual(run_job(), (1, [latest]))
        for name in (latest, older):
            (volume / name).write_bytes(bytes(64 << 10))
        code, (kept, new) = run_job()
        self.assertEqual((code, kept), (0, latest))
        self.assertIn('1 key', self.quorate(1, 'backup', '--verify', volume / new))

    def test_the_container_restarts_its_node_after_a_disk_error_and_forwards_signals(self):
        top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (top / 'quorate-node').write_text('''#!/bin/sh
            [ -e failed ] || { touch failed; exit 74; }
            trap 'touch reloaded' HUP
            trap 'exit 0' TERM
            touch running
            while :; do sleep 0.05; done''')
        (top / 'quorate-node').chmod(0o755)
        environment = {'PATH': f'{top}:{os.environ["PATH"]}', 'POD_NAME': 'quorate-0', **OBJECTS['ConfigMap', 'quorate']['data']}
        container = kube_pods.Container(CONTAINER['command'], cwd=top, env=environment)
        self.addCleanup(container.kill)
        wait_until((top / 'running').exists, 'the node runs again')
        container.send_signal(signal.SIGHUP)
        wait_until((top / 'reloaded').exists, 'the node has received SIGHUP')
        self.assertIsNone(container.poll())
        container.terminate()
        self.assertEqual(container.wait(30), 0)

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

        socket.create_connection((kube_pods.address(0), PORTS['grpc']), timeout=10).close()
        self.stop(0)
        self.check_the_backup_job()
        self.check_the_backup_job_on_a_full_volume()
        self.start(0)
        self.wait_until_ready(0)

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
        spread, = SET['template']['spec']['topologySpreadConstraints']
        self.assertEqual((spread['topologyKey'], spread['labelSelector']['matchLabels']), ('topology.kubernetes.io/zone', labels))
        self.assertFalse(labels.items() <= JOB['metadata']['labels'].items())
        eventual = OBJECTS['Service', 'quorate-eventual']['spec']
        self.assertTrue(eventual['publishNotReadyAddresses'])
        for service in (headless, eventual, OBJECTS['Service', 'quorate-client']['spec']):
            self.assertEqual(service['selector'], labels)
            self.assertLessEqual({(port['name'], port['port']) for port in service['ports']}, set(PORTS.items()))


if __name__ == '__main__':
    unittest.main()
