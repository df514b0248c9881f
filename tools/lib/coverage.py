#!/usr/bin/env python3
"""Lists the lines of engine/ that the standard suites never execute, and their total for each directory.

Only the engine is compiled again, with GCC's counters. It is linked with the other objects of the ordinary build, in
build/coverage/. GCOV names the program that reads the counters, if it is not gcov.
A line's kind is "assertion", "printer", "function" (never called) or "branch".

Exit codes: 0 success; 1 the build or a simulation has failed; 64 wrong usage; 69 the compiler is not GCC; 130 interrupted.
"""
import argparse
import collections
import concurrent.futures
import dataclasses
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NoReturn

from overlay import BuildError, Overlay, Unit

ROOT = Path(__file__).resolve().parents[2]
SIMULATOR = 'sim/quorate-sim'
KINDS = ('branch', 'function', 'printer', 'assertion')
# The engine throws nothing, so the code that cleans up after an exception would only add lines that cannot run.
COUNTER_FLAGS = ('--coverage', '-fprofile-exclude-files=^/usr/', '-fno-exceptions', '-w')
ASSERTION = re.compile(r'\b(REQUIRE|INVARIANT|UNREACHABLE)\(')
PRINTER = re.compile(r'::(Render\w*|Show|Describe\w*|NameOf|\w+Text|AbslStringify|operator<<|TermOf\w*)[(<\[]'
                     r'|::Fields(\[abi:|\(std::variant)')

# A suite kills its worker processes, or they call _exit. Neither would write the counters.
WORKER_HOOKS = '''
#include <signal.h>
extern "C" {
void __gcov_dump();
[[noreturn]] void __real__exit(int);
int __real_kill(pid_t, int);
void __wrap__exit(int code) {
  signal(SIGUSR2, SIG_IGN);
  __gcov_dump();
  __real__exit(code);
}
int __wrap_kill(pid_t pid, int number) { return __real_kill(pid, number == SIGKILL ? SIGUSR2 : number); }
}
[[maybe_unused]] static const auto previous = signal(SIGUSR2, [](int) { __wrap__exit(1); });
'''


@dataclasses.dataclass
class Source:
    """What gcov reports of one file, merged over all objects and all instances of templates."""
    counts: collections.Counter[int] = dataclasses.field(default_factory=collections.Counter)
    functions: list[tuple[range, str]] = dataclasses.field(default_factory=list)

    def kind_of(self, number: int, text: str) -> str:
        enclosing = [(lines, name) for lines, name in self.functions if number in lines]
        if ASSERTION.search(text):
            return 'assertion'
        if any(PRINTER.search(name) for _, name in enclosing):
            return 'printer'
        widest = max((lines for lines, _ in enclosing), key=len, default=range(0))
        return 'branch' if any(self.counts[line] for line in widest) else 'function'


def note(text: str) -> None:
    print(f'tools/dev coverage: {text}', file=sys.stderr, flush=True)


def instrument(overlay: Overlay, unit: Unit) -> str:
    """Returns the unit's object with counters. It is compiled only if the ordinary one is newer."""
    output = f'coverage/{Path(unit.output).name}'
    path = overlay.directory / output
    if not path.is_file() or path.stat().st_mtime_ns < (overlay.directory / unit.output).stat().st_mtime_ns:
        note(f'compiling {path.name}')
        Path(f'{path}.gcda').unlink(missing_ok=True)
        overlay.compile(unit, unit.sources, output, *COUNTER_FLAGS)
    return output


def build(overlay: Overlay, program: str, jobs: int) -> list[str]:
    """Links `program` with counters in the engine, as coverage/program. Returns the objects that have them."""
    with overlay.locked():
        if subprocess.call(['ninja', f'-j{jobs}', program], cwd=overlay.directory, env=overlay.environment, stdout=sys.stderr):
            raise BuildError('')
        units = [unit for unit in overlay.units(program) if unit.output.startswith('engine/')]
        with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
            objects = list(pool.map(lambda unit: instrument(overlay, unit), units))
        (overlay.directory / 'coverage/hooks.h').write_text(WORKER_HOOKS, encoding='utf-8')
        overlay.compile(units[0], ['coverage/hooks.h'], 'coverage/hooks.o', '-w')
        # These objects come first, so that the linker keeps their copies of inline functions.
        overlay.link(program, {unit.output: [] for unit in units}, overlay.directory / 'coverage/program',
                     ['--coverage', '-Wl,--wrap=_exit,--wrap=kill', 'coverage/hooks.o', *objects])
    return objects


