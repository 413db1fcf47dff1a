"""Where cases are played: servers of one kind, one for each configuration that cases ask for."""

from harness.cases import BASE_CONFIG, make_server
from harness.ensemble import EnsembleAsServer

from .player import Player


class Place:
    """`kind` is one of SERVER in the environment, or a class of servers."""

    def __init__(self, kind):
        self._kind = kind
        self._servers = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        while self._servers:
            self._servers.popitem()[1].close()

    def differences(self, case):
        """(step, answer) of all that are answered otherwise than the case says."""
        key = str(case.config)
        if key not in self._servers:
            new = (self._kind(config=BASE_CONFIG | case.config) if callable(self._kind)
                   else make_server(case.config, self._kind))
            new.start()
            self._servers[key] = new
        server = self._servers[key]
        if isinstance(server, EnsembleAsServer):
            server.choose_next()
        try:
            with Player(server, f'/{case.place.replace(":", "-")}') as player:
                return list(player.differences(case.steps))
        except BaseException:
            # Others shall not suffer from what has happened to it.
            self._servers.pop(key).close()
            raise
