#!/usr/bin/env python3
"""Updates the StatefulSet of tools/package/kubernetes.yaml under the real kube-apiserver and kube-controller-manager, with
real nodes and simulated kubelets. Runs the commands of docs/operate/kubernetes.md. Reads the manifest of 0.2.0 from git.

usage: kube_update_test.py QUORATE QUORATE_NODE      kube-apiserver, kube-controller-manager and kubectl must be on PATH
"""
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import unittest

import common
import kube_apiserver
import kube_pods
from kube_kubelet import BAD_IMAGE, Kubelet
from kube_pods import PACKAGE, PODS, SET

kube_pods.isolate()
QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
ROOT = PACKAGE.parents[1]
MANIFEST = 'tools/package/kubernetes.yaml'
RELEASE_COMMIT = '16656c2'
SCRIPT = PACKAGE / 'kubernetes-update.sh'
CONTAINER, = SET['template']['spec']['containers']
# How long a blocked update must stay blocked. An update that is not blocked continues after minReadySeconds.
BLOCKED_SECONDS = SET['minReadySeconds'] + 5


def documented(words, page='kubernetes.md'):
    """The page's one block of commands that contains `words`."""
    blocks = re.findall(r'^```shell\n(.*?)^```$', (ROOT / 'docs/operate' / page).read_text(), re.M | re.S)
    block, = (block for block in blocks if words in block)
    return block


