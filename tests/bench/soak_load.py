"""The clients of the soak test. Each owns its keys, and verifies a key before it overwrites it, so no lost write stays hidden."""
import collections
import dataclasses
import hashlib
import math
import random
import threading
import time
from collections.abc import Iterator
from contextlib import suppress

from local_cluster import Client, Cluster, Error

KEYS = 1000  # per writer
# Percent of the values, smallest and largest size. The mean is 15 KiB.
SIZES = ((70, 8, 256), (22, 1 << 10, 8 << 10), (7, 16 << 10, 128 << 10), (0.7, 256 << 10, 1 << 20), (0.3, 1 << 20, 1 << 20))
NOT_APPLIED = ('TRYAGAIN', 'CLUSTERDOWN', 'LOADING', 'BUSY', 'STOPPED', 'CLOCKSKEWED')
EARLY_EXPIRY_S = 2  # docs/use/expiry.md allows 500 ms, and as much again at a switch
SETTLE_S = 60  # for a write to reach every node, also from one that is being restarted


class Violation(Exception):
    """The cluster broke a guarantee or stopped serving."""


@dataclasses.dataclass(frozen=True)
class Write:
    digest: str | None  # None for a delete
    size: int = 0
    sent: float = 0
    ttl: float = math.inf
    on_majority: bool = False  # once acknowledged

    def explains(self, digest: str | None) -> bool:
        return digest == self.digest or (digest is None and time.monotonic() > self.sent + self.ttl - EARLY_EXPIRY_S)

    def __str__(self) -> str:
        return f'{self.digest or "delete"} ({self.size} bytes, TTL {self.ttl} s, sent {time.monotonic() - self.sent:.1f} s ago)'


@dataclasses.dataclass
class Key:
    name: str
    acknowledged: Write
    in_doubt: list[Write] = dataclasses.field(default_factory=list)

    def acknowledge(self, write: Write) -> None:
        self.acknowledged = write
        # A recent write with an unknown outcome may still take effect after this one.
        self.in_doubt = [other for other in self.in_doubt if other.sent > write.sent - SETTLE_S]


def digest_of(value: bytes | None) -> str | None:
    return None if value is None else hashlib.sha256(value).hexdigest()[:16]


class Writer(threading.Thread):
    """Sets and deletes its keys `rate` times a second, through random nodes."""

    def __init__(self, cluster: Cluster, namespace: str, number: int, rate: float, stop: threading.Event) -> None:
        super().__init__(daemon=True)
        self.cluster = cluster
        self.namespace = namespace
        self.rate = rate
        self.stop = stop
        self.random = random.Random(f'{namespace}:{number}')
        self.keys = [Key(f'{number}:{key}', Write(None, sent=time.monotonic(), on_majority=True)) for key in range(KEYS)]
        self.writes = self.written_bytes = 0
        self.errors: collections.Counter[str] = collections.Counter()
        self.failure: Exception | None = None

    def live_bytes(self) -> int:
        now = time.monotonic()
        return sum(write.size for write in (key.acknowledged for key in self.keys) if now < write.sent + write.ttl)

    def run(self) -> None:
        try:
            while not self.stop.is_set():
                # The node may be down. Reconnecting regularly brings clients back to a restarted one.
                with suppress(OSError), self.cluster.client(self.random.choice(self.cluster.ids)) as client:
                    if self.succeeded(client('NS.USE', self.namespace)):
                        for key in self.schedule(200):
                            self.write(client, key, exists=self.verify(client, key, 'quorum'))
                self.stop.wait(0.05)
        except Exception as error:
            self.failure = error
            self.stop.set()

    def schedule(self, count: int) -> Iterator[Key]:
        due = time.monotonic()
        for _ in range(count):
            due = max(due + 1 / self.rate, time.monotonic() - 1)  # catches up on at most a second
            if self.stop.wait(due - time.monotonic()):
                return
            yield self.random.choice(self.keys)

    def succeeded(self, reply: object) -> bool:
        if not isinstance(reply, Error):
            return True
        code = reply.split()[0]
        self.errors[code] += 1
        if code not in (*NOT_APPLIED, 'INDOUBT'):
            raise Violation(f'unexpected error in namespace {self.namespace}: {reply}')
        return False

    def verify(self, client: Client, key: Key, consistency: str) -> bool:
        """Returns whether the key exists. A quorum read must show a write that a majority holds at once; others get time to spread.

        In an eventual namespace this read also orders the connection's next write after the one that it saw.
        """
        deadline = time.monotonic() + SETTLE_S
        while True:
            reply = client('KV.GET', key.name, 'CONSISTENCY', consistency)
            overdue = time.monotonic() > deadline
            if self.succeeded(reply):
                digest = digest_of(reply)
                if any(write.explains(digest) for write in (key.acknowledged, *key.in_doubt)):
                    return digest is not None
                if overdue or (consistency == 'quorum' and key.acknowledged.on_majority):
                    raise Violation(f'lost write: a {consistency} read of {key.name} in namespace {self.namespace} at port '
                                    f'{client.socket.getpeername()[1]} returns {digest or "nothing"}; acknowledged: {key.acknowledged}; '
                                    f'in doubt: {", ".join(map(str, key.in_doubt)) or "none"}')
            elif overdue:
                raise Violation(f'namespace {self.namespace} has refused reads for {SETTLE_S} s: {reply}')
            time.sleep(0.1)

    def write(self, client: Client, key: Key, exists: bool) -> None:
        kind, = self.random.choices(('delete', 'ttl', 'quorum', 'plain'), (15 if exists else 0, 20, 25, 40))
        _, smallest, largest = self.random.choices(SIZES, [size[0] for size in SIZES])[0]
        value = None if kind == 'delete' else self.random.randbytes(self.random.randint(smallest, largest))
        ttl = self.random.randint(5, 120) if kind == 'ttl' else math.inf
        command = {'delete': ('DEL', key.name), 'ttl': ('SET', key.name, value, 'EX', ttl),
                   'quorum': ('KV.PUT', key.name, value, 'W', 'quorum'), 'plain': ('SET', key.name, value)}[kind]
        write = Write(digest_of(value), len(value or b''), time.monotonic(), ttl, kind == 'quorum' or self.namespace == 'strong')
        key.in_doubt.append(write)  # stays if the connection breaks
        reply = client(*command)
        if self.succeeded(reply):
            key.in_doubt.pop()
            key.acknowledge(write)
            self.writes += 1
            self.written_bytes += write.size
        elif reply.startswith(NOT_APPLIED):
            key.in_doubt.pop()

    def verify_replicas(self) -> None:
        """Every node's own copy of every key, after the load has stopped."""
        for node in self.cluster.ids:
            with self.cluster.client(node, self.namespace) as client:
                for key in self.keys:
                    self.verify(client, key, 'local')
