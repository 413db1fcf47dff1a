"""A single ClickHouse Keeper, from the ClickHouse engine that `tools/setup programs` installs."""

import os
import sys

from .server import Server, ServerError
from external_programs import CHDB, is_installed

# The arguments are the data directory and a file for the port.
PROGRAM = """
import os, pathlib, signal, sys
from chdb.session import Session
session = Session(sys.argv[1] + '?embedded_keeper=1')
port = session.query('SELECT port FROM system.zookeeper_connection', 'TSV')
pathlib.Path(sys.argv[2] + '.new').write_text(str(port))
os.rename(sys.argv[2] + '.new', sys.argv[2])
signal.signal(signal.SIGTERM, signal.SIG_DFL)
while True:
    signal.pause()
"""


def python_with_chdb():
    """The command that runs a Python which can import the engine."""
    if not is_installed(CHDB):
        raise ServerError(f'{CHDB} is missing. Run tools/setup programs.')
    return ['env', f'PYTHONPATH={CHDB}/lib', sys.executable]


class Keeper(Server):
    """It chooses a new port at each start, and answers no four-letter command."""

    name = 'keeper'

    def _prepare(self):
        (self.folder / 'port').unlink(missing_ok=True)
        command = [*python_with_chdb(), '-c', PROGRAM, self.data_dir, self.folder / 'port']
        return command, dict(os.environ)

    def _serves(self):
        if not (self.folder / 'port').exists():
            return False
        self.port = int((self.folder / 'port').read_text())
        return True
