"""A `Network` whose hosts are spread over three distant cells, A, B and C.

Every packet between two hosts passes through delay_line.py, which delays it and may drop it. A cut
is silent: unlike a blackhole route, it returns no error to the sender. Nothing outside the
namespaces is changed. This needs root and /dev/net/tun; see `available()`.
"""

import contextlib
import fcntl
import itertools
import json
import math
import os
import pathlib
import struct
import subprocess
import sys

from . import network

ROUND_TRIPS_S = {frozenset('AB'): 0.020, frozenset('BC'): 0.040, frozenset('AC'): 0.070}
TUN_DEVICE = '/dev/net/tun'
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
QUEUED_PACKETS_MAX = 10_000


def available():
    return os.access(TUN_DEVICE, os.R_OK | os.W_OK) and network.available()


def _enter(namespace):
    if network._libc.setns(namespace.fileno(), network.CLONE_NEWNET) != 0:
        raise OSError(f'cannot enter the namespace {namespace.name}')


class CellNetwork(network.Network):
    """Hosts 1 to `count`. There is no delay until `place` has assigned them to cells."""

    def __init__(self, count):
        self.hosts = range(1, count + 1)
        self._devices, self._cells, self._losses = [], {}, {}
        self._line = None
        self._rates = {}
        try:
            super().__init__(count)
            program = pathlib.Path(__file__).with_name('delay_line.py')
            self._line = subprocess.Popen(
                [sys.executable, '-I', program, *map(str, self._devices)], pass_fds=self._devices,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True)
        finally:
            for device in self._devices:
                os.close(device)
        self._send_rules()

    def attach(self, number):
        name = self._add(str(number))
        with self.inside(number):
            device = os.open(TUN_DEVICE, os.O_RDWR | os.O_NONBLOCK)
            self._devices.append(device)
            fcntl.ioctl(device, TUNSETIFF, struct.pack('16sH22x', b'net', IFF_TUN | IFF_NO_PI))
        network._ip('-n', name, 'link', 'set', 'lo', 'up')
        network._ip('-n', name, 'addr', 'add', f'{self.address(number)}/24', 'dev', 'net')
        network._ip('-n', name, 'link', 'set', 'net', 'txqueuelen', QUEUED_PACKETS_MAX, 'up')
        # Where BBR is the default, it would size its window for the round trip before `place`, and
        # almost stop a busy link for ten seconds.
        network._ip('-n', name, 'route', 'change', f'{self.address(0)}/24', 'dev', 'net',
                    'congctl', 'cubic')

    @contextlib.contextmanager
    def inside(self, number):
        """Moves this thread to a host. Sockets, threads and processes made meanwhile stay there."""
        with open('/proc/thread-self/ns/net', 'rb') as home:
            with open(f'/var/run/netns/{self.name(number)}', 'rb') as host:
                _enter(host)
            try:
                yield
            finally:
                _enter(home)

    def place(self, leader):
        """Puts the leader into A and the other hosts into B, C, A, B and so on.

        Returns the hosts of each cell; the leader is the first of A.
        """
        order = [leader, *(host for host in self.hosts if host != leader)]
        self._cells = dict(zip(order, itertools.cycle('ABC')))
        self._send_rules()
        return {cell: [host for host in order if self._cells[host] == cell] for cell in 'ABC'}

    def remove_delays(self):
        self._cells = {}
        self._send_rules()

    def drop(self, links, probability=1):
        """Drops packets on these links, each (sender, receiver). All links change at once."""
        self._losses |= dict.fromkeys(links, probability)
        self._send_rules()

    def narrow(self, bits_per_s, links=None, burst_bytes=0, queue_s=math.inf):
        """Limits the rate at which each host sends on these links together, by default on all.

        A packet that would have to wait for longer than `queue_s` is dropped.
        """
        self._rates = dict.fromkeys(links or self.links(), (bits_per_s, burst_bytes, queue_s))
        self._send_rules()

    def cut(self, sender, receiver):
        self.drop([(sender, receiver)])

    def isolate(self, hosts):
        """Cuts these hosts off from all others in both directions."""
        self.drop(link for link in self.links() if (link[0] in hosts) != (link[1] in hosts))

    def heal(self):
        self._losses, self._rates = {}, {}
        self._send_rules()

    def links(self):
        return list(itertools.permutations(self.hosts, 2))

    def links_between_cells(self):
        return [link for link in self.links() if self._delay(link)]

    def _delay(self, link):
        return ROUND_TRIPS_S.get(frozenset(map(self._cells.get, link)), 0) / 2

    def _send_rules(self):
        rules = [[*link, self._delay(link), self._losses.get(link, 0),
                  *self._rates.get(link, (0, 0, 0))] for link in self.links()]
        print(json.dumps(rules), file=self._line.stdin, flush=True)
        if not self._line.stdout.readline():
            raise OSError('the delay line has ended')

    def close(self):
        if self._line:
            line, self._line = self._line, None
            line.kill()
            line.communicate()
        super().close()
