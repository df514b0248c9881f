"""Right: allows one alert in two seconds with a key's TTL, which the cluster's clock measures for all clients."""
import itertools
import os
import sys
import time
from typing import Any

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], socket_timeout=60)


def retry(*command: object) -> Any:
    while True:
        try:
            return db.execute_command(*command)
        except redis.RedisError:
            pass


if sys.argv[1:] == ['check']:
    alerts = [(int(begun), ended) for ended, _, begun in db.execute_command('SIM.EVENTS')]
    for one, other in itertools.combinations(alerts, 2):
        span = max(*one, *other) - min(*one, *other)
        assert span > 1900, f'two alerts were sent within {span} ms'
else:
    for _ in range(10):
        begun = retry('SIM.TIME')  # the true time, for the check
        if retry('SET', 'last-alert', 1, 'NX', 'PX', 2000):
            retry('SIM.EVENT', begun)
        time.sleep(0.5)
