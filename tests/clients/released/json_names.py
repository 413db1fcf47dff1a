"""The fields that scripts find in the JSON output of each topoctl command."""

import contextlib
import functools
import itertools
import json
import subprocess

from harness.awaiting import await_that
from harness.codes import Flags
from harness.server import LOOPBACK, Topod
from harness.wire import WireClient
from joining.machines import Machine
from takeover import machines as zookeeper_machines
from topoctl.tool import DEADLINE, PATIENT, make_path, run_tool, topoctl_binary, write_topology

KEYSPACE = '/vitess/global/keyspaces/commerce'
# These print no JSON, or are only groups of other commands.
WITHOUT_JSON = {'acl', 'cell', 'leader', 'member', 'quota', 'takeover', 'completion', 'help',
                'lock', 'proxy'}
# The nested fields of these commands depend on the machine's load.
OPAQUE = {'doctor', 'record', 'top'}


def fields(value, is_deep, prefix=''):
    """Yields names such as `stat.czxid`. The elements of a list count as the list itself."""
    if isinstance(value, list):
        for element in value:
            yield from fields(element, is_deep, prefix)
    elif isinstance(value, dict):
        for name, inner in value.items():
            yield prefix + ('ADDRESS' if name.startswith(LOOPBACK) else name)
            if is_deep:
                yield from fields(inner, is_deep, f'{prefix}{name}.')


class Recorder(contextlib.ExitStack):

    def __init__(self, folder):
        super().__init__()
        self.folder, self.names = folder, set()

    def add(self, command, output):
        """Records the first document of the output, and returns it."""
        try:
            value, _ = json.JSONDecoder().raw_decode(output)
        except ValueError as error:
            raise AssertionError(f'{command} printed no JSON: {output!r}') from error
        self.names |= {f'json topoctl {command} {field}'
                       for field in fields(value, command not in OPAQUE)}
        return value

    def run(self, target, command, *words, **named):
        return self.add(command,
                        run_tool(*target, '-o', 'json', *command.split(), *words, **named).out)

    def on(self, machine, *words, **named):
        return self.run(('--topod-config', machine.config), *words, **named)

    def start(self, *words):
        process = self.enter_context(subprocess.Popen(
            [topoctl_binary(), *PATIENT, '-o', 'json', *words], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env={'HOME': self.folder}))
        self.callback(process.kill)
        return process

    def machine(self, name):
        return self.enter_context(contextlib.closing(Machine(self.folder / name)))


def record_topology(run, server):
    write_topology(server)
    with WireClient(server) as holder:
        for queue in (f'{KEYSPACE}/locks', '/vitess/global/elections/vtctld'):
            make_path(holder, queue)
            holder.create(f'{queue}/', b'{}', flags=Flags.EPHEMERAL_SEQUENTIAL)
        holder.get_data(KEYSPACE, watch=True)
        for words in (['ls', '-l', '/vitess'], ['stat', KEYSPACE], ['tree', KEYSPACE],
                      ['get', f'{KEYSPACE}/Keyspace'], ['find', KEYSPACE], ['du', KEYSPACE],
                      ['cells'], ['keyspaces'], ['shards'], ['tablets'], ['show', 'commerce'],
                      ['show', 'commerce/0'], ['validate'], ['locks'], ['elect', 'vtctld'],
                      ['status'], ['doctor'], ['record'], ['top'], ['sessions'], ['watches'],
                      ['four', 'ruok'], ['locks break', '--dry-run', KEYSPACE]):
            holder.ping()
            run(*words, code=None)
        holder.close_session()
    for group in ('cell', 'cells'):
        run(f'{group} add', 'new', '--cell-servers', server.address, '--cell-root', '/vitess/new')
        run(f'{group} update', 'new', '--cell-root', '/vitess/other')
        run(f'{group} delete', 'new')


