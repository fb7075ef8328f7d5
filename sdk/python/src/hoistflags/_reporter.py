"""Reports exposures and outcomes, and schedules the usage reports."""

import secrets
import threading
import time
from collections import deque
from collections.abc import Iterable
from datetime import datetime, timezone
from typing import Literal, NamedTuple

from ._attributes import keep_declared, read_attributes
from ._background import Stop, chance
from ._connect import FAILURES, describe, rejection_of
from ._evaluator import EXPERIMENT, TARGETING_KEY, Context, Flag, Result, Selector, Snapshot, key_text, utf8
from ._follower import Follower
from ._json import Fields, each, get
from ._live import Live, log
from ._requests import RequestCounter
from ._usage import Usage

_SEND_EVERY = 1.0  # seconds, like all times here
_SEND_WAIT = 10.0
_LAST_WAIT = 2.0  # the timeout of each of the two final reports
_BATCH_EVENTS = 1000  # the server's limit per batch
_BATCH_BYTES = 512 << 10  # bytes of IDs and names, to stay below the request size limit
_MAX_EVENTS = 20_000  # events buffered while no server responds
_MAX_SHOWN = 100_000  # exposures remembered for deduplication, so that a user is not reported at every evaluation
_SHOWN_AGAIN = 600.0  # report an exposure again after this time, because the first report may have been lost
_USE_EVERY = 24.0  # servers consider a client gone after 60 s, so one report may be lost


class _Pending(NamedTuple):
    kind: Literal["exposures", "outcomes"]
    fields: Fields
    size: int


