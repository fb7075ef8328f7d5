"""Counts failed and slow requests by the variants that their evaluations got; see sdk/spec/requests.md."""

import threading
from bisect import bisect_left
from collections import defaultdict
from contextvars import ContextVar
from time import monotonic
from typing import TypeAlias

from ._background import Stop, chance
from ._connect import FAILURES, ServerError, describe
from ._evaluator import COUNTED, Context, Flag, Result
from ._evaluator.hashes import salted
from ._follower import Follower
from ._json import Fields
from ._live import Live, log
from ._status import Session

_SEND_EVERY = 5.0  # seconds, like all times here
_LAST_WAIT = 2.0
_HANGING_AFTER = 30.0
_MAX_AGE = 30.0  # older counts, such as those of a process that was frozen, would be mistaken for recent requests
_ENTRIES_PER_REPORT = 200
_GROUPS = 16

# A group's counts are one list: the duration buckets, then the hanging and the failed requests.
_BUCKET_LIMITS = (*(0.025 * 2**n for n in range(11)), _HANGING_AFTER)
_HANGING, _FAILED = len(_BUCKET_LIMITS), len(_BUCKET_LIMITS) + 1

_Assignment: TypeAlias = tuple[str, str, str, int | None]
"""A flag, label, variant and group. The group is None if the context had no key and got the stable variant."""

_group_position = salted("", "requests")


class Request:
    """One HTTP request or job. Any thread may call its methods."""

    # Defaults in the class keep the start of a request cheap.
    duration: float | None = None
    abandoned = False  # the caller has left, so neither an exception nor a status is a failure
    _failed = _counted = _ended = False

    def __init__(self, counter: "RequestCounter") -> None:
        self.counter, self._started_at = counter, monotonic()
        self._assignments: dict[tuple[str, str], _Assignment] = {}  # by flag and label

    def assign(self, flag: Flag, result: Result, context: Context) -> None:
        """Record an evaluation, if its label is counted. Tasks keep the context of a request, so it may have ended."""
        label, counter = result.label, self.counter
        if not label.endswith(COUNTED) or not (split := flag.find_split(label)):
            return
        group = None
        if (position := _group_position(split.by.find(context))) is not None:
            group = position >> 28
        elif result.variant == split.first_variant:
            group = chance.randrange(_GROUPS)
        with counter.lock:
            known = self._assignments.get(rollout := (flag.key, label))
            if self._ended or (known and (known[3] is not None or self._counted)):
                return
            assignment = self._assignments[rollout] = (flag.key, label, result.variant, group)
            if self._counted:
                self._add(assignment)
            else:
                counter.watch(self)

    def stop_clock(self) -> float:
        """Stop the clock at the first call, and return the duration."""
        if self.duration is None:
            self.duration = monotonic() - self._started_at
        return self.duration

    def fail(self) -> None:
        """Mark the request as failed, also after it was counted."""
        with self.counter.lock:
            if self._counted and not self._failed:
                for assignment in self._assignments.values():
                    self.counter.add(assignment, _FAILED)
            self._failed = True

    def end(self) -> None:
        """Count the request, unless it was counted while it ran."""
        self.stop_clock()
        with self.counter.lock:
            self._ended = True
            self._count()

    def count_if_overdue(self) -> None:
        """Count a request that has run for too long to wait for its end. The caller holds the lock."""
        if monotonic() - self._started_at > _HANGING_AFTER:
            self._count()

    def _count(self) -> None:
        if not self._counted:
            self._counted = True
            self.counter.uncounted.discard(self)
            for assignment in self._assignments.values():
                self._add(assignment)

    def _add(self, assignment: _Assignment) -> None:
        self.counter.add(assignment, bisect_left(_BUCKET_LIMITS, self.stop_clock()))
        if self._failed:
            self.counter.add(assignment, _FAILED)


class RequestCounter:
    """Counts and reports the requests of one client in one process. A forked child has its own, and so starts outside any request."""

    def __init__(self, live: Live, follower: Follower, session: Session) -> None:
        self.current: ContextVar[Request | None] = ContextVar("hoistflags.request", default=None)
        self.lock = threading.RLock()  # reentrant, because the garbage collector can end a request that is a coroutine
        self.uncounted: set[Request] = set()  # the running requests that have an assignment
        self._live, self._follower, self._session = live, follower, session
        self._counts: defaultdict[_Assignment, list[int]] = defaultdict(lambda: [0] * (_FAILED + 1))
        self._first_count_at = 0.0
        self._sending = threading.Lock()  # makes flush wait for a report in flight

    def watch(self, request: Request) -> None:
        """Count a request even if it never ends. The caller holds the lock."""
        self.uncounted.add(request)
        if record := self._session.record:
            record.set_has_requests(True)

    def add(self, assignment: _Assignment, index: int) -> None:
        """Increment one count. The caller holds the lock."""
        if (now := monotonic()) - self._first_count_at > _MAX_AGE or not self._counts:
            self._counts.clear()
            self._first_count_at = now
        self._counts[assignment][index] += 1

    def run(self, stopped: Stop) -> None:
        """Send reports until stopped, and then the remainder."""
        while not stopped.wait(_SEND_EVERY):
            self.send(_SEND_EVERY)
        if not stopped.forked:
            self.send(_LAST_WAIT)

    def send(self, timeout: float) -> None:
        """Send the counts once. A lost report costs both variants alike."""
        deadline = monotonic() + timeout
        if self._sending.acquire(timeout=max(0, timeout)):
            try:
                self._send_entries(_encode(self._take(), self._session.client["application"]), deadline)
            finally:
                self._sending.release()

    def _send_entries(self, entries: list[Fields], deadline: float) -> None:
        for at in range(0, len(entries), _ENTRIES_PER_REPORT):
            report: Fields = {"requests": entries[at : at + _ENTRIES_PER_REPORT]}
            try:
                self._follower.upstream().call("SyncService/ReportUse", report, max(deadline - monotonic(), 0.001))
            except FAILURES as error:
                message = f"cannot report requests: {describe(error)}"
                if isinstance(error, ServerError) and error.code != "unavailable":
                    self._live.warn("requests", message)
                else:  # an outage also breaks the stream, and is reported there
                    log.debug("%s", message)

    def _take(self) -> dict[_Assignment, list[int]]:
        with self.lock:
            for request in self.uncounted.copy():
                request.count_if_overdue()
            counts = dict(self._counts) if monotonic() - self._first_count_at <= _MAX_AGE else {}
            self._counts.clear()
            if record := self._session.record:
                record.set_has_requests(bool(self.uncounted))
        return counts


def _encode(counts: dict[_Assignment, list[int]], application: object) -> list[Fields]:
    """Return the counts as RequestCounts messages."""
    groups: defaultdict[tuple[str, str, str], list[Fields]] = defaultdict(list)
    without_key: dict[tuple[str, str, str], int] = {}
    for (flag, label, variant, group), numbers in counts.items():
        if group is not None:
            fields: Fields = {"group": group, "durations": numbers[:_HANGING], "hanging": numbers[_HANGING], "failed": numbers[_FAILED]}
            groups[flag, label, variant].append(fields)
        elif total := sum(numbers[:_FAILED]):
            without_key[flag, label, variant] = total
    return [
        {
            "application": application,
            "flag": key[0],
            "label": key[1],
            "variant": key[2],
            "groups": groups[key],
            "withoutKey": without_key.get(key, 0),
        }
        for key in sorted({*groups, *without_key})
    ]