def read_counters(overlay: Overlay, objects: Iterable[str], gcov: str) -> dict[str, Source]:
    """Maps the paths of the engine's files, from the root, to their counts."""
    sources: dict[str, Source] = collections.defaultdict(Source)
    for path in objects:
        printed = subprocess.run([gcov, '--json-format', '--stdout', f'{path}.gcno'], cwd=overlay.directory, check=True,
                                 capture_output=True).stdout
        file: Mapping[str, Any]
        for file in json.loads(printed)['files']:
            name = os.path.relpath(overlay.directory / file['file'], overlay.directory.parent)
            if name.startswith('engine/'):
                for line in file['lines']:
                    sources[name].counts[line['line_number']] += line['count']
                sources[name].functions += [(range(function['start_line'], function['end_line'] + 1), function['demangled_name'])
                                            for function in file['functions']]
    return sources


def directory_of(path: str) -> str:
    """engine/replica.cc counts as engine/replica, and engine/host.cc as engine/host."""
    return path.split('/')[1].partition('.')[0] if path.count('/') > 1 or re.match(r'engine/(replica|host)\.', path) else '.'


def report(root: Path, sources: Mapping[str, Source], directories: Sequence[str]) -> str:
    listed = []
    totals: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    for path, source in sorted(sources.items()):
        directory = directory_of(path)
        if directories and directory not in directories:
            continue
        texts = (root / path).read_text(encoding='utf-8').splitlines()
        totals[directory]['lines'] += len(source.counts)
        for number in sorted(number for number, count in source.counts.items() if count == 0):
            kind = source.kind_of(number, texts[number - 1])
            totals[directory].update([kind, 'missed'])
            listed.append(f'{path}:{number}: {kind}: {texts[number - 1].strip()}')
    columns = ('lines', 'missed', *KINDS)
    rows = [*sorted(totals.items()), ('total', sum(totals.values(), collections.Counter[str]()))]
    table = [f'{"directory":<10}' + ''.join(f'{column:>10}' for column in columns)]
    table += [f'{name:<10}' + ''.join(f'{total[column]:>10}' for column in columns) for name, total in rows]
    return '\n'.join([*listed, '', *table])


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        self.exit(64, f'{self.format_usage()}{self.prog}: {message}\n')


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = Parser(prog='tools/dev coverage', description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('directories', nargs='*', metavar='DIRECTORY', help='list only these directories of engine/, such as raft')
    parser.add_argument('--seeds', type=int, default=1000, metavar='N', help='runs of scenarios/smoke (default 1000)')
    parser.add_argument('--nightly-seeds', type=int, default=200, metavar='N', help='runs of scenarios/nightly (default 200)')
    parser.add_argument('--first-seed', type=int, default=1, metavar='N', help='of each suite (default 1)')
    parser.add_argument('--scenarios', type=Path, metavar='PATH', help='run --seeds of this file or directory instead of both suites')
    parser.add_argument('--add', action='store_true', help='add to the counts of earlier calls, if the engine is unchanged')
    parser.add_argument('-j', '--jobs', type=int, default=len(os.sched_getaffinity(0)), metavar='N', help='default: one for each core')
    options = parser.parse_args(arguments)
    if min(options.seeds, options.nightly_seeds, options.first_seed, options.jobs - 1) < 0:
        parser.error('seeds must not be negative, and --jobs must be at least 1')
    options.directories = [name.removeprefix('engine/').rstrip('/') or '.' for name in options.directories]
    known = sorted({'.', *(path.name for path in (ROOT / 'engine').iterdir() if path.is_dir())})
    for name in options.directories:
        if name not in known:
            parser.error(f'engine/ has no directory "{name}"; choose from {", ".join(known)}')
    return options


def main(arguments: Sequence[str]) -> int:
    options = parse(arguments)
    overlay = Overlay(ROOT / 'build')
    compiler = os.environ.get('CXX', 'g++')
    if 'Free Software Foundation' not in overlay.run(*compiler.split(), '--version'):
        note(f'needs GCC, but CXX is {compiler}')
        return 69
    try:
        objects = build(overlay, SIMULATOR, options.jobs)
    except BuildError as error:
        sys.stderr.write(str(error))
        note('the build failed')
        return 1
    work = overlay.directory / 'coverage'
    for counters in [] if options.add else work.glob('*.gcda'):
        counters.unlink()
    suites = ([(options.scenarios.resolve(), options.seeds)] if options.scenarios else
              [(ROOT / 'scenarios/smoke', options.seeds), (ROOT / 'scenarios/nightly', options.nightly_seeds)])
    codes = [subprocess.call([work / 'program', 'run', suite, '--seeds', str(seeds), '--first-seed', str(options.first_seed),
                              '-j', str(options.jobs), '--shrink', '0'], cwd=work, stdout=sys.stderr)
             for suite, seeds in suites if seeds]
    print(report(ROOT, read_counters(overlay, objects, os.environ.get('GCOV', 'gcov')), options.directories))
    if any(codes):
        note('a suite has not passed; see above')
    return 1 if any(codes) else 0


if __name__ == '__main__':
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
