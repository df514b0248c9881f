"""Simulates the scheduler and the kubelets for the pods of one StatefulSet, against a real API server.

It starts each pod's container, reports the results of its startup and readiness probes, and stops it when the pod is deleted.
It does not run liveness probes.
"""
import concurrent.futures
import contextlib
import datetime
import json
import subprocess
import threading
import time

import kube_pods
from kube_pods import PODS

BAD_IMAGE = 'quorate:exits-at-once'


class Kubelet(contextlib.ExitStack):
    def __init__(self, request, namespace, hosts):
        super().__init__()
        self.request, self.hosts = request, hosts
        self.path = f'/api/v1/namespaces/{namespace}'
        # Faults, as sets of ordinals. They outlast a pod, as a fault of its volume or its host does.
        self.crashing = set()  # the container exits and cannot start
        self.pulling = set()  # a new pod stays pending
        self.silent = set()  # nothing is reported, so the last status remains
        self.before_ready = lambda pod: None
        # Observations.
        self.pods = {}  # the API server's objects
        self.ready = set()
        self.stops = []  # for each deleted pod: its ordinal, and the other pods that were down or unready then
        self.closing = threading.Event()
        self.threads = []

    def __enter__(self):
        pool = self.enter_context(concurrent.futures.ThreadPoolExecutor(len(PODS)))
        self.callback(self.closing.set)
        threading.Thread(target=self.watch, daemon=True).start()
        self.threads = [pool.submit(self.serve, pod) for pod in PODS]
        return self

    def check(self):
        """Raises the exception that ended a thread, if any."""
        for thread in self.threads:
            if thread.done():
                thread.result()

    def call(self, method, path, body=None, allowed=()):
        with self.request(method, self.path + path, body) as reply:
            result = json.load(reply)
            assert reply.status < 300 or reply.status in allowed, (method, path, result)
            return result if reply.status < 300 else None

    def config_maps(self):
        return {item['metadata']['name']: item.get('data') for item in self.call('GET', '/configmaps')['items']}

    def watch(self):
        while not self.closing.is_set():
            listed = self.call('GET', '/pods')
            self.pods = {int(item['metadata']['name'].split('-')[-1]): item for item in listed['items']}
            query = f'watch=true&timeoutSeconds=10&resourceVersion={listed["metadata"]["resourceVersion"]}'
            with contextlib.suppress(OSError), self.request('GET', f'{self.path}/pods?{query}') as lines:
                for event in map(json.loads, lines):
                    if event['type'] == 'ERROR':
                        break
                    pod = int(event['object']['metadata']['name'].split('-')[-1])
                    self.pods[pod] = None if event['type'] == 'DELETED' else event['object']

    def serve(self, pod):
        served = set()
        while not self.closing.wait(0.1):
            current = self.pods.get(pod)
            if current and current['metadata']['uid'] not in served:
                served.add(current['metadata']['uid'])
                self.run(pod, current)

    def report(self, pod, uid, ready):
        now = datetime.datetime.now(datetime.timezone.utc).strftime('%Y-%m-%dT%H:%M:%SZ')
        status = {'phase': 'Running', 'podIP': kube_pods.address(pod), 'podIPs': [{'ip': kube_pods.address(pod)}],
                  'conditions': [{'type': 'Ready', 'status': str(ready), 'lastTransitionTime': now}]}
        while (current := self.call('GET', f'/pods/quorate-{pod}', allowed=[404])) and current['metadata']['uid'] == uid:
            if self.call('PUT', f'/pods/quorate-{pod}/status', {**current, 'status': status}, allowed=[404, 409]):
                return

    def run(self, pod, created):
        """Returns when the pod is deleted."""
        name, uid = created['metadata']['name'], created['metadata']['uid']
        container, = created['spec']['containers']
        process, reported = None, None

        def is_deleted():
            current = self.pods.get(pod)
            return not current or current['metadata']['uid'] != uid or 'deletionTimestamp' in current['metadata']

        # The API server deletes an unscheduled pod without a grace period.
        self.call('POST', f'/pods/{name}/binding', {'metadata': {'name': name}, 'target': {'name': f'host-{pod}'}}, allowed=[404, 409])
        try:
            while not is_deleted():
                if self.closing.wait(0.1):
                    return
                if pod in self.silent or (pod in self.pulling and reported is None):
                    continue
                if pod in self.crashing or container['image'] == BAD_IMAGE:
                    self.ready.discard(pod)
                    if process:
                        process.kill()
                        process.wait()
                elif not process or process.poll() is not None:
                    self.ready.discard(pod)
                    with open(self.hosts.top / f'pod{pod}.log', 'ab') as log:
                        process = self.hosts.start(pod, container, self.config_maps(), log)
                    probe, failures, due = 'startupProbe', 0, time.monotonic() + 0.5
                elif time.monotonic() >= due:
                    due = time.monotonic() + container[probe]['periodSeconds']
                    passed = kube_pods.passes(pod, container, probe, container[probe]['timeoutSeconds'])
                    failures = 0 if passed else failures + 1
                    if passed and probe == 'startupProbe':
                        probe, due = 'readinessProbe', 0
                    elif passed and pod not in self.ready:
                        self.before_ready(pod)
                        self.ready.add(pod)
                    elif failures >= container[probe]['failureThreshold']:
                        self.ready.discard(pod)
                if reported != (pod in self.ready):
                    reported = pod in self.ready
                    self.report(pod, uid, reported)
            self.stops.append((pod, {other for other in PODS if other != pod and (other not in self.ready or other in self.silent)}))
            self.ready.discard(pod)
            if process:
                process.terminate()
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(created['spec']['terminationGracePeriodSeconds'])
        finally:
            if process:
                process.kill()
                process.wait()
        self.call('DELETE', f'/pods/{name}', {'gracePeriodSeconds': 0, 'preconditions': {'uid': uid}}, allowed=[404, 409])
