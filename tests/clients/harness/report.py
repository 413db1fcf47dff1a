"""Runs unittest suites and writes what happened as JUnit XML, the format that CI systems read.

A failure shows the sessions, ephemeral nodes and watches that the servers had at that moment, and
what they had said last.
"""

import contextlib
import functools
import re
import time
import unittest
import xml.etree.ElementTree as xml

from . import sanitizers
from .server import running_servers
from .tls_errors import clear_tls_errors
from .wire import four_letter

ANSWER_DEADLINE = 5
MAX_ANSWER = 2000
LOG_LINES = 30
MAX_SUMMARY = 600


def _answer(server, word):
    """The start of what the server says, or why it says nothing."""
    try:
        text = four_letter(server, word, deadline_s=ANSWER_DEADLINE).strip()
    except (OSError, ValueError) as error:
        return f'no answer: {error}'
    return text if len(text) <= MAX_ANSWER else f'{text[:MAX_ANSWER]} [...]'


def _add_servers_state(error):
    """To the exception: its traceback ends with it."""
    for server in running_servers():
        for word in ('dump', 'wchp'):
            if answer := _answer(server, word):
                error.add_note(f'\n{server.name} at {server.address}, {word}:\n{answer}')
        with contextlib.suppress(OSError):
            last = '\n'.join(server.log_text().splitlines()[-LOG_LINES:])
            error.add_note(f'\n{server.name} at {server.address}, the end of its log:\n{last}')


class RecordingResult(unittest.TextTestResult):
    """A TextTestResult that also remembers each test's outcome and time in seconds."""

    def __init__(self, findings, *arguments, **named):
        super().__init__(*arguments, **named)
        self._findings = findings
        self.records = []
        self._started = 0.0
        self._subtest_failures = []

    def startTest(self, test):
        self._started = time.monotonic()
        self._subtest_failures = []
        clear_tls_errors()
        super().startTest(test)

    def stopTestRun(self):
        for finding in self._findings():
            test = unittest.FunctionTestCase(sanitizers.findings)
            self.failures.append((test, finding))
            self._record(test, 'failure', finding)
        super().stopTestRun()

    def _record(self, test, outcome, text=''):
        self.records.append((test.id(), outcome, text, time.monotonic() - self._started))

    def addSuccess(self, test):
        super().addSuccess(test)
        if not self._subtest_failures:
            self._record(test, 'passed')

    def addFailure(self, test, err):
        _add_servers_state(err[1])
        super().addFailure(test, err)
        self._record(test, 'failure', self._exc_info_to_string(err, test))

    def addError(self, test, err):
        _add_servers_state(err[1])
        super().addError(test, err)
        self._record(test, 'error', self._exc_info_to_string(err, test))

    def addSkip(self, test, reason):
        super().addSkip(test, reason)
        self._record(test, 'skipped', reason)

    def addSubTest(self, test, subtest, err):
        if err is not None:
            _add_servers_state(err[1])
        super().addSubTest(test, subtest, err)
        if err is not None:
            self._subtest_failures.append(subtest)
            self._record(subtest, 'failure', self._exc_info_to_string(err, test))

    def addUnexpectedSuccess(self, test):
        super().addUnexpectedSuccess(test)
        self._record(test, 'failure', 'unexpected success')

    def addExpectedFailure(self, test, err):
        super().addExpectedFailure(test, err)
        self._record(test, 'skipped', 'expected failure')

    def count(self, *outcomes):
        return sum(1 for record in self.records if record[1] in outcomes)


def _printable(text):
    """XML cannot carry control characters; show them escaped."""
    return ''.join(c if c in '\n\t' or c.isprintable() else repr(c)[1:-1] for c in text)


def write_junit(result, name, path):
    """One <testsuite> with a <testcase> per test, and the counts a script may want to add up."""
    suite = xml.Element('testsuite', name=name, tests=str(len(result.records)),
                        failures=str(result.count('failure')), errors=str(result.count('error')),
                        skipped=str(result.count('skipped')),
                        time=f'{sum(record[3] for record in result.records):.3f}')
    for test_id, outcome, text, seconds in result.records:
        class_name, _, test_name = test_id.rpartition('.')
        case = xml.SubElement(suite, 'testcase', classname=class_name, name=_printable(test_name),
                              time=f'{seconds:.3f}')
        if outcome == 'skipped':
            xml.SubElement(case, 'skipped', message=_printable(text))
        elif outcome != 'passed':
            xml.SubElement(case, outcome).text = _printable(text)
    xml.indent(suite)
    xml.ElementTree(suite).write(path, encoding='utf-8', xml_declaration=True)


def _summary(traceback):
    """Returns the lines of the tests in a traceback, and its exception, as one line."""
    places = re.findall(r'^  File ".*/tests/(.*)", line (\d+)', traceback, re.MULTILINE)
    exception = re.search(r'^[\w.]+(Error|Exception|Expired|Loss)\b.*', traceback, re.MULTILINE)
    return ' '.join([*map(':'.join, places[-3:]), exception[0] if exception else traceback])


def write_tap(result, stream):
    """The Test Anything Protocol, which Meson reads. Details of failures are on stderr."""
    print(f'1..{len(result.records)}', file=stream)
    for number, (test_id, outcome, text, _) in enumerate(result.records, 1):
        name, reason = (' '.join(_printable(words).replace('#', '').split())
                        for words in (test_id, text))
        print('ok' if outcome in ('passed', 'skipped') else 'not ok', number, name,
              *(['# SKIP', reason] if outcome == 'skipped' else []), file=stream, flush=True)
        if outcome in ('failure', 'error'):
            print('#', _printable(_summary(text))[:MAX_SUMMARY], file=stream, flush=True)


def run(suite, name, junit=None, verbosity=1, fail_fast=False, tap=None):
    """Runs the suite; returns True when nothing failed. Finding no test is a failure."""
    with sanitizers.findings() as findings:
        result = unittest.TextTestRunner(
            verbosity=verbosity, resultclass=functools.partial(RecordingResult, findings),
            failfast=fail_fast).run(suite)
    if junit:
        write_junit(result, name, junit)
    if tap:
        write_tap(result, tap)
    passed, skipped = result.count('passed'), result.count('skipped')
    failed = result.count('failure', 'error')
    print(f'{name}: {passed} passed, {failed} failed, {skipped} skipped')
    return result.wasSuccessful() and passed + skipped > 0
