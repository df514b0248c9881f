"""Wrong: a client that is killed between SETNX and EXPIRE leaves a lock that never expires. Needs --kill."""
import os
import sys
import time

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'])

if sys.argv[1:] == ['check']:
    assert db.pttl('lock') != -1, 'the lock has lost its TTL'
else:
    for attempt in range(10):
        try:
            if db.setnx('lock', os.environ['QUORATE_CLIENT']):
                db.pexpire('lock', 500)
        except redis.RedisError:
            while True:  # it may have the lock
                try:
                    db.pexpire('lock', 500)
                    break
                except redis.RedisError:
                    pass
        time.sleep(0.3)
