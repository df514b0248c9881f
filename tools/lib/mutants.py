#!/usr/bin/env python3
"""Injects known bugs into the engine, one at a time, and checks that the simulator finds them.

A mutant is a file tests/mutants/NAME.patch (see tests/mutants/README.md). Each is built in build/mutants while the
previous one is simulated: first the standard scenarios until one fails, then its directed scenario, which must fail with
the bug and pass without it. The control, the unpatched tree, must pass the same seeds. Verdicts are cached until their
inputs change, so an interrupted run resumes.

Exit codes: 0 success; 4 a mutant survived, the control failed or a patch is invalid; 64 wrong usage; 70 a mutant could
not be built or run; 130 interrupted.
"""
import argparse
import concurrent.futures
import os
import pathlib
import signal
import subprocess
import sys

import mutant_ablations
import mutant_builds
import mutant_page
import mutant_patches
import mutant_refresh
import mutant_runs
import mutant_tables
import overlay
from mutant_tables import Row

CONTROL = 'control'
GATE, USAGE, SOFTWARE, INTERRUPTED = 4, 64, 70, 130
SHRINK_S = 20


def say(text):
    print(text, file=sys.stderr, flush=True)


class Usage(Exception):
    """The message says what is wrong with the command line."""


class Parser(argparse.ArgumentParser):
    def error(self, message):
        raise Usage(message)


def positive(text):
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f'"{text}" is not a positive integer')
    return int(text)


def changed_files(commit: str) -> set[str]:
    done = subprocess.run(['git', 'diff', '--name-only', '--end-of-options', commit, '--'], cwd=mutant_patches.ROOT, text=True,
                          capture_output=True, check=False)
    if done.returncode != 0:
        raise Usage(f'--changed: no commit "{commit}" in this checkout')
    return set(done.stdout.splitlines())


def parse_arguments(argv):
    parser = Parser(prog='tools/dev mutants')
    parser.add_argument('names', nargs='*', metavar='NAME', help='mutants to run, or "control" (default: all)')
    parser.add_argument('--seeds', type=positive, metavar='N',
                        help='seeds per mutant (default by class: E 1000, M and H 5000)')
    parser.add_argument('--first-seed', type=int, default=1, metavar='N', help='first seed of the standard scenarios (default: 1)')
    parser.add_argument('-j', dest='jobs', type=positive, default=os.cpu_count() or 1, metavar='N',
                        help='worker processes (default: one per core)')
    parser.add_argument('--list', action='store_true', help='list the mutants')
    parser.add_argument('--check', action='store_true', help='only check that the patches apply and their scenarios are valid')
    parser.add_argument('--kill', action='store_true',
                        help='only check that each mutant fails: on its directed scenario, or else on the standard scenarios')
    parser.add_argument('--sample', type=positive, metavar='N',
                        help='--kill N mutants; the choice changes with the sources of the simulator')
    parser.add_argument('--changed', metavar='COMMIT',
                        help='with --sample: also up to N mutants whose patch or patched file has changed since COMMIT')
    parser.add_argument('--refresh', action='store_true',
                        help='rewrite the patches that no longer apply because the code has moved')
    parser.add_argument('--build', action='store_true', help='only build the programs')
    parser.add_argument('--program', metavar='FILE',
                        help='with --check: an unpatched simulator, which must pass the directed scenarios')
    parser.add_argument('--fresh', action='store_true', help='ignore cached verdicts')
    parser.add_argument('--shrink', type=int, default=SHRINK_S, metavar='S',
                        help=f'seconds to shrink each first failure (default: {SHRINK_S}; 0 disables shrinking)')
    parser.add_argument('--markdown', metavar='FILE', help='write the results, waived bugs and cached ablations as the last part of a page')
    parser.add_argument('--ablate', choices=mutant_ablations.KINDS,
                        help='report which mutants are missed without each check or fault')
    arguments = parser.parse_args(argv)
    if arguments.markdown and (arguments.names or arguments.sample or arguments.ablate):
        raise Usage('--markdown is for all mutants; it cannot be combined with names, --sample or --ablate')
    if arguments.changed and not arguments.sample:
        raise Usage('--changed needs --sample')
    arguments.changed_files = changed_files(arguments.changed) if arguments.changed else set()
    if arguments.sample and arguments.names:
        raise Usage('--sample chooses the mutants itself; to name them, use --kill')
    if (arguments.kill or arguments.sample) and (arguments.ablate or CONTROL in arguments.names):
        raise Usage('--kill and --sample cannot be combined with --ablate or the control')
    if arguments.first_seed < 0 or arguments.shrink < 0:
        raise Usage('--first-seed and --shrink must not be negative')
    return arguments


