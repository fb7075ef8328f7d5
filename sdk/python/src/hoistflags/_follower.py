"""Keeps one stream open, fails over between servers, and publishes the received state."""

import logging
import math
import socket
import threading
import time
from contextlib import closing, nullcontext
from dataclasses import replace

from ._assembly import Assembly
from ._background import Stop, chance
from ._connect import Server, ServerError, Stream, describe
from ._dropped_kills import warn_of_dropped_kills
from ._evaluator import SCHEMA_VERSION
from ._json import Fields, get, whole
from ._live import Live, State, log
from ._pacing import paced
from ._publisher import Publisher
from ._status import Confirmer, Session

# All in seconds.
SILENCE = 15.0  # a connection without a frame for this long is dead; servers send one every 2 s
FIRST_ANSWER = 5.0  # the timeout until the first progress mark, so that a dead host or a buffering proxy cannot exhaust the startup
UNBUFFERED_LEAD = 0.5  # servers end a poll after 1 s; if its first progress mark arrives this much earlier, nothing buffers the response
FIRST_PAUSE = 0.5
LONGEST_PAUSE = 30.0
LONGEST_EARLY_PAUSE = 5.0  # most outages are short, and a client misses kills while it waits
EARLY_OUTAGE = 60.0  # the part of an outage to which that limit applies
HARMLESS_AGE = 10.0  # while the flags are newer, a broken stream causes no warning; a silent stream takes longer to fail, so it does
UNCONFIRMED_JITTER = 7.0  # longest random delay before leaving an unconfirmed stream, so that clients do not reconnect together


def backoff(failures: int, outage: float) -> float:
    """Return an exponential backoff with full jitter, so that clients that lost the same server do not reconnect together."""
    limit = LONGEST_EARLY_PAUSE if outage < EARLY_OUTAGE else LONGEST_PAUSE
    return chance.uniform(0, min(limit, FIRST_PAUSE * 2 ** min(failures, 16)))


