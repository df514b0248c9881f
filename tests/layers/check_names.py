#!/usr/bin/env python3
"""Fails when two sources of a room give the same name to something of their own.

A room's sources are compiled a dozen at a time (meson.build), where their anonymous namespaces are one: a call could go to
the neighbour's overload in silence, and a new file could move two old ones together. Relies on the format: what an anonymous
namespace declares begins in the first column.

usage: check_names.py ROOT
"""
import collections
import pathlib
import re
import sys

# Patterns of the directories whose sources may share a unity batch.
ROOMS = ['engine', 'storage', 'net', 'node', 'tools', 'sim/(check|history)', 'sim/(history|report)', 'sim/(programs/)?protocols',
         'sim/(cases|explore|(programs/)?scenario)', 'sim/(client|faults|machine|network|phases|programs/(client|monitor)|shared|world)',
         'sim/(cli|programs/(host|report)|report|shrink)']
ANONYMOUS = re.compile(r'^namespace \{$(.*?)^\}  // namespace$', re.M | re.S)
TYPE = re.compile(r'(?:struct|class|enum class|enum) (\w+)')
# The word before the first (, =, {, [ or ; unless it is a member's. Aliases may be repeated, or the compiler says why not.
OTHER = re.compile(r'(?!using |namespace |template |static_assert)\w[^(={\[;]*[ *&](\w+) ?[(={\[;]')


def own_names(text):
    lines = (line for body in ANONYMOUS.findall(text) for line in body.splitlines())
    return {found[1] for line in lines if (found := TYPE.match(line) or OTHER.match(line))} - {'operator'}


def clashes(root):
    """[(name, paths)]"""
    places = collections.defaultdict(list)
    for room in ROOMS:
        for source in sorted((pathlib.Path(root) / room.split('/')[0]).rglob('*.cc')):
            path = source.relative_to(root).as_posix()
            if re.match(room + '/', path) and source.name != 'main.cc':  # compiled alone
                for name in own_names(source.read_text(encoding='utf-8')):
                    places[room, name].append(path)
    return [(name, paths) for (_, name), paths in sorted(places.items()) if len(paths) > 1]


def main(arguments):
    found = clashes(arguments[0])
    for name, paths in found:
        print(f'{name}: in {" and ".join(paths)}: share it, or name each for what it is')
    return 1 if found else 0


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
