"""The story of conf/docs/history.md, on an ensemble that topoctl init and join have made."""

import datetime
import math
import subprocess
import time
import unittest

from etcd.serving import ENVIRONMENT, command_line
from harness.awaiting import await_that
from kazoo.security import make_acl
from topoctl.tool import DEADLINE, vitess_records

from .machines import Counter, MachinesCase
from .test_authorities import FAKETIME, with_clock

KEYSPACE = '/vitess/global/keyspaces/customer'
SHARD = f'{KEYSPACE}/shards/80-/Shard'


class Story(MachinesCase):

    def etcd_line(self, machine, files, name, *words):
        own = files / f'{name}.pem'
        return command_line(machine.address, f'--cacert={files / "ca.pem"}', f'--cert={own}',
                            f'--key={own}', *words)

    @unittest.skipUnless(FAKETIME, 'libfaketime is not installed')
    def test_a_deleted_keyspace_is_attributed_and_comes_back(self):
        machines = self.three()
        first, second, third = machines
        for machine in machines:
            machine.await_history()
        vtctld_files, vtorc_files = self.files(first, 'vtctld'), self.files(first, 'vtorc')
        vtctld = self.kazoo([first], vtctld_files, 'vtctld')
        watcher = self.kazoo([third], vtorc_files, 'vtorc')
        records = vitess_records()
        file_acl = [make_acl('world', 'anyone', read=True, write=True, admin=True)]
        for path, data in records.items():
            vtctld.ensure_path(path.rsplit('/', 1)[0])
            vtctld.create(path, data, acl=file_acl)
        subprocess.run(self.etcd_line(second, vtorc_files, 'vtorc', 'put', f'{KEYSPACE}/note', 'x'),
                       env=ENVIRONMENT, capture_output=True, timeout=DEADLINE, check=True)
        before = self.export(first)
        # The clock of `revert` is set to five minutes after a moment at which all was well.
        well = math.ceil(time.time())
        await_that(lambda: time.time() > well + 1, 'that moment has passed')
        later = datetime.datetime.fromtimestamp(well + 300, datetime.timezone.utc)
        clock = with_clock(FAKETIME=later.strftime('%Y-%m-%d %H:%M:%S'), TZ='UTC')

        counter = Counter(self.kazoo(machines, vtorc_files, 'vtorc'))
        vtctld.delete(KEYSPACE, recursive=True)

        for machine in machines:
            changes = machine.tool('history', '-r', '--since', '1h', KEYSPACE, '-o', 'json').json
            deleted = [one for one in changes if one['operation'] == 'delete']
            self.assertEqual(len(deleted), len(before))
            self.assertEqual({(*one['identities'], one['via']) for one in deleted},
                             {('x509:CN=vtctld', 'ip:127.0.0.1', 'zookeeper')})
            note = next(one for one in changes if one['path'] == f'{KEYSPACE}/note')
            self.assertEqual((note['identities'][0], note['via']), ('x509:CN=vtorc', 'etcd'))
        self.assertRegex(second.tool('history', SHARD).out,
                         f'delete {SHARD}  by x509:CN=vtctld .*\n    -{{\n    -  "key_range"')
        self.assertIn('only-left  /VSchema',
                      second.tool('diff', KEYSPACE, '--at', '5m', env=clock, code=7).out)

        events = []
        watcher.sync('/')
        self.assertIsNone(watcher.exists(SHARD, watch=events.append))
        seen = self.folder / 'watch'
        revision = int(deleted[-1]['zxid'], 16) + 1
        with open(seen, 'wb') as out:
            watch = subprocess.Popen(
                self.etcd_line(first, vtorc_files, 'vtorc', 'watch', '--prefix', KEYSPACE,
                               f'--rev={revision}'), env=ENVIRONMENT, stdout=out)
        self.addCleanup(watch.wait)
        self.addCleanup(watch.kill)

        said = second.tool('revert', KEYSPACE, '--at', '5m', '--yes', env=clock)
        self.assertIn(f'was reverted: create {len(before)}, update 0', said.out)
        self.assertEqual(self.export(third), before)
        await_that(lambda: events, 'the ZooKeeper watch fires')
        self.assertEqual((events[0].type, events[0].path), ('CREATED', SHARD))
        await_that(lambda: f'PUT\n{SHARD}\n'.encode() + records[SHARD] in seen.read_bytes(),
                   'the etcd watch shows the shard')
        count = counter.finish()
        watcher.sync('/')
        self.assertEqual(watcher.get('/count')[0].decode(), count)

    def export(self, machine):
        return [(one['path'], one['encoding'], one.get('value'), one['acl'])
                for one in machine.tool('export', KEYSPACE).json['znodes']]
