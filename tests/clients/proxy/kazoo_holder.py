#!/usr/bin/env python3
"""kazoo_holder.py ADDRESS: a holder with kazoo. See holders.py."""

import os
import sys
import time

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import ConnectionLoss


def say(line):
    os.write(1, f'{line}\n'.encode())


def changed(state):
    if state != KazooState.CONNECTED:
        say(f'lost {state}')
        os._exit(1)


def timed(call):
    began, has_succeeded = time.monotonic(), 'true'
    try:
        call()
    except ConnectionLoss:
        has_succeeded = 'false'
    say(f'call {time.monotonic() - began} {has_succeeded}')


def main():
    client = KazooClient(hosts=sys.argv[1], timeout=30)
    client.add_listener(changed)
    client.start(timeout=120)
    client.Lock('/held/kazoo').acquire()
    client.DataWatch('/watched', lambda value, _stat: say(f'seen {value.decode()}'))
    brief = client.Lock('/written/kazoo')
    while True:
        timed(lambda: client.set('/written/kazoo', b''))
        timed(lambda: brief.acquire() and brief.release())


if __name__ == '__main__':
    main()
