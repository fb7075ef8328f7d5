"""Counts requests by their results and by the variants that their evaluations got; see sdk/spec/requests.md."""

import math
import threading
from bisect import bisect_left
from contextvars import ContextVar
from time import monotonic

from ._background import Stop, chance
from ._connect import FAILURES, ServerError, describe
from ._evaluator import COUNTED, Context, Flag, Result
from ._evaluator.hashes import salted
from ._follower import Follower
from ._json import Fields
from ._live import Live, log
from ._request_counts import (
    ABANDONED,
    BUCKET_LIMITS,
    CLIENT_ERROR,
    FAILED,
    HANGING,
    HANGING_AFTER,
    REDIRECT,
    Assignment,
    Counts,
    Rollout,
    is_compared,
)
from ._request_log import FIRST_SLOW_BUCKET, KINDS, RequestLog
from ._status import Session

_SEND_EVERY = 5.0  # seconds, like all times here
_LAST_WAIT = 2.0
_MAX_AGE = 30.0  # older counts, such as those of a process that was frozen, would be mistaken for recent requests
_ENTRIES_PER_REPORT = 200
_GROUPS = 16

_group_position = salted("", "requests")


class Request:
    """One HTTP request or job. Any thread may call its methods."""

    # Defaults in the class keep the start of a request cheap.
    is_http = False
    outer: "Request | None" = None  # for a job, the HTTP request that it runs in
    duration: float | None = None
    status = 0
    responded = False  # the caller was sent the response headers, or the job came to its own end
    _failed = _counted = _ended = False

    def __init__(self, counter: "RequestCounter") -> None:
        self.counter, self.started_at = counter, monotonic()
        self.assignments: dict[Rollout, Assignment] = {}
        counter.uncounted.add(self)
        if counter.session.idle:  # read after the line above; see mark_idle
            counter.clear_idle()

    def describe(self) -> tuple[object, object]:
        """Return the method and the path for the log, as far as the request has them."""
        return None, None

    def assign(self, assignment: Assignment) -> bool:
        """Record an evaluation, and return whether it is inside a request. Tasks keep the context of a request, so it may have ended."""
        in_outer, counter = self.outer is not None and self.outer.assign(assignment), self.counter
        with counter.lock:
            if self._ended:
                return in_outer
            if (known := self.assignments.get(assignment[0])) and (is_compared(known) or self._counted):
                return True
            self.assignments[assignment[0]] = assignment
            if self._counted:
                self._add(assignment)
            elif record := counter.session.record:
                record.set_has_requests(True)
        return True

    def stop_clock(self) -> float:
        """Stop the clock at the first call, and return the duration."""
        if self.duration is None:
            self.duration = monotonic() - self.started_at
        return self.duration

    def fail(self) -> None:
        """Mark the request as failed, also after it was counted."""
        with self.counter.lock:
            if self._counted and not self._failed:
                for assignment in self.assignments.values():
                    self.counter.current_counts().groups[assignment][FAILED] += 1
                    self._log(assignment, FAILED)
            self._failed = True

    def end(self) -> None:
        """Count the request, unless it was counted while it ran. For rollouts that do not compare it, it is one of the other requests."""
        self.stop_clock()
        counter = self.counter
        candidates = counter.find_candidates()
        with counter.lock:
            if self._ended:
                return
            self._ended = True
            if self._counted:
                counter.overdue -= 1
            else:
                self._count()
            for rollout in candidates:
                if not (assignment := self.assignments.get(rollout)) or not is_compared(assignment):
                    self._add_other(rollout, candidates[rollout], assignment[1] if assignment else "")
        if counter.log.pending:
            counter.log.write_pending()

    def count_if_overdue(self) -> None:
        """Count a request that has run for too long to wait for its end. The caller holds the lock."""
        if not self._counted and monotonic() - self.started_at > HANGING_AFTER:
            self.counter.overdue += 1
            self._count()

    def _count(self) -> None:
        self._counted = True
        self.counter.uncounted.discard(self)
        for assignment in self.assignments.values():
            self._add(assignment)

    def _add(self, assignment: Assignment) -> None:
        numbers = self.counter.current_counts().groups[assignment]
        numbers[bucket := bisect_left(BUCKET_LIMITS, self.stop_clock())] += 1
        if outcome := self._classify(bucket):
            numbers[outcome] += 1
        if outcome or bucket >= FIRST_SLOW_BUCKET:
            self._log(assignment, outcome or bucket)

    def _classify(self, bucket: int) -> int | None:
        if self._failed:
            return FAILED
        if bucket == HANGING:
            return None
        if not self.responded and self._ended:
            self.status = 0  # it was not sent
            return ABANDONED
        if not 300 <= self.status <= 499 or self.status == 304:
            return None
        return CLIENT_ERROR if self.status >= 400 else REDIRECT

    def _log(self, assignment: Assignment, index: int) -> None:
        rollout, variant, _, _, is_candidate = assignment
        if is_candidate:
            self.counter.log.queue_unhealthy(KINDS.get(index, "slow"), rollout, variant, self)

    def _add_other(self, rollout: Rollout, candidate: str, variant: str) -> None:
        numbers = self.counter.current_counts().others[rollout, candidate]
        numbers[0] += 1
        if self._failed and self.status != 503:
            numbers[1] += 1
            self.counter.log.queue_unhealthy("other", rollout, variant, self)