class Bench:
    """Builds and runs what the table needs: the next program is built while this one is simulated."""

    def __init__(self, arguments, mutant_count=1):
        self.arguments = arguments
        self.work = mutant_builds.WORK
        self.builds = mutant_builds.Builds(arguments.jobs, mutant_count)
        suite = {path: content for path, content in mutant_builds.files_of(
            [path for path in mutant_runs.SUITES if (mutant_builds.ROOT / path).is_dir()]).items()
            if path.endswith('.json')}
        self.runs = mutant_runs.Simulations(mutant_runs.Verdicts(arguments.fresh), suite, arguments)
        self.suite_folder = mutant_builds.keep(self.work / 'suites', suite)
        self.builder = concurrent.futures.ThreadPoolExecutor(arguments.jobs)

    def row_of(self, name, mutant, seeds, program, control):
        """`program`, `control`: futures of the programs. Without `control` only the standard scenarios are run."""
        row = Row(name, mutant)
        try:
            row.suite = self.runs.run_suite(program.result(), self.suite_folder, seeds)
            if mutant and control:
                self.add_schedule(row, program.result(), control)
                self.add_size(row, program.result())
        except (mutant_builds.BuildError, mutant_runs.RunError) as wrong:
            row.error = str(wrong)
        return row

    def add_schedule(self, row, program, control):
        content = mutant_patches.schedule_of(row.name)
        if content is None:
            return
        folder = mutant_builds.keep(self.work / 'schedules', {f'{row.name}.json': content})
        seeds = row.mutant.schedule_seeds
        row.schedule = self.runs.run_schedule(program, folder, row.name, content, seeds)
        row.control = self.runs.run_schedule(control.result(), folder, row.name, content, seeds)

    def add_size(self, row, program):
        seconds = self.arguments.shrink
        if row.verdict == 'found' and 'file' in row.suite and seconds and mutant_runs.can_shrink(program):
            row.shrunk = self.runs.shrink(program, self.suite_folder, row.suite, seconds)

    def programs_of(self, named):
        """{name: (where its program will be, a future of it)}."""
        sources = {name: self.builds.sources_of(mutant) for name, mutant in named}
        return {name: (self.builds.program_of(files), self.builder.submit(self.build, name, files))
                for name, files in sources.items()}

    def rows(self, named, longest):
        """Yields a row for each (name, mutant), in order."""
        programs = self.programs_of([(CONTROL, None), *named])
        for number, (name, mutant) in enumerate(named, 1):
            seeds = self.arguments.seeds or (mutant.seeds if mutant else longest)
            if self.runs.suite_known(programs[name][0], seeds) is None:
                say(f'[{number}/{len(named)}] {name}: up to {seeds} seeds …')
            yield self.row_of(name, mutant, seeds, programs[name][1], programs[CONTROL][1])

    def kill(self, mutant, program, control):
        """The mutant's row. The directed scenario comes first because it is the quickest.

        It counts only if the unpatched program `control` passes it.
        """
        row = Row(mutant.name, mutant)
        self.add_schedule(row, program, control)
        if row.schedule_word.startswith('ok'):
            return row
        say(f'{mutant.name}: {mutant_tables.SCHEDULE_PROBLEMS[row.schedule_word]}; trying the standard scenarios')
        row.suite = self.runs.run_suite(program, self.suite_folder, self.arguments.seeds or mutant.seeds)
        return row

    def write_page(self, rows):
        if self.arguments.markdown:
            losses = [] if self.arguments.kill else [self.known_losses(kind, rows) for kind in mutant_ablations.KINDS]
            page = mutant_page.page_of(rows, losses, mutant_patches.waiting(), self.arguments)
            file = pathlib.Path(self.arguments.markdown)
            before, heading, _ = (file.read_text(encoding='utf-8') if file.is_file() else '').partition(mutant_page.HEADING)
            mutant_builds.write_atomically(file, (before + page if heading else page).encode())

    def losses(self, kind, named):
        """What is lost with each check or fault left out, of those (name, mutant) that are found at all."""
        losses = mutant_ablations.Losses(kind)
        programs = self.programs_of(named)
        for number, (name, mutant) in enumerate(named, 1):
            say(f'[{number}/{len(named)}] {name}: {kind} …')
            row = self.row_of(name, mutant, self.arguments.seeds or mutant.seeds, programs[name][1], None)
            if row.error:
                raise mutant_runs.RunError(f'{name}: {row.error}')
            if row.verdict == 'found' and 'file' in row.suite:
                self.add_losses(losses, row, programs[name][1].result())
        return losses

    def add_losses(self, losses, row, program, known_only=False):
        for label, options in mutant_ablations.ablations_of(losses.kind, row.suite):
            told = mutant_ablations.outcome(self.runs, program, self.suite_folder, row, options, known_only)
            if told is None:
                continue
            losses.add(label, row, told)
            if told[0] != mutant_ablations.KEPT and not known_only:
                say(f'{row.name} without {label}: {told[0]}')

    def known_losses(self, kind, rows):
        """The same, of what was run before."""
        losses = mutant_ablations.Losses(kind)
        for row in rows:
            if row.mutant and row.verdict == 'found' and 'file' in row.suite:
                self.add_losses(losses, row, self.builds.program_of(self.builds.sources_of(row.mutant)), True)
        return losses

    def build_all(self, named):
        """True if every program is there now."""
        good = True
        for name, mutant in [(CONTROL, None), *named]:
            try:
                self.build(name, self.builds.sources_of(mutant))
            except mutant_builds.BuildError as wrong:
                say(f'{name}: {wrong}')
                good = False
        return good

    def build(self, name, sources):
        if not self.builds.program_of(sources).is_file():
            say(f'{name}: building …')
        return self.builds.build(sources)

    def stop(self):
        """Ends what is running, and waits for it."""
        self.builder.shutdown(wait=False, cancel_futures=True)
        overlay.stopping.set()
        for process in list(overlay.running):
            process.terminate()
        self.builder.shutdown()
        overlay.stopping.clear()


