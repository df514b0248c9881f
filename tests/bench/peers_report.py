#!/usr/bin/env python3
"""Prints the JSON results of peers_bench.py as Markdown, and can publish them in the documentation."""
import argparse
import pathlib
import re
import statistics
import subprocess
import sys

from peers_loads import ETCD, LARGE_CACHE, OVER_GRPC, QUORATE, REDIS, RELEASE_OF, RELEASED_OVER_GRPC, SUITES
from peers_results import Ratio, Record, Results, headline_ratios, label

HERE = pathlib.Path(__file__).resolve().parent
PAGE = HERE.parents[1] / 'docs/operate/cluster-performance.md'
SYSTEMS = (QUORATE, ETCD, REDIS)
NONE = '–'
LOAD_HEADS = ['Load', 'Set', 'Clients × depth']


def table(heads: list[str], rows: list[list[str]]) -> str:
    return '\n'.join([f'| {" | ".join(heads)} |', '|---' * len(heads) + '|', *(f'| {" | ".join(row)} |' for row in rows)])


def number(value: float | None) -> str:
    """About three significant digits."""
    if value is None:
        return NONE
    return f'{value:,.{0 if value >= 100 or value == round(value) else 1 if value >= 10 else 2}f}'


def load_cells(load: Record) -> list[str]:
    return [label(load), load['data'], f'{load["clients"]} × {load["depth"]}']


def medians(results: Results, load: Record, statistic: str) -> list[float | None]:
    return [results.median((load['name'], load['data'], system), statistic) for system in SYSTEMS]


def side_by_side(results: Results, load: Record, *names: str) -> list[str]:
    return [' / '.join(map(number, medians(results, load, name))) for name in names]


def setup(results: Results) -> str:
    record, settings = results.record, results.record['settings']
    flags = ''.join(f' --{name.replace("_", "-")} {settings[name]}' for name in record['changed_settings'])
    names = {OVER_GRPC: QUORATE, LARGE_CACHE: QUORATE, RELEASED_OVER_GRPC: RELEASE_OF[QUORATE]}
    versions = dict.fromkeys(f'{names.get(system, system)} {version}' for system, version in record['versions'].items())
    preloads = [f'{one["system"]} {one["seconds"]:.0f} s' for one in record['preloads'] if one['data'] == 'large']
    other_cores = max((run.get('other_cores', 0) for run in record['runs']), default=0)
    warning = '**These figures are from a scaled-down or modified run, not from the default benchmark.**\n\n' if flags else ''
    return warning + table(['Run', f'{record["date"]}, {record["minutes"]} minutes'], [
        ['Command', f'`tools/dev bench peers{flags}`'],
        ['Hardware', record['hardware']],
        ['Versions', ', '.join(versions)],
        ['Data', f'{results.keys("small"):,} keys (small set) and {results.keys("large"):,} keys (large set); '
                 f'values of {record["value_bytes"]} bytes, {record["random_percent"]}% of them random'],
        ['Preloading the large set', ', '.join(preloads) or NONE],
        ['CPU use of the idle clusters', f'at most {other_cores:.0%} of a core during a load']])


def range_of(ratio: Ratio) -> str:
    return f'{number(min(ratio.rounds))} to {number(max(ratio.rounds))}' if len(ratio.rounds) > 1 else NONE


def same_client(results: Results) -> str:
    rows = []
    for load in results.loads():
        if OVER_GRPC not in load.get('variants', ()):
            continue
        ours, theirs = ((load['name'], load['data'], system) for system in (OVER_GRPC, ETCD))
        measures = {'requests_per_second': 'Requests/s', 'p99_ms': 'p99 ms', 'cpu_us': 'CPU µs',
                    **({} if load['workload'] == 'get' else {'disk_bytes': 'Disk bytes'}), 'rss_mb': 'RSS MB'}
        for position, (name, title) in enumerate(measures.items()):
            ratio = results.ratio(ours, theirs, name)
            rows.append([*(['', ''] if position else [label(load), load['data']]), title, number(results.median(ours, name)),
                         number(results.median(theirs, name)), number(ratio.value), range_of(ratio)])
    return table(['Load', 'Set', 'Measure', QUORATE, ETCD, 'Ratio', 'Range of rounds'], rows)


def throughput(results: Results) -> str:
    rows = []
    for load in results.loads():
        rates = medians(results, load, 'requests_per_second')
        measured = [rate for rate in rates if rate is not None]
        best = max(measured) if len(measured) > 1 else -1
        duration = f'{load["seconds"]}' if load['sustained'] else f'{results.record["settings"]["rounds"]} × {load["seconds"]}'
        rows.append([*load_cells(load), duration, *(f'**{number(rate)}**' if rate == best else number(rate) for rate in rates)])
    return table([*LOAD_HEADS, 'Seconds', *(f'{system}, requests/s' for system in SYSTEMS)], rows)


def latency(results: Results) -> str:
    return table([*LOAD_HEADS, 'p50 ms', 'p99 ms', 'p99.9 ms'],
                 [[*load_cells(load), *side_by_side(results, load, 'p50_ms', 'p99_ms', 'p999_ms')] for load in results.loads()])


def resources(results: Results) -> str:
    return table([*LOAD_HEADS, 'CPU µs', 'RSS MB', 'Disk bytes'],
                 [[*load_cells(load), *side_by_side(results, load, 'cpu_us', 'rss_mb'),
                   *([NONE] if load['workload'] == 'get' else side_by_side(results, load, 'disk_bytes'))] for load in results.loads()])


