"""Right: the sending thread passes an error on to the worker, which retries."""
import concurrent.futures
import os
import queue
import sys
import threading

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], socket_timeout=60)
writes: queue.Queue[tuple[str, concurrent.futures.Future[object]]] = queue.Queue()


def send_writes() -> None:
    while True:
        key, reply = writes.get()
        try:
            reply.set_result(db.set(key, 1))
        except redis.RedisError as error:
            reply.set_exception(error)


if sys.argv[1:] == ['check']:
    assert db.dbsize() == 10 * int(os.environ['QUORATE_CLIENTS']), 'a worker has lost a job'
else:
    threading.Thread(target=send_writes, daemon=True).start()
    for job in range(10):
        while True:
            reply: concurrent.futures.Future[object] = concurrent.futures.Future()
            writes.put((f'done:{os.environ["QUORATE_CLIENT"]}:{job}', reply))
            if reply.exception() is None:
                break
