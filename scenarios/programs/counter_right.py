"""Right: each visit has an ID, and a script counts it only if that ID is new."""
import os
import sys
from typing import Any

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], decode_responses=True, socket_timeout=60)
me = os.environ['QUORATE_CLIENT']
COUNT_ONCE = "if redis.call('SET', KEYS[2], 1, 'NX', 'EX', 3600) then redis.call('INCR', KEYS[1]) end"


def retry(*command: object) -> Any:
    while True:
        try:
            return db.execute_command(*command)
        except redis.RedisError:
            pass


if sys.argv[1:] == ['check']:
    expected = 10 * int(os.environ['QUORATE_CLIENTS'])
    assert db.get('hits') == str(expected), f'{expected} visits were counted as {db.get("hits")}'
else:
    for visit in range(10):
        retry('EVAL', COUNT_ONCE, 2, 'hits', f'seen:{me}:{visit}')
