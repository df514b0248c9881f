"""Right: a job writes its result only if it still holds its lock, which one script checks together with the write."""
import contextlib
import os
import pathlib
import random
import sys
import time

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], decode_responses=True, socket_timeout=60)
done = pathlib.Path(os.environ['QUORATE_DIR'])
WRITE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('SET', KEYS[2], ARGV[2]) end"

if sys.argv[1:] == ['check']:
    lost = [job.name for job in done.iterdir() if job.name not in (db.get('report') or '').split()]
    assert not lost, f'the report has lost {lost}'
else:
    for job in (f'{os.environ["QUORATE_CLIENT"]}-{n}' for n in range(3)):
        with contextlib.suppress(redis.RedisError), db.lock('lock', timeout=5, sleep=0.5) as lock:
            report = db.get('report') or ''
            time.sleep(random.uniform(1, 8))
            if db.eval(WRITE, 2, 'lock', 'report', lock.local.token, f'{report} {job}'):
                (done / job).touch()
