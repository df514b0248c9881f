#!/usr/bin/env python3
"""Measures how much CPU time `quorate-sim run` and `explore` need to find planted bugs with the shipped scenarios.

Without names it measures the blind mutants (tests/mutants/blind), for which nobody has written a scenario. A failure
counts only if the unpatched simulator passes the same run. Results are cached until the sources or scenarios change.
With --why it also measures whether `quorate-sim why` names the step that made each first failure likely.
"""
import argparse
import concurrent.futures
import json
import os
import shlex
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, TypedDict

import mutant_builds
import mutant_page
import mutant_patches
import mutant_runs

METHODS = ['run', 'explore']
NO_RUN_LIMIT_S = 86_400  # on a busy machine, a limit in real time would count as a failure
WHY_BUDGET_S = 120  # of CPU time: a minute on two cores
MIN_RISE_PERCENT = 25  # well above the sampling error of a point


class Detection(TypedDict):
    caught_by: str  # empty: not found
    cpu_s: float
    runs: int
    replay: list[str]  # the arguments of quorate-sim that repeat the failure


def cpu_seconds(pid: int) -> float:
    """Of a process and its descendants, running or ended."""
    try:
        fields = Path(f'/proc/{pid}/stat').read_text(encoding='utf-8').rpartition(')')[2].split()
        children = Path(f'/proc/{pid}/task/{pid}/children').read_text(encoding='utf-8').split()
    except OSError:
        return 0
    return sum(map(int, fields[11:15])) / os.sysconf('SC_CLK_TCK') + sum(cpu_seconds(int(child)) for child in children)


