#!/usr/bin/env python3
"""Writes answers into transcripts, where they differ from what stands there.

  write.py --renew FILE...              those of Apache ZooKeeper, never of topod: a fault of topod
                                        cannot get into a file
  write.py --renew-own FILE TITLE...    those of topod's core to these cases, which Apache answers
                                        otherwise: read each line that changes
"""

import argparse
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

from transcripts.language import parse  # noqa: E402 (the path must be set first)
from transcripts.place import Place  # noqa: E402


def renew(path, kind, wants):
    """Of the cases that `wants` names, writes what is answered otherwise there."""
    lines = path.read_text().splitlines()
    with Place(kind) as place:
        changes = [difference for case in parse(path) if wants(case)
                   for difference in place.differences(case)]
    for step, told in reversed(changes):
        lines[step.lines.start:step.lines.stop] = step.with_answer(told)
    path.write_text('\n'.join(lines) + '\n')
    print(f'{path}: {len(changes)} answers renewed')


def renew_own(path, titles):
    for title in titles:
        if not any(case.title == title and 'apache' in case.reasons for case in parse(path)):
            sys.exit(f'{path}: no case that Apache ZooKeeper cannot judge has this title: {title}')
    renew(path, 'core', lambda case: case.title in titles)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    ways = parser.add_mutually_exclusive_group(required=True)
    ways.add_argument('--renew', nargs='+', type=pathlib.Path, metavar='FILE')
    ways.add_argument('--renew-own', nargs='+', metavar=('FILE', 'TITLE'))
    arguments = parser.parse_args()
    for path in arguments.renew or ():
        renew(path, 'apache', lambda case: 'apache' not in case.reasons)
    if arguments.renew_own:
        path, *titles = arguments.renew_own
        renew_own(pathlib.Path(path), titles)


if __name__ == '__main__':
    main()
