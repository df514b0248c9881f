#!/usr/bin/env python3
"""`tools/dev try`: compiles the edited sources, links them over the last build and runs tests.

usage: try_tests.py BUILD_DIRECTORY TEST... [OPTION_OF_MESON_TEST...]

A unity batch in which only sources have changed is replaced by two unoptimized objects: the edited sources, and the others.
The compiler cache supplies the second from the next edit on. Nothing of the old batch is linked, so a removed function or
test case is gone. Ninja builds everything else, such as a batch with a changed header or a new file.

Exit codes: that of `meson test`; 1 if the build fails; 64 wrong usage; 130 interrupted.
"""
import concurrent.futures
import difflib
import itertools
import os
import subprocess
import sys
from collections.abc import Collection
from pathlib import Path

import meson_tests
from overlay import BuildError, Overlay, Unit


def say(text: str) -> None:
    print(f'tools/dev try: {text}', file=sys.stderr, flush=True)


def edited_sources(overlay: Overlay, unit: Unit) -> list[str]:
    """The sources that are newer than the unit's object. Empty if it is up to date, or if Ninja has to build it."""
    try:
        built = (overlay.directory / unit.output).stat().st_mtime_ns
        newer = {path for path in unit.dependencies if (overlay.directory / path).stat().st_mtime_ns > built}
    except FileNotFoundError:
        return []
    return [source for source in unit.sources if source in newer] if newer < set(unit.sources) else []


def run_ninja(overlay: Overlay, targets: Collection[str]) -> None:
    if targets and subprocess.call(['ninja', *sorted(targets)], cwd=overlay.directory, env=overlay.environment, stdout=sys.stderr):
        raise BuildError('')


def compile_split(overlay: Overlay, units: dict[str, Unit], edits: dict[str, list[str]]) -> dict[str, list[str]]:
    """Returns the objects that replace each edited batch."""
    replacements = {output: [f'try/{output}.edited.o', f'try/{output}.others.o'] for output in edits}
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        jobs = []
        for output, edited in edits.items():
            others = [source for source in units[output].sources if source not in edited]
            say(f'compiling {" ".join(source.removeprefix("../") for source in edited)} (the first time, also the rest of the batch)')
            jobs += [pool.submit(overlay.compile, units[output], sources, part, '-O0')
                     for sources, part in zip((edited, others), replacements[output])]
        for job in jobs:
            sys.stderr.write(job.result())
    return replacements


def build(overlay: Overlay, targets: set[str]) -> None:
    units = {unit.output: unit for unit in overlay.units(*(target for target in targets if not target.endswith('.a')))}
    edits = {output: edited for output, unit in units.items() if (edited := edited_sources(overlay, unit))}
    for_ninja = {path for output in edits for path in overlay.inputs(output)}  # among them, generated headers
    to_link = []
    for target in targets:
        files = overlay.linked_files(target)
        affected = [path for path, members in files.items() if not edits.keys().isdisjoint(members)]
        if affected and not target.endswith('.a'):
            to_link.append(target)
            for_ninja |= files.keys() - affected
            for_ninja |= {member for path in affected for member in files[path] if member not in edits}
        else:
            for_ninja.add(target)
    run_ninja(overlay, for_ninja)
    replacements = compile_split(overlay, units, edits)
    for target in to_link:
        # In place, because tests and the CLI find the programs by their paths.
        overlay.link(target, replacements, overlay.directory / target)


def main(directory: str, *arguments: str) -> int:
    overlay = Overlay(Path(directory).resolve())
    names = list(itertools.takewhile(lambda word: not word.startswith('-'), arguments))
    try:
        with overlay.locked():
            overlay.run('ninja', 'build.ninja')
            tests = meson_tests.select(overlay.directory)
            known = {test.name for test in tests}
            for name in names:
                if name not in known:
                    similar = difflib.get_close_matches(name, known, 1)
                    say(f'no test "{name}"; ' + (f'did you mean "{similar[0]}"?' if similar else 'see tools/dev test --list'))
                    return 64
            build(overlay, {target for test in tests if test.name in arguments for target in test.targets})
        # Unoptimized code needs more time.
        return subprocess.call(['meson', 'test', '-C', directory, '--no-rebuild', '--print-errorlogs', '--timeout-multiplier', '5',
                                *arguments])
    except BuildError as error:
        sys.stderr.write(str(error))
        say('the build failed')
        return 1
    except KeyboardInterrupt:
        return 130


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
