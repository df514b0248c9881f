"""Right: after a timeout the client closes its connection, and the late reply with it."""
import os
import socket
import sys
import urllib.parse


def connect() -> socket.socket:
    return socket.create_connection(('127.0.0.1', urllib.parse.urlsplit(os.environ['QUORATE_URL']).port or 0), timeout=0.5)


def call(command: str) -> str | None:
    global link
    try:
        link.sendall(f'{command}\r\n'.encode())
        reply = link.recv(1000).decode()
    except TimeoutError:
        link.close()
        link = connect()
        return None
    except ConnectionError:
        reply = ''
    if not reply:
        link = connect()
    return reply.split()[1] if reply.startswith('$') and not reply.startswith('$-1') else None


link = connect()
for user in [] if sys.argv[1:] == ['check'] else ['ann', 'bob', 'eve'] * 3:
    call(f'SET session:{user} {user}')
    session = call(f'GET session:{user}')
    assert session in (user, None), f'{user} was given the session of {session}'
