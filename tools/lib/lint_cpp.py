"""Runs clang-tidy on C++ files.

Most of its time goes to library headers, so the sources of a module are first checked together, in batches. A batch
that does not compile is halved. The files in which a batch has findings are then checked one by one, and only those findings
are reported.

A header is checked through a source that includes it, or alone if no selected source does. A file that passed is
recorded in the user's cache directory, and is checked again only when it, a project header that it includes, the
options or the version of clang-tidy changes. Then its whole batch is checked again: a source may compile only after another one,
so batches of the changed files alone would make the result depend on the cache.
"""
import concurrent.futures
import hashlib
import json
import os
import pathlib
import re
import shlex
import subprocess
import tempfile

PROGRAM = 'clang-tidy-22'
MAX_CACHE_ENTRIES = 5000
MAX_BATCH_FILES = 100
# The static analyzer follows calls into small functions only. Its deep mode takes up to ten times as long.
SHALLOW_ANALYSIS = ['-Xclang', '-analyzer-config', '-Xclang', 'mode=shallow']
# Even so it at least doubles the time, so it runs only if this variable is set, as in the full tier.
ALL_PATHS = bool(os.environ.get('LINT_ALL_PATHS'))
CHECKS = [] if ALL_PATHS else ['--checks=-clang-analyzer-*']


def compiler_flags(build: pathlib.Path) -> list[str]:
    """The macros and system include directories of all targets together, so that they fit a file of any target."""
    flags: dict[str, str] = {}
    for entry in json.loads((build / 'compile_commands.json').read_text(encoding='utf-8')):
        for word in shlex.split(entry['command']):
            if word.startswith(('-D', '-isystem', '-I/', '--std=')):
                flags.setdefault(word.split('=')[0], word)
    return sorted(flags.values())


def standard_library_flag() -> str:
    """Selects the standard library of g++, which may be newer than that of the distribution's GCC."""
    libgcc = subprocess.run(['g++', '-print-libgcc-file-name'], text=True, capture_output=True, check=True).stdout.strip()
    return f'--gcc-install-dir={pathlib.Path(libgcc).resolve().parent}'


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
        self.flags = ['-xc++', '-I.', '-Ibuild', '-Ibuild/sim', '-isystembuild/net/proto', *SHALLOW_ANALYSIS,
                      standard_library_flag(), *compiler_flags(root / 'build')]
        version = subprocess.run([PROGRAM, '--version'], capture_output=True, check=True).stdout
        self.setup = version + (root / '.clang-tidy').read_bytes()
        self.cache = pathlib.Path(os.environ.get('XDG_CACHE_HOME') or pathlib.Path.home() / '.cache') / 'quorate' / 'clang-tidy'
        self.cache.mkdir(parents=True, exist_ok=True)

    def command(self, path: str, reported: set[str]) -> list[str]:
        names = '|'.join(re.escape(name) for name in sorted(reported))
        return [PROGRAM, '--quiet', '--config-file=.clang-tidy', f'--header-filter=(^|/)({names or "none"})$', path, '--', *self.flags]

    def record_of(self, path: str) -> pathlib.Path:
        """The cache entry that exists if `path` has passed in its present state."""
        inputs = included_by(self.root, path)
        command = ' '.join(self.command(path, inputs & self.headers))
        digest = hashlib.sha256(self.setup + command.replace(str(self.root), '').encode())
        for name in sorted(inputs):
            digest.update(hashlib.sha256((self.root / name).read_bytes()).digest())
        return self.cache / (digest.hexdigest() + ('.all-paths' if ALL_PATHS else ''))

    def run(self, path: str, reported: set[str]) -> str:
        program, *arguments = self.command(path, reported)
        done = subprocess.run([program, *CHECKS, *arguments], cwd=self.root, text=True, capture_output=True, check=False)
        if done.returncode == 0:
            return ''
        return done.stdout or f'{path}: clang-tidy exited with {done.returncode}\n{done.stderr}'

    def try_batch(self, sources: list[str]) -> None:
        """Records a pass for each of `sources` that has no findings when they are one translation unit."""
        records = [self.record_of(path) for path in sources]
        reported = {name for path in sources for name in included_by(self.root, path) & self.headers}
        with tempfile.TemporaryDirectory() as directory:
            # The static analyzer looks into included sources only if the main file has this name.
            batch = pathlib.Path(directory) / 'UnifiedSource.cc'
            batch.write_text(''.join(f'#include "{path}"  // NOLINT(bugprone-suspicious-include)\n' for path in sources), encoding='utf-8')
            found = self.run(str(batch), reported | set(sources))
        places = {os.path.relpath(self.root / path, self.root) for path in re.findall(r'^(.+?):\d+:\d+: error: ', found, re.MULTILINE)}
        if found and (not places or not places <= reported | set(sources) or 'clang-diagnostic-' in found):
            for half in (sources[:len(sources) // 2], sources[len(sources) // 2:]):
                if len(half) > 1:
                    self.try_batch(half)
            return
        for path, record in zip(sources, records):
            if places.isdisjoint(included_by(self.root, path)):
                record.touch()

    def findings(self, path: str) -> str:
        """Empty if the file passes."""
        record = self.record_of(path)
        found = '' if record.exists() else self.run(path, included_by(self.root, path) & self.headers)
        if not found:
            record.touch()
            record.with_suffix('').touch()  # a pass with the analyzer is also a pass without it
        return found

    def trim_cache(self) -> None:
        for entry in sorted(self.cache.iterdir(), key=lambda entry: entry.stat().st_mtime)[:-MAX_CACHE_ENTRIES]:
            entry.unlink(missing_ok=True)


def batches(sources: list[str]) -> list[list[str]]:
    """Groups of two or more sources that can be compiled together, as in the unity build."""
    modules: dict[tuple[str, ...], list[str]] = {}
    for path in sources:
        directories = pathlib.PurePath(path).parent.parts
        modules.setdefault(directories if path.startswith(('sim/', 'tests/', 'tools/')) else directories[:1], []).append(path)
    groups = [paths[at:at + MAX_BATCH_FILES] for paths in modules.values() for at in range(0, len(paths), MAX_BATCH_FILES)]
    return sorted((group for group in groups if len(group) > 1), key=len, reverse=True)


def check(root: pathlib.Path, selected: list[str], new: list[str]) -> bool:
    """True if `selected`, and the headers among `new` that they include, have no findings."""
    if not selected:
        return True
    print(f'clang-tidy: {len(selected)} files', flush=True)
    sources = [path for path in selected if not path.endswith('.h')]
    if (root / 'build' / 'net' / 'proto').is_dir():
        subprocess.run(['ninja', '-C', str(root / 'build'), 'protos'], stdout=subprocess.DEVNULL, check=True)
    covered = {name for path in sources for name in included_by(root, path)}
    tidy = Tidy(root, {path for path in new if path.endswith('.h')})
    good = True
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        pending = [batch for batch in batches(sources) if not all(tidy.record_of(path).exists() for path in batch)]
        for number, _ in enumerate(pool.map(tidy.try_batch, pending), 1):
            print(f'clang-tidy: batch {number} of {len(pending)}', flush=True)
        for findings in pool.map(tidy.findings, sources + [path for path in selected if path not in covered]):
            print(findings, end='', flush=True)
            good = good and not findings
    tidy.trim_cache()
    return good
