"""Every kind of certificate tries every kind of operation, on each port of one server."""

import shutil
import ssl

from etcd.transports import METHODS, PERMISSION_DENIED
from harness import records
from harness.codes import Err, Flags, Perms, WatchMode
from harness.wire import Closed
from local_certificates import Authority
from monitoring.test_access import AccessCase, fetch, word

from .certified import Certified, transports_of

# The confined certificates have the prefix /billing, and paths without a slash lie below it.
#   +  The operation is served.
#   -  The server denies it.
#   .  The server ends the connection, because it does not accept the certificate.
TABLE = """
                                     none  ordinary  read-only  backup  admin  confined  confined-ro
zookeeper read key                    .       +          +        +       +       +           +
zookeeper read /shop                  .       +          +        +       +       -           -
zookeeper read protected              .       -          -        -       +       -           -
zookeeper read /zookeeper/config      .       +          +        +       +       +           +
zookeeper read /zookeeper/clients     .       -          -        -       +       -           -
zookeeper exists /                    .       +          +        +       +       +           +
zookeeper list /                      .       +          +        +       +       -           -
zookeeper watch key                   .       +          +        +       +       +           +
zookeeper watch /                     .       +          +        +       +       -           -
zookeeper write key                   .       +          -        -       +       +           -
zookeeper write /shop                 .       +          -        -       +       -           -
zookeeper write protected             .       -          -        -       +       -           -
zookeeper create lock-                .       +          -        -       +       +           -
zookeeper create /lock-               .       +          -        -       +       -           -
zookeeper create /zookeeper/quota/q   .       +          -        -       +       -           -
zookeeper delete missing              .       +          -        -       +       +           -
zookeeper delete /missing             .       +          -        -       +       -           -
zookeeper set_acl key                 .       +          -        -       +       +           -
zookeeper set_acl /shop               .       +          -        -       +       -           -
zookeeper multi key                   .       +          -        -       +       +           -
zookeeper multi /shop                 .       +          -        -       +       -           -
zookeeper reconfig                    .       -          -        -       +       -           -
zookeeper move_leader                 .       -          -        -       +       -           -

etcd      Range key                   .       +          +        +       +       +           +
etcd      Range /shop                 .       +          +        +       +       -           -
etcd      Range protected             .       -          -        -       +       -           -
etcd      RangeStream key             .       +          +        +       +       +           +
etcd      RangeStream /shop           .       +          +        +       +       -           -
etcd      Watch key                   .       +          +        +       +       +           +
etcd      Watch /shop                 .       +          +        +       +       -           -
etcd      Put key                     .       +          -        -       +       +           -
etcd      Put /shop                   .       +          -        -       +       -           -
etcd      Put protected               .       -          -        -       +       -           -
etcd      DeleteRange missing         .       +          -        -       +       +           -
etcd      DeleteRange /missing        .       +          -        -       +       -           -
etcd      Txn key                     .       +          -        -       +       +           -
etcd      Txn /shop                   .       +          -        -       +       -           -
etcd      Lock queue                  .       +          -        -       +       +           -
etcd      Lock /queue                 .       +          -        -       +       -           -
etcd      Unlock missing              .       +          -        -       +       +           -
etcd      Unlock /missing             .       +          -        -       +       -           -
etcd      Campaign queue              .       +          -        -       +       +           -
etcd      Campaign /queue             .       +          -        -       +       -           -
etcd      Proclaim missing            .       +          -        -       +       +           -
etcd      Proclaim /missing           .       +          -        -       +       -           -
etcd      Resign missing              .       +          -        -       +       +           -
etcd      Resign /missing             .       +          -        -       +       -           -
etcd      Leader election             .       +          +        +       +       +           +
etcd      Leader /election            .       +          +        +       +       -           -
etcd      Observe election            .       +          +        +       +       +           +
etcd      Observe /election           .       +          +        +       +       -           -
etcd      LeaseGrant                  .       +          -        -       +       +           -
etcd      LeaseKeepAlive              .       +          -        -       +       +           -
etcd      LeaseTimeToLive             .       +          +        +       +       +           +
etcd      LeaseLeases                 .       +          +        +       +       +           +
etcd      LeaseRevoke                 .       +          -        -       +       +           -
etcd      MemberList                  .       +          +        +       +       +           +
etcd      Status                      .       +          +        +       +       +           +
etcd      Health                      .       +          +        +       +       +           +
etcd      Heartbeats                  .       +          +        +       +       +           +
etcd      Alarm                       .       +          +        +       +       +           +
etcd      UserList                    .       +          +        +       +       +           +
etcd      Compact                     .       +          -        -       +       -           -
etcd      Defragment                  .       +          -        -       +       -           -
etcd      MoveLeader                  .       -          -        -       +       -           -
etcd      Snapshot                    .       -          -        +       +       -           -
etcd      History                     .       -          -        -       +       -           -

command   ruok isro srvr              .       +          +        +       +       +           +
command   mntr conf envi dirs hash    .       +          +        +       +       -           -
command   cons stat dump lcks past    .       +          +        +       +       -           -
command   leas                        .       +          +        +       +       -           -
command   wchs wchc wchp wche gtmk    .       +          +        +       +       -           -
command   srst crst stmk              .       +          -        -       +       -           -

client    /readyz /health /version    .       +          +        +       +       +           +
client    /metrics                    .       +          +        +       +       -           -
metrics   /metrics                    -       +          +        +       +       -           -
admin     /readyz                     +       +          +        +       +       +           +
admin     /commands/ruok              -       +          +        +       +       +           +
admin     /commands/wchp /record      -       +          +        +       +       -           -
admin     /commands/stat_reset        -       +          -        -       +       -           -
admin     /commands/crst              -       +          -        -       +       -           -
"""
OPTIONS = {
    'ordinary': (), 'read-only': ('--read-only',), 'backup': ('--backup',), 'admin': ('--admin',),
    'confined': ('--prefix', '/billing'),
    'confined-ro': ('--prefix', '/billing', '--read-only')}
