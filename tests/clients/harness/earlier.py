"""The programs of an earlier commit, built from this repository's own history.

They lie in build/earlier/COMMIT, with their sources, and are built once.
"""

import functools
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from .server import REPOSITORY, topod_binary

# What is released: its data, its programs' names and its members must get on with all that follow.
RELEASES = {'0.1.1': 'e28a8b9', '0.1.2': '0ce911c', '0.1.3': '6e325094', '0.1.4': 'ad9cbd7a',
            '0.2.0': 'b6df6b15', '0.3.0': 'be3bf127'}
RELEASED = RELEASES['0.1.1']
VERSION = re.search(r"\bversion : '(.*?)'", (REPOSITORY / 'meson.build').read_text()).group(1)
TOPOD, TOPOCTL = 'server/topod', 'tools/ctl/topoctl'
FORMATS_PROGRAM = """
#include <cstdio>
#include "server/state/state.h"
#include "storage/data_dir.h"
#include "storage/tree_schema.h"
#if __has_include("storage/log_format.h")
#include "storage/log_format.h"
#else
#include "storage/wal/log_format.h"
#endif
#define PRINT(name) std::printf(#name " %d\\n", static_cast<int>(name))
int main() {
  using namespace topod::state;
  using namespace topod::storage;
  PRINT(kDirectoryFormatVersion), PRINT(kLogFormatVersion), PRINT(kTreeFormatVersion);
  PRINT(kFeatureLevel);
}"""


class NoHistory(Exception):
    """The commit is not in this clone."""


def _git(*arguments):
    return subprocess.run(['git', *arguments], cwd=REPOSITORY, capture_output=True, check=False)


def require(commit=RELEASED):
    """Raises NoHistory, with what helps, unless the commit can be read."""
    if _git('cat-file', '-e', f'{commit}^{{tree}}').returncode != 0:
        raise NoHistory(f'commit {commit} is not in this clone: git fetch --unshallow')


@functools.cache
def formats(source=REPOSITORY):
    """Returns the versions of the stored formats, as the compiler finds them in these sources."""
    generated = topod_binary().parents[1] if source == REPOSITORY else source / 'build/release'
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(['c++', '-std=c++23', f'-I{source}', f'-I{generated}', '-xc++', '-'],
                       input=FORMATS_PROGRAM, cwd=folder, text=True, check=True)
        lines = subprocess.check_output([f'{folder}/a.out'], text=True).splitlines()
    return {name: int(version) for name, version in map(str.split, lines)}


def export(commit, folder):
    """Writes the sources of the commit into an existing directory."""
    require(commit)
    archive = subprocess.check_output(['git', 'archive', commit], cwd=REPOSITORY)
    subprocess.run(['tar', '-x', '-C', folder], input=archive, check=True)


def build(commit=RELEASED):
    """(folder of the sources, folder of the programs) of the commit."""
    require(commit)
    source = REPOSITORY / 'build' / 'earlier' / commit
    if not source.exists():
        draft = source.with_suffix('.new')
        shutil.rmtree(draft, ignore_errors=True)
        draft.mkdir(parents=True)
        export(commit, draft)
        draft.rename(source)
    # Its objects are those of any other folder with the same sources.
    environment = {**os.environ, 'CCACHE_NOHASHDIR': '1'}
    if 'cpp_std=c++20' in (source / 'meson.build').read_text():
        # These commits were written for Debian's compiler.
        environment |= {'CC': 'ccache /usr/bin/gcc', 'CXX': 'ccache /usr/bin/g++'}
    done = subprocess.run(['tools/build', 'release', TOPOD, TOPOCTL], cwd=source, env=environment,
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f'{commit} cannot be built:\n{(done.stdout + done.stderr)[-4000:]}')
    return source, pathlib.Path(source, 'build', 'release')


def build_or_skip(commit=RELEASED):
    """As `build`, for tests: without history they are skipped, and say why."""
    try:
        return build(commit)
    except NoHistory as error:
        raise unittest.SkipTest(str(error)) from error
