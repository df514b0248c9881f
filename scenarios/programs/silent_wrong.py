"""Wrong: without a read timeout, the worker waits for ever on a connection that has fallen silent. Needs --silence."""
import os
import sys
import time

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], socket_timeout=None)

if sys.argv[1:] == ['check']:
    assert db.dbsize() == 10 * int(os.environ['QUORATE_CLIENTS']), 'a worker has lost a job'
else:
    for job in range(10):
        while True:
            try:
                db.set(f'done:{os.environ["QUORATE_CLIENT"]}:{job}', 1)
                break
            except redis.RedisError:
                time.sleep(0.1)
