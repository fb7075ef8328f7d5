"""The streams that a client serves, and their roles. See "Following two servers" in sdk/spec/stream.md."""

import math
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial
from typing import NamedTuple

from ._background import Stop, spawn
from ._lateness import GRACE
from ._subscription import Subscription


class GoAway(NamedTuple):
    """The longest delays, in seconds, before a stream that its server has ended is replaced."""

    retry_within: float  # if it was the only stream
    second_within: float


class Reader:
    """Serves one stream in its own thread, and closes the stream afterwards."""

    def __init__(self, stream: Subscription, serve: Callable[[Subscription], GoAway], stopped: Stop) -> None:
        self.stream, self._stopped = stream, stopped
        self.outcome: GoAway | Exception | None = None  # set once stop has returned
        self.is_overdue = False  # at the last check, the stream had been late for GRACE
        self.next_check = math.inf  # when is_overdue may change without a frame
        self._late_since = math.inf
        self._thread: threading.Thread | None = None
        try:
            self._thread = spawn("stream", partial(self._run, serve))
        except RuntimeError:  # the process has too many threads, or is exiting and still renews its cache file
            self._run(serve)

    def is_timely(self) -> bool:
        """Return whether the stream is open and not late."""
        return not self.stream.ended and self.stream.lateness.remaining() > 0

    def check(self) -> None:
        """Update is_overdue and next_check. The grace counts from the check that finds the stream late."""
        now = time.monotonic()
        remaining = self.stream.lateness.remaining() if self.stream.settled else math.inf
        self._late_since = math.inf if remaining > 0 else min(self._late_since, now)
        due = now + remaining if remaining > 0 else self._late_since + GRACE
        self.is_overdue = remaining <= 0 and due <= now
        self.next_check = math.inf if self.is_overdue else due

    def stop(self) -> None:
        """End the stream, and wait until its thread applies no more frames."""
        self.stream.interrupt()
        if self._thread and not self._stopped.forked:
            self._thread.join()

    def _run(self, serve: Callable[[Subscription], GoAway]) -> None:
        try:
            with closing(self.stream):
                self.outcome = serve(self.stream)
        except Exception as error:  # noqa: BLE001 - whatever a server sends, the client must survive to receive the next kill
            self.outcome = error


class Pair:
    """The first stream, and the second if there is one. Only the follower's thread uses it."""

    def __init__(self, stream: Subscription, start: Callable[[Subscription], Reader], promote: Callable[[Subscription], None]) -> None:
        """Serve a stream. start begins to read a stream, and promote is called whenever a stream becomes the first."""
        self._start, self._promote = start, promote
        promote(stream)
        self.first = start(stream)
        self.second: Reader | None = None

    def __iter__(self) -> Iterator[Reader]:
        return iter((self.first, self.second) if self.second else (self.first,))

    def check(self) -> None:
        """Update the lateness of both streams."""
        for reader in self:
            reader.check()

    def until_check(self) -> float:
        """Return the seconds for which the last check holds, unless a mark arrives or a stream ends."""
        return min(reader.next_check for reader in self) - time.monotonic()

    def has_ended_stream(self) -> bool:
        """Return whether drop_ended has work to do."""
        return any(reader.stream.ended for reader in self)

    def drop_ended(self) -> Reader:
        """Remove a stream that has ended, and return its reader. If that was the only stream, it remains the first."""
        if self.second and not self.second.stream.ended:
            self.swap()
        lost, self.second = self.second or self.first, None
        lost.stop()
        return lost

    def swap(self) -> None:
        """Let the second stream take over, if there is one."""
        if self.second:
            self.first, self.second = self.second, self.first
            self._promote(self.first.stream)

    def set_second(self, stream: Subscription) -> None:
        """Serve a stream as the second, instead of a late one."""
        if self.second:
            self.second.stop()
        self.second = self._start(stream)

    def replace_all(self, stream: Subscription) -> None:
        """Serve a stream instead of all others."""
        self.stop()
        self._promote(stream)
        self.first, self.second = self._start(stream), None

    def stop(self) -> None:
        """End both streams."""
        for reader in self:
            reader.stop()
