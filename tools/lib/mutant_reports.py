#!/usr/bin/env python3
"""Checks that failure reports show the cause: the first 40 lines must contain the step at which a mutant first misbehaves.

That step is the first at which the traces of shrunk.json differ with and without the patch. If the patch changes only
state that no trace shows, it is the mutant's last step. The report is a ranking, so 80% of the mutants must pass.

Exit codes: 0 success; 4 too few passed.
"""
import argparse
import concurrent.futures
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import mutant_builds
import mutant_patches
from mutants import sample_of

GATE = 4
SAMPLE = 40
OPENING_LINES = 40


def output_of(program: Path, *arguments: str | Path) -> str:
    return subprocess.run([program, *arguments], capture_output=True, text=True, errors='replace', check=False).stdout


def first_different_event(program: Path, control: Path, scenario: Path) -> int | None:
    """Marks are left out: they say which code ran, not what it did."""
    traces = [[line for line in output_of(one, 'replay', scenario, '--trace').splitlines()
               if re.match(r'\d+ \d+\.\d{9} (?!mark )', line)] for one in (program, control)]
    for lines in zip(*traces):
        if lines[0] != lines[1]:
            return min(int(line.split()[0]) for line in lines)
    return int(traces[0][-1].split()[0]) if traces[0] else None


def judge(mutant: mutant_patches.Mutant, program: Path, control: Path, shrink_s: int) -> tuple[bool, str]:
    """Whether the report of the mutant's directed scenario shows the step, and a line that says so."""
    with tempfile.TemporaryDirectory() as directory:
        output_of(program, 'run', mutant_patches.PATCHES / f'{mutant.name}.json', '--seeds', str(mutant.schedule_seeds),
                  '--first-seed', '1', '--fail-fast', '-j1', '--shrink', str(shrink_s), '--out', directory)
        shrunk = next(Path(directory).glob('*/shrunk.json'), None)
        if shrunk is None:
            return False, 'MISSED: no shrunk failure'
        event = first_different_event(program, control, shrunk)
        story = shrunk.with_name('story.txt').read_text(encoding='utf-8', errors='replace').splitlines()
    for number, line in enumerate(story[:OPENING_LINES], 1):
        if re.match(rf'[> ] {event} ', line):
            return True, f'{shrunk.parent.name}: event {event} is on line {number}'
    return False, f'{shrunk.parent.name}: MISSED event {event}'


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('names', nargs='*', metavar='NAME', help='mutants (default: a sample)')
    parser.add_argument('--sample', default='reports', metavar='TEXT', help='any other text selects another sample')
    parser.add_argument('--count', type=int, default=SAMPLE, metavar='N', help=f'the size of the sample (default: {SAMPLE})')
    parser.add_argument('--shrink', type=int, default=30, metavar='S', help='seconds to shrink each failure (default: 30)')
    arguments = parser.parse_args()
    known = {mutant.name: mutant for mutant in mutant_patches.load_all()[0] if mutant_patches.schedule_of(mutant.name)}
    if unknown := set(arguments.names) - set(known):
        parser.error(f'no mutant with a directed scenario: {" ".join(sorted(unknown))}')
    names = arguments.names or sample_of(list(known), arguments.count, arguments.sample)
    jobs = os.cpu_count() or 1
    builds = mutant_builds.Builds(jobs, len(names))
    control = builds.build(builds.sources_of(None))

    def run(name: str) -> bool:
        is_shown, text = judge(known[name], builds.build(builds.sources_of(known[name])), control, arguments.shrink)
        print(f'{name:50} {text}', flush=True)
        return is_shown

    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        shown = sum(pool.map(run, names))
    print(f'{shown} of {len(names)} reports show the first wrong step')
    return 0 if 5 * shown >= 4 * len(names) else GATE


if __name__ == '__main__':
    sys.exit(main())
