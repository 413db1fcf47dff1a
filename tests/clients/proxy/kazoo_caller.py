#!/usr/bin/env python3
"""kazoo_caller.py ADDRESSES NAME SECONDS: a caller with kazoo. See callers.py."""

import sys
import threading

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException


def keep_busy(client, warned):
    """A kazoo that keeps sending does not notice that nothing comes back."""
    while not warned.wait(0.2):
        client.exists_async('/')


def write(client, path):
    try:
        client.set(path, b'')
    except KazooException:
        return False
    return True


def main(hosts, name, seconds):
    client = KazooClient(hosts, int(seconds), randomize_hosts=False,
                         auth_data=[('digest', 'user:password')])
    client.start(timeout=120)
    warned = threading.Event()
    client.add_listener(lambda _state: warned.set())
    client.ensure_path(f'/written/{name}')
    client.Lock(f'/held/{name}').acquire()
    threading.Thread(target=keep_busy, args=(client, warned), daemon=True).start()
    print('true', flush=True)
    for command in sys.stdin:
        answer = write(client, f'/written/{name}') if command == 'write\n' else warned.is_set()
        print(str(answer).lower(), flush=True)


if __name__ == '__main__':
    main(*sys.argv[1:])
