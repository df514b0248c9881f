#!/usr/bin/env python3
"""Compares the runs per CPU second of simulator builds on the same scenarios and seeds. The first one is the baseline.

The programs take turns, one seed of each scenario at a time, so that a change in the machine's speed affects all of them.
"""
import argparse
import dataclasses
import json
import pathlib
import resource
import subprocess
import sys
import tempfile


@dataclasses.dataclass
class Total:
    runs: int = 0
    events: int = 0
    cpu_s: float = 0.0


def children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def run_batch(program: str, suite: pathlib.Path, seeds: range, total: Total) -> None:
    """Adds one `run` to `total`. Its CPU time includes the worker and the determinism reruns."""
    with tempfile.TemporaryDirectory() as directory:
        report = pathlib.Path(directory) / 'report.json'
        before = children_cpu_s()
        done = subprocess.run([program, 'run', str(suite), '--seeds', str(len(seeds)), '--first-seed', str(seeds.start), '-j1',
                               '--shrink', '0', '--json', str(report)], capture_output=True, text=True, check=False)
        total.cpu_s += children_cpu_s() - before
        if done.returncode != 0:
            sys.exit(f'{program} exited with code {done.returncode}\n{done.stdout}{done.stderr}')
        result = json.loads(report.read_text(encoding='utf-8'))
    total.runs += result['runs']
    total.events += result['events']


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('programs', nargs='+', metavar='PROGRAM', help='a quorate-sim')
    parser.add_argument('--suite', type=pathlib.Path, required=True, help='a directory of scenarios that all programs accept')
    parser.add_argument('--rounds', type=int, default=30, help='seeds of each scenario (default 30)')
    given = parser.parse_args()
    scenarios = len(list(given.suite.glob('*.json')))
    if scenarios == 0 or given.rounds < 1:
        parser.error('there is nothing to run: --suite needs a *.json file, and --rounds must be at least 1')
    totals = {program: Total() for program in given.programs}
    for first_seed in range(1, given.rounds * scenarios + 1, scenarios):
        for program, total in totals.items():
            run_batch(program, given.suite, range(first_seed, first_seed + scenarios), total)
    baseline = totals[given.programs[0]]
    print('| program | runs | runs per CPU second | ratio | events per CPU second |\n|---|---|---|---|---|')
    for program, total in totals.items():
        print(f'| {program} | {total.runs} | {total.runs / total.cpu_s:.1f} | {baseline.cpu_s / total.cpu_s:.2f} '
              f'| {total.events / total.cpu_s:,.0f} |')


if __name__ == '__main__':
    main()
