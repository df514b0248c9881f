"""The namespace with a history that tests/fixtures/history.tar.xz, backup-format-2.bin and backup-format-3.bin hold."""
NAMESPACE = 'etcd'
RETENTION = {'max_revisions': 5000, 'max_bytes': 9_000_000}
LEASES = {7: 86400, -2: 3600}  # ID: time to live in seconds
YEAR_2123_MS = 4_828_204_800_000
REVISION, COMPACTED = 8, 3
# Key: value, create revision, mod revision, write count, lease.
ROWS = {b'expiring': (b'v', 8, 8, 1, 0), b'leased': (b'\0\xff', 5, 5, 1, 7), b'rewritten': (b'third', 2, 4, 3, 0)}


def fill(cluster):
    cluster.add_namespace(NAMESPACE, history=True)
    with cluster.client(1, NAMESPACE) as client, cluster.api(1) as api:
        assert client('NS.HISTORY', NAMESPACE, 'ON', 'REVISIONS', RETENTION['max_revisions'], 'BYTES', RETENTION['max_bytes']) == 'OK'
        for lease, ttl in LEASES.items():
            api.etcd_leases.LeaseGrant(ID=lease, TTL=ttl)
        for value in (b'first', b'second', b'third'):
            api.etcd.Put(key=b'rewritten', value=value)
        api.etcd.Put(key=b'leased', value=b'\0\xff', lease=7)
        writes = [('SET', 'deleted', 1), ('DEL', 'deleted'), ('SET', 'expiring', 'v', 'PXAT', YEAR_2123_MS)]
        assert client.pipeline(writes) == ['OK', 1, 'OK']
        api.etcd.Compact(revision=COMPACTED)


def rows_of(api, revision=0):
    found = api.etcd.Range(key=b'\0', range_end=b'\0', revision=revision).kvs
    return {row.key: (row.value, row.create_revision, row.mod_revision, row.version, row.lease) for row in found}


def leases_of(api):
    return {lease.ID: api.etcd_leases.LeaseTimeToLive(ID=lease.ID).grantedTTL for lease in api.etcd_leases.LeaseLeases().leases}
