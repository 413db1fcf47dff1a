"""The implementation of tools/check: chooses build directories and calls `meson test`.

The stages and their tiers are declared in tests/stages/stages.txt.
"""
import argparse
import collections
import dataclasses
import fnmatch
import json
import os
import pathlib
import re
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
STAMPS = ROOT / 'build/check/passed.json'
SHARED_STAMPS = ROOT / '.ci/passed.json'
EXPECTED_SKIPS = ROOT / 'tests/stages/expected_skips.txt'
# Most client suites wait more than they compute, so more of them run than there are cores.
EXTRA_PROCESSES = 3


@dataclasses.dataclass(frozen=True)
class Stage:
    tier: str
    build: str
    nightly_job: str
    setup: list[str]


def read_stages() -> dict[str, Stage]:
    lines = (ROOT / 'tests/stages/stages.txt').read_text().splitlines()
    rows = [line.split() for line in lines if line and not line.startswith('#')]
    return {name: Stage(tier, build, job, setup) for name, tier, build, job, *setup in rows}


def stages_of(*tiers: str) -> list[str]:
    """The larger tiers run whole suites, which contain the tests of the stage smoke."""
    return [name for name, stage in STAGES.items()
            if stage.tier in tiers and (name != 'smoke' or len(tiers) == 1)]


STAGES = read_stages()
TIERS = {'quick': stages_of('quick'), 'extended': stages_of('quick', 'extended'),
         'full': stages_of('quick', 'extended', 'full')}

# The lines by which TAP and GoogleTest report one test case.
OUTCOMES = {'passed': r'ok (?!.* # SKIP)|\[       OK \]',
            'failed': r'not ok |\[  FAILED  \].* \(\d+ ms\)$'}
FAILED_CASE = rf'^(?:{OUTCOMES["failed"]}).*(?:\n# .*)?'
SKIPS = (r'^ok \d+ (?P<name>.*) # SKIP(?P<reason>.*)',
         r'(?:: Skipped\n(?P<reason>(?:.*\n)*?))?\[  SKIPPED \] (?P<name>.*) \(\d+ ms\)$')


@dataclasses.dataclass(frozen=True)
class Run:
    """One call of `meson test`."""
    build: str
    suites: tuple[str, ...]
    is_full_size: bool = False


def plan(stages: list[str]) -> list[Run]:
    """Stages that share a build run together."""
    suites = collections.defaultdict(list)
    for stage in stages:
        suites[STAGES[stage].build].append('unit' if stage == 'tsan' else stage)
    return [Run(build, tuple(names)) for build, names in suites.items()]


def plan_full(stage: str) -> Run:
    """Sanitized builds are too slow for the full size. Instead, asan runs all unit tests."""
    run, = plan([stage])
    if stage == 'asan':
        return Run('asan', ('unit',))
    return dataclasses.replace(run, is_full_size=run.build in ('release', 'fuzz'))


def find_skips(output: str) -> list[str]:
    return [f'{skip["name"]}: {" ".join((skip["reason"] or "").split())}'
            for pattern in SKIPS for skip in re.finditer(pattern, output, re.MULTILINE)]


def is_expected(skip: str) -> bool:
    return any(fnmatch.fnmatchcase(skip, line) for line in EXPECTED_SKIPS.read_text().splitlines())


def count_cases(name: str, result: str, output: str) -> collections.Counter[str]:
    """Counts the cases of one Meson test, and prints the skipped ones.

    A program that reports no cases counts as one.
    """
    counts = collections.Counter({outcome: len(re.findall(f'^(?:{line})', output, re.MULTILINE))
                                  for outcome, line in OUTCOMES.items()})
    skips = find_skips(output)
    if result == 'SKIP' and not skips:
        skips = [f'{name}: {output.strip()}']
    for skip in skips:
        cause = 'by design' if is_expected(skip) else 'on this machine'
        print(f'skipped {cause}: {skip}', flush=True)
        counts[cause] += 1
    if result not in ('OK', 'SKIP'):
        counts['failed'] = max(counts['failed'], 1)
    elif not counts.total():
        counts['passed'] = 1
    return counts


def execute(run: Run) -> collections.Counter[str]:
    log = ROOT / 'build' / run.build / 'meson-logs' / 'check.json'
    log.unlink(missing_ok=True)
    setup = 'full' if run.is_full_size else 'ordinary'
    processes = (os.cpu_count() or 1) + (EXTRA_PROCESSES if run.build == 'release' else 0)
    status = subprocess.run(
        ['tools/build', run.build, '--test', f'--setup={setup}', '--logbase=check',
         '--print-errorlogs', f'--num-processes={processes}',
         *(f'--suite={suite}' for suite in run.suites),
         *([] if run.is_full_size else ['--no-suite=full_size'])],
        cwd=ROOT, stdin=subprocess.DEVNULL, check=False).returncode
    counts: collections.Counter[str] = collections.Counter()
    failures: list[str] = []
    # Meson appends the name of the setup to the name of the log.
    for path in log.parent.glob(f'check-{setup}.json'):
        for line in path.read_text().splitlines():
            test = json.loads(line)
            counts += count_cases(test['name'], test['result'], test['stdout'])
            if test['result'] not in ('OK', 'SKIP'):
                failures.append(f'{test["name"]}: {test["result"]}')
                failures += re.findall(FAILED_CASE, test['stdout'], re.MULTILINE)
        path.rename(log)
    # The details are far above, so the end of a long log repeats the names and the causes.
    for failure in failures:
        print(f'failed: {failure}', flush=True)
    if not counts['failed'] and (status or not counts.total()):
        counts['failed'] = 1
    return counts


