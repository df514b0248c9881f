"""Wrong in an eventual namespace: after a reconnect, the cart is read from a node that lacks its last items."""
import os
import sys
from typing import Any

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], decode_responses=True)
me = os.environ['QUORATE_CLIENT']


def retry(*command: object) -> Any:
    while True:
        try:
            return db.execute_command(*command)
        except redis.RedisError:
            pass


if sys.argv[1:] == ['check']:
    for _, client, item in db.execute_command('SIM.EVENTS'):
        assert item in db.get(f'cart:{client}').split(), f'the cart of client {client} has lost {item}'
else:
    for item in (f'item{n}' for n in range(10)):
        cart = retry('GET', f'cart:{me}') or ''
        retry('SET', f'cart:{me}', f'{cart} {item}')
        retry('SIM.EVENT', item)