def run_for(command: list[str], budget_s: int) -> tuple[Any, float]:
    """Interrupts the simulator once it has used the CPU time. Returns its JSON report, if any, and the time that it used."""
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / 'report.json'
        cpu_s = 0.0
        with subprocess.Popen([*command, '-j1', '--json', str(file)], cwd=mutant_patches.ROOT, stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as process:
            while process.poll() is None and cpu_s < budget_s:
                time.sleep(0.05)
                cpu_s = max(cpu_s, cpu_seconds(process.pid))
            process.send_signal(signal.SIGINT)
        return json.loads(file.read_text(encoding='utf-8')) if file.exists() else None, cpu_s


def search(program: Path, method: str, first_seed: int, budget_s: int) -> Detection:
    """Runs one worker until the first failure, or until the CPU time is used up."""
    report, cpu_s = run_for([str(program), method, *mutant_runs.SUITES, '--seeds', '1000000', '--first-seed', str(first_seed),
                             '--fail-fast', '--shrink', '0', '--run-limit', str(NO_RUN_LIMIT_S)], budget_s)
    failures = [finding for finding in report['findings'] if finding['verdict'] != 'unknown']
    if not failures:
        return Detection(caught_by='', cpu_s=budget_s, runs=report['runs'], replay=[])
    return Detection(caught_by=failures[0]['checker'], cpu_s=round(cpu_s, 1), runs=report['runs'],
                     replay=shlex.split(failures[0]['replay'], comments=True)[1:])


def explain(program: Path, detection: Detection) -> str:
    """Runs `why` on the unshrunk failure, and describes its result."""
    report, cpu_s = run_for([str(program), 'why', *detection['replay'][1:], '--deadline', str(NO_RUN_LIMIT_S)], WHY_BUDGET_S)
    turning_point = report and report['turning_point']
    if not turning_point:
        return f'no step, {cpu_s:.0f} s'
    before = report['points'][report['points'].index(turning_point) - 1]
    is_named = turning_point.get('exact') and turning_point['percent'] - before['percent'] >= MIN_RISE_PERCENT
    named = 'a fault' if turning_point.get('fault') else 'a step'
    return f'{named if is_named else "no step"}, {before["percent"]}% to {turning_point["percent"]}%, {cpu_s:.0f} s'


class Measurement:
    def __init__(self, options: argparse.Namespace, mutant_count: int) -> None:
        self.options = options
        self.builds = mutant_builds.Builds(options.jobs, mutant_count)
        self.control: Path = self.builds.build(self.builds.base)
        self.cache = mutant_runs.Verdicts(options.fresh)
        self.explanations: dict[str, str] = {}  # by mutant
        self.scenarios: str = mutant_builds.hash_of(mutant_builds.files_of(mutant_runs.SUITES))

    def detect(self, program: Path, method: str) -> Detection:
        key = f'detection {method} {program.name} {self.scenarios} {self.options.first_seed} {self.options.seconds}'
        detection: Detection | None = self.cache.get(key)
        if detection is None:
            detection = search(program, method, self.options.first_seed, self.options.seconds)
            replay = [str(self.control), *detection['replay']]
            if detection['caught_by'] and subprocess.run(replay, capture_output=True, check=False).returncode != 0:
                raise mutant_runs.RunError(f'the unpatched simulator fails too: {shlex.join(replay)}')
            self.cache.put(key, detection)
        return detection

    def of(self, mutant: mutant_patches.Mutant) -> dict[str, Detection]:
        """By method; empty if the mutant could not be measured."""
        try:
            program = self.builds.build(self.builds.sources_of(mutant))
            detections = {method: self.detect(program, method) for method in self.options.methods}
        except (mutant_builds.BuildError, mutant_runs.RunError) as error:
            print(f'{mutant.name}: {error}', file=sys.stderr, flush=True)
            return {}
        first = detections[self.options.methods[0]]
        if self.options.why and first['caught_by']:
            self.explanations[mutant.name] = explain(program, first)
        print(f'{mutant.name}:', *(f'{method} {cell(one)};' for method, one in detections.items()),
              self.explanations.get(mutant.name, ''), file=sys.stderr, flush=True)
        return detections


def cell(detection: Detection) -> str:
    return f'{detection["cpu_s"]:.0f} s, {detection["caught_by"]}' if detection['caught_by'] else 'not found'


def summary_rows(label: str, results: list[dict[str, Detection]], methods: list[str]) -> list[list[str]]:
    """In the median and the total, a bug that was not found counts with the whole budget."""
    rows = []
    for method in methods:
        times = [result[method]['cpu_s'] for result in results]
        found = sum(bool(result[method]['caught_by']) for result in results)
        rows.append([label, f'`{method}`', f'{found} of {len(results)}', f'{statistics.median(times):.0f} s', f'{sum(times):.0f} s'])
    return rows


def main() -> int:
    parser = argparse.ArgumentParser(prog='tools/dev detection', description=__doc__)
    parser.add_argument('names', nargs='*', metavar='NAME', help='mutants, areas, or the sets held-out and tuning (default: both)')
    parser.add_argument('--seconds', type=int, default=300, help='CPU seconds for each mutant and method (default: 300)')
    parser.add_argument('--first-seed', type=int, default=1, metavar='N')
    parser.add_argument('--method', dest='methods', choices=METHODS, action='append', help='default: both')
    parser.add_argument('--why', action='store_true', help='also run `why` on the failures that the first method finds')
    parser.add_argument('-j', dest='jobs', type=int, default=os.cpu_count() or 1, metavar='N', help='mutants at a time')
    parser.add_argument('--fresh', action='store_true', help='ignore cached results')
    options = parser.parse_args()
    options.methods = options.methods or METHODS
    known = mutant_patches.load_all(mutant_patches.BLIND)[0] + mutant_patches.load_all()[0]
    mutants = []
    for name in options.names or mutant_patches.BLIND_SETS:
        named = [mutant for mutant in known if name in (mutant.name, mutant.header.get('set'), mutant.header.get('area'))]
        if not named:
            parser.error(f'no mutant "{name}" whose patch applies')
        mutants += named
    measurement = Measurement(options, len(mutants))
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(measurement.of, mutants))
    by_set: dict[str, list[dict[str, Detection]]] = {}
    rows = []
    for mutant, result in zip(mutants, results):
        if result:
            label = mutant.header.get('set', 'directed')
            by_set.setdefault(label, []).append(result)
            if 'area' in mutant.header:
                by_set.setdefault(f'{label}: {mutant.header["area"]}', []).append(result)
            rows.append([mutant.name, label, *map(cell, result.values())])
    summary = [row for label, those in sorted(by_set.items()) for row in summary_rows(label, those, options.methods)]
    print(*mutant_page.table(['bugs', 'method', 'found', 'median CPU time', 'total CPU time'], summary), '',
          *mutant_page.table(['bug', 'set', *(f'`{method}`' for method in options.methods)], rows), sep='\n')
    if options.why:
        print('', *mutant_page.table(['bug', '`why` names'], sorted(measurement.explanations.items())), sep='\n')
    return 0 if all(results) else int(mutant_runs.SIMULATOR_BUG)


if __name__ == '__main__':
    sys.exit(main())
