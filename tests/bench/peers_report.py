#!/usr/bin/env python3
"""Prints the JSON results of peers_bench.py as Markdown, and can publish them in the documentation."""
import argparse
import pathlib
import re
import subprocess
import sys

from peers_loads import (CEILINGS, ETCD, OVER_GRPC, OWN_DATA, QUORATE, REDIS, RELEASE_OF, SIMULATION, SIMULATOR, SUITES, SWITCH, UNCACHED,
                         converge)
from peers_results import Ratio, Record, Results, label, series_of

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PAGE = ROOT / 'docs/operate/cluster-performance.md'
NONE = '–'


def table(heads: list[str], rows: list[list[str]]) -> str:
    return '\n'.join([f'| {" | ".join(heads)} |', '|---' * len(heads) + '|', *(f'| {" | ".join(row)} |' for row in rows)])


def number(value: float | None) -> str:
    """About three significant digits."""
    if value is None:
        return NONE
    return f'{value:,.{0 if value >= 100 or value == round(value) else 1 if value >= 10 else 2}f}'


def with_range(value: float | None, rounds: list[float]) -> str:
    return number(value) + (f' ({number(min(rounds))} to {number(max(rounds))})' if len(rounds) > 1 else '')


def ratio_cell(ratio: Ratio) -> str:
    return with_range(ratio.value, ratio.rounds)


def median_cells(results: Results, load: Record, *names: str) -> list[str]:
    return [with_range(results.median(series_of(load), name), list(results.rounds(series_of(load), name).values())) for name in names]


def setup(results: Results) -> str:
    record, settings = results.record, results.record['settings']
    flags = ''.join(f' --{name.replace("_", "-")} {settings[name]}' for name in record['changed_settings'])
    warning = '**These figures are from a scaled-down or modified run, not from the default benchmark.**\n\n' if flags else ''
    if record['versions'].keys() & RELEASE_OF.values():
        flags += ' --with-release'
    if results.version(REDIS).startswith('Valkey'):
        flags += ' --redis valkey-server'
    other_cores = max((run.get('other_cores', 0) for run in record['runs']), default=0)

    def rounds_with(name: str) -> str:
        return '; '.join(f'`{run["load"]}:{run["data"]}` on {results.version(run["system"])}' for run in record['runs'] if run.get(name))

    return warning + table(['Run', f'{record["date"]}, {record["minutes"]} minutes'], [
        ['Command', f'`tools/dev bench peers{flags}`'],
        ['Hardware', record['hardware']],
        ['Versions', ', '.join(dict.fromkeys(record['versions'].values()))],
        ['Compiler', record.get('compiler', NONE)],
        ['CPU use of the idle clusters', f'at most {other_cores:.0%} of a core during a round'],
        ['Rounds with a requested compaction', rounds_with('compactions') or 'none'],
        ['Rounds with a change of leader', rounds_with('elections') or 'none'],
        ['Failed rounds', rounds_with('failure') or 'none']])


def comparison(results: Results, system: str, peer: str) -> str:
    others, rows = [peer, *({RELEASE_OF[system]} & results.record['versions'].keys())], []
    for load in results.loads(system=system):
        if peer in load['peers']:
            statistic, unit = ('p50_ms', 'p50 ms') if load['by_latency'] else ('requests_per_second', 'requests/s')
            rows.append([label(load), unit, *(number(results.median(series_of(load, one), statistic)) for one in (system, peer)),
                         *(ratio_cell(results.speedup(load, other)) for other in others)])
    return table(['Load', 'Measure', QUORATE, results.version(peer), *(f'Speedup over {results.version(one)}' for one in others)], rows)


def against_etcd(results: Results) -> str:
    return comparison(results, OVER_GRPC, ETCD)


def against_redis(results: Results) -> str:
    return comparison(results, QUORATE, REDIS)


