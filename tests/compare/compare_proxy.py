"""`tools/compare proxy`: what clients of `topoctl proxy` see when a member is lost, and its cost.

The four holders of tests/clients/proxy write without a pause, over TLS, while another client
changes a znode that they watch every 10 ms. The failures need root, for network namespaces. A
missed target does not change the exit status.
"""

import contextlib
import pathlib
import random
import statistics
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any

import compare_servers
import compare_tls
from compare_goals import print_header, print_row, verdict
from harness import network
from harness.proxy import Proxy
from harness.server import Topod, free_port
from harness.wire import WireClient
from local_certificates import Authority
from proxy.holders import Scene

ROUNDS = 20
PAUSE_SECONDS, ROUND_TRIPS, MEMORY_MIB = 1.5, 2, 20
CHANGE_SECONDS = 0.01
# Those of an ensemble made by `topoctl init`; the test suites use more patient ones.
DEFAULTS = {'tickTime': 2000, 'initLimit': 10, 'syncLimit': 5, 'failoverHoldMs': 2000}
ONE_AT_A_TIME = ('--connections', 1, '--window', 1, '--warmup', 0.5, '--seconds', 2)


def measure_cost(setting: Any) -> None:
    with tempfile.TemporaryDirectory() as folder:
        authority, port = Authority(pathlib.Path(folder)), free_port()
        config = {'secureClientPort': port, 'ssl.keyStore.location': authority.issue('own').both,
                  'ssl.trustStore.location': authority.certificate}
        direct = ('--tls-ca', authority.certificate, '--tls-cert', authority.issue('client').both)
        with Topod(config=config, binary=setting.topod) as server, \
                Proxy(f'{server.host}:{port}', *direct) as proxy:
            runs = (('probe-loopback',), ('reads', '--servers', proxy.servers, *direct),
                    ('reads', '--servers', proxy.address))
            rounds = [[setting.bench(*run, *ONE_AT_A_TIME)['latency_us']['p50'] for run in runs]
                      for _ in range(5)]
            memory = compare_servers.resident_bytes(proxy.pid)['VmRSS'] / (1 << 20)
    bare, without, through = (statistics.median(column) for column in zip(*rounds))
    added = statistics.median((third - second) / first for first, second, third in rounds)
    print_header('cost', 'measured', 'target', '')
    print_row('p50 of a bare round trip; of a read over TLS; through the proxy',
              f'{bare:.0f}; {without:.0f}; {through:.0f} µs', '', '')
    print_row('added to a read, in bare round trips', f'{added:.1f}', f'{ROUND_TRIPS}',
              verdict(added <= ROUND_TRIPS))
    print_row('resident memory', f'{memory:.1f} MiB', f'{MEMORY_MIB} MiB',
              verdict(memory <= MEMORY_MIB))


@contextlib.contextmanager
def changing(scene: Scene, member: Any) -> Iterator[None]:
    """Changes the watched znode through this member, and measures the holders meanwhile."""
    stopping = threading.Event()

    def change() -> None:
        with WireClient(member) as client:
            while not stopping.wait(CHANGE_SECONDS):
                client.set_data('/watched', b'%d' % (scene.value + 1))
                scene.value += 1
            client.close_session()

    thread = threading.Thread(target=change)
    for holder in scene.holders:
        holder.reset()
    thread.start()
    try:
        yield
    finally:
        stopping.set()
        thread.join()


def lose(scene: Scene, kind: str, member: Any) -> list[tuple[float, float, int]]:
    """Each holder's longest call, longest watch gap and number of failed calls."""
    with changing(scene, scene.ensemble.others(member)[0]):
        # The failure falls anywhere between two of the proxy's health checks.
        time.sleep(random.uniform(0.1, 0.6))
        with scene.failure(kind, member):
            for _ in range(3):
                time.sleep(0.1)
                scene.await_progress()
    return [(one.longest_call, one.longest_gap, one.failed_calls) for one in scene.holders]


def measure_failures(rounds: int) -> None:
    with Scene() as scene:
        locks = scene.start(DEFAULTS).locks(scene.ensemble[1])
        losses, restarts, leaders = [], [], 0
        for number in range(rounds):
            member = scene.used_member()
            leaders += member is scene.ensemble.leader()
            losses.append(lose(scene, ('silent', 'frozen')[number % 2], member))
            # A restart also makes a member forget its evictions. From the second one in a minute
            # on, each doubles the time for which the members wait for a silent leader.
            order = random.sample(scene.ensemble.members, len(scene.ensemble.members))
            restarts += [lose(scene, 'stopped', one) for one in order]
        kept = scene.locks(scene.ensemble[1])
        print_header('client', 'event', 'longest call', 'longest watch gap', 'failed calls',
                     'session and lock', '')
        events = {f'{rounds} silent or frozen members ({leaders} leaders)': losses,
                  f'{rounds} rolling restarts': restarts}
        for index, holder in enumerate(scene.holders):
            own = [path for path in locks if path.startswith(f'/held/{holder.name}/')]
            is_kept = not holder.lost and len(own) == 1 and own[0] in kept
            for event, results in events.items():
                calls, gaps, failed = zip(*(result[index] for result in results))
                print_row(holder.name, event, f'{max(calls):.2f} s', f'{max(gaps):.2f} s',
                          f'{sum(failed)}', 'kept' if is_kept else f'lost: {holder.lost}',
                          verdict(is_kept and max(calls + gaps) <= PAUSE_SECONDS))


def run(setting: Any, arguments: Any) -> None:
    print(f'key exchange {compare_tls.key_exchange_group(setting)}\n')
    measure_cost(setting)
    print()
    if not network.available():
        raise compare_servers.BenchmarkError('the failures need root, for network namespaces')
    measure_failures(arguments.rounds or ROUNDS)