# These certificates get "." in every row.
REFUSED = ('revoked', 'expired', 'foreign')

NOBODY = (records.Acl(Perms.ALL, 'digest', 'nobody:hash'),)
ZOOKEEPER = {
    'read': records.get_data,
    'exists': records.exists,
    'list': records.get_children,
    'watch': lambda path: records.add_watch(path, WatchMode.PERSISTENT_RECURSIVE),
    'write': lambda path: records.set_data(path, b'new'),
    'create': lambda path: records.create(path, flags=Flags.EPHEMERAL_SEQUENTIAL),
    'delete': records.delete,
    'set_acl': lambda path: records.set_acl(path, records.OPEN_ACL),
    'multi': lambda path: records.multi([records.check('/billing'), records.set_data(path, b'')]),
    # There is no member 9, but the server checks the permission first.
    'move_leader': lambda _: records.reconfig(members='leader:9', config_id=-2),
}


def etcd_request(method, key, lease):
    leader = {'name': key, 'key': key + b'/1', 'rev': 1}
    return {
        **dict.fromkeys(['Range', 'RangeStream', 'DeleteRange', 'Unlock'], {'key': key}),
        **dict.fromkeys(['Lock', 'Campaign'], {'name': key, 'lease': lease}),
        **dict.fromkeys(['Proclaim', 'Resign'], {'leader': leader}),
        **dict.fromkeys(['Leader', 'Observe'], {'name': key}),
        **dict.fromkeys(['LeaseKeepAlive', 'LeaseRevoke', 'LeaseTimeToLive'], {'id': lease}),
        'Watch': {'create_request': {'key': key}},
        'Put': {'key': key, 'value': b'new'},
        'Txn': {'failure': [{'request_put': {'key': key}}]},
        'LeaseGrant': {'ttl': 600},
        'Compact': {'revision': 1},
        'MoveLeader': {'target_id': 9},
    }.get(method, {})


def path_of(name='key'):
    return name if name.startswith('/') else f'/billing/{name}'