def check(good, bad, program, seeds=None):
    """What CI asks: do patches apply, can own schedules be read, do they pass without the bug?"""
    wrong = len(bad)
    without = []
    for mutant in good:
        content = mutant_patches.schedule_of(mutant.name)
        if content is None:
            without.append(mutant.name)
        elif program:
            result = mutant_runs.simulate(program, mutant_patches.PATCHES, [f'{mutant.name}.json'],
                                          ['--seeds', str(seeds or mutant.schedule_seeds), '--first-seed', '1', '--fail-fast',
                                           *mutant_runs.unshrunk(program)])
            if result['code'] != mutant_runs.PASS:
                say(f'tests/mutants/{mutant.name}.json: fails without the bug after {result["seeds"]} seeds: '
                    f'{result["caught_by"]}: {result["what"]}')
                wrong += 1
    if without:
        say('no directed scenario: ' + ' '.join(without))
    # What is wrong with a patch is told already: that its row has no mutant does not have to be told, too.
    rows = mutant_patches.wrong_rows(good, mutant_patches.waiting()) if not bad else []
    for line in rows:
        say(line)
        wrong += 1
    say(f'{len(good)} patches apply, {len(bad)} do not' + ('; try tools/dev mutants --refresh' if bad else ''))
    return GATE if wrong else 0


def refresh(names):
    """Rewrites these patches; exit code 0 if all of them apply afterwards."""
    code = 0
    for name in names:
        file = mutant_patches.PATCHES / f'{name}.patch'
        try:
            text = mutant_refresh.refreshed(file.read_text(encoding='utf-8'), mutant_patches.ROOT, mutant_patches.MAY_TOUCH)
            mutant = mutant_patches.parse(name, text)
            mutant_patches.apply(mutant)
        except (mutant_refresh.CannotRefresh, mutant_patches.BadPatch) as wrong:
            say(f'tests/mutants/{name}.patch: {wrong}; edit the patch, then refresh it again')
            code = GATE
            continue
        file.write_text(text, encoding='utf-8')
        say(f'tests/mutants/{name}.patch: refreshed ({", ".join(mutant.files)}); review it with git diff')
    if not names:
        say('nothing to refresh')
    return code


def run_ablation(bench, kind, named):
    try:
        losses = bench.losses(kind, named)
    except (mutant_builds.BuildError, mutant_runs.RunError) as wrong:
        say(str(wrong))
        return SOFTWARE
    finally:
        bench.stop()
    for line in losses.lines():
        print(line)
    return 0


def sample_of(names, count, version):
    """`count` of the names: always the same for one `version` of the sources, and others for the next."""
    return sorted(names, key=lambda name: mutant_builds.hash_of({name: version.encode()}))[:count]


def choose(mutants: dict[str, mutant_patches.Mutant], count: int, version: str, changed: set[str]) -> list[str]:
    """Up to `count` mutants of the `changed` files, and `count` others."""
    affected = sample_of([name for name, mutant in mutants.items() if changed & {f'tests/mutants/{name}.patch', *mutant.files}],
                         count, version)
    # A patched header recompiles many batches, and class H may need thousands of seeds.
    cheap = [name for name, mutant in mutants.items()
             if name not in affected and mutant.klass != 'H' and all(path.endswith('.cc') for path in mutant.files)]
    return affected + sample_of(cheap, count, version)


