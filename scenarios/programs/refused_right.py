"""Right: the worker connects inside its retry loop, so a refusal is one more error to retry."""
import os
import sys
import time

import redis


def connect() -> redis.Redis:
    client = redis.Redis.from_url(os.environ['QUORATE_URL'], socket_timeout=2)
    client.ping()
    return client


if sys.argv[1:] == ['check']:
    assert connect().dbsize() == 10 * int(os.environ['QUORATE_CLIENTS']), 'a worker has lost a job'
else:
    for job in range(10):
        while True:
            try:
                connect().set(f'done:{os.environ["QUORATE_CLIENT"]}:{job}', 1)
                break
            except redis.RedisError:
                time.sleep(0.1)
