"""Wrong: on SIGTERM the daemon tries only once to deregister. Needs --restart."""
import contextlib
import os
import signal
import sys
import time

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], decode_responses=True, socket_timeout=2)


def retry(*command: object) -> None:
    while True:
        with contextlib.suppress(redis.RedisError):
            db.execute_command(*command)
            return
        time.sleep(0.2)


if sys.argv[1:] == ['check']:
    members = db.keys('member:*')
    for member in members:
        _, service, start = member.split(':')
        assert f'member:{service}:{int(start) + 1}' not in members or db.get(member) == 'down', f'{member} is still registered'
else:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    me = f'member:{os.environ["QUORATE_SERVICE"]}:{os.environ["QUORATE_RESTARTS"]}'
    retry('SET', me, 'up', 'NX')  # with NX, a copy that arrives late cannot undo the deregistration
    signal.sigwait([signal.SIGTERM])
    with contextlib.suppress(redis.RedisError):
        db.set(me, 'down')
