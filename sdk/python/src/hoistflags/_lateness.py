"""Tracks when a stream becomes late. See "Moving to another server" in sdk/spec/stream.md."""

import math
import threading
import time
from dataclasses import dataclass

from ._background import chance
from ._json import Fields, get, whole

# In seconds.
FIRST_PAUSE = 0.5
LONGEST_PAUSE = 30.0
LONGEST_EARLY_PAUSE = 5.0  # most outages are short, and a client misses kills while it waits
EARLY_OUTAGE = 60.0  # the part of an outage to which that limit applies
DEFAULT_LATE_AFTER = 10.0  # the limit of a progress mark that has none
GRACE = 0.1  # lets a process that was paused read the frames that have arrived meanwhile

MIN_ROUND_SIZE = 3  # attempts without a backoff; one address may be a load balancer, which chooses a server for each connection
SETTLED_MARKS = 10  # this many timely marks without an attempt end the backoff


def backoff(failures: int, limit: float) -> float:
    """Return an exponential backoff with full jitter, so that clients that lost the same server do not reconnect together."""
    return chance.uniform(0, min(limit, FIRST_PAUSE * 2 ** min(failures, 16)))


@dataclass(frozen=True, slots=True)
class Mark:
    """The fields of a progress mark that decide which streams are served. Times are in seconds."""

    late_after: float = DEFAULT_LATE_AFTER
    lead: float = math.inf  # from its arrival until its stream is late; not positive for an old mark
    retry_within: float = 0
    second_within: float = 0
    epoch: str = ""
    upstream: int = 0  # identifies the server's process; 0 if a second stream is of no use


def mark_of(frame: Fields) -> Mark | None:
    """Return the progress mark of a frame that has one."""
    if "progress" not in frame:
        return None
    progress = get(frame, "progress", dict)
    late_after = whole(progress, "lateAfterMs") / 1000 or DEFAULT_LATE_AFTER
    return Mark(
        late_after=late_after,
        lead=late_after - whole(progress, "ageMs") / 1000,
        retry_within=whole(progress, "retryWithinMs") / 1000,
        second_within=whole(progress, "secondWithinMs") / 1000,
        epoch=get(progress, "epoch", str),
        upstream=whole(progress, "upstream"),
    )


class Lateness:
    """The deadline of one stream. The reading thread updates it, and any thread may query it."""

    def __init__(self) -> None:
        self.mark = Mark()  # the last one; its defaults apply before the first
        self._deadline, self._last_read = math.inf, 0.0
        self._applying = False  # the reader is busy with a part of a change, and reads no marks meanwhile
        self._reading = True  # false while the reader handles any frame, which includes waiting for a change of the other stream

    @property
    def old_mark(self) -> bool:
        """Whether the last mark was late on arrival."""
        return self.mark.lead <= 0

    def observe(self, frame: Fields) -> None:
        """Handle a frame that has arrived."""
        self._last_read, self._reading = time.monotonic(), False
        self._applying = "snapshot" in frame or "difference" in frame
        if mark := mark_of(frame):
            self._deadline, self.mark = self._last_read + mark.lead, mark

    def resume_reading(self) -> None:
        """Record that the reader waits for the next frame."""
        if self._applying:
            self._last_read = time.monotonic()
            if not self.old_mark:  # marks wait behind a large change
                self._deadline = self._last_read + self.mark.late_after
        self._applying, self._reading = False, True

    def remaining(self) -> float:
        """Return the seconds until the stream is late. They are not positive for a late stream."""
        remaining = self._deadline - time.monotonic()
        if self._reading or self.old_mark:
            return remaining
        return self.mark.late_after if self._applying else max(remaining, GRACE)

    def is_silent(self) -> bool:
        """Return whether the stream has no frames at all, as opposed to old marks."""
        return not self._applying and time.monotonic() - self._last_read >= self.mark.late_after

    def yields_to(self, mark: Mark) -> bool:
        """Return whether a new stream with this first mark should replace the stream."""
        if (remaining := self.remaining()) > 0:
            return False
        if mark.lead > 0 or self.is_silent():
            return True
        # Both servers lack a leader. The margin keeps a delay in transit from making one appear more current.
        return mark.lead > remaining + self.mark.late_after


class LateAttempts:
    """Counts the streams that were opened to replace a late one.

    The count outlasts searches and streams, so that clients also back off from servers that are late again and again, as under overload.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._attempts = self._timely_marks = 0
        self._not_before = -math.inf  # from Mark.retry_within

    def pause(self, addresses: int, *, starting: bool) -> float:
        """Return the delay before the next attempt. A client that is starting does not wait for the server's pace."""
        beyond_round = self._attempts - max(addresses, MIN_ROUND_SIZE)
        pause = backoff(beyond_round, LONGEST_PAUSE) if beyond_round >= 0 else 0
        return pause if starting else max(pause, self._not_before - time.monotonic())

    def record_attempt(self) -> None:
        """Count an attempt."""
        with self._lock:
            self._attempts, self._timely_marks = self._attempts + 1, 0

    def record_mark(self, mark: Mark) -> None:
        """Handle a mark that was served, or that of an attempt that has lost."""
        with self._lock:
            if mark.retry_within > 0:
                self._not_before = time.monotonic() + chance.uniform(0, mark.retry_within)
            if mark.lead > 0:
                self._not_before, self._timely_marks = -math.inf, self._timely_marks + 1
                if self._timely_marks >= SETTLED_MARKS:
                    self._attempts = 0
