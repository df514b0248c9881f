"""Old copies of a node's disk."""
import os
import shutil
import signal

from admin_api import alarms
from common import wait_until


def snapshot(cluster, node, target):
    """Like a snapshot of the volume, it leaves no trace: log/birth keeps its inode. A running node is suspended meanwhile."""
    def copy(source, destination):
        (os.link if source.endswith('/log/birth') else shutil.copy2)(source, destination)

    if process := cluster.processes.get(node):
        process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, process.pid, os.WSTOPPED)
    shutil.copytree(cluster.data(node), target, copy_function=copy)
    if process:
        process.send_signal(signal.SIGCONT)


def save(cluster, program):
    """Takes a snapshot of node 3, and restarts the node. Returns when node 2 knows of the later boot."""
    cluster.stop(3)
    snapshot(cluster, 3, cluster.directory / 'copy')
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
