"""What the tests of copied, restored and restarted nodes share. Their first two arguments are QUORATE and QUORATE_NODE."""
import contextlib
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import unittest

import common
import old_copy
from admin_api import alarms, wait_until_ready
from common import wait_until
from local_cluster import Cluster, Error, unpack

QUORATE, NODE = (pathlib.Path(path).resolve() for path in (sys.argv.pop(1), sys.argv.pop(1)))
PORT = 16040  # the fixtures hold their members' addresses
ACKNOWLEDGED = [f'acknowledged{number}' for number in range(20)]
# With default settings, nodes that may elect a leader have done so by then: the wait after a start, and a few elections.
TIME_TO_ELECT_S = 8


class ClusterCase(unittest.TestCase):
    size = 3
    settings: dict[str, int] = {}

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(common.memory_directory()))
        self.cluster = self.enterContext(Cluster(self.folder, PORT, self.size, **self.settings))
        self.cluster.create(NODE)
        self.cluster.wait_for_latest_version()
        self.run_on(1, 'SET', 'first', 1)

    def run_on(self, node, *words, namespace=None):
        with self.cluster.client(node, namespace) as client:
            return client.retry(*words)

    def unpack(self, fixture):
        self.cluster.kill()
        for node in self.cluster.ids:
            shutil.rmtree(self.cluster.data(node))
        unpack(fixture, self.folder)

    def quorate(self, *words, cluster=None):
        cluster = cluster or self.cluster
        places = ','.join(map(cluster.place, cluster.ids))
        return subprocess.run([QUORATE, *map(str, words), '--at', places], text=True, capture_output=True, timeout=120, check=False)

    def has_alarm(self, node, name):
        return name in alarms(self.cluster, node)

    def raised(self, *nodes):
        """The alarms that these nodes, or all, have raised in any boot."""
        return {event['alarm'] for node in nodes or self.cluster.ids for event in self.cluster.events(node, 'alarm.raised')}

    def wait_until_raised(self, *names):
        wait_until(lambda: self.raised().issuperset(names), f'the nodes raise {names}')

    def heard(self, peer, node):
        """The watermark of `node` in the file of `peer`."""
        with contextlib.suppress(FileNotFoundError):
            for words in map(str.split, (self.cluster.data(peer) / 'lives').read_text().splitlines()):
                if words[:2] == ['heard', str(node)]:
                    return int(words[2]), int(words[3])
        return 0, 0

    def write_until_heard(self, peer, node):
        """The first two counts may be from before the call."""
        for _ in range(3):
            before = self.heard(peer, node)
            wait_until(lambda: self.run_on(node, 'INCR', 'filler') and self.heard(peer, node) > before, f'node {peer} has stored a count')

    def snapshot(self, node):
        old_copy.snapshot(self.cluster, node, self.folder / f'copy{node}')

    def copy_files(self, *nodes):
        """Stops the nodes, and copies their directories as the manual does."""
        for node in nodes:
            self.cluster.stop(node)
        for node in nodes:
            subprocess.run(['cp', '-a', self.cluster.data(node), self.folder / f'copy{node}'], check=True)

    def restore(self, *nodes):
        for node in nodes:
            shutil.rmtree(self.cluster.data(node))
            shutil.move(self.folder / f'copy{node}', self.cluster.data(node))

    def start(self, *nodes):
        """Returns when they are ready."""
        self.cluster.start(NODE, *nodes)
        wait_until_ready(self.cluster, *nodes)

    def change_members(self, *words, new, cluster=None):
        """Starts node `new`, and runs `quorate members WORDS NEW ADDRESS`."""
        cluster = cluster or self.cluster
        members = cluster.settings['members'] = {node: f'127.0.0.1:{cluster.port + 10 + node}' for node in (*cluster.processes, new)}
        self.assertEqual(cluster.run(NODE, 'join', *cluster.arguments(new)).returncode, 0)
        cluster.start(NODE, new)
        done = self.quorate('members', *words, new, members[new], '--watch', cluster=cluster)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        cluster.ids = [*cluster.ids, new]
        wait_until_ready(cluster, new)

    def salvaged_rows(self, namespace, *nodes):
        """Requires: these nodes are not running."""
        with tempfile.TemporaryDirectory(dir=self.folder) as folder, Cluster(folder, PORT + 40, size=1, cluster='rescue') as rescue:
            done = rescue.run(NODE, 'alone', *map(self.cluster.data, nodes), '--salvage', *rescue.arguments(1))
            self.assertEqual(done.returncode, 0, done.stderr)
            rescue.start(NODE, 1)
            with rescue.client(1, namespace) as client:
                return client.rows()

    def acknowledge_writes(self, node):
        for key in [*ACKNOWLEDGED, 'lock']:
            self.run_on(node, 'SET', key, 'first')

    def assert_no_second_lock(self, *nodes, seconds=TIME_TO_ELECT_S):
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            for node in nodes:
                with self.cluster.client(node) as client:
                    self.assertIsInstance(client('SET', 'lock', 'second', 'NX'), Error, f'node {node}')
            time.sleep(0.1)

    def assert_acknowledged_writes(self):
        for node in self.cluster.ids:
            self.assertEqual(self.run_on(node, 'MGET', 'lock', *ACKNOWLEDGED), [b'first'] * 21, f'node {node}')
