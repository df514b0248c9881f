"""Right in an eventual namespace: each item has a key of its own, so no write depends on a read."""
import os
import sys
from typing import Any

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], decode_responses=True, socket_timeout=60)
me = os.environ['QUORATE_CLIENT']


def retry(*command: object) -> Any:
    while True:
        try:
            return db.execute_command(*command)
        except redis.RedisError:
            pass


if sys.argv[1:] == ['check']:
    for _, client, item in db.execute_command('SIM.EVENTS'):
        assert db.exists(f'cart:{client}:{item}'), f'the cart of client {client} has lost {item}'
else:
    for item in (f'item{n}' for n in range(10)):
        retry('SET', f'cart:{me}:{item}', 1)
        retry('SIM.EVENT', item)
