"""An ensemble whose members are far from each other: what one sends arrives a while later.

Between any two members stands a proxy of this process, which keeps every piece for the time that it
takes, in order. Clients are near their member. Times are in seconds.
"""

import asyncio
import contextlib
import itertools
import threading

from .ensemble import Ensemble
from .server import LOOPBACK, START_DEADLINE, free_ports

PIECE_BYTES = 16_384


class Proxies:
    """Relays connections, late. One thread of its own; `close` ends all of them."""

    def __init__(self, delay_s):
        self.delay_s = delay_s
        self.bytes_per_s = {}  # The key is the listening port. Other ports have no limit.
        self._loop = asyncio.new_event_loop()
        self._servers, self._relays = [], set()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def add(self, port, target_port):
        """Whoever connects to `port` is connected with `target_port`."""
        async def serve():
            self._servers.append(await asyncio.start_server(
                lambda reader, writer: self._relay(reader, writer, port, target_port),
                LOOPBACK, port))
        asyncio.run_coroutine_threadsafe(serve(), self._loop).result(START_DEADLINE)

    async def _relay(self, near_reader, near_writer, port, target_port):
        relay = asyncio.current_task()
        self._relays.add(relay)
        try:
            # Where nobody listens, the near end is closed at once.
            far_reader, far_writer = await asyncio.open_connection(LOOPBACK, target_port)
            await asyncio.gather(self._pump(near_reader, far_writer, port),
                                 self._pump(far_reader, near_writer, port))
            far_writer.close()
        except (OSError, asyncio.CancelledError):
            pass
        finally:
            near_writer.close()
            self._relays.discard(relay)

    async def _pump(self, reader, writer, port):
        """Takes pieces as they come and gives each away when it has been under way long enough."""
        under_way = asyncio.Queue()

        async def deliver():
            while True:
                due, piece = await under_way.get()
                await asyncio.sleep(due - self._loop.time())
                if not piece or writer.is_closing():
                    writer.close()
                    return
                writer.write(piece)
                with contextlib.suppress(ConnectionError):
                    await writer.drain()

        delivery = asyncio.create_task(deliver())
        piece = None
        while piece != b'':
            try:
                piece = await reader.read(PIECE_BYTES)
            except OSError:
                piece = b''
            if rate := self.bytes_per_s.get(port):
                await asyncio.sleep(len(piece) / rate)
            under_way.put_nowait((self._loop.time() + self.delay_s, piece))
        await delivery

    def close(self):
        async def end():
            for server in self._servers:
                server.close()
            relays = asyncio.all_tasks() - {asyncio.current_task()}
            for relay in relays:
                relay.cancel()
            await asyncio.gather(*relays, return_exceptions=True)

        asyncio.run_coroutine_threadsafe(end(), self._loop).result(START_DEADLINE)
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()


class SlowLinksEnsemble(Ensemble):
    """Every way between two members takes `delay_s`.

    Their files name the proxies. Above level 1 they would tell each other their own addresses a
    moment after the start, and every later link would go past the proxies.
    """

    def __init__(self, delay_s, voters=3, observers=0, config=None, **arguments):
        self.proxies = Proxies(delay_s)
        super().__init__(voters, observers, {'featureLevelMax': 1} | (config or {}), **arguments)
        pairs = list(itertools.permutations(self.members, 2))
        self._pairs = dict(zip(free_ports(len(pairs)), pairs))
        for port, (other, member) in self._pairs.items():
            own = f'server.{member.number}'
            host, peer_port, rest = self.config[own].split(':', 2)
            self.proxies.add(port, int(peer_port))
            other.config[own] = f'{host}:{port}:{rest}'

    def narrow(self, member, bytes_per_s):
        """Limits each link of this member to that rate. None removes the limit."""
        self.proxies.bytes_per_s = {port: bytes_per_s for port, pair in self._pairs.items()
                                    if member in pair}

    def close(self):
        super().close()
        self.proxies.close()
