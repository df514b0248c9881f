#!/usr/bin/env python3
"""Prints docs/reference/log-events.md: the events that the sources in node/ log, with the texts of log_event_texts.py.

usage: tools/lib/log_events.py > docs/reference/log-events.md

It fails on an event without a description, a description without an event, and a call whose name or fields it cannot read.
"""
import pathlib
import re
import sys
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import log_event_texts

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / 'docs' / 'reference' / 'log-events.md'
# In this file the private `Write` logs too.
LOGGER = 'node/journal.cc'
TOKEN = re.compile(r'''
    (?P<comment>//[^\n]*|/\*.*?\*/)
  | R"(?P<delimiter>\w*)\(.*?\)(?P=delimiter)"
  | "(?:\\.|[^"\\])*"
  | '(?:\\.|[^'\\])*'
  | \d[\w']*
  | \w+ | :: | \S
''', re.VERBOSE | re.DOTALL)
NAME = re.compile(r'"([a-z0-9_.]+)"')

Tokens = list[str]
Sections = Mapping[str, Mapping[str, tuple[str, str]]]  # heading -> event -> meaning, action


class LogEventError(Exception):
    """The sources cannot be read, or do not match the descriptions."""


class Call(NamedTuple):
    event: str
    fields: list[str]
    place: str


def items_of(tokens: Tokens, start: int = 0) -> list[Tokens]:
    """The comma-separated items between the bracket at `start` and its partner."""
    items: list[Tokens] = [[]]
    depth = 0
    for token in tokens[start + 1:]:
        depth += (token in ('(', '[', '{')) - (token in (')', ']', '}'))
        if depth < 0:
            break
        if depth == 0 and token == ',':
            items.append([])
        else:
            items[-1].append(token)
    return [item for item in items if item]


def literal_of(tokens: Tokens) -> str | None:
    match = NAME.fullmatch(' '.join(tokens))
    return match[1] if match else None


def names_of(argument: Tokens, place: str) -> list[str]:
    """The values of `"name"` or `condition ? "name" : …`."""
    if name := literal_of(argument):
        return [name]
    if '?' in argument:
        branches = argument[argument.index('?') + 1:]
        if (name := literal_of(branches[:1])) and branches[1:2] == [':']:
            return [name, *names_of(branches[2:], place)]
    raise LogEventError(f'{place}: cannot determine the event name from `{" ".join(argument)}`; '
                        'use a string literal, or `?:` with literals')


def fields_of(argument: Tokens, place: str) -> list[str]:
    """The names in `{{"name", value}, …}`."""
    if argument[0] == '{':
        names = [literal_of(field[1:2]) if field[0] == '{' and field[2:3] == [','] else None for field in items_of(argument)]
        if all(names):
            return [name for name in names if name]
    raise LogEventError(f'{place}: cannot determine the field names; write the fields in the call, as {{{{"name", value}}, …}}')


def calls_in(path: str, source: str) -> Iterator[Call]:
    matches = [match for match in TOKEN.finditer(source) if not match['comment']]
    tokens = [match[0] for match in matches]
    for at, token in enumerate(tokens):
        if token != 'Say' and (token, path) != ('Write', LOGGER):
            continue
        line = source.count('\n', 0, matches[at].start()) + 1
        place = f'{path}:{line}'
        arguments = items_of(tokens, at + 1) if tokens[at + 1:at + 2] == ['('] else []
        is_declaration = arguments[:1] == [['std', '::', 'string_view', 'event']]
        is_forwarded = token == 'Write' and arguments == [['event'], ['fields']]  # by `Say`
        if is_declaration or is_forwarded:
            continue
        names = names_of(arguments[0] if arguments else [token], place)
        fields = fields_of(arguments[1], place) if len(arguments) > 1 else []
        yield from (Call(name, fields, place) for name in names)


def read_sources() -> dict[str, str]:
    files = sorted(path for path in (ROOT / 'node').rglob('*') if path.suffix in ('.cc', '.h'))
    return {str(path.relative_to(ROOT)): path.read_text(encoding='utf-8') for path in files}


def fields_cell(calls: list[Call]) -> str:
    """A field that only some of the calls have is in parentheses."""
    names = dict.fromkeys(name for call in calls for name in call.fields)
    return ', '.join(f'`{name}`' if all(name in call.fields for call in calls) else f'(`{name}`)' for name in names)


def page_of(sources: Mapping[str, str], sections: Sections) -> str:
    events: dict[str, list[Call]] = {}
    for path, source in sources.items():
        for call in calls_in(path, source):
            events.setdefault(call.event, []).append(call)
    described = [event for section in sections.values() for event, (meaning, _) in section.items() if meaning]
    errors = [f'{calls[0].place}: event {event} has no description; add one to tools/lib/log_event_texts.py'
              for event, calls in events.items() if event not in described]
    errors += [f'tools/lib/log_event_texts.py: no source in node/ logs {event}; remove its description'
               for section in sections.values() for event in section if event not in events]
    if errors:
        raise LogEventError('\n'.join(errors))
    page: str = log_event_texts.INTRODUCTION
    for heading, section in sections.items():
        page += f'\n## {heading}\n\n| Event | Fields | Meaning | What to do |\n|---|---|---|---|\n'
        for event, (meaning, action) in section.items():
            page += f'| `{event}` | {fields_cell(events[event])} | {meaning} | {action} |\n'
    page += log_event_texts.APPENDIX
    return page


def main() -> int:
    try:
        sys.stdout.buffer.write(page_of(read_sources(), log_event_texts.SECTIONS).encode())
    except LogEventError as error:
        print(error, file=sys.stderr)
        return 1
    return 0


if __name__ == '__main__':
    sys.exit(main())
