"""The JSON results of peers_bench.py, and the ratios that sum them up."""
import dataclasses
import json
import pathlib
import statistics
from typing import Any

from peers_loads import ETCD, LARGE_CACHE, QUORATE, REDIS

Record = dict[str, Any]
Series = tuple[str, str, str]  # load, data set, system


@dataclasses.dataclass(frozen=True)
class Ratio:
    value: float | None  # of the medians, so that it agrees with the figures in the tables; None if a load was left out or failed
    rounds: list[float]


class Results:
    def __init__(self, record: Record) -> None:
        self.record = record

    @classmethod
    def read(cls, path: pathlib.Path) -> 'Results':
        return cls(json.loads(path.read_text(encoding='utf-8')))

    def save(self, path: pathlib.Path) -> None:
        """One line per run, to keep the file and its diffs short."""
        def encode(value: Any) -> str:
            if isinstance(value, list) and value:
                return '[\n  ' + ',\n  '.join(map(json.dumps, value)) + '\n ]'
            return json.dumps(value)

        fields = ',\n'.join(f' "{name}": {encode(value)}' for name, value in self.record.items())
        unfinished = path.with_name(f'{path.name}.new')
        unfinished.write_text(f'{{\n{fields}\n}}\n', encoding='utf-8')
        unfinished.replace(path)

    def loads(self) -> list[Record]:
        """In the order of tables and plots: by data set, then puts, gets and mixes."""
        return sorted(self.record['loads'],
                      key=lambda load: (load['data'] == 'large', load['workload'] != 'set', load['workload'] != 'get'))

    def keys(self, data: str) -> int:
        return int(self.record['settings']['keys' if data == 'large' else 'small_keys'])

    def failures(self) -> list[str]:
        return [f'{run["load"]}:{run["data"]}, {run["system"]}: {run["failure"]}' for run in self.record['runs'] if 'failure' in run]

    def rounds(self, series: Series, statistic: str) -> dict[int, float]:
        return {run['round']: run[statistic] for run in self.record['runs']
                if (run['load'], run['data'], run['system']) == series and run.get(statistic) is not None}

    def median(self, series: Series, statistic: str) -> float | None:
        values = self.rounds(series, statistic).values()
        return statistics.median(values) if values else None

    def ratio(self, above: Series, below: Series, statistic: str = 'requests_per_second', below_statistic: str = '') -> Ratio:
        dividend, divisor = self.median(above, statistic), self.median(below, below_statistic or statistic)
        divisors = self.rounds(below, below_statistic or statistic)
        return Ratio(dividend / divisor if dividend is not None and divisor else None,
                     [value / divisors[number] for number, value in self.rounds(above, statistic).items() if divisors.get(number)])


def label(load: Record) -> str:
    return ', '.join([load['title'], *(['Zipfian'] if load['distribution'] == 'zipfian' else []),
                      *(['all nodes'] if load['spread'] else [])])


def headline_ratios(results: Results) -> dict[str, Ratio]:
    """By title."""
    def to_peer(load: str, data: str, peer: str) -> Ratio:
        return results.ratio((load, data, QUORATE), (load, data, peer))

    def to_small(load: str) -> Ratio:
        return results.ratio((load, 'large', QUORATE), (load, 'small', QUORATE))

    def tail_to_median(load: str) -> Ratio:
        return results.ratio((load, 'large', QUORATE), (load, 'large', QUORATE), 'p999_ms', 'p50_ms')

    sets = ('small', 'large')
    return {
        'Sustained pipelined puts, large set / small set': to_small('sustained-put'),
        'The same right after a restart, with a cold cache':
            results.ratio(('cold-put', 'large', QUORATE), ('sustained-put', 'small', QUORATE)),
        'Sustained pipelined puts, large set, p99.9 / p50': tail_to_median('sustained-put'),
        'Pipelined eventual puts, large set, p99.9 / p50': tail_to_median('eventual-put'),
        'Pipelined linearizable gets, large set / small set': to_small('pipelined-get'),
        **{f'Strong puts, 256 clients, {data} set, Quorate (RESP) / etcd (gRPC)': to_peer('put', data, ETCD) for data in sets},
        **{f'Linearizable gets, 256 clients, {data} set, Quorate (RESP) / etcd (gRPC)': to_peer('get', data, ETCD) for data in sets},
        **{f'Pipelined eventual puts, {data} set, Quorate / Redis': to_peer('eventual-put', data, REDIS) for data in sets},
        'Pipelined puts, small set, eventual / strong':
            results.ratio(('eventual-put', 'small', QUORATE), ('pipelined-put', 'small', QUORATE)),
        **{f'Pipelined stale gets, {data} set, Quorate / Redis': to_peer('stale-get', data, REDIS) for data in sets},
        **variant_ratios(results),
    }


def variant_ratios(results: Results) -> dict[str, Ratio]:
    """Those of Quorate with a large cache, if the run had it."""
    found = {}
    if LARGE_CACHE in results.record['versions']:
        ours, theirs = ('eventual-put', 'large', LARGE_CACHE), ('eventual-put', 'large', REDIS)
        found['Pipelined linearizable gets, large set with a large cache / small set'] = results.ratio(
            ('pipelined-get', 'large', LARGE_CACHE), ('pipelined-get', 'small', QUORATE))
        found['Pipelined eventual puts, large set, Quorate with a large cache / Redis'] = results.ratio(ours, theirs)
        found['RSS during those puts, Quorate with a large cache / Redis'] = results.ratio(ours, theirs, 'rss_mb')
    return found
