"""Wrong: allows one alert in two seconds by comparing its own clock with that of the client that sent the last one."""
import itertools
import os
import sys
import time
from typing import Any

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], socket_timeout=60)
TAKE = "if ARGV[1] - (redis.call('GET', KEYS[1]) or 0) >= 2000 then return redis.call('SET', KEYS[1], ARGV[1]) end"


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
        if retry('EVAL', TAKE, 1, 'last-alert', int(time.time() * 1000)):
            retry('SIM.EVENT', begun)
        time.sleep(0.5)
