"""topoctl: no option is without effect; one that would be is refused, with what to write."""

import re

from harness.awaiting import await_that

from .tool import ToolCase, make_path, run_tool

# Every command with what it needs beside options. A new one has to be added.
COMMANDS = {
    'ls': ['/'], 'tree': ['/'], 'get': ['/'], 'stat': ['/'], 'put': ['/x'], 'edit': ['/'],
    'rm': ['/x'], 'find': ['/'], 'du': ['/'], 'watch': ['/'], 'export': ['/'],
    'import': ['/dev/null'], 'copy': ['/', '/y'], 'diff': ['/', '/'], 'mirror': ['/', 'h:1'],
    'acl get': ['/'], 'acl set': ['/x', 'world:anyone:r'], 'acl copy': ['/', '/y'], 'cells': [],
    'cell add': ['z', '--cell-servers', 'h:1', '--cell-root', '/'], 'cell update': ['z'],
    'cell delete': ['z'], 'keyspaces': [], 'shards': [], 'tablets': [], 'show': ['k'],
    'validate': [], 'locks': [], 'locks break': ['/x'], 'lock': ['/x', '--', 'true'],
    'init': [], 'join': [], 'invite': [], 'client': [], 'leave': [], 'rekey': [],
    'save-context': ['x'], 'cells adopt': ['z'], 'cells sync': [],
    'ui': [], 'proxy': [], 'member list': [], 'member can-stop': ['1'], 'leader move': [],
    'elect': ['x'], 'status': [], 'doctor': [], 'record': [], 'top': [],
    'sessions': [], 'watches': [], 'history': ['/x'], 'revert': ['/x', '--at', '5m'],
    'takeover prepare': [], 'takeover start': [], 'takeover abort': [], 'takeover back': [],
    'takeover finish': [],
    'quota list': [], 'quota set': ['/x', '--bytes', '1'], 'quota remove': ['/x'],
    'undo': ['0x100000001'], 'member restart': [], 'cells delete': ['z'],
    'backup': ['/tmp/x', '--data-dir', '/nonexistent'],
    'restore': ['/nonexistent', '--check'], 'four': ['ruok'], 'help': [], 'completion': ['bash'],
}


