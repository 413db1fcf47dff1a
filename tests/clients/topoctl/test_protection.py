"""topoctl: what it writes is protected as what it stands in, and by what --acl says."""

import json
import tempfile

from harness import records
from harness.codes import Perms
from harness.records import Acl

from .tool import ToolCase, topoctl_binary

OWNERS = Acl(Perms.ALL, 'auth', '')
FILE = Perms.READ | Perms.WRITE | Perms.ADMIN


class Protection(ToolCase):

    def setUp(self):
        super().setUp()
        file = tempfile.NamedTemporaryFile('w', suffix='.auth')
        self.addCleanup(file.close)
        file.write('digest:op:secret\n')
        file.flush()
        self.auth = ['--auth-file', file.name]
        self.owner = self.client()
        self.owner.auth('digest', b'op:secret')
        self.top = '/' + self.id().rsplit('.', 1)[-1]
        self.owner.call(records.create(self.top, b'', (OWNERS,)))
        self.acl = self.acl_of(self.top)
        self.assertEqual(self.acl[0].scheme, 'digest')

    def acl_of(self, path):
        return self.owner.get_acl(path)[0]

    def as_file(self):
        return [Acl(FILE, self.acl[0].scheme, self.acl[0].id)]

    def test_what_is_new_takes_the_acl_of_what_it_stands_in(self):
        self.tool(*self.auth, 'put', f'{self.top}/a/b', 'x')
        self.assertEqual(self.acl_of(f'{self.top}/a'), self.acl)
        self.assertEqual(self.acl_of(f'{self.top}/a/b'), self.acl)
        self.tool(*self.auth, 'put', f'{self.top}/open/b', 'x', '--acl', 'world:anyone:r')
        self.assertEqual(self.acl_of(f'{self.top}/open'), self.acl)
        self.assertEqual(self.acl_of(f'{self.top}/open/b'), [Acl(Perms.READ, 'world', 'anyone')])
        self.tool('put', '/outside', 'x')
        self.assertEqual(self.acl_of('/outside'), [Acl(Perms.ALL, 'world', 'anyone')])

    def test_credentials_out_of_a_pipe_are_for_every_connection(self):
        # The same server under two names: a connection to each.
        other = f'localhost:{self.server.port}'
        self.tool('--auth-file', '-', 'copy', self.top, f'{other}{self.top}/copy',
                  stdin=b'digest:op:secret\n')
        self.assertEqual(self.acl_of(f'{self.top}/copy'), self.acl)

    def test_a_cell_is_added_for_whom_the_topology_is(self):
        self.tool(*self.auth, '--root', self.top, 'cell', 'add', 'zone1', '--cell-servers',
                  self.server.address, '--cell-root', '/')
        self.assertEqual(self.acl_of(f'{self.top}/cells/zone1'), self.acl)
        self.assertEqual(self.acl_of(f'{self.top}/cells/zone1/CellInfo'), self.as_file())

    def test_so_are_locks_and_elections(self):
        whole, file = (f'digest:{self.acl[0].id}:{perms}' for perms in ('cdrwa', 'rwa'))
        stat = [topoctl_binary(), *self.auth, '--servers', self.server.address,
                'stat', '-o', 'text']
        show = ['sh', '-c', 'for path in $TOPOCTL_LOCK_PATH ${TOPOCTL_LOCK_PATH%/*}; do '
                            '"$0" "$@" $path; done | grep ^acl | cut -f2', *stat]
        for command, place in ((['lock', f'{self.top}/dir'], file),
                               (['lock', '--queue', f'{self.top}/queue'], whole),
                               (['--root', self.top, 'elect', 'post'], file)):
            shown = self.tool(*self.auth, *command, '--', *show)
            self.assertEqual((shown.out.split(), shown.err), ([place, whole], ''))

    def test_an_import_without_acls_takes_those_of_its_place(self):
        export = {'format': 'topoctl export 1', 'znodes': [
            {'path': path, 'encoding': 'text', 'value': 'x'} for path in ('', '/a', '/a/b')]}
        text = json.dumps(export).encode()
        self.tool(*self.auth, 'import', '-', f'{self.top}/new/x', stdin=text)
        for path in ('new', 'new/x', 'new/x/a', 'new/x/a/b'):
            self.assertEqual(self.acl_of(f'{self.top}/{path}'), self.acl, path)
        # Again: there is nothing to do.
        self.assertEqual(self.tool(*self.auth, 'import', '-', f'{self.top}/new/x', '-o', 'json',
                                   stdin=text).json['unchanged'], 3)

    def test_where_the_acl_above_is_not_shown_it_is_said(self):
        self.owner.set_acl(self.top, [OWNERS, Acl(Perms.CREATE, 'world', 'anyone')])
        self.assertIn(f'{self.top}: its ACL cannot be read',
                      self.tool('put', f'{self.top}/a', 'x').err)
        self.owner.set_acl(self.top, [OWNERS, Acl(Perms.CREATE | Perms.READ, 'world', 'anyone')])
        with tempfile.NamedTemporaryFile('w') as file:
            file.write('digest:other:secret\n')
            file.flush()
            said = self.tool('--auth-file', file.name, 'put', f'{self.top}/b', 'x').err
            self.assertIn('digest:op', said)
            self.tool('get', f'{self.top}/b', code=5)
            self.assertEqual(self.tool('--auth-file', file.name, 'get', f'{self.top}/b').out, 'x\n')

    def test_put_sets_the_acl_of_a_znode_that_exists(self):
        path = f'{self.top}/old'
        self.tool(*self.auth, 'put', path, 'one')
        self.tool(*self.auth, 'put', path, 'two', '--acl', 'auth::cdrwa', '--acl', 'world:anyone:r')
        self.assertEqual(self.tool('get', path).out, 'two\n')
        self.tool(*self.auth, 'put', path, 'x', '--version', '7', '--acl', 'world:anyone:cdrwa',
                  code=6)
        self.tool('put', path, 'x', '--acl', 'world:anyone:cdrwa', code=5)
        self.assertEqual(self.tool('get', path).out, 'two\n')
        # The last that is ever written to it.
        self.tool(*self.auth, 'put', path, 'three', '--acl', 'world:anyone:r')
        self.assertEqual(self.tool('get', path).out, 'three\n')
        self.assertEqual(self.acl_of(path), [Acl(Perms.READ, 'world', 'anyone')])

    def test_a_password_is_not_taken_for_its_hash(self):
        for entry in ('digest:op:secret:cdrwa', 'digest:op:cdrwa', 'digest:op:secret'):
            said = self.tool('put', f'{self.top}-x', 'x', '--acl', entry, code=2).err
            self.assertNotIn('secret', said)
        self.assertIn('auth::', self.tool('put', f'{self.top}-x', 'x', '--acl',
                                          'digest:op:secret:cdrwa', code=2).err)
        export = {'format': 'topoctl export 1', 'znodes': [
            {'path': '', 'encoding': 'text', 'value': '', 'acl': ['digest:op:secret:cdrwa']}]}
        said = self.tool('import', '-', f'{self.top}-y', stdin=json.dumps(export).encode()).err
        self.assertIn(f'{self.top}-y: its ACL has no hash for digest:op', said)
        self.assertNotIn('secret', said)
        scheme, name = self.acl[0].scheme, self.acl[0].id
        self.tool('put', f'{self.top}-x', 'x', '--acl', f'{scheme}:{name}:cdrwa')
        self.assertEqual(self.acl_of(f'{self.top}-x'), self.acl)
