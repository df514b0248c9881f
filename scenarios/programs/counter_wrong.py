"""Wrong: an INCR whose reply is lost may have been applied, so its retry counts twice."""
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
    expected = 10 * int(os.environ['QUORATE_CLIENTS'])
    assert db.get('hits') == str(expected), f'{expected} visits were counted as {db.get("hits")}'
else:
    for visit in range(10):
        retry('INCR', 'hits')