class Options(ToolCase):
    config = ToolCase.config | {'znode.container.checkIntervalMs': 50}

    def test_no_command_ignores_the_cell_that_is_asked_for(self):
        names = {line.split()[0] for line in self.tool('help', 'commands').out.splitlines()[1:]}
        self.assertEqual(names ^ {command.split()[0] for command in COMMANDS}, {'cell', 'revert'})
        for command, arguments in COMMANDS.items():
            answer = self.tool('--cell', 'nowhere', *command.split(), *arguments, code=None)
            self.assertIn(answer.code, (2, 4), (command, answer.out, answer.err))
            self.assertEqual(answer.out, '', command)

    def test_what_cannot_be_combined_is_refused(self):
        for arguments in (
                ['put', '/x', 'value', '--file', '/dev/null'],
                ['put', '/x', '--create', '--update'],
                ['undo', '0x100000001', '--at', '5m'],
                ['undo', '0x100000001', '--delete'],
                ['undo', '/x', '--at', '5m', '--by', 'me'],
                ['client', 'app', '--flags', 'java', '--revoke'],
                ['client', 'app', '--revoke', '--save-context'],
                ['init', '--secrets', '/nonexistent', '--deployment', 'prod'],
                ['put', '/x', '--create', '--version', '1'],
                ['put', '/x', '--sequential', '--version', '1'],
                ['put', '/x', '--sequential', '--update'],
                ['put', '/x', '--mode', 'container', '--update'],
                ['put', '/x', '--ttl', '5', '--version', '1'],
                ['put', '/x', '--ttl', '5', '--mode', 'persistent'],
                ['put', '/x', '--ttl', '5', '--mode', 'container'],
                ['put', '/x', '--ttl', '0'],
                ['put', '/x', '--mode', 'ttl'],
                ['put', '/x', '--mode', 'container', '--sequential'],
                ['get', '/', '--raw', '--type', 'Shard'],
                ['get', '/', '--raw', '-o', 'json'],
                ['find', '/', '--empty', '--larger', '5'],
                ['find', '/', '--empty', '--contains', 'x'],
                ['rm', '/x', '-r', '--version', '1'],
                ['copy', 'file:/x', '/x', '--fuzzy'],
                ['--cell', 'x', 'copy', 'file:/x', 'h:1/x'],
                ['--cell', 'x', 'diff', 'h:1/x', 'h:1/y'],
                ['locks', '/x', 'break', '/y'],
                ['elect', 'x', '--id', 'me'],
                ['elect', 'x', '--timeout', '5'],
                ['elect', 'x', '--watch', '--', 'true'],
                ['lock', '/x', '--shared', '--', 'true'],
                ['lock', '/x', '--style', 'kazoo', '--', 'true'],
                ['restore', '/x', '--check', '--server-id', '2'],
                ['restore', '/x', '--check', '--data-log-dir', '/x']):
            answer = self.tool(*arguments, code=2)
            self.assertEqual((answer.out, answer.err.count('\n')), ('', 1), arguments)
        self.tool('get', '/x', code=4)

    def test_an_empty_value_selects_no_target(self):
        self.tool('put', '/kept', 'x')
        for option in ('--servers', '--context', '--cell', '--config', '--topod-config',
                       '--endpoints', '--version'):
            for empty in ([option, ''], [option, ' '], [f'{option}=', '--yes']):
                self.assertIn('is empty', self.tool('rm', '/kept', *empty, code=2).err, empty)
        for words in (['leave', '--dir'], ['leave', '--name'], ['init', '--instance'],
                      ['leader', 'move'], ['member', 'can-stop'], ['invite', '--replace'],
                      ['undo', '0x100000001', '--by'], ['locks', 'break', '/kept', '--token'],
                      ['backup', '-', '--data-dir']):
            self.assertIn('is empty', self.tool(*words, '', code=2).err, words)
        config = self.server.data_dir.with_name('topoctl.conf')
        config.write_text(f'default = a\n[a]\nservers = {self.server.address}\n')
        for name in ('TOPOCTL_SERVERS', 'TOPOCTL_CONTEXT'):
            environment = {'TOPOCTL_CONFIG': str(config), name: ''}
            self.assertIn(name, run_tool('rm', '/kept', env=environment, code=2).err)
            run_tool('--context', 'a', 'get', '/kept', env=environment)
        self.tool('put', '/kept', '')

    def test_every_duration_takes_units(self):
        for command, arguments in COMMANDS.items():
            text = self.tool(*command.split(), '--help').out
            for option in re.findall(r'^  (--[a-z-]+) \[?M?S\b', text, re.MULTILINE):
                refusal = self.tool(*command.split(), option, 'soon', *arguments, code=2).err
                self.assertIn("'soon' is not a duration", refusal, (command, option))
        self.tool('put', '/recent', 'x', '--ttl', '1h')
        for duration in ('600', '6e2', '10m', '10 M', '0.5h', '1h30m', '600000ms'):
            self.tool('status', '--wait', duration)
            self.assertEqual(self.tool('find', '/recent', '--changed-within', duration).out,
                             '/recent\n')
        self.assertIn('at most 3600s', self.tool('--request-timeout', '2h', 'ls', '/', code=2).err)
        self.assertIn('multiple of 1d', self.tool('client', 'a', '--days', '36h', code=2).err)

    def test_a_time_to_live_is_enough_to_make_a_znode_that_goes(self):
        self.tool('put', '/passing', 'x', '--ttl', '1')
        self.tool('put', '/passing-', 'x', '--ttl', '1', '--sequential')
        # Only of such a znode a server would not take this.
        await_that(lambda: 'passing' not in self.tool('ls', '/').out, 'they go')

    def test_a_kind_that_an_old_znode_does_not_take_is_said(self):
        self.tool('put', '/stays', 'x')
        answer = self.tool('put', '/stays', 'y', '--ttl', '1')
        self.assertIn('keeps its type', answer.err)
        self.assertEqual(self.tool('get', '/stays').out, 'y\n')

    def test_a_dry_run_says_what_the_removal_would(self):
        self.tool('put', '/dry/a', 'x')
        self.assertEqual(self.tool('rm', '--dry-run', '/dry', code=6).err,
                         self.tool('rm', '/dry', code=6).err)
        self.tool('rm', '--dry-run', '--version', '5', '/dry/a', code=6)
        self.tool('rm', '--dry-run', '/nothing', code=4)
        self.assertIn('/dry/a', self.tool('rm', '--dry-run', '--version', '0', '/dry/a').out)
        self.assertEqual(self.tool('get', '/dry/a').out, 'x\n')

    def test_values_of_a_tree_are_shown_as_text_too(self):
        self.tool('put', '/trunk/a', 'leaf')
        self.assertIn('/trunk/a\tleaf\n', self.tool('tree', '-v', '/trunk', '-o', 'text').out)

    def test_a_number_with_a_leading_zero_is_decimal(self):
        for _ in range(11):
            self.tool('put', '/tenth', 'x')
        self.tool('put', '/tenth', '010', '--version', '010')
        self.assertEqual(self.tool('get', '/tenth').out.strip(), '010')
        self.tool('rm', '/tenth', '--version', '0xb')


class LockedNames(ToolCase):

    def test_a_mistyped_keyspace_or_shard_is_not_locked(self):
        top = '/vitess/global/keyspaces'
        lock = ['--', 'echo', 'ran']
        # As long as there is no keyspace, no name is a mistyped one.
        self.tool('lock', f'{top}/first', *lock)
        for record in ('commerce/Keyspace', 'commerce/shards/0/Shard'):
            self.tool('put', f'{top}/{record}')
        for name in ('comerce', 'commerce/shards/-80'):
            answer = self.tool('lock', f'{top}/{name}', *lock, code=4)
            self.assertIn(f'{top}/{name} is not a ', answer.err)
            self.assertEqual(answer.out, '')
        make_path(self.client(), f'{top}/left/locks')
        self.tool('lock', f'{top}/left', *lock, code=4)
        for name in (f'{top}/commerce', f'{top}/commerce/shards/0', '/jobs/new',
                     '/vitess/global/internal/named_locks/x', f'{top}/commerce/anything'):
            self.assertEqual(self.tool('lock', name, *lock).out, 'ran\n')
        self.assertEqual(self.tool('lock', '--queue', f'{top}/commerce/queue', *lock).out, 'ran\n')
