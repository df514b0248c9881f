#!/usr/bin/env python3
"""Fails when a file includes what its room may not know. The tables below are the architecture.

usage: check_layers.py ROOT
Prints one line per violation, `path:line: reason`. Exit 0: none; 1: some; 64: bad usage.
"""
import fnmatch
import pathlib
import re
import sys

ROOMS = {
    'engine': set(),
    'storage': {'engine'},
    'net': {'engine', 'storage'},  # only storage/backup/
    'sim': {'engine', 'storage', 'net'},
    'node': {'engine', 'storage', 'net'},
    'tools': {'engine', 'storage', 'net', 'sim', 'node'},
    'tests': {'engine', 'storage', 'net', 'sim', 'node', 'tools'},
}

# The protocol core. Its directories share message and record types, so they have no order. The files directly
# in engine/ (inputs, effects, options, ports, the catalogue) belong to it, except for the replica and the host.
ENGINE_CORE = {'raft', 'eventual', 'mode', 'rows', 'history', 'kv', 'peer', 'time'}
# Except that each of these may include only those before it.
DATA_LAYERS = ['rows', 'history', 'kv']
# The directories of the engine that include each other. Remove a pair once it no longer does; never add one.
MUTUAL_INCLUDES = {
    ('eventual', 'raft'), ('eventual', 'rows'),
    ('late', 'mode'), ('late', 'raft'), ('late', 'replica'), ('late', 'rows'),
    ('mode', 'raft'), ('peer', 'raft'), ('raft', 'repair'), ('raft', 'rows'), ('raft', 'time'),
}
# The parts of engine/replica/, with the stems of their files.
REPLICA_PARTS = {
    'group': ['catalogue_applier', 'context', 'disk_monitor', 'group_set', 'link_monitor', 'pacer', 'write_tracker'],
    'digest': ['digest_exchange', 'digest_tally'],
    'era': ['absence', 'era_output', 'era_output_checks', 'era_slot', 'era_table', 'mode_tracker'],
    'expiry': ['expiry_driver'],
    'status': ['status'],
    'switch': ['switch_driver'],
    'membership': ['membership_driver', 'removal'],
    'notice': ['boot_history', 'timekeeper', 'version_driver'],
    'budget': ['log_budget', 'strip_driver'],
    'heartbeat': ['heartbeater'],
    'balance': ['leader_balancer'],
}
REPLICA_PART_OF = {stem: part for part, stems in REPLICA_PARTS.items() for stem in stems}
# The stems of the files in engine/late/ that belong to the core: the replicated state.
LATE_CORE = {'applier', 'codec', 'cursor_table', 'entry', 'state', 'submitter', 'table'}
# The parts of the engine, lowest layer first. A part may include itself and lower layers, but not its neighbours.
ENGINE_LAYERS = [
    {'base'},
    {'core'},
    {'api'},
    {'group', 'digest'},
    {'late'},
    {'era', 'expiry', 'status'},
    {'request', 'switch', 'membership', 'notice', 'budget', 'repair'},
    {'heartbeat', 'balance'},
    {'replica'},
    {'health'},
    {'host'},
    {'service'},
]
ENGINE_LAYER_OF = {part: layer for layer, parts in enumerate(ENGINE_LAYERS) for part in parts}

# The directories of other modules, lowest layer first. Each may include itself and those before it. '.' is the module's own.
DIRECTORY_LAYERS = {
    'storage': ['.', 'backup', 'log', 'state', 'recovery'],
    'net': ['transport', 'peer', 'resp_codec', 'api', 'script', 'resp', 'http', 'grpc', 'etcd'],
    'sim': ['preload', 'history', 'check', 'scenario', 'cases', 'report', 'shrink', 'explore',
            'shared', 'network', 'protocols', 'machine', 'client', 'faults', 'phases', 'world', 'cli'],
}
# Each directory of sim/programs/ extends one layer of the simulator, and counts as part of it.
LAYER_OF_PROGRAMS_PART = {'preload': 'preload', 'scenario': 'scenario', 'report': 'report', 'protocols': 'protocols',
                          'monitor': 'machine', 'client': 'client', 'host': 'cli'}