def run_kills(bench, mutants):
    """One line for each mutant. A mutant that cannot be built or run does not stop the others."""
    code = 0
    rows = []
    try:
        programs = bench.programs_of([(CONTROL, None), *((mutant.name, mutant) for mutant in mutants)])
        for mutant in mutants:
            try:
                row = bench.kill(mutant, programs[mutant.name][1].result(), programs[CONTROL][1])
            except (mutant_builds.BuildError, mutant_runs.RunError) as wrong:
                say(f'{mutant.name}: {wrong}')
                rows.append(Row(mutant.name, mutant, error=str(wrong)))
                code = SOFTWARE
                continue
            rows.append(row)
            where, result = ('the standard scenarios', row.suite) if row.suite else ('its directed scenario', row.schedule)
            verdict = mutant_runs.verdict_of(result)
            word = f'killed by {result["caught_by"]}' if verdict == 'found' else f'NOT KILLED ({verdict})'
            print(f'{mutant.id:5} {mutant.name:40} {word} after {result["seeds"]} seeds of {where}', flush=True)
            if verdict != 'found':
                code = code or GATE
    finally:
        bench.stop()
    bench.write_page(rows)
    return code


def run_all(named, arguments):
    longest = max([mutant.seeds for _, mutant in named if mutant], default=max(mutant_patches.SEEDS_OF_CLASS.values()))
    bench = Bench(arguments, arguments.sample or len(named))
    if arguments.kill or arguments.sample:
        mutants = {name: mutant for name, mutant in named if mutant}
        if arguments.sample:
            chosen = choose(mutants, arguments.sample, mutant_builds.hash_of(bench.builds.base), arguments.changed_files)
            mutants = {name: mutants[name] for name in chosen}
        return run_kills(bench, list(mutants.values()))
    if arguments.build:
        return 0 if bench.build_all(named) else SOFTWARE
    if arguments.ablate:
        return run_ablation(bench, arguments.ablate, [(name, mutant) for name, mutant in named if mutant])
    rows = []
    print(mutant_tables.line_of(mutant_tables.TITLES), flush=True)
    try:
        for row in bench.rows(named, longest):
            rows.append(row)
            print(mutant_tables.line_of(row.cells()), flush=True)
            if row.error:
                say(f'{row.name}: {row.error}')
            elif row.schedule_word in ('refused', 'control fails'):
                told = row.schedule if row.schedule_word == 'refused' else row.control
                say(f'tests/mutants/{row.name}.json: {row.schedule_word}: {told["caught_by"]} {told["what"]}')
    finally:
        bench.stop()
    for line in mutant_tables.summary_of(rows):
        print(line)
    bench.write_page(rows)
    if any(row.error for row in rows):
        return SOFTWARE
    return 0 if all(row.good for row in rows) else GATE


def main(argv):
    try:
        arguments = parse_arguments(argv)
    except Usage as wrong:
        say(f'tools/dev mutants: {wrong}')
        return USAGE
    good, bad = mutant_patches.load_all()
    bad += [(f'blind/{name}', wrong) for name, wrong in mutant_patches.load_all(mutant_patches.BLIND)[1]]
    known = {mutant.name: mutant for mutant in good}
    every = [CONTROL, *known, *dict(bad)]
    for name in arguments.names:
        if name not in every:
            say(f'tools/dev mutants: no mutant "{name}"{mutant_patches.nearest(name, every)}')
            return USAGE
    if arguments.refresh:
        return refresh([name for name, wrong in bad if wrong.startswith(('does not apply', 'there is no '))
                        and (not arguments.names or name in arguments.names)])
    if arguments.list:
        for mutant in good:
            print(f'{mutant.id:5} {mutant.klass} {mutant.name:40} {mutant.header["about"]}')
    for name, wrong in bad:
        say(f'tests/mutants/{name}.patch: {wrong}')
    if arguments.check:
        return check(good, bad, pathlib.Path(arguments.program).resolve() if arguments.program else None, arguments.seeds)
    if arguments.list:
        return GATE if bad else 0
    named = [(name, known.get(name)) for name in arguments.names or [CONTROL, *known]
             if name == CONTROL or name in known]
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # of SIGINT a job in the background may hear nothing
    try:
        code = run_all(named, arguments)
    except KeyboardInterrupt:
        say('interrupted; the verdicts so far are cached')
        return INTERRUPTED
    asked_for = [name for name, _ in bad if not arguments.names or name in arguments.names]
    return code or (GATE if asked_for else 0)


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
