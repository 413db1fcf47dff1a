#!/usr/bin/env python3
"""What pages of the manual promise: links that lead somewhere, and messages that somebody prints.

  tools/lib/manual_rules.py FOLDER    links of all pages below it; exits 1 if one leads nowhere
"""
import pathlib
import re
import sys
from collections.abc import Iterable, Iterator

LINK = re.compile(r'\]\(([^)\s]+)\)')
CODE = re.compile(r'^```.*?^```|`[^`\n]+`', re.MULTILINE | re.DOTALL)
HEADING = re.compile(r'^#+ (.+)$', re.MULTILINE)
# The page that explains what programs say, and what others than topod's say there.
MESSAGES = 'conf/docs/troubleshooting.md'
OF_OTHERS = {
    'zk: could not connect to a server', 'zk: connection closed', 'Host not found',
    'zk: session has been expired by the server', 'certificate has expired', 'waiting on etcd',
    'context deadline exceeded', 'Address already in use', 'Permission denied',
    'No space left on device'}


# What clients and topoctl say most often when something is wrong: it must be found there.
SOUGHT = OF_OTHERS | {
    'no server is available', 'closed without an answer', 'ConnectionLoss', 'SessionExpired',
    'cannot resolve'}


def anchors(page: str) -> set[str]:
    """The headings, as they are named in links."""
    found = HEADING.findall(re.sub(r'^```.*?^```', '', page, flags=re.MULTILINE | re.DOTALL))
    return {re.sub(r'[^\w\- ]', '', heading.lower()).replace(' ', '-') for heading in found}


def dead_links(root: pathlib.Path, pages: Iterable[str]) -> Iterator[str]:
    for name in sorted(pages):
        page = root / name
        for link in LINK.findall(CODE.sub('', page.read_text())):
            path, _, heading = link.partition('#')
            target = page.parent / path if path else page
            if re.match(r'https?:', link):
                continue
            if not target.exists():
                yield f'{name}: {link} is not there'
            elif heading and heading not in anchors(target.read_text()):
                yield f'{name}: {link}: there is no such heading'


def wrong_messages(page: str, sources: Iterable[str]) -> Iterator[str]:
    """Those that it lacks, and those in its tables that no program prints (any more)."""
    for message in sorted(SOUGHT):
        if message not in page:
            yield f'{MESSAGES}: {message!r} is not explained'
    # A message may be written in several pieces.
    said = re.sub(r'"\s*"', '', '\n'.join(sources)).replace('\\"', '"')
    for cell in re.findall(r'^\| (`.*?) \| ', page, re.MULTILINE):
        for message in re.findall(r'`([^`]+)`', cell):
            # What differs from time to time is left out there, or has a capital letter for it.
            for piece in re.split(r'…|\b[A-Z]\b|\d|\b\w+="?', message):
                piece = piece.strip(' :"')
                if piece not in said and piece not in OF_OTHERS:
                    yield f'{MESSAGES}: nobody says {piece!r}'


def main() -> int:
    root = pathlib.Path(sys.argv[1])
    found = list(dead_links(root, [str(page.relative_to(root)) for page in root.rglob('*.md')]))
    print(''.join(f'{line}\n' for line in found), end='')
    return 1 if found else 0


if __name__ == '__main__':
    sys.exit(main())