def resources(results: Results) -> str:
    """Results that were saved without the event loop's CPU time get no column for it."""
    own = {'loop_cpu_us': 'Loop µs'} if any('loop_cpu_us' in run for run in results.record['runs']) else {}
    return table(['Load', 'Other system', 'p99 ms', 'CPU µs', 'Disk bytes', 'RSS MB', *own.values()], [
        [label(load), results.version(load['peers'][0]),
         *(' / '.join(number(results.median(series_of(load, one), name)) for one in (load['system'], load['peers'][0]))
           for name in ('p99_ms', 'cpu_us', 'disk_bytes', 'rss_mb')),
         *(number(results.median(series_of(load), name)) for name in own)] for load in results.compared_loads()])


def ceiling(results: Results) -> str:
    """The rate at which the event loop would be busy all the time."""
    rows = []
    for connections, loads in CEILINGS.items():
        loop_us = [results.median((load.name, load.data, load.system), 'loop_cpu_us') for load in loads]
        if any(loop_us):
            rows.append([str(connections), *(number(round(1e6 / one, -3) if one else None) for one in loop_us)])
    return table(['Connections', 'Gets/s without I/O threads', 'With one'], rows)


def switches(results: Results) -> str:
    return table(['Keys', 'To strong, ms', 'To eventual, ms', 'Without a switch, ms'], [
        [number(results.record['keys'][load['data']]), *median_cells(results, load, 'to_strong_ms', 'to_eventual_ms', 'no_switch_ms')]
        for load in results.loads(workload='switch')])


def convergence(results: Results) -> str:
    return table(['Puts on each side', 'Keys', 'Time, ms', 'Traffic, kB', 'Bytes per put'], [
        [number(load['partitioned_puts']), number(results.record['keys'][load['data']]),
         *median_cells(results, load, 'converge_ms', 'traffic_kb'), number(results.median(series_of(load), 'bytes_per_put'))]
        for load in sorted(results.loads(workload='converge'), key=lambda load: load['partitioned_puts'])])


def simulation(results: Results) -> str:
    return table(['Scenarios', 'Runs', 'Runs per CPU second', 'Events per CPU second'], [
        [f'`scenarios/{load["data"]}`', number(sum(results.rounds(series_of(load), 'runs').values())),
         *median_cells(results, load, 'runs_per_cpu_second', 'events_per_cpu_second')] for load in results.loads(workload='simulate')])


def summary(results: Results) -> str:
    """For the README, with two significant digits."""
    def rough(value: float | None) -> str:
        return NONE if value is None else f'{float(f"{value:.2g}"):,.{0 if value >= 9.95 else 1 if value >= 0.995 else 2}f}'

    rows = []
    for load in results.compared_loads():
        if load['data'] != UNCACHED:
            peer, uncached = load['peers'][0], results.loads(title=load['title'], data=UNCACHED)
            rows.append([label(load), results.version(peer), rough(results.speedup(load, peer).value),
                         rough(results.speedup(uncached[0], peer).value if uncached else None)])
    partition = converge(10_000)
    pause = results.median((SWITCH.name, SWITCH.data, QUORATE), 'to_strong_ms')
    pauses = results.rounds((SWITCH.name, SWITCH.data, QUORATE), 'to_strong_ms').values()
    pause_range = f' ({rough(min(pauses))} to {rough(max(pauses))})' if len(pauses) > 1 else ''
    healing = results.median((partition.name, partition.data, QUORATE), 'converge_ms')
    runs = results.median((SIMULATION.name, SIMULATION.data, SIMULATOR), 'runs_per_cpu_second')
    return (f'{table(["Load", "Against", "Data in the cache", "Three times the cache"], rows)}\n\n'
            f'A switch to strong under load pauses writes for {rough(pause)} ms{pause_range}. After a partition with '
            f'{partition.partitioned_puts:,} puts on each side, the nodes\nconverge in {rough(healing)} ms. '
            f'The simulator checks {rough(runs)} runs per CPU second.')


