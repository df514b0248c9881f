"""Builds a mutant by compiling only what it patches, and linking that over the simulator of build/ (overlay.py).

A patched source is compiled at -O0 and comes before its unpatched unity object on the link line, so the linker takes its
definitions. That unity object needs semantic interposition, which keeps the compiler from inlining or analysing a function
that the linker may replace; if it lacks that, it is compiled once more. A patched header replaces the objects that include it.

build/mutants/overlay/HASH is a copy of the sources and their objects, so that an edit does not reach a run that has begun.
A program is kept under the hash of its sources: build/mutants/bin/HASH.
"""
import contextlib
import dataclasses
import fcntl
import hashlib
import json
import os
import pathlib
import shutil
import tempfile

from mutant_patches import MAY_TOUCH, ROOT, apply
from overlay import BuildError, Overlay, Unit

WORK = ROOT / 'build' / 'mutants'
TARGET = 'sim/quorate-sim'
# What the program is made from.
ROOMS = ['engine', 'storage', 'net', 'sim']
FILES = ['meson.build', 'meson_options.txt']
MOST_PROGRAMS = 400
MAX_COPIES = 2
PRECOMPILED_HEADER = 'engine/replica.h'
# Precompiling the header costs about as much as it saves in this many mutants.
MIN_MUTANTS_TO_PRECOMPILE = 6


def files_of(rooms, root=ROOT):
    """{path: bytes} of the files below `rooms` (folders or files)."""
    found = {}
    for room in rooms:
        for file in [root / room] if (root / room).is_file() else sorted((root / room).rglob('*')):
            path = file.relative_to(root).as_posix()
            if file.is_file() and '__pycache__' not in file.parts:
                found[path] = file.read_bytes()
    return found


def hash_of(files):
    digest = hashlib.sha256()
    for path, content in sorted(files.items()):
        digest.update(f'{path}\0{len(content)}\0'.encode())
        digest.update(content)
    return digest.hexdigest()[:24]


@contextlib.contextmanager
def locked(file):
    file.parent.mkdir(parents=True, exist_ok=True)
    with open(file, 'w', encoding='utf-8') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def write_atomically(file, content):
    """Whoever reads `file` sees the old content or the new one, and so does whoever comes after a crash."""
    file.parent.mkdir(parents=True, exist_ok=True)
    draft = file.with_name(f'{file.name}.{os.getpid()}.draft')
    with open(draft, 'wb') as out:
        out.write(content)
        out.flush()
        os.fsync(out.fileno())
    os.replace(draft, file)


def write_files(folder: pathlib.Path, files: dict[str, bytes]) -> None:
    for path, content in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(content)


def oldest(folder: pathlib.Path, kept: int) -> list[pathlib.Path]:
    """All entries but the `kept` newest."""
    return sorted(folder.glob('*'), key=lambda path: -path.stat().st_mtime)[kept:]


