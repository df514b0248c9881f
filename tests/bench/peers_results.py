"""The JSON results of peers_bench.py, and the targets that they are held to."""
import dataclasses
import json
import pathlib
import statistics
from typing import Any

from peers_loads import ETCD, QUORATE, REDIS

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


@dataclasses.dataclass(frozen=True)
class Target:
    title: str
    values: list[float]  # one per round; none if a load was left out or failed
    bound: float
    is_maximum: bool = False

    def verdict(self) -> str:
        if not self.values:
            return 'not measured'
        result = statistics.median(self.values)
        return 'met' if (result <= self.bound if self.is_maximum else result >= self.bound) else 'MISSED'


def targets(results: Results) -> list[Target]:
    def to_peer(load: str, data: str, peer: str) -> list[float]:
        return results.ratios((load, data, QUORATE), (load, data, peer))

    def to_small(load: str) -> list[float]:
        return results.ratios((load, 'large', QUORATE), (load, 'small', QUORATE))

    def sustained(statistic: str) -> list[float]:
        return list(results.rounds(('sustained-put', 'large', QUORATE), statistic).values())

    return [
        Target('Sustained pipelined puts, large set / small set', to_small('sustained-put'), 0.5),
        Target('Sustained pipelined puts, large set, p99.9 / p50',
               [tail / middle for tail, middle in zip(sustained('p999_ms'), sustained('p50_ms'))], 5, is_maximum=True),
        Target('Sustained pipelined puts, large set, elections', sustained('elections'), 0, is_maximum=True),
        Target('Pipelined linearizable gets, large set / small set', to_small('pipelined-get'), 0.5),
        Target('Strong puts, 256 clients, small set, Quorate / etcd', to_peer('put', 'small', ETCD), 7),
        Target('Strong puts, 256 clients, large set, Quorate / etcd', to_peer('put', 'large', ETCD), 5),
        *(Target(f'Linearizable gets, 256 clients, {data} set, Quorate / etcd', to_peer('get', data, ETCD), 10)
          for data in ('small', 'large')),
        *(Target(f'Pipelined eventual puts, {data} set, Quorate / Redis', to_peer('eventual-put', data, REDIS), 1)
          for data in ('small', 'large')),
        Target('Pipelined puts, small set, eventual / strong',
               results.ratios(('eventual-put', 'small', QUORATE), ('pipelined-put', 'small', QUORATE)), 1),
        *(Target(f'Pipelined stale gets, {data} set, Quorate / Redis', to_peer('stale-get', data, REDIS), 0.7)
          for data in ('small', 'large')),
    ]