def variants(results: Results) -> str:
    names = ('requests_per_second', 'p99_ms', 'cpu_us', 'rss_mb')
    return table([*LOAD_HEADS, 'Requests/s', 'p99 ms', 'CPU µs', 'RSS MB'],
                 [[*load_cells(load), *(number(results.median((load['name'], load['data'], LARGE_CACHE), name)) for name in names)]
                  for load in results.loads() if LARGE_CACHE in load.get('variants', ())])


def compaction(results: Results) -> str:
    names = ('tables_created', 'tables_compacted', 'max_ms', 'elections')
    return table([*LOAD_HEADS, 'Table files created', 'Removed by compaction', 'Slowest request, ms', 'Elections'],
                 [[*load_cells(load), *(number(results.median((load['name'], load['data'], QUORATE), name)) for name in names)]
                  for load in results.loads() if load['sustained'] and load['clients'] > 1])


def release(results: Results) -> str:
    """The current node's results divided by the released node's."""
    measures = {'requests_per_second': 'Requests/s', 'p50_ms': 'p50', 'p99_ms': 'p99', 'p999_ms': 'p99.9', 'cpu_us': 'CPU',
                'rss_mb': 'RSS', 'disk_bytes': 'Disk bytes', 'stored_mb': 'Disk space'}
    rows, compared = [], []
    for load in results.loads():
        for system, released in RELEASE_OF.items():
            ratios = [results.ratio((load['name'], load['data'], system), (load['name'], load['data'], released), name)
                      for name in measures]
            if ratios[0].value is not None:
                compared.append([ratio.value for ratio in ratios])
                rows.append([system, *load_cells(load), *map(number, compared[-1]), range_of(ratios[0])])
    if compared:
        columns = [[value for value in column if value] for column in zip(*compared)]
        rows.append(['Geometric mean', '', '', '', *(number(statistics.geometric_mean(one)) if one else NONE for one in columns), ''])
    return table(['Current / released', *LOAD_HEADS, *measures.values(), 'Requests/s, all rounds'], rows)


def ratio_table(results: Results) -> str:
    return table(['Measure', 'Ratio', 'Range of rounds'],
                 [[title, number(ratio.value), range_of(ratio)] for title, ratio in headline_ratios(results).items()])


def suite_table(results: Results) -> str:
    """Each figure is followed by its ratio to the load's baseline."""
    def cell(name: str) -> str:
        return number(results.median(series, name)) + ('' if ratios[name] is None else f' ({ratios[name]:.2f})')

    names, rows = ('requests_per_second', 'p50_ms', 'p99_ms', 'cpu_us', 'client_cpu_us', 'stored_mb'), []
    for load in results.record['loads']:
        for system in results.record['versions']:
            series, baseline = (load['name'], load['data'], system), (load['baseline'][0], load['data'], load['baseline'][1])
            if not results.rounds(series, names[0]):
                continue
            ratios = {name: results.ratio(series, baseline, name).value for name in names}
            verdict = 'met' if (ratios[names[0]] or 0) >= load['target'] else 'MISSED'
            rows.append([load['data'], load['name'], system, *map(cell, names),
                         f'{load["target"]:.2f}, {verdict}' if load['target'] else NONE])
    return table(['Set', 'Load', 'System', 'Requests or events/s (ratio)', 'p50 ms', 'p99 ms', 'Server CPU µs', 'Client CPU µs',
                  'Disk MB per node', 'Target'], rows)


def sections(results: Results) -> dict[str, str]:
    """By the names of their markers in the page."""
    return {'same_client': same_client(results), 'setup': setup(results), 'throughput': throughput(results),
            'latency': latency(results), 'resources': resources(results), 'variants': variants(results),
            'compaction': compaction(results), 'ratios': ratio_table(results)}


def fill(page: str, results: Results) -> str:
    """Replaces the text between each section's markers."""
    for name, text in sections(results).items():
        found = re.search(f'<!-- generated: {name} -->\n(.*?)<!-- end -->', page, re.DOTALL)
        if not found:
            raise SystemExit(f'{PAGE}: the markers of the section "{name}" are missing')
        page = f'{page[:found.start(1)]}\n{text}\n\n{page[found.end(1):]}'
    return page


def report(results: Results, *, publish: bool) -> None:
    """Exits with an error, and publishes nothing, if a load has failed."""
    is_suite = results.record['settings']['loads'] in SUITES
    texts = [suite_table(results)] if is_suite else sections(results).values()
    has_release = any(system in results.record['versions'] for system in RELEASE_OF.values())
    print('', *texts, *([release(results)] if has_release else []), sep='\n\n', flush=True)
    if failures := results.failures():
        sys.exit('\n'.join(['', 'These loads FAILED and are left out above:', *failures]))
    if publish and is_suite:
        sys.exit(f'{PAGE.name} has no generated section for a suite; nothing was published')
    if publish:
        PAGE.write_text(fill(PAGE.read_text(encoding='utf-8'), results), encoding='utf-8')
        results.save(PAGE.with_suffix('.json'))
        # Debian installs Matplotlib for its own interpreter, which need not be the first on PATH.
        subprocess.run(['/usr/bin/python3', HERE / 'peers_plot.py', PAGE.with_suffix('.json'), PAGE.with_suffix('.svg')], check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('results', type=pathlib.Path, help='JSON file of peers_bench.py')
    parser.add_argument('--publish', action='store_true', help=f'update {PAGE.name}, its plot and its JSON file')
    given = parser.parse_args()
    report(Results.read(given.results), publish=given.publish)


if __name__ == '__main__':
    main()
