"""An outage that leaves both kinds of late writes on one node, for the fixtures and the upgrade test.

The node writes by fallback in `default`, and as the absentee of a switch in `carts`. `sessions` stays eventual, and gets a conflict.
The archives `late.tar.xz` and `fallback.tar.xz` hold these keys, so keep their names and values.
"""
import json

import admin_api
from common import wait_until

NAMES = ('default', 'carts')
EXPIRY_MS = 5_000_000_000_000
HOT_VALUES = [f'{number:20000}' for number in range(80)]  # a fallback log is compacted once 1 MiB of it is overwritten


def send(cluster, node, namespace, *commands):
    with cluster.client(node, namespace) as client:
        for command in commands:
            client.retry(*command.split())


def wait_for_metric(cluster, node, namespace, metric, value):
    name = f'namespace_{metric}{{namespace="{namespace}"}}'
    wait_until(lambda: admin_api.metrics(cluster, node).get(name) == value, f'{name} is {value} on node {node}')


def begin(cluster, absentee, tag):
    """Leaves the absentee partitioned. Requires: the setting allow_faults, and eventual namespaces `carts` and `sessions` at first."""
    others = [node for node in cluster.ids if node != absentee]
    send(cluster, absentee, None, 'NS.FALLBACK default ALLOW', 'NS.MODE carts eventual', 'GET absent')
    for name in (*NAMES, 'sessions'):
        send(cluster, absentee, name, f'SET {tag}:removed first', 'WAIT 2 0', 'GET absent')
    send(cluster, absentee, None, f'CLUSTER.CUT {others[0]} {others[1]}', 'NS.FALLBACK default START')
    with cluster.client(others[0]) as client:
        wait_until(lambda: client('NS.MODE', 'carts', 'strong', 'WITHOUT', absentee) == 'OK', 'carts is strong')
    for name in NAMES:
        send(cluster, absentee, name, f'SET {tag}:free late PXAT {EXPIRY_MS}', f'MSET {tag}:taken late {tag}:deleted late',
             f'DEL {tag}:removed')
        send(cluster, others[0], name, f'SET {tag}:taken strong', f'DEL {tag}:deleted')
    send(cluster, absentee, 'sessions', f'SET {tag}:taken older')
    send(cluster, others[0], 'sessions', f'SET {tag}:taken newer')


def begin_refreshes(cluster, absentee, tag):
    """Another outage. In `default`, the absentee extends the TTLs of a key that the others delete and of one
    that expires there, and overwrites a third until its fallback log is compacted. Leaves it partitioned."""
    others = [node for node in cluster.ids if node != absentee]
    send(cluster, absentee, None, 'NS.FALLBACK default ALLOW', f'SET {tag}:deleted first', f'SET {tag}:refreshed first EX 8', 'GET absent',
         f'CLUSTER.CUT {others[0]} {others[1]}', 'NS.FALLBACK default START')
    with cluster.client(absentee) as client, cluster.client(others[0]) as other:
        for key in ('deleted', 'refreshed'):
            assert client('PEXPIREAT', f'{tag}:{key}', EXPIRY_MS) == 1, key
        for value in HOT_VALUES:
            client.retry('SET', f'{tag}:hot', value)
        other.retry('DEL', f'{tag}:deleted')
        wait_until(lambda: other('EXISTS', f'{tag}:refreshed') == 0, 'the key has expired on the majority')


def wait_until_refreshed(cluster, tags):
    """Until every node has applied or listed each late write of these outages of `begin_refreshes`."""
    for node in cluster.ids:
        wait_for_metric(cluster, node, 'default', 'fallback_bytes', 0)
    for node in cluster.ids:
        wait_until(lambda: {one['key']: bool(one['refresh']) for one in records(cluster, node, 'default', 'late')} ==
                   {f'{tag}:deleted': True for tag in tags}, f'node {node} lists the refreshes of the deleted keys')
        with cluster.client(node) as client:
            for tag in tags:
                values = client.retry('MGET', f'{tag}:deleted', f'{tag}:refreshed', f'{tag}:hot')
                assert values == [None, b'first', HOT_VALUES[-1].encode()], (node, tag, values)
                assert client.retry('PEXPIRETIME', f'{tag}:refreshed') == EXPIRY_MS, (node, tag)


def heal(cluster, absentee):
    send(cluster, absentee, None, 'CLUSTER.CUT')


def records(cluster, node, namespace, kind):
    """`kind`: late or conflicts."""
    return json.loads(admin_api.get(cluster, node, f'/api/namespaces/{namespace}/{kind}').text).get('records', [])


def wait_until_decided(cluster, tags):
    """Until every node has applied or listed each late write of these outages, and lists their conflicts."""
    expected = {f'{tag}:{key}': ('late', 'outranked') for tag in tags for key in ('taken', 'deleted')}
    for node in cluster.ids:
        for name in NAMES:
            wait_for_metric(cluster, node, name, 'late_applied_total', 2 * len(tags))
            wait_until(lambda: {one['key']: (one['value'], one['late']) for one in records(cluster, node, name, 'late')} == expected,
                       f'node {node} lists {expected} in {name}')
        wait_for_metric(cluster, node, 'carts', 'late_owing_members', 0)
        wait_until(lambda: {one['key'] for one in records(cluster, node, 'sessions', 'conflicts')} >= {f'{tag}:taken' for tag in tags},
                   f'node {node} lists the conflicts')


def decided_rows(tags):
    """What each of NAMES then holds."""
    return {f'{tag}:{key}': value for tag in tags for key, value in (('free', 'late'), ('taken', 'strong'))}
