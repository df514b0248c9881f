"""Wrong: each instance of the server remembers the orders that it has counted, but a retry goes to another one."""
import contextlib
import http.client
import http.server
import itertools
import os
import sys
import time

import redis

db = redis.Redis.from_url(os.environ['QUORATE_URL'], decode_responses=True, socket_timeout=2)
counted: set[str] = set()


class Shop(http.server.BaseHTTPRequestHandler):
    def do_PUT(self) -> None:
        try:
            if self.path not in counted:
                db.incr('orders')
                counted.add(self.path)
            self.send_response(204)
        except redis.RedisError:
            self.send_response(503)
        self.end_headers()


def put(path: str) -> None:
    for port in itertools.cycle(os.environ['QUORATE_PORTS'].split(',')):
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection('127.0.0.1', int(port), timeout=5)) as server:
            server.request('PUT', path)
            if server.getresponse().status == 204:
                return
        time.sleep(0.2)


if sys.argv[1:] == ['serve']:
    http.server.ThreadingHTTPServer(('127.0.0.1', int(os.environ['PORT'])), Shop).serve_forever()
elif sys.argv[1:] == ['check']:
    expected = 10 * int(os.environ['QUORATE_CLIENTS'])
    assert db.get('orders') == str(expected), f'{expected} orders were counted as {db.get("orders")}'
else:
    for order in range(10):
        put(f'/orders/{os.environ["QUORATE_CLIENT"]}-{order}')
