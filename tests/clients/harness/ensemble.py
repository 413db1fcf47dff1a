"""An ensemble of topods on loopback: `Ensemble` starts, ends, pauses and asks its members.

A member is a Topod with a number; it is started and ended as one. Ports are picked once, for a
member must be found again by the others. Times are in seconds.
"""

import os
import signal

from .awaiting import await_that
from .server import LOOPBACK, ServerError, Topod, free_ports
from .wire import four_letter

# Patient: the links of a member that gets no processor for a while stay open, and clients are held
# for as long as an election may take. A leader that is silent for 400 ms is replaced all the same.
ENSEMBLE_CONFIG = {'tickTime': 500, 'initLimit': 240, 'syncLimit': 60, 'failoverHoldMs': 30_000,
                   'maxSessionTimeout': 60_000, 'maxClientCnxns': 0, '4lw.commands.whitelist': '*'}
# For the few tests of members that hang or are cut off: a silent link is closed after 2 s.
HASTY_CONFIG = {'initLimit': 20, 'syncLimit': 4, 'failoverHoldMs': 2_000}
# Who has lost the quorum serves reads at once, instead of holding its clients.
READ_ONLY_CONFIG = {'readonlymode.enabled': 'true', 'failoverHoldMs': 0}


class MemberOfEnsemble:
    """What a server of an ensemble can do besides; comes before a Server among the base classes."""

    def __init__(self, number, config, observes=False, **arguments):
        super().__init__(config=config, **arguments)
        self.number = number
        self.observes = observes
        self.is_paused = False
        self.set_number(number)

    def set_number(self, number):
        (self.data_dir / 'myid').write_text(f'{number}\n')

    def _serves(self):
        return self.mode() is not None

    def status(self):
        """What srvr says, by name: Mode, Zxid, "Last change" and so on. Empty when it is silent."""
        try:
            text = four_letter(self, 'srvr')
        except (OSError, TimeoutError):
            return {}
        return dict(line.split(': ', 1) for line in text.splitlines() if ': ' in line)

    def mode(self):
        """leader, follower, observer; None while it does not serve, or serves reads only."""
        if not self.is_alive() or self.is_paused:
            return None
        mode = self.status().get('Mode')
        return None if mode == 'read-only' else mode

    def zxid(self):
        return int(self.status()['Zxid'], 16)

    def figures(self):
        """What mntr says, by name without zk_."""
        lines = four_letter(self, 'mntr').splitlines()
        return dict(line.removeprefix('zk_').split('\t', 1) for line in lines if '\t' in line)

    def pause(self):
        (self.folder / 'paused').touch()  # so that nobody else lets it go on
        self.process.send_signal(signal.SIGSTOP)
        self.is_paused = True

    def resume(self):
        (self.folder / 'paused').unlink(missing_ok=True)
        self.process.send_signal(signal.SIGCONT)
        self.is_paused = False

    def _end(self, signal_number):
        if self.is_paused and self.process:
            self.resume()
        return super()._end(signal_number)


class Member(MemberOfEnsemble, Topod):
    """One topod of an ensemble."""


