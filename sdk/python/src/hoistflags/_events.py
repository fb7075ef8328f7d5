"""Event delivery to listener threads and to asyncio."""

import asyncio
import threading
from collections.abc import AsyncGenerator, Callable
from contextlib import suppress
from functools import partial

from ._background import spawn
from ._live import Event, Live, State, log

_FEW_DEFINITIONS = 500  # an event loop compares this many itself


class Observer:
    """The state that one listener last saw. Events are derived by comparing it with the current state, so they are never queued."""

    def __init__(self, live: Live) -> None:
        self.live = live
        self._snapshot = live.state.snapshot
        self._announced = ""  # the last announced state: READY or STALE
        self._outage = ""
        self._warnings: dict[tuple[str, ...], Event] = {}

    def poll(self, state: State | None = None) -> list[Event]:
        """Return the events between the previous call and a state, by default the served one."""
        state = state or self.live.state
        now = state.snapshot
        heard, self._warnings = self._warnings, self.live.warnings.copy()
        events = [event for name, event in self._warnings.items() if heard.get(name) is not event]
        if self._outage and not state.outage:
            self._announced = ""  # an ERROR followed it, so announce the state again
        if now.epoch:
            # Emit CHANGED first, so that a listener has received all missed changes by the time it gets READY.
            if self._snapshot.epoch and self._snapshot is not now and (flags := now.touched_since(self._snapshot)):
                events.append(Event("CHANGED", now.revision, flags))
            standing = Event("STALE" if state.age > self.live.stale_after else "READY", now.revision)
            if standing.kind != self._announced and not self.live.starting:
                events.append(standing)
                self._announced = standing.kind
            self._snapshot = now
        if state.outage and state.outage != self._outage:
            events.append(Event("ERROR", now.revision, error=state.outage))
        self._outage = state.outage
        return events

    def is_slow(self, state: State) -> bool:
        """Return whether poll would have to compare many definitions."""
        now = state.snapshot
        return bool(self._snapshot.epoch) and now is not self._snapshot and max(now.size, self._snapshot.size) > _FEW_DEFINITIONS

    def max_wait(self) -> float:
        """Return the longest time to wait, in seconds. Nothing wakes a listener when the data becomes stale."""
        hour = 3600.0
        return min(hour, self.live.stale_after - self.live.state.age + 0.001) if self._announced == "READY" else hour


class Subscription:
    """Calls a listener from a dedicated thread, so that a slow listener delays neither updates nor other listeners."""

    def __init__(self, live: Live, listener: Callable[[Event], object]) -> None:
        self._observer, self._listener = Observer(live), listener
        self._wake: threading.Event | None = None  # identifies the current thread; any other thread exits

    def start(self) -> None:
        """Start the thread. It may be called again after stop or a fork."""
        self._wake = threading.Event()
        spawn("listener", partial(self._run, self._wake))

    def stop(self) -> None:
        """Stop the thread without joining it, because the caller may be the listener itself."""
        wake, self._wake = self._wake, None
        if wake:
            wake.set()

    def _run(self, wake: threading.Event) -> None:
        with self._observer.live.watched(wake.set):
            while self._wake is wake:
                for event in self._observer.poll():
                    if self._wake is not wake:
                        return
                    try:
                        self._listener(event)
                    except Exception:  # noqa: BLE001 - the listener still gets the next event
                        log.exception("a listener failed at %s", event.kind)
                wake.wait(self._observer.max_wait())
                wake.clear()


async def stream(observer: Observer) -> AsyncGenerator[Event, None]:
    """Yield events in the running loop until the client is closed."""
    loop, woken = asyncio.get_running_loop(), asyncio.Event()

    def wake() -> None:
        with suppress(RuntimeError):  # the loop was closed before this generator
            loop.call_soon_threadsafe(woken.set)

    with observer.live.watched(wake):
        while not observer.live.closed:
            state = observer.live.state
            for event in await asyncio.to_thread(observer.poll, state) if observer.is_slow(state) else observer.poll(state):
                yield event
            timer = loop.call_later(observer.max_wait(), woken.set)
            try:
                await woken.wait()
            finally:
                timer.cancel()
            woken.clear()
