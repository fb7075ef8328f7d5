"""Opens streams to one address after another, until one can be served. See "Searching" in sdk/spec/stream.md."""

import math
import threading
import time
from abc import ABC, abstractmethod
from collections import deque
from functools import partial

from ._background import spawn
from ._subscription import Subscription

# In seconds.
HEDGE = 0.2  # how long an attempt delays the next one
POLL_HEDGE = 2.0  # the same for a poll, whose response may arrive only at its end
MOVE_HEDGE = 1.0  # the same after the start, with a list of addresses: the next server is more likely busy than faulty too


class Search(ABC):
    """One search. Each attempt has a thread, which calls read. All other methods run in the thread of run."""

    def __init__(self, wake: threading.Event) -> None:
        self.pending: list[Subscription] = []
        self.opened = 0
        self._wake = wake  # also set by the owner when is_over or is_hurried may have changed
        self._lock = threading.Lock()  # decides whether the search or an attempt's thread closes the attempt
        self._results: deque[tuple[Subscription, Exception | None]] = deque()
        self._ended = False

    @abstractmethod
    def is_over(self) -> bool:
        """Return whether no stream is needed anymore."""

    @abstractmethod
    def pause(self) -> float:
        """Return the backoff before the next attempt."""

    def until_check(self) -> float:
        """Return the seconds after which is_over may change without a wake."""
        return math.inf

    def is_moving(self) -> bool:
        """Return whether the client has started, and has several addresses."""
        return False

    def is_hurried(self) -> bool:
        """Return whether to skip the current backoff."""
        return False

    def may_hedge(self) -> bool:
        """Return whether the next attempt may start while the last one is pending."""
        return True

    @abstractmethod
    def open(self) -> Subscription | None:
        """Return a new attempt, unless the search must wait for a pending one."""

    @abstractmethod
    def read(self, attempt: Subscription) -> None:
        """Read as many frames of an attempt as decide needs."""

    @abstractmethod
    def decide(self, attempt: Subscription, error: Exception | None) -> bool:
        """Return whether an attempt wins, and otherwise record its loss."""

    def run(self) -> Subscription | None:
        """Return the winner, or None once is_over."""
        try:
            return self._find_winner()
        finally:
            with self._lock:
                self._ended = True
            for attempt in self.pending:
                attempt.interrupt()
            for attempt, _ in self._results:
                attempt.close()

    def _find_winner(self) -> Subscription | None:
        # At most one of the two times is finite. If none is, the next attempt waits for a pending one to end.
        due, hedge = time.monotonic() + self.pause(), math.inf
        newest = None
        while True:
            self._wake.clear()
            now = time.monotonic()
            if self.is_over():
                return None
            if self._results:
                attempt, error = self._results.popleft()
                self.pending.remove(attempt)
                if self.decide(attempt, error):
                    return attempt
                attempt.close()
                if due == math.inf and (hedge == math.inf or attempt is newest):
                    due, hedge = now + self.pause(), math.inf
            elif now >= hedge:
                due, hedge = (now + self.pause(), math.inf) if self.may_hedge() else (math.inf, now + HEDGE)
            elif now >= due or (due < math.inf and self.is_hurried()):
                due = math.inf
                if newest := self.open():
                    hedge = now + self._hedge_delay(newest)
                    self._start(newest)
            else:
                self._wake.wait(min(due - now, hedge - now, self.until_check(), threading.TIMEOUT_MAX))

    def _hedge_delay(self, attempt: Subscription) -> float:
        if attempt.poll:
            return POLL_HEDGE
        return MOVE_HEDGE if self.is_moving() else HEDGE

    def _start(self, attempt: Subscription) -> None:
        self.opened += 1
        self.pending.append(attempt)
        try:
            spawn("attempt", partial(self._run_attempt, attempt))
        except RuntimeError:  # the process has too many threads, or is exiting and still renews its cache file
            self._run_attempt(attempt)

    def _run_attempt(self, attempt: Subscription) -> None:
        failure = None
        try:
            self.read(attempt)
        except Exception as error:  # noqa: BLE001 - whatever a server sends, the search must continue
            failure = error
        with self._lock:
            if not self._ended:
                self._results.append((attempt, failure))
                self._wake.set()
                return
        attempt.close()