class Ensemble:
    """`voters` members, numbered from `first` on, then observers. As a context manager it starts
    all and ends all.

    `make_member` is their class; it gets what other named arguments there are.
    """

    await_that = staticmethod(await_that)

    def __init__(self, voters=3, observers=0, config=None, make_member=Member, first=1,
                 **arguments):
        self.config = ENSEMBLE_CONFIG | (config or {})
        self.first = first
        self.members = self._make_members(voters, observers, make_member, **arguments)

    def _make_members(self, voters, observers, make_member, **arguments):
        count = voters + observers
        ports = free_ports(3 * count)
        client_ports, peers, elections = ports[:count], ports[count:2 * count], ports[-count:]
        for i in range(count):
            role = 'participant' if i < voters else 'observer'
            self.config[f'server.{self.first + i}'] = (
                f'{LOOPBACK}:{peers[i]}:{elections[i]}:{role};{LOOPBACK}:{client_ports[i]}')
        members = []
        for i in range(count):
            members.append(make_member(self.first + i, dict(self.config), i >= voters, **arguments))
            members[i].port = client_ports[i]
        return members

    def __enter__(self):
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *_):
        self.close()

    def start(self):
        """Starts those that do not run; returns when all of them serve."""
        started = [member for member in self.members if not member.is_alive()]
        for member in started:
            member.launch()
        for member in started:
            member.await_start()
        return self

    def close(self):
        for member in self.members:
            member.close()

    @property
    def hosts(self):
        """A connect string with all members."""
        return ','.join(member.address for member in self.members)

    def __getitem__(self, number):
        return self.members[number - self.first]

    @property
    def alive(self):
        return [member for member in self.members if member.is_alive() and not member.is_paused]

    def leader(self):
        """The member that leads; waits for one."""
        return await_that(
            lambda: next((member for member in self.alive if member.mode() == 'leader'), None),
            lambda: 'somebody leads; ' + '; '.join(
                f'{member.number}: {member.status() or "silent"}' for member in self.alive))

    def others(self, member):
        """Those that run besides this one."""
        return [other for other in self.alive if other is not member]

    def await_all_serve(self):
        """Until everybody who runs serves clients."""
        self.await_that(lambda: all(member.mode() for member in self.alive), 'all serve')

    def await_links(self):
        """Until everybody who runs is linked with all others.

        To serve they need only links with their leader; the rest may come a moment later.
        """
        others = str(len(self.alive) - 1)
        self.await_that(lambda: all(member.figures().get('linked_peers') == others
                                    for member in self.alive), 'everybody is linked')


class EnsembleAsServer:
    """An ensemble in the place of one server, for tests that know of one: they talk to a member.

    `via` says to which: leader, follower, observer; or all: each time that `choose_next` is called
    to another. (Clients of one test talk to one member, for a member may be a little behind another
    that has answered.) Ending and starting does so to all members. The member is chosen at the
    first start and keeps its address, so it may have another role after a restart.
    """

    name = 'ensemble'
    is_apache = False
    host = LOOPBACK

    def __init__(self, via, config=None):
        # Sessions may last for as many ticks as those of a single server.
        self.ensemble = Ensemble(3, 1 if via in ('observer', 'all') else 0,
                                 {'maxSessionTimeout': -1} | (config or {}))
        self.via = via
        self._member = None
        self.data_dir = self.ensemble[1].data_dir

    def __enter__(self):
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *_):
        self.close()

    @property
    def member(self):
        return self._member or self.ensemble[1]

    @property
    def port(self):
        return self.member.port

    @property
    def address(self):
        return self.member.address

    @property
    def own_port(self):
        return self.member.own_port

    def seen_port(self, port):
        return self.member.seen_port(port)

    @property
    def pid(self):
        return self.member.pid

    @property
    def process(self):
        return self.member.process

    def choose_next(self):
        """With `all`: what comes now talks to the next member."""
        if self.via == 'all':
            self._member = self.ensemble[self.member.number % len(self.ensemble.members) + 1]

    def is_alive(self):
        return all(member.is_alive() for member in self.ensemble.members)

    def log_text(self):
        return self.member.log_text()

    def start(self):
        self.ensemble.start()
        # A new ensemble writes down who its members are, which some watchers would hear of.
        self.ensemble.await_that(
            lambda: not any(four_letter(member, 'conf').rstrip().endswith('version=0')
                            for member in self.ensemble.members), 'the members are agreed on')
        if self._member is None and self.via != 'all':
            self._member = next(member for member in self.ensemble.members
                                if member.mode() == self.via)
        return self

    def stop(self):
        return max(member.stop() or 0 for member in self.ensemble.members)

    def kill(self):
        for member in self.ensemble.members:
            member.kill()

    def restart(self, graceful=True):
        self.stop() if graceful else self.kill()
        return self.start()

    def close(self):
        self.ensemble.close()


def chosen_way():
    """How tests of one server are to reach an ensemble: the environment variable VIA. Empty: they
    are to reach a single server.
    """
    way = os.environ.get('VIA', '')
    if way not in ('', 'leader', 'follower', 'observer', 'all', 'tls', 'proxy'):
        raise ServerError(f'VIA={way}: expected leader, follower, observer, all, tls or proxy')
    return '' if way in ('tls', 'proxy') else way
