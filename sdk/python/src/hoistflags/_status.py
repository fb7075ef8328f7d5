"""Reports the served revision at the start of each stream and on request. It does not wait for usage reports, which may be slow."""

import math
import secrets
import threading
import time
from functools import partial

from ._background import Stop, chance, spawn
from ._children import Children, ProcessRecord
from ._connect import FAILURES, Server, ServerError, describe
from ._evaluator import SCHEMA_VERSION
from ._json import Fields, get, whole
from ._live import Live, log
from ._subscription import Subscription

_MAX_UNREADABLE = 100
_SEND_WAIT = 10.0  # seconds
_FIRST_PAUSE = 0.2
_MOVE_PAUSE = 2.0  # the least delay of the report after a move, whose TLS handshake would delay the clients that are still moving
_ATTEMPTS = 6  # after that, the periodic report carries the status
_LAST_SEQUENCE = 1 << 52  # above that of any status that a child has sent
_UNCLOSED_CHILD = (
    "a forked process ended without closing its client, so its last counts are lost; "
    "call close() before os._exit, and a Pool's close() and join() before its with block ends"
)


class Session:
    """A client's identity in one process. A forked child has its own session."""

    def __init__(self, live: Live, identity: Fields, previous: "Session | None", record: ProcessRecord | None) -> None:
        name = secrets.token_hex(16)
        self.client: Fields = {**identity, "session": name}
        self.record, self.children = record, Children()  # only a forked child has a record
        if record:
            record.set_session(name)
        # As of the last progress mark. They are inherited, because a child may exit before its own first mark.
        self.has_mark: bool = previous.has_mark if previous else False
        self.accepts_contexts: bool = previous.accepts_contexts if previous else False
        self.had_stream = False  # this process has served a progress mark
        self.closing = False  # every later status announces the exit
        self.crashed = False  # an exception ends the process, so it must not announce its exit
        self.counts_requests = False
        self.idle = False  # the application has flushed while no request was running, and has begun none since
        self._live, self._sequence = live, 0
        self._lock = threading.Lock()  # a higher sequence never has an older position

    def negotiate(self, frame: Fields) -> None:
        """Record what the server accepts, if the frame is a progress mark."""
        if "progress" in frame:
            self.has_mark, self.accepts_contexts = True, get(get(frame, "progress", dict), "acceptsContexts", bool)

    def status(self) -> Fields:
        """Return the current ClientStatus. Its position is the newest one at which all unreadable definitions are known."""
        with self._lock:
            self._sequence += 1
            sequence, state, closing, idle = self._sequence, self._live.checked, self.closing, self.idle
        last = state.snapshot
        return {
            "client": self.client,
            "sequence": sequence,
            "epoch": last.epoch,
            "revision": str(state.revision),
            "lastChange": {"epoch": last.epoch, "revision": str(last.revision), "changedAt": str(last.changed_at)},
            "form": SCHEMA_VERSION,
            "unreadable": sorted(last.unreadable)[:_MAX_UNREADABLE],
            "unreadableCount": len(last.unreadable),
            "closing": closing,
            **({"countsRequests": True} if self.counts_requests else {}),
            **({"idle": True} if idle else {}),
        }

    def report_ended_children(self, server: Server, timeout: float) -> None:
        """Send the closing status of each child that has ended without sending it. The next call retries after a failure."""
        deadline = time.monotonic() + timeout
        for child in self.children.find_ended():
            if child.session and not child.has_requests:
                if child.has_counts:
                    self._live.warn("child", _UNCLOSED_CHILD)
                status = {"client": {**self.client, "session": child.session}, "sequence": _LAST_SEQUENCE, "closing": True}
                try:
                    server.call("SyncService/ReportUse", {"status": status}, max(deadline - time.monotonic(), 0.001))
                except FAILURES as error:
                    log.debug("cannot report the exit of process %d: %s", child.pid, describe(error))
                    return
            self.children.forget(child)


class Confirmer:
    """Sends the status reports of one first stream from its own thread, so that a server that hangs does not delay those of the next."""

    def __init__(self, live: Live, session: Session, stream: Subscription) -> None:
        self._live, self._session, self._server = live, session, stream.server
        self._delays = session.had_stream and not stream.poll  # a poll would end before a delayed report
        self._marked = False  # a progress mark of this stream was served
        self._wanted = 0  # the highest revision that the server asked for
        self._reported = 0  # the revision that was served when a report last became due
        self._due, self._stopped = threading.Event(), Stop()
        self._thread: threading.Thread | None = None

    def observe(self, frame: Fields, served: bool, revision: int) -> None:
        """Handle a frame of the first stream. served is whether its result was published, and revision is served now."""
        due = served and self._reported < self._wanted and revision != self._reported
        if "progress" in frame and served and not self._marked:
            self._marked = self._session.had_stream = True
            if self._delays and not self._thread:  # a request for a confirmation has not started the thread
                self._thread = spawn("status", partial(self._run, chance.uniform(_MOVE_PAUSE, 2 * _MOVE_PAUSE)))
            else:
                due = True
        elif "confirm" in frame:
            self._wanted, due = max(self._wanted, whole(get(frame, "confirm", dict), "revision")), True
        if due and self._session.has_mark:
            self._reported = revision
            self._due.set()
            self._thread = self._thread or spawn("status", self._run)

    def observe_second(self, revision: int) -> None:
        """Handle a revision that the second stream has published. The first stream's server may be waiting for it."""
        self.observe({}, True, revision)

    def report_now(self) -> None:
        """Send the status again. Before the stream's first mark, this has no effect."""
        self._due.set()

    def close(self) -> None:
        """End the thread."""
        self._stopped.set()
        self._due.set()
        self._live.wake()

    def _run(self, pause: float | None = None) -> None:
        failures = 0
        while True:
            if self._due.wait(pause):
                failures = 0
            self._due.clear()
            self._await_check(self._live.received.serial)
            if self._stopped.is_set():
                return
            failures = 0 if self._send() else (failures + 1) % _ATTEMPTS
            pause = chance.uniform(0, _FIRST_PAUSE * 2 ** (failures - 1)) if failures else None

    def _await_check(self, serial: int) -> None:
        """Wait until a status would include the state with this serial."""
        self._live.wait(lambda: self._live.checked.serial >= serial or self._stopped.is_set(), math.inf)

    def _send(self) -> bool:
        """Send the status, and return False if a retry may help."""
        try:
            self._server.call("SyncService/ReportUse", {"status": self._session.status()}, _SEND_WAIT)
        except FAILURES as error:
            log.debug("cannot report the served revision: %s", describe(error))
            return isinstance(error, ServerError) and error.code == "permission_denied"
        return True
