"""Right: the daemon registers again when a renewal shows that its lease has expired."""
import base64
import contextlib
import http.client
import json
import os
import sys
import time
from typing import Any


def call(method: str, **request: object) -> Any:
    while True:
        etcd = http.client.HTTPConnection(os.environ['QUORATE_ETCD'].removeprefix('http://'), timeout=2)
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(etcd):
            etcd.request('POST', f'/v3/{method}', json.dumps(request))
            reply = etcd.getresponse()
            if reply.status in (200, 404):  # 404: the lease has expired
                return json.load(reply)
        time.sleep(0.5)


def key_of(service: object) -> str:
    return base64.b64encode(f'services/{service}'.encode()).decode()


if sys.argv[1:] == ['check']:
    for number in range(int(os.environ['QUORATE_SERVICES'])):
        assert 'kvs' in call('kv/range', key=key_of(number)), f'the registry has lost service {number}'
else:
    key = key_of(os.environ['QUORATE_SERVICE'])
    while True:
        lease = call('lease/grant', TTL=5)['ID']
        call('kv/put', key=key, lease=lease)
        # It reads the key too, because a late put can have tied it to an older lease.
        while 'TTL' in call('lease/keepalive', ID=lease).get('result', {}) and 'kvs' in call('kv/range', key=key):
            time.sleep(1.5)
