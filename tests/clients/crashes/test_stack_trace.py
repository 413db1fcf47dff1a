"""The binaries are hardened, and the log of a crash leads to functions and lines."""

import ctypes
import re
import signal
import subprocess
import unittest

from harness.awaiting import await_that
from harness.server import Topod, topod_binary


def output_of(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True, timeout=120).stdout


def crash(binary):
    """Returns the offsets within the binary that the stack trace of a crash names."""
    with Topod(binary=binary) as server:
        # kill() would pick another thread while the main one blocks signals to start a thread.
        ctypes.CDLL(None).tgkill(server.pid, server.pid, signal.SIGABRT)
        await_that(lambda: not server.is_alive(), 'the server ends')
        return re.findall(r'topod\(\+(0x[0-9a-f]+)\)', server.log_text())


class StackTrace(unittest.TestCase):

    def test_a_crash_can_be_symbolized(self):
        frames = output_of('addr2line', '-Cfpie', topod_binary(), *crash(topod_binary()))
        self.assertRegex(frames, r'main at \S*server/main\.cc:\d+')

    def test_the_binaries_are_hardened(self):
        for binary in topod_binary(), topod_binary().parents[1] / 'tools/ctl/topoctl':
            text = output_of('readelf', '--wide', '--dynamic', '--dyn-syms', '--segments', binary)
            for mark in 'BIND_NOW', ' PIE', 'GNU_RELRO', '__stack_chk_fail':
                self.assertIn(mark, text, binary)
            # A sanitizer takes the place of libc's checks.
            self.assertRegex(text, r'printf_chk|__[at]san_init', binary)
