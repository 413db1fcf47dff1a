"""What the tables of `tools/compare` have in common."""

import statistics
from typing import Any

import compare_servers

THROUGHPUT_ROUNDS = 3


def print_row(*cells: str) -> None:
    print('| ' + ' | '.join(cells) + ' |', flush=True)


def print_header(*titles: str) -> None:
    print_row(*titles)
    print('|---|' + '--:|' * (len(titles) - 1), flush=True)


def number_text(value: float) -> str:
    return f'{value:,.0f}' if value >= 99.95 else f'{value:#.3g}'


def verdict(is_met: bool) -> str:
    return 'met' if is_met else '**missed**'


def throughput_ratio(setting: Any, workload: str, members: int) -> float:
    """The median ratio of topod's throughput on loopback to that of the topod in --against."""
    def make(side: str) -> Any:
        return setting.server(side) if members == 1 else setting.ensemble(side, {})

    def throughput(servers: Any) -> float:
        hosts = servers.address if members == 1 else servers.hosts
        return float(setting.bench(workload, '--servers', hosts, '--warmup', 1,
                                   '--seconds', 2)['throughput'])

    with compare_servers.running(('topod', 'baseline'), make) as sides:
        return statistics.median(throughput(sides['topod']) / throughput(sides['baseline'])
                                 for _ in range(THROUGHPUT_ROUNDS))