class Builds:
    """The sources as they were when this was made, and the programs of this tree and of its mutants. Threads may share it."""

    def __init__(self, jobs, mutant_count=1, root=ROOT):
        self.jobs = jobs
        self.precompile = mutant_count >= MIN_MUTANTS_TO_PRECOMPILE
        self.root = root
        self.work = root / WORK.relative_to(ROOT)
        self.base = files_of(ROOMS + FILES, root)
        self.overlay = Overlay(self.work / 'overlay' / hash_of(self.base) / 'build')

    def sources_of(self, mutant):
        """{path: bytes}; mutant None is the control."""
        patched = apply(mutant).items() if mutant else []
        return {**self.base, **{path: text.encode() for path, text in patched}}

    def program_of(self, sources):
        return self.work / 'bin' / hash_of(sources)

    def build(self, sources):
        """The program made from `sources`, from the shelf if it is there. Raises BuildError."""
        program = self.program_of(sources)
        if not program.is_file():
            program.parent.mkdir(parents=True, exist_ok=True)
            units = self.prepare()
            with tempfile.TemporaryDirectory(dir=self.overlay.directory) as scratch:
                self.link(units, {path: text for path, text in sources.items() if text != self.base[path]}, scratch)
                os.utime(f'{scratch}/program')
                os.replace(f'{scratch}/program', program)
        with locked(self.work / 'bin.lock'):
            os.utime(program)
            for old in oldest(program.parent, MOST_PROGRAMS):
                old.unlink()
        return program

    def prepare(self) -> list[Unit]:
        """Builds and copies the unpatched simulator, unless that has been done. Returns its objects."""
        copy = self.overlay.directory
        record = copy / 'units.json'
        with locked(self.work / 'overlay.lock'):
            if not record.is_file():
                for old in [copy.parent, *oldest(self.work / 'overlay', MAX_COPIES - 1)]:
                    shutil.rmtree(old, ignore_errors=True)
                build = Overlay(self.root / 'build')
                with build.locked():
                    build.run('ninja', f'-j{self.jobs}', TARGET)
                    if files_of(ROOMS + FILES, self.root) != self.base:
                        raise BuildError('the sources changed during the build; run the command again')
                    units = build.units(TARGET)
                    for room in {unit.output.partition('/')[0] for unit in units}:
                        shutil.copytree(build.directory / room, copy / room, ignore=shutil.ignore_patterns('*.gch', '*.pch'))
                    shutil.copy(build.directory / 'build.ninja', copy)
                write_files(copy.parent, self.base)
                write_atomically(record, json.dumps([vars(unit) for unit in units]).encode())
        return [Unit(**fields) for fields in json.loads(record.read_bytes())]

    def compile_once(self, unit: Unit, sources: list[str], output: str, *flags: str) -> str:
        with locked(self.overlay.directory / f'{output}.lock'):
            if not (self.overlay.directory / output).is_file():
                self.overlay.compile(unit, sources, output, *flags)
        return output

    def compile_patched(self, unit: Unit, sources: list[str], output: str) -> str:
        # A patch that removes a rule may leave a parameter unused.
        unit = dataclasses.replace(unit, compiler=[*(word for word in unit.compiler if word != 'ccache'), '-O0', '-Wno-error'])
        if self.precompile and unit.output.startswith('engine/'):
            self.compile_once(unit, [PRECOMPILED_HEADER], 'common.h.gch', '-x', 'c++-header')
            # A name in the header may clash with one in a source that does not include it.
            with contextlib.suppress(BuildError):
                self.overlay.compile(unit, sources, output, '-include', 'common.h')
                return output
        self.overlay.compile(unit, sources, output)
        return output

    def link(self, units: list[Unit], patched: dict[str, bytes], scratch: str) -> None:
        """Writes `scratch`/program."""
        write_files(pathlib.Path(scratch), {path: f'#line 1 "../{path}"\n'.encode() + text for path, text in patched.items()})
        copies = {f'../{path}': f'{scratch}/{path}' for path in patched}
        untouched, overrides, replacements = [], [], {}
        for unit in units:
            output = f'{scratch}/{unit.output}'
            touched = copies.keys() & {*unit.sources, *unit.dependencies}
            if touched - set(unit.sources):
                self.overlay.compile(unit, [copies.get(source, source) for source in unit.sources], output, '-iquote', scratch)
                replacements[unit.output] = [output]
            elif touched:
                overrides += [self.compile_patched(unit, [copies[source] for source in sorted(touched)], output),
                              unit.output if self.overlay.is_interposable(unit) else
                              self.compile_once(unit, unit.sources, f'{unit.output}.interposable.o', '-fPIC', '-fsemantic-interposition')]
                replacements[unit.output] = []
            elif unit.output.startswith(MAY_TOUCH):
                untouched.append(unit.output)
        if patched and not replacements:
            raise BuildError(f'the simulator does not contain {", ".join(patched)}')
        # The first definition wins. Untouched objects come first, to supply optimized copies of shared templates.
        first = untouched + overrides if overrides else []
        self.overlay.link(TARGET, replacements, pathlib.Path(scratch, 'program'), first)


def keep(folder, files):
    """`files` under a folder named by their hash, so that an edit does not reach a run that has begun."""
    target = pathlib.Path(folder) / hash_of(files)
    if not target.is_dir():
        draft = target.with_name(f'{target.name}.{os.getpid()}.draft')
        write_files(draft, files)
        try:
            draft.rename(target)
        except OSError:  # somebody else was faster
            shutil.rmtree(draft)
    return target
