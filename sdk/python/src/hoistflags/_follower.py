"""Keeps one or two streams open, and publishes the received state."""

import logging
import math
import socket
import threading
import time
from dataclasses import replace
from functools import partial

from ._assembly import Assembly
from ._background import Stop, chance
from ._connect import Server, describe, rejection_of
from ._dropped_kills import warn_of_dropped_kills
from ._evaluator import SCHEMA_VERSION
from ._json import Fields, get, whole
from ._lateness import EARLY_OUTAGE, FIRST_PAUSE, LONGEST_EARLY_PAUSE, LONGEST_PAUSE, MIN_ROUND_SIZE, LateAttempts, backoff
from ._live import Live, State, log
from ._pacing import paced
from ._pair import GoAway, Pair, Reader
from ._publisher import Publisher
from ._search import Search
from ._second import Seeker
from ._status import Confirmer, Session
from ._subscription import FIRST_ANSWER, SILENCE, Purpose, Subscription

# All in seconds.
OLD_AGE = 15.0  # an older progress mark causes a warning
UNBUFFERED_LEAD = 0.5  # servers end a poll after 1 s; if its first progress mark arrives this much earlier, nothing buffers the response
HARMLESS_AGE = 10.0  # while the flags are newer, a broken stream causes no warning; a silent stream takes longer to fail, so it does
RARE_MARKS_STALE_AFTER = 15.0  # a client with a lower stale_after needs frequent marks