# All that the rest of the simulator may include of sim/programs/.
PROGRAMS_INTERFACE = ['sim/programs/' + name for name in [
    'scenario/program_config.h', 'scenario/program_script.h', 'scenario/program_text.h', 'scenario/hazard_kinds.h',
    'report/program_story.h', 'monitor/program_monitor.h', 'client/programs.h', 'client/request_figures.h',
    'host/program_runs.h', 'host/program_date.h']]
# They start users' programs, or run inside them.
PROGRAM_PROCESSES = ['sim/programs/host/*', 'sim/programs/preload/*']

# What speaks a protocol of clients, and its interface to the engine. Not even through other headers may it see the internals.
PROTOCOLS = ['engine/api/*', 'storage/backup/*', 'node/grpc/*', 'node/http/*', 'node/io/*', 'node/resp/*',
             *(f'net/{name}/*' for name in DIRECTORY_LAYERS['net'] if name != 'peer')]
ENGINE_INTERNALS = ['engine/host.h', 'engine/host/*', 'engine/replica*', 'engine/service/*', 'engine/request/*', 'engine/health/*', 'engine/raft/raft.h',
                    'engine/eventual/era.h', 'engine/eventual/era_context.h', 'engine/kv/state_machine.h', 'engine/catalogue.h', 'engine/input.h', 'engine/effect.h']

# The leaves that the simulator replaces: it never sees the real ones.
# storage/log/segment_files.h is the port of its simulated files; it does not link the real ones.
REAL_LEAVES = ['storage/state/rocks_*', 'storage/log/threaded_log*', 'storage/trash*', 'net/transport/tcp*']

# They use the script thread, or a clock or thread that the simulator turns off (NodeContext::step_clock).
TIMED_COMMANDS = ['net/script/budget.*', 'net/script/watchdog.cc', 'net/resp/scan_cursors.h']

HASH_ORDER = ['unordered_map', 'unordered_set', 'absl/container/*hash*', 'absl/container/internal/*hash*',
              'absl/hash/*']
CLOCKS = ['chrono', 'ctime', 'time.h', 'sys/time.h', 'sys/timerfd.h', 'absl/time/*']
RANDOM = ['random', 'sys/random.h', 'absl/random/*']
THREADS = ['thread', 'stop_token', 'mutex', 'shared_mutex', 'atomic', 'condition_variable', 'future', 'semaphore',
           'latch', 'barrier', 'pthread.h', 'absl/synchronization/*']
FILES = ['fstream', 'iostream', 'filesystem', 'unistd.h', 'fcntl.h', 'dirent.h', 'sys/stat.h', 'sys/mman.h']
SOCKETS = ['sys/socket.h', 'sys/un.h', 'netinet/*', 'arpa/*', 'netdb.h']
POLLING = ['sys/epoll.h', 'sys/eventfd.h', 'sys/signalfd.h', 'sys/select.h', 'poll.h']
JSON = ['nlohmann/*']
ROCKSDB = ['rocksdb/*']
STORES = ['storage/[!b]*']
OLD_COMMANDS = ['engine/kv/v1/*']