def record_data(recorder, run, server):
    export, backup = recorder.folder / 'export.json', recorder.folder / 'backup.topod'
    await_that(lambda: not run_tool('--servers', server.address, 'get', '/', '--at=0s',
                                    '--data-dir', server.data_dir, code=None).code, 'the history')
    history = ('--data-dir', server.data_dir)
    run('put', '/a/b', 'one')
    first = run('stat', '/a/b')['mzxid']
    run('export', '/a')
    run('export', '/a', export)
    run('copy', '/a', '/copy')
    run('edit', '/a/b', env={'EDITOR': 'sed -i s/one/two/', 'VISUAL': ''})
    run('diff', '/a', '/copy', code=7)
    run('undo', run('history', '/a/b', *history)[-1]['zxid'], '--dry-run', *history)
    run('revert', '/a', '--at', first, '--yes', *history)
    run('import', export, '/imported')
    run('acl get', '/a')
    run('acl set', '/a', 'world:anyone:cdra')
    run('acl copy', '/a', '/copy')
    run('quota set', '/a', '--bytes', '1MB')
    run('quota list')
    run('quota remove', '/a')
    run('rm', '-r', '/copy')
    run('backup', backup, *history)
    run('restore', backup, '--check')
    run('restore', backup, '--data-dir', recorder.folder / 'restored')
    with Topod() as other:
        last = run_tool('-o', 'json', 'mirror', '--cut-over', server.address, other.address,
                        '/imported').out.splitlines()[-1]
        recorder.add('mirror', last)
    watch = recorder.start('--servers', server.address, 'watch', '-n', '1', '/a/b')
    await_that(lambda: run('put', '/a/b', 'x') and watch.poll() is not None, 'an event')
    recorder.add('watch', watch.stdout.read())
    page = recorder.start('--servers', server.address, 'ui')
    recorder.add('ui', ''.join(itertools.takewhile(lambda line: line != '}\n', page.stdout)) + '}')


def record_setup(recorder):
    first, second, third = map(recorder.machine, ('first', 'second', 'third'))
    on, folder = recorder.on, recorder.folder / 'alice'
    recorder.run((), 'init', '--address', LOOPBACK, *first.place)
    on(first, 'rekey')
    on(first, 'rekey', '--finish', '--yes')
    on(first, 'invite')
    for machine in (second, third):
        recorder.run((), 'join', *first.invite(), *machine.place, '--wait', DEADLINE)
    on(first, 'cells adopt', 'prod', '--yes')
    on(first, 'cells sync')
    on(first, 'client', 'alice', '--out', folder)
    on(first, 'client', 'alice', '--flags', 'kazoo')
    on(first, 'client')
    recorder.run(('--servers', first.address, '--tls-ca', folder / 'ca.pem', '--tls-cert',
                  folder / 'alice.pem'), 'save-context', env={'HOME': str(folder)})
    on(first, 'client', 'alice', '--revoke')
    on(first, 'member list')
    on(first, 'member can-stop', '--wait', DEADLINE)
    on(third, 'member restart')
    on(first, 'member move', 'cell.1=east')
    on(first, 'member demote', 3, '--yes')
    on(first, 'member promote', 3)
    on(first, 'member set', 1, 2, 3)
    on(first, 'member remove', 3, '--yes')
    # Server 1 or 2 is the only voter now, so this move cannot fail.
    voter = next(number for number, votes in first.members().items() if votes)
    on(first, 'leader move', voter)
    on(first, 'member add', 3)
    on(third, 'leave', '--yes')
    first.kill()
    on(first, 'member recover', '--show')


def record_takeover(recorder):
    machine = zookeeper_machines.Machine(recorder.folder, 1)
    recorder.callback(machine.close)
    machine.configure({})
    machine.start_zookeeper()
    machine.await_product('zookeeper')
    recorder.add('takeover prepare', machine.prepare('-o', 'json').out)
    for verb in ('abort', 'start', 'finish', 'back'):
        words = ['--yes'] if verb == 'back' else []
        recorder.add(f'takeover {verb}', machine.takeover(verb, '-o', 'json', *words).out)


def present(folder):
    with Recorder(folder) as recorder:
        with Topod(config={'4lw.commands.whitelist': '*', 'maxSessionTimeout': 60_000}) as server:
            run = functools.partial(recorder.run, ('--servers', server.address))
            record_topology(run, server)
            record_data(recorder, run, server)
        record_setup(recorder)
        record_takeover(recorder)
        return recorder.names
