"""Reports evaluations, which a server cannot observe because the SDK evaluates locally."""

import itertools
import socket
import threading
import time
from collections import deque

from ._background import Stop
from ._connect import FAILURES, Server, ServerError, describe
from ._counter import Counter
from ._json import Fields, each, get
from ._live import log
from ._status import Session

_REPEAT_KEY = 3600.0  # seconds; servers record the use of a flag once a day, and repeating its key makes up for a lost report
_KEYS_PER_REQUEST = 1000  # keeps a request with a full batch below the size limit of 1 MiB


class Usage:
    """Sends each batch unchanged until a server accepts it, so that a retry counts once. Later evaluations stay in the counter."""

    def __init__(self, session: Session, sample_contexts: bool) -> None:
        self.session, self.counter = session, Counter(sample_contexts, session.record.set_has_counts if session.record else None)
        self._parts: deque[Fields] = deque()  # from one take of the counter; the first is the outstanding batch
        self._created_at = 0.0
        self._sequence, self._retry = 1, False  # of the outstanding batch, or else the next one
        self._due_keys: set[str] = set()  # evaluated flags whose keys were not reported within the last hour
        self._reported_at: dict[str, float] = {}
        self._sending = threading.Lock()
        self._process = Stop()

    def send(self, server: Server, timeout: float, always: bool) -> bool:
        """Report what is pending, and return whether the server took it all. With always, the status is sent even without usage."""
        deadline = time.monotonic() + timeout
        if not self._sending.acquire(timeout=max(0, timeout)):
            return False
        try:
            if self.session.has_mark:
                self._send_batches(server, deadline)
                self._parts, self._created_at = deque(self._take()), time.monotonic()
                if always and not self._parts:
                    self._request(server, deadline, None)
                self._send_batches(server, deadline)
            else:
                self._take()  # before the first progress mark, only the keys are sent
            while self._due_keys:
                self._request(server, deadline, None)
        except FAILURES as error:
            log.debug("cannot report flag usage: %s", describe(error))
            return False
        finally:
            self._sending.release()
        return True

    def _take(self) -> list[Fields]:
        if self.session.record:
            self.session.record.set_has_counts(False)
        parts, now = self.counter.take(), time.monotonic()
        self._reported_at = {key: at for key, at in self._reported_at.items() if now - at < _REPEAT_KEY}
        self._due_keys |= {get(count, "flag", str) for part in parts for count in each(part, "counts", dict)} - self._reported_at.keys()
        return parts

    def _send_batches(self, server: Server, deadline: float) -> None:
        while self._parts:
            if not self.session.accepts_contexts:
                self._parts[0].pop("sampledContexts", None)
            batch: Fields = {
                "id": {"session": self.session.client["session"], "sequence": self._sequence},
                "retry": self._retry,
                "ageMs": int((time.monotonic() - self._created_at) * 1000),
                "applications": [{**self._parts[0], "application": self.session.client["application"]}],
            }
            try:
                self._request(server, deadline, batch)
            except FAILURES as error:
                if not (isinstance(error, ServerError) and error.code == "invalid_argument"):
                    self._retry |= not isinstance(error, ConnectionRefusedError | socket.gaierror)
                    raise
                log.warning("the server rejected a usage report, and its counts are lost: %s", describe(error))
            self._parts.popleft()
            self._sequence, self._retry = self._sequence + 1, False

    def _request(self, server: Server, deadline: float, batch: Fields | None) -> None:
        """Send one request with as many of the due keys as fit."""
        if (timeout := deadline - time.monotonic()) <= 0 or self._process.forked:  # with gevent, this code continues in a child
            raise TimeoutError("the report was not sent in time")
        keys = sorted(itertools.islice(self._due_keys, _KEYS_PER_REQUEST))
        request: Fields = {"flags": keys}
        if self.session.has_mark:
            request["status"] = self.session.status()
        if batch:
            request["usage"] = batch
        server.call("SyncService/ReportUse", request, timeout)
        self._due_keys.difference_update(keys)
        self._reported_at.update(dict.fromkeys(keys, time.monotonic()))
