#!/usr/bin/env python3
"""Fails when two builds of quorate-sim do not run the same seeds in the same way.

usage: compare_builds.py [--suite PATH] [--seeds N] [--first-seed N] [--traces N] [--variations N] PROGRAM PROGRAM...
Compares the digest over all runs; when it differs, names the first run that does. Then compares the JSON reports and the
schemas. --traces also compares the traces and resolved scenarios of the first N runs, and --variations those of N branches.
"""
import argparse
import itertools
import json
import pathlib
import re
import subprocess
import sys
import tempfile
from typing import Any, Iterator


def run_suite(program, arguments, folder):
    """The report of `program` on the suite."""
    report = pathlib.Path(folder) / 'report.json'
    report.unlink(missing_ok=True)
    done = subprocess.run([program, 'run', arguments.suite, '--seeds', str(arguments.seeds), '--first-seed',
                           str(arguments.first_seed), '--json', str(report)], capture_output=True, text=True,
                          check=False)
    if done.returncode != 0 and not report.is_file():
        sys.exit(f'{program} exited with {done.returncode}\n{done.stdout}{done.stderr}')
    return json.loads(report.read_text(encoding='utf-8'))


def digest_of(program, file, seed):
    done = subprocess.run([program, 'replay', file, '--seed', str(seed), '--digest'], capture_output=True, text=True,
                          check=False)
    return done.stdout.strip()


def in_run_order(files):
    """One cycle of a suite's runs, as in sim/cli/file_order.h."""
    runs = []
    for position, file in enumerate(files):
        given = re.search(r'"weight"\s*:\s*(\d+)', pathlib.Path(file).read_text(encoding='utf-8'))
        weight = int(given[1]) if given else 10
        runs += [(k / weight, position) for k in range(weight)]
    return [files[position] for _, position in sorted(runs)]


def name_first_difference(programs, files, arguments):
    files = in_run_order(files)
    for number in range(arguments.seeds):
        file, seed = files[number % len(files)], arguments.first_seed + number
        found = {program: digest_of(program, file, seed) for program in programs}
        if len(set(found.values())) > 1:
            print(f'quorate-sim replay {file} --seed {seed}')
            for program, digest in found.items():
                print(f'  {digest}  {program}')
            return
    print('every single run has the same digest in all builds; only the combined digest differs')


def are_equal(what: str, texts: dict[str, str]) -> bool:
    """Prints the first line in which the programs' texts differ."""
    for number, lines in enumerate(itertools.zip_longest(*(text.split('\n') for text in texts.values())), 1):
        if len(set(lines)) > 1:
            print(f'{what}: line {number} differs')
            for program, line in zip(texts, lines):
                print(f'  {program}: {line!s:.300}')
            return False
    return True


def report_text(report: dict[str, Any]) -> str:
    """Without what names the build."""
    text = json.dumps({key: value for key, value in report.items() if key not in ('version', 'commit')}, indent=1)
    return re.sub(r'"replay": ".*? replay (.*)# commit [^,]*', r'"replay": "replay \1# commit', text)


def output_of(program: str, command: list[str]) -> str:
    done = subprocess.run([program, *command], capture_output=True, check=False)
    if not done.stdout:
        sys.exit(f'{program} {" ".join(command)} printed nothing\n{done.stderr.decode()}')
    return f'{done.stdout.decode(errors="backslashreplace")}exit code {done.returncode}'


def commands_to_compare(files: list[str], arguments: argparse.Namespace) -> Iterator[list[str]]:
    yield ['schema']
    for number in range(arguments.traces + arguments.variations):
        seed = arguments.first_seed + number
        run = [files[number % len(files)], '--seed', str(seed)]
        if number >= arguments.traces:
            run += ['--variation', f'fault:1200000000:{number + 1},thin:2000000000:1,fault:2500000000:{number + 2}']
        yield ['replay', *run, '--trace', '--digest']
        yield ['resolve', *run]


def main(argv):
    parser = argparse.ArgumentParser()
    parser.add_argument('programs', nargs='+')
    parser.add_argument('--suite', default='scenarios/smoke')
    parser.add_argument('--seeds', type=int, default=16)
    parser.add_argument('--first-seed', type=int, default=1)
    parser.add_argument('--traces', type=int, default=0)
    parser.add_argument('--variations', type=int, default=0)
    arguments = parser.parse_args(argv)
    with tempfile.TemporaryDirectory() as folder:
        reports = {program: run_suite(program, arguments, folder) for program in arguments.programs}
    for program, report in reports.items():
        print(f'{report["digest"]}  {report["runs"]} runs, {report["events"]} events  {program}')
    files = [file['file'] for file in next(iter(reports.values()))['files']]
    if len({report['digest'] for report in reports.values()}) > 1:
        name_first_difference(arguments.programs, files, arguments)
        return 1
    same = are_equal('the JSON report', {program: report_text(report) for program, report in reports.items()})
    for command in commands_to_compare(files, arguments):
        same &= are_equal(' '.join(command), {program: output_of(program, command) for program in arguments.programs})
    return 0 if same else 1


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
