"""Links a program of a Meson build directory with some of its objects replaced, without changing those objects.

`tools/dev try` (try_tests.py) and the mutants (mutant_builds.py) use this to avoid compiling a whole unity batch for each
edit. All commands and dependencies come from Ninja. Paths are relative to the build directory, which is a child of the root
of the sources.
"""
import contextlib
import dataclasses
import fcntl
import json
import os
import re
import shlex
import subprocess
import tempfile
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path

# The commands that are running now, so that an interrupted run leaves none behind.
running: set[subprocess.Popen[str]] = set()
stopping = threading.Event()


class BuildError(Exception):
    """The message is the output of the command that failed."""


@dataclasses.dataclass
class Unit:
    """An object file."""
    output: str
    sources: list[str]  # several for a unity batch
    compiler: list[str]  # the command without its input, its output and a precompiled header
    dependencies: list[str]  # the files that the compiler read when it last built the object; empty if unknown


class Overlay:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.environment = {**os.environ, 'CCACHE_NOHASHDIR': '1', 'CCACHE_BASEDIR': str(directory.parent)}

    def run(self, *command: str) -> str:
        """Returns the command's output, or raises BuildError."""
        if stopping.is_set():
            raise BuildError('interrupted')
        with subprocess.Popen(command, cwd=self.directory, env=self.environment, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT) as process:
            running.add(process)
            try:
                output, _ = process.communicate()
            finally:
                running.discard(process)
        if process.returncode != 0:
            raise BuildError(output)
        return output

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """Holds the lock under which setup.sh configures and builds."""
        with open(self.directory.parent / 'meson.build', 'rb') as file:
            with contextlib.suppress(OSError):  # a few file systems have no locks
                fcntl.flock(file, fcntl.LOCK_EX)
            yield

    def relative(self, path: str) -> str:
        return os.path.relpath(self.directory / path, self.directory)

    def inputs(self, target: str) -> list[str]:
        """The direct inputs that build.ninja names, except the system's libraries."""
        listed = self.run('ninja', '-t', 'query', target).partition('\n  outputs:')[0]
        return [path for path in re.findall(r'^    (?:\|+ )?(.+)$', listed, re.MULTILINE) if not os.path.isabs(path)]

    def dependencies(self, output: str) -> set[str]:
        heading, *paths = self.run('ninja', '-t', 'deps', output).strip().splitlines()
        if not heading.endswith('(VALID)'):
            return set()
        precompiled = [self.dependencies(path) for path in self.inputs(output) if path.endswith(('.gch', '.pch'))]
        return {self.relative(path.strip()) for path in paths}.union(*precompiled)

    def linked_files(self, program: str) -> dict[str, list[str]]:
        """Maps each archive that the program links to its members, and each other input to itself."""
        return {path: self.inputs(path) if path.endswith('.a') else [path] for path in self.inputs(program)}

    def units(self, *programs: str) -> list[Unit]:
        """The objects that the programs link, directly or from archives."""
        objects = {member for program in programs for members in self.linked_files(program).values() for member in members}
        units = []
        for entry in json.loads((self.directory / 'compile_commands.json').read_text(encoding='utf-8')):
            if entry['output'] not in objects:
                continue
            sources = [entry['file']]
            if re.search(r'-unity\d+\.cpp$', entry['file']):
                sources = re.findall(r'#include *<(.*)>', (self.directory / entry['file']).read_text(encoding='utf-8'))
            command = shlex.split(re.sub(r' (-fpch-preprocess -include|-include-pch) \S+', '', entry['command']))
            units.append(Unit(entry['output'], [self.relative(source) for source in sources], command[:command.index('-MD')],
                              sorted(self.dependencies(entry['output']))))
        return units

    def is_interposable(self, unit: Unit) -> bool:
        """Whether the object records that it was compiled so that the linker can replace each of its functions."""
        return b' -fsemantic-interposition' in (self.directory / unit.output).read_bytes()

    def compile(self, unit: Unit, sources: Iterable[str], output: str, *flags: str) -> str:
        """Compiles `sources` as one file, with the unit's flags and then `flags`. Returns the compiler's warnings."""
        batch = self.directory / f'{output}.cc'
        batch.parent.mkdir(parents=True, exist_ok=True)
        batch.write_text(''.join(f'#include <{source}>\n' for source in sources), encoding='utf-8')
        warnings = self.run(*unit.compiler, '-I.', *flags, '-c', f'{output}.cc', '-o', f'{output}.draft')
        os.replace(self.directory / f'{output}.draft', self.directory / output)
        return warnings

    def link(self, program: str, replacements: Mapping[str, Sequence[str]], output: Path, first: Sequence[str] = ()) -> None:
        """Links `program` as `output`. `replacements` maps objects to those that replace them.

        The definitions of the objects in `first` override all others.
        """
        linker, *words = shlex.split(self.run('ninja', '-t', 'commands', '-s', program))
        with tempfile.TemporaryDirectory(dir=self.directory) as scratch:
            draft = os.path.join(scratch, 'program')
            substitutes = dict(replacements)
            substitutes[program] = [draft]
            for number, (path, members) in enumerate(self.linked_files(program).items()):
                if path.endswith('.a') and not replacements.keys().isdisjoint(members):
                    # The linker keeps the first copy of a template, and the replacements may be unoptimized.
                    objects = [member for member in members if member not in replacements]
                    objects += [new for member in members for new in replacements.get(member, ())]
                    archive = os.path.join(scratch, f'{number}.a')
                    self.run('ar', 'csrDT', archive, *(str(self.directory / name) for name in objects))
                    substitutes[path] = [archive]
            overriding = ['-Wl,--allow-multiple-definition', *first] if first else []
            self.run(linker, *overriding, *(new for word in words for new in substitutes.get(word, [word])))
            # Older than its inputs, so that Ninja never takes it for up to date.
            os.utime(draft, (1, 1))
            os.replace(draft, output)
