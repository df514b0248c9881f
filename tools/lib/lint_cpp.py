"""Runs clang-tidy on C++ files one by one, although the build compiles them in unity files.

A header is checked through a source that includes it, or alone if no selected source does. A file that passed is
recorded in the user's cache directory, and is checked again only when it, a project header that it includes, the
options or the version of clang-tidy changes.
"""
import concurrent.futures
import hashlib
import json
import os
import pathlib
import re
import shlex
import subprocess

MAX_CACHE_ENTRIES = 5000
# The static analyzer follows calls into small functions only. Its deep mode takes up to ten times as long.
SHALLOW_ANALYSIS = ['-Xclang', '-analyzer-config', '-Xclang', 'mode=shallow']


def compiler_flags(build: pathlib.Path) -> list[str]:
    """The macros and system include directories of all targets together, so that they fit a file of any target."""
    flags: dict[str, str] = {}
    for entry in json.loads((build / 'compile_commands.json').read_text(encoding='utf-8')):
        for word in shlex.split(entry['command']):
            if word.startswith(('-D', '-isystem', '-I/', '-std=')):
                flags.setdefault(word.split('=')[0], word)
    return sorted(flags.values())


def included_by(root: pathlib.Path, path: str) -> set[str]:
    """`path` and the project headers that it includes, directly or not."""
    found, pending = set(), [path]
    while pending:
        current = pending.pop()
        if current not in found and (root / current).is_file():
            found.add(current)
            pending += re.findall(r'^#include "(.+?)"', (root / current).read_text(encoding='utf-8'), re.MULTILINE)
    return found


class Tidy:
    """clang-tidy with the options of one checkout."""

    def __init__(self, root: pathlib.Path, headers: set[str]) -> None:
        """`headers`: those whose findings are reported."""
        self.root = root
        self.headers = headers
        self.flags = ['-xc++', '-I.', '-Ibuild', '-Ibuild/sim', *SHALLOW_ANALYSIS, *compiler_flags(root / 'build')]
        version = subprocess.run(['clang-tidy', '--version'], capture_output=True, check=True).stdout
        self.setup = version + (root / '.clang-tidy').read_bytes()
        self.cache = pathlib.Path(os.environ.get('XDG_CACHE_HOME') or pathlib.Path.home() / '.cache') / 'quorate' / 'clang-tidy'
        self.cache.mkdir(parents=True, exist_ok=True)

    def findings(self, path: str) -> str:
        """Empty if the file passes."""
        inputs = sorted(included_by(self.root, path))
        reported = '|'.join(re.escape(name) for name in inputs if name in self.headers)
        command = ['clang-tidy', '--quiet', f'--header-filter=(^|/)({reported or "none"})$', path, '--', *self.flags]
        digest = hashlib.sha256(self.setup + ' '.join(command).replace(str(self.root), '').encode())
        for name in inputs:
            digest.update(hashlib.sha256((self.root / name).read_bytes()).digest())
        passed = self.cache / digest.hexdigest()
        if not passed.exists():
            done = subprocess.run(command, cwd=self.root, text=True, capture_output=True, check=False)
            if done.returncode != 0:
                return done.stdout or f'{path}: clang-tidy exited with {done.returncode}\n{done.stderr}'
        passed.touch()
        return ''

    def trim_cache(self) -> None:
        for entry in sorted(self.cache.iterdir(), key=lambda entry: entry.stat().st_mtime)[:-MAX_CACHE_ENTRIES]:
            entry.unlink(missing_ok=True)


def check(root: pathlib.Path, selected: list[str], new: list[str]) -> bool:
    """True if `selected`, and the headers among `new` that they include, have no findings."""
    if not selected:
        return True
    print(f'clang-tidy: {len(selected)} files', flush=True)
    sources = [path for path in selected if not path.endswith('.h')]
    covered = {name for path in sources for name in included_by(root, path)}
    tidy = Tidy(root, {path for path in new if path.endswith('.h')})
    good = True
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for findings in pool.map(tidy.findings, sources + [path for path in selected if path not in covered]):
            print(findings, end='', flush=True)
            good = good and not findings
    tidy.trim_cache()
    return good