class UpdateTest(kube_apiserver.TestCase):
    store = NODE
    store_size = 1

    @classmethod
    def setUpClass(cls):
        kube_pods.create_network(pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory())))
        super().setUpClass()
        cls.shipped = (ROOT / MANIFEST).read_text()
        cls.released = subprocess.check_output(['git', 'show', f'{RELEASE_COMMIT}:{MANIFEST}'], cwd=ROOT, text=True)
        with open(cls.directory / 'controllers.log', 'wb') as log:
            controllers = cls.enterClassContext(subprocess.Popen(
                ['kube-controller-manager', '--kubeconfig=kubeconfig', '--leader-elect=false', '--secure-port=0',
                 '--controllers=statefulset,disruption,serviceaccount'], cwd=cls.directory, stderr=log))
        cls.addClassCleanup(controllers.kill)

    def setUp(self):
        self.namespace = self.id().split('.')[-1].replace('_', '-')[:60].rstrip('-')
        top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.hosts = kube_pods.Hosts(top, QUORATE, NODE)
        self.directory_of_user = top / 'secrets'  # the page's commands expect the Secret's files and the manifest here
        (self.directory_of_user / 'tools/package').mkdir(parents=True)
        (self.directory_of_user / 'tools/package' / SCRIPT.name).symlink_to(SCRIPT)
        self.server.write_kubeconfig(top / 'kubeconfig', self.namespace)
        self.environment = {**os.environ, 'KUBECONFIG': str(top / 'kubeconfig'), 'KUBECACHEDIR': str(self.directory / 'cache')}
        self.shell(f'kubectl create namespace {self.namespace}')
        common.wait_until(lambda: self.status_of('GET', f'/api/v1/namespaces/{self.namespace}/serviceaccounts/default') == 200,
                          'kube-controller-manager has created the service account', 120)
        self.kubelet = self.enterContext(Kubelet(self.request, self.namespace, self.hosts))
        self.addCleanup(self.kubelet.check)
        self.written = 0

    def shell(self, commands, code=0):
        done = subprocess.run(['sh', '-ec', commands], cwd=self.directory_of_user, env=self.environment, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, timeout=300)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def wait_until(self, holds, what):
        common.wait_until(lambda: self.kubelet.check() or holds(), what, 120)

    def wait_until_available(self, count):
        self.shell(f"kubectl wait statefulset/quorate --for=jsonpath='{{.status.availableReplicas}}'={count} --timeout=120s")
        self.shell(f"kubectl wait poddisruptionbudget/quorate --for=jsonpath='{{.status.currentHealthy}}'={count} --timeout=120s")

    def edit(self, manifest, image):
        (self.directory_of_user / MANIFEST).write_text(re.sub(r'image: \S+', f'image: {image}', manifest))

    def apply(self, manifest, image):
        self.edit(manifest, image)
        self.shell(f'kubectl apply -f {MANIFEST}')

    def quorate(self, pod, *words):
        return self.hosts.quorate(pod, CONTAINER, self.kubelet.config_maps(), *words)

    def write(self, pod):
        self.written += 1
        self.wait_until(lambda: self.quorate(pod, 'put', 'counter', self.written).returncode == 0, f'pod {pod} accepts a write')

    def found(self, manifest):
        self.edit(manifest, 'quorate:old')
        self.shell(documented('mode=init'))
        self.write(0)
        self.wait_until_available(len(PODS))

    def crash(self, pod):
        self.kubelet.crashing.add(pod)
        self.wait_until_available(len(PODS) - 1)

    def evict(self, pod):
        name = f'quorate-{pod}'
        return self.status_of('POST', f'/api/v1/namespaces/{self.namespace}/pods/{name}/eviction',
                              {'apiVersion': 'policy/v1', 'kind': 'Eviction', 'metadata': {'name': name}})

    def stopped(self):
        return [pod for pod, _ in self.kubelet.stops]

    def assert_no_second_member_stopped(self):
        self.assertEqual([(pod, down) for pod, down in self.kubelet.stops if down], [], 'a pod was deleted while others were down')

    def assert_blocked_by(self, pod, options=''):
        output = self.shell(f'{SCRIPT} --timeout {BLOCKED_SECONDS} {options}', code=1)
        self.assert_no_second_member_stopped()
        self.assertRegex(output, f'no progress.*quorate-{pod}')
        self.write((pod + 1) % len(PODS))

    def assert_updated(self, image):
        self.assert_no_second_member_stopped()
        self.assertEqual(self.shell("kubectl get pods --output=jsonpath='{..containers[0].image}'").split(), [image] * len(PODS))
        self.assertEqual(self.kubelet.ready, set(PODS))
        for pod in PODS:
            self.assertEqual(self.quorate(pod, 'get', 'counter').stdout.strip(), str(self.written))

    def test_the_released_manifest_loses_the_quorum(self):
        """Shows that these tests can see the fault. If a later Kubernetes fails this test, RollingUpdate may be safe there."""
        self.found(self.released)
        self.crash(0)
        self.write(1)
        self.kubelet.pulling.add(2)
        self.apply(self.released, 'quorate:new')
        self.wait_until(lambda: self.kubelet.stops, 'the controller deletes a pod')
        self.assertEqual(self.kubelet.stops, [(2, {0})])
        self.wait_until(lambda: not self.kubelet.ready, 'the last member is unready')
        self.assertNotEqual(self.quorate(1, 'put', 'other', 'value').returncode, 0)

    def test_no_unready_pod_costs_the_quorum(self):
        self.found(self.shipped)
        for pod in PODS:
            self.crash(pod)
            self.apply(self.shipped, f'quorate:new{pod}')
            self.assert_blocked_by(pod)
            self.assertEqual([self.evict(other) for other in PODS if other != pod], [429, 429])
            self.kubelet.crashing.clear()
            self.wait_until_available(len(PODS))
        self.assertEqual(self.stopped(), list(PODS), 'each run replaces only the unready pod')
        self.edit(self.shipped, 'quorate:new')
        self.shell(documented(SCRIPT.name))
        self.assert_updated('quorate:new')
        self.assertEqual(self.stopped()[len(PODS):], [2, 1, 0])

    def test_pods_fail_during_the_update(self):
        """First an outdated pod and then an updated one fails, each just as the previous pod has returned."""
        self.found(self.shipped)
        victims = {2: 0, 0: 2}
        self.kubelet.before_ready = lambda pod: pod in victims and self.kubelet.crashing.add(victims.pop(pod))
        self.apply(self.shipped, 'quorate:new')
        update = self.enterContext(subprocess.Popen([SCRIPT, '--timeout=120'], env=self.environment, stdout=subprocess.DEVNULL))
        self.addCleanup(update.kill)
        for victim in (0, 2):
            self.wait_until(lambda: victim in self.kubelet.crashing, f'pod {victim} fails')
            self.wait_until(lambda: len(self.stopped()) >= 2, 'a second pod is replaced')
            time.sleep(BLOCKED_SECONDS)
            self.assertEqual((self.stopped(), update.poll()), ([2, 0], None))
            self.write(1)
            self.kubelet.crashing.remove(victim)
        self.assertEqual(update.wait(120), 0)
        self.assert_updated('quorate:new')

    def test_a_failed_host_whose_pod_is_still_reported_ready(self):
        self.found(self.shipped)
        self.kubelet.silent.add(0)
        kube_pods.shell('ip link set v0 down')
        self.addCleanup(kube_pods.shell, 'ip link set v0 up')
        self.apply(self.shipped, 'quorate:new')
        self.write(1)
        self.assert_blocked_by(0)
        self.wait_until_available(len(PODS))  # so only the script's own probe can have blocked it
        self.assertEqual(self.stopped(), [])

    def test_a_bad_image_stops_one_pod_and_is_undone(self):
        self.found(self.shipped)
        self.apply(self.shipped, BAD_IMAGE)
        self.assert_blocked_by(2, '--no-probe')
        self.shell(f'kubectl rollout undo statefulset/quorate; {SCRIPT}')
        self.assert_updated('quorate:old')
        self.assertEqual(self.stopped(), [2, 2])

    def test_drains_and_updates_share_the_budget(self):
        self.found(self.shipped)
        self.shell('kubectl rollout restart statefulset/quorate')
        with concurrent.futures.ThreadPoolExecutor(len(PODS)) as pool:
            self.assertEqual(sorted(pool.map(self.evict, PODS)), [201, 429, 429])
            list(pool.map(self.shell, [f'{SCRIPT} --timeout 120'] * 2))
        self.assert_updated('quorate:old')
        self.assertEqual(sorted(self.stopped()), list(PODS))

    def test_the_cluster_returns_after_all_pods_were_deleted(self):
        self.found(self.shipped)
        self.kubelet.pulling.add(0)
        self.shell('kubectl delete pods --all')
        self.wait_until(lambda: len(self.stopped()) == len(PODS) and self.kubelet.ready == {1, 2}, 'a majority is ready without pod 0')
        self.assertEqual(self.quorate(1, 'get', 'counter').stdout.strip(), str(self.written))
        self.write(2)
        self.kubelet.pulling.clear()
        self.wait_until_available(len(PODS))

    def test_moving_from_the_released_manifest(self):
        self.found(self.released)
        self.assertIn('change it to OnDelete', self.shell(str(SCRIPT), code=1))
        self.shell('''kubectl patch statefulset quorate --patch '{"spec": {"updateStrategy": {"rollingUpdate": {"partition": 0}}}}' ''')
        self.shell(documented('kubectl patch', 'upgrades.md'))
        self.shell(str(SCRIPT))
        self.assertEqual(self.stopped(), [])
        self.crash(0)
        self.apply(self.shipped, 'quorate:new')
        self.assert_blocked_by(0)
        self.kubelet.crashing.clear()
        self.shell(str(SCRIPT))
        self.assert_updated('quorate:new')

    def test_applying_the_new_manifest_and_a_new_image_at_once(self):
        self.found(self.released)
        self.crash(0)
        self.apply(self.shipped, 'quorate:new')
        self.assert_blocked_by(0)

    def test_the_script_refuses_to_run_without_the_budget(self):
        self.found(self.shipped)
        self.apply(self.shipped, 'quorate:new')
        self.assertIn('number of seconds', self.shell(f'{SCRIPT} --timeout 5m', code=64))
        self.assertIn('not found', self.shell(f'{SCRIPT} --namespace default --timeout 60', code=1))
        self.shell('''kubectl patch poddisruptionbudget quorate --patch '{"spec": {"maxUnavailable": 2}}' ''')
        self.assertIn('set it to 1', self.shell(str(SCRIPT), code=1))
        self.shell('kubectl delete poddisruptionbudget quorate')
        self.assertIn('not found', self.shell(str(SCRIPT), code=1))
        self.assertEqual(self.stopped(), [])


if __name__ == '__main__':
    unittest.main()
