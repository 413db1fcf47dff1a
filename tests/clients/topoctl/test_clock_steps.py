"""topoctl: points in time and restores, under a clock that is stepped."""

import pathlib
import re
import tempfile
import unittest

from harness.server import Topod
from harness.wire import WireClient
from joining.test_authorities import FAKETIME, with_clock

from .test_history import await_base, write
from .tool import run_tool


@unittest.skipUnless(FAKETIME, 'libfaketime is not installed')
class ClockSteps(unittest.TestCase):

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clock = with_clock(FAKETIME_TIMESTAMP_FILE=str(self.folder / 'clock'),
                                FAKETIME_NO_CACHE='1', FAKETIME_FORCE_MONOTONIC_FIX='0')
        self.set_clock('+0')
        self.start('first')

    def start(self, name):
        self.server = self.enterContext(Topod(self.folder / name, environment=self.clock))
        await_base(self.server)

    def set_clock(self, offset):
        (self.folder / 'draft').write_text(offset + '\n')
        (self.folder / 'draft').rename(self.folder / 'clock')

    def put(self, offset, value):
        self.set_clock(offset)
        with WireClient(self.server) as client:
            return write(client, '/key', value.encode())

    def tool(self, *words, code=0):
        return run_tool('--servers', self.server.address, *words, '--data-dir',
                        self.server.data_dir, env=self.clock, code=code)

    def get(self, when):
        return self.tool('get', '/key', '--at', when).out.strip()

    def candidates(self, when):
        """Returns the values at the zxids that a refused revert names."""
        refused = self.tool('revert', '/key', '--at', when, '--delete', '--yes', code=1).err
        self.assertIn('is ambiguous', refused)
        self.assertIn('is ambiguous', self.tool('get', '/key', '--at', when, code=1).err)
        return [self.get(zxid) for zxid in re.findall(r'zxid (0x\w+)', refused)]

    def restore(self, backup, name, *options):
        self.server.stop()
        run_tool('restore', self.folder / backup, '--data-dir', self.folder / name, *options,
                 env=self.clock)
        self.start(name)

    def test_until_lists_no_range_with_unlisted_changes_inside(self):
        for offset, value in (('+0', 'early'), ('+3h', 'important'), ('+0', 'stepped')):
            self.put(offset, value)
        self.set_clock('+3h')
        said = self.tool('history', '/key', '--until', '1h')
        self.assertNotIn('stepped', said.out)
        self.assertIn("clock was stepped", said.err)
        swapped = self.tool('history', '/', '--since', '1m', '--until', '5m', code=2)
        self.assertIn('swap', swapped.err)

    def test_a_step_forward_makes_the_times_that_it_skipped_ambiguous(self):
        for offset, value in (('+0', 'old'), ('+9h', 'ahead'), ('+2h', 'good'), ('+4h', 'bad')):
            self.put(offset, value)
        self.assertEqual(self.candidates('1h'), ['old', 'good'])
        self.assertEqual(self.candidates('3h'), ['old', 'ahead'])
        self.put('+11h', 'later')
        self.assertEqual(self.get('1h'), 'bad')

    def test_an_age_is_ambiguous_while_the_last_stamp_is_in_the_future(self):
        self.put('+0', 'old')
        self.put('+9h', 'ahead')
        self.clock = with_clock(FAKETIME='+2h')  # only for topoctl
        self.assertEqual(self.candidates('1h'), ['old', 'ahead'])

    def test_a_step_back_does_not_select_a_later_tree(self):
        for offset, value in (('+0', 'good'), ('+2h', 'bad'), ('-9d', 'behind'), ('+3h', 'last')):
            self.put(offset, value)
        self.assertEqual(self.candidates('2h'), ['good', 'behind'])

    def test_a_future_mtime_in_a_backup_does_not_hide_the_new_history(self):
        zxid = self.put('+365d', 'ahead')
        self.set_clock('+0')
        self.tool('backup', self.folder / 'ahead.topod', '--at', hex(zxid))
        self.restore('ahead.topod', 'second')
        self.put('+2h', 'later')
        self.assertEqual(self.get('1h'), 'ahead')

    def test_a_second_restore_from_a_newer_backup_raises_the_zxids(self):
        for offset, name in (('+0', 'night.topod'), ('+9h', 'noon.topod')):
            self.tool('backup', self.folder / name, '--at', hex(self.put(offset, name)))
        self.restore('night.topod', 'second')
        earlier = self.put('+10h', 'second')
        self.tool('backup', self.folder / 'second.topod', '--at', hex(earlier))
        for old in ('second', 'second.topod'):
            self.restore('noon.topod', f'after-{old}', '--revocations-from', self.folder / old)
            self.assertGreater(self.put('+10h', 'third'), earlier)

    def test_a_second_restore_needs_no_option(self):
        self.clock['XDG_CACHE_HOME'] = str(self.folder / 'cache')
        for offset, name in (('+0', 'night.topod'), ('+9h', 'noon.topod')):
            self.tool('backup', self.folder / name, '--at', hex(self.put(offset, name)))
        zxids = []
        for number, name in enumerate(('night.topod', 'noon.topod', 'noon.topod')):
            self.restore(name, f'attempt-{number}')
            zxids.append(self.put('+9h', 'again'))
        # Without the cache, the old data beside the new directory is enough.
        self.clock['XDG_CACHE_HOME'] = '/dev/null'
        self.server.stop()
        self.server.data_dir.rename(self.folder / 'last.old')
        self.restore('noon.topod', 'last')
        zxids.append(self.put('+9h', 'last'))
        self.assertEqual(zxids, sorted(set(zxids)))
        self.assertLess(zxids[-1], 2 ** 53)

    def test_undo_puts_a_subtree_back(self):
        zxid = self.put('+0', 'before')
        self.put('+1h', 'after')
        self.tool('undo', '/key', '--at', hex(zxid), '--yes')
        self.assertEqual(run_tool('--servers', self.server.address, 'get', '/key').out, 'before\n')
