#!/usr/bin/env python3
"""Rewrites the tables in docs/reference/invariants.md from those in sim/check/ids.cc."""
import argparse
import json
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCE = ROOT / 'sim/check/ids.cc'
PAGE = ROOT / 'docs/reference/invariants.md'
HEADER = '| id | invariant |\n|---|---|\n'
STRING = r'"(?:[^"\\]|\\.)*"'


def joined(literals: str) -> str:
    return ''.join(map(json.loads, re.findall(STRING, literals)))


def table(source: str) -> str:
    rows = re.findall(rf'\{{Check::\w+,\s+"([^"]+)",((?:\s+{STRING})+),', source)
    return HEADER + ''.join(f'| {name} | {joined(text)} |\n' for name, text in rows)


def generate(source: str, page: str) -> str:
    sections = re.split(r'// (## .*)\n', source)[1:]
    prose = re.split(re.escape(HEADER) + r'(?:\|.*\n)*', page)
    headings = [heading for text in prose[:-1] for heading in re.findall(r'^## .*', text, re.M)[-1:] or ['']]
    if headings != sections[::2]:
        sys.exit(f'{PAGE} has tables of IDs under {headings}, but {SOURCE} has the sections {sections[::2]}')
    return ''.join(text + table(rows) for text, rows in zip(prose, sections[1::2])) + prose[-1]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--check', action='store_true', help='write nothing, and fail if the page is stale')
    arguments = parser.parse_args()
    page = PAGE.read_text(encoding='utf-8')
    generated = generate(SOURCE.read_text(encoding='utf-8'), page)
    if not arguments.check:
        PAGE.write_text(generated, encoding='utf-8')
    elif generated != page:
        sys.exit(f'{PAGE} is stale; run tools/lib/invariants_page.py')


if __name__ == '__main__':
    main()
