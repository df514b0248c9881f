"""Right: an error of a send or a read ends the connection, just as an end of file does."""
import os
import socket
import sys
import time
import urllib.parse

ADDRESS = ('127.0.0.1', urllib.parse.urlsplit(os.environ['QUORATE_URL']).port or 0)
link: socket.socket | None = None


def call(command: str) -> bytes:
    global link
    while True:
        try:
            link = link or socket.create_connection(ADDRESS, timeout=30)
            link.sendall(f'{command}\r\n'.encode())
            reply = link.recv(1000)
        except OSError:
            reply = b''
        if reply[:1] in (b'+', b':'):
            return reply
        link = None
        time.sleep(0.1)


if sys.argv[1:] == ['check']:
    assert int(call('DBSIZE')[1:]) == 10 * int(os.environ['QUORATE_CLIENTS']), 'a worker has lost a job'
else:
    for job in range(10):
        call(f'SET done:{os.environ["QUORATE_CLIENT"]}:{job} 1')
