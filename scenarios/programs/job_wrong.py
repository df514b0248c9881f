"""Wrong: a job can take longer than its lock lives, and then overwrites what the next holder wrote."""
import contextlib
import os
import pathlib
import random
import sys
import time

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], decode_responses=True)
done = pathlib.Path(os.environ['QUORATE_DIR'])

if sys.argv[1:] == ['check']:
    lost = [job.name for job in done.iterdir() if job.name not in (db.get('report') or '').split()]
    assert not lost, f'the report has lost {lost}'
else:
    for job in (f'{os.environ["QUORATE_CLIENT"]}-{n}' for n in range(3)):
        with contextlib.suppress(redis.RedisError), db.lock('lock', timeout=5, sleep=0.5):
            report = db.get('report') or ''
            time.sleep(random.uniform(1, 8))
            db.set('report', f'{report} {job}')
            (done / job).touch()