class UntrackedRequests:
    """The requests that began while no flag had a counted label. Each is a with block, and has no context."""

    def __init__(self, counter: "RequestCounter") -> None:
        self.running: list[None] = []  # a count that needs no lock
        self.last_start = -math.inf
        self._counter = counter

    def __enter__(self) -> None:
        self.running.append(None)
        self.last_start = monotonic()
        if self._counter.session.idle:
            self._counter.clear_idle()

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        self.running.pop()


class RequestCounter:
    """Counts and reports the requests of one client in one process. A forked child has its own, and so starts outside any request."""

    def __init__(self, live: Live, follower: Follower, session: Session) -> None:
        self.current: ContextVar[Request | None] = ContextVar("hoistflags.request", default=None)
        self.lock = threading.RLock()  # reentrant, because the garbage collector can end a request that is a coroutine
        self.uncounted: set[Request] = set()  # the running requests that are not counted yet; they add themselves without the lock
        self.overdue = 0  # the number of the other running requests
        self.session, self.log = session, RequestLog()
        self._live, self._follower = live, follower
        self._counts = Counts(-math.inf)
        self._candidates: tuple[object, dict[Rollout, str]] = (None, {})  # with the snapshot that they are from
        self.untracked = UntrackedRequests(self)
        self._sending = threading.Lock()  # makes flush wait for a report in flight

    def is_second_pass(self) -> bool:
        """Return whether an outer middleware counts this request. One that has responded is the previous request of the connection."""
        outer = self.current.get()
        return outer is not None and outer.duration is None and outer.is_http

    def assign(self, flag: Flag, result: Result, context: Context) -> None:
        """Attribute an evaluation to the current request, if its label is counted."""
        if not (label := result.label).endswith(COUNTED):
            return
        self.log.evaluated_flags.add(flag.key)
        if not self.session.counts_requests or not (split := flag.find_split(label)):
            return
        if request := self.current.get():
            position, variant = _group_position(split.by.find(context)), result.variant
            group = chance.randrange(_GROUPS) if position is None else position >> 28
            if request.assign(((flag.key, label), variant, group, position is not None, variant == split.first_variant)):
                return
        if not self.untracked.running or monotonic() - self.untracked.last_start > HANGING_AFTER:
            self.log.warn_outside_request(flag.key)

    def find_candidates(self) -> dict[Rollout, str]:
        """Return the candidate of each rollout that compares requests."""
        snapshot, (known, candidates) = self._live.state.snapshot, self._candidates
        if known is not snapshot:
            splits = ((flag.key, split) for flag in snapshot.load(snapshot.counted) for split in reversed(flag.splits()))
            candidates = {(key, split.label): split.first_variant for key, split in splits if split.label.endswith(COUNTED)}
            self._candidates = snapshot, candidates
        return candidates

    def current_counts(self) -> Counts:
        """Return the counts to add to, without those that are too old. The caller holds the lock."""
        if (now := monotonic()) - self._counts.since > _MAX_AGE:
            self._counts = Counts(now)
        return self._counts

    def mark_idle(self) -> bool:
        """Mark the status as idle if the application counts requests and none is running, and return whether it is idle."""
        with self.lock:
            if self.session.counts_requests and not (self.uncounted or self.overdue or self.untracked.running):
                self.session.idle = True
        if self.uncounted or self.untracked.running:  # a request that began meanwhile may have missed the mark
            self.clear_idle()
        return self.session.idle

    def clear_idle(self) -> None:
        """End the idle state and report that at once, because the request that begins may block the process."""
        if self.session.idle:
            self.session.idle = False
            self._follower.report_status()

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
                self._send_entries(self._take().encode(self.session.client["application"]), deadline)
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

    def _take(self) -> Counts:
        candidates = self.find_candidates() if self.session.counts_requests else {}
        with self.lock:
            for request in self.uncounted.copy():
                request.count_if_overdue()
            counts, self._counts = self.current_counts(), Counts(-math.inf)
            self.log.retain(candidates)
            if record := self.session.record:
                record.set_has_requests(any(request.assignments for request in self.uncounted.copy()))
        self.log.write_pending()
        return counts
