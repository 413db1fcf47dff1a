#!/usr/bin/env python3
"""kazoo_worker.py HOSTS QUEUE RESOURCE_PORT NAME SECONDS HOLD_MS: the same with kazoo's Lock.

It is told of Curator's names, which it does not look for by itself.
"""

import socket
import sys
import threading
import time

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import KazooException, LockTimeout, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError

SESSION_TIMEOUT_S = 2
BETWEEN_USES_S = 0.005


def ask(resource, line):
    resource.write(line + '\n')
    resource.flush()
    return resource.readline() == 'ok\n'


class Worker:

    def __init__(self, hosts, queue, resource, name, hold_s):
        self.queue, self.resource, self.name, self.hold_s = queue, resource, name, hold_s
        self.lost = threading.Event()
        self.connected = threading.Event()
        self.client = KazooClient(hosts=hosts, timeout=SESSION_TIMEOUT_S)
        self.client.add_listener(self.changed)
        self.client.start(timeout=120)

    def changed(self, state):
        if state == KazooState.LOST:
            self.lost.set()
        if state == KazooState.CONNECTED:
            self.connected.set()
        else:
            self.connected.clear()

    def cycle(self):
        """True if the lock was used. A connection may be lost anywhere."""
        lock = self.client.Lock(self.queue, self.name, extra_lock_patterns=('-lock-',))
        used = False
        try:
            lock.acquire(timeout=20)
            self.lost.clear()
            path = f'{self.queue}/{lock.node}'
            stat = self.client.exists(path)
            if stat:
                used = self.use(f'{self.name} {stat.czxid}', path)
        except (LockTimeout, KazooException, KazooTimeoutError):
            pass
        while True:
            # kazoo gives up on what is uncertain; a place that stays would block all others.
            try:
                lock.release()
                for child in self.places():
                    if child.startswith(lock.prefix):
                        self.client.delete(f'{self.queue}/{child}')
                return used
            except (KazooException, KazooTimeoutError):
                self.connected.wait()

    def places(self):
        """Who stands in the queue."""
        try:
            return self.client.get_children(self.queue)
        except NoNodeError:
            return []  # a server removes it some time after the last place

    def use(self, who, path):
        """True if the resource has let it in."""
        enough = time.monotonic() + self.hold_s
        was_let_in = is_welcome = ask(self.resource, f'enter {who} {path}')
        while (is_welcome and not self.lost.wait(BETWEEN_USES_S)
               and time.monotonic() < enough):
            is_welcome = ask(self.resource, f'use {who}')
        # Who has lost it writes once more, as one who does not look: the resource sees to it.
        ask(self.resource, f'{"use" if self.lost.is_set() else "leave"} {who}')
        return was_let_in


def main():
    hosts, queue, port, name, seconds, hold_ms = sys.argv[1:7]
    resource = socket.create_connection(('127.0.0.1', int(port))).makefile('rw')
    worker = Worker(hosts, queue, resource, name, int(hold_ms) / 1000)
    until, held = time.monotonic() + int(seconds), 0
    while held == 0 or time.monotonic() < until:
        held += worker.cycle()
    print(f'held {held} times', flush=True)


if __name__ == '__main__':
    main()
