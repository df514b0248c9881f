#!/usr/bin/env python3
"""Runs clang-tidy, flake8, mypy and shellcheck on the files that lint_exempt.txt does not list.

Exit codes: 0 no findings; 1 findings; 64 wrong usage.
"""
import argparse
import os
import pathlib
import re
import subprocess
import sys

import lint_cpp

ROOT = pathlib.Path(__file__).resolve().parents[2]
EXEMPT = pathlib.Path(__file__).with_name('lint_exempt.txt')
# Directories with build output, downloads or run-time data. Hidden ones are skipped too, except .ci.
GENERATED = re.compile(r'build[^/]*|out|quorate-[^/]*|(.*/)?(__pycache__|node_modules)|(?!\.ci$)(.*/)?\.[^/]*')
LANGUAGES = {'.cc': 'c++', '.h': 'c++', '.py': 'python', '.sh': 'shell'}


def language_of(file: pathlib.Path) -> str:
    """'c++', 'python', 'shell', or '' for any other file."""
    if file.suffix:
        return LANGUAGES.get(file.suffix, '')
    with open(file, 'rb') as content:
        first = content.readline(200)
    if re.match(rb'#!.*\b(ba)?sh\b', first):
        return 'shell'
    return 'python' if re.match(rb'#!.*\bpython', first) else ''


def new_files(root: pathlib.Path, exempt: set[str]) -> dict[str, str]:
    """{path relative to `root`: language}. Does not use git, so it works in a shallow clone and in an exported tree."""
    found = {}
    for directory, subdirectories, names in os.walk(root):
        here = pathlib.Path(directory).relative_to(root)
        subdirectories[:] = [name for name in subdirectories if not GENERATED.fullmatch((here / name).as_posix())]
        for name in names:
            path = (here / name).as_posix()
            if path not in exempt and (root / path).is_file() and (language := language_of(root / path)):
                found[path] = language
    return dict(sorted(found.items()))


def run(root: pathlib.Path, command: list[str], files: list[str]) -> bool:
    if not files:
        return True
    print(f'{command[0]}: {len(files)} files', flush=True)
    return subprocess.run([*command, *files], cwd=root, check=False).returncode == 0


def lint(root: pathlib.Path, new: dict[str, str], selected: list[str]) -> bool:
    """Runs every linter, also after one has failed. True if none has a finding."""
    cpp, python, shell = ([path for path in selected if new[path] == language] for language in ('c++', 'python', 'shell'))
    # mypy sees the types of the files on its command line only, so it gets all annotated files or none.
    typed = [path for path, language in new.items() if language == 'python' and not path.startswith('tests/')]
    return all([
        run(root, ['flake8'], python),
        run(root, ['mypy', '--scripts-are-modules', '--no-error-summary'], typed if set(typed) & set(python) else []),
        run(root, ['shellcheck', '--external-sources', '--source-path=SCRIPTDIR'], shell),
        lint_cpp.check(root, cpp, [path for path, language in new.items() if language == 'c++']),
    ])


def main(argv: list[str]) -> int:
    parser = argparse.ArgumentParser(prog='tools/dev lint', description=__doc__)
    parser.add_argument('files', nargs='*', type=pathlib.Path, metavar='FILE', help='default: every file that is not exempt')
    try:
        files = parser.parse_args(argv).files
    except SystemExit as stop:
        return 64 if stop.code else 0
    exempt = set(EXEMPT.read_text(encoding='utf-8').splitlines())
    new = new_files(ROOT, exempt)
    selected = []
    for file in files:
        if not file.is_file() or not file.resolve().is_relative_to(ROOT):
            print(f'tools/dev lint: {file} is not a file in this checkout', file=sys.stderr)
            return 64
        path = file.resolve().relative_to(ROOT).as_posix()
        if path in new:
            selected.append(path)
        else:
            print(f'{path}: skipped ({"exempt" if path in exempt else "not a C++, Python or shell source"})')
    return 0 if lint(ROOT, new, selected if files else list(new)) else 1


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