def outcome(attempt):
    try:
        return '+' if attempt() else '-'
    except (ssl.SSLError, ConnectionError, Closed):
        return '.'


class Table(AccessCase):

    maxDiff = None

    def setUp(self):
        super().setUp()
        self.serve('--deployment', 'shop',
                   settings=['admin.forceHttps=true', 'admin.needClientAuth=true',
                             'reconfigEnabled=true'])
        self.clients = {kind: Certified.issued(self, self.server, kind, *options)
                        for kind, options in (OPTIONS | {'revoked': ('--admin',)}).items()}
        self.server.tool('client', 'revoked', '--revoke')
        own = self.folder / 'own'
        own.mkdir()
        shutil.copy(self.ca, own / 'ca.pem')
        shutil.copy(self.server.folder / 'authority.pem', own / 'ca.key')
        for kind, file in (('none', None), ('expired', Authority(own).issue('old', days=0).both),
                           ('foreign', Authority(self.folder / 'foreign').issue('admin').both)):
            self.clients[kind] = Certified(self.server, self.ca, file)
        for client in self.clients.values():
            client.context.load_verify_locations(self.https_ca.certificate)
        with self.clients['admin'].session() as admin:
            for path in ('/shop', '/election', '/election/1', '/billing', '/billing/key',
                         '/billing/election', '/billing/election/1'):
                admin.create(path, b'value')
            admin.create('/billing/protected', b'value', NOBODY)
            # An invalid reconfig fails before its permission is checked. This one changes nothing.
            member = admin.get_data('/zookeeper/config')[0].splitlines()[0]
            self.reconfig = records.reconfig(joining=member)
        # The lease belongs to the prefix, so every client may use it. Calls with one lease share
        # their key in a queue, so none of them waits.
        self.lease = self.clients['confined'].call('LeaseGrant', ttl=3600)['id']

    def attempts(self, port, words):
        """Yields the name of each attempt in a row, and the function that makes it for a client."""
        if port == 'zookeeper':
            request = (self.reconfig if words == ['reconfig']
                       else ZOOKEEPER[words[0]](path_of(*words[1:])))
            yield ' '.join(words), lambda client: self.try_zookeeper(client, request)
        elif port == 'etcd':
            method, key = words[0], path_of(*words[1:]).encode()
            for transport in transports_of(method):
                yield (f'{" ".join(words)} over {transport}',
                       lambda client: self.try_etcd(client, transport, method, key))
        elif port == 'command':
            for name in words:
                yield name, lambda client: self.try_command(client, name)
        else:
            number = {'client': self.server.port, 'metrics': self.secure, 'admin': self.admin}[port]
            for path in words:
                yield path, lambda client: self.try_page(client, number, path)

    def try_zookeeper(self, client, request):
        with client.session() as session:
            error = session.exchange(request).err
            session.close_session()
            return error != Err.NO_AUTH

    def try_etcd(self, client, transport, method, key):
        with client.open(transport, method, etcd_request(method, key, self.lease)) as call:
            first = next(iter(call), {})
            return call.code != PERMISSION_DENIED and 'cancel_reason' not in first

    def try_command(self, client, name):
        return 'is not executed' not in word(self.server.port, name, client.context)

    def try_page(self, client, port, path):
        status, page = fetch(port, path, client.context)
        return status == 200 and 'is not executed' not in page

    def test_every_certificate_against_every_operation(self):
        kinds, *rows = (line.split() for line in TABLE.splitlines() if line)
        wrong = []
        for port, *words in rows:
            words, signs = words[:-len(kinds)], words[-len(kinds):]
            expected = dict(zip(kinds, signs)) | dict.fromkeys(REFUSED, '.')
            for name, attempt in self.attempts(port, words):
                seen = {kind: outcome(lambda: attempt(self.clients[kind])) for kind in expected}
                wrong += [f'{port} {name}: {kind} gets {seen[kind]}, not {sign}'
                          for kind, sign in expected.items() if seen[kind] != sign]
        self.assertEqual(wrong, [])
        self.assertEqual({row[1] for row in rows if row[0] == 'etcd'}, set(METHODS))
