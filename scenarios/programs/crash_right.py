"""Right: one command takes the lock and sets its TTL, so no crash can come between them."""
import contextlib
import os
import sys
import time

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], socket_timeout=60)

if sys.argv[1:] == ['check']:
    assert db.pttl('lock') != -1, 'the lock has lost its TTL'
else:
    for attempt in range(10):
        with contextlib.suppress(redis.RedisError):
            db.set('lock', os.environ['QUORATE_CLIENT'], nx=True, px=500)
        time.sleep(0.3)
