"""Keeps one stream open, on one server after the other, and publishes what arrives."""

import logging
import random
import threading
import time
from contextlib import closing
from dataclasses import replace

from ._assembly import Assembly
from ._background import Stop
from ._connect import Server, ServerError, Stream, describe
from ._evaluator import FORM
from ._json import Fields, get, whole
from ._live import Live, State, log

# All in seconds.
SILENCE = 15.0  # without a frame a connection counts as dead; servers send one every 2 s
FIRST_ANSWER = 5.0  # the same after a go-away, and while addresses are untried: one dead host must not use up the start
FIRST_PAUSE = 0.5
LONGEST_PAUSE = 30.0

chance = random.SystemRandom()  # programs seed the shared generator, and then all their processes would draw the same pauses


def backoff(failures: int) -> float:
    """Return a random pause that doubles with every failure: thousands that lost one server must not come back together."""
    return chance.uniform(0, min(LONGEST_PAUSE, FIRST_PAUSE * 2 ** min(failures, 16)))


class Follower:
    """What it publishes is exactly what some server served, and within one epoch the revision never goes back."""

    def __init__(self, live: Live, servers: list[Server], reports_use: bool) -> None:
        self._live, self._reports_use = live, reports_use
        self._servers = chance.sample(servers, len(servers))  # which spreads clients over the cluster
        self._assembly = Assembly(live.state)
        self._stream: Stream | None = None
        self._stopped = Stop()
        self._publishing = threading.RLock()  # nothing is published once stop has returned
        self._failures = 0
        self._logged: set[str] = set()  # kinds of errors since the last success

    def upstream(self) -> Server:
        """Return the server that is followed, or tried next."""
        return self._servers[0]

    def run(self) -> None:
        """Follow until stop."""
        pause = 0.0
        while not self._stopped.wait(pause):
            try:
                pause = self._follow()
            except Exception as error:  # noqa: BLE001 - whatever a server sends, this thread must live to hear the next kill
                pause = backoff(self._failures)
                self._lost(error)
            if not self._stopped.is_set():  # the last reports go to the server that worked
                self._servers = self._servers[1:] + self._servers[:1]

    def stop(self) -> None:
        """Make run return."""
        with self._publishing:
            self._publish(replace(self._live.state, connected=False))
            self._stopped.set()
        if self._stream:
            self._stream.interrupt()

    def disown(self) -> None:
        """After a fork: leave the stream to the parent."""
        if self._stream:
            self._stream.disown()

    def _follow(self) -> float:
        """Read one stream until it is time for another server, and return the pause before that."""
        self._assembly.begin()
        began = time.monotonic()
        position = {"epoch": self._assembly.epoch, "revision": str(self._assembly.revision)}
        request: Fields = {**position, "reportsUse": self._reports_use, "form": FORM, "memberEdits": True}
        hurried = self._live.state.connected or self._failures < len(self._servers) - 1
        self._stream = Stream(self.upstream(), "SyncService/Follow", request, FIRST_ANSWER if hurried else SILENCE)
        with closing(self._stream), closing(self._stream.messages(SILENCE)) as frames:
            if self._stopped.is_set():  # while there was no stream to interrupt
                return 0
            for frame in frames:
                if "goAway" in frame:
                    within = whole(get(frame, "goAway", dict), "retryWithinMs") / 1000
                    return chance.uniform(0, min(LONGEST_PAUSE, within if within > 0 else FIRST_PAUSE))
                self._take(frame)
                if len(self._servers) > 1 and time.monotonic() - began > LONGEST_PAUSE and self._live.state.age > SILENCE:
                    return backoff(0)  # it answers, but is cut off from its leader; another may know more
        raise ConnectionError("the stream ended without a go-away")

    def _take(self, frame: Fields) -> None:
        assembly, served = self._assembly, self._live.state
        known_at = served.known_at
        if "snapshot" in frame:
            assembly.part(get(frame, "snapshot", dict))
        elif "difference" in frame:
            assembly.difference(get(frame, "difference", dict))
        elif "progress" in frame:
            progress = get(frame, "progress", dict)
            known_at = time.monotonic() - max(0, whole(progress, "ageMs")) / 1000
            assembly.progress(progress)
        else:
            return  # a frame of a later release; what matters comes in the others
        same_epoch = assembly.epoch == served.snapshot.epoch
        if not assembly.complete or (same_epoch and assembly.revision < served.revision):
            return
        # Epochs have no order. This server may be the first of a restored cluster, or one that missed the restore.
        # Its progress mark decides: whoever knew later that they were current is right.
        if not same_epoch and "progress" not in frame:
            return
        if not same_epoch and known_at < served.known_at:
            self._assembly = Assembly(served)
            raise ValueError(f"it serves epoch {assembly.epoch}, which is older than epoch {served.snapshot.epoch}")
        self._serve(State(assembly.snapshot, assembly.revision, max(known_at, served.known_at), connected=True))

    def _serve(self, state: State) -> None:
        before = self._live.state
        self._publish(state)
        self._failures = 0
        self._logged.clear()
        if not before.connected:
            log.info("following %s at revision %d", self.upstream().address, state.revision)

    def _lost(self, error: Exception) -> None:
        if self._stopped.is_set():
            return
        message = f"following {self.upstream().address}: {describe(error)}"
        # One line and one event for an outage, and one more if it turns into a refusal, which needs somebody to act.
        kind = error.code if isinstance(error, ServerError) and error.code != "unavailable" else ""
        known, state = kind in self._logged, self._live.state
        log.log(logging.DEBUG if known else logging.WARNING, "%s; serving what is known, and trying again", message)
        self._logged.add(kind)
        self._failures += 1
        self._publish(replace(state, connected=False, error=message, outage=state.outage if known else message))

    def _publish(self, state: State) -> None:
        with self._publishing:
            if not self._stopped.is_set():
                self._live.publish(state)
