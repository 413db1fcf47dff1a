#!/usr/bin/env python3
"""The names by which people, scripts and dashboards use the programs, as these tell them.

  names.py          prints all of today's
  names.py --add    adds those to names.txt that it does not have yet

A name in names.txt is used somewhere: it stays for good. Programs are taken from build/release, or
from beside the server that the environment variable TOPOD names.
"""

import argparse
import contextlib
import json
import pathlib
import re
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))

from etcd.serving import LeaseClient, etcdctl  # noqa: E402 (the path must be set first)
from harness import records  # noqa: E402
from harness.awaiting import await_that  # noqa: E402
from harness.codes import Flags  # noqa: E402
from harness.ensemble import Ensemble  # noqa: E402
from harness.proxy import Proxy  # noqa: E402
from harness.server import (LOOPBACK, REPOSITORY, Server, Topod, free_ports,  # noqa: E402
                            topod_binary)
from harness.wire import Closed, WireClient, four_letter  # noqa: E402
from joining.machines import Machine  # noqa: E402
from monitoring.members import get  # noqa: E402
from released import json_names  # noqa: E402
from topoctl.tool import run_tool  # noqa: E402

LIST = HERE / 'names.txt'
WORDS = ('conf cons crst dirs dump envi gtmk hash isro mntr ruok srst srvr stat stmk wchc wchp '
         'wchs lcks wche leas').split()
# Of those that are known by their beginning.
KEYS = ('admin.idleTimeout admin.rateLimiterIntervalInMS authProvider.sasl '
        'autopurge.purgeInterval autopurge.snapRetainCount commitProcessor.maxReadBatchSize '
        'commitProcessor.numWorkerThreads connection_throttle_tokens '
        'fastleader.maxNotificationInterval java.security.auth.login.config '
        'jvm.pause.monitor.enabled kerberos.removeHostFromPrincipal largeRequestMaxBytes '
        'leader.closeSocketAsync learner.asyncSending multiAddress.enabled '
        'netty.server.outstandingHandshake.limit nio.numSelectorThreads nio.numWorkerThreads '
        'observer.reconnectDelayMs quorum.auth.enableSasl request_throttle_max_requests '
        'snapshot.compression.method snapshot.trust.empty ssl.clientAuth '
        'ssl.keyStore.location watcherCleanThreshold X509AuthenticationProvider.superUser').split()
ROUTES = '/healthz /readyz /commands'.split()
OPTION = re.compile(r'^  (?:(-\w),)?(--[\w-]+)(?: \S*?\{([\w,]+)\})?', re.MULTILINE)
# Whatever the configuration is asked about, this key must be unknown.
NO_KEY = 'no.such.key'
NO_OPTION = '--no-such-option'


def said(program: pathlib.Path, *words: str) -> str:
    done = subprocess.run([program, *words], capture_output=True, text=True, timeout=60, check=True)
    return done.stdout


def options(name: str, text: str) -> set[str]:
    """Those of a --help, with the words that they take."""
    found = set()
    for short, long, values in OPTION.findall(text):
        found |= {f'option {name} {each}' for each in (short, long) if each}
        found |= {f'option {name} {long} {value}' for value in values.split(',') if value}
    return found


def exit_codes(name: str, text: str) -> set[str]:
    codes = text[text.index('Exit codes:'):]
    return {f'exit code {name} {code}' for code in re.findall(r'(?<!\S)(\d)(?= )', codes)}


def is_hidden_option(topoctl: pathlib.Path, name: str) -> bool:
    """Whether topoctl accepts a listed option that its --help does not show."""
    words = name.split()
    if words[:2] != ['option', 'topoctl'] or not words[-1].startswith('-'):
        return False
    # The error names the first unknown option, and nothing is run.
    done = subprocess.run([topoctl, *words[2:], 'value', NO_OPTION], capture_output=True,
                          text=True, timeout=60, check=False)
    return f'there is no option {NO_OPTION};' in done.stderr


def of_programs(build: pathlib.Path) -> set[str]:
    topod, topoctl = build / 'server/topod', build / 'tools/ctl/topoctl'
    topobench = build / 'tools/bench/topobench'
    names = options('topod', said(topod, '--help')) | exit_codes('topod', said(topod, '--help'))
    names |= options('topoctl', said(topoctl, 'help', 'options'))
    names |= exit_codes('topoctl', said(topoctl, 'help', 'exit-codes'))
    completion = said(topoctl, 'completion', 'bash')
    for command in set(re.findall(r"^ +'([a-z -]+)'\) command=", completion, re.MULTILINE)):
        names.add(f'command topoctl {command}')
        names |= options(f'topoctl {command}', said(topoctl, *command.split(), '--help'))
    names |= {name for name in listed() - names if is_hidden_option(topoctl, name)}
    loads = said(topobench, '--help').partition('Subcommands:')[2]
    for load in re.findall(r'^  ([a-z-]+) ', loads, re.MULTILINE):
        names.add(f'command topobench {load}')
        names |= options(f'topobench {load}', said(topobench, load, '--help'))
    return names


def of_configuration(topod: pathlib.Path, listed: set[str]) -> set[str]:
    """Of the keys that are listed, or stand in the sample, those that it knows."""
    sample = (REPOSITORY / 'conf/topod.cfg').read_text()
    keys = set(re.findall(r'^#?([A-Za-z0-9]\S*?)=', sample, re.MULTILINE))
    keys |= set(KEYS)
    keys |= {name.removeprefix('key ') for name in listed if name.startswith('key ')}
    with tempfile.TemporaryDirectory(prefix='keys-') as folder:
        config = pathlib.Path(folder) / 'all.cfg'
        config.write_text(''.join(f'{key}=1\n' for key in sorted(keys | {NO_KEY})))
        done = subprocess.run([topod, '--config', config, '--check'], capture_output=True,
                              text=True, timeout=60, check=False)
    unknown = set(re.findall(r'"?([^\s"]+?)"?:? is not a key', done.stdout + done.stderr))
    if NO_KEY not in unknown:
        raise AssertionError(f'{NO_KEY} is taken for a key: {done.stderr}')
    return {f'key {key}' for key in keys - unknown}