# (which files, what they may not include, except these files, why)
BANNED = [
    ('engine/*', CLOCKS + RANDOM + THREADS, [], 'the engine is pure'),
    ('engine/*', FILES + SOCKETS + POLLING + JSON, [], 'the engine does no I/O'),
    ('engine/*', ['cstdio', 'stdio.h', 'cstdlib', 'stdlib.h'], ['engine/base/check.cc'], 'the engine prints nothing'),
    ('engine/*', HASH_ORDER, [], 'hash order differs from run to run'),
    ('*', OLD_COMMANDS, [*OLD_COMMANDS, 'engine/kv/state_machine.cc', 'engine/full_disk.cc', 'engine/service/writes.cc',
                         'tests/sim/old_commands_test.cc'],
     "only stored logs and sessions hold release 0.1.0's commands"),
    *((files, ['sim/history/old_commands.h'], [], 'use sim/history/call.h')
      for files in ['sim/history/*.h', 'sim/scenario/*', 'sim/shrink/*', 'sim/client/*', 'sim/programs/*']),
    ('sim/*', HASH_ORDER, [], 'hash order differs from run to run'),
    ('sim/*', CLOCKS + RANDOM + THREADS, ['sim/cli/*', *PROGRAM_PROCESSES], 'a run depends on its seed only'),
    ('sim/*', REAL_LEAVES, ['sim/programs/host/process_*', 'sim/programs/host/supervised_process.*'], 'the simulator replaces this leaf'),
    ('storage/*', JSON + RANDOM, [], 'the stores only store'),
    ('storage/*', CLOCKS, ['storage/log/threaded_log*', 'storage/log/segment_files.cc', 'storage/trash*', 'storage/state/rocks_reclaimer*'],
     'the stores only store'),
    ('storage/*', THREADS, ['storage/log/threaded_log*', 'storage/trash*', 'storage/state/rocks_*',
                            'storage/state/buffered_kv*', 'storage/state/sorted_runs*'],
     'only what is used beside the disk knows of threads'),
    ('net/*', STORES, [], 'of storage/, protocols use only backups'),
    ('storage/backup/*', STORES, [], 'a backup reads through engine/api/'),
    ('net/*', JSON, [], 'frames are bytes'),
    ('net/*', CLOCKS + RANDOM + THREADS + FILES, ['net/transport/tcp*', *TIMED_COMMANDS], 'codec, link and commands are pure'),
    ('net/*', REAL_LEAVES, ['net/transport/*'], 'protocols run without sockets'),
    ('*', ROCKSDB, ['storage/state/rocks_*.cc', 'tests/contract/faulty_env.cc', 'tests/contract/rocks_cache_test.cc',
                    'tests/contract/rocks_compaction_test.cc', 'tests/contract/rocks_damage_test.cc', 'tests/contract/rocks_errors_test.cc',
                    'tests/contract/rocks_lenient_test.cc'],
     'RocksDB is known to storage/state/rocks_*.cc only, and to the files that its tests give it'),
    ('*', SOCKETS, ['net/transport/tcp.cc', 'sim/programs/preload/*', 'sim/programs/host/process_access.cc',
                    'sim/programs/host/process_sockets.cc', 'node/*', 'tests/*'],
     'sockets are known to net/transport/tcp.cc only'),
    ('*', POLLING, ['net/transport/tcp.cc', 'storage/log/threaded_log*', 'sim/cli/*', *PROGRAM_PROCESSES, 'node/*', 'tests/*'],
     'nothing but a real leaf waits for the world'),
]

# Words that a room's code (comments and strings taken out) does not need.
WORDS = [
    ('engine/*', r'\b(float|double)\b', [], 'no floating point in the engine'),
    ('engine/*', r'\bstd::function\b', [], 'the engine calls nobody back'),
    ('engine/*', r'\bthrow\b', [], 'the engine throws nothing'),
    ('engine/*', r'\b(rand|srand|random|getenv|time)\s*\(', [], 'the engine is pure'),
    ('sim/*', r'\b(float|double)\b', ['sim/cli/*', 'sim/programs/host/*'], 'no floating point in a decision of the simulator'),
    ('sim/*', r'\bstd::(shuffle|\w+_distribution|hash)\b', [], 'random choices are keyed'),
    ('*', r'\brandom_device\b', [], 'it returns zeros on some processors; use node/random.h'),
    ('sim/*', r'\b(system_clock|steady_clock|clock_gettime|gettimeofday)\b', ['sim/cli/*', *PROGRAM_PROCESSES],
     'a run depends on its seed only'),
]

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')
# A raw string, a string, a character (not the ' inside 1'000), a comment.
NOT_CODE = re.compile(r'R"(\w*)\((?:.|\n)*?\)\1"|"(?:\\.|[^"\\\n])*"|(?<![0-9a-fA-F])\'(?:\\.|[^\'\\\n])+\'|'
                      r'//[^\n]*|/\*(?:.|\n)*?\*/')


