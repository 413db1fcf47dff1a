#!/usr/bin/env python3
"""Runs the previous release's own end-to-end tests, from the Git history, against today's binaries.

The other arguments are those of that release's run.py, such as `joining -k client`. The output is
TAP. A test may fail only if accepted_failures.txt lists it, and a listed test must fail.
"""

import argparse
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import xml.etree.ElementTree as xml

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))

from harness import earlier  # noqa: E402 (the path must be set first)
from harness.server import JNI_PATH, topod_binary  # noqa: E402

ACCEPTED = HERE / 'accepted_failures.txt'


def parse_accepted(text: str) -> dict[tuple[str, str], str]:
    """Returns the reason for each release and test."""
    accepted = {}
    for entry in re.sub(r'\n +', ' ', text).splitlines():
        if not entry or entry.startswith('#'):
            continue
        parsed = re.fullmatch(r'(\S+) (\S+) ((?:corrected|prose): \S.*)', entry)
        if not parsed:
            raise ValueError(f'{ACCEPTED.name}: "corrected:" or "prose:" is missing in: {entry}')
        accepted[parsed[1], parsed[2]] = parsed[3]
    return accepted


def verdicts(results: xml.Element, accepted: dict[str, str]) -> list[str]:
    """Returns a line of TAP for each test case of a JUnit report."""
    lines = []
    for number, case in enumerate(results, 1):
        name = f'{case.get("classname")}.{case.get("name")}'.replace('#', '')
        # The parameters of a subtest follow the name.
        reason = accepted.get(name.split()[0])
        if (skip := case.find('skipped')) is not None:
            line = f'ok {number} {name} # SKIP {skip.get("message")}'
        elif len(case) > 0:
            line = f'ok {number} {name} # SKIP accepted failure, {reason}' if reason else (
                f'not ok {number} {name}')
        elif reason:
            line = f'not ok {number} {name} passes: remove it from {ACCEPTED.name}'
        else:
            line = f'ok {number} {name}'
        lines.append(' '.join(line.split()))
    return lines or ['not ok 1 the release has no such tests']


def run_tests(commit: str, arguments: list[str]) -> xml.Element:
    with tempfile.TemporaryDirectory(prefix='release-') as folder:
        source = pathlib.Path(folder)
        source.chmod(0o755)  # Some tests run as another user.
        earlier.export(commit, source)
        (source / 'build').mkdir()
        (source / 'build/release').symlink_to(topod_binary().parents[1])
        libraries = ':'.join(filter(None, [os.environ.get('LD_LIBRARY_PATH'), JNI_PATH]))
        environment = os.environ | {'TOPOD': str(topod_binary()), 'LD_LIBRARY_PATH': libraries}
        subprocess.run(['tests/clients/run.py', *arguments, '--junit', source / 'results.xml'],
                       cwd=source, env=environment, stdout=sys.stderr, check=False)
        return xml.parse(source / 'results.xml').getroot()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--release', choices=earlier.RELEASES, default=list(earlier.RELEASES)[-1])
    options, arguments = parser.parse_known_args()
    accepted = {test: reason
                for (release, test), reason in parse_accepted(ACCEPTED.read_text()).items()
                if release == options.release}
    try:
        lines = verdicts(run_tests(earlier.RELEASES[options.release], arguments), accepted)
    except earlier.NoHistory as error:
        lines = [f'ok 1 release {options.release} # SKIP {error}']
    print(f'1..{len(lines)}', *lines, sep='\n')
    return int(any(line.startswith('not ok') for line in lines))


if __name__ == '__main__':
    sys.exit(main())
