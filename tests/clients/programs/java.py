"""Runs Java programs on the jars that `tools/setup` has fetched."""

import atexit
import functools
import shutil
import subprocess
import tempfile

from harness.server import Server
from topoctl.tool import DEADLINE

from .driver import DRIVERS, Driver, installed

# These options make a short-lived JVM start faster on few cores.
JAVA = ('java', '-Xmx384m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1')


def jars(home):
    return f'{installed(home)}/lib/*'


@functools.cache
def compiled(name, home):
    """Returns the class path of a driver."""
    classes = tempfile.mkdtemp(prefix='driver-')
    atexit.register(shutil.rmtree, classes)
    subprocess.run(['javac', '-J-XX:TieredStopAtLevel=1', '-Xlint:all,-path,-classfile', '-Werror',
                    '-proc:none', '-d', classes, '-cp', jars(home), DRIVERS / 'Driver.java',
                    DRIVERS / f'{name}.java'], check=True, timeout=DEADLINE)
    return f'{classes}:{jars(home)}'


def java_driver(case, name, home, *arguments, flags=()):
    return Driver(case, [*JAVA, *flags, '-cp', compiled(name, home), name, *arguments])


class JavaServer(Server):
    """It counts as started once its log contains `started`."""

    started = None

    def java(self, home, flags, *words):
        """The result for `_prepare`."""
        return [*JAVA, f'-Djava.io.tmpdir={self.folder}', *flags, '-cp', jars(home), *words], None

    def _serves(self):
        return self.started in self.log_text()
