"""Which stages of tools/check --full have passed, and for what code.

A clone believes only its own record, in its build folder. `share` exchanges that with one that is
committed, so that a run of many hours can go on in another clone, on another machine.
"""

import hashlib
import json
import pathlib

from check_changes import ROOT, git

OWN = ROOT / 'build/check/passed.json'
SHARED = '.ci/passed.json'

# How many tests have passed, have failed and were skipped, by "STAGE VERSION".
Record = dict[str, list[int]]


def versions_of(unread: dict[str, list[str]]) -> dict[str, str]:
    """By stage, a name for what it tests of the committed files; none if there is more."""
    def name_of(paths: list[str]) -> str:
        files = git('ls-files', '--stage', '--',
                    *(f':!{path}' for path in ['*.md', SHARED, *paths]))
        return hashlib.sha1('\n'.join(files).encode()).hexdigest()
    if not git('ls-files') or git('status', '-s', '--', f':!{SHARED}'):
        return {}
    return {name: name_of(paths) for name, paths in unread.items()}


def load(path: pathlib.Path) -> Record:
    """One that is missing or damaged is empty: its stages run again."""
    try:
        return dict(json.loads(path.read_text()))
    except FileNotFoundError:
        return {}
    except (OSError, TypeError, ValueError) as error:
        print(f'{path.relative_to(ROOT)} counts as empty: {error}', flush=True)
        return {}


def store(path: pathlib.Path, record: Record) -> None:
    """A line for each stage, so that a commit shows which it adds."""
    lines = [f' {json.dumps(key)}: {json.dumps(record[key])}' for key in sorted(record)]
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text('{\n' + ',\n'.join(lines) + '\n}\n')


def passed_for(versions: dict[str, str]) -> dict[str, list[int]]:
    """The counts of each stage that has passed for its version."""
    record = load(OWN)
    return {name: record[f'{name} {version}'] for name, version in versions.items()
            if f'{name} {version}' in record}


def save_passed(name: str, version: str, counts: list[int]) -> None:
    """Adds to what is there: another tools/check may run other stages at the same time."""
    store(OWN, {**load(OWN), f'{name} {version}': counts})


def share(versions: dict[str, str]) -> None:
    """Each record gets what the other has; the shared one keeps only what is of these versions."""
    store(OWN, {**load(ROOT / SHARED), **load(OWN)})
    store(ROOT / SHARED, {f'{name} {versions[name]}': counts
                          for name, counts in passed_for(versions).items()})
