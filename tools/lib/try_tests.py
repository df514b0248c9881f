#!/usr/bin/env python3
"""`tools/dev try`: compiles the edited sources, links them over the last build and runs tests.

usage: try_tests.py BUILD_DIRECTORY TEST... [OPTION_OF_MESON_TEST...]

If only sources of a unity batch have changed, they are compiled without optimization, and their functions override those of
the old batch. That needs an interposable batch, as the engine's are. Otherwise the batch's other sources are compiled too, and
nothing of the old batch is linked; the compiler cache supplies them from the next edit on.
Ninja builds everything else, such as a batch with a changed header or a new file.

Exit codes: that of `meson test`; 1 if the build fails; 64 wrong usage; 130 interrupted.
"""
import concurrent.futures
import difflib
import itertools
import os
import re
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


def can_override(overlay: Overlay, unit: Unit, edited: list[str], compiled: str) -> bool:
    """Not if the sources export variables or instances of templates: the old batch may have copied or may initialize those."""
    return (overlay.is_interposable(unit)
            and not re.search(r' [BDR] ', overlay.run('nm', '--defined-only', compiled))
            and not any(re.search(rb'\ntemplate [^<]', (overlay.directory / source).read_bytes()) for source in edited))


def compile_edits(overlay: Overlay, unit: Unit, edited: list[str]) -> tuple[list[str], list[str]]:
    """Returns the objects that override the batch, and those that take its place."""
    compiled, rest = f'try/{unit.output}.edited.o', f'try/{unit.output}.rest.o'
    say(f'compiling {" ".join(source.removeprefix("../") for source in edited)}')
    sys.stderr.write(overlay.compile(unit, edited, compiled, '-O0'))
    if can_override(overlay, unit, edited, compiled):
        return [compiled], [unit.output]
    say('compiling the rest of the batch, which takes up to a minute the first time')
    sys.stderr.write(overlay.compile(unit, [source for source in unit.sources if source not in edited], rest, '-O0'))
    return [], [compiled, rest]


def build(overlay: Overlay, targets: set[str]) -> None:
    units = {unit.output: unit for unit in overlay.units(*(target for target in targets if not target.endswith('.a')))}
    edits = {output: edited for output, unit in units.items() if (edited := edited_sources(overlay, unit))}
    for_ninja = {path for output in edits for path in overlay.inputs(output)}  # among them, generated headers
    to_link = {}  # for each program, its edited batches
    for target in targets:
        files = overlay.linked_files(target)
        affected = [path for path, members in files.items() if not edits.keys().isdisjoint(members)]
        if affected and not target.endswith('.a'):
            to_link[target] = [member for path in affected for member in files[path] if member in edits]
            for_ninja |= files.keys() - affected
            for_ninja |= {member for path in affected for member in files[path] if member not in edits}
        else:
            for_ninja.add(target)
    run_ninja(overlay, for_ninja)
    overrides, replacements = {}, {}
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        jobs = {output: pool.submit(compile_edits, overlay, units[output], edited) for output, edited in edits.items()}
        for output, job in jobs.items():
            overrides[output], replacements[output] = job.result()
    for target, batches in to_link.items():
        # In place, because tests and the CLI find the programs by their paths.
        overlay.link(target, replacements, overlay.directory / target, [path for batch in batches for path in overrides[batch]])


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
