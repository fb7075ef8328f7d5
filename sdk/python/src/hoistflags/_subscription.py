"""One Follow call. A search reads its first frames, and a Reader reads the rest."""

import math
import threading
import time
from collections import deque
from collections.abc import Callable, Generator
from typing import Literal, TypeAlias

from ._connect import Server, Stream
from ._json import Fields
from ._lateness import Lateness
from ._pacing import paced

# In seconds.
SILENCE = 15.0  # a stream without a frame for this long has failed, even if no other stream can replace it
FIRST_ANSWER = 5.0  # the same until the first progress mark, so that a buffering proxy is noticed early

Purpose: TypeAlias = Literal["first", "poll", "second", "only"]
"""Why a stream is opened. "only" is the stream of a client that gives up on a second one, and so needs frequent marks."""


class Subscription:
    """One thread at a time reads and closes it. Any thread may call interrupt."""

    def __init__(
        self,
        server: Server,
        request: Fields,
        purpose: Purpose,
        covered: int,
        timeout: float,
        changed: threading.Event,
        on_close: Callable[["Subscription"], None],
    ) -> None:
        self.server, self.purpose, self.poll = server, purpose, purpose == "poll"
        self.resumes, self.rare_marks = bool(request["epoch"]), "rareMarks" in request
        self.covered = covered  # the number of request_confirmation calls that preceded the stream
        self.lateness = Lateness()
        self.has_frame = False
        self.first_mark = math.inf  # when the first progress mark arrived
        self.unread: deque[tuple[Fields, float]] = deque()  # the frames that the search has read, as in __next__
        self.settled = False  # a progress mark was applied, so the frames that may change the history are over
        self.confirmed = False  # a progress mark was served
        self.superseded = False  # request_confirmation has interrupted it
        self.ended = False  # it was interrupted or closed
        self._began, self._changed, self._on_close = time.monotonic(), changed, on_close
        self._stream: Stream | None = None
        self._disowned = False
        self._messages = self._read(request, timeout)

    def __iter__(self) -> "Subscription":
        return self

    def __next__(self) -> tuple[Fields, float]:
        """Return the next frame to apply, and the earliest time at which the server is taken to have sent it."""
        return self.unread.popleft() if self.unread else self._receive()

    def read_ahead(self) -> Fields:
        """Wait for a frame from the server, and keep it for the follower."""
        self.unread.append(self._receive())
        return self.unread[-1][0]

    def read_to_mark(self) -> None:
        """Read ahead up to the first progress mark."""
        for frame in paced(iter(self.read_ahead, None)):
            if "progress" in frame:
                return

    def interrupt(self) -> None:
        """Make the reading thread fail. A thread that is connecting fails only afterwards."""
        self.ended = True
        self._changed.set()
        if self._stream and not self._disowned:
            self._stream.interrupt()

    def close(self) -> None:
        """End the connection, also if a child that was forked while it was opened has a copy."""
        self.interrupt()
        self._messages.close()
        if self._stream:
            self._stream.close()
        self._on_close(self)

    def disown(self) -> None:
        """Leave the connection to the parent after a fork. With gevent, a reader that is still connecting must not use it either."""
        self.ended = self._disowned = True
        if self._stream:
            self._stream.disown()

    def _receive(self) -> tuple[Fields, float]:
        self.lateness.resume_reading()
        frame = next(self._messages)
        self.has_frame = True
        if "progress" in frame:
            self.first_mark = min(self.first_mark, time.monotonic())
        self.lateness.observe(frame)
        return frame, self._began if self.poll else time.monotonic()  # a poll may have waited in a buffer

    def _read(self, request: Fields, timeout: float) -> Generator[Fields, None, None]:
        self._stream = Stream(self.server, "SyncService/Follow", request, timeout)
        if not self.ended:  # otherwise interrupt was called while there was no connection
            yield from self._stream.messages(lambda: SILENCE if self.poll or self.first_mark < math.inf else FIRST_ANSWER)
        raise ConnectionError("the stream ended without a go-away")
