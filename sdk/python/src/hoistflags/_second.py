"""The attempts to open a second stream. See "Opening the second stream" and "Giving up" in sdk/spec/stream.md."""

import threading
from collections.abc import Callable

from ._background import chance
from ._connect import Server, describe
from ._lateness import LONGEST_PAUSE, backoff
from ._live import Live, log
from ._pair import GoAway, Pair, Reader
from ._search import Search
from ._subscription import Purpose, Subscription

MAX_MISSES = 8  # after that many, the addresses are taken to lead to only one server


class Seeker:
    """Keeps the pace and the results of the attempts, which outlast a search. Only the follower's thread uses it."""

    def __init__(
        self, live: Live, servers: list[Server], subscribe: Callable[[Server, Purpose], Subscription], wake: threading.Event
    ) -> None:
        self._live, self._servers, self._subscribe, self._wake = live, servers, subscribe, wake
        self._last = servers[0]  # the next attempt goes to the address after this one
        self._failures = self._misses = 0
        self._has_sought = False
        self._go_away: GoAway | None = None  # sets the pace of the next attempt

    def restart(self, server: Server) -> None:
        """Forget the earlier attempts, because a search has found a new first stream."""
        self._last, self._failures, self._misses, self._go_away = server, 0, 0, None

    def record_loss(self, lost: Reader) -> None:
        """Handle a stream that has ended or is late, while the other one continues."""
        self._last = lost.stream.server
        if isinstance(lost.outcome, GoAway):
            self._go_away = lost.outcome

    def is_needed(self, pair: Pair) -> bool:
        """Return whether the client wants a second stream, as of the pair's last check."""
        first = pair.first.stream
        if not (self._live.settled and first.settled and pair.first.is_timely()):
            return False
        if first.poll or not first.lateness.mark.upstream:
            return False
        if self._misses >= MAX_MISSES and not first.rare_marks:  # it has given up
            return False
        return not pair.second or pair.second.is_overdue

    def seek(self, pair: Pair) -> None:
        """Make attempts until one is served, or the streams have changed."""
        if not (winner := _Seeking(self, pair).run()):
            return
        if winner.purpose == "second":
            self._misses = 0
            pair.set_second(winner)
        else:
            pair.replace_all(winner)

    def _pause(self, first: Subscription) -> float:
        if not self._has_sought:
            return 0
        if self._go_away:
            return chance.uniform(0, self._go_away.second_within)
        pause = chance.uniform(0, first.lateness.mark.second_within)
        return pause + backoff(self._failures - 1, LONGEST_PAUSE) if self._failures else pause

    def _open(self, first: Subscription) -> Subscription:
        start = self._servers.index(self._last) + 1
        in_order = self._servers[start:] + self._servers[:start]
        self._last = next((server for server in in_order if server is not first.server), first.server)
        self._has_sought, self._go_away = True, None
        return self._subscribe(self._last, "second" if self._misses < MAX_MISSES else "only")

    def _decide(self, first: Subscription, attempt: Subscription, error: Exception | None) -> bool:
        mark, served = attempt.lateness.mark, first.lateness.mark
        has_reset = any("reset" in frame for frame, _ in attempt.unread)
        if error or has_reset or attempt.lateness.old_mark or mark.epoch != served.epoch:
            cause = describe(error or "it is not current, or has another history")
            log.debug("cannot open a second stream to %s: %s", attempt.server.address, cause)
            self._failures += 1
            return False
        self._failures = 0
        if attempt.purpose == "second" and mark.upstream in (0, served.upstream):
            self._misses += 1
            return False
        return True


class _Seeking(Search):
    """The search for a second stream, with one attempt at a time."""

    def __init__(self, seeker: Seeker, pair: Pair) -> None:
        super().__init__(seeker._wake)
        self._seeker, self._pair, self._first = seeker, pair, pair.first.stream

    def is_over(self) -> bool:
        self._pair.check()
        return self._pair.has_ended_stream() or not self._seeker.is_needed(self._pair)

    def until_check(self) -> float:
        return self._pair.until_check()

    def pause(self) -> float:
        return self._seeker._pause(self._first)

    def may_hedge(self) -> bool:
        return False

    def open(self) -> Subscription:
        return self._seeker._open(self._first)

    def read(self, attempt: Subscription) -> None:
        attempt.read_to_mark()

    def decide(self, attempt: Subscription, error: Exception | None) -> bool:
        return self._seeker._decide(self._first, attempt, error)
