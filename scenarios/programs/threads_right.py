"""Right: each deposit is one atomic command."""
import concurrent.futures
import contextlib
import os
import pathlib
import sys

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], socket_timeout=60)
confirmed = pathlib.Path(os.environ['QUORATE_DIR'])


def deposit(number: int) -> None:
    with contextlib.suppress(redis.RedisError):
        db.incr('balance')
        (confirmed / f'{os.environ["QUORATE_CLIENT"]}-{number}').touch()


if sys.argv[1:] == ['check']:
    lost = len(list(confirmed.iterdir())) - int(db.get('balance') or 0)
    assert lost <= 0, f'the balance has lost {lost} deposits'
else:
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(deposit, range(8)))
