"""The commands of tools/toposphere for a deployment with a real Vitess."""
import argparse
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys

from external_programs import step
from local_cell import TOPOD, CellError
from local_deployment import PLACEMENT, Deployment
from local_processes import Process, ProcessTable
from local_processes import start as start_processes
from local_vitess import KEYSPACE, PLUGINS, USER, Vitess, topology_flags

TOOLS = pathlib.Path(__file__).resolve().parents[1]
# The prefixes of the processes' names. Each group needs the groups before it.
START_ORDER = (tuple(PLACEMENT), ('proxy', 'mysql'), ('vt',))
INSTRUCTIONS = '''
Vitess is running. Its logs are in {directory}. To connect:

  {mysql}

Things to try, after these two lines:

  export TOPOCTL_CONFIG={config}
  export PATH={bin}:"$PATH"

  topoctl tablets
  topoctl ui
  vtctldclient PlannedReparentShard {keyspace}/0
  topoctl history /vitess/global/keyspaces/{keyspace}/shards/0/Shard

Keep inserting rows in a second terminal:

  while sleep 1; do {mysql} -sNe "insert into orders (item) values ('tea'); \
select count(*) from orders"; done

The inserts go on while a cell is lost, with its tablet and its member of the global ensemble:

  {toposphere} kill zone2
  topoctl doctor --cells
  {toposphere} start zone2

To stop everything and delete the data:

  {toposphere} down'''


def exists(directory: pathlib.Path) -> bool:
    return ProcessTable(directory).path.exists()


def install(topod: pathlib.Path | None) -> pathlib.Path:
    """Installs Vitess, and builds topod unless the user has named a binary. Returns the binary."""
    if topod and not (topod.is_file() and os.access(topod, os.X_OK)):
        raise CellError(f'{topod} is not a program. Omit --binary to build topod')
    builds = [] if topod else [['build', 'release', 'server/topod', 'tools/ctl/topoctl']]
    for tool, *arguments in (['setup', 'vitess'], *builds):
        if subprocess.run([str(TOOLS / tool), *arguments], env={'WERROR': '', **os.environ},
                          stdout=sys.stderr, check=False).returncode:
            raise CellError(f'nothing was started, because tools/{tool} failed')
    return (topod or TOPOD).resolve()


def create(table: ProcessTable, topod: pathlib.Path, plugin: str) -> None:
    deployment, vitess = Deployment(table), Vitess(table)
    with step('Starting the global ensemble and two cells, with mutual TLS'):
        deployment.create(topod)
    with step(f'Starting topoctl proxy, and vtctld with the {plugin} plug-in'):
        deployment.assign_proxy_ports()
        vitess.start_vtctld(topology_flags(plugin, deployment.start_proxy(USER).address))
    vitess.create_shop()


def start_in_order(processes: list[Process]) -> None:
    for prefixes in START_ORDER:
        start_processes(*(one for one in processes if one.name.startswith(prefixes)))


def end(table: ProcessTable) -> None:
    Vitess(table).end()
    for process in table.named():
        process.end()


def remove(table: ProcessTable) -> None:
    end(table)
    Vitess(table).remove_data()
    shutil.rmtree(table.directory)


def up(directory: pathlib.Path, arguments: argparse.Namespace) -> None:
    complete = directory / 'complete'
    if exists(directory) and not complete.exists():
        remove(ProcessTable(directory))
    table = ProcessTable(directory)
    vitess = Vitess(table)
    if exists(directory):
        if arguments.plugin and f'--topo-implementation={arguments.plugin}' not in vitess.topology:
            raise CellError(f'the Vitess in {directory} uses the other plug-in. '
                            f'First run {arguments.program} down')
        with step('Starting the processes that are down'):
            start_in_order(table.named())
            vitess.await_writable()
    elif directory.exists() and any(directory.iterdir()):
        raise CellError(f'{directory} is in use. Run {arguments.program} down if it holds a '
                        'toposphere, or name another directory with --dir')
    else:
        topod = install(arguments.binary)
        directory.mkdir(parents=True, exist_ok=True)
        table.save()
        for number in signal.SIGTERM, signal.SIGHUP:
            signal.signal(number, signal.default_int_handler)
        try:
            create(table, topod, arguments.plugin or PLUGINS[0])
        except BaseException:
            end(table)
            vitess.remove_data()
            print(f'Nothing is left running. The logs are in {directory}.', file=sys.stderr)
            raise
        complete.touch()
    print(INSTRUCTIONS.format(
        directory=directory, mysql=shlex.join([*vitess.mysql_command, KEYSPACE]),
        config=shlex.quote(str(Deployment(table).config)), bin=shlex.quote(f'{directory}/bin'),
        keyspace=KEYSPACE, toposphere=arguments.program))


def status(directory: pathlib.Path, _: argparse.Namespace) -> None:
    table = ProcessTable(directory)
    row = '{:<14}{:<7}{:<9}{:<13}{:<17}{}'.format
    print(row('PROCESS', 'CELL', 'STATE', 'ROLE', 'ADDRESS', 'PID'))
    for one in table.named():
        state = one.state()
        has_role = state == 'running' and one.name.startswith(tuple(PLACEMENT))
        print(row(one.name, one.cell or '-', state,
                  Deployment(table).role(one) if has_role else '-', one.address,
                  ','.join(map(str, one.pids())) or '-'))


def select(directory: pathlib.Path, arguments: argparse.Namespace) -> list[Process]:
    chosen = [one for one in ProcessTable(directory).named()
              if arguments.site in (one.cell or None, one.name)]
    if not chosen:
        raise CellError(f'there is no cell or process {arguments.site!r}. '
                        f'{arguments.program} status lists them')
    return chosen


def kill(directory: pathlib.Path, arguments: argparse.Namespace) -> None:
    chosen = select(directory, arguments)
    # All processes stop first, so that none reacts to the loss of another.
    for process in chosen:
        process.pause()
    for process in chosen:
        process.end()
    print('killed', ', '.join(process.name for process in chosen))


def start(directory: pathlib.Path, arguments: argparse.Namespace) -> None:
    start_in_order(select(directory, arguments))


def down(directory: pathlib.Path, arguments: argparse.Namespace) -> None:
    (end if arguments.keep else remove)(ProcessTable(directory))
