"""Node 3 returns from an old copy of its disk, for the fixtures and the upgrade test. It needs cluster version 7."""
import shutil

from admin_api import alarms
from common import wait_until


def save(cluster, program):
    """Copies node 3's directory, and restarts the node. Returns when node 2 knows of the later boot."""
    cluster.stop(3)
    shutil.copytree(cluster.data(3), cluster.directory / 'copy')
    met = len(cluster.events(2, 'peer.up'))
    cluster.start(program, 3)
    wait_until(lambda: any(event['peer'] == 3 for event in cluster.events(2, 'peer.up')[met:]), 'node 2 has met the later boot')


def restore(cluster):
    """Requires: node 3 is not running."""
    shutil.rmtree(cluster.data(3))
    (cluster.directory / 'copy').rename(cluster.data(3))


def wait_for_pause(cluster):
    """While only nodes 2 and 3 run. They are a majority, but elect no leader, because node 3 is recovering."""
    wait_until(lambda: 'old_disk' in alarms(cluster, 3), 'node 3 is recovering')
    wait_until(lambda: 'no_leader' in alarms(cluster, 2), 'node 2 has no leader')
