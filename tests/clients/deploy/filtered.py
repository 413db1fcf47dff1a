#!/usr/bin/env python3
"""Runs a command under the system call filter of a unit: filtered.py UNIT_FILE COMMAND..."""

import ctypes
import errno
import os
import pathlib
import re
import signal
import subprocess
import sys

SCMP_ACT_ERRNO, SCMP_ACT_ALLOW = 0x0005_0000, 0x7fff_0000


def allowed_calls(unit):
    listing = subprocess.run(['systemd-analyze', 'syscall-filter'], check=True,
                             capture_output=True, text=True).stdout
    groups = {name: re.sub('#.*', '', members).split()
              for name, members in re.findall(r'^(@\S+)\n((?: .*\n)+)', listing, re.MULTILINE)}

    def expand(names):
        for name in names:
            yield from expand(groups[name]) if name[0] == '@' else [name]

    verdicts = dict.fromkeys(expand(['@default']), True)
    for value in re.findall('^SystemCallFilter=(.*)', unit, re.MULTILINE):
        verdicts |= dict.fromkeys(expand(value.lstrip('~').split()), value[0] != '~')
    return [call for call, is_allowed in verdicts.items() if is_allowed]


def main(path, *command):
    unit = pathlib.Path(path).read_text()
    (refusal,) = re.findall('^SystemCallErrorNumber=(.*)', unit, re.MULTILINE)
    library = ctypes.CDLL('libseccomp.so.2')
    library.seccomp_init.restype = ctypes.POINTER(ctypes.c_char)
    context = library.seccomp_init(SCMP_ACT_ERRNO | getattr(errno, refusal))
    for call in allowed_calls(unit):
        # The library rejects the calls that it does not know, and systemd ignores that too.
        library.seccomp_rule_add_array(
            context, SCMP_ACT_ALLOW, library.seccomp_syscall_resolve_name(call.encode()), 0, None)
    if error := library.seccomp_load(context):
        sys.exit(f'the filter of {path} cannot be loaded: {os.strerror(-error)}')
    signal.signal(signal.SIGXFSZ, signal.SIG_DFL)  # Python ignores it.
    os.execvp(command[0], command)


if __name__ == '__main__':
    main(*sys.argv[1:])
