"""The cases of disk_fault_sweep_test.py."""
import collections
import itertools

from disk_fault_operations import OPERATIONS
from faulty_cluster import WRONG_READS

# Kinds of files: patterns for fnmatch(3), which follow the path of the data directory.
FILES = {
    'segment': '/log/?(damaged/)segment-+([0-9])',
    'mirror': '/log/mirror/segment-+([0-9])',
    'table': '/map/*.sst*',
    'manifest': '/map/MANIFEST-*',
    'current': '/map/@(CURRENT|+([0-9]).dbtmp)',
    'options': '/map/OPTIONS-*',
    'identity': '/map/IDENTITY',
    'wal': '/map/*.log',
    'lock': '/@(log|map)/LOCK',
    'limits': '/limits*',
    'lives': '/lives*',
    'members': '/members*',
    'marker': '/@(REFUSED|RESTORED|log/CURRENT|log/damaged|map.*)',
    'datadir': '',
    'logdir': '/log?(/mirror)',
    'mapdir': '/map?(/|/archive)',
}
FILE_GROUPS = {'segments': '/log/?(*/)segment-+([0-9])', 'log': '/log*', 'map': '/map*', 'everything': '?(/*)'}
CALL_GROUPS = {
    'change': '@(create|openrw|write|sync|resize|rename|link|remove)',
    'grow': '@(create|write|resize|link)',
    'descriptor': '@(open|openrw|create)',
    'any': '*',
}

FULL = ['ENOSPC', 'EDQUOT']
FAULTS = {
    'open': ['EIO', 'EMFILE', 'ENOMEM'],
    'openrw': ['EIO', 'EMFILE', 'EROFS'],
    'create': ['EIO', 'EMFILE', 'EROFS', *FULL],
    'read': ['EIO', 'ENOMEM', *WRONG_READS],
    'write': ['EIO', 'EROFS', *FULL],
    'sync': ['EIO', *FULL],
    'resize': ['EIO', *FULL],
    'close': ['EIO'],
    'rename': ['EIO', 'EROFS', 'ENOSPC'],
    'link': ['EIO', 'ENOSPC'],
    'remove': ['EIO', 'EROFS'],
    'list': ['EIO'],
    'stat': ['EIO', 'ENOMEM'],
    'lock': ['ENOLCK'],
    'change': ['EROFS'],
    'grow': FULL,
    'descriptor': ['EMFILE', 'ENFILE'],
    'any': ['EIO', 'ESTALE', 'ENXIO'],
}

# The calls that a node makes on each kind of file. `--survey` finds those that are missing here.
WHOLE_DISK = {'segments': 'read', **dict.fromkeys(['log', 'map', 'everything'], 'read change grow descriptor any')}
CALLS = {
    'start': {
        'segment': 'open openrw read write sync stat close',
        'mirror': 'open openrw read write sync stat close',
        'table': 'open create read write sync stat close',
        'manifest': 'open create read write sync remove stat',
        'current': 'open create read write sync rename stat close',
        'options': 'open create read write sync rename remove stat close',
        'identity': 'open read stat',
        'wal': 'open create resize remove stat close',
        'lock': 'create lock',
        'limits': 'open read stat',
        'lives': 'open create read write sync rename stat close',
        'members': 'stat',
        'marker': 'stat',
        'datadir': 'open sync stat close',
        'logdir': 'open list sync stat close',
        'mapdir': 'open create list sync stat close',
        **WHOLE_DISK,
    },
    'run': {
        'segment': 'open create read write sync resize stat close',
        'mirror': 'open read write sync stat close',
        'table': 'open openrw create read write sync resize link remove stat close',
        'manifest': 'open read write sync stat close',
        'current': 'open read stat close',
        'options': 'open create read write sync rename remove stat close',
        'datadir': 'stat',
        'logdir': 'open list sync stat close',
        'mapdir': 'open list sync stat close',
        **WHOLE_DISK,
    },
}
# These hit during each operation of disk_fault_operations.py.
DURING_OPERATIONS = [('write', 'segment', 'EIO'), ('sync', 'segment', 'EIO'), ('read', 'table', 'EIO'), ('read', 'table', 'bit'),
                     ('write', 'table', 'ENOSPC'), ('sync', 'table', 'EIO'), ('sync', 'manifest', 'EIO'), ('read', 'everything', 'zeros'),
                     ('change', 'everything', 'EROFS'), ('any', 'everything', 'EIO')]
SCOPES = ['one', 'all', 'sole']


class Fault(collections.namedtuple('Fault', 'phase call file fault duration scope')):
    def __str__(self):
        return '-'.join(self)


class Flip(collections.namedtuple('Flip', 'file place scope')):
    """`place`: a part of the file, or the namespace in whose value the bit flips."""

    def __str__(self):
        return '-'.join(('flip', *self))


def all_cases(namespaces):
    cases = [Fault(phase, call, file, *rest) for phase, files in CALLS.items() for file, calls in files.items() for call in calls.split()
             for rest in itertools.product(FAULTS[call], ['once', 'seconds'], SCOPES)]
    # These outlast `damage_confirm_ms`.
    cases += itertools.starmap(Fault, itertools.product(CALLS, ['read'], ['segment', 'table', *FILE_GROUPS], ['zeros'], ['long'], SCOPES))
    cases += [Fault(phase, *fault, *rest) for phase in OPERATIONS if phase != 'run' for fault in DURING_OPERATIONS
              for rest in itertools.product(['once', 'seconds'], SCOPES)]
    # The disk is really full.
    cases += [Fault(phase, 'fill', 'everything', 'ENOSPC', 'seconds', scope) for phase in ['start', *OPERATIONS] for scope in SCOPES]
    files = ['segment', 'mirror', 'table', 'manifest', 'current', 'options', 'identity', 'limits', 'lives']
    cases += itertools.starmap(Flip, itertools.product(files, ['head', 'middle', 'tail'], SCOPES))
    cases += itertools.starmap(Flip, itertools.product(['segment', 'table'], namespaces, SCOPES))
    # These need peers.
    return [case for case in cases if case.scope != 'sole' or not {'lives', 'transfer'} & set(case)]
