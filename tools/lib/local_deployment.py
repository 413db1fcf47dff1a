"""A deployment on loopback, set up with the commands of conf/docs/getting-started.md.

The global ensemble and two cells have three members each, and one `topoctl proxy` serves them all.
"""
import os
import pathlib
import re

from local_cell import CellError
from local_ports import LOOPBACK, free_ports
from local_processes import Process, ProcessTable, output_of, start

CELLS = ('zone1', 'zone2')
# The cell in which each member of an ensemble runs.
PLACEMENT = {'global': (*CELLS, 'zone3'), **{cell: 3 * (cell,) for cell in CELLS}}


class Deployment:

    def __init__(self, table: ProcessTable):
        self.table = table
        self.directory = table.directory
        self.keys = self.directory / 'keys'
        self.config = self.directory / 'topoctl.conf'
        self.program = self.directory / 'bin/topoctl'
        self._variables = {'TOPOCTL_CONFIG': str(self.config),
                           'XDG_CACHE_HOME': str(self.directory / 'cache')}
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith('TOPOCTL_')} | self._variables

    def topoctl(self, *words: object, token: str = '') -> str:
        return output_of(self.program, '--request-timeout=60', *words, input=token,
                         env=self.environment)

    def on_member(self, name: str, *words: object) -> str:
        return self.topoctl('--topod-config', self.directory / name / 'topod.cfg', *words)

    def members(self, ensemble: str) -> list[Process]:
        return self.table.named(f'{ensemble}-')

    def servers(self, ensemble: str) -> str:
        return ','.join(member.address for member in self.members(ensemble))

    def credentials(self, name: str = 'admin') -> list[str]:
        return [f'--tls-ca={self.keys}/ca.pem', f'--tls-cert={self.keys}/{name}.pem']

    def role(self, member: Process) -> str:
        try:
            answer = output_of(self.program, '--servers', member.address, *self.credentials(),
                               'four', 'srvr', env=self.environment)
        except CellError:
            answer = ''
        mode = re.search(r'^Mode: (\S+)', answer, re.MULTILINE)
        return mode[1] if mode else 'not serving'

    def create(self, topod: pathlib.Path) -> None:
        self.program.parent.mkdir(exist_ok=True)
        self.program.symlink_to(topod.parents[1] / 'tools/ctl/topoctl')
        self.config.touch()
        global_peer = ''
        for ensemble, cells in PLACEMENT.items():
            peer_ports = free_ports(len(cells))
            first, *others = [self._add_member(topod, f'{ensemble}-{number}', cell, port)
                              for number, (cell, port) in enumerate(zip(cells, peer_ports), 1)]
            peer = f'{LOOPBACK}:{peer_ports[0]}'
            if ensemble == 'global':
                global_peer = peer
                self.topoctl('init', '--deployment', 'local', '--create', *first)
            else:
                token = self.on_member('global-1', 'invite', '--ensure', '--new-cell', ensemble,
                                       '--cell-servers', self.servers(ensemble))
                self.topoctl('init', '--global', global_peer, *first, token=token)
            for options in others:
                token = self.on_member(f'{ensemble}-1', 'invite').split()[-1]
                self.topoctl('join', peer, *options, token=token)
        self.on_member('global-1', 'client', 'admin', '--admin', '--out', self.keys)
        self.on_member('global-1', 'client', 'vitess', '--out', self.keys)
        self.topoctl('--servers', self.servers('global'), *self.credentials(), 'save-context')

    def _add_member(self, topod: pathlib.Path, name: str, cell: str, peer_port: int) -> list[str]:
        """Returns the member's options for `init` or `join`."""
        home, (port,) = self.directory / name, free_ports(1)
        arguments = ['--config', f'{home}/topod.cfg']
        self.table.add(Process(name, cell, port, [str(topod), *arguments], '\0'.join(arguments),
                               f'{home}/topod.log'))
        return ['--ensure', f'--dir={home}', f'--in-cell={cell}', f'--address={LOOPBACK}',
                f'--client-address={LOOPBACK}', f'--client-port={port}', f'--peer-port={peer_port}']

    def assign_proxy_ports(self) -> None:
        for cell, port in zip(CELLS, free_ports(len(CELLS))):
            self.topoctl('cell', 'update', cell, '--proxy-port', port)

    def start_proxy(self, user: str) -> Process:
        """The proxy admits `user` besides its own."""
        port, = free_ports(1)
        arguments = ['proxy', *self.credentials('vitess'), f'--listen={LOOPBACK}:{port}',
                     f'--servers={self.servers("global")}',
                     *([f'--allow-user={user}'] if user else [])]
        proxy = self.table.add(Process('proxy', '', port, [str(self.program), *arguments],
                                       '\0'.join(arguments), f'{self.directory}/proxy.log',
                                       self._variables))
        start(proxy)
        return proxy