class Reporter:
    """Buffers events and sends them from a background thread. Recording an event never blocks and takes no lock."""

    def __init__(self, live: Live, follower: Follower, usage: Usage | None, attributes: tuple[str, ...], units: tuple[str, ...]) -> None:
        self.counter = usage.counter if usage else None
        self.requests = RequestCounter(live, follower, usage.session) if usage else None
        self._live, self._follower, self._usage = live, follower, usage
        self._attributes = attributes  # the context attributes that exposures may carry
        self._configured_units = [Selector(name) for name in (TARGETING_KEY, *units)]
        self._queue: deque[_Pending] = deque()
        self._dropped = 0
        self._shown: set[int] = set()
        self._units: tuple[Snapshot | None, list[Selector]] = (None, [])
        self._sending = threading.Lock()  # preserves order, so that an exposure is sent before its outcomes

    def exposed(self, flag: Flag, result: Result, context: Context) -> None:
        """Queue an exposure if an experiment decided the variant, and attribute the evaluation to the current request."""
        if self.requests:
            self.requests.assign(flag, result, context)
        if not (result.label or "").startswith(EXPERIMENT):
            return
        for name, key in _ids((split.by for split in flag.splits() if split.label == result.label), context).items():
            if (mark := hash((result.label, result.variant, key))) in self._shown:
                continue
            if len(self._shown) >= _MAX_SHOWN:
                self._shown = set()
            fields: Fields = {"flag": flag.key, "variant": result.variant, "label": result.label}
            if attributes := read_attributes(self._attributes, context):
                fields = {**fields, "attributes": attributes}
            if self._put("exposures", fields, {name: key}):
                self._shown.add(mark)

    def track(self, event: str, context: Context, value: float) -> None:
        """Queue an outcome. Of the context, only the targeting key, the configured units and those of experiments are sent."""
        snapshot, (known, selectors) = self._live.state.snapshot, self._units
        if known is not snapshot:
            splits = (split for flag in snapshot.load(snapshot.experiments) for split in flag.splits())
            selectors = [*self._configured_units, *{split.by for split in splits if split.label.startswith(EXPERIMENT)}]
            self._units = snapshot, selectors
        self._put("outcomes", {"event": utf8(event).decode(), "value": value, "id": secrets.token_hex(16)}, _ids(selectors, context))

    def run(self, stopped: Stop) -> None:
        """Send reports until stopped, then flush the remainder."""
        use_due, forget_due = time.monotonic() + _USE_EVERY * chance.uniform(0.8, 1), time.monotonic() + _SHOWN_AGAIN
        while not stopped.wait(_SEND_EVERY):
            self.flush(_SEND_WAIT)
            if self._usage and not stopped.is_set():
                self._usage.session.report_ended_children(self._follower.upstream(), _LAST_WAIT)
            now = time.monotonic()
            if now >= use_due:
                use_due = now + _USE_EVERY * chance.uniform(0.8, 1)
                self.send_usage(_SEND_WAIT, always=True)
            if now >= forget_due:
                forget_due, self._shown = now + _SHOWN_AGAIN, set()
        if stopped.forked:
            return
        self.flush(_LAST_WAIT)
        self._dropped += len(self._queue)
        self._log_dropped()
        self._send_last_usage()

    def flush(self, timeout: float) -> bool:
        """Send the queued events, and return whether a server accepted them before the timeout."""
        deadline = time.monotonic() + timeout
        if not self._sending.acquire(timeout=max(0, timeout)):
            return False
        try:
            due = len(self._queue)  # only the events queued now: under steady traffic the queue is never empty
            while due > 0:
                if (left := deadline - time.monotonic()) <= 0 or not (sent := self._send_batch(left)):
                    return False
                due -= sent
            self._log_dropped()
            return True
        finally:
            self._sending.release()

    def _put(self, kind: Literal["exposures", "outcomes"], fields: Fields, ids: dict[str, str]) -> bool:
        ids = {name: utf8(key).decode() for name, key in ids.items()}  # one unencodable event would block all others
        size = sum(len(text.encode()) for text in (get(fields, "event", str), *ids.values()))
        size += sum(len(f"{name}{value}".encode()) for name, value in get(fields, "attributes", dict).items())
        if len(self._queue) >= _MAX_EVENTS or size > _BATCH_BYTES // 10:
            self._dropped += 1
            return False
        self._queue.append(_Pending(kind, {**fields, "units": ids, "at": _now()}, size))
        return True

    def _log_dropped(self) -> None:
        dropped, self._dropped = self._dropped, 0
        if dropped:
            log.warning("%d experiment events were dropped: no server accepted them in time, or an ID was too long", dropped)

    def _send_batch(self, timeout: float) -> int:
        """Send the oldest events, and return how many a server accepted."""
        batch: list[_Pending] = []
        room = _BATCH_BYTES
        while self._queue and len(batch) < _BATCH_EVENTS and (room := room - self._queue[0].size) >= 0:
            batch.append(self._queue.popleft())
        request = {kind: [event.fields for event in batch if event.kind == kind] for kind in ("exposures", "outcomes")}
        try:
            server, deadline = self._follower.upstream(), time.monotonic() + timeout
            if any("attributes" in exposure for exposure in request["exposures"]):
                request["exposures"] = keep_declared(request["exposures"], server.call("EventService/Record", {}, timeout))
                timeout = max(deadline - time.monotonic(), 0.001)
            answer = server.call("EventService/Record", {**request, "sentAt": _now()}, timeout)
            for result in each(answer, "results", dict):
                if detail := get(result, "detail", str):
                    message = f"the server reported a problem with experiment events: {describe(detail)}"
                    self._live.warn(f"events {result.get('result')}", message)
        except FAILURES as error:
            if rejection_of(error):
                self._live.warn("events", f"events of experiments were rejected: {describe(error)}")
            else:
                log.debug("cannot send experiment events: %s", describe(error))
                self._queue.extendleft(reversed(batch))  # the server deduplicates resent events by ID and time
            return 0
        return len(batch)

    def send_usage(self, timeout: float, always: bool) -> None:
        """Report the pending usage. Until the first progress mark, it is not known what the server accepts."""
        if self._usage and self._usage.session.has_mark:
            self._usage.send(self._follower.upstream(), timeout, always)

    def _send_last_usage(self) -> None:
        """Announce the exit, to any server: the current one may be restarting, and there is no later report."""
        if not self._usage:
            return
        session, deadline = self._usage.session, time.monotonic() + _LAST_WAIT
        session.closing = not session.crashed
        if session.crashed and session.record:
            session.record.set_session("")
        for server in self._follower.failover_order():
            if self._usage.send(server, deadline - time.monotonic(), always=True):
                if session.record and session.has_mark:
                    session.record.set_session("")
                session.report_ended_children(server, deadline - time.monotonic())
                return
            if not session.has_mark:
                return


def _ids(selectors: Iterable[Selector], context: Context) -> dict[str, str]:
    return {by.reference: key for by in selectors if (key := key_text(by.find(context)))}


def _now() -> str:
    return datetime.now(timezone.utc).isoformat()
