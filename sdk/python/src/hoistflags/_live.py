"""The state that a client currently serves, and notification of changes to it."""

import logging
import math
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Literal

from ._connect import describe
from ._evaluator import Flag, Record, Snapshot


class EnabledLogger(logging.LoggerAdapter):  # type: ignore[type-arg]  # Python 3.10 cannot subscript it
    """A logger that stays enabled. By default, dictConfig and fileConfig disable all loggers that exist when they are called."""

    def isEnabledFor(self, level: int) -> bool:
        """Enable the logger, and compare the level."""
        self.logger.disabled = False
        return super().isEnabledFor(level)


log = EnabledLogger(logging.getLogger("hoistflags"))

_MAX_WARNINGS = 1000  # caps warnings about caller input, because flag keys may come from requests
_WARN_AGAIN = 3600.0  # seconds


@dataclass(frozen=True, slots=True)
class Status:
    """A client's served revision, its age, and the connection state."""

    ready: bool  # the start is complete, with flags from a server or the cache file
    epoch: str  # changes when the cluster is restored from a backup
    revision: int  # all changes up to this revision are served
    age: float  # seconds since the data was last confirmed current; infinite if it never was
    stale: bool  # whether age exceeds stale_after
    connected: bool  # a stream is open and delivered a frame within 15 s
    error: str  # why the last stream failed; empty while connected


@dataclass(frozen=True, slots=True)
class Event:
    """A change in a client's state.

    READY: the flags are current; repeated after STALE and ERROR. STALE: the flags are older than stale_after. CHANGED: `flags` may
    evaluate differently. ERROR: the client is disconnected, and keeps retrying and serving. WARNING: an evaluation, a flag or the
    cache file failed.
    """

    kind: Literal["READY", "STALE", "CHANGED", "ERROR", "WARNING"]
    revision: int  # the revision that was served at the time
    flags: tuple[str, ...] = ()  # the affected flags, sorted
    error: str = ""  # a human-readable message, for ERROR and WARNING


@dataclass(frozen=True, slots=True)
class State:
    """The immutable state that readers must see consistently. It is replaced atomically."""

    snapshot: Snapshot = field(default_factory=Snapshot)
    revision: int = 0  # can be ahead of the snapshot's revision, which is that of the last change
    known_at: float = -math.inf  # when the state was last confirmed current, by time.monotonic
    resumable: bool = True  # false if the next stream must begin with a snapshot, as after a change of schema version
    connected: bool = False
    error: str = ""  # the error of the last connection attempt
    outage: str = ""  # the error reported to listeners; repeated failures of one kind are one event
    synced: bool = False  # a server has delivered a progress mark
    unreachable: Literal["", "refused", "failed"] = ""  # set if every address failed before the first sync
    confirmed: int = 0  # how many calls of wait_current preceded the stream that delivered the last mark
    reset_at: float = -math.inf  # when a server last replaced the state with that of another history, by time.monotonic
    serial: int = 0  # orders the states of one client, also across histories

    @property
    def age(self) -> float:
        """Seconds since known_at."""
        return max(0.0, time.monotonic() - self.known_at)


class Live:
    """Holds the current State. It has no lock, so evaluations never block and a fork cannot leave it locked.

    The four states differ only after a large change; see _publisher.py.
    """

    def __init__(self, stale_after: float) -> None:
        self.received = State()  # the newest state; streams resume from it
        self.whole = self.received  # the newest state that can be served without a long compilation
        self.state = self.whole  # what getters serve: the definitions of `whole`, and the kills that were received since
        self.checked = self.whole  # the newest state whose unreadable definitions are all known; it is confirmed and cached
        self.kills: dict[str, tuple[int, Record[Flag]]] = {}  # the kills that overtook, by key, each with the serial of its state
        self.bootstraps = False  # the application has called client_flags, so it uses every client-visible flag
        self._unreadable: frozenset[str] = frozenset()  # as of the last publish
        self.stale_after = stale_after
        self.closed = False
        self.starting = False  # READY is withheld, although getters may use the cache file; see _start.py
        self.settled = False  # the flags of the most current server that the client can find were received
        self.warnings: dict[tuple[str, ...], Event] = {}  # by cause and flags, the oldest first
        self._warnings_since = time.monotonic()
        self.watchers: set[Callable[[], object]] = set()

    def status(self) -> Status:
        """Return the current status."""
        state = self.state
        epoch, age = state.snapshot.epoch, state.age
        return Status(bool(epoch) and not self.starting, epoch, state.revision, age, age > self.stale_after, state.connected, state.error)

    def restore(self, state: State) -> None:
        """Serve a state that does not come from a stream. Its snapshot must be prepared."""
        self.received = self.whole = state
        if state.snapshot.checked:
            self.checked = state
        self.publish(state)

    def publish(self, state: State) -> None:
        """Replace the served state. Callers must not publish concurrently."""
        self.state = state
        before, self._unreadable = self._unreadable, state.snapshot.unreadable
        if names := sorted(self._unreadable - before):
            message = f"cannot read {describe(', '.join(names))}: the last known state is served, or your default; upgrade hoistflags"
            self.warn("unreadable", message, *names)
        self.wake()

    def warn(self, cause: str, message: str, *flags: str, limited: bool = False) -> None:
        """Log and emit a warning at most once an hour per cause and flags. Limited warnings are capped so they cannot displace others."""
        if (now := time.monotonic()) - self._warnings_since > _WARN_AGAIN:
            self.warnings, self._warnings_since = {}, now
        name = (cause, *flags)
        if name in self.warnings or (limited and len(self.warnings) >= _MAX_WARNINGS):
            return
        event = Event("WARNING", self.state.snapshot.revision, flags, message)
        if self.warnings.setdefault(name, event) is event:
            log.warning("%s", message)
            self.wake()

    def wake(self) -> None:
        """Notify all watchers."""
        for wake in self.watchers.copy():
            wake()

    def wait(self, condition: Callable[[], bool], timeout: float) -> bool:
        """Block until a condition holds or the timeout ends, and return whether it holds. It is checked at every wake."""
        woken, deadline = threading.Event(), time.monotonic() + timeout
        with self.watched(woken.set):
            while not (holds := condition()) and (left := deadline - time.monotonic()) > 0:
                woken.wait(min(left, threading.TIMEOUT_MAX))
                woken.clear()
        return holds

    @contextmanager
    def watched(self, wake: Callable[[], object]) -> Iterator[None]:
        """Register wake for the duration of the block. It is called from any thread whenever the state may have changed."""
        self.watchers.add(wake)
        try:
            yield
        finally:
            self.watchers.discard(wake)
