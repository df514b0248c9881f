#!/usr/bin/env python3
"""Prints the Ninja targets that a selection of Meson's tests needs, one per line."""
import argparse
import json
import os
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple


class Test(NamedTuple):
    name: str  # not unique: a unit test and a test of real nodes may share it
    suites: frozenset[str]
    targets: frozenset[str]


def select(build: Path, suites: Sequence[str] = (), excluded: Sequence[str] = ()) -> list[Test]:
    """The tests that `meson test` runs with these values of --suite and --no-suite."""
    tests, targets = (json.loads((build / 'meson-info' / f'intro-{name}.json').read_bytes()) for name in ('tests', 'targets'))
    files = {target['id']: os.path.relpath(target['filename'][0], build.resolve()) for target in targets}
    selected = []
    for test in tests:
        own = frozenset(suite.partition(':')[2] for suite in test['suite'])
        if own.isdisjoint(excluded) and (not suites or not own.isdisjoint(suites)):
            selected.append(Test(test['name'], own, frozenset(files[target] for target in test['depends'])))
    return selected


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('build', type=Path)
    parser.add_argument('--suite', action='append', default=[])
    parser.add_argument('--no-suite', action='append', default=[])
    arguments = parser.parse_args()
    tests = select(arguments.build, arguments.suite, arguments.no_suite)
    if not tests:
        parser.error('no test is in these suites')
    print(*sorted({target for test in tests for target in test.targets}), sep='\n')


if __name__ == '__main__':
    main()
