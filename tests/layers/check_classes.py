#!/usr/bin/env python3
"""Fails when a class of the simulator's checkers or phases has too many methods to be about one subject.

Every declared function counts: overloads, constructors, operators, and inline and private methods. A nested class counts on its own.

usage: check_classes.py ROOT
"""
import dataclasses
import pathlib
import re
import sys
from collections.abc import Iterator

DIRECTORIES = ['sim/check', 'sim/phases']
MAX_METHODS = 45

NOT_CODE = re.compile(r'''//[^\n]*|/\*.*?\*/|^#[^\n]*|"(?:\\.|[^"\\])*"|(?<!\w)'(?:\\.|[^'\\])*\'''', re.M | re.S)
# The text before the brace that opens a class.
CLASS_HEAD = re.compile(r'(?<!enum )\b(?:class|struct|union) ([\w:]*\w)(?: final)?\s*(?::[^:(][^(]*)?$')
TEMPLATE_ARGUMENTS = re.compile(r'<[^<>]*>')
# A parenthesis before any `=`. After one, it belongs to the initializer of a data member.
METHOD = re.compile(r'(?!\s*(?:friend|static_assert|using)\b)[^=(]*(?:\boperator\b|\()')


@dataclasses.dataclass
class Scope:
    class_name: str | None  # None for a namespace, a function's body or an initializer
    methods: int = 0
    declaration: str = ''  # its text so far, without what is in braces


def is_method(declaration: str) -> bool:
    declaration = re.sub(r'\b(?:public|protected|private):', '', declaration)
    while TEMPLATE_ARGUMENTS.search(declaration):
        declaration = TEMPLATE_ARGUMENTS.sub('', declaration)
    return METHOD.match(declaration) is not None


def method_counts(source: str) -> Iterator[tuple[str, int]]:
    """The name of each class in the C++ source, and its number of methods."""
    scopes = [Scope(None)]
    for text, delimiter, following in re.findall(r'([^{};]*)([{};])(?=\s*(.?))', NOT_CODE.sub('', source)):
        scopes[-1].declaration += text
        if delimiter == '{':
            head = CLASS_HEAD.search(scopes[-1].declaration)
            scopes.append(Scope(head[1] if head else None))
            continue
        if delimiter == '}':
            closed = scopes.pop()
            if closed.class_name:
                yield closed.class_name, closed.methods
            if following in ',){':  # the braces were a default argument or a member's initializer
                continue
        scope = scopes[-1]
        if scope.class_name and is_method(scope.declaration):
            scope.methods += 1
        scope.declaration = ''


def main(arguments: list[str]) -> int:
    root = pathlib.Path(arguments[0])
    paths = sorted(path for directory in DIRECTORIES for path in (root / directory).rglob('*') if path.suffix in ('.h', '.cc'))
    problems = [f'{path.relative_to(root)}: {name} has {count} methods, and the limit is {MAX_METHODS}: divide it by subject'
                for path in paths for name, count in method_counts(path.read_text(encoding='utf-8')) if count > MAX_METHODS]
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
