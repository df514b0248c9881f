"""Reads what clients can see of a namespace, as values that JSON preserves.

make_fixtures.py records them from a release, and fixtures_test.py compares those of the current program. The records of earlier
releases cannot change, so keep the names and shapes of the fields.
"""
import re

import grpc

from common import wait_until
from grpc_client import enum_name
from local_cluster import Error, as_text

ETCD_NAMESPACE = 'etcd'
ALL_KEYS = {'key': b'\0', 'range_end': b'\0'}
TEMPORARY_CODES = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.RESOURCE_EXHAUSTED)  # the last: BUSY


def cluster_version(cluster, node):
    with cluster.client(node) as client:
        return int(re.search(rb'^cluster_version:(\d+)', client.retry('INFO'), re.MULTILINE)[1])


def wait_for_cluster_version(cluster, version):
    wait_until(lambda: all(cluster_version(cluster, node) == version for node in cluster.processes), f'the cluster version is {version}')


def retry(method, **fields):
    """The first response of a gRPC call that is not a temporary error. Only for calls that may be repeated."""
    responses = []

    def succeeds():
        try:
            responses.append(method(**fields))
        except grpc.RpcError as error:
            if error.code() not in TEMPORARY_CODES:
                raise
        return responses

    wait_until(succeeds, f'the call with {fields} succeeds')
    return responses[0]


def read_all(client, commands):
    """Pipelines the reads, and repeats those that fail."""
    replies = client.pipeline(commands)
    return [client.retry(*words) if isinstance(reply, Error) else reply for words, reply in zip(commands, replies)]


def expiry_times(client, keys):
    """Of those keys that have one, in Unix milliseconds."""
    return {key: time for key, time in zip(keys, read_all(client, [('PEXPIRETIME', key) for key in keys])) if time != -1}


def versions(client, keys):
    replies = read_all(client, [('KV.GET', key, 'META') for key in keys])
    return {key: reply[reply.index(b'version') + 1].decode() for key, reply in zip(keys, replies)}


def collections(client, keys):
    """Of those keys that are hashes or sets: the type, and the fields and values or the members, in their order."""
    commands = {'hash': 'HGETALL', 'set': 'SMEMBERS'}
    types = dict(zip(keys, read_all(client, [('TYPE', key) for key in keys])))
    return {key: [kind, list(map(as_text, client.retry(commands[kind], key)))] for key, kind in types.items() if kind in commands}


def token(client):
    return client.fields('KV.GET', 'absent', 'META')['token']


def revision(client):
    return client.fields('KV.GET', 'absent', 'META')['revision']


def quota(client, name):
    fields = client.fields('NS.QUOTA', name)
    return [fields['most_rows'], fields['most_bytes']]


def describe(row):
    return {'value': as_text(row.value), 'created': row.create_revision, 'modified': row.mod_revision, 'lease': row.lease}


def rows_at(api, name, at):
    """The keys of a namespace with a history as they were at a revision."""
    response = retry(api.kv.Range, namespace=name, options={'revision': at})
    assert not response.HasField('next')
    return {row.key.decode(): describe(row) for row in response.kvs}


def leased_keys(client, api, name):
    return {key: row['lease'] for key, row in rows_at(api, name, revision(client)).items() if row['lease']}


def changes(api, name, first, last):
    """What a watch reports for the revisions from `first` to `last`."""
    def watch():
        events = []
        stream = api.kv.Watch(namespace=name, revision=first)
        for response in stream:
            assert enum_name(response, 'kind') != 'RESET', f'{name}: revision {first} is compacted'
            events += [{'type': enum_name(event, 'type'), 'key': event.kv.key.decode(), **describe(event.kv)} for event in response.events]
            if events and events[-1]['modified'] >= last:
                stream.cancel()
                return [event for event in events if event['modified'] <= last]
        raise AssertionError(f'{name}: the watch has ended before revision {last}')

    return retry(watch) if first <= last else []


def write_counts(api):
    """etcd's `version` of each key. Only its API reports this."""
    return {row.key.decode(): row.version for row in retry(api.etcd.Range, **ALL_KEYS).kvs}


def etcd_leases(api):
    """As [ID, TTL in seconds, keys]."""
    found = [retry(api.etcd_leases.LeaseTimeToLive, ID=lease.ID, keys=True) for lease in retry(api.etcd_leases.LeaseLeases).leases]
    return sorted([lease.ID, lease.grantedTTL, sorted(key.decode() for key in lease.keys)] for lease in found)


def repeat_call(api, name, call):
    """Sends a write of a named session over gRPC. Returns the parts of the response that a retry must repeat."""
    fields = {'namespace': name, 'key': call['key'].encode(), 'options': {'client': call['client'], 'sequence': call['sequence']}}
    if call['method'] == 'Delete':
        response = retry(api.kv.Delete, **fields)
        return [response.header.revision, response.deleted]
    response = retry(api.kv.Put, **fields, value=b'value', ttl_ms=call['ttl_ms'])
    return [response.header.revision, response.written, response.version.era, response.version.order]
