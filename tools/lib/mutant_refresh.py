"""Rewrites a mutant's patch after the code around it has moved, been re-indented or been edited.

Each run of removed and added lines is located on its own: the removed lines must still exist, ignoring whitespace, and
the place that matches most of the surrounding context wins. Line numbers are ignored. If two places match equally
well, or too little text matches, the patch is left as it is.
"""
import dataclasses
import difflib
import itertools
import pathlib

# A match of fewer non-blank characters, such as "return;" and a brace, does not identify a place.
MIN_MATCHED_CHARACTERS = 24


class CannotRefresh(Exception):
    """The message says which change could not be located, and why."""


@dataclasses.dataclass
class Change:
    """One run of removed and added lines, with the lines of the original file around it."""
    path: str
    before: list[str]
    removed: list[str]
    added: list[str]
    after: list[str]


def changes_in_hunk(path: str, lines: list[str]) -> list[Change]:
    def without(mark: str, part: list[str]) -> list[str]:
        return [line[1:] for line in part if not line.startswith(mark)]

    changes, start = [], 0
    for is_change, group in itertools.groupby(lines, lambda line: line.startswith(('+', '-'))):
        run = list(group)
        end = start + len(run)
        if is_change:
            changes.append(Change(path, without('+', lines[:start]), without('+', run), without('-', run), without('+', lines[end:])))
        start = end
    return changes


def changes_in(diff: list[str]) -> list[Change]:
    hunks: list[tuple[str, list[str]]] = []
    path = ''
    for line in diff:
        if line.startswith('--- a/'):
            path = line.removeprefix('--- a/').split('\t')[0].strip()
        elif line.startswith('@@'):
            hunks.append((path, []))
        elif hunks and not line.startswith(('diff ', 'index ', '+++ ', '\\')):
            hunks[-1][1].append(line)
    return [change for path, lines in hunks for change in changes_in_hunk(path, lines)]


def squeezed(lines: list[str]) -> list[str]:
    return [''.join(line.split()) for line in lines]


def common_characters(expected: list[str], actual: list[str]) -> int:
    """The number of characters in the leading lines that both have."""
    return sum(len(line) for line, _ in itertools.takewhile(lambda pair: pair[0] == pair[1], zip(expected, actual)))


def locate(change: Change, sources: dict[str, list[str]]) -> tuple[str, int]:
    """The file and the index of the first line that `change` replaces. `sources` are squeezed."""
    before, removed, after = squeezed(change.before)[::-1], squeezed(change.removed), squeezed(change.after)
    places = []
    for path, lines in sources.items():
        for start in range(len(lines) + 1):
            end = start + len(removed)
            if lines[start:end] == removed:
                matched = (len(''.join(removed)) + common_characters(after, lines[end:end + len(after)])
                           + common_characters(before, lines[max(0, start - len(before)):start][::-1]))
                if matched >= MIN_MATCHED_CHARACTERS:
                    places.append(((matched, path == change.path), path, start))
    places.sort(reverse=True)
    what = f'"{(change.removed or change.added)[0].strip()}"'
    if not places:
        raise CannotRefresh(f'cannot find the place of {what}')
    if len(places) > 1 and places[0][0] == places[1][0]:
        raise CannotRefresh(f'{what} fits both ' + ' and '.join(f'{path}:{start + 1}' for _, path, start in places[:2]))
    return places[0][1:]


def reindented(change: Change, actual: list[str]) -> list[str]:
    """The added lines, shifted as far as the lines that they replace have been."""
    shift = next((len(new) - len(new.lstrip()) - len(old) + len(old.lstrip())
                  for old, new in zip(change.removed, actual) if old.strip()), 0)
    return [' ' * (len(line) - len(line.lstrip()) + shift) + line.lstrip() if line.strip() else '' for line in change.added]


def refreshed(patch: str, root: pathlib.Path, directories: tuple[str, ...]) -> str:
    """`patch` with its header unchanged and its diff made against the sources in `directories`. Raises CannotRefresh."""
    lines = patch.splitlines()
    header = list(itertools.takewhile(lambda line: not line.startswith(('diff --git ', '--- ')), lines))
    sources = {file.relative_to(root).as_posix(): file.read_text(encoding='utf-8').splitlines()
               for directory in directories for file in sorted((root / directory).rglob('*')) if file.suffix in ('.cc', '.h')}
    searched = {path: squeezed(source) for path, source in sources.items()}
    placed = sorted(((*locate(change, searched), change) for change in changes_in(lines[len(header):])), key=lambda one: one[:2])
    diff: list[str] = []
    for path, changes in itertools.groupby(placed, lambda one: one[0]):
        source, mutated, end = sources[path], [], 0
        for _, start, change in changes:
            if start < end:
                raise CannotRefresh(f'two changes overlap at {path}:{start + 1}')
            mutated += source[end:start]
            end = start + len(change.removed)
            mutated += reindented(change, source[start:end])
        diff.append(f'diff --git a/{path} b/{path}')
        diff += difflib.unified_diff(source, mutated + source[end:], f'a/{path}', f'b/{path}', lineterm='')
    return '\n'.join(header + diff) + '\n'