class Follower:
    """Publishes only states that a server served. Within one history, the published revision never decreases."""

    def __init__(self, live: Live, publisher: Publisher, servers: list[Server], session: Session | None, *, seeks_second: bool) -> None:
        self._live, self._session = live, session  # there is no session if reporting is turned off
        self._publisher = publisher
        self._servers = chance.sample(servers, len(servers))  # so the clients of a failed server spread over all others
        self._server = self._servers[0]
        self._wake = threading.Event()  # interrupts the waits of a client without a stream
        self._changed = threading.Event()  # a stream has applied a progress mark, or has ended
        self._requests = live.received.confirmed  # the number of request_confirmation calls
        self._covered = self._requests  # the number of those calls that preceded the newest stream
        self._first: Subscription | None = None
        self._open: set[Subscription] = set()
        self._late_attempts = LateAttempts()
        self._seeker, self._seeks_second = Seeker(live, self._servers, self._subscribe, self._changed), seeks_second
        self._confirmer: Confirmer | None = None
        self._stopped = Stop()
        self._publishing = threading.RLock()  # nothing is published once stop has returned
        self._applying = threading.Lock()  # held for one frame of either stream, never while reading; taken before _publishing
        self._failures = 0  # failed streams since a frame was served
        self._is_unreachable = False  # the last of them had no frame, and was not rejected
        self._refused: dict[Server, bool] = {}  # for each address that has failed, whether it refused the connection
        self._polling = False  # the next request is a poll: a stream that the server ends, which makes a buffering proxy deliver it
        self._buffered_polls = 0  # consecutive polls that arrived all at once
        self._reported: set[str] = set()  # the error kinds that were reported during this outage
        self._outage_began = -math.inf  # when the first of them was reported
        self._warned = False  # a warning has reported a failure or old flags, and no server has confirmed the flags since

    def upstream(self) -> Server:
        """Return the server of the first stream, or the most recent one."""
        return self._server

    def failover_order(self) -> list[Server]:
        """Return all servers, starting with upstream."""
        return [self._server_after(self._server, steps) for steps in range(len(self._servers))]

    def run(self) -> None:
        """Keep a stream open until stop is called."""
        first = self._server
        # With gevent, wait yields. The child of a fork must not connect before gevent has reset its event loop.
        while not self._stopped.wait(0) and (stream := _Connecting(self, first).run()):
            last = self._serve_pair(stream)
            stream, first = last.stream, last.stream.server
            self._settle()
            if stream.superseded:
                continue
            if isinstance(last.outcome, Exception):
                self._lost(stream, last.outcome)
            go_away = last.outcome if isinstance(last.outcome, GoAway) else None
            if not go_away or not stream.poll or stream.lateness.old_mark:  # a poll ends without a reason to leave its server
                first = self._server_after(first)
            self._wake.clear()
            if not self._is_hurried() and not self._stopped.is_set():
                self._wake.wait(chance.uniform(0, go_away.retry_within) if go_away else self._failure_pause())

    def stop(self) -> None:
        """Make run return."""
        with self._publishing:
            self._publish(replace(self._live.received, connected=False))
            self._stopped.set()
        self._wake.set()
        for stream in self._open.copy():
            stream.interrupt()

    def request_confirmation(self) -> int:
        """Make run open a new stream, and return the value of State.confirmed that shows its first progress mark."""
        with self._publishing:
            self._requests += 1
            self._wake.set()
            self._supersede()
            return self._requests

    def report_status(self) -> None:
        """Send the status now. Without an open stream, the next stream sends it."""
        if self._confirmer:
            self._confirmer.report_now()

    def _supersede(self) -> None:
        """End the streams that a request came after. Each has delivered a mark, so frequent calls cannot starve confirmations."""
        for stream in self._open.copy():
            if stream.confirmed and self._requests > stream.covered:
                stream.superseded = True
                stream.interrupt()

    def disown(self) -> None:
        """Leave the streams to the parent after a fork."""
        for stream in self._open.copy():
            stream.disown()

    def _server_after(self, server: Server, steps: int = 1) -> Server:
        return self._servers[(self._servers.index(server) + steps) % len(self._servers)]

    def _free_server(self, first: Server, pending: list[Subscription]) -> Server | None:
        """Return the first server from first on that has no attempt. A second one would slow down a server that is busy with others."""
        busy = {attempt.server for attempt in pending}
        in_order = (self._server_after(first, steps) for steps in range(len(self._servers)))
        return next((server for server in in_order if server not in busy), None)

    def _is_moving(self) -> bool:
        return self._live.settled and len(self._servers) > 1

    def _is_hurried(self) -> bool:
        """Return whether a call of request_confirmation waits for a new stream."""
        return self._requests > self._covered

    def _failure_pause(self) -> float:
        """Return the backoff of a client without a stream. It grows once every address could have failed."""
        if self._is_unreachable and self._live.received.snapshot.epoch:  # it serves flags without the latest kills
            limit = LONGEST_EARLY_PAUSE / len(self._servers)
        elif self._reported and time.monotonic() - self._outage_began >= EARLY_OUTAGE:
            limit = LONGEST_PAUSE
        else:
            limit = LONGEST_EARLY_PAUSE
        return backoff(max(0, self._failures - len(self._servers)), limit)

    def _settle(self) -> None:
        """Let the start complete, if a mark was served.

        An old mark alone does not do that, because a short-lived process would miss the kills that another server has. It takes the end of
        its stream, or a search that has tried every address.
        """
        if self._live.received.synced and not self._live.settled:
            self._live.settled = True
            self._live.wake()

    def _subscribe(self, server: Server, purpose: Purpose) -> Subscription:
        """Prepare a stream that continues from the received state. It connects at its first read."""
        served = self._live.received
        position = {"epoch": served.snapshot.epoch if served.resumable else "", "revision": str(served.revision)}
        request: Fields = {**position, "reportsUse": bool(self._session), "form": SCHEMA_VERSION, "memberEdits": True}
        if self._session:
            request["client"] = self._session.client
        if (last := served.snapshot).epoch:
            request["lastChange"] = {"epoch": last.epoch, "revision": str(last.revision), "changedAt": str(last.changed_at)}
        if served.synced:
            request["sameToken"] = True
        if purpose == "poll":
            request["poll"] = True
        if purpose == "second":
            request["second"] = True
        if purpose in ("first", "second") and self._live.stale_after >= RARE_MARKS_STALE_AFTER:
            request["rareMarks"] = True
        self._covered = self._requests
        timeout = SILENCE if purpose == "poll" and self._failures else FIRST_ANSWER
        stream = Subscription(server, request, purpose, self._covered, timeout, self._changed, self._open.discard)
        self._open.add(stream)
        if self._stopped.is_set():  # stop has missed it
            stream.interrupt()
        return stream

    def _serve_pair(self, stream: Subscription) -> Reader:
        """Serve a stream, and those that join or replace it. Return the reader of the last one when all have ended."""
        self._seeker.restart(stream.server)
        pair = Pair(stream, partial(Reader, serve=self._serve, stopped=self._stopped), self._promote)
        try:
            while True:
                self._changed.clear()
                if not pair.has_ended_stream():
                    self._advance(pair)
                elif (lost := pair.drop_ended()) is pair.first or lost.stream.superseded:
                    return lost
                else:
                    self._seeker.record_loss(lost)
        finally:
            pair.stop()
            if self._confirmer:
                self._confirmer.close()

    def _advance(self, pair: Pair) -> None:
        """Take the step that the streams need, or wait until they change."""
        pair.check()
        if not pair.first.is_overdue:
            if self._seeks_second and self._seeker.is_needed(pair):
                self._seeker.seek(pair)
            else:
                self._changed.wait(min(pair.until_check(), threading.TIMEOUT_MAX))
        elif pair.second and pair.second.is_timely():
            self._seeker.record_loss(pair.first)
            pair.swap()
        elif successor := _Replacing(self, pair).run():
            self._seeker.restart(successor.server)
            pair.replace_all(successor)

    def _promote(self, stream: Subscription) -> None:
        """Make a stream the first, whose server gets the reports."""
        if self._confirmer:
            self._confirmer.close()
        self._confirmer = Confirmer(self._live, self._session, stream) if self._session else None
        self._first, self._server = stream, stream.server

    def _serve(self, stream: Subscription) -> GoAway:
        """Apply the frames of a stream until a go-away. It runs in the thread of the stream's Reader."""
        assembly = Assembly(self._live, resumes=stream.resumes)  # the frames may overlap with changes received since the request
        for frame, sent_at in paced(stream):
            if "goAway" in frame:
                return self._leave(stream, get(frame, "goAway", dict))
            with self._applying:
                if stream.ended:
                    break
                try:
                    self._handle(stream, assembly, frame, sent_at)
                finally:
                    if assembly.gap:
                        self._publish(replace(self._live.received, resumable=False))
        raise ConnectionError("the stream ended without a go-away")

    def _leave(self, stream: Subscription, go_away: Fields) -> GoAway:
        if stream.poll:
            self._finish_poll(stream)
            if not self._polling:
                return GoAway(0, 0)  # the delay paces polls, and a kill must not wait for it
        within = whole(go_away, "retryWithinMs") / 1000
        return GoAway(min(LONGEST_PAUSE, within if within > 0 else FIRST_PAUSE), whole(go_away, "secondWithinMs") / 1000)

    def _handle(self, stream: Subscription, assembly: Assembly, frame: Fields, sent_at: float) -> None:
        """Apply a frame, and report its result."""
        is_first, confirmer = stream is self._first, self._confirmer
        if is_first and self._session:
            self._session.negotiate(frame)  # before the frame is served, so that an early close sends the right final report
        served = self._take(stream, assembly, frame, sent_at)
        if confirmer and is_first:
            confirmer.observe(frame, served, self._live.received.revision)
        elif confirmer and served:
            confirmer.observe_second(self._live.received.revision)
        if "progress" not in frame:
            return
        if served and is_first:
            self._late_attempts.record_mark(stream.lateness.mark)
            if not stream.lateness.old_mark:
                self._settle()
        if served:
            with self._publishing:
                stream.confirmed = True
                self._supersede()
        stream.settled = True
        self._changed.set()

    def _finish_poll(self, poll: Subscription) -> None:
        """Decide after a completed poll whether to return to streaming. One buffered poll may be due to a pause of this process."""
        self._polling = time.monotonic() - poll.first_mark < UNBUFFERED_LEAD
        self._buffered_polls = self._buffered_polls + 1 if self._polling else 0
        if self._buffered_polls == 2:
            log.warning("a proxy buffers the flag stream; polling every second instead")

    def _take(self, stream: Subscription, assembly: Assembly, frame: Fields, sent_at: float) -> bool:
        """Apply a frame that the server sent at the given time, and return whether its result is served."""
        assembly.catch_up()
        served = self._live.received
        known_at = served.known_at
        if "reset" in frame:
            assembly.take_reset()
        elif "snapshot" in frame:
            assembly.part(get(frame, "snapshot", dict))
        elif "difference" in frame:
            assembly.difference(get(frame, "difference", dict))
        elif "progress" in frame:
            progress = get(frame, "progress", dict)
            known_at = sent_at - max(0, whole(progress, "ageMs")) / 1000
            assembly.progress(progress)
        else:
            return False  # ignore frame types of later releases; the known types carry all required data
        same_history, mark = assembly.epoch == served.snapshot.epoch and not assembly.reset, "progress" in frame
        if not assembly.complete or (same_history and assembly.revision < served.revision):
            return False
        if not mark and not same_history:
            return False
        if not mark and served.connected and (assembly.snapshot, assembly.revision) == (served.snapshot, served.revision):
            return True  # the other stream has delivered this change
        if not same_history:
            served = self._change_history(stream, assembly, known_at)
        served = replace(served, snapshot=assembly.snapshot, revision=assembly.revision, known_at=max(known_at, served.known_at))
        if mark:
            served = replace(served, confirmed=max(stream.covered, served.confirmed))
        if mark and stream is self._first:
            served = self._record_mark(served, sent_at, age=sent_at - known_at)
        self._publish(replace(served, resumable=True, connected=True, error=""))
        assembly.record_published()
        self._failures = 0
        return True

    def _change_history(self, stream: Subscription, assembly: Assembly, known_at: float) -> State:
        """Prepare to serve a candidate of another history, and return the state that it replaces. Raise ValueError to reject it.

        Histories have no order. A server with another epoch, or one that sent a reset, may belong to a cluster that was restored or
        rolled back, or may have missed that. Its progress mark decides: the side that was known to be current more recently wins.
        """
        served = self._live.received
        if stream is not self._first or known_at < served.known_at:
            raise ValueError(f"it serves a history of epoch {assembly.epoch}, which is older than epoch {served.snapshot.epoch}")
        for other in self._open.copy() - {stream}:  # their revisions belong to the abandoned history
            other.interrupt()
        warn_of_dropped_kills(served.snapshot, assembly.snapshot)
        if not assembly.reset:
            return served
        log.warning("the server could not verify that revision %d is from its history; it was replaced by a snapshot", served.revision)
        return replace(served, reset_at=time.monotonic())

    def _record_mark(self, served: State, sent_at: float, age: float) -> State:
        """Return the state after a progress mark, which ends an outage if it confirms the flags. See "Outages" in sdk/spec/stream.md."""
        confirms = sent_at - self._outage_began >= 2 * age or (not served.synced and age <= OLD_AGE)
        if confirms:
            self._reported.clear()
        recovers = self._warned and not self._reported and age <= OLD_AGE
        if not served.synced or recovers:
            log.info("subscribed to %s at revision %d", self.upstream().address, served.revision)
        if recovers:
            self._warned = False
        elif not self._warned and age > OLD_AGE:
            self._warned = True
            log.warning("the upstream has lost contact with its cluster; serving the last known flags")
        return replace(served, synced=True, outage="" if confirms else served.outage)

    def _lost(self, stream: Subscription, error: Exception) -> None:
        """Handle the failure of a stream while no other stream is served."""
        if self._stopped.is_set():
            return
        if isinstance(error, TimeoutError) and stream.first_mark == math.inf:
            self._polling = True
            error = TimeoutError("timed out: no data received; the server is unreachable, or a proxy may be buffering the stream")
        message = f"subscription to {stream.server.address} failed: {describe(error)}"
        # Log and emit once per outage, and once more if a server rejects the client, which needs an operator's attention.
        kind = rejection_of(error)
        known, state = kind in self._reported, self._live.received
        served = "the last known flags" if state.snapshot.epoch else "your defaults"
        harmless = not self._reported and state.connected and state.age < HARMLESS_AGE  # unless the next stream fails too
        warns = (kind != "" and not known) or not (self._warned or harmless)
        self._warned |= warns
        log.log(logging.WARNING if warns else logging.DEBUG, "%s; serving %s and retrying", message, served)
        if not self._reported:
            self._outage_began = time.monotonic()
        self._reported.add(kind)
        self._failures, self._is_unreachable = self._failures + 1, not stream.has_frame and not kind
        self._refused[stream.server] = isinstance(error, ConnectionRefusedError | socket.gaierror)
        if not state.synced and len(self._refused) == len(self._servers):
            state = replace(state, unreachable="refused" if all(self._refused.values()) else "failed")
        self._publish(replace(state, connected=False, error=message, outage=state.outage if known else message))

    def _publish(self, state: State) -> None:
        with self._publishing:
            if not self._stopped.is_set():
                self._publisher.accept(state)


