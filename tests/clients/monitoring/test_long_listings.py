"""Listings that take many turns of the event loop are complete, as text and as JSON."""

import json
import unittest

from harness import records
from harness.awaiting import await_that
from harness.cases import BASE_CONFIG
from harness.codes import Flags
from harness.server import Topod, free_port
from harness.wire import RawConnection, WireClient, four_letter

from .members import get

PATHS = [f'/{"long-" * 20}{number:05}' for number in range(5_000)]
BATCH = 500


class LongListingsTest(unittest.TestCase):

    def test_every_watch_and_ephemeral_is_listed_once_and_all_go_with_their_client(self):
        port = free_port()
        server = self.enterContext(Topod(config=BASE_CONFIG | {'admin.serverPort': port}))
        client = self.enterContext(WireClient(server))
        for begin in range(0, len(PATHS), BATCH):
            batch = PATHS[begin:begin + BATCH]
            requests = [records.create(path, flags=Flags.EPHEMERAL) for path in batch]
            for xid in client.send_all(requests + [records.exists(path, True) for path in batch]):
                client.receive_reply(xid)
        with RawConnection(server) as impatient:
            impatient.send_raw(b'wchp')
            impatient.receive_exactly(1)

        for word in 'wchp', 'wchc', 'dump':
            lines = four_letter(server, word).split()
            self.assertEqual(sorted(line for line in lines if line.startswith('/long')), PATHS)
        session = client.session_id
        answers = {name: json.loads(get(port, f'/commands/{name}')[1])
                   for name in ('wchp', 'wchc', 'dump')}
        self.assertEqual(answers['wchp']['path_to_session_ids'], dict.fromkeys(PATHS, [session]))
        self.assertCountEqual(answers['wchc']['session_id_to_watched_paths'][str(session)], PATHS)
        self.assertEqual(answers['dump']['session_id_to_ephemeral_paths'], {str(session): PATHS})

        client.close()
        await_that(lambda: four_letter(server, 'wchs').startswith('0 connections watching 0 paths'),
                   'the watches are freed')