class Follower:
    """Publishes only states that a server served. Within one history, the published revision never decreases."""

    def __init__(self, live: Live, publisher: Publisher, servers: list[Server], session: Session | None) -> None:
        self._live, self._session = live, session  # there is no session if reporting is turned off
        self._publisher = publisher
        self._servers = chance.sample(servers, len(servers))  # a random order spreads clients over the cluster
        self._assembly = Assembly(live)
        self._wake = threading.Event()  # interrupts the backoff
        self._requests = live.received.confirmed  # the number of request_confirmation calls
        self._covered = self._requests  # the number of those calls that preceded the open stream
        self._confirmed: Stream | None = None  # the open stream, once it has delivered a progress mark
        self._superseded: Stream | None = None  # a stream that request_confirmation interrupted
        self._stream: Stream | None = None
        self._confirmer: Confirmer | None = None
        self._stopped = Stop()
        self._publishing = threading.RLock()  # nothing is published once stop has returned
        self._failures = self._refusals = 0
        self._polling = False  # the next request is a poll: a stream that the server ends, which makes a buffering proxy deliver it
        self._buffered_polls = 0  # consecutive polls that arrived all at once
        self._first_mark = math.inf  # when the first progress mark of the open stream arrived
        self._reported: set[str] = set()  # the error kinds that were reported during this outage
        self._outage_began = -math.inf  # when the first of them was reported
        self._warned = False  # a warning has reported a failure or old flags, and no server has confirmed the flags since

    def upstream(self) -> Server:
        """Return the connected server, or the next one to try."""
        return self._servers[0]

    def failover_order(self) -> list[Server]:
        """Return all servers, starting with upstream."""
        return self._servers

    def run(self) -> None:
        """Keep a stream open until stop is called."""
        # With gevent, wait yields. The child of a fork must not connect before gevent has reset its event loop.
        while not self._stopped.wait(0):
            polled = self._polling
            try:
                pause = self._follow()
            except Exception as error:  # noqa: BLE001 - whatever a server sends, this thread must survive to receive the next kill
                if self._superseded and not self._assembly.gap:
                    continue
                untried = self._live.starting and self._failures < len(self._servers) - 1
                outage = time.monotonic() - self._outage_began if self._reported else 0
                pause = 0 if untried else backoff(self._failures, outage)  # try every address before the cache wait ends
                self._lost(self._diagnose(error))
            if not self._stopped.is_set():  # when stopping, keep the server that worked for the final reports
                if not polled or self._failures or self._live.received.age > SILENCE:  # a poll ends without a reason to leave its server
                    self._servers = self._servers[1:] + self._servers[:1]
                self._wake.wait(pause)

    def stop(self) -> None:
        """Make run return."""
        with self._publishing:
            self._publish(replace(self._live.received, connected=False))
            self._stopped.set()
        self._wake.set()
        if self._stream:
            self._stream.interrupt()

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
        """End the open stream if a request came after it. It has delivered a mark, so frequent calls cannot starve confirmations."""
        if self._confirmed and self._requests > self._covered:
            self._superseded, self._confirmed = self._confirmed, None
            self._superseded.interrupt()

    def disown(self) -> None:
        """Leave the stream to the parent after a fork."""
        if self._stream:
            self._stream.disown()

    def _follow(self) -> float:
        """Read one stream until the client should switch servers, and return the delay before reconnecting."""
        served, began = self._live.received, time.monotonic()
        jitter = chance.uniform(0, UNCONFIRMED_JITTER)
        self._assembly, self._first_mark, poll = Assembly(self._live), math.inf, self._polling
        with self._publishing:
            self._covered, self._confirmed, self._superseded = self._requests, None, None
            self._wake.clear()
        position = {"epoch": self._assembly.epoch, "revision": str(served.revision)}
        request: Fields = {**position, "reportsUse": bool(self._session), "form": SCHEMA_VERSION, "memberEdits": True}
        if self._session:
            request["client"] = self._session.client
        if (last := served.snapshot).epoch:
            request["lastChange"] = {"epoch": last.epoch, "revision": str(last.revision), "changedAt": str(last.changed_at)}
        if served.synced:
            request["sameToken"] = True
        if poll:
            request["poll"] = True
        hurried = not poll or self._live.received.connected or self._failures < len(self._servers) - 1
        self._stream = Stream(self.upstream(), "SyncService/Follow", request, FIRST_ANSWER if hurried else SILENCE)
        confirmer = self._confirmer = Confirmer(self._live, self._session, self.upstream()) if self._session else None
        messages = self._stream.messages(lambda: SILENCE if poll or self._first_mark < math.inf else FIRST_ANSWER)
        with closing(self._stream), closing(messages), closing(confirmer) if confirmer else nullcontext():
            if self._stopped.is_set():  # stop was called while there was no stream to interrupt
                return 0
            for frame in paced(messages):
                if "progress" in frame:
                    self._first_mark = min(self._first_mark, time.monotonic())
                if "goAway" in frame:
                    if poll:
                        self._finish_poll()
                    within = whole(get(frame, "goAway", dict), "retryWithinMs") / 1000
                    return chance.uniform(0, min(LONGEST_PAUSE, within if within > 0 else FIRST_PAUSE))
                if self._session:
                    self._session.negotiate(frame)  # before the frame is served, so that an early close sends the right final report
                served_now = self._take(frame, began if poll else time.monotonic())  # a poll may have waited in a buffer
                if confirmer:
                    confirmer.observe(frame, served_now, self._live.received.revision)
                if "progress" in frame and time.monotonic() - began > LONGEST_PAUSE + jitter and self._live.received.age > SILENCE + jitter:
                    return backoff(0, 0)  # the server has lost its leader; another may be more current, also at this address
        raise ConnectionError("the stream ended without a go-away")

    def _diagnose(self, error: Exception) -> Exception:
        """Switch to polling if the stream timed out before its first progress mark, and return the error to report."""
        if not isinstance(error, TimeoutError) or self._first_mark < math.inf:
            return error
        self._polling = True
        return TimeoutError("timed out: no data received; the server is unreachable, or a proxy may be buffering the stream")

    def _finish_poll(self) -> None:
        """Decide after a completed poll whether to return to streaming. One buffered poll may be due to a pause of this process."""
        self._polling = time.monotonic() - self._first_mark < UNBUFFERED_LEAD
        self._buffered_polls = self._buffered_polls + 1 if self._polling else 0
        if self._buffered_polls == 2:
            log.warning("a proxy buffers the flag stream; polling every second instead")

    def _take(self, frame: Fields, sent_at: float) -> bool:
        """Apply a frame that the server sent at the given time, and return whether its result is served."""
        assembly, served = self._assembly, self._live.received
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
        # Histories have no order. A server with another epoch, or one that sent a reset, may belong to a cluster that was restored or
        # rolled back, or may have missed that. Its progress mark decides: the side that was known to be current more recently wins.
        if not same_history and not mark:
            return False
        if not same_history and known_at < served.known_at:
            raise ValueError(f"it serves a history of epoch {assembly.epoch}, which is older than epoch {served.snapshot.epoch}")
        if not same_history:
            warn_of_dropped_kills(served.snapshot, assembly.snapshot)
        if assembly.reset:
            log.warning("the server could not verify that revision %d is from its history; it was replaced by a snapshot", served.revision)
            served, assembly.reset = replace(served, reset_at=time.monotonic()), False
        if mark:
            served = self._record_mark(served, sent_at, age=sent_at - known_at)
        state = replace(served, snapshot=assembly.snapshot, revision=assembly.revision, known_at=max(known_at, served.known_at))
        self._publish(replace(state, resumable=True, connected=True, error=""))
        self._failures = 0
        if mark and not self._superseded:
            with self._publishing:
                self._confirmed = self._stream
                self._supersede()
        return True

    def _record_mark(self, served: State, sent_at: float, age: float) -> State:
        """Return the state after a progress mark, which ends an outage if it confirms the flags. See "Outages" in sdk/spec/stream.md."""
        confirms = sent_at - self._outage_began >= 2 * age or (not served.synced and age <= SILENCE)
        if confirms:
            self._reported.clear()
        recovers = self._warned and not self._reported and age <= SILENCE
        if not served.synced or recovers:
            log.info("subscribed to %s at revision %d", self.upstream().address, self._assembly.revision)
        if recovers:
            self._warned = False
        elif not self._warned and age > SILENCE:
            self._warned = True
            log.warning("the upstream has lost contact with its cluster; serving the last known flags")
        return replace(served, synced=True, confirmed=self._covered, outage="" if confirms else served.outage)

    def _lost(self, error: Exception) -> None:
        if self._stopped.is_set():
            return
        message = f"subscription to {self.upstream().address} failed: {describe(error)}"
        # Log and emit once per outage, and once more if a server rejects the client, which needs an operator's attention.
        kind = error.code if isinstance(error, ServerError) and error.code != "unavailable" else ""
        known, state = kind in self._reported, self._live.received
        served = "the last known flags" if state.snapshot.epoch else "your defaults"
        harmless = not self._reported and state.connected and state.age < HARMLESS_AGE  # unless the next stream fails too
        warns = (kind != "" and not known) or not (self._warned or harmless)
        self._warned |= warns
        log.log(logging.WARNING if warns else logging.DEBUG, "%s; serving %s and retrying", message, served)
        if not self._reported:
            self._outage_began = time.monotonic()
        self._reported.add(kind)
        self._failures += 1
        self._refusals += isinstance(error, ConnectionRefusedError | socket.gaierror)
        if not state.synced and self._failures == len(self._servers):
            state = replace(state, unreachable="refused" if self._refusals == self._failures else "failed")
        if self._assembly.gap:
            state = replace(state, resumable=False)
        self._publish(replace(state, connected=False, error=message, outage=state.outage if known else message))

    def _publish(self, state: State) -> None:
        with self._publishing:
            if not self._stopped.is_set():
                self._publisher.accept(state)