def matches(name, patterns):
    return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)


def engine_part(path):
    """The name in ENGINE_LAYERS of a path under engine/, or its directory or file if that is not listed."""
    first, *rest = path.split('/')[1:]
    if first == 'replica':
        return REPLICA_PART_OF.get(rest[0].split('.')[0], f'replica/{rest[0]}')
    if first == 'late' and rest[0].split('.')[0] in LATE_CORE:
        return 'core'
    if rest:
        return 'core' if first in ENGINE_CORE or rest == ['message.h'] else first
    stem = first.split('.')[0]
    return stem if stem in {'replica', 'host'} else 'core'


def check_engine_order(path, target):
    """What is wrong with one engine file including another; None if nothing is."""
    own, other = engine_part(path), engine_part(target)
    for part in (own, other):
        if part not in ENGINE_LAYER_OF:
            return f'engine/{part} has no layer: add it to ENGINE_LAYERS or REPLICA_PARTS'
    if own != other and ENGINE_LAYER_OF[other] >= ENGINE_LAYER_OF[own]:
        return f'{own} may not include {target}: {other} is not a lower layer of the engine'
    own, other = path.split('/')[1], target.split('/')[1]
    if own in DATA_LAYERS and other in DATA_LAYERS[DATA_LAYERS.index(own) + 1:]:
        return f'{own} may not include {target}: {other} is not a lower layer of the engine'
    return None


def directory_layer(path: str) -> str:
    """The name in DIRECTORY_LAYERS of a path, or its directory if that is not listed."""
    directories = path.split('/')[1:-1]
    if path.startswith('sim/programs/'):
        part = ''.join(directories[1:2])
        return LAYER_OF_PROGRAMS_PART.get(part, f'programs/{part}')
    return directories[0] if directories else '.'


def check_directory_order(path: str, target: str) -> str | None:
    """What is wrong with one file including another of its module; None if nothing is."""
    module = path.split('/')[0]
    layers = DIRECTORY_LAYERS[module]
    own, other = directory_layer(path), directory_layer(target)
    if module == 'sim' and other == '.':  # generated by the build
        return None
    for part in (own, other):
        if part not in layers:
            return f'{module}/{part} has no layer: add it to DIRECTORY_LAYERS'
    if layers.index(other) > layers.index(own):
        return f'{path} may not include {target}: it is in a higher layer of {module}/'
    if target.startswith('sim/programs/') and not path.startswith('sim/programs/') and target not in PROGRAMS_INTERFACE:
        return f'{path} may not include {target}: it is internal to sim/programs/'
    return None


def route_to_internals(root: pathlib.Path, header: str, routes: dict[str, list[str]]) -> list[str]:
    """A chain of includes from `header` to one of ENGINE_INTERNALS; empty if there is none. `routes` caches the results."""
    if header not in routes:
        routes[header] = [header] if matches(header, ENGINE_INTERNALS) else []
        if not routes[header] and (root / header).is_file():
            for line in (root / header).read_text(encoding='utf-8').splitlines():
                if (include := INCLUDE.match(line)) and (rest := route_to_internals(root, include[2], routes)):
                    routes[header] = [header, *rest]
                    break
    return routes[header]