def details(results: Results) -> str:
    """Every system under every load. In parentheses is the ratio to the released node."""
    def cell(load: Record, system: str, name: str) -> str:
        series = series_of(load, system)
        ratio = results.ratio(series, series_of(load, RELEASE_OF[system]), name).value if system in RELEASE_OF else None
        return number(results.median(series, name)) + ('' if ratio is None else f' ({ratio:.2f})')

    heads = {'requests_per_second': 'Requests/s (current / released)', 'p50_ms': 'p50 ms', 'p99_ms': 'p99 ms', 'p999_ms': 'p99.9 ms',
             'cpu_us': 'CPU µs', 'disk_bytes': 'Disk bytes', 'rss_mb': 'RSS MB'}
    return table(['Load', 'System', *heads.values()], [
        [f'{load["name"]}:{load["data"]}', system, *(cell(load, system, name) for name in heads)]
        for load in results.loads() for system in results.record['versions'] if results.rounds(series_of(load, system), 'p50_ms')])


def suite_table(results: Results) -> str:
    """Each figure is followed by its ratio to the load's baseline."""
    def cell(name: str) -> str:
        return number(results.median(series, name)) + ('' if ratios[name] is None else f' ({ratios[name]:.2f})')

    names, rows = ('requests_per_second', 'p50_ms', 'p99_ms', 'cpu_us', 'client_cpu_us', 'stored_mb'), []
    for load in (load for load in results.loads() if load['baseline']):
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


def cost_table(results: Results) -> str:
    return table(['Two figures', 'First', 'Second', 'Ratio'],
                 [[load['title'], *median_cells(results, load, 'cost', 'reference', 'ratio')] for load in results.loads(data=OWN_DATA)])


# A section's markers in its page have the name of its function.
SECTIONS = {PAGE: (setup, switches, convergence, against_etcd, against_redis, resources, ceiling),
            ROOT / 'docs/internals/performance.md': (simulation,), ROOT / 'README.md': (summary,)}


def fill(path: pathlib.Path, page: str, results: Results) -> str:
    """Replaces the text between each section's markers."""
    for section in SECTIONS[path]:
        found = re.search(f'<!-- generated: {section.__name__} -->\n(.*?)<!-- end -->', page, re.DOTALL)
        if not found:
            raise SystemExit(f'{path}: the markers of the section "{section.__name__}" are missing')
        page = f'{page[:found.start(1)]}\n{section(results)}\n\n{page[found.end(1):]}'
    return page


def report(results: Results, *, publish: bool) -> None:
    """Exits with an error if a round has failed. The page then names that round."""
    is_suite = results.record['settings']['loads'] in SUITES
    sections = (suite_table, cost_table) if is_suite else (setup, against_etcd, against_redis, ceiling, switches, convergence, simulation)
    texts = [section(results) for section in (details, *sections)]
    print('', *(text for text in texts if not text.endswith('---|')), sep='\n\n', flush=True)  # only tables with rows
    if publish and is_suite:
        sys.exit(f'{PAGE.name} has no generated section for a suite; nothing was published')
    if publish:
        for path in SECTIONS:
            path.write_text(fill(path, path.read_text(encoding='utf-8'), results), encoding='utf-8')
        results.save(PAGE.with_suffix('.json'))
        # Debian installs Matplotlib for its own interpreter, which need not be the first on PATH.
        subprocess.run(['/usr/bin/python3', HERE / 'peers_plot.py', PAGE.with_suffix('.json'), PAGE.with_suffix('.svg')], check=True)
    if failures := results.failures():
        sys.exit('\n'.join(['', 'These rounds FAILED and are left out above:', *failures]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('results', type=pathlib.Path, help='JSON file of peers_bench.py')
    parser.add_argument('--publish', action='store_true', help='update the README, the performance pages, the plot and the JSON file')
    given = parser.parse_args()
    report(Results.read(given.results), publish=given.publish)


if __name__ == '__main__':
    main()
