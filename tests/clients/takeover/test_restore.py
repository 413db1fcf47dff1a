"""`restore --from-zookeeper` and `--to-zookeeper` alone, as migration.md uses them."""

import shlex

from deployment.machines import manual
from harness.ensemble import Ensemble
from harness.server import Topod
from harness.wire import WireClient
from topoctl.tool import run_tool

from .machines import SETTINGS, SUPER_DIGEST, TakeoverCase, all_znodes

(CHECK, FROM), (TO,) = (block.splitlines()
                        for block in manual('ZooKeeper, offline', 'migration.md'))
TOPOD_SETTINGS = {'DigestAuthenticationProvider.superDigest': SUPER_DIGEST,
                  'maxSessionTimeout': SETTINGS['maxSessionTimeout']}


def follow(line, zookeeper, topod='', number=1, more=(), **named):
    line = line.replace('/var/lib/zookeeper', str(zookeeper)).replace('/var/lib/topod', str(topod))
    return run_tool(*shlex.split(line.replace('id 1', f'id {number}'))[1:], *more, **named)


class Offline(TakeoverCase):

    def test_an_ensemble_is_converted_in_both_directions(self):
        machines = self.ensemble()
        client = self.kazoo(machines)
        client.create('/app/held', ephemeral=True, makepath=True)
        session = client.client_id
        self.assertIn('ZooKeeper is running',
                      follow(FROM, machines[0].data_dir, self.folder / 'new', code=6).err)
        self.assertFalse((self.folder / 'new').exists())
        for machine in machines:
            machine.kill('java')

        def zxid_of(machine):
            return int(follow(CHECK, machine.data_dir, more=('-o', 'json')).json['zxid'], 16)
        newest = max(machines, key=zxid_of)
        ensemble = Ensemble(config=TOPOD_SETTINGS)
        self.addCleanup(ensemble.close)
        for member in ensemble.members:
            follow(FROM, newest.data_dir, member.data_dir, member.number)
        ensemble.start()
        with WireClient(ensemble[2], timeout_ms=600_000) as writer:
            writer.create('/app/later', b'from topod')
        before = all_znodes(ensemble[1])
        self.assertIn('in use', follow(TO, machines[0].data_dir, ensemble[1].data_dir, code=6).err)
        for member in ensemble.members:
            member.kill()

        for machine, member in zip(machines, ensemble.members):
            self.assertIn('random password', follow(TO, machine.data_dir, member.data_dir).err)
        self.boot(machines)
        for machine in machines:
            self.assertEqual(all_znodes(machine), before)
        client.retry(client.set, '/app/held', b'still')
        self.assertEqual(client.client_id, session)

    def test_a_later_epoch_outranks_an_uncommitted_tail(self):
        server = self.standalone()
        self.kazoo([server]).create('/app')
        server.kill('java')
        (server.data_dir / 'version-2/currentEpoch').write_text('7')
        self.assertIn('zxid 0x700000000', follow(CHECK, server.data_dir).out)

    def test_the_id_comes_from_myid_and_a_single_server_starts_with_it(self):
        server = self.standalone()
        self.kazoo([server]).create('/app')
        server.kill('java')
        (server.data_dir / 'myid').write_text('2\n')
        done = run_tool('restore', '--from-zookeeper', server.data_dir,
                        '--data-dir', self.folder / 'new')
        self.assertIn('belongs to server 2', done.err)
        with Topod(self.folder / 'new', TOPOD_SETTINGS) as topod:
            self.assertIn('/app', all_znodes(topod))

    def test_a_backup_becomes_a_zookeeper_without_its_sessions(self):
        server = self.machine()
        with Topod(config=TOPOD_SETTINGS) as topod, WireClient(topod) as client:
            client.create('/app', b'kept')
            client.create('/held', flags=1)
            last = client.stat('/held').czxid
            topod.stop()
            run_tool('backup', '--data-dir', topod.data_dir, self.folder / 'one.topod')
            self.assertIn('holds data of topod',
                          follow(TO, topod.data_dir, self.folder / 'one.topod', code=6).err)
        follow(TO, server.data_dir, self.folder / 'one.topod')
        server.configure({})
        self.boot([server])
        self.assertCountEqual(all_znodes(server), ['/', '/app', '/zookeeper/quota'])
        with WireClient(server) as client:
            self.assertGreater(client.set_data('/app', b'later').mzxid, last)
