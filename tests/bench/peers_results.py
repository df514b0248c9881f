"""The JSON results of peers_bench.py, and the ratios that sum them up."""
import json
import pathlib
import statistics
from typing import Any

from peers_loads import ETCD, LARGE_CACHE, OVER_GRPC, QUORATE, REDIS

Record = dict[str, Any]
Series = tuple[str, str, str]  # load, data set, system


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
        path.write_text(f'{{\n{fields}\n}}\n', encoding='utf-8')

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

    def ratios(self, above: Series, below: Series, statistic: str = 'requests_per_second') -> list[float]:
        """Round by round, because the speed of the machine drifts."""
        divisors = self.rounds(below, statistic)
        return [value / divisors[number] for number, value in self.rounds(above, statistic).items() if divisors.get(number)]


def label(load: Record) -> str:
    return ', '.join([load['title'], *(['Zipfian'] if load['distribution'] == 'zipfian' else []),
                      *(['all nodes'] if load['spread'] else [])])


def headline_ratios(results: Results) -> dict[str, list[float]]:
    """By title, one value per round; none if a load was left out or failed."""
    def to_peer(load: str, data: str, peer: str) -> list[float]:
        return results.ratios((load, data, QUORATE), (load, data, peer))

    def to_small(load: str) -> list[float]:
        return results.ratios((load, 'large', QUORATE), (load, 'small', QUORATE))

    def tail_to_median(load: str) -> list[float]:
        tails, medians = (results.rounds((load, 'large', QUORATE), name).values() for name in ('p999_ms', 'p50_ms'))
        return [tail / median for tail, median in zip(tails, medians)]

    sets = ('small', 'large')
    return {
        'Sustained pipelined puts, large set / small set': to_small('sustained-put'),
        'The same right after a restart, with a cold cache':
            results.ratios(('cold-put', 'large', QUORATE), ('sustained-put', 'small', QUORATE)),
        'Sustained pipelined puts, large set, p99.9 / p50': tail_to_median('sustained-put'),
        'Pipelined eventual puts, large set, p99.9 / p50': tail_to_median('eventual-put'),
        'Pipelined linearizable gets, large set / small set': to_small('pipelined-get'),
        **{f'Strong puts, 256 clients, {data} set, Quorate (RESP) / etcd (gRPC)': to_peer('put', data, ETCD) for data in sets},
        **{f'Linearizable gets, 256 clients, {data} set, Quorate (RESP) / etcd (gRPC)': to_peer('get', data, ETCD) for data in sets},
        **{f'Pipelined eventual puts, {data} set, Quorate / Redis': to_peer('eventual-put', data, REDIS) for data in sets},
        'Pipelined puts, small set, eventual / strong':
            results.ratios(('eventual-put', 'small', QUORATE), ('pipelined-put', 'small', QUORATE)),
        **{f'Pipelined stale gets, {data} set, Quorate / Redis': to_peer('stale-get', data, REDIS) for data in sets},
        **variant_ratios(results),
    }


def variant_ratios(results: Results) -> dict[str, list[float]]:
    """Those of the other set-ups of Quorate, if the run had them."""
    found = {}
    if OVER_GRPC in results.record['versions']:
        for load, title in (('put', 'Strong puts'), ('get', 'Linearizable gets')):
            for data in ('small', 'large'):
                ours, theirs = (load, data, OVER_GRPC), (load, data, ETCD)
                found[f'{title}, same gRPC client, {data} set, Quorate / etcd'] = results.ratios(ours, theirs)
                found[f'CPU time of those {load}s, {data} set, Quorate / etcd'] = results.ratios(ours, theirs, 'cpu_us')
        found['Disk bytes per put, same gRPC client, large set, Quorate / etcd'] = results.ratios(
            ('put', 'large', OVER_GRPC), ('put', 'large', ETCD), 'disk_bytes')
    if LARGE_CACHE in results.record['versions']:
        ours, theirs = ('eventual-put', 'large', LARGE_CACHE), ('eventual-put', 'large', REDIS)
        found['Pipelined linearizable gets, large set with a large cache / small set'] = results.ratios(
            ('pipelined-get', 'large', LARGE_CACHE), ('pipelined-get', 'small', QUORATE))
        found['Pipelined eventual puts, large set, Quorate with a large cache / Redis'] = results.ratios(ours, theirs)
        found['RSS during those puts, Quorate with a large cache / Redis'] = results.ratios(ours, theirs, 'rss_mb')
    return found
