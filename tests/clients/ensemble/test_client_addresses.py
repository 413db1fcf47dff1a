"""Members whose server lines have no client address, as in most zoo.cfg files, are found."""

import unittest

from etcd.serving import JsonCall
from harness.ensemble import Ensemble, Member
from harness.proxy import Proxy
from harness.wire import WireClient
from topoctl.tool import run_tool


class MemberWithOwnPort(Member):
    """Only its own clientPort says where it serves clients."""

    def __init__(self, number, config, *arguments, **named):
        lines = {key: value.partition(';')[0] for key, value in config.items()
                 if key.startswith('server.')}
        super().__init__(number, config | lines, *arguments, **named)


def listed_urls(server):
    members = JsonCall(server.address, '/cluster/member/list').answer()['members']
    return {int(member['ID']): member.get('clientURLs') for member in members}


class ClientAddresses(unittest.TestCase):

    def start(self, **config):
        self.ensemble = self.enterContext(Ensemble(3, 1, config, make_member=MemberWithOwnPort))
        self.ensemble.await_links()
        self.urls = {one.number: [f'http://{one.address}'] for one in self.ensemble.members}

    def test_every_member_lists_all_and_topoctl_finds_them_from_one(self):
        self.start()
        for member in self.ensemble.members:
            self.ensemble.await_that(lambda one=member: listed_urls(one) == self.urls, 'the list')
        status = run_tool('--servers', self.ensemble[1].address, 'status').out
        for member in self.ensemble.members:
            self.assertIn(member.address, status)
        with WireClient(self.ensemble[1]) as client:
            self.assertNotIn(b';', client.get_data('/zookeeper/config')[0])

    def test_a_restarted_member_names_one_that_is_down(self):
        self.start()
        self.ensemble[4].kill()
        self.ensemble[1].restart(graceful=True)
        self.ensemble.await_all_serve()
        self.assertEqual(listed_urls(self.ensemble[1]), self.urls)
        report = run_tool('--servers', self.ensemble[1].address, 'doctor', code=None).out
        self.assertIn(f'server 4 ({self.ensemble[4].address})', report)

    def test_advertised_addresses_are_listed_and_published(self):
        self.start(advertisedClientAddress='localhost')
        urls = {one.number: [f'http://localhost:{one.port}'] for one in self.ensemble.members}
        self.ensemble.await_that(lambda: listed_urls(self.ensemble[1]) == urls, 'the list')
        with WireClient(self.ensemble[1]) as client:
            text = client.get_data('/zookeeper/config')[0].decode()
        for member in self.ensemble.members:
            self.assertIn(f';localhost:{member.port}\n', text)


class StoredLines(unittest.TestCase):
    """Only a topoctl before 0.4.0 gets a second `version` line, which has the cells."""

    def test_each_client_gets_its_form_at_every_member_and_behind_the_proxy(self):
        ensemble = self.enterContext(Ensemble(3, config={f'cell.{n}': 'east' for n in (1, 2, 3)}))
        proxy = self.enterContext(Proxy(ensemble.hosts))
        ordinary = r'\A(server\.\d=[^,\n]*\n){3}version=[0-9a-f]+\n?\Z'
        for server in (ensemble[1], proxy):
            for password, form in ((bytes(16), ordinary), (b'', r'\nversion=0,.*cell.3=east\n')):
                with WireClient(server, password=password) as client:
                    self.assertRegex(client.get_data('/zookeeper/config')[0].decode(), form)
                with WireClient(ensemble[2], **client.credentials) as resumed:
                    data, stat = resumed.get_data('/zookeeper/config')
                self.assertRegex(data.decode(), form)
                self.assertEqual(stat.data_length, len(data))
            target = ('--servers', server.address)
            self.assertRegex(run_tool(*target, 'get', '/zookeeper/config').out, ordinary)
            self.assertIn('cell.3=east', run_tool(*target, 'member', 'list', '--lines').out)
