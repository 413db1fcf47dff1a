"""What sanitizers find in any program that a suite starts.

No test would notice it: undefined behaviour does not end a program, a leak is told as it ends, and
an ensemble serves on without the member that a race has ended.
"""

import contextlib
import os
import pathlib
import tempfile
from unittest import mock

# OpenSSL reads the key identifier of a shared certificate once, and tells other threads so by an
# atomic flag. The library is not instrumented: the sanitizer sees the comparison, but not the flag.
NO_RACES = 'race:^ASN1_STRING_cmp$\n'


@contextlib.contextmanager
def findings():
    """Gives a function that lists the reports of all programs that were started meanwhile."""
    with tempfile.TemporaryDirectory(prefix='sanitizers-', ignore_cleanup_errors=True) as folder:
        def reports():
            paths = pathlib.Path(folder).glob('report.*')
            texts = (path.read_text(errors='replace') for path in paths)
            return sorted(text for text in texts if 'Sanitizer:' in text)

        # Beside GCC's address sanitizer, only the summary of undefined behaviour gets into a file.
        ours = f'log_path={folder}/report:print_summary=1'
        no_races = pathlib.Path(folder, 'suppressions')
        no_races.write_text(NO_RACES)
        options = {'ASAN_OPTIONS': ours, 'UBSAN_OPTIONS': ours,
                   'TSAN_OPTIONS': f'{ours}:suppressions={no_races}'}
        with mock.patch.dict(os.environ, {name: f'{os.environ.get(name, "")}:{value}'.lstrip(':')
                                          for name, value in options.items()}):
            yield reports