def answer(port: int, route: str) -> str:
    status, text = get(port, route)
    if status != 200:
        raise AssertionError(f'{route}: status {status}')
    return text


def of_metrics(port: int) -> set[str]:
    names = set()
    for metric, labels in re.findall(r'^([a-z]\w+)(?:\{(.*)\})? ', answer(port, '/metrics'),
                                     re.MULTILINE):
        names.add(f'metric {metric}')
        names |= {f'metric {metric} {label}' for label in re.findall(r'(\w+)="', labels)}
    return names


def of_server(server: Server, status_port: int, metrics_port: int) -> set[str]:
    """Words, routes and metrics, and what their answers name."""
    names = {f'route {route}' for route in ROUTES if answer(status_port, route)}
    names.add('route /metrics')
    for command in re.findall(r'"(/commands/\w+)"', answer(status_port, '/commands')):
        names.add(f'route {command}')
        names |= {f'field {command} {field}' for field in json.loads(answer(status_port, command))}
    for word in WORDS:
        try:
            # The trace mask comes behind the word that sets it.
            text = four_letter(server, word, bytes(8) if word == 'stmk' else b'')
        except Closed:
            continue
        if text:
            names.add(f'word {word}')
        if word in ('conf', 'envi', 'mntr', 'srvr'):
            names |= {f'field {word} {field}'
                      for field in re.findall(r'^([\w. /]+?)(?:=|\t|: )', text, re.MULTILINE)}
    names |= of_metrics(metrics_port)
    # Which members there are to be named depends on who leads.
    return {re.sub(r'^(field .*[ ._])\d$', r'\1N', name) for name in names}


def use(server: Server) -> None:
    """Some figures are there when there is something to tell."""
    with WireClient(server) as client:
        path = client.create('/used-', flags=Flags.SEQUENTIAL)
        child = client.create(f'{path}/lock-', flags=Flags.EPHEMERAL_SEQUENTIAL)
        client.get_data(path, watch=True)
        for _ in range(100):  # one in 16 counts for its namespace
            client.set_data(child, b'')
            client.get_data(child)
        client.sync()
        client.exchange(records.create('/refused', acl=[]))
        client.close_session()
    etcdctl(server.address, 'get', '/')


def of_heavy_client(server: Server, metrics_port: int) -> set[str]:
    """Returns the metrics of a client with a lease, large writes and failed writes."""
    wanted = {'metric topod_client_written_bytes_per_second',
              'metric topod_client_failed_writes_per_second'}
    with WireClient(server, timeout_ms=60_000) as client, LeaseClient(server.address) as etcd:
        etcd.keep_alive(etcd.grant())
        path = client.create('/heavy')

        def names_after_writes() -> set[str]:
            client.set_data(path, bytes(600_000))
            for _ in range(100):
                client.exchange(records.delete('/missing'))
            names = of_metrics(metrics_port)
            return names if wanted <= names else set()

        return await_that(names_after_writes, 'the writes are counted', poll_s=1)


def of_servers() -> set[str]:
    """Of a single server, a leader and a follower."""
    ports = free_ports(8)
    ports_of = {}
    config = {'4lw.commands.whitelist': '*', 'metricsProvider.httpHost': LOOPBACK}
    single = Topod(config=dict(config))
    ensemble = Ensemble(3, config=config)  # the leader is to stay it
    try:
        for index, server in enumerate([single, *ensemble.members]):
            status, metrics = ports_of[server] = ports[2 * index], ports[2 * index + 1]
            server.config |= {'admin.serverPort': status, 'metricsProvider.httpPort': metrics}
        single.start()
        ensemble.start()
        leader = ensemble.leader()
        names = set()
        use(single)
        await_that(lambda: 'metric topod_client_failures' in of_metrics(ports_of[single][1]),
                   'the refusal is counted', poll_s=0.2)
        for server in (single, leader, ensemble.others(leader)[0]):
            use(server)
            names |= of_server(server, *ports_of[server])
        return names | of_heavy_client(single, ports_of[single][1])
    finally:
        single.close()
        ensemble.close()


def of_proxy(folder: pathlib.Path) -> set[str]:
    """The metrics of a proxy with a certificate."""
    with contextlib.closing(Machine(folder / 'server')) as machine:
        machine.init()
        machine.tool('client', 'proxy', '--out', folder)
        with Proxy(machine.address, '--tls-ca', folder / 'ca.pem',
                   '--tls-cert', folder / 'proxy.pem') as proxy, WireClient(proxy):
            return of_metrics(proxy.metrics_port)


def listed() -> set[str]:
    return set(LIST.read_text().splitlines()) if LIST.exists() else set()


def present() -> set[str]:
    topod = topod_binary()
    findings = run_tool('doctor', '--list', '-o', 'json').json
    with tempfile.TemporaryDirectory(prefix='names-') as folder:
        of_topoctl = json_names.present(pathlib.Path(folder)) | of_proxy(pathlib.Path(folder))
    return (of_programs(topod.parents[1]) | of_configuration(topod, listed()) | of_servers()
            | of_topoctl | {f'id topoctl doctor {one["id"]}' for one in findings})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--add', action='store_true')
    names = present()
    if parser.parse_args().add:
        LIST.write_text(''.join(f'{name}\n' for name in sorted(names | listed())))
    else:
        print('\n'.join(sorted(names)))


if __name__ == '__main__':
    main()