class _Connecting(Search):
    """The search of a client without a stream. The first attempt to deliver a frame wins."""

    def __init__(self, follower: Follower, first: Server) -> None:
        super().__init__(follower._wake)
        self._follower, self._next = follower, first

    def is_over(self) -> bool:
        return self._follower._stopped.is_set()

    def pause(self) -> float:
        return 0 if self.opened < len(self._follower._servers) else self._follower._failure_pause()

    def is_moving(self) -> bool:
        return self._follower._is_moving()

    def is_hurried(self) -> bool:
        return self._follower._is_hurried()

    def open(self) -> Subscription | None:
        follower = self._follower
        if not (server := follower._free_server(self._next, self.pending)):
            return None
        follower._server, self._next = server, follower._server_after(server)
        return follower._subscribe(server, "poll" if follower._polling else "first")

    def read(self, attempt: Subscription) -> None:
        attempt.read_ahead()

    def decide(self, attempt: Subscription, error: Exception | None) -> bool:
        if error:
            self._follower._lost(attempt, error)
        return not error


class _Replacing(Search):
    """The search for the successor of a late stream. The first attempt with a better mark wins."""

    def __init__(self, follower: Follower, pair: Pair) -> None:
        super().__init__(follower._changed)
        self._follower, self._pair, self._late, self._last = follower, pair, pair.first.stream, pair.first.stream.server
        self._tried: set[Server] = set()

    def is_over(self) -> bool:
        return self._late.ended or any(reader.is_timely() for reader in self._pair)

    def pause(self) -> float:
        return self._follower._late_attempts.pause(len(self._follower._servers), starting=not self._follower._live.settled)

    def is_moving(self) -> bool:
        return self._follower._is_moving()

    def may_hedge(self) -> bool:
        return self._late.lateness.is_silent()  # otherwise a slow attempt points to an overload, which more attempts would worsen

    def open(self) -> Subscription | None:
        if any(attempt.unread for attempt in self.pending):  # it is receiving a snapshot or a large change
            return None
        follower = self._follower
        # The only address may be a load balancer, which chooses a server for each connection.
        in_round = len(follower._servers) == 1 and len(self.pending) < MIN_ROUND_SIZE
        server = self._last if in_round else follower._free_server(follower._server_after(self._last), self.pending)
        if not server:
            return None
        self._last = server
        follower._late_attempts.record_attempt()
        return follower._subscribe(server, "first")

    def read(self, attempt: Subscription) -> None:
        attempt.read_to_mark()

    def decide(self, attempt: Subscription, error: Exception | None) -> bool:
        if not error:
            if self._late.lateness.yields_to(attempt.lateness.mark):
                return True
            self._follower._late_attempts.record_mark(attempt.lateness.mark)
        log.debug("the stream is late, and %s cannot replace it: %s", attempt.server.address, describe(error or "it is not more current"))
        self._tried.add(attempt.server)
        if len(self._tried) == len(self._follower._servers):
            self._follower._settle()
        return False
