"""Right: each holder takes a higher fencing token, and the ledger refuses a write with an older one."""
import os
import sys
import uuid
from typing import Any

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], decode_responses=True, socket_timeout=60)
me = os.environ['QUORATE_CLIENT']
RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end"
WRITE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('SET', KEYS[2], ARGV[2]) end"


def retry(*command: object) -> Any:
    while True:
        try:
            return db.execute_command(*command)
        except redis.RedisError:
            pass


if sys.argv[1:] == ['check']:
    lost = [entry for _, _, entry in db.execute_command('SIM.EVENTS') if entry not in db.get('ledger').split()]
    assert not lost, f'the ledger has lost {lost}'
else:
    for entry in (f'{me}-{n}' for n in range(3)):
        token = uuid.uuid4().hex
        while not retry('SET', 'lock', token, 'NX', 'PX', 1000):
            retry('SIM.SLEEP', 100)
        fence = retry('INCR', 'fence')
        ledger = retry('GET', 'ledger') or ''
        if retry('EVAL', WRITE, 2, 'fence', 'ledger', fence, f'{ledger} {entry}'):
            retry('SIM.EVENT', entry)
        retry('EVAL', RELEASE, 1, 'lock', token)
