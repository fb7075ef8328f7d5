"""Decides when a received state is served and when it counts as checked, and compiles large changes in the background."""

import threading
from collections.abc import Iterator
from dataclasses import replace

from ._background import Stop
from ._evaluator import Flag, Record, Snapshot
from ._live import Live, State
from ._pacing import paced

_KILL = b'"kill"'  # a body without this label is not a kill


class Publisher:
    """Advances the states in Live. It keeps no state of its own, so a forked child or a reopened client continues with a new one.

    A received state is served as soon as its eager records are compiled, which is at once for most changes. Until then the previous
    state is served, with the kills that have arrived since. A served state is confirmed and cached once all its records are checked.
    """

    def __init__(self, live: Live) -> None:
        self._live, self._stopped = live, Stop()
        self._lock = threading.RLock()  # orders the follower's updates and those of run
        self._work = threading.Event()

    def accept(self, state: State) -> None:
        """Take the follower's newest state. Callers must not call it concurrently."""
        live = self._live
        before, state = live.received, replace(state, serial=live.received.serial + 1)
        overtaking = not state.snapshot.prepared and state.snapshot is not before.snapshot
        kills = _new_kills(before.snapshot, state.snapshot) if overtaking else []
        with self._lock:
            live.kills = live.kills | {record.key: (state.serial, record) for record in kills}
            live.received = state
            self._publish()
        if live.checked is not state:
            self._work.set()

    def run(self) -> None:
        """Compile and check until stop is called. Compiling comes first, because a change waits for it."""
        live = self._live
        with self._lock:
            if live.checked.serial < live.received.serial:  # a fork may have interrupted an update
                self._publish()
        while True:
            self._work.clear()
            if self._stopped.is_set():
                return
            self._prepare()
            if (state := live.whole).serial <= live.checked.serial:
                self._work.wait()
            elif self._complete(self._check(state)):
                with self._lock:
                    self._publish(checked=state)

    def stop(self) -> None:
        """Make run return. Nothing is published afterwards."""
        with self._lock:
            self._stopped.set()
        self._work.set()

    def _prepare(self) -> None:
        """Serve the received state, if it is waiting."""
        if (state := self._live.received).serial > self._live.whole.serial and self._complete(state.snapshot.prepare()):
            with self._lock:
                self._publish(whole=state)

    def _check(self, state: State) -> Iterator[None]:
        for _ in state.snapshot.check():
            self._prepare()
            yield

    def _complete(self, steps: Iterator[None]) -> bool:
        """Run the steps in slices, and return False if stop interrupted them."""
        return not any(self._stopped.is_set() for _ in paced(steps))

    def _publish(self, whole: State | None = None, checked: State | None = None) -> None:
        """Serve the newest state that is prepared. The arguments name states that have become prepared or checked."""
        if self._stopped.is_set():
            return
        live, received = self._live, self._live.received
        whole = live.whole = received if received.snapshot.prepared else _newer(live.whole, whole)
        live.kills = {key: kill for key, kill in live.kills.items() if kill[0] > whole.serial}
        state = received
        if whole is not received:  # only the connection's status is current
            state = replace(whole, snapshot=self._with_kills(whole.snapshot), unreachable=received.unreachable)
            state = replace(state, connected=received.connected, error=received.error, outage=received.outage)
        live.state = state  # before checked, because a confirmed state must already be served
        live.checked = whole if whole.snapshot.checked else _newer(live.checked, checked)
        live.publish(state)

    def _with_kills(self, snapshot: Snapshot) -> Snapshot:
        kills = {key: record for key, (_, record) in self._live.kills.items() if key in snapshot.flags}
        return replace(snapshot, flags=snapshot.flags | kills) if kills else snapshot


def checked_with_kills(live: Live) -> State:
    """Return the checked state with the kills that are served since. A stream that resumes from it sends their flags again."""
    checked, served = live.checked, live.state
    before, after = checked.snapshot, served.snapshot
    if after is before or after.epoch != before.epoch or served.reset_at != checked.reset_at:
        return checked
    kills = {record.key: record for record in _new_kills(before, after)}
    return replace(checked, snapshot=replace(before, flags=before.flags | kills)) if kills else checked


def _newer(state: State, other: State | None) -> State:
    return other if other and other.serial > state.serial else state


def _new_kills(before: Snapshot, after: Snapshot) -> list[Record[Flag]]:
    """Return the flags that a change killed. An edit of a flag that was already killed does not count, and stays part of its change."""
    return [
        record
        for key, record in paced(after.flags.items())
        if (old := before.flags.get(key)) and old is not record and _is_killed(record) and not _is_killed(old.latest())
    ]


def _is_killed(record: Record[Flag] | None) -> bool:
    return bool(record and _KILL in record.body and record.check() and (flag := record.peek()) and flag.killed)
