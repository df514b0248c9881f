"""Builds a mutant by compiling only the sources that it patches, and linking them over the unpatched simulator.

The patched source is compiled at -O0 and comes before its unpatched unity object on the link line, so the linker takes its
definitions. That unity object is compiled once more with semantic interposition, which keeps the compiler from inlining or
analysing a function that the linker may replace. All other objects are the control's.

build/mutants/overlay/HASH holds a copy of the control's sources and build directory, and the objects that its mutants share.
"""
import json
import os
import re
import shlex
import shutil
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import TypedDict

from mutant_builds import BuildError, Builds, call, hash_of, locked, sync
from mutant_patches import MAY_TOUCH

TARGET = 'sim/quorate-sim'
PRECOMPILED_HEADER = 'engine/replica.h'
# Precompiling the header costs about as much as it saves in this many mutants.
MIN_MUTANTS_TO_PRECOMPILE = 6
MAX_OVERLAYS = 2


class Unit(TypedDict):
    """An object file of the simulator that a mutant may patch."""
    output: str
    sources: list[str]
    compiler: list[str]  # the command without its input and output files


class Recipe(TypedDict):
    units: list[Unit]
    link: list[str]


def run(command: Sequence[str], directory: Path) -> str:
    """Returns the command's output, or raises BuildError."""
    code, output = call(command, cwd=directory, env={**os.environ, 'CCACHE_NOHASHDIR': '1', 'CCACHE_BASEDIR': str(directory.parent)})
    if code != 0:
        raise BuildError(output[-4000:])
    return str(output)


def read_recipe(build: Path) -> Recipe:
    """Reads from a Meson build directory how it compiles and links the simulator."""
    commands = [shlex.split(line) for line in run(['ninja', '-t', 'commands', TARGET], build).splitlines()]
    words = {word for command in commands for word in command}
    units = []
    for entry in json.loads((build / 'compile_commands.json').read_text(encoding='utf-8')):
        if entry['output'] not in words or not entry['output'].startswith(MAY_TOUCH):
            continue
        files = [entry['file']]
        if not entry['file'].startswith('../'):  # a generated unity file
            files = re.findall(r'#include *<(.*)>', (build / entry['file']).read_text(encoding='utf-8'))
        command = shlex.split(entry['command'])
        units.append(Unit(output=entry['output'], sources=[os.path.relpath(build / file, build.parent) for file in files],
                          compiler=command[:command.index('-MD')]))
    return Recipe(units=units, link=commands[-1])


def unoptimized(unit: Unit) -> list[str]:
    return [*(word for word in unit['compiler'] if word != 'ccache'), '-O0']


class Overlay:
    """Builds the mutants of one version of the sources. Threads and processes may share it."""

    def __init__(self, builds: Builds, mutant_count: int) -> None:
        self.builds = builds
        self.precompile = mutant_count >= MIN_MUTANTS_TO_PRECOMPILE
        self.root: Path = builds.work / 'overlay' / hash_of(builds.base)
        self.directory = self.root / 'build'

    def build(self, sources: dict[str, bytes]) -> Path:
        """Returns the simulator built from `sources`, or raises BuildError."""
        program: Path = self.builds.program_of(sources)
        patched = {path: text for path, text in sources.items() if text != self.builds.base[path]}
        if patched and not program.is_file():
            recipe = self.prepare()
            # A patched header is in no unit, and needs an ordinary build.
            if set(patched) <= {source for unit in recipe['units'] for source in unit['sources']}:
                self.link(recipe, patched, program)
                self.builds.drop_old()
        return Path(self.builds.build(sources))

    def prepare(self) -> Recipe:
        """Builds and copies the control, unless that has been done."""
        file = self.root / 'recipe.json'
        with locked(self.root.parent / 'lock'):
            if not file.is_file():
                shutil.rmtree(self.root, ignore_errors=True)
                self.drop_old()
                with locked(self.builds.work / 'tree.lock'):
                    build = self.builds.compile(self.builds.base, self.builds.program_of(self.builds.base))
                    sync(self.root, self.builds.base)
                    shutil.copytree(build, self.directory)
                    file.with_suffix('.draft').write_text(json.dumps(read_recipe(build)), encoding='utf-8')
                file.with_suffix('.draft').rename(file)
        recipe: Recipe = json.loads(file.read_text(encoding='utf-8'))
        return recipe

    def drop_old(self) -> None:
        overlays = sorted((path for path in self.root.parent.iterdir() if path.is_dir()), key=lambda path: -path.stat().st_mtime)
        for path in overlays[MAX_OVERLAYS - 1:]:
            shutil.rmtree(path)

    def compile_once(self, command: Sequence[str], source: str, text: str, output: str) -> None:
        with locked(self.directory / f'{output}.lock'):
            if not (self.directory / output).is_file():
                (self.directory / source).write_text(text, encoding='utf-8')
                run([*command, '-c', source, '-o', f'{output}.draft'], self.directory)
                (self.directory / f'{output}.draft').rename(self.directory / output)

    def interposable(self, unit: Unit) -> str:
        """The unit's object, compiled so that the linker can replace each of its functions."""
        output = f'{unit["output"]}.interposable.o'
        self.compile_once([*unit['compiler'], '-fPIC', '-fsemantic-interposition'], f'{output}.cc',
                          ''.join(f'#include "{source}"\n' for source in unit['sources']), output)
        return output

    def compile_patched(self, unit: Unit, path: str, text: bytes, scratch: Path) -> str:
        source = scratch / path.replace('/', '-')
        source.write_bytes(f'#line 1 "../{path}"\n'.encode() + text)
        command = [*unoptimized(unit), '-c', str(source), '-o', f'{source}.o']
        if self.precompile and path.startswith('engine/'):
            self.compile_once([*unoptimized(unit), '-x', 'c++-header'], 'common.h', f'#include "{PRECOMPILED_HEADER}"\n', 'common.h.gch')
        if (self.directory / 'common.h.gch').is_file():
            try:
                run([*command, '-include', 'common.h'], self.directory)
                return f'{source}.o'
            except BuildError:
                pass  # A name in the header may clash with one in a source that does not include it.
        run(command, self.directory)
        return f'{source}.o'

    def link(self, recipe: Recipe, patched: dict[str, bytes], program: Path) -> None:
        touched = [unit for unit in recipe['units'] if not patched.keys().isdisjoint(unit['sources'])]
        with tempfile.TemporaryDirectory(dir=self.root) as scratch:
            # The first definition wins. Untouched objects come first, to supply optimized copies of shared templates.
            objects = [unit['output'] for unit in recipe['units'] if unit not in touched]
            objects += [self.compile_patched(unit, path, text, Path(scratch))
                        for unit in touched for path, text in patched.items() if path in unit['sources']]
            objects += [self.interposable(unit) for unit in touched]
            draft = os.path.join(scratch, 'program')
            linker, *arguments = (draft if word == TARGET else word for word in recipe['link'])
            run([linker, '-Wl,--allow-multiple-definition', *objects, *arguments], self.directory)
            program.parent.mkdir(exist_ok=True)
            os.replace(draft, program)
