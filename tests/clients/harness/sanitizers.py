"""What sanitizers find in any program that a suite starts.

No test would notice it: undefined behaviour does not end a program, a leak is told as it ends, and
an ensemble serves on without the member that a race has ended.
"""

import contextlib
import os
import pathlib
import tempfile
from unittest import mock


@contextlib.contextmanager
def findings():
    """Gives a function that lists the reports of all programs that were started meanwhile."""
    with tempfile.TemporaryDirectory(prefix='sanitizers-', ignore_cleanup_errors=True) as folder:
        def reports():
            texts = (path.read_text(errors='replace') for path in pathlib.Path(folder).iterdir())
            return sorted(text for text in texts if 'Sanitizer:' in text)

        # Beside GCC's address sanitizer, only the summary of undefined behaviour gets into a file.
        ours = f'log_path={folder}/report:print_summary=1'
        names = ('ASAN_OPTIONS', 'UBSAN_OPTIONS', 'TSAN_OPTIONS')
        with mock.patch.dict(os.environ, {name: f'{os.environ.get(name, "")}:{ours}'.lstrip(':')
                                          for name in names}):
            yield reports
