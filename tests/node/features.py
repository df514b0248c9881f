"""Uses scripts, hashes, RENAME, a history and fallback in a GrpcCluster, whose nodes need the setting allow_faults."""
import late_outage
from common import wait_until
from local_cluster import Error
from namespace_state import changes

NAMESPACES = HISTORY, FALLBACK = 'with_history', 'with_fallback'


def send(client, *words):
    """Repeats the command only while its namespace has no leader, so a feature that is refused at first fails the test."""
    replies = []

    def is_decided():
        replies.append(client(*words))
        return not str(replies[-1]).startswith(('CLUSTERDOWN', 'LOADING', 'TRYAGAIN')) or 'UPGRADE' in replies[-1]

    wait_until(is_decided, f'{words} is decided')
    assert not isinstance(replies[-1], Error), (words, replies[-1])


def use(cluster):
    """Through node 1, which is partitioned for a moment."""
    late_outage.send(cluster, 1, None, *(f'NS.CREATE {name} strong' for name in NAMESPACES))
    with cluster.client(1, HISTORY) as client:
        send(client, 'EVAL', "return redis.call('SET', KEYS[1], 'by a script')", 1, 'old name')
        send(client, 'HSET', 'hash', 'field', 'value')
        send(client, 'RENAME', 'old name', 'new name')
        send(client, 'NS.HISTORY', HISTORY, 'ON')
        for value in ('first', 'second'):
            send(client, 'SET', 'changed', value)
        send(client, 'NS.FALLBACK', FALLBACK, 'ALLOW')
    peers = ' '.join(map(str, cluster.ids[1:]))
    partition = [f'CLUSTER.CUT {peers}', f'NS.FALLBACK {FALLBACK} START'] if peers else []
    late_outage.send(cluster, 1, FALLBACK, 'GET absent', *partition, 'SET late value', 'CLUSTER.CUT')
    check(cluster)


def check(cluster):
    """Every running node has what `use` wrote."""
    for node in cluster.processes:
        with cluster.client(node, HISTORY) as client, cluster.api(node) as api:
            assert client.retry('MGET', 'old name', 'new name') == [None, b'by a script']
            assert client.retry('HGETALL', 'hash') == [b'field', b'value']
            last = client.fields('NS.HISTORY', HISTORY)['revision']
            assert [change['value'] for change in changes(api, HISTORY, last - 1, last)] == ['first', 'second']
        with cluster.client(node, FALLBACK) as client:
            wait_until(lambda: client('GET', 'late') == b'value', f'node {node} has the late write')
