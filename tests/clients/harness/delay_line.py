"""Carries IPv4 packets between tun devices, late or not at all. `CellNetwork` runs this program.

The arguments are the open descriptors of the devices of hosts 1, 2 and so on; a host's number is
the last byte of its address. Each line of input replaces all rules, and is confirmed by an empty
line. It is a JSON list of [sender, receiver, delay in seconds, probability of loss, the sender's
bits per second or 0, the burst of its token bucket in bytes, its longest queue in seconds]. The
program ends with its input.
"""

import contextlib
import heapq
import itertools
import json
import os
import random
import select
import sys
import time

PACKET_BYTES_MAX = 2048
PACKETS_PER_READ = 64
RECEIVER_BYTE = 19
PRIORITY = -10  # A busy machine should slow the servers, not the network.


class DelayLine:

    def __init__(self, devices):
        self._devices = dict(enumerate(devices, 1))
        self._senders = {device: number for number, device in self._devices.items()}
        self._rules = {}
        self._in_transit = []
        self._busy_until = dict.fromkeys(self._senders, 0)
        self._order = itertools.count()
        self._random = random.Random(1)

    def run(self):
        while True:
            wait = max(0, self._in_transit[0][0] - time.monotonic()) if self._in_transit else None
            for ready in select.select([sys.stdin, *self._senders], [], [], wait)[0]:
                if ready is not sys.stdin:
                    self._receive(ready)
                elif line := sys.stdin.readline():
                    self._rules = {(rule[0], rule[1]): rule[2:] for rule in json.loads(line)}
                    if not any(rule[2] for rule in self._rules.values()):
                        self._busy_until = dict.fromkeys(self._senders, 0)
                    print(flush=True)
                else:
                    return
            while self._in_transit and self._in_transit[0][0] <= time.monotonic():
                _, _, device, packet = heapq.heappop(self._in_transit)
                os.write(device, packet)

    def _receive(self, device):
        with contextlib.suppress(BlockingIOError):
            for _ in range(PACKETS_PER_READ):
                packet = os.read(device, PACKET_BYTES_MAX)
                if packet[0] >> 4 != 4 or packet[RECEIVER_BYTE] not in self._devices:
                    continue
                receiver = packet[RECEIVER_BYTE]
                delay, loss, rate, burst_bytes, queue_s = self._rules.get(
                    (self._senders[device], receiver), (0,) * 5)
                sent = time.monotonic()
                if rate:
                    begins = max(sent - 8 * burst_bytes / rate, self._busy_until[device])
                    if begins > sent + queue_s:
                        continue
                    self._busy_until[device] = begins + 8 * len(packet) / rate
                    sent = max(sent, self._busy_until[device])
                if self._random.random() >= loss:
                    heapq.heappush(self._in_transit, (sent + delay, next(self._order),
                                                      self._devices[receiver], packet))


if __name__ == '__main__':
    with contextlib.suppress(PermissionError):
        os.nice(PRIORITY)
    DelayLine(map(int, sys.argv[1:])).run()
