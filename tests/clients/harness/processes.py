"""Stops processes that are not children of the test."""

import ctypes
import os
import select

# Some builds of Python lack os.pidfd_open. The system call has this number on all architectures.
PIDFD_OPEN = 434


def signal_and_await_exit(pid, number, deadline_s):
    """Returns False if the process still runs after the deadline."""
    process = ctypes.CDLL(None, use_errno=True).syscall(PIDFD_OPEN, pid, 0)
    try:
        if process < 0:
            raise OSError(ctypes.get_errno(), f'cannot open process {pid}')
        os.kill(pid, number)
        return bool(select.select([process], [], [], deadline_s)[0])
    except ProcessLookupError:
        return True
    finally:
        if process >= 0:
            os.close(process)
