#!/usr/bin/env python3
"""Runs client-side suites: `run.py wire`, `run.py wire.test_stat differential --junit out.xml`.

A suite is a package here (every test_*.py in it) or a dotted name of a module, class or test.
The environment: TOPOD names the server to test; SERVER=apache tests Apache ZooKeeper instead;
VIA=leader, follower, observer or all tests an ensemble through such a member, VIA=tls a server
through its port for TLS, VIA=proxy one through `topoctl proxy`; KEEP=1 keeps the servers' folders.
"""

import argparse
import contextlib
import os
import pathlib
import signal
import sys
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parents[1] / 'tools/lib')]

from external_programs import enter_python_environment  # noqa: E402 (the path must be set first)
from harness import report  # noqa: E402
from harness.burden import Burden  # noqa: E402


def load(names, pattern):
    loader = unittest.TestLoader()
    if pattern:
        loader.testNamePatterns = [f'*{pattern}*']
    suite = unittest.TestSuite()
    for name in names:
        if (HERE / name).is_dir():
            suite.addTests(loader.discover(str(HERE / name), top_level_dir=str(HERE)))
        else:
            suite.addTests(loader.loadTestsFromName(name))
    return suite


def cases_of(suite):
    for test in suite:
        yield from cases_of(test) if isinstance(test, unittest.TestSuite) else [test]


def select(suite, without, shard):
    """A class stays in one shard, because its tests may share servers."""
    cases = [case for case in cases_of(suite)
             if not f'{case.id()}.'.startswith(tuple(f'{name}.' for name in without))]
    number, shards = map(int, shard.split('/'))
    classes = list(dict.fromkeys(map(type, cases)))[number - 1::shards]
    return unittest.TestSuite(case for case in cases if type(case) in classes)


def take_stdout():
    """Returns stdout, and sends everything that tests and their programs print to stderr."""
    taken = os.fdopen(os.dup(1), 'w')
    os.dup2(2, 1)
    return taken


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('suites', nargs='+', metavar='SUITE')
    parser.add_argument('--junit', metavar='FILE', help='write the results as JUnit XML')
    parser.add_argument('--tap', action='store_true', help='write the results to stdout as TAP')
    parser.add_argument('--shard', metavar='K/N', default='1/1', help='run only part K of N')
    parser.add_argument('--without', metavar='NAME', action='append', default=[],
                        help='leave out this module, class or test')
    parser.add_argument('-k', dest='pattern', help='only tests whose name contains this')
    parser.add_argument('-v', '--verbose', action='store_true', help='name each test')
    parser.add_argument('-f', '--fail-fast', action='store_true', help='stop at the first failure')
    parser.add_argument('--burdened', action='store_true',
                        help='now and then servers stand still and all cores are busy')
    arguments = parser.parse_args()
    # The tests expect the same advice from topoctl when they run in a pod.
    os.environ.pop('KUBERNETES_SERVICE_HOST', None)
    # A shell's background job ignores it, and so would all programs under test.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # As under nohup, which is meant for us alone: what is handled here is not ignored by them.
    if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)
    tap = take_stdout() if arguments.tap else None
    suite = select(load(arguments.suites, arguments.pattern), arguments.without, arguments.shard)
    with Burden() if arguments.burdened else contextlib.nullcontext():
        passed = report.run(suite, ' '.join(arguments.suites), arguments.junit,
                            2 if arguments.verbose else 1, arguments.fail_fast, tap)
    return 0 if passed else 1


if __name__ == '__main__':
    enter_python_environment()
    sys.exit(main())
