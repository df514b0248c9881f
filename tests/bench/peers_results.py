"""The JSON results of peers_bench.py, and the ratios that sum them up."""
import dataclasses
import json
import pathlib
import statistics
from typing import Any

from peers_loads import UNCACHED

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

    def add_loads(self, loads: list[Record]) -> None:
        """A known load keeps its position."""
        self.record['loads'] = list({(load['name'], load['data']): load for load in [*self.record['loads'], *loads]}.values())

    def forget(self, series: Series) -> None:
        self.record['runs'] = [run for run in self.record['runs'] if (run['load'], run['data'], run['system']) != series]

    def loads(self, **fields: Any) -> list[Record]:
        """Those with these values."""
        return [load for load in self.record['loads'] if all(load[name] == value for name, value in fields.items())]

    def compared_loads(self) -> list[Record]:
        """Those that have a peer, with the loads of one peer adjacent."""
        return sorted((load for load in self.loads() if load['peers']), key=lambda load: load['peers'][0].lower())

    def version(self, system: str) -> str:
        return str(self.record['versions'].get(system, system))

    def failures(self) -> list[str]:
        return [f'{run["load"]}:{run["data"]}, {run["system"]}: {run["failure"]}' for run in self.record['runs'] if 'failure' in run]

    def passed(self, series: Series) -> list[Record]:
        return [run for run in self.record['runs'] if (run['load'], run['data'], run['system']) == series and 'failure' not in run]

    def rounds(self, series: Series, statistic: str) -> dict[int, float]:
        return {run['round']: run[statistic] for run in self.passed(series) if run.get(statistic) is not None}

    def median(self, series: Series, statistic: str) -> float | None:
        values = self.rounds(series, statistic).values()
        return statistics.median(values) if values else None

    def ratio(self, above: Series, below: Series, statistic: str = 'requests_per_second') -> Ratio:
        dividend, divisor = self.median(above, statistic), self.median(below, statistic)
        divisors = self.rounds(below, statistic)
        return Ratio(dividend / divisor if dividend is not None and divisor else None,
                     [value / divisors[number] for number, value in self.rounds(above, statistic).items() if divisors.get(number)])

    def speedup(self, load: Record, other: str) -> Ratio:
        """Above 1 if Quorate is faster than the other system."""
        ours, theirs = series_of(load), series_of(load, other)
        return self.ratio(theirs, ours, 'p50_ms') if load['by_latency'] else self.ratio(ours, theirs)


def series_of(load: Record, system: str = '') -> Series:
    return load['name'], load['data'], system or load['system']


def label(load: Record) -> str:
    return ', '.join([load['title'], *([load['data']] if load['data'] in ('large', UNCACHED) else []),
                      *(['Zipfian'] if load['distribution'] == 'zipfian' else []), *(['all nodes'] if load['spread'] else [])])