def check_include(path, quote, target):
    """What is wrong with `#include target` in the file `path`; None if nothing is."""
    own = path.split('/')[0]
    room = target.split('/')[0]
    if quote == '"' and '/' not in target and not target.endswith('.inc'):
        return f'include "{target}" from the root, as "{own}/…"'
    if target.startswith(('.', '/')):
        return f'include "{target}" from the root'
    if '/' in target and room in ROOMS and room != own and room not in ROOMS[own]:
        return f'{own}/ may not include {target}'
    for files, patterns, exceptions, why in BANNED:
        if matches(path, [files]) and matches(target, patterns) and not matches(path, exceptions):
            return f'{own}/ may not include {target}: {why}'
    if own == room and own in DIRECTORY_LAYERS:
        return check_directory_order(path, target)
    return check_engine_order(path, target) if own == room == 'engine' else None


def blank(match):
    return re.sub(r'[^\n]', ' ', match.group(0))


def check_file(root, path, routes):
    text = (root / path).read_text(encoding='utf-8')
    found = []
    for number, line in enumerate(text.splitlines(), 1):
        include = INCLUDE.match(line)
        reason = check_include(path, *include.groups()) if include else None
        if include and not reason and matches(path, PROTOCOLS) and (route := route_to_internals(root, include[2], routes)):
            reason = f'a protocol sees the engine only through engine/api/, but this includes {" -> ".join(route)}'
        if reason:
            found.append(f'{path}:{number}: {reason}')
    code = NOT_CODE.sub(blank, text)
    for files, word, exceptions, why in WORDS:
        if not matches(path, [files]) or matches(path, exceptions):
            continue
        for match in re.finditer(word, code):
            number = code.count('\n', 0, match.start()) + 1
            found.append(f'{path}:{number}: `{match.group(0).strip()}`: {why}')
    return found


def check_tree(root):
    """Every violation in the rooms under `root`, in order of path and line."""
    root = pathlib.Path(root)
    found = []
    routes = {}
    for room in sorted(ROOMS):
        for file in sorted((root / room).rglob('*')):
            if file.suffix in {'.h', '.cc', '.inc'}:
                found += check_file(root, file.relative_to(root).as_posix(), routes)
    return found


def check_mutual_includes(root: pathlib.Path, listed: set[tuple[str, str]]) -> list[str]:
    """The pairs of the engine's directories that include each other and are not listed, or the reverse."""
    places: dict[tuple[str, str], list[str]] = {}
    for file in sorted(root.glob('engine/*/**/*')):
        if file.suffix not in {'.h', '.cc', '.inc'}:
            continue
        path = file.relative_to(root)
        for number, line in enumerate(file.read_text(encoding='utf-8').splitlines(), 1):
            if (include := INCLUDE.match(line)) and matches(include[2], ['engine/*/*']):
                places.setdefault((path.parts[1], include[2].split('/')[1]), []).append(f'{path.as_posix()}:{number}')
    mutual = {(a, b) for a, b in places if a < b and (b, a) in places}
    found = []
    for a, b in sorted(mutual - listed):
        # The direction with fewer includes is probably the new one.
        rarer, other = sorted((places[a, b], places[b, a]), key=len)
        found.append(f'{rarer[0]}: engine/{a}/ and engine/{b}/ may not include each other (see {other[0]}); pass a value instead')
    found += [f'tests/layers/check_layers.py:1: engine/{a}/ and engine/{b}/ no longer include each other: remove them from MUTUAL_INCLUDES'
              for a, b in sorted(listed - mutual)]
    return found


def main(arguments):
    if len(arguments) != 1 or not (pathlib.Path(arguments[0]) / 'engine').is_dir():
        print('usage: check_layers.py ROOT   (ROOT holds engine/)', file=sys.stderr)
        return 64
    found = check_tree(arguments[0]) + check_mutual_includes(pathlib.Path(arguments[0]), MUTUAL_INCLUDES)
    for line in found:
        print(line)
    return 1 if found else 0


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