def tree_hash() -> str:
    """The hash of the committed tree, or an empty string if there are uncommitted changes."""
    def git(*words: str) -> str:
        done = subprocess.run(['git', *words], cwd=ROOT, capture_output=True, text=True,
                              check=False)
        return done.stdout.strip() if done.returncode == 0 else ''
    return '' if git('status', '--short') else git('rev-parse', 'HEAD^{tree}')


def load_stamps(path: pathlib.Path) -> set[str]:
    """A stamp is "STAGE TREE". The stages of a missing or corrupt file run again."""
    try:
        return {str(stamp) for stamp in json.loads(path.read_text())}
    except FileNotFoundError:
        return set()
    except (OSError, TypeError, ValueError) as error:
        print(f'{path.relative_to(ROOT)} counts as empty: {error}', flush=True)
        return set()


def store_stamps(path: pathlib.Path, stamps: set[str]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(sorted(stamps), indent=1) + '\n')


def print_stages_left() -> bool:
    """Returns True if every stage of --full has passed for the committed tree."""
    tree, stamps = tree_hash(), load_stamps(STAMPS)
    left = [stage for stage in TIERS['full'] if f'{stage} {tree}' not in stamps]
    print('not complete: something is not committed' if not tree else
          f'not complete, left are: {" ".join(left)}' if left else 'complete')
    return bool(tree) and not left


def share_stamps() -> bool:
    if tree := tree_hash():
        stamps = load_stamps(STAMPS) | load_stamps(SHARED_STAMPS)
        store_stamps(STAMPS, stamps)
        store_stamps(SHARED_STAMPS, {stamp for stamp in stamps if stamp.endswith(f' {tree}')})
    print_stages_left()
    return bool(tree)


def execute_full(stages: list[str]) -> collections.Counter[str]:
    """Runs one stage at a time, so that an interrupted run can resume."""
    total: collections.Counter[str] = collections.Counter()
    tree = tree_hash()
    for stage in stages:
        if tree and f'{stage} {tree}' in load_stamps(STAMPS):
            print(f'{stage}: not run, because it has already passed for this tree', flush=True)
            continue
        counts = execute(plan_full(stage))
        if counts['on this machine']:
            print(f'{stage}: no stamp, because tests were skipped on this machine. Provide what '
                  'they need (usually root), and run the stage again.', flush=True)
        # If the tree has changed meanwhile, the stage may have tested either version.
        elif tree and not counts['failed'] and tree_hash() == tree and stage in TIERS['full']:
            store_stamps(STAMPS, load_stamps(STAMPS) | {f'{stage} {tree}'})
        total += counts
    print_stages_left()
    return total


def print_stages() -> None:
    remarks = {'quick': '', 'extended': ' (with --extended and --full)',
               'full': ' (only with --full)', 'by_name': ' (only by name)'}
    for name, stage in STAGES.items():
        print(name + remarks[stage.tier])


def print_nightly_jobs() -> None:
    jobs = collections.defaultdict(list)
    for name in TIERS['full']:
        jobs[STAGES[name].nightly_job].append(name)
    print(json.dumps([' '.join(names) for names in jobs.values()]))


def main() -> int:
    parser = argparse.ArgumentParser(prog='tools/check')
    tier = parser.add_mutually_exclusive_group()
    tier.add_argument('--extended', action='store_true', help='run every client suite once')
    tier.add_argument('--full', action='store_true', help='run everything at full size')
    parser.add_argument('--list', action='store_true', help='list the stages')
    parser.add_argument('--nightly-jobs', action='store_true',
                        help='print the matrix of the nightly workflow')
    parser.add_argument('--left', action='store_true',
                        help='list the stages of --full that have not passed for this tree')
    parser.add_argument('--share', action='store_true',
                        help='exchange the stamps of passed stages with .ci/passed.json')
    parser.add_argument('stages', nargs='*', metavar='STAGE',
                        help='run only these stages; "quick" stands for the default ones')
    options = parser.parse_args()
    if unknown := set(options.stages) - {*STAGES, *TIERS}:
        parser.error(f'unknown stages: {", ".join(sorted(unknown))}. See tools/check --list.')
    if options.list:
        print_stages()
        return 0
    if options.nightly_jobs:
        print_nightly_jobs()
        return 0
    if options.left or options.share:
        return 0 if (share_stamps() if options.share else print_stages_left()) else 1

    began = time.monotonic()
    names = options.stages or ['full' if options.full else
                               'extended' if options.extended else 'quick']
    stages = [stage for name in names for stage in TIERS.get(name, [name])]
    needs = sorted({need for stage in stages for need in STAGES[stage].setup})
    if needs and subprocess.run(['tools/setup', 'tests', *needs], cwd=ROOT, check=False).returncode:
        return 1
    total = (execute_full(stages) if options.full else
             sum(map(execute, plan(stages)), collections.Counter()))
    print(f'{total["by design"]} skipped by design, {total["on this machine"]} on this machine; '
          f'{(time.monotonic() - began) / 60:.1f} minutes')
    print(f'{total["passed"]} passed, {total["failed"]} failed')
    return 1 if total['failed'] else 0


if __name__ == '__main__':
    sys.exit(main())
